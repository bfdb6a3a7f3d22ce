//! Presents the results of `measure lab`, as a table on the terminal and as a chart.

use std::io::Write;

use ringwright_conf::term::Failure;
use ringwright_run::bench::chart::{self, Chart, Measure, Panel, Spacing};
use ringwright_run::bench::sample::Sample;
use ringwright_run::bench::table::{self, Table};
use ringwright_sims::convergence::Scenario;

use super::{FAULTS, Options, Program, Run};

fn sample(runs: &[Run], program: Program, nodes: u32, fault: Scenario) -> Option<Sample> {
    let is_it = |run: &&Run| (run.program, run.nodes, run.fault) == (program, nodes, fault);
    Sample::new(runs.iter().filter(is_it).filter_map(|run| run.seconds))
}

/// Returns corosync's time divided by ringwright's, for each repeat.
fn ratios(runs: &[Run], nodes: u32, fault: Scenario) -> Option<Sample> {
    let of = |program: Program| {
        let is_it =
            move |run: &&Run| (run.program, run.nodes, run.fault) == (program, nodes, fault);
        runs.iter().filter(is_it)
    };
    // A fault that occurs twice in a repeat occurs in the same order for both.
    let pairs = of(Program::Ringwright).zip(of(Program::Corosync));
    Sample::new(pairs.filter_map(|(ours, theirs)| Some(theirs.seconds? / ours.seconds?)))
}

pub(super) fn print(options: &Options, programs: &[Program], runs: &[Run]) -> Result<(), Failure> {
    let mut head = vec!["fault".to_owned(), "nodes".into()];
    for program in programs {
        head.extend([program.to_string(), "min … max".into()]);
    }
    if programs.len() > 1 {
        head.extend(["times as long".to_owned(), "min … max".into()]);
    }
    let mut table = Table::new(1, head);
    for fault in FAULTS {
        for &nodes in &options.nodes {
            let mut row = vec![fault.to_string(), nodes.to_string()];
            for &program in programs {
                row.extend(shown(sample(runs, program, nodes, fault), table::seconds));
            }
            if programs.len() > 1 {
                row.extend(shown(ratios(runs, nodes, fault), table::three_digits));
            }
            table.row(row);
        }
    }
    let mut out = anstream::stdout().lock();
    table.print(&mut out)?;
    out.flush()?;
    Ok(())
}

fn shown(sample: Option<Sample>, as_text: fn(f64) -> String) -> [String; 2] {
    sample.map_or(["never".into(), String::new()], |sample| {
        let (min, max) = (as_text(sample.min()), as_text(sample.max()));
        [as_text(sample.median()), format!("{min} … {max}")]
    })
}

pub(super) fn picture(options: &Options, programs: &[Program], runs: &[Run]) -> Chart {
    let panel = |fault: Scenario| {
        let points = |&program: &Program| {
            let point = |&nodes: &u32| {
                let sample = sample(runs, program, nodes, fault)?;
                Some(sample.point(f64::from(nodes)))
            };
            options.nodes.iter().filter_map(point).collect()
        };
        Panel {
            heading: format!("{fault}: time to the new ring"),
            y: Measure {
                name: "time".into(),
                spacing: Spacing::Logarithmic,
                label: |value| table::axis_label(value, "s"),
                ticks: None,
            },
            points: programs.iter().map(points).collect(),
        }
    };
    Chart {
        title: "From a fault to the new ring, real daemons".into(),
        subtitle: format!(
            "median, min and max of {} repeats in turn, network namespaces of one machine; token {} ms + {} ms per node beyond two; ringwright is {}",
            options.repeats,
            options.token,
            options.token_coefficient,
            crate::detection(options.patient)
        ),
        lines: programs.iter().map(Program::to_string).collect(),
        rows: chart::rows(FAULTS.into_iter().map(panel), 3),
        x: Measure {
            name: "nodes".into(),
            spacing: Spacing::Logarithmic,
            label: |value| format!("{value:.0}"),
            ticks: Some(
                options
                    .nodes
                    .iter()
                    .map(|&nodes| f64::from(nodes))
                    .collect(),
            ),
        },
    }
}
