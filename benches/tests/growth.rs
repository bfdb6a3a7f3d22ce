//! Checks that the manager's work grows with the number of resources, not with its square:
//! allocations stand for time.

use std::time::Duration;

use ringwright_benches::managed::ManagedCluster;

type Work = fn(&mut ManagedCluster) -> Duration;

/// Counts the allocations of `work` in a cluster of three nodes.
fn allocations(resources: usize, work: Work) -> u64 {
    let mut cluster = ManagedCluster::new(3, resources);
    let counted = allocation_counter::measure(|| {
        work(&mut cluster);
    });
    counted.count_total
}

#[test]
fn work_is_linear_in_resources() {
    let cases: [(&str, Work); 3] = [
        ("change", ManagedCluster::change),
        ("cleanup", ManagedCluster::clean_up),
        ("fail-over", ManagedCluster::fail_over),
    ];
    for (name, work) in cases {
        let (few, many) = (allocations(50, work), allocations(400, work));
        // Eight times as many resources; squared, the ratio would near 64.
        assert!(
            many < 12 * few,
            "{name}: {few} allocations for 50 resources, {many} for 400"
        );
    }
}
