//! A command-line tool for randomly generated fault schedules.
//!
//! With `--seed`, it prints every event of one run, which is how a failing test is debugged. With
//! `--seeds`, it runs a range of seeds and prints those that fail.

use std::io::{self, Write};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use ringwright_sims::narrate::{Detail, story};
use ringwright_sims::scenario::Engine;
use ringwright_sims::schedule::Schedule;
use ringwright_sims::{Step, Turmoil, World, run};

const USAGE: &str = "\
usage: replay --seed SEED [--nodes N] [-v | -vv]   shows the run of one seed
       replay --seeds FROM..TO [--nodes N] [--failures MAX] [--digests]
                                                   runs all of these, and stops after MAX failures
--digests prints a line for each seed, with its digest and the milliseconds until all nodes were in one ring again.
A number may be hexadecimal, as 0x5eed. --engine turmoil runs the production code instead of the event queue.
--schedule swarm also varies the machines and the network, and checks that a healthy majority keeps serving a floating address.";

/// The parsed command line.
struct Options {
    /// The seeds to run.
    seeds: std::ops::Range<u64>,
    /// True for `--seeds`, which only prints failures; false for `--seed`, which prints the whole
    /// run.
    sweep: bool,
    /// The number of nodes; `None` derives it from each seed.
    nodes: Option<u32>,
    /// The number of failures after which a sweep stops.
    failures: u64,
    /// True if a sweep prints the digest of each seed.
    digests: bool,
    /// How much of a single run is printed.
    detail: Detail,
    /// The simulation engine.
    engine: Engine,
    /// The generator of the faults.
    schedule: Schedule,
}

fn main() -> ExitCode {
    let Some(options) = parse(std::env::args().skip(1)) else {
        eprintln!("{USAGE}");
        return ExitCode::from(2);
    };
    let good = match (options.engine, options.sweep) {
        (Engine::Step, true) => sweep::<Step>(&options),
        (Engine::Step, false) => replay::<Step>(&options),
        (Engine::Turmoil, true) => sweep::<Turmoil>(&options),
        (Engine::Turmoil, false) => replay::<Turmoil>(&options),
    };
    match good {
        Ok(true) => ExitCode::SUCCESS,
        // An `Err` is a failed write, usually because the reader has closed the pipe, as `| head`
        // does.
        Ok(false) | Err(_) => ExitCode::FAILURE,
    }
}

fn parse(mut arguments: impl Iterator<Item = String>) -> Option<Options> {
    let mut options = Options {
        seeds: 0..0,
        sweep: false,
        nodes: None,
        failures: u64::MAX,
        digests: false,
        detail: Detail::Rings,
        engine: Engine::Step,
        schedule: Schedule::Random,
    };
    while let Some(argument) = arguments.next() {
        match argument.as_str() {
            "--seed" => {
                let seed = number(&arguments.next()?)?;
                options.seeds = seed..seed + 1;
            }
            "--seeds" => {
                let range = arguments.next()?;
                let (from, to) = range.split_once("..")?;
                options.seeds = number(from)?..number(to)?;
                options.sweep = true;
            }
            "--nodes" => options.nodes = Some(u32::try_from(number(&arguments.next()?)?).ok()?),
            "--failures" => options.failures = number(&arguments.next()?)?,
            "--engine" => options.engine = arguments.next()?.parse().ok()?,
            "--schedule" => options.schedule = arguments.next()?.parse().ok()?,
            "--digests" => options.digests = true,
            "-v" => options.detail = Detail::Phases,
            "-vv" => options.detail = Detail::Messages,
            _ => return None,
        }
    }
    (!options.seeds.is_empty()).then_some(options)
}

fn number(text: &str) -> Option<u64> {
    match text.strip_prefix("0x") {
        Some(hex) => u64::from_str_radix(hex, 16).ok(),
        None => text.parse().ok(),
    }
}

/// Runs one seed and prints its events. Returns true if it passed.
fn replay<W: World>(options: &Options) -> io::Result<bool> {
    let seed = options.seeds.start;
    let plan = options.schedule.draw(seed, options.nodes);
    let mut world = W::new(&plan.settings);
    // The story is printed even if a node panics.
    let run = std::panic::AssertUnwindSafe(|| run::run(&mut world, &plan));
    let result = std::panic::catch_unwind(run);
    let mut out = io::stdout().lock();
    if let Some(service) = &plan.service {
        writeln!(out, "{}", service.world)?;
    }
    write!(out, "{}", story(world.history(), options.detail))?;
    match result {
        Ok(Ok(passed)) => {
            writeln!(
                out,
                "all nodes in one ring {:?} after the last fault, all messages delivered {:?}; digest {}",
                passed.together_after, passed.settled_after, passed.digest
            )?;
            Ok(true)
        }
        Ok(Err(violation)) => {
            writeln!(out, "FAILED {violation}")?;
            Ok(false)
        }
        Err(_) => {
            writeln!(out, "FAILED by a panic at {}", world.now())?;
            Ok(false)
        }
    }
}

/// Runs all seeds, and prints the failures and a summary. Returns true if all passed.
#[expect(
    clippy::disallowed_methods,
    reason = "measures the speed of a sweep; no run sees it"
)]
fn sweep<W: World>(options: &Options) -> io::Result<bool> {
    let (mut run, mut failed) = (0_u64, 0_u64);
    let mut rounds = [0_u64; run::ROUNDS_MAX as usize + 1];
    let (mut together, mut settled) = (Slowest::default(), Slowest::default());
    let mut out = io::stdout().lock();
    let started = Instant::now();
    for seed in options.seeds.clone() {
        run += 1;
        match run::seed::<W>(options.schedule, seed, options.nodes) {
            Ok(passed) => {
                rounds[passed.rounds.min(run::ROUNDS_MAX) as usize] += 1;
                together.add(passed.together_after, seed);
                settled.add(passed.settled_after, seed);
                if options.digests {
                    let millis = passed.together_after.as_millis();
                    writeln!(out, "{seed} {} {millis}", passed.digest)?;
                }
            }
            Err(failure) => {
                failed += 1;
                writeln!(out, "{failure}")?;
                if failed == options.failures {
                    break;
                }
            }
        }
    }
    writeln!(
        out,
        "{run} seeds, {failed} failed, in {:.1?}; after the last fault: one ring {together}, all messages delivered {settled}",
        started.elapsed()
    )?;
    writeln!(
        out,
        "runs with one ring within 2 s, and by further rounds of the timers: {rounds:?}"
    )?;
    Ok(failed == 0)
}

/// The longest time so far, and its seed.
#[derive(Default)]
struct Slowest(Duration, u64);

impl Slowest {
    fn add(&mut self, time: Duration, seed: u64) {
        if time > self.0 {
            *self = Self(time, seed);
        }
    }
}

impl std::fmt::Display for Slowest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "after {:.2?} at most (seed {:#x})", self.0, self.1)
    }
}
