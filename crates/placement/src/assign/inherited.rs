//! Collects the colocations of a resource, including those it has on behalf of its parents and their other children.

use alloc::vec::Vec;
use core::cmp::Ordering;

use crate::arena::{ColocationId, RscId};
use crate::cib::INFINITY;
use crate::state::{Cluster, Kind};

/// The part of a resource in a colocation.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Side {
    /// It is placed where the other resource is.
    Dependent,
    /// The other resource is placed where it is.
    Primary,
}

impl Cluster<'_> {
    /// Returns the colocations in which a resource has this part, in order of evaluation.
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
            Side::Dependent => &self.rscs[rsc].this_with,
            Side::Primary => &self.rscs[rsc].with_this,
        }
    }

    /// Adds the colocations that `heir` has because of `rsc`.
    fn inherit(&self, rsc: RscId, heir: RscId, side: Side, list: &mut Vec<ColocationId>) {
        let r = &self.rscs[rsc];
        let own = self.own_colocations(rsc, side);
        match r.kind {
            Kind::Primitive if rsc != heir => {
                // Those between members of a group are their own affair.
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

    /// Returns the member that speaks for its group: the first one follows others, others follow the last one.
    fn end_of(&self, group: RscId, side: Side) -> Option<RscId> {
        let members = &self.rscs[group].children;
        match side {
            Side::Dependent => members.first().copied(),
            Side::Primary => members.last().copied(),
        }
    }

    /// Returns true if an earlier member is unmanaged: it stays where it is, and the first one can't speak for the others.
    fn follows_unmanaged(&self, group: RscId, member: RscId) -> bool {
        let members = self.rscs[group].children.iter();
        let mut earlier = members.take_while(|m| **m != member);
        earlier.any(|m| !self.rscs[*m].managed)
    }

    /// Returns true for containers, and for the resource inside if its roles are being chosen.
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
        self.rscs[rsc].parent == Some(clone) && !self.rscs[rsc].provisional
    }

    /// Inserts a colocation before those with less important resources on the other side.
    pub(super) fn insert(&self, list: &mut Vec<ColocationId>, id: ColocationId, side: Side) {
        let other = |id: ColocationId| match side {
            Side::Dependent => self.colocations[id].primary,
            Side::Primary => self.colocations[id].dependent,
        };
        let new = other(id);
        let at = list.partition_point(|c| self.by_importance(other(*c), new) == Ordering::Less);
        list.insert(at, id);
    }

    fn by_importance(&self, a: RscId, b: RscId) -> Ordering {
        let (x, y) = (&self.rscs[a], &self.rscs[b]);
        y.priority
            .cmp(&x.priority)
            .then(y.kind.cmp(&x.kind))
            .then(y.promotable.cmp(&x.promotable))
            .then_with(|| x.id.cmp(&y.id))
    }
}
