//! A witness for those who write no program; see `Builder::witness`.
//!
//! It handles no signal, because tokio's feature for signals would lengthen the build of every user
//! of the library. A witness holds no lease, so an abrupt end costs no more than an orderly end.

use std::io::{Write, stdout};
use std::process::ExitCode;
use std::time::Duration;

use ringwright::resource::Result;
use ringwright::{Builder, EventsError, Node};

const USAGE: &str =
    "usage: ringwright-witness [OPTION VALUE]... ID KEY_FILE DIRECTORY ID=HOST:PORT...";

const HELP: &str = "\
Votes in a cluster of ringwright, so that a pair survives the loss of any one machine. It runs no
resource, needs no privileges, and prints the cluster's events. It may be killed at any time.

  ID              the id that the other nodes give to `Builder::witness`
  KEY_FILE        a copy of the other nodes' key
  DIRECTORY       where the witness stores the list of nodes; it is created if necessary
  ID=HOST:PORT    every node of the cluster, including this witness
  --cluster-name  the name that the other nodes give to `Builder::cluster_name`, if any
  --token-timeout the milliseconds that the other nodes give to `Builder::token_timeout`, if any
  --listen        the local ADDRESS:PORT, if it isn't the witness's listed address, as behind NAT

example: ringwright-witness 3 key state 1=10.0.0.1:7400 2=10.0.0.2:7400 3=10.0.9.3:7400";

fn parse_id(word: &str) -> Result<u32> {
    let id = word.parse();
    Ok(id.map_err(|_| format!("`{word}` isn't a node's id, which is from 1 to 65535"))?)
}

/// Returns the witness that the command line describes.
fn parse(mut words: Vec<String>) -> Result<Builder> {
    let mut take = |option: &str| -> Result<Option<String>> {
        let Some(index) = words.iter().position(|word| word == option) else {
            return Ok(None);
        };
        let value = words.drain(index..words.len().min(index + 2)).nth(1);
        Ok(Some(value.ok_or(format!("`{option}` needs a value"))?))
    };
    let name = take("--cluster-name")?.unwrap_or_default();
    let (timeout, listen) = (take("--token-timeout")?, take("--listen")?);
    if let Some(option) = words.iter().find(|word| word.starts_with('-')) {
        return Err(format!("`{option}` is no option\n{USAGE}").into());
    }
    let (me, key, directory, peers) = match &words[..] {
        [me, key, directory, peers @ ..] if !peers.is_empty() => (me, key, directory, peers),
        _ => return Err(format!("arguments are missing\n{USAGE}").into()),
    };
    let peers = peers.iter().map(|peer| match peer.split_once('=') {
        Some((id, address)) => Ok((parse_id(id)?, address)),
        None => Err(format!("the peer `{peer}` isn't of the form ID=HOST:PORT").into()),
    });
    let (me, peers) = (parse_id(me)?, peers.collect::<Result<Vec<_>>>()?);
    // `key_file` would replace a missing file by a new key, which no other node has.
    let key = std::fs::read(key).map_err(|error| format!("the key file {key}: {error}"))?;
    let mut builder = Node::builder(me).peers(peers).witness(me);
    if let Some(text) = timeout {
        let millis = text
            .parse()
            .map_err(|_| format!("`{text}` isn't in milliseconds"))?;
        builder = builder.token_timeout(Duration::from_millis(millis));
    }
    if let Some(address) = listen {
        builder = builder.listen(address);
    }
    Ok(builder.cluster_name(name).key(key).store(directory))
}

/// Runs the witness. It only ends by itself if it has failed, or was removed.
async fn run(words: Vec<String>) -> Result<std::convert::Infallible> {
    let node = parse(words)?.start().await?;
    let mut events = node.events();
    loop {
        // A closed output must not cost the cluster its vote.
        let _ = match events.recv().await {
            Ok(event) => writeln!(stdout(), "{event}"),
            Err(EventsError::Ended) => return Err(node.ended().await.into()),
            Err(missed) => writeln!(stdout(), "{missed}"),
        };
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).collect();
    if words.iter().any(|word| word == "--help" || word == "-h") {
        println!("{USAGE}\n\n{HELP}");
        return ExitCode::SUCCESS;
    }
    let Err(error) = run(words).await;
    eprintln!("ringwright-witness: {error}");
    ExitCode::FAILURE
}
