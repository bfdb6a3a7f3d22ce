//! The step of the event loop that carries out the sans-IO node's outputs: it sends datagrams,
//! stores state, and passes events to the program.

use std::time::Duration;

use bytes::Bytes;
use ringwright_node::unstable::{Effect, notable_diagnostic, stack_effect};
use ringwright_node::{Node, Output, Transmit};
use ringwright_totem::{self as totem, Event, NodeId, Target, group};
use tokio::task::yield_now;
use tokio::time;
use tracing::{error, info, warn};

use super::Driver;
use crate::feed::NodeEvent;
use crate::optional::HostEvent;
use crate::request::SessionRequest;
use crate::sessions::payload_len;
use crate::{Ended, LinkSockets, Network, Socket, Transport, knet};

/// Minimum time between two logged send failures.
const UNSENT_LOG_PERIOD: Duration = Duration::from_secs(10);

/// After this many deliveries in a row, the loop yields so that sessions on the same thread can
/// read. Otherwise a burst would overflow their queues. Each 4 KiB of payload counts as one more
/// delivery.
const CONSECUTIVE_DELIVERIES_MAX: usize = 64;

impl<T: Transport> Driver<T> {
    /// Handles all of the node's outputs, in order.
    pub(super) async fn handle_outputs(&mut self) -> Result<(), Ended> {
        while let Some(output) = self.poll_output() {
            if let Some(journal) = &mut self.journal
                && let Some(effect) = stack_effect(&output)
            {
                journal.output(&effect);
            }
            // Consecutive datagrams are sent together. Any other output sends them first, so that
            // they keep their place in the order and don't wait for the disk or for a session.
            let is_datagram = matches!(
                output,
                Output::Transmit(_)
                    | Output::Unstable(Effect::Ring(totem::Output::Transmit { .. }))
            );
            if !is_datagram && self.is_sending() {
                self.send_queued().await;
            }
            match output {
                Output::Transmit(datagram) => self.queue_datagram(datagram).await,
                Output::Unstable(Effect::Ring(output)) => match output {
                    totem::Output::Store(stable) => self.store(stable).await?,
                    totem::Output::Preallocate(stable) => self.saver.preallocate(stable),
                    totem::Output::Transmit { to, bytes } => self.queue_frame(to, bytes).await,
                    totem::Output::Group(event) => {
                        if self.deliver(event) {
                            yield_now().await;
                        }
                    }
                    totem::Output::Event(event) => self.on_event(event),
                    other => unreachable!("the node promises a form of its own for {other:?}"),
                },
                Output::Unstable(effect) => self.on_effect(effect),
                Output::Drain => self.drain(),
                Output::Ping(peer) => self.ping(peer),
                // The node's output doesn't say why it has left. Any cause other than a handle's
                // request was recorded when its event came.
                Output::Left => return Err(self.reason.take().unwrap_or(Ended::Left)),
                Output::Run { .. } | Output::Lease { .. } | Output::Event(_) => {
                    if let Output::Event(event) = &output {
                        self.on_promised_event(event);
                    }
                    if let Some((program, node)) =
                        self.program.as_mut().zip(self.node.as_deref_mut())
                    {
                        program.on_output(self.clock, output, node);
                    }
                }
                Output::Store(bytes) => self.peer_file.begin(bytes),
            }
        }
        if self.is_sending() {
            self.send_queued().await;
        }
        Ok(())
    }

    fn poll_output(&mut self) -> Option<Output> {
        let node = self.node.as_deref_mut()?;
        match &mut self.link_sockets {
            Some(sockets) => sockets.poll_output(node),
            None => node.poll_output(),
        }
    }

    /// Queues a datagram of knet. Without sockets, it is lost.
    async fn queue_datagram(&mut self, datagram: Transmit) {
        let clock = self.clock;
        if let Some((sockets, node)) = self.links()
            && let Some(datagram) = sockets.queue(datagram)
        {
            sockets.flush(node, clock, true).await;
            sockets.queue(datagram);
        }
    }

    /// Queues a frame of udp or udpu. With knet, the frame's datagrams are queued already.
    async fn queue_frame(&mut self, to: Target, bytes: Bytes) {
        let clock = self.clock;
        if self.socket.is_some() {
            self.outgoing.push((to, bytes));
        } else if let Some((sockets, node)) = self.links()
            && sockets.end_frame(to, &bytes)
        {
            sockets.flush(node, clock, to != Target::All).await;
        }
    }

    fn is_sending(&self) -> bool {
        !self.outgoing.is_empty()
            || self
                .link_sockets
                .as_ref()
                .is_some_and(LinkSockets::is_sending)
    }

    fn drain(&mut self) {
        let clock = self.clock;
        self.batch.clear();
        if let Some(socket) = &mut self.socket {
            socket.drain();
        } else if let Some((sockets, node)) = self.links() {
            sockets.drain(node, clock);
        }
    }

    fn ping(&mut self, peer: NodeId) {
        if let Some(socket) = &mut self.socket {
            socket.ping(peer);
        } else if let Some((sockets, node)) = self.links() {
            sockets.ping(node, peer);
        }
    }

    /// Passes an event to the local processes of its group. Returns true if they should now get a
    /// turn to read.
    fn deliver(&mut self, event: group::Event) -> bool {
        self.feed.send_group(&event);
        self.unyielded_deliveries += 1 + payload_len(&event) / 4096;
        // These sessions have overflowed their queues. The rest of the group sees their processes
        // as dead.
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
                let resources = self
                    .resources
                    .as_mut()
                    .expect("a node without resources has no manager");
                resources.handle_output(self.clock, &mut self.log, &self.feed, *output);
            }
            Effect::Coordination(output) => {
                let (runner, node) = self
                    .coordination()
                    .expect("only a runner starts the coordinator");
                runner.on_output(*output, node);
            }
            Effect::Link(event) => {
                let links = self
                    .node
                    .as_deref()
                    .and_then(Node::links)
                    .expect("they have an event");
                knet::log::event(links.knet().config(), &event);
            }
            Effect::KeyChange(step) => knet::log::key_change(step),
            Effect::Contact(contact) => {
                if let Network::Knet(knet) = &self.network {
                    knet.pass_contact(contact);
                }
            }
            Effect::Ring(_) => unreachable!("the caller handles these outputs"),
        }
    }

    /// Sends the queued datagrams.
    async fn send_queued(&mut self) {
        let clock = self.clock;
        let sent = if let Some(socket) = &mut self.socket {
            Some(socket.send(&self.outgoing).await)
        } else if let Some((sockets, node)) = self.links() {
            sockets.finish_sending(node, clock).await
        } else {
            None
        };
        self.outgoing.clear();
        let Some(sent) = sent else { return };
        self.failed_sends = match sent {
            Ok(()) => 0,
            Err(_) => self.failed_sends.saturating_add(1),
        };
        if let Err(error) = sent {
            // A broken network fails each send, so the log gets one line per period.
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

    /// Shows an event to the handles, and logs the events that have no other line in the log.
    fn on_promised_event(&mut self, event: &ringwright_node::Event) {
        use ringwright_node::DiagnosticKind as Kind;

        match event {
            ringwright_node::Event::Peers(list) => info!("{list}"),
            ringwright_node::Event::Diagnostic(line) => match line.kind {
                Kind::Removed => self.reason = Some(Ended::Removed),
                Kind::ListOverridden | Kind::DeclarationsDiffer => info!("{line}"),
                Kind::Unsatisfiable | Kind::Dropped => warn!("{line}"),
                _ => error!("{line}"),
            },
            _ => {}
        }
        if let Some(node) = &self.node {
            self.news.publish(node.stack().config().me().0, event);
        }
    }

    fn on_event(&mut self, event: Event) {
        self.log.event(&event);
        if let Some((node, diagnostic)) = self.node.as_deref().zip(notable_diagnostic(&event)) {
            self.news.publish(node.stack().config().me().0, &diagnostic);
        }
        match event {
            Event::ConfigTooOld { own, highest } => {
                self.reason = Some(Ended::ConfigTooOld { own, highest });
            }
            Event::Killed { by, .. } => self.reason = Some(Ended::Killed { by }),
            _ => {}
        }
        self.feed.send(NodeEvent::Node(event));
    }
}
