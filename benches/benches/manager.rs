//! Criterion benchmarks of the resource manager's CPU time for a configuration change, a cleanup
//! and a fail-over.
//!
//! All nodes run on one thread, so each of N separate hosts would need about 1/N of the time.

use std::time::Duration;

use criterion::{BenchmarkId, Criterion, criterion_group, criterion_main};
use ringwright_benches::managed::ManagedCluster;

/// The clusters to measure, as numbers of nodes and resources.
const SIZES: [(u32, usize); 4] = [(3, 1), (16, 1), (3, 1000), (16, 1000)];

/// Smaller clusters for `cargo test`.
const SHORT: [(u32, usize); 2] = [(3, 1), (16, 20)];

/// From a change at one node until all nodes have stored it and it is acknowledged.
fn change(c: &mut Criterion) {
    measure(c, "manager/change", sizes(), ManagedCluster::change);
}

/// From the cleanup of a resource until all nodes have planned and carried out its probes: one
/// node's share.
fn clean_up(c: &mut Criterion) {
    let sizes = if is_short() {
        &SHORT[..1]
    } else {
        &[(32, 1000)]
    };
    measure(c, "manager/clean up", sizes, ManagedCluster::clean_up);
}

/// From the survivors' new ring until the last start is requested.
fn fail_over(c: &mut Criterion) {
    measure(c, "manager/fail over", sizes(), ManagedCluster::fail_over);
}

/// Returns few sizes for `cargo test`, which runs each benchmark once.
fn sizes() -> &'static [(u32, usize)] {
    if is_short() { &SHORT } else { &SIZES }
}

fn is_short() -> bool {
    std::env::args().all(|word| word != "--bench")
}

fn measure(
    c: &mut Criterion,
    name: &str,
    sizes: &[(u32, usize)],
    once: fn(&mut ManagedCluster) -> Duration,
) {
    let mut group = c.benchmark_group(name);
    group.sample_size(10);
    for &(nodes, resources) in sizes {
        let mut cluster = ManagedCluster::new(nodes, resources);
        let id = format!("nodes={nodes},resources={resources}");
        group.bench_function(BenchmarkId::from_parameter(id), |b| {
            b.iter_custom(|times| (0..times).map(|_| once(&mut cluster)).sum());
        });
    }
    group.finish();
}

criterion_group!(benches, change, clean_up, fail_over);
criterion_main!(benches);
