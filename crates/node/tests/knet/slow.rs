//! Long round trips, queues, late processes and outages.

use ringwright_node::unstable::knet::{Event, Input};
use ringwright_totem::Target;

use crate::network::{MILLIS, Network};

/// Lets every node send a message every 10 ms. Returns the number of pings, and of datagrams that
/// were resent or relayed.
fn talk(network: &mut Network, millis: u32) -> (u64, u64) {
    let count = |network: &Network| {
        let nodes = || network.nodes.values();
        let links = nodes().flat_map(ringwright_node::unstable::knet::Knet::links);
        let pings: u64 = links.map(|link| link.stats.sent.ping.packets).sum();
        let copies = nodes().map(|knet| knet.stats().resent + knet.stats().forwarded);
        (pings, copies.sum::<u64>())
    };
    let before = count(network);
    for _ in 0..millis / 10 {
        for node in network.nodes.keys().copied().collect::<Vec<_>>() {
            network.send(node, Target::All, "x");
        }
        network.run(MILLIS * 10);
    }
    let after = count(network);
    (after.0 - before.0, after.1 - before.1)
}

#[test]
fn a_network_that_turns_slow_gets_no_storm() {
    for links in [1, 2] {
        let mut network = Network::new(4, links, None);
        network.run(MILLIS * 1000);
        let (quiet, _) = talk(&mut network, 3000);
        network.events.clear();
        network.delay = MILLIS * 200;
        let (pings, copies) = talk(&mut network, 3000);
        assert!(pings < quiet, "{pings} pings, {quiet} before");
        assert!(copies < 200, "{copies} copies of 3600 messages");
        assert_eq!(network.events, [], "with {links} links");
    }
}

#[test]
fn a_distant_relay_takes_over() {
    let mut network = Network::new(3, 1, None);
    network.delay = MILLIS * 150;
    network.run(MILLIS * 5000);
    assert!(network.nodes[&1].links().all(|link| link.payload == 1446));
    network.set_cut(1, 2, 0, true);
    talk(&mut network, 1000);
    network.run(MILLIS * 700);
    assert_eq!(network.texts(2).len(), 200);
}

#[test]
fn answers_later_than_the_timeout_keep_a_link_up() {
    let mut network = Network::new(2, 1, None);
    network.run(MILLIS * 1000);
    for _ in 0..20 {
        network.delay += MILLIS * 50;
        network.run(MILLIS * 1000);
    }
    assert_eq!(network.downs(), 0);
}

#[test]
fn the_time_of_a_late_process_is_not_counted() {
    let mut network = Network::new(3, 1, None);
    network.run(MILLIS * 1000);
    talk(&mut network, 100);
    // Pings are in flight when the machine that runs all nodes is paused.
    network.set_cut(1, 2, 0, true);
    talk(&mut network, 50);
    network.now = network.now + MILLIS * 90;
    network.set_cut(1, 2, 0, false);
    (1..=3).for_each(|node| network.input(node, Input::Timeout));
    assert_eq!(talk(&mut network, 100).1, 0);
    let resent = network.nodes.values().map(|knet| knet.stats().resent);
    assert_eq!(resent.sum::<u64>(), 0);
}

#[test]
fn a_link_carries_messages_as_soon_as_an_outage_ends() {
    for outage in (100..7000).step_by(230) {
        let mut network = Network::new(3, 1, None);
        network.run(MILLIS * 2000);
        for is_cut in [true, false] {
            (1..=2).for_each(|other| network.set_cut(3, other, 0, is_cut));
            network.run(MILLIS * if is_cut { outage } else { 50 });
        }
        talk(&mut network, 10);
        assert_eq!(network.delivered.len(), 6, "after {outage} ms");
    }
}

#[test]
fn a_large_cluster_starts_with_few_packets() {
    let mut network = Network::new(16, 1, None);
    network.run(MILLIS * 900);
    let ups = network.events.iter();
    let ups = ups.filter(|(_, _, event)| matches!(event, Event::LinkUp { .. }));
    assert_eq!(ups.count(), 16 * 15);
    let routes = network
        .log
        .iter()
        .filter(|sent| sent.bytes[1] == 0x86)
        .count();
    assert!(routes <= 16 * 15 * 3, "{routes} advertisements");
}

/// A full queue drops the end of a burst, which must not always hit the same node.
#[test]
fn receivers_take_turns_at_the_head_of_long_messages() {
    let mut network = Network::new(4, 1, None);
    network.run(MILLIS * 1000);
    let mut heads = [0; 5];
    for turn in 0..30 {
        network.log.clear();
        network.send(1, Target::All, &format!("{turn:5000}"));
        heads[network.log[0].to as usize] += 1;
    }
    assert!(heads[2..].iter().all(|count| *count >= 8), "{heads:?}");
}
