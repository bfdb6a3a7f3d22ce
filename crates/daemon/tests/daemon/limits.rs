//! A daemon's handling of damaged state, too many clients, floods of frames, and files that other
//! users can write.

use std::fs::{self, Permissions};
use std::net::UdpSocket;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::{Command, Output};

use ringwright_testbed::{Loopback, program};
use ringwright_totem::NodeId;
use ringwright_totem::wire::{Header, Join};
use serde_json::json;

/// Returns a cluster of which only node 1 runs.
fn cluster(nodes: u32) -> Loopback {
    let cluster = Loopback::new(nodes, "  token: 1000\n", "");
    fs::create_dir(cluster.path("state1")).unwrap();
    cluster
}

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().permissions().mode() & 0o777
}

fn errors(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn damaged_ring_sequences_do_not_prevent_a_start() {
    let host = cluster(1);
    let stored = host.path("state1/ringid_1");
    let damaged: [&[u8]; 2] = [&[0xff; 8], b"half"];
    for (number, content) in (1..).zip(damaged) {
        fs::write(&stored, content).unwrap();
        let daemon = host.start(1);
        assert!(
            daemon
                .output_of(&["status", "--wait-members", "1"])
                .status
                .success()
        );
        let aside = host.path(&format!("state1/ringid_1.damaged-{number}"));
        assert_eq!(fs::read(aside).unwrap(), content);
        let log_text = daemon.end("TERM").1;
        assert!(log_text.contains("ringid_1 is damaged"), "{log_text}");
    }
    fs::write(&stored, ((1_u64 << 62) + 12).to_le_bytes()).unwrap();
    let daemon = host.start(1);
    assert!(
        daemon
            .output_of(&["status", "--wait-members", "1"])
            .status
            .success()
    );
}

#[test]
fn state_files_are_private() {
    let host = cluster(1);
    let old = host.path("state1/cib.damaged-1.xml");
    fs::write(&old, "password").unwrap();
    fs::set_permissions(&old, Permissions::from_mode(0o644)).unwrap();
    let daemon = host.start(1);
    daemon.ask(&json!({"resources": {"wait_members": 1}}));
    let set = daemon.output_of(&["property", "set", "stonith-enabled=false"]);
    assert!(set.status.success(), "{}", errors(&set));
    for name in [
        "state1/cib.xml",
        "state1/cib.damaged-1.xml",
        "run1/control.lock",
        "run1/control.sock",
    ] {
        assert_eq!(mode(&host.path(name)), 0o600, "{name}");
    }
    assert_eq!(mode(&host.path("run1")) & 0o007, 0);
}

#[test]
fn world_writable_state_directories_are_refused() {
    let host = cluster(1);
    fs::set_permissions(host.path("state1"), Permissions::from_mode(0o777)).unwrap();
    let output = host.command(&host.conf(), 1).output().unwrap();
    assert_eq!(output.status.code(), Some(16), "{}", errors(&output));
    assert!(errors(&output).contains("other users can write to this directory"));
}

#[test]
fn clients_are_limited() {
    let host = cluster(1);
    let daemon = host.start(1);
    daemon.ask(&json!({"resources": {"wait_members": 1}}));
    let limits = fs::read_to_string(format!("/proc/{}/limits", daemon.id())).unwrap();
    let files = limits
        .lines()
        .find(|line| line.starts_with("Max open files"));
    let mut files = files.unwrap().split_whitespace().skip(3);
    let mut next = || files.next().unwrap().parse::<u64>().unwrap();
    let (soft, hard) = (next(), next());
    assert_eq!(soft, hard.min(65536));

    // Clients that stream events can't use up all connections, so an operator's commands still
    // work.
    let mut events: Vec<_> = (0..80)
        .map(|_| daemon.connect(&json!("resource_events")))
        .collect();
    assert!(daemon.output_of(&["status"]).status.success());
    let refused = daemon.ask(&json!("resource_events"));
    assert_eq!(refused["error"], "80 clients are already following events");

    // Silent clients use up the remaining connections until they time out.
    let silent: Vec<_> = (0..20)
        .map(|_| UnixStream::connect(&daemon.control).unwrap())
        .collect();
    let refused = daemon.output_of(&["status"]);
    assert_eq!(refused.status.code(), Some(1));
    let word = "100 clients are already connected: try again later";
    assert!(errors(&refused).contains(word), "{}", errors(&refused));
    // A connection becomes free once the daemon notices that its client is gone.
    events.pop();
    while !daemon.output_of(&["status"]).status.success() {}
    drop(silent);
}

#[test]
fn oversized_requests_are_refused() {
    let host = cluster(1);
    let daemon = host.start(1);
    daemon.ask(&json!({"resources": {"wait_members": 1}}));
    let xml = format!(
        "<cib validate-with='pacemaker-3.7' admin_epoch='0' epoch='0' num_updates='0'><configuration><crm_config>\
<cluster_property_set id='o'><nvpair id='o1' name='note' value='{}'/></cluster_property_set></crm_config><nodes/>\
<resources/><constraints/></configuration><status/></cib>",
        "x".repeat(1 << 20)
    );
    let file = host.path("long.xml");
    fs::write(&file, &xml).unwrap();
    let refused = daemon.output_of(&["cib", "replace", file.to_str().unwrap()]);
    assert!(
        errors(&refused).contains("the limit is 1048576"),
        "{}",
        errors(&refused)
    );
    let refused = daemon.ask(&json!({"change": {"replace": {"xml": xml, "base": null}}}));
    let word = refused["error"].as_str().unwrap();
    assert!(word.contains("the limit is 1048576"), "{word}");
    let refused =
        daemon.ask(&json!({"change": {"replace": {"xml": "x".repeat(9 << 20), "base": null}}}));
    let word = refused["error"].as_str().unwrap();
    assert!(
        word.starts_with("the line is longer than 8388608 bytes"),
        "{word}"
    );
}

#[test]
fn control_characters_are_refused() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("cib.xml");
    let xml = "<cib validate-with='pacemaker-3.7' admin_epoch='0' epoch='0' num_updates='0'><configuration><crm_config/><nodes/>\
<resources/><constraints/></configuration><status/></cib>";
    fs::write(&file, xml).unwrap();
    for args in [
        &["property", "set", "no-quorum-policy=\u{1b}[A"][..],
        &["constraint", "location", "a\u{1}", "prefers", "n1"],
    ] {
        let mut command = Command::new(program("ringwright"));
        let (what, words) = args.split_at(2);
        let output = command.args(what).arg("-f").arg(&file).args(words).output();
        let output = output.unwrap();
        assert_eq!(output.status.code(), Some(1), "{args:?}");
        assert_eq!(fs::read_to_string(&file).unwrap(), xml, "{args:?}");
    }
}

#[test]
fn floods_of_implausible_frames_are_summarised() {
    let host = cluster(3);
    let daemon = host.start(1);
    assert!(
        daemon
            .output_of(&["status", "--wait-members", "1"])
            .status
            .success()
    );
    let join = Join {
        header: Header::new(NodeId(2)),
        system_from: NodeId(2),
        // Too large for any ring. A smaller sequence would be accepted after enough repetitions.
        ring_seq: u64::MAX,
        proc_list: vec![NodeId(1), NodeId(2)],
        failed_list: Vec::new(),
        observations: None,
    };
    let socket = UdpSocket::bind((host.address(2), 0)).unwrap();
    let dropped = || {
        let status = daemon.ask(&json!({"status": {"wait_members": null}}));
        status["ok"]["dropped"]["implausible"].as_u64().unwrap()
    };
    while dropped() < 3000 {
        for _ in 0..100 {
            socket
                .send_to(&join.encode(), (host.address(1), host.port))
                .unwrap();
        }
    }
    let log_text = daemon.end("TERM").1;
    let lines: Vec<_> = log_text
        .lines()
        .filter(|line| line.contains("implausible"))
        .collect();
    assert!((2..=10).contains(&lines.len()), "{lines:#?}");
    assert!(
        lines.last().unwrap().contains("more like this"),
        "{lines:#?}"
    );
}
