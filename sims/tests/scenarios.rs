//! Every named scenario meets its expectations with any seed, and is reproducible.

use ringwright_sims::Implementation;
use ringwright_sims::scenario::{self, Engine, Options, Run, Scenario};

/// Seeds of each scenario; those with drawn parameters are swept in `distributions.rs`.
const SEEDS: u64 = 4;

fn unmet(
    scenario: &Scenario,
    options: &Options,
    seed: u64,
    run: Run,
) -> impl Iterator<Item = String> {
    let Options {
        implementation,
        two_node,
    } = *options;
    let violation = run.violation.map(|violation| violation.to_string());
    let what = run.unmet.into_iter().chain(violation);
    let name = scenario.name;
    what.map(move |what| format!("{name} seed {seed} {implementation} two_node {two_node}: {what}"))
}

/// Runs every scenario on its newest `implementations`, with and without `two_node`.
fn run_all(engine: Engine, seeds: u64, implementations: usize, two_node: &[bool]) -> Vec<String> {
    let mut all = Vec::new();
    for scenario in scenario::all() {
        for &implementation in scenario.implementations.iter().rev().take(implementations) {
            for &two_node in two_node {
                let options = Options {
                    implementation,
                    two_node,
                };
                for seed in 0..seeds {
                    let run = ringwright_sims::run_on(engine, &scenario.case(seed, &options));
                    all.extend(unmet(scenario, &options, seed, run));
                }
            }
        }
    }
    all
}

#[test]
fn expectations_hold_on_the_event_queue() {
    let unmet = run_all(Engine::Step, SEEDS, usize::MAX, &[true, false]);
    assert!(unmet.is_empty(), "\n{}", unmet.join("\n"));
}

#[test]
fn expectations_hold_on_the_production_loop() {
    let unmet = run_all(Engine::Turmoil, 1, 1, &[true]);
    assert!(unmet.is_empty(), "\n{}", unmet.join("\n"));
}

/// Runs seeds of every scenario twice on each of these implementations.
fn run_twice<'a>(
    scenarios: impl IntoIterator<Item = &'a Scenario>,
    engine: Engine,
    seeds: u64,
    implementations: &[Implementation],
) {
    for scenario in scenarios {
        for &implementation in scenario
            .implementations
            .iter()
            .filter(|v| implementations.contains(v))
        {
            for seed in 0..seeds {
                let run = || {
                    let run = ringwright_sims::run_on(
                        engine,
                        &scenario.case(seed, &Options::new(implementation)),
                    );
                    (run.digest, run.timeline)
                };
                assert!(
                    run() == run(),
                    "{} seed {seed} {implementation}",
                    scenario.name
                );
            }
        }
    }
}

#[test]
fn a_seed_is_reproducible_on_the_event_queue() {
    run_twice(scenario::all(), Engine::Step, 3, &Implementation::ALL);
}

#[test]
fn a_seed_is_reproducible_on_the_production_loop() {
    // turmoil is slow, so only every fourth scenario runs. `production_loop.rs` compares a few runs in more detail.
    let some = scenario::all().into_iter().step_by(4);
    run_twice(some, Engine::Turmoil, 1, &[Implementation::Ringwright]);
}

#[test]
fn names_and_sentences_are_well_formed() {
    for scenario in scenario::all() {
        let Scenario { name, sentence, .. } = *scenario;
        assert!(
            name.len() <= 20 && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-'),
            "{name}"
        );
        assert!(
            scenario::find(name).is_some_and(|found| found.name == name),
            "{name}"
        );
        assert!(
            sentence.len() > 20 && !sentence.ends_with('.'),
            "{sentence}"
        );
        assert!(!scenario.implementations.is_empty() && scenario.implementations.is_sorted());
    }
    assert!(
        Implementation::ALL
            .iter()
            .all(|implementation| implementation.to_string().parse() == Ok(*implementation))
    );
}
