//! Listens on the sockets of corosync's services, checks each client's permissions, and runs a task
//! for each connection. The task passes the client's requests to a session of the service.

use std::io;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use ringwright_totem::cmap::Value as CmapValue;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tracing::{debug, info, warn};

use super::hub::Hub;
use super::outbox::Outbox;
use super::{cfg, cmap, cpg, dispatch, quorum, votequorum};
use crate::ipc_clients::IpcClient;
use crate::libqb::{
    Handshake, IpcTransport, Listener, Message, Refusal, Requests, SUPPORTED, Service,
};
use crate::peer;
use crate::server::Daemon;

/// How often the statistics are refreshed while a client tracks them.
const STATS_PERIOD: Duration = Duration::from_millis(1500);

/// Serves clients while the node runs. Returns early if the sockets can't be opened. `stop` is
/// notified when a client requests a shutdown.
pub(crate) async fn serve(daemon: Rc<Daemon>, stop: Rc<Notify>) {
    if !SUPPORTED {
        info!("corosync's tools and Pacemaker can't connect: they need a 64-bit machine");
        return;
    }
    crate::libqb::remove_stale_files();
    let hub = Rc::new(Hub::new(daemon, stop));
    let mut tasks = JoinSet::new();
    for service in hub.services() {
        match Listener::bind(service) {
            Ok(listener) => tasks.spawn_local(accept(Rc::clone(&hub), listener)),
            Err(error) => {
                warn!(
                    "corosync's tools and Pacemaker can't connect to this node: socket {}: {error}; is corosync running here?",
                    service.name()
                );
                return;
            }
        };
    }
    tasks.spawn_local(Rc::clone(&hub).refresh_tracked_stats());
    let subscribers = hub.subscribers.watch(&hub.daemon.handle);
    tokio::join!(dispatch::dispatch_events(&hub), subscribers);
}

impl Hub {
    /// Returns the services of this node.
    fn services(&self) -> impl Iterator<Item = Service> + use<> {
        let has_votes = self.has_votes;
        let all = Service::ALL.into_iter();
        all.filter(move |service| has_votes || *service != Service::Votequorum)
    }

    fn transport(&self) -> IpcTransport {
        match self.daemon.file.keys().get("system.qb_ipc_type") {
            Some(CmapValue::Str(kind)) if kind == "socket" => IpcTransport::Socket,
            _ => IpcTransport::SharedMemory,
        }
    }

    /// Completes the handshake with a client, and serves it until it disconnects. A client without
    /// permission is refused.
    async fn receive(self: Rc<Self>, service: Service, handshake: Handshake) {
        let (name, pid, uid) = (service.name(), handshake.pid(), handshake.uid());
        let Some(pending) = self.daemon.ipc_clients.begin_handshake(uid) else {
            debug!("{name}: process {pid} is dropped: its user has too many unfinished handshakes");
            return;
        };
        if let Err(error) = handshake.receive_hello().await {
            debug!("{name}: the handshake of process {pid} failed: {error}");
            return;
        }
        drop(pending);
        let Some(connected) = self.daemon.ipc_clients.connect(service, pid, uid) else {
            warn!("{name}: process {pid} is refused: too many clients are connected");
            return handshake.refuse(Refusal::Exhausted);
        };
        if !self.is_ready.get() {
            return handshake.refuse(Refusal::NotReady);
        }
        if !self.may_connect(uid, handshake.gid()).await {
            warn!(
                "{name}: process {pid} of user {uid} is refused: see `uidgid` in corosync.conf(5)"
            );
            return handshake.refuse(Refusal::NoAccess);
        }
        match handshake.accept(self.transport()) {
            Ok((requests, events)) => {
                let outbox = Rc::new(Outbox::new(events));
                let session = Session::new(&self, service, &outbox, &connected.client);
                let ended = tokio::select! {
                    Err(ended) = answer(&self, session, requests, &outbox, &connected.client) => ended,
                    Err(ended) = outbox.run() => ended,
                };
                if ended.kind() == io::ErrorKind::QuotaExceeded {
                    warn!("{name}: process {pid} is disconnected: {ended}");
                } else {
                    debug!("{name}: process {pid}: {ended}");
                }
            }
            Err(error) => warn!("{name}: process {pid} can't be served: {error}"),
        }
    }

    /// Refreshes the statistics periodically while a client tracks them.
    async fn refresh_tracked_stats(self: Rc<Self>) {
        loop {
            self.stats_tracked.notified().await;
            while self.daemon.stats.borrow().is_tracked() {
                sleep(STATS_PERIOD).await;
                self.daemon.refresh_stats().await;
            }
        }
    }

    /// Returns true if this user may connect: root, the daemon's own, or one listed in `uidgid`.
    async fn may_connect(&self, uid: u32, gid: u32) -> bool {
        if peer::is_trusted(uid) || gid == 0 {
            return true;
        }
        self.daemon.refresh_map().await;
        let map = self.daemon.map.borrow();
        let keys = [
            format!("uidgid.uid.{uid}"),
            format!("uidgid.config.uid.{uid}"),
            format!("uidgid.gid.{gid}"),
            format!("uidgid.config.gid.{gid}"),
        ];
        let mut keys = keys.iter();
        keys.any(|key| map.values().get(key) == Some(&CmapValue::U8(1)))
    }
}

async fn accept(hub: Rc<Hub>, listener: Listener) {
    let mut ipc_clients = JoinSet::new();
    loop {
        tokio::select! {
            handshake = listener.accept() => match handshake {
                Ok(handshake) => {
                    ipc_clients.spawn_local(Rc::clone(&hub).receive(listener.service(), handshake));
                }
                Err(error) => {
                    // The daemon is probably out of file descriptors, so wait for clients to
                    // disconnect.
                    warn!("socket {}: {error}", listener.service().name());
                    sleep(Duration::from_secs(1)).await;
                }
            },
            Some(_) = ipc_clients.join_next() => {}
        }
    }
}

/// Answers requests in order until the client disconnects.
async fn answer(
    hub: &Hub,
    mut session: Session,
    mut requests: Requests,
    outbox: &Outbox,
    client: &IpcClient,
) -> io::Result<std::convert::Infallible> {
    let mut batch = Vec::new();
    loop {
        requests.recv(&mut batch).await?;
        // Clients don't signal that they have read events, but one that sends a request may just
        // have done so.
        outbox.flush()?;
        for request in batch.drain(..) {
            client.requests.update(|count| count + 1);
            // As in corosync, requests wait for a new ring, whose quorum may differ. The
            // synchronisation itself may wait for a quorum device.
            if !matches!(session, Session::Votequorum(_)) {
                hub.synchronised().await;
            }
            if let Some(response) = session.answer(&request).await {
                // Clients expect the events that a request causes before its response.
                outbox.flush()?;
                requests.respond(&response)?;
                client.responses.update(|count| count + 1);
            }
        }
    }
}

/// A client's session with one of the services.
enum Session {
    /// The configuration map.
    Cmap(cmap::Session),
    /// Links, reload and shutdown.
    Cfg(cfg::Session),
    /// Process groups.
    Cpg(Box<cpg::Session>),
    /// The quorum state.
    Quorum(quorum::Session),
    /// Votes and the quorum device.
    Votequorum(votequorum::Session),
}

impl Session {
    fn new(hub: &Rc<Hub>, service: Service, outbox: &Rc<Outbox>, client: &IpcClient) -> Self {
        let (hub, outbox) = (Rc::clone(hub), Rc::clone(outbox));
        match service {
            Service::Cmap => Self::Cmap(cmap::Session::new(hub, outbox)),
            Service::Cfg => Self::Cfg(cfg::Session::new(hub, outbox, client.is_pacemaker())),
            Service::Cpg => Self::Cpg(Box::new(cpg::Session::new(hub, outbox))),
            Service::Quorum => Self::Quorum(quorum::Session::new(hub, outbox)),
            Service::Votequorum => Self::Votequorum(votequorum::Session::new(hub, outbox)),
        }
    }

    /// Returns the response, if the request has one.
    async fn answer(&mut self, request: &Bytes) -> Option<Message> {
        let answer = match self {
            Self::Cmap(session) => session.answer(request).await.map(Some),
            Self::Cfg(session) => session.answer(request).await.map(Some),
            Self::Cpg(session) => session.answer(request).await,
            Self::Quorum(session) => session.answer(request).await.map(Some),
            Self::Votequorum(session) => session.answer(request).await.map(Some),
        };
        answer.unwrap_or_else(|malformed| {
            debug!("malformed request: {malformed}");
            Some(Message::invalid())
        })
    }
}
