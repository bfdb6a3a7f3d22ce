//! Every spelling of a value means the same to the command that sets it, to the scheduler, and to
//! the explanations.

use ringwright_scheduler::cib::{Cib, Clone, HistoryEntry, Primitive};

use crate::support;

const CLUSTER: &str = include_str!("place/cluster.xml");
const TRUE: &[&str] = &["true", "TRUE", "Yes", "y", "on", "1"];
const FALSE: &[&str] = &["false", "False", "NO", "n", "Off", "0"];

/// Returns a function that runs commands beside a new copy of the cluster's file.
fn shell() -> impl Fn(&str) -> support::CommandOutput {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("cib.xml"), CLUSTER).unwrap();
    move |line| {
        let words: Vec<_> = line.split(' ').collect();
        let program = env!("CARGO_BIN_EXE_ringwright");
        support::run(program, words[0], directory.path(), &words[1..], b"")
    }
}

/// Returns the message of a command that must fail.
fn refusal(line: &str) -> String {
    let (status, _, err) = shell()(line);
    assert_eq!(status, 1, "{line}");
    err
}

/// Runs a command on the cluster's file, and returns what then happens when a node is lost.
fn effect(line: &str) -> String {
    let shell = shell();
    let run = |line: &str| {
        let (status, out, err) = shell(line);
        assert_eq!(status, 0, "{line}: {err}");
        out
    };
    run(&format!("{line} -f cib.xml"));
    run("place --node-lost n1 cib.xml") + &run("place --why ip --node n3 cib.xml")
}

/// Checks that all spellings within each list have the same effect, and that the two lists have
/// different effects.
fn compare(line: &str, lists: [&[&str]; 2]) {
    let [one, other] = lists.map(|spellings| {
        let first = effect(&format!("{line}={}", spellings[0]));
        for spelling in &spellings[1..] {
            assert_eq!(
                effect(&format!("{line}={spelling}")),
                first,
                "{line}={spelling}"
            );
        }
        first
    });
    assert_ne!(one, other, "{line}");
}

#[test]
fn booleans() {
    for line in [
        "property set maintenance-mode",
        "property set stop-all-resources",
        "node attribute n3 standby",
        "node attribute n2 maintenance",
        "resource meta ip is-managed",
    ] {
        compare(line, [TRUE, FALSE]);
    }
}

#[test]
fn scores() {
    let lists: [&[_]; 2] = [
        &["INFINITY", "+INFINITY", "1000000", "2000000"],
        &["7", "+7", "007"],
    ];
    compare("resource meta ip resource-stickiness", lists);
    // A constraint's id contains the digits of its score.
    for verb in ["prefers", "avoids"] {
        let line = format!("constraint location ip {verb} n3");
        compare(&line, lists.map(|it| &it[..2]));
    }
}

#[test]
fn a_time_that_would_become_zero_is_refused() {
    for line in [
        "resource op add ip monitor interval=500us",
        "resource op add ip promote timeout=999usec",
        "resource meta ip failure-timeout=1us",
    ] {
        let message = refusal(&format!("{line} -f cib.xml"));
        assert!(message.contains("such as 30s"), "{line}: {message}");
    }
}

#[test]
fn a_misspelt_change_is_not_taken_for_a_listing() {
    for line in [
        "property -f cib.xml maintenance-mode=true",
        "property -f cib.xml sett maintenance-mode",
    ] {
        assert!(refusal(line).contains("property set NAME=VALUE"), "{line}");
    }
}

#[test]
fn a_promotable_clone_leaves_the_node_of_its_promoted_instance() {
    let directory = tempfile::tempdir().unwrap();
    let stateful = Primitive::new("db", "ocf:pacemaker:Stateful");
    let cib = Cib::builder()
        .node("n1")
        .node("n2")
        .resource(Clone::promotable("db-clone", stateful))
        .history("n1", "db", [HistoryEntry::completed("start", 0, 0)])
        .history("n2", "db", [HistoryEntry::completed("promote", 0, 0)]);
    let xml = cib.build().unwrap().to_xml();
    std::fs::write(directory.path().join("cib.xml"), xml).unwrap();
    let program = env!("CARGO_BIN_EXE_ringwright");
    let args = ["move-with-constraint", "db-clone", "-f", "cib.xml"];
    let (_, out, err) = support::run(program, "resource", directory.path(), &args, b"");
    assert!(out.starts_with("db-clone is banned from n2"), "{out}{err}");
}

#[test]
fn cib_push_takes_its_file_before_or_after_the_scope() {
    for words in ["new.xml scope=resources", "scope=resources new.xml"] {
        let shell = shell();
        for line in [
            "cluster cib new.xml -f cib.xml",
            "resource meta ip priority=7 -f new.xml",
            &format!("cluster cib-push {words} --force -f cib.xml"),
        ] {
            let (status, _, err) = shell(line);
            assert_eq!(status, 0, "{line}: {err}");
        }
        let (_, out, _) = shell("resource config ip -f cib.xml");
        assert!(out.contains("priority=7"), "{words}: {out}");
    }
}
