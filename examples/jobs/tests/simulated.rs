//! Tests the queue on simulated hosts: no network, no threads, no waiting.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ringwright::sans_io::NodeId;
use ringwright_jobs::{Command, Jobs, work};
use ringwright_sims::script::Store;
use ringwright_sims::{Cluster, Settings, Turmoil, seeds};
use tokio::sync::watch;

const JOBS: usize = 20;

/// Data that the hosts report to the test: the worker of each job begun, and the completed jobs.
#[derive(Clone)]
struct Observed {
    begun: Arc<Mutex<Vec<(NodeId, String)>>>,
    done: watch::Sender<Vec<String>>,
}

async fn run(me: NodeId, node: ringwright::Node, observed: Observed) {
    let jobs = node
        .replica("jobs", Jobs::default())
        .in_memory()
        .await
        .unwrap();
    if me == NodeId(1) {
        for number in 0..JOBS {
            let job = format!("job {number}");
            jobs.apply(Command::Add(job)).await.unwrap();
        }
    }
    let (queue, done, mut changes) = (jobs.clone(), observed.done, jobs.watch());
    tokio::spawn(async move {
        while changes.changed().await.is_ok() {
            if let Ok(list) = queue.peek(|jobs| jobs.done.clone()).await {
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
    let now = || u64::try_from(turmoil::sim_elapsed().unwrap_or_default().as_millis()).unwrap();
    work(jobs, now, |job| {
        observed.begun.lock().unwrap().push((me, job));
        tokio::time::sleep(Duration::from_secs(1))
    })
    .await;
}

#[test]
fn a_lost_workers_job_is_done_once() {
    seeds(0..3, |seed| {
        let (done, list) = watch::channel(Vec::new());
        let begun = Arc::default();
        let observed = Observed { begun, done };
        let settings = Settings::new(3, seed);
        let hosts = observed.clone();
        let world =
            Turmoil::with_application(&settings, move |me, node| run(me, node, hosts.clone()));
        let mut cluster = Cluster::over(world, settings);
        for node in 1..=3 {
            cluster.start(node, Store::Lost);
        }
        let done = |count| {
            let list = list.clone();
            move |_: &Turmoil| list.borrow().len() == count
        };
        cluster.until("some are done", done(5));
        cluster.pass(Duration::from_millis(500)).crash(3);
        cluster.until("all are done", done(JOBS));
        let once: BTreeSet<_> = list.borrow().iter().cloned().collect();
        assert_eq!(once.len(), JOBS);
        let begun = observed.begun.lock().unwrap();
        assert!(
            begun.len() > JOBS,
            "node 3 had no job when it crashed: {begun:?}"
        );
    });
}
