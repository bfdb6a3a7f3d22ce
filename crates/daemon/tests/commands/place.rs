//! Tests `ringwright place`: output, exit status, and events like those of `crm_simulate`.

use std::collections::BTreeSet;
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::support::{self, CommandOutput};

fn directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/commands/place")
}

fn place(args: &[&str]) -> CommandOutput {
    place_in(&directory(), args, b"")
}

fn place_in(directory: &Path, args: &[&str], input: &[u8]) -> CommandOutput {
    support::run(
        env!("CARGO_BIN_EXE_ringwright"),
        "place",
        directory,
        args,
        input,
    )
}

fn object(args: &[&str]) -> Value {
    let (status, out, err) = place(&[&["--json"], args].concat());
    assert_eq!(status, 0, "{err}");
    serde_json::from_str(&out).unwrap()
}

fn compare(name: &str, args: &[&str]) {
    let (status, found, err) = place(args);
    assert_eq!((status, &*err), (0, ""));
    insta::assert_snapshot!(name, found);
}

#[test]
fn placement_after_a_lost_node() {
    compare("lost", &["--node-lost", "n1", "cluster.xml"]);
}

#[test]
fn a_stable_cluster_needs_no_actions() {
    compare("stable", &["cluster.xml"]);
    let (status, out, _) = place(&["--quiet", "cluster.xml"]);
    assert_eq!(status, 0);
    assert_eq!(
        out,
        "Planned actions\n  none: all resources are where they belong\n"
    );
}

#[test]
fn offline_clusters_get_a_hint() {
    let cib = b"<cib have-quorum='1'><configuration><crm_config><cluster_property_set id='o'><nvpair id='s' name='stonith-enabled' value='false'/>\
        </cluster_property_set></crm_config><nodes><node id='1' uname='n1'/></nodes><resources>\
        <primitive id='ip' class='ocf' provider='heartbeat' type='IPaddr2'/></resources><constraints/></configuration><status/></cib>";
    let (_, out, _) = place_in(&directory(), &["--quiet", "-"], cib);
    assert_eq!(
        out,
        "Planned actions\n  none: no node is online; simulate online nodes with `--node-up NODE,…`\n"
    );
    let (_, out, _) = place_in(&directory(), &["--quiet", "--node-up", "n1", "-"], cib);
    assert_eq!(out, "Planned actions\n  start  ip  n1\n");
}

#[test]
fn scores_and_actions_are_explained() {
    compare("why-ip", &["--why", "ip", "cluster.xml"]);
    compare(
        "why-report",
        &["--node-lost", "n1", "--why", "report", "cluster.xml"],
    );
    compare(
        "why-probes",
        &["--standby", "n2", "--why", "probes", "cluster.xml"],
    );
    let (status, out, err) = place(&["--why", "nothing", "cluster.xml"]);
    assert_eq!((status, &*out), (1, ""));
    assert!(err.contains("there is no resource `nothing`"), "{err}");
}

/// The address `ip` and the promotable clone `db-clone`, with a constraint.
fn promotable(constraint: &str) -> String {
    let state = |id: u32| {
        format!(
            "<node_state id='{id}' uname='n{id}' in_ccm='true' crmd='online' join='member' expected='member'/>"
        )
    };
    format!(
        "<cib have-quorum='1' validate-with='pacemaker-3.7'><configuration><crm_config><cluster_property_set id='o'>\
         <nvpair id='s' name='stonith-enabled' value='false'/></cluster_property_set></crm_config><nodes><node id='1' uname='n1'/>\
         <node id='2' uname='n2'/></nodes><resources><primitive id='ip' class='ocf' provider='heartbeat' type='IPaddr2'/>\
         <clone id='db-clone'><meta_attributes id='m'><nvpair id='p' name='promotable' value='true'/></meta_attributes>\
         <primitive id='db' class='ocf' provider='pacemaker' type='Stateful'/></clone></resources>\
         <constraints>{constraint}</constraints></configuration><status>{}{}</status></cib>",
        state(1),
        state(2)
    )
}

#[test]
fn constraints_without_effect_are_listed() {
    let with = "<rsc_colocation id='c' rsc='ip' rsc-role='Master' with-rsc='db-clone' with-rsc-role='Master' score='INFINITY'/>";
    let reason = "ip is not a promotable clone, so it is never Promoted";
    let output = |args: &[&str], constraint: &str| {
        let (status, out, err) = place_in(&directory(), args, promotable(constraint).as_bytes());
        assert_eq!((status, &*err), (0, ""));
        out
    };
    let out = output(&["-"], with);
    let section = format!("\n\nConstraints without effect\n  c: {reason}");
    assert!(out.contains(&section), "{out}");
    let out = output(&["--why", "ip", "-"], with);
    let line = format!("\n  c has no effect: {reason}");
    assert!(out.contains(&line), "{out}");
    let by_day = "<rsc_location id='l' rsc='ip'><rule id='r' score='-INFINITY'><date_expression id='e' operation='date_spec'>\
        <date_spec id='d' hours='9-16'/></date_expression></rule></rsc_location>";
    let out = output(&["--now", "2026-01-05 23:00:00Z", "-"], by_day);
    assert!(out.contains("l: its rule depends on the time"), "{out}");
}

#[test]
fn orders_without_a_colocation_are_reported() {
    let output = |more: &str| {
        let order = "<rsc_order id='o' first='db-clone' first-action='promote' then='ip' then-action='start'/>";
        let cib = promotable(&format!("{order}{more}"));
        let (_, out, _) = place_in(&directory(), &["--why", "ip", "-"], cib.as_bytes());
        out.contains(
            "  o: it starts after db-clone is promoted, but no colocation keeps it with the promoted instance",
        )
    };
    assert!(output(""));
    let with = |role: &str| {
        format!("<rsc_colocation id='c' rsc='ip' with-rsc='db-clone' {role} score='INFINITY'/>")
    };
    assert!(output(&with("")), "any instance will do");
    assert!(!output(&with("with-rsc-role='Promoted'")));
}

#[test]
fn remedies_for_a_node_are_listed() {
    let output = |args: &[&str], constraint: &str| {
        let args = [args, &["--why", "ip", "--node", "n2", "-"]].concat();
        let (status, out, err) = place_in(&directory(), &args, promotable(constraint).as_bytes());
        assert_eq!((status, &*err), (0, ""));
        out
    };
    let location = |node: &str, score: &str| {
        format!("<rsc_location id='mine' rsc='ip' node='{node}' score='{score}'/>")
    };
    assert_eq!(
        output(&[], &location("n1", "100")),
        "ip will run on n1, not on n2\n  this change puts it there:\n    \
         make ip prefer n2 with score 101: `pcs constraint location ip prefers n2=101`\n"
    );
    assert_eq!(
        output(&["--standby", "n1"], &location("n2", "-INFINITY")),
        "ip will run nowhere, not on n2\n  this change puts it there:\n    \
         delete constraint mine: `pcs constraint delete mine`\n"
    );
    assert_eq!(
        output(&["--node-down", "n1", "--standby", "n2"], ""),
        "ip will run nowhere, not on n2\n  this change puts it there:\n    end standby of n2: `pcs node unstandby n2`\n"
    );
    // Neither change is enough alone.
    assert_eq!(
        output(&["--standby", "n2"], &location("n1", "100")),
        "ip will run on n1, not on n2\n  these changes together put it there:\n    end standby of n2: `pcs node unstandby n2`\n    \
         make ip prefer n2 with score 101: `pcs constraint location ip prefers n2=101`\n"
    );
    let unplugged = location("n2", "-INFINITY").replace("mine", "ringwright-unplugged-ip-n2");
    assert_eq!(
        output(&[], &(location("n1", "100") + &unplugged)),
        "ip will run on n1, not on n2\n  these changes together put it there:\n    \
         bring up the address's interface there, which is down or unplugged\n    \
         make ip prefer n2 with score 101: `pcs constraint location ip prefers n2=101`\n"
    );
    assert_eq!(
        output(&[], &location("n2", "5")),
        "ip will run on n2 without a change\n"
    );
    let (status, _, err) = place(&["--why", "ip", "--node", "n9", "cluster.xml"]);
    assert_eq!(
        (status, &*err),
        (1, "ringwright: cluster.xml: there is no node `n9`\n")
    );
}

#[test]
fn remedies_reach_the_resources_that_it_waits_for() {
    let output = |args: &[&str], cib: &str| {
        let args = [&["--why", "ip", "-"], args].concat();
        place_in(&directory(), &args, cib.as_bytes()).1
    };
    let order =
        "<rsc_order id='o' first='db-clone' first-action='promote' then='ip' then-action='start'/>";
    let with = "<rsc_colocation id='c' rsc='ip' with-rsc='db-clone' with-rsc-role='Promoted' score='INFINITY'/>";
    let ban = "<rsc_location id='l' rsc='db-clone'><rule id='r' role='Promoted' score='-INFINITY'>\
        <expression id='e' attribute='pingd' operation='not_defined'/></rule></rsc_location>";
    let out = output(&["--node", "n2"], &promotable(&[order, with, ban].concat()));
    let commands: Vec<_> = out.split('`').skip(1).step_by(2).collect();
    assert_eq!(
        commands,
        [
            "pcs constraint location db-clone rule role=Promoted score=INFINITY '#uname' eq n2",
            "pcs constraint delete l"
        ],
        "{out}"
    );

    let all = promotable(&[order, with, ban].concat());
    let (_, out, _) = place_in(&directory(), &["--why", "db-clone", "-"], all.as_bytes());
    assert!(out.starts_with("db-clone will not be promoted\n"), "{out}");
    assert!(
        out.contains(", pingd is not set\n  constraints on the promotion: l\n"),
        "{out}"
    );

    let plain = promotable(order).replace("value='true'", "value='false'");
    let out = output(&[], &plain);
    assert!(out.contains("db-clone is not a promotable clone"), "{out}");
    let out = output(&["--node", "n1"], &plain);
    assert!(out.contains("`pcs constraint delete o`"), "{out}");
}

#[test]
fn no_change_that_gets_pacemaker_stuck_is_recommended() {
    let (status, out, err) = place(&["--why", "web", "--node", "n2", "circle.xml"]);
    assert_eq!((status, &*err), (0, ""));
    assert_eq!(
        out,
        "web will run on n1, not on n2\n  these changes together put it there:\n    \
         restart vm instead of migrating it: `pcs resource meta vm allow-migrate=false`\n    \
         make web prefer n2 with score 51: `pcs constraint location web prefers n2=51`\n"
    );
}

#[test]
fn plans_that_get_pacemaker_stuck_are_reported() {
    let cib = fs::read_to_string(directory().join("circle.xml")).expect("a cluster");
    let moved = cib.replace("node=\"n1\" score=\"50\"", "node=\"n2\" score=\"50\"");
    let warning = "Pacemaker gets stuck: it never carries out 5 steps, and makes the same plan again\n  \
                   start web n2 waits for stop vm n2\n";
    for args in [&["-"][..], &["--quiet", "-"], &["--why", "web", "-"]] {
        let (status, out, err) = place_in(&directory(), args, moved.as_bytes());
        assert_eq!((status, &*err), (0, ""));
        assert!(out.contains(warning), "{out}");
    }
    // ringwright's own resource manager doesn't get stuck on a cycle.
    let ours = moved.replace("<cib ", "<cib update-client=\"ringwright\" ");
    let (_, out, _) = place_in(&directory(), &["-"], ours.as_bytes());
    assert!(!out.contains("stuck"), "{out}");
}

#[test]
fn an_unmanaged_group_is_named_as_the_reason_for_getting_stuck() {
    let cib = include_str!("../../../scheduler/tests/differential/corpus/managed-member.xml");
    let (_, out, _) = place_in(&directory(), &["--quiet", "-"], cib.as_bytes());
    assert!(out.contains("Pacemaker gets stuck"), "{out}");
    let reason = "  start a n1 waits for g_start_0, which can't run: g is unmanaged\n";
    assert!(out.contains(reason), "{out}");
}

#[test]
fn in_an_opt_in_cluster_colocated_resources_need_the_node_too() {
    let both = "<rsc_colocation id='c' rsc='ip' with-rsc='db-clone' score='INFINITY'/>";
    let cib = promotable(both).replace(
        "</cluster_property_set>",
        "<nvpair id='o-i' name='symmetric-cluster' value='false'/></cluster_property_set>",
    );
    let args = ["--why", "ip", "--node", "n2", "-"];
    let (status, out, err) = place_in(&directory(), &args, cib.as_bytes());
    assert_eq!((status, &*err), (0, ""));
    assert_eq!(
        out,
        "ip will run nowhere, not on n2\n  these changes together put it there:\n    \
         make ip prefer n2 with score 1: `pcs constraint location ip prefers n2=1`\n    \
         make db-clone prefer n2: `pcs constraint location db-clone prefers n2`\n"
    );
}

#[test]
fn a_missing_fence_device_is_reported() {
    let cib = promotable("").replace("value='false'", "value='true'");
    let output = |args: &[&str]| place_in(&directory(), args, cib.as_bytes()).1;
    let why = "nothing is started, as fencing is on without a fence device: create one, or set stonith-enabled=false";
    assert_eq!(
        output(&["--quiet", "-"]),
        format!("Planned actions\n  none: {why}\n")
    );
    let out = output(&["--why", "ip", "-"]);
    assert!(
        out.starts_with("ip will not run\n") && out.contains(why),
        "{out}"
    );
}

#[test]
fn reasons_add_up_to_the_score() {
    let placed = object(&["--scores", "--fail", "ip", "cluster.xml"]);
    let reasons = placed["reasons"].as_array().unwrap();
    let of_ip = reasons
        .iter()
        .filter(|r| r["resource"] == "ip" && r["node"] == "n1");
    let mut at = 0;
    for reason in of_ip.clone() {
        assert_eq!(reason["before"], at, "{reason}");
        at = reason["after"].as_i64().unwrap();
    }
    assert_eq!(
        of_ip.count(),
        3,
        "location, stickiness, the member after it"
    );
    let scores = placed["scores"].as_array().unwrap();
    let line = format!("pcmk__primitive_assign: ip allocation score on n1: {at}");
    assert!(scores.iter().any(|s| *s == *line), "{line}: {scores:?}");
}

#[test]
fn the_graph_matches_its_recording() {
    compare("graph", &["--node-lost", "n1", "--dot", "cluster.xml"]);
}

#[test]
#[ignore = "needs graphviz"]
fn graphviz_accepts_the_graph() {
    let mut dot = Command::new("dot")
        .arg("-Tsvg")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let text = place(&["--node-lost", "n1", "--dot", "cluster.xml"])
        .1
        .into_bytes();
    let mut input = dot.stdin.take().unwrap();
    input.write_all(&text).unwrap();
    drop(input);
    let drawn = dot.wait_with_output().unwrap();
    assert!(drawn.status.success());
    assert!(String::from_utf8_lossy(&drawn.stdout).contains("<svg"));
}

#[test]
fn directories_give_one_object_per_file() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = fs::read(self::directory().join("cluster.xml")).unwrap();
    fs::write(directory.path().join("a.xml"), &cluster).unwrap();
    fs::write(directory.path().join("b.xml.bz2"), compressed(&cluster)).unwrap();
    fs::write(directory.path().join("bad.xml"), "<cib>").unwrap();
    let (status, out, err) = place_in(directory.path(), &["--json", "--output", "out", "."], b"");
    assert_eq!(
        (status, &*out),
        (2, ""),
        "the invalid file sets the status, {err}"
    );
    assert!(
        err.contains("./bad.xml:1:6: error: the file ends within <cib>"),
        "{err}"
    );
    for case in ["a", "b"] {
        let text = fs::read_to_string(directory.path().join(format!("out/{case}.json")));
        let placed: Value = serde_json::from_str(&text.unwrap()).unwrap();
        assert_eq!(placed["case"], case);
        assert_eq!(placed["placements"].as_array().map(Vec::len), Some(7));
        assert_eq!(placed["actions"], Value::Array(Vec::new()));
    }
    let (status, out, _) = place_in(directory.path(), &["--json", "-"], &cluster);
    assert_eq!((status, out.lines().count()), (0, 1));
}

/// Compresses `bytes` like `bzip2`.
fn compressed(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = bzip2::write::BzEncoder::new(Vec::new(), bzip2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

#[test]
fn unusable_input_is_reported_with_its_position() {
    let text = fs::read_to_string(directory().join("cluster.xml")).unwrap();
    let refused = |text: &str, wanted: &str| {
        let (status, out, err) = place_in(&directory(), &["-"], text.as_bytes());
        assert_eq!((status, &*out), (2, ""), "{err}");
        assert!(err.contains(wanted), "{err}");
    };
    refused(
        &text.replace("<nodes>", "<nodes"),
        "<stdin>:9:7: error: expected a name\n 9 |       <node id=\"1\" uname=\"n1\"/>\n   |       ^",
    );
    refused(
        &text.replace("pacemaker-3.7", "pacemaker-9.9"),
        "pacemaker-9.9",
    );
    refused("", "<stdin>: empty");
    let (status, _, err) = place(&["missing.xml"]);
    assert_eq!(status, 2);
    assert!(err.contains("missing.xml: No such file"), "{err}");
}

#[test]
fn a_missing_daemon_gets_a_hint() {
    let (status, out, err) = place(&["--control", "none.sock", "--why", "ip"]);
    assert_eq!((status, &*out), (1, ""));
    assert!(err.contains("none.sock: no daemon runs there"), "{err}");
    let instead = "`cibadmin --query | ringwright place --why ip -`";
    assert!(err.contains(instead), "{err}");
}

#[test]
fn impossible_events_are_refused() {
    let fails = |args: &[&str], wanted: &str| {
        let (status, out, err) = place(&[args, &["cluster.xml"]].concat());
        assert_eq!((status, &*out), (1, ""), "{err}");
        assert!(err.contains(wanted), "{err}");
    };
    fails(&["--node-down", "x"], "there is no node `x`");
    fails(&["--standby", "x"], "there is no node `x`");
    fails(&["--fail", "x"], "there is no primitive `x`");
    fails(&["--fail", "ip@n2"], "`ip@n2` does not run there");
    fails(
        &["--fail", "probe"],
        "`probe` runs on n1, n2, n3: use `probe@NODE`",
    );
}

#[test]
fn the_chosen_release_decides() {
    let file = "../../../../scheduler/tests/data/recorded/releases/anticoloc-makes-room.xml";
    let plan = |args: &[&str]| {
        let (status, out, err) = place(&[&["--quiet", file], args].concat());
        assert_eq!((status, &*err), (0, ""));
        out
    };
    let older = plan(&["--as", "pacemaker-2.1.5"]);
    assert!(!older.contains("move"), "{older}");
    let newer = plan(&["--as", "pacemaker-3.0.2"]);
    assert!(newer.contains("move"), "{newer}");
    assert_eq!(plan(&[]), older, "the file was written by 2.1.5");
}

#[test]
fn the_current_time_can_be_set() {
    // A failure that expires after a minute.
    let text = fs::read_to_string(directory().join("cluster.xml")).unwrap();
    let stickiness = r#"<nvpair id="defaults-stickiness""#;
    let forget = r#"<nvpair id="t" name="failure-timeout" value="60"/><nvpair id="m" name="migration-threshold" value="1"/>"#;
    let text = text.replace(stickiness, &format!("{forget}{stickiness}"));
    let failed = r#"<transient_attributes id="1"><instance_attributes id="s"><nvpair id="f" name="fail-count-ip#monitor_10000" value="1"/><nvpair id="l" name="last-failure-ip#monitor_10000" value="1700000000"/></instance_attributes></transient_attributes><lrm id="1">"#;
    let text = text.replacen(r#"<lrm id="1">"#, failed, 1);
    let runs_on = |now: &str| {
        let args = ["--json", "--now", now, "-"];
        let (status, out, err) = place_in(&directory(), &args, text.as_bytes());
        assert_eq!(status, 0, "{err}");
        let placed: Value = serde_json::from_str(&out).unwrap();
        let placements = placed["placements"].as_array().unwrap().clone();
        let ip = placements.iter().find(|p| p["resource"] == "ip");
        ip.unwrap()["node"].clone()
    };
    assert_eq!(
        runs_on("2023-11-14T22:13:30Z"),
        "n3",
        "ten seconds after the failure"
    );
    assert_eq!(runs_on("1700000061"), "n1", "61 seconds after the failure");
    let (status, _, err) = place(&["--now", "soon", "cluster.xml"]);
    assert_eq!(status, 1);
    assert!(err.contains("expected seconds since 1970"), "{err}");
}

/// The same events as options of `ringwright place` and `crm_simulate`.
const EVENTS: [(&[&str], &[&str]); 8] = [
    (&[], &[]),
    (&["--node-down", "n1"], &["-d", "n1"]),
    (&["--node-down", "n1,n3"], &["-d", "n1", "-d", "n3"]),
    (&["--node-lost", "n1"], &["-f", "n1"]),
    (
        &["--node-lost", "n1", "--quorum", "no"],
        &["-f", "n1", "-q", "0"],
    ),
    (
        &["--node-up", "n2", "--quorum", "no"],
        &["-u", "n2", "-q", "0"],
    ),
    (&["--fail", "ip"], &["-i", "ip_monitor_10000@n1=1"]),
    (&["--fail", "probe@n2"], &["-i", "probe_monitor_20000@n2=1"]),
];

#[test]
#[ignore = "asks Pacemaker's crm_simulate"]
fn events_match_crm_simulate() {
    for (ours, theirs) in EVENTS {
        let ours = object(&[ours, &["cluster.xml"]].concat());
        let simulated = simulated(&directory().join("cluster.xml"), theirs);
        assert_eq!(actions(&ours), their_actions(&simulated), "{theirs:?}");
        assert_eq!(homes(&ours), their_homes(&simulated), "{theirs:?}");
    }
}

fn simulated(file: &Path, args: &[&str]) -> String {
    let mut simulate = Command::new("crm_simulate");
    simulate.args(["-S", "-x"]).arg(file).args(args);
    let output = simulate.output().unwrap();
    String::from_utf8(output.stdout).unwrap()
}

#[test]
#[ignore = "asks Pacemaker's crm_simulate"]
fn standby_matches_crm_simulate() {
    let text = fs::read_to_string(directory().join("cluster.xml")).unwrap();
    let standby = r#"<transient_attributes id="1"><instance_attributes id="s"><nvpair id="f" name="standby" value="on"/></instance_attributes></transient_attributes><lrm id="1">"#;
    let file = tempfile::NamedTempFile::new().unwrap();
    let text = text.replacen(r#"<lrm id="1">"#, standby, 1);
    fs::write(file.path(), text).unwrap();
    let simulated = simulated(file.path(), &[]);
    let ours = object(&["--standby", "n1", "cluster.xml"]);
    assert_eq!(actions(&ours), their_actions(&simulated));
    assert_eq!(homes(&ours), their_homes(&simulated));
}

/// Returns each action as `VERB RESOURCE FROM TO`.
fn actions(placed: &Value) -> BTreeSet<String> {
    let text = |v: &Value| v.as_str().unwrap_or_default().to_owned();
    let actions = placed["actions"].as_array().unwrap().iter();
    let line = |a: &Value| {
        if a["action"] == "fence" {
            return format!("fence {}", text(&a["node"]));
        }
        let (source, dest) = (text(&a["source"]), text(&a["dest"]));
        let nodes = match (&*source, &*dest) {
            (from, to) if from == to || to.is_empty() => from.to_owned(),
            ("", to) => to.to_owned(),
            (from, to) => format!("{from} -> {to}"),
        };
        format!("{} {} {nodes}", text(&a["action"]), text(&a["resource"]))
    };
    actions.map(line).collect()
}

fn their_actions(text: &str) -> BTreeSet<String> {
    let lines = text
        .lines()
        .skip_while(|l| *l != "Transition Summary:")
        .skip(1);
    let lines = lines.take_while(|l| l.starts_with("  * "));
    let line = |l: &str| {
        let words: Vec<&str> = l.split_whitespace().skip(1).collect();
        if words[0] == "Fence" {
            return format!("fence {}", words[2]);
        }
        let (from, to) = (l.find('(').unwrap(), l.find(')').unwrap());
        let nodes = l[from + 1..to].trim();
        format!("{} {} {nodes}", words[0].to_lowercase(), words[1])
    };
    lines.map(line).collect()
}

/// Returns `RESOURCE NODE`; clone instances have the name of their primitive.
fn homes(placed: &Value) -> BTreeSet<String> {
    let placements = placed["placements"].as_array().unwrap().iter();
    let line = |p: &Value| {
        let resource = p["resource"].as_str().unwrap();
        let base = resource.split(':').next().unwrap_or(resource);
        format!("{base} {}", p["node"].as_str().unwrap())
    };
    placements.map(line).collect()
}

fn their_homes(text: &str) -> BTreeSet<String> {
    let lines = text
        .lines()
        .skip_while(|l| *l != "Revised Cluster Status:")
        .skip(1);
    let mut found = BTreeSet::new();
    for line in lines {
        let words: Vec<&str> = line.split_whitespace().collect();
        match words[..] {
            ["*", name, _, "Started", node, ..] => {
                found.insert(format!("{name} {node}"));
            }
            ["*", "Started:", "[", ref nodes @ .., "]"] => {
                found.extend(nodes.iter().map(|n| format!("probe {n}")));
            }
            _ => {}
        }
    }
    found
}
