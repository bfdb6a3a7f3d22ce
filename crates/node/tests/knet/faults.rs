//! Failing links and lost datagrams.

use std::collections::BTreeMap;
use std::time::Duration;

use ringwright_node::unstable::knet::{Cause, Event, Input, LinkOptions, Mode};
use ringwright_totem::{NodeId, Target};

use crate::network::{MILLIS, Network, config, secret};

#[test]
fn unicast_and_broadcast_messages_arrive_whole() {
    let mut network = Network::new(3, 2, Some(&secret()));
    network.run(MILLIS * 500);
    assert_eq!(network.up(1), [(2, 0), (2, 1), (3, 0), (3, 1)]);
    let long = "long ".repeat(13_000);
    network.send(1, Target::All, "all");
    network.run(MILLIS);
    network.send(1, Target::Node(NodeId(3)), "one");
    network.run(MILLIS);
    network.send(2, Target::All, &long);
    network.run(MILLIS * 10);
    assert_eq!(network.texts(3), ["all", "one", &long]);
    assert_eq!(
        (network.texts(2), network.texts(1)),
        (vec!["all"], vec![&long[..]])
    );
    let payloads: Vec<_> = network.nodes[&1].links().map(|link| link.payload).collect();
    assert_eq!(payloads, [1397; 4]);
}

#[test]
fn modes_choose_links_as_libknet_does() {
    let used = |mode, priority| {
        let options = LinkOptions::default().with_priority(priority);
        let config = |me| config(me, 2, 3).with_mode(mode).with_link(2, options);
        let mut network = Network::from_configs(vec![config(1), config(2)], None);
        network.run(MILLIS * 500);
        network.log.clear();
        for _ in 0..4 {
            network.send(1, Target::All, "x");
        }
        let links: Vec<_> = network.log.iter().map(|datagram| datagram.link).collect();
        network.run(MILLIS * 10);
        assert_eq!(network.texts(2), ["x"; 4]);
        links
    };
    assert_eq!(used(Mode::Passive, 1), [0, 0, 0, 0]);
    assert_eq!(used(Mode::Passive, 2), [2, 2, 2, 2]);
    assert_eq!(used(Mode::RoundRobin, 1), [0, 1, 2, 0]);
    assert_eq!(used(Mode::Active, 1), [0, 1, 2, 0, 1, 2, 0, 1, 2, 0, 1, 2]);
}

#[test]
fn a_failed_link_loses_nothing() {
    let mut network = Network::new(2, 2, Some(&secret()));
    network.run(MILLIS * 500);
    let mut texts = Vec::new();
    let mut gap = Duration::ZERO;
    let cut = network.now + MILLIS * 100;
    for count in 0..400 {
        if network.now == cut {
            network.set_cut(1, 2, 0, true);
        }
        texts.push(format!("{count}"));
        network.send(1, Target::All, &texts[count]);
        network.run(MILLIS);
        let last = network.delivered.last().map_or(cut, |(at, _, _)| *at);
        gap = gap.max(network.now - last);
    }
    assert!(gap <= MILLIS * 60, "{gap:?} of silence");
    let mut arrived = network.texts(2);
    arrived.sort_by_key(|text| text.parse::<u32>().unwrap());
    assert_eq!(arrived, texts);
    let down = network
        .events
        .iter()
        .find_map(|(at, _, event)| match event {
            Event::LinkDown {
                link: 0,
                cause: Cause::OthersAnswer,
                ..
            } => Some(*at - cut),
            _ => None,
        });
    assert!(down.is_some_and(|after| after <= MILLIS * 100), "{down:?}");
    network.set_cut(1, 2, 0, false);
    network.run(MILLIS * 3000);
    assert_eq!(network.up(1), [(2, 0), (2, 1)]);
}

#[test]
fn a_token_lost_with_its_link_is_resent() {
    let mut network = Network::new(2, 2, Some(&secret()));
    network.run(MILLIS * 5000);
    network.set_cut(1, 2, 0, true);
    network.send(1, Target::Node(NodeId(2)), "token");
    network.run(MILLIS * 60);
    assert_eq!(network.texts(2), ["token"]);
}

#[test]
fn a_link_stays_suspect_until_it_answers() {
    // The first message on a suspect link may leave before the next ping.
    for wait in 0..60 {
        let mut network = Network::new(2, 2, None);
        network.run(MILLIS * 4000);
        let mut sent = Vec::new();
        for count in 0..60 {
            let pause = match count {
                0..40 => MILLIS * 3,
                40 => MILLIS * 15 + MILLIS / 2 * wait,
                _ => MILLIS * 25,
            };
            if count == 40 {
                network.set_cut(1, 2, 0, true);
            }
            sent.push(network.now);
            network.send(1, Target::Node(NodeId(2)), &count.to_string());
            network.run(pause);
        }
        let took = network.delivered.iter().map(|(at, _, text)| {
            let count: usize = text.parse().unwrap();
            *at - sent[count]
        });
        let longest = took.max().unwrap();
        assert_eq!(network.delivered.len(), 60);
        assert!(longest <= MILLIS * 50, "{longest:?} after {wait}");
    }
}

#[test]
fn neither_loss_nor_pauses_bring_a_link_down() {
    let mut network = Network::new(2, 2, Some(&secret()));
    network.run(MILLIS * 2000);
    network.loss = 20;
    network.events.clear();
    for _ in 0..3000 {
        network.send(1, Target::All, "x");
        network.send(2, Target::All, "x");
        network.run(MILLIS * 20);
    }
    assert_eq!(network.downs(), 0, "{:?}", network.events);
    // Node 2 is cut off repeatedly.
    network.loss = 0;
    for _ in 0..20 {
        for link in 0..2 {
            network.set_cut(1, 2, link, true);
        }
        for _ in 0..50 {
            network.send(1, Target::All, "x");
            network.run(MILLIS * 10);
        }
        for link in 0..2 {
            network.set_cut(1, 2, link, false);
        }
        network.run(MILLIS * 50);
    }
    assert_eq!(network.downs(), 0, "{:?}", network.events);
}

#[test]
fn a_pause_of_all_nodes_brings_no_link_down() {
    let mut network = Network::new(2, 2, Some(&secret()));
    network.run(Duration::from_secs(3));
    network.events.clear();
    network.now = network.now + Duration::from_secs(6);
    network.run(Duration::from_secs(3));
    assert_eq!(network.events, []);
}

#[test]
fn messages_fit_a_path_with_a_small_mtu() {
    let mut network = Network::new(2, 1, Some(&secret()));
    network.mtu = 1400;
    network.run(MILLIS * 3000);
    let payload = network.nodes[&1].links().next().unwrap().payload;
    assert!((1280..=1301).contains(&payload), "{payload}");
    let long = "long ".repeat(2000);
    network.send(1, Target::All, &long);
    network.run(MILLIS * 10);
    // The path shrinks while the ring runs.
    network.mtu = 1300;
    network.run(MILLIS * 4000);
    network.send(1, Target::All, &long);
    network.run(MILLIS * 10);
    assert_eq!(network.texts(2), [&long, &long]);
}

#[test]
fn reconfiguring_keeps_unchanged_links_up() {
    let mut network = Network::new(3, 1, None);
    network.run(MILLIS * 1000);
    for me in 1..=2 {
        network.input(me, Input::Reconfigure(config(me, 2, 2)));
    }
    assert_eq!(network.up(1), [(2, 0)]);
    network.run(MILLIS * 3000);
    assert_eq!(network.up(1), [(2, 0), (2, 1)]);
    let wrong = config(3, 2, 2);
    let knet = network.nodes.get_mut(&1).unwrap();
    assert!(
        knet.handle_input(network.now, Input::Reconfigure(wrong))
            .is_err()
    );
}

/// Sends a token around three nodes every 10 ms, and returns the longest delay of any.
fn rotate(network: &mut Network, times: u32) -> Duration {
    let mut longest = Duration::ZERO;
    for _ in 0..times {
        for from in 1..=3 {
            let start = network.now;
            network.send(from, Target::All, "mcast");
            network.send(from, Target::Node(NodeId(from % 3 + 1)), "token");
            let count = network.delivered.len();
            network.run(MILLIS * 3);
            while network.delivered[count..]
                .iter()
                .all(|(_, _, text)| text != "token")
            {
                network.run(MILLIS);
                assert!(network.now - start < MILLIS * 1000, "the token is lost");
            }
            longest = longest.max(network.now - start);
        }
    }
    longest
}

#[test]
fn a_third_member_forwards_messages_of_a_cut_pair() {
    let mut network = Network::new(3, 1, Some(&secret()));
    network.run(MILLIS * 2000);
    assert!(rotate(&mut network, 20) <= MILLIS * 10);
    network.events.clear();
    network.set_cut(1, 2, 0, true);
    let first = rotate(&mut network, 1);
    assert!(first <= MILLIS * 300, "the relay took {first:?}");
    let delay = rotate(&mut network, 3000);
    assert!(delay <= MILLIS * 10, "{delay:?} during the cut");
    let through = NodeId(3);
    for (me, node) in [(1, NodeId(2)), (2, NodeId(1))] {
        let said = |event: &Event| *event == Event::RelayRoute { node, through };
        assert!(
            network
                .events
                .iter()
                .any(|(_, at, event)| *at == me && said(event))
        );
    }
    let relays: Vec<_> = network.nodes[&1].links().map(|link| link.relay).collect();
    assert_eq!(relays, [Some(through), None]);
    network.set_cut(1, 2, 0, false);
    assert!(rotate(&mut network, 400) <= MILLIS * 10);
    assert_eq!(network.up(1), [(2, 0), (3, 0)]);
    let forwarded = network.nodes[&3].stats().forwarded;
    rotate(&mut network, 10);
    assert_eq!(
        network.nodes[&3].stats().forwarded,
        forwarded,
        "back on the link"
    );
}

#[test]
fn a_repeated_check_is_answered_through_a_third_member() {
    let mut network = Network::new(3, 1, Some(&secret()));
    network.run(MILLIS * 2000);
    network.set_cut(1, 2, 0, true);
    let check = |network: &mut Network| {
        network.input(1, Input::Check(NodeId(2)));
        network.run(MILLIS * 5);
        std::mem::take(&mut network.alive)
    };
    assert_eq!(check(&mut network), [], "the host may still answer");
    assert_eq!(check(&mut network), [(1, NodeId(2))]);
    network.set_cut(3, 2, 0, true);
    assert_eq!(check(&mut network), [], "no path is left");
}

#[test]
fn a_chain_of_members_forwards_messages() {
    let mut network = Network::new(4, 1, None);
    for (one, other) in [(1, 3), (1, 4), (2, 4)] {
        network.set_cut(one, other, 0, true);
    }
    network.run(MILLIS * 3000);
    let long = "long ".repeat(2000);
    network.send(1, Target::Node(NodeId(4)), &long);
    network.run(MILLIS * 5);
    assert_eq!(network.texts(4), [&long]);
    network.set_cut(3, 4, 0, true);
    network.run(MILLIS * 2500);
    for node in 1..=3 {
        assert!(
            !network.nodes[&node].is_reachable(NodeId(4)),
            "seen from {node}"
        );
    }
}

#[test]
fn a_node_can_restart_behind_a_relay() {
    let mut network = Network::new(3, 1, None);
    network.run(MILLIS * 1000);
    network.set_cut(1, 2, 0, true);
    network.run(MILLIS * 3000);
    for _ in 0..300 {
        network.send(2, Target::All, "before");
        network.run(MILLIS);
    }
    network.restart(2, None);
    network.run(MILLIS * 1000);
    network.send(2, Target::All, "after");
    network.run(MILLIS * 5);
    assert_eq!(network.texts(1).len(), 301);
    assert_eq!(network.texts(1).last(), Some(&"after"));
}

#[test]
fn each_message_arrives_once_during_any_cut() {
    let mut network = Network::new(3, 2, Some(&secret()));
    network.run(MILLIS * 1000);
    let (mut sent, mut arrived) = (0, 0);
    for round in 0..60 {
        // One link of one pair, in both directions or one.
        let (one, link, directions) = (round % 3 + 1, u8::from(round % 2 == 1), round / 6 % 3);
        let other = one % 3 + 1;
        if directions != 1 {
            network.cut.insert((one, other, link));
        }
        if directions != 2 {
            network.cut.insert((other, one, link));
        }
        for _ in 0..50 + round * 20 {
            let from = sent % 3 + 1;
            network.send(from, Target::All, &sent.to_string());
            sent += 1;
            network.run(MILLIS);
        }
        network.cut.clear();
        network.run(MILLIS * 4000);
        assert_eq!(network.up(one).len(), 4, "round {round}");
        let mut texts: Vec<_> = network
            .delivered
            .drain(..)
            .map(|(_, at, text)| (text, at))
            .collect();
        let count = texts.len();
        texts.sort();
        texts.dedup();
        assert_eq!(
            (count, texts.len()),
            (count, count),
            "a copy in round {round}"
        );
        arrived += count;
        assert_eq!(arrived, sent as usize * 2, "round {round}");
    }
}

#[test]
fn a_dead_node_is_never_reported_as_relayed() {
    let mut network = Network::new(3, 1, None);
    network.run(MILLIS * 1000);
    network.events.clear();
    network.set_cut(1, 3, 0, true);
    network.run(MILLIS * 400);
    network.set_cut(2, 3, 0, true);
    for _ in 0..1000 {
        network.send(1, Target::All, "x");
        network.run(MILLIS * 5);
    }
    let reports = network.events.iter().filter(|(_, node, _)| *node == 1);
    let reports: Vec<_> = reports.map(|(_, _, event)| event).collect();
    let [
        Event::LinkDown { link: 0, .. },
        Event::Unreachable(NodeId(3)),
    ] = reports[..]
    else {
        panic!("{reports:?}");
    };
}

/// Starts three nodes, of which node 3 pings as slowly as libknet does. Runs until node 1's links
/// could have come up.
fn with_slow_peer() -> Network {
    let mut network = Network::new(3, 1, None);
    network.slow = Some((3, BTreeMap::new()));
    network.run(MILLIS * 400);
    network
}

#[test]
fn a_starting_node_waits_until_every_peer_would_accept_it() {
    let mut network = with_slow_peer();
    assert_eq!(network.up(1), []);
    network.run(MILLIS * 700);
    assert_eq!(network.up(1), [(2, 0), (3, 0)]);
}

#[test]
fn a_starting_node_does_not_wait_for_a_peer_that_fell_silent() {
    let mut network = with_slow_peer();
    network.set_cut(1, 3, 0, true);
    network.run(MILLIS * 250);
    assert!(network.up(1).contains(&(2, 0)));
}

#[test]
fn a_starting_node_waits_for_a_peer_that_is_mute_at_first() {
    // libknet stays silent like this for a while after it was told that our port is closed.
    let mut network = Network::new(3, 1, None);
    network.set_cut(1, 3, 0, true);
    network.run(MILLIS * 200);
    assert_eq!(network.up(1), []);
    network.set_cut(1, 3, 0, false);
    network.run(MILLIS * 300);
    assert_eq!(network.up(1), [(2, 0), (3, 0)]);
}

#[test]
fn a_member_with_new_sockets_does_not_wait() {
    let mut network = with_slow_peer();
    network.nodes.get_mut(&1).unwrap().resume(network.now);
    network.run(MILLIS * 50);
    assert_eq!(network.up(1), [(2, 0), (3, 0)]);
    assert_eq!(network.restarted, []);
}
