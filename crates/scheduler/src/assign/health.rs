//! Applies node health. Health agents set node attributes whose names start with `#health` to
//! `red`, `yellow`, `green` or a score. Depending on `node-health-strategy`, their sum counts like
//! a location constraint of every resource on that node. So a group is charged once, and not once
//! for each member.

use alloc::vec;

use crate::arena::NodeId;
use crate::cib::value::is_true;
use crate::cib::{INFINITY, Score, score};
use crate::reason::Cause;
use crate::state::{Discovery, Location, Role, WorkingSet};

impl WorkingSet<'_> {
    pub(crate) fn apply_health(&mut self) {
        let strategy = self.config.health.to_ascii_lowercase();
        let config = &mut self.config;
        (config.health_red, config.health_yellow, config.health_green) = match strategy.as_str() {
            "migrate-on-red" => (-INFINITY, 0, 0),
            "only-green" => (-INFINITY, -INFINITY, 0),
            "progressive" | "custom" => {
                (config.health_red, config.health_yellow, config.health_green)
            }
            _ => {
                // A rule can still read a colour through `score-attribute`, and then gets 0.
                (config.health_red, config.health_yellow, config.health_green) = (0, 0, 0);
                return;
            }
        };
        for node in self.nodes_all() {
            let health = self.health(node, &strategy);
            for &rsc in &self.top {
                // An exempt resource is still drawn to a node whose health is positive.
                let is_exempt = health < 0 && is_true(self.rscs[rsc].meta("allow-unhealthy-nodes"));
                if health != 0 && !is_exempt {
                    self.locations.push(Location {
                        cause: Cause::Health,
                        rsc,
                        role: Role::Unknown,
                        discovery: Discovery::Always,
                        nodes: vec![(node, health)],
                    });
                }
            }
        }
    }

    /// Returns the sum of a node's health attributes, as a score.
    fn health(&self, node: NodeId, strategy: &str) -> Score {
        let base = if strategy == "progressive" {
            self.config.health_base
        } else {
            0
        };
        self.nodes[node]
            .attrs
            .iter()
            .filter(|(name, _)| name.starts_with("#health"))
            .fold(base, |sum, (_, value)| {
                score::add(sum, self.score_word(value))
            })
    }
}
