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
    answers(input, &ringwright_command::cluster(&files))
}

/// Checks the first answer, and that its advice lacks a text.
fn check(fault: &str, ends: &[&str], wanted: &str, never: &str) {
    let found = explain(fault, ends);
    let first = found.first().expect("an answer");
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
        found[0].remedy.starts_with("Repair the network"),
        "{found:#?}"
    );
    assert_eq!(found[0].confidence, Confidence::Likely);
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
        "Long packets to some nodes get lost",
        "`netmtu",
    );
    check(
        "mtu-knet",
        ALL,
        "Long packets to some nodes get lost",
        "`netmtu",
    );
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
    check("both-links-of-one", ALL, "db2 is off or cut off", "cable");
    check("mtu-tools", ALL, "db3 is off or cut off", "cable");
}

#[test]
fn node_that_all_others_lost_is_no_broken_pair() {
    check(
        "cut-logs-end",
        ALL,
        "db3 is off or cut off",
        "both directions",
    );
}

#[test]
fn log_of_killed_process_does_not_clear_it() {
    check("killed", ALL, "corosync died on db2", "cable");
}

#[test]
fn one_log_suggests_exchanged_links() {
    let log = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/logs/links-exchanged/n1.log");
    let (input, _) = read(&[log]).expect("a file");
    let found = answers(input, &Cluster::default());
    assert!(found[1].cause.contains("exchanges its links"), "{found:#?}");
}
