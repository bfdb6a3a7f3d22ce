//! Criterion benchmarks of the knet transport's CPU cost: encrypting a message for two nodes, and
//! decrypting the message on one node.
//!
//! They cover each cipher suite, without sockets.

use std::hint::black_box;
use std::net::IpAddr;
use std::time::Duration;

use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use ringwright_node::unstable::knet::{
    Config, Credentials, Input, Key, Knet, Output, Slots, Suite,
};
use ringwright_totem::{Instant, NodeId, Target};

/// Lengths of messages: a token, a packet that fits into a datagram, and one that doesn't.
const LENS: [usize; 3] = [70, 1380, 65_000];

fn suites() -> [(&'static str, Suite); 3] {
    let hash = Suite::new("none".parse().unwrap(), "sha256".parse().unwrap());
    [
        ("none", Suite::CLEAR),
        ("sha256", hash.unwrap()),
        ("aes256+sha256", Suite::SECAUTH),
    ]
}

/// Returns nodes 1 and 2 of a cluster of three, after their link has come up.
fn pair(suite: Suite) -> [Knet; 2] {
    let credentials = Credentials {
        suite,
        key: Key::new(&[7; 256]).unwrap(),
    };
    let address = |node: u32| format!("10.0.0.{node}:5405").parse().unwrap();
    let mut nodes = [1, 2].map(|me| {
        let config = Config::new(NodeId(me), Duration::from_secs(3)).with_mtu(1500);
        let others = (1..=3).filter(|&node| node != me);
        let config = others.fold(config, |c, node| {
            c.with_path(NodeId(node), 0, address(node))
        });
        Knet::new(
            Instant::ZERO,
            config,
            Slots::new(Some(&credentials), &[0; 32]),
        )
        .unwrap()
    });
    let mut now = Instant::ZERO;
    while !nodes[0].is_reachable(NodeId(2)) || !nodes[1].is_reachable(NodeId(1)) {
        now = now + Duration::from_millis(1);
        for me in [0, 1] {
            nodes[me].handle_input(now, Input::Timeout).unwrap();
        }
        for me in [0, 1, 0, 1] {
            while let Some(output) = nodes[me].poll_output() {
                deliver(&mut nodes[1 - me], me, now, &output);
            }
        }
    }
    nodes
}

/// Passes a datagram to `node` if it is addressed to it. `from` is the sender's index in the pair.
fn deliver(node: &mut Knet, from: usize, now: Instant, output: &Output) {
    if let Output::Transmit {
        link, to, bytes, ..
    } = output
        && to.ip() == IpAddr::from([10, 0, 0, if from == 0 { 2 } else { 1 }])
    {
        let from = [10, 0, 0, if from == 0 { 1 } else { 2 }].into();
        let bytes = &mut bytes.to_vec()[..];
        node.handle_input(
            now,
            Input::Datagram {
                link: *link,
                from,
                bytes,
            },
        )
        .unwrap();
    }
}

fn messages(c: &mut Criterion) {
    for (name, suite) in suites() {
        let [mut sender, mut receiver] = pair(suite);
        let now = Instant::ZERO + Duration::from_secs(1);
        for len in LENS {
            let message = vec![0; len];
            let mut group = c.benchmark_group("knet");
            group.throughput(Throughput::Bytes(len as u64));
            let id = format!("{name}/{len}");
            group.bench_function(BenchmarkId::new("send", &id), |b| {
                b.iter(|| {
                    let input = Input::Send {
                        to: Target::All,
                        message: &message,
                    };
                    sender.handle_input(now, input).unwrap();
                    while let Some(output) = sender.poll_output() {
                        black_box(output);
                    }
                });
            });
            group.bench_function(BenchmarkId::new("send and receive", &id), |b| {
                b.iter(|| {
                    let input = Input::Send {
                        to: Target::All,
                        message: &message,
                    };
                    sender.handle_input(now, input).unwrap();
                    while let Some(output) = sender.poll_output() {
                        deliver(&mut receiver, 0, now, &output);
                    }
                    while let Some(output) = receiver.poll_output() {
                        black_box(output);
                    }
                });
            });
            group.finish();
        }
    }
}

criterion_group!(benches, messages);
criterion_main!(benches);
