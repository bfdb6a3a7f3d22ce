//! [`Failure`], the error with which a command ends. Any error converts to it with `?`, and
//! [`run`](crate::term::run) prints it and exits with its status.

use std::error::Error;
use std::fmt::{self, Display};
use std::io;
use std::process::ExitCode;

/// The exit status for a configuration with which no node would start. corosync uses the same.
pub const CONFIG_REFUSED: u8 = 8;

/// An error message and an exit status.
#[derive(Debug)]
pub struct Failure {
    /// The exit status of the process.
    status: u8,
    /// The message for standard error; empty to exit silently.
    message: String,
}

impl Failure {
    /// Creates an error with exit status 1.
    pub fn new(message: impl Display) -> Self {
        Self::with_status(1, message)
    }

    /// Creates an error with an exit status.
    pub fn with_status(status: u8, message: impl Display) -> Self {
        Self {
            status,
            message: message.to_string(),
        }
    }

    /// The exit status.
    pub fn status(&self) -> u8 {
        self.status
    }

    /// Prefixes the message with the action that failed.
    #[must_use]
    pub fn while_doing(self, what: &str) -> Self {
        Self {
            message: format!("{what}: {}", self.message),
            ..self
        }
    }

    /// Prints the message on standard error, unless it is empty, and returns the exit status.
    pub fn report(self) -> ExitCode {
        if !self.message.is_empty() {
            anstream::eprintln!("ringwright: {}", self.message);
        }
        ExitCode::from(self.status)
    }
}

impl Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

/// If the reader closed our standard output (`| head`), exit silently with success.
impl<E: Error + 'static> From<E> for Failure {
    fn from(error: E) -> Self {
        match (&error as &dyn Error).downcast_ref().map(io::Error::kind) {
            Some(io::ErrorKind::BrokenPipe) => Self::with_status(0, ""),
            _ => Self::new(error),
        }
    }
}
