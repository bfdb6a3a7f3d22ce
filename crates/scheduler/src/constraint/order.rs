//! Expands a configured order constraint, which may have resource sets or tags, into orderings
//! between pairs of tasks.
//!
//! A symmetrical constraint also yields the inverse ordering: if A starts before B, then B stops
//! before A.

use alloc::borrow::Cow;
use alloc::format;
use alloc::vec::Vec;

use crate::arena::RscId;
use crate::cib::value::{is_true, leading_integer, parse_bool, parse_score};
use crate::cib::{self, Attrs, ResourceSet};
use crate::state::{Endpoint, Kind, OrderFlags, Task, WorkingSet, task};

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

/// Which direction of a constraint an ordering is for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Symmetry {
    /// The only direction of a constraint that isn't symmetrical.
    None,
    /// The configured direction; the inverse is added too.
    Forward,
    /// The inverse direction.
    Inverse,
}

impl WorkingSet<'_> {
    pub(super) fn expand_order(&mut self, o: &cib::Order) {
        let kind = kind_of(&o.attrs, None);
        let symmetrical = o
            .attrs
            .get("symmetrical")
            .and_then(parse_bool)
            .unwrap_or(kind != OrderKind::Serialize);
        let symmetry = if symmetrical && kind != OrderKind::Serialize {
            Symmetry::Forward
        } else {
            Symmetry::None
        };
        if !o.sets.is_empty() {
            self.order_sets(&o.sets, kind, symmetry);
            return;
        }
        let (Some(first), Some(then)) = (o.attrs.get("first"), o.attrs.get("then")) else {
            return;
        };
        let action = |name: &str, default: &str| {
            let mut attrs = Attrs::default();
            attrs.set("action", o.attrs.get(name).unwrap_or(default));
            if let Some(all) = o
                .attrs
                .get("require-all")
                .filter(|_| name == "first-action")
            {
                attrs.set("require-all", all);
            }
            attrs
        };
        let first_attrs = action("first-action", "start");
        let then_attrs = action("then-action", first_attrs.get("action").unwrap_or("start"));
        if let Some(sets) = self.tag_sets(first, &first_attrs, then, &then_attrs) {
            self.order_sets(&sets, kind, symmetry);
            return;
        }
        if let (Some(first), Some(then)) = (self.constraint_rsc(first), self.constraint_rsc(then)) {
            let tasks = (
                task::from_name(first_attrs.get("action").unwrap_or("start")),
                task::from_name(then_attrs.get("action").unwrap_or("start")),
            );
            self.order_pair(o, &(first, tasks.0), &(then, tasks.1), kind, symmetry);
        }
    }

    fn order_pair(
        &mut self,
        o: &cib::Order,
        first: &(RscId, Task),
        then: &(RscId, Task),
        kind: OrderKind,
        symmetry: Symmetry,
    ) {
        // With the deprecated `restart-type=restart`, the second resource restarts with the first
        // even if the ordering is optional.
        let restarts = kind == OrderKind::Optional && self.rscs[then.0].restart_type;
        let mut flags = flags_of(kind, &first.1, symmetry);
        if restarts {
            flags |= OrderFlags::REQUIRES_THEN;
        }
        let needed = self.needed_instances(first.0, &o.attrs);
        if needed > 0 {
            self.order_some_instances(o.attrs.id(), first, then, flags, needed);
        } else {
            self.order_tasks(first.0, first.1.clone(), then.0, then.1.clone(), flags);
        }
        if symmetry != Symmetry::Forward {
            return;
        }
        if let (Some(undo_then), Some(undo_first)) =
            (task::inverse(&then.1), task::inverse(&first.1))
        {
            let mut flags = flags_of(kind, undo_first, Symmetry::Inverse);
            if restarts {
                flags |= OrderFlags::REQUIRES_FIRST;
            }
            self.order_tasks(
                then.0,
                Cow::Borrowed(undo_then),
                first.0,
                Cow::Borrowed(undo_first),
                flags,
            );
        }
    }

    /// Returns how many instances of the clone `first` must have run before the second action, or 0
    /// if all are needed.
    fn needed_instances(&self, first: RscId, attrs: &Attrs) -> u32 {
        let r = &self.rscs[first];
        if r.kind != Kind::Clone {
            return 0;
        }
        if let Some(min) = r.meta("clone-min") {
            return u32::try_from(leading_integer(min)).unwrap_or(0);
        }
        let all = attrs
            .get("require-all")
            .and_then(parse_bool)
            .unwrap_or(true);
        u32::from(!all)
    }

    /// Orders `then` after at least `needed` instances of the clone `first`, by means of a pseudo
    /// action that counts them.
    fn order_some_instances(
        &mut self,
        id: &str,
        first: &(RscId, Task),
        then: &(RscId, Task),
        flags: OrderFlags,
        needed: u32,
    ) {
        let met = self.pseudo_action(&format!("clone-one-or-more:{id}"));
        self.actions[met].required_predecessors = needed;
        self.actions[met].needs_only_some = true;
        for child in self.children(first.0) {
            self.record_order(
                Endpoint::task(child, first.1.clone()),
                Endpoint::Action(met),
                OrderFlags::ONE_OR_MORE | OrderFlags::KEEPS_THEN_IN_GRAPH,
            );
        }
        self.record_order(
            Endpoint::Action(met),
            Endpoint::task(then.0, then.1.clone()),
            flags | OrderFlags::NEEDS_RUNNABLE_FIRST,
        );
    }

    fn order_sets(&mut self, sets: &[ResourceSet], kind: OrderKind, symmetry: Symmetry) {
        let mut last: Option<&ResourceSet> = None;
        for set in sets {
            self.order_within(set, kind, symmetry);
            if let Some(last) = last {
                self.order_between(last, set, kind, symmetry);
                if symmetry == Symmetry::Forward {
                    self.order_between(set, last, kind, Symmetry::Inverse);
                }
            }
            last = Some(set);
        }
    }

    fn order_within(&mut self, set: &ResourceSet, kind: OrderKind, symmetry: Symmetry) {
        let kind = kind_of(&set.attrs, Some(kind));
        let action = task::from_name(set.attrs.get("action").unwrap_or("start"));
        let members = self.set_members(set);
        let flags = flags_of(kind, &action, symmetry);
        if kind == OrderKind::Serialize {
            for (i, &first) in members.iter().enumerate() {
                for &then in &members[i + 1..] {
                    self.order_tasks(first, action.clone(), then, action.clone(), flags);
                }
            }
        } else if sequential(set) {
            for two in members.windows(2) {
                self.order_tasks(two[0], action.clone(), two[1], action.clone(), flags);
            }
        }
        if symmetry != Symmetry::Forward || !sequential(set) {
            return;
        }
        let Some(undo) = task::inverse(&action) else {
            return;
        };
        let flags = flags_of(kind, undo, Symmetry::Inverse);
        for two in members.windows(2) {
            self.order_tasks(
                two[1],
                Cow::Borrowed(undo),
                two[0],
                Cow::Borrowed(undo),
                flags,
            );
        }
    }

    fn order_between(
        &mut self,
        one: &ResourceSet,
        two: &ResourceSet,
        kind: OrderKind,
        symmetry: Symmetry,
    ) {
        let inverse = symmetry == Symmetry::Inverse;
        let action = |set: &ResourceSet| {
            let written = task::from_name(set.attrs.get("action").unwrap_or("start"));
            if inverse {
                task::inverse(&written).map(Cow::Borrowed)
            } else {
                Some(written)
            }
        };
        let (Some(first), Some(then)) = (action(one), action(two)) else {
            return;
        };
        let flags = flags_of(kind, &first, symmetry);
        let all = one
            .attrs
            .get("require-all")
            .and_then(parse_bool)
            .unwrap_or(true);
        if !all && !inverse {
            self.order_any(one, &first, two, &then, flags);
            return;
        }
        let pick = |c: &Self, set: &ResourceSet, last: bool| -> Vec<RscId> {
            let members = c.set_members(set);
            // Members are ordered individually, unless the set is explicitly sequential.
            if !set
                .attrs
                .get("sequential")
                .is_some_and(|s| is_true(Some(s)))
            {
                return members;
            }
            let one = if last {
                members.last()
            } else {
                members.first()
            };
            one.copied().into_iter().collect()
        };
        let firsts = pick(self, one, !inverse);
        let thens = pick(self, two, inverse);
        for f in firsts {
            for &t in &thens {
                self.order_tasks(f, first.clone(), t, then.clone(), flags);
            }
        }
    }

    /// Orders two sets if one member of the first is enough.
    fn order_any(
        &mut self,
        one: &ResourceSet,
        first: &Task,
        two: &ResourceSet,
        then: &Task,
        flags: OrderFlags,
    ) {
        let met = self.pseudo_action(&format!("one-or-more:{}", one.attrs.id()));
        self.actions[met].needs_only_some = true;
        for f in self.set_members(one) {
            self.record_order(
                Endpoint::task(f, first.clone()),
                Endpoint::Action(met),
                OrderFlags::ONE_OR_MORE | OrderFlags::KEEPS_THEN_IN_GRAPH,
            );
        }
        for t in self.set_members(two) {
            self.record_order(
                Endpoint::Action(met),
                Endpoint::task(t, then.clone()),
                flags | OrderFlags::NEEDS_RUNNABLE_FIRST,
            );
        }
    }
}

fn sequential(set: &ResourceSet) -> bool {
    set.attrs
        .get("sequential")
        .and_then(parse_bool)
        .unwrap_or(true)
}

fn kind_of(attrs: &Attrs, default: Option<OrderKind>) -> OrderKind {
    match attrs.get("kind") {
        Some(k) if k.eq_ignore_ascii_case("optional") => OrderKind::Optional,
        Some(k) if k.eq_ignore_ascii_case("serialize") => OrderKind::Serialize,
        Some(_) => OrderKind::Mandatory,
        None => match (attrs.get("score"), default) {
            (Some(s), _) if parse_score(s) == 0 => OrderKind::Optional,
            (_, Some(d)) => d,
            _ => OrderKind::Mandatory,
        },
    }
}

/// Returns the flags for an ordering whose first task is `first`. They always include `OPTIONAL`,
/// so `order_actions` treats a later constraint on the same two actions as a duplicate.
fn flags_of(kind: OrderKind, first: &str, symmetry: Symmetry) -> OrderFlags {
    let more = match (kind, symmetry) {
        (OrderKind::Optional, _) => OrderFlags::NONE,
        (OrderKind::Serialize, _) => OrderFlags::SERIALIZE,
        (OrderKind::Mandatory, Symmetry::None) => OrderFlags::ASYMMETRICAL,
        (OrderKind::Mandatory, Symmetry::Forward) if matches!(first, "start" | "promote") => {
            OrderFlags::REQUIRES_THEN | OrderFlags::NEEDS_RUNNABLE_FIRST
        }
        (OrderKind::Mandatory, Symmetry::Forward) => OrderFlags::REQUIRES_THEN,
        (OrderKind::Mandatory, Symmetry::Inverse) => OrderFlags::REQUIRES_FIRST,
    };
    OrderFlags::OPTIONAL | more
}
