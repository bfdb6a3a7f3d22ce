//! Nodes in one process that are connected by knet, over real UDP.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use ringwright_node::unstable::LinkSettings;
use ringwright_node::unstable::knet::{Config as Links, Credentials, Key, Suite};
use ringwright_runtime::{KnetTransport, Launch, MemoryStore, Network, NodeHandle};
use ringwright_totem::ring::timing::{Timing, TimingKeys};
use ringwright_totem::{Config, NodeId};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::common::{TIME_LIMIT, group, in_ring_of, lacks_addresses, loopback, members, messages};

/// The address of a node on a link, which no other test or concurrent run uses.
fn address(test: u8, node: u8, link: u8) -> SocketAddr {
    let ip = loopback(512 + u16::from(test * 50 + link * 10 + node));
    SocketAddr::new(ip.into(), 5405 + u16::from(link))
}

/// Addresses that a test takes away and gives back.
type Present = BTreeMap<IpAddr, watch::Sender<bool>>;

/// Starts node `me` of three with two links.
fn start(test: u8, me: u8) -> (NodeHandle, Present) {
    // The token timeout is four times what the links' timers are made for, so a busy machine
    // changes links in time too.
    let keys = TimingKeys {
        token: Some(4000),
        token_coefficient: Some(0),
        ..TimingKeys::default()
    };
    let timing = Timing::resolve(&keys, 3).unwrap();
    let mut links = Links::new(NodeId(me.into()), Duration::from_secs(1));
    let (mut own, mut present) = (BTreeMap::new(), Present::new());
    for link in 0..2 {
        for node in 1..=3 {
            let address = address(test, node, link);
            if node == me {
                own.insert(link, address);
                present.insert(address.ip(), watch::channel(true).0);
            } else {
                links = links.with_path(NodeId(node.into()), link, address);
            }
        }
    }
    let key = Key::new(&[7; 256]).unwrap();
    let suite = Suite::SECAUTH;
    let mut knet = KnetTransport::new(
        LinkSettings::new(links, Some(Credentials { suite, key })),
        own,
    )
    .unwrap();
    let watched: BTreeMap<_, _> = present
        .iter()
        .map(|(ip, sender)| (*ip, sender.subscribe()))
        .collect();
    let address = knet.monitor_addresses(move |ip| watched[&ip].clone());
    let config = Config::new(u32::from(me), 1..=3)
        .with_timing(timing)
        .with_net_mtu(65446);
    let node = Launch::new(config, 7, MemoryStore::default())
        .and_then(|launch| launch.start(<Network>::Knet(Box::new(knet)), address));
    (node.unwrap(), present)
}

/// Sends from each node, up to a length that takes many packets, and compares what all receive.
async fn see_the_same(nodes: &[NodeHandle]) {
    let mut sessions = Vec::new();
    for node in nodes {
        node.until(in_ring_of(&[1, 2, 3])).await.unwrap();
        sessions.push(node.join_group(group()).await.unwrap());
    }
    for session in &mut sessions {
        members(session, 3).await;
    }
    for (i, session) in sessions.iter().enumerate() {
        let sender = session.sender().clone();
        tokio::spawn(async move {
            for k in 0..200 {
                sender
                    .send(format!("{i}/{k}/{}", "x".repeat(k * k)))
                    .await
                    .unwrap();
            }
        });
    }
    let mut seen = Vec::new();
    for session in &mut sessions {
        seen.push(messages(session, 600).await);
    }
    assert!(seen[0] == seen[1] && seen[0] == seen[2]);
}

async fn until_up(node: &NodeHandle, count: usize) {
    while node
        .links()
        .await
        .unwrap()
        .iter()
        .filter(|link| link.is_up)
        .count()
        != count
    {
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn a_ring_lasts_while_one_link_works() {
    if lacks_addresses() {
        return;
    }
    let test = async {
        let started = [1, 2, 3].map(|me| start(1, me));
        let nodes = started.each_ref().map(|(node, _)| node.clone());
        see_the_same(&nodes).await;
        for node in &nodes {
            until_up(node, 4).await;
        }
        let rings = |node: &NodeHandle| {
            let node = node.clone();
            async move {
                node.query(|node| node.engine().ring().ring_id())
                    .await
                    .unwrap()
            }
        };
        let before = rings(&nodes[0]).await;
        let (first, second) = (address(1, 1, 0).ip(), address(1, 1, 1).ip());
        let present = &started[0].1;
        present[&first].send_replace(false);
        until_up(&nodes[0], 2).await;
        see_the_same(&nodes).await;
        assert_eq!(rings(&nodes[0]).await, before, "the ring is unchanged");

        present[&second].send_replace(false);
        nodes[1].until(in_ring_of(&[2, 3])).await.unwrap();
        nodes[0].until(in_ring_of(&[1])).await.unwrap();
        present[&first].send_replace(true);
        nodes[0].until(in_ring_of(&[1, 2, 3])).await.unwrap();
        present[&second].send_replace(true);
        until_up(&nodes[0], 4).await;
        see_the_same(&nodes).await;
    };
    timeout(TIME_LIMIT, test)
        .await
        .expect("the test finishes in time");
}
