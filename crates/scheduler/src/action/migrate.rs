//! Live migration, which moves a resource without stopping it.
//!
//! The agent runs `migrate_to` on the source and `migrate_from` on the target. The stop on the
//! source then cleans up, and the start becomes a pseudo action. If the migration turns out to be
//! impossible, propagation falls back to a real stop and start.

use super::Planner;
use crate::arena::{NodeId, ResourceId};
use crate::state::OrderFlags;
use crate::state::Task::{MigrateFrom, MigrateTo, Monitor, Start, Stop};

impl Planner<'_> {
    pub(super) fn can_migrate(&self, resource: ResourceId, source: NodeId, target: NodeId) -> bool {
        let status = &self.status[resource];
        status.may_migrate
            && status.managed
            && !status.failed
            && !status.start_pending
            && !self.status[source].unclean
            && !self.status[target].unclean
    }

    pub(super) fn add_migration(&mut self, id: ResourceId, source: NodeId, target: NodeId) {
        // If a migration is already in progress, its `migrate_to` has been done.
        let has_begun = self.status[id].migration.is_some();
        let mut builder = self.builder();
        let start = builder.optional(id, &Start, target);
        let stop = builder.optional(id, &Stop, source);
        let departure = (!has_begun).then(|| builder.optional(id, &MigrateTo, source));
        let arrival = builder.optional(id, &MigrateFrom, target);
        let actions = &mut *self.actions;
        for action in [start, stop, arrival] {
            actions[action].may_migrate = true;
        }
        actions[start].pseudo = true;
        // The first step of the migration takes the place of the start: it needs the same quorum
        // and fencing, and waits for the probes.
        let first = departure.unwrap_or(arrival);
        actions[first].requires = actions[start].requires;
        actions.order(
            (id, Monitor),
            (id, actions[first].task.clone()),
            OrderFlags::OPTIONAL,
        );
        let together = OrderFlags::OPTIONAL | OrderFlags::MIGRATION_REQUIRES_FIRST;
        if !has_begun {
            actions.order((id, MigrateTo), (id, MigrateFrom), together);
        }
        actions.order((id, MigrateFrom), (id, Stop), together);
        actions.order(
            (id, MigrateFrom),
            (id, Start),
            together | OrderFlags::PSEUDO_IF_FIRST_RUNS,
        );
    }
}
