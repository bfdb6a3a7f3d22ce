//! The state of the search: real votequorum and real lease code, with models of everything else.
//!
//! Rings form and tokens rotate in no time, and a start happens at the first nanosecond that the
//! lease code allows. Those are the worst cases: the old holder's evidence is as late as it can be,
//! and the new holder is as early.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::string::ToString;
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_totem::quorum::{Algorithm, Options, Output, Votequorum};
use ringwright_totem::ring::Visits;
use ringwright_totem::ring::timing::Timing;
use ringwright_totem::wire::service::votequorum::DeviceName;

use crate::lease::Leases;
use crate::lease::acks::LeaseAcks;
use crate::lease::peers::PeerLeases;
use crate::lease::quorum::{LeaseQuorum, Protection};
use crate::lease::timers::LeaseDurations;
use crate::sync::message::LeasePolicy;
use crate::{Instant, NodeId, PossibleHolders, RingId};

const RESOURCE: &str = "address";
/// The time between two polls of corosync-qdevice 3.0.3 with the default `timeout`.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// The time between two of its heartbeats. It gives up at the second heartbeat without an answer.
const HEARTBEAT: Duration = Duration::from_secs(8);
/// How long before a deadline a fault may come.
const JUST_BEFORE: Duration = Duration::from_millis(1);

/// A set of nodes. Bit 0 stands for node 1.
type Set = u8;

/// Something that goes wrong, or is mended. Nodes are given by their index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Fault {
    /// These nodes form a ring, and so do the nodes that each of them leaves behind.
    Move(Set),
    /// These nodes form a ring. The nodes that they leave behind get no token, but still
    /// acknowledge each other's renewals.
    MoveUnnoticed(Set),
    /// The node's process is killed, and starts again alone and without its files. Its kernel keeps
    /// the lease.
    Restart(usize),
    /// The node's process is paused, or goes on.
    Pause(usize),
    /// The node's device loses its server without noticing, or connects again.
    Link(usize),
    /// An operator tells the node that it is the whole cluster.
    ExpectOneVote(usize),
}

/// What a node's quorum device knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Link {
    /// The device is connected, and its server has or hasn't given it the vote.
    Connected { has_vote: bool },
    /// The server has dropped the device, which repeats its last vote in this many polls.
    Stale(u8),
    /// The device knows that it has no server.
    Lost,
}

/// A node's process.
#[derive(Clone, Debug)]
struct Process {
    votequorum: Votequorum,
    quorum: LeaseQuorum,
    leases: Leases,
    peers: PeerLeases,
    acks: LeaseAcks,
    /// The part of the shared state that says which absent nodes may hold the resource.
    holders: PossibleHolders,
    /// The number of the last quorate ring. The shared state with the highest number wins.
    term: u64,
    is_quorate: bool,
    has_been_quorate: bool,
}

#[derive(Clone, Debug)]
struct Host {
    process: Process,
    /// How far the host's clock advances while 100 units of time pass.
    rate: u32,
    /// The real time until which the kernel holds the resource.
    holds_until: Duration,
    ring: RingId,
    members: Set,
    /// False once a member has left the ring.
    has_token: bool,
    /// True until the votes of a new ring are counted, which waits for the device.
    is_synchronising: bool,
    is_paused: bool,
    link: Link,
    /// The vote of the device's last poll on the present ring, and the real time of its next poll.
    poll: Option<(bool, Duration)>,
}

impl Host {
    fn clock(&self, now: Duration) -> Instant {
        Instant::ZERO + now * self.rate / 100
    }

    /// Returns the first real time at which the host's clock shows `at`.
    fn real(&self, at: Instant) -> Duration {
        at.since(Instant::ZERO) * 100 / self.rate + Duration::from_nanos(2)
    }
}

/// A cluster with one leased resource.
#[derive(Clone, Debug)]
pub(super) struct World {
    options: Options,
    /// The length of every lease.
    lease: Duration,
    hosts: Vec<Host>,
    /// The real time.
    now: Duration,
    /// The node on which the plan prefers the resource, and whose side the device prefers.
    favourite: usize,
    /// The node that started the resource last.
    holder: usize,
    /// True if another node has taken the resource over.
    pub(super) has_moved: bool,
    /// True if two kernels have held the resource at once.
    pub(super) has_two_holders: bool,
}

fn id(node: usize) -> NodeId {
    NodeId(u32::try_from(node).expect("few nodes") + 1)
}

fn indices(set: Set) -> impl Iterator<Item = usize> + Clone {
    (0..Set::BITS as usize).filter(move |node| set >> node & 1 == 1)
}

fn ids(set: Set) -> Vec<NodeId> {
    indices(set).map(id).collect()
}

fn device() -> DeviceName {
    DeviceName::new(b"device").expect("a short name")
}

impl Process {
    fn new(node: usize, options: &Options, now: Instant) -> Self {
        let exclusivity = options.exclusivity();
        let (mut votequorum, _) = Votequorum::new(id(node), options).expect("accepted options");
        if options.device.is_some() {
            votequorum.register_device(&device()).expect("a new name");
        }
        Self {
            votequorum,
            leases: Leases::default(),
            peers: PeerLeases::new(&exclusivity, &Timing::new(options.nodes.len()), now),
            acks: LeaseAcks::new(&exclusivity),
            quorum: LeaseQuorum::new(exclusivity),
            holders: PossibleHolders::default(),
            term: 0,
            is_quorate: false,
            has_been_quorate: false,
        }
    }
}

impl World {
    /// Returns a whole cluster in which `holder` has the resource. The clock of the node `slow` is
    /// 1 % slow, and all other clocks are 1 % fast.
    pub(super) fn new(options: &Options, holder: usize, slow: usize) -> Self {
        let count = options.nodes.len();
        let host = |node| Host {
            process: Process::new(node, options, Instant::ZERO),
            rate: if node == slow { 99 } else { 101 },
            holds_until: Duration::ZERO,
            ring: RingId::default(),
            members: 1 << node,
            has_token: true,
            is_synchronising: false,
            is_paused: false,
            link: Link::Connected { has_vote: false },
            poll: None,
        };
        let lengths = LeaseDurations::new(&Timing::new(count), &options.exclusivity(), true);
        let mut world = Self {
            options: options.clone(),
            lease: lengths.limit,
            hosts: (0..count).map(host).collect(),
            now: Duration::ZERO,
            favourite: holder,
            holder,
            has_moved: false,
            has_two_holders: false,
        };
        (0..count).for_each(|node| world.exchange(1 << node));
        world.form((1 << count) - 1);
        world.react();
        // A device that loses its server now makes as many polls as it can, and as late as it can.
        world.pass((POLL_INTERVAL * 2).saturating_sub(HEARTBEAT) + JUST_BEFORE);
        assert!(world.hosts[holder].holds_until > world.now, "{options:?}");
        world
    }

    /// Returns the faults that are possible now.
    pub(super) fn faults(&self) -> Vec<Fault> {
        let (count, mut faults) = (self.hosts.len(), Vec::new());
        let has_acks = self.hosts[0].process.acks.is_majority_required() && count > 2;
        for set in (1..1 << count).filter(|set| set & self.paused() == 0) {
            faults.push(Fault::Move(set));
            let leaves_some = indices(set).any(|node| self.hosts[node].members & !set != 0);
            faults.extend((has_acks && leaves_some).then_some(Fault::MoveUnnoticed(set)));
        }
        for (node, host) in self.hosts.iter().enumerate() {
            faults.extend([Fault::Restart(node), Fault::Pause(node)]);
            // The device of a paused node is blocked in its poll.
            let has_device = self.options.device.is_some() && !host.is_paused;
            faults.extend(has_device.then_some(Fault::Link(node)));
            let is_idle = host.members == 1 << node && !host.process.is_quorate && !host.is_paused;
            faults.extend(is_idle.then_some(Fault::ExpectOneVote(node)));
        }
        faults
    }

    pub(super) fn apply(&mut self, fault: Fault) {
        self.now += Duration::from_micros(1);
        match fault {
            Fault::Move(set) => self.regroup(set, true),
            Fault::MoveUnnoticed(set) => self.regroup(set, false),
            Fault::Restart(node) => {
                let (others, now) = (self.fellows(node) & !(1 << node), self.now);
                let host = &mut self.hosts[node];
                host.process = Process::new(node, &self.options, host.clock(now));
                (host.members, host.is_paused) = (1 << node, false);
                host.link = Link::Connected { has_vote: false };
                if host.holds_until > now {
                    host.process.leases.hold(RESOURCE, None);
                }
                self.exchange(1 << node);
                self.form(1 << node);
                self.form_rest(others);
            }
            Fault::Pause(node) if self.hosts[node].is_paused => {
                let host = &mut self.hosts[node];
                host.is_paused = false;
                if !host.has_token {
                    self.form(1 << node);
                }
            }
            Fault::Pause(node) => {
                self.disconnect(node);
                self.hosts[node].is_paused = true;
                self.form_rest(self.fellows(node));
            }
            Fault::Link(node) if matches!(self.hosts[node].link, Link::Connected { .. }) => {
                self.disconnect(node);
            }
            Fault::Link(node) => {
                // The device has noticed the loss before it connects again.
                self.hosts[node].link = Link::Lost;
                self.poll(node);
                (self.hosts[node].link, self.favourite) =
                    (Link::Connected { has_vote: false }, node);
            }
            Fault::ExpectOneVote(node) => {
                // votequorum refuses this if a device votes too, which changes nothing.
                let _ = self.hosts[node].process.votequorum.set_expected(1);
            }
        }
        self.react();
    }

    /// Returns the next time at which something may change by itself; `None` if nothing will.
    pub(super) fn next_deadline(&self) -> Option<Duration> {
        let mut deadlines = Vec::new();
        for (node, host) in self.hosts.iter().enumerate() {
            deadlines.extend((!self.is_renewed(host)).then_some(host.holds_until));
            if host.is_paused {
                continue;
            }
            if let (Link::Stale(_), Some((_, next))) = (host.link, host.poll) {
                deadlines.push(next);
            }
            let timer = host.process.votequorum.poll_timeout();
            let timer = timer.filter(|_| self.options.device.is_none());
            let start = self.leases_end(node).filter(|_| self.is_candidate(node));
            deadlines.extend(timer.into_iter().chain(start).map(|at| host.real(at)));
        }
        let deadlines = deadlines.into_iter();
        let times = deadlines.flat_map(|at| [at.saturating_sub(JUST_BEFORE), at]);
        times.filter(|at| *at > self.now).min()
    }

    /// Lets the time pass until `end`.
    pub(super) fn pass(&mut self, end: Duration) {
        while self.now < end {
            let running = self.hosts.iter().filter(|host| !host.is_paused);
            let polls = running.filter_map(|host| Some(host.poll?.1));
            self.now = polls.fold(end.min(self.now + POLL_INTERVAL), Duration::min);
            self.react();
        }
    }

    fn paused(&self) -> Set {
        let hosts = self.hosts.iter().enumerate();
        hosts.fold(0, |set, (node, host)| {
            set | u8::from(host.is_paused) << node
        })
    }

    /// Returns the nodes that have installed the same ring as this node, including this node.
    fn fellows(&self, node: usize) -> Set {
        let Host { ring, members, .. } = self.hosts[node];
        let fellows = indices(members).filter(|other| self.hosts[*other].ring == ring);
        fellows.fold(0, |set, node| set | 1 << node)
    }

    fn regroup(&mut self, set: Set, is_noticed: bool) {
        let before: BTreeSet<Set> = indices(set).map(|node| self.fellows(node)).collect();
        self.form(set);
        for members in before.into_iter().filter(|_| is_noticed) {
            self.form_rest(members & !set);
        }
    }

    /// Forms a ring of the running nodes that were left behind, if there are any.
    fn form_rest(&mut self, set: Set) {
        let rest = set & !self.paused();
        if rest != 0 {
            self.form(rest);
        }
    }

    /// Installs a ring, and does what the managers do when they settle.
    #[expect(clippy::too_many_lines, reason = "it follows the order of the manager")]
    fn form(&mut self, set: Set) {
        for host in &mut self.hosts {
            host.has_token &= host.members & set == 0;
        }
        let (members, now, lease) = (ids(set), self.now, self.lease);
        let last = indices(set).map(|node| self.hosts[node].ring.seq).max();
        let ring = RingId::new(members[0], last.unwrap_or(0) + 4);
        let before: Vec<_> = self
            .hosts
            .iter()
            .map(|host| (host.ring, host.members))
            .collect();
        let is_held = indices(set).any(|node| self.hosts[node].process.leases.is_holding());
        for node in indices(set) {
            let has_stayed = |other: &usize| *other == node || before[*other] == before[node];
            let stayed = indices(set)
                .filter(has_stayed)
                .fold(0, |set, node| set | 1 << node);
            let host = &mut self.hosts[node];
            let (now, process) = (host.clock(now), &mut host.process);
            process.votequorum.sync_init(now, &members, ring);
            let change = (ring, &members[..], &ids(set & !stayed)[..]);
            let (leases, peers) = (&mut process.leases, &mut process.peers);
            process
                .quorum
                .on_ring(now, change, leases, peers, &process.acks);
            if host.members & !stayed != 0 {
                let known = is_held.then(|| RESOURCE.to_string());
                process
                    .holders
                    .assume_all_except(known.into_iter().collect());
            }
            (host.ring, host.members, host.has_token) = (ring, set, true);
            // A vote is given for one ring.
            host.poll = None;
            host.link = match host.link {
                Link::Connected { .. } => Link::Connected { has_vote: false },
                _ => Link::Lost,
            };
        }
        let newest = indices(set).max_by_key(|node| self.hosts[*node].process.term);
        let owner = newest.expect("a member");
        let newest = &self.hosts[owner].process;
        let restarted = indices(set).filter(|node| !self.hosts[*node].process.has_been_quorate);
        let restarted: Vec<_> = restarted.map(id).collect();
        let (mut holders, term) = (newest.holders.clone(), newest.term);
        if newest.quorum.may_miss_holders {
            holders.assume_all_except(BTreeSet::new());
        }
        let hello = |node: usize| {
            let (now, peers) = (self.hosts[node].clock(now), &self.hosts[node].process.peers);
            (
                id(node),
                peers.privately_acknowledged_nodes(now),
                peers.absences(now),
            )
        };
        let hellos: Vec<_> = indices(set).map(hello).collect();
        let policy = LeasePolicy {
            limit: lease,
            length: Some(lease),
            holds: true,
            unleased: BTreeSet::new(),
        };
        for node in indices(set) {
            let host = &mut self.hosts[node];
            let (now, process) = (host.clock(now), &mut host.process);
            (process.holders, process.term) = (holders.clone(), term);
            if process
                .quorum
                .on_settled(now, (id(owner), &restarted), &mut process.peers)
            {
                process.holders.assume_all_except(BTreeSet::new());
            }
            for (from, support, absences) in &hellos {
                process.peers.on_policy(now, *from, &policy);
                process.peers.on_introduced(*from);
                process.peers.on_support(now, support);
                process.peers.on_absences(now, absences);
            }
            process.votequorum.sync_process();
            host.is_synchronising = true;
        }
    }

    fn exchange_on_ring_of(&mut self, node: usize) {
        if self.hosts[node].has_token {
            self.exchange(self.hosts[node].members);
        }
    }

    /// Delivers the messages of votequorum on a ring, and passes its verdicts to the leases.
    fn exchange(&mut self, set: Set) {
        let mut queue = VecDeque::new();
        loop {
            for node in indices(set) {
                let process = &mut self.hosts[node].process;
                while let Some(output) = process.votequorum.poll_output() {
                    match output {
                        Output::Send(message) => queue.push_back((id(node), message)),
                        Output::Verdict { quorate, ring, .. } => {
                            process.is_quorate = quorate;
                            process.has_been_quorate |= quorate;
                            process.leases.on_quorum(quorate);
                            process.term = if quorate { ring.seq } else { process.term };
                        }
                        _ => {}
                    }
                }
            }
            let Some((from, message)) = queue.pop_front() else {
                return;
            };
            for node in indices(set) {
                self.hosts[node]
                    .process
                    .votequorum
                    .on_message(from, &message);
            }
        }
    }

    /// Makes the server drop a node's device. The device doesn't notice for as long as possible.
    fn disconnect(&mut self, node: usize) {
        let host = &mut self.hosts[node];
        host.link = match host.link {
            // Two polls fit between two heartbeats, however the device is paused.
            Link::Connected { has_vote: true } => {
                let next = host.poll.map_or(self.now, |(_, next)| next);
                Link::Stale(3 + u8::from(next + POLL_INTERVAL < self.now + HEARTBEAT))
            }
            Link::Connected { has_vote: false } => Link::Lost,
            link => link,
        };
    }

    /// Lets the device's server give its vote to one ring with at least half of the nodes.
    fn decide(&mut self) {
        let Some(device) = self.options.device else {
            return;
        };
        let is_eligible = |node: &usize| {
            let host = &self.hosts[*node];
            matches!(host.link, Link::Connected { .. })
                && host.has_token
                && host.members.count_ones() as usize * 2 >= self.hosts.len()
        };
        let mut nodes = [self.favourite].into_iter().chain(0..self.hosts.len());
        let winner = nodes.find(is_eligible).map(|node| self.hosts[node].ring);
        for host in self.hosts.iter_mut().filter(|host| host.has_token) {
            if let Link::Connected { has_vote } = &mut host.link {
                // `lms` never takes a vote back.
                let keeps = *has_vote && device.algorithm == Algorithm::Lms;
                *has_vote = keeps || Some(host.ring) == winner;
            }
        }
    }

    /// Lets the node's device poll if its time has come, or its vote has changed.
    fn poll(&mut self, node: usize) {
        let host = &mut self.hosts[node];
        let is_due = host.poll.is_none_or(|(_, next)| next <= self.now);
        if let (Link::Stale(left), true) = (host.link, is_due) {
            host.link = left.checked_sub(1).map_or(Link::Lost, Link::Stale);
        }
        let cast = matches!(
            host.link,
            Link::Stale(_) | Link::Connected { has_vote: true }
        );
        let has_changed = host.poll.is_some_and(|(before, _)| before != cast);
        if self.options.device.is_some() && (is_due || has_changed) {
            host.poll = Some((cast, self.now + POLL_INTERVAL));
            let (now, votequorum) = (host.clock(self.now), &mut host.process.votequorum);
            let polled = votequorum.poll_device(now, &device(), cast, host.ring);
            polled.expect("the device is registered");
        }
    }

    /// Returns true if the plan of the node's ring starts the resource on this node.
    fn is_candidate(&self, node: usize) -> bool {
        let host = &self.hosts[node];
        let mut members = indices(host.members);
        let chosen = members.clone().find(|member| *member == self.favourite);
        // A member stops what it holds before another member starts it.
        let is_held = members.clone().any(|member| {
            let other = &self.hosts[member];
            other.holds_until > self.now && (member != node || other.process.leases.is_holding())
        });
        host.has_token
            && host.process.is_quorate
            && !is_held
            && chosen.or(members.next()) == Some(node)
    }

    /// Returns when the node believes the leases of all other nodes to be over.
    fn leases_end(&self, node: usize) -> Option<Instant> {
        let Host {
            process, members, ..
        } = &self.hosts[node];
        let (holders, members) = (process.holders.holders(RESOURCE), ids(*members));
        let known = process
            .peers
            .expiry_of_all(holders.as_ref(), &members, self.lease);
        process.quorum.leases_end(Protection::Quorum, known)
    }

    /// Returns true if the host's lease will be renewed until the next fault.
    fn is_renewed(&self, host: &Host) -> bool {
        let (now, process) = (host.clock(self.now), &host.process);
        let is_acknowledged = process.leases.lease_end(Duration::ZERO) == Some(now);
        let has_evidence = host.has_token
            && process.is_quorate
            && process
                .leases
                .first_lease(now, host.ring, None, self.lease)
                .is_some();
        !host.is_paused && process.leases.is_holding() && (has_evidence || is_acknowledged)
    }

    /// Lets everything happen that can happen now: polls, tokens, renewals and starts.
    fn react(&mut self) {
        let running = indices(((1 << self.hosts.len()) - 1) & !self.paused());
        self.decide();
        for node in running.clone() {
            // After a pause, the poll that was waiting may come before the timeout.
            self.poll(node);
            let host = &mut self.hosts[node];
            let now = host.clock(self.now);
            host.process.votequorum.on_timeout(now);
        }
        for node in running.clone() {
            self.exchange_on_ring_of(node);
            let host = &mut self.hosts[node];
            if core::mem::take(&mut host.is_synchronising) {
                host.process.votequorum.sync_activate();
                self.exchange_on_ring_of(node);
            }
        }
        for node in running.clone() {
            self.gather_evidence(node);
            self.renew(node);
        }
        for node in running {
            self.start(node);
        }
        let holders = self.hosts.iter().filter(|host| host.holds_until > self.now);
        self.has_two_holders |= holders.count() > 1;
    }

    /// Gives the node a token, or the acknowledgements of the members that are still on its ring.
    fn gather_evidence(&mut self, node: usize) {
        let host = &mut self.hosts[node];
        let (now, ring_id, members) = (host.clock(self.now), host.ring, host.members);
        let Process {
            votequorum,
            quorum,
            leases,
            peers,
            acks,
            ..
        } = &mut host.process;
        if host.has_token {
            let visits = Visits {
                ring_id,
                accepted: now,
                previous: Some(now),
                all_received_before: Some(now),
            };
            let vote = votequorum.device_vote();
            quorum.on_visits(visits, vote, Protection::Quorum, leases);
            peers.on_token(ring_id, now, || Some(ids(members)));
        } else if leases.is_holding() && acks.is_majority_required() {
            let mut acked = Vec::new();
            for member in indices(members) {
                let other = &mut self.hosts[member];
                if other.ring == ring_id && !other.is_paused {
                    other
                        .process
                        .peers
                        .on_acknowledged(other.clock(self.now), id(node));
                    acked.push(id(member));
                }
            }
            let process = &mut self.hosts[node].process;
            if process.acks.is_majority(&acked) {
                process.leases.on_majority_seen(now);
            }
        }
    }

    /// Extends the node's lease as far as its evidence allows. The kernel renews no ended lease.
    fn renew(&mut self, node: usize) {
        let host = &mut self.hosts[node];
        let end = host.process.leases.lease_end(self.lease);
        if host.holds_until <= self.now {
            host.process.leases.on_gone(RESOURCE);
        } else if let Some(end) = end.filter(|_| host.process.leases.is_holding()) {
            host.holds_until = host.holds_until.max(host.real(end));
        }
    }

    /// Starts the resource on the node if the plan wants that, and the lease code allows it.
    fn start(&mut self, node: usize) {
        if !self.is_candidate(node) {
            return;
        }
        let (after, host) = (self.leases_end(node), &mut self.hosts[node]);
        let (now, leases) = (host.clock(self.now), &mut host.process.leases);
        if let Some((_, until)) = leases.first_lease(now, host.ring, after, self.lease) {
            leases.hold(RESOURCE, Some(until));
            host.holds_until = host.real(until);
            for member in indices(host.members) {
                self.hosts[member].process.holders.held_by_member(RESOURCE);
            }
            self.has_moved |= core::mem::replace(&mut self.holder, node) != node;
        }
    }
}
