//! Leases under quorums other than a plain majority: tie breakers, `two_node`, and quorum devices.

use std::fmt::Write as _;
use std::time::Duration;

use ringwright_node::unstable::manager::Change;
use ringwright_sims::check::{SAFETY, Violation, one_holder};
use ringwright_sims::script::{QdeviceChange, ScriptCommand};
use ringwright_sims::{Rng, ScriptedCluster, Settings, World};
use ringwright_totem::NodeId;
use ringwright_totem::quorum::Votequorum;

use super::patience::{assert_held, run};
use super::{ADDRESS, configuration, fencings, n, restart};

const SECOND: Duration = Duration::from_secs(1);
const FENCE_DEVICE: &str = r#"<primitive id="power" class="stonith" type="fence_x"><instance_attributes id="i">
<nvpair id="d" name="pcmk_delay_base" value="node2:5s"/></instance_attributes></primitive>"#;

/// Returns a file with these lines in the sections `totem` and `quorum`, and with these votes.
fn conf(totem: &str, quorum: &str, votes: &[u32]) -> String {
    let mut conf = format!(
        "totem {{\nversion: 2\ncluster_name: c\ntransport: udpu\n{totem}\n}}\n\
         quorum {{\nprovider: corosync_votequorum\n{quorum}\n}}\nnodelist {{\n"
    );
    for (id, votes) in (1..).zip(votes) {
        let node = format!("nodeid: {id}\nname: node{id}\nring0_addr: 10.0.0.{id}");
        let _ = writeln!(conf, "node {{\n{node}\nquorum_votes: {votes}\n}}");
    }
    conf + "}\n"
}

fn settings(totem: &str, quorum: &str, votes: &[u32], seed: u64) -> Settings {
    crate::patience::settings(&conf(totem, quorum, votes), &[], seed).with_resources()
}

/// Returns a section `device` with these further lines.
fn device(algorithm: &str, lines: &str) -> String {
    format!(
        "device {{\nmodel: net\n{lines}\nnet {{\nhost: 10.9.9.9\nalgorithm: {algorithm}\n}}\n}}"
    )
}

/// Returns a cluster with corosync's default timers, in which node 1 holds the address.
fn running(count: usize, quorum: &str) -> ScriptedCluster {
    let mut c = ScriptedCluster::started(settings("", quorum, &vec![1; count], 7));
    run(&mut c, ADDRESS);
    c
}

fn pair_with(algorithm: &str) -> ScriptedCluster {
    running(2, &device(algorithm, "votes: 1"))
}

/// Draws a cluster of two to five nodes with any quorum options that a node accepts. Returns its
/// settings and a description.
pub(super) fn draw(rng: &mut Rng, seed: u64) -> (Settings, String) {
    loop {
        let count = 2 + rng.below(4);
        let mut votes = vec![1; usize::try_from(count).expect("few nodes")];
        let mut lines = Vec::new();
        if rng.chance(400) {
            let (algorithm, votes) = *rng.pick(&[
                ("ffsplit", "votes: 1"),
                ("ffsplit", "votes: 1"),
                ("lms", ""),
            ]);
            let times = rng.pick(&["", "timeout: 2000\nsync_timeout: 6000"]);
            lines.push(device(algorithm, &format!("{votes}\n{times}")));
        } else if rng.chance(200) {
            votes[0] = 2;
        }
        let tie_breaker = rng.pick(&["1", "2", "lowest", "highest", "1 2"]);
        let optional = [
            "two_node: 1".into(),
            "two_node: 1\ntwo_node_semantics: corosync".into(),
            format!("wait_for_all: {}", rng.below(2)),
            format!("auto_tie_breaker: 1\nauto_tie_breaker_node: {tie_breaker}"),
            "last_man_standing: 1\nlast_man_standing_window: 2000".into(),
            format!("expected_votes: {}", 1 + rng.below(count)),
        ];
        lines.extend(optional.into_iter().filter(|_| rng.chance(250)));
        let mode = rng.pick(&["fast", "auto"]);
        let totem = format!("token: 1000\ntoken_coefficient: 0\nfailure_detection: {mode}");
        let quorum = lines.join("\n");
        let settings = settings(&totem, &quorum, &votes, seed);
        // The settings of a file that a node refuses have the default options.
        let options = &settings.quorum;
        let is_accepted = Votequorum::new(NodeId(1), options).is_ok();
        if is_accepted && *options != Settings::new(settings.nodes, seed).quorum {
            let quorum = quorum.replace('\n', " ");
            return (settings, format!("votes {votes:?}, {mode}, {quorum}"));
        }
    }
}

/// Returns a random fault of the quorum device, or its end.
pub(super) fn draw_device_fault(rng: &mut Rng, nodes: u32) -> ScriptCommand {
    let node = n(1 + u32::try_from(rng.below(nodes.into())).expect("few nodes"));
    if rng.chance(200) {
        let runs = rng.chance(600);
        return ScriptCommand::Qnetd { runs };
    }
    let change = rng.pick(&QdeviceChange::WORDS).1;
    ScriptCommand::Qdevice { node, change }
}

/// Checks all safety properties, but allows two quorate sides where the options do.
pub(super) fn verdict(c: &mut ScriptedCluster) -> Result<(), Violation> {
    let first = c.verdict();
    if c.settings().quorum.exclusivity().split.is_none() {
        return first;
    }
    let (history, settings) = (c.world().history(), c.settings());
    let violations = SAFETY.iter().map(|check| check(history, settings).err());
    let mut violations = violations.flatten();
    let other = violations.find(|found| !["one_side", "quorum"].contains(&found.property));
    other.map_or(Ok(()), Err)
}

/// Returns the seconds until only `node` holds the address.
fn seconds_until_on(c: &mut ScriptedCluster, node: u32) -> u64 {
    let took = c.until("a failover", |world| world.holders("ClusterIP") == [node]);
    took.as_secs()
}

fn power_off(c: &mut ScriptedCluster, node: u32) {
    c.qdevice(node, QdeviceChange::Cut)
        .isolate(&[node])
        .crash(node);
}

#[track_caller]
fn assert_warns(c: &ScriptedCluster, node: u32, text: &str) {
    let warnings = c.manager(node).warnings();
    let warns = warnings.iter().any(|warning| warning.contains(text));
    assert!(warns, "{warnings:?}");
}

#[apply(on_both_engines!)]
fn a_vote_that_moves_in_a_split_waits_for_the_other_half() {
    let faults: [fn(&mut ScriptedCluster); 5] = [
        |c| _ = c.crash(1),
        |c| _ = c.qdevice(1, QdeviceChange::Cut),
        |c| _ = c.qdevice(1, QdeviceChange::Kill),
        |c| _ = c.qdevice(1, QdeviceChange::Pause),
        |c| _ = c.qdevice(1, QdeviceChange::Cut).qnetd(false).qnetd(true),
    ];
    for fault in faults {
        let mut c = pair_with("ffsplit");
        c.isolate(&[1]).pass(40 * SECOND);
        assert_held(&c);
        fault(&mut c);
        assert!(seconds_until_on(&mut c, 2) < 40);
        // The old holder's device comes back, and casts its old vote.
        c.qdevice(1, QdeviceChange::Resume).pass(90 * SECOND);
        assert_eq!(c.holders("ClusterIP").len(), 1);
    }
}

/// The server restarts while the holder can't see that, and the holder's device is paused for less
/// than its timeout, so that it notices the loss of the server as late as it can.
#[apply(on_both_engines!)]
fn a_paused_device_and_a_restarted_server_give_no_second_holder() {
    for phase in 0..8 {
        let mut c = pair_with("ffsplit");
        c.isolate(&[1]).pass((40 + phase) * SECOND);
        c.qdevice(1, QdeviceChange::Cut).qnetd(false).qnetd(true);
        for _ in 0..8 {
            c.qdevice(1, QdeviceChange::Pause).pass(7 * SECOND);
            c.qdevice(1, QdeviceChange::Resume).pass(SECOND / 10);
        }
        seconds_until_on(&mut c, 2);
    }
}

#[apply(long_on_both_engines!)]
fn the_holder_keeps_its_address_while_the_device_waits_for_the_other_node() {
    let faults: [fn(&mut ScriptedCluster); 3] =
        [|c| power_off(c, 2), |c| _ = c.crash(2), |c| _ = c.freeze(2)];
    for algorithm in ["ffsplit", "lms"] {
        for fault in faults {
            // The server's wait depends on the time since the other node's last heartbeat.
            for phase in [0, 2, 4, 6] {
                let mut c = pair_with(algorithm);
                fault(c.pass(phase * SECOND));
                assert_held(c.pass(60 * SECOND));
            }
        }
    }
}

#[apply(on_both_engines!)]
fn a_survivor_that_kept_the_vote_waits_one_lease_or_for_fencing() {
    for algorithm in ["ffsplit", "lms"] {
        let mut c = pair_with(algorithm);
        power_off(&mut c, 1);
        assert!((20..25).contains(&seconds_until_on(&mut c, 2)));
        let mut c = pair_with(algorithm);
        c.configure(&format!("{ADDRESS}{FENCE_DEVICE}"));
        power_off(c.pass(5 * SECOND), 1);
        assert!(seconds_until_on(&mut c, 2) < 16, "{algorithm}");
    }
}

/// Source: `findings/qnetd-lms-two-quorate-sides.sh`.
#[apply(on_both_engines!)]
fn a_vote_of_lms_that_came_back_holds_no_lease() {
    let mut c = pair_with("lms");
    c.isolate(&[1]).pause(1, 60 * SECOND).pass(120 * SECOND);
    assert!(c.is_quorate(1) && c.is_quorate(2));
    assert_eq!(c.holders("ClusterIP"), [2]);
    assert_warns(
        &c,
        1,
        "ClusterIP can't run here: with a quorum device other than",
    );
    verdict(&mut c).unwrap();
}

#[apply(on_both_engines!)]
fn a_half_with_the_vote_neither_lengthens_nor_drops_its_lease() {
    for option in [("ringwright-lease", "10min"), ("maintenance-mode", "true")] {
        let mut c = pair_with("ffsplit");
        c.isolate(&[1]).pass(30 * SECOND);
        c.change(1, configuration(&[option], ADDRESS)).unwrap();
        c.pass(30 * SECOND).crash(1);
        assert!(seconds_until_on(&mut c, 2) < 40, "{option:?}");
    }
}

#[apply(on_both_engines!)]
fn of_two_quorate_halves_only_the_first_tie_breaker_holds_leases() {
    // Node 4 remembers another lowest node than node 1, so only node 1 is quorate on their ring.
    for (nodes, holders) in [("1 2", &[1][..]), ("lowest", &[])] {
        let mut c = running(
            4,
            &format!("auto_tie_breaker: 1\nauto_tie_breaker_node: {nodes}"),
        );
        seconds_until_on(c.isolate(&[1]), 2);
        c.isolate(&[4]).pass(20 * SECOND);
        c.heal().isolate(&[1, 4]).pass(60 * SECOND);
        assert!(c.is_quorate(1) && c.is_quorate(2), "{nodes}");
        assert_eq!(c.holders("ClusterIP"), holders);
        assert_warns(&c, 2, "a tie breaker that isn't one fixed node");
        verdict(&mut c).unwrap();
    }
}

#[apply(on_both_engines!)]
fn two_node_takes_over_once_the_holder_is_confirmed_off() {
    let mut c = running(2, "two_node: 1");
    assert_held(c.isolate(&[1]).pass(300 * SECOND));
    assert_warns(&c, 2, "run `ringwright stonith confirm node1`");
    let node = "node1".into();
    c.crash(1).pass(15 * SECOND);
    c.change(2, Change::ConfirmFenced { node }).unwrap();
    assert_eq!(seconds_until_on(&mut c, 2), 0);
}

#[apply(on_both_engines!)]
fn two_node_hands_over_at_an_orderly_stop() {
    let mut c = running(2, "two_node: 1\nwait_for_all: 0");
    c.leave(1).pass(30 * SECOND).isolate(&[1]);
    restart(&mut c, 1);
    c.pass(120 * SECOND);
    assert!(c.is_quorate(1));
    assert_eq!(c.holders("ClusterIP"), [2]);
}

#[apply(on_both_engines!)]
fn two_node_with_a_fence_device_fences_before_it_takes_over() {
    let mut c = running(2, "two_node: 1");
    c.configure(&format!("{ADDRESS}{FENCE_DEVICE}"));
    // Node 2 wins the race, while node 1 renews its lease until it is off.
    seconds_until_on(c.pass(5 * SECOND).isolate(&[1]), 2);
    assert_eq!(fencings(&c).len(), 1);
}

#[apply(on_both_engines!)]
fn two_node_gives_two_holders_if_the_operator_accepts_that() {
    let mut c = running(2, "two_node: 1");
    let consent = [("ringwright-accept-two-holders", "true")];
    c.change(1, configuration(&consent, ADDRESS)).unwrap();
    c.isolate(&[1]).pass(30 * SECOND);
    assert_eq!(c.holders("ClusterIP"), [1, 2]);
    assert_eq!(verdict(&mut c).unwrap_err().property, "one_holder");
}

/// Returns a split pair in which node 1 held the address. [`reload`] gives a node the file `next`.
fn split_before_a_reload(quorum: &str, next: &str) -> ScriptedCluster {
    let mut settings = settings("", quorum, &[1, 1], 7);
    let files = &mut settings.setup.as_mut().expect("machines with files").files;
    files.insert("next".into(), next.into());
    let mut c = ScriptedCluster::started(settings);
    run(&mut c, ADDRESS);
    c.isolate(&[1]).pass(30 * SECOND);
    c
}

fn reload(c: &mut ScriptedCluster, node: u32) {
    let (node, name) = (n(node), "next".into());
    c.apply(&ScriptCommand::File { node, name });
    c.apply(&ScriptCommand::Reload(node)).pass(60 * SECOND);
}

#[track_caller]
fn assert_never_two_holders(c: &mut ScriptedCluster) {
    // The other checkers only know the first file.
    let _ = c.verdict();
    assert_eq!(one_holder::check(c.world().history(), c.settings()), Ok(()));
}

#[apply(on_both_engines!)]
fn a_former_holder_that_changes_to_two_node_waits_for_fencing() {
    let next = conf("", "two_node: 1", &[1, 1]);
    let mut c = split_before_a_reload(&device("ffsplit", "votes: 1"), &next);
    seconds_until_on(c.qdevice(1, QdeviceChange::Cut), 2);
    reload(&mut c, 1);
    assert_warns(&c, 1, "stonith confirm node2");
    assert_never_two_holders(&mut c);
}

#[apply(on_both_engines!)]
fn a_side_that_gives_itself_a_majority_still_waits_for_fencing() {
    let mut c = split_before_a_reload("two_node: 1", &conf("", "", &[1, 2]));
    reload(&mut c, 2);
    assert_warns(&c, 2, "were changed during a split");
    assert_never_two_holders(&mut c);
}

#[apply(on_both_engines!)]
fn a_former_holder_and_a_node_without_its_disk_wait_for_the_last_holder() {
    let totem = "failure_detection: patient";
    let mut c = ScriptedCluster::started(settings(totem, "", &[1; 3], 7));
    run(&mut c, ADDRESS);
    seconds_until_on(c.isolate(&[1]), 2);
    // Node 3 was the only other witness of that failover.
    c.crash(3).heal().isolate(&[2]).executor(3).base = None;
    restart(&mut c, 3);
    seconds_until_on(&mut c, 1);
}
