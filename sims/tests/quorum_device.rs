//! Clusters with a quorum device: which side of a cut has quorum, and for how long two sides have
//! it when the vote moves.
//!
//! Expected results were observed with corosync 3.1.7, corosync-qdevice and corosync-qnetd 3.0.3,
//! in network namespaces with the same cuts.

use std::collections::BTreeMap;
use std::time::Duration;

use ringwright_sims::check::one_side;
use ringwright_sims::script::{QdeviceChange, ScriptCommand, Store};
use ringwright_sims::{Implementation, Rng, ScriptedCluster, Settings, Setup, World as _};
use ringwright_totem::NodeId;

/// Returns the settings of a cluster with these further lines in the sections `device` and `net`.
fn settings(nodes: u32, algorithm: &str, [device, net]: [&str; 2], seed: u64) -> Settings {
    let node = |n| format!("  node {{\n    ring0_addr: 10.0.0.{n}\n    nodeid: {n}\n  }}\n");
    let listed: String = (1..=nodes).map(node).collect();
    let votes = if algorithm == "ffsplit" {
        "votes: 1"
    } else {
        ""
    };
    let conf = format!(
        "totem {{\n  version: 2\n  cluster_name: c\n  transport: udpu\n}}\nnodelist {{\n{listed}}}\n\
         quorum {{\n  provider: corosync_votequorum\n  \
         device {{\n    model: net\n    {votes}\n{device}    net {{\n{net}      host: 10.9.9.9\n      algorithm: {algorithm}\n    }}\n  }}\n}}\n"
    );
    let setup = Setup::from_conf(&conf, Implementation::Corosync3_1_7, &BTreeMap::new());
    Settings::from_setup(setup.expect("a cluster"), seed)
}

fn start(nodes: u32, algorithm: &str) -> ScriptedCluster {
    run(settings(nodes, algorithm, ["", ""], 7))
}

fn run(settings: Settings) -> ScriptedCluster {
    let mut c = ScriptedCluster::started(settings);
    c.pass(Duration::from_secs(15));
    c
}

/// Returns the nodes with quorum.
fn quorate(c: &ScriptedCluster, nodes: u32) -> Vec<u32> {
    let has_quorum = |&node: &u32| {
        let status = c.world().status(NodeId(node));
        status.is_some_and(|status| status.quorate)
    };
    (1..=nodes).filter(has_quorum).collect()
}

/// The algorithm, the sides of the cut, and the nodes with quorum.
type Cut = (&'static str, &'static [&'static [u32]], &'static [u32]);

#[apply(long_on_both_engines!)]
fn one_side_of_a_cut_gets_the_vote() {
    let cuts: [Cut; 11] = [
        ("ffsplit", &[&[1, 2], &[3, 4]], &[1, 2]),
        ("ffsplit", &[&[1], &[2, 3, 4]], &[2, 3, 4]),
        ("ffsplit", &[&[1], &[2], &[3, 4]], &[3, 4]),
        ("ffsplit", &[&[1], &[2], &[3], &[4]], &[]),
        ("ffsplit", &[&[1], &[2]], &[1]),
        ("lms", &[&[1, 2], &[3, 4]], &[1, 2]),
        ("lms", &[&[1], &[2, 3, 4]], &[2, 3, 4]),
        ("lms", &[&[1], &[2], &[3, 4]], &[3, 4]),
        ("lms", &[&[1], &[2], &[3], &[4]], &[1]),
        ("lms", &[&[1], &[2, 3]], &[2, 3]),
        ("lms", &[&[1], &[2], &[3]], &[1]),
    ];
    for (algorithm, sides, expected) in cuts {
        let nodes = sides.concat().len().try_into().expect("few nodes");
        let mut c = start(nodes, algorithm);
        let all: Vec<u32> = (1..=nodes).collect();
        assert_eq!(quorate(&c, nodes), all, "{algorithm} before {sides:?}");
        for side in sides {
            c.isolate(side);
        }
        c.pass(Duration::from_secs(40));
        assert_eq!(quorate(&c, nodes), expected, "{algorithm} {sides:?}");
        c.heal().pass(Duration::from_secs(20));
        assert_eq!(quorate(&c, nodes), all, "{algorithm} after {sides:?}");
    }
}

#[apply(on_both_engines!)]
fn only_lms_keeps_the_last_node_quorate() {
    for (algorithm, left) in [("ffsplit", 2), ("lms", 1)] {
        let mut c = start(4, algorithm);
        for node in [4, 3, 2] {
            c.crash(node).pass(Duration::from_secs(30));
            let expected: Vec<u32> = if node > left {
                (1..node).collect()
            } else {
                Vec::new()
            };
            assert_eq!(quorate(&c, 4), expected, "{algorithm} without {node}");
        }
    }
}

const SECOND: Duration = Duration::from_secs(1);
/// Device timeouts with a heartbeat of 1.6 s.
const SHORT: &str = "timeout: 2000\nsync_timeout: 6000\n";

/// Returns two nodes that have been split for a while. Node 1 has the vote.
fn split(algorithm: &str, device: &str) -> ScriptedCluster {
    let mut c = run(settings(2, algorithm, [device, ""], 7));
    c.isolate(&[1]).pass(20 * SECOND);
    assert_eq!(quorate(&c, 2), [1]);
    c
}

/// Runs for 30 s, and returns the seconds in which exactly these of two nodes have quorum.
fn seconds_with(c: &mut ScriptedCluster, nodes: &[u32]) -> f64 {
    let looks = (0..600).filter(|_| quorate(c.pass(SECOND / 20), 2) == nodes);
    f64::from(u32::try_from(looks.count()).unwrap()) / 20.0
}

#[apply(on_both_engines!)]
fn a_silent_link_leaves_both_sides_quorate_for_half_a_heartbeat() {
    for (device, expected) in [("", 4.0), (SHORT, 0.8), ("timeout: 500\n", 0.5)] {
        let mut c = split("ffsplit", device);
        let both = seconds_with(c.qdevice(1, QdeviceChange::Cut), &[1, 2]);
        assert!((both - expected).abs() < 0.11, "{device}: {both}");
        assert_eq!(quorate(&c, 2), [2]);
        // The tie breaker doesn't take the vote back.
        c.qdevice(1, QdeviceChange::Mend).pass(20 * SECOND);
        assert_eq!(quorate(&c, 2), [2]);
    }
}

#[apply(on_both_engines!)]
fn the_vote_of_a_killed_device_counts_until_its_timeout() {
    for (device, timeout) in [("", 10.0), (SHORT, 2.0)] {
        let mut c = split("ffsplit", device);
        let both = seconds_with(c.qdevice(1, QdeviceChange::Kill), &[1, 2]);
        assert!((timeout / 2.0..=timeout).contains(&both), "{both}");
        c.qdevice(1, QdeviceChange::Start).pass(SECOND).crash(2);
        assert!(c.pass(SECOND / 10).is_quorate(1));
    }
}

#[apply(on_both_engines!)]
fn a_resumed_device_casts_its_old_vote_for_a_heartbeat() {
    let mut c = split("ffsplit", SHORT);
    c.qdevice(1, QdeviceChange::Pause)
        .qdevice(1, QdeviceChange::Cut);
    assert_eq!(quorate(c.pass(10 * SECOND), 2), [2]);
    let both = seconds_with(c.qdevice(1, QdeviceChange::Resume), &[1, 2]);
    assert!((1.5..1.7).contains(&both), "{both}");
}

#[apply(on_both_engines!)]
fn a_restarted_server_votes_for_the_first_client() {
    let mut c = split("ffsplit", "");
    let none = seconds_with(c.qnetd(false).qnetd(true), &[]);
    assert!(none > 0.0 && none <= 4.5, "{none}");
    // Node 1 doesn't learn of this restart, and keeps its vote for up to two heartbeats.
    let mut c = split("ffsplit", "");
    c.qdevice(1, QdeviceChange::Cut).qnetd(false).qnetd(true);
    let both = seconds_with(&mut c, &[1, 2]);
    assert!(both > 4.0 && both <= 16.0, "{both}");
    let mut c = start(2, "ffsplit");
    assert!(seconds_with(c.qnetd(false).qnetd(true), &[1, 2]) >= 30.0);
}

#[apply(on_both_engines!)]
fn a_survivor_and_a_rebooted_node_wait_until_the_server_drops_the_silent_client() {
    // The last heartbeat was soon after 8.2 s, and the server drops node 1 12 s later. The ring of
    // node 2 has formed by then.
    for reboots in [false, true] {
        let mut c = ScriptedCluster::started(settings(2, "ffsplit", ["", ""], 7));
        c.pass(9 * SECOND).isolate(&[1]);
        c.apply(&ScriptCommand::Stall(NodeId(1))).crash(1);
        if reboots {
            c.start(1, Store::Kept);
        }
        let took = c.until_ring_of(&[2]).as_secs_f64();
        assert!((11.2..12.0).contains(&took), "{took}");
        assert_eq!(quorate(c.pass(10 * SECOND), 2), [2]);
        assert_eq!(c.crash(2).pass(SECOND).is_quorate(1), reboots);
    }
}

#[apply(on_both_engines!)]
fn the_tie_breaker_chooses_among_equal_sides() {
    for algorithm in ["ffsplit", "lms"] {
        for net in ["tie_breaker: highest\n", "tie_breaker: 2\n"] {
            let mut c = run(settings(2, algorithm, ["", net], 7));
            c.isolate(&[1]).pass(20 * SECOND);
            assert_eq!(quorate(&c, 2), [2], "{algorithm} {net}");
        }
    }
}

#[apply(on_both_engines!)]
fn lms_does_not_move_the_vote_of_a_lost_client() {
    let mut c = split("lms", "");
    c.qdevice(1, QdeviceChange::Cut).pass(60 * SECOND);
    assert_eq!(quorate(&c, 2), [0; 0]);
    c.qdevice(2, QdeviceChange::Kill)
        .qdevice(2, QdeviceChange::Start);
    assert_eq!(quorate(c.pass(SECOND), 2), [2]);
}

/// Source: `findings/qnetd-lms-two-quorate-sides.sh`.
#[apply(on_both_engines!)]
fn lms_leaves_two_sides_quorate_for_good() {
    let mut three = start(3, "lms");
    three.isolate(&[1]).isolate(&[2]).pass(20 * SECOND);
    three.heal().isolate(&[1]);
    let mut two = run(settings(2, "lms", [SHORT, ""], 7));
    two.isolate(&[1]).pause(1, 20 * SECOND);
    for (mut c, all) in [(three, &[1, 2, 3][..]), (two, &[1, 2])] {
        assert_eq!(quorate(c.pass(60 * SECOND), 3), all);
        assert_eq!(c.verdict().unwrap_err().property, "one_side");
    }
}

#[apply(on_both_engines!)]
fn the_checker_allows_two_sides_no_longer_than_the_timeout_explains() {
    let slow = "timeout: 60000\n";
    for change in [QdeviceChange::Kill, QdeviceChange::Cut] {
        let mut c = run(settings(2, "ffsplit", [slow, ""], 7));
        c.isolate(&[1]).pass(20 * SECOND);
        c.qdevice(1, change).pass(120 * SECOND);
        let check = |seconds: u32| {
            let device = format!("timeout: {}\n", seconds * 1000);
            one_side::check(
                c.world().history(),
                &settings(2, "ffsplit", [&device, ""], 7),
            )
        };
        assert!(check(60).is_ok() && check(20).is_err(), "{change:?}");
    }
}

/// corosync 3.1.7 fails here: node 2 is quorate again until its device's next poll.
#[apply(on_both_engines!)]
fn a_vote_cast_in_a_broken_ring_does_not_count_in_the_next() {
    for algorithm in ["ffsplit", "lms"] {
        let mut c = start(2, algorithm);
        c.qdevice(2, QdeviceChange::Kill).pass(15 * SECOND);
        c.isolate(&[1]).qdevice(2, QdeviceChange::Start);
        c.until_ring_of(&[2]);
        assert!(seconds_with(&mut c, &[1, 2]) <= 0.0, "{algorithm}");
        assert_eq!(quorate(&c, 2), [1]);
    }
}

#[apply(on_both_engines!)]
fn a_cut_while_the_devices_start_leaves_one_side_quorate() {
    for (nodes, algorithm) in [(2, "ffsplit"), (3, "lms")] {
        for millis in 195..210 {
            let mut settings = settings(nodes, algorithm, ["", ""], 7);
            for machine in settings.setup.as_mut().unwrap().machines.values_mut() {
                machine.implementation = Implementation::Ringwright;
            }
            let mut c = ScriptedCluster::started(settings);
            c.pass(SECOND * millis / 1000)
                .isolate(&[1])
                .pass(30 * SECOND);
            // `lms` refuses the majority for good if the lone node's device has connected first.
            let may_lack = algorithm == "lms" && !c.is_quorate(1);
            assert!(
                may_lack || c.is_quorate(1) != c.is_quorate(2),
                "{algorithm} at {millis} ms"
            );
        }
    }
}

#[test]
fn random_faults_of_ffsplit_keep_two_sides_within_the_bounds() {
    for seed in 0..60 {
        let mut rng = Rng::new(seed);
        let nodes = *rng.pick(&[2, 2, 4]);
        let device = *rng.pick(&["", SHORT]);
        let mut c = run(settings(nodes, "ffsplit", [device, ""], seed));
        let all: Vec<u32> = (1..=nodes).collect();
        for _ in 0..20 {
            let node = *rng.pick(&all);
            match rng.below(12) {
                0..=4 => c.qdevice(node, rng.pick(&QdeviceChange::WORDS).1),
                5 => c.qnetd(false).qnetd(rng.chance(800)),
                6 | 7 => c.isolate(&all[..node as usize]),
                8 => c.heal().qnetd(true),
                9 => c.crash(node).start(node, Store::Kept),
                10 => c.freeze(node),
                _ => c.resume(node),
            };
            c.pass(rng.duration(12 * SECOND));
        }
        for &node in &all {
            c.resume(node).qdevice(node, QdeviceChange::Resume);
            c.qdevice(node, QdeviceChange::Start);
        }
        c.heal().qnetd(true).pass(60 * SECOND);
        c.isolate(&all[..all.len() / 2]).pass(20 * SECOND);
        assert_eq!(quorate(&c, nodes).len(), all.len() / 2, "seed {seed}");
    }
}
