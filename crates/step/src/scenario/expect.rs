//! A small text language for what a scenario expects of its run. Each line is one [`Expectation`],
//! which is checked against the run's [`Timeline`].
//!
//! | Line | What must hold |
//! |---|---|
//! | `by 11: VIEWS` | the nodes report these views at 11 s |
//! | `at 10+2.2T: VIEWS` | they start to report them at that time, within half a second; see below |
//! | `during 10+2.5T..20: VIEWS` | they report them the whole time |
//! | `end: VIEWS \| VIEWS` | they report one of these at the end |
//! | `never: VIEWS` | they never report all of these views at once |
//! | `rings 2 during 20..32: every 1.3T` | node 2 installs a ring at this interval, within 25 % |
//! | `rings 1 during 20..32: 1` | node 1 installs this number of rings |
//!
//! Times are sums of seconds and multiples of the token timeout `T`. `VIEWS` is an [`Outcome`], and
//! may leave nodes out. With `at`, the views may also appear up to `0.2T` earlier. An idle ring
//! holds its token for that long, so the token timeout may already be running when a fault begins.

use std::fmt;
use std::time::Duration;

use crate::timeline::{Micros, Outcome, Timeline};

/// How many microseconds earlier or later than its time an `at` expectation may come true.
const TOLERANCE: Micros = 500_000;

/// One expectation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expectation {
    /// The expectation in words, for messages.
    pub text: String,
    /// The parsed condition.
    condition: Condition,
}

/// The parsed form of an expectation. Times are counted from the start of the run.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Condition {
    /// The nodes report these views at this time.
    By(Micros, Outcome),
    /// The nodes begin to report these views between the first time and the second.
    At(Micros, Micros, Outcome),
    /// The nodes report these views throughout, from the first time to the second.
    During(Micros, Micros, Outcome),
    /// The nodes report one of these outcomes at the end.
    End(Vec<Outcome>),
    /// The nodes never report these views.
    Never(Outcome),
    /// A node installs new rings at a regular interval.
    Every {
        /// The node's id.
        node: u32,
        /// The start of the observation.
        from: Micros,
        /// The end of the observation.
        to: Micros,
        /// The expected time between two rings.
        period: Micros,
    },
    /// A node installs a certain number of rings.
    Count {
        /// The node's id.
        node: u32,
        /// The start of the observation.
        from: Micros,
        /// The end of the observation.
        to: Micros,
        /// The allowed numbers of rings.
        rings: std::ops::RangeInclusive<usize>,
    },
}

fn seconds(time: Micros) -> String {
    format!("{:.2} s", Duration::from_micros(time).as_secs_f64())
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let span = |from: &Micros, to: &Micros| format!("{} to {}", seconds(*from), seconds(*to));
        match self {
            Self::By(at, wanted) => write!(f, "by {}: {}", seconds(*at), wanted.words()),
            Self::At(from, to, wanted) => {
                write!(f, "beginning within {}: {}", span(from, to), wanted.words())
            }
            Self::During(from, to, wanted) => {
                write!(f, "from {}: {}", span(from, to), wanted.words())
            }
            Self::End(any) => {
                let any: Vec<String> = any.iter().map(Outcome::words).collect();
                write!(f, "at the end: {}", any.join(", or else "))
            }
            Self::Never(unwanted) => write!(f, "never: {}", unwanted.words()),
            Self::Every {
                node,
                from,
                to,
                period,
            } => {
                write!(
                    f,
                    "from {}: {node} has a new ring every {}",
                    span(from, to),
                    seconds(*period)
                )
            }
            Self::Count {
                node,
                from,
                to,
                rings,
            } => {
                write!(
                    f,
                    "from {}: new rings of {node}: {}",
                    span(from, to),
                    rings.start()
                )?;
                if rings.end() > rings.start() {
                    write!(f, " to {}", rings.end())?;
                }
                Ok(())
            }
        }
    }
}

/// The line is not a valid expectation.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` isn't a valid expectation")]
pub struct ExpectationError(String);

impl Expectation {
    /// Parses several lines, skipping empty ones. `token` is the token timeout.
    pub fn parse_all(text: &str, token: Duration) -> Result<Vec<Self>, ExpectationError> {
        let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
        lines.map(|line| Self::parse(line, token)).collect()
    }

    /// Parses a line.
    pub fn parse(line: &str, token: Duration) -> Result<Self, ExpectationError> {
        let condition = parse(line, token).ok_or_else(|| ExpectationError(line.into()))?;
        let text = condition.to_string();
        Ok(Self { text, condition })
    }

    /// Checks a run. On failure, returns what was observed instead.
    ///
    /// # Panics
    /// Panics if the expectation refers to times after the end of the run.
    pub fn check(&self, timeline: &Timeline) -> Result<(), String> {
        if let Condition::By(at, _) | Condition::At(_, at, _) | Condition::During(_, at, _) =
            &self.condition
        {
            assert!(
                *at <= timeline.until,
                "`{}` is after the end of the run",
                self.text
            );
        }
        let seen = |at: Micros| timeline.outcome_at(at);
        let fits = |at: Micros, wanted: &Outcome| seen(at).fits(wanted);
        let fail = |at: Micros| {
            let (time, seen) = (seconds(at), seen(at).words());
            Err(format!("{}; at {time}: {seen}", self.text))
        };
        match &self.condition {
            Condition::By(at, wanted) if !fits(*at, wanted) => fail(*at),
            Condition::At(_, latest, wanted) if !fits(*latest, wanted) => fail(*latest),
            Condition::At(earliest, _, wanted) if fits(*earliest, wanted) => fail(*earliest),
            Condition::During(from, to, wanted) => {
                let changes = timeline.changes().into_iter();
                let inside = changes.filter(|at| (from..to).contains(&at));
                let mismatch = [*from]
                    .into_iter()
                    .chain(inside)
                    .find(|&at| !fits(at, wanted));
                mismatch.map_or(Ok(()), fail)
            }
            Condition::End(wanted) if !wanted.iter().any(|wanted| fits(timeline.until, wanted)) => {
                fail(timeline.until)
            }
            Condition::Never(unwanted) => {
                let mismatch = timeline
                    .changes()
                    .into_iter()
                    .find(|&at| fits(at, unwanted));
                mismatch.map_or(Ok(()), fail)
            }
            Condition::Every {
                node,
                from,
                to,
                period,
            } => {
                let rings = u64::try_from(rings(timeline, *node, *from, *to)).unwrap_or(u64::MAX);
                let wanted = (to - from) / period;
                // Allow one ring more or less at the ends of the interval, plus a quarter.
                let slack = 1 + wanted / 4;
                if rings.abs_diff(wanted) <= slack {
                    Ok(())
                } else {
                    Err(format!("{}; {rings} rings, not about {wanted}", self.text))
                }
            }
            Condition::Count {
                node,
                from,
                to,
                rings: wanted,
            } => {
                let rings = rings(timeline, *node, *from, *to);
                if wanted.contains(&rings) {
                    Ok(())
                } else {
                    Err(format!("{}; {rings} rings", self.text))
                }
            }
            _ => Ok(()),
        }
    }
}

/// Returns the number of rings that a node installed between two times.
fn rings(timeline: &Timeline, node: u32, from: Micros, to: Micros) -> usize {
    let lane = timeline.lanes.iter().find(|lane| lane.node == node);
    let rings = lane.into_iter().flat_map(|lane| &lane.rings);
    rings.filter(|ring| (from..to).contains(&ring.at)).count()
}

fn parse(line: &str, token: Duration) -> Option<Condition> {
    let (head, tail) = line.split_once(':')?;
    let mut head = head.split_whitespace();
    let time = |text: &str| time(text, token);
    let range = |text: &str| {
        let (from, to) = text.split_once("..")?;
        Some((time(from)?, time(to)?))
    };
    let condition = match (head.next()?, head.next()) {
        ("by", Some(at)) => Condition::By(time(at)?, tail.parse().ok()?),
        ("at", Some(at)) => {
            let (at, rest) = (time(at)?, time("0.2T")?);
            Condition::At(
                at.saturating_sub(TOLERANCE + rest),
                at + TOLERANCE,
                tail.parse().ok()?,
            )
        }
        ("during", Some(when)) => {
            let (from, to) = range(when)?;
            Condition::During(from, to, tail.parse().ok()?)
        }
        ("end", None) => Condition::End(
            tail.split('|')
                .map(|one| one.parse().ok())
                .collect::<Option<_>>()?,
        ),
        ("never", None) => Condition::Never(tail.parse().ok()?),
        ("rings", Some(node)) => {
            let node = node.parse().ok()?;
            let (from, to) = head
                .next()
                .filter(|&word| word == "during")
                .and(head.next())
                .and_then(range)?;
            let tail = tail.trim();
            if let Some(period) = tail.strip_prefix("every ") {
                let period = time(period)?;
                Condition::Every {
                    node,
                    from,
                    to,
                    period,
                }
            } else {
                let (low, high) = tail.split_once('-').unwrap_or((tail, tail));
                let rings = low.parse().ok()?..=high.parse().ok()?;
                Condition::Count {
                    node,
                    from,
                    to,
                    rings,
                }
            }
        }
        _ => return None,
    };
    head.next().is_none().then_some(condition)
}

/// Parses a sum of seconds and multiples of the token timeout: `10+2.2T`.
fn time(text: &str, token: Duration) -> Option<Micros> {
    let terms = text.trim().split('+').map(|term| {
        let (number, unit) = match term.strip_suffix('T') {
            Some("") => return Some(token),
            Some(number) => (number, token),
            None => (term, Duration::from_secs(1)),
        };
        let number: f64 = number
            .parse()
            .ok()
            .filter(|number| (0.0..1e6).contains(number))?;
        Some(unit.mul_f64(number))
    });
    let sum: Duration = terms.sum::<Option<_>>()?;
    u64::try_from(sum.as_micros()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_sums_of_seconds_and_token_timeouts() {
        let of = |text| time(text, Duration::from_millis(1650));
        assert_eq!(of("10+2.2T"), Some(13_630_000));
        assert_eq!(of("T"), Some(1_650_000));
        assert_eq!(of("10-2"), None);
    }

    #[test]
    fn invalid_lines_are_refused() {
        for line in [
            "at 10: 1:{1}",
            "soon: 1:{1}Q",
            "during 10: 1:{1}Q",
            "rings 1: every T",
            "by 10 s: 1:{1}Q",
        ] {
            assert!(
                Expectation::parse(line, Duration::from_secs(1)).is_err(),
                "{line}"
            );
        }
    }
}
