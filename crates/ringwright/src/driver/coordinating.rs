//! The step of the event loop that feeds the node its inputs for replicas, leaders and shards. The module `coordination` prepares those
//! inputs.

use ringwright_stack::{Input, Node};

use super::Driver;
use crate::coordination::InputKind;
use crate::{Ended, Transport};

impl<T: Transport> Driver<T> {
    /// Feeds the node all waiting inputs for replicas, leaders and shards, and carries out all of its outputs.
    pub(super) async fn coordinate(&mut self) -> Result<(), Ended> {
        loop {
            while let Some(node) = &self.node
                && let Some(input) = self.coordination.next_input(node.coordinator())
            {
                let fed = InputKind::of(&input);
                let result = self.feed(Input::Coordination(Box::new(input)));
                let core = self.node.as_ref().and_then(Node::coordinator);
                self.coordination
                    .on_fed(fed, result.unwrap_or(Ok(())), core);
            }
            self.handle_outputs().await?;
            self.coordination
                .flush(self.node.as_ref().and_then(Node::coordinator));
            if std::mem::take(&mut self.coordination.is_retired) {
                // This node has to leave, because the other nodes can't open links to its successor while it still answers.
                self.reason = Some(Ended::Retired);
                self.leave()?;
                self.input(Input::Leave);
            } else if self.node.is_none() || !self.coordination.has_work() {
                return Ok(());
            }
        }
    }
}
