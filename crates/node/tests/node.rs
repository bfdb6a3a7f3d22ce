//! Clusters of nodes in memory, driven only through the public API.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use ringwright_node::{
    Config, Constraint, Event, Input, InputError, Instant, LeaveReason, Members, Node, NodeId,
    Outcome, Output, Quorum, Resource, Ring, Score, Task, Transmit, group,
};

/// The length of a step of the simulation, and the latency of a datagram.
const STEP: Duration = Duration::from_millis(1);

fn address(id: u32) -> SocketAddr {
    format!("10.0.0.{id}:7400").parse().unwrap()
}

fn config(me: u32, count: u32) -> Config {
    Config::new(me, (1..=count).map(|id| (id, address(id))))
        .key([7; 32])
        .group("chat")
        .resource(Resource::leased("worker"))
}

/// A process with a node and the resource `worker`.
struct Process {
    node: Node,
    /// The end of the worker's lease, on the cluster's clock.
    until: Duration,
    /// True between a start and a stop.
    is_started: bool,
    /// The bytes of the write in progress.
    writing: Option<Vec<u8>>,
    /// The lengths of the messages so far.
    messages: Vec<usize>,
    /// The number of members in each membership of the group so far.
    group_sizes: Vec<usize>,
    /// The rings so far.
    rings: Vec<Ring>,
}

/// Processes, their disks and their network. Each step checks that at most one worker may act.
#[derive(Default)]
struct Cluster {
    now: Duration,
    processes: BTreeMap<u32, Process>,
    disks: BTreeMap<u32, Vec<u8>>,
    /// Datagrams with their senders and destinations.
    network: Vec<(u32, SocketAddr, Vec<u8>)>,
    /// The nodes that are cut off.
    cut: BTreeSet<u32>,
    /// The nodes whose disks complete no write.
    stuck_disks: BTreeSet<u32>,
    /// The nodes whose programs answer no task.
    hanging: BTreeSet<u32>,
    /// The last token that a worker was started with.
    token: u64,
    /// The last node that has left.
    left: Option<Node>,
}

impl Cluster {
    fn of_three() -> Self {
        let mut cluster = Self::default();
        (1..=3).for_each(|me| cluster.start(me));
        cluster.until(|it| {
            it.holder().is_some()
                && it
                    .processes
                    .values()
                    .all(|it| it.node.members().present.len() == 3)
        });
        // The failure detector first tests whether its peers answer pings.
        cluster.pass(3);
        cluster
    }

    fn start(&mut self, me: u32) {
        self.start_among(me, 3);
    }

    /// Starts a node whose list has this many nodes.
    fn start_among(&mut self, me: u32, count: u32) {
        let mut seed = [0; 32];
        seed[..16].copy_from_slice(&(self.now.as_nanos() + u128::from(me)).to_le_bytes());
        let node = Node::new(
            &config(me, count),
            self.disks.get(&me).map(Vec::as_slice),
            seed,
            Instant::ZERO + self.now,
            self.now,
        )
        .unwrap();
        let process = Process {
            node,
            until: Duration::ZERO,
            is_started: false,
            writing: None,
            messages: Vec::new(),
            group_sizes: Vec::new(),
            rings: Vec::new(),
        };
        self.processes.insert(me, process);
    }

    fn input(&mut self, me: u32, input: Input<'_>) -> Result<(), InputError> {
        let process = self.processes.get_mut(&me).unwrap();
        process.node.handle_input(Instant::ZERO + self.now, input)
    }

    fn holder(&self) -> Option<u32> {
        let mut holders = self
            .processes
            .iter()
            .filter(|(_, it)| it.until > self.now)
            .map(|(id, _)| *id);
        holders
            .next()
            .inspect(|_| assert_eq!(holders.next(), None, "two holders at {:?}", self.now))
    }

    fn step(&mut self) {
        self.now += STEP;
        let mut arrived = std::mem::take(&mut self.network);
        for me in self.processes.keys().copied().collect::<Vec<_>>() {
            let own = address(me);
            for (from, to, bytes) in &mut arrived {
                if *to == own && !self.cut.contains(from) && !self.cut.contains(&me) {
                    self.input(
                        me,
                        Input::Datagram {
                            link: 0,
                            from: address(*from),
                            bytes,
                        },
                    )
                    .unwrap();
                }
            }
            let process = self.processes.get_mut(&me).unwrap();
            let is_due = process
                .node
                .poll_timeout()
                .is_some_and(|at| at <= Instant::ZERO + self.now);
            if let Some(bytes) = process.writing.take_if(|_| !self.stuck_disks.contains(&me)) {
                self.disks.insert(me, bytes);
                self.input(me, Input::Stored).unwrap();
            }
            if is_due {
                self.input(me, Input::Timeout).unwrap();
            }
            self.carry_out(me);
        }
        self.holder();
    }

    fn carry_out(&mut self, me: u32) {
        while let Some(process) = self.processes.get_mut(&me)
            && let Some(output) = process.node.poll_output()
        {
            match output {
                Output::Transmit(Transmit { to, bytes, .. }) => {
                    assert!(bytes.len() <= 1280 && !bytes.windows(6).any(|it| it == b"worker"));
                    self.network.push((me, to, bytes.into()));
                }
                Output::Store(bytes) => assert_eq!(process.writing.replace(bytes), None),
                Output::Lease { until, .. } => process.until = until.since(Instant::ZERO),
                Output::Run { .. } if self.hanging.contains(&me) => {}
                Output::Run { id, task, .. } => {
                    let was_started = std::mem::replace(
                        &mut process.is_started,
                        !matches!(task, Task::Stop { .. }),
                    );
                    assert_eq!(was_started, !matches!(task, Task::Start { .. }), "{task:?}");
                    if let Task::Start { token, .. } = task {
                        assert!(
                            std::mem::replace(&mut self.token, token) < token
                                && process.until > self.now
                        );
                    }
                    for result in [Ok(()), Err(InputError::NotAwaited)] {
                        assert_eq!(
                            self.input(
                                me,
                                Input::Done {
                                    id,
                                    outcome: Outcome::Ok
                                }
                            ),
                            result
                        );
                    }
                }
                Output::Event(Event::Group(group::Event::Membership { members, .. })) => {
                    process.group_sizes.push(members.len());
                }
                Output::Event(Event::Group(group::Event::Message { payload, .. })) => {
                    process.messages.push(payload.len());
                }
                Output::Event(Event::Ring(ring)) => process.rings.push(ring),
                Output::Event(event) => println!("{:?} {me}: {event}", self.now),
                Output::Drain => {}
                Output::Ping(_) | Output::Unstable(_) => panic!("{output:?}"),
                Output::Left => {
                    let process = self.processes.remove(&me).unwrap();
                    assert!(!process.is_started);
                    self.left = Some(process.node);
                }
            }
        }
    }

    /// Runs until the condition holds, and returns the simulated time that this took.
    #[track_caller]
    fn until(&mut self, holds: impl Fn(&Self) -> bool) -> Duration {
        let mut passed = Duration::ZERO;
        while !holds(self) {
            assert!(passed < Duration::from_mins(1));
            self.step();
            passed += STEP;
        }
        passed
    }

    fn pass(&mut self, seconds: u32) {
        (0..seconds * 1000).for_each(|_| self.step());
    }

    /// Does something to the holder's node, and returns that node and the simulated time until another node runs the worker.
    #[track_caller]
    fn fail_over(&mut self, fault: impl FnOnce(&mut Self, u32)) -> (u32, Duration) {
        let old = self.holder().unwrap();
        fault(self, old);
        (
            old,
            self.until(|it| it.holder().is_some_and(|new| new != old)),
        )
    }
}

#[test]
fn the_worker_moves_within_about_one_lease_after_a_cut_or_a_kill() {
    let mut cluster = Cluster::of_three();
    let (old, time) = cluster.fail_over(|it, old| _ = it.cut.insert(old));
    assert!(time < Duration::from_millis(600), "{time:?}");
    cluster.until(|it| !it.processes[&old].node.members().is_quorate);
    cluster.pass(1);
    let why = cluster.processes[&old].node.why("worker").unwrap();
    assert_eq!(
        why.summary,
        "worker runs on no node in sight: this node's partition has no quorum"
    );
    assert!(!cluster.processes[&old].is_started);
    cluster.cut.clear();
    cluster.pass(20);
    let (_, time) = cluster.fail_over(|it, old| _ = it.processes.remove(&old));
    assert!(time < Duration::from_millis(600), "{time:?}");
}

#[test]
fn standby_and_leaving_wait_for_no_lease() {
    let mut cluster = Cluster::of_three();
    for input in [Input::Standby(true), Input::Shutdown] {
        let (_, time) = cluster.fail_over(|it, old| it.input(old, input).unwrap());
        assert!(time < Duration::from_millis(200), "{time:?}");
    }
    cluster.until(|it| {
        it.processes.len() == 2
            && it
                .processes
                .values()
                .all(|it| it.node.members().present.len() == 2)
    });
}

#[test]
fn a_node_that_has_left_claims_nothing() {
    let mut cluster = Cluster::of_three();
    cluster.input(3, Input::Shutdown).unwrap();
    cluster.until(|it| it.left.is_some());
    let mut node = cluster.left.unwrap();
    assert_eq!(*node.members(), Members::default());
    assert_eq!(node.why("worker"), None);
    let standby = node.handle_input(Instant::ZERO + cluster.now, Input::Standby(true));
    assert_eq!(standby, Err(InputError::Leaving));
}

#[test]
fn the_worker_leaves_a_program_that_never_answers() {
    Cluster::of_three().fail_over(|it, old| _ = it.hanging.insert(old));
}

#[test]
fn tokens_rise_across_a_restart_of_all_nodes() {
    let mut cluster = Cluster::of_three();
    (1..=3).for_each(|me| cluster.start(me));
    cluster.until(|it| it.holder().is_some());
}

#[test]
fn a_stuck_disk_delays_a_start_but_no_failover() {
    let mut cluster = Cluster::of_three();
    cluster.stuck_disks.extend(1..=3);
    let (old, _) = cluster.fail_over(|it, old| _ = it.processes.remove(&old));
    cluster.start(old);
    cluster.pass(5);
    assert_eq!(
        cluster.processes[&old].rings,
        [],
        "a ring precedes its stored sequence"
    );
    cluster.stuck_disks.clear();
    cluster.until(|it| it.processes[&old].node.members().is_quorate);
}

#[test]
fn messages_have_one_order_and_mistakes_are_refused() {
    let mut cluster = Cluster::of_three();
    let long = vec![0; (1 << 20) + 1];
    assert_eq!(
        cluster.input(1, Input::Multicast(&long)),
        Err(InputError::TooLong(long.len()))
    );
    assert_eq!(cluster.input(1, Input::Stored), Err(InputError::NotAwaited));
    assert_eq!(
        cluster
            .processes
            .get_mut(&1)
            .unwrap()
            .node
            .handle_input(Instant::ZERO + STEP, Input::Shutdown),
        Err(InputError::TimeWentBack)
    );
    for (me, len) in [(1, 100_000), (2, 0), (3, 5), (1, 6)] {
        cluster.input(me, Input::Multicast(&long[..len])).unwrap();
    }
    cluster.until(|it| it.processes.values().all(|it| it.messages.len() == 4));
    assert!(
        cluster
            .processes
            .values()
            .all(|it| it.messages == cluster.processes[&1].messages)
    );
}

#[test]
#[expect(clippy::too_many_lines, reason = "a table of cases")]
fn an_invalid_declaration_is_refused_by_name() {
    let three = || config(1, 3).resource(Resource::leased("ip"));
    let with = |constraint| {
        let config = three()
            .constraint(Constraint::order("ip", "worker"))
            .constraint(Constraint::colocation("worker", "ip", Score::INFINITY));
        config.constraint(constraint)
    };
    for (config, start) in [
        (
            with(Constraint::order("ip", "db")),
            r#"constraint order("ip", "db"): there is no resource "db""#,
        ),
        (
            with(Constraint::order("worker", "ip")),
            r#"constraint order("worker", "ip"): it forms a cycle"#,
        ),
        (
            with(Constraint::order("ip", "ip")),
            r#"constraint order("ip", "ip"): it names the same"#,
        ),
        (
            with(Constraint::location("ip", 4, Score(1))),
            r#"constraint location("ip", 4, 1): node 4 isn't"#,
        ),
        (
            with(Constraint::location("ip", 1, Score(i32::MIN))),
            r#"constraint location("ip", 1, -2147483648): a score"#,
        ),
        (
            with(Constraint::colocation("worker", "ip", -Score::INFINITY)),
            r#"constraint colocation("worker", "ip", -INFINITY): there already"#,
        ),
        (
            three().resource(Resource::leased("ip")),
            r#"resource "ip": it is declared twice"#,
        ),
        (
            three().resource(Resource::leased("a b")),
            r#"resource "a b": a name has"#,
        ),
        (
            three().resource(Resource::leased("a").timeout(Duration::MAX)),
            r#"resource "a": its `monitor_interval` and `timeout`"#,
        ),
        (
            three().resource(Resource::unleased("db")),
            r#"resource "db": it could run twice"#,
        ),
        (config(1, 2), "two nodes can't tell a dead peer from a cut"),
        (
            config(1, 2).quorum(Quorum::two_node_with_fencing()),
            "`Quorum::two_node_with_fencing` needs `fencing`",
        ),
        (
            config(1, 2).quorum(Quorum::tie_breaker(3)),
            "the tie breaker, node 3, isn't",
        ),
        (
            three().quorum(Quorum::tie_breaker(1)),
            "a tie breaker needs an even number",
        ),
        (
            three().quorum(Quorum::two_node_accepting_two_holders()),
            "`two_node` needs exactly two peers",
        ),
        (three().key("short"), "the key has 5 bytes"),
        (config(4, 3), "this is node 4"),
    ] {
        let error = Node::new(&config, None, [0; 32], Instant::ZERO, Duration::ZERO)
            .map(drop)
            .unwrap_err()
            .to_string();
        assert!(error.starts_with(start), "{error}");
    }
}

#[test]
fn a_clock_may_jump_by_centuries_but_not_overflow() {
    let mut cluster = Cluster::of_three();
    let node = &mut cluster.processes.get_mut(&1).unwrap().node;
    assert_eq!(
        node.handle_input(Instant::MAX, Input::Timeout),
        Err(InputError::TimeTooLarge)
    );
    assert_eq!(
        node.handle_input(
            Instant::ZERO + Duration::from_hours(499 * 365 * 24),
            Input::Timeout
        ),
        Ok(())
    );
}

#[test]
fn a_node_that_restarts_at_once_is_seen_to_leave_and_to_join() {
    let mut cluster = Cluster::of_three();
    let before = cluster.processes[&3].group_sizes.len();
    cluster.disks.remove(&1);
    cluster.start(1);
    cluster.pass(3);
    assert_eq!(cluster.processes[&3].group_sizes[before..], [2, 3]);
}

/// The first write has the sequence numbers of the node's first rings.
#[test]
fn a_node_without_stored_state_reuses_no_ring_ids() {
    let first_write = |seed| {
        let mut node = Node::new(
            &config(1, 3),
            None,
            [seed; 32],
            Instant::ZERO,
            Duration::ZERO,
        )
        .unwrap();
        let stored = std::iter::from_fn(|| node.poll_output()).find_map(|output| match output {
            Output::Store(bytes) => Some(bytes),
            _ => None,
        });
        u64::from_le_bytes(stored.unwrap()[16..24].try_into().unwrap())
    };
    assert!(first_write(1).abs_diff(first_write(2)) > 10_000);
}

#[test]
fn a_restarted_node_counts_its_own_list() {
    let mut cluster = Cluster::of_three();
    // Of two running nodes, the last step leaves either two of five or two of three.
    for (counts, is_quorate) in [([4, 5], false), ([4, 3], true)] {
        for count in counts {
            for me in 1..=3 {
                cluster.start_among(me, count);
                cluster.pass(3);
            }
        }
        cluster.cut.insert(3);
        cluster.pass(10);
        assert_eq!(cluster.processes[&1].node.members().is_quorate, is_quorate);
        assert_eq!(cluster.holder().is_some(), is_quorate);
        cluster.cut.clear();
        cluster.pass(10);
    }
}

#[test]
fn each_ring_has_one_id_and_says_why_a_node_has_left() {
    let faults: [(fn(&mut Cluster), _); 3] = [
        (
            |it| it.input(3, Input::Shutdown).unwrap(),
            LeaveReason::Shutdown,
        ),
        (|it| it.start(3), LeaveReason::Restarted),
        (|it| _ = it.cut.insert(3), LeaveReason::Silent),
    ];
    for (fault, reason) in faults {
        let mut cluster = Cluster::of_three();
        let before = [1, 2].map(|me| cluster.processes[&me].rings.len());
        fault(&mut cluster);
        cluster.pass(3);
        let [one, two] = [1, 2].map(|me| &cluster.processes[&me].rings[before[me as usize - 1]]);
        assert_eq!(one, two);
        assert_eq!(one.left, [(NodeId(3), reason)].into());
        assert!(one.id.seq > cluster.processes[&1].rings[before[0] - 1].id.seq);
    }
}
