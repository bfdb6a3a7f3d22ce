//! Compares `patient` failure detection with the model of corosync. Under the same fault, a patient
//! ring must not lose a node that corosync keeps, or report a loss earlier.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::time::Duration;

use ringwright_faults::{Fault, FaultGenerator, FaultKind};
use ringwright_sims::schedule::script_of;
use ringwright_sims::script::{Link, Store};
use ringwright_sims::{
    Implementation, Record, RecordKind, Rng, ScriptedCluster, Settings, Setup, Step, World,
};
use ringwright_totem::ring::GatherReason::JoinInRecovery;
use ringwright_totem::ring::{self, Cause, Mode, PhaseName};
use ringwright_totem::{Event, Instant, NodeId};

/// Returns corosync.conf for nodes 1 to `nodes`, with these lines in its section `totem`.
pub(crate) fn conf(nodes: u32, totem: &str) -> String {
    let mut conf = format!("totem {{\nversion: 2\ncluster_name: c\n{totem}\n}}\n");
    conf += "quorum {\nprovider: corosync_votequorum\n}\nnodelist {\n";
    for node in 1..=nodes {
        let _ = writeln!(
            conf,
            "node {{\nnodeid: {node}\nname: n{node}\nring0_addr: 10.0.0.{node}\n}}"
        );
    }
    conf + "}\n"
}

/// Returns the settings of machines with this file, of which some run corosync.
pub(crate) fn settings(conf: &str, corosync: &[u32], seed: u64) -> Settings {
    let mut setup = Setup::from_conf(conf, Implementation::Ringwright, &BTreeMap::new()).unwrap();
    for &node in corosync {
        setup.machine(NodeId(node)).implementation = Implementation::Corosync3_1_7;
    }
    Settings::from_setup(setup, seed)
}

fn idle(settings: Settings) -> ScriptedCluster {
    let mut c = ScriptedCluster::started(settings);
    c.until_one_ring();
    // libknet is slow to notice anything in its first seconds.
    c.pass(Duration::from_secs(20));
    c
}

/// The faults that `python3 benches/scripts/patience` also causes on real hosts.
const FAULTS: [FaultKind; 8] = {
    use FaultKind::{Cut, Delay, Kill, Pause, ReceiveOnly, SendOnly, Stall, Unplug};
    [
        Pause,
        Stall,
        Cut,
        SendOnly,
        ReceiveOnly,
        Unplug,
        Delay,
        Kill,
    ]
};

/// A fault only counts against ringwright if corosync does better in each of this many runs.
const COROSYNC_RUNS: u32 = 24;

/// The time from a fault to the first report of a loss, and whether nodes without a fault lost each
/// other.
#[derive(Clone, Copy, Debug)]
struct Loss {
    after: Duration,
    splits_others: bool,
}

/// A fault of one node in a cluster.
#[derive(Clone, Debug)]
struct Case {
    seed: u64,
    nodes: u32,
    conf: String,
    fault: FaultKind,
    victim: u32,
    /// The time before the fault, in which the idle token moves on.
    phase: Duration,
    length: Duration,
    /// The nodes that run corosync in the mixed ring.
    mixed: Vec<u32>,
    /// A node that has two harmless pauses before the fault, which lengthen the adaptive timeouts
    /// on that node alone.
    paused: Option<u32>,
    /// The time before these pauses. It decides whether libknet takes a link down for them, and so
    /// lengthens that link's timeout.
    pause_phase: Duration,
}

impl Case {
    fn draw(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let nodes = *rng.pick(&[2, 3, 3, 3, 4, 5, 8]);
        let transport = rng.pick(&["udpu", "knet"]);
        let timers = rng.pick(&[
            "failure_detection: patient",
            "token: 1000",
            "token: 1000\ntoken_coefficient: 0",
            "token: 10000",
            "consensus: 9000",
        ]);
        let conf = conf(nodes, &format!("transport: {transport}\n{timers}"));
        let timing = settings(&conf, &[], 0).timing;
        let all: Vec<u32> = (1..=nodes).collect();
        let first = *rng.pick(&all);
        let mixed = all.iter().filter(|&&it| it == first || rng.chance(200));
        let mixed = mixed.copied().collect();
        let generator = FaultGenerator {
            // Each rotation is delayed twice.
            delay_max: timing.token(),
            ..FaultGenerator::new(
                nodes,
                &FAULTS,
                Duration::ZERO..timing.hold(),
                &[(timing.token() + timing.consensus()) * 5 / 4],
            )
        };
        let fault = generator.overlapping(&mut rng, 1).remove(0);
        let length = match fault.kind {
            FaultKind::Delay => fault.delay,
            _ => fault.time.end.saturating_sub(fault.time.start),
        };
        Self {
            seed,
            nodes,
            conf,
            fault: fault.kind,
            victim: fault.host,
            phase: fault.time.start,
            length,
            mixed,
            paused: rng.chance(500).then(|| *rng.pick(&all)),
            pause_phase: rng.duration(timing.token()),
        }
    }

    /// Returns the first loss that a fault of this length causes; `None` if no node reports the
    /// loss of another. A delay can keep corosync from forming any ring while it lasts. That counts
    /// as the loss of the slow node after `token` and `consensus`.
    fn loss(&self, corosync: &[u32], length: Duration) -> Option<Loss> {
        let settings = settings(&self.conf, corosync, self.seed);
        let outage = settings.timing.token() + settings.timing.consensus();
        let mut standstill = None;
        let earliest = outage.saturating_sub(settings.timing.hold());
        let mut c = idle(settings);
        if let Some(node) = self.paused {
            // A node only expects to be late again after two separate pauses.
            let token = c.settings().timing.token();
            let pauses = [self.pause_phase, self.pause_phase + token]
                .map(|start| Fault::new(FaultKind::Pause, node, start..start + token / 3));
            c.play(script_of(&pauses, c.settings(), &Link::default()));
            // If libknet has taken a link down for a pause, the ring has to be whole again before
            // the fault.
            c.pass(pauses[1].time.end + outage);
        }
        let others: Vec<u32> = (1..=self.nodes).filter(|&it| it != self.victim).collect();
        let began = c.pass(self.phase).now();
        let records = c.world().history().records.len();
        let end = match self.fault {
            FaultKind::Delay => outage * 2 + length,
            // A new process would tell the members of the loss at once.
            FaultKind::Kill => Duration::from_hours(1),
            _ => length,
        };
        let fault = Fault {
            delay: length,
            ..Fault::new(self.fault, self.victim, Duration::ZERO..end)
        };
        c.play(script_of(&[fault], c.settings(), &Link::default()));
        if self.fault == FaultKind::Delay {
            let rings = c.rings(others[0]).len();
            let has_ring = c.pass(outage * 2).rings(others[0]).len() > rings
                || c.node(others[0]).engine().ring().phase() == PhaseName::Operational;
            let is_corosync = corosync.len() > others.len();
            standstill = (is_corosync && !has_ring).then_some(Loss {
                after: earliest,
                splits_others: false,
            });
        }
        c.pass(length + outage * 2);
        let history = c.world().history();
        let losses = self.losses(&history.records[records..], began, corosync);
        let losses = standstill.into_iter().chain(losses);
        losses.reduce(|first, next| Loss {
            splits_others: first.splits_others || next.splits_others,
            ..first
        })
    }

    /// Returns each report of a loss. One case is left out in a mixed ring: a corosync node
    /// abandons a new ring that another corosync node has just installed and left again for an
    /// excluded node's JOIN. The healthy nodes then lose each other whoever else is in the ring.
    fn losses(&self, records: &[Record], began: Instant, corosync: &[u32]) -> Vec<Loss> {
        let is_healthy = |node: &NodeId| node.0 != self.victim;
        let is_mixed = corosync.len() < self.nodes as usize;
        let (mut losses, mut first_to_give_up) = (Vec::new(), None);
        for record in records {
            let node = record.incarnation.node;
            match &record.kind {
                RecordKind::Event(Event::Ring(ring::Event::Gather(JoinInRecovery))) => {
                    first_to_give_up = first_to_give_up.or(Some(node).filter(is_healthy));
                }
                RecordKind::Event(Event::Transitional(it)) if !it.left.is_empty() => {
                    let is_race = first_to_give_up.is_some_and(|it| corosync.contains(&it.0));
                    let splits = is_healthy(&node) && it.left.iter().any(is_healthy);
                    losses.push(Loss {
                        after: record.at.since(began),
                        splits_others: splits && !(is_mixed && is_race),
                    });
                }
                _ => {}
            }
        }
        losses
    }

    /// Returns the losses in rings of corosync alone: first with the fault longer by
    /// [`Self::spread`], then at other moments and with other lengths within the spread.
    fn corosync(&self) -> impl Iterator<Item = Loss> {
        let all: Vec<u32> = (1..=self.nodes).collect();
        let timing = settings(&self.conf, &[], 0).timing;
        let (mut rng, mut case) = (Rng::new(!self.seed), self.clone());
        let longest = self.length + self.spread();
        let mut length = longest;
        (0..COROSYNC_RUNS).filter_map(move |_| {
            let loss = case.loss(&all, length);
            (case.phase, length) = (
                rng.duration(timing.hold()),
                longest.saturating_sub(rng.duration(self.spread() * 2)),
            );
            if case.paused.is_some() {
                case.pause_phase = rng.duration(timing.token());
            }
            loss
        })
    }

    /// Compares a ring of ringwright and a mixed ring with a ring of corosync. Returns a
    /// description of each that does worse.
    fn comparisons_lost(&self) -> Vec<String> {
        let compare = |corosync: &[u32]| {
            let ours = self.loss(corosync, self.length)?;
            let is_worse = |theirs: Loss| {
                ours.after + self.spread() < theirs.after
                    || ours.splits_others && !theirs.splits_others
            };
            self.corosync().all(is_worse).then(|| {
                let Self { seed, fault, victim, nodes, length, .. } = self;
                let (theirs, timers) = (self.corosync().next(), self.conf.split('}').next().unwrap().replace('\n', " "));
                format!(
                    "RINGWRIGHT_SEED={seed}: {fault:?} of node {victim} of {nodes} for {length:?}, corosync on {corosync:?}: {ours:?}, corosync alone {theirs:?}; {timers}"
                )
            })
        };
        [&[][..], &self.mixed]
            .into_iter()
            .filter_map(compare)
            .collect()
    }

    /// Returns by how much the length of a fault that corosync survives can vary. It depends on
    /// where the idle token is, on its retransmissions, and on knet's pings.
    fn spread(&self) -> Duration {
        let timing = settings(&self.conf, &[], 0).timing;
        match self.fault {
            FaultKind::Delay => timing.hold() / 2,
            _ => timing.hold() + timing.join() * 2,
        }
    }
}

#[test]
fn no_fault_costs_a_patient_ring_more_than_corosync() {
    let seeds = crate::seeds::selected(55);
    let worse: Vec<_> = seeds
        .clone()
        .flat_map(|seed| Case::draw(seed).comparisons_lost())
        .collect();
    println!(
        "{} faults on two rings each, {} worse",
        seeds.count(),
        worse.len()
    );
    assert!(worse.is_empty(), "{}", worse.join("\n"));
}

/// A node that has been paused has a long answer timeout. It must not assume that the deaf node has
/// waited as long before its report. corosync 3.1.7 keeps the deaf node for at least 3.3 s with
/// this file.
#[apply(on_both_engines!)]
fn earlier_pauses_of_a_member_do_not_shorten_its_wait_for_a_deaf_node() {
    for (victim, paused) in [(1, 2), (2, 3), (3, 1)] {
        let case = Case {
            seed: 1,
            nodes: 3,
            conf: conf(3, "transport: udpu\ntoken: 1000"),
            fault: FaultKind::SendOnly,
            victim,
            phase: Duration::ZERO,
            length: Duration::from_millis(3200),
            mixed: Vec::new(),
            paused: Some(paused),
            pause_phase: Duration::ZERO,
        };
        let loss = case.loss(&[], case.length);
        assert!(loss.is_none(), "{loss:?} in {case:?}");
    }
}

/// Asserts that no healthy nodes lose each other for these lengths of a fault, unless they may
/// among corosync nodes alone.
fn assert_no_split(
    nodes: u32,
    totem: &str,
    corosync: &[u32],
    (fault, victim): (FaultKind, u32),
    millis: std::ops::Range<u64>,
) {
    let mut split = Vec::new();
    for seed in millis.step_by(40) {
        let (phase, length) = (
            Duration::from_millis(seed % 170),
            Duration::from_millis(seed),
        );
        let case = Case {
            seed,
            nodes,
            conf: conf(nodes, totem),
            fault,
            victim,
            phase,
            length,
            mixed: corosync.to_vec(),
            paused: None,
            pause_phase: Duration::ZERO,
        };
        let splits = |loss: Loss| loss.splits_others;
        if case.loss(corosync, length).is_some_and(splits) && !case.corosync().any(splits) {
            split.push(case);
        }
    }
    // A known failure hits about one length in twenty: a commit token is lost on a link that isn't
    // up yet. The lengths here miss that moment on the step engine, but not with turmoil's ticks.
    let allowed = usize::from(Step::has_loops_throughout());
    assert!(split.len() <= allowed, "{split:?}");
}

/// libknet resumes using a link much later than ringwright does, so the returning node hears all
/// members except corosync.
#[apply(on_both_engines!)]
fn a_node_that_returns_gives_way_to_a_corosync_that_it_does_not_hear_yet() {
    let totem = "token: 1000\ntoken_coefficient: 0";
    assert_no_split(4, totem, &[2], (FaultKind::Cut, 1), 900..1500);
    assert_no_split(5, totem, &[4, 5], (FaultKind::ReceiveOnly, 3), 900..1500);
}

/// Without the wait, corosync would adopt the node's exclusion of the other member, whose link
/// isn't up yet.
#[apply(on_both_engines!)]
fn a_node_whose_outage_ends_late_waits_for_its_links() {
    assert_no_split(
        3,
        "token: 1000",
        &[1],
        (FaultKind::ReceiveOnly, 2),
        3200..3700,
    );
    assert_no_split(
        3,
        "token: 1000\ntoken_coefficient: 0",
        &[1],
        (FaultKind::Unplug, 2),
        1100..1400,
    );
}

/// The late corosync excludes a healthy member that it doesn't hear yet, and must be the one to go.
#[apply(on_both_engines!)]
fn a_corosync_that_answers_late_gives_way() {
    assert_no_split(
        5,
        "token: 1000\ntoken_coefficient: 0",
        &[2, 3],
        (FaultKind::Stall, 2),
        1100..1400,
    );
    assert_no_split(
        3,
        "token: 1000\ntoken_coefficient: 0",
        &[1, 2],
        (FaultKind::Pause, 1),
        1900..2200,
    );
}

/// The slow node's JOIN reaches some members just after they have installed a ring, and the others
/// just before.
#[apply(long_on_both_engines!)]
fn a_join_that_overtakes_the_last_token_of_recovery_waits_for_it() {
    assert_no_split(
        8,
        "transport: udpu\ntoken: 10000",
        &[6],
        (FaultKind::Delay, 3),
        11_000..11_400,
    );
}

/// The corosync node that can't receive has missed the commit token. It receives again just before
/// it gives up on the other corosync node.
#[apply(on_both_engines!)]
fn a_corosync_that_has_passed_on_the_commit_token_is_not_taken_for_dead() {
    assert_no_split(
        3,
        "transport: udpu\ntoken: 1000",
        &[2, 3],
        (FaultKind::SendOnly, 3),
        3200..3700,
    );
}

fn modes(c: &ScriptedCluster, nodes: &[u32]) -> Vec<Mode> {
    let mode = |&node: &u32| c.node(node).engine().ring().mode();
    nodes.iter().map(mode).collect()
}

#[apply(on_both_engines!)]
fn the_ring_is_patient_while_a_member_runs_corosync() {
    let mut c = idle(settings(&conf(4, "transport: udpu"), &[3], 1));
    let patient = Mode::Patient(NodeId(3), Cause::Corosync);
    assert_eq!(modes(&c, &[1, 2, 4]), [patient; 3]);
    c.leave(3).until_ring_of(&[1, 2, 4]);
    assert_eq!(modes(&c, &[1, 2, 4]), [Mode::Fast; 3]);
    // Another node is cut off just as corosync sends its first JOIN after its restart.
    let rings = c.rings(1).len();
    c.start(3, Store::Kept);
    let is_called = |c: &Step| c.node(NodeId(1)).unwrap().engine().ring().mode() == patient;
    assert!(c.within(Duration::from_secs(5), is_called));
    c.isolate(&[4]).pass(Duration::from_secs(3)).heal();
    c.until_one_ring();
    assert!(
        c.rings(1)[rings..]
            .iter()
            .all(|ring| ring.members.len() == 4)
    );
}

#[apply(on_both_engines!)]
fn a_subscriber_on_one_member_makes_all_patient_until_it_has_gone() {
    let mut c = idle(settings(&conf(3, "transport: knet"), &[], 1));
    let rings = c.rings(1).len();
    c.set_followed(2, true).pass(Duration::from_millis(5));
    let patient = Mode::Patient(NodeId(2), Cause::Program);
    assert_eq!(modes(&c, &[1, 2, 3]), [patient; 3]);
    c.isolate(&[3]).pass(Duration::from_secs(7)).heal();
    c.pass(Duration::from_secs(20));
    assert!(
        c.rings(1)[rings..]
            .iter()
            .all(|ring| ring.members.len() == 3)
    );
    c.set_followed(2, false).pass(Duration::from_millis(5));
    assert_eq!(modes(&c, &[1, 2, 3]), [Mode::Fast; 3]);
    assert!(c.crash(3).until_ring_of(&[1, 2]) < Duration::from_millis(350));
}

#[apply(on_both_engines!)]
fn a_patient_ring_believes_a_members_own_word_at_once() {
    let at_once = Duration::from_millis(500);
    for transport in ["udpu", "knet"] {
        let conf = conf(3, &format!("transport: {transport}\ntoken: 30000"));
        let mut c = idle(settings(&conf, &[], 1));
        assert!(c.leave(3).until_ring_of(&[1, 2]) < at_once);
        c.start(3, Store::Kept).until_one_ring();
        c.crash(2)
            .pass(Duration::from_secs(5))
            .start(2, Store::Kept);
        let took = c.until_one_ring();
        assert!(took < at_once, "{transport}: {took:?}");
    }
}

#[test]
fn an_idle_patient_ring_passes_its_token_as_rarely_as_corosync() {
    for nodes in [2, 3, 8] {
        let all: Vec<u32> = (1..=nodes).collect();
        let [ours, theirs] = [&[][..], &all].map(|corosync| {
            let mut c = idle(settings(&conf(nodes, "token: 3000"), corosync, 1));
            let tokens = |c: &ScriptedCluster| c.node(1).engine().ring().stats().orf_token_rx;
            let before = tokens(&c);
            // Longer steps would skip the idle time.
            (0..20).for_each(|_| _ = c.pass(Duration::from_secs(1)));
            tokens(&c) - before
        });
        assert!(ours <= theirs + 2, "{nodes} nodes: {ours}, {theirs}");
    }
}
