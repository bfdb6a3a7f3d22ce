//! Reads logs and the output of corosync's and Pacemaker's tools.
//!
//! ```text
//! files ─ input ─ host ─ case
//! ```
//!
//! [`input`] recognises lines in any file; [`host`] groups them by host, [`names`] removes names shared by several hosts, and [`merge`]
//! corrects clocks;
//! [`case`] determines which nodes were lost; and [`facts`] lists what answers rest on.

pub(crate) mod cache;
pub(crate) mod case;
pub(crate) mod event;
pub(crate) mod facts;
pub(crate) mod host;
pub(crate) mod input;
pub(crate) mod line;
pub(crate) mod merge;
pub(crate) mod names;
pub(crate) mod paste;
pub(crate) mod qdevice;
pub(crate) mod service;
pub(crate) mod signs;
#[cfg(test)]
mod tests;
pub(crate) mod time;
pub(crate) mod tools;

use std::path::PathBuf;

use ringwright_term::{Failure, File, unusable};

pub(crate) use facts::Facts;
use input::Configuration;
pub(crate) use input::Input;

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
    let mut all = ringwright_term::read(&here)?;
    all.append(&mut files);
    Ok((input, all))
}
