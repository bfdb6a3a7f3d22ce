//! Live migration, which moves a resource without stopping it.
//!
//! The agent runs `migrate_to` on the source and `migrate_from` on the target. The stop on the
//! source then cleans up, and the start becomes a pseudo action. If the migration turns out to be
//! impossible, propagation falls back to a real stop and start.

use crate::arena::{NodeId, RscId};
use crate::state::{Endpoint, OrderFlags, WorkingSet};

impl WorkingSet<'_> {
    /// Returns true if the resource may migrate live from `current` to its assigned node.
    pub(super) fn can_migrate(&self, rsc: RscId, current: Option<NodeId>) -> bool {
        let r = &self.rscs[rsc];
        let clean = |n: Option<NodeId>| n.is_some_and(|n| !self.nodes[n].unclean);
        r.allow_migrate
            && r.managed
            && !r.failed
            && !r.start_pending
            && clean(current)
            && clean(r.assigned)
    }

    pub(super) fn create_migration(&mut self, rsc: RscId, current: Option<NodeId>) {
        let (Some(current), Some(target)) = (current, self.rscs[rsc].assigned) else {
            return;
        };
        // If a migration is already in progress, its `migrate_to` has been done.
        let partial = self.rscs[rsc].migrating.is_some();
        let start = self.start_action(rsc, Some(target), true);
        let stop = self.stop_action(rsc, current, true);
        let to = (!partial).then(|| self.rsc_action(rsc, "migrate_to", 0, Some(current), true));
        let from = self.rsc_action(rsc, "migrate_from", 0, Some(target), true);
        self.actions[start].may_migrate = true;
        self.actions[stop].may_migrate = true;
        self.actions[start].pseudo = true;
        self.actions[from].may_migrate = true;
        let needs = self.actions[start].needs;
        let on = |task: &'static str| Endpoint::task(rsc, task.into());
        let together = OrderFlags::OPTIONAL | OrderFlags::MIGRATION_REQUIRES_FIRST;
        if let Some(to) = to {
            self.actions[to].needs = needs;
            self.record_order(on("monitor"), on("migrate_to"), OrderFlags::OPTIONAL);
            self.record_order(on("migrate_to"), on("migrate_from"), together);
        } else {
            self.actions[from].needs = needs;
            self.record_order(on("monitor"), on("migrate_from"), OrderFlags::OPTIONAL);
        }
        self.record_order(on("migrate_from"), on("stop"), together);
        self.record_order(
            on("migrate_from"),
            on("start"),
            together | OrderFlags::PSEUDO_IF_FIRST_RUNS,
        );
    }
}
