//! Runs a few seeds of the swarm schedule, in which a healthy majority has to keep serving. The
//! `replay` program runs longer sweeps.

use ringwright_sims::run::{self, PassedRun};
use ringwright_sims::schedule::Schedule;
use ringwright_sims::{Step, Turmoil, World};

fn swarm<W: World>(seed: u64, nodes: Option<u32>) -> PassedRun {
    run::seed::<W>(Schedule::Swarm, seed, nodes).unwrap_or_else(|failure| panic!("{failure}"))
}

#[test]
fn a_healthy_majority_goes_on_serving() {
    for seed in 0..12 {
        swarm::<Step>(seed, Some(3 + u32::from(seed % 3 == 0) * 2));
    }
}

#[test]
fn a_seed_gives_one_run_of_the_production_loop() {
    assert_eq!(swarm::<Turmoil>(1, Some(3)), swarm::<Turmoil>(1, Some(3)));
}

#[test]
fn the_replay_line_names_all_that_is_not_the_default() {
    let line = run::replay_line::<Step>(Schedule::Random, 0x5eed, None);
    assert!(line.ends_with("--bin replay -- --seed 0x5eed"), "{line}");
    let line = run::replay_line::<Turmoil>(Schedule::Swarm, 1, Some(5));
    let end = "--seed 0x1 --nodes 5 --schedule swarm --engine turmoil";
    assert!(line.ends_with(end), "{line}");
}
