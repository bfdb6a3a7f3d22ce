//! Evaluates a capture or a journal of a split: first the facts, then a verdict on each known cause.
//!
//! ```text
//! capture ─┐                             ┌─ cause a … h ─┐
//!          ├─ traffic ─ rings ─ facts ───┤               ├─ Evidence
//! journal ─┘         configurations ─────┘               ┘
//! ```
//!
//! The causes are those in the documentation: an interface reconfigured under the daemon (A), two owners of an address (B),
//! packets lost on one path (C), a daemon that doesn't run because its address came late (D), different configurations or keys
//! (E), a pause (F), random loss (G), start order and shared addresses (H). [`judge`] is a pure function of the facts.

mod capture;
mod cause;
mod fact;
mod files;
mod hosts;
mod journal;
mod judge;
mod links;
mod rings;
mod show;
#[cfg(test)]
mod table;
mod traffic;

use std::path::{Path, PathBuf};

use cause::{Finding, Verdict};
use fact::Facts;
use ringwright_command::Failure;
use ringwright_config::lint::Cluster;
use ringwright_knet::Key;

/// The facts, and the verdicts derived from them.
#[derive(Debug)]
pub(crate) struct Evidence {
    facts: Facts,
    verdicts: Vec<Verdict>,
}

/// Evaluates a capture. `key` is that of a ring over knet, with its file; `cluster` contains the file shared by all nodes, each
/// node's own file, or none.
pub(crate) fn of_capture(
    path: &Path,
    key: Option<&(PathBuf, Key)>,
    cluster: &Cluster,
) -> Result<Evidence, Failure> {
    Ok(Evidence::new(capture::facts(path, key, cluster)?))
}

/// Evaluates a node's journal; `files` are its parts.
pub(crate) fn of_journal(files: &[PathBuf], cluster: &Cluster) -> Result<Evidence, Failure> {
    Ok(Evidence::new(journal::facts(files, cluster)?))
}

impl Evidence {
    /// Returns the letters of the supported causes.
    pub(crate) fn supported(&self) -> Vec<char> {
        self.letters(Finding::Supported)
    }

    /// Returns the supported causes: the letter, the node that is outside, and the first reason.
    pub(crate) fn supported_with_reasons(&self) -> Vec<(char, Option<String>, String)> {
        let outside = self.facts.seen.iter().find_map(|fact| match fact.kind {
            fact::FactKind::Outside { node, .. } => Some(self.facts.name(node)),
            _ => None,
        });
        let supported = self
            .verdicts
            .iter()
            .filter(|verdict| verdict.finding == Finding::Supported);
        let reasons = supported.filter_map(|verdict| {
            let reason = verdict.reasons.first()?;
            let letter = format!("{:?}", verdict.cause).chars().next()?;
            let at = reason.at.map_or_else(String::new, |at| format!(" ({at})"));
            Some((letter, outside.clone(), format!("{}{at}.", reason.text)))
        });
        reasons.collect()
    }

    /// Returns the letters of the causes that are ruled out.
    pub(crate) fn ruled_out(&self) -> Vec<char> {
        self.letters(Finding::RuledOut)
    }

    fn letters(&self, finding: Finding) -> Vec<char> {
        let such = self
            .verdicts
            .iter()
            .filter(|verdict| verdict.finding == finding);
        such.filter_map(|verdict| format!("{:?}", verdict.cause).chars().next())
            .collect()
    }

    fn new(facts: Facts) -> Self {
        let verdicts = judge::judge(&facts);
        Self { facts, verdicts }
    }
}
