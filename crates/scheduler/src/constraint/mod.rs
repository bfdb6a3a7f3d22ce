//! Expands the configured constraints into the simple forms that the scheduler works with.
//!
//! Tags, templates, patterns, resource sets and rules are resolved here. What remains are locations
//! for single resources, and colocations and orderings between pairs.

mod colocation;
mod ineffective;
mod location;
mod order;
mod pattern;
mod ticket;

use alloc::vec;
use alloc::vec::Vec;

use crate::arena::RscId;
use crate::cib::{Attrs, Constraint, Resource, ResourceSet, Text};
use crate::state::WorkingSet;
pub use ineffective::{IneffectiveConstraint, ineffective_constraints};
pub use pattern::matches_pattern;

impl WorkingSet<'_> {
    /// Expands the constraints in document order, which determines what is created first.
    pub(crate) fn expand_constraints(&mut self) {
        for c in &self.cib.constraints {
            if self.is_in_force(c) {
                self.expand_constraint(c);
            }
        }
        if self.rules.upgrades_to_schema_4() {
            self.ban_ping_nodes();
        }
    }

    fn expand_constraint(&mut self, c: &Constraint) {
        match c {
            Constraint::Location(l) => self.expand_location(l),
            Constraint::Colocation(c) => self.expand_colocation(c),
            Constraint::Order(o) => self.expand_order(o),
            Constraint::Ticket(t) => self.expand_ticket(t),
        }
    }

    /// Returns true unless the constraint has a lifetime that does not include now.
    fn is_in_force(&self, c: &Constraint) -> bool {
        // Schema 4.0 only allows lifetimes of locations.
        let for_ever = self.rules.upgrades_to_schema_4();
        let lifetime = match c {
            Constraint::Location(l) => l.lifetime.as_ref(),
            Constraint::Colocation(c) => c.lifetime.as_ref().filter(|_| !for_ever),
            Constraint::Order(o) => o.lifetime.as_ref().filter(|_| !for_ever),
            Constraint::Ticket(_) => None,
        };
        let context = self.rule_context();
        lifetime.is_none_or(|rule| context.passes(rule))
    }

    /// Returns the resource that the name `id` in a constraint refers to.
    ///
    /// The name of the primitive inside an anonymous clone refers to the clone, but only once an
    /// instance appears in some node's history. Until then the constraint has no effect, as in
    /// Pacemaker.
    pub(crate) fn constraint_rsc(&self, id: &str) -> Option<RscId> {
        if let Some(&rsc) = self.rsc_ids.get(id) {
            if self.rscs[rsc].orphan && self.rscs[rsc].parent.is_none() {
                return Some(rsc);
            }
            return Some(self.constrained(rsc));
        }
        let instance = *self.history_names.get(id)?;
        let instances = self.primitives(self.clone_of(instance)?);
        let known = |r: &RscId| self.rscs[*r].history_name.as_deref() == Some(id);
        instances
            .iter()
            .any(known)
            .then(|| self.constrained(instance))
    }

    /// Returns the resource to constrain: for a child of a clone or bundle, the outermost parent.
    fn constrained(&self, rsc: RscId) -> RscId {
        match self.rscs[rsc].parent {
            Some(_) if self.rscs[self.top_parent(rsc)].is_collective() => self.top_parent(rsc),
            _ => rsc,
        }
    }

    /// Returns the resources that a tag or template refers to.
    pub(crate) fn tagged(&self, id: &str) -> Option<Vec<Text>> {
        if self.constraint_rsc(id).is_some() {
            return None;
        }
        if let Some(members) = self.tags.get(id) {
            return Some(members.clone());
        }
        if !self.cib.templates.iter().any(|t| t.attrs.id() == id) {
            return None;
        }
        let mut users = Vec::new();
        for r in &self.cib.resources {
            users_of(r, id, &mut users);
        }
        Some(users)
    }

    /// Returns the members of a set, with tags and templates expanded.
    fn set_members(&self, set: &ResourceSet) -> Vec<RscId> {
        let mut out = Vec::new();
        for name in &set.members {
            match self.tagged(name) {
                Some(names) => out.extend(names.iter().filter_map(|n| self.constraint_rsc(n))),
                None => out.extend(self.constraint_rsc(name)),
            }
        }
        out
    }

    /// If `first` or `second` is a tag or template, returns the two sides of the constraint as
    /// resource sets.
    fn tag_sets(
        &self,
        first: &str,
        first_extra: &Attrs,
        second: &str,
        second_extra: &Attrs,
    ) -> Option<Vec<ResourceSet>> {
        if self.tagged(first).is_none() && self.tagged(second).is_none() {
            return None;
        }
        Some(vec![
            self.tag_set(first, first_extra),
            self.tag_set(second, second_extra),
        ])
    }

    fn tag_set(&self, name: &str, extra: &Attrs) -> ResourceSet {
        let mut attrs = extra.clone();
        attrs.set("id", name);
        let members = self.tagged(name);
        if members.is_some() {
            attrs.set("sequential", "false");
        }
        ResourceSet {
            attrs,
            members: members.unwrap_or_else(|| vec![Text::from(name)]),
        }
    }
}

fn users_of(r: &Resource, template: &str, out: &mut Vec<Text>) {
    let mut visit = |p: &crate::cib::Primitive| {
        if p.attrs.get("template") == Some(template) {
            out.push(Text::from(p.attrs.id()));
        }
    };
    match r {
        Resource::Primitive(p) => visit(p),
        Resource::Group(g) => g.members.iter().for_each(visit),
        Resource::Clone(c) => users_of(&c.child, template, out),
        Resource::Bundle(b) => b.primitive.iter().for_each(visit),
    }
}
