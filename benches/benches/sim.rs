//! Criterion benchmarks of the simulator's own speed: three nodes for sixty virtual seconds on each
//! engine.
//!
//! The throughput, in "elements" per second, is the number of virtual node-seconds that one core
//! simulates per second.

use std::time::Duration;

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use ringwright_sims::run::run_until;
use ringwright_sims::scenario::{self, Options};
use ringwright_sims::script::{ScriptCommand, Store};
use ringwright_sims::{Implementation, Settings, Step, Turmoil, World};
use ringwright_totem::{Instant, NodeId};

const NODES: u32 = 3;
const LENGTH: Duration = Duration::from_mins(1);

/// Starts all nodes and simulates a minute; they must form one ring.
fn minute<W: World>() {
    let mut world = W::new(&Settings::new(NODES, 7));
    for node in 1..=NODES {
        let (node, store) = (NodeId(node), Store::Lost);
        world.apply(&ScriptCommand::Start { node, store });
    }
    run_until(&mut world, Instant::ZERO + LENGTH);
    let members = world.status(NodeId(1)).map(|status| status.members.len());
    assert_eq!(members, Some(NODES as usize));
}

fn sim(c: &mut Criterion) {
    let mut group = c.benchmark_group("sim");
    group.throughput(Throughput::Elements(u64::from(NODES) * LENGTH.as_secs()));
    group.bench_function("step/3 nodes, 60 s", |b| b.iter(minute::<Step>));
    group.sample_size(10);
    group.bench_function("turmoil/3 nodes, 60 s", |b| b.iter(minute::<Turmoil>));
    let cut = scenario::find("cut").expect("a scenario");
    let case = cut.case(7, &Options::new(Implementation::Corosync2_4_3));
    let virtual_seconds = case.until.since(Instant::ZERO).as_secs();
    group.throughput(Throughput::Elements(u64::from(NODES) * virtual_seconds));
    group.bench_function("step/cut with its timeline", |b| {
        b.iter(|| case.run::<Step>());
    });
    group.finish();
}

criterion_group!(benches, sim);
criterion_main!(benches);
