//! Parses values: scores, booleans and durations.

use crate::score::{INFINITY, Score};
use crate::xml::Attrs;

/// Parses true/on/yes/y/1 and false/off/no/n/0, ignoring case; returns `None` for anything else.
#[must_use]
pub fn parse_bool(s: &str) -> Option<bool> {
    const TRUE: [&str; 5] = ["true", "on", "yes", "y", "1"];
    const FALSE: [&str; 5] = ["false", "off", "no", "n", "0"];
    if TRUE.iter().any(|t| t.eq_ignore_ascii_case(s)) {
        Some(true)
    } else if FALSE.iter().any(|t| t.eq_ignore_ascii_case(s)) {
        Some(false)
    } else {
        None
    }
}

/// Returns true if there is a value and it means true.
pub(crate) fn is_true(s: Option<&str>) -> bool {
    s.and_then(parse_bool).unwrap_or(false)
}

/// Parses a score: a number, or `INFINITY` with or without a sign; anything else is 0. Names of health scores must be resolved
/// first.
#[must_use]
pub fn parse_score(s: &str) -> Score {
    match s {
        "INFINITY" | "+INFINITY" => INFINITY,
        "-INFINITY" => -INFINITY,
        _ => {
            let n = leading_integer(s);
            Score::try_from(n.clamp(-i64::from(INFINITY), i64::from(INFINITY))).unwrap_or(0)
        }
    }
}

/// Returns true for a complete score, which may be the name of a health score.
pub(crate) fn is_score(s: &str) -> bool {
    let s = s.trim();
    if matches!(s, "red" | "yellow" | "green") {
        return true;
    }
    let digits = s.strip_prefix(['+', '-']).unwrap_or(s);
    digits == "INFINITY" || !digits.is_empty() && digits.bytes().all(|b| b.is_ascii_digit())
}

/// Returns the number at the start of a text, or 0 if there is none; saturates.
pub(crate) fn leading_integer(s: &str) -> i64 {
    let s = s.trim_start();
    let (negative, digits) = match s.as_bytes().first() {
        Some(b'-') => (true, &s[1..]),
        Some(b'+') => (false, &s[1..]),
        _ => (false, s),
    };
    let mut n: i64 = 0;
    for b in digits.bytes().take_while(u8::is_ascii_digit) {
        n = n.saturating_mul(10).saturating_add(i64::from(b - b'0'));
    }
    if negative { -n } else { n }
}

/// Parses a version such as `3.16.1` or `2.1.5-a3f44794f94`; missing parts are 0.
pub(crate) fn version(s: &str) -> [u32; 3] {
    let mut parts = s.split('.').map(|part| {
        let digits = part.bytes().take_while(u8::is_ascii_digit).count();
        part[..digits].parse().unwrap_or(0)
    });
    [(); 3].map(|()| parts.next().unwrap_or(0))
}

/// Parses a duration with a unit (default seconds) or in ISO 8601 format, and returns milliseconds; `None` if it is neither.
pub(crate) fn parse_ms(s: &str) -> Option<i64> {
    let s = s.trim();
    if s.starts_with('P') {
        return iso_ms(s);
    }
    if !s.starts_with(|c: char| c.is_ascii_digit()) {
        return None;
    }
    let n = leading_integer(s);
    // Skip the fraction.
    let number = |b: &u8| b.is_ascii_digit() || *b == b'.';
    let unit = s[s.bytes().take_while(number).count()..].trim_start();
    let is = |name: &str| {
        let head = unit.get(..name.len());
        head.is_some_and(|u| u.eq_ignore_ascii_case(name))
    };
    let (times, by) = if is("ms") {
        (1, 1)
    } else if is("us") {
        (1, 1000)
    } else if unit.is_empty() || is("s") {
        (1000, 1)
    } else if is("m") {
        (60_000, 1)
    } else if is("h") {
        (3_600_000, 1)
    } else {
        return None;
    };
    Some(n.saturating_mul(times) / by)
}

/// Returns an interval in milliseconds, or 0 if it is missing or invalid.
pub(crate) fn interval_ms(s: Option<&str>) -> u32 {
    let ms = s.and_then(parse_ms).unwrap_or(0);
    u32::try_from(ms.max(0)).unwrap_or(u32::MAX)
}

/// A duration in months and seconds, as months have no fixed length.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Duration {
    pub(crate) months: i64,
    pub(crate) seconds: i64,
}

impl Duration {
    /// Reads the attributes `years` to `seconds` of a `duration` element.
    pub(crate) fn from_attrs(e: &Attrs) -> Self {
        let n = |name: &str| e.get(name).map_or(0, leading_integer);
        let sum = |a: i64, b: i64| a.saturating_add(b);
        Self {
            months: sum(n("years").saturating_mul(12), n("months")),
            seconds: sum(
                sum(
                    n("weeks").saturating_mul(604_800),
                    n("days").saturating_mul(86_400),
                ),
                sum(
                    sum(
                        n("hours").saturating_mul(3600),
                        n("minutes").saturating_mul(60),
                    ),
                    n("seconds"),
                ),
            ),
        }
    }

    /// Parses `P1DT2H3M`, `P2W` …; hours and seconds are also accepted without `T`.
    fn parse(s: &str) -> Option<Self> {
        let mut rest = s.strip_prefix('P')?;
        let mut d = Self::default();
        let mut time = false;
        let mut any = false;
        while !rest.is_empty() {
            if let Some(r) = rest.strip_prefix('T') {
                time = true;
                rest = r;
                continue;
            }
            let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
            let unit = *rest.as_bytes().get(digits)?;
            if digits == 0 {
                return None;
            }
            let n = leading_integer(&rest[..digits]);
            let seconds = |by: i64| n.saturating_mul(by);
            match (unit, time) {
                (b'Y', false) => d.months = d.months.saturating_add(seconds(12)),
                (b'M', false) => d.months = d.months.saturating_add(n),
                (b'W', false) => d.seconds = d.seconds.saturating_add(seconds(604_800)),
                (b'D', false) => d.seconds = d.seconds.saturating_add(seconds(86_400)),
                (b'H', _) => d.seconds = d.seconds.saturating_add(seconds(3600)),
                (b'M', true) => d.seconds = d.seconds.saturating_add(seconds(60)),
                (b'S', _) => d.seconds = d.seconds.saturating_add(n),
                _ => return None,
            }
            any = true;
            rest = &rest[digits + 1..];
        }
        any.then_some(d)
    }
}

/// Parses a duration to milliseconds; a month counts as 30 days, as there is no date to add it to.
fn iso_ms(s: &str) -> Option<i64> {
    let d = Duration::parse(s)?;
    let seconds = d
        .seconds
        .saturating_add(d.months.saturating_mul(30 * 86_400));
    Some(seconds.saturating_mul(1000))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scores_saturate_and_other_words_are_zero() {
        for (text, want) in [
            ("INFINITY", INFINITY),
            ("-INFINITY", -INFINITY),
            ("2000000", INFINITY),
            ("-5", -5),
            ("+7", 7),
            ("abc", 0),
        ] {
            assert_eq!(parse_score(text), want, "{text}");
        }
    }

    #[test]
    fn durations_have_units() {
        for (text, want) in [
            ("20", Some(20_000)),
            ("20s", Some(20_000)),
            ("15ms", Some(15)),
            ("2min", Some(120_000)),
            ("30 SEC", Some(30_000)),
            ("1.5", Some(1_000)),
            ("1h", Some(3_600_000)),
            ("PT1M", Some(60_000)),
            ("x", None),
        ] {
            assert_eq!(parse_ms(text), want, "{text}");
        }
    }
}
