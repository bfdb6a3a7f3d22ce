//! Collects the colocations that apply to a resource.
//!
//! In Pacemaker 3, these include the colocations of its group, clone or bundle, and of the other
//! members of its group. The lists are sorted, because the result of an assignment depends on the
//! order in which colocations are applied.

use alloc::vec::Vec;
use core::cmp::Reverse;

use super::Assigner;
use crate::arena::ResourceId;
use crate::constraint::Colocation;
use crate::state::ResourceKind;

/// The side of a colocation on which a resource is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Side {
    Dependent,
    Primary,
}

impl<'c> Assigner<'_, 'c> {
    /// Returns the colocations in which the resource follows another resource.
    pub(super) fn as_dependent(&self, resource: ResourceId) -> Vec<Colocation<'c>> {
        self.colocations_of(resource, Side::Dependent)
    }

    /// Returns the colocations in which another resource follows this resource.
    pub(super) fn as_primary(&self, resource: ResourceId) -> Vec<Colocation<'c>> {
        self.colocations_of(resource, Side::Primary)
    }

    pub(super) fn add_colocation(&mut self, colocation: Colocation<'c>) {
        self.attach(colocation.dependent, Side::Dependent, colocation);
        self.attach(colocation.primary, Side::Primary, colocation);
    }

    /// Makes a colocation apply to `resource`, which needn't be one of its two resources.
    pub(super) fn attach(&mut self, resource: ResourceId, side: Side, colocation: Colocation<'c>) {
        let index = self.sorted_index(self.own_colocations(resource, side), side, &colocation);
        let progress = &mut self.progress[resource];
        match side {
            Side::Dependent => progress.as_dependent.insert(index, colocation),
            Side::Primary => progress.as_primary.insert(index, colocation),
        }
    }

    fn colocations_of(&self, resource: ResourceId, side: Side) -> Vec<Colocation<'c>> {
        // Pacemaker 2.1.5 copies the colocations of a group or clone to its parts instead, when it
        // assigns that group or clone.
        if !self.cluster.release.colocations_are_inherited() {
            return self.own_colocations(resource, side).to_vec();
        }
        let mut list = Vec::new();
        self.inherit(resource, resource, side, &mut list);
        list
    }

    fn own_colocations(&self, resource: ResourceId, side: Side) -> &[Colocation<'c>] {
        match side {
            Side::Dependent => &self.progress[resource].as_dependent,
            Side::Primary => &self.progress[resource].as_primary,
        }
    }

    /// Adds to `list` the colocations that `heir` inherits from `source`, which is `heir` itself,
    /// one of its ancestors, or a member of its group.
    fn inherit(
        &self,
        source: ResourceId,
        heir: ResourceId,
        side: Side,
        list: &mut Vec<Colocation<'c>>,
    ) {
        let config = &self.cluster[source];
        let own = self.own_colocations(source, side);
        let mut insert_if = |wanted: fn(&Colocation<'c>) -> bool| {
            for colocation in own.iter().filter(|colocation| wanted(colocation)) {
                list.insert(self.sorted_index(list, side, colocation), *colocation);
            }
        };
        // A group follows others through its first member, and is followed through its last.
        let end = match side {
            Side::Dependent => config.children.first(),
            Side::Primary => config.children.last(),
        };
        match config.kind() {
            _ if source == heir => {}
            // Only configured colocations are inherited from another member, not the implied
            // colocations within the group.
            ResourceKind::Primitive => return insert_if(|colocation| colocation.id.is_some()),
            ResourceKind::Group if end != Some(&heir) => {
                if side == Side::Dependent && self.follows_unmanaged(source, heir) {
                    insert_if(Colocation::must_be_together);
                }
                return;
            }
            ResourceKind::Bundle if !self.stands_for_bundle(source, heir) => return,
            _ => {}
        }
        // Inserting would reverse colocations of equal importance.
        if list.is_empty() {
            list.extend(own);
        } else {
            for colocation in own {
                list.insert(self.sorted_index(list, side, colocation), *colocation);
            }
        }
        if let Some(parent) = config.parent {
            self.inherit(parent, heir, side, list);
        }
        if config.group_options().colocated {
            for &member in config.children.iter().filter(|member| **member != heir) {
                self.inherit(member, heir, side, list);
            }
        }
    }

    /// Returns true if a member before `member` is unmanaged. An unmanaged member can't move, so it
    /// can't pass the group's colocations on to the later members.
    fn follows_unmanaged(&self, group: ResourceId, member: ResourceId) -> bool {
        let members = self.cluster[group].children.iter();
        let mut earlier = members.take_while(|other| **other != member);
        earlier.any(|other| !self.status[*other].managed)
    }

    /// Returns where a colocation belongs in a list that is sorted by the importance of the
    /// resource on the other side: by priority, and then bundles and clones before groups and
    /// primitives.
    fn sorted_index(&self, list: &[Colocation<'_>], side: Side, new: &Colocation<'_>) -> usize {
        let key = |colocation: &Colocation<'_>| {
            let other = match side {
                Side::Dependent => colocation.primary,
                Side::Primary => colocation.dependent,
            };
            let config = &self.cluster[other];
            let importance = (
                self.progress[other].priority,
                config.kind(),
                config.is_promotable(),
            );
            (Reverse(importance), &config.id)
        };
        let new = key(new);
        list.partition_point(|colocation| key(colocation) < new)
    }
}
