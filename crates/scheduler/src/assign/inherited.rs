//! Collects the colocations that apply to a resource.
//!
//! In Pacemaker 3, these include the colocations of its group, clone or bundle, and of the other
//! members of its group. The list is sorted, because the result of an assignment depends on the
//! order in which colocations are applied.

use alloc::vec::Vec;
use core::cmp::Ordering;

use crate::arena::{ColocationId, RscId};
use crate::cib::INFINITY;
use crate::state::{Kind, WorkingSet};

/// The side of a colocation on which a resource is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Side {
    /// The resource follows the other one, and is placed after it.
    Dependent,
    /// The resource is placed first, and the other one follows it.
    Primary,
}

impl WorkingSet<'_> {
    /// Returns the colocations in which the resource is on this `side`, in the order in which they
    /// are applied.
    pub(crate) fn colocations_of(&self, rsc: RscId, side: Side) -> Vec<ColocationId> {
        let own = self.own_colocations(rsc, side);
        if !self.rules.colocations_are_inherited() {
            return own.to_vec();
        }
        let mut list = Vec::new();
        self.inherit(rsc, rsc, side, &mut list);
        list
    }

    fn own_colocations(&self, rsc: RscId, side: Side) -> &[ColocationId] {
        match side {
            Side::Dependent => &self.rscs[rsc].as_dependent,
            Side::Primary => &self.rscs[rsc].as_primary,
        }
    }

    /// Adds to `list` the colocations that `heir` inherits from `rsc`, which is `heir` itself, one
    /// of its ancestors, or a member of its group.
    fn inherit(&self, rsc: RscId, heir: RscId, side: Side, list: &mut Vec<ColocationId>) {
        let r = &self.rscs[rsc];
        let own = self.own_colocations(rsc, side);
        match r.kind {
            Kind::Primitive if rsc != heir => {
                // Only configured colocations are inherited from another member, not the implicit
                // ones within the group.
                let configured = |id: &&ColocationId| self.colocations[**id].id.is_some();
                for id in own.iter().filter(configured) {
                    self.insert(list, *id, side);
                }
                return;
            }
            Kind::Group if rsc != heir && self.end_of(rsc, side) != Some(heir) => {
                if side == Side::Dependent && self.follows_unmanaged(rsc, heir) {
                    let mandatory = |id: &&ColocationId| self.colocations[**id].score >= INFINITY;
                    for id in own.iter().filter(mandatory) {
                        self.insert(list, *id, side);
                    }
                }
                return;
            }
            Kind::Bundle if rsc != heir && !self.stands_for_bundle(rsc, heir) => return,
            _ => {}
        }
        if list.is_empty() {
            list.extend(own);
        } else {
            for id in own {
                self.insert(list, *id, side);
            }
        }
        if let Some(parent) = r.parent {
            self.inherit(parent, heir, side, list);
        }
        if r.kind == Kind::Group && r.group_colocated {
            for member in r.children.iter().filter(|m| **m != heir) {
                self.inherit(*member, heir, side, list);
            }
        }
    }

    /// Returns the member that represents its group in a colocation: the first member if the group
    /// is the dependent, and the last if it is the primary.
    fn end_of(&self, group: RscId, side: Side) -> Option<RscId> {
        let members = &self.rscs[group].children;
        match side {
            Side::Dependent => members.first().copied(),
            Side::Primary => members.last().copied(),
        }
    }

    /// Returns true if a member before `member` is unmanaged. An unmanaged member can't move, so it
    /// can't pass the group's colocations on to the later members.
    fn follows_unmanaged(&self, group: RscId, member: RscId) -> bool {
        let members = self.rscs[group].children.iter();
        let mut earlier = members.take_while(|m| **m != member);
        earlier.any(|m| !self.rscs[*m].managed)
    }

    /// Returns true if `rsc` inherits the bundle's colocations. The containers always do, and the
    /// resource inside does while its roles are being chosen.
    fn stands_for_bundle(&self, bundle: RscId, rsc: RscId) -> bool {
        let r = &self.rscs[bundle];
        if r.replicas.iter().any(|replica| replica.container == rsc) {
            return true;
        }
        let inside = self.contained(bundle);
        let Some(clone) = inside.filter(|c| self.rscs[*c].promotable) else {
            return false;
        };
        if rsc == clone {
            let data = self.rscs[clone].clone.as_ref();
            return data.is_some_and(|data| data.roles_begun);
        }
        self.rscs[rsc].parent == Some(clone) && !self.rscs[rsc].awaits_assignment
    }

    /// Inserts a colocation into a list that is sorted by the importance of the resource on the
    /// other side.
    pub(super) fn insert(&self, list: &mut Vec<ColocationId>, id: ColocationId, side: Side) {
        let other = |id: ColocationId| match side {
            Side::Dependent => self.colocations[id].primary,
            Side::Primary => self.colocations[id].dependent,
        };
        let new = other(id);
        let at = list.partition_point(|c| self.by_importance(other(*c), new) == Ordering::Less);
        list.insert(at, id);
    }

    /// Orders resources by descending priority. Among equals, bundles and clones come before groups
    /// and primitives.
    fn by_importance(&self, a: RscId, b: RscId) -> Ordering {
        let (x, y) = (&self.rscs[a], &self.rscs[b]);
        y.priority
            .cmp(&x.priority)
            .then(y.kind.cmp(&x.kind))
            .then(y.promotable.cmp(&x.promotable))
            .then_with(|| x.id.cmp(&y.id))
    }
}
