//! Criterion benchmarks of the path of a group message: packing into packets, reassembly, and
//! delivery.
//!
//! They run the code of `ringwright-totem` without a ring or a network.

use bytes::Bytes;
use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use ringwright_totem::group::{Groups, Reassembly, SendQueue};
use ringwright_totem::wire::Arena;
use ringwright_totem::wire::service::cpg::{GroupName, Message as Cpg};
use ringwright_totem::wire::service::{Message, Source};
use ringwright_totem::{NET_MTU_DEFAULT, NodeId};

/// Payload sizes in bytes: from many messages per packet to many packets per message.
const SIZES: [usize; 4] = [64, 320, 1600, 40_000];
/// The number of messages that are queued when the token arrives.
const WAITING: usize = 16;

const ME: NodeId = NodeId(1);
const PID: u32 = 7;

fn name() -> GroupName {
    GroupName::new(b"bench").expect("a short name")
}

fn message(payload: Bytes) -> Cpg {
    Cpg::Mcast {
        group: name(),
        pid: PID,
        source: Source::default(),
        payload,
    }
}

/// Encodes messages, queues them, and takes their packets.
fn packets(queue: &mut SendQueue, arena: &mut Arena, payload: &Bytes, mut take: impl FnMut(Bytes)) {
    for _ in 0..WAITING {
        let (head, tail) = message(payload.clone()).encode_in(arena);
        queue
            .push_parts(head, tail)
            .expect("the queue has capacity");
    }
    while let Some(capacity) = queue.next_packet_max() {
        let mut w = arena.writer(capacity);
        queue.write_next(&mut w, usize::MAX);
        take(arena.finish(w));
    }
}

/// Runs a benchmark at each size, in payload bytes per second.
fn at_sizes(c: &mut Criterion, what: &str, mut bench: impl FnMut(&Bytes) -> Box<dyn FnMut()>) {
    let mut group = c.benchmark_group(what);
    for size in SIZES {
        let mut run = bench(&vec![7; size].into());
        group.throughput(Throughput::Bytes((WAITING * size) as u64));
        let id = BenchmarkId::from_parameter(format_args!("bytes={size}"));
        group.bench_function(id, |b| b.iter(&mut run));
    }
    group.finish();
}

/// The sender's work: encoding, packing, splitting.
fn pack(c: &mut Criterion) {
    at_sizes(c, "group/pack", |payload| {
        let (mut queue, mut arena) = (SendQueue::new(NET_MTU_DEFAULT), Arena::default());
        let payload = payload.clone();
        Box::new(move || {
            packets(&mut queue, &mut arena, &payload, |packet| {
                std::hint::black_box(packet);
            });
        })
    });
}

/// The receiver's work on packets: unpacking and reassembly.
fn reassemble(c: &mut Criterion) {
    at_sizes(c, "group/reassemble", |payload| {
        let (mut queue, mut arena) = (SendQueue::new(NET_MTU_DEFAULT), Arena::default());
        let mut sent = Vec::new();
        packets(&mut queue, &mut arena, payload, |packet| sent.push(packet));
        let mut reassembly = Reassembly::default();
        Box::new(move || {
            let mut whole = 0;
            for packet in &sent {
                let messages = reassembly
                    .push(ME, packet)
                    .expect("a packet of the same lane");
                whole += messages.len();
                reassembly.recycle(messages);
            }
            assert_eq!(whole, WAITING);
        })
    });
}

/// The receiver's work on messages: decoding, looking up the group, one event for each member.
fn deliver(c: &mut Criterion) {
    at_sizes(c, "group/deliver", |payload| {
        let mut groups = Groups::new(ME);
        let join = groups.join(PID, &name()).expect("the first");
        groups.on_message(ME, join);
        while groups.poll_event().is_some() {}
        let encoded = Message::Cpg(message(payload.clone())).encode();
        Box::new(move || {
            for _ in 0..WAITING {
                let Ok(Message::Cpg(message)) = Message::decode(&encoded) else {
                    unreachable!("the message was encoded above");
                };
                groups.on_message(ME, message);
                assert!(groups.poll_event().is_some(), "a member's message");
            }
        })
    });
}

criterion_group!(benches, pack, reassemble, deliver);
criterion_main!(benches);
