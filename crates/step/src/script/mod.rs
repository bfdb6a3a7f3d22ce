//! Scripts: lists of timed commands that start and kill nodes, break the network, and send
//! messages.
//!
//! Schedules generate scripts, scenarios and users write them as [`text`], and both engines execute
//! them through [`World::apply`](crate::World::apply).

mod commands;
mod link;
pub mod text;
mod words;

use std::time::Duration;

use bytes::Bytes;
use ringwright_totem::ring::{self, PhaseName};
use ringwright_totem::wire::Kind;
use ringwright_totem::{Event, GroupName, Instant, NodeId};

use crate::implementation::Implementation;
pub use commands::{COMMANDS, CommandSyntax};
pub use link::{End, Link};

/// The ring sequence that a node finds in its store when it starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Store {
    /// The node finds the last ring sequence that it stored.
    Kept,
    /// The node finds none, because its state directory was lost.
    Lost,
}

/// A change to a machine's `corosync-qdevice`, or to its link to `corosync-qnetd`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QdeviceChange {
    /// Nothing passes between the machine and the server any more, and neither is told. The ring's
    /// links aren't affected.
    Cut,
    /// Ends the cut.
    Mend,
    /// Kills the process, which closes its connection but stays registered.
    Kill,
    /// Starts the process, unless it runs or its daemon doesn't. It also starts with its daemon.
    Start,
    /// Pauses the process, as SIGSTOP does.
    Pause,
    /// Resumes the process.
    Resume,
}

impl QdeviceChange {
    /// All changes, each with its word in a script.
    pub const WORDS: [(&str, Self); 6] = [
        ("cut", Self::Cut),
        ("mend", Self::Mend),
        ("kill", Self::Kill),
        ("start", Self::Start),
        ("pause", Self::Pause),
        ("resume", Self::Resume),
    ];
}

/// An action applied to the cluster at some time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScriptCommand {
    /// Starts a node that isn't running.
    Start {
        /// The node.
        node: NodeId,
        /// The store that remains of its last run.
        store: Store,
    },
    /// Kills a node's process, which doesn't announce that it leaves. Its memory and its sockets
    /// are gone.
    Crash(NodeId),
    /// The node crashes the next time it stores something.
    CrashAtStore {
        /// The node.
        node: NodeId,
        /// True if the crash comes just after the data has become durable; false if just before.
        durable: bool,
    },
    /// Applies a command the next time a node enters a phase, in the middle of its processing.
    When {
        /// The node.
        node: NodeId,
        /// The phase.
        phase: PhaseName,
        /// The command to apply.
        then: Box<ScriptCommand>,
    },
    /// A node leaves gracefully.
    Leave(NodeId),
    /// Restarts a node like a service manager: if it is running, it leaves gracefully, and then it
    /// starts with the current file.
    Restart(NodeId),
    /// Pauses a node's process; its socket buffer fills up.
    Pause(NodeId),
    /// Stalls a node's whole machine, as a live migration does: it answers no ping, and packets for
    /// it are queued.
    Stall(NodeId),
    /// Resumes a node's process, or its machine.
    Resume(NodeId),
    /// Sets the link properties from each of `from` to each of `to`.
    Link {
        /// The senders.
        from: Vec<NodeId>,
        /// The receivers.
        to: Vec<NodeId>,
        /// The new link properties.
        link: Link,
    },
    /// Makes all links perfect again, also those to the quorum device's server, and cancels pending
    /// `When`, `DropNext` and `CrashAtStore` commands.
    Heal,
    /// Drops the next `count` datagrams of this kind sent to a node.
    DropNext {
        /// The receiver.
        to: NodeId,
        /// The frame's type.
        kind: Kind,
        /// The number of datagrams.
        count: u32,
    },
    /// Takes a machine's interface down; it keeps its addresses.
    Down(NodeId),
    /// Removes the addresses from a machine's interface.
    Flush(NodeId),
    /// Brings a machine's interface up with its addresses.
    Up(NodeId),
    /// Adds or removes a machine outside the cluster that has the same IP address as a node. It
    /// answers ARP requests, but runs no daemon.
    Twin {
        /// The machine with the address.
        of: NodeId,
        /// True to add the other machine, false to remove it.
        on: bool,
    },
    /// Clears the neighbour tables of these machines.
    Forget(Vec<NodeId>),
    /// Sets the speed of a machine's disk.
    Disk {
        /// The machine.
        node: NodeId,
        /// The longest time that it takes to store a ring sequence; see
        /// [`Settings::sync_time`](crate::Settings).
        sync_time: Duration,
    },
    /// Installs another daemon on a machine of a [`Setup`](crate::Setup), which takes effect at the
    /// next start.
    Install {
        /// The machine.
        node: NodeId,
        /// The daemon.
        implementation: Implementation,
    },
    /// Replaces a machine's key file. A running daemon keeps the old key.
    Key {
        /// The machine.
        node: NodeId,
        /// Identifies the key: equal numbers are equal keys.
        key: u32,
    },
    /// Replaces a machine's corosync.conf with one of [`Setup::files`](crate::Setup). A running
    /// daemon keeps the old one until [`ScriptCommand::Reload`].
    File {
        /// The machine.
        node: NodeId,
        /// The file's name.
        name: String,
    },
    /// Makes all members of a node's ring reload their files, as after `corosync-cfgtool -R` there.
    Reload(NodeId),
    /// Changes a machine's part of the quorum device, if the cluster has one.
    Qdevice {
        /// The machine.
        node: NodeId,
        /// The change.
        change: QdeviceChange,
    },
    /// Kills or starts the quorum device's server, which remembers nothing.
    Qnetd {
        /// True to start the server, false to kill it.
        runs: bool,
    },
    /// Delivers a datagram that no node sent.
    Inject {
        /// The receiver.
        to: NodeId,
        /// The datagram.
        bytes: Bytes,
    },
    /// A process joins a group.
    Join {
        /// The process's node.
        node: NodeId,
        /// The process id.
        pid: u32,
        /// The group's name.
        group: String,
    },
    /// A process leaves a group.
    Quit {
        /// The process's node.
        node: NodeId,
        /// The process id.
        pid: u32,
        /// The group's name.
        group: String,
    },
    /// A process sends a message.
    Send {
        /// The process's node.
        node: NodeId,
        /// The process id.
        pid: u32,
        /// The group's name.
        group: String,
        /// The payload's length, bytes.
        len: usize,
    },
}

/// Commands and the times at which they are applied, in chronological order.
pub type Script = Vec<(Instant, ScriptCommand)>;

impl ScriptCommand {
    /// Returns the node that the command applies to, unless it concerns links or several nodes.
    #[must_use]
    pub fn node(&self) -> Option<NodeId> {
        self.clone().node_mut().copied()
    }

    /// Like [`Self::node`], but mutable.
    pub fn node_mut(&mut self) -> Option<&mut NodeId> {
        match self {
            Self::Start { node, .. }
            | Self::CrashAtStore { node, .. }
            | Self::When { node, .. }
            | Self::Disk { node, .. }
            | Self::Install { node, .. }
            | Self::Key { node, .. }
            | Self::File { node, .. }
            | Self::Qdevice { node, .. }
            | Self::Join { node, .. }
            | Self::Quit { node, .. }
            | Self::Send { node, .. }
            | Self::Crash(node)
            | Self::Leave(node)
            | Self::Restart(node)
            | Self::Reload(node)
            | Self::Pause(node)
            | Self::Stall(node)
            | Self::Resume(node)
            | Self::Down(node)
            | Self::Flush(node)
            | Self::Up(node) => Some(node),
            Self::DropNext { to, .. } | Self::Inject { to, .. } => Some(to),
            Self::Twin { of, .. } => Some(of),
            Self::Link { .. } | Self::Heal | Self::Forget(_) | Self::Qnetd { .. } => None,
        }
    }

    /// Returns true if the command has no effect, given which daemons are running or paused.
    pub fn has_no_effect(
        &self,
        runs: impl Fn(NodeId) -> bool,
        is_paused: impl Fn(NodeId) -> bool,
    ) -> bool {
        match self {
            Self::Start { node, .. } => runs(*node),
            Self::Crash(node)
            | Self::CrashAtStore { node, .. }
            | Self::Reload(node)
            | Self::Stall(node)
            | Self::Inject { to: node, .. }
            | Self::Join { node, .. }
            | Self::Quit { node, .. }
            | Self::Send { node, .. } => !runs(*node),
            Self::Leave(node) | Self::Pause(node) => !runs(*node) || is_paused(*node),
            Self::Resume(node) => !is_paused(*node),
            _ => false,
        }
    }
}

/// Returns the phase that a node enters with this event, as [`ScriptCommand::When`] names it.
pub fn phase_entered(event: &Event) -> Option<PhaseName> {
    match event {
        Event::Ring(ring::Event::Gather(_)) => Some(PhaseName::Gather),
        Event::Ring(ring::Event::Commit(_)) => Some(PhaseName::Commit),
        Event::Ring(ring::Event::Recovery(_)) => Some(PhaseName::Recovery),
        Event::Ring(ring::Event::Operational(_)) => Some(PhaseName::Operational),
        _ => None,
    }
}

/// Converts the name of a group in a script.
///
/// # Panics
/// Panics if the name is too long.
pub fn group_name(name: &str) -> GroupName {
    GroupName::try_from(name).expect("group names in scripts are short")
}
