//! Applies node health. Health agents set node attributes whose names start with `#health` to `red`, `yellow`, `green` or a score.
//! Depending on `node-health-strategy`, their sum is added to every resource's score on that node.

use crate::arena::NodeId;
use crate::cib::{INFINITY, Score, score};
use crate::reason::Cause;
use crate::state::WorkingSet;

impl WorkingSet<'_> {
    pub(crate) fn apply_health(&mut self) {
        let strategy = self.config.health.to_ascii_lowercase();
        match strategy.as_str() {
            "migrate-on-red" | "only-green" => {
                self.config.health_red = -INFINITY;
                self.config.health_yellow = if strategy == "only-green" {
                    -INFINITY
                } else {
                    0
                };
                self.config.health_green = 0;
            }
            "progressive" | "custom" => {}
            _ => return,
        }
        for node in self.nodes_all() {
            let health = self.health(node, &strategy);
            if health == 0 {
                continue;
            }
            for top in self.top.clone() {
                self.with_cause(
                    top,
                    |_| Cause::Health,
                    |c| c.apply_health_to(top, node, health),
                );
            }
        }
    }

    fn apply_health_to(&mut self, rsc: crate::arena::RscId, node: NodeId, health: Score) {
        let unhealthy_allowed = self.rscs[rsc]
            .meta("allow-unhealthy-nodes")
            .and_then(crate::cib::value::parse_bool)
            .unwrap_or(false);
        if unhealthy_allowed {
            return;
        }
        self.add_location_score(rsc, node, health);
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
