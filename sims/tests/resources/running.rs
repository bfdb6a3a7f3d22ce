//! Tests of resources that are started, monitored, moved and stopped.

use std::time::Duration;

use ringwright_node::unstable::manager::resource::{ExitCode, Operation};
use ringwright_node::unstable::manager::{Change, Event, StoredCib, UNPLUGGED};
use ringwright_sims::{ScriptedCluster, Step};

use super::{ADDRESS, actions, configuration, is_down, n, settled, start};

fn running() -> ScriptedCluster {
    let mut c = settled(3);
    c.change(2, configuration(&[], ADDRESS)).unwrap();
    c.until("placed", |c| {
        c.holders("ClusterIP") == [1] && c.is_settled()
    });
    c
}

fn assert_same(c: &ScriptedCluster) {
    for id in 2..=3 {
        assert_eq!(c.manager(id).shared(), c.manager(1).shared(), "node {id}");
    }
}

#[apply(on_both_engines!)]
fn a_resource_is_probed_started_and_monitored() {
    let c = running();
    assert_eq!(
        c.world().executor(1).actions,
        ["monitor ClusterIP", "start ClusterIP", "monitor ClusterIP"]
    );
    assert_eq!(c.world().executor(2).actions, ["monitor ClusterIP"]);
    let history = &c.manager(3).shared().nodes[&n(1)].resources["ClusterIP"];
    assert!(history.records().contains_key("monitor_10000"));
    assert_same(&c);
}

#[apply(on_both_engines!)]
fn a_service_survives_a_killed_daemon() {
    let mut c = settled(3);
    let service = "<primitive id=\"d\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"/>";
    let options = [("stonith-enabled", "false")];
    c.change(1, configuration(&options, service)).unwrap();
    let did = |c: &Step, act: &str| c.executor(1).actions.iter().any(|done| done == act);
    c.until("started", |c| did(c, "start d") && c.is_settled());
    c.crash(1);
    start(&mut c, 1);
    c.until("three", |c| {
        c.manager(1).members().len() == 3 && c.is_settled()
    });
    c.pass(Duration::from_secs(30));
    assert!(!did(c.world(), "stop d"));
}

#[apply(on_both_engines!)]
fn a_failed_start_moves_the_resource() {
    let mut c = settled(3);
    c.executor(1)
        .false_results
        .push((Operation::Start, ExitCode::Error));
    c.change(2, configuration(&[], ADDRESS)).unwrap();
    c.until("placed", |c| {
        c.holders("ClusterIP") == [2] && c.is_settled()
    });
    let failed = &c.manager(3).shared().nodes[&n(1)];
    assert_eq!(
        failed.attributes["fail-count-ClusterIP#start_0"],
        "INFINITY"
    );
    assert_same(&c);
}

#[apply(on_both_engines!)]
fn a_failure_expires_in_every_spelling_of_its_timeout() {
    for timeout in ["5", "5s", "5000ms", "PT5S"] {
        let mut c = settled(3);
        c.executor(1)
            .false_results
            .push((Operation::Start, ExitCode::Error));
        let meta = format!(
            "<meta_attributes id=\"a\"><nvpair id=\"t\" name=\"failure-timeout\" value=\"{timeout}\"/></meta_attributes><operations>"
        );
        c.change(
            2,
            configuration(&[], &ADDRESS.replace("<operations>", &meta)),
        )
        .unwrap();
        c.until("placed", |c| {
            c.holders("ClusterIP") == [2] && c.is_settled()
        });
        let failed = |c: &ScriptedCluster| {
            c.manager(3).shared().nodes[&n(1)]
                .attributes
                .contains_key("fail-count-ClusterIP#start_0")
        };
        assert!(failed(&c), "{timeout}");
        c.pass(Duration::from_secs(8));
        assert!(!failed(&c), "{timeout}");
    }
}

#[apply(on_both_engines!)]
fn a_failed_monitor_restarts_the_resource() {
    let mut c = running();
    c.remove_resources(1);
    c.pass(Duration::from_secs(21));
    let node = &c.manager(2).shared().nodes[&n(1)];
    assert_eq!(node.attributes["fail-count-ClusterIP#monitor_10000"], "1");
    assert_eq!(c.holders("ClusterIP"), [1]);
    assert!(c.world().is_settled());
    assert_same(&c);
}

#[apply(on_both_engines!)]
fn a_leaving_node_hands_over_its_resources() {
    let mut c = running();
    c.leave(1);
    c.until("gone", |c| is_down(c, 1));
    assert_eq!(c.holders("ClusterIP"), [2]);
    c.until("settled", Step::is_settled);
    let waited = |event: &Event| matches!(event, Event::WaitingForLeases { .. });
    assert!(!c.world().resource_events(2).any(waited));
}

#[apply(on_both_engines!)]
fn a_leaving_node_ignores_failures_elsewhere() {
    let mut c = settled(3);
    let failing = "<primitive id=\"liar\" class=\"ocf\" provider=\"test\" type=\"NeverRunning\"><operations>\
<op id=\"l\" name=\"monitor\" interval=\"10s\"/></operations></primitive>";
    c.change(1, configuration(&[("stonith-enabled", "false")], failing))
        .unwrap();
    // By now, attempts are a minute apart.
    c.pass(Duration::from_mins(5));
    c.leave(3);
    let gone = |c: &Step| is_down(c, 3);
    assert!(c.within(Duration::from_secs(11), gone));
}

#[apply(on_both_engines!)]
fn a_change_during_a_transition_is_placed_next() {
    let mut c = settled(3);
    c.request(2, configuration(&[], ADDRESS));
    c.pass(Duration::from_millis(10));
    let two = ADDRESS.replace("ClusterIP", "Second");
    c.request(3, configuration(&[], &format!("{ADDRESS}{two}")));
    c.until("both", |c| {
        c.holders("ClusterIP") == [1] && c.holders("Second") == [2]
    });
    c.until("settled", Step::is_settled);
    assert_same(&c);
}

/// The stored configuration is from Pacemaker, and would be refused now.
#[apply(on_both_engines!)]
fn unsupported_resources_dont_affect_others() {
    let check = "<primitive id=\"check\" class=\"nagios\" type=\"check_http\"/>";
    let bundle = "<bundle id=\"box\"><podman image=\"x\" replicas=\"2\"/></bundle>";
    let remote = "<primitive id=\"far\" class=\"ocf\" provider=\"pacemaker\" type=\"remote\"/>";
    let all = format!("{check}{bundle}{remote}{ADDRESS}");
    let mut c = settled(3);
    let refused = c.change(1, configuration(&[], &all)).unwrap_err();
    for name in ["check: ", "box: ", "far: "] {
        assert!(refused.to_string().contains(name), "{refused}");
    }
    let Change::Replace { text, .. } = configuration(&[], &all) else {
        unreachable!();
    };
    let stored = StoredCib::parse(
        "cib.xml",
        &text.replace("epoch=\"0\" num", "epoch=\"9\" num"),
    );
    let stored = stored.unwrap();
    for id in 1..=3 {
        c.crash(id);
        c.executor(id).base = Some(stored.clone());
    }
    (1..=3).for_each(|id| start(&mut c, id));
    c.until("placed", |c| {
        c.holders("ClusterIP").len() == 1 && c.is_settled()
    });
    let at = c.holders("ClusterIP")[0];
    c.crash(at);
    let moved = |c: &Step| c.holders("ClusterIP").iter().any(|id| *id != at);
    assert!(c.within(Duration::from_secs(10), moved));
    assert!(actions(c.world()).all(|act| act.ends_with("ClusterIP")));
    let standing = c.manager(at % 3 + 1).unrunnable();
    assert_eq!(standing.keys().collect::<Vec<_>>(), ["box", "check", "far"]);
    // Other changes are still possible.
    let more = format!("{all}{}", ADDRESS.replace("ClusterIP", "Second"));
    assert!(c.change(at % 3 + 1, configuration(&[], &more)).is_ok());
}

#[apply(on_both_engines!)]
fn an_invalid_option_prevents_no_failover() {
    for (name, value) in [
        ("stonith-enabled", "true"),
        ("stonith-enabled", "fasle"),
        ("no-quorum-policy", "stopp"),
        ("maintenance-mode", "tru"),
    ] {
        let mut c = settled(3);
        c.change(2, configuration(&[(name, value)], ADDRESS))
            .unwrap();
        c.until("placed", |c| {
            c.holders("ClusterIP") == [1] && c.is_settled()
        });
        c.crash(1);
        let moved = |c: &Step| c.holders("ClusterIP").iter().any(|id| *id != 1);
        assert!(c.within(Duration::from_secs(10), moved), "{name}={value}");
    }
}

#[apply(on_both_engines!)]
fn a_resource_never_found_running_is_retried_with_backoff() {
    let mut c = settled(3);
    let dummy = "<primitive id=\"web\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"><operations>\
<op id=\"w\" name=\"monitor\" interval=\"10s\"/></operations></primitive>";
    for id in 1..=3 {
        c.executor(id).false_results = vec![(Operation::Monitor, ExitCode::NotRunning); 5_000];
    }
    c.change(1, configuration(&[("stonith-enabled", "false")], dummy))
        .unwrap();
    c.pass(Duration::from_mins(2));
    let starts = actions(c.world()).filter(|act| *act == "start web").count();
    assert!((5..=12).contains(&starts), "{starts} starts in two minutes");
}

/// Changed parameters clear the failure, which must trigger a new plan.
#[apply(on_both_engines!)]
fn a_corrected_address_starts_at_once() {
    let mut c = running();
    for id in 1..=3 {
        c.executor(id).false_results = vec![(Operation::Start, ExitCode::NotConfigured); 9];
    }
    let with = |prefix: &str| {
        let pair = format!("<nvpair id=\"p\" name=\"cidr_netmask\" value=\"{prefix}\"/>");
        let set = format!("<instance_attributes id=\"i\">{pair}</instance_attributes><operations>");
        configuration(&[], &ADDRESS.replace("<operations>", &set))
    };
    c.change(1, with("23")).unwrap();
    c.pass(Duration::from_secs(3));
    assert!(c.holders("ClusterIP").is_empty());
    (1..=3).for_each(|id| c.executor(id).false_results.clear());
    c.change(1, with("24")).unwrap();
    let runs = |c: &Step| !c.holders("ClusterIP").is_empty();
    assert!(c.within(Duration::from_secs(1), runs));
}

const SLOW: &str = "<primitive id=\"database\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\">\
<operations><op id=\"d-stop\" name=\"stop\" timeout=\"60s\" interval=\"0\"/>\
<op id=\"d-start\" name=\"start\" timeout=\"60s\" interval=\"0\"/>\
</operations></primitive>";

/// Creates an address on node 1, and a database on node 2 whose agent is carrying out this
/// operation, which takes 20 s.
fn beside_a_slow(operation: &str) -> ScriptedCluster {
    let mut c = running();
    let slow = Duration::from_secs(20);
    let alone = [("stonith-enabled", "false")];
    let both = configuration(&alone, &format!("{ADDRESS}{SLOW}"));
    if operation == "stop" {
        c.change(2, both).unwrap();
        c.until("placed", |c| c.holders("database") == [2] && c.is_settled());
        c.environment().delays.insert("stop database".into(), slow);
        c.change(2, configuration(&alone, ADDRESS)).unwrap();
    } else {
        c.environment().delays.insert("start database".into(), slow);
        c.change(2, both).unwrap();
    }
    c.pass(Duration::from_millis(300));
    c
}

#[apply(on_both_engines!)]
fn a_slow_agent_delays_no_unrelated_address() {
    for operation in ["stop", "start"] {
        let mut c = beside_a_slow(operation);
        c.cut(&[1], &[2, 3]);
        let took = c.until("the address elsewhere", |c| {
            c.holders("ClusterIP").iter().any(|&id| id != 1)
        });
        assert!(took < Duration::from_secs(2), "{operation}: {took:?}");

        let mut c = beside_a_slow(operation);
        c.remove_resources(1);
        let took = c.until("the address again", |c| !c.holders("ClusterIP").is_empty());
        assert!(took < Duration::from_secs(11), "{operation}: {took:?}");
        c.until("settled", Step::is_settled);
        let database = usize::from(operation == "start");
        assert_eq!(c.holders("database").len(), database, "{operation}");
    }
}

#[apply(on_both_engines!)]
fn all_nodes_can_be_stopped_in_maintenance_mode() {
    let mut c = settled(3);
    let resources = format!("{ADDRESS}{SLOW}");
    let alone = ("stonith-enabled", "false");
    c.change(1, configuration(&[alone], &resources)).unwrap();
    c.until("placed", |c| {
        c.holders("database").len() == 1 && c.is_settled()
    });
    let maintenance = configuration(&[alone, ("maintenance-mode", "true")], &resources);
    c.change(1, maintenance).unwrap();
    for id in 1..=3 {
        c.leave(id);
        let took = c.until("gone", |c| is_down(c, id));
        assert!(took < Duration::from_secs(15), "{id}: {took:?}");
    }
}

/// A fail count in the configuration can't be cleared. If placement asked for that after a change
/// of parameters, each plan would need another one.
#[apply(on_both_engines!)]
fn fail_count_in_configuration_causes_one_plan() {
    let mut c = settled(3);
    let web = |more: &str| {
        format!(
            "<primitive id=\"web\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\">{more}</primitive>"
        )
    };
    c.change(1, configuration(&[("stonith-enabled", "false")], &web("")))
        .unwrap();
    c.until("placed", |c| c.holders("web") == [1] && c.is_settled());
    let changed = "<instance_attributes id=\"a\"><nvpair id=\"b\" name=\"fake\" value=\"new\"/></instance_attributes>\
<meta_attributes id=\"c\"><nvpair id=\"d\" name=\"is-managed\" value=\"false\"/></meta_attributes>";
    let Change::Replace {
        text,
        based_on: base,
    } = configuration(&[("stonith-enabled", "false")], &web(changed))
    else {
        unreachable!("the change replaces the whole configuration");
    };
    let counted = "<nodes><node id=\"1\" uname=\"node1\"><instance_attributes id=\"e\">\
<nvpair id=\"f\" name=\"fail-count-web#start_0\" value=\"3\"/></instance_attributes></node></nodes>";
    let text = text.replace("<nodes/>", counted).into();
    c.change(
        1,
        Change::Replace {
            text,
            based_on: base,
        },
    )
    .unwrap();
    c.pass(Duration::from_secs(30));
    assert_eq!(c.manager(1).planning_errors().next(), None);
    assert!(c.manager(1).is_idle());
}

/// The start may take for ever, and is unrelated to the resources of the leaving node.
#[apply(on_both_engines!)]
fn a_leaving_node_ignores_slow_starts_elsewhere() {
    let mut c = settled(3);
    let slow = Duration::from_mins(1);
    c.environment().delays.insert("start web".into(), slow);
    let web = "<primitive id=\"web\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"/>";
    let fenceless = [("stonith-enabled", "false")];
    let all = configuration(&fenceless, &format!("{ADDRESS}{web}"));
    c.change(1, all).unwrap();
    c.until("the address", |c| c.holders("ClusterIP").len() == 1);
    let home = c.world().holders("ClusterIP")[0];
    c.pass(Duration::from_secs(1)).leave(home);
    let gone = c.until("gone", |c| is_down(c, home));
    assert!(gone < Duration::from_secs(3), "{gone:?}");
}

/// Agents set attributes while they stop: `crm_master -D`.
#[apply(on_both_engines!)]
fn a_leaving_node_accepts_changes() {
    let mut c = running();
    let slow = Duration::from_secs(3);
    c.environment().delays.insert("stop ClusterIP".into(), slow);
    c.leave(1);
    c.pass(Duration::from_secs(1));
    let set = Change::Attribute {
        node: "node1".into(),
        name: "opa".into(),
        value: Some("0".into()),
    };
    c.change(1, set).unwrap();
    assert_eq!(c.manager(1).shared().nodes[&n(1)].attributes["opa"], "0");
    c.until("gone", |c| is_down(c, 1));
    c.until("placed", |c| c.holders("ClusterIP") == [2]);
}

#[apply(on_both_engines!)]
fn a_cleanup_unblocks_a_leaving_node() {
    for nodes in [1, 3] {
        let mut c = settled(nodes);
        let web = "<primitive id=\"web\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"/>";
        c.change(1, configuration(&[("stonith-enabled", "false")], web))
            .unwrap();
        c.until("placed", |c| c.holders("web").len() == 1 && c.is_settled());
        let home = c.world().holders("web")[0];
        c.environment().failing_actions.insert("stop web".into());
        c.leave(home);
        c.pass(Duration::from_secs(10));
        let warnings = c.manager(home).warnings();
        let reports = |it: &String| it.contains("still runs web, which could not be stopped");
        assert!(warnings.iter().any(reports), "{warnings:?}");
        c.environment().failing_actions.clear();
        let cleanup = Change::Cleanup {
            resource: Some("web".into()),
            node: None,
        };
        c.change(home, cleanup).unwrap();
        let gone = c.until("gone", |c| is_down(c, home));
        assert!(gone < Duration::from_secs(15), "{gone:?}");
    }
}

/// Some agents set attributes in each `notify`. Each change triggers a new plan, which starts with
/// a notification again.
#[apply(on_both_engines!)]
fn attributes_set_in_notifications_delay_no_action() {
    for slow in [Duration::ZERO, Duration::from_secs(2)] {
        let mut c = settled(3);
        let environment = c.environment();
        environment.attribute_actions.insert("notify db".into());
        environment.delays.insert("notify db".into(), slow);
        c.change(
            1,
            configuration(&[("stonith-enabled", "false")], PROMOTABLE),
        )
        .unwrap();
        for node in 1..=3 {
            score(&mut c, node, Some("10"));
        }
        let promoted = |c: &Step| {
            (1..=3)
                .map(|id| action_count(c, id, "promote db"))
                .sum::<usize>()
        };
        c.until("promoted", |c| promoted(c) == 1 && c.is_settled());
        let home = (1..=3).find(|id| action_count(c.world(), *id, "promote db") == 1);
        c.leave(home.unwrap());
        c.until("gone", |c| is_down(c, home.unwrap()));
        c.until("promoted again", |c| promoted(c) == 2 && c.is_settled());
    }
}

pub(super) fn unplug(c: &mut ScriptedCluster, node: u32, interfaces: Option<&str>) {
    let change = Change::Attribute {
        node: format!("node{node}"),
        name: UNPLUGGED.into(),
        value: interfaces.map(Into::into),
    };
    c.change(node, change).unwrap();
}

#[apply(on_both_engines!)]
fn an_address_leaves_an_unplugged_interface() {
    let mut c = settled(3);
    let floating = "<instance_attributes id=\"a\"><nvpair id=\"b\" name=\"ip\" value=\"192.168.56.56\"/></instance_attributes>\
<operations>";
    let ip = ADDRESS.replace("<operations>", floating);
    c.change(1, configuration(&[], &ip)).unwrap();
    c.until("placed", |c| {
        c.holders("ClusterIP") == [1] && c.is_settled()
    });
    unplug(&mut c, 1, Some("192.168.56.2/24 eth1"));
    c.until("moved", |c| c.holders("ClusterIP") == [2] && c.is_settled());
    let shown = c.manager(1).cib_to_place().to_xml();
    assert!(shown.contains("ringwright-unplugged-ClusterIP-node1"));
    let warnings = c.manager(1).warnings();
    assert!(
        warnings
            .iter()
            .any(|it| it.contains("an interface of node1"))
    );
    // An address that can only run there doesn't bring the other one back.
    let alone = ip.replace("ClusterIP", "Alone").replace(".56.56", ".56.57");
    let alone = alone
        .replace("id=\"m\"", "id=\"m2\"")
        .replace("id=\"a\"", "id=\"a2\"");
    let Change::Replace {
        text,
        based_on: base,
    } = configuration(
        &[],
        &format!("{ip}{}", alone.replace("id=\"b\"", "id=\"b2\"")),
    )
    else {
        unreachable!("the change replaces the whole configuration");
    };
    let only = (2..=3).map(|node| {
        format!(
            "<rsc_location id=\"l{node}\" rsc=\"Alone\" node=\"node{node}\" score=\"-INFINITY\"/>"
        )
    });
    let only = format!("<constraints>{}</constraints>", only.collect::<String>());
    let text = text.replace("<constraints/>", &only).into();
    c.change(
        1,
        Change::Replace {
            text,
            based_on: base,
        },
    )
    .unwrap();
    c.until("placed", |c| c.holders("Alone") == [1] && c.is_settled());
    assert_ne!(c.holders("ClusterIP"), [1]);
    // No node can serve the address: it stays where it is.
    unplug(&mut c, 2, Some("192.168.56.3/24 eth1"));
    unplug(&mut c, 3, Some("192.168.56.4/24 eth1"));
    c.pass(Duration::from_secs(30));
    assert_eq!(c.holders("ClusterIP").len(), 1);
    unplug(&mut c, 1, None);
    c.until("back", |c| c.holders("ClusterIP") == [1] && c.is_settled());
}

const PROMOTABLE: &str = "<clone id=\"db-clone\"><meta_attributes id=\"m\"><nvpair id=\"p\" name=\"promotable\" value=\"true\"/>\
<nvpair id=\"n\" name=\"notify\" value=\"true\"/></meta_attributes>\
<primitive id=\"db\" class=\"ocf\" provider=\"pacemaker\" type=\"Stateful\"/></clone>";

/// Sets the promotion score, as agents do.
fn score(c: &mut ScriptedCluster, node: u32, score: Option<&str>) {
    let change = Change::Attribute {
        node: format!("node{node}"),
        name: "master-db".into(),
        value: score.map(Into::into),
    };
    c.change(node, change).unwrap();
}

fn action_count(c: &Step, node: u32, act: &str) -> usize {
    let actions = c.executor(node).actions.iter();
    actions.filter(|done| *done == act).count()
}

/// Starts a promotable clone, and an address elsewhere.
fn with_a_primary(address: &str) -> ScriptedCluster {
    let mut c = settled(3);
    let all = format!("{PROMOTABLE}{address}");
    c.change(1, configuration(&[("stonith-enabled", "false")], &all))
        .unwrap();
    for node in 1..=3 {
        score(&mut c, node, Some(if node == 1 { "100" } else { "10" }));
    }
    c.until("promoted", |c| {
        action_count(c, 1, "promote db") == 1 && c.is_settled()
    });
    c
}

/// The first plan after a cut would otherwise move healthy resources according to old scores.
#[apply(on_both_engines!)]
fn a_rejoining_node_brings_its_attributes() {
    let mut c = with_a_primary("");
    c.isolate(&[3]);
    c.until("stopped", |c| action_count(c, 3, "stop db") == 1);
    score(&mut c, 3, None);
    c.heal();
    c.until("whole", Step::is_whole);
    for node in 1..=3 {
        let attributes = &c.manager(node).shared().nodes[&n(3)].attributes;
        assert!(!attributes.contains_key("master-db"), "node {node}");
    }
}

#[apply(on_both_engines!)]
fn a_slow_promotion_delays_no_unrelated_address() {
    let mut c = with_a_primary(ADDRESS);
    let home = c.world().holders("ClusterIP")[0];
    let slow = Duration::from_secs(40);
    c.environment().delays.insert("promote db".into(), slow);
    score(&mut c, 1, None);
    c.until("a promotion", |c| {
        action_count(c, 2, "promote db") + action_count(c, 3, "promote db") == 1
    });
    // Too short to break the ring.
    c.pause(home, Duration::from_millis(600));
    let gap = c.until("an address", |c| c.holders("ClusterIP").len() == 1);
    assert!(gap < Duration::from_secs(2), "{gap:?}");
}
