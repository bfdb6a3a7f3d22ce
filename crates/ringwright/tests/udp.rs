//! Sequences of datagrams over real sockets.

use std::future::ready;
use std::net::SocketAddr;

use bytes::Bytes;
use ringwright_runtime::{Batch, Socket, Transport, UdpSocket};
use ringwright_totem::{NodeId, Target};
use socket2::{Domain, Type};
use tokio::time::timeout;

use crate::common::{
    LoopbackCluster, TIME_LIMIT, lacks_addresses, lacks_error_reports, lacks_multicast,
};

/// Receives until there are `count` datagrams.
async fn received(socket: &mut UdpSocket, count: usize) -> Vec<Bytes> {
    let mut all = Vec::new();
    while all.len() < count {
        let mut batch = Batch::new();
        let received = timeout(TIME_LIMIT, socket.receive(&mut batch)).await;
        received.expect("everything arrives").unwrap();
        all.extend(batch);
    }
    all
}

/// Creates datagrams to all with these lengths, each filled with its own index.
fn messages(lens: &[usize]) -> Vec<(Target, Bytes)> {
    let bytes = |(i, &len): (usize, &usize)| vec![u8::try_from(i).unwrap(); len];
    let all = lens.iter().enumerate();
    all.map(|of| (Target::All, bytes(of).into())).collect()
}

#[tokio::test]
async fn each_node_receives_datagrams_in_order() {
    if lacks_addresses() {
        return;
    }
    let cluster = LoopbackCluster::of_test(31);
    let mut sockets = Vec::new();
    for me in 1..=3 {
        sockets.push(cluster.udp(me).bind().await.unwrap());
    }
    // Runs of equal lengths, shorter datagrams that end a run, longer ones that begin the next, and
    // one at the limit.
    let mut lens = vec![1400; 100];
    lens.extend([900, 900, 10, 1400, 0, 65_507, 3]);
    let mut datagrams = messages(&lens);
    let token = Bytes::from_static(b"token");
    datagrams.insert(50, (Target::Node(NodeId(3)), token.clone()));
    sockets[0].send(&datagrams).await.unwrap();

    let all = datagrams.iter().map(|(_, bytes)| bytes.clone());
    assert_eq!(
        received(&mut sockets[2], lens.len() + 1).await,
        all.clone().collect::<Vec<_>>()
    );
    let without_token: Vec<_> = all.filter(|bytes| *bytes != token).collect();
    assert_eq!(received(&mut sockets[1], lens.len()).await, without_token);
}

#[tokio::test]
async fn a_token_arrives_after_earlier_multicast_messages() {
    if lacks_multicast() {
        return;
    }
    let cluster = LoopbackCluster::of_test(32);
    let mut sender = cluster.multicast(1).bind().await.unwrap();
    let mut receiver = cluster.multicast(2).bind().await.unwrap();
    let mut datagrams = messages(&[1400; 40]);
    datagrams.push((Target::Node(NodeId(2)), Bytes::from_static(b"token")));
    sender.send(&datagrams).await.unwrap();
    let sent: Vec<_> = datagrams.into_iter().map(|(_, bytes)| bytes).collect();
    assert_eq!(received(&mut receiver, sent.len()).await, sent);
}

#[tokio::test]
async fn datagrams_from_unlisted_addresses_are_counted() {
    if lacks_addresses() {
        return;
    }
    let cluster = LoopbackCluster::of_test(33);
    let mut listed = cluster.udp(1);
    listed.nodes.retain(|(id, _)| *id != NodeId(3));
    let mut one = listed.bind().await.unwrap();
    let mut two = cluster.udp(2).bind().await.unwrap();
    let mut unlisted = cluster.udp(3).bind().await.unwrap();
    unlisted.send(&messages(&[1400; 30])).await.unwrap();
    two.send(&messages(&[9])).await.unwrap();
    assert_eq!(received(&mut one, 1).await, [Bytes::from_static(&[0; 9])]);
    assert_eq!(one.counters().rejected, 30);
}

#[tokio::test]
async fn an_old_error_report_does_not_keep_a_socket_busy() {
    if lacks_error_reports() {
        return;
    }
    let cluster = LoopbackCluster::of_test(34);
    let udp = cluster.multicast(1);
    let at = |node| SocketAddr::new(cluster.address(node), udp.port).into();
    // The kernel hands reports about its datagrams to the newest socket with its address.
    let earlier = socket2::Socket::new(Domain::IPV4, Type::DGRAM, None).unwrap();
    earlier.set_reuse_address(true).unwrap();
    earlier.bind(&at(1)).unwrap();
    let mut socket = udp.clone().bind().await.unwrap();
    earlier.send_to(b"nobody listens", &at(2)).unwrap();

    let mut batch = Batch::new();
    let woken = timeout(TIME_LIMIT, socket.receive(&mut batch)).await;
    woken.expect("the report arrives").unwrap();
    assert_eq!(socket.link_hint(), None);
    tokio::select! {
        biased;
        _ = socket.receive(&mut batch) => panic!("there is nothing to receive"),
        () = ready(()) => {}
    }
}

#[tokio::test]
async fn a_datagram_to_the_sending_port_does_not_keep_a_socket_busy() {
    if lacks_multicast() {
        return;
    }
    let cluster = LoopbackCluster::of_test(39);
    let udp = cluster.multicast(1);
    let mut socket = udp.clone().bind().await.unwrap();
    let stranger = std::net::UdpSocket::bind((cluster.address(2), 0)).unwrap();
    stranger
        .send_to(b"a port scan", (cluster.address(1), udp.port - 1))
        .unwrap();

    let mut batch = Batch::new();
    let woken = timeout(TIME_LIMIT, socket.receive(&mut batch)).await;
    woken.expect("the datagram arrives").unwrap();
    assert!(batch.is_empty());
    tokio::select! {
        biased;
        _ = socket.receive(&mut batch) => panic!("there is nothing to receive"),
        () = ready(()) => {}
    }
}
