//! Presents the results of `measure throughput`, as tables on the terminal and as a chart.

use std::io::Write;

use ringwright_conf::term::Failure;
use ringwright_run::bench::chart::{Chart, Measure, Panel, Point, Spacing};
use ringwright_run::bench::sample::{Sample, float};
use ringwright_run::bench::table::{self, Table};

use super::{Limits, Options, Ring, Run};

/// Returns the messages per second.
fn rates(runs: &[Run], ring: Ring, size: usize) -> Option<Sample> {
    let is_it = |run: &&Run| (run.ring, run.size) == (ring, size);
    Sample::new(runs.iter().filter(is_it).map(Run::rate))
}

/// Returns the rate divided by corosync's, for each repeat.
fn ratios(runs: &[Run], ring: Ring, size: usize) -> Option<Sample> {
    let of = |ring: Ring| {
        let is_it = move |run: &&Run| (run.ring, run.size) == (ring, size);
        runs.iter().filter(is_it)
    };
    let pairs = of(ring).zip(of(Ring::Corosync));
    Sample::new(pairs.map(|(ours, theirs)| ours.rate() / theirs.rate()))
}

/// Returns the median over all repeats of a latency, if it was measured.
fn latency(runs: &[Run], ring: Ring, size: usize, of: fn(&Run) -> Option<u32>) -> Option<f64> {
    let its = runs
        .iter()
        .filter(|run| (run.ring, run.size) == (ring, size));
    let seconds = its.filter_map(|run| Some(f64::from(of(run)?) / 1e6));
    Sample::new(seconds).map(|sample| sample.median())
}

/// Prints the rates, the latencies, and the limit for both.
pub(super) fn print(
    options: &Options,
    rings: &[Ring],
    runs: &[Run],
    limits: &Limits,
) -> Result<(), Failure> {
    let limit = Sample::new(limits.iter().copied()).map_or(0.0, |sample| sample.median());
    let mut out = anstream::stdout().lock();
    rate_table(options, rings, runs, limit).print(&mut out)?;
    writeln!(
        out,
        "\nPlain UDP carries {} MB/s between these hosts.\n",
        table::three_digits(limit / 1e6)
    )?;
    latency_table(options, rings, runs).print(&mut out)?;
    out.flush()?;
    Ok(())
}

fn latency_table(options: &Options, rings: &[Ring], runs: &[Run]) -> Table {
    let mut head = vec!["bytes".to_owned()];
    for ring in rings {
        head.extend([format!("{ring}, median"), "99 %".into()]);
    }
    let mut table = Table::new(0, head);
    for &size in &options.sizes {
        let mut row = vec![size.to_string()];
        for &ring in rings {
            let of: [fn(&Run) -> Option<u32>; 2] = [|run| run.median_us, |run| run.p99_us];
            let shown = of.map(|of| latency(runs, ring, size, of).map(table::seconds));
            row.extend(shown.map(Option::unwrap_or_default));
        }
        table.row(row);
    }
    table
}

fn rate_table(options: &Options, rings: &[Ring], runs: &[Run], limit: f64) -> Table {
    let mut head = vec!["bytes".to_owned()];
    for ring in rings {
        head.extend([format!("{ring}, msg/s"), "MB/s".into()]);
        if *ring != Ring::Corosync && rings.contains(&Ring::Corosync) {
            head.extend(["ratio".to_owned(), "min … max".into()]);
        }
        if *ring == Ring::Embedded {
            head.push("of UDP".into());
        }
    }
    let mut table = Table::new(0, head);
    for &size in &options.sizes {
        let mut row = vec![size.to_string()];
        for &ring in rings {
            let rate = rates(runs, ring, size).map(|rates| rates.median());
            let rate = rate.unwrap_or_default();
            row.push(format!("{rate:.0}"));
            row.push(table::three_digits(rate * float(size as u64) / 1e6));
            if ring != Ring::Corosync && rings.contains(&Ring::Corosync) {
                row.extend(ratios(runs, ring, size).map_or(
                    [String::new(), String::new()],
                    |ratios| {
                        let (min, max) = (ratios.min(), ratios.max());
                        let spread = format!(
                            "{} … {}",
                            table::three_digits(min),
                            table::three_digits(max)
                        );
                        [table::three_digits(ratios.median()), spread]
                    },
                ));
            }
            if ring == Ring::Embedded {
                let share = rate * float(size as u64) / limit;
                row.push(format!("{:.0} %", share * 100.0));
            }
        }
        table.row(row);
    }
    table
}

pub(super) fn picture(options: &Options, rings: &[Ring], runs: &[Run]) -> Chart {
    let panel = |heading: &str, unit: f64, bytes: bool| {
        let points = |&ring: &Ring| {
            let point = |&size: &usize| {
                let rates = rates(runs, ring, size)?;
                let size = float(size as u64);
                let scale = if bytes { size / unit } else { 1.0 / unit };
                Some(Point {
                    x: size,
                    median: rates.median() * scale,
                    min: rates.min() * scale,
                    max: rates.max() * scale,
                })
            };
            options.sizes.iter().filter_map(point).collect()
        };
        Panel {
            heading: heading.into(),
            y: Measure {
                name: heading.into(),
                spacing: Spacing::Logarithmic,
                label: |value| table::axis_label(value, ""),
                ticks: None,
            },
            points: rings.iter().map(points).collect(),
        }
    };
    Chart {
        title: "Throughput of a ring node".into(),
        subtitle: format!(
            "{} nodes in network namespaces of one machine; median, min and max of {} repeats of {} s in turn",
            options.nodes, options.repeats, options.seconds
        ),
        lines: rings.iter().map(Ring::to_string).collect(),
        rows: vec![vec![
            panel("messages per second", 1.0, false),
            panel("MB per second", 1e6, true),
        ]],
        x: Measure {
            name: "payload, bytes".into(),
            spacing: Spacing::Logarithmic,
            label: |value| table::axis_label(value, ""),
            ticks: Some(
                options
                    .sizes
                    .iter()
                    .map(|&size| float(size as u64))
                    .collect(),
            ),
        },
    }
}
