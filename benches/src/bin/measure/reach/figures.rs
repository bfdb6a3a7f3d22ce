//! Collects the measurements of `measure scale` and `measure distance`, and presents them as a
//! table, a chart and JSON.
//!
//! Each measurement belongs to one program and to one value of the benchmark's variable, such as
//! the number of nodes.

use std::io::Write;
use std::path::PathBuf;

use clap::Args;
use ringwright_conf::term::Failure;
use ringwright_run::bench::chart::{self, Chart, Measure, Panel, Spacing};
use ringwright_run::bench::sample::Sample;
use ringwright_run::bench::table::{self, Table};
use ringwright_run::pages::html;
use serde::Serialize;

/// The unit of a measurement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Unit {
    /// A time.
    Seconds,
    /// A number or rate of packets.
    Packets,
    /// Any other count. These appear in the table, but not in the chart.
    Count,
}

/// One measurement.
#[derive(Debug, Serialize)]
struct Figure {
    /// What was measured, such as `cold start: time`.
    what: String,
    /// The unit of `value`.
    unit: Unit,
    /// The program that was measured.
    program: String,
    /// The value of the benchmark's variable.
    at: u32,
    /// The result; `None` if the program didn't finish within the time limit.
    value: Option<f64>,
}

/// All measurements of a benchmark.
#[derive(Debug)]
pub(super) struct Figures {
    /// The name of the variable.
    variable: &'static str,
    /// The measurements, in the order in which they were taken.
    all: Vec<Figure>,
}

/// The files that the figures go to.
#[derive(Debug, Args)]
pub(super) struct Files {
    /// Write all figures to a JSON file
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Write a chart to an SVG file
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
}

impl Files {
    /// Writes the files that were asked for.
    pub(super) fn write(&self, figures: &impl Serialize, chart: &Chart) -> Result<(), Failure> {
        if let Some(path) = &self.json {
            let text = serde_json::to_string_pretty(figures).map_err(Failure::new)?;
            html::write(path, &text)?;
        }
        if let Some(path) = &self.svg {
            html::write(path, &chart::svg(chart))?;
        }
        Ok(())
    }

    /// Fails before a long measurement if a file can't be written.
    pub(super) fn try_open(&self) -> Result<(), Failure> {
        html::try_open(self.json.iter().chain(&self.svg))
    }
}

/// Returns the items without repetitions, in the order in which they first occur.
fn distinct<T: PartialEq>(items: impl Iterator<Item = T>) -> Vec<T> {
    items.fold(Vec::new(), |mut seen, item| {
        if !seen.contains(&item) {
            seen.push(item);
        }
        seen
    })
}

impl Figures {
    pub(super) fn over(variable: &'static str) -> Self {
        let all = Vec::new();
        Self { variable, all }
    }

    pub(super) fn add(
        &mut self,
        (what, unit): (&str, Unit),
        program: &str,
        at: u32,
        value: Option<f64>,
    ) {
        self.all.push(Figure {
            what: what.into(),
            unit,
            program: program.into(),
            at,
            value,
        });
    }

    fn subjects(&self) -> Vec<(&str, Unit)> {
        distinct(self.all.iter().map(|it| (it.what.as_str(), it.unit)))
    }

    fn programs(&self) -> Vec<String> {
        distinct(self.all.iter().map(|it| it.program.clone()))
    }

    fn places(&self) -> Vec<u32> {
        distinct(self.all.iter().map(|it| it.at))
    }

    /// Returns the results of one measurement: `None` if it wasn't attempted, and `Some(None)` if
    /// it never succeeded.
    #[expect(clippy::option_option, reason = "see above")]
    fn sample(&self, what: &str, program: &str, at: u32) -> Option<Option<Sample>> {
        let is_it = |it: &&Figure| it.what == what && it.program == program && it.at == at;
        let mut figures = self.all.iter().filter(is_it).peekable();
        figures.peek()?;
        Some(Sample::new(figures.filter_map(|it| it.value)))
    }

    /// Prints the medians, and writes the files.
    pub(super) fn show(
        &self,
        (title, subtitle): (&str, String),
        files: &Files,
    ) -> Result<(), Failure> {
        let programs = self.programs();
        let head = [String::new(), self.variable.into()].into_iter();
        let mut table = Table::new(1, head.chain(programs.clone()).collect());
        for (what, unit) in self.subjects() {
            for at in self.places() {
                let cell = |program: &String| match self.sample(what, program, at) {
                    None => String::new(),
                    Some(None) => "never".into(),
                    Some(Some(sample)) if unit == Unit::Seconds => table::seconds(sample.median()),
                    Some(Some(sample)) if unit == Unit::Packets && sample.median() < 100.0 => {
                        table::three_digits(sample.median())
                    }
                    Some(Some(sample)) => table::format_count(sample.median()),
                };
                let cells: Vec<_> = programs.iter().map(cell).collect();
                if cells.iter().any(|cell| !cell.is_empty()) {
                    table.row([vec![what.into(), at.to_string()], cells].concat());
                }
            }
        }
        let mut out = anstream::stdout().lock();
        table.print(&mut out)?;
        out.flush()?;
        files.write(&self.all, &self.chart(title, subtitle))
    }

    fn chart(&self, title: &str, subtitle: String) -> Chart {
        let places = self.places();
        let subjects = self.subjects().into_iter();
        let drawn = subjects.filter(|(_, unit)| *unit != Unit::Count);
        Chart {
            title: title.into(),
            subtitle,
            lines: self.programs(),
            rows: chart::rows(drawn.map(|(what, unit)| self.panel(what, unit)), 3),
            x: Measure {
                name: self.variable.into(),
                spacing: if places.contains(&0) {
                    Spacing::Linear
                } else {
                    Spacing::Logarithmic
                },
                label: |value| format!("{value:.0}"),
                ticks: Some(places.into_iter().map(f64::from).collect()),
            },
        }
    }

    fn panel(&self, what: &str, unit: Unit) -> Panel {
        let points = |program: &String| {
            let point = |at| Some(self.sample(what, program, at)??.point(f64::from(at)));
            self.places().into_iter().filter_map(point).collect()
        };
        let (name, label): (_, fn(f64) -> String) = match unit {
            Unit::Seconds => ("time", |value| table::axis_label(value, "s")),
            Unit::Packets | Unit::Count => ("packets", |value| table::axis_label(value, "")),
        };
        Panel {
            heading: what.into(),
            y: Measure {
                name: name.into(),
                spacing: Spacing::Logarithmic,
                label,
                ticks: None,
            },
            points: self.programs().iter().map(points).collect(),
        }
    }
}
