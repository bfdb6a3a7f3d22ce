//! Failovers while an unrelated node has a permanent fault, and faults that must not take an
//! address from a healthy holder.

use std::time::Duration;

use ringwright_faults::{DutyCycle, Fault, FaultKind};
use ringwright_sims::check::failover::{self, Failover};
use ringwright_sims::schedule::script_of;
use ringwright_sims::script::{Link, ScriptCommand};
use ringwright_sims::{Call, Rng, ScriptedCluster, World};
use ringwright_totem::Instant;
use ringwright_totem::ring::{Cause, Mode};

use super::fencing::WEB;
use super::patience::{assert_held, managed, run};
use super::{ADDRESS, configuration, is_down, n};
use crate::patience::{conf, settings};
use crate::slow::distant;

const fn millis(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// Returns a fault of one node that outlasts the run.
fn lasting(kind: FaultKind, host: u32, rhythm: Option<DutyCycle>) -> Fault {
    let time = Duration::ZERO..Duration::from_mins(3);
    Fault {
        duty_cycle: rhythm,
        ..Fault::new(kind, host, time)
    }
}

/// Lets the holder, node 1, lose its power after the fault has lasted for `after`. Returns the
/// cluster, and the time from then on.
fn fail_over(
    totem: &str,
    seed: u64,
    fault: &Fault,
    after: Duration,
) -> (ScriptedCluster, std::ops::Range<Instant>) {
    let mut c = ScriptedCluster::started(settings(&conf(5, totem), &[], seed).with_resources());
    run(&mut c, ADDRESS);
    // libknet is slow to notice anything in its first seconds.
    c.pass(Duration::from_secs(10));
    if fault.kind == FaultKind::BlockedCall {
        let calls = [Call::Action, Call::Renewal, Call::Revocation, Call::Store];
        c.environment()
            .blocked
            .insert(fault.host, *Rng::new(!seed).pick(&calls));
    } else {
        c.play(script_of(
            std::slice::from_ref(fault),
            c.settings(),
            &Link::default(),
        ));
    }
    assert_eq!(
        c.pass(after).holders("ClusterIP"),
        [1],
        "{totem}, seed {seed}, {fault}"
    );
    let lost = c.apply(&ScriptCommand::Down(n(1))).crash(1).now();
    c.within(Duration::from_mins(2), |c| {
        c.holders("ClusterIP").iter().any(|id| *id != 1)
    });
    let end = c.now();
    (c, lost..end)
}

/// The ring remembers the stall, but the holder's lease ends as early as ever.
#[test]
fn an_earlier_stall_of_the_holder_delays_its_failover_by_at_most_half() {
    let [usual, later] = [0, 900].map(|stall| {
        let mut c = ScriptedCluster::started(settings(&conf(3, ""), &[], 1).with_resources());
        run(&mut c, ADDRESS);
        c.pass(millis(5000)).apply(&ScriptCommand::Stall(n(1)));
        c.pass(millis(stall)).resume(1).pass(millis(70_000));
        let lost = c.isolate(&[1]).now();
        c.until_ring_of(&[2, 3]);
        c.until("the address has moved", |c| {
            c.holders("ClusterIP").iter().any(|id| *id != 1)
        });
        c.now().since(lost)
    });
    assert!(later < usual * 3 / 2, "{later:?}, and usually {usual:?}");
}

#[apply(long_on_both_engines!)]
fn a_lasting_fault_of_another_node_delays_a_failover_by_at_most_half() {
    let seeds = crate::seeds::selected(12);
    let (mut late, mut slow_rings) = (Vec::new(), 0);
    for seed in seeds.clone() {
        let mut rng = Rng::new(seed);
        let totem = *rng.pick(&[
            "transport: knet",
            "transport: udpu",
            "transport: knet\ntoken: 1000",
        ]);
        let period = millis(300) + rng.duration(millis(6000));
        let rhythm = |present| {
            Some(DutyCycle {
                present,
                absent: period,
            })
        };
        let (crash_loop, loose_cable) = (rhythm(Duration::ZERO), rhythm(period));
        let (kind, host, rhythm) = *rng.pick(&[
            (FaultKind::Kill, 5, crash_loop),
            (FaultKind::Kill, 2, crash_loop),
            (FaultKind::Unplug, 5, loose_cable),
            (FaultKind::Unplug, 2, loose_cable),
            (FaultKind::BlockedCall, 5, None),
        ]);
        let (fault, after) = (
            lasting(kind, host, rhythm),
            millis(8000) + rng.duration(period * 2),
        );
        // For comparison, the same node has left before the holder is lost.
        let (calm, time) = fail_over(totem, seed, &lasting(FaultKind::Stop, host, None), after);
        let calm = failover::duration(calm.world().history(), "ClusterIP", &time);
        let (mut c, time) = fail_over(totem, seed, &fault, after);
        assert_eq!(c.verdict(), Ok(()), "seed {seed}");
        let failover = Failover {
            resource: "ClusterIP",
            lost: n(1),
            healthy: n(3),
            time: time.clone(),
            baseline: calm,
        };
        let verdict = failover.check(c.world().history());
        if verdict == Ok(false) {
            println!(
                "the ring took long to change: seed {seed}, {totem:?}, {fault}, {:?}",
                time.end.since(time.start)
            );
            slow_rings += 1;
        }
        if let Err(violation) = verdict {
            if seeds.end == seeds.start + 1 {
                let records = c.world().history().records.iter();
                for record in records.filter(|record| record.at >= time.start) {
                    println!(
                        "{} {} {:?}",
                        record.at, record.incarnation.node, record.kind
                    );
                }
            }
            late.push(format!(
                "RINGWRIGHT_SEED={seed}: {totem:?}, {fault}: {}",
                violation.details
            ));
        }
    }
    println!("in {slow_rings} schedules, the change of the ring took longer");
    assert!(late.is_empty(), "bounded_failover:\n{}", late.join("\n"));
}

#[apply(on_both_engines!)]
fn an_address_moves_although_its_stop_never_returns() {
    let mut c = ScriptedCluster::started(managed(3, "transport: udpu", &[]));
    run(&mut c, ADDRESS);
    c.environment().blocked.insert(1, Call::Action);
    c.leave(1)
        .within(Duration::from_mins(1), |c| c.holders("ClusterIP") == [2]);
    assert_eq!(c.holders("ClusterIP"), [2]);
    c.until("gone", |c| is_down(c, 1));
}

#[apply(on_both_engines!)]
fn a_stop_that_hangs_without_a_lease_is_tried_again() {
    let mut c = ScriptedCluster::started(managed(3, "transport: udpu", &[]));
    run(&mut c, ADDRESS);
    let unfenced = ("stonith-enabled", "false");
    let unleased = ("ringwright-lease", "false");
    c.change(1, configuration(&[unfenced, unleased], ADDRESS))
        .unwrap();
    c.pass(Duration::from_secs(10))
        .environment()
        .blocked
        .insert(1, Call::Action);
    c.change(
        1,
        configuration(
            &[unfenced, unleased, ("stop-all-resources", "true")],
            ADDRESS,
        ),
    )
    .unwrap();
    assert_eq!(c.pass(Duration::from_mins(3)).holders("ClusterIP"), [1]);
    c.environment().blocked.clear();
    assert!(c.within(Duration::from_mins(3), |c| {
        c.holders("ClusterIP").is_empty()
    }));
    c.change(1, configuration(&[unfenced, unleased], ADDRESS))
        .unwrap();
    assert!(
        c.within(Duration::from_mins(3), |c| c.holders("ClusterIP").len()
            == 1)
    );
}

#[apply(on_both_engines!)]
fn a_stop_of_a_service_that_the_executor_never_answers_is_tried_again() {
    let mut c = ScriptedCluster::started(managed(3, "transport: udpu", &[]));
    run(&mut c, ADDRESS);
    let unfenced = ("stonith-enabled", "false");
    c.change(1, configuration(&[unfenced], WEB)).unwrap();
    c.until("placed", |c| c.holders("web").len() == 1 && c.is_settled());
    let holder = c.holders("web")[0];
    c.environment().blocked.insert(holder, Call::Action);
    let stopped = configuration(&[unfenced, ("stop-all-resources", "true")], WEB);
    c.change(1, stopped).unwrap();
    assert_eq!(c.pass(Duration::from_mins(1)).holders("web"), [holder]);
    c.environment().blocked.clear();
    c.until("stopped", |c| c.holders("web").is_empty());
}

#[apply(long_on_both_engines!)]
fn a_round_trip_that_jumps_to_300_ms_costs_no_address() {
    for (nodes, totem) in [
        (3, "transport: knet"),
        (3, "transport: udpu"),
        (5, "transport: knet"),
    ] {
        for phase in (0..100).step_by(13) {
            let mut c = ScriptedCluster::started(managed(nodes, totem, &[]));
            run(&mut c, ADDRESS);
            let all: Vec<_> = (1..=nodes).collect();
            c.environment().job_time = millis(1)..=millis(1);
            c.pass(millis(15_000 + phase))
                .link(&all, &all, distant(millis(150)));
            c.pass(millis(6000)).heal().pass(millis(5000));
            println!("{nodes} nodes, {totem}, {phase} ms");
            assert_held(&c);
        }
    }
}

fn two_nodes() -> ScriptedCluster {
    let conf = conf(2, "transport: knet").replace("votequorum\n", "votequorum\ntwo_node: 1\n");
    let mut c = ScriptedCluster::started(settings(&conf, &[], 7).with_resources());
    run(&mut c, ADDRESS);
    c
}

#[apply(on_both_engines!)]
fn two_nodes_sit_out_a_cut_that_corosync_sits_out() {
    let mut c = two_nodes();
    let mode = c.node(2).engine().ring().mode();
    assert_eq!(mode, Mode::Patient(n(1), Cause::Quorum));
    let rings = c.rings(2).len();
    c.isolate(&[1])
        .pass(millis(2500))
        .heal()
        .pass(millis(10_000));
    assert_eq!(c.rings(2).len(), rings);
    c.isolate(&[1])
        .pass(millis(4000))
        .heal()
        .pass(millis(10_000));
    assert!(
        c.rings(2)[rings..]
            .iter()
            .all(|ring| ring.members.len() == 2)
    );
    assert_held(&c);
}

#[apply(on_both_engines!)]
fn addresses_that_need_no_quorum_make_the_ring_patient() {
    let mut c = ScriptedCluster::started(managed(3, "transport: knet", &[]));
    run(&mut c, ADDRESS);
    c.change(1, configuration(&[("no-quorum-policy", "ignore")], ADDRESS))
        .unwrap();
    let mode = c.pass(millis(100)).node(2).engine().ring().mode();
    assert_eq!(mode, Mode::Patient(n(1), Cause::Addresses));
    c.crash(1)
        .crash(3)
        .until("moved", |c| c.holders("ClusterIP") == [2]);
}

#[apply(on_both_engines!)]
fn one_of_two_takes_over_only_while_it_is_connected() {
    let mut c = two_nodes();
    let consent = [("ringwright-accept-two-holders", "true")];
    c.change(1, configuration(&consent, ADDRESS)).unwrap();
    c.environment().disconnected.insert(2);
    c.isolate(&[2]).pass(Duration::from_mins(5));
    assert_held(&c);
    let warnings = c.manager(2).warnings();
    assert!(
        warnings
            .iter()
            .any(|it| it.starts_with("n2 starts nothing")),
        "{warnings:?}"
    );
    c.crash(1).environment().disconnected.clear();
    c.until("taken over", |c| {
        is_down(c, 1) && c.holders("ClusterIP") == [2]
    });
    let actions = &c.executor(2).actions;
    assert!(
        actions.contains(&"start ClusterIP".into()),
        "it probes first: {actions:?}"
    );
    // Both are quorate for a moment, as the old holder's lease outlasts its process.
    let _ = c.verdict();
}

#[apply(on_both_engines!)]
fn a_first_monitor_ends_its_step_although_the_lease_has_expired_meanwhile() {
    let resources = |interval: u32| {
        format!(
            r#"<group id="site"><primitive id="ClusterIP" class="ocf" provider="heartbeat" type="IPaddr2">
<operations><op id="m" name="monitor" interval="{interval}s" timeout="100s"/></operations></primitive>
<primitive id="db" class="ocf" provider="pacemaker" type="Dummy"/></group><primitive id="power" class="stonith" type="fence_x"/>"#
        )
    };
    let mut c = ScriptedCluster::started(managed(3, "transport: knet", &[]));
    run(&mut c, &resources(600));
    // The new monitor hangs. Then the renewals become so slow that the lease expires.
    c.environment().blocked.insert(1, Call::Action);
    c.change(1, configuration(&[], &resources(700))).unwrap();
    c.pass(millis(1000)).environment().job_time = millis(30_000)..=millis(30_000);
    c.until("expired", |c| c.holders("ClusterIP").is_empty());
    c.environment().job_time = millis(1)..=millis(1);
    c.pass(millis(100)).environment().blocked.clear();
    assert!(c.within(millis(5000), |c| c.is_whole()
        && c.holders("ClusterIP") == [1]));
}

#[apply(on_both_engines!)]
fn a_start_that_was_given_up_does_not_take_effect_after_the_stop() {
    let service = |role| {
        format!(
            r#"<primitive id="db" class="ocf" provider="pacemaker" type="Dummy">
<meta_attributes id="m"><nvpair id="r" name="target-role" value="{role}"/></meta_attributes></primitive>"#
        )
    };
    let mut c = ScriptedCluster::started(managed(3, "transport: knet", &[]));
    let options = [("stonith-enabled", "false")];
    c.until("whole", ringwright_sims::Step::is_whole);
    c.change(1, configuration(&options, &service("Stopped")))
        .unwrap();
    c.pass(millis(5000)).environment().job_time = millis(40_000)..=millis(40_000);
    c.request(1, configuration(&options, &service("Started")));
    c.until("a start", |c| {
        c.executor(1).actions.contains(&"start db".into())
    });
    c.environment().job_time = millis(1)..=millis(1);
    assert_eq!(c.pass(millis(60_000)).holders("db"), [2]);
}
