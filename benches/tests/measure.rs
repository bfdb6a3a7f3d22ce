//! `measure lab` and `throughput` create hosts, measure both programs, and remove the hosts.
#![cfg(target_os = "linux")]

use std::process::Command;

fn namespaces() -> String {
    let output = Command::new("ip").args(["netns", "list"]).output();
    String::from_utf8_lossy(&output.unwrap().stdout).into_owned()
}

/// Runs a benchmark and returns the JSON lines it wrote.
fn runs(args: &[&str]) -> Vec<serde_json::Value> {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("runs.json");
    let mut command = Command::new("setpriv");
    // Saturated daemons with real-time priority would starve the rings of the tests that run at the
    // same time.
    if args[0] == "throughput" {
        command.args([
            "--bounding-set=-sys_nice,-sys_resource",
            "prlimit",
            "--rtprio=0",
        ]);
    }
    command.arg(env!("CARGO_BIN_EXE_measure"));
    command.args(args).arg("--json").arg(&file);
    let child = command.spawn().unwrap();
    let id = child.id();
    let ended = child.wait_with_output().unwrap();
    assert!(ended.status.success());
    assert!(!namespaces().contains(&format!("rwb{id}-")));
    let runs = std::fs::read(&file).unwrap();
    serde_json::from_slice(&runs).unwrap()
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn every_fault_is_measured_on_both_programs() {
    let args = "lab --nodes 3 --repeats 1 --token-coefficient 0";
    let args: Vec<&str> = args.split(' ').collect();
    let runs = runs(&args);
    assert_eq!(runs.len(), 2 * 7, "{runs:#?}");
    for run in runs {
        assert!(run["seconds"].as_f64().is_some(), "no ring: {run}");
    }
}

#[test]
#[ignore = "long: real daemons and etcd, for two minutes"]
fn long_size_and_distance_are_measured() {
    for args in ["scale --nodes 4 --rolling", "distance --round-trips 10"] {
        let figures = runs(&args.split(' ').collect::<Vec<_>>());
        assert!(figures.len() > 10, "{figures:#?}");
        for figure in figures {
            assert!(figure["value"].as_f64().is_some(), "{figure}");
        }
    }
}

/// `sims/replication/tests/replicas/sick.rs` checks the rate of writes under the same faults, in
/// virtual time.
#[test]
#[ignore = "runs real replicas in network namespaces"]
fn writes_are_measured_while_the_sequencer_is_paused_and_another_host_is_far() {
    let args = "sick --nodes 5 --sicknesses two-away --roles leader";
    let runs = runs(&args.split(' ').collect::<Vec<_>>());
    assert_eq!(runs[0]["store"], "ringwright");
    // A write that has failed is recorded with all five seconds of the sickness.
    let times = runs[0]["times"].as_array().unwrap();
    assert!(times.iter().any(|it| it.as_f64() != Some(5.0)));
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn every_ring_is_measured_with_every_size() {
    let args = "throughput --sizes 64,40000 --seconds 1 --repeats 1";
    let args: Vec<&str> = args.split(' ').collect();
    let runs = runs(&args);
    let rings: Vec<_> = runs.iter().map(|run| run["ring"].as_str()).collect();
    for ring in ["corosync", "embedded", "client", "mixed"] {
        let runs = rings.iter().filter(|it| **it == Some(ring));
        assert_eq!(runs.count(), 2, "{rings:?}");
    }
    for run in runs {
        assert!(run["messages"].as_u64() > Some(0), "no messages: {run}");
    }
}
