//! A fast ring learns that a host stalls now and then, as virtual machines do, and takes a stalled
//! host back at once.

use std::time::Duration;

use ringwright_sims::script::{Link, ScriptCommand};
use ringwright_sims::{Rng, ScriptedCluster};
use ringwright_totem::{Event, NodeId, ring};

use crate::large::{assert_together, idle, without};
use crate::patience::{conf, settings};

const CLUSTERS: [(u32, &str); 4] = [
    (3, ""),
    (5, ""),
    (3, "transport: udpu"),
    (8, "transport: udpu"),
];

/// Stops a whole host. Its packets wait, and are all delivered afterwards.
fn stall(c: &mut ScriptedCluster, node: u32, length: Duration) -> &mut ScriptedCluster {
    c.apply(&ScriptCommand::Stall(NodeId(node)))
        .pass(length)
        .resume(node)
}

/// Stalls one host twenty times, for `shortest` to 500 ms and 10 to 60 s apart. Returns the numbers
/// of the stalls that changed the ring.
fn harmful_stalls(nodes: u32, totem: &str, shortest: u64, seed: u64) -> Vec<u32> {
    let (mut c, mut rng) = (
        idle(settings(&conf(nodes, totem), &[], seed)),
        Rng::new(seed),
    );
    let victim = *rng.pick(&without(nodes, &[]));
    let is_harmful = |_: &u32| {
        let rings = c.rings(1).len();
        stall(
            &mut c,
            victim,
            Duration::from_millis(rng.range(shortest, 500)),
        )
        .pass(Duration::from_millis(rng.range(10_000, 60_000)));
        c.rings(1).len() > rings
    };
    (1..=20).filter(is_harmful).collect()
}

#[apply(long_on_both_engines!)]
fn a_host_that_keeps_stalling_changes_the_ring_only_at_first() {
    for (seed, (nodes, totem)) in (0..).zip(CLUSTERS) {
        let harmful = harmful_stalls(nodes, totem, 300, seed);
        assert!(
            harmful == [1] || harmful == [1, 2],
            "{nodes}, {totem}: {harmful:?}"
        );
    }
    // The first stalls may be too short to show how long the later ones are.
    let harmful = harmful_stalls(3, "transport: udpu", 10, 4);
    assert!(harmful.len() <= 2, "{harmful:?}");
}

/// A host is only remembered for three minutes, so a long stall after several short stalls changes
/// the ring again.
#[test]
#[ignore = "takes minutes"]
fn long_similar_stalls_exclude_a_host_only_at_first_and_random_stalls_rarely() {
    let mut counts = [0; 21];
    for (seed, (nodes, totem)) in (0..100).zip(CLUSTERS.into_iter().cycle()) {
        let similar = harmful_stalls(nodes, totem, 300, seed);
        assert!(
            similar.iter().all(|number| *number <= 2),
            "{seed}: {similar:?}"
        );
        counts[harmful_stalls(nodes, totem, 10, seed).len()] += 1;
    }
    println!("seeds by their number of harmful random stalls: {counts:?}");
    assert!(counts[..=2].iter().sum::<u32>() >= 85, "{counts:?}");
    assert!(counts[5..].iter().all(|seeds| *seeds == 0), "{counts:?}");
}

#[apply(on_both_engines!)]
fn a_stall_that_has_changed_the_ring_is_reported() {
    let mut c = idle(settings(&conf(3, ""), &[], 1));
    stall(&mut c, 2, Duration::from_millis(600)).until_one_ring();
    let is_stall = |event: &Event| matches!(event, Event::Ring(ring::Event::Stalled(NodeId(2), _)));
    assert!(c.emitted(1, is_stall) && c.emitted(3, is_stall));
}

#[apply(long_on_both_engines!)]
fn a_stall_only_delays_the_detection_of_that_host_and_is_forgotten() {
    for (lost, minutes, is_quick) in [(2, 1, false), (4, 1, true), (2, 4, true)] {
        let mut c = idle(settings(&conf(5, "transport: udpu"), &[], 1));
        stall(&mut c, 2, Duration::from_millis(400)).pass(Duration::from_mins(minutes));
        let took = c.isolate(&[lost]).until_ring_of(&without(5, &[lost]));
        assert_eq!(
            took < Duration::from_millis(320),
            is_quick,
            "{lost}, {minutes} min: {took:?}"
        );
    }
}

/// Source: five real daemons, which once kept a node out for 11 s after its packets were held for
/// 1.3 s.
#[apply(long_on_both_engines!)]
fn a_stalled_host_is_back_at_once_and_no_path_is_suspected() {
    for (nodes, totem) in CLUSTERS {
        for (turn, millis) in (0..).zip((300..=2000).step_by(100)) {
            let (mut c, length) = (
                idle(settings(&conf(nodes, totem), &[], millis)),
                Duration::from_millis(millis),
            );
            let victim = turn % nodes + 1;
            let others = without(nodes, &[victim]);
            if turn % 2 == 0 {
                stall(&mut c, victim, length);
            } else {
                // The process goes on, and each of its packets is held until the end.
                for left in (1..=millis / 20)
                    .rev()
                    .map(|steps| Duration::from_millis(steps * 20))
                {
                    let held = Link {
                        delay: left,
                        ..Link::default()
                    };
                    c.link(&others, &[victim], held.clone())
                        .link(&[victim], &others, held)
                        .pass(Duration::from_millis(20));
                }
                c.heal();
            }
            let rings = c.pass(Duration::from_secs(1)).rings(victim).len();
            assert_eq!(
                c.until_one_ring(),
                Duration::ZERO,
                "{victim} of {nodes}, {totem}, {length:?}"
            );
            assert_eq!(c.pass(Duration::from_secs(5)).rings(victim).len(), rings);
            assert_together(&c, nodes, &[victim], millis);
            let is_apart = |event: &Event| matches!(event, Event::Ring(ring::Event::CannotJoin(_)));
            assert!((1..=nodes).all(|node| !c.emitted(node, is_apart)));
        }
    }
}
