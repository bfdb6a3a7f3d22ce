//! Properties of all clusters: decisions are deterministic and stable, the order of siblings is
//! irrelevant, nothing runs twice, and bans are respected.

use std::collections::BTreeMap;

use proptest::prelude::*;
use ringwright_scheduler::cib::{
    Clone, Colocation, Constraint, Group, HistoryEntry, INFINITY, Location, Order, Primitive,
    Resource,
};
use ringwright_scheduler::{Active, Cib, Options, active, place};

const OPTIONS: Options = Options {
    release: None,
    now: Some(1_700_000_000),
    clock: 0,
    scores: true,
    instructions: false,
};

/// Digest of no parameters.
const DIGEST: &str = "f2317cad3d54cec5d7d7aa7d0bf35cf8";

#[derive(Clone, Copy, Debug, PartialEq)]
enum Kind {
    Primitive,
    Group,
    Clone,
}

/// The state of a node.
#[derive(Clone, Copy, Debug, PartialEq)]
enum State {
    Online,
    Standby,
    Offline,
    Lost,
}

/// A cluster without failures or unusual features. Indices are taken modulo the number of items.
#[derive(Clone, Debug)]
struct Spec {
    /// True if the cluster is written as Pacemaker 3 would write it.
    newer: bool,
    nodes: Vec<State>,
    fencing: bool,
    /// Resources, and the node where each runs, if any.
    resources: Vec<(Kind, Option<usize>)>,
    /// Location constraints, each as the index of a resource, the index of a node, and a score.
    locations: Vec<(usize, usize, i32)>,
    colocations: Vec<(usize, usize, i32)>,
    orders: Vec<(usize, usize, bool)>,
    stickiness: u32,
}

fn spec() -> impl Strategy<Value = Spec> {
    let state = prop_oneof![
        8 => Just(State::Online),
        1 => Just(State::Standby),
        1 => Just(State::Offline),
        1 => Just(State::Lost),
    ];
    let kind = prop_oneof![
        3 => Just(Kind::Primitive),
        1 => Just(Kind::Group),
        1 => Just(Kind::Clone),
    ];
    let score = || prop::sample::select(vec![-INFINITY, -INFINITY, -50, 50, 100, INFINITY]);
    let number = 0_usize..60;
    (
        any::<bool>(),
        prop::collection::vec(state, 1..5),
        any::<bool>(),
        prop::collection::vec((kind, prop::option::of(number.clone())), 1..6),
        prop::collection::vec((number.clone(), number.clone(), score()), 0..5),
        prop::collection::vec((number.clone(), number.clone(), score()), 0..3),
        prop::collection::vec((number.clone(), number, any::<bool>()), 0..3),
        1_u32..200,
    )
        .prop_map(
            |(newer, nodes, fencing, resources, locations, colocations, orders, stickiness)| Spec {
                newer,
                nodes,
                fencing,
                resources,
                locations,
                colocations,
                orders,
                stickiness,
            },
        )
}

fn primitive(id: &str) -> Primitive {
    Primitive::new(id, "ocf:pacemaker:Dummy")
}

impl Spec {
    fn node(&self, number: usize) -> String {
        format!("n{}", number % self.nodes.len())
    }

    fn resource(&self, number: usize) -> String {
        format!("r{}", number % self.resources.len())
    }

    /// Returns the primitives of a resource.
    fn primitives(&self, number: usize) -> Vec<String> {
        let id = self.resource(number);
        match self.resources[number % self.resources.len()].0 {
            Kind::Primitive => vec![id],
            Kind::Clone => vec![format!("{id}p")],
            Kind::Group => vec![format!("{id}a"), format!("{id}b")],
        }
    }

    fn cib(&self) -> Cib {
        let fencing = if self.fencing { "true" } else { "false" };
        let schema = if self.newer { "4.0" } else { "3.9" };
        let mut b = Cib::builder()
            .attribute("validate-with", &format!("pacemaker-{schema}"))
            .option("stonith-enabled", fencing)
            .rsc_default("resource-stickiness", &self.stickiness.to_string());
        for (number, state) in self.nodes.iter().enumerate() {
            let name = self.node(number);
            b = match state {
                State::Online => b.node(&*name),
                State::Standby => b.node(&*name).transient(&name, "standby", "on"),
                State::Offline => b.offline(&*name),
                State::Lost => b.lost(&*name),
            };
        }
        if self.fencing {
            b = b.resource(Primitive::new("fencing", "stonith:fence_dummy"));
        }
        for (number, (kind, home)) in self.resources.iter().enumerate() {
            let id = self.resource(number);
            let names = self.primitives(number);
            let inside = names.iter().map(|n| primitive(n));
            let resource: Resource = match kind {
                Kind::Primitive => primitive(&id).into(),
                Kind::Group => Group::new(&id, inside).into(),
                Kind::Clone => Clone::new(&id, primitive(&names[0])).into(),
            };
            b = b.resource(resource);
            let Some(home) = home else { continue };
            for (node, state) in self.nodes.iter().enumerate() {
                let here = *home % self.nodes.len() == node || *kind == Kind::Clone;
                if matches!(state, State::Offline) || !here {
                    continue;
                }
                for name in &names {
                    let started = HistoryEntry::completed("start", 0, 0).digest(DIGEST);
                    b = b.history(&self.node(node), name, [started]);
                }
            }
        }
        for &(r, n, score) in &self.locations {
            b = b.constraint(Location::new(&self.resource(r), &self.node(n), score));
        }
        // Constraints only lead from a higher to a lower index, so that they never form a cycle.
        let pair = |x: usize, y: usize| {
            let (x, y) = (x % self.resources.len(), y % self.resources.len());
            (x != y).then(|| (self.resource(x.max(y)), self.resource(x.min(y))))
        };
        let is_clone = |n: usize| self.resources[n % self.resources.len()].0 == Kind::Clone;
        for &(x, y, score) in &self.colocations {
            // A finite negative colocation with a clone is left out. It is applied to one instance
            // after the other while nodes remain, so the result depends on the instances' order,
            // and Pacemaker moves resources that it has already placed.
            if (is_clone(x) || is_clone(y)) && (-INFINITY + 1..0).contains(&score) {
                continue;
            }
            if let Some((then, first)) = pair(x, y) {
                b = b.constraint(Colocation::new(&then, &first, score));
            }
        }
        for &(x, y, optional) in &self.orders {
            if let Some((then, first)) = pair(x, y) {
                let kind = if optional { "Optional" } else { "Mandatory" };
                b = b.constraint(Order::new(&first, &then).set("kind", kind));
            }
        }
        b.build().expect("the parts fit together")
    }
}

/// Returns the final placements.
fn placed(cib: &Cib) -> Vec<Active> {
    let placement = place(cib, &OPTIONS).expect("it is supported");
    active(&placement.graph.simulate(cib), &OPTIONS).expect("it is supported")
}

/// Removes instance numbers, which depend on the order of histories.
fn anonymous(active: &[Active]) -> BTreeMap<(String, String), usize> {
    let mut found = BTreeMap::new();
    for a in active {
        let name = a.resource.split(':').next().unwrap_or_default();
        *found.entry((name.into(), a.node.to_string())).or_default() += 1;
    }
    found
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn placement_is_deterministic(spec in spec()) {
        let (one, two) = (spec.cib(), spec.cib());
        let (one, two) = (place(&one, &OPTIONS).unwrap(), place(&two, &OPTIONS).unwrap());
        prop_assert_eq!(one.changes, two.changes);
        prop_assert_eq!(one.graph.steps, two.graph.steps);
        prop_assert_eq!(one.scores, two.scores);
        prop_assert_eq!(one.reasons, two.reasons);
    }

    #[test]
    fn placed_resources_stay(spec in spec()) {
        // The property doesn't hold with colocations: a resource's scores then depend on where
        // others ran before, so Pacemaker moves it once more. Nor does it hold if nodes have
        // different scores for a clone, whose instances then swap places.
        let mut spec = spec;
        spec.colocations.clear();
        let clones: Vec<bool> = spec.resources.iter().map(|(kind, _)| *kind == Kind::Clone).collect();
        spec.locations.retain(|(resource, _, score)| *score < 0 || !clones[resource % clones.len()]);
        let cib = spec.cib();
        let once = place(&cib, &OPTIONS).unwrap().graph.simulate(&cib);
        let again = place(&once, &OPTIONS).unwrap();
        // Blocked actions are planned again each time, so they don't count.
        let changes: Vec<_> = again.changes.iter().filter(|c| !c.blocked).collect();
        prop_assert!(changes.is_empty(), "{changes:?} {}", once.to_xml());
        let steps: Vec<_> = again.graph.steps.iter().filter(|s| !s.pseudo).collect();
        prop_assert!(steps.is_empty(), "{steps:?} {}", once.to_xml());
    }

    #[test]
    fn sibling_order_does_not_matter(spec in spec(), seed in any::<usize>()) {
        let cib = spec.cib();
        let mut turned = cib.clone();
        // Resources and colocations are not reordered, because their order decides which resource
        // is placed first.
        turned.nodes.reverse();
        let states = &mut turned.status.nodes;
        let by = seed % states.len();
        states.rotate_left(by);
        for state in states {
            state.history.reverse();
        }
        let is_location = |c: &Constraint| matches!(c, Constraint::Location(_));
        turned.constraints.sort_by_key(is_location);
        let others = turned.constraints.partition_point(|c| !is_location(c));
        turned.constraints[others..].reverse();
        let read = Cib::parse("turned.xml", &turned.to_xml()).unwrap().cib;
        prop_assert_eq!(anonymous(&placed(&cib)), anonymous(&placed(&read)));
    }

    #[test]
    fn nothing_runs_twice(spec in spec()) {
        let found = anonymous(&placed(&spec.cib()));
        for (number, (kind, _)) in spec.resources.iter().enumerate() {
            for name in spec.primitives(number) {
                let homes: Vec<_> = found.iter().filter(|((n, _), _)| *n == name).collect();
                prop_assert!(homes.iter().all(|(_, count)| **count == 1), "{homes:?}");
                prop_assert!(*kind == Kind::Clone || homes.len() <= 1, "{homes:?}");
            }
        }
    }

    #[test]
    fn bans_hold(spec in spec()) {
        let cib = spec.cib();
        let found = anonymous(&placed(&cib));
        for &(resource, node, score) in &spec.locations {
            // Resources of a lost node may still be there.
            let lost = spec.nodes[node % spec.nodes.len()] == State::Lost;
            if score != -INFINITY || lost && spec.fencing {
                continue;
            }
            for name in spec.primitives(resource) {
                let key = (name, spec.node(node));
                prop_assert!(!found.contains_key(&key), "{key:?}");
            }
        }
    }
}
