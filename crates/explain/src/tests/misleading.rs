//! Faults of real clusters in which one line, one file or one tool suggests the wrong cause.

use std::path::{Path, PathBuf};

use super::*;
use crate::answer::Confidence;

/// Explains the files of a recorded fault whose names end in one of these.
fn explain(fault: &str, ends: &[&str]) -> Vec<Answer> {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/data/misleading")
        .join(fault);
    let files = std::fs::read_dir(dir).expect("a directory");
    let mut files: Vec<PathBuf> = files.map(|file| file.expect("a file").path()).collect();
    files.retain(|file| ends.iter().any(|end| file.to_string_lossy().ends_with(end)));
    files.sort();
    let (input, files) = read(&files).expect("files");
    answers(input, &ringwright_conf::term::cluster(&files))
}

/// Checks the first answer or its rival, and that its advice lacks a text.
fn check(fault: &str, ends: &[&str], wanted: &str, never: &str) {
    let found = explain(fault, ends);
    let rival = found
        .get(1)
        .filter(|it| it.confidence() == Confidence::Rival && it.cause.starts_with(wanted));
    let first = rival.or(found.first()).expect("an answer");
    assert!(
        first.cause.starts_with(wanted),
        "{fault} {ends:?}: {found:#?}"
    );
    assert!(
        !first.remedy.contains(never),
        "{fault} {ends:?}: {found:#?}"
    );
}

const ALL: &[&str] = &[""];

#[test]
fn killed_process_has_no_quorum() {
    for fault in ["crash-restart", "crash-then-cut"] {
        check(
            fault,
            ALL,
            "db3 crashed or was fenced, and has started again",
            "Stop",
        );
    }
}

#[test]
fn quorate_node_is_not_to_be_stopped() {
    for ends in [&[".log"][..], &[".quorumtool"], ALL] {
        check(
            "one-file-lacks-a-node",
            ends,
            "db1 lacks a node in its nodelist",
            "stop",
        );
    }
}

#[test]
fn node_without_quorum_may_be_cut_off() {
    let found = explain("alone", &[".quorumtool"]);
    assert!(
        found[0].remedy.starts_with("Start or reconnect"),
        "{found:#?}"
    );
    assert_eq!(found[0].confidence(), Confidence::Likely);
    check("alone", ALL, "db2 was cut off from the network", "Start");
}

#[test]
fn output_of_tools_hides_no_shared_fault() {
    check(
        "switch",
        ALL,
        "All nodes lost one another at once",
        "corosync.conf",
    );
}

#[test]
fn netmtu_does_not_help_knet() {
    check(
        "mtu-knet",
        &["db3.log"],
        "Long packets to some node get lost",
        "`netmtu",
    );
    check("mtu-knet", ALL, "Long packets to db3 get lost", "`netmtu");
}

#[test]
fn stopped_node_does_not_hide_later_cut() {
    for ends in [ALL, &["db1.log"]] {
        check("stopped-then-cut", ends, "db1 and ", "enable");
    }
}

#[test]
fn addresses_of_several_links_belong_to_one_node() {
    check(
        "own-links-swapped",
        ALL,
        "The corosync.conf of db3 exchanges links 0 and 1",
        "db1",
    );
}

#[test]
fn link_without_common_end_is_down_everywhere() {
    check(
        "link1-port",
        ALL,
        "Nothing has split, but link 1 is down on several nodes",
        "5405",
    );
}

#[test]
fn links_show_lost_node_before_the_ring_does() {
    check("both-links-of-one", ALL, "db2 went off", "cable");
    check("mtu-tools", ALL, "db3 went off", "cable");
}

#[test]
fn node_that_all_others_lost_is_no_broken_pair() {
    check("cut-logs-end", ALL, "db3 was cut off", "both directions");
}

#[test]
fn log_of_killed_process_does_not_clear_it() {
    check("killed", ALL, "corosync died on db2", "cable");
}

#[test]
fn one_log_suggests_exchanged_links() {
    let log = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/logs/links-exchanged/n1.log");
    let (input, _) = read(&[log]).expect("a file");
    let found = answers(input, &ClusterConfigs::default());
    assert!(found[1].cause.contains("exchanges its links"), "{found:#?}");
}

#[test]
fn device_that_votes_for_one_side_works() {
    for (fault, ends, wanted) in [
        (
            "device-votes",
            ALL,
            "n1 and n2 lost each other; the quorum device voted for n1",
        ),
        (
            "device-votes",
            &[".log"],
            "n1 and n2 lost each other; the quorum device voted for n1",
        ),
        (
            "device-votes",
            &["n1.log"],
            "node 1 lost node 2 (off or cut off)",
        ),
        (
            "device-votes",
            &["n2.log"],
            "No quorum: the quorum device was lost, or voted",
        ),
        (
            "device-loser-cut",
            ALL,
            "n2 and n1 lost each other; the quorum device voted for n2",
        ),
        ("device-loser-cut", &["n1.log"], "node 1 was cut off"),
    ] {
        check(fault, ends, wanted, "qnetd");
    }
}

#[test]
fn errors_of_device_are_no_lost_server() {
    for (fault, ends, wanted) in [
        (
            "device-algorithm",
            ALL,
            "The quorum device fails on n2: its `algorithm`",
        ),
        (
            "device-algorithm",
            &[".log"],
            "The quorum device fails on n2: its `algorithm`",
        ),
        (
            "device-algorithm",
            &[".txt"],
            "The quorum device works, but gives n2 no vote",
        ),
        (
            "device-certificates",
            &[".log"],
            "The quorum device fails on n1: it can't open",
        ),
        (
            "device-certificates",
            &[".txt"],
            "The quorum device is lost: n1 can't reach its server, or doesn't try",
        ),
    ] {
        check(fault, ends, wanted, "qnetd");
    }
}

#[test]
fn partition_is_no_broken_pair() {
    for (fault, ends, wanted) in [
        (
            "two-and-two",
            ALL,
            "No quorum: n3 and n4 on one side, n1 and n2 on",
        ),
        (
            "two-and-two",
            &[".log"],
            "A partition: n3 and n4 on one side, n1 and n2 on",
        ),
        (
            "three-and-two",
            ALL,
            "A partition: n1, n2 and n3 on one side, n4 and n5 on",
        ),
        (
            "three-and-two",
            &["n4.log"],
            "node 4 and node 5 lost node 1, node 2 and node 3",
        ),
    ] {
        check(fault, ends, wanted, "both directions");
    }
}

#[test]
fn firewall_may_refuse_packets() {
    check("reject", ALL, "A firewall rejects packets to n3", "flush");
    check(
        "reject",
        &["n2.log"],
        "A firewall rejects packets to node 3",
        "crash",
    );
}

#[test]
fn running_node_is_not_to_be_started() {
    for ends in [ALL, &[".log"], &[".txt"]] {
        check(
            "first-start-blocked",
            ends,
            "n1 and n2 both run, but can't reach",
            "Start",
        );
    }
}

#[test]
fn quorum_of_one_among_three_is_a_risk() {
    for ends in [ALL, &[".log"], &[".txt"]] {
        check(
            "expected-votes-one",
            ends,
            "Risk of split brain",
            "interface",
        );
    }
}

#[test]
fn healed_fault_does_not_hide_current_one() {
    for ends in [ALL, &[".log"], &["n2.log", ".txt"]] {
        check("pause-then-kill", ends, "corosync died on n2", "token");
        let found = explain("pause-then-kill", ends);
        assert!(
            !found.iter().any(|answer| answer.cause.contains("randomly")),
            "{found:#?}"
        );
    }
}

#[test]
fn directory_is_no_host() {
    check(
        "pause-then-kill",
        &[".txt"],
        "corosync does not answer on n2",
        "pause",
    );
}

#[test]
fn silent_process_is_not_cut_off() {
    check("frozen", ALL, "corosync died on n3", "cable");
}

#[test]
fn port_of_sender_suggests_other_transport() {
    check(
        "transport-encrypted",
        ALL,
        "192.168.56.4 has another `transport`",
        "authkey",
    );
    assert_eq!(
        explain("transport-encrypted", ALL)[0].confidence(),
        Confidence::Possible
    );
}

#[test]
fn long_error_is_shortened_to_its_reason() {
    let found = explain("disk-full", ALL);
    assert!(found[0].why.starts_with("No space left"), "{found:#?}");
    assert!(found[0].more.contains("ringid"), "{found:#?}");
}
