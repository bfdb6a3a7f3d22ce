//! The replicated state of the resource managers: the configuration, and the status of every node
//! and resource.
//!
//! Each member computes this state from the ring's ordered messages alone, so it is the same on all
//! members. After a membership change, the module `sync` copies the newest state to the members
//! that lack it.

pub(crate) mod change;
pub(crate) mod duplicate_names;
pub(crate) mod fatal_stops;
pub(crate) mod history;
pub(crate) mod report;
pub(crate) mod status;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_scheduler::cib::primitive::base_id;
use ringwright_scheduler::cib::value::version;
use ringwright_scheduler::cib::{Cib, FEATURE_SET, Node};

use self::change::{Change, ChangeError};
use self::fatal_stops::FatalStops;
use self::history::{History, Record};
use self::report::Report;
use self::status::{NodeStatus, PossibleHolders, Presence, Unfenced};
use super::codec::{self, fnv};
use crate::NodeId;
use crate::config::options;
use crate::config::stored_cib::{CibVersion, StoredCib};
use crate::embedded;
use crate::resource::Operation;

/// The state shared by all members of a settled membership.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct SharedState {
    /// The configuration.
    pub config: StoredCib,
    /// Every node that is or was a member.
    pub nodes: BTreeMap<NodeId, NodeStatus>,
    /// Resources that absent nodes may hold.
    pub possible_holders: PossibleHolders,
    /// The longest default lease of any member. It applies unless the option `ringwright-lease`
    /// sets a length.
    pub default_lease: Duration,
    /// The shortest lease that the option may set. It is the longest lease that any member needs in
    /// a fast ring without acknowledgements.
    pub lease_min: Duration,
    /// The longest lease that any node has announced since all nodes were last members together.
    pub longest_announced_lease: Duration,
    /// The agreed time, in seconds since 1970.
    pub now: u64,
    /// Number of the last transition.
    pub transition: u32,
    /// Resources that a node certainly held until just now, with the digest of their parameters. A
    /// node that starts such a resource with the same parameters is taking over from a holder whose
    /// clients are waiting, so it may skip the initial check for conflicts.
    pub handovers: BTreeMap<String, String>,
    /// Nodes that were fenced for resources that could not be stopped.
    pub fatal_stops: FatalStops,
    /// The resources that have run somewhere since the cluster started. Clone instances are listed
    /// without their number.
    pub ever_started: BTreeSet<String>,
    /// For each node that is being rebooted by several devices: the member that is fencing it, and
    /// the devices that have switched off a power supply.
    pub supplies_off: BTreeMap<NodeId, (NodeId, Vec<String>)>,
    /// Nodes that couldn't be fenced since the last change. Cleared on every membership change.
    pub unfenced: BTreeMap<NodeId, Unfenced>,
}

impl SharedState {
    /// Returns a digest of the state, by which members find out whether their states are equal.
    #[must_use]
    pub fn digest(&self) -> u64 {
        fnv(&self.encode())
    }

    /// Encodes the state for other members. Nodes that were never seen and failed fencings are left
    /// out, because each membership determines them anew.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let Self {
            config,
            nodes,
            possible_holders,
            default_lease: lease,
            lease_min,
            longest_announced_lease,
            now,
            transition,
            handovers,
            fatal_stops,
            ever_started: ran,
            supplies_off: supplies,
            unfenced: _,
        } = self;
        let config = (
            config.cluster_id(),
            config.term(),
            config.version(),
            config.text(),
        );
        let nodes: Vec<_> = nodes
            .iter()
            .filter(|(_, node)| node.presence != Presence::Unseen)
            .collect();
        let leases = (
            possible_holders,
            [lease, lease_min, longest_announced_lease],
            handovers,
        );
        codec::encode(&(
            config,
            nodes,
            leases,
            now,
            transition,
            fatal_stops,
            ran,
            supplies,
        ))
    }

    /// Decodes the output of [`Self::encode`]. Returns `None` if the bytes are malformed.
    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let (config, nodes, leases, now, transition, fatal_stops, ran, supplies) =
            codec::decode(bytes)?;
        let (
            (history, term, version, text),
            (possible_holders, [lease, lease_min, longest_announced_lease], handovers),
        ) = (config, leases);
        let config = StoredCib::parse("cib.xml", text).ok()?;
        let (config, unfenced) = (
            config.with_version(term, version).with_cluster_id(history),
            BTreeMap::new(),
        );
        Some(Self {
            config,
            nodes,
            possible_holders,
            default_lease: lease,
            lease_min,
            longest_announced_lease,
            now,
            transition,
            handovers,
            fatal_stops,
            ever_started: ran,
            supplies_off: supplies,
            unfenced,
        })
    }

    /// Returns the node with this name.
    #[must_use]
    pub fn node_of(&self, name: &str) -> Option<NodeId> {
        let mut nodes = self.nodes.iter();
        nodes.find(|(_, node)| node.name == name).map(|(id, _)| *id)
    }

    /// The whole cluster information base: configuration and status.
    #[must_use]
    pub fn cib(&self, quorate: bool, dc: Option<NodeId>) -> Cib {
        let mut cib = self.config.cib();
        cib.attrs
            .set("have-quorum", if quorate { "1" } else { "0" });
        // The feature set tells placement and Pacemaker's tools how the fail counts in the status
        // are named.
        if version(cib.attrs.get("crm_feature_set").unwrap_or_default()) < version(FEATURE_SET) {
            cib.attrs.set("crm_feature_set", FEATURE_SET);
        }
        if let Some(dc) = dc {
            cib.attrs.set("dc-uuid", &dc.to_string());
        }
        for (id, status) in &self.nodes {
            let id_text = id.to_string();
            let with = |name: &str, value: &str| {
                let mut nodes = cib.nodes.iter();
                nodes.position(|node| node.attrs.get(name) == Some(value))
            };
            let place = with("id", &id_text).or_else(|| with("uname", &status.name));
            if let Some(node) = place.and_then(|place| cib.nodes.get_mut(place)) {
                // corosync.conf may have renamed the node since the configuration was written.
                node.attrs.set("uname", &status.name);
            } else {
                let mut node = Node::default();
                node.attrs.set("id", &id_text);
                node.attrs.set("uname", &status.name);
                cib.nodes.push(node);
            }
            cib.status.nodes.push(status.state(*id));
        }
        cib
    }

    /// Returns true if this history has a failed stop that justifies fencing its node.
    ///
    /// It doesn't for a resource that never ran or was deleted, because no other node would start
    /// that resource. Nor does it once too many nodes have been fenced for failed stops.
    pub(crate) fn stop_justifies_fencing(&self, resource: &str, history: &History) -> bool {
        let failed = history.failed_stop();
        failed.is_some_and(Record::is_agent_stop_failure)
            && self.ever_started.contains(base_id(resource))
            && self.config.agent_of(resource).is_some()
            && !self.fatal_stops.is_limit_reached()
    }

    /// Resources that members could not stop, each with the member's name.
    pub(crate) fn failed_stops(&self) -> impl Iterator<Item = (&str, &str)> {
        let nodes = self.nodes.values();
        let members = nodes.filter(|node| node.presence == Presence::Member);
        members.flat_map(|node| {
            let failed = node.resources.iter();
            let failed = failed.filter(|(_, history)| history.failed_stop().is_some());
            failed.map(|(id, _)| (base_id(id), node.name.as_str()))
        })
    }

    /// Advances the agreed time to `now`, in seconds since 1970.
    pub(crate) fn on_tick(&mut self, now: u64) {
        self.now = self.now.max(now);
        if self.failed_stops().next().is_none() {
            self.fatal_stops.forget_old(self.now);
        }
    }

    /// Returns true if some nodes are already offline, and one member less would leave no majority.
    pub(crate) fn leaves_too_few(&self) -> bool {
        let count = |which: fn(Presence) -> bool| {
            let nodes = self.nodes.values();
            nodes.filter(|status| which(status.presence)).count()
        };
        let all = count(|presence| presence != Presence::Left);
        let members = count(|presence| presence == Presence::Member);
        members < all && members.saturating_sub(1) * 2 <= all
    }

    /// Adds to `cib` the history from before a cleanup, for the resources that haven't been probed
    /// since.
    pub(crate) fn add_history_before_cleanup(&self, cib: &mut Cib) {
        for state in &mut cib.status.nodes {
            let id = state.attrs.id().parse().ok().map(NodeId);
            let before = id
                .and_then(|id| self.nodes.get(&id))
                .map(|node| &node.history_before_cleanup);
            let Some(before) = before.filter(|before| !before.is_empty()) else {
                continue;
            };
            let known = state
                .history
                .iter()
                .map(|resource| base_id(&resource.id).to_string());
            let known: BTreeSet<String> = known.collect();
            for (id, history) in before {
                if !known.contains(base_id(id)) && self.config.agent_of(id).is_some() {
                    state.history.push(history.resource(id));
                }
            }
        }
    }

    /// Counts a status change in the version.
    fn bump_num_updates(&mut self) {
        let version = self.config.version();
        let version = CibVersion {
            num_updates: version.num_updates.saturating_add(1),
            ..version
        };
        self.config = self.config.with_version(self.config.term(), version);
    }

    /// Applies a member's report. Returns true if its content was unexpected.
    pub(crate) fn apply_report(&mut self, from: NodeId, report: &Report) -> bool {
        self.bump_num_updates();
        let Some(node) = self.nodes.get_mut(&from) else {
            return false;
        };
        for (name, value) in &report.attributes {
            node.set(name, value.as_deref());
        }
        let Some(done) = &report.done else {
            return true;
        };
        // The node sent this result before it received a cleanup, which has ended the recurring
        // operation. Recording it would make the operation appear to be still running.
        if done.record.interval_ms > 0 && !node.resources.contains_key(&done.resource) {
            return false;
        }
        let id = base_id(&done.resource);
        node.history_before_cleanup
            .retain(|before, _| base_id(before) != id);
        let new = || History::new(done.agent.clone());
        let history = node
            .resources
            .entry(done.resource.clone())
            .or_insert_with(new);
        history.agent.clone_from(&done.agent);
        history.insert(done.record.clone());
        if history.may_hold() {
            if !done.record.failed() || done.record.code == 0 {
                self.ever_started.insert(id.to_string());
                self.possible_holders.held_by_member(&done.resource);
                self.forget_former_holders(&done.resource);
            }
        } else {
            self.possible_holders.not_held(from, &done.resource);
        }
        if done.record.operation == Operation::Stop && !done.record.failed() {
            self.fatal_stops.forget(Some(&done.resource));
        }
        if done.record.operation == Operation::Start {
            // Only the first start is a handover. A start after a failure must check for conflicts
            // as usual.
            self.handovers.remove(&done.resource);
        }
        done.record.failed()
    }

    /// Removes a resource from the status of absent nodes, now that a member holds it. Their leases
    /// on it must have expired. Without leases, they were fenced, or the operator has chosen to
    /// take the risk.
    fn forget_former_holders(&mut self, resource: &str) {
        let has_leases = options::has_leases(&self.config);
        for node in self
            .nodes
            .values_mut()
            .filter(|node| node.presence != Presence::Member)
        {
            node.unleased.remove(resource);
            let history = node.resources.get(resource);
            if has_leases && history.is_some_and(|history| history.agent.is_address()) {
                node.resources.remove(resource);
            }
        }
    }

    /// Returns true if a member may hold the resource.
    pub(crate) fn is_held(&self, resource: &str) -> bool {
        let members = self
            .nodes
            .values()
            .filter(|node| node.presence == Presence::Member);
        let mut histories = members.filter_map(|node| node.resources.get(resource));
        histories.any(History::may_hold)
    }

    /// Returns true if a member other than `node` may hold the resource.
    pub(crate) fn is_held_elsewhere(&self, node: NodeId, resource: &str) -> bool {
        self.nodes.iter().any(|(id, status)| {
            let history = status.resources.get(resource);
            *id != node
                && status.presence == Presence::Member
                && history.is_some_and(History::may_hold)
        })
    }

    /// Notes that a node is about to stop a resource. If the node certainly holds the resource, the
    /// next start is a handover.
    pub(crate) fn note_handover(&mut self, node: NodeId, resource: &str) {
        let history = self
            .nodes
            .get(&node)
            .and_then(|node| node.resources.get(resource));
        if let Some(digest) = history.and_then(History::digest_if_running) {
            self.handovers
                .insert(resource.to_string(), digest.to_string());
        }
    }

    /// Records that a member has left. `held` lists the resources on which it had running actions,
    /// which it may hold besides those in its status.
    pub(crate) fn on_departed<'a>(
        &mut self,
        node: NodeId,
        orderly: bool,
        held: impl Iterator<Item = &'a str>,
    ) {
        let Some(status) = self.nodes.get_mut(&node) else {
            return;
        };
        let holds: Vec<_> = status.possibly_held().map(ToString::to_string).collect();
        for (resource, history) in &status.resources {
            if let Some(digest) = history.digest_if_running() {
                self.handovers.insert(resource.clone(), digest.to_string());
            }
        }
        let is_witness = status.attributes.contains_key(embedded::WITNESS);
        status.presence = if (orderly || is_witness) && holds.is_empty() {
            Presence::Left
        } else {
            Presence::Lost
        };
        status.attributes.clear();
        status.history_before_cleanup.clear();
        let lost = status.presence == Presence::Lost;
        self.possible_holders
            .on_lost(node, holds.iter().map(String::as_str));
        self.possible_holders.on_lost(node, held);
        // A lost node may have started anything in a last step that no member has heard of.
        if lost {
            self.possible_holders
                .assume_all_except(self.held_by_members());
        }
    }

    fn held_by_members(&self) -> BTreeSet<String> {
        let members = self
            .nodes
            .values()
            .filter(|n| n.presence == Presence::Member);
        members
            .flat_map(NodeStatus::possibly_held)
            .map(ToString::to_string)
            .collect()
    }

    /// Records that a node was fenced, and so holds nothing.
    pub(crate) fn on_fenced(&mut self, node: NodeId) {
        self.bump_num_updates();
        self.possible_holders.on_fenced(node);
        self.unfenced.remove(&node);
        if let Some(status) = self.nodes.get_mut(&node) {
            let refuses = |history: &History| {
                let failed = history.failed_stop();
                failed.is_some_and(Record::is_agent_stop_failure)
            };
            let stuck = status.resources.iter();
            let stuck = stuck.filter(|(id, history)| {
                self.ever_started.contains(base_id(id)) && refuses(history)
            });
            let stuck: Vec<_> = stuck.map(|(id, _)| id.as_str()).collect();
            self.fatal_stops.count(&status.name, &stuck, self.now);
            (status.presence, status.is_resetting) = (Presence::Fenced, false);
            status.resources.clear();
            status.unleased.clear();
            status.attributes.clear();
        }
    }

    /// Returns true if a change sets an attribute to its current value.
    pub(crate) fn has_attribute(&self, change: &Change) -> bool {
        let Change::Attribute { node, name, value } = change else {
            return false;
        };
        let status = self.node_of(node).and_then(|id| self.nodes.get(&id));
        status.is_some_and(|status| status.attributes.get(name) == value.as_ref())
    }

    /// Applies a change. On error, nothing changes.
    pub(crate) fn apply_change(&mut self, change: &Change) -> Result<(), ChangeError> {
        match change {
            Change::Replace {
                text,
                based_on: config,
            } => self.replace(text, *config)?,
            Change::Cleanup { resource, node } => {
                self.fatal_stops.forget(resource.as_deref());
                let only = node
                    .as_deref()
                    .map(|name| self.require_node(name))
                    .transpose()?;
                let probes = self.config.setting("enable-startup-probes").is_on();
                let nodes = self.nodes.iter_mut();
                for (_, node) in nodes.filter(|(id, _)| only.is_none_or(|only| only == **id)) {
                    node.clean(resource.as_deref());
                    if !probes || node.presence != Presence::Member {
                        node.history_before_cleanup.clear();
                    }
                }
                self.bump_num_updates();
            }
            Change::Attribute { node, name, value } => {
                self.set_attribute(node, name, value.as_deref())?;
                self.bump_num_updates();
            }
            Change::Fail { resource, node } => {
                let status = &self.nodes[&self.require_node(node)?];
                if !status
                    .possibly_held()
                    .any(|id| base_id(id) == base_id(resource))
                {
                    return Err(ChangeError::Refused(alloc::vec![alloc::format!(
                        "{resource} does not run on {node}"
                    )]));
                }
            }
            Change::ConfirmFenced { node } => {
                let id = self.require_node(node)?;
                if self.nodes[&id].presence == Presence::Member {
                    return Err(ChangeError::IsMember(node.clone()));
                }
                self.on_fenced(id);
            }
            Change::Introduce(node) => {
                let status = self.nodes.get(node);
                if status.is_none_or(|status| status.presence == Presence::Unseen) {
                    let mut status = NodeStatus::new(&node.to_string(), 0);
                    status.presence = Presence::Left;
                    self.nodes.insert(*node, status);
                }
                self.bump_num_updates();
            }
            Change::Forget(node) => {
                let status = self.nodes.get(node);
                if status.is_some_and(|status| status.presence == Presence::Member) {
                    return Err(ChangeError::IsMember(node.to_string()));
                }
                self.on_fenced(*node);
                self.nodes.remove(node);
            }
        }
        Ok(())
    }

    /// Sets or removes a transient attribute of the node with this name.
    pub(crate) fn set_attribute(
        &mut self,
        node: &str,
        name: &str,
        value: Option<&str>,
    ) -> Result<(), ChangeError> {
        let id = self.require_node(node)?;
        if let Some(node) = self.nodes.get_mut(&id) {
            node.set(name, value);
        }
        Ok(())
    }

    /// Returns the id of the node with this name, or an error for the client.
    fn require_node(&self, name: &str) -> Result<NodeId, ChangeError> {
        let unknown = || ChangeError::UnknownNode(name.to_string());
        self.node_of(name).ok_or_else(unknown)
    }

    /// Replaces the configuration by `text`, unless the change is based on an outdated version.
    fn replace(&mut self, text: &str, based_on: Option<(u64, u64)>) -> Result<(), ChangeError> {
        let current = self.config.version();
        if based_on.is_some_and(|config| config != current.epochs()) {
            return Err(ChangeError::Stale { current });
        }
        let new = StoredCib::parse("cib.xml", text).map_err(ChangeError::Malformed)?;
        let next = CibVersion {
            admin_epoch: current.admin_epoch,
            epoch: current.epoch.saturating_add(1),
            num_updates: 0,
        };
        let is_known = |id: &str| self.config.agent_of(id).is_some();
        let old: BTreeSet<String> = self
            .ever_started
            .iter()
            .filter(|id| is_known(id))
            .cloned()
            .collect();
        // The first change gives the cluster its id, from the time and the text.
        let history = match self.config.cluster_id() {
            // Programs store no configuration, so a restarted majority would get another id, and
            // the outdated state of a minority could win.
            0 if new.option(embedded::MARK.0) == Some(embedded::MARK.1) => 0,
            0 => self.now << 24 | fnv(text.as_bytes()) >> 40 | 1,
            history => history,
        };
        self.config = new
            .with_version(self.config.term(), next.max(new.version()))
            .with_cluster_id(history);
        for node in self.nodes.values_mut() {
            node.forget_missing_agents(&self.config);
        }
        let held = self.nodes.values().flat_map(NodeStatus::possibly_held);
        let held: BTreeSet<_> = held.map(base_id).collect();
        // A resource created again under an old name hasn't run yet.
        self.ever_started.retain(|id| {
            let stays = old.contains(id) && self.config.agent_of(id).is_some();
            stays || held.contains(&**id)
        });
        Ok(())
    }
}

#[cfg(test)]
mod tests;
