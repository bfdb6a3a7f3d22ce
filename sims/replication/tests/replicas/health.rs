//! Faults that leave a node running but unable to serve: what it then owns, what its readiness
//! says, and which alert fires.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::process::Command;
use std::time::Duration;

use ringwright::replication::{ApplyError, NotReady, PeerRefusal, StateMachine};
use ringwright::{NodeId, ReadinessError};
use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;

use super::{HostReplica, Lab, List, name};

const SECOND: Duration = Duration::from_secs(1);

/// Counts its commands, so that large commands leave a small state.
#[derive(Default, Serialize, Deserialize)]
struct Count(usize);

impl StateMachine for Count {
    type Command = String;
    type Reply = usize;
    fn apply(&mut self, _: String) -> usize {
        self.0 += 1;
        self.0
    }
}

/// A release of [`Count`] that panics at the text `boom`.
#[derive(Serialize, Deserialize)]
struct Buggy(usize);

impl StateMachine for Buggy {
    type Command = String;
    type Reply = usize;
    fn apply(&mut self, text: String) -> usize {
        assert!(text != "boom", "a bug");
        self.0 += 1;
        self.0
    }
}

/// Three nodes with one replica, and the history of their metrics.
struct Scraped {
    lab: Lab,
    replicas: [HostReplica<Count>; 3],
    /// The value of each series, by the number of the scrape.
    series: BTreeMap<String, BTreeMap<usize, String>>,
    scrapes: usize,
}

impl Scraped {
    fn new() -> Self {
        let mut lab = Lab::new(3, 1);
        let replicas = [1, 2, 3].map(|id| lab.open(id, Count::default()));
        let mut cluster = Self {
            lab,
            replicas,
            series: BTreeMap::new(),
            scrapes: 0,
        };
        cluster.write(1, 1, 1);
        cluster.scrape(1);
        assert_eq!(
            [1, 2, 3].map(|id| cluster.readiness(id)),
            [const { Ok(()) }; 3]
        );
        cluster
    }

    /// Commits a number of commands of this size on a node.
    fn write(&mut self, id: u32, count: usize, bytes: usize) {
        for _ in 0..count {
            self.lab
                .add(&self.replicas[id as usize - 1], &"x".repeat(bytes))
                .unwrap();
        }
    }

    fn readiness(&mut self, id: u32) -> Result<(), ReadinessError> {
        self.lab.readiness(id)
    }

    fn assert_not_ready(&mut self, id: u32, why: NotReady) {
        assert_eq!(
            self.readiness(id),
            Err(ReadinessError::Replica("list".into(), why))
        );
    }

    /// Reads all nodes' metrics every 5 s.
    fn scrape(&mut self, times: usize) {
        for _ in 0..times {
            self.lab.pass(5 * SECOND);
            for id in 1..=3 {
                for line in self
                    .lab
                    .on(id, async |node| node.metrics().await)
                    .lines()
                    .filter(|it| !it.starts_with('#'))
                {
                    let (series, value) = line.rsplit_once(' ').unwrap();
                    let (metric, labels) = series.split_once('{').unwrap_or((series, "}"));
                    self.series
                        .entry(format!("{metric}{{instance=\"{id}\",{labels}"))
                        .or_default()
                        .insert(self.scrapes, value.into());
                }
            }
            self.scrapes += 1;
        }
    }

    /// Lets the fault last, and has Prometheus evaluate the rules: no alert may be pending before
    /// the fault, and these must fire after it.
    fn assert_fires(mut self, alerts: &[&str]) {
        self.scrape(8);
        let rules = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../crates/ringwright/examples/replica-alerts.yml"
        );
        let mut test = format!(
            "rule_files: [{rules:?}]\nevaluation_interval: 5s\ntests:\n- interval: 5s\n  input_series:\n"
        );
        for (series, values) in &self.series {
            let values: Vec<_> = (0..self.scrapes)
                .map(|at| values.get(&at).map_or("stale", String::as_str))
                .collect();
            writeln!(
                test,
                "  - {{series: {series:?}, values: {:?}}}",
                values.join(" ")
            )
            .unwrap();
        }
        test += "  promql_expr_test:\n";
        let firing = |alert| {
            (
                format!("group(ALERTS{{alertstate='firing', alertname='{alert}'}})"),
                self.scrapes - 1,
            )
        };
        let quiet = (
            "absent(ALERTS)".into(),
            if alerts.is_empty() {
                self.scrapes - 1
            } else {
                0
            },
        );
        for (query, at) in alerts.iter().map(firing).chain([quiet]) {
            writeln!(test, "  - {{expr: {query:?}, eval_time: {}s, exp_samples: [{{labels: '{{}}', value: 1}}]}}", 5 * at).unwrap();
        }
        let page = self.lab.on(1, async |node| node.metrics().await);
        for (script, input) in [
            ("promtool test rules \"$0\"", test),
            ("promtool check metrics <\"$0\"", page),
        ] {
            let path = format!(
                "{}/alerts-{}",
                env!("CARGO_TARGET_TMPDIR"),
                std::process::id()
            );
            std::fs::write(&path, input).unwrap();
            assert!(
                Command::new("sh")
                    .args(["-c", script, &path])
                    .status()
                    .unwrap()
                    .success(),
                "{script}: {alerts:?}"
            );
        }
    }
}

fn two_full_disks() -> Scraped {
    let mut cluster = Scraped::new();
    for id in [2, 3] {
        cluster.lab.hosts.disk(&name(id)).set_full(true);
    }
    cluster
        .lab
        .add(&cluster.replicas[0], &"x".repeat(1 << 20))
        .unwrap_err();
    cluster.assert_not_ready(1, NotReady::NoCommits);
    cluster.assert_not_ready(2, NotReady::Disk);
    assert_eq!(
        cluster
            .lab
            .status(&cluster.replicas[0])
            .failures_tolerated(),
        None
    );
    cluster
}

#[test]
fn no_node_is_ready_while_two_disks_are_full() {
    let mut cluster = two_full_disks();
    cluster.lab.hosts.disk("n2").set_full(false);
    cluster.lab.pass(3 * SECOND);
    assert_eq!([1, 2].map(|id| cluster.readiness(id)), [Ok(()), Ok(())]);
    assert_eq!(
        cluster
            .lab
            .status(&cluster.replicas[0])
            .failures_tolerated(),
        Some(0)
    );
}

#[test]
fn a_new_node_without_room_for_the_snapshot_blames_its_disk() {
    let mut lab = Lab::new(3, 1);
    let [first, ..] = &lab.lists::<3>();
    for _ in 0..8 {
        lab.add(first, &"x".repeat(100_000)).unwrap();
    }
    lab.pass(SECOND);
    lab.wipe(3);
    let new = lab.open(3, List::default());
    lab.until(|lab| lab.status(&new).fetching.is_some());
    lab.hosts.disk("n3").set_full(true);
    // No write of the log can be overdue this early.
    lab.pass(SECOND);
    assert_eq!(lab.status(&new).not_ready, Some(NotReady::Disk));
    lab.hosts.disk("n3").set_full(false);
    lab.until(|lab| lab.status(&new).serves);
}

#[test]
fn an_idle_node_is_not_ready_as_soon_as_its_majority_stands_still() {
    let mut cluster = Scraped::new();
    for id in [2, 3] {
        cluster.lab.hosts.pause(&name(id));
    }
    assert!(matches!(
        cluster.readiness(1),
        Err(ReadinessError::Cluster(_))
    ));
}

fn leader_with_hung_disk() -> Scraped {
    let mut cluster = Scraped::new();
    let old = cluster.lab.lead(1);
    cluster.lab.pass(SECOND);
    let new = cluster.lab.lead(2);
    assert!(cluster.lab.leads(1, &old));
    cluster.lab.hosts.disk("n1").set_sync_time(1000 * SECOND);
    cluster.write(2, 30, 256 << 10);
    cluster.lab.pass(5 * SECOND);
    assert!(!cluster.lab.leads(1, &old) && cluster.lab.leads(2, &new));
    cluster
}

#[test]
fn a_leader_whose_disk_hangs_gives_way() {
    assert!(leader_with_hung_disk().readiness(1).is_err());
}

#[test]
fn a_node_gets_no_leadership_before_it_has_the_state() {
    let mut cluster = Scraped::new();
    cluster.lab.wipe(3);
    cluster.lab.pass(3 * SECOND);
    cluster.replicas[2] = cluster.lab.open(3, Count::default());
    cluster.lab.hosts.disk("n3").set_failing(true);
    let candidacy = cluster.lab.lead(3);
    for _ in 0..50 {
        cluster.lab.pass(SECOND / 10);
        assert!(!cluster.lab.leads(3, &candidacy));
    }
    cluster.lab.hosts.disk("n3").set_failing(false);
    cluster.lab.pass(5 * SECOND);
    assert!(cluster.lab.leads(3, &candidacy));
}

#[test]
fn a_drained_node_hands_over_its_leadership_and_its_sequencers_role() {
    let mut cluster = Scraped::new();
    let id = cluster
        .lab
        .status(&cluster.replicas[0])
        .sequencer
        .unwrap()
        .0;
    let candidacy = cluster.lab.lead(id);
    cluster.lab.pass(SECOND);
    cluster.lab.on(id, async |node| node.drain().await).unwrap();
    assert!(!cluster.lab.leads(id, &candidacy));
    assert_eq!(cluster.readiness(id), Err(ReadinessError::Drained));
    cluster.write(id, 1, 1);
    assert_ne!(
        cluster.lab.status(&cluster.replicas[0]).sequencer,
        Some(NodeId(id))
    );
    let other = id % 3 + 1;
    assert_eq!(
        cluster.lab.remove_peer(id, other),
        Err(PeerRefusal::Needed(NodeId(other)).into())
    );
    cluster.lab.on(id, async |node| node.undrain().await);
    cluster.lab.pass(SECOND);
    assert!(cluster.lab.leads(id, &candidacy) && cluster.readiness(id).is_ok());
}

fn overloaded_disks() -> Scraped {
    let mut cluster = Scraped::new();
    for id in 1..=3 {
        cluster.lab.hosts.disk(&name(id)).set_sync_time(SECOND / 2);
    }
    let results = cluster.lab.call(&cluster.replicas[0], async |replica| {
        let mut calls = JoinSet::new();
        for _ in 0..150 {
            for replica in vec![replica.clone(); 100] {
                calls.spawn_local(async move { replica.apply(String::new()).await });
            }
            tokio::time::sleep(SECOND / 150).await;
        }
        calls.join_all().await
    });
    let answered = results.iter().flatten().count();
    assert!(
        answered < results.len()
            && results
                .iter()
                .all(|it| matches!(it, Ok(_) | Err(ApplyError::Overloaded)))
    );
    assert_eq!(
        cluster.lab.add(&cluster.replicas[0], ""),
        Ok(answered + 2),
        "a refused command was applied"
    );
    cluster
}

#[test]
fn commands_beyond_what_the_disks_store_are_refused_without_effect() {
    overloaded_disks();
}

/// With two stalled nodes, the third node goes on answering commands that those two store.
#[test]
fn stalled_nodes_keep_a_bounded_log_and_catch_up_by_a_snapshot() {
    for stalled in [1, 2] {
        let mut lab = Lab::new(3, 1);
        let good: Vec<_> = (1..=3 - stalled).map(|id| lab.open(id, Count(0))).collect();
        let buggy: Vec<_> = (4 - stalled..=3).map(|id| lab.open(id, Buggy(0))).collect();
        let (first, megabyte) = (&good[0], "x".repeat(1 << 20));
        lab.add(first, "boom").unwrap();
        lab.until(|lab| lab.status(&buggy[0]).stall.is_some());
        assert_eq!(
            lab.remove_peer(1, 1),
            Err(PeerRefusal::Needed(NodeId(1)).into())
        );
        for _ in 0..66 {
            lab.add(first, &megabyte).unwrap();
            assert!(lab.status(&buggy[0]).log_bytes < 64 << 20);
        }
        lab.until(|lab| lab.status(&buggy[0]).serves);
    }
}

#[test]
#[ignore = "needs promtool"]
fn each_fault_fires_an_alert() {
    Scraped::new().assert_fires(&[]);
    two_full_disks().assert_fires(&["NodeNotReady", "ReplicaHasNoMajority", "ReplicaDiskStalled"]);
    leader_with_hung_disk().assert_fires(&[
        "NodeNotReady",
        "ReplicaVoterLags",
        "ReplicaDiskStalled",
    ]);
    overloaded_disks().assert_fires(&["ReplicaOverloaded", "ReplicaSlow"]);

    let mut cluster = Scraped::new();
    for _ in 0..4 {
        let id = cluster
            .lab
            .status(&cluster.replicas[0])
            .sequencer
            .unwrap()
            .0;
        cluster.lab.hosts.pause(&name(id));
        cluster.write(id % 3 + 1, 1, 1);
        cluster.lab.hosts.resume(&name(id));
        cluster.scrape(1);
    }
    cluster.assert_fires(&["ReplicaSequencerUnstable"]);

    let mut cluster = Scraped::new();
    for _ in 0..3 {
        cluster.lab.sim.partition("n3", "n1");
        cluster.lab.sim.partition("n3", "n2");
        cluster.write(1, 80, 256 << 10);
        cluster.lab.sim.repair("n3", "n1");
        cluster.lab.sim.repair("n3", "n2");
        cluster.scrape(1);
    }
    cluster.assert_fires(&["ReplicaKeepsFetching"]);
}

#[test]
fn the_longest_command_is_committed_and_a_longer_command_is_refused() {
    let mut cluster = Scraped::new();
    // The text's length takes four bytes.
    let longest = (16 << 20) - 4;
    let error = cluster
        .lab
        .add(&cluster.replicas[1], &"x".repeat(longest + 1))
        .unwrap_err();
    assert!(
        matches!(error, ApplyError::TooLong(_))
            && error.effect() == ringwright::replication::Effect::None
    );
    cluster.write(2, 1, longest);
}
