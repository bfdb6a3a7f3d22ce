//! Rings of more than 16 and more than 32 nodes. To limit their traffic, the nodes repeat JOINs
//! less often, and each watches only a few other hosts.

use std::time::Duration;

use ringwright_sims::script::Link;
use ringwright_sims::{Rng, ScriptedCluster, Settings};
use ringwright_totem::wire::Kind;

use crate::links::conf_for;
use crate::patience::{conf, settings};

pub(crate) fn idle(settings: Settings) -> ScriptedCluster {
    let mut c = ScriptedCluster::started(settings);
    c.until_one_ring();
    c.pass(Duration::from_secs(3));
    c
}

pub(crate) fn without(nodes: u32, lost: &[u32]) -> Vec<u32> {
    (1..=nodes).filter(|node| !lost.contains(node)).collect()
}

/// Returns a ring of 20 on a lossy network. Half of its processes have been paused, so their
/// deadlines differ widely.
pub(crate) fn uneven(totem: &str, seed: u64) -> ScriptedCluster {
    let mut c = idle(settings(&conf(20, totem), &[], seed));
    let (mut rng, all) = (Rng::new(seed), without(20, &[]));
    let longest = Duration::from_millis(1500);
    for _ in 0..10 {
        c.pause(*rng.pick(&all), rng.duration(longest))
            .pass(longest);
    }
    let lossy = Link {
        loss: 50,
        jitter: Duration::from_millis(10),
        ..Link::default()
    };
    c.link(&all, &all, lossy).pass(Duration::from_secs(2));
    c
}

/// Describes a ring in which a node that wasn't `lost` lacked another such node, after it had had a
/// ring of all `nodes`.
pub(crate) fn find_split(c: &ScriptedCluster, nodes: u32, lost: &[u32]) -> Option<String> {
    let healthy = without(nodes, lost);
    healthy.iter().find_map(|&node| {
        c.rings(node)
            .iter()
            .skip_while(|ring| ring.members.len() < nodes as usize)
            .find(|ring| {
                ring.members
                    .iter()
                    .filter(|it| healthy.contains(&it.0))
                    .count()
                    < healthy.len()
            })
            .map(|ring| format!("{ring:?}"))
    })
}

pub(crate) fn assert_together(c: &ScriptedCluster, nodes: u32, lost: &[u32], seed: u64) {
    assert_eq!(find_split(c, nodes, lost), None, "seed {seed}");
}

/// The other members go on advertising relay routes to the lost hosts for many seconds.
#[test]
fn stale_routes_keep_no_lost_host_in_a_forming_ring() {
    for (nodes, lost) in [(8, &[3, 4, 5][..]), (20, &[3, 19]), (20, &[3, 1])] {
        for gap in [100, 150, 200, 250] {
            let mut c = idle(settings(&conf(nodes, ""), &[], gap));
            for &node in lost {
                c.isolate(&[node]).pass(Duration::from_millis(gap));
            }
            let took = c.until_ring_of(&without(nodes, lost));
            assert!(took < Duration::from_secs(5), "{lost:?}, {gap}: {took:?}");
            assert_together(&c, nodes, lost, gap);
        }
    }
}

/// The hosts that are lost later have already answered pings and JOINs, and may have agreed on the
/// new ring. Node 1 is the representative.
#[apply(on_both_engines!)]
fn hosts_that_are_lost_while_the_ring_changes_cost_no_consensus_timeout() {
    for (nodes, lost) in [(8, &[3, 4, 5][..]), (20, &[3, 19]), (20, &[3, 1])] {
        for gap in [100, 200, 250] {
            let mut c = idle(settings(&conf(nodes, "transport: udpu"), &[], gap + 1));
            c.pass(Duration::from_millis(gap % 170));
            for &node in lost {
                c.isolate(&[node]).pass(Duration::from_millis(gap));
            }
            let took = c.until_ring_of(&without(nodes, lost));
            assert!(took < Duration::from_secs(5), "{lost:?}, {gap}: {took:?}");
        }
    }
}

/// The send-only member agrees with all others, and then never receives the commit token. The nodes
/// before it in the ring are silent while they wait.
#[test]
fn a_send_only_member_gets_no_healthy_one_excluded() {
    for (send_only, seed) in [(3, 1), (7, 2), (15, 3)] {
        let mut c = uneven("", seed);
        let healthy = without(20, &[send_only]);
        c.cut_one_way(&healthy, &[send_only])
            .until_ring_of(&healthy);
        assert_together(&c, 20, &[send_only], seed);
    }
}

/// Five of twenty hosts are lost one by one, and return together. Returns the time until all are in
/// one ring, and any split of the others.
pub(crate) fn five_hosts_return(seed: u64) -> (Duration, Option<String>) {
    let (mut c, lost) = (uneven("transport: udpu", seed), [3, 4, 5, 6, 7]);
    for node in lost {
        c.isolate(&[node])
            .pass(Duration::from_millis(400 + seed % 4 * 100));
    }
    let took = c.pass(Duration::from_secs(5)).heal().until_one_ring();
    (took, find_split(&c, 20, &lost))
}

/// The members exclude and readmit the returning hosts at very different times.
#[test]
fn hosts_that_return_while_the_ring_changes_do_not_split_it() {
    // The last three seeds split the ring unless a node answers the JOINs of those that miss it.
    for seed in (0..8).chain([22, 38, 117]) {
        let (took, split) = five_hosts_return(seed);
        assert!(took < Duration::from_secs(15), "seed {seed}: {took:?}");
        assert_eq!(split, None, "seed {seed}");
    }
}

#[apply(on_both_engines!)]
fn hosts_that_return_to_a_small_ring_on_knet_are_soon_back() {
    let lost = [3, 4, 5];
    for seed in [3, 8, 13, 20] {
        let mut c = idle(settings(&conf(8, ""), &[], seed));
        for node in lost {
            c.isolate(&[node])
                .pass(Duration::from_millis(100 * (seed % 7)));
        }
        let away = Duration::from_millis(500 * (seed % 11));
        let took = c.pass(away).heal().until_one_ring();
        assert!(took < Duration::from_secs(10), "seed {seed}: {took:?}");
        assert_together(&c, 8, &lost, seed);
    }
}

#[test]
fn a_host_that_is_cut_off_is_noticed_by_the_few_that_watch_it() {
    let mut c = idle(Settings::new(34, 1));
    let before = c.world().traffic();
    let took = c.isolate(&[20]).until_ring_of(&without(34, &[20]));
    assert!(took < Duration::from_millis(400), "{took:?}");
    let joins = (c.world().traffic() - before).amount(Kind::Join).datagrams;
    assert!(joins <= 3 * 34 * 34, "{joins}");
}

/// If they repeated their JOINs to all, slow processors would never get to handle the commit token.
#[apply(on_both_engines!)]
fn nodes_that_only_wait_for_the_commit_token_seldom_repeat_their_joins_to_all() {
    let mut c = idle(Settings::new(34, 1));
    c.drop_next(2, Kind::Commit, 1000).crash(20);
    c.pass(Duration::from_secs(1));
    let before = c.world().traffic();
    c.pass(Duration::from_millis(1500));
    let joins = (c.world().traffic() - before).amount(Kind::Join).datagrams;
    assert!((34..=4 * 34 * 34).contains(&joins), "{joins}");
}

/// No node watches both hosts, and `consensus` is half a minute.
#[apply(on_both_engines!)]
fn two_distant_hosts_that_are_cut_off_are_noticed_by_their_silence() {
    let mut c = idle(Settings::new(34, 1));
    let took = c.isolate(&[5, 20]).until_ring_of(&without(34, &[5, 20]));
    assert!(took < Duration::from_secs(5), "{took:?}");
}

#[apply(on_both_engines!)]
fn a_paused_process_keeps_its_place_while_another_host_is_lost() {
    let mut c = idle(Settings::new(34, 1));
    let rings = c.rings(1).len();
    c.isolate(&[20]).pause(5, Duration::from_secs(2));
    c.until_ring_of(&without(34, &[20]));
    assert_eq!(c.rings(1).len(), rings + 1);
}

/// The token takes the first two paths. JOINs take the others, when a member is lost at the same
/// time.
#[apply(on_both_engines!)]
fn relays_replace_a_path_that_breaks_in_either_direction() {
    for (from, to) in [(4, 5), (18, 1), (5, 4), (9, 1), (1, 9), (3, 12)] {
        let mut c = idle(settings(&conf_for(18, &["10.0.0"], ""), &[], 1));
        let rings = c.rings(1).len();
        c.cut_one_way(&[from], &[to]).crash(7);
        c.until_ring_of(&without(18, &[7]));
        assert_eq!(c.rings(1).len(), rings + 1, "{from} to {to}");
    }
}

#[apply(on_both_engines!)]
fn the_second_network_replaces_the_first_when_a_member_is_lost_too() {
    let mut c = idle(settings(&conf_for(18, &["10.0.0", "10.0.1"], ""), &[], 1));
    let (rings, all) = (c.rings(1).len(), without(18, &[]));
    let first = Link {
        only: Some(0),
        ..Link::cut()
    };
    c.link(&all, &all, first).crash(7);
    c.until_ring_of(&without(18, &[7]));
    assert_eq!(c.rings(1).len(), rings + 1);
}
