//! Parses and formats the timestamps of logs, and the time that a user gives with `--at`. Years and
//! time zones are ignored: the module `merge` aligns the clocks of different logs instead.

use std::fmt;
use std::sync::LazyLock;

use regex::{Captures, Regex};

/// `Dec 20 08:07:56.085`, as syslog, the journal and corosync's own log write it, in some
/// languages.
static SHORT: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(
        r"^(?:\p{L}{3} )?(\p{L}{3,5})\.? +(\d{1,2}) (\d\d):(\d\d):(\d\d)(?:[.,](\d+))?(?: +|$)",
    )
    .expect("a valid expression")
});

/// `2026-12-20T08:07:56.085123+01:00`.
static ISO: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(
        r"^\d{4}-(\d\d)-(\d\d)[T ](\d\d):(\d\d):(\d\d)(?:[.,](\d+))?(?:Z|[+-]\d\d:?\d\d)?(?: +|$)",
    )
    .expect("a valid expression")
});

/// First letters of the months, in English, Spanish, German, French, Portuguese and Italian.
const MONTHS: [&[&str]; 12] = [
    &["jan", "ene", "gen"],
    &["feb", "fév", "fev"],
    &["mar", "mär"],
    &["apr", "abr", "avr"],
    &["may", "mai", "mag"],
    &["jun", "juin", "giu"],
    &["jul", "juil", "lug"],
    &["aug", "ago", "aoû"],
    &["sep", "set"],
    &["oct", "okt", "ott", "out"],
    &["nov"],
    &["dec", "dic", "dez", "déc"],
];

/// Days before each month of a leap year.
const DAYS_BEFORE: [u32; 12] = [0, 31, 60, 91, 121, 152, 182, 213, 244, 274, 305, 335];

/// The seconds in a day.
const DAY: f64 = 86_400.0;
/// The seconds in a year. Every year counts as a leap year, so that February 29 can be parsed.
pub(crate) const YEAR: f64 = 366.0 * DAY;

/// A time in a log, as seconds since the start of the year. Most logs name no year, and the times
/// of one cluster are only compared with each other.
#[derive(Clone, Copy, Debug, Default, PartialEq, PartialOrd)]
pub struct Moment(pub f64);

impl Moment {
    /// Parses the time at the start of a line, and returns the rest.
    pub fn parse(line: &str) -> Option<(Self, &str)> {
        let (found, month) = if line.starts_with(|it: char| it.is_ascii_digit()) {
            let found = ISO.captures(line)?;
            let month = number(&found, 1)?.checked_sub(1)?;
            (found, month as usize)
        } else {
            let found = SHORT.captures(line)?;
            let name = found[1].to_lowercase();
            let is_it = |names: &&[&str]| names.iter().any(|start| name.starts_with(start));
            let month = MONTHS.iter().position(is_it)?;
            (found, month)
        };
        let days = DAYS_BEFORE.get(month)? + number(&found, 2)?.saturating_sub(1);
        let hours = days * 24 + number(&found, 3)?;
        let seconds = f64::from((hours * 60 + number(&found, 4)?) * 60 + number(&found, 5)?);
        let fraction = found
            .get(6)
            .and_then(|digits| format!("0.{}", digits.as_str()).parse().ok());
        let fraction: f64 = fraction.unwrap_or(0.0);
        Some((Self(seconds + fraction), &line[found[0].len()..]))
    }

    /// Returns this moment, or the same one a year later if the previous line is much later,
    /// because a new year has begun.
    pub(crate) fn after(self, before: Option<Self>) -> Self {
        match before {
            Some(before) if before.0 - self.0 > YEAR / 2.0 => Self(self.0 + YEAR),
            _ => self,
        }
    }

    /// Formats it as `Dec 20 08:07:56`.
    pub fn dated(self) -> String {
        let day = (self.0.rem_euclid(YEAR) / DAY).floor();
        let month = DAYS_BEFORE
            .iter()
            .rposition(|before| f64::from(*before) <= day)
            .unwrap_or(0);
        let (first, rest) = MONTHS[month][0].split_at(1);
        format!(
            "{}{rest} {:2} {self}",
            first.to_uppercase(),
            day - f64::from(DAYS_BEFORE[month]) + 1.0
        )
    }

    /// Returns the seconds from an earlier moment to this one.
    pub fn since(self, earlier: Self) -> f64 {
        self.0 - earlier.0
    }
}

impl fmt::Display for Moment {
    /// `08:07:56`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "two years have 63 million seconds"
        )]
        let seconds = self.0 as u32;
        let (minutes, seconds) = (seconds / 60, seconds % 60);
        write!(
            f,
            "{:02}:{:02}:{seconds:02}",
            minutes / 60 % 24,
            minutes % 60
        )
    }
}

/// A time that the user asks for with `--at`. It recurs every year, or every day if it has no date.
#[derive(Clone, Copy, Debug)]
pub struct RequestedTime {
    /// The first occurrence in the year.
    at: Moment,
    /// The seconds between two occurrences.
    period: f64,
}

impl RequestedTime {
    /// Parses a time as in logs. The seconds, and either the time or the date, may be missing.
    pub fn parse(text: &str) -> Option<Self> {
        let mut forms = [("", YEAR), ("Jan 1 ", DAY)].into_iter();
        forms.find_map(|(date, period)| {
            let mut texts = ["", ":30", " 23:59:59"]
                .into_iter()
                .map(|rest| format!("{date}{}{rest}", text.trim()));
            let at = texts.find_map(|text| {
                Moment::parse(&text)
                    .filter(|(_, rest)| rest.is_empty())
                    .map(|(at, _)| at)
            })?;
            Some(Self { at, period })
        })
    }

    /// Returns the seconds between the nearest occurrence and the interval from `from` to `to`; 0
    /// if it is inside.
    pub fn distance(self, from: Moment, to: Moment) -> f64 {
        let after = self.at.since(from).rem_euclid(self.period);
        (after - to.since(from)).max(0.0).min(self.period - after)
    }
}

fn number(found: &Captures<'_>, group: usize) -> Option<u32> {
    found.get(group)?.as_str().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_of_common_logs_are_parsed() {
        let noon = Moment::parse("Dec 20 12:00:00 n1 corosync[1]: x");
        let (noon, rest) = noon.expect("a time");
        assert_eq!(rest, "n1 corosync[1]: x");
        for same in [
            "dic 20 12:00:00 n1",
            "Dez 20 12:00:00 n1",
            "déc. 20 12:00:00 n1",
            "Sun Dec 20 12:00:00 n1",
            "2026-12-20T12:00:00+01:00 n1",
            "2026-12-20 12:00:00,000 n1",
        ] {
            assert_eq!(Moment::parse(same), Some((noon, "n1")), "{same}");
        }
        let later = Moment::parse("2026-12-20T12:00:00.250000+0100 n1").expect("a time");
        assert!((later.0.since(noon) - 0.25).abs() < 1e-6);
        assert_eq!(noon.to_string(), "12:00:00");
        assert_eq!(Moment::parse("n1 corosync"), None);
    }

    #[test]
    fn new_year_follows_old_year() {
        let read = |text| Moment::parse(text).expect("a time").0;
        let (old, new) = (read("Dec 31 23:59:59 "), read("Jan  1 00:00:01 "));
        assert!((new.after(Some(old)).since(old) - 2.0).abs() < 1e-6);
        // Lines that are slightly out of order stay as they are.
        assert_eq!(old.after(Some(Moment(old.0 + 1.0))), old);
    }
}
