//! Clusters under faults drawn from seeds.

use ringwright_sims::Step;
use ringwright_sims::run::{self, FailedRun, PassedRun};
use ringwright_sims::schedule::Schedule;

/// Number of seeds that `cargo test` runs; the `replay` binary's `--seeds` runs longer sweeps.
const SEEDS: u64 = 50;

fn random(seed: u64) -> Result<PassedRun, FailedRun> {
    run::seed::<Step>(Schedule::Random, seed, None)
}

#[test]
fn every_property_holds_under_random_faults() {
    let failures: Vec<String> = (0..SEEDS)
        .filter_map(|seed| random(seed).err())
        .map(|failure| failure.to_string())
        .collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn a_seed_run_twice_gives_the_same_digest() {
    for seed in 0..10 {
        let (once, again) = (random(seed), random(seed));
        assert_eq!(once.expect("it passes"), again.expect("it passes"));
    }
}
