//! A model of `corosync-qdevice` and `corosync-qnetd` 3.0.3, without heuristics. It doesn't depend
//! on an engine.
//!
//! Each machine's [`Client`] has a TCP connection to the one [`Server`], on a network of their own.
//! A cut delays the messages of a connection, but loses none. The server's vote is no lease, so a
//! node may still count the vote when another side has got it; [`one_side`](crate::check::one_side)
//! has the bounds.

mod client;
mod server;

use std::collections::VecDeque;
use std::time::Duration;

use ringwright_conf::Config;
use ringwright_totem::{NodeId, RingId};

pub(crate) use client::Client;
pub(crate) use server::Server;

/// The settings that `corosync-qdevice` reads at its start. A reload doesn't change them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Options {
    /// `quorum.device.timeout`; 10 s by default.
    pub(crate) timeout: Duration,
    /// `quorum.device.net.algorithm`.
    algorithm: Algorithm,
    /// `quorum.device.net.tie_breaker`.
    tie_breaker: TieBreaker,
    /// `quorum.device.net.keep_active_partition_tie_breaker`: with `ffsplit`, a tie leaves the vote
    /// where it is. True by default.
    keeps_active_side: bool,
    /// True with `lms` and `wait_for_all`: a quorate node keeps the vote when it loses the server.
    outlasts_server: bool,
    /// The ids in the nodelist, ascending.
    nodes: Vec<NodeId>,
}

/// How the server decides which side gets its vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Algorithm {
    /// `ffsplit`: the best side with at least half of all nodes.
    HalfSplit,
    /// `lms`, last man standing: the side with the most clients, even if it is a single node. It
    /// also stands in for `2nodelms`.
    LastMan,
}

/// The node whose side wins among equals. `ffsplit` looks for it in the nodelist, and `lms` among
/// the clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TieBreaker {
    /// The node with the lowest id.
    Lowest,
    /// The node with the highest id.
    Highest,
    /// This node.
    Node(NodeId),
}

impl Options {
    /// Reads the options from a corosync.conf.
    pub(crate) fn read(config: &Config) -> Self {
        let text = |key: &str| config.cmap.text(&format!("quorum.device.net.{key}"));
        let algorithm = match text("algorithm") {
            Some("lms" | "2nodelms") => Algorithm::LastMan,
            _ => Algorithm::HalfSplit,
        };
        let tie_breaker = match text("tie_breaker").map(|word| (word, word.parse())) {
            Some(("highest", _)) => TieBreaker::Highest,
            Some((_, Ok(id))) => TieBreaker::Node(NodeId(id)),
            _ => TieBreaker::Lowest,
        };
        let timeout = config.cmap.u32("quorum.device.timeout").unwrap_or(10_000);
        let waits_for_all = config.cmap.u8("quorum.wait_for_all").unwrap_or(0) != 0;
        let mut nodes: Vec<NodeId> = config.nodes.iter().filter_map(|node| node.id).collect();
        nodes.sort_unstable();
        Self {
            timeout: Duration::from_millis(timeout.max(2).into()),
            algorithm,
            tie_breaker,
            keeps_active_side: text("keep_active_partition_tie_breaker") != Some("off"),
            outlasts_server: algorithm == Algorithm::LastMan && waits_for_all,
            nodes,
        }
    }

    /// Returns the interval of the client's echo requests.
    pub(crate) fn heartbeat(&self) -> Duration {
        (self.timeout * 4 / 5).clamp(Duration::from_secs(1), Duration::from_mins(2))
    }
}

/// A ring, as a client reports it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Ring {
    /// The ring's id.
    pub(crate) id: RingId,
    /// Its members, ascending.
    pub(crate) members: Vec<NodeId>,
}

/// A client's message to the server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Request {
    /// Opens a connection, with the id of the node's ring.
    Connect(Options, RingId),
    /// The node has installed this ring.
    Ring(Ring),
    /// The node has counted its votes.
    Counted,
    /// The client has passed the vote with this number on to its node.
    Confirm(u64),
    /// A heartbeat.
    Echo,
    /// The client has closed the connection.
    Close,
}

/// The server's message to a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reply {
    /// The server's decision.
    Vote {
        /// The ring that the client has reported last.
        ring: RingId,
        /// True if the client has to cast the vote; `None` if it has to wait, and stop polling
        /// meanwhile.
        cast: Option<bool>,
        /// The number that the client has to confirm, if any.
        number: Option<u64>,
    },
    /// The answer to a heartbeat.
    Echo,
    /// The server has closed or refused the connection.
    Close,
}

/// The messages that are on their way between a client and the server.
#[derive(Debug, Default)]
pub(crate) struct Wire {
    /// The messages to the server.
    pub(crate) requests: VecDeque<Request>,
    /// The messages to the client.
    pub(crate) replies: VecDeque<Reply>,
}
