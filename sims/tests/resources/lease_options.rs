//! Options that change whether a running address has a lease, or how long that is. No node may rely
//! on them before the holder has applied them.

use std::time::Duration;

use ringwright_node::unstable::manager::Change;
use ringwright_sims::{Call, ScriptedCluster, Step};

use super::{ADDRESS, actions, configuration, is_down, settled, start};

const UNFENCED: (&str, &str) = ("stonith-enabled", "false");

fn with_meta(name: &str, value: &str) -> Change {
    let meta = format!(
        r#"<meta_attributes id="a"><nvpair id="b" name="{name}" value="{value}"/></meta_attributes></primitive>"#
    );
    configuration(&[UNFENCED], &ADDRESS.replace("</primitive>", &meta))
}

fn with_default(name: &str, value: &str) -> Change {
    let Change::Replace {
        text,
        based_on: base,
    } = configuration(&[UNFENCED], ADDRESS)
    else {
        unreachable!("the change replaces the whole configuration");
    };
    let defaults = format!(
        r#"<constraints/><rsc_defaults><meta_attributes id="a"><nvpair id="b" name="{name}" value="{value}"/></meta_attributes></rsc_defaults>"#
    );
    let text = text.replace("<constraints/>", &defaults).into();
    Change::Replace {
        text,
        based_on: base,
    }
}

/// Returns each configuration in which the address has no lease.
fn without_lease() -> [Change; 6] {
    [
        configuration(&[UNFENCED, ("ringwright-lease", "false")], ADDRESS),
        configuration(&[UNFENCED, ("maintenance-mode", "true")], ADDRESS),
        with_meta("ringwright-lease", "false"),
        with_meta("is-managed", "false"),
        with_default("ringwright-lease", "false"),
        with_default("is-managed", "false"),
    ]
}

/// Returns a cluster in which node 1 has had the address on a lease, and then got this
/// configuration.
fn running_with(change: Change) -> ScriptedCluster {
    let mut c = settled(3);
    c.configure(ADDRESS).until("placed", |c| {
        c.holders("ClusterIP") == [1] && c.is_settled()
    });
    c.change(2, change).unwrap();
    assert!(!c.within(Duration::from_secs(15), is_off));
    c
}

fn is_off(c: &Step) -> bool {
    c.holders("ClusterIP").is_empty()
}

#[apply(on_both_engines!)]
fn a_running_address_loses_and_regains_its_lease_without_a_gap() {
    for change in without_lease() {
        let mut c = running_with(change);
        assert_eq!(c.manager(1).leases().count(), 0);
        c.configure(ADDRESS);
        assert!(!c.within(Duration::from_secs(1), is_off));
        assert!(actions(c.world()).all(|it| it != "stop ClusterIP"));
        c.isolate(&[1]).crash(1);
        c.until("moved", |c| c.holders("ClusterIP") == [2]);
        assert_eq!(c.verdict(), Ok(()));
    }
}

#[apply(on_both_engines!)]
fn an_address_that_has_not_got_its_lease_yet_starts_elsewhere_only_after_fencing() {
    for change in without_lease() {
        let mut c = running_with(change);
        c.environment().blocked.insert(1, Call::Action);
        c.configure(ADDRESS).pass(Duration::from_secs(1));
        // The other nodes still remember that the address has no lease after the holder's next
        // process, which dies before it has probed.
        start(c.crash(1), 1);
        c.until("three", |c| c.manager(1).is_quorate());
        c.crash(1).pass(Duration::from_mins(1));
        assert_eq!(c.holders("ClusterIP"), [1]);
        let why = c.manager(2).planning_errors().collect::<String>();
        assert!(why.starts_with("ClusterIP may still run on node1"), "{why}");
        let node = "node1".into();
        c.remove_resources(1)
            .change(2, Change::ConfirmFenced { node })
            .unwrap();
        c.until("moved", |c| c.holders("ClusterIP") == [2]);
        assert_eq!(c.verdict(), Ok(()));
    }
}

#[apply(on_both_engines!)]
fn an_address_without_a_lease_on_a_lost_node_does_not_start_under_another_name() {
    let mut c = running_with(configuration(
        &[UNFENCED, ("maintenance-mode", "true")],
        ADDRESS,
    ));
    c.crash(1)
        .until("two", |c| c.manager(2).members().len() == 2);
    let renamed = ADDRESS.replace("ClusterIP", "vip");
    c.change(2, configuration(&[UNFENCED], &renamed)).unwrap();
    assert!(!c.within(Duration::from_mins(1), |c| !c.holders("vip").is_empty()));
    let why = c.manager(2).planning_errors().collect::<String>();
    assert!(why.contains("ClusterIP may still run on node1"), "{why}");
    // The next process doesn't know the deleted resource, so the operator is told.
    start(&mut c, 1);
    c.until("three", |c| c.is_whole() && c.is_settled());
    let warnings = c.manager(2).warnings().concat();
    assert!(
        warnings.contains("ClusterIP was deleted, but may still run on node1"),
        "{warnings}"
    );
}

#[apply(on_both_engines!)]
fn a_shorter_lease_does_not_apply_to_a_holder_that_has_not_heard_of_it() {
    let mut c = running_with(configuration(&[("ringwright-lease", "60s")], ADDRESS));
    c.isolate(&[1])
        .until("two", |c| c.manager(2).members().len() == 2);
    c.change(2, configuration(&[], ADDRESS)).unwrap();
    // Restarting the other nodes makes each forget what it has seen itself.
    for id in [2, 3] {
        start(c.crash(id), id);
        c.pass(Duration::from_secs(2));
    }
    c.within(Duration::from_mins(2), |c| c.holders("ClusterIP") == [2]);
    assert_eq!((c.holders("ClusterIP"), c.verdict()), (vec![2], Ok(())));
}

#[apply(on_both_engines!)]
fn all_daemons_can_be_stopped_in_maintenance_while_the_address_and_its_service_stay() {
    let group = format!(
        r#"<group id="g">{ADDRESS}<primitive id="web" class="ocf" provider="pacemaker" type="Dummy"/></group>"#
    );
    let mut c = settled(3);
    c.change(1, configuration(&[UNFENCED], &group)).unwrap();
    c.until("placed", |c| c.holders("web") == [1] && c.is_settled());
    c.change(
        1,
        configuration(&[UNFENCED, ("maintenance-mode", "true")], &group),
    )
    .unwrap();
    c.leave(1)
        .leave(2)
        .until("gone", |c| is_down(c, 1) && is_down(c, 2));
    assert!(!c.crash(3).within(Duration::from_mins(1), is_off));
    for id in 1..=3 {
        start(&mut c, id);
    }
    c.until("three", Step::is_whole);
    c.change(1, configuration(&[UNFENCED], &group)).unwrap();
    assert!(!c.within(Duration::from_secs(30), is_off));
    assert_eq!(actions(c.world()).find(|it| it.starts_with("stop")), None);
    assert_eq!(c.manager(1).leases().count(), 1);
}
