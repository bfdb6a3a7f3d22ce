//! Processes with their disks and their network, in simulated time.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use ringwright_node::{
    Config, DiagnosticKind, Event, Input, InputError, Instant, Node, NodeId, Outcome, Output,
    PeerChange, PeerChangeError, Placement, Resource, Ring, StartError, Task, TaskId, Transmit,
    group,
};

/// The latency of a datagram, and the least time of a write.
pub(crate) const STEP: Duration = Duration::from_millis(1);

/// Returns a node's address on link 0 or 1.
pub(crate) fn address_on(link: u8, id: u32) -> SocketAddr {
    ([10, link, 0, u8::try_from(id).unwrap()], 7400).into()
}

pub(crate) fn address(id: u32) -> SocketAddr {
    address_on(0, id)
}

/// Returns the settings of a node that lists these nodes, and declares nothing.
pub(crate) fn listing(me: u32, ids: impl IntoIterator<Item = u32>) -> Config {
    Config::new(me, ids.into_iter().map(|id| (id, address(id)))).key([7; 32])
}

/// Returns the settings of a node that lists nodes 1 to `count`, and declares `worker`.
pub(crate) fn config(me: u32, count: u32) -> Config {
    let config = listing(me, 1..=count).group("chat");
    config.resource(Resource::leased("worker"))
}

/// A process with a node.
pub(crate) struct Process {
    pub(crate) node: Node,
    /// The end of each resource's lease, on the cluster's clock.
    leases: BTreeMap<String, Duration>,
    /// The resources between a start and the end of a stop.
    pub(crate) started: BTreeSet<String>,
    /// The write in progress: the time of its end, and its bytes.
    writing: Option<(Duration, Vec<u8>)>,
    /// The tasks in progress, each with the time of its end.
    tasks: Vec<(Duration, TaskId, Task, Outcome)>,
    /// The lengths of the messages so far.
    pub(crate) messages: Vec<usize>,
    /// The number of members in each membership of the group so far.
    pub(crate) group_sizes: Vec<usize>,
    pub(crate) rings: Vec<Ring>,
    pub(crate) placement: Placement,
    pub(crate) diagnostics: Vec<DiagnosticKind>,
}

/// Each step checks that no resource may act on two nodes.
#[derive(Default)]
pub(crate) struct Cluster {
    pub(crate) now: Duration,
    pub(crate) processes: BTreeMap<u32, Process>,
    pub(crate) disks: BTreeMap<u32, Vec<u8>>,
    /// Datagrams with their senders.
    network: Vec<(u32, Transmit)>,
    /// The nodes that are cut off. They still reach each other.
    pub(crate) cut: BTreeSet<u32>,
    /// The links that carry nothing.
    pub(crate) dead_links: BTreeSet<u8>,
    /// The nodes whose disks complete no write.
    pub(crate) stuck_disks: BTreeSet<u32>,
    /// How long a write takes.
    pub(crate) write_time: Duration,
    /// The nodes whose programs answer no task.
    pub(crate) hanging: BTreeSet<u32>,
    /// The nodes on which each start fails at its timeout.
    pub(crate) sick: BTreeSet<u32>,
    /// How long a stop takes.
    pub(crate) stop_time: Duration,
    /// True if each stop fails.
    pub(crate) cannot_stop: bool,
    /// True if fencing fails. Otherwise it ends its target's process.
    pub(crate) cannot_fence: bool,
    /// The targets of all requests for fencing.
    pub(crate) fenced: Vec<u32>,
    /// Each start so far, with its node.
    pub(crate) starts: Vec<(String, u32)>,
    /// The last token of each resource; `None` if tokens may fall.
    pub(crate) tokens: Option<BTreeMap<String, u64>>,
    /// The last answer to a change of the peers.
    pub(crate) answer: Option<Result<(), PeerChangeError>>,
    /// The last node that has left.
    pub(crate) left: Option<Node>,
}

impl Cluster {
    /// Starts these nodes, and waits until they have met, and all resources run.
    #[track_caller]
    pub(crate) fn of(ids: impl IntoIterator<Item = u32>, config: impl Fn(u32) -> Config) -> Self {
        let mut cluster = Self {
            tokens: Some(BTreeMap::new()),
            ..Self::default()
        };
        ids.into_iter().for_each(|me| cluster.run(me, &config(me)));
        cluster.until_whole();
        // The failure detector first tests whether its peers answer pings.
        cluster.pass(3);
        cluster
    }

    pub(crate) fn of_three() -> Self {
        Self::of(1..=3, |me| config(me, 3))
    }

    /// Starts or restarts one of three nodes.
    pub(crate) fn start(&mut self, me: u32) {
        self.run(me, &config(me, 3));
    }

    #[track_caller]
    pub(crate) fn run(&mut self, me: u32, config: &Config) {
        self.try_run(me, config).unwrap();
    }

    pub(crate) fn try_run(&mut self, me: u32, config: &Config) -> Result<(), StartError> {
        let mut seed = [0; 32];
        seed[..16].copy_from_slice(&(self.now.as_nanos() + u128::from(me)).to_le_bytes());
        let stored = self.disks.get(&me).map(Vec::as_slice);
        let process = Process {
            node: Node::new(config, stored, seed, Instant::ZERO + self.now, self.now)?,
            leases: BTreeMap::new(),
            started: BTreeSet::new(),
            writing: None,
            tasks: Vec::new(),
            messages: Vec::new(),
            group_sizes: Vec::new(),
            rings: Vec::new(),
            placement: Placement::default(),
            diagnostics: Vec::new(),
        };
        self.processes.insert(me, process);
        self.carry_out(me);
        Ok(())
    }

    pub(crate) fn kill(&mut self, me: u32) {
        self.processes.remove(&me);
    }

    /// Shuts a node down, and waits until it has left.
    #[track_caller]
    pub(crate) fn stop(&mut self, me: u32) {
        self.input(me, Input::Shutdown).unwrap();
        self.until(|it| !it.processes.contains_key(&me));
        // The node's last datagrams are still on their way.
        self.watch(STEP * 50, |_| false);
    }

    pub(crate) fn input(&mut self, me: u32, input: Input<'_>) -> Result<(), InputError> {
        let process = self.processes.get_mut(&me).unwrap();
        let result = process.node.handle_input(Instant::ZERO + self.now, input);
        self.carry_out(me);
        result
    }

    /// Asks a node for a change of the peers, and waits for its answer.
    #[track_caller]
    pub(crate) fn change(&mut self, me: u32, change: PeerChange) -> Result<(), PeerChangeError> {
        self.answer = None;
        match self.input(me, Input::ChangePeers(change)) {
            Err(InputError::PeerChange(why)) => return Err(why),
            result => result.unwrap(),
        }
        self.until(|it| it.answer.is_some());
        self.answer.take().unwrap()
    }

    /// Returns the ids in a node's list.
    pub(crate) fn peers(&self, me: u32) -> Vec<u32> {
        let list = self.processes[&me].node.peers().unwrap();
        list.peers.keys().map(|id| id.0).collect()
    }

    pub(crate) fn is_quorate(&self, me: u32) -> bool {
        self.processes[&me].node.members().is_quorate
    }

    /// Returns the node on which `worker` may act.
    pub(crate) fn holder(&self) -> Option<u32> {
        self.holder_of("worker")
    }

    pub(crate) fn holder_of(&self, resource: &str) -> Option<u32> {
        let may_act = |process: &Process| process.leases.get(resource) > Some(&self.now);
        let mut holders = self
            .processes
            .iter()
            .filter(|(_, process)| may_act(process));
        let holder = holders.next().map(|(id, _)| *id);
        let second = holders.next().map(|(id, _)| id);
        assert_eq!(second, None, "{holder:?} has {resource} at {:?}", self.now);
        holder
    }

    /// Returns the node on which a resource has finished its start, and may act.
    pub(crate) fn server_of(&self, resource: &str) -> Option<u32> {
        let holder = self.holder_of(resource)?;
        let runs = self.processes[&holder].placement.node_of(resource) == Some(NodeId(holder));
        runs.then_some(holder)
    }

    /// Returns the time of the next step, in which something happens.
    fn next_time(&self) -> Duration {
        let next_of = |(id, process): (&u32, &Process)| {
            let write = process.writing.iter().map(|(end, _)| *end);
            let write = write.filter(|_| !self.stuck_disks.contains(id));
            let timer = process
                .node
                .poll_timeout()
                .map(|at| at.since(Instant::ZERO));
            let ends = process
                .leases
                .values()
                .copied()
                .filter(|end| *end > self.now);
            let tasks = process.tasks.iter().map(|task| task.0);
            let all = timer.into_iter().chain(ends).chain(tasks);
            all.chain(write).min()
        };
        let next = self.processes.iter().filter_map(next_of).min();
        let next = next.filter(|_| self.network.is_empty()).unwrap_or_default();
        next.max(self.now + STEP)
    }

    /// Lets time pass until something happens, but not beyond `limit`.
    fn step(&mut self, limit: Duration) {
        self.now = self.next_time().min(limit);
        let mut arrived = std::mem::take(&mut self.network);
        arrived.retain(|(_, datagram)| !self.dead_links.contains(&datagram.link));
        for me in self.processes.keys().copied().collect::<Vec<_>>() {
            for (
                sender,
                Transmit {
                    to, bytes, link, ..
                },
            ) in &arrived
            {
                let is_cut = self.cut.contains(sender) != self.cut.contains(&me);
                if *to == address_on(*link, me) && !is_cut && self.processes.contains_key(&me) {
                    let (link, from) = (*link, address_on(*link, *sender));
                    let bytes = &mut bytes.to_vec();
                    self.input(me, Input::Datagram { link, from, bytes })
                        .unwrap();
                }
            }
            self.finish_work(me);
        }
        let leases = self
            .processes
            .values()
            .flat_map(|process| process.leases.keys());
        leases.for_each(|resource| _ = self.holder_of(resource));
    }

    /// Ends a node's write and its due tasks, and fires its timer.
    fn finish_work(&mut self, me: u32) {
        let now = self.now;
        if let Some(process) = self.processes.get_mut(&me)
            && !self.stuck_disks.contains(&me)
            && let Some((_, bytes)) = process.writing.take_if(|(end, _)| *end <= now)
        {
            self.disks.insert(me, bytes);
            self.input(me, Input::Stored).unwrap();
        }
        while let Some(process) = self.processes.get_mut(&me)
            && let Some(index) = process.tasks.iter().position(|task| task.0 <= now)
        {
            let (_, id, task, outcome) = process.tasks.remove(index);
            match task {
                Task::Stop { resource } => assert!(process.started.remove(&resource)),
                Task::Fence { node } if outcome == Outcome::Ok => self.kill(node.0),
                _ => {}
            }
            for result in [Ok(()), Err(InputError::NotAwaited)] {
                if self.processes.contains_key(&me) {
                    let outcome = outcome.clone();
                    assert_eq!(self.input(me, Input::Done { id, outcome }), result);
                }
            }
        }
        let timer = self
            .processes
            .get(&me)
            .and_then(|process| process.node.poll_timeout());
        if timer.is_some_and(|at| at <= Instant::ZERO + now) {
            self.input(me, Input::Timeout).unwrap();
        }
    }

    fn begin_task(&mut self, me: u32, id: TaskId, task: Task, timeout: Duration) {
        let process = self.processes.get_mut(&me).unwrap();
        let (mut time, mut outcome) = (Duration::ZERO, Outcome::Ok);
        match &task {
            Task::Start { resource, token } => {
                assert!(process.started.insert(resource.clone()), "{task:?}");
                assert!(process.leases[resource] > self.now);
                if let Some(tokens) = &mut self.tokens {
                    assert!(tokens.insert(resource.clone(), *token) < Some(*token));
                }
                self.starts.push((resource.clone(), me));
                if self.sick.contains(&me) {
                    (time, outcome) = (timeout, Outcome::Failed("it hangs".into()));
                }
            }
            Task::Stop { .. } if self.cannot_stop => {
                outcome = Outcome::Failed("it\nrefuses".into());
            }
            Task::Stop { .. } => time = self.stop_time,
            Task::Monitor { resource } if process.started.contains(resource) => {}
            Task::Monitor { .. } => outcome = Outcome::NotRunning,
            Task::Fence { node } => {
                self.fenced.push(node.0);
                if self.cannot_fence {
                    outcome = Outcome::Failed("the switch doesn't answer".into());
                }
            }
        }
        process.tasks.push((self.now + time, id, task, outcome));
    }

    fn carry_out(&mut self, me: u32) {
        while let Some(process) = self.processes.get_mut(&me)
            && let Some(output) = process.node.poll_output()
        {
            match output {
                Output::Transmit(datagram) => {
                    let bytes = &datagram.bytes;
                    assert!(
                        bytes.len() <= 1280 && !bytes.windows(6).any(|window| window == b"worker")
                    );
                    self.network.push((me, datagram));
                }
                Output::Store(bytes) => {
                    let write = (self.now + self.write_time, bytes);
                    assert_eq!(process.writing.replace(write), None);
                }
                Output::Lease { resource, until } => {
                    process.leases.insert(resource, until.since(Instant::ZERO));
                }
                Output::Run { .. } if self.hanging.contains(&me) => {}
                Output::Run { id, task, timeout } => self.begin_task(me, id, task, timeout),
                Output::Event(Event::Group(group::Event::Membership { members, .. })) => {
                    process.group_sizes.push(members.len());
                }
                Output::Event(Event::Group(group::Event::Message { payload, .. })) => {
                    process.messages.push(payload.len());
                }
                Output::Event(event) => {
                    println!("{:?} {me}: {event}", self.now);
                    match event {
                        Event::Ring(ring) => process.rings.push(ring),
                        Event::Placement(placement) => process.placement = placement,
                        Event::PeersChanged(answer) => self.answer = Some(answer),
                        Event::Diagnostic(diagnostic) => process.diagnostics.push(diagnostic.kind),
                        _ => {}
                    }
                }
                Output::Drain => {}
                Output::Ping(_) | Output::Unstable(_) => panic!("{output:?}"),
                Output::Left => {
                    let process = self.processes.remove(&me).unwrap();
                    assert!(process.leases.values().all(|end| *end <= self.now));
                    self.left = Some(process.node);
                }
            }
        }
    }

    /// Runs until the condition holds, and returns the simulated time that this took.
    #[track_caller]
    pub(crate) fn until(&mut self, holds: impl Fn(&Self) -> bool) -> Duration {
        let (start, limit) = (self.now, self.now + Duration::from_secs(70));
        while !holds(self) {
            assert!(self.now < limit);
            self.step(limit);
        }
        self.now.saturating_sub(start)
    }

    /// Runs until all processes are in one ring with quorum, and all resources run.
    #[track_caller]
    pub(crate) fn until_whole(&mut self) {
        self.until(|cluster| {
            cluster.processes.values().all(|process| {
                let (members, resources) = (process.node.members(), &process.placement.resources);
                members.is_quorate
                    && members.present.len() == cluster.processes.len()
                    && resources.values().all(Option::is_some)
                    && resources
                        .keys()
                        .all(|name| cluster.server_of(name).is_some())
            })
        });
    }

    pub(crate) fn pass(&mut self, seconds: u32) {
        self.watch(Duration::from_secs(seconds.into()), |_| false);
    }

    /// Lets time pass, and returns for how much of that time the condition has held.
    pub(crate) fn watch(&mut self, time: Duration, holds: impl Fn(&Self) -> bool) -> Duration {
        let (limit, mut sum) = (self.now + time, Duration::ZERO);
        while self.now < limit {
            let (has_held, before) = (holds(self), self.now);
            self.step(limit);
            sum += self.now.saturating_sub(before) * u32::from(has_held);
        }
        sum
    }

    /// Does something to the holder's node, and returns that node and the simulated time until
    /// another node runs the worker.
    #[track_caller]
    pub(crate) fn fail_over(&mut self, fault: impl FnOnce(&mut Self, u32)) -> (u32, Duration) {
        let old = self.holder().unwrap();
        fault(self, old);
        let time = self.until(|it| it.holder().is_some_and(|new| new != old));
        (old, time)
    }
}
