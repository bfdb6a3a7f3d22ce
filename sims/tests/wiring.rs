//! The node's links give the ring the right hints, on both engines. Both drive the same `Node`, so
//! the deliberate fault `wiring-swaps-hints` has to fail both tests.

use std::time::Duration;

use ringwright_sims::script::Store;
use ringwright_sims::{ScriptedCluster, Step, Turmoil, World};
use ringwright_totem::ring::{self, GatherReason};
use ringwright_totem::{Event, NodeId};

use crate::patience::{conf, settings};

fn a_closed_port_is_a_refusal_and_no_restart<W: World>() {
    let mut c = ScriptedCluster::<W>::not_started(settings(&conf(3, "transport: knet"), &[], 1));
    for node in 1..=3 {
        c.start(node, Store::Lost);
    }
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

#[test]
fn on_the_step_engine() {
    a_closed_port_is_a_refusal_and_no_restart::<Step>();
}

#[test]
fn on_turmoil() {
    a_closed_port_is_a_refusal_and_no_restart::<Turmoil>();
}
