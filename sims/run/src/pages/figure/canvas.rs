//! The drawing primitives for a timeline's figure: bars, labels and lines, positioned by time.
//!
//! Each SVG element also carries its times as attributes, so that the page's script can lay it out
//! again for another width or time range.

use std::fmt::Write;

use ringwright_step::timeline::Micros;

use crate::pages::escape;

/// Maximum width of a character in labels, in px.
pub(super) const CHARACTER: f64 = 6.7;
/// Space between a label and the ends of its bar in px.
const PADDING: f64 = 5.0;

/// A picture being drawn.
pub(super) struct Canvas {
    /// The SVG elements so far.
    pub(super) svg: String,
    /// The mapping from times to x positions.
    pub(super) scale: Scale,
}

/// Maps times to pixels.
#[derive(Clone, Copy)]
pub(super) struct Scale {
    /// The time at the right edge, in µs; the left edge is 0.
    pub(super) until: Micros,
    /// Width of the whole picture in px.
    pub(super) width: f64,
}

impl Scale {
    pub(super) fn x(&self, at: Micros) -> f64 {
        float(at) / float(self.until.max(1)) * self.width
    }
}

#[expect(
    clippy::cast_precision_loss,
    reason = "microseconds below 2^52 are 142 years"
)]
pub(super) fn float(number: u64) -> f64 {
    number as f64
}

/// Returns the first of the texts, which are sorted by decreasing length, that fits into `width`
/// px; empty if none does.
fn first_fitting<'a>(texts: &[&'a str], width: f64) -> &'a str {
    let fits = |text: &&&str| label_width(text) + 2.0 * PADDING <= width;
    texts.iter().find(fits).copied().unwrap_or("")
}

/// Returns the width of a label in px.
pub(super) fn label_width(text: &str) -> f64 {
    float(text.chars().count() as u64) * CHARACTER
}

impl Canvas {
    pub(super) fn new(scale: Scale) -> Self {
        let svg = String::new();
        Self { svg, scale }
    }

    /// Draws a bar over a time range.
    pub(super) fn bar(&mut self, class: &str, span: (Micros, Micros), y: f64, height: f64) {
        let (from, to) = span;
        let x = self.scale.x(from);
        let width = (self.scale.x(to) - x).max(1.0);
        let _ = writeln!(
            self.svg,
            r#"<rect class="t {class}" data-a="{from}" data-b="{to}" x="{x:.1}" y="{y:.1}" width="{width:.1}" height="{height:.1}"/>"#
        );
    }

    /// Draws the longest of the texts that fits into a time range; `y` is the baseline.
    pub(super) fn label(&mut self, class: &str, span: (Micros, Micros), y: f64, texts: &[&str]) {
        let (from, to) = span;
        let x = self.scale.x(from);
        let text = first_fitting(texts, self.scale.x(to) - x);
        let _ = writeln!(
            self.svg,
            r#"<text class="t {class}" data-a="{from}" data-b="{to}" data-texts="{}" x="{:.1}" y="{y:.1}">{}</text>"#,
            escape::text(&texts.join("|")),
            x + PADDING,
            escape::text(text)
        );
    }

    /// Draws a vertical line at a time.
    pub(super) fn tick(&mut self, class: &str, at: Micros, from: f64, to: f64) {
        let x = self.scale.x(at);
        let _ = writeln!(
            self.svg,
            r#"<line class="t {class}" data-a="{at}" x1="{x:.1}" x2="{x:.1}" y1="{from:.1}" y2="{to:.1}"/>"#
        );
    }

    /// Draws a text at the left edge, regardless of the time range.
    pub(super) fn heading(&mut self, y: f64, name: &str, more: &str) {
        let _ = writeln!(
            self.svg,
            r#"<text class="heading" x="0" y="{y:.1}"><tspan class="name">{}</tspan> <tspan class="more">{}</tspan></text>"#,
            escape::text(name),
            escape::text(more)
        );
    }

    pub(super) fn open(&mut self, class: &str) {
        let _ = writeln!(self.svg, r#"<g class="{class}">"#);
    }

    pub(super) fn close(&mut self) {
        self.svg.push_str("</g>\n");
    }
}
