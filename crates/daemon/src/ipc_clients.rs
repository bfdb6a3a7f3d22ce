//! Keeps track of the clients that are connected through corosync's libraries, such as Pacemaker.
//!
//! It limits their number, so that an unprivileged user can't exhaust the daemon's memory or file
//! descriptors, and provides their statistics.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fs;
use std::rc::Rc;

use ringwright_node::unstable::Cmap;
use ringwright_totem::cmap::Value as CmapValue;

use crate::libqb::Service;
use crate::peer;

/// Maximum number of clients in total. Each takes 3 MiB of shared memory.
const CLIENTS_MAX: usize = 2000;
/// Maximum number of clients of each unprivileged user.
const CLIENTS_PER_USER_MAX: usize = 200;
/// Maximum number of unfinished handshakes for each unprivileged user. Each holds a file descriptor
/// for two seconds.
const HANDSHAKES_PER_USER_MAX: usize = 50;

/// One connection of a client to one of corosync's services.
#[derive(Debug)]
pub(crate) struct IpcClient {
    /// The service to which the client is connected.
    service: Service,
    /// The client's process id.
    pid: i32,
    /// The client's user id.
    uid: u32,
    /// The name of the client's process.
    name: String,
    /// The number of requests received from the client.
    pub(crate) requests: Cell<u64>,
    /// The number of responses sent to the client.
    pub(crate) responses: Cell<u64>,
}

impl IpcClient {
    /// Returns true for Pacemaker's main process.
    pub(crate) fn is_pacemaker(&self) -> bool {
        self.name == "pacemakerd"
    }
}

/// All clients that are connected, or are in their handshake.
#[derive(Debug, Default)]
pub(crate) struct IpcClients {
    /// The connected clients, by the number of their connection.
    connected: RefCell<BTreeMap<u64, Rc<IpcClient>>>,
    /// Number of connections since the start.
    count: Cell<u64>,
    /// The number of unfinished handshakes, by user id.
    handshakes: RefCell<BTreeMap<u32, usize>>,
}

/// A guard that counts as an unfinished handshake until it is dropped.
#[derive(Debug)]
pub(crate) struct PendingHandshake {
    /// The registry in which the handshake is counted.
    ipc_clients: Rc<IpcClients>,
    /// The user who is connecting.
    uid: u32,
}

impl Drop for PendingHandshake {
    fn drop(&mut self) {
        let mut handshakes = self.ipc_clients.handshakes.borrow_mut();
        let count = handshakes.get(&self.uid).map_or(0, |count| count - 1);
        if count == 0 {
            handshakes.remove(&self.uid);
        } else {
            handshakes.insert(self.uid, count);
        }
    }
}

/// A guard that keeps a client registered until it is dropped.
#[derive(Debug)]
pub(crate) struct ClientGuard {
    /// The registry that contains the client.
    ipc_clients: Rc<IpcClients>,
    /// The number of the connection, which is its key in the registry.
    number: u64,
    /// The registered client.
    pub(crate) client: Rc<IpcClient>,
}

impl Drop for ClientGuard {
    fn drop(&mut self) {
        self.ipc_clients.connected.borrow_mut().remove(&self.number);
    }
}

impl IpcClients {
    /// Starts a handshake; `None` if its user has too many.
    pub(crate) fn begin_handshake(self: &Rc<Self>, uid: u32) -> Option<PendingHandshake> {
        let mut handshakes = self.handshakes.borrow_mut();
        let count = handshakes.entry(uid).or_default();
        let is_below_limit = peer::is_trusted(uid) || *count < HANDSHAKES_PER_USER_MAX;
        is_below_limit.then(|| {
            *count += 1;
            let ipc_clients = Rc::clone(self);
            PendingHandshake { ipc_clients, uid }
        })
    }

    /// Registers a client. Returns `None` if there are too many.
    pub(crate) fn connect(
        self: &Rc<Self>,
        service: Service,
        pid: i32,
        uid: u32,
    ) -> Option<ClientGuard> {
        let mut connected = self.connected.borrow_mut();
        let of_user = connected.values().filter(|client| client.uid == uid);
        let is_trusted = peer::is_trusted(uid);
        if connected.len() >= CLIENTS_MAX
            || (!is_trusted && of_user.count() >= CLIENTS_PER_USER_MAX)
        {
            return None;
        }
        let name = fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
        let client = Rc::new(IpcClient {
            service,
            pid,
            uid,
            name: name.trim_end().to_owned(),
            requests: Cell::new(0),
            responses: Cell::new(0),
        });
        let number = self.count.get() + 1;
        self.count.set(number);
        connected.insert(number, Rc::clone(&client));
        let ipc_clients = Rc::clone(self);
        Some(ClientGuard {
            ipc_clients,
            number,
            client,
        })
    }

    /// Returns the keys below `stats.ipcs`, with corosync's names. Other counters of libqb are
    /// omitted.
    pub(crate) fn stats(&self) -> Cmap {
        let connected = self.connected.borrow();
        let active = connected.len() as u64;
        let mut keys = Cmap::from([
            ("stats.ipcs.global.active".into(), CmapValue::U64(active)),
            (
                "stats.ipcs.global.closed".into(),
                CmapValue::U64(self.count.get() - active),
            ),
        ]);
        for (number, client) in &*connected {
            let (service, pid) = (client.service.id(), client.pid);
            let prefix = format!("stats.ipcs.service{service}.{pid}.{number:#x}");
            let values = [
                ("procname", CmapValue::Str(client.name.clone())),
                ("requests", CmapValue::U64(client.requests.get())),
                ("responses", CmapValue::U64(client.responses.get())),
            ];
            keys.extend(values.map(|(key, value)| (format!("{prefix}.{key}"), value)));
        }
        keys
    }
}
