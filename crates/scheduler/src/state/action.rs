//! The scheduler's internal representation of actions and orderings. The module `action` creates
//! them, `propagation` updates their flags, and `graph` exports those that are executed.

use alloc::string::String;
use alloc::vec::Vec;

use super::operation::Needs;
use super::order_flags::OrderFlags;
use super::task::Task;
use crate::arena::{ActionId, NodeId, RscId};

/// Why an action is required or can't run, for the summary.
#[derive(Clone, Debug)]
pub(crate) enum Reason {
    /// A fixed explanation, such as "no quorum".
    Text(String),
    /// Another action makes this one `required`, `unrunnable` or `unmigrateable`.
    Because(&'static str, ActionId),
}

/// An incoming ordering of an action.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Wait {
    /// The action that must come first.
    pub(crate) action: ActionId,
    /// The effects of the ordering. `NONE` marks an ordering that has been disabled.
    pub(crate) flags: OrderFlags,
}

/// Identifies a notification, or a pseudo action for a phase of notifications.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NotifyKey {
    /// The phase: `pre`, `confirmed-pre`, `post` or `confirmed-post`.
    pub(crate) kind: &'static str,
    /// The task that the notification is about.
    pub(crate) of: Task,
}

/// Something that the cluster may do, such as starting a resource or fencing a node.
#[expect(
    clippy::struct_excessive_bools,
    reason = "the states of an action are independent of each other"
)]
#[derive(Clone, Debug, Default)]
pub(crate) struct Action {
    /// What is done, such as `start`.
    pub(crate) task: Task,
    /// The interval of a recurring action in milliseconds; otherwise 0.
    pub(crate) interval_ms: u32,
    /// The resource; `None` for fencing, shutdowns and the cluster's own pseudo actions.
    pub(crate) rsc: Option<RscId>,
    /// The node on which the action runs, if it has one.
    pub(crate) node: Option<NodeId>,
    /// The name of an action that belongs to no resource.
    pub(crate) name: Option<String>,
    /// Set if the action is a notification, or marks a phase of notifications.
    pub(crate) notify: Option<NotifyKey>,
    /// What the cluster must have before the action may run.
    pub(crate) needs: Needs,
    /// Why the action is required or can't run.
    pub(crate) reason: Option<Reason>,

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
    /// True if the action only needs `required_predecessors` of its predecessors to be runnable,
    /// not all of them.
    pub(crate) needs_only_some: bool,
    /// True if this recurring action must be started anew, although it is already running.
    pub(crate) reschedule: bool,
    /// True for the stop that cleans up the source of a finished live migration.
    pub(crate) cleans_up_migration: bool,
    /// True if the controller executes the action itself, so that its node needn't be online.
    pub(crate) on_dc: bool,
    /// The expected exit code of a monitor, if it is not "running".
    pub(crate) expects: Option<i32>,
    /// For a `cancel`, the task and interval (in milliseconds) of the operation to stop.
    pub(crate) cancel: Option<(Task, u32)>,
    /// With `needs_only_some`, the number of predecessors that must be runnable.
    pub(crate) required_predecessors: u32,
    /// With `needs_only_some`, the number of runnable predecessors counted so far.
    pub(crate) runnable_predecessors: u32,
    /// For a fencing action, the method: `reboot`, `off` or `on`.
    pub(crate) fence_how: Option<String>,
    /// The actions that must come before this one.
    pub(crate) before: Vec<Wait>,
    /// The actions that wait for this one.
    pub(crate) after: Vec<ActionId>,
    /// True once the action has been put into the graph.
    pub(crate) in_graph: bool,
}

impl Action {
    pub(crate) fn is(&self, task: &str) -> bool {
        self.task == task
    }
}

/// One side of an ordering.
#[derive(Clone, Debug)]
pub(crate) enum Endpoint {
    /// All actions of a resource with this task and interval.
    Task {
        /// The resource.
        rsc: RscId,
        /// The task, such as `start`.
        task: Task,
        /// The interval in milliseconds; 0 for a one-time action.
        interval_ms: u32,
    },
    /// One action.
    Action(ActionId),
}

impl Endpoint {
    pub(crate) fn task(rsc: RscId, task: Task) -> Self {
        Self::Task {
            rsc,
            task,
            interval_ms: 0,
        }
    }
}

/// A requirement that one action comes before another, before it has been resolved to concrete
/// actions.
#[derive(Clone, Debug)]
pub(crate) struct Ordering {
    /// The side that comes first.
    pub(crate) first: Endpoint,
    /// The side that waits.
    pub(crate) then: Endpoint,
    /// The effects that the two sides have on each other.
    pub(crate) flags: OrderFlags,
}
