//! Packing, order and limits of the send queue.

use super::super::Reassembly;
use super::*;
use crate::NodeId;

const MTU: usize = 1410;

fn message(len: usize, fill: u8) -> Bytes {
    vec![fill; len].into()
}

fn packets(queue: &mut SendQueue) -> Vec<Bytes> {
    core::iter::from_fn(|| next_packet(queue)).collect()
}

fn next_packet(queue: &mut SendQueue) -> Option<Bytes> {
    let mut w = Writer::with_capacity(queue.next_packet_max()?);
    queue.write_next(&mut w, usize::MAX);
    Some(w.finish())
}

#[test]
fn small_messages_are_packed_and_large_ones_split() {
    let mut queue = SendQueue::new(MTU);
    for len in [100, 200, 5000, 10] {
        queue.push(message(len, 7)).unwrap();
    }
    let sent = packets(&mut queue);
    assert!(sent.iter().all(|p| p.len() <= MTU));
    let mut reassembly = Reassembly::default();
    let lens: Vec<_> = sent
        .iter()
        .flat_map(|p| reassembly.push(NodeId(1), p).unwrap())
        .map(|m| m.len())
        .collect();
    assert_eq!(lens, [100, 200, 5000, 10]);
    assert!(queue.is_empty());
}

#[test]
fn message_in_two_parts_makes_the_same_packets() {
    let whole: Bytes = (0..=250).cycle().take(5000).collect();
    for split in [0, 1, 1297, 1298, 1299, 4999, 5000] {
        let mut queues = [SendQueue::new(MTU), SendQueue::new(MTU)];
        for queue in &mut queues {
            queue.push(message(100, 7)).unwrap();
        }
        let [one, two] = &mut queues;
        one.push(whole.clone()).unwrap();
        two.push_parts(whole.slice(..split), whole.slice(split..))
            .unwrap();
        assert_eq!(packets(one), packets(two), "split at {split}");
    }
}

#[test]
fn partially_sent_message_restarts_after_a_configuration_change() {
    let mut queue = SendQueue::new(MTU);
    queue.push(message(4000, 1)).unwrap();
    queue.push(message(50, 2)).unwrap();
    let mut witness = Reassembly::default();
    let mut newcomer = Reassembly::default();
    let first = next_packet(&mut queue).unwrap();
    assert!(witness.push(NodeId(1), &first).unwrap().is_empty());
    queue.restart();
    for packet in packets(&mut queue) {
        let at_witness = witness.push(NodeId(1), &packet).unwrap();
        assert_eq!(at_witness, newcomer.push(NodeId(1), &packet).unwrap());
    }
    assert!(queue.is_empty());
}

#[test]
fn full_queue_rejects_messages() {
    let mut queue = SendQueue::new(MTU);
    queue.push(message(QUEUE_BYTES_MAX, 0)).unwrap();
    assert_eq!(queue.push(message(1, 0)), Err(QueueFull));
    assert_eq!(queue.backlog(), 2992);
}

#[test]
fn urgent_messages_keep_their_order_and_overtake_nothing_begun_or_sealed() {
    for restarts in [false, true] {
        let mut queue = SendQueue::new(MTU);
        let urgent = |queue: &mut SendQueue, fill| {
            queue.push(message(10, fill)).unwrap();
            queue.expedite_last();
        };
        for fill in [1, 4] {
            queue.push(message(4000, fill)).unwrap();
        }
        let mut sent = Vec::from_iter(next_packet(&mut queue));
        urgent(&mut queue, 2);
        if restarts {
            queue.restart();
        }
        urgent(&mut queue, 3);
        queue.forbid_overtaking();
        queue.push(message(10, 6)).unwrap();
        sent.extend((0..4).filter_map(|_| next_packet(&mut queue)));
        urgent(&mut queue, 5);
        sent.extend(packets(&mut queue));
        let mut reassembly = Reassembly::default();
        let whole = sent
            .iter()
            .flat_map(|packet| reassembly.push(NodeId(1), packet).unwrap());
        assert_eq!(
            whole.map(|message| message[0]).collect::<Vec<_>>(),
            [1, 2, 3, 4, 5, 6]
        );
    }
}

#[test]
fn an_urgent_message_follows_what_is_left_of_a_synchronisation() {
    for (left, expected) in [(None, &[3, 1][..]), (Some(2), &[1, 2, 3])] {
        let (mut sync, mut normal) = (SendQueue::new(MTU), SendQueue::new(MTU));
        normal.push(message(10, 1)).unwrap();
        if let Some(fill) = left {
            sync.push(message(10, fill)).unwrap();
        }
        sync.drain_into(&mut normal);
        normal.push(message(10, 3)).unwrap();
        normal.expedite_last();
        let packet = next_packet(&mut normal).unwrap();
        let whole = Reassembly::default().push(NodeId(1), &packet).unwrap();
        assert_eq!(
            whole
                .into_iter()
                .map(|message| message[0])
                .collect::<Vec<_>>(),
            expected
        );
    }
}
