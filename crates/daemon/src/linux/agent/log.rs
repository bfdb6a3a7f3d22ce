//! Passes an agent's log lines on to this program's log, and keeps the last ones for `status`.
//!
//! Without a syslog facility in their environment, agents write their log to standard error, each
//! line with a level.

use std::collections::VecDeque;

use ringwright_node::unstable::manager::resource::{
    Action, Execution, LOG_LINES_MAX, Outcome, one_line,
};
use tracing::{debug, info, warn};

use super::environment::REASON_PREFIX;

/// The levels of `ocf_log`, as it writes them after the date.
const LEVELS: [&str; 5] = ["CRIT: ", "ERROR: ", "WARNING: ", "INFO: ", "DEBUG: "];

/// The log of one action.
pub(super) struct AgentLog {
    /// The agent and the resource, as in Pacemaker's log: `mariadb(db)`.
    tag: String,
    /// True for a recurring action, such as a periodic monitor.
    is_recurring: bool,
    /// The latest lines, oldest first; at most [`LOG_LINES_MAX`].
    last: VecDeque<String>,
    /// The last reason for a failure. It may come after more output than is kept.
    reason: String,
}

impl AgentLog {
    pub(super) fn of(action: &Action) -> Self {
        Self {
            tag: format!("{}({})", action.agent.kind, action.resource),
            is_recurring: !action.interval.is_zero(),
            last: VecDeque::new(),
            reason: String::new(),
        }
    }

    /// Logs one line of the agent's standard error at the level that the line names, and remembers
    /// it.
    pub(super) fn add(&mut self, line: &str) {
        let level = LEVELS.iter().filter_map(|level| line.find(level)).min();
        // The date before the level repeats the log's own.
        let level = level.filter(|at| line[..*at].split_whitespace().count() <= 4);
        let line = one_line(&line[level.unwrap_or(0)..]);
        let tag = &self.tag;
        if let Some(reason) = line.strip_prefix(REASON_PREFIX) {
            return reason.clone_into(&mut self.reason);
        }
        if line.is_empty() {
            return;
        }
        // The daemon rate-limits each log statement separately. Recurring actions have their own
        // statements, so that a talkative monitor can't suppress the lines of a start or a stop.
        match line.split(':').next() {
            Some("DEBUG") => return debug!("{tag}: {line}"),
            Some("CRIT" | "ERROR" | "WARNING") if self.is_recurring => warn!("{tag}: {line}"),
            _ if self.is_recurring => info!("{tag}: {line}"),
            Some("CRIT" | "ERROR" | "WARNING") => warn!("{tag}: {line}"),
            _ => info!("{tag}: {line}"),
        }
        if self.last.len() == LOG_LINES_MAX {
            self.last.pop_front();
        }
        self.last.push_back(line);
    }

    /// Adds the last lines of standard error to the outcome. If there were none, as with most init
    /// scripts, it adds those of standard output.
    pub(super) fn attach(self, outcome: Outcome) -> Outcome {
        let mut log = Vec::from(self.last);
        if log.is_empty() {
            let lines = outcome.output.lines().rev().map(one_line);
            log.extend(lines.filter(|line| !line.is_empty()).take(LOG_LINES_MAX));
            log.reverse();
        }
        let outcome = Outcome { log, ..outcome };
        if outcome.execution == Execution::Done && !self.reason.is_empty() {
            return outcome.because(&self.reason);
        }
        outcome
    }
}
