//! Gives tests direct access to each node's coordinator, which provides replicas, leader election
//! and shards. The test plays the application: it passes inputs in, and takes the outputs out after
//! each step.

use std::time::Duration;

use ringwright_node::unstable::{Request, coordination};
use ringwright_totem::{Instant, NodeId};

use super::Step;

impl Step {
    /// Passes an input to a node's replicas, leaders and shards, unless the node is off or paused.
    pub fn coordinate(&mut self, id: NodeId, input: coordination::Input) {
        self.input(id, Request::Coordination(Box::new(input)));
    }

    /// Returns the outputs of all nodes' replicas, leaders and shards since the last call, in their
    /// order.
    pub fn take_coordinated(&mut self) -> Vec<(NodeId, coordination::Output)> {
        std::mem::take(&mut self.coordinated)
    }

    /// Returns true if [`Step::take_coordinated`] would return something.
    #[must_use]
    pub fn has_coordinated(&self) -> bool {
        !self.coordinated.is_empty()
    }

    /// Converts a time on a machine's clock to true time.
    #[must_use]
    pub fn global_time(&self, id: NodeId, local: Duration) -> Duration {
        self.hosts[&id]
            .clock
            .global(Instant::ZERO + local)
            .since(Instant::ZERO)
    }
}
