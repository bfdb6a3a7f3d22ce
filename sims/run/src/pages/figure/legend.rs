//! The legend of a timeline's figure.
//!
//! It is drawn here for a standalone picture. An HTML page makes its own legend from the same
//! entries.

use std::fmt::Write;

use ringwright_step::Timeline;

use super::canvas::label_width;
use super::lane::{class, loss_category};
use crate::pages::story;

/// The distance between two rows, in px.
const ROW: f64 = 20.0;
/// Width of a sample in px.
const SAMPLE: f64 = 22.0;

/// Returns the CSS class and the description of each kind of bar in the timeline, or of all kinds
/// if `timeline` is `None`.
pub fn entries(timeline: Option<&Timeline>) -> Vec<(String, &'static str)> {
    let wants = |found: &dyn Fn(&Timeline) -> bool| timeline.is_none_or(found);
    let mut entries = Vec::new();
    for (state, words) in story::STATES {
        let used = |t: &Timeline| {
            let mut spans = t.lanes.iter().flat_map(|lane| &lane.spans);
            spans.any(|span| class(&span.state) == *state)
        };
        if wants(&used) {
            entries.push((format!("state s-{state}"), *words));
        }
    }
    entries.push(("quorate".into(), "quorate"));
    entries.push(("inquorate".into(), "not quorate"));
    if wants(&|t| story::holders(t).iter().any(|(_, who)| !who.is_empty())) {
        entries.push(("holds".into(), "holds the floating address"));
    }
    if wants(&|t| !story::alarms(t).is_empty()) {
        entries.push(("alarm".into(), "two at once: holders, or quorate views"));
    }
    for (name, words) in [
        ("path", "lost in transit"),
        ("address", "lost: address missing or wrong"),
        ("closed", "no daemon listened"),
        ("refused", "refused: not listed, other key"),
    ] {
        if wants(&|t| {
            t.losses
                .iter()
                .any(|loss| loss_category(loss.cause) == name)
        }) {
            entries.push((format!("loss-{name}"), words));
        }
    }
    entries
}

/// Draws the samples in rows, and returns their height.
pub(super) fn draw(timeline: &Timeline, width: f64) -> (String, f64) {
    let (mut svg, mut x, mut y) = (String::new(), 0.0, 8.0);
    for (class, words) in entries(Some(timeline)) {
        let wide = SAMPLE + 6.0 + label_width(words) + 18.0;
        if x + wide > width && x > 0.0 {
            (x, y) = (0.0, y + ROW);
        }
        let _ = writeln!(
            svg,
            r#"<rect class="{class}" x="{x:.1}" y="{y:.1}" width="{SAMPLE}" height="12"/><text class="words" x="{:.1}" y="{:.1}">{words}</text>"#,
            x + SAMPLE + 6.0,
            y + 10.0
        );
        x += wide;
    }
    (svg, y + ROW)
}
