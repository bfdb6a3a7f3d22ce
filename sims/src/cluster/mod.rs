//! A cluster for scenarios, driven by a few verbs that are applied as they are called.

mod resources;

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use ringwright_node::ring::{Configuration, PhaseName};
use ringwright_node::{Event, Instant, NodeId};
use ringwright_totem::wire::Kind;

use crate::check::{self, Violation};
use crate::history::{Incarnation, MessageId, RecordKind};
use crate::narrate::{Detail, story};
use crate::script::{Link, Script, Store, Verb};
use crate::settings::Settings;
use crate::step::Step;
use crate::world::World;

/// The group that every node's process 1 joins when it starts.
const GROUP: &str = "all";
/// Time limit for every wait, in virtual time.
const TIME_LIMIT: Duration = Duration::from_mins(2);
/// Polling interval while waiting, in virtual time.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Nodes 1 to n, each with process 1 in one group. A failed expectation panics with the story so far. On drop, all of the world's
/// [`SAFETY`](crate::check::SAFETY) properties must hold. Inside [`seeds`](crate::seeds()), a failure also prints the line that replays it.
#[derive(Debug)]
pub struct Cluster<W: World = Step> {
    world: W,
    settings: Settings,
    /// The verbs that are applied as time passes, in order.
    pending: VecDeque<(Instant, Verb)>,
    /// The caller has requested the verdict.
    is_checked: bool,
}

impl Cluster {
    /// Creates a cluster of `nodes` nodes on the fast engine, all just started.
    #[must_use]
    pub fn new(nodes: u32) -> Self {
        Self::started(Settings::new(nodes, 7))
    }

    /// Creates a cluster on the fast engine, with all nodes just started.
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
    pub fn node(&self, node: u32) -> &ringwright_node::Node {
        self.world.node(NodeId(node)).expect("the node is running")
    }

    /// Lets a program such as Pacemaker begin or cease to follow the membership on a node.
    pub fn set_followed(&mut self, node: u32, is_followed: bool) -> &mut Self {
        self.world.set_followed(NodeId(node), is_followed);
        self
    }

    /// Suspends a machine for `time`, as a hypervisor does: it hears nothing, and its clock stands still. Ends all cuts.
    pub fn suspend(&mut self, node: u32, time: Duration) -> &mut Self {
        self.freeze(node).isolate(&[node]).pass(time);
        self.world.set_clock_back(NodeId(node), time);
        self.heal().resume(node)
    }
}

impl<W: World> Cluster<W> {
    /// Creates a cluster with no node running.
    #[must_use]
    pub fn not_started(settings: Settings) -> Self {
        Self::over(W::new(&settings), settings)
    }

    /// Creates a cluster with no node running in this world, which must have the same settings.
    #[must_use]
    pub fn over(world: W, settings: Settings) -> Self {
        Self {
            world,
            settings,
            pending: VecDeque::new(),
            is_checked: false,
        }
    }

    /// The underlying world.
    #[must_use]
    pub fn world(&self) -> &W {
        &self.world
    }

    /// Applies any verb now.
    pub fn apply(&mut self, verb: &Verb) -> &mut Self {
        self.world.apply(verb);
        self
    }

    /// Applies a script as time passes, in place of the rest of an earlier script. Its times count from now.
    pub fn play(&mut self, script: Script) -> &mut Self {
        let now = self.now();
        let from_now = |(at, verb): (Instant, Verb)| (now + at.since(Instant::ZERO), verb);
        self.pending = script.into_iter().map(from_now).collect();
        self
    }

    /// Handles the world's next event, or the script's next verb. Returns false if there is neither until `end`.
    fn step(&mut self, end: Instant) -> bool {
        let due = self.pending.front().map_or(end, |(at, _)| end.min(*at));
        if self.world.step(due) {
            return true;
        }
        let next = self.pending.pop_front_if(|(at, _)| *at <= end);
        next.inspect(|(_, verb)| self.world.apply(verb)).is_some()
    }

    /// The cluster's settings.
    #[must_use]
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Starts a node and its process 1, which joins the group.
    pub fn start(&mut self, node: u32, store: Store) -> &mut Self {
        let (node, pid, group) = (NodeId(node), 1, GROUP.to_owned());
        self.apply(&Verb::Start { node, store })
            .apply(&Verb::Join { node, pid, group })
    }

    /// Kills a node's process.
    pub fn crash(&mut self, node: u32) -> &mut Self {
        self.apply(&Verb::Crash(NodeId(node)))
    }

    /// Makes a node leave gracefully.
    pub fn leave(&mut self, node: u32) -> &mut Self {
        self.apply(&Verb::Leave(NodeId(node)))
    }

    /// Pauses a node's process for `time`.
    pub fn pause(&mut self, node: u32, time: Duration) -> &mut Self {
        self.apply(&Verb::Pause(NodeId(node))).pass(time);
        self.apply(&Verb::Resume(NodeId(node)))
    }

    /// Pauses a node's process until [`Self::resume`].
    pub fn freeze(&mut self, node: u32) -> &mut Self {
        self.apply(&Verb::Pause(NodeId(node)))
    }

    /// Resumes a node's process.
    pub fn resume(&mut self, node: u32) -> &mut Self {
        self.apply(&Verb::Resume(NodeId(node)))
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
        self.apply(&Verb::Link { from, to, link })
    }

    /// Makes the network perfect again.
    pub fn heal(&mut self) -> &mut Self {
        self.apply(&Verb::Heal)
    }

    /// Drops the next `count` datagrams of a kind sent to a node.
    pub fn drop_next(&mut self, to: u32, kind: Kind, count: u32) -> &mut Self {
        let to = NodeId(to);
        self.apply(&Verb::DropNext { to, kind, count })
    }

    /// Delivers a datagram that no node sent.
    pub fn inject(&mut self, to: u32, bytes: Bytes) -> &mut Self {
        self.apply(&Verb::Inject {
            to: NodeId(to),
            bytes,
        })
    }

    /// Sends a message of `len` bytes from a node's process 1.
    ///
    /// # Panics
    /// Panics if the node refuses it.
    pub fn multicast(&mut self, node: u32, len: usize) -> MessageId {
        let before = self.world.history().sent.len();
        let (node, pid, group) = (NodeId(node), 1, GROUP.to_owned());
        self.apply(&Verb::Send {
            node,
            pid,
            group,
            len,
        });
        let after = self.world.history().sent.len();
        self.expect(after == before + 1, &format!("{node:?} accepts a message"));
        MessageId(u32::try_from(before).expect("few messages"))
    }

    /// Advances the time.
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

    /// Runs until these nodes are in one ring, operational and synchronised. Returns the time it took, to the millisecond.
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
        self.until("a settled cluster", |world| {
            check::settled::check(world, &settings).is_ok()
                && check::settled::has_spread(world.history())
        })
    }

    /// Runs until a condition holds. Returns the time it took, to the millisecond.
    ///
    /// # Panics
    /// Panics with the story so far if the condition doesn't hold within two minutes.
    pub fn until(&mut self, what: &str, holds: impl Fn(&W) -> bool) -> Duration {
        let from = self.now();
        while !holds(&self.world) {
            self.expect(self.now().since(from) < TIME_LIMIT, what);
            self.pass(POLL_INTERVAL);
        }
        self.now().since(from)
    }

    /// Runs until a condition holds, but no longer than `time`. Returns true if it holds.
    pub fn within(&mut self, time: Duration, holds: impl Fn(&W) -> bool) -> bool {
        let end = self.now() + time;
        while !holds(&self.world) {
            if !self.step(end) {
                return holds(&self.world);
            }
        }
        true
    }

    /// Checks the [`SAFETY`](check::SAFETY) properties, and returns the first violation instead of panicking with it on
    /// drop.
    pub fn verdict(&mut self) -> Result<(), Violation> {
        self.is_checked = true;
        check::safety(self.world.history(), &self.settings)
    }

    /// Returns the messages that a node delivered in its current or last life, in order.
    #[must_use]
    pub fn delivered(&self, node: u32) -> Vec<MessageId> {
        let own = self.of_last_life(node);
        own.filter_map(|kind| match kind {
            RecordKind::Delivered { message, .. } => *message,
            _ => None,
        })
        .collect()
    }

    /// Returns the rings that a node installed in its current or last life, in order.
    #[must_use]
    pub fn rings(&self, node: u32) -> Vec<Configuration> {
        let own = self.of_last_life(node);
        own.filter_map(|kind| match kind {
            RecordKind::Event(Event::Regular(ring)) => Some(ring.clone()),
            _ => None,
        })
        .collect()
    }

    /// Returns true if a node emitted a matching event in its current or last life.
    #[must_use]
    pub fn emitted(&self, node: u32, is_it: impl Fn(&Event) -> bool) -> bool {
        self.of_last_life(node)
            .any(|kind| matches!(kind, RecordKind::Event(event) if is_it(event)))
    }

    /// Returns true if a node considers itself quorate.
    #[must_use]
    pub fn is_quorate(&self, node: u32) -> bool {
        let status = self.world.status(NodeId(node));
        status.is_some_and(|status| status.quorate)
    }

    fn of_last_life(&self, node: u32) -> impl Iterator<Item = &RecordKind> {
        let records = &self.world.history().records;
        let of_node = records.iter().map(|record| record.life);
        let last: Option<Incarnation> = of_node.filter(|life| life.node == NodeId(node)).max();
        records
            .iter()
            .filter(move |record| Some(record.life) == last)
            .map(|record| &record.kind)
    }

    fn expect(&self, holds: bool, what: &str) {
        assert!(
            holds,
            "{}\ndid not happen: {what} (seed {})",
            story(self.world.history(), Detail::Phases),
            self.settings.seed
        );
    }
}

impl<W: World> Drop for Cluster<W> {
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
