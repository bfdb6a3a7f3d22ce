//! Parses the ISO 8601 dates in rules, and evaluates date expressions. [`next_date`] tells the
//! resource manager when a rule may change its result, so that it can plan again then.

use alloc::string::String;
use alloc::vec::Vec;

use super::RuleContext;
use crate::cib::value::Period;
use crate::cib::{Attrs, Cib, Constraint, DateExpression, Expression, NvSet, Resource, Rule};

/// Returns the start and the end of a date expression, in seconds since the Unix epoch.
fn range(expression: &DateExpression) -> (Option<i64>, Option<i64>) {
    let start = expression.attrs.get("start").and_then(parse);
    let mut end = expression.attrs.get("end").and_then(parse);
    if let (Some(start), None, Some(duration)) = (start, end, &expression.duration) {
        end = Some(add(start, Period::from_attrs(duration)));
    }
    (start, end)
}

pub(super) fn test(context: &RuleContext<'_>, expression: &DateExpression) -> bool {
    let (now, (start, end)) = (context.now, range(expression));
    let invalid = |name, date: Option<i64>| expression.attrs.get(name).is_some() && date.is_none();
    if (invalid("start", start) || invalid("end", end)) && !context.release.ignores_invalid_dates()
    {
        return false;
    }
    match expression.attrs.get("operation").unwrap_or("in_range") {
        "in_range" => start.is_none_or(|start| now >= start) && end.is_none_or(|end| now <= end),
        "gt" => start.is_some_and(|start| now > start),
        "lt" => end.is_some_and(|end| now < end),
        "date_spec" => expression
            .spec
            .as_ref()
            .is_some_and(|spec| spec_holds(now, spec)),
        _ => false,
    }
}

/// Returns the next time after `now` at which a date in a rule will have passed, which is one
/// second after that date. Both times are in seconds since the Unix epoch. Returns `None` if no
/// date is in the future.
#[must_use]
pub fn next_date(cib: &Cib, now: i64) -> Option<i64> {
    let mut dates = Vec::new();
    for constraint in &cib.constraints {
        if let Constraint::Location(location) = constraint {
            let rules = location.rules.iter().chain(&location.lifetime);
            rules.for_each(|rule| collect_dates(rule, &mut dates));
        }
    }
    let mut sets: Vec<&NvSet> = Vec::new();
    sets.extend(&cib.crm_config);
    sets.extend(&cib.rsc_defaults);
    sets.extend(&cib.op_defaults);
    cib.resources
        .iter()
        .for_each(|resource| add_sets(resource, &mut sets));
    let rules = sets.into_iter().filter_map(|set| set.rule.as_ref());
    rules.for_each(|rule| collect_dates(rule, &mut dates));
    let passed = dates.into_iter().map(|date| date.saturating_add(1));
    passed.filter(|at| *at > now).min()
}

fn add_sets<'a>(resource: &'a Resource, sets: &mut Vec<&'a NvSet>) {
    let mut add = |params: &'a [NvSet], meta: &'a [NvSet]| sets.extend(params.iter().chain(meta));
    match resource {
        Resource::Primitive(primitive) => add(&primitive.params, &primitive.meta),
        Resource::Group(parent) => {
            add(&parent.params, &parent.meta);
            parent
                .members
                .iter()
                .for_each(|inner| add(&inner.params, &inner.meta));
        }
        Resource::Clone(parent) => {
            add(&parent.params, &parent.meta);
            add_sets(&parent.child, sets);
        }
        Resource::Bundle(parent) => {
            add(&[], &parent.meta);
            parent
                .primitive
                .iter()
                .for_each(|inner| add(&inner.params, &inner.meta));
        }
    }
}

/// Adds the start and end dates in a rule to `dates`. Recurring patterns (`date_spec`) are ignored.
fn collect_dates(rule: &Rule, dates: &mut Vec<i64>) {
    for expression in &rule.expressions {
        match expression {
            Expression::Rule(rule) => collect_dates(rule, dates),
            Expression::Date(date) => {
                let (start, end) = range(date);
                dates.extend(start.into_iter().chain(end));
            }
            _ => {}
        }
    }
}

/// Converts a Gregorian date to days since the epoch.
///
/// An era has 400 years, and its years begin in March, so that a leap day comes last. The epoch is
/// 719,468 days after 1 March of the year 0.
fn days_from_civil(year: i64, month: i64, day: i64) -> i64 {
    let year = if month <= 2 { year - 1 } else { year };
    let era = year.div_euclid(400);
    let year_of_era = year - era * 400;
    let day_of_year = (153 * ((month + 9) % 12) + 2) / 5 + day - 1;
    era * 146_097 + year_of_era * 365 + year_of_era / 4 - year_of_era / 100 + day_of_year - 719_468
}

/// Converts days since the epoch to year, month and day.
fn civil_from_days(days: i64) -> (i64, i64, i64) {
    let days = days + 719_468;
    let era = days.div_euclid(146_097);
    let day_of_era = days - era * 146_097;
    let year_of_era =
        (day_of_era - day_of_era / 1460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
    let day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let months_from_march = (5 * day_of_year + 2) / 153;
    let month = if months_from_march < 10 {
        months_from_march + 3
    } else {
        months_from_march - 9
    };
    let year = year_of_era + era * 400 + i64::from(month <= 2);
    (
        year,
        month,
        day_of_year - (153 * months_from_march + 2) / 5 + 1,
    )
}

fn month_length(year: i64, month: i64) -> i64 {
    let (next_year, next_month) = if month == 12 {
        (year + 1, 1)
    } else {
        (year, month + 1)
    };
    days_from_civil(next_year, next_month, 1) - days_from_civil(year, month, 1)
}

/// Adds a duration to a time. If the resulting month is too short for the day, its last day is
/// used.
fn add(time: i64, duration: Period) -> i64 {
    let (year, month, day) = civil_from_days(time.div_euclid(86_400));
    let months = (year.saturating_mul(12) + month - 1)
        .saturating_add(duration.months)
        .clamp(0, 120_000);
    let (year, month) = (months.div_euclid(12), months.rem_euclid(12) + 1);
    let day = day.min(month_length(year, month));
    (days_from_civil(year, month, day) * 86_400 + time.rem_euclid(86_400))
        .saturating_add(duration.seconds)
}

/// Parses a date to seconds since the epoch; without an offset, it is in UTC.
pub(crate) fn parse(text: &str) -> Option<i64> {
    let text = text.trim();
    if text == "epoch" {
        return Some(0);
    }
    let (date, time) = match text.find(['T', ' ']) {
        Some(index) => (&text[..index], text[index + 1..].trim()),
        None => (text, ""),
    };
    let day = parse_day(date)?;
    let (clock, offset) = split_offset(time)?;
    Some(day * 86_400 + parse_clock(clock)? - offset)
}

fn parse_day(text: &str) -> Option<i64> {
    if let Some((year, week)) = text.split_once("-W").or_else(|| text.split_once('W')) {
        let digits: String = week.chars().filter(char::is_ascii_digit).collect();
        let week: i64 = digits.get(..2)?.parse().ok()?;
        let day: i64 = digits
            .get(2..3)
            .map_or(Some(1), |digits| digits.parse().ok())?;
        // In ISO 8601, week 1 is the week with 4 January. The epoch was a Thursday.
        let january4 = days_from_civil(year.parse().ok()?, 1, 4);
        return Some(january4 - (january4 + 3).rem_euclid(7) + (week - 1) * 7 + day - 1);
    }
    if !text
        .bytes()
        .all(|byte| byte.is_ascii_digit() || byte == b'-')
    {
        return None;
    }
    let digits: String = text.chars().filter(char::is_ascii_digit).collect();
    let number = |range: core::ops::Range<usize>| {
        digits
            .get(range)
            .and_then(|digits| digits.parse::<i64>().ok())
    };
    let year = number(0..4)?;
    match digits.len() {
        4 => Some(days_from_civil(year, 1, 1)),
        6 => Some(days_from_civil(year, number(4..6)?, 1)),
        7 => Some(days_from_civil(year, 1, 1) + number(4..7)? - 1),
        8 => {
            let (month, day) = (number(4..6)?, number(6..8)?);
            ((1..=12).contains(&month) && (1..=31).contains(&day))
                .then(|| days_from_civil(year, month, day))
        }
        _ => None,
    }
}

fn split_offset(time: &str) -> Option<(&str, i64)> {
    if let Some(clock) = time.strip_suffix('Z') {
        return Some((clock.trim(), 0));
    }
    match time.rfind(['+', '-']) {
        None => Some((time, 0)),
        Some(index) => {
            let seconds = parse_clock(&time[index + 1..])?;
            let sign = if time.as_bytes()[index] == b'-' {
                -1
            } else {
                1
            };
            Some((time[..index].trim(), sign * seconds))
        }
    }
}

fn parse_clock(text: &str) -> Option<i64> {
    if !text
        .bytes()
        .all(|byte| byte.is_ascii_digit() || byte == b':' || byte == b'.')
    {
        return None;
    }
    let whole = text.split('.').next().unwrap_or("");
    let digits: String = whole.chars().filter(char::is_ascii_digit).collect();
    let part = |index: usize| {
        digits
            .get(index..index + 2)
            .map_or(Some(0), |digits| digits.parse::<i64>().ok())
    };
    Some(part(0)? * 3600 + part(2)? * 60 + part(4)?)
}

/// Returns true if the time `now` matches every field of a `date_spec`.
fn spec_holds(now: i64, spec: &Attrs) -> bool {
    let day = now.div_euclid(86_400);
    let second = now.rem_euclid(86_400);
    let (year, month, monthday) = civil_from_days(day);
    let weekday = (day + 3).rem_euclid(7) + 1;
    // A week belongs to the year of its Thursday.
    let thursday = day - weekday + 4;
    let (weekyear, _, _) = civil_from_days(thursday);
    let week = (thursday - days_from_civil(weekyear, 1, 1)) / 7 + 1;
    [
        ("seconds", second % 60),
        ("minutes", second / 60 % 60),
        ("hours", second / 3600),
        ("monthdays", monthday),
        ("weekdays", weekday),
        ("yeardays", day - days_from_civil(year, 1, 1) + 1),
        ("weeks", week),
        ("months", month),
        ("years", year),
        ("weekyears", weekyear),
    ]
    .iter()
    .all(|(name, value)| spec.get(name).is_none_or(|range| in_range(*value, range)))
}

fn in_range(value: i64, range: &str) -> bool {
    let number = |text: &str| text.trim().parse::<i64>().ok();
    match range.split_once('-') {
        None => number(range) == Some(value),
        Some((low, high)) => {
            (low.is_empty() || number(low).is_some_and(|low| value >= low))
                && (high.is_empty() || number(high).is_some_and(|high| value <= high))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_of_all_forms() {
        for (text, want) in [
            ("1970-01-01", 0),
            ("2005-032", 1_107_216_000),
            ("20050201", 1_107_216_000),
            ("2005-W05-2", 1_107_216_000),
            ("2010-01-01 12:00:00Z", 1_262_347_200),
            ("2010-01-01T12:00:00+02:00", 1_262_340_000),
            ("2010-01-01T12:00", 1_262_347_200),
        ] {
            assert_eq!(parse(text), Some(want), "{text}");
        }
        assert_eq!(parse("yesterday"), None);
    }

    #[test]
    fn next_date_covers_all_rules() {
        let rule = |id: &str, date: &str| {
            alloc::format!(
                "<rule id=\"{id}\" score=\"1\"><date_expression id=\"{id}duration\" {date}/></rule>"
            )
        };
        let (ban, set) = (
            rule("a", "operation=\"lt\" end=\"1970-01-01 00:10:00Z\""),
            rule("b", "operation=\"gt\" start=\"1970-01-01 00:05:00Z\""),
        );
        let xml = alloc::format!(
            "<cib><configuration><crm_config/><nodes/><resources><group id=\"g\"><primitive id=\"p\" class=\"ocf\" \
             provider=\"heartbeat\" type=\"Dummy\"><meta_attributes id=\"m\">{set}</meta_attributes></primitive></group></resources>\
             <constraints><rsc_location id=\"l\" rsc=\"p\">{ban}</rsc_location></constraints></configuration></cib>"
        );
        let cib = Cib::parse("cib.xml", &xml).unwrap().cib;
        assert_eq!(next_date(&cib, 0), Some(301));
        assert_eq!(next_date(&cib, 301), Some(601));
        assert_eq!(next_date(&cib, 601), None);
    }

    #[test]
    fn adding_a_month_clamps_the_day() {
        let january = days_from_civil(2021, 1, 31) * 86_400;
        let month = Period {
            months: 1,
            seconds: 0,
        };
        assert_eq!(add(january, month), days_from_civil(2021, 2, 28) * 86_400);
        assert_eq!(civil_from_days(days_from_civil(2024, 2, 29)), (2024, 2, 29));
    }
}
