//! Tries every order of events, within a bound, on the real [`Agreement`] and votequorum's real
//! notion of an exclusive quorum.
//!
//! Datagrams and writes may take any time, and a node may go on believing in a ring that the other
//! members have left. In no state may two disjoint sets of nodes each be able to form a ring in
//! which all members have quorum. The exception is that each has a node with `two_node`.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use std::hash::DefaultHasher;

use ringwright_totem::{self as totem, Instant, NodeId, RingId};

use super::{Agreement, AgreementSettings, Effect, PeerChange};
use crate::Quorum;
use crate::direct::Topic;
use crate::stored::StoredState;

const NOW: Instant = Instant::ZERO;

/// A cluster, and what may happen to it.
struct Case {
    /// The founders are nodes 1 to this number.
    founders: u32,
    quorum: Quorum,
    /// The changes that the first or the last founder may ask for, in this order.
    changes: Vec<PeerChange>,
    /// How often the nodes may form another ring, restart, or leave.
    faults: u32,
}

#[derive(Clone, Debug)]
enum Action {
    /// The second node hears the status and the list of the first, and stores a newer list.
    Deliver(usize, usize),
    /// A node's disk finishes the list that the node has made itself.
    Store(usize),
    Ring(Vec<NodeId>),
    /// A node restarts, with an empty directory if the flag is set.
    Restart(usize, bool),
    Leave(usize),
    Request(usize),
}

/// One host's part in an action.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Input {
    /// The offer with this [`Host::offer_digest`].
    Offer(u64),
    Store,
    /// A ring with this sequence number, and these members as bits.
    Ring(u32, u32),
    Restart(bool),
    Leave,
    /// The change with this index in [`Case::changes`].
    Request(usize),
}

/// For a host's fingerprint and an input, the host afterwards, and whether it accepted the input.
/// The many worlds consist of comparatively few hosts, so each reaction is computed only once.
type Reactions = BTreeMap<(u64, Input), (Rc<Host>, bool)>;

#[derive(Clone)]
struct Host {
    agreement: Agreement,
    settings: Rc<AgreementSettings>,
    /// The sets of nodes, as bits, that this node admits to a ring, and in which it has quorum.
    admitted: u32,
    quorums: u64,
    is_two_node: bool,
    stored: Option<String>,
    writing: Option<String>,
    /// A hash of the host's whole state.
    fingerprint: u64,
    /// A hash of only the state by which the search tells worlds apart.
    digest: u64,
    /// A hash of the host's id, and of the datagram in which it offers its list.
    offer_digest: u64,
}

fn members_of(set: u32) -> Vec<NodeId> {
    (0..6)
        .filter(|bit| set >> bit & 1 == 1)
        .map(|bit| NodeId(bit + 1))
        .collect()
}

impl Host {
    /// Returns `None` if the cluster has removed the node.
    fn start(settings: Rc<AgreementSettings>, stored: Option<String>) -> Option<Self> {
        let state = |peers| StoredState { ring_seq: 0, peers }.encode(settings.me);
        let bytes = stored.clone().map(state);
        let mut host = Self {
            agreement: Agreement::new((*settings).clone(), bytes.as_deref()).ok()?,
            settings,
            admitted: 0,
            quorums: 0,
            is_two_node: false,
            stored,
            writing: None,
            fingerprint: 0,
            digest: 0,
            offer_digest: 0,
        };
        host.configure(&host.agreement.ring_config());
        Some(host)
    }

    fn configure(&mut self, config: &totem::Config) {
        let options = config.quorum().unwrap();
        let exclusivity = options.exclusivity();
        self.is_two_node = options.two_node != 0;
        self.admitted = config.nodes().iter().map(|node| 1 << (node.id.0 - 1)).sum();
        let is_quorate = |set: &u32| {
            let has_votes = self.is_two_node || exclusivity.basis(&members_of(*set)).is_some();
            set & !self.admitted == 0 && has_votes
        };
        self.quorums = (1..64).filter(is_quorate).map(|set| 1 << set).sum();
    }

    fn settle(&mut self) {
        while let Some(effect) = self.agreement.poll_effect(NOW, &()) {
            match effect {
                Effect::Store(text) => self.writing = Some(text),
                Effect::Reconfigure => self.configure(&self.agreement.ring_config()),
                Effect::Send(..) | Effect::Unlink(_) | Effect::Event(_) | Effect::Leave => {}
            }
        }
    }

    fn store(&mut self) {
        self.stored = self.writing.take();
        assert!(self.agreement.on_stored(NOW));
        self.settle();
    }

    fn hear(&mut self, sender: &Agreement) {
        let offer = sender.offer();
        let content = Topic::Peers.content(&offer).unwrap();
        self.agreement.on_datagram(NOW, sender.me(), content);
        let was_writing = self.writing.is_some();
        self.settle();
        let is_adopted = |text: &String| content.ends_with(text.as_bytes());
        if !was_writing && self.writing.as_ref().is_some_and(is_adopted) {
            self.store();
        }
    }

    /// Computes the hashes of a host that won't change any more.
    fn freeze(mut self) -> Rc<Self> {
        let mut hasher = DefaultHasher::new();
        self.agreement.hash_state(&mut hasher);
        self.digest = hasher.finish();
        format!("{:?}", self.agreement).hash(&mut hasher);
        (self.admitted, self.quorums, self.is_two_node).hash(&mut hasher);
        (&self.stored, &self.writing).hash(&mut hasher);
        self.fingerprint = hasher.finish();
        let mut hasher = DefaultHasher::new();
        (self.agreement.me(), self.agreement.offer()).hash(&mut hasher);
        self.offer_digest = hasher.finish();
        self.into()
    }
}

#[derive(Clone)]
struct World {
    hosts: Vec<Rc<Host>>,
    requests: usize,
    faults: u32,
}

impl World {
    /// Founds the cluster. Each node that a change adds runs already, with all nodes in its list.
    fn new(case: &Case, known: &mut Reactions) -> Self {
        let added = case.changes.iter().filter_map(|change| change.added());
        let count = added.map(|(id, _)| id.0).fold(case.founders, u32::max);
        let start = |me| {
            let settings = AgreementSettings {
                me,
                addresses: (1..=case.founders.max(me))
                    .map(|id| (id, address(id)))
                    .collect(),
                quorum: (me <= case.founders).then_some(case.quorum),
                is_durable: true,
                ..AgreementSettings::default()
            };
            Host::start(settings.into(), None).unwrap().freeze()
        };
        let mut world = Self {
            hosts: (1..=count).map(start).collect(),
            requests: 0,
            faults: 0,
        };
        world.apply(
            case,
            &Action::Ring(members_of((1 << case.founders) - 1)),
            known,
        );
        for _ in 0..3 {
            for action in world.actions(case) {
                if matches!(action, Action::Deliver(..) | Action::Store(_)) {
                    world.apply(case, &action, known);
                }
            }
        }
        assert!(world.hosts[0].stored.is_some() && world.hosts[0].agreement.is_confirmed());
        world
    }

    /// Returns the hosts of a set of nodes.
    fn hosts_of(&self, set: u32) -> impl Iterator<Item = &Host> {
        let hosts = (0..).zip(&self.hosts);
        hosts
            .filter(move |(bit, _)| set >> bit & 1 == 1)
            .map(|(_, host)| &**host)
    }

    fn actions(&self, case: &Case) -> Vec<Action> {
        let (mut actions, count) = (Vec::new(), self.hosts.len());
        for (to, host) in self.hosts.iter().enumerate() {
            let has_link = |from: &usize| {
                let admits = |host: &Host, other| host.admitted >> other & 1 == 1;
                *from != to && admits(host, *from) && admits(&self.hosts[*from], to)
            };
            actions.extend(
                (0..count)
                    .filter(has_link)
                    .map(|from| Action::Deliver(from, to)),
            );
            actions.extend(host.writing.is_some().then_some(Action::Store(to)));
        }
        if self.requests < case.changes.len() {
            actions.extend([0, case.founders as usize - 1].map(Action::Request));
        }
        if self.faults > case.faults {
            return actions;
        }
        let is_admitted = |set: &u32| self.hosts_of(*set).all(|host| set & !host.admitted == 0);
        let rings = (1_u32..1 << count)
            .filter(|set| set.count_ones() > 1)
            .filter(is_admitted);
        actions.extend(rings.map(|set| Action::Ring(members_of(set))));
        for (index, host) in self.hosts.iter().enumerate() {
            // A restart elsewhere only loses a write, which is the same as a very slow write.
            if host.admitted.count_ones() == 2 {
                actions.extend([Action::Restart(index, false), Action::Leave(index)]);
            }
            // A node that forgets a change of the nodes counts by its outdated settings.
            if case.changes.is_empty() && self.hosts.iter().all(|host| host.stored.is_some()) {
                actions.push(Action::Restart(index, true));
            }
        }
        actions
    }

    /// Gives an input to a host, and returns true if the host accepts it. `react` does that on a
    /// copy of the host, unless the reaction is known.
    fn feed(
        &mut self,
        index: usize,
        input: Input,
        known: &mut Reactions,
        react: impl FnOnce(&mut Host) -> bool,
    ) -> bool {
        let host = &mut self.hosts[index];
        let (next, is_accepted) = known.entry((host.fingerprint, input)).or_insert_with(|| {
            let mut next = Host::clone(host);
            let is_accepted = react(&mut next);
            (next.freeze(), is_accepted)
        });
        *host = next.clone();
        *is_accepted
    }

    fn apply(&mut self, case: &Case, action: &Action, known: &mut Reactions) {
        match *action {
            Action::Deliver(from, to) => {
                let sender = self.hosts[from].clone();
                self.feed(to, Input::Offer(sender.offer_digest), known, |host| {
                    host.hear(&sender.agreement);
                    true
                });
            }
            Action::Store(index) => {
                self.feed(index, Input::Store, known, |host| {
                    host.store();
                    true
                });
            }
            Action::Ring(ref members) => {
                self.faults += 1;
                let id = RingId::new(members[0], self.faults.into());
                let set = members.iter().map(|node| 1 << (node.0 - 1)).sum();
                for node in members {
                    let input = Input::Ring(self.faults, set);
                    self.feed(node.0 as usize - 1, input, known, |host| {
                        host.agreement.on_ring(NOW, id, members);
                        host.settle();
                        true
                    });
                }
            }
            Action::Restart(index, is_wiped) => {
                self.faults += 1;
                self.feed(index, Input::Restart(is_wiped), known, |host| {
                    let stored = host.stored.clone().filter(|_| !is_wiped);
                    let started = Host::start(host.settings.clone(), stored);
                    started.map(|started| *host = started).is_some()
                });
            }
            Action::Leave(index) => {
                self.faults += 1;
                self.feed(index, Input::Leave, known, |host| {
                    host.agreement.leave(NOW);
                    host.settle();
                    true
                });
            }
            Action::Request(index) => {
                let change = &case.changes[self.requests];
                let is_accepted = self.feed(index, Input::Request(self.requests), known, |host| {
                    let result = host.agreement.request(NOW, change, &());
                    host.settle();
                    result.is_ok()
                });
                self.requests += usize::from(is_accepted);
            }
        }
    }

    /// Returns two sets of nodes that could both have quorum.
    fn split(&self) -> Option<[Vec<NodeId>; 2]> {
        let is_quorate = |set: &u32| self.hosts_of(*set).all(|host| host.quorums >> set & 1 == 1);
        let sets: Vec<u32> = (1..1 << self.hosts.len()).filter(is_quorate).collect();
        let mut pairs = sets
            .iter()
            .flat_map(|one| sets.iter().map(move |other| (*one, *other)));
        let is_split = |(one, other): &(u32, u32)| {
            let has_two_node = |set| self.hosts_of(set).any(|host| host.is_two_node);
            one & other == 0 && !(has_two_node(*one) && has_two_node(*other))
        };
        let (one, other) = pairs.find(is_split)?;
        Some([members_of(one), members_of(other)])
    }

    fn digest(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        (self.requests, self.faults).hash(&mut hasher);
        for host in &self.hosts {
            host.digest.hash(&mut hasher);
        }
        hasher.finish()
    }
}

fn address(id: u32) -> String {
    format!("10.0.0.{id}:7400")
}

/// Visits all states of a case, and returns their number.
fn search(case: &Case) -> usize {
    let (mut seen, mut has_finished) = (BTreeSet::new(), false);
    let mut known = Reactions::new();
    let (mut pending, mut path) = (vec![(World::new(case, &mut known), 0, None)], Vec::new());
    while let Some((world, depth, action)) = pending.pop() {
        path.truncate(depth);
        path.push(action);
        assert_eq!(world.split(), None, "after {path:?}");
        let is_at_goal = |host: &Rc<Host>| host.agreement.goal() == host.agreement.counted();
        has_finished |= world.requests == case.changes.len() && world.hosts.iter().all(is_at_goal);
        for action in world.actions(case) {
            let mut next = world.clone();
            next.apply(case, &action, &mut known);
            if seen.insert(next.digest()) {
                pending.push((next, depth + 1, Some(action)));
            }
        }
    }
    assert!(has_finished, "the bound is too low for all changes");
    seen.len()
}

/// Searches the cases, each with this many more faults than the gate tries.
fn search_all(more: u32) {
    let add = |id| PeerChange::add(id, address(id));
    let (majority, fencing) = (Quorum::majority(), Quorum::two_node_with_fencing());
    let (first, second) = (Quorum::tie_breaker(1), Quorum::tie_breaker(2));
    let remove = PeerChange::remove;
    for (founders, quorum, changes, faults) in [
        (2, first, vec![], 4),
        (2, fencing, vec![], 4),
        (2, first, vec![PeerChange::set_quorum(fencing)], 3),
        (2, majority, vec![PeerChange::set_quorum(second)], 3),
        (2, majority, vec![PeerChange::set_quorum(fencing)], 3),
        (2, fencing, vec![PeerChange::set_quorum(second)], 3),
        (2, second, vec![add(3)], 2),
        (2, fencing, vec![add(3)], 2),
        (3, majority, vec![remove(3).quorum(second)], 1),
        (3, majority, vec![remove(1).quorum(fencing)], 1),
        (3, majority, vec![PeerChange::replace(2, 4, address(4))], 1),
        (4, majority, vec![remove(1)], 0),
    ] {
        let case = Case {
            founders,
            quorum,
            changes,
            // A fault among four founders takes too long even for the release check.
            faults: faults + more * u32::from(founders < 4),
        };
        let states = search(&case);
        std::println!("{states} states: {founders} nodes, {} faults", case.faults);
    }
}

#[test]
fn no_order_of_events_lets_two_sides_have_quorum() {
    search_all(0);
}

#[test]
#[ignore = "takes minutes"]
fn long_no_order_of_events_lets_two_sides_have_quorum() {
    search_all(1);
}
