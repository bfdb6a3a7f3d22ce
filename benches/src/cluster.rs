//! Generates Pacemaker configurations (CIBs) of any size for the placement benchmarks.
//!
//! The resources are monitored IP addresses with a mix of constraints, and optionally with an
//! operation history.

use std::sync::Arc;

use ringwright_scheduler::cib::{
    Cib, Colocation, HistoryEntry, HistoryResource, Location, Order, Primitive, Text,
};

/// The MD5 digest that the operation history has for an operation without parameters.
const DIGEST: &str = "f2317cad3d54cec5d7d7aa7d0bf35cf8";
/// The digest for a monitor with the default timeout.
const MONITOR_DIGEST: &str = "4811cef7f7f94e3a35a70be7916cb2fd";

/// The state of the resources.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// Unknown: everything must be probed first.
    Cold,
    /// Resource i runs on node i mod N.
    Running,
    /// As `Running`, but the last node is lost, and there is a fence device.
    Lost,
}

/// Returns a cluster with a constraint for every second resource: locations, colocations and orders
/// in turn.
///
/// # Panics
/// If the cluster is inconsistent, which is a bug.
#[must_use]
pub fn cluster(nodes: usize, resources: usize, state: State) -> Cib {
    let fencing = state == State::Lost;
    let mut builder = Cib::builder()
        .option("stonith-enabled", if fencing { "true" } else { "false" })
        .rsc_default("resource-stickiness", "1")
        .attribute("dc-uuid", "1")
        .at(1_700_000_000);
    for number in 1..=nodes {
        let name = node(number - 1);
        builder = if number == nodes && fencing {
            builder.lost(&*name)
        } else {
            builder.node(&*name)
        };
    }
    if fencing {
        builder = builder.resource(Primitive::new("fencing", "stonith:fence_dummy"));
    }
    for number in 0..resources {
        builder =
            builder.resource(Primitive::new(&rsc(number), "ocf:heartbeat:IPaddr2").monitor("30s"));
    }
    for number in 0..resources / 2 {
        // Constraints lead from lower to higher numbers, so there are no loops.
        let (a, b) = (
            rsc(number * 7 % (resources / 2)),
            rsc(resources / 2 + number),
        );
        builder = match number % 3 {
            0 => builder.constraint(Location::new(&a, &node(number * 5 % nodes), 100)),
            1 => builder.constraint(Colocation::new(&b, &a, 500)),
            _ => builder.constraint(Order::new(&a, &b).set("kind", "Optional")),
        };
    }
    let mut cib = builder.build().expect("a consistent cluster");
    if state != State::Cold {
        run(&mut cib, resources);
    }
    cib
}

fn node(number: usize) -> String {
    format!("node{:03}", number + 1)
}

fn rsc(number: usize) -> String {
    format!("rsc{number:05}")
}

/// Adds operation histories in which resource i only runs on node i mod N.
fn run(cib: &mut Cib, resources: usize) {
    let nodes = cib.status.nodes.len();
    for (index, state) in cib.status.nodes.iter_mut().enumerate() {
        for number in 0..resources {
            let id = rsc(number);
            let mut ops = Vec::new();
            if number % nodes == index {
                ops.push(entry(&id, "start", 0, 0, number + 1));
                ops.push(entry(&id, "monitor", 30_000, 0, resources + number + 1));
            } else {
                ops.push(entry(&id, "monitor", 0, 7, number + 1));
            }
            state.history.push(Arc::new(HistoryResource {
                id: Text::from(id),
                class: Text::from("ocf"),
                provider: Some(Text::from("heartbeat")),
                kind: Text::from("IPaddr2"),
                ops,
                ..HistoryResource::default()
            }));
        }
    }
}

fn entry(id: &str, operation: &str, interval_ms: u32, rc: i32, call: usize) -> HistoryEntry {
    let digest = if interval_ms == 0 {
        DIGEST
    } else {
        MONITOR_DIGEST
    };
    let mut entry = HistoryEntry::completed(operation, interval_ms, rc)
        .expecting(rc)
        .digest(digest);
    entry.key = Some(Text::from(format!("{id}_{operation}_{interval_ms}")));
    entry.id = match interval_ms {
        0 => Text::from(format!("{id}_last_0")),
        _ => Text::from(format!("{id}_{operation}_{interval_ms}")),
    };
    entry.call_id = i32::try_from(call).expect("few operations");
    entry
}
