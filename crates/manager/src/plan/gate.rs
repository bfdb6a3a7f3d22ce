//! Decides when this node's queued jobs may begin.
//!
//! This is where leases are enforced on the side of the new holder: the start of a leased resource
//! waits until no other node can still hold it. The proof is in `docs/internals/leases.md`.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use crate::fencing::watchdog::Watchdog;
use crate::io::{Event, Output};
use crate::lease::Leases;
use crate::lease::acks::LeaseAcks;
use crate::lease::network_check::{NetworkChecks, is_contested};
use crate::lease::peers::PeerLeases;
use crate::lease::policy::OwnLeasePolicy;
use crate::lease::quorum::LeaseQuorum;
use crate::lease::revocation::RevocationNonces;
use crate::local::retry::Retries;
use crate::local::{Gate, Job, JobQueue};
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
pub(crate) struct Blockers {
    /// Resources that wait for the leases of other nodes, each with the end of its wait and those
    /// nodes.
    leases: Vec<(String, Instant, BTreeSet<NodeId>)>,
    /// Resources whose wait is over, and that only need newer evidence of quorum.
    evidence: Vec<String>,
    /// Addresses that will start without a lease. Each start waits until all members have been told
    /// that the address has no lease.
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
    /// The record of late and failed starts, which tells when a start last came too late.
    pub(crate) retries: &'a Retries,
    /// This node's evidence of quorum.
    pub(crate) leases: &'a Leases,
    /// The ring's quorum, which tells whether a takeover needs fencing.
    pub(crate) lease_quorum: &'a LeaseQuorum,
    /// What the members know that this node may hold.
    pub(crate) lease_policy: &'a OwnLeasePolicy,
    /// What is known about the other nodes' leases, which tells when the leases of other nodes have
    /// expired.
    pub(crate) peer_leases: &'a PeerLeases,
    /// The checks of this host's network, which tell whether this host is known to be connected.
    pub(crate) network_checks: &'a NetworkChecks,
    /// The lease acknowledgements, which tell whether this ring has a majority of the votes.
    pub(crate) lease_acks: &'a LeaseAcks,
    /// This host's watchdog, which tells whether the host may start a service.
    pub(crate) watchdog: &'a Watchdog,
}

impl Gatekeeper<'_> {
    /// Decides whether a job may begin, and otherwise notes what it waits for.
    pub(crate) fn gate(&self, job: &Job, blockers: &mut Blockers) -> Gate {
        let gate = match job.action.operation {
            Operation::Start | Operation::MigrateFrom
                if self.shared.needs_lease(&job.action.resource) =>
            {
                self.gate_on_lease(job, blockers)
            }
            Operation::Start | Operation::MigrateFrom | Operation::Promote => {
                self.gate_without_lease(job, blockers)
            }
            _ => return Gate::Open { lease: None },
        };
        // The network is checked last, so that the answer is recent. An unplanned start only
        // repeats the start of a resource that is already here, so it needs no check.
        let takes_over = matches!(gate, Gate::Open { .. }) && job.step.is_some();
        if takes_over
            && self.network_checks.is_missing(&job.action)
            && is_contested(self.cx, self.shared, self.lease_acks)
        {
            blockers.network.push(job.action.clone());
            return Gate::Shut;
        }
        gate
    }

    /// Decides whether a resource may be started or promoted without a lease.
    fn gate_without_lease(&self, job: &Job, blockers: &mut Blockers) -> Gate {
        let resource = &job.action.resource;
        // The members assume that a lost node's addresses expire. So they must first learn that
        // this address won't.
        if (job.action.agent.is_address() || job.leased)
            && !self.lease_policy.allowed_unleased.contains(resource)
        {
            blockers.unleased.push(resource.clone());
            return Gate::Shut;
        }
        // The plan assumes that a node without a manager runs nothing, but a node that has just
        // joined may still bring its manager. An unplanned start only removes a lease, and must not
        // wait until that lease has expired.
        let may_run_twice = job.step.is_some() && self.cx.ring.newcomers.are_awaited();
        if may_run_twice
            || !self
                .watchdog
                .may_start_service(self.cx, self.shared, self.leases, job)
        {
            return Gate::Shut;
        }
        Gate::Open { lease: None }
    }

    /// Decides whether a resource may be started on a lease. The leases of all other possible
    /// holders must have expired, and this node's ring must have been alive since then.
    fn gate_on_lease(&self, job: &Job, blockers: &mut Blockers) -> Gate {
        let (resource, lease) = (&job.action.resource, self.lease_policy.current_length);
        // The plan treats a member that is to be fenced as stopped, but that member holds its
        // resources until it is off.
        let is_alone = !job.action.meta.contains_key("clone-max");
        let starts = job.action.operation == Operation::Start;
        let is_taken = starts && is_alone && self.shared.is_held_elsewhere(self.cx.me, resource);
        if is_taken || job.step.is_none() && !self.may_start_in_place(resource) {
            return Gate::Shut;
        }
        let holders = self.shared.possible_holders.holders(resource);
        // A lost node that may be quorate goes on renewing its leases, so no wait is long enough.
        let unfenced = self.lease_quorum.unfenced(self.shared, holders.as_ref());
        if unfenced.count() > 0 {
            return Gate::Shut;
        }
        // Members report what they hold, and fenced nodes hold nothing. Only the remaining nodes
        // are waited for.
        let nodes = self.shared.nodes.iter();
        let fenced = nodes.filter(|(_, status)| status.presence == Presence::Fenced);
        let fenced = fenced.map(|(node, _)| *node);
        let certain: Vec<_> = self.cx.members().iter().copied().chain(fenced).collect();
        let free =
            self.peer_leases
                .expiry_of_all(holders.as_ref(), &certain, self.shared.longest_lease());
        let protection = self.lease_quorum.protection(&self.shared.config);
        let free = self.lease_quorum.leases_end(protection, free);
        if let Some(free) = free.filter(|free| *free > self.cx.now) {
            blockers
                .leases
                .push((resource.clone(), free, holders.unwrap_or_default()));
            return Gate::Until(free);
        }
        // The evidence must be dated after the other leases expired. All members were then on this
        // ring, so no other ring can have renewed those leases. After a late start, the evidence
        // must also be newer than that start.
        let after = free.max(self.retries.last_late_start(resource));
        let (now, ring) = (self.cx.now, self.cx.ring.id);
        let Some((since, until)) = self.leases.first_lease(now, ring, after, lease) else {
            blockers.evidence.push(resource.clone());
            return Gate::Shut;
        };
        // The members don't wait for a node that has announced that it holds nothing. So they must
        // first learn that this node will hold a lease.
        if !self.lease_policy.may_hold {
            return Gate::Shut;
        }
        let digest = job.digests.get(DIGEST).map_or("", String::as_str);
        let was_held = self
            .shared
            .handovers
            .get(resource)
            .is_some_and(|held| held == digest);
        Gate::Open {
            lease: Some(Lease {
                since,
                until,
                // In a contested partition, the old holder may be quorate too. It then still has
                // the address, and answers an ARP probe.
                inherited: was_held && !is_contested(self.cx, self.shared, self.lease_acks),
            }),
        }
    }

    /// Returns true if this node knows that no other member is acting on the resource. That isn't
    /// known until the members have settled, although the ring may already be quorate.
    fn may_start_in_place(&self, resource: &str) -> bool {
        let begun = self.cx.view.iter().flat_map(|view| view.in_flight.values());
        self.cx.is_settled() && begun.flatten().all(|(id, _)| id != resource)
    }
}

/// Tries to remove what the blocked jobs are waiting for.
pub(crate) struct WaitHandler<'a> {
    /// The nonces that revoke the leases of other nodes.
    pub(crate) revocation_nonces: &'a RevocationNonces,
    /// Resources whose wait for a lease was already reported.
    pub(crate) reported_waits: &'a mut BTreeSet<String>,
    /// This node's job queue, which numbers the requests to the executor.
    pub(crate) local: &'a mut JobQueue,
    /// Notes the addresses that will start without a lease.
    pub(crate) lease_policy: &'a mut OwnLeasePolicy,
    /// Notes the revocations that were requested.
    pub(crate) peer_leases: &'a mut PeerLeases,
    /// Notes the checks that were requested.
    pub(crate) network_checks: &'a mut NetworkChecks,
    /// The output queues, which take the requests and events.
    pub(crate) out: &'a mut Effects,
}

impl WaitHandler<'_> {
    /// Requests the announcements, network checks and revocations that the blocked jobs need.
    pub(crate) fn unblock(&mut self, blockers: Blockers) {
        self.lease_policy.unleased.extend(blockers.unleased);
        for action in blockers.network {
            self.network_checks.request(self.local, self.out, action);
        }
        for (resource, until, holders) in blockers.leases {
            self.revoke(&holders, until);
            if self.reported_waits.insert(resource.clone()) {
                self.out.event(Event::WaitingForLeases {
                    resource,
                    until,
                    holders,
                });
            }
        }
        let waits = &mut *self.reported_waits;
        let before = waits.len();
        waits.retain(|resource| !blockers.evidence.contains(resource));
        if waits.len() < before {
            // An idle ring holds its token, which would delay the evidence that the start needs.
            // Any message makes the token move.
            self.out.send(&Message::Report(Report::default()));
        }
    }

    /// Asks the hosts of absent nodes to release their leases before they expire: those in
    /// `holders`, or all if it is empty.
    fn revoke(&mut self, holders: &BTreeSet<NodeId>, until: Instant) {
        for node in self.peer_leases.not_yet_revoked(holders) {
            // Without the node's current nonce, its leases can only be waited out.
            let Some(nonce) = self.revocation_nonces.of(node) else {
                continue;
            };
            let attempt = self.local.next_attempt();
            self.peer_leases.revoke(node, attempt);
            self.out.push(Output::Revoke {
                attempt,
                node,
                nonce,
                until,
            });
        }
    }
}
