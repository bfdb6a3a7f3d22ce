//! Pairs knet's pings with their pongs, for each link and direction, and finds the periods without
//! pongs.
//!
//! For each such gap it records what the pinged node did meanwhile, which tells a broken path from
//! a node that is off. Both the summary of `decode` and `ringwright explain` use it.

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::time::Duration;

use ringwright_totem::NodeId;

use super::{Kind, Signal};
use crate::trace::decode::datagram::KnetHeader;

/// A gap without pongs is reported from this length on, and a pong that takes longer counts as
/// lost. With `token: 1000`, corosync declares a link down after half a second.
const PAUSE_MIN: Duration = Duration::from_millis(500);

/// One direction of a link between two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Direction {
    /// The link's number.
    pub link: u8,
    /// The address that pings.
    pub from: IpAddr,
    /// The address that should answer.
    pub to: IpAddr,
}

/// What the pinged node did while its pongs were missing. Later variants are stronger evidence that
/// the network is at fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PeerState {
    /// The pinged node sent nothing.
    Silent,
    /// The pinged node sends packets.
    Sends,
    /// The pinged node answers other nodes.
    AnswersOthers,
    /// The pinged node answers the pinging node over another link.
    OtherLink,
}

/// Successive pings without a pong.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Gap {
    /// Number of pings.
    pub pings: u64,
    /// The time and the frame number of the first ping.
    pub first: (Duration, u64),
    /// Time of the next pong; `None` if the capture has no further one.
    pub until: Option<Duration>,
    /// What the pinged node did meanwhile.
    pub peer_state: PeerState,
}

/// When the pinged node was last seen before a ping.
#[derive(Clone, Copy, Debug, Default)]
struct TargetLastSeen {
    /// Its last packet of any kind.
    any: Option<Duration>,
    /// Its last pong to a third node.
    pong_to_others: Option<Duration>,
    /// Its last pong to the pinging node, over any link.
    pong_to_me: Option<Duration>,
}

/// A ping that waits for its pong.
#[derive(Clone, Copy, Debug)]
struct PendingPing {
    /// The sender's timestamp in the ping, which the pong echoes.
    clock: [u8; 16],
    /// The time and the frame number of the ping.
    at: (Duration, u64),
    /// When the pinged node had last been seen at that time.
    last_seen: TargetLastSeen,
}

/// The pings in one direction, and their pongs.
#[derive(Clone, Debug, Default)]
pub struct PingStats {
    /// The number of pings.
    pub pings: u64,
    /// The number of pongs that came in time.
    pub pongs: u64,
    /// The timestamp in the latest ping, to recognise a duplicate.
    newest: [u8; 16],
    /// The unanswered pings, oldest first.
    waiting: VecDeque<PendingPing>,
    /// The gaps that have ended.
    gaps: Vec<Gap>,
}

/// Pairs pings with pongs.
#[derive(Debug, Default)]
pub struct Pings {
    /// The statistics of each direction.
    directions: BTreeMap<Direction, PingStats>,
    /// The node that each address belongs to.
    nodes: BTreeMap<IpAddr, NodeId>,
    /// When each node was last seen.
    last_seen: BTreeMap<NodeId, Duration>,
    /// Time of each node's last pong to each other node.
    pongs: BTreeMap<NodeId, BTreeMap<NodeId, Duration>>,
    /// The time of the last packet.
    end: Duration,
}

impl Pings {
    /// Starts with the known addresses; others are learnt from their nodes' packets.
    pub fn new(nodes: BTreeMap<IpAddr, NodeId>) -> Self {
        Self {
            nodes,
            ..Self::default()
        }
    }

    /// Records a packet.
    pub fn record(&mut self, signal: &Signal) {
        let datagram = &signal.datagram;
        self.end = datagram.time;
        let Some(KnetHeader { node, .. }) = datagram.carrier else {
            return;
        };
        let (from, to) = (datagram.from.ip(), datagram.to.ip());
        self.nodes.insert(from, node);
        self.last_seen.insert(node, datagram.time);
        match signal.kind {
            Kind::Ping(ping) => {
                let sent = PendingPing {
                    clock: ping.time,
                    at: (datagram.time, datagram.frame),
                    last_seen: self.last_seen_of(to, node),
                };
                let link = ping.link;
                self.directions
                    .entry(Direction { link, from, to })
                    .or_default()
                    .ping(sent);
            }
            Kind::Pong(ping) => {
                if let Some(&pinger) = self.nodes.get(&to) {
                    let pongs = self.pongs.entry(node).or_default();
                    pongs.insert(pinger, datagram.time);
                }
                let direction = Direction {
                    link: ping.link,
                    from: to,
                    to: from,
                };
                if let Some(answers) = self.directions.get_mut(&direction) {
                    answers.pong(ping.time, datagram.time);
                }
            }
            _ => {}
        }
    }

    /// Returns when the node with this address was last seen.
    fn last_seen_of(&self, address: IpAddr, me: NodeId) -> TargetLastSeen {
        let Some(node) = self.nodes.get(&address) else {
            return TargetLastSeen::default();
        };
        let pongs = self.pongs.get(node);
        let to_others = pongs.into_iter().flatten().filter(|(to, _)| **to != me);
        TargetLastSeen {
            any: self.last_seen.get(node).copied(),
            pong_to_others: to_others.map(|(_, at)| *at).max(),
            pong_to_me: pongs.and_then(|pongs| pongs.get(&me)).copied(),
        }
    }

    /// Returns the node that has an address, if it is known.
    pub fn node(&self, address: IpAddr) -> Option<NodeId> {
        self.nodes.get(&address).copied()
    }

    /// Returns each direction, ordered by link.
    pub fn directions(&self) -> impl Iterator<Item = (Direction, &PingStats)> {
        self.directions
            .iter()
            .map(|(direction, answers)| (*direction, answers))
    }

    /// Returns the gaps without pongs in each direction, the strongest evidence of a network fault
    /// first.
    pub fn gaps(&self) -> Vec<(Direction, Gap)> {
        let mut gaps: Vec<_> = self
            .directions()
            .flat_map(|(direction, answers)| {
                let lost = answers.waiting.len();
                let open = gap(&answers.waiting, lost, None, self.end);
                let gaps = answers.gaps.iter().copied().chain(open);
                gaps.map(move |gap| (direction, gap))
            })
            .collect();
        gaps.sort_by_key(|(_, gap)| (Reverse(gap.peer_state), Reverse(gap.pings)));
        gaps
    }
}

impl PingStats {
    fn ping(&mut self, sent: PendingPing) {
        // A capture may hold a packet twice: from several interfaces, or flooded by a switch.
        if self.newest == sent.clock {
            return;
        }
        self.newest = sent.clock;
        self.pings += 1;
        self.waiting.push_back(sent);
    }

    fn pong(&mut self, clock: [u8; 16], now: Duration) {
        let mut waiting = self.waiting.iter();
        let Some(index) = waiting.rposition(|sent| sent.clock == clock) else {
            return;
        };
        // A process that resumes after a pause answers all pings at once. These late pongs don't
        // count.
        let late = |sent: &&PendingPing| now.saturating_sub(sent.at.0) > PAUSE_MIN;
        let late = self.waiting.iter().take_while(late).count();
        let gap = gap(&self.waiting, index.max(late), Some(now), now);
        self.gaps.extend(gap);
        if index < late {
            self.waiting.drain(..late);
        } else {
            self.pongs += 1;
            self.waiting.drain(..=index);
        }
    }
}

/// Returns the gap made by the first `lost` pings, if it is long enough.
fn gap(
    waiting: &VecDeque<PendingPing>,
    lost: usize,
    until: Option<Duration>,
    end: Duration,
) -> Option<Gap> {
    let (first, newest) = (waiting.front()?, waiting.get(lost.checked_sub(1)?)?);
    if lost < 2 || end.saturating_sub(first.at.0) < PAUSE_MIN {
        return None;
    }
    let since = |sign: Option<Duration>| sign.is_some_and(|at| at > first.at.0);
    let TargetLastSeen {
        any,
        pong_to_others,
        pong_to_me,
    } = newest.last_seen;
    Some(Gap {
        pings: lost as u64,
        first: first.at,
        until,
        peer_state: if since(pong_to_me) {
            PeerState::OtherLink
        } else if since(pong_to_others) {
            PeerState::AnswersOthers
        } else if since(any) {
            PeerState::Sends
        } else {
            PeerState::Silent
        },
    })
}

impl Gap {
    /// Describes the gap; `peer` is the pinged node, or `None` if neither node answers the other.
    pub fn text(&self, peer: Option<&str>) -> String {
        let (pings, first) = (self.pings, self.first.0.as_secs_f64());
        let when = match self.until {
            Some(until) => format!("from {first:.1} to {:.1} s", until.as_secs_f64()),
            None => format!("since {first:.1} s"),
        };
        let peer_state = match (self.peer_state, peer) {
            (PeerState::OtherLink, _) => "another link works".into(),
            (PeerState::Silent, Some(peer)) => format!("{peer} is silent"),
            (PeerState::Sends, Some(peer)) => format!("{peer} sends"),
            (PeerState::AnswersOthers, Some(peer)) => format!("{peer} answers other nodes"),
            (PeerState::Silent, None) => "both are silent".into(),
            (PeerState::Sends, None) => "both send".into(),
            (PeerState::AnswersOthers, None) => "both answer other nodes".into(),
        };
        format!("{pings} pings, no pong {when}; {peer_state}")
    }

    /// Returns true if the gaps overlap in time.
    pub fn overlaps(&self, other: &Self) -> bool {
        let begins_in =
            |one: &Self, other: &Self| other.until.is_none_or(|until| one.first.0 < until);
        begins_in(self, other) && begins_in(other, self)
    }

    /// Extends the gap by another one that has the same cause.
    pub fn extend(&mut self, other: &Self) {
        self.pings += other.pings;
        self.first = self.first.min(other.first);
        self.until = self
            .until
            .zip(other.until)
            .map(|(one, other)| one.max(other));
        self.peer_state = self.peer_state.min(other.peer_state);
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use ringwright_node::unstable::knet::packet::Ping;

    use super::*;
    use crate::trace::decode::datagram::Datagram;

    /// A ping of node `from` in milliseconds after the start, and its pong if there is one.
    fn exchange(pings: &mut Pings, at: u64, from: u8, to: u8, link: u8, answered: bool) {
        let address = |node: u8| (IpAddr::from([10, 0, link, node]), 5405 + u16::from(link)).into();
        let mut clock = [0; 16];
        clock[..8].copy_from_slice(&at.to_le_bytes());
        clock[8] = to;
        let ping = Ping {
            link,
            time: clock,
            seq: 0,
            timed: true,
            number: 0,
        };
        let mut say = |from: u8, to: u8, kind| {
            pings.record(&Signal {
                datagram: Datagram {
                    frame: at,
                    time: Duration::from_millis(at),
                    from: address(from),
                    to: address(to),
                    link: crate::trace::decode::link::Hop::default(),
                    payload: Bytes::new(),
                    carrier: Some(KnetHeader {
                        node: NodeId(from.into()),
                        suite: ringwright_node::unstable::knet::Suite::CLEAR,
                    }),
                },
                kind,
            });
        };
        say(from, to, Kind::Ping(ping));
        if answered {
            say(to, from, Kind::Pong(ping));
        }
    }

    fn texts(pings: &Pings) -> Vec<String> {
        let gaps = pings.gaps().into_iter();
        gaps.map(|(direction, gap)| {
            format!(
                "{} > {}: {}",
                direction.from,
                direction.to,
                gap.text(Some("it"))
            )
        })
        .collect()
    }

    #[test]
    fn gap_reports_state_of_pinged_node() {
        let mut pings = Pings::default();
        for at in (0..20).map(|round| round * 1000) {
            let is_cut = (5000..9000).contains(&at);
            exchange(&mut pings, at, 1, 2, 0, !is_cut);
            exchange(&mut pings, at + 10, 2, 1, 0, !is_cut);
            exchange(&mut pings, at + 20, 3, 2, 0, true);
            exchange(&mut pings, at + 30, 3, 1, 0, at != 7000);
            exchange(&mut pings, at + 40, 3, 4, 0, false);
        }
        assert_eq!(
            texts(&pings),
            [
                "10.0.0.1 > 10.0.0.2: 4 pings, no pong from 5.0 to 9.0 s; it answers other nodes",
                "10.0.0.2 > 10.0.0.1: 4 pings, no pong from 5.0 to 9.0 s; it answers other nodes",
                "10.0.0.3 > 10.0.0.4: 20 pings, no pong since 0.0 s; it is silent",
            ]
        );
    }

    #[test]
    fn gap_reports_other_working_link() {
        let mut pings = Pings::default();
        for at in (0..20).map(|round| round * 250) {
            exchange(&mut pings, at, 1, 2, 0, at < 2000);
            exchange(&mut pings, at, 1, 2, 0, false);
            exchange(&mut pings, at + 10, 1, 2, 1, true);
        }
        assert_eq!(
            texts(&pings),
            ["10.0.0.1 > 10.0.0.2: 12 pings, no pong since 2.0 s; another link works"]
        );
        let counts: Vec<_> = pings
            .directions()
            .map(|(direction, a)| (direction.link, a.pings, a.pongs))
            .collect();
        assert_eq!(counts, [(0, 20, 8), (1, 20, 20)]);
    }
}
