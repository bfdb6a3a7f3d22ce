//! Tests the queue on simulated hosts: no network, no threads, no waiting.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ringwright::Node;
use ringwright_jobs::{Command, Jobs, work};
use ringwright_turmoil::{SimHosts, seeds};
use tokio::sync::watch;

const JOBS: usize = 20;

/// Data that the hosts report to the test: the worker of each job begun, and the completed jobs.
#[derive(Clone)]
struct Observed {
    begun: Arc<Mutex<Vec<(u32, String)>>>,
    done: watch::Sender<Vec<String>>,
}

async fn worker(me: u32, observed: Observed) -> turmoil::Result {
    let peers = (1..=3).map(|id| (id, format!("n{id}:7400")));
    let node = Node::builder(me)
        .replication()
        .peers(peers)
        .key([7; 32])
        .start()
        .await?;
    let jobs = node.replica("jobs", Jobs::default()).in_memory().await?;
    if me == 1 {
        for number in 0..JOBS {
            let job = format!("job {number}");
            jobs.apply(Command::Add(job)).await?;
        }
    }
    let (queue, done, mut changes) = (jobs.clone(), observed.done, jobs.watch());
    tokio::spawn(async move {
        while changes.changed().await.is_ok() {
            if let Ok(list) = queue.read_local(|jobs| jobs.done.clone()).await {
                done.send_if_modified(|known| {
                    let is_longer = list.len() > known.len();
                    if is_longer {
                        *known = list;
                    }
                    is_longer
                });
            }
        }
    });
    work(jobs, |job| {
        observed.begun.lock().unwrap().push((me, job));
        tokio::time::sleep(Duration::from_secs(1))
    })
    .await;
    Ok(())
}

/// Advances virtual time until the condition holds; fails if that takes more than two minutes.
fn run_until(sim: &mut turmoil::Sim<'_>, what: &str, holds: impl Fn(Duration) -> bool) {
    let start = sim.elapsed();
    loop {
        let passed = sim.elapsed().saturating_sub(start);
        if holds(passed) {
            return;
        }
        assert!(passed < Duration::from_mins(2), "did not happen: {what}");
        sim.step().unwrap();
    }
}

#[test]
fn a_lost_workers_job_is_done_once() {
    seeds(0..3, |seed| {
        let (done, list) = watch::channel(Vec::new());
        let begun = Arc::default();
        let observed = Observed { begun, done };
        let mut sim = turmoil::Builder::new()
            .rng_seed(seed)
            .max_message_latency(Duration::from_millis(1))
            .build();
        let hosts = SimHosts::new(seed);
        for me in 1..=3 {
            let observed = observed.clone();
            hosts.add(&mut sim, &format!("n{me}"), move || {
                worker(me, observed.clone())
            });
        }
        run_until(&mut sim, "some are done", |_| list.borrow().len() >= 5);
        run_until(&mut sim, "half a job passes", |passed| {
            passed >= Duration::from_millis(500)
        });
        sim.crash("n3");
        run_until(&mut sim, "all are done", |_| list.borrow().len() == JOBS);
        let once: BTreeSet<_> = list.borrow().iter().cloned().collect();
        assert_eq!(once.len(), JOBS);
        let begun = observed.begun.lock().unwrap();
        assert!(
            begun.len() > JOBS,
            "node 3 had no job when it crashed: {begun:?}"
        );
    });
}
