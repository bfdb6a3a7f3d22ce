//! Expands a configured colocation constraint, which may have resource sets or tags, into
//! colocations between pairs of resources.

use alloc::vec::Vec;

use super::names::{Names, is_on};
use crate::arena::ResourceId;
use crate::cib::value::{parse_bool, parse_score};
use crate::cib::{self, Attrs, INFINITY, ResourceSet, Score};
use crate::state::Role;

/// "`dependent` with `primary`": the primary is placed first, and the dependent follows it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Colocation<'c> {
    /// The constraint's id; `None` for a colocation that a group, container or bundle implies.
    pub(crate) id: Option<&'c str>,
    /// If set, two nodes count as the same place if they have the same value of this attribute.
    pub(crate) attribute: Option<&'c str>,
    /// Positive to keep the resources together, and negative to keep them apart. It is never 0.
    pub(crate) score: Score,
    pub(crate) dependent: ResourceId,
    pub(crate) primary: ResourceId,
    /// The dependent's role to which the colocation applies; `Unknown` for all roles.
    pub(crate) dependent_role: Role,
    /// The primary's role to which the colocation applies; `Unknown` for all roles.
    pub(crate) primary_role: Role,
    /// True if the dependent's preferences may move a primary that is already running.
    pub(crate) influence: bool,
}

impl Colocation<'_> {
    /// Creates a mandatory colocation that no constraint configures.
    pub(crate) fn implied(dependent: ResourceId, primary: ResourceId) -> Self {
        Self {
            id: None,
            attribute: None,
            score: INFINITY,
            dependent,
            primary,
            dependent_role: Role::Unknown,
            primary_role: Role::Unknown,
            influence: true,
        }
    }

    /// Returns true if the dependent can only run with the primary.
    pub(crate) fn must_be_together(&self) -> bool {
        self.score >= INFINITY
    }

    /// Returns true if the resources must be together, or must be apart.
    pub(crate) fn is_mandatory(&self) -> bool {
        self.score.abs() >= INFINITY
    }
}

/// Collects the pairs of one constraint.
struct Pairs<'n, 'c> {
    names: Names<'n>,
    element: &'c cib::Colocation,
    found: Vec<Colocation<'c>>,
}

pub(super) fn expand<'c>(names: Names<'_>, element: &'c cib::Colocation) -> Vec<Colocation<'c>> {
    let mut pairs = Pairs {
        names,
        element,
        found: Vec::new(),
    };
    let score = element.attrs.get("score").map_or(0, parse_score);
    if element.sets.is_empty() {
        pairs.add_sides(score);
    } else {
        pairs.add_sets(&element.sets, score);
    }
    pairs.found
}

impl Pairs<'_, '_> {
    /// Expands a constraint that names its two sides in `rsc` and `with-rsc`.
    fn add_sides(&mut self, score: Score) {
        let (names, attrs) = (self.names, &self.element.attrs);
        let (Some(dependent), Some(primary)) = (attrs.get("rsc"), attrs.get("with-rsc")) else {
            return;
        };
        // With two tags, it is ambiguous which members should be colocated.
        if names.tagged(dependent).is_some() && names.tagged(primary).is_some() {
            return;
        }
        let roles = [attrs.get("rsc-role"), attrs.get("with-rsc-role")];
        let [dependent_attrs, primary_attrs] = roles.map(|role| {
            let mut attrs = Attrs::default();
            if let Some(role) = role {
                attrs.set("role", role);
            }
            attrs
        });
        if let Some(sets) = names.as_sets([(dependent, dependent_attrs), (primary, primary_attrs)])
        {
            self.add_sets(&sets, score);
        } else if let Some(pair) = names.resource(dependent).zip(names.resource(primary)) {
            self.add(pair, roles.map(role_of), score);
        }
    }

    fn add_sets(&mut self, sets: &[ResourceSet], score: Score) {
        for set in sets.iter().filter(|set| is_on(&set.attrs, "sequential")) {
            self.add_within(set, set.attrs.get("score").map_or(score, parse_score));
        }
        for neighbours in sets.windows(2) {
            self.add_between(&neighbours[0], &neighbours[1], score);
        }
    }

    /// Colocates the members of a sequential set.
    fn add_within(&mut self, set: &ResourceSet, score: Score) {
        let roles = [role_of(set.attrs.get("role")); 2];
        let members = self.names.members(set);
        if score > 0 {
            // Being together is transitive, so a chain is enough. By default it runs as in a group,
            // where each member follows the previous member.
            let like_group = set
                .attrs
                .get("ordering")
                .is_none_or(|ordering| ordering == "group");
            for (&earlier, &later) in members.iter().zip(members.iter().skip(1)) {
                let pair = if like_group {
                    (later, earlier)
                } else {
                    (earlier, later)
                };
                self.add(pair, roles, score);
            }
            return;
        }
        // Being apart isn't, so every pair needs its own colocation.
        for (index, &dependent) in members.iter().enumerate() {
            for &primary in &members[..index] {
                self.add((dependent, primary), roles, score);
            }
        }
    }

    /// Colocates the set `dependents` with the set `primaries`.
    fn add_between(&mut self, dependents: &ResourceSet, primaries: &ResourceSet, score: Score) {
        let roles = [dependents, primaries].map(|set| role_of(set.attrs.get("role")));
        // In a sequential set, all members follow the first, and the last needs all others.
        let mut followers = self.names.members(dependents);
        if is_on(&dependents.attrs, "sequential") {
            followers.truncate(1);
        }
        let mut followed = self.names.members(primaries);
        if is_on(&primaries.attrs, "sequential") {
            followed.drain(..followed.len().saturating_sub(1));
        }
        for dependent in followers {
            for &primary in &followed {
                self.add((dependent, primary), roles, score);
            }
        }
    }

    fn add(
        &mut self,
        (dependent, primary): (ResourceId, ResourceId),
        [dependent_role, primary_role]: [Role; 2],
        score: Score,
    ) {
        if score == 0 {
            return;
        }
        let attrs = &self.element.attrs;
        let influence = attrs.get("influence").and_then(parse_bool);
        self.found.push(Colocation {
            id: Some(attrs.id()),
            attribute: attrs.get("node-attribute"),
            score,
            dependent,
            primary,
            dependent_role,
            primary_role,
            influence: influence.unwrap_or(self.names.cluster[dependent].critical),
        });
    }
}

/// Parses the role of a colocation or ticket. `Started` applies to every role, so it becomes
/// `Unknown`.
pub(super) fn role_of(name: Option<&str>) -> Role {
    match name.and_then(Role::parse) {
        Some(Role::Started) | None => Role::Unknown,
        Some(role) => role,
    }
}
