//! Tests of addresses that are or were used by another machine, and that no address is lost
//! permanently.

use std::collections::BTreeSet;
use std::time::Duration;

use ringwright_node::unstable::manager::resource::{ExitCode, Operation};
use ringwright_node::unstable::manager::{Change, ChangeError, Event};
use ringwright_sims::script::Store;
use ringwright_sims::{ScriptedCluster, Step};

use super::{ADDRESS, configuration, settled, start};

/// The address from the examples, with this IP address and target role.
fn address(ip: &str, role: &str) -> String {
    let parameters = format!(
        "<instance_attributes id=\"i\"><nvpair id=\"ip\" name=\"ip\" value=\"{ip}\"/></instance_attributes>\
<meta_attributes id=\"r\"><nvpair id=\"role\" name=\"target-role\" value=\"{role}\"/></meta_attributes><operations>"
    );
    ADDRESS.replace("<operations>", &parameters)
}

fn on(node: u32, resource: &str) -> Change {
    on_with(node, &[], resource)
}

fn on_with(node: u32, options: &[(&str, &str)], resource: &str) -> Change {
    let Change::Replace {
        text,
        based_on: base,
    } = configuration(options, resource)
    else {
        unreachable!("it is a whole configuration")
    };
    let location = format!(
        "<constraints><rsc_location id=\"l\" rsc=\"ClusterIP\" node=\"node{node}\" score=\"50\"/></constraints>"
    );
    let text = text.replace("<constraints/>", &location).into();
    Change::Replace {
        text,
        based_on: base,
    }
}

fn placed(c: &Step) -> bool {
    c.holders("ClusterIP").len() == 1 && c.is_whole()
}

fn running() -> ScriptedCluster {
    let mut c = settled(3);
    c.change(2, configuration(&[], &address("10.0.0.56", "Started")))
        .unwrap();
    c.until("placed", placed);
    c
}

/// Returns the actions that started the address on a host.
fn starts(c: &Step, id: u32) -> Vec<&str> {
    let actions = c.executor(id).actions.iter().map(String::as_str);
    actions
        .filter(|act| act.starts_with("start") || act.starts_with("inherit"))
        .collect()
}

fn counted(c: &ScriptedCluster) -> Vec<String> {
    let nodes = c.manager(1).shared().nodes.values();
    nodes
        .flat_map(|node| node.attributes.keys().cloned())
        .collect()
}

#[apply(on_both_engines!)]
fn only_a_successor_inherits_an_address() {
    let mut c = running();
    assert_eq!(starts(c.world(), 1), ["start ClusterIP"]);
    c.crash(1);
    c.until("moved", |c| c.holders("ClusterIP") == [2] && c.is_settled());
    assert_eq!(starts(c.world(), 2), ["inherit ClusterIP"]);
    start(&mut c, 1);
    c.until("three", Step::is_whole);
    c.leave(2);
    c.until("moved back", |c| c.holders("ClusterIP") == [1]);
    assert_eq!(
        starts(c.world(), 1),
        ["start ClusterIP", "inherit ClusterIP"]
    );
}

#[apply(on_both_engines!)]
fn a_changed_address_isnt_inherited() {
    let mut c = running();
    c.change(2, configuration(&[], &address("10.0.0.57", "Started")))
        .unwrap();
    c.until("placed", |c| starts(c, 1).len() == 2 && placed(c));
    assert_eq!(starts(c.world(), 1), ["start ClusterIP"; 2]);
}

#[apply(on_both_engines!)]
fn a_stopped_address_isnt_inherited() {
    let mut c = running();
    c.change(2, configuration(&[], &address("10.0.0.56", "Stopped")))
        .unwrap();
    c.until("stopped", |c| {
        c.holders("ClusterIP").is_empty() && c.is_whole()
    });
    c.change(2, configuration(&[], &address("10.0.0.56", "Started")))
        .unwrap();
    c.until("placed", placed);
    assert_eq!(starts(c.world(), 1), ["start ClusterIP"; 2]);
}

#[apply(long_on_both_engines!)]
fn a_foreign_address_is_retried_with_backoff() {
    let mut c = settled(3);
    c.environment().foreign_addresses.insert("ClusterIP".into());
    c.change(2, configuration(&[], ADDRESS)).unwrap();
    c.pass(Duration::from_mins(10));
    for id in 1..=3 {
        let starts = starts(c.world(), id);
        assert!(
            (6..14).contains(&starts.len()),
            "node {id}: {}",
            starts.len()
        );
        assert!(
            starts.iter().all(|start| *start == "start ClusterIP"),
            "{starts:?}"
        );
    }
    c.environment().foreign_addresses.clear();
    assert!(c.within(Duration::from_secs(125), placed));
    let again = starts(c.world(), c.holders("ClusterIP")[0]).len();
    c.pass(Duration::from_mins(10));
    assert_eq!(
        starts(c.world(), c.holders("ClusterIP")[0]).len(),
        again,
        "the address must not move"
    );
}

#[apply(on_both_engines!)]
fn a_failed_address_stays_on_its_new_node() {
    let mut c = settled(3);
    c.executor(1)
        .false_results
        .push((Operation::Start, ExitCode::Error));
    c.change(2, on(1, ADDRESS)).unwrap();
    c.until("placed", placed);
    c.pass(Duration::from_mins(10));
    assert_eq!(c.holders("ClusterIP"), [2]);
    assert_eq!(starts(c.world(), 1).len(), 1);
    for id in [2, 3] {
        c.crash(id);
        start(&mut c, id);
    }
    c.until("placed", placed);
}

/// Three nodes in turn are asked to start the address, and are then paused for longer than its
/// lease.
#[apply(on_both_engines!)]
fn late_starts_dont_count_as_failures() {
    let mut c = running();
    for id in 1..=3 {
        c.change(id, on(id, &address("10.0.0.56", "Stopped")))
            .unwrap();
        c.until("stopped", |c| {
            c.holders("ClusterIP").is_empty() && c.is_whole()
        });
        let before = starts(c.world(), id).len();
        c.request(id, on(id, &address("10.0.0.56", "Started")));
        c.until("asked to start", |c| starts(c, id).len() > before);
        c.freeze(id);
        c.pass(Duration::from_millis(2600));
        c.resume(id);
        assert!(c.within(Duration::from_secs(10), placed), "node {id}");
    }
    assert_eq!(counted(&c), Vec::<String>::new());
}

#[apply(on_both_engines!)]
fn an_unneeded_revocation_is_repaired() {
    let mut c = running();
    for _ in 0..20 {
        c.revoke_leases(1);
        c.until("lost", |c| !placed(c));
        assert!(c.within(Duration::from_secs(2), placed));
    }
    assert_eq!(counted(&c), Vec::<String>::new());
}

/// Returns how many revocations a node has had confirmed.
fn proofs(c: &ScriptedCluster, id: u32) -> usize {
    let events = c.world().resource_events(id);
    events
        .filter(|event| matches!(event, Event::Revoked { .. }))
        .count()
}

/// An attacker records every revocation request, whether or not it arrives, and every confirmation.
#[apply(on_both_engines!)]
fn recorded_revocations_do_nothing() {
    type Fault = fn(&mut ScriptedCluster) -> &mut ScriptedCluster;
    let faults: [(Fault, Fault, usize); 4] = [
        (|c| c.isolate(&[1]), ScriptedCluster::heal, 0),
        (|c| c.freeze(1), |c| c.resume(1), 1),
        (|c| c.crash(1), |c| c.start(1, Store::Kept), 1),
        // The attacker has two confirmations of this host by now, and the address must still wait
        // for the lease.
        (|c| c.isolate(&[1]), ScriptedCluster::heal, 0),
    ];
    let mut c = settled(3);
    // A brief lease would end before the ring has given up a paused holder.
    let lease = [("ringwright-lease", "3s")];
    c.change(2, on_with(1, &lease, &address("10.0.0.56", "Started")))
        .unwrap();
    let is_home = |c: &Step| c.holders("ClusterIP") == [1] && c.is_whole();
    c.until("placed", is_home);
    for (fault, repair, proven) in faults {
        c.pass(Duration::from_millis(100));
        let before = proofs(&c, 2);
        fault(&mut c).until("moved", |c| c.holders("ClusterIP") == [2]);
        assert_eq!(proofs(&c, 2) - before, proven);
        assert_eq!([2, 3].map(|id| c.repeat_revocations(id)), [0; 2]);
        repair(&mut c).until("back", is_home);
        assert_eq!([1, 2, 3].map(|id| c.repeat_revocations(id)), [0; 3]);
    }
}

#[apply(on_both_engines!)]
fn a_holder_replaces_its_revocation_nonce_all_the_time() {
    let mut c = running();
    let mut seen = BTreeSet::new();
    for _ in 0..5 {
        assert!(seen.insert(c.executor(1).ticket().unwrap()));
        assert_eq!(c.executor(2).ticket(), None, "it holds nothing");
        c.pass(Duration::from_secs(61));
    }
    c.crash(1).until("moved", |c| c.holders("ClusterIP") == [2]);
    assert_eq!(proofs(&c, 2), 1);
}

#[apply(on_both_engines!)]
fn a_nodes_own_address_is_refused_as_resource() {
    let mut c = running();
    let refused = c.change(
        1,
        configuration(&[], &address("::ffff:192.168.56.4", "Started")),
    );
    let Err(ChangeError::Refused(reasons)) = refused else {
        panic!("{refused:?}");
    };
    assert_eq!(reasons.len(), 1);
    assert!(
        reasons[0].contains("the address of node node3"),
        "{reasons:?}"
    );
}
