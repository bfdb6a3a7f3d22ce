//! Reads the status section: determines the state of each node, and has the histories replayed. It
//! also decides whether a node can be fenced.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::cluster::WorkingSet;
use super::setup::amounts;
use super::{NoQuorumPolicy, Role};
use crate::arena::NodeId;
use crate::cib::value::{is_true, parse_bool};
use crate::cib::{NodeState, Text};

impl WorkingSet<'_> {
    /// Reads the state of all nodes, and then their histories.
    pub(super) fn read_status(&mut self) {
        self.read_tickets();
        let cib = self.cib;
        for state in &cib.status.nodes {
            if let Some(node) = self.node_of(state) {
                self.read_node_state(node, state);
            }
        }
        // Whether a remote node is up is only known after the history of its connection has been
        // read, so repeat until nothing is left.
        while self.replay_histories(false) {}
        self.stop_failed_containers();
        self.replay_histories(self.config.stonith);
        self.remote_states();
    }

    fn node_of(&self, state: &NodeState) -> Option<NodeId> {
        let name = state.attrs.get("uname");
        if name.is_none() && !self.rules.node_state_name_is_optional() {
            return None;
        }
        self.node_by_id_or_name(Some(state.attrs.id()), name)
    }

    fn read_node_state(&mut self, node: NodeId, state: &NodeState) {
        if self.nodes[node].is_remote() {
            let fenced = state.attrs.get("node_fenced").is_some_and(|v| v != "0");
            self.nodes[node].remote_was_fenced |= fenced;
            self.remote_attributes(node, state);
            return;
        }
        self.nodes[node].unclean = false;
        self.nodes[node].unseen = false;
        self.add_transient_attributes(node, state);
        let n = &mut self.nodes[node];
        n.standby |= is_true(n.attrs.get("standby").map(|v| &**v));
        n.maintenance |= is_true(n.attrs.get("maintenance").map(|v| &**v));
        self.online(node, state);
        if self.config.quorum_policy == NoQuorumPolicy::Suicide
            && !self.config.have_quorum
            && self.nodes[node].online
        {
            self.fence_node(node, "cluster does not have quorum");
        }
    }

    /// Adds the transient attributes and capacities from the status to a node.
    fn add_transient_attributes(&mut self, node: NodeId, state: &NodeState) {
        let context = self.rule_context();
        let mut values = crate::rule::Values::new();
        context.merge(&mut values, &state.transient, None);
        self.nodes[node].attrs.extend(values);
        let capacity = self.cib.status.capacity.get(state.attrs.id());
        if let Some(sets) = capacity.filter(|_| self.rules.capacity_may_be_transient()) {
            for (name, amount) in amounts(&context, sets) {
                let permanent = &mut self.nodes[node].utilization;
                permanent.entry(name).or_insert(amount);
            }
        }
    }

    fn remote_attributes(&mut self, node: NodeId, state: &NodeState) {
        self.add_transient_attributes(node, state);
        let maintenance = state.attrs.get("node_in_maintenance");
        self.nodes[node].remote_maintenance = maintenance.is_some_and(|v| v != "0" && v != "false");
    }

    /// Reads the standby, maintenance and discovery attributes of a remote node.
    fn remote_flags(&mut self, node: NodeId) {
        let shutdown = self.nodes[node]
            .attr("shutdown")
            .is_some_and(|v| v != "0" && !v.is_empty());
        let n = &mut self.nodes[node];
        if !n.remote_requires_reset {
            n.unclean = false;
            n.unseen = false;
        }
        if shutdown {
            n.shutdown = true;
        }
        if is_true(n.attr("standby")) {
            n.standby = true;
        }
        let guest_unmanaged = n.connection.is_some_and(|r| {
            let r = &self.rscs[r];
            r.container.is_some() && !r.managed
        });
        let n = &mut self.nodes[node];
        if is_true(n.attr("maintenance")) || guest_unmanaged {
            n.maintenance = true;
        }
        if n.attr("resource-discovery-enabled").and_then(parse_bool) == Some(false) {
            n.no_discovery = true;
        }
    }

    /// Returns true if a node can be fenced.
    pub(crate) fn can_fence(&self, node: NodeId) -> bool {
        if self.is_guest(node) {
            // A guest is fenced by stopping its container, which must be possible.
            let container = self.nodes[node]
                .connection
                .and_then(|r| self.rscs[r].container);
            return container.is_some_and(|c| {
                let r = &self.rscs[c];
                r.running_on.iter().all(|host| {
                    self.nodes[*host].online && !self.nodes[*host].unclean || self.can_fence(*host)
                })
            });
        }
        if !self.config.stonith || !self.have_fence_device {
            return false;
        }
        self.config.have_quorum
            || self.config.quorum_policy == NoQuorumPolicy::Ignore
            || self.nodes[node].online && self.may_fence_without_quorum(node)
    }

    /// Returns false for a remote node that may have a connection from another partition.
    fn may_fence_without_quorum(&self, node: NodeId) -> bool {
        if !self.rules.limits_remote_fencing_without_quorum()
            || self.config.fence_remote_without_quorum
        {
            return true;
        }
        let connection = self.nodes[node].connection;
        connection.is_none_or(|r| {
            let mut hosts = self.rscs[r].allowed.iter();
            hosts.all(|(host, _)| self.nodes[host].online)
        })
    }

    /// Marks a node for fencing, and keeps the first reason.
    pub(crate) fn fence_node(&mut self, node: NodeId, reason: &str) {
        if self.is_guest(node) {
            self.fence_guest(node);
            return;
        }
        if self.is_dangling_guest(node) {
            self.nodes[node].remote_requires_reset = true;
            return;
        }
        let give = |slot: &mut Option<String>| {
            if slot.is_none() {
                *slot = Some(reason.into());
            }
        };
        if self.nodes[node].is_remote() {
            let unmanaged = self.nodes[node]
                .connection
                .is_some_and(|r| !self.rscs[r].managed);
            let n = &mut self.nodes[node];
            if !unmanaged {
                n.remote_requires_reset = true;
            }
            n.unclean = true;
            give(&mut n.fence_reason);
            return;
        }
        let n = &mut self.nodes[node];
        if !n.unclean {
            n.unclean = true;
            give(&mut n.fence_reason);
        }
    }

    /// Fences a guest node by marking its container as failed, so that the container is stopped.
    fn fence_guest(&mut self, node: NodeId) {
        let Some(container) = self.nodes[node]
            .connection
            .and_then(|r| self.rscs[r].container)
        else {
            return;
        };
        if self.rscs[container].failed {
            return;
        }
        if self.rscs[container].managed {
            self.nodes[node].remote_requires_reset = true;
            self.rscs[container].failed = true;
            self.rscs[container].must_stop = true;
        }
    }

    /// Returns true for a guest node whose connection is an orphan and whose container is gone.
    fn is_dangling_guest(&self, node: NodeId) -> bool {
        self.nodes[node].is_remote()
            && self.nodes[node].connection.is_some_and(|r| {
                let r = &self.rscs[r];
                r.container.is_none() && r.orphan && r.meta("container").is_some()
            })
    }

    /// Reads the history of each node whose state is known by now, or with `all` of every remaining
    /// node. Returns true if any was read.
    fn replay_histories(&mut self, all: bool) -> bool {
        let mut any = false;
        for index in 0..self.cib.status.nodes.len() {
            let state = &self.cib.status.nodes[index];
            let Some(node) = self.node_of(state) else {
                continue;
            };
            if self.nodes[node].history_read {
                continue;
            }
            let ready = if all {
                true
            } else if self.is_guest(node) {
                self.nodes[node].connection.is_some_and(|r| {
                    let r = &self.rscs[r];
                    r.role == Role::Started
                        && r.container
                            .is_some_and(|c| self.rscs[c].role == Role::Started)
                })
            } else if self.nodes[node].is_remote() {
                self.nodes[node]
                    .connection
                    .is_some_and(|r| self.rscs[r].role == Role::Started)
            } else {
                self.config.stonith || self.config.shutdown_lock || self.nodes[node].online
            };
            if !ready {
                continue;
            }
            if self.nodes[node].is_remote() {
                self.remote_online(node);
                self.remote_flags(node);
            }
            self.nodes[node].history_read = true;
            self.replay_history(node, index);
            any = true;
        }
        any
    }

    /// Determines the state of remote nodes without a history.
    fn remote_states(&mut self) {
        for node in self.nodes.ids().collect::<Vec<_>>() {
            if !self.nodes[node].is_remote() {
                continue;
            }
            if self.nodes[node].shutdown
                && let Some(r) = self.nodes[node].connection
            {
                self.set_next_role(r, Role::Stopped);
            }
            if !self.nodes[node].history_read {
                self.remote_online(node);
            }
        }
    }

    /// Determines whether a remote or guest node is online: its connection (and container) must be
    /// up.
    fn remote_online(&mut self, node: NodeId) {
        let Some(rsc) = self.nodes[node].connection else {
            self.nodes[node].online = false;
            return;
        };
        let r = &self.rscs[rsc];
        let container = r.container;
        let host = match r.running_on[..] {
            [one] => Some(one),
            _ => None,
        };
        let mut online = r.role == Role::Started && r.next_role != Role::Stopped;
        let mut reset = self.nodes[node].remote_requires_reset;
        let mut shutdown = self.nodes[node].shutdown;
        if r.role == Role::Started && r.next_role == Role::Stopped {
            shutdown = true;
            online = true;
        }
        // A guest counts as offline only if its host is already gone. It stays online while an
        // online host is about to be fenced.
        let has_lost_host = host.is_some_and(|h| self.nodes[h].unclean && !self.nodes[h].online);
        if container.is_some_and(|c| self.rscs[c].failed) {
            online = false;
            reset = true;
        } else if r.failed {
            online = false;
        } else if r.role == Role::Stopped
            || container.is_some_and(|c| self.rscs[c].role == Role::Stopped)
        {
            online = false;
            reset = false;
        } else if container.is_some() && has_lost_host {
            online = false;
            reset = true;
        }
        let n = &mut self.nodes[node];
        n.online = online;
        n.remote_requires_reset = reset;
        n.shutdown = shutdown;
    }

    fn stop_failed_containers(&mut self) {
        for (container, _) in core::mem::take(&mut self.containers_to_stop) {
            if let Some(node) = self.current_node(container) {
                self.stop_action(container, node, false);
            }
        }
    }
}

/// Returns the reason for fencing a node on which a resource has failed.
pub(crate) fn failed_there(history: &str) -> String {
    format!("{history} failed there")
}

/// Returns the reason for fencing a lost node on which a resource may still be running.
pub(crate) fn thought_active(id: &Text) -> String {
    format!("{id} is thought to be active there")
}
