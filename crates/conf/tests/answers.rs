//! Tests the checker on reduced versions of files that users have asked about, each with the
//! findings that answer the question. Whether corosync starts with each file was observed with
//! corosync 3.1.7 and corosync-qdevice 3.0.3.

use ringwright_conf::lint::{ClusterConfigs, Finding, fix, lint};
use ringwright_conf::{Severity, parse};

const QUORUM: &str = "provider: corosync_votequorum\n";

/// Returns a knet configuration with these keys in its sections, and one node per text.
fn file(totem: &str, quorum: &str, nodes: &[&str]) -> String {
    let nodes = nodes.iter().enumerate().map(|(index, keys)| {
        let id = index + 1;
        format!("node {{\nnodeid: {id}\n{keys}\n}}\n")
    });
    let nodes: String = nodes.collect();
    format!(
        "totem {{\nversion: 2\ncluster_name: blue\n{totem}}}\nquorum {{\n{quorum}}}\nnodelist {{\n{nodes}}}\n"
    )
}

/// Three nodes on one link.
const THREE: &[&str] = &[
    "name: n1\nring0_addr: 10.0.0.11",
    "name: n2\nring0_addr: 10.0.0.12",
    "name: n3\nring0_addr: 10.0.0.13",
];

/// Returns the errors and warnings for the files of a cluster, without those that all of these
/// files have.
fn findings(files: &[&str]) -> Vec<Finding> {
    let names = ["a.conf", "b.conf", "c.conf"];
    let parsed = files
        .iter()
        .zip(names)
        .map(|(text, name)| parse(name, *text));
    let mut found = lint(&ClusterConfigs::new(parsed));
    found.retain(|found| {
        let everywhere = ["unencrypted", "even-votes"].contains(&found.rule.name);
        found.rule.severity < Severity::Info && !everywhere
    });
    found
}

/// Returns the findings as `severity rule line`.
fn summaries(files: &[&str]) -> Vec<String> {
    let lines = findings(files).into_iter().map(|found| {
        let (severity, line) = (found.rule.severity, found.place().span.line);
        format!("{severity} {} {line}", found.rule.name)
    });
    lines.collect()
}

/// Returns the message and remedy of the only finding.
fn answer(files: &[&str]) -> String {
    let found = findings(files);
    assert_eq!(found.len(), 1, "{found:?}");
    let remedy = found[0].help.as_deref().unwrap_or(found[0].rule.remedy);
    format!("{}; {remedy}", found[0].message)
}

const FINE: [&str; 0] = [];

#[test]
fn links_may_have_any_numbers() {
    let links = |keys: &[&str]| {
        let nodes: Vec<String> = (1..=2)
            .map(|node| {
                let keys = keys.iter().zip(0..);
                let addresses = keys.map(|(key, net)| format!("{key}: 10.0.{net}.{node}\n"));
                format!("name: n{node}\n{}", addresses.collect::<String>())
            })
            .collect();
        let nodes: Vec<&str> = nodes.iter().map(String::as_str).collect();
        summaries(&[&file("", QUORUM, &nodes)])
    };
    assert_eq!(links(&["ring1_addr"]), FINE);
    assert_eq!(links(&["ring7_addr"]), FINE);
    assert_eq!(links(&["ring0_addr", "ring2_addr"]), FINE);
    assert_eq!(links(&["ring1_addr", "ring2_addr"]), FINE);
}

#[test]
fn nodes_on_different_links_do_not_start() {
    let nodes = [
        "name: n1\nring0_addr: 10.0.0.11\nring1_addr: 10.0.1.11",
        "name: n2\nring0_addr: 10.0.0.12\nring2_addr: 10.0.1.12",
    ];
    assert_eq!(
        summaries(&[&file("", QUORUM, &nodes)]),
        ["error links-differ 9", "error links-differ 15"]
    );
    let nodes = ["name: n1\nring1_addr: 10.0.0.11", "ring1_addr: 10.0.0.12"];
    let found = summaries(&[&file("", QUORUM, &nodes)]);
    assert_eq!(found, ["error node-without-name 14"]);
}

#[test]
fn an_address_may_name_its_interface() {
    let nodes = ["ring0_addr: fe80::11%eth0", "ring0_addr: fe80::12%eth0"];
    assert_eq!(summaries(&[&file("", QUORUM, &nodes)]), FINE);
    for wrong in ["fd00::11%eth0", "10.0.0.11%eth0"] {
        let node = format!("ring0_addr: {wrong}");
        let found = summaries(&[&file("", QUORUM, &[&node])]);
        assert_eq!(found, ["error address-unparsable 11"], "{wrong}");
    }
}

#[test]
fn a_cluster_of_one_machine_runs() {
    let one = |address: &str| {
        let node = format!("name: n1\nring0_addr: {address}");
        summaries(&[&file(
            "",
            "provider: corosync_votequorum\ntwo_node: 1\n",
            &[&node],
        )])
    };
    assert_eq!(one("127.0.0.1"), ["warning loopback-only 9"]);
    assert_eq!(one("10.0.2.15"), FINE);
}

#[test]
fn names_from_the_hosts_file_may_end_in_a_number() {
    let nodes = ["ring0_addr: db.1", "ring0_addr: db.2"];
    assert_eq!(summaries(&[&file("", QUORUM, &nodes)]), FINE);
}

#[test]
fn the_node_with_the_older_file_exits() {
    let file = |version: &str| file(version, QUORUM, THREE);
    let (old, new) = (file("config_version: 2\n"), file("config_version: 10\n"));
    let answer = answer(&[&new, &old, &new]);
    assert!(
        answer.starts_with("`config_version` is 2 in b.conf and 10 in "),
        "{answer}"
    );
    assert!(
        answer.contains("exits as soon as it meets the others"),
        "{answer}"
    );
    // A file without a version is not compared.
    assert_eq!(summaries(&[&new, &file("")]), FINE);
}

#[test]
fn links_in_the_same_network_are_reported() {
    let nodes = |second: &str| {
        let node = |id| format!("name: n{id}\nring0_addr: 10.0.0.{id}\nring1_addr: {second}{id}");
        let nodes = [node(11), node(12), node(13)];
        file("", QUORUM, &nodes.each_ref().map(String::as_str))
    };
    let found = answer(&[&nodes("10.0.0.1")]);
    assert!(
        found.starts_with(
            "links 0 and 1 of every node are in one network: one broken cable interrupts both"
        ),
        "{found}"
    );
    let same = answer(&[&nodes("10.0.0.")]);
    assert!(same.contains("the same address"), "{same}");
    assert_eq!(summaries(&[&nodes("10.0.1.")]), FINE);
}

#[test]
fn last_man_standing_needs_a_tie_breaker() {
    let quorum = format!("{QUORUM}last_man_standing: 1\n# fencing: sbd\n");
    let with = |keys: &str| file("", &format!("{quorum}{keys}"), THREE);
    let alone = answer(&[&with("wait_for_all: 1\n")]);
    assert!(
        alone.contains("down to two nodes") && alone.contains("the last one stops"),
        "{alone}"
    );
    assert!(
        alone.ends_with("write `auto_tie_breaker: 1` beside it"),
        "{alone}"
    );
    assert!(
        answer(&[&with("")]).ends_with("`auto_tie_breaker: 1` and `wait_for_all: 1` beside it")
    );
    let complete = with("wait_for_all: 1\nauto_tie_breaker: 1\n");
    assert_eq!(summaries(&[&complete]), FINE);
    let unfenced = complete.replace("# fencing: sbd", "");
    assert_eq!(summaries(&[&unfenced]), ["warning two-sides 7"]);
    let heavy = with("").replace("name: n2", "name: n2\nquorum_votes: 2");
    assert!(findings(&[&heavy])[0].message.contains("is disabled"));
}

/// The device's votes and algorithm, the number of nodes, and the expected message, if any.
#[test]
fn quorum_device_votes_must_match_the_algorithm() {
    let table = [
        ("votes: 1", "algorithm: ffsplit", 2, ""),
        ("votes: 1", "", 2, ""),
        ("", "algorithm: ffsplit", 2, "exactly 1 vote"),
        ("", "", 2, "exactly 1 vote"),
        ("votes: 2", "algorithm: ffsplit", 2, "exactly 1 vote"),
        ("", "algorithm: lms", 3, ""),
        ("votes: 2", "algorithm: lms", 3, ""),
        ("votes: 1", "algorithm: lms", 3, "needs 2 votes and has 1"),
        ("votes: 3", "algorithm: lms", 3, "needs 2 votes and has 3"),
        (
            "votes: 1",
            "algorithm: majority",
            2,
            "`algorithm: majority`",
        ),
        ("votes: 1", "tie_breaker: first", 2, "is not a node"),
    ];
    for (votes, net, nodes, expected) in table {
        // Without fencing, `lms` has a warning of its own.
        let quorum = format!(
            "{QUORUM}# fencing: sbd\ndevice {{\nmodel: net\n{votes}\nnet {{\nhost: arbiter\n{net}\n}}\n}}\n"
        );
        let file = file("", &quorum, &THREE[..nodes]);
        if expected.is_empty() {
            assert_eq!(summaries(&[&file]), FINE, "{votes} {net}");
        } else {
            let found = answer(&[&file]);
            assert!(found.contains(expected), "{votes} {net}: {found}");
        }
    }
}

#[test]
fn names_and_ids_are_unique() {
    let with = |node: &str| file("", QUORUM, &[THREE, &[node]].concat());
    let left = answer(&[&with("name: n3\nring0_addr: 10.0.0.14")]);
    assert!(
        left.starts_with("two nodes are called n3, here and in line 21"),
        "{left}"
    );
    assert_eq!(
        summaries(&[&with("name: N3\nring0_addr: 10.0.0.14")]),
        ["error name-duplicate 26"]
    );
    assert_eq!(
        summaries(&[&with("name: n4\nring0_addr: n3")]),
        ["error name-duplicate 27"]
    );
    assert_eq!(
        summaries(&[&with("name: n4\nring0_addr: 10.0.0.13")]),
        ["error address-duplicate 27"]
    );
    let id = with("name: n4\nring0_addr: 10.0.0.14\nnodeid: 3");
    assert_eq!(
        summaries(&[&id]).last().map(String::as_str),
        Some("warning key-twice 25")
    );
    assert_eq!(summaries(&[&id])[0], "error duplicate-nodeid 28");
}

#[test]
fn a_ringnumber_becomes_a_linknumber() {
    let with = |key: &str| {
        let section = |link| format!("interface {{\n{key}: {link}\nmcastport: 541{link}\n}}\n");
        let nodes = [
            "name: n1\nring0_addr: 10.0.0.11\nring1_addr: 10.0.1.11",
            "name: n2\nring0_addr: 10.0.0.12\nring1_addr: 10.0.1.12",
        ];
        file(&(section(0) + &section(1)), QUORUM, &nodes)
    };
    let old = with("ringnumber");
    let found = answer(&[&old]);
    assert!(
        found.contains("both sections are for link 0, and the last one wins; link 0 listens on 5411, link 1 on 5406"),
        "{found}"
    );
    assert!(found.contains("do not just remove it"), "{found}");
    let fixed = fix("a.conf", old.as_bytes(), None, |_| true);
    assert_eq!(
        String::from_utf8(fixed.bytes).as_deref(),
        Ok(with("linknumber").as_str())
    );
    // Sections of missing rings are removed: a link without addresses is an error.
    let one = old
        .replace("ring1_addr: 10.0.1.11\n", "")
        .replace("ring1_addr: 10.0.1.12\n", "");
    let fixed = fix("a.conf", one.as_bytes(), None, |_| true);
    let text = String::from_utf8(fixed.bytes).expect("text");
    assert!(
        text.contains("linknumber: 0") && !text.contains("5411"),
        "{text}"
    );
    assert_eq!(summaries(&[&text]), FINE);
}

#[test]
fn lookalike_blanks_are_reported_and_replaced() {
    let healthy = file("", QUORUM, THREE);
    let blanks = "\u{a0} \u{a0} ";
    let copied = healthy.replacen("ring0_addr", &format!("{blanks}ring0_addr"), 1);
    let found = answer(&[&copied]);
    assert!(
        found.starts_with("columns 1 to 3 have 2 no-break spaces (U+00A0), which look like blanks"),
        "{found}"
    );
    assert_eq!(summaries(&[&copied]), ["error look-alike 12"]);
    let fixed = fix("a.conf", copied.as_bytes(), None, |_| true);
    let expected = healthy.replacen("ring0_addr", "    ring0_addr", 1);
    assert_eq!(
        String::from_utf8(fixed.bytes).as_deref(),
        Ok(expected.as_str())
    );
}

#[test]
fn every_lookalike_is_one_fixable_finding() {
    let healthy = file("token: 5000\ntransport: knet\n", QUORUM, THREE);
    let places = [
        ("token:", "t\u{43e}ken:"),
        ("token: 5000", "token:\u{a0}5000"),
        ("token: 5000", "token\u{ff1a}5000"),
        ("transport: knet", "transport: knet\u{200b}"),
        ("totem {", "totem\u{a0}{"),
        ("totem {", "totem {\u{a0}"),
        ("}\nquorum", "}\u{a0}\nquorum"),
        ("}\nquorum", "}\n\u{a0}\nquorum"),
        ("10.0.0.12", "10.0.0.12\u{a0}"),
    ];
    for (right, wrong) in places {
        let copied = healthy.replacen(right, wrong, 1);
        assert_ne!(copied, healthy);
        let found = findings(&[&copied]);
        let names: Vec<_> = found.iter().map(|found| found.rule.name).collect();
        assert_eq!(names, ["look-alike"], "{wrong:?}");
        let fixed = fix("a.conf", copied.as_bytes(), None, |_| true);
        let text = String::from_utf8(fixed.bytes).expect("text");
        assert_eq!(summaries(&[&text]), FINE, "{wrong:?}");
        assert!(text.is_ascii(), "{wrong:?}");
    }
}

#[test]
fn a_missing_provider_is_a_fixable_error() {
    let without = file("", "wait_for_all: 1\n", THREE);
    let no_section = without.replace("quorum {\nwait_for_all: 1\n}\n", "");
    for wrong in [without, no_section] {
        let found = answer(&[&wrong]);
        assert!(found.contains("both sides of a split go on"), "{found}");
        assert!(found.contains("provider: corosync_votequorum"), "{found}");
        let fixed = fix("a.conf", wrong.as_bytes(), None, |_| true);
        let text = String::from_utf8(fixed.bytes).expect("text");
        assert_eq!(summaries(&[&text]), FINE, "{text}");
        assert_eq!(
            text.matches("provider: corosync_votequorum").count(),
            1,
            "{text}"
        );
    }
}

/// Without a provider these options have no effect; with one, corosync would reject them.
#[test]
fn fixes_never_keep_corosync_from_starting() {
    let device = "two_node: 1\ndevice {\nmodel: net\n}\n";
    let file = file("", device, &THREE[..2]);
    assert_eq!(
        fix("a.conf", file.as_bytes(), None, |_| true).bytes,
        file.as_bytes()
    );
}

#[test]
fn votes_without_a_possible_majority_are_reported() {
    let heavy = file("", QUORUM, THREE).replace("name: n2", "name: n2\nquorum_votes: 2");
    let found = answer(&[&heavy]);
    assert!(
        found.starts_with("without n2 the others have 2 of 4 votes: its loss stops the cluster"),
        "{found}"
    );
    let quorum = |keys: &str| file("", &format!("{QUORUM}{keys}\n"), THREE);
    let many = answer(&[&quorum("expected_votes: 7")]);
    assert!(
        many.contains("3 of 7 expected votes: the cluster is never quorate"),
        "{many}"
    );
    let nobody = "wait_for_all: 1\nauto_tie_breaker: 1\nauto_tie_breaker_node: 9";
    assert!(answer(&[&quorum(nobody)]).starts_with("the tie breaker is node 9"));
}

#[test]
fn conflicting_options_suggest_a_removal() {
    let device = "device {\nmodel: net\nvotes: 1\nnet {\nhost: arbiter\n}\n}\n";
    let table = [
        ("two_node: 1\n", device, 2, "remove `two_node`"),
        (
            "last_man_standing: 1\n",
            device,
            3,
            "remove `last_man_standing`",
        ),
        (
            "last_man_standing: 1\nauto_tie_breaker: 1\n",
            "",
            3,
            "write `wait_for_all: 1` beside them",
        ),
    ];
    for (keys, device, nodes, help) in table {
        let file = file("", &format!("{QUORUM}{keys}{device}"), &THREE[..nodes]);
        let conflict = findings(&[&file]).into_iter().next().expect("a conflict");
        assert_eq!(conflict.rule.name, "quorum-conflict");
        assert_eq!(conflict.help.as_deref(), Some(help));
    }
}
