//! Simplifies a schedule for use as an example in the report.
//!
//! It drops commands, moves them earlier and rounds their times, and keeps each change only if the
//! run still has the same effect.

use std::cell::RefCell;
use std::mem::discriminant;
use std::time::Duration;

use ringwright_step::scenario::Case;
use ringwright_step::script::ScriptCommand;
use ringwright_totem::Instant;

use super::Question;
use super::effect::last_command;
use super::summary::evaluate;

/// The roundings to try, the coarsest first, ms.
const GRIDS: [u64; 4] = [1000, 500, 250, 100];

/// Returns the shortest case with the same outcome and the same effects as the given one.
pub(crate) fn shrink(question: &Question, case: Case) -> Case {
    let (_, wanted) = evaluate(question, &case);
    // Many attempts change nothing, such as rounding a round time, or repeat an earlier one.
    let tried = RefCell::new(vec![(case.script.clone(), case.until, true)]);
    let same = |case: &Case| {
        let mut tried = tried.borrow_mut();
        let mut all = tried.iter();
        if let Some((.., is_same)) =
            all.find(|(script, until, _)| *script == case.script && *until == case.until)
        {
            return *is_same;
        }
        let is_same = evaluate(question, case).1 == wanted;
        tried.push((case.script.clone(), case.until, is_same));
        is_same
    };
    let mut best = case;
    drop_commands(&mut best, &same);
    let starts = best
        .script
        .iter()
        .filter(|(_, command)| is_start(command))
        .count();
    if starts < best.script.len() {
        come_earlier(&mut best, &same);
    }
    round_times(&mut best, &same);
    end_earlier(&mut best, &same);
    best
}

fn is_start(command: &ScriptCommand) -> bool {
    matches!(command, ScriptCommand::Start { .. })
}

/// Removes each group of simultaneous commands without which the effect stays the same.
fn drop_commands(best: &mut Case, same: &impl Fn(&Case) -> bool) {
    let mut index = 0;
    while index < best.script.len() {
        let (at, command) = &best.script[index];
        // Paths that are cut at the same time are one fault; cutting one direction less would be a
        // different fault.
        let alike = |(other, tried): &(Instant, ScriptCommand)| {
            other == at && discriminant(tried) == discriminant(command)
        };
        let mut tried = best.clone();
        tried.script.retain(|entry| !alike(entry));
        // Without its start, the node would not be expected to run.
        if !is_start(command) && same(&tried) {
            *best = tried;
        } else {
            index += 1;
        }
    }
}

/// Shortens the first quiet period by whole seconds.
fn come_earlier(best: &mut Case, same: &impl Fn(&Case) -> bool) {
    let first = best
        .script
        .iter()
        .position(|(_, command)| !is_start(command));
    let Some(first) = first else {
        return;
    };
    let at = best.script[first].0.since(Instant::ZERO).as_secs();
    for seconds in (1..at).rev() {
        let by = Duration::from_secs(seconds);
        let mut tried = best.clone();
        for (at, _) in &mut tried.script[first..] {
            *at = earlier(*at, by);
        }
        tried.until = earlier(tried.until, by);
        if tried.script.is_sorted_by_key(|(at, _)| *at) && same(&tried) {
            *best = tried;
            return;
        }
    }
}

fn earlier(at: Instant, by: Duration) -> Instant {
    Instant::ZERO + at.since(Instant::ZERO).saturating_sub(by)
}

/// Rounds the times. Commands with the same time stay together.
fn round_times(best: &mut Case, same: &impl Fn(&Case) -> bool) {
    let mut times: Vec<Instant> = best.script.iter().map(|(at, _)| *at).collect();
    times.dedup();
    for at in times {
        for grid in GRIDS {
            let tried = rounded(best, at, grid);
            if tried.script.is_sorted_by_key(|(at, _)| *at) && same(&tried) {
                *best = tried;
                break;
            }
        }
    }
}

fn rounded(case: &Case, time: Instant, grid: u64) -> Case {
    let mut tried = case.clone();
    let nanos = grid * 1_000_000;
    let to = Instant::from_nanos((time.as_nanos() + nanos / 2) / nanos * nanos);
    for (at, _) in tried.script.iter_mut().filter(|(at, _)| *at == time) {
        *at = to;
    }
    tried
}

/// Ends the run at the earliest whole second at which the effect has been stable for two seconds.
fn end_earlier(best: &mut Case, same: &impl Fn(&Case) -> bool) {
    let last = last_command(&best.script).since(Instant::ZERO).as_secs();
    let until = best.until.since(Instant::ZERO).as_secs() + 1;
    // An effect that lasts until the given end should last for some seconds.
    for seconds in last + 3..until {
        let mut tried = best.clone();
        tried.until = Instant::ZERO + Duration::from_secs(seconds);
        let mut later = tried.clone();
        later.until = later.until + Duration::from_secs(2);
        if same(&tried) && same(&later) {
            *best = later;
            return;
        }
    }
    best.until = Instant::ZERO + Duration::from_secs(until);
}
