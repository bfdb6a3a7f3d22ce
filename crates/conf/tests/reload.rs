//! Changes that a running node applies when it reloads its file.

use ringwright_conf::{Config, Parsed, parse};

fn file(totem: &str, quorum: &str, nodes: &[(u32, &str)]) -> Parsed {
    let nodes = nodes.iter().map(|(id, address)| {
        format!("node {{\nnodeid: {id}\nquorum_votes: {id}\nring0_addr: {address}\n}}\n")
    });
    let nodes: String = nodes.collect();
    let text = format!(
        "totem {{\nversion: 2\n{totem}}}\nnodelist {{\n{nodes}}}\nquorum {{\nprovider: corosync_votequorum\n{quorum}}}\n"
    );
    parse("test.conf", text)
}

const NODES: [(u32, &str); 2] = [(1, "10.0.0.1"), (2, "10.0.0.2")];

fn accepted(parsed: Parsed) -> Config {
    parsed
        .accepted_for_reload()
        .unwrap_or_else(|refused| panic!("{refused}"))
}

#[test]
fn reloading_applies_nodes_votes_and_timers() {
    let old = accepted(file("transport: udp\ncluster_name: one\n", "", &NODES));
    let new = file(
        "transport: udp\ncluster_name: two\nnetmtu: 1400\ntoken: 5000\nconfig_version: 3\n",
        "expected_votes: 9\nwait_for_all: 1\n",
        &[NODES[0], NODES[1], (3, "10.0.0.3")],
    );
    let (taken, later) = old.apply_reload(&accepted(new));
    let later: Vec<_> = later
        .iter()
        .map(|(key, place)| (*key, place.line))
        .collect();
    assert_eq!(
        later,
        [
            ("totem.cluster_name", 4),
            ("totem.netmtu", 5),
            ("quorum.wait_for_all", 29)
        ],
        "the group follows the cluster's name"
    );
    assert_eq!(taken.totem.cluster_name.as_deref(), Some("one"));
    assert_eq!(taken.totem.interface, old.totem.interface);
    assert_eq!((taken.totem.netmtu, taken.totem.config_version), (1500, 3));
    assert_eq!(taken.totem.timing.token().as_millis(), 5650);
    let options = taken.quorum_options();
    assert_eq!((options.nodes.len(), options.expected_votes), (3, 9));
    assert_eq!(options.wait_for_all, None);
    assert!(taken.apply_reload(&taken).1.is_empty());
}

#[test]
fn listed_nodes_keep_their_addresses() {
    let old = accepted(file("transport: udpu\n", "", &NODES));
    let moved = [(2, "10.0.0.9"), (1, "10.0.0.1")];
    let refused = old.check_addresses(&accepted(file("transport: udpu\n", "", &moved)));
    let found = refused.unwrap_err().to_string();
    assert!(
        found.starts_with("test.conf:9:13: error: node 2 cannot move from 10.0.0.2 to 10.0.0.9"),
        "{found}"
    );
    let swapped = accepted(file("transport: udpu\n", "", &[NODES[1], NODES[0]]));
    assert_eq!(old.check_addresses(&swapped), Ok(()));
}

#[test]
fn conflicting_quorum_options_are_accepted_on_reload() {
    let device = "two_node: 1\ndevice {\nmodel: net\n}\n";
    assert!(
        file("transport: udpu\n", device, &NODES)
            .accepted()
            .is_err()
    );
    accepted(file("transport: udpu\n", device, &NODES));
}

#[test]
fn changed_keys_of_the_device_are_listed_unless_it_reads_them_again() {
    let config = |keys: &str| {
        let device = format!("device {{\nmodel: net\n{keys}}}\n");
        accepted(file("transport: udpu\n", &device, &NODES))
    };
    let old = config("timeout: 2000\nnet {\nhost: a\ntls: off\n}\n");
    let new =
        config("sync_timeout: 6000\nnet {\ntls: off\nhost: b\n}\nheuristics {\nmode: on\n}\n");
    let keys = ["net.host", "sync_timeout", "timeout"].map(|key| format!("quorum.device.{key}"));
    assert_eq!(old.device_keys_changed(&new), keys);
    assert_eq!(new.device_keys_changed(&new), [""; 0]);
}
