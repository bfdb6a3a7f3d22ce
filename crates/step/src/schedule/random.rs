//! Generates the schedule `random`: many messages and many overlapping faults, on a fast network.
//!
//! It stresses the safety properties of the ring and of process groups, and doesn't run resources.
//! Any node may be hit, so nothing is demanded of the cluster until the faults end.

use std::fmt::Write as _;
use std::time::Duration;

use ringwright_faults::{FaultGenerator, FaultKind};
use ringwright_totem::ring::FailureDetection;
use ringwright_totem::ring::keys::{Field, TIMING_KEYS};
use ringwright_totem::ring::timing::{Timing, TimingKeys};
use ringwright_totem::{Instant, NodeId};

use super::faults::Network;
use super::{Plan, conf};
use crate::Rng;
use crate::history::PAYLOAD_MIN;
use crate::script::{Link, Script, ScriptCommand, Store};
use crate::settings::Settings;

/// The groups that processes join: process 1 the first, process 2 the second.
const GROUPS: [&str; 2] = ["red", "blue"];

/// The kinds of fault, each with its weight.
const KINDS: [(FaultKind, usize); 19] = [
    (FaultKind::Kill, 3),
    (FaultKind::Crash, 1),
    (FaultKind::Wiped, 1),
    (FaultKind::Stop, 2),
    (FaultKind::KillAtStore, 2),
    (FaultKind::Pause, 2),
    (FaultKind::Partition, 4),
    (FaultKind::OneWayCut, 1),
    (FaultKind::ManyCuts, 2),
    (FaultKind::LossyPath, 1),
    (FaultKind::SmallMtu, 1),
    (FaultKind::UnreliableNetwork, 4),
    (FaultKind::ShortQueue, 1),
    (FaultKind::LostFrames, 2),
    (FaultKind::DuringChange, 2),
    (FaultKind::Unplug, 2),
    (FaultKind::LostAddress, 2),
    (FaultKind::EarlyStart, 1),
    (FaultKind::DuplicateAddress, 2),
];

/// One in this many seeds uses knet.
const KNET_ONE_IN: u64 = 4;

/// Of the seeds with short timeouts, one in this many keeps `patient` failure detection; the others
/// use `fast`.
const PATIENT_ONE_IN: u64 = 3;

/// One in this many seeds has slow disks.
const SLOW_DISK_ONE_IN: u64 = 5;

/// Generates the plan of a seed. The order of the draws from `rng` determines what each seed means.
pub(super) fn draw(seed: u64, nodes: Option<u32>) -> Plan {
    let mut rng = Rng::new(seed ^ 0x5C4E_D01E);
    let drawn = u32::try_from(rng.range(2, 7)).expect("the number is small");
    let mut settings = Settings::new(nodes.unwrap_or(drawn), rng.bits());
    let mut keys = TimingKeys::default();
    if rng.chance(700) {
        keys = short_keys(settings.seed.is_multiple_of(2));
        if !settings.seed.is_multiple_of(PATIENT_ONE_IN) {
            keys.failure_detection = FailureDetection::Fast;
        }
        let timing = Timing::resolve(&keys, settings.nodes as usize);
        settings.timing = timing.expect("within corosync's limits");
    }
    if rng.chance(100) {
        settings.quorum.wait_for_all = Some(1);
    }
    let mut links = 0;
    if seed % KNET_ONE_IN == KNET_ONE_IN - 1 {
        links = rng.range(1, 3);
        settings = on_knet(&settings, links, &mut keys);
    }
    if settings.seed.is_multiple_of(SLOW_DISK_ONE_IN) {
        settings.sync_time = settings.timing.token() / 2;
    }
    let round = settings.timing.token() + settings.timing.consensus();
    let length = round * u32::try_from(rng.range(1, 8)).expect("the number is small");
    let mut draft = ScriptBuilder {
        base: base_link(&mut rng, settings.timing.token()),
        nodes: settings.ids(),
        fault_rate: rng.range(1, 40),
        burst_rate: rng.range(0, 60),
        large: rng.chance(400),
        links,
        round,
        rng,
        script: Vec::new(),
    };
    draft.boot();
    draft.add_traffic(length);
    draft.add_faults(&settings, length);
    let end_of_faults = Instant::ZERO + length;
    draft.end_faults(end_of_faults);
    let mut script = draft.script;
    script.sort_by_key(|(at, _)| *at);
    Plan {
        settings,
        script,
        faults_end: end_of_faults,
        service: None,
    }
}

/// Returns short timers, so that much happens in little time. With `suspects_early`, nodes are
/// suspected sooner.
fn short_keys(suspects_early: bool) -> TimingKeys {
    let if_early = |value: u32| suspects_early.then_some(value);
    TimingKeys {
        detect_silence: if_early(200),
        detect_suspect_timeout: if_early(60),
        detect_pulse: if_early(30),
        token: Some(400),
        token_coefficient: Some(0),
        join: Some(30),
        merge: Some(60),
        fail_recv_const: Some(50),
        ..TimingKeys::default()
    }
}

/// Returns the same cluster on knet, with this number of links.
fn on_knet(settings: &Settings, links: u64, keys: &mut TimingKeys) -> Settings {
    let mut totem = format!(" failure_detection: {}\n", keys.failure_detection.word());
    for key in TIMING_KEYS {
        if let Field::Number(field) = key.field
            && let Some(value) = field(keys)
        {
            let _ = writeln!(totem, " {}: {value}", key.name);
        }
    }
    let waits = settings.quorum.wait_for_all == Some(1);
    let quorum = if waits { " wait_for_all: 1\n" } else { "" };
    let text = conf::text(settings.nodes, links, &totem, quorum);
    Settings::from_setup(conf::setup(&text), settings.seed)
}

/// Returns the link properties without faults: usually fast, but sometimes slow enough for phases
/// to last.
fn base_link(rng: &mut Rng, token: Duration) -> Link {
    let longest = match rng.below(4) {
        0 | 1 => return Link::default(),
        2 => token / 400,
        _ => token / 80,
    };
    Link {
        delay: longest / 2 + rng.duration(longest / 2),
        jitter: rng.duration(longest),
        reorder: if rng.chance(300) { 50 } else { 0 },
        ..Link::default()
    }
}

/// A script under construction, and the parameters that the seed has chosen for it.
struct ScriptBuilder {
    /// The source of all choices.
    rng: Rng,
    /// The ids of all nodes.
    nodes: Vec<NodeId>,
    /// The properties of every path while it has no fault.
    base: Link,
    /// The number of faults per eight rounds.
    fault_rate: u64,
    /// The number of message bursts per round.
    burst_rate: u64,
    /// True if messages of tens of kilobytes are sent.
    large: bool,
    /// The number of links of knet; 0 without knet.
    links: u64,
    /// The unit of time for the schedule: the token timeout plus the consensus timeout, which is
    /// how long it takes to declare a node failed.
    round: Duration,
    /// The commands so far, in any order.
    script: Script,
}

impl ScriptBuilder {
    fn put(&mut self, at: Duration, command: ScriptCommand) {
        self.script.push((Instant::ZERO + at, command));
    }

    fn node(&mut self) -> NodeId {
        *self.rng.pick(&self.nodes)
    }

    /// Starts a node and its processes.
    fn start(&mut self, at: Duration, node: NodeId, store: Store) {
        self.put(at, ScriptCommand::Start { node, store });
        self.start_processes(at, node);
    }

    /// Makes process 1, and half of the time process 2, join their groups shortly after `at`.
    fn start_processes(&mut self, at: Duration, node: NodeId) {
        for (pid, group) in (1..).zip(GROUPS.map(str::to_owned)) {
            let late = self.rng.duration(self.round / 50);
            if pid == 1 || self.rng.chance(500) {
                self.put(at + late, ScriptCommand::Join { node, pid, group });
            }
        }
    }

    /// Starts all nodes, either almost at once or spread over one round.
    fn boot(&mut self) {
        self.restore_links(Duration::ZERO);
        let spread = if self.rng.chance(500) {
            self.round / 1000
        } else {
            self.round
        };
        for node in self.nodes.clone() {
            let at = self.rng.duration(spread);
            self.start(at, node, Store::Lost);
        }
    }

    /// Resets all links to their properties without faults.
    fn restore_links(&mut self, at: Duration) {
        let (from, to, link) = (self.nodes.clone(), self.nodes.clone(), self.base.clone());
        self.put(at, ScriptCommand::Link { from, to, link });
    }

    /// Adds bursts of messages from random nodes, over a run of this length.
    fn add_traffic(&mut self, length: Duration) {
        let rounds = length.as_nanos() / self.round.as_nanos();
        let bursts = self.burst_rate * u64::try_from(rounds).unwrap_or(1);
        for _ in 0..bursts {
            let mut at = self.rng.duration(length);
            let node = self.node();
            let count = self.rng.range(1, 4) * self.rng.range(1, 4);
            for _ in 0..count {
                let len = self.draw_message_len();
                let pid = if self.rng.chance(700) { 1 } else { 2 };
                let group = GROUPS[pid as usize - 1].to_owned();
                self.put(
                    at,
                    ScriptCommand::Send {
                        node,
                        pid,
                        group,
                        len,
                    },
                );
                at += self.rng.duration(self.round / 2000);
            }
        }
    }

    /// Draws the length of a message in bytes. Most are short, but some need fragmenting.
    fn draw_message_len(&mut self) -> usize {
        let max = match self.rng.below(10) {
            0..=5 => 200,
            6..=8 => 3000,
            _ if self.large => 50_000,
            _ => 6000,
        };
        usize::try_from(self.rng.range(PAYLOAD_MIN as u64, max)).expect("the number is small")
    }

    /// Adds overlapping faults over a run of this length, and rejoins the groups after each
    /// restart.
    fn add_faults(&mut self, settings: &Settings, length: Duration) {
        let count = self.fault_rate * u64::try_from(length.as_millis()).unwrap_or(0)
            / (8 * u64::try_from(self.round.as_millis()).unwrap_or(1));
        let kinds = KINDS.map(|(kind, weight)| vec![kind; weight]).concat();
        // Faults last from a moment to longer than a change of membership.
        let lengths = [self.round / 50, self.round / 3, self.round * 3 / 2];
        let generator = FaultGenerator {
            clustering: (300, self.round / 100),
            delay_max: self.base.jitter * 32,
            ..FaultGenerator::new(settings.nodes, &kinds, Duration::ZERO..length, &lengths)
        };
        let network = Network {
            settings,
            links: self.links,
            one_link: 600,
            usual: &|_, _| self.base.clone(),
        };
        for (at, command) in network.script(&generator.overlapping(&mut self.rng, count.max(1))) {
            let at = at.since(Instant::ZERO);
            self.put(at, command.clone());
            match command {
                ScriptCommand::Start { node, .. } => self.start_processes(at, node),
                // The old daemon may have to leave first.
                ScriptCommand::Restart(node) => self.start_processes(at + self.round / 50, node),
                _ => {}
            }
        }
    }

    /// Ends all faults, and restarts most of the dead nodes.
    fn end_faults(&mut self, faults_end: Instant) {
        self.script.retain(|(at, _)| *at < faults_end);
        let at = faults_end.since(Instant::ZERO);
        self.put(at, ScriptCommand::Heal);
        self.restore_links(at);
        for of in self.nodes.clone() {
            self.put(at, ScriptCommand::Twin { of, on: false });
            self.put(at, ScriptCommand::Up(of));
        }
        // The ARP tables are flushed after all duplicate addresses are gone, so that no node learns
        // a wrong owner again.
        self.put(at, ScriptCommand::Forget(self.nodes.clone()));
        for node in self.nodes.clone() {
            self.put(at, ScriptCommand::Resume(node));
            if self.rng.chance(800) {
                self.start(at, node, Store::Kept);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::Setup;

    #[test]
    fn some_schedules_break_single_knet_links() {
        let plans: Vec<Plan> = (0..40).map(|seed| draw(seed, None)).collect();
        let is_knet = |plan: &&Plan| plan.settings.setup.as_ref().is_some_and(Setup::is_knet);
        let on_knet: Vec<&Plan> = plans.iter().filter(is_knet).collect();
        assert_eq!(on_knet.len(), 10);
        let commands = on_knet.iter().flat_map(|plan| &plan.script);
        let breaks_one = |command: &ScriptCommand| matches!(command, ScriptCommand::Link { link, .. } if link.only.is_some());
        assert!(commands.filter(|(_, command)| breaks_one(command)).count() > 10);
    }
}
