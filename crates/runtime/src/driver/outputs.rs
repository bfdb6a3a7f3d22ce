//! The step of the event loop that carries out the sans-IO node's outputs: it sends datagrams, stores state, and passes events to the
//! program.

use std::time::Duration;

use ringwright_node::unstable::{Effect, stack_effect};
use ringwright_node::{Node, Output};
use ringwright_totem::{self as totem, Event, NodeId, group};
use tokio::task::yield_now;
use tokio::time;
use tracing::warn;

use super::Driver;
use crate::feed::NodeEvent;
use crate::optional::HostEvent;
use crate::request::SessionRequest;
use crate::sessions::payload_len;
use crate::{Ended, Socket, Transport};

/// Minimum time between two logged send failures.
const UNSENT_LOG_PERIOD: Duration = Duration::from_secs(10);

/// After this many deliveries in a row, the loop yields so that sessions on the same thread can read. Otherwise a burst would overflow
/// their queues. Each 4 KiB of payload counts as one more delivery.
const CONSECUTIVE_DELIVERIES_MAX: usize = 64;

impl<T: Transport> Driver<T> {
    /// Handles all of the node's outputs, in order.
    pub(super) async fn handle_outputs(&mut self) -> Result<(), Ended> {
        while let Some(output) = self.node.as_mut().and_then(Node::poll_output) {
            if let Some(journal) = &mut self.journal
                && let Some(effect) = stack_effect(&output)
            {
                journal.output(&effect);
            }
            // Consecutive datagrams are sent together.
            let is_frame = matches!(
                output,
                Output::Unstable(Effect::Ring(totem::Output::Transmit { .. }))
            );
            if !is_frame && !self.outgoing.is_empty() {
                self.send_queued().await;
            }
            match output {
                Output::Unstable(Effect::Ring(output)) => match output {
                    totem::Output::Store(stable) => self.store(stable).await?,
                    totem::Output::Preallocate(stable) => self.saver.preallocate(stable),
                    totem::Output::Transmit { to, bytes } => self.outgoing.push((to, bytes)),
                    totem::Output::Group(event) => {
                        if self.deliver(event) {
                            yield_now().await;
                        }
                    }
                    totem::Output::Event(event) => self.on_event(event),
                    other => unreachable!("the node promises a form of its own for {other:?}"),
                },
                Output::Unstable(effect) => self.on_effect(effect),
                Output::Drain => {
                    self.batch.clear();
                    if let Some(socket) = &mut self.socket {
                        socket.drain();
                    }
                }
                Output::Ping(node) => {
                    if let Some(socket) = &mut self.socket {
                        socket.ping(node);
                    }
                }
                Output::Left => return Err(self.reason.take().unwrap_or(Ended::Left)),
                Output::Event(_) => {}
                other => unreachable!("this node has no part that returns {other:?}"),
            }
        }
        self.send_queued().await;
        Ok(())
    }

    /// Passes an event to the local processes of its group. Returns true if they should now get a
    /// turn to read.
    fn deliver(&mut self, event: group::Event) -> bool {
        self.feed.send_group(&event);
        self.unyielded_deliveries += 1 + payload_len(&event) / 4096;
        for member in self.sessions.deliver(event) {
            self.on_request(SessionRequest::Leave { member, died: true });
        }
        let is_turn = self.unyielded_deliveries >= CONSECUTIVE_DELIVERIES_MAX;
        if is_turn {
            self.unyielded_deliveries = 0;
            self.sessions.flush();
        }
        is_turn
    }

    fn on_effect(&mut self, effect: Effect) {
        match effect {
            Effect::Resource(output) => {
                let resources = self.resources.as_mut().zip(self.node.as_ref());
                let (resources, node) = resources.expect("a node without resources has no manager");
                resources.handle_output(
                    self.clock,
                    &mut self.log,
                    &self.feed,
                    node.stack(),
                    *output,
                );
            }
            Effect::Coordination(output) => {
                let (runner, node) = self
                    .coordination()
                    .expect("only a runner starts the coordinator");
                runner.on_output(*output, node);
            }
            other => unreachable!("this node has no part that returns {other:?}"),
        }
    }

    /// Sends the queued datagrams. A failure is counted, and logged at most every 10 s.
    async fn send_queued(&mut self) {
        let sent = match &mut self.socket {
            Some(socket) if !self.outgoing.is_empty() => socket.send(&self.outgoing).await,
            _ => return self.outgoing.clear(),
        };
        self.outgoing.clear();
        self.failed_sends = match sent {
            Ok(()) => 0,
            Err(_) => self.failed_sends.saturating_add(1),
        };
        if let Err(error) = sent {
            let now = time::Instant::now();
            if self
                .unsent_logged
                .is_none_or(|at| now - at > UNSENT_LOG_PERIOD)
            {
                warn!("cannot send datagrams: {error}");
                self.record_host_event(|| HostEvent::NotSent(error.to_string()));
                self.unsent_logged = Some(now);
            }
        }
    }

    fn me(&self) -> Option<NodeId> {
        self.node.as_ref().map(|node| node.stack().config().me())
    }

    fn on_event(&mut self, event: Event) {
        self.log.event(&event);
        match event {
            Event::ConfigTooOld { own, highest } => {
                self.reason = Some(Ended::ConfigTooOld { own, highest });
            }
            // The ring has delivered this node's own announcement, so all members have it, and the next step is safe.
            Event::Rekey { by, phase } if Some(by) == self.me() => self.rekey(phase),
            Event::Killed { by, .. } => self.reason = Some(Ended::Killed { by }),
            _ => {}
        }
        self.feed.send(NodeEvent::Node(event));
    }
}
