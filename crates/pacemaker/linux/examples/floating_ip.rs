//! A floating address shared by several hosts, without a configuration file or a daemon: the program itself is the cluster node.
//!
//! On each of three hosts, run as root: `floating_ip --me 1 --peers 192.168.56.2,192.168.56.3,192.168.56.4 --ip 192.168.56.56`,
//! where `--me` is the position of the host's own address in the list. The program prints which node has the address whenever it
//! moves. At end of input it leaves the cluster in order, and the address moves to another host at once. If the program is killed
//! or stopped, the kernel removes the address when its lease expires, and only then does another host take it: two hosts never
//! have it at the same time.

use std::collections::BTreeMap;
use std::error::Error;
use std::net::IpAddr;
use std::time::{SystemTime, UNIX_EPOCH};

use ringwright_linux::address::Expiry;
use ringwright_linux::agent::Paths;
use ringwright_linux::{Addresses, LinuxExecutor, Privileges};
use ringwright_runtime::{Driver, MemoryStore, NodeHandle, Udp};
use ringwright_stack::manager::{Change, Event, Manager, Settings};
use ringwright_stack::resource::Operation;
use ringwright_stack::ring::timing::{Timing, TimingKeys};
use ringwright_stack::{Config, NodeId};
use tokio::io::AsyncReadExt;
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::watch;

const USAGE: &str = "usage: floating_ip --me ID --peers ADDRESS,ADDRESS,… --ip ADDRESS";

/// The cluster's configuration, which contains only the address.
fn configuration(ip: IpAddr) -> String {
    format!(
        r#"<cib validate-with="pacemaker-3.7" admin_epoch="0" epoch="0" num_updates="0">
  <configuration>
    <crm_config/>
    <nodes/>
    <resources>
      <primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="ip-parameters"><nvpair id="ip-ip" name="ip" value="{ip}"/></instance_attributes>
        <meta_attributes id="ip-meta"><nvpair id="ip-sticks" name="resource-stickiness" value="1"/></meta_attributes>
        <operations><op id="ip-monitor" name="monitor" interval="10s"/></operations>
      </primitive>
    </resources>
    <constraints/>
  </configuration>
  <status/>
</cib>"#
    )
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments: BTreeMap<String, String> = BTreeMap::new();
    let mut words = std::env::args().skip(1);
    while let Some(option) = words.next() {
        arguments.insert(option, words.next().ok_or(USAGE)?);
    }
    let argument = |name| arguments.get(name).ok_or(USAGE);
    let me: u32 = argument("--me")?.parse()?;
    let peers = argument("--peers")?.split(',').map(str::parse);
    let peers = peers.collect::<Result<Vec<IpAddr>, _>>()?;
    let ip: IpAddr = argument("--ip")?.parse()?;
    let privileges = Privileges::probe()?;
    if !privileges.suffice() {
        return Err(privileges.to_string().into());
    }

    let node = start(me, &peers)?;
    let printing = tokio::spawn(print_moves(node.clone()));
    configure(&node, ip).await?;
    let (mut input, mut ignored) = (tokio::io::stdin(), [0; 256]);
    while input.read(&mut ignored).await? > 0 {}
    println!("{}", node.leave().await);
    printing.abort();
    Ok(())
}

fn start(me: u32, peers: &[IpAddr]) -> Result<NodeHandle, Box<dyn Error>> {
    let nodes: Vec<_> = (1..).map(NodeId).zip(peers.iter().copied()).collect();
    let keys = TimingKeys {
        token: Some(1000),
        ..TimingKeys::default()
    };
    let (expiry, _) = Expiry::probe();
    let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH)?;
    let config = Config::new(me, nodes.iter().map(|(id, _)| id.0))
        .with_timing(Timing::resolve(&keys, nodes.len())?)
        .with_resources(Some(
            Settings::default()
                .with_unix_at_zero(since_1970.as_secs())
                .with_exact_leases(expiry == Expiry::Exact),
        ));
    let udp = Udp::unicast(NodeId(me), nodes);
    let (store, address) = (MemoryStore::default(), watch::channel(true).1);
    let executor = LinuxExecutor::new(Paths::default(), Addresses::BuiltIn(expiry));
    let seed = std::process::id().into();
    Ok(Driver::start_with(
        config, seed, udp, store, address, executor,
    )?)
}

/// The first node to find no configuration in a quorate cluster creates one. A second node is refused, and already has
/// the configuration that it wanted.
async fn configure(node: &NodeHandle, ip: IpAddr) -> Result<(), Box<dyn Error>> {
    node.until(|node| node.manager().is_some_and(Manager::is_quorate))
        .await?;
    let text = configuration(ip).into();
    let base = Some((0, 0));
    match node
        .change(Change::Replace {
            text,
            based_on: base,
        })
        .await
    {
        Ok(version) => println!("configuration {version} is stored everywhere"),
        Err(refused) => println!("{refused}"),
    }
    Ok(())
}

/// Prints every move of the address.
async fn print_moves(node: NodeHandle) {
    let mut events = node.resource_events();
    loop {
        match events.recv().await {
            Ok(Event::Done {
                node,
                operation: Operation::Start,
                result: (0, 0),
                ..
            }) => println!("node {node} has it"),
            Ok(Event::Done {
                operation: Operation::Start,
                node,
                reason,
                ..
            }) => println!("node {node} cannot take it: {reason}"),
            Ok(Event::Done {
                node,
                operation: Operation::Stop,
                ..
            }) => println!("node {node} released it"),
            Ok(Event::LeaseExpired { .. }) => println!("the lease expired"),
            Ok(_) | Err(RecvError::Lagged(_)) => {}
            Err(RecvError::Closed) => return,
        }
    }
}
