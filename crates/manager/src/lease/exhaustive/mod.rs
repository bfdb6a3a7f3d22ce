//! Checks that a leased resource never has two holders, under **every** sequence of faults within a
//! bound. The search is stateright's, and the cluster that it explores is in [`world`].
//!
//! A fault normally comes when nothing changes by itself any more. An *interruption* is a fault at
//! another time: right after the previous fault, or just before or at any deadline of a lease, a
//! wait, a timer or a stale vote. `docs/internals/leases.md` says what the bounds leave out.

mod world;

use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use std::println;

use ringwright_totem::quorum::{Algorithm, DeviceOptions, Options, TwoNode};
use stateright::{Checker, HasDiscoveries, Model, Property};
use world::{Fault, World};

const ONE_HOLDER: &str = "one holder";
const MOVES: &str = "the resource moves";

/// The number of faults in a sequence, and how many of them may be interruptions.
type Bound = (u8, u8);

struct Search {
    /// The quorum options of all nodes.
    options: Options,
    /// The limits of the search.
    bound: Bound,
}

#[derive(Clone, Debug)]
struct State {
    /// The cluster.
    world: World,
    /// What may still happen.
    left: Bound,
    /// The number of the initial state.
    start: usize,
    /// The actions so far; `None` waits for the next deadline.
    history: Vec<Option<Fault>>,
}

// The state is full of absolute times, so two histories hardly ever meet, and needn't be compared.
impl Hash for State {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.start, &self.history).hash(hasher);
    }
}

impl PartialEq for State {
    fn eq(&self, other: &Self) -> bool {
        (self.start, &self.history) == (other.start, &other.history)
    }
}

impl Model for Search {
    type State = State;
    type Action = Option<Fault>;

    /// The first or the last node holds the resource, and one of these two has the slow clock.
    fn init_states(&self) -> Vec<State> {
        let last = self.options.nodes.len() - 1;
        let starts = [(0, 0), (0, last), (last, last), (last, 0)];
        let state = |(start, (holder, slow))| State {
            world: World::new(&self.options, holder, slow),
            left: self.bound,
            start,
            history: Vec::new(),
        };
        starts.into_iter().enumerate().map(state).collect()
    }

    fn actions(&self, state: &State, actions: &mut Vec<Option<Fault>>) {
        let is_settled = state.world.next_deadline().is_none();
        if state.left.0 > 0 && (is_settled || state.left.1 > 0) {
            actions.extend(state.world.faults().into_iter().map(Some));
        }
        actions.extend((!is_settled).then_some(None));
    }

    fn next_state(&self, state: &State, action: Option<Fault>) -> Option<State> {
        let mut next = state.clone();
        let State { world, left, .. } = &mut next;
        match (action, world.next_deadline()) {
            (Some(fault), deadline) => {
                *left = (left.0 - 1, left.1 - u8::from(deadline.is_some()));
                world.apply(fault);
            }
            (None, deadline) => world.pass(deadline?),
        }
        // While no fault can come, the search has no choice to make.
        while let Some(deadline) = world.next_deadline().filter(|_| left.0 == 0 || left.1 == 0) {
            world.pass(deadline);
        }
        next.history.push(action);
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        alloc::vec![
            Property::<Self>::always(ONE_HOLDER, |_, state| !state.world.has_two_holders),
            // A cluster that never fails over would have one holder too.
            Property::<Self>::sometimes(MOVES, |_, state| state.world.has_moved),
        ]
    }
}

/// Returns each kind of quorum, with the bounds of the short and of the long search.
fn quorums() -> Vec<(&'static str, Options, [Bound; 2])> {
    let of = |count| Options::new(1..=count);
    let tie_breaker = |count, node: &str| Options {
        auto_tie_breaker: 1,
        auto_tie_breaker_node: Some(node.into()),
        ..of(count)
    };
    let device = |count, algorithm, votes| Options {
        device: Some(DeviceOptions {
            votes: Some(votes),
            algorithm,
            ..DeviceOptions::default()
        }),
        ..of(count)
    };
    let two_node = |two_node_semantics| Options {
        two_node: 1,
        two_node_semantics,
        ..of(3)
    };
    let last_man_standing = |count| Options {
        last_man_standing: 1,
        ..of(count)
    };
    let few_expected = Options {
        expected_votes: 1,
        ..of(3)
    };
    let odd_tie_breaker = Options {
        wait_for_all: Some(1),
        ..tie_breaker(3, "1")
    };
    let [two, three, four] = [[(3, 1), (4, 3)], [(2, 1), (3, 2)], [(2, 0), (3, 1)]];
    alloc::vec![
        ("majority", of(3), [(3, 1), (3, 3)]),
        ("majority", of(5), [(1, 1), (2, 2)]),
        ("tie breaker 1", tie_breaker(2, "1"), two),
        ("tie breaker 1", tie_breaker(4, "1"), four),
        ("tie breaker 1, wait_for_all", odd_tie_breaker, three),
        ("tie breaker lowest", tie_breaker(4, "lowest"), four),
        ("tie breakers 1 2", tie_breaker(2, "1 2"), two),
        ("tie breakers 1 2", tie_breaker(4, "1 2"), four),
        ("two_node", two_node(TwoNode::Strict), three),
        (
            "two_node as in corosync",
            two_node(TwoNode::Corosync),
            three
        ),
        ("one vote expected", few_expected, three),
        ("last_man_standing", last_man_standing(4), four),
        (
            "device ffsplit",
            device(2, Algorithm::Ffsplit, 1),
            [(3, 1), (4, 3)]
        ),
        ("device ffsplit", device(4, Algorithm::Ffsplit, 1), four),
        ("device lms", device(2, Algorithm::Lms, 1), [(3, 0), (4, 3)]),
        ("device lms", device(3, Algorithm::Lms, 2), three),
    ]
}

/// Searches each kind of quorum within the bound that has this index.
fn check(size: usize) {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    for (name, options, bounds) in quorums() {
        let (count, bound) = (options.nodes.len(), bounds[size]);
        let name = std::format!("{count} nodes, {name}, {bound:?}");
        let checker = Search { options, bound }.checker().threads(cores);
        let checker = checker.finish_when(HasDiscoveries::AnyFailures);
        let checker = checker.spawn_dfs().join();
        if let Some(path) = checker.discovery(ONE_HOLDER) {
            let State { start, history, .. } = path.last_state();
            panic!("{name}: two holders from start {start}, after {history:?}");
        }
        assert!(checker.discovery(MOVES).is_some(), "{name}: no failover");
        println!("{name}: {} states", checker.unique_state_count());
    }
}

#[test]
fn no_short_sequence_of_faults_gives_two_holders() {
    check(0);
}

#[test]
#[ignore = "takes minutes"]
fn long_no_sequence_of_faults_gives_two_holders() {
    check(1);
}
