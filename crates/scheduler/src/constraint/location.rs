//! Expands a configured location constraint into a list of nodes with scores for each resource that
//! it names. Rules are evaluated here, once per node.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;

use super::names::Names;
use super::pattern;
use crate::arena::{NodeId, ResourceId};
use crate::cib::value::is_score;
use crate::cib::{self, Attrs, Expression, INFINITY, Rule, Score, Text};
use crate::reason::Cause;
use crate::rule::RuleContext;
use crate::state::{Cluster, Discovery, Role};

/// Scores for one resource on some nodes.
#[derive(Clone, Debug)]
pub(crate) struct Location {
    /// What the scores are attributed to.
    pub(crate) cause: Cause,
    pub(crate) resource: ResourceId,
    /// The role to which the location applies; `Unknown` for all roles.
    pub(crate) role: Role,
    pub(crate) discovery: Discovery,
    pub(crate) nodes: Vec<(NodeId, Score)>,
}

pub(super) fn expand(names: Names<'_>, element: &cib::Location) -> Vec<Location> {
    let cluster = names.cluster;
    let mut locations = Vec::new();
    let mut add = |resource, attrs: &Attrs, matched: &[String]| {
        locations.extend(for_resource(cluster, element, attrs, resource, matched));
    };
    if let Some(name) = element.attrs.get("rsc") {
        for resource in names.resources(name) {
            add(resource, &element.attrs, &[]);
        }
    }
    if let Some(pattern) = element.attrs.get("rsc-pattern") {
        for (resource, matched) in matching(cluster, pattern) {
            add(resource, &element.attrs, &matched);
        }
    }
    for set in &element.sets {
        for resource in names.members(set) {
            add(resource, &set.attrs, &[]);
        }
    }
    locations
}

/// Bans all resources from nodes of the type `ping`, where schema 4.0 turns such nodes into
/// ordinary members, which must still run nothing.
pub(super) fn ping_node_bans(cluster: &Cluster<'_>) -> Vec<Location> {
    let mut bans = Vec::new();
    for element in &cluster.cib.nodes {
        if element.attrs.get("type") == Some("ping")
            && cluster.release.upgrades_to_schema_4()
            && let Some(node) = cluster.node_by_name(element.attrs.get("uname").unwrap_or_default())
        {
            bans.extend(cluster.top_level.iter().map(|&resource| Location {
                cause: Cause::Location(format!("ping-{}", element.attrs.id()).into()),
                resource,
                role: Role::Unknown,
                discovery: Discovery::Never,
                nodes: vec![(node, -INFINITY)],
            }));
        }
    }
    bans
}

/// Returns the top-level resources that an `rsc-pattern` selects, each with the matched groups.
fn matching(cluster: &Cluster<'_>, pattern: &str) -> Vec<(ResourceId, Vec<String>)> {
    let inverse = pattern.strip_prefix('!');
    // An invalid pattern selects nothing. `ineffective_constraints` reports it.
    let Ok(regex) = pattern::compile(inverse.unwrap_or(pattern)) else {
        return Vec::new();
    };
    let select = |&resource: &ResourceId| match (regex.captures(&cluster[resource].id), inverse) {
        (Some(groups), None) => {
            let groups = groups
                .iter()
                .map(|group| group.map_or("", |group| group.as_str()));
            Some((resource, groups.map(ToString::to_string).collect()))
        }
        (None, Some(_)) => Some((resource, Vec::new())),
        _ => None,
    };
    cluster.top_level.iter().filter_map(select).collect()
}

/// Returns the locations of one resource. `attrs` are those of its set, or else of the constraint.
fn for_resource(
    cluster: &Cluster<'_>,
    element: &cib::Location,
    attrs: &Attrs,
    resource: ResourceId,
    matched: &[String],
) -> Vec<Location> {
    let get = |name: &str| attrs.get(name).or_else(|| element.attrs.get(name));
    let location = |role, nodes| Location {
        cause: Cause::Location(Text::from(element.attrs.id())),
        resource,
        role,
        discovery: match element.attrs.get("resource-discovery") {
            Some("never") => Discovery::Never,
            Some("exclusive") => Discovery::Exclusive,
            _ => Discovery::Always,
        },
        nodes,
    };
    if let (Some(name), Some(score)) = (element.attrs.get("node"), get("score")) {
        // Every running instance is at least unpromoted, so only `Promoted` narrows a location.
        let role = get("role")
            .and_then(Role::parse)
            .filter(|role| *role == Role::Promoted);
        let score = cluster.config.health.score(score);
        let on_node = |node| location(role.unwrap_or(Role::Unknown), vec![(node, score)]);
        return cluster
            .node_by_name(name)
            .map(on_node)
            .into_iter()
            .collect();
    }
    let for_rule = |rule: &Rule| {
        // A rule with `role=Started` keeps that role, unlike a constraint. No resource has that
        // next role yet, so the rule has no effect.
        let role = match rule.attrs.get("role").and_then(Role::parse) {
            None | Some(Role::Unpromoted) => Role::Unknown,
            Some(role) => role,
        };
        let nodes = passing_nodes(cluster, rule, resource, matched);
        (!nodes.is_empty()).then(|| location(role, nodes))
    };
    element.rules.iter().filter_map(for_rule).collect()
}

/// Returns the nodes on which a rule passes, each with its score.
fn passing_nodes(
    cluster: &Cluster<'_>,
    rule: &Rule,
    resource: ResourceId,
    matched: &[String],
) -> Vec<(NodeId, Score)> {
    let needs_params = compares_params(rule);
    let with_score = |&node: &NodeId| {
        let params = needs_params.then(|| cluster.params(resource, Some(node)));
        let context = RuleContext {
            node: Some(&cluster[node].attributes),
            params: params.as_ref(),
            meta: Some(&cluster[resource].meta),
            matched,
            ..cluster.rule_context()
        };
        if !context.passes(rule) {
            return None;
        }
        let score = match (rule.attrs.get("score"), rule.attrs.get("score-attribute")) {
            (Some(score), _) => cluster.config.health.score(score),
            (None, Some(name)) => {
                attribute_score(cluster, cluster[node].attribute(&context.expand(name)))?
            }
            (None, None) => 0,
        };
        Some((node, score))
    };
    cluster.sorted_nodes.iter().filter_map(with_score).collect()
}

/// Returns the score for a node's value of a `score-attribute`; `None` if the rule skips the node.
fn attribute_score(cluster: &Cluster<'_>, value: Option<&str>) -> Option<Score> {
    let health = &cluster.config.health;
    if cluster.release.bans_without_score_attribute() {
        return Some(value.map_or(-INFINITY, |value| health.score(value)));
    }
    value
        .filter(|value| is_score(value.trim()) || health.colour(value.trim()).is_some())
        .map(|value| health.score(value))
}

/// Returns true if a rule compares a parameter, whose value may differ between nodes.
fn compares_params(rule: &Rule) -> bool {
    rule.expressions.iter().any(|expression| match expression {
        Expression::Rule(inner) => compares_params(inner),
        Expression::Attribute(attrs) => attrs.get("value-source") == Some("param"),
        _ => false,
    })
}
