//! Three replicas of a map and their callers in one process: `inside CLIENTS SECONDS [DIRECTORY]`.
//!
//! The nodes talk over UDP. Without a directory, they store nothing on disk.

#[path = "../measure.rs"]
mod measure;

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::Duration;

use ringwright::Node;
use ringwright::replication::{Replica, StateMachine};
use serde::{Deserialize, Serialize};

use measure::{Ask, Failure, VALUE};

#[derive(Default, Serialize, Deserialize)]
struct Map(HashMap<String, String>);

impl StateMachine for Map {
    type Command = (String, String);
    type Reply = ();

    fn apply(&mut self, (key, value): Self::Command) {
        self.0.insert(key, value);
    }
}

impl Ask for Replica<Map> {
    async fn ask(&mut self, key: u64, writes: bool) -> Result<(), Failure> {
        let key = measure::name(key);
        if writes {
            return Ok(self.apply((key, VALUE.into())).await?);
        }
        let value = self.read(move |map| map.0.get(&key).cloned()).await?;
        value.map(drop).ok_or("a key is missing".into())
    }
}

#[tokio::main]
async fn main() -> Result<(), Failure> {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let [clients, seconds, directory @ ..] = &words[..] else {
        return Err("usage: inside CLIENTS SECONDS [DIRECTORY]".into());
    };
    let peers = [1, 2, 3].map(|id| (u32::from(id), IpAddr::from([127, 0, 77, id])));
    let mut maps = Vec::new();
    for (me, _) in peers {
        let mut node = Node::builder(me).replication().peers(peers).key([7; 32]);
        if let [directory] = directory {
            node = node.store(format!("{directory}/{me}"));
        }
        let node = node.start().await?;
        let mut map = node.replica("map", Map::default()).read_leases();
        if directory.is_empty() {
            map = map.in_memory();
        }
        maps.push(map.await?);
    }
    let time = Duration::from_secs_f64(seconds.parse()?);
    measure::all(&maps, clients.parse()?, time).await
}
