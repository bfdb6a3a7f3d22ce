//! Three nodes of openraft with its example store, and their callers, in one process: `inside-openraft CLIENTS SECONDS`.
//!
//! Nothing is stored on disk, and the nodes call each other's functions instead of using a network. All callers ask the leader.

#[path = "../../src/measure.rs"]
mod measure;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use measure::{Ask, Failure, VALUE};
use openraft::alias::{SnapshotOf, VoteOf};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::RPCOption;
use openraft::network::v2::RaftNetworkV2;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, VoteRequest, VoteResponse,
};
use openraft::{Config, RaftNetworkFactory, ReadPolicy, ServerState, SnapshotPolicy};
use openraft_memstore::{ClientRequest, MemStateMachine, TypeConfig};

type Raft = openraft::Raft<TypeConfig, Arc<MemStateMachine>>;
type Answer<T> = Result<T, RPCError<TypeConfig>>;

static NODES: OnceLock<BTreeMap<u64, Raft>> = OnceLock::new();

/// A connection to the node with this id, made of direct function calls.
struct Peer(u64);

impl Peer {
    fn node(&self) -> &'static Raft {
        &NODES.wait()[&self.0]
    }
}

impl RaftNetworkFactory<TypeConfig> for Peer {
    type Network = Self;

    async fn new_client(&mut self, target: u64, (): &()) -> Self {
        Self(target)
    }
}

impl RaftNetworkV2<TypeConfig> for Peer {
    type SnapshotData = std::io::Cursor<Vec<u8>>;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        _: RPCOption,
    ) -> Answer<AppendEntriesResponse<TypeConfig>> {
        let answer = self.node().append_entries(request).await;
        answer.map_err(|error| Unreachable::new(&error).into())
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        _: RPCOption,
    ) -> Answer<VoteResponse<TypeConfig>> {
        let answer = self.node().vote(request).await;
        answer.map_err(|error| Unreachable::new(&error).into())
    }

    async fn full_snapshot(
        &mut self,
        _: VoteOf<TypeConfig>,
        _: SnapshotOf<TypeConfig, Self::SnapshotData>,
        _: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        unreachable!("no snapshot is made")
    }
}

/// A client of the store.
#[derive(Clone)]
struct Caller {
    /// The node that it sends all requests to.
    leader: &'static Raft,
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
            self.leader
                .ensure_linearizable(ReadPolicy::ReadIndex)
                .await?;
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
        let (log, state) = openraft_memstore::new_mem_store();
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
