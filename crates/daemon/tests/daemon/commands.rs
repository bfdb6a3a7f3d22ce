//! `ringwright node` and its commands, with three daemons on loopback addresses, without root.

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpStream, UdpSocket};
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use ringwright_testbed::{Daemon, Loopback, program};
use serde_json::Value;

fn send(daemon: &Daemon, group: &str, args: &[&str], input: &[u8]) {
    let mut command = daemon.command(&[&["cpg", "send", group], args].concat());
    let mut child = command.stdin(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(input).unwrap();
    assert!(child.wait().unwrap().success());
}

fn errors(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn three_daemons_form_a_ring_and_leave_it() {
    let cluster = Loopback::new(3, "", "  two_node: 1\n");
    let mut daemons: Vec<_> = (1..=3).map(|node| cluster.start(node)).collect();
    let program = std::fs::read_to_string(format!("/proc/{}/comm", daemons[0].id()));
    assert_eq!(program.unwrap(), "ringwrightd\n");
    let ring = |daemon: &Daemon| {
        let status = daemon.json(&["status", "--json", "--wait-members", "3"]);
        status["ring"].as_str().unwrap().to_owned()
    };
    let rings: Vec<_> = daemons.iter().map(ring).collect();
    assert!(
        rings[0].starts_with("1.") && rings.iter().all(|ring| *ring == rings[0]),
        "{rings:?}"
    );
    let status = daemons[1].json(&["status", "--json"]);
    assert_eq!(status["dropped"]["malformed"], 0);
    let notice = status["notices"][0].as_str().unwrap();
    assert!(
        notice.contains("corosync.conf:10:13: two_node is switched off"),
        "{notice}"
    );

    assert_corosync_output(&cluster, &daemons[0], &rings[0]);

    assert_eq!(daemons.remove(0).end("TERM").0, Some(0));
    let status = daemons[0].json(&["status", "--json", "--wait-members", "2"]);
    assert_eq!(status["members"][0]["joined"], false);
    daemons[1].run(&["status", "--wait-members", "2"]);
    let quorum = daemons[1].json(&["quorum", "--json"]);
    assert_eq!(quorum["members"].as_array().unwrap().len(), 2);
    let log = std::fs::read_to_string(cluster.path("log")).unwrap();
    assert!(log.contains("SIGTERM: leaving"), "{log}");

    assert_eq!(daemons.remove(0).end("INT").0, Some(0));
    daemons[0].run(&["status", "--wait-members", "1"]);
    assert_eq!(
        daemons[0].output_of(&["quorum"]).status.code(),
        Some(2),
        "one node of three is not quorate"
    );
}

/// Compares output of the first of three daemons with that of corosync's tools.
fn assert_corosync_output(cluster: &Loopback, daemon: &Daemon, ring: &str) {
    let quorum = daemon.run(&["quorum"]);
    let quorum = quorum.replace(ring, "RING");
    let (_, after_date) = quorum.split_once("Quorum provider").unwrap();
    assert_eq!(
        after_date,
        ":  corosync_votequorum\nNodes:            3\nNode ID:          1\nRing ID:          RING\nQuorate:          Yes\n\n\
         Votequorum information\n----------------------\nExpected votes:   3\nHighest expected: 3\nTotal votes:      3\n\
         Quorum:           2  \nFlags:            Quorate \n\n\
         Membership information\n----------------------\n    Nodeid      Votes Name\n         \
         1          1 n1 (local)\n         2          1 n2\n         3          1 n3\n"
    );
    let why = daemon.run(&["quorum", "--why"]);
    assert!(
        why.starts_with("Quorate: 3 votes of 3 expected, 2 are needed\n"),
        "{why}"
    );

    let members: Vec<_> = (1..=3)
        .map(|node| {
            let key = format!("runtime.members.{node}");
            let address = cluster.address(node);
            format!(
                "{key}.config_version (u64) = 0\n{key}.ip (str) = r(0) ip({address}) \n\
                 {key}.join_count (u32) = 1\n{key}.status (str) = joined\n"
            )
        })
        .collect();
    assert_eq!(daemon.run(&["cmap", "runtime.members"]), members.concat());
    let token = daemon.run(&["cmap", "runtime.config.totem.token "]);
    assert_eq!(token, "");
    let token = daemon.run(&["cmap", "totem.version", "runtime.config.totem.consensus"]);
    assert_eq!(
        token,
        "runtime.config.totem.consensus (u32) = 4380\ntotem.version (u32) = 2\n"
    );
    assert!(
        daemon
            .run(&["cmap", "-m", "stats"])
            .contains("stats.srp.operational_entered (u64) = ")
    );
}

#[test]
fn watchers_receive_messages_in_order() {
    let cluster = Loopback::new(3, "", "");
    let daemons: Vec<_> = (1..=3).map(|node| cluster.start(node)).collect();
    for daemon in &daemons {
        daemon.run(&["status", "--wait-members", "3"]);
    }
    let mut watch = daemons[0]
        .command(&["cpg", "watch", "news", "--json"])
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let lines = BufReader::new(watch.stdout.take().unwrap()).lines();
    let mut events = lines.map(|line| serde_json::from_str::<Value>(&line.unwrap()).unwrap());
    let first = events.next().unwrap();
    assert_eq!(first["joined"][0]["reason"], "join");

    send(&daemons[1], "news", &[], b"one\ntwo\n\nfour");
    let large = vec![b'x'; 1 << 20];
    send(&daemons[2], "news", &["--whole"], &large);
    send(&daemons[2], "news", &["--whole"], &[0xff, 0x00]);
    let mut messages = events.by_ref().filter(|event| event.get("from").is_some());
    for (node, text) in [(2, "one"), (2, "two"), (2, ""), (2, "four")] {
        let event = messages.next().unwrap();
        assert_eq!(
            (&event["from"]["node"], &event["text"]),
            (&node.into(), &text.into())
        );
    }
    assert_eq!(
        messages.next().unwrap()["text"].as_str().unwrap().len(),
        large.len()
    );
    assert_eq!(messages.next().unwrap()["hex"], "ff00");
    watch.kill().unwrap();
    watch.wait().unwrap();

    let mut too_long = daemons[2].command(&["cpg", "send", "news", "--whole"]);
    let mut child = too_long
        .stdin(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    child
        .stdin
        .take()
        .unwrap()
        .write_all(&vec![b'x'; (1 << 20) + 1])
        .unwrap();
    let output = child.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(1));
    assert!(
        errors(&output).contains("more than 1048576 bytes"),
        "{}",
        errors(&output)
    );
}

#[test]
fn vote_changes_return_corosync_errors() {
    let cluster = Loopback::new(3, "", "");
    let daemons: Vec<_> = (1..=2).map(|node| cluster.start(node)).collect();
    for daemon in &daemons {
        daemon.run(&["status", "--wait-members", "2"]);
    }
    let refused = |args: &[&str], why: &str| {
        let output = daemons[0].output_of(args);
        assert_eq!(output.status.code(), Some(1), "{args:?}");
        assert!(errors(&output).contains(why), "{}", errors(&output));
    };
    refused(&["quorum", "expected", "1"], "CS_ERR_INVALID_PARAM");
    refused(&["quorum", "expected", "0"], "positive");
    refused(&["quorum", "votes", "9", "1"], "CS_ERR_NAME_NOT_FOUND");
    daemons[0].run(&["quorum", "expected", "2"]);
    assert_eq!(
        daemons[0].json(&["quorum", "--json"])["votes"]["expected"],
        2
    );
    daemons[0].run(&["quorum", "cancel-wait-for-all"]);
}

#[test]
fn reload_applies_valid_files_only() {
    let cluster = Loopback::new(3, "", "");
    let conf = cluster.conf();
    let daemons: Vec<_> = (1..=2).map(|node| cluster.start(node)).collect();
    for daemon in &daemons {
        daemon.run(&["status", "--wait-members", "2"]);
    }
    let text = std::fs::read_to_string(&conf).unwrap();
    let write = |text: &str| std::fs::write(&conf, text).unwrap();
    let token = |daemon: &Daemon| daemon.run(&["cmap", "runtime.config.totem.token_warning"]);
    let refused = |text: &str, why: &str| {
        write(text);
        let output = daemons[0].output_of(&["reload"]);
        assert_eq!(output.status.code(), Some(1), "{text}");
        assert!(errors(&output).contains(why), "{}", errors(&output));
        assert!(token(&daemons[0]).ends_with("= 75\n"));
    };
    let line = text.lines().count() + 1;
    refused(
        &format!("{text}oops\n"),
        &format!("corosync.conf:{line}:1: error"),
    );
    refused(
        &text.replace("nodeid: 1", "nodeid: 7"),
        "cannot change its id from 1 to 7",
    );
    refused(
        &text.replace("ring0_addr: 127", "ring0_addr: 126"),
        "cannot move from",
    );
    for key in ["allow_downscale", "expected_votes_tracking"] {
        refused(
            &format!("{text}totem {{\n token_warning: 60\n}}\nquorum {{\n {key}: 1\n}}\n"),
            &format!("quorum.{key} is not supported"),
        );
    }

    let changed = text.replace("udpu\n", "udpu\n  token_warning: 60\n  netmtu: 1400\n");
    write(&changed);
    let later = daemons[0].run(&["reload"]);
    assert!(
        later.ends_with("takes effect at the next start: totem.netmtu (line 5)\n"),
        "{later}"
    );
    // The other node reloads shortly afterwards.
    while !token(&daemons[1]).ends_with("= 60\n") {}
    assert!(token(&daemons[0]).ends_with("= 60\n"));

    // SIGHUP reloads one node; its status shows an invalid file.
    write(&changed.replace("warning: 60", "warning: 101"));
    let hang_up = |daemon: &Daemon| {
        let pid = daemon.id().to_string();
        assert!(
            Command::new("kill")
                .args(["-HUP", &pid])
                .status()
                .unwrap()
                .success()
        );
    };
    hang_up(&daemons[1]);
    let notices = |daemon: &Daemon| daemon.json(&["status", "--json"])["notices"].to_string();
    while !notices(&daemons[1]).contains("corosync.conf:4:18: error") {}
    write(&changed.replace("warning: 60", "warning: 50"));
    hang_up(&daemons[1]);
    while !token(&daemons[1]).ends_with("= 50\n") {}
    assert!(!notices(&daemons[1]).contains("error"));

    // A SIGHUP can't remove members of the ring.
    let text = changed.replace("warning: 60", "warning: 40");
    let others = text
        .split("  node {")
        .filter(|part| !part.contains("name: n1\n"));
    write(&others.collect::<Vec<_>>().join("  node {"));
    hang_up(&daemons[1]);
    while !notices(&daemons[1]).contains("the nodelist lacks members of the ring: n1;") {}
    assert!(token(&daemons[0]).ends_with("= 60\n"));
}

#[test]
fn reload_reports_unknown_keys_and_rejected_files() {
    let cluster = Loopback::new(3, "", "");
    let conf = cluster.conf();
    let text = std::fs::read_to_string(&conf).unwrap();
    let other = cluster.path("other.conf");
    std::fs::write(&other, &text).unwrap();
    let daemons = [cluster.start(1), cluster.start_from(&other, 2)];
    for daemon in &daemons {
        daemon.run(&["status", "--wait-members", "2"]);
    }
    // `reload` only waits for members that have introduced themselves.
    while daemons[0].json(&["status", "--json"])["cluster"]["settled"] != true {}
    assert_eq!(daemons[0].run(&["reload"]), "");
    let text = text.replace("udpu\n", "udpu\n  tokn: 2000\n");
    std::fs::write(&conf, &text).unwrap();
    let output = daemons[0].output_of(&["reload"]);
    assert_eq!(output.status.code(), Some(1));
    assert!(errors(&output).contains("n2: the files differ"));
    std::fs::write(&other, &text).unwrap();
    let output = daemons[0].run(&["reload"]);
    let unknown = "corosync.conf:4:3: warning: unknown key `totem.tokn`";
    assert!(output.contains(unknown), "{output}");
    std::fs::write(&other, format!("{text}oops\n")).unwrap();
    let output = daemons[0].output_of(&["reload"]);
    assert_eq!(output.status.code(), Some(1));
    let output = errors(&output);
    assert!(output.contains(unknown), "{output}");
    assert!(
        output.contains("n2 does not use its changed file: "),
        "{output}"
    );
    assert!(output.contains("other.conf:"), "{output}");
}

#[test]
fn foreign_datagrams_are_counted_and_a_second_daemon_exits() {
    let cluster = Loopback::new(3, "", "");
    let conf = cluster.conf();
    let daemon = cluster.start(1);
    daemon.run(&["status", "--wait-members", "1"]);
    let to = (cluster.address(1), cluster.port);
    // Repeats the datagram, as the daemon may not have read it yet when asked.
    let send_until_counted = |counter: &str, from: u32, bytes: &[u8]| {
        let socket = UdpSocket::bind((cluster.address(from), 0)).unwrap();
        for _ in 0..1000 {
            socket.send_to(bytes, &to).unwrap();
            if daemon.json(&["status", "--json"])["dropped"][counter] != 0 {
                return;
            }
        }
        panic!("{counter} stays 0");
    };
    send_until_counted("rejected", 9, b"hello");
    send_until_counted("malformed", 2, b"hello");

    let mut second = cluster.command(&conf, 1);
    let output = second.output().unwrap();
    assert_eq!(output.status.code(), Some(18), "{}", errors(&output));
    assert_eq!(daemon.end("TERM").0, Some(0));
}

#[test]
fn startup_errors_use_corosync_exit_statuses() {
    let cluster = Loopback::new(3, "", "");
    let run = |conf: &Path, node: u32| {
        let output = cluster.command(conf, node).output().unwrap();
        (output.status.code(), errors(&output))
    };
    let (status, why) = run(&cluster.path("missing"), 1);
    assert!(status == Some(8) && why.contains("No such file"), "{why}");
    let (status, why) = run(&cluster.conf(), 9);
    assert!(status == Some(8) && why.contains("no node 9"), "{why}");
    let conf = cluster.conf();
    let text = std::fs::read_to_string(&conf).unwrap();
    std::fs::write(&conf, text.replace("version: 2", "version: 3")).unwrap();
    let (status, why) = run(&conf, 1);
    assert_eq!(status, Some(8), "{why}");
    assert!(
        why.contains("corosync.conf:2:12") && why.contains('^'),
        "{why}"
    );
}

#[test]
fn a_missing_daemon_is_reported_with_its_socket() {
    for command in ["status", "members", "quorum", "cmap"] {
        let output = Command::new(program("ringwright"))
            .args([command, "--control", "/nowhere/control.sock"])
            .output()
            .unwrap();
        assert_eq!(output.status.code(), Some(1));
        let errors = errors(&output);
        assert!(
            errors.starts_with("ringwright: /nowhere/control.sock: no daemon"),
            "{errors}"
        );
        assert_eq!(errors.lines().count(), 1, "{errors}");
    }
}

#[test]
fn metrics_are_served_while_the_daemon_and_another_client_are_silent() {
    let directory = tempfile::tempdir().unwrap();
    let socket = directory.path().join("control.sock");
    let _frozen = UnixListener::bind(&socket).unwrap();
    let mut exporter = Command::new(program("ringwright"))
        .args(["metrics", "--listen", "127.0.0.1:0", "--control"])
        .arg(socket)
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(exporter.stderr.take().unwrap()).lines();
    let url = lines.next().unwrap().unwrap();
    let address = url.split('/').nth(2).unwrap();
    let _idle = TcpStream::connect(address).unwrap();
    let mut client = TcpStream::connect(address).unwrap();
    client.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").unwrap();
    let response = std::io::read_to_string(client).unwrap();
    exporter.kill().unwrap();
    exporter.wait().unwrap();
    assert!(response.contains("\nringwright_up 0"), "{response}");
}

#[test]
fn usage_errors_exit_with_status_1() {
    let status = |args: &[&str]| {
        Command::new(program("ringwright"))
            .args(args)
            .output()
            .unwrap()
            .status
            .code()
    };
    assert_eq!(
        status(&["quorum", "--quorate"]),
        Some(1),
        "2 would mean not quorate"
    );
    assert_eq!(status(&["quorum", "--help"]), Some(0));
    assert_eq!(status(&["--version"]), Some(0));
    assert_eq!(status(&["completions", "bash"]), Some(0));
}
