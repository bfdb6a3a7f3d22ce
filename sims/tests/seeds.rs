//! Selects the seeds of a random search.

use std::env::var;
use std::ops::Range;

/// Returns the first `usually` seeds, unless the environment selects other seeds.
/// `RINGWRIGHT_SCHEDULES` is their number, or a range such as `200..300`. `RINGWRIGHT_SEED` is the
/// first seed, and without a number also the only seed.
pub(crate) fn selected(usually: u64) -> Range<u64> {
    let number = |text: &str| text.parse::<u64>().expect("a decimal number");
    let (first, count) = var("RINGWRIGHT_SEED").map_or((0, usually), |seed| (number(&seed), 1));
    let Ok(schedules) = var("RINGWRIGHT_SCHEDULES") else {
        return first..first + count;
    };
    match schedules.split_once("..") {
        Some((from, to)) => number(from)..number(to),
        None => first..first + number(&schedules),
    }
}
