//! Errors and warnings about a configuration file, each with its location.
//!
//! Every stage of the parser adds its [`Diagnostic`]s to one `Report`, so that the user sees all
//! problems of a file at once.

use core::fmt;
use std::sync::Arc;

use crate::{CorosyncVersion, Span};

/// The severity of a diagnostic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Severity {
    /// Neither corosync 3.1.7 nor ringwright starts with this configuration.
    Error,
    /// The node starts, but something has no effect or an unexpected one.
    Warning,
    /// Useful information. Only reported by [rules](crate::lint::Rule).
    Info,
}

impl fmt::Display for Severity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Error => "error",
            Self::Warning => "warning",
            Self::Info => "info",
        })
    }
}

/// A diagnostic with location, describing what was found and what is allowed.
///
/// `Display` prints one line, `corosync.conf:12:5: error: …`; showing the source text is left to
/// the caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    /// The severity.
    pub severity: Severity,
    /// A stable identifier in kebab case, such as `unknown-key`.
    pub code: &'static str,
    /// The problem, and what is allowed instead.
    pub message: String,
    /// The name of the file, as given to the parser.
    pub file: Arc<str>,
    /// The location: the value if that is wrong, otherwise the key or section.
    pub span: Span,
    /// Suggestion for how to fix it.
    pub help: Option<String>,
    /// The first corosync version to which this diagnostic applies. Older versions accept some
    /// settings that 3.1.7 rejects or ignores.
    pub since: CorosyncVersion,
}

impl Diagnostic {
    /// Returns true if this prevents a node from starting.
    #[must_use]
    pub fn is_error(&self) -> bool {
        self.severity == Severity::Error
    }
}

impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            severity,
            message,
            file,
            span,
            ..
        } = self;
        write!(
            f,
            "{file}:{}:{}: {severity}: {message}",
            span.line, span.column
        )?;
        match &self.help {
            Some(help) => write!(f, " ({help})"),
            None => Ok(()),
        }
    }
}

/// Collects the diagnostics of a file while it is being read.
#[derive(Debug)]
pub(crate) struct Report {
    /// The name of the file, which is copied into each diagnostic.
    file: Arc<str>,
    /// The diagnostics so far, in the order in which they were reported.
    diagnostics: Vec<Diagnostic>,
}

impl Report {
    pub(crate) fn new(file: &str) -> Self {
        Self {
            file: file.into(),
            diagnostics: Vec::new(),
        }
    }

    pub(crate) fn error(
        &mut self,
        code: &'static str,
        span: Span,
        message: impl Into<String>,
    ) -> &mut Diagnostic {
        self.push(Severity::Error, code, span, message.into())
    }

    pub(crate) fn warn(
        &mut self,
        code: &'static str,
        span: Span,
        message: impl Into<String>,
    ) -> &mut Diagnostic {
        self.push(Severity::Warning, code, span, message.into())
    }

    fn push(
        &mut self,
        severity: Severity,
        code: &'static str,
        span: Span,
        message: String,
    ) -> &mut Diagnostic {
        let file = Arc::clone(&self.file);
        self.diagnostics.push(Diagnostic {
            severity,
            code,
            message,
            file,
            span,
            help: None,
            since: CorosyncVersion::FIRST,
        });
        self.diagnostics.last_mut().expect("just pushed")
    }

    /// Returns the diagnostics, ordered by location and then by severity.
    pub(crate) fn finish(mut self) -> Vec<Diagnostic> {
        self.diagnostics.sort_by_key(|d| (d.span.start, d.severity));
        self.diagnostics
    }
}

impl Diagnostic {
    pub(crate) fn help(&mut self, help: impl Into<String>) {
        self.help = Some(help.into());
    }

    pub(crate) fn since(&mut self, version: CorosyncVersion) -> &mut Self {
        self.since = version;
        self
    }
}
