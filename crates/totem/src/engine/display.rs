//! The text of the engine's events, as the daemon logs them. `ringwright explain` parses these
//! lines, so a change here needs a change in the crate `ringwright-explain`.

use core::fmt;

use super::io::Event;
use crate::NodeId;
use crate::ring::Configuration;

/// Nodes as corosync lists them: `[3]: 1 2 3`.
struct List<'a>(&'a [NodeId]);

impl fmt::Display for List<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[{}]:", self.0.len())?;
        self.0.iter().try_for_each(|node| write!(f, " {node}"))
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ring(event) => event.fmt(f),
            Self::Transitional(Configuration { left, .. }) => write!(f, "left{}", List(left)),
            Self::Regular(Configuration {
                ring_id,
                members,
                joined,
                ..
            }) => {
                let (members, joined) = (List(members), List(joined));
                write!(f, "ring {ring_id}: members{members}; joined{joined}")
            }
            Self::Synchronised(ring_id) => {
                write!(f, "ring {ring_id}: services are synchronised and ready")
            }
            Self::Quorum {
                quorate, members, ..
            } => {
                let verdict = if *quorate {
                    "has quorum and may act"
                } else {
                    "has no quorum and must not act"
                };
                write!(f, "members{}: this partition {verdict}", List(members))
            }
            Self::ExpectedVotes(votes) => write!(f, "expected votes: {votes}"),
            Self::DeviceRegistered(Ok(())) => f.write_str("the quorum device is registered"),
            Self::DeviceRegistered(Err(error)) => {
                write!(f, "the quorum device is not registered: {error}")
            }
            Self::QuorumNotice(notice) => write!(f, "votequorum: {notice}"),
            Self::ConfigVersion { node, version } => {
                write!(f, "node {node} has config_version {version}")
            }
            Self::Reload { by } => write!(
                f,
                "node {by} requests a configuration reload on all members"
            ),
            Self::Rekey { by, phase } => {
                write!(f, "node {by} takes step {phase} of a key change")
            }
            Self::ConfigTooOld { own, highest } => write!(
                f,
                "config_version {own} is older than the cluster's {highest}: update the configuration; leaving"
            ),
            Self::Killed { by, reason } => {
                // corosync's tool includes the terminating zero.
                let reason = reason.as_bytes();
                let reason = reason.strip_suffix(&[0]).unwrap_or(reason).escape_ascii();
                write!(f, "killed by node {by} (\"{reason}\"); leaving")
            }
            Self::Part { group, from, part } => write!(
                f,
                "process {from} sends {} bytes to group {group}: above 16 MiB, only programs that use libcpg get a message",
                part.total
            ),
            Self::Undeliverable { from, error } => {
                write!(f, "dropped a message from node {from}: {error}")
            }
        }
    }
}
