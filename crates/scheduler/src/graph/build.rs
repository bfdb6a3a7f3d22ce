//! Builds the [`Graph`] from the actions that are required and can run.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::ToString;
use alloc::vec;
use alloc::vec::Vec;

use super::instructions::Instructor;
use super::{Graph, Step};
use crate::arena::{ActionId, Arena, NodeId, ResourceId};
use crate::assign::Assignment;
use crate::cib::Text;
use crate::state::{
    Action, Actions, Cluster, Invocation, OrderFlags, Status, Task, digest, strip_instance_number,
};

/// Builds the graph. With `with_instructions`, each step of an agent gets its instructions.
pub(crate) fn build(
    cluster: &Cluster<'_>,
    status: &Status,
    assignment: &Assignment<'_>,
    actions: Actions,
    with_instructions: bool,
) -> Graph {
    let mut builder = Builder {
        cluster,
        status,
        assignment,
        actions,
    };
    builder.break_capacity_cycles();
    let actions = &builder.actions;
    let mut next_index = 0..;
    let is_executed = actions.ids().map(|id| builder.is_executed(&actions[id]));
    let indices: Arena<ActionId, Option<usize>> = is_executed
        .map(|is_executed| is_executed.then(|| next_index.next())?)
        .collect();
    let mut instructor = Instructor::new(cluster, status, actions);
    let mut steps = Vec::new();
    for id in actions.ids().filter(|id| indices[*id].is_some()) {
        let action = &actions[id];
        let mut step = builder.step(action);
        for first in builder.awaited(id) {
            match indices[first] {
                Some(index) => step.waits_for.push(index),
                None => step.waits_for_unrunnable.push(actions[first].key(cluster)),
            }
        }
        if let Some(invocation) = builder.invocation(action) {
            step.digest = digest_to_record(invocation);
            step.instructions =
                with_instructions.then(|| instructor.instructions(action, invocation));
        }
        steps.push(step);
    }
    Graph { steps }
}

struct Builder<'b> {
    cluster: &'b Cluster<'b>,
    status: &'b Status,
    assignment: &'b Assignment<'b>,
    actions: Actions,
}

impl Builder<'_> {
    /// Drops a migration's wait for free capacity if it would create a cycle, as when two resources
    /// migrate to each other's nodes.
    fn break_capacity_cycles(&mut self) {
        for id in self.actions.ids().rev() {
            if self.actions[id].task != Task::MigrateTo {
                continue;
            }
            for index in 0..self.actions[id].before.len() {
                let wait = self.actions[id].before[index];
                if wait.flags == OrderFlags::FREES_CAPACITY
                    && self.must_wait(id, wait.action, wait.flags)
                    && self.waits_indirectly(wait.action, id)
                {
                    self.actions[id].before[index].flags = OrderFlags::NONE;
                }
            }
        }
    }

    /// Returns true if `then` waits for `first`, through any number of other actions.
    fn waits_indirectly(&self, then: ActionId, first: ActionId) -> bool {
        let (mut next, mut seen) = (vec![then], BTreeSet::from([then]));
        while let Some(id) = next.pop() {
            for wait in &self.actions[id].before {
                if self.must_wait(id, wait.action, wait.flags) && seen.insert(wait.action) {
                    next.push(wait.action);
                }
            }
        }
        seen.contains(&first)
    }

    fn is_executed(&self, action: &Action) -> bool {
        if !action.runnable || action.optional && !action.always_in_graph {
            return false;
        }
        // An unmanaged resource is only watched. This also drops the pseudo actions of an unmanaged
        // group or clone, so that a managed member gets stuck waiting for them.
        let only_watches =
            action.interval_ms != 0 || matches!(action.task, Task::Monitor | Task::Cancel);
        if !only_watches && action.resource.is_some_and(|id| !self.status[id].managed) {
            return false;
        }
        let can_execute = |node: NodeId| {
            let status = &self.status[node];
            // A guest that is down now is started earlier in the same transition.
            self.cluster.is_guest(node) && !status.remote.requires_reset
                || status.online && (!status.unclean || status.pending)
        };
        action.pseudo || action.on_dc || action.node.is_some_and(can_execute)
    }

    /// Returns the actions that an action waits for, oldest first.
    fn awaited(&self, id: ActionId) -> impl Iterator<Item = ActionId> {
        let mut combined: BTreeMap<ActionId, OrderFlags> = BTreeMap::new();
        for wait in &self.actions[id].before {
            *combined.entry(wait.action).or_default() |= wait.flags;
        }
        let combined = combined.into_iter();
        combined.filter_map(move |(first, flags)| self.must_wait(id, first, flags).then_some(first))
    }

    /// Returns true if `then` waits for `first`, given the flags of the dependencies between them.
    fn must_wait(&self, then: ActionId, first: ActionId, flags: OrderFlags) -> bool {
        let (first, then) = (&self.actions[first], &self.actions[then]);
        if flags == OrderFlags::NONE || first.optional && !first.always_in_graph {
            return false;
        }
        // An action that can't run is only waited for if the other really needs it.
        let only_sequence = OrderFlags::OPTIONAL
            | OrderFlags::KEEPS_FIRST_IN_GRAPH
            | OrderFlags::KEEPS_THEN_IN_GRAPH;
        let dispensable = OrderFlags::ONE_OR_MORE | OrderFlags::MIGRATION_REQUIRES_FIRST;
        if !first.runnable && (only_sequence.has(flags) || flags.any(dispensable)) {
            return false;
        }
        // The stop after a live migration only cleans up, so it is no point in time to wait for.
        let awaits_stop = flags == OrderFlags::OPTIONAL && first.task == Task::Stop;
        if first.may_migrate && (awaits_stop || flags.has(OrderFlags::UNLESS_FIRST_MIGRATES)) {
            return false;
        }
        // A clone doesn't wait for the stop of a failed resource that has become unmanaged.
        let is_given_up = |id: ResourceId| self.status[id].failed && !self.status[id].managed;
        if first.task == Task::Stop
            && first.resource.is_some_and(is_given_up)
            && then.resource.is_some_and(|id| self.cluster[id].is_clone())
        {
            return false;
        }
        match flags {
            OrderFlags::FREES_CAPACITY => {
                // Capacity is needed where the resource will run, and `migrate_to` runs elsewhere.
                let node = match then.resource {
                    Some(resource) if then.task == Task::MigrateTo => {
                        self.assignment.node(resource)
                    }
                    _ => then.node,
                };
                first.node == node && !first.optional
            }
            OrderFlags::ANTI_COLOCATION => {
                first
                    .node
                    .zip(then.node)
                    .is_none_or(|(one, other)| one == other)
                    && !first.optional
            }
            _ => true,
        }
    }

    /// Returns the call of an agent that carries out the action, if there is one.
    fn invocation<'i>(&'i self, action: &'i Action) -> Option<Invocation<'i>> {
        let is_real = |id: &ResourceId| !action.pseudo && self.cluster[*id].is_primitive();
        let resource = action.resource.filter(is_real)?;
        let container = self.cluster[resource].nesting.container;
        Some(Invocation {
            cluster: self.cluster,
            resource,
            node: action.node?,
            task: &action.task,
            interval_ms: action.interval_ms,
            container_host: container
                .and_then(|id| self.assignment.container_host(self.status, id)),
        })
    }

    /// Returns the step for an action, without its dependencies and parameters.
    fn step(&self, action: &Action) -> Step {
        let cluster = self.cluster;
        let name = |node: NodeId| cluster[node].name.clone();
        let step = Step {
            key: action.key(cluster),
            task: action.task.name().to_string(),
            interval_ms: action.interval_ms,
            node: action.node.map(name),
            fence: action.fence_method.clone(),
            pseudo: action.pseudo,
            expects: action.expects,
            ..Step::default()
        };
        let Some(id) = action.resource else {
            return step;
        };
        let (config, recorded_name) = (&cluster[id], self.status[id].history_name.as_ref());
        let peer = match action.task {
            Task::MigrateTo => self.assignment.node(id),
            Task::MigrateFrom => self.status.current_node(cluster, id),
            _ => None,
        };
        // A surplus instance is stopped under the name that it was found with. Otherwise an
        // anonymous instance is recorded without its number, so that any instance can take it over.
        let history = match recorded_name {
            Some(name) if config.orphan => name.clone(),
            _ if config.unique => config.id.clone(),
            _ => Text::from(strip_instance_number(&config.id)),
        };
        let agent = config.agent();
        Step {
            resource: Some(config.id.clone()),
            history: Some(history),
            recorded_id: Some(recorded_name.unwrap_or(&config.id).clone()),
            agent: agent.map(|agent| {
                (
                    agent.class.clone(),
                    agent.provider.clone(),
                    agent.kind.clone(),
                )
            }),
            peer: peer.map(name),
            ..step
        }
    }
}

/// Returns the digest that a later run of the scheduler compares with the configuration.
fn digest_to_record(invocation: Invocation<'_>) -> Option<Text> {
    let task = match (invocation.task, invocation.interval_ms) {
        (Task::Monitor, 1..) => &Task::Monitor,
        // Each of these shows that the resource is running, so it stands for a start.
        (
            Task::Start | Task::Monitor | Task::Promote | Task::MigrateFrom | Task::ReloadAgent,
            0,
        ) => &Task::Start,
        _ => return None,
    };
    Some(digest(&Invocation { task, ..invocation }.params()).into())
}
