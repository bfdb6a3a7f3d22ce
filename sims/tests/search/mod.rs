//! Tests of the search that users get. Each test gives it a small program that is right, or has one
//! planted bug.

mod billing;
mod faults;
mod first_start;
mod guide;
mod peers;
mod resources;
mod sockets;
mod tcp;
mod verdicts;

use std::future::pending;
use std::time::Duration;

use ringwright::replication::{ReplicatedNode, StateMachine};
use ringwright::{Builder, Node};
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
    Ok(builder(me, 3).replication().start().await?)
}

/// Returns the builder of one of the nodes on the hosts n1, n2 and so on.
fn builder(me: u32, nodes: u32) -> Builder {
    let peers = (1..=nodes).map(|id| (id, format!("n{id}")));
    Node::builder(me).key([7; 32]).peers(peers).store("/data")
}

/// Keeps a node running, as a service manager does.
async fn keep_running(builder: Builder) -> turmoil::Result {
    loop {
        if let Ok(node) = builder.clone().start().await {
            node.ended().await;
        }
        tokio::time::sleep(1000 * MS).await;
    }
}

/// Returns a simulation with a program on the hosts n1, n2 and so on.
fn hosts<'a, F: Future<Output = turmoil::Result> + 'static>(
    trial: &mut Trial,
    count: u32,
    program: impl Fn(u32) -> F + Clone + 'a,
) -> turmoil::Sim<'a> {
    let mut sim = trial.builder().build();
    for me in 1..=count {
        let program = program.clone();
        trial.host(&mut sim, &format!("n{me}"), move || program(me));
    }
    sim
}

#[track_caller]
fn assert_has(text: &impl ToString, parts: &[&str]) {
    let text = text.to_string();
    assert!(parts.iter().all(|it| text.contains(it)), "{text}");
}

/// Runs a program on the hosts n1 to n3.
fn three<F: Future<Output = turmoil::Result> + 'static>(
    trial: &mut Trial,
    program: impl Fn(u32) -> F,
) -> turmoil::Result {
    let mut sim = hosts(trial, 3, &program);
    trial.run(&mut sim)
}

async fn idle(_: u32) -> turmoil::Result {
    pending().await
}
