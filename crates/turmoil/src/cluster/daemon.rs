//! The code that runs inside each turmoil host: the production event loop, a client that carries
//! out the engine's requests, and a task that reports the node's events to the engine.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use ringwright_map::VecMap;
use ringwright_node::unstable::knet::{Credentials, Key, Suite};
use ringwright_node::unstable::{LinkSettings, Request, manager};
use ringwright_runtime::host::{in_process, spawn};
use ringwright_runtime::{
    BoxFuture, FileStore, GroupSession, KnetTransport, Launch, Network, NodeEvent, NodeHandle,
    Reader, RequestError, Udp, from_conf,
};
use ringwright_step::history::MessageId;
use ringwright_step::host::{Encryption, Exit};
use ringwright_step::hosted::{Process, Report};
use ringwright_step::implementation::Implementation;
use ringwright_step::start::Boot;
use ringwright_totem::{GroupName, Input, NodeId, group};
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::{mpsc, watch};
use tokio::task::spawn_local;

use super::executor::{Engine, WatchedStore};
use crate::system::System;

/// The directory of a daemon's files.
const STATE_DIRECTORY: &str = "/var/lib/corosync";

/// A task that runs beside each daemon's node, with the handle to its event loop.
pub(super) type Application = Rc<dyn Fn(NodeId, NodeHandle) -> BoxFuture<'static, ()>>;

/// What the hosts run.
#[derive(Clone)]
pub(super) enum Program {
    /// A daemon with the machine's own file, and perhaps an application.
    Daemon(Option<Application>),
    /// The node of the builder that this function returns for an id.
    Embedded(Rc<dyn Fn(NodeId) -> ringwright::Builder>),
}

/// A call that a client on a host makes to its node.
#[derive(Debug)]
pub(super) enum Call {
    /// A request that the sans-IO node would get as it is.
    Request(Request),
    /// The process with this id sends a message to the group.
    Send(u32, GroupName, MessageId, Bytes),
    /// The node applies the file that it has reloaded. The flag is [`Process::encrypts`].
    Reconfigure(Box<Boot>, bool),
}

/// Everything that a host needs for one run of its node.
pub(super) struct Start {
    /// What to run.
    pub(super) program: Program,
    /// The daemon's settings.
    pub(super) process: Process,
    /// The simulated sockets, disk and clock.
    pub(super) system: System,
    /// For each address of the machine, whether it is usable now.
    pub(super) addresses: VecMap<IpAddr, watch::Receiver<bool>>,
    /// The clients' calls.
    pub(super) calls: mpsc::UnboundedReceiver<Call>,
    /// The connection to the engine.
    pub(super) engine: Engine,
}

/// The groups that the engine's clients have joined. The checkers don't know the messages of an
/// application's groups.
type Groups = Arc<Mutex<BTreeSet<GroupName>>>;

/// Runs the node of a host until it ends. Before the node's first start, nothing runs.
pub(super) async fn run(start: Option<Start>) -> turmoil::Result {
    let Some(start) = start else {
        return Ok(());
    };
    let _installed = start.system.install();
    let (engine, me) = (start.engine.clone(), start.engine.incarnation.node);
    let (node, _embedded) = match &start.program {
        Program::Daemon(application) => {
            let Some(node) = launch(&start) else {
                // This is how corosync exits if it rejects its configuration.
                engine.report(Report::Ended(Exit::Status(8)));
                return Ok(());
            };
            if let Some(application) = application {
                spawn(application(me, node.clone()));
            }
            (node, None)
        }
        Program::Embedded(builder) => {
            let blocker = start.system.boot();
            spawn_local(async move { blocker.run().await });
            let started = in_process(builder(me).start()).await;
            let node =
                started.map_err(|why| format!("{} can't start: {why}", start.system.name))?;
            (ringwright::unstable::runtime(&node).clone(), Some(node))
        }
    };
    // The loop hasn't run yet, so the feed misses nothing.
    let (feed, groups) = (node.feed(), Groups::default());
    let client = Client {
        node: node.clone(),
        engine: engine.clone(),
        groups: groups.clone(),
        sessions: VecMap::new(),
        ended: Vec::new(),
    };
    spawn(client.serve(start.calls));
    observe(feed, &groups, &engine).await;
    node.ended().await;
    engine.report(Report::Left);
    Ok(())
}

/// Starts a daemon's node; `None` if it refuses its configuration.
fn launch(start: &Start) -> Option<NodeHandle> {
    let Process { boot, seed, .. } = &start.process;
    let mut transport = transport(boot, start.process.encrypts)?;
    // corosync's sockets stay bound when their addresses are removed.
    let addresses = match boot.implementation {
        Implementation::Ringwright => start.addresses.clone(),
        _ => VecMap::new(),
    };
    let address = transport.monitor_addresses(move |ip| {
        let known = addresses.get(&ip).cloned();
        known.unwrap_or(watch::channel(true).1)
    });
    let store = WatchedStore {
        files: FileStore::open(STATE_DIRECTORY, boot.config.me()).ok()?,
        replaced_config: start.process.replaced_config.clone(),
        engine: start.engine.clone(),
    };
    let (config, executor) = (boot.config.clone(), start.engine.clone());
    let launch = match start.process.resources.clone() {
        Some(settings) => Launch::with_resources(config, *seed, store, settings, executor),
        None => Launch::new(config, *seed, store),
    };
    launch.ok()?.start(transport, address).ok()
}

/// Returns the production transport. If knet `encrypts`, then machines whose files don't ask for
/// encryption share a fixed key.
fn transport(boot: &Boot, encrypts: bool) -> Option<Network> {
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
    let settings = LinkSettings::new(links, encrypts.then_some(credentials));
    Some(Network::Knet(Box::new(
        KnetTransport::new(settings, own).ok()?,
    )))
}

/// Reports all events in their order, until the node ends.
async fn observe(mut feed: Reader<NodeEvent>, groups: &Groups, engine: &Engine) {
    let is_scripted = |event: &group::Event| {
        let (group::Event::Message { group, .. } | group::Event::Membership { group, .. }) = event;
        groups.lock().expect("no panic").contains(group)
    };
    loop {
        match feed.recv().await {
            Ok(NodeEvent::Node(event)) => engine.report(Report::Event(Box::new(event))),
            Ok(NodeEvent::Group(event)) if is_scripted(&event) => {
                engine.report(Report::Group(event));
            }
            Ok(NodeEvent::Resource(event)) => engine.tell(manager::Output::Event(event)),
            Ok(_) => {}
            Err(RecvError::Closed) => return,
            Err(RecvError::Lagged(count)) => panic!("the history lacks {count} events"),
        }
    }
}

/// The client processes of a host.
struct Client {
    node: NodeHandle,
    /// The connection to the engine.
    engine: Engine,
    /// The groups that any of the processes has joined.
    groups: Groups,
    /// The session of each process in each of its groups.
    sessions: VecMap<(u32, GroupName), GroupSession>,
    /// The sessions that have left. Dropping a session would report that its process has died.
    ended: Vec<GroupSession>,
}

impl Client {
    /// Makes the calls one after the other. A rejected call is dropped: simulated clients don't
    /// retry.
    async fn serve(mut self, mut calls: mpsc::UnboundedReceiver<Call>) {
        while let Some(call) = calls.recv().await {
            match call {
                Call::Request(Request::Ring(input)) => self.pass_to_ring(input).await,
                Call::Request(Request::Resource(manager::Input::Change { id, change })) => {
                    let (node, engine) = (self.node.clone(), self.engine.clone());
                    // The answer takes a while, and later calls don't wait for it.
                    spawn(async move {
                        let result = match node.change(change).await {
                            Ok(version) => Ok(version),
                            Err(RequestError::Change(error)) => Err(error),
                            Err(_) => return,
                        };
                        engine.tell(manager::Output::Changed { id, result });
                    });
                }
                Call::Request(other) => panic!("an event loop has no call for {other:?}"),
                Call::Send(pid, group, message, payload) => {
                    if let Some(session) = self.sessions.get(&(pid, group)) {
                        self.engine.report(Report::Sent(message));
                        // A refused message is treated as lost, which the checkers must notice.
                        let _ = session.send(payload).await;
                    }
                }
                Call::Reconfigure(boot, encrypts) => {
                    if let Some(changed) = transport(&boot, encrypts) {
                        let _ = self
                            .node
                            .reconfigure(boot.config, changed.into_knet())
                            .await;
                    }
                }
            }
        }
    }

    async fn pass_to_ring(&mut self, input: Input) {
        match input {
            Input::JoinGroup { pid, group } => {
                self.groups.lock().expect("no panic").insert(group.clone());
                if let Ok(mut session) = self.node.join_as(pid, group.clone()).await {
                    session.detach();
                    self.sessions.insert((pid, group), session);
                }
            }
            Input::LeaveGroup { pid, group, .. } => {
                if let Some(session) = self.sessions.remove(&(pid, group)) {
                    let _ = session.leave().await;
                    self.ended.push(session);
                }
            }
            Input::Reload => drop(self.node.reload().await),
            Input::Quorum(call) => drop(self.node.quorum_call(call).await),
            Input::ConservativeTimeouts(is_needed) => {
                drop(self.node.set_conservative_timeouts(is_needed).await);
            }
            Input::Leave => {
                // Stopping the resources may take long, and later calls don't wait for it.
                let node = self.node.clone();
                spawn(async move { node.shutdown().await });
            }
            other => panic!("an event loop has no call for {other:?}"),
        }
    }
}
