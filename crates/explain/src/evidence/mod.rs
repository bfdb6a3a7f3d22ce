//! Evaluates a packet capture or a node's journal: it extracts facts, and then gives a verdict on
//! each known cause.
//!
//! The modules `capture` and `journal` convert their input to the common form in `traffic`, from
//! which `rings` reconstructs the rings and who heard whom. They add facts about links, addresses
//! and configuration files. The module `judge` then applies each cause's test to the facts. The
//! result is an [`Evidence`], which the report prints.

mod capture;
pub(crate) mod fact;
mod files;
mod hosts;
mod journal;
pub(crate) mod judge;
mod links;
mod rings;
mod show;
#[cfg(test)]
mod tests;
mod traffic;
pub(crate) mod verdict;

use std::path::{Path, PathBuf};

use ringwright_conf::lint::ClusterConfigs;
use ringwright_conf::term::Failure;
use ringwright_node::unstable::knet::Key;

use crate::cause::Cause;
use fact::Facts;
use judge::Judge;
use verdict::Verdict;

pub(crate) use verdict::Finding;

/// The facts, and the verdicts derived from them.
#[derive(Debug)]
pub(crate) struct Evidence {
    /// What was observed.
    facts: Facts,
    /// A verdict for each cause that this kind of evidence can speak to, by letter.
    verdicts: Vec<Verdict>,
}

/// Evaluates a capture. `key` decrypts knet traffic, and comes with the path of its file. `cluster`
/// contains one file shared by all nodes, a file for each node, or none.
pub(crate) fn of_capture(
    path: &Path,
    key: Option<&(PathBuf, Key)>,
    cluster: &ClusterConfigs,
    judges: &[(&'static Cause, Judge)],
) -> Result<Evidence, Failure> {
    Ok(Evidence::new(capture::facts(path, key, cluster)?, judges))
}

/// Evaluates a node's journal; `files` are its parts.
pub(crate) fn of_journal(
    files: &[PathBuf],
    cluster: &ClusterConfigs,
    judges: &[(&'static Cause, Judge)],
) -> Result<Evidence, Failure> {
    Ok(Evidence::new(journal::facts(files, cluster)?, judges))
}

impl Evidence {
    /// Returns the supported causes, each with the name of a node that is outside the ring and the
    /// first reason.
    pub(crate) fn supported_with_reasons(&self) -> Vec<(&'static Cause, Option<String>, String)> {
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
            let at = reason.at.map_or_else(String::new, |at| format!(" ({at})"));
            Some((
                verdict.cause,
                outside.clone(),
                format!("{}{at}.", reason.text),
            ))
        });
        reasons.collect()
    }

    /// Returns the causes with this finding.
    pub(crate) fn causes(&self, finding: Finding) -> Vec<&'static Cause> {
        let such = self.verdicts.iter().filter(|it| it.finding == finding);
        such.map(|it| it.cause).collect()
    }

    fn new(facts: Facts, judges: &[(&'static Cause, Judge)]) -> Self {
        let verdicts = judge::judge(&facts, judges);
        Self { facts, verdicts }
    }
}
