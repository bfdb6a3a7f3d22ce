//! Tests of which nodes are fenced and by which node, and above all that healthy nodes aren't.

use std::time::Duration;

use ringwright_node::unstable::manager::resource::{ExitCode, Operation};
use ringwright_node::unstable::manager::{Change, Presence};
use ringwright_sims::script::{Link, Store};
use ringwright_sims::{ScriptedCluster, Step};

use super::{ADDRESS, actions, configuration, fencings, is_down, n, settled, start, started};

/// Creates a fence device whose parameter `id` is its own id. Further parameters are given as
/// `name=value`.
pub(super) fn device(id: &str, parameters: &[&str]) -> String {
    let all = parameters.iter().enumerate().map(|(index, pair)| {
        let (name, value) = pair.split_once('=').unwrap();
        format!("<nvpair id=\"{id}-{index}\" name=\"{name}\" value=\"{value}\"/>")
    });
    let all: Vec<_> = all.collect();
    let all = all.concat();
    format!(
        "<primitive id=\"{id}\" class=\"stonith\" type=\"fence_x\"><instance_attributes id=\"{id}-p\">\
<nvpair id=\"{id}-id\" name=\"id\" value=\"{id}\"/>{all}</instance_attributes><operations>\
<op id=\"{id}-m\" name=\"monitor\" interval=\"60s\"/></operations></primitive>"
    )
}

pub(super) const WEB: &str = "<primitive id=\"web\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\">\
<operations><op id=\"w\" name=\"monitor\" interval=\"10s\"/></operations></primitive>";

/// Returns `WEB`, disabled.
fn disabled() -> String {
    let off = "<meta_attributes id=\"w-m\"><nvpair id=\"w-r\" name=\"target-role\" value=\"Stopped\"/></meta_attributes>";
    WEB.replace("<operations>", &format!("{off}<operations>"))
}

/// Creates three nodes, with `web` on the first.
pub(super) fn running(devices: &str) -> ScriptedCluster {
    let mut c = settled(3);
    c.change(1, configuration(&[], &format!("{WEB}{devices}")))
        .unwrap();
    c.until("placed", |c| c.holders("web") == [1] && c.is_settled());
    c
}

/// Returns the node that holds the resource.
fn home(c: &Step, resource: &str) -> u32 {
    c.holders(resource)[0]
}

fn warns(cluster: &ScriptedCluster, of: &str) -> bool {
    let warnings = cluster.manager(1).warnings();
    warnings.iter().any(|warning| warning.starts_with(of))
}

#[apply(on_both_engines!)]
fn a_fence_device_alone_fences_no_node() {
    let mut c = running(&device("p1", &[]));
    c.pass(Duration::from_mins(3));
    assert_eq!(fencings(&c), Vec::<String>::new());
    assert!(c.world().is_whole());
    // Agents are asked whether the device responds, but never to probe or stop it.
    let mut actions: Vec<_> = actions(c.world())
        .filter(|act| act.ends_with("p1"))
        .cloned()
        .collect();
    actions.dedup();
    assert_eq!(actions, ["start p1", "monitor p1"]);
    c.change(
        2,
        configuration(&[], &format!("{WEB}{}", device("p1", &["a=b"]))),
    )
    .unwrap();
    c.pass(Duration::from_secs(5));
    c.change(2, configuration(&[("stonith-enabled", "false")], WEB))
        .unwrap();
    c.pass(Duration::from_secs(5));
    assert_eq!(fencings(&c), Vec::<String>::new());
    assert_eq!(c.holders("web").len(), 1);
}

#[apply(on_both_engines!)]
fn a_lost_node_is_fenced_once_before_failover() {
    let mut c = running(&device("p1", &[]));
    c.crash(1);
    c.until("moved", |c| {
        c.holders("web").len() == 1 && home(c, "web") != 1
    });
    c.pass(Duration::from_secs(30));
    assert_eq!(fencings(&c), ["p1 reboot node1"]);
    assert_eq!(
        c.manager(2).shared().nodes[&n(1)].presence,
        Presence::Fenced
    );
    start(&mut c, 1);
    c.until("whole", Step::is_whole);
    c.pass(Duration::from_secs(30));
    assert_eq!(fencings(&c).len(), 1);
}

#[apply(on_both_engines!)]
fn only_a_failed_stop_causes_fencing() {
    for (code, fenced) in [
        (ExitCode::Unimplemented, false),
        (ExitCode::NotInstalled, false),
        (ExitCode::InsufficientPrivileges, false),
        (ExitCode::NotConfigured, false),
        (ExitCode::NotRunning, false),
        (ExitCode::Error, true),
    ] {
        let mut c = running(&device("p1", &[]));
        let at = home(c.world(), "web");
        c.executor(at).false_results.push((Operation::Stop, code));
        let away =
            format!("<rsc_location id=\"l\" rsc=\"web\" node=\"node{at}\" score=\"-INFINITY\"/>");
        let Change::Replace {
            text,
            based_on: base,
        } = configuration(&[], &format!("{WEB}{ADDRESS}{}", device("p1", &[])))
        else {
            unreachable!();
        };
        let text = text.replace(
            "<constraints/>",
            &format!("<constraints>{away}</constraints>"),
        );
        let asker = at % 3 + 1;
        c.change(
            asker,
            Change::Replace {
                text: text.into(),
                based_on: base,
            },
        )
        .unwrap();
        c.pass(Duration::from_secs(20));
        let expected = if fenced {
            [format!("p1 reboot node{at}")].to_vec()
        } else {
            Vec::new()
        };
        assert_eq!(fencings(&c), expected, "{code}");
        // Everything else continues in any case.
        assert_eq!(c.holders("ClusterIP").len(), 1, "{code}");
        if fenced || code == ExitCode::NotRunning {
            // The node with the false answer may still hold it.
            let moved = c.holders("web").iter().any(|id| *id != at);
            assert!(moved, "{code}");
        }
        assert_eq!(c.verdict().is_err(), code == ExitCode::NotRunning, "{code}");
    }
}

/// Makes the resource's monitor and stop fail on every node.
fn break_agent(c: &mut ScriptedCluster, resource: &str) {
    let both = ["monitor", "stop"].map(|operation| format!("{operation} {resource}"));
    c.environment().failing_actions.extend(both);
}

/// Otherwise broken agents would cause one healthy node after another to be fenced, as long as the
/// nodes return.
#[apply(on_both_engines!)]
fn at_most_two_nodes_are_fenced_for_failed_stops() {
    let mut c = settled(3);
    let other = WEB.replace("web", "db");
    let all = format!("{WEB}{other}{}", device("p1", &[]));
    c.change(1, configuration(&[], &all)).unwrap();
    c.until("placed", |c| c.is_settled() && c.holders("db").len() == 1);
    break_agent(&mut c, "web");
    break_agent(&mut c, "db");
    for _ in 0..6 {
        c.pass(Duration::from_secs(20));
        (1..=3).for_each(|id| start(&mut c, id));
    }
    assert_eq!(fencings(&c).len(), 2, "{:?}", fencings(&c));
    assert!(warns(&c, "failed stops no longer cause fencing"));
    // Other resources aren't affected.
    let more = configuration(&[], &format!("{all}{ADDRESS}"));
    c.change(1, more).unwrap();
    c.until("an address", |c| c.holders("ClusterIP").len() == 1);
    c.environment().failing_actions.clear();
    let cleanup = Change::Cleanup {
        resource: None,
        node: None,
    };
    c.change(1, cleanup).unwrap();
    c.until("started again", |c| {
        c.holders("web").len() == 1 && c.holders("db").len() == 1
    });
    assert!(!warns(&c, "failed stops no longer"));
}

/// Probes of an agent that hangs fail, so every node has to stop a resource that it never started.
#[apply(on_both_engines!)]
fn a_resource_that_never_ran_causes_no_fencing() {
    let mut c = settled(3);
    break_agent(&mut c, "web");
    let all = format!("{WEB}{}", device("p1", &[]));
    c.change(1, configuration(&[], &all)).unwrap();
    c.pass(Duration::from_mins(2));
    assert_eq!(fencings(&c), <[&str; 0]>::default());
    // Once it is deleted, nothing else waits for it, and a node that is lost is fenced.
    let rest = format!("{}{ADDRESS}", device("p1", &[]));
    c.change(1, configuration(&[], &rest)).unwrap();
    c.until("an address", |c| c.holders("ClusterIP").len() == 1);
    assert!(warns(&c, "web was deleted, but node"));
    c.crash(3);
    c.pass(Duration::from_secs(20));
    assert_eq!(fencings(&c).len(), 1, "{:?}", fencings(&c));
}

/// A resource's timeouts are removed with its definition, and no other node will start it.
#[apply(on_both_engines!)]
fn a_deleted_resource_causes_no_fencing() {
    let mut c = running(&device("p1", &[]));
    let slow = Duration::from_secs(45);
    c.environment().delays.insert("stop web".into(), slow);
    c.change(1, configuration(&[], &device("p1", &[]))).unwrap();
    c.pass(Duration::from_mins(1));
    assert_eq!(c.holders("web"), <[u32; 0]>::default());
    assert_eq!(fencings(&c), <[&str; 0]>::default());
    let mut c = running(&device("p1", &[]));
    break_agent(&mut c, "web");
    c.change(1, configuration(&[], &device("p1", &[]))).unwrap();
    c.pass(Duration::from_mins(1));
    assert_eq!(fencings(&c), <[&str; 0]>::default());
    assert!(warns(&c, "web was deleted, but node1 could not stop it"));
}

/// The fenced node stays off, so the other two can't be fenced, and continue.
#[apply(on_both_engines!)]
fn a_failed_stop_on_two_remaining_nodes_blocks_no_address() {
    let mut c = running(&device("p1", &[]));
    break_agent(&mut c, "web");
    c.pass(Duration::from_mins(1));
    assert_eq!(fencings(&c).len(), 1, "{:?}", fencings(&c));
    let mut left = (1..=3).filter(|id| !is_down(c.world(), *id));
    let asked = left.next().unwrap();
    let all = format!("{WEB}{}{ADDRESS}", device("p1", &[]));
    c.change(asked, configuration(&[], &all)).unwrap();
    c.until("an address", |c| c.holders("ClusterIP").len() == 1);
}

#[apply(on_both_engines!)]
fn connected_nodes_are_fenced_one_at_a_time() {
    let mut c = settled(5);
    let clone = format!("<clone id=\"all\">{WEB}</clone>");
    let devices = device("p1", &[]);
    c.change(
        1,
        configuration(
            &[("concurrent-fencing", "true")],
            &format!("{devices}{clone}"),
        ),
    )
    .unwrap();
    c.until("placed", |c| c.holders("web").len() == 5 && c.is_settled());
    for id in [2, 3] {
        c.executor(id)
            .false_results
            .push((Operation::Stop, ExitCode::Error));
    }
    c.environment().inert_devices = true;
    c.change(
        1,
        configuration(
            &[("concurrent-fencing", "true")],
            &format!("{devices}<clone id=\"all\">{}</clone>", disabled()),
        ),
    )
    .unwrap();
    c.pass(Duration::from_millis(500));
    assert_eq!(fencings(&c).len(), 1);
    // The device reported success, and the machine may still be shutting down.
    c.pass(Duration::from_secs(30));
    assert_eq!(fencings(&c).len(), 1, "{:?}", fencings(&c));
}

#[apply(on_both_engines!)]
fn an_inert_device_fences_no_node() {
    let mut c = running(&device("p1", &[]));
    let at = home(c.world(), "web");
    c.environment().inert_devices = true;
    c.executor(at)
        .false_results
        .push((Operation::Stop, ExitCode::Error));
    c.change(
        at % 3 + 1,
        configuration(
            &[],
            &format!("{}{ADDRESS}{}", device("p1", &[]), disabled()),
        ),
    )
    .unwrap();
    c.pass(Duration::from_secs(15));
    // The node is still connected, so it wasn't fenced. Its resources aren't started elsewhere, and
    // it remains a member.
    assert_eq!(
        c.manager(1).shared().nodes[&n(at)].presence,
        Presence::Member
    );
    assert_eq!(c.manager(1).members().len(), 3);
    assert_eq!(c.holders("web"), [at]);
    // There is no report during a retry.
    c.within(Duration::from_secs(5), |c| {
        c.manager(1).unfenced().next().is_some()
    });
    let (_, why) = c
        .manager(1)
        .unfenced()
        .next()
        .expect("the reason is reported");
    assert!(why.contains("still online"), "{why}");
}

#[apply(on_both_engines!)]
fn a_fenced_node_without_a_restart_is_reported() {
    let mut c = running(&device("p1", &[]));
    c.environment().inert_devices = true;
    c.isolate(&[1]);
    c.until("fenced, according to the device", |c| {
        !c.environment().fenced.is_empty()
    });
    c.pass(Duration::from_secs(2));
    let is_reported = |c: &ScriptedCluster| {
        let warnings = c.manager(2).warnings();
        warnings.iter().any(|it| it.contains("without a restart"))
    };
    assert!(!is_reported(&c));
    c.heal().pass(Duration::from_secs(10));
    assert!(is_reported(&c));
    c.crash(1).pass(Duration::from_secs(2));
    c.start(1, Store::Kept).pass(Duration::from_secs(10));
    assert!(!is_reported(&c));
}

#[apply(on_both_engines!)]
fn fencing_without_a_device_is_retried_after_a_change() {
    let mut c = running(&device("p1", &["pcmk_host_list=node2 node3"]));
    c.crash(1);
    c.until("tried", |c| c.manager(2).unfenced().next().is_some());
    let asked = |c: &Step| {
        let shared = c.manager(2).shared();
        shared
            .unfenced
            .get(&n(1))
            .map(|unfenced| (unfenced.failures, unfenced.no_device))
    };
    c.pass(Duration::from_mins(1));
    assert_eq!(asked(c.world()), Some((1, true)));
    assert_eq!(fencings(&c), Vec::<String>::new());
    assert!(c.holders("web").iter().all(|id| *id == 1));
    c.change(
        2,
        configuration(&[], &format!("{WEB}{}", device("p1", &[]))),
    )
    .unwrap();
    c.until("moved", |c| c.holders("web").iter().any(|id| *id != 1));
    assert_eq!(fencings(&c), ["p1 reboot node1"]);
}

#[apply(on_both_engines!)]
fn failed_fencing_is_retried_with_backoff() {
    let mut c = running(&device("p1", &[]));
    c.environment()
        .failing_requests
        .insert("p1 reboot node1".into());
    c.crash(1);
    c.pass(Duration::from_mins(1));
    // After 1, 2, 4, 8, 16 and 32 s, twice each time.
    let count = fencings(&c).len();
    assert!((10..=14).contains(&count), "{:?}", fencings(&c));
    c.environment().failing_requests.clear();
    c.until("moved", |c| c.holders("web").iter().any(|id| *id != 1));
}

#[apply(on_both_engines!)]
fn a_node_that_returns_in_time_isnt_fenced() {
    let mut c = running(&device("p1", &["pcmk_delay_base=5s"]));
    c.isolate(&[1]);
    c.until("two", |c| {
        c.manager(2).members().len() == 2 && c.manager(2).is_settled()
    });
    c.pass(Duration::from_secs(2));
    c.heal();
    c.until("whole", Step::is_whole);
    c.pass(Duration::from_secs(30));
    assert_eq!(fencings(&c), Vec::<String>::new());
    assert_eq!(c.holders("web").len(), 1);
}

#[apply(on_both_engines!)]
fn a_paused_fencer_spares_a_returned_node() {
    // The node would be fenced after 2.6 s. The fencer is paused until later, or until just before.
    for pause in [2000, 1300] {
        for fencer in [2, 3, 4] {
            let mut c = settled(4);
            let all = configuration(&[], &format!("{WEB}{}", device("p1", &[])));
            c.change(1, all).unwrap();
            c.until("placed", |c| !c.holders("web").is_empty() && c.is_settled());
            c.isolate(&[1]).pass(Duration::from_secs(1));
            c.freeze(fencer).pass(Duration::from_millis(200));
            c.heal().pass(Duration::from_millis(pause));
            c.resume(fencer).pass(Duration::from_secs(30));
            assert_eq!(fencings(&c), Vec::<String>::new(), "{fencer}, {pause} ms");
        }
    }
}

/// Two nodes that can't reach each other can't be in one ring, so one of them is excluded. The
/// others still receive from it.
#[apply(on_both_engines!)]
fn an_excluded_node_gets_time_to_rejoin() {
    for (cut, fenced) in [(12, 0), (30, 1)] {
        let mut c = settled(4);
        let all = configuration(&[], &format!("{WEB}{}", device("p1", &[])));
        c.change(1, all).unwrap();
        c.until("placed", |c| !c.holders("web").is_empty() && c.is_settled());
        c.cut(&[3], &[4]).pass(Duration::from_secs(cut));
        assert_eq!(fencings(&c).len(), fenced, "after {cut} s");
        c.heal().pass(Duration::from_secs(30));
        assert_eq!(fencings(&c).len(), fenced, "after {cut} s, healed");
        assert_eq!(c.world().is_whole(), fenced == 0);
    }
}

#[apply(on_both_engines!)]
fn a_minority_fences_no_node() {
    let mut c = running(&device("p1", &[]));
    c.environment().inert_devices = true;
    c.isolate(&[1]);
    c.pass(Duration::from_secs(20));
    assert!(!fencings(&c).is_empty());
    assert!(
        fencings(&c)
            .iter()
            .all(|fenced| fenced == "p1 reboot node1"),
        "{:?}",
        fencings(&c)
    );
}

#[apply(on_both_engines!)]
fn a_leased_address_needs_no_fencing() {
    let mut c = settled(3);
    let devices = device("p1", &[]);
    c.change(1, configuration(&[], &format!("{ADDRESS}{WEB}{devices}")))
        .unwrap();
    c.until("placed", |c| {
        c.holders("ClusterIP").len() == 1 && c.is_settled()
    });
    let at = home(c.world(), "ClusterIP");
    c.environment()
        .failing_requests
        .insert(format!("p1 reboot node{at}"));
    c.crash(at);
    let moved = |c: &Step| c.holders("ClusterIP").iter().any(|id| *id != at);
    assert!(c.within(Duration::from_secs(10), moved));
}

#[apply(on_both_engines!)]
fn fencing_follows_levels_and_skips_disabled_devices() {
    let off = "<meta_attributes id=\"off\"><nvpair id=\"o1\" name=\"target-role\" value=\"Stopped\"/></meta_attributes>";
    let disabled = device("p0", &[]).replace("<operations>", &format!("{off}<operations>"));
    let devices = format!("{disabled}{}{}", device("p1", &[]), device("p2", &[]));
    let mut c = running(&devices);
    let at = home(c.world(), "web");
    c.crash(at);
    c.until("fenced", |c| !c.environment().fenced.is_empty());
    assert_eq!(fencings(&c), [format!("p1 reboot node{at}")]);
    let mut c = running(&devices);
    let Change::Replace {
        text,
        based_on: base,
    } = configuration(&[], &format!("{WEB}{devices}"))
    else {
        unreachable!();
    };
    let levels = "</constraints><fencing-topology><fencing-level id=\"l0\" target-pattern=\"node.*\" index=\"1\" devices=\"p0\"/>\
<fencing-level id=\"l1\" target-pattern=\"node.*\" index=\"2\" devices=\"p1,p2\"/></fencing-topology>";
    let text = text.replace("<constraints/>", &format!("<constraints>{levels}"));
    c.change(
        1,
        Change::Replace {
            text: text.into(),
            based_on: base,
        },
    )
    .unwrap();
    c.until("settled", Step::is_settled);
    let skipped = "fencing level 1 of node3 is skipped: p0 is disabled";
    assert!(warns(&c, skipped));
    c.crash(3);
    c.pass(Duration::from_secs(10));
    let expected = ["p1 off", "p2 off", "p1 on", "p2 on"].map(|it| format!("{it} node3"));
    assert_eq!(fencings(&c), expected);
}

/// A machine with only one power supply on is one failure away from an outage.
#[apply(on_both_engines!)]
fn a_power_supply_is_restored_if_the_fencer_dies() {
    let devices = format!("{}{}", device("p1", &[]), device("p2", &[]));
    let mut c = settled(5);
    let Change::Replace {
        text,
        based_on: base,
    } = configuration(&[], &devices)
    else {
        unreachable!("the change replaces the whole configuration");
    };
    let level = "<constraints/><fencing-topology><fencing-level id=\"l\" target=\"node5\" index=\"1\" devices=\"p1,p2\"/>\
</fencing-topology>";
    let text = text.replace("<constraints/>", level).into();
    c.change(
        1,
        Change::Replace {
            text,
            based_on: base,
        },
    )
    .unwrap();
    c.until("settled", Step::is_settled);
    let slow = Duration::from_secs(10);
    c.environment().delays.insert("p2 off node5".into(), slow);
    c.environment()
        .failing_requests
        .insert("p2 off node5".into());
    c.crash(5);
    c.until("one supply is off", |c| !c.environment().fenced.is_empty());
    let fencer = (1..=4).find(|id| c.manager(*id).is_fencing()).unwrap();
    c.pass(Duration::from_secs(1));
    start(&mut c, 5);
    c.crash(fencer);
    c.pass(Duration::from_secs(5));
    let of_5 = fencings(&c).iter().filter(|asked| asked.ends_with("node5"));
    assert_eq!(of_5.collect::<Vec<_>>(), ["p1 off node5", "p1 on node5"]);
    let other = c.manager(fencer % 4 + 1);
    assert!(other.shared().supplies_off.is_empty());
}

#[apply(on_both_engines!)]
fn a_failed_device_is_reported_despite_a_successful_one() {
    let devices = format!("{}{}", device("p1", &[]), device("p2", &[]));
    let mut c = running(&devices);
    c.environment()
        .failing_requests
        .insert("p1 reboot node3".into());
    c.crash(3);
    c.pass(Duration::from_secs(15));
    assert!(fencings(&c).contains(&"p2 reboot node3".to_owned()));
    let warning = "node3 was fenced, but a device failed: p1: ";
    assert!(warns(&c, warning), "{:?}", c.manager(1).warnings());
    let cleanup = Change::Cleanup {
        resource: None,
        node: None,
    };
    c.change(1, cleanup).unwrap();
    assert!(!warns(&c, warning));
}

#[apply(on_both_engines!)]
fn a_node_never_seen_gets_time_to_start() {
    let mut c = running(&device("p1", &[]));
    let all = format!("{WEB}{ADDRESS}{}", device("p1", &[]));
    let Change::Replace {
        text,
        based_on: base,
    } = configuration(&[], &all)
    else {
        unreachable!();
    };
    let nodes = "<nodes><node id=\"1\" uname=\"node1\"/><node id=\"2\" uname=\"node2\"/><node id=\"3\" uname=\"node3\"/></nodes>";
    let text = text.replace("<nodes/>", nodes);
    c.change(
        1,
        Change::Replace {
            text: text.into(),
            based_on: base,
        },
    )
    .unwrap();
    for id in 1..=3 {
        c.crash(id);
    }
    start(&mut c, 1);
    start(&mut c, 2);
    c.pass(Duration::from_secs(15));
    assert_eq!(fencings(&c), Vec::<String>::new());
    // An address only waits for leases.
    assert_eq!(c.holders("ClusterIP").len(), 1);
    start(&mut c, 3);
    c.until("whole", Step::is_whole);
    assert_eq!(fencings(&c), Vec::<String>::new());
    for id in 1..=3 {
        c.crash(id);
    }
    start(&mut c, 1);
    start(&mut c, 2);
    c.until("fenced", |c| !c.environment().fenced.is_empty());
    assert_eq!(fencings(&c), ["p1 reboot node3"]);
}

#[apply(on_both_engines!)]
fn a_node_never_seen_is_probed_before_its_service_starts_elsewhere() {
    let mut c = running(&device("p1", &[]));
    // In some rounds, the other nodes plan before the last one's manager has joined.
    let late = Link {
        reorder: 200,
        late: Duration::from_millis(30),
        ..Link::default()
    };
    c.link(&[1, 2, 3], &[1, 2, 3], late);
    for _ in 0..30 {
        for id in 1..=3 {
            c.crash(id);
        }
        start(&mut c, 2);
        start(&mut c, 3);
        c.pass(Duration::from_secs(3));
        start(&mut c, 1);
        let has_moved = |c: &Step| c.holders("web") != [1];
        assert!(!c.within(Duration::from_secs(3), has_moved));
    }
}

#[apply(on_both_engines!)]
fn a_node_without_a_manager_isnt_fenced() {
    let mut c = started(3, &[3]);
    c.until("settled", |c| c.is_settled() && c.manager(2).is_quorate());
    let Change::Replace {
        text,
        based_on: base,
    } = configuration(&[], &format!("{WEB}{}", device("p1", &[])))
    else {
        unreachable!();
    };
    let text = text.replace(
        "<nodes/>",
        "<nodes><node id=\"3\" uname=\"node3\"/></nodes>",
    );
    c.change(
        1,
        Change::Replace {
            text: text.into(),
            based_on: base,
        },
    )
    .unwrap();
    c.until("placed", |c| c.holders("web").len() == 1);
    c.pass(Duration::from_secs(40));
    assert_eq!(fencings(&c), Vec::<String>::new());
}
