//! `ringwright node --journal` and `ringwright replay`: one daemon on a loopback address, without
//! root.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use ringwright_testbed::{Daemon, Loopback, program};
use serde_json::Value;

const QUORATE: &str = "has quorum and may act";

/// Starts the only node with this journal, and waits until its log has shown these texts.
fn start(host: &Loopback, journal: &Path, awaited: &[&str]) -> Daemon {
    host.launch(
        host.command(&host.conf(), 1).arg("--journal").arg(journal),
        1,
        awaited,
    )
}

/// Starts the node, waits for quorum and stops it.
fn run_once(host: &Loopback, journal: &Path) {
    start(host, journal, &[QUORATE]).end("TERM");
}

fn replay(files: &[&Path], args: &[&str]) -> (Option<i32>, String) {
    let output: Output = Command::new(program("ringwright"))
        .arg("replay")
        .args(args)
        .args(files)
        .output()
        .unwrap();
    let text = [output.stdout, output.stderr].concat();
    (output.status.code(), String::from_utf8(text).unwrap())
}

fn kinds(json: &str) -> Vec<String> {
    let objects = json
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap());
    objects
        .map(|object| object["kind"].as_str().unwrap_or("summary").to_owned())
        .collect()
}

#[test]
fn replay_shows_the_recorded_events() {
    let host = Loopback::new(1, "", "");
    let journal = host.path("node.journal");
    run_once(&host, &journal);
    let (status, output) = replay(&[&journal], &[]);
    assert_eq!(status, Some(0), "{output}");
    for line in [
        "node 1 (n1) of {1} starts: token 3000 ms, consensus 3600 ms, last ring sequence ",
        "looking for members: start",
        ": members[1]: 1; joined[1]: 1",
        "members[1]: 1: this partition has quorum",
        "is asked to leave",
        "the node left the cluster",
        "Agrees      as recorded at all of",
    ] {
        assert!(output.contains(line), "no {line} in\n{output}");
    }
    let missing = host.path("nothing.journal");
    let (status, refused) = replay(&[&journal, &missing], &[]);
    let nothing = format!("ringwright: {}: No such file", missing.display());
    assert_eq!(status, Some(2), "{refused}");
    assert!(refused.starts_with(&nothing), "{refused}");
    let (_, json) = replay(&[&journal], &["--json"]);
    let kinds = kinds(&json);
    assert_eq!(kinds[..4], ["part", "host", "host", "start"]);
    assert_eq!(kinds.last().unwrap(), "summary");
    assert!(kinds.contains(&"ring".into()) && kinds.contains(&"verdict".into()));
    let (_, all) = replay(&[&journal], &["-vv"]);
    assert!(all.contains("a deadline") && all.lines().count() > output.lines().count());

    // A second run appends to the journal. Replay shows both runs, and the new part can also be
    // replayed alone.
    run_once(&host, &journal);
    let (status, both) = replay(&[&journal], &[]);
    assert_eq!(status, Some(0), "{both}");
    assert!(both.contains("2 parts, 2 runs"), "{both}");
    let (_, first) = replay(&[&host.path("node.journal.1")], &[]);
    assert!(first.contains("1 part, 1 run"), "{first}");

    // Both runs on one page: the timeline of `sim run --html`, with one lane.
    let (page, svg) = (host.path("page.html"), host.path("picture.svg"));
    let [as_page, as_picture] = [&page, &svg].map(|path| path.to_str().unwrap());
    let (status, _) = replay(&[&journal], &["--html", as_page, "--svg", as_picture]);
    assert_eq!(status, Some(0));
    let page = fs::read_to_string(page).unwrap();
    let json = page.split("application/json\">").nth(1).unwrap();
    let timeline: Value = serde_json::from_str(json.split("</script>").next().unwrap()).unwrap();
    let lanes = timeline["lanes"].as_array().unwrap();
    assert_eq!((lanes.len(), &lanes[0]["name"]), (1, &Value::from("n1")));
    let rings = lanes[0]["rings"].as_array().unwrap().len();
    let spans = lanes[0]["spans"].as_array().unwrap();
    let offs = spans.iter().filter(|span| span["state"] == "off").count();
    assert_eq!((rings, offs), (2, 2), "{spans:?}");
    let acted = |span: &Value| span["state"] == "operational" && span["quorate"] == true;
    assert!(spans.iter().any(acted), "{spans:?}");
    assert!(fs::read_to_string(svg).unwrap().contains("</svg>"));
}

#[test]
fn truncated_journals_are_accepted_and_damage_is_reported() {
    let host = Loopback::new(1, "", "");
    let journal = host.path("j");
    let child = start(&host, &journal, &[QUORATE]);
    // A journal can be replayed while it is written.
    let mut replays = (0..1000).map(|_| replay(&[&journal], &[]).1);
    assert!(replays.any(|output| output.contains("members[1]: 1: this partition has quorum")));
    child.end("KILL");
    // The journal is complete, although the node was killed.
    let (status, output) = replay(&[&journal], &[]);
    assert_eq!(status, Some(0), "{output}");
    assert!(
        output.contains("members[1]: 1: this partition has quorum")
            && !output.contains("left the cluster"),
        "{output}"
    );

    let bytes = fs::read(&journal).unwrap();
    let copy = host.path("copy");
    fs::write(&copy, &bytes[..bytes.len() - 3]).unwrap();
    let (status, output) = replay(&[&copy], &[]);
    assert_eq!(status, Some(0), "{output}");
    assert!(
        output.contains("that a crash cut off are ignored") && output.contains("Cut off"),
        "{output}"
    );

    let mut wrong = bytes.clone();
    let middle = bytes.len() / 2;
    wrong[middle] ^= 1;
    fs::write(&copy, wrong).unwrap();
    let (status, output) = replay(&[&copy], &[]);
    assert_eq!(status, Some(2), "{output}");
    assert!(
        output.contains("Damaged     ") && output.contains(", record "),
        "{output}"
    );

    let line = bytes.iter().position(|&byte| byte == b'\n').unwrap();
    fs::write(
        &copy,
        [b"ringwright journal 7 3.1.4", &bytes[line..]].concat(),
    )
    .unwrap();
    let (status, output) = replay(&[&copy], &[]);
    assert_eq!(status, Some(2), "{output}");
    assert!(
        output.contains("a journal of format 7, written by ringwright 3.1.4"),
        "{output}"
    );

    let (status, output) = replay(&[&host.path("missing")], &[]);
    assert_eq!(status, Some(2), "{output}");
    assert!(output.contains("missing: No such file"), "{output}");
    assert!(!output.contains("1970"), "{output}");
}

#[test]
fn a_node_survives_an_unwritable_journal() {
    let host = Loopback::new(1, "", "");
    for (journal, why) in [
        (
            host.path("corosync.conf"),
            "the existing file is not a journal",
        ),
        (host.path("no/such/directory"), "No such file or directory"),
    ] {
        let child = start(&host, &journal, &[why, QUORATE]);
        assert_eq!(child.end("TERM").0, Some(0), "{}", journal.display());
    }
}

#[test]
fn invalid_journal_sizes_are_refused() {
    for (size, why) in [
        (
            "64X",
            "expected a number of bytes, or a number with K, M or G",
        ),
        ("1M", "the minimum is 8M"),
        ("99999999999G", "expected a number"),
    ] {
        let output = Command::new(program("ringwright"))
            .args(["node", "--journal", "j", "--journal-size", size])
            .output()
            .unwrap();
        assert_eq!(output.status.code(), Some(1));
        assert!(String::from_utf8(output.stderr).unwrap().contains(why));
    }
}
