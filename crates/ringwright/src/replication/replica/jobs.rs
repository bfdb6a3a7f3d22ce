//! Does a replica's disk work on other threads, so that the node's event loop never waits for a
//! disk: writing the log, and making, sending, receiving and loading snapshots and backups.
//!
//! Each job reports its result to the replica as a [`JobResult`] message.

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ringwright_node::unstable::coordination::ReplicaInput;
use ringwright_replica::format::FileKind;
use ringwright_replica::format::backup::Manifest;
use ringwright_replica::{ArchivePart, Compaction, Part, Record, Replica, SnapshotFile as Id};
use ringwright_runtime::{files, host};
use tokio::time::Instant;
use tracing::{error, info, warn};

use super::backup;
use super::log::LogFile;
use super::message::{BackupRequest, JobResult, Mailbox, Unsaved};
use super::snapshots::{Slot, Snapshots, Writer};
use super::state::{DynMachine, Job};
use super::threads::{FileJob, Threads};
use crate::error::Ended;

/// If a state's last snapshot had at most this many bytes, the state itself is encoded for the next
/// snapshot. That is faster than rebuilding a copy of it from the last snapshot and the log.
const SMALL_STATE_BYTES: u64 = 1 << 20;
/// Time between attempts to store the log after an error.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// A snapshot that is about to be made.
pub(super) struct Snapshot {
    /// The commands between the last snapshot and the new snapshot; `None` for the registry.
    compaction: Option<Compaction>,
    /// The last snapshot, if the state is so large that the new snapshot is made from it instead of
    /// from the state.
    last: Option<(Id, Arc<Slot>)>,
    /// The writer for the new file, if the snapshot needs a file.
    writer: io::Result<Option<Writer>>,
}

impl Snapshot {
    /// Does the part of the work that needs the state, and returns a job for the rest. `stored` is
    /// the number of commands that the state's own store had when it was opened.
    pub(super) fn begin(self, state: &mut dyn DynMachine, stored: u64) -> FileJob {
        let Self {
            compaction,
            last,
            writer,
        } = self;
        // After a restart, the state's own store is ahead of the log until the entries are
        // committed again. A snapshot would then have the wrong index.
        if compaction
            .as_ref()
            .is_some_and(|compaction| stored > compaction.commands)
        {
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
            state.snapshot_format(),
            state.snapshot_check(),
        );
        Box::new(move || {
            // The copy is rebuilt from the last snapshot. Undetected damage in that file would end
            // up in the new snapshot, under a valid checksum.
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
                // The log will be cut behind this snapshot, so the snapshot has to prove readable
                // first.
                check(&mut writer.slot.reader(0, id.len))?;
                Ok(Some((id, writer.slot)))
            };
            Some(JobResult::Compacted(make(), None))
        })
    }
}

/// A digest that is about to be computed.
pub(super) struct Comparison {
    /// The commands since the last snapshot.
    compaction: Compaction,
    /// The last snapshot, if the state is so large that the digest is computed from a copy.
    last: Option<(Id, Arc<Slot>)>,
}

impl Comparison {
    /// Like [`Snapshot::begin`].
    pub(super) fn begin(self, state: &mut dyn DynMachine, stored: u64) -> FileJob {
        // The state's own store is ahead of the log, so its digest would belong to another index.
        if stored > self.compaction.commands {
            return Box::new(|| Some(JobResult::Digested(Ok(None))));
        }
        let last = self.last.filter(|_| !state.has_own_store());
        let digest = state.begin_digest(last.is_some());
        Box::new(move || {
            if let Some((id, _)) = last.as_ref().filter(|(id, slot)| !slot.holds(*id, 0)) {
                return Some(JobResult::NotDigested(*id));
            }
            let mut reader = last
                .as_ref()
                .map(|(id, slot)| (slot.reader(0, id.len), id.version));
            let last = reader
                .as_mut()
                .map(|(reader, version)| (reader as &mut dyn io::Read, *version, self.compaction));
            Some(JobResult::Digested(digest.and_then(|digest| {
                digest(Job {
                    needs_file: false,
                    last,
                })
            })))
        })
    }
}

/// Keeps a log and its snapshots under unused names with this reason, before they are replaced.
/// Returns the log's new name.
pub(super) fn rescue(log: &Path, snapshots: &[Arc<Slot>], reason: &str) -> io::Result<PathBuf> {
    for path in snapshots.iter().filter_map(|slot| slot.path()) {
        files::rescue(path, reason)?;
    }
    files::rescue(log, reason)
}

/// Replaces a state by a verified snapshot whose last command has the index `commands`.
pub(super) fn replace_state(
    state: &mut dyn DynMachine,
    slot: &Slot,
    id: Id,
    commands: u64,
) -> io::Result<()> {
    let stored = state.stored_index()?;
    // A store that has later commands may be the only place that has them, so its content is first
    // written to a file beside the snapshot.
    if let Some(path) = slot.path().filter(|_| stored > commands) {
        let aside = files::unused_name(&path.with_extension("store"), "replaced");
        let mut writer = Writer::to_file(aside.clone(), FileKind::Snapshot);
        let mut write = || {
            state.begin_snapshot(false)?(
                Job {
                    needs_file: true,
                    last: None,
                },
                &mut writer,
            )?;
            writer
                .finish(state.snapshot_format())
                .and_then(|_| files::sync_name(&aside))
        };
        write().inspect_err(|_| drop(files::remove(&aside)))?;
        warn!(
            "a store goes back from command {stored} to command {commands}; its content is kept as {}",
            aside.display()
        );
    }
    state.load_snapshot(id.version, commands, &mut slot.reader(0, id.len))
}

/// A snapshot that is about to replace a state.
pub(super) struct SnapshotLoad {
    pub(super) id: Id,
    /// The number of commands in it.
    pub(super) commands: u64,
    /// The snapshot's bytes, if they still exist.
    slot: Option<Arc<Slot>>,
}

impl SnapshotLoad {
    /// Replaces the state. Returns the number of commands in the state's own store; `None` if the
    /// snapshot is damaged or gone.
    pub(super) fn run(self, state: &mut dyn DynMachine) -> Result<Option<u64>, Ended> {
        let Self { id, commands, slot } = self;
        let loaded = slot.filter(|slot| slot.holds(id, 0)).map(|slot| {
            replace_state(state, &slot, id, commands)?;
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
    /// The threads on which the jobs run.
    pub(super) threads: Threads,
    /// When the last write of the log began.
    write_began: Instant,
    /// The slot of the archive of old entries, while other nodes need these entries.
    archive: Option<Arc<Slot>>,
    /// True if the log has no file.
    in_memory: bool,
    /// The log's file; `None` while a job is writing to it.
    file: Option<LogFile>,
    /// The work for the next write of the log.
    unsaved: Unsaved,
    /// The number of the last queued record, which the replica is told once that record is durable.
    last: Option<u64>,
    /// Why the last write of the log has failed, if it has.
    pub(super) error: Option<io::ErrorKind>,
    /// True during the pause after a failed write.
    is_paused: bool,
    snapshots: Snapshots,
    /// The snapshot that is being fetched from another node, while no job is writing to it.
    download: Option<Writer>,
    /// True if the next snapshot must be made from the state itself, because making it from the
    /// last snapshot has failed.
    must_encode_state: bool,
    /// The last error of making a snapshot. The same error isn't logged again.
    failure: String,
    /// The backups that wait for a snapshot.
    pub(super) backups: Vec<BackupRequest>,
}

impl Files {
    /// Creates the file handling for a replica. `first` is a record that has to be written before
    /// the replica's own records.
    pub(super) fn new(
        name: String,
        mailbox: Mailbox,
        threads: Threads,
        file: Option<LogFile>,
        first: Option<Record>,
        snapshots: Snapshots,
    ) -> Self {
        Self {
            name,
            mailbox,
            threads,
            write_began: Instant::now(),
            archive: None,
            in_memory: file.is_none(),
            file,
            unsaved: Unsaved {
                records: first.into_iter().collect(),
                rescue: None,
            },
            last: None,
            error: None,
            is_paused: false,
            snapshots,
            download: None,
            must_encode_state: false,
            failure: String::new(),
            backups: Vec::new(),
        }
    }

    fn spawn(&self, job: impl FnOnce() -> JobResult + Send + 'static) {
        self.threads.spawn(&self.mailbox, Box::new(|| Some(job())));
    }

    /// Queues a record for [`Files::flush`].
    pub(super) fn save(&mut self, id: u64, record: Record) {
        self.last = Some(id);
        // A record with the whole log replaces all earlier records.
        if record.is_whole_log() {
            self.unsaved.records.clear();
        }
        self.unsaved
            .records
            .extend((!self.in_memory).then_some(record));
    }

    /// Keeps the present log and snapshots under other names before the next write.
    pub(super) fn rescue(&mut self, reason: &'static str) {
        if !self.in_memory {
            self.unsaved
                .rescue
                .get_or_insert((reason, self.snapshots.all()));
        }
    }

    /// Returns the last snapshot, if the state is so large that work on it should use a copy that
    /// is built from that snapshot.
    fn source_of_copy(&self, compaction: &Compaction) -> Option<(Id, Arc<Slot>)> {
        let id = compaction
            .from
            .filter(|id| id.len > SMALL_STATE_BYTES && !self.must_encode_state)?;
        Some((id, self.snapshots.get(id)?))
    }

    /// Prepares a digest.
    pub(super) fn comparison(&self, compaction: Compaction) -> Comparison {
        Comparison {
            last: self.source_of_copy(&compaction),
            compaction,
        }
    }

    /// Prepares a new snapshot.
    pub(super) fn snapshot(&mut self, compaction: Option<Compaction>) -> Snapshot {
        let last = compaction
            .as_ref()
            .and_then(|compaction| self.source_of_copy(compaction));
        let needs_file = compaction
            .as_ref()
            .is_none_or(|compaction| compaction.needs_file);
        Snapshot {
            compaction,
            last,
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
            // The whole snapshot is verified when its last part is read. The other node would only
            // notice damage at the end, and would then ask for the same snapshot again.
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

    /// Writes a part of a snapshot that this node is fetching, and verifies the checksum after the
    /// last part.
    pub(super) fn write_part(&mut self, id: Id, offset: u64, bytes: Bytes) {
        // A part at offset 0 begins a new download, which replaces any unfinished download.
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

    /// Writes old entries that another node is going to fetch.
    pub(super) fn write_archive(&mut self, offset: u64, bytes: Bytes) {
        let slot = self
            .archive
            .take()
            .map_or_else(|| self.snapshots.writer().map(|writer| writer.slot), Ok);
        self.archive = slot.as_ref().ok().cloned();
        self.spawn(move || {
            JobResult::Archived(slot.and_then(|slot| slot.write_at(&bytes, offset)))
        });
    }

    pub(super) fn read_archive(&self, part: ArchivePart) {
        let slot = self.archive.clone();
        self.spawn(move || {
            let mut bytes = vec![0; part.len];
            if slot.is_none_or(|slot| slot.read_at(&mut bytes, part.offset).is_err()) {
                bytes.clear();
            }
            JobResult::ArchiveRead(part, bytes)
        });
    }

    /// Writes the waiting backups for which a snapshot is complete.
    pub(super) fn write_backups(&mut self, manifest: &Manifest) {
        let complete = self
            .backups
            .extract_if(.., |backup| backup.least <= manifest.commands);
        for BackupRequest { path, reply, .. } in complete {
            let (slot, manifest) = (
                self.snapshots
                    .get(manifest.state)
                    .expect("the snapshot was just made"),
                manifest.clone(),
            );
            let write = move || {
                let written = backup::write(&path, &slot, &manifest);
                Some(JobResult::BackedUp(
                    reply,
                    written.map(|()| manifest.commands),
                ))
            };
            self.threads.spawn(&self.mailbox, Box::new(write));
        }
    }

    /// Ends the backups that wait for a snapshot with an error.
    pub(super) fn fail_backups(&mut self, why: &str) {
        for request in self.backups.drain(..) {
            // The caller may be gone.
            let _ = request.reply.send(Err(io::Error::other(format!(
                "no backup was written: {why}"
            ))));
        }
    }

    /// Starts to write the queued records, and to delete the snapshots that the replica no longer
    /// needs. For a replica in memory, it returns the input that confirms the records at once.
    pub(super) fn flush(&mut self, replica: &Replica) -> Option<ReplicaInput> {
        self.archive.take_if(|_| !replica.has_archive());
        while let Some((number, slot)) = self
            .snapshots
            .take_unused_slot(|id| replica.files().any(|file| file == id))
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
        // Only one write runs at a time, and it takes the file along. The records that arrive
        // meanwhile share the next write and its sync.
        let mut file = self
            .file
            .take_if(|_| !self.unsaved.records.is_empty() && !self.is_paused)?;
        self.write_began = Instant::now();
        let (mut unsaved, last) = (std::mem::take(&mut self.unsaved), self.last.unwrap_or(0));
        self.spawn(move || {
            let mut write = || {
                if let Some((reason, snapshots)) = &unsaved.rescue {
                    rescue(file.path(), snapshots, reason)?;
                    // The files are safe now, so a retry of the write must not rescue them again.
                    unsaved.rescue = None;
                }
                file.write(&unsaved.records).map(|()| last)
            };
            let written = write().map_err(|error| (error, unsaved));
            JobResult::Saved(file, written)
        });
        None
    }

    /// Handles the result of a job, and passes the inputs that follow from it to `tell`.
    pub(super) fn on_done(&mut self, done: JobResult, tell: &mut dyn FnMut(ReplicaInput)) {
        let name = &self.name;
        match done {
            JobResult::Saved(file, Ok(last)) => {
                (self.file, self.error) = (Some(file), None);
                self.mailbox
                    .meters
                    .syncs
                    .record(self.write_began.elapsed(), 1);
                tell(ReplicaInput::Saved(last));
            }
            JobResult::Saved(file, Err((error, unsaved))) => {
                self.file = Some(file);
                self.retry_later(&error, unsaved);
            }
            JobResult::Digested(digest) => {
                let digest = digest.inspect_err(|error| {
                    error!("{name} can't compare its state with the other nodes' states: {error}");
                });
                tell(ReplicaInput::Digested(digest.unwrap_or(None)));
            }
            // The caller may be gone.
            JobResult::BackedUp(reply, result) => drop(reply.send(result)),
            JobResult::NotDigested(id) => {
                tell(self.on_damaged(id));
                tell(ReplicaInput::Digested(None));
            }
            JobResult::Archived(written) => tell(self.on_archived(written)),
            JobResult::ArchiveRead(part, bytes) => {
                tell(ReplicaInput::ArchiveRead(part, bytes.into()));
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
                self.rescue("damaged");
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

    /// Queues the work of a failed write again, in front of the work that has come since.
    fn retry_later(
        &mut self,
        error: &io::Error,
        Unsaved {
            mut records,
            rescue,
        }: Unsaved,
    ) {
        error!(
            "{} can't store its log, and tries again: {error}",
            self.name
        );
        records.append(&mut self.unsaved.records);
        // A record with the whole log makes all earlier records unnecessary.
        let whole = records.iter().rposition(Record::is_whole_log);
        self.unsaved = Unsaved {
            records: records.split_off(whole.unwrap_or(0)),
            rescue: rescue.or(self.unsaved.rescue.take()),
        };
        (self.error, self.is_paused) = (Some(error.kind()), true);
        let mailbox = self.mailbox.clone();
        host::spawn(async move {
            tokio::time::sleep(RETRY_INTERVAL).await;
            mailbox.done(JobResult::Retry);
        });
    }

    fn on_archived(&self, written: io::Result<()>) -> ReplicaInput {
        let log = |error| {
            warn!(
                "{} can't keep its old entries for a node that is catching up: {error}",
                self.name
            );
        };
        ReplicaInput::Archived(written.map_err(log).is_ok())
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
        self.fail_backups(&error.to_string());
        ReplicaInput::CompactionFailed
    }
}
