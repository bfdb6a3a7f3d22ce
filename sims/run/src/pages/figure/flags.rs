//! Draws the faults of a timeline as labelled flags at the top of its figure.
//!
//! Each flag has a pole that runs down through all lanes at the time of the fault. Flags that would
//! overlap go into further rows.

use std::fmt::Write;

use ringwright_step::Timeline;
use ringwright_step::timeline::{Fault, Micros};

use super::canvas::{Canvas, Scale, label_width};
use crate::pages::{escape, story};

/// Maximum number of rows; a flag that doesn't fit is drawn as a pole only.
const ROWS_MAX: usize = 5;
/// The distance between two rows, in px.
const ROW: f64 = 19.0;
/// The height of a flag, in px.
const FLAG: f64 = 16.0;
/// The distance from the top of a flag to the baseline of its text, in px.
const BASE: f64 = 12.0;
/// Space between a flag's edges and its text, in px.
const PADDING: f64 = 5.0;
/// Longer texts are truncated with an ellipsis.
const CHARACTERS_MAX: usize = 56;

/// Returns a flag for each moment with faults, which names the first of them.
fn flags(timeline: &Timeline) -> Vec<(Micros, String)> {
    let faults = story::faults(timeline);
    let moments = faults.chunk_by(|one, next| one.at == next.at);
    let flag = |faults: &[Fault]| match faults.len() - 1 {
        0 => (faults[0].at, short(&faults[0].command)),
        more => (
            faults[0].at,
            format!("{}; {more} more", short(&faults[0].command)),
        ),
    };
    moments.map(flag).collect()
}

fn short(text: &str) -> String {
    if text.chars().count() <= CHARACTERS_MAX {
        return text.to_owned();
    }
    let mut text: String = text.chars().take(CHARACTERS_MAX - 1).collect();
    text.push('…');
    text
}

/// Returns each flag's left edge and row; the row is `None` if the flag fits in none. The page's
/// script repeats this layout.
fn places(flags: &[(Micros, f64)], scale: Scale) -> Vec<(f64, Option<usize>)> {
    let mut ends = [f64::MIN; ROWS_MAX];
    let place = |(at, wide): &(Micros, f64)| {
        let x = scale.x(*at).min(scale.width - wide).max(0.0);
        let row = ends.iter().position(|end| end + 4.0 <= x);
        if let Some(row) = row {
            ends[row] = x + wide;
        }
        (x, row)
    };
    flags.iter().map(place).collect()
}

/// Draws the flags, with poles down to `bottom` below them; also returns the height of the flags.
pub(super) fn draw(timeline: &Timeline, scale: Scale, bottom: f64) -> (String, f64) {
    let flags = flags(timeline);
    let wide = |text: &str| label_width(text) + 2.0 * PADDING;
    let measured: Vec<_> = flags.iter().map(|(at, text)| (*at, wide(text))).collect();
    let places = places(&measured, scale);
    let rows = places
        .iter()
        .filter_map(|(_, row)| row.map(|row| row + 1))
        .max();
    let height = row(rows.unwrap_or(0)) + 4.0;
    let mut canvas = Canvas::new(scale);
    canvas.open("flags");
    for ((at, _), (_, place)) in flags.iter().zip(&places) {
        canvas.tick("pole", *at, row(place.unwrap_or(0)), height + bottom);
    }
    for (((at, text), (_, wide)), (x, place)) in flags.iter().zip(&measured).zip(places) {
        let hidden = if place.is_none() { " hidden" } else { "" };
        let y = row(place.unwrap_or(0));
        let _ = writeln!(
            canvas.svg,
            r#"<g class="flag{hidden}" data-a="{at}" data-wide="{wide:.1}" transform="translate({x:.1} {y:.1})"><rect width="{wide:.1}" height="{FLAG}" rx="2"/><text x="{PADDING}" y="{BASE}">{}</text></g>"#,
            escape::text(text)
        );
    }
    canvas.close();
    (canvas.svg, height)
}

/// Returns the top of a row.
fn row(number: usize) -> f64 {
    ROW * f64::from(u32::try_from(number).unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_without_room_are_hidden() {
        let scale = Scale {
            until: 100,
            width: 100.0,
        };
        let flags: Vec<(Micros, f64)> = (0..8).map(|at| (at, 40.0)).chain([(99, 40.0)]).collect();
        let places = places(&flags, scale);
        assert_eq!(places[4].1, Some(4));
        assert_eq!(places[5].1, None);
        assert_eq!(places[8], (60.0, Some(0)));
    }
}
