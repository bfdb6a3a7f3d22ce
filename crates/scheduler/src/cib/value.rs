//! Parses the booleans, scores and durations in a configuration.
//!
//! All crates use these functions, so that a value means the same everywhere. The accepted forms
//! were found by experiments with Pacemaker 2.1.5 and pcs 0.11.5.

use core::time::Duration;

use crate::cib::score::{INFINITY, Score};
use crate::cib::xml::Attrs;

/// The longest duration that a configuration can set. Longer ones are capped, so that adding and
/// multiplying durations can't overflow.
pub const TIME_MAX: Duration = Duration::from_hours(366 * 24);

/// Which spellings of a duration are accepted. Each level accepts everything that the stricter
/// levels below it accept, with the same meaning.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Strictness {
    /// Everything that Pacemaker can read, such as `1.5` or `10 Seconds`. Use this to act on an
    /// existing configuration.
    Lenient,
    /// A whole number with a documented unit, or ISO 8601. The result must be 0 or at least a
    /// millisecond. Use this to validate new input.
    Documented,
    /// A whole number of seconds, minutes or hours, which is what pcs takes for a cluster option.
    Pcs,
}

/// Parses a duration, up to [`TIME_MAX`]. The default unit is seconds.
#[must_use]
pub fn parse_duration(text: &str, strictness: Strictness) -> Option<Duration> {
    const UNITS: [&str; 11] = [
        "", "s", "sec", "m", "min", "h", "hr", "ms", "msec", "us", "usec",
    ];
    let has_unit = |text: &str, units: &[&str]| {
        let unit = text.trim_start_matches(|c: char| c.is_ascii_digit());
        units.contains(&if strictness == Strictness::Pcs {
            unit
        } else {
            unit.trim()
        })
    };
    let is_accepted = match strictness {
        Strictness::Lenient => true,
        Strictness::Documented => text.trim().starts_with('P') || has_unit(text.trim(), &UNITS),
        Strictness::Pcs => has_unit(text, &UNITS[..7]),
    };
    let millis = parse_ms(text).filter(|_| is_accepted)?;
    // A duration below one millisecond is rounded to 0, which would mean "never" for a monitor.
    let vanishes = millis == 0 && text.contains(|c| matches!(c, '1'..='9'));
    if vanishes && strictness != Strictness::Lenient {
        return None;
    }
    Some(Duration::from_millis(millis.unsigned_abs()).min(TIME_MAX))
}

/// Parses true/on/yes/y/1 and false/off/no/n/0, ignoring case; returns `None` for anything else.
#[must_use]
pub fn parse_bool(text: &str) -> Option<bool> {
    const TRUE: [&str; 5] = ["true", "on", "yes", "y", "1"];
    const FALSE: [&str; 5] = ["false", "off", "no", "n", "0"];
    if TRUE.iter().any(|t| t.eq_ignore_ascii_case(text)) {
        Some(true)
    } else if FALSE.iter().any(|t| t.eq_ignore_ascii_case(text)) {
        Some(false)
    } else {
        None
    }
}

/// Returns true if there is a value and it means true.
#[doc(hidden)]
pub fn is_true(text: Option<&str>) -> bool {
    text.and_then(parse_bool).unwrap_or(false)
}

/// Parses a score: a number, or `INFINITY` with or without a sign; anything else is 0. Names of
/// health scores must be resolved first.
#[must_use]
pub fn parse_score(text: &str) -> Score {
    match text {
        "INFINITY" | "+INFINITY" => INFINITY,
        "-INFINITY" => -INFINITY,
        _ => {
            let number = leading_integer(text);
            Score::try_from(number.clamp(-i64::from(INFINITY), i64::from(INFINITY))).unwrap_or(0)
        }
    }
}

/// Returns true for a whole number or `INFINITY`, with or without a sign: a text that
/// [`parse_score`] reads completely.
#[must_use]
pub fn is_score(text: &str) -> bool {
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    digits == "INFINITY" || !digits.is_empty() && digits.bytes().all(|b| b.is_ascii_digit())
}

/// Returns the number at the start of a text, or 0 if there is none; saturates.
#[doc(hidden)]
pub fn leading_integer(text: &str) -> i64 {
    let text = text.trim_start();
    let (negative, digits) = match text.as_bytes().first() {
        Some(b'-') => (true, &text[1..]),
        Some(b'+') => (false, &text[1..]),
        _ => (false, text),
    };
    let mut n: i64 = 0;
    for digit in digits.bytes().take_while(u8::is_ascii_digit) {
        n = n.saturating_mul(10).saturating_add(i64::from(digit - b'0'));
    }
    if negative { -n } else { n }
}

/// Parses a version such as `3.16.1` or `2.1.5-a3f44794f94`; missing parts are 0.
#[doc(hidden)]
pub fn version(text: &str) -> [u32; 3] {
    let mut parts = text.split('.').map(|part| {
        let digits = part.bytes().take_while(u8::is_ascii_digit).count();
        part[..digits].parse().unwrap_or(0)
    });
    [(); 3].map(|()| parts.next().unwrap_or(0))
}

/// Parses a duration with a unit (default seconds) or in ISO 8601 format, and returns milliseconds;
/// `None` if it is neither.
#[doc(hidden)]
pub fn parse_ms(text: &str) -> Option<i64> {
    let text = text.trim();
    if text.starts_with('P') {
        return iso_ms(text);
    }
    if !text.starts_with(|c: char| c.is_ascii_digit()) {
        return None;
    }
    let field = leading_integer(text);
    // Skip the fraction.
    let number = |b: &u8| b.is_ascii_digit() || *b == b'.';
    let unit = text[text.bytes().take_while(number).count()..].trim_start();
    let is = |name: &str| {
        let head = unit.get(..name.len());
        head.is_some_and(|u| u.eq_ignore_ascii_case(name))
    };
    // A unit is recognised by its beginning, so `ms` has to be tested before `m`.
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
    Some(field.saturating_mul(times) / by)
}

/// Returns an interval in milliseconds, or 0 if it is missing or invalid.
#[doc(hidden)]
pub fn interval_ms(text: Option<&str>) -> u32 {
    let ms = text.and_then(parse_ms).unwrap_or(0);
    u32::try_from(ms.max(0)).unwrap_or(u32::MAX)
}

/// A duration in months and seconds, as months have no fixed length.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[doc(hidden)]
pub struct Period {
    /// The years and months of the duration, in months.
    pub months: i64,
    /// The rest of the duration, in seconds.
    pub seconds: i64,
}

impl Period {
    /// Reads the attributes `years` to `seconds` of a `duration` element.
    #[doc(hidden)]
    pub fn from_attrs(attrs: &Attrs) -> Self {
        let number = |name: &str| attrs.get(name).map_or(0, leading_integer);
        let sum = |a: i64, b: i64| a.saturating_add(b);
        Self {
            months: sum(number("years").saturating_mul(12), number("months")),
            seconds: sum(
                sum(
                    number("weeks").saturating_mul(604_800),
                    number("days").saturating_mul(86_400),
                ),
                sum(
                    sum(
                        number("hours").saturating_mul(3600),
                        number("minutes").saturating_mul(60),
                    ),
                    number("seconds"),
                ),
            ),
        }
    }

    /// Parses `P1DT2H3M`, `P2W` …; hours and seconds are also accepted without `T`.
    fn parse(text: &str) -> Option<Self> {
        let mut rest = text.strip_prefix('P')?;
        let mut period = Self::default();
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
            let number = leading_integer(&rest[..digits]);
            let seconds = |by: i64| number.saturating_mul(by);
            match (unit, time) {
                (b'Y', false) => period.months = period.months.saturating_add(seconds(12)),
                (b'M', false) => period.months = period.months.saturating_add(number),
                (b'W', false) => period.seconds = period.seconds.saturating_add(seconds(604_800)),
                (b'D', false) => period.seconds = period.seconds.saturating_add(seconds(86_400)),
                (b'H', _) => period.seconds = period.seconds.saturating_add(seconds(3600)),
                (b'M', true) => period.seconds = period.seconds.saturating_add(seconds(60)),
                (b'S', _) => period.seconds = period.seconds.saturating_add(number),
                _ => return None,
            }
            any = true;
            rest = &rest[digits + 1..];
        }
        any.then_some(period)
    }
}

/// Parses a duration to milliseconds; a month counts as 30 days, as there is no date to add it to.
fn iso_ms(text: &str) -> Option<i64> {
    let period = Period::parse(text)?;
    let seconds = period
        .seconds
        .saturating_add(period.months.saturating_mul(30 * 86_400));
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
    fn stricter_readers_take_fewer_spellings_with_the_same_meaning() {
        let all = [Strictness::Lenient, Strictness::Documented, Strictness::Pcs];
        for (text, millis, takers) in [
            ("20", 20_000, 3),
            ("1min", 60_000, 3),
            ("2h", 7_200_000, 3),
            ("18446744073709551615h", 366 * 86_400_000, 3),
            ("250 ms", 250, 2),
            ("PT5S", 5000, 2),
            ("10 Seconds", 10_000, 1),
            ("1.5", 1000, 1),
            ("", 0, 0),
            ("s", 0, 0),
            ("-1", 0, 0),
            ("Perhaps", 0, 0),
            ("1 fortnight", 0, 0),
        ] {
            for (nth, strictness) in all.into_iter().enumerate() {
                let expected = (nth < takers).then_some(Duration::from_millis(millis));
                assert_eq!(
                    parse_duration(text, strictness),
                    expected,
                    "{text} {strictness:?}"
                );
            }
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
