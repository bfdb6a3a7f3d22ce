//! The interface of a [`Node`](crate::stack::Node): the [`Input`]s that its caller passes in, and the [`Output`]s that the caller carries out.
//! They extend the Totem engine's inputs and outputs by those of the resource manager and the replicas.

use alloc::boxed::Box;

use bytes::Bytes;
use ringwright_totem::wire::service::cfg::KillReason;
use ringwright_totem::{
    self as totem, Event, GroupName, LinkHint, NodeId, QuorumCall, Stable, Target, group,
};

use crate::coordination;
use crate::stack::{Config, manager};

/// An event, passed in with the time it happened.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Input {
    /// A datagram arrived from another node in the nodelist.
    Datagram(Bytes),
    /// The deadline from [`Node::poll_timeout`](crate::stack::Node::poll_timeout) passed.
    Timeout,
    /// The transport has learned something about the path to a peer. That may speed up the membership protocol, but never excludes a node
    /// by itself.
    LinkHint(LinkHint),
    /// The write that [`Output::Preallocate`] asked for has completed. The number is its ring sequence.
    Preallocated(u64),
    /// Pass `true` while a local client, such as Pacemaker, dlm or sbd, fences nodes that leave the membership. The whole ring is then
    /// [patient](ringwright_totem::ring::Mode): it uses corosync's timeouts, so that a short pause fences nobody.
    ConservativeTimeouts(bool),
    /// A local process joins a group.
    JoinGroup {
        /// The process.
        pid: u32,
        /// The group.
        group: GroupName,
    },
    /// A local process leaves a group, or died.
    LeaveGroup {
        /// The process.
        pid: u32,
        /// The group.
        group: GroupName,
        /// True if the process died.
        died: bool,
    },
    /// A local process sends to a group it has joined.
    Multicast {
        /// The process.
        pid: u32,
        /// The group.
        group: GroupName,
        /// At most [`PAYLOAD_MAX`](ringwright_totem::PAYLOAD_MAX) bytes.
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
    /// Input for the node's replicas, leaders and shards.
    Coordination(Box<coordination::Input>),
    /// An operator asks all members to reread corosync.conf, like `corosync-cfgtool -R`. Every member, including this one, gets
    /// [`Event::Reload`].
    Reload,
    /// An operator tells a member to exit at once, like `corosync-cfgtool -k`. It gets [`Event::Killed`].
    Kill {
        /// The member.
        node: NodeId,
        /// The reason, which the member logs.
        reason: KillReason,
    },
    /// This node takes step 1 or 2 of a key change, once [`Event::Rekey`] reports it. Only with knet.
    Rekey {
        /// The step.
        phase: u32,
    },
    /// corosync.conf was reread: nodes, timers, version and votes take effect. Rejected if a setting that is fixed at startup
    /// differs: `me`, `net_mtu` or the presence of a quorum provider. Fixed votequorum options keep their value, and
    /// `resources` is ignored.
    Reconfigure(Box<Config>),
    /// Input for the resource manager. Without one, changes are refused and everything else is ignored.
    Resource(manager::Input),
    /// This node leaves cleanly: leaderships are given up, resources are stopped and pending messages sent. [`Output::Left`] is the last output.
    Leave,
    /// Stops the resources as [`Input::Leave`] does, but the node stays in the ring until it gets that input. It starts no resources again.
    StopResources,
}

/// An action for the caller to carry out, in order. Exhaustive, so that unhandled new variants fail to compile.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Make this durable before carrying out any later output.
    Store(Stable),
    /// Make this state durable in the background, and then pass [`Input::Preallocated`]. Later outputs need not wait for the write, except
    /// for a later [`Output::Store`]. This output only occurs with [`Config::with_preallocation`], and never while another is pending.
    Preallocate(Stable),
    /// Send a datagram.
    Transmit {
        /// Destination.
        to: Target,
        /// The datagram.
        bytes: Bytes,
    },
    /// Pass an event to the local processes of a group.
    Group(group::Event),
    /// Discard all datagrams queued in the sockets.
    Drain,
    /// Ping the given node's host once, and report an answer as [`LinkHint::HostUp`]. A caller that can't send pings ignores this output; a
    /// dead host is then noticed later.
    Ping(NodeId),
    /// An event to report.
    Event(Event),
    /// Output of the resource manager. There is none without the feature `resources`.
    Resource(Box<manager::Output>),
    /// Output of the node's replicas, leaders and shards. There is none before the first [`Input::Coordination`].
    Coordination(Box<coordination::Output>),
    /// This node has left the ring: stop.
    Left,
}

impl From<totem::Output> for Output {
    fn from(output: totem::Output) -> Self {
        match output {
            totem::Output::Store(stable) => Self::Store(stable),
            totem::Output::Preallocate(stable) => Self::Preallocate(stable),
            totem::Output::Transmit { to, bytes } => Self::Transmit { to, bytes },
            totem::Output::Group(event) => Self::Group(event),
            totem::Output::Drain => Self::Drain,
            totem::Output::Ping(node) => Self::Ping(node),
            totem::Output::Event(event) => Self::Event(event),
            totem::Output::Left => Self::Left,
        }
    }
}
