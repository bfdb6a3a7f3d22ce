//! A replicated map that is served over TCP, and a client that writes to it or to etcd.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{IpAddr, Ipv4Addr, TcpListener, TcpStream};
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use ringwright::{Node, State};
use ringwright_term::{Failure, Outcome};
use serde::{Deserialize, Serialize};

use crate::bench::daemons::{KEY, address};

/// The port for clients, the same as etcd's.
pub(super) const PORT: u16 = 2379;

/// The state directory on a host.
pub(super) const DIRECTORY: &str = "/var/lib/corosync/store";

/// Time after which a client gives up.
const TIMEOUT: Duration = Duration::from_secs(10);

/// One request of both stores, in the JSON of etcd's gateway.
const PUT: &str = r#"{"key":"a2V5","value":"MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE="}"#;

#[derive(Default, Serialize, Deserialize)]
struct Register(Vec<u8>);

impl State for Register {
    type Command = Vec<u8>;
    type Reply = ();

    fn apply(&mut self, value: Self::Command) {
        self.0 = value;
    }
}

/// Serve a replica on a host of `bench distance`
#[derive(Debug, Args)]
#[command(hide = true)]
pub(crate) struct Store {
    node: u32,
    nodes: u32,
}

impl Store {
    /// Stores the body of each HTTP request, and answers when it is committed.
    pub(crate) fn run(self) -> Outcome {
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime = builder.enable_all().build()?;
        let peers = (1..=self.nodes).map(|node| (node, IpAddr::from(address(node))));
        let node = Node::builder(self.node).peers(peers.collect::<BTreeMap<_, _>>());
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
            while let Ok(body) = client.receive() {
                if handle.block_on(replica.apply(body.into_bytes())).is_err()
                    || client.send("HTTP/1.1 200 OK", r#"{"header":{}}"#).is_err()
                {
                    break;
                }
            }
        }
        Ok(ExitCode::SUCCESS)
    }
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

    /// Returns true if this etcd is the leader.
    pub(super) fn is_leader(&mut self) -> io::Result<bool> {
        let status = self.post("/v3/maintenance/status", "{}")?;
        Ok(status["leader"] == status["header"]["member_id"])
    }
}
