//! Converts the journals of one or more nodes to a timeline, so that a real incident can be drawn
//! like a simulated one.
//!
//! Each recorded node gets a lane. The lanes are aligned by the hosts' wall clocks.

use std::collections::BTreeMap;
use std::path::PathBuf;

use ringwright_node::unstable::{Effect, Request, Stack};
use ringwright_runtime::journal::{HostEvent, Start};
use ringwright_step::script::Store;
use ringwright_step::timeline::Fault;
use ringwright_step::{Incarnation, Record, RecordKind, Timeline};
use ringwright_totem::ring::{self, Configuration, PhaseName};
use ringwright_totem::{Event, Input, Instant, NodeId, Output, QuorumCall};

use super::event::list;
use super::input::describe_configuration;
use super::replay::{ReplayEvent, ReplayStep, replay};
use super::story::host_words;

/// Clock of the host, in nanoseconds since 1970.
type WallClock = u64;

/// The combined data of several journals.
#[derive(Debug)]
pub struct RecordedCluster {
    /// Clock time at the start of the timeline.
    pub from: WallClock,
    /// The complete timeline.
    pub timeline: Timeline,
}

/// Replays journals and combines their data; returns `None` if they are empty.
///
/// Different host clocks shift the lanes; a clock that was set back is held until it catches up.
pub fn timeline(files: &[PathBuf]) -> Option<RecordedCluster> {
    let mut builder = TimelineBuilder::default();
    replay(files, |step| builder.add(&step));
    builder.finish()
}

/// What has been collected about one node.
#[derive(Debug, Default)]
struct NodeRecords {
    /// Its name in the nodelist; may be empty.
    name: String,
    /// The number of times that it was started or resumed from a snapshot.
    runs: u32,
    /// True if its latest run has no recorded end yet.
    is_running: bool,
    /// Time of the last record.
    last: WallClock,
    /// Its events, each with the time and the number of the run.
    records: Vec<(WallClock, u32, RecordKind)>,
}

/// Collects the steps of a replay for a timeline.
#[derive(Debug, Default)]
struct TimelineBuilder {
    /// The events of each node.
    nodes: BTreeMap<NodeId, NodeRecords>,
    /// The node whose part is being read, once known.
    current: Option<NodeId>,
    /// Host events that were recorded before the part revealed its node.
    early: Vec<(WallClock, HostEvent)>,
    /// The events to show as flags above the lanes: time, node and text.
    flags: Vec<(WallClock, NodeId, String)>,
}

impl TimelineBuilder {
    fn add(&mut self, step: &ReplayStep<'_>) {
        match (&step.event, step.node) {
            (ReplayEvent::Part { continues, .. }, _) if !continues => self.current = None,
            (ReplayEvent::Start(start), _) => self.current = Some(start.config.me()),
            (ReplayEvent::Resumed, Some(node)) => self.current = Some(node.config().me()),
            (ReplayEvent::Host(event), _) if self.current.is_none() => {
                self.early.push((step.wall, (*event).clone()));
            }
            _ => {}
        }
        let Some(me) = self.current else { return };
        for (wall, event) in std::mem::take(&mut self.early) {
            self.host(me, wall, &event);
        }
        let wall = step.wall.max(self.records_mut(me).last);
        match &step.event {
            ReplayEvent::Start(start) => self.start(me, wall, start),
            ReplayEvent::Resumed => self.resume(me, wall, step.node),
            ReplayEvent::Output(Effect::Ring(Output::Event(event))) => {
                self.push_record(me, wall, RecordKind::Event(event.clone()));
            }
            ReplayEvent::Host(event) => self.host(me, wall, event),
            ReplayEvent::Input(Request::Ring(Input::Quorum(call)))
                if !matches!(call, QuorumCall::Device(_)) =>
            {
                self.flag(me, wall, format!("an operator's call: {call:?}"));
            }
            ReplayEvent::Input(Request::Ring(Input::Reconfigure(config))) => {
                self.flag(me, wall, describe_configuration(config));
            }
            ReplayEvent::End(why) => {
                self.push_record(me, wall, RecordKind::Left);
                self.records_mut(me).is_running = false;
                self.flag(me, wall, format!("ends: {why}"));
            }
            _ => {}
        }
        self.records_mut(me).last = wall;
    }

    fn records_mut(&mut self, me: NodeId) -> &mut NodeRecords {
        self.nodes.entry(me).or_default()
    }

    fn push_record(&mut self, me: NodeId, wall: WallClock, what: RecordKind) {
        let node_records = self.records_mut(me);
        node_records.records.push((wall, node_records.runs, what));
    }

    fn flag(&mut self, me: NodeId, wall: WallClock, text: String) {
        self.flags.push((wall, me, text));
    }

    /// Starts a new run. If the previous one has no recorded end, the node was killed after its
    /// last record.
    fn begin(&mut self, me: NodeId, wall: WallClock, store: Store) {
        if self.records_mut(me).is_running {
            let last = self.records_mut(me).last;
            self.push_record(me, last, RecordKind::Crashed);
        }
        let node_records = self.records_mut(me);
        node_records.runs += 1;
        node_records.is_running = true;
        self.push_record(me, wall, RecordKind::Started(store));
    }

    fn start(&mut self, me: NodeId, wall: WallClock, start: &Start) {
        let entry = start.config.nodes().iter().find(|node| node.id == me);
        let name = entry.map(|node| node.name.clone()).unwrap_or_default();
        self.records_mut(me).name = name;
        self.begin(me, wall, Store::Kept);
        self.flag(me, wall, "starts".into());
    }

    /// Continues in the middle of a run, as if the node had just reached its current state.
    fn resume(&mut self, me: NodeId, wall: WallClock, node: Option<&Stack>) {
        let Some(node) = node else { return };
        // The node was not killed: a part of its journal is missing.
        if std::mem::take(&mut self.records_mut(me).is_running) {
            let last = self.records_mut(me).last;
            self.push_record(me, last, RecordKind::Left);
        }
        let config = node.config();
        let entry = config.nodes().iter().find(|entry| entry.id == config.me());
        self.records_mut(me).name = entry.map(|entry| entry.name.clone()).unwrap_or_default();
        self.begin(me, wall, Store::Kept);
        for event in current_state(node) {
            self.push_record(me, wall, RecordKind::Event(event));
        }
        self.flag(me, wall, "resumes from a snapshot".into());
    }

    fn host(&mut self, me: NodeId, wall: WallClock, event: &HostEvent) {
        match event {
            HostEvent::AddressAwaited => self.push_record(me, wall, RecordKind::Waits),
            HostEvent::AddressGone => self.push_record(me, wall, RecordKind::Unbound),
            HostEvent::Bound => return,
            // Normal while the node is not running.
            HostEvent::AddressBack if !self.records_mut(me).is_running => return,
            _ => {}
        }
        self.flag(me, wall, host_words(event));
    }

    fn finish(self) -> Option<RecordedCluster> {
        let all = self
            .nodes
            .values()
            .flat_map(|node_records| &node_records.records);
        let from = all.map(|(wall, ..)| *wall).min()?;
        let at = |wall: WallClock| Instant::from_nanos(wall.saturating_sub(from));
        let until = self
            .nodes
            .values()
            .map(|node_records| at(node_records.last))
            .max()?;
        let is_one = self.nodes.len() == 1;
        let name_of = |node: NodeId| match self.nodes.get(&node) {
            Some(node_records) if !node_records.name.is_empty() => node_records.name.clone(),
            _ => format!("node {node}"),
        };
        let mut faults: Vec<Fault> = self
            .flags
            .iter()
            .map(|(wall, node, text)| Fault {
                at: at(*wall).as_nanos() / 1000,
                command: if is_one {
                    text.clone()
                } else {
                    format!("{}: {text}", name_of(*node))
                },
                no_effect: false,
            })
            .collect();
        faults.sort_by_key(|fault| fault.at);
        let lanes: Vec<(NodeId, String, Vec<Record>)> = self
            .nodes
            .iter()
            .map(|(&node, node_records)| {
                let record = |(wall, number, what): &(WallClock, u32, RecordKind)| Record {
                    at: at(*wall),
                    incarnation: Incarnation {
                        node,
                        number: *number,
                    },
                    kind: what.clone(),
                };
                (
                    node,
                    name_of(node),
                    node_records.records.iter().map(record).collect(),
                )
            })
            .collect();
        Some(RecordedCluster {
            from,
            timeline: Timeline::of_records(&lanes, faults, until),
        })
    }
}

/// Returns the events that lead to a node's current state.
fn current_state(node: &Stack) -> Vec<Event> {
    let (ring, ring_id) = (node.engine().ring(), node.ring_id());
    let members = ring.members().to_vec();
    let mut events = Vec::new();
    if !members.is_empty() {
        let (joined, left) = (Vec::new(), Vec::new());
        events.push(Event::Regular(Configuration {
            ring_id,
            members: members.clone(),
            joined,
            left,
        }));
        events.push(Event::Quorum {
            quorate: node.is_quorate(),
            members,
            ring_id,
        });
        if node.engine().is_synchronised() {
            events.push(Event::Synchronised(ring_id));
        }
    }
    events.push(Event::Ring(match ring.phase() {
        PhaseName::Operational => ring::Event::Operational(ring_id),
        PhaseName::Recovery => ring::Event::Recovery(ring_id),
        PhaseName::Commit => ring::Event::Commit(ring_id),
        PhaseName::Gather => ring::Event::Gather(ring::GatherReason::InterfaceUp),
    }));
    events
}

/// Returns the page's description of a recorded cluster.
pub fn description(recorded: &RecordedCluster) -> String {
    let lanes = &recorded.timeline.lanes;
    let nodes: Vec<NodeId> = lanes.iter().map(|lane| NodeId(lane.node)).collect();
    let whose = if nodes.len() == 1 { "node" } else { "nodes" };
    format!("Replay of {whose} {}", list(&nodes))
}
