//! Propagates a failure to start along mandatory colocations: if a primary can't be started or
//! promoted, neither can the resources that must run with it.

use alloc::format;

use super::{Propagator, Work};
use crate::arena::{ActionId, ResourceId};
use crate::state::{Role, Task};

impl Propagator<'_, '_> {
    /// If the action is a start or promotion that can't run, schedules blocking the mandatory
    /// dependents of its resource.
    pub(super) fn block_dependents_of(&mut self, id: ActionId) {
        let (cluster, action) = (self.cluster, &self.actions[id]);
        let is_blocked = !action.runnable && matches!(action.task, Task::Start | Task::Promote);
        if !is_blocked {
            return;
        }
        let primary = action
            .resource
            .expect("only a resource is started or promoted");
        let whole = cluster.top_parent(primary);
        let colocations = &self.assignment.mandatory_dependents[whole];
        let is_exempt =
            cluster[whole].is_group() && !cluster.release.blocked_groups_block_dependents();
        // Dependents are fine as long as one child can run.
        let cannot_run = |child: &ResourceId| {
            let found = self.actions.newest(*child, &action.task, None);
            found.is_some_and(|found| !self.actions[found].runnable)
        };
        if colocations.is_empty() || is_exempt || !cluster[whole].children.iter().all(cannot_run) {
            return;
        }
        let is_promotion = action.task == Task::Promote;
        // The stack reverses the order, so the first dependent is pushed last.
        for colocation in colocations.clone().into_iter().rev() {
            if is_promotion && colocation.primary_role != Role::Promoted {
                continue;
            }
            let task = match colocation.dependent_role {
                Role::Promoted => Task::Promote,
                _ => Task::Start,
            };
            self.schedule_block(colocation.dependent, &task, primary);
        }
    }

    /// Schedules blocking a task of the resource itself first, and then of its children.
    fn schedule_block(&mut self, resource: ResourceId, task: &Task, primary: ResourceId) {
        for child in self
            .assignment
            .children(resource)
            .to_vec()
            .into_iter()
            .rev()
        {
            self.schedule_block(child, task, primary);
        }
        let actions = self.actions.one_time(resource, task).into_iter().rev();
        self.stack
            .extend(actions.map(|action| Work::Block { action, primary }));
    }

    pub(super) fn block(&mut self, id: ActionId, primary: ResourceId) {
        let action = &mut self.actions[id];
        if !action.runnable {
            return;
        }
        action.runnable = false;
        action.suggest_reason(&format!("colocation with {}", self.cluster[primary].id));
        self.stack.push(Work::Begin(id));
        self.block_dependents_of(id);
    }
}
