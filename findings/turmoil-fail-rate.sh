#!/usr/bin/env bash
# turmoil 0.7.2: UDP over a link with fail_rate(0.01) and the default latency
#
# Expected: about 1 % of the datagrams are lost.
# Instead: each datagram breaks the link with that probability, and a break discards all that is under way. The busier the link, the
#   more it loses:
#
#   1 per ms: 17 % lost
#   2 per ms: 29 % lost
#   20 per ms: 77 % lost
#
# Needs cargo.
set -euo pipefail
cd "$(mktemp -d)"
trap 'rm -r "$PWD"' EXIT

cargo init --quiet --name probe --vcs none
cargo add --quiet turmoil@=0.7.2
cargo add --quiet tokio@1 --features time
cat >src/main.rs <<'END'
use std::{cell::Cell, rc::Rc, time::Duration};
use turmoil::{Builder, Sim, net::UdpSocket};

/// Lets host `a` send bursts of datagrams to host `b`, one burst in each millisecond. Returns the number that have arrived.
fn traffic(sim: &mut Sim, bursts: u32, size: u32) -> Rc<Cell<u32>> {
    let arrived = Rc::new(Cell::new(0));
    let count = arrived.clone();
    sim.client("b", async move {
        let socket = UdpSocket::bind("0.0.0.0:9").await?;
        loop {
            socket.recv_from(&mut [0]).await?;
            count.set(count.get() + 1);
        }
    });
    sim.client("a", async move {
        let socket = UdpSocket::bind("0.0.0.0:9").await?;
        for _ in 0..bursts {
            for _ in 0..size {
                socket.send_to(&[0], "b:9").await?;
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        std::future::pending().await
    });
    arrived
}

fn pass(sim: &mut Sim, milliseconds: u32) {
    (0..milliseconds).for_each(|_| _ = sim.step().unwrap());
}

fn builder() -> Builder {
    let mut builder = Builder::new();
    builder.rng_seed(7).simulation_duration(Duration::from_secs(100));
    builder
}

fn main() {
    for size in [1, 2, 20] {
        let mut sim = builder().fail_rate(0.01).build();
        let arrived = traffic(&mut sim, 20_000, size);
        pass(&mut sim, 50_000);
        println!("{size} per ms: {} % lost", 100 - 100 * arrived.get() / (20_000 * size));
    }
}
END
seen=$(CARGO_TARGET_DIR=target cargo run --quiet)
echo "$seen"
[ "$seen" = "1 per ms: 17 % lost
2 per ms: 29 % lost
20 per ms: 77 % lost" ]
