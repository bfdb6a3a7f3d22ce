//! Orders probes before the actions that their results could make unnecessary or wrong.
//!
//! For example, a dependent shouldn't be stopped for a restart before a probe has shown whether its
//! primary is already running. This follows the dependencies of each probe, so it can only be done
//! once they all exist.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec;
use alloc::vec::Vec;

use crate::arena::{ActionId, ResourceId};
use crate::assign::{Assignment, When};
use crate::cib::value::is_true;
use crate::state::{Action, Actions, Cluster, OrderFlags, Ordering, Role, Status, Task};

pub(super) fn link_probes(
    cluster: &Cluster<'_>,
    status: &Status,
    assignment: &Assignment<'_>,
    actions: &mut Actions,
) {
    // This is the last use of the orderings: all else works on the dependencies.
    let orderings = core::mem::take(&mut actions.orderings);
    let mut probes = Probes {
        cluster,
        status,
        assignment,
        actions,
    };
    if cluster.release.probes_block_inactive_instances() {
        for id in probes.actions.ids() {
            probes.block_inactive_instances(id);
        }
    }
    for primitive in cluster
        .resources
        .ids()
        .filter(|id| cluster[*id].is_primitive())
    {
        probes.link_before_restarts(primitive);
    }
    for ordering in &orderings {
        probes.link_like_stop(ordering);
    }
}

struct Probes<'p> {
    cluster: &'p Cluster<'p>,
    status: &'p Status,
    assignment: &'p Assignment<'p>,
    actions: &'p mut Actions,
}

impl Probes<'_> {
    /// If the action is a probe of an instance that can't run, keeps the inactive instances from
    /// starting, because the clone may be active on that node.
    fn block_inactive_instances(&mut self, probe: ActionId) {
        let (cluster, action) = (self.cluster, &self.actions[probe]);
        if !action.is_probe() || action.runnable {
            return;
        }
        let probed = action.resource.expect("only a resource is probed");
        let clone = cluster.outermost_group_or_clone(probed);
        if !cluster[clone].is_clone() {
            return;
        }
        let started = |id: ActionId| {
            self.actions[id]
                .resource
                .filter(|_| self.actions[id].task == Task::Start)
        };
        let starts_inactive = |id: &ActionId| {
            started(*id).is_some_and(|part| {
                cluster.is_inside(part, clone) && !self.status[part].is_running()
            })
        };
        // If the whole clone is inactive, the probe already blocks its start.
        let clone_starts = action.after.iter().filter(|id| {
            started(**id) == Some(clone)
                && !self.depends_on(**id, probe, OrderFlags::NEEDS_RUNNABLE_FIRST)
        });
        let starts = clone_starts
            .flat_map(|id| &self.actions[*id].after)
            .copied();
        for start in starts.filter(starts_inactive).collect::<Vec<_>>() {
            self.actions.link(
                probe,
                start,
                OrderFlags::OPTIONAL | OrderFlags::NEEDS_RUNNABLE_FIRST,
            );
        }
    }

    fn depends_on(&self, then: ActionId, first: ActionId, flag: OrderFlags) -> bool {
        let mut waits = self.actions[then].before.iter();
        waits.any(|wait| wait.action == first && wait.flags.has(flag))
    }

    /// Orders each probe of a primitive before the stops and demotions of the resources that would
    /// restart after it.
    fn link_before_restarts(&mut self, primitive: ResourceId) {
        // Probes on different nodes precede the same actions, so each search is only made once.
        let mut found: BTreeMap<ActionId, Vec<ActionId>> = BTreeMap::new();
        for probe in self.actions.one_time(primitive, &Task::Monitor) {
            for then in self.actions[probe].after.clone() {
                let stops = found
                    .entry(then)
                    .or_insert_with(|| self.stops_of_restarts(primitive, then));
                for &stop in stops.iter() {
                    self.actions.link(probe, stop, OrderFlags::OPTIONAL);
                }
            }
        }
    }

    /// Follows the chain of actions that must come after `origin`, and returns the stop or demotion
    /// that belongs to each start or promotion in it.
    fn stops_of_restarts(&self, probed: ResourceId, origin: ActionId) -> Vec<ActionId> {
        let (cluster, actions) = (self.cluster, &*self.actions);
        let (mut next, mut seen) = (vec![origin], BTreeSet::from([origin]));
        let mut stops = Vec::new();
        while let Some(id) = next.pop() {
            let Action { resource, task, .. } = &actions[id];
            if let Some(other) =
                resource.filter(|other| cluster[*other].is_primitive() && *other != probed)
                && matches!(task, Task::Start | Task::Promote)
                && let Some(undo) = task.inverse()
            {
                // A pseudo action only stands for a fencing, which no probe can make unnecessary.
                let undone = actions.one_time(other, &undo).into_iter();
                stops.extend(undone.filter(|stop| !actions[*stop].pseudo));
            }
            // The action of a group or clone leads on to its parts, except in the probed resource's
            // own parent. In an interleaved clone, only the instance on the same node is affected.
            let whole = resource.filter(|whole| cluster[probed].parent != Some(*whole));
            let interleaved = whole.filter(|id| {
                cluster[*id].is_collective() && is_true(cluster[*id].meta("interleave"))
            });
            let beside = interleaved.map(|clone| {
                self.assignment.instance_beside(
                    self.status,
                    probed,
                    clone,
                    Role::Unknown,
                    When::Planned,
                )
            });
            let is_affected_part = |part: ResourceId| {
                whole.is_some()
                    && cluster[part].parent == whole
                    && !cluster[part].is_collective()
                    && beside.is_none_or(|instance| instance == Some(part))
            };
            for &then in &actions[id].after {
                let follows = self.depends_on(then, id, OrderFlags::REQUIRES_THEN)
                    || actions[then].resource.is_some_and(is_affected_part);
                if follows && seen.insert(then) {
                    next.push(then);
                }
            }
        }
        stops
    }

    /// If an ordering begins with a resource's stop, also orders the resource's probes first,
    /// because a probe may find that it must be stopped.
    fn link_like_stop(&mut self, ordering: &Ordering) {
        let Some((stopped, Task::Stop)) = self.actions.task_of(&ordering.first) else {
            return;
        };
        // The resource's own actions already wait for its probes, and a probe can't come before the
        // stop of the container in which it runs.
        let container = self.cluster[stopped].nesting.container;
        let is_own = self
            .actions
            .task_of(&ordering.then)
            .is_some_and(|(resource, task)| {
                resource == stopped || Some(resource) == container && *task == Task::Stop
            });
        if is_own {
            return;
        }
        // The probe only inherits the sequence, and the conditions under which that applies.
        let conditions = OrderFlags::UNLESS_FIRST_MIGRATES | OrderFlags::SAME_NODE;
        let flags = match ordering.flags {
            OrderFlags::ANTI_COLOCATION | OrderFlags::FREES_CAPACITY => ordering.flags,
            flags => OrderFlags::OPTIONAL | flags & conditions,
        };
        let probes = self.actions.one_time(stopped, &Task::Monitor);
        if probes.is_empty() {
            return;
        }
        let thens = self.actions.resolve(&ordering.then);
        for probe in probes {
            for &then in &thens {
                if !is_independent(&self.actions[probe], &self.actions[then]) {
                    self.actions.link(probe, then, flags);
                }
            }
        }
    }
}

/// Returns true if `then` must not wait for the probe. Unfencing comes before the probes on its
/// node, and a shutdown doesn't depend on probes on other nodes.
fn is_independent(probe: &Action, then: &Action) -> bool {
    if probe.node == then.node {
        then.fence_method.as_deref() == Some("on")
    } else {
        then.task == Task::Shutdown
    }
}
