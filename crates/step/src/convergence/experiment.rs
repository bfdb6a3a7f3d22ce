//! Runs one [`Trial`]: it starts the cluster, injects the scenario's faults and the profile's
//! stalls through the [`Driver`], and passes the nodes' reports to [`Views`], which computes the
//! results.

use std::collections::BTreeMap;
use std::time::Duration;

use ringwright_totem::NodeId;

use super::views::{Role, Views};
use super::{Driver, LASTING, Measurement, Period, Profile, Scenario, Trial, Waits};
use crate::Rng;
use crate::script::{Link, ScriptCommand, Store};

/// The time within which all nodes of a cold start begin.
const START_SPREAD: Duration = Duration::from_millis(100);
/// The fault comes at a random point of this time, so that it isn't in step with any protocol's
/// timers.
const FAULT_SPREAD: Duration = Duration::from_secs(5);
/// The least time for which a cut goes on after the others have noticed it, so that the isolated
/// node notices too.
const CUT_MIN: Duration = Duration::from_secs(10);
/// How long a cluster is still observed after its views agree. Quorum is reported shortly after a
/// new ring, and the next restart of a rolling restart also waits this long.
const SETTLE_TIME: Duration = Duration::from_secs(2);
/// The most nodes that a rolling restart restarts. Further restarts cost time and show nothing new.
const RESTARTS_MAX: usize = 16;
/// The time between two changes of a flapping link, and between two pauses.
const FAULT_INTERVAL: Duration = Duration::from_secs(20);
/// A protocol has noticed that a link has failed or returned after this many of its
/// [intervals](Waits::reconnect).
const LINK_CHANGE_INTERVALS: u32 = 3;

/// Something that is planned for a later time.
#[derive(Debug)]
enum PlannedAction {
    /// These commands are applied.
    Commands(Vec<ScriptCommand>),
    /// This host stalls for this long.
    Stall(NodeId, Duration),
    /// This host runs again.
    Resume(NodeId),
}

/// A cluster during a trial.
struct Experiment<'a> {
    /// The cluster.
    driver: &'a mut dyn Driver,
    /// All nodes, ascending.
    all: Vec<NodeId>,
    /// All nodes in the order in which the scenario picks its victims.
    victims: Vec<NodeId>,
    /// The network.
    profile: Profile,
    /// How long the trial waits for the protocol.
    waits: Waits,
    /// What the nodes have reported.
    views: Views,
    /// The planned actions, by the time at which they are due.
    agenda: BTreeMap<Duration, Vec<PlannedAction>>,
    /// The time and the length of the profile's next stall.
    next_stall: Option<(Duration, Duration)>,
    /// Draws the scenario's times.
    rng: Rng,
    /// Draws the profile's stalls. It is separate, so that the faults don't depend on how many
    /// stalls came before.
    stall_rng: Rng,
    /// The bytes that had been sent when the current period began.
    bytes_before: u64,
}

/// Runs a trial on a cluster in which no node has started yet.
pub(super) fn run(trial: &Trial, driver: &mut dyn Driver, waits: Waits) -> Measurement {
    let mut experiment = Experiment::new(trial, driver, waits);
    let mut measurement = Measurement {
        victim: experiment.victims[0].0,
        ..Measurement::default()
    };
    if trial.scenario == Scenario::ColdStart
        || experiment.prepare(trial, &mut measurement.idle).is_some()
    {
        experiment.begin_period();
        measurement.seconds = experiment
            .apply_scenario(trial.scenario)
            .map(|it| it.as_secs_f64());
        measurement.fault = experiment.period();
        if trial.scenario == Scenario::Cut {
            let time = experiment.views.time_to_give_up(experiment.victims[0]);
            measurement.cut_off_seconds = time.map(|it| it.as_secs_f64());
        }
    }
    measurement
}

/// Stalls one host of a new cluster instead of applying the trial's scenario. Returns true if no
/// node is excluded.
pub(super) fn survives_stall(
    trial: &Trial,
    driver: &mut dyn Driver,
    waits: Waits,
    length: Duration,
) -> bool {
    let mut experiment = Experiment::new(trial, driver, waits);
    if experiment.prepare(trial, &mut Period::default()).is_none() {
        return false;
    }
    // Long timers have periods beyond `FAULT_SPREAD`.
    let wait = experiment.rng.duration(waits.reconnect);
    experiment.pass(wait);
    experiment.carry_out(PlannedAction::Stall(experiment.victims[0], length));
    experiment.pass(length + waits.reconnect * LINK_CHANGE_INTERVALS);
    experiment.until_agreed().is_some() && experiment.period().exclusions == 0
}

/// Returns the order of a trial's victims, the generator of its stalls, and the generator of its
/// times.
fn draw(trial: &Trial, all: &[NodeId]) -> (Vec<NodeId>, Rng, Rng) {
    let (mut rng, mut victims) = (Rng::new(trial.seed ^ 0xC0_4E26), all.to_vec());
    victims.sort_by_cached_key(|_| rng.bits());
    (victims, Rng::new(rng.bits()), rng)
}

/// Returns the lengths of the stalls that begin in a trial's idle period, without running the
/// trial.
pub(super) fn idle_stalls(trial: &Trial, nodes: u32) -> Vec<Duration> {
    let all: Vec<_> = (1..=nodes).map(NodeId).collect();
    let (_, mut rng, _) = draw(trial, &all);
    let mut left = Duration::from_secs(trial.idle_seconds.into());
    std::iter::from_fn(|| {
        let (wait, length) = trial.profile.next_stall(all.len(), &mut rng)?;
        left = left.checked_sub(wait)?;
        // A run draws the stalling host here.
        rng.pick(&all);
        Some(length)
    })
    .collect()
}

impl<'a> Experiment<'a> {
    fn new(trial: &Trial, driver: &'a mut dyn Driver, waits: Waits) -> Self {
        let all = driver.nodes();
        let (victims, stall_rng, rng) = draw(trial, &all);
        let mut experiment = Experiment {
            driver,
            views: Views::new(&all),
            all,
            victims,
            profile: trial.profile,
            waits,
            agenda: BTreeMap::new(),
            next_stall: None,
            stall_rng,
            rng,
            bytes_before: 0,
        };
        // Only a cold start measures how a cluster forms under loss. In the other scenarios, a
        // failure to form would hide their result.
        experiment.set_all_links((trial.scenario != Scenario::ColdStart).then_some(0));
        experiment
    }

    /// Starts the cluster, warms it up, and measures its `idle` period. Returns `None` if the views
    /// don't converge.
    fn prepare(&mut self, trial: &Trial, idle: &mut Period) -> Option<()> {
        let (victim, others) = (self.victims[0], self.victims[1..].to_vec());
        let is_join = trial.scenario == Scenario::Join;
        self.start(&if is_join {
            others.clone()
        } else {
            self.all.clone()
        });
        self.until_agreed()?;
        // `Views` only tracks exclusions within a period, so one begins here to catch the
        // exclusions during the warm-up.
        self.begin_period();
        if self.profile.loss_permille > 0 {
            self.set_all_links(None);
        }
        self.pass(self.waits.warm_up);
        // The stalls begin here, so that all protocols get the same ones however long they took to
        // warm up.
        self.plan_stall();
        self.begin_period();
        self.pass(Duration::from_secs(trial.idle_seconds.into()));
        *idle = self.period();
        let wait = self.rng.duration(FAULT_SPREAD);
        self.pass(wait);
        self.until_settled()?;
        if trial.scenario == Scenario::Heal {
            self.isolate(&[victim]);
            self.until_agreed()?;
            let wait = CUT_MIN + self.rng.duration(self.waits.reconnect);
            self.pass(wait);
            self.until_settled()?;
        }
        Some(())
    }

    /// Applies a scenario, and returns its [time](Measurement::seconds).
    fn apply_scenario(&mut self, scenario: Scenario) -> Option<Duration> {
        let (from, all, victim) = (self.driver.now(), self.all.clone(), self.victims[0]);
        match scenario {
            Scenario::ColdStart => self.start(&all),
            Scenario::Join => self.start(&[victim]),
            Scenario::Leave => self.end(ScriptCommand::Leave(victim), Role::Leaving),
            Scenario::Kill => self.end(ScriptCommand::Crash(victim), Role::Gone),
            Scenario::Hang => self.end(ScriptCommand::Pause(victim), Role::Gone),
            Scenario::PowerFailure => self.switch_off(&[victim]),
            Scenario::LinkFailure if self.driver.preferred_link().is_some() => {
                return self.fail_link(victim);
            }
            Scenario::Cut | Scenario::LinkFailure => self.isolate(&[victim]),
            Scenario::Heal => {
                self.set_role(&[victim], Role::Healthy);
                self.apply(&self.both_ways(&[victim], &all, None));
            }
            Scenario::RollingRestart => return self.restart_in_turn(),
            Scenario::Crashes => {
                let lost = self.victims[..(all.len() / 4).max(2)].to_vec();
                self.switch_off(&lost);
            }
            _ => {
                self.begin_lasting(scenario);
                self.pass(LASTING);
                return Some(self.views.time_without_agreement(from, from + LASTING));
            }
        }
        let agreed = self.until_agreed()?;
        self.pass(SETTLE_TIME);
        let until = self.driver.now() + self.waits.quorum;
        while (self.views.lacks_quorum() || self.views.is_quorum_pending()) && self.step(until) {}
        // Gossip has no quorum to wait for, but the view of the node that is cut off still shrinks.
        let until = agreed + self.waits.reconnect * LINK_CHANGE_INTERVALS;
        while scenario == Scenario::Cut && self.views.is_gossip_outdated(victim) && self.step(until)
        {
        }
        Some(agreed.saturating_sub(from))
    }

    /// Injects a lasting fault, or plans its steps.
    fn begin_lasting(&mut self, scenario: Scenario) {
        let (now, all, victims) = (self.driver.now(), self.all.clone(), self.victims.clone());
        match scenario {
            Scenario::FlappingLink => {
                self.set_role(&victims[..1], Role::Sick);
                for beat in 0..6 {
                    let loss = (beat % 2 == 0).then_some(1000);
                    let commands = self.links(&all, &victims[..1], loss);
                    self.plan(
                        now + FAULT_INTERVAL * beat,
                        PlannedAction::Commands(commands),
                    );
                }
            }
            Scenario::LossyNode => {
                self.set_role(&victims[..1], Role::Sick);
                self.apply(&self.links(&victims[..1], &all, Some(800)));
            }
            Scenario::Star => self.apply(&self.links(&victims[1..], &victims[1..], Some(1000))),
            Scenario::IsolatedAndStar => {
                self.isolate(&victims[..1]);
                self.apply(&self.links(&victims[2..], &victims[2..], Some(1000)));
            }
            Scenario::Chained => self.apply(&self.links(&victims[..2], &victims[..2], Some(1000))),
            Scenario::Pauses => {
                let mut lengths = [250, 500, 1000, 2000, 4000, 8000];
                lengths.sort_by_cached_key(|_| self.rng.bits());
                for (beat, length) in (0..).zip(lengths) {
                    let node = *self.rng.pick(&all);
                    let stall = PlannedAction::Stall(node, Duration::from_millis(length));
                    self.plan(now + FAULT_INTERVAL * beat, stall);
                }
            }
            _ => unreachable!("{scenario} is no lasting fault"),
        }
    }

    /// Restarts one node after another, and returns the mean time until all agreed again.
    fn restart_in_turn(&mut self) -> Option<Duration> {
        let (mut total, mut count) = (Duration::ZERO, 0);
        for node in self.victims.clone().into_iter().take(RESTARTS_MAX) {
            self.until_settled()?;
            let from = self.driver.now();
            self.end(ScriptCommand::Restart(node), Role::Restarting);
            total += self.until_agreed()?.saturating_sub(from);
            count += 1;
            self.pass(SETTLE_TIME);
            self.set_role(&[node], Role::Healthy);
        }
        Some(total / count)
    }

    /// Starts a single node at once, or several within [`START_SPREAD`].
    fn start(&mut self, nodes: &[NodeId]) {
        self.set_role(nodes, Role::Healthy);
        let now = self.driver.now();
        let spread = if nodes.len() == 1 {
            Duration::ZERO
        } else {
            START_SPREAD
        };
        for &node in nodes {
            let (at, store) = (now + self.rng.duration(spread), Store::Kept);
            self.plan(
                at,
                PlannedAction::Commands(vec![ScriptCommand::Start { node, store }]),
            );
        }
    }

    /// Applies a command that ends a node's process.
    fn end(&mut self, command: ScriptCommand, role: Role) {
        let node = command.node().expect("the command names a node");
        self.set_role(&[node], role);
        self.views.forget(node, self.driver.now());
        self.apply(&[command]);
    }

    /// Cuts all links to and from these nodes, and expects the others to drop them.
    fn isolate(&mut self, nodes: &[NodeId]) {
        self.set_role(nodes, Role::Gone);
        self.apply(&self.both_ways(nodes, &self.all, Some(1000)));
    }

    /// Takes the power from these machines. They stand still for good, because a killed process
    /// would still close its connections.
    fn switch_off(&mut self, nodes: &[NodeId]) {
        self.isolate(nodes);
        for &node in nodes {
            self.end(ScriptCommand::Stall(node), Role::Gone);
        }
    }

    /// Cuts one of a node's links, and returns the total time without a working ring of all nodes.
    fn fail_link(&mut self, node: NodeId) -> Option<Duration> {
        let (begin, mut commands) = (
            self.driver.now(),
            self.both_ways(&[node], &self.all, Some(1000)),
        );
        for command in &mut commands {
            if let ScriptCommand::Link { link, .. } = command {
                link.only = self.driver.preferred_link();
            }
        }
        self.apply(&commands);
        self.pass(self.waits.reconnect * LINK_CHANGE_INTERVALS);
        self.until_agreed()?;
        Some(self.views.time_without_agreement(begin, self.driver.now()))
    }

    /// Gives all links this loss per thousand, or else the profile's.
    fn set_all_links(&mut self, loss: Option<u32>) {
        self.apply(&self.links(&self.all, &self.all, loss));
    }

    /// Returns the commands that set the links between two sets of nodes in both directions; see
    /// [`Self::links`].
    fn both_ways(&self, one: &[NodeId], other: &[NodeId], loss: Option<u32>) -> Vec<ScriptCommand> {
        [self.links(one, other, loss), self.links(other, one, loss)].concat()
    }

    /// Returns the commands that give these links the profile's latency, and this loss per thousand
    /// or else the profile's.
    fn links(&self, from: &[NodeId], to: &[NodeId], loss: Option<u32>) -> Vec<ScriptCommand> {
        let position = |node: &NodeId| self.all.binary_search(node).expect("a known node");
        let mut commands = Vec::new();
        for sender in from {
            for receiver in to.iter().filter(|receiver| *receiver != sender) {
                let usual = self
                    .profile
                    .link(position(sender), position(receiver), self.all.len());
                let link = match loss {
                    None => usual,
                    Some(1000) => Link::cut(),
                    Some(loss) => Link { loss, ..usual },
                };
                let (from, to) = (vec![*sender], vec![*receiver]);
                commands.push(ScriptCommand::Link { from, to, link });
            }
        }
        commands
    }

    fn apply(&mut self, commands: &[ScriptCommand]) {
        self.driver.apply(commands);
    }

    fn set_role(&mut self, nodes: &[NodeId], role: Role) {
        self.views.set_role(nodes, role, self.driver.now());
    }

    fn plan(&mut self, at: Duration, planned: PlannedAction) {
        self.agenda.entry(at).or_default().push(planned);
    }

    /// Draws the profile's next stall.
    fn plan_stall(&mut self) {
        let drawn = self.profile.next_stall(self.all.len(), &mut self.stall_rng);
        self.next_stall = drawn.map(|(wait, length)| (self.driver.now() + wait, length));
    }

    /// Performs a planned action that is due.
    fn carry_out(&mut self, planned: PlannedAction) {
        let now = self.driver.now();
        match planned {
            PlannedAction::Commands(commands) => self.apply(&commands),
            PlannedAction::Stall(node, length) if self.views.can_stall(node) => {
                self.views.set_stalled(node, true, now);
                self.apply(&[if self.profile.pauses_process {
                    ScriptCommand::Pause(node)
                } else {
                    ScriptCommand::Stall(node)
                }]);
                self.plan(now + length, PlannedAction::Resume(node));
            }
            // The scenario has already done something else to this node.
            PlannedAction::Stall(..) => {}
            PlannedAction::Resume(node) => {
                self.views.set_stalled(node, false, now);
                self.apply(&[ScriptCommand::Resume(node)]);
            }
        }
    }

    /// Handles the next report or planned action. Returns false if there is none before `until`.
    fn step(&mut self, until: Duration) -> bool {
        let planned = self.agenda.keys().next().copied();
        let stall = self.next_stall.map(|(at, _)| at);
        let next = planned
            .into_iter()
            .chain(stall)
            .min()
            .filter(|at| *at <= until);
        if let Some(report) = self.driver.next_report(next.unwrap_or(until)) {
            self.views.record(report);
        } else if next.is_none() {
            return false;
        } else if let Some((_, length)) = self.next_stall.filter(|_| next == stall) {
            let node = *self.stall_rng.pick(&self.all);
            self.carry_out(PlannedAction::Stall(node, length));
            self.plan_stall();
        } else if let Some((_, due)) = self.agenda.pop_first() {
            for planned in due {
                self.carry_out(planned);
            }
        }
        true
    }

    fn pass(&mut self, time: Duration) {
        let until = self.driver.now() + time;
        while self.step(until) {}
    }

    /// Waits until the healthy nodes agree, and returns the time at which they did.
    fn until_agreed(&mut self) -> Option<Duration> {
        let until = self.driver.now() + self.waits.limit;
        while self.views.agreed_since().is_none() && self.step(until) {}
        self.views.agreed_since()
    }

    /// Waits until the healthy nodes agree and no host is stalled.
    fn until_settled(&mut self) -> Option<()> {
        let until = self.driver.now() + self.waits.limit;
        while self.views.agreed_since().is_none() || self.views.has_stall() {
            self.step(until).then_some(())?;
        }
        Some(())
    }

    fn begin_period(&mut self) {
        self.bytes_before = self.driver.bytes_sent();
        self.views.begin_period(self.driver.now());
    }

    fn period(&self) -> Period {
        let bytes = self.driver.bytes_sent() - self.bytes_before;
        self.views.period(self.driver.now(), bytes)
    }
}
