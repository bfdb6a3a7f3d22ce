//! Records what happens on the thread of a run: its timeline, its first failure, its work, and the
//! moments at which faults can aim.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ringwright_runtime::observer::{self, Observer, ResourceChange};
use tracing::Level;

use crate::operator::Operator;
use crate::resources::Resources;
use crate::system::System;
use crate::timeline::{Entry, Event, Item};

/// The most entries in a timeline. A longer timeline loses its older half.
const ENTRIES_MAX: usize = 400_000;

/// A kind of moment at which a fault can aim.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Trigger {
    /// The host has taken something over from another host.
    Failover,
    /// The host has sent a command of a replica.
    Command,
    /// The host has written to a TCP connection.
    Write,
    /// A leader or a resource's holder has written to a TCP connection that it has opened itself,
    /// as to its database.
    OwnersRequest,
    /// A task of the host waits at the fault point with this name.
    Point(String),
    /// The host is at a point in one of ringwright's own calls. The two texts describe the moment:
    /// the kind of call, and its place in the program or its subject.
    Call(&'static str, String),
}

impl Trigger {
    pub(crate) fn kind_of_call(&self) -> Option<&'static str> {
        match self {
            Self::Call(what, _) => Some(what),
            _ => None,
        }
    }
}

/// What the cluster has done in a run.
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(crate) struct Work {
    /// The hosts whose programs have tried to start a node.
    pub(crate) nodes: BTreeSet<Arc<str>>,
    /// True if a node has had quorum.
    had_quorum: bool,
    /// True if the program has opened a replica.
    has_replica: bool,
    /// True if a replica has been ready for commands.
    was_ready: bool,
    /// True if the program has sent a command.
    has_sent: bool,
    /// The number of commands that were answered.
    pub(crate) commands: usize,
    /// How often something has moved to another host since the first fault.
    pub(crate) failovers: usize,
    /// Where the resources run.
    pub(crate) resources: Resources,
    /// How often the power switch has switched a host off.
    pub(crate) power_cycles: usize,
    /// The conditions that the program has reached.
    pub(crate) reached: BTreeSet<String>,
}

impl Work {
    /// Returns why the cluster hasn't served; `None` if it has, or if there is no cluster.
    pub(crate) fn lack(&self) -> Option<&'static str> {
        if !self.nodes.is_empty() && !self.had_quorum {
            Some("no node has had quorum")
        } else if self.has_replica && !self.was_ready {
            Some("no replica has been ready")
        } else {
            (self.has_sent && self.commands == 0).then_some("no command has been applied")
        }
    }
}

/// The record of the current run.
#[derive(Debug, Default)]
pub(crate) struct Recorder {
    pub(crate) timeline: Vec<Entry>,
    /// The first panic or difference between replicas, with its time.
    pub(crate) failure: Option<(Duration, String)>,
    /// The last panic outside the hosts. It only counts if it ends the test.
    pub(crate) panic_of_test: Option<String>,
    pub(crate) work: Work,
    /// The changes of the list of nodes.
    pub(crate) operator: Operator,
    /// The host that has last won each item.
    pub(crate) owners: BTreeMap<Item, Arc<str>>,
    /// The triggers that the schedule hasn't taken yet, with their hosts.
    pub(crate) triggers: BTreeSet<(Trigger, Arc<str>)>,
    /// The fault points at which no fault is aimed now.
    pub(crate) ignored_points: BTreeSet<Trigger>,
    /// The length of a step while a fault may still aim at a point.
    pub(crate) aiming_tick: Option<Duration>,
    /// True once a fault has begun.
    pub(crate) has_faults: bool,
    /// True if the user has selected this run, so that panics are printed.
    pub(crate) is_replay: bool,
    /// The command that replays this run, until it has been printed.
    pub(crate) replay: Option<String>,
    /// The seed, if this run prints its logs. Repetitions print nothing.
    pub(crate) logged_seed: Option<u64>,
    /// The host that turmoil is running, by turmoil's `tracing` span.
    pub(crate) running: Option<Arc<str>>,
    /// True between turmoil's steps.
    pub(crate) is_between_steps: bool,
    /// The latest simulated time in microseconds, which the thread that enforces the time limit
    /// reads too.
    pub(crate) clock: Arc<AtomicU64>,
    /// What each node has last seen.
    pub(crate) members: BTreeMap<Arc<str>, Event>,
}

thread_local! {
    /// The recorder, on the thread of a run.
    static RECORDER: RefCell<Option<Recorder>> = const { RefCell::new(None) };
}

/// Runs `run`, and records what happens on this thread meanwhile.
pub(crate) fn record<T>(recorder: Recorder, run: impl FnOnce() -> T) -> (T, Recorder) {
    observer::install(&ThreadObserver);
    RECORDER.set(Some(recorder));
    (run(), RECORDER.take().expect("it was set"))
}

/// Calls `act` with this thread's recorder. Returns `None` outside a run.
pub(crate) fn with<T>(act: impl FnOnce(&mut Recorder) -> T) -> Option<T> {
    // The panic hook may come here while the recorder is borrowed, or while the thread ends.
    RECORDER
        .try_with(|cell| cell.try_borrow_mut().ok()?.as_mut().map(act))
        .ok()?
}

/// Adds an event of the search itself.
pub(crate) fn note(host: &str, event: Event) {
    with(|recorder| recorder.push(host.into(), event));
}

impl Recorder {
    pub(crate) fn set_time(&self, time: Duration) {
        self.clock.store(
            time.as_micros().try_into().unwrap_or(u64::MAX),
            Ordering::Relaxed,
        );
    }

    /// Returns the simulated time.
    pub(crate) fn now(&self) -> Duration {
        // While a host crashes, turmoil would mix in the real time.
        if !self.is_between_steps
            && let Some(time) = turmoil::sim_elapsed()
        {
            self.set_time(time);
        }
        self.last_time()
    }

    /// Returns the latest simulated time that is known, without asking turmoil.
    pub(crate) fn last_time(&self) -> Duration {
        Duration::from_micros(self.clock.load(Ordering::Relaxed))
    }

    /// Returns the name of the current host. A test with its own subscriber hides turmoil's spans,
    /// and only our hosts are known then.
    pub(crate) fn host(&self) -> Arc<str> {
        self.running
            .clone()
            .or_else(|| Some(System::current()?.name))
            .unwrap_or_default()
    }

    /// Returns true while tokio drops the tasks of a dead host. A real process would do nothing
    /// then, and tokio's order isn't fixed.
    pub(crate) fn is_dropping_tasks(&self) -> bool {
        // Without turmoil's spans, only `in_simulation` shows that the test drops its simulation.
        // It is also false inside turmoil's calls.
        let is_in_step =
            self.running.is_some() || !self.is_between_steps && turmoil::in_simulation();
        tokio::task::try_id().is_some() && !is_in_step
    }

    pub(crate) fn push(&mut self, host: Arc<str>, event: Event) {
        if self.timeline.len() == ENTRIES_MAX {
            self.timeline.drain(..ENTRIES_MAX / 2);
        }
        // The host's next process begins without members, so its first view is recorded even if it
        // equals the last one.
        if event == Event::ProcessEnded {
            self.members.remove(&host);
        }
        self.timeline.push(Entry {
            time: self.now(),
            host,
            event,
        });
    }

    pub(crate) fn on_panic(&mut self, text: &str) {
        if tokio::task::try_id().is_none() {
            self.panic_of_test = Some(format!("the test {text}"));
        } else if !self.is_dropping_tasks() {
            self.fail(format!("a task on {} {text}", self.host()));
        }
    }

    pub(crate) fn fail(&mut self, text: String) {
        let now = self.now();
        self.failure.get_or_insert((now, text));
    }

    /// Fails the run if a resource has run on two hosts. Call this between steps.
    pub(crate) fn check_resources(&mut self) {
        if self.failure.is_none() {
            self.failure = self.work.resources.find_two_holders();
        }
    }

    /// Notes that the current host is at a point, and returns how long its task has to wait there.
    fn on_point(&mut self, point: Trigger) -> Option<Duration> {
        if self.is_dropping_tasks() {
            return None;
        }
        let is_ignored = self.ignored_points.contains(&point);
        self.triggers.insert((point, self.host()));
        // A fault begins at the end of this step, and the task must not have been woken by then.
        Some(self.aiming_tick.filter(|_| !is_ignored)? + Duration::from_millis(1))
    }

    fn on_resource(&mut self, host: &Arc<str>, name: &str, change: ResourceChange<'_>) {
        let now = self.now();
        let has_moved = self.work.resources.on_change(now, host, name, change);
        self.work.failovers += usize::from(has_moved && self.has_faults);
        if matches!(change, ResourceChange::Stopping) {
            self.on_point(Trigger::Call("while it stops", name.into()));
        }
    }

    fn on_fencing(&mut self, host: Arc<str>, node: u32, result: Option<Result<(), &str>>) {
        let text = match result {
            None => format!("begins to fence node {node}"),
            Some(Ok(())) => format!("takes node {node} for fenced"),
            Some(Err(why)) => format!("fails to fence node {node}: {why}"),
        };
        self.push(host, Event::Fencing(text));
        if result.is_none() {
            self.on_point(Trigger::Call("while it fences", "a node".into()));
        }
    }

    fn on_event(&mut self, event: observer::Event<'_>) {
        use observer::Event as E;
        if self.is_dropping_tasks() {
            return;
        }
        let host = self.host();
        match event {
            E::NodeStarts if System::current().is_none() => {
                self.fail(format!("{host} starts a node, so add it with `trial.host` instead of `sim.host` or `sim.client`"));
            }
            E::NodeStarts => _ = self.work.nodes.insert(host),
            E::Members(members) => {
                self.work.had_quorum |= members.is_quorate;
                let event = Event::Members(
                    members.present.iter().map(|id| id.0).collect(),
                    members.is_quorate,
                );
                if self.members.insert(host.clone(), event.clone()).as_ref() != Some(&event) {
                    self.push(host, event);
                }
            }
            E::Ownership { group, key, token } => {
                let item = Item {
                    group: group.into(),
                    key: key.into(),
                };
                let last = token.and_then(|_| self.owners.insert(item.clone(), host.clone()));
                if last.is_some_and(|last| last != host) {
                    // A resource only counts once its start has succeeded.
                    self.work.failovers += usize::from(self.has_faults && !item.is_resource());
                    self.triggers.insert((Trigger::Failover, host.clone()));
                }
                self.push(host, Event::Ownership(item, token));
            }
            E::Resource(name, change) => self.on_resource(&host, name, change),
            E::Standby(true) => _ = self.work.resources.standby.insert(host),
            E::Standby(false) => _ = self.work.resources.standby.remove(&host),
            E::Fencing(node, result) => self.on_fencing(host, node, result),
            E::ReplicaOpened => self.work.has_replica = true,
            E::ReplicaReady => self.work.was_ready = true,
            E::CommandsSent => {
                self.work.has_sent = true;
                self.triggers.insert((Trigger::Command, host));
            }
            E::CommandsAnswered(count) => self.work.commands += count,
            E::ReplicasDiffer(text) => self.fail(format!("replicas differ\n{host}: {text}")),
            E::Reached(name) => {
                self.work.reached.insert(name.into());
                self.push(
                    host,
                    Event::Program(Level::DEBUG, format!("reached: {name}")),
                );
            }
        }
    }
}

/// Passes the nodes' events to this thread's recorder.
struct ThreadObserver;

impl Observer for ThreadObserver {
    fn on_event(&self, event: observer::Event<'_>) {
        with(|recorder| recorder.on_event(event));
    }

    fn on_fault_point(&self, name: &str) -> Option<Duration> {
        with(|recorder| recorder.on_point(Trigger::Point(name.into())))?
    }

    fn on_call(&self, what: &'static str, place: &dyn Display) -> Option<Duration> {
        with(|recorder| recorder.on_point(Trigger::Call(what, place.to_string())))?
    }
}
