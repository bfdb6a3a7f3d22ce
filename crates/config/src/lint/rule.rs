//! Rules and their findings.

use super::cluster::Cluster;
use super::fix::Fix;
use crate::{Severity, Span};

/// A lint rule with its description, check and fix.
#[derive(Debug)]
pub struct Rule {
    /// A stable name in kebab case.
    pub name: &'static str,
    /// Severity of its findings. [`Severity::Error`] also applies to problems that keep a node out, stop the cluster, or allow a
    /// split into two quorate sides.
    pub severity: Severity,
    /// The corosync versions concerned, in plain text.
    pub concerns: &'static str,
    /// Short description of what it finds.
    pub summary: &'static str,
    /// Why it matters.
    pub explanation: &'static str,
    /// Short description of the fix: what to write instead.
    pub remedy: &'static str,
    pub(super) check: Check,
    pub(super) fix: Option<Fix>,
}

/// Source of a rule's findings.
#[derive(Clone, Copy, Debug)]
pub(super) enum Check {
    /// The parser, with a code equal to the rule's name.
    Parser,
    /// The rule itself.
    Cluster(fn(&Cluster, &mut Findings)),
}

impl Rule {
    /// Returns true if [`fix`](super::fix()) can correct its findings.
    #[must_use]
    pub fn is_fixable(&self) -> bool {
        self.fix.is_some()
    }
}

/// A finding of a rule.
#[derive(Clone, Debug)]
pub struct Finding {
    /// The rule, with its severity, explanation and general remedy.
    pub rule: &'static Rule,
    /// Description of the problem.
    pub message: String,
    /// At least one location, the most relevant first. With several files, one for each side.
    pub places: Vec<Label>,
    /// Specific remedy, if it is more precise than [`Rule::remedy`].
    pub help: Option<String>,
}

/// A location in one of the files of a [`Cluster`](super::Cluster).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Label {
    /// Index of the file.
    pub file: usize,
    /// Location in the file.
    pub span: Span,
    /// Description of this location; empty if the message is sufficient.
    pub text: String,
}

impl Finding {
    /// Returns the first location.
    ///
    /// # Panics
    /// If `places` is empty.
    #[must_use]
    pub fn place(&self) -> &Label {
        &self.places[0]
    }

    /// Sets the text at the first location.
    pub(super) fn label(&mut self, text: impl Into<String>) -> &mut Self {
        self.places[0].text = text.into();
        self
    }

    pub(super) fn label_at(
        &mut self,
        file: usize,
        span: Span,
        text: impl Into<String>,
    ) -> &mut Self {
        let text = text.into();
        self.places.push(Label { file, span, text });
        self
    }

    pub(super) fn help(&mut self, help: impl Into<String>) -> &mut Self {
        self.help = Some(help.into());
        self
    }
}

/// Collects the findings of one rule.
#[derive(Debug)]
pub(super) struct Findings {
    rule: &'static Rule,
    findings: Vec<Finding>,
}

impl Findings {
    pub(super) fn new(rule: &'static Rule) -> Self {
        Self {
            rule,
            findings: Vec::new(),
        }
    }

    pub(super) fn rule(&self) -> &'static Rule {
        self.rule
    }

    pub(super) fn at(
        &mut self,
        file: usize,
        span: Span,
        message: impl Into<String>,
    ) -> &mut Finding {
        self.findings.push(Finding {
            rule: self.rule,
            message: message.into(),
            places: vec![Label {
                file,
                span,
                text: String::new(),
            }],
            help: None,
        });
        self.findings.last_mut().expect("just pushed")
    }

    pub(super) fn finish(self) -> Vec<Finding> {
        self.findings
    }
}
