//! The transition graph: the steps that take the cluster from its current state to the desired
//! state, their order, and their progress.
//!
//! The module `plan` builds a [`Graph`] from the scheduler's result. Every member then runs the
//! same [`Transition`] on the same ordered messages, so all members agree on which step may start,
//! although each carries out only its own steps.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use super::device::FencePlan;
use super::io::AbandonReason;
use crate::resource::{Action, FenceOperation, Operation};
use crate::{Instant, NodeId};

/// What a step does.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Work {
    /// A pseudo-action, with its name. It does nothing, and only orders other steps.
    Pseudo(String),
    /// Run an agent's action.
    Agent {
        /// The node on which the agent runs.
        node: NodeId,
        /// The action. The node fills in the attempt and the lease.
        action: Action,
        /// The expected exit code.
        expected: u8,
        /// Digests of the resource's parameters, by the attribute names under which a CIB stores
        /// them with the result.
        digests: BTreeMap<String, String>,
    },
    /// End a recurring operation.
    Cancel {
        /// The node on which the operation recurs.
        node: NodeId,
        /// The id of the resource.
        resource: String,
        /// Operation and interval, as in the name of its outcome in a CIB: `monitor_30000`.
        key: String,
    },
    /// Reset the fail count of a resource.
    ClearFailCount {
        /// The node whose fail count is reset.
        node: NodeId,
        /// The id of the resource.
        resource: String,
    },
    /// Forget the history of a resource that was replaced or removed.
    DeleteHistory {
        /// The node whose history is deleted.
        node: NodeId,
        /// The id of the resource.
        resource: String,
    },
    /// Fence a node.
    Fence {
        /// The node to fence.
        target: NodeId,
        /// Whether the node is rebooted, switched off or switched on.
        operation: FenceOperation,
        /// The node that carries it out, and the requests to its devices.
        plan: FencePlan,
    },
}

/// A step, and the steps that must be done before it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Step {
    /// The step's number, which is unique within its graph.
    pub id: u32,
    /// What the step does.
    pub work: Work,
    /// Numbers of the steps that must be done first.
    pub after: BTreeSet<u32>,
}

impl Step {
    /// Returns true for a notification after an action, and for the pseudo-actions around it. These
    /// steps still run in an abandoned transition, because the instances of a clone must learn what
    /// was done.
    fn is_post_notification(&self) -> bool {
        match &self.work {
            Work::Agent { action, .. } => {
                let kind = action.meta.get("notify_type");
                action.operation == Operation::Notify && kind.is_some_and(|kind| kind == "post")
            }
            Work::Pseudo(key) => {
                let ends = ["_running_0", "_stopped_0", "_promoted_0", "_demoted_0"];
                key.contains("post_notify_") || ends.iter().any(|end| key.ends_with(end))
            }
            _ => false,
        }
    }

    /// Returns the resource that `node` may hold once it has started this step.
    pub(super) fn may_hold_on(&self, node: NodeId) -> Option<&str> {
        match &self.work {
            Work::Agent {
                node: at, action, ..
            } if *at == node && action.operation != Operation::Monitor => Some(&action.resource),
            _ => None,
        }
    }
}

/// All steps from the current state to the desired one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Graph {
    /// The steps, by number.
    pub steps: Vec<Step>,
    /// When to plan again even if nothing happens, in seconds since 1970. Time alone may change the
    /// plan, for example when a failure expires.
    pub recheck: Option<u64>,
}

/// Progress of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Progress {
    /// Waiting for other steps.
    Waiting,
    /// Running on its node, since this time on this member's clock.
    Running(Instant),
    /// Done as expected.
    Done,
    /// Failed, or will never be carried out.
    Failed,
}

/// Limits on concurrent actions: Pacemaker's `batch-limit`, `node-action-limit` and
/// `migration-limit`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Limits {
    /// Actions on all nodes together; `None` for no limit.
    pub all: Option<usize>,
    /// Actions per node, at least 1. Nodes that aren't listed have no limit.
    pub nodes: BTreeMap<NodeId, usize>,
    /// Migrations from or to one node; `None` for no limit.
    pub migrations: Option<usize>,
}

/// A graph that is being carried out.
#[derive(Clone, Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Transition {
    /// The transition's number, which is the same on all members.
    number: u32,
    /// Each step and its progress, by the step's number.
    steps: BTreeMap<u32, (Step, Progress)>,
    /// For each step, the steps that wait for it.
    dependents: BTreeMap<u32, Vec<u32>>,
    /// For each step that can't start yet, the number of steps it still waits for.
    unmet_dependencies: BTreeMap<u32, usize>,
    /// Steps that wait for no other step but haven't started, grouped by the limits that apply to
    /// them.
    ready: BTreeMap<LimitClass, BTreeSet<u32>>,
    /// The numbers of the steps that are running.
    running: BTreeSet<u32>,
    /// Counts of the running steps, to compare with `limits`.
    load: Load,
    /// How many actions may run at once.
    limits: Limits,
    /// Why no new steps are started, if the transition was abandoned.
    abandoned: Option<AbandonReason>,
}

impl Transition {
    /// Prepares a graph for execution. No step has started yet.
    pub(super) fn new(number: u32, graph: Graph, limits: Limits) -> Self {
        let steps = graph.steps.into_iter();
        let steps: BTreeMap<_, _> = steps
            .map(|step| (step.id, (step, Progress::Waiting)))
            .collect();
        let mut transition = Self {
            number,
            dependents: BTreeMap::new(),
            unmet_dependencies: BTreeMap::new(),
            ready: BTreeMap::new(),
            running: BTreeSet::new(),
            load: Load::default(),
            limits,
            abandoned: None,
            steps: BTreeMap::new(),
        };
        for (id, (step, _)) in &steps {
            // The graph may name steps that the planner has left out. Nothing waits for those
            // steps.
            let before = step
                .after
                .iter()
                .filter(|before| steps.contains_key(before));
            let mut count = 0;
            for before in before {
                transition.dependents.entry(*before).or_default().push(*id);
                count += 1;
            }
            if count == 0 {
                let lane = LimitClass::from_step(step);
                transition.ready.entry(lane).or_default().insert(*id);
            } else {
                transition.unmet_dependencies.insert(*id, count);
            }
        }
        transition.steps = steps;
        transition
    }

    /// Number of the transition.
    #[must_use]
    pub fn number(&self) -> u32 {
        self.number
    }

    /// Steps and their progress, ordered by number.
    pub fn steps(&self) -> impl Iterator<Item = (&Step, Progress)> {
        self.steps
            .values()
            .map(|(step, progress)| (step, *progress))
    }

    /// Returns why no new steps are started, if the transition was abandoned.
    #[must_use]
    pub fn abandoned(&self) -> Option<AbandonReason> {
        self.abandoned
    }

    /// Abandons the transition: running steps complete, and no new steps start, except
    /// notifications of completed actions.
    pub(super) fn abandon(&mut self, why: AbandonReason) {
        self.abandoned.get_or_insert(why);
    }

    /// Returns the steps that can start now, and marks them as running.
    pub(super) fn begin(&mut self, now: Instant) -> Vec<Step> {
        let mut begun = Vec::new();
        while let Some((id, lane)) = self.next() {
            if let Some(ids) = self.ready.get_mut(&lane) {
                ids.remove(&id);
            }
            let Some((step, progress)) = self.steps.get_mut(&id) else {
                continue;
            };
            self.load.add(lane);
            *progress = Progress::Running(now);
            self.running.insert(id);
            begun.push(step.clone());
        }
        begun
    }

    /// Returns the first step that the limits allow.
    fn next(&self) -> Option<(u32, LimitClass)> {
        let open = self
            .ready
            .iter()
            .filter(|(lane, _)| self.load.has_capacity(**lane, &self.limits));
        let may_begin =
            |id: &&u32| self.abandoned.is_none() || self.steps[*id].0.is_post_notification();
        open.filter_map(|(lane, ids)| Some((*ids.iter().find(may_begin)?, *lane)))
            .min()
    }

    /// Marks a running step as done or failed, and releases the steps that waited for it. Returns
    /// the step, or `None` if it wasn't running.
    pub(super) fn end(&mut self, id: u32, succeeded: bool) -> Option<&Step> {
        let (step, progress) = self.steps.get_mut(&id)?;
        if !matches!(progress, Progress::Running(_)) {
            return None;
        }
        *progress = if succeeded {
            Progress::Done
        } else {
            Progress::Failed
        };
        self.running.remove(&id);
        self.load.remove(LimitClass::from_step(step));
        let mut freed = Vec::new();
        // The steps after a failed step never become ready.
        if succeeded {
            for dependent in self.dependents.get(&id).into_iter().flatten() {
                if let Some(count) = self.unmet_dependencies.get_mut(dependent) {
                    *count -= 1;
                    if *count == 0 {
                        self.unmet_dependencies.remove(dependent);
                        freed.push(*dependent);
                    }
                }
            }
        }
        for id in freed {
            if let Some((step, _)) = self.steps.get(&id) {
                self.ready
                    .entry(LimitClass::from_step(step))
                    .or_default()
                    .insert(id);
            }
        }
        self.steps.get(&id).map(|(step, _)| step)
    }

    /// Running steps, and when they started.
    pub(super) fn running(&self) -> impl Iterator<Item = (&Step, Instant)> {
        let running = self.running.iter().filter_map(|id| self.steps.get(id));
        running.filter_map(|(step, progress)| match progress {
            Progress::Running(since) => Some((step, *since)),
            _ => None,
        })
    }

    /// Returns true if the transition has any agent action other than a notification.
    pub(super) fn has_real_actions(&self) -> bool {
        let acts = |step: &Step| match &step.work {
            Work::Agent { action, .. } => action.operation != Operation::Notify,
            _ => false,
        };
        self.steps.values().any(|(step, _)| acts(step))
    }

    /// Returns true if no step is running. This means that the transition has ended only if
    /// [`Self::begin`] has just returned no steps.
    pub(super) fn is_over(&self) -> bool {
        self.running.is_empty()
    }
}

/// A class of steps to which the same concurrency limits apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
enum LimitClass {
    /// Steps that neither run an agent nor fence a node. No limit applies to them.
    Unlimited,
    /// Fencing steps, which only count towards `batch-limit`.
    Fence,
    /// Agent actions on one node.
    Agent {
        /// The node on which the agent runs.
        node: NodeId,
        /// True for `migrate_to` and `migrate_from`, which also count towards `migration-limit`.
        migrates: bool,
    },
}

impl LimitClass {
    fn from_step(step: &Step) -> Self {
        match &step.work {
            Work::Agent { node, action, .. } => Self::Agent {
                node: *node,
                migrates: is_migration(action),
            },
            Work::Fence { .. } => Self::Fence,
            _ => Self::Unlimited,
        }
    }
}

/// Counts of the running steps.
#[derive(Clone, Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Load {
    /// Agent actions and fencings on all nodes together.
    all: usize,
    /// Agent actions on each node.
    nodes: BTreeMap<NodeId, usize>,
    /// Migrations on each node.
    migrations: BTreeMap<NodeId, usize>,
}

impl Load {
    fn add(&mut self, lane: LimitClass) {
        self.all += usize::from(lane != LimitClass::Unlimited);
        if let LimitClass::Agent { node, migrates } = lane {
            *self.nodes.entry(node).or_default() += 1;
            *self.migrations.entry(node).or_default() += usize::from(migrates);
        }
    }

    fn remove(&mut self, lane: LimitClass) {
        self.all -= usize::from(lane != LimitClass::Unlimited);
        if let LimitClass::Agent { node, migrates } = lane {
            *self.nodes.entry(node).or_default() -= 1;
            *self.migrations.entry(node).or_default() -= usize::from(migrates);
        }
    }

    /// Returns true if the limits allow another step of this class to start.
    fn has_capacity(&self, lane: LimitClass, limits: &Limits) -> bool {
        let is_below = |count: usize, limit: Option<usize>| limit.is_none_or(|limit| count < limit);
        let (node, migrates) = match lane {
            LimitClass::Unlimited => return true,
            LimitClass::Fence => return is_below(self.all, limits.all),
            LimitClass::Agent { node, migrates } => (node, migrates),
        };
        let of = |counts: &BTreeMap<NodeId, usize>| counts.get(&node).copied().unwrap_or(0);
        is_below(self.all, limits.all)
            && is_below(of(&self.nodes), limits.nodes.get(&node).copied())
            && (!migrates || is_below(of(&self.migrations), limits.migrations))
    }
}

fn is_migration(action: &Action) -> bool {
    matches!(
        action.operation,
        Operation::MigrateTo | Operation::MigrateFrom
    )
}

#[cfg(test)]
mod tests {
    use alloc::vec;
    use core::time::Duration;

    use super::*;
    use crate::resource::{Agent, AttemptId};

    fn graph() -> Graph {
        let step = |id, after: &[u32]| Step {
            id,
            work: Work::Pseudo("x".into()),
            after: after.iter().copied().collect(),
        };
        Graph {
            steps: vec![step(1, &[]), step(2, &[1]), step(3, &[1]), step(4, &[2, 3])],
            recheck: None,
        }
    }

    fn begin(transition: &mut Transition) -> Vec<u32> {
        let begun = transition.begin(Instant::ZERO);
        begun.into_iter().map(|step| step.id).collect()
    }

    #[test]
    fn steps_wait_for_their_predecessors() {
        let mut t = Transition::new(1, graph(), Limits::default());
        assert_eq!(begin(&mut t), [1]);
        assert!(begin(&mut t).is_empty());
        t.end(1, true);
        assert_eq!(begin(&mut t), [2, 3]);
        t.end(2, true);
        assert!(begin(&mut t).is_empty());
        assert_eq!(t.end(4, true), None);
        t.end(3, true);
        assert_eq!(begin(&mut t), [4]);
        assert!(!t.is_over());
        t.end(4, true);
        assert!(t.is_over());
    }

    #[test]
    fn abandoned_transition_completes_running_steps() {
        let mut t = Transition::new(1, graph(), Limits::default());
        begin(&mut t);
        t.end(1, true);
        begin(&mut t);
        t.abandon(AbandonReason::Change);
        t.end(2, true);
        t.end(3, false);
        assert!(begin(&mut t).is_empty());
        assert!(t.is_over());
        assert_eq!(t.abandoned(), Some(AbandonReason::Change));
    }

    #[test]
    fn limits_bound_concurrent_steps() {
        let agent = |id: u32| {
            let action = Action {
                attempt: AttemptId(0),
                resource: alloc::format!("r{id}"),
                agent: Agent::ocf("pacemaker", "Dummy"),
                operation: Operation::Start,
                interval: Duration::ZERO,
                timeout: Duration::ZERO,
                parameters: BTreeMap::new(),
                meta: BTreeMap::new(),
                lease: None,
            };
            Step {
                id,
                work: Work::Agent {
                    node: NodeId(id % 2 + 1),
                    action,
                    expected: 0,
                    digests: BTreeMap::new(),
                },
                after: BTreeSet::new(),
            }
        };
        let transition = |limits| {
            let graph = Graph {
                steps: (1..=8).map(agent).collect(),
                recheck: None,
            };
            Transition::new(1, graph, limits)
        };
        let mut t = transition(Limits {
            all: Some(3),
            ..Limits::default()
        });
        assert_eq!(begin(&mut t), [1, 2, 3]);
        t.end(2, true);
        assert_eq!(begin(&mut t), [4]);
        let mut t = transition(Limits {
            nodes: BTreeMap::from([(NodeId(1), 1), (NodeId(2), 2)]),
            ..Limits::default()
        });
        assert_eq!(begin(&mut t), [1, 2, 3]);
        t.end(2, true);
        assert_eq!(begin(&mut t), [4]);
        assert!(!t.is_over());
    }

    #[test]
    fn abandoned_transition_still_sends_post_notifications() {
        let notify = |kind: &str| Work::Agent {
            node: NodeId(1),
            action: Action {
                attempt: AttemptId(0),
                resource: "db".into(),
                agent: Agent::ocf("pacemaker", "Stateful"),
                operation: Operation::Notify,
                interval: Duration::ZERO,
                timeout: Duration::from_secs(20),
                parameters: BTreeMap::new(),
                meta: [("notify_type".into(), kind.into())].into(),
                lease: None,
            },
            expected: 0,
            digests: BTreeMap::new(),
        };
        let point = |key: &str| Work::Pseudo(key.into());
        let steps = [
            (point("db-clone_promote_0"), &[][..]),
            (point("db-clone_promoted_0"), &[1]),
            (point("db-clone_post_notify_promoted_0"), &[2]),
            (notify("post"), &[3]),
            (notify("pre"), &[1]),
        ];
        let steps = steps.into_iter().zip(1..);
        let steps = steps.map(|((work, after), id)| Step {
            id,
            work,
            after: after.iter().copied().collect(),
        });
        let graph = Graph {
            steps: steps.collect(),
            recheck: None,
        };
        let mut t = Transition::new(1, graph, Limits::default());
        assert_eq!(begin(&mut t), [1]);
        t.abandon(AbandonReason::Change);
        for (done, next) in [(1, 2), (2, 3), (3, 4)] {
            t.end(done, true);
            assert_eq!(begin(&mut t), [next]);
        }
        t.end(4, true);
        assert!(begin(&mut t).is_empty());
        assert!(t.is_over());
    }
}
