//! Records colocations, and applies them to the dependent once its primary has been placed.
//!
//! In "A with B", A is the dependent and B is the primary. The opposite direction, in which the
//! dependent's preferences influence the primary, is in the module `preferences`.

use alloc::borrow::Cow;

use super::inherited::Side;
use crate::arena::{ColocationId, NodeId, RscId};
use crate::cib::{INFINITY, Score, score};
use crate::state::{ABSENT, Colocation, Kind, OrderFlags, Role, WorkingSet};

/// What a colocation can still change for its dependent.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ColocationEffect {
    /// The colocation doesn't apply, or it is too early or too late for it.
    Nothing,
    /// The dependent's node.
    Location,
    /// Whether the dependent, which already has a node, is promoted.
    Role,
}

impl WorkingSet<'_> {
    /// Registers a colocation with both its resources. A score of 0 has no effect, and is dropped.
    pub(crate) fn register_colocation(&mut self, c: Colocation) {
        if c.score == 0 {
            return;
        }
        let (d, p, score) = (c.dependent, c.primary, c.score);
        let roles = (c.dependent_role, c.primary_role);
        let id = self.colocations.push(c);
        self.insert_this_with(d, id);
        self.insert_with_this(p, id);
        if score <= -INFINITY {
            self.order_anti_colocated(d, roles.0, p, roles.1);
            self.order_anti_colocated(p, roles.1, d, roles.0);
        }
    }

    pub(super) fn insert_this_with(&mut self, rsc: RscId, id: ColocationId) {
        let mut list = core::mem::take(&mut self.rscs[rsc].as_dependent);
        self.insert(&mut list, id, Side::Dependent);
        self.rscs[rsc].as_dependent = list;
    }

    pub(super) fn insert_with_this(&mut self, rsc: RscId, id: ColocationId) {
        let mut list = core::mem::take(&mut self.rscs[rsc].as_primary);
        self.insert(&mut list, id, Side::Primary);
        self.rscs[rsc].as_primary = list;
    }

    /// For two resources that must not run together: on any one node, `first` must leave its role
    /// before `then` takes on its own.
    fn order_anti_colocated(
        &mut self,
        first: RscId,
        first_role: Role,
        then: RscId,
        then_role: Role,
    ) {
        let firsts: &[&'static str] = match first_role {
            Role::Promoted => &["demote"],
            Role::Unpromoted => &["stop", "promote"],
            _ => &["stop"],
        };
        let thens: &[&'static str] = match then_role {
            Role::Promoted => &["promote"],
            Role::Unpromoted => &["start", "demote"],
            _ => &["start"],
        };
        for f in firsts {
            for t in thens {
                self.order_tasks(
                    first,
                    Cow::Borrowed(f),
                    then,
                    Cow::Borrowed(t),
                    OrderFlags::ANTI_COLOCATION,
                );
            }
        }
    }

    /// Returns true if the dependent influences the placement of the primary.
    pub(crate) fn has_influence(&self, c: &Colocation, rsc: Option<RscId>) -> bool {
        let r = &self.rscs[rsc.unwrap_or(c.primary)];
        if self.rscs[c.dependent].may_lead_to_remote_host && !r.failed && r.running_on.len() == 1 {
            return false;
        }
        c.influence || r.running_on.is_empty()
    }

    /// Determines what a colocation can change for `dependent`. With `preview`, it doesn't matter
    /// whether either resource is assigned yet.
    pub(crate) fn colocation_effect(
        &self,
        dependent: RscId,
        primary: RscId,
        c: &Colocation,
        preview: bool,
    ) -> ColocationEffect {
        let (d, p) = (&self.rscs[dependent], &self.rscs[primary]);
        if !preview && p.awaits_assignment {
            return ColocationEffect::Nothing;
        }
        let (dependent, primary) = (self.role_holder(dependent), self.role_holder(primary));
        let inside = &self.rscs[dependent];
        let promotable = self
            .clone_of(dependent)
            .is_some_and(|x| self.rscs[x].promotable);
        if c.dependent_role >= Role::Unpromoted && promotable && !inside.awaits_assignment {
            return ColocationEffect::Role;
        }
        if !preview && !d.awaits_assignment {
            return ColocationEffect::Nothing;
        }
        let inverted = c.score < 0 && self.rules.negative_colocations_need_other_roles();
        let fits = |wanted: Role, rsc: RscId| {
            wanted == Role::Unknown || (wanted == self.rscs[rsc].next_role) != inverted
        };
        if fits(c.dependent_role, dependent) && fits(c.primary_role, primary) {
            ColocationEffect::Location
        } else {
            ColocationEffect::Nothing
        }
    }

    /// Returns the resource whose role counts: for a bundle's container, the one inside.
    fn role_holder(&self, rsc: RscId) -> RscId {
        let bundle = self.rscs[rsc].parent.map(|p| &self.rscs[p]);
        let replicas = bundle.map_or(&[][..], |b| &b.replicas);
        let replica = replicas.iter().find(|replica| replica.container == rsc);
        let inside = replica.and_then(|replica| replica.child);
        inside
            .filter(|_| self.rules.containers_have_roles())
            .unwrap_or(rsc)
    }

    /// Returns the node that counts in a colocation. For the guest node of a bundle, that is the
    /// host of its container.
    pub(super) fn host_of(&self, node: NodeId) -> NodeId {
        if !self.nodes[node].of_bundle || !self.rules.containers_have_roles() {
            return node;
        }
        let connection = self.nodes[node].connection;
        let container = connection.and_then(|r| self.rscs[r].container);
        let host = container.and_then(|c| self.rscs[c].assigned.or_else(|| self.current_node(c)));
        host.unwrap_or(node)
    }

    /// Applies a colocation to the dependent once its primary is assigned. Returns what that adds
    /// to the dependent's priority for promotion.
    pub(crate) fn apply_colocation(
        &mut self,
        dependent: RscId,
        primary: RscId,
        id: ColocationId,
        for_dependent: bool,
    ) -> Score {
        if for_dependent && self.rscs[dependent].kind == Kind::Group {
            return self.apply_group_as_dependent(dependent, primary, id);
        }
        if for_dependent && self.rscs[dependent].is_collective() {
            return 0;
        }
        match self.rscs[primary].kind {
            Kind::Primitive => {
                let c = &self.colocations[id];
                match self.colocation_effect(dependent, primary, c, false) {
                    ColocationEffect::Nothing => 0,
                    ColocationEffect::Location => {
                        self.colocation_to_scores(dependent, primary, id);
                        0
                    }
                    ColocationEffect::Role => self.colocation_to_priority(dependent, primary, id),
                }
            }
            Kind::Group => self.apply_group_as_primary(dependent, primary, id),
            Kind::Clone => self.apply_clone_as_primary(dependent, primary, id),
            Kind::Bundle => self.apply_bundle_as_primary(dependent, primary, id),
        }
    }

    /// Adjusts the dependent's scores according to the node of its primary.
    fn colocation_to_scores(&mut self, dependent: RscId, primary: RscId, id: ColocationId) {
        let c = &self.colocations[id];
        let at = self.rscs[primary].assigned;
        if at.is_none() && c.score < 0 {
            return;
        }
        let by = c.score;
        let mut work = self.rscs[dependent].allowed.clone();
        for node in work.nodes() {
            match at {
                None => work.add(node, -by),
                Some(p) if self.same_place(node, self.host_of(p), c.attribute.as_deref()) => {
                    if by < INFINITY {
                        work.add(node, by);
                    }
                }
                Some(_) if by >= INFINITY => work.add(node, -by),
                Some(_) => {}
            }
        }
        // An optional colocation is ignored if it would leave the dependent without a node.
        if by.abs() >= INFINITY || self.any_available(&work) {
            self.rscs[dependent].allowed = work;
        }
    }

    /// Returns true if two nodes have the same value of an attribute, or are the same node if no
    /// attribute is given.
    pub(crate) fn same_place(&self, a: NodeId, b: NodeId, attribute: Option<&str>) -> bool {
        match attribute {
            None | Some("#id" | "#uname") => a == b,
            Some(name) => match (self.nodes[a].attr(name), self.nodes[b].attr(name)) {
                (Some(x), Some(y)) => x.eq_ignore_ascii_case(y),
                (None, None) => true,
                _ => false,
            },
        }
    }

    /// Adjusts the promotion priority of an instance according to the node and role of its primary.
    /// Returns the adjustment.
    fn colocation_to_priority(
        &mut self,
        dependent: RscId,
        primary: RscId,
        id: ColocationId,
    ) -> Score {
        let c = &self.colocations[id];
        let Some(here) = self.rscs[dependent].assigned else {
            return 0;
        };
        let at = self.rscs[primary].assigned;
        let together = at.is_some_and(|at| {
            let (here, at) = (self.host_of(here), self.host_of(at));
            self.same_place(here, at, c.attribute.as_deref())
        });
        let next = self.rscs[self.role_holder(primary)].next_role;
        let other_role = c.primary_role != Role::Unknown && c.primary_role != next;
        let moot = if self.rules.promotion_needs_primaries() {
            other_role
        } else {
            at.is_none() || together && other_role
        };
        let by = match c.dependent_role {
            _ if moot => 0,
            Role::Promoted if !together && c.score >= INFINITY => -INFINITY,
            _ if !together => 0,
            Role::Unpromoted => -c.score,
            _ => c.score,
        };
        let r = &mut self.rscs[dependent];
        r.priority = score::add(by, r.priority);
        by
    }

    /// Bans all nodes that are not in the list.
    pub(crate) fn ban_others(&mut self, rsc: RscId, allowed: &[NodeId]) {
        for node in self.rscs[rsc].allowed.nodes() {
            if !allowed.contains(&node) {
                self.rscs[rsc].allowed.set(node, -INFINITY);
            }
        }
        assert!(
            self.rscs[rsc].allowed.iter().all(|(_, s)| s != ABSENT),
            "an absent node has no score"
        );
    }
}
