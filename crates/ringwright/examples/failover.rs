//! `failover ID KEY_FILE DIRECTORY FLOATING_ADDRESS PEER PEER [PEER...]`, as root on each host.
//! A peer that is written as `witness=HOST:PORT` only votes.

use ringwright::resource::{Agent, Constraint, Resource, ResourceGuard, Result, Score};
use ringwright::{Node, Quorum};
use tokio::task::JoinHandle;

struct Worker(Option<JoinHandle<()>>);

impl Agent for Worker {
    async fn start(&mut self, guard: ResourceGuard) -> Result {
        self.0 = Some(tokio::spawn(async move {
            println!("the worker has started with token {}", guard.token());
            guard.ending().await; // real work checks `guard.is_valid()` before each action
            println!("the worker has stopped");
        }));
        Ok(())
    }

    async fn stop(&mut self) -> Result {
        if let Some(task) = self.0.take() {
            task.await?;
        }
        Ok(())
    }

    async fn monitor(&mut self) -> Result<bool> {
        Ok(self.0.as_ref().is_some_and(|task| !task.is_finished()))
    }
}

#[tokio::main]
async fn main() -> Result {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let [me, key, directory, address, peers @ ..] = &words[..] else {
        return Err("usage: failover ID KEY_FILE DIRECTORY FLOATING_ADDRESS PEER...".into());
    };
    let addresses = peers.iter().map(|peer| peer.trim_start_matches("witness="));
    let mut builder = Node::builder(me.parse::<u32>()?).peers((1..).zip(addresses));
    if let Some((id, _)) = (1..)
        .zip(peers)
        .find(|(_, peer)| peer.starts_with("witness="))
    {
        builder = builder.witness(id);
    }
    let node = builder
        .key(ringwright::key_file(key)?)
        .store(directory)
        // Node 2 is active. Of two nodes, only the tie breaker can go on alone, so it is the
        // standby.
        .quorum(if peers.len() == 2 {
            Quorum::tie_breaker(1)
        } else {
            Quorum::majority()
        })
        .floating_address("ip", address)
        .resource(Resource::leased("worker"), Worker(None))
        .constraint(Constraint::location("ip", 2, Score(100)))
        .constraint(Constraint::colocation("worker", "ip", Score::INFINITY))
        .constraint(Constraint::order("ip", "worker"))
        .start()
        .await?;
    let mut placement = node.watch_placement();
    let mut interrupted = std::pin::pin!(tokio::signal::ctrl_c());
    loop {
        tokio::select! {
            changed = placement.changed() => changed?,
            _ = &mut interrupted => break,
        }
        if let Some(explanation) = node.why("worker").await? {
            println!("{explanation}");
        }
    }
    println!("{}", node.shutdown().await);
    Ok(())
}
