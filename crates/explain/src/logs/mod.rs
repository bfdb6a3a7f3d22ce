//! This crate parses the evidence that users give to `ringwright explain`: logs, and the output of
//! corosync's and Pacemaker's tools. It finds out what happened; the crate `ringwright-explain`
//! then looks for the cause.
//!
//! The evidence passes through these stages:
//!
//! 1. [`read`] opens files, directories and archives, and [`input`] recognises the lines in them.
//! 2. [`host`] groups the lines by the host that they are about, and corrects differences between
//!    the hosts' clocks.
//! 3. [`case`] combines all hosts, and determines which nodes were lost.
//! 4. [`incident`] divides a long log into separate incidents.
//! 5. [`symptom`] establishes what is wrong at the end of the evidence.
//!
//! For the report, [`facts`] lists the lines that an answer rests on, and [`story`] tells what came
//! before and after, with the help of the dictionary of log lines in [`known`].

#![expect(
    missing_docs,
    reason = "only `explain` uses it; names that say all have no comment"
)]

pub mod case;
pub mod event;
pub mod facts;
mod files;
pub mod firewall;
pub mod host;
pub mod incident;
pub mod input;
pub mod known;
pub mod line;
mod losses;
mod merge;
mod names;
pub mod notes;
mod paste;
mod service;
mod signs;
pub mod stalls;
pub mod state;
pub mod story;
mod stream;
pub mod symptom;
pub mod time;
pub mod tools;
pub mod untrusted;

use std::path::PathBuf;

use ringwright_conf::term::{Failure, File, unusable};

pub use facts::Facts;
use files::Configuration;
pub use input::Input;

/// Reads logs, outputs, directories and archives. Returns the corosync.conf files among them
/// separately.
pub fn read(paths: &[PathBuf]) -> Result<(Input, Vec<File>), Failure> {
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
    let mut all = ringwright_conf::term::read(&here)?;
    all.append(&mut files);
    Ok((input, all))
}
