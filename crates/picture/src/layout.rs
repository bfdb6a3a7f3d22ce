//! Places the machines of a scene on an ellipse, so that the members of a ring are neighbours.

use std::collections::BTreeMap;
use std::f64::consts::TAU;

use crate::Scene;

/// A point in px. The origin is the centre of the ellipse, and y grows downwards.
pub(crate) type Point = (f64, f64);

/// In a larger cluster, the machines that nothing tells apart share a card.
const CARDS_MAX: usize = 6;
/// With up to this many cards, the areas of rings are apart without gaps between them.
const CARDS_WITHOUT_GAPS: usize = 4;

/// The box that stands for a machine, for several alike, or for the other owner of an address.
#[derive(Debug)]
pub(crate) struct Card {
    /// The indices of the machines. For a twin, it is the machine whose address the twin has.
    pub(crate) machines: Vec<usize>,
    /// True for the other owner of an address.
    pub(crate) is_twin: bool,
    /// The lowest index in the machine's ring; `None` for a twin.
    pub(crate) ring: Option<usize>,
    pub(crate) centre: Point,
}

pub(crate) fn float(number: usize) -> f64 {
    f64::from(u32::try_from(number).unwrap_or(u32::MAX))
}

/// Returns the machines of each card, in the order of the scene.
fn alike(scene: &Scene) -> Vec<Vec<usize>> {
    let count = scene.machines.len();
    let mut paths = vec![Vec::new(); count];
    for path in &scene.paths {
        paths[path.from].push((true, path.to, &path.cause));
        paths[path.to].push((false, path.from, &path.cause));
    }
    let mut groups: BTreeMap<_, Vec<usize>> = BTreeMap::new();
    for (index, (machine, mut paths)) in scene.machines.iter().zip(paths).enumerate() {
        let mut resources = scene.resources.iter();
        let holds = resources.any(|resource| resource.holders.contains(&index));
        let alone = (count <= CARDS_MAX || holds || machine.has_twin).then_some(index);
        let view = machine.view.as_ref();
        let view = view.map(|view| (&view.members, view.is_quorate));
        paths.sort();
        let key = (alone, view, machine.state, paths);
        groups.entry(key).or_default().push(index);
    }
    let mut groups: Vec<_> = groups.into_values().collect();
    groups.sort();
    groups
}

/// Returns the cards of a scene, clockwise from the top.
pub(crate) fn cards(scene: &Scene) -> Vec<Card> {
    let mut cards = Vec::new();
    for machines in alike(scene) {
        let card = |is_twin: bool| Card {
            machines: machines.clone(),
            is_twin,
            ring: (!is_twin).then(|| scene.ring_of(machines[0])[0]),
            centre: (0.0, 0.0),
        };
        cards.push(card(false));
        cards.extend(scene.machines[machines[0]].has_twin.then(|| card(true)));
    }
    let count = cards.len();
    let is_first =
        |cards: &[Card], at: usize| cards[at].ring != cards[(at + count - 1) % count].ring;
    // Cards only change their places if they must, so that the eye can follow a machine. Among four
    // cards, a ring may also reach around a twin.
    let firsts = (0..count).filter(|at| is_first(&cards, *at));
    let mut rings: Vec<_> = firsts.filter_map(|at| cards[at].ring).collect();
    rings.sort_unstable();
    let has_twin = cards.iter().any(|card| card.is_twin);
    let is_torn = rings.windows(2).any(|pair| pair[0] == pair[1]);
    if is_torn && (count > CARDS_WITHOUT_GAPS || !has_twin) {
        cards.sort_by_key(|card| (card.is_twin, card.ring));
    }
    let has_gaps = count > CARDS_WITHOUT_GAPS;
    let steps: Vec<_> = (0..count)
        .map(|at| 1 + usize::from(has_gaps && is_first(&cards, at)))
        .collect();
    let slots: usize = steps.iter().sum();
    let (wide, high) = match slots {
        ..=1 => (0.0, 0.0),
        2 | 3 => (122.0, 102.0),
        4 => (150.0, 112.0),
        _ => (27.0 * float(slots.max(6)), 21.0 * float(slots.max(6))),
    };
    // An odd number has one card at the top, and an even number has two.
    let mut turn = -float(steps.first().map_or(0, |step| *step)) - float(1 - slots % 2) / 2.0;
    for (card, step) in cards.iter_mut().zip(steps) {
        turn += float(step);
        let (sin, cos) = (TAU * turn / float(slots)).sin_cos();
        card.centre = (wide * sin, -high * cos);
    }
    cards
}

/// Returns the corners of the convex hull of some points (Andrew's monotone chain).
pub(crate) fn hull(mut points: Vec<Point>) -> Vec<Point> {
    points.sort_by(|a, b| a.0.total_cmp(&b.0).then(a.1.total_cmp(&b.1)));
    let mut corners = Vec::new();
    for _ in ["one side", "the other side"] {
        let mut side: Vec<Point> = Vec::new();
        for &c in &points {
            while let [.., a, b] = side[..]
                && (b.0 - a.0) * (c.1 - a.1) <= (b.1 - a.1) * (c.0 - a.0)
            {
                side.pop();
            }
            side.push(c);
        }
        side.pop();
        corners.extend(side);
        points.reverse();
    }
    corners
}
