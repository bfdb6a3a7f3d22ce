//! Tests that the length of leases adapts to the ring's failure detection mode and latency, and
//! that services without a lease make the ring `patient`.

use std::time::Duration;

use ringwright_node::unstable::manager::Event;
use ringwright_sims::narrate::{Detail, story};
use ringwright_sims::script::{Link, ScriptCommand, Store};
use ringwright_sims::{ScriptedCluster, Settings, Step, World};
use ringwright_totem::ring::{Cause, Mode, PhaseName};

use super::{ADDRESS, actions, configuration, fencings, n, start};
use crate::patience::{conf, settings};
use crate::slow::distant;

const fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

pub(super) fn managed(nodes: u32, totem: &str, corosync: &[u32]) -> Settings {
    let mut settings = settings(&conf(nodes, totem), corosync, 7).with_resources();
    settings.managers.retain(|node| !corosync.contains(&node.0));
    settings
}

/// Runs these resources; the address is on node 1.
pub(super) fn run(c: &mut ScriptedCluster, resources: &str) {
    c.until_one_ring();
    c.until("settled", |c| c.is_settled() && c.manager(1).is_quorate());
    c.change(1, configuration(&[], resources)).unwrap();
    c.until("placed", |c| {
        c.holders("ClusterIP") == [1] && c.is_settled()
    });
    c.pass(secs(5));
}

fn running(settings: Settings) -> ScriptedCluster {
    let mut c = ScriptedCluster::started(settings);
    run(&mut c, ADDRESS);
    c
}

#[track_caller]
pub(super) fn assert_held(c: &ScriptedCluster) {
    let mut events = c.world().resource_events(1);
    let has_lapsed = events.any(|it| matches!(it, Event::LeaseExpired { .. }));
    assert!(
        !has_lapsed,
        "{}",
        story(c.world().history(), Detail::Phases)
    );
    assert_eq!(c.holders("ClusterIP"), [1]);
}

fn stall(c: &mut ScriptedCluster, node: u32, time: Duration) {
    c.freeze(node).isolate(&[node]).pass(time);
    c.heal().resume(node).pass(secs(20));
}

#[apply(on_both_engines!)]
fn services_sit_out_what_corosync_sits_out() {
    let mut c = ScriptedCluster::started(managed(3, "transport: knet", &[]));
    let group = format!(
        "<group id=\"site\">{ADDRESS}<primitive id=\"db\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"/></group>\
         <primitive id=\"power\" class=\"stonith\" type=\"fence_x\"/>"
    );
    run(&mut c, &group);
    let mode = |c: &ScriptedCluster| c.node(2).engine().ring().mode();
    assert_eq!(mode(&c), Mode::Patient(n(1), Cause::Services));
    for (node, millis) in [(1, 500), (1, 3000), (1, 7500), (2, 7500)] {
        stall(&mut c, node, Duration::from_millis(millis));
    }
    assert_eq!(actions(c.world()).find(|it| it.starts_with("stop")), None);
    assert!(fencings(&c).is_empty());
    assert_held(&c);
    c.change(1, configuration(&[], ADDRESS)).unwrap();
    assert_eq!(mode(c.pass(secs(1))), Mode::Fast);
}

#[apply(on_both_engines!)]
fn a_holder_in_a_patient_ring_outlasts_its_own_pause_and_the_loss_of_another_node() {
    for (nodes, corosync) in [(3, &[][..]), (3, &[2]), (4, &[2, 3])] {
        let mut c = running(managed(nodes, "transport: udpu\ntoken: 10000", corosync));
        stall(&mut c, 1, secs(20));
        c.crash(nodes).pass(secs(60));
        assert_held(&c);
    }
}

#[apply(on_both_engines!)]
fn leases_grow_when_a_client_needs_conservative_timeouts() {
    let mut c = running(managed(3, "transport: knet", &[]));
    c.set_followed(3, true).pass(Duration::from_millis(50));
    stall(&mut c, 1, secs(7));
    assert_held(&c);
}

#[apply(on_both_engines!)]
fn leases_follow_a_reload() {
    let mut settings = managed(3, "transport: knet", &[]);
    let files = &mut settings.setup.as_mut().unwrap().files;
    files.insert(
        "cloud".into(),
        conf(3, "transport: knet\ntoken: 30000").into(),
    );
    let mut c = running(settings);
    for node in [1, 2, 3].map(n) {
        let name = "cloud".into();
        c.apply(&ScriptCommand::File { node, name });
    }
    c.apply(&ScriptCommand::Reload(n(2)))
        .pass(Duration::from_millis(50));
    stall(&mut c, 1, secs(60));
    assert_held(&c);
    c.isolate(&[1])
        .until("moved", |c| c.holders("ClusterIP") == [2]);
}

/// Node 1's file gives it all votes, while the others still count and announce theirs.
#[apply(on_both_engines!)]
fn a_minority_does_not_renew_its_own_lease_after_a_reload() {
    let mut settings = managed(5, "transport: udpu", &[]);
    let selfish = (2..=5).fold(conf(5, "transport: udpu"), |conf, node| {
        conf.replace(
            &format!("name: n{node}\n"),
            &format!("name: n{node}\nquorum_votes: 0\n"),
        )
    });
    let files = &mut settings.setup.as_mut().unwrap().files;
    files.insert("selfish".into(), selfish.into());
    let (mut c, node, name) = (running(settings), n(1), "selfish".into());
    c.apply(&ScriptCommand::File { node, name })
        .apply(&ScriptCommand::Reload(node));
    c.pass(secs(5)).freeze(3).pass(Duration::from_millis(100));
    let lease_end = |c: &ScriptedCluster| c.manager(1).leases().next().and_then(|(_, until)| until);
    let before = lease_end(c.pass(Duration::from_millis(300)));
    assert_eq!(lease_end(c.pass(Duration::from_millis(1500))), before);
}

#[apply(on_both_engines!)]
fn a_cut_while_a_host_changes_to_corosync_costs_no_address() {
    for nodes in [3, 4, 5] {
        let mut c = running(managed(nodes, "transport: udpu", &[]));
        c.leave(2).pass(secs(1)).apply(&ScriptCommand::Install {
            node: n(2),
            implementation: ringwright_sims::Implementation::Corosync3_1_7,
        });
        start(&mut c, 2);
        let is_called =
            |c: &Step| c.node(n(1)).unwrap().engine().ring().phase() == PhaseName::Gather;
        assert!(c.within(secs(5), is_called));
        c.isolate(&[nodes]).pass(secs(30));
        assert_held(&c);
    }
}

/// The token takes longer than a lease from the first member that installs the ring to the last.
#[apply(on_both_engines!)]
fn a_slow_node_that_joins_costs_no_address() {
    for slow in [2, 3, 5] {
        let mut c = running(managed(5, "transport: udpu", &[]));
        let all = [1, 2, 3, 4, 5];
        c.leave(slow).pass(secs(5));
        let link = distant(Duration::from_millis(300));
        c.link(&all, &[slow], link.clone())
            .link(&[slow], &all, link);
        start(&mut c, slow);
        c.until_one_ring();
        assert_held(&c);
    }
}

#[apply(long_on_both_engines!)]
fn no_lease_ends_between_distant_sites_with_slow_disks() {
    for totem in [
        "transport: knet",
        "transport: udpu",
        "transport: knet\ntoken: 3000",
    ] {
        for (nodes, one_way) in [(2, 75), (3, 25), (3, 75), (3, 150), (5, 150)] {
            let mut settings = managed(nodes, totem, &[]);
            settings.sync_time = secs(2);
            let (mut c, all) = (
                ScriptedCluster::not_started(settings),
                (1..=nodes).collect::<Vec<_>>(),
            );
            c.link(&all, &all, distant(Duration::from_millis(one_way)));
            for &node in &all {
                c.start(node, Store::Lost);
            }
            run(&mut c, ADDRESS);
            c.pass(secs(150));
            if nodes > 2 {
                c.crash(nodes).pass(secs(40));
                start(&mut c, nodes);
                c.pass(secs(40)).leave(2).pass(secs(40));
            }
            println!("{nodes} nodes, {one_way} ms one way, {totem:?}");
            assert_held(&c);
        }
    }
}

#[apply(on_both_engines!)]
fn a_change_waits_until_a_slow_ring_has_counted_its_votes() {
    for (nodes, is_accepted) in [(3, true), (7, false)] {
        let mut c = ScriptedCluster::not_started(managed(nodes, "transport: udpu", &[]));
        let running = [1, 2, 3];
        c.link(&running, &running, distant(Duration::from_millis(150)));
        for node in running {
            c.start(node, Store::Lost);
        }
        let members = |c: &Step| c.node(n(1)).unwrap().engine().ring().members().len();
        assert!(c.within(secs(30), |c| members(c) == 3));
        let id = c.request(1, configuration(&[], ADDRESS));
        assert!(
            c.pass(Duration::from_millis(100))
                .world()
                .answer(1, id)
                .is_none()
        );
        let answer = c.pass(secs(30)).world().answer(1, id).unwrap();
        assert_eq!(answer.is_ok(), is_accepted, "{answer:?}");
    }
}

/// Returns a cluster in which a service on node 1 depends on the address.
fn with_group(nodes: u32, conf: &str) -> ScriptedCluster {
    let mut c = ScriptedCluster::started(settings(conf, &[], 7).with_resources());
    c.until_one_ring();
    c.until("settled", |c| {
        c.is_settled() && c.manager(nodes).is_quorate()
    });
    let web = "<primitive id=\"web\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"/>";
    let group = format!("<group id=\"g\">{ADDRESS}{web}</group>");
    c.change(1, configuration(&[("stonith-enabled", "false")], &group))
        .unwrap();
    c.until("placed", |c| c.holders("web") == [1] && c.is_settled());
    c.pass(secs(5));
    c
}

#[track_caller]
fn assert_undisturbed(c: &mut ScriptedCluster) {
    let done = &c.executor(1).actions;
    assert!(!done.iter().any(|it| it == "stop web"), "{done:?}");
    assert_eq!([c.holders("ClusterIP"), c.holders("web")], [[1], [1]]);
}

#[apply(on_both_engines!)]
fn a_lease_that_expires_while_all_stand_still_restarts_no_service() {
    for seconds in [10, 13, 70] {
        let mut c = with_group(3, &conf(3, "transport: udpu"));
        c.freeze(1).freeze(2).freeze(3).pass(secs(seconds));
        c.resume(1).resume(2).resume(3).pass(secs(90));
        assert_undisturbed(&mut c);
    }
}

#[apply(on_both_engines!)]
fn the_survivor_of_two_may_pause_without_a_restart() {
    let conf = conf(2, "transport: udpu").replace("votequorum\n", "votequorum\ntwo_node: 1\n");
    for (at, length) in [(2, 3), (5, 4), (20, 13)] {
        let mut c = with_group(2, &conf);
        c.crash(2).isolate(&[2]).pass(secs(at));
        c.freeze(1).pass(secs(length)).resume(1).pass(secs(90));
        assert_undisturbed(&mut c);
    }
}

#[apply(on_both_engines!)]
fn a_holder_that_was_excluded_does_not_take_its_address_back() {
    let stopped = "<primitive id=\"web\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"><meta_attributes id=\"m\">\
<nvpair id=\"t\" name=\"target-role\" value=\"Stopped\"/></meta_attributes></primitive>";
    let mut c = running(managed(3, "transport: udpu", &[]));
    let both = format!("{ADDRESS}{stopped}");
    c.change(1, configuration(&[("stonith-enabled", "false")], &both))
        .unwrap();
    stall(c.pass(secs(5)), 1, secs(30));
    assert_eq!(c.holders("ClusterIP").len(), 1);
    c.verdict().unwrap();
}

#[apply(on_both_engines!)]
fn a_deleted_service_needs_patience_until_it_has_stopped() {
    let mut c = with_group(3, &conf(3, "transport: udpu"));
    c.environment().job_time = secs(5)..=secs(5);
    c.request(2, configuration(&[("stonith-enabled", "false")], ADDRESS));
    let is_patient = |c: &ScriptedCluster| c.node(2).engine().ring().mode().is_patient();
    assert!(is_patient(c.pass(secs(3))));
    c.environment().job_time = Duration::from_millis(1)..=Duration::from_millis(1);
    assert!(!is_patient(c.pass(secs(30))));
}

#[apply(on_both_engines!)]
fn a_single_long_pause_leaves_leases_brief() {
    for millis in [3_000, 25_000] {
        let mut c = running(managed(3, "transport: udpu", &[]));
        let brief = c.manager(1).own_lease_length();
        c.freeze(1).pass(Duration::from_millis(millis));
        c.resume(1).pass(secs(5));
        assert_eq!(c.manager(1).own_lease_length(), brief, "{millis} ms");
    }
}

#[apply(on_both_engines!)]
fn a_suspended_owner_gives_way_when_it_returns() {
    for (nodes, transport, time) in [
        (3, "udpu", 5),
        (3, "knet", 5),
        (3, "knet", 600),
        (5, "udpu", 2),
    ] {
        let mut c = running(managed(nodes, &format!("transport: {transport}"), &[]));
        c.change(1, configuration(&[], &sticky(ADDRESS))).unwrap();
        c.suspend(1, secs(time));
        let holders = c.holders("ClusterIP");
        assert_eq!(
            (holders.len(), holders[0]),
            (2, 1),
            "its lease has stood still"
        );
        let is_disturbed = |c: &Step| !c.holders("ClusterIP").contains(&holders[1]);
        assert!(!c.within(secs(20), is_disturbed), "{nodes} on {transport}");
        assert_eq!(c.holders("ClusterIP"), [holders[1]]);
        assert!(c.world().is_whole());
        // No lease covers a clock that stands still, so the checkers may object.
        let _ = c.verdict();
    }
}

fn sticky(resource: &str) -> String {
    let meta = r#"<meta_attributes id="m"><nvpair id="s" name="resource-stickiness" value="100"/></meta_attributes>"#;
    resource.replace("</primitive>", &format!("{meta}</primitive>"))
}

#[apply(on_both_engines!)]
fn a_burst_on_narrow_links_outlasts_no_lease() {
    for totem in ["transport: knet", "transport: udpu"] {
        for (senders, len, count) in [
            (&[1][..], 200_000, 1),
            (&[2], 3000, 60),
            (&[1, 2, 3], 60_000, 6),
        ] {
            let mut c = running(managed(3, totem, &[]));
            let narrow = Link {
                rate: 2000,
                ..Link::default()
            };
            c.link(&[1, 2, 3], &[1, 2, 3], narrow);
            for _ in 0..2 {
                for &node in senders.iter().cycle().take(count) {
                    c.multicast(node, len);
                }
                c.pass(secs(4));
            }
            assert_held(&c);
        }
    }
}
