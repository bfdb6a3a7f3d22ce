//! Tests of the search that users get. Each test gives it a small program that is right, or has one planted bug.

mod billing;
mod faults;
mod guide;
mod tcp;
mod verdicts;

use std::future::pending;
use std::time::Duration;

use ringwright::Node;
use ringwright::replication::{ReplicatedNode, StateMachine};
use ringwright_turmoil::Trial;
use serde::{Deserialize, Serialize};

const MS: Duration = Duration::from_millis(1);

#[derive(Default, Serialize, Deserialize)]
struct Counter(u64);

impl StateMachine for Counter {
    type Command = ();
    type Reply = u64;

    fn apply(&mut self, (): ()) -> u64 {
        self.0 += 1;
        self.0
    }
}

fn now() -> Duration {
    turmoil::sim_elapsed().unwrap()
}

async fn start(me: u32) -> turmoil::Result<ReplicatedNode> {
    let peers = (1..=3).map(|id| (id, format!("n{id}")));
    Ok(Node::builder(me)
        .replication()
        .key([7; 32])
        .peers(peers)
        .store("/data")
        .start()
        .await?)
}

/// Runs a program on the hosts n1 to n3.
fn three<F: Future<Output = turmoil::Result> + 'static>(
    trial: &mut Trial,
    program: impl Fn(u32) -> F,
) -> turmoil::Result {
    let (program, mut sim) = (&program, trial.builder().build());
    for me in 1..=3 {
        trial.host(&mut sim, &format!("n{me}"), move || program(me));
    }
    trial.run(&mut sim)
}

async fn idle(_: u32) -> turmoil::Result {
    pending().await
}
