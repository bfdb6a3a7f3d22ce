//! Limits how many online nodes are fenced because a resource could not be stopped on them.
//!
//! After the second such fencing within an hour, no further node is fenced for a failed stop. It is
//! then more likely that an agent or its storage is broken than that the nodes are.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use ringwright_scheduler::cib::primitive::base_id;
use serde::{Deserialize, Serialize};

/// Maximum number of nodes fenced for failed stops.
const FENCINGS_MAX: usize = 2;
/// Seconds after which a fencing is forgotten, unless a resource still can't be stopped.
const FORGET_AFTER_SECS: u64 = 3600;

/// A fencing that was caused by a failed stop.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Fencing {
    /// When the node was fenced, in seconds since 1970.
    at: u64,
    node: String,
    /// The id of the resource that could not be stopped.
    resource: String,
}

/// The recent fencings that were caused by failed stops, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FatalStops(Vec<Fencing>);

impl FatalStops {
    /// Records that `node` was fenced, and that these resources could not be stopped on it.
    pub(crate) fn count(&mut self, node: &str, resources: &[&str], now: u64) {
        // Once the limit is reached, it holds until an operator cleans up, or until every resource
        // can be stopped.
        if !self.is_limit_reached() {
            self.forget_old(now);
            self.0.extend(resources.iter().map(|resource| Fencing {
                at: now,
                node: node.to_string(),
                resource: base_id(resource).to_string(),
            }));
        }
    }

    /// Forgets old fencings. Don't call this while a resource can't be stopped: another node would
    /// be fenced every hour.
    pub(crate) fn forget_old(&mut self, now: u64) {
        self.0
            .retain(|fencing| now.saturating_sub(fencing.at) < FORGET_AFTER_SECS);
    }

    /// Forgets the fencings for a resource that was stopped or cleaned up. `None` stands for all
    /// resources.
    pub(crate) fn forget(&mut self, resource: Option<&str>) {
        let meant = resource.map(base_id);
        self.0
            .retain(|fencing| meant.is_some_and(|meant| meant != fencing.resource));
    }

    /// Returns true if no further node is fenced for failed stops.
    pub(crate) fn is_limit_reached(&self) -> bool {
        let fencings = self.0.iter().map(|stop| (stop.at, &stop.node));
        fencings.collect::<BTreeSet<_>>().len() >= FENCINGS_MAX
    }

    /// Returns a warning if no further node is fenced.
    pub(crate) fn warning(&self) -> Option<String> {
        let all = |name: fn(&Fencing) -> &str| {
            let names: BTreeSet<_> = self.0.iter().map(name).collect();
            names.into_iter().collect::<Vec<_>>().join(" and ")
        };
        let (nodes, resources) = (all(|stop| &stop.node), all(|stop| &stop.resource));
        self.is_limit_reached().then(|| {
            format!(
                "failed stops no longer cause fencing: {nodes} were fenced because {resources} could not be stopped. Resources \
                that can't be stopped now stay where they are. Fix the agents, then run `ringwright resource cleanup`"
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limit_holds_until_cleanup() {
        let mut stops = FatalStops::default();
        stops.count("n1", &["db:1"], 10);
        stops.count("n2", &["db", "ip"], 10 + FORGET_AFTER_SECS);
        assert_eq!(stops.warning(), None);
        stops.count("n3", &["web"], 20 + FORGET_AFTER_SECS);
        // Much later, a lost node is fenced. That must not reset the count, because some resource
        // still can't be stopped.
        stops.count("n4", &[], 20 + 3 * FORGET_AFTER_SECS);
        assert!(stops.is_limit_reached());
        let warning = stops.warning().unwrap();
        assert!(
            warning.contains("n2 and n3 were fenced because db and ip and web"),
            "{warning}"
        );
        stops.forget(Some("db:0"));
        assert!(stops.is_limit_reached());
        stops.forget(Some("ip"));
        assert!(!stops.is_limit_reached());
        stops.forget_old(20 + 2 * FORGET_AFTER_SECS);
        assert_eq!(stops, FatalStops::default());
    }
}
