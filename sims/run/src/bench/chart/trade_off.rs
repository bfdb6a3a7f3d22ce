//! Draws the trade-off between the time to agree on a lost node and the rate of false exclusions,
//! after Chen, Toueg and Aguilera, "On the Quality of Service of Failure Detectors" (2002).
//!
//! Good protocols have nearly the same curve, so curves would hide each other. Instead, each
//! protocol has a row, in which a dot's position is its time, and its number is its rate.

use std::fmt::Write;

use super::axis::{Axis, Spacing};
use super::draw::{MARGIN, colours, count, document, heading};
use crate::bench::table::{axis_label, seconds};
use crate::pages::escape;

/// The width of the picture in px.
const WIDTH: f64 = 580.0;
/// Where the rows begin, right of their names, in px.
const LEFT: f64 = 162.0;
/// The height of a row in px.
const ROW: f64 = 54.0;
/// The least distance between two dots that both have a number, in px.
const APART: f64 = 30.0;

/// One setting of a protocol's timers.
#[derive(Clone, Copy, Debug)]
pub struct Setting {
    /// The median time to agree on a lost node; infinite if the views never agree.
    pub seconds: f64,
    /// The healthy nodes that were excluded, per hour.
    pub exclusions: f64,
    /// True for the timers that a user gets without tuning.
    pub is_default: bool,
}

/// Formats two significant digits, or a whole number.
fn two_digits(number: f64) -> String {
    let places = [9.95, 0.995]
        .iter()
        .filter(|limit| number < **limit)
        .count();
    let text = format!("{number:.places$}");
    match places {
        0 => text,
        _ => text.trim_end_matches('0').trim_end_matches('.').into(),
    }
}

/// Returns the chart as a standalone SVG file. `conditions` says what was simulated, and
/// `default` is the word for the settings that are marked.
pub fn trade_off(conditions: &str, default: &str, rows: &[(String, Vec<Setting>)]) -> String {
    let title = "Time to agree on a lost node, and its price";
    let subtitle = format!(
        "Each dot is one setting of the timers, and further left is faster. Its number is the \
         price: healthy nodes that are excluded per hour. {conditions}"
    );
    let (mut svg, top) = heading(title, &subtitle, WIDTH);
    let (top, right) = (top + 12.0, WIDTH - MARGIN - 26.0);
    let bottom = top + ROW * count(rows.len());
    let settings = rows.iter().flat_map(|(_, settings)| settings);
    let axis = Axis::fitting(Spacing::Logarithmic, settings.map(|it| it.seconds));
    let place = |seconds: f64| LEFT + axis.relative_position(seconds).min(1.0) * (right - LEFT);
    for tick in axis
        .ticks(right - LEFT, 48.0)
        .iter()
        .filter(|tick| tick.labelled)
    {
        let _ = writeln!(
            svg,
            r#"<g class="axis"><path class="grid" d="M{0:.1} {top}V{bottom}"/><text x="{0:.1}" y="{1}" text-anchor="middle">{2}</text></g>"#,
            place(tick.value),
            bottom + 16.0,
            axis_label(tick.value, "s")
        );
    }
    let colours = colours(rows.iter().map(|(name, _)| name.as_str()));
    for (row, ((name, settings), colour)) in rows.iter().zip(colours).enumerate() {
        let y = top + ROW * (count(row) + 0.5);
        let is_shown = |setting: &&Setting| setting.is_default || axis.holds(setting.seconds);
        let mut shown: Vec<_> = settings.iter().filter(is_shown).collect();
        shown.sort_by_key(|setting| !setting.is_default);
        let places = || shown.iter().map(|setting| place(setting.seconds));
        let _ = writeln!(
            svg,
            r#"<text class="name large c{colour}" x="{MARGIN}" y="{}">{}</text><path class="spread c{colour}" d="M{:.1} {y}H{:.1}"/>"#,
            y + 5.0,
            escape::text(name),
            places().reduce(f64::min).unwrap_or(LEFT),
            places().reduce(f64::max).unwrap_or(LEFT)
        );
        let mut drawn: Vec<f64> = Vec::new();
        for (setting, x) in shown.iter().zip(places()) {
            if drawn.iter().all(|other| (other - x).abs() >= APART) {
                drawn.push(x);
                dot(&mut svg, setting, default, colour, (x, y));
            }
        }
    }
    document(title, &subtitle, (WIDTH, bottom + 16.0 + MARGIN), &svg)
}

fn dot(svg: &mut String, setting: &Setting, default: &str, colour: usize, (x, y): (f64, f64)) {
    let (radius, class, unit) = if setting.is_default {
        (8.0, "large", "/h")
    } else if setting.exclusions >= 1000.0 {
        // Four bare digits would read as a year.
        (3.5, "subtitle", "/h")
    } else {
        (3.5, "subtitle", "")
    };
    let _ = writeln!(
        svg,
        r#"<circle class="mark c{colour}" cx="{x:.1}" cy="{y}" r="{radius}"/><text class="{class}" x="{x:.1}" y="{}" text-anchor="middle">{}{unit}</text>"#,
        y - radius - 4.0,
        two_digits(setting.exclusions)
    );
    if setting.is_default {
        let time = seconds(setting.seconds);
        let _ = writeln!(
            svg,
            r#"<text class="name c{colour}" x="{x:.1}" y="{}" text-anchor="middle">{default}: {time}</text>"#,
            y + 21.0
        );
    }
}
