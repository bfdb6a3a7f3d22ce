//! One record for each other node, which all replicas of this node share: its round trip, its
//! congestion window, and how promptly it answers. The replicas also share their datagrams here.
//!
//! A node pings its peers in *rounds*, and only while a replica has a reason: an idle node sends
//! nothing. Each replica draws its own conclusions from the answers.

pub(crate) mod path;

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::mem::take;
use core::time::Duration;

use ringwright_map::VecMap;

use crate::format::packet::{Body, Frame, Lane};
use crate::format::stored::Voters;
use path::{ACK_DELAY, Path, RoundTrip};

/// The shortest time between two rounds.
pub(crate) const PERIOD: Duration = Duration::from_millis(10);
/// The number of rounds by which the peers are compared.
pub(crate) const ROUNDS: u32 = 32;
/// A ping that is lost counts as an answer after this many periods.
const LOST_PERIODS: u32 = 10;
/// The longest period that another node can ask for.
const PERIOD_MAX: Duration = Duration::from_mins(1);
/// A peer is part of all rounds for this long after a replica has asked for it, so that the rounds
/// stay comparable.
const WATCH_TIME: Duration = Duration::from_secs(1);
/// A record that hasn't been used for this long is forgotten.
const IDLE_TIME: Duration = Duration::from_mins(10);
/// Frames share a datagram up to this length. With encryption, it fits into one Ethernet frame.
const DATAGRAM_BYTES: usize = 1320;
/// A command counts as much work as sending or receiving this many bytes.
const COMMAND_WORK: usize = 2048;
/// A node is under load once it has done this much work within a second.
const LOAD_WORK: usize = 1000 * COMMAND_WORK;
/// It then counts as under load for this long, because a stall of the whole machine interrupts the
/// work.
const LOAD_MEMORY: Duration = Duration::from_secs(5);

/// Rounds the time for a packet that isn't urgent down to a grid, so that such packets of all
/// replicas share datagrams.
pub(crate) fn align(time: Duration) -> Duration {
    let step = ACK_DELAY.subsec_nanos() / 2;
    Duration::new(time.as_secs(), time.subsec_nanos() / step * step)
}

/// A packet from another node, for [`Replica::on_packet`](crate::Replica::on_packet).
#[derive(Debug)]
pub struct Packet {
    /// The [channel](crate::Replica::channel) of the replica that is to get the packet.
    pub channel: u64,
    /// The sender.
    pub(crate) from: u32,
    /// The content.
    pub(crate) body: Body,
}

/// The record of one other node.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Peer {
    /// The congestion window and the smoothed round trip.
    path: Path,
    /// When the peer last answered a ping or acknowledged a segment.
    answered_at: Option<Duration>,
    /// The round trip of the last ping, or of a quicker segment since. A sudden increase is capped.
    ping_time: Option<Duration>,
    /// Until when the rounds include the peer.
    watched_until: Duration,
    /// The nodes that the next ping asks the peer to measure.
    also: BTreeSet<u32>,
    /// The total delays that the peer has last reported of other nodes.
    delays: VecMap<u32, Duration>,
}

/// One ping to each watched peer, sent at the same time.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Round {
    /// When the pings were sent.
    sent: Duration,
    /// The time that each peer took to answer; `None` while it hasn't.
    delays: VecMap<u32, Option<Duration>>,
}

/// Finds out whether this node has so much to do that late answers are normal.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Load {
    /// When the present second of counting ends.
    counts_until: Duration,
    /// The work in that second, in bytes.
    work: usize,
    /// When the last period of load began.
    since: Duration,
    /// When that period ends, unless more work comes.
    until: Duration,
}

impl Load {
    fn add(&mut self, now: Duration, work: usize) {
        if now >= self.counts_until {
            (self.counts_until, self.work) = (now + Duration::from_secs(1), 0);
        }
        self.work = self.work.saturating_add(work);
        if self.work >= LOAD_WORK && core::mem::replace(&mut self.until, now + LOAD_MEMORY) <= now {
            self.since = now;
        }
    }
}

/// The other nodes, as all replicas of one node see them. Drain [`Peers::poll_transmit`] after the
/// outputs of all replicas.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Peers {
    /// This node's id.
    me: u32,
    /// The bytes with which each datagram begins.
    header: Vec<u8>,
    /// The records, by node id.
    records: VecMap<u32, Peer>,
    /// The last [`ROUNDS`] rounds.
    rounds: VecDeque<Round>,
    /// The time from one round to the next.
    period: Duration,
    /// True if a replica or another node has asked for the next round.
    wants_round: bool,
    /// How much this node has to do.
    load: Load,
    /// The datagram to each node that still has room.
    open: VecMap<u32, Vec<u8>>,
    /// The datagrams that are full, with their receivers.
    full: VecDeque<(u32, Vec<u8>)>,
}

impl Peers {
    /// Creates the records of node `me`. Each datagram begins with `header`, which the receiver has
    /// to remove.
    pub fn new(me: u32, header: Vec<u8>) -> Self {
        Self {
            me,
            header,
            ..Self::default()
        }
    }

    /// Handles a datagram of a node, and returns its packets for replicas; `None` if it can't be
    /// decoded.
    pub fn on_datagram(
        &mut self,
        now: Duration,
        from: u32,
        mut datagram: &[u8],
    ) -> Option<Vec<Packet>> {
        let mut packets = Vec::new();
        self.load.add(now, datagram.len());
        while !datagram.is_empty() && from != self.me {
            let frame;
            (frame, datagram) = postcard::take_from_bytes(datagram).ok()?;
            match frame {
                Frame::Ping { sent, period, also } => {
                    if !also.is_empty() {
                        self.watch(now, &also, period.clamp(PERIOD, PERIOD_MAX));
                    }
                    let rounds = self.rounds_with(also.iter().copied(), Duration::ZERO);
                    let delays = also
                        .iter()
                        .map(|node| (*node, self.total_delay(now, *node, rounds.iter().copied())))
                        .collect();
                    self.push(from, &Frame::Pong { sent, delays });
                }
                Frame::Pong { sent, delays } => self.on_pong(now, from, sent, delays),
                Frame::Replica(channel, body) => {
                    if let (Body::Ack(ack), Some(peer)) = (&body, self.records.get_mut(&from)) {
                        peer.answered_at = Some(now);
                        // Pings may be rare, and an old, slow ping must not slow the checks down.
                        let round_trip = now.saturating_sub(ack.echo.saturating_add(ack.delay));
                        peer.ping_time = peer.ping_time.map(|time| time.min(round_trip));
                    }
                    packets.push(Packet {
                        channel: u64::from_le_bytes(channel),
                        from,
                        body,
                    });
                }
            }
        }
        Some(packets)
    }

    fn on_pong(&mut self, now: Duration, from: u32, sent: Duration, delays: VecMap<u32, Duration>) {
        let (delay, before) = (now.saturating_sub(sent), self.ping_time(from));
        if let Some(peer) = self.records.get_mut(&from) {
            (peer.answered_at, peer.ping_time) = (Some(now), Some(delay.min(before * 2 + PERIOD)));
            if !delays.is_empty() {
                peer.delays = delays;
            }
        }
        let round = self.rounds.iter_mut().rfind(|it| it.sent == sent);
        if let Some(known) = round.and_then(|it| it.delays.get_mut(&from)) {
            known.get_or_insert(delay);
        }
    }

    /// Returns the next datagram and its receiver. It has at most 1,400 bytes, unless there are
    /// dozens of voters. It may be lost, repeated or late.
    pub fn poll_transmit(&mut self, now: Duration) -> Option<(u32, Vec<u8>)> {
        if self.poll_timeout().is_some_and(|at| at <= now) {
            self.send_round(now);
        }
        let next = self.full.pop_front().or_else(|| {
            let to = *self.open.keys().next()?;
            Some((to, self.open.remove(&to)?))
        })?;
        self.load.add(now, next.1.len());
        Some(next)
    }

    /// Returns when to call [`Peers::poll_transmit`] at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        self.wants_round.then(|| {
            self.rounds
                .back()
                .map_or(Duration::ZERO, |it| it.sent + self.period)
        })
    }

    /// Frees the parts of the congestion windows that a replica had, which has ended.
    pub fn close(&mut self, channel: u64) {
        for peer in self.records.values_mut() {
            for lane in [Lane::Main, Lane::Bulk] {
                peer.path.set_in_flight((lane, channel), 0);
            }
        }
    }

    fn send_round(&mut self, now: Duration) {
        self.records.retain(|_, it| {
            now < it.watched_until.max(it.answered_at.unwrap_or_default()) + IDLE_TIME
        });
        let watched = self
            .records
            .iter_mut()
            .filter(|(_, it)| now < it.watched_until);
        let pings: Vec<_> = watched
            .map(|(node, it)| (*node, take(&mut it.also)))
            .collect();
        if self.rounds.len() == ROUNDS as usize {
            self.rounds.pop_front();
        }
        self.rounds.push_back(Round {
            sent: now,
            delays: pings.iter().map(|it| (it.0, None)).collect(),
        });
        self.wants_round = false;
        for (to, also) in pings {
            self.push(
                to,
                &Frame::Ping {
                    sent: now,
                    period: self.period,
                    also,
                },
            );
        }
    }

    /// Queues a replica's packet.
    pub(crate) fn send(&mut self, to: u32, channel: u64, body: Body) {
        self.push(to, &Frame::Replica(channel.to_le_bytes(), body));
    }

    fn push(&mut self, to: u32, frame: &Frame) {
        let len = postcard::serialize_with_flavor(frame, postcard::ser_flavors::Size::default())
            .expect("counting bytes never fails");
        let datagram = self.open.entry(to).or_default();
        if !datagram.is_empty() && datagram.len() + len > DATAGRAM_BYTES {
            self.full.push_back((to, take(datagram)));
        }
        if datagram.is_empty() {
            datagram.reserve(256.max(self.header.len() + len));
            datagram.extend_from_slice(&self.header);
        }
        *datagram = postcard::to_extend(frame, take(datagram))
            .expect("serialization to a vector never fails");
    }

    /// Asks for one more round that includes these nodes, at most `period` after the last round.
    pub(crate) fn watch(&mut self, now: Duration, nodes: &BTreeSet<u32>, period: Duration) {
        for node in nodes.iter().filter(|it| **it != self.me) {
            self.records.entry(*node).or_default().watched_until = now + period + WATCH_TIME;
            self.period = if core::mem::replace(&mut self.wants_round, true) {
                self.period.min(period)
            } else {
                period
            };
        }
    }

    /// Has the next round ask these nodes, except their sequencer, to measure each other too.
    pub(crate) fn ask_to_compare(&mut self, nodes: &BTreeSet<u32>, sequencer: u32) {
        for node in nodes.iter().filter(|it| ![self.me, sequencer].contains(it)) {
            self.records.entry(*node).or_default().also.extend(nodes);
        }
    }

    pub(crate) fn path(&mut self, node: u32) -> &mut Path {
        &mut self.records.entry(node).or_default().path
    }

    /// Returns the latest round trip to a node.
    pub(crate) fn ping_time(&self, node: u32) -> Duration {
        self.records
            .get(&node)
            .map_or(RoundTrip::default().smoothed(), |it| {
                it.ping_time.unwrap_or(it.path.round_trip.smoothed())
            })
    }

    /// Returns how long a node's acknowledgement may take, unless the node is slower than before,
    /// or slower than a majority of the other `voters`.
    pub(crate) fn answer_time(&self, node: u32, voters: Option<&Voters>) -> Duration {
        let time = |other| {
            if other == self.me {
                Duration::ZERO
            } else {
                self.ping_time(other)
            }
        };
        let majority = voters.and_then(|voters| majority_delay(node, voters, time));
        majority.map_or(time(node), |delay| delay.min(time(node))) * 5 / 4 + ACK_DELAY
    }

    pub(crate) fn has_answered_since(&self, node: u32, time: Duration) -> bool {
        self.records
            .get(&node)
            .is_some_and(|it| it.answered_at >= Some(time))
    }

    /// Counts committed commands towards this node's load.
    pub(crate) fn on_commands(&mut self, now: Duration, count: usize) {
        self.load.add(now, count.saturating_mul(COMMAND_WORK));
    }

    /// Returns since when this node has been under load, if it is.
    pub(crate) fn loaded_since(&self, now: Duration) -> Option<Duration> {
        (now < self.load.until).then_some(self.load.since)
    }

    /// Returns the rounds since a time that included all these nodes. A round that only pinged the
    /// sequencer would add to the sequencer's delays alone.
    fn rounds_with(&self, nodes: impl Iterator<Item = u32>, since: Duration) -> Vec<&Round> {
        let first = self.rounds.partition_point(|round| round.sent < since);
        let mut rounds = None;
        for node in nodes.filter(|node| *node != self.me) {
            rounds
                .get_or_insert_with(|| self.rounds.range(first..).collect::<Vec<_>>())
                .retain(|round| round.delays.contains_key(&node));
        }
        rounds.unwrap_or_default()
    }

    fn total_delay<'a>(
        &self,
        now: Duration,
        node: u32,
        rounds: impl Iterator<Item = &'a Round>,
    ) -> Duration {
        let delay = |round: &Round| {
            Some(
                round
                    .delays
                    .get(&node)?
                    .unwrap_or(now.saturating_sub(round.sent)),
            )
        };
        rounds
            .filter_map(delay)
            .map(|it| it.min(self.period * LOST_PERIODS))
            .sum()
    }

    /// Returns the sequencer's [`excess`] in this node's rounds since a time.
    pub(crate) fn own_excess(
        &self,
        now: Duration,
        since: Duration,
        sequencer: u32,
        voters: &Voters,
    ) -> Duration {
        let rounds = self.rounds_with(voters.iter().map(|(node, _)| node), since);
        excess(sequencer, voters, |node| {
            self.total_delay(now, node, rounds.iter().copied())
        })
    }

    /// Returns the sequencer's [`excess`] as another node has reported it.
    pub(crate) fn reported_excess(&self, by: u32, sequencer: u32, voters: &Voters) -> Duration {
        excess(sequencer, voters, |node| {
            self.records
                .get(&by)
                .and_then(|it| it.delays.get(&node).copied())
                .unwrap_or_default()
        })
    }
}

/// Returns by how much the sequencer's total delay exceeds five quarters of that of the slowest
/// voter that a majority without the sequencer would need. So neither a slow network nor a stall of
/// the whole machine counts against the sequencer.
fn excess(sequencer: u32, voters: &Voters, total: impl Fn(u32) -> Duration) -> Duration {
    majority_delay(sequencer, voters, &total).map_or(Duration::ZERO, |delay| {
        total(sequencer).saturating_sub(delay.saturating_mul(5) / 4)
    })
}

/// Returns the delay of the slowest voter that a majority without the sequencer would need; `None`
/// if there is no such majority.
fn majority_delay(
    sequencer: u32,
    voters: &Voters,
    delay: impl Fn(u32) -> Duration,
) -> Option<Duration> {
    let others = voters.iter().filter(|(node, _)| *node != sequencer);
    let mut delays: Vec<_> = others.map(|(node, _)| delay(node)).collect();
    delays.sort_unstable();
    delays.get(voters.len() / 2).copied()
}
