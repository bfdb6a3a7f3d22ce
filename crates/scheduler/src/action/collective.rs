//! Creates the pseudo actions of groups and clones, such as `start` and `running`, which mark when
//! the first member or instance may begin and when all have finished.

use super::Planner;
use super::notify::NotifyPhases;
use crate::arena::{ActionId, ResourceId};
use crate::state::{Action, OrderFlags, Task};

pub(super) const PROMOTION_TASKS: [Task; 4] =
    [Task::Promote, Task::Promoted, Task::Demote, Task::Demoted];

impl Planner<'_> {
    pub(super) fn add_group_actions(&mut self, group: ResourceId) {
        for &member in &self.cluster[group].children {
            self.add_actions(member);
        }
        // Propagation derives from the members whether these are required.
        for task in [Task::Start, Task::Running, Task::Stop, Task::Stopped] {
            self.pseudo_action(group, &task, true);
        }
        if self.cluster.in_promotable(group) {
            for task in [Task::Demote, Task::Demoted, Task::Promote, Task::Promoted] {
                self.pseudo_action(group, &task, true);
            }
        }
    }

    pub(super) fn add_clone_actions(&mut self, clone: ResourceId) {
        let instances = self.assignment.children(clone);
        for &instance in instances {
            self.add_actions(instance);
        }
        let start_and_stop = self.add_start_and_stop(clone, instances);
        if !self.cluster[clone].is_promotable() {
            return;
        }
        let [promote, demote] = [Task::Promote, Task::Demote].map(|task| {
            let optional = !self.any_required(instances, |action| action.task == task);
            let (begin, complete) = self.pseudo_pair(clone, &task, optional);
            self.add_notify_phases(clone, begin, complete)
        });
        // Agents are told of one kind of change at a time: demotions, stops, starts, promotions.
        if let (Some(promote), Some(demote), Some((start, stop))) =
            (promote, demote, start_and_stop)
        {
            let pairs = [
                (stop, promote),
                (start, promote),
                (demote, promote),
                (demote, start),
                (demote, stop),
            ];
            for (first, then) in pairs {
                self.actions
                    .link(first.post_done, then.pre, OrderFlags::OPTIONAL);
            }
        }
    }

    /// Creates the pseudo actions for starting and stopping a clone or bundle as a whole. Returns
    /// the phases of the notifications about each, if it has any.
    pub(super) fn add_start_and_stop(
        &mut self,
        whole: ResourceId,
        instances: &[ResourceId],
    ) -> Option<(NotifyPhases, NotifyPhases)> {
        let starts = |action: &Action| action.task == Task::Start && action.runnable;
        let stops =
            |action: &Action| action.task == Task::Stop && (action.runnable || action.pseudo);
        let is_starting = self.any_required(instances, starts);
        let is_stopping = self.any_required(instances, stops);
        let is_running = instances
            .iter()
            .any(|id| self.status.is_running(self.cluster, *id));
        let is_restarting = instances.chunks(1).any(|instance| {
            self.any_required(instance, stops) && self.any_required(instance, starts)
        });

        let (start, running) = self.pseudo_pair(whole, &Task::Start, !is_starting);
        // What depends on the clone needs at least one instance.
        self.actions[running].runnable = is_starting || is_running;
        let start_phases = self.add_notify_phases(whole, start, running);
        let (stop, stopped) = self.pseudo_pair(whole, &Task::Stop, !is_stopping);
        // An instance that moves or restarts is away for a while, so the resources ordered after
        // the clone restart instead of migrating.
        self.actions[stop].may_migrate = !is_restarting;
        let stop_phases = self.add_notify_phases(whole, stop, stopped);
        let (start_phases, stop_phases) = start_phases.zip(stop_phases)?;
        self.actions.link(
            stop_phases.post_done,
            start_phases.pre,
            OrderFlags::OPTIONAL,
        );
        Some((start_phases, stop_phases))
    }

    /// Returns true if a primitive within `instances` has a required action that passes `test`.
    fn any_required(&self, instances: &[ResourceId], test: impl Fn(&Action) -> bool) -> bool {
        let mut found = false;
        for &instance in instances {
            self.cluster.visit_primitives(instance, &mut |primitive| {
                let mut actions = self
                    .actions
                    .of(primitive)
                    .iter()
                    .map(|id| &self.actions[*id]);
                found = found || actions.any(|action| !action.optional && test(action));
            });
        }
        found
    }

    /// Returns the pseudo actions that begin and complete a task.
    fn pseudo_pair(
        &mut self,
        whole: ResourceId,
        task: &Task,
        optional: bool,
    ) -> (ActionId, ActionId) {
        let completion = task.completion().expect("a change of role");
        (
            self.pseudo_action(whole, task, optional),
            self.pseudo_action(whole, &completion, optional),
        )
    }

    /// Returns the pseudo action with this task for a group, clone or bundle as a whole.
    pub(super) fn pseudo_action(
        &mut self,
        whole: ResourceId,
        task: &Task,
        optional: bool,
    ) -> ActionId {
        // A stop already exists if the resource is the container of something that has failed.
        let id = self.actions.newest(whole, task, None).unwrap_or_else(|| {
            self.actions.push(Action {
                resource: Some(whole),
                optional,
                ..Action::new(task.clone())
            })
        });
        let action = &mut self.actions[id];
        action.pseudo = true;
        action.runnable = true;
        action.optional &= optional;
        id
    }
}
