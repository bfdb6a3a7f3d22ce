//! A slow network, disk or processor costs no healthy node its place, even in a fast ring.

use std::time::Duration;

use ringwright_sims::script::{Link, Store};
use ringwright_sims::{Rng, ScriptedCluster, Settings};
use ringwright_totem::NodeId;

use crate::patience::{conf, settings};

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// Returns a link that takes this long, give or take a tenth.
pub(crate) fn distant(one_way: Duration) -> Link {
    Link {
        delay: one_way * 9 / 10,
        jitter: one_way / 5,
        ..Link::default()
    }
}

fn idle(settings: Settings) -> ScriptedCluster {
    let mut c = ScriptedCluster::started(settings);
    c.until_one_ring();
    c.pass(Duration::from_secs(5));
    c
}

/// Asserts that each ring of node 1 since the first `rings` has these many members at least.
fn assert_kept(c: &ScriptedCluster, rings: usize, members: usize) {
    let sizes: Vec<_> = c.rings(1)[rings..]
        .iter()
        .map(|it| it.members.len())
        .collect();
    assert!(sizes.iter().all(|size| *size >= members), "{sizes:?}");
}

#[apply(long_on_both_engines!)]
fn a_ring_forms_and_stays_however_long_a_rotation_takes() {
    for transport in ["udpu", "knet"] {
        for (nodes, one_way, token) in [(3, 150, 3000), (8, 130, 1000), (16, 150, 1000)] {
            let totem = format!("transport: {transport}\ntoken: {token}\nfailure_detection: fast");
            let mut c = ScriptedCluster::not_started(settings(&conf(nodes, &totem), &[], 3));
            let all: Vec<u32> = (1..=nodes).collect();
            c.link(&all, &all, distant(ms(one_way)));
            for &node in &all {
                c.start(node, Store::Lost);
            }
            c.until_one_ring();
            let rings = c.rings(1).len();
            c.pass(Duration::from_mins(3));
            assert_eq!(c.rings(1).len(), rings, "{nodes} nodes on {transport}");
            c.crash(nodes).until_ring_of(&all[..all.len() - 1]);
            assert_kept(&c, rings, all.len() - 1);
        }
    }
}

/// The ring has only measured its own short rotations, so it gives the newcomer far less than a
/// round trip for an answer.
#[apply(on_both_engines!)]
fn a_distant_node_joins_a_ring_of_nearby_nodes() {
    for totem in [
        "transport: udpu",
        "transport: knet",
        "transport: udpu\ntoken: 3000",
    ] {
        for (seed, one_way) in (0..).zip([200, 300, 400, 500, 600, 700, 800]) {
            let (all, far) = ([1, 2, 3], seed % 3 + 1);
            let mut c = idle(settings(&conf(3, totem), &[], seed.into()));
            let link = distant(ms(one_way));
            c.leave(far).pass(ms(5000));
            c.link(&all, &[far], link.clone()).link(&[far], &all, link);
            let took = c.start(far, Store::Kept).until_one_ring();
            // At 800 ms on knet, the median of 100 seeds is 20 s, and 97 of them take less than
            // 25 s.
            let limit = ms(if one_way == 800 { 25_000 } else { 20_000 });
            assert!(took < limit, "{took:?} at {one_way} ms, {totem:?}");
        }
    }
}

#[test]
fn no_ring_waits_for_slow_disks() {
    let sync_time = Duration::from_secs(2);
    let mut c = idle(Settings {
        sync_time,
        ..Settings::new(8, 1)
    });
    let rings = c.rings(1).len();
    // This forms more rings than one block of preallocated ring sequences covers.
    for _ in 0..80 {
        assert!(c.isolate(&[8]).until_ring_of(&[1, 2, 3, 4, 5, 6, 7]) < ms(500));
        c.until_ring_of(&[8]);
        assert!(c.heal().until_one_ring() < ms(500));
        c.pass(Duration::from_mins(2));
    }
    // A restarted node's ring sequence is beyond what the others have stored. They keep their old
    // ring until their disks have caught up.
    c.crash(8).until_ring_of(&[1, 2, 3, 4, 5, 6, 7]);
    c.start(8, Store::Kept).pass(sync_time / 3);
    let message = c.multicast(1, 100);
    assert!(c.pass(ms(10)).delivered(2).contains(&message));
    assert!(c.until_one_ring() < sync_time * 2);
    assert_kept(&c, rings, 7);
}

#[apply(long_on_both_engines!)]
fn a_queue_on_the_way_to_a_host_changes_no_ring() {
    for (transport, nodes) in [("udpu", 3), ("knet", 3), ("knet", 8)] {
        for victim in 1..=3 {
            let conf = conf(nodes, &format!("transport: {transport}"));
            let mut c = idle(settings(&conf, &[], victim.into()));
            let (rings, all) = (c.rings(1).len(), (1..=nodes).collect::<Vec<_>>());
            for pause in [0, 30, 60] {
                c.link(&all, &[victim], distant(ms(400))).pass(ms(2000));
                c.heal().pass(Duration::from_mins(2) + ms(pause));
            }
            assert_eq!(c.rings(1).len(), rings, "{victim} of {nodes}, {transport}");
        }
    }
}

/// The token and the answers to pings wait behind the messages.
#[apply(on_both_engines!)]
fn a_burst_on_narrow_links_changes_no_ring() {
    for transport in ["udpu", "knet"] {
        let mut c = idle(settings(
            &conf(4, &format!("transport: {transport}")),
            &[],
            1,
        ));
        let (rings, all) = (c.rings(1).len(), [1, 2, 3, 4]);
        let narrow = Link {
            rate: 500,
            ..Link::default()
        };
        c.link(&all, &all, narrow).pass(ms(3000));
        for sender in all {
            for _ in 0..20 {
                c.multicast(sender, 1000);
            }
            c.pass(ms(30_000));
        }
        assert_eq!(c.rings(1).len(), rings, "{transport}");
    }
}

/// After a kill, all processes have to run at once, and each waits for the processor again and
/// again.
#[apply(long_on_both_engines!)]
fn a_busy_machine_loses_only_the_killed_node() {
    for seed in 0..3 {
        let (mut c, mut rng) = (idle(Settings::new(32, seed)), Rng::new(seed));
        let (rings, all) = (c.rings(1).len(), (1..=31).collect::<Vec<_>>());
        for turn in 0..100 {
            if turn == 20 {
                c.crash(32);
            }
            let waiting: Vec<u32> = all.iter().copied().filter(|_| rng.chance(600)).collect();
            for &node in &waiting {
                c.freeze(node);
            }
            c.pass(rng.duration(ms(200)));
            for &node in &waiting {
                c.resume(node);
            }
        }
        c.until_ring_of(&all);
        assert_kept(&c, rings, 31);
    }
}

/// The delayed member hears one node before the others, and gives up on those. Or it replies to a
/// suspicion that was withdrawn long ago, by a node that is now silent because it waits for its
/// commit token.
#[apply(long_on_both_engines!)]
fn a_member_behind_a_queue_gets_no_healthy_one_excluded() {
    for seed in 1..=12 {
        let mut c = idle(settings(&conf(5, "transport: udpu"), &[], seed));
        let rings = c.rings(1).len();
        for _ in 0..5 {
            c.link(&[1, 2], &[3], distant(ms(600))).pass(ms(1500));
            c.heal().until_one_ring();
            c.pass(Duration::from_mins(3));
        }
        let has_healthy =
            |members: &[NodeId]| [1, 2, 4, 5].iter().all(|it| members.contains(&NodeId(*it)));
        let rings = &c.rings(1)[rings..];
        assert!(rings.iter().all(|it| has_healthy(&it.members)), "{seed}");
    }
}
