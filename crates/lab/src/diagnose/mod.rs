//! Finds the cause of a fault in logs and in the output of corosync's and Pacemaker's tools.
//!
//! ```text
//! files ─ input ─ host ─ case ─ rules ─ answers
//! ```
//!
//! [`input`] recognises lines in any file; [`host`] groups them by host, [`names`] removes names shared by several hosts, and [`merge`]
//! corrects clocks;
//! [`case`] determines which nodes were lost; each of the [`rules`] looks for one cause, and [`facts`] lists what they rest on.

mod cache;
mod case;
mod event;
mod facts;
mod host;
mod input;
mod line;
mod merge;
mod names;
mod paste;
mod qdevice;
mod rules;
mod service;
mod signs;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod tests_messages;
#[cfg(test)]
mod tests_misleading;
mod time;
mod tools;

use std::path::PathBuf;

use ringwright_command::{Failure, File, unusable};
use ringwright_config::lint::Cluster;

use crate::answer::Answer;
use case::Case;
pub(crate) use facts::Facts;
use input::Configuration;
pub(crate) use input::Input;

/// Returns the causes that logs and outputs show, the most likely one first, and the facts in them. There is no cause if nothing is
/// wrong. `cluster` holds the corosync.conf files, if there are any.
pub(crate) fn diagnose(input: Input, cluster: &Cluster) -> (Vec<Answer>, Facts) {
    let case = Case::new(input, cluster);
    (rules::answers(&case), Facts::new(&case))
}

#[cfg(test)]
fn answers(input: Input, cluster: &Cluster) -> Vec<Answer> {
    diagnose(input, cluster).0
}

/// Returns true if the answers explain how the nodelists of these files differ.
pub(crate) fn explains_nodelists(cluster: &Cluster) -> bool {
    let files = cluster.files().iter().map(|file| file.config.clone());
    rules::explains_nodelists(&files.collect::<Vec<_>>())
}

/// Reads logs, outputs, directories and archives. Returns the corosync.conf files among them separately.
pub(crate) fn read(paths: &[PathBuf]) -> Result<(Input, Vec<File>), Failure> {
    let (mut input, mut here, mut files) = (Input::default(), Vec::new(), Vec::new());
    for path in paths {
        let found = input
            .read(path)
            .map_err(|error| unusable(&path.display().to_string(), error))?;
        for configuration in found {
            match configuration {
                Configuration::Path(path) => here.push(path),
                Configuration::Content(path, bytes) => {
                    files.push(File::new(path.display().to_string(), bytes));
                }
            }
        }
    }
    let mut all = ringwright_command::read(&here)?;
    all.append(&mut files);
    Ok((input, all))
}
