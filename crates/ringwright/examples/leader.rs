//! One leader among the processes of a cluster.
//!
//! `leader --me 1 --peers 127.0.0.1,127.0.0.2,127.0.0.3` is node 1 of three, on the first address, so a second terminal on the
//! same machine takes `--me 2`. Prints `leader` when this process becomes the leader and `follower` when it no longer is. The end
//! of input leaves cleanly; kill the leader, and another process takes over when its lease ends: there are never two.
//!
//! The nodes share the key in `~/.ringwright-example-key`, which the first one creates. Copy it to other machines.

use std::collections::BTreeMap;
use std::error::Error;

use ringwright::{Leadership, Node};
use tokio::io::AsyncReadExt;

const USAGE: &str = "usage: leader --me ID --peers ADDRESS,ADDRESS,… [--store DIRECTORY]";

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments: BTreeMap<String, String> = BTreeMap::new();
    let mut words = std::env::args().skip(1);
    while let Some(option) = words.next() {
        arguments.insert(option, words.next().ok_or(USAGE)?);
    }
    let me = arguments.get("--me").ok_or(USAGE)?.parse()?;
    let peers = arguments.get("--peers").ok_or(USAGE)?.split(',');

    let home = std::env::home_dir().ok_or("there is no home directory for the key")?;
    let key = ringwright::key_file(home.join(".ringwright-example-key"))?;
    let mut builder = Node::builder(me).peers((1..).zip(peers)).key(key);
    if let Some(directory) = arguments.get("--store") {
        builder = builder.store(directory);
    }
    let node = builder.start().await?;
    let printing = tokio::spawn(print_role(node.lead("example").await?));
    let (mut input, mut ignored) = (tokio::io::stdin(), [0; 256]);
    while input.read(&mut ignored).await? > 0 {}
    // Hands the leadership over first.
    let ended = node.leave().await;
    printing.await?;
    println!("{ended}");
    Ok(())
}

/// Prints this process's role whenever it changes.
async fn print_role(leader: Leadership) {
    while leader.won().await.is_ok() {
        println!("leader");
        leader.lost().await;
        println!("follower");
    }
}
