//! Draws a [`Timeline`]: the state of the cluster above, a lane per node below, time from left to
//! right.
//!
//! The SVG is drawn here once; the page's script lays it out again for other widths and time
//! ranges.

mod axis;
mod canvas;
mod flags;
mod lane;
mod legend;
pub mod palette;
mod strip;

use std::fmt::Write;

use ringwright_step::Timeline;

use crate::pages::{escape, story};
use canvas::{Canvas, Scale};
pub use legend::entries as legend;

/// Style sheet for pages and standalone pictures.
pub const STYLE: &str = include_str!("figure.css");
/// Patterns that fill the states in addition to their colours.
pub const PATTERNS: &str = include_str!("patterns.svg");

/// Width in px of a standalone picture, and on a page until its script has measured the real width.
const WIDTH: f64 = 1000.0;
/// Margin of a standalone picture in px.
const MARGIN: f64 = 16.0;

/// Returns the picture for embedding in a page.
pub fn inline(title: &str, timeline: &Timeline) -> String {
    let (drawn, height) = draw(timeline);
    format!(
        "<svg class=\"figure\" role=\"img\" aria-label=\"{}\" data-until=\"{}\" viewBox=\"0 0 {WIDTH} {height:.0}\">\n{}</svg>\n",
        escape::text(&alt_text(title, timeline)),
        timeline.until,
        drawn
    )
}

/// Returns the picture as a standalone file for documents, in light colours.
pub fn standalone(title: &str, timeline: &Timeline) -> String {
    let (drawn, height) = draw(timeline);
    let (legend, legend_height) = legend::draw(timeline, WIDTH);
    let (whole_width, top) = (WIDTH + 2.0 * MARGIN, MARGIN + 24.0);
    let whole_height = top + height + legend_height + MARGIN;
    let mut svg = String::new();
    let _ = writeln!(
        svg,
        r#"<svg xmlns="http://www.w3.org/2000/svg" class="figure" width="{whole_width}" height="{whole_height:.0}" viewBox="0 0 {whole_width} {whole_height:.0}" role="img">"#
    );
    let _ = writeln!(
        svg,
        "<title>{}</title>",
        escape::text(&alt_text(title, timeline))
    );
    let _ = writeln!(
        svg,
        "<style>{}</style>",
        palette::inline_light_colours(STYLE)
    );
    svg.push_str(&palette::inline_light_colours(PATTERNS));
    let _ = writeln!(svg, r#"<rect class="paper" width="100%" height="100%"/>"#);
    let _ = writeln!(
        svg,
        r#"<text class="title" x="{MARGIN}" y="{:.0}">{}</text>"#,
        MARGIN + 8.0,
        escape::text(title)
    );
    let _ = writeln!(
        svg,
        r#"<svg x="{MARGIN}" y="{top}" width="{WIDTH}" height="{height:.0}">"#
    );
    let _ = write!(svg, "{drawn}</svg>");
    let _ = writeln!(
        svg,
        r#"<g transform="translate({MARGIN} {:.0})">{legend}</g></svg>"#,
        top + height
    );
    svg
}

/// Describes the picture for readers who can't see it.
fn alt_text(title: &str, timeline: &Timeline) -> String {
    let views = timeline.outcome().0.into_iter();
    let views = views.map(|(node, view)| format!("node {node}: {}", story::view(&view)));
    let mut text = format!(
        "{title}. {} nodes over {}; at the end {}.",
        timeline.lanes.len(),
        story::seconds(timeline.until),
        views.collect::<Vec<_>>().join(". ")
    );
    for ((from, to), what) in story::alarms(timeline) {
        let _ = write!(
            text,
            " From {} to {}: {what}.",
            story::seconds(from),
            story::seconds(to)
        );
    }
    text
}

/// Draws everything at a width of [`WIDTH`], and returns the height.
fn draw(timeline: &Timeline) -> (String, f64) {
    let scale = Scale {
        until: timeline.until.max(1),
        width: WIDTH,
    };
    let mut lanes = Canvas::new(scale);
    let top = strip::draw(&mut lanes, timeline, 0.0);
    let nodes = story::nodes(timeline);
    let draw = |y, lane| lane::draw(&mut lanes, timeline, nodes, lane, y);
    let bottom = timeline.lanes.iter().fold(top, draw);
    let mut behind = Canvas::new(scale);
    axis::draw(&mut behind, bottom);
    strip::mark_double_holding(&mut behind, timeline, top, bottom);
    let (flags, flags_height) = flags::draw(timeline, scale, bottom);
    let svg = format!(
        "<g class=\"body\" data-bottom=\"{bottom:.1}\" transform=\"translate(0 {flags_height:.1})\">\n{}{}</g>\n{flags}",
        behind.svg, lanes.svg
    );
    (svg, flags_height + bottom + axis::HEIGHT)
}
