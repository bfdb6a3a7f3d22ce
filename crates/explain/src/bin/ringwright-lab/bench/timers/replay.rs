//! Finds the shortest `token` with which a cluster survives a stall, by simulation.
//!
//! No formula would do. On udpu a ring outlasts nearly `token` and `consensus` together. On knet
//! the links go down during the stall, and must come up again within that time.

use std::time::Duration;

use ringwright_run::bench::file::{ConfFile, PROXMOX_TIMEOUTS_MAX, Program, Timers};
use ringwright_run::bench::parallel;
use ringwright_run::bench::sample::Sample;
use ringwright_sims::convergence::{Profile, Scenario, Trial};

/// The highest `token` that is recommended, in ms.
pub(super) const TOKEN_MAX: u32 = 300_000;
/// The step between the values of `token_coefficient` that are tried, and the lowest value, in ms.
const COEFFICIENT_STEP: u32 = 125;
/// Stalls are replayed this many times as long, for what the model and its few runs may miss.
pub(super) const MARGIN: f64 = 1.1;

/// Returns the programs that can run with the file and follow its timers.
fn programs(file: &ConfFile) -> impl Iterator<Item = Program> {
    [Program::Corosync, Program::Patient]
        .into_iter()
        .filter(|it| file.cluster(*it, &Vec::new()).is_ok())
}

/// Returns runs that differ in the host that is hit, and in the phases of the timers. Large
/// clusters get fewer runs.
fn trials(file: &ConfFile) -> Vec<Trial> {
    let trial = |seed| Trial {
        scenario: Scenario::PowerFailure,
        profile: Profile::LAN,
        idle_seconds: 0,
        seed,
    };
    (0..(2000 / u64::from(file.nodes()).pow(2)).clamp(4, 40))
        .map(trial)
        .collect()
}

/// Returns true if no run excludes a host that stalls for this many seconds.
fn survives(file: &ConfFile, timers: &Timers, seconds: f64) -> bool {
    let is_safe = |program| {
        let Ok(cluster) = file.cluster(program, timers) else {
            return false;
        };
        let timing = &cluster.settings().timing;
        // No ring waits longer, so a stall of hours needn't be simulated.
        seconds < (timing.token() + timing.consensus()).as_secs_f64()
            && trials(file).iter().all(|trial| {
                cluster.survives_stall(trial, Duration::from_secs_f64(seconds * MARGIN))
            })
    };
    parallel::map(&programs(file).collect::<Vec<_>>(), None, |it| is_safe(*it))
        .iter()
        .all(|it| *it)
}

/// Returns the lowest round `token` from `least` upwards that survives a stall of this many
/// seconds.
pub(super) fn shortest_token(file: &ConfFile, least: u32, seconds: f64) -> Option<u32> {
    let next = |token: &u32| {
        let step = match token {
            ..10_000 => 500,
            10_000..50_000 => 1000,
            _ => 10_000,
        };
        (*token < TOKEN_MAX).then(|| (token + 1).next_multiple_of(step))
    };
    std::iter::successors(Some(least), next)
        .find(|token| survives(file, &file.timers(*token, file.coefficient()), seconds))
}

/// Returns the lowest round `token_coefficient` that survives a stall of this many seconds, if the
/// file's value is too long for a watchdog and that lower value isn't. Otherwise returns the file's
/// value.
pub(super) fn coefficient(file: &ConfFile, token: u32, seconds: f64) -> u32 {
    let is_too_long = |coefficient: u32| {
        file.timeouts(&file.timers(token, coefficient)) > Some(PROXMOX_TIMEOUTS_MAX)
    };
    let present = file.coefficient();
    if !is_too_long(present) {
        return present;
    }
    (COEFFICIENT_STEP..present)
        .step_by(COEFFICIENT_STEP as usize)
        .take_while(|lower| !is_too_long(*lower))
        .find(|lower| survives(file, &file.timers(token, *lower), seconds))
        .unwrap_or(present)
}

/// Returns the seconds from a node's power failure until the other nodes serve again.
pub(super) fn failover_times(file: &ConfFile, timers: &Timers) -> Option<Sample> {
    let cluster = file.cluster(programs(file).next()?, timers).ok()?;
    let outages = parallel::map(&trials(file), None, |trial| {
        cluster.measure(trial).fault.outage
    });
    Sample::new(
        outages
            .into_iter()
            .flatten()
            .map(|it| it.until_synchronised),
    )
}
