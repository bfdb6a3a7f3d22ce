//! The software of a simulated host: the production loop, and a client that carries out orders and reports events.

use std::net::IpAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use ringwright::host::in_process;
use ringwright::{Driver, FileStore, GroupSession, Knet, Network, Node, Udp, from_conf};
use ringwright_knet::{Credentials, Key, Suite};
use ringwright_map::VecMap;
use ringwright_node::manager::Change;
use ringwright_node::{GroupName, Node as Core, NodeId};
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::{mpsc, watch};

use super::executor::KernelExecutor;
use super::report::{HostReport, Reporter};
use crate::history::MessageId;
use crate::host::{Exit, Seal};
use crate::implementation::Implementation;
use crate::start::Boot;
use crate::world::Status;
use ringwright_turmoil::internal::System;

const STATE_DIRECTORY: &str = "/var/lib/corosync";

/// The application that runs next to every node.
pub(super) type Application =
    Arc<dyn Fn(NodeId, Node) -> Pin<Box<dyn Future<Output = ()> + Send>> + Send + Sync>;

pub(super) enum Order {
    Join(u32, GroupName),
    Quit(u32, GroupName),
    Send(u32, GroupName, MessageId, Bytes),
    /// All members reload their files.
    Reload,
    /// This node has reloaded its file.
    Reconfigure(Box<Boot>),
    /// The resource manager gets this configuration.
    Configure(String),
    Leave,
}

/// The slot from which a host takes the next life to run.
pub(super) type Slot = Arc<Mutex<Option<Life>>>;

/// One life of a node.
pub(super) struct Life {
    pub(super) boot: Boot,
    pub(super) system: System,
    /// True while the machine's interface has its addresses.
    pub(super) addresses: VecMap<IpAddr, watch::Receiver<bool>>,
    pub(super) seed: u64,
    pub(super) orders: mpsc::UnboundedReceiver<Order>,
    pub(super) reporter: Reporter,
    pub(super) application: Option<Application>,
}

/// Runs the software of a host; nothing before the node's first start.
pub(super) async fn run(slot: Slot) -> ::turmoil::Result {
    let Some(life) = slot.lock().unwrap_or_else(PoisonError::into_inner).take() else {
        return Ok(());
    };
    let _installed = life.system.install();
    let reporter = life.reporter.clone();
    let Some((node, transport)) = start(&life) else {
        reporter.send(HostReport::Ended(Exit::Status(8)));
        return Ok(());
    };
    let observed = observe(node.feed(), &node, &reporter);
    if let Some(application) = life.application {
        tokio::spawn(in_process(application(reporter.life.node, node.clone())));
    }
    let client = obey(life.orders, node.clone(), transport, reporter.clone());
    tokio::spawn(in_process(client));
    observed.await;
    node.ended().await;
    reporter.send(HostReport::Left);
    Ok(())
}

/// Starts the node, and returns it with its transport; `None` if it refuses its configuration.
fn start(life: &Life) -> Option<(Node, Network)> {
    let Life { boot, seed, .. } = life;
    let mut transport = transport(boot)?;
    // corosync's sockets stay bound when their addresses are removed.
    let addresses = match boot.implementation {
        Implementation::Ringwright => life.addresses.clone(),
        _ => VecMap::new(),
    };
    let present = move |ip| {
        addresses
            .get(&ip)
            .cloned()
            .unwrap_or(watch::channel(true).1)
    };
    let address = transport.follow(present);
    let store = FileStore::open(STATE_DIRECTORY, boot.config.me()).ok()?;
    let (config, network) = (boot.config.clone(), transport.clone());
    let node = if life.application.is_some() && config.resources().is_none() {
        Driver::start_leading(config, *seed, network, store, address)
    } else {
        let executor = KernelExecutor(life.reporter.clone());
        Driver::start_with(config, *seed, network, store, address, executor)
    };
    Some((node.ok()?, transport))
}

/// Returns the production transport. knet is always encrypted; machines whose files don't ask for that share a key of their own.
fn transport(boot: &Boot) -> Option<Network> {
    let socket = &boot.sockets[0];
    let Some(knet) = &boot.knet else {
        let own = (socket.me, socket.address);
        return Some(Network::Udp(Udp {
            port: socket.port,
            block_unlisted: socket.block_unlisted,
            ..Udp::unicast(socket.me, [&socket.peers[..], &[own]].concat())
        }));
    };
    let name = match socket.seal {
        Seal::Plain => u64::MAX,
        Seal::Key(name) => name.into(),
    };
    let credentials = Credentials {
        suite: Suite::SECAUTH,
        key: Key::new(&name.to_le_bytes().repeat(32)).ok()?,
    };
    let (links, own) = from_conf::links_of(knet, socket.me, boot.config.timing().token());
    let knet = Knet::new(links, own, Some(credentials)).ok()?;
    Some(Network::Knet(Box::new(knet)))
}

/// Reports all events in their order, and the status after them, until the node ends.
async fn observe(
    mut feed: ringwright::Reader<ringwright::NodeEvent>,
    node: &Node,
    reporter: &Reporter,
) {
    let (mut events, mut last) = (Vec::new(), None);
    loop {
        let received = feed.recv_many(&mut events, usize::MAX).await;
        let is_change = |event: &_| matches!(event, ringwright::NodeEvent::Node(_));
        let has_changed = events.iter().any(is_change);
        for event in events.drain(..) {
            reporter.send(HostReport::Event(Box::new(event)));
        }
        match received {
            Ok(()) => {}
            Err(RecvError::Closed) => return,
            Err(RecvError::Lagged(count)) => panic!("the history lacks {count} events"),
        }
        if has_changed
            && let Ok(status) = node.query(status).await
            && last.replace(status.clone()).as_ref() != Some(&status)
        {
            reporter.send(HostReport::Status(Box::new(status)));
        }
    }
}

/// Carries out orders one after the other. A node that refuses one is unchanged.
async fn obey(
    mut orders: mpsc::UnboundedReceiver<Order>,
    node: Node,
    mut network: Network,
    reporter: Reporter,
) {
    let mut sessions: VecMap<(u32, GroupName), GroupSession> = VecMap::new();
    // Dropping a session would report that its process has died.
    let mut ended = Vec::new();
    while let Some(order) = orders.recv().await {
        match order {
            Order::Join(pid, group) => {
                if let Ok(mut session) = node.join_as(pid, group.clone()).await {
                    session.detach();
                    sessions.insert((pid, group), session);
                }
            }
            Order::Quit(pid, group) => {
                if let Some(session) = sessions.remove(&(pid, group)) {
                    let _ = session.leave().await;
                    ended.push(session);
                }
            }
            Order::Send(pid, group, message, payload) => {
                if let Some(session) = sessions.get(&(pid, group)) {
                    reporter.send(HostReport::Sent(message));
                    // A refused message is treated as lost, which the checkers must notice.
                    let _ = session.send(payload).await;
                }
            }
            Order::Reload => drop(node.reload().await),
            Order::Reconfigure(boot) => {
                let changed = transport(&boot).map(|changed| network.update(changed));
                if let Some(changed) = changed
                    && node.reconfigure(boot.config).await.is_ok()
                {
                    network = changed;
                }
            }
            Order::Configure(cib) => {
                let (node, text, base) = (node.clone(), cib.into(), None);
                // The answer takes a while, and later orders don't wait for it.
                tokio::spawn(in_process(async move {
                    node.change(Change::Replace { text, base }).await
                }));
            }
            Order::Leave => {
                node.leave().await;
            }
        }
    }
}

fn status(node: &Core) -> Status {
    node.engine().check();
    Status::of(node)
}
