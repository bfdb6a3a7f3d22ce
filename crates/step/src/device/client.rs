//! `corosync-qdevice`: reports its node's rings to the server, and polls the node with the server's
//! vote.

use std::collections::VecDeque;
use std::time::Duration;

use ringwright_totem::{Instant, RingId};

use super::{Options, Reply, Request, Ring};
use crate::Rng;

/// The time after which TCP first repeats a request for a connection.
const SYN_RETRY: Duration = Duration::from_secs(1);

/// A process that has registered with its node.
#[derive(Debug)]
pub(crate) struct Client {
    /// The settings at the start of the process.
    options: Options,
    /// The node's ring.
    ring: Ring,
    /// True if the node is quorate.
    is_quorate: bool,
    /// The vote with which the client polls, and the time of the next poll; `None` while it waits
    /// for the server.
    poll: Option<(bool, Instant)>,
    /// The connection to the server.
    connection: Connection,
    /// The messages that the caller hasn't taken yet.
    pub(crate) requests: VecDeque<Request>,
}

/// The state of a client's connection.
#[derive(Clone, Copy, Debug)]
enum Connection {
    /// There is none; the next attempt is at this time.
    Closed(Instant),
    /// The client considers the connection open.
    Open {
        /// The time of the next heartbeat.
        echo_at: Instant,
        /// True if the server has answered the last heartbeat.
        is_answered: bool,
    },
}

impl Client {
    pub(crate) fn new(now: Instant, options: Options, ring: Ring) -> Self {
        Self {
            options,
            ring,
            is_quorate: false,
            poll: None,
            connection: Connection::Closed(now),
            requests: VecDeque::new(),
        }
    }

    /// Returns the time of the next poll or of the connection's timer.
    pub(crate) fn deadline(&self) -> Instant {
        let (Connection::Closed(at) | Connection::Open { echo_at: at, .. }) = self.connection;
        self.poll.map_or(at, |(_, poll_at)| at.min(poll_at))
    }

    /// Returns true if the client is about to call its node.
    pub(crate) fn is_poll_due(&self, now: Instant) -> bool {
        self.poll.is_some_and(|(_, at)| at <= now)
    }

    /// Returns the vote and the ring with which to poll the node, if a poll is due.
    pub(crate) fn take_poll(&mut self, now: Instant) -> Option<(bool, RingId)> {
        let (cast, at) = self.poll.as_mut().filter(|(_, at)| *at <= now)?;
        *at = now + self.options.timeout / 2;
        Some((*cast, self.ring.id))
    }

    /// Handles a new ring of the node. The client only casts the vote for it once the server has
    /// said so.
    pub(crate) fn on_ring(&mut self, now: Instant, ring: Ring) {
        self.ring = ring;
        if self.report(now, Request::Ring(self.ring.clone())) {
            self.poll = None;
        }
    }

    /// Handles the node's count of its votes.
    pub(crate) fn on_quorum(&mut self, now: Instant, is_quorate: bool) {
        self.is_quorate = is_quorate;
        self.report(now, Request::Counted);
    }

    /// Reports a change to the server, and returns true. Without a connection, any change ends the
    /// vote instead.
    fn report(&mut self, now: Instant, request: Request) -> bool {
        let is_open = matches!(self.connection, Connection::Open { .. });
        if is_open {
            self.requests.push_back(request);
        } else if matches!(self.poll, Some((true, _))) {
            self.poll = Some((false, now));
        }
        is_open
    }

    /// Handles a message of the server. The caller must make the poll that it causes before it
    /// sends the requests.
    pub(crate) fn on_reply(&mut self, now: Instant, reply: Reply, rng: &mut Rng) {
        let Connection::Open { is_answered, .. } = &mut self.connection else {
            return;
        };
        match reply {
            Reply::Vote { ring, cast, number } => {
                if ring == self.ring.id {
                    self.poll = cast.map(|cast| (cast, now));
                }
                self.requests.extend(number.map(Request::Confirm));
            }
            Reply::Echo => *is_answered = true,
            Reply::Close => {
                self.requests.clear();
                self.disconnect(now, self.pause(rng));
            }
        }
    }

    /// Handles the connection's timer, if it is due. `is_listening` tells whether the server runs;
    /// `None` if its host can't be reached.
    pub(crate) fn on_timer(&mut self, now: Instant, is_listening: Option<bool>, rng: &mut Rng) {
        let open = |is_answered| Connection::Open {
            echo_at: now + self.options.heartbeat(),
            is_answered,
        };
        match self.connection {
            Connection::Closed(at) | Connection::Open { echo_at: at, .. } if now < at => {}
            Connection::Closed(_) => match is_listening {
                Some(true) => {
                    (self.connection, self.poll) = (open(true), None);
                    self.requests.extend([
                        Request::Connect(self.options.clone(), self.ring.id),
                        Request::Ring(self.ring.clone()),
                        Request::Counted,
                    ]);
                }
                // After a refusal, the client waits for its `connect_timeout`.
                Some(false) => self.disconnect(now, self.options.timeout * 4 / 5),
                None => self.disconnect(now, SYN_RETRY),
            },
            Connection::Open { is_answered, .. } if is_answered => {
                self.connection = open(false);
                self.requests.push_back(Request::Echo);
            }
            Connection::Open { .. } if self.keeps_vote() => self.connection = open(false),
            Connection::Open { .. } => {
                self.requests.push_back(Request::Close);
                self.disconnect(now, self.pause(rng));
            }
        }
    }

    fn keeps_vote(&self) -> bool {
        self.options.outlasts_server && self.is_quorate
    }

    /// Draws the time between the end of a connection and the next attempt: up to 0.9 intervals of
    /// the polls.
    fn pause(&self, rng: &mut Rng) -> Duration {
        Duration::from_millis(1) + rng.duration(self.options.timeout * 9 / 20)
    }

    /// Withdraws the vote, and tries to connect after `pause`.
    fn disconnect(&mut self, now: Instant, pause: Duration) {
        self.connection = Connection::Closed(now + pause);
        if !self.keeps_vote() && !matches!(self.poll, Some((false, _))) {
            self.poll = Some((false, now));
        }
    }
}
