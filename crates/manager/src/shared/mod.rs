//! The state shared by all members. Each computes it from the ordered messages.

pub(crate) mod change;
pub(crate) mod fatal_stops;
pub(crate) mod history;
pub(crate) mod namesakes;
pub(crate) mod report;
pub(crate) mod status;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_cib::primitive::base_id;
use ringwright_cib::value::version;
use ringwright_cib::{Cib, FEATURE_SET, Node};
use serde::{Deserialize, Serialize};

use self::change::{Change, ChangeError};
use self::fatal_stops::FatalStops;
use self::history::{History, Record};
use self::report::Report;
use self::status::{NodeStatus, PossibleHolders, Presence, Unfenced};
use super::codec::{self, fnv};
use crate::NodeId;
use crate::config::options;
use crate::config::stored_cib::{CibVersion, StoredCib};
use crate::resource::Operation;

/// The state shared by all members of a settled membership.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedState {
    /// The configuration.
    pub base: StoredCib,
    /// Every node that is or was a member.
    pub nodes: BTreeMap<NodeId, NodeStatus>,
    /// Resources that absent nodes may hold.
    pub possible_holders: PossibleHolders,
    /// The longest default lease of any member. Applies unless an option sets the lease.
    pub lease: Duration,
    /// The shortest lease that an option may set: the longest that a member of a fast ring needs without vouchers.
    pub lease_min: Duration,
    /// The longest lease that any node has promised since all nodes were last members.
    pub lease_promised: Duration,
    /// The agreed time, in seconds since 1970.
    pub now: u64,
    /// Number of the last transition.
    pub transition: u32,
    /// Resources that a node certainly held until just now, with the digest of their parameters. A node that starts one with the
    /// same parameters succeeds a holder whose clients are waiting.
    pub legacy: BTreeMap<String, String>,
    /// Nodes that were fenced for resources that could not be stopped.
    pub fatal_stops: FatalStops,
    /// Resources that have run somewhere since the cluster started, without instance numbers.
    pub ran: BTreeSet<String>,
    /// Devices that have switched off one of a node's power supplies for the time being, with the member that asked them.
    pub supplies: BTreeMap<NodeId, (NodeId, Vec<String>)>,
    /// Nodes that couldn't be fenced since the last change. Cleared on every membership change.
    pub unfenced: BTreeMap<NodeId, Unfenced>,
}

impl SharedState {
    /// Digest for comparing states.
    #[must_use]
    pub fn digest(&self) -> u64 {
        fnv(&self.encode())
    }

    /// Returns what the members share. Unseen and unfenced nodes are determined again for each membership.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let Self {
            base,
            nodes,
            possible_holders,
            lease,
            lease_min,
            lease_promised,
            now,
            transition,
            legacy,
            fatal_stops,
            ran,
            supplies,
            unfenced: _,
        } = self;
        let base = (base.history(), base.term(), base.version(), base.text());
        let nodes: Vec<_> = nodes
            .iter()
            .filter(|(_, node)| node.presence != Presence::Unseen)
            .collect();
        let leases = (possible_holders, [lease, lease_min, lease_promised], legacy);
        codec::encode(&(
            base,
            nodes,
            leases,
            now,
            transition,
            fatal_stops,
            ran,
            supplies,
        ))
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let (base, nodes, leases, now, transition, fatal_stops, ran, supplies) =
            codec::decode(bytes)?;
        let (
            (history, term, version, text),
            (possible_holders, [lease, lease_min, lease_promised], legacy),
        ) = (base, leases);
        let base = StoredCib::parse("cib.xml", text).ok()?;
        let (base, unfenced) = (
            base.stamped(term, version).in_history(history),
            BTreeMap::new(),
        );
        Some(Self {
            base,
            nodes,
            possible_holders,
            lease,
            lease_min,
            lease_promised,
            now,
            transition,
            legacy,
            fatal_stops,
            ran,
            supplies,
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
        let mut cib = self.base.cib();
        cib.attrs
            .set("have-quorum", if quorate { "1" } else { "0" });
        // The feature set tells placement and Pacemaker's tools how the fail counts in the status are named.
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

    /// Returns true if a member may be fenced because one of its agents tried to stop this resource and failed. False for a resource that
    /// never ran or was deleted, since no other node starts it, and after enough nodes were fenced for such failures.
    pub(crate) fn is_stuck_by(&self, resource: &str, history: &History) -> bool {
        let failed = history.failed_stop();
        failed.is_some_and(Record::is_refusal_to_stop)
            && self.ran.contains(base_id(resource))
            && self.base.agent_of(resource).is_some()
            && !self.fatal_stops.is_spent()
    }

    /// Resources that members could not stop, each with the member's name.
    pub(crate) fn unstopped(&self) -> impl Iterator<Item = (&str, &str)> {
        let nodes = self.nodes.values();
        let members = nodes.filter(|node| node.presence == Presence::Member);
        members.flat_map(|node| {
            let failed = node.resources.iter();
            let failed = failed.filter(|(_, history)| history.failed_stop().is_some());
            failed.map(|(id, _)| (base_id(id), node.name.as_str()))
        })
    }

    /// The members agree on a later time.
    pub(crate) fn on_tick(&mut self, now: u64) {
        self.now = self.now.max(now);
        if self.unstopped().next().is_none() {
            self.fatal_stops.age(self.now);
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

    /// Adds the history from before a cleanup for resources that haven't been probed since.
    pub(crate) fn recall(&self, cib: &mut Cib) {
        for state in &mut cib.status.nodes {
            let id = state.attrs.id().parse().ok().map(NodeId);
            let before = id
                .and_then(|id| self.nodes.get(&id))
                .map(|node| &node.before);
            let Some(before) = before.filter(|before| !before.is_empty()) else {
                continue;
            };
            let known = state.history.iter().map(|it| base_id(&it.id).to_string());
            let known: BTreeSet<String> = known.collect();
            for (id, history) in before {
                if !known.contains(base_id(id)) && self.base.agent_of(id).is_some() {
                    state.history.push(history.resource(id));
                }
            }
        }
    }

    /// Counts a status change in the version.
    fn bump_num_updates(&mut self) {
        let version = self.base.version();
        let version = CibVersion {
            num_updates: version.num_updates.saturating_add(1),
            ..version
        };
        self.base = self.base.stamped(self.base.term(), version);
    }

    /// Applies a member's report. Returns true if its content was unexpected.
    pub(crate) fn report(&mut self, from: NodeId, report: &Report) -> bool {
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
        // Sent before the node received a cleanup, which ended this recurring operation. It would appear to be still running.
        if done.record.interval_ms > 0 && !node.resources.contains_key(&done.resource) {
            return false;
        }
        let id = base_id(&done.resource);
        node.before.retain(|before, _| base_id(before) != id);
        let new = || History::new(done.agent.clone());
        let history = node
            .resources
            .entry(done.resource.clone())
            .or_insert_with(new);
        history.agent.clone_from(&done.agent);
        history.keep(done.record.clone());
        if history.may_hold() {
            if !done.record.failed() || done.record.code == 0 {
                self.ran.insert(id.to_string());
                self.possible_holders.settled(&done.resource);
                self.forget_former_holders(&done.resource);
            }
        } else {
            self.possible_holders.not_held(from, &done.resource);
        }
        if done.record.operation == Operation::Stop && !done.record.failed() {
            self.fatal_stops.forget(Some(&done.resource));
        }
        if done.record.operation == Operation::Start {
            // A node that starts it after a failure doesn't succeed a holder.
            self.legacy.remove(&done.resource);
        }
        done.record.failed()
    }

    /// A member holds this address, so the leases of absent nodes on it have expired. Without leases, an absent node was fenced, or
    /// the operator has chosen to take the risk.
    fn forget_former_holders(&mut self, resource: &str) {
        let has_leases = options::has_leases(&self.base);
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

    /// A node is about to stop a resource. If it certainly holds it, another node may succeed it.
    pub(crate) fn offer_to_successor(&mut self, node: NodeId, resource: &str) {
        let history = self
            .nodes
            .get(&node)
            .and_then(|node| node.resources.get(resource));
        if let Some(digest) = history.and_then(History::held) {
            self.legacy.insert(resource.to_string(), digest.to_string());
        }
    }

    /// A member has left. `held` lists resources with running actions, besides those in its status.
    pub(crate) fn departed<'a>(
        &mut self,
        node: NodeId,
        orderly: bool,
        held: impl Iterator<Item = &'a str>,
    ) {
        let Some(status) = self.nodes.get_mut(&node) else {
            return;
        };
        let holds: Vec<_> = status.holdings().map(ToString::to_string).collect();
        for (resource, history) in &status.resources {
            if let Some(digest) = history.held() {
                self.legacy.insert(resource.clone(), digest.to_string());
            }
        }
        status.presence = if orderly && holds.is_empty() {
            Presence::Left
        } else {
            Presence::Lost
        };
        status.attributes.clear();
        status.before.clear();
        let lost = status.presence == Presence::Lost;
        self.possible_holders
            .lost(node, holds.iter().map(String::as_str));
        self.possible_holders.lost(node, held);
        if lost {
            self.possible_holders.unknown(self.held_by_members());
        }
    }

    fn held_by_members(&self) -> BTreeSet<String> {
        let members = self
            .nodes
            .values()
            .filter(|n| n.presence == Presence::Member);
        members
            .flat_map(NodeStatus::holdings)
            .map(ToString::to_string)
            .collect()
    }

    /// A node was fenced.
    pub(crate) fn fenced(&mut self, node: NodeId) {
        self.bump_num_updates();
        self.possible_holders.fenced(node);
        self.unfenced.remove(&node);
        if let Some(status) = self.nodes.get_mut(&node) {
            let refuses = |history: &History| {
                let failed = history.failed_stop();
                failed.is_some_and(Record::is_refusal_to_stop)
            };
            let stuck = status.resources.iter();
            let stuck =
                stuck.filter(|(id, history)| self.ran.contains(base_id(id)) && refuses(history));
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
    pub(crate) fn change(&mut self, change: &Change) -> Result<(), ChangeError> {
        match change {
            Change::Replace { text, base } => self.replace(text, *base)?,
            Change::Cleanup { resource, node } => {
                self.fatal_stops.forget(resource.as_deref());
                let only = node.as_deref().map(|name| self.known(name)).transpose()?;
                let probes = self.base.setting("enable-startup-probes").is_on();
                let nodes = self.nodes.iter_mut();
                for (_, node) in nodes.filter(|(id, _)| only.is_none_or(|only| only == **id)) {
                    node.clean(resource.as_deref());
                    if !probes || node.presence != Presence::Member {
                        node.before.clear();
                    }
                }
                self.bump_num_updates();
            }
            Change::Attribute { node, name, value } => {
                self.set_attribute(node, name, value.as_deref())?;
                self.bump_num_updates();
            }
            Change::Fail { resource, node } => {
                let status = &self.nodes[&self.known(node)?];
                if !status.holdings().any(|id| base_id(id) == base_id(resource)) {
                    return Err(ChangeError::Refused(alloc::vec![alloc::format!(
                        "{resource} does not run on {node}"
                    )]));
                }
            }
            Change::ConfirmFenced { node } => {
                let id = self.known(node)?;
                if self.nodes[&id].presence == Presence::Member {
                    return Err(ChangeError::IsMember(node.clone()));
                }
                self.fenced(id);
            }
        }
        Ok(())
    }

    pub(crate) fn set_attribute(
        &mut self,
        node: &str,
        name: &str,
        value: Option<&str>,
    ) -> Result<(), ChangeError> {
        let id = self.known(node)?;
        if let Some(node) = self.nodes.get_mut(&id) {
            node.set(name, value);
        }
        Ok(())
    }

    fn known(&self, name: &str) -> Result<NodeId, ChangeError> {
        let unknown = || ChangeError::UnknownNode(name.to_string());
        self.node_of(name).ok_or_else(unknown)
    }

    fn replace(&mut self, text: &str, base: Option<(u64, u64)>) -> Result<(), ChangeError> {
        let current = self.base.version();
        if base.is_some_and(|base| base != current.configured()) {
            return Err(ChangeError::Stale { current });
        }
        let new = StoredCib::parse("cib.xml", text).map_err(ChangeError::Malformed)?;
        let next = CibVersion {
            admin_epoch: current.admin_epoch,
            epoch: current.epoch.saturating_add(1),
            num_updates: 0,
        };
        let is_known = |id: &str| self.base.agent_of(id).is_some();
        let old: BTreeSet<String> = self.ran.iter().filter(|id| is_known(id)).cloned().collect();
        let history = match self.base.history() {
            0 => self.now << 24 | fnv(text.as_bytes()) >> 40 | 1,
            history => history,
        };
        self.base = new
            .stamped(self.base.term(), next.max(new.version()))
            .in_history(history);
        for node in self.nodes.values_mut() {
            node.forget_missing_agents(&self.base);
        }
        let held = self.nodes.values().flat_map(NodeStatus::holdings);
        let held: BTreeSet<_> = held.map(base_id).collect();
        // A resource created again under an old name hasn't run yet.
        self.ran.retain(|id| {
            let stays = old.contains(id) && self.base.agent_of(id).is_some();
            stays || held.contains(&**id)
        });
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use super::*;
    use crate::resource::Agent;
    use crate::shared::history::tests::record;
    use crate::shared::report::Done;

    fn shared() -> SharedState {
        let mut shared = SharedState::default();
        shared
            .nodes
            .insert(NodeId(1), NodeStatus::new("primary", 1));
        shared
    }

    #[test]
    fn state_round_trips_with_the_recorded_bytes() {
        let mut shared = shared();
        let (resource, agent) = ("ip".into(), Agent::ocf("heartbeat", "IPaddr2"));
        let done = Some(Done {
            resource,
            agent,
            record: record(1, Operation::Start, 0),
        });
        let attributes = alloc::vec![("site".into(), Some("north".into()))];
        shared.report(
            NodeId(1),
            &Report {
                done,
                attributes,
                ..Report::default()
            },
        );
        shared.offer_to_successor(NodeId(1), "ip");
        shared.possible_holders.lost(NodeId(2), ["ip"].into_iter());
        shared.fatal_stops.count("n3", &["db"], 10);
        shared
            .supplies
            .insert(NodeId(2), (NodeId(1), alloc::vec!["left".into()]));
        (shared.lease, shared.lease_min) = (Duration::from_secs(2), Duration::from_millis(300));
        shared.lease_promised = Duration::from_secs(9);
        (shared.now, shared.transition) = (1_700_000_000, 4);
        let bytes = shared.encode();
        insta::assert_snapshot!(format!("{:x}", bytes::Bytes::from(bytes.clone())));
        assert_eq!(SharedState::decode(&bytes), Some(shared));
    }

    #[test]
    fn stale_change_is_refused() {
        let mut shared = shared();
        let text = shared
            .base
            .text()
            .replace("<crm_config/>", "<crm_config></crm_config>");
        let replace = |base| Change::Replace {
            text: text.as_str().into(),
            base,
        };
        assert_eq!(shared.change(&replace(Some((0, 0)))), Ok(()));
        let current = shared.base.version();
        assert_eq!(current.to_string(), "0.1.0");
        let refused = shared.change(&replace(Some((0, 0))));
        assert_eq!(refused, Err(ChangeError::Stale { current }));
        assert_eq!(shared.change(&replace(None)), Ok(()));
        assert_eq!(shared.base.version().epoch, 2);
    }

    #[test]
    fn higher_document_version_is_kept() {
        let mut shared = shared();
        let text = shared
            .base
            .text()
            .replace("admin_epoch=\"0\"", "admin_epoch=\"3\"");
        let change = Change::Replace {
            text: text.as_str().into(),
            base: None,
        };
        assert_eq!(shared.change(&change), Ok(()));
        assert_eq!(shared.base.version().to_string(), "3.0.0");
    }

    #[test]
    fn started_address_clears_former_holders() {
        let mut shared = shared();
        shared.lease = Duration::from_secs(2);
        shared
            .nodes
            .insert(NodeId(2), NodeStatus::new("secondary", 1));
        let started = Report {
            done: Some(Done {
                resource: "ClusterIP".into(),
                agent: Agent::ocf("heartbeat", "IPaddr2"),
                record: record(1, Operation::Start, 0),
            }),
            ..Report::default()
        };
        shared.report(NodeId(1), &started);
        shared.departed(NodeId(1), false, core::iter::empty());
        assert!(shared.nodes[&NodeId(1)].resources.contains_key("ClusterIP"));
        assert!(shared.legacy.contains_key("ClusterIP"));
        shared.report(NodeId(2), &started);
        assert!(shared.nodes[&NodeId(1)].resources.is_empty());
        assert!(shared.legacy.is_empty());
        assert!(shared.is_held("ClusterIP"));
    }

    #[test]
    fn members_cannot_be_confirmed_fenced() {
        let mut shared = shared();
        let confirm = |name: &str| Change::ConfirmFenced { node: name.into() };
        let refused = shared.change(&confirm("primary")).unwrap_err();
        assert_eq!(refused.to_string(), "primary is a member of the cluster");
        shared.departed(NodeId(1), false, ["ClusterIP"].into_iter());
        assert_eq!(shared.possible_holders.held.len(), 1);
        assert_eq!(shared.change(&confirm("primary")), Ok(()));
        assert!(shared.possible_holders.held.is_empty());
        let unknown = shared.change(&confirm("quartary")).unwrap_err();
        assert_eq!(unknown.to_string(), "no node is called 'quartary'");
    }

    #[test]
    fn cib_has_current_node_names() {
        let nodes = "<nodes><node id=\"2\" uname=\"old\"/></nodes>";
        let text = StoredCib::default().text().replace("<nodes/>", nodes);
        let shared = SharedState {
            base: StoredCib::parse("cib.xml", &text).unwrap(),
            nodes: [(NodeId(2), NodeStatus::new("new", 1))].into(),
            ..SharedState::default()
        };
        let cib = shared.cib(true, None);
        let names = cib.nodes.iter().map(|node| node.attrs.get("uname"));
        assert!(names.eq([Some("new")]));
    }

    #[test]
    fn recreated_resource_has_not_run() {
        let with = |resource: &str| {
            let text = format!(
                "<cib><configuration><resources>{resource}</resources></configuration></cib>"
            );
            let text = text.as_str().into();
            Change::Replace { text, base: None }
        };
        let web = r#"<primitive id="web" class="ocf" provider="heartbeat" type="Dummy"/>"#;
        let mut shared = shared();
        let report = |operation| Report {
            done: Some(Done {
                resource: "web".to_string(),
                agent: Agent::ocf("heartbeat", "Dummy"),
                record: record(1, operation, 0),
            }),
            ..Report::default()
        };
        shared.change(&with(web)).expect("valid test change");
        shared.report(NodeId(1), &report(Operation::Start));
        assert!(shared.ran.contains("web"));
        // It is deleted while running, so a failed stop may still need fencing.
        shared.change(&with("")).expect("valid test change");
        assert!(shared.ran.contains("web"));
        shared.report(NodeId(1), &report(Operation::Stop));
        shared.change(&with(web)).expect("valid test change");
        assert!(!shared.ran.contains("web"));
    }
}
