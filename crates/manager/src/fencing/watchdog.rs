//! Self-fencing through a hardware watchdog, as with Pacemaker's `stonith-watchdog-timeout`.
//!
//! A host that runs services feeds its watchdog only while it has recent evidence of quorum. Each
//! node announces a *reset delay*: this long after its last evidence, its host has either been
//! reset or runs no service. The other members wait for that delay before they start its services.
//! They rely on the announced value and not on the cluster option, because a lost node may never
//! have received a change of the option. The proof is in `docs/internals/invariants.md`.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_totem::ring::Visits;

use super::{FenceState, Fencer, NotFenced, STILL_ONLINE, may_fence_online};
use crate::config::{intent, options};
use crate::io::{Event, Output, Settings};
use crate::lease::acks::LeaseAcks;
use crate::lease::policy::OwnLeasePolicy;
use crate::lease::{Leases, wait_of};
use crate::local::Job;
use crate::resource::{Action, ExitCode, Operation, Outcome, WatchdogLease};
use crate::shared::SharedState;
use crate::shared::status::{NodeStatus, Presence};
use crate::sync::context::Context;
use crate::sync::message::Message;
use crate::sync::outbox::Effects;
use crate::{Instant, NodeId};

/// The watchdog's lease is only renewed if that extends it by at least this much.
const RENEWAL_MIN: Duration = Duration::from_millis(500);

/// This node's watchdog, and what it guards.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Watchdog {
    /// The time from the last feeding to the reset; `None` if the host has no watchdog.
    timeout: Option<Duration>,
    /// The reset delay that this node keeps to. It is never longer than a delay that any member may
    /// rely on.
    reset_delay: Option<Duration>,
    /// When this node first saw its last announcement in the shared state of a quorate membership.
    announced_at: Option<Instant>,
    /// The resources without a lease that may be running here. Unlike the resources' histories,
    /// this set survives a cleanup.
    services: BTreeSet<String>,
    /// A time that counts like evidence of quorum: when the reset delay was first announced, or
    /// when a probe found the first service.
    grace_start: Option<Instant>,
    /// True if the members have asked this host to reset itself.
    is_resetting: bool,
    /// The lease that was last given to the executor.
    lease: Option<WatchdogLease>,
}

impl Watchdog {
    pub(crate) fn new(settings: &Settings) -> Self {
        let (kept, services) = settings.watchdog_lease.clone().unzip();
        // The executor keeps the lease of the earlier process until this process has its own
        // evidence of quorum.
        let lease = |(reset_delay, services)| WatchdogLease {
            until: Instant::ZERO,
            reset_delay,
            services,
        };
        Self {
            timeout: settings.watchdog,
            reset_delay: kept,
            services: services.unwrap_or_default(),
            lease: settings.watchdog_lease.clone().map(lease),
            ..Self::default()
        }
    }

    /// Returns true if the host would be reset after this node has left.
    pub(crate) fn is_armed(&self) -> bool {
        self.lease.is_some()
    }

    /// Returns the reset delay that `stonith-watchdog-timeout` sets, raised to the minimum that
    /// this node's timers need.
    fn configured_reset_delay(
        &self,
        shared: &SharedState,
        corosync_detection_time: Duration,
    ) -> Option<Duration> {
        let timeout = self.timeout.unwrap_or_default();
        // The ring must be able to lose two nodes in a row before the feeding ends. And if the
        // process stalls between checking the time and feeding, the last feeding may be a whole
        // watchdog timeout late.
        let least = Duration::from_secs(((corosync_detection_time + timeout) * 2).as_secs() + 1);
        Some(options::watchdog_timeout(&shared.config)?.max(least))
    }

    /// Returns the services on this node that another node may start only after this node has been
    /// fenced.
    fn guarded_services(&self, cx: &Context, shared: &SharedState) -> impl Iterator<Item = &str> {
        let services = self.services.iter().map(String::as_str);
        // A new process may have an outdated configuration, because its predecessor may not have
        // stored the last change.
        let may_be_configured =
            |id: &str| cx.ring.last_quorate == 0 && shared.config.primitive(id).is_none();
        services
            .filter(move |id| intent::needs_fencing(&shared.config, id) || may_be_configured(id))
    }

    fn has_guarded(&self, cx: &Context, shared: &SharedState) -> bool {
        self.guarded_services(cx, shared).next().is_some()
    }

    /// Returns until when the host may feed its watchdog while it runs services; `None` if it has
    /// announced no reset delay.
    fn feeds_until(&self, leases: &Leases) -> Option<Instant> {
        let Watchdog {
            timeout,
            reset_delay: kept,
            grace_start: since,
            is_resetting,
            ..
        } = *self;
        if is_resetting {
            return Some(Instant::ZERO);
        }
        // The reset follows the last feeding by one watchdog timeout, and a stalled process may
        // make that feeding another timeout late.
        let lease = kept?.saturating_sub(timeout? * 2);
        let last = leases.last_quorum().max(since);
        Some(last.map_or(Instant::ZERO, |at| at + lease))
    }

    /// Returns true if this job may start a service now. It may not once the feeding of the
    /// watchdog would have to end.
    pub(crate) fn may_start_service(
        &self,
        cx: &Context,
        shared: &SharedState,
        leases: &Leases,
        job: &Job,
    ) -> bool {
        !intent::needs_fencing(&shared.config, &job.action.resource)
            || self.feeds_until(leases).is_none_or(|until| cx.now < until)
    }

    /// Adds the action's resource to the guarded services, if the action starts a service. Call
    /// this before the agent runs.
    pub(crate) fn guard_service(&mut self, action: &Action) {
        let starts = matches!(
            action.operation,
            Operation::Start | Operation::MigrateFrom | Operation::Promote
        );
        if starts && action.lease.is_none() && action.agent.starts_something() {
            self.services.insert(action.resource.clone());
        }
    }

    /// Updates the guarded services after an agent's action has ended.
    pub(crate) fn note_service(
        &mut self,
        cx: &Context,
        shared: &SharedState,
        lease_policy: &OwnLeasePolicy,
        job: &Job,
        outcome: &Outcome,
    ) {
        let action = &job.action;
        let has_ended = outcome.execution.op_status() == 0;
        let is_gone = match action.operation {
            Operation::Stop | Operation::MigrateTo => {
                has_ended && matches!(outcome.code, ExitCode::Ok | ExitCode::NotRunning)
            }
            _ => action.is_probe() && has_ended && outcome.code == ExitCode::NotRunning,
        };
        let expires = shared.needs_lease(&action.resource)
            && !lease_policy.unleased.contains(&action.resource);
        if is_gone || action.lease.is_some() && outcome.runs() {
            self.services.remove(&action.resource);
        } else if action.is_probe() && outcome.runs() && action.agent.starts_something() && !expires
        {
            if !self.has_guarded(cx, shared) {
                // The service was started outside the cluster, perhaps at boot. A host that has no
                // quorum yet gets time to stop it before it is reset.
                self.grace_start = Some(cx.now);
            }
            self.services.insert(action.resource.clone());
        }
    }

    /// Switches to a longer reset delay, or to none, once the token has shown that all members of a
    /// quorate ring have received the announcement. Call this with each new visit of the token.
    pub(crate) fn apply_announced_delay(&mut self, cx: &Context, own: &NodeStatus, visits: Visits) {
        let mut delivered = self.announced_at.iter().zip(visits.all_received_before);
        if delivered.any(|(delivered, spread)| *delivered < spread) && cx.is_quorate() {
            self.reset_delay = own.watchdog;
        }
    }

    /// Handles a member's request that the online node `target` reset its host. All members check
    /// again that there is a reason to fence it.
    pub(crate) fn on_reset_request(
        &mut self,
        cx: &Context,
        shared: &mut SharedState,
        own: &mut NodeStatus,
        out: &mut Effects,
        target: NodeId,
    ) {
        let is_justified = cx.is_quorate() && may_fence_online(shared, target);
        let Some(status) = shared.nodes.get_mut(&target).filter(|_| is_justified) else {
            return;
        };
        status.is_resetting = true;
        if target == cx.me {
            (own.is_resetting, self.is_resetting) = (true, true);
            out.event(Event::SelfFencing);
        }
    }

    /// Returns warnings if watchdogs don't fence as `stonith-watchdog-timeout` says.
    pub(crate) fn warnings(
        &self,
        shared: &SharedState,
        lease_acks: &LeaseAcks,
        corosync_detection_time: Duration,
    ) -> Vec<String> {
        let (Some(configured), Some(reset_delay)) = (
            options::watchdog_timeout(&shared.config),
            self.configured_reset_delay(shared, corosync_detection_time),
        ) else {
            return Vec::new();
        };
        if !lease_acks.is_majority_required() {
            let why = "two partitions could both have quorum (two_node, a quorum device, last_man_standing or changed votes)";
            return alloc::vec![format!("stonith-watchdog-timeout fences no node: {why}")];
        }
        let members = shared
            .nodes
            .values()
            .filter(|status| status.presence == Presence::Member);
        let unarmed = members.filter(|status| status.watchdog.is_none()).map(|status| {
            format!(
                "{} has no armed watchdog (resources.watchdog_device in corosync.conf): if it is lost, only a fence device or an operator \
                 frees its resources",
                status.name
            )
        });
        let (configured, reset_delay) = (configured.as_secs(), reset_delay.as_secs());
        let raised = (configured < reset_delay).then(|| {
            format!(
                "stonith-watchdog-timeout={configured}s: {reset_delay} s apply, the safe minimum here"
            )
        });
        unarmed.chain(raised).collect()
    }
}

/// A fencing that waits for the target's watchdog.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct PendingReset {
    /// Why no fence device has fenced the target.
    pub(super) device_failure: NotFenced,
    /// When the target was asked to reset itself, if it is online.
    pub(super) asked: Option<Instant>,
}

/// Announces this node's reset delay, and keeps the executor's lease on the watchdog up to date.
pub(crate) struct WatchdogHandler<'a> {
    /// This node, the time and the membership.
    pub(crate) cx: &'a Context,
    /// The configuration, and the reset delay that the members know for this node.
    pub(crate) shared: &'a SharedState,
    /// This node's evidence of quorum.
    pub(crate) leases: &'a Leases,
    /// The lease acknowledgements, which tell whether a majority of the votes rules out a second
    /// quorate ring.
    pub(crate) lease_acks: &'a LeaseAcks,
    /// How long corosync takes to declare a node lost.
    pub(crate) corosync_detection_time: Duration,
    pub(crate) is_leaving: bool,
    /// This node's status, which carries its announced reset delay.
    pub(crate) own: &'a mut NodeStatus,
    pub(crate) watchdog: &'a mut Watchdog,
    /// The output queues, which take the announcement and the lease.
    pub(crate) out: &'a mut Effects,
}

impl WatchdogHandler<'_> {
    /// Announces this node's reset delay if it has changed, and renews the executor's lease.
    pub(crate) fn update(&mut self) {
        if self.watchdog.timeout.is_none() {
            return;
        }
        self.announce_reset_delay();
        let is_guarding =
            self.watchdog.is_resetting || self.watchdog.has_guarded(self.cx, self.shared);
        let until = self
            .watchdog
            .feeds_until(self.leases)
            .filter(|_| is_guarding);
        let (reset_delay, services) = (
            self.watchdog.reset_delay.unwrap_or_default(),
            &self.watchdog.services,
        );
        let is_news = match (&self.watchdog.lease, until) {
            (None, None) => false,
            // This process has no evidence yet. The executor still has the earlier process's lease,
            // which may last longer.
            (Some(_), Some(Instant::ZERO)) if !self.watchdog.is_resetting => false,
            (Some(old), Some(until)) => {
                until < old.until
                    || until >= old.until + RENEWAL_MIN
                    || (old.reset_delay, &old.services) != (reset_delay, services)
            }
            _ => true,
        };
        if is_news {
            let services = services.clone();
            self.watchdog.lease = until.map(|until| WatchdogLease {
                until,
                reset_delay,
                services,
            });
            self.out.push(Output::Watchdog(self.watchdog.lease.clone()));
        }
    }

    /// Announces a new reset delay, if the wanted delay differs from the announced delay.
    fn announce_reset_delay(&mut self) {
        let known = self
            .shared
            .nodes
            .get(&self.cx.me)
            .map(|status| status.watchdog);
        // Only one announcement is in flight at a time.
        if !self.cx.is_settled() || known != Some(self.own.watchdog) {
            self.watchdog.announced_at = None;
            return;
        }
        let wanted = self.wanted_reset_delay();
        if wanted == self.own.watchdog {
            self.watchdog.announced_at = self
                .watchdog
                .announced_at
                .or(Some(self.cx.now))
                .filter(|_| self.cx.is_quorate());
            return;
        }
        if self.watchdog.reset_delay.is_none() {
            self.watchdog.grace_start = Some(self.cx.now);
        }
        // A shorter delay applies at once. A longer delay applies only when all members know of it.
        self.watchdog.reset_delay = self.watchdog.reset_delay.into_iter().chain(wanted).min();
        (self.own.watchdog, self.watchdog.announced_at) = (wanted, None);
        self.out.send(&Message::Watchdog(wanted));
    }

    /// Returns the reset delay that this node should announce now, if any.
    fn wanted_reset_delay(&self) -> Option<Duration> {
        self.watchdog.timeout?;
        let reset_delay = self
            .watchdog
            .configured_reset_delay(self.shared, self.corosync_detection_time)?;
        let stays = |id| intent::is_unmanaged(&self.shared.config, id);
        // A node that leaves with unmanaged services still running must not be reset, so it
        // withdraws its announcement.
        let leaves_services = self.is_leaving
            && self.watchdog.has_guarded(self.cx, self.shared)
            && self
                .watchdog
                .guarded_services(self.cx, self.shared)
                .all(stays);
        (self.lease_acks.is_majority_required() && !leaves_services).then_some(reset_delay)
    }
}

impl Fencer<'_> {
    /// Returns the reset delay that `target` has announced, or why its watchdog can't be relied on.
    fn reset_delay_of(&self, target: NodeId) -> Result<Duration, &'static str> {
        if !self.lease_acks.is_majority_required() {
            return Err(
                "watchdogs only fence where quorum takes more than half of the nodes' votes",
            );
        }
        match self.shared.nodes.get(&target) {
            Some(status) if status.presence != Presence::Unseen => {
                status.watchdog.ok_or("it has no armed watchdog")
            }
            _ => Err("the members have never seen it, and so don't know whether it has a watchdog"),
        }
    }

    /// Returns the next state of a fencing that waits for a watchdog.
    pub(super) fn await_reset(&mut self, target: NodeId, mut wait: PendingReset) -> FenceState {
        let over = |result| FenceState::Over {
            result,
            reported: false,
        };
        let reset_delay = match self.reset_delay_of(target) {
            Ok(reset_delay) => reset_delay,
            Err(why) => {
                let why = format!("{}, and {why}", wait.device_failure.why);
                return over(Err(NotFenced {
                    why,
                    ..wait.device_failure
                }));
            }
        };
        // An offline target has been reset once its delay has passed. That only counts on a ring
        // that had a majority after that time.
        if !self.cx.is_online(target) {
            wait.asked = None;
            let reset = self.peer_leases.after_silence(target, wait_of(reset_delay));
            let evidence = self.leases.evidence_of(self.cx.ring.id);
            if self.lease_acks.is_majority(&self.cx.ring.members)
                && evidence.is_some_and(|at| at >= reset)
            {
                return over(Ok(()));
            }
        } else if let Some(asked) = wait.asked {
            if self.cx.now >= asked + reset_delay {
                return over(Err(NotFenced {
                    why: STILL_ONLINE.to_string(),
                    no_device: false,
                }));
            }
        } else if self
            .shared
            .nodes
            .get(&target)
            .is_some_and(|status| status.is_resetting)
        {
            // The target is back on the ring. Its manager's `Hello` will tell whether it was reset.
            wait.asked = Some(self.cx.now);
        } else if !may_fence_online(self.shared, target) {
            return over(Err(wait.device_failure));
        } else if self.cx.is_quorate() {
            wait.asked = Some(self.cx.now);
            self.out.send(&Message::Reset { target });
        }
        FenceState::Resetting(wait)
    }
}
