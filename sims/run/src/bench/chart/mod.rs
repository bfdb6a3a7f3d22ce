//! Line charts of measurements, drawn as SVG for light and dark backgrounds.
//!
//! A [`Chart`] consists of panels side by side, in which each point shows a median and its spread.
//! The benchmarks build charts for their HTML reports and for the book.

mod axis;
mod draw;
mod trade_off;

pub use axis::Spacing;
pub use trade_off::{Setting, trade_off};

/// A chart: several panels that share a title, a legend and an x axis.
#[derive(Clone, Debug)]
pub struct Chart {
    /// The heading of the whole chart.
    pub title: String,
    /// The conditions of the measurement.
    pub subtitle: String,
    /// Names of the lines; a line's name determines its colour and mark.
    pub lines: Vec<String>,
    /// Panels in rows.
    pub rows: Vec<Vec<Panel>>,
    /// The x axis of all panels.
    pub x: Measure,
}

/// The quantity on an axis, and how the axis is drawn.
#[derive(Clone, Debug)]
pub struct Measure {
    /// The axis title.
    pub name: String,
    /// Whether the scale is linear or logarithmic.
    pub spacing: Spacing,
    /// Formats a tick label.
    pub label: fn(f64) -> String,
    /// Tick values; chosen automatically if `None`.
    pub ticks: Option<Vec<f64>>,
}

/// One plot of a chart. Panels whose y axes have the same name get the same range.
#[derive(Clone, Debug)]
pub struct Panel {
    /// The text above the plot.
    pub heading: String,
    /// The y axis.
    pub y: Measure,
    /// Points of each line, in the order of `Chart::lines`.
    pub points: Vec<Vec<Point>>,
}

/// A measured point. A point whose median is infinite is left out.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Point {
    /// The position on the x axis.
    pub x: f64,
    /// The median of the measurements, where the mark is drawn.
    pub median: f64,
    /// The lowest measurement, where the error bar begins.
    pub min: f64,
    /// The highest measurement, where the error bar ends.
    pub max: f64,
}

impl Chart {
    fn panels(&self) -> impl Iterator<Item = &Panel> {
        self.rows.iter().flatten()
    }
}

/// Arranges panels in rows of at most `columns`.
pub fn rows(panels: impl IntoIterator<Item = Panel>, columns: usize) -> Vec<Vec<Panel>> {
    let mut rows: Vec<Vec<Panel>> = Vec::new();
    for panel in panels {
        match rows.last_mut() {
            Some(row) if row.len() < columns => row.push(panel),
            _ => rows.push(vec![panel]),
        }
    }
    rows
}

/// Returns the chart as a standalone SVG file.
pub fn svg(chart: &Chart) -> String {
    draw::svg(chart)
}
