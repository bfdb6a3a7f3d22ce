//! Chat in a process group: every participant sees the same lines in the same order.
//!
//! `chat --me 1 --peers 127.0.0.1:7401,127.0.0.1:7402` runs node 1 of two, without encryption; use
//! `--me 2` in a second terminal. `chat -c corosync.conf --me 1` takes the nodes from a
//! corosync.conf, and also talks to real corosync nodes. Each input line is sent as a message; end
//! of input leaves the cluster. `RUST_LOG` sets the log level for cluster events, by default
//! `info`.

use std::error::Error;

use ringwright::Node;
use ringwright::corosync::Conf;
use ringwright::group::Event;
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncWrite, AsyncWriteExt, BufReader};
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
            "--me" => me = Some(value.parse::<u32>()?),
            "--peers" => peers = Some(value),
            "-c" => file = Some(value),
            _ => return Err(USAGE.into()),
        }
    }
    let me = me.ok_or(USAGE)?;
    let node = match (peers, file) {
        (Some(peers), None) => {
            Node::builder(me)
                .peers((1..).zip(peers.split(',')))
                .clear_text()
                .start()
                .await?
        }
        (None, Some(file)) => Conf::read(file, me).await?.start()?.node().clone(),
        _ => return Err(USAGE.into()),
    };
    chat(
        &node,
        BufReader::new(tokio::io::stdin()),
        tokio::io::stdout(),
    )
    .await
}

/// Sends input lines and prints everyone's messages until the input ends.
async fn chat(
    node: &Node,
    input: impl AsyncBufRead + Unpin,
    mut output: impl AsyncWrite + Unpin,
) -> Result<(), Box<dyn Error>> {
    let mut session = node.join_group("chat").await?;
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
    node.shutdown().await;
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
