//! Programs with a leader, shards and replicas on the fast engine. `RINGWRIGHT_SCHEDULES` sets the
//! number of schedules, and `RINGWRIGHT_SEED` replays one.

mod schedule;

use std::panic::catch_unwind;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;

use ringwright_faults::panic_text;
use ringwright_sims::Digest;
use schedule::Passed;

#[test]
fn leaders_and_writes_outlast_replaced_machines() {
    let std::ops::Range { start, end } = crate::seeds::selected(60);
    let (next, count) = (AtomicU64::new(start), end - start);
    let (total, failed) = (Mutex::new(Passed::default()), Mutex::new(Vec::new()));
    let work = || {
        let seeds = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        for seed in seeds.take_while(|seed| *seed < end) {
            let result = catch_unwind(|| schedule::run(seed));
            match result.unwrap_or_else(|panic| Err(panic_text(&*panic).into())) {
                Ok(passed) => {
                    let mut total = total.lock().unwrap();
                    total.terms += passed.terms;
                    total.writes += passed.writes;
                    total.retirements += passed.retirements;
                }
                Err(why) => {
                    eprintln!("seed {seed} fails: {why}");
                    eprintln!(
                        "replay: RINGWRIGHT_SEED={seed} cargo test --workspace --test replication outlast_replaced"
                    );
                    failed.lock().unwrap().push(seed);
                }
            }
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    let (total, failed) = (total.into_inner().unwrap(), failed.into_inner().unwrap());
    println!("{count} schedules: {total:?}");
    assert!(failed.is_empty(), "these seeds fail: {failed:?}");
    assert!(count == 1 || total.writes > count * 100 && total.retirements > 0);
}

/// Runs a schedule, and returns its digest.
pub(crate) fn digest(seed: u64) -> Digest {
    schedule::run(seed).unwrap().digest
}

#[test]
fn a_seed_always_does_the_same() {
    assert_eq!(schedule::run(3), schedule::run(3));
}
