//! Embedded nodes under the conditions of containers and laptops. The program is `examples/pod.rs`,
//! and runs without privileges.

use ringwright_testbed::{HUB, Lab, program};

use crate::compiled::compile_with;

/// The hosts' own addresses.
const PEERS: &str = "192.168.56.2,192.168.56.3,192.168.56.4";
/// A pod's user, with the `fsGroup` 2000.
const USER: &str = "setpriv --reuid 1000 --regid 3000 --groups 2000 --inh-caps=-all --bounding-set=-all --no-new-privs";

/// Creates three hosts, each with the program and a volume.
fn pods(name: &str) -> Lab {
    let lab = Lab::up(name, "RRR");
    for host in lab.hosts() {
        let pod = program("examples/pod");
        lab.shell(
            host,
            &format!("install {} /run/pod && mkdir /run/volume", pod.display()),
        );
    }
    lab
}

/// Starts the program behind a command such as [`USER`]. First it gives the volume to the
/// `fsGroup`, as the kubelet does at each mount.
fn start(lab: &Lab, host: usize, prefix: &str, arguments: &str) {
    lab.shell(host, "chgrp -R 2000 /run/volume && chmod -R ug+rwX /run/volume && find /run/volume -type d -exec chmod g+s {} +");
    let line = format!("{prefix} /run/pod {host} /run/volume/app {arguments}");
    lab.launch(host, "pod", &line.split(' ').collect::<Vec<_>>());
}

/// Waits until one of the hosts has printed a text, and returns that host's output.
fn until_printed(lab: &Lab, hosts: &[usize], text: &str) -> String {
    lab.until(text, || {
        hosts
            .iter()
            .map(|host| lab.output(*host, "pod"))
            .find(|it| it.contains(text))
    })
}

/// Starts the program on all hosts, and waits for a leader.
fn start_all(lab: &Lab, prefix: &str, arguments: &str) {
    lab.hosts()
        .for_each(|host| start(lab, host, prefix, arguments));
    until_printed(lab, &[1, 2, 3], "pod: leads");
}

#[test]
#[ignore = "runs real nodes in network namespaces"]
fn a_pod_restarts_on_a_volume_of_its_fs_group_even_as_another_user() {
    let lab = pods("pod-volume");
    for user in [USER, USER, &USER.replace("1000", "1001")] {
        start_all(&lab, user, PEERS);
        lab.hosts().for_each(|host| lab.end(host, "pod", "KILL"));
    }
}

#[test]
#[ignore = "runs real nodes in network namespaces"]
fn an_empty_node_joins_hosts_that_send_from_other_addresses_than_the_listed_ones() {
    let lab = pods("pod-source");
    for host in lab.hosts() {
        lab.ip(
            host,
            &format!("address add 192.168.56.10{host}/24 dev eth0"),
        );
    }
    let arguments = "192.168.56.101,192.168.56.102,192.168.56.103 0.0.0.0";
    start_all(&lab, USER, arguments);
    lab.end(3, "pod", "KILL");
    lab.shell(3, "rm -r /run/volume/app");
    start(&lab, 3, USER, arguments);
    until_printed(&lab, &[3], "pod: all are present");
}

#[test]
#[ignore = "runs real nodes in network namespaces"]
fn hosts_with_only_ipv6_meet_although_their_names_appear_late() {
    let lab = pods("pod-ipv6");
    for host in lab.hosts() {
        lab.ip(host, "-4 address flush dev eth0");
        lab.ip(host, &format!("address add fd00::{host}/64 dev eth0 nodad"));
        lab.shell(
            host,
            "touch /run/hosts && mount --bind /run/hosts /etc/hosts",
        );
        start(&lab, host, USER, "n1,n2,n3");
        until_printed(&lab, &[host], "bound to 0.0.0.0");
    }
    // Host 2's name also has an IPv4 address that the host lacks, and host 3 never learns its own
    // name.
    for (host, more) in [
        (1, "fd00::3 n3"),
        (2, "fd00::3 n3\n192.168.56.3 n2"),
        (3, ""),
    ] {
        lab.shell(
            host,
            &format!("echo 'fd00::1 n1\nfd00::2 n2\n{more}' >>/run/hosts"),
        );
    }
    until_printed(&lab, &[1, 2, 3], "pod: leads");
}

#[test]
#[ignore = "runs real nodes in network namespaces"]
fn without_ping_sockets_a_dead_host_is_found_by_tcp_or_the_log_warns() {
    let lab = pods("pod-pings");
    lab.shell(2, "iptables -A OUTPUT -p tcp --dport 9 -j DROP");
    start_all(&lab, USER, PEERS);
    until_printed(&lab, &[2], "it takes seconds to exclude a dead host");
    lab.ip(HUB, "link set p3 nomaster");
    let log = until_printed(&lab, &[1], "the host of node 3 doesn't answer pings");
    assert!(!log.contains("it takes seconds"), "{log}");
}

#[test]
#[ignore = "runs real nodes in network namespaces"]
fn a_lease_ends_while_its_machine_is_suspended() {
    let (lab, library) = (
        pods("pod-sleep"),
        compile_with("sleeping_clock", &["-shared", "-fPIC"]),
    );
    start_all(
        &lab,
        &format!("env SLEPT=/run/slept LD_PRELOAD={}", library.path),
        PEERS,
    );
    let log = until_printed(&lab, &[1, 2, 3], "after a suspension");
    let first = log.lines().find(|it| it.contains("after a suspension"));
    assert!(first.unwrap().ends_with("false"), "{log}");
}
