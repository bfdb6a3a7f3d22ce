//! Validates the dates, date specifications and durations in rules. Pacemaker silently ignores
//! invalid ones, so they are refused on entry.

use std::ops::RangeInclusive;

use jiff::civil::{DateTime, ISOWeekDate};
use jiff::fmt::strtime;
use jiff::fmt::temporal::Pieces;

use super::pairs::Pair;
use super::{EditResult, refuse};
use crate::cib::near;

/// The fields that a `date-spec` can test, each with its valid range.
const SPEC: [(&str, RangeInclusive<u32>); 10] = [
    ("seconds", 0..=59),
    ("minutes", 0..=59),
    ("hours", 0..=23),
    ("monthdays", 1..=31),
    ("weekdays", 1..=7),
    ("yeardays", 1..=366),
    ("weeks", 1..=53),
    ("months", 1..=12),
    ("years", 1970..=9999),
    ("weekyears", 1970..=9999),
];

const DURATION: [&str; 7] = [
    "years", "months", "weeks", "days", "hours", "minutes", "seconds",
];

/// Parses a date such as `2027-01-31`, `2027-01-31T12:00:00Z`, `2027-031` or `2027-W04-7`.
pub(super) fn date(word: &str) -> EditResult<DateTime> {
    let day = |date: jiff::civil::Date| date.to_datetime(jiff::civil::Time::midnight());
    let whole = Pieces::parse(word).ok().map(|pieces| {
        let time = pieces.time().unwrap_or(jiff::civil::Time::midnight());
        pieces.date().to_datetime(time)
    });
    let week = || {
        word.parse::<ISOWeekDate>()
            .ok()
            .map(|week| day(week.date()))
    };
    let ordinal = || strtime::parse("%Y-%j", word).ok()?.to_date().ok().map(day);
    match whole.or_else(week).or_else(ordinal) {
        Some(date) => Ok(date),
        None => refuse(format!(
            "`{word}` is not a date; expected e.g. 2027-01-31 or 2027-01-31T12:00"
        )),
    }
}

/// Checks the parts after `date-spec`: each is a number or a range.
pub(super) fn check_spec(pairs: &[Pair]) -> EditResult {
    for (name, value) in pairs {
        let Some((_, range)) = SPEC.iter().find(|(known, _)| known == name) else {
            return refuse(unknown(name, SPEC.iter().map(|(known, _)| *known)));
        };
        let (low, high) = value.split_once('-').unwrap_or((value, value));
        let number = |text: &str| text.parse().ok().filter(|number| range.contains(number));
        if !matches!((number(low), number(high)), (Some(low), Some(high)) if low <= high) {
            let (low, high) = range.clone().into_inner();
            return refuse(format!(
                "`{name}={value}`: expected a number from {low} to {high}, or a range such as {low}-{high}"
            ));
        }
    }
    check_not_empty(pairs, "date-spec")
}

/// Checks the parts after `duration`.
pub(super) fn check_duration(pairs: &[Pair]) -> EditResult {
    for (name, value) in pairs {
        if !DURATION.contains(&name.as_str()) {
            return refuse(unknown(name, DURATION));
        }
        if value.parse::<u32>().ok().is_none_or(|number| number == 0) {
            return refuse(format!("`{name}={value}`: expected a whole number"));
        }
    }
    check_not_empty(pairs, "duration")
}

fn unknown(name: &str, known: impl IntoIterator<Item = &'static str>) -> String {
    let known: Vec<_> = known.into_iter().collect();
    let near = near::suggest(name, known.iter().copied());
    format!(
        "`{name}` has no effect here: expected one of {}{near}",
        known.join(", ")
    )
}

fn check_not_empty(pairs: &[Pair], keyword: &str) -> EditResult {
    if pairs.is_empty() {
        return refuse(format!("`{keyword}` needs NAME=VALUE, such as hours=9"));
    }
    Ok(())
}
