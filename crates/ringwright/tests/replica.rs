//! Replicas on three nodes of this process.

use std::path::Path;
use std::sync::{Mutex, mpsc};
use std::time::Duration;

use ringwright::Node;
use ringwright::NodeId;
use ringwright::replication::{ApplyError, OpenError, Replica, ReplicatedNode, StateMachine};
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;
use tokio::task::JoinSet;

use crate::common::localhost;

/// Numbers in the order in which they were committed.
#[derive(Debug, Default, Serialize, Deserialize)]
struct List(Vec<u32>);

impl StateMachine for List {
    type Command = u32;
    type Reply = usize;

    fn apply(&mut self, number: u32) -> usize {
        self.0.push(number);
        self.0.len()
    }
}

/// All commands, one after another.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Text(String);

impl StateMachine for Text {
    type Command = String;
    type Reply = ();

    fn apply(&mut self, more: String) {
        self.0.push_str(&more);
    }
}

async fn start(me: u32, directory: &Path) -> (ReplicatedNode, Replica<List>) {
    start_at(120, me, directory).await
}

/// Starts node `me` of three whose host numbers follow `base`.
async fn start_at<S: StateMachine + Default>(
    base: u8,
    me: u32,
    directory: &Path,
) -> (ReplicatedNode, Replica<S>) {
    let address = |id: u8| localhost(768 + u16::from(base + id));
    let node = Node::builder(me)
        .replication()
        .key([7; 32])
        .peers((1..=3).map(|id| (u32::from(id), address(id))))
        .token_timeout(Duration::from_secs(1))
        .store(directory.join(me.to_string()))
        .start()
        .await
        .unwrap();
    let replica = node
        .replica("list", S::default())
        .timeout(Duration::from_secs(30));
    let replica = replica.await.unwrap();
    (node, replica)
}

/// Adds numbers on each of these replicas at the same time.
async fn add(replicas: &[Replica<List>], from: u32) {
    let mut adding = JoinSet::new();
    for (number, replica) in (from..from + 300).zip(replicas.iter().cycle()) {
        let replica = replica.clone();
        adding.spawn(async move { replica.apply(number).await.unwrap() });
    }
    adding.join_all().await;
}

async fn read(replica: &Replica<List>) -> Vec<u32> {
    replica.read(|list| list.0.clone()).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_commands_survive_restarts() {
    let directory = tempfile::tempdir().unwrap();
    let (first, second, third) = tokio::join!(
        start(1, directory.path()),
        start(2, directory.path()),
        start(3, directory.path())
    );
    let replicas = [first.1.clone(), second.1.clone(), third.1.clone()];
    add(&replicas, 0).await;
    let list = read(&first.1).await;
    assert_eq!(list.len(), 300);
    assert_eq!(read(&third.1).await, list);
    drop(replicas);
    third.0.shutdown().await;
    drop(third);
    add(&[first.1.clone(), second.1.clone()], 300).await;
    let third = start(3, directory.path()).await;
    let list = read(&third.1).await;
    assert_eq!(list.len(), 600);
    // Two of three nodes stop after storing everything.
    first.0.shutdown().await;
    second.0.shutdown().await;
    drop((first, second));
    let alone = third.1.read_local(|list| list.0.len()).await;
    assert_eq!(alone, Ok(600));
    let (first, second) = tokio::join!(start(1, directory.path()), start(2, directory.path()));
    assert_eq!(read(&first.1).await, list);
    let mut sorted = read(&second.1).await;
    sorted.sort_unstable();
    assert_eq!(sorted, (0..600).collect::<Vec<_>>());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_returning_node_gets_a_state_longer_than_any_group_message() {
    let directory = tempfile::tempdir().unwrap();
    let start = |me| start_at::<Text>(140, me, directory.path());
    let (first, _second, third) = tokio::join!(start(1), start(2), start(3));
    third.1.apply("begin".into()).await.unwrap();
    third.0.shutdown().await;
    drop(third);
    for letter in 'a'..='r' {
        let text = letter.to_string().repeat(1 << 20);
        first.1.apply(text).await.unwrap();
    }
    let third = start(3).await;
    let end = third.1.read(|text| (text.0.len(), text.0.ends_with('r')));
    assert_eq!(end.await, Ok((5 + (18 << 20), true)));
}

#[tokio::test]
async fn commands_fail_without_a_majority() {
    let address = |id: u8| localhost(768 + u16::from(130 + id));
    let peers = || (1..=3).map(|id| (u32::from(id), address(id)));
    let node = Node::builder(1)
        .replication()
        .key([7; 32])
        .peers(peers())
        .start()
        .await
        .unwrap();
    let open = || node.replica("list", List::default());
    assert!(matches!(open().await, Err(OpenError::NoDirectory)));
    let replica = open()
        .in_memory()
        .timeout(Duration::from_millis(50))
        .await
        .unwrap();
    for error in [
        replica.apply(1).await.unwrap_err(),
        replica.read(|_| 0).await.unwrap_err().into(),
        replica.read_local(|_| 0).await.unwrap_err().into(),
    ] {
        let is_named = matches!(&error, ApplyError::Unavailable(it) if it.nodes.is_superset(&[2, 3].map(NodeId).into()));
        assert!(is_named && error.to_string().ends_with("2, 3"), "{error}");
    }
    let again = open().in_memory().await;
    assert!(again.unwrap_err().to_string().contains("already"));
}

#[tokio::test]
async fn a_replica_waits_for_the_last_writes_of_its_predecessor() {
    let directory = tempfile::tempdir().unwrap();
    let node = lone_node(170, directory.path()).await;
    node.bootstrap().await.unwrap();
    let first = alone(&node, List::default()).await.unwrap();
    first.apply(7).await.unwrap();
    node.shutdown().await;
    drop((first, node));

    // An ended replica may still be finishing its writes. Holding the lock file simulates that
    // until two attempts to open the replica were refused.
    let writes = std::fs::File::open(directory.path().join("replica-alone.busy")).unwrap();
    let writes = tokio::task::spawn_blocking(|| writes.lock().map(|()| writes));
    let writes = writes.await.unwrap().unwrap();
    let node = lone_node(170, directory.path()).await;
    let open = || Box::pin(alone(&node, List::default()));
    let (mut left, mut right) = (open(), open());
    let (refused, mut waiting) = tokio::select! {
        refused = &mut left => (refused, right),
        refused = &mut right => (refused, left),
    };
    assert!(matches!(refused, Err(OpenError::Locked(_))));
    tokio::select! {
        refused = open() => assert!(matches!(refused, Err(OpenError::Locked(_)))),
        opened = &mut waiting => panic!("it hasn't waited: {opened:?}"),
    }
    drop(writes);
    let second = waiting.await.unwrap();
    assert_eq!(read(&second).await, [7]);
}

/// Starts a cluster of one node, with the host number after `base`.
async fn lone_node(base: u8, directory: &Path) -> ReplicatedNode {
    let address = localhost(768 + u16::from(base + 1));
    let builder = Node::builder(1)
        .replication()
        .key([7; 32])
        .peers([(1, address)]);
    builder
        .token_timeout(Duration::from_secs(1))
        .store(directory)
        .start()
        .await
        .unwrap()
}

/// Declares the replica of a [`lone_node`].
async fn alone<S: StateMachine>(node: &ReplicatedNode, state: S) -> Result<Replica<S>, OpenError> {
    let replica = node.replica("alone", state);
    replica.timeout(Duration::from_secs(30)).await
}

/// A value that can be encoded but not decoded while `note` is `None`.
#[derive(Debug, Serialize, Deserialize)]
struct Fragile {
    #[serde(skip_serializing_if = "Option::is_none")]
    note: Option<u8>,
    text: String,
}

impl StateMachine for Fragile {
    type Command = Self;
    type Reply = ();

    fn apply(&mut self, more: Self) {
        self.note = None;
        self.text.push_str(&more.text);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn values_that_cannot_be_decoded_and_panicking_reads_lose_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let value = |note, len| Fragile {
        note,
        text: "x".repeat(len),
    };
    let node = lone_node(150, directory.path()).await;
    node.bootstrap().await.unwrap();
    let refused = alone(&node, value(None, 0)).await;
    assert!(matches!(refused, Err(OpenError::Unencodable)));
    let replica = alone(&node, value(Some(1), 0)).await.unwrap();
    assert_eq!(
        replica.apply(value(None, 0)).await,
        Err(ApplyError::UnencodableCommand)
    );
    let reader = replica.clone();
    let read = tokio::spawn(async move { reader.read(|state| state.text.as_bytes()[0]).await });
    assert!(read.await.unwrap_err().is_panic());
    // A young log is compacted after a few commands.
    for _ in 0..3 {
        replica.apply(value(Some(1), 1 << 20)).await.unwrap();
    }
    node.shutdown().await;
    drop((replica, node));

    let node = lone_node(150, directory.path()).await;
    let replica = alone(&node, value(Some(1), 0)).await.unwrap();
    assert_eq!(replica.read(|state| state.text.len()).await, Ok(3 << 20));
}

/// Blocks its thread at each command, until the test lets it go on.
#[derive(Default, Serialize, Deserialize)]
struct Blocking;

/// Receives one message for each command of a [`Blocking`] state that may end.
static GATE: Mutex<Option<mpsc::Receiver<()>>> = Mutex::new(None);

impl StateMachine for Blocking {
    type Command = ();
    type Reply = ();

    fn apply(&mut self, (): ()) {
        if std::thread::current().name() == Some("blocked") {
            // The gate opens permanently when its sender is dropped.
            let _ = GATE.lock().unwrap().as_ref().unwrap().recv();
        }
    }
}

/// Starts one of two voters. Its program may hang for 2 s.
async fn start_voter(me: u32) -> ReplicatedNode {
    let peers = (1..=2).map(|id| (u32::from(id), localhost(768 + 160 + id)));
    let builder = Node::builder(me).replication().key([7; 32]).peers(peers);
    let builder = builder.token_timeout(Duration::from_secs(1));
    builder
        .hang_timeout(Duration::from_secs(2))
        .start()
        .await
        .unwrap()
}

/// Node 1 leads, and its program has one thread, which `apply` blocks. Node 2 can only commit
/// together with node 1.
#[tokio::test]
async fn a_program_that_hangs_still_votes_and_loses_its_leadership() {
    let start = async |me| {
        let node = start_voter(me).await;
        let replica = node
            .replica("blocking", Blocking)
            .in_memory()
            .timeout(Duration::from_secs(30));
        (replica.await.unwrap(), node)
    };
    let ((open, gate), (leads, first_token)) = (mpsc::channel(), oneshot::channel());
    let (done, is_done) = oneshot::channel::<()>();
    *GATE.lock().unwrap() = Some(gate);
    let program = async move {
        let (_replica, node) = start(1).await;
        let guard = node
            .campaign("indexer")
            .await
            .unwrap()
            .elected()
            .await
            .unwrap();
        leads.send(guard.token()).unwrap();
        is_done.await.unwrap();
        guard.is_valid()
    };
    let thread = std::thread::Builder::new().name("blocked".into());
    let first = thread.spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build();
        runtime.unwrap().block_on(program)
    });

    let (replica, node) = start(2).await;
    let first_token = first_token.await.unwrap();
    let candidacy = node.campaign("indexer").await.unwrap();
    for _ in 0..20 {
        replica.apply(()).await.unwrap();
    }
    assert!(candidacy.elected().await.unwrap().token() > first_token);
    drop(open);
    done.send(()).unwrap();
    assert!(!first.unwrap().join().unwrap());
}

#[tokio::test]
async fn handles_show_little_when_they_are_debugged() {
    let directory = tempfile::tempdir().unwrap();
    let node = lone_node(248, directory.path()).await;
    let shown = format!(
        "{:?}",
        (
            node.watch_leader("x").await.unwrap(),
            node.campaign("x").await.unwrap()
        )
    );
    assert!(shown.len() < 600, "{shown}");
}
