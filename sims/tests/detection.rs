//! A fast ring detects failures early, and without false alarms.
//!
//! Times are those of `token: 1000`, for which corosync's token timeout is 1.65 s with three nodes
//! and 10.1 s with sixteen.

use std::collections::BTreeMap;
use std::time::Duration;

use ringwright_sims::script::{Link, ScriptCommand, Store};
use ringwright_sims::{Implementation, Rng, ScriptedCluster, Settings, Setup, Step};
use ringwright_totem::ring::timing::{Timing, TimingKeys};
use ringwright_totem::ring::{self, FailureDetection, GatherReason, PhaseName};
use ringwright_totem::{Event, NodeId};

/// Maximum detection time of a killed process: twice the hold time of an idle token, a JOIN, and a
/// margin for forming the ring.
const KILLED: Duration = Duration::from_millis(350);
/// Maximum detection time of a cut-off host: 1.5 times the hold time of an idle token, the ping
/// timeout, and a margin for forming the ring.
const CUT_OFF: Duration = Duration::from_millis(320);

fn keys() -> TimingKeys {
    TimingKeys {
        token: Some(1000),
        failure_detection: FailureDetection::Fast,
        ..TimingKeys::default()
    }
}

fn timing(nodes: u32) -> Timing {
    Timing::resolve(&keys(), nodes as usize).expect("within corosync's limits")
}

fn settings(nodes: u32, seed: u64) -> Settings {
    settings_with(&keys(), nodes, seed)
}

fn settings_with(keys: &TimingKeys, nodes: u32, seed: u64) -> Settings {
    Settings {
        timing: Timing::resolve(keys, nodes as usize).expect("within corosync's limits"),
        ..Settings::new(nodes, seed)
    }
}

fn started(settings: Settings) -> ScriptedCluster {
    let nodes = settings.nodes;
    let mut c = ScriptedCluster::not_started(settings);
    for node in 1..=nodes {
        c.start(node, Store::Lost);
    }
    c.until_one_ring();
    // Long enough for the ring to become idle.
    c.pass(Duration::from_secs(20));
    c
}

fn but(nodes: u32, one: u32) -> Vec<u32> {
    (1..=nodes).filter(|&node| node != one).collect()
}

fn gathered(reason: GatherReason) -> impl Fn(&Event) -> bool {
    move |event| *event == Event::Ring(ring::Event::Gather(reason))
}

#[test]
fn skipped_idle_time_delays_no_detection() {
    let after = |idle: Duration| {
        let mut c = started(settings(3, 5));
        c.pass(idle);
        let datagrams = c.world().traffic().all().datagrams;
        c.crash(2);
        (datagrams, c.until_ring_of(&[1, 3]))
    };
    let (minute, hour) = (
        after(Duration::from_mins(1)),
        after(Duration::from_hours(1)),
    );
    assert_eq!(minute, hour);
}

#[apply(on_both_engines!)]
fn no_time_is_skipped_with_a_duplicate_address() {
    let mut c = started(settings(3, 5));
    let twin = |on| ScriptCommand::Twin { of: NodeId(2), on };
    c.apply(&twin(true)).pass(Duration::from_mins(1));
    let datagrams = c.world().traffic().all().datagrams;
    c.pass(Duration::from_mins(1));
    assert!(c.world().traffic().all().datagrams > datagrams + 100);
    c.apply(&twin(false)).until_one_ring();
}

#[apply(on_both_engines!)]
fn a_killed_process_is_detected_within_rotations() {
    for nodes in [3, 8, 16] {
        for dead in [1, 2, nodes] {
            let mut c = started(settings(nodes, 5));
            c.crash(dead);
            let took = c.until_ring_of(&but(nodes, dead));
            assert!(took < KILLED, "{dead} of {nodes}: {took:?}");
        }
    }
}

#[apply(on_both_engines!)]
fn a_cut_off_host_is_detected_ten_times_sooner() {
    // On turmoil each hop takes a tick, which in a large ring adds up to more than the margin.
    let is_timed = |nodes: &u32| *nodes <= 5 || !Step::has_loops_throughout();
    for nodes in [3, 5, 8, 16].into_iter().filter(is_timed) {
        for gone in [1, nodes] {
            let mut c = started(settings(nodes, 5));
            let others = but(nodes, gone);
            c.cut(&[gone], &others);
            let took = c.until_ring_of(&others);
            assert!(took < CUT_OFF, "{gone} of {nodes}: {took:?}");
            c.until_ring_of(&[gone]);
            c.heal();
            let took = c.until_one_ring();
            assert!(took < Duration::from_millis(500), "healed in {took:?}");
        }
    }
}

#[apply(on_both_engines!)]
fn a_killed_process_is_detected_late_without_hints() {
    let mut settings = settings(3, 5);
    settings.timing = settings.timing.as_corosync();
    let (token, consensus) = (settings.timing.token(), settings.timing.consensus());
    let mut c = started(settings);
    c.crash(2);
    assert!(c.until_ring_of(&[1, 3]) > (token + consensus).saturating_sub(token / 4));
}

#[apply(on_both_engines!)]
fn each_detection_key_can_be_disabled() {
    let of = |keys: TimingKeys| started(settings_with(&keys, 3, 5));
    let mut c = of(TimingKeys {
        detect_refused: Some(false),
        ..keys()
    });
    assert!(c.crash(2).until_ring_of(&[1, 3]) > Duration::from_secs(1));
    let mut c = of(TimingKeys {
        detect_unreachable: Some(0),
        ..keys()
    });
    let took = c.cut(&[2], &[1, 3]).until_ring_of(&[1, 3]);
    assert!(took > Duration::from_secs(1), "{took:?}");
    let keys = || TimingKeys {
        detect_unreachable: Some(0),
        ..keys()
    };
    let mut c = of(TimingKeys {
        detect_silence: Some(0),
        ..keys()
    });
    let token = timing(3).token();
    assert!(c.cut(&[2], &[1, 3]).until_ring_of(&[1, 3]) > token);
    let mut c = of(TimingKeys {
        detect_suspect_timeout: Some(0),
        ..keys()
    });
    let consensus = timing(3).consensus();
    assert!(c.cut(&[2], &[1, 3]).until_ring_of(&[1, 3]) > consensus);
    let mut c = of(TimingKeys {
        detect_unplugged: Some(false),
        ..keys()
    });
    c.apply(&ScriptCommand::Down(NodeId(2)))
        .pass(Duration::from_millis(700));
    assert!(!c.emitted(2, gathered(GatherReason::Unplugged)));
}

#[apply(on_both_engines!)]
fn a_node_without_an_address_is_alone_at_once() {
    let mut c = started(settings(8, 3));
    c.apply(&ScriptCommand::Down(NodeId(3)));
    let took = c.until_ring_of(&[3]);
    assert!(took < Duration::from_millis(700), "{took:?}");
    assert!(!c.is_quorate(3));
    c.apply(&ScriptCommand::Up(NodeId(3)));
    c.until_settled();
}

/// Returns the number of rings that a node installed while a disturbance was repeated for ten
/// minutes.
fn changes(c: &mut ScriptedCluster, mut disturb: impl FnMut(&mut ScriptedCluster)) -> usize {
    let before = c.rings(1).len();
    let end = c.now() + Duration::from_mins(10);
    while c.now() < end {
        disturb(c);
    }
    c.heal();
    c.until_settled();
    c.rings(1).len() - before
}

/// Returns the number of ring changes in ten minutes with this loss in permille.
fn changes_under_loss(nodes: u32, loss: u32, seed: u64, keys: &TimingKeys) -> usize {
    let mut c = started(settings_with(keys, nodes, seed));
    let link = Link {
        loss,
        ..Link::default()
    };
    let all: Vec<u32> = (1..=nodes).collect();
    c.link(&all, &all, link);
    changes(&mut c, |c| {
        c.pass(Duration::from_secs(10));
    })
}

#[apply(long_on_both_engines!)]
fn a_ring_of_three_survives_10_percent_loss() {
    for seed in 0..5 {
        let changes = changes_under_loss(3, 100, seed, &keys());
        assert_eq!(changes, 0, "seed {seed}");
    }
    // The limit on the token's hold time compensates for the losses.
    let slow = TimingKeys {
        detect_pulse: Some(0),
        ..keys()
    };
    assert!((0..5).any(|seed| changes_under_loss(3, 100, seed, &slow) > 0));
}

/// Most rotations lose the token more than once, some five times.
#[test]
fn a_ring_of_eight_survives_20_percent_loss() {
    for seed in 0..5 {
        let changes = changes_under_loss(8, 200, seed, &keys());
        assert_eq!(changes, 0, "seed {seed}");
    }
}

/// Returns keys that only allow half a token timeout of silence.
fn short_silence() -> TimingKeys {
    TimingKeys {
        detect_silence: Some(500),
        ..keys()
    }
}

/// Returns the number of ring changes in ten minutes in which single processes are paused for half
/// a token timeout.
fn changes_under_pauses(seed: u64, keys: &TimingKeys) -> usize {
    let settings = settings_with(keys, 3, seed);
    let half = settings.timing.token() / 2;
    let (mut c, mut turn) = (started(settings), 0_u64);
    changes(&mut c, |c| {
        turn += 1;
        let node = u32::try_from((turn * 7 + seed) % 3).expect("small") + 1;
        c.pause(node, half);
        c.pass(Duration::from_millis(997 + turn * 61 % 4000));
    })
}

#[apply(long_on_both_engines!)]
fn a_ring_survives_pauses_of_half_a_token() {
    for seed in 0..5 {
        assert_eq!(changes_under_pauses(seed, &keys()), 0, "seed {seed}");
    }
    // A shorter silence limit does cause changes.
    assert!((0..5).any(|seed| changes_under_pauses(seed, &short_silence()) > 0));
}

/// Includes a node that resumes just after it was declared failed, and finds the others' joins in
/// its socket.
#[apply(long_on_both_engines!)]
fn a_false_alarm_increases_the_timeout() {
    for pause in (700..2400).step_by(100).map(Duration::from_millis) {
        let mut c = started(settings_with(&short_silence(), 8, 5));
        let rings = c.rings(1).len();
        c.pause(2, pause).until_one_ring();
        let alarmed = c.rings(1).len();
        assert!((1..=2).contains(&(alarmed - rings)), "{pause:?}");
        for node in [3, 4, 5] {
            c.pass(Duration::from_secs(5))
                .pause(node, pause)
                .until_one_ring();
        }
        assert_eq!(c.rings(1).len(), alarmed, "{pause:?}");
    }
}

#[apply(on_both_engines!)]
fn a_rejecting_packet_filter_causes_no_busy_loop() {
    let mut c = started(settings(3, 3));
    let filter = Link {
        refused: true,
        ..Link::default()
    };
    c.link(&[1], &[2], filter);
    c.pass(Duration::from_mins(1));
    let gathered = |c: &ScriptedCluster, node| c.node(node).engine().ring().stats().gather_entered;
    let times = [1, 2, 3].map(|node| gathered(&c, node));
    // No more often than when the path is silently cut.
    let mut silent = started(settings(3, 3));
    silent.cut_one_way(&[1], &[2]).pass(Duration::from_mins(1));
    let bound = [1, 2, 3].map(|node| gathered(&silent, node));
    let is_calm = times[1..].iter().sum::<u64>() <= bound[1..].iter().sum::<u64>() * 2;
    // The excluded node retries as soon as it is refused, at most ten times a second.
    assert!(
        is_calm && times[0] < 600,
        "{times:?} refused, {bound:?} cut"
    );
    c.heal();
    c.until_settled();
}

#[apply(on_both_engines!)]
fn a_refusal_before_a_nodes_start_doesnt_exclude_it() {
    for late in [1, 5, 20, 60] {
        let mut c = ScriptedCluster::not_started(settings(3, 9));
        c.start(1, Store::Lost).start(2, Store::Lost);
        c.pass(Duration::from_millis(late)).start(3, Store::Lost);
        c.until_one_ring();
        let refused = gathered(GatherReason::Refused(NodeId(3)));
        assert!(
            !c.emitted(1, &refused) && !c.emitted(2, &refused),
            "{late} ms"
        );
    }
}

const MIXED: &str = "totem {\n version: 2\n transport: udpu\n token: 1000\n failure_detection: fast\n}\n\
    quorum {\n provider: corosync_votequorum\n}\nnodelist {\n\
    node {\n ring0_addr: 10.0.0.1\n nodeid: 1\n}\n\
    node {\n ring0_addr: 10.0.0.2\n nodeid: 2\n}\n\
    node {\n ring0_addr: 10.0.0.3\n nodeid: 3\n}\n\
    node {\n ring0_addr: 10.0.0.4\n nodeid: 4\n}\n}\n";

/// If the operator sets `failure_detection: fast` in a ring with corosync, the corosync node adopts
/// the others' early verdict.
#[apply(on_both_engines!)]
fn a_corosync_member_follows_early_detection() {
    for corosync in 1..=4 {
        for dead in but(4, corosync) {
            let mut setup = Setup::from_conf(MIXED, Implementation::Ringwright, &BTreeMap::new())
                .expect("it describes machines");
            setup.machine(NodeId(corosync)).implementation = Implementation::Corosync3_1_7;
            let mut c = started(Settings::from_setup(setup, 11));
            let gathered =
                |c: &ScriptedCluster| c.node(corosync).engine().ring().stats().gather_entered;
            let before = gathered(&c);
            c.crash(dead);
            let took = c.until_ring_of(&but(4, dead));
            // The node that sends to the dead one learns of the refusal; if that node runs
            // corosync, the others notice the silence.
            let most = if dead == corosync % 4 + 1 {
                CUT_OFF + timing(4).hold()
            } else {
                KILLED * 2
            };
            assert!(took < most, "corosync {corosync}, dead {dead}: {took:?}");
            assert!(gathered(&c) - before < 8);
            c.start(dead, Store::Kept);
            c.until_one_ring();
            c.cut(&[dead], &but(4, dead));
            let took = c.until_ring_of(&but(4, dead));
            assert!(
                took < CUT_OFF + timing(4).hold(),
                "corosync {corosync}, cut off {dead}: {took:?}"
            );
        }
    }
}

#[apply(on_both_engines!)]
fn a_crash_while_forming_a_ring_is_detected_early() {
    for phase in [PhaseName::Commit, PhaseName::Recovery] {
        for dead in [1, 2, 3] {
            let mut c = started(settings(4, 13));
            let node = NodeId(dead);
            let then = Box::new(ScriptCommand::Crash(node));
            c.apply(&ScriptCommand::When { node, phase, then });
            c.crash(4);
            let took = c.until_ring_of(&but(3, dead));
            assert!(took < KILLED * 2, "{dead} in {phase}: {took:?}");
        }
    }
}

/// Returns true if most nodes order messages on a quorate ring.
fn is_served(c: &ScriptedCluster, nodes: u32) -> bool {
    let serves = |&node: &u32| {
        let ring = c.node(node).engine().ring();
        ring.phase() == PhaseName::Operational && c.is_quorate(node)
    };
    (1..=nodes).filter(serves).count() > nodes as usize / 2
}

/// corosync forms one ring after another while a path is broken. ringwright once did the same: the
/// cluster never settled, and lost every address.
#[apply(long_on_both_engines!)]
fn a_broken_path_causes_only_short_outages() {
    let step = Duration::from_millis(10);
    for nodes in [3, 5] {
        for (from, to) in [(1, 2), (2, 1), (1, 3), (3, 1), (2, 3), (3, 2)] {
            for both_ways in [false, true] {
                let mut c = started(settings(nodes, 17));
                c.cut_one_way(&[from], &[to]);
                if both_ways {
                    c.cut_one_way(&[to], &[from]);
                }
                // The ring breaks if its token takes this path.
                c.pass(Duration::from_secs(4));
                let (mut gap, mut longest, mut served) = (0, 0, 0);
                for _ in 0..6000 {
                    c.pass(step);
                    if is_served(&c, nodes) {
                        (gap, served) = (0, served + 1);
                    } else {
                        gap += 1;
                        longest = longest.max(gap);
                    }
                }
                let result = format!(
                    "{from} > {to} of {nodes}, both ways {both_ways}: longest gap {longest}0 ms, {served} of 6000"
                );
                assert!(longest <= 60 && served > 5400, "{result}");
                c.heal();
                let took = c.until_one_ring();
                let timing = timing(nodes);
                assert!(
                    took < (timing.token() + timing.consensus()) * 2,
                    "{result}, together after {took:?}"
                );
            }
        }
    }
}

/// On a busy machine, the processes take turns waiting for the processor. Members that were late
/// for two rings in a row were once ignored for a token and a consensus timeout, 22 s with 16
/// nodes.
#[apply(long_on_both_engines!)]
fn a_busy_machine_does_not_split_the_ring() {
    for (seed, dead) in [(4, 5), (6, 7), (16, 1), (46, 15), (57, 10)] {
        let mut c = started(settings(16, seed));
        let mut rng = Rng::new(seed);
        c.crash(dead);
        for _ in 0..500 {
            let busy = *rng.pick(&but(16, dead));
            c.pause(busy, rng.duration(Duration::from_millis(150)));
        }
        let took = c.until_ring_of(&but(16, dead));
        assert!(took < Duration::from_secs(5), "seed {seed}: {took:?}");
    }
}
