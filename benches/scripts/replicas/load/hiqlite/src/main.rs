//! A key-value server on hiqlite, for comparison with ringwright's replicas: `hiqlite-map ID ADDRESS,ADDRESS,… DIRECTORY`.
//!
//! Port 7000 takes the lines of ringwright's example `map`, and port 2379 the two HTTP requests that `measure sick` sends to etcd.
//! All settings are hiqlite's defaults, except that a write is synced before it is acknowledged, as in the other stores.

use std::error::Error;

use hiqlite::{Client, LogSync, Node, NodeConfig, Param};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

type Failure = Box<dyn Error + Send + Sync>;

async fn set(store: &Client, key: &str, value: &str) -> Result<(), Failure> {
    let values = vec![Param::from(key), Param::from(value)];
    store.execute("REPLACE INTO map VALUES ($1, $2)", values).await?;
    Ok(())
}

async fn serve_lines(store: Client, client: TcpStream) -> Result<(), Failure> {
    let (reader, mut writer) = client.into_split();
    let mut lines = BufReader::new(reader).lines();
    while let Some(line) = lines.next_line().await? {
        let answer = match *line.splitn(3, ' ').collect::<Vec<_>>() {
            ["set", key, value] => set(&store, key, value).await.map(|()| "stored 0".into())?,
            ["get", key] => {
                let query = "SELECT value FROM map WHERE key = $1";
                let mut rows = store.query_consistent(query, vec![Param::from(key)]).await?;
                rows.first_mut().map_or_else(String::new, |row| row.get("value"))
            }
            _ => return Err("unknown request".into()),
        };
        writer.write_all((answer + "\n").as_bytes()).await?;
    }
    Ok(())
}

async fn serve_http(store: Client, client: TcpStream) -> Result<(), Failure> {
    let mut client = BufReader::new(client);
    loop {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            if client.read_line(&mut head).await? == 0 {
                return Ok(());
            }
        }
        let (_, length) = head.split_once("Content-Length: ").ok_or("no length")?;
        let mut body = String::new();
        (&mut client).take(length.trim().parse()?).read_to_string(&mut body).await?;
        let is_leader = if head.contains("/kv/put") {
            set(&store, "key", &body).await.map(|()| false)?
        } else {
            store.is_leader_db().await
        };
        let body = format!(r#"{{"header":{{"member_id":true}},"leader":{is_leader}}}"#);
        let answer = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        client.write_all(answer.as_bytes()).await?;
    }
}

#[tokio::main]
async fn main() -> Result<(), Failure> {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let [me, peers, directory] = &words[..] else {
        return Err("usage: hiqlite-map ID ADDRESS,ADDRESS,… DIRECTORY".into());
    };
    let (me, peers): (usize, Vec<&str>) = (me.parse()?, peers.split(',').collect());
    let own = peers[me - 1].to_owned();
    let node = |(id, address)| Node {
        id,
        addr_raft: format!("{address}:8100"),
        addr_api: format!("{address}:8200"),
    };
    let store = hiqlite::start_node(NodeConfig {
        node_id: me as u64,
        nodes: (1..).zip(peers).map(node).collect(),
        listen_addr_api: own.clone().into(),
        listen_addr_raft: own.clone().into(),
        data_dir: directory.clone().into(),
        wal_sync: LogSync::Immediate,
        secret_raft: "public, as these hosts are temporary".into(),
        secret_api: "public, as these hosts are temporary".into(),
        ..NodeConfig::default()
    })
    .await?;
    store.wait_until_healthy_db().await;
    let table = "CREATE TABLE IF NOT EXISTS map (key TEXT PRIMARY KEY, value TEXT) WITHOUT ROWID";
    store.execute(table, Vec::new()).await?;
    let lines = TcpListener::bind((&*own, 7000)).await?;
    let http = TcpListener::bind((&*own, 2379)).await?;
    loop {
        tokio::select! {
            client = lines.accept() => tokio::spawn(serve_lines(store.clone(), client?.0)),
            client = http.accept() => tokio::spawn(serve_http(store.clone(), client?.0)),
        };
    }
}
