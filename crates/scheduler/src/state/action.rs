//! [`Actions`], everything that the cluster may do, and the orderings between those actions.
//!
//! The module `action` creates most of them, `propagation` works out which are required and can
//! run, and `graph` exports the actions that are executed.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::ops::{Index, IndexMut};

use super::cluster::Cluster;
use super::order_flags::OrderFlags;
use super::resource::Requires;
use super::result::rc;
use super::task::Task;
use crate::arena::{ActionId, Arena, Id, NodeId, ResourceId};

/// Something that the cluster may do, such as starting a resource or fencing a node.
#[expect(
    clippy::struct_excessive_bools,
    reason = "the states of an action are independent of each other"
)]
#[derive(Clone, Debug)]
pub(crate) struct Action {
    pub(crate) task: Task,
    /// The interval of a recurring action in milliseconds; otherwise 0.
    pub(crate) interval_ms: u32,
    /// `None` for fencing, shutdowns and the cluster's own pseudo actions.
    pub(crate) resource: Option<ResourceId>,
    /// The node on which the action runs, or the node to fence.
    pub(crate) node: Option<NodeId>,
    /// The name of an action that belongs to no resource.
    pub(crate) name: Option<String>,
    /// Set if the action is a notification, or marks a phase of notifications.
    pub(crate) notify: Option<NotifyKey>,
    /// What the cluster must have before the action may run.
    pub(crate) requires: Requires,
    /// Why the action is required or can't run.
    pub(crate) reason: Option<ActionReason>,

    /// True if nothing requires the action. It is then left out of the graph.
    pub(crate) optional: bool,
    /// False if something prevents the action from running.
    pub(crate) runnable: bool,
    /// True if the action executes nothing, and only serves for ordering.
    pub(crate) pseudo: bool,
    /// True if the action goes into the graph even if it is optional.
    pub(crate) always_in_graph: bool,
    /// True if the action can be part of a live migration.
    pub(crate) may_migrate: bool,
    /// True if this recurring action must be started anew, although it is already running.
    pub(crate) reschedule: bool,
    /// True for the stop that cleans up the source of a finished live migration.
    pub(crate) cleans_up_migration: bool,
    /// True if the controller executes the action itself, so that its node needn't be online.
    pub(crate) on_dc: bool,
    /// The exit code that the agent is expected to return.
    pub(crate) expects: i32,
    /// For a `cancel`, the task of the recurring operation to end.
    pub(crate) cancels: Option<Task>,
    /// If set, the action can run once this number of its predecessors can, instead of all.
    pub(crate) predecessors_needed: Option<u32>,
    /// For a fencing action, the method. It is `on` for unfencing, and otherwise the cluster
    /// option `stonith-action`, which may be any word that the devices know.
    pub(crate) fence_method: Option<String>,
    /// The actions that must come before this action.
    pub(crate) before: Vec<Wait>,
    /// The actions that wait for this action.
    pub(crate) after: Vec<ActionId>,
}

impl Action {
    /// Creates a required action that can run, and has no resource or node yet.
    pub(crate) fn new(task: Task) -> Self {
        Self {
            task,
            interval_ms: 0,
            resource: None,
            node: None,
            name: None,
            notify: None,
            requires: Requires::Nothing,
            reason: None,
            optional: false,
            runnable: true,
            pseudo: false,
            always_in_graph: false,
            may_migrate: false,
            reschedule: false,
            cleans_up_migration: false,
            on_dc: false,
            expects: rc::OK,
            cancels: None,
            predecessors_needed: None,
            fence_method: None,
            before: Vec::new(),
            after: Vec::new(),
        }
    }

    pub(crate) fn is_probe(&self) -> bool {
        self.task == Task::Monitor && self.interval_ms == 0
    }

    /// Sets the reason, unless the action already has one.
    pub(crate) fn suggest_reason(&mut self, reason: &str) {
        if self.reason.is_none() {
            self.set_reason(reason);
        }
    }

    pub(crate) fn set_reason(&mut self, reason: &str) {
        self.reason = Some(ActionReason::Text(reason.to_string()));
    }

    /// Returns `RESOURCE_TASK_INTERVAL`, or the name of an action that belongs to no resource.
    pub(crate) fn key(&self, cluster: &Cluster<'_>) -> String {
        let Some(resource) = self.resource else {
            return self.name.clone().unwrap_or_default();
        };
        let id = &cluster[resource].id;
        if let Some(key) = &self.notify {
            return format!("{id}_{}_notify_{}_0", key.phase.name(), key.of);
        }
        // A cancellation has the key of the operation that it ends.
        let task = self.cancels.as_ref().unwrap_or(&self.task);
        format!("{id}_{task}_{}", self.interval_ms)
    }
}

/// Why an action is required or can't run, for the summary.
#[derive(Clone, Debug)]
pub(crate) enum ActionReason {
    /// A fixed explanation, such as "no quorum".
    Text(String),
    /// Another action is `required`, `unrunnable` or `unmigrateable`.
    Because(&'static str, ActionId),
}

/// A dependency of an action on another action.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Wait {
    /// The action that must come first.
    pub(crate) action: ActionId,
    /// `NONE` marks a dependency that has been disabled.
    pub(crate) flags: OrderFlags,
}

/// When a notification happens, relative to the task that it is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NotifyPhase {
    Pre,
    /// All notifications before the task are complete.
    PreDone,
    Post,
    /// All notifications after the task are complete.
    PostDone,
}

impl NotifyPhase {
    /// Returns the word in the keys of actions, and in the agents' variables.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Pre => "pre",
            Self::PreDone => "confirmed-pre",
            Self::Post => "post",
            Self::PostDone => "confirmed-post",
        }
    }
}

/// Identifies a notification, or a pseudo action for a phase of notifications.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NotifyKey {
    pub(crate) phase: NotifyPhase,
    /// The task that the notification is about.
    pub(crate) of: Task,
}

/// One side of an [`Ordering`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Endpoint {
    /// All one-time actions of a resource with this task, on any node.
    Task(ResourceId, Task),
    Action(ActionId),
}

impl From<(ResourceId, Task)> for Endpoint {
    fn from((resource, task): (ResourceId, Task)) -> Self {
        Self::Task(resource, task)
    }
}

impl From<ActionId> for Endpoint {
    fn from(action: ActionId) -> Self {
        Self::Action(action)
    }
}

/// A requirement that `first` comes before `then`, whose actions needn't exist yet.
#[derive(Clone, Debug)]
pub(crate) struct Ordering {
    pub(crate) first: Endpoint,
    pub(crate) then: Endpoint,
    pub(crate) flags: OrderFlags,
}

/// All actions, including the optional ones. It is indexed by the id of an action.
#[derive(Clone, Debug, Default)]
pub(crate) struct Actions {
    all: Arena<ActionId, Action>,
    /// The actions of each resource, oldest first, by the index of its id.
    by_resource: Vec<Vec<ActionId>>,
    /// The actions that belong to no resource.
    by_name: BTreeMap<String, ActionId>,
    pub(crate) orderings: Vec<Ordering>,
    /// The resources whose agent will reload changed parameters.
    pub(crate) reloading: BTreeSet<ResourceId>,
    /// The resources that are active on several nodes, and are only stopped on the wrong nodes.
    pub(crate) stopping_unexpected: BTreeSet<ResourceId>,
}

impl Index<ActionId> for Actions {
    type Output = Action;
    fn index(&self, id: ActionId) -> &Action {
        &self.all[id]
    }
}

impl IndexMut<ActionId> for Actions {
    fn index_mut(&mut self, id: ActionId) -> &mut Action {
        &mut self.all[id]
    }
}

/// Finding actions.
impl Actions {
    /// Returns the ids of the actions that exist now, oldest first.
    pub(crate) fn ids(&self) -> impl DoubleEndedIterator<Item = ActionId> + use<> {
        self.all.ids()
    }

    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    /// Returns all actions of a resource, oldest first.
    pub(crate) fn of(&self, resource: ResourceId) -> &[ActionId] {
        self.by_resource
            .get(resource.index())
            .map_or(&[], |ids| ids)
    }

    /// Returns the actions of a resource with this task, newest first, without notifications.
    fn with_task<'s>(
        &'s self,
        resource: ResourceId,
        task: &'s Task,
    ) -> impl Iterator<Item = ActionId> + 's {
        let newest_first = self.of(resource).iter().rev().copied();
        newest_first.filter(move |id| self[*id].task == *task && self[*id].notify.is_none())
    }

    /// Returns the one-time actions of a resource with this task on all nodes, newest first.
    pub(crate) fn one_time(&self, resource: ResourceId, task: &Task) -> Vec<ActionId> {
        let ids = self.with_task(resource, task);
        ids.filter(|id| self[*id].interval_ms == 0).collect()
    }

    /// Returns the actions of a resource with this task, interval and node, newest first.
    pub(crate) fn on_node(
        &self,
        resource: ResourceId,
        task: &Task,
        interval_ms: u32,
        node: Option<NodeId>,
    ) -> Vec<ActionId> {
        let matches =
            |id: &ActionId| self[*id].interval_ms == interval_ms && self[*id].node == node;
        self.with_task(resource, task).filter(matches).collect()
    }

    /// Returns the newest action with this task, whatever its interval, on `node` if one is given.
    pub(crate) fn newest(
        &self,
        resource: ResourceId,
        task: &Task,
        node: Option<NodeId>,
    ) -> Option<ActionId> {
        let mut ids = self.with_task(resource, task);
        ids.find(|id| node.is_none() || self[*id].node == node)
    }

    /// Like [`Self::newest`] for one interval, but also accepts an action that has no node yet,
    /// and binds it to `node`. A restart after a change of parameters is created without a node,
    /// for example, because the assignment is still to come.
    pub(crate) fn claim(
        &mut self,
        resource: ResourceId,
        task: &Task,
        interval_ms: u32,
        node: Option<NodeId>,
    ) -> Option<ActionId> {
        let found = self.with_task(resource, task).find(|id| {
            let action = &self[*id];
            action.interval_ms == interval_ms
                && (node.is_none() || action.node.is_none() || action.node == node)
        })?;
        self[found].node = self[found].node.or(node);
        Some(found)
    }

    /// Returns the pseudo action of a clone or bundle for one phase of notifications.
    pub(crate) fn notify_phase(&self, resource: ResourceId, key: &NotifyKey) -> Option<ActionId> {
        let mut ids = self.of(resource).iter().rev().copied();
        ids.find(|id| self[*id].notify.as_ref() == Some(key))
    }

    /// Returns the actions that one side of an ordering stands for.
    pub(crate) fn resolve(&self, endpoint: &Endpoint) -> Vec<ActionId> {
        match endpoint {
            Endpoint::Task(resource, task) => self.one_time(*resource, task),
            Endpoint::Action(id) => [*id].into(),
        }
    }

    /// Returns the resource and the task of one side of an ordering; `None` without a resource.
    pub(crate) fn task_of<'s>(&'s self, side: &'s Endpoint) -> Option<(ResourceId, &'s Task)> {
        match side {
            Endpoint::Task(resource, task) => Some((*resource, task)),
            Endpoint::Action(id) => Some((self[*id].resource?, &self[*id].task)),
        }
    }

    pub(crate) fn reason_text(&self, cluster: &Cluster<'_>, id: ActionId) -> Option<String> {
        Some(match self[id].reason.as_ref()? {
            ActionReason::Text(text) => text.clone(),
            ActionReason::Because(state, cause) => {
                let cause = &self[*cause];
                match cause.resource {
                    Some(resource) => format!("{state} {} {}", cluster[resource].id, cause.task),
                    None => format!("{state} {}", cause.key(cluster)),
                }
            }
        })
    }
}

/// Adding actions and orderings.
impl Actions {
    pub(crate) fn push(&mut self, action: Action) -> ActionId {
        let resource = action.resource;
        let id = self.all.push(action);
        if let Some(index) = resource.map(Id::index) {
            if self.by_resource.len() <= index {
                self.by_resource.resize(index + 1, Vec::new());
            }
            self.by_resource[index].push(id);
        }
        id
    }

    /// Returns the action with this name, which belongs to no resource. If there is none yet,
    /// `create` makes it.
    pub(crate) fn named(&mut self, name: String, create: impl FnOnce() -> Action) -> ActionId {
        if let Some(&id) = self.by_name.get(&name) {
            return id;
        }
        let id = self.push(Action {
            name: Some(name.clone()),
            ..create()
        });
        self.by_name.insert(name, id);
        id
    }

    /// Returns the pseudo action with this name. A new pseudo action is optional.
    pub(crate) fn named_pseudo(&mut self, name: &str) -> ActionId {
        self.named(name.to_string(), || Action {
            optional: true,
            pseudo: true,
            ..Action::new(Task::Other(name.into()))
        })
    }

    /// Records an ordering. It becomes dependencies once all actions exist.
    pub(crate) fn order(
        &mut self,
        first: impl Into<Endpoint>,
        then: impl Into<Endpoint>,
        flags: OrderFlags,
    ) {
        let (first, then) = (first.into(), then.into());
        self.orderings.push(Ordering { first, then, flags });
    }

    /// Makes `then` depend on `first`. Returns false if nothing was added, because a dependency
    /// between the two already has one of these flags.
    pub(crate) fn link(&mut self, first: ActionId, then: ActionId, flags: OrderFlags) -> bool {
        let is_duplicate = |wait: &Wait| wait.action == first && wait.flags.any(flags);
        if flags == OrderFlags::NONE || first == then || self[then].before.iter().any(is_duplicate)
        {
            return false;
        }
        self[first].after.push(then);
        self[then].before.push(Wait {
            action: first,
            flags,
        });
        true
    }

    /// Adjusts the existing actions of a primitive that has nowhere to run: its stops become
    /// required, and its starts and monitors can't run.
    pub(crate) fn leave_stopped(&mut self, resource: ResourceId) {
        for &id in self.by_resource.get(resource.index()).into_iter().flatten() {
            let action = &mut self.all[id];
            let monitors_running = action.interval_ms != 0 && action.expects != rc::NOT_RUNNING;
            if action.task == Task::Stop {
                action.optional = false;
            } else if action.task == Task::Start || monitors_running {
                action.runnable = false;
            }
        }
    }
}
