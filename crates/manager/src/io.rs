//! The interface of the resource manager: its [`Settings`], the [`Input`]s that it accepts, and the
//! [`Output`]s and [`Event`]s that it produces.
//!
//! Most outputs are requests to the *executor*, which is the caller's code that runs agents and
//! changes the host. The executor answers with an input.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;
use core::time::Duration;

use crate::config::stored_cib::{CibVersion, ConfigMark, StoredCib};
use crate::resource::{
    Action, AttemptId, ExitCode, Fencing, Operation, Outcome, Renewal, RevocationNonce,
    WatchdogLease,
};
use crate::shared::change::{Change, ChangeError};
use crate::{Instant, NodeId};

/// Settings passed to the resource manager at startup.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Settings {
    /// The configuration that was last stored on this node's disk, if any.
    pub(crate) stored_config: Option<StoredCib>,
    /// The time of day at [`Instant::ZERO`], in seconds since 1970.
    pub(crate) unix_at_zero: u64,
    /// True if the executor ends leases precisely, and not in whole seconds.
    pub(crate) exact_leases: bool,
    /// The secret from which this node's revocation nonces are derived; 0 disables revocation.
    pub(crate) secret: [u64; 2],
    /// How many agents may run at once; 0 for the default.
    pub(crate) jobs: u32,
    /// The timeout of the host's watchdog, if it has one.
    pub(crate) watchdog: Option<Duration>,
    /// The announced reset delay and the guarded services that an earlier process on this host has
    /// left.
    pub(crate) watchdog_lease: Option<(Duration, BTreeSet<String>)>,
    /// See [`Settings::with_attributes`].
    #[cfg_attr(
        feature = "snapshot",
        serde(default, skip_serializing_if = "BTreeMap::is_empty")
    )]
    pub(crate) attributes: BTreeMap<String, String>,
}

impl Settings {
    /// Sets the node's first attributes, which the members know before their first plan with this
    /// node. Default: none.
    #[must_use]
    pub fn with_attributes(mut self, attributes: BTreeMap<String, String>) -> Self {
        self.attributes = attributes;
        self
    }

    /// Sets the last stored configuration. Default: none, as on the first start, or if it was
    /// damaged.
    #[must_use]
    pub fn with_stored_config(mut self, config: Option<StoredCib>) -> Self {
        self.stored_config = config;
        self
    }

    /// Sets the seconds since 1970 at [`Instant::ZERO`]. Default 0.
    #[must_use]
    pub fn with_unix_at_zero(mut self, seconds: u64) -> Self {
        self.unix_at_zero = seconds;
        self
    }

    /// Declares that the executor ends leases to within some hundredths of a second, whatever
    /// happens to this process. Leases are then shorter. Default false, since kernels count address
    /// lifetimes in whole seconds.
    #[must_use]
    pub fn with_exact_leases(mut self, exact: bool) -> Self {
        self.exact_leases = exact;
        self
    }

    /// Sets the secret from which this node's [`RevocationNonce`]s are derived. It must be random,
    /// and new at each start. The default is 0, with which this node's leases can't be revoked.
    #[must_use]
    pub fn with_secret(mut self, secret: [u64; 2]) -> Self {
        self.secret = secret;
        self
    }

    /// Sets the number of agents run at once on this node, unless the cluster option
    /// `node-action-limit` is set. Pacemaker runs two per processor. Default 0, which means four.
    #[must_use]
    pub fn with_jobs(mut self, jobs: u32) -> Self {
        self.jobs = jobs;
        self
    }

    /// Declares that the host is reset this long after its watchdog was last fed, whatever happens
    /// to this process, and that the executor obeys [`Output::Watchdog`]. Default: none, so that
    /// only devices fence this node.
    #[must_use]
    pub fn with_watchdog(mut self, timeout: Option<Duration>) -> Self {
        self.watchdog = timeout;
        self
    }

    /// Sets the watchdog lease that an earlier process has left on this host since it was booted.
    /// Default: none.
    #[must_use]
    pub fn with_watchdog_lease<T>(mut self, lease: Option<WatchdogLease<T>>) -> Self {
        self.watchdog_lease = lease.map(|lease| (lease.reset_delay, lease.services));
        self
    }
}

/// An answer from the executor, or a caller's request for a change.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Input {
    /// An executor answered [`Output::Act`].
    Done {
        /// The id that the request carried.
        attempt: AttemptId,
        /// The result.
        outcome: Outcome,
    },
    /// An executor answered [`Output::Renew`].
    Renewed {
        /// The id of the resource.
        resource: String,
        /// The end of the lease that was requested.
        until: Instant,
        /// The result.
        renewal: Renewal,
    },
    /// An executor completed [`Output::Revoke`]. Failures aren't reported.
    Revoked {
        /// The id that the request carried.
        attempt: AttemptId,
    },
    /// [`Output::Store`] was carried out for the configuration with this mark
    /// ([`StoredCib::mark`]).
    Stored(ConfigMark),
    /// A client requests a change. The manager answers with [`Output::Changed`].
    Change {
        /// Chosen by the caller, and returned with the answer.
        id: u64,
        /// The change.
        change: Change,
    },
}

impl Input {
    /// Returns the answer that a node without a resource manager gives to this input, if the input
    /// needs an answer.
    #[must_use]
    pub fn answer_without_manager(self) -> Option<Output> {
        let Self::Change { id, .. } = self else {
            return None;
        };
        let result = Err(ChangeError::NoManager);
        Some(Output::Changed { id, result })
    }
}

/// A request from the resource manager to its executor, an answer to a client, or an event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Write this configuration to disk, then answer with [`Input::Stored`]. The node keeps working
    /// meanwhile, but doesn't tell the other members that it has stored the configuration. If
    /// several of these requests are queued, it is enough to store the last.
    Store(StoredCib),
    /// Run an agent's action, and answer with [`Input::Done`].
    Act(Action),
    /// Answer with [`Input::Done`] once this host is connected to the network that the start needs.
    ///
    /// This is requested in a partition that is quorate without a majority, as with `two_node`. The
    /// missing nodes may be quorate too, and a host whose own cable is unplugged must not take over
    /// from them.
    AwaitNetwork {
        /// The id to answer with.
        attempt: AttemptId,
        /// The start that waits.
        action: Action,
    },
    /// The request with this id is no longer needed. No answer is required. The caller must end a
    /// cancelled action, or wait for it, before it begins the resource's next action.
    Cancel(AttemptId),
    /// Move the end of a resource's lease to a later or an earlier time, and answer with
    /// [`Input::Renewed`].
    Renew {
        /// The id of the resource.
        resource: String,
        /// The new end of the lease.
        until: Instant,
    },
    /// Ask the kernel of a lost node's host to release everything that the node holds on leases,
    /// which works even if the node's process is dead or stopped. Answer with [`Input::Revoked`]
    /// once the host has confirmed it. This shortens the wait for the leases to expire.
    Revoke {
        /// The id to answer with.
        attempt: AttemptId,
        /// The lost node.
        node: NodeId,
        /// The nonce that the lost node's host accepts.
        nonce: RevocationNonce,
        /// When the node's leases will have expired anyway, so that further attempts are useless.
        until: Instant,
    },
    /// From now on, this host must obey only revocation requests that carry this nonce. With
    /// `None`, it obeys no request.
    RevocationNonce(Option<RevocationNonce>),
    /// From now on, feed the watchdog only until this lease ends. With `None`, feed it for as long
    /// as the node runs.
    Watchdog(Option<WatchdogLease>),
    /// Send a request to a fence agent, and answer with [`Input::Done`].
    Fence {
        /// The id to answer with.
        attempt: AttemptId,
        /// The request.
        request: Fencing,
    },
    /// Answer to [`Input::Change`]: the version that includes the change, once every member has
    /// stored it.
    Changed {
        /// The id chosen by the caller.
        id: u64,
        /// The version of the configuration after the change, or why the change failed.
        result: Result<CibVersion, ChangeError>,
    },
    /// An event to report.
    Event(Event),
}

/// Something that happened in the resource manager. The daemon writes these events to its log.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event {
    /// After a membership change, all members have the same state again.
    Settled {
        /// The members, ascending.
        members: Vec<NodeId>,
        /// True if the members have quorum, and so may change the configuration.
        quorate: bool,
        /// The configuration's version.
        version: CibVersion,
        /// The member that tools show as the designated controller.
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
        /// The node on which the agent ran.
        node: NodeId,
        /// The id of the resource.
        resource: String,
        /// The operation.
        operation: Operation,
        /// The interval of a recurring operation; zero for other operations.
        interval: Duration,
        /// The execution status (`op-status` in a CIB) and the agent's exit code.
        result: (u8, u8),
        /// The exit code that was expected.
        expected: u8,
        /// The agent's explanation of the result, in one line. It may be empty.
        reason: String,
    },
    /// A resource can't be started here until the leases of all other nodes have expired.
    WaitingForLeases {
        /// The id of the resource.
        resource: String,
        /// When the other nodes' leases will have expired.
        until: Instant,
        /// The nodes that may hold the resource. An empty set stands for all nodes that aren't
        /// members.
        holders: BTreeSet<NodeId>,
    },
    /// A resource failed several times in a row, and will be restarted after a pause.
    RestartDelayed {
        /// The id of the resource.
        resource: String,
        /// The number of consecutive failures.
        failures: u32,
        /// The time until the next start on this node.
        pause: Duration,
    },
    /// The host of an absent node released everything it held on leases, so there is no need to
    /// wait for them.
    Revoked {
        /// The absent node.
        node: NodeId,
    },
    /// This node is leaving, but holds resources that can't be stopped because the node is in
    /// maintenance. It leaves once they are stopped.
    LeaveBlockedByMaintenance {
        /// This node's name.
        node: String,
        /// The ids of the resources.
        resources: Vec<String>,
    },
    /// This node is leaving, and its agents couldn't stop these resources. It leaves once they are
    /// stopped.
    LeaveBlockedByFailedStop {
        /// The ids of the resources.
        resources: Vec<String>,
    },
    /// This node's lease expired, and it no longer holds the resource.
    LeaseExpired {
        /// The id of the resource.
        resource: String,
    },
    /// A lease couldn't be renewed. It remains valid until its previous end.
    NotRenewed {
        /// The id of the resource.
        resource: String,
        /// The executor's answer.
        renewal: Renewal,
    },
    /// A node was fenced, or fencing it failed.
    Fenced {
        /// The target of the fencing.
        node: NodeId,
        /// The reason, if fencing failed.
        failure: Option<String>,
    },
    /// The members want to fence this node, and no device can do it. So this node has stopped
    /// feeding its watchdog.
    SelfFencing,
    /// One attempt to fence a node failed. The fencing goes on, with the same device or the next
    /// device.
    FenceFailed {
        /// The target of the fencing.
        node: NodeId,
        /// The device and its answer.
        why: String,
    },
    /// A part of the configuration can't be planned, or the scheduler has rejected all of it. The
    /// text says why.
    NotPlaced(String),
    /// The members run different versions of the managers' protocol. Members with an older version
    /// get no resources.
    MixedVersions {
        /// Lowest and highest version among the members.
        range: (u32, u32),
    },
    /// A node has joined with the configuration of another cluster. Its configuration is replaced
    /// by this cluster's.
    ForeignConfiguration {
        /// The node that has joined.
        node: NodeId,
    },
    /// A message from another member was dropped.
    Dropped {
        /// The sender.
        from: NodeId,
        /// The reason.
        why: &'static str,
    },
}

/// Reason why a transition isn't completed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum AbandonReason {
    /// The shared state was changed.
    Change,
    /// The partition gained or lost quorum.
    Quorum,
    /// Time has passed, which may change the plan.
    Time,
    /// An action had an unexpected result.
    Unexpected,
    /// An action that belongs to an earlier transition has ended.
    EarlierResult,
    /// A node's attribute changed.
    Attribute,
    /// A node hasn't answered in time.
    Overdue,
    /// A node could not be fenced.
    NotFenced,
    /// A start was delayed for so long that its lease had expired.
    StartTooLate,
}

impl fmt::Display for AbandonReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Change => "the state changed",
            Self::Quorum => "the quorum changed",
            Self::Time => "time has passed",
            Self::Unexpected => "an unexpected result",
            Self::EarlierResult => "a result of an earlier transition",
            Self::Attribute => "a node attribute changed",
            Self::Overdue => "an action is overdue",
            Self::NotFenced => "fencing failed",
            Self::StartTooLate => "an action came too late for its lease",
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
            Self::WaitingForLeases {
                resource, holders, ..
            } if holders.is_empty() => write!(
                f,
                "{resource}: waiting until the leases of absent nodes have expired"
            ),
            Self::WaitingForLeases {
                resource, holders, ..
            } => write!(
                f,
                "{resource}: waiting until the lease of {} has expired",
                list(holders, name)
            ),
            Self::RestartDelayed {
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
            Self::LeaveBlockedByMaintenance { node, resources } => {
                let resources = resources.join(", ");
                write!(
                    f,
                    "this node is leaving, but still runs {resources}, which can't be stopped while it is in maintenance. End the \
                    maintenance (`ringwright node unmaintenance {node}`), or extend it to the whole cluster (`ringwright property set \
                    maintenance-mode=true`)"
                )
            }
            Self::LeaveBlockedByFailedStop { resources } => {
                let resources = resources.join(" ");
                write!(
                    f,
                    "this node is leaving, but still runs {resources}, which could not be stopped. Fix the cause, then run `ringwright \
                    resource cleanup {resources}`"
                )
            }
            Self::LeaseExpired { resource } => {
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
            Self::SelfFencing => f.write_str(
                "this node is being fenced: its watchdog is no longer fed, and will reset the host",
            ),
            Self::NotPlaced(why) => write!(f, "cannot be planned: {why}"),
            Self::MixedVersions { range: (low, high) } => write!(
                f,
                "members run versions {low} to {high}; those below {high} get no resources"
            ),
            Self::ForeignConfiguration { node } => write!(
                f,
                "node {} has the configuration of another cluster: it is replaced, and kept on that node as cib.foreign.xml",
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

/// Returns the names of `nodes`, separated by spaces.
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
