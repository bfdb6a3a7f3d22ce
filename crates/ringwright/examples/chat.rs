//! Chat in a process group: every participant sees the same lines in the same order.
//!
//! `chat --me 1 --peers 127.0.0.1,127.0.0.2,127.0.0.3` runs node 1 of three, on the first address; use `--me 2` in a second
//! terminal on the same machine. `chat -c corosync.conf --me 1` takes the nodes from a corosync.conf and also talks to real
//! corosync nodes. Each input line is sent as a message; end of input leaves the cluster. `RUST_LOG` sets the log level for
//! cluster events, by default `info`.
//!
//! As in corosync, each node needs an IP address of its own. A Mac gets more loopback addresses with `sudo ifconfig lo0 alias 127.0.0.2`.

use std::error::Error;
use std::net::IpAddr;

use ringwright::from_conf;
use ringwright::{Driver, FileStore, MemoryStore, Network, Node, Store, Udp};
use ringwright_stack::group::Event;
use ringwright_stack::{Config, GroupName, NodeId};
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::sync::watch;
use tracing_subscriber::EnvFilter;

const USAGE: &str = "usage: chat --me ID (--peers ADDRESS,ADDRESS,… | -c COROSYNC.CONF)";

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new("info"));
    let log = tracing_subscriber::fmt().with_env_filter(filter);
    log.with_writer(std::io::stderr).init();

    let mut arguments = std::env::args().skip(1);
    let (mut me, mut peers, mut file) = (None, None, None);
    while let Some(option) = arguments.next() {
        let value = arguments.next().ok_or(USAGE)?;
        match option.as_str() {
            "--me" => me = Some(NodeId(value.parse()?)),
            "--peers" => peers = Some(value),
            "-c" => file = Some(value),
            _ => return Err(USAGE.into()),
        }
    }
    let me = me.ok_or(USAGE)?;
    let node = match (peers, file) {
        (Some(peers), None) => {
            let addresses = peers
                .split(',')
                .map(str::parse)
                .collect::<Result<Vec<_>, _>>()?;
            start(of_peers(me, &addresses), MemoryStore::default())?
        }
        (None, Some(file)) => {
            let mut config = ringwright_config::parse(&file, std::fs::read(&file)?).accepted()?;
            from_conf::resolve(&mut config).await?;
            let settings = from_conf::settings(&config, me)?;
            let store = FileStore::open(&settings.state_dir, me)?;
            start((settings.node, settings.transport), store)?
        }
        _ => return Err(USAGE.into()),
    };
    chat(
        &node,
        BufReader::new(tokio::io::stdin()),
        tokio::io::stdout(),
    )
    .await
}

/// Configures nodes 1, 2, … on these addresses.
fn of_peers(me: NodeId, addresses: &[IpAddr]) -> (Config, Network) {
    let nodes: Vec<_> = (1..).map(NodeId).zip(addresses.iter().copied()).collect();
    let config = Config::new(me.0, nodes.iter().map(|(id, _)| id.0));
    (config, Network::Udp(Udp::unicast(me, nodes)))
}

/// Starts a node with this configuration and transport.
fn start((config, network): (Config, Network), store: impl Store) -> Result<Node, Box<dyn Error>> {
    let seed = std::process::id().into();
    // Nothing monitors the address here: binding is retried until it succeeds.
    let address = watch::channel(true).1;
    Ok(Driver::start(config, seed, network, store, address)?)
}

/// Sends input lines and prints everyone's messages until the input ends.
async fn chat(
    node: &Node,
    input: impl AsyncBufRead + Unpin,
    mut output: impl AsyncWrite + Unpin,
) -> Result<(), Box<dyn Error>> {
    let mut session = node.join(GroupName::new(b"chat")?).await?;
    let mut lines = input.lines();
    let mut open = true;
    loop {
        tokio::select! {
            line = lines.next_line(), if open => if let Some(line) = line? {
                session.send(line).await?;
            } else {
                open = false;
                // Messages already sent are still delivered back to us first.
                session.leave().await?;
            },
            event = session.recv() => match event {
                Ok(event) => output.write_all(text(&event).as_bytes()).await?,
                Err(_) if !open => break,
                Err(ended) => return Err(ended.into()),
            },
        }
        output.flush().await?;
    }
    node.leave().await;
    Ok(())
}

/// Formats a group event as a line of output.
fn text(event: &Event) -> String {
    match event {
        Event::Message { from, payload, .. } => {
            format!("{}: {}\n", from.node, String::from_utf8_lossy(payload))
        }
        Event::Membership { members, .. } => {
            let nodes: Vec<_> = members
                .iter()
                .map(|process| process.node.to_string())
                .collect();
            format!("* here: {}\n", nodes.join(" "))
        }
    }
}
