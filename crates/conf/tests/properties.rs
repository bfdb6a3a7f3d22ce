//! Arbitrary input is printed back unchanged and parsed without a panic, and all findings are
//! inside the file.

use proptest::prelude::*;
use ringwright_conf::lint::{ClusterConfigs, KeyFile, LocalHost, fix, lint};
use ringwright_conf::{Document, LineKind, Severity, parse};

/// Generates typical lines with words that are significant to the parser.
fn line() -> impl Strategy<Value = Vec<u8>> {
    let words = [
        "totem {",
        "nodelist {",
        "node {",
        "interface {",
        "member {",
        "quorum {",
        "device {",
        "logging {",
        "logger_subsys {",
        "logging_daemon {",
        "uidgid {",
        "service {",
        "}",
        "}",
        "}",
        "version: 2",
        "transport: udpu",
        "transport: udp",
        "token: 20",
        "linknumber: 9",
        "ttl: 3",
        "ring0_addr: 10.0.0.1",
        "ring1_addr: ::1",
        "nodeid: 1",
        "nodeid: x",
        "memberaddr: 1.2.3.4",
        "two_node: 1",
        "provider: corosync_votequorum",
        "model: net",
        "votes: 4294967295",
        "expected_votes: 1",
        "subsys: A",
        "name: corosync",
        "debug: maybe",
        "uid: root",
        "cluster_name: ü",
        "\u{a0}nodeid: 1",
        "n\u{43e}deid: 1",
        "nodeid\u{ff1a} 1",
        "name: \"a\u{200b}\"",
        "}\u{a0}",
        "totem\u{a0}{",
        "ringnumber: 1",
        "last_man_standing: 1",
        "mcastaddr: 1.1.1.1",
        "bindnetaddr: 10.0.0.9",
        "broadcast: yes",
        "ring0_addr: s10.0.0.1",
        "ring0_addr: alpha",
        "token: 1000",
        "secauth: on",
        "# note",
        "",
        "word",
        ": x",
        "a { b: 1 }",
        "} x",
    ];
    prop_oneof![
        8 => prop::sample::select(words.to_vec()).prop_map(|word| word.as_bytes().to_vec()),
        1 => prop::collection::vec(any::<u8>(), 0..40),
        1 => (500usize..520).prop_map(|bytes| vec![b'#'; bytes]),
    ]
}

fn file() -> impl Strategy<Value = Vec<u8>> {
    let newline = prop::sample::select(vec!["\n", "\r\n", "\r", " \t\n"]);
    let lines = prop::collection::vec((line(), newline), 0..60);
    let joined = lines.prop_map(|lines| {
        let bytes = lines
            .into_iter()
            .flat_map(|(line, newline)| [line, newline.as_bytes().to_vec()].concat());
        bytes.collect::<Vec<u8>>()
    });
    prop_oneof![3 => joined, 1 => prop::collection::vec(any::<u8>(), 0..300)]
}

/// Generates a section with some of these lines.
fn section(name: &'static str, lines: &'static [&'static str]) -> impl Strategy<Value = String> {
    let some = prop::sample::subsequence(lines, 0..=lines.len()).prop_shuffle();
    some.prop_map(move |lines| format!("{name} {{\n{}\n}}\n", lines.join("\n")))
}

/// Generates files that corosync could read, with many ineffective keys.
fn config() -> impl Strategy<Value = Vec<u8>> {
    let interface = "interface {\nbroadcast: yes\nbindnetaddr: 10.0.0.0\n}";
    let totem = &[
        "version: 2",
        "transport: udpu",
        "transport: knet",
        "crypto_cipher: none",
        "token: 900",
        "transport: udp",
        "cluster_name: c",
        "interface {\nlinknumber: 1\nbroadcast: yes\n}",
        "interface {\nbindnetaddr: 10.0.0.9\n}",
        "interface {\nringnumber: 0\nmcastport: 5407\n}",
        "interface {\nringnumber: 1\nmcastport: 5409\n}",
        "t\u{43e}ken: 5000",
    ];
    let quorum = &[
        "provider: corosync_votequorum",
        "two_node: 1",
        "two_node: 0",
        "two_node: 2",
        "auto_tie_breaker: 1",
        "wait_for_all: 1",
        "two_node_semantics: corosync",
        "expected_votes: 2",
    ];
    let node = section(
        "node",
        &[
            "ring0_addr: 10.0.0.1",
            "name: a",
            "nodeid: 1",
            "service {\n}",
        ],
    );
    let nodelist = prop::collection::vec(node, 0..4)
        .prop_map(|nodes| format!("nodelist {{\n{}}}\n", nodes.concat()));
    let piece = prop_oneof![
        section("totem", totem),
        Just(format!("totem {{\n{interface}\n}}\n")),
        nodelist,
        section("quorum", quorum),
        section("service", &["name: pacemaker", "aisexec {\n}"]),
        Just("# service {\n".to_owned()),
    ];
    prop::collection::vec(piece, 0..8).prop_map(|pieces| pieces.concat().into_bytes())
}

proptest! {
    #[test]
    fn a_document_prints_back_unchanged(bytes in file(), last in line()) {
        let bytes = [bytes, last].concat();
        let (document, _) = Document::parse("any", bytes.clone());
        prop_assert_eq!(document.to_bytes(), bytes);
    }

    #[test]
    fn spans_are_inside_their_lines(bytes in file()) {
        let (document, _) = Document::parse("any", bytes.clone());
        for line in document.lines() {
            let inside = match line.kind {
                LineKind::Open { name, .. } => vec![name],
                LineKind::Pair { key, value } => vec![key, value],
                _ => vec![],
            };
            for span in inside {
                prop_assert!(line.span.start <= span.start && span.end <= line.span.end);
                prop_assert_eq!(span.line, line.span.line);
            }
        }
    }

    #[test]
    fn any_input_is_parsed_without_a_panic(bytes in file()) {
        let parsed = parse("any", bytes.clone());
        for found in &parsed.diagnostics {
            prop_assert!(found.span.end <= bytes.len().max(found.span.start));
            prop_assert!(!found.message.is_empty());
        }
        prop_assert!(parsed.diagnostics.is_sorted_by_key(|found| found.span.start));
    }

    #[test]
    fn any_input_is_linted_without_a_panic(
        files in prop::collection::vec(prop_oneof![file(), config()], 0..4),
        asked in any::<bool>(),
    ) {
        let parsed = files.iter().map(|bytes| parse("any", bytes.clone()));
        let mut cluster = ClusterConfigs::new(parsed);
        if asked {
            let host = LocalHost { name: "alpha".into(), addresses: vec!["10.0.0.9".parse().expect("ip")], missing_dirs: Vec::new() };
            cluster = cluster.with_names(|_| vec!["127.0.1.1".parse().expect("ip")]).on_host(host);
        }
        for found in lint(&cluster) {
            prop_assert!(!found.places.is_empty());
            for place in &found.places {
                prop_assert!(place.span.end <= files[place.file].len());
            }
        }
    }

    #[test]
    fn fixing_is_idempotent_and_adds_no_error(
        bytes in prop_oneof![file(), config()],
        has_key in any::<bool>(),
    ) {
        let key = has_key.then_some(KeyFile { hash: Some(7), bytes: 256, mode: 0o400 });
        let once = fix("any", &bytes, key, |_| true);
        let twice = fix("any", &once.bytes, key, |_| true);
        prop_assert_eq!(&twice.bytes, &once.bytes);
        prop_assert!(twice.findings.is_empty());
        let errors = |bytes: &[u8]| {
            let found = lint(&ClusterConfigs::new([parse("any", bytes)]));
            let errors = found.iter().filter(|found| found.rule.severity == Severity::Error);
            errors.count()
        };
        prop_assert!(errors(&once.bytes) <= errors(&bytes));
    }

    #[test]
    fn fixing_only_removes_dead_sections(
        mut rest in prop_oneof![file(), config()],
    ) {
        if rest.last().is_some_and(|&last| last != b'\n') {
            rest.push(b'\n');
        }
        let dead = b"aisexec {\nuser: root\n}\n".to_vec();
        prop_assume!(Document::parse("any", rest.clone()).0.is_balanced());
        let with = fix("any", &[dead, rest.clone()].concat(), None, |rule| rule.name == "dead-section");
        let without = fix("any", &rest, None, |rule| rule.name == "dead-section");
        prop_assert_eq!(with.bytes, without.bytes);
        prop_assert_eq!(with.findings.len(), without.findings.len() + 1);
    }
}

/// Sections can nest to any depth, which must not slow down parsing.
#[test]
fn deep_nesting_is_parsed_in_one_pass() {
    let (depth, pairs) = (100_000, 100_000);
    let file = [
        "nodelist {\nnode {\n".into(),
        "a {\n".repeat(depth),
        "b: 1\n".repeat(pairs),
        "}\n".repeat(depth + 2),
    ]
    .concat();
    assert_eq!(
        fix("deep", file.as_bytes(), None, |_| true).bytes,
        file.as_bytes()
    );
    let parsed = parse("deep", file);
    assert!(parsed.document.is_balanced());
    let too_long = parsed
        .diagnostics
        .iter()
        .filter(|found| found.code == "name-too-long")
        .count();
    assert_eq!(
        too_long, 1,
        "the first section too deep is refused with all that is in it"
    );
}
