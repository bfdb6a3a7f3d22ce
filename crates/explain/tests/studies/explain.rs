//! Runs `ringwright explain` on several configurations, and checks its output and exit status.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use ringwright_sims::timeline::Outcome;
use serde_json::Value;

fn explain(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_ringwright-lab"))
        .arg("explain")
        .args(args)
        .current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../conf/tests/data"))
        .output()
        .expect("the command")
}

/// Few schedules: these tests check texts; the simulation has its own tests.
const FEW: [&str; 3] = ["-v", "--seeds", "8"];

fn text(args: &[&str]) -> String {
    let output = explain(&[&FEW, args].concat());
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).expect("text")
}

fn refused(args: &[&str]) -> (i32, String) {
    let output = explain(args);
    let status = output.status.code().expect("no signal");
    (status, String::from_utf8(output.stderr).expect("text"))
}

#[test]
fn report_shows_the_second_owner_first_with_remedies() {
    let output = text(&["--symptom", "alone=master1", "--as", "2.4.3", "report.conf"]);
    for line in [
        "Why is primary sometimes missing from the ring of the others?",
        "1. B: a second owner of the node's address",
        "2. A: interface reconfigured under a running corosync",
        "error two-node:",
        "None of ",
        "splits the quorum.",
    ] {
        assert!(output.contains(line), "{line} is not in\n{output}");
    }
    let replays = |line: &&str| !line.contains("replay: ");
    let long: Vec<_> = output
        .lines()
        .filter(replays)
        .filter(|line| line.chars().count() > 80)
        .collect();
    assert!(long.is_empty(), "{long:?}");
}

#[test]
fn files_that_split_by_themselves_get_tested_remedies() {
    let report = include_str!("../../../conf/tests/data/report.conf");
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (one, other) = (
        dir.path().join("primary.conf"),
        dir.path().join("terciary.conf"),
    );
    fs::write(&one, report).expect("a file");
    let elsewhere = report.replace("192.168.56.4", "192.168.56.40");
    fs::write(&other, elsewhere).expect("a file");
    let files = [one.to_str().expect("text"), other.to_str().expect("text")];
    let output = text(&files);
    let words = output.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(words.contains("The files alone cause it"), "{output}");
    assert!(words.contains("address-differs: copy one file"), "{output}");
    assert!(
        words.contains("primary.conf on every node, tried: one ring of all 3; quorate"),
        "{output}"
    );
    assert!(!output.contains("Faults that cause it"), "{output}");
    let output = explain(&[&FEW[..], &["--json", files[0], files[1]]].concat());
    let found: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    let answer = &found["answers"][0];
    assert_eq!(answer["by_itself"], true);
    assert_eq!(answer["repairs"][0]["together"], true);
    assert_eq!(answer["repairs"][1]["together"], false);
}

#[test]
fn replay_line_gives_reported_outcome() {
    let question = ["--json", "--symptom", "alone=1", "--as", "2.4.3"];
    let output = explain(&[&FEW[..], &question, &["report.conf"]].concat());
    let found: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    let best = &found["answers"][0]["ranked"][0];
    assert_eq!(best["cause"], "B");
    let shortest = &best["shortest"];
    let run = Command::new(env!("CARGO_BIN_EXE_ringwright-lab"))
        .args(["sim", "run", "--as", "2.4.3", "--conf"])
        .arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("../conf/tests/data/report.conf"))
        .args(["--seed", &shortest["seed"].to_string()])
        .args(["--script", shortest["script"].as_str().expect("a script")])
        .output()
        .expect("the command");
    let output = String::from_utf8(run.stdout).expect("text");
    let views: Outcome = shortest["views"]
        .as_str()
        .expect("views")
        .parse()
        .expect("an outcome");
    assert!(output.contains(&views.words()), "{output}");
}

#[test]
fn short_answer_fits_terminal() {
    let output = explain(&["--symptom", "alone=master1", "--as", "2.4.3", "report.conf"]);
    let output = String::from_utf8(output.stdout).expect("text");
    assert!(
        output.starts_with("Cause  Another machine has the address of primary"),
        "{output}"
    );
    let lines: Vec<&str> = output.lines().collect();
    assert!(
        lines.len() <= 14 && lines.iter().all(|line| line.chars().count() <= 80),
        "{output}"
    );
    for (line, part) in lines.iter().zip(["Cause", "Check", "Do", "Sure", "Why"]) {
        assert!(line.starts_with(part), "{output}");
    }
}

#[test]
fn the_file_alone_gives_the_same_answer_in_the_terminal_and_on_the_page() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let page = dir.path().join("page.html");
    let output = explain(
        &[
            &FEW[..],
            &["--html", page.to_str().expect("text"), "report.conf"],
        ]
        .concat(),
    );
    let output = String::from_utf8(output.stdout).expect("text");
    let page = fs::read_to_string(page).expect("a page");
    for answer in [output, page] {
        let [cause, two_node] =
            ["Another machine has the address", "two_node"].map(|it| answer.find(it));
        assert!(cause.is_some() && cause < two_node, "{answer}");
    }
}

#[test]
fn logs_and_outputs_are_recognised() {
    let logs = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/logs/killed");
    let output = explain(&["--json", logs.to_str().expect("a path")]);
    let found: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    assert_eq!(found["causes"][0]["cause"], "corosync died on n3.");
    assert_eq!(found["causes"][0]["sure"], "certain");
    let (status, why) = refused(&[concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml")]);
    assert_eq!(status, 2);
    assert!(
        why.contains("these files contain nothing about a cluster"),
        "{why}"
    );
}

#[test]
#[ignore = "long: simulates many schedules"]
fn long_equal_questions_have_equal_answers() {
    let ask = || text(&["--symptom", "apart", "report.conf"]);
    assert_eq!(ask(), ask());
}

#[test]
#[ignore = "long: simulates many schedules"]
fn long_all_versions_are_compared() {
    let output = text(&["--as", "all", "report.conf"]);
    let gap = output
        .lines()
        .find(|line| line.contains("gap-alone"))
        .expect("a row");
    let cells: Vec<&str> = gap.split_whitespace().collect();
    assert!(
        cells[2].parse::<u32>().is_ok_and(|percent| percent > 0),
        "{gap}"
    );
    assert_eq!(
        cells[6..],
        ["-", "-"],
        "neither 3.1.7 nor ringwright: {gap}"
    );
}

#[test]
fn page_contains_all_causes() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let page = dir.path().join("why.html");
    text(&["--html", page.to_str().expect("a path"), "report.conf"]);
    let page = fs::read_to_string(page).expect("a page");
    assert!(
        page.contains("a second owner of the node&#39;s address")
            || page.contains("a second owner of the node's address")
    );
    assert!(!page.contains("http://") || page.contains("http://www.w3.org"));
}

#[test]
fn evidence_changes_ranking() {
    let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/evidence");
    let capture = data.join("mute.pcap");
    let output = text(&[
        "--symptom",
        "alone=1",
        "--as",
        "2.4.3",
        "--capture",
        capture.to_str().expect("a path"),
        "report.conf",
    ]);
    let first = output
        .lines()
        .find(|line| line.starts_with("1. "))
        .expect("a cause");
    assert!(first.starts_with("1. C:"), "{first}");
}

#[test]
fn each_node_uses_its_own_file() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let report = fs::read_to_string(configurations().join("report.conf")).expect("the report");
    for (node, port) in [("primary", 5405), ("secondary", 5405), ("terciary", 5407)] {
        let text = report.replace("5405", &port.to_string());
        fs::write(dir.path().join(format!("{node}.conf")), text).expect("a file");
    }
    let output = text(&[dir.path().to_str().expect("a path")]);
    let without = output.split("Without any fault").nth(1).expect("a section");
    let without = without
        .split("Faults that cause it")
        .next()
        .expect("a section");
    assert!(
        without.contains("terciary: terciary; no quorum"),
        "{without}"
    );
}

fn configurations() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../conf/tests/data")
}

#[test]
fn invalid_questions_are_rejected() {
    let (status, why) = refused(&["--symptom", "alone=nobody", "report.conf"]);
    assert_eq!(status, 1);
    assert!(
        why.contains("there is no node `nobody`: the nodes are primary, secondary, terciary"),
        "{why}"
    );
    let (status, why) = refused(&["--symptom", "odd", "report.conf"]);
    assert_eq!(status, 1);
    assert!(
        why.contains("`odd` is not a symptom: use alone=NODE"),
        "{why}"
    );
    let (status, why) = refused(&["no-such.conf"]);
    assert_eq!(status, 2);
    assert!(why.contains("no-such.conf"), "{why}");
    let dir = tempfile::tempdir().expect("a temporary directory");
    let broken = dir.path().join("broken.conf");
    fs::write(&broken, "totem {\n  version: 2\n").expect("a file");
    let (status, why) = refused(&[broken.to_str().expect("a path")]);
    assert_eq!(status, 8);
    assert!(why.contains("is rejected: see the errors above"), "{why}");
    fs::write(&broken, "totem {\n  version: 2\n}\n").expect("a file");
    let (status, why) = refused(&[broken.to_str().expect("a path")]);
    assert_eq!(status, 2);
    assert!(
        why.contains("no node with an address: the nodelist needs"),
        "{why}"
    );
}

const LOGS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data/logs");

#[test]
fn logs_are_listed_as_facts_that_rule_causes_out() {
    let cut = text(&[&format!("{LOGS}/link-both")]);
    let (facts, ruled_out) = cut.split_once("\nRuled out:\n").expect("two lists");
    assert!(
        facts.contains("- n3: a new ring, n1 and n2 left (n3.log:24)"),
        "{cut}"
    );
    assert!(
        ruled_out.contains("A crash, stop or power loss of n3"),
        "{cut}"
    );
    assert!(cut.lines().all(|line| line.chars().count() <= 80), "{cut}");
    let killed = text(&[&format!("{LOGS}/killed")]);
    assert!(!killed.contains("A crash, stop"), "{killed}");
    assert!(killed.contains("A proper stop of n3"), "{killed}");
}

#[test]
fn page_opens_with_what_logs_show() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("why.html");
    let (page, logs) = (path.to_str().expect("a path"), format!("{LOGS}/wrong-key"));
    for files in [&[&logs[..]][..], &[&logs, "report.conf"]] {
        text(&[&["--html", page], files].concat());
        let html = fs::read_to_string(page).expect("the page");
        let (_, first) = html.split_once("<h2>").expect("a heading");
        assert!(first.starts_with("n3 has another key"), "{files:?}");
        assert!(html.contains("n1.log:"), "{files:?}");
        assert!(!html.contains("2:{2,3}"), "notation needs words");
    }
}

/// Returns the first line of the short answer.
fn cause(args: &[&str]) -> String {
    let output = explain(&[&["--seeds", "1"], args].concat());
    let text = String::from_utf8_lossy(&output.stdout);
    text.lines().next().unwrap_or_default().to_owned()
}

#[test]
fn a_capture_is_recognised_among_the_files() {
    let capture = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data/evidence/cut.pcap");
    let expected = cause(&["--capture", capture]);
    assert!(expected.starts_with("Cause"), "{expected}");
    assert_eq!(cause(&[capture]), expected);
}

#[test]
fn without_a_symptom_harmful_settings_come_before_guesses() {
    let file = "lint/last-man-standing/fault.conf";
    assert!(cause(&[file]).contains("`last_man_standing`"));
    assert!(!cause(&["--symptom", "apart", file]).contains("`last_man_standing`"));
}

#[test]
fn the_page_of_logs_lists_the_facts_of_all_hosts_in_order() {
    let logs = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data/logs/link-both");
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("page.html");
    explain(&[
        logs,
        "--seeds",
        "1",
        "--html",
        path.to_str().expect("UTF-8"),
    ]);
    let page = fs::read_to_string(path).expect("a page");
    let (_, rest) = page.split_once("What happened").expect("the heading");
    let (table, _) = rest.split_once("</table>").expect("a table");
    let cells = table.split("<tr><td>").skip(1);
    let times: Vec<_> = cells.filter_map(|row| row.split('<').next()).collect();
    let times: Vec<_> = times.into_iter().filter(|it| !it.is_empty()).collect();
    assert!(times.len() > 10 && times.is_sorted(), "{times:?}");
    assert!(!table.contains("all listed links are connected"), "{table}");
}
