//! The recorded digests of all named scenarios, and of the first seeds of each random search.

use ringwright_sims::scenario::{self, Engine, Options};
use ringwright_sims::schedule::Schedule;
use ringwright_sims::{Settings, Setup, Step, Turmoil, run};

use crate::digest_table::{Job, assert_as_recorded, row, search};
use crate::resources;

const ENGINES: [Engine; 2] = [Engine::Step, Engine::Turmoil];

fn transport(settings: &Settings) -> &'static str {
    let is_knet = settings.setup.as_ref().is_some_and(Setup::is_knet);
    if is_knet { "knet" } else { "udpu" }
}

fn named_scenarios(jobs: &mut Vec<Job>) {
    for scenario in scenario::all() {
        for &implementation in scenario.implementations {
            for engine in ENGINES {
                let subject = format!("{}/{implementation}", scenario.name);
                let case = scenario.case(0, &Options::new(implementation));
                jobs.push(Box::new(move || {
                    let digest = ringwright_sims::run_on(engine, &case).digest;
                    row(&subject, engine, transport(&case.settings), 0, digest)
                }));
            }
        }
    }
}

fn ring_schedule(schedule: Schedule, engine: Engine, seed: u64) -> String {
    let passed = match engine {
        Engine::Step => run::seed::<Step>(schedule, seed, None),
        Engine::Turmoil => run::seed::<Turmoil>(schedule, seed, None),
    };
    let digest = passed.unwrap_or_else(|failure| panic!("{failure}")).digest;
    let transport = transport(&schedule.draw(seed, None).settings);
    row(schedule.name(), engine, transport, seed, digest)
}

fn searches(jobs: &mut Vec<Job>) {
    let mut add = |run: fn(u64) -> String| jobs.extend(search(run));
    add(|seed| ring_schedule(Schedule::Random, Engine::Step, seed));
    add(|seed| ring_schedule(Schedule::Random, Engine::Turmoil, seed));
    add(|seed| ring_schedule(Schedule::Swarm, Engine::Step, seed));
    add(|seed| ring_schedule(Schedule::Swarm, Engine::Turmoil, seed));
    add(|seed| {
        let (settings, digest) = resources::random::digest(seed);
        let transport = transport(&settings);
        row("resources", Engine::Step, transport, seed, digest)
    });
}

#[test]
#[ignore = "takes minutes"]
fn long_digests_are_as_recorded() {
    let mut jobs = Vec::new();
    named_scenarios(&mut jobs);
    searches(&mut jobs);
    assert_as_recorded(jobs);
}
