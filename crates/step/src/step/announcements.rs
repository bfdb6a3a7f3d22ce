//! Models the gratuitous ARP announcements that follow the start of a floating address.
//!
//! A machine that hears another's announcement while starting the same address finds it in use. An
//! announcement by a machine that no longer holds the address is recorded as a conflict, which
//! tests check for.

use std::time::Duration;

use ringwright_node::unstable::manager::resource::{Action, ExitCode, Operation, Outcome};
use ringwright_totem::{Instant, NodeId};

use super::Step;
use super::resources::Work;

/// The interval between announcements of an address.
const ANNOUNCEMENT_INTERVAL: Duration = Duration::from_millis(200);
/// The number of announcements after the first.
const ANNOUNCEMENTS: u32 = 4;

impl Step {
    fn record_conflict(&mut self, what: &str) {
        let conflict = format!("{what}, at {}", self.now);
        self.resources.environment.address_conflicts.push(conflict);
    }

    /// Returns true if a machine finds that the address it is starting is in use. It has listened
    /// since `begun`.
    pub(super) fn is_in_use(&mut self, id: NodeId, begun: Instant, action: &Action) -> bool {
        let now = self.hosts[&id].clock.local(self.now);
        let kernel = &self.resources.executor(id).kernel;
        if action.operation != Operation::Start || kernel.holds(now, &action.resource) {
            return false;
        }
        let environment = &self.resources.environment;
        if environment.foreign_addresses.contains(&action.resource) {
            // An address that is inherited from another holder is announced first and checked
            // afterwards, so the announcement has already disturbed its real owner.
            if action.lease.is_some_and(|lease| lease.inherited) {
                self.record_conflict(&format!(
                    "node {id} announces the address of a machine outside the cluster"
                ));
            }
            return true;
        }
        let announced = environment.announced.get(&action.resource);
        announced.is_some_and(|&(by, at)| by != id && at >= begun)
    }

    /// Announces an address a few more times after its start.
    pub(super) fn on_started(&mut self, id: NodeId, action: &Action, outcome: &Outcome) {
        let started = action.operation == Operation::Start && outcome.code == ExitCode::Ok;
        if started && action.agent.is_address() {
            self.announce_later(id, &action.resource, ANNOUNCEMENTS);
        }
    }

    fn announce_later(&mut self, id: NodeId, resource: &str, left: u32) {
        if left > 0 && self.resources.environment.announces {
            let next = Work::Announce(resource.to_owned(), left);
            self.schedule_job(self.now + ANNOUNCEMENT_INTERVAL, id, next);
        }
    }

    /// Announces an address that a process believes it holds.
    pub(super) fn announce(&mut self, id: NodeId, resource: &str, left: u32) {
        let now = self.hosts[&id].clock.local(self.now);
        let kernel = &self.resources.executor(id).kernel;
        if !kernel.is_leased(now, resource) {
            return;
        }
        let holders = self.holders(resource);
        if !holders.is_empty() && !holders.contains(&id.0) {
            self.record_conflict(&format!(
                "node {id} announces {resource}, which node {} holds",
                holders[0]
            ));
        }
        let announced = &mut self.resources.environment.announced;
        announced.insert(resource.to_owned(), (id, self.now));
        self.announce_later(id, resource, left - 1);
    }
}
