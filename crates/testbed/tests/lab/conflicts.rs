//! Combinations of quorum options: single nodes of corosync and ringwright refuse the same ones
//! with the same exit status, and otherwise show the same votes and flags.

use std::process::{Child, Command, Stdio};

use ringwright_testbed::{Kind, Lab, View};

/// Options, and the votes of each node.
const COMBINATIONS: [(&str, &[u32]); 27] = [
    ("", &[1, 1, 1]),
    ("two_node: 1", &[1]),
    ("two_node: 1", &[1, 1]),
    ("two_node: 1", &[1, 1, 1]),
    ("two_node: 2", &[1, 1]),
    ("two_node: 1\nwait_for_all: 0", &[1, 1]),
    ("two_node: 1\nexpected_votes: 2", &[1, 1, 1]),
    ("two_node: 1\ndevice {\nmodel: net\n}", &[1, 1]),
    ("two_node: 1\nauto_tie_breaker: 1", &[1, 1]),
    ("two_node: 1\nauto_tie_breaker: 1", &[1, 1, 1]),
    ("auto_tie_breaker: 1", &[1, 1, 1]),
    ("auto_tie_breaker: 1\nwait_for_all: 1", &[1, 1, 1]),
    ("auto_tie_breaker: 1", &[1, 1, 1, 1]),
    ("auto_tie_breaker: 1\nauto_tie_breaker_node: foo", &[1, 1]),
    ("auto_tie_breaker: 1\nauto_tie_breaker_node: 2 1", &[1, 1]),
    ("auto_tie_breaker_node: lowest", &[1, 1]),
    ("auto_tie_breaker: 1\nlast_man_standing: 1", &[1, 1, 1]),
    (
        "auto_tie_breaker: 1\nlast_man_standing: 1\nwait_for_all: 1",
        &[1, 1, 1],
    ),
    ("auto_tie_breaker: 1\nlast_man_standing: 1", &[1, 1]),
    ("last_man_standing: 1\ndevice {\nmodel: net\n}", &[1, 1]),
    ("auto_tie_breaker: 1\ndevice {\nmodel: net\n}", &[1, 1]),
    ("allow_downscale: 1\ndevice {\nmodel: net\n}", &[1, 1]),
    ("expected_votes: 3\ndevice {\nmodel: net\n}", &[1, 1, 1]),
    (
        "expected_votes: 3\ndevice {\nmodel: net\nvotes: 2\n}",
        &[1, 1, 1],
    ),
    ("device {\nmodel: net\n}", &[1, 2]),
    ("device {\nmodel: net\n}", &[1, 1, 1]),
    ("device {\nmodel: net\nvotes: 1\n}", &[1, 1, 1]),
];

fn conf(options: &str, votes: &[u32]) -> String {
    let nodes = votes.iter().zip(1..).map(|(votes, id)| {
        let octet = id + 1;
        format!("node {{\nring0_addr: 192.168.56.{octet}\nnodeid: {id}\nname: n{id}\nquorum_votes: {votes}\n}}\n")
    });
    let nodes: Vec<_> = nodes.collect();
    // corosync ignores `two_node_semantics`.
    [
        "totem {\nversion: 2\ncluster_name: lab\ntransport: udpu\n}\nnodelist {\n",
        &nodes.concat(),
        "}\nquorum {\nprovider: corosync_votequorum\ntwo_node_semantics: corosync\n",
        options,
        "\n}\nlogging {\nto_stderr: yes\nto_syslog: no\n}\nsystem {\nsched_rr: no\n}\n",
    ]
    .concat()
}

/// The result of starting a daemon.
#[derive(Debug, PartialEq, Eq)]
enum Outcome {
    /// The daemon exited with this status.
    Refused(Option<i32>),
    Runs(View),
}

fn daemon(lab: &Lab) -> Child {
    let words = match lab.kind(1) {
        Kind::Corosync => &["corosync", "-f"][..],
        Kind::Ringwright => &ringwright_testbed::ringwright_stack(),
    };
    let mut command = Command::new(words[0]);
    command
        .args(&words[1..])
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    lab.spawn(1, &mut command)
}

fn outcome(kinds: &str, text: &str) -> Outcome {
    let lab = Lab::up(&format!("conf{kinds}"), kinds);
    lab.configure(1, text);
    let mut child = daemon(&lab);
    let outcome = lab.until("an outcome", || match child.try_wait().unwrap() {
        Some(status) => Some(Outcome::Refused(status.code())),
        // Until the ring is synchronised, corosync shows a quorum of 0.
        None => lab
            .view(1)
            .filter(|view| view.quorum > 0)
            // Without a stored sequence, ringwright draws its first ring id at random.
            .map(|view| {
                Outcome::Runs(View {
                    ring_id: String::new(),
                    ..view
                })
            }),
    });
    drop(lab); // Ends the daemon.
    child.wait().unwrap();
    outcome
}

/// More cases, only run by `cargo xtask lab`.
mod matrix {
    use super::*;

    #[test]
    #[ignore = "runs real daemons in network namespaces"]
    fn quorum_option_combinations_match_corosync() {
        let mut differing = Vec::new();
        for (options, votes) in COMBINATIONS {
            let text = conf(options, votes);
            let (theirs, ours) = (outcome("C", &text), outcome("R", &text));
            println!(
                "{} with votes {votes:?}: {theirs:?}",
                options.replace('\n', " ")
            );
            if theirs != ours {
                differing.push(format!(
                    "{options:?} {votes:?}: corosync {theirs:?}, ours {ours:?}"
                ));
            }
        }
        assert!(differing.is_empty(), "{}", differing.join("\n"));
    }
}
