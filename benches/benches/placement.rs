//! Criterion benchmarks of `ringwright-scheduler`: parsing a cluster's XML, placing its resources,
//! and writing the XML.
//!
//! The clusters come from `ringwright_benches::cluster`.

use std::hint::black_box;

use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use ringwright_benches::cluster::{State, cluster};
use ringwright_scheduler::{Cib, Options, place};

const NODES: usize = 32;

fn read(c: &mut Criterion) {
    let mut group = c.benchmark_group("placement/read");
    for resources in [100, 1000] {
        let text = cluster(NODES, resources, State::Running).to_xml();
        group.throughput(Throughput::Bytes(text.len() as u64));
        group.bench_function(BenchmarkId::new("resources", resources), |b| {
            b.iter(|| Cib::parse("bench.xml", black_box(&text)));
        });
    }
    group.finish();
}

fn write(c: &mut Criterion) {
    let mut group = c.benchmark_group("placement/write");
    let cib = cluster(NODES, 1000, State::Running);
    group.throughput(Throughput::Bytes(cib.to_xml().len() as u64));
    group.bench_function(BenchmarkId::new("resources", 1000), |b| {
        b.iter(|| black_box(&cib).to_xml());
    });
    group.finish();
}

fn place_whole(c: &mut Criterion) {
    let mut group = c.benchmark_group("placement/place");
    let states = [
        ("cold", State::Cold),
        ("running", State::Running),
        ("lost", State::Lost),
    ];
    for (name, state) in states {
        for resources in [100, 1000] {
            let cib = cluster(NODES, resources, state);
            group.throughput(Throughput::Elements(resources as u64));
            group.bench_function(BenchmarkId::new(name, resources), |b| {
                b.iter(|| place(black_box(&cib), &Options::default()).expect("supported"));
            });
        }
    }
    group.finish();
}

/// The cost of scores and reasons.
fn scores(c: &mut Criterion) {
    let mut group = c.benchmark_group("placement/scores");
    let cib = cluster(NODES, 1000, State::Running);
    let options = Options {
        scores: true,
        ..Options::default()
    };
    group.bench_function(BenchmarkId::new("resources", 1000), |b| {
        b.iter(|| place(black_box(&cib), &options).expect("supported"));
    });
    group.finish();
}

criterion_group!(benches, read, write, place_whole, scores);
criterion_main!(benches);
