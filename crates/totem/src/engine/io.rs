//! The engine's interface: the [`Input`]s that its caller passes in, and the [`Output`]s that the
//! caller has to carry out. All contact with sockets, disks and clients goes through these two
//! types.

use alloc::boxed::Box;
use alloc::vec::Vec;

use bytes::Bytes;

use super::config::{Config, ConfigError};
use crate::group::{self, JoinError, Undeliverable};
use crate::ring::{self, Configuration, LinkHint, Target};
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
    /// The sequence number of the last ring, or a higher number that was preallocated; 0 for none.
    pub ring_seq: u64,
}

impl Stable {
    /// Returns this state, with a random ring sequence of at most 2³⁰ if it has none.
    ///
    /// A node can't tell its first start from the loss of its state. If it began at 0 each time, it
    /// would repeat ring ids, and other nodes would take two rings for one. `seed` must differ from
    /// start to start.
    #[must_use]
    pub fn or_random_ring_seq(mut self, seed: u64) -> Self {
        if ring::sequence_after_restart(self.ring_seq) == 0 {
            self.ring_seq = ring::random_sequence(seed);
        }
        self
    }
}

/// An event for the engine to process.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Input {
    /// A datagram arrived from another node in the nodelist.
    Datagram(Bytes),
    /// A deadline of [`Engine::poll_timeout`](super::Engine::poll_timeout) passed.
    Timeout,
    /// The transport has learned something about the path to a peer.
    LinkHint(LinkHint),
    /// The write that [`Output::Preallocate`] asked for has completed. The number is its ring
    /// sequence.
    Preallocated(u64),
    /// Pass `true` while a local client, such as Pacemaker, dlm or sbd, fences nodes that leave the
    /// membership. The whole ring is then [patient](crate::ring::Mode), so that a short pause
    /// fences nobody. The members are told before any later message of this node.
    ConservativeTimeouts(bool),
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
    /// An operator asks all members to reload their configuration, as `corosync-cfgtool -R` does.
    /// Each gets [`Event::Reload`], including this one.
    Reload,
    /// An operator tells a member to exit at once. It gets [`Event::Killed`].
    Kill {
        /// The member.
        node: NodeId,
        /// The reason, which the member logs.
        reason: cfg::KillReason,
    },
    /// This node takes step 1 or 2 of a key change: all members are notified, and [`Event::Rekey`]
    /// reports when. Until then, the old step applies.
    Rekey {
        /// The step.
        phase: u32,
    },
    /// The configuration was reloaded. Rejected if `me`, `net_mtu` or the use of votequorum
    /// changed. Votequorum options that are fixed at startup keep their value.
    Reconfigure(Box<Config>),
    /// This node leaves gracefully: queued messages are sent first, and [`Output::Left`] is the
    /// last output.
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
    /// Reports that the device is alive, with its vote. Also accepted during synchronisation, which
    /// waits for it.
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
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Rejected {
    /// The send queue is full; try again after a delivery.
    #[error("the send queue is full: {limit} bytes")]
    QueueFull {
        /// Maximum number of queued bytes.
        limit: usize,
    },
    /// The payload is longer than [`PAYLOAD_MAX`].
    #[error("the payload has {len} bytes; the limit is {PAYLOAD_MAX}")]
    TooLong {
        /// Payload length in bytes.
        len: usize,
    },
    /// The process is not in the group.
    #[error("the process is not in the group")]
    NotInGroup,
    /// The process cannot join the group.
    #[error("{}", match .0 { JoinError::AlreadyIn => "the process is already in the group", JoinError::TooMany => "this node has too many group memberships" })]
    Join(JoinError),
    /// votequorum rejected the call.
    #[error("{0}")]
    Quorum(quorum::CallError),
    /// A running node cannot apply this configuration.
    #[error("{0}")]
    Config(ConfigError),
    /// votequorum is not configured.
    #[error("no quorum provider is configured")]
    NoQuorum,
    /// Services are being synchronised; try again.
    #[error("services are being synchronised")]
    Synchronising,
    /// The node is leaving.
    #[error("the node is leaving")]
    Leaving,
}

/// An action for the host to carry out, in order. Exhaustive, so that unhandled new variants fail
/// to compile.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Persist this before carrying out any later output.
    Store(Stable),
    /// Persist this state in the background, and then pass [`Input::Preallocated`]. Later outputs
    /// need not wait for the write, except for a later [`Output::Store`]. This output only occurs
    /// with [`Config::with_preallocation`], and never while another is pending.
    Preallocate(Stable),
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
    /// Ping the given node's host once, and report an answer as [`LinkHint::HostUp`]. A caller that
    /// can't send pings ignores this output; a dead host is then noticed later.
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
    /// The transitional configuration: the members that move from the old ring to the next ring
    /// together.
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
    /// An operator asks all members to reload their configuration: pass the result in
    /// [`Input::Reconfigure`].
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
    /// A part of a group's message of more than 16 MiB, which isn't reassembled. The daemon passes
    /// it on to programs that use libcpg.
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
