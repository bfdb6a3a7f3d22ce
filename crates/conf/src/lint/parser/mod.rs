//! Lint rules that wrap the parser's diagnostics, one rule per diagnostic code.
//!
//! These rules have no check of their own. They give each code a summary, an explanation, a remedy,
//! and sometimes an automatic fix.

mod ignored;
mod invalid;
mod syntax;

pub(super) use ignored::IGNORED;
pub(super) use invalid::INVALID;
pub(super) use syntax::SYNTAX;

use super::rule::{Check, Rule};
use crate::Severity;

/// Creates a rule for an error. All versions of corosync have the same grammar; the behaviour was
/// observed with 3.1.7.
const fn error_rule(
    name: &'static str,
    summary: &'static str,
    explanation: &'static str,
    remedy: &'static str,
) -> Rule {
    Rule {
        name,
        severity: Severity::Error,
        concerns: "every version; corosync 3 does not start with it",
        summary,
        explanation,
        remedy,
        check: Check::Parser,
        fix: None,
    }
}

impl Rule {
    /// Raises the rule's severity to an error. This is for parser warnings that keep one particular
    /// node from starting.
    const fn into_error(self) -> Self {
        Self {
            severity: Severity::Error,
            ..self
        }
    }

    /// Marks the rule as applying to corosync 3 only.
    const fn corosync_3_only(self) -> Self {
        Self {
            concerns: "corosync 3, which does not start with it",
            ..self
        }
    }
}

/// Creates a rule for a warning.
const fn warning_rule(
    name: &'static str,
    summary: &'static str,
    explanation: &'static str,
    remedy: &'static str,
) -> Rule {
    Rule {
        severity: Severity::Warning,
        concerns: "every version; corosync 3 starts anyway",
        ..error_rule(name, summary, explanation, remedy)
    }
}
