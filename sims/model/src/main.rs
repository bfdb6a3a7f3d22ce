//! A model checker: it runs the real replicas, voter registry and leases under **every** sequence
//! of faults within a bound. The search is stateright's; the cluster that it explores is in
//! [`world`].
//!
//! `ringwright-model FAULTS INTERRUPTIONS` explores all sequences of up to FAULTS faults. A fault
//! normally comes once the cluster has finished reacting to the previous fault. Up to INTERRUPTIONS
//! times, it may instead come between any two steps of that reaction. Between faults, the machines
//! take turns in a fixed order. This is context-bounded model checking (Musuvathi and Qadeer,
//! "Iterative Context Bounding", 2007), so it proves nothing about longer sequences.

mod world;

use std::hash::{DefaultHasher, Hash, Hasher};
use std::process::ExitCode;
use std::time::Duration;

use ringwright_step::coordination::Property as Promise;
use stateright::{Checker, Expectation, HasDiscoveries, Model, Property};
use world::{Fault, World};

/// The limits of a check.
#[derive(Clone, Copy, Debug, Hash)]
struct Bound {
    /// The maximum number of faults in a sequence.
    faults: u8,
    /// How many of the faults may interrupt the cluster's reaction to the previous fault.
    interruptions: u8,
}

/// One state of the search.
#[derive(Clone, Debug)]
struct State {
    /// The machines and the network.
    world: World,
    /// The faults and interruptions that may still happen after this state.
    left: Bound,
}

impl Hash for State {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (&self.world, self.left).hash(hasher);
    }
}

/// The checker tells states apart by their hashes, so equality does the same.
impl PartialEq for State {
    fn eq(&self, other: &Self) -> bool {
        let [one, other] = [self, other].map(|state| {
            let mut hasher = DefaultHasher::new();
            state.hash(&mut hasher);
            hasher.finish()
        });
        one == other
    }
}

/// A transition from one state of the search to the next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    /// One machine takes its turn, or the clock moves on.
    Step,
    /// This fault happens.
    Fault(Fault),
}

impl Model for Bound {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        // There are two initial states: the slow clock belongs either to the first leader or to its
        // successor.
        let state = |slow| State {
            world: World::new(slow),
            left: *self,
        };
        [0, 1].map(state).into()
    }

    fn actions(&self, State { world, left }: &State, actions: &mut Vec<Action>) {
        if left.faults > 0 && world.judge.violation.is_none() {
            actions.extend(world.faults().into_iter().map(Action::Fault));
        }
        actions.extend((!world.is_settled()).then_some(Action::Step));
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let State {
            mut world,
            mut left,
        } = state.clone();
        if let Action::Fault(fault) = action {
            left.faults -= 1;
            left.interruptions -= u8::from(!world.is_settled());
            world.apply(fault);
        }
        // While no fault can be injected, the search has no choice to make, so intermediate states
        // aren't stored. The judge still checks every step.
        while world.step() && (left.faults == 0 || left.interruptions == 0) {}
        Some(State { world, left })
    }

    fn properties(&self) -> Vec<Property<Self>> {
        fn keeps(state: &State, promise: Promise) -> bool {
            state
                .world
                .judge
                .violation
                .as_ref()
                .is_none_or(|(broken, _)| *broken != promise)
        }
        vec![
            Property::always("one leader", |_, state| keeps(state, Promise::OneOwner)),
            Property::always("rising tokens", |_, state| {
                keeps(state, Promise::RisingTokens)
            }),
            Property::always("no acknowledged write lost", |_, state| {
                keeps(state, Promise::NoWriteLost)
            }),
            // These reachability properties prove that the search covers the interesting cases, and
            // doesn't pass vacuously.
            Property::<Self>::sometimes("a second leader follows the first", |_, state| {
                state.world.judge.terms > 1
            }),
            Property::<Self>::sometimes("the replacement writes", |_, state| {
                state.world.has_spare_written()
            }),
            Property::<Self>::sometimes("a sick sequencer is replaced", |_, state| {
                state.world.has_replaced_sick_sequencer()
            }),
            Property::<Self>::sometimes("a returning disk is retired", |_, state| {
                state.world.judge.retirements > 0
            }),
        ]
    }
}

/// Explores all states within a bound. Returns their number, or the first violation and the
/// sequence of faults that leads to it.
fn check(bound: Bound, shows_progress: bool) -> Result<usize, String> {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let checker = bound
        .checker()
        .threads(cores)
        .finish_when(HasDiscoveries::AnyFailures)
        .spawn_dfs();
    // Four discoveries are the expected `sometimes` properties. A fifth is a violation, which ends
    // the search.
    while shows_progress && !checker.is_done() && checker.discoveries().len() <= 4 {
        std::thread::park_timeout(Duration::from_secs(10));
        eprintln!("{} states so far", checker.unique_state_count());
    }
    let checker = checker.join();
    for Property {
        name, expectation, ..
    } in bound.properties()
    {
        match (checker.discovery(name), expectation) {
            (Some(path), Expectation::Always) => {
                let (_, how) = path
                    .last_state()
                    .world
                    .judge
                    .violation
                    .clone()
                    .expect("a promise is broken");
                let actions = path.into_actions();
                let runs =
                    actions.chunk_by(|one, next| (*one, *next) == (Action::Step, Action::Step));
                let words = runs.map(|run| match run[0] {
                    Action::Step => format!("{} steps", run.len()),
                    Action::Fault(fault) => format!("{fault:?}"),
                });
                return Err(format!(
                    "FAILED {name}: {how}\nafter {}",
                    words.collect::<Vec<_>>().join(", ")
                ));
            }
            // With a single fault, not all of the `sometimes` properties are required to be
            // reached.
            (None, Expectation::Sometimes) if bound.faults > 1 => {
                return Err(format!("never reached: {name}"));
            }
            _ => {}
        }
    }
    Ok(checker.unique_state_count())
}

fn main() -> ExitCode {
    let numbers: Result<Vec<u8>, _> = std::env::args().skip(1).map(|it| it.parse()).collect();
    let Ok(&[faults, interruptions]) = numbers.as_deref() else {
        eprintln!("usage: ringwright-model FAULTS INTERRUPTIONS");
        return ExitCode::from(2);
    };
    match check(
        Bound {
            faults,
            interruptions,
        },
        true,
    ) {
        Ok(states) => println!(
            "all properties hold in {states} states, with {faults} faults and {interruptions} interruptions"
        ),
        Err(why) => {
            println!("{why}");
            return ExitCode::FAILURE;
        }
    }
    ExitCode::SUCCESS
}

#[test]
fn no_three_faults_break_a_promise() {
    let bound = Bound {
        faults: 3,
        interruptions: 0,
    };
    println!(
        "{} states",
        check(bound, false).unwrap_or_else(|why| panic!("{why}"))
    );
}
