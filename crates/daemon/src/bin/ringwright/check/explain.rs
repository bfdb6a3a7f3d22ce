//! Prints the documentation of the rules for corosync.conf: one rule for
//! `ringwright check --explain`, or all for `--list`.

use std::io::{self, Write};

use anstyle::Style;
use ringwright_conf::lint::{RULES, Rule};
use ringwright_conf::term::{colour, width, wrapped};

use super::draw::WIDTH;

const BOLD: Style = Style::new().bold();

/// Prints the full description of a rule.
pub(crate) fn explain(rule: &Rule) -> io::Result<()> {
    let mut out = anstream::stdout().lock();
    let width = width(WIDTH);
    let (severity, colour) = (rule.severity, colour(rule.severity));
    writeln!(
        out,
        "{colour}{severity}[{}]{colour:#}{BOLD}: {}{BOLD:#}\n",
        rule.name, rule.summary
    )?;
    writeln!(out, "{}\n", wrapped(rule.explanation, width))?;
    let fix = if rule.is_fixable() {
        "yes"
    } else {
        "no, it needs a decision"
    };
    for (name, text) in [
        ("Remedy", rule.remedy),
        ("Concerns", rule.concerns),
        ("--fix", fix),
    ] {
        let text = wrapped(text, width - 10).replace('\n', "\n          ");
        writeln!(out, "{BOLD}{name:<10}{BOLD:#}{text}")?;
    }
    Ok(())
}

/// Lists all rules, one per line.
pub(crate) fn list() -> io::Result<()> {
    let mut out = anstream::stdout().lock();
    for rule in RULES.iter().copied().flatten() {
        let (severity, colour) = (rule.severity.to_string(), colour(rule.severity));
        let fix = if rule.is_fixable() { "fix" } else { "" };
        let (name, summary) = (rule.name, rule.summary);
        writeln!(
            out,
            "{BOLD}{name:<23}{BOLD:#} {colour}{severity:<7}{colour:#} {fix:<3} {summary}"
        )?;
    }
    Ok(())
}
