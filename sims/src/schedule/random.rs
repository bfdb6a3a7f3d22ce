//! Draws a random schedule: many messages and many faults at once, on a fast network.

use std::fmt::Write as _;
use std::time::Duration;

use ringwright_node::ring::keys::{Field, TIMING_KEYS};
use ringwright_node::ring::timing::{Timing, TimingKeys};
use ringwright_node::ring::{FailureDetection, PhaseName};
use ringwright_node::{Instant, NodeId};
use ringwright_totem::wire::Kind;

use super::{Plan, conf};
use crate::Rng;
use crate::history::PAYLOAD_MIN;
use crate::script::{Link, Script, Store, Verb};
use crate::settings::Settings;

/// The groups that processes join: process 1 the first, process 2 the second.
const GROUPS: [&str; 2] = ["red", "blue"];

/// One in this many seeds uses knet.
const KNET_ONE_IN: u64 = 4;

/// Of the seeds with short timers, one in this many is patient.
const PATIENT_ONE_IN: u64 = 3;

/// One in this many seeds has slow disks.
const SLOW_DISK_ONE_IN: u64 = 5;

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
    let pace = settings.timing.token() + settings.timing.consensus();
    let length = pace * u32::try_from(rng.range(1, 8)).expect("the number is small");
    let mut draft = Draft {
        base: base_link(&mut rng, settings.timing.token()),
        nodes: settings.ids(),
        fault_rate: rng.range(1, 40),
        burst_rate: rng.range(0, 60),
        large: rng.chance(400),
        links,
        pace,
        rng,
        script: Vec::new(),
    };
    draft.boot();
    draft.work(length);
    draft.faults(length);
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

/// Returns short timers, so that much happens in little time. With `suspects_early`, nodes are suspected sooner.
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

/// Returns the link properties without faults: usually fast, but sometimes slow enough for phases to last.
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

struct Draft {
    rng: Rng,
    nodes: Vec<NodeId>,
    base: Link,
    /// The number of faults in eight paces.
    fault_rate: u64,
    /// The number of message bursts in a pace.
    burst_rate: u64,
    /// True if messages of tens of kilobytes are sent.
    large: bool,
    /// The number of links of knet; 0 without knet.
    links: u64,
    /// The duration of a membership change in which a node is declared failed.
    pace: Duration,
    script: Script,
}

impl Draft {
    fn put(&mut self, at: Duration, verb: Verb) {
        self.script.push((Instant::ZERO + at, verb));
    }

    fn node(&mut self) -> NodeId {
        *self.rng.pick(&self.nodes)
    }

    /// Starts a node and its processes.
    fn start(&mut self, at: Duration, node: NodeId, store: Store) {
        self.put(at, Verb::Start { node, store });
        self.start_processes(at, node);
    }

    fn start_processes(&mut self, at: Duration, node: NodeId) {
        for (pid, group) in (1..).zip(GROUPS.map(str::to_owned)) {
            let late = self.rng.duration(self.pace / 50);
            if pid == 1 || self.rng.chance(500) {
                self.put(at + late, Verb::Join { node, pid, group });
            }
        }
    }

    fn boot(&mut self) {
        self.restore_links(Duration::ZERO);
        let spread = if self.rng.chance(500) {
            self.pace / 1000
        } else {
            self.pace
        };
        for node in self.nodes.clone() {
            let at = self.rng.duration(spread);
            self.start(at, node, Store::Lost);
        }
    }

    /// Resets all links to their properties without faults.
    fn restore_links(&mut self, at: Duration) {
        let (from, to, link) = (self.nodes.clone(), self.nodes.clone(), self.base.clone());
        self.put(at, Verb::Link { from, to, link });
    }

    fn work(&mut self, length: Duration) {
        let paces = length.as_nanos() / self.pace.as_nanos();
        let bursts = self.burst_rate * u64::try_from(paces).unwrap_or(1);
        for _ in 0..bursts {
            let mut at = self.rng.duration(length);
            let node = self.node();
            let count = self.rng.range(1, 4) * self.rng.range(1, 4);
            for _ in 0..count {
                let len = self.length();
                let pid = if self.rng.chance(700) { 1 } else { 2 };
                let group = GROUPS[pid as usize - 1].to_owned();
                self.put(
                    at,
                    Verb::Send {
                        node,
                        pid,
                        group,
                        len,
                    },
                );
                at += self.rng.duration(self.pace / 2000);
            }
        }
    }

    fn length(&mut self) -> usize {
        let max = match self.rng.below(10) {
            0..=5 => 200,
            6..=8 => 3000,
            _ if self.large => 50_000,
            _ => 6000,
        };
        usize::try_from(self.rng.range(PAYLOAD_MIN as u64, max)).expect("the number is small")
    }

    fn faults(&mut self, length: Duration) {
        let count = self.fault_rate * u64::try_from(length.as_millis()).unwrap_or(0)
            / (8 * u64::try_from(self.pace.as_millis()).unwrap_or(1));
        let mut at = Duration::ZERO;
        for _ in 0..count.max(1) {
            // Many faults follow soon after another one.
            at = if self.rng.chance(300) {
                (at + self.rng.duration(self.pace / 100)).min(length)
            } else {
                self.rng.duration(length)
            };
            self.fault(at);
        }
    }

    /// Draws the link of knet that a fault concerns; `None` for all.
    fn pick_link(&mut self) -> Option<u8> {
        let is_one = self.links > 1 && self.rng.chance(600);
        is_one.then(|| u8::try_from(self.rng.below(self.links)).expect("the number is small"))
    }

    /// Draws the duration of a fault: from an instant to more than a membership change.
    fn fault_duration(&mut self) -> Duration {
        let longest = match self.rng.below(3) {
            0 => self.pace / 50,
            1 => self.pace / 3,
            _ => self.pace * 3 / 2,
        };
        self.rng.duration(longest)
    }

    fn fault(&mut self, at: Duration) {
        let until = at + self.fault_duration();
        let node = self.node();
        match self.rng.below(16) {
            0 | 1 => {
                self.put(at, Verb::Crash(node));
                self.restart(until, node);
            }
            2 => {
                self.put(at, Verb::Leave(node));
                self.restart(until, node);
            }
            3 => {
                let durable = self.rng.chance(500);
                self.put(at, Verb::CrashAtStore { node, durable });
                self.restart(until, node);
            }
            4 => {
                self.put(at, Verb::Pause(node));
                self.put(until, Verb::Resume(node));
            }
            5 | 6 => self.partition(at, until),
            7 => self.one_way(at, until),
            8 | 9 => self.degrade_links(at, until),
            10 => {
                let kind = *self.rng.pick(&Kind::ALL);
                let count = u32::try_from(self.rng.range(1, 4)).expect("the number is small");
                let to = node;
                self.put(at, Verb::DropNext { to, kind, count });
            }
            11 => self.at_phase(at, node),
            12 | 13 => self.gap(at, until, node),
            14 => {
                self.put(at, Verb::Twin { of: node, on: true });
                self.put(at, Verb::Forget(self.nodes.clone()));
                self.put(
                    until,
                    Verb::Twin {
                        of: node,
                        on: false,
                    },
                );
                self.put(until, Verb::Forget(self.nodes.clone()));
            }
            _ => self.restart_at(at, until, node),
        }
    }

    fn restart(&mut self, at: Duration, node: NodeId) {
        let store = if self.rng.chance(850) {
            Store::Kept
        } else {
            Store::Lost
        };
        self.start(at, node, store);
    }

    /// Takes an interface down and up again.
    fn gap(&mut self, at: Duration, until: Duration, node: NodeId) {
        self.put(at, Verb::Down(node));
        if self.rng.chance(500) {
            self.put(at, Verb::Flush(node));
        }
        self.put(until, Verb::Up(node));
    }

    /// Restarts a daemon like a service manager, sometimes before its address is assigned.
    fn restart_at(&mut self, at: Duration, until: Duration, node: NodeId) {
        if self.rng.chance(500) {
            self.put(at, Verb::Flush(node));
            self.put(until, Verb::Up(node));
        }
        self.put(at, Verb::Restart(node));
        self.start_processes(until, node);
    }

    /// Splits the nodes into two sides of any size, sometimes partly healed first.
    fn partition(&mut self, at: Duration, until: Duration) {
        let (mut one, mut other) = (Vec::new(), Vec::new());
        for node in self.nodes.clone() {
            if self.rng.chance(500) {
                one.push(node);
            } else {
                other.push(node);
            }
        }
        let cut = Link {
            cut: true,
            only: self.pick_link(),
            ..self.base.clone()
        };
        for (from, to) in [(one.clone(), other.clone()), (other, one)] {
            let link = cut.clone();
            let verb = Verb::Link {
                from: from.clone(),
                to: to.clone(),
                link,
            };
            self.put(at, verb);
            let link = self.base.clone();
            let late = if self.rng.chance(200) {
                self.fault_duration()
            } else {
                Duration::ZERO
            };
            self.put(until + late, Verb::Link { from, to, link });
        }
    }

    fn one_way(&mut self, at: Duration, until: Duration) {
        let (from, to) = (vec![self.node()], vec![self.node()]);
        let only = self.pick_link();
        let link = Link {
            only,
            cut: self.rng.chance(600),
            loss: 700,
            len_max: if self.rng.chance(300) {
                600
            } else {
                usize::MAX
            },
            ..self.base.clone()
        };
        self.put(
            at,
            Verb::Link {
                from: from.clone(),
                to: to.clone(),
                link,
            },
        );
        let link = self.base.clone();
        self.put(until, Verb::Link { from, to, link });
    }

    fn degrade_links(&mut self, at: Duration, until: Duration) {
        let small = |rng: &mut Rng| u32::try_from(rng.below(250)).expect("the number is small");
        let only = self.pick_link();
        let link = Link {
            only,
            loss: small(&mut self.rng),
            duplicate: small(&mut self.rng),
            reorder: small(&mut self.rng),
            jitter: self.base.jitter * 4,
            ..self.base.clone()
        };
        let (from, to) = (self.nodes.clone(), self.nodes.clone());
        self.put(at, Verb::Link { from, to, link });
        self.restore_links(until);
    }

    /// Applies a verb in the middle of a membership change.
    fn at_phase(&mut self, at: Duration, node: NodeId) {
        let phases = [
            PhaseName::Gather,
            PhaseName::Commit,
            PhaseName::Recovery,
            PhaseName::Operational,
        ];
        let phase = *self.rng.pick(&phases);
        let other = self.node();
        let link = Link {
            cut: true,
            ..self.base.clone()
        };
        let then = match self.rng.below(4) {
            0 => Verb::Crash(other),
            1 => Verb::Pause(other),
            2 => Verb::Link {
                from: vec![node],
                to: vec![other],
                link,
            },
            _ => Verb::Link {
                from: self.nodes.clone(),
                to: vec![other],
                link,
            },
        };
        let then = Box::new(then);
        self.put(at, Verb::When { node, phase, then });
        let late = self.fault_duration();
        self.put(at + late, Verb::Resume(other));
        self.start(at + late, other, Store::Kept);
        if self.rng.chance(700) {
            self.restore_links(at + late);
        }
    }

    /// Ends all faults, and restarts most of the dead nodes.
    fn end_faults(&mut self, faults_end: Instant) {
        self.script.retain(|(at, _)| *at < faults_end);
        let at = faults_end.since(Instant::ZERO);
        self.put(at, Verb::Heal);
        self.restore_links(at);
        for of in self.nodes.clone() {
            self.put(at, Verb::Twin { of, on: false });
            self.put(at, Verb::Up(of));
        }
        // Must come last, so that no node learns a wrong owner again.
        self.put(at, Verb::Forget(self.nodes.clone()));
        for node in self.nodes.clone() {
            self.put(at, Verb::Resume(node));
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
        let verbs = on_knet.iter().flat_map(|plan| &plan.script);
        let breaks_one =
            |verb: &Verb| matches!(verb, Verb::Link { link, .. } if link.only.is_some());
        assert!(verbs.filter(|(_, verb)| breaks_one(verb)).count() > 10);
    }
}
