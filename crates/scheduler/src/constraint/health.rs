//! Turns node health into locations. Health agents set node attributes whose names start with
//! `#health` to `red`, `yellow`, `green` or a score. Depending on `node-health-strategy`, their sum
//! counts like a location constraint of every top-level resource on that node. So a group is
//! charged once, and not once for each member.

use alloc::vec;
use alloc::vec::Vec;

use super::location::Location;
use crate::cib::score;
use crate::cib::value::is_true;
use crate::reason::Cause;
use crate::state::{Cluster, Discovery, Role};

pub(super) fn locations(cluster: &Cluster<'_>) -> Vec<Location> {
    let health = &cluster.config.health;
    let mut locations = Vec::new();
    if !health.enabled {
        return locations;
    }
    for node in cluster.nodes.ids() {
        let attributes = cluster[node].attributes.iter();
        let sum = attributes
            .filter(|(name, _)| name.starts_with("#health"))
            .fold(health.base, |sum, (_, value)| {
                score::add(sum, health.score(value))
            });
        for &resource in &cluster.top_level {
            // An exempt resource is still drawn to a node whose health is positive.
            let is_exempt = sum < 0 && is_true(cluster[resource].meta("allow-unhealthy-nodes"));
            if sum != 0 && !is_exempt {
                locations.push(Location {
                    cause: Cause::Health,
                    resource,
                    role: Role::Unknown,
                    discovery: Discovery::Always,
                    nodes: vec![(node, sum)],
                });
            }
        }
    }
    locations
}
