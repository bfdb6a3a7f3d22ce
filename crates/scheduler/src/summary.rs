//! Stage 5: condenses the planned actions into one [`Change`] per resource, such as "move" or
//! "restart". This corresponds to the transition summary that `crm_simulate` prints.

use alloc::string::String;
use alloc::vec::Vec;

use crate::arena::{ActionId, NodeId, ResourceId};
use crate::assign::Assignment;
use crate::cib::Text;
use crate::state::{Actions, Cluster, Replica, Role, Status, Task};

/// The kind of a [`Change`] to a resource or node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verb {
    /// The node is fenced.
    Fence,
    /// The resource is started.
    Start,
    /// The resource is stopped.
    Stop,
    /// The resource is stopped on one node and started on another.
    Move,
    /// The resource moves without being stopped.
    Migrate,
    /// The resource has failed, and is stopped and started.
    Recover,
    /// The resource is stopped and started.
    Restart,
    /// The resource applies new parameters while running.
    Reload,
    /// The resource is promoted.
    Promote,
    /// The resource is demoted.
    Demote,
    /// The resource is demoted and promoted.
    RePromote,
}

impl Verb {
    /// Returns the name in lower case.
    pub fn name(self) -> &'static str {
        match self {
            Self::Fence => "fence",
            Self::Start => "start",
            Self::Stop => "stop",
            Self::Move => "move",
            Self::Migrate => "migrate",
            Self::Recover => "recover",
            Self::Restart => "restart",
            Self::Reload => "reload",
            Self::Promote => "promote",
            Self::Demote => "demote",
            Self::RePromote => "re-promote",
        }
    }
}

/// What will happen to one resource or node, such as a move. A change summarizes several steps of
/// the graph.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The kind of change.
    pub verb: Verb,
    /// The resource, including the instance number; for [`Verb::Fence`], the fencing method.
    pub resource: Text,
    /// The current node, or the fenced node.
    pub source: Option<Text>,
    /// The future node.
    pub dest: Option<Text>,
    /// The current role, if it matters.
    pub role: Option<Role>,
    /// The future role, if different.
    pub next_role: Option<Role>,
    /// True if the change is needed, but cannot be carried out.
    pub blocked: bool,
    /// Why the change is made or blocked, in Pacemaker's words.
    pub reason: Option<String>,
}

/// Returns the changes: fencing first, then the resources in order.
///
/// Pacemaker's summary leaves two traces that its graph then shows, so this one does too. An action
/// that still has no node is bound to the node on which it is looked for. And a resource that runs
/// somewhere gets the role `Started` in `status`, even if its last history entry is a stop.
pub(crate) fn changes(
    cluster: &Cluster<'_>,
    assignment: &Assignment<'_>,
    actions: &mut Actions,
    status: &mut Status,
) -> Vec<Change> {
    let mut changes = fencing(cluster, actions);
    for &top in &assignment.order {
        let primitives = if cluster[top].is_bundle() {
            cluster[top]
                .replicas()
                .iter()
                .flat_map(Replica::parts)
                .collect()
        } else {
            assignment.primitives(top)
        };
        for resource in primitives {
            let (current, next) = (
                status.current_node(cluster, resource),
                assignment.node(resource),
            );
            if current.is_some() && status[resource].role == Role::Stopped {
                status.correct_role(resource, Role::Started);
            }
            let stays_stopped = current.is_none() && (next.is_none() || cluster[resource].orphan);
            if status[resource].managed && !stays_stopped {
                let summary = Summary {
                    cluster,
                    status,
                    actions,
                    resource,
                    current,
                    next,
                };
                summary.add_to(&mut changes);
            }
        }
    }
    changes
}

fn fencing(cluster: &Cluster<'_>, actions: &Actions) -> Vec<Change> {
    let change = |id: ActionId| {
        let action = &actions[id];
        let method = action.fence_method.as_deref()?;
        Some(Change {
            verb: Verb::Fence,
            resource: method.into(),
            source: Some(cluster[action.node?].name.clone()),
            dest: None,
            role: None,
            next_role: None,
            blocked: !action.runnable,
            reason: actions.reason_text(cluster, id),
        })
    };
    let required = actions.ids().filter(|id| !actions[*id].optional);
    required.filter_map(change).collect()
}

/// Summarizes the actions of one primitive.
struct Summary<'s> {
    cluster: &'s Cluster<'s>,
    status: &'s Status,
    actions: &'s mut Actions,
    resource: ResourceId,
    current: Option<NodeId>,
    next: Option<NodeId>,
}

/// The stop on the current node, and the other actions on the assigned node.
#[derive(Clone, Copy)]
struct Planned {
    start: Option<ActionId>,
    stop: Option<ActionId>,
    promote: Option<ActionId>,
    demote: Option<ActionId>,
}

impl Summary<'_> {
    fn add_to(mut self, changes: &mut Vec<Change>) {
        let start = self.find(&Task::Start, self.next);
        // If the resource can't start again, any stop tells that it goes down.
        let mut stop = self.find(&Task::Stop, self.current.filter(|_| self.can_run(start)));
        // With `stop_unexpected`, the current node is the one without a stop.
        if stop.is_none() && self.actions.stopping_unexpected.contains(&self.resource) {
            stop = self.find(&Task::Stop, None);
        }
        let planned = Planned {
            start,
            stop,
            promote: self.find(&Task::Promote, self.next),
            demote: self.find(&Task::Demote, self.next),
        };
        let status = &self.status[self.resource];
        let cannot_start = start.is_some() && !self.can_run(start);
        if status.role == status.next_role {
            changes.extend(self.in_same_role(planned));
        } else if stop.is_some() && (status.next_role == Role::Stopped || cannot_start) {
            for &node in &status.running_on {
                if let Some(stop) = self.find(&Task::Stop, Some(node)) {
                    changes.push(self.stop(Some(node), Some(stop), start));
                }
            }
        } else {
            changes.extend(self.to_other_role(planned));
        }
    }

    fn find(&mut self, task: &Task, node: Option<NodeId>) -> Option<ActionId> {
        self.actions.claim(self.resource, task, 0, node)
    }

    fn can_run(&self, action: Option<ActionId>) -> bool {
        action.is_some_and(|id| self.actions[id].runnable)
    }

    fn is_required(&self, action: Option<ActionId>) -> bool {
        action.is_some_and(|id| !self.actions[id].optional)
    }

    fn is_moving(&self) -> bool {
        self.current
            .zip(self.next)
            .is_some_and(|(current, next)| current != next)
    }

    /// Returns the change for a resource whose role stays the same. It may still move, restart or
    /// reload.
    fn in_same_role(&mut self, planned: Planned) -> Option<Change> {
        let Planned {
            start,
            stop,
            promote,
            demote,
        } = planned;
        let arrival = self.find(&Task::MigrateFrom, self.next);
        let has_failed = self.status[self.resource].failed;
        Some(if self.can_run(arrival) {
            self.change(Verb::Migrate, start, None)
        } else if self.actions.reloading.contains(&self.resource) {
            self.change(Verb::Reload, start, None)
        } else if !self.is_required(start) {
            let is_repromoted = self.is_required(demote) && self.is_required(promote);
            is_repromoted.then(|| self.change(Verb::RePromote, promote, demote))?
        } else if !self.can_run(start) {
            self.stop(self.current, stop, start)
        } else if self.is_moving() {
            self.change(
                if has_failed {
                    Verb::Recover
                } else {
                    Verb::Move
                },
                stop,
                None,
            )
        } else if has_failed {
            self.change_between(Verb::Recover, self.current, None, stop, None)
        } else {
            self.change(Verb::Restart, start, None)
        })
    }

    /// Returns the change for a resource whose role changes, and that doesn't end up stopped.
    fn to_other_role(&self, planned: Planned) -> Option<Change> {
        let Planned {
            start,
            stop,
            promote,
            demote,
        } = planned;
        let status = &self.status[self.resource];
        let (verb, action) = if stop.is_some() && status.failed && status.must_stop {
            return Some(self.change(Verb::Recover, stop, start));
        } else if self.is_moving() {
            (Verb::Move, stop)
        } else if self.actions.reloading.contains(&self.resource) {
            (Verb::Reload, start)
        } else if self.is_required(stop) {
            (Verb::Restart, start)
        } else {
            match (status.role, status.next_role) {
                (Role::Promoted, _) => (Verb::Demote, demote),
                (_, Role::Promoted) => (Verb::Promote, promote),
                (Role::Stopped, Role::Started | Role::Unpromoted) => (Verb::Start, start),
                _ => return None,
            }
        };
        Some(self.change(verb, action, None))
    }

    /// Returns the change for a stop. If that has no reason itself, it is because of the start.
    fn stop(
        &self,
        node: Option<NodeId>,
        stop: Option<ActionId>,
        start: Option<ActionId>,
    ) -> Change {
        let explained = stop.filter(|stop| self.actions[*stop].reason.is_some());
        self.change_between(Verb::Stop, node, None, stop, explained.or(start))
    }

    fn change(&self, verb: Verb, action: Option<ActionId>, why: Option<ActionId>) -> Change {
        self.change_between(verb, self.current, self.next, action, why)
    }

    /// Creates a change. It is blocked if `action` can't run, and its reason is that of `why`, or
    /// else of `action`.
    fn change_between(
        &self,
        verb: Verb,
        source: Option<NodeId>,
        dest: Option<NodeId>,
        action: Option<ActionId>,
        why: Option<ActionId>,
    ) -> Change {
        let (role, next_role) = (
            self.status[self.resource].role,
            self.status[self.resource].next_role,
        );
        let name = |node: NodeId| self.cluster[node].name.clone();
        // Roles are only worth naming if promotion is involved.
        let shows_role = role > Role::Started || next_role == Role::Promoted;
        Change {
            verb,
            resource: self.cluster[self.resource].id.clone(),
            source: source.map(name),
            dest: dest.map(name),
            role: shows_role.then_some(role),
            next_role: (shows_role && role != next_role && dest.is_some()).then_some(next_role),
            blocked: action.is_some() && !self.can_run(action),
            reason: why
                .or(action)
                .and_then(|id| self.actions.reason_text(self.cluster, id)),
        }
    }
}
