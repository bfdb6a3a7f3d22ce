//! An extra check before starts in a partition that is quorate without a majority, as with
//! `two_node`.
//!
//! The nodes that such a partition has lost may be alive, and quorate too. If the fault is in this
//! host's own connection, taking over would only draw clients away from the working nodes. So the
//! executor first has to confirm that this host is connected to the network.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;

use super::acks::LeaseAcks;
use crate::io::Output;
use crate::local::JobQueue;
use crate::resource::{Action, AttemptId};
use crate::shared::SharedState;
use crate::shared::status::{NodeStatus, Presence};
use crate::sync::context::Context;
use crate::sync::outbox::Effects;

/// The network checks that were requested on the current ring, by name. The value is the attempt id
/// while the check runs, and `None` once it has passed.
///
/// Each address has a check of its own, for its interface. All other resources share the check with
/// the empty name.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct NetworkChecks(BTreeMap<String, Option<AttemptId>>);

/// Returns the name of the network check that an action needs.
fn check_name(action: &Action) -> &str {
    if action.agent.is_address() {
        &action.resource
    } else {
        ""
    }
}

impl NetworkChecks {
    /// Returns true if the action starts something, and the executor hasn't yet confirmed that this
    /// host is connected.
    pub(crate) fn is_missing(&self, action: &Action) -> bool {
        action.agent.starts_something() && self.0.get(check_name(action)) != Some(&None)
    }

    /// Asks the executor to confirm that this host is connected, unless it has been asked.
    pub(crate) fn request(&mut self, local: &mut JobQueue, out: &mut Effects, action: Action) {
        let name = check_name(&action);
        if !self.0.contains_key(name) {
            let attempt = local.next_attempt();
            self.0.insert(name.into(), Some(attempt));
            out.push(Output::AwaitNetwork { attempt, action });
        }
    }

    /// Handles an executor's answer. Returns false if it doesn't belong to a check of the network.
    pub(crate) fn on_done(&mut self, attempt: AttemptId) -> bool {
        let mut checks = self.0.values_mut();
        checks
            .find(|check| **check == Some(attempt))
            .map(Option::take)
            .is_some()
    }

    /// Drops all checks of the network, as a new ring is installed.
    pub(crate) fn cancel_all(&mut self, out: &mut Effects) {
        let running = core::mem::take(&mut self.0).into_values().flatten();
        out.outputs.extend(running.map(Output::Cancel));
    }

    /// Returns a warning while starts are waiting for the network.
    pub(crate) fn warning(&self, own: &NodeStatus, local: &JobQueue) -> Option<String> {
        let waits = local.has_waiting_jobs() && self.0.values().any(Option::is_some);
        waits.then(|| {
            format!(
                "{} starts nothing while it has no carrier or receives nothing, as the nodes that it misses may be running",
                own.name
            )
        })
    }
}

/// Returns true if nodes that were lost may be quorate without this node.
pub(crate) fn is_contested(cx: &Context, shared: &SharedState, lease_acks: &LeaseAcks) -> bool {
    let is_lost = |presence| matches!(presence, Presence::Lost | Presence::Unseen);
    !lease_acks.is_majority(&cx.ring.members)
        && shared.nodes.values().any(|status| is_lost(status.presence))
}
