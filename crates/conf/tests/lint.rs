//! Tests every rule with the files in `data/lint/RULE`: a cluster with the fault (`fault.conf`, or
//! `fault-a.conf`, `fault-b.conf`, … for several nodes), its findings (`fault.snap`), and a similar
//! cluster without the fault (`clean*.conf`). `hosts` has the known names, as in /etc/hosts; `host`
//! the machine and its addresses; `version` the version of corosync; `fault-a.key` the key for
//! `fault-a.conf`, and `mode` its permission bits. `section-in-logger` has no directory:
//! `src/store.rs` tests it.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::fs;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use ringwright_conf::lint::{
    ClusterConfigs, CorosyncVersion, Finding, KeyFile, LocalHost, RULES, Rule, fix, lint, rule,
};
use ringwright_conf::{Severity, parse};

use crate::recorded::compare;

fn data() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data")
}

fn rules() -> impl Iterator<Item = &'static Rule> {
    RULES.iter().copied().flatten()
}

/// Returns the configurations in a directory whose names start with `start`, in order.
fn files(folder: &Path, start: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap_or_else(|e| panic!("{}: {e}", folder.display()));
    let mut files: Vec<PathBuf> = entries
        .map(|entry| entry.expect("an entry").path())
        .collect();
    files.retain(|path| {
        let name = path.file_name().expect("a file").to_string_lossy();
        name.starts_with(start) && name.ends_with(".conf")
    });
    files.sort();
    files
}

/// Returns the cluster of these files, with the machine and names from their directory.
fn cluster(files: &[PathBuf]) -> ClusterConfigs {
    let parsed = files.iter().map(|path| {
        let name = path.file_name().expect("a file").to_string_lossy();
        parse(&name, fs::read(path).expect("a readable case"))
    });
    let mut cluster = ClusterConfigs::new(parsed);
    let folder = files.first().and_then(|file| file.parent()).expect("files");
    if let Ok(hosts) = fs::read_to_string(folder.join("hosts")) {
        cluster = cluster.with_names(|name| {
            let lines = hosts.lines().filter_map(|line| line.split_once(' '));
            lines
                .filter(|(_, known)| *known == name)
                .map(|(ip, _)| ip.parse().expect(ip))
                .collect()
        });
    }
    if let Ok(version) = fs::read_to_string(folder.join("version")) {
        cluster = cluster.for_version(version.trim().parse().expect("a version"));
    }
    cluster = cluster.with_keys(files.iter().map(|file| key_file(file)).collect());
    if let Ok(host) = fs::read_to_string(folder.join("host")) {
        let mut words = host.split_whitespace();
        let name = words.next().expect("a name").to_owned();
        let (missing_dirs, addresses): (Vec<_>, Vec<_>) =
            words.partition(|word| word.starts_with('/'));
        let missing_dirs = missing_dirs.into_iter().map(str::to_owned).collect();
        let addresses = addresses
            .into_iter()
            .map(|ip| ip.parse().expect(ip))
            .collect();
        cluster = cluster.on_host(LocalHost {
            name,
            addresses,
            missing_dirs,
        });
    }
    cluster
}

/// Returns the key next to a file, if there is one.
fn key_file(file: &Path) -> Option<KeyFile> {
    let bytes = fs::read(file.with_extension("key")).ok()?;
    let mode = fs::read_to_string(file.with_file_name("mode"));
    let mode = mode.map_or(0o400, |mode| {
        u32::from_str_radix(mode.trim(), 8).expect("octal")
    });
    let number = |sum: u64, byte: &u8| sum << 8 | u64::from(*byte);
    Some(KeyFile {
        hash: Some(bytes.iter().take(4).fold(0, number) << 32),
        bytes: bytes.len() as u64,
        mode,
    })
}

/// Formats a finding with its locations.
fn show(cluster: &ClusterConfigs, finding: &Finding) -> String {
    let (rule, severity) = (finding.rule.name, finding.rule.severity);
    let mut text = format!("{severity}[{rule}]: {}\n", finding.message);
    for place in &finding.places {
        let document = &cluster.files()[place.file].document;
        let at = document.text(place.span);
        let (line, column) = (place.span.line, place.span.column);
        let label = if place.text.is_empty() {
            String::new()
        } else {
            format!(" {}", place.text)
        };
        writeln!(text, "  {}:{line}:{column} `{at}`{label}", document.name()).expect("a string");
    }
    if let Some(help) = &finding.help {
        writeln!(text, "  help: {help}").expect("a string");
    }
    text
}

fn found_by(rule: &Rule, cluster: &ClusterConfigs) -> String {
    let findings = lint(cluster);
    let own = findings.iter().filter(|found| found.rule.name == rule.name);
    own.map(|found| show(cluster, found)).collect()
}

#[test]
fn every_rule_finds_its_fault_and_nothing_else() {
    for rule in rules().filter(|rule| rule.name != "section-in-logger") {
        let folder = data().join("lint").join(rule.name);
        let found = found_by(rule, &cluster(&files(&folder, "fault")));
        assert_ne!(found, "", "{} does not find its fault", rule.name);
        compare(&folder.join("fault.snap"), &found);
        let clean = found_by(rule, &cluster(&files(&folder, "clean")));
        assert_eq!(clean, "", "{} finds a fault that is not there", rule.name);
    }
}

#[test]
fn every_case_belongs_to_a_rule() {
    let names: BTreeSet<_> = rules().map(|rule| rule.name.to_owned()).collect();
    assert_eq!(names.len(), rules().count(), "every name is there once");
    let entries = fs::read_dir(data().join("lint")).expect("the cases");
    for path in entries.map(|entry| entry.expect("an entry").path()) {
        let name = path.file_name().expect("a name").to_string_lossy();
        assert!(
            !path.is_dir() || names.contains(&*name),
            "{name} is no rule"
        );
    }
}

#[test]
fn a_healthy_configuration_has_no_finding() {
    let cluster = cluster(&[data().join("lint/healthy.conf")]);
    let found: Vec<_> = lint(&cluster).iter().map(|f| show(&cluster, f)).collect();
    assert_eq!(found, Vec::<String>::new());
}

#[test]
fn the_reported_file_has_the_recorded_findings() {
    for name in ["report", "report-primary"] {
        let cluster = cluster(&[data().join(format!("{name}.conf"))]);
        let found: String = lint(&cluster).iter().map(|f| show(&cluster, f)).collect();
        compare(&data().join(format!("lint/{name}.snap")), &found);
    }
}

#[test]
fn the_reported_files_differ_in_one_typo() {
    let files = ["report-primary.conf", "report-terciary.conf"].map(|name| data().join(name));
    let cluster = cluster(&files);
    let found: String = lint(&cluster).iter().map(|f| show(&cluster, f)).collect();
    compare(&data().join("lint/report-both.snap"), &found);
}

/// Every parser code must have a rule with the same name, and at least the same severity.
#[test]
fn every_code_of_the_parser_is_a_rule() {
    let folders = fs::read_dir(data().join("lint")).expect("the cases");
    let folders = folders.map(|entry| entry.expect("an entry").path());
    let cases = folders
        .filter(|path| path.is_dir())
        .flat_map(|folder| files(&folder, ""));
    let mut seen = BTreeSet::new();
    for path in cases.chain(files(&data(), "")) {
        for found in parse("case", fs::read(path).expect("a readable case")).diagnostics {
            let rule = rule(found.code).unwrap_or_else(|| panic!("{} is no rule", found.code));
            // A rule is about all nodes: it is an error even if only some of them do not start.
            assert!(
                rule.severity <= found.severity,
                "{} is a {}",
                rule.name,
                found.severity
            );
            let since_3 = found.since >= CorosyncVersion([3, 0, 0]);
            assert!(
                !rule.concerns.starts_with("corosync 3, ") || since_3,
                "{} is told of corosync 2, too: {found}",
                rule.name
            );
            seen.insert(found.code);
        }
    }
    assert!(seen.len() >= 45, "most codes are seen: {}", seen.len());
}

#[test]
fn every_rule_documents_itself() {
    for rule in rules() {
        for text in [rule.summary, rule.explanation, rule.remedy, rule.concerns] {
            assert!(!text.is_empty() && text.trim() == text, "{}", rule.name);
            assert!(!text.contains("  "), "{}: blanks in {text}", rule.name);
        }
        let kebab = |b: u8| b.is_ascii_lowercase() || b == b'-';
        assert!(rule.name.bytes().all(kebab), "{}", rule.name);
        assert!(rule.explanation.ends_with(['.', ')']), "{}", rule.name);
    }
}

#[test]
fn fixes_resolve_their_findings_and_nothing_else() {
    let mut fixable = 0;
    for rule in rules().filter(|rule| rule.is_fixable()) {
        fixable += 1;
        let folder = data().join("lint").join(rule.name);
        let mut fixes = 0;
        for path in files(&folder, "fault") {
            let bytes = fs::read(&path).expect("a readable case");
            let key = key_file(&path);
            let outcome = fix("fixed.conf", &bytes, key, |found| found.name == rule.name);
            if outcome.findings.is_empty() {
                assert_eq!(outcome.bytes, bytes);
                continue;
            }
            fixes += 1;
            let again = ClusterConfigs::new([parse("fixed.conf", outcome.bytes.clone())]);
            assert_eq!(found_by(rule, &again), "", "{}", rule.name);
            let text = String::from_utf8(outcome.bytes).expect("text");
            compare(&folder.join("fixed.snap"), &text);
        }
        assert!(fixes > 0, "{} fixes nothing", rule.name);
    }
    assert!(fixable >= 4, "there are fixes");
}

#[test]
fn fixing_the_reported_file_removes_four_pieces() {
    let bytes = fs::read(data().join("report.conf")).expect("the report");
    let fixed = fix("report.conf", &bytes, None, |rule| {
        rule.name != "ringnumber"
    });
    let rules: Vec<_> = fixed.findings.iter().map(|found| found.rule.name).collect();
    assert_eq!(
        rules,
        ["two-node", "bindnetaddr", "broadcast", "dead-section"]
    );
    let before = String::from_utf8(bytes).expect("text");
    let after = String::from_utf8(fixed.bytes).expect("text");
    let mut kept = after.split_inclusive('\n').peekable();
    let removed: Vec<_> = before
        .split_inclusive('\n')
        .filter(|line| kept.next_if(|next| next == line).is_none())
        .map(str::trim)
        .collect();
    assert_eq!(kept.next(), None, "nothing was added");
    let bindnetaddr = "bindnetaddr: \"direccion del propio nodo\"";
    let service = ["service {", "name: pacemaker", "ver: 1", "}"];
    let expected = [
        &[bindnetaddr, "broadcast: yes", "two_node: 1"],
        service.as_slice(),
    ]
    .concat();
    assert_eq!(removed, expected);
}

#[test]
fn a_fix_can_be_declined() {
    let bytes = fs::read(data().join("report.conf")).expect("the report");
    assert_eq!(fix("report.conf", &bytes, None, |_| false).bytes, bytes);
}

#[test]
fn fixes_remove_all_lines_of_a_key() {
    let file = "totem {\r\nversion: 2\r\ntransport: udpu\r\n}\r\nnodelist {\r\nnode {\r\nring0_addr: 10.0.0.1\r\n}\r\n\
                node {\r\nring0_addr: 10.0.0.2\r\n}\r\nnode {\r\nring0_addr: 10.0.0.3\r\n}\r\n}\r\n\
                quorum {\r\nprovider: corosync_votequorum\r\ntwo_node: 1\r\n}\r\nquorum {\r\ntwo_node : 1\r\n}";
    let fixed = fix("fixed.conf", file.as_bytes(), None, |_| true);
    assert_eq!(fixed.findings.len(), 1, "one fix takes them all");
    let expected = file
        .replace("two_node: 1\r\n", "")
        .replace("two_node : 1\r\n", "");
    assert_eq!(String::from_utf8(fixed.bytes).expect("text"), expected);
}

#[test]
fn a_key_missing_on_one_node_is_reported() {
    let text = fs::read(data().join("lint/key-missing/fault.conf")).expect("a case");
    let names = ["n1.conf", "n2.conf", "n3.conf"];
    let found = |with: [bool; 3]| -> Vec<String> {
        let key = KeyFile {
            hash: Some(1),
            bytes: 256,
            mode: 0o400,
        };
        let files = names.map(|name| parse(name, text.clone()));
        let cluster =
            ClusterConfigs::new(files).with_keys(with.map(|with| with.then_some(key)).into());
        let findings = lint(&cluster);
        let missing = findings
            .iter()
            .filter(|found| found.rule.name == "key-missing");
        let files = missing.flat_map(|found| found.places.iter().map(|place| place.file));
        files.map(|file| names[file].to_owned()).collect()
    };
    assert_eq!(found([true, true, false]), ["n3.conf"]);
    assert_eq!(found([true, true, true]), Vec::<String>::new());
    // A single key may be this machine's, next to copies of the other files.
    assert_eq!(found([true, false, false]), Vec::<String>::new());
}

/// With `auto_tie_breaker`, corosync itself disables `two_node`, unless the tie breaker's node is
/// invalid.
#[test]
fn two_node_with_a_tie_breaker_is_reported_as_in_corosync() {
    let found = |keys: &str| -> Vec<&str> {
        let nodes: String = (1..=3).fold(String::new(), |mut text, id| {
            write!(text, "node {{\nring0_addr: 10.0.0.{id}\n}}\n").expect("a string");
            text
        });
        let file = format!(
            "totem {{\nversion: 2\ntransport: udpu\n}}\nnodelist {{\n{nodes}}}\n\
             quorum {{\nprovider: corosync_votequorum\ntwo_node: 1\n{keys}\n}}\n"
        );
        let found = lint(&ClusterConfigs::new([parse("f", file)]));
        let names = found.iter().map(|found| found.rule.name);
        names
            .filter(|name| name.starts_with("two-node") || *name == "quorum-option")
            .collect()
    };
    assert_eq!(found(""), ["two-node"]);
    assert_eq!(found("auto_tie_breaker: 1"), ["quorum-option"]);
    assert_eq!(found("two_node_semantics: corosync"), ["two-node"]);
    let both = "two_node_semantics: corosync\nauto_tie_breaker: 1";
    assert_eq!(found(both), ["quorum-option"]);
    let unreadable = "auto_tie_breaker: 1\nauto_tie_breaker_node: foo";
    assert_eq!(found(unreadable), ["two-node", "quorum-option"]);
    assert_eq!(found("wait_for_all: 0"), ["two-node", "two-node-start"]);
}

#[test]
fn each_name_is_looked_up_once() {
    let file = |name| {
        parse(
            name,
            "nodelist {\nnode {\nring0_addr: alpha\n}\nnode {\nring0_addr: 10.0.0.1\n}\n}\n",
        )
    };
    let mut asked = Vec::new();
    let _ = ClusterConfigs::new([file("a"), file("b")]).with_names(|name| {
        asked.push(name.to_owned());
        Vec::<IpAddr>::new()
    });
    assert_eq!(asked, ["alpha"]);
}

#[test]
fn this_machine_must_be_listed() {
    let file = "nodelist {\nnode {\nname: alpha\nring0_addr: 10.0.0.1\n}\n}\n";
    let found = |name: &str, ip: &str| -> Vec<&str> {
        let host = LocalHost {
            name: name.into(),
            addresses: vec!["127.0.0.1".parse().expect("ip"), ip.parse().expect("ip")],
            missing_dirs: Vec::new(),
        };
        let found = lint(&ClusterConfigs::new([parse("f", file)]).on_host(host));
        let names = found.iter().map(|found| found.rule.name);
        names
            .filter(|name| ["not-listed", "address-not-here"].contains(name))
            .collect()
    };
    assert_eq!(found("alpha.lan", "10.0.0.1"), Vec::<&str>::new());
    assert_eq!(found("beta", "10.0.0.1"), Vec::<&str>::new());
    assert_eq!(found("beta", "10.0.0.2"), ["not-listed"]);
    assert_eq!(found("alpha", "10.0.0.2"), ["address-not-here"]);
}

#[test]
fn bindnetaddr_does_not_identify_the_node() {
    let found = |address: &str| {
        let file = format!(
            "totem {{\nversion: 2\ntransport: udpu\ninterface {{\nbindnetaddr: {address}\n}}\n}}\n\
             nodelist {{\nnode {{\nring0_addr: 10.0.0.1\n}}\n}}\n"
        );
        let found = lint(&ClusterConfigs::new([parse("f", file)]));
        assert!(
            found
                .iter()
                .all(|found| found.rule.severity != Severity::Error)
        );
        let mut own = found
            .into_iter()
            .filter(|found| found.rule.name == "bindnetaddr");
        own.next().expect("it has no effect").help
    };
    let help = found("10.0.0.9").expect("a word on the address");
    assert!(
        help.starts_with("10.0.0.9 is not in the nodelist"),
        "{help}"
    );
    for fine in ["10.0.0.1", "10.0.0.0", "192.168.1.9"] {
        assert_eq!(found(fine), None, "{fine}");
    }
}

#[test]
fn one_line_sections_are_not_reported_as_missing() {
    let sections = [
        "totem {\nversion: 2\n}\n",
        "nodelist {\nnode {\nring0_addr: 10.0.0.1\nnodeid: 1\n}\nnode {\nring0_addr: 10.0.0.2\nnodeid: 2\n}\n}\n",
        "quorum {\nprovider: corosync_votequorum\ntwo_node: 1\n}\n",
    ];
    for section in sections {
        let one_line = section.trim_end().replace('\n', " ") + "\n";
        let file = sections.concat().replace(section, &one_line);
        let found = lint(&ClusterConfigs::new([parse("f", file)]));
        let errors = found
            .iter()
            .filter(|found| found.rule.severity == Severity::Error);
        let errors: Vec<_> = errors.map(|found| found.rule.name).collect();
        assert_eq!(errors, ["text-after-brace"], "{one_line}");
        assert!(found.iter().all(|found| found.rule.name != "no-quorum"));
    }
}

#[test]
fn a_byte_order_mark_is_one_fixable_finding() {
    let healthy = fs::read(data().join("lint/healthy.conf")).expect("a case");
    let marked = [b"\xef\xbb\xbf".as_slice(), &healthy].concat();
    let found = lint(&ClusterConfigs::new([parse("f", marked.clone())]));
    let names: Vec<_> = found.iter().map(|found| found.rule.name).collect();
    assert_eq!(names, ["byte-order-mark"]);
    assert_eq!(fix("f", &marked, None, |_| true).bytes, healthy);
}

#[test]
fn severities_are_ordered_from_the_worst() {
    assert!(Severity::Error < Severity::Warning && Severity::Warning < Severity::Info);
}

#[test]
fn the_least_common_value_is_reported_first() {
    let file = |name: &str, port: u16| {
        let text = format!("totem {{\ninterface {{\nmcastport: {port}\n}}\n}}\n");
        parse(name, text)
    };
    let cluster = ClusterConfigs::new([file("a", 5406), file("b", 5405), file("c", 5405)]);
    let found = lint(&cluster);
    let differs = found.iter().find(|found| found.rule.name == "port-differs");
    let differs = differs.expect("a finding");
    assert_eq!(differs.place().file, 0);
    assert_eq!(
        differs.message,
        "`mcastport` differs: 5406 in a, 5405 in b and c"
    );
}

#[test]
fn findings_match_the_version() {
    let rules = |conf: &str, version: Option<&str>| -> Vec<&str> {
        let mut cluster = ClusterConfigs::new([parse("a.conf", conf)]);
        if let Some(version) = version {
            cluster = cluster.for_version(version.parse().expect("a version"));
        }
        let asked = [
            "unencrypted",
            "udpu",
            "interface-loss",
            "interface-abort",
            "token-short",
        ];
        let found = lint(&cluster).into_iter().map(|found| found.rule.name);
        found.filter(|name| asked.contains(name)).collect()
    };
    let with = |totem: &str| {
        let mut text = format!("totem {{\nversion: 2\ntransport: udpu\n{totem}}}\nnodelist {{\n");
        for node in 1..=3 {
            writeln!(
                text,
                "node {{\nring0_addr: 192.168.9.{node}\nnodeid: {node}\n}}"
            )
            .expect("a string");
        }
        text + "}\n"
    };
    let plain = with("");
    assert_eq!(
        rules(&plain, None),
        ["unencrypted", "interface-loss", "udpu"]
    );
    assert_eq!(rules(&plain, Some("3.1.7")), ["unencrypted", "udpu"]);
    assert_eq!(rules(&plain, Some("2.4.5")), ["token-short"]);
    assert_eq!(
        rules(&plain, Some("2.4.3")),
        ["interface-abort", "token-short"]
    );
    assert_eq!(
        rules(&with("token: 5000\n"), Some("2.3.3")),
        ["interface-abort"]
    );
    let off = with("token: 5000\nsecauth: off\n");
    assert_eq!(rules(&off, Some("2.4.5")), ["unencrypted"]);
}

/// Files for corosync 2 as in SUSE's documentation and its manual page: encryption without knet,
/// multicast without a nodelist.
#[test]
fn corosync_3_findings_do_not_apply_to_corosync_2() {
    let found = |conf: &str, version: &str| -> Vec<&str> {
        let cluster = ClusterConfigs::new([parse("a.conf", conf)]);
        let found = lint(&cluster.for_version(version.parse().expect("a version")));
        let names = found.iter().map(|found| found.rule.name);
        names.collect()
    };
    let interface = "interface {\nringnumber: 0\nmcastport: 5405\n}\n";
    let quorum = "quorum {\nprovider: corosync_votequorum\nexpected_votes: 2\n}\n# fencing: yes\n";
    let node = |id| format!("node {{\nring0_addr: 10.0.0.{id}\nring1_addr: 10.0.1.{id}\n}}\n");
    let encrypted = format!(
        "totem {{\nversion: 2\ntoken: 5000\nsecauth: on\ntransport: udpu\nrrp_mode: passive\n{interface}}}\n\
         nodelist {{\n{}{}{}}}\nquorum {{\nprovider: corosync_votequorum\n}}\n# fencing: yes\n",
        node(1),
        node(2),
        node(3)
    );
    assert_eq!(found(&encrypted, "2.4.5"), Vec::<&str>::new());
    let refused = found(&encrypted, "3.1.7");
    for rule in ["crypto-needs-knet", "too-many-links", "dead-key"] {
        assert!(refused.contains(&rule), "{rule}: {refused:?}");
    }
    let multicast =
        format!("totem {{\nversion: 2\ntoken: 5000\ncrypto_cipher: 3des\n{interface}}}\n{quorum}");
    assert_eq!(found(&multicast, "2.4.3"), Vec::<&str>::new());
    let refused = found(&multicast, "3.1.7");
    for rule in ["no-nodelist", "ringnumber", "wrong-value"] {
        assert!(refused.contains(&rule), "{rule}: {refused:?}");
    }
}

#[test]
fn versions_are_two_or_three_numbers() {
    for (text, version) in [("2.4.3", [2, 4, 3]), ("3.1", [3, 1, 0]), ("3", [3, 0, 0])] {
        assert_eq!(text.parse(), Ok(CorosyncVersion(version)));
    }
    for wrong in ["", "2.", "2.4.3.1", "v2", "1.4", "2.x", "-2", "99999"] {
        assert!(wrong.parse::<CorosyncVersion>().is_err(), "{wrong}");
    }
}
