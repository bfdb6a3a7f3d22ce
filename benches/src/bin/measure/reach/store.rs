//! A minimal replicated store on ringwright, and an HTTP client for it.
//!
//! `measure distance` and `measure sick` compare writes to it with writes to etcd. It answers the
//! same two requests as etcd's JSON gateway, so one client serves for both.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{IpAddr, Ipv4Addr, TcpListener, TcpStream};
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use ringwright::Node;
use ringwright::replication::{Replica, StateMachine};
use ringwright_conf::term::{Failure, Outcome};
use serde::{Deserialize, Serialize};

use crate::daemons::{KEY, address};

/// The port for clients, the same as etcd's.
const PORT: u16 = 2379;

/// The state directory on a host.
const DIRECTORY: &str = "/var/lib/corosync/store";

/// Time after which a client gives up.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The write request that all stores get, in the JSON of etcd's gateway.
const PUT: &str = r#"{"key":"a2V5","value":"MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE="}"#;

/// The replicated state: the last value written.
#[derive(Default, Serialize, Deserialize)]
struct Register(Vec<u8>);

impl StateMachine for Register {
    type Command = Vec<u8>;
    type Reply = ();

    fn apply(&mut self, value: Self::Command) {
        self.0 = value;
    }
}

/// Serve a replica on a host of `measure distance` or `measure sick`
#[derive(Debug, Args)]
#[command(hide = true)]
pub(crate) struct Store {
    /// This host's node id
    node: u32,
    /// The number of nodes
    nodes: u32,
}

/// Carries out a request, and returns the answer as etcd would give it; `None` if the request has
/// failed.
async fn answer(replica: &Replica<Register>, me: u32, body: String) -> Option<String> {
    if body == PUT {
        replica.apply(body.into_bytes()).await.ok()?;
        return Some(r#"{"header":{}}"#.into());
    }
    let sequencer = replica.status().await.ok()?.sequencer;
    Some(serde_json::json!({"header": {"member_id": me}, "leader": sequencer}).to_string())
}

impl Store {
    /// Answers HTTP requests: a write when it is committed.
    pub(crate) fn run(self) -> Outcome {
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime = builder.enable_all().build()?;
        let peers = (1..=self.nodes).map(|node| (node, IpAddr::from(address(node))));
        let node = Node::builder(self.node)
            .replication()
            .peers(peers.collect::<BTreeMap<_, _>>());
        let node = node.key(KEY).store(DIRECTORY);
        let replica = runtime.block_on(async {
            let node = node.start().await.map_err(Failure::new)?;
            node.replica("bench", Register::default())
                .await
                .map_err(Failure::new)
        })?;
        let handle = runtime.handle().clone();
        std::thread::spawn(move || runtime.block_on(std::future::pending::<()>()));
        for stream in TcpListener::bind((address(self.node), PORT))?.incoming() {
            let mut client = Client::over(stream?)?;
            let (handle, replica, me) = (handle.clone(), replica.clone(), self.node);
            std::thread::spawn(move || {
                while let Ok(body) = client.receive()
                    && let Some(answer) = handle.block_on(answer(&replica, me, body))
                    && client.send("HTTP/1.1 200 OK", &answer).is_ok()
                {}
            });
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// Returns the command that runs a node's replica. `own` is this program.
pub(super) fn replica_command(own: &Path, node: u32, all: &[u32]) -> Vec<String> {
    let words = ["store", &node.to_string(), &all.len().to_string()].map(String::from);
    [own.display().to_string()]
        .into_iter()
        .chain(words)
        .collect()
}

/// Returns the command that runs a node's etcd.
pub(super) fn etcd_command(node: u32, all: &[u32]) -> Vec<String> {
    let peer = |node| format!("http://{}:2380", address(node));
    let cluster: Vec<_> = all
        .iter()
        .map(|&it| format!("n{it}={}", peer(it)))
        .collect();
    let (cluster, peer) = (cluster.join(","), peer(node));
    let client = format!("http://{}:{PORT}", address(node));
    let line = format!(
        "etcd --name n{node} --data-dir {DIRECTORY} --initial-cluster {cluster} --listen-peer-urls {peer} \
         --initial-advertise-peer-urls {peer} --listen-client-urls {client} --advertise-client-urls {client}"
    );
    line.split(' ').map(str::to_owned).collect()
}

/// One end of an HTTP connection.
pub(super) struct Client(BufReader<TcpStream>);

impl Client {
    /// Connects to the store at this address.
    pub(super) fn connect(address: Ipv4Addr) -> io::Result<Self> {
        Self::over(TcpStream::connect((address, PORT))?)
    }

    fn over(stream: TcpStream) -> io::Result<Self> {
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        Ok(Self(BufReader::new(stream)))
    }

    fn send(&mut self, first_line: &str, body: &str) -> io::Result<()> {
        let message = format!(
            "{first_line}\r\nHost: store\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        self.0.get_mut().write_all(message.as_bytes())
    }

    fn receive(&mut self) -> io::Result<String> {
        let mut len = None;
        for line in self.0.by_ref().lines() {
            let line = line?.to_lowercase();
            if line.is_empty() {
                break;
            }
            len = len.or_else(|| line.strip_prefix("content-length: ")?.parse().ok());
        }
        let mut body = String::new();
        let len = len.ok_or(io::ErrorKind::InvalidData)?;
        self.0.by_ref().take(len).read_to_string(&mut body)?;
        Ok(body)
    }

    fn post(&mut self, path: &str, body: &str) -> io::Result<serde_json::Value> {
        self.send(&format!("POST {path} HTTP/1.1"), body)?;
        let answer: serde_json::Value = serde_json::from_str(&self.receive()?)?;
        let is_done = answer.get("header").is_some();
        is_done
            .then_some(answer)
            .ok_or(io::ErrorKind::InvalidData.into())
    }

    pub(super) fn write(&mut self) -> io::Result<()> {
        self.post("/v3/kv/put", PUT).map(|_| ())
    }

    /// Returns true if this node is etcd's leader, or ringwright's sequencer.
    pub(super) fn is_leader(&mut self) -> io::Result<bool> {
        let status = self.post("/v3/maintenance/status", "{}")?;
        Ok(status["leader"] == status["header"]["member_id"])
    }
}
