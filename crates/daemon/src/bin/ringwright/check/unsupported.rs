//! Finds settings that corosync accepts, but that ringwright refuses or ignores.
//!
//! `ringwright check` lists them after the findings, so that an operator knows of them before
//! replacing corosync.

use ringwright_conf::Parsed;
use ringwright_conf::lint::{ClusterConfigs, CorosyncVersion};
use ringwright_runtime::from_conf;

/// A reason why a ringwright node doesn't start with a file, or behaves differently from corosync.
#[derive(Debug)]
pub(super) struct Unsupported {
    /// Index of the file.
    pub(super) file: usize,
    /// The reason as part of a sentence, with the key.
    pub(super) reason: String,
    /// False if the node runs, and only ignores a key.
    pub(super) is_refused: bool,
}

/// Returns the reasons for all files that corosync accepts, in the order of the files.
pub(super) fn unsupported(
    cluster: &ClusterConfigs,
    version: Option<CorosyncVersion>,
) -> Vec<Unsupported> {
    let is_accepted = |parsed: &Parsed| {
        let applies = |since| version.is_none_or(|version| since <= version);
        let mut errors = parsed.diagnostics.iter().filter(|found| found.is_error());
        errors.all(|found| !applies(found.since))
    };
    let files = cluster.files().iter().enumerate();
    let reasons = files
        .filter(|(_, parsed)| is_accepted(parsed))
        .flat_map(|(file, parsed)| {
            let errors = from_conf::unsupported(&parsed.config).into_iter();
            let reasons = errors.map(|error| (error.to_string(), true));
            let ignored = parsed
                .config
                .ignored_keys()
                .into_iter()
                .map(|line| (line, false));
            reasons
                .chain(ignored)
                .map(move |(reason, is_refused)| Unsupported {
                    file,
                    reason,
                    is_refused,
                })
        });
    reasons.collect()
}
