//! Draws a harsh schedule: first its world, then the kinds of its faults and whom they may hit, and then the faults.
//!
//! Each seed leaves most kinds of fault out altogether: Groce and others, "Swarm Testing". That a spared majority has to go on
//! serving while the faults last is the liveness mode of `TigerBeetle`'s simulator.

mod fault;
mod world;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ringwright_node::ring::FailureDetection;
use ringwright_node::{Instant, NodeId};

use super::{Plan, Service};
use crate::Rng;
use crate::check::healthy::Healthy;
use crate::script::{Script, Store, Verb};
use fault::{Draft, Fault};
use world::World;

const GROUP: &str = "probes";
const ADDRESS: &str = "address";
/// A resource that isn't leased, which makes a ring patient.
const DATABASE: &str = "database";

/// The time of the faults, in [rounds](World::round).
const ROUNDS: u32 = 6;

/// The rotations of the token from an agreement on members until their services are synchronised, rounded up.
const CHANGE_ROTATIONS: u32 = 12;

/// The longest wait for the processor that the lease of a fast ring bridges every time.
const WAIT_LEASED: Duration = Duration::from_millis(20);

/// The slowest ring whose relays are always found before a fast ring gives up on a path.
const RELAY_ROTATION_MAX: Duration = Duration::from_millis(60);

/// Whom the faults hit, and how hard.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reach {
    /// One node at a time, so briefly that the ring has promised to sit it out. All nodes count as healthy.
    Brief,
    /// A minority, for any length of time.
    Minority,
    /// Any nodes.
    All,
}

pub(super) fn draw(seed: u64, nodes: Option<u32>) -> Plan {
    let mut rng = Rng::new(seed ^ 0x4A25_B0D1);
    let world = World::draw(&mut rng, nodes);
    let all = world.settings.ids();
    let reach = match *rng.pick(&[Reach::Brief, Reach::Minority, Reach::Minority, Reach::All]) {
        Reach::Minority if all.len() < 3 => Reach::Brief,
        reach => reach,
    };
    let home = *rng.pick(&all);
    // Without a fence device, nothing keeps a service from running twice once its node is lost.
    let has_database = reach == Reach::Brief && rng.chance(300);
    let is_patient = world.settings.timing.patience().is_some()
        || has_database && world.settings.timing.failure_detection() == FailureDetection::Auto;
    let has_database = has_database && is_patient;
    let mut draft = Draft {
        world: &world,
        rng,
        script: Vec::new(),
        drawn: BTreeSet::new(),
        changes: BTreeSet::new(),
        delays: BTreeMap::new(),
    };
    let boot = draft.boot();
    let length = world.round() * ROUNDS;
    let victims = match reach {
        Reach::Brief => draft.brief_faults(length, is_patient),
        Reach::Minority => draft.lasting_faults(length, (all.len() - 1) / 2),
        Reach::All => draft.lasting_faults(length, all.len()),
    };
    let spared: Vec<NodeId> = all
        .iter()
        .copied()
        .filter(|it| !victims.contains(it))
        .collect();
    for &node in spared.iter().filter(|_| !world.wait.is_zero()) {
        draft.starve(node, Duration::ZERO..length, world.wait);
    }
    draft.work(length);
    let is_home_safe = spared.contains(&home) && world.wait <= WAIT_LEASED;
    let healthy = Healthy {
        keeps_resources: is_home_safe || reach == Reach::Brief && is_patient,
        nodes: if reach == Reach::Brief { all } else { spared },
        changes: draft.changes,
        limit: limit(&world, draft.delays.values().sum()),
    };
    let faults = draft
        .drawn
        .iter()
        .map(|(fault, node)| format!("; {fault:?} of n{node}"));
    let description = [world.to_string()].into_iter().chain(faults).collect();
    let mut script = draft.script;
    script.push((Instant::ZERO + length, Verb::Forget(world.settings.ids())));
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
            healthy: (reach != Reach::All).then_some(healthy),
        }),
        settings: world.settings,
    }
}

/// Returns how long a message may wait for changes of membership, if members add `delay` to each rotation.
fn limit(world: &World, delay: Duration) -> Duration {
    // A short delay has to fit into the third round.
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

impl Draft<'_> {
    /// Returns a script that starts all nodes within a second, each with a process.
    fn boot(&mut self) -> Script {
        let all = self.world.settings.ids();
        self.links(Duration::ZERO, (&all, &all), &|link| link);
        for node in all {
            let (at, store) = (self.rng.duration(Duration::from_secs(1)), Store::Lost);
            self.put(at, Verb::Start { node, store });
            let (pid, group) = (1, GROUP.into());
            self.put(
                at + Duration::from_millis(500),
                Verb::Join { node, pid, group },
            );
        }
        self.script.sort_by_key(|(at, _)| *at);
        std::mem::take(&mut self.script)
    }

    /// Lets the nodes send a few messages in each round, and some seeds many more.
    fn work(&mut self, length: Duration) {
        let (all, pid) = (self.world.settings.ids(), 1);
        let (bursts, burst_max) = *self.rng.pick(&[(8, 1), (8, 1), (20, 20)]);
        for _ in 0..bursts * ROUNDS {
            let (at, node) = (self.rng.duration(length), *self.rng.pick(&all));
            for _ in 0..self.rng.range(1, burst_max) {
                let (group, len) = (GROUP.into(), *self.rng.pick(&[20, 200, 1000, 3000]));
                self.put(
                    at,
                    Verb::Send {
                        node,
                        pid,
                        group,
                        len,
                    },
                );
            }
        }
    }

    /// Draws one to three of these kinds, or now and then none.
    fn swarm(&mut self, kinds: &[Fault]) -> Vec<Fault> {
        let possible = kinds.iter().filter(|it| it.is_possible(self.world));
        let possible: Vec<Fault> = possible.copied().collect();
        let count = if self.rng.chance(30) {
            0
        } else {
            self.rng.range(1, 3)
        };
        (0..count).map(|_| *self.rng.pick(&possible)).collect()
    }

    /// Adds faults that cost no node its place, with time to recover between them. Returns their victim.
    fn brief_faults(&mut self, length: Duration, is_patient: bool) -> Vec<NodeId> {
        let (timing, round) = (&self.world.settings.timing, self.world.round());
        let (outages, lapse_max) = if is_patient {
            (Fault::OUTAGES, timing.token() / 2)
        } else {
            (&[][..], timing.silence() * 2 / 5)
        };
        let kinds = self.swarm(&[Fault::HARMLESS, outages].concat());
        let victim = *self.rng.pick(&self.world.settings.ids());
        let mut at = self.rng.duration(round);
        while !kinds.is_empty() && at + round < length {
            let (fault, lapse) = (*self.rng.pick(&kinds), self.rng.duration(lapse_max));
            let (time, lapse) = match fault {
                Fault::SlowDisk | Fault::FilteredPings | Fault::OneLink => (round, lapse),
                Fault::Busy | Fault::Queue => (round, lapse / 2),
                _ => (lapse, lapse),
            };
            self.fault(fault, victim, at..at + time, lapse);
            at += time + round + self.rng.duration(round);
        }
        vec![victim]
    }

    /// Adds faults of any length for up to `most` victims, which it returns. Those of different victims overlap.
    fn lasting_faults(&mut self, length: Duration, most: usize) -> Vec<NodeId> {
        let all = self.world.settings.ids();
        // One node fewer leaves the majority of an odd number as it is.
        if all.len() % 2 == 1 && self.world.wait.is_zero() && self.rng.chance(60) {
            let reloads_at = (most < all.len()).then_some(all[0]);
            self.resize(length / 10..length, reloads_at);
            return all[all.len() - 1..].to_vec();
        }
        let mut victims: Vec<NodeId> = (0..most.min(4)).map(|_| *self.rng.pick(&all)).collect();
        victims.sort_unstable();
        victims.dedup();
        let (mut kinds, round) = (self.swarm(Fault::ALL), self.world.round());
        // Unless knet finds a relay in time, one end of a broken path has to go, and no node can tell which of them is to blame.
        let has_relays = self.world.links > 0 && self.world.rotation() <= RELAY_ROTATION_MAX;
        kinds.retain(|it| *it != Fault::OnePath || has_relays || most == all.len());
        // The token still has to get round in time: neither corosync nor we leave out a node that answers but delays it more.
        let lapse_max =
            self.world.settings.timing.token() / 4 / u32::try_from(victims.len()).expect("few");
        let mut earlier = Vec::new();
        for &victim in victims.iter().filter(|_| !kinds.is_empty()) {
            let mut at = self.rng.duration(round);
            // The worst time for a fault is the membership change that another one has caused.
            if !earlier.is_empty() && self.rng.chance(600) {
                at = *self.rng.pick(&earlier) + self.rng.duration(Duration::from_millis(400));
            }
            while at < length {
                let longest = *self.rng.pick(&[round / 30, round / 3, round, round * 5]);
                let end = length.min(at + self.rng.duration(longest));
                let (fault, lapse) = (*self.rng.pick(&kinds), self.rng.duration(lapse_max));
                self.fault(fault, victim, at..end, lapse);
                earlier.extend([at, end]);
                let rest = *self.rng.pick(&[round / 10, round * 2]);
                at = end + Duration::from_millis(1) + self.rng.duration(rest);
            }
        }
        victims
    }
}
