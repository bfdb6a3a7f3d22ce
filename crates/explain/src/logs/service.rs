//! Parses the head of `systemctl status corosync`, which shows whether the service runs and how it
//! ended. The module `input` turns the result into a log event.

use std::sync::LazyLock;

use regex::Regex;

use super::event::LogEvent;
use super::time::Moment;
use super::tools::pattern;

/// The state of the service, if it doesn't run.
#[derive(Debug, PartialEq)]
pub(crate) enum State {
    /// The service hasn't been started since the host booted.
    Off,
    /// The service has ended, at this time and in this way.
    Ended(Option<Moment>, LogEvent),
}

/// A line-by-line parser for the head of `systemctl status`.
#[derive(Debug, Default)]
pub(crate) struct Service {
    /// True while the lines are about corosync or ringwright, and not about another unit.
    is_ours: bool,
    /// True if the `Active` line has reported a failure. A later line tells how the process ended.
    has_failed: bool,
    /// The time of that failure.
    since: Option<Moment>,
}

impl Service {
    /// Handles a line, and returns the state of the service once it is known.
    pub(crate) fn read(&mut self, line: &str) -> Option<State> {
        static UNIT: LazyLock<Regex> = LazyLock::new(|| {
            pattern(r"^(?:\S )?\s*([\w@.-]+)\.(?:service|socket|timer|target)(?: - |$)")
        });
        static ACTIVE: LazyLock<Regex> = LazyLock::new(|| {
            pattern(
                r"^\s*Active: (inactive|failed) \((?:dead|Result: ([\w-]+))\)(?: since (?:\w+ )?(.*))?",
            )
        });
        static PROCESS: LazyLock<Regex> = LazyLock::new(|| {
            pattern(r"^\s*Main PID: \d+ .*\(code=(exited|killed|dumped), (?:status|signal)=(\w+)")
        });
        if let Some(found) = UNIT.captures(line) {
            self.is_ours = matches!(&found[1], "corosync" | "ringwright");
            self.has_failed = false;
        }
        if !self.is_ours {
            return None;
        }
        if let Some(found) = ACTIVE.captures(line) {
            let since = found.get(3).map(|since| since.as_str());
            let at = since.and_then(|since| Some(Moment::parse(since)?.0));
            let died = |how: &str| Some(State::Ended(at, LogEvent::Died(how.to_owned())));
            return match (&found[1], found.get(2).map(|result| result.as_str())) {
                ("inactive", _) if since.is_none() => Some(State::Off),
                ("inactive", _) => Some(State::Ended(at, LogEvent::Ended(None))),
                (_, Some("oom-kill")) => died("the kernel killed it, out of memory"),
                (_, Some("watchdog")) => died("systemd's watchdog killed it"),
                _ => {
                    (self.has_failed, self.since) = (true, at);
                    None
                }
            };
        }
        let found = PROCESS.captures(line).filter(|_| self.has_failed)?;
        self.has_failed = false;
        let event = match &found[1] {
            "exited" => LogEvent::Ended(found[2].parse().ok()),
            "killed" => LogEvent::Died(format!("its process was killed by {}", &found[2])),
            _ => LogEvent::Died(format!("its process was crashed by {}", &found[2])),
        };
        Some(State::Ended(self.since, event))
    }
}
