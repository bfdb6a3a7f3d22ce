//! `ringwright decode` on recordings of real rings.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use serde_json::Value;

/// Number of datagrams of each type in every recording, according to an independent decoder.
const COUNTS: [(&str, &[(&str, u64)]); 22] = [
    (
        "boot2",
        &[
            ("commit", 4),
            ("join", 5),
            ("mcast", 30),
            ("merge", 4),
            ("token", 92),
        ],
    ),
    (
        "boot3",
        &[
            ("commit", 10),
            ("join", 16),
            ("mcast", 118),
            ("merge", 34),
            ("token", 242),
        ],
    ),
    (
        "burst",
        &[("hold", 26), ("mcast", 60), ("merge", 18), ("token", 1293)],
    ),
    (
        "burst_big",
        &[("hold", 6), ("mcast", 90), ("merge", 12), ("token", 312)],
    ),
    (
        "crash3",
        &[
            ("commit", 4),
            ("join", 354),
            ("mcast", 28),
            ("merge", 8),
            ("token", 102),
        ],
    ),
    (
        "fail_to_receive",
        &[
            ("commit", 10),
            ("hold", 2),
            ("join", 12),
            ("mcast", 164),
            ("merge", 2),
            ("token", 132),
        ],
    ),
    ("idle", &[("merge", 18), ("token", 24)]),
    (
        "knet_aes_boot3",
        &[
            ("commit", 10),
            ("join", 8),
            ("link", 138),
            ("mcast", 40),
            ("merge", 24),
            ("token", 247),
        ],
    ),
    (
        "knet_boot2",
        &[
            ("commit", 4),
            ("join", 2),
            ("link", 24),
            ("mcast", 10),
            ("merge", 5),
            ("token", 90),
        ],
    ),
    (
        "knet_frag",
        &[
            ("hold", 4),
            ("link", 14),
            ("mcast", 7),
            ("merge", 5),
            ("token", 219),
        ],
    ),
    (
        "knet_links",
        &[
            ("commit", 4),
            ("join", 2),
            ("link", 258),
            ("mcast", 10),
            ("merge", 41),
            ("token", 167),
        ],
    ),
    (
        "knet_none_boot3",
        &[
            ("commit", 10),
            ("join", 10),
            ("link", 138),
            ("mcast", 40),
            ("merge", 24),
            ("token", 247),
        ],
    ),
    (
        "knet_peer_rr",
        &[
            ("commit", 4),
            ("join", 4),
            ("link", 227),
            ("mcast", 13),
            ("merge", 28),
            ("token", 145),
        ],
    ),
    (
        "leave1rep",
        &[
            ("commit", 4),
            ("join", 4),
            ("leave", 2),
            ("mcast", 28),
            ("merge", 14),
            ("token", 97),
        ],
    ),
    (
        "leave3",
        &[
            ("commit", 4),
            ("join", 4),
            ("leave", 2),
            ("mcast", 28),
            ("merge", 16),
            ("token", 99),
        ],
    ),
    (
        "loss5",
        &[("hold", 2), ("mcast", 114), ("merge", 8), ("token", 198)],
    ),
    (
        "partition_heal",
        &[
            ("commit", 10),
            ("join", 362),
            ("mcast", 70),
            ("merge", 24),
            ("token", 244),
        ],
    ),
    (
        "peer_member",
        &[
            ("commit", 10),
            ("hold", 6),
            ("join", 16),
            ("leave", 2),
            ("mcast", 94),
            ("merge", 32),
            ("token", 767),
        ],
    ),
    (
        "peer_rep",
        &[
            ("commit", 10),
            ("hold", 6),
            ("join", 370),
            ("mcast", 94),
            ("merge", 38),
            ("token", 829),
        ],
    ),
    (
        "recovery_encap",
        &[
            ("commit", 4),
            ("hold", 2),
            ("join", 92),
            ("mcast", 104),
            ("merge", 6),
            ("token", 184),
        ],
    ),
    (
        "rejoin3",
        &[
            ("commit", 6),
            ("join", 12),
            ("mcast", 58),
            ("merge", 8),
            ("token", 139),
        ],
    ),
    (
        "udp_boot2_leave",
        &[
            ("commit", 4),
            ("join", 6),
            ("leave", 1),
            ("mcast", 37),
            ("merge", 14),
            ("token", 94),
        ],
    ),
];

fn decode(args: &[&str], file: &Path) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ringwright-lab"));
    command.arg("decode").args(args).arg(file);
    command
        .stdin(Stdio::null())
        .output()
        .expect("ringwright runs")
}

fn text(output: &[u8]) -> String {
    String::from_utf8(output.to_vec()).expect("UTF-8")
}

/// A recording in `crates/totem/tests/data/captures`, which its README describes.
fn recording(name: &str) -> PathBuf {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../totem/tests/data/captures");
    dir.join(name).with_extension("pcap")
}

fn small() -> PathBuf {
    recording("boot2")
}

/// The key of the encrypted recordings.
fn key() -> String {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../node/tests/knet/data");
    dir.join("authkey").display().to_string()
}

/// The JSON lines of a file; the last is the summary.
fn json(file: &Path) -> (Vec<Value>, Value) {
    let output = decode(&["--json", "--key", &key()], file);
    assert!(output.status.success(), "{}", text(&output.stderr));
    let parse = |line: &str| serde_json::from_str::<Value>(line).expect("JSON");
    let mut lines: Vec<_> = text(&output.stdout).lines().map(parse).collect();
    let summary = lines.pop().expect("a summary")["summary"].clone();
    (lines, summary)
}

fn types(summary: &Value) -> BTreeMap<String, u64> {
    let types = summary["types"].as_object().expect("types");
    types
        .iter()
        .map(|(name, n)| (name.clone(), n.as_u64().unwrap()))
        .collect()
}

#[test]
fn every_recording_is_decoded_completely() {
    for (name, counts) in COUNTS {
        let (lines, summary) = json(&recording(name));
        let counted: BTreeMap<_, _> = counts.iter().map(|(t, n)| ((*t).to_owned(), *n)).collect();
        assert_eq!(types(&summary), counted, "{name}");
        let signals = counted.get("link").unwrap_or(&0);
        let shown = counted.values().sum::<u64>() - signals;
        assert_eq!(lines.len() as u64, shown, "{name}");
        for key in ["malformed_messages", "broken", "other"] {
            assert_eq!(summary[key], 0, "{name}: {key}");
        }
        let messages = summary["messages"].as_object().expect("messages");
        assert!(
            messages.keys().all(|m| !m.contains("function")),
            "{name}: {messages:?}"
        );
    }
    // The events in them, according to their README.
    let lost = |name: &str| json(&recording(name)).1["tokens_lost"].clone();
    assert_eq!(["crash3", "peer_rep", "leave3"].map(lost), [1, 1, 0]);
    let (_, burst) = json(&recording("burst"));
    assert_eq!(burst["messages"]["cpg mcast"], 3 + 4 + 1 + 40);
    let (_, lossy) = json(&recording("loss5"));
    assert_eq!(lossy["messages"]["cpg mcast"], 120);
    assert_eq!(lossy["retransmissions"], 4);
}

#[test]
fn boot_of_two_nodes_forms_three_rings() {
    let (lines, summary) = json(&small());
    assert_eq!(
        types(&summary),
        BTreeMap::from([
            ("commit".into(), 4),
            ("join".into(), 5),
            ("mcast".into(), 30),
            ("merge".into(), 4),
            ("token".into(), 92),
        ])
    );
    let rings: Vec<_> = summary["rings"]
        .as_array()
        .unwrap()
        .iter()
        .map(|ring| {
            (
                ring["ring"].as_str().unwrap(),
                ring["members"].to_string(),
                ring["formed"].as_bool().unwrap(),
            )
        })
        .collect();
    assert_eq!(
        rings,
        [
            ("1.5", "[1]".into(), true),
            ("2.5", "[2]".into(), true),
            ("1.9", "[1,2]".into(), true)
        ]
    );
    assert_eq!(summary["messages"]["sync barrier"], 4 * 4);
    let commit = lines.iter().find(|line| line["type"] == "commit").unwrap();
    assert_eq!(commit["ring"], "1.9");
    assert_eq!(commit["entries"][0]["what"], "1");
}

#[test]
fn filters_select_datagrams() {
    let shown = |args: &[&str]| {
        let output = text(&decode(args, &small()).stdout);
        let lines: Vec<_> = output
            .lines()
            .take_while(|line| !line.is_empty())
            .map(str::to_owned)
            .collect();
        lines
    };
    assert_eq!(shown(&["--type", "join,commit"]).len(), 9);
    assert_eq!(shown(&["--type", "join", "--node", "2"]).len(), 2);
    let own = shown(&["--ring", "2.5"]);
    assert_eq!(own.len(), 8);
    assert!(
        own.iter().all(|line| line.contains("from=2 ring=2.5")),
        "{own:?}"
    );
    let long = shown(&["-v", "--type", "commit"]);
    assert!(
        long.iter().any(|line| line.trim() == "high_delivered: 8"),
        "{long:?}"
    );
}

#[test]
fn invalid_or_truncated_file_is_an_error() {
    let directory = tempfile::tempdir().unwrap();
    let file = |name: &str, bytes: &[u8]| {
        let path = directory.path().join(name);
        std::fs::write(&path, bytes).unwrap();
        path
    };
    let whole = std::fs::read(small()).unwrap();
    let cases = [
        (file("empty", b""), "not a capture file"),
        (
            file("text", b"no capture at all, but words"),
            "not a pcap file",
        ),
        (file("ng", &[0x0a, 0x0d, 0x0d, 0x0a, 0, 0, 0, 0]), "pcapng"),
        (
            file("cut", &whole[..3000]),
            "frame 6: the file ends within it",
        ),
        (directory.path().join("missing"), "No such file"),
    ];
    for (path, why) in cases {
        let output = decode(&[], &path);
        let errors = text(&output.stderr);
        assert_eq!(output.status.code(), Some(1), "{errors}");
        assert!(errors.contains(why), "{errors}");
        assert!(!errors.contains("panicked"), "{errors}");
    }
}

#[test]
fn damaged_frames_never_panic() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("damaged.pcap");
    let whole = std::fs::read(small()).unwrap();
    // One bit flipped at a time, in the headers and bodies of the first frames.
    for at in (24..1200).step_by(13) {
        let mut bytes = whole.clone();
        bytes[at] ^= 1 << (at % 8);
        std::fs::write(&path, &bytes).unwrap();
        let output = decode(&["-v"], &path);
        let errors = text(&output.stderr);
        assert!(
            matches!(output.status.code(), Some(0 | 1)),
            "byte {at}: {errors}"
        );
        assert!(!errors.contains("panicked"), "byte {at}: {errors}");
    }
}

#[test]
fn closed_output_ends_program_quietly() {
    let script = format!(
        "{} decode -v {} | head -n 1",
        env!("CARGO_BIN_EXE_ringwright-lab"),
        small().display()
    );
    let output = Command::new("bash")
        .args(["-c", &format!("set -o pipefail; {script}")])
        .output()
        .unwrap();
    assert_eq!(text(&output.stderr), "");
    assert!(output.status.success());
    assert_eq!(text(&output.stdout).lines().count(), 1);
}

/// Writes a recording with changed frames; drops those for which `change` returns false. Frames are
/// numbered from 1.
fn changed(name: &str, change: impl Fn(usize, &mut Vec<u8>) -> bool) -> tempfile::NamedTempFile {
    let pcap = std::fs::read(recording(name)).unwrap();
    let (header, mut rest) = pcap.split_at(24);
    let (mut bytes, mut number) = (header.to_vec(), 0);
    while let Some(length) = rest.get(8..12) {
        let length = u32::from_le_bytes(length.try_into().unwrap());
        let (record, more) = rest.split_at(16 + usize::try_from(length).unwrap());
        let mut frame = record[16..].to_vec();
        number += 1;
        if change(number, &mut frame) {
            bytes.extend_from_slice(&record[..16]);
            bytes.extend(frame);
        }
        rest = more;
    }
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), bytes).unwrap();
    file
}

/// The summary as a terminal of 80 columns shows it, with its lines joined.
fn summary(args: &[&str], file: &Path) -> String {
    let output = text(&decode(args, file).stdout);
    let (_, summary) = output.split_once("\nSummary\n").expect("a summary");
    for line in summary.lines() {
        assert!(line.chars().count() <= 80, "{line}");
    }
    summary.replace(&format!("\n{:19}", ""), " ")
}

#[test]
fn encrypted_ring_is_shown_like_clear_one() {
    let rings = |name: &str| {
        let rings = json(&recording(name)).1["rings"].clone();
        let rings = rings.as_array().unwrap().iter();
        let ring = |ring: &Value| format!("{} {}", ring["ring"], ring["members"]);
        rings.map(ring).collect::<Vec<_>>()
    };
    assert_eq!(rings("knet_aes_boot3"), rings("knet_none_boot3"));
    assert!(rings("knet_aes_boot3").contains(&"\"1.d\" [1,2,3]".into()));
    let summary_text = summary(&["--key", &key()], &recording("knet_aes_boot3"));
    assert!(
        summary_text.contains("cipher aes256, hash sha256"),
        "{summary_text}"
    );
}

#[test]
fn summary_without_key_lists_encrypted_connections() {
    let summary_text = summary(&[], &recording("knet_aes_boot3"));
    for line in [
        "507 datagrams: use `--key FILE` with a node's /etc/corosync/authkey",
        "192.168.56.2 → 192.168.56.3: 171 of 64 to 1472 bytes",
    ] {
        assert_eq!(
            summary_text.matches(line).count(),
            1,
            "{line} in {summary_text}"
        );
    }
}

#[test]
fn wrong_key_is_reported_but_never_printed() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), b"secret".repeat(50)).unwrap();
    let path = file.path().to_str().unwrap();
    let output = decode(&["--key", path], &recording("knet_aes_boot3"));
    let errors = text(&output.stderr);
    assert_eq!(output.status.code(), Some(1));
    let why = "is not the key of this ring: it decrypts none of 507 encrypted datagrams";
    assert!(errors.contains(&format!("{path} {why}")), "{errors}");
    assert!(!(errors + &text(&output.stdout)).contains("secret"));

    std::fs::write(file.path(), b"short").unwrap();
    let output = decode(&["--key", path], &recording("knet_aes_boot3"));
    let errors = text(&output.stderr);
    assert!(
        errors.contains("the key has 5 bytes, and needs 128 to 4096"),
        "{errors}"
    );
}

#[test]
fn missing_pongs_are_shown_by_link_and_direction() {
    let summary_text = summary(&[], &recording("knet_links"));
    for line in [
        "Link 0           n1 → n2: 8 pings, no pong from 12.8 to 19.2 s; another link works\n",
        "Link 1           n1 → n2: 9 pings, no pong since 24.8 s; n2 is silent\n",
    ] {
        assert!(summary_text.contains(line), "no {line} in {summary_text}");
    }
}

#[test]
fn message_without_fragment_is_counted_as_incomplete() {
    let (_, whole) = json(&recording("knet_frag"));
    let missing = changed("knet_frag", |number, _| number != 100);
    let (_, summary) = json(missing.path());
    assert_eq!(whole["knet"]["incomplete"], 0);
    assert_eq!(summary["knet"]["incomplete"], 1);
    let mcasts = |summary: &Value| summary["types"]["mcast"].as_u64().unwrap();
    assert_eq!(mcasts(&summary), mcasts(&whole) - 1);
    assert_eq!(summary["types"]["token"], whole["types"]["token"]);
}

#[test]
fn truncated_recording_is_decoded_to_its_end() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("cut.pcap");
    let whole = std::fs::read(recording("knet_aes_boot3")).unwrap();
    std::fs::write(&path, &whole[..60_000]).unwrap();
    let output = decode(&["--key", &key()], &path);
    assert!(text(&output.stderr).contains("the file ends within it"));
    let shown = text(&output.stdout);
    assert!(
        shown.contains("commit") && shown.contains("\nSummary\n"),
        "{shown}"
    );
}

#[test]
fn unsupported_formats_are_reported() {
    // Offsets: Ethernet 14 bytes, IP 20, UDP 8, then the packet.
    let lzo = changed("knet_none_boot3", |_, frame| {
        if frame[43] == 0 {
            frame[50] = 4;
        }
        true
    });
    let output = text(&decode(&[], lzo.path()).stdout);
    let why = "compressed with lzo2, which is not supported";
    assert!(output.contains(why), "{output}");
    let sctp = changed("knet_none_boot3", |_, frame| {
        frame[23] = 132;
        true
    });
    let summary_text = summary(&[], sctp.path());
    assert!(
        summary_text.contains("knet over SCTP is not supported"),
        "{summary_text}"
    );
}

/// Wireshark and dumpcap write this format.
#[test]
fn pcapng_shows_the_same() {
    let classic = std::fs::read(small()).unwrap();
    let word = |at: usize| u32::from_le_bytes(classic[at..at + 4].try_into().unwrap());
    let block = |kind: u32, words: &[u32], data: &[u8]| {
        let mut body: Vec<u8> = words.iter().flat_map(|it| it.to_le_bytes()).collect();
        body.extend(data);
        body.resize(body.len().next_multiple_of(4), 0);
        let len = u32::try_from(body.len() + 12).unwrap().to_le_bytes();
        [&kind.to_le_bytes()[..], &len, &body, &len].concat()
    };
    let mut next = block(0x0a0d_0d0a, &[0x1a2b_3c4d, 1, u32::MAX, u32::MAX], &[]);
    next.extend(block(1, &[word(20), 0], &[]));
    let (mut at, unit) = (24, if word(0) == 0xa1b2_c3d4 { 1 } else { 1000 });
    while at < classic.len() {
        let micros = u64::from(word(at)) * 1_000_000 + u64::from(word(at + 4)) / unit;
        let [high, low] = [micros >> 32, micros & 0xffff_ffff].map(|it| u32::try_from(it).unwrap());
        let end = at + 16 + word(at + 8) as usize;
        next.extend(block(
            6,
            &[0, high, low, word(at + 8), word(at + 12)],
            &classic[at + 16..end],
        ));
        at = end;
    }
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, next).unwrap();
    assert_eq!(
        text(&decode(&[], file.path()).stdout),
        text(&decode(&[], &small()).stdout)
    );
}
