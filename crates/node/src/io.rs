//! The inputs and outputs of a [`Node`](crate::Node), each with its contract.

use alloc::string::String;
use alloc::vec::Vec;
use core::net::SocketAddr;
use core::time::Duration;

use bytes::Bytes;
use ringwright_totem::{Instant, NodeId};

use crate::event::Event;
use crate::knet::PacketType;
use crate::peer_list::{PeerChange, PeerChangeError};
use crate::stack::Effect;

/// Something that has happened, or that the program wants.
#[derive(Debug)]
#[non_exhaustive]
pub enum Input<'a> {
    /// A datagram has arrived on the node's UDP socket. It may have up to 65,536 bytes. A foreign,
    /// damaged or repeated datagram is dropped.
    Datagram {
        /// 0, or 1 if the socket of the [second link](crate::Config::second_link) has received the
        /// datagram.
        link: u8,
        /// The sender's address.
        from: SocketAddr,
        /// The datagram. It is decrypted in place, so its content is lost.
        bytes: &'a mut [u8],
    },
    /// The time from [`Node::poll_timeout`](crate::Node::poll_timeout) has come. An early or
    /// repeated timeout does no harm.
    Timeout,
    /// The host of this node has answered an [`Output::Ping`].
    Pong(NodeId),
    /// The bytes of the last [`Output::Store`] are durable.
    Stored,
    /// A task from [`Output::Run`] has ended.
    Done {
        /// The task.
        id: TaskId,
        /// Its result.
        outcome: Outcome,
    },
    /// Sends a message of up to 1 MiB to the [process group](crate::Config::group), which includes
    /// this node.
    Multicast(&'a [u8]),
    /// With `true`, moves all resources away from this node, which goes on voting. Standby lasts
    /// until `false`, or until the node restarts.
    Standby(bool),
    /// Adds a resource to this node's declaration, with constraints that name it.
    #[cfg(feature = "resources")]
    Declare(crate::Resource, Vec<crate::Constraint>),
    /// Takes the resource with this name out of this node's declaration, with all constraints that
    /// name it. If it runs here, it is stopped, and moves to a node that still declares it.
    #[cfg(feature = "resources")]
    Withdraw(&'a str),
    /// Sets a present node's score for a resource, until that node leaves or restarts. The score
    /// is added to the constraints' scores. It only ranks the nodes: a resource whose scores are
    /// all negative still runs, and only `-Score::INFINITY` bans it from a node.
    #[cfg(feature = "resources")]
    Score {
        /// The resource's name.
        resource: &'a str,
        /// This node, or another member.
        node: NodeId,
        /// The score. 0 takes an earlier score back.
        score: crate::Score,
    },
    /// Forgets the failures of the resource with this name on all present nodes, so that the
    /// resource may return to them at once. This needs quorum.
    #[cfg(feature = "resources")]
    Cleanup(&'a str),
    /// Changes the cluster's nodes, or its rule for quorum. Unless the input is refused,
    /// [`Event::PeersChanged`] answers it within a minute.
    ChangePeers(PeerChange),
    /// Gives an operator's word that the machine of this absent node is off. The members then wait
    /// neither for its fencing nor for its leases. One node of a pair has quorum alone from now on,
    /// until it meets its peer or restarts.
    ///
    /// **If the machine runs, or boots while it can't reach this node, resources may run twice.**
    ConfirmOff(NodeId),
    /// Stops this node's resources, and leaves the ring, so that no other node waits for a lease.
    /// Keep running the loop until [`Output::Left`], which may wait for [`Input::Stored`] and
    /// [`Input::Done`].
    Shutdown,
}

/// Something that the program has to do. This enum is exhaustive on purpose: a program that skipped
/// an output would be unsafe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Send a datagram from the node's UDP socket. If that fails, drop the datagram; the node
    /// repeats what it needs.
    Transmit(Transmit),
    /// Replace the stored state by these bytes, atomically and durably, and then pass
    /// [`Input::Stored`]. Give the stored bytes to [`Node::new`](crate::Node::new) at the next
    /// start.
    ///
    /// There is only one such request at a time. Write on another thread, and retry after an error.
    /// The node holds back whatever must wait for the write. It stores at its start, about once for
    /// each change of the members, and for each step of a change of the peers.
    Store(Vec<u8>),
    /// Begin a task, and pass [`Input::Done`] when it has ended. Work that takes more than a few
    /// milliseconds belongs on another thread.
    ///
    /// Answer every task. A resource gets no further task until its last task is answered.
    Run {
        /// The id to answer with.
        id: TaskId,
        /// What to do.
        task: Task,
        /// After this time, give up and answer [`Outcome::Failed`]. Without any answer, the cluster
        /// assumes a failure 5 s later.
        timeout: Duration,
    },
    /// The resource may act until this time, and **must not act later**, even if the loop hangs or
    /// the process is paused. So compare the time with the clock before each action.
    ///
    /// This output precedes each [`Task::Start`], and is repeated several times a second. The time
    /// may also move back, and the new time must be in force before the next output is carried out.
    /// It is `Instant::ZERO` once the resource has lost its right to run, and `Instant::MAX` for a
    /// running resource that isn't leased.
    Lease {
        /// The resource's name.
        resource: String,
        /// The end of the lease, on the clock that
        /// [`Node::handle_input`](crate::Node::handle_input) is given.
        until: Instant,
    },
    /// Send an ICMP echo request to the host of this node, and pass [`Input::Pong`] if it answers.
    /// Only a node with [`Config::icmp_pings`](crate::Config::icmp_pings) asks for that.
    Ping(NodeId),
    /// The datagrams that wait in the socket are outdated, for example after a pause of the
    /// process. Discarding them saves work, but the program may ignore this output.
    Drain,
    /// News for the program, which needs no answer.
    Event(Event),
    /// The node has left the ring, after [`Input::Shutdown`], its removal, or an order from a
    /// corosync node. All leases have ended. This is the last output.
    Left,
    /// An output for ringwright's own daemon and simulators. A node from
    /// [`Node::new`](crate::Node::new) returns none.
    Unstable(Effect),
}

/// An encrypted datagram to send.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transmit {
    /// The peer's address.
    pub to: SocketAddr,
    /// The datagram. With a [`Config`](crate::Config), it fits into an IP packet of 1,280 bytes.
    pub bytes: Bytes,
    /// 0, or 1 if the socket of the [second link](crate::Config::second_link) has to send the
    /// datagram.
    pub link: u8,
    /// The type of knet's packet, by which the daemon counts failed sends.
    pub(crate) kind: PacketType,
}

/// The id of a task, which is unique for its node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TaskId(pub(crate) u64);

/// Work on a resource, or the fencing of a node. Like [`Output`], this enum is exhaustive on
/// purpose.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Task {
    /// Start the resource. After a failure it is stopped, and started on another node.
    Start {
        /// The resource's name.
        resource: String,
        /// The fencing token, which is higher than the token of every other node that has run this
        /// resource before. Tokens may fall if a quorum forms from nodes that have lost their
        /// stored state or have missed the last holder's ring.
        token: u64,
    },
    /// Stop the resource, and succeed if it is stopped already. A stop follows every start, also a
    /// failed start and a lost lease.
    Stop {
        /// The resource's name.
        resource: String,
    },
    /// Check the resource: answer [`Outcome::Ok`] if it runs, and [`Outcome::NotRunning`] if it
    /// doesn't. A resource that isn't leased is also checked before its first start, because an
    /// earlier process may have left it running.
    Monitor {
        /// The resource's name.
        resource: String,
    },
    /// Switch a node's machine off, or reset it. Answer [`Outcome::Ok`] only once nothing runs
    /// there any more. A failure is retried.
    Fence {
        /// The node's id.
        node: NodeId,
    },
}

/// The result of a [`Task`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Outcome {
    /// The task has succeeded. For a monitor, this means that the resource runs.
    Ok,
    /// The resource doesn't run. This is a success for a stop, and a failure for a start or a
    /// fencing.
    NotRunning,
    /// The task has failed. The first line of the text is shown on all nodes.
    Failed(String),
}

/// Why a node refuses an input. The input has no effect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum InputError {
    /// [`Input::Done`] or [`Input::Stored`] answers a request that has been answered already, or
    /// was never made.
    #[error("the node isn't waiting for this answer")]
    NotAwaited,
    /// [`Input::Multicast`] needs [`Config::group`](crate::Config::group).
    #[error("the node has no process group")]
    NoGroup,
    /// The node can't run resources: it was built without that feature, or has joined a ring of
    /// corosync without any.
    #[error("the node has no resources")]
    NoResources,
    /// A resource, a constraint or a score is invalid or unknown. The text names it, and says why.
    #[error("{0}")]
    Invalid(String),
    /// This node isn't among the peers, or for a score, among the present members.
    #[error("there is no node {0} here")]
    UnknownNode(NodeId),
    /// This node can't be off, because it is present.
    #[error("node {0} is present")]
    IsPresent(NodeId),
    /// The input needs quorum.
    #[error("this node's partition has no quorum")]
    NoQuorum,
    /// The change of the peers is refused.
    #[error(transparent)]
    PeerChange(#[from] PeerChangeError),
    /// The message has this many bytes, which is more than 1 MiB.
    #[error("the message has {0} bytes, and at most 1 MiB is possible")]
    TooLong(usize),
    /// Too many messages or orders wait to be sent, or the node waits for [`Input::Stored`]. Try
    /// again after the next event of the group.
    #[error("the node can't take a message now")]
    Busy,
    /// The node is leaving, and sends no more messages. Once it has left, it refuses all other
    /// requests too.
    #[error("the node is leaving")]
    Leaving,
    /// The time is earlier than the time of the last input.
    #[error("the time has gone back")]
    TimeWentBack,
    /// The time is above 500 years, which no real clock shows.
    #[error("the time is above 500 years")]
    TimeTooLarge,
}

/// Why a node can't start. Leave the stored state as it is.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// A setting, a resource or a constraint is invalid. The text names it, and says why.
    #[error("{0}")]
    Invalid(String),
    /// The stored state is damaged.
    #[error(
        "the stored state is damaged: move it away, and start without it while the other nodes run"
    )]
    Damaged,
    /// The stored state is intact, but has this version of the format, which another release has
    /// written.
    #[error(
        "the stored state has format {0}, which this release can't read: run the release that wrote it"
    )]
    OtherFormat(u32),
    /// The stored state belongs to the node with this id.
    #[error("the stored state belongs to node {0}")]
    OtherNode(NodeId),
    /// The cluster has [removed](crate::PeerChange::remove) this node.
    #[error("this node was removed from its cluster: to add it again, move its stored state away")]
    Removed,
}

impl StartError {
    pub(crate) fn invalid(why: impl core::fmt::Display) -> Self {
        Self::Invalid(alloc::format!("{why}"))
    }
}
