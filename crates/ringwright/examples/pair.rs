//! `pair ID KEY_FILE DIRECTORY FLOATING_ADDRESS WITNESS_ID ID=HOST:PORT...`, as root on both
//! machines. A third machine runs `ringwright-witness`. Standard input takes the lines
//! `add ID HOST:PORT`, `remove ID`, `replace OLD_ID NEW_ID HOST:PORT`, `why` and `ready`.
//!
//! Prometheus runs on both machines, as its makers advise, and the address leads to a machine on
//! which it is ready. Prometheus itself can't be a leased resource, because it would go on while
//! this program is paused. The kernel silences the address in time, and the probe only reads.

use ringwright::resource::{Agent, Constraint, Resource, ResourceGuard, Result, Score};
use ringwright::{Builder, Node, PeerChange};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// Describes the cluster. `probe` finds out whether this machine's Prometheus is ready.
pub fn cluster(builder: Builder, address: &str, probe: impl Agent) -> Builder {
    builder
        .floating_address("ip", address)
        .resource(Resource::leased("prometheus"), probe)
        .constraint(Constraint::colocation("ip", "prometheus", Score::INFINITY))
        .constraint(Constraint::order("prometheus", "ip"))
}

/// Adds what is new in the second release: an address for remote writers. The variable
/// `WRITE_ADDRESS` turns this program into the second release.
pub fn second_release(builder: Builder, address: &str) -> Builder {
    builder.floating_address("write-ip", address)
}

struct Probe;

impl Agent for Probe {
    async fn start(&mut self, _: ResourceGuard) -> Result {
        let is_ready = self.monitor().await?;
        is_ready.then_some(()).ok_or("it isn't ready".into())
    }

    async fn stop(&mut self) -> Result {
        Ok(())
    }

    async fn monitor(&mut self) -> Result<bool> {
        let mut stream = tokio::net::TcpStream::connect("127.0.0.1:9090").await?;
        stream.write_all(b"GET /-/ready HTTP/1.0\r\n\r\n").await?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await?;
        Ok(answer.starts_with("HTTP/1.0 200"))
    }
}

async fn obey(node: &Node, line: &str) -> Result<String> {
    let id = str::parse::<u32>;
    let change = match line.split_whitespace().collect::<Vec<_>>()[..] {
        ["add", new, address] => PeerChange::add(id(new)?, address),
        ["remove", old] => PeerChange::remove(id(old)?),
        ["replace", old, new, address] => PeerChange::replace(id(old)?, id(new)?, address),
        ["why"] => return Ok(node.why("ip").await?.ok_or("no address")?.to_string()),
        ["ready"] => return Ok(node.readiness().await.map(|()| "yes".into())?),
        _ => return Err("unknown command".into()),
    };
    Ok(node.change_peers(change).await.map(|()| "done".into())?)
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let [me, key, directory, address, witness, peers @ ..] = &words[..] else {
        return Err("usage: pair ID KEY_FILE DIRECTORY ADDRESS WITNESS_ID ID=HOST:PORT...".into());
    };
    let peers = peers.iter().map(|peer| {
        let (id, address) = peer.split_once('=').ok_or("a peer is ID=HOST:PORT")?;
        Ok((id.parse::<u32>()?, address))
    });
    let mut builder = Node::builder(me.parse::<u32>()?)
        .peers(peers.collect::<Result<Vec<_>>>()?)
        .witness(witness.parse::<u32>()?)
        .key(ringwright::key_file(key)?)
        .store(directory);
    if let Ok(address) = std::env::var("WRITE_ADDRESS") {
        builder = second_release(builder, &address);
    }
    let node = cluster(builder, address, Probe).start().await?;
    let (operator, runtime) = (node.clone(), tokio::runtime::Handle::current());
    // A read of tokio's standard input would keep the program from ending.
    std::thread::spawn(move || {
        for line in std::io::stdin().lines().map_while(Result::ok) {
            let answer = runtime.block_on(obey(&operator, &line));
            println!("{line}: {}", answer.unwrap_or_else(|why| why.to_string()));
        }
    });
    let mut events = node.events();
    let print = async {
        while let Ok(event) = events.recv().await {
            println!("{event}");
        }
    };
    tokio::select! { () = print => {}, signal = tokio::signal::ctrl_c() => signal? }
    println!("{}", node.shutdown().await);
    Ok(())
}
