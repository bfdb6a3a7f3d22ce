//! An attacker without the key replays and damages datagrams, and reports closed ports.

use ringwright_node::unstable::knet::{Cause, Event, Input};
use ringwright_totem::{NodeId, Target};

use crate::network::{Datagram, MILLIS, Network, address, secret};

fn started(nodes: u32, links: u8) -> Network {
    let mut network = Network::new(nodes, links, Some(&secret()));
    network.run(MILLIS * 3000);
    network.events.clear();
    network
}

/// Returns the datagrams that node 2 has sent to node 1.
fn recorded(network: &Network) -> Vec<Datagram> {
    let log = network.log.iter();
    log.filter(|sent| (sent.from, sent.to) == (2, 1))
        .cloned()
        .collect()
}

/// Tells node 1 that the port of node 2 is closed. Like an ICMP error, the report quotes node 1's
/// last datagram.
fn refuse(network: &mut Network, link: u8) {
    let last = network.log.iter().rfind(|datagram| datagram.from == 1);
    let (to, quoted) = (address(2, link), &last.unwrap().bytes.clone());
    network.input(1, Input::Refused { link, to, quoted });
}

#[test]
fn replayed_and_forged_datagrams_are_ignored() {
    let mut network = Network::new(2, 1, Some(&secret()));
    network.run(MILLIS * 3000);
    let mut sent = 0;
    for _ in 0..9000 {
        sent += 1;
        network.send(1, Target::All, &sent.to_string());
        network.run(MILLIS / 100);
    }
    network.run(MILLIS * 3000);
    assert_eq!(network.delivered.len(), sent);
    let events = network.events.len();
    let recorded: Vec<_> = network
        .log
        .iter()
        .filter(|datagram| datagram.to == 2)
        .cloned()
        .collect();
    for mut datagram in recorded {
        network.transmit(datagram.clone());
        datagram.bytes[20] ^= 4;
        network.transmit(datagram);
    }
    network.run(MILLIS * 10);
    assert_eq!(network.delivered.len(), sent, "no message comes twice");
    assert_eq!(network.up(2), [(1, 0)]);
    let stats = network.nodes[&2].stats();
    assert!(
        stats.dropped[0] > 9000 && stats.dropped[4] > 4000,
        "{stats:?}"
    );
    assert!(
        network.events.len() <= events + 2,
        "{:?}",
        &network.events[events..]
    );
    network.send(1, Target::All, "next");
    network.run(MILLIS);
    assert_eq!(network.delivered.len(), sent + 1);
}

#[test]
fn datagrams_of_an_earlier_process_neither_arrive_nor_keep_the_new_one_out() {
    let mut network = started(3, 1);
    for _ in 0..300 {
        network.send(2, Target::All, "old");
        network.run(MILLIS);
    }
    let old = recorded(&network);
    // First the sender restarts. Then the receiver restarts, and so forgets which datagrams it has
    // seen.
    for restarted in [2, 1] {
        network.restart(restarted, Some(&secret()));
        network.run(MILLIS * 500);
        network.delivered.clear();
        for _ in 0..20 {
            for datagram in &old {
                network.transmit(datagram.clone());
            }
            network.run(MILLIS);
            network.send(2, Target::Node(NodeId(1)), "new");
            network.run(MILLIS * 10);
        }
        assert_eq!(network.texts(1), ["new"; 20], "after {restarted}");
    }
    assert_eq!(network.restarted.len(), 4, "each is noticed once by two");
    assert_eq!(network.downs(), 0);
}

#[test]
fn pongs_from_before_a_reboot_prove_nothing() {
    // The clock of node 1 runs through the same times again, but its pings leave at other moments.
    let pongs = recorded(&started(2, 1));
    let mut network = Network::new(2, 1, Some(&secret()));
    network.set_cut(1, 2, 0, true);
    network.now = network.now + MILLIS / 7;
    network.run(MILLIS * 1000);
    for pong in pongs {
        network.transmit(pong);
        network.run(MILLIS);
    }
    // The recording has pings too, and a report of a ping claims nothing about its sender.
    (network.events).retain(|(.., event)| !matches!(event, Event::Caller { .. }));
    assert_eq!(network.events, []);
}

#[test]
fn old_routes_take_no_relay_away() {
    let mut network = Network::new(3, 1, Some(&secret()));
    network.set_cut(1, 3, 0, true);
    network.set_cut(2, 3, 0, true);
    network.run(MILLIS * 2000);
    let old = recorded(&network);
    network.set_cut(2, 3, 0, false);
    network.run(MILLIS * 3000);
    for datagram in old {
        network.transmit(datagram);
        network.run(MILLIS);
        assert!(network.nodes[&1].is_reachable(NodeId(3)));
    }
}

#[test]
fn a_report_must_quote_a_datagram() {
    let mut network = started(2, 1);
    network.set_cut(1, 2, 0, true);
    let theirs = recorded(&network).pop().unwrap().bytes;
    for quoted in [&[][..], &[0; 16], &theirs] {
        let (link, to) = (0, address(2, 0));
        network.input(1, Input::Refused { link, to, quoted });
        network.run(MILLIS * 100);
    }
    assert_eq!((network.downs(), network.gone.len()), (0, 0));
}

#[test]
fn an_answer_overrules_any_number_of_reports() {
    for delay in [0, 150] {
        let mut network = Network::new(3, 1, Some(&secret()));
        network.delay = MILLIS * delay;
        network.run(MILLIS * 5000);
        let before = network.log.len();
        for millis in 0..10_000 {
            // The node is silent for a moment every second.
            network.set_cut(1, 2, 0, millis % 1000 >= 800);
            refuse(&mut network, 0);
            network.run(MILLIS);
        }
        assert_eq!((network.downs(), network.gone.len()), (0, 0), "{delay}");
        assert!(network.log.len() - before < 600, "they cause no pings");
    }
}

#[test]
fn a_closed_port_is_believed_without_an_answer() {
    let mut network = started(2, 2);
    let killed = network.now;
    for link in 0..2 {
        network.set_cut(1, 2, link, true);
        refuse(&mut network, link);
        network.run(MILLIS);
    }
    network.run(MILLIS * 100);
    assert_eq!(network.gone, [(killed + MILLIS * 26, 1, NodeId(2))]);
    let (node, link, cause) = (NodeId(2), 0, Cause::Refused);
    assert_eq!(network.events[0].2, Event::LinkDown { node, link, cause });
}

#[test]
fn the_answer_of_a_new_process_confirms_a_report() {
    let mut network = started(2, 1);
    network.restart(2, Some(&secret()));
    refuse(&mut network, 0);
    network.run(MILLIS * 300);
    assert_eq!(network.gone.len(), 1);
    network.send(2, Target::All, "again");
    network.run(MILLIS);
    assert_eq!(network.texts(1), ["again"]);
}

#[test]
fn a_node_behind_a_refusing_packet_filter_is_not_gone() {
    let mut network = started(3, 1);
    network.set_cut(1, 2, 0, true);
    for _ in 0..5 {
        refuse(&mut network, 0);
        network.run(MILLIS * 100);
    }
    assert_eq!((network.up(1), network.gone.len()), (vec![(3, 0)], 0));
}
