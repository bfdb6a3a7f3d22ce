//! Sends the same random requests to real etcd and to kubestore, and compares the responses,
//! errors, revisions and watch events.
//!
//! kubestore's three members take turns. One member is restarted and later wiped, so that its data
//! comes from the log and from a snapshot. `KUBESTORE_SEED` and `KUBESTORE_STEPS` choose another
//! run.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::process::{Command, Stdio};

use etcd_client::proto::*;
use fastrand::Rng;
use prost::Message;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::client::Grpc;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request, Streaming};
use tonic_prost::ProstCodec;

use crate::{Cluster, Process, TIME_LIMIT};

/// The keys of the requests. etcd only keeps the order of equal items while it sorts at most 12,
/// and [`MARKER`] is one more.
const KEYS: [&[u8]; 10] = [
    b"\0",
    b"a",
    b"a\0",
    b"a/1",
    b"a/2",
    b"a0",
    b"b",
    b"bb",
    b"c",
    b"\xff\xff",
];
/// The key whose events show that a stream has delivered all earlier events.
const MARKER: &[u8] = b"marker";

/// Draws requests. A few of them are invalid.
struct Generator {
    /// The source of all choices.
    rng: Rng,
    /// The store's revision.
    revision: i64,
}

impl Generator {
    fn one_in(&mut self, count: u32) -> bool {
        self.rng.u32(..count) == 0
    }

    /// Returns `value` once in `count` calls, and otherwise the default.
    fn sometimes<T: Default>(&mut self, count: u32, value: impl FnOnce(&mut Self) -> T) -> T {
        if self.one_in(count) {
            value(self)
        } else {
            T::default()
        }
    }

    fn key(&mut self) -> Vec<u8> {
        if self.one_in(100) {
            Vec::new()
        } else {
            self.rng.choice(KEYS).unwrap().into()
        }
    }

    fn end(&mut self) -> Vec<u8> {
        self.sometimes(2, Self::key)
    }

    fn value(&mut self) -> Vec<u8> {
        vec![self.rng.u8(..3); self.rng.choice([0, 1, 1, 2, 300]).unwrap()]
    }

    fn lease(&mut self) -> i64 {
        self.rng.choice([-7, 1, 2, 3]).unwrap()
    }

    /// Returns a revision near the present, which may be compacted or lie in the future.
    fn revision(&mut self) -> i64 {
        (self.revision + self.rng.i64(-25..3)).max(0)
    }

    fn range(&mut self) -> PbRangeRequest {
        PbRangeRequest {
            key: self.key(),
            range_end: if self.one_in(3) { vec![0] } else { self.end() },
            limit: self.sometimes(2, |random| random.rng.i64(-1..5)),
            revision: self.sometimes(3, Self::revision),
            sort_order: self.sometimes(3, |random| random.rng.i32(0..3)),
            sort_target: self.sometimes(3, |random| random.rng.i32(0..5)),
            serializable: false,
            keys_only: self.one_in(6),
            count_only: self.one_in(10),
            min_mod_revision: self.sometimes(12, Self::revision),
            max_mod_revision: self.sometimes(12, Self::revision),
            min_create_revision: self.sometimes(12, Self::revision),
            max_create_revision: self.sometimes(12, Self::revision),
        }
    }

    fn put(&mut self) -> PbPutRequest {
        PbPutRequest {
            key: self.key(),
            value: self.value(),
            lease: self.sometimes(4, Self::lease),
            prev_kv: self.one_in(2),
            ..Default::default()
        }
    }

    fn delete(&mut self) -> PbDeleteRequest {
        PbDeleteRequest {
            key: self.key(),
            range_end: self.sometimes(2, Self::end),
            prev_kv: self.one_in(2),
        }
    }

    fn compare(&mut self) -> PbCompare {
        let (target, operand) = match self.rng.u8(..5) {
            0 => (
                PbCompareTarget::Version,
                PbTargetUnion::Version(self.rng.i64(0..4)),
            ),
            1 => (
                PbCompareTarget::Create,
                PbTargetUnion::CreateRevision(self.sometimes(2, Self::revision)),
            ),
            2 => (
                PbCompareTarget::Mod,
                PbTargetUnion::ModRevision(self.sometimes(2, Self::revision)),
            ),
            3 => (PbCompareTarget::Value, PbTargetUnion::Value(self.value())),
            _ => (
                PbCompareTarget::Lease,
                PbTargetUnion::Lease(self.sometimes(2, Self::lease)),
            ),
        };
        PbCompare {
            result: self.rng.i32(0..4),
            target: if self.one_in(20) {
                self.rng.i32(0..5)
            } else {
                target.into()
            },
            key: self.key(),
            range_end: self.sometimes(2, Self::end),
            target_union: Some(operand),
        }
    }

    /// Returns a transaction with transactions inside it, at most `depth` deep.
    fn txn(&mut self, depth: u8) -> PbTxnRequest {
        let compare = (0..self.rng.u8(..3)).map(|_| self.compare()).collect();
        let [success, failure] = [(); 2].map(|()| {
            let count = if self.one_in(300) {
                129
            } else {
                self.rng.u8(..4)
            };
            let operation = |_| match self.rng.u8(..8) {
                0..3 => PbTxnOpRequest::RequestPut(self.put()),
                3 => PbTxnOpRequest::RequestDeleteRange(self.delete()),
                4 if depth > 0 => PbTxnOpRequest::RequestTxn(self.txn(depth - 1)),
                _ => PbTxnOpRequest::RequestRange(self.range()),
            };
            (0..count)
                .map(operation)
                .map(|inner| PbTxnRequestOp {
                    request: Some(inner),
                })
                .collect()
        });
        PbTxnRequest {
            compare,
            success,
            failure,
        }
    }
}

/// A response, from which the test removes what may differ between two right servers.
trait Response: Message + Default + Debug + PartialEq + Clone + 'static {
    /// Removes the ids of the cluster and the member, and the term. Returns the revision.
    fn normalize(&mut self) -> i64;
}

macro_rules! responses {
    ($($name:ty $(=> $more:expr)?),*) => {$(
        impl Response for $name {
            fn normalize(&mut self) -> i64 {
                $(($more)(&mut *self);)?
                let revision = self.header.expect("a response has a header").revision;
                self.header = Some(PbResponseHeader { revision, ..Default::default() });
                revision
            }
        }
    )*};
}

responses!(
    PbRangeResponse, PbPutResponse, PbDeleteResponse, PbTxnResponse, PbCompactionResponse, PbLeaseGrantResponse, PbLeaseRevokeResponse,
    PbLeaseKeepAliveResponse,
    PbLeaseLeasesResponse => |response: &mut PbLeaseLeasesResponse| response.leases.sort_by_key(|lease| lease.id),
    PbLeaseTimeToLiveResponse => |response: &mut PbLeaseTimeToLiveResponse| {
        response.keys.sort();
        response.ttl = response.ttl.signum();
    }
);

async fn connect(address: &str) -> Grpc<Channel> {
    Grpc::new(
        Endpoint::from_shared(format!("http://{address}"))
            .unwrap()
            .connect()
            .await
            .unwrap(),
    )
}

async fn call<In: Message + 'static, Out: Response>(
    client: &mut Grpc<Channel>,
    name: &str,
    request: In,
) -> Result<Out, (Code, String)> {
    client.ready().await.unwrap();
    let path = format!("/etcdserverpb.{name}").parse().unwrap();
    let result = timeout(
        TIME_LIMIT,
        client.unary(
            Request::new(request),
            path,
            ProstCodec::<In, Out>::default(),
        ),
    )
    .await
    .unwrap();
    let mut response = result
        .map_err(|status| (status.code(), status.message().to_owned()))?
        .into_inner();
    response.normalize();
    Ok(response)
}

/// What a watch has received. Servers may group events into responses as they like.
#[derive(Debug, PartialEq)]
enum Received {
    /// An event.
    Event(Box<PbEvent>),
    /// A response without events, and without its header.
    Notice(PbWatchResponse),
}

/// A stream of watches on one server.
struct Watches {
    /// The requests to the server.
    requests: mpsc::UnboundedSender<PbWatchRequest>,
    /// Its responses.
    responses: Streaming<PbWatchResponse>,
    /// What each watch has received since the last comparison.
    received: BTreeMap<i64, Vec<Received>>,
}

impl Watches {
    async fn open(mut client: Grpc<Channel>) -> Self {
        let (requests, queue) = mpsc::unbounded_channel();
        // etcd only answers the call once it has a response to send.
        requests
            .send(create(MARKER.into(), Vec::new(), 0, &[], false))
            .unwrap();
        client.ready().await.unwrap();
        let (path, queue) = (
            "/etcdserverpb.Watch/Watch".parse().unwrap(),
            Request::new(UnboundedReceiverStream::new(queue)),
        );
        let responses = client
            .streaming(queue, path, ProstCodec::default())
            .await
            .unwrap()
            .into_inner();
        let mut watches = Self {
            requests,
            responses,
            received: BTreeMap::new(),
        };
        watches.until(|response| response.created).await;
        watches
    }

    /// Receives responses up to the first for which `is_last` holds, and returns the id of that
    /// response's watch.
    async fn until(&mut self, is_last: impl Fn(&PbWatchResponse) -> bool) -> i64 {
        loop {
            let response = timeout(TIME_LIMIT, self.responses.message())
                .await
                .unwrap()
                .unwrap()
                .unwrap();
            let (id, is_last) = (response.watch_id, is_last(&response));
            let received = self.received.entry(id).or_default();
            if response.events.is_empty() {
                received.push(Received::Notice(PbWatchResponse {
                    header: None,
                    ..response
                }));
            } else {
                received.extend(
                    response
                        .events
                        .into_iter()
                        .map(|event| Received::Event(Box::new(event))),
                );
            }
            if is_last {
                return id;
            }
        }
    }

    fn cancel(&self, id: i64) {
        let mut request = PbWatchRequestUnion::CancelRequest(Default::default());
        if let PbWatchRequestUnion::CancelRequest(it) = &mut request {
            it.watch_id = id;
        }
        self.requests
            .send(PbWatchRequest {
                request_union: Some(request),
            })
            .unwrap();
    }
}

fn create(
    key: Vec<u8>,
    end: Vec<u8>,
    start: i64,
    filters: &[i32],
    prev_kv: bool,
) -> PbWatchRequest {
    // etcd-client doesn't export the name of this request's type.
    let mut request = PbWatchRequestUnion::CreateRequest(Default::default());
    if let PbWatchRequestUnion::CreateRequest(it) = &mut request {
        (
            it.key,
            it.range_end,
            it.start_revision,
            it.filters,
            it.prev_kv,
        ) = (key, end, start, filters.into(), prev_kv);
    }
    PbWatchRequest {
        request_union: Some(request),
    }
}

/// Both servers.
struct Comparison {
    /// The client of etcd.
    etcd: Grpc<Channel>,
    /// The clients of the members of kubestore that are up.
    members: Vec<Grpc<Channel>>,
    /// The streams of etcd and of kubestore.
    watches: [Watches; 2],
    /// The ids of the watches that may still be running.
    ids: Vec<i64>,
    /// Draws the requests.
    generator: Generator,
    /// The revision of the last compaction.
    compacted: i64,
    /// How often each outcome has occurred.
    outcomes: BTreeMap<String, usize>,
}

impl Comparison {
    /// Sends a request to both servers, and returns the response if they have both accepted it.
    async fn call<In: Message + Clone + Debug + 'static, Out: Response>(
        &mut self,
        name: &str,
        request: In,
    ) -> Option<Out> {
        let expected = call::<In, Out>(&mut self.etcd, name, request.clone()).await;
        self.members.rotate_left(1);
        assert_eq!(
            call(&mut self.members[0], name, request.clone()).await,
            expected,
            "kubestore differs from etcd for {request:?}"
        );
        *self
            .outcomes
            .entry(
                expected
                    .as_ref()
                    .err()
                    .map_or(name, |error| &error.1)
                    .into(),
            )
            .or_default() += 1;
        let mut response = expected.ok()?;
        self.generator.revision = response.normalize();
        Some(response)
    }

    async fn put_marker(&mut self) -> i64 {
        self.call::<_, PbPutResponse>(
            "KV/Put",
            PbPutRequest {
                key: MARKER.into(),
                ..Default::default()
            },
        )
        .await;
        self.generator.revision
    }

    /// Waits until all watches have caught up, and compares what they have received.
    ///
    /// etcd serves all watches that start in the past in one go. So once a new watch has had a past
    /// event and then a new event, the older watches have had their events too.
    async fn compare_watches(&mut self) {
        let (past, mut id) = (self.put_marker().await, 0);
        for watches in &mut self.watches {
            watches
                .requests
                .send(create(MARKER.into(), Vec::new(), past, &[], false))
                .unwrap();
            id = watches.until(|response| response.created).await;
            watches.until(|response| response.watch_id == id).await;
        }
        self.put_marker().await;
        for watches in &mut self.watches {
            watches.until(|response| response.watch_id == id).await;
            watches.cancel(id);
            watches.until(|response| response.watch_id == id).await;
        }
        let [expected, received] = self
            .watches
            .each_mut()
            .map(|watches| std::mem::take(&mut watches.received));
        assert_eq!(
            Vec::from_iter(received.keys()),
            Vec::from_iter(expected.keys()),
            "other watches have had responses"
        );
        for (id, expected) in expected {
            assert_eq!(received[&id], expected, "watch {id} differs from etcd's");
            *self
                .outcomes
                .entry("watch events and notices".into())
                .or_default() += expected.len();
        }
    }

    /// Starts a watch, and cancels the oldest watch if there are many.
    async fn add_watch(&mut self, loses_compacted_deletions: bool) {
        // A new watch begins at its own member's revision, which may lag. After a read, a member
        // has all earlier writes.
        for _ in 0..self.members.len() {
            let request = PbRangeRequest {
                key: MARKER.into(),
                ..Default::default()
            };
            self.call::<_, PbRangeResponse>("KV/Range", request).await;
        }
        let random = &mut self.generator;
        let mut start = random.sometimes(2, Generator::revision);
        start += i64::from(loses_compacted_deletions && start == self.compacted);
        let filters = random.sometimes(4, |random| vec![random.rng.i32(0..2)]);
        let request = create(
            random.key(),
            random.end(),
            start,
            &filters,
            random.one_in(2),
        );
        let mut id = 0;
        for watches in &mut self.watches {
            watches.requests.send(request.clone()).unwrap();
            id = watches.until(|response| response.created).await;
        }
        self.ids.push(id);
        self.compare_watches().await;
        if self.ids.len() > 8 {
            let oldest = self.ids.remove(0);
            self.watches
                .iter()
                .for_each(|watches| watches.cancel(oldest));
            self.compare_watches().await;
        }
    }

    async fn step(&mut self, loses_compacted_deletions: bool) {
        let random = &mut self.generator;
        let (id, keys, revision) = (random.lease(), random.one_in(2), random.revision());
        let ttl = random
            .rng
            .choice([10_000, 10_000, 20_000, 9_000_000_001])
            .unwrap();
        let (range, mut put, delete, txn) =
            (random.range(), random.put(), random.delete(), random.txn(2));
        (put.ignore_value, put.ignore_lease) = (random.one_in(20), random.one_in(12));
        match random.rng.u8(..100) {
            0..25 => drop(self.call::<_, PbRangeResponse>("KV/Range", range).await),
            25..50 => drop(self.call::<_, PbPutResponse>("KV/Put", put).await),
            50..56 => drop(
                self.call::<_, PbDeleteResponse>("KV/DeleteRange", delete)
                    .await,
            ),
            56..85 => drop(self.call::<_, PbTxnResponse>("KV/Txn", txn).await),
            85..89 => drop(
                self.call::<_, PbLeaseGrantResponse>(
                    "Lease/LeaseGrant",
                    PbLeaseGrantRequest { id, ttl },
                )
                .await,
            ),
            89..91 => drop(
                self.call::<_, PbLeaseRevokeResponse>(
                    "Lease/LeaseRevoke",
                    PbLeaseRevokeRequest { id },
                )
                .await,
            ),
            91..94 => drop(
                self.call::<_, PbLeaseTimeToLiveResponse>(
                    "Lease/LeaseTimeToLive",
                    PbLeaseTimeToLiveRequest { id, keys },
                )
                .await,
            ),
            94 => drop(
                self.call::<_, PbLeaseKeepAliveResponse>(
                    "Lease/LeaseKeepAlive",
                    PbLeaseKeepAliveRequest { id },
                )
                .await,
            ),
            95 => drop(
                self.call::<_, PbLeaseLeasesResponse>("Lease/LeaseLeases", PbLeaseLeasesRequest {})
                    .await,
            ),
            96..98 => self.add_watch(loses_compacted_deletions).await,
            _ => {
                // Both servers may cancel a watch that a compaction overtakes, or leave out
                // previous values.
                self.compare_watches().await;
                let request = PbCompactionRequest {
                    revision,
                    physical: keys,
                };
                if self
                    .call::<_, PbCompactionResponse>("KV/Compact", request)
                    .await
                    .is_some()
                {
                    self.compacted = revision;
                }
            }
        }
    }
}

fn setting(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |text| text.parse().unwrap())
}

fn start_etcd(cluster: &Cluster) -> Process {
    let (clients, peers) = (
        format!("http://{}", cluster.address(9)),
        format!("http://{}.9:23800", cluster.network),
    );
    let mut command = Command::new("etcd");
    command.args([
        "--listen-client-urls",
        &clients,
        "--advertise-client-urls",
        &clients,
        "--listen-peer-urls",
        &peers,
    ]);
    let child = command
        .current_dir(&cluster.directory)
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn();
    Process(child.expect("etcd is not installed"))
}

#[tokio::test]
async fn kubestore_answers_as_etcd_does() {
    let (seed, steps) = (
        setting("KUBESTORE_SEED", 1),
        setting("KUBESTORE_STEPS", 1000),
    );
    let mut cluster = Cluster::new(0);
    let _etcd = start_etcd(&cluster);
    (1..=3).for_each(|id| cluster.start(id));
    (1..=3).for_each(|id| cluster.until_ready(id));
    cluster.until(&cluster.address(9), "get key", |_| true);
    let status = cluster.until(&cluster.address(9), "endpoint status", |_| true);
    let version = status.split(", ").nth(2).unwrap();
    // Before 3.4.34 and 3.5.16, a watch that starts at the compacted revision misses that
    // revision's deletions.
    let numbers: Vec<u32> = version
        .split('.')
        .map(|part| part.parse().unwrap())
        .collect();
    let loses_compacted_deletions = numbers < vec![3, 5, 16];

    let (etcd, mut members) = (connect(&cluster.address(9)).await, Vec::new());
    for id in 1..=3 {
        members.push(connect(&cluster.address(id)).await);
    }
    let mut both = Comparison {
        watches: [
            Watches::open(etcd.clone()).await,
            Watches::open(members[1].clone()).await,
        ],
        etcd,
        members,
        ids: Vec::new(),
        generator: Generator {
            rng: Rng::with_seed(seed),
            revision: 1,
        },
        compacted: -1,
        outcomes: BTreeMap::new(),
    };
    for step in 0..steps {
        if step == steps / 3 || step == steps / 3 * 2 {
            cluster.kill(3);
            if step > steps / 2 {
                std::fs::remove_dir_all(cluster.path("3")).unwrap();
            }
            cluster.start(3);
            cluster.until_ready(3);
            both.members.clear();
            for id in 1..=3 {
                both.members.push(connect(&cluster.address(id)).await);
            }
        }
        both.step(loses_compacted_deletions).await;
    }
    both.compare_watches().await;
    println!(
        "seed {seed}: no difference from etcd {version} in {steps} steps: {:#?}",
        both.outcomes
    );
}
