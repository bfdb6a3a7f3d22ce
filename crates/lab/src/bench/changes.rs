//! `ringwright bench changes`: counts ring changes that happen although no node has failed.

use std::io::Write;
use std::process::ExitCode;

use ringwright_sims::Implementation;
use ringwright_sims::convergence::Site;
use ringwright_sims::stability::{StabilityResult, StabilityTrial};
use ringwright_term::{Failure, Outcome, counted};
use ringwright_trace::html;
use serde::Serialize;

use super::sample::Sample;
use super::table::{self, Table};
use super::{Sweep, parallel};
use crate::chart::{self, Chart, Measure, Panel, Point, Spacing};

/// Settings for `ringwright bench changes`.
#[derive(Debug)]
pub(crate) struct Options {
    /// Each loss is used in a run without pauses.
    pub(crate) sweep: Sweep,
    /// Pauses in percent of the token timeout, each in a run without loss.
    pub(crate) pause: Vec<u32>,
    /// Milliseconds.
    pub(crate) token: u32,
    /// Milliseconds.
    pub(crate) token_coefficient: u32,
    /// Duration in virtual time.
    pub(crate) seconds: u32,
}

/// The disturbance in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Disturbance {
    Loss(u32),
    Pause(u32),
}

/// A run in the JSON output.
#[derive(Debug, Serialize)]
struct Run {
    #[serde(flatten)]
    watch: StabilityTrial,
    /// `None` if no first ring formed.
    seen: Option<StabilityResult>,
}

/// Runs the benchmark and prints the results.
pub(crate) fn run(options: &Options) -> Outcome {
    html::try_open(options.sweep.json.iter().chain(&options.sweep.svg))?;
    let watches = options.watches();
    let seen = parallel::map(&watches, options.sweep.jobs, StabilityTrial::run);
    let mut runs = Vec::new();
    for (&watch, seen) in watches.iter().zip(seen) {
        let seen = seen.map_err(Failure::new)?;
        runs.push(Run { watch, seen });
    }
    print(options, &runs)?;
    if let Some(path) = &options.sweep.json {
        let text = serde_json::to_string_pretty(&runs).map_err(Failure::new)?;
        html::write(path, &text)?;
    }
    if let Some(path) = &options.sweep.svg {
        html::write(path, &chart::svg(&picture(options, &runs)))?;
    }
    Ok(ExitCode::SUCCESS)
}

impl Disturbance {
    fn loss(self) -> u32 {
        match self {
            Self::Loss(loss) => loss,
            Self::Pause(_) => 0,
        }
    }

    fn pause(self) -> u32 {
        match self {
            Self::Loss(_) => 0,
            Self::Pause(pause) => pause,
        }
    }

    fn name(self) -> String {
        match self {
            Self::Loss(loss) => format!("{} % lost", f64::from(loss) / 10.0),
            Self::Pause(pause) => format!("pauses of {} token", f64::from(pause) / 100.0),
        }
    }
}

impl Options {
    fn disturbances(&self) -> Vec<Disturbance> {
        let loss = self.sweep.loss.iter().map(|&loss| Disturbance::Loss(loss));
        let pause = self.pause.iter().map(|&pause| Disturbance::Pause(pause));
        loss.chain(pause).collect()
    }

    fn watches(&self) -> Vec<StabilityTrial> {
        let mut watches = Vec::new();
        for &nodes in &self.sweep.nodes {
            for disturbance in self.disturbances() {
                for &implementation in &self.sweep.implementations {
                    let site = Site {
                        implementation,
                        nodes,
                        token: self.token,
                        token_coefficient: self.token_coefficient,
                        is_patient: self.sweep.patient,
                        is_knet: self.sweep.knet,
                        loss: disturbance.loss(),
                        latency: 50,
                    };
                    watches.extend((0..self.sweep.seeds).map(|seed| StabilityTrial {
                        site,
                        pause: disturbance.pause(),
                        seconds: self.seconds,
                        seed,
                    }));
                }
            }
        }
        watches
    }
}

/// Returns the runs for one table row and implementation.
fn runs_for(
    runs: &[Run],
    nodes: u32,
    disturbance: Disturbance,
    implementation: Implementation,
) -> impl Iterator<Item = &StabilityResult> + Clone {
    let is_it = move |run: &&Run| {
        let Site {
            loss,
            implementation: v,
            nodes: n,
            ..
        } = run.watch.site;
        (n, v, loss, run.watch.pause)
            == (
                nodes,
                implementation,
                disturbance.loss(),
                disturbance.pause(),
            )
    };
    runs.iter()
        .filter(is_it)
        .filter_map(|run| run.seen.as_ref())
}

fn per_hour(options: &Options, count: u32) -> f64 {
    f64::from(count) * 3600.0 / f64::from(options.seconds)
}

fn print(options: &Options, runs: &[Run]) -> Result<(), Failure> {
    let mut head = vec!["disturbance".to_owned(), "nodes".into()];
    for implementation in &options.sweep.implementations {
        head.push(format!("{implementation}: changes/h"));
        head.extend(["max", "stable runs", "exclusions/h"].map(String::from));
    }
    let mut table = Table::new(1, head);
    for &nodes in &options.sweep.nodes {
        for disturbance in options.disturbances() {
            let mut row = vec![disturbance.name(), nodes.to_string()];
            for &implementation in &options.sweep.implementations {
                row.extend(shown(
                    options,
                    runs_for(runs, nodes, disturbance, implementation),
                ));
            }
            table.row(row);
        }
    }
    let mut out = anstream::stdout().lock();
    table.print(&mut out)?;
    out.flush()?;
    Ok(())
}

fn shown<'a>(
    options: &Options,
    seen: impl Iterator<Item = &'a StabilityResult> + Clone,
) -> Vec<String> {
    let count = seen.clone().count();
    let changes = Sample::new(seen.clone().map(|seen| per_hour(options, seen.changes)));
    let exclusions = Sample::new(seen.clone().map(|seen| per_hour(options, seen.exclusions)));
    let (Some(changes), Some(exclusions)) = (changes, exclusions) else {
        return vec![
            "no ring".into(),
            String::new(),
            String::new(),
            String::new(),
        ];
    };
    let quiet = seen.filter(|seen| seen.changes == 0).count();
    vec![
        table::rate(changes.mean()),
        table::rate(changes.max()),
        format!("{quiet} of {count}"),
        table::rate(exclusions.mean()),
    ]
}

/// Draws a panel for each number of nodes: changes over loss.
fn picture(options: &Options, runs: &[Run]) -> Chart {
    let panel = |&nodes: &u32| {
        let points = |&implementation: &Implementation| {
            let point = |&loss: &u32| {
                let seen = runs_for(runs, nodes, Disturbance::Loss(loss), implementation);
                let sample = Sample::new(seen.map(|seen| per_hour(options, seen.changes)))?;
                Some(Point {
                    median: sample.mean(),
                    ..sample.point(f64::from(loss) / 10.0)
                })
            };
            options.sweep.loss.iter().filter_map(point).collect()
        };
        Panel {
            heading: format!("{nodes} nodes: ring changes per hour"),
            y: Measure {
                name: "changes".into(),
                spacing: Spacing::Linear,
                label: |value| table::short(value, ""),
                ticks: None,
            },
            points: options.sweep.implementations.iter().map(points).collect(),
            formula: Vec::new(),
        }
    };
    Chart {
        title: "Spurious ring changes".into(),
        subtitle: format!(
            "mean, min and max of {} of {} s of virtual time; token {} ms + {} ms per node beyond two; ringwright is {}",
            counted(options.sweep.seeds, "run"),
            options.seconds,
            options.token,
            options.token_coefficient,
            super::detection(options.sweep.patient),
        ),
        lines: options
            .sweep
            .implementations
            .iter()
            .map(|&implementation| super::program(implementation))
            .collect(),
        formula: None,
        rows: chart::rows(options.sweep.nodes.iter().map(panel), 4),
        x: Measure {
            name: "datagrams lost, %".into(),
            spacing: Spacing::Linear,
            label: |value| value.to_string(),
            ticks: Some(
                options
                    .sweep
                    .loss
                    .iter()
                    .map(|&loss| f64::from(loss) / 10.0)
                    .collect(),
            ),
        },
    }
}
