//! Runs the comparison of membership protocols, and checks its report and its files.

use std::fs;
use std::path::Path;
use std::process::Command;

use ringwright_benches::compare::protocols;
use ringwright_sims::convergence::{Profile, Scenario, Trial};
use serde_json::Value;

const PROGRAM: &str = env!("CARGO_BIN_EXE_compare");

/// Runs a comparison in a directory, and returns its output with the lines joined.
fn compare(program: impl AsRef<Path>, directory: &Path, args: &str) -> String {
    let mut command = Command::new(program.as_ref());
    let output = command
        .args(args.split(' '))
        .current_dir(directory)
        .output()
        .unwrap();
    let [out, err] = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
    assert!(output.status.success(), "{err}");
    assert!(out.lines().all(|line| line.chars().count() <= 100), "{out}");
    out.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn runs(directory: &Path) -> Vec<Value> {
    let text = fs::read_to_string(directory.join("results.json")).unwrap();
    let results: Value = serde_json::from_str(&text).unwrap();
    results["runs"].as_array().unwrap().clone()
}

fn seconds(name: &str, scenario: Scenario) -> f64 {
    let protocol = protocols()
        .into_iter()
        .find(|it| it.name() == name)
        .unwrap();
    let trial = Trial {
        scenario,
        profile: Profile::LAN,
        idle_seconds: 0,
        seed: 1,
    };
    protocol.simulate(3, &trial).seconds.unwrap()
}

/// The ranges follow from each library's timers, and real processes were within them.
#[test]
fn the_libraries_detect_a_kill_by_their_own_timers() {
    // A probe fails after 1 s, and the suspicion lasts 4 s.
    assert!((5.0..9.0).contains(&seconds("foca", Scenario::Kill)));
    // The threshold is eight mean intervals between heartbeats.
    assert!((3.0..7.0).contains(&seconds("chitchat", Scenario::Kill)));
}

#[test]
fn foca_says_farewell_and_chitchat_does_not() {
    assert!(seconds("foca", Scenario::Leave) < 1.0);
    assert!(seconds("chitchat", Scenario::Leave) > 3.0);
}

#[test]
fn the_libraries_come_back_after_restarts_and_cuts() {
    for name in ["foca", "chitchat"] {
        assert!(seconds(name, Scenario::RollingRestart) < 5.0, "{name}");
        assert!(seconds(name, Scenario::Heal) < 140.0, "{name}");
    }
}

/// foca stops looking for members once it has lost them all, so the harness has to announce the
/// node again.
#[test]
fn foca_recovers_after_all_nodes_have_lost_each_other() {
    let foca = protocols()
        .into_iter()
        .find(|it| it.name() == "foca")
        .unwrap();
    for seed in 0..5 {
        let trial = Trial {
            scenario: Scenario::Leave,
            profile: Profile::LOSSY,
            idle_seconds: 3600,
            seed,
        };
        assert!(foca.simulate(2, &trial).was_applied(), "{seed}");
    }
}

#[test]
fn the_report_says_where_gossip_wins() {
    let dir = tempfile::tempdir().unwrap();
    let args = "--studies scenarios,sizes --protocols fast,foca --scenarios join,kill --sizes 3,4 --seeds 2 --out out";
    let report = compare(PROGRAM, dir.path(), args);
    assert!(
        report.contains("fast mode loses in: join (foca"),
        "{report}"
    );
    assert!(report.contains("Gossip promises no agreement"), "{report}");
    let page = fs::read_to_string(dir.path().join("out/index.html")).unwrap();
    assert!(page.contains("idle: bytes per node and second") && page.contains("<table"));
    let body = page.split_once("<main>").unwrap().1;
    assert!(
        body.trim_start().starts_with("<div class=\"plot\">"),
        "the plots come first"
    );
}

#[test]
fn merged_shards_equal_the_whole() {
    let dir = tempfile::tempdir().unwrap();
    let run = |args: &str| compare(PROGRAM, dir.path(), args);
    let plan = "--protocols foca --scenarios kill,pauses --sizes 3 --seeds 3 --hours 0.1";
    run(&format!("{plan} --out whole"));
    assert!(run(&format!("{plan} --shard 1/2 --out one")).contains("shard 2/2 is missing"));
    run(&format!("{plan} --shard 2/2 --out two"));
    assert!(!run("merge one/results.json two/results.json --out merged").contains("is missing"));
    run(&format!("{plan} --shard 2/2 --network lossy --out other"));
    assert!(run("merge one other --out mixed").contains("is missing, and 1 more"));
    let [whole, one] = ["whole", "one"].map(|it| runs(&dir.path().join(it)).len());
    assert_eq!(one, whole.div_ceil(2));
    let report =
        |name: &str| fs::read_to_string(dir.path().join(name).join("results.txt")).unwrap();
    assert_eq!(report("merged"), report("whole"));
}

#[test]
fn the_example_adds_a_protocol_in_under_a_hundred_lines() {
    assert!(include_str!("../examples/heartbeats.rs").lines().count() < 100);
    let (dir, example) = (
        tempfile::tempdir().unwrap(),
        Path::new(PROGRAM).with_file_name("examples/heartbeats"),
    );
    compare(
        example,
        dir.path(),
        "--protocols heartbeats --studies scenarios --scenarios kill --out .",
    );
    for run in runs(dir.path()) {
        // Four heartbeats of 0.5 s are missed, and the next one is the first to notice.
        let seconds = run["measurement"]["seconds"].as_f64().unwrap();
        assert!((1.5..2.6).contains(&seconds), "{run}");
    }
}

#[test]
#[ignore = "runs real processes in network namespaces"]
fn real_processes_of_every_protocol_notice_a_cut() {
    let dir = tempfile::tempdir().unwrap();
    let report = compare(
        PROGRAM,
        dir.path(),
        "--studies real --sizes 3 --scenarios cut --seeds 1 --out .",
    );
    assert!(report.contains("Of 5 figures"), "{report}");
    for run in runs(dir.path()) {
        assert!(run["measurement"]["seconds"].is_f64(), "{run}");
    }
}

#[test]
fn a_comparison_that_could_not_finish_goes_on_from_its_runs() {
    let dir = tempfile::tempdir().unwrap();
    let args = "--studies scenarios --protocols foca --scenarios kill --seeds 3 --out .";
    let obstacle = dir.path().join("index.html");
    fs::create_dir(&obstacle).unwrap();
    let attempt = || {
        Command::new(PROGRAM)
            .args(args.split(' '))
            .current_dir(&dir)
            .output()
            .unwrap()
    };
    assert!(!attempt().status.success());
    fs::remove_dir(obstacle).unwrap();
    let went_on = [attempt(), attempt()]
        .map(|it| String::from_utf8_lossy(&it.stderr).contains("going on after 3 runs"));
    assert_eq!((went_on, runs(dir.path()).len()), ([true, false], 3));
}
