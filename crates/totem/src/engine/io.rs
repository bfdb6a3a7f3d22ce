//! Engine inputs and outputs.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt;

use bytes::Bytes;

use super::config::{Config, ConfigError};
use crate::group::{self, JoinError, Undeliverable};
use crate::ring::{self, Cause, Configuration, LinkHint, Target};
use crate::wire::service::cfg;
use crate::wire::service::cpg::GroupName;
use crate::wire::service::votequorum::DeviceName;
use crate::{NodeId, RingId, quorum};

/// Maximum size of a message to a process group, in bytes.
pub const PAYLOAD_MAX: usize = 1 << 20;
/// Maximum payload of a single message, in bytes; longer payloads are sent in parts.
pub(super) const ATOMIC_MAX: usize = PAYLOAD_MAX - 1024;
/// State that survives a restart. Load it from the last [`Output::Store`] when starting a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Stable {
    /// The last ring sequence, or a higher one that was reserved; 0 on the first start.
    pub ring_seq: u64,
    /// The highest expected votes, with `expected_votes_tracking`.
    pub expected_votes: Option<u32>,
}

/// An event for the engine to process.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Input {
    /// A datagram arrived from another node in the nodelist.
    Datagram(Bytes),
    /// A deadline of [`Engine::poll_timeout`](super::Engine::poll_timeout) passed.
    Timeout,
    /// The host has information about the path to other nodes.
    LinkHint(LinkHint),
    /// [`Output::Reserve`] was carried out for this ring sequence.
    Reserved(u64),
    /// Something that needs a patient ring has begun or ended on this node. The members are told before any later message of this
    /// node.
    Need {
        /// [`Cause::Program`], [`Cause::Services`] or [`Cause::Addresses`].
        cause: Cause,
        /// False if it has ended.
        applies: bool,
    },
    /// A local process joins a group.
    JoinGroup {
        /// The process.
        pid: u32,
        /// The group.
        group: GroupName,
    },
    /// A local process leaves a group or has died.
    LeaveGroup {
        /// The process.
        pid: u32,
        /// The group.
        group: GroupName,
        /// True if the process died.
        died: bool,
    },
    /// A local process sends a message to a group it has joined.
    Multicast {
        /// The process.
        pid: u32,
        /// The group.
        group: GroupName,
        /// The payload, at most [`PAYLOAD_MAX`] bytes.
        payload: Bytes,
    },
    /// A local process sends a part of a long message to a group it has joined.
    MulticastPart {
        /// The process.
        pid: u32,
        /// The group.
        group: GroupName,
        /// The part. The next one follows without other messages of this process.
        part: group::Part,
    },
    /// A votequorum call from an operator or this node's quorum device.
    Quorum(QuorumCall),
    /// An operator asks all members to reload their configuration, as `corosync-cfgtool -R` does. Each gets [`Event::Reload`],
    /// including this one.
    Reload,
    /// An operator tells a member to exit at once. It gets [`Event::Killed`].
    Kill {
        /// The member.
        node: NodeId,
        /// For its log.
        reason: cfg::KillReason,
    },
    /// This node takes step 1 or 2 of a key change: all members are notified, and [`Event::Rekey`] reports when. Until
    /// then, the old step applies.
    Rekey {
        /// The step.
        phase: u32,
    },
    /// The configuration was reloaded. Rejected if `me`, `net_mtu` or the use of votequorum changed. Votequorum options that are
    /// fixed at startup keep their value.
    Reconfigure(Box<Config>),
    /// This node leaves gracefully: queued messages are sent first, and [`Output::Left`] is the last output.
    Leave,
}

/// A votequorum call from an operator or the program acting as this node's quorum device.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum QuorumCall {
    /// `corosync-quorumtool -e`.
    SetExpected(u32),
    /// `corosync-quorumtool -n -v`.
    SetVotes(NodeId, u32),
    /// The cmap key `quorum.cancel_wait_for_all`.
    CancelWaitForAll,
    /// Equivalent of libvotequorum's `votequorum_qdevice_*` functions.
    Device(DeviceCall),
}

/// A call from this node's quorum device.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum DeviceCall {
    /// Registers the device; answered by [`Event::DeviceRegistered`].
    Register(DeviceName),
    /// Unregisters the device; its vote is removed immediately.
    Unregister(DeviceName),
    /// Renames the device on all members of the ring.
    Rename {
        /// The current name.
        old: DeviceName,
        /// The new name.
        new: DeviceName,
    },
    /// Reports that the device is alive, with its vote. Also accepted during synchronisation, which waits for it.
    Poll {
        /// The device.
        name: DeviceName,
        /// True if it votes for this partition.
        cast: bool,
        /// The ring that the device has seen.
        ring_id: RingId,
    },
    /// Sets whether the device's vote alone can make a partition quorate.
    MasterWins {
        /// The device.
        name: DeviceName,
        /// True to allow it.
        allow: bool,
    },
}

/// Error for a rejected input. The state is unchanged.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Rejected {
    /// The send queue is full; try again after a delivery.
    QueueFull {
        /// Maximum number of queued bytes.
        limit: usize,
    },
    /// The payload is longer than [`PAYLOAD_MAX`].
    TooLong {
        /// Payload length in bytes.
        len: usize,
    },
    /// The process is not in the group.
    NotInGroup,
    /// The process cannot join the group.
    Join(JoinError),
    /// votequorum rejected the call.
    Quorum(quorum::CallError),
    /// A running node cannot apply this configuration.
    Config(ConfigError),
    /// votequorum is not configured.
    NoQuorum,
    /// Services are being synchronised; try again.
    Synchronising,
    /// The node is leaving.
    Leaving,
}

impl fmt::Display for Rejected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::QueueFull { limit } => write!(f, "the send queue is full: {limit} bytes"),
            Self::TooLong { len } => {
                write!(f, "the payload has {len} bytes; the limit is {PAYLOAD_MAX}")
            }
            Self::NotInGroup => f.write_str("the process is not in the group"),
            Self::Join(JoinError::AlreadyIn) => f.write_str("the process is already in the group"),
            Self::Join(JoinError::TooMany) => {
                f.write_str("this node has too many group memberships")
            }
            Self::Quorum(error) => error.fmt(f),
            Self::Config(error) => error.fmt(f),
            Self::NoQuorum => f.write_str("no quorum provider is configured"),
            Self::Synchronising => f.write_str("services are being synchronised"),
            Self::Leaving => f.write_str("the node is leaving"),
        }
    }
}

impl core::error::Error for Rejected {}

/// An action for the host to carry out, in order. Exhaustive, so that unhandled new variants fail to compile.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Persist this before carrying out any later output.
    Store(Stable),
    /// Persist this while later outputs are carried out, but before a later [`Output::Store`]; then answer with
    /// [`Input::Reserved`]. Only with [`Config::with_reservation`], and one at a time.
    Reserve(Stable),
    /// Send a datagram.
    Transmit {
        /// The destination.
        to: Target,
        /// The datagram.
        bytes: Bytes,
    },
    /// Notify the local processes of a group.
    Group(group::Event),
    /// Discard all datagrams pending in the sockets.
    Drain,
    /// Ping this node's host once, and report an answer as [`LinkHint::HostUp`]. Hosts that can't do so ignore this: a dead host is
    /// then noticed later.
    Ping(NodeId),
    /// Report an event.
    Event(Event),
    /// The node has left the ring: stop.
    Left,
}

/// An event for logs and monitoring.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event {
    /// The ring protocol changed phase or dropped something.
    Ring(ring::Event),
    /// Members that move to the next ring together.
    Transitional(Configuration),
    /// A new ring is installed.
    Regular(Configuration),
    /// All services are synchronised, and local processes are served.
    Synchronised(RingId),
    /// The quorum state of this partition.
    Quorum {
        /// True if the partition is quorate.
        quorate: bool,
        /// The members, ascending.
        members: Vec<NodeId>,
        /// The ring.
        ring_id: RingId,
    },
    /// The expected votes of the partition changed.
    ExpectedVotes(u32),
    /// The answer to [`DeviceCall::Register`].
    DeviceRegistered(Result<(), quorum::CallError>),
    /// votequorum has a notice for the operator.
    QuorumNotice(quorum::Notice),
    /// A member's `totem.config_version`.
    ConfigVersion {
        /// The member.
        node: NodeId,
        /// The version, 0 for none.
        version: u64,
    },
    /// An operator asks all members to reload their configuration: pass the result in [`Input::Reconfigure`].
    Reload {
        /// The node that received the request.
        by: NodeId,
    },
    /// A member takes a step of a key change; see [`Input::Rekey`].
    Rekey {
        /// The member.
        by: NodeId,
        /// The step, 1 or 2.
        phase: u32,
    },
    /// This node has just started with an older configuration than another member, so it leaves.
    ConfigTooOld {
        /// This node's version.
        own: u64,
        /// The highest version in the ring.
        highest: u64,
    },
    /// An operator on another node asked this node to leave.
    Killed {
        /// The node that sent the request.
        by: NodeId,
        /// The reason given.
        reason: cfg::KillReason,
    },
    /// A part of a group's message of more than 16 MiB, which isn't reassembled. The daemon passes it on to programs that use libcpg.
    Part {
        /// The group.
        group: GroupName,
        /// The sender.
        from: group::Process,
        /// The part.
        part: Box<group::Part>,
    },
    /// A packet or message from a member was dropped.
    Undeliverable {
        /// The member.
        from: NodeId,
        /// The reason it was dropped.
        error: Undeliverable,
    },
}
