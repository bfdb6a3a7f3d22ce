//! Records the configured orders, and turns all orderings into dependencies between actions.
//!
//! An ordering may name a task of a resource ("start of A before start of B") before any action
//! exists. Once all actions have been created, [`resolve`] finds the pairs of actions.

use alloc::vec::Vec;

use crate::arena::ActionId;
use crate::constraint::Order;
use crate::state::{
    ActionBuilder, Actions, Cluster, Endpoint, OrderFlags, Ordering, Role, Status, Task,
};

pub(super) fn add_configured(orders: &[Order], actions: &mut Actions) {
    for order in orders.iter().cloned() {
        match order {
            Order::Pair { first, then, flags } => actions.order(first, then, flags),
            Order::AfterSome {
                name,
                needed,
                firsts,
                thens,
                flags,
            } => {
                let enough = actions.named_pseudo(&name);
                actions[enough].predecessors_needed = Some(needed);
                for first in firsts {
                    let counted = OrderFlags::ONE_OR_MORE | OrderFlags::KEEPS_THEN_IN_GRAPH;
                    actions.order(first, enough, counted);
                }
                for then in thens {
                    actions.order(enough, then, flags | OrderFlags::NEEDS_RUNNABLE_FIRST);
                }
            }
        }
    }
}

/// Adds the equivalents of the orderings for live migrations, and links the actions of each.
pub(super) fn resolve(mut builder: ActionBuilder<'_>) {
    let recorded = core::mem::take(&mut builder.actions.orderings);
    let mut orderings = Vec::with_capacity(recorded.len());
    for ordering in recorded {
        let equivalents = for_migration(builder.cluster, builder.status, &ordering);
        orderings.push(ordering);
        orderings.extend(equivalents);
    }
    for ordering in &orderings {
        link(&mut builder, ordering);
    }
    builder.actions.orderings = orderings;
}

fn link(builder: &mut ActionBuilder<'_>, ordering: &Ordering) {
    let thens = builder.actions.resolve(&ordering.then);
    if thens.is_empty() {
        return;
    }
    let mut firsts = builder.actions.resolve(&ordering.first);
    if firsts.is_empty() {
        firsts.extend(missing_first(builder, ordering));
    }
    let actions = &mut *builder.actions;
    for first in firsts {
        // Cleaning up after a migration doesn't stop the resource, so nothing has to restart it.
        let is_cleanup = actions[first].cleans_up_migration
            && matches!(ordering.then, Endpoint::Task(id, _) if actions[first].resource == Some(id));
        let dropped = if is_cleanup {
            OrderFlags::REQUIRES_THEN
        } else {
            OrderFlags::NONE
        };
        for &then in &thens {
            actions.link(first, then, ordering.flags & !dropped);
        }
    }
}

/// Creates an action without a node for a first side that has none, such as the start of a resource
/// that can run nowhere. That action can't run, and so blocks the second side.
fn missing_first(builder: &mut ActionBuilder<'_>, ordering: &Ordering) -> Option<ActionId> {
    let Endpoint::Task(resource, task) = &ordering.first else {
        return None;
    };
    // A resource's own orderings only arrange the actions that it has.
    let then_resource = builder.actions.task_of(&ordering.then).map(|(id, _)| id);
    let is_done = matches!(
        (builder.status.role(builder.cluster, *resource), task),
        (Role::Stopped, Task::Stop) | (Role::Unpromoted, Task::Demote)
    );
    (then_resource != Some(*resource) && !is_done).then(|| builder.optional(*resource, task, None))
}

/// Returns the additional orderings that keep `ordering` in force if its second resource migrates
/// live, using `migrate_to` and `migrate_from` instead of a stop and a start.
fn for_migration(cluster: &Cluster<'_>, status: &Status, ordering: &Ordering) -> Vec<Ordering> {
    let mut equivalents = Vec::new();
    let (&Endpoint::Task(first, ref task), &Endpoint::Task(then, ref then_task)) =
        (&ordering.first, &ordering.then)
    else {
        return equivalents;
    };
    let is_related =
        || first == then || cluster.is_inside(first, then) || cluster.is_inside(then, first);
    if !status[then].may_migrate || is_related() {
        return equivalents;
    }
    let mut add = |task: &Task, then_task, flags| {
        equivalents.push(Ordering {
            first: Endpoint::Task(first, task.clone()),
            then: Endpoint::Task(then, then_task),
            flags,
        });
    };
    let flags = match (task, then_task) {
        // If the first resource migrates too, its start and stop only come after its migration, so
        // they are no longer what to wait for.
        (Task::Start, Task::Start) | (Task::Stop, Task::Stop) if status[first].may_migrate => {
            if *task == Task::Start {
                add(&Task::MigrateFrom, Task::MigrateTo, OrderFlags::OPTIONAL);
            }
            OrderFlags::OPTIONAL | OrderFlags::UNLESS_FIRST_MIGRATES
        }
        (Task::Start | Task::Promote, Task::Start) | (Task::Stop | Task::Demote, Task::Stop) => {
            OrderFlags::OPTIONAL
        }
        _ => return equivalents,
    };
    add(task, Task::MigrateTo, flags);
    // A migration in progress has no `migrate_to` left.
    if *then_task == Task::Stop && status[then].migration.is_some() {
        add(task, Task::MigrateFrom, flags);
    }
    equivalents
}
