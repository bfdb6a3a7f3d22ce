//! Draws a node's lane: the state of the ring protocol, the output of its tools, the floating address, and lost datagrams.

use std::collections::BTreeMap;

use ringwright_sims::Timeline;
use ringwright_sims::host::Cause;
use ringwright_sims::timeline::{Lane, Loss, Micros, Span, State};

use super::canvas::{Canvas, float};
use crate::story;

const HEADING: f64 = 18.0;
const STATE: f64 = 18.0;
const VIEW: f64 = 18.0;
const HOLDS: f64 = 5.0;
const LOSSES: f64 = 14.0;
const BASE: f64 = 13.0;

/// Maximum number of bars for losses per lane and family.
const BARS_MAX: u64 = 600;

/// Draws a lane of a cluster with `nodes` nodes, starting at `y`; returns the start of the next lane.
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
    losses(canvas, timeline, lane, y);
    canvas.close();
    y + LOSSES + 8.0
}

fn states(canvas: &mut Canvas, lane: &Lane, y: f64) {
    let parts = lane
        .spans
        .iter()
        .map(|span| ((span.from, span.to), &span.state));
    for (stretch, state) in story::joined(parts) {
        let class = class(state);
        canvas.bar(&format!("state s-{class}"), stretch, y, STATE);
        let long = story::state(state);
        canvas.label(&format!("on-{class}"), stretch, y + BASE, &[&long, class]);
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
        State::Deaf => "deaf",
        State::Dead { .. } => "dead",
    }
}

fn views(canvas: &mut Canvas, nodes: usize, lane: &Lane, y: f64) {
    let view = |span: &Span| {
        let shows = story::shows(span);
        shows.then(|| (span.members.clone(), span.quorate, span.ring.clone()))
    };
    let parts = lane
        .spans
        .iter()
        .map(|span| ((span.from, span.to), view(span)));
    for (stretch, view) in story::joined(parts) {
        let Some((members, quorate, ring)) = view else {
            continue;
        };
        canvas.bar(
            if quorate { "quorate" } else { "inquorate" },
            stretch,
            y,
            VIEW,
        );
        let count = format!("{} of {nodes}", members.len());
        let members = story::set(&members);
        let verdict = if quorate { "quorate" } else { "not quorate" };
        let long = format!("{members} {verdict}, ring {ring}");
        let middle = format!("{members} {verdict}");
        let texts = [&long, &middle, &members, &story::ranges(&members), &count];
        canvas.label("on-bar", stretch, y + BASE, &texts.map(String::as_str));
    }
    for ring in &lane.rings {
        canvas.tick("ring", ring.at, y - 3.0, y + VIEW);
    }
}

fn holds(canvas: &mut Canvas, timeline: &Timeline, lane: &Lane, y: f64) {
    for (stretch, who) in story::holders(timeline) {
        if who.contains(&lane.node) {
            let class = if who.len() > 1 { "alarm" } else { "holds" };
            canvas.bar(class, stretch, y, HOLDS);
        }
    }
}

/// Returns the category of a loss.
pub(super) fn family(cause: Cause) -> &'static str {
    match cause {
        Cause::Cut | Cause::Loss | Cause::TooLong | Cause::Chosen | Cause::Full => "path",
        Cause::Away | Cause::NoOwner | Cause::WrongOwner => "address",
        Cause::NotBound => "closed",
        Cause::Unlisted | Cause::WrongKey => "refused",
    }
}

/// Returns the node whose lane shows a loss: the receiver, or the sender if there is no receiver.
fn place(loss: &Loss) -> u32 {
    if loss.receiver == 0 {
        loss.sender
    } else {
        loss.receiver
    }
}

fn losses(canvas: &mut Canvas, timeline: &Timeline, lane: &Lane, y: f64) {
    let slot = (timeline.until / BARS_MAX).max(100_000);
    let mut sums: BTreeMap<(u32, Micros), BTreeMap<&str, u64>> = BTreeMap::new();
    for loss in &timeline.losses {
        let sum = sums.entry((place(loss), loss.from / slot)).or_default();
        *sum.entry(family(loss.cause)).or_default() += u64::from(loss.count);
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
