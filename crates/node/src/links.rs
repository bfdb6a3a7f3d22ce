//! The encrypted links between a node's ring and its caller's socket.

use alloc::collections::VecDeque;
use alloc::format;
use core::time::Duration;

use ringwright_totem::{Instant, LinkHint, NodeId, Target};

use crate::coordination::Topic;
use crate::knet::{self, DropReason, Knet, Slots};
use crate::{Config, Event, Output, StartError, stack};

/// The length of the IP packets, in bytes: the least that IPv6 guarantees. A portable socket can't forbid fragmentation, so the node can't
/// search for the path's MTU.
const MTU: u16 = 1280;

/// The links to all peers.
#[derive(Debug)]
pub(crate) struct Links {
    /// kronosnet's protocol.
    knet: Knet,
    /// The protocol's time at the node's start. It is the time of day, so that the timestamps in pings keep rising across restarts.
    origin: Instant,
}

impl Links {
    pub(crate) fn new(
        config: &Config,
        token: Duration,
        seed: &[u8; 32],
        since_1970: Duration,
    ) -> Result<Self, StartError> {
        let mut paths = knet::Config::new(NodeId(config.me), token).with_mtu(MTU);
        for (id, address) in config.peers.iter().filter(|(id, _)| *id != config.me) {
            paths = paths.with_path(NodeId(*id), 0, *address);
        }
        let (origin, slots) = (
            Instant::ZERO + since_1970,
            Slots::new(Some(&config.credentials()?), seed),
        );
        Ok(Self {
            knet: Knet::new(origin, paths, slots).map_err(StartError::invalid)?,
            origin,
        })
    }

    pub(crate) fn handle_input(&mut self, now: Duration, input: knet::Input<'_>) {
        // The protocol only refuses a message to an unlisted node, which a peer with another list has brought into the ring.
        let _ = self.knet.handle_input(self.origin + now, input);
    }

    /// Stands in for an ICMP ping, which a caller without privileges can't send. The peer's process answers instead of its kernel, so the
    /// ring treats a paused process like a dead host.
    pub(crate) fn ping(&mut self, now: Duration, node: NodeId) {
        self.handle_input(now, knet::Input::Check(node));
        self.send_topic(now, node, Topic::Ping);
    }

    fn send_topic(&mut self, now: Duration, node: NodeId, topic: Topic) {
        self.handle_input(
            now,
            knet::Input::Send {
                to: Target::Node(node),
                message: &topic.header(),
            },
        );
    }

    pub(crate) fn poll_timeout(&self) -> Option<Duration> {
        self.knet.poll_timeout().map(|at| at.since(self.origin))
    }

    /// Returns the next input for the ring. The datagrams and log lines before it are appended to `outputs`.
    pub(crate) fn poll(
        &mut self,
        now: Duration,
        outputs: &mut VecDeque<Output>,
    ) -> Option<stack::Input> {
        let hint = loop {
            match self.knet.poll_output()? {
                knet::Output::Transmit { to, bytes, .. } => {
                    outputs.push_back(Output::Transmit { to, bytes });
                }
                knet::Output::Deliver { from, message }
                    if Topic::Ping.content(&message).is_some() =>
                {
                    self.send_topic(now, from, Topic::Pong);
                }
                knet::Output::Deliver { from, message }
                    if Topic::Pong.content(&message).is_some() =>
                {
                    break LinkHint::HostUp(from);
                }
                knet::Output::Deliver { message, .. } => {
                    return Some(stack::Input::Datagram(message));
                }
                knet::Output::Relayed(node) => break LinkHint::Relayed(node),
                knet::Output::SlowReassembly(node) => break LinkHint::SlowReassembly(node),
                knet::Output::Gone(node) => break LinkHint::ProcessGone(node),
                knet::Output::PortReported(node) => break LinkHint::PortReported(node),
                knet::Output::Restarted(node) => break LinkHint::Restarted(node),
                knet::Output::Event(knet::Event::LinkUp { node, .. }) => {
                    break LinkHint::ProcessUp(node);
                }
                // The two omitted reasons occur in healthy clusters, for example while a node starts.
                knet::Output::Event(knet::Event::Dropped {
                    reason,
                    from,
                    count,
                    ..
                }) if !matches!(reason, DropReason::Early | DropReason::Misdirected) => {
                    let line = format!(
                        "{count} packets dropped, the last from {from}: {}",
                        reason.describe()
                    );
                    outputs.push_back(Output::Event(Event::Log(line)));
                }
                knet::Output::Event(_) => {}
            }
        };
        Some(stack::Input::LinkHint(hint))
    }
}
