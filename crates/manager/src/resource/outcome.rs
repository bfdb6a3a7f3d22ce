//! The result of an agent's action, which the executor returns in
//! [`Input::Done`](crate::Input::Done): an OCF exit code, Pacemaker's execution status, and the
//! agent's messages.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::time::Duration;

/// Maximum size of an agent's output in an outcome, in bytes. Debian's OCF agents print at most
/// 13 KiB of metadata.
pub const OUTPUT_MAX: usize = 64 * 1024;

/// Maximum length of a reason, in bytes.
pub const REASON_MAX: usize = 512;

/// Maximum number of an agent's log lines in an outcome.
pub const LOG_LINES_MAX: usize = 5;

/// Exit code of an agent (OCF resource agent API 1.1, "Exit codes"; 190 and 191 are Pacemaker's).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum ExitCode {
    /// 0: success, or running.
    Ok,
    /// 1: failed, but may work elsewhere or later.
    Error,
    /// 2: a parameter is invalid on this host.
    InvalidParameter,
    /// 3: the agent doesn't implement the action.
    Unimplemented,
    /// 4: the agent lacks privileges.
    InsufficientPrivileges,
    /// 5: the agent, or something it needs, isn't installed on this host.
    NotInstalled,
    /// 6: the parameters are invalid on any host.
    NotConfigured,
    /// 7: cleanly stopped.
    NotRunning,
    /// 8: running and promoted.
    RunningPromoted,
    /// 9: promoted and failed.
    FailedPromoted,
    /// 190: running, but likely to fail.
    Degraded,
    /// 191: running and promoted, but likely to fail.
    DegradedPromoted,
    /// Any other code: a failure, like [`ExitCode::Error`].
    Other(u8),
}

impl From<u8> for ExitCode {
    fn from(code: u8) -> Self {
        match code {
            0 => Self::Ok,
            1 => Self::Error,
            2 => Self::InvalidParameter,
            3 => Self::Unimplemented,
            4 => Self::InsufficientPrivileges,
            5 => Self::NotInstalled,
            6 => Self::NotConfigured,
            7 => Self::NotRunning,
            8 => Self::RunningPromoted,
            9 => Self::FailedPromoted,
            190 => Self::Degraded,
            191 => Self::DegradedPromoted,
            other => Self::Other(other),
        }
    }
}

impl From<ExitCode> for u8 {
    fn from(code: ExitCode) -> Self {
        match code {
            ExitCode::Ok => 0,
            ExitCode::Error => 1,
            ExitCode::InvalidParameter => 2,
            ExitCode::Unimplemented => 3,
            ExitCode::InsufficientPrivileges => 4,
            ExitCode::NotInstalled => 5,
            ExitCode::NotConfigured => 6,
            ExitCode::NotRunning => 7,
            ExitCode::RunningPromoted => 8,
            ExitCode::FailedPromoted => 9,
            ExitCode::Degraded => 190,
            ExitCode::DegradedPromoted => 191,
            ExitCode::Other(other) => other,
        }
    }
}

impl fmt::Display for ExitCode {
    /// Formats the code like Pacemaker's tools: `not running`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Ok => "ok",
            Self::Error => "error",
            Self::InvalidParameter => "invalid parameter",
            Self::Unimplemented => "unimplemented feature",
            Self::InsufficientPrivileges => "insufficient privileges",
            Self::NotInstalled => "not installed",
            Self::NotConfigured => "not configured",
            Self::NotRunning => "not running",
            Self::RunningPromoted => "promoted",
            Self::FailedPromoted => "promoted (failed)",
            Self::Degraded => "OCF_DEGRADED",
            Self::DegradedPromoted => "OCF_DEGRADED_PROMOTED",
            Self::Other(code) => return write!(f, "unknown exit status {code}"),
        })
    }
}

/// Execution status, with its `op-status` number in a CIB.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Execution {
    /// 0: the agent ran to completion and returned the exit code itself.
    Done,
    /// 1: the action was no longer wanted, or its lease had expired before it ran. Nothing was
    /// started, and no failure is counted.
    Cancelled,
    /// 2: exceeded its timeout and was terminated.
    TimedOut,
    /// 3: the agent's class doesn't support the operation.
    NotSupported,
    /// 4: the agent didn't run to completion, because of a temporary condition or one on this host.
    Error,
    /// 5: the agent can't be run on this host, now or later.
    ErrorHard,
    /// 7: the agent isn't installed on this host.
    NotInstalled,
}

impl Execution {
    /// Number in a CIB.
    #[must_use]
    pub fn op_status(self) -> u8 {
        match self {
            Self::Done => 0,
            Self::Cancelled => 1,
            Self::TimedOut => 2,
            Self::NotSupported => 3,
            Self::Error => 4,
            Self::ErrorHard => 5,
            Self::NotInstalled => 7,
        }
    }
}

impl fmt::Display for Execution {
    /// Formats the status like Pacemaker's tools: `Timed Out`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Done => "complete",
            Self::Cancelled => "Cancelled",
            Self::TimedOut => "Timed Out",
            Self::NotSupported => "NOT SUPPORTED",
            Self::Error => "Error",
            Self::ErrorHard => "Hard error",
            Self::NotInstalled => "Not installed",
        })
    }
}

/// Result of an action.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Outcome {
    /// Execution status.
    pub execution: Execution,
    /// The agent's exit code, or an equivalent if no agent ran to completion.
    pub code: ExitCode,
    /// Reason in one line of at most [`REASON_MAX`] bytes; may be empty.
    pub reason: String,
    /// The agent's standard output, truncated to [`OUTPUT_MAX`] bytes.
    pub output: String,
    /// The last [`LOG_LINES_MAX`] lines that the agent has logged, oldest first, each cut like a
    /// reason. `status` shows them after a failure.
    pub log: Vec<String>,
    /// The parameters whose change needs a restart, if [`Operation::ReloadAgent`](super::Operation)
    /// applies all others. `None` if the agent can't reload.
    pub restart_parameters: Option<Vec<String>>,
    /// How long the action took.
    pub took: Duration,
}

impl Outcome {
    /// Creates the outcome of an action that completed with `code`.
    #[must_use]
    pub fn done(code: ExitCode) -> Self {
        Self {
            execution: Execution::Done,
            code,
            reason: String::new(),
            output: String::new(),
            log: Vec::new(),
            restart_parameters: None,
            took: Duration::ZERO,
        }
    }

    /// Creates the outcome of an action that didn't end with the agent's own exit code.
    #[must_use]
    pub fn failed(execution: Execution, code: ExitCode, reason: &str) -> Self {
        Self {
            execution,
            ..Self::done(code).because(reason)
        }
    }

    /// Returns true if this outcome of a start or a monitor means that the resource is running.
    #[must_use]
    pub fn runs(&self) -> bool {
        let runs = matches!(
            self.code,
            ExitCode::Ok
                | ExitCode::RunningPromoted
                | ExitCode::Degraded
                | ExitCode::DegradedPromoted
        );
        self.execution.op_status() == 0 && runs
    }

    /// Sets the reason, cut to one line of [`REASON_MAX`] bytes, without colours and control
    /// characters.
    #[must_use]
    pub fn because(mut self, reason: &str) -> Self {
        self.reason = one_line(reason);
        self
    }
}

/// Returns the first line of a text, cut to [`REASON_MAX`] bytes, without colours and control
/// characters.
#[must_use]
pub fn one_line(text: &str) -> String {
    let plain = strip_control(text);
    let line = plain.trim().lines().next().unwrap_or_default();
    String::from(&line[..line.floor_char_boundary(REASON_MAX)])
}

/// Removes terminal escape sequences, Unicode direction overrides, and control characters, which
/// XML can't contain.
fn strip_control(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        if c == '\u{1b}' && chars.next_if_eq(&'[').is_some() {
            // Skip the parameters of the escape sequence, up to the letter that ends it.
            chars.by_ref().find(|c| matches!(c, '@'..='~'));
        } else if c == '\n'
            || !c.is_control() && !matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
        {
            plain.push(c);
        } else {
            plain.push(' ');
        }
    }
    plain
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.execution {
            Execution::Done => write!(f, "{}", self.code)?,
            other => write!(f, "{other} ({})", self.code)?,
        }
        if !self.reason.is_empty() {
            write!(f, ": {}", self.reason)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    #[test]
    fn exit_codes_round_trip() {
        for code in 0..=u8::MAX {
            assert_eq!(u8::from(ExitCode::from(code)), code);
        }
        assert_eq!(ExitCode::from(137).to_string(), "unknown exit status 137");
    }

    #[test]
    fn reason_is_one_bounded_line() {
        let outcome = Outcome::failed(Execution::TimedOut, ExitCode::Error, "first\nsecond\n");
        assert_eq!(outcome.to_string(), "Timed Out (error): first");
        let coloured =
            Outcome::done(ExitCode::Error).because("\u{1b}[1;31mbad\u{1b}[0m\tdisk\u{7}\r\n");
        assert_eq!(coloured.reason, "bad disk");
        let long = "ä".repeat(REASON_MAX);
        let cut = Outcome::done(ExitCode::Error).because(&long).reason;
        assert_eq!(cut.len(), REASON_MAX);
        assert_eq!(
            Outcome::done(ExitCode::NotRunning).to_string(),
            "not running"
        );
    }
}
