//! The server of the control socket, through which the `ringwright` command queries and changes the
//! node.
//!
//! The protocol is defined in `ringwright-daemon`. Each connection gets its own task, which reads
//! one request and answers it. This module also defines [`Daemon`], the state that all tasks share.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;
use std::time::Duration;

use ringwright_node::unstable::manager::{self, ChangeError, Manager};
use ringwright_runtime::control::{Client, error};
use ringwright_runtime::{NodeHandle, RequestError};
use ringwright_totem::{GroupName, QuorumCall, Rejected};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::{Notify, oneshot};
use tokio::task;
use tokio::time::{sleep, timeout};
use tracing::{debug, info, warn};

use crate::answers::{resources, ring, stats};
use crate::attributes::{Attributes, SetRequest};
use crate::conf::POLL_INTERVAL;
use crate::control::report::{CmapEntry, Dropped, Status};
use crate::control::resources::{Change, DescribedEvent, ResourceEvent, Resources};
use crate::control::{Answer, CLIENTS_MAX, REQUEST_MAX, Request, STREAMING_CLIENTS_MAX};
use crate::ipc_clients::IpcClients;
use crate::map::Map;
use crate::reload_results::{MemberResults, ReloadOutcome, cluster_wide_keys};
use crate::{ConfigFile, crypto_keys, groups, log, peer};

/// How long a client may take to send its request.
const TIME_LIMIT: Duration = Duration::from_secs(10);
/// The time limit for a client that will be refused, because there are too many clients or the
/// daemon isn't ready.
const TIME_LIMIT_WHEN_FULL: Duration = Duration::from_secs(1);

/// Time that a reload waits for a ring that is forming, beyond the token and consensus timeouts.
const RING_WAIT: Duration = Duration::from_secs(2);

/// Maximum number of clients waiting to be refused; any others are disconnected without an answer.
const REFUSED_MAX: usize = 20;

/// The state that the daemon's tasks share: the running node, its configuration file, and its
/// clients.
#[derive(Debug)]
pub(crate) struct Daemon {
    /// The handle of the running node.
    pub(crate) handle: NodeHandle,
    /// The corosync.conf in use.
    pub(crate) file: ConfigFile,
    /// The configuration map.
    pub(crate) map: RefCell<Map>,
    /// The statistics, as they were last computed.
    pub(crate) stats: RefCell<Map>,
    /// The node attributes that are waiting for their dampening delay.
    attributes: Attributes,
    /// The clients that are connected through corosync's libraries.
    pub(crate) ipc_clients: Rc<IpcClients>,
    /// Clients waiting for the node to reload its file.
    reloads: RefCell<Vec<oneshot::Sender<ReloadOutcome>>>,
    /// Counts the clients with a long-lived connection. Each holds a clone, so the reference count
    /// is their number plus one.
    streaming_clients: Rc<()>,
    /// Notified when the resources have stopped ahead of the daemon's own stop.
    pub(crate) resources_stopped: Notify,
}

/// Refuses every client with the reason `why` while the daemon has no node. Never returns.
///
/// A request to reload is first parked in `reloading`, long enough for the daemon to read its file
/// again. If the daemon can then start a node, the caller drops this future and answers the
/// request.
pub(crate) async fn refuse_all(
    listener: &UnixListener,
    why: &str,
    reloading: &mut Option<Client>,
) -> ! {
    loop {
        if let Ok((stream, _)) = listener.accept().await {
            let mut client = Client::new(stream);
            // Read the request before answering, or the answer is lost. The time limit stops silent
            // clients from blocking the others.
            let request = timeout(TIME_LIMIT_WHEN_FULL, client.line::<Request>(REQUEST_MAX)).await;
            if let Ok(Ok(Some(Ok(Request::Reload)))) = request {
                *reloading = Some(client);
                sleep(POLL_INTERVAL * 3 / 2).await;
                client = reloading.take().expect("it was just stored");
            }
            let _ = timeout(TIME_LIMIT_WHEN_FULL, client.answer(&error::<()>(why))).await;
        } else {
            sleep(Duration::from_secs(1)).await;
        }
    }
}

/// Tells a client of [`refuse_all`] that the file was reloaded.
pub(crate) async fn confirm_reload(mut client: Client) {
    let _ = timeout(TIME_LIMIT_WHEN_FULL, client.answer(&reloaded(Ok(None)))).await;
}

/// Serves clients forever, at most [`CLIENTS_MAX`] at the same time. Must run in a
/// [`task::LocalSet`].
pub(crate) async fn serve(listener: Rc<UnixListener>, daemon: Rc<Daemon>) -> ! {
    // Each client's task holds a clone, so the reference count tells how many clients there are.
    let connections = Rc::new(());
    let mut is_warned = false;
    loop {
        match listener.accept().await {
            Ok((stream, _)) => {
                let clients = Rc::strong_count(&connections);
                let full = clients > CLIENTS_MAX;
                if full && !std::mem::replace(&mut is_warned, full) {
                    warn!("the control socket has {CLIENTS_MAX} clients: refusing more");
                }
                is_warned &= full;
                if clients > CLIENTS_MAX + REFUSED_MAX {
                    continue;
                }
                let (daemon, counted) = (Rc::clone(&daemon), Rc::clone(&connections));
                task::spawn_local(async move {
                    if let Err(error) = serve_client(stream, &daemon, full).await {
                        debug!("a client of the control socket: {error}");
                    }
                    drop(counted);
                });
            }
            Err(error) => {
                // Probably out of file descriptors: wait for clients to disconnect.
                if !std::mem::replace(&mut is_warned, true) {
                    warn!("the control socket: {error}");
                }
                sleep(Duration::from_secs(1)).await;
            }
        }
    }
}

/// Serves a client, or refuses it if there are too many.
async fn serve_client(stream: UnixStream, daemon: &Daemon, full: bool) -> io::Result<()> {
    let uid = stream.peer_cred()?.uid();
    let mut client = Client::new(stream);
    // Read the request even from clients without access: closing a connection with unread bytes
    // loses the answer.
    let time_limit = if full {
        TIME_LIMIT_WHEN_FULL
    } else {
        TIME_LIMIT
    };
    let Ok(request) = timeout(time_limit, client.line::<Request>(REQUEST_MAX)).await else {
        return client.answer(&error::<()>("no request was received")).await;
    };
    let Some(request) = request? else {
        return Ok(());
    };
    if full {
        let why = format!("{CLIENTS_MAX} clients are already connected: try again later");
        return client.answer(&error::<()>(why)).await;
    }
    if !peer::is_trusted(uid) {
        warn!("user {uid} may not use the control socket: only root and the daemon's own user");
        let refused = "only root and the daemon's own user may use the control socket";
        return client.answer(&error::<()>(refused)).await;
    }
    match request {
        Ok(request) if request.is_streaming() => {
            let _counted = Rc::clone(&daemon.streaming_clients);
            if Rc::strong_count(&daemon.streaming_clients) > STREAMING_CLIENTS_MAX + 1 {
                let why = format!("{STREAMING_CLIENTS_MAX} clients are already following events");
                return client.answer(&error::<()>(why)).await;
            }
            daemon.serve(request, client).await
        }
        Ok(request) => daemon.serve(request, client).await,
        Err(malformed) => client.answer(&error::<()>(malformed)).await,
    }
}

impl Daemon {
    pub(crate) fn new(handle: NodeHandle, file: ConfigFile) -> Self {
        Self {
            handle,
            file,
            map: RefCell::default(),
            stats: RefCell::default(),
            attributes: Attributes::default(),
            ipc_clients: Rc::default(),
            reloads: RefCell::default(),
            streaming_clients: Rc::default(),
            resources_stopped: Notify::new(),
        }
    }

    /// Makes all members reload their files, and returns their combined results. Nothing happens if
    /// this node can't use its own file.
    ///
    /// A node that is in no ring reloads only its own file, because an error in that file may be
    /// what keeps it out.
    pub(crate) async fn reload(&self) -> ReloadOutcome {
        self.file.check(&self.handle).await?;
        if !self.has_ring_soon().await {
            self.file.apply(&self.handle, false).await?;
            return Err(
                "only this node has reloaded its file: it isn't in a ring with other nodes".into(),
            );
        }
        let differing = crypto_keys::members_with_other_key(&self.handle, &self.file).await;
        if !differing.is_empty() {
            return Err(format!(
                "{}: the key, cipher or hash in its files differs from this node's: it would be cut off. Nothing was changed; copy \
                 the key file and corosync.conf first",
                differing.join(" ")
            ));
        }
        let refused = |refused: RequestError| refused.to_string();
        let results = MemberResults::listen(&self.handle).await.map_err(refused)?;
        let (sender, reloaded) = oneshot::channel();
        self.reloads.borrow_mut().push(sender);
        self.handle.reload().await.map_err(refused)?;
        let more = reloaded.await.map_err(|_| "the node is leaving")??;
        let common = cluster_wide_keys(self.file.keys());
        results.join(&self.handle, more, &common).await
    }

    /// Returns true once the node is in a ring; false if it hasn't started, or no ring forms in
    /// time.
    async fn has_ring_soon(&self) -> bool {
        let in_ring = |node: &ringwright_node::unstable::Stack| node.engine().is_synchronised();
        let outage = self
            .handle
            .query(|node| node.config().timing().patient().outage());
        let Ok(outage) = outage.await else {
            return false;
        };
        let formed = timeout(outage + RING_WAIT, self.handle.until(in_ring));
        matches!(formed.await, Ok(Ok(())))
    }

    /// Updates the configuration map with changes of the file and the node.
    pub(crate) async fn refresh_map(&self) {
        let runtime = self
            .handle
            .query(ringwright_node::unstable::Stack::cmap)
            .await;
        let mut keys = runtime.unwrap_or_default();
        keys.extend(self.file.keys());
        self.map.borrow_mut().refresh(keys);
    }

    /// Computes the statistics.
    pub(crate) async fn refresh_stats(&self) {
        let runtime = self
            .handle
            .query(ringwright_node::unstable::Stack::cmap_stats)
            .await;
        let mut keys = runtime.unwrap_or_default();
        let measured = self.handle.statistics().await.unwrap_or_default();
        stats::add(&mut keys, self.handle.me(), &measured);
        keys.extend(self.ipc_clients.stats());
        self.stats.borrow_mut().refresh(keys);
    }

    /// Returns true if ringwright's own manager has resources.
    pub(crate) async fn has_resources(&self) -> bool {
        let has_resources = self.handle.query(resources::has_resources);
        has_resources.await.unwrap_or(false)
    }

    /// Checks whether a client may join a process group. Pacemaker's groups are refused while
    /// ringwright has resources, because two resource managers would fight over them.
    pub(crate) async fn may_join(&self, group: &GroupName) -> Result<(), &'static str> {
        if resources::is_pacemakers(group) && self.has_resources().await {
            return Err(
                "ringwright runs resources here; delete them with `ringwright resource delete` to let Pacemaker do it",
            );
        }
        Ok(())
    }

    /// Answers the waiting clients after the node has reloaded its file together with all members.
    pub(crate) fn answer_reload(&self, reloaded: &ReloadOutcome) {
        for client in self.reloads.borrow_mut().drain(..) {
            // The client may have disconnected.
            let _ = client.send(reloaded.clone());
        }
    }

    async fn serve(&self, request: Request, mut client: Client) -> io::Result<()> {
        match request {
            Request::Status { wait_members } => {
                tokio::select! {
                    answer = self.status(wait_members) => client.answer(&answer).await,
                    () = client.hung_up(), if wait_members.is_some() => Ok(()),
                }
            }
            Request::Quorum => {
                let quorum = self.handle.query(ring::quorum).await;
                client.answer(&answered(quorum)).await
            }
            Request::Links => {
                let states = self.handle.links().await;
                let links = states.map(|states| self.file.links(&states));
                client.answer(&answered(links)).await
            }
            Request::Cmap { stats, prefixes } => {
                client.answer(&self.cmap(stats, &prefixes).await).await
            }
            Request::SetExpected { votes } => {
                client
                    .answer(&self.quorum_call(QuorumCall::SetExpected(votes)).await)
                    .await
            }
            Request::SetVotes { node, votes } => {
                let call = QuorumCall::SetVotes(node.into(), votes);
                client.answer(&self.quorum_call(call).await).await
            }
            Request::CancelWaitForAll => {
                client
                    .answer(&self.quorum_call(QuorumCall::CancelWaitForAll).await)
                    .await
            }
            Request::Reload => client.answer(&reloaded(self.reload().await)).await,
            Request::Resources { wait_members } => {
                tokio::select! {
                    answer = self.resources(wait_members) => client.answer(&answer).await,
                    () = client.hung_up(), if wait_members.is_some() => Ok(()),
                }
            }
            Request::Cib => {
                let cib = self
                    .query_manager(|_, manager| resources::cib(manager))
                    .await;
                client.answer(&cib).await
            }
            Request::Nodes => {
                let mut nodes = self.query_manager(resources::all_nodes).await;
                if let Answer::Ok(nodes) = &mut nodes {
                    self.attributes.add_to(&mut nodes.nodes);
                }
                client.answer(&nodes).await
            }
            Request::PlacedCib => {
                let cib = self.query_manager(|_, manager| resources::placed_cib(manager));
                client.answer(&cib.await).await
            }
            Request::Change(change) => client.answer(&self.change(change).await).await,
            Request::StopResources => client.answer(&self.stop_resources().await).await,
            Request::ResourceEvents => self.stream_resource_events(client).await,
            Request::Watch { group } => groups::watch(&self.handle, &group, client).await,
            Request::Send { group } => groups::send(&self.handle, &group, client).await,
        }
    }

    /// Stops this node's resources as if it were leaving, but stays in the ring.
    async fn stop_resources(&self) -> Answer<()> {
        info!("stopping this node's resources, as the daemon is about to be stopped");
        let stopped = self.handle.stop_resources().await;
        if stopped.is_ok() {
            self.resources_stopped.notify_one();
        }
        answered(stopped)
    }

    /// Changes resources, unless Pacemaker manages them.
    async fn change(&self, change: Change) -> Answer<String> {
        let defers = self.handle.query(resources::defers_to_pacemaker).await;
        if defers.unwrap_or(false) {
            return error("Pacemaker runs in this cluster: change its resources with pcs or crm");
        }
        if let Change::Attribute {
            node,
            name,
            value,
            private,
            delay_ms,
        } = change
        {
            let setting = SetRequest {
                node,
                name,
                value: value.unwrap_or_default(),
                is_private: private,
                delay: delay_ms.map(Duration::from_millis),
            };
            let set = self.attributes.set(&self.handle, setting).await;
            return answered(set.map(|()| String::new()));
        }
        let changed = self.handle.change(resources::change(change)).await;
        answered(changed.map(|version| version.to_string()))
    }

    async fn status(&self, wait_members: Option<usize>) -> Answer<Status> {
        if let Some(wanted) = wait_members {
            let holds = move |node: &ringwright_node::unstable::Stack| {
                node.engine().is_synchronised() && node.engine().ring().members().len() == wanted
            };
            if let Err(refused) = self.handle.until(holds).await {
                return error(refused);
            }
        }
        let counters = match self.handle.counters().await {
            Ok(counters) => counters,
            Err(refused) => return error(refused),
        };
        let mut status = Status {
            dropped: Dropped {
                rejected: counters.rejected,
                too_long: counters.too_long,
                unsent: counters.unsent,
                log_lines: log::dropped(),
                ..Dropped::default()
            },
            ..self.file.initial_status()
        };
        let asked = self.handle.query(|node| {
            let engine = node.engine();
            let ring = engine.ring();
            status.phase = ring.phase().to_string();
            status.ring = Some(node.ring_id().to_string());
            status.quorate = node.is_quorate();
            status.synchronised = engine.is_synchronised();
            status.detection = Some(ring::detection(node));
            status.members = ring::members(node);
            status.dropped.malformed = ring.stats().malformed;
            status.dropped.unlisted = ring.stats().unlisted;
            status.dropped.implausible = ring.stats().implausible;
            status.dropped.undeliverable = engine.undeliverable();
            status
        });
        match asked.await {
            Err(RequestError::NotStarted) => Answer::Ok(self.file.initial_status()),
            other => answered(other),
        }
    }

    async fn resources(&self, wait_members: Option<usize>) -> Answer<Resources> {
        if let Some(wanted) = wait_members {
            let holds = move |node: &ringwright_node::unstable::Stack| {
                node.manager().is_none_or(|manager| {
                    let idle = manager.is_settled() && manager.is_idle();
                    idle && (wanted == 0 || manager.members().len() == wanted)
                })
            };
            if let Err(refused) = self.handle.until(holds).await {
                return error(refused);
            }
        }
        let now = self.handle.now();
        let links = self.handle.links().await.unwrap_or_default();
        let links = self.file.links(&links);
        self.query_manager(move |node, manager| resources::resources(node, manager, now, &links))
            .await
    }

    /// Queries the resource manager.
    async fn query_manager<T: Send + 'static>(
        &self,
        ask: impl FnOnce(&ringwright_node::unstable::Stack, &Manager) -> T + Send + 'static,
    ) -> Answer<T> {
        let asked = self
            .handle
            .query(|node| node.manager().map(|manager| ask(node, manager)));
        match asked.await {
            Ok(Some(answer)) => Answer::Ok(answer),
            Ok(None) => error(ChangeError::NoManager),
            Err(refused) => error(refused),
        }
    }

    /// Reports resource events until the client hangs up.
    async fn stream_resource_events(&self, mut client: Client) -> io::Result<()> {
        let mut events = self.handle.resource_events();
        let mut names = BTreeMap::new();
        loop {
            let event = tokio::select! {
                event = events.recv() => event,
                () = client.hung_up() => return Ok(()),
            };
            let event = match event {
                Ok(event) => {
                    // The nodelist may have changed if the members have.
                    if names.is_empty() || matches!(event, manager::Event::Settled { .. }) {
                        names = self.handle.query(resources::names).await.unwrap_or(names);
                    }
                    resources::event_for_clients(event, &names)
                }
                Err(RecvError::Lagged(count)) => DescribedEvent {
                    event: ResourceEvent::Missed { count },
                    text: format!("missed {count} events: the client read too slowly"),
                },
                Err(RecvError::Closed) => {
                    return client.answer(&error::<()>("the node has stopped")).await;
                }
            };
            client.answer(&Answer::Ok(event)).await?;
        }
    }

    async fn cmap(&self, stats: bool, prefixes: &[String]) -> Answer<Vec<CmapEntry>> {
        let map = if stats {
            self.refresh_stats().await;
            &self.stats
        } else {
            self.refresh_map().await;
            &self.map
        };
        let keys = map.borrow().values().clone();
        let is_selected =
            |path: &str| prefixes.is_empty() || prefixes.iter().any(|p| path.starts_with(p));
        let keys = keys.into_iter().filter(|(path, _)| is_selected(path));
        let keys = keys.map(|(path, value)| CmapEntry {
            path,
            kind: value.type_name().into(),
            value: value.to_string(),
        });
        Answer::Ok(keys.collect())
    }

    async fn quorum_call(&self, call: QuorumCall) -> Answer<()> {
        answered(self.handle.quorum_call(call).await)
    }
}

fn reloaded(result: ReloadOutcome) -> Answer<Option<String>> {
    match result {
        Ok(more) => Answer::Ok(more),
        Err(why) => Answer::Error(why),
    }
}

fn answered<T>(result: Result<T, RequestError>) -> Answer<T> {
    match result {
        Ok(value) => Answer::Ok(value),
        Err(RequestError::Rejected(Rejected::Quorum(call))) => error(call.name()),
        Err(refused) => error(refused),
    }
}
