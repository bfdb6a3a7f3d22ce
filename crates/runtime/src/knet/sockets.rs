//! [`LinkSockets`], which carries the datagrams of a node's links: it passes what the UDP sockets
//! receive to the node, and sends the node's datagrams in few system calls.

use std::io;
use std::net::{SocketAddr, UdpSocket};

use bytes::Bytes;
use ringwright_node::unstable::knet::{self, PacketType};
use ringwright_node::unstable::{Links, Topic, packet_type};
use ringwright_node::{Input, Node, Transmit};
use ringwright_totem::{NodeId, Target};
use tokio::sync::OwnedMutexGuard;
use tokio::time;

use super::KnetTransport;
use super::ports::{Ports, links};
use crate::clock::Clock;
use crate::host::Report;
use crate::udp::coalesce::Coalescer;
use crate::udp::port::Port;
use crate::{BATCH_MAX, Counters, KnetStatistics};

/// Maximum number of consecutive batches of datagrams before the protocol's timers get a turn.
const CONSECUTIVE_BATCHES_MAX: u32 = 64;

/// The maximum number of batches that are read when pending datagrams are discarded. It is more
/// than the kernel's buffers hold.
const DRAIN_MAX: usize = 1 << 12;

/// The maximum number of ICMP error reports that are read before a socket's datagrams. It is
/// limited because anybody can send such reports.
const REPORTS_MAX: usize = 64;

/// How many bytes of messages are encrypted before they are sent, which is about what one system
/// call takes. The receivers can then decrypt them while this node encrypts the next messages.
const FLUSH_BYTES: usize = 56 << 10;

/// The time taken is measured for each of this many calls of the node at the start.
const TIMED_FIRST: u64 = 1000;
/// After that, one call in this many is measured. The number is prime, so that the samples don't
/// follow a pattern in the traffic.
const TIMED_PERIOD: u64 = 127;

/// The link, destination and type of a datagram.
type Path = (u8, SocketAddr, PacketType);

/// The open sockets of a [`KnetTransport`].
#[derive(Debug)]
pub struct LinkSockets {
    ports: Ports,
    /// Keeps other nodes from using the socket that the program has given to this node.
    pub given_socket: Option<OwnedMutexGuard<UdpSocket>>,
    coalescer: Coalescer,
    outgoing: Vec<(Path, Bytes)>,
    /// The length of the frames in `outgoing`, in bytes.
    frame_bytes: usize,
    /// The destination of the replica's stream whose segments wait in `outgoing`.
    stream_to: Option<SocketAddr>,
    /// The result of sending the frames since [`Self::finish_sending`]; `None` without frames.
    result: Option<io::Result<()>>,
    /// The number of batches that were read since the sockets were last empty.
    consecutive_batches: u32,
    /// Times the encryption.
    sampler: Sampler,
}

/// Measures how long some calls of the node take.
#[derive(Debug, Default)]
struct Sampler {
    calls: u64,
    measured: KnetStatistics,
}

impl Sampler {
    fn call<T>(&mut self, node: &mut Node, call: impl FnOnce(&mut Node) -> T) -> T {
        self.calls += 1;
        if self.calls > TIMED_FIRST && !self.calls.is_multiple_of(TIMED_PERIOD) {
            return call(node);
        }
        let (before, begun) = (protocol(node).stats(), time::Instant::now());
        let result = call(node);
        self.measured
            .add(begun.elapsed(), &before, &protocol(node).stats());
        result
    }
}

pub(super) fn protocol(node: &Node) -> &knet::Knet {
    node.links().expect("a node on knet has links").knet()
}

/// Reports all peers on a link as unreachable, after the link has lost its socket.
fn take_link_down(node: &mut Node, clock: Clock, link: u8) {
    let paths: Vec<_> = protocol(node).config().paths(link).collect();
    for (_, to) in paths {
        node.handle_link_input(clock.now(), knet::Input::Unreachable { link, to: to.ip() });
    }
}

impl LinkSockets {
    /// Opens the sockets of all links. Link 0 uses the socket `given`, unless it is `None`.
    ///
    /// # Errors
    /// If no socket can be bound.
    pub fn bind(knet: &KnetTransport, given: Option<&UdpSocket>) -> io::Result<Self> {
        Ok(Self {
            ports: Ports::bind(&knet.own, knet.addresses.states(), given)?,
            given_socket: None,
            coalescer: Coalescer::default(),
            outgoing: Vec::new(),
            frame_bytes: 0,
            stream_to: None,
            result: None,
            consecutive_batches: 0,
            sampler: Sampler::default(),
        })
    }

    /// Closes the sockets, and takes the links down.
    pub(crate) fn close(self, node: &mut Node, clock: Clock) {
        drop(self);
        links().for_each(|link| take_link_down(node, clock, link));
    }

    /// Applies this node's changed addresses. Unchanged links keep their sockets.
    pub(crate) fn reconfigure(
        &mut self,
        knet: &KnetTransport,
        mut node: Option<&mut Node>,
        clock: Clock,
    ) {
        for link in self.ports.set_addresses(&knet.own) {
            if let Some(node) = &mut node {
                take_link_down(node, clock, link);
            }
        }
    }

    /// Waits until [`Self::read`] or [`Self::next_pong`] has work. Cancel safe.
    pub(crate) async fn ready(&mut self) {
        // If the last read has left datagrams behind, there is work without waiting.
        if self.consecutive_batches == 0 {
            self.ports.ready().await;
        }
    }

    /// Returns true if the links' timers should wait, because the answers that they are about may
    /// be among the unread datagrams. A flood can't postpone them for ever.
    pub(crate) fn is_behind(&self) -> bool {
        !self
            .consecutive_batches
            .is_multiple_of(CONSECUTIVE_BATCHES_MAX)
    }

    /// Passes pending datagrams and error reports of all links to the node, until it has a batch of
    /// messages.
    pub(crate) fn read(&mut self, node: &mut Node, clock: Clock) {
        for link in self.ports.update() {
            take_link_down(node, clock, link);
        }
        let mut is_drained = true;
        for link in links() {
            let Some(port) = &mut self.ports.ends[usize::from(link)].port else {
                continue;
            };
            for report in std::iter::from_fn(|| port.report()).take(REPORTS_MAX) {
                pass_report(node, clock, link, report);
            }
            match read_port(node, clock, &mut self.sampler, link, port) {
                Ok(is_empty) => is_drained &= is_empty,
                Err(error) => {
                    self.ports.fail(link, &error);
                    take_link_down(node, clock, link);
                }
            }
        }
        self.consecutive_batches = if is_drained {
            0
        } else {
            self.consecutive_batches + 1
        };
    }

    /// Discards the pending messages. Pings and pongs are still processed, so that the links stay
    /// up.
    pub(crate) fn drain(&mut self, node: &mut Node, clock: Clock) {
        for _ in 0..DRAIN_MAX {
            self.read(node, clock);
            node.discard_messages();
            if self.consecutive_batches == 0 {
                return;
            }
        }
    }

    /// Polls the node, which encrypts its next frame in that call.
    pub(crate) fn poll_output(&mut self, node: &mut Node) -> Option<ringwright_node::Output> {
        self.sampler.call(node, Node::poll_output)
    }

    /// Queues a datagram. Returns it instead if the waiting datagrams have to be sent first,
    /// because they complete a burst of a replica's stream to another node.
    pub(crate) fn queue(&mut self, datagram: Transmit) -> Option<Transmit> {
        if self.stream_to.is_some_and(|to| to != datagram.to) {
            return Some(datagram);
        }
        let path = (datagram.link, datagram.to, packet_type(&datagram));
        self.outgoing.push((path, datagram.bytes));
        None
    }

    /// Notes that the queued datagrams complete this frame. Returns true if they should be sent
    /// now.
    pub(crate) fn end_frame(&mut self, to: Target, frame: &[u8]) -> bool {
        self.frame_bytes += frame.len();
        self.result.get_or_insert(Ok(()));
        // The segments of a replica's stream share a system call. Any other datagram for a single
        // node is sent at once: it may be the token, for which the next node is waiting.
        let is_in_stream = Topic::Replicas.content(frame).is_some();
        let last = self.outgoing.last().map(|((_, to, _), _)| *to);
        self.stream_to = last.filter(|_| is_in_stream);
        self.frame_bytes >= FLUSH_BYTES || to != Target::All && !is_in_stream
    }

    /// Returns true if [`Self::finish_sending`] has work.
    pub(crate) fn is_sending(&self) -> bool {
        !self.outgoing.is_empty() || self.result.is_some()
    }

    /// Sends the remaining datagrams. Returns the first error since the last call; `None` if there
    /// were only pings and probes.
    pub(crate) async fn finish_sending(
        &mut self,
        node: &mut Node,
        clock: Clock,
    ) -> Option<io::Result<()>> {
        self.flush(node, clock, false).await;
        self.result.take()
    }

    /// Sends the queued datagrams, grouped by destination. If `end_with_token` is true, the last
    /// datagram with data is the token, which stays last.
    pub(crate) async fn flush(&mut self, node: &mut Node, clock: Clock, end_with_token: bool) {
        sort_by_destination(&mut self.outgoing, end_with_token);
        let mut rest = &self.outgoing[..];
        while let Some(&((link, to, kind), _)) = rest.first() {
            let Some(port) = &mut self.ports.ends[usize::from(link)].port else {
                // This link has no socket at the moment, so its datagrams are lost. They are
                // adjacent, because they are sorted by link.
                let others = rest.iter().position(|((other, ..), _)| *other != link);
                rest = &rest[others.unwrap_or(rest.len())..];
                continue;
            };
            let Some(run) = self.coalescer.next_run(&mut rest, port.segments_max()) else {
                break;
            };
            let before = (port.counters.unsent, port.retries);
            let sent = port.send(to, &run).await;
            let (errors, retries) = (port.counters.unsent - before.0, port.retries - before.1);
            if errors + retries > 0 {
                let to = to.ip();
                node.handle_link_input(
                    clock.now(),
                    knet::Input::SendFailed {
                        link,
                        to,
                        kind,
                        errors,
                        retries,
                    },
                );
            }
            // The error is reported, but doesn't take the link down, because it may stem from a
            // forged ICMP packet. Only unanswered pings do that.
            if sent.is_err() && kind == PacketType::Data && !matches!(self.result, Some(Err(_))) {
                self.result = Some(sent);
            }
        }
        self.outgoing.clear();
        (self.frame_bytes, self.stream_to) = (0, None);
    }

    /// Pings a peer's host on each link.
    pub(crate) fn ping(&mut self, node: &Node, peer: NodeId) {
        for link in links() {
            let end = &mut self.ports.ends[usize::from(link)];
            if let Some(own) = end.address.filter(|_| end.port.is_some())
                && let Some(to) = protocol(node).config().address(peer, link)
            {
                end.echo.ping(own.ip(), to.ip());
            }
        }
    }

    /// Returns the peers on the next host that has answered a ping. Several nodes may share a host.
    pub(crate) fn next_pong(&mut self, node: &Node) -> Option<Vec<NodeId>> {
        links().find_map(|link| {
            let host = self.ports.ends[usize::from(link)].echo.answer()?;
            let paths = protocol(node).config().paths(link);
            Some(
                paths
                    .filter(|(_, to)| to.ip() == host)
                    .map(|(peer, _)| peer)
                    .collect(),
            )
        })
    }

    pub(crate) fn counters(&self) -> Counters {
        self.ports.counters()
    }

    pub(crate) fn statistics(&self, node: &Node) -> KnetStatistics {
        KnetStatistics {
            links: protocol(node).links().collect(),
            counters: protocol(node).stats(),
            ..self.sampler.measured.clone()
        }
    }
}

/// Passes an error report from a link's socket to the node.
fn pass_report(node: &mut Node, clock: Clock, link: u8, report: Report) {
    let input = match &report {
        Report::Refused(to, quoted) => knet::Input::Refused {
            link,
            to: *to,
            quoted,
        },
        Report::TooLong(to, mtu) => {
            let mtu = u16::try_from(*mtu).unwrap_or(u16::MAX);
            knet::Input::TooLong { link, to: *to, mtu }
        }
        Report::Other => return,
    };
    node.handle_link_input(clock.now(), input);
}

/// Passes a socket's pending datagrams to the node, up to one batch. Returns true if no more are
/// pending.
fn read_port(
    node: &mut Node,
    clock: Clock,
    sampler: &mut Sampler,
    link: u8,
    port: &mut Port,
) -> io::Result<bool> {
    // The number of calls is limited too, so that a flood of invalid datagrams can't keep the loop
    // from its timers.
    for _ in 0..BATCH_MAX {
        if node.links().map_or(0, Links::backlog) >= BATCH_MAX {
            break;
        }
        let mut received = None;
        let is_drained = port.receive_in_place(|bytes, from| {
            let now = *received.get_or_insert_with(|| clock.now());
            let datagram = Input::Datagram { link, from, bytes };
            sampler
                .call(node, |node| node.handle_input(now, datagram))
                .expect("the clock doesn't go back");
            true
        })?;
        if is_drained {
            return Ok(true);
        }
    }
    Ok(false)
}

/// A datagram with at least this many bytes counts as part of a burst. Full fragments are longer
/// even with the smallest MTU, and shorter datagrams hardly fill a queue.
const FRAGMENT_MIN: usize = 400;

/// Sorts the datagrams by destination, so that one system call can send several of them. With
/// `end_with_token`, the token stays last: if it overtook the messages for other nodes, flow
/// control wouldn't see the queue on a narrow uplink.
fn sort_by_destination<A: Copy + Ord>(
    outgoing: &mut [((u8, A, PacketType), Bytes)],
    end_with_token: bool,
) {
    let token = outgoing
        .iter()
        .rposition(|((.., kind), _)| *kind == PacketType::Data);
    let token = token.filter(|_| end_with_token);
    let mut last = token.map(|index| outgoing[index].0.1);
    // The protocol rotates which node gets the first copy of a long message, and that node stays
    // first. `max_by_key` returns the last of equal elements, hence the reversal.
    let longest = outgoing.iter().rev().max_by_key(|(_, bytes)| bytes.len());
    let first = longest.map(|((_, to, _), _)| *to);
    let mut burst = outgoing
        .iter()
        .filter(|((_, to, _), bytes)| Some(*to) == first && bytes.len() >= FRAGMENT_MIN);
    let mut end = outgoing.len();
    // The messages for the token's receiver normally go just before the token. They don't when it
    // is that node's turn to be first in a burst, because a short queue would otherwise drop that
    // node's copies every time.
    if let Some(token) = token.filter(|_| first == last && burst.nth(1).is_some()) {
        // With several active links, each has a copy of the token.
        let is_copy = |(_, bytes): &&(_, Bytes)| *bytes == outgoing[token].1;
        end = token - outgoing[..token].iter().rev().take_while(is_copy).count();
        last = None;
    }
    outgoing[..end]
        .sort_by_key(|((link, to, _), _)| (*link, Some(*to) == last, Some(*to) < first, *to));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_token_leaves_after_the_messages_for_all_nodes() {
        let data = [2, 3, 4, 2, 3, 4, 2].map(|to| (0, to, PacketType::Data));
        let all = data.into_iter().chain([(0, 3, PacketType::Ping)]);
        let mut outgoing: Vec<_> = all.map(|key| (key, Bytes::new())).collect();
        sort_by_destination(&mut outgoing, true);
        let order: Vec<_> = outgoing.iter().map(|((_, to, _), _)| *to).collect();
        assert_eq!(order, [3, 3, 3, 4, 4, 2, 2, 2]);
    }

    #[test]
    fn the_first_receiver_of_a_long_message_stays_first() {
        let mut outgoing = [(2, 1), (3, 9), (4, 9), (2, 9)]
            .map(|(to, len)| ((0, to, PacketType::Data), Bytes::from(vec![0; len])));
        sort_by_destination(&mut outgoing, false);
        assert_eq!(outgoing.map(|((_, to, _), _)| to), [3, 4, 2, 2]);
    }

    #[test]
    fn the_successor_also_gets_its_turn_at_the_head_of_a_burst() {
        let mut outgoing = [
            (3, 900),
            (3, 800),
            (2, 900),
            (2, 800),
            (3, 7),
            (2, 7),
            (3, 1),
        ]
        .map(|(to, len)| ((0, to, PacketType::Data), Bytes::from(vec![0; len])));
        sort_by_destination(&mut outgoing, true);
        assert_eq!(outgoing[6].1.len(), 1);
        assert_eq!(outgoing.map(|((_, to, _), _)| to), [3, 3, 3, 2, 2, 2, 3]);
    }
}
