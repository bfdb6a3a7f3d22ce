//! Tests of requests to fence a node (`stonith fence`), and of their consequences.

use std::time::Duration;

use ringwright_node::unstable::manager::{Change, ChangeError, Presence};
use ringwright_sims::{ScriptedCluster, Step};

use super::fencing::{WEB, device, running};
use super::{configuration, fencings, n, settled, start};

/// Returns an administrator's request to fence node 3.
fn request() -> Change {
    request_for("node3")
}

fn request_for(name: &str) -> Change {
    Change::Attribute {
        node: name.into(),
        name: "terminate".into(),
        value: Some("true".into()),
    }
}

#[apply(on_both_engines!)]
fn an_online_node_is_fenced_once_on_request() {
    let mut c = running(&device("p1", &[]));
    c.change(1, request()).unwrap();
    c.until("fenced", |c| {
        c.manager(1).shared().nodes[&n(3)].presence == Presence::Fenced
    });
    start(&mut c, 3);
    c.until("whole", Step::is_whole);
    c.pass(Duration::from_secs(30));
    assert_eq!(fencings(&c), ["p1 reboot node3"]);
    let past: Vec<_> = c.manager(1).past_fencings().collect();
    assert_eq!((past.len(), past[0].node), (1, n(3)));
    assert_eq!(past[0].failure, None);
}

#[apply(long_on_both_engines!)]
fn a_request_to_fence_ends_when_it_fails() {
    let mut c = running(&device("p1", &[]));
    c.environment().inert_devices = true;
    c.change(1, request()).unwrap();
    c.until("tried", |c| c.manager(1).past_fencings().next().is_some());
    let tried = fencings(&c).len();
    c.pass(Duration::from_mins(20));
    assert_eq!(fencings(&c).len(), tried);
    let attributes = &c.manager(1).shared().nodes[&n(3)].attributes;
    assert!(!attributes.contains_key("terminate"));
}

/// A short interruption is harmless, and fencing a lost node waits for corosync's detection time.
#[apply(on_both_engines!)]
fn a_failed_request_to_fence_shortens_no_later_wait() {
    for failing in ["p1 reboot node3", "p1 serves node3"] {
        let mut c = running(&device("p1", &[]));
        c.environment().failing_requests.insert(failing.into());
        c.change(1, request()).unwrap();
        c.until("tried", |c| c.manager(1).past_fencings().next().is_some());
        c.environment().failing_requests.clear();
        let tried = fencings(&c).len();
        c.pass(Duration::from_secs(45));
        c.isolate(&[3]).pass(Duration::from_secs(1));
        c.heal().pass(Duration::from_secs(10));
        assert_eq!(fencings(&c).len(), tried, "{failing}");
        assert!(c.world().is_whole());
    }
}

/// A device that fails before the wait is over doesn't shorten it, either.
#[apply(on_both_engines!)]
fn a_failing_device_shortens_no_wait() {
    let mut c = running(&device("p1", &[]));
    let failing = "p1 serves node3";
    c.environment().failing_requests.insert(failing.into());
    c.isolate(&[3]);
    c.until("tried", |c| c.manager(1).past_fencings().next().is_some());
    c.environment().failing_requests.clear();
    c.pass(Duration::from_millis(1500));
    c.heal().pass(Duration::from_secs(10));
    assert_eq!(fencings(&c), Vec::<String>::new());
}

/// The machine is running again before its device reports the reboot.
#[apply(on_both_engines!)]
fn a_late_report_counts_as_success() {
    for asked in [true, false] {
        let mut c = running(&device("p1", &[]));
        let reboot = "p1 reboot node3";
        let late = Duration::from_secs(8);
        c.environment().late_reports.insert(reboot.into(), late);
        c.environment().reboot = Some(Duration::from_secs(3));
        if asked {
            c.change(1, request()).unwrap();
        } else {
            c.crash(3);
        }
        c.until("reported", |c| {
            c.manager(1).past_fencings().next().is_some()
        });
        let past = c.manager(1).past_fencings().next();
        assert_eq!(past.and_then(|past| past.failure.clone()), None);
        assert!(c.world().is_whole());
        c.change(1, request_for("node2")).unwrap();
        c.pass(Duration::from_secs(20));
        assert_eq!(fencings(&c), [reboot, "p1 reboot node2"]);
        assert!(c.world().is_whole());
    }
}

#[apply(on_both_engines!)]
fn a_confirmation_is_no_report_of_a_device() {
    let mut c = running(&device("p1", &[]));
    let slow = Duration::from_secs(20);
    c.environment()
        .delays
        .insert("p1 reboot node3".into(), slow);
    c.crash(3).pass(Duration::from_secs(10));
    let node = "node3".into();
    c.change(2, Change::ConfirmFenced { node }).unwrap();
    c.pass(Duration::from_secs(30));
    let past = c.manager(1).past_fencings();
    let past: Vec<_> = past.map(|past| (past.by, past.confirmed)).collect();
    assert_eq!(past, [(n(2), true)]);
}

/// One broken device must not prevent an administrator from fencing another node, or from trying
/// again.
#[apply(on_both_engines!)]
fn a_failed_request_to_fence_prevents_no_other() {
    let mut c = running(&device("p1", &[]));
    let failing = "p1 reboot node3";
    c.environment().failing_requests.insert(failing.into());
    c.change(1, request()).unwrap();
    c.until("tried", |c| c.manager(1).past_fencings().next().is_some());
    c.environment().failing_requests.clear();
    c.change(1, request_for("node2")).unwrap();
    c.until("fenced", |c| {
        c.manager(1).shared().nodes[&n(2)].presence == Presence::Fenced
    });
}

/// A request that stayed pending would switch off the node at some unexpected later time.
#[apply(on_both_engines!)]
fn a_request_to_fence_ends_when_it_is_refused_later() {
    let mut c = running(&device("p1", &[]));
    let slow = Duration::from_secs(2);
    c.environment()
        .delays
        .insert("p1 reboot node3".into(), slow);
    c.change(1, request()).unwrap();
    c.change(1, request_for("node2")).unwrap();
    c.until("fenced", |c| {
        c.manager(1).shared().nodes[&n(3)].presence == Presence::Fenced
    });
    c.pass(Duration::from_secs(5));
    let attributes = &c.manager(1).shared().nodes[&n(2)].attributes;
    assert!(!attributes.contains_key("terminate"));
    let past = c.manager(1).past_fencings();
    let refused = past.filter(|past| past.node == n(2) && past.failure.is_some());
    assert_eq!(refused.count(), 1);
    start(&mut c, 3);
    c.pass(Duration::from_secs(30));
    assert_eq!(fencings(&c), ["p1 reboot node3"]);
}

#[apply(on_both_engines!)]
fn harmful_requests_to_fence_are_refused() {
    let is_refused =
        |c: &mut ScriptedCluster| matches!(c.change(1, request()), Err(ChangeError::Refused(_)));
    assert!(is_refused(&mut settled(3)), "no device");
    let mut c = running(&device("p1", &[]));
    c.crash(2);
    c.until("lost", |c| c.manager(1).members().len() == 2);
    assert!(is_refused(&mut c), "no majority would be left");
    let suicide = configuration(&[("no-quorum-policy", "suicide")], WEB);
    assert!(matches!(c.change(1, suicide), Err(ChangeError::Refused(_))));
}

#[apply(on_both_engines!)]
fn a_node_without_a_fence_device_is_reported() {
    let unserved = |parameters: &[&str]| {
        let c = running(&device("p1", parameters));
        let warnings = c.manager(1).warnings();
        let names = warnings.iter().filter_map(|warning| {
            let name = warning.strip_prefix("no fence device can fence ")?;
            name.split(':').next().map(String::from)
        });
        names.collect::<Vec<_>>()
    };
    assert_eq!(unserved(&["pcmk_host_list=node1,NODE2"]), ["node3"]);
    assert_eq!(unserved(&["pcmk_host_map=node1:1;node3:3"]), ["node2"]);
    assert_eq!(unserved(&[]), <[&str; 0]>::default());
}
