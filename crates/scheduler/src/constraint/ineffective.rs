//! Finds the constraints that have no effect, and explains why.
//!
//! Pacemaker silently ignores a constraint that, for example, names an unknown resource. This
//! module expands each constraint as the scheduler would, and examines the result.
//! `ringwright place` and `ringwright constraint list` show the findings.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;

use super::pattern::{compile, perl_escape};
use crate::arena::RscId;
use crate::cib::value::{parse_bool, parse_score};
use crate::cib::{self, Cib, Constraint, Expression, INFINITY, ResourceSet, Rule, Text};
use crate::placement::{Options, UnsupportedFeatures};
use crate::state::{
    Colocation, Discovery, Endpoint, Kind, Location, OrderFlags, Ordering, Role, WorkingSet,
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
/// # Errors
/// Same as [`crate::place`].
pub fn ineffective_constraints(
    cib: &Cib,
    options: &Options,
) -> Result<Vec<IneffectiveConstraint>, UnsupportedFeatures> {
    let mut cluster = WorkingSet::new(cib, options.rules(cib), options.time(cib), false);
    if !cluster.unsupported.is_empty() {
        return Err(UnsupportedFeatures {
            features: cluster.unsupported,
        });
    }
    let mut found = Vec::new();
    for c in &cib.constraints {
        let entry = |explanation: Explanation, partial| IneffectiveConstraint {
            constraint: Text::from(c.attrs().id()),
            reason: explanation.reason,
            partial,
            transient: explanation.transient,
        };
        if let Some(explanation) = cluster.explain_ineffective(c) {
            found.push(entry(explanation, false));
        } else if let Some(mut explanation) = cluster.unknown_member(sets(c)) {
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
    /// The text for the operator.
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

impl WorkingSet<'_> {
    /// Expands a constraint, and explains why it has no effect.
    fn explain_ineffective(&mut self, c: &Constraint) -> Option<Explanation> {
        if !self.is_in_force(c) {
            return Some(Explanation::transient(
                "its lifetime does not include the current time",
            ));
        }
        let attrs = c.attrs();
        let named = ["rsc", "with-rsc", "first", "then"].into_iter();
        let mut named = named.filter_map(|name| attrs.get(name));
        if let Some(explanation) = named.find_map(|name| self.explain_unknown_name(name)) {
            return Some(explanation);
        }
        if matches!(c, Constraint::Ticket(_)) {
            let none = !sets(c).is_empty() && self.members(c).is_empty();
            return none.then(|| self.unknown_member(sets(c))).flatten();
        }
        let (locations, orderings) = (self.locations.len(), self.orderings.len());
        let colocations = self.colocations.len();
        self.expand_constraint(c);
        match c {
            Constraint::Location(l) => {
                let made = self.locations[locations..].iter();
                combine_verdicts(made.map(|made| self.ineffective_location(made)))
                    .unwrap_or_else(|| self.location_without_nodes(l))
            }
            Constraint::Colocation(c) => {
                let made = self.colocations.ids().skip(colocations);
                combine_verdicts(
                    made.map(|made| self.ineffective_colocation(&self.colocations[made])),
                )
                .unwrap_or_else(|| Some(self.colocation_without_pair(c)))
            }
            _ => {
                let made = self.orderings[orderings..].iter();
                combine_verdicts(made.map(|made| self.ineffective_ordering(made))).unwrap_or_else(
                    || {
                        let explanation = || {
                            Explanation::permanent(nonsequential_sets(
                                sets(c),
                                "it orders fewer than two resources",
                            ))
                        };
                        Some(self.unknown_member(sets(c)).unwrap_or_else(explanation))
                    },
                )
            }
        }
    }

    fn members(&self, c: &Constraint) -> Vec<RscId> {
        let sets = sets(c).iter();
        sets.flat_map(|set| self.set_members(set)).collect()
    }

    /// Finds a member of the sets that refers to no resource.
    fn unknown_member(&self, sets: &[ResourceSet]) -> Option<Explanation> {
        let mut members = sets.iter().flat_map(|set| &set.members);
        members.find_map(|name| self.explain_unknown_name(name))
    }

    /// Explains why a name in a constraint refers to no resource.
    fn explain_unknown_name(&self, name: &str) -> Option<Explanation> {
        if let Some(members) = self.tagged(name) {
            let mut members = members.iter();
            let known = members.any(|member| self.constraint_rsc(member).is_some());
            return (!known).then(|| Explanation::permanent(format!("{name} has no members")));
        }
        if self.constraint_rsc(name).is_some() {
            return None;
        }
        let plain = crate::state::strip_instance_number(name);
        let mut resources = self.cib.resources.iter();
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
        // `constraint_rsc`.
        let mut transient = false;
        outer.visit_primitives(&mut |primitive| transient |= primitive.attrs.id() == plain);
        Some(Explanation { reason, transient })
    }

    /// Explains why a location applies to no node.
    fn location_without_nodes(&self, l: &cib::Location) -> Option<Explanation> {
        if let Some(explanation) = self.unknown_member(&l.sets) {
            return Some(explanation);
        }
        if let Some(pattern) = l.attrs.get("rsc-pattern") {
            let regex = match compile(pattern.strip_prefix('!').unwrap_or(pattern)) {
                Ok(regex) => regex,
                Err(why) => return Some(Explanation::permanent(format!("{pattern} {why}"))),
            };
            let inverted = pattern.starts_with('!');
            let mut ids = self.top.iter().map(|rsc| &self.rscs[*rsc].id);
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
        let attrs = &l.attrs;
        match attrs.get("node") {
            _ if self.node_order.is_empty() => None,
            Some(node) if self.node_by_id_or_name(None, Some(node)).is_none() => {
                Some(Explanation::transient(format!("no node is called {node}")))
            }
            _ if !l.rules.is_empty() => Some(Explanation::transient(self.failing_rules(&l.rules))),
            Some(_) => Some(Explanation::permanent("it has no score")),
            None => Some(Explanation::permanent("it names no node")),
        }
    }

    /// Describes rules that pass on no node.
    fn failing_rules(&self, rules: &[Rule]) -> String {
        let expressions = rules.iter().flat_map(Rule::all_expressions);
        let mut needed = expressions.filter_map(needed_attribute);
        let has = |name: &&str| {
            let mut nodes = self.node_order.iter();
            nodes.any(|node| self.nodes[*node].attr(name).is_some())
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
    fn colocation_without_pair(&self, c: &cib::Colocation) -> Explanation {
        let is_tag = |name: &str| {
            let name = c.attrs.get(name);
            name.is_some_and(|name| self.tagged(name).is_some())
        };
        let reason = match c.attrs.get("score") {
            _ if is_tag("rsc") && is_tag("with-rsc") => "it colocates a tag with a tag",
            None if c.sets.iter().all(|set| set.attrs.get("score").is_none()) => "it has no score",
            Some(score) if parse_score(score) == 0 => "its score is 0",
            _ => {
                let explanation = || {
                    Explanation::permanent(nonsequential_sets(
                        &c.sets,
                        "it colocates fewer than two resources",
                    ))
                };
                return self.unknown_member(&c.sets).unwrap_or_else(explanation);
            }
        };
        Explanation::permanent(reason)
    }

    fn ineffective_location(&self, l: &Location) -> Option<Explanation> {
        let r = &self.rscs[l.rsc];
        if r.orphan {
            return Some(Explanation::permanent(format!(
                "no resource is called {}",
                r.id
            )));
        }
        let has_role = || {
            let mut inside = self.primitives(l.rsc).into_iter();
            inside.any(|primitive| self.rscs[primitive].next_role == l.role)
                || l.role == Role::Promoted && self.has_roles(l.rsc)
        };
        if l.role != Role::Unknown && !has_role() {
            return Some(self.role_unreachable(l.rsc, l.role));
        }
        let free = l.nodes.iter().all(|(_, score)| *score == 0);
        // With `symmetric-cluster=false`, even a score of 0 has an effect, because it allows the
        // node.
        let ineffective = free && l.discovery == Discovery::Always && self.config.symmetric;
        ineffective.then(|| Explanation::permanent("its score is 0"))
    }

    fn ineffective_colocation(&self, c: &Colocation) -> Option<Explanation> {
        if c.dependent == c.primary {
            return Some(self.same_resource(c.dependent));
        }
        let lacks_role = |role: Role, rsc: RscId| match role {
            Role::Promoted | Role::Unpromoted => !self.has_roles(rsc),
            Role::Stopped => !self.has_roles(rsc) && self.rscs[rsc].next_role != role,
            _ => false,
        };
        let apart = c.score <= -INFINITY;
        let inverted = c.score < 0 && self.rules.negative_colocations_need_other_roles();
        let counts = |role: Role| inverted || apart && role == Role::Unpromoted;
        // A mandatory colocation with a clone accepts any instance.
        let any = c.score >= INFINITY && self.rscs[c.primary].kind == Kind::Clone;
        let (rsc, role) = if lacks_role(c.dependent_role, c.dependent) && !counts(c.dependent_role)
        {
            (c.dependent, c.dependent_role)
        } else if lacks_role(c.primary_role, c.primary) && !counts(c.primary_role) && !any {
            (c.primary, c.primary_role)
        } else {
            return None;
        };
        let mut explanation = self.role_unreachable(rsc, role);
        // Pacemaker still lets the dependent's preferences influence the primary, whatever the
        // role.
        let (primary, dependent) = (&self.rscs[c.primary].id, &self.rscs[c.dependent].id);
        let more = format!("; at most, {primary} prefers the nodes that {dependent} prefers");
        explanation.reason.push_str(&more);
        Some(explanation)
    }

    fn ineffective_ordering(&self, o: &Ordering) -> Option<Explanation> {
        let (
            Endpoint::Task {
                rsc: first, task, ..
            },
            Endpoint::Task {
                rsc: then,
                task: next,
                ..
            },
        ) = (&o.first, &o.then)
        else {
            return None;
        };
        if first == then && task == next {
            return Some(self.same_resource(*first));
        }
        if self.is_inside(*first, *then) || self.is_inside(*then, *first) {
            let (first, then) = (&self.rscs[*first].id, &self.rscs[*then].id);
            return Some(Explanation::permanent(format!(
                "one of {first} and {then} is part of the other"
            )));
        }
        let lacks_role =
            |task: &str, rsc: RscId| matches!(task, "promote" | "demote") && !self.has_roles(rsc);
        if lacks_role(next, *then) {
            return Some(self.role_unreachable(*then, Role::Promoted));
        }
        // A resource that waits for an impossible promotion can't start, which is an effect.
        let waits = o
            .flags
            .any(OrderFlags::NEEDS_RUNNABLE_FIRST | OrderFlags::ASYMMETRICAL);
        (lacks_role(task, *first) && !waits).then(|| self.role_unreachable(*first, Role::Promoted))
    }

    /// Returns true if instances of the resource can be promoted.
    fn has_roles(&self, rsc: RscId) -> bool {
        let promotable = |rsc: RscId| self.rscs[rsc].promotable;
        self.clone_of(rsc).is_some_and(promotable) || self.rscs[rsc].kind == Kind::Bundle
    }

    fn role_unreachable(&self, rsc: RscId, role: Role) -> Explanation {
        let (id, name) = (&self.rscs[rsc].id, role.name());
        Explanation::permanent(match role {
            Role::Promoted | Role::Unpromoted => {
                format!("{id} is not a promotable clone, so it is never {name}")
            }
            _ => format!("{id} is not supposed to be {name}"),
        })
    }

    fn same_resource(&self, rsc: RscId) -> Explanation {
        Explanation::permanent(format!("both sides are {}", self.rscs[rsc].id))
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

/// Combines the verdicts on the parts that a constraint expands to. Returns `None` if there are no
/// parts, `Some(None)` if any part has an effect, and otherwise the first explanation.
#[expect(clippy::option_option, reason = "no parts, or parts that count")]
fn combine_verdicts(
    parts: impl Iterator<Item = Option<Explanation>>,
) -> Option<Option<Explanation>> {
    let mut first = None;
    for part in parts {
        let Some(explanation) = part else {
            return Some(None);
        };
        first.get_or_insert(explanation);
    }
    first.map(Some)
}

/// Returns the attribute that a node needs to pass an expression.
fn needed_attribute(expression: &Expression) -> Option<&str> {
    match expression {
        Expression::Attribute(e) if e.get("operation") != Some("not_defined") => e.get("attribute"),
        _ => None,
    }
}

fn depends_on_time(rule: &Rule) -> bool {
    let mut all = rule.all_expressions().into_iter();
    all.any(|expression| matches!(expression, Expression::Date(_)))
}
