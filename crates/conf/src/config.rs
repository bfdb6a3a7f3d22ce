//! The entry point [`parse`], and its result: the complete, typed configuration of a node.
//!
//! Parsing has four steps: split the text into a [`Document`], store its keys in a [`Cmap`], read
//! the [`Config`] from that map, and run the checks that corosync makes at startup.

use std::fmt;
use std::sync::Arc;

use crate::diagnostic::Report;
use crate::{
    Cmap, CorosyncVersion, Diagnostic, Document, Logging, Node, Quorum, Scheduling, Span, Totem,
};
use crate::{checks, nodelist, store, unknown};

/// The contents of corosync.conf, with defaults for missing keys.
///
/// To find where a key is in the file, pass its [`Cmap`] path to [`Config::span_of`].
///
/// # Examples
///
/// ```
/// let text = "totem {\nversion: 2\ntoken: 5000\n}\nnodelist {\nnode {\nnodeid: 1\nring0_addr: 10.0.0.1\n}\n}\n";
/// let config = ringwright_conf::parse("corosync.conf", text).accepted()?;
/// assert_eq!(config.totem.timing.token().as_millis(), 5000);
/// assert_eq!(config.span_of("totem.token").line, 3);
/// # Ok::<(), ringwright_conf::InvalidConfig>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// The file name.
    pub file: Arc<str>,
    /// The section `totem`.
    pub totem: Totem,
    /// The nodes of the section `nodelist`, in the order of the file.
    pub nodes: Vec<Node>,
    /// The section `quorum`.
    pub quorum: Quorum,
    /// The section `logging`.
    pub logging: Logging,
    /// `system.state_dir`: directory for the stored ring id. Default `/var/lib/corosync`.
    pub state_dir: String,
    /// `system.sched_rr` and `system.priority`.
    pub scheduling: Scheduling,
    /// All keys as stored by corosync, including unused ones.
    pub cmap: Cmap,
}

/// The result of parsing a file, with or without errors.
#[derive(Clone, Debug)]
pub struct Parsed {
    /// The text, preserved losslessly.
    pub document: Document,
    /// The configuration as far as it could be parsed; only reliable if there are no errors.
    pub config: Config,
    /// All diagnostics, ordered by location.
    pub diagnostics: Vec<Diagnostic>,
}

/// Error for a file with which corosync would not start.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct InvalidConfig {
    /// All diagnostics, including warnings, ordered by location.
    pub diagnostics: Vec<Diagnostic>,
}

/// Parses a corosync.conf; `name` is the file name used in diagnostics.
///
/// Names are resolved later by [`Config::resolve`]; key and log files are not opened.
#[must_use]
pub fn parse(name: &str, bytes: impl Into<Vec<u8>>) -> Parsed {
    let mut report = Report::new(name);
    let document = Document::read(name, bytes.into(), &mut report);
    let cmap = store::store(&document, &mut report);
    let config = Config::read(name, cmap);
    // With unbalanced braces, keys end up in the wrong sections, and further diagnostics would be
    // noise.
    if document.is_balanced() {
        unknown::check(&document, &mut report);
        checks::run(&config, &mut report);
    }
    Parsed {
        document,
        config,
        diagnostics: report.finish(),
    }
}

impl Parsed {
    /// Returns the configuration if the file has no errors. Warnings are discarded.
    ///
    /// # Errors
    ///
    /// Fails with all diagnostics if at least one of them is an error.
    pub fn accepted(self) -> Result<Config, InvalidConfig> {
        if self.diagnostics.iter().any(Diagnostic::is_error) {
            Err(InvalidConfig {
                diagnostics: self.diagnostics,
            })
        } else {
            Ok(self.config)
        }
    }

    /// Returns the configuration if the given version of corosync would accept the file.
    ///
    /// # Errors
    ///
    /// Fails if at least one error applies to that version. Diagnostics that only apply to later
    /// versions are left out.
    pub fn accepted_by(mut self, version: CorosyncVersion) -> Result<Config, InvalidConfig> {
        self.diagnostics.retain(|found| found.since <= version);
        self.accepted()
    }

    /// Returns the diagnostics that do not prevent a node from starting.
    pub fn warnings(&self) -> impl Iterator<Item = &Diagnostic> {
        self.diagnostics.iter().filter(|found| !found.is_error())
    }
}

impl fmt::Display for InvalidConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (i, found) in self.diagnostics.iter().enumerate() {
            let newline = if i == 0 { "" } else { "\n" };
            write!(f, "{newline}{found}")?;
        }
        Ok(())
    }
}

impl Config {
    /// Builds the typed configuration from the stored keys. Invalid values get their defaults; the
    /// checks report them separately.
    pub(crate) fn read(file: &str, cmap: Cmap) -> Self {
        let nodes = nodelist::read(&cmap);
        Self {
            file: file.into(),
            totem: Totem::read(&cmap, nodes.len()),
            quorum: Quorum::read(&cmap),
            logging: Logging::read(&cmap),
            state_dir: cmap
                .text("system.state_dir")
                .unwrap_or("/var/lib/corosync")
                .into(),
            scheduling: Scheduling::read(&cmap),
            nodes,
            cmap,
        }
        .with_numeric_addresses()
    }

    /// Returns the location of the value at this [`Cmap`] path, or of the section that would
    /// contain it.
    #[must_use]
    pub fn span_of(&self, path: &str) -> Span {
        self.cmap.span_of(path)
    }
}
