//! Clusters with a quorum device: which side of a cut has quorum.
//!
//! Expected results were observed with corosync 3.1.7, corosync-qdevice and corosync-qnetd 3.0.3, in network namespaces with the same
//! cuts.

use std::collections::BTreeMap;
use std::time::Duration;

use ringwright_sims::{Implementation, ScriptedCluster, Settings, Setup, World as _};
use ringwright_stack::NodeId;

fn start(nodes: u32, algorithm: &str) -> ScriptedCluster {
    let node = |n| format!("  node {{\n    ring0_addr: 10.0.0.{n}\n    nodeid: {n}\n  }}\n");
    let listed: String = (1..=nodes).map(node).collect();
    let votes = if algorithm == "ffsplit" {
        "votes: 1"
    } else {
        ""
    };
    let conf = format!(
        "totem {{\n  version: 2\n  transport: udpu\n}}\nnodelist {{\n{listed}}}\nquorum {{\n  provider: corosync_votequorum\n  \
         device {{\n    model: net\n    {votes}\n    net {{\n      host: 10.9.9.9\n      algorithm: {algorithm}\n    }}\n  }}\n}}\n"
    );
    let setup = Setup::from_conf(&conf, Implementation::Corosync3_1_7, &BTreeMap::new());
    let mut c = ScriptedCluster::started(Settings::from_setup(setup.expect("a cluster"), 7));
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

#[test]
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

#[test]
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
