//! Expands a configured order constraint, which may have resource sets or tags, into orders between
//! pairs of tasks.
//!
//! A symmetrical constraint also yields the inverse order: if A starts before B, then B stops
//! before A.

use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use super::colocation::Colocation;
use super::names::{Names, is_on};
use crate::arena::ResourceId;
use crate::cib::value::{is_true, leading_integer, parse_score};
use crate::cib::{self, Attrs, INFINITY, ResourceSet};
use crate::state::{OrderFlags, Role, Task};

/// A task of a resource, on whichever node it happens.
type Side = (ResourceId, Task);

#[derive(Clone, Debug)]
pub(crate) enum Order {
    Pair {
        first: Side,
        then: Side,
        flags: OrderFlags,
    },
    /// All of `thens` wait until `needed` of `firsts` are complete.
    AfterSome {
        /// The name of the pseudo action that counts them.
        name: String,
        needed: u32,
        firsts: Vec<Side>,
        thens: Vec<Side>,
        flags: OrderFlags,
    },
}

impl Order {
    /// Returns true if the order is about no resource at all.
    pub(crate) fn is_empty(&self) -> bool {
        matches!(self, Self::AfterSome { firsts, thens, .. } if firsts.is_empty() && thens.is_empty())
    }
}

/// The `kind` of an order constraint.
#[derive(Clone, Copy, PartialEq, Eq)]
enum OrderKind {
    /// The order only applies if both actions happen anyway.
    Optional,
    /// The second action can only happen after the first.
    Mandatory,
    /// The actions must not run at the same time.
    Serialize,
}

/// Which direction of a constraint an order is for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Direction {
    /// The only direction of a constraint that isn't symmetrical.
    Only,
    /// The configured direction of a symmetrical constraint.
    Forward,
    Inverse,
}

/// Collects the orders of one constraint.
struct Orders<'n> {
    names: Names<'n>,
    kind: OrderKind,
    /// `Only` or `Forward`.
    direction: Direction,
    found: Vec<Order>,
}

pub(super) fn expand(names: Names<'_>, element: &cib::Order) -> Vec<Order> {
    let kind = kind_of(&element.attrs, OrderKind::Mandatory);
    let is_symmetrical = kind != OrderKind::Serialize && is_on(&element.attrs, "symmetrical");
    let mut orders = Orders {
        names,
        kind,
        direction: if is_symmetrical {
            Direction::Forward
        } else {
            Direction::Only
        },
        found: Vec::new(),
    };
    if element.sets.is_empty() {
        orders.add_sides(&element.attrs);
    } else {
        orders.add_sets(&element.sets);
    }
    orders.found
}

/// Returns the orders for two resources that must not run together: on any one node, each must
/// leave its role before the other takes on its own.
pub(super) fn for_anti_colocation(colocation: &Colocation<'_>) -> Vec<Order> {
    let mut orders = Vec::new();
    if colocation.score > -INFINITY {
        return orders;
    }
    let dependent = (colocation.dependent, colocation.dependent_role);
    let primary = (colocation.primary, colocation.primary_role);
    for ((first, first_role), (then, then_role)) in [(dependent, primary), (primary, dependent)] {
        let leaving: &[Task] = match first_role {
            Role::Promoted => &[Task::Demote],
            Role::Unpromoted => &[Task::Stop, Task::Promote],
            _ => &[Task::Stop],
        };
        let entering: &[Task] = match then_role {
            Role::Promoted => &[Task::Promote],
            Role::Unpromoted => &[Task::Start, Task::Demote],
            _ => &[Task::Start],
        };
        for leave in leaving {
            orders.extend(entering.iter().map(|enter| Order::Pair {
                first: (first, leave.clone()),
                then: (then, enter.clone()),
                flags: OrderFlags::ANTI_COLOCATION,
            }));
        }
    }
    orders
}

impl Orders<'_> {
    fn add(&mut self, first: Side, then: Side, flags: OrderFlags) {
        self.found.push(Order::Pair { first, then, flags });
    }

    /// Expands a constraint that names its two sides in `first` and `then`.
    fn add_sides(&mut self, attrs: &Attrs) {
        let names = self.names;
        let (Some(first), Some(then)) = (attrs.get("first"), attrs.get("then")) else {
            return;
        };
        let first_action = attrs.get("first-action").unwrap_or("start");
        let then_action = attrs.get("then-action").unwrap_or(first_action);
        let (mut first_attrs, mut then_attrs) = (Attrs::default(), Attrs::default());
        first_attrs.set("action", first_action);
        then_attrs.set("action", then_action);
        if let Some(require_all) = attrs.get("require-all") {
            first_attrs.set("require-all", require_all);
        }
        if let Some(sets) = names.as_sets([(first, first_attrs), (then, then_attrs)]) {
            self.add_sets(&sets);
        } else if let Some((first, then)) = names.resource(first).zip(names.resource(then)) {
            let first = (first, Task::from_name(first_action));
            self.add_pair(attrs, first, (then, Task::from_name(then_action)));
        }
    }

    fn add_pair(&mut self, attrs: &Attrs, first: Side, then: Side) {
        let cluster = self.names.cluster;
        // With the deprecated `restart-type=restart`, the second resource restarts with the first
        // even if the order is optional.
        let restarts = self.kind == OrderKind::Optional && cluster[then.0].restarts_with_first;
        let if_restarts = |flags| if restarts { flags } else { OrderFlags::NONE };
        let inverse = then.1.inverse().map(|task| (then.0, task));
        let inverse = inverse.zip(first.1.inverse().map(|task| (first.0, task)));
        let flags =
            flags_of(self.kind, &first.1, self.direction) | if_restarts(OrderFlags::REQUIRES_THEN);
        if let Some(needed) = self.needed_instances(first.0, attrs) {
            let instances = cluster[first.0].children.iter();
            self.found.push(Order::AfterSome {
                name: format!("clone-one-or-more:{}", attrs.id()),
                needed,
                firsts: instances
                    .map(|instance| (*instance, first.1.clone()))
                    .collect(),
                thens: vec![then],
                flags,
            });
        } else {
            self.add(first, then, flags);
        }
        if self.direction == Direction::Forward
            && let Some((first, then)) = inverse
        {
            let flags = flags_of(self.kind, &first.1, Direction::Inverse);
            self.add(first, then, flags | if_restarts(OrderFlags::REQUIRES_FIRST));
        }
    }

    /// If `first` is a clone of which some instances are enough, returns their number.
    fn needed_instances(&self, first: ResourceId, attrs: &Attrs) -> Option<u32> {
        let clone = Some(&self.names.cluster[first]).filter(|first| first.is_clone())?;
        match clone.meta("clone-min") {
            Some(min) => u32::try_from(leading_integer(min))
                .ok()
                .filter(|min| *min > 0),
            None => (!is_on(attrs, "require-all")).then_some(1),
        }
    }

    fn add_sets(&mut self, sets: &[ResourceSet]) {
        for (index, set) in sets.iter().enumerate() {
            self.add_within(set);
            if let Some(previous) = sets[..index].last() {
                self.add_between(previous, set, self.direction);
                if self.direction == Direction::Forward {
                    self.add_between(set, previous, Direction::Inverse);
                }
            }
        }
    }

    fn add_within(&mut self, set: &ResourceSet) {
        let kind = kind_of(&set.attrs, self.kind);
        let task = task_of(set);
        let members = self.names.members(set);
        let flags = flags_of(kind, &task, self.direction);
        let is_sequential = is_on(&set.attrs, "sequential");
        for (index, &first) in members.iter().enumerate() {
            // A chain doesn't keep two members apart if the member between them has nothing to do.
            let reach = match kind {
                OrderKind::Serialize => members.len(),
                _ => usize::from(is_sequential),
            };
            for &then in members.iter().skip(index + 1).take(reach) {
                self.add((first, task.clone()), (then, task.clone()), flags);
            }
        }
        let has_inverse = is_sequential && self.direction == Direction::Forward;
        if has_inverse && let Some(undo) = task.inverse() {
            let flags = flags_of(kind, &undo, Direction::Inverse);
            for pair in members.windows(2) {
                self.add((pair[1], undo.clone()), (pair[0], undo.clone()), flags);
            }
        }
    }

    fn add_between(&mut self, earlier: &ResourceSet, later: &ResourceSet, direction: Direction) {
        let is_inverse = direction == Direction::Inverse;
        let task = |set| {
            if is_inverse {
                task_of(set).inverse()
            } else {
                Some(task_of(set))
            }
        };
        let (Some(first_task), Some(then_task)) = (task(earlier), task(later)) else {
            return;
        };
        let flags = flags_of(self.kind, &first_task, direction);
        // Each list is in the order in which its members act.
        let sides = |set, task: &Task| {
            let members = self.names.members(set).into_iter();
            members
                .map(|member| (member, task.clone()))
                .collect::<Vec<_>>()
        };
        let (mut firsts, mut thens) = (sides(earlier, &first_task), sides(later, &then_task));
        if !is_inverse && !is_on(&earlier.attrs, "require-all") {
            let name = format!("one-or-more:{}", earlier.attrs.id());
            self.found.push(Order::AfterSome {
                name,
                needed: 1,
                firsts,
                thens,
                flags,
            });
            return;
        }
        // A chain is represented by the member at its end. Pacemaker only does so if `sequential`
        // is written out, although it is the default.
        if is_true(earlier.attrs.get("sequential")) {
            keep_end(&mut firsts, !is_inverse);
        }
        if is_true(later.attrs.get("sequential")) {
            keep_end(&mut thens, is_inverse);
        }
        for first in firsts {
            for then in &thens {
                self.add(first.clone(), then.clone(), flags);
            }
        }
    }
}

/// Keeps only the last side if `last` is true, and otherwise only the first.
fn keep_end(sides: &mut Vec<Side>, last: bool) {
    if last {
        sides.reverse();
    }
    sides.truncate(1);
}

fn task_of(set: &ResourceSet) -> Task {
    Task::from_name(set.attrs.get("action").unwrap_or("start"))
}

fn kind_of(attrs: &Attrs, default: OrderKind) -> OrderKind {
    match attrs.get("kind") {
        Some(kind) if kind.eq_ignore_ascii_case("optional") => OrderKind::Optional,
        Some(kind) if kind.eq_ignore_ascii_case("serialize") => OrderKind::Serialize,
        Some(_) => OrderKind::Mandatory,
        // Before `kind` existed, a score of 0 made an order optional.
        None if attrs.get("score").map(parse_score) == Some(0) => OrderKind::Optional,
        None => default,
    }
}

/// Returns the flags for an order whose first task is `first`. They always include `OPTIONAL`, so
/// `Actions::link` treats a later constraint on the same two actions as a duplicate.
fn flags_of(kind: OrderKind, first: &Task, direction: Direction) -> OrderFlags {
    let more = match (kind, direction) {
        (OrderKind::Optional, _) => OrderFlags::NONE,
        (OrderKind::Serialize, _) => OrderFlags::SERIALIZE,
        (OrderKind::Mandatory, Direction::Only) => OrderFlags::ASYMMETRICAL,
        (OrderKind::Mandatory, Direction::Forward)
            if matches!(first, Task::Start | Task::Promote) =>
        {
            OrderFlags::REQUIRES_THEN | OrderFlags::NEEDS_RUNNABLE_FIRST
        }
        (OrderKind::Mandatory, Direction::Forward) => OrderFlags::REQUIRES_THEN,
        (OrderKind::Mandatory, Direction::Inverse) => OrderFlags::REQUIRES_FIRST,
    };
    OrderFlags::OPTIONAL | more
}
