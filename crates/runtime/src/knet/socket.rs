//! [`KnetSocket`], which connects the sans-IO knet protocol to the UDP sockets of all links.
//!
//! To the event loop, it looks like one socket that carries Totem's datagrams. It runs the protocol's pings and timers whenever the loop
//! sends or waits to receive.

use std::collections::VecDeque;
use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use bytes::Bytes;
use ringwright_node::unstable::Topic;
use ringwright_node::unstable::knet::{
    Event, Input, Knet as Protocol, Output, PacketType, Rekey, Slots,
};
use ringwright_totem::{Instant, LinkHint, NodeId, Target};
use tokio::sync::mpsc;
use tokio::task::yield_now;
use tokio::time;

use super::ports::{Ports, links};
use super::{Contact, Knet, log};
use crate::host::{self, Report};
use crate::udp::coalesce::Coalescer;
use crate::udp::port::Port;
use crate::{Alarm, BATCH_MAX, Batch, Counters, KnetStatistics, Socket, platform};

/// Maximum number of consecutive batches of datagrams before the protocol's timers get a turn.
const CONSECUTIVE_BATCHES_MAX: u32 = 64;

/// The maximum number of batches that are read when pending datagrams are discarded. It is more than the kernel's buffers hold.
const DRAIN_MAX: usize = 1 << 12;

/// The maximum number of ICMP error reports that are read before a socket's datagrams. It is limited because anybody can send such reports.
const REPORTS_MAX: usize = 64;

/// How many bytes of messages are encrypted before they are sent, which is about what one system call takes. The receivers can then decrypt
/// them while this node encrypts the next messages.
const FLUSH_BYTES: usize = 56 << 10;

/// If a timer is later than this, the process may have been paused. The datagrams that arrived meanwhile are then handled before the timer.
const LATE: Duration = Duration::from_millis(5);

/// The time taken is measured for each of this many inputs at the start.
const TIMED_FIRST: u64 = 1000;
/// After that, one input in this many is measured. The number is prime, so that the samples don't follow a pattern in the traffic.
const TIMED_PERIOD: u64 = 127;

/// The link, destination and type of a datagram.
type Path = (u8, SocketAddr, PacketType);

/// The sockets of a [`Knet`] transport.
#[derive(Debug)]
pub struct KnetSocket {
    /// The protocol with its queues.
    layer: Layer,
    /// The UDP sockets.
    ports: Ports,
    /// Joins datagrams that one system call can send.
    coalescer: Coalescer,
    /// Wakes the task at the protocol's next deadline.
    alarm: Alarm,
    /// The number of batches that were read since the sockets were last empty.
    consecutive_batches: u32,
    /// The first error that occurred since the last call of `send`.
    error: Option<io::Error>,
    /// Where the sequence number of the last message is saved when this socket is dropped, for the next socket.
    last_sequence: Arc<AtomicU32>,
}

impl Drop for KnetSocket {
    fn drop(&mut self) {
        self.last_sequence
            .store(self.layer.protocol.number(), Ordering::Relaxed);
    }
}

/// The sans-IO protocol, with the queues for its outputs.
#[derive(Debug)]
struct Layer {
    /// The protocol's state machine.
    protocol: Protocol,
    /// The protocol's clock.
    clock: Clock,
    /// Datagrams to send.
    outgoing: Vec<(Path, Bytes)>,
    /// How many entries of `outgoing` were already sent by a call that was then cancelled.
    sent: usize,
    /// Decrypted messages that wait for the node.
    arrived: Batch,
    /// Hints about other nodes that wait for the failure detector.
    hints: VecDeque<LinkHint>,
    /// Receives reports of packets from nodes that have no working link.
    callers: Option<mpsc::Sender<Contact>>,
    /// The address that the last datagram came from.
    sender: Option<SocketAddr>,
    /// The number of inputs so far.
    inputs: u64,
    /// The measured times of some inputs.
    measured: KnetStatistics,
}

/// The protocol's clock. It starts at the machine's time, which keeps running when this process restarts, so that the timestamps in
/// this node's pings never go back.
#[derive(Debug)]
struct Clock {
    /// The instant of tokio's clock at which this clock was started.
    origin: time::Instant,
    /// The machine's time at that instant.
    at_origin: Duration,
}

impl Clock {
    fn start() -> io::Result<Self> {
        Ok(Self {
            origin: time::Instant::now(),
            at_origin: host::simulated()
                .map_or_else(platform::machine_time, |host| Ok(host.since_1970()))?,
        })
    }

    fn now(&self) -> Instant {
        Instant::ZERO + self.at_origin + self.origin.elapsed()
    }

    /// Converts `at` to tokio's clock.
    fn at(&self, at: Instant) -> time::Instant {
        let since = Duration::from_nanos(at.as_nanos()).saturating_sub(self.at_origin);
        self.origin + since
    }
}

/// Returns a random seed for the encryption. In a simulation, it is derived from the simulation's seed.
fn random_seed() -> io::Result<[u8; 32]> {
    let mut secret = [0; 32];
    match host::simulated() {
        Some(host) => secret[..8].copy_from_slice(&host.random().to_le_bytes()),
        None => platform::fill_random(&mut secret)?,
    }
    Ok(secret)
}

impl Layer {
    /// Passes an input to the protocol and handles its outputs.
    fn input(&mut self, input: Input<'_>) {
        self.input_at(self.clock.now(), input);
    }

    fn input_at(&mut self, now: Instant, input: Input<'_>) {
        self.inputs += 1;
        let is_timed = self.inputs <= TIMED_FIRST || self.inputs.is_multiple_of(TIMED_PERIOD);
        let before = is_timed.then(|| (self.protocol.stats(), time::Instant::now()));
        // The protocol only refuses a message to a node that was just removed from the nodelist, which may be dropped.
        let _ = self.protocol.handle_input(now, input);
        if let Some((before, begun)) = before {
            self.measured
                .add(begun.elapsed(), &before, &self.protocol.stats());
        }
        while let Some(output) = self.protocol.poll_output() {
            match output {
                Output::Transmit {
                    link,
                    to,
                    kind,
                    bytes,
                } => self.outgoing.push(((link, to, kind), bytes)),
                Output::Deliver { message, .. } => self.arrived.push_back(message),
                Output::Relayed(node) => self.hints.push_back(LinkHint::Relayed(node)),
                Output::SlowReassembly(node) => {
                    self.hints.push_back(LinkHint::SlowReassembly(node));
                }
                Output::Gone(node) => self.hints.push_back(LinkHint::ProcessGone(node)),
                Output::PortReported(node) => self.hints.push_back(LinkHint::PortReported(node)),
                Output::Restarted(node) => self.hints.push_back(LinkHint::Restarted(node)),
                Output::Event(Event::Caller { node, has_cluster }) => {
                    let node = node.0;
                    self.pass_call(self.sender.map(|from| Contact::Ping {
                        node,
                        from,
                        has_cluster,
                    }));
                }
                Output::Event(Event::AnswerFromOtherAddress(NodeId(node))) => {
                    self.pass_call(self.sender.map(|from| Contact::Pong { node, from }));
                }
                Output::Event(Event::Retired) => self.pass_call(Some(Contact::Retired)),
                Output::Event(Event::RetiredCaller { node, disk }) => {
                    if let Some(from) = self.sender {
                        self.protocol.dismiss(node, disk, from);
                    }
                }
                Output::Event(event) => {
                    if let Event::LinkUp { node, .. } = event {
                        self.hints.push_back(LinkHint::ProcessUp(node));
                    }
                    log::event(self.protocol.config(), &event);
                }
            }
        }
    }

    /// Tells the peer directory about a packet from a node that has no working link.
    fn pass_call(&self, call: Option<Contact>) {
        if let Some((callers, call)) = self.callers.as_ref().zip(call) {
            // If the queue is full, the report is dropped. The other node repeats its packet.
            let _ = callers.try_send(call);
        }
    }

    /// Reports all peers on a link as unreachable, after it has lost its socket.
    fn take_link_down(&mut self, link: u8) {
        let paths: Vec<_> = self.protocol.config().paths(link).collect();
        for (_, to) in paths {
            self.input(Input::Unreachable { link, to: to.ip() });
        }
    }

    /// Passes an error report from a link's socket to the protocol.
    fn on_error_report(&mut self, link: u8, report: Report) {
        match report {
            Report::Refused(to, quoted) => self.input(Input::Refused {
                link,
                to,
                quoted: &quoted,
            }),
            Report::Other => {}
            Report::TooLong(to, mtu) => {
                let mtu = u16::try_from(mtu).unwrap_or(u16::MAX);
                self.input(Input::TooLong { link, to, mtu });
            }
        }
    }

    fn deadline(&self) -> Option<time::Instant> {
        self.protocol.poll_timeout().map(|at| self.clock.at(at))
    }
}

impl KnetSocket {
    /// Opens the sockets of all links. Link 0 uses the socket `given`, unless it is `None`.
    pub(super) fn bind(knet: &Knet, given: Option<&UdpSocket>) -> io::Result<Self> {
        let seed = random_seed()?;
        let clock = Clock::start()?;
        let mut slots = Slots::new(knet.links.credentials.as_ref(), &seed);
        if let Some(next) = &knet.links.next {
            slots.prepare(Some(next));
        }
        let protocol = Protocol::new(clock.now(), knet.links.config.clone(), slots);
        let protocol = protocol.map_err(io::Error::other)?;
        Ok(Self {
            layer: Layer {
                protocol: if knet.was_bound {
                    protocol.resumed(knet.last_sequence.load(Ordering::Relaxed))
                } else {
                    protocol
                },
                clock,
                outgoing: Vec::new(),
                sent: 0,
                arrived: Batch::new(),
                hints: VecDeque::new(),
                callers: knet.callers.clone(),
                sender: None,
                inputs: 0,
                measured: KnetStatistics::default(),
            },
            ports: Ports::bind(&knet.links.own, knet.addresses.states(), given)?,
            coalescer: Coalescer::default(),
            alarm: Alarm::kernel(),
            consecutive_batches: 0,
            error: None,
            last_sequence: Arc::clone(&knet.last_sequence),
        })
    }

    /// Applies changed links. Unchanged ones keep their state.
    pub(super) fn reconfigure(&mut self, knet: &Knet) {
        self.layer
            .input(Input::Reconfigure(knet.links.config.clone()));
        for link in self.ports.set_addresses(&knet.links.own) {
            self.layer.take_link_down(link);
        }
    }

    /// Takes one step of the change to new credentials. A socket that was bound during the change already has them.
    pub(super) fn rekey(&mut self, step: Rekey) {
        self.layer.input(Input::Rekey(step));
    }

    /// Waits until there is something to do.
    async fn wait(&mut self) {
        let Layer {
            arrived,
            outgoing,
            hints,
            ..
        } = &self.layer;
        let has_work = !arrived.is_empty() || !outgoing.is_empty() || !hints.is_empty();
        if has_work || self.consecutive_batches > 0 {
            return;
        }
        let deadlines = [self.layer.deadline(), self.ports.deadline()];
        let deadline = deadlines.into_iter().flatten().min();
        tokio::select! {
            biased;
            () = self.ports.ready() => {}
            () = self.alarm.sleep_until(deadline) => {}
        }
    }

    /// Passes pending datagrams and error reports of all links to the protocol, until there is a batch of messages. Returns true if no more
    /// are pending.
    fn read(&mut self) -> bool {
        let Self { layer, ports, .. } = self;
        let mut drained = true;
        for link in links() {
            let Some(port) = &mut ports.ends[usize::from(link)].port else {
                continue;
            };
            for report in std::iter::from_fn(|| port.report()).take(REPORTS_MAX) {
                layer.on_error_report(link, report);
            }
            match read_port(layer, link, port) {
                Ok(all) => drained &= all,
                Err(error) => {
                    ports.fail(link, &error);
                    layer.take_link_down(link);
                }
            }
        }
        drained
    }

    /// Handles the protocol's timers if they are due.
    async fn handle_timeout(&mut self) {
        let now = time::Instant::now();
        let Some(due) = self.layer.deadline().filter(|due| *due <= now) else {
            return;
        };
        if now - due > LATE {
            // Yielding lets the runtime poll the sockets, so that pongs which arrived during the pause are seen before a link is declared
            // down.
            yield_now().await;
            self.read();
        }
        self.layer.input(Input::Timeout);
    }

    /// Sends the queued datagrams, grouped by destination. If `end_with_token` is true, the last datagram with data is the token, which
    /// stays last.
    async fn flush(&mut self, end_with_token: bool) {
        let Self {
            layer,
            ports,
            coalescer,
            error,
            ..
        } = self;
        // An earlier call may have been cancelled after it had sent some of the datagrams.
        layer.outgoing.drain(..layer.sent);
        layer.sent = 0;
        sort_by_destination(&mut layer.outgoing, end_with_token);
        let mut reports = Vec::new();
        let mut rest = &layer.outgoing[..];
        while let Some(&((link, to, kind), _)) = rest.first() {
            let Some(port) = &mut ports.ends[usize::from(link)].port else {
                let others = rest.iter().position(|((other, ..), _)| *other != link);
                rest = &rest[others.unwrap_or(rest.len())..];
                continue;
            };
            let Some(run) = coalescer.next_run(&mut rest, port.segments_max()) else {
                break;
            };
            let before = (port.counters.unsent, port.retries);
            let sent = port.send(to, &run).await;
            let (errors, retries) = (port.counters.unsent - before.0, port.retries - before.1);
            let to = to.ip();
            if errors + retries > 0 {
                reports.push(Input::SendFailed {
                    link,
                    to,
                    kind,
                    errors,
                    retries,
                });
            }
            // The error is reported, but doesn't take the link down, because it may stem from a forged ICMP packet. Only unanswered pings
            // do that.
            if let (Err(failed), PacketType::Data) = (sent, kind) {
                error.get_or_insert(failed);
            }
            layer.sent = layer.outgoing.len() - rest.len();
        }
        layer.outgoing.clear();
        layer.sent = 0;
        for report in reports {
            layer.input(report);
        }
    }
}

/// A datagram with at least this many bytes counts as part of a burst. Full fragments are longer even with the smallest MTU, and shorter
/// datagrams hardly fill a queue.
const FRAGMENT_MIN: usize = 400;

/// Sorts the datagrams by destination, so that one system call can send several of them. The protocol rotates which node gets the first
/// copy of a long message, and that node stays first.
///
/// With `end_with_token`, the token stays last. If it overtook the messages for other nodes, flow control wouldn't see the queue on a
/// narrow uplink. The messages for the token's receiver normally go just before the token. They don't when it is that node's turn to be
/// first in a burst, because a short queue would otherwise drop that node's copies every time.
fn sort_by_destination<A: Copy + Ord>(
    outgoing: &mut [((u8, A, PacketType), Bytes)],
    end_with_token: bool,
) {
    let token = outgoing
        .iter()
        .rposition(|((.., kind), _)| *kind == PacketType::Data);
    let token = token.filter(|_| end_with_token);
    let mut last = token.map(|index| outgoing[index].0.1);
    let longest = outgoing.iter().rev().max_by_key(|(_, bytes)| bytes.len());
    let first = longest.map(|((_, to, _), _)| *to);
    let mut burst = outgoing
        .iter()
        .filter(|((_, to, _), bytes)| Some(*to) == first && bytes.len() >= FRAGMENT_MIN);
    let mut end = outgoing.len();
    if let Some(token) = token.filter(|_| first == last && burst.nth(1).is_some()) {
        // With several active links, each has a copy of the token.
        let is_copy = |(_, bytes): &&(_, Bytes)| *bytes == outgoing[token].1;
        end = token - outgoing[..token].iter().rev().take_while(is_copy).count();
        last = None;
    }
    outgoing[..end]
        .sort_by_key(|((link, to, _), _)| (*link, Some(*to) == last, Some(*to) < first, *to));
}

/// Passes a socket's pending datagrams to the protocol, up to one batch. Returns true if no more are pending.
fn read_port(layer: &mut Layer, link: u8, port: &mut Port) -> io::Result<bool> {
    // The number of calls is limited too, so that a flood of invalid datagrams can't keep the loop from its timers.
    for _ in 0..BATCH_MAX {
        if layer.arrived.len() >= BATCH_MAX {
            break;
        }
        let mut received = None;
        let drained = port.receive_in_place(|bytes, from| {
            layer.sender = Some(from);
            let (now, from) = (
                *received.get_or_insert_with(|| layer.clock.now()),
                from.ip(),
            );
            layer.input_at(now, Input::Datagram { link, from, bytes });
            true
        })?;
        if drained {
            return Ok(true);
        }
    }
    Ok(false)
}

impl Socket for KnetSocket {
    async fn send(&mut self, datagrams: &[(Target, Bytes)]) -> io::Result<()> {
        let mut bytes = 0;
        for (index, (to, message)) in datagrams.iter().enumerate() {
            self.layer.input(Input::Send { to: *to, message });
            bytes += message.len();
            // The segments of a replica's stream share a system call. Any other datagram for a single node is sent at once: it may be the
            // token, for which the next node is waiting.
            let is_in_burst = Topic::Replicas.content(message).is_some()
                && datagrams.get(index + 1).is_some_and(|(next, _)| next == to);
            if bytes >= FLUSH_BYTES || *to != Target::All && !is_in_burst {
                bytes = 0;
                self.flush(*to != Target::All).await;
            }
        }
        self.flush(false).await;
        self.error.take().map_or(Ok(()), Err)
    }

    async fn receive(&mut self, batch: &mut Batch) -> io::Result<()> {
        self.wait().await;
        for link in self.ports.update() {
            self.layer.take_link_down(link);
        }
        let drained = self.read();
        self.consecutive_batches = if drained {
            0
        } else {
            self.consecutive_batches + 1
        };
        if drained
            || self
                .consecutive_batches
                .is_multiple_of(CONSECUTIVE_BATCHES_MAX)
        {
            self.handle_timeout().await;
        }
        batch.append(&mut self.layer.arrived);
        self.flush(false).await;
        Ok(())
    }

    fn link_hint(&mut self) -> Option<LinkHint> {
        if let Some(hint) = self.layer.hints.pop_front() {
            return Some(hint);
        }
        for link in links() {
            while let Some(address) = self.ports.ends[usize::from(link)].echo.answer() {
                // Several nodes may share a host.
                let paths = self.layer.protocol.config().paths(link);
                let nodes = paths.filter(|(_, known)| known.ip() == address);
                self.layer
                    .hints
                    .extend(nodes.map(|(node, _)| LinkHint::HostUp(node)));
                if let Some(hint) = self.layer.hints.pop_front() {
                    return Some(hint);
                }
            }
        }
        None
    }

    fn ping(&mut self, node: NodeId) {
        self.layer.input(Input::Check(node));
        for link in links() {
            let end = &mut self.ports.ends[usize::from(link)];
            if let Some(own) = end.address.filter(|_| end.port.is_some()) {
                let mut paths = self.layer.protocol.config().paths(link);
                if let Some((_, to)) = paths.find(|(peer, _)| *peer == node) {
                    end.echo.ping(own.ip(), to.ip());
                }
            }
        }
    }

    /// Discards the pending messages. Pings and pongs are still processed, so that the links stay up.
    fn drain(&mut self) {
        for _ in 0..DRAIN_MAX {
            let drained = self.read();
            self.layer.arrived.clear();
            if drained {
                return;
            }
        }
    }

    fn counters(&self) -> Counters {
        let mut counters = self.ports.counters();
        counters.rejected += self.layer.protocol.stats().unlisted();
        counters
    }

    fn knet(&self) -> Option<KnetStatistics> {
        Some(KnetStatistics {
            links: self.layer.protocol.links().collect(),
            counters: self.layer.protocol.stats(),
            ..self.layer.measured.clone()
        })
    }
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
