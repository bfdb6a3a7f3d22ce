//! Presents the results of `measure sick`, as sentences and tables on the terminal and as a chart.

use std::io::Write;

use ringwright_conf::term::Failure;
use ringwright_run::bench::chart::{self, Chart, Measure, Panel, Point, Spacing};
use ringwright_run::bench::table::{self, Table};

use super::{REACTION, Role, Run};

/// The chart shows the latency that one in this many writes exceeds: the median, and the 90th and
/// 99th percentiles.
const RARITIES: [u32; 3] = [2, 10, 100];

impl Run {
    /// Returns the latency in seconds that one in `rarity` writes exceeds.
    fn latency_exceeded_by_one_in(&self, rarity: u32) -> f64 {
        let rank = self
            .times
            .len()
            .saturating_sub(1 + self.times.len() / rarity as usize);
        self.times.get(rank).copied().unwrap_or(f64::INFINITY)
    }
}

fn stores(runs: &[Run]) -> Vec<&'static str> {
    runs.chunk_by(is_same_case)
        .next()
        .into_iter()
        .flatten()
        .map(|it| it.store)
        .collect()
}

fn is_same_case(one: &Run, other: &Run) -> bool {
    (one.sickness, one.role) == (other.sickness, other.role)
}

fn milliseconds(seconds: f64) -> String {
    format!("{:.*}", usize::from(seconds < 0.00995), seconds * 1000.0)
}

/// Prints each store's worst figures, and a table for each role.
pub(super) fn print(runs: &[Run], nodes: u32) -> Result<(), Failure> {
    let mut out = anstream::stdout().lock();
    let roles = || runs.chunk_by(|one, other| one.role == other.role);
    let subject = |runs: &[Run]| match runs[0].role {
        Role::Follower => "A follower is sick",
        Role::Leader => "The leader is sick",
    };
    for runs in roles() {
        writeln!(
            out,
            "{}, among {nodes} hosts. At worst, the writers on healthy hosts see:",
            subject(runs)
        )?;
        for store in stores(runs) {
            let own = || runs.iter().filter(|it| it.store == store);
            let worst =
                |figure: fn(&Run) -> f64| table::seconds(own().map(figure).fold(0.0, f64::max));
            let (tail, gap) = (
                worst(|it| it.latency_exceeded_by_one_in(100)),
                worst(|it| it.gap),
            );
            writeln!(
                out,
                "  {store}: a 99th percentile of {tail}, and {gap} without a write"
            )?;
        }
    }
    for runs in roles() {
        writeln!(
            out,
            "\n{}: median / 99th percentile / longest time without a write, in ms",
            subject(runs)
        )?;
        if runs[0].role == Role::Leader {
            writeln!(
                out,
                "The median and the percentile leave out the writes of the first {REACTION} s."
            )?;
        }
        let head = [""].into_iter().chain(stores(runs)).map(String::from);
        let mut table = Table::new(1, head.collect());
        for case in runs.chunk_by(is_same_case) {
            let cell = |it: &Run| {
                [
                    it.latency_exceeded_by_one_in(2),
                    it.latency_exceeded_by_one_in(100),
                    it.gap,
                ]
                .map(milliseconds)
                .join(" / ")
            };
            table.row(
                [case[0].sickness.name()]
                    .into_iter()
                    .chain(case.iter().map(cell))
                    .collect(),
            );
        }
        table.print(&mut out)?;
    }
    Ok(out.flush()?)
}

/// Returns a panel for each sickness and role.
pub(super) fn chart(runs: &[Run], nodes: u32) -> Chart {
    let points = |run: &Run| {
        let point = |rarity| {
            let (x, time) = (f64::from(rarity), run.latency_exceeded_by_one_in(rarity));
            Point {
                x,
                median: time,
                min: time,
                max: time,
            }
        };
        RARITIES.map(point).into()
    };
    let panel = |case: &[Run]| Panel {
        heading: format!("{:?}: {}", case[0].role, case[0].sickness.name()).to_lowercase(),
        y: Measure {
            name: "time of a write".into(),
            spacing: Spacing::Logarithmic,
            label: |value| table::axis_label(value, "s"),
            ticks: None,
        },
        points: case.iter().map(points).collect(),
    };
    Chart {
        title: format!("Writes on healthy hosts while another of {nodes} hosts is sick"),
        subtitle: format!(
            "network namespaces of one machine, and its disk; with a sick leader, without the first {REACTION} s"
        ),
        lines: stores(runs).into_iter().map(String::from).collect(),
        rows: chart::rows(runs.chunk_by(is_same_case).map(panel), 4),
        x: Measure {
            name: "percentile".into(),
            spacing: Spacing::Logarithmic,
            label: |rarity| format!("{:.0}", 100.0 - 100.0 / rarity),
            ticks: Some(RARITIES.map(f64::from).into()),
        },
    }
}
