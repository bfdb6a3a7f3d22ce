//! `ringwright bench convergence`: measures ring formation in virtual time.

mod formula;
mod picture;
mod table;

use std::collections::BTreeMap;
use std::process::ExitCode;

use ringwright_sims::Implementation;
use ringwright_sims::convergence::{Fault, Measurement, Site, Trial};
use ringwright_term::{Failure, Outcome};
use ringwright_trace::html;
use serde::Serialize;

use super::sample::{self, Sample};
use super::{Sweep, parallel, processor};
use crate::chart;

/// Settings for `ringwright bench convergence`; every combination is measured.
#[derive(Debug)]
pub(crate) struct Options {
    pub(crate) sweep: Sweep,
    pub(crate) faults: Vec<Fault>,
    /// Milliseconds.
    pub(crate) token: Vec<u32>,
    /// Milliseconds.
    pub(crate) token_coefficient: Vec<u32>,
    /// Microseconds.
    pub(crate) latency: Vec<u32>,
}

/// A run in the JSON output.
#[derive(Debug, Serialize)]
struct Run {
    #[serde(flatten)]
    site: Site,
    fault: Fault,
    seed: u64,
    /// Seconds until the new ring formed; absent if it did not.
    seconds: Option<f64>,
    datagrams: u64,
    bytes: u64,
    /// Number of rings formed on the way.
    rings: usize,
    /// CPU time on this machine for all nodes and the network between them, in seconds.
    processor: f64,
}

/// A table row: a fault and its conditions, without the implementation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Line {
    fault: Fault,
    nodes: u32,
    parameters: Parameters,
}

/// The parameters that may vary besides the number of nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Parameters {
    token: u32,
    token_coefficient: u32,
    is_patient: bool,
    latency: u32,
    loss: u32,
}

/// All runs for one row and implementation.
#[derive(Debug)]
struct Cell {
    seconds: Option<Sample>,
    datagrams: Option<Sample>,
    bytes: Option<Sample>,
    /// CPU time per node, in seconds.
    processor: Option<Sample>,
    /// Runs in which the ring did not form in time.
    missed: usize,
}

type Cells = BTreeMap<(Line, Implementation), Cell>;

/// Runs the benchmark and prints the results.
pub(crate) fn run(options: &Options) -> Outcome {
    html::try_open(options.sweep.json.iter().chain(&options.sweep.svg))?;
    let mut trials = trials(options);
    // Start with the longest, so that no core is left with one at the end.
    trials.sort_by_key(|trial| std::cmp::Reverse((trial.site.nodes, trial.site.implementation)));
    let measured = parallel::map(&trials, options.sweep.jobs, measure);
    let mut runs = measured.into_iter().collect::<Result<Vec<_>, _>>()?;
    runs.sort_by_key(|run| (run.fault, run.site, run.seed));
    let cells = cells(&runs);
    table::print(options, &cells)?;
    if let Some(path) = &options.sweep.json {
        let text = serde_json::to_string_pretty(&runs).map_err(Failure::new)?;
        html::write(path, &text)?;
    }
    if let Some(path) = &options.sweep.svg {
        html::write(path, &chart::svg(&picture::chart(options, &cells)))?;
    }
    Ok(ExitCode::SUCCESS)
}

fn trials(options: &Options) -> Vec<Trial> {
    let mut trials = Vec::new();
    for line in options.lines() {
        for &implementation in &options.sweep.implementations {
            let site = Site {
                implementation,
                nodes: line.nodes,
                token: line.parameters.token,
                token_coefficient: line.parameters.token_coefficient,
                is_patient: line.parameters.is_patient,
                is_knet: options.sweep.knet,
                loss: line.parameters.loss,
                latency: line.parameters.latency,
            };
            let fault = line.fault;
            trials.extend((0..options.sweep.seeds).map(|seed| Trial { site, fault, seed }));
        }
    }
    trials
}

fn measure(trial: &Trial) -> Result<Run, Failure> {
    let prepared = trial.prepare().map_err(Failure::new)?;
    let before = processor::used();
    let measured: Measurement = prepared.run();
    let processor = processor::used().saturating_sub(before);
    let all = measured.traffic.all();
    Ok(Run {
        site: trial.site,
        fault: trial.fault,
        seed: trial.seed,
        seconds: measured.time.map(|time| time.as_secs_f64()),
        datagrams: all.datagrams,
        bytes: all.bytes,
        rings: measured.rings,
        processor: processor.as_secs_f64(),
    })
}

impl Options {
    /// Returns the rows in display order.
    fn lines(&self) -> Vec<Line> {
        let parameter_sets = self.parameter_sets();
        let of_fault = |&fault: &Fault| {
            let of_parameters = |&parameters: &Parameters| {
                let line = move |&nodes: &u32| Line {
                    fault,
                    nodes,
                    parameters,
                };
                self.sweep.nodes.iter().map(line).collect::<Vec<_>>()
            };
            parameter_sets
                .iter()
                .flat_map(of_parameters)
                .collect::<Vec<_>>()
        };
        self.faults.iter().flat_map(of_fault).collect()
    }

    fn parameter_sets(&self) -> Vec<Parameters> {
        let mut parameter_sets = Vec::new();
        for &token in &self.token {
            for &token_coefficient in &self.token_coefficient {
                for &latency in &self.latency {
                    parameter_sets.extend(self.sweep.loss.iter().map(|&loss| Parameters {
                        token,
                        token_coefficient,
                        is_patient: self.sweep.patient,
                        latency,
                        loss,
                    }));
                }
            }
        }
        parameter_sets
    }

    /// Returns the name and value of each parameter that varies between rows.
    fn varied(&self, parameters: Parameters) -> Vec<(&'static str, String)> {
        let all = [
            (
                self.token.len(),
                "token",
                format!("{} ms", parameters.token),
            ),
            (
                self.token_coefficient.len(),
                "coefficient",
                format!("{} ms", parameters.token_coefficient),
            ),
            (
                self.latency.len(),
                "latency",
                format!("{} µs", parameters.latency),
            ),
            (
                self.sweep.loss.len(),
                "loss",
                format!("{} %", f64::from(parameters.loss) / 10.0),
            ),
        ];
        all.into_iter()
            .filter(|(count, _, _)| *count > 1)
            .map(|(_, name, value)| (name, value))
            .collect()
    }
}

fn cells(runs: &[Run]) -> Cells {
    let mut of_cells: BTreeMap<_, Vec<&Run>> = BTreeMap::new();
    for run in runs {
        let parameters = Parameters {
            token: run.site.token,
            token_coefficient: run.site.token_coefficient,
            is_patient: run.site.is_patient,
            latency: run.site.latency,
            loss: run.site.loss,
        };
        let line = Line {
            fault: run.fault,
            nodes: run.site.nodes,
            parameters,
        };
        of_cells
            .entry((line, run.site.implementation))
            .or_default()
            .push(run);
    }
    let cell = |runs: Vec<&Run>| {
        let there = || runs.iter().filter(|run| run.seconds.is_some());
        Cell {
            seconds: Sample::new(there().filter_map(|run| run.seconds)),
            datagrams: Sample::new(there().map(|run| sample::float(run.datagrams))),
            bytes: Sample::new(there().map(|run| sample::float(run.bytes))),
            processor: Sample::new(there().map(|run| run.processor / f64::from(run.site.nodes))),
            missed: runs.len() - there().count(),
        }
    };
    of_cells
        .into_iter()
        .map(|(key, runs)| (key, cell(runs)))
        .collect()
}
