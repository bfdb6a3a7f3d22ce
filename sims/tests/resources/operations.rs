//! Options of operations, reloads, and failures on request. The right answers are Pacemaker
//! 2.1.5's.

use std::time::Duration;

use ringwright_node::unstable::manager::Change;
use ringwright_node::unstable::manager::resource::{ExitCode, Operation};
use ringwright_sims::{ScriptedCluster, Step};

use super::{actions, configuration, settled};

const UNFENCED: [(&str, &str); 1] = [("fencing-enabled", "false")];

fn web(parameters: &[(&str, &str)], operations: &str) -> String {
    let pair = |(name, value): &(&str, &str)| {
        format!("<nvpair id=\"{name}\" name=\"{name}\" value=\"{value}\"/>")
    };
    let pairs = parameters.iter().map(pair).collect::<Vec<_>>().concat();
    format!(
        "<primitive id=\"web\" class=\"ocf\" provider=\"test\" type=\"Reloading\"><instance_attributes id=\"a\">{pairs}\
         </instance_attributes><operations>{operations}</operations></primitive>"
    )
}

/// Configures these resources, and returns the actions that follow, apart from monitors.
fn after(c: &mut ScriptedCluster, resources: &str) -> String {
    for id in 1..=3 {
        c.executor(id).actions.clear();
    }
    c.change(1, configuration(&UNFENCED, resources)).unwrap();
    c.pass(Duration::from_secs(1)).until("idle", Step::is_whole);
    let names = actions(c.world()).filter_map(|it| it.split(' ').next());
    names
        .filter(|it| *it != "monitor")
        .collect::<Vec<_>>()
        .join(" ")
}

fn count(world: &Step, action: &str) -> usize {
    actions(world).filter(|it| *it == action).count()
}

#[apply(on_both_engines!)]
fn a_reloadable_parameter_is_reloaded_and_another_restarts() {
    let mut c = settled(3);
    let with = |port, level| {
        web(
            &[("port", port), ("level", level)],
            "<op id=\"m\" name=\"monitor\" interval=\"5s\"/>",
        )
    };
    assert_eq!(after(&mut c, &with("80", "1")), "start");
    assert_eq!(after(&mut c, &with("80", "2")), "reload-agent");
    assert_eq!(after(&mut c, &with("80", "1")), "reload-agent");
    assert_eq!(after(&mut c, &with("81", "2")), "stop start");
    // A probe finds out again what the agent can reload.
    c.change(
        1,
        Change::Cleanup {
            resource: None,
            node: None,
        },
    )
    .unwrap();
    c.pass(Duration::from_secs(1))
        .until("probed", Step::is_whole);
    assert_eq!(after(&mut c, &with("81", "3")), "reload-agent");
    let holder = c.holders("web")[0];
    c.executor(holder)
        .false_results
        .push((Operation::ReloadAgent, ExitCode::Error));
    assert_eq!(after(&mut c, &with("81", "4")), "reload-agent stop start");
}

#[apply(on_both_engines!)]
fn a_cleanup_forgets_no_restart_that_is_due() {
    let mut c = settled(3);
    after(&mut c, &web(&[("port", "80")], ""));
    let changed = web(&[("port", "81")], "");
    c.change(
        1,
        configuration(&[UNFENCED[0], ("maintenance-mode", "true")], &changed),
    )
    .unwrap();
    let (resource, node) = (None, None);
    c.change(1, Change::Cleanup { resource, node }).unwrap();
    c.pass(Duration::from_secs(1));
    assert_eq!(after(&mut c, &changed), "stop start");
}

#[apply(on_both_engines!)]
fn a_delayed_start_is_neither_early_nor_put_off_by_new_plans() {
    let mut c = settled(3);
    let late = web(
        &[],
        "<op id=\"s\" name=\"start\" interval=\"0\" timeout=\"10s\" start-delay=\"15s\"/>",
    );
    c.change(1, configuration(&UNFENCED, &late)).unwrap();
    for second in 1..=14 {
        let (node, name, value) = ("node2".into(), "load".into(), Some(second.to_string()));
        c.request(1, Change::Attribute { node, name, value });
        c.pass(Duration::from_secs(1));
    }
    assert_eq!(count(c.world(), "start web"), 0);
    assert!(c.within(Duration::from_secs(3), |c| c.holders("web").len() == 1));
}

#[apply(on_both_engines!)]
fn a_delayed_monitor_holds_up_nothing() {
    // The simulated clock begins 800 s after a full hour.
    for option in [
        "start-delay=\"100s\"",
        "interval-origin=\"2020-01-01 00:15:00Z\"",
    ] {
        let mut c = settled(3);
        let monitor = format!("<op id=\"m\" name=\"monitor\" interval=\"1h\" {option}/>");
        assert_eq!(after(&mut c, &web(&[], &monitor)), "start");
        c.pass(Duration::from_secs(80));
        assert_eq!(
            count(c.world(), "monitor web"),
            3,
            "{option}: only the probes"
        );
        assert!(
            c.within(Duration::from_secs(25), |c| count(c, "monitor web") == 4),
            "{option}"
        );
    }
}

#[apply(on_both_engines!)]
fn a_resource_that_is_declared_failed_is_recovered() {
    let mut c = settled(3);
    after(
        &mut c,
        &web(&[], "<op id=\"m\" name=\"monitor\" interval=\"1h\"/>"),
    );
    let fail = |node| Change::Fail {
        resource: "web".into(),
        node: format!("node{node}"),
    };
    let holder = c.holders("web")[0];
    assert!(c.change(1, fail(holder % 3 + 1)).is_err());
    c.change(1, fail(holder)).unwrap();
    c.until("restarted", |c| count(c, "start web") == 2);
}
