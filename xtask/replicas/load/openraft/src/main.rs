//! Three nodes of openraft with its example store, and their callers, in one process: `inside-openraft CLIENTS SECONDS`.
//!
//! Nothing is stored on disk, and the nodes call each other's functions instead of using a network. All callers ask the leader.

#[path = "../../src/measure.rs"]
mod measure;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use measure::{Ask, Failure, VALUE};
use openraft::error::{InstallSnapshotError, RPCError, RaftError, RemoteError};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::storage::Adaptor;
use openraft::{Config, Raft, RaftNetwork, RaftNetworkFactory, ServerState, SnapshotPolicy};
use openraft_memstore::{ClientRequest, MemStore, TypeConfig};

static NODES: OnceLock<BTreeMap<u64, Raft<TypeConfig>>> = OnceLock::new();

type Answer<T, E = RaftError<u64>> = Result<T, RPCError<u64, (), E>>;

/// The way to a node.
struct Peer(u64);

impl Peer {
    fn node(&self) -> &'static Raft<TypeConfig> {
        &NODES.wait()[&self.0]
    }
}

impl RaftNetworkFactory<TypeConfig> for Peer {
    type Network = Self;

    async fn new_client(&mut self, target: u64, (): &()) -> Self {
        Self(target)
    }
}

impl RaftNetwork<TypeConfig> for Peer {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        _: RPCOption,
    ) -> Answer<AppendEntriesResponse<u64>> {
        let answer = self.node().append_entries(request).await;
        answer.map_err(|error| RemoteError::new(self.0, error).into())
    }

    async fn install_snapshot(
        &mut self,
        request: InstallSnapshotRequest<TypeConfig>,
        _: RPCOption,
    ) -> Answer<InstallSnapshotResponse<u64>, RaftError<u64, InstallSnapshotError>> {
        let answer = self.node().install_snapshot(request).await;
        answer.map_err(|error| RemoteError::new(self.0, error).into())
    }

    async fn vote(&mut self, request: VoteRequest<u64>, _: RPCOption) -> Answer<VoteResponse<u64>> {
        let answer = self.node().vote(request).await;
        answer.map_err(|error| RemoteError::new(self.0, error).into())
    }
}

#[derive(Clone)]
struct Caller {
    leader: &'static Raft<TypeConfig>,
}

impl Ask for Caller {
    async fn ask(&mut self, key: u64, writes: bool) -> Result<(), Failure> {
        if writes {
            let request = ClientRequest {
                client: measure::name(key),
                // The store skips a request that has the serial number of the one before.
                serial: std::time::UNIX_EPOCH.elapsed()?.as_nanos() as u64,
                status: VALUE.into(),
            };
            self.leader.client_write(request).await?;
        } else {
            // The store can only be read by copying all of it, so this leaves out the look-up.
            self.leader.ensure_linearizable().await?;
        }
        Ok(())
    }
}

#[tokio::main]
async fn main() -> Result<(), Failure> {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let [clients, seconds] = &words[..] else {
        return Err("usage: inside-openraft CLIENTS SECONDS".into());
    };
    // With the defaults, it would write all keys as JSON every 5,000 commands, and lose its leader meanwhile.
    let config = Config {
        snapshot_policy: SnapshotPolicy::Never,
        heartbeat_interval: 500,
        election_timeout_min: 1500,
        election_timeout_max: 3000,
        ..Config::default()
    };
    let (config, mut nodes) = (Arc::new(config.validate()?), BTreeMap::new());
    for id in 1..=3 {
        let (log, state) = Adaptor::new(MemStore::new_async().await);
        nodes.insert(
            id,
            Raft::new(id, config.clone(), Peer(id), log, state).await?,
        );
    }
    let leader = &NODES.get_or_init(|| nodes)[&1];
    leader.initialize(BTreeSet::from([1, 2, 3])).await?;
    leader
        .wait(None)
        .state(ServerState::Leader, "start")
        .await?;
    let time = Duration::from_secs_f64(seconds.parse()?);
    measure::all(&[Caller { leader }], clients.parse()?, time).await
}
