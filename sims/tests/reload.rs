//! Nodes are added to and removed from the nodelist while the others run: every file is changed,
//! then one reload applies to all.

use std::collections::BTreeMap;
use std::time::Duration;

use ringwright_sims::script::{ScriptCommand, Store};
use ringwright_sims::{Implementation, ScriptedCluster, Settings, Setup, World};
use ringwright_totem::{Event, NodeId, ring};

/// Longer than any ring takes to form.
const QUIET: Duration = Duration::from_secs(30);

const CORO: Implementation = Implementation::Corosync3_1_7;
const OURS: Implementation = Implementation::Ringwright;

fn conf(nodes: u32, totem: &str) -> String {
    let entry = |n| format!("node {{\nnodeid: {n}\nname: n{n}\nring0_addr: 10.1.0.{n}\n}}\n");
    let nodes: String = (1..=nodes).map(entry).collect();
    format!(
        "totem {{\nversion: 2\ntransport: udpu\ntoken: 1000\ntoken_coefficient: 0\n{totem}}}\nnodelist {{\n{nodes}}}\n\
         quorum {{\nprovider: corosync_votequorum\n}}\n"
    )
}

/// Creates machines 1 to 4; only the first three run, with files that list these three.
fn three_of_four(implementations: [Implementation; 4]) -> ScriptedCluster {
    let mut setup = Setup::from_conf(&conf(4, ""), OURS, &BTreeMap::new()).unwrap();
    for (machine, implementation) in setup.machines.values_mut().zip(implementations) {
        machine.implementation = implementation;
    }
    for (name, text) in [
        ("three", conf(3, "")),
        ("four", conf(4, "")),
        ("quick", conf(3, "token: 800\nconfig_version: 7\n")),
        ("fixed", conf(3, "netmtu: 1400\nconfig_version: 8\n")),
    ] {
        setup.files.insert(name.into(), text.as_str().into());
    }
    for node in 1..=3 {
        setup = setup.with_conf(NodeId(node), &conf(3, ""));
    }
    let mut c = ScriptedCluster::not_started(Settings::from_setup(setup, 7));
    for node in 1..=3 {
        c.start(node, Store::Lost);
    }
    c.until_ring_of(&[1, 2, 3]);
    c
}

/// Replaces the file of all machines, and reloads it from one node.
fn reload(c: &mut ScriptedCluster, file: &str, by: u32) {
    for node in (1..=4).map(NodeId) {
        let name = file.into();
        c.apply(&ScriptCommand::File { node, name });
    }
    c.apply(&ScriptCommand::Reload(NodeId(by)));
}

fn rings(c: &ScriptedCluster) -> [usize; 3] {
    [1, 2, 3].map(|node| c.rings(node).len())
}

fn add_and_remove(implementations: [Implementation; 4]) {
    let mut c = three_of_four(implementations);
    let before = rings(&c);
    reload(&mut c, "four", 1);
    c.pass(Duration::from_secs(1));
    assert_eq!(
        rings(&c),
        before,
        "{implementations:?}: a new entry alone must not change the ring"
    );
    c.start(4, Store::Lost).until_ring_of(&[1, 2, 3, 4]);
    c.pass(QUIET);
    assert_eq!(
        rings(&c),
        before.map(|n| n + 1),
        "{implementations:?}: it joined"
    );

    reload(&mut c, "three", 2);
    c.until_ring_of(&[1, 2, 3]);
    c.pass(QUIET);
    assert_eq!(
        rings(&c),
        before.map(|n| n + 2),
        "{implementations:?}: it was taken out"
    );
    for node in 1..=3 {
        assert!(c.is_quorate(node));
        let unlisted = |event: &Event| matches!(event, Event::Ring(ring::Event::Unlisted(_)));
        assert!(
            !c.emitted(node, unlisted),
            "node {node} of {implementations:?}"
        );
    }
    let status = c.world().status(NodeId(4));
    assert_eq!(
        status.is_none(),
        implementations[3] == OURS,
        "ours has left"
    );
}

#[apply(on_both_engines!)]
fn a_reload_changes_the_ring_at_most_once() {
    for implementations in [
        [CORO, CORO, OURS, CORO],
        [OURS, OURS, CORO, OURS],
        [OURS; 4],
        [CORO; 4],
    ] {
        add_and_remove(implementations);
    }
}

/// Only one file was changed. The others can't receive from the new node, so the ring has to
/// continue without it.
#[apply(on_both_engines!)]
fn a_node_in_only_one_file_breaks_no_ring() {
    let mut c = three_of_four([OURS; 4]);
    let name = "four".to_owned();
    let node = NodeId(1);
    c.apply(&ScriptCommand::File { node, name });
    c.apply(&ScriptCommand::Reload(node));
    let before = rings(&c);
    c.start(4, Store::Lost);
    c.pass(QUIET);
    for (node, before) in (1..=3).zip(before) {
        assert!(c.is_quorate(node));
        for ring in &c.rings(node)[before..] {
            assert_eq!(ring.members, [1, 2, 3].map(NodeId), "node {node}");
        }
    }
}

/// Node 4 was removed from two of four files, but still runs. All start at once.
#[apply(on_both_engines!)]
fn a_removed_node_stays_outside_the_ring() {
    for (mode, seconds) in [("fast", 1), ("patient", 10)] {
        let conf = |nodes| conf(nodes, &format!("failure_detection: {mode}\n"));
        let mut setup = Setup::from_conf(&conf(4), OURS, &BTreeMap::new()).unwrap();
        for node in [1, 2] {
            setup = setup.with_conf(NodeId(node), &conf(3));
        }
        let mut c = ScriptedCluster::not_started(Settings::from_setup(setup, 7));
        for node in 1..=4 {
            c.start(node, Store::Lost);
        }
        c.pass(Duration::from_secs(seconds));
        let members = |node| c.world().status(NodeId(node)).unwrap().members;
        assert!(members(1).starts_with(&[NodeId(1), NodeId(2)]), "{mode}");
        assert!(!members(1).contains(&NodeId(4)), "{mode}");
        // As with corosync, chance decides which side node 3 takes in a patient ring.
        assert!(mode == "patient" || members(3) == [1, 2, 3].map(NodeId));
    }
}

#[apply(on_both_engines!)]
fn joins_and_leaves_under_load_lose_no_message() {
    let mut c = three_of_four([CORO, OURS, OURS, OURS]);
    let mut sent = Vec::new();
    let load = |c: &mut ScriptedCluster, sent: &mut Vec<_>| {
        for round in 0..20 {
            for node in 1..=3 {
                sent.push(c.multicast(node, 100 + 900 * round));
            }
            // Without this pause, corosync's queue would be full.
            c.pass(Duration::from_millis(10));
        }
    };
    // corosync accepts no process before it has bound its address, so the join at its start was
    // refused.
    let (node, pid, group) = (NodeId(1), 1, "all".to_owned());
    c.apply(&ScriptCommand::Join { node, pid, group });
    c.pass(Duration::from_millis(50));
    load(&mut c, &mut sent);
    reload(&mut c, "four", 3);
    load(&mut c, &mut sent);
    c.start(4, Store::Lost);
    load(&mut c, &mut sent);
    c.until_ring_of(&[1, 2, 3, 4]);
    load(&mut c, &mut sent);
    reload(&mut c, "three", 1);
    load(&mut c, &mut sent);
    c.until_ring_of(&[1, 2, 3]);
    c.pass(QUIET);
    for node in 1..=3 {
        let mut delivered = c.delivered(node);
        delivered.sort_unstable();
        assert_eq!(delivered, sent, "node {node}");
    }
}

#[apply(on_both_engines!)]
fn a_reload_is_applied_completely_or_not_at_all() {
    let mut c = three_of_four([OURS; 4]);
    for file in ["quick", "fixed"] {
        reload(&mut c, file, 1);
        c.pass(Duration::from_secs(1));
        let node = c.node(2);
        assert_eq!(node.engine().ring().timing().token().as_millis(), 800);
        assert_eq!(node.config().config_version(), 7);
        let versions = node.members().values().map(|member| member.config_version);
        assert_eq!(versions.collect::<Vec<_>>(), [Some(7); 3]);
    }
}
