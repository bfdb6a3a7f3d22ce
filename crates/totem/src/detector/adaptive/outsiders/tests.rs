//! Tests of the pauses for outsiders, and of the search for a clique.

use super::clique::Clique;
use super::*;

#[test]
fn a_slow_ring_is_left_in_peace_for_longer() {
    let (timing, caller, now) = (Timing::new(3), NodeId(3), Instant::ZERO);
    for (millis, is_ignored) in [(1, false), (300, true)] {
        let (mut outsiders, times) = (
            Outsiders::default(),
            (&timing, Duration::from_millis(millis), timing.join),
        );
        for _ in 0..2 {
            outsiders.on_join(caller, now);
            outsiders.on_failed(caller);
            outsiders.on_ring(now, &[NodeId(1), NodeId(2)], &[caller], 3, times);
        }
        let later = now + Duration::from_secs(5);
        assert_eq!(outsiders.is_ignored(caller, later), is_ignored);
    }
}

/// A distant representative calls, and is then silent while it waits for its commit token.
#[test]
fn a_caller_that_keeps_falling_silent_has_to_wait_too() {
    let (timing, caller, mut now) = (Timing::new(3), NodeId(1), Instant::ZERO);
    let (mut outsiders, times) = (Outsiders::default(), (&timing, Duration::ZERO, timing.join));
    for is_ignored in [false, false, false, true] {
        outsiders.on_join(caller, now);
        now = now + Duration::from_secs(1);
        outsiders.on_failed(caller);
        outsiders.on_ring(now, &[NodeId(2), NodeId(3)], &[caller], 3, times);
        assert_eq!(outsiders.is_ignored(caller, now), is_ignored);
    }
    // Another member has accepted a call that this node never heard.
    outsiders.on_ring(now, &[NodeId(2), NodeId(3)], &[caller], 3, times);
    assert!(outsiders.is_ignored(caller, now));
}

/// Returns whom node 1 shuns if the first `stranded` of `listed` nodes report, and these don't hear those.
fn shunned(stranded: u32, listed: usize, misses: impl Fn(u32, u32) -> bool) -> Vec<u32> {
    let (mut clique, timing) = (Clique::default(), Timing::new(3));
    clique.set_stranded(true, Instant::ZERO, &timing);
    let now = Instant::ZERO + timing.consensus;
    for from in 2..=stranded {
        let heard = (1..=stranded).rev().filter(|it| !misses(from, *it));
        clique.on_report(NodeId(from), &heard.map(NodeId).collect::<Vec<_>>(), now);
    }
    clique.poll(NodeId(1), listed, now, &timing);
    (1..=stranded)
        .filter(|it| clique.shuns(NodeId(*it), now + timing.token, timing.token))
        .collect()
}

#[test]
fn nodes_are_only_shunned_for_the_sake_of_a_majority() {
    assert_eq!(shunned(5, 5, |_, _| false), [0; 0]);
    assert_eq!(shunned(5, 5, |a, b| a == 2 && b > 2), [2]);
    assert_eq!(shunned(5, 5, |a, b| (a, b) == (4, 1)), [4]);
    assert_eq!(shunned(5, 8, |a, b| (a, b) == (4, 1)), [0; 0]);
    assert_eq!(shunned(384, 384, |a, b| a == 2 && b > 100), [2]);
}

#[test]
fn a_search_among_countless_cliques_ends() {
    assert_eq!(shunned(200, 210, |a, b| a / 2 == b / 2), [0; 0]);
}
