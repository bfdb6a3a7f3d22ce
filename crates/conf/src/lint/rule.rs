//! The types that all lint rules share: a [`Rule`] describes a kind of problem, and a [`Finding`]
//! is one occurrence of it, with its locations in the files.

use super::cluster::ClusterConfigs;
use super::fix::Fix;
use crate::{Severity, Span};

/// A lint rule with its description, check and fix.
#[derive(Debug)]
pub struct Rule {
    /// A stable name in kebab case.
    pub name: &'static str,
    /// The severity of the rule's findings. A rule is an [`Error`](Severity::Error) not only if a
    /// node doesn't start, but also if the problem keeps a node out of the cluster, stops the
    /// cluster, or allows two quorate partitions.
    pub severity: Severity,
    /// The corosync versions to which the rule applies, as text for the user.
    pub concerns: &'static str,
    /// A short description of what the rule finds.
    pub summary: &'static str,
    /// Why the problem matters.
    pub explanation: &'static str,
    /// Short description of the fix: what to write instead.
    pub remedy: &'static str,
    /// How the rule's findings are produced.
    pub(super) check: Check,
    /// The automatic fix, if there is a safe one.
    pub(super) fix: Option<Fix>,
}

/// Source of a rule's findings.
#[derive(Clone, Copy, Debug)]
pub(super) enum Check {
    /// The findings are the parser's diagnostics whose code equals the rule's name.
    Parser,
    /// The findings are produced by this function.
    Cluster(fn(&ClusterConfigs, &mut Findings)),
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
    /// The locations, of which there is at least one; the most relevant comes first. If files
    /// differ, each value has a location.
    pub places: Vec<Label>,
    /// Specific remedy, if it is more precise than [`Rule::remedy`].
    pub help: Option<String>,
}

/// A location in one of the files of a [`ClusterConfigs`](super::ClusterConfigs).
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

    /// Adds another location to the finding.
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
    /// The rule that is being checked.
    rule: &'static Rule,
    /// The findings so far.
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

    /// Adds a finding at this location, and returns it so that the caller can add labels and help.
    pub(super) fn add_at(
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
