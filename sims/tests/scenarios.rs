//! Every named scenario meets its expectations with any seed, and is reproducible.

use ringwright_sims::host::LossCause;
use ringwright_sims::scenario::master1::{
    MASTER1, REPORTED, REPORTED_DAY, SPLIT_BRAIN_DAY, remedies,
};
use ringwright_sims::scenario::{self, Case, Engine, Options, Run, Scenario};
use ringwright_sims::{Implementation, Step};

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

/// `docs/diagnosing/master1.md` describes these two days.
#[apply(on_both_engines!)]
fn the_days_that_cargo_run_shows_end_as_documented() {
    let options = Options::new(REPORTED);
    let run = |case: &Case| {
        let run = case.run::<Step>();
        assert_eq!((&run.unmet[..], &run.violation), (&[][..], &None));
        run
    };
    let reported = run(&MASTER1.case(REPORTED_DAY, &options));
    let blocked = "1 alone (no quorum), 2 and 3 together (no quorum)";
    assert_eq!(reported.outcome.words(), blocked);
    assert_eq!(reported.timeline.holders(), [0; 0]);
    let rings = &reported.timeline.lanes[0].rings;
    assert!(rings.iter().all(|ring| ring.members == [1]), "{rings:?}");

    let [sole_owner, without_two_node, ours] =
        remedies(REPORTED_DAY, &options).map(|(_, case)| run(&case));
    assert_eq!(sole_owner.outcome.words(), "1, 2 and 3 together (quorate)");
    assert_eq!(sole_owner.timeline.holders(), [1]);
    assert_eq!(without_two_node.timeline.holders(), [2]);
    assert_eq!(ours.outcome.quorate_groups(), 1);
    assert_eq!(ours.timeline.holders().len(), 1);
    for run in [reported, ours] {
        let losses = run.timeline.losses.iter();
        let mut misdirected = losses
            .filter(|loss| loss.cause == LossCause::WrongOwner)
            .peekable();
        assert!(misdirected.peek().is_some());
        assert!(misdirected.all(|loss| (loss.sender, loss.receiver) == (2, 1)));
    }

    let split_brain = run(&MASTER1.case(SPLIT_BRAIN_DAY, &options));
    assert_eq!(split_brain.timeline.holders(), [1, 2]);
    for (remedy, case) in remedies(SPLIT_BRAIN_DAY, &options) {
        let run = run(&case);
        assert_eq!(run.outcome.quorate_groups(), 1, "{remedy}");
        assert_eq!(run.timeline.holders().len(), 1, "{remedy}");
    }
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
    // turmoil is slow, so only every fourth scenario runs. `production_loop.rs` compares a few runs
    // in more detail.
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
