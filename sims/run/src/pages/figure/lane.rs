//! Draws one node's lane in a timeline's figure.
//!
//! From top to bottom it shows the state of the ring protocol, the membership that the node's tools
//! report, whether it holds the floating address, and the datagrams that were lost on the way to
//! it.

use std::collections::BTreeMap;

use ringwright_step::Timeline;
use ringwright_step::host::LossCause;
use ringwright_step::timeline::{Lane, Loss, Micros, Span, State};

use super::canvas::{Canvas, float};
use crate::pages::story;

/// The height of the node's name, in px.
const HEADING: f64 = 18.0;
/// The height of the bar for the protocol's state, in px.
const STATE: f64 = 18.0;
/// The height of the bar for the membership, in px.
const VIEW: f64 = 18.0;
/// The height of the bar for the floating address, in px.
const HOLDS: f64 = 5.0;
/// The height of the histogram of lost datagrams, in px.
const LOSSES: f64 = 14.0;
/// The distance from the top of a bar to the baseline of its label, in px.
const BASE: f64 = 13.0;

/// The maximum number of time slots in the histogram of lost datagrams.
const BARS_MAX: u64 = 600;

/// Draws a lane of a cluster with `nodes` nodes, starting at `y`; returns the start of the next
/// lane.
pub(super) fn draw(
    canvas: &mut Canvas,
    timeline: &Timeline,
    nodes: usize,
    lane: &Lane,
    y: f64,
) -> f64 {
    let more = format!("node {} · {}", lane.node, story::software(lane));
    canvas.open("lane");
    canvas.heading(y + BASE, &lane.name, &more);
    let mut y = y + HEADING;
    states(canvas, lane, y);
    y += STATE + 1.0;
    views(canvas, nodes, lane, y);
    y += VIEW + 1.0;
    holds(canvas, timeline, lane, y);
    y += HOLDS + 1.0;
    draw_losses(canvas, timeline, lane, y);
    canvas.close();
    y + LOSSES + 8.0
}

fn states(canvas: &mut Canvas, lane: &Lane, y: f64) {
    let parts = lane
        .spans
        .iter()
        .map(|span| ((span.from, span.to), &span.state));
    for (period, state) in story::merge_adjacent(parts) {
        let class = class(state);
        canvas.bar(&format!("state s-{class}"), period, y, STATE);
        let long = story::state(state);
        canvas.label(&format!("on-{class}"), period, y + BASE, &[&long, class]);
    }
}

/// Returns the state's class in the style sheet.
pub(super) fn class(state: &State) -> &'static str {
    match state {
        State::Off => "off",
        State::Loading => "loading",
        State::Waiting => "waiting",
        State::Gather => "gather",
        State::Commit => "commit",
        State::Recovery => "recovery",
        State::Operational => "operational",
        State::Paused => "paused",
        State::SendOnly => "send-only",
        State::Dead { .. } => "dead",
    }
}

fn views(canvas: &mut Canvas, nodes: usize, lane: &Lane, y: f64) {
    let view = |span: &Span| {
        let shows = story::shows_membership(span);
        shows.then(|| (span.members.clone(), span.quorate, span.ring.clone()))
    };
    let parts = lane
        .spans
        .iter()
        .map(|span| ((span.from, span.to), view(span)));
    for (period, view) in story::merge_adjacent(parts) {
        let Some((members, quorate, ring)) = view else {
            continue;
        };
        canvas.bar(
            if quorate { "quorate" } else { "inquorate" },
            period,
            y,
            VIEW,
        );
        let count = format!("{} of {nodes}", members.len());
        let members = story::set(&members);
        let verdict = if quorate { "quorate" } else { "not quorate" };
        let long = format!("{members} {verdict}, ring {ring}");
        let middle = format!("{members} {verdict}");
        let texts = [
            &long,
            &middle,
            &members,
            &story::abbreviate_ranges(&members),
            &count,
        ];
        canvas.label("on-bar", period, y + BASE, &texts.map(String::as_str));
    }
    for ring in &lane.rings {
        canvas.tick("ring", ring.at, y - 3.0, y + VIEW);
    }
}

fn holds(canvas: &mut Canvas, timeline: &Timeline, lane: &Lane, y: f64) {
    for (period, who) in story::holders(timeline) {
        if who.contains(&lane.node) {
            let class = if who.len() > 1 { "alarm" } else { "holds" };
            canvas.bar(class, period, y, HOLDS);
        }
    }
}

/// Returns the category of a loss.
pub(super) fn loss_category(cause: LossCause) -> &'static str {
    match cause {
        LossCause::Cut
        | LossCause::Loss
        | LossCause::TooLong
        | LossCause::Chosen
        | LossCause::Full => "path",
        LossCause::Away | LossCause::NoOwner | LossCause::WrongOwner => "address",
        LossCause::NotBound => "closed",
        LossCause::Unlisted | LossCause::WrongKey => "refused",
    }
}

/// Returns the node whose lane shows a loss: the receiver, or the sender if there is no receiver.
fn lane_of_loss(loss: &Loss) -> u32 {
    if loss.receiver == 0 {
        loss.sender
    } else {
        loss.receiver
    }
}

/// Draws the histogram of lost datagrams, stacked by category. All lanes use the same scale.
fn draw_losses(canvas: &mut Canvas, timeline: &Timeline, lane: &Lane, y: f64) {
    let slot = (timeline.until / BARS_MAX).max(100_000);
    let mut sums: BTreeMap<(u32, Micros), BTreeMap<&str, u64>> = BTreeMap::new();
    for loss in &timeline.losses {
        let sum = sums
            .entry((lane_of_loss(loss), loss.from / slot))
            .or_default();
        *sum.entry(loss_category(loss.cause)).or_default() += u64::from(loss.count);
    }
    let total = |sum: &BTreeMap<&str, u64>| sum.values().sum::<u64>();
    let most = sums.values().map(total).max().unwrap_or(1);
    let here = sums.iter().filter(|((node, _), _)| *node == lane.node);
    for ((_, index), sum) in here {
        let all = total(sum);
        // Use the square root so that a single loss remains visible next to hundreds.
        let height = LOSSES * (float(all) / float(most)).sqrt();
        let mut top = y + LOSSES;
        for (family, count) in sum {
            let part = height * float(*count) / float(all);
            top -= part;
            let from = index * slot;
            canvas.bar(&format!("loss-{family}"), (from, from + slot), top, part);
        }
    }
}
