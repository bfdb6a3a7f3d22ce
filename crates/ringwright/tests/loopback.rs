//! Nodes in one process, over real UDP.

use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::task::{Context, Waker};
use std::time::{Duration, Instant};

use bytes::Bytes;
use ringwright_node::unstable::Stack;
use ringwright_runtime::{
    Batch, Counters, Ended, Launch, MemoryStore, Network, NodeEvent, NodeHandle, NodeThread,
    RequestError, SendError, SessionEnded, Socket, Transport,
};
use ringwright_totem::ring::timing::{Timing, TimingKeys};
use ringwright_totem::{
    Config, LinkHint, NodeEntry, NodeId, PAYLOAD_MAX, QuorumCall, Rejected, Target, group,
};
use tokio::net::UdpSocket;
use tokio::sync::{Notify, watch};
use tokio::task::coop::consume_budget;
use tokio::task::yield_now;
use tokio::time::timeout;

use crate::common::{
    Disk, Flaky, LoopbackCluster, ReceiveBlocker, TIME_LIMIT, group, in_ring_of, lacks_addresses,
    lacks_error_reports, lacks_multicast, members, messages,
};

/// Runs a test with a time limit.
async fn with_time_limit(test: impl Future<Output = ()>) {
    timeout(TIME_LIMIT, test)
        .await
        .expect("the test finishes in time");
}

/// Waits until these three form one ring, lets each send 200 messages at once, and compares what
/// they receive.
async fn see_the_same(nodes: &[NodeHandle; 3]) {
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
                sender.send(format!("{i}/{k}")).await.unwrap();
            }
        });
    }
    let mut seen = Vec::new();
    for session in &mut sessions {
        seen.push(messages(session, 600).await);
    }
    assert_eq!(seen[0], seen[1]);
    assert_eq!(seen[0], seen[2]);
    for i in 0..3 {
        let own = seen[0]
            .iter()
            .filter(|text| text.starts_with(&format!("{i}/")));
        assert!(own.eq(&(0..200).map(|k| format!("{i}/{k}")).collect::<Vec<_>>()));
    }
}

#[tokio::test]
async fn three_nodes_deliver_the_same_order() {
    with_time_limit(async {
        let cluster = LoopbackCluster::of_test(1);
        see_the_same(&[1, 2, 3].map(|me| cluster.start(me))).await;
    })
    .await;
}

#[tokio::test]
async fn three_nodes_deliver_the_same_order_by_multicast() {
    if lacks_multicast() {
        return;
    }
    with_time_limit(async {
        let cluster = LoopbackCluster::of_test(12);
        let start = |me| {
            let (store, address) = (MemoryStore::default(), watch::channel(true).1);
            Launch::new(cluster.config(me), 7, store)
                .and_then(|launch| launch.start(Network::Udp(cluster.multicast(me)), address))
                .unwrap()
        };
        see_the_same(&[1, 2, 3].map(start)).await;
    })
    .await;
}

#[tokio::test]
async fn a_node_can_leave_and_rejoin() {
    with_time_limit(async {
        let cluster = LoopbackCluster::of_test(2);
        let store = MemoryStore::default();
        let (one, two) = (cluster.start(1), cluster.start(2));
        let three = cluster.start_with(3, store.clone(), watch::channel(true).1);
        one.until(in_ring_of(&[1, 2, 3])).await.unwrap();
        assert!(matches!(three.shutdown().await, Ended::Left));
        two.until(in_ring_of(&[1, 2])).await.unwrap();
        assert!(matches!(
            three.query(|_| ()).await,
            Err(RequestError::Ended(Ended::Left))
        ));

        let seq = store.stable().ring_seq;
        let three = cluster.start_with(3, store.clone(), watch::channel(true).1);
        for node in [&one, &two, &three] {
            node.until(in_ring_of(&[1, 2, 3])).await.unwrap();
        }
        assert!(store.stable().ring_seq > seq);
    })
    .await;
}

#[tokio::test]
async fn a_dropped_node_sends_its_messages_before_leaving() {
    with_time_limit(async {
        let cluster = LoopbackCluster::of_test(3);
        let [one, two, three] = [1, 2, 3].map(|me| cluster.start(me));
        three.until(in_ring_of(&[1, 2, 3])).await.unwrap();
        let mut reader = one.join_group(group()).await.unwrap();
        let leaver = three.join_group(group()).await.unwrap();
        members(&mut reader, 2).await;
        for k in 0..100 {
            leaver.send(format!("{k}")).await.unwrap();
        }
        drop((leaver, three));
        assert_eq!(messages(&mut reader, 100).await[99], "99");
        members(&mut reader, 1).await;
        two.until(in_ring_of(&[1, 2])).await.unwrap();
    })
    .await;
}

#[tokio::test]
async fn a_node_starts_when_its_address_appears() {
    with_time_limit(async {
        let cluster = LoopbackCluster::of_test(4);
        let (address, there) = watch::channel(false);
        let three = cluster.start_with(3, MemoryStore::default(), there);
        let (one, _two) = (cluster.start(1), cluster.start(2));
        one.until(in_ring_of(&[1, 2])).await.unwrap();
        assert!(matches!(
            three.query(|_| ()).await,
            Err(RequestError::NotStarted)
        ));
        address.send_replace(true);
        three.until(in_ring_of(&[1, 2, 3])).await.unwrap();
    })
    .await;
}

#[tokio::test]
async fn messages_survive_the_loss_of_the_address() {
    with_time_limit(async {
        let cluster = LoopbackCluster::of_test(5);
        let (address, there) = watch::channel(true);
        let (one, two) = (cluster.start(1), cluster.start(2));
        let three = cluster.start_with(3, MemoryStore::default(), there);
        one.until(in_ring_of(&[1, 2, 3])).await.unwrap();
        let mut near = one.join_group(group()).await.unwrap();
        let mut away = three.join_group(group()).await.unwrap();
        members(&mut near, 2).await;
        members(&mut away, 2).await;

        address.send_replace(false);
        for k in 0..100 {
            away.send(format!("{k}")).await.unwrap();
        }
        // The node has accepted the messages and has lost its socket.
        three.query(|_| ()).await.unwrap();
        address.send_replace(true);
        let expected: Vec<_> = (0..100).map(|k| k.to_string()).collect();
        assert_eq!(messages(&mut near, 100).await, expected);
        assert_eq!(messages(&mut away, 100).await, expected);

        // Gone for so long that each side declares the other failed, then back.
        address.send_replace(false);
        two.until(in_ring_of(&[1, 2])).await.unwrap();
        three.until(in_ring_of(&[3])).await.unwrap();
        address.send_replace(true);
        for node in [&one, &two, &three] {
            node.until(in_ring_of(&[1, 2, 3])).await.unwrap();
        }
    })
    .await;
}

#[tokio::test]
async fn a_failed_socket_loses_no_message() {
    if lacks_addresses() {
        return;
    }
    with_time_limit(async {
        let cluster = LoopbackCluster::of_test(13);
        let fail = Arc::<Notify>::default();
        let flaky = Flaky {
            udp: cluster.udp(3),
            fail: Arc::clone(&fail),
        };
        let (store, address) = (MemoryStore::default(), watch::channel(true).1);
        let three = Launch::new(cluster.config(3), 7, store)
            .and_then(|launch| launch.start(Network::Udp(flaky), address))
            .unwrap();
        let (one, _two) = (cluster.start(1), cluster.start(2));
        one.until(in_ring_of(&[1, 2, 3])).await.unwrap();
        let mut far = one.join_group(group()).await.unwrap();
        let mut near = three.join_group(group()).await.unwrap();
        members(&mut far, 2).await;
        members(&mut near, 2).await;
        let expected: Vec<_> = (0..100).map(|k| k.to_string()).collect();
        for text in &expected {
            if text == "50" {
                fail.notify_one();
                // The loop has completed a turn, so it has seen the change.
                three.query(|_| ()).await.unwrap();
            }
            near.send(text.clone()).await.unwrap();
        }
        assert_eq!(messages(&mut far, 100).await, expected);
        assert_eq!(messages(&mut near, 100).await, expected);
    })
    .await;
}

#[tokio::test]
async fn a_session_that_does_not_read_is_removed() {
    with_time_limit(async {
        let cluster = LoopbackCluster::of_test(6);
        let node = cluster.start(1);
        let mut reader = node.join_group(group()).await.unwrap();
        let mut sleeper = node.join_group(group()).await.unwrap();
        members(&mut reader, 2).await;
        let payload = vec![b'x'; PAYLOAD_MAX];
        let sender = reader.sender().clone();
        // More than a session may leave unread, and several times what may be queued for the token.
        let sending = tokio::spawn(async move {
            for _ in 0..20 {
                sender.send(payload.clone()).await.unwrap();
            }
        });
        assert_eq!(messages(&mut reader, 20).await.len(), 20);
        sending.await.unwrap();
        let ended = loop {
            if let Err(ended) = sleeper.recv().await {
                break ended;
            }
        };
        assert!(matches!(ended, SessionEnded::TooSlow), "{ended}");
        let unsent = sleeper.send("still there?").await;
        assert!(matches!(
            unsent,
            Err(SendError::Ended(SessionEnded::TooSlow))
        ));
        let is_removed = |node: &Stack| node.engine().groups().members(&group()).count() == 1;
        node.until(is_removed).await.unwrap();
    })
    .await;
}

/// A node accepts thousands of short messages while it waits for the token, and may deliver them
/// all before their sender's thread runs again.
#[tokio::test]
async fn a_session_has_room_for_all_short_messages_that_wait_for_the_token() {
    with_time_limit(async {
        let cluster = LoopbackCluster::of_test(19);
        let node = cluster.start(1);
        let mut session = node.join_group(group()).await.unwrap();
        members(&mut session, 1).await;
        // Each queued message has a field for the name of its group, of more than 128 bytes.
        let count = group::QUEUE_BYTES_MAX / 150;
        for _ in 0..count {
            session.send(Bytes::new()).await.unwrap();
        }
        // This join is delivered after all the messages.
        members(&mut node.join_group(group()).await.unwrap(), 2).await;
        assert_eq!(messages(&mut session, count).await.len(), count);
    })
    .await;
}

/// tokio gives each task a budget of operations per poll. A task that sends without a pause spends
/// all of it on sending. It must still be able to receive, or its events pile up until it is
/// removed from the group.
#[tokio::test]
async fn a_task_without_budget_still_receives() {
    with_time_limit(async {
        let cluster = LoopbackCluster::of_test(18);
        let node = cluster.start(1);
        let mut session = node.join_group(group()).await.unwrap();
        let mut witness = node.join_group(group()).await.unwrap();
        members(&mut session, 2).await;
        session.send("small").await.unwrap();
        // Both sessions get a message in the same turn of the node's loop.
        messages(&mut witness, 1).await;
        let mut context = Context::from_waker(Waker::noop());
        while pin!(consume_budget()).poll(&mut context).is_ready() {}
        assert!(pin!(session.recv()).poll(&mut context).is_ready());
    })
    .await;
}

/// Number of 1 MiB messages accepted while no token arrives: 3 in the node's queue, 32 in the
/// driver's.
const ACCEPTED: usize = 3 + 32;

#[tokio::test]
async fn senders_wait_while_the_queue_is_full() {
    if lacks_addresses() {
        return;
    }
    with_time_limit(async {
        let cluster = LoopbackCluster::of_test(17);
        // The token's loss is not detected during the test.
        let keys = TimingKeys {
            token: Some(120_000),
            ..TimingKeys::default()
        };
        let (block_receiving, is_blocked) = watch::channel(false);
        let start = |me, is_blocked| {
            let timing = Timing::resolve(&keys, 3).unwrap();
            let config = cluster.config(me).with_timing(timing);
            let transport = ReceiveBlocker {
                udp: cluster.udp(me),
                is_blocked,
            };
            let (store, address) = (MemoryStore::default(), watch::channel(true).1);
            Launch::new(config, 7, store)
                .and_then(|launch| launch.start(Network::Udp(transport), address))
                .unwrap()
        };
        let (node, _two) = (start(1, is_blocked), start(2, watch::channel(false).1));
        node.until(in_ring_of(&[1, 2])).await.unwrap();
        let mut session = node.join_group(group()).await.unwrap();
        members(&mut session, 1).await;
        block_receiving.send_replace(true);
        let sender = session.sender().clone();
        let (accepted, mut seen) = watch::channel(0);
        let sending = tokio::spawn(async move {
            loop {
                sender.send(vec![0; PAYLOAD_MAX]).await.unwrap();
                accepted.send_modify(|accepted| *accepted += 1);
            }
        });
        seen.wait_for(|accepted| *accepted >= ACCEPTED)
            .await
            .unwrap();
        // Each answer takes a turn of the node, in which it could accept more messages.
        for _ in 0..100 {
            node.query(|_| ()).await.unwrap();
        }
        let accepted = *seen.borrow();
        assert_eq!(accepted, ACCEPTED);
        sending.abort();
    })
    .await;
}

#[tokio::test]
async fn sessions_leave_when_asked_and_when_dropped() {
    with_time_limit(async {
        let cluster = LoopbackCluster::of_test(7);
        let node = cluster.start(1);
        let mut reader = node.join_as(1, group()).await.unwrap();
        let mut leaver = node.join_as(2, group()).await.unwrap();
        let again = node.join_as(2, group()).await;
        assert!(matches!(
            again,
            Err(RequestError::Rejected(Rejected::Join(_)))
        ));
        members(&mut reader, 2).await;
        leaver.leave().await.unwrap();
        while leaver.recv().await.is_ok() {}
        members(&mut reader, 1).await;
        // The end of the old session must not affect the new one of the same process.
        let mut next = node.join_as(2, group()).await.unwrap();
        drop(leaver);
        members(&mut reader, 2).await;
        next.send("here").await.unwrap();
        assert_eq!(messages(&mut next, 1).await, ["here"]);
        drop(next);
        members(&mut reader, 1).await;
    })
    .await;
}

/// A configuration with nodes 1 to `nodes` and their addresses.
fn listed(cluster: &LoopbackCluster, me: u8, nodes: u8) -> Config {
    let entry = |id: u8| NodeEntry {
        links: vec![cluster.address(id)],
        ..u32::from(id).into()
    };
    Config::new(u32::from(me), (1..=nodes).map(entry))
        .with_timing(cluster.config(me).timing().clone())
}

#[tokio::test]
async fn a_node_can_be_added_to_the_nodelist() {
    if lacks_addresses() {
        return;
    }
    with_time_limit(async {
        let cluster = LoopbackCluster::of_test(14);
        let start = |me, nodes| {
            let mut udp = cluster.udp(me);
            let config = listed(&cluster, me, nodes);
            udp.reconfigure(&config, None);
            let (store, address) = (MemoryStore::default(), watch::channel(true).1);
            Launch::new(config, 7, store)
                .and_then(|launch| launch.start(Network::Udp(udp), address))
                .unwrap()
        };
        let old = [start(1, 2), start(2, 2)];
        for node in &old {
            node.until(in_ring_of(&[1, 2])).await.unwrap();
        }
        let new = start(3, 3);
        while old[0].counters().await.unwrap().rejected == 0 {}
        for (node, me) in old.iter().zip(1..) {
            node.reconfigure(listed(&cluster, me, 3), None)
                .await
                .unwrap();
        }
        let rejected = old[0].counters().await.unwrap().rejected;
        let [one, two] = old;
        see_the_same(&[one.clone(), two.clone(), new.clone()]).await;
        assert_eq!(one.counters().await.unwrap().rejected, rejected);

        for (node, me) in [&one, &two].into_iter().zip(1..) {
            node.reconfigure(listed(&cluster, me, 2), None)
                .await
                .unwrap();
        }
        one.until(in_ring_of(&[1, 2])).await.unwrap();
        let other_id = two.reconfigure(listed(&cluster, 1, 2), None).await;
        assert!(matches!(
            other_id,
            Err(RequestError::Rejected(Rejected::Config(_)))
        ));
    })
    .await;
}

#[tokio::test]
async fn an_operators_call_is_answered() {
    with_time_limit(async {
        let cluster = LoopbackCluster::of_test(8);
        let node = cluster.start(1);
        node.until(in_ring_of(&[1])).await.unwrap();
        let refused = node.quorum_call(QuorumCall::SetExpected(0)).await;
        assert!(
            matches!(refused, Err(RequestError::Rejected(Rejected::Quorum(_)))),
            "{refused:?}"
        );
        node.quorum_call(QuorumCall::SetExpected(1)).await.unwrap();
        node.until(Stack::is_quorate).await.unwrap();
    })
    .await;
}

#[tokio::test]
async fn datagrams_from_unlisted_addresses_are_dropped() {
    if lacks_addresses() {
        return;
    }
    with_time_limit(async {
        let cluster = LoopbackCluster::of_test(9);
        let node = cluster.start(1);
        node.until(in_ring_of(&[1])).await.unwrap();
        let unlisted = UdpSocket::bind(SocketAddr::new(cluster.address(9), 0))
            .await
            .unwrap();
        unlisted
            .send_to(b"hello", (cluster.address(1), 5405))
            .await
            .unwrap();
        while node.counters().await.unwrap().rejected == 0 {
            yield_now().await;
        }
        assert_eq!(
            node.query(|node| node.engine().ring().stats().malformed)
                .await
                .unwrap(),
            0
        );
    })
    .await;
}

#[tokio::test]
async fn a_node_with_a_full_disk_waits() {
    with_time_limit(async {
        let cluster = LoopbackCluster::of_test(10);
        let disk = Disk::full();
        let node = cluster.start_with(1, disk.clone(), watch::channel(true).1);
        let other = cluster.start(2);
        disk.refused.notified().await;
        // It still answers, and the others continue without it.
        node.query(|_| ()).await.unwrap();
        other.until(in_ring_of(&[2])).await.unwrap();
        disk.free_disk_space();
        for node in [&node, &other] {
            node.until(in_ring_of(&[1, 2])).await.unwrap();
        }
    })
    .await;
}

#[tokio::test]
async fn a_node_with_a_full_disk_can_leave() {
    with_time_limit(async {
        let cluster = LoopbackCluster::of_test(25);
        let disk = Disk::full();
        let node = cluster.start_with(1, disk.clone(), watch::channel(true).1);
        disk.refused.notified().await;
        let ended = node.shutdown().await;
        assert!(
            matches!(&ended, Ended::Store(error) if error.kind() == io::ErrorKind::StorageFull),
            "{ended}"
        );
    })
    .await;
}

#[tokio::test]
async fn binding_is_retried() {
    with_time_limit(async {
        let cluster = LoopbackCluster::of_test(11);
        let taken = UdpSocket::bind(cluster.socket_address(1)).await.unwrap();
        let node = cluster.start(1);
        assert!(matches!(
            node.query(|_| ()).await,
            Err(RequestError::NotStarted)
        ));
        drop(taken);
        node.until(in_ring_of(&[1])).await.unwrap();
    })
    .await;
}

/// With transports `udpu` and `udp`, the host reports a closed port, and the socket keeps working.
#[tokio::test]
async fn a_closed_port_is_reported() {
    if lacks_error_reports() {
        return;
    }
    let cluster = LoopbackCluster::of_test(24);
    for mut transport in [cluster.udp(1), cluster.multicast(1)] {
        let mut socket = transport.bind().await.unwrap();
        let mut other = cluster.udp(3).bind().await.unwrap();
        let token = Bytes::from_static(b"a token");
        let mut batch = Batch::new();
        for _ in 0..3 {
            socket
                .send(&[(Target::Node(NodeId(2)), token.clone())])
                .await
                .unwrap();
            let refused = loop {
                timeout(TIME_LIMIT, socket.receive(&mut batch))
                    .await
                    .unwrap()
                    .unwrap();
                if let Some(hint) = socket.link_hint() {
                    break hint;
                }
            };
            assert_eq!(refused, LinkHint::PortUnreachable(NodeId(2)));
            // Sending also works right after a refusal that has not been read yet.
            let datagrams = [2, 3].map(|node| (Target::Node(NodeId(node)), token.clone()));
            socket.send(&datagrams).await.unwrap();
            timeout(TIME_LIMIT, other.receive(&mut batch))
                .await
                .unwrap()
                .unwrap();
            assert_eq!(batch.pop_front(), Some(token.clone()));
        }
        assert_eq!(socket.counters(), Counters::default());
    }
}

/// A transport that endlessly receives junk.
#[derive(Clone, Default)]
struct Flooded {
    /// How long each batch keeps the processor busy.
    cost: Duration,
    /// The number of batches so far.
    batches: Arc<AtomicU32>,
}

impl Transport for Flooded {
    type Socket = Self;

    async fn bind(&mut self) -> io::Result<Self> {
        Ok(self.clone())
    }

    fn reconfigure(&mut self, _: &Config, _: Option<&mut Self>) {}
}

impl Socket for Flooded {
    async fn send(&mut self, _: &[(Target, Bytes)]) -> io::Result<()> {
        Ok(())
    }

    async fn receive(&mut self, batch: &mut Batch) -> io::Result<()> {
        batch.push_back(Bytes::from_static(b"junk"));
        self.batches.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    fn link_hint(&mut self) -> Option<LinkHint> {
        #[expect(clippy::disallowed_methods, reason = "the cost is real processor time")]
        let begun = Instant::now();
        while begun.elapsed() < self.cost {
            std::hint::spin_loop();
        }
        None
    }

    fn drain(&mut self) {}
}

#[tokio::test]
async fn a_flooded_node_can_leave() {
    let config = LoopbackCluster::of_test(15).config(1);
    let (store, address) = (MemoryStore::default(), watch::channel(true).1);
    let node = Launch::new(config, 7, store)
        .and_then(|launch| {
            launch
                .on(NodeThread::of_caller())
                .start(Network::Udp(Flooded::default()), address)
        })
        .unwrap();
    node.until(|node| node.ring_id().seq > 0).await.unwrap();
    assert!(matches!(node.shutdown().await, Ended::Left));
}

/// tokio only polls the sockets while the loop yields. A node that sent a snapshot without yielding
/// missed the grants of its lease.
#[tokio::test]
async fn a_busy_loop_yields_after_each_long_turn() {
    let config = LoopbackCluster::of_test(15).config(1);
    let (store, address) = (MemoryStore::default(), watch::channel(true).1);
    let flood = Flooded {
        cost: Duration::from_millis(1),
        ..Flooded::default()
    };
    let _node = Launch::new(config, 7, store)
        .and_then(|launch| {
            launch
                .on(NodeThread::of_caller())
                .start(Network::Udp(flood.clone()), address)
        })
        .unwrap();
    let mut total = 0;
    while total < 200 {
        yield_now().await;
        let turns = flood.batches.swap(0, Ordering::Relaxed);
        assert!(turns <= 2, "{turns} turns in a row");
        total += turns;
    }
}

/// Every reader of the feed receives a message after the membership that precedes it.
#[tokio::test]
async fn the_feed_has_one_order() {
    with_time_limit(async {
        let cluster = LoopbackCluster::of_test(16);
        let node = cluster.start(1);
        // The first ring may form before anybody can read the feed, so the readers watch the second
        // ring form.
        node.until(in_ring_of(&[1])).await.unwrap();
        let mut readers = [node.feed(), node.feed()];
        let _other = cluster.start(2);
        node.until(in_ring_of(&[1, 2])).await.unwrap();
        let session = node.join_group(group()).await.unwrap();
        session.send("hello").await.unwrap();
        let mut seen = Vec::new();
        for reader in &mut readers {
            let mut events = Vec::new();
            while !matches!(
                events.last(),
                Some(NodeEvent::Group(group::Event::Message { .. }))
            ) {
                events.push(reader.recv().await.unwrap());
            }
            seen.push(format!("{events:?}"));
        }
        assert_eq!(seen[0], seen[1]);
        let place = |what: &str| seen[0].find(what).expect(what);
        assert!(place("Synchronised") < place("Membership"));
        assert!(place("Membership") < place("Message"));
    })
    .await;
}
