//! What a plain `cargo run` does.

use std::fs;
use std::path::Path;
use std::process::Command;

use ringwright_step::scenario::REPORT;

/// Runs the program in a directory, and returns its exit status and all of its output.
fn simulate(directory: &Path, arguments: &[&str]) -> (i32, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_simulate"));
    let output = command
        .args(arguments)
        .current_dir(directory)
        .output()
        .unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat());
    (output.status.code().unwrap(), text.unwrap())
}

#[test]
fn without_arguments_it_shows_the_reported_split_and_writes_a_page() {
    let directory = tempfile::tempdir().unwrap();
    let (status, text) = simulate(directory.path(), &[]);
    assert_eq!(status, 0, "{text}");
    let page = fs::read_to_string(directory.path().join("target/timeline.html")).unwrap();
    for shown in [&text, &page] {
        assert!(
            shown.contains("At the end: master1 alone (no quorum)"),
            "{shown}"
        );
        assert!(shown.contains("nobody has the floating address"), "{shown}");
    }
    let replay = text
        .lines()
        .find_map(|it| it.strip_prefix("Replay  cargo run -- "));
    let arguments: Vec<_> = replay.unwrap().split(' ').collect();
    assert_eq!(simulate(directory.path(), &arguments).1, text);
}

#[test]
fn it_simulates_the_file_that_is_named() {
    let directory = tempfile::tempdir().unwrap();
    let conf = REPORT
        .replace("primary", "alpha")
        .replace("  two_node: 1\n", "");
    fs::write(directory.path().join("mine"), conf).unwrap();
    let (status, text) = simulate(directory.path(), &["mine"]);
    assert_eq!(status, 0, "{text}");
    assert!(
        text.contains("alpha") && text.contains("(quorate)"),
        "{text}"
    );
}

#[test]
fn a_missing_file_and_the_other_engine_are_refused_by_name() {
    let directory = tempfile::tempdir().unwrap();
    let (status, text) = simulate(directory.path(), &["typo.conf"]);
    assert!(status == 2 && text.contains("typo.conf: "), "{text}");
    let (status, text) = simulate(directory.path(), &["--engine", "turmoil"]);
    assert!(status == 1 && text.contains("engine turmoil"), "{text}");
}

/// Runs a scenario on a file with this many nodes and this token timeout in ms, from whose end `cut` bytes are missing.
fn on_own_file(scenario: &str, nodes: u8, token: u32, cut: usize) -> String {
    let node = |id| format!("node {{\nnodeid: {id}\nname: n{id}\nring0_addr: 192.0.2.{id}\n}}\n");
    let nodes = (1..=nodes).map(node).collect::<Vec<_>>().concat();
    let conf = format!(
        "totem {{\nversion: 2\ntoken: {token}\n}}\nquorum {{\nprovider: corosync_votequorum\n}}\nnodelist {{\n{nodes}}}\n"
    );
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("own.conf"), &conf[..conf.len() - cut]).unwrap();
    simulate(directory.path(), &[scenario, "--conf", "own.conf"]).1
}

#[test]
fn files_with_two_nodes_a_long_token_or_a_missing_brace_get_true_answers() {
    for (text, expected) in [
        (on_own_file("master1", 2, 3000, 0), "At the end: "),
        (on_own_file("cut", 2, 3000, 0), "no longer quorate"),
        (
            on_own_file("together", 3, 30_000, 0),
            "At the end: 1, 2 and 3 together (quorate)",
        ),
        (on_own_file("together", 3, 3000, 2), "never closed"),
    ] {
        assert!(text.contains(expected), "{expected}: {text}");
    }
}

#[test]
fn a_view_that_is_out_of_date_for_a_moment_is_no_split_brain() {
    let directory = tempfile::tempdir().unwrap();
    let cut = |daemon| simulate(directory.path(), &["cut", "--as", daemon]).1;
    assert!(!cut("ringwright").contains("\noverlap "));
    // A paused process can't notice anything.
    let script = "0s start 1; 0s start 2; 0s start 3; 10s pause 1; 15s resume 1";
    let ours = simulate(directory.path(), &["--script", script]).1;
    assert!(
        ours.contains("\noverlap ") && !ours.contains("SPLIT BRAIN"),
        "{ours}"
    );
    assert!(cut("corosync-3.1.7").contains("SPLIT BRAIN"));
}
