//! Inputs and outputs of the resource manager.

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;
use core::time::Duration;

use serde::{Deserialize, Serialize};

use crate::config::stored_cib::{CibVersion, ConfigMark, StoredCib};
use crate::resource::{
    Action, AttemptId, ExitCode, Fencing, Operation, Outcome, Renewal, Ticket, WatchdogLease,
};
use crate::shared::change::{Change, ChangeError};
use crate::{Instant, NodeId};

/// Settings passed to the resource manager at startup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    pub(crate) base: Option<StoredCib>,
    pub(crate) unix_at_zero: u64,
    pub(crate) exact_leases: bool,
    pub(crate) secret: [u64; 2],
    pub(crate) jobs: u32,
    pub(crate) watchdog: Option<Duration>,
    pub(crate) watchdog_lease: Option<(Duration, BTreeSet<String>)>,
}

impl Settings {
    /// Sets the last stored configuration. Default: none, as on the first start, or if it was damaged.
    #[must_use]
    pub fn with_base(mut self, base: Option<StoredCib>) -> Self {
        self.base = base;
        self
    }

    /// Sets the seconds since 1970 at [`Instant::ZERO`]. Default 0.
    #[must_use]
    pub fn with_unix_at_zero(mut self, seconds: u64) -> Self {
        self.unix_at_zero = seconds;
        self
    }

    /// Declares that the executor ends leases to within some hundredths of a second, whatever happens to this process. Leases are
    /// then shorter. Default false, since kernels count address lifetimes in whole seconds.
    #[must_use]
    pub fn with_exact_leases(mut self, exact: bool) -> Self {
        self.exact_leases = exact;
        self
    }

    /// Sets the secret of this node's [`Ticket`]s, which must be random and new at each start. Default 0: its leases can't be revoked.
    #[must_use]
    pub fn with_secret(mut self, secret: [u64; 2]) -> Self {
        self.secret = secret;
        self
    }

    /// Sets the number of agents run at once on this node, unless the cluster option `node-action-limit` is set. Pacemaker runs two
    /// per processor. Default 0, which means four.
    #[must_use]
    pub fn with_jobs(mut self, jobs: u32) -> Self {
        self.jobs = jobs;
        self
    }

    /// Declares that the host is reset this long after its watchdog was last fed, whatever happens to this process, and that the executor
    /// obeys [`Output::Watchdog`]. Default: none, so that only devices fence this node.
    #[must_use]
    pub fn with_watchdog(mut self, timeout: Option<Duration>) -> Self {
        self.watchdog = timeout;
        self
    }

    /// Sets the watchdog's lease that an earlier process has left since the host was started. Default: none.
    #[must_use]
    pub fn with_watchdog_lease<T>(mut self, lease: Option<WatchdogLease<T>>) -> Self {
        self.watchdog_lease = lease.map(|lease| (lease.promise, lease.services));
        self
    }
}

/// Events and requests concerning resources.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Input {
    /// An executor answered [`Output::Act`].
    Done {
        /// The attempt.
        attempt: AttemptId,
        /// The result.
        outcome: Outcome,
    },
    /// An executor answered [`Output::Renew`].
    Renewed {
        /// The resource.
        resource: String,
        /// The requested end.
        until: Instant,
        /// The result.
        renewal: Renewal,
    },
    /// An executor completed [`Output::Revoke`]. Failures aren't reported.
    Revoked {
        /// The attempt.
        attempt: AttemptId,
    },
    /// [`Output::Store`] was carried out for the configuration with this mark ([`StoredCib::mark`]).
    Stored(ConfigMark),
    /// Someone requests a change, to be answered with [`Output::Changed`].
    Change {
        /// Chosen by the caller, and returned with the answer.
        id: u64,
        /// The change.
        change: Change,
    },
}

impl Input {
    /// Returns the answer of a node without a resource manager, if the input needs one.
    #[must_use]
    pub fn unmanaged(self) -> Option<Output> {
        let Self::Change { id, .. } = self else {
            return None;
        };
        let result = Err(ChangeError::NoManager);
        Some(Output::Changed { id, result })
    }
}

/// Requests and answers of the resource manager.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Make this durable, then answer with [`Input::Stored`]. Until then the node continues, but doesn't report that it has
    /// the configuration. If several are queued, storing the last is enough.
    Store(StoredCib),
    /// Carry out an action, and answer.
    Act(Action),
    /// Answer with [`Input::Done`] once this host is connected to the network that this start needs. The nodes that this node misses may
    /// be quorate too, so a host that is cut off must not take over from them.
    AwaitNetwork {
        /// The attempt.
        attempt: AttemptId,
        /// The start that waits.
        action: Action,
    },
    /// The attempt is no longer needed. No answer is required.
    Cancel(AttemptId),
    /// Move the end of a resource's lease, to a later or an earlier time, and answer.
    Renew {
        /// The resource.
        resource: String,
        /// The new end.
        until: Instant,
    },
    /// Make the host of a node that disappeared without notice release everything it holds on leases, whatever the state of its
    /// process. Answer once it is known to have done so. This is useful until the leases have expired.
    Revoke {
        /// The attempt.
        attempt: AttemptId,
        /// The node whose host this concerns.
        node: NodeId,
        /// That node's ticket.
        ticket: Ticket,
        /// When its leases will have expired.
        until: Instant,
    },
    /// From now on this host obeys an [`Output::Revoke`] with this ticket only, or none.
    Ticket(Option<Ticket>),
    /// From now on the watchdog is only fed during this lease. Without one, it is fed for as long as the node runs.
    Watchdog(Option<WatchdogLease>),
    /// Send a request to a fence agent, and answer.
    Fence {
        /// The attempt.
        attempt: AttemptId,
        /// The request.
        request: Fencing,
    },
    /// Answer to [`Input::Change`]: the version that includes the change, once every member has stored it.
    Changed {
        /// The id chosen by the caller.
        id: u64,
        /// The result.
        result: Result<CibVersion, ChangeError>,
    },
    /// An event to report.
    Event(Event),
}

/// An event concerning resources.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event {
    /// The members agree on one state.
    Settled {
        /// The members, ascending.
        members: Vec<NodeId>,
        /// True if they may change it.
        quorate: bool,
        /// The configuration's version.
        version: CibVersion,
        /// The member that coordinates and reports.
        dc: NodeId,
    },
    /// The configuration was changed.
    Configured(CibVersion),
    /// A new transition was planned.
    Planned {
        /// The transition's number.
        transition: u32,
        /// Number of steps.
        steps: usize,
    },
    /// A transition ended.
    Ended {
        /// The transition's number.
        transition: u32,
        /// The reason, if it was abandoned.
        abandoned: Option<AbandonReason>,
    },
    /// An action ended on some node.
    Done {
        /// The node.
        node: NodeId,
        /// The resource.
        resource: String,
        /// The operation.
        operation: Operation,
        /// Interval of a recurring operation.
        interval: Duration,
        /// Status and exit code, as in a CIB.
        result: (u8, u8),
        /// The exit code that was expected.
        expected: u8,
        /// The reason, in one line.
        reason: String,
    },
    /// A resource can't be started here until the leases of all other nodes have expired.
    Waits {
        /// The resource.
        resource: String,
        /// End of the wait.
        until: Instant,
        /// Nodes that may hold it. If empty, any node that isn't a member.
        holders: BTreeSet<NodeId>,
    },
    /// A resource failed several times in a row, and will be restarted after a pause.
    Pauses {
        /// The resource.
        resource: String,
        /// Number of failures.
        failures: u32,
        /// Length of the pause.
        pause: Duration,
    },
    /// The host of an absent node released everything it held on leases, so there is no need to wait for them.
    Revoked {
        /// The node.
        node: NodeId,
    },
    /// This node is leaving, and holds resources that can't be stopped while it is in maintenance. It leaves once they are stopped.
    Stays {
        /// This node's name.
        node: String,
        /// The resources.
        resources: Vec<String>,
    },
    /// This node is leaving, and its agents couldn't stop these resources. It leaves once they are stopped.
    Stuck {
        /// The resources.
        resources: Vec<String>,
    },
    /// This node's lease expired, and it no longer holds the resource.
    Lapsed {
        /// The resource.
        resource: String,
    },
    /// A lease couldn't be renewed. The last one remains valid.
    NotRenewed {
        /// The resource.
        resource: String,
        /// The reason.
        renewal: Renewal,
    },
    /// A node was fenced, or fencing it failed.
    Fenced {
        /// The node.
        node: NodeId,
        /// The reason, if fencing failed.
        failure: Option<String>,
    },
    /// The members fence this node, and no device can: its watchdog is no longer fed.
    Resets,
    /// An attempt to fence a node failed. The fencing goes on, with this device or the next.
    FenceFailed {
        /// The node.
        node: NodeId,
        /// The device and its answer.
        why: String,
    },
    /// Part of the configuration can't be planned, or none of it if placement rejects it.
    NotPlaced(String),
    /// The members run different versions. Members with an older one get no resources.
    Features {
        /// Lowest and highest version among the members.
        range: (u32, u32),
    },
    /// A member has come with the configuration of another installation, and gets that of this one.
    Stranger {
        /// The member.
        node: NodeId,
    },
    /// A member's message was dropped.
    Dropped {
        /// The member.
        from: NodeId,
        /// The reason.
        why: &'static str,
    },
}

/// Reason why a transition isn't completed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AbandonReason {
    /// The shared state was changed.
    Change,
    /// The partition gained or lost quorum.
    Quorum,
    /// Time has passed, which may change the plan.
    Time,
    /// An action had an unexpected result.
    Unexpected,
    /// An action of an earlier transition has ended.
    Earlier,
    /// A node's attribute changed.
    Attribute,
    /// A node hasn't answered in time.
    Overdue,
    /// A node could not be fenced.
    NotFenced,
    /// An action came too late for its lease.
    Late,
}

impl fmt::Display for AbandonReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Change => "the state changed",
            Self::Quorum => "the quorum changed",
            Self::Time => "time has passed",
            Self::Unexpected => "an unexpected result",
            Self::Earlier => "a result of an earlier transition",
            Self::Attribute => "a node attribute changed",
            Self::Overdue => "an action is overdue",
            Self::NotFenced => "fencing failed",
            Self::Late => "an action came too late for its lease",
        })
    }
}

impl fmt::Display for Event {
    /// Formats the event as a log line, with nodes by their ids.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write(f, &|node| node.to_string())
    }
}

impl Event {
    /// Formats the event like [`Display`](fmt::Display), with nodes by their names.
    pub fn with_names(&self, name: impl Fn(NodeId) -> String) -> impl fmt::Display {
        fmt::from_fn(move |f| self.write(f, &name))
    }

    #[expect(clippy::too_many_lines, reason = "one arm per event")]
    fn write(&self, f: &mut fmt::Formatter<'_>, name: &dyn Fn(NodeId) -> String) -> fmt::Result {
        match self {
            Self::Settled {
                members,
                quorate,
                version,
                dc,
            } => {
                let quorum = if *quorate { "quorate" } else { "no quorum" };
                let (count, members, dc) = (members.len(), list(members, name), name(*dc));
                write!(
                    f,
                    "members[{count}]: {members} agree on configuration {version}; {quorum}; DC {dc}"
                )
            }
            Self::Configured(version) => write!(f, "the configuration is at version {version}"),
            Self::Planned { transition, steps } => {
                write!(f, "transition {transition}: {steps} steps")
            }
            Self::Ended {
                transition,
                abandoned,
            } => match abandoned {
                None => write!(f, "transition {transition}: done"),
                Some(why) => write!(f, "transition {transition}: abandoned: {why}"),
            },
            Self::Waits {
                resource, holders, ..
            } if holders.is_empty() => write!(
                f,
                "{resource}: waiting until the leases of absent nodes have expired"
            ),
            Self::Waits {
                resource, holders, ..
            } => write!(
                f,
                "{resource}: waiting until the lease of {} has expired",
                list(holders, name)
            ),
            Self::Pauses {
                resource,
                failures,
                pause,
            } => write!(
                f,
                "{resource}: failed {failures} times in a row; next start here in {pause:?} at the earliest"
            ),
            Self::Revoked { node } => {
                write!(
                    f,
                    "the host of node {} has released its leases",
                    name(*node)
                )
            }
            Self::Stays { node, resources } => {
                let resources = resources.join(", ");
                write!(
                    f,
                    "this node is leaving, but still runs {resources}, which can't be stopped while it is in maintenance. End the \
                    maintenance (`ringwright node unmaintenance {node}`), or extend it to the whole cluster (`ringwright property set \
                    maintenance-mode=true`)"
                )
            }
            Self::Stuck { resources } => {
                let resources = resources.join(" ");
                write!(
                    f,
                    "this node is leaving, but still runs {resources}, which could not be stopped. Fix the cause, then run `ringwright \
                    resource cleanup {resources}`"
                )
            }
            Self::Lapsed { resource } => {
                write!(
                    f,
                    "{resource}: the lease expired; it is no longer held here"
                )
            }
            Self::NotRenewed { resource, renewal } => {
                write!(f, "{resource}: the lease was not renewed: {renewal}")
            }
            Self::Fenced { node, failure } => match failure {
                None => write!(f, "node {} was fenced", name(*node)),
                Some(why) => write!(f, "node {} could not be fenced: {why}", name(*node)),
            },
            Self::FenceFailed { node, why } => {
                write!(f, "an attempt to fence node {} failed: {why}", name(*node))
            }
            Self::Resets => f.write_str(
                "this node is being fenced: its watchdog is no longer fed, and will reset the host",
            ),
            Self::NotPlaced(why) => write!(f, "cannot be planned: {why}"),
            Self::Features { range: (low, high) } => write!(
                f,
                "members run versions {low} to {high}; those below {high} get no resources"
            ),
            Self::Stranger { node } => write!(
                f,
                "node {} has the configuration of another installation: it is replaced, and kept there as cib.foreign.xml",
                name(*node)
            ),
            Self::Dropped { from, why } => {
                write!(f, "dropped a message from node {}: {why}", name(*from))
            }
            Self::Done { .. } => self.write_done(f, name),
        }
    }

    fn write_done(
        &self,
        f: &mut fmt::Formatter<'_>,
        name: &dyn Fn(NodeId) -> String,
    ) -> fmt::Result {
        let Self::Done {
            node,
            resource,
            operation,
            interval,
            result: (status, code),
            expected,
            reason,
        } = self
        else {
            return Ok(());
        };
        let (every, node, meaning) = (interval.as_millis(), name(*node), ExitCode::from(*code));
        write!(
            f,
            "{resource}: {operation}_{every} on node {node}: exit code {code} ({meaning})"
        )?;
        if code != expected {
            write!(f, ", {expected} expected")?;
        }
        if *status != 0 {
            write!(f, ", op-status {status}")?;
        }
        if !reason.is_empty() {
            write!(f, ": {reason}")?;
        }
        Ok(())
    }
}

/// Returns the names of nodes, separated by spaces.
fn list<'a>(
    nodes: impl IntoIterator<Item = &'a NodeId>,
    name: &dyn Fn(NodeId) -> String,
) -> String {
    let names: Vec<_> = nodes.into_iter().copied().map(name).collect();
    names.join(" ")
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use super::*;

    #[test]
    fn an_event_has_the_same_words_with_ids_and_with_names() {
        let event = Event::Done {
            node: NodeId(2),
            resource: "web".into(),
            operation: Operation::Monitor,
            interval: Duration::from_secs(10),
            result: (0, 7),
            expected: 0,
            reason: String::new(),
        };
        let text = |node| {
            format!("web: monitor_10000 on node {node}: exit code 7 (not running), 0 expected")
        };
        assert_eq!(event.to_string(), text("2"));
        assert_eq!(
            event.with_names(|id| format!("host{id}")).to_string(),
            text("host2")
        );
    }
}
