//! Converts the way in which an agent's process ended to the `Outcome` that the resource manager
//! gets.
//!
//! OCF agents, init scripts and fence agents share this; each supplies its own meaning of exit
//! statuses.

use std::io::ErrorKind;
use std::path::Path;
use std::time::Duration;

use ringwright_node::unstable::manager::resource::{Execution, ExitCode, Operation, Outcome};

use super::environment::REASON_PREFIX;
use super::process::{ProcessResult, Termination};

/// Converts the result of the program at `path` to an outcome; `code` interprets its exit status.
pub(crate) fn outcome(
    finished: ProcessResult,
    path: &Path,
    limit: Duration,
    code: impl Fn(u8) -> ExitCode,
) -> Outcome {
    let outcome = match finished.termination {
        Termination::Exited(status) => {
            Outcome::done(code(status)).because(reason(&finished.stderr))
        }
        Termination::Signalled(signal) => {
            let reason = format!("killed by signal {signal}");
            Outcome::failed(Execution::Error, ExitCode::Error, &reason)
        }
        Termination::TimedOut => {
            // Part of the timeout is spent before the program starts, so `limit` is an odd number.
            // Round it to 10 ms for the message.
            let limit = Duration::from_secs_f64((limit.as_secs_f64() * 100.0).round() / 100.0);
            let reason = format!("killed after {limit:?}");
            Outcome::failed(Execution::TimedOut, ExitCode::Error, &reason)
        }
        Termination::NotStarted(error) => {
            let reason = format!("{}: {error}", path.display());
            let (execution, code) = match error.kind() {
                // For a script, its interpreter may also be the missing file.
                ErrorKind::NotFound | ErrorKind::NotADirectory => {
                    (Execution::NotInstalled, ExitCode::NotInstalled)
                }
                ErrorKind::PermissionDenied => (Execution::Error, ExitCode::InsufficientPrivileges),
                _ => (Execution::Error, ExitCode::Error),
            };
            Outcome::failed(execution, code, &reason)
        }
    };
    Outcome {
        output: finished.stdout,
        took: finished.took,
        ..outcome
    }
}

/// Returns the outcome for an operation that a class of agents doesn't support.
pub(crate) fn not_supported(operation: Operation, class: &str) -> Outcome {
    let reason = format!("{class} does not support {operation}");
    Outcome::failed(Execution::NotSupported, ExitCode::Unimplemented, &reason)
}

/// Returns the last reason that an agent gave on its standard error.
fn reason(stderr: &str) -> &str {
    let reasons = stderr.rsplit_once(REASON_PREFIX);
    reasons.map(|(_, last)| last).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_exit_reason_wins() {
        let stderr = "noise\nocf-exit-reason:first\nocf-exit-reason:second one\nmore\n";
        let outcome = Outcome::done(ExitCode::Error).because(reason(stderr));
        assert_eq!(outcome.reason, "second one");
        assert_eq!(reason("noise\n"), "");
    }
}
