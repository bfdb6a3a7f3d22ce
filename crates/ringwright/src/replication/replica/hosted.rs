//! The part of a replica that runs on the node's thread.
//!
//! [`HostedReplica`] passes the callers' requests to the sans-IO node, and carries out its outputs:
//! log records go to `jobs`, and committed commands go to the `worker` that owns the program's
//! state.

use std::collections::VecDeque;
use std::mem::take;
use std::ops::ControlFlow::{self, Break, Continue};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ringwright_map::VecMap;
use ringwright_node::unstable::coordination::{
    Coordinator, Input, Outcome, ReplicaId, ReplicaInput, Report,
};
use ringwright_replica::cluster::Registry;
use ringwright_replica::format::backup::Manifest;
use ringwright_replica::{
    Backup, Condition, Failure, Output, Replica, UnavailabilityReason, Voters,
};
use ringwright_runtime::files::Lock;
use ringwright_runtime::{host, observer, watch};
use tokio::sync::{mpsc, oneshot};
use tracing::{error, info, warn};

use super::callers::{Caller, Callers};
use super::error::ApplyError;
use super::jobs::Files;
use super::message::{ForcedVoters, JobResult, Mailbox, Message, OperatorReply, Query};
use super::open;
use super::state::RegistryState;
use super::threads::SnapshotJobs;
use super::worker::Work;
use crate::error::Ended;
use crate::replication::error::{Waiting, list};
use crate::replication::{ClusterError, ReadError};

/// How long a replica may wait for its first start without a warning. The other voters may still be
/// starting.
const FIRST_START_PATIENCE: Duration = Duration::from_secs(20);

/// A call that is waiting for the sans-IO node, which knows it only by its number.
enum Call {
    /// Queries that arrived in the same turn of the event loop, and whether they are linearizable.
    Queries(Vec<Query>, bool),
    /// A call that skips a command, or only waits for a read barrier.
    Barrier(oneshot::Sender<Result<(), ReadError>>),
    /// A call of `force`.
    Operator(OperatorReply),
}

/// The requests that arrived in one turn of the event loop. Requests of the same kind are passed to
/// the sans-IO node in one input.
#[derive(Default)]
struct GatheredRequests {
    /// The encoded commands. A command with a guard or a request id comes with the condition under
    /// which it may be applied.
    commands: Vec<(Vec<u8>, Option<Condition>)>,
    /// The callers of these commands, until the commands have been given their numbers.
    callers: Vec<Caller>,
    reads: Vec<Query>,
    /// The other queries.
    peeks: Vec<Query>,
}

/// What a replica's handle shares with the node's thread.
pub(super) struct HandleChannels {
    /// Publishes the index of the state's last command.
    pub(super) changes: watch::Sender<u64>,
    /// Publishes the reason why the replica has ended.
    pub(super) end: Arc<OnceLock<Ended>>,
    /// The lock that marks the replica's files as in use, until the replica ends.
    pub(super) _claim: Option<Lock>,
}

/// The facts about a replica that never change while it runs.
pub(super) struct Description {
    pub(super) name: String,
    /// The path of the log; `None` for a replica in memory.
    pub(super) path: Option<PathBuf>,
    /// True for a [`Storage`](super::Storage).
    pub(super) has_own_store: bool,
    /// The program's version of the state.
    pub(super) version: u32,
}

/// The state of one replica in the node's event loop.
pub(crate) struct HostedReplica {
    /// The replica's name as it appears in log lines.
    name: String,
    /// Sends messages to this replica. Background jobs report their results through clones of it.
    mailbox: Mailbox,
    /// The log file and the snapshots.
    files: Files,
    /// The replica's name, path and kind.
    description: Description,
    /// The version of the state that was in force when that was last logged.
    version: Option<u32>,
    /// The queue of the task that owns the program's state; `None` for the registry, whose state
    /// the sans-IO node keeps.
    worker: Option<mpsc::UnboundedSender<Work>>,
    /// Makes and loads the registry's snapshots.
    thread: SnapshotJobs,
    /// The callers that wait for replies to their commands.
    callers: Callers,
    /// The requests that haven't been passed to the sans-IO node yet.
    gathered: GatheredRequests,
    /// The waiting calls other than commands, by number.
    calls: VecMap<u64, Call>,
    last_call: u64,
    /// What the replica is waiting for. It is computed at most once in each turn of the event loop,
    /// when a call times out.
    waiting: Option<Waiting>,
    /// True once the replica has been ready for commands.
    has_served: bool,
    /// Dropping this cancels the warning about a first start that takes too long.
    delayed_warning: Option<oneshot::Sender<()>>,
    /// The message of the last command that failed.
    failure: String,
    /// True once the state has met a command that it can't decode.
    has_unknown_command: bool,
    /// The committed voters that were logged last.
    voters: Voters,
    ends: HandleChannels,
}

impl Drop for HostedReplica {
    fn drop(&mut self) {
        // The reason is set first, because callers ask for it as soon as their reply channels are
        // closed.
        self.ends.end.get_or_init(Ended::with_node);
        self.callers.clear();
    }
}

impl HostedReplica {
    pub(super) fn new(
        (name, description): (String, Description),
        mailbox: Mailbox,
        files: Files,
        (worker, callers): (Option<mpsc::UnboundedSender<Work>>, Callers),
        ends: HandleChannels,
    ) -> Self {
        Self {
            name,
            mailbox,
            thread: SnapshotJobs::new(files.threads.clone()),
            files,
            description,
            version: None,
            worker,

            callers,
            gathered: GatheredRequests::default(),
            calls: VecMap::new(),
            last_call: 0,
            waiting: None,
            has_served: false,
            delayed_warning: None,
            failure: String::new(),
            has_unknown_command: false,
            voters: Voters::default(),
            ends,
        }
    }

    fn add_call(&mut self, call: Call) -> u64 {
        self.last_call += 1;
        self.calls.insert(self.last_call, call);
        self.last_call
    }

    /// Handles a message, and queues the inputs that follow from it. Returns `Break` if the replica
    /// has to end, with the reason unless the program has cancelled the opening.
    pub(crate) fn on_message(
        &mut self,
        message: Message,
        core: &Coordinator,
        inputs: &mut VecDeque<Input>,
    ) -> ControlFlow<Option<Ended>> {
        let id = self.mailbox.id;
        let mut tell = |input| inputs.push_back(Input::Replica(id, input));
        let is_wrong = || core.replica(id).is_some_and(Replica::has_wrong_state);
        match message {
            Message::Read(query) | Message::Peek(query) if is_wrong() => {
                query(Err(ReadError::WrongState));
            }
            Message::Command(.., caller) if is_wrong() => {
                // The reply would come from the wrong state. The caller may be gone.
                let _ = caller
                    .reply
                    .map(|reply| reply.send(Err(ApplyError::WrongState)));
            }
            // The commands that were gathered in this turn haven't reached the replica yet, so they
            // have to be counted against its room here.
            Message::Command(.., caller)
                if core
                    .replica(id)
                    .is_some_and(|replica| replica.room() <= self.gathered.commands.len()) =>
            {
                // The caller may be gone.
                let _ = caller
                    .reply
                    .map(|reply| reply.send(Err(ApplyError::Overloaded)));
            }
            Message::Barrier(reply) => {
                tell(ReplicaInput::Read(self.add_call(Call::Barrier(reply))));
            }
            Message::Compare => tell(ReplicaInput::Compare),
            Message::Command(payload, condition, caller) => {
                self.gathered.commands.push((payload, condition));
                self.gathered.callers.push(caller);
            }
            Message::Read(query) => self.gathered.reads.push(query),
            Message::Peek(query) => self.gathered.peeks.push(query),
            Message::Force(voters, reply) => {
                let call = self.add_call(Call::Operator(reply));
                tell(ReplicaInput::Force { call, voters });
            }
            Message::Skip(index, reply) => {
                let call = self.add_call(Call::Operator(reply));
                tell(ReplicaInput::Skip { call, index });
            }
            Message::Trust => tell(ReplicaInput::Trust),
            Message::Backup(request) => {
                self.files.backups.push(request);
                tell(ReplicaInput::Backup);
            }
            Message::Status(reply) => {
                if let Some(status) = core.status(id) {
                    _ = reply.send(status);
                }
            }
            Message::Applied(applied, failure) => {
                self.failure = failure.unwrap_or_else(|| take(&mut self.failure));
                tell(ReplicaInput::Applied(applied));
            }
            Message::UnknownCommand(applied) => {
                // The replica's next output names the command.
                self.has_unknown_command = true;
                tell(ReplicaInput::Applied(applied));
            }
            Message::Done(done) => self.files.on_done(*done, &mut tell),
            Message::Stop(why) => return Break(Some(why)),
            Message::Close => return Break(None),
        }
        Continue(())
    }

    /// Queues the inputs for the requests of this turn. After the input with the commands has been
    /// fed, the caller must call [`Self::on_commands_issued`].
    pub(crate) fn pass_requests(&mut self, inputs: &mut VecDeque<Input>) {
        let id = self.mailbox.id;
        let GatheredRequests {
            commands,
            reads,
            peeks,
            ..
        } = &mut self.gathered;
        let (commands, reads, peeks) = (take(commands), take(reads), take(peeks));
        if !commands.is_empty() {
            self.tell_observer(observer::Event::CommandsSent);
            inputs.push_back(Input::Replica(id, ReplicaInput::Commands(commands)));
        }
        if !reads.is_empty() {
            let call = self.add_call(Call::Queries(reads, true));
            inputs.push_back(Input::Replica(id, ReplicaInput::Read(call)));
        }
        if !peeks.is_empty() {
            let call = self.add_call(Call::Queries(peeks, false));
            inputs.push_back(Input::Replica(id, ReplicaInput::Peek(call)));
        }
    }

    /// Registers this turn's callers, now that the sans-IO node has numbered their commands. `last`
    /// is the number of the last command.
    pub(crate) fn on_commands_issued(&mut self, last: u64) {
        self.callers.add(last, take(&mut self.gathered.callers));
    }

    /// Tells a search about a replica of the program. The registry is not the program's work.
    fn tell_observer(&self, event: observer::Event<'_>) {
        if self.worker.is_some() {
            observer::tell(event);
        }
    }

    fn send_work(&self, work: Work) {
        // If the worker is gone, it has already sent a message that ends this replica.
        let _ = self.worker.as_ref().map(|worker| worker.send(work));
    }

    /// Carries out an output of the replication protocol. Returns `Break` if the replica has to
    /// end.
    pub(crate) fn on_output(&mut self, output: Output) -> ControlFlow<Option<Ended>> {
        match output {
            Output::Save { id, record } => self.files.save(id, record),
            Output::Apply(batch) => self.send_work(Work::Apply(batch)),
            Output::Compact(compaction) => {
                let snapshot = self.files.snapshot(Some(*compaction));
                self.send_work(Work::Snapshot(Box::new(snapshot)));
            }
            Output::Digest(compaction) => {
                self.send_work(Work::Digest(Box::new(self.files.comparison(*compaction))));
            }
            Output::Load { file, commands } if self.worker.is_some() => {
                self.send_work(Work::Load(self.files.load(file, commands)));
            }
            Output::Load { file, commands } => self.load_registry(file, commands),
            Output::WriteArchive { offset, bytes } => self.files.write_archive(offset, bytes),
            Output::ReadArchive(part) => self.files.read_archive(part),
            Output::ReadPart(part) => self.files.read_part(part),
            Output::WritePart {
                file,
                offset,
                bytes,
            } => self.files.write_part(file, offset, bytes),
            Output::Answer { number, answer } => self.callers.answer([(number, answer)]),
            Output::Read(call) => match self.calls.remove(&call) {
                Some(Call::Queries(queries, is_linearizable)) => {
                    self.send_work(Work::Queries(queries, is_linearizable));
                }
                // The caller may be gone.
                Some(Call::Barrier(reply)) => drop(reply.send(Ok(()))),
                Some(Call::Operator(_)) | None => {}
            },
            Output::Voters(voters) => self.log_voters(voters),
            // The registry has no worker. Its commands only fail if they can't be decoded.
            Output::Failed(command, _) if self.has_unknown_command || self.worker.is_none() => {
                return Break(Some(Ended::UnknownCommand(command)));
            }
            // Another node's snapshot would overwrite the store, which may be the only place that
            // has the lost commands.
            Output::Diverged if self.description.has_own_store => {
                return Break(Some(Ended::Diverged));
            }
            Output::Diverged => {
                error!(
                    "{} has commands that the other nodes have lost. It takes their state, and keeps its own files as *.diverged-N.*",
                    self.name
                );
                self.files.rescue("diverged");
                self.send_work(Work::Diverged);
            }
            Output::Stop(why) => return Break(Some(Ended::of_stop(why))),
            Output::Failed(..)
            | Output::Differs { .. }
            | Output::NoDonor(_)
            | Output::Unrelated(_) => {
                self.log_problem(&output);
            }
        }
        Continue(())
    }

    /// Logs a failed command, a command that had different effects on two nodes, or a node of
    /// another cluster.
    fn log_problem(&self, output: &Output) {
        let name = &self.name;
        match output {
            Output::Failed(command, failure) => {
                let then = match failure {
                    Failure::Panicked => {
                        "This replica applies no later command. Go back to a release that can apply it, or give it up with `Recovery::skip`"
                    }
                    _ => "It is tried again every second",
                };
                error!("{name}: {command} has failed: {}. {then}", self.failure);
            }
            Output::Differs {
                node,
                command,
                equal,
            } => {
                let range = if equal + 1 == command.index {
                    String::new()
                } else {
                    format!(", or one before it and after command {equal},")
                };
                let text = format!(
                    "{name}: {command}{range} has had another effect on node {node}: `apply` isn't deterministic, or a state is damaged"
                );
                error!("{text}");
                observer::tell(observer::Event::ReplicasDiffer(&text));
            }
            Output::NoDonor(node) => error!(
                "{name} gives node {node} no snapshot, because its state differs from another node's. If this copy is the right one, call `Recovery::trust_local_state` here"
            ),
            Output::Unrelated(node) => {
                warn!(
                    "{name} ignores node {node}, whose log is from another cluster; check that node's state directory"
                );
            }
            _ => {}
        }
    }

    /// Logs how the committed voters have changed.
    fn log_voters(&mut self, voters: Voters) {
        let name = &self.name;
        if voters.nodes() != self.voters.nodes() {
            info!("{name} is stored by nodes {}", list(&voters.nodes()));
        }
        for (node, voter) in voters.iter() {
            match (self.voters.get(node).map(|known| known.disk), voter.disk) {
                (Some(Some(old)), new) if new != Some(old) => {
                    warn!("{name}: node {node} has a new disk, and its old disk is retired");
                }
                (Some(None), Some(_)) => {
                    info!("{name}: the disk of node {node} has caught up, and votes");
                }
                _ => {}
            }
        }
        self.voters = voters;
    }

    /// Writes a snapshot of the registry.
    pub(crate) fn save_registry(&mut self, registry: Arc<Registry>) {
        let snapshot = self.files.snapshot(None);
        let job = move || snapshot.begin(&mut RegistryState(registry), 0)();
        self.thread.run(&self.mailbox, Box::new(job));
    }

    /// Loads the registry from a snapshot, on the snapshot thread.
    fn load_registry(&mut self, id: ringwright_replica::SnapshotFile, commands: u64) {
        let (load, mailbox) = (self.files.load(id, commands), self.mailbox.clone());
        let job = move || {
            let mut state = RegistryState(Arc::default());
            let loaded = load
                .run(&mut state)
                .map_err(|why| mailbox.send(Message::Stop(why)));
            let registry = Box::new(Arc::unwrap_or_clone(state.0));
            Some(JobResult::Loaded(
                id,
                loaded.ok()?.is_some(),
                Some(registry),
            ))
        };
        self.thread.run(&self.mailbox, Box::new(job));
    }

    /// Returns what the replica is waiting for, for the error of a call that has timed out.
    pub(crate) fn waiting_reason(&mut self, core: &Coordinator) -> Waiting {
        let find = || Waiting {
            disk_error: self.files.error,
            ..core.status(self.mailbox.id).unwrap_or_default().into()
        };
        self.waiting.get_or_insert_with(find).clone()
    }

    /// Says why the replica takes no commands.
    fn log_unavailability(&mut self, core: &Coordinator) {
        use UnavailabilityReason::{FirstStart, NoMajority, NotCreated, NotFounded};
        let waiting = self.waiting_reason(core);
        let line = format!("{} takes no commands{waiting}", self.name);
        self.delayed_warning = None;
        // Every first start has to wait for the other voters, so that wait only becomes a warning
        // if it lasts. Otherwise readers would learn to skip the warnings.
        let is_starting = match waiting.unavailability {
            Some(FirstStart | NotFounded | NotCreated) => true,
            Some(NoMajority) => !self.has_served,
            _ => false,
        };
        if !is_starting {
            return warn!("{line}");
        }
        info!("{line}");
        let (sender, cancelled) = oneshot::channel();
        self.delayed_warning = Some(sender);
        host::spawn(async move {
            if tokio::time::timeout(FIRST_START_PATIENCE, cancelled)
                .await
                .is_err()
            {
                warn!("{line}");
            }
        });
    }

    /// Handles a report of the coordinator about this replica: a change of its availability, a
    /// timeout, or the end of a call.
    pub(crate) fn on_report(&mut self, report: Report, core: &Coordinator) {
        match report {
            Report::Serves(true) => {
                (self.has_served, self.delayed_warning) = (true, None);
                info!("{} is ready for commands", self.name);
                self.tell_observer(observer::Event::ReplicaReady);
            }
            Report::Serves(false) => info!("{} pauses commands", self.name),
            Report::Trouble(Some(why)) => warn!("{} isn't ready: {why}", self.name),
            Report::Trouble(None) => info!("{} keeps up again", self.name),
            Report::Unfit(true) => warn!(
                "{} is behind other nodes or wrong, so this node owns no leadership or shard for now",
                self.name
            ),
            Report::Unfit(false) => info!(
                "{} lets this node own leaderships and shards again",
                self.name
            ),
            Report::Unavailable => self.log_unavailability(core),
            Report::CommandExpired {
                number,
                is_withdrawn,
            } => {
                let waiting = self.waiting_reason(core);
                self.callers.expire(number, is_withdrawn, waiting);
            }
            Report::Call(call, outcome) => self.end_call(call, outcome, core),
            Report::Backup(backup) => self.write_backups(backup, core),
        }
    }

    fn write_backups(
        &mut self,
        Backup {
            file,
            commands,
            time,
        }: Backup,
        core: &Coordinator,
    ) {
        self.fail_impossible_backups(core);
        // Fencing tokens normally follow the time of day, but an earlier restore may have raised
        // them beyond it.
        let now = u64::try_from(host::since_1970().as_micros()).unwrap_or(0);
        let token = core.view().map_or(0, |view| view.registry.last_token());
        let history = |id| core.replica(id)?.history();
        self.files.write_backups(&Manifest {
            replica: self.description.name.clone(),
            cluster: history(ReplicaId::REGISTRY)
                .or(history(self.mailbox.id))
                .unwrap_or(0),
            state: file,
            commands,
            time,
            token: token.max(now),
        });
        self.files
            .fail_backups("the state was replaced meanwhile; try again");
    }

    /// Ends the waiting backups if this node's state is stuck, or may be wrong.
    fn fail_impossible_backups(&mut self, core: &Coordinator) {
        let status = core.status(self.mailbox.id).unwrap_or_default();
        if status.is_in_doubt {
            self.files
                .fail_backups("this node's state differs from another node's state");
        } else if let Some((command, _)) = status.stall {
            self.files
                .fail_backups(&format!("this node can't apply {command}"));
        }
    }

    /// Sends the result of a call to its caller.
    fn end_call(&mut self, call: u64, outcome: Outcome, core: &Coordinator) {
        let result = match outcome {
            Outcome::Skipped => Ok(ForcedVoters::default()),
            Outcome::Forced { commands, shut_out } => {
                warn!("{} was forced to go on from command {commands}", self.name);
                Ok((commands, shut_out))
            }
            Outcome::Unavailable => Err(ClusterError::Unavailable(self.waiting_reason(core))),
            Outcome::Unknown => Err(ClusterError::Unknown(self.waiting_reason(core))),
            Outcome::Refused(refusal) => Err(ClusterError::Refused(refusal)),
        };
        // A read is never refused, and has no effect that could be unknown.
        let unavailable = ReadError::Unavailable(self.waiting_reason(core));
        // The caller may be gone.
        match (self.calls.remove(&call), result) {
            (Some(Call::Operator(reply)), result) => drop(reply.send(result)),
            (Some(Call::Barrier(reply)), result) => {
                drop(reply.send(result.map(drop).map_err(|_| unavailable)));
            }
            (Some(Call::Queries(queries, _)), Err(_)) => {
                for query in queries {
                    query(Err(unavailable.clone()));
                }
            }
            (Some(Call::Queries(..)), Ok(_)) | (None, _) => {
                unreachable!("call {call} has ended wrongly")
            }
        }
    }

    /// Ends a turn in which all outputs were carried out: starts to write the log, and notifies the
    /// watchers of newly applied commands.
    pub(crate) fn flush(&mut self, core: &Coordinator, inputs: &mut VecDeque<Input>) {
        let id = self.mailbox.id;
        self.waiting = None;
        let Some(replica) = core.replica(id) else {
            return;
        };
        inputs.extend(
            self.files
                .flush(replica)
                .map(|input| Input::Replica(id, input)),
        );
        if !self.files.backups.is_empty() {
            self.fail_impossible_backups(core);
        }
        if replica.serves() {
            self.log_version(replica.version());
        }
        let applied = replica.commands();
        let changes = &self.ends.changes;
        // After a panic, the state goes back to its snapshot and applies the same commands again.
        // The published index must not fall meanwhile.
        changes.send_if_modified(|known| std::mem::replace(known, applied.max(*known)) < applied);
    }

    /// Logs the beginning and the end of an upgrade.
    fn log_version(&mut self, in_force: u32) {
        let (name, own) = (&self.name, self.description.version);
        match self.version.replace(in_force) {
            None if in_force < own => info!(
                "{name} keeps version {in_force} until all voters and members run version {own}"
            ),
            Some(before) if before < in_force => info!(
                "{name} has changed to version {in_force}; earlier releases can't run it any more"
            ),
            _ => {}
        }
    }

    /// Logs why the replica ends, and makes that reason available to its callers.
    pub(crate) fn announce_end(&self, why: &Ended) {
        error!("{} stops, and keeps its log: {why}", self.name);
        self.ends.end.get_or_init(|| why.clone());
    }

    /// Tells the replica's callers why its node has ended, or is about to end.
    pub(crate) fn announce_end_of_node(&self, why: &Ended) {
        self.ends.end.get_or_init(|| why.clone());
    }

    /// Ends the replica. If it was excluded permanently, this first writes a marker file, which
    /// keeps the log from being opened again.
    pub(crate) async fn record_end(self: Box<Self>, why: Ended) {
        if let Some(path) = self.description.path.clone() {
            // A failure is harmless: the other nodes then refuse the log again after a restart.
            let _ = host::on_disk(move || open::mark_stopped(&path, &why)).await;
        }
    }
}
