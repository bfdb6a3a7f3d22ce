//! Nodes over UDP on loopback addresses, with their journals in files.

use std::fs;
#[cfg(unix)]
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use ringwright_explain::trace::journal::{Outcome, ReplayEvent, replay};
use ringwright_node::unstable::coordination::{self, replica};
use ringwright_node::unstable::{Effect, Stack};
use ringwright_runtime::journal::{JOURNAL_SIZE_MIN, Journal, parts};
use ringwright_runtime::{Ended, Launch, MemoryStore, NodeHandle, NodeThread};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::loopback::{TIME_LIMIT, config, group, in_ring_of, members, messages, udp};

fn start(test: u8, me: u8, journal: Option<Journal>) -> NodeHandle {
    let (store, address) = (MemoryStore::default(), watch::channel(true).1);
    let launch = Launch::new(config(me), me.into(), store).unwrap();
    launch
        .with_journal(journal)
        .on(NodeThread::of_caller())
        .start(ringwright_runtime::Network::Udp(udp(test, me)), address)
        .unwrap()
}

fn play(path: &Path) -> Outcome {
    replay(&parts(path).unwrap(), |_| {})
}

/// All of a node's visible state.
#[derive(Debug, PartialEq)]
struct StateMachine(Vec<String>);

impl StateMachine {
    fn new(node: &Stack) -> Self {
        let maps = [node.cmap(), node.cmap_stats()];
        let keys = maps
            .iter()
            .flatten()
            .map(|(key, value)| format!("{key} {value}"));
        let ring = format!(
            "{} {:?} {}",
            node.ring_id(),
            node.engine().ring().members(),
            node.is_quorate()
        );
        Self(keys.chain([ring]).collect())
    }
}

#[tokio::test]
async fn a_replay_reaches_the_recorded_state() {
    timeout(TIME_LIMIT, async {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("node.journal");
        let test = 1;
        let one = start(test, 1, Some(Journal::create(&path, 0).unwrap()));
        let [_two, three] = [2, 3].map(|me| start(test, me, None));
        one.until(in_ring_of(&[1, 2, 3])).await.unwrap();
        let mut session = one.join_group(group()).await.unwrap();
        let mut far = three.join_group(group()).await.unwrap();
        members(&mut session, 2).await;
        for text in 0..200 {
            far.send(text.to_string()).await.unwrap();
            session.send(text.to_string()).await.unwrap();
        }
        messages(&mut session, 400).await;
        messages(&mut far, 400).await;
        drop(far);
        assert!(matches!(three.shutdown().await, Ended::Left));
        one.until(in_ring_of(&[1, 2])).await.unwrap();
        let shown = one.query(StateMachine::new).await.unwrap();
        drop(session);
        assert!(matches!(one.shutdown().await, Ended::Left));

        let mut seen = false;
        let outcome = replay(&parts(&path).unwrap(), |step| {
            if let (ReplayEvent::Input(_), Some(node)) = (step.event, step.node) {
                seen |= StateMachine::new(node) == shown;
            }
        });
        assert!(seen, "no replayed state is {shown:?}");
        assert!(
            outcome.is_exact(),
            "{:?} {:?}",
            outcome.differences,
            outcome.damaged
        );
        assert!(
            outcome.agreed >= 4 && outcome.torn.is_empty(),
            "{outcome:?}"
        );
        #[cfg(unix)]
        assert_eq!(
            fs::metadata(&path).unwrap().permissions().mode() & 0o777,
            0o600
        );
    })
    .await
    .unwrap();
}

/// The bytes that all commands have had together.
#[derive(Default, serde::Serialize, serde::Deserialize)]
struct Total(usize);

impl ringwright::replication::StateMachine for Total {
    type Command = String;
    type Reply = usize;

    fn apply(&mut self, text: String) -> usize {
        self.0 += text.len();
        self.0
    }
}

#[tokio::test]
async fn a_leader_and_its_replica_are_replayed_from_each_part() {
    timeout(TIME_LIMIT, async {
        let directory = tempfile::tempdir().unwrap();
        let (path, test) = (directory.path().join("j"), 9);
        let journal = Journal::create(&path, JOURNAL_SIZE_MIN).unwrap();
        let (mut nodes, mut replicas) = (Vec::new(), Vec::new());
        for (me, journal) in [(1, Some(journal)), (2, None), (3, None)] {
            let node = ringwright::unstable::adopt_with_replication(start(test, me, journal));
            nodes.push(node.await.unwrap());
        }
        for node in &nodes {
            replicas.push(
                node.replica("total", Total::default())
                    .in_memory()
                    .await
                    .unwrap(),
            );
        }
        let leadership = nodes[0].campaign("adder").await.unwrap();
        let mut total = 0;
        while total < 2_000_000 {
            // A busy machine may lose a lease, or be late.
            let term = leadership.elected().await.unwrap();
            total = replicas[0]
                .apply("x".repeat(20_000))
                .guard(&term)
                .await
                .unwrap_or(total);
        }
        nodes[0].shutdown().await;

        let (files, mut applies) = (parts(&path).unwrap(), 0);
        let outcome = replay(&files, |step| {
            if let ReplayEvent::Output(Effect::Coordination(output)) = step.event {
                applies += usize::from(matches!(
                    **output,
                    coordination::Output::Replica(_, replica::Output::Apply(_))
                ));
            }
        });
        assert!(outcome.is_exact(), "{outcome:?}");
        assert!(files.len() > 1 && applies > 0, "{files:?}, {applies}");
        let last = play(files.last().unwrap());
        assert!(last.is_exact(), "{last:?}");
    })
    .await
    .unwrap();
}

#[tokio::test]
async fn each_part_can_be_replayed_alone() {
    timeout(TIME_LIMIT, async {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("j");
        let test = 2;
        let one = start(
            test,
            1,
            Some(Journal::create(&path, JOURNAL_SIZE_MIN).unwrap()),
        );
        let _two = start(test, 2, None);
        one.until(in_ring_of(&[1, 2])).await.unwrap();
        let mut session = one.join_group(group()).await.unwrap();
        members(&mut session, 1).await;
        for text in 0..70 {
            for _ in 0..10 {
                session.send(vec![b'0' + text % 10; 20_000]).await.unwrap();
            }
            messages(&mut session, 10).await;
        }
        drop(session);
        one.shutdown().await;

        let files = parts(&path).unwrap();
        let total: u64 = files
            .iter()
            .map(|file| fs::metadata(file).unwrap().len())
            .sum();
        assert!(total <= JOURNAL_SIZE_MIN + (256 << 10), "{total} bytes");
        assert!(files.len() > 3, "{files:?}");
        assert!(!files.contains(&directory.path().join("j.1")), "{files:?}");
        let together = play(&path);
        assert!(
            together.is_exact(),
            "{:?} {:?}",
            together.differences,
            together.damaged
        );
        // Every snapshot except the first was also compared.
        assert!(together.agreed >= files.len() as u64, "{together:?}");
        for file in &files {
            let alone = play(file);
            assert!(
                alone.is_exact() && alone.inputs > 0,
                "{}: {alone:?}",
                file.display()
            );
        }
    })
    .await
    .unwrap();
}

#[tokio::test]
async fn a_restarted_node_keeps_the_earlier_parts() {
    timeout(TIME_LIMIT, async {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("j");
        let test = 3;
        for life in 1..=3 {
            let one = start(test, 1, Some(Journal::create(&path, 0).unwrap()));
            one.until(in_ring_of(&[1])).await.unwrap();
            let second = Journal::create(&path, 0).unwrap_err().to_string();
            assert!(
                second.contains("another process is writing this journal"),
                "{second}"
            );
            one.shutdown().await;
            let outcome = play(&path);
            assert!(outcome.is_exact(), "{outcome:?}");
            assert_eq!((outcome.lives, outcome.parts), (life, life));
        }
        let names: Vec<_> = parts(&path).unwrap();
        assert_eq!(
            names,
            ["j.1", "j.2", "j"].map(|name| directory.path().join(name))
        );
    })
    .await
    .unwrap();
}

#[test]
fn a_foreign_file_is_not_overwritten() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("notes.txt");
    fs::write(&path, "mine\n").unwrap();
    let error = Journal::create(&path, 0).unwrap_err().to_string();
    assert!(
        error.contains("notes.txt: the existing file is not a journal"),
        "{error}"
    );
    assert_eq!(fs::read_to_string(&path).unwrap(), "mine\n");
    let nowhere = Journal::create(directory.path().join("no/such/j"), 0).unwrap_err();
    assert!(nowhere.to_string().contains("no/such/j: "), "{nowhere}");
}

#[tokio::test]
async fn a_failed_disk_only_ends_the_journal() {
    timeout(TIME_LIMIT, async {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("j");
        let journal = Journal::create(&path, 0).unwrap();
        let test = 4;
        // Move the directory away in one step, whatever the writer is doing: the next part cannot
        // be created.
        let elsewhere = tempfile::tempdir().unwrap();
        fs::rename(directory.path(), elsewhere.path().join("gone")).unwrap();
        let one = start(test, 1, Some(journal));
        let _two = start(test, 2, None);
        one.until(in_ring_of(&[1, 2])).await.unwrap();
        let mut session = one.join_group(group()).await.unwrap();
        for _ in 0..400 {
            session.send(vec![1; 50_000]).await.unwrap();
        }
        messages_counted(&mut session, 400).await;
        assert!(matches!(one.shutdown().await, Ended::Left));
    })
    .await
    .unwrap();
}

async fn messages_counted(session: &mut ringwright_runtime::GroupSession, count: usize) {
    let mut seen = 0;
    while seen < count {
        if let ringwright_totem::group::Event::Message { .. } = session.recv().await.unwrap() {
            seen += 1;
        }
    }
}
