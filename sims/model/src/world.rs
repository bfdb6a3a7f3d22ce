//! Three machines and a replacement, each with the real [`Coordinator`], on a model of the ring.
//!
//! The ring only tells each machine who is in its groups. Datagrams reach the machines of the same partition, unless a fault says
//! otherwise. Nothing takes time: the clock only moves on when no machine has anything to do, which leaves a lease the least room.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ringwright_node::GroupName;
use ringwright_node::coordination::registry::Command;
use ringwright_node::coordination::{ClusterInput, Coordinator, Output, RingRequest};
use ringwright_sims::coordination::{HANG_TIMEOUT, Judge, LEADER, LEDGER, Machine};

/// The time that a cluster gets to react to a fault. It is enough for a lease to end, and the next leader to begin.
const REACTION_TIME: Duration = Duration::from_millis(500);
/// The delay of a machine that limps. It is longer than a read lease, and makes the others choose another sequencer.
const LIMP: Duration = Duration::from_millis(60);
/// The rates of a slow and a fast clock, in thousandths of the true rate. Leases allow for a difference of 3 %.
const RATES: [u32; 2] = [985, 1015];
/// The place of the machine that replaces another.
const SPARE: usize = 3;
/// The voter that an operator removes, and adds again.
const LEAVER: u32 = 3;

/// Something that happens to the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Fault {
    /// The machines form rings: those with the same number share a ring. A machine that is alone may as well be off.
    Partition([u8; 4]),
    /// This machine loses its power and all unsaved work, and boots again.
    Crash(usize),
    /// This machine stands still until the next fault. Its clock goes on, and it stays in its ring.
    Pause(usize),
    /// The spare machine boots with an empty disk, and takes this machine's node id and its place in its ring. The old machine goes on
    /// alone, and a later partition may bring it back.
    Replace(usize),
    /// This machine is cut off until the next fault, and no ring notices.
    Isolate(usize),
    /// The datagrams to this machine take [`LIMP`] until the next fault.
    Limp(usize),
    /// All datagrams are lost until the next fault.
    LoseDatagrams,
    /// All datagrams wait until the next fault, and then arrive twice, in reverse order.
    ReorderDatagrams,
    /// An operator removes a voter, or adds it again.
    ChangeVoters,
}

#[derive(Clone, Debug, Hash)]
struct Host {
    machine: Machine,
    coordinator: Coordinator,
    /// Its clock's rate, in thousandths.
    rate: u32,
    /// The groups that it has joined.
    groups: BTreeSet<GroupName>,
    /// The changes of groups that the ring has for it, each with the new members.
    deliveries: VecDeque<(GroupName, BTreeSet<u32>)>,
    /// The datagrams on their way here, with the times at which they arrive.
    datagrams: VecDeque<(Duration, Bytes)>,
}

impl Host {
    /// Converts the world's time to this machine's.
    fn local(&self, time: Duration) -> Duration {
        time * self.rate / 1000
    }

    /// Returns the first time of the world at which this machine's clock has reached `local`.
    fn global(&self, local: Duration) -> Duration {
        local * 1000 / self.rate + Duration::from_nanos(2)
    }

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
    /// The machines that run: three, or four after a replacement. States share those that haven't changed.
    hosts: Vec<Arc<Host>>,
    /// The ring of each machine.
    rings: [u8; 4],
    /// The datagrams that are held back, with their receivers.
    held: Vec<(usize, Bytes)>,
    /// The last fault. Some kinds last until the next fault.
    fault: Option<Fault>,
    /// True while the operator wants [`LEAVER`] removed.
    is_removed: bool,
    /// The true time.
    now: Duration,
    /// When the cluster has had its time to react to the last fault.
    end: Duration,
    /// The machine whose turn is next.
    next: usize,
    /// The number of processes that were started.
    boots: u64,
    /// Checks what the programs see.
    pub(crate) judge: Judge,
}

fn peers() -> BTreeSet<u32> {
    [1, 2, 3].into()
}

impl World {
    /// Returns a cluster that has a leader and acknowledged commands. The machine at place `slow` and the spare have slow clocks.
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
        self.hosts.push(Arc::new(Host {
            machine: Machine::new(number, node),
            coordinator: Coordinator::new(node),
            rate,
            groups: BTreeSet::new(),
            deliveries: VecDeque::new(),
            datagrams: VecDeque::new(),
        }));
        self.boot(self.hosts.len() - 1);
    }

    /// Starts a new process on a machine. A retired disk refuses to start.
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
            host.machine.offer(LEADER, 1);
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
            // Each partition has one numbering, and no ring has two machines with the same node id.
            let is_possible = (0..count).all(|at| {
                let is_twin = |other: usize| {
                    rings[other] == rings[at]
                        && self.hosts[other].machine.node == self.hosts[at].machine.node
                };
                rings[at] <= rings[..at].iter().max().map_or(0, |it| it + 1)
                    && !(0..at).any(is_twin)
            });
            let is_new = (0..count).any(|at| self.mates(at, rings) != self.mates(at, self.rings));
            if is_possible && is_new && rings[count..].iter().all(|it| *it == 0) {
                faults.push(Fault::Partition(rings));
            }
        }
        faults
    }

    /// Returns the places of the machines that share a ring with the machine at `at`, that one included.
    fn mates(&self, at: usize, rings: [u8; 4]) -> Vec<usize> {
        (0..self.hosts.len())
            .filter(|other| rings[*other] == rings[at])
            .collect()
    }

    /// Lets a fault happen. Each program then issues a command and a read.
    pub(crate) fn apply(&mut self, fault: Fault) {
        for (to, datagram) in std::mem::take(&mut self.held).into_iter().rev() {
            let copies = [(self.now, datagram.clone()), (self.now, datagram)];
            Arc::make_mut(&mut self.hosts[to]).datagrams.extend(copies);
        }
        (self.fault, self.end) = (Some(fault), self.now + REACTION_TIME);
        match fault {
            Fault::Partition(rings) => {
                let changed = (0..self.hosts.len())
                    .filter(|at| self.mates(*at, rings) != self.mates(*at, self.rings));
                let changed = changed.collect();
                self.rings = rings;
                self.form_rings(changed);
            }
            Fault::Crash(at) => {
                self.boot(at);
                self.form_rings(self.mates(at, self.rings));
            }
            Fault::Replace(at) => {
                let changed = [self.mates(at, self.rings), vec![SPARE]].concat();
                self.add_host(self.hosts[at].machine.node, RATES[0]);
                // Three machines have no ring with this number.
                (self.rings[SPARE], self.rings[at]) = (self.rings[at], 3);
                self.form_rings(changed);
            }
            Fault::ChangeVoters => {
                self.is_removed ^= true;
                let command = if self.is_removed {
                    Command::RemovePeer(LEAVER)
                } else {
                    Command::AddPeer(LEAVER, String::new())
                };
                Arc::make_mut(&mut self.hosts[1]).machine.operate(&command);
            }
            Fault::Pause(_)
            | Fault::Isolate(_)
            | Fault::Limp(_)
            | Fault::LoseDatagrams
            | Fault::ReorderDatagrams => {}
        }
        self.work();
    }

    fn work(&mut self) {
        for host in self.hosts.iter_mut().map(Arc::make_mut) {
            host.machine.tell(ClusterInput::Alive(HANG_TIMEOUT));
            host.machine.work(&mut self.judge);
        }
    }

    /// Gives the machines at these places the new rings that they are in.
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
            .mates(at, self.rings)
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

    /// Gives the next machine that has work a turn, or else moves the clock on. Returns false once the cluster is settled.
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

    /// Lets a machine finish the work on its disk, and handle all that has arrived. What it sends and saves waits for later turns.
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

    fn transmit(&mut self, from: usize, to: u32, bytes: Bytes) {
        let mut mates = self.mates(from, self.rings).into_iter();
        let Some(at) = mates.find(|at| self.hosts[*at].machine.node == to) else {
            return;
        };
        let delay = match self.fault {
            Some(Fault::LoseDatagrams) => return,
            Some(Fault::Isolate(cut)) if cut == from || cut == at => return,
            Some(Fault::ReorderDatagrams) => return self.held.push((at, bytes)),
            Some(Fault::Limp(slow)) if slow == at => LIMP,
            _ => Duration::ZERO,
        };
        let host = Arc::make_mut(&mut self.hosts[at]);
        host.datagrams.push_back((self.now + delay, bytes));
    }

    /// Tells the machines of a ring that one of them has joined or left a group.
    fn change_group(&mut self, from: usize, request: RingRequest) {
        let (RingRequest::Join(group) | RingRequest::Leave(group)) = request;
        let host = Arc::make_mut(&mut self.hosts[from]);
        if !host.groups.remove(&group) {
            host.groups.insert(group.clone());
        }
        let change = (group.clone(), self.members(from, &group));
        for at in self.mates(from, self.rings) {
            if self.hosts[at].groups.contains(&group) {
                Arc::make_mut(&mut self.hosts[at])
                    .deliveries
                    .push_back(change.clone());
            }
        }
    }

    /// Returns true if another machine has taken over the commands from one that limps or that the ring doesn't know to be gone.
    pub(crate) fn has_replaced_sick_sequencer(&self) -> bool {
        let (Some(Fault::Limp(0) | Fault::Isolate(0)), true) = (self.fault, self.boots == 3) else {
            return false;
        };
        let status = self.hosts[1].coordinator.status(LEDGER);
        self.rings == [0; 4] && status.is_some_and(|it| it.serves && it.sequencer != Some(1))
    }

    /// Returns true if the replacement has had a command acknowledged.
    pub(crate) fn has_spare_written(&self) -> bool {
        self.hosts
            .get(SPARE)
            .is_some_and(|it| it.machine.writes(LEDGER) > 0)
    }
}
