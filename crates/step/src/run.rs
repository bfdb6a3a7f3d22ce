//! Runs a generated [`Plan`] of faults on an engine, waits for the cluster to recover, and checks
//! the history.
//!
//! The random tests and the `replay` program call [`seed`]. A failure includes the command line
//! that reproduces it.

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use ringwright_faults::panic_text;
use ringwright_totem::Instant;

use crate::check::{self, Violation};
use crate::digest::Digest;
use crate::history::{History, Record, RecordKind};
use crate::schedule::{Plan, Schedule, Service};
use crate::script::Script;
use crate::step::Step;
use crate::world::World;

/// The virtual time between two checks of whether the cluster has settled.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The maximum number of engine steps in a run of up to eight nodes, which is several times what
/// any seed needs. For larger clusters the limit grows with the cube of their size, because they
/// have more paths and longer timeouts.
const STEPS_MAX: u64 = 3_000_000;

/// The time that a new cluster runs before the first fault, in which its members measure their
/// paths and disks.
const WARM_UP: Duration = Duration::from_secs(5);

/// A run without a violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PassedRun {
    /// The digest of everything that happened.
    pub digest: Digest,
    /// Time from the last fault until all nodes are in one ring with the right quorum verdict.
    pub together_after: Duration,
    /// `together_after` expressed in membership rounds (token timeout plus consensus timeout); see
    /// [`rounds`].
    pub rounds: u32,
    /// Time from the last fault until all nodes are in one ring and everything is delivered.
    pub settled_after: Duration,
    /// The number of events recorded for nodes.
    pub records: usize,
}

/// A run that violated a property, or panicked.
#[derive(Clone, Debug)]
pub struct FailedRun {
    /// A description of the failure.
    pub details: String,
    /// The command that replays it.
    pub replay: String,
}

impl fmt::Display for FailedRun {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "FAILED {}\nreplay: {}", self.details, self.replay)
    }
}

/// Returns the command that replays a seed.
pub fn replay_line<W: World>(schedule: Schedule, seed: u64, nodes: Option<u32>) -> String {
    let options = [
        nodes.map(|nodes| format!(" --nodes {nodes}")),
        (schedule != Schedule::Random).then(|| format!(" --schedule {schedule}")),
        (W::NAME != Step::NAME).then(|| format!(" --engine {}", W::NAME)),
    ];
    let options: String = options.into_iter().flatten().collect();
    format!("cargo run --release -p ringwright-sims --bin replay -- --seed {seed:#x}{options}")
}

/// Returns the time limit for a cluster to settle once the faults are over.
///
/// Missing nodes have to be declared failed by consensus and merged again, and pending messages
/// have to be sent. On a slow network that takes several gather phases: eight times both timeouts,
/// plus a margin.
#[must_use]
pub fn time_limit(plan: &Plan) -> Duration {
    let timing = &plan.settings.timing;
    8 * (timing.token() + timing.consensus()) + Duration::from_secs(10)
}

/// The maximum number of membership [`rounds`] after the last fault of a random schedule until all
/// nodes are in one ring. One round is usually enough, but partitions whose JOIN messages cross on
/// a slow network may need more.
pub const ROUNDS_MAX: u32 = 3;

/// Returns the number of rounds of the protocol's own timers, including partial ones, by which
/// `time` exceeds 2 s.
///
/// A round is the token timeout, after which a token or a commit token counts as lost, plus the
/// consensus timeout, after which silent nodes are declared failed.
#[must_use]
pub fn rounds(plan: &Plan, time: Duration) -> u32 {
    let timing = &plan.settings.timing;
    let round = timing.token() + timing.consensus();
    let beyond = time.saturating_sub(Duration::from_secs(2));
    u32::try_from(beyond.as_nanos().div_ceil(round.as_nanos())).unwrap_or(u32::MAX)
}

/// Draws a plan from `seed`, runs it on an engine and checks it.
pub fn seed<W: World>(
    schedule: Schedule,
    seed: u64,
    nodes: Option<u32>,
) -> Result<PassedRun, FailedRun> {
    let plan = schedule.draw(seed, nodes);
    let run = || run(&mut W::new(&plan.settings), &plan);
    let mut details = match catch_unwind(AssertUnwindSafe(run)) {
        Ok(Ok(passed)) => return Ok(passed),
        Ok(Err(violation)) => violation.to_string(),
        Err(panic) => format!("panic: {}", panic_text(panic.as_ref())),
    };
    details.extend(plan.service.map(|it| format!("\nworld: {}", it.world)));
    let replay = replay_line::<W>(schedule, seed, nodes);
    Err(FailedRun { details, replay })
}

/// Runs a plan to the end of its faults, then until the world has settled, and checks the history.
pub fn run<W: World>(world: &mut W, plan: &Plan) -> Result<PassedRun, Violation> {
    let budget = &mut (STEPS_MAX * u64::from(plan.settings.nodes.div_ceil(8)).pow(3));
    let Some(service) = &plan.service else {
        return run_script(world, plan, budget);
    };
    play(world, &service.boot, budget)?;
    wait_for_resources(world, plan, service, true, budget)?;
    run_within(world, world.now() + WARM_UP, budget)?;
    let start = world.now();
    let plan = plan.delayed(start.since(Instant::ZERO));
    let passed = run_script(world, &plan, budget)?;
    wait_for_resources(world, &plan, service, false, budget)?;
    check::one_holder::check(world.history(), &plan.settings)?;
    // This comes last, so that a seed which is known to exclude a healthy node can't hide a worse
    // failure.
    if let Some(healthy) = &service.healthy {
        healthy.check(world.history(), &(start..plan.faults_end))?;
    }
    Ok(passed)
}

/// Applies each command of a script at its time. `budget` is the number of engine steps that are
/// left.
fn play<W: World>(world: &mut W, script: &Script, budget: &mut u64) -> Result<(), Violation> {
    for (at, command) in script {
        run_within(world, *at, budget)?;
        world.apply(command);
    }
    Ok(())
}

/// Waits until all nodes are in one ring and the service's resources run. If `is_new`, it first
/// submits their configuration.
fn wait_for_resources<W: World>(
    world: &mut W,
    plan: &Plan,
    service: &Service,
    is_new: bool,
    budget: &mut u64,
) -> Result<(), Violation> {
    let (limit, mut asks_at) = (world.now() + time_limit(plan), world.now());
    loop {
        let (now, together) = (
            world.now(),
            check::settled::in_one_ring(world, &plan.settings),
        );
        if together.is_ok() && check::healthy::are_held(world.history(), &service.resources, now) {
            return Ok(());
        } else if now >= limit {
            return together.and(Err(Violation {
                property: "placed",
                at: now,
                details: format!("not all of {:?} run", service.resources),
            }));
        } else if is_new && together.is_ok() && now >= asks_at {
            // A change is refused until the managers have found each other.
            world.configure(plan.settings.ids()[0], &service.cib);
            asks_at = now + plan.settings.timing.token();
        }
        run_within(world, now + POLL_INTERVAL * 5, budget)?;
    }
}

/// Plays the plan's faults, waits for the cluster to settle, and checks the safety properties.
fn run_script<W: World>(
    world: &mut W,
    plan: &Plan,
    budget: &mut u64,
) -> Result<PassedRun, Violation> {
    play(world, &plan.script, budget)?;
    let settled = settle(world, plan, budget);
    // A safety violation is reported first, because it may be the reason why the cluster didn't
    // settle.
    check::safety(world.history(), &plan.settings)?;
    let (together_after, settled_after) = settled?;
    Ok(PassedRun {
        together_after,
        rounds: rounds(plan, together_after),
        settled_after,
        digest: world.history().digest,
        records: world.history().records.len(),
    })
}

/// Runs until `at`.
pub fn run_until<W: World>(world: &mut W, at: Instant) {
    while world.step(at) {}
}

/// Like [`run_until`], but fails if the run uses up its `budget` of engine steps, which indicates a
/// storm of datagrams.
fn run_within<W: World>(world: &mut W, at: Instant, budget: &mut u64) -> Result<(), Violation> {
    while world.step(at) {
        *budget -= 1;
        if *budget == 0 {
            let details = "millions of datagrams and deadlines".into();
            let (property, at) = ("quiet", world.now());
            return Err(Violation {
                property,
                at,
                details,
            });
        }
    }
    Ok(())
}

/// Waits until all nodes are in one ring, and then until all messages are delivered. Returns both
/// times, counted from the last fault.
fn settle<W: World>(
    world: &mut W,
    plan: &Plan,
    budget: &mut u64,
) -> Result<(Duration, Duration), Violation> {
    while let Err(violation) = check::settled::in_one_ring(world, &plan.settings) {
        let limit = plan.faults_end + time_limit(plan);
        if world.now() >= limit {
            return Err(violation);
        }
        let next = world.now() + POLL_INTERVAL;
        run_within(world, next.min(limit), budget)?;
    }
    let together_after = world.now().since(plan.faults_end);
    if plan.service.is_none() && rounds(plan, together_after) > ROUNDS_MAX {
        let details = format!("all nodes in one ring only {together_after:?} after the last fault");
        let (property, at) = ("rejoin", world.now());
        return Err(Violation {
            property,
            at,
            details,
        });
    }
    let mut limit = plan.faults_end + time_limit(plan);
    let mut deliveries = 0;
    loop {
        match check::settled::check(world, &plan.settings) {
            Ok(()) => return Ok((together_after, world.now().since(plan.faults_end))),
            // On a slow network, a long send queue is acceptable as long as it shrinks, so the
            // limit is extended. Only deliveries count as progress, because other records, such as
            // lease renewals, never stop.
            Err(violation)
                if violation.property == check::self_delivery::PROPERTY
                    && world.now() >= limit
                    && count_deliveries(world.history()) > deliveries =>
            {
                deliveries = count_deliveries(world.history());
                limit = world.now() + plan.settings.timing.token();
            }
            Err(violation) if world.now() >= limit => return Err(violation),
            Err(_) => {
                let next = world.now() + POLL_INTERVAL;
                run_within(world, next.min(limit), budget)?;
            }
        }
    }
}

/// Returns the number of times that any node has delivered a message.
fn count_deliveries(history: &History) -> usize {
    let is_delivery = |record: &&Record| matches!(record.kind, RecordKind::Delivered { .. });
    history.records.iter().filter(is_delivery).count()
}
