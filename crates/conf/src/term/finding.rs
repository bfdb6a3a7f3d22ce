//! Formats a finding as `ringwright check` prints it.

use anstyle::{AnsiColor, Style};

use super::width::{width, wrapped};
use crate::Severity;
use crate::lint::Finding;

const BOLD: Style = Style::new().bold();

/// Returns the style in which a severity is printed.
#[must_use]
pub fn colour(severity: Severity) -> Style {
    let colour = match severity {
        Severity::Error => AnsiColor::BrightRed,
        Severity::Warning => AnsiColor::Yellow,
        Severity::Info => AnsiColor::BrightBlue,
    };
    colour.on_default().bold()
}

/// Replaces control characters, which could move the terminal's cursor.
#[must_use]
pub fn sanitized(text: &str) -> String {
    text.replace(char::is_control, "\u{fffd}")
}

/// Formats a finding in at most `columns`: its `places` and its problem, and below them the remedy
/// and the rule's name.
#[must_use]
pub fn finding(places: &str, finding: &Finding, columns: usize) -> String {
    let (rule, message) = (finding.rule, sanitized(&finding.message));
    let (severity, colour) = (rule.severity, colour(rule.severity));
    let remedy = sanitized(finding.help.as_deref().unwrap_or(rule.remedy));
    let lead = format!("{places}: {severity}: ");
    let columns = width(columns);
    let message = wrapped(&format!("{lead}{message}"), columns);
    let message = message.replace('\n', "\n  ");
    let head = match message.strip_prefix(&lead) {
        Some(message) => format!("{places}: {colour}{severity}{colour:#}: {BOLD}{message}{BOLD:#}"),
        None => message,
    };
    let remedy = wrapped(
        &format!("{remedy} [{}]", rule.name),
        columns.saturating_sub(4),
    );
    format!("{head}\n    {}", remedy.replace('\n', "\n    "))
}
