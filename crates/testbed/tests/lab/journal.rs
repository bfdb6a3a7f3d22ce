//! Journals of a node in a ring with corosync: replay, and the explanation of a split.

use std::process::{Command, Output};

use ringwright_testbed::{Lab, RINGWRIGHT, ringwright_stack};

/// Starts host 1's node with a journal, after the shell commands in `before`.
fn start_first(lab: &Lab, before: &str, journal: &str) {
    let node = ringwright_stack().join(" ");
    let command = format!("{before} exec {node} --journal {journal}");
    lab.launch(1, "daemon", &["sh", "-c", &command]);
}

fn ringwright(args: &[&str]) -> Output {
    Command::new(ringwright_testbed::program(RINGWRIGHT))
        .args(args)
        .output()
        .unwrap()
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn a_journal_explains_a_split() {
    let lab = Lab::up("journal", "RCC");
    start_first(&lab, "", "/var/lib/corosync/journal");
    for host in [2, 3] {
        lab.start(host);
    }
    lab.until_ring(&[1, 2, 3]);
    // Drops only the datagrams from host 1.
    lab.block(1, 2);
    lab.block(1, 3);
    lab.until_ring(&[2, 3]);
    lab.until_ring(&[1]);
    let journal = lab.dir(1).join("varlib/journal");
    let journal = journal.to_str().unwrap();
    let explained = || {
        let output = ringwright(&["explain", "--json", "--journal", journal]);
        let found: serde_json::Value = serde_json::from_slice(&output.stdout).ok()?;
        let causes = found["evidence"]["causes"].as_array()?.iter();
        let of = |finding: &str| -> Vec<String> {
            let found = causes.clone().filter(|cause| cause["finding"] == finding);
            found
                .map(|cause| cause["cause"].as_str().unwrap_or("?").to_owned())
                .collect()
        };
        Some((of("supported"), of("ruled out")))
    };
    // The journal is read while the node writes it.
    lab.until("the journal says that host 1 is not heard", || {
        explained().filter(|(supported, _)| supported == &["C"])
    });
    lab.unblock(1, 2);
    lab.unblock(1, 3);
    lab.until_ring(&[1, 2, 3]);
    lab.stop(1, "TERM");
    let output = ringwright(&["replay", journal]);
    let text = String::from_utf8(output.stdout).unwrap();
    assert_eq!(output.status.code(), Some(0), "{text}");
    for line in [
        "left[2]: 2 3",
        "members[1]: 1: this partition has no quorum",
        "members[3]: 1 2 3; joined[2]: 2 3",
        "Agrees      as recorded",
    ] {
        assert!(text.contains(line), "no {line} in\n{text}");
    }
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn a_full_disk_only_stops_the_journal() {
    let lab = Lab::up("full", "RC");
    start_first(
        &lab,
        "mount -t tmpfs -o size=1m tmpfs /mnt;",
        "/mnt/journal",
    );
    lab.start(2);
    lab.until_ring(&[1, 2]);
    let load = "head -c 3000000 /dev/urandom | base64 -w 1000";
    let send = format!("{load} | {RINGWRIGHT} cpg send load");
    assert!(lab.exec(1, &["sh", "-c", &send]).status.success());
    let full = || {
        let lines = lab
            .log(1)
            .lines()
            .filter(|line| line.contains("cannot write the journal"))
            .count();
        (lines > 0).then_some(lines)
    };
    assert_eq!(lab.until("the log says that the journal ends", full), 1);
    lab.until_ring(&[1, 2]);
    lab.assert_healthy();
    assert!(lab.log(1).contains("No space left on device"));
}
