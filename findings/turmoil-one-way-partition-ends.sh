#!/usr/bin/env bash
# turmoil 0.7.2: partition_oneway in a simulation that also has a fail_rate
#
# Expected: nothing passes in that direction until the test repairs it.
# Instead: the first random failure of the link is repaired in both directions, and that ends the partition:
#
#   fail_rate 0: 0 of 1000 cross the partition
#   fail_rate 0.01: 779 of 1000 cross the partition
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
    for rate in [0.0, 0.01] {
        let mut sim = builder().fail_rate(rate).build();
        let arrived = traffic(&mut sim, 1000, 1);
        sim.partition_oneway("a", "b");
        pass(&mut sim, 3000);
        println!("fail_rate {rate}: {} of 1000 cross the partition", arrived.get());
    }
}
END
seen=$(CARGO_TARGET_DIR=target cargo run --quiet)
echo "$seen"
[ "$seen" = "fail_rate 0: 0 of 1000 cross the partition
fail_rate 0.01: 779 of 1000 cross the partition" ]
