//! A counter that is replicated on every node.
//!
//! `counter 1 127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403` runs node 1 of three. Each line of
//! input on any node adds one, and that node prints the new total once a majority has the command.
//!
//! The nodes share the key in `~/.ringwright-example-key`, which the first node creates. Copy that
//! file to other machines.

use std::error::Error;

use ringwright::Node;
use ringwright::replication::StateMachine;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, BufReader};

#[derive(Default, Serialize, Deserialize)]
struct Counter {
    /// The sum of all commands so far.
    total: u64,
}

impl StateMachine for Counter {
    type Command = u64;
    type Reply = u64;

    fn apply(&mut self, more: u64) -> u64 {
        self.total += more;
        self.total
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let args: Vec<String> = std::env::args().collect();
    let [_, me, peers] = &args[..] else {
        return Err("usage: counter ID ADDRESS,ADDRESS,…".into());
    };
    let home = std::env::home_dir().ok_or("there is no home directory for the key")?;
    let key = ringwright::key_file(home.join(".ringwright-example-key"))?;
    let node = Node::builder(me.parse::<u32>()?)
        .replication()
        .peers((1..).zip(peers.split(',')));
    let node = node.key(key).start().await?;
    let counter = node.replica("hits", Counter::default()).in_memory().await?;
    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    while lines.next_line().await?.is_some() {
        match counter.apply(1).await {
            Ok(total) => println!("{total}"),
            Err(error) => println!("{error}"),
        }
    }
    node.shutdown().await;
    Ok(())
}
