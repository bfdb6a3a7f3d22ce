//! Daemons on knet: links that fail alone or together, addresses that come late, other keys, and
//! packets that are too long.
//!
//! The behaviour of corosync was observed with corosync 3.1.7 and libknet 1.25.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::time::Duration;

use ringwright_sims::scenario::{Case, Run};
use ringwright_sims::script::{ScriptCommand, text};
use ringwright_sims::{Implementation, ScriptedCluster, Settings, Setup, Step};
use ringwright_totem::{Instant, NodeId};

use crate::patience::settings;
use Implementation::{Corosync3_1_7 as COROSYNC, Ringwright as RINGWRIGHT};

/// Returns a file for three nodes on knet; `links` are the first three numbers of the addresses of
/// each link.
pub(crate) fn conf(links: &[&str], totem: &str) -> String {
    conf_for(3, links, totem)
}

pub(crate) fn conf_for(count: u32, links: &[&str], totem: &str) -> String {
    let node = |n: u32| {
        let links = links.iter().enumerate();
        let links = links.map(|(link, network)| {
            let host = 10 * (link + 1);
            format!("    ring{link}_addr: {network}.{}\n", host + n as usize)
        });
        let links: String = links.collect();
        format!("  node {{\n    name: n{n}\n    nodeid: {n}\n{links}  }}\n")
    };
    let nodes: String = (1..=count).map(node).collect();
    format!(
        "totem {{\n  version: 2\n  cluster_name: c\n{totem}}}\nquorum {{\n  provider: corosync_votequorum\n}}\nnodelist {{\n{nodes}}}\n"
    )
}

fn run(conf: &str, implementation: Implementation, script: &str, until: u64) -> Run {
    let setup = Setup::from_conf(conf, implementation, &BTreeMap::new()).expect("a cluster");
    let started = format!("0s start 1; 0s start 2; 0s start 3; {script}");
    let script = text::parse(&started).expect("a script");
    let until = Instant::ZERO + Duration::from_secs(until);
    let case = Case::new(Settings::from_setup(setup, 7), script, until);
    let run = case.run::<Step>();
    assert!(run.violation.is_none(), "{:?}", run.violation);
    run
}

/// Returns the number of rings that a node installed after this second.
fn rings(run: &Run, node: u32, after: u64) -> usize {
    let mut lanes = run.timeline.lanes.iter();
    let lane = lanes.find(|lane| lane.node == node).expect("a lane");
    lane.rings
        .iter()
        .filter(|ring| ring.at > after * 1_000_000)
        .count()
}

const TOGETHER: &str = "1:{1,2,3}Q 2:{1,2,3}Q 3:{1,2,3}Q";
const ALONE: &str = "1:{1,2}Q 2:{1,2}Q 3:{3}-";
const TWO: [&str; 2] = ["10.0.0", "10.0.1"];

#[apply(on_both_engines!)]
fn a_knet_ring_forms_once_links_are_up() {
    for (implementation, second) in [(COROSYNC, 4), (RINGWRIGHT, 2)] {
        let run = run(&conf(&["10.0.0"], ""), implementation, "", second);
        assert_eq!(run.outcome.to_string(), TOGETHER, "{implementation}");
    }
}

/// The simulator skips idle time, but none in which a timer runs.
#[apply(long_on_both_engines!)]
fn a_healed_cluster_merges_however_long_its_timers_are() {
    let link = |key: &str| format!("  interface {{\n    linknumber: 0\n{key}  }}\n");
    for totem in [
        "  token: 120000\n".to_owned(),
        "  merge: 45000\n".to_owned(),
        link("    knet_ping_interval: 40000\n    knet_ping_timeout: 90000\n"),
        link(
            "    knet_ping_interval: 2000\n    knet_ping_timeout: 4000\n    knet_pong_count: 30\n",
        ),
    ] {
        for implementation in [COROSYNC, RINGWRIGHT] {
            let script = "600s cut 3 <> 1,2; 2400s heal";
            let run = run(&conf(&["10.0.0"], &totem), implementation, script, 3600);
            assert!(rings(&run, 3, 2400) > 0, "{implementation}: {totem}");
            let outcome = run.outcome.to_string();
            assert_eq!(outcome, TOGETHER, "{implementation}: {totem}");
        }
    }
}

/// Each node once took itself for isolated again before its next announcement was due.
#[apply(on_both_engines!)]
fn lone_nodes_merge_although_their_announcements_are_rarer_than_the_token_timeout() {
    let conf = conf(&["10.0.0"], "  token: 1000\n  merge: 20000\n");
    let script = "40s cut 3 <> 1,2; 45s cut 1 <> 2; 120s heal";
    let run = run(&conf, RINGWRIGHT, script, 180);
    assert_eq!(run.outcome.to_string(), TOGETHER);
}

#[apply(on_both_engines!)]
fn a_ring_survives_the_loss_of_a_link() {
    for implementation in [COROSYNC, RINGWRIGHT] {
        let cut = "20s link 3 <> 1,2 cut only=0";
        let run = run(&conf(&TWO, ""), implementation, cut, 50);
        assert_eq!(run.outcome.to_string(), TOGETHER, "{implementation}");
        assert_eq!(rings(&run, 1, 20), 0, "{implementation}");
    }
}

#[apply(on_both_engines!)]
fn links_in_one_network_fail_together() {
    for implementation in [COROSYNC, RINGWRIGHT] {
        let cut = "20s link 3 <> 1,2 cut only=0";
        let run = run(&conf(&["10.0.0", "10.0.0"], ""), implementation, cut, 40);
        assert_eq!(run.outcome.to_string(), ALONE, "{implementation}");
    }
}

/// The short last fragment of each retransmission arrives at once, and waits for the others.
#[apply(on_both_engines!)]
fn a_message_arrives_although_its_long_fragments_are_late() {
    for delay in ["1ms", "10ms"] {
        let mut script =
            format!("5s join 3:1 g; 6s link 3 <> 1,2 delay={delay} late=1s late-len=400");
        // The short messages keep the token moving.
        for at in (6500..20_000).step_by(250) {
            let len = if at <= 7000 { 3000 } else { 20 };
            write!(script, "; {at}ms send 3:1 g {len}").unwrap();
        }
        let run = run(&conf(&["10.0.0"], ""), RINGWRIGHT, &script, 30);
        assert_eq!(rings(&run, 1, 5), 0, "{delay}");
    }
}

#[apply(on_both_engines!)]
fn a_broken_path_makes_corosync_form_ring_after_ring() {
    let cut = "20s cut 1 <> 2";
    let real = run(&conf(&["10.0.0"], ""), COROSYNC, cut, 60);
    assert!(rings(&real, 3, 20) >= 3, "{}", rings(&real, 3, 20));
    let ours = run(&conf(&["10.0.0"], ""), RINGWRIGHT, cut, 60);
    assert_eq!(rings(&ours, 3, 20), 0, "node 3 relays");
}

#[apply(long_on_both_engines!)]
fn an_idle_ring_survives_a_broken_path_whenever_it_breaks() {
    for pair in ["1 <> 2", "2 <> 3", "1 <> 3", "1 > 2", "2 > 1", "3 > 1"] {
        for millis in (8000..8800).step_by(70) {
            let cut = format!("{millis}ms cut {pair}");
            let run = run(&conf(&["10.0.0"], ""), RINGWRIGHT, &cut, 13);
            assert_eq!([1, 2, 3].map(|node| rings(&run, node, 8)), [0; 3], "{cut}");
        }
    }
}

/// No early detection: the ring neither pings hosts nor heeds refusals.
const LATE: &str = "  detect_refused: no\n  detect_unplugged: no\n  detect_unreachable: 0\n  detect_silence: 0\n  \
                    detect_suspect_timeout: 0\n";

#[apply(on_both_engines!)]
fn a_ring_without_early_detection_survives_broken_paths_and_outages() {
    let outage = "8s cut 3 <> 1,2; 10800ms heal";
    for (links, fault) in [
        (&TWO[..1], "8s cut 1 <> 2"),
        (&TWO[..1], "8130ms cut 3 > 1"),
        (&TWO[..1], outage),
        (&TWO[..], "8s link 3 <> 1,2 cut only=0"),
    ] {
        let run = run(&conf(links, LATE), RINGWRIGHT, fault, 20);
        assert_eq!(
            [1, 2, 3].map(|node| rings(&run, node, 8)),
            [0; 3],
            "{fault}"
        );
    }
}

#[apply(on_both_engines!)]
fn a_new_process_ends_the_wait_for_the_old_one() {
    let script = "8s crash 3; 8100ms start 3";
    let run = run(&conf(&["10.0.0"], LATE), RINGWRIGHT, script, 9);
    assert_eq!(run.outcome.to_string(), TOGETHER);
    assert_eq!(rings(&run, 1, 8), 2, "one without it, and one with it");
}

#[apply(on_both_engines!)]
fn a_dead_relay_is_replaced() {
    for (cut, dead) in [(8000, 11_000), (8070, 11_030), (8140, 8900)] {
        let script =
            format!("0s start 4; 0s start 5; {cut}ms cut 1 <> 2; {dead}ms cut 3 <> 1,2,4,5");
        let run = run(&conf_for(5, &["10.0.0"], ""), RINGWRIGHT, &script, 18);
        assert_eq!(
            [1, 2, 4].map(|node| rings(&run, node, 8)),
            [1; 3],
            "{script}"
        );
    }
}

#[apply(on_both_engines!)]
fn a_paused_relay_changes_no_ring() {
    for pause in [9500, 11_030, 11_070] {
        let script = format!(
            "8s cut 1 <> 2; {pause}ms pause 3; {}ms resume 3",
            pause + 400
        );
        let run = run(&conf(&["10.0.0"], ""), RINGWRIGHT, &script, 15);
        assert_eq!(
            [1, 2, 3].map(|node| rings(&run, node, 8)),
            [0; 3],
            "{script}"
        );
    }
}

/// Cuts the paths from the nodes `cut_off` to the node `corosync` for `millis`, and checks that the
/// ring goes on after the repair. The last node of `cut_off` passes the token to corosync.
fn repair_paths(nodes: u32, corosync: u32, cut_off: &[u32], millis: u64) {
    let conf = conf_for(nodes, &["10.0.0"], "  token: 8000\n");
    let mut c = ScriptedCluster::started(settings(&conf, &[corosync], 7));
    c.until_one_ring();
    // The daemons weren't yet running when the processes first joined the group.
    for node in [2, corosync].map(NodeId) {
        let (pid, group) = (1, "all".to_owned());
        c.apply(&ScriptCommand::Join { node, pid, group });
    }
    // libknet is slow to notice anything in its first seconds.
    c.pass(Duration::from_secs(20));
    let rings = c.rings(2).len();
    c.cut(cut_off, &[corosync])
        .pass(Duration::from_millis(millis))
        .heal();
    let tokens = |c: &ScriptedCluster| {
        let pair = [cut_off[cut_off.len() - 1], corosync];
        pair.map(|node| c.node(node).engine().ring().stats().orf_token_rx)
    };
    let (before, end) = (tokens(&c), c.now() + c.settings().timing.token() * 2);
    let what = format!("{nodes} nodes, cut for {millis} ms");
    while c.now() < end {
        let message = c.multicast(2, 20);
        c.pass(Duration::from_millis(200));
        assert!(c.delivered(corosync).contains(&message), "{what}");
    }
    assert_eq!(c.rings(2).len(), rings, "{what}");
    // Copies of a token make real corosync hold the token too early.
    let [passed, received] = [0, 1].map(|index| tokens(&c)[index] - before[index]);
    assert!(
        received <= passed + passed / 10,
        "{what}: {received} of {passed} tokens"
    );
}

/// libknet drops messages until three of its own pings are answered.
#[apply(on_both_engines!)]
fn a_returning_path_to_corosync_does_not_stop_the_ring() {
    // After the shorter cuts, only corosync's end of the link is down, or neither end.
    for millis in [500, 2500, 3900, 20_000] {
        repair_paths(3, 1, &[3], millis);
    }
    // Node 2 must keep to its relay, node 4, although node 1 has a link again.
    repair_paths(5, 3, &[1, 2], 20_000);
}

#[apply(on_both_engines!)]
fn a_path_cut_in_one_direction_is_down() {
    let cut = "20s cut 1,2 > 3";
    let run = run(&conf(&["10.0.0"], ""), COROSYNC, cut, 40);
    assert_eq!(run.outcome.to_string(), ALONE);
}

#[apply(on_both_engines!)]
fn a_daemon_joins_once_its_address_is_up() {
    for away in ["0s flush 3", "0s down 3"] {
        let text = conf(&["10.0.0"], "");
        let early = run(&text, COROSYNC, away, 12);
        assert_eq!(early.outcome.to_string(), ALONE, "{away}");
        let late = run(&text, COROSYNC, &format!("{away}; 12s up 3"), 25);
        assert_eq!(late.outcome.to_string(), TOGETHER, "{away}");
    }
}

#[apply(on_both_engines!)]
fn a_node_with_another_key_stays_alone() {
    let text = conf(&["10.0.0"], "  secauth: on\n");
    for implementation in [COROSYNC, RINGWRIGHT] {
        let run = run(
            &text,
            implementation,
            "0s crash 3; 0s key 3 5; 0s start 3",
            20,
        );
        assert_eq!(run.outcome.to_string(), ALONE, "{implementation}");
    }
}

#[apply(on_both_engines!)]
fn oversized_packets_are_lost_until_the_path_is_measured() {
    let narrow = "link 3 <> 1,2 delay=2ms len=1200";
    let sent = "9s join 1:1 g; 40s send 1:1 g 1400";
    let text = conf(&["10.0.0"], "");
    let measured = run(&text, COROSYNC, &format!("0s {narrow}; {sent}"), 55);
    assert_eq!(measured.outcome.to_string(), TOGETHER);
    assert_eq!(rings(&measured, 1, 9), 0);
    let later = run(&text, COROSYNC, &format!("39s {narrow}; {sent}"), 55);
    assert!(rings(&later, 1, 39) > 0);
    let trusted = conf(&["10.0.0"], "  knet_mtu: 1500\n");
    let trusted = run(&trusted, COROSYNC, &format!("0s {narrow}"), 15);
    assert_ne!(trusted.outcome.to_string(), TOGETHER);
    let right = conf(&["10.0.0"], "  knet_mtu: 1200\n");
    let right = run(&right, COROSYNC, &format!("0s {narrow}; {sent}"), 45);
    assert_eq!(right.outcome.to_string(), TOGETHER);
    assert_eq!(rings(&right, 1, 9), 0);
}
