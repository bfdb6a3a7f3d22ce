//! The [`World`] trait, which both simulation engines implement.
//!
//! Schedules, scenarios and checkers only use this interface, so they run unchanged on
//! [`Step`](crate::Step) and on `ringwright_sims::Turmoil`.

use ringwright_node::unstable::Stack;
use ringwright_totem::ring::PhaseName;
use ringwright_totem::{Instant, NodeId, RingId};

use crate::history::History;
use crate::host::Losses;
use crate::script::ScriptCommand;
use crate::settings::Settings;

/// A simulated cluster in virtual time. Two worlds with the same settings, given the same commands
/// at the same times, have the same [`History::digest`].
pub trait World {
    /// The engine's name on command lines.
    const NAME: &'static str;

    /// Creates a world at time zero with no node running.
    fn new(settings: &Settings) -> Self;

    /// Returns the virtual time.
    fn now(&self) -> Instant;

    /// Applies a command to the cluster now. A command that makes no sense at the moment, such as a
    /// crash of a node that isn't running, does nothing.
    fn apply(&mut self, command: &ScriptCommand);

    /// Asks a node's resource manager to replace the whole configuration with this XML. Nothing
    /// happens if the manager refuses, for example because it has no quorum.
    fn configure(&mut self, node: NodeId, cib: &str);

    /// Advances to the next event, but no further than `limit`. Returns false once `limit` is
    /// reached.
    fn step(&mut self, limit: Instant) -> bool;

    /// Returns the status of a node; `None` if it isn't running.
    fn status(&self, node: NodeId) -> Option<Status>;

    /// Returns the history so far.
    fn history(&self) -> &History;

    /// Returns the datagrams lost so far.
    fn losses(&self) -> Losses;
}

/// The status of a running node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// The ring protocol's phase.
    pub phase: PhaseName,
    /// The id of the installed ring, or of the ring that is being formed.
    pub ring_id: RingId,
    /// The members of the installed ring, ascending.
    pub members: Vec<NodeId>,
    /// True once the services (process groups, quorum) have exchanged their state in the installed
    /// ring.
    pub synchronised: bool,
    /// True if the node considers itself quorate.
    pub quorate: bool,
}

impl Status {
    /// Returns the status of a running node.
    pub fn of(node: &Stack) -> Self {
        let engine = node.engine();
        Self {
            phase: engine.ring().phase(),
            ring_id: node.ring_id(),
            members: engine.ring().members().to_vec(),
            synchronised: engine.is_synchronised(),
            quorate: node.is_quorate(),
        }
    }

    /// Returns the status of a node that hasn't looked for members yet.
    pub fn starting() -> Self {
        Self {
            phase: PhaseName::Gather,
            ring_id: RingId::default(),
            members: Vec::new(),
            synchronised: false,
            quorate: false,
        }
    }
}
