//! The node's links give the ring the right hints, on both engines. Both drive the same `Node`, so
//! the deliberate fault `wiring-swaps-hints` has to fail both tests.

use std::time::Duration;

use ringwright_sims::ScriptedCluster;
use ringwright_totem::ring::{self, GatherReason};
use ringwright_totem::{Event, NodeId};

use crate::patience::{conf, settings};

#[apply(on_both_engines!)]
fn a_closed_port_is_a_refusal_and_no_restart() {
    let mut c = ScriptedCluster::started(settings(&conf(3, "transport: knet"), &[], 1));
    c.until_one_ring();
    c.pass(Duration::from_secs(3))
        .crash(3)
        .until_ring_of(&[1, 2]);
    let is_reported = |reason| {
        let event = Event::Ring(ring::Event::Gather(reason));
        [1, 2]
            .into_iter()
            .any(|node| c.emitted(node, |it| *it == event))
    };
    assert!(is_reported(GatherReason::Refused(NodeId(3))));
    assert!(!is_reported(GatherReason::Restarted(NodeId(3))));
}
