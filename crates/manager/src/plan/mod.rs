//! Makes a plan: runs the scheduler on the shared state, and translates its result into the steps
//! of a [`Graph`].
//!
//! No other module reads the scheduler's steps. The submodules carry the plan out: `transition`
//! begins and ends transitions, `gate` holds starts back until they are safe, and `resources`
//! handles the results of this node's actions.

pub(crate) mod changes;
pub(crate) mod gate;
pub(crate) mod leaving;
pub(crate) mod resources;
pub(crate) mod state;
pub(crate) mod transition;
pub(crate) mod unfinished;
pub(crate) mod warnings;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::cell::LazyCell;
use core::time::Duration;

use ringwright_scheduler::cib::primitive::base_id;
use ringwright_scheduler::cib::{Attrs, Cib, Text};
use ringwright_scheduler::{self as placement, Dates, MetaAttributes, Options, place};

use self::unfinished::is_busy;
use super::PlanInput;
use super::fencing::{self, NotFencedReason};
use super::graph::{Graph, Step, Work};
use crate::NodeId;
use crate::config::options;
use crate::input::cib::{SOURCE_MARKER, placement_input};
use crate::input::unplugged;
use crate::resource::{Action, Agent, AttemptId, FenceOperation, Operation};
use crate::shared::history::DIGEST;
use crate::shared::status::Presence;
use crate::support::refusals;

/// The result of planning.
#[derive(Debug, Default)]
pub(crate) struct PlanResult {
    /// The steps from the current state to the desired state.
    pub(crate) graph: Graph,
    /// The nodes that the scheduler wants to fence but that aren't fenced, with the reason.
    pub(crate) spared: BTreeMap<NodeId, NotFencedReason>,
    /// Messages about steps that the scheduler asks for and that no member can carry out.
    pub(crate) errors: BTreeSet<String>,
}

/// Makes a plan. It depends only on its input, so all members make the same plan.
///
/// # Errors
///
/// Returns the scheduler's message if the scheduler rejects the configuration.
pub(crate) fn plan(situation: &PlanInput<'_>) -> Result<PlanResult, String> {
    let shared = situation.shared;
    let whole = shared.cib(situation.quorate, Some(situation.dc));
    let unrunnable = refusals::unrunnable(&shared.config);
    let mut cib = placement_input(shared, whole, situation.ring_members, &unrunnable);
    ban_unfit_members(situation, &mut cib);
    let asked = Options {
        now: i64::try_from(shared.now).ok(),
        instructions: true,
        ..Options::default()
    };
    let mut placed = place(&cib, &asked).map_err(|refused| refused.to_string())?;
    if let Some(other) = unplugged::place_with_bans(shared, &cib, &placed, &asked) {
        (cib, placed) = other;
    }
    stop_deleted_sources_first(situation, &mut placed.graph.steps);
    let mut planner = Planner {
        situation,
        names: names(situation, &cib),
        cib: &cib,
        unrunnable,
        planned: PlanResult::default(),
        fences_online_node: false,
    };
    let mut left_out = BTreeSet::new();
    let mut done = BTreeSet::new();
    // Steps that depend on each other in a cycle would wait for ever. So a step only waits for
    // steps that come earlier in the scheduler's order.
    for place in placed.graph.sequence() {
        let number = |place: usize| u32::try_from(place + 1).unwrap_or(u32::MAX);
        let (id, step) = (number(place), &placed.graph.steps[place]);
        let before = step.waits_for.iter().map(|before| number(*before));
        let mut after: BTreeSet<u32> = before.filter(|before| done.contains(before)).collect();
        done.insert(id);
        // Fencings run one after another, but none depends on the success of another.
        if step.fence.is_some() {
            after.retain(|before| !left_out.contains(before));
        }
        let blocked = after.iter().any(|before| left_out.contains(before));
        match planner.translate_step(step) {
            Verdict::Do(work) if !blocked && !is_busy(situation.busy, &work) => {
                planner.planned.graph.steps.push(Step { id, work, after });
            }
            Verdict::Skip => {}
            _ => {
                left_out.insert(id);
            }
        }
    }
    let mut made = planner.planned;
    made.graph.steps.sort_by_key(|step| step.id);
    made.graph.recheck = Some(next_recheck(situation));
    Ok(made)
}

/// Makes the stops of a node's addresses wait for the stop of a deleted `IPsrcaddr` there, whose
/// constraints were deleted with it. If a source address went first, the kernel would remove the
/// host's routes.
fn stop_deleted_sources_first(situation: &PlanInput<'_>, steps: &mut [placement::Step]) {
    let is_stop_of = |step: &placement::Step, kind: &str| {
        step.task == "stop"
            && step
                .agent
                .as_ref()
                .is_some_and(|(_, _, agent)| &**agent == kind)
    };
    let is_deleted = |id: &str| situation.shared.config.agent_of(base_id(id)).is_none();
    let sources: Vec<_> = steps
        .iter()
        .enumerate()
        .filter(|(_, step)| {
            is_stop_of(step, "IPsrcaddr") && step.resource.as_deref().is_some_and(is_deleted)
        })
        .map(|(place, step)| (place, step.node.clone()))
        .collect();
    for (place, node) in sources {
        for step in steps
            .iter_mut()
            .filter(|step| step.node == node && is_stop_of(step, "IPaddr2"))
        {
            step.waits_for.push(place);
        }
    }
}

/// Returns all nodes by name, including those that are only configured.
fn names(situation: &PlanInput<'_>, cib: &Cib) -> BTreeMap<String, NodeId> {
    let configured = cib.nodes.iter().filter_map(|node| {
        let id = node.attrs.id().parse().ok()?;
        Some((node.attrs.get("uname")?.to_string(), NodeId(id)))
    });
    let seen = situation.shared.nodes.iter();
    let seen = seen.map(|(id, status)| (status.name.clone(), *id));
    configured.chain(seen).collect()
}

/// Puts members with an older protocol version or a duplicate name into standby, so that they get
/// no resources.
fn ban_unfit_members(situation: &PlanInput<'_>, cib: &mut Cib) {
    let (_, newest) = situation.features;
    for (id, status) in &situation.shared.nodes {
        let may_run = status.feature >= newest && !status.has_duplicate_name();
        if status.presence != Presence::Member || may_run {
            continue;
        }
        let id = id.to_string();
        for node in cib.nodes.iter_mut().filter(|node| node.attrs.id() == id) {
            let mut set = placement::cib::NvSet::default();
            set.attrs.set("id", &format!("ringwright-outdated-{id}"));
            let mut pair = Attrs::default();
            pair.set("id", &format!("ringwright-outdated-{id}-standby"));
            pair.set("name", "standby");
            pair.set("value", "on");
            set.pairs.push(pair);
            node.attributes.insert(0, set);
        }
    }
}

/// What the planner does with one of the scheduler's steps.
#[expect(
    clippy::large_enum_variant,
    reason = "only one exists at a time, and most hold work"
)]
enum Verdict {
    /// The step becomes a step of the graph, with this work.
    Do(Work),
    /// There is nothing to do, and the steps that wait for this step may go ahead.
    Skip,
    /// The step isn't carried out, and neither are the steps that wait for it.
    LeaveOut,
}

/// Translates the scheduler's steps into the manager's steps.
struct Planner<'a> {
    situation: &'a PlanInput<'a>,
    /// The id of each node, by its name.
    names: BTreeMap<String, NodeId>,
    /// The CIB that the scheduler was given.
    cib: &'a Cib,
    /// Resources that can't be run and are left as they are.
    unrunnable: BTreeMap<String, String>,
    planned: PlanResult,
    /// True if the plan already fences an online node.
    fences_online_node: bool,
}

impl Planner<'_> {
    fn translate_step(&mut self, step: &placement::Step) -> Verdict {
        let node = step
            .node
            .as_deref()
            .and_then(|name| self.names.get(name))
            .copied();
        if let (Some(how), false) = (&step.fence, step.pseudo) {
            let name = step.node.as_deref().unwrap_or("");
            return self.translate_fencing(node, name, how);
        }
        let resource = || {
            let history = step.history.as_ref().or(step.resource.as_ref());
            history.map(ToString::to_string).unwrap_or_default()
        };
        let Some(node) = node.filter(|_| !step.pseudo) else {
            return Verdict::Do(Work::Pseudo(step.key.clone()));
        };
        let work = match step.task.as_str() {
            "cancel" => {
                let order = step.instructions.as_ref();
                let operation = order
                    .and_then(|order| order.cancels.as_deref())
                    .unwrap_or("monitor");
                Work::Cancel {
                    node,
                    resource: resource(),
                    key: format!("{operation}_{}", step.interval_ms),
                }
            }
            "clear_failcount" => Work::ClearFailCount {
                node,
                resource: resource(),
            },
            "delete" => Work::DeleteHistory {
                node,
                resource: resource(),
            },
            // A node that is shutting down leaves by itself once it holds nothing.
            "do_shutdown" => Work::Pseudo(step.key.clone()),
            _ if self.unrunnable.contains_key(base_id(&resource())) => return Verdict::Skip,
            task => match (&step.agent, &step.instructions) {
                (Some(agent), Some(order)) => {
                    let work = agent_work(step, node, &resource(), task, agent, order);
                    let kept = (task == "start")
                        .then(|| self.situation.shared.why_kept_elsewhere(&resource()));
                    match kept.flatten().map_or(work, Err) {
                        Ok(work) => self.with_stop_timeout(work),
                        Err(why) => {
                            self.planned.errors.insert(why);
                            return Verdict::LeaveOut;
                        }
                    }
                }
                _ => Work::Pseudo(step.key.clone()),
            },
        };
        Verdict::Do(work)
    }

    /// Raises the timeout of a deleted resource's stop: the configured one was deleted with the
    /// resource.
    fn with_stop_timeout(&self, mut work: Work) -> Work {
        if let Work::Agent { action, .. } = &mut work
            && action.operation == Operation::Stop
            && self
                .situation
                .shared
                .config
                .agent_of(&action.resource)
                .is_none()
        {
            action.timeout = action.timeout.max(DELETED_STOP_TIMEOUT);
        }
        work
    }

    /// Translates a step that fences the node called `name`, unless the final check refuses it.
    /// `how` is the scheduler's word for the operation.
    fn translate_fencing(&mut self, target: Option<NodeId>, name: &str, how: &str) -> Verdict {
        let operation = match how {
            "off" => FenceOperation::Off,
            "on" => FenceOperation::On,
            _ => FenceOperation::Reboot,
        };
        let Some(target) = target else {
            let why = format!("{name} cannot be fenced: its id is not a node id");
            self.planned.errors.insert(why);
            return Verdict::LeaveOut;
        };
        let failed = self.situation.shared.unfenced.get(&target);
        let judged = fencing::check_target(self.situation, target, self.fences_online_node)
            .and_then(|()| {
                let waits = failed.is_some_and(|failed| failed.is_backing_off);
                if waits {
                    Err(NotFencedReason::RetryPending)
                } else {
                    Ok(())
                }
            });
        if let Err(spared) = judged {
            self.planned.spared.insert(target, spared);
            return Verdict::LeaveOut;
        }
        self.fences_online_node |= self.situation.ring_members.contains(&target);
        Verdict::Do(Work::Fence {
            target,
            operation,
            plan: fencing::plan(self.situation, self.cib, target, name),
        })
    }
}

/// Timeout of an operation with `timeout=0`, which means no limit in Pacemaker.
const UNLIMITED_TIMEOUT: Duration = Duration::from_hours(1);

/// Minimum timeout of a deleted resource's stop.
const DELETED_STOP_TIMEOUT: Duration = Duration::from_mins(5);

/// An agent's class, provider and type.
type AgentName = (Text, Option<Text>, Text);

/// Builds the work for a step that runs an agent. Returns a message if the agent or the operation
/// is unknown.
fn agent_work(
    step: &placement::Step,
    node: NodeId,
    resource: &str,
    task: &str,
    (class, provider, kind): &AgentName,
    order: &placement::Instructions,
) -> Result<Work, String> {
    let name = match provider {
        Some(provider) => format!("{class}:{provider}:{kind}"),
        None => format!("{class}:{kind}"),
    };
    let agent: Agent = name.parse().map_err(|e| format!("{resource}: {e}"))?;
    let operation: Operation = task.parse().map_err(|e| format!("{resource}: {e}"))?;
    let owned = |map: &BTreeMap<Text, Text>| {
        map.iter()
            .map(|(k, v)| (k.to_string(), v.to_string()))
            .collect()
    };
    let mut digests = BTreeMap::from([(DIGEST.to_string(), order.digest.to_string())]);
    if let Some(peer) = &step.peer {
        let own = order
            .meta
            .get("on_node")
            .map(ToString::to_string)
            .unwrap_or_default();
        let (source, target) = match operation {
            Operation::MigrateTo => (own, peer.to_string()),
            _ => (peer.to_string(), own),
        };
        digests.insert("migrate_source".to_string(), source);
        digests.insert("migrate_target".to_string(), target);
    }
    let mut parameters: BTreeMap<String, String> = owned(&order.parameters);
    parameters.remove(SOURCE_MARKER);
    let timeout = match order.timeout_ms {
        0 => UNLIMITED_TIMEOUT,
        timeout => Duration::from_millis(timeout.into()),
    };
    // A fence device may set its own timeout for its start and its monitor.
    let own = parameters.get("pcmk_monitor_timeout");
    let own = own
        .filter(|_| agent.is_device())
        .and_then(|text| options::duration(text));
    let mut meta: BTreeMap<String, String> = owned(&order.meta);
    for name in ["migrate_source", "migrate_target"] {
        if let Some(value) = digests.get(name) {
            meta.insert(name.to_string(), value.clone());
        }
    }
    Ok(Work::Agent {
        node,
        action: Action {
            attempt: AttemptId(0),
            resource: resource.to_string(),
            agent,
            operation,
            interval: Duration::from_millis(step.interval_ms.into()),
            timeout: own.unwrap_or(timeout),
            parameters,
            meta,
            lease: None,
        },
        expected: u8::try_from(step.expects).unwrap_or(0),
        digests,
    })
}

/// Returns when time alone may change the plan, in seconds since 1970: when a failure expires, a
/// date in a rule passes, or `cluster-recheck-interval` ends.
fn next_recheck(situation: &PlanInput<'_>) -> u64 {
    let shared = situation.shared;
    let interval = shared.config.setting("cluster-recheck-interval").period();
    let latest = shared.now + interval.as_secs().max(1);
    let now = i64::try_from(shared.now).unwrap_or(i64::MAX);
    // Most plans find no failure, and then need no meta-attributes.
    let meta = LazyCell::new(|| MetaAttributes::new(shared.config.document(), Dates::At(now)));
    let failures = shared.nodes.values().flat_map(|node| &node.attributes);
    let expiries = failures.filter_map(|(name, at)| {
        let (resource, _) = name.strip_prefix("last-failure-")?.split_once('#')?;
        let timeout = options::duration(meta.get(resource, "failure-timeout")?);
        let timeout = timeout.filter(|timeout| timeout.as_secs() > 0)?.as_secs();
        // Plan one second later, when the failure has certainly expired.
        Some(at.parse::<u64>().ok()?.saturating_add(timeout + 1))
    });
    let date = placement::next_date(shared.config.document(), now);
    let date = date.and_then(|at| u64::try_from(at).ok());
    expiries
        .filter(|at| *at > shared.now)
        .chain(date)
        .min()
        .unwrap_or(latest)
        .min(latest)
}
