//! Decides when this node's queued jobs may begin. A start on a lease waits until no other node can hold the resource.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use crate::fencing::watchdog::Watchdog;
use crate::io::{Event, Output};
use crate::lease::Leases;
use crate::lease::contest::{NetworkChecks, is_contested};
use crate::lease::others::Others;
use crate::lease::terms::Terms;
use crate::lease::tickets::Tickets;
use crate::lease::vouch::Vouching;
use crate::local::retry::Retries;
use crate::local::{Gate, Job, Local};
use crate::resource::{Action, Lease, Operation};
use crate::shared::SharedState;
use crate::shared::history::DIGEST;
use crate::shared::report::Report;
use crate::shared::status::Presence;
use crate::sync::context::Context;
use crate::sync::message::Message;
use crate::sync::outbox::Effects;
use crate::{Instant, NodeId};

/// What the jobs that can't begin are waiting for.
#[derive(Default)]
pub(crate) struct Obstacles {
    /// Resources that wait for the leases of other nodes: each with the end of its wait, and those nodes.
    leases: Vec<(String, Instant, BTreeSet<NodeId>)>,
    /// Resources whose wait is over, and that only lack newer evidence.
    evidence: Vec<String>,
    /// Addresses that start without a lease once all members know of that.
    unleased: Vec<String>,
    /// Starts that wait for a check of the network.
    network: Vec<Action>,
}

/// Decides whether a job may begin. It changes nothing.
pub(crate) struct Gatekeeper<'a> {
    /// This node, the time and the membership.
    pub(crate) cx: &'a Context,
    /// The configuration, and who may hold each resource.
    pub(crate) shared: &'a SharedState,
    /// Tells when a start last came too late.
    pub(crate) retries: &'a Retries,
    /// This node's evidence of quorum.
    pub(crate) leases: &'a Leases,
    /// What the members know that this node may hold.
    pub(crate) terms: &'a Terms,
    /// Tells when the leases of other nodes have expired.
    pub(crate) others: &'a Others,
    /// Tells whether this host is known to be connected.
    pub(crate) network_checks: &'a NetworkChecks,
    /// Tells whether this ring is a majority.
    pub(crate) vouching: &'a Vouching,
    /// Tells whether the host may start a service.
    pub(crate) watchdog: &'a Watchdog,
}

impl Gatekeeper<'_> {
    /// Decides whether a job may begin, and otherwise notes what it waits for.
    pub(crate) fn gate(&self, job: &Job, obstacles: &mut Obstacles) -> Gate {
        let gate = match job.action.operation {
            Operation::Start | Operation::MigrateFrom
                if self.shared.needs_lease(&job.action.resource) =>
            {
                self.gate_on_lease(job, obstacles)
            }
            Operation::Start | Operation::MigrateFrom | Operation::Promote => {
                self.gate_without_lease(job, obstacles)
            }
            _ => return Gate::Open { lease: None },
        };
        // The network is checked last, so that the answer is recent. A start in place takes nothing over.
        let takes_over = matches!(gate, Gate::Open { .. }) && job.step.is_some();
        if takes_over
            && self.network_checks.is_missing(&job.action)
            && is_contested(self.cx, self.shared, self.vouching)
        {
            obstacles.network.push(job.action.clone());
            return Gate::Shut;
        }
        gate
    }

    fn gate_without_lease(&self, job: &Job, obstacles: &mut Obstacles) -> Gate {
        let resource = &job.action.resource;
        // The members may come to believe that an address expires, unless they know better.
        if (job.action.agent.is_address() || job.leased) && !self.terms.may_keep.contains(resource)
        {
            obstacles.unleased.push(resource.clone());
            return Gate::Shut;
        }
        // The plan takes a node without a manager for one that runs nothing. A start in place only removes a lease, and mustn't wait
        // until that lease has expired.
        let may_double = job.step.is_some() && self.cx.ring.newcomers.are_awaited();
        if may_double
            || !self
                .watchdog
                .may_start_service(self.cx, self.shared, self.leases, job)
        {
            return Gate::Shut;
        }
        Gate::Open { lease: None }
    }

    /// Other nodes' leases must have expired, and this node's ring must have been alive since.
    fn gate_on_lease(&self, job: &Job, obstacles: &mut Obstacles) -> Gate {
        let (resource, lease) = (&job.action.resource, self.terms.in_force);
        // The plan treats a member that is to be fenced as stopped, but it holds its resources until it is off.
        let is_alone = !job.action.meta.contains_key("clone-max");
        let starts = job.action.operation == Operation::Start;
        let is_taken = starts && is_alone && self.shared.is_held_elsewhere(self.cx.me, resource);
        if is_taken || job.step.is_none() && !self.may_start_in_place(resource) {
            return Gate::Shut;
        }
        let holders = self.shared.possible_holders.holders(resource);
        // Fenced nodes hold nothing either.
        let nodes = self.shared.nodes.iter();
        let fenced = nodes.filter(|(_, status)| status.presence == Presence::Fenced);
        let fenced = fenced.map(|(node, _)| *node);
        let certain: Vec<_> = self.cx.members().iter().copied().chain(fenced).collect();
        let free = self
            .others
            .free_at(holders.as_ref(), &certain, self.shared.longest_lease());
        if let Some(free) = free.filter(|free| *free > self.cx.now) {
            obstacles
                .leases
                .push((resource.clone(), free, holders.unwrap_or_default()));
            return Gate::Until(free);
        }
        // All members were on this ring after all other leases had expired, so no other ring can have given one.
        // After a start that came too late, the next one gets a new lease.
        let after = free.max(self.retries.tried(resource));
        let evidence = self.leases.evidence_of(self.cx.ring.id);
        let since = evidence.filter(|at| after.is_none_or(|after| *at >= after));
        let Some(since) = since.filter(|since| *since + lease > self.cx.now + lease / 2) else {
            obstacles.evidence.push(resource.clone());
            return Gate::Shut;
        };
        // No member waits for a node that has said that it holds nothing.
        if !self.terms.may_hold {
            return Gate::Shut;
        }
        let digest = job.digests.get(DIGEST).map_or("", String::as_str);
        let was_held = self
            .shared
            .legacy
            .get(resource)
            .is_some_and(|held| held == digest);
        Gate::Open {
            lease: Some(Lease {
                since,
                until: since + lease,
                // A holder that is quorate too still has the address, and answers a probe.
                inherited: was_held && !is_contested(self.cx, self.shared, self.vouching),
            }),
        }
    }

    /// Returns true if this node knows what the other members have done with a resource. A ring has quorum before they have told it.
    fn may_start_in_place(&self, resource: &str) -> bool {
        let begun = self.cx.view.iter().flat_map(|view| view.in_flight.values());
        self.cx.is_settled() && begun.flatten().all(|(id, _)| id != resource)
    }
}

/// Works on what the jobs that can't begin are waiting for.
pub(crate) struct WaitHandler<'a> {
    /// The tickets that revoke the leases of other nodes.
    pub(crate) tickets: &'a Tickets,
    /// Resources whose wait for a lease was already reported.
    pub(crate) reported_waits: &'a mut BTreeSet<String>,
    /// Numbers the requests to the executor.
    pub(crate) local: &'a mut Local,
    /// Notes the addresses that will start without a lease.
    pub(crate) terms: &'a mut Terms,
    /// Notes the revocations that were requested.
    pub(crate) others: &'a mut Others,
    /// Notes the checks that were requested.
    pub(crate) network_checks: &'a mut NetworkChecks,
    /// Takes the requests and events.
    pub(crate) out: &'a mut Effects,
}

impl WaitHandler<'_> {
    pub(crate) fn remove_obstacles(&mut self, obstacles: Obstacles) {
        self.terms.unleased.extend(obstacles.unleased);
        for action in obstacles.network {
            self.network_checks.request(self.local, self.out, action);
        }
        for (resource, until, holders) in obstacles.leases {
            self.revoke(&holders, until);
            if self.reported_waits.insert(resource.clone()) {
                self.out.event(Event::Waits {
                    resource,
                    until,
                    holders,
                });
            }
        }
        let waits = &mut *self.reported_waits;
        let before = waits.len();
        waits.retain(|resource| !obstacles.evidence.contains(resource));
        if waits.len() < before {
            // An idle ring holds its token, which would delay the proof that the ring is alive. A message releases it.
            self.out.send(&Message::Report(Report::default()));
        }
    }

    /// Asks the hosts of absent nodes to release their leases before they expire: those in `holders`, or all if it is empty.
    fn revoke(&mut self, holders: &BTreeSet<NodeId>, until: Instant) {
        for node in self.others.not_yet_revoked(holders) {
            let Some(ticket) = self.tickets.of(node) else {
                continue;
            };
            let attempt = self.local.next_attempt();
            self.others.revoke(node, attempt);
            self.out.push(Output::Revoke {
                attempt,
                node,
                ticket,
                until,
            });
        }
    }
}
