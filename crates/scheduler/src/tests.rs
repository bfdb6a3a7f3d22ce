//! Runs the stages one at a time, on inputs that are built by hand. The directory `tests` compares
//! whole runs with Pacemaker.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;

use crate::arena::{NodeId, ResourceId};
use crate::assign::{self, Assignment};
use crate::cib::{self, Cib, CibBuilder, HistoryEntry, INFINITY, Primitive, ResourceSet};
use crate::constraint::{self, Colocation, Constraints, Location};
use crate::state::{self, Action, Actions, Cluster, Discovery, OrderFlags, Role, State, Task};
use crate::{Cause, Options, action, place, propagation};

/// Returns the nodes `n1` and `n2` with the resources `db` and `web`, and without fencing.
fn pair() -> CibBuilder {
    Cib::builder()
        .option("stonith-enabled", "false")
        .option("enable-startup-probes", "false")
        .node("n1")
        .node("n2")
        .resource(Primitive::new("db", "ocf:heartbeat:Dummy"))
        .resource(Primitive::new("web", "ocf:heartbeat:Dummy"))
}

fn read(cib: &Cib) -> State<'_> {
    state::read(cib, &Options::default()).unwrap()
}

fn ids(cluster: &Cluster<'_>) -> ([NodeId; 2], [ResourceId; 2]) {
    (
        ["n1", "n2"].map(|name| cluster.node_by_name(name).unwrap()),
        ["db", "web"].map(|id| cluster.resources_by_id[id]),
    )
}

fn started() -> HistoryEntry {
    HistoryEntry::completed("start", 0, 0)
}

#[test]
fn reading_a_failed_monitor_yields_a_failed_resource_and_its_stop() {
    let failure = HistoryEntry::completed("monitor", 10_000, 1).expecting(0);
    let cib = pair()
        .history("n2", "db", [started(), failure])
        .build()
        .unwrap();
    let state = read(&cib);
    let ([_, n2], [db, web]) = ids(&state.cluster);
    assert_eq!(state.status[db].running_on, [n2]);
    assert!(state.status[db].failed);
    assert_eq!(state.status[web].role, Role::Stopped);
    let stops = state.actions.on_node(db, &Task::Stop, 0, Some(n2));
    assert!(matches!(stops[..], [stop] if !state.actions[stop].optional));
}

#[test]
fn expanding_a_set_that_keeps_apart_yields_a_colocation_and_an_order_each_way() {
    let apart = cib::Colocation::of_sets([ResourceSet::new(["db", "web"])], -INFINITY);
    let cib = pair().constraint(apart).build().unwrap();
    let state = read(&cib);
    let (_, [db, web]) = ids(&state.cluster);
    let constraints = constraint::expand(&state.cluster, &state.status);
    let pairs = constraints
        .colocations
        .iter()
        .map(|pair| (pair.dependent, pair.primary));
    assert!(pairs.eq([(web, db)]));
    assert_eq!(constraints.orders.len(), 2);
}

#[test]
fn assigning_lets_a_dependent_draw_its_primary_to_its_own_favourite() {
    let cib = pair().build().unwrap();
    let State {
        cluster,
        mut status,
        scores,
        actions,
    } = read(&cib);
    let ([n1, n2], [db, web]) = ids(&cluster);
    let constraints = Constraints {
        locations: vec![Location {
            cause: Cause::Health,
            resource: web,
            role: Role::Unknown,
            discovery: Discovery::Always,
            nodes: vec![(n2, 7)],
        }],
        colocations: vec![Colocation::implied(web, db)],
        ..Constraints::default()
    };
    let scores = assign::initial_scores(&cluster, &constraints, &actions, scores, &mut status);
    assert_eq!(scores[db].get(n2), Some(0));
    let assignment = assign::assign(&cluster, &constraints, &actions, scores, &mut status).unwrap();
    assert_eq!(assignment.scores[db].get(n2), Some(7));
    assert_eq!(assignment.scores[web].get(n1), Some(-INFINITY));
    assert_eq!([db, web].map(|id| assignment.node(id)), [Some(n2); 2]);
}

#[test]
fn an_assignment_to_another_node_yields_a_stop_and_a_start() {
    let cib = pair().history("n1", "db", [started()]).build().unwrap();
    let State {
        cluster,
        mut status,
        scores,
        actions,
    } = read(&cib);
    let ([n1, n2], [db, _]) = ids(&cluster);
    let mut assignment = Assignment::new(&cluster, scores);
    assignment.set_node(db, Some(n2));
    let actions = action::create(&cluster, &assignment, actions, &mut status);
    let required = actions
        .ids()
        .map(|id| &actions[id])
        .filter(|action| !action.optional);
    let required: Vec<_> = required
        .map(|action| (action.task.clone(), action.node))
        .collect();
    assert_eq!(required, [(Task::Stop, Some(n1)), (Task::Start, Some(n2))]);
}

/// Propagates between an optional stop of `web` and a required stop of `db`, which waits for it
/// with each of `flags`. Returns whether the first stop is required, or the error.
fn propagate_between_stops(flags: &[OrderFlags]) -> Result<bool, crate::ContradictoryOrderings> {
    let cib = pair().build().unwrap();
    let State {
        cluster,
        mut status,
        scores,
        ..
    } = read(&cib);
    let (_, [db, web]) = ids(&cluster);
    let mut actions = Actions::default();
    let [first, then] = [web, db].map(|resource| {
        actions.push(Action {
            resource: Some(resource),
            optional: resource == web,
            ..Action::new(Task::Stop)
        })
    });
    for &flags in flags {
        actions.link(first, then, flags);
    }
    let mut assignment = Assignment::new(&cluster, scores);
    let actions = propagation::propagate(&cluster, actions, &mut assignment, &mut status)?;
    Ok(!actions[first].optional)
}

#[test]
fn orderings_that_undo_each_other_are_named() {
    let (requires, cancels) = (OrderFlags::RESTART, OrderFlags::THEN_CANCELS_FIRST);
    assert_eq!(propagate_between_stops(&[requires]), Ok(true));
    assert_eq!(propagate_between_stops(&[cancels]), Ok(false));
    assert_eq!(
        propagate_between_stops(&[requires, cancels])
            .unwrap_err()
            .to_string(),
        "these orderings contradict each other: web_stop_0 then db_stop_0"
    );
}

#[test]
fn a_guest_whose_container_runs_on_that_guest_cannot_be_fenced() {
    let machine = Primitive::new("vm", "ocf:heartbeat:VirtualDomain").meta("remote-node", "guest");
    let mut cib = Cib::builder().node("n1").resource(machine);
    cib = cib
        .node_in("guest", &[])
        .history("guest", "vm", [started()]);
    let mut cib = cib.build().unwrap();
    cib.nodes.last_mut().unwrap().attrs.set("type", "remote");
    let State {
        cluster,
        status,
        scores,
        ..
    } = read(&cib);
    let guest = cluster.node_by_name("guest").unwrap();
    assert_eq!(status[cluster.resources_by_id["vm"]].running_on, [guest]);
    assert!(!status.can_fence(&cluster, &scores, guest));
}

#[test]
fn failures_in_a_cycle_of_containers_count_once() {
    let mut cib = pair().transient("n1", "fail-count-b#start_0", "1");
    for (id, container) in [("a", "b"), ("b", "c"), ("c", "a")] {
        let primitive = Primitive::new(id, "ocf:heartbeat:Dummy").meta("container", container);
        cib = cib.resource(primitive.meta("migration-threshold", "1"));
    }
    let options = Options {
        scores: true,
        ..Options::default()
    };
    let placement = place(&cib.build().unwrap(), &options).unwrap();
    let cause = Cause::MigrationThreshold {
        failures: 1,
        threshold: 1,
    };
    assert_eq!(placement.reason_against("a", "n1").unwrap().cause, cause);
}

/// Places resources of which each is colocated with the next, or with the previous resource.
fn place_chain(length: usize, follows_next: bool) -> Result<(), String> {
    let id = |number: usize| format!("r{number}");
    let mut cib = pair().resource(Primitive::new("r0", "lsb:t"));
    for number in 1..length {
        let (mut dependent, mut primary) = (id(number), id(number - 1));
        if follows_next {
            (dependent, primary) = (primary, dependent);
        }
        cib = cib.resource(Primitive::new(&id(number), "lsb:t"));
        cib = cib.constraint(cib::Colocation::new(&dependent, &primary, INFINITY));
    }
    let placed = place(&cib.build().unwrap(), &Options::default());
    placed.map(drop).map_err(|error| error.to_string())
}

#[test]
fn a_chain_of_colocations_is_refused_before_it_overflows_the_stack() {
    assert_eq!(place_chain(1000, false), Ok(()));
    for follows_next in [false, true] {
        let error = place_chain(3000, follows_next).unwrap_err();
        assert!(
            error.contains("a chain of more than 1024 colocations, through `r10"),
            "{error}"
        );
    }
}

#[test]
fn the_largest_amounts_of_capacity_do_not_overflow() {
    let huge = |id| {
        let mut primitive = Primitive::new(id, "lsb:t").needs("memory", 1);
        primitive.utilization[0].pairs[0].set("value", &i64::MAX.to_string());
        primitive
    };
    for strategy in ["default", "balanced"] {
        let cib = pair().option("placement-strategy", strategy);
        let cib = cib.node(cib::Node::new("n0").capacity("memory", 1));
        let cib = cib.resource(cib::Group::new("g", ["a", "b", "c"].map(huge)));
        let placement = place(&cib.build().unwrap(), &Options::default()).unwrap();
        let starts = placement
            .changes
            .iter()
            .any(|change| change.resource == "a");
        assert_eq!(starts, strategy == "default");
    }
}
