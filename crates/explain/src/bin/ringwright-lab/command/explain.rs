//! The options and help text of `ringwright explain`. The crate `ringwright-explain` does the work.

use std::path::PathBuf;

use clap::Args;
use ringwright_explain::{ExplainArgs, Implementations};

use super::Outcome;

/// Explain why a cluster splits or stops, from its logs, the output of its tools, or its
/// corosync.conf
///
/// The answer has five lines: the most likely cause, how to check it, what to do, how sure it is,
/// and why. Unless it is certain, the check tells the cause from the next best. It explains what is
/// wrong now, or else the latest incident.
///
/// Without files, it first gathers the evidence from all nodes, as `ringwright collect` does. That
/// gives the best answers.
///
/// Otherwise, give what you have, from one node or from all: corosync's log or journal, the output
/// of `corosync-quorumtool`, `corosync-cfgtool`, `corosync-cmapctl`, `crm_mon`, `pcs status` or
/// `pvecm status`, a directory, or the archive of `crm report` or `sos report`. Each is recognised
/// by itself, and one file may hold the output of several.
///
/// From a corosync.conf alone, the cluster is simulated under every class of fault that is known to
/// split clusters. Give one file, or those of all nodes: then each node uses its own, matched by
/// `bindnetaddr`, by file name, or by position. The same question always has the same answer. Given
/// files, the command doesn't resolve names or access any machine.
///
/// A symptom is one of alone=NODE, dead=NODE, apart, split-brain and no-quorum. NODE is a name, an
/// address or an id; a name such as master2 that no node has means the second node. Symptoms are
/// assumed to be intermittent, as they are in most splits that need an explanation; use --steady if
/// the symptom always occurs.
#[derive(Debug, Args)]
#[command(after_help = "\
Exit statuses:
  0  done
  1  the command line is wrong, or names an unknown node
  2  a file cannot be read, or describes no cluster
  8  a file is refused: no node would start with it

Examples:
  ringwright explain
  journalctl | ringwright explain -
  ringwright explain --at 'Dec 20 08:07' n1.journal n2.journal
  ringwright explain n1.log n2.log quorumtool.txt
  ringwright explain corosync.conf
  ringwright explain --symptom alone=master1 --as corosync-2.4.3 corosync.conf
  ringwright explain --symptom apart --as all --html why.html conf/
  ringwright explain --capture split.pcap corosync.conf
  ringwright explain --capture split.pcap --key /etc/corosync/authkey")]
#[expect(clippy::struct_excessive_bools, reason = "independent options")]
pub(crate) struct Explain {
    /// Logs, outputs, a capture, directories, archives, corosync.conf; `-` for standard input
    /// [default: collect from all nodes]
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Explain the incident nearest to this time, not the latest: `Dec 20 08:07`,
    /// `2026-12-20 08:07` or `08:07`
    #[arg(long, value_name = "TIME")]
    at: Option<String>,
    /// The observed symptom
    #[arg(long, value_name = "SYMPTOM")]
    symptom: Option<String>,
    /// The symptom always occurs, not only sometimes
    #[arg(long, requires = "symptom")]
    steady: bool,
    /// Implementation to simulate: corosync-2.3.3, corosync-2.4.3, corosync-3.1.7, ringwright, or
    /// all
    #[arg(long = "as", value_name = "PROGRAM", default_value = "corosync-3.1.7")]
    implementation: Implementations,
    /// Schedules per class of fault [default: 40 for up to three nodes, fewer for more nodes or if
    /// the outcome is certain]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    seeds: Option<u64>,
    /// Show every detail: facts, all causes, their shortest schedules, and the remedies with proof
    #[arg(short, long)]
    verbose: bool,
    /// List every warning in the logs, instead of counting them
    #[arg(long)]
    all: bool,
    /// Capture of the split in pcap or pcapng format: shows which causes it supports or rules out.
    /// With --symptom, those that it rules out are listed last
    #[arg(long, value_name = "FILE", conflicts_with = "journal")]
    capture: Option<PathBuf>,
    /// Key of the captured ring, if it is encrypted [default: `authkey` beside corosync.conf]
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,
    /// A node's journal of the split
    #[arg(long, value_name = "FILE")]
    journal: Option<PathBuf>,
    /// Print one JSON object
    #[arg(long)]
    json: bool,
    /// Write an HTML page with the full answer; with a corosync.conf, also a timeline for each
    /// cause
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
}

impl Explain {
    pub(crate) fn run(mut self) -> Outcome {
        if self.files.is_empty() && self.capture.is_none() && self.journal.is_none() {
            // The archive is kept, because the answer cites its files.
            let archive = std::env::temp_dir().join(ringwright_explain::collect::archive_name());
            ringwright_explain::collect::collect(
                &ringwright_explain::collect::Options::default(),
                &archive,
            )?;
            anstream::eprintln!();
            self.files.push(archive);
        }
        ringwright_explain::run(ExplainArgs {
            files: self.files,
            at: self.at,
            symptom: self.symptom,
            steady: self.steady,
            implementations: self.implementation,
            seeds: self.seeds,
            verbose: self.verbose,
            all: self.all,
            capture: self.capture,
            key: self.key,
            journal: self.journal,
            json: self.json,
            html: self.html,
        })
    }
}
