//! Draws the faults of a run, and decides when and where each fault begins.
//!
//! A blind fault begins at its drawn time on its drawn host. An aimed fault waits from that time
//! for a trigger, and hits the trigger's host. Some aimed faults also end at a failover, so that
//! the old owner meets its successor.
//! All choices about a fault follow from that fault's own seed, so that they stay the same when
//! shrinking removes other faults.

use std::collections::BTreeSet;
use std::time::Duration;

use ringwright_faults::{FaultGenerator, FaultKind as K, Rng, minority};

use super::fault::{EXCHANGES, Fault, HostList};
use super::variant::{Environment, Variant};
use crate::recorder::{Recorder, Trigger};
use crate::timeline::Item;

/// The period in which faults are due.
const FAULT_PERIOD: Duration = Duration::from_secs(8);
/// The same in half of the seeds if failovers are slow, so that faults also hit the successor.
const LONG_FAULT_PERIOD: Duration = Duration::from_secs(40);
/// The upper limits for a fault's length in milliseconds. Each fault draws its limit from this
/// list.
const LENGTHS: [u64; 4] = [200, 1500, 8000, 20_000];
/// The longest delay of [`K::Delay`].
const DELAY_MAX: Duration = Duration::from_secs(2);
/// The most faults of a run.
const FAULTS_MAX: u64 = 8;
/// How many faults in a thousand are aimed. Resizes, upgrades, changes of peers and faults that
/// lose data are never aimed.
const AIMED_PERMILLE: u32 = 650;
/// The time in which a successor takes over from an owner, and does some work.
const FAILOVER_TIME: Duration = Duration::from_secs(5);
/// The same with corosync's timeouts and fencing. Three nodes begin to fence after 16 s, and the
/// fault has to outlast a slow switch too.
const SLOW_FAILOVER_TIME: Duration = Duration::from_secs(30);
/// How much longer than the usual time of a failover a fault waits for the failover that ends it.
const FAILOVER_MARGIN: Duration = Duration::from_secs(4);
/// How many aimed faults in a thousand end at a failover, among the kinds that can cause one.
const UNTIL_FAILOVER_PERMILLE: u32 = 400;
/// The upper limits for the time from a failover to the end of its fault in milliseconds. Each
/// fault draws its limit from this list.
const RETURN_DELAYS: [u64; 4] = [0, 100, 500, 2000];
/// The kinds of the faults that are added to force failovers. The kinds after which the old owner
/// goes on with its old memory are listed twice, because they show more bugs.
const FORCING: [K; 11] = [
    K::Pause,
    K::Pause,
    K::Stall,
    K::Stall,
    K::Cut,
    K::Cut,
    K::CutFromCluster,
    K::CutFromCluster,
    K::Crash,
    K::Kill,
    K::Stop,
];
/// The numbers of such faults. Each seed draws its number from this list.
const FORCING_COUNTS: [u32; 4] = [0, 1, 2, 2];
/// How many aimed faults in a thousand last at least as long as a failover.
const LENGTHENED_PERMILLE: u32 = 400;
/// One fault in so many goes to a host outside the cluster, if its kind can hit such a host. As
/// many faults have such a host as their second host.
const OUTSIDE_ONE_IN: u64 = 4;
/// How many seeds in a thousand spare a majority, among the seeds whose kinds of fault each hit
/// only one host.
const SPARING_PERMILLE: u32 = 600;
/// How many aimed faults in a thousand take a rare trigger before they are due.
const EAGER_PERMILLE: u32 = 400;
/// How long a fault waits for its trigger. Then it aims at an owner instead.
const PATIENCE: Duration = Duration::from_secs(3);
/// The upper limits for the time from a failover to its fault in milliseconds. Each fault draws its
/// limit from this list.
const FAILOVER_DELAYS: [u64; 3] = [0, 50, 500];
/// A fault lets fewer triggers than this pass, or it would always hit the first write of each
/// exchange.
const SKIPPED_MAX: u64 = 4;

/// The kinds besides cuts that can hit any host.
const OF_NETWORK: &[K] = &[K::Loss, K::Delay, K::LatePackets, K::LostConnections];
/// The kinds that can hit any host from `Trial::host`.
const OF_PROCESS: &[K] = &[K::Crash, K::Kill, K::Stop, K::Pause, K::Stall, K::Busy];

/// What a fault waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Stage {
    /// Its time, at which it begins.
    Fixed,
    /// Its time, at which it chooses a trigger.
    Unaimed,
    /// This trigger, after so many more of the same have passed.
    Armed(Trigger, u64),
}

/// A fault that hasn't begun.
#[derive(Debug)]
struct Pending {
    /// The fault, with the earliest time of its beginning.
    fault: Fault,
    stage: Stage,
    /// True if it begins before it is due when a rare trigger occurs.
    is_eager: bool,
    /// The source of all choices about it.
    rng: Rng,
}

/// The faults of a run that haven't begun.
#[derive(Debug, Default)]
pub(super) struct Schedule {
    hosts: HostList,
    /// The faults, in the order of their numbers.
    pending: Vec<Pending>,
    /// The names of a majority of the nodes that no fault hits; empty if this seed spares none.
    pub(super) spared: Vec<String>,
    /// The triggers that have occurred; `None` before the first step.
    known: Option<BTreeSet<Trigger>>,
    /// About how long a command is in flight.
    command_time: Duration,
    /// The time that a failover takes; `None` if the cluster has nothing that could fail over.
    failover_time: Option<Duration>,
    /// The faults that have begun and end at a failover, each with the item that has to move.
    awaiting_failover: Vec<(Fault, Item)>,
    /// When the last fault ends. It includes the faults that shrinking has removed, so that the run
    /// doesn't get shorter.
    pub(super) end: Duration,
}

impl Schedule {
    /// Draws faults that are due from `start`. Only a cluster that `is_founded` can do without a
    /// minority of its nodes. `kinds` are this seed's kinds, and `allowed` are all kinds of the
    /// search.
    pub(super) fn draw(
        rng: &mut Rng,
        hosts: &HostList,
        [kinds, allowed]: [&[K]; 2],
        (start, is_founded): (Duration, bool),
        environment: Environment,
        recorder: &Recorder,
    ) -> Self {
        let (failover_time, period) = if recorder.work.resources.fail_over_slowly {
            (
                Some(SLOW_FAILOVER_TIME),
                *rng.pick(&[FAULT_PERIOD, LONG_FAULT_PERIOD]),
            )
        } else {
            (
                (!recorder.owners.is_empty()).then_some(FAILOVER_TIME),
                FAULT_PERIOD,
            )
        };
        let command_time = environment.latency * 4 + environment.sync_time;
        let mut schedule = Self {
            hosts: hosts.clone(),
            command_time,
            failover_time,
            end: start,
            ..Self::default()
        };
        let nodes = u32::try_from(hosts.nodes).expect("few hosts");
        if nodes == 0 || kinds.is_empty() {
            return schedule;
        }
        let fewest_voters = if kinds.contains(&K::Resize) {
            Fault::kept_hosts(hosts.nodes)
        } else {
            hosts.nodes
        };
        let lengths = LENGTHS.map(Duration::from_millis);
        let mut generator = FaultGenerator {
            // No protocol can keep its data if a majority loses its disks, even if only the
            // shrunken cluster's majority does.
            damaged_max: fewest_voters.saturating_sub(1) / 2,
            exclusive: &[&[K::Resize, K::Upgrade], EXCHANGES],
            delay_max: DELAY_MAX,
            ..FaultGenerator::new(nodes, kinds, start..start + period, &lengths)
        };
        // A majority can only be spared if it exists before the faults begin, if there is a
        // minority left to hit, and if no fault reaches further than its own host.
        if rng.chance(SPARING_PERMILLE)
            && is_founded
            && nodes > 2
            && kinds.iter().all(|kind| kind.hits_one_host())
        {
            generator.victims = minority(rng, nodes);
            let spared = (1..=nodes).filter(|number| !generator.victims.contains(number));
            schedule.spared = spared.map(|number| hosts.name(number).clone()).collect();
        }
        let count = rng.range(1, FAULTS_MAX);
        for (number, drawn) in generator.overlapping(rng, count).into_iter().enumerate() {
            schedule.add(number, drawn, false);
        }
        // Most of the faults above are too short or too mild for a failover, or they overlap so
        // that no quorum is left. So further faults force failovers, one after the other.
        let forcing: Vec<_> = FORCING
            .into_iter()
            .filter(|kind| allowed.contains(kind))
            .collect();
        if let Some(time) = failover_time.filter(|_| !forcing.is_empty()) {
            for turn in 0..*rng.pick(&FORCING_COUNTS) {
                let due = start + (time + FAILOVER_MARGIN) * turn;
                let generator = FaultGenerator {
                    victims: generator.victims.clone(),
                    ..FaultGenerator::new(nodes, &forcing, due..due + PATIENCE, &lengths)
                };
                for drawn in generator.overlapping(rng, 1) {
                    let last = schedule.pending.last();
                    schedule.add(
                        last.map_or(0, |pending| pending.fault.number + 1),
                        drawn,
                        true,
                    );
                }
            }
        }
        schedule
    }

    /// Adds a fault that was drawn for the nodes, and perhaps turns it against another host. A
    /// fault that `is_forcing` stays with the nodes, is aimed, and lasts until a failover or
    /// longer.
    fn add(&mut self, number: usize, mut drawn: ringwright_faults::Fault, is_forcing: bool) {
        let (hosts, kind, mut rng) = (
            &self.hosts,
            drawn.kind,
            // The choices about a fault come from its own seed, so that they stay the same when
            // shrinking removes other faults.
            Rng::new(drawn.seed.rotate_left(32)),
        );
        let changes_peers = K::PEER_CHANGES.contains(&kind);
        // One node is no majority of a pair, so a pair can neither grow again nor replace a node.
        if changes_peers && hosts.nodes < 3 {
            return;
        }
        let reach = match kind {
            K::CutFromCluster | K::CutFromOutside => hosts.nodes,
            _ if kind.cuts() || OF_NETWORK.contains(&kind) => hosts.regular,
            _ if OF_PROCESS.contains(&kind) => hosts.machines,
            _ => hosts.nodes,
        };
        // Spared nodes have to keep their databases and clients too.
        if reach > hosts.nodes && self.spared.is_empty() && !is_forcing {
            let outside =
                u32::try_from(rng.range(hosts.nodes as u64 + 1, reach as u64)).expect("few hosts");
            match rng.below(OUTSIDE_ONE_IN) {
                0 => drawn.host = outside,
                1 => drawn.other = outside,
                _ => {}
            }
        }
        // The generator has chosen the hosts that may lose data.
        let may_aim = !kind.loses_data()
            && !matches!(kind, K::Resize | K::Upgrade)
            && !changes_peers
            && !hosts.is_outside(drawn.host);
        let stage = if is_forcing || may_aim && rng.chance(AIMED_PERMILLE) {
            Stage::Unaimed
        } else {
            Stage::Fixed
        };
        if is_forcing || stage == Stage::Unaimed && rng.chance(LENGTHENED_PERMILLE) {
            let length = self.failover_time.unwrap_or(FAILOVER_TIME);
            drawn.time.end = drawn.time.end.max(drawn.time.start + length);
        }
        let mut end_after_failover = None;
        // Only a fault that takes an owner away from its cluster causes a failover. Ending it just
        // afterwards lets the old owner meet its successor.
        if let Some(time) = self.failover_time
            && stage == Stage::Unaimed
            && (kind.cuts() && kind != K::CutFromOutside
                || OF_PROCESS.contains(&kind) && kind != K::Busy)
            && rng.chance(UNTIL_FAILOVER_PERMILLE)
        {
            drawn.time.end = drawn.time.start + time + FAILOVER_MARGIN;
            let limit = Duration::from_millis(*rng.pick(&RETURN_DELAYS));
            end_after_failover = Some(rng.duration(limit));
        }
        let names = [drawn.host, drawn.other].map(|number| hosts.name(number).clone());
        let mut fault = Fault {
            number,
            kind,
            hosts: names,
            time: drawn.time.clone(),
            aim: None,
            end_after_failover,
            drawn,
        };
        fault.time.end =
            fault.time.start + fault.fixed_length(hosts.nodes).unwrap_or(fault.length());
        self.end = self.end.max(fault.time.end);
        self.pending.push(Pending {
            fault,
            stage,
            is_eager: rng.chance(EAGER_PERMILLE),
            rng,
        });
    }

    /// Removes and shortens faults.
    pub(super) fn apply(&mut self, variant: &Variant) {
        let Some(kept) = &variant.faults else { return };
        self.pending
            .retain(|pending| kept.contains_key(&pending.fault.number));
        for Pending { fault, .. } in &mut self.pending {
            if let Some(length) = kept[&fault.number]
                && fault.fixed_length(self.hosts.nodes).is_none()
            {
                fault.time.end = fault.time.start + length.max(Duration::from_millis(1));
            }
        }
    }

    pub(super) fn pending(&self) -> impl Iterator<Item = &Fault> {
        self.pending.iter().map(|pending| &pending.fault)
    }

    /// Returns how long the pending faults can prolong a host's pause that would end at `end`.
    pub(super) fn latest_end_of_pause(&self, host: &str, mut end: Duration) -> Duration {
        for Pending { fault, stage, .. } in self
            .pending
            .iter()
            .filter(|pending| matches!(pending.fault.kind, K::Pause | K::Stall))
        {
            // A paused host has no triggers, but it may be an owner when a fault gives up its
            // trigger.
            if fault.time.start <= end && (fault.hosts[0] == host || *stage != Stage::Fixed) {
                end = end.max(fault.time.end + PATIENCE);
            }
        }
        end
    }

    /// Takes the triggers of the last step from the recorder, and returns the faults that begin
    /// now.
    pub(super) fn take_due(
        &mut self,
        now: Duration,
        tick: Duration,
        recorder: &mut Recorder,
    ) -> Vec<Fault> {
        let is_first = self.known.is_none();
        self.known.get_or_insert_default();
        let has_triggers = !recorder.triggers.is_empty();
        for (trigger, host) in std::mem::take(&mut recorder.triggers) {
            if let Some(victim) = self.victim(&host) {
                let is_new = self.known.get_or_insert_default().insert(trigger.clone());
                let is_rare = trigger == Trigger::Failover && recorder.has_faults
                    || is_new && matches!(trigger, Trigger::Point(_) | Trigger::Call(..));
                // The triggers of the first call are from the whole time before.
                self.on_trigger(now, &trigger, victim, is_rare && !is_first);
            }
        }
        // Most steps have no trigger and no due fault, and skip the work below.
        if !is_first && !has_triggers && self.pending().all(|fault| now < fault.time.start) {
            return Vec::new();
        }
        for index in 0..self.pending.len() {
            self.aim(index, now, recorder);
        }
        self.publish_aims(tick, recorder);
        let due = self.pending.extract_if(.., |pending| {
            pending.stage == Stage::Fixed && pending.fault.time.start <= now
        });
        due.map(
            |Pending {
                 mut fault, mut rng, ..
             }| {
                fault.time = now..now + fault.length();
                self.end = self.end.max(fault.time.end);
                let owners = recorder.owners.iter();
                let owned: Vec<_> = owners
                    .filter(|(_, host)| ***host == fault.hosts[0])
                    .collect();
                if fault.end_after_failover.is_some() && !owned.is_empty() {
                    let (item, _) = *rng.pick(&owned);
                    self.awaiting_failover.push((fault.clone(), item.clone()));
                }
                fault
            },
        )
        .collect()
    }

    /// Returns the faults whose failovers have just happened, with their new and earlier ends.
    pub(super) fn take_shortened(&mut self, now: Duration, recorder: &Recorder) -> Vec<Fault> {
        let moved = self
            .awaiting_failover
            .extract_if(.., |(fault, item)| *recorder.owners[item] != fault.hosts[0]);
        moved
            .filter_map(|(mut fault, item)| {
                let end = now + fault.end_after_failover?;
                let until = format!("until {} has moved", item.group);
                fault.aim = Some(
                    fault
                        .aim
                        .map_or(until.clone(), |aim| format!("{aim}, {until}")),
                );
                // A failover may only shorten a fault, never prolong it.
                (end < std::mem::replace(&mut fault.time.end, end)).then_some(fault)
            })
            .collect()
    }

    /// Returns the number of a host, if an aimed fault may hit it.
    fn victim(&self, host: &str) -> Option<u32> {
        let number = self.hosts.number(host)?;
        let reach = if self.spared.is_empty() {
            self.hosts.machines
        } else {
            self.hosts.nodes
        };
        (number as usize <= reach && !self.spared.iter().any(|spared| spared == host))
            .then_some(number)
    }

    /// Tells the recorder at which fault points the program has to wait.
    fn publish_aims(&self, tick: Duration, recorder: &mut Recorder) {
        let is_awaited = |trigger: &Trigger| {
            self.pending.iter().any(
                |pending| matches!(&pending.stage, Stage::Armed(awaited, _) if awaited == trigger),
            )
        };
        let known = self.known.iter().flatten();
        recorder.ignored_points = known
            .filter(|trigger| !is_awaited(trigger))
            .cloned()
            .collect();
        recorder.aiming_tick = self
            .pending
            .iter()
            .any(|pending| pending.stage != Stage::Fixed)
            .then_some(tick);
    }

    fn on_trigger(&mut self, now: Duration, trigger: &Trigger, victim: u32, is_rare: bool) {
        let is_outside = self.hosts.is_outside(victim);
        for pending in &mut self.pending {
            let kind = pending.fault.kind;
            // A host outside the cluster only suffers the kinds that don't concern a node or its
            // disk.
            if is_outside
                && !(kind == K::Cut || OF_NETWORK.contains(&kind) || OF_PROCESS.contains(&kind))
            {
                continue;
            }
            match &mut pending.stage {
                Stage::Armed(awaited, 0) if awaited == trigger => {}
                Stage::Armed(awaited, skipped) if awaited == trigger => {
                    *skipped -= 1;
                    continue;
                }
                // A failover, or a point that only a recovery reaches, may not come again. So it
                // may take a fault that isn't due yet.
                Stage::Unaimed if is_rare && pending.is_eager => {}
                _ => continue,
            }
            let (delay_max, aim) = match trigger {
                Trigger::Failover => (
                    Duration::from_millis(*pending.rng.pick(&FAILOVER_DELAYS)),
                    "after a failover".into(),
                ),
                Trigger::Command => (self.command_time, "during a command".into()),
                Trigger::Write => (Duration::ZERO, "during a TCP write".into()),
                Trigger::OwnersRequest => (Duration::ZERO, "during its request as an owner".into()),
                Trigger::Point(name) => (Duration::ZERO, format!("at `{name}`")),
                Trigger::Call(what, place) => (Duration::ZERO, format!("{what} {place}")),
            };
            let at = now + pending.rng.duration(delay_max);
            // A trigger starts at most one fault.
            return pending.fix(&self.hosts, victim, at, aim);
        }
    }

    /// Lets a fault that is due choose its trigger, or give up its trigger.
    fn aim(&mut self, index: usize, now: Duration, recorder: &Recorder) {
        let pending = &mut self.pending[index];
        let due = pending.fault.time.start;
        match pending.stage {
            Stage::Unaimed if due <= now => {
                if let Some(stage) = choose_trigger(
                    &mut pending.rng,
                    self.known.get_or_insert_default(),
                    !recorder.owners.is_empty(),
                ) {
                    pending.stage = stage;
                    return;
                }
            }
            Stage::Armed(..) if due + PATIENCE <= now => {}
            _ => return,
        }
        // Most nodes have some items of an assignment, so only leaders and resources single out a
        // node.
        let whole = recorder
            .owners
            .iter()
            .filter(|(item, _)| item.key.is_empty());
        let owners: Vec<_> = whole
            .filter_map(|(item, host)| Some((item, self.victim(host)?)))
            .collect();
        let pending = &mut self.pending[index];
        // Without an owner to aim at, the fault simply begins on its drawn host.
        pending.stage = Stage::Fixed;
        if !owners.is_empty() {
            let (item, victim) = *pending.rng.pick(&owners);
            pending.fix(&self.hosts, victim, now, format!("aimed at {}", item.group));
        }
    }
}

/// Chooses among the triggers that can occur in this run. Returns `None` to aim at an owner.
fn choose_trigger(rng: &mut Rng, known: &BTreeSet<Trigger>, has_owners: bool) -> Option<Stage> {
    let (points, others): (Vec<_>, Vec<_>) = known
        .iter()
        .filter(|trigger| **trigger != Trigger::Failover)
        .partition(|trigger| matches!(trigger, Trigger::Point(_)));
    let (calls, others): (Vec<_>, Vec<_>) = others
        .into_iter()
        .partition(|trigger| matches!(trigger, Trigger::Call(..)));
    if rng.chance(400) && !points.is_empty() {
        Some(Stage::Armed((*rng.pick(&points)).clone(), rng.below(2)))
    } else if !calls.is_empty() && rng.chance(400) {
        // A kind of call comes first, so that a program's many commands don't hide its one read.
        let kinds: BTreeSet<_> = calls.iter().map(|call| call.kind_of_call()).collect();
        let kind = *rng.pick(&Vec::from_iter(kinds));
        let places: Vec<_> = calls
            .into_iter()
            .filter(|call| call.kind_of_call() == kind)
            .collect();
        Some(Stage::Armed((*rng.pick(&places)).clone(), rng.below(2)))
    } else if rng.chance(400) && known.contains(&Trigger::OwnersRequest) {
        Some(Stage::Armed(Trigger::OwnersRequest, rng.below(SKIPPED_MAX)))
    } else if (rng.chance(600) || !has_owners) && !others.is_empty() {
        Some(Stage::Armed(
            (*rng.pick(&others)).clone(),
            rng.below(SKIPPED_MAX),
        ))
    } else {
        (has_owners && rng.chance(500)).then_some(Stage::Armed(Trigger::Failover, 0))
    }
}

impl Pending {
    /// Decides the fault's host and its beginning.
    fn fix(&mut self, hosts: &HostList, victim: u32, at: Duration, aim: String) {
        let fault = &mut self.fault;
        // The fault's two hosts must differ, so they swap places.
        if fault.drawn.other == victim {
            fault.drawn.other = fault.drawn.host;
        }
        fault.drawn.host = victim;
        fault.hosts = [victim, fault.drawn.other].map(|number| hosts.name(number).clone());
        (fault.time, fault.aim, self.stage) = (at..at + fault.length(), Some(aim), Stage::Fixed);
    }
}
