//! `ringwright explain --capture` on captures of real corosync 3.1.7, three hosts on a bridge, most
//! with token 1000 ms.

use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::Value;

fn evidence(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_ringwright-lab"))
        .arg("explain")
        .args(args)
        .output()
        .unwrap()
}

fn capture(name: &str) -> PathBuf {
    let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/evidence");
    data.join(format!("{name}.pcap"))
}

/// The key of the encrypted captures.
fn key() -> String {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../node/tests/knet/data");
    dir.join("authkey").display().to_string()
}

fn evaluate(name: &str, more: &[&str]) -> Value {
    let path = capture(name);
    let args = [&["--json", "--capture", path.to_str().unwrap()], more].concat();
    let output = evidence(&args);
    assert!(output.status.success(), "{name}: {output:?}");
    let found: Value = serde_json::from_slice(&output.stdout).unwrap();
    found["evidence"].clone()
}

/// `A+` supported, `A-` ruled out, `A?` silent.
fn findings(found: &Value) -> String {
    let causes = found["causes"].as_array().unwrap().iter();
    let findings = causes.map(|cause| {
        let sign = match cause["finding"].as_str().unwrap() {
            "supported" => "+",
            "ruled out" => "-",
            _ => "?",
        };
        format!("{}{sign}", cause["cause"].as_str().unwrap())
    });
    findings.collect::<Vec<_>>().join(" ")
}

/// The fault of master1 (`cut`: of master3), and the expected findings of a capture on the bridge.
const CAPTURES: [(&str, &str); 10] = [
    // nothing: three daemons start
    ("healthy", "A? B- C? D? E? F? G- H-"),
    // it receives nothing (iptables), the others hear it
    ("deaf", "A- B- C+ D- E? F- G- H-"),
    // the others receive nothing from it
    ("mute", "A- B- C+ D- E? F- G- H-"),
    // its daemon is not started
    ("refused", "A? B- C- D+ E? F? G- H-"),
    // it is stopped for 4 s
    ("pause", "A? B- C? D- E? F+ G- H-"),
    // its interface goes down, loses its address and is back after 6 s
    ("gone", "A+ B- C? D- E? F- G- H-"),
    // its port on the switch is closed for 11 s
    ("cut", "A? B- C+ D- E? F- G- H-"),
    // its file has mcastport 5407
    ("port", "A- B- C? D- E+ F- G- H-"),
    // its file lists only itself
    ("alone", "A? B- C? D? E+ F? G- H-"),
    // a fourth host has its address
    ("twin", "A- B+ C? D- E? F- G- H-"),
];

/// Excerpts of captures of the same faults over knet. The expected evidence is the same as without
/// knet.
const KNET_CAPTURES: [(&str, &str); 9] = [
    ("knet_deaf", "A- B- C+ D- E? F- G- H-"),
    ("knet_mute", "A- B- C+ D- E? F- G- H-"),
    ("knet_refused", "A? B- C- D+ E? F? G- H-"),
    ("knet_pause", "A? B- C? D- E? F+ G- H-"),
    // the same, captured on its own host
    ("knet_pause_home", "A? B? C? D? E? F+ G- H-"),
    ("knet_gone", "A+ B- C? D- E? F- G- H-"),
    ("knet_cut", "A? B- C+ D- E? F- G- H-"),
    ("knet_port", "A- B- C? D- E+ F- G- H-"),
    // it has another key than the others
    ("knet_key", "A? B- C? D? E+ F? G- H-"),
];

#[test]
fn every_capture_points_to_its_cause() {
    let key = key();
    for (name, expected) in CAPTURES.into_iter().chain(KNET_CAPTURES) {
        assert_eq!(
            findings(&evaluate(name, &["--key", &key])),
            expected,
            "{name}"
        );
    }
}

/// The datagrams to and from one host, and broadcasts: the content of its own capture.
fn of_host(pcap: &[u8], host: [u8; 4]) -> Vec<u8> {
    let (header, mut rest) = pcap.split_at(24);
    let mut kept = header.to_vec();
    while let Some(length) = rest.get(8..12) {
        let length = u32::from_le_bytes(length.try_into().unwrap());
        let (record, more) = rest.split_at(16 + usize::try_from(length).unwrap());
        let frame = &record[16..];
        let addresses = match frame[12..14] {
            [8, 0] => [&frame[26..30], &frame[30..34]],
            _ => [&frame[28..32], &frame[38..42]],
        };
        if frame[0] == 0xff || addresses.contains(&&host[..]) {
            kept.extend(record);
        }
        rest = more;
    }
    kept
}

#[test]
fn each_hosts_own_capture_shows_the_same_cause() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("host.pcap");
    // Only the capture on the bridge proves who owns an address.
    let but_owners = |findings: &str| [&findings[..3], &findings[6..]].concat();
    for (name, expected) in CAPTURES {
        let bridge = std::fs::read(capture(name)).unwrap();
        for host in 2..=4 {
            std::fs::write(&path, of_host(&bridge, [192, 168, 56, host])).unwrap();
            let args = ["--json", "--capture", path.to_str().unwrap()];
            let found: Value = serde_json::from_slice(&evidence(&args).stdout).unwrap();
            let findings = findings(&found["evidence"]);
            assert_eq!(
                but_owners(&findings),
                but_owners(expected),
                "{name}, .{host}"
            );
        }
    }
}

#[test]
fn knet_pair_without_pongs_is_named() {
    // The capture has only pings: between nodes 1001 and 1002 they have no pong for 12 s.
    let found = evaluate("knet_pair", &[]);
    assert_eq!(findings(&found), "A- B- C+ D- E? F- G? H-");
    let text = found.to_string();
    let pair = "node 1001 ↔ node 1002, link 0: 24 pings, no pong from 5.0 to 17.1 s; both answer other nodes";
    assert!(text.contains(pair), "{text}");
}

/// Recordings in `crates/totem/tests/data/captures`, which its README describes.
fn recording(name: &str) -> String {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../totem/tests/data/captures");
    dir.join(name).display().to_string()
}

fn of_recording(name: &str, more: &[&str]) -> Value {
    let path = recording(name);
    let output = evidence(&[&["--json", "--capture", &path], more].concat());
    assert!(output.status.success(), "{name}: {output:?}");
    let found: Value = serde_json::from_slice(&output.stdout).unwrap();
    found["evidence"].clone()
}

#[test]
fn knet_traffic_is_evaluated() {
    assert_eq!(findings(&evaluate("knet", &[])), "A? B? C? D? E? F? G- H-");
    let clear = of_recording("knet_none_boot3.pcap", &[]);
    let encrypted = of_recording("knet_aes_boot3.pcap", &["--key", &key()]);
    assert_eq!(findings(&clear), findings(&encrypted));
    assert!(
        encrypted
            .to_string()
            .contains("ring 1.d of {node 1,node 2,node 3}")
    );
    // One of two links fails, and the ring stays.
    let links = of_recording("knet_links.pcap", &[]);
    assert_eq!(findings(&links), "A? B? C? D? E? F? G- H-");
    assert!(
        links
            .to_string()
            .contains("another link works; one link is enough for a ring")
    );
}

#[test]
fn an_encrypted_ring_needs_its_key() {
    let found = of_recording("knet_aes_boot3.pcap", &[]);
    assert_eq!(findings(&found), "A? B? C? D? E? F? G? H?");
    let text = found["facts"].to_string();
    assert_eq!(
        text.matches("are encrypted: use `--key FILE`").count(),
        1,
        "{text}"
    );
    let path = recording("knet_aes_boot3.pcap");
    let output = evidence(&["--capture", &path, "--key", &recording("README.md")]);
    assert_eq!(output.status.code(), Some(2));
    let errors = String::from_utf8(output.stderr).unwrap();
    assert!(
        errors.contains("README.md is not the key of this ring"),
        "{errors}"
    );
}

#[test]
fn facts_have_the_time_and_frame_of_decode() {
    let found = evaluate("twin", &[]);
    let facts = found["facts"].as_array().unwrap();
    let twin = facts
        .iter()
        .find(|fact| fact["fact"] == "two-owners")
        .unwrap();
    assert_eq!(twin["number"], 3);
    let text = twin["text"].as_str().unwrap();
    assert!(
        text.starts_with("node 1 (192.168.56.2) belongs to 2 machines: "),
        "{text}"
    );
    assert_eq!(
        found["taken"],
        "where traffic between the nodes passes (a switch or a bridge)"
    );

    let flapping = evaluate("deaf", &[]);
    let facts = flapping["facts"].as_array().unwrap();
    let flapping = facts
        .iter()
        .find(|fact| fact["fact"] == "flapping")
        .unwrap();
    assert!(
        flapping["text"]
            .as_str()
            .unwrap()
            .contains("rings of the same {node 2,node 3}, one every 1.4 s")
    );
}

#[test]
fn files_provide_names_and_are_compared() {
    let directory = tempfile::tempdir().unwrap();
    let file = |name: &str, port: u16, last: u8| {
        let mut text = format!(
            "totem {{\n version: 2\n transport: udpu\n token: 1000\n interface {{\n  mcastport: {port}\n }}\n}}\nnodelist {{\n"
        );
        for node in 1..=last {
            let address = node + 1;
            writeln!(
                text,
                " node {{\n  ring0_addr: 192.168.56.{address}\n  nodeid: {node}\n  name: master{node}\n }}"
            )
            .unwrap();
        }
        let path = directory.path().join(name);
        std::fs::write(&path, text + "}\n").unwrap();
        path.to_str().unwrap().to_owned()
    };
    let same = [file("a", 5405, 3), file("b", 5405, 3), file("c", 5405, 3)];
    let same = evaluate("deaf", &same.each_ref().map(String::as_str));
    assert_eq!(findings(&same), "A- B- C+ D- E- F- G- H-");
    assert!(
        same.to_string().contains("master1 never names master2"),
        "{same}"
    );
    let other = [file("d", 5405, 3), file("e", 5406, 3)];
    let other = evaluate("deaf", &other.each_ref().map(String::as_str));
    assert_eq!(findings(&other), "A- B- C+ D- E+ F- G- H-");
    assert!(other.to_string().contains("port-differs"), "{other}");
    // Two nodes are listed, and three send.
    let two = [file("f", 5405, 2)];
    let two = evaluate("healthy", &two.each_ref().map(String::as_str));
    assert!(
        two.to_string()
            .contains("node 3 appears in the traffic, but not in the nodelist"),
        "{two}"
    );
}

#[test]
fn text_output_lists_facts_and_causes() {
    let path = capture("gone");
    let output = evidence(&["-v", "--capture", path.to_str().unwrap()]);
    let text = String::from_utf8(output.stdout).unwrap();
    for line in [
        "Evidence\n",
        "  taken where traffic between the nodes passes (a switch or a bridge)\n",
        "\nFacts\n",
        "     1.833 s      41  node 1 sends nothing for 6.2 s, while other nodes do\n",
        "\nCauses\n",
        "  A  supported  interface reconfigured under a running corosync\n     node 1 returns and repeats ARP requests for addresses that it knew  (8.072 s, no. 337)\n",
        "  B  ruled out  a second owner of the node's address\n",
    ] {
        assert!(text.contains(line), "no {line} in\n{text}");
    }
}

#[test]
fn unreadable_files_are_reported() {
    for (args, status, why) in [
        (&["--capture", "/nowhere"][..], 2, "/nowhere: No such file"),
        (
            &["--capture", "Cargo.toml"],
            2,
            "Cargo.toml: not a pcap file",
        ),
        (&["--journal", "Cargo.toml"], 2, "Cargo.toml: not a journal"),
        (&["--journal", "/no/where"], 2, "/no/where: No such file"),
        (
            &["--capture", "a", "--journal", "b"],
            1,
            "cannot be used with",
        ),
    ] {
        let output = evidence(args);
        assert_eq!(output.status.code(), Some(status), "{args:?}");
        let errors = String::from_utf8(output.stderr).unwrap();
        assert!(errors.contains(why), "{args:?}: {errors}");
    }
}
