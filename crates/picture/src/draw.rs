//! Draws a scene as SVG: its verdict above, the cluster, and the causes of broken paths below.
//!
//! Text can't be measured here, so its width is estimated from the number of characters.

use std::collections::BTreeSet;
use std::fmt::Write;

use crate::layout::{self, Card, Point, float};
use crate::{Cause, Scene};

/// The width of the picture in px. It fits a phone, and two pictures fit a README.
const WIDTH: f64 = 380.0;
/// The height of the part with the machines, in px.
const CLUSTER_HEIGHT: f64 = 284.0;
/// The space beside the text, in px.
const MARGIN: f64 = 12.0;
/// The distance between two lines of text, in px.
const LINE: f64 = 18.0;
/// The most characters in a line of text.
const COLUMNS: usize = 48;
/// Half the width and half the height of a card, in px.
const CARD: Point = (48.0, 19.0);
/// The space above or below a ring's cards for its label, in px.
const LABEL: f64 = 15.0;
/// How far the badge of a resource rises above its card, in px.
const BADGE: f64 = 11.0;

const LEGEND: &str = "Each shaded area is a ring: a group of members.";

/// Escapes a text for HTML and SVG, also within an attribute.
#[must_use]
pub fn escape(text: &str) -> String {
    let entities = [
        ('&', "&amp;"),
        ('<', "&lt;"),
        ('>', "&gt;"),
        ('"', "&quot;"),
        ('\'', "&#39;"),
    ];
    let replace = |text: String, (character, entity)| text.replace(character, entity);
    // XML allows no other control characters.
    let is_control = |c: char| c.is_control() && !matches!(c, '\n' | '\t');
    let text = text.replace(is_control, "\u{fffd}");
    entities.into_iter().fold(text, replace)
}

fn wrap(text: &str) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split(' ') {
        match lines.last_mut() {
            Some(line) if line.chars().chain(word.chars()).count() < COLUMNS => {
                line.extend([" ", word]);
            }
            _ => lines.push(word.into()),
        }
    }
    lines
}

/// Writes a paragraph below `y`, and moves `y` to its last line.
fn paragraph(svg: &mut String, y: &mut f64, class: &str, text: &str) {
    for line in wrap(text) {
        *y += LINE;
        let line = escape(&line);
        let _ = writeln!(
            svg,
            r#"<text class="{class}" x="{MARGIN}" y="{y}">{line}</text>"#
        );
    }
}

/// Writes a centred label. A text of more than `fitting` characters is squeezed to `width` px, and
/// loses its middle if it is far too long.
fn label(svg: &mut String, class: &str, (x, y): Point, text: &str, (fitting, width): (usize, u32)) {
    let mut letters: Vec<char> = text.chars().collect();
    if letters.len() > fitting * 3 / 2 {
        letters.splice(fitting..letters.len() + 1 - fitting / 2, ['…']);
    }
    let squeeze = if letters.len() > fitting {
        format!(r#" textLength="{width}" lengthAdjust="spacingAndGlyphs""#)
    } else {
        String::new()
    };
    let text = escape(&String::from_iter(letters));
    let _ = write!(
        svg,
        r#"<text class="label {class}" x="{x:.0}" y="{y:.0}"{squeeze}>{text}</text>"#
    );
}

/// Returns the picture of a scene. `head` is put at the beginning of the element.
pub(crate) fn svg(title: &str, scene: &Scene, head: &str) -> String {
    let (mut body, mut y) = (String::new(), 6.0);
    paragraph(&mut body, &mut y, "title", title);
    y += 3.0;
    let (verdicts, causes) = (scene.verdicts(), scene.causes());
    for (text, is_bad) in &verdicts {
        paragraph(
            &mut body,
            &mut y,
            if *is_bad { "bad" } else { "good" },
            text,
        );
    }
    y += 6.0;
    body += &cluster(scene, y);
    y += CLUSTER_HEIGHT - 4.0;
    // The height stays the same while few paths break and heal, so that the page doesn't jump.
    let least = y + 3.0 * LINE;
    for text in &causes {
        paragraph(&mut body, &mut y, "cause", text);
    }
    y = y.max(least - LINE);
    paragraph(&mut body, &mut y, "legend", LEGEND);
    let words = verdicts.into_iter().map(|(text, _)| text).chain(causes);
    let words = escape(&format!("{title}: {}", words.collect::<Vec<_>>().join(" ")));
    let height = y + MARGIN;
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" class=\"cluster\" width=\"{WIDTH}\" \
         height=\"{height}\" viewBox=\"0 0 {WIDTH} {height}\" role=\"group\" \
         aria-label=\"{words}\">\n{head}<rect class=\"paper\" x=\"1\" y=\"1\" width=\"{}\" \
         height=\"{}\" rx=\"8\"/>\n{body}</svg>\n",
        WIDTH - 2.0,
        height - 2.0
    )
}

/// Returns the part with the machines, which begins at `top`. A large cluster is scaled down.
fn cluster(scene: &Scene, top: f64) -> String {
    let cards = layout::cards(scene);
    let range = |of: fn(&Card) -> f64| {
        let values = cards.iter().map(of);
        values.fold((0.0_f64, 0.0_f64), |(low, high), value| {
            (low.min(value), high.max(value))
        })
    };
    let ((left, right), (high, low)) = (range(|card| card.centre.0), range(|card| card.centre.1));
    let width = (right - left + 2.0 * CARD.0 + 50.0).max(WIDTH);
    let height = (low - high + 2.0 * (CARD.1 + LABEL) + BADGE + 34.0).max(CLUSTER_HEIGHT);
    let (x, y) = (left + right - width, high + low - BADGE - height);
    let mut svg = format!(
        "<svg y=\"{top}\" width=\"{WIDTH}\" height=\"{CLUSTER_HEIGHT}\" \
         viewBox=\"{:.0} {:.0} {width:.0} {height:.0}\">\n",
        x / 2.0,
        y / 2.0
    );
    let rings: BTreeSet<_> = cards.iter().filter_map(|card| card.ring).collect();
    let mut labels = String::new();
    for first in rings {
        let members = cards.iter().filter(|card| card.ring == Some(first));
        let centres: Vec<_> = members.map(|card| card.centre).collect();
        ring(&mut svg, &mut labels, scene, first, &centres);
    }
    links(&mut svg, scene, &cards);
    svg += &labels;
    for card in &cards {
        draw_card(&mut svg, scene, card);
    }
    svg + "</svg>\n"
}

/// Draws the area of the ring of the machine `first`. Its label goes to `labels`, which cover
/// links.
fn ring(svg: &mut String, labels: &mut String, scene: &Scene, first: usize, centres: &[Point]) {
    let Some(view) = &scene.machines[first].view else {
        return;
    };
    let (class, words) = match view.is_quorate {
        true if scene.is_split_brain() => ("split", "has quorum"),
        true => ("has-quorum", "has quorum"),
        false => ("no-quorum", "no quorum"),
    };
    // The label is on the outer side of the ring, where no link passes.
    let is_above = centres.iter().map(|(_, y)| y).sum::<f64>() < -1.0;
    let outwards = |y: f64| if is_above { -y } else { y };
    let outermost = centres
        .iter()
        .map(|(_, y)| outwards(*y))
        .fold(f64::MIN, f64::max);
    let is_labelled = |y: f64| outwards(y) > outermost - 1.0;
    let corners = centres.iter().flat_map(|&(x, y)| {
        let (above, below) = match (is_labelled(y), is_above) {
            (true, true) => (LABEL + 6.0, 0.0),
            (true, false) => (4.0, LABEL),
            (false, _) => (4.0, 0.0),
        };
        [x - CARD.0, x + CARD.0].map(|x| [(x, y - CARD.1 - above), (x, y + CARD.1 + below)])
    });
    let mut points = String::new();
    for (x, y) in layout::hull(corners.flatten().collect()) {
        let _ = write!(points, "{x:.0},{y:.0} ");
    }
    // A wide stroke rounds the corners, and a wider stroke below it makes the edge.
    for part in ["edge", "area"] {
        let _ = writeln!(
            svg,
            r#"<polygon class="{part} {class}" points="{points}"/>"#
        );
    }
    let labelled: Vec<_> = centres.iter().filter(|(_, y)| is_labelled(*y)).collect();
    let x = labelled.iter().map(|(x, _)| x).sum::<f64>() / float(labelled.len());
    let baseline = if is_above { BADGE + 5.0 } else { LABEL + 3.0 };
    let place = (x, outwards(outermost + CARD.1 + baseline));
    label(labels, &format!("verdict {class}"), place, words, (12, 96));
}

/// Draws the link between each two cards, and the packets that go to a twin.
fn links(svg: &mut String, scene: &Scene, cards: &[Card]) {
    let mut card_of = vec![0; scene.machines.len()];
    let own = || cards.iter().enumerate().filter(|(_, card)| !card.is_twin);
    for (at, card) in own() {
        card.machines.iter().for_each(|index| card_of[*index] = at);
    }
    let paths = scene.paths.iter();
    let broken: BTreeSet<_> = paths
        .map(|path| (card_of[path.from], card_of[path.to]))
        .collect();
    for (one, a) in own() {
        for (other, b) in own().filter(|(other, _)| *other > one) {
            let ways = [(one, other), (other, one)].map(|way| broken.contains(&way));
            let ends = [a, b].map(|card| &scene.machines[card.machines[0]]);
            let _ = write!(svg, r#"<g data-link="{} {}" "#, ends[0].id, ends[1].id);
            let _ = match ways {
                [false, false] => write!(svg, r#"class="link">"#),
                _ => write!(svg, r#"class="link broken">"#),
            };
            match ways {
                [true, false] => line(svg, a.centre, b.centre, true, true),
                [false, true] => line(svg, b.centre, a.centre, true, true),
                [is_broken, _] => line(svg, a.centre, b.centre, is_broken, false),
            }
            svg.push_str("</g>\n");
        }
    }
    for twin in cards.iter().filter(|card| card.is_twin) {
        let paths = scene.paths.iter();
        let astray = paths.filter(|path| path.cause == Cause::Twin && path.to == twin.machines[0]);
        for sender in astray
            .map(|path| card_of[path.from])
            .collect::<BTreeSet<_>>()
        {
            svg.push_str(r#"<g class="astray">"#);
            line(svg, cards[sender].centre, twin.centre, false, true);
            svg.push_str("</g>\n");
        }
    }
}

/// Draws a line from the edge of one card to the edge of another.
fn line(svg: &mut String, from: Point, to: Point, has_cross: bool, has_arrow: bool) {
    let (dx, dy) = (to.0 - from.0, to.1 - from.1);
    let length = dx.hypot(dy);
    let inside = length * ((CARD.0 + 3.0) / dx.abs()).min((CARD.1 + 3.0) / dy.abs());
    let (end, angle) = (length - inside, dy.atan2(dx).to_degrees());
    let _ = write!(
        svg,
        r#"<g transform="translate({:.0} {:.0}) rotate({angle:.1})"><path class="target" d="M{inside:.0} 0H{end:.0}"/><path class="wire" d="M{inside:.0} 0H{end:.0}"/>"#,
        from.0, from.1
    );
    if has_arrow {
        let _ = write!(svg, r#"<path class="arrow" d="M{end:.0} 0l-12 -6v12z"/>"#);
    }
    if has_cross {
        let _ = write!(
            svg,
            r#"<g class="cross" transform="translate({:.0} 0) rotate({:.1})"><circle r="10"/><path d="M-4 -4l8 8m0 -8l-8 8"/></g>"#,
            length / 2.0,
            -angle
        );
    }
    svg.push_str("</g>");
}

fn draw_card(svg: &mut String, scene: &Scene, card: &Card) {
    let (index, (x, y)) = (card.machines[0], card.centre);
    let machine = &scene.machines[index];
    let (class, name, note) = match card.machines.len() {
        _ if card.is_twin => ("twin", "other machine", format!("{}'s IP", machine.name)),
        1 if machine.state.is_empty() && scene.is_outdated(index) => {
            ("", &*machine.name, "outdated view".into())
        }
        1 => ("", &*machine.name, machine.state.into()),
        count => ("", &*machine.name, format!("and {} more", count - 1)),
    };
    let idle = if machine.view.is_none() { " idle" } else { "" };
    let role = if card.is_twin { "twin" } else { "machine" };
    let _ = write!(
        svg,
        r#"<g class="card {class}{idle}" data-{role}="{}"><rect x="{:.0}" y="{:.0}" width="{}" height="{}" rx="5"/>"#,
        machine.id,
        x - CARD.0,
        y - CARD.1,
        2.0 * CARD.0,
        2.0 * CARD.1
    );
    let baseline = if note.is_empty() { y + 5.0 } else { y + 1.0 };
    label(svg, "name", (x, baseline), name, (10, 88));
    label(svg, "note", (x, y + 14.0), &note, (14, 88));
    let resources = scene.resources.iter();
    let held = resources.filter(|resource| !card.is_twin && resource.holders.contains(&index));
    if let [first, more @ ..] = &held.collect::<Vec<_>>()[..] {
        let text = match more.len() {
            0 => first.name.clone(),
            count => format!("{} +{count}", first.name),
        };
        let (left, top) = (x - CARD.0 - 6.0, y - CARD.1 - BADGE);
        let _ = write!(
            svg,
            r#"<rect class="badge" x="{left:.0}" y="{top:.0}" width="108" height="17" rx="8"/>"#
        );
        label(svg, "held", (x, top + 12.5), &text, (14, 98));
    }
    svg.push_str("</g>\n");
}
