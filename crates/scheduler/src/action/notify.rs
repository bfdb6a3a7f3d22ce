//! Schedules notifications for clones with `notify=true`.
//!
//! The agent of each instance is called with `notify` before and after any instance starts, stops,
//! or changes its role. Four pseudo actions of the clone mark the beginning and the end of these
//! two phases.

use super::Planner;
use crate::arena::{ActionId, NodeId, ResourceId};
use crate::assign::Assignment;
use crate::state::{
    Action, Actions, Cluster, NotifyKey, NotifyPhase, OrderFlags, Role, Status, Task,
};

/// A clone's pseudo action for each [`NotifyPhase`] of one task.
#[derive(Clone, Copy)]
pub(super) struct NotifyPhases {
    pub(super) pre: ActionId,
    pre_done: ActionId,
    post: ActionId,
    pub(super) post_done: ActionId,
}

impl NotifyPhases {
    fn find(actions: &Actions, clone: ResourceId, task: &Task) -> Option<Self> {
        let find = |phase, of| actions.notify_phase(clone, &NotifyKey { phase, of });
        Some(Self {
            pre: find(NotifyPhase::Pre, task.clone())?,
            pre_done: find(NotifyPhase::PreDone, task.clone())?,
            post: find(NotifyPhase::Post, task.completion()?)?,
            post_done: find(NotifyPhase::PostDone, task.completion()?)?,
        })
    }
}

impl Planner<'_> {
    /// Creates the pseudo actions for the notifications before `begin` and after `complete`.
    /// Returns `None` if the clone has no notifications.
    pub(super) fn add_notify_phases(
        &mut self,
        clone: ResourceId,
        begin: ActionId,
        complete: ActionId,
    ) -> Option<NotifyPhases> {
        if !self.cluster[clone].notify {
            return None;
        }
        let actions = &mut *self.actions;
        let mut add = |task, phase, about: ActionId| {
            let of = actions[about].task.clone();
            actions.push(Action {
                resource: Some(clone),
                notify: Some(NotifyKey { phase, of }),
                pseudo: true,
                optional: actions[about].optional,
                runnable: actions[about].runnable,
                ..Action::new(task)
            })
        };
        let phases = NotifyPhases {
            pre: add(Task::Notify, NotifyPhase::Pre, begin),
            pre_done: add(Task::Notified, NotifyPhase::PreDone, begin),
            post: add(Task::Notify, NotifyPhase::Post, complete),
            post_done: add(Task::Notified, NotifyPhase::PostDone, complete),
        };
        actions.link(phases.pre, phases.pre_done, OrderFlags::OPTIONAL);
        actions.link(phases.pre_done, begin, OrderFlags::OPTIONAL);
        actions.link(complete, phases.post, OrderFlags::REQUIRES_THEN);
        actions.link(phases.post, phases.post_done, OrderFlags::REQUIRES_THEN);
        actions.link(phases.pre_done, phases.post, OrderFlags::OPTIONAL);
        Some(phases)
    }
}

/// Creates the notifications of all instances. This comes after propagation, because only then is
/// it known which instances start, stop or change their role.
pub(crate) fn add_notifications(
    cluster: &Cluster<'_>,
    status: &Status,
    assignment: &Assignment<'_>,
    mut actions: Actions,
) -> Actions {
    let clones = cluster
        .resources
        .ids()
        .filter(|id| cluster[*id].is_clone() && cluster[*id].notify);
    for clone in clones {
        let primitives = assignment.primitives(clone);
        for task in [Task::Start, Task::Stop, Task::Promote, Task::Demote] {
            let Some(phases) = NotifyPhases::find(&actions, clone, &task) else {
                continue;
            };
            let mut all = primitives
                .iter()
                .flat_map(|id| actions.of(*id))
                .map(|id| &actions[*id]);
            let happens =
                all.any(|action| action.task == task && !action.optional && action.node.is_some());
            // Stops are never skipped here, because fencing may imply one.
            if !happens && task != Task::Stop {
                continue;
            }
            let mut notifier = Notifier {
                status,
                actions: &mut actions,
                task: &task,
                phases,
            };
            for &primitive in &primitives {
                match task {
                    Task::Start | Task::Promote => {
                        notifier.notify_of_arrival(primitive, assignment);
                    }
                    _ => notifier.notify_of_departure(primitive),
                }
            }
        }
    }
    actions
}

/// Creates the notifications about one task of one clone.
struct Notifier<'n> {
    status: &'n Status,
    actions: &'n mut Actions,
    task: &'n Task,
    phases: NotifyPhases,
}

impl Notifier<'_> {
    /// Notifies an instance of stops or demotions. An instance that keeps running is notified
    /// before and after; an instance that stops itself is only notified before.
    fn notify_of_departure(&mut self, primitive: ResourceId) {
        let stop = self
            .actions
            .newest(primitive, &Task::Stop, None)
            .map(|id| &self.actions[id]);
        let is_implied = stop.is_some_and(|stop| stop.pseudo);
        let stays = *self.task == Task::Demote || stop.is_none_or(|stop| stop.optional);
        for &node in &self.status[primitive].running_on {
            // A node that is being fenced can't be told anything.
            if is_implied && (self.status[node].unclean || self.status[node].remote.requires_reset)
            {
                continue;
            }
            self.notify(primitive, node, NotifyPhase::Pre);
            if stays {
                self.notify_after(primitive, node);
            }
        }
    }

    /// Notifies an instance of starts or promotions. An instance that is already running is
    /// notified before and after; an instance that starts itself is only notified after.
    fn notify_of_arrival(&mut self, primitive: ResourceId, assignment: &Assignment<'_>) {
        let Some(node) = assignment.node(primitive) else {
            return;
        };
        if self.status[primitive].next_role == Role::Stopped {
            return;
        }
        let start = self.actions.newest(primitive, &Task::Start, None);
        if *self.task != Task::Start || start.is_none_or(|start| self.actions[start].optional) {
            self.notify(primitive, node, NotifyPhase::Pre);
        }
        self.notify_after(primitive, node);
    }

    fn notify_after(&mut self, primitive: ResourceId, node: NodeId) {
        self.notify(primitive, node, NotifyPhase::Post);
        // An agent may only finish its change in the notification, so monitors wait for all of
        // them.
        for id in self.actions.of(primitive).to_vec() {
            if self.actions[id].interval_ms != 0 && self.actions[id].task != Task::Cancel {
                self.actions
                    .link(self.phases.post_done, id, OrderFlags::OPTIONAL);
            }
        }
    }

    /// Creates one notification between two pseudo actions of the clone.
    fn notify(&mut self, primitive: ResourceId, node: NodeId, phase: NotifyPhase) {
        let (begin, done) = match phase {
            NotifyPhase::Pre | NotifyPhase::PreDone => (self.phases.pre, self.phases.pre_done),
            NotifyPhase::Post | NotifyPhase::PostDone => (self.phases.post, self.phases.post_done),
        };
        if !self.actions[begin].runnable || !self.status[node].online {
            return;
        }
        let of = self.task.clone();
        let id = self.actions.push(Action {
            resource: Some(primitive),
            node: Some(node),
            notify: Some(NotifyKey { phase, of }),
            optional: self.actions[begin].optional || !self.status[primitive].managed,
            ..Action::new(Task::Notify)
        });
        self.actions.link(begin, id, OrderFlags::OPTIONAL);
        self.actions.link(id, done, OrderFlags::OPTIONAL);
    }
}
