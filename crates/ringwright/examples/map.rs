//! A replicated map that survives the loss of a minority of the nodes, served over TCP.
//!
//! `map 1 127.0.0.1,127.0.0.2,127.0.0.3 /tmp/map1` runs node 1 of three, which serves TCP port 7000
//! of its address. Connect with `nc 127.0.0.1 7000`, and type `set KEY VALUE`, `get KEY` or
//! `watch KEY`. The answer to `set` has the number of changes so far.
//!
//! The nodes share the key in `~/.ringwright-example-key`, which the first node creates. Copy that
//! file to other machines.
#![expect(clippy::disallowed_types, reason = "nothing uses the keys' order")]
//!
//! Each node needs an IP address of its own. A Mac gets more loopback addresses with
//! `sudo ifconfig lo0 alias 127.0.0.2`.

use std::collections::{BTreeMap, HashMap};
use std::error::Error;
use std::net::IpAddr;

use ringwright::Node;
use ringwright::replication::{ApplyError, Replica, StateMachine};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

/// The replicated state: the keys and values, and the number of changes so far.
#[derive(Default, Serialize, Deserialize)]
struct Map(HashMap<String, String>, u64);

impl StateMachine for Map {
    /// A key and its new value.
    type Command = (String, String);
    type Reply = u64;

    fn apply(&mut self, (key, value): Self::Command) -> u64 {
        self.0.insert(key, value);
        self.1 += 1;
        self.1
    }
}

async fn get(map: &Replica<Map>, key: &str) -> Result<String, ApplyError> {
    let key = key.to_owned();
    let value = map.read(move |map| map.0.get(&key).cloned());
    Ok(value.await?.unwrap_or_default())
}

async fn serve(map: Replica<Map>, client: TcpStream) -> std::io::Result<()> {
    let (reader, mut writer) = client.into_split();
    let mut lines = BufReader::new(reader).lines();
    let stored = |revision| format!("stored {revision}");
    while let Some(line) = lines.next_line().await? {
        let answer = match *line.splitn(3, ' ').collect::<Vec<_>>() {
            ["set", key, value] => map.apply((key.into(), value.into())).await.map(stored),
            ["get", key] => get(&map, key).await,
            ["watch", key] => {
                let (mut changes, mut before) = (map.watch(), None);
                while changes.changed().await.is_ok() {
                    let now = get(&map, key).await.ok();
                    if now.is_some() && now != before {
                        writer.write_all(format!("{now:?}\n").as_bytes()).await?;
                        before = now;
                    }
                }
                return Ok(());
            }
            _ => Ok("set KEY VALUE, get KEY or watch KEY".into()),
        };
        let answer = answer.unwrap_or_else(|error| error.to_string()) + "\n";
        writer.write_all(answer.as_bytes()).await?;
    }
    Ok(())
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let args: Vec<String> = std::env::args().collect();
    let [_, me, peers, store] = &args[..] else {
        return Err("usage: map ID ADDRESS,ADDRESS,… DIRECTORY".into());
    };
    let peers: Result<Vec<IpAddr>, _> = peers.split(',').map(str::parse).collect();
    let (me, peers) = (me.parse()?, (1..).zip(peers?).collect::<BTreeMap<u32, _>>());
    let listener = TcpListener::bind((peers[&me], 7000)).await?;
    let home = std::env::home_dir().ok_or("there is no home directory for the key")?;
    let key = ringwright::key_file(home.join(".ringwright-example-key"))?;
    let node = Node::builder(me)
        .replication()
        .peers(peers)
        .key(key)
        .store(store);
    let map = node.start().await?.replica("map", Map::default()).await?;
    loop {
        tokio::spawn(serve(map.clone(), listener.accept().await?.0));
    }
}
