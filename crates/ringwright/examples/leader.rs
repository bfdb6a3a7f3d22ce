//! Elects one leader among the processes of a cluster.
//!
//! `leader --me 1 --peers
//! 127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403` runs node 1 of three on the first address. Use `--me
//! 2` in a second terminal on the same machine. The program prints `leader` when it becomes the
//! leader, and `follower` when it stops being the leader. At the end of its input it leaves
//! cleanly. If you kill the leader, another process takes over when the lease has ended, so there
//! are never two leaders.
//!
//! The nodes share the key in `~/.ringwright-example-key`, which the first node creates. Copy that
//! file to other machines.

use std::collections::BTreeMap;
use std::error::Error;

use ringwright::Node;
use ringwright::replication::Candidacy;
use tokio::io::AsyncReadExt;

const USAGE: &str = "usage: leader --me ID --peers ADDRESS,ADDRESS,… [--store DIRECTORY]";

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments: BTreeMap<String, String> = BTreeMap::new();
    let mut words = std::env::args().skip(1);
    while let Some(option) = words.next() {
        arguments.insert(option, words.next().ok_or(USAGE)?);
    }
    let me: u32 = arguments.get("--me").ok_or(USAGE)?.parse()?;
    let peers = arguments.get("--peers").ok_or(USAGE)?.split(',');

    let home = std::env::home_dir().ok_or("there is no home directory for the key")?;
    let key = ringwright::key_file(home.join(".ringwright-example-key"))?;
    let mut builder = Node::builder(me)
        .replication()
        .peers((1..).zip(peers))
        .key(key);
    if let Some(directory) = arguments.get("--store") {
        builder = builder.store(directory);
    }
    let node = builder.start().await?;
    let printing = tokio::spawn(print_role(node.campaign("example").await?));
    let (mut input, mut ignored) = (tokio::io::stdin(), [0; 256]);
    while input.read(&mut ignored).await? > 0 {}
    // `shutdown` gives up the leadership first, so that the next leader needn't wait for a lease.
    let ended = node.shutdown().await;
    printing.await?;
    println!("{ended}");
    Ok(())
}

/// Prints this process's role whenever it changes.
async fn print_role(leader: Candidacy) {
    while leader.elected().await.is_ok() {
        println!("leader");
        leader.lost().await;
        println!("follower");
    }
}
