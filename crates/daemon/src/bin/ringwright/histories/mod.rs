//! `ringwright quorum replay`: checks that ringwright counts votes exactly as corosync does.
//!
//! A history is a recording of real corosync nodes: a series of steps such as crashes and splits,
//! with each node's view of the votes after each step. This module replays the steps on
//! ringwright's quorum code, and prints each view that differs.

mod record;

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Write};
use std::path::Path;

use ringwright_conf::term::{Failure, counted};
use ringwright_totem::quorum::scenario::{Mismatch, Op, Order, QuorumCluster, Scenario, Step};

use record::RecordedHistory;

/// Results for a file of histories.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Tally {
    /// The number of histories that were replayed.
    scenarios: usize,
    /// The number of views that were compared; there is one for each running node after each step.
    views: usize,
    /// The number of views in which ringwright agrees with the recording.
    agreeing: usize,
    /// True if everything agrees, including results of calls and refused starts.
    pub(crate) all_agree: bool,
}

/// Replays the histories in a file, or only that of `seed` with its steps shown, and prints every
/// difference.
pub(crate) fn replay(
    path: &Path,
    seed: Option<u64>,
    out: &mut dyn Write,
) -> Result<Tally, Failure> {
    let mut tally = Tally {
        all_agree: true,
        ..Tally::default()
    };
    for recorded in read(path)? {
        let recorded = recorded?;
        if seed.is_none_or(|seed| seed == recorded.seed) {
            tally.play(&recorded, seed.is_some(), out)?;
        }
    }
    if let (Some(seed), 0) = (seed, tally.scenarios) {
        return Err(Failure::new(format!(
            "{}: no scenario has seed {seed}",
            path.display()
        )));
    }
    writeln!(
        out,
        "{}, {}: {} agree",
        counted(tally.scenarios, "scenario"),
        counted(tally.views, "view"),
        tally.agreeing
    )?;
    Ok(tally)
}

/// Reads the histories in a file; errors contain its name and the line.
fn read(path: &Path) -> Result<impl Iterator<Item = Result<RecordedHistory, Failure>>, Failure> {
    let name = path.display().to_string();
    let input: Box<dyn BufRead> = if name == "-" {
        Box::new(BufReader::new(io::stdin()))
    } else {
        let file = File::open(path).map_err(|e| Failure::new(format!("{name}: {e}")))?;
        Box::new(BufReader::new(file))
    };
    Ok(input.lines().enumerate().filter_map(move |(i, line)| {
        let at = |reason: String| Failure::new(format!("{name}:{}: {reason}", i + 1));
        match line {
            Ok(line) if line.trim().is_empty() => None,
            Ok(line) => Some(RecordedHistory::parse(&line).map_err(at)),
            Err(error) => Some(Err(at(error.to_string()))),
        }
    }))
}

impl Tally {
    /// Replays one history, prints its differences, and adds it to the tally. With `verbose`, also
    /// prints each step.
    fn play(
        &mut self,
        recorded: &RecordedHistory,
        verbose: bool,
        out: &mut dyn Write,
    ) -> io::Result<()> {
        let RecordedHistory { seed, scenario } = recorded;
        let mut steps = Vec::new();
        let found = scenario.replay(Order::default(), |number, step, cluster| {
            if verbose {
                steps.extend(describe_step(number, step, cluster));
            }
        });
        if verbose {
            writeln!(out, "seed {seed}: {}", short_description(scenario))?;
        }
        for line in steps {
            writeln!(out, "{line}")?;
        }
        for disagreement in &found {
            writeln!(out, "{}", line(*seed, disagreement))?;
        }
        let differing: BTreeSet<_> = found
            .iter()
            .filter_map(|d| Some((d.step, d.node?)))
            .collect();
        let views = scenario.view_count();
        self.scenarios += 1;
        self.views += views;
        self.agreeing += views - differing.len();
        self.all_agree &= found.is_empty();
        Ok(())
    }
}

fn line(seed: u64, disagreement: &Mismatch) -> String {
    let Mismatch {
        step,
        node,
        field,
        expected,
        got,
    } = disagreement;
    let node = node.map_or_else(|| "-".into(), |node| node.to_string());
    format!("seed {seed} step {step} node {node} field {field}: expected {expected}, got {got}")
}

/// Summarises a history in a few words.
fn short_description(scenario: &Scenario) -> String {
    match scenario.startup_error_rule {
        Some(rule) => format!("no node starts, by rule {rule}"),
        None => format!(
            "{}, {}",
            counted(scenario.options.nodes.len(), "node"),
            counted(scenario.steps.len(), "step")
        ),
    }
}

/// Formats a step and the view of every running node after it.
fn describe_step(number: usize, step: &Step, cluster: &QuorumCluster) -> Vec<String> {
    let mut lines = vec![format!("step {number}: {}", describe_op(&step.op))];
    if let Some(result) = step.result {
        lines.push(format!("  recorded answer: {result}"));
    }
    let views = cluster.views();
    lines.extend(
        views
            .iter()
            .map(|(node, view)| format!("  node {node}: {view}")),
    );
    lines
}

/// Describes what happens in a step.
fn describe_op(op: &Op) -> String {
    match op {
        Op::Up { node, partition } => format!("node {node} boots into partition {partition}"),
        Op::Down(node) => format!("node {node} stops"),
        Op::Split { nodes, partition } => format!("nodes {nodes:?} become partition {partition}"),
        Op::Merge { into, from } => format!("partition {from} merges into {into}"),
        Op::Wait(time) => format!("{} ms pass", time.as_millis()),
        Op::DeviceOn { nodes, cast } => {
            let votes = if *cast { "votes" } else { "does not vote" };
            format!("the device polls on {nodes:?} and {votes}")
        }
        Op::DeviceDie(nodes) => format!("the device dies on {nodes:?}"),
        Op::DeviceOff(nodes) => format!("the device unregisters on {nodes:?}"),
        Op::MasterWins { nodes, allow } => {
            format!(
                "master wins on {nodes:?}: {}",
                if *allow { "on" } else { "off" }
            )
        }
        Op::SetExpected { node, value } => format!("node {node} sets expected votes to {value}"),
        Op::SetVotes {
            node,
            target,
            value,
        } => format!("node {node} gives node {target} {value} votes"),
    }
}
