#!/usr/bin/env bash
# turmoil 0.7.2 with tokio 1.55.0: the order in which a crash drops tasks
#
# Expected: two simulations with one seed drop a crashed host's tasks, and so close its sockets, in the same order.
# Instead: the order follows from tokio's task ids, which are counted for the whole process. Tasks of other tests change it:
#
#   one seed gives several orders: true
#
# Needs cargo.
set -euo pipefail
cd "$(mktemp -d)"
trap 'rm -r "$PWD"' EXIT

cargo init --quiet --name probe --vcs none
cargo add --quiet turmoil@=0.7.2
cargo add --quiet tokio@=1.55.0 --features rt
cat >src/main.rs <<'END'
use std::{collections::BTreeSet, future::pending, sync::Mutex};

static DROPPED: Mutex<Vec<u32>> = Mutex::new(Vec::new());

struct Note(u32);

impl Drop for Note {
    fn drop(&mut self) {
        DROPPED.lock().unwrap().push(self.0);
    }
}

fn order() -> Vec<u32> {
    let mut sim = turmoil::Builder::new().rng_seed(7).build();
    sim.host("a", || async {
        for note in (0..4).map(Note) {
            tokio::spawn(async move {
                let _note = note;
                pending::<()>().await
            });
        }
        pending().await
    });
    sim.step().unwrap();
    sim.crash("a");
    std::mem::take(&mut DROPPED.lock().unwrap())
}

fn main() {
    let other = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let mut orders = BTreeSet::new();
    for tasks in 0..8 {
        (0..tasks).for_each(|_| drop(other.spawn(async {})));
        orders.insert(order());
    }
    println!("one seed gives several orders: {}", orders.len() > 1);
}
END
seen=$(CARGO_TARGET_DIR=target cargo run --quiet)
echo "$seen"
[ "$seen" = "one seed gives several orders: true" ]
