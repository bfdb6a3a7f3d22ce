//! The scores that programs set for their nodes, and the resources that those nodes avoid.

use alloc::format;
use alloc::vec::Vec;

use ringwright_scheduler::cib::{Cib, INFINITY, Location};

use crate::embedded::{AVOID, SCORE};
use crate::shared::SharedState;
use crate::shared::status::{NodeStatus, Presence};

fn members(shared: &SharedState) -> impl Iterator<Item = &NodeStatus> {
    let nodes = shared.nodes.values();
    nodes.filter(|status| status.presence == Presence::Member)
}

/// Returns each pair of a resource's id and the name of a member that avoids the resource.
pub(super) fn avoided(shared: &SharedState) -> impl Iterator<Item = (&str, &str)> {
    members(shared).flat_map(|status| {
        let names = status.attributes.keys();
        names.filter_map(|name| Some((name.strip_prefix(AVOID)?, &*status.name)))
    })
}

/// Adds the members' [scores](SCORE) as location constraints.
///
/// The scheduler stops a resource whose scores are all negative. So unless a score is a ban, all
/// scores of a resource are raised until the lowest is zero, which keeps their ranking.
pub(super) fn add_scores(shared: &SharedState, cib: &mut Cib) {
    let has_scores =
        |status: &NodeStatus| status.attributes.keys().any(|key| key.starts_with(SCORE));
    if !members(shared).any(has_scores) {
        return;
    }
    for resource in &shared.config.document().resources {
        let id = resource.attrs().id();
        let attribute = format!("{SCORE}{id}");
        let scores: Vec<(&str, i32)> = members(shared)
            .map(|status| {
                let score = status.attributes.get(&attribute);
                let score = score.and_then(|text| text.parse().ok()).unwrap_or(0);
                (&*status.name, i32::clamp(score, -INFINITY, INFINITY))
            })
            .collect();
        let ranks = scores.iter().map(|(_, score)| *score);
        let lowest = ranks.filter(|score| *score > -INFINITY).fold(0, i32::min);
        for (node, score) in scores {
            let score = match score.abs() {
                INFINITY => score,
                _ => (score - lowest).min(INFINITY - 1),
            };
            if score != 0 {
                let name = format!("{attribute}-{node}");
                let location = Location::new(id, node, score).set("id", &name);
                cib.constraints.push(location.into());
            }
        }
    }
}
