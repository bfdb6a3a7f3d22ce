//! A program that starts its node with `Node::builder`, in a turmoil simulation of its own.
//! `docs/simulating/your-program.md` tells its story.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ringwright_turmoil::{FaultKind, Search, SimHosts, Trial};
use tokio::time::sleep;

use super::{Counter, now, start};

/// What the hosts have done: a number, the host, and the time.
type Notes = Rc<RefCell<Vec<(u64, u32, Duration)>>>;

/// Issues invoice numbers. Unless it `is_mended`, its replica is only in memory.
async fn clerk(me: u32, issued: Notes, is_mended: bool) -> turmoil::Result {
    // A service manager starts it again if it fails, as with a full disk.
    loop {
        let node = start(me).await?;
        let mut counter = node.replica("invoices", Counter::default());
        if !is_mended {
            counter = counter.in_memory();
        }
        if let Ok(counter) = counter.await {
            loop {
                if let Ok(number) = counter.apply(()).await {
                    issued.borrow_mut().push((number, me, now()));
                }
                sleep(Duration::from_millis(300)).await;
            }
        }
        node.shutdown().await;
        sleep(Duration::from_secs(1)).await;
    }
}

/// Runs three clerks, and fails if a number is issued twice.
fn invoices(trial: &mut Trial, is_mended: bool) -> turmoil::Result<Notes> {
    let (mut sim, issued) = (trial.builder().build(), Notes::default());
    for me in 1..=3 {
        let issued = issued.clone();
        trial.host(&mut sim, &format!("n{me}"), move || {
            clerk(me, issued.clone(), is_mended)
        });
    }
    trial.run(&mut sim)?;
    let mut first = BTreeMap::new();
    for &(number, host, _) in issued.borrow().iter() {
        if let Some(other) = first.insert(number, host) {
            return Err(format!("n{other} and n{host} have both issued number {number}").into());
        }
    }
    if first.is_empty() {
        return Err("no number was issued".into());
    }
    Ok(issued)
}

#[test]
fn the_search_finds_a_planted_bug_and_shrinks_its_faults() {
    let search = Search::new(0..100).faults(&[FaultKind::Blackout, FaultKind::Cut]);
    let failure = search
        .find(|trial| invoices(trial, false).map(drop))
        .expect("the bug");
    let kinds: Vec<_> = failure.faults.iter().map(|fault| fault.kind).collect();
    assert_eq!(kinds, [FaultKind::Blackout], "{failure}");
    let (seed, fault) = (failure.seed, failure.faults[0].number);
    let line = format!("\nreplay: RINGWRIGHT_SEED={seed} RINGWRIGHT_FAULTS={fault}:20ms");
    assert!(failure.to_string().contains(&line), "{failure}");
    println!("{failure}");
}

#[test]
fn a_test_that_runs_no_faults_fails() {
    let failure = Search::new(0..1).find(|_| Ok(())).expect("a failure");
    assert!(failure.error.contains("`Trial::run`"), "{failure}");
}

#[test]
fn no_number_is_issued_twice_and_a_seed_gives_one_run() {
    let run = || {
        let stories = std::sync::Mutex::new(BTreeMap::new());
        Search::new(0..3).run(|trial| {
            let story = invoices(trial, true)?.take();
            stories.lock().unwrap().insert(trial.seed(), story);
            Ok(())
        });
        stories.into_inner().unwrap()
    };
    assert_eq!(run(), run());
}

#[test]
fn turmoils_partitions_and_a_pause_reach_the_ring() {
    let (mut sim, hosts) = (
        turmoil::Builder::new().rng_seed(1).build(),
        SimHosts::new(1),
    );
    let members = Rc::new(RefCell::new(0));
    for me in 1..=3 {
        let members = members.clone();
        hosts.add(&mut sim, &format!("n{me}"), move || {
            let members = members.clone();
            async move {
                let node = start(me).await?;
                loop {
                    let count = node.watch_peers().borrow().present.len();
                    if me == 1 {
                        *members.borrow_mut() = count;
                    }
                    sleep(Duration::from_millis(100)).await;
                }
            }
        });
    }
    let until = |sim: &mut turmoil::Sim<'_>, count| {
        let end = sim.elapsed() + Duration::from_secs(30);
        while *members.borrow() != count {
            assert!(sim.elapsed() < end, "no ring of {count}");
            sim.step().unwrap();
        }
    };
    until(&mut sim, 3);
    hosts.pause("n2");
    until(&mut sim, 2);
    hosts.resume("n2");
    until(&mut sim, 3);
    sim.partition("n1", "n2");
    sim.partition("n1", "n3");
    until(&mut sim, 1);
}
