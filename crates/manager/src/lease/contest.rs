//! Starts in a partition that is quorate without a majority, as with `two_node`.
//!
//! The nodes that such a partition misses may be alive, and quorate too. If the fault is this host's own, it would only draw clients
//! away from them. So the executor first has to confirm that the host is connected.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::Manager;
use crate::io::Output;
use crate::resource::{Action, AttemptId};
use crate::shared::status::Presence;

/// The checks of the network on the present ring, each with its attempt while it is under way. An address has a check of its own,
/// for its interface. All other resources share the check with the empty name.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct NetworkChecks(BTreeMap<String, Option<AttemptId>>);

fn check_name(action: &Action) -> &str {
    if action.agent.is_address() {
        &action.resource
    } else {
        ""
    }
}

impl Manager {
    /// Returns true if the configuration has leased addresses, and both halves of a split would start them.
    #[must_use]
    pub fn may_split_addresses(&self) -> bool {
        // Until this process has had quorum, votequorum may not have counted the votes.
        let is_counted = self.ring.last_quorate != 0;
        let needs_majority = (self.vouching.is_possible() || !is_counted) && !self.ignores_quorum();
        !needs_majority && !self.shared.base.dependents().leased.is_empty()
    }

    /// Returns true if nodes that were lost may be quorate without this node.
    pub(crate) fn is_contested(&self) -> bool {
        let is_lost = |presence| matches!(presence, Presence::Lost | Presence::Unseen);
        !self.vouching.is_majority(&self.ring.members)
            && self.shared.nodes.values().any(|it| is_lost(it.presence))
    }

    /// Returns true if a start has to wait until the executor has confirmed that this host is connected.
    pub(crate) fn lacks_network_check(&self, action: &Action) -> bool {
        action.agent.starts_something()
            && self.network_checks.0.get(check_name(action)) != Some(&None)
            && self.is_contested()
    }

    /// Asks the executor to confirm that this host is connected, unless it has been asked.
    pub(crate) fn check_network(&mut self, action: Action) {
        let name = check_name(&action);
        if !self.network_checks.0.contains_key(name) {
            let attempt = self.local.next_attempt();
            self.network_checks.0.insert(name.into(), Some(attempt));
            self.outputs
                .push_back(Output::AwaitNetwork { attempt, action });
        }
    }

    /// Handles an executor's answer. Returns false if it doesn't belong to a check of the network.
    pub(crate) fn on_network_checked(&mut self, attempt: AttemptId) -> bool {
        let mut checks = self.network_checks.0.values_mut();
        checks
            .find(|it| **it == Some(attempt))
            .map(Option::take)
            .is_some()
    }

    /// Drops all checks of the network, as a new ring is installed.
    pub(crate) fn drop_network_checks(&mut self) {
        let running = core::mem::take(&mut self.network_checks.0)
            .into_values()
            .flatten();
        self.outputs.extend(running.map(Output::Cancel));
    }

    /// A warning while starts wait for the network.
    pub(crate) fn network_warning(&self) -> Option<String> {
        let waits = self.local.waits() && self.network_checks.0.values().any(Option::is_some);
        waits.then(|| {
            format!(
                "{} starts nothing while it has no carrier or receives nothing, as the nodes that it misses may be running",
                self.own.name
            )
        })
    }
}
