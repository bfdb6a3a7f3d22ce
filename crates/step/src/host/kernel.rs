//! Models what really runs on a machine, whatever its resource manager believes.
//!
//! The simulated resource agents act on a [`Kernel`]. Like Linux with an address that has a
//! lifetime, it drops a leased resource when the lease expires, even if the daemon is dead.

use ringwright_map::VecMap;
use ringwright_node::unstable::manager::RevocationNonce;
use ringwright_node::unstable::manager::resource::{
    Action, Execution, ExitCode, Lease, Operation, Outcome, Renewal,
};
use ringwright_totem::Instant;

/// A resource that a kernel holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HeldResource {
    /// The end of its lease; `None` means that it is held until it is stopped.
    pub(crate) until: Option<Instant>,
    /// True for an instance of a clone, which other machines may run at the same time.
    pub(crate) is_clone: bool,
}

/// Holds resources, and releases them when their leases end, whatever the state of the node's
/// process. All times are those of the machine's own clock.
#[derive(Debug, Default)]
pub struct Kernel {
    /// The resources on this machine by name, including those whose leases have expired.
    held: VecMap<String, HeldResource>,
    /// The resources that the current process has started, each with the end of its lease. Only
    /// these can be renewed.
    started: VecMap<String, Option<Instant>>,
    /// Starts in progress, with the end of their leases.
    starting: VecMap<String, Instant>,
    /// The time at which another node last revoked this machine's leases.
    revoked: Option<Instant>,
    /// The revocation nonce that a request must present to revoke the leases. It outlives the
    /// daemon's process.
    pub ticket: Option<RevocationNonce>,
}

/// Returns the name under which a machine holds the promoted role of a resource. It is tracked as a
/// resource of its own, because at most one machine may have it.
fn promoted_name(resource: &str) -> String {
    format!("{resource} (promoted)")
}

/// Returns true if a resource is present and hasn't expired.
fn is_held(until: Option<&Option<Instant>>, now: Instant) -> bool {
    until.is_some_and(|until| until.is_none_or(|until| until > now))
}

impl Kernel {
    /// Returns everything held, including what has expired.
    pub fn held(&self) -> &VecMap<String, HeldResource> {
        &self.held
    }

    /// Returns true if the machine has the resource at this time.
    pub fn holds(&self, now: Instant, resource: &str) -> bool {
        is_held(self.held.get(resource).map(|held| &held.until), now)
    }

    /// Returns true if the current process believes it has a lease. Other nodes may have made the
    /// kernel release it.
    pub(crate) fn is_leased(&self, now: Instant, resource: &str) -> bool {
        is_held(self.started.get(resource), now)
    }

    /// Records that an agent begins an action.
    pub fn begin(&mut self, action: &Action) {
        if let Some(lease) = action.lease {
            self.starting.insert(action.resource.clone(), lease.until);
        }
    }

    /// Records that an agent failed to start a resource.
    pub(crate) fn cancel_start(&mut self, resource: &str) {
        self.starting.remove(resource);
    }

    /// Carries out an agent's action, and returns its result.
    pub fn act(&mut self, now: Instant, action: &Action) -> Outcome {
        let mut outcome = self.carry_out(now, action);
        if action.agent.kind == "Reloading" && outcome.runs() {
            outcome.restart_parameters = Some(vec!["port".into()]);
        }
        outcome
    }

    /// Changes the held resources as the action's operation demands.
    fn carry_out(&mut self, now: Instant, action: &Action) -> Outcome {
        let resource = &action.resource;
        if action.agent.is_device() {
            // A fence device responds, but isn't held by any machine.
            return Outcome::done(ExitCode::Ok);
        }
        match action.operation {
            // This test agent reports a successful start, but never runs.
            Operation::Start if action.agent.kind == "NeverRunning" => {}
            Operation::Start => {
                let until = self.starting.remove(resource);
                // A start fails if its lease has expired or was revoked while the agent ran.
                let is_late = |lease: Lease| self.revoked.is_some_and(|at| lease.since <= at);
                if until.is_some_and(|until| until <= now) || action.lease.is_some_and(is_late) {
                    return Outcome::failed(Execution::Cancelled, ExitCode::Error, "too late");
                }
                let is_clone = action.meta.contains_key("clone-max");
                self.held
                    .insert(resource.clone(), HeldResource { until, is_clone });
                self.started.insert(resource.clone(), until);
            }
            Operation::Stop => {
                self.held.remove(&promoted_name(resource));
                self.held.remove(resource);
                self.started.remove(resource);
            }
            _ if !self.holds(now, resource) => return Outcome::done(ExitCode::NotRunning),
            Operation::Promote => {
                self.held
                    .insert(promoted_name(resource), HeldResource::default());
            }
            Operation::Demote => {
                self.held.remove(&promoted_name(resource));
            }
            Operation::Monitor if self.held.contains_key(&promoted_name(resource)) => {
                return Outcome::done(ExitCode::RunningPromoted);
            }
            _ => {}
        }
        Outcome::done(ExitCode::Ok)
    }

    /// Extends the lease of a resource, or of a start in progress, to `until`.
    pub fn renew(&mut self, now: Instant, resource: &str, until: Instant) -> Renewal {
        if let Some(last) = self.starting.get_mut(resource).filter(|last| **last > now) {
            if until <= now {
                return Renewal::TooLate;
            }
            *last = until;
            return Renewal::Renewed;
        }
        // Only a resource that this process has started with a lease can be renewed.
        if !self.holds(now, resource) || !matches!(self.started.get(resource), Some(Some(_))) {
            let is_revoked = self.revoked.is_some() && !self.held.contains_key(resource);
            return if is_revoked {
                Renewal::Revoked
            } else {
                Renewal::Lost
            };
        }
        if until <= now {
            return Renewal::TooLate;
        }
        if let Some(held) = self.held.get_mut(resource) {
            held.until = Some(until);
        }
        self.started.insert(resource.to_owned(), Some(until));
        Renewal::Renewed
    }

    /// Releases everything held on leases.
    pub(crate) fn revoke(&mut self, now: Instant) {
        self.revoked = Some(now);
        self.held.retain(|_, held| held.until.is_none());
    }

    /// Handles another node's request to revoke the leases. Returns true if it had the right nonce
    /// and was obeyed.
    pub fn on_request(&mut self, now: Instant, ticket: RevocationNonce) -> bool {
        let obeys = self.ticket == Some(ticket);
        if obeys {
            self.revoke(now);
        }
        obeys
    }

    /// Drops everything that it holds.
    pub(crate) fn lose_all(&mut self) {
        self.held.clear();
    }

    /// Holds a resource that an earlier process left behind.
    pub(crate) fn inherit(&mut self, resource: &str, until: Instant) {
        let held = HeldResource {
            until: Some(until),
            is_clone: false,
        };
        self.held.insert(resource.to_owned(), held);
    }

    /// Records that the node's process ended. The resources it started remain.
    pub fn forget_process(&mut self) {
        self.started.clear();
        self.starting.clear();
    }
}
