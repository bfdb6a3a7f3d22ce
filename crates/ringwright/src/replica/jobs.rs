//! Does a replica's disk work on other threads, so that the node's event loop never waits for a disk: writing the log, and making, sending,
//! receiving and loading snapshots and backups.
//!
//! Each job reports its result to the replica as a [`JobResult`] message.

use std::io::{self, Write};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::time::Duration;

use bytes::Bytes;
use ringwright_replica::{Compaction, Part, Record, Replica, SnapshotFile as Id};
use ringwright_runtime::{files, host};
use ringwright_stack::coordination::ReplicaInput;
use tokio::sync::oneshot;
use tracing::{error, info};

use super::backup;
use super::log::LogFile;
use super::message::{JobResult, Mailbox, Message};
use super::snapshots::{Slot, Snapshots, Writer};
use super::state::{DynMachine, Job};
use crate::error::Ended;

/// If a state's last snapshot had at most this many bytes, the state itself is encoded for the next snapshot. That is faster than
/// rebuilding a copy of it from the last snapshot and the log.
const SMALL_STATE_BYTES: u64 = 1 << 20;
/// Time between attempts to store the log after an error.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// A closure for another thread.
type Call = Box<dyn FnOnce() + Send>;
/// A job for another thread, which may return a result for the replica.
pub(super) type FileJob = Box<dyn FnOnce() -> Option<JobResult> + Send>;

fn panicked() -> Ended {
    Ended::Failed("the work on a file or a snapshot has panicked".into())
}

/// Runs a job, and returns the message that reports its end.
fn finish(job: FileJob) -> Option<Message> {
    match catch_unwind(AssertUnwindSafe(job)) {
        Ok(done) => done.map(|done| Message::Done(Box::new(done))),
        Err(_) => Some(Message::Stop(panicked())),
    }
}

/// Returns a closure that runs a job, and sends its result to a replica.
fn job_with_report(mailbox: Mailbox, job: FileJob) -> Call {
    Box::new(move || {
        if let Some(message) = finish(job) {
            mailbox.send(message);
        }
    })
}

/// Runs a job that waits for the disk, and reports its end to a replica.
fn spawn(mailbox: &Mailbox, job: FileJob) {
    let mailbox = mailbox.clone();
    if host::simulated().is_none() {
        tokio::task::spawn_blocking(job_with_report(mailbox, job));
        return;
    }
    host::spawn(async move {
        if let Ok(Some(message)) = host::on_disk(|| finish(job)).await {
            mailbox.send(message);
        }
    });
}

/// The thread for the jobs that build a state in memory. It starts with the first job.
///
/// All such jobs of a replica run on one thread, because the allocator keeps freed memory separately for each thread, and a state may be
/// large.
#[derive(Clone, Default)]
pub(super) struct SnapshotThread(Arc<Mutex<Option<mpsc::Sender<Call>>>>);

impl SnapshotThread {
    /// Returns the thread's queue; `None` in a simulation, or if no thread can be started.
    fn sender(&self) -> Option<mpsc::Sender<Call>> {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if known.is_none() && host::simulated().is_none() {
            let (sender, calls) = mpsc::channel::<Call>();
            let thread = std::thread::Builder::new().name("snapshots".into());
            let started = thread.spawn(|| calls.into_iter().for_each(|call| call()));
            *known = started.ok().map(|_| sender);
        }
        known.clone()
    }

    /// Runs a job, and reports its end to a replica.
    pub(super) fn run(&self, mailbox: &Mailbox, job: FileJob) {
        let Some(thread) = self.sender() else {
            return spawn(mailbox, job);
        };
        // The thread runs as long as it has a sender.
        let _ = thread.send(job_with_report(mailbox.clone(), job));
    }

    /// Runs a job, and returns its result.
    pub(super) async fn result<T: Send + 'static>(
        &self,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Ended> {
        let job = || catch_unwind(AssertUnwindSafe(job)).ok();
        let result = if let Some(thread) = self.sender() {
            let (done, result) = oneshot::channel();
            // The thread runs as long as it has a sender, and the caller may be gone.
            let _ = thread.send(Box::new(|| drop(done.send(job()))));
            result.await.ok()
        } else {
            host::on_disk(job).await.ok()
        };
        result.flatten().ok_or_else(panicked)
    }
}

/// A snapshot that is about to be made.
pub(super) struct Snapshot {
    /// The commands between the last snapshot and the new snapshot; `None` for the registry.
    compaction: Option<Compaction>,
    /// The last snapshot, if the state is so large that the new snapshot is made from it instead of from the state.
    last: Option<(Id, Arc<Slot>)>,
    /// The writer for the new file, if the snapshot needs a file.
    writer: io::Result<Option<Writer>>,
}

impl Snapshot {
    /// Does the part of the work that needs the state, and returns a job for the rest. `stored` is the number of commands that the state's
    /// own store had when it was opened.
    pub(super) fn begin(self, state: &mut dyn DynMachine, stored: u64) -> FileJob {
        let Self {
            compaction,
            last,
            writer,
        } = self;
        // After a restart, the state's own store is ahead of the log until the entries are committed again. A snapshot would then have the
        // wrong index.
        if compaction.as_ref().is_some_and(|it| stored > it.commands) {
            return Box::new(|| {
                Some(JobResult::Compacted(
                    Err(io::ErrorKind::WouldBlock.into()),
                    None,
                ))
            });
        }
        let last = last.filter(|_| !state.has_own_store());
        let (save, format, check) = (
            state.begin_snapshot(last.is_some()),
            state.format(),
            state.snapshot_check(),
        );
        Box::new(move || {
            if let Some((id, _)) = last.as_ref().filter(|(id, slot)| !slot.holds(*id, 0)) {
                return Some(JobResult::Compacted(
                    Err(io::Error::other("the last one is damaged")),
                    Some(*id),
                ));
            }
            let make = || {
                let mut reader = last
                    .as_ref()
                    .map(|(id, slot)| (slot.reader(0, id.len), id.version));
                let last = reader.as_mut().zip(compaction);
                let last = last
                    .map(|((reader, version), way)| (reader as &mut dyn io::Read, *version, way));
                let Some(mut writer) = writer? else {
                    return save?(
                        Job {
                            needs_file: false,
                            last,
                        },
                        &mut io::sink(),
                    )
                    .map(|()| None);
                };
                save?(
                    Job {
                        needs_file: true,
                        last,
                    },
                    &mut writer,
                )?;
                let id = writer.finish(format)?;
                check(&mut writer.slot.reader(0, id.len))?;
                Ok(Some((id, writer.slot)))
            };
            Some(JobResult::Compacted(make(), None))
        })
    }
}

/// A snapshot that is about to replace a state.
pub(super) struct SnapshotLoad {
    /// The id of the snapshot.
    pub(super) id: Id,
    /// The number of commands in it.
    pub(super) commands: u64,
    /// The snapshot's bytes, if they still exist.
    slot: Option<Arc<Slot>>,
}

impl SnapshotLoad {
    /// Replaces the state. Returns the number of commands in the state's own store; `None` if the snapshot is damaged or gone.
    pub(super) fn run(self, state: &mut dyn DynMachine) -> Result<Option<u64>, Ended> {
        let Self { id, commands, slot } = self;
        let loaded = slot.filter(|slot| slot.holds(id, 0)).map(|slot| {
            state.load_snapshot(id.version, commands, &mut slot.reader(0, id.len))?;
            state.stored_index()
        });
        let failed = |error| Ended::Failed(format!("it can't load a snapshot: {error}"));
        loaded.transpose().map_err(failed)
    }
}

/// A replica's log file and snapshots, and the jobs that work on them.
pub(super) struct Files {
    /// The replica's name as it appears in log lines.
    name: String,
    /// Receives the results of the jobs.
    mailbox: Mailbox,
    /// True if the log has no file.
    in_memory: bool,
    /// The log's file; `None` while a job is writing to it.
    file: Option<LogFile>,
    /// Records to be written.
    records: Vec<Record>,
    /// The number of the last queued record, which the replica is told once that record is durable.
    last: Option<u64>,
    /// Why the last write of the log has failed, if it has.
    pub(super) error: Option<io::ErrorKind>,
    /// True during the pause after a failed write.
    is_paused: bool,
    /// The snapshots to copy for an operator, together with the log, before the next write replaces them. It is set when the log has
    /// diverged.
    kept: Option<Vec<Arc<Slot>>>,
    /// All snapshots.
    snapshots: Snapshots,
    /// The snapshot that is being fetched from another node, while no job is writing to it.
    download: Option<Writer>,
    /// True if the next snapshot must be made from the state itself, because making it from the last snapshot has failed.
    must_encode_state: bool,
    /// The last error of making a snapshot. The same error isn't logged again.
    failure: String,
    /// The backups that wait for a snapshot, each with its path and its caller.
    pub(super) backups: Vec<(PathBuf, oneshot::Sender<io::Result<u64>>)>,
}

impl Files {
    /// Creates the file handling for a replica. `first` is a record that has to be written before the replica's own records.
    pub(super) fn new(
        name: String,
        mailbox: Mailbox,
        file: Option<LogFile>,
        first: Option<Record>,
        snapshots: Snapshots,
    ) -> Self {
        Self {
            name,
            mailbox,
            in_memory: file.is_none(),
            file,
            records: first.into_iter().collect(),
            last: None,
            error: None,
            is_paused: false,
            kept: None,
            snapshots,
            download: None,
            must_encode_state: false,
            failure: String::new(),
            backups: Vec::new(),
        }
    }

    fn spawn(&self, job: impl FnOnce() -> JobResult + Send + 'static) {
        spawn(&self.mailbox, Box::new(|| Some(job())));
    }

    /// Queues a record for [`Files::flush`].
    pub(super) fn save(&mut self, id: u64, record: Record) {
        self.last = Some(id);
        // A record with the whole log replaces all earlier records.
        if record.is_whole_log() {
            self.records.clear();
        }
        self.records.extend((!self.in_memory).then_some(record));
    }

    /// Arranges for the present log and snapshots to be copied for an operator before the next write.
    pub(super) fn keep_diverged(&mut self) {
        self.kept = Some(self.snapshots.all());
    }

    /// Prepares a new snapshot.
    pub(super) fn snapshot(&mut self, compaction: Option<Compaction>) -> Snapshot {
        let last = compaction.as_ref().and_then(|it| it.from);
        let last = last.filter(|id| id.len > SMALL_STATE_BYTES && !self.must_encode_state);
        let needs_file = compaction.as_ref().is_none_or(|it| it.needs_file);
        Snapshot {
            compaction,
            last: last.and_then(|id| Some((id, self.snapshots.get(id)?))),
            writer: needs_file.then(|| self.snapshots.writer()).transpose(),
        }
    }

    pub(super) fn load(&self, id: Id, commands: u64) -> SnapshotLoad {
        let slot = self.snapshots.get(id);
        SnapshotLoad { id, commands, slot }
    }

    /// Reads a part of a snapshot that another node is fetching.
    pub(super) fn read_part(&mut self, part: Part) {
        if let Some(slot) = self.snapshots.get(part.file) {
            let (id, whole) = (part.file, slot.clone());
            // The whole snapshot is verified when its last part is read. The other node would only notice damage at the end, and would then
            // ask for the same snapshot again.
            if part.offset + part.len as u64 == id.len {
                self.spawn(move || JobResult::Checked(id, whole.holds(id, 0)));
            }
            self.spawn(move || {
                let mut bytes = vec![0; part.len];
                let read = slot.read_at(&mut bytes, part.offset);
                JobResult::PartRead(part, read.map(|()| bytes))
            });
        }
    }

    /// Writes a part of a snapshot that this node is fetching, and verifies the checksum after the last part.
    pub(super) fn write_part(&mut self, id: Id, offset: u64, bytes: Bytes) {
        let begun = self.download.take().filter(|_| offset > 0);
        let writer = begun.map_or_else(|| self.snapshots.writer(), Ok);
        self.spawn(move || {
            let write = || {
                let mut writer = writer?;
                writer.write_all(&bytes)?;
                if offset + bytes.len() as u64 == id.len && writer.finish(id.version)? != id {
                    return Err(io::Error::new(
                        io::ErrorKind::InvalidData,
                        "its checksum is wrong",
                    ));
                }
                Ok(writer)
            };
            JobResult::PartWritten(id, write())
        });
    }

    /// Writes the backups that were waiting for this snapshot.
    pub(super) fn write_backups(&mut self, id: Id, content: backup::Content) {
        for (path, reply) in std::mem::take(&mut self.backups) {
            let slot = self.snapshots.get(id).expect("the snapshot was just made");
            let write = move || {
                // The caller may be gone.
                let _ =
                    reply.send(backup::write(&path, &slot, id, content).map(|()| content.commands));
                None
            };
            spawn(&self.mailbox, Box::new(write));
        }
    }

    /// Starts to write the queued records, and to delete the snapshots that the replica no longer needs. For a replica in memory, it
    /// returns the input that confirms the records at once.
    pub(super) fn flush(&mut self, replica: &Replica) -> Option<ReplicaInput> {
        while let Some((number, slot)) = self
            .snapshots
            .take_unused_slot(|id| replica.files().any(|it| it == id))
        {
            self.spawn(move || {
                // If this fails, the file is removed again before its slot is reused.
                let _ = slot.path().map(files::remove);
                JobResult::Emptied(number)
            });
        }
        if self.in_memory {
            return self.last.take().map(ReplicaInput::Saved);
        }
        let mut file = self
            .file
            .take_if(|_| !self.records.is_empty() && !self.is_paused)?;
        let (records, last, kept) = (
            std::mem::take(&mut self.records),
            self.last.unwrap_or(0),
            self.kept.take(),
        );
        self.spawn(move || {
            let snapshots = kept.iter().flatten().filter_map(|slot| slot.path());
            for path in kept
                .as_ref()
                .map(|_| file.path())
                .into_iter()
                .chain(snapshots)
            {
                // Errors are ignored, because a full disk must not prevent the repair.
                let _ = files::keep_copy(path, &path.with_added_extension("diverged"));
            }
            let written = file.write(&records).map(|()| last);
            JobResult::Saved(file, written.map_err(|error| (error, records)))
        });
        None
    }

    /// Handles the result of a job, and passes the inputs that follow from it to `tell`.
    pub(super) fn on_done(&mut self, done: JobResult, tell: &mut dyn FnMut(ReplicaInput)) {
        let name = &self.name;
        match done {
            JobResult::Saved(file, Ok(last)) => {
                (self.file, self.error) = (Some(file), None);
                tell(ReplicaInput::Saved(last));
            }
            JobResult::Saved(file, Err((error, mut records))) => {
                error!("{name} can't store its log, and tries again: {error}");
                records.append(&mut self.records);
                let whole = records.iter().rposition(Record::is_whole_log);
                self.records = records.split_off(whole.unwrap_or(0));
                (self.file, self.error, self.is_paused) = (Some(file), Some(error.kind()), true);
                let mailbox = self.mailbox.clone();
                host::spawn(async move {
                    tokio::time::sleep(RETRY_INTERVAL).await;
                    mailbox.done(JobResult::Retry);
                });
            }
            JobResult::Retry => self.is_paused = false,
            JobResult::Compacted(made, damaged) => {
                if let Some(id) = damaged {
                    tell(self.on_damaged(id));
                }
                tell(self.on_compacted(made));
            }
            JobResult::Loaded(id, false, _) => {
                error!(
                    "{name}: its snapshot is damaged, so it fetches the state from the other nodes"
                );
                self.snapshots.forget(id);
                tell(ReplicaInput::LoadFailed);
            }
            JobResult::Loaded(_, true, None) => tell(ReplicaInput::Loaded),
            JobResult::Loaded(_, true, Some(registry)) => {
                let registry = registry
                    .downcast()
                    .expect("only the registry returns its state");
                tell(ReplicaInput::RegistryLoaded(registry));
            }
            JobResult::PartRead(part, Ok(bytes)) => {
                tell(ReplicaInput::PartRead(part, bytes.into()));
            }
            JobResult::PartRead(part, Err(_)) => tell(self.on_damaged(part.file)),
            JobResult::PartWritten(id, written) => {
                tell(ReplicaInput::PartWritten(written.is_ok()));
                match written {
                    Ok(writer) if writer.len < id.len => self.download = Some(writer),
                    Ok(writer) => {
                        info!("{name} has fetched a snapshot of {} bytes", id.len);
                        self.snapshots.keep(id, writer.slot);
                    }
                    Err(error) => error!("{name} can't store a snapshot of another node: {error}"),
                }
            }
            JobResult::Emptied(number) => self.snapshots.free(number),
            JobResult::Checked(id, false) => tell(self.on_damaged(id)),
            JobResult::Checked(_, true) => {}
        }
    }

    /// Forgets a damaged snapshot, and returns the input that makes the replica create a new one.
    fn on_damaged(&mut self, id: Id) -> ReplicaInput {
        error!(
            "{}: its snapshot is damaged, so it makes another one",
            self.name
        );
        self.snapshots.forget(id);
        ReplicaInput::FileDamaged(id)
    }

    /// Handles the result of making a snapshot, and returns the input for the replica.
    fn on_compacted(&mut self, made: io::Result<Option<(Id, Arc<Slot>)>>) -> ReplicaInput {
        let error = match made {
            Ok(made) => {
                (self.must_encode_state, self.failure) = (false, String::new());
                return ReplicaInput::Compacted(made.map(|(id, slot)| {
                    self.snapshots.keep(id, slot);
                    id
                }));
            }
            // The state's own store is still ahead of the log, which is not an error.
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                return ReplicaInput::CompactionPostponed;
            }
            Err(error) => error,
        };
        self.must_encode_state = error.kind() == io::ErrorKind::Other;
        if std::mem::replace(&mut self.failure, error.to_string()) != self.failure {
            error!(
                "{} can't make a snapshot, so its log grows: {error}",
                self.name
            );
        }
        for (_, reply) in self.backups.drain(..) {
            // The caller may be gone.
            let _ = reply.send(Err(io::Error::other(self.failure.clone())));
        }
        ReplicaInput::CompactionFailed
    }
}
