//! Generates the schedule `swarm`. A seed first picks the environment, then a few kinds of fault
//! and the nodes that they may hit, and then the faults themselves.
//!
//! Each seed leaves most kinds of fault out altogether, as in Groce and others, "Swarm Testing". If
//! the faults spare a majority, that majority has to keep serving while they last, as in the
//! liveness mode of `TigerBeetle`'s simulator. [`Healthy`] checks that.

mod world;

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use ringwright_faults::{Fault, FaultGenerator, FaultKind, swarm};
use ringwright_map::VecMap;
use ringwright_totem::ring::FailureDetection;
use ringwright_totem::{Instant, NodeId};

use super::faults::{Network, starve};
use super::{Plan, Service};
use crate::Rng;
use crate::check::healthy::Healthy;
use crate::script::{Script, ScriptCommand, Store};
use world::{SMALLER, WHOLE, World};

/// The process group in which the nodes send messages, to measure whether the ring works.
const GROUP: &str = "probes";
/// The id of the floating address, which is a leased resource.
const ADDRESS: &str = "address";
/// The id of a resource without a lease. Such a resource makes the ring use `patient` failure
/// detection.
const DATABASE: &str = "database";

/// How long faults are injected, in [rounds](World::round).
const ROUNDS: u32 = 6;

/// The rotations of the token from an agreement on members until their services are synchronised,
/// rounded up.
const CHANGE_ROTATIONS: u32 = 12;

/// The longest scheduling delay that never makes a lease expire under `fast` failure detection.
const LEASE_SAFE_DELAY: Duration = Duration::from_millis(20);

/// The longest token rotation at which knet always finds a relay for a broken path before `fast`
/// failure detection excludes a node.
const RELAY_ROTATION_MAX: Duration = Duration::from_millis(60);

/// The faults that exclude no node from any ring, if they are short. Source:
/// docs/operating/node.md, "Failure detection".
const HARMLESS: &[FaultKind] = &[
    FaultKind::SlowDisk,
    FaultKind::Pause,
    FaultKind::Busy,
    FaultKind::FilteredPings,
    FaultKind::OneLink,
    FaultKind::Queue,
];

/// The faults that exclude no node under `patient` failure detection, if they are short.
const OUTAGES: &[FaultKind] = &[
    FaultKind::Stall,
    FaultKind::Unplug,
    FaultKind::Cut,
    FaultKind::SendOnly,
    FaultKind::ReceiveOnly,
    FaultKind::CutFromOne,
    FaultKind::OneWayCut,
    FaultKind::ManyCuts,
];

/// The faults that may get their victim excluded, however short they are.
const HARMFUL: &[FaultKind] = &[
    FaultKind::Crash,
    FaultKind::Kill,
    FaultKind::QuickRestart,
    FaultKind::Stop,
    FaultKind::Wiped,
    FaultKind::Loss,
    FaultKind::Delay,
    FaultKind::NarrowLink,
    FaultKind::ShortQueue,
    FaultKind::LatePackets,
    FaultKind::Corosync,
    FaultKind::WrongKey,
];

/// Which nodes the faults hit, and for how long.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FaultScope {
    /// One node, so briefly that the ring must not exclude it. All nodes count as healthy.
    Brief,
    /// A minority, for any length of time.
    Minority,
    /// Any nodes, for any length of time. Only safety and the final recovery are checked.
    All,
}

impl FaultScope {
    /// Draws the scope for a cluster of `nodes` nodes.
    fn draw(rng: &mut Rng, nodes: usize) -> Self {
        match *rng.pick(&[Self::Brief, Self::Minority, Self::Minority, Self::All]) {
            // With fewer than three nodes, no majority would be left.
            Self::Minority if nodes < 3 => Self::Brief,
            scope => scope,
        }
    }
}

/// Generates the plan of a seed. The order of the draws from `rng` determines what each seed means.
pub(super) fn draw(seed: u64, nodes: Option<u32>) -> Plan {
    let mut rng = Rng::new(seed ^ 0x4A25_B0D1);
    let world = World::draw(&mut rng, nodes);
    let all = world.settings.ids();
    let scope = FaultScope::draw(&mut rng, all.len());
    let home = *rng.pick(&all);
    // Without a fence device, nothing keeps a service from running twice once its node is lost.
    let has_database = scope == FaultScope::Brief && rng.chance(300);
    let is_patient = world.settings.timing.patience().is_some()
        || has_database && world.settings.timing.failure_detection() == FailureDetection::Auto;
    let has_database = has_database && is_patient;
    let mut draft = ScriptBuilder {
        world: &world,
        rng,
        script: Vec::new(),
        faults: Vec::new(),
        changes: BTreeSet::new(),
    };
    let boot = draft.boot();
    let length = world.round() * ROUNDS;
    let victims = match scope {
        FaultScope::Brief => draft.brief_faults(length, is_patient),
        FaultScope::Minority => draft.lasting_faults(length, (all.len() - 1) / 2),
        FaultScope::All => draft.lasting_faults(length, all.len()),
    };
    let spared: Vec<NodeId> = all
        .iter()
        .copied()
        .filter(|it| !victims.contains(it))
        .collect();
    draft.cause_faults();
    draft.starve_all(&spared, length);
    draft.add_traffic(length);
    let is_home_safe = spared.contains(&home) && world.scheduling_delay <= LEASE_SAFE_DELAY;
    let healthy = Healthy {
        keeps_resources: is_home_safe || scope == FaultScope::Brief && is_patient,
        nodes: if scope == FaultScope::Brief {
            all
        } else {
            spared
        },
        limit: delivery_limit(&world, &draft.faults),
        changes: draft.changes,
    };
    let description = describe(&world, &draft.faults);
    let mut script = draft.script;
    script.push((
        Instant::ZERO + length,
        ScriptCommand::Forget(world.settings.ids()),
    ));
    script.sort_by_key(|(at, _)| *at);
    let resources = [ADDRESS]
        .into_iter()
        .chain(has_database.then_some(DATABASE));
    Plan {
        script,
        faults_end: Instant::ZERO + length,
        service: Some(Service {
            world: description,
            boot,
            cib: cib(home, has_database),
            resources: resources.collect(),
            healthy: (scope != FaultScope::All).then_some(healthy),
        }),
        settings: world.settings,
    }
}

/// Describes a plan in one line: its world, and the kinds of fault that each node suffers.
fn describe(world: &World, faults: &[Fault]) -> String {
    let drawn: BTreeSet<_> = faults.iter().map(|it| (it.kind, it.host)).collect();
    let faults = drawn
        .iter()
        .map(|(kind, host)| format!("; {} of n{host}", kind.name()));
    [world.to_string()].into_iter().chain(faults).collect()
}

/// Returns the longest time for which changes of membership may hold up a message under these
/// faults.
fn delivery_limit(world: &World, faults: &[Fault]) -> Duration {
    // A delayed victim may stay a member, and then delays each rotation twice.
    let mut delays = VecMap::new();
    for fault in faults.iter().filter(|it| it.kind == FaultKind::Delay) {
        let longest = delays.entry(fault.host).or_default();
        *longest = (fault.delay * 2).max(*longest);
    }
    let delay: Duration = delays.values().sum();
    // The limit is three rounds, and the third is extended if a change of membership with the
    // delayed victims takes longer.
    let third = world.round().max(delay * CHANGE_ROTATIONS);
    world.round() * 2 + third + world.rotation() * CHANGE_ROTATIONS + world.settings.sync_time * 2
}

/// Returns a configuration whose resources prefer one node.
fn cib(home: NodeId, has_database: bool) -> String {
    let prefers =
        |id| format!(r#"<rsc_location id="{id}-home" rsc="{id}" node="n{home}" score="100"/>"#);
    let mut resources =
        format!(r#"<primitive id="{ADDRESS}" class="ocf" provider="heartbeat" type="IPaddr2"/>"#);
    let mut constraints = prefers(ADDRESS);
    if has_database {
        resources = format!(
            r#"{resources}<primitive id="{DATABASE}" class="ocf" provider="pacemaker" type="Dummy"/>"#
        );
        constraints += &prefers(DATABASE);
    }
    format!(
        r#"<cib validate-with="pacemaker-3.7" admin_epoch="0" epoch="0" num_updates="0"><configuration><crm_config>
<cluster_property_set id="options"><nvpair id="fencing" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
<nodes/><resources>{resources}</resources><constraints>{constraints}</constraints></configuration><status/></cib>"#
    )
}

/// A script under construction.
struct ScriptBuilder<'a> {
    /// The machines and the network.
    world: &'a World,
    /// The source of all choices.
    rng: Rng,
    /// The commands so far, in any order.
    script: Script,
    /// The faults so far.
    faults: Vec<Fault>,
    /// The times at which faults begin or end.
    changes: BTreeSet<Duration>,
}

impl ScriptBuilder<'_> {
    /// Applies the world's scheduling delays to these nodes for the first `length` of the run.
    fn starve_all(&mut self, nodes: &[NodeId], length: Duration) {
        let (delay, during) = (self.world.scheduling_delay, Duration::ZERO..length);
        for &node in nodes.iter().filter(|_| !delay.is_zero()) {
            for (at, command) in starve(&mut self.rng, node, &during, delay) {
                self.put(at, command);
            }
        }
    }

    fn put(&mut self, at: Duration, command: ScriptCommand) {
        self.script.push((Instant::ZERO + at, command));
    }

    fn on_network<R>(&self, call: impl FnOnce(Network<'_>) -> R) -> R {
        call(Network {
            settings: &self.world.settings,
            links: self.world.links,
            one_link: 0,
            usual: &|from, to| self.world.link(from, to),
        })
    }

    /// Adds the commands of all faults that were drawn.
    fn cause_faults(&mut self) {
        let mut faults = self.faults.clone();
        faults.retain(|it| it.kind != FaultKind::Resize);
        self.changes
            .extend(faults.iter().flat_map(|it| [it.time.start, it.time.end]));
        // Filtered pings only matter once the token is late, so the victim is also paused just
        // before the filter is removed.
        for filter in self
            .faults
            .iter()
            .filter(|it| it.kind == FaultKind::FilteredPings)
        {
            let Range { start, end } = filter.time;
            let pause = end.saturating_sub(filter.delay).max(start)..end;
            faults.push(Fault::new(FaultKind::Pause, filter.host, pause));
        }
        let commands = self.on_network(|network| network.script(&faults));
        self.script.extend(commands);
    }

    /// Returns a script that starts all nodes within a second, each with a process.
    fn boot(&mut self) -> Script {
        let all = self.world.settings.ids();
        for command in self.on_network(|network| network.reset_paths()) {
            self.put(Duration::ZERO, command);
        }
        for node in all {
            let (at, store) = (self.rng.duration(Duration::from_secs(1)), Store::Lost);
            self.put(at, ScriptCommand::Start { node, store });
            let (pid, group) = (1, GROUP.into());
            self.put(
                at + Duration::from_millis(500),
                ScriptCommand::Join { node, pid, group },
            );
        }
        self.script.sort_by_key(|(at, _)| *at);
        std::mem::take(&mut self.script)
    }

    /// Lets the nodes send a few messages in each round, and some seeds many more.
    fn add_traffic(&mut self, length: Duration) {
        let (all, pid) = (self.world.settings.ids(), 1);
        let (bursts, burst_max) = *self.rng.pick(&[(8, 1), (8, 1), (20, 20)]);
        for _ in 0..bursts * ROUNDS {
            let (at, node) = (self.rng.duration(length), *self.rng.pick(&all));
            for _ in 0..self.rng.range(1, burst_max) {
                let (group, len) = (GROUP.into(), *self.rng.pick(&[20, 200, 1000, 3000]));
                self.put(
                    at,
                    ScriptCommand::Send {
                        node,
                        pid,
                        group,
                        len,
                    },
                );
            }
        }
    }

    /// Picks one to three of the given kinds of fault that are possible in this environment, or
    /// occasionally none.
    fn pick_fault_kinds(&mut self, kinds: &[&[FaultKind]]) -> Vec<FaultKind> {
        let mut kinds = kinds.concat();
        kinds.retain(|kind| match kind {
            FaultKind::OneLink => self.world.links > 1,
            FaultKind::WrongKey => self.world.links > 0,
            _ => true,
        });
        if self.rng.chance(30) {
            kinds.clear();
        }
        swarm(&mut self.rng, &kinds, 3)
    }

    /// Draws faults of one node that must not get it excluded, with time to recover between them.
    /// Returns that node.
    fn brief_faults(&mut self, length: Duration, is_patient: bool) -> Vec<NodeId> {
        use FaultKind as K;
        let (settings, round) = (&self.world.settings, self.world.round());
        let (outages, longest) = if is_patient {
            (OUTAGES, settings.timing.token() / 2)
        } else {
            (&[][..], settings.timing.silence() * 2 / 5)
        };
        let (kinds, victim) = (
            self.pick_fault_kinds(&[HARMLESS, outages]),
            *self.rng.pick(&settings.ids()),
        );
        let generator = FaultGenerator {
            victims: vec![victim.0],
            delay_max: longest,
            ..FaultGenerator::new(settings.nodes, &kinds, Duration::ZERO..length, &[longest])
        };
        let mut at = self.rng.duration(round);
        while !kinds.is_empty() && at + round < length {
            let mut fault = generator.one(&mut self.rng, at);
            match fault.kind {
                // These faults don't stop the token, so they may last for a whole round.
                K::SlowDisk | K::FilteredPings | K::OneLink => fault.time.end = at + round,
                K::Busy | K::Queue => (fault.time.end, fault.delay) = (at + round, fault.delay / 2),
                _ => {}
            }
            at = fault.time.end + round + self.rng.duration(round);
            self.faults.push(fault);
        }
        vec![victim]
    }

    /// Draws faults of any length for up to `most` victims, which it returns. The faults of
    /// different victims overlap.
    fn lasting_faults(&mut self, length: Duration, most: usize) -> Vec<NodeId> {
        let (settings, round) = (&self.world.settings, self.world.round());
        let all = settings.ids();
        // Resizing needs an odd number of nodes, because removing one of them then leaves the size
        // of a majority unchanged.
        if all.len() % 2 == 1 && self.world.scheduling_delay.is_zero() && self.rng.chance(60) {
            let reloads_at = (most < all.len()).then_some(all[0]);
            self.resize(length / 10..length, reloads_at);
            return all[all.len() - 1..].to_vec();
        }
        let victims: BTreeSet<NodeId> = (0..most.min(4)).map(|_| *self.rng.pick(&all)).collect();
        let mut kinds = self.pick_fault_kinds(&[HARMLESS, OUTAGES, HARMFUL]);
        // Unless knet finds a relay in time, one end of a broken path must be excluded, and no node
        // can tell which end is faulty. A healthy node could be hit, so such faults are left out.
        let has_relays = self.world.links > 0 && self.world.rotation() <= RELAY_ROTATION_MAX;
        kinds.retain(|it| it.hits_one_host() || has_relays || most == all.len());
        let lengths = [round / 30, round / 3, round, round * 5];
        let generator = FaultGenerator {
            victims: victims.iter().map(|it| it.0).collect(),
            // The token still has to circulate within its timeout. Neither corosync nor ringwright
            // excludes a node that answers but delays the token for longer.
            delay_max: settings.timing.token() / 4 / u32::try_from(victims.len()).expect("few"),
            // The worst time for a fault is the change of membership that another fault has caused.
            clustering: (600, Duration::from_millis(400)),
            ..FaultGenerator::new(settings.nodes, &kinds, Duration::ZERO..length, &lengths)
        };
        self.faults = generator.in_turn(&mut self.rng, &[round / 10, round * 2]);
        victims.into_iter().collect()
    }

    /// Simulates an operator who removes the last node from all files, and later adds it again.
    /// With `reloads_at`, that node makes all members reload their files; otherwise they are
    /// restarted one after the other.
    fn resize(&mut self, time: Range<Duration>, reloads_at: Option<NodeId>) {
        let mut others = self.world.settings.ids();
        let last = others.pop().expect("a cluster has nodes");
        self.faults
            .push(Fault::new(FaultKind::Resize, last.0, time.clone()));
        let step = time.end.saturating_sub(time.start) / (2 * last.0);
        let middle = time.start + step * last.0;
        self.put(time.start, ScriptCommand::Leave(last));
        for (at, name) in [(time.start, SMALLER), (middle, WHOLE)] {
            for (turn, &node) in (1..).zip(&others) {
                let name = name.into();
                self.put(at, ScriptCommand::File { node, name });
                if reloads_at.is_none() {
                    self.put(at + step * turn, ScriptCommand::Restart(node));
                }
            }
            if let Some(node) = reloads_at {
                self.put(at + step, ScriptCommand::Reload(node));
            }
        }
        let back = middle + self.rng.duration(step * 2);
        self.put(back, ScriptCommand::Restart(last));
        self.changes
            .extend([time.start, time.start + step, middle + step, back]);
    }
}
