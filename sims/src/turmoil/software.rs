//! The code that runs inside each turmoil host: the production event loop, a client that carries out the script's requests, and a task that
//! reports the node's events to the engine.

use std::net::IpAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use ringwright::replication::ReplicatedNode;
use ringwright_map::VecMap;
use ringwright_node::unstable::knet::{Credentials, Key, Suite};
use ringwright_node::unstable::manager::{Change, Settings};
use ringwright_node::unstable::{LinkSettings, Stack};
use ringwright_runtime::host::in_process;
use ringwright_runtime::{
    FileStore, GroupSession, KnetTransport, Launch, Network, NodeHandle, Udp, from_conf,
};
use ringwright_step::history::MessageId;
use ringwright_step::host::{Encryption, Exit};
use ringwright_step::implementation::Implementation;
use ringwright_step::start::Boot;
use ringwright_step::world::Status;
use ringwright_totem::{GroupName, NodeId};
use ringwright_turmoil::internal::System;
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::{mpsc, watch};

use super::executor::KernelExecutor;
use super::report::{HostReport, Reporter};

const STATE_DIRECTORY: &str = "/var/lib/corosync";

/// The application that runs next to every node.
pub(super) type Application =
    Arc<dyn Fn(NodeId, ReplicatedNode) -> Pin<Box<dyn Future<Output = ()> + Send>> + Send + Sync>;

/// A request from the engine to the client on a host.
pub(super) enum Request {
    /// The process with this id joins the group.
    Join(u32, GroupName),
    /// The process with this id leaves the group.
    Quit(u32, GroupName),
    /// The process with this id sends a message with this payload to the group.
    Send(u32, GroupName, MessageId, Bytes),
    /// The node asks all members to reload their files.
    Reload,
    /// The node applies the configuration that it has reloaded.
    Reconfigure(Box<Boot>),
    /// The resource manager replaces its configuration with this XML.
    Configure(String),
    /// The node leaves gracefully.
    Leave,
}

/// The place where the engine leaves the parameters for a host's next start.
pub(super) type Slot = Arc<Mutex<Option<StartParameters>>>;

/// Everything that a host needs for one run of its node.
pub(super) struct StartParameters {
    /// The node's configuration and sockets.
    pub(super) boot: Boot,
    /// The settings of the node's resource manager, if it has one.
    pub(super) resources: Option<Settings>,
    /// The simulated sockets, disk and clock.
    pub(super) system: System,
    /// For each address of the machine, whether it is usable now.
    pub(super) addresses: VecMap<IpAddr, watch::Receiver<bool>>,
    /// The seed of the node's random generator.
    pub(super) seed: u64,
    /// The requests from the engine.
    pub(super) orders: mpsc::UnboundedReceiver<Request>,
    /// The channel for reports to the engine.
    pub(super) reporter: Reporter,
    /// The application to run next to the node, if any.
    pub(super) application: Option<Application>,
}

/// Runs the node of a host until it ends. Before the node's first start, the slot is empty and nothing runs.
pub(super) async fn run(slot: Slot) -> ::turmoil::Result {
    let Some(parameters) = slot.lock().unwrap_or_else(PoisonError::into_inner).take() else {
        return Ok(());
    };
    let _installed = parameters.system.install();
    let reporter = parameters.reporter.clone();
    let Some(node) = start(&parameters) else {
        reporter.send(HostReport::Ended(Exit::Status(8)));
        return Ok(());
    };
    let observed = observe(node.feed(), &node, &reporter);
    if let Some(application) = parameters.application {
        let (me, runtime) = (reporter.incarnation.node, node.clone());
        tokio::spawn(in_process(async move {
            // A node that ends at once, or can't use its disk, runs no application.
            if let Ok(node) = ringwright::unstable::adopt_with_replication(runtime).await {
                application(me, node).await;
            }
        }));
    }
    let client = serve_requests(parameters.orders, node.clone(), reporter.clone());
    tokio::spawn(in_process(client));
    observed.await;
    node.ended().await;
    reporter.send(HostReport::Left);
    Ok(())
}

/// Starts the node; `None` if it refuses its configuration.
fn start(parameters: &StartParameters) -> Option<NodeHandle> {
    let StartParameters { boot, seed, .. } = parameters;
    let mut transport = transport(boot)?;
    // corosync's sockets stay bound when their addresses are removed.
    let addresses = match boot.implementation {
        Implementation::Ringwright => parameters.addresses.clone(),
        _ => VecMap::new(),
    };
    let present = move |ip| {
        addresses
            .get(&ip)
            .cloned()
            .unwrap_or(watch::channel(true).1)
    };
    let address = transport.monitor_addresses(present);
    let store = FileStore::open(STATE_DIRECTORY, boot.config.me()).ok()?;
    let config = boot.config.clone();
    let executor = KernelExecutor(parameters.reporter.clone());
    let launch = match parameters.resources.clone() {
        Some(settings) => Launch::with_resources(config, *seed, store, settings, executor),
        None => Launch::new(config, *seed, store),
    };
    launch.ok()?.start(transport, address).ok()
}

/// Returns the production transport. knet is always encrypted here: machines whose files don't ask for encryption share a fixed key.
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
    let name = match socket.encryption {
        Encryption::Plain => u64::MAX,
        Encryption::Key(name) => name.into(),
    };
    let credentials = Credentials {
        suite: Suite::SECAUTH,
        key: Key::new(&name.to_le_bytes().repeat(32)).ok()?,
    };
    let (links, own) = from_conf::links_of(knet, socket.me, boot.config.timing().token());
    let knet = KnetTransport::new(LinkSettings::new(links, Some(credentials)), own).ok()?;
    Some(Network::Knet(Box::new(knet)))
}

/// Reports all events in their order, and the status after them, until the node ends.
async fn observe(
    mut feed: ringwright_runtime::Reader<ringwright_runtime::NodeEvent>,
    node: &NodeHandle,
    reporter: &Reporter,
) {
    let (mut events, mut last) = (Vec::new(), None);
    loop {
        let received = feed.recv_many(&mut events, usize::MAX).await;
        let is_change = |event: &_| matches!(event, ringwright_runtime::NodeEvent::Node(_));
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

/// Carries out the engine's requests one after the other. If the node rejects a request, it is dropped.
async fn serve_requests(
    mut orders: mpsc::UnboundedReceiver<Request>,
    node: NodeHandle,
    reporter: Reporter,
) {
    let mut sessions: VecMap<(u32, GroupName), GroupSession> = VecMap::new();
    // Dropping a session would report that its process has died.
    let mut ended = Vec::new();
    while let Some(order) = orders.recv().await {
        match order {
            Request::Join(pid, group) => {
                if let Ok(mut session) = node.join_as(pid, group.clone()).await {
                    session.detach();
                    sessions.insert((pid, group), session);
                }
            }
            Request::Quit(pid, group) => {
                if let Some(session) = sessions.remove(&(pid, group)) {
                    let _ = session.leave().await;
                    ended.push(session);
                }
            }
            Request::Send(pid, group, message, payload) => {
                if let Some(session) = sessions.get(&(pid, group)) {
                    reporter.send(HostReport::Sent(message));
                    // A refused message is treated as lost, which the checkers must notice.
                    let _ = session.send(payload).await;
                }
            }
            Request::Reload => drop(node.reload().await),
            Request::Reconfigure(boot) => {
                if let Some(changed) = transport(&boot) {
                    let _ = node.reconfigure(boot.config, changed.into_knet()).await;
                }
            }
            Request::Configure(cib) => {
                let (node, text, base) = (node.clone(), cib.into(), None);
                // The answer takes a while, and later orders don't wait for it.
                tokio::spawn(in_process(async move {
                    node.change(Change::Replace {
                        text,
                        based_on: base,
                    })
                    .await
                }));
            }
            Request::Leave => {
                node.shutdown().await;
            }
        }
    }
}

fn status(node: &Stack) -> Status {
    node.engine().check();
    Status::of(node)
}
