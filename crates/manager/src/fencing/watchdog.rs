//! Self-fencing: a host that runs services feeds its watchdog only while its evidence of quorum is fresh, and the others wait that time out.
//!
//! Each node *promises* a time, counted from its last evidence, after which its host is reset or runs no service. The members believe that
//! promise, and not the option `stonith-watchdog-timeout`, which a lost node may never have heard of. The proof is in
//! `docs/internals/invariants.md`.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_totem::ring::Visits;
use serde::{Deserialize, Serialize};

use super::{FenceState, Fencer, NotFenced, STILL_HEARD, may_fence_online};
use crate::config::{intent, options};
use crate::io::{Event, Output, Settings};
use crate::lease::terms::Terms;
use crate::lease::vouch::Vouching;
use crate::lease::{Leases, wait_of};
use crate::local::Job;
use crate::resource::{Action, ExitCode, Operation, Outcome, WatchdogLease};
use crate::shared::SharedState;
use crate::shared::status::{NodeStatus, Presence};
use crate::sync::context::Context;
use crate::sync::message::Message;
use crate::sync::outbox::Effects;
use crate::{Instant, NodeId};

/// The lease is only renewed by at least this much.
const RENEWAL_MIN: Duration = Duration::from_millis(500);

/// This node's watchdog, and what it guards.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Watchdog {
    /// The time from the last feeding to the reset; `None` if the host has no watchdog.
    timeout: Option<Duration>,
    /// The promise that this node keeps. It is never longer than one that a member may believe.
    kept: Option<Duration>,
    /// When this node saw its last promise in the state of a quorate membership.
    delivered: Option<Instant>,
    /// Resources without a lease that may run here. Unlike their histories, these outlast a cleanup.
    services: BTreeSet<String>,
    /// Stands in for evidence: when the promise began, or a probe found the first service.
    since: Option<Instant>,
    /// The members have asked this host to reset itself.
    is_resetting: bool,
    /// The lease that the executor has.
    lease: Option<WatchdogLease>,
}

impl Watchdog {
    pub(crate) fn new(settings: &Settings) -> Self {
        let (kept, services) = settings.watchdog_lease.clone().unzip();
        // The executor goes on with the lease of the earlier process until this one has evidence.
        let lease = |(promise, services)| WatchdogLease {
            until: Instant::ZERO,
            promise,
            services,
        };
        Self {
            timeout: settings.watchdog,
            kept,
            services: services.unwrap_or_default(),
            lease: settings.watchdog_lease.clone().map(lease),
            ..Self::default()
        }
    }

    /// Returns true if the host would be reset after this node has left.
    pub(crate) fn is_armed(&self) -> bool {
        self.lease.is_some()
    }

    /// Returns the time that the option sets. It is raised to what this node's timers need: the ring must be able to lose two nodes in a
    /// row before the feeding ends, and a feeding that was allowed may happen a whole timeout later.
    fn configured_promise(&self, shared: &SharedState, late: Duration) -> Option<Duration> {
        let timeout = self.timeout.unwrap_or_default();
        let least = Duration::from_secs(((late + timeout) * 2).as_secs() + 1);
        Some(options::watchdog(&shared.base)?.max(least))
    }

    /// The services here that another node would start only after fencing.
    fn guarded(&self, cx: &Context, shared: &SharedState) -> impl Iterator<Item = &str> {
        let services = self.services.iter().map(String::as_str);
        // The earlier process may not have stored its last configuration.
        let may_be_configured =
            |id: &str| cx.ring.last_quorate == 0 && shared.base.primitive(id).is_none();
        services.filter(move |id| intent::needs_fencing(&shared.base, id) || may_be_configured(id))
    }

    fn has_guarded(&self, cx: &Context, shared: &SharedState) -> bool {
        self.guarded(cx, shared).next().is_some()
    }

    /// Returns until when the host may feed its watchdog if it runs services; `None` if it has promised nothing.
    fn feeds_until(&self, leases: &Leases) -> Option<Instant> {
        let Watchdog {
            timeout,
            kept,
            since,
            is_resetting,
            ..
        } = *self;
        if is_resetting {
            return Some(Instant::ZERO);
        }
        let lease = kept?.saturating_sub(timeout? * 2);
        Some(
            leases
                .until(lease)
                .max(since.map(|at| at + lease))
                .unwrap_or(Instant::ZERO),
        )
    }

    /// Returns true if the host keeps its promise even if this job starts a service now.
    pub(crate) fn may_start_service(
        &self,
        cx: &Context,
        shared: &SharedState,
        leases: &Leases,
        job: &Job,
    ) -> bool {
        !intent::needs_fencing(&shared.base, &job.action.resource)
            || self.feeds_until(leases).is_none_or(|until| cx.now < until)
    }

    /// An agent begins an action.
    pub(crate) fn guard_service(&mut self, action: &Action) {
        let starts = matches!(
            action.operation,
            Operation::Start | Operation::MigrateFrom | Operation::Promote
        );
        if starts && action.lease.is_none() && action.agent.starts_something() {
            self.services.insert(action.resource.clone());
        }
    }

    /// An agent has ended an action.
    pub(crate) fn note_service(
        &mut self,
        cx: &Context,
        shared: &SharedState,
        terms: &Terms,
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
        let expires =
            shared.needs_lease(&action.resource) && !terms.unleased.contains(&action.resource);
        if is_gone || action.lease.is_some() && outcome.runs() {
            self.services.remove(&action.resource);
        } else if action.is_probe() && outcome.runs() && action.agent.starts_something() && !expires
        {
            if !self.has_guarded(cx, shared) {
                // It was started outside the cluster, perhaps at boot. A host that has no quorum yet gets the time to stop it.
                self.since = Some(cx.now);
            }
            self.services.insert(action.resource.clone());
        }
    }

    /// Keeps a longer promise than before, or none, once all members of a quorate ring know of it. Call this with new evidence.
    pub(crate) fn loosen_promise(&mut self, cx: &Context, own: &NodeStatus, visits: Visits) {
        let mut delivered = self.delivered.iter().zip(visits.spread);
        if delivered.any(|(delivered, spread)| *delivered < spread) && cx.is_quorate() {
            self.kept = own.watchdog;
        }
    }

    /// A member asks an online node to reset its host. All members check again that there is a reason.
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
            out.event(Event::Resets);
        }
    }

    /// Describes why watchdogs don't fence as the option says.
    pub(crate) fn warnings(
        &self,
        shared: &SharedState,
        vouching: &Vouching,
        late: Duration,
    ) -> Vec<String> {
        let (Some(configured), Some(promise)) = (
            options::watchdog(&shared.base),
            self.configured_promise(shared, late),
        ) else {
            return Vec::new();
        };
        if !vouching.is_possible() {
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
        let (configured, promise) = (configured.as_secs(), promise.as_secs());
        let raised = (configured < promise).then(|| {
            format!(
                "stonith-watchdog-timeout={configured}s: {promise} s apply, the safe minimum here"
            )
        });
        unarmed.chain(raised).collect()
    }
}

/// A fencing that waits for the target's watchdog.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Resetting {
    /// The reason why no device has fenced it.
    pub(super) devices: NotFenced,
    /// When the target was asked to reset itself, if it is online.
    pub(super) asked: Option<Instant>,
}

/// States this node's promise, and keeps the executor's lease on the watchdog up to date.
pub(crate) struct WatchdogHandler<'a> {
    /// This node, the time and the membership.
    pub(crate) cx: &'a Context,
    /// The configuration, and the promise that the members know.
    pub(crate) shared: &'a SharedState,
    /// This node's evidence of quorum.
    pub(crate) leases: &'a Leases,
    /// Tells whether a majority excludes another quorate ring.
    pub(crate) vouching: &'a Vouching,
    /// Time that corosync takes to declare a lost node failed.
    pub(crate) late: Duration,
    /// True if this node is leaving.
    pub(crate) is_leaving: bool,
    /// This node's status, which carries its promise.
    pub(crate) own: &'a mut NodeStatus,
    /// This node's watchdog.
    pub(crate) watchdog: &'a mut Watchdog,
    /// Takes the promise and the lease.
    pub(crate) out: &'a mut Effects,
}

impl WatchdogHandler<'_> {
    /// States this node's promise if it has changed, and renews the executor's lease.
    pub(crate) fn update(&mut self) {
        if self.watchdog.timeout.is_none() {
            return;
        }
        self.state_promise();
        let is_guarding =
            self.watchdog.is_resetting || self.watchdog.has_guarded(self.cx, self.shared);
        let until = self
            .watchdog
            .feeds_until(self.leases)
            .filter(|_| is_guarding);
        let (promise, services) = (
            self.watchdog.kept.unwrap_or_default(),
            &self.watchdog.services,
        );
        let is_news = match (&self.watchdog.lease, until) {
            (None, None) => false,
            // The executor's lease from the earlier process may be longer.
            (Some(_), Some(Instant::ZERO)) if !self.watchdog.is_resetting => false,
            (Some(old), Some(until)) => {
                until < old.until
                    || until >= old.until + RENEWAL_MIN
                    || (old.promise, &old.services) != (promise, services)
            }
            _ => true,
        };
        if is_news {
            let services = services.clone();
            self.watchdog.lease = until.map(|until| WatchdogLease {
                until,
                promise,
                services,
            });
            self.out.push(Output::Watchdog(self.watchdog.lease.clone()));
        }
    }

    fn state_promise(&mut self) {
        let known = self
            .shared
            .nodes
            .get(&self.cx.me)
            .map(|status| status.watchdog);
        // One promise is under way at a time.
        if !self.cx.is_settled() || known != Some(self.own.watchdog) {
            self.watchdog.delivered = None;
            return;
        }
        let wanted = self.wanted_promise();
        if wanted == self.own.watchdog {
            self.watchdog.delivered = self
                .watchdog
                .delivered
                .or(Some(self.cx.now))
                .filter(|_| self.cx.is_quorate());
            return;
        }
        if self.watchdog.kept.is_none() {
            self.watchdog.since = Some(self.cx.now);
        }
        self.watchdog.kept = self.watchdog.kept.into_iter().chain(wanted).min();
        (self.own.watchdog, self.watchdog.delivered) = (wanted, None);
        self.out.send(&Message::Watchdog(wanted));
    }

    /// Returns the promise that this node should make now.
    fn wanted_promise(&self) -> Option<Duration> {
        self.watchdog.timeout?;
        let promise = self.watchdog.configured_promise(self.shared, self.late)?;
        let stays = |id| intent::is_unmanaged(&self.shared.base, id);
        let leaves_services = self.is_leaving
            && self.watchdog.has_guarded(self.cx, self.shared)
            && self.watchdog.guarded(self.cx, self.shared).all(stays);
        (self.vouching.is_possible() && !leaves_services).then_some(promise)
    }
}

impl Fencer<'_> {
    /// Returns a node's promise, or why its watchdog can't be relied on.
    fn promise_of(&self, target: NodeId) -> Result<Duration, &'static str> {
        if !self.vouching.is_possible() {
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
    pub(super) fn await_reset(&mut self, target: NodeId, mut wait: Resetting) -> FenceState {
        let over = |result| FenceState::Over {
            result,
            reported: false,
        };
        let promise = match self.promise_of(target) {
            Ok(promise) => promise,
            Err(why) => {
                let why = format!("{}, and {why}", wait.devices.why);
                return over(Err(NotFenced {
                    why,
                    ..wait.devices
                }));
            }
        };
        if !self.cx.hears(target) {
            wait.asked = None;
            let reset = self.others.silent_since(target) + wait_of(promise);
            let evidence = self.leases.evidence_of(self.cx.ring.id);
            if self.vouching.is_majority(&self.cx.ring.members)
                && evidence.is_some_and(|at| at >= reset)
            {
                return over(Ok(()));
            }
        } else if let Some(asked) = wait.asked {
            if self.cx.now >= asked + promise {
                return over(Err(NotFenced {
                    why: STILL_HEARD.to_string(),
                    nobody: false,
                }));
            }
        } else if self
            .shared
            .nodes
            .get(&target)
            .is_some_and(|status| status.is_resetting)
        {
            // It is back on the ring. Its manager will tell whether it was reset.
            wait.asked = Some(self.cx.now);
        } else if !may_fence_online(self.shared, target) {
            return over(Err(wait.devices));
        } else if self.cx.is_quorate() {
            wait.asked = Some(self.cx.now);
            self.out.send(&Message::Reset { target });
        }
        FenceState::Resetting(wait)
    }
}
