//! Expands a configured location constraint into a list of nodes with scores for each resource that
//! it names. Rules are evaluated here, once per node.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;

use crate::arena::{NodeId, RscId};
use crate::cib::value::{is_score, parse_score};
use crate::cib::{self, Attrs, Expression, INFINITY, Rule, Score, Text};
use crate::reason::Cause;
use crate::rule::RuleContext;
use crate::state::{Discovery, Location, Role, WorkingSet};

impl WorkingSet<'_> {
    pub(super) fn expand_location(&mut self, l: &cib::Location) {
        if let Some(name) = l.attrs.get("rsc") {
            match self.tagged(name) {
                Some(names) => {
                    for n in &names {
                        if let Some(rsc) = self.constraint_rsc(n) {
                            self.add_locations(l, &l.attrs, rsc, &[]);
                        }
                    }
                }
                None => {
                    if let Some(rsc) = self.constraint_rsc(name) {
                        self.add_locations(l, &l.attrs, rsc, &[]);
                    }
                }
            }
        }
        if let Some(pattern) = l.attrs.get("rsc-pattern") {
            self.locate_pattern(l, pattern);
        }
        for set in &l.sets {
            for rsc in self.set_members(set) {
                self.add_locations(l, &set.attrs, rsc, &[]);
            }
        }
    }

    /// Bans all resources from nodes of the type `ping`. Schema 4.0 turns such nodes into ordinary
    /// members, which must still run nothing.
    pub(super) fn ban_ping_nodes(&mut self) {
        let nodes = &self.cib.nodes;
        for node in nodes.iter().filter(|n| n.attrs.get("type") == Some("ping")) {
            let mut ban = cib::Location::default();
            ban.attrs.set("id", &format!("ping-{}", node.attrs.id()));
            ban.attrs.set("resource-discovery", "never");
            ban.attrs
                .set("node", node.attrs.get("uname").unwrap_or_default());
            ban.attrs.set("score", "-INFINITY");
            for rsc in self.top.clone() {
                self.add_locations(&ban, &ban.attrs, rsc, &[]);
            }
        }
    }

    fn locate_pattern(&mut self, l: &cib::Location, pattern: &str) {
        let (pattern, invert) = match pattern.strip_prefix('!') {
            Some(p) => (p, true),
            None => (pattern, false),
        };
        let Ok(regex) = super::pattern::compile(pattern) else {
            return;
        };
        for rsc in self.top.clone() {
            let id = self.rscs[rsc].id.clone();
            match (regex.captures(&id), invert) {
                (Some(found), false) => {
                    let groups: Vec<String> = found
                        .iter()
                        .map(|g| g.map_or_else(String::new, |m| m.as_str().to_string()))
                        .collect();
                    self.add_locations(l, &l.attrs, rsc, &groups);
                }
                (None, true) => self.add_locations(l, &l.attrs, rsc, &[]),
                _ => {}
            }
        }
    }

    /// Adds the locations of one resource. `extra` is the set or the constraint itself, either of
    /// which may have the role and score.
    fn add_locations(&mut self, l: &cib::Location, extra: &Attrs, rsc: RscId, matched: &[String]) {
        let role = extra
            .get("role")
            .or_else(|| l.attrs.get("role"))
            .and_then(Role::parse)
            .unwrap_or(Role::Unknown);
        let discovery = match l.attrs.get("resource-discovery") {
            Some("never") => Discovery::Never,
            Some("exclusive") => Discovery::Exclusive,
            _ => Discovery::Always,
        };
        let score = extra.get("score").or_else(|| l.attrs.get("score"));
        if let (Some(name), Some(score)) = (l.attrs.get("node"), score) {
            if let Some(node) = self.node_by_id_or_name(None, Some(name)) {
                let nodes = vec![(node, self.score_word(score))];
                let role = if role == Role::Promoted {
                    role
                } else {
                    Role::Unknown
                };
                self.push_location(rsc, role, discovery, nodes, l);
            }
            return;
        }
        for rule in &l.rules {
            // A rule with `role=Started` keeps that role, unlike a constraint. No resource has that
            // next role yet, so the rule has no effect.
            let rule_role = match rule.attrs.get("role").and_then(Role::parse) {
                None | Some(Role::Unpromoted) => Role::Unknown,
                Some(role) => role,
            };
            let nodes = self.rule_nodes(rule, rsc, matched);
            if !nodes.is_empty() {
                self.push_location(rsc, rule_role, discovery, nodes, l);
            }
        }
    }

    /// Parses a score, which may be the name of a health score.
    pub(crate) fn score_word(&self, word: &str) -> Score {
        self.colour_score(word).unwrap_or_else(|| parse_score(word))
    }

    /// Returns the score of `red`, `yellow` or `green`, in upper or lower case.
    fn colour_score(&self, word: &str) -> Option<Score> {
        let colours = [
            ("red", self.config.health_red),
            ("yellow", self.config.health_yellow),
            ("green", self.config.health_green),
        ];
        let found = colours
            .iter()
            .find(|(name, _)| name.eq_ignore_ascii_case(word));
        found.map(|&(_, score)| score)
    }

    /// Returns the nodes on which a rule passes, each with its score.
    fn rule_nodes(&self, rule: &Rule, rsc: RscId, matched: &[String]) -> Vec<(NodeId, Score)> {
        let by_params = compares_params(rule);
        let mut out = Vec::new();
        for &node in &self.node_order {
            let params = by_params.then(|| self.params(rsc, Some(node)));
            let context = RuleContext {
                node: Some(&self.nodes[node].attrs),
                params: params.as_ref(),
                meta: Some(&self.rscs[rsc].meta),
                matched,
                ..self.rule_context()
            };
            if !context.passes(rule) {
                continue;
            }
            let score = match rule.attrs.get("score-attribute") {
                Some(name) if rule.attrs.get("score").is_none() => {
                    let value = self.nodes[node].attr(&context.expand(name));
                    if self.rules.bans_without_score_attribute() {
                        value.map_or(-INFINITY, |v| self.score_word(v))
                    } else if let Some(value) = value
                        .filter(|v| is_score(v.trim()) || self.colour_score(v.trim()).is_some())
                    {
                        self.score_word(value)
                    } else {
                        continue;
                    }
                }
                _ => rule.attrs.get("score").map_or(0, |s| self.score_word(s)),
            };
            out.push((node, score));
        }
        out
    }

    fn push_location(
        &mut self,
        rsc: RscId,
        role: Role,
        discovery: Discovery,
        nodes: Vec<(NodeId, Score)>,
        of: &cib::Location,
    ) {
        if discovery == Discovery::Exclusive {
            self.rscs[rsc].discovery_exclusive = true;
        }
        if role == Role::Promoted {
            let index = self.locations.len();
            self.rscs[rsc].promoted_locations.push(index);
        }
        self.locations.push(Location {
            cause: Cause::Location(Text::from(of.attrs.id())),
            rsc,
            role,
            discovery,
            nodes,
        });
    }
}

/// Returns true if a rule compares a parameter, whose value may differ between nodes.
fn compares_params(rule: &Rule) -> bool {
    rule.expressions.iter().any(|e| match e {
        Expression::Rule(inner) => compares_params(inner),
        Expression::Attribute(e) => e.get("value-source") == Some("param"),
        _ => false,
    })
}
