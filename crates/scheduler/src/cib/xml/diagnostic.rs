//! The errors and warnings that parsing a cluster information base produces, each with its position
//! in the file.

use alloc::string::String;
use core::fmt;

use super::{Place, Text};

/// The severity of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// The file can't be used.
    Error,
    /// Something has no effect, or not the expected one.
    Warning,
}

impl fmt::Display for Severity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Error => "error",
            Self::Warning => "warning",
        })
    }
}

/// A finding: the problem, what is allowed, and the position.
///
/// The `Display` output is one line, `cib.xml:12:5: error: …`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{file}:{place}: {severity}: {message}")]
pub struct Diagnostic {
    /// The severity.
    pub severity: Severity,
    /// The kind of finding, in kebab case, stable: `unknown-element`.
    pub code: &'static str,
    /// The problem and what is allowed.
    pub message: String,
    /// The file name given to the reader.
    pub file: Text,
    /// The position of the element or error.
    pub place: Place,
}

impl Diagnostic {
    pub(crate) fn error(
        file: &str,
        place: Place,
        code: &'static str,
        message: impl Into<String>,
    ) -> Self {
        Self {
            severity: Severity::Error,
            code,
            message: message.into(),
            file: Text::from(file),
            place,
        }
    }

    pub(crate) fn warning(
        file: &str,
        place: Place,
        code: &'static str,
        message: impl Into<String>,
    ) -> Self {
        Self {
            severity: Severity::Warning,
            ..Self::error(file, place, code, message)
        }
    }
}
