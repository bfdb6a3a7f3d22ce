//! The part of a [`Replica`](super::Replica) that doesn't depend on the type of its state. It
//! starts the replica, and sends the program's requests to the node's event loop.

use std::collections::{BTreeSet, VecDeque};
use std::ops::Deref;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use ringwright_node::unstable::coordination::{Input, Open, ReplicaId, group_name};
use ringwright_replica::cluster::Registry;
use ringwright_replica::{COMMAND_BYTES_MAX, Condition, Identity};
use ringwright_runtime::files::Lock;
use ringwright_runtime::{BoxFuture, RequestError, watch};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::{Instant, sleep, timeout};

use super::callers::{Caller, Callers};
use super::changes::History;
use super::error::{ApplyError, OpenError};
use super::hosted::{Description, HandleChannels, HostedReplica};
use super::jobs::Files;
use super::message::{Mailbox, Message};
use super::open;
use super::remote::Remote;
use super::state::{Applier, DynMachine, RegistryState};
use super::worker::Worker;
use crate::replication::ReplicatedNode;
use crate::replication::coordination::Request as CoordinationRequest;

/// Backpressure: at most 4 MiB of a process's commands are uncommitted at a time, and `apply` waits
/// beyond that. A command counts as at least 1 KiB, so at most 4,096 commands are in flight.
const IN_FLIGHT_KIB_MAX: u32 = 4096;

/// A replica whose files are open, but that hasn't been started on a node yet.
pub(crate) struct PreparedReplica {
    name: String,
    /// The state, the log and the files.
    opened: open::OpenedReplica,
    /// The lock that marks the replica as in use.
    claim: Option<Lock>,
    /// How many bytes of changes are kept for readers.
    pub(super) history_bytes: usize,
    /// True if this node answers reads under a lease.
    pub(super) uses_read_leases: bool,
}

/// Checks the name, and opens the replica's files.
pub(crate) async fn prepare(
    state: Box<dyn DynMachine>,
    name: &str,
    directory: Option<PathBuf>,
    backup: Option<PathBuf>,
) -> Result<PreparedReplica, OpenError> {
    group_name(name).ok_or(OpenError::NameTooLong)?;
    let (opened, claim) = open::open(state, name, directory, backup).await?;
    Ok(PreparedReplica {
        name: name.into(),
        opened,
        claim,
        history_bytes: 0,
        uses_read_leases: false,
    })
}

/// The parts of a replica that is ready to be started.
pub(crate) struct Parts {
    /// The handle for the program.
    pub(crate) handle: Handle,
    /// The part that runs on the node's thread.
    pub(crate) hosted: Box<HostedReplica>,
    /// The input that opens the replica in the sans-IO node.
    pub(crate) open: Open,
    /// The initial registry; `None` for the program's own replicas.
    pub(crate) registry: Option<Registry>,
}

impl PreparedReplica {
    /// Returns the ids of the cluster, of this disk and of the voters' disks, as the log has them.
    pub(crate) fn identity(&self) -> Identity {
        self.opened.log.identity()
    }

    /// Starts one of the program's replicas. Its state lives on the caller's runtime.
    pub(super) async fn start(
        self,
        node: ReplicatedNode,
        timeout: Duration,
    ) -> Result<Arc<Handle>, OpenError> {
        static LAST_ID: AtomicU64 = AtomicU64::new(ReplicaId::REGISTRY.0);
        let voters = node.runtime.nodelist().await.map_err(OpenError::of_node)?;
        let (uses_read_leases, pause) = (self.uses_read_leases, self.opened.comparison_pause());
        let id = ReplicaId(LAST_ID.fetch_add(1, Ordering::Relaxed) + 1);
        let Parts {
            mut handle,
            hosted,
            open,
            ..
        } = self.into_parts(
            node.runtime.me().0,
            node.coordination.clone(),
            Some((&node, id)),
            voters,
            timeout,
        );
        let input = Input::Open(
            id,
            Box::new(Open {
                config: open
                    .config
                    .with_recorded_creation(true)
                    .with_comparisons(Some(pause))
                    .with_read_leases(uses_read_leases),
                ..open
            }),
        );
        let (reply, answer) = oneshot::channel();
        // If this future is dropped from here on, the handle is dropped too, which closes the
        // replica.
        node.coordinate(CoordinationRequest::Open(id, hosted, input, reply));
        match answer.await {
            Ok(opened) => opened.map_err(|why| OpenError::of_node(RequestError::Rejected(why)))?,
            Err(_) => return Err(OpenError::NodeEnded(node.ended().await)),
        }
        node.replicas.insert(handle.remote.clone());
        handle.node = Some(node);
        Ok(Arc::new(handle))
    }

    fn description(&self) -> Description {
        Description {
            name: self.name.clone(),
            path: self.opened.file.as_ref().map(|file| file.path().into()),
            has_own_store: self.opened.state.has_own_store(),
            version: self.opened.state.format(),
        }
    }

    /// Splits the replica into its parts. A replica of the `program` has an id, and gets a task
    /// that owns its state.
    pub(crate) fn into_parts(
        self,
        me: u32,
        queue: mpsc::UnboundedSender<CoordinationRequest>,
        program: Option<(&ReplicatedNode, ReplicaId)>,
        voters: BTreeSet<u32>,
        timeout: Duration,
    ) -> Parts {
        let description = self.description();
        let (name, opened) = (self.name, self.opened);
        let history = watch::Sender::new(History::new(opened.index(), self.history_bytes));
        let config = opened.config(me, voters);
        let id = program.map_or(ReplicaId::REGISTRY, |(_, id)| id);
        let meters = Arc::default();
        let mailbox = Mailbox { id, queue, meters };
        let (callers, changes) = (Callers::default(), watch::Sender::default());
        let handle = Handle {
            remote: Remote {
                name: name.clone(),
                mailbox: mailbox.clone(),
                end: Arc::default(),
            },
            waiting: Mutex::default(),
            changes: changes.subscribe(),
            history: history.subscribe(),
            node: None,
            in_flight: Arc::new(Semaphore::new(IN_FLIGHT_KIB_MAX as usize)),
            timeout,
        };
        let (mut registry, mut worker) = (None, None);
        if let Some((node, _)) = program {
            let applier = Applier::new(opened.state, opened.stored);
            worker = Some(Worker::spawn(
                node,
                applier,
                mailbox.clone(),
                callers.clone(),
                history,
            ));
        } else {
            registry = Some(Registry::clone(&opened.state.as_type::<RegistryState>().0));
        }
        let ends = HandleChannels {
            changes,
            end: handle.end.clone(),
            _claim: self.claim,
        };
        let shown = format!("replica {name}");
        let whole = opened.needs_whole_log.then(|| opened.log.to_record());
        let files = Files::new(
            shown.clone(),
            mailbox.clone(),
            // The cluster's own writes never wait behind the writes of the program's replicas.
            program
                .map(|(node, _)| node.replicas.threads.clone())
                .unwrap_or_default(),
            opened.file,
            whole,
            opened.snapshots,
        );
        Parts {
            handle,
            hosted: Box::new(HostedReplica::new(
                (shown, description),
                mailbox,
                files,
                (worker, callers),
                ends,
            )),
            open: Open {
                name,
                log: opened.log,
                config,
                timeout,
                restored_token: opened.restored_token,
            },
            registry,
        }
    }
}

/// The untyped handle to a replica.
pub(crate) struct Handle {
    /// Sends requests to the replica on the node's thread.
    remote: Remote,
    /// The index of the last command that this node's copy has applied.
    pub(super) changes: watch::Receiver<u64>,
    /// The latest changes of this node's copy.
    pub(super) history: watch::Receiver<History>,

    /// Keeps the node running; `None` until the replica is open, and for the registry, whose handle
    /// belongs to the node.
    node: Option<ReplicatedNode>,
    /// The permits for commands in flight, one for each KiB of [`IN_FLIGHT_KIB_MAX`].
    in_flight: Arc<Semaphore>,
    /// When each command that waits for a permit began to wait, oldest first. A command that has
    /// stopped waiting has dropped its time.
    waiting: Mutex<VecDeque<Weak<Instant>>>,
    /// The timeout of commands and reads.
    timeout: Duration,
}

impl std::fmt::Debug for Handle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Replica").field(&self.name).finish()
    }
}

impl Deref for Handle {
    type Target = Remote;

    fn deref(&self) -> &Remote {
        &self.remote
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        // A replica runs until its node ends, unless the program has never got its handle.
        if self.node.is_none() && self.mailbox.id != ReplicaId::REGISTRY {
            self.mailbox.send(Message::Close);
        }
    }
}

impl Handle {
    /// Commits an encoded command, and returns its encoded reply.
    pub(crate) fn apply(
        &self,
        command: Vec<u8>,
        condition: Option<Condition>,
    ) -> BoxFuture<'_, Result<Vec<u8>, ApplyError>> {
        let issue = async move {
            if command.len() > COMMAND_BYTES_MAX {
                return Err(ApplyError::TooLong(command.len()));
            }
            let share = u32::try_from(command.len() >> 10)
                .map_or(IN_FLIGHT_KIB_MAX, |kib| kib.clamp(1, IN_FLIGHT_KIB_MAX));
            let permit = match self.in_flight.clone().try_acquire_many_owned(share) {
                Ok(permit) => permit,
                // The slow path is boxed, which keeps the future of the usual case small.
                Err(_) => Box::pin(self.wait_for_permit(share)).await?,
            };
            let caller = |reply| Caller {
                reply: Some(reply),
                permit,
            };
            self.ask(|reply| Message::Command(command, condition, caller(reply)))
                .await?
        };
        Box::pin(async move {
            let began = Instant::now();
            let result = issue.await;
            self.mailbox
                .meters
                .on_command(began.elapsed(), result.as_ref().err());
            result
        })
    }

    /// Notes that a command waits for a permit. Returns false instead if an earlier command has
    /// waited for a tenth of the timeout.
    fn join_queue(&self, since: &Arc<Instant>) -> bool {
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        while waiting
            .pop_front_if(|waiter| waiter.strong_count() == 0)
            .is_some()
        {}
        let has_room = waiting
            .front()
            .and_then(Weak::upgrade)
            .is_none_or(|first| **since - *first < self.timeout / 10);
        waiting.extend(has_room.then(|| Arc::downgrade(since)));
        has_room
    }

    /// Waits until `share` KiB more may be in flight, or until the timeout.
    async fn wait_for_permit(&self, share: u32) -> Result<OwnedSemaphorePermit, ApplyError> {
        let since = Arc::new(Instant::now());
        if !self.join_queue(&since) {
            // A caller that tries again at once must not keep its thread from the commands that are
            // under way.
            sleep(Duration::from_millis(1)).await;
            return Err(ApplyError::Overloaded);
        }
        match timeout(
            self.timeout,
            self.in_flight.clone().acquire_many_owned(share),
        )
        .await
        {
            Ok(Ok(permit)) => Ok(permit),
            _ => Err(ApplyError::Unavailable(self.status().await?.into())),
        }
    }
}
