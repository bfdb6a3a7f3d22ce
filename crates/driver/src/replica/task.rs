//! The task that connects a replica with its group, its disk and its callers.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ringwright_node::{Event, GroupName, group};
use ringwright_replica::{Config, Log, Output, Record};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, sleep_until};
use tracing::{error, info, warn};

use super::disk::Disk;
use super::parts::{Incoming, Outgoing};
use super::{ApplyError, OpenError, Replication, State};
use crate::clock::Clock;
use crate::{GroupSession, Node, NodeEvent, Reader, Refused, host};

/// Process id of replicas, which limits a node to one replica of each name.
const PID: u32 = 0x7270;
/// Time between attempts to store after an error.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Identifies a caller's command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Ticket(u64);

impl Ticket {
    pub(super) fn new() -> Self {
        static TICKETS: AtomicU64 = AtomicU64::new(0);
        Self(TICKETS.fetch_add(1, Ordering::Relaxed))
    }
}

pub(super) type Query<S> = Box<dyn FnOnce(&S) + Send>;

/// A caller's request.
pub(super) enum ReplicaRequest<S> {
    Apply {
        ticket: Ticket,
        command: Vec<u8>,
        reply: oneshot::Sender<Vec<u8>>,
    },
    Withdraw {
        ticket: Ticket,
        withdrawn: oneshot::Sender<ApplyError>,
    },
    Query {
        query: Query<S>,
        /// Wait for every command acknowledged before.
        linearizable: bool,
    },
    /// Adds or removes a replica.
    ChangeReplica {
        node: u32,
        is_replica: bool,
        done: oneshot::Sender<()>,
    },
}

/// Encodes a value; `None` unless it can also be decoded, which some of serde's attributes prevent.
pub(super) fn encode<T: Serialize + DeserializeOwned>(value: &T) -> Option<Vec<u8>> {
    let bytes = postcard::to_allocvec(value).ok()?;
    matches!(postcard::take_from_bytes::<T>(&bytes), Ok((_, []))).then_some(bytes)
}

/// Adapts a program's state to encoded commands.
struct Typed<S> {
    state: S,
    /// True once a command or a state could not be decoded. Nothing may be stored after that.
    is_unreadable: bool,
}

impl<S: State> ringwright_replica::State for Typed<S> {
    fn apply(&mut self, command: &[u8]) -> Vec<u8> {
        let Ok(command) = postcard::from_bytes(command) else {
            self.is_unreadable = true;
            return Vec::new();
        };
        let reply = postcard::to_allocvec(&self.state.apply(command));
        reply.unwrap_or_default()
    }

    fn save(&self) -> Option<Vec<u8>> {
        let saved = encode(&self.state);
        if saved.is_none() {
            error!("a replica's state can't be encoded and decoded again: its log isn't compacted");
        }
        saved
    }

    fn load(&mut self, saved: &[u8]) -> bool {
        let read = postcard::from_bytes(saved).map(|state| self.state = state);
        self.is_unreadable |= read.is_err();
        read.is_ok()
    }
}

struct Task<S: State> {
    node: Node,
    group: GroupName,
    session: GroupSession,
    feed: Reader<NodeEvent>,
    replica: ringwright_replica::Replica<Typed<S>>,
    outgoing: Outgoing,
    incoming: Incoming,
    members: BTreeSet<u32>,
    clock: Clock,
    in_memory: bool,
    disk: Option<Disk>,
    /// After a failed write: when to retry.
    retry_at: Option<Instant>,
    /// Records to be written, and the number of the last one.
    records: Vec<Record>,
    last: u64,
    writing: Option<JoinHandle<io::Result<Written>>>,
    /// The callers by the numbers of their commands.
    callers: BTreeMap<u64, (Ticket, oneshot::Sender<Vec<u8>>)>,
    /// Pending reads by number, and the last number.
    reads: BTreeMap<u64, Query<S>>,
    last_read: u64,
    replica_changes: Vec<(u32, bool, oneshot::Sender<()>)>,
    /// True if a warning was logged because another node is configured with other replicas.
    disagrees: bool,
    changes: watch::Sender<u64>,
}

/// The disk, and the number of the last stored record, or the records that could not be stored.
type Written = (Disk, Result<u64, (io::Error, Vec<Record>)>);

/// Joins the replica's group and starts its task.
pub(super) async fn start<S: State>(
    settings: Replication<S>,
    requests: mpsc::UnboundedReceiver<ReplicaRequest<S>>,
    changes: watch::Sender<u64>,
) -> Result<(), OpenError> {
    let Replication {
        node, name, state, ..
    } = settings;
    let group = GroupName::try_from(&*format!("ringwright.replica.{name}"));
    let group = group.map_err(|_| OpenError::Refused(Refused::GroupName))?;
    encode(&state).ok_or(OpenError::Unencodable)?;
    let (disk, log) = match settings.directory {
        Some(directory) => {
            let path = directory.clone();
            let opened = host::on_disk(move || Disk::open(&directory, &name))
                .await
                .flatten();
            let (disk, log) = opened.map_err(|error| OpenError::Store(path, error))?;
            (Some(disk), log)
        }
        None => (None, Log::default()),
    };
    // Subscribe before joining, to miss no event.
    let feed = node.feed();
    let joined = node.join_as(PID, group.clone()).await;
    let session = joined.map_err(OpenError::Refused)?;
    let replicas = if let Some(among) = settings.among {
        among
    } else {
        let listed = node.query(|node| {
            let nodes = node.config().nodes().iter();
            nodes.map(|entry| entry.id.0).collect()
        });
        listed.await.map_err(OpenError::Refused)?
    };
    let config = Config::new(node.me().0, replicas, host::unique());
    let clock = Clock::start();
    let typed = Typed {
        state,
        is_unreadable: false,
    };
    let replica = ringwright_replica::Replica::new(config, log, typed, Duration::ZERO);
    let replica = replica.map_err(OpenError::State)?;
    let mut task = Task {
        outgoing: Outgoing::new(session.sender().clone()),
        incoming: Incoming::default(),
        node,
        group,
        session,
        feed,
        replica,
        members: BTreeSet::new(),
        clock,
        in_memory: disk.is_none(),
        disk,
        retry_at: None,
        records: Vec::new(),
        last: 0,
        writing: None,
        callers: BTreeMap::new(),
        reads: BTreeMap::new(),
        last_read: 0,
        replica_changes: Vec::new(),
        disagrees: false,
        changes,
    };
    // Events arrive through the feed.
    task.session.detach();
    tokio::spawn(host::in_process(task.run(requests)));
    Ok(())
}

impl<S: State> Task<S> {
    async fn run(mut self, mut requests: mpsc::UnboundedReceiver<ReplicaRequest<S>>) {
        loop {
            let deadline = self.replica.poll_timeout().map(|at| self.clock.after(at));
            // A large snapshot takes its time: don't begin another round before it has arrived.
            let deadline = deadline.filter(|_| !self.incoming.is_receiving());
            let deadline = deadline.into_iter().chain(self.retry_at).min();
            tokio::select! {
                // Whatever comes first, events and requests are taken below.
                biased;
                written = written(&mut self.writing) => self.on_written(written),
                () = sleep_until(deadline.unwrap_or_else(Instant::now)), if deadline.is_some() => {
                    self.replica.on_timeout(self.now());
                    self.retry_at.take_if(|at| *at <= Instant::now());
                }
                request = requests.recv() => match request {
                    Some(request) => self.on_request(request),
                    None => return,
                },
                event = self.feed.recv() => match event {
                    Ok(event) => self.on_event(event),
                    Err(RecvError::Lagged(_)) => {
                        if !self.rejoin().await {
                            return;
                        }
                    }
                    Err(RecvError::Closed) => return,
                },
            }
            // Events and requests received meanwhile share the disk's next write.
            let missed = loop {
                match self.feed.try_recv() {
                    Ok(Some(event)) => self.on_event(event),
                    other => break other.is_err(),
                }
            };
            if missed && !self.rejoin().await {
                return;
            }
            while let Ok(request) = requests.try_recv() {
                self.on_request(request);
            }
            if self.replica.state().is_unreadable {
                error!(
                    "{}: a command or the state was written by another version of this program: this replica stops",
                    self.group
                );
                return;
            }
            if self.handle_outputs().is_break() {
                return;
            }
        }
    }

    fn now(&self) -> Duration {
        self.clock.elapsed()
    }

    fn on_event(&mut self, event: NodeEvent) {
        let now = self.now();
        match event {
            NodeEvent::Node(Event::Transitional(_)) => self.on_break(),
            NodeEvent::Node(Event::Synchronised(_)) => self.replica.on_members(now, &self.members),
            NodeEvent::Group(group::Event::Message {
                group,
                from,
                payload,
            }) if group == self.group => {
                if let Some(message) = self.incoming.push(from.node.0, payload) {
                    self.replica.on_message(now, from.node.0, &message);
                }
            }
            NodeEvent::Group(group::Event::Membership { group, members, .. })
                if group == self.group =>
            {
                self.on_break();
                self.members = members.iter().map(|process| process.node.0).collect();
                self.replica.on_members(now, &self.members);
            }
            _ => {}
        }
    }

    fn on_break(&mut self) {
        self.replica.on_break();
        self.incoming = Incoming::default();
        self.outgoing.cancel_long();
    }

    /// Rejoins the group after missing events because this task was too slow.
    async fn rejoin(&mut self) -> bool {
        warn!("{}: too slow for the ring: rejoining the group", self.group);
        self.on_break();
        self.members.clear();
        loop {
            self.feed = self.node.feed();
            let joined = self.node.join_as(PID, self.group.clone()).await;
            match joined {
                Ok(session) => {
                    self.outgoing = Outgoing::new(session.sender().clone());
                    self.session = session;
                    self.session.detach();
                    return true;
                }
                Err(Refused::Ended(_)) => return false,
                // The old session has not left yet.
                Err(_) => {
                    // The node refuses this if the session has left meanwhile.
                    let _ = self.session.leave().await;
                    sleep(RETRY_INTERVAL / 10).await;
                }
            }
        }
    }

    fn on_request(&mut self, request: ReplicaRequest<S>) {
        match request {
            ReplicaRequest::Apply {
                ticket,
                command,
                reply,
            } => {
                let number = self.replica.command(command);
                self.callers.insert(number, (ticket, reply));
            }
            ReplicaRequest::Withdraw { ticket, withdrawn } => {
                // The oldest times out first, so the search is short.
                let caller = self.callers.iter().find(|(_, caller)| caller.0 == ticket);
                let number = caller.map(|(number, _)| *number);
                let is_unsent = number.is_some_and(|number| {
                    self.callers.remove(&number);
                    self.replica.withdraw(number)
                });
                // The caller may be gone.
                let _ = withdrawn.send(if is_unsent {
                    ApplyError::Unavailable
                } else {
                    ApplyError::Unknown
                });
            }
            ReplicaRequest::Query {
                query,
                linearizable: true,
            } => {
                self.last_read += 1;
                self.reads.insert(self.last_read, query);
                self.replica.read(self.now(), self.last_read);
            }
            ReplicaRequest::ChangeReplica {
                node,
                is_replica,
                done,
            } => {
                self.replica_changes.retain(|(.., done)| !done.is_closed());
                self.replica_changes.push((node, is_replica, done));
                self.replica.change_replica(node, is_replica);
            }
            ReplicaRequest::Query {
                query,
                linearizable: false,
            } => query(&self.replica.state().state),
        }
    }

    /// Breaks if the replica must end.
    fn handle_outputs(&mut self) -> ControlFlow<()> {
        while let Some(output) = self.replica.poll_output() {
            match output {
                Output::Send(message) => self.outgoing.send(message),
                Output::Save { id, .. } if self.in_memory => self.replica.on_saved(id),
                Output::Save { id, record } => {
                    self.records.push(record);
                    self.last = id;
                }
                Output::Answer { number, reply } => {
                    if let Some((_, caller)) = self.callers.remove(&number) {
                        // The caller may be gone.
                        let _ = caller.send(reply);
                    }
                }
                Output::Read(number) => {
                    if let Some(query) = self.reads.remove(&number) {
                        query(&self.replica.state().state);
                    }
                }
                Output::Serves(true) => {
                    self.disagrees = false;
                    info!("{}: ready for commands", self.group);
                }
                Output::Serves(false) => info!("{}: commands are paused", self.group),
                Output::Replicas(replicas) => self.on_replicas(&replicas),
                Output::Disagrees(node) if !std::mem::replace(&mut self.disagrees, true) => warn!(
                    "{}: node {node} was started with other replicas: configure the same on all nodes",
                    self.group
                ),
                Output::Disagrees(_) => {}
                Output::Unrelated => {
                    error!(
                        "{}: the other nodes have a state from another first start: this replica stops; to drop its state, delete its log",
                        self.group
                    );
                    return ControlFlow::Break(());
                }
            }
        }
        self.write();
        let applied = self.replica.applied();
        self.changes
            .send_if_modified(|known| std::mem::replace(known, applied) != applied);
        ControlFlow::Continue(())
    }

    fn on_replicas(&mut self, replicas: &BTreeSet<u32>) {
        info!("{}: stored by {replicas:?}", self.group);
        let (done, waiting) = std::mem::take(&mut self.replica_changes)
            .into_iter()
            .partition(|(node, is_replica, _)| replicas.contains(node) == *is_replica);
        self.replica_changes = waiting;
        for (.., done) in done {
            // The caller may be gone.
            let _ = done.send(());
        }
    }

    /// Writes all pending records, unless the disk is busy.
    fn write(&mut self) {
        if self.records.is_empty() || self.retry_at.is_some() {
            return;
        }
        if let Some(mut disk) = self.disk.take() {
            let (records, last) = (std::mem::take(&mut self.records), self.last);
            self.writing = Some(tokio::spawn(host::on_disk(move || {
                let written = disk.write(&records).map(|()| last);
                (disk, written.map_err(|error| (error, records)))
            })));
        }
    }

    fn on_written(&mut self, (disk, written): Written) {
        self.disk = Some(disk);
        match written {
            Ok(last) => self.replica.on_saved(last),
            Err((error, mut records)) => {
                error!("{}: cannot store the log: {error}; retrying", self.group);
                records.append(&mut self.records);
                self.records = records;
                self.retry_at = Some(Instant::now() + RETRY_INTERVAL);
            }
        }
    }
}

/// Waits for the current write.
async fn written(writing: &mut Option<JoinHandle<io::Result<Written>>>) -> Written {
    loop {
        if let Some(handle) = writing {
            let written = handle.await;
            *writing = None;
            if let Ok(Ok(written)) = written {
                return written;
            }
        }
        std::future::pending::<()>().await;
    }
}
