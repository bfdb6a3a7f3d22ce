//! Draws the strip above the lanes of a timeline's figure, which summarises the whole cluster.
//!
//! It shows the distinct memberships, how many of them are quorate, and which node holds the
//! floating address.

use ringwright_step::Timeline;

use super::canvas::Canvas;
use crate::pages::story;

/// The height of the heading, in px.
const HEADING: f64 = 18.0;
/// The height of a bar, in px.
const BAR: f64 = 18.0;
/// The space between the two bars, in px.
const GAP: f64 = 2.0;
/// Distance from the top of a bar to the baseline of its label, in px.
const BASE: f64 = 13.0;

/// Draws the strip, starting at `y`; returns the start of the next part.
pub(super) fn draw(canvas: &mut Canvas, timeline: &Timeline, y: f64) -> f64 {
    canvas.heading(
        y + BASE,
        "cluster",
        "views of its nodes · holder of the floating address",
    );
    let mut y = y + HEADING;
    canvas.open("strip");
    for (period, verdict) in story::verdicts(timeline) {
        if verdict.groups.is_empty() {
            continue;
        }
        let class = match verdict.quorate.len() {
            0 => "inquorate",
            1 => "quorate",
            _ => "alarm",
        };
        canvas.bar(class, period, y, BAR);
        let count = verdict.quorate.len();
        let sets = verdict.groups.iter().map(|(members, _)| members.as_str());
        let sets = sets.collect::<Vec<_>>().join(" ");
        let long = match &verdict.quorate[..] {
            [] => format!("{sets}: none is quorate"),
            [_] if verdict.groups.len() == 1 => format!("{sets} quorate"),
            [one] => format!("{sets}: {one} is quorate"),
            _ => format!("{sets}: {count} are quorate at once"),
        };
        let class = if count > 1 { "on-alarm" } else { "on-bar" };
        let texts = [&long, &sets, &story::abbreviate_ranges(&sets)];
        canvas.label(class, period, y + BASE, &texts.map(String::as_str));
    }
    y += BAR + GAP;
    for (period, holders) in story::holders(timeline) {
        let names: Vec<&str> = holders
            .iter()
            .map(|&node| story::name(timeline, node))
            .collect();
        match names.as_slice() {
            [] => {}
            [one] => {
                canvas.bar("holds", period, y, BAR);
                let long = format!("floating address on {one}");
                canvas.label("on-bar", period, y + BASE, &[&long, one]);
            }
            many => {
                canvas.bar("alarm", period, y, BAR);
                let who = story::list(many);
                let long = format!("floating address on {who} at once");
                canvas.label("on-alarm", period, y + BASE, &[&long, &who, "two!"]);
            }
        }
    }
    canvas.close();
    y + BAR + 8.0
}

/// Marks the times when two nodes hold the floating address, behind all lanes.
pub(super) fn mark_double_holding(canvas: &mut Canvas, timeline: &Timeline, from: f64, to: f64) {
    for (period, _) in story::holders(timeline)
        .iter()
        .filter(|(_, who)| who.len() > 1)
    {
        canvas.bar("zone", *period, from, to - from);
    }
}
