//! What a search checks about resources without being asked, and its power switch.

use std::cell::Cell;
use std::future::pending;
use std::io::ErrorKind;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ringwright::resource::{Agent, Constraint, Resource, ResourceGuard, Result, Score};
use ringwright::simulation::reached;
use ringwright::{NodeId, Quorum};
use ringwright_turmoil::{FaultKind as K, Search, SimHosts, Trial, power_cycle};
use tokio::time::{sleep, timeout};

use super::{MS, assert_has, builder, hosts, idle, keep_running, now};

/// An agent that only remembers whether it runs.
#[derive(Clone, Default)]
pub(super) struct Worker {
    runs: bool,
    /// From this time on, its starts and monitors fail.
    breaks_at: Option<Duration>,
    /// How long a stop takes.
    stop_time: Duration,
    /// The times of the starts on all hosts.
    starts: Arc<Mutex<Vec<Duration>>>,
}

impl Worker {
    pub(super) fn breaking_at(time: Duration) -> Self {
        Self {
            breaks_at: Some(time),
            ..Self::default()
        }
    }

    fn check(&self) -> Result {
        match self.breaks_at {
            Some(time) if time <= now() => Err("no such file".into()),
            _ => Ok(()),
        }
    }
}

impl Agent for Worker {
    async fn start(&mut self, _: ResourceGuard) -> Result {
        self.check()?;
        self.starts.lock().unwrap().push(now());
        self.runs = true;
        Ok(())
    }

    async fn stop(&mut self) -> Result {
        sleep(self.stop_time).await;
        self.runs = false;
        Ok(())
    }

    async fn monitor(&mut self) -> Result<bool> {
        if !self.runs {
            return Ok(false);
        }
        self.check().map(|()| true)
    }
}

/// Runs a leased resource on three nodes.
fn leased(trial: &mut Trial, worker: &Worker) -> turmoil::Result {
    let mut sim = hosts(trial, 3, |me| {
        keep_running(builder(me, 3).resource(Resource::leased("worker"), worker.clone()))
    });
    trial.run(&mut sim)
}

/// Runs an unleased resource on two nodes.
fn pair<F: Future<Output = Result> + Send + 'static>(
    trial: &mut Trial,
    fence: fn(NodeId) -> F,
) -> turmoil::Result {
    let mut sim = hosts(trial, 2, |me| {
        let builder = builder(me, 2)
            .quorum(Quorum::two_node_with_fencing())
            .fencing(fence);
        keep_running(builder.resource(Resource::unleased("pump"), Worker::default()))
    });
    trial.run(&mut sim)
}

async fn fence(node: NodeId) -> Result {
    Ok(power_cycle(&format!("n{node}")).await?)
}

#[test]
fn a_resource_that_never_starts_fails_the_search_unless_that_is_allowed() {
    let search = Search::new(0..1).faults(&[K::Cut]);
    let failure = search.find(|trial| leased(trial, &Worker::breaking_at(Duration::ZERO)));
    assert_has(
        &failure.unwrap(),
        &["resource worker never started", "no such file"],
    );
    let summary = search.try_run(|trial| {
        trial.allow_stopped("worker");
        leased(trial, &Worker::breaking_at(Duration::ZERO))
    });
    let summary = summary.unwrap();
    assert_eq!((summary.failovers, summary.resources["worker"]), (0, 0));
}

#[test]
fn a_resource_that_stays_stopped_fails_the_search() {
    let search = Search::new(3..4).faults(&[]);
    let failure = search.find(|trial| leased(trial, &Worker::breaking_at(8000 * MS)));
    assert_has(
        &failure.unwrap().error,
        &["resource worker doesn't run", "no such file"],
    );
}

/// A failure expires after a minute. It once expired at once if its host's time of day was behind
/// another host's, so that the resource failed there again and again.
#[test]
fn a_failed_resource_moves_although_the_hosts_disagree_about_the_time_of_day() {
    let search = Search::new(0..8).faults(&[K::FilteredPings]);
    search.run(|trial| {
        let (healthy, sick) = (Worker::default(), Worker::breaking_at(Duration::ZERO));
        let starts = healthy.starts.clone();
        let mut sim = hosts(trial, 3, move |me| {
            let worker = if me == 1 { &sick } else { &healthy };
            let builder = builder(me, 3).resource(Resource::leased("worker"), worker.clone());
            keep_running(builder.constraint(Constraint::location("worker", 1, Score(100))))
        });
        sim.client("inspector", async move {
            sleep(25_000 * MS).await;
            assert_eq!(starts.lock().unwrap().len(), 1);
            Ok(())
        });
        trial.run(&mut sim)
    });
}

#[test]
fn a_program_may_stop_its_resources_by_standby_or_by_ending_its_nodes() {
    Search::new(0..2).faults(&[]).run(|trial| {
        let ends = trial.seed() == 0;
        let mut sim = hosts(trial, 3, |me| async move {
            let builder = builder(me, 3).resource(Resource::leased("worker"), Worker::default());
            let node = builder.start().await?;
            sleep(9000 * MS).await;
            if ends {
                node.shutdown().await;
            } else {
                node.set_standby(true).await?;
            }
            pending().await
        });
        trial.run(&mut sim)
    });
}

#[test]
fn a_leased_resource_may_be_paused_or_slow_to_stop_while_its_successor_runs() {
    let summary = Search::new(crate::seeds::selected(4))
        .faults(&[K::Pause, K::Cut])
        .try_run(|trial| {
            leased(
                trial,
                &Worker {
                    stop_time: 30_000 * MS,
                    ..Worker::default()
                },
            )
        });
    assert!(summary.unwrap().failovers > 0);
}

#[test]
fn two_valid_guards_fail_the_search_unless_they_belong_to_two_clusters() {
    for has_two_names in [false, true] {
        let failure = Search::new(0..1).faults(&[]).find(|trial| {
            let mut sim = hosts(trial, 2, |me| {
                let alone = ringwright::Node::builder(me).peers([(me, format!("n{me}"))]);
                let name = if has_two_names { me } else { 0 };
                let alone = alone.key([7; 32]).cluster_name(name.to_string());
                keep_running(alone.resource(Resource::leased("worker"), Worker::default()))
            });
            trial.run(&mut sim)
        });
        let is_found = failure.map(|failure| failure.error.contains("still has a valid guard"));
        assert_eq!(is_found, (!has_two_names).then_some(true));
    }
}

#[test]
fn two_holders_pass_if_the_program_accepts_them() {
    let summary = Search::new(0..3).faults(&[K::Cut]).try_run(|trial| {
        let mut sim = hosts(trial, 2, |me| {
            let builder = builder(me, 2).quorum(Quorum::two_node_accepting_two_holders());
            keep_running(builder.resource(Resource::unleased("pump"), Worker::default()))
        });
        trial.run(&mut sim)
    });
    // A cut stops nothing here, so a start on the other node makes a second holder.
    assert!(summary.unwrap().failovers > 0);
}

#[test]
fn correct_fencing_passes() {
    let search = Search::new(crate::seeds::selected(4)).faults(&[K::Cut, K::Pause]);
    let summary = search.try_run(|trial| pair(trial, fence)).unwrap();
    assert!(
        summary.power_cycles > 0 && summary.failovers > 0,
        "{summary}"
    );
    assert_eq!(summary.difference, None);
}

#[test]
fn fencing_that_takes_silence_for_success_fails() {
    let failure = Search::new(0..40).faults(&[K::Cut]).find(|trial| {
        pair(trial, |node| async move {
            timeout(1000 * MS, fence(node)).await.unwrap_or(Ok(()))
        })
    });
    let parts = [
        "resource pump runs on two nodes",
        "an unreliable power switch",
        "begins to fence node",
        "the power switch takes",
        "for fenced",
    ];
    let failure = failure.unwrap();
    assert_has(&failure, &parts);
    // The first picture is the moment of the failure.
    let page = std::fs::read_to_string(failure.page.unwrap()).unwrap();
    let picture = page.split_once("aria-label=\"The cluster: ").unwrap().1;
    assert_has(
        &picture.split_once('"').unwrap().0,
        &["both have the resource", ": cut."],
    );
}

#[test]
fn the_switch_only_confirms_what_it_has_done_and_the_host_comes_back() {
    let search = Search::new(0..6).faults(&[K::FilteredPings]);
    ["confirmed", "failed", "slow"]
        .into_iter()
        .fold(search, Search::must_reach)
        .run(|trial| {
            let (boots, last_beat) = (Cell::new(0), std::rc::Rc::new(Cell::new(Duration::ZERO)));
            let mut sim = hosts(trial, 1, |_| {
                boots.set(boots.get() + 1);
                let last_beat = last_beat.clone();
                async move {
                    loop {
                        last_beat.set(now());
                        sleep(20 * MS).await;
                    }
                }
            });
            let beat = last_beat.clone();
            sim.client("operator", async move {
                assert_eq!(
                    power_cycle("n9").await.unwrap_err().kind(),
                    ErrorKind::NotFound
                );
                loop {
                    let asked = now();
                    if power_cycle("n1").await.is_err() {
                        reached("failed");
                        continue;
                    }
                    let confirmed = now();
                    sleep(900 * MS).await;
                    assert!(beat.get() <= confirmed);
                    reached(if confirmed > asked + 2000 * MS {
                        "slow"
                    } else {
                        "confirmed"
                    });
                    return Ok(());
                }
            });
            trial.run(&mut sim)?;
            assert!(boots.get() > 1 && last_beat.get() + 100 * MS > sim.elapsed());
            Ok(())
        });
}

#[test]
fn the_switch_is_refused_outside_a_search() {
    let (mut sim, hosts) = (turmoil::Builder::new().build(), SimHosts::new(0));
    hosts.add(&mut sim, "n1", || idle(1));
    sim.client("operator", async { Ok(power_cycle("n1").await?) });
    assert_has(
        &sim.run().unwrap_err(),
        &["`power_cycle` only works during `Trial::run`"],
    );
}

#[test]
fn a_fault_ends_just_after_the_failover_that_it_has_caused() {
    Search::new(0..6)
        .faults(&[K::Pause])
        .must_reach("at once")
        .run(|trial| {
            let worker = Worker::default();
            leased(trial, &worker)?;
            let starts = worker.starts.lock().unwrap();
            let is_aimed =
                |fault: &&ringwright_turmoil::Fault| fault.to_string().contains("has moved");
            for fault in trial.faults().iter().filter(is_aimed) {
                let last = starts
                    .iter()
                    .filter(|start| **start <= fault.time.end)
                    .max()
                    .unwrap();
                assert!(fault.time.end < *last + 2100 * MS, "{fault}");
                if fault.time.end < *last + 100 * MS {
                    reached("at once");
                }
            }
            Ok(())
        });
}
