//! The cluster that the model checker explores: three machines and a spare, each running the real
//! [`Coordinator`].
//!
//! The Totem ring is replaced by a model that only tells each machine who is in its process groups.
//! Datagrams reach all machines of the same partition, unless a fault interferes. Processing takes
//! no time: the clock only advances when no machine has anything to do. That is the worst case for
//! leases, because no delay adds to their safety margin.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ringwright_node::unstable::coordination::registry::PeerChange;
use ringwright_node::unstable::coordination::{ClusterInput, Coordinator, Output, RingRequest};
use ringwright_step::coordination::{HANG_TIMEOUT, Judge, LEADER, LEDGER, Machine};
use ringwright_totem::GroupName;

/// The time that a cluster gets to react to a fault. It is enough for a lease to end, and the next
/// leader to begin.
const REACTION_TIME: Duration = Duration::from_millis(500);
/// The delay of datagrams to a machine with [`Fault::Limp`]. It is longer than a read lease, and
/// makes the others choose another sequencer.
const LIMP_DELAY: Duration = Duration::from_millis(60);
/// The rates of a slow and a fast clock, in thousandths of the true rate. Leases allow for a
/// difference of 3 %.
const RATES: [u32; 2] = [985, 1015];
/// The index in [`World::hosts`] of the spare machine, which replaces another in
/// [`Fault::Replace`].
const SPARE: usize = 3;
/// The node id of the voter that an operator removes, and adds again.
const REMOVED_VOTER: u32 = 3;

/// A fault that the search can inject. Machines are named by their index in [`World::hosts`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Fault {
    /// The network is partitioned: machines with the same number share a ring. A machine that is
    /// alone also models one that is switched off.
    Partition([u8; 4]),
    /// This machine loses its power and all unsaved work, and boots again.
    Crash(usize),
    /// This machine is paused until the next fault. Its clock keeps running, and it stays in its
    /// ring.
    Pause(usize),
    /// The spare machine boots with an empty disk, and takes this machine's node id and its place
    /// in its ring. The old machine goes on alone, and a later partition may bring it back.
    Replace(usize),
    /// This machine can't send or receive datagrams until the next fault, but the membership
    /// doesn't change.
    Isolate(usize),
    /// This machine is slow ("limps"): datagrams to it take [`LIMP_DELAY`] until the next fault.
    Limp(usize),
    /// All datagrams are lost until the next fault.
    LoseDatagrams,
    /// All datagrams wait until the next fault, and then arrive twice, in reverse order.
    ReorderDatagrams,
    /// An operator removes a voter, or adds it again.
    ChangeVoters,
}

/// One machine of the model, with its pending input.
#[derive(Clone, Debug, Hash)]
struct ModelHost {
    /// The disk and the application.
    machine: Machine,
    /// The production code under test.
    coordinator: Coordinator,
    /// The rate of the machine's clock, in thousandths of the true rate.
    rate: u32,
    /// The process groups that the coordinator has joined.
    groups: BTreeSet<GroupName>,
    /// Group membership changes that the ring has yet to deliver here: the group and its new
    /// members.
    deliveries: VecDeque<(GroupName, BTreeSet<u32>)>,
    /// The datagrams on their way here, with the times at which they arrive.
    datagrams: VecDeque<(Duration, Bytes)>,
}

impl ModelHost {
    /// Converts true time to the time on this machine's clock.
    fn local(&self, time: Duration) -> Duration {
        time * self.rate / 1000
    }

    /// Returns the first true time at which this machine's clock has reached `local`.
    fn global(&self, local: Duration) -> Duration {
        local * 1000 / self.rate + Duration::from_nanos(2)
    }

    /// Returns the true time of the machine's next timer or arriving datagram.
    fn deadline(&self) -> Option<Duration> {
        let timeout = self.coordinator.poll_timeout().map(|at| self.global(at));
        let arrivals = self.datagrams.iter().map(|it| it.0);
        arrivals.chain(timeout).min()
    }

    fn has_work(&self, now: Duration) -> bool {
        !self.deliveries.is_empty()
            || self.machine.has_work()
            || self.machine.disk_jobs() > 0
            || self.deadline().is_some_and(|at| at <= now)
    }
}

/// The state of all machines and of the network between them.
#[derive(Clone, Debug, Hash)]
pub(crate) struct World {
    /// The machines: three, or four after a replacement. The `Arc` lets states of the search share
    /// unchanged machines.
    hosts: Vec<Arc<ModelHost>>,
    /// The partition number of each machine. Machines with equal numbers are in the same ring.
    rings: [u8; 4],
    /// The datagrams that [`Fault::ReorderDatagrams`] holds back, each with the index of its
    /// receiver.
    held: Vec<(usize, Bytes)>,
    /// The last fault. Some kinds last until the next fault.
    fault: Option<Fault>,
    /// True while the operator wants [`REMOVED_VOTER`] removed.
    is_removed: bool,
    /// The true time.
    now: Duration,
    /// The time at which the [`REACTION_TIME`] for the last fault is over.
    end: Duration,
    /// The index of the machine whose turn is next.
    next: usize,
    /// The number of process starts so far, from which each process gets a unique seed.
    boots: u64,
    /// Checks what the applications observe.
    pub(crate) judge: Judge,
}

fn peers() -> BTreeSet<u32> {
    [1, 2, 3].into()
}

impl World {
    /// Returns a cluster that has a leader and acknowledged commands. The machine with the index
    /// `slow` and the spare have slow clocks.
    pub(crate) fn new(slow: usize) -> Self {
        let mut world = Self {
            hosts: Vec::new(),
            rings: [0; 4],
            held: Vec::new(),
            fault: None,
            is_removed: false,
            now: Duration::ZERO,
            end: REACTION_TIME,
            next: 0,
            boots: 0,
            judge: Judge::default(),
        };
        for (at, node) in peers().into_iter().enumerate() {
            world.add_host(node, RATES[usize::from(at != slow)]);
        }
        world.work();
        while world.step() {}
        assert!(world.judge.writes == 3 && world.judge.owner(world.now, LEADER).is_some());
        world
    }

    fn add_host(&mut self, node: u32, rate: u32) {
        let number = u32::try_from(self.hosts.len()).expect("four machines") + 1;
        self.hosts.push(Arc::new(ModelHost {
            machine: Machine::new(number, node),
            coordinator: Coordinator::new(node),
            rate,
            groups: BTreeSet::new(),
            deliveries: VecDeque::new(),
            datagrams: VecDeque::new(),
        }));
        self.boot(self.hosts.len() - 1);
    }

    /// Starts a new process on the machine with the index `at`. With a retired disk, the process
    /// doesn't start.
    fn boot(&mut self, at: usize) {
        self.boots += 1;
        let host = Arc::make_mut(&mut self.hosts[at]);
        host.machine.crash(&mut self.judge);
        host.coordinator = Coordinator::new(host.machine.node);
        host.groups.clear();
        host.datagrams.clear();
        if !host.machine.disk.is_retired {
            let seed = self.boots << 8;
            host.machine.boot(&peers(), seed);
            host.machine.open(LEDGER, &peers(), seed);
            host.machine.become_candidate(LEADER, 1);
        }
    }

    /// Returns the faults that can happen now.
    pub(crate) fn faults(&self) -> Vec<Fault> {
        let count = self.hosts.len();
        let mut faults = vec![
            Fault::LoseDatagrams,
            Fault::ReorderDatagrams,
            Fault::ChangeVoters,
        ];
        let kinds = [Fault::Crash, Fault::Pause, Fault::Isolate, Fault::Limp];
        faults.extend((0..count).flat_map(|at| kinds.map(|kind| kind(at))));
        faults.extend((0..count).filter(|_| count == SPARE).map(Fault::Replace));
        for code in 0..=u8::MAX {
            let rings = [0, 2, 4, 6].map(|shift| code >> shift & 3);
            // Equivalent numberings of one partition are skipped: a ring's number is at most one
            // more than all earlier numbers. And no ring may have two machines with the same node
            // id.
            let is_possible = (0..count).all(|at| {
                let is_twin = |other: usize| {
                    rings[other] == rings[at]
                        && self.hosts[other].machine.node == self.hosts[at].machine.node
                };
                rings[at] <= rings[..at].iter().max().map_or(0, |it| it + 1)
                    && !(0..at).any(is_twin)
            });
            let is_new = (0..count)
                .any(|at| self.ring_members(at, rings) != self.ring_members(at, self.rings));
            if is_possible && is_new && rings[count..].iter().all(|it| *it == 0) {
                faults.push(Fault::Partition(rings));
            }
        }
        faults
    }

    /// Returns the indexes of all machines in the same ring as the machine `at`, including `at`
    /// itself.
    fn ring_members(&self, at: usize, rings: [u8; 4]) -> Vec<usize> {
        (0..self.hosts.len())
            .filter(|other| rings[*other] == rings[at])
            .collect()
    }

    /// Injects a fault. Each application then issues a command and a read.
    pub(crate) fn apply(&mut self, fault: Fault) {
        for (to, datagram) in std::mem::take(&mut self.held).into_iter().rev() {
            let copies = [(self.now, datagram.clone()), (self.now, datagram)];
            Arc::make_mut(&mut self.hosts[to]).datagrams.extend(copies);
        }
        (self.fault, self.end) = (Some(fault), self.now + REACTION_TIME);
        match fault {
            Fault::Partition(rings) => {
                let changed = (0..self.hosts.len()).filter(|at| {
                    self.ring_members(*at, rings) != self.ring_members(*at, self.rings)
                });
                let changed = changed.collect();
                self.rings = rings;
                self.form_rings(changed);
            }
            Fault::Crash(at) => {
                self.boot(at);
                self.form_rings(self.ring_members(at, self.rings));
            }
            Fault::Replace(at) => {
                let changed = [self.ring_members(at, self.rings), vec![SPARE]].concat();
                self.add_host(self.hosts[at].machine.node, RATES[0]);
                // The old machine moves to ring 3, which is free because three machines only use
                // the numbers 0 to 2.
                (self.rings[SPARE], self.rings[at]) = (self.rings[at], 3);
                self.form_rings(changed);
            }
            Fault::ChangeVoters => {
                self.is_removed ^= true;
                let change = if self.is_removed {
                    PeerChange::Remove(REMOVED_VOTER)
                } else {
                    PeerChange::Add(REMOVED_VOTER, String::new())
                };
                let host = Arc::make_mut(&mut self.hosts[1]);
                if let Some(view) = host.coordinator.view() {
                    host.machine.change_peers(view, change);
                }
            }
            Fault::Pause(_)
            | Fault::Isolate(_)
            | Fault::Limp(_)
            | Fault::LoseDatagrams
            | Fault::ReorderDatagrams => {}
        }
        self.work();
    }

    /// Makes each application report that it is alive, and issue a command and a read.
    fn work(&mut self) {
        for host in self.hosts.iter_mut().map(Arc::make_mut) {
            host.machine.queue_input(ClusterInput::Alive(HANG_TIMEOUT));
            host.machine.work(&mut self.judge);
        }
    }

    /// Queues the new membership of all their groups for the machines with these indexes.
    fn form_rings(&mut self, places: Vec<usize>) {
        for at in places {
            let groups = self.hosts[at].groups.iter();
            let members = groups.map(|group| (group.clone(), self.members(at, group)));
            let members = members.collect();
            Arc::make_mut(&mut self.hosts[at]).deliveries = members;
        }
    }

    /// Returns the nodes in a group, within the ring of the machine at `at`.
    fn members(&self, at: usize, group: &GroupName) -> BTreeSet<u32> {
        let mates = self
            .ring_members(at, self.rings)
            .into_iter()
            .map(|it| &self.hosts[it]);
        mates
            .filter(|it| it.groups.contains(group))
            .map(|it| it.machine.node)
            .collect()
    }

    /// Returns true if the cluster has had its time to react to the last fault.
    pub(crate) fn is_settled(&self) -> bool {
        self.now >= self.end || self.judge.violation.is_some()
    }

    /// Gives the next machine that has work a turn, or else advances the clock. Returns false once
    /// the cluster has settled.
    pub(crate) fn step(&mut self) -> bool {
        let count = self.hosts.len();
        let running = (0..count).map(|it| (self.next + it) % count);
        let mut running = running.filter(|at| self.fault != Some(Fault::Pause(*at)));
        if let Some(at) = running
            .clone()
            .find(|at| self.hosts[*at].has_work(self.now))
        {
            self.next = at + 1;
            self.turn(at);
        } else {
            let deadlines = running.by_ref().filter_map(|at| self.hosts[at].deadline());
            self.now = deadlines.fold(self.end, Duration::min);
        }
        !self.is_settled()
    }

    /// Lets a machine finish the work on its disk, and handle all that has arrived. What it sends
    /// and saves waits for later turns.
    fn turn(&mut self, at: usize) {
        let (now, host) = (self.now, Arc::make_mut(&mut self.hosts[at]));
        let local = host.local(now);
        host.machine.run_disk(host.machine.disk_jobs());
        host.machine.run_program(&mut self.judge);
        let coordinator = &mut host.coordinator;
        while let Some(input) = host.machine.take_input() {
            coordinator
                .handle_input(local, input)
                .expect("each replica is opened once");
        }
        for (group, members) in host.deliveries.drain(..) {
            coordinator.on_members(local, &group, members);
        }
        host.datagrams.retain(|(arrival, datagram)| {
            if *arrival <= now {
                coordinator.on_datagram(local, datagram);
            }
            *arrival > now
        });
        coordinator.on_timeout(local);
        let (mut datagrams, mut requests, rate) = (Vec::new(), Vec::new(), host.rate);
        while let Some(output) = coordinator.poll_output(local) {
            match output {
                Output::Transmit { to, bytes } => datagrams.push((to, bytes)),
                output => host.machine.on_output(
                    now,
                    output,
                    |until| until * 1000 / rate,
                    &mut self.judge,
                ),
            }
        }
        while let Some(request) = coordinator.next_ring_request() {
            requests.push(request.clone());
            coordinator.ring_request_taken();
        }
        coordinator.check();
        for (to, bytes) in datagrams {
            self.transmit(at, to, bytes);
        }
        for request in requests {
            self.change_group(at, request);
        }
    }

    /// Sends a datagram from the machine with the index `from` to the node with the id `to`,
    /// subject to the current fault.
    fn transmit(&mut self, from: usize, to: u32, bytes: Bytes) {
        let mut mates = self.ring_members(from, self.rings).into_iter();
        let Some(at) = mates.find(|at| self.hosts[*at].machine.node == to) else {
            return;
        };
        let delay = match self.fault {
            Some(Fault::LoseDatagrams) => return,
            Some(Fault::Isolate(cut)) if cut == from || cut == at => return,
            Some(Fault::ReorderDatagrams) => return self.held.push((at, bytes)),
            Some(Fault::Limp(slow)) if slow == at => LIMP_DELAY,
            _ => Duration::ZERO,
        };
        let host = Arc::make_mut(&mut self.hosts[at]);
        host.datagrams.push_back((self.now + delay, bytes));
    }

    /// Tells all members of a group in the ring of the machine `from` that this machine has joined
    /// or left the group.
    fn change_group(&mut self, from: usize, request: RingRequest) {
        let (RingRequest::Join(group) | RingRequest::Leave(group)) = request;
        let host = Arc::make_mut(&mut self.hosts[from]);
        if !host.groups.remove(&group) {
            host.groups.insert(group.clone());
        }
        let change = (group.clone(), self.members(from, &group));
        for at in self.ring_members(from, self.rings) {
            if self.hosts[at].groups.contains(&group) {
                Arc::make_mut(&mut self.hosts[at])
                    .deliveries
                    .push_back(change.clone());
            }
        }
    }

    /// Returns true if another machine has become the sequencer while the first machine is slow or
    /// isolated, but still in the ring.
    pub(crate) fn has_replaced_sick_sequencer(&self) -> bool {
        let (Some(Fault::Limp(0) | Fault::Isolate(0)), true) = (self.fault, self.boots == 3) else {
            return false;
        };
        let status = self.hosts[1].coordinator.status(LEDGER);
        self.rings == [0; 4] && status.is_some_and(|it| it.serves && it.sequencer != Some(1.into()))
    }

    /// Returns true if a command of the spare machine has been acknowledged.
    pub(crate) fn has_spare_written(&self) -> bool {
        self.hosts
            .get(SPARE)
            .is_some_and(|it| it.machine.writes(LEDGER) > 0)
    }
}
