//! Clusters under faults drawn from seeds.

use ringwright_sims::Step;
use ringwright_sims::run::{self, Failed, Passed};
use ringwright_sims::schedule::Schedule;

/// Number of seeds that `cargo test` runs; the `replay` binary's `--seeds` runs longer sweeps.
const SEEDS: u64 = 50;

fn random(seed: u64) -> Result<Passed, Failed> {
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

/// Three or more groups had declared each other failed at different times. When one was ready to merge, another's last JOIN was
/// still in flight, and made it declare that group failed again. The timing is too intricate for a short script.
#[test]
fn groups_that_declared_each_other_failed_merge() {
    for seed in [
        0x2cd4, 0x7cb5, 0x9889, 0xb06f, 0xbea3, 0xfae6, 0x10f12, 0x1259b, 0x13a72, 0x18492,
    ] {
        random(seed).unwrap_or_else(|failure| panic!("{failure}"));
    }
}

/// Members once chose each other as relays in turn, and advertised their routes without end.
#[test]
fn routes_settle_beside_a_silent_relay() {
    random(0x14cf).unwrap_or_else(|failure| panic!("{failure}"));
}

#[test]
fn a_seed_run_twice_gives_the_same_digest() {
    for seed in 0..10 {
        let (once, again) = (random(seed), random(seed));
        assert_eq!(once.expect("it passes"), again.expect("it passes"));
    }
}
