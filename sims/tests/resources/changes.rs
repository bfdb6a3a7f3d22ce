//! Tests of configuration changes.

use std::time::Duration;

use ringwright_node::unstable::manager::{Change, ChangeError, CibVersion, Event, StoredCib};
use ringwright_sims::Step;
use ringwright_sims::script::Store;

use super::{ADDRESS, configuration, n, restart, settled, start, started};

fn cleanup() -> Change {
    Change::Cleanup {
        resource: None,
        node: None,
    }
}

#[apply(on_both_engines!)]
fn a_change_is_answered_once_all_nodes_stored_it() {
    let mut c = settled(3);
    let version = c.change(2, configuration(&[], "")).unwrap();
    assert_eq!(version.to_string(), "0.1.0");
    for id in 1..=3 {
        let stored = c.world().executor(id).base.as_ref().unwrap();
        assert_eq!(stored.version(), version);
        assert!(stored.term() > 0);
    }
    assert_eq!(c.manager(3).shared(), c.manager(1).shared());
}

#[apply(on_both_engines!)]
fn a_full_disk_delays_only_the_answer() {
    let mut c = settled(3);
    c.executor(3).full = true;
    let nodes = vec![n(3)];
    let answer = c.change(1, configuration(&[], ADDRESS));
    assert_eq!(answer, Err(ChangeError::NotStored { nodes }));
    assert_eq!(c.holders("ClusterIP"), [1]);
    c.executor(3).full = false;
    assert!(c.change(1, configuration(&[], "")).is_ok());
    assert_eq!(c.world().executor(3).base, c.world().executor(1).base);
}

#[apply(on_both_engines!)]
fn terms_increase_even_if_ring_sequences_restart() {
    let mut c = settled(3);
    for id in [3, 2, 3] {
        c.crash(id);
        c.until("two", |c| {
            c.manager(1).members().len() == 2 && c.is_settled()
        });
        start(&mut c, id);
        c.until("three", Step::is_whole);
    }
    let before = c.manager(1).shared().config.term();
    for id in 1..=3 {
        c.crash(id);
    }
    for id in 1..=3 {
        c.start(id, Store::Lost);
    }
    c.until("three", Step::is_whole);
    assert!(c.manager(1).shared().config.term() > before);
}

/// A node that stops leaves the managers' group first, and then the ring. The quorum in between
/// must not count for the next ring.
#[apply(on_both_engines!)]
fn a_ring_without_quorum_begins_no_term() {
    for (leaving, staying) in [(1, 2), (2, 1)] {
        let mut c = settled(2);
        let before = c.manager(staying).shared().config.term();
        c.leave(leaving).pass(Duration::from_secs(5));
        assert!(c.manager(staying).is_settled() && !c.manager(staying).is_quorate());
        assert_eq!(c.manager(staying).shared().config.term(), before);
    }
}

#[apply(on_both_engines!)]
fn without_quorum_nothing_is_changed() {
    let mut c = settled(3);
    c.isolate(&[1]);
    c.until("minority", |c| {
        c.manager(1).is_settled() && !c.manager(1).is_quorate()
    });
    assert_eq!(
        c.change(1, configuration(&[], "")),
        Err(ChangeError::NoQuorum)
    );
    assert!(c.change(2, configuration(&[], "")).is_ok());
    c.heal();
    c.until("one again", |c| {
        c.manager(1).members().len() == 3 && c.is_settled()
    });
    assert_eq!(c.manager(1).shared(), c.manager(3).shared());
    assert_eq!(
        c.world().executor(1).base.as_ref().unwrap().version().epoch,
        1
    );
}

#[apply(on_both_engines!)]
fn an_isolated_change_never_replaces_an_acknowledged_one() {
    let mut c = settled(3);
    c.change(1, configuration(&[], "")).unwrap();
    // Node 1 sends changes that reach no other node, and its version gets ahead of the others'.
    c.isolate(&[1]);
    let lost: Vec<_> = (0..3)
        .map(|_| c.request(1, configuration(&[], ADDRESS)))
        .collect();
    c.until("majority", |c| {
        c.manager(2).members().len() == 2 && c.manager(2).is_quorate()
    });
    let kept = c.change(2, configuration(&[], "")).unwrap();
    c.heal();
    c.until("one again", |c| {
        c.manager(1).members().len() == 3 && c.is_settled()
    });
    c.pass(Duration::from_secs(5));
    for id in 1..=3 {
        assert!(c.manager(id).shared().config.version() >= kept);
        assert_eq!(c.manager(id).shared(), c.manager(1).shared());
    }
    // The isolated node's answers were correct, whether or not its changes were applied.
    let made = lost
        .iter()
        .filter(|id| matches!(c.world().answer(1, **id), Some(Ok(_))))
        .count();
    let epoch = c.manager(1).shared().config.version().epoch;
    assert_eq!(epoch, kept.epoch + made as u64);
}

/// Both nodes are on the ring, and make it quorate, before their managers have joined the group.
#[apply(on_both_engines!)]
fn a_minority_waits_for_the_managers_of_nodes_that_start() {
    let lone = (1..=3).map(|id| (3, vec![id]));
    let pairs = [[1, 2], [2, 4], [4, 5]].map(|pair| (5, pair.to_vec()));
    for (count, stale) in lone.chain(pairs) {
        let mut c = settled(count);
        let others: Vec<u32> = (1..=count).filter(|id| !stale.contains(id)).collect();
        c.isolate(&stale);
        c.until("majority", |c| {
            let manager = c.manager(others[0]);
            manager.members().len() == others.len() && manager.is_quorate()
        });
        c.change(others[0], configuration(&[], ADDRESS)).unwrap();
        for id in &others {
            c.crash(*id);
        }
        c.pass(Duration::from_secs(5)).heal();
        for id in &others {
            restart(&mut c, *id);
        }
        c.until("all", Step::is_whole);
        let text = c.manager(stale[0]).shared().config.text();
        assert!(text.contains("ClusterIP"), "{stale:?} undid the change");
    }
}

#[apply(on_both_engines!)]
fn a_change_waits_while_a_voter_may_still_bring_a_manager() {
    for (count, voters) in [(3, &[2, 3][..]), (5, &[3, 4, 5])] {
        let mut c = started(count, voters);
        c.until_ring_of(&(1..=count).collect::<Vec<_>>());
        c.pass(Duration::from_millis(200));
        assert!(c.is_quorate(1) && !c.manager(1).is_quorate());
        assert!(c.change(1, configuration(&[], "")).is_ok(), "{count} nodes");
    }
}

#[apply(on_both_engines!)]
fn a_node_that_returns_beside_a_voter_takes_no_quorum_away() {
    let mut c = started(3, &[3]);
    c.until("settled", |c| c.is_settled() && c.manager(2).is_quorate());
    c.crash(1);
    c.until("alone", |c| c.manager(2).members().len() == 1);
    start(&mut c, 1);
    let lacks_quorum = |c: &Step| c.manager(2).is_settled() && !c.manager(2).is_quorate();
    assert!(!c.within(Duration::from_secs(5), lacks_quorum));
    assert_eq!(c.manager(2).members().len(), 2);
}

#[apply(on_both_engines!)]
fn an_early_change_waits_for_the_members_to_settle() {
    let mut c = started(3, &[]);
    let members = |c: &Step| c.manager(1).members().len() == 3;
    assert!(c.within(Duration::from_secs(10), members));
    assert!(!c.manager(1).is_settled());
    assert!(c.change(1, configuration(&[], "")).is_ok());
}

#[apply(on_both_engines!)]
fn a_node_that_starts_takes_the_newest_configuration() {
    let mut c = settled(3);
    c.crash(3);
    c.until("two", |c| {
        c.manager(1).members().len() == 2 && c.is_settled()
    });
    let version = c.change(1, configuration(&[], "")).unwrap();
    start(&mut c, 3);
    c.until("three", |c| {
        c.manager(3).members().len() == 3 && c.is_settled()
    });
    assert_eq!(c.manager(3).shared(), c.manager(1).shared());
    let stored = c.world().executor(3).base.as_ref().unwrap();
    assert_eq!(stored.version().epoch, version.epoch);
}

#[apply(on_both_engines!)]
fn a_configuration_of_another_cluster_replaces_nothing() {
    // The foreign configuration loses whatever its term, version or age, even against a single
    // member.
    for (history, absent) in [(0, None), (1, None), (u64::MAX, None), (u64::MAX, Some(2))] {
        let mut c = settled(3);
        c.change(1, configuration(&[], ADDRESS)).unwrap();
        let own = c.world().executor(1).base.clone().unwrap();
        let version = CibVersion {
            epoch: 99,
            ..CibVersion::default()
        };
        c.crash(3);
        c.executor(3).base = Some(
            StoredCib::default()
                .with_version(1 << 40, version)
                .with_cluster_id(history),
        );
        if let Some(absent) = absent {
            c.crash(absent);
        }
        start(&mut c, 3);
        c.pass(Duration::from_secs(10));
        for node in [1, 3] {
            let base = c.world().executor(node).base.clone().unwrap();
            assert_eq!(
                (base.cluster_id(), base.text()),
                (own.cluster_id(), own.text())
            );
        }
        let is_named = c
            .world()
            .resource_events(3)
            .any(|it| *it == Event::ForeignConfiguration { node: n(3) });
        assert_eq!(is_named, history != 0);
    }
}

#[apply(on_both_engines!)]
fn an_acknowledged_change_survives_a_full_restart() {
    let mut c = settled(3);
    let version = c.change(3, configuration(&[], ADDRESS)).unwrap();
    for id in 1..=3 {
        c.crash(id);
    }
    // One node has lost its disk.
    c.executor(1).base = None;
    for id in 1..=3 {
        start(&mut c, id);
    }
    c.until("three", |c| {
        c.manager(1).members().len() == 3 && c.is_settled()
    });
    assert_eq!(c.manager(1).shared().config.version().epoch, version.epoch);
}

#[apply(on_both_engines!)]
fn a_node_without_a_manager_only_votes() {
    let mut c = started(3, &[1]);
    c.until("settled", |c| c.is_settled() && c.manager(2).is_quorate());
    assert_eq!(c.manager(2).members(), [n(2), n(3)]);
    assert_eq!(c.manager(3).dc(), Some(n(2)));
    assert!(c.change(2, configuration(&[], ADDRESS)).is_ok());
    c.until("placed", |c| c.holders("ClusterIP") == [2]);
    assert!(!c.manager(2).shared().nodes.contains_key(&n(1)));
}

#[apply(on_both_engines!)]
fn attributes_and_cleanups_reach_their_node() {
    let mut c = settled(3);
    let set = Change::Attribute {
        node: "node3".into(),
        name: "fail-count-x#start_0".into(),
        value: Some("2".into()),
    };
    c.change(1, set).unwrap();
    c.crash(1);
    c.until("two", |c| {
        c.manager(2).members().len() == 2 && c.is_settled()
    });
    assert_eq!(c.manager(2).shared().nodes[&n(3)].attributes.len(), 1);
    c.change(2, cleanup()).unwrap();
    c.pass(Duration::from_secs(1));
    assert_eq!(c.manager(2).shared().nodes[&n(3)].attributes.len(), 0);
    assert_eq!(c.manager(2).shared(), c.manager(3).shared());
}

/// The service prefers no node. It runs on node 2, as node 1 was on standby when it was started.
#[apply(on_both_engines!)]
fn a_cleanup_during_a_restart_moves_nothing() {
    let service = |fake: &str, standby: &str| {
        let service = format!(
            "<primitive id=\"web\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"><instance_attributes id=\"i\">\
<nvpair id=\"f\" name=\"fake\" value=\"{fake}\"/></instance_attributes></primitive>"
        );
        let Change::Replace {
            text,
            based_on: base,
        } = configuration(&[("stonith-enabled", "false")], &service)
        else {
            unreachable!("the change replaces the whole configuration");
        };
        let nodes = format!(
            "<nodes><node id=\"1\" uname=\"node1\"><instance_attributes id=\"n\">\
<nvpair id=\"s\" name=\"standby\" value=\"{standby}\"/></instance_attributes></node></nodes>"
        );
        let text = text.replace("<nodes/>", &nodes).into();
        Change::Replace {
            text,
            based_on: base,
        }
    };
    for delay in (0..60).step_by(3).map(Duration::from_millis) {
        let mut c = settled(3);
        c.change(1, service("a", "on")).unwrap();
        c.until("placed", |c| c.holders("web") == [2] && c.is_settled());
        c.change(1, service("a", "off")).unwrap();
        c.until("settled", Step::is_settled);
        let slow = Duration::from_secs(3);
        c.environment().delays.insert("start web".into(), slow);
        c.request(1, service("b", "off"));
        c.pass(delay);
        c.request(3, cleanup());
        c.pass(Duration::from_secs(10));
        assert_eq!(c.holders("web"), [2], "{delay:?}");
    }
}

#[apply(on_both_engines!)]
fn a_resource_is_shown_running_during_a_cleanup() {
    let mut c = settled(3);
    c.change(2, configuration(&[], ADDRESS)).unwrap();
    c.until("placed", |c| {
        c.holders("ClusterIP") == [1] && c.is_settled()
    });
    let slow = Duration::from_secs(5);
    c.environment()
        .delays
        .insert("monitor ClusterIP".into(), slow);
    c.change(3, cleanup()).unwrap();
    let shown = |c: &Step| {
        let cib = c.manager(2).cib_to_show();
        let nodes = cib.status.nodes.iter();
        let known = nodes.filter(|node| !node.history.is_empty());
        known
            .map(|node| node.attrs.id().to_owned())
            .collect::<Vec<_>>()
    };
    c.pass(Duration::from_secs(1));
    assert_eq!(shown(c.world()), ["1"]);
    c.until("probed", Step::is_settled);
    assert_eq!(shown(c.world()), ["1", "2", "3"]);
    assert_eq!(c.holders("ClusterIP"), [1]);
}

/// The monitor's result and the cleanup cross on the ring: the others receive the result after the
/// cleanup.
#[apply(long_on_both_engines!)]
fn a_concurrent_cleanup_keeps_the_monitor() {
    for delay in (150..250).map(|tenths| Duration::from_micros(tenths * 100)) {
        let mut c = settled(3);
        c.request(2, configuration(&[], ADDRESS));
        c.until("watched", |c| c.executor(1).actions.len() == 3);
        c.pass(delay);
        c.request(3, cleanup());
        c.until("settled", Step::is_settled);
        c.remove_resources(1);
        c.pass(Duration::from_secs(21));
        assert_eq!(c.holders("ClusterIP"), [1], "{delay:?}");
    }
}

/// Returns a service with this id and content.
fn service(id: &str, content: &str) -> String {
    format!(
        "<primitive id='{id}' class='ocf' provider='pacemaker' type='Dummy'>{content}</primitive>"
    )
}

#[apply(on_both_engines!)]
fn a_deleted_service_is_stopped_although_a_group_or_clone_takes_its_name() {
    let unfenced = |resources: &str| configuration(&[("stonith-enabled", "false")], resources);
    let new = service("new", "");
    for successor in [
        format!("<group id='site'>{new}</group>"),
        format!("<clone id='site'>{new}</clone>"),
        format!("<clone id='sites'><group id='site'>{new}</group></clone>"),
    ] {
        let mut c = settled(3);
        c.change(1, unfenced(&service("site", ""))).unwrap();
        c.until("placed", |c| c.holders("site") == [1] && c.is_settled());
        c.change(1, unfenced(&successor)).unwrap();
        c.until("replaced", |c| {
            c.holders("site").is_empty() && !c.holders("new").is_empty() && c.is_settled()
        });
        let shown = c.manager(2).cib_to_show();
        let mut histories = shown.status.nodes.iter().flat_map(|node| &node.history);
        assert!(histories.all(|it| it.id != "site"), "{successor}");
    }
}

#[apply(on_both_engines!)]
fn a_managed_member_of_an_unmanaged_group_stays_stopped() {
    let managed = |id: &str, value: bool| {
        format!(
            "<meta_attributes id='{id}'><nvpair id='{id}-m' name='is-managed' value='{value}'/></meta_attributes>"
        )
    };
    let mut c = settled(3);
    for (is_managed, holders) in [(false, 0), (true, 1)] {
        let (group, member) = (
            managed("g", is_managed),
            service("web", &managed("w", true)),
        );
        let resources = format!("<group id='site'>{group}{member}</group>");
        c.change(
            1,
            configuration(&[("stonith-enabled", "false")], &resources),
        )
        .unwrap();
        c.pass(Duration::from_secs(10));
        assert_eq!(c.holders("web").len(), holders);
    }
}

/// A node that stops leaves the managers' group before it leaves the ring. In between, it still has
/// a vote, but stores nothing.
#[apply(on_both_engines!)]
fn a_change_beside_a_stopping_node_is_stored_by_a_majority_or_refused() {
    let mut unsafe_answers = Vec::new();
    for (leaving, staying) in [(1, 2), (2, 1)] {
        for delay in (0..40).map(|it| Duration::from_micros(it * 50)) {
            let mut c = settled(3);
            c.crash(3);
            c.until("two", |c| {
                c.manager(1).members().len() == 2 && c.is_settled()
            });
            c.pass(Duration::from_secs(1)).leave(leaving).pass(delay);
            let id = c.request(staying, configuration(&[], ""));
            c.pass(Duration::from_secs(5));
            if let Some(Ok(version)) = c.world().answer(staying, id) {
                let stored = c.world().executor(leaving).base.as_ref();
                if stored.is_none_or(|it| it.version().epoch < version.epoch) {
                    unsafe_answers.push((leaving, delay));
                }
            }
        }
    }
    assert_eq!(unsafe_answers, []);
}
