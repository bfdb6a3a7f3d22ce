//! The limits and notification actions that only a clone has. They are kept apart from `Rsc`, so
//! that the far more numerous primitives stay small.

use crate::arena::ActionId;

/// Limits and collective actions of a clone.
#[derive(Clone, Debug, Default)]
pub(crate) struct CloneData {
    /// `clone-max`: the number of instances to run.
    pub(crate) max: i32,
    /// `clone-node-max`: the most instances on one node.
    pub(crate) node_max: i32,
    /// `promoted-max`: the number of instances to promote.
    pub(crate) promoted_max: i32,
    /// `promoted-node-max`: the most promoted instances on one node.
    pub(crate) promoted_node_max: i32,
    /// `interleave`: true if an instance only depends on the other clone's instance on its own
    /// node.
    pub(crate) interleave: bool,
    /// `ordered`: true if the instances start one after another.
    pub(crate) ordered: bool,
    /// The number of instances that have been chosen for promotion.
    pub(crate) promoted_allocated: i32,
    /// True once the choice of the instances to promote has begun.
    pub(crate) roles_begun: bool,
    /// Number of instances created so far, including surplus ones.
    pub(crate) total: u32,
    /// The notification phases around starts.
    pub(crate) start_notify: Option<NotifyActions>,
    /// The notification phases around stops.
    pub(crate) stop_notify: Option<NotifyActions>,
    /// The notification phases around promotions.
    pub(crate) promote_notify: Option<NotifyActions>,
    /// The notification phases around demotions.
    pub(crate) demote_notify: Option<NotifyActions>,
}

/// The pseudo actions for notifications about one kind of action.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct NotifyActions {
    /// Begins the notifications before the action.
    pub(crate) pre: Option<ActionId>,
    /// Marks that all notifications before the action are complete.
    pub(crate) pre_done: Option<ActionId>,
    /// Begins the notifications after the action.
    pub(crate) post: Option<ActionId>,
    /// Marks that all notifications after the action are complete.
    pub(crate) post_done: Option<ActionId>,
}
