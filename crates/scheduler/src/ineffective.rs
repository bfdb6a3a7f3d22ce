//! Finds the constraints that have no effect, and explains why.
//!
//! Pacemaker silently ignores a constraint that, for example, names an unknown resource. This
//! module expands each constraint as the scheduler would, and examines the result.
//! `ringwright place` and `ringwright constraint list` show the findings.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;

use crate::arena::ResourceId;
use crate::cib::value::{parse_bool, parse_score};
use crate::cib::{self, Cib, Constraint, Expression, INFINITY, ResourceSet, Rule, Text};
use crate::constraint::pattern::{compile, perl_escape};
use crate::constraint::{Colocation, Constraints, Location, Names, Order, is_in_force};
use crate::error::UnsupportedFeatures;
use crate::options::Options;
use crate::state::{
    self, Cluster, Discovery, OrderFlags, Role, State, Status, Task, strip_instance_number,
};

/// A constraint without effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IneffectiveConstraint {
    /// The constraint's id.
    pub constraint: Text,
    /// Why it has no effect, as text for the operator.
    pub reason: String,
    /// True if only one member of its resource sets is ignored, while the others take effect.
    pub partial: bool,
    /// True if the constraint may take effect later without being changed, because it depends on
    /// the time, the nodes or the history.
    pub transient: bool,
}

impl fmt::Display for IneffectiveConstraint {
    /// `c1 has no effect: no resource is called web`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let effect = if self.partial { "" } else { " has no effect" };
        write!(f, "{}{effect}: {}", self.constraint, self.reason)
    }
}

/// Returns the constraints without effect, in document order.
///
/// The list is advice, not a proof. A listed constraint doesn't do what it says, but may have side
/// effects: an ordering of a group with its own member, or with an action that never happens, can
/// still change which actions run. A role that a clone without promotion never has isn't noticed.
///
/// # Errors
/// Fails if the configuration uses unsupported features, which are listed.
pub fn ineffective_constraints(
    cib: &Cib,
    options: &Options,
) -> Result<Vec<IneffectiveConstraint>, UnsupportedFeatures> {
    let State {
        mut cluster,
        status,
        ..
    } = state::read(cib, options)?;
    // A rule that takes its score from a colour isn't at fault if the strategy makes that 0.
    cluster.config.health = cluster.config.configured_health;
    let examiner = Examiner {
        cluster: &cluster,
        status: &status,
        names: Names {
            cluster: &cluster,
            status: &status,
        },
    };
    let mut found = Vec::new();
    for constraint in &cib.constraints {
        let entry = |explanation: Explanation, partial| IneffectiveConstraint {
            constraint: Text::from(constraint.attrs().id()),
            reason: explanation.reason,
            partial,
            transient: explanation.transient,
        };
        if let Some(explanation) = examiner.explain_ineffective(constraint) {
            found.push(entry(explanation, false));
        } else if let Some(mut explanation) = examiner.unknown_member(sets(constraint)) {
            explanation
                .reason
                .push_str("; the other members are not affected");
            found.push(entry(explanation, true));
        }
    }
    Ok(found)
}

/// Why a constraint has no effect.
struct Explanation {
    reason: String,
    /// True if the reason may go away without a change to the configuration.
    transient: bool,
}

impl Explanation {
    fn permanent(reason: impl Into<String>) -> Self {
        Self {
            reason: reason.into(),
            transient: false,
        }
    }

    fn transient(reason: impl Into<String>) -> Self {
        Self {
            reason: reason.into(),
            transient: true,
        }
    }
}

fn sets(constraint: &Constraint) -> &[ResourceSet] {
    match constraint {
        Constraint::Location(location) => &location.sets,
        Constraint::Colocation(colocation) => &colocation.sets,
        Constraint::Order(order) => &order.sets,
        Constraint::Ticket(ticket) => &ticket.sets,
    }
}

struct Examiner<'attrs> {
    cluster: &'attrs Cluster<'attrs>,
    status: &'attrs Status,
    names: Names<'attrs>,
}

impl Examiner<'_> {
    /// Expands a constraint, and explains why it has no effect.
    fn explain_ineffective(&self, constraint: &Constraint) -> Option<Explanation> {
        if !is_in_force(self.cluster, constraint) {
            return Some(Explanation::transient(
                "its lifetime does not include the current time",
            ));
        }
        let attrs = constraint.attrs();
        let named = ["rsc", "with-rsc", "first", "then"].into_iter();
        let mut named = named.filter_map(|name| attrs.get(name));
        if let Some(explanation) = named.find_map(|name| self.explain_unknown_name(name)) {
            return Some(explanation);
        }
        let mut parts = Constraints::default();
        parts.add(self.names, constraint);
        match constraint {
            Constraint::Location(element) if parts.locations.is_empty() => {
                self.location_without_nodes(element)
            }
            Constraint::Location(_) => {
                first_if_all(&parts.locations, |part| self.ineffective_location(part))
            }
            Constraint::Colocation(element) if parts.colocations.is_empty() => {
                Some(self.colocation_without_pair(element))
            }
            Constraint::Colocation(_) => {
                first_if_all(&parts.colocations, |part| self.ineffective_colocation(part))
            }
            Constraint::Order(element) if parts.orders.iter().all(Order::is_empty) => {
                let reason =
                    nonsequential_sets(&element.sets, "it orders fewer than two resources");
                self.unknown_member(&element.sets)
                    .or(Some(Explanation::permanent(reason)))
            }
            Constraint::Order(_) => {
                first_if_all(&parts.orders, |part| self.ineffective_order(part))
            }
            Constraint::Ticket(element) => {
                let is_empty = element
                    .sets
                    .iter()
                    .all(|set| self.names.members(set).is_empty());
                self.unknown_member(&element.sets).filter(|_| is_empty)
            }
        }
    }

    /// Finds a member of the sets that refers to no resource.
    fn unknown_member(&self, sets: &[ResourceSet]) -> Option<Explanation> {
        let mut members = sets.iter().flat_map(|set| &set.members);
        members.find_map(|name| self.explain_unknown_name(name))
    }

    /// Explains why a name in a constraint refers to no resource.
    fn explain_unknown_name(&self, name: &str) -> Option<Explanation> {
        if let Some(members) = self.names.tagged(name) {
            let mut members = members.iter();
            let known = members.any(|member| self.names.resource(member).is_some());
            return (!known).then(|| Explanation::permanent(format!("{name} has no members")));
        }
        if self.names.resource(name).is_some() {
            return None;
        }
        let plain = strip_instance_number(name);
        let mut resources = self.cluster.cib.resources.iter();
        let Some(outer) = resources.find(|outer| outer.ids().contains(&plain)) else {
            return Some(Explanation::permanent(format!(
                "no resource is called {name}"
            )));
        };
        let reason = format!(
            "{name} is part of {}, which must be named instead",
            outer.attrs().id()
        );
        // The primitive's name starts to work once an instance appears in a history; see
        // `Names::resource`.
        let mut transient = false;
        outer.visit_primitives(&mut |primitive| transient |= primitive.attrs.id() == plain);
        Some(Explanation { reason, transient })
    }

    /// Explains why a location applies to no node.
    fn location_without_nodes(&self, location: &cib::Location) -> Option<Explanation> {
        if let Some(explanation) = self.unknown_member(&location.sets) {
            return Some(explanation);
        }
        if let Some(pattern) = location.attrs.get("rsc-pattern") {
            let regex = match compile(pattern.strip_prefix('!').unwrap_or(pattern)) {
                Ok(regex) => regex,
                Err(why) => return Some(Explanation::permanent(format!("{pattern} {why}"))),
            };
            let inverted = pattern.starts_with('!');
            let mut ids = self
                .cluster
                .top_level
                .iter()
                .map(|resource| &self.cluster[*resource].id);
            if !ids.any(|id| regex.is_match(id) != inverted) {
                let hint = match perl_escape(pattern) {
                    Some('d') => ", where \\d is the letter d; a digit is [0-9]".to_string(),
                    Some(letter) => format!(", where \\{letter} is the letter {letter}"),
                    None => String::new(),
                };
                return Some(Explanation::permanent(format!(
                    "no resource matches {pattern}{hint}"
                )));
            }
        }
        let attrs = &location.attrs;
        match attrs.get("node") {
            _ if self.cluster.sorted_nodes.is_empty() => None,
            Some(node) if self.cluster.node_by_name(node).is_none() => {
                Some(Explanation::transient(format!("no node is called {node}")))
            }
            _ if !location.rules.is_empty() => {
                Some(Explanation::transient(self.failing_rules(&location.rules)))
            }
            Some(_) => Some(Explanation::permanent("it has no score")),
            None => Some(Explanation::permanent("it names no node")),
        }
    }

    /// Describes rules that pass on no node.
    fn failing_rules(&self, rules: &[Rule]) -> String {
        let expressions = rules.iter().flat_map(Rule::all_expressions);
        let mut needed = expressions.filter_map(needed_attribute);
        let has = |name: &&str| {
            let mut nodes = self.cluster.sorted_nodes.iter();
            nodes.any(|node| self.cluster[*node].attribute(name).is_some())
        };
        match needed.find(|name| !has(name)) {
            Some(name) => format!("no node satisfies its rule: none has the attribute {name}"),
            None if rules.iter().any(depends_on_time) => {
                "its rule depends on the time, and passes on no node now".to_string()
            }
            None => "no node satisfies its rule".to_string(),
        }
    }

    /// Explains why a colocation yields no pair of resources.
    fn colocation_without_pair(&self, colocation: &cib::Colocation) -> Explanation {
        let is_tag = |name: &str| {
            let name = colocation.attrs.get(name);
            name.is_some_and(|name| self.names.tagged(name).is_some())
        };
        let reason = match colocation.attrs.get("score") {
            _ if is_tag("rsc") && is_tag("with-rsc") => "it colocates a tag with a tag",
            None if colocation
                .sets
                .iter()
                .all(|set| set.attrs.get("score").is_none()) =>
            {
                "it has no score"
            }
            Some(score) if parse_score(score) == 0 => "its score is 0",
            _ => {
                let explanation = || {
                    Explanation::permanent(nonsequential_sets(
                        &colocation.sets,
                        "it colocates fewer than two resources",
                    ))
                };
                return self
                    .unknown_member(&colocation.sets)
                    .unwrap_or_else(explanation);
            }
        };
        Explanation::permanent(reason)
    }

    fn ineffective_location(&self, location: &Location) -> Option<Explanation> {
        let config = &self.cluster[location.resource];
        if config.orphan {
            return Some(Explanation::permanent(format!(
                "no resource is called {}",
                config.id
            )));
        }
        let has_role = || {
            let mut inside = self.cluster.primitives(location.resource).into_iter();
            inside.any(|primitive| self.status[primitive].next_role == location.role)
                || location.role == Role::Promoted && self.has_roles(location.resource)
        };
        if location.role != Role::Unknown && !has_role() {
            return Some(self.role_unreachable(location.resource, location.role));
        }
        let free = location.nodes.iter().all(|(_, score)| *score == 0);
        // With `symmetric-cluster=false`, even a score of 0 has an effect, because it allows the
        // node.
        let ineffective =
            free && location.discovery == Discovery::Always && self.cluster.config.symmetric;
        ineffective.then(|| Explanation::permanent("its score is 0"))
    }

    fn ineffective_colocation(&self, colocation: &Colocation) -> Option<Explanation> {
        if colocation.dependent == colocation.primary {
            return Some(self.same_resource(colocation.dependent));
        }
        let lacks_role = |role: Role, resource: ResourceId| match role {
            Role::Promoted | Role::Unpromoted => !self.has_roles(resource),
            Role::Stopped => !self.has_roles(resource) && self.status[resource].next_role != role,
            _ => false,
        };
        let apart = colocation.score <= -INFINITY;
        let inverted =
            colocation.score < 0 && self.cluster.release.negative_colocations_need_other_roles();
        let counts = |role: Role| inverted || apart && role == Role::Unpromoted;
        // A mandatory colocation with a clone accepts any instance.
        let any = colocation.score >= INFINITY && self.cluster[colocation.primary].is_clone();
        let (resource, role) = if lacks_role(colocation.dependent_role, colocation.dependent)
            && !counts(colocation.dependent_role)
        {
            (colocation.dependent, colocation.dependent_role)
        } else if lacks_role(colocation.primary_role, colocation.primary)
            && !counts(colocation.primary_role)
            && !any
        {
            (colocation.primary, colocation.primary_role)
        } else {
            return None;
        };
        let mut explanation = self.role_unreachable(resource, role);
        // Pacemaker still lets the dependent's preferences influence the primary, whatever the
        // role.
        let (primary, dependent) = (
            &self.cluster[colocation.primary].id,
            &self.cluster[colocation.dependent].id,
        );
        let more = format!("; at most, {primary} prefers the nodes that {dependent} prefers");
        explanation.reason.push_str(&more);
        Some(explanation)
    }

    fn ineffective_order(&self, order: &Order) -> Option<Explanation> {
        let Order::Pair {
            first: (first, task),
            then: (then, next),
            flags,
        } = order
        else {
            return None;
        };
        if first == then && task == next {
            return Some(self.same_resource(*first));
        }
        if self.cluster.is_inside(*first, *then) || self.cluster.is_inside(*then, *first) {
            let (first, then) = (&self.cluster[*first].id, &self.cluster[*then].id);
            return Some(Explanation::permanent(format!(
                "one of {first} and {then} is part of the other"
            )));
        }
        let lacks_role = |task: &Task, resource: ResourceId| {
            matches!(task, Task::Promote | Task::Demote) && !self.has_roles(resource)
        };
        if lacks_role(next, *then) {
            return Some(self.role_unreachable(*then, Role::Promoted));
        }
        // A resource that waits for an impossible promotion can't start, which is an effect.
        let waits = flags.any(OrderFlags::NEEDS_RUNNABLE_FIRST | OrderFlags::ASYMMETRICAL);
        (lacks_role(task, *first) && !waits).then(|| self.role_unreachable(*first, Role::Promoted))
    }

    /// Returns true if instances of the resource can be promoted.
    fn has_roles(&self, resource: ResourceId) -> bool {
        self.cluster.in_promotable(resource) || self.cluster[resource].is_bundle()
    }

    fn role_unreachable(&self, resource: ResourceId, role: Role) -> Explanation {
        let (id, name) = (&self.cluster[resource].id, role.name());
        Explanation::permanent(match role {
            Role::Promoted | Role::Unpromoted => {
                format!("{id} is not a promotable clone, so it is never {name}")
            }
            _ => format!("{id} is not supposed to be {name}"),
        })
    }

    fn same_resource(&self, resource: ResourceId) -> Explanation {
        Explanation::permanent(format!("both sides are {}", self.cluster[resource].id))
    }
}

/// Explains why sets yield no pair.
fn nonsequential_sets(sets: &[ResourceSet], otherwise: &'static str) -> &'static str {
    let is_nonsequential =
        |set: &ResourceSet| set.attrs.get("sequential").and_then(parse_bool) == Some(false);
    match sets {
        [set] if is_nonsequential(set) => "the only set has sequential=false",
        _ => otherwise,
    }
}

/// Returns the explanation for the first part of a constraint, if no part has an effect.
fn first_if_all<Part>(
    parts: &[Part],
    explain: impl Fn(&Part) -> Option<Explanation>,
) -> Option<Explanation> {
    let explanations: Option<Vec<_>> = parts.iter().map(explain).collect();
    explanations?.into_iter().next()
}

/// Returns the attribute that a node needs to pass an expression.
fn needed_attribute(expression: &Expression) -> Option<&str> {
    match expression {
        Expression::Attribute(attrs) if attrs.get("operation") != Some("not_defined") => {
            attrs.get("attribute")
        }
        _ => None,
    }
}

fn depends_on_time(rule: &Rule) -> bool {
    let mut all = rule.all_expressions().into_iter();
    all.any(|expression| matches!(expression, Expression::Date(_)))
}
