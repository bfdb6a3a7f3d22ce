//! Reads the status section: determines the state of each node, and has its histories replayed.

use alloc::vec::Vec;

use super::config::{ConfigReader, amounts};
use super::history::Replay;
use super::membership::{Membership, membership};
use crate::arena::{NodeId, ResourceId};
use crate::cib::value::is_true;
use crate::cib::{HistoryResource, NodeState, Text};
use crate::rule::Values;
use crate::state::action::Actions;
use crate::state::builder::ActionBuilder;
use crate::state::cluster::{Cluster, History};
use crate::state::config::NoQuorumPolicy;
use crate::state::scores::Scores;
use crate::state::status::{Status, TicketState};
use crate::state::table::NodeSet;
use crate::state::task::Task;

pub(super) struct StatusReader<'r, 'a> {
    /// Transient attributes, orphans and surplus instances are added to it.
    pub(super) cluster: &'r mut Cluster<'a>,
    pub(super) status: &'r mut Status,
    pub(super) scores: &'r mut Scores,
    actions: &'r mut Actions,
    /// The nodes whose histories have been replayed.
    pub(super) replayed: NodeSet,
    /// A cache for looking up resources: the name and resource at each position of the previous
    /// node's history. The next node's history mostly has the same order.
    pub(super) previous_history: Vec<(&'a Text, ResourceId)>,
    /// The containers of bundles that must be stopped, because a resource inside has failed.
    containers_to_stop: Vec<ResourceId>,
}

impl<'r, 'a> StatusReader<'r, 'a> {
    pub(super) fn new(
        cluster: &'r mut Cluster<'a>,
        status: &'r mut Status,
        scores: &'r mut Scores,
        actions: &'r mut Actions,
    ) -> Self {
        Self {
            cluster,
            status,
            scores,
            actions,
            replayed: NodeSet::default(),
            previous_history: Vec::new(),
            containers_to_stop: Vec::new(),
        }
    }

    pub(super) fn read(mut self) {
        let section = &self.cluster.cib.status;
        for ticket in &section.tickets {
            let state = TicketState {
                granted: is_true(ticket.attrs.get("granted")),
                standby: is_true(ticket.attrs.get("standby")),
            };
            self.status.tickets.insert(ticket.attrs.id().into(), state);
        }
        let states = section.nodes.iter();
        let states: Vec<_> = states
            .filter_map(|state| Some((self.node_of(state)?, state)))
            .collect();
        for &(node, state) in &states {
            self.read_node_state(node, state);
        }
        // Whether a remote node is up is only known after the history of its connection has been
        // replayed, so repeat until nothing is left.
        while self.replay_nodes(&states, Self::is_ready) {}
        self.stop_failed_containers();
        // What still runs on an unreachable remote node decides whether it must be fenced.
        if self.cluster.config.fencing {
            self.replay_nodes(&states, |_, _| true);
        }
        self.finish_remote_nodes();
    }

    pub(super) fn config_reader(&mut self) -> ConfigReader<'_, 'a> {
        ConfigReader {
            cluster: self.cluster,
            status: self.status,
            scores: self.scores,
        }
    }

    fn node_of(&self, state: &NodeState) -> Option<NodeId> {
        let name = state.attrs.get("uname");
        if name.is_none() && !self.cluster.release.node_state_name_is_optional() {
            return None;
        }
        self.cluster.node_by_id_or_name(state.attrs.id(), name)
    }

    fn read_node_state(&mut self, id: NodeId, state: &NodeState) {
        self.add_transient_attributes(id, state);
        let cluster = &*self.cluster;
        let (node, status) = (&cluster[id], &mut self.status.nodes[id]);
        // The rest of a remote node's state depends on its connection, which isn't known yet.
        if node.is_remote() {
            let fenced_at = state.attrs.get("node_fenced");
            status.remote.was_fenced |= fenced_at.is_some_and(|time| time != "0");
            return;
        }
        status.unclean = false;
        status.unseen = false;
        status.standby |= is_true(node.attribute("standby"));
        status.maintenance |= is_true(node.attribute("maintenance"));
        status.shutdown = node.requests_shutdown();
        let (online, membership) = membership(cluster, node, state);
        // A node can have two entries, for example after its id has changed. Without fencing,
        // either is enough for it to be online.
        status.online = online || status.online && !cluster.config.fencing;
        match membership {
            Membership::Settled => {}
            Membership::Pending => (status.standby, status.pending) = (true, true),
            Membership::Unclean => status.unclean = true,
            Membership::Fence(reason) => self.status.fence(cluster, id, reason),
        }
        let config = &cluster.config;
        if online && !config.have_quorum && config.quorum_policy == NoQuorumPolicy::Fence {
            self.status
                .fence(cluster, id, "cluster does not have quorum");
        }
    }

    /// Adds the transient attributes and capacities from the status to a node.
    fn add_transient_attributes(&mut self, id: NodeId, state: &NodeState) {
        let context = self.cluster.rule_context();
        let node = &mut self.cluster.nodes[id];
        // A transient attribute overrides a permanent attribute, but for capacities it is the
        // other way round.
        let mut transient = Values::new();
        context.merge(&mut transient, &state.transient, None);
        node.attributes.extend(transient);
        let capacity = self.cluster.cib.status.capacity.get(state.attrs.id());
        if self.cluster.release.capacity_may_be_transient()
            && let Some(sets) = capacity
        {
            for (name, amount) in amounts(&context, sets) {
                node.capacity.entry(name).or_insert(amount);
            }
        }
    }

    /// Returns true if the node's history is to be replayed, given what is known so far.
    fn is_ready(&self, node: NodeId) -> bool {
        if self.cluster[node].is_remote() {
            return self.is_connected(node);
        }
        // Without fencing, an offline node is assumed to run nothing. Its history then only matters
        // for shutdown locks.
        let config = &self.cluster.config;
        self.status[node].online || config.fencing || config.shutdown_lock
    }

    /// Replays the histories of each remaining node that `is_ready`. Returns true if there was any.
    fn replay_nodes(
        &mut self,
        states: &[(NodeId, &'a NodeState)],
        is_ready: fn(&Self, NodeId) -> bool,
    ) -> bool {
        let mut any = false;
        for &(node, state) in states {
            if self.replayed.contains(node) || !is_ready(self, node) {
                continue;
            }
            if self.cluster[node].is_remote() {
                self.read_remote_state(node);
            }
            self.replayed.insert(node);
            for (index, record) in state.history.iter().enumerate() {
                self.replay_record(node, record, index);
            }
            any = true;
        }
        any
    }

    /// Replays the history at position `index` among those of the node.
    fn replay_record(&mut self, node: NodeId, record: &'a HistoryResource, index: usize) {
        // A record without operations says nothing, unless it carries a shutdown lock.
        if record.ops.is_empty() && record.extra.get("shutdown-lock").is_none() {
            return;
        }
        let resource = match self.find_resource(node, &record.id, index) {
            Some(resource) => resource,
            None if record.ops.is_empty() => return,
            None => self.add_orphan(record),
        };
        let history = History {
            node,
            resource,
            record,
        };
        self.cluster.histories.push(history);
        let replay = Replay::new(
            self.cluster,
            self.status,
            self.scores,
            self.actions,
            history,
        );
        self.containers_to_stop.extend(replay.run(record));
    }

    /// Stops the containers of failed resources. This waits until now because a container's own
    /// history, which says where it runs, may come after the history of its guest node.
    fn stop_failed_containers(&mut self) {
        let mut builder = ActionBuilder {
            cluster: self.cluster,
            scores: self.scores,
            status: self.status,
            actions: self.actions,
        };
        for &container in &self.containers_to_stop {
            if let Some(node) = builder.status.current_node(builder.cluster, container) {
                builder.required(container, &Task::Stop, node);
            }
        }
    }
}
