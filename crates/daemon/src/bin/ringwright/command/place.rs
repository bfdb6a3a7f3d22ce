//! `ringwright place`: the options of the command that predicts and explains where resources run.
//! The work is done in `crate::place`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use ringwright_daemon::control::client::Control;
use ringwright_scheduler::Release;

use super::Outcome;
use crate::place::{self, Format, PlaceSettings, StatusChange};

/// Show where resources will run, the required actions and the reasons, like Pacemaker's scheduler
///
/// Takes cluster information bases as written by Pacemaker (`cibadmin --query`, pe-input-*.bz2).
/// Prints the current state of the cluster, the planned actions, each with the actions it depends
/// on, and the resulting state. Nothing is changed.
///
/// Without a file, it asks the running cluster of ringwright, like `ringwright cib show`.
///
/// A directory stands for the *.xml and *.xml.bz2 files in it. The options under "What if" change
/// the status first, like `crm_simulate`; they apply to every file, in the order of this list.
#[derive(Debug, Args)]
#[command(after_help = "\
Exit statuses:
  0  placed
  1  an event of \"What if\" is impossible, a resource is unknown, or the command line is invalid
  2  a file is unreadable, not a cluster information base, or uses unsupported features; other files are still placed

Examples:
  ringwright place cib.xml
  ringwright place --why ip                               the running cluster
  cibadmin --query | ringwright place -                   one of Pacemaker
  ringwright place --node-lost n1 cib.xml                 what happens if n1 vanishes
  ringwright place --fail ip@n1 --quorum no cib.xml
  ringwright place --why ip cib.xml                       each node's score and its reasons
  ringwright place --why ip --node n2 cib.xml             changes that would move it to n2
  ringwright place --dot cib.xml | dot -Tsvg > plan.svg   the actions as a graph
  ringwright place --json --output out cases/             out/NAME.json for each file")]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a command-line option"
)]
pub(crate) struct Place {
    /// Files or directories, or `-` for standard input [default: the running cluster]
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,
    // How to reach the daemon.
    #[command(flatten)]
    control: Control,
    /// Print only the planned actions
    #[arg(short, long, conflicts_with_all = ["json", "dot", "why"])]
    quiet: bool,
    /// Print one JSON object per file and line: placements, actions, graph, and with --scores the
    /// scores
    #[arg(long, conflicts_with_all = ["dot", "why"])]
    json: bool,
    /// With --json: write DIR/NAME.json for each file instead
    #[arg(long, value_name = "DIR", requires = "json")]
    output: Option<PathBuf>,
    /// Print the graph of actions for graphviz
    #[arg(long, conflicts_with = "why")]
    dot: bool,
    /// Show each node's score for a resource, and the reasons
    #[arg(long, value_name = "RESOURCE")]
    why: Option<String>,
    /// With --why: show changes that would move the resource to this node
    #[arg(long, value_name = "NODE", requires = "why")]
    node: Option<String>,
    /// The Pacemaker release to emulate [default: that of the cluster that wrote the file]
    #[arg(long = "as", value_name = "RELEASE")]
    release: Option<Rules>,
    /// Print the scores of each step
    #[arg(long, conflicts_with_all = ["dot", "why"])]
    scores: bool,
    /// These nodes are online
    #[arg(
        long,
        value_name = "NODE",
        value_delimiter = ',',
        help_heading = "What if"
    )]
    node_up: Vec<String>,
    /// These nodes left cleanly
    #[arg(
        long,
        value_name = "NODE",
        value_delimiter = ',',
        help_heading = "What if"
    )]
    node_down: Vec<String>,
    /// These nodes were lost: their resources may still be running there
    #[arg(
        long,
        value_name = "NODE",
        value_delimiter = ',',
        help_heading = "What if"
    )]
    node_lost: Vec<String>,
    /// These nodes are in standby mode
    #[arg(
        long,
        value_name = "NODE",
        value_delimiter = ',',
        help_heading = "What if"
    )]
    standby: Vec<String>,
    /// A monitor of these resources fails, where they run or on NODE
    #[arg(
        long,
        value_name = "RESOURCE[@NODE]",
        value_delimiter = ',',
        help_heading = "What if"
    )]
    fail: Vec<String>,
    /// Whether the partition has quorum
    #[arg(
        long,
        value_name = "yes|no",
        hide_possible_values = true,
        help_heading = "What if"
    )]
    quorum: Option<Quorum>,
    /// Current time: seconds since 1970, or a timestamp such as 2026-11-25T12:00:00Z (UTC if there
    /// is no offset)
    #[arg(long, value_name = "TIME", value_parser = place::parse_time, help_heading = "What if")]
    now: Option<i64>,
}

// The values of `--as`.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum Rules {
    #[value(name = "pacemaker-2.1.5")]
    V2_1_5,
    #[value(name = "pacemaker-3.0.2")]
    V3_0_2,
}

impl From<Rules> for Release {
    fn from(rules: Rules) -> Self {
        match rules {
            Rules::V2_1_5 => Self::V2_1_5,
            Rules::V3_0_2 => Self::V3_0_2,
        }
    }
}

// The values of `--quorum`.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum Quorum {
    Yes,
    No,
}

impl Place {
    pub(crate) fn run(self) -> Outcome {
        let form = match self.why {
            Some(resource) => match self.node {
                Some(node) => Format::WhyNot(resource, node),
                None => Format::Why(resource),
            },
            None if self.json => Format::Json(self.output),
            None if self.dot => Format::Dot,
            None if self.quiet => Format::Quiet,
            None => Format::Text,
        };
        let mut events: Vec<StatusChange> = Vec::new();
        events.extend(self.node_up.into_iter().map(StatusChange::NodeUp));
        events.extend(self.node_down.into_iter().map(StatusChange::NodeDown));
        events.extend(self.node_lost.into_iter().map(StatusChange::NodeLost));
        events.extend(self.standby.into_iter().map(StatusChange::Standby));
        events.extend(self.fail.into_iter().map(StatusChange::Fail));
        events.extend(
            self.quorum
                .map(|q| StatusChange::Quorum(matches!(q, Quorum::Yes))),
        );
        place::run(&PlaceSettings {
            files: self.files,
            control: self.control,
            form,
            scores: self.scores,
            events,
            release: self.release.map(Release::from),
            now: self.now,
        })
    }
}
