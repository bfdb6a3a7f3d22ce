//! Outcomes that depend on chance: over hundreds of seeds, their frequencies match the expected
//! probabilities.

use std::collections::BTreeMap;

use ringwright_sims::scenario::{self, Options};
use ringwright_sims::timeline::{Micros, Outcome};
use ringwright_sims::{Implementation, Step, sweep};

const SEEDS: usize = 500;

/// Runs a scenario for each seed. Returns the result of `look`, with the parameters drawn.
fn runs<T>(
    name: &str,
    implementation: Implementation,
    look: impl Fn(&scenario::Run) -> T,
) -> Vec<(BTreeMap<&'static str, f64>, T)> {
    let scenario = scenario::find(name).expect("a scenario");
    let run = |seed| {
        let case = scenario.case(seed, &Options::new(implementation));
        let run = case.run::<Step>();
        assert_eq!(
            run.unmet,
            Vec::<String>::new(),
            "{name} seed {seed} {implementation}"
        );
        let drawn = case
            .parameters
            .iter()
            .map(|(name, value)| (*name, value.as_secs_f64()));
        (drawn.collect(), look(&run))
    };
    (0..).take(SEEDS).map(run).collect()
}

/// Counts the outcomes at a given time.
fn groups(name: &str, implementation: Implementation, at: Micros) -> BTreeMap<String, usize> {
    let mut seen = BTreeMap::new();
    for (_, groups) in runs(name, implementation, |run| {
        run.timeline.outcome_at(at).groups()
    }) {
        *seen.entry(groups).or_default() += 1;
    }
    println!("{name} {implementation}: {seen:?}");
    seen
}

/// Returns true if `hits` of independent trials with these probabilities are within four standard
/// deviations.
fn agrees(probabilities: &[f64], hits: usize) -> bool {
    let mean: f64 = probabilities.iter().sum();
    let variance: f64 = probabilities.iter().map(|p| p * (1.0 - p)).sum();
    let hits = f64::from(u32::try_from(hits).expect("few trials"));
    (hits - mean).abs() <= 4.0 * variance.sqrt() + 1e-9
}

fn is_dead(outcome: &Outcome) -> bool {
    outcome.to_string().starts_with("1:dead")
}

/// The probability of an abort is 0 up to a gap of one second, 1 from two seconds on, and linear
/// between.
#[test]
fn a_lone_nodes_abort_rate_matches_the_poll() {
    for implementation in Implementation::COROSYNC_2 {
        let runs = runs("gap-alone", implementation, |run| is_dead(&run.outcome));
        for (low, high) in [
            (0.1, 1.0),
            (1.0, 1.25),
            (1.25, 1.5),
            (1.5, 1.75),
            (1.75, 2.0),
            (2.0, 3.0),
        ] {
            let inside = |drawn: &BTreeMap<_, f64>| (low..high).contains(&drawn["g"]);
            let such = runs.iter().filter(|(drawn, _)| inside(drawn));
            let (gaps, dead): (Vec<f64>, Vec<bool>) =
                such.map(|(drawn, dead)| (drawn["g"], *dead)).unzip();
            let probabilities: Vec<f64> = gaps.iter().map(|g| (g - 1.0).clamp(0.0, 1.0)).collect();
            let dead = dead.into_iter().filter(|dead| *dead).count();
            println!(
                "gap-alone {implementation} gap {low} to {high} s: {dead} of {} dead",
                gaps.len()
            );
            assert!(
                gaps.len() > 25 && agrees(&probabilities, dead),
                "{implementation} {low}..{high}: {dead}"
            );
        }
    }
}

/// A member aborts if the gap is longer than the token timeout plus a second, whatever the phase,
/// give or take the time that an idle token is held.
#[test]
#[ignore = "long: hundreds of seeds"]
fn long_a_members_abort_depends_only_on_the_gap() {
    for (implementation, token) in [
        (Implementation::Corosync2_3_3, 1.0),
        (Implementation::Corosync2_4_3, 1.65),
    ] {
        let runs = runs("gap-member", implementation, |run| is_dead(&run.outcome));
        let clear = runs
            .iter()
            .filter(|(drawn, _)| (drawn["g"] - token - 1.0).abs() > 0.4);
        let mut counts = (0, 0);
        for (drawn, dead) in clear {
            assert_eq!(
                *dead,
                drawn["g"] > token + 1.0,
                "{implementation} {drawn:?}"
            );
            counts = if *dead {
                (counts.0 + 1, counts.1)
            } else {
                (counts.0, counts.1 + 1)
            };
        }
        println!(
            "gap-member {implementation}: {} dead, {} together, as the gap says",
            counts.0, counts.1
        );
        assert!(counts.0 > 100 && counts.1 > 100);
    }
}

/// An address that is up to 0.1 s late is found, one that is 0.3 s late isn't, and between the two
/// it depends on the daemon's load time.
#[test]
fn the_load_time_decides_if_a_late_address_is_found() {
    let implementation = Implementation::Corosync2_4_3;
    let runs = runs("late-address", implementation, |run| {
        is_dead(&run.timeline.outcome_at(10_000_000))
    });
    let probabilities: Vec<f64> = runs
        .iter()
        .map(|(drawn, _)| ((drawn["d"] - 0.1) / 0.2).clamp(0.0, 1.0))
        .collect();
    let dead = runs.iter().filter(|(_, dead)| *dead).count();
    println!(
        "late-address {implementation}: {dead} of {} dead",
        runs.len()
    );
    assert!(agrees(&probabilities, dead), "{implementation}: {dead}");
}

/// corosync needs an additional token timeout in about one start in a thousand. For ringwright, the
/// scenario's expectations exclude that.
#[test]
#[ignore = "long: hundreds of seeds"]
fn long_starts_rarely_take_a_token_timeout() {
    for implementation in Implementation::COROSYNC {
        let together = groups("together", implementation, 1_000_000);
        let soon = together.get("{1,2,3}").copied().unwrap_or(0);
        assert!(soon >= SEEDS * 99 / 100, "{implementation}: {together:?}");
    }
}

/// The others form their own ring after a token and a consensus timeout, give or take the time that
/// an idle token is held.
#[test]
#[ignore = "long: hundreds of seeds"]
fn long_only_long_pauses_split_the_ring() {
    for (implementation, token) in [
        (Implementation::Corosync2_3_3, 1.0),
        (Implementation::Corosync2_4_3, 1.65),
    ] {
        let runs = runs("pause", implementation, |run| run.seen.groups());
        let apart = 2.2 * token;
        let clear = runs
            .iter()
            .filter(|(drawn, _)| (drawn["p"] - apart).abs() > 0.3 * token);
        for (drawn, groups) in clear {
            let is_split = groups == "(1:{1,2,3}){2,3}";
            assert_eq!(
                is_split,
                drawn["p"] > apart,
                "{implementation} {drawn:?} {groups}"
            );
        }
    }
}

#[test]
#[ignore = "long: hundreds of seeds"]
fn long_a_blocked_pair_never_shares_a_ring() {
    for implementation in [Implementation::Corosync2_3_3, Implementation::Corosync3_1_7] {
        let seen = groups("one-pair", implementation, 31_000_000);
        let sides = |groups: &str| seen.get(groups).copied().unwrap_or(0);
        assert!(
            sides("{1}{2,3}") > 20 && sides("{1,3}{2}") > 20,
            "{implementation}: {seen:?}"
        );
        assert_eq!(sides("{1,2,3}"), 0);
    }
    // ringwright leaves nothing to chance: of two nodes whose ranks are otherwise equal, the node
    // with the lower id stays.
    let seen = groups("one-pair", Implementation::Ringwright, 31_000_000);
    assert_eq!(seen, [("{1,3}{2}".to_owned(), SEEDS)].into());
}

/// Each of two machines picks one of two owners at the start; in a quarter of the seeds, both are
/// right. The others show every split seen on real rings, including three separate nodes. Once the
/// duplicate is gone, the rings merge within 2 s. Three separate nodes may be in the middle of a
/// failing attempt to merge, and then first wait for its timeout; the scenario itself bounds that
/// time.
#[test]
#[ignore = "long: hundreds of seeds"]
fn long_a_duplicate_address_causes_every_kind_of_split() {
    for implementation in [Implementation::Corosync2_3_3, Implementation::Corosync3_1_7] {
        let groups = |run: &scenario::Run, second: Micros| {
            run.timeline.outcome_at(second * 1_000_000).groups()
        };
        let runs = runs("twin", implementation, |run| {
            let apart = (5..29).any(|second| groups(run, second) == "{1}{2}{3}");
            (groups(run, 29), groups(run, 32), apart)
        });
        let mut seen: BTreeMap<&str, usize> = BTreeMap::new();
        for (_, (groups, ..)) in &runs {
            *seen.entry(groups).or_default() += 1;
        }
        let soon = runs.iter().filter(|(_, (_, soon, _))| soon == "{1,2,3}");
        let (soon, apart) = (
            soon.count(),
            runs.iter().filter(|(_, (.., apart))| *apart).count(),
        );
        println!(
            "twin {implementation}: {seen:?}; three apart for a while {apart}, together 2 s after {soon}"
        );
        let of = |groups: &str| seen.get(groups).copied().unwrap_or(0);
        assert!(of("{1,2,3}") >= SEEDS / 4, "{implementation}: {seen:?}");
        for split in ["{1}{2,3}", "{1,2}{3}", "{1,3}{2}"] {
            assert!(of(split) > 20, "{implementation}: {seen:?}");
        }
        assert!(
            apart > 20,
            "{implementation}: {apart} of {SEEDS} had three apart"
        );
        for (seed, (_, (before, after, _))) in runs.iter().enumerate() {
            assert!(
                after == "{1,2,3}" || before == "{1}{2}{3}",
                "{implementation}, seed {seed}: {before} has become {after}"
            );
        }
    }
}

/// In a complete ring, only node 3 sends the token to node 1, so the outcome depends on the owner
/// that node 3 picks.
#[test]
#[ignore = "long: hundreds of seeds"]
fn long_a_late_duplicate_address_splits_half_of_the_rings() {
    let seen = groups("twin-later", Implementation::Corosync2_4_3, 39_000_000);
    let together = seen.get("{1,2,3}").copied().unwrap_or(0);
    assert!(agrees(&[0.5; SEEDS], together), "{seen:?}");
}

#[test]
fn merged_summaries_equal_the_whole() {
    let scenario = scenario::find("one-pair").expect("a scenario");
    let draw = |seed| scenario.case(seed, &Options::new(Implementation::Corosync2_4_3));
    let run = |seeds| sweep::run::<Step>(seeds, draw);
    let mut parts = run(7..20);
    parts.merge(run(0..7));
    assert_eq!(parts, run(0..20));
    assert_eq!((parts.runs, parts.failures.len()), (20, 0));
}
