//! Tests the scripted cluster of `ringwright-turmoil` through its public API.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use ringwright::resource::{self, Agent, Constraint, Resource, ResourceGuard, Score};
use ringwright::{Builder, NodeId, Quorum};
use ringwright_faults::panic_text;
use ringwright_turmoil::{Cluster, ClusterBuilder, Software, power_cycle};

const SECOND: Duration = Duration::from_secs(1);
const ALL: [&str; 3] = ["a", "b", "c"];

/// A resource that only remembers whether it runs.
#[derive(Default)]
struct Worker(bool);

impl Agent for Worker {
    async fn start(&mut self, _: ResourceGuard) -> resource::Result {
        self.0 = true;
        Ok(())
    }

    async fn stop(&mut self) -> resource::Result {
        self.0 = false;
        Ok(())
    }

    async fn monitor(&mut self) -> resource::Result<bool> {
        Ok(self.0)
    }
}

/// Adds a resource called `worker` that prefers node 1.
fn with_worker(builder: Builder, kind: fn(&str) -> Resource) -> Builder {
    let builder = builder.resource(kind("worker"), Worker::default());
    builder.constraint(Constraint::location("worker", 1, Score(100)))
}

fn embedded() -> ClusterBuilder {
    Cluster::from_builder(ALL, |_, node| with_worker(node, Resource::leased))
}

/// Returns a file with the first `count` hosts, and with these lines in its `quorum`.
fn conf(transport: &str, count: usize, quorum: &str) -> String {
    let node =
        |(id, name)| format!("node {{\nring0_addr: {name}\nname: {name}\nnodeid: {id}\n}}\n");
    let nodes: String = (1..).zip(&ALL[..count]).map(node).collect();
    format!(
        "totem {{\nversion: 2\ncluster_name: test\ntransport: {transport}\n}}\n\
         quorum {{\nprovider: corosync_votequorum\n{quorum}\n}}\nnodelist {{\n{nodes}}}\n"
    )
}

fn daemons() -> ClusterBuilder {
    Cluster::from_conf(&conf("knet", 3, "")).floating_address("worker")
}

/// Starts a cluster, and waits until all nodes have quorum and the first has the worker.
fn serving(cluster: ClusterBuilder) -> Cluster {
    let mut cluster = cluster.start().unwrap();
    cluster.wait_until(30 * SECOND, |now| {
        now.quorate() == now.hosts() && now.holders("worker") == ["a"]
    });
    cluster
}

fn panic_of(test: impl FnOnce()) -> String {
    let panic = catch_unwind(AssertUnwindSafe(test)).expect_err("a panic");
    panic_text(&*panic).to_string()
}

#[test]
fn the_majority_takes_over_after_each_fault_and_the_host_returns() {
    type Change = fn(&mut Cluster);
    let faults: [(Change, Change); 6] = [
        (|it| it.isolate(["a"]), Cluster::heal),
        (|it| it.kill("a"), |it| it.start("a")),
        (|it| it.stop("a"), |it| it.start("a")),
        (|it| it.power_off("a"), |it| it.start("a")),
        (|it| it.pause("a"), |it| it.resume("a")),
        (|it| it.duplicate_address("a", ["b", "c"]), Cluster::heal),
    ];
    let corosync = daemons().software(Software::Corosync3_1_7);
    for (kind, builder) in [embedded(), daemons(), corosync].iter().enumerate() {
        for (fault, repair) in faults {
            let mut cluster = serving(builder.clone());
            let first = cluster.ring_id("b");
            fault(&mut cluster);
            // Without leases, a dead or paused holder keeps the address.
            let is_leased = kind < 2;
            cluster.wait_until(60 * SECOND, |now| {
                let holders = now.holders("worker");
                let has_moved = holders.last().is_some_and(|host| host != "a");
                now.members("b") == ["b", "c"]
                    && now.quorate() == ["b", "c"]
                    && has_moved
                    && (holders.len() == 1 || !is_leased)
            });
            assert_ne!(cluster.ring_id("b"), first);
            repair(&mut cluster);
            cluster.wait_until(60 * SECOND, |now| {
                now.rings() == [ALL] && now.quorate() == ALL && now.holders("worker").len() == 1
            });
        }
    }
}

#[test]
fn a_killed_corosync_leaves_the_address_in_the_kernel_until_the_power_fails() {
    let mut cluster = serving(daemons().software(Software::Corosync3_1_7));
    cluster.kill("a");
    cluster.wait_until(20 * SECOND, |now| now.holders("worker") == ["a", "b"]);
    cluster.power_off("a");
    assert_eq!(cluster.holders("worker"), ["b"]);
}

#[test]
fn corosync_and_ringwright_form_one_ring_in_which_ringwright_has_the_address() {
    let mixed = daemons().software_of("a", Software::Corosync3_1_7);
    let mut cluster = mixed.start().unwrap();
    cluster.wait_until(30 * SECOND, |now| {
        now.rings() == [ALL] && now.holders("worker") == ["b"]
    });
}

#[test]
fn faults_of_the_network_add_up_and_have_a_direction() {
    let mut cluster = serving(embedded());
    cluster.cut_one_way("a", "b");
    cluster.lose_packets("a", "b", 0.0);
    cluster.lose_packets("c", "b", 0.2);
    cluster.run_for(5 * SECOND);
    let timeline = cluster.timeline();
    let losses: Vec<_> = (timeline.lines())
        .filter_map(|line| Some(line.strip_prefix("lost ")?.split_once(" from ")?.1))
        .collect();
    assert_eq!(losses, ["a to b: cut", "c to b: lost at random"]);
}

#[test]
fn the_files_quorum_device_decides_between_two_nodes() {
    let device = "device {\nmodel: net\nvotes: 1\nnet {\nhost: arbiter\nalgorithm: ffsplit\n}\n}";
    let pair = Cluster::from_conf(&conf("udpu", 2, device));
    let mut cluster = pair.start().unwrap();
    cluster.run_for(10 * SECOND);
    cluster.cut_from_quorum_device("a");
    cluster.cut("a", "b");
    cluster.wait_until(90 * SECOND, |now| now.quorate() == ["b"]);
    cluster.kill_quorum_device();
    cluster.wait_until(90 * SECOND, |now| now.quorate().is_empty());
    cluster.start_quorum_device();
    cluster.wait_until(90 * SECOND, |now| now.quorate() == ["b"]);
}

/// Returns a pair whose fencing uses the power switch, or only claims to.
fn fenced_pair(uses_switch: bool) -> Cluster {
    serving(Cluster::from_builder(["a", "b"], move |_, node| {
        let node = with_worker(node, Resource::unleased).quorum(Quorum::two_node_with_fencing());
        node.fencing(move |victim: NodeId| async move {
            if uses_switch {
                power_cycle(ALL[victim.0 as usize - 1]).await?;
            }
            Ok(())
        })
    }))
}

#[test]
fn fencing_switches_a_host_off_and_the_host_returns() {
    let mut cluster = fenced_pair(true);
    cluster.pause("a");
    cluster.wait_until(60 * SECOND, |now| now.holders("worker") == ["b"]);
    cluster.wait_until(60 * SECOND, |now| now.rings() == [["a", "b"]]);
    assert!(cluster.timeline().contains("the power switch resets a"));
}

#[test]
fn two_holders_fail_the_test_without_an_assertion_and_with_the_timeline() {
    let report = panic_of(|| {
        let mut cluster = fenced_pair(false);
        cluster.cut("a", "b");
        cluster.run_for(60 * SECOND);
    });
    for part in [
        "worker runs on two nodes",
        "cut a <> b",
        "worker is on a, b",
    ] {
        assert!(report.contains(part), "no {part:?} in {report}");
    }
}

#[test]
fn the_checks_of_quorum_run_by_themselves() {
    let report = panic_of(|| {
        // This node takes itself for the whole cluster.
        let forgetful = |me: NodeId, node: Builder| match me.0 {
            3 => node.peers([(3, "c:7400")]),
            _ => node,
        };
        let mut cluster = Cluster::from_builder(ALL, forgetful).start().unwrap();
        cluster.run_for(5 * SECOND);
    });
    assert!(report.starts_with("a guarantee is broken"), "{report}");
}

#[test]
fn the_checks_of_quorum_allow_a_handover_and_a_witness() {
    let pair = Cluster::from_builder(["a", "b"], |_, node| {
        with_worker(node, Resource::leased).quorum(Quorum::tie_breaker(1))
    });
    let mut cluster = serving(pair);
    cluster.stop("a");
    cluster.wait_until(9 * SECOND, |now| now.rings() == [["b"]]);
    cluster.cut("a", "b");
    cluster.start("a");
    cluster.run_for(20 * SECOND);
    assert_eq!([cluster.quorate(), cluster.holders("worker")], [["b"]; 2]);
    cluster.heal();
    cluster.wait_until(30 * SECOND, |now| now.holders("worker") == ["a"]);
    cluster.power_off("b");
    cluster.wait_until(30 * SECOND, |now| now.rings() == [["a"]]);
    cluster.wait_until(SECOND, |now| now.quorate() == ["a"]);

    let with_witness = |_, node: Builder| with_worker(node.witness(3), Resource::leased);
    let mut cluster = serving(Cluster::from_builder(ALL, with_witness));
    cluster.isolate(["a"]);
    cluster.wait_until(20 * SECOND, |now| {
        now.quorate() == ["b", "c"] && now.holders("worker") == ["b"]
    });
}

#[test]
fn the_checks_of_quorum_find_two_tie_breakers_in_a_pair() {
    let report = panic_of(|| {
        // Without directories, the nodes don't wait for each other.
        let selfish = |me, _| {
            let node = ringwright::Node::builder(me).peers([(1, "a:9000"), (2, "b:9000")]);
            node.key([1; 32]).quorum(Quorum::tie_breaker(me))
        };
        let mut cluster = Cluster::from_builder(["a", "b"], selfish).start().unwrap();
        cluster.cut("a", "b");
        cluster.run_for(5 * SECOND);
    });
    assert!(report.contains("must not have quorum alone"), "{report}");
}

#[test]
fn a_start_just_after_a_stop_restarts_the_node() {
    for builder in [embedded(), daemons()] {
        let mut cluster = serving(builder);
        let first = cluster.ring_id("b");
        cluster.stop("a");
        cluster.start("a");
        cluster.run_for(20 * SECOND);
        assert_eq!(cluster.rings(), [ALL]);
        assert_ne!(cluster.ring_id("b"), first);
    }
}

#[test]
fn a_node_without_a_store_may_restart() {
    let peers = [(1, "a:9000"), (2, "b:9000"), (3, "c:9000")];
    let own = move |me, _| ringwright::Node::builder(me).peers(peers).key([1; 32]);
    let mut cluster = Cluster::from_builder(ALL, own).start().unwrap();
    for _ in 0..8 {
        cluster.wait_until(20 * SECOND, |now| now.rings() == [ALL]);
        cluster.kill("b");
        cluster.run_for(SECOND);
        cluster.start("b");
        cluster.run_for(SECOND);
    }
}

#[test]
fn last_man_standing_may_keep_quorum_without_a_majority() {
    let fourth = "nodelist {\nnode {\nring0_addr: d\nname: d\nnodeid: 4\n}";
    let file = conf("udpu", 3, "last_man_standing: 1").replace("nodelist {", fourth);
    let mut cluster = Cluster::from_conf(&file).start().unwrap();
    for host in ["d", "c"] {
        cluster.run_for(20 * SECOND);
        cluster.stop(host);
    }
    cluster.run_for(5 * SECOND);
    assert_eq!(cluster.quorate(), ["a", "b"]);
}

#[test]
fn a_seed_repeats_its_run() {
    let run = |seed| {
        let mut cluster = serving(embedded().seed(seed));
        cluster.lose_packets("a", "b", 0.3);
        cluster.run_for(2 * SECOND);
        // The first line has the seed.
        cluster.timeline().split_once('\n').unwrap().1.to_owned()
    };
    assert_eq!(run(1), run(1));
    assert_ne!(run(1), run(2));
}

#[test]
fn mistakes_are_refused_by_name() {
    let refusal = |builder: ClusterBuilder| builder.build().unwrap_err().to_string();
    let broken = conf("knet", 3, "").replace("version: 2", "version: 3");
    let twins = Cluster::from_builder(["a", "A"], |_, node| node);
    let stranger = daemons().software_of("d", Software::Ringwright);
    let keyless = Cluster::from_builder(ALL, |_, node| node.key([0; 2]));
    let with_addresses = |a: &str, b: &str| {
        let file = conf("udpu", 2, "").replace("addr: a", &format!("addr: {a}"));
        Cluster::from_conf(&file.replace("addr: b", &format!("addr: {b}")))
    };
    let runtime = tokio::runtime::Builder::new_current_thread().build();
    let in_runtime = runtime.unwrap().block_on(async { refusal(embedded()) });
    for (text, part) in [
        (in_runtime, "not `#[tokio::test]`"),
        (refusal(with_addresses("localhost", "b")), "reach localhost"),
        (
            refusal(with_addresses("127.0.0.1", "127.0.0.2")),
            "reach 127",
        ),
        (refusal(with_addresses("10.0.0.1", "10.0.0.1")), "twice"),
        (refusal(daemons().software(Software::Corosync2_4_3)), "knet"),
        (refusal(Cluster::from_conf(&broken)), "version"),
        (refusal(twins), "two hosts are called A"),
        (refusal(stranger), "no host \"d\""),
        (refusal(embedded().floating_address("ip")), "node's builder"),
        (panic_of(|| serving(embedded()).kill("d")), "no host \"d\""),
        (
            panic_of(|| drop(serving(embedded()).holders("ip"))),
            "no resource \"ip\"",
        ),
        (
            panic_of(|| _ = serving(embedded()).wait_until(SECOND, |_| false)),
            "worker on [\"a\"]",
        ),
        (
            panic_of(|| keyless.start().unwrap().run_for(SECOND)),
            "can't start",
        ),
    ] {
        assert!(text.contains(part), "no {part:?} in {text}");
    }
}
