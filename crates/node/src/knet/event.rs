//! The interface of a [`Knet`](crate::knet::Knet): the inputs that its driver passes in, the
//! outputs that the driver carries out, and the events and errors that it reports.

use core::net::{IpAddr, SocketAddr};

use bytes::Bytes;
use ringwright_totem::{NodeId, Target};

use crate::knet::{Config, ConfigError, Credentials, MESSAGE_LEN_MAX, PacketType};

/// Something that happens to a [`Knet`](crate::knet::Knet).
#[derive(Debug)]
pub enum Input<'a> {
    /// A datagram arrived on the socket of a link. It is decrypted in place, which leaves its
    /// contents undefined.
    Datagram {
        /// The link of the socket, 0 to 7.
        link: u8,
        /// The address it came from; the port doesn't matter.
        from: IpAddr,
        /// The datagram.
        bytes: &'a mut [u8],
    },
    /// The ring sends a message, at most [`MESSAGE_LEN_MAX`] bytes.
    Send {
        /// The node, or all.
        to: Target,
        /// The Totem message; its target field is filled in here.
        message: &'a [u8],
    },
    /// The ring's failure detector is pinging the given node's host. A second such input within
    /// 20 ms means that the host hasn't answered, so the node is also pinged through another
    /// member: see [`Output::Relayed`].
    Check(NodeId),
    /// A deadline of [`Knet::poll_timeout`](crate::knet::Knet::poll_timeout) passed.
    Timeout,
    /// The network reported that the port at this address is closed (ICMP). That may be forged, so
    /// it only starts a check: see [`Output::Gone`].
    Refused {
        /// The link of the socket.
        link: u8,
        /// The address and port that a datagram was sent to.
        to: SocketAddr,
        /// The beginning of that datagram, as the report quotes it; 16 bytes are enough.
        quoted: &'a [u8],
    },
    /// This host can't send to this address, since the link has lost its socket. The link goes down
    /// at once.
    Unreachable {
        /// The link of the socket.
        link: u8,
        /// The address it was sent to.
        to: IpAddr,
    },
    /// This host refused to send a datagram to this address because it is too long (`EMSGSIZE`).
    TooLong {
        /// The link of the socket.
        link: u8,
        /// The address it was meant for.
        to: IpAddr,
        /// The longest IP packet that the host sends there, in bytes (`ee_info` in the socket's
        /// error queue).
        mtu: u16,
    },
    /// The kernel didn't accept datagrams at the first attempt. This input only updates the
    /// counters.
    SendFailed {
        /// The link of the socket.
        link: u8,
        /// The address they were meant for.
        to: IpAddr,
        /// Their type, from [`Output::Transmit`].
        kind: PacketType,
        /// Number of datagrams that were not sent.
        errors: u64,
        /// Number of repeated attempts.
        retries: u64,
    },
    /// Nodes, addresses or settings changed. Paths that stay keep their state.
    Reconfigure(Config),
    /// The cluster changes its credentials.
    Rekey(Rekey),
}

/// Steps of a change of cipher, hash or key in a running cluster.
#[derive(Clone, Debug)]
pub enum Rekey {
    /// The new configuration was read: also accept these credentials, or clear text.
    Prepare(Option<Credentials>),
    /// This node's own "crypto reconfig" message with phase 1 was delivered: send with the new
    /// credentials.
    Switch,
    /// This node's own message with phase 2 was delivered: refuse the old credentials.
    Finish,
}

/// Something that the driver must do, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Send a datagram from the socket of a link.
    Transmit {
        /// The link, 0 to 7.
        link: u8,
        /// Destination.
        to: SocketAddr,
        /// The packet's type, for [`Input::SendFailed`].
        kind: PacketType,
        /// The datagram. All copies of a message share their bytes.
        bytes: Bytes,
    },
    /// A message for the ring arrived.
    Deliver {
        /// The node that sent it.
        from: NodeId,
        /// The message.
        message: Bytes,
    },
    /// The answer to an [`Input::Check`]: the given node is reachable through another member, or a
    /// long message from it is arriving. So the ring must not take its host for dead.
    Relayed(NodeId),
    /// Full fragments of one message from the given node have been arriving for 10 ms, so its path
    /// is slow. This is repeated at most every 10 ms.
    SlowReassembly(NodeId),
    /// The given node's process has ended: its port is reported closed, no link to it is left, and
    /// it hasn't answered for at least
    /// [`LinkHint::CHECK_TIME`](ringwright_totem::ring::LinkHint::CHECK_TIME).
    Gone(NodeId),
    /// The node's host has reported a closed port. [`Output::Gone`] follows, unless the node
    /// answers.
    PortReported(NodeId),
    /// A new process of the given node has answered, and hasn't sent a message yet. So the node's
    /// previous process has ended.
    Restarted(NodeId),
    /// Something to log.
    Event(Event),
}

/// Something worth a line in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event {
    /// A link to a node came up.
    LinkUp {
        /// The node.
        node: NodeId,
        /// The link.
        link: u8,
    },
    /// A link to a node went down.
    LinkDown {
        /// The node.
        node: NodeId,
        /// The link.
        link: u8,
        /// How the failure was noticed.
        cause: Cause,
    },
    /// The first link to a node came up.
    Reachable(NodeId),
    /// Neither a link nor a relay route leads to a node.
    Unreachable(NodeId),
    /// No link to a node works, but another member forwards messages.
    RelayRoute {
        /// The node.
        node: NodeId,
        /// The member that relays the messages.
        through: NodeId,
    },
    /// A link to a node works again, so its messages are no longer relayed.
    Direct(NodeId),
    /// A path's MTU changed.
    Mtu {
        /// The node.
        node: NodeId,
        /// The link.
        link: u8,
        /// Bytes of a message that fit into a packet, as `corosync-cfgtool -n` shows them.
        payload: u16,
    },
    /// The datagram just received is a ping with the cluster's key, from a node that isn't
    /// configured or to which no link works. It may be a replay: only an answer to our own ping
    /// shows that the node really is at that address.
    Caller {
        /// The node.
        node: NodeId,
        /// True if its [identity](crate::knet::Identity) has a cluster.
        has_cluster: bool,
        /// The [term of its list of nodes](crate::knet::Knet::set_list_term).
        list_term: u32,
    },
    /// The datagram just received answers a pending ping to this node, to which no link works. It
    /// was dropped, because it came from another address than the ping was sent to. See
    /// [`Config::with_callers`].
    AnswerFromOtherAddress(NodeId),
    /// The datagram just received is a ping from a disk that has lost its vote.
    /// [`Knet::dismiss`](crate::knet::Knet::dismiss) tells the sender so.
    RetiredCaller {
        /// The node whose vote the disk had.
        node: NodeId,
        /// The disk.
        disk: u64,
    },
    /// A known voter says that this node's disk has lost its vote, because another disk has
    /// replaced it.
    Retired,
    /// Datagrams were dropped. Each reason is reported at once, then at most once a minute.
    Dropped {
        /// Why they were dropped.
        reason: DropReason,
        /// The link on which the last one arrived.
        link: u8,
        /// The address it came from.
        from: IpAddr,
        /// Number of datagrams since the last report.
        count: u64,
    },
}

/// How a failed link was noticed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// A ping was unanswered for the ping timeout.
    PingTimeout,
    /// The link carried messages and no pong arrived, while other links to the node answered.
    OthersAnswer,
    /// The network reported that the node's port is closed, and no answer contradicted it.
    Refused,
    /// This node's end of the link is gone.
    NoSocket,
}

/// Why a datagram was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum DropReason {
    /// The datagram couldn't be authenticated: its sender uses another key, cipher or hash, or
    /// isn't part of the cluster.
    Credentials,
    /// The datagram isn't a valid packet, or its fragment contradicts earlier fragments.
    Malformed,
    /// The sender isn't configured.
    Node,
    /// The datagram came from an address that isn't configured for its sender.
    Address,
    /// The datagram is a replay of an old datagram.
    Replayed,
    /// The message can't be decompressed: it is damaged, or has the unsupported
    /// [model](crate::knet::compress::model) with this number.
    Compression(u8),
    /// The datagram is meant for another node or for a network device.
    Misdirected,
    /// The datagram arrived before the sender had answered this node's pings.
    Early,
    /// The sender has the cluster's key, but the [identity](crate::knet::Identity) of another
    /// cluster, or none.
    OtherCluster,
    /// The sender's disk has lost its vote.
    Retired,
    /// The datagram says that this node's disk is retired, but this node doesn't know the sender's
    /// disk as a voter.
    UnknownVoter,
}

impl DropReason {
    /// Number of reasons.
    pub const KINDS: usize = 11;

    pub(crate) const fn index(self) -> usize {
        match self {
            Self::Credentials => 0,
            Self::Malformed => 1,
            Self::Node => 2,
            Self::Address => 3,
            Self::Replayed => 4,
            Self::Compression(_) => 5,
            Self::Misdirected => 6,
            Self::Early => 7,
            Self::OtherCluster => 8,
            Self::Retired => 9,
            Self::UnknownVoter => 10,
        }
    }
}

/// The caller's input was invalid. Nothing changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Rejected {
    /// The message is longer than [`MESSAGE_LEN_MAX`] bytes, or shorter than Totem's header.
    #[error("a message of {0} bytes: 13 to {MESSAGE_LEN_MAX} are possible")]
    Length(usize),
    /// The node isn't a configured peer.
    #[error("node {0} isn't among the other nodes")]
    Node(NodeId),
    /// [`Rekey::Switch`] without [`Rekey::Prepare`].
    #[error("no credentials are prepared")]
    NotPrepared,
    /// The configuration is invalid.
    #[error("{0}")]
    Config(ConfigError),
    /// The configuration belongs to another node.
    #[error("the configuration is that of node {0}")]
    Identity(NodeId),
}

impl DropReason {
    /// Returns the reason in words, for a log.
    #[must_use]
    pub fn describe(self) -> alloc::string::String {
        match self {
        Self::Credentials => {
            "its key, crypto_cipher or crypto_hash differs from this node's (or, if it is \
             embedded, its cluster name)".into()
        }
        Self::Malformed => "malformed".into(),
        Self::Node => "its node is not in the nodelist".into(),
        Self::Address => "the nodelist has another address for its node, or two processes have that node's id".into(),
        Self::Replayed => {
            "replayed, or from a new process that has not answered a ping yet".into()
        }
        Self::Compression(model) => {
            let model = crate::knet::compress::model(model);
            alloc::format!("compressed with {model}, which is not supported, or damaged")
        }
        Self::Misdirected => "meant for another node".into(),
        Self::OtherCluster => {
            "its node has this cluster's key, but belongs to another cluster, and is ignored".into()
        }
        Self::Retired => "its node's disk is retired, as another disk has replaced it".into(),
        Self::UnknownVoter => {
            "its node says that this node's disk is retired, but is not a voter that this node knows, and is ignored. If all machines were \
             replaced, leave this machine off. If that node runs on a copy of this cluster's disks, give the copy another key".into()
        }
        Self::Early => "the link has not answered this node's pings yet".into(),
    }
    }
}
