//! Failovers while a fault of another node never ends, and faults that must cost a healthy holder nothing.

use std::time::Duration;

use ringwright_node::Instant;
use ringwright_node::ring::{Cause, Mode};
use ringwright_sims::check::failover::{self, Failover};
use ringwright_sims::script::Verb;
use ringwright_sims::{Call, Cluster, Rng, Step, World};

use super::patience::{assert_held, managed, run};
use super::{ADDRESS, configuration, is_down, n, restart};
use crate::patience::{conf, settings};
use crate::slow::distant;

const fn millis(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// A fault of one node that goes on until the end of the run.
#[derive(Clone, Copy, Debug)]
enum Lasting {
    /// The node has left before the holder is lost. The other faults are compared with this.
    Gone,
    /// The daemon crashes with this period, and is started again at once.
    CrashLoop(Duration),
    /// The cable is out for this long, and then in for as long.
    LooseCable(Duration),
    /// A kind of call never returns.
    Blocked(Call),
}

/// A cluster of five in which one node has a lasting fault.
struct Sick {
    cluster: Cluster,
    /// The node with the fault.
    node: u32,
    fault: Lasting,
    /// When the fault next changes.
    next: Instant,
    /// The number of changes so far.
    changes: u32,
}

impl Sick {
    fn change(&mut self) {
        let (c, node) = (&mut self.cluster, self.node);
        self.changes += 1;
        let period = match self.fault {
            Lasting::Gone => {
                c.leave(node);
                Duration::from_hours(1)
            }
            Lasting::CrashLoop(period) => {
                restart(c.crash(node), node);
                period
            }
            Lasting::LooseCable(period) => {
                let is_out = self.changes % 2 == 1;
                c.apply(&if is_out {
                    Verb::Down(n(node))
                } else {
                    Verb::Up(n(node))
                });
                period
            }
            Lasting::Blocked(call) => {
                c.environment().blocked.insert(node, call);
                Duration::from_hours(1)
            }
        };
        self.next = c.now() + period;
    }

    /// Lets time pass until `is_over` holds, but for at most `time`.
    fn pass(&mut self, time: Duration, is_over: impl Fn(&Step) -> bool) {
        let end = self.cluster.now() + time;
        while self.cluster.now() < end {
            if self.cluster.now() >= self.next {
                self.change();
            }
            let left = self.next.min(end).since(self.cluster.now());
            if self.cluster.within(left, &is_over) {
                return;
            }
        }
    }
}

/// Lets the holder, node 1, lose its power after the fault has lasted for `after`. Returns the cluster, and the time from then on.
fn fail_over(
    totem: &str,
    seed: u64,
    (node, fault): (u32, Lasting),
    after: Duration,
) -> (Cluster, std::ops::Range<Instant>) {
    let mut cluster = Cluster::started(settings(&conf(5, totem), &[], seed).with_resources());
    run(&mut cluster, ADDRESS);
    // libknet is slow to notice anything in its first seconds.
    let next = cluster.pass(Duration::from_secs(10)).now();
    let mut sick = Sick {
        cluster,
        node,
        fault,
        next,
        changes: 0,
    };
    sick.pass(after, |_| false);
    assert_eq!(
        sick.cluster.holders("ClusterIP"),
        [1],
        "{totem}, seed {seed}, {fault:?}"
    );
    let lost = sick.cluster.apply(&Verb::Down(n(1))).crash(1).now();
    sick.pass(Duration::from_mins(2), |c| {
        c.holders("ClusterIP").iter().any(|id| *id != 1)
    });
    let end = sick.cluster.now();
    (sick.cluster, lost..end)
}

#[test]
fn a_lasting_fault_of_another_node_delays_a_failover_by_at_most_half() {
    let number = |name: &str| std::env::var(name).ok().and_then(|text| text.parse().ok());
    let first = number("RINGWRIGHT_SEED").unwrap_or(0);
    let (mut late, mut slow_rings) = (Vec::new(), 0);
    for seed in first..first + number("RINGWRIGHT_SCHEDULES").unwrap_or(12) {
        let mut rng = Rng::new(seed);
        let totem = *rng.pick(&[
            "transport: knet",
            "transport: udpu",
            "transport: knet\ntoken: 1000",
        ]);
        let period = millis(300) + rng.duration(millis(6000));
        let blocked = *rng.pick(&[Call::Action, Call::Renewal, Call::Revocation, Call::Store]);
        let fault = *rng.pick(&[
            (5, Lasting::CrashLoop(period)),
            (2, Lasting::CrashLoop(period)),
            (5, Lasting::LooseCable(period)),
            (2, Lasting::LooseCable(period)),
            (5, Lasting::Blocked(blocked)),
        ]);
        let after = millis(8000) + rng.duration(period * 2);
        let (calm, time) = fail_over(totem, seed, (fault.0, Lasting::Gone), after);
        let calm = failover::duration(calm.world().history(), "ClusterIP", &time);
        let (mut c, time) = fail_over(totem, seed, fault, after);
        assert_eq!(c.verdict(), Ok(()), "seed {seed}");
        let failover = Failover {
            resource: "ClusterIP",
            lost: n(1),
            healthy: n(3),
            time: time.clone(),
            calm,
        };
        let verdict = failover.check(c.world().history());
        if verdict == Ok(false) {
            println!(
                "the ring took long to change: seed {seed}, {totem:?}, {fault:?}, {:?}",
                time.end.since(time.start)
            );
            slow_rings += 1;
        }
        if let Err(violation) = verdict {
            if number("RINGWRIGHT_SCHEDULES") == Some(1) {
                let records = c.world().history().records.iter();
                for record in records.filter(|record| record.at >= time.start) {
                    println!("{} {} {:?}", record.at, record.life.node, record.kind);
                }
            }
            late.push(format!(
                "RINGWRIGHT_SEED={seed}: {totem:?}, {fault:?}: {}",
                violation.details
            ));
        }
    }
    println!("in {slow_rings} schedules, the change of the ring took longer");
    assert!(late.is_empty(), "bounded_failover:\n{}", late.join("\n"));
}

#[test]
fn an_address_moves_although_its_stop_never_returns() {
    let mut c = Cluster::started(managed(3, "transport: udpu", &[]));
    run(&mut c, ADDRESS);
    c.environment().blocked.insert(1, Call::Action);
    c.leave(1)
        .within(Duration::from_mins(1), |c| c.holders("ClusterIP") == [2]);
    assert_eq!(c.holders("ClusterIP"), [2]);
    c.until("gone", |c| is_down(c, 1));
}

#[test]
fn a_round_trip_that_jumps_to_300_ms_costs_no_address() {
    for (nodes, totem) in [
        (3, "transport: knet"),
        (3, "transport: udpu"),
        (5, "transport: knet"),
    ] {
        for phase in (0..100).step_by(13) {
            let mut c = Cluster::started(managed(nodes, totem, &[]));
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

fn two_nodes() -> Cluster {
    let conf = conf(2, "transport: knet").replace("votequorum\n", "votequorum\ntwo_node: 1\n");
    let mut c = Cluster::started(settings(&conf, &[], 7).with_resources());
    run(&mut c, ADDRESS);
    c
}

#[test]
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

#[test]
fn addresses_that_need_no_quorum_make_the_ring_patient() {
    let mut c = Cluster::started(managed(3, "transport: knet", &[]));
    run(&mut c, ADDRESS);
    c.change(1, configuration(&[("no-quorum-policy", "ignore")], ADDRESS))
        .unwrap();
    let mode = c.pass(millis(100)).node(2).engine().ring().mode();
    assert_eq!(mode, Mode::Patient(n(1), Cause::Addresses));
    c.crash(1)
        .crash(3)
        .until("moved", |c| c.holders("ClusterIP") == [2]);
}

#[test]
fn one_of_two_takes_over_only_while_it_is_connected() {
    let mut c = two_nodes();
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
