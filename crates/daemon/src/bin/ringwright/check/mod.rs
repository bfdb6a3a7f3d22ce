//! The work behind `ringwright check`: checks corosync.conf files, and reports the findings.
//!
//! The rules themselves are in `ringwright_conf::lint`. This module runs them, and the submodules
//! print the findings (as lines, drawn below the source, as JSON or as SARIF) or correct them
//! (`fix`). `k3s` is a separate check for the files of k3s.

mod draw;
mod explain;
mod fix;
mod host;
mod json;
mod k3s;
mod line;
mod sarif;
mod settings;
mod unsupported;

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::process::ExitCode;

use ringwright_conf::lint::{self, ClusterConfigs, CorosyncVersion, Edit, Finding, Fixed, lint};
use ringwright_conf::term::{Failure, File, Outcome, UNUSABLE, cluster, sanitized, unusable};
use ringwright_conf::{Document, LineKind, Severity};

pub(crate) use explain::{explain, list};
pub(crate) use fix::fix;
pub(crate) use json::json;
pub(crate) use k3s::k3s;
pub(crate) use line::text;
pub(crate) use sarif::sarif;

/// Options of a check.
#[derive(Debug)]
pub(crate) struct Options {
    /// True if the files belong to this machine, so that its name, addresses and key files are
    /// checked too.
    pub(crate) local: bool,
    /// Rules to skip.
    pub(crate) allow: Vec<String>,
    /// The corosync version that the files are for.
    pub(crate) version: Option<CorosyncVersion>,
    /// The lowest severity that makes the check fail.
    pub(crate) deny: Severity,
    /// True to draw each finding below its source line, with an explanation.
    pub(crate) verbose: bool,
}

/// The files and their findings.
#[derive(Debug)]
pub(crate) struct CheckedFiles {
    /// The parsed files.
    cluster: ClusterConfigs,
    /// What the rules have found, sorted by severity with errors first.
    findings: Vec<Finding>,
    /// The findings that `--fix` can correct, each as the index of a file and the name of a rule.
    fixable: BTreeSet<(usize, &'static str)>,
    /// Options that corosync accepts and ringwright doesn't support.
    unsupported: Vec<unsupported::Unsupported>,
    /// True to draw each finding below its source line, with an explanation.
    verbose: bool,
}

/// Checks all rules and shows the findings.
pub(crate) fn report(
    options: &Options,
    files: &[File],
    show: fn(&mut dyn Write, &CheckedFiles) -> io::Result<()>,
) -> Outcome {
    let found = run(options, files)?;
    let mut out = io::BufWriter::new(anstream::stdout().lock());
    show(&mut out, &found)?;
    out.flush()?;
    Ok(status(options, &found))
}

/// Loads the files for the requested version, and the state of this machine if they belong to it.
fn load(options: &Options, files: &[File]) -> Result<ClusterConfigs, Failure> {
    if let Some(other) = files.iter().find(|file| !looks_like_conf(file)) {
        let reason =
            "not a corosync.conf; `ringwright explain` reads logs, `check --k3s` the files of k3s";
        return Err(unusable(&other.name, reason));
    }
    let mut cluster = cluster(files);
    if let Some(version) = options.version {
        cluster = cluster.for_version(version);
    }
    if options.local {
        let host =
            host::local_host(&cluster).map_err(|error| Failure::with_status(UNUSABLE, error))?;
        let keys = host::keys(&cluster);
        cluster = cluster
            .with_names(host::addresses_of)
            .with_keys(keys)
            .on_host(host);
    }
    Ok(cluster)
}

/// Returns false if a file is evidently no corosync.conf: it has none of corosync's sections, or
/// more invalid lines than valid ones.
fn looks_like_conf(file: &File) -> bool {
    // Ignore the NUL bytes of UTF-16.
    let bytes: Vec<u8> = file
        .bytes
        .iter()
        .copied()
        .filter(|byte| *byte != 0)
        .collect();
    let (document, _) = Document::parse(&file.name, bytes);
    let (mut good, mut bad, mut has_section) = (0_usize, 0_usize, false);
    for line in document.lines() {
        let text = document.text(line.span);
        let text = text.trim();
        if text.is_empty() || text.starts_with('#') {
            continue;
        }
        let first = text.split([' ', '\t', '{', '.']).next().unwrap_or(text);
        has_section |= ringwright_conf::is_section(first);
        // `key = value` is a frequent mistake in a real corosync.conf, so it doesn't count against
        // the file.
        let is_pair = text
            .split_once('=')
            .is_some_and(|(key, _)| !key.trim().contains(' '));
        if line.kind == LineKind::Invalid && !is_pair {
            bad += 1;
        } else {
            good += 1;
        }
    }
    good + bad == 0 || has_section && bad <= good
}

/// Runs the enabled rules on the files, and finds out which findings can be fixed.
fn run(options: &Options, files: &[File]) -> Result<CheckedFiles, Failure> {
    let cluster = load(options, files)?;
    let mut findings = lint(&cluster);
    findings.retain(|found| options.is_enabled(found.rule.name));
    let mut fixable = BTreeSet::new();
    for (index, file) in files.iter().enumerate() {
        let fixed = apply_fixes(options, &cluster, index, file);
        fixable.extend(fixed.findings.iter().map(|found| (index, found.rule.name)));
    }
    Ok(CheckedFiles {
        unsupported: unsupported::unsupported(&cluster, options.version),
        cluster,
        findings,
        fixable,
        verbose: options.verbose,
    })
}

/// Applies the fixes that the options allow to a file.
fn apply_fixes(options: &Options, cluster: &ClusterConfigs, index: usize, file: &File) -> Fixed {
    let key = cluster.key_file(index);
    lint::fix(&file.name, &file.bytes, key, |rule| {
        options.is_enabled(rule.name)
    })
}

/// Returns the exit status: 1 if a finding is at least as severe as `--deny`, else 0.
fn status(options: &Options, found: &CheckedFiles) -> ExitCode {
    let denied = |finding: &Finding| finding.rule.severity <= options.deny;
    ExitCode::from(u8::from(found.findings.iter().any(denied)))
}

impl Options {
    fn is_enabled(&self, rule: &str) -> bool {
        !self.allow.iter().any(|allowed| allowed == rule)
    }
}

impl CheckedFiles {
    /// Returns the edits that fix a finding in its first file; empty if it can't be fixed
    /// automatically.
    fn edits(&self, finding: &Finding) -> Vec<Edit> {
        let file = finding.place().file;
        if self.fixable.contains(&(file, finding.rule.name)) {
            finding.edits(&self.cluster.files()[file])
        } else {
            Vec::new()
        }
    }

    fn is_fixable(&self, finding: &Finding) -> bool {
        !self.edits(finding).is_empty()
    }

    /// Returns the name of the file with this index.
    fn name(&self, file: usize) -> &str {
        self.cluster.files()[file].document.name()
    }
}

fn count<'a>(findings: impl IntoIterator<Item = &'a Finding>, severity: Severity) -> usize {
    let findings = findings.into_iter();
    findings
        .filter(|found| found.rule.severity == severity)
        .count()
}
