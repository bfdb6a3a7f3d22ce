//! One leader among the processes of a cluster.
//!
//! `leader --me 1 --peers 127.0.0.1,127.0.0.2,127.0.0.3` is node 1 of three, on the first address, so a second terminal on the
//! same machine takes `--me 2`. Prints `leader` when this process becomes the leader and `follower` when it no longer is. The end
//! of input leaves cleanly; kill the leader, and another process takes over when its lease ends: there are never two.

use std::collections::BTreeMap;
use std::error::Error;
use std::net::IpAddr;

use ringwright::{Leadership, Node};
use tokio::io::AsyncReadExt;

const USAGE: &str = "usage: leader --me ID --peers ADDRESS,ADDRESS,…";

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments: BTreeMap<String, String> = BTreeMap::new();
    let mut words = std::env::args().skip(1);
    while let Some(option) = words.next() {
        arguments.insert(option, words.next().ok_or(USAGE)?);
    }
    let me = arguments.get("--me").ok_or(USAGE)?.parse()?;
    let peers = arguments.get("--peers").ok_or(USAGE)?.split(',');
    let peers = peers.map(str::parse).collect::<Result<Vec<IpAddr>, _>>()?;

    let node = Node::builder(me).peers((1..).zip(peers)).start().await?;
    let printing = tokio::spawn(print_role(node.lead("example").await?));
    let (mut input, mut ignored) = (tokio::io::stdin(), [0; 256]);
    while input.read(&mut ignored).await? > 0 {}
    // Hands the leadership over first.
    println!("{}", node.leave().await);
    printing.abort();
    Ok(())
}

/// Prints this process's role whenever it changes.
async fn print_role(mut leader: Leadership) {
    while leader.won().await.is_ok() {
        println!("leader");
        leader.lost().await;
        println!("follower");
    }
}
