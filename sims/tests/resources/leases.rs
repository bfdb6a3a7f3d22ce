//! Tests that an address is never held twice.

use std::collections::BTreeMap;
use std::time::Duration;

use ringwright_node::unstable::manager::{Change, Event, wait_of};
use ringwright_sims::script::Link;
use ringwright_sims::{Implementation, ScriptedCluster, Settings, Setup, Step};
use ringwright_totem::Instant;

use super::{ADDRESS, configuration, n, settled, start, started};

fn running() -> ScriptedCluster {
    let mut c = settled(3);
    c.change(2, configuration(&[], ADDRESS)).unwrap();
    c.until("placed", |c| {
        c.holders("ClusterIP") == [1] && c.is_settled()
    });
    c.pass(Duration::from_secs(30));
    assert_eq!(c.holders("ClusterIP"), [1], "the lease must be renewed");
    c
}

/// Checks that the address ends up on node 2, and was never on two nodes.
fn moves(mut c: ScriptedCluster) -> ScriptedCluster {
    let lost_at = c.now();
    c.until("moved", |c| c.holders("ClusterIP") == [2]);
    let lease = c.manager(2).longest_lease_length().unwrap();
    let token = Duration::from_secs(1);
    assert!(
        c.now().since(lost_at) < wait_of(lease) + token,
        "{} after {lost_at}",
        c.now()
    );
    c.pass(Duration::from_secs(10));
    c
}

#[apply(on_both_engines!)]
fn a_killed_nodes_lease_expires_before_failover() {
    let mut c = running();
    c.crash(1);
    let c = moves(c);
    let waited = |event: &Event| matches!(event, Event::WaitingForLeases { .. });
    assert!(c.world().resource_events(2).any(waited));
}

#[apply(on_both_engines!)]
fn a_paused_nodes_lease_expires_before_failover() {
    let mut c = running();
    c.freeze(1);
    let mut c = moves(c);
    c.resume(1);
    c.until("three", |c| {
        c.manager(1).members().len() == 3 && c.is_settled()
    });
    c.pass(Duration::from_secs(30));
    assert_eq!(c.holders("ClusterIP"), [2]);
}

#[apply(on_both_engines!)]
fn an_isolated_node_releases_its_address() {
    let mut c = running();
    c.isolate(&[1]);
    let mut c = moves(c);
    c.heal();
    c.until("three", |c| {
        c.manager(1).members().len() == 3 && c.is_settled()
    });
    c.pass(Duration::from_secs(30));
    assert_eq!(c.holders("ClusterIP"), [2]);
}

#[apply(on_both_engines!)]
fn a_paused_member_costs_no_knet_node_its_lease() {
    let conf = crate::links::conf(&["10.0.0"], "  token: 1000\n  failure_detection: fast\n");
    let setup = Setup::from_conf(&conf, Implementation::Ringwright, &BTreeMap::new()).unwrap();
    let mut c = ScriptedCluster::started(Settings::from_setup(setup, 7).with_resources());
    c.until("settled", |c| c.is_settled() && c.manager(1).is_quorate());
    c.change(2, configuration(&[], ADDRESS)).unwrap();
    c.until("placed", |c| {
        c.holders("ClusterIP") == [1] && c.is_settled()
    });
    for (node, later) in [(2, 0), (3, 30), (2, 60), (3, 90), (2, 120)] {
        c.pass(Duration::from_secs(5) + Duration::from_millis(later));
        c.freeze(node);
        let is_lost = |c: &Step| c.holders("ClusterIP").is_empty();
        assert!(!c.within(Duration::from_millis(2500), is_lost), "{node}");
        c.resume(node);
    }
}

#[apply(on_both_engines!)]
fn leases_are_brief_only_while_the_other_managers_have_a_majority() {
    let mut c = running();
    let brief = c.manager(1).own_lease_length();
    c.leave(3)
        .until("longer", |c| c.manager(1).own_lease_length() > brief);
    start(&mut c, 3);
    c.until("brief", |c| c.manager(1).own_lease_length() == brief);
    // The long lease must be gone from the kernel by now.
    c.pass(Duration::from_millis(200)).isolate(&[1]);
    let took = c.until("moved", |c| c.holders("ClusterIP") == [2]);
    assert!(took < Duration::from_millis(700), "{took:?}");

    let mut c = running();
    c.leave(3).pass(Duration::from_secs(5)).remove_manager(3);
    start(&mut c, 3);
    c.pass(Duration::from_secs(10));
    assert!(c.manager(1).own_lease_length() > brief);
    c.isolate(&[1]);
    c.until("moved", |c| c.holders("ClusterIP") == [2]);
}

#[apply(on_both_engines!)]
fn a_restarted_process_keeps_its_address() {
    let mut c = running();
    c.crash(1);
    start(&mut c, 1);
    c.until("three", |c| {
        c.manager(1).members().len() == 3 && c.is_settled()
    });
    c.pass(Duration::from_secs(30));
    assert_eq!(c.holders("ClusterIP"), [1]);
}

#[apply(on_both_engines!)]
fn without_leases_or_fencing_an_address_is_held_twice() {
    let mut c = settled(3);
    let options = [("ringwright-lease", "false"), ("stonith-enabled", "false")];
    c.change(2, configuration(&options, ADDRESS)).unwrap();
    c.until("placed", |c| {
        c.holders("ClusterIP") == [1] && c.is_settled()
    });
    c.crash(1);
    c.until("twice", |c| c.holders("ClusterIP") == [1, 2]);
    assert_eq!(c.verdict().unwrap_err().property, "one_holder");
}

#[apply(on_both_engines!)]
fn disabling_leases_keeps_the_address() {
    let mut c = running();
    let options = [("ringwright-lease", "false"), ("stonith-enabled", "false")];
    c.change(2, configuration(&options, ADDRESS)).unwrap();
    let lost = |c: &Step| c.holders("ClusterIP").is_empty();
    assert!(!c.within(Duration::from_secs(10), lost));
    assert_eq!(c.manager(1).leases().count(), 0);
    let mut events = c.world().resource_events(1);
    assert!(!events.any(|event| matches!(event, Event::LeaseExpired { .. })));
}

#[apply(on_both_engines!)]
fn the_first_start_waits_for_an_absent_nodes_lease() {
    let mut c = started(3, &[]);
    c.crash(3);
    c.isolate(&[3]);
    // Left behind by an earlier process of node 3, whose leases were whole seconds.
    let end = c.now() + Duration::from_secs(4);
    c.leave_resource(3, "ClusterIP", end);
    c.until("settled", |c| c.is_settled() && c.manager(1).is_quorate());
    c.change(1, configuration(&[], ADDRESS)).unwrap();
    c.until("placed", |c| c.holders("ClusterIP") == [1]);
    assert!(c.now().since(Instant::ZERO) > Duration::from_secs(4));
}

#[apply(on_both_engines!)]
fn a_holder_survives_the_loss_of_another_node() {
    let lose: [fn(&mut ScriptedCluster, u32); 2] = [
        |c, id| {
            c.crash(id);
        },
        |c, id| {
            c.isolate(&[id]);
        },
    ];
    for lose in lose {
        for lost in [2, 3] {
            let mut c = running();
            lose(&mut c, lost);
            c.until("two", |c| c.manager(1).members().len() == 2);
            c.pass(Duration::from_secs(5));
            let mut events = c.world().resource_events(1);
            let lapsed = |event: &&Event| matches!(event, Event::LeaseExpired { .. });
            assert_eq!(events.find(lapsed), None);
            assert_eq!(c.holders("ClusterIP"), [1]);
        }
    }
}

/// A process is paused between the request to start the address and the start, and resumes when
/// another node has the address.
#[apply(on_both_engines!)]
fn a_start_permitted_before_a_revocation_is_cancelled() {
    let mut c = settled(3);
    c.request(2, configuration(&[("ringwright-lease", "10s")], ADDRESS));
    c.until("asked to start", |c| {
        c.executor(1)
            .actions
            .iter()
            .any(|act| act == "start ClusterIP")
    });
    // The others need the node's nonce, which goes out with the token's next visit.
    let rotation = c.tick_delay(4);
    c.pass(rotation).freeze(1);
    c.until("moved", |c| c.holders("ClusterIP") == [2]);
    let let_go = Event::Revoked { node: n(1) };
    assert!(c.world().resource_events(2).any(|event| *event == let_go));
    c.resume(1);
    c.until("three", |c| {
        c.manager(1).members().len() == 3 && c.is_settled()
    });
}

/// A restarted process finds its address, but its first renewal takes so long that the lease
/// expires. A cleanup makes all nodes forget the address, so a plan starts it on another node. The
/// first node once started it at the same time, without a plan.
#[apply(on_both_engines!)]
fn a_forgotten_address_is_only_started_by_a_plan() {
    let mut c = settled(3);
    // Without a monitor, no node notices that the address is gone.
    let address = ADDRESS.split("<operations>").next().unwrap();
    c.configure(&format!("{address}</primitive>"));
    c.until("placed", |c| c.holders("ClusterIP") == [1]);
    c.crash(1);
    c.until("moved", |c| c.holders("ClusterIP") == [2]);
    start(&mut c, 1);
    c.until("three", Step::is_whole);
    let before = c.executor(2).actions.len();
    c.crash(2);
    start(&mut c, 2);
    c.until("looked for", |c| c.executor(2).actions.len() > before);
    let [short, nearly, long] = [100, 1_450, 1_500].map(Duration::from_millis);
    c.environment().job_time = long..=long;
    c.until("found", |c| {
        c.manager(2).leases().any(|(_, until)| until.is_none())
    });
    c.environment().job_time = short..=short;
    c.pass(nearly);
    assert!(c.holders("ClusterIP").is_empty());
    let all = Change::Cleanup {
        resource: None,
        node: None,
    };
    c.request(3, all);
    c.pass(Duration::from_secs(5));
    assert_eq!(c.holders("ClusterIP"), [1]);
}

#[apply(on_both_engines!)]
fn a_fenced_nodes_lease_ends_at_once() {
    let mut c = settled(3);
    let device = "<primitive id=\"p\" class=\"stonith\" type=\"fence_x\"><instance_attributes id=\"p-p\">\
<nvpair id=\"p-id\" name=\"id\" value=\"p\"/></instance_attributes></primitive>";
    let resources = format!("{ADDRESS}{device}");
    let options = [("ringwright-lease", "60s"), ("stonith-enabled", "true")];
    c.change(1, configuration(&options, &resources)).unwrap();
    c.until("placed", |c| {
        c.holders("ClusterIP") == [1] && c.is_settled()
    });
    c.environment().reboot = None;
    c.cut(&[1], &[2, 3]);
    let took = c.until("the address elsewhere", |c| {
        c.holders("ClusterIP").iter().any(|&id| id != 1)
    });
    assert!(took < Duration::from_secs(20), "{took:?}");
}

/// Virtual machines are paused for this long by a snapshot or a migration.
#[apply(on_both_engines!)]
fn a_dependent_service_survives_a_short_pause() {
    let mut c = settled(3);
    let group = format!(
        "<primitive id=\"power\" class=\"stonith\" type=\"fence_x\"/>\
         <group id=\"site\">{ADDRESS}<primitive id=\"web\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"/></group>"
    );
    c.change(1, configuration(&[], &group)).unwrap();
    c.until("placed", |c| c.holders("web").len() == 1 && c.is_settled());
    c.pass(Duration::from_secs(5));
    let home = c.world().holders("web")[0];
    c.pause(home, Duration::from_millis(800));
    c.pass(Duration::from_secs(10));
    let actions = &c.world().executor(home).actions;
    assert!(!actions.contains(&"stop web".into()), "{actions:?}");
    assert_eq!(c.holders("ClusterIP"), [home]);
}

/// Runs a group with an address, and with `IPsrcaddr` for it if `is_source`. Returns its node.
fn run_site(c: &mut ScriptedCluster, is_source: bool) -> u32 {
    let parameter = |name: &str| {
        format!(
            "<instance_attributes id=\"{name}-a\"><nvpair id=\"{name}-b\" name=\"{name}\" value=\"10.0.0.9\"/></instance_attributes>"
        )
    };
    let mut members = ADDRESS.replace("<operations>", &format!("{}<operations>", parameter("ip")));
    if is_source {
        members += "<primitive id=\"src\" class=\"ocf\" provider=\"heartbeat\" type=\"IPsrcaddr\">";
        members += &(parameter("ipaddress") + "</primitive>");
    }
    let group = format!("<group id=\"site\">{members}</group>");
    c.change(1, configuration(&[("stonith-enabled", "false")], &group))
        .unwrap();
    c.until("placed", |c| {
        c.holders("ClusterIP").len() == 1
            && c.holders("src").len() == usize::from(is_source)
            && c.is_settled()
    });
    c.world().holders("ClusterIP")[0]
}

#[apply(on_both_engines!)]
fn a_running_address_has_a_lease_only_while_it_is_no_source() {
    let mut c = settled(3);
    for is_source in [false, true, false] {
        let home = run_site(&mut c, is_source);
        assert_eq!(c.manager(home).leases().count(), usize::from(!is_source));
    }
}

#[apply(on_both_engines!)]
fn a_source_address_stays_on_an_unplugged_interface() {
    let mut c = settled(3);
    let home = run_site(&mut c, true);
    super::running::unplug(&mut c, home, Some("10.0.0.2/24 eth1"));
    c.until("settled", Step::is_settled);
    assert_eq!(c.holders("ClusterIP"), [home]);
}

#[apply(on_both_engines!)]
fn a_deleted_source_is_stopped_before_its_address() {
    for left in [ADDRESS, ""] {
        let mut c = settled(3);
        let home = run_site(&mut c, true);
        c.environment()
            .delays
            .insert("stop src".into(), Duration::from_secs(5));
        // The second change makes the members plan again while the stop is running.
        for off in ["false", "no"] {
            c.change(1, configuration(&[("stonith-enabled", off)], left))
                .unwrap();
            assert!(!c.within(Duration::from_secs(2), |c| c.holders("ClusterIP") != [home]));
        }
        c.until("stopped", |c| {
            c.holders("src").is_empty() && c.holders("ClusterIP").is_empty() == left.is_empty()
        });
    }
}

/// When a default source address is removed, the kernel also removes the host's routes. So it has
/// no lease, and stays until its node is fenced.
#[apply(on_both_engines!)]
fn a_default_source_address_has_no_lease() {
    let mut c = settled(3);
    let home = run_site(&mut c, true);
    assert_eq!(c.manager(home).leases().count(), 0);
    c.crash(home);
    c.until("twice, as with Pacemaker and fencing off", |c| {
        c.holders("ClusterIP").len() == 2
    });
    assert_eq!(c.verdict().unwrap_err().property, "one_holder");
}

/// A restarted process finds its address, and is away until the lease has expired. It once started
/// the address again as soon as it had quorum, before it had heard where that was.
///
/// An event loop is paused a tick later, when its first monitor is planned. That monitor misses the
/// address after the pause, and the failure once had the address restarted on its new holder too.
#[apply(on_both_engines!)]
fn an_address_found_before_a_pause_stays_with_its_next_holder() {
    for (delay, job, has_started) in [(20, 1, true), (1, 1, true), (20, 1, false), (1, 200, false)]
    {
        let mut c = settled(3);
        c.change(2, configuration(&[("ringwright-lease", "20s")], ADDRESS))
            .unwrap();
        c.until("placed", |c| c.holders("ClusterIP") == [1]);
        start(c.pass(Duration::from_secs(1)).crash(1), 1);
        c.until("found", |c| c.manager(1).leases().next().is_some());
        c.freeze(1).isolate(&[1]);
        let [slow, job, delay] = [5000, job, delay].map(Duration::from_millis);
        c.environment().job_time = slow..=slow;
        let has = |c: &Step, action: &str| c.executor(2).actions.iter().any(|it| it == action);
        c.until("starting", |c| has(c, "inherit ClusterIP"));
        c.environment().job_time = job..=job;
        c.pass(slow * 2 * u32::from(has_started));
        let link = Link {
            delay,
            ..Link::default()
        };
        c.heal().link(&[1, 2, 3], &[1, 2, 3], link).resume(1);
        c.pass(Duration::from_secs(30));
        assert_eq!(c.verdict(), Ok(()), "{delay:?} {has_started}");
        assert_eq!(c.holders("ClusterIP"), [2], "{delay:?} {has_started}");
        assert!(!has(c.world(), "stop ClusterIP"), "{delay:?} {has_started}");
    }
}
