//! Feeds the node the inputs for its replicas, leaders and shards.

use ringwright_node::{Input, Node};

use super::Driver;
use crate::coordination::Fed;
use crate::{Ended, Transport};

impl<T: Transport> Driver<T> {
    /// Feeds the node the inputs that wait, and handles all of its outputs.
    pub(super) async fn coordinate(&mut self) -> Result<(), Ended> {
        loop {
            while let Some(node) = &self.node
                && let Some(input) = self.coordination.next_input(node.coordinator())
            {
                let fed = Fed::of(&input);
                let result = self.feed(Input::Coordination(Box::new(input)));
                let core = self.node.as_ref().and_then(Node::coordinator);
                self.coordination
                    .on_fed(fed, result.unwrap_or(Ok(())), core);
            }
            self.handle_outputs().await?;
            self.coordination
                .flush(self.node.as_ref().and_then(Node::coordinator));
            if std::mem::take(&mut self.coordination.is_retired) {
                // The successor can't have this node's links until this node is gone.
                self.reason = Some(Ended::Retired);
                self.leave()?;
                self.input(Input::Leave);
            } else if self.node.is_none() || !self.coordination.has_work() {
                return Ok(());
            }
        }
    }
}
