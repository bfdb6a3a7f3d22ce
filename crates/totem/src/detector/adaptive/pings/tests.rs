//! Which hosts are judged, and when.

use super::*;

const PERIOD: Duration = Duration::from_millis(100);
const OTHERS: [NodeId; 3] = [NodeId(2), NodeId(3), NodeId(4)];

fn at(ms: u64) -> Instant {
    Instant::ZERO + Duration::from_millis(ms)
}

/// The token comes, and each host answers at most so many of the pings that follow.
fn visit(pings: &mut Pings, ms: u64, limits: [usize; 3]) {
    let sent = pings.on_token(at(ms), PERIOD);
    for (node, limit) in OTHERS.into_iter().zip(limits) {
        for _ in sent.iter().filter(|it| **it == node).take(limit) {
            pings.on_answer(node, at(ms + 1));
        }
    }
}

fn tried(limits: [usize; 3]) -> Pings {
    let mut pings = Pings::default();
    pings.on_ring(&OTHERS, OTHERS.into(), &OTHERS);
    visit(&mut pings, 0, limits);
    pings
}

/// The token is overdue at 5 s, and node 2 answers after `delay` ms. Returns the silent hosts, and after how many ms.
fn verdict(pings: &mut Pings, delay: u64) -> Option<(Vec<NodeId>, u64)> {
    pings.ask(at(5000), &OTHERS, false, PERIOD);
    pings.on_answer(NodeId(2), at(5000 + delay));
    let silent = |ms| (pings.silent(at(5000 + ms), &OTHERS, false, PERIOD), ms);
    (0..3000).map(silent).find(|(nodes, _)| !nodes.is_empty())
}

#[test]
fn a_silent_host_is_reported_if_another_answers() {
    let mut pings = tried([99, 99, 0]);
    assert_eq!(verdict(&mut pings, 1), Some(([NodeId(3)].into(), 101)));
    assert_eq!(pings.ask(at(5005), &OTHERS, false, PERIOD), OTHERS[1..]);
}

#[test]
fn no_host_is_reported_if_none_answers() {
    let mut pings = tried([99; 3]);
    pings.ask(at(5000), &OTHERS, false, PERIOD);
    assert_eq!(pings.silent(at(9000), &OTHERS, false, PERIOD), []);
}

#[test]
fn a_host_with_a_rate_limit_is_not_judged() {
    assert_eq!(verdict(&mut tried([99, 5, 10]), 1), None);
}

#[test]
fn a_filter_that_is_loaded_later_is_noticed() {
    let mut pings = tried([99; 3]);
    visit(&mut pings, 1000, [99, 0, 0]);
    visit(&mut pings, 1100, [99, 0, 0]);
    assert_eq!(verdict(&mut pings, 1), None);
    visit(&mut pings, 2000, [99, 99, 0]);
    assert_eq!(verdict(&mut pings, 1), Some(([NodeId(3)].into(), 101)));
}

#[test]
fn a_late_first_answer_gives_the_others_more_time() {
    let verdict = verdict(&mut tried([99, 99, 0]), 400);
    assert_eq!(verdict, Some(([NodeId(3)].into(), 1200)));
}

#[test]
fn a_node_that_is_heard_gets_more_time() {
    let mut pings = tried([99, 99, 0]);
    pings.on_call(NodeId(3));
    assert_eq!(verdict(&mut pings, 1), Some(([NodeId(3)].into(), 1001)));
}
