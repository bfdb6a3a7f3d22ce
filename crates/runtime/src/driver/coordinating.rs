//! The step of the event loop that feeds the node its inputs for replicas, leaders and shards.

use ringwright_node::Node;
use ringwright_node::unstable::{Request, Stack};
use ringwright_totem::Input;

use super::Driver;
use crate::{CoordinationRunner, Ended, Transport};

impl<T: Transport> Driver<T> {
    /// Returns the runner and the node, if the node has started and has a runner.
    pub(super) fn coordination(&mut self) -> Option<(&mut Box<dyn CoordinationRunner>, &Stack)> {
        self.coordination
            .as_mut()
            .zip(self.node.as_deref().map(Node::stack))
    }

    /// Feeds the node all waiting inputs for replicas, leaders and shards, and carries out all of
    /// its outputs.
    pub(super) async fn coordinate(&mut self) -> Result<(), Ended> {
        loop {
            while let Some(input) = self
                .coordination()
                .and_then(|(runner, node)| runner.next_input(node))
            {
                let result = self.feed(Request::Coordination(Box::new(input)));
                if let Some(((runner, node), result)) = self.coordination().zip(result) {
                    runner.on_fed(result, node);
                }
            }
            self.handle_outputs().await?;
            let Some((runner, node)) = self.coordination() else {
                return Ok(());
            };
            runner.flush(node);
            if let Some(why) = runner.take_exclusion() {
                // This node has to leave, because the other nodes can't open links to its successor
                // while it still answers.
                self.reason = Some(why);
                self.leave()?;
                self.input(Input::Leave);
            } else if !runner.has_work() {
                return Ok(());
            }
        }
    }
}
