//! Carries out the requests of the resource managers on the `Step` engine: agent actions, lease
//! renewals and revocations, fencing, and writes of the configuration.
//!
//! Each request becomes a job that completes after a simulated delay. Its result is then passed
//! back to the manager as an input.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ringwright_map::VecMap;
use ringwright_node::unstable::Request;
use ringwright_node::unstable::manager::resource::{Action, AttemptId, ExitCode, Fencing, Outcome};
use ringwright_node::unstable::manager::{
    Change, Input as Answer, Output, RevocationNonce, Settings, StoredCib,
};
use ringwright_totem::{Instant, NodeId};

use super::Step;
use super::environment::{Call, Environment, describe};
use super::executor::Executor;
use crate::history::{Incarnation, RecordKind};
use crate::host::Kernel;
use crate::implementation::Implementation;
use crate::script::Store;

/// The duration of a write to disk.
const DISK_WRITE_TIME: Duration = Duration::from_micros(200);
/// The delay before a write to a full disk is retried.
const DISK_RETRY_DELAY: Duration = Duration::from_secs(1);
/// Interval between requests to a host that doesn't answer.
const REQUEST_INTERVAL: Duration = Duration::from_millis(50);

/// The resources of all machines, and the pending jobs.
#[derive(Debug, Default)]
pub(super) struct Resources {
    /// The executor of each machine.
    pub(super) executors: VecMap<NodeId, Executor>,
    /// The behaviour of agents and devices, which tests may change.
    pub(super) environment: Environment,
    /// The pending jobs, by completion time and serial number.
    jobs: BTreeMap<(Instant, u64), Job>,
    /// The revocation nonces of all requests so far, as an eavesdropper would have recorded them.
    requests: BTreeSet<RevocationNonce>,
    /// The revocation nonces for which the eavesdropper has also recorded the confirmation.
    proofs: BTreeSet<RevocationNonce>,
    /// The number of jobs queued so far, which gives each its serial number.
    queued: u64,
    /// The number of configuration changes requested so far, which gives each its id.
    changes: u64,
    /// Jobs that came due while their process was paused.
    deferred: Vec<Job>,
}

/// A job that completes at some time, unless the process ends first.
#[derive(Debug)]
struct Job {
    /// The process that requested the job.
    of: Incarnation,
    /// What happens when the job completes.
    work: Work,
}

/// What a [`Job`] does when it completes.
#[derive(Debug)]
pub(super) enum Work {
    /// An agent's action that began at this time.
    Act(Instant, Action),
    /// An agent sets its node's attribute `changing` to a new value.
    SetAttribute,
    /// The lease of this resource is extended until this time of the machine's clock.
    Renew(String, Instant),
    /// The machine checks whether it is connected, again and again until it is.
    AwaitNetwork(AttemptId),
    /// A request to this node's machine to release its leases, which is repeated until this time.
    Revoke(AttemptId, NodeId, RevocationNonce, Instant),
    /// The confirmation of a revocation arrives.
    Revoked(AttemptId),
    /// The configuration is written to disk.
    Store(StoredCib),
    /// A fence device carries out this request.
    Fence(AttemptId, Fencing),
    /// A fence device reports what it did earlier.
    FenceReport(AttemptId, ExitCode),
    /// An address is announced, with this many announcements left.
    Announce(String, u32),
    /// A fenced machine starts its node again.
    Boot,
    /// The watchdog is fed, or resets its machine, whatever the state of the process.
    Watchdog,
}

impl Work {
    /// Returns the kind of call that this work waits for.
    fn awaited_call(&self) -> Option<Call> {
        match self {
            Self::Act(..) => Some(Call::Action),
            Self::Renew(..) => Some(Call::Renewal),
            Self::Revoke(..) => Some(Call::Revocation),
            Self::Store(_) => Some(Call::Store),
            _ => None,
        }
    }
}

impl Resources {
    pub(super) fn new(nodes: Vec<NodeId>) -> Self {
        let executor = |node| (node, Executor::default());
        Self {
            executors: nodes.into_iter().map(executor).collect(),
            ..Self::default()
        }
    }

    /// Returns a new id for a change.
    pub(super) fn new_id(&mut self) -> u64 {
        self.changes += 1;
        self.changes
    }

    /// Returns when the next job ends.
    pub(super) fn next(&self) -> Option<Instant> {
        self.jobs.first_key_value().map(|(&(at, _), _)| at)
    }

    /// Returns true if jobs wait for paused processes.
    pub(super) fn has_deferred(&self) -> bool {
        !self.deferred.is_empty()
    }

    pub(super) fn executor(&mut self, node: NodeId) -> &mut Executor {
        let executor = self.executors.get_mut(&node);
        executor.unwrap_or_else(|| panic!("{node:?} is not a node of this world"))
    }
}

impl Step {
    /// Returns the settings of a node's resource manager; `None` if the node runs no manager.
    pub(super) fn manager_settings(&mut self, id: NodeId) -> Option<Settings> {
        let has_manager = self.settings.managers.contains(&id)
            && self.hosts[&id].implementation() == Implementation::Ringwright;
        let watchdog = self.resources.environment.watchdog;
        if has_manager && watchdog.is_some() {
            self.arm_watchdog(id);
        }
        // An event loop counts its time from its own start.
        let start = if self.hosts[&id].is_hosted() {
            self.now
        } else {
            Instant::ZERO
        };
        let lease = self.resources.executors[&id].watchdog.lease.clone();
        let lease = lease.map(|lease| lease.map(|end| Instant::ZERO + end.since(start)));
        has_manager.then(|| {
            Settings::default()
                .with_stored_config(self.resources.executors[&id].base.clone())
                .with_unix_at_zero(1_700_000_000 + start.since(Instant::ZERO).as_secs())
                .with_exact_leases(true)
                .with_watchdog(watchdog)
                .with_watchdog_lease(lease)
                .with_secret([self.rng.bits(), self.rng.bits()])
        })
    }

    /// Queues a job of a node's current process.
    pub(super) fn schedule_job(&mut self, at: Instant, node: NodeId, work: Work) {
        let of = self.hosts[&node].incarnation;
        self.resources.queued += 1;
        let key = (at, self.resources.queued);
        self.resources.jobs.insert(key, Job { of, work });
    }

    /// Carries out a request of a node's resource manager, or queues it as a job.
    pub(super) fn serve(&mut self, id: NodeId, request: Output) {
        let clock = self.hosts[&id].clock;
        let executor = self.resources.executor(id);
        let mut extra_time = Duration::ZERO;
        let work = match request {
            Output::Store(base) => {
                return self.schedule_job(self.now + DISK_WRITE_TIME, id, Work::Store(base));
            }
            Output::Revoke {
                attempt,
                node,
                nonce: ticket,
                until,
            } => {
                let revoke = Work::Revoke(attempt, node, ticket, clock.global(until));
                return self.schedule_job(self.now, id, revoke);
            }
            Output::RevocationNonce(ticket) => {
                executor.kernel.ticket = ticket;
                return;
            }
            Output::Watchdog(lease) => {
                executor.watchdog.lease = lease;
                return;
            }
            Output::Changed { id, result } => {
                executor.answers.insert(id, result);
                return;
            }
            Output::Event(event) => return self.record_event(id, RecordKind::Resource(event)),
            Output::Cancel(attempt) => {
                let is_killed = |job: &Job| {
                    job.of.node == id
                        && match &job.work {
                            Work::AwaitNetwork(it) | Work::Revoke(it, ..) => *it == attempt,
                            // The daemon kills a cancelled agent, so its start can't take effect
                            // after the next stop. A monitor changes nothing, and may still answer.
                            Work::Act(_, action) => {
                                action.attempt == attempt && action.interval.is_zero()
                            }
                            _ => false,
                        }
                };
                return self.resources.jobs.retain(|_, job| !is_killed(job));
            }
            Output::AwaitNetwork { attempt, .. } => Work::AwaitNetwork(attempt),
            Output::Act(action) => {
                executor.begin(&action);
                extra_time = self.resources.environment.extra_time(&action);
                let name = format!("{} {}", action.operation, action.resource);
                if self.resources.environment.attribute_actions.contains(&name) {
                    self.schedule_job(self.now, id, Work::SetAttribute);
                }
                Work::Act(self.now, action)
            }
            Output::Renew { resource, until } => Work::Renew(resource, until),
            Output::Fence { attempt, request } => {
                self.watch_fencing(id, &request);
                let slow = &self.resources.environment.delays;
                extra_time = slow.get(&describe(&request)).copied().unwrap_or_default();
                Work::Fence(attempt, request)
            }
        };
        let time = self.resources.environment.draw_job_time(&mut self.rng) + extra_time;
        self.schedule_job(self.now + time, id, work);
    }

    /// Completes the next job, or defers it if its process is paused.
    pub(super) fn finish_job(&mut self) {
        let Some((_, job)) = self.resources.jobs.pop_first() else {
            return;
        };
        let blocked = self.resources.environment.blocked.get(&job.of.node.0);
        // A blocked call is tried again later, until the test unblocks it.
        if blocked.is_some_and(|call| job.work.awaited_call() == Some(*call)) {
            self.resources.queued += 1;
            let key = (self.now + REQUEST_INTERVAL, self.resources.queued);
            self.resources.jobs.insert(key, job);
        } else if self.hosts[&job.of.node].paused && !matches!(job.work, Work::Watchdog) {
            self.resources.deferred.push(job);
        } else {
            self.finish(job);
        }
    }

    /// Completes the jobs that were deferred while a process was paused.
    pub(super) fn catch_up(&mut self, id: NodeId) {
        let deferred = std::mem::take(&mut self.resources.deferred);
        let (own, others): (Vec<_>, _) = deferred.into_iter().partition(|job| job.of.node == id);
        self.resources.deferred = others;
        for job in own {
            self.finish(job);
        }
    }

    /// Completes a job, and passes its result to the resource manager.
    fn finish(&mut self, Job { of, work }: Job) {
        let id = of.node;
        // Jobs die with their process. Only the watchdog is hardware, and goes on.
        if self.hosts[&id].incarnation != of && !matches!(work, Work::Watchdog) {
            return;
        }
        match work {
            Work::Act(begun, action) => self.act(id, begun, &action),
            Work::SetAttribute => self.set_attribute(id),
            Work::Renew(resource, until) => {
                let renewal = self.on_kernel(id, |kernel, now| kernel.renew(now, &resource, until));
                let answer = Answer::Renewed {
                    resource,
                    until,
                    renewal,
                };
                self.input(id, Request::Resource(answer));
            }
            Work::AwaitNetwork(attempt) => self.await_network(id, attempt),
            Work::Revoke(attempt, node, ticket, until) => {
                self.revoke(id, attempt, node, ticket, until);
            }
            Work::Revoked(attempt) => {
                self.input(id, Request::Resource(Answer::Revoked { attempt }));
            }
            Work::Store(base) => self.store_base(id, base),
            Work::Fence(attempt, request) => self.fence(id, attempt, &request),
            Work::FenceReport(attempt, code) => self.report_fencing(id, attempt, code),
            Work::Announce(resource, left) => self.announce(id, &resource, left),
            Work::Watchdog => self.tick_watchdog(id),
            Work::Boot => self.start(id, Store::Kept),
        }
    }

    /// Completes an agent's action.
    fn act(&mut self, id: NodeId, begun: Instant, action: &Action) {
        let in_use = self.is_in_use(id, begun, action);
        let executor = self.resources.executor(id);
        let false_result = executor.next_false_result(action.operation);
        let name = format!("{} {}", action.operation, action.resource);
        let is_broken = self.resources.environment.failing_actions.contains(&name);
        let false_result = false_result.or(is_broken.then_some(ExitCode::Error));
        let executor = self.resources.executor(id);
        let outcome = if let Some(code) = false_result.or(in_use.then_some(ExitCode::Error)) {
            executor.kernel.cancel_start(&action.resource);
            Outcome::done(code)
        } else {
            self.on_kernel(id, |kernel, now| kernel.act(now, action))
        };
        self.on_started(id, action, &outcome);
        let attempt = action.attempt;
        self.input(id, Request::Resource(Answer::Done { attempt, outcome }));
    }

    /// Reports success once the machine is connected, and otherwise checks again later.
    fn await_network(&mut self, id: NodeId, attempt: AttemptId) {
        if self.resources.environment.disconnected.contains(&id.0) {
            return self.schedule_job(self.now + REQUEST_INTERVAL, id, Work::AwaitNetwork(attempt));
        }
        let outcome = Outcome::done(ExitCode::Ok);
        self.input(id, Request::Resource(Answer::Done { attempt, outcome }));
    }

    fn set_attribute(&mut self, id: NodeId) {
        self.request(id, |request| Answer::Change {
            id: request,
            change: Change::Attribute {
                node: format!("node{}", id.0),
                name: "changing".into(),
                value: Some(request.to_string()),
            },
        });
    }

    /// Stores a configuration on disk, or retries later if the disk is full.
    fn store_base(&mut self, id: NodeId, base: StoredCib) {
        let executor = self.resources.executor(id);
        if executor.full {
            return self.schedule_job(self.now + DISK_RETRY_DELAY, id, Work::Store(base));
        }
        let mark = base.mark();
        (executor.written, executor.base) = (Some(base.clone()), Some(base));
        self.input(id, Request::Resource(Answer::Stored(mark)));
    }

    /// Asks the kernel of `node` to release its leases, whatever the state of its daemon. The
    /// request and its confirmation may be lost. An attacker records both, and replays the
    /// confirmation whenever the same nonce is used again.
    fn revoke(
        &mut self,
        by: NodeId,
        attempt: AttemptId,
        node: NodeId,
        ticket: RevocationNonce,
        until: Instant,
    ) {
        self.resources.requests.insert(ticket);
        if self.resources.proofs.contains(&ticket) {
            return self.schedule_job(self.now, by, Work::Revoked(attempt));
        }
        let arrival = self.network.arrival_time(self.now, by, node);
        let arrival = arrival.filter(|_| self.ask_kernel(node, ticket));
        match arrival.and_then(|at| self.network.arrival_time(at, node, by)) {
            Some(at) => self.schedule_job(at, by, Work::Revoked(attempt)),
            None if self.now < until => {
                let again = Work::Revoke(attempt, node, ticket, until);
                self.schedule_job(self.now + REQUEST_INTERVAL, by, again);
            }
            None => {}
        }
    }

    /// Sends a revocation request with this nonce to a kernel. Returns true if the kernel obeys and
    /// confirms it.
    fn ask_kernel(&mut self, node: NodeId, ticket: RevocationNonce) -> bool {
        let obeys = self.on_kernel(node, |kernel, now| kernel.on_request(now, ticket));
        if obeys {
            self.resources.proofs.insert(ticket);
        }
        obeys
    }

    /// Repeats every request to revoke leases to one machine, and returns how many it obeyed.
    pub(crate) fn repeat_revocations(&mut self, to: NodeId) -> usize {
        let requests = self.resources.requests.clone().into_iter();
        requests
            .filter(|ticket| self.ask_kernel(to, *ticket))
            .count()
    }

    /// Calls `act` on a machine's kernel, with the time of its own clock, and records the resources
    /// gained and lost.
    pub(crate) fn on_kernel<T>(
        &mut self,
        id: NodeId,
        act: impl FnOnce(&mut Kernel, Instant) -> T,
    ) -> T {
        let host = &self.hosts[&id];
        let (clock, mut incarnation) = (host.clock, host.incarnation);
        if host.is_off() {
            // Everything held was started by the last process.
            incarnation.number = incarnation.number.saturating_sub(1);
        }
        let kernel = &mut self.resources.executor(id).kernel;
        let before = kernel.held().clone();
        let result = act(kernel, clock.local(self.now));
        let held = [&before, kernel.held()];
        self.history
            .record_holdings(self.now, incarnation, held, |at| clock.global(at));
        result
    }
}
