//! `corosync-qnetd`: decides which clients cast the vote. It stores nothing, so a new process votes
//! for whoever comes first.

use std::collections::VecDeque;

use ringwright_map::VecMap;
use ringwright_totem::{Instant, NodeId, RingId};

use super::{Algorithm, Options, Reply, Request, Ring, TieBreaker};

/// A running server.
#[derive(Debug, Default)]
pub(crate) struct Server {
    /// The connected clients.
    sessions: VecMap<NodeId, Session>,
    /// With `ffsplit`, the members of the side that was chosen last.
    chosen: Vec<NodeId>,
    /// With `ffsplit`, the clients that have to confirm that they cast no vote, before the chosen
    /// side gets it.
    unconfirmed: Vec<NodeId>,
    /// The number of the last decision of `ffsplit`.
    decision: u64,
    /// The messages that the caller hasn't taken yet, each with its receiver.
    pub(crate) replies: VecDeque<(NodeId, Reply)>,
}

/// What the server knows about a client.
#[derive(Debug)]
struct Session {
    /// The client's settings.
    options: Options,
    /// The ring that the client has reported last; it has no members until the first report.
    ring: Ring,
    /// The time of the client's last message.
    heard: Instant,
    /// With `lms`, the last answer.
    standing: Standing,
}

/// The last answer of `lms` to a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Standing {
    /// The client has at most been told that another side has the vote already.
    Newcomer,
    /// The client has to wait, and the server decides again at this time.
    Waits(Instant),
    /// The client has got the vote, or has been denied it.
    Casts(bool),
}

impl Session {
    /// Returns the time at which the server drops the client, unless a message arrives.
    fn expiry(&self) -> Instant {
        self.heard + self.options.heartbeat() * 3 / 2
    }

    fn retry_at(&self) -> Option<Instant> {
        match self.standing {
            Standing::Waits(at) => Some(at),
            _ => None,
        }
    }
}

impl Server {
    /// Returns the connected clients.
    pub(crate) fn clients(&self) -> impl Iterator<Item = NodeId> {
        self.sessions.keys().copied()
    }

    /// Returns the time of the next timer.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        let timers = |session: &Session| [Some(session.expiry()), session.retry_at()];
        self.sessions.values().flat_map(timers).flatten().min()
    }

    /// Drops silent clients, and decides again for clients that wait.
    pub(crate) fn on_timer(&mut self, now: Instant) {
        for node in self.clients().collect::<Vec<_>>() {
            let session = &self.sessions[&node];
            if session.expiry() <= now {
                self.replies.push_back((node, Reply::Close));
                self.remove(node);
            } else if session.retry_at().is_some_and(|at| at <= now) {
                self.decide_last_man(now, node, session.ring.id);
            }
        }
    }

    /// Handles a client's message.
    pub(crate) fn on_request(&mut self, now: Instant, node: NodeId, request: Request) {
        let Some(session) = self.sessions.get_mut(&node) else {
            if let Request::Connect(options, id) = request {
                let members = Vec::new();
                let session = Session {
                    options,
                    ring: Ring { id, members },
                    heard: now,
                    standing: Standing::Newcomer,
                };
                self.sessions.insert(node, session);
            }
            return;
        };
        // A rebooted machine is refused as a duplicate until its old connection has expired.
        if matches!(request, Request::Connect(..)) {
            return self.replies.push_back((node, Reply::Close));
        }
        session.heard = now;
        match (request, session.options.algorithm) {
            (Request::Ring(ring), Algorithm::HalfSplit) => {
                session.ring = ring;
                self.decide_half_split(None);
            }
            (Request::Ring(ring), Algorithm::LastMan) => {
                // The server stores the ring only afterwards, so this decision still uses the old
                // members.
                self.decide_last_man(now, node, ring.id);
                self.session(node).ring = ring;
            }
            (Request::Counted, Algorithm::LastMan) => {
                let ring = session.ring.id;
                self.decide_last_man(now, node, ring);
            }
            (Request::Confirm(number), _)
                if number == self.decision && self.unconfirmed.contains(&node) =>
            {
                self.unconfirmed.retain(|other| *other != node);
                self.grant_if_confirmed();
            }
            (Request::Echo, _) => self.replies.push_back((node, Reply::Echo)),
            (Request::Close, _) => self.remove(node),
            _ => {}
        }
    }

    fn session(&mut self, node: NodeId) -> &mut Session {
        self.sessions.get_mut(&node).expect("a connected client")
    }

    /// Forgets a client. `ffsplit` moves the vote at once, whether or not the client's node still
    /// counts it; `lms` doesn't decide again.
    fn remove(&mut self, node: NodeId) {
        let session = self.sessions.remove(&node).expect("a connected client");
        if session.options.algorithm == Algorithm::HalfSplit {
            self.decide_half_split(Some(node));
        }
    }

    fn send_vote(&mut self, node: NodeId, ring: RingId, cast: Option<bool>, number: Option<u64>) {
        let vote = Reply::Vote { ring, cast, number };
        self.replies.push_back((node, vote));
    }

    /// Chooses a side for all clients, and takes the vote from the others. `leaving` has just been
    /// removed, but still counts for its side.
    fn decide_half_split(&mut self, leaving: Option<NodeId>) {
        self.unconfirmed.clear();
        let agrees = |session: &Session| {
            let members = session.ring.members.iter();
            let mut others = members.filter_map(|member| self.sessions.get(member));
            others.all(|other| other.ring == session.ring)
        };
        // A silent client still has its old ring, so the other side waits until the server has
        // dropped that client.
        if !self.sessions.values().all(agrees) {
            return;
        }
        let rank = |(node, Session { options, ring, .. }): &(&NodeId, &Session)| {
            let is_client = |id: &&NodeId| self.sessions.contains_key(id) || leaving == Some(**id);
            let breaker = match &options.tie_breaker {
                TieBreaker::Lowest => options.nodes.first(),
                TieBreaker::Highest => options.nodes.last(),
                TieBreaker::Node(breaker) => Some(breaker),
            };
            (
                ring.members.len(),
                ring.members.iter().filter(is_client).count(),
                options.keeps_active_side && self.chosen.contains(node),
                breaker.is_some_and(|breaker| ring.members.contains(breaker)),
            )
        };
        let has_half = |(_, session): &(&NodeId, &Session)| {
            2 * session.ring.members.len() >= session.options.nodes.len()
        };
        let best = self.sessions.iter().filter(has_half).max_by_key(rank);
        self.chosen = best.map_or_else(Vec::new, |(_, session)| session.ring.members.clone());
        self.decision += 1;
        let losers = self.clients().filter(|node| !self.chosen.contains(node));
        self.unconfirmed = losers.collect();
        for node in self.unconfirmed.clone() {
            let ring = self.sessions[&node].ring.id;
            self.send_vote(node, ring, Some(false), Some(self.decision));
        }
        self.grant_if_confirmed();
    }

    /// Gives the vote to the chosen side, once no other client has it.
    fn grant_if_confirmed(&mut self) {
        if !self.unconfirmed.is_empty() {
            return;
        }
        for node in self.chosen.clone() {
            if let Some(session) = self.sessions.get(&node) {
                self.send_vote(node, session.ring.id, Some(true), Some(self.decision));
            }
        }
    }

    /// Decides for one client, whose ring is `ring`. No other client is told, so two sides may keep
    /// the vote for good (`findings/qnetd-lms-two-quorate-sides.sh`).
    fn decide_last_man(&mut self, now: Instant, node: NodeId, ring: RingId) {
        let own = &self.sessions[&node];
        let apart = || {
            let others = self.sessions.iter();
            others.filter(|(id, other)| **id != node && other.ring.id != ring)
        };
        let disagrees = apart()
            .any(|(id, other)| own.ring.members.contains(id) || other.ring.members.contains(&node));
        let is_taken = apart().any(|(_, other)| other.standing == Standing::Casts(true));
        let rings = || self.sessions.values().map(|session| session.ring.id);
        let size = |ring| rings().filter(|other| *other == ring).count();
        let most = rings().map(size).max().unwrap_or(0);
        let standing = if disagrees {
            Standing::Waits(now + own.options.heartbeat() / 4)
        } else if most == self.sessions.len() {
            Standing::Casts(true)
        } else if own.standing == Standing::Newcomer && is_taken {
            Standing::Newcomer
        } else if rings().filter(|ring| size(*ring) == most).count() == most {
            // One side has more clients than any other.
            Standing::Casts(size(ring) == most)
        } else {
            // The tie breaker's side wins even if it isn't among the largest.
            Standing::Casts(match own.options.tie_breaker {
                TieBreaker::Lowest => rings().next() == Some(ring),
                TieBreaker::Highest => rings().next_back() == Some(ring),
                TieBreaker::Node(breaker) => breaker == node,
            })
        };
        self.session(node).standing = standing;
        let waits = matches!(standing, Standing::Waits(_));
        let cast = (!waits).then_some(standing == Standing::Casts(true));
        self.send_vote(node, ring, cast, None);
    }
}
