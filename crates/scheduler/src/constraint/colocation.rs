//! Expands a configured colocation constraint, which may have resource sets or tags, into
//! colocations between pairs of resources.

use alloc::vec::Vec;

use crate::arena::RscId;
use crate::cib::value::{parse_bool, parse_score};
use crate::cib::{self, Attrs, ResourceSet, Score, Text};
use crate::state::{Colocation, Role, WorkingSet};

/// Settings shared by all pairs of one constraint.
#[derive(Clone, Copy)]
struct ConstraintSettings<'c> {
    /// The id of the constraint.
    id: &'c Text,
    /// The constraint's `node-attribute`, if any.
    attribute: Option<&'c Text>,
    /// The constraint's `influence`. If `None`, the dependent's `critical` decides.
    influence: Option<bool>,
}

impl WorkingSet<'_> {
    pub(super) fn expand_colocation(&mut self, c: &cib::Colocation) {
        let score = c.attrs.get("score").map_or(0, parse_score);
        let id = Text::from(c.attrs.id());
        let shared = ConstraintSettings {
            id: &id,
            attribute: c.attrs.text("node-attribute"),
            influence: c.attrs.get("influence").and_then(parse_bool),
        };
        if !c.sets.is_empty() {
            self.colocate_sets(&c.sets, score, shared);
            return;
        }
        let (Some(d), Some(p)) = (c.attrs.get("rsc"), c.attrs.get("with-rsc")) else {
            return;
        };
        let role = |name: &str| {
            let mut attrs = Attrs::default();
            if let Some(role) = c.attrs.get(name) {
                attrs.set("role", role);
            }
            attrs
        };
        // With two tags, it is ambiguous which members should be colocated.
        if self.tagged(d).is_some() && self.tagged(p).is_some() {
            return;
        }
        if let Some(sets) = self.tag_sets(d, &role("rsc-role"), p, &role("with-rsc-role")) {
            self.colocate_sets(&sets, score, shared);
            return;
        }
        if let (Some(d), Some(p)) = (self.constraint_rsc(d), self.constraint_rsc(p)) {
            let roles = (
                role_of(c.attrs.get("rsc-role")),
                role_of(c.attrs.get("with-rsc-role")),
            );
            self.pair(d, p, roles, score, shared);
        }
    }

    fn pair(
        &mut self,
        dependent: RscId,
        primary: RscId,
        roles: (Role, Role),
        score: Score,
        shared: ConstraintSettings<'_>,
    ) {
        let influence = shared.influence.unwrap_or(self.rscs[dependent].critical);
        self.register_colocation(Colocation {
            id: Some(shared.id.clone()),
            attribute: shared.attribute.cloned(),
            score,
            dependent,
            primary,
            dependent_role: roles.0,
            primary_role: roles.1,
            influence,
        });
    }

    fn colocate_sets(
        &mut self,
        sets: &[ResourceSet],
        score: Score,
        shared: ConstraintSettings<'_>,
    ) {
        for set in sets {
            self.colocate_within(set, score, shared);
        }
        for two in sets.windows(2) {
            self.colocate_between(&two[0], &two[1], score, shared);
        }
    }

    /// Colocates the members of a sequential set: each with its neighbour if the score is positive,
    /// and otherwise every pair.
    fn colocate_within(&mut self, set: &ResourceSet, score: Score, shared: ConstraintSettings<'_>) {
        if !sequential(set) {
            return;
        }
        let score = set.attrs.get("score").map_or(score, parse_score);
        let role = role_of(set.attrs.get("role"));
        let members = self.set_members(set);
        let group = set.attrs.get("ordering").is_none_or(|o| o == "group");
        if score > 0 {
            for two in members.windows(2) {
                let (d, p) = if group {
                    (two[1], two[0])
                } else {
                    (two[0], two[1])
                };
                self.pair(d, p, (role, role), score, shared);
            }
            return;
        }
        for (i, &d) in members.iter().enumerate() {
            for &p in &members[..i] {
                self.pair(d, p, (role, role), score, shared);
            }
        }
    }

    /// Colocates the set `one` with the set `two`. A sequential set is represented by one member,
    /// and any other set by all.
    fn colocate_between(
        &mut self,
        one: &ResourceSet,
        two: &ResourceSet,
        score: Score,
        shared: ConstraintSettings<'_>,
    ) {
        let roles = (
            role_of(one.attrs.get("role")),
            role_of(two.attrs.get("role")),
        );
        let pick = |c: &Self, set: &ResourceSet, first: bool| -> Vec<RscId> {
            let members = c.set_members(set);
            if !sequential(set) {
                return members;
            }
            let one = if first {
                members.first()
            } else {
                members.last()
            };
            one.copied().into_iter().collect()
        };
        let dependents = pick(self, one, true);
        let primaries = pick(self, two, false);
        for d in dependents {
            for &p in &primaries {
                self.pair(d, p, roles, score, shared);
            }
        }
    }
}

fn sequential(set: &ResourceSet) -> bool {
    set.attrs
        .get("sequential")
        .and_then(parse_bool)
        .unwrap_or(true)
}

/// Parses the role of a colocation. `Started` applies to every role, so it becomes `Unknown`.
fn role_of(name: Option<&str>) -> Role {
    match name.and_then(Role::parse) {
        Some(Role::Started) | None => Role::Unknown,
        Some(role) => role,
    }
}
