//! Charts of measurements: panels side by side with lines, points and their spread, in light and dark colours.

mod axis;
mod draw;

pub use axis::Spacing;

/// A chart.
#[derive(Clone, Debug)]
pub struct Chart {
    pub title: String,
    /// The conditions of the measurement.
    pub subtitle: String,
    /// Names of the lines; a line's index determines its colour and mark in all panels.
    pub lines: Vec<String>,
    /// Panels in rows.
    pub rows: Vec<Vec<Panel>>,
    pub x: Measure,
}

/// The measure on an axis.
#[derive(Clone, Debug)]
pub struct Measure {
    pub name: String,
    pub spacing: Spacing,
    /// Formats a tick label.
    pub label: fn(f64) -> String,
    /// Tick values; chosen automatically if `None`.
    pub ticks: Option<Vec<f64>>,
}

/// A plot. All panels whose y has the same name share the same axis.
#[derive(Clone, Debug)]
pub struct Panel {
    pub heading: String,
    pub y: Measure,
    /// Points of each line, in the order of `Chart::lines`.
    pub points: Vec<Vec<Point>>,
}

/// A measured point. A point whose median is infinite is left out.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Point {
    pub x: f64,
    pub median: f64,
    pub min: f64,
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
