//! The protocol by which the members agree on their list of nodes.
//!
//! A node counts its quorum by the list that it has stored, and stores any list of a higher rank
//! that it hears of. It only makes a new list while all members of its ring have stored its present
//! list, and are a majority of that list. A ring first begins a new *term* with the unchanged list,
//! and then takes one [step](Roster::step_towards) at a time. Source: Raft's changes of one server,
//! with its rule that a leader first commits an entry of its own term.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::net::SocketAddr;
use core::time::Duration;

use ringwright_map::VecMap;
use ringwright_totem::quorum::Options;
use ringwright_totem::ring::timing::{Timing, TimingKeys};
use ringwright_totem::{self as totem, Instant, NodeId, RingId};

use super::roster::{Rank, Roster, VersionedList};
use super::status::Status;
use super::{Peer, PeerChange, PeerChangeError, PeerList};
use crate::event::{DiagnosticKind, Event};
use crate::quorum::{self, Quorum, Rule};
use crate::stored::StoredState;
use crate::{StartError, knet};

/// The first and the longest pause between two requests for a node's status.
const POLL_PAUSES: (Duration, Duration) = (Duration::from_millis(25), Duration::from_millis(1600));
/// How long a change waits for the members to confirm the present list.
const BEGIN_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a caller waits for the end of a change, which includes the stops of a removed node.
const CHANGE_TIMEOUT: Duration = Duration::from_mins(1);
/// How long a node that leaves waits for the other members to store its last list.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the link to an unlisted node stays after that node's last ping without a link, in
/// addition to the token timeout, which bounds the time between two pings.
const UNLISTED_TIMEOUT: Duration = Duration::from_secs(10);

/// What a node's own settings say about the list.
#[derive(Clone, Debug, Default)]
pub struct AgreementSettings {
    /// This node's id.
    pub me: u32,
    /// Each node's address.
    pub addresses: BTreeMap<u32, String>,
    /// The addresses on the second link.
    pub second_addresses: BTreeMap<u32, SocketAddr>,
    /// The nodes that only vote.
    pub witnesses: BTreeSet<u32>,
    /// The rule for quorum that the program has named; `None` means a majority.
    pub quorum: Option<Quorum>,
    /// The timers, which depend on the number of nodes.
    pub timing: TimingKeys,
    /// False if the node has no directory.
    pub is_durable: bool,
    /// True if the caller resolves names, and configures the links itself.
    pub resolves_names: bool,
}

impl AgreementSettings {
    /// Checks the ids, the second link, the rule and the timers.
    ///
    /// # Errors
    /// Names the first invalid setting, and says why.
    pub fn check(&self) -> Result<(), String> {
        let second: Vec<_> = self.second_addresses.clone().into_iter().collect();
        check_addresses(&second)?;
        let count = self.roster()?.nodes.len();
        let timing = Timing::resolve(&self.timing, count);
        timing.map(drop).map_err(|why| why.to_string())
    }

    fn roster(&self) -> Result<Roster, String> {
        let mut named = self.witnesses.iter().chain(self.second_addresses.keys());
        if let Some(id) = named.find(|id| !self.addresses.contains_key(id)) {
            return Err(format!("node {id} isn't among the peers"));
        }
        let peer = |id: &u32| Peer {
            is_witness: self.witnesses.contains(id),
            ..Peer::default()
        };
        let nodes = self.addresses.keys().map(|id| (NodeId(*id), peer(id)));
        let roster = Roster {
            nodes: nodes.collect(),
            rule: self.quorum.map_or(Rule::Majority, Quorum::rule),
        };
        roster.check().map(|()| roster)
    }
}

/// Checks the nodes' addresses on one link.
pub(crate) fn check_addresses(peers: &[(u32, SocketAddr)]) -> Result<(), String> {
    for (index, (id, address)) in peers.iter().enumerate() {
        if address.ip().is_unspecified() || address.port() == 0 {
            return Err(format!("node {id} can't be reached at {address}"));
        }
        for (other, known) in &peers[..index] {
            if other == id {
                return Err(format!("node {id} is listed twice"));
            } else if known == address {
                return Err(format!("nodes {other} and {id} are both at {address}"));
            } else if known.is_ipv4() != address.is_ipv4() {
                return Err(format!(
                    "nodes {other} and {id} have different versions of IP"
                ));
            }
        }
    }
    Ok(())
}

/// What the resource manager has to say about changes of the list.
pub(crate) trait Gate {
    /// Refuses a goal that the resources don't allow.
    fn check(&self, _counted: &Roster, _goal: &Roster) -> Result<(), PeerChangeError> {
        Ok(())
    }

    /// Returns true once the resources allow the step from `counted` to `next`.
    fn is_open(&self, _counted: &Roster, _next: &Roster) -> bool {
        true
    }
}

/// A node without a resource manager.
impl Gate for () {}

/// Something that the node has to do for its [`Agreement`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    /// Send this datagram, outside the ring.
    Send(NodeId, Vec<u8>),
    /// Store this text, and call [`Agreement::on_stored`].
    Store(String),
    /// Close the link that [`Agreement::on_ping`] has asked for.
    Unlink(NodeId),
    /// Count quorum by [`Agreement::ring_config`] from now on.
    Reconfigure,
    /// News for the program.
    Event(Event),
    Leave,
}

/// A change that this node's program waits for.
#[derive(Clone, Debug)]
struct Request {
    /// The goal to which the change was applied.
    base: Roster,
    goal: Roster,
    since: Instant,
    /// True once a list with this goal was handed to the disk.
    has_begun: bool,
}

/// How far a node has got with leaving.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Departure {
    Stays,
    /// The node waits for the other members, at most until this time.
    Waits(Instant),
    Done,
}

/// One node's part in the agreement on the list of nodes.
#[derive(Clone, Debug)]
pub struct Agreement {
    me: NodeId,
    settings: AgreementSettings,
    /// The stored list, or the list from the settings.
    list: VersionedList,
    /// The rank of `list`.
    rank: Rank,
    /// The list that the disk is writing.
    storing: Option<VersionedList>,
    /// The installed ring, and its members.
    ring: (RingId, Vec<NodeId>),
    /// The last status of each other member on this ring.
    heard: VecMap<NodeId, Status>,
    /// The nodes that have asked for this node's status on this ring.
    askers: BTreeSet<NodeId>,
    /// When to ask for the missing statuses, and the pause until the following request.
    poll: Option<(Instant, Duration)>,
    /// The removed nodes that are still on the ring. They keep their links, so that they can leave
    /// in good order.
    lingering: BTreeMap<NodeId, Peer>,
    /// The unlisted nodes with which this node compares lists, each with the end of its link.
    unlisted: VecMap<NodeId, Instant>,
    request: Option<Request>,
    departure: Departure,
    /// True from an operator's word that this node's partner is off until the two nodes meet.
    is_partner_off: bool,
    /// The members whose settings were reported to differ, on this ring.
    reported: BTreeSet<NodeId>,
    effects: VecDeque<Effect>,
}

impl Agreement {
    /// Starts from the bytes of the last [`Output::Store`](crate::Output::Store), if there are any.
    ///
    /// # Errors
    /// If the settings are invalid, the bytes aren't usable, or the cluster has removed this node.
    pub fn new(settings: AgreementSettings, stored: Option<&[u8]>) -> Result<Self, StartError> {
        settings.check().map_err(StartError::Invalid)?;
        let roster = settings.roster().map_err(StartError::Invalid)?;
        let state = stored.map(|bytes| StoredState::decode(settings.me, bytes));
        let text = state.transpose()?.unwrap_or_default().peers;
        let list = match &*text {
            "" => VersionedList {
                term: 0,
                step: 0,
                ring: RingId::default(),
                goal: roster.clone(),
                counted: roster,
            },
            text => VersionedList::decode(text).ok_or(StartError::Damaged)?,
        };
        let me = NodeId(settings.me);
        if !list.counted.has(me) {
            return Err(StartError::Removed);
        }
        Timing::resolve(&settings.timing, list.counted.nodes.len()).map_err(StartError::invalid)?;
        Ok(Self {
            me,
            settings,
            rank: list.rank(),
            list,
            storing: None,
            ring: Default::default(),
            heard: VecMap::new(),
            askers: BTreeSet::new(),
            poll: None,
            lingering: BTreeMap::new(),
            unlisted: VecMap::new(),
            request: None,
            departure: Departure::Stays,
            is_partner_off: false,
            reported: BTreeSet::new(),
            effects: VecDeque::new(),
        })
    }

    /// Returns the ring's configuration under the present list.
    ///
    /// # Panics
    /// Never, as the timers and the rule were checked.
    #[must_use]
    pub fn ring_config(&self) -> totem::Config {
        let admitted = self.list.counted.nodes.keys().chain(self.lingering.keys());
        // A peer with other timers may have stored a list that is too long for this node's timers.
        let timing = Timing::resolve(&self.settings.timing, self.list.counted.nodes.len())
            .or_else(|_| Timing::resolve(&TimingKeys::default(), self.list.counted.nodes.len()));
        totem::Config::new(self.me.0, admitted.map(|id| id.0).collect::<BTreeSet<_>>())
            .with_timing(timing.expect("the default timers suit any list"))
            .with_quorum(Some(self.options()))
            .with_preallocation(true)
    }

    /// Returns the rule by which this node counts now.
    pub(super) fn rule(&self) -> Rule {
        let is_pair = self.list.counted.nodes.len() == 2;
        // An operator has confirmed that the partner is off, so this node counts as the tie
        // breaker.
        if self.is_partner_off {
            Rule::TieBreaker(self.me.0)
        } else if self.list.term == 0 && is_pair && self.settings.is_durable {
            // This node may have handed quorum over before its directory was emptied.
            Rule::Majority
        } else {
            self.list.counted.rule
        }
    }

    fn options(&self) -> Options {
        let counted = &self.list.counted;
        let quorum = Quorum::new(self.rule());
        let waits = self.settings.quorum.and_then(Quorum::waits_for_all);
        let waits = waits.filter(|_| !self.is_partner_off);
        let quorum = waits.map_or(quorum, |waits| quorum.wait_for_all(waits));
        let (mut options, _) =
            quorum::resolve(Some(quorum), &counted.ids()).expect("the roster was checked");
        options.witnesses = counted.nodes.keys().copied().collect();
        options.witnesses.retain(|node| counted.is_witness(*node));
        options
    }

    /// Returns a node with the addresses that this node uses for it.
    fn with_addresses(&self, id: NodeId, peer: &Peer) -> Peer {
        let given = &self.settings;
        let is_usable = |text: &String| given.resolves_names || text.parse::<SocketAddr>().is_ok();
        let address = peer.address.clone().filter(is_usable);
        let second = given.second_addresses.get(&id.0).map(ToString::to_string);
        Peer {
            address: address.or_else(|| given.addresses.get(&id.0).cloned()),
            second_address: peer.second_address.clone().or(second),
            is_witness: peer.is_witness,
        }
    }

    /// Returns the list as the program sees it.
    #[must_use]
    pub fn peer_list(&self) -> PeerList {
        let VersionedList { goal, counted, .. } = &self.list;
        let resolve = |(id, peer): (&NodeId, &Peer)| (*id, self.with_addresses(*id, peer));
        let is_same = goal.nodes == counted.nodes;
        PeerList {
            peers: counted.nodes.iter().map(resolve).collect(),
            quorum: Quorum::new(if is_same { goal.rule } else { counted.rule }),
            sole_voter: match self.rule() {
                Rule::TieBreaker(node) if is_same && self.rule() != goal.rule => Some(NodeId(node)),
                _ => None,
            },
        }
    }

    /// Returns the term of this node's list, which is 0 for the list from the settings.
    pub(crate) fn term(&self) -> u32 {
        u32::try_from(self.list.term).unwrap_or(u32::MAX)
    }

    /// Returns true if the node configures its own links, with [`Self::add_paths`].
    pub(crate) fn sets_paths(&self) -> bool {
        !self.settings.resolves_names
    }

    /// Adds the paths to all other nodes.
    pub(crate) fn add_paths(&self, mut config: knet::Config) -> knet::Config {
        let parse = |address: Option<String>| address?.parse::<SocketAddr>().ok();
        // The program only has a second socket if its own settings say so.
        let has_second = self.settings.second_addresses.contains_key(&self.me.0);
        let nodes = self.list.counted.nodes.iter().chain(&self.lingering);
        for (id, peer) in nodes.filter(|(id, _)| **id != self.me) {
            let peer = self.with_addresses(*id, peer);
            let second = parse(peer.second_address).filter(|_| has_second);
            for (link, address) in [(0, parse(peer.address)), (1, second)] {
                config = address.into_iter().fold(config, |config, address| {
                    config.with_path(*id, link, address)
                });
            }
        }
        config
    }

    /// Says that the stored list is in force, if the settings have other nodes or another rule.
    pub(crate) fn override_notice(&self) -> Option<Event> {
        let (stored, given) = (&self.list.goal, self.settings.roster().ok()?);
        let text = format!("the cluster keeps to {stored}, and not to the settings' {given}");
        let differs = stored.to_string() != given.to_string();
        differs.then(|| Event::diagnostic(DiagnosticKind::ListOverridden, text))
    }

    /// Returns this node's id.
    #[must_use]
    pub fn me(&self) -> NodeId {
        self.me
    }

    /// Returns the ids in this node's own settings.
    #[cfg(feature = "resources")]
    pub(crate) fn given_ids(&self) -> Vec<u32> {
        self.settings.addresses.keys().copied().collect()
    }

    #[cfg(any(test, feature = "resources"))]
    pub(crate) fn goal(&self) -> &Roster {
        &self.list.goal
    }

    #[cfg(any(test, feature = "resources"))]
    pub(crate) fn counted(&self) -> &Roster {
        &self.list.counted
    }

    /// Returns true if the list is a pair whose rule the program hasn't named.
    #[cfg(feature = "resources")]
    pub(crate) fn lacks_rule(&self) -> bool {
        self.settings.addresses.len() == 2
            && self.settings.quorum.is_none()
            && self.list.goal.nodes.len() == 2
            && self.list.goal.rule == Rule::Majority
    }

    /// Returns the other members. A removed node counts until it has left, because it may have
    /// begun a term of its own just before its removal.
    fn others(&self) -> impl Iterator<Item = NodeId> {
        self.ring.1.iter().copied().filter(|node| *node != self.me)
    }

    /// Returns the members that aren't known to have stored this node's list.
    fn unconfirmed(&self) -> impl Iterator<Item = NodeId> {
        let has_list = |node: &NodeId| {
            self.heard
                .get(node)
                .is_some_and(|status| status.rank == self.rank)
        };
        self.others().filter(move |node| !has_list(node))
    }

    /// Returns true if all members have stored this node's list, and are a majority of that list.
    pub(crate) fn is_confirmed(&self) -> bool {
        self.storing.is_none()
            && self.list.counted.has(self.me)
            && self.list.counted.is_majority(&self.ring.1)
            && self.unconfirmed().next().is_none()
    }

    /// Returns true if this node asks for the members' statuses. In a large ring, one node does so
    /// for all.
    fn asks(&self) -> bool {
        (self.others()).all(|node| node > self.me || !self.list.counted.has(node))
            || self.list.counted.nodes.len() == 2
            || self.request.is_some()
            || !self.list.counted.has(self.me)
    }

    fn status(&self, wants_answer: bool) -> Status {
        Status {
            ring: self.ring.0,
            rank: self.rank,
            is_durable: self.settings.is_durable,
            is_leaving: self.departure != Departure::Stays,
            wants_answer,
        }
    }

    /// Sends this node's status to a node whose list has the rank `known`, if that is known.
    fn send(&mut self, to: NodeId, known: Option<Rank>, wants_answer: bool) {
        // A list from the settings is only sent so that its receiver can report the difference.
        let lacks_list = known
            .is_some_and(|rank| self.rank.outranks(rank) || rank.term == 0 && rank != self.rank);
        let datagram = self
            .status(wants_answer)
            .encode(lacks_list.then_some(&self.list));
        self.effects.push_back(Effect::Send(to, datagram));
    }

    /// Tells the nodes that have asked, and asks again, because this node's status has changed.
    fn announce(&mut self, now: Instant) {
        for node in self.askers.clone() {
            self.send(node, None, false);
        }
        self.poll = Some((now, POLL_PAUSES.0));
    }

    pub(crate) fn on_ring(&mut self, now: Instant, id: RingId, members: &[NodeId]) {
        self.ring = (id, members.to_vec());
        (self.heard, self.askers, self.reported) = Default::default();
        self.poll = Some((now, POLL_PAUSES.0));
        let before = (self.lingering.len(), self.is_partner_off);
        self.lingering.retain(|node, _| members.contains(node));
        // The operator's word only holds until the two nodes meet again.
        self.is_partner_off &= members.len() == 1;
        if before != (self.lingering.len(), self.is_partner_off) {
            self.reconfigure();
        }
    }

    /// Handles a ping from a node to which no link works, and whose list has this term. Returns
    /// true if that node is unlisted, but needs a link so that the two can compare their lists.
    ///
    /// Either this node has missed the change that has added the other node, and may have nobody
    /// else to learn it from. Or the other node has missed its removal, and could form a second
    /// quorum with a node whose directory was emptied.
    pub(crate) fn on_ping(&mut self, now: Instant, from: NodeId, term: u32) -> bool {
        // Any stored list outranks the list from the settings. So a node with an empty directory
        // would adopt the outdated list of a removed node.
        let are_both_stored = self.term() > 0 && term > 0;
        // Within a term, lists only differ by steps towards the goal. Any other node of the same
        // term may belong to another cluster with the same key, and must not impose its list.
        let has_missed_change = term != self.term() || self.list.goal.has(from);
        let is_listed = self.list.counted.has(from) || self.lingering.contains_key(&from);
        let has_room = self.unlisted.len() < knet::NODES_MAX || self.unlisted.contains_key(&from);
        if !are_both_stored || !has_missed_change || is_listed || !has_room {
            return false;
        }
        let token = self.ring_config().timing().token();
        self.unlisted.insert(from, now + token + UNLISTED_TIMEOUT);
        self.poll.get_or_insert((now, POLL_PAUSES.0));
        true
    }

    /// Handles the content of a datagram from another node's agreement.
    pub(crate) fn on_datagram(&mut self, now: Instant, from: NodeId, content: &[u8]) {
        let Some((status, list)) = Status::decode(content) else {
            let text = format!("node {from} has sent a malformed list of nodes");
            return self.report(DiagnosticKind::Dropped, text);
        };
        if status.ring == self.ring.0 && self.ring.1.contains(&from) {
            let known = self.heard.entry(from).or_insert(status);
            // Datagrams may overtake each other, but neither the rank nor a departure goes back.
            known.rank = known.rank.max(status.rank);
            known.is_leaving |= status.is_leaving;
            if status.wants_answer {
                self.askers.insert(from);
            }
            if status.rank != self.rank {
                let pause = POLL_PAUSES.0;
                self.poll.get_or_insert((now + pause, pause));
            }
        }
        // A new node has taken the id of a removed node, and must not stay on the ring in its
        // place.
        if status.rank.term == 0 && self.lingering.remove(&from).is_some() {
            self.reconfigure();
        }
        let needs_list = status.rank.outranks(self.rank) && self.storing.is_none();
        let is_news = self.rank.outranks(status.rank) || needs_list && list.is_none();
        if status.wants_answer || is_news {
            self.send(from, Some(status.rank), false);
        }
        match list {
            // A node with an empty directory is new, so this list has removed its predecessor.
            Some(list) if self.list.term == 0 && list.term > 0 && !list.counted.has(self.me) => {}
            // A later term has outranked the step that added this node. The goal still has this
            // node, so the step will be taken again, and this node must not end as if removed. If
            // the sender is on this node's ring, the list is adopted all the same, because that
            // ring takes no step until all its members have stored the list.
            Some(list)
                if list.goal.has(self.me)
                    && !list.counted.has(self.me)
                    && !self.ring.1.contains(&from) => {}
            Some(list) if needs_list => {
                self.askers.insert(from);
                self.store(now, list);
            }
            Some(list) if list.term == 0 && self.list.term == 0 && self.reported.insert(from) => {
                let text = format!(
                    "a cut may start resources twice: node {from} has {}, but this node has {}",
                    list.counted, self.list.counted
                );
                self.report(DiagnosticKind::QuorumDiffers(from), text);
            }
            _ => {}
        }
    }

    fn report(&mut self, kind: DiagnosticKind, text: String) {
        let event = Event::diagnostic(kind, text);
        self.effects.push_back(Effect::Event(event));
    }

    fn store(&mut self, now: Instant, list: VersionedList) {
        assert!(self.storing.is_none(), "there is one write at a time");
        if self.settings.is_durable {
            self.effects.push_back(Effect::Store(list.encode()));
        }
        self.storing = Some(list);
        if !self.settings.is_durable {
            self.on_stored(now);
        }
    }

    /// Puts the list into force that the disk has written. Returns false if it has written none.
    pub(crate) fn on_stored(&mut self, now: Instant) -> bool {
        let Some(list) = self.storing.take() else {
            return false;
        };
        let before = (self.options(), self.peer_list());
        let old = core::mem::replace(&mut self.list, list);
        self.rank = self.list.rank();
        let notice = self.override_notice().filter(|_| old.term == 0);
        self.effects.extend(notice.map(Effect::Event));
        let (counted, members) = (&self.list.counted, &self.ring.1);
        let old_has_me = old.counted.has(self.me);
        self.lingering.extend(old.counted.nodes);
        self.lingering
            .retain(|node, _| members.contains(node) && !counted.has(*node));
        self.is_partner_off &= counted.partner_of(self.me).is_some();
        if !counted.has(self.me) {
            let text = "the cluster has removed this node".into();
            if old_has_me {
                self.report(DiagnosticKind::Removed, text);
            }
            self.leave(now);
        } else if before != (self.options(), self.peer_list()) {
            self.reconfigure();
        }
        self.announce(now);
        true
    }

    fn reconfigure(&mut self) {
        // A removed node keeps its last configuration until it has left. It runs nothing by then.
        if self.list.counted.has(self.me) {
            self.effects.push_back(Effect::Reconfigure);
        }
    }

    /// Lets this node of a pair have quorum alone until it meets its partner `node`. Returns false
    /// if the two nodes are no pair.
    pub(crate) fn confirm_off(&mut self, node: NodeId) -> bool {
        let is_partner = self.list.counted.partner_of(self.me) == Some(node);
        if is_partner && !self.ring.1.contains(&node) {
            self.is_partner_off = true;
            self.reconfigure();
        }
        is_partner
    }

    /// Begins to leave. [`Effect::Leave`] follows when quorum has been handed over, if it can be.
    pub(crate) fn leave(&mut self, now: Instant) {
        if self.departure == Departure::Stays {
            self.departure = Departure::Waits(now + LEAVE_TIMEOUT);
            self.announce(now);
        }
    }

    /// Returns true if this node leaves because the cluster has removed it.
    fn is_removed(&self) -> bool {
        !self.list.counted.has(self.me)
    }

    /// Checks a change, and returns its goal.
    pub(crate) fn goal_of(
        &self,
        change: &PeerChange,
        gate: &dyn Gate,
    ) -> Result<Roster, PeerChangeError> {
        if !self.settings.is_durable {
            return Err(PeerChangeError::NoDirectory(self.me));
        }
        let mut goal = self.list.goal.changed(change)?;
        if let Some((id, peer)) = &change.added {
            self.check_new_node(*id, peer, change.removed)
                .map_err(PeerChangeError::Invalid)?;
            // If the node's removal hasn't taken effect yet, this change cancels that removal.
            goal.nodes.extend(
                self.list
                    .counted
                    .nodes
                    .get(id)
                    .map(|peer| (*id, peer.clone())),
            );
        }
        Timing::resolve(&self.settings.timing, goal.nodes.len())
            .map_err(|why| PeerChangeError::Invalid(why.to_string()))?;
        self.check_way(&goal, gate)?;
        Ok(goal)
    }

    /// Says why a node can't be added, unless it is new or exactly like a listed node.
    fn check_new_node(&self, id: NodeId, new: &Peer, old: Option<NodeId>) -> Result<(), String> {
        let address = new.address.as_deref().unwrap_or_default();
        let parsed = address.parse::<SocketAddr>().ok();
        let is_word = |text: &str| (2..=260).contains(&text.len()) && !text.contains([' ', '\n']);
        let is_host = |socket: SocketAddr| !socket.ip().is_unspecified() && socket.port() != 0;
        if !parsed.map_or(self.settings.resolves_names && is_word(address), is_host) {
            return Err(format!("node {id} can't be reached at {address:?}"));
        }
        for (other, peer) in self.list.counted.nodes.iter().chain(&self.list.goal.nodes) {
            let known = self
                .with_addresses(*other, peer)
                .address
                .unwrap_or_default();
            let versions = parsed.zip(known.parse::<SocketAddr>().ok());
            // A repeated replacement no longer knows whether its old node was a witness.
            let is_same_role = peer.is_witness == new.is_witness || old.is_some();
            if *other == id && !(known == address && is_same_role) {
                return Err(format!("node {id} is listed already, at {known}"));
            } else if *other != id && known == address {
                return Err(format!("node {other} is at {address} already"));
            } else if versions.is_some_and(|(one, other)| one.is_ipv4() != other.is_ipv4()) {
                return Err(format!(
                    "nodes {other} and {id} have different versions of IP"
                ));
            }
        }
        Ok(())
    }

    /// Fails unless the present members can take all steps to `goal`.
    fn check_way(&self, goal: &Roster, gate: &dyn Gate) -> Result<(), PeerChangeError> {
        let first = Some(self.list.counted.clone());
        // Each roster on the way needs a majority among the present members, or the change would
        // stop halfway.
        let mut way = core::iter::successors(first, |roster| roster.step_towards(goal));
        if !way.all(|roster| roster.is_majority(&self.ring.1)) {
            return Err(PeerChangeError::NoMajority);
        }
        gate.check(&self.list.counted, goal)
    }

    /// Begins a change, which [`Event::PeersChanged`] will answer.
    pub(crate) fn request(
        &mut self,
        now: Instant,
        change: &PeerChange,
        gate: &dyn Gate,
    ) -> Result<(), PeerChangeError> {
        if self.request.is_some() {
            return Err(PeerChangeError::Conflict);
        }
        self.request = Some(Request {
            goal: self.goal_of(change, gate)?,
            base: self.list.goal.clone(),
            since: now,
            has_begun: false,
        });
        self.poll = Some((now, POLL_PAUSES.0));
        Ok(())
    }

    /// Returns the next thing to do. Call this after every input to the node.
    pub(crate) fn poll_effect(&mut self, now: Instant, gate: &dyn Gate) -> Option<Effect> {
        if self.effects.is_empty() {
            self.serve_request(now, gate);
            self.take_step(now, gate);
            self.ask(now);
            self.finish_leaving(now);
        }
        self.effects.pop_front()
    }

    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        let leave = match self.departure {
            Departure::Waits(until) => Some(until),
            _ => None,
        };
        let request = self.request.as_ref().map(Request::deadline);
        let poll = self.poll.map(|(at, _)| at);
        [leave, request, poll].into_iter().flatten().min()
    }

    /// Asks the members that haven't confirmed the list, and offers the list to absent nodes.
    fn ask(&mut self, now: Instant) {
        let Some((_, pause)) = self.poll.take_if(|(at, _)| *at <= now) else {
            return;
        };
        let members: Vec<_> = self.unconfirmed().filter(|_| self.asks()).collect();
        // A node that has missed a change may not get into the ring before it knows all members.
        let mut outside: Vec<_> = self.list.counted.nodes.keys().copied().collect();
        outside.retain(|node| self.list.term > 1 && !self.ring.1.contains(node));
        self.unlisted.retain(|node, until| {
            if *until <= now {
                self.effects.push_back(Effect::Unlink(*node));
            }
            *until > now
        });
        outside.extend(self.unlisted.keys());
        for node in members.iter().chain(&outside) {
            let known = self.heard.get(node).map(|status| status.rank);
            self.send(*node, known, members.contains(node));
        }
        if members.len() + outside.len() > 0 {
            self.poll = Some((now + pause, POLL_PAUSES.1.min(pause * 2)));
        }
    }

    fn serve_request(&mut self, now: Instant, gate: &dyn Gate) {
        let Some(mut request) = self.request.take() else {
            return;
        };
        let result = match self.advance_request(now, &mut request, gate) {
            Ok(true) => Ok(()),
            Ok(false) if now < request.deadline() && self.departure != Departure::Done => {
                self.request = Some(request);
                return;
            }
            Ok(false) if request.has_begun => Err(PeerChangeError::Unfinished),
            Ok(false) => Err(PeerChangeError::Unconfirmed(self.unconfirmed().collect())),
            Err(error) => Err(error),
        };
        let event = Event::PeersChanged(result);
        self.effects.push_back(Effect::Event(event));
    }

    /// Returns true once all members count by the request's goal.
    fn advance_request(
        &mut self,
        now: Instant,
        request: &mut Request,
        gate: &dyn Gate,
    ) -> Result<bool, PeerChangeError> {
        let newest = self.storing.as_ref().unwrap_or(&self.list);
        if newest.goal == request.goal && self.list.term > 0 {
            request.has_begun = true;
            let is_reached = self.is_confirmed() && self.list.counted == request.goal;
            return Ok(is_reached || self.is_removed() && self.has_all_heard());
        }
        // Another node's change has replaced the goal on which this request was based.
        if request.has_begun || newest.goal != request.base {
            return Err(PeerChangeError::Conflict);
        }
        self.check_way(&request.goal, gate)?;
        if self.is_confirmed() {
            // A member that forgot the list at its next restart would count by its builder's list
            // again.
            if let Some(node) = self.others().find(|node| !self.heard[node].is_durable) {
                return Err(PeerChangeError::NoDirectory(node));
            }
            request.has_begun = true;
            self.begin_term(now, request.goal.clone());
        }
        Ok(false)
    }

    /// Returns true if all members have stored this node's list, or a later list.
    fn has_all_heard(&self) -> bool {
        let rank_of = |node| self.heard.get(&node).map(|status| status.rank);
        self.others().all(|node| rank_of(node) >= Some(self.rank))
    }

    fn begin_term(&mut self, now: Instant, goal: Roster) {
        let list = VersionedList {
            term: self.list.term + 1,
            step: 0,
            ring: self.ring.0,
            goal,
            counted: self.list.counted.clone(),
        };
        self.store(now, list);
    }

    /// Returns the node of a pair that stays while its partner leaves, if quorum can be handed to
    /// that node.
    fn heir(&self) -> Option<NodeId> {
        let partner = self.list.counted.partner_of(self.me)?;
        let status = self.heard.get(&partner)?;
        let is_leaving = self.departure != Departure::Stays;
        let is_possible = self.settings.is_durable
            && status.is_durable
            && self.list.counted.nodes == self.list.goal.nodes;
        let heir = if is_leaving { partner } else { self.me };
        (is_possible && is_leaving != status.is_leaving).then_some(heir)
    }

    fn take_step(&mut self, now: Instant, gate: &dyn Gate) {
        let VersionedList { goal, counted, .. } = &self.list;
        let heir = self.heir();
        let is_idle = self.list.term > 0 && heir.is_none() && goal == counted;
        if is_idle || self.departure == Departure::Done || !self.is_confirmed() {
            return;
        }
        let next = match heir {
            Some(heir) => counted.step_towards(&goal.with_rule(Rule::TieBreaker(heir.0))),
            None => counted.step_towards(goal),
        };
        let next = next.filter(|next| counted.may_begin(self.me, next));
        // A ring first begins a new term with the unchanged list. Once that term is confirmed, it
        // outranks any half-made step of an earlier ring (rule 3 in `docs/internals/peers.md`).
        if self.list.term == 0 || next.is_some() && self.list.ring != self.ring.0 {
            self.begin_term(now, goal.clone());
        } else if let Some(next) = next
            && next.is_majority(&self.ring.1)
            && gate.is_open(counted, &next)
        {
            let list = VersionedList {
                step: self.list.step + 1,
                counted: next,
                ..self.list.clone()
            };
            self.store(now, list);
        }
    }

    fn finish_leaving(&mut self, now: Instant) {
        let Departure::Waits(until) = self.departure else {
            return;
        };
        let partner = self.list.counted.partner_of(self.me);
        let partner = partner.filter(|node| self.settings.is_durable && self.ring.1.contains(node));
        let is_done = match (partner, self.heir()) {
            _ if self.is_removed() => self.has_all_heard(),
            (_, Some(heir)) => self.is_confirmed() && self.rule() == Rule::TieBreaker(heir.0),
            (Some(partner), None) => self.heard.contains_key(&partner),
            (None, None) => true,
        };
        if is_done || now >= until {
            self.departure = Departure::Done;
            self.serve_request(now, &());
            self.effects.push_back(Effect::Leave);
        }
    }
}

impl Request {
    fn deadline(&self) -> Instant {
        let timeout = if self.has_begun {
            CHANGE_TIMEOUT
        } else {
            BEGIN_TIMEOUT
        };
        self.since + timeout
    }
}

#[cfg(test)]
impl Agreement {
    /// Hashes everything that decides what this node does next, if no time passes.
    pub(super) fn hash_state(&self, hasher: &mut impl core::hash::Hasher) {
        use core::hash::Hash;

        let request = self.request.as_ref();
        let request = request.map(|request| (&request.base, &request.goal, request.has_begun));
        (self.rank, &self.storing, &self.ring, &self.heard).hash(hasher);
        (request, self.departure, &self.lingering).hash(hasher);
    }

    /// Returns the datagram in which this node offers its list.
    pub(super) fn offer(&self) -> Vec<u8> {
        let list = Some(&self.list).filter(|list| list.term > 0);
        self.status(false).encode(list)
    }
}
