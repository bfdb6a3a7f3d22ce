//! [`ScriptedCluster`], the interface for hand-written simulation tests.
//!
//! A test calls methods such as `crash`, `cut` and `until_one_ring`. Each applies a script command
//! to the engine at once, or advances virtual time.

mod resources;

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use ringwright_totem::ring::{Configuration, PhaseName};
use ringwright_totem::wire::Kind;
use ringwright_totem::{Event, Instant, NodeId};

use crate::check::{self, Violation};
use crate::history::{Incarnation, MessageId, RecordKind};
use crate::narrate::{Detail, story};
use crate::script::{Link, QdeviceChange, Script, ScriptCommand, Store};
use crate::settings::Settings;
use crate::step::Step;
use crate::step::hosted::TICK;
use crate::world::World;

/// The group that every node's process 1 joins when it starts.
const GROUP: &str = "all";
/// Time limit for every wait, in virtual time.
const TIME_LIMIT: Duration = Duration::from_mins(2);
/// Polling interval while waiting, in virtual time.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// A simulated cluster that a test controls step by step. Its nodes have the ids 1 to n, and each
/// runs a client process 1 in a common group.
///
/// If a wait times out, the cluster panics with all events so far. When it is dropped, it checks
/// all [`SAFETY`](crate::check::SAFETY) properties. Inside `ringwright_sims::seeds`, a failure also
/// prints the command line that replays it.
#[derive(Debug)]
pub struct ScriptedCluster {
    /// The simulation engine.
    world: Step,
    /// The settings from which the engine was created.
    settings: Settings,
    /// The rest of the script given to [`Self::play`], with absolute times.
    pending: VecDeque<(Instant, ScriptCommand)>,
    /// True once the caller has run [`Self::verdict`], so that dropping the cluster doesn't check
    /// again.
    is_checked: bool,
}

impl ScriptedCluster {
    /// Creates a cluster of `nodes` nodes, all just started.
    #[must_use]
    pub fn new(nodes: u32) -> Self {
        Self::started(Settings::new(nodes, 7))
    }

    /// Creates a cluster with all nodes just started.
    #[must_use]
    pub fn started(settings: Settings) -> Self {
        let mut cluster = Self::not_started(settings);
        for node in cluster.settings.ids() {
            cluster.start(node.0, Store::Lost);
        }
        cluster
    }

    /// Returns a running node for inspection.
    ///
    /// # Panics
    /// Panics if the node isn't running.
    #[must_use]
    pub fn node(&self, node: u32) -> &ringwright_node::unstable::Stack {
        self.world.node(NodeId(node)).expect("the node is running")
    }

    /// Tells a node whether it has a client, such as Pacemaker, that needs conservative failure
    /// detection timeouts.
    pub fn set_followed(&mut self, node: u32, is_followed: bool) -> &mut Self {
        self.world.set_followed(NodeId(node), is_followed);
        self
    }

    /// Suspends a machine for `time`, as a hypervisor does: it receives nothing, and its clock
    /// stops. Afterwards all network faults are healed.
    pub fn suspend(&mut self, node: u32, time: Duration) -> &mut Self {
        self.freeze(node).isolate(&[node]).pass(time);
        self.world.set_clock_back(NodeId(node), time);
        self.heal().resume(node)
    }

    /// Creates a cluster with no node running.
    #[must_use]
    pub fn not_started(settings: Settings) -> Self {
        Self::over(Step::new(&settings), settings)
    }

    /// Creates a cluster with no node running in this world, which must have the same settings.
    #[must_use]
    pub fn over(world: Step, settings: Settings) -> Self {
        Self {
            world,
            settings,
            pending: VecDeque::new(),
            is_checked: false,
        }
    }

    /// The underlying world.
    #[must_use]
    pub fn world(&self) -> &Step {
        &self.world
    }

    /// Applies any command now.
    pub fn apply(&mut self, command: &ScriptCommand) -> &mut Self {
        self.world.apply(command);
        self
    }

    /// Applies a script as time passes, in place of the rest of an earlier script. Its times count
    /// from now.
    pub fn play(&mut self, script: Script) -> &mut Self {
        let now = self.now();
        let from_now =
            |(at, command): (Instant, ScriptCommand)| (now + at.since(Instant::ZERO), command);
        self.pending = script.into_iter().map(from_now).collect();
        self
    }

    /// Handles the world's next event, or the script's next command. Returns false if there is
    /// neither until `end`.
    fn step(&mut self, end: Instant) -> bool {
        let due = self.pending.front().map_or(end, |(at, _)| end.min(*at));
        if self.world.step(due) {
            return true;
        }
        let next = self.pending.pop_front_if(|(at, _)| *at <= end);
        next.inspect(|(_, command)| self.world.apply(command))
            .is_some()
    }

    /// The cluster's settings.
    #[must_use]
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Starts a node and its process 1, which joins the group.
    pub fn start(&mut self, node: u32, store: Store) -> &mut Self {
        let (node, pid, group) = (NodeId(node), 1, GROUP.to_owned());
        self.apply(&ScriptCommand::Start { node, store })
            .apply(&ScriptCommand::Join { node, pid, group })
    }

    /// Kills a node's process.
    pub fn crash(&mut self, node: u32) -> &mut Self {
        self.apply(&ScriptCommand::Crash(NodeId(node)))
    }

    /// Makes a node leave gracefully.
    pub fn leave(&mut self, node: u32) -> &mut Self {
        self.apply(&ScriptCommand::Leave(NodeId(node)))
    }

    /// Pauses a node's process for `time`.
    pub fn pause(&mut self, node: u32, time: Duration) -> &mut Self {
        self.apply(&ScriptCommand::Pause(NodeId(node))).pass(time);
        self.apply(&ScriptCommand::Resume(NodeId(node)))
    }

    /// Pauses a node's process until [`Self::resume`].
    pub fn freeze(&mut self, node: u32) -> &mut Self {
        self.apply(&ScriptCommand::Pause(NodeId(node)))
    }

    /// Resumes a node's process.
    pub fn resume(&mut self, node: u32) -> &mut Self {
        self.apply(&ScriptCommand::Resume(NodeId(node)))
    }

    /// Drops all datagrams from the nodes `from` to the nodes `to`.
    pub fn cut_one_way(&mut self, from: &[u32], to: &[u32]) -> &mut Self {
        let link = Link {
            cut: true,
            ..Link::default()
        };
        self.link(from, to, link)
    }

    /// Drops all datagrams between two sides, in both directions.
    pub fn cut(&mut self, one: &[u32], other: &[u32]) -> &mut Self {
        self.cut_one_way(one, other).cut_one_way(other, one)
    }

    /// Drops all datagrams between these nodes and all others.
    pub fn isolate(&mut self, nodes: &[u32]) -> &mut Self {
        let all = self.settings.ids().into_iter().map(|node| node.0);
        let others: Vec<u32> = all.filter(|node| !nodes.contains(node)).collect();
        self.cut(nodes, &others)
    }

    /// Sets the link properties from each of `from` to each of `to`.
    pub fn link(&mut self, from: &[u32], to: &[u32], link: Link) -> &mut Self {
        let (from, to) = (ids(from), ids(to));
        self.apply(&ScriptCommand::Link { from, to, link })
    }

    /// Makes the network perfect again.
    pub fn heal(&mut self) -> &mut Self {
        self.apply(&ScriptCommand::Heal)
    }

    /// Changes a machine's `corosync-qdevice`, or its link to the server.
    pub fn qdevice(&mut self, node: u32, change: QdeviceChange) -> &mut Self {
        let node = NodeId(node);
        self.apply(&ScriptCommand::Qdevice { node, change })
    }

    /// Starts the quorum device's server if `runs`, and otherwise kills it.
    pub fn qnetd(&mut self, runs: bool) -> &mut Self {
        self.apply(&ScriptCommand::Qnetd { runs })
    }

    /// Drops the next `count` datagrams of a kind sent to a node.
    pub fn drop_next(&mut self, to: u32, kind: Kind, count: u32) -> &mut Self {
        let to = NodeId(to);
        self.apply(&ScriptCommand::DropNext { to, kind, count })
    }

    /// Delivers a datagram that no node sent.
    pub fn inject(&mut self, to: u32, bytes: Bytes) -> &mut Self {
        self.apply(&ScriptCommand::Inject {
            to: NodeId(to),
            bytes,
        });
        self.await_loops()
    }

    /// Sends a message of `len` bytes from a node's process 1.
    ///
    /// # Panics
    /// Panics if the node refuses it.
    pub fn multicast(&mut self, node: u32, len: usize) -> MessageId {
        let before = self.world.history().sent.len();
        let (node, pid, group) = (NodeId(node), 1, GROUP.to_owned());
        self.apply(&ScriptCommand::Send {
            node,
            pid,
            group,
            len,
        });
        let after = self.world.history().sent.len();
        self.expect(after == before + 1, &format!("{node:?} accepts a message"));
        MessageId(u32::try_from(before).expect("few messages"))
    }

    /// Runs the simulation for this much virtual time.
    pub fn pass(&mut self, time: Duration) -> &mut Self {
        let until = self.now() + time;
        while self.step(until) {}
        self
    }

    /// The current virtual time.
    #[must_use]
    pub fn now(&self) -> Instant {
        self.world.now()
    }

    /// Runs until these nodes are in one ring, operational and synchronised. Returns the time it
    /// took, to the millisecond.
    pub fn until_ring_of(&mut self, nodes: &[u32]) -> Duration {
        let members = ids(nodes);
        self.until(&format!("a ring of {nodes:?}"), |world| {
            members.iter().all(|&node| {
                world.status(node).is_some_and(|status| {
                    status.phase == PhaseName::Operational
                        && status.synchronised
                        && status.members == members
                })
            })
        })
    }

    /// Runs until all nodes of the cluster are in one ring.
    pub fn until_one_ring(&mut self) -> Duration {
        let all: Vec<u32> = (1..=self.settings.nodes).collect();
        self.until_ring_of(&all)
    }

    /// Runs until the world has settled, with everything delivered; see [`check::settled`].
    pub fn until_settled(&mut self) -> Duration {
        let settings = self.settings.clone();
        self.await_loops().until("a settled cluster", |world| {
            check::settled::check(world, &settings).is_ok()
                && check::settled::is_delivered_everywhere(world.history())
        })
    }

    /// Runs until a condition holds. Returns the time it took, to the millisecond.
    ///
    /// # Panics
    /// Panics with the story so far if the condition doesn't hold within two minutes.
    pub fn until(&mut self, what: &str, holds: impl Fn(&Step) -> bool) -> Duration {
        let from = self.now();
        self.await_nodes();
        while !holds(&self.world) {
            self.expect(self.now().since(from) < TIME_LIMIT, what);
            self.pass(POLL_INTERVAL);
        }
        self.now().since(from)
    }

    /// Lets event loops that have just started create their nodes, which a condition may inspect.
    fn await_nodes(&mut self) {
        let is_missing =
            |node| self.world.status(node).is_some() && self.world.node(node).is_none();
        if self.settings.ids().into_iter().any(is_missing) {
            self.await_loops();
        }
    }

    /// Gives event loops the time to notice the commands so far. A sans-IO node needs none.
    fn await_loops(&mut self) -> &mut Self {
        if self.world.has_event_loops() {
            self.pass(TICK * 2);
        }
        self
    }

    /// Returns how much longer `hops` datagrams in a row take on event loops, which run in ticks.
    #[must_use]
    pub fn tick_delay(&self, hops: u32) -> Duration {
        TICK * hops * u32::from(self.world.has_event_loops())
    }

    /// Runs until a condition holds, but no longer than `time`. Returns true if it holds.
    pub fn within(&mut self, time: Duration, holds: impl Fn(&Step) -> bool) -> bool {
        let end = self.now() + time;
        self.await_nodes();
        while !holds(&self.world) {
            if !self.step(end) {
                return holds(&self.world);
            }
        }
        true
    }

    /// Checks the [`SAFETY`](check::SAFETY) properties, and returns the first violation instead of
    /// panicking with it on drop.
    pub fn verdict(&mut self) -> Result<(), Violation> {
        self.is_checked = true;
        check::safety(self.world.history(), &self.settings)
    }

    /// Returns the messages that the latest incarnation of a node delivered, in order.
    #[must_use]
    pub fn delivered(&self, node: u32) -> Vec<MessageId> {
        let own = self.latest_records(node);
        own.filter_map(|kind| match kind {
            RecordKind::Delivered { message, .. } => *message,
            _ => None,
        })
        .collect()
    }

    /// Returns the rings that the latest incarnation of a node installed, in order.
    #[must_use]
    pub fn rings(&self, node: u32) -> Vec<Configuration> {
        let own = self.latest_records(node);
        own.filter_map(|kind| match kind {
            RecordKind::Event(Event::Regular(ring)) => Some(ring.clone()),
            _ => None,
        })
        .collect()
    }

    /// Returns true if the latest incarnation of a node emitted a matching event.
    #[must_use]
    pub fn emitted(&self, node: u32, is_it: impl Fn(&Event) -> bool) -> bool {
        self.latest_records(node)
            .any(|kind| matches!(kind, RecordKind::Event(event) if is_it(event)))
    }

    /// Returns true if a node considers itself quorate.
    #[must_use]
    pub fn is_quorate(&self, node: u32) -> bool {
        let status = self.world.status(NodeId(node));
        status.is_some_and(|status| status.quorate)
    }

    /// Returns the records of the latest incarnation of a node.
    fn latest_records(&self, node: u32) -> impl Iterator<Item = &RecordKind> {
        let records = &self.world.history().records;
        let of_node = records.iter().map(|record| record.incarnation);
        let last: Option<Incarnation> = of_node
            .filter(|incarnation| incarnation.node == NodeId(node))
            .max();
        records
            .iter()
            .filter(move |record| Some(record.incarnation) == last)
            .map(|record| &record.kind)
    }

    /// Panics with all events so far, unless `holds` is true.
    fn expect(&self, holds: bool, what: &str) {
        assert!(
            holds,
            "{}\ndid not happen: {what} (seed {})",
            story(self.world.history(), Detail::Phases),
            self.settings.seed
        );
    }
}

impl Drop for ScriptedCluster {
    fn drop(&mut self) {
        if self.is_checked || std::thread::panicking() {
            return;
        }
        if let Err(violation) = self.verdict() {
            let story = story(self.world.history(), Detail::Messages);
            panic!("{story}\nFAILED {violation} (seed {})", self.settings.seed);
        }
    }
}

fn ids(nodes: &[u32]) -> Vec<NodeId> {
    nodes.iter().copied().map(NodeId).collect()
}
