//! Draws a [`Chart`] as SVG text: title, legend, and a grid of panels.
//!
//! Text can't be measured here, so its width is estimated from the number of characters.

use std::fmt::Write;

use ringwright_conf::term::wrapped;

use super::axis::Axis;
use super::{Chart, Measure, Panel, Point};
use crate::pages::escape;
use crate::pages::figure::palette;

const STYLE: &str = include_str!("chart.css");

/// The width of a panel's plot, in px.
const WIDTH: f64 = 250.0;
/// The height of a panel's plot, in px.
const HEIGHT: f64 = 165.0;
/// The space left of a plot for the y labels, in px.
const LEFT: f64 = 58.0;
/// The space above a plot for its heading, in px.
const ABOVE: f64 = 26.0;
/// The space below a plot for the x axis, in px.
const BELOW: f64 = 42.0;
/// Margin around the picture in px.
pub(super) const MARGIN: f64 = 18.0;
/// Minimum width of the picture in px, so that title, subtitle and legend fit.
const WIDTH_MIN: f64 = 680.0;
/// The estimated width of a character of normal text, in px.
const LETTER: f64 = 6.4;
/// The estimated width of a character of the title, in px.
const LETTER_TITLE: f64 = 10.4;
/// Length of a line's sample in the legend, in px.
const SAMPLE: f64 = 26.0;
/// Minimum distance between two labels in px.
const APART: f64 = 18.0;
/// Half the size of a mark in px.
const MARK: f64 = 4.0;

/// Line colours on white and on black. They follow the palette of Okabe and Ito, which
/// colour-blind readers can distinguish. The marks differ as well. A colour that has a word belongs
/// to the lines whose names contain the word, so a protocol has one colour in every chart.
const COLOURS: [(&str, &str, &str); 10] = [
    ("ringwright", "#0b5cad", "#7fbfff"),
    ("corosync", "#c24e00", "#ff9a4d"),
    ("foca", "#00805c", "#45cfa5"),
    ("chitchat", "#9b4f96", "#d38fce"),
    ("etcd", "#8a6d00", "#e3c14a"),
    ("patient", "#1f93d1", "#5fe0f0"),
    ("", "#5a6470", "#a3acb8"),
    ("", "#c2185b", "#ff8fb8"),
    ("", "#5b8c00", "#b5e05a"),
    ("", "#6a4fd0", "#b9a8ff"),
];

/// Returns the index into [`COLOURS`] of each line. A second line of one protocol gets a colour
/// that belongs to no protocol.
pub(super) fn colours<'a>(names: impl IntoIterator<Item = &'a str>) -> Vec<usize> {
    let mut free = (0..COLOURS.len())
        .filter(|at| COLOURS[*at].0.is_empty())
        .cycle();
    let mut chosen = Vec::new();
    for name in names {
        // The last match wins, because "ringwright, patient" has two of the words.
        let own = COLOURS
            .iter()
            .rposition(|(word, ..)| !word.is_empty() && name.contains(word));
        let own = own.filter(|own| !chosen.contains(own));
        chosen.extend(own.or_else(|| free.next()));
    }
    chosen
}

pub(super) fn svg(chart: &Chart) -> String {
    let rows = rows(chart);
    let columns = rows.iter().map(Vec::len).max().unwrap_or(1);
    let (cell_width, cell_height) = (LEFT + WIDTH + 16.0, ABOVE + HEIGHT + BELOW);
    let width = (2.0 * MARGIN + cell_width * count(columns)).max(WIDTH_MIN);
    let (head, head_height) = head(chart, width);
    let height = 2.0 * MARGIN + head_height + cell_height * count(rows.len());
    let mut svg = head;
    for (row, panels) in rows.iter().enumerate() {
        for (column, panel) in panels.iter().enumerate() {
            let x = MARGIN + LEFT + cell_width * count(column);
            let y = MARGIN + head_height + ABOVE + cell_height * count(row);
            let _ = writeln!(svg, r#"<g transform="translate({x:.1} {y:.1})">"#);
            draw(&mut svg, chart, panel);
            svg.push_str("</g>\n");
        }
    }
    document(&chart.title, &chart.subtitle, (width, height), &svg)
}

/// Returns an SVG file of a size in px, with the style sheet, a background and this `body`.
pub(super) fn document(
    title: &str,
    description: &str,
    (width, height): (f64, f64),
    body: &str,
) -> String {
    format!(
        r#"<svg xmlns="http://www.w3.org/2000/svg" class="chart" width="{width:.0}" height="{height:.0}" viewBox="0 0 {width:.0} {height:.0}" role="img">
<title>{}</title>
<desc>{}</desc>
<style>{}</style>
<rect class="paper" width="100%" height="100%"/>
{body}</svg>
"#,
        escape::text(title),
        escape::text(description),
        style()
    )
}

fn line_colours(chart: &Chart) -> Vec<usize> {
    colours(chart.lines.iter().map(String::as_str))
}

/// Returns the chart's rows; a single column becomes a row, because pictures are wide.
fn rows(chart: &Chart) -> Vec<Vec<&Panel>> {
    if chart.rows.iter().all(|row| row.len() <= 1) {
        return vec![chart.panels().collect()];
    }
    chart.rows.iter().map(|row| row.iter().collect()).collect()
}

pub(super) fn count(number: usize) -> f64 {
    f64::from(u16::try_from(number).unwrap_or(u16::MAX))
}

/// Returns the style sheet with light colours, and dark ones if the reader prefers them.
fn style() -> String {
    let lines = |dark: bool| {
        let rule = |(index, (_, light, black)): (usize, &(&str, &str, &str))| {
            let colour = if dark { black } else { light };
            format!(
                ".chart .c{index} {{ stroke: {colour}; }} .chart .mark.c{index}, .chart .name.c{index} {{ fill: {colour}; }}\n"
            )
        };
        COLOURS.iter().enumerate().map(rule).collect::<String>()
    };
    // The edges of the marks must come after the line colours.
    let edge = ".chart .mark { stroke: var(--paper); }\n.chart .name { stroke: none; font-weight: 700; }\n";
    let light = palette::inline_light_colours(&format!("{STYLE}{}{edge}", lines(false)));
    let dark = palette::fixed_dark(&format!("{STYLE}{}{edge}", lines(true)));
    format!("\n{light}@media (prefers-color-scheme: dark) {{\n{dark}}}\n")
}

/// Returns the title, the subtitle and the legend, wrapped to `width`, and their height.
fn head(chart: &Chart, width: f64) -> (String, f64) {
    let (mut svg, y) = heading(&chart.title, &chart.subtitle, width);
    let y = legend(&mut svg, chart, width, y + 26.0);
    (svg, y + 22.0 - MARGIN)
}

/// Returns the title and the subtitle, wrapped to `width`, and the baseline of their last line.
pub(super) fn heading(title: &str, subtitle: &str, width: f64) -> (String, f64) {
    let (mut svg, mut y) = (String::new(), MARGIN - 8.0);
    for (class, text, letter, height) in [
        ("title", title, LETTER_TITLE, 20.0),
        ("subtitle", subtitle, LETTER, 17.0),
    ] {
        for line in wrapped(text, letters(width - 2.0 * MARGIN, letter)).split('\n') {
            y += height;
            let line = escape::text(line);
            let _ = writeln!(
                svg,
                r#"<text class="{class}" x="{MARGIN}" y="{y:.1}">{line}</text>"#
            );
        }
    }
    (svg, y)
}

/// Returns the number of letters that fit into a line.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "some hundreds, rounded down"
)]
fn letters(available: f64, letter: f64) -> usize {
    (available / letter) as usize
}

/// Draws the legend from the baseline `y` on, and returns the baseline of its last line.
fn legend(svg: &mut String, chart: &Chart, width: f64, mut y: f64) -> f64 {
    let mut x = MARGIN;
    for (name, class) in chart.lines.iter().zip(line_colours(chart)) {
        let wide = SAMPLE + 7.0 + count(name.chars().count()) * LETTER;
        if x > MARGIN && x + wide > width - MARGIN {
            (x, y) = (MARGIN, y + 18.0);
        }
        let middle = y - 4.0;
        let _ = writeln!(
            svg,
            r#"<path class="line c{class}" d="M{x:.1} {middle:.1}h{SAMPLE}"/><text x="{:.1}" y="{y:.1}">{}</text>"#,
            x + SAMPLE + 7.0,
            escape::text(name)
        );
        mark(svg, class, x + SAMPLE / 2.0, middle);
        x += wide + 22.0;
    }
    y
}

/// Draws a point's mark. The shapes differ too, also between `patient` and corosync, whose lines
/// often coincide.
fn mark(svg: &mut String, class: usize, x: f64, y: f64) {
    let shape = match (class + class / 4 * 2) % 4 {
        0 => {
            let _ = writeln!(
                svg,
                r#"<circle class="mark c{class}" cx="{x:.1}" cy="{y:.1}" r="{MARK}"/>"#
            );
            return;
        }
        1 => format!("M{:.1} {:.1}h7v7h-7z", x - 3.5, y - 3.5),
        2 => format!("M{x:.1} {:.1}l4.6 8h-9.2z", y - 5.2),
        _ => format!("M{x:.1} {:.1}l4.8 4.8l-4.8 4.8l-4.8 -4.8z", y - 4.8),
    };
    let _ = writeln!(svg, r#"<path class="mark c{class}" d="{shape}"/>"#);
}

/// Returns the y axis, which all panels with the same measure share.
fn y_axis(chart: &Chart, panel: &Panel) -> Axis {
    let alike = chart.panels().filter(|other| other.y.name == panel.y.name);
    let values = alike.flat_map(|other| {
        let points = other.points.iter().flatten();
        points.flat_map(|point| [point.min, point.median, point.max])
    });
    Axis::fitting(panel.y.spacing, values)
}

fn x_axis(chart: &Chart) -> Axis {
    let points = chart
        .panels()
        .flat_map(|panel| panel.points.iter().flatten());
    Axis::fitting(chart.x.spacing, points.map(|point| point.x))
}

/// Draws one panel, with its origin at the top left corner of the plot.
fn draw(svg: &mut String, chart: &Chart, panel: &Panel) {
    let (x, y) = (x_axis(chart), y_axis(chart, panel));
    x_ticks(svg, &chart.x, &x);
    y_ticks(svg, &panel.y, &y);
    let _ = writeln!(
        svg,
        r#"<rect class="frame" width="{WIDTH}" height="{HEIGHT}"/><text class="heading" x="0" y="-9">{}</text>"#,
        escape::text(&panel.heading)
    );
    let place = |at: f64, value: f64| {
        (
            x.relative_position(at) * WIDTH,
            (1.0 - y.relative_position(value)) * HEIGHT,
        )
    };
    let shown = |value: f64| y.holds(value);
    // Draw the first line last, so that it is on top.
    for (points, class) in panel.points.iter().zip(line_colours(chart)).rev() {
        let points: Vec<&Point> = points.iter().filter(|p| shown(p.median)).collect();
        let places = points.iter().map(|point| place(point.x, point.median));
        path(svg, &format!("line c{class}"), places);
        for point in points {
            let (at, low) = place(point.x, point.min);
            let low = low.min(HEIGHT);
            // A run that never finished reaches the top.
            let high = place(point.x, point.max).1.max(0.0);
            if low - high > 2.0 * MARK {
                let _ = writeln!(
                    svg,
                    r#"<path class="spread c{class}" d="M{at:.1} {low:.1}V{high:.1}"/>"#
                );
            }
            let (at, middle) = place(point.x, point.median);
            mark(svg, class, at, middle);
        }
    }
}

fn path(svg: &mut String, class: &str, places: impl Iterator<Item = (f64, f64)>) {
    let mut data = String::new();
    for (x, y) in places {
        let command = if data.is_empty() { 'M' } else { 'L' };
        let _ = write!(data, "{command}{x:.1} {y:.1}");
    }
    if !data.is_empty() {
        let _ = writeln!(svg, r#"<path class="{class}" d="{data}"/>"#);
    }
}

fn x_ticks(svg: &mut String, measure: &Measure, axis: &Axis) {
    svg.push_str("<g class=\"axis\">\n");
    let ticks = measure.ticks.clone().unwrap_or_else(|| {
        let ticks = axis.ticks(WIDTH, 3.0 * APART).into_iter();
        ticks
            .filter(|tick| tick.labelled)
            .map(|tick| tick.value)
            .collect()
    });
    let mut free = f64::NEG_INFINITY;
    for value in ticks {
        let at = axis.relative_position(value) * WIDTH;
        let _ = writeln!(svg, r#"<path class="grid" d="M{at:.1} 0V{HEIGHT}"/>"#);
        let label = (measure.label)(value);
        let half = count(label.chars().count()) * 3.3;
        if at - half >= free {
            let _ = writeln!(
                svg,
                r#"<text x="{at:.1}" y="{:.1}" text-anchor="middle">{label}</text>"#,
                HEIGHT + 15.0
            );
            free = at + half + 4.0;
        }
    }
    let _ = writeln!(
        svg,
        r#"<text x="{:.1}" y="{:.1}" text-anchor="middle">{}</text></g>"#,
        WIDTH / 2.0,
        HEIGHT + 30.0,
        escape::text(&measure.name)
    );
}

fn y_ticks(svg: &mut String, measure: &Measure, axis: &Axis) {
    svg.push_str("<g class=\"axis\">\n");
    for tick in axis.ticks(HEIGHT, APART) {
        let at = (1.0 - axis.relative_position(tick.value)) * HEIGHT;
        let class = if tick.labelled { "grid" } else { "minor" };
        let _ = writeln!(svg, r#"<path class="{class}" d="M0 {at:.1}H{WIDTH}"/>"#);
        if tick.labelled {
            let _ = writeln!(
                svg,
                r#"<text x="-6" y="{:.1}" text-anchor="end">{}</text>"#,
                at + 4.0,
                (measure.label)(tick.value)
            );
        }
    }
    svg.push_str("</g>\n");
}

#[cfg(test)]
mod tests {
    use super::super::Spacing;
    use super::*;

    /// Returns the approximate x at which a text ends.
    fn ends(line: &str) -> Option<f64> {
        let (before, text) = line.rsplit_once("</text>")?.0.rsplit_once('>')?;
        let x = before.rsplit_once(" x=\"")?.1.split('"').next()?;
        Some(x.parse::<f64>().ok()? + count(text.chars().count()) * LETTER)
    }

    #[test]
    fn a_protocol_has_its_colour_wherever_it_stands() {
        let names = [
            "corosync (model)",
            "mine",
            "ringwright, patient",
            "ringwright, fast",
        ];
        assert_eq!(colours(names), [1, 6, 5, 0]);
        assert_eq!(colours(["ringwright", "corosync", "corosync 2"]), [0, 1, 6]);
    }

    #[test]
    fn header_fits_the_minimum_width() {
        let measure = Measure {
            name: "nodes".into(),
            spacing: Spacing::Linear,
            label: |value| value.to_string(),
            ticks: None,
        };
        let panel = Panel {
            heading: "kill".into(),
            y: measure.clone(),
            points: Vec::new(),
        };
        let chart = Chart {
            title: "A title".into(),
            subtitle: "a word and another one ".repeat(12),
            lines: (0..8)
                .map(|line| format!("corosync 3.1.7, loss {line} %"))
                .collect(),
            rows: vec![vec![panel]],
            x: measure,
        };
        let (head, _) = head(&chart, WIDTH_MIN);
        let widest = head.lines().filter_map(ends).fold(0.0, f64::max);
        assert!(
            (WIDTH_MIN / 2.0..=WIDTH_MIN).contains(&widest),
            "{widest}: {head}"
        );
        assert!(svg(&chart).contains(&format!("width=\"{WIDTH_MIN}\"")));
        assert_eq!(head.matches("corosync").count(), 8);
    }
}
