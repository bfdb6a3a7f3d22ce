//! Random schedules of faults and operator actions for the resource manager. No two nodes may ever
//! hold the same resource, and all resources must run again in the end.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ringwright_faults::{FaultGenerator, FaultKind};
use ringwright_node::unstable::Stack;
use ringwright_node::unstable::manager::{Change, ChangeError, Manager};
use ringwright_sims::schedule::script_of;
use ringwright_sims::script::{Link, QdeviceChange};
use ringwright_sims::{Call, Digest, Rng, ScriptedCluster, Settings, Step, World};
use ringwright_totem::Instant;

use super::environment_faults::{EnvironmentFault, EnvironmentFaults};
use super::totals::{Totals, lapses, starts};
use super::{ADDRESS, configuration, is_down, n, nodes, quorums, restart, settings, timing};

/// Number of schedules in this test. `RINGWRIGHT_SCHEDULES` sets another number, and
/// `RINGWRIGHT_SEED` the first seed.
const SCHEDULES: u64 = 40;

/// Time after the last fault within which everything must be placed: three rings of a lossless
/// network, the lease and the wait for it, and the time for agents, generously rounded up.
const PLACEMENT_LIMIT: Duration = Duration::from_secs(90);

/// The time within which everything must be placed if no operator runs a cleanup.
const UNAIDED_LIMIT: Duration = Duration::from_secs(10);

/// The further time that a quorum device may take: for its reconnection, its vote, and a lease.
const DEVICE_LIMIT: Duration = Duration::from_mins(1);

/// The time for which the cluster must then stay quiet.
const QUIET_TIME: Duration = Duration::from_secs(12);
/// The maximum number of starts during [`QUIET_TIME`].
const STARTS_MAX: usize = 30;

/// The number of times that a change is retried without quorum.
const RETRIES_MAX: u32 = 9;

/// The faults of networks and processes that leave the daemon alive.
const INTERRUPTIONS: &[FaultKind] = &[
    FaultKind::Pause,
    FaultKind::Cut,
    FaultKind::Partition,
    FaultKind::ManyCuts,
];
/// The faults that end a daemon.
const ENDS: &[FaultKind] = &[FaultKind::Kill, FaultKind::Stop];

/// A schedule, with a log of its events for debugging.
struct RandomRun {
    /// The source of all choices.
    rng: Rng,
    /// The environment faults of this schedule.
    environment_faults: EnvironmentFaults,
    /// Lost datagrams per thousand.
    loss: u32,
    /// What the schedule has done so far, one line for each fault or action.
    log: Vec<String>,
    /// The end of the last fault.
    faults_end: Instant,
    /// The time at which all resources were placed again.
    placed: Instant,
    /// The number of leases that expired during the quiet time.
    lost: usize,
    /// The number of starts during the quiet time.
    started: usize,
}

/// Sets the longest time that agents, renewals and fence devices take.
fn set_work(c: &mut ScriptedCluster, longest: Duration) {
    c.environment().job_time = Duration::from_micros(100)..=longest;
}

/// Tells all running nodes that no client needs conservative timeouts any more.
fn end_conservative_timeouts(c: &mut ScriptedCluster) {
    for id in nodes(c) {
        if !is_down(c.world(), id) && !c.world().is_paused(n(id)) {
            c.set_followed(id, false);
        }
    }
}

impl RandomRun {
    fn start(seed: u64, environment_faults: BTreeSet<EnvironmentFault>) -> (Self, ScriptedCluster) {
        let mut rng = Rng::new(seed);
        let count = if rng.below(4) == 0 { 5 } else { 3 };
        let mut settings = settings(count, seed ^ 0x5eed);
        let mut log = Vec::new();
        if seed.is_multiple_of(3)
            && !environment_faults.contains(&EnvironmentFault::LateAnnouncements)
        {
            let (drawn, description) = quorums::draw(&mut rng, seed ^ 0x5eed);
            settings = drawn;
            log.push(description);
        }
        settings.clock_error = 10_000;
        // Without pings, leases are longer. Only during a long lease can a process announce an
        // address that its host has released.
        if seed.is_multiple_of(5) && settings.setup.is_none()
            || environment_faults.contains(&EnvironmentFault::LateAnnouncements)
        {
            settings.timing = timing(count, Some(0));
        }
        let mut cluster = ScriptedCluster::not_started(settings);
        set_work(&mut cluster, Duration::from_millis(400));
        cluster.environment().reboot = Some(Duration::from_secs(3));
        let story = Self {
            environment_faults: EnvironmentFaults::cause(environment_faults, &mut cluster),
            loss: u32::try_from(rng.below(60)).unwrap(),
            rng,
            log,
            faults_end: Instant::ZERO,
            placed: Instant::ZERO,
            lost: 0,
            started: 0,
        };
        story.restore_links(&mut cluster);
        for id in nodes(&cluster) {
            restart(&mut cluster, id);
        }
        (story, cluster)
    }

    /// Returns the properties of a path without faults. Some datagrams are still lost, and some
    /// arrive late.
    fn link(&self) -> Link {
        Link {
            loss: self.loss,
            delay: Duration::from_micros(100),
            jitter: Duration::from_millis(1),
            reorder: 50,
            late: Duration::from_millis(200),
            ..Link::default()
        }
    }

    fn restore_links(&self, c: &mut ScriptedCluster) {
        let all = nodes(c);
        c.link(&all, &all, self.link());
    }

    /// Draws this many faults, which begin within `time` from now.
    fn draw_faults(&mut self, c: &mut ScriptedCluster, count: u64, time: Duration) {
        let ends = if self.environment_faults.have(EnvironmentFault::NoRestarts) {
            &[]
        } else {
            ENDS
        };
        let lengths = [2, 10, 40].map(|seconds| Duration::from_secs(seconds * slowness(c)));
        let generator = FaultGenerator::new(
            c.settings().nodes,
            &[INTERRUPTIONS, ends].concat(),
            Duration::ZERO..time,
            &lengths,
        );
        let faults = generator.overlapping(&mut self.rng, count);
        self.log
            .extend(faults.iter().map(|fault| format!("{} + {fault}", c.now())));
        c.play(script_of(&faults, c.settings(), &self.link()));
    }

    fn pick(&mut self, c: &ScriptedCluster) -> u32 {
        *self.rng.pick(&nodes(c))
    }

    /// Switches the ring between `fast` and `patient` failure detection, and lets the change make
    /// some progress.
    fn change_mode(&mut self, c: &mut ScriptedCluster) {
        let id = self.pick(c);
        if !is_down(c.world(), id) && !c.world().is_paused(n(id)) {
            let is_patient = c.node(id).engine().ring().mode().is_patient();
            end_conservative_timeouts(c);
            c.set_followed(id, !is_patient);
            self.log.push(format!(
                "{}: node {id} is followed: {}",
                c.now(),
                !is_patient
            ));
            c.pass(self.rng.duration(Duration::from_millis(500)));
        }
    }

    /// Lets a kind of call block on one machine, or ends all blocking there.
    fn block_calls(&mut self, c: &mut ScriptedCluster) {
        let id = self.pick(c);
        let call = *self
            .rng
            .pick(&[Call::Action, Call::Renewal, Call::Revocation, Call::Store]);
        let blocked = &mut c.environment().blocked;
        let blocks = blocked.remove(&id).is_none();
        blocked.extend(blocks.then_some((id, call)));
        self.log
            .push(format!("{}: {call:?} blocks on {id}: {blocks}", c.now()));
    }

    /// Changes an option for leases, and lets the change make some progress.
    fn change_option(&mut self, c: &mut ScriptedCluster) {
        let (at, to) = (self.pick(c), self.pick(c));
        let (name, value) = *self.rng.pick(&[
            ("maintenance-mode", "true"),
            ("maintenance-mode", "false"),
            ("ringwright-lease", "20s"),
            ("ringwright-lease", "true"),
        ]);
        let Change::Replace {
            text,
            based_on: base,
        } = self.environment_faults.configuration(to, "Started")
        else {
            unreachable!("the change replaces the whole configuration");
        };
        let set = "<cluster_property_set id=\"options\">";
        let pair = format!("{set}<nvpair id=\"changed\" name=\"{name}\" value=\"{value}\"/>");
        let text = text.replace(set, &pair).into();
        c.request(
            at,
            Change::Replace {
                text,
                based_on: base,
            },
        );
        self.log
            .push(format!("{}: {name}={value} at {at}", c.now()));
        let longest = *self.rng.pick(&[3, 300]);
        c.pass(self.rng.duration(Duration::from_millis(longest)));
    }

    /// Lets an operator do something at random.
    fn operate(&mut self, c: &mut ScriptedCluster) {
        let id = self.pick(c);
        let runs = !is_down(c.world(), id) && !c.world().is_paused(n(id));
        let no_restarts = self.environment_faults.have(EnvironmentFault::NoRestarts);
        let verb = match self.rng.below(10) {
            0 | 2 | 9 if no_restarts => self.interrupt_start(c, id),
            1 | 7 | 8 if !self.environment_faults.all.is_empty() => self.interrupt_start(c, id),
            6 if runs => {
                c.remove_resources(id);
                "remove the address from"
            }
            7 if runs => {
                let two = ADDRESS.replace("ClusterIP", "Second");
                c.request(id, configuration(&[], &format!("{ADDRESS}{two}")));
                "change at"
            }
            8 if runs => {
                let all = Change::Cleanup {
                    resource: None,
                    node: None,
                };
                c.request(id, all);
                "clean up at"
            }
            _ => return,
        };
        self.log.push(format!("{}: {verb} {id}", c.now()));
    }

    /// Requests a start of the address, and pauses the process that carries it out.
    fn interrupt_start(&mut self, c: &mut ScriptedCluster, to: u32) -> &'static str {
        let at = self.pick(c);
        if self.rng.below(2) == 0 {
            c.request(at, self.environment_faults.configuration(to, "Stopped"));
            c.within(Duration::from_secs(2), |c| {
                c.holders("ClusterIP").is_empty()
            });
        }
        let before: Vec<_> = c
            .world()
            .executors()
            .map(|host| host.actions.len())
            .collect();
        let starter = |c: &Step| {
            let starts = |act: &String| act == "start ClusterIP" || act == "inherit ClusterIP";
            let mut hosts = (1..).zip(c.executors()).zip(&before);
            let found =
                hosts.find(|((_, host), before)| host.actions[**before..].iter().any(starts));
            found.map(|((id, _), _)| id)
        };
        c.request(at, self.environment_faults.configuration(to, "Started"));
        c.within(Duration::from_secs(3), |c| starter(c).is_some());
        let Some(id) = starter(c.world()).filter(|id| !c.world().is_paused(n(*id))) else {
            return "fail to start the address on";
        };
        let most = if self.rng.below(2) == 0 { 50 } else { 800 };
        let begun = Duration::from_millis(self.rng.below(most));
        c.pass(begun).freeze(id);
        // Half of them resume just when their lease expires and another node has taken over.
        let most = if self.rng.below(2) == 0 { 600 } else { 2_400 };
        let time = Duration::from_millis(900 + self.rng.below(most));
        c.pass(time).resume(id);
        self.log.push(format!(
            "  node {id} was paused for {time:?}, {begun:?} after it had begun to"
        ));
        "start the address on"
    }

    fn run(&mut self, c: &mut ScriptedCluster) {
        c.pass(Duration::from_secs(15));
        let is_slow = self.environment_faults.all.is_empty();
        if is_slow {
            let at = self.pick(c);
            c.request(at, configuration(&[], ADDRESS));
        } else {
            if self
                .environment_faults
                .have(EnvironmentFault::LateAnnouncements)
            {
                // As fast as a kernel, since the new holder must be done before the last holder's
                // lease ends.
                set_work(c, Duration::from_millis(20));
            }
            self.environment_faults.configure(c);
        }
        let (steps, pause_max) = (self.rng.below(14), if is_slow { 9_000 } else { 5_000 });
        let pause_max = pause_max * slowness(c);
        self.draw_faults(c, steps / 2, Duration::from_millis(steps * pause_max / 2));
        for _ in 0..steps {
            if self.environment_faults.have(EnvironmentFault::ChangingMode) {
                self.change_mode(c);
            }
            if self
                .environment_faults
                .have(EnvironmentFault::BlockingCalls)
                && self.rng.chance(400)
            {
                self.block_calls(c);
            }
            if self
                .environment_faults
                .have(EnvironmentFault::ChangingOptions)
            {
                self.change_option(c);
            }
            if has_device(c) && self.rng.chance(600) {
                let fault = quorums::draw_device_fault(&mut self.rng, c.settings().nodes);
                self.log.push(format!("{}: {fault:?}", c.now()));
                c.apply(&fault);
            }
            self.operate(c);
            let pause = 20 + self.rng.below(pause_max);
            c.pass(Duration::from_millis(pause));
        }
        self.end_faults(c);
    }

    /// Ends all faults. Within the bound, everything must be placed, and the same everywhere.
    fn end_faults(&mut self, c: &mut ScriptedCluster) {
        self.log.push(format!("{}: end of faults", c.now()));
        self.loss = 0;
        c.play(Vec::new()).environment().blocked.clear();
        self.restore_links(c);
        // If each renewal takes up to 0.4 s, about one lease a day expires without a fault.
        set_work(c, Duration::from_millis(100));
        for id in nodes(c) {
            c.resume(id);
            restart(c, id);
        }
        // Nodes that are shutting down have to finish before they can be restarted.
        while let Some(id) = nodes(c).into_iter().find(|id| is_leaving(c.world(), *id)) {
            let gone = c.within(PLACEMENT_LIMIT, |c| !is_leaving(c, id));
            assert!(gone, "node {id} does not leave\n{}", self.log.join("\n"));
        }
        // Several may have left meanwhile.
        for id in nodes(c) {
            restart(c, id);
        }
        end_conservative_timeouts(c);
        self.faults_end = c.now();
        if has_device(c) {
            c.qnetd(true);
            for id in nodes(c) {
                for change in [
                    QdeviceChange::Mend,
                    QdeviceChange::Resume,
                    QdeviceChange::Start,
                ] {
                    c.qdevice(id, change);
                }
            }
            c.pass(DEVICE_LIMIT);
        }
        if self.environment_faults.all.is_empty() {
            clean_up(c);
        } else {
            // Repeats the last change, which may never have been accepted, after any delayed
            // earlier one. There is no other manual intervention.
            c.within(UNAIDED_LIMIT / 2, Step::is_whole);
            c.pass(Duration::from_millis(100));
            self.environment_faults.request_until_accepted(c);
            let ids = nodes(c);
            c.within(UNAIDED_LIMIT, |c| {
                self.environment_faults.is_placed(c, &ids)
            });
        }
        self.placed = c.now();
        self.check_quiet(c);
    }

    /// Checks that the cluster stays quiet.
    fn check_quiet(&mut self, c: &mut ScriptedCluster) {
        // Everything may be placed before the last joined ring has completed, and before slow
        // renewals have ended.
        let is_slow = self.environment_faults.all.is_empty();
        c.pass(Duration::from_secs(if is_slow { 1 } else { 2 }));
        let before = (lapses(c), starts(c));
        c.pass(QUIET_TIME);
        self.lost = lapses(c) - before.0;
        self.started = starts(c) - before.1;
        if self.environment_faults.never_settle() {
            // The last message may still be in transit.
            c.within(QUIET_TIME, share_state);
        }
    }

    /// Checks all properties. On a violation, panics with the log and the variables that replay the
    /// schedule.
    fn judge(&self, seed: u64, c: &mut ScriptedCluster) {
        let violation = quorums::verdict(c).err();
        let violation = violation.map(|it| (it.property, format!("{} at {}", it.details, it.at)));
        let mut properties = PROPERTIES.iter();
        let broken = violation
            .or_else(|| properties.find_map(|(name, broken)| Some((*name, broken(self, c)?))));
        if let Some((name, how)) = broken {
            if std::env::var("RINGWRIGHT_SCHEDULES").is_ok_and(|count| count == "1") {
                for record in &c.world().history().records {
                    println!(
                        "{} {} {:?}",
                        record.at, record.incarnation.node, record.kind
                    );
                }
            }
            let environment_faults = self.environment_faults.all.iter();
            let names: Vec<_> = environment_faults.map(|it| format!("{it:?}")).collect();
            panic!(
                "seed {seed}: {name}: {how}\n{}\nRINGWRIGHT_ENVIRONMENT_FAULTS={} RINGWRIGHT_SEED={seed} RINGWRIGHT_SCHEDULES=1 replays it, with all events",
                self.log.join("\n"),
                names.join(","),
            );
        }
    }
}

fn has_device(c: &ScriptedCluster) -> bool {
    c.settings().quorum.device.is_some()
}

/// Returns by which factor faults and the pauses between them last longer than usual. They have to
/// outlast a device's waits, or no vote would ever move.
fn slowness(c: &ScriptedCluster) -> u64 {
    if has_device(c) { 4 } else { 1 }
}

fn is_leaving(world: &Step, id: u32) -> bool {
    let manager = world.node(n(id)).and_then(Stack::manager);
    manager.is_some_and(Manager::is_leaving)
}

/// Cleans up like an operator once all faults are over.
fn clean_up(c: &mut ScriptedCluster) {
    c.within(PLACEMENT_LIMIT / 2, Step::is_whole);
    // The schedule's first change may never have been accepted.
    retry_change(c, &configuration(&[], ADDRESS));
    c.within(PLACEMENT_LIMIT / 2, |c| {
        c.is_whole() && c.holders("ClusterIP").len() == 1
    });
}

/// Requests a change until it is accepted. A ring that breaks meanwhile, or hasn't noticed yet that
/// it is broken, accepts none.
fn retry_change(c: &mut ScriptedCluster, change: &Change) {
    for _ in 0..RETRIES_MAX {
        if c.change(1, change.clone()) != Err(ChangeError::NoQuorum) {
            return;
        }
        c.within(PLACEMENT_LIMIT / RETRIES_MAX, Step::is_whole);
    }
}

/// A property of every schedule in addition to those of the checkers, and a function that describes
/// a violation.
type Property = (
    &'static str,
    fn(&RandomRun, &ScriptedCluster) -> Option<String>,
);

const PROPERTIES: [Property; 7] = [
    ("no healthy node is fenced", |_, c| {
        c.world()
            .environment()
            .unjustified_fencings
            .first()
            .cloned()
    }),
    ("no node announces another's address", |_, c| {
        c.world().environment().address_conflicts.first().cloned()
    }),
    ("no lease expires without a fault", |story, _| {
        (story.lost > 0).then(|| format!("{} expired", story.lost))
    }),
    ("failed starts are retried with backoff", |story, _| {
        let often = story.started > STARTS_MAX;
        often.then(|| format!("{} starts in {QUIET_TIME:?}", story.started))
    }),
    ("everything is placed in the end", |story, c| {
        let down = nodes(c).into_iter().find(|id| is_down(c.world(), *id));
        let down = down.map(|id| format!("node {id} isn't running"));
        let mut expected = story.environment_faults.expected().into_iter();
        let lost = expected.find(|it| c.holders(it).len() != 1);
        down.or_else(|| Some(format!("{} is on {:?}", lost?, c.holders(lost?))))
    }),
    ("members share one state", |_, c| {
        (!share_state(c.world())).then(|| "they differ".into())
    }),
    ("the cluster is idle in the end", |story, c| {
        let done = c.world().is_settled() || story.environment_faults.never_settle();
        (!done).then(|| "actions are still pending".into())
    }),
];

fn share_state(world: &Step) -> bool {
    let ids = (1..).take(world.executors().count());
    let mut folds = ids.map(|id| world.manager(id).shared());
    let first = folds.next();
    folds.all(|shared| Some(shared) == first)
}

/// Returns the environment faults of a schedule: those named in `RINGWRIGHT_ENVIRONMENT_FAULTS`, or
/// about half of all for every fourth seed.
fn environment_faults_of(seed: u64) -> BTreeSet<EnvironmentFault> {
    if let Ok(names) = std::env::var("RINGWRIGHT_ENVIRONMENT_FAULTS") {
        let named = |it: &EnvironmentFault| names.split(',').any(|name| name == format!("{it:?}"));
        return EnvironmentFault::ALL.into_iter().filter(named).collect();
    }
    let mut rng = Rng::new(!seed);
    let all = EnvironmentFault::ALL.into_iter().filter(|_| seed % 4 == 3);
    all.filter(|_| rng.below(2) == 0).collect()
}

/// Runs a schedule and checks it.
fn run(seed: u64, environment_faults: BTreeSet<EnvironmentFault>) -> (RandomRun, ScriptedCluster) {
    let (mut story, mut cluster) = RandomRun::start(seed, environment_faults);
    story.run(&mut cluster);
    story.judge(seed, &mut cluster);
    (story, cluster)
}

#[test]
fn no_schedule_violates_a_property() {
    let std::ops::Range { start: first, end } = crate::seeds::selected(SCHEDULES);
    let (next, totals) = (AtomicU64::new(first), Mutex::new(Totals::default()));
    let work = || {
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= end {
                return;
            }
            let (story, cluster) = run(seed, environment_faults_of(seed));
            let mut totals = totals
                .lock()
                .expect("no thread panics while it holds the lock");
            let took = story.placed.since(story.faults_end);
            totals.add(seed, &story.log, took, &cluster);
            if totals.schedules.is_multiple_of(5_000) {
                eprintln!("{totals}");
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    eprintln!(
        "{}",
        totals
            .into_inner()
            .expect("no thread panicked while it held the lock")
    );
}

/// In this schedule, a node learns of a quorum device's vote from the last message that it recovers
/// of a broken ring. The checker `quorum` fails if the node reports that after its next ring.
#[test]
fn quorum_from_a_recovered_message_is_reported_before_the_next_ring() {
    run(2541, environment_faults_of(2541));
}

/// Runs a schedule, and returns its cluster and its digest.
pub(crate) fn digest(seed: u64) -> (Settings, Digest) {
    let (_, cluster) = run(seed, environment_faults_of(seed));
    (cluster.settings().clone(), cluster.world().history().digest)
}

#[apply(long_on_both_engines!)]
fn a_schedule_run_twice_gives_the_same_digest() {
    for seed in 0..8 {
        assert_eq!(digest(seed).1, digest(seed).1, "seed {seed}");
    }
}

#[test]
fn no_healthy_node_is_fenced_at_random() {
    let mut fenced = 0;
    for seed in 0..SCHEDULES / 3 {
        let (_, cluster) = run(seed, [EnvironmentFault::FenceDevice].into());
        fenced += cluster.world().environment().fenced.len();
    }
    eprintln!("{fenced} nodes were fenced");
}

/// Real hosts once announced an address after releasing it. If the schedules didn't detect that,
/// they wouldn't detect similar bugs either.
#[apply(on_both_engines!)]
fn an_announcement_after_a_release_is_detected() {
    let is_noticed = |seed| {
        let (mut story, mut cluster) =
            RandomRun::start(seed, [EnvironmentFault::LateAnnouncements].into());
        story.run(&mut cluster);
        !cluster.world().environment().address_conflicts.is_empty()
    };
    assert!((0..100).any(is_noticed));
}
