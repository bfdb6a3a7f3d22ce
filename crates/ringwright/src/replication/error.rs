//! The parts that the errors of the cluster and of replicas have in common: whether a failed call
//! had any effect, and what it was waiting for.

use std::collections::BTreeSet;
use std::{fmt, io};

use ringwright_replica::{Status, UnavailabilityReason};
use ringwright_totem::NodeId;

/// Whether a call that has failed has changed anything.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The call has changed nothing, and never will. It is safe to repeat.
    None,
    /// The call may have taken effect, or may take effect later, but at most once. Even a read that
    /// doesn't show the effect proves nothing, so only repeat a command under its [request
    /// id](super::Apply::request_id).
    Unknown,
    /// The call has taken effect.
    Applied,
}

/// What a replica was waiting for when a call timed out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Waiting {
    /// The nodes that the replica was waiting for, as in [`Status::awaited`].
    pub nodes: BTreeSet<NodeId>,
    /// The nodes among `nodes` that are reachable and run the replica. Their disks may be full,
    /// slow or new.
    pub reachable: BTreeSet<NodeId>,
    /// Why the replicas couldn't begin a new term, if that was the problem.
    pub unavailability: Option<UnavailabilityReason>,
    /// Why this node can't write the replica's log, if it can't.
    pub disk_error: Option<io::ErrorKind>,
    /// The index of the command that this node can't apply, as in [`Status::stall`].
    pub stall: Option<u64>,
    /// The replicas that hold up a change of the peers.
    pub replicas: BTreeSet<String>,
}

impl From<Status> for Waiting {
    fn from(status: Status) -> Self {
        Self {
            reachable: &(&status.awaited & &status.members) - &status.silent,
            nodes: status.awaited,
            unavailability: status.unavailability,
            stall: status.stall.map(|(command, _)| command.index),
            ..Self::default()
        }
    }
}

/// Writes one clause for each known cause. Each clause begins with a semicolon, so that it can be
/// appended to a message.
impl fmt::Display for Waiting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let named = |nodes: &BTreeSet<NodeId>| {
            format!(
                "node{} {}",
                if nodes.len() == 1 { "" } else { "s" },
                list(nodes)
            )
        };
        if let Some(reason) = self.unavailability {
            write!(f, "; {reason}")?;
        }
        if let Some(error) = self.disk_error {
            write!(f, "; this node can't write its log: {error}")?;
        }
        if let Some(index) = self.stall {
            write!(f, "; this node can't apply command {index}")?;
        }
        if !self.replicas.is_empty() {
            write!(
                f,
                "; the replicas {:?} must run on their old and new voters until these have caught up",
                self.replicas
            )?;
        }
        let absent = &self.nodes - &self.reachable;
        match (self.reachable.is_empty(), self.unavailability) {
            (true, _) => {}
            (false, None) => write!(
                f,
                "; waiting for the disk or the program of {}",
                named(&self.reachable)
            )?,
            (false, Some(_)) => write!(f, "; no usable log on {}", named(&self.reachable))?,
        }
        if !absent.is_empty() {
            write!(f, "; waiting for {}", named(&absent))?;
        }
        Ok(())
    }
}

/// Formats node ids for a message: `1, 2, 3`.
pub(crate) fn list(nodes: &BTreeSet<impl fmt::Display>) -> String {
    let nodes: Vec<_> = nodes.iter().map(ToString::to_string).collect();
    nodes.join(", ")
}
