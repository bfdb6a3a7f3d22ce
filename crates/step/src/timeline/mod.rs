//! A summary of a run that can be drawn, serialized and compared with expectations.
//!
//! A [`Timeline`] is built from a [`History`]. It has one lane per node, which shows the state,
//! members and quorum that `corosync-quorumtool` would report there over time. It also lists the
//! faults and the lost datagrams. `ringwright-explain` draws it.

mod floating;
mod lane;
mod view;

use ringwright_totem::{Instant, NodeId};
use serde::{Deserialize, Serialize};

use crate::history::{History, Record};
use crate::host::{LossCause, Losses, SLOT};
use crate::implementation::Implementation;
use crate::settings::Settings;

pub use view::{Outcome, View, ViewError};

/// Microseconds since the start of a run.
pub type Micros = u64;

/// The events of a run, by lane.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timeline {
    /// The end of the run.
    pub until: Micros,
    /// One lane per machine, by number.
    pub lanes: Vec<Lane>,
    /// The actions applied to the cluster, in chronological order.
    pub faults: Vec<Fault>,
    /// The lost datagrams.
    pub losses: Vec<Loss>,
}

/// The states of one machine over the whole run: one row of the diagram.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lane {
    /// The machine's number.
    pub node: u32,
    /// The machine's name.
    pub name: String,
    /// The implementation that it runs.
    pub implementation: Implementation,
    /// The periods of unchanged state, without gaps from 0 to the end of the run.
    pub spans: Vec<Span>,
    /// Every ring that it installed.
    pub rings: Vec<Ring>,
}

impl Lane {
    /// Returns the span at a time, which is the last span from the end of the run on.
    ///
    /// # Panics
    /// Panics if the lane has no span.
    #[must_use]
    pub fn span_at(&self, at: Micros) -> &Span {
        let next = self.spans.partition_point(|span| span.to <= at);
        let span = self.spans.get(next).or(self.spans.last());
        span.expect("a lane has a span")
    }
}

/// A period in which the state of a node doesn't change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    /// The start.
    pub from: Micros,
    /// The end.
    pub to: Micros,
    /// The state of the daemon.
    #[serde(flatten)]
    pub state: State,
    /// The members that the node reports. A paused or send-only node keeps reporting its last
    /// members.
    pub members: Vec<u32>,
    /// True if the node reports quorum.
    pub quorate: bool,
    /// True if `quorate` refers to the current ring. It is false from a new ring until its services
    /// have synchronised.
    pub settled: bool,
    /// The last installed ring, such as `1.c`; empty before the first one.
    pub ring: String,
    /// True if the machine holds the floating address.
    pub floating: bool,
}

/// The state of a daemon.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "kebab-case")]
pub enum State {
    /// The daemon isn't running.
    Off,
    /// The daemon has started, and is still loading.
    Loading,
    /// The daemon is waiting for its address.
    Waiting,
    /// The node is looking for members.
    Gather,
    /// A commit token is circulating to form the new ring.
    Commit,
    /// The members of the new ring exchange the messages of their old rings.
    Recovery,
    /// The ring is working, and orders messages.
    Operational,
    /// The daemon's process is paused.
    Paused,
    /// The daemon is send-only: it receives nothing, not even its own messages.
    SendOnly,
    /// The daemon exited by itself or was killed.
    Dead {
        /// The exit status or signal, such as `signal 6`.
        how: String,
    },
}

/// A ring that was installed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ring {
    /// The time at which the node installed the ring.
    pub at: Micros,
    /// The ring's id, such as `1.c`.
    pub id: String,
    /// The ring's members.
    pub members: Vec<u32>,
}

/// A script command that was applied to the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    /// The time at which it was applied.
    pub at: Micros,
    /// The command, as in a script.
    pub command: String,
    /// True if the command had no effect, for example because it started a daemon that was running,
    /// or killed one that wasn't.
    #[serde(skip_serializing_if = "std::ops::Not::not", default)]
    pub no_effect: bool,
}

/// Datagrams lost in one direction, for one reason, within a tenth of a second.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loss {
    /// The start of that tenth of a second.
    pub from: Micros,
    /// The sender.
    pub sender: u32,
    /// The intended receiver; 0 for an address that doesn't belong to any machine.
    pub receiver: u32,
    /// The reason.
    pub cause: LossCause,
    /// The number of datagrams.
    pub count: u32,
}

fn micros(at: Instant) -> Micros {
    at.as_nanos() / 1000
}

impl Timeline {
    /// Builds the timeline of a run that ended at `until`.
    #[must_use]
    pub fn new(history: &History, losses: &Losses, settings: &Settings, until: Instant) -> Self {
        let until = micros(until);
        let ids = settings.ids().into_iter();
        let mut lanes: Vec<Lane> = ids
            .map(|node| lane::build(history, settings, node, until))
            .collect();
        floating::place_address(&mut lanes, settings);
        let faults = history.applied.iter().map(|applied| Fault {
            at: micros(applied.at),
            command: applied.command.to_string(),
            no_effect: applied.no_effect,
        });
        Self {
            until,
            lanes,
            faults: faults.collect(),
            losses: losses_of(losses),
        }
    }

    /// Builds the timeline of real nodes from each node's number, name and records in chronological
    /// order. Losses and the holders of a floating address are unknown.
    #[must_use]
    pub fn of_records(
        nodes: &[(NodeId, String, Vec<Record>)],
        faults: Vec<Fault>,
        until: Instant,
    ) -> Self {
        let until = micros(until);
        let lane = |(node, name, records): &(NodeId, String, Vec<Record>)| {
            let lane = Lane {
                node: node.0,
                name: name.clone(),
                implementation: Implementation::Ringwright,
                spans: Vec::new(),
                rings: Vec::new(),
            };
            lane::filled_lane(lane, records.iter(), until)
        };
        Self {
            until,
            lanes: nodes.iter().map(lane).collect(),
            faults,
            losses: Vec::new(),
        }
    }

    /// Returns what a node reports at a time; `None` if there is no such machine.
    #[must_use]
    pub fn view(&self, node: u32, at: Micros) -> Option<View> {
        let lane = self.lanes.iter().find(|lane| lane.node == node)?;
        let next = lane.spans.partition_point(|span| span.to <= at);
        lane.spans
            .get(next)
            .or(lane.spans.last())
            .map(View::from_span)
    }

    /// Returns what all nodes report at a time.
    #[must_use]
    pub fn outcome_at(&self, at: Micros) -> Outcome {
        let nodes = self.lanes.iter().map(|lane| lane.node);
        Outcome(
            nodes
                .filter_map(|node| Some((node, self.view(node, at)?)))
                .collect(),
        )
    }

    /// Returns the nodes that hold the floating address at the end.
    #[must_use]
    pub fn holders(&self) -> Vec<u32> {
        let holds = |lane: &&Lane| lane.spans.last().is_some_and(|span| span.floating);
        self.lanes
            .iter()
            .filter(holds)
            .map(|lane| lane.node)
            .collect()
    }

    /// Returns what all nodes report at the end.
    #[must_use]
    pub fn outcome(&self) -> Outcome {
        self.outcome_at(self.until)
    }

    /// Returns all times at which something changes, ascending, starting at 0.
    #[must_use]
    pub fn changes(&self) -> Vec<Micros> {
        let spans = self.lanes.iter().flat_map(|lane| &lane.spans);
        let mut changes: Vec<Micros> = spans.map(|span| span.from).collect();
        changes.sort_unstable();
        changes.dedup();
        changes
    }
}

fn losses_of(losses: &Losses) -> Vec<Loss> {
    let slot_micros = u64::try_from(SLOT.as_micros()).unwrap_or(u64::MAX);
    let loss =
        |(&(slot, from, to, cause), &count): (&(u32, NodeId, NodeId, LossCause), &u32)| Loss {
            from: u64::from(slot) * slot_micros,
            sender: from.0,
            receiver: to.0,
            cause,
            count,
        };
    losses.counts.iter().map(loss).collect()
}
