//! Decides when this node's queued jobs may begin, and begins them. A start on a lease waits until no other node can hold the resource.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use crate::io::{Event, Output};
use crate::local::{ExecutorRequest, Gate, Job};
use crate::resource::{Action, Lease, Operation};
use crate::shared::history::DIGEST;
use crate::shared::report::Report;
use crate::shared::status::Presence;
use crate::sync::message::Message;
use crate::{Instant, Manager, NodeId, fencing};

/// What the jobs that can't begin are waiting for.
#[derive(Default)]
struct Obstacles {
    /// Resources that wait for the leases of other nodes: each with the end of its wait, and those nodes.
    leases: Vec<(String, Instant, BTreeSet<NodeId>)>,
    /// Resources whose wait is over, and that only lack newer evidence.
    evidence: Vec<String>,
    /// Addresses that start without a lease once all members know of that.
    unleased: Vec<String>,
    /// Starts that wait for a check of the network.
    network: Vec<Action>,
}

impl Manager {
    /// Begins the queued jobs that may begin, and works on what the other jobs wait for.
    pub(crate) fn begin_local(&mut self) {
        let mut local = core::mem::take(&mut self.local);
        let mut obstacles = Obstacles::default();
        let begun = local.begin(self.now, |job| self.gate(job, &mut obstacles));
        self.local = local;
        for it in &begun {
            let ExecutorRequest::Act(action) = it else {
                continue;
            };
            self.planning.reported_waits.remove(&action.resource);
            self.guard_service(action);
            if action.operation == Operation::Start {
                self.suspended.remove(&action.resource);
            }
            if let Some(lease) = action.lease {
                self.leases.begin(&action.resource, lease.until);
            } else if action.operation == Operation::Start
                && self.terms.may_keep.contains(&action.resource)
            {
                // The members haven't heard of the last stop yet, and now mustn't.
                self.terms.unleased.insert(action.resource.clone());
            }
        }
        if !begun.is_empty() {
            // The executor hears of a service before its agent runs.
            self.update_watchdog();
        }
        let answered = begun.iter().filter_map(|it| match it {
            ExecutorRequest::Act(action) => Some((action.attempt, fencing::answer(action)?)),
            ExecutorRequest::Cancel(_) | ExecutorRequest::Drop(_) => None,
        });
        let answered: BTreeMap<_, _> = answered.collect();
        let asked = begun
            .into_iter()
            .filter(|it| !matches!(it, ExecutorRequest::Act(action) if answered.contains_key(&action.attempt)));
        self.emit(asked.collect());
        for (attempt, outcome) in answered {
            self.on_done(attempt, outcome);
        }
        self.remove_obstacles(obstacles);
    }

    fn remove_obstacles(&mut self, obstacles: Obstacles) {
        self.terms.unleased.extend(obstacles.unleased);
        for action in obstacles.network {
            self.check_network(action);
        }
        for (resource, until, holders) in obstacles.leases {
            self.revoke(&holders, until);
            if self.planning.reported_waits.insert(resource.clone()) {
                self.event(Event::Waits {
                    resource,
                    until,
                    holders,
                });
            }
        }
        let waits = &mut self.planning.reported_waits;
        let before = waits.len();
        waits.retain(|resource| !obstacles.evidence.contains(resource));
        if waits.len() < before {
            // An idle ring holds its token, which would delay the proof that the ring is alive. A message releases it.
            self.send(&Message::Report(Report::default()));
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
            self.outputs.push_back(Output::Revoke {
                attempt,
                node,
                ticket,
                until,
            });
        }
    }

    /// Decides whether a job may begin, and otherwise notes what it waits for.
    fn gate(&self, job: &Job, obstacles: &mut Obstacles) -> Gate {
        let gate = match job.action.operation {
            Operation::Start | Operation::MigrateFrom if self.needs_lease(&job.action.resource) => {
                self.gate_on_lease(job, obstacles)
            }
            Operation::Start | Operation::MigrateFrom | Operation::Promote => {
                self.gate_without_lease(job, obstacles)
            }
            _ => return Gate::Open { lease: None },
        };
        // The network is checked last, so that the answer is recent. A start in place takes nothing over.
        let takes_over = matches!(gate, Gate::Open { .. }) && job.step.is_some();
        if takes_over && self.lacks_network_check(&job.action) {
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
        let may_double = job.step.is_some() && self.ring.newcomers.are_awaited();
        if may_double || !self.may_start_service(job) {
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
        let is_taken = starts && is_alone && self.shared.is_held_elsewhere(self.me, resource);
        if is_taken || job.step.is_none() && !self.may_start_in_place(resource) {
            return Gate::Shut;
        }
        let holders = self.shared.possible_holders.holders(resource);
        // Fenced nodes hold nothing either.
        let nodes = self.shared.nodes.iter();
        let fenced = nodes.filter(|(_, status)| status.presence == Presence::Fenced);
        let fenced = fenced.map(|(node, _)| *node);
        let certain: Vec<_> = self.members().iter().copied().chain(fenced).collect();
        let free = self
            .others
            .free_at(holders.as_ref(), &certain, self.longest_lease());
        if let Some(free) = free.filter(|free| *free > self.now) {
            obstacles
                .leases
                .push((resource.clone(), free, holders.unwrap_or_default()));
            return Gate::Until(free);
        }
        // All members were on this ring after all other leases had expired, so no other ring can have given one.
        // After a start that came too late, the next one gets a new lease.
        let after = free.max(self.retries.tried(resource));
        let evidence = self.leases.evidence_of(self.ring.id);
        let since = evidence.filter(|at| after.is_none_or(|after| *at >= after));
        let Some(since) = since.filter(|since| *since + lease > self.now + lease / 2) else {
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
                inherited: was_held && !self.is_contested(),
            }),
        }
    }
}
