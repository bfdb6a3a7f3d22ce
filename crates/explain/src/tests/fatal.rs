//! `explain` repeats every message with which ringwright's daemon can end.
//!
//! The messages are taken from the sources, so that a new message is tested too.

use std::path::{Path, PathBuf};

use regex::Regex;

use super::{first, text};
use crate::answer::Confidence;

/// Returns the texts of all Rust files below a directory of `crates`.
fn sources(directory: &str) -> Vec<String> {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let (mut texts, mut paths) = (Vec::new(), vec![crates.join(directory)]);
    while let Some(path) = paths.pop() {
        if let Ok(entries) = path.read_dir() {
            // The errors of these parts never end the daemon.
            let is_fatal = |path: &PathBuf| {
                !["bin", "control", "linux"]
                    .iter()
                    .any(|part| path.ends_with(part))
            };
            paths.extend(entries.map(|entry| entry.unwrap().path()).filter(is_fatal));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            texts.push(std::fs::read_to_string(path).unwrap());
        }
    }
    texts
}

/// Returns the string literals with several words that follow the expression `before`, with a
/// number in place of each argument.
fn literals(sources: &[String], before: &str) -> Vec<String> {
    let literal = Regex::new(&format!(r#"(?s){before}"((?:[^"\\]|\\.)*)""#)).unwrap();
    let (argument, escape) = (
        Regex::new(r"\{[^}]*\}").unwrap(),
        Regex::new(r"\\\s+|\\n|\n").unwrap(),
    );
    let found = sources.iter().flat_map(|text| literal.captures_iter(text));
    found
        .map(|found| {
            let line = escape.replace_all(&found[1], "");
            argument.replace_all(&line, "7").trim().to_owned()
        })
        .filter(|message| message.contains(' '))
        .collect()
}

fn journal(lines: &[&str]) -> String {
    let line = |line| format!("Jan 04 13:45:05.406495 n3 ringwrightd[7]: {line}\n");
    lines.iter().map(line).collect()
}

#[test]
fn every_fatal_message_of_our_daemon_is_the_cause() {
    let mut daemon = sources("daemon/src");
    let prints = daemon.iter().flat_map(|text| text.lines());
    let print = Regex::new(r#""(.*)\{failure\}"\)\);"#).unwrap();
    let prefixes: Vec<_> = prints.filter_map(|line| print.captures(line)).collect();
    assert_eq!(prefixes.len(), 1, "one place prints all fatal messages");
    let prefix = prefixes[0][1].to_owned();
    // This takes more than the fatal messages: all texts of the modules that can end the daemon,
    // and all errors of the crates whose errors the daemon passes on.
    daemon.retain(|text| text.contains("Failure"));
    let mut messages = literals(&daemon, "");
    for directory in [
        "runtime/src",
        "conf/src",
        "daemon/src/libqb",
        "node/src/knet",
    ] {
        messages.extend(literals(&sources(directory), r"#\[error\(\s*"));
    }
    messages.extend(literals(&sources("runtime/src/from_conf"), ""));
    for known in ["control socket", "killed it", "the cluster's key", "sctp"] {
        let is_found = messages.iter().any(|message| message.contains(known));
        assert!(is_found, "the search has missed `{known}`");
    }
    for message in messages {
        let found = text(&journal(&[&format!("{prefix}{message}")]));
        let wanted = if message.contains("already running") {
            "runs on n3 already".to_owned()
        } else {
            let message = message.trim_end_matches([':', '.']).replace(['`', '$'], "");
            format!("ringwrightd ended on n3: {message}")
        };
        assert!(first(&found).contains(&wanted), "{message}: {found:#?}");
    }
}

#[test]
fn the_reason_is_taken_from_the_last_start() {
    let key = "ringwright: the cluster's key /etc/corosync/authkey: too short";
    let refused = "ringwright: /etc/corosync/corosync.conf is refused: see the errors above";
    let panic = "thread 'main' panicked at src/ring.rs:7:1:";
    for (lines, wanted) in [
        (
            &[key, "error[syntax]: a brace is missing", " --> x", refused][..],
            "ringwrightd ended on n3: a brace is missing.",
        ),
        (
            &[panic, "ringwright: the node was aborted"],
            "ringwrightd ended on n3: thread 'main' panicked at src/ring.rs:7:1.",
        ),
        (&[key, "node 3 (n3) of /etc/corosync/corosync.conf"], ""),
        (&[panic], ""),
    ] {
        assert_eq!(first(&text(&journal(lines))), wanted);
    }
}

/// Like corosync, the daemon exits with status 0 here, so only the ring's own message says why.
#[test]
fn an_exit_for_an_outdated_file_is_the_cause() {
    let messages = literals(&sources("totem/src/engine/display.rs"), "");
    let message = messages.iter().find(|text| text.contains("is older than"));
    let found = text(&journal(&[message.expect("the ring's message")]));
    assert!(
        first(&found).starts_with("n3 has an outdated"),
        "{found:#?}"
    );
}

#[test]
fn a_name_that_the_daemon_waits_for_is_the_likely_cause_until_it_resolves() {
    let waiting = [
        "SIGTERM: leaving",
        "/etc/corosync/corosync.conf:14:15: error: `ring0_addr`: \"n2.example.org\" has no \
         address that `ip_version` allows",
        "waiting until these names resolve",
    ];
    let found = text(&journal(&waiting));
    assert!(
        first(&found).contains("can't resolve n2.example.org"),
        "{found:#?}"
    );
    assert_eq!(found[0].confidence(), Confidence::Likely);
    let later = journal(&[
        "ring 1.9: members[3]: 1 2 3; joined[2]: 1 2",
        "ring 1.9: services are synchronised and ready",
    ]);
    let found = text(&(journal(&waiting) + &later.replace("13:45", "13:50")));
    assert_eq!(found[0].confidence(), Confidence::Possible, "{found:#?}");
}
