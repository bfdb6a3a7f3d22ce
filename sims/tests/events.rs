//! What a program on the promised API learns about rings, from nodes without replication.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use ringwright::{DiagnosticKind, Event, Events, EventsError, LeaveReason, Node, NodeId, Ring};
use ringwright_turmoil::SimHosts;
use tokio::sync::Notify;
use turmoil::Sim;

/// Three nodes, of which node 1 has given its reader of events to the test.
struct Cluster {
    sim: Sim<'static>,
    hosts: SimHosts,
    events: Rc<RefCell<Option<Events>>>,
    /// Makes node 3 shut down.
    shutdown: Rc<Notify>,
}

impl Cluster {
    fn settled() -> Self {
        let latency = Duration::from_millis(1);
        let mut builder = turmoil::Builder::new();
        builder
            .rng_seed(1)
            .simulation_duration(Duration::from_hours(1));
        let mut sim = builder
            .min_message_latency(latency)
            .max_message_latency(latency)
            .build();
        let (hosts, events, shutdown) = (
            SimHosts::new(1),
            Rc::<RefCell<_>>::default(),
            Rc::new(Notify::new()),
        );
        for me in 1..=3_u32 {
            let (events, shutdown) = (events.clone(), shutdown.clone());
            hosts.add(&mut sim, &format!("n{me}"), move || {
                let (events, shutdown) = (events.clone(), shutdown.clone());
                async move {
                    let peers = (1..=3).map(|id| (id, format!("n{id}:7400")));
                    let node = Node::builder(me).peers(peers).key([7; 32]).start().await?;
                    if me == 1 {
                        events.replace(Some(node.events()));
                    } else if me == 3 {
                        shutdown.notified().await;
                        node.shutdown().await;
                    }
                    std::future::pending().await
                }
            });
        }
        let mut cluster = Self {
            sim,
            hosts,
            events,
            shutdown,
        };
        cluster.pass(3000);
        let events = cluster.read();
        assert_eq!(first_ring(&events).members, [NodeId(1)].into());
        assert!(
            matches!(events.last(), Some(Ok(Event::Members(it))) if it.is_quorate && it.present.len() == 3)
        );
        cluster
    }

    fn pass(&mut self, millis: u32) {
        (0..millis).for_each(|_| _ = self.sim.step().unwrap());
    }

    /// Returns what node 1's reader has without waiting.
    fn read(&self) -> Vec<Result<Event, EventsError>> {
        let mut events = self.events.borrow_mut();
        let mut context = std::task::Context::from_waker(std::task::Waker::noop());
        let next = || match std::pin::pin!(events.as_mut()?.recv()).poll(&mut context) {
            std::task::Poll::Ready(result) => Some(result),
            std::task::Poll::Pending => None,
        };
        std::iter::from_fn(next).collect()
    }
}

fn first_ring(events: &[Result<Event, EventsError>]) -> &Ring {
    let ring = events.iter().find_map(|event| match event {
        Ok(Event::Ring(ring)) => Some(ring),
        _ => None,
    });
    ring.expect("a ring has formed")
}

#[test]
fn a_ring_says_why_a_node_has_left() {
    for reason in [
        LeaveReason::Shutdown,
        LeaveReason::Restarted,
        LeaveReason::Silent,
    ] {
        let mut cluster = Cluster::settled();
        match reason {
            LeaveReason::Shutdown => cluster.shutdown.notify_one(),
            LeaveReason::Restarted => cluster.hosts.restart_process(&mut cluster.sim, "n3"),
            _ => cluster.sim.crash("n3"),
        }
        cluster.pass(3000);
        let events = cluster.read();
        let [Ok(Event::Diagnostic(first)), ..] = &events[..] else {
            panic!("{events:?}");
        };
        assert_eq!(first.kind, DiagnosticKind::Gathering);
        let ring = first_ring(&events);
        assert_eq!(ring.left, [(NodeId(3), reason)].into());
        assert_eq!(ring.id.rep, NodeId(1));
    }
}

#[test]
fn a_slow_reader_learns_what_it_has_missed_and_goes_on() {
    let mut cluster = Cluster::settled();
    for _ in 0..300 {
        cluster.hosts.restart_process(&mut cluster.sim, "n3");
        cluster.pass(200);
    }
    let events = cluster.read();
    assert!(
        matches!(events[0], Err(EventsError::Lagged(1..))),
        "{}",
        events.len()
    );
    assert_eq!(events.iter().filter(|it| it.is_ok()).count(), 256);
}
