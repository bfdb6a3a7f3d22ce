//! The work that waits for a disk or takes long, which other threads do: the log, snapshots and backups.

use std::io::{self, Write};
use std::ops::ControlFlow::Continue;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ringwright_replica::{Compaction, File as Id, Part, Record};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tracing::{error, info};

use super::{Flow, RETRY_INTERVAL, Task};
use crate::replica::backup;
use crate::replica::log::LogFile;
use crate::replica::snapshots::{Slot, Snapshots, Writer};
use crate::replica::state::{DynMachine, Job};
use crate::{files, host};

/// A state whose last snapshot had at most this many bytes is encoded at once, which takes less than making a copy.
const SMALL: u64 = 1 << 20;

/// A job that has ended.
pub(super) enum Done {
    /// The number of the last record, or the records that could not be stored.
    Saved(LogFile, Result<u64, (io::Error, Vec<Record>)>),
    /// The new snapshot, and the last one if it has turned out to be damaged.
    Compacted(io::Result<Option<(Id, Arc<Slot>)>>, Option<Id>),
    /// The state, and the number of commands in its own store; `None` if the file is damaged.
    Loaded(Box<dyn DynMachine>, Id, io::Result<Option<u64>>),
    PartRead(Part, io::Result<Vec<u8>>),
    PartWritten(Id, io::Result<Writer>),
    /// A snapshot, and true if it still has its checksum.
    Checked(Id, bool),
    Emptied(usize),
    BackedUp,
    Panicked(String),
}

pub(super) struct Jobs {
    running: JoinSet<Done>,
    builder: Option<std::sync::mpsc::Sender<Box<dyn FnOnce() + Send>>>,
    in_memory: bool,
    /// The log's file, unless it is being written.
    file: Option<LogFile>,
    /// Records to be written, and the number of the last one.
    records: Vec<Record>,
    last: u64,
    /// After a failed write: when to retry.
    pub(super) retry_at: Option<Duration>,
    /// The snapshots to be kept for an operator together with the log before the next write.
    kept: Option<Vec<Arc<Slot>>>,
    snapshots: Snapshots,
    /// The snapshot that is being fetched, between its parts.
    download: Option<Writer>,
    /// True if the next snapshot mustn't rely on the last one.
    is_copy_useless: bool,
    /// The last error of a snapshot, which isn't logged again.
    failure: String,
    pub(super) backups: Vec<(PathBuf, oneshot::Sender<io::Result<u64>>)>,
}

impl Jobs {
    pub(super) fn new(file: Option<LogFile>, first: Option<Record>, snapshots: Snapshots) -> Self {
        Self {
            running: JoinSet::new(),
            builder: None,
            in_memory: file.is_none(),
            file,
            records: first.into_iter().collect(),
            last: 0,
            retry_at: None,
            kept: None,
            snapshots,
            download: None,
            is_copy_useless: false,
            failure: String::new(),
            backups: Vec::new(),
        }
    }

    fn spawn(&mut self, job: impl FnOnce() -> Done + Send + 'static) {
        // With a box, tokio's machinery for tasks is compiled once, and not for each job.
        self.spawn_boxed(Box::new(job));
    }

    fn spawn_boxed(&mut self, job: Box<dyn FnOnce() -> Done + Send>) {
        if host::simulated().is_none() {
            self.running.spawn_blocking(job);
            return;
        }
        let done = async {
            host::on_disk(job)
                .await
                .unwrap_or_else(|error| Done::Panicked(error.to_string()))
        };
        self.running.spawn(host::in_process(done));
    }

    /// Runs a job that builds a state. All of these share a thread, because the allocator keeps freed memory apart for each thread.
    fn spawn_large(&mut self, job: Box<dyn FnOnce() -> Done + Send>) {
        if host::simulated().is_some() {
            return self.spawn_boxed(job);
        }
        if self.builder.is_none() {
            let (sender, jobs) = std::sync::mpsc::channel::<Box<dyn FnOnce() + Send>>();
            let thread = std::thread::Builder::new().name("snapshots".into());
            self.builder = thread
                .spawn(|| jobs.into_iter().for_each(|job| job()))
                .ok()
                .map(|_| sender);
        }
        let Some(builder) = &self.builder else {
            return self.spawn_boxed(job);
        };
        let (done, result) = oneshot::channel();
        // If the thread has panicked, or the replica has ended, the other end is gone.
        let _ = builder.send(Box::new(|| drop(done.send(job()))));
        self.running.spawn(async {
            result
                .await
                .unwrap_or_else(|_| Done::Panicked("a snapshot has panicked".into()))
        });
    }

    /// Waits for a job. Cancel safe.
    pub(super) async fn next(&mut self) -> Done {
        match self.running.join_next().await {
            Some(done) => done.unwrap_or_else(|error| Done::Panicked(error.to_string())),
            None => std::future::pending().await,
        }
    }

    pub(super) fn keep_files(&mut self) {
        self.kept = Some(self.snapshots.all());
    }

    pub(super) fn read_part(&mut self, part: Part) {
        if let Some(slot) = self.snapshots.get(part.file) {
            let (id, whole) = (part.file, slot.clone());
            // The other node only notices damage at the end, and then asks again.
            if part.offset + part.len as u64 == id.len {
                self.spawn(move || Done::Checked(id, whole.holds(id, 0)));
            }
            self.spawn(move || {
                let mut bytes = vec![0; part.len];
                let read = slot.read_at(&mut bytes, part.offset);
                Done::PartRead(part, read.map(|()| bytes))
            });
        }
    }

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
            Done::PartWritten(id, write())
        });
    }

    /// Writes all pending records, unless the disk is busy.
    fn write_log(&mut self) {
        let is_due = !self.records.is_empty() && self.retry_at.is_none();
        if let Some(mut file) = self.file.take_if(|_| is_due) {
            let (records, last, kept) = (
                std::mem::take(&mut self.records),
                self.last,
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
                    // A full disk mustn't prevent the repair.
                    let _ = files::keep_copy(path, &path.with_added_extension("diverged"));
                }
                let written = file.write(&records).map(|()| last);
                Done::Saved(file, written.map_err(|error| (error, records)))
            });
        }
    }
}

impl Task {
    pub(super) fn save(&mut self, id: u64, record: Record) {
        let jobs = &mut self.jobs;
        if jobs.in_memory {
            return self.replica.on_saved(self.clock.elapsed(), id);
        }
        if record.is_whole_log() {
            jobs.records.clear();
        }
        jobs.records.push(record);
        jobs.last = id;
    }

    pub(super) fn compact(&mut self, compaction: Compaction) {
        let (typed, jobs) = (self.replica.state_mut(), &mut self.jobs);
        // After a restart, a store is ahead of the log until the entries are committed again.
        let Some(state) = typed
            .state
            .as_mut()
            .filter(|_| typed.stored <= compaction.commands)
        else {
            return self.replica.on_compacted(self.clock.elapsed(), Err(()));
        };
        let is_copied = |id: &Id| id.len > SMALL && !state.has_own_store() && !jobs.is_copy_useless;
        let last = compaction
            .from
            .filter(is_copied)
            .and_then(|id| Some((id, jobs.snapshots.get(id)?)));
        let (save, needs_file) = (state.begin_snapshot(last.is_some()), compaction.needs_file);
        let (format, check) = (state.format(), state.snapshot_check());
        let writer = needs_file.then(|| jobs.snapshots.writer()).transpose();
        jobs.spawn_large(Box::new(move || {
            if let Some((id, _)) = last.as_ref().filter(|(id, slot)| !slot.holds(*id, 0)) {
                return Done::Compacted(
                    Err(io::Error::other("the last one is damaged")),
                    Some(*id),
                );
            }
            let make = || {
                let mut reader = last
                    .as_ref()
                    .map(|(id, slot)| (slot.reader(0, id.len), id.version));
                let last = reader
                    .as_mut()
                    .map(|(reader, version)| (reader as &mut dyn io::Read, *version, compaction));
                let job = Job { needs_file, last };
                let Some(mut writer) = writer? else {
                    return save?(job, &mut io::sink()).map(|()| None);
                };
                save?(job, &mut writer)?;
                let id = writer.finish(format)?;
                check(&mut writer.slot.reader(0, id.len))?;
                Ok(Some((id, writer.slot)))
            };
            Done::Compacted(make(), None)
        }));
    }

    pub(super) fn load(&mut self, id: Id, commands: u64) {
        let slot = self.jobs.snapshots.get(id);
        let mut state = self
            .replica
            .state_mut()
            .state
            .take()
            .expect("one load at a time");
        self.jobs.spawn_large(Box::new(move || {
            let loaded = slot.filter(|slot| slot.holds(id, 0)).map(|slot| {
                state.load_snapshot(id.version, commands, &mut slot.reader(0, id.len))?;
                state.stored_index()
            });
            Done::Loaded(state, id, loaded.transpose())
        }));
    }

    /// Starts the jobs that no output asks for.
    pub(super) fn start_jobs(&mut self) {
        let (jobs, replica) = (&mut self.jobs, &mut self.replica);
        jobs.write_log();
        if !jobs.backups.is_empty()
            && let Some((id, commands)) = replica.take_backup()
        {
            for (path, reply) in std::mem::take(&mut jobs.backups) {
                let slot = jobs.snapshots.get(id).expect("the snapshot was just made");
                jobs.spawn(move || {
                    // The caller may be gone.
                    let _ =
                        reply.send(backup::write(&path, &slot, id, commands).map(|()| commands));
                    Done::BackedUp
                });
            }
        }
        while let Some((number, slot)) = jobs
            .snapshots
            .unused(|id| replica.files().any(|it| it == id))
        {
            jobs.spawn(move || {
                // It is tried again before the slot is filled.
                let _ = slot.path().map(files::remove);
                Done::Emptied(number)
            });
        }
    }

    pub(super) fn on_done(&mut self, done: Done) -> Flow {
        let (now, name, jobs) = (self.clock.elapsed(), &self.name, &mut self.jobs);
        match done {
            Done::Saved(file, written) => {
                jobs.file = Some(file);
                match written {
                    Ok(last) => self.replica.on_saved(now, last),
                    Err((error, mut records)) => {
                        error!("{name} can't store its log, and tries again: {error}");
                        records.append(&mut jobs.records);
                        let whole = records.iter().rposition(Record::is_whole_log);
                        jobs.records = records.split_off(whole.unwrap_or(0));
                        jobs.retry_at = Some(now + RETRY_INTERVAL);
                    }
                }
            }
            Done::Compacted(made, damaged) => self.on_compacted(made, damaged),
            Done::Loaded(state, id, loaded) => {
                let stored = match loaded {
                    Ok(stored) => stored,
                    Err(error) => return self.stop(format!("it can't load a snapshot: {error}")),
                };
                if stored.is_none() {
                    error!(
                        "{name}: its snapshot is damaged, so it fetches the state from the other nodes"
                    );
                    jobs.snapshots.forget(id);
                }
                let typed = self.replica.state_mut();
                (typed.state, typed.stored) = (Some(state), stored.unwrap_or(0));
                self.replica.on_loaded(now, stored.is_some());
            }
            Done::PartRead(part, Ok(bytes)) => self.replica.on_part_read(part, bytes.into()),
            Done::PartRead(part, Err(_)) => self.on_damaged(part.file),
            Done::PartWritten(id, written) => {
                let is_written = written.is_ok();
                match written {
                    Ok(writer) if writer.len < id.len => jobs.download = Some(writer),
                    Ok(writer) => {
                        info!("{name} has fetched a snapshot of {} bytes", id.len);
                        jobs.snapshots.keep(id, writer.slot);
                    }
                    Err(error) => error!("{name} can't store a snapshot of another node: {error}"),
                }
                self.replica.on_part_written(now, is_written);
            }
            Done::Emptied(number) => jobs.snapshots.free(number),
            Done::Checked(id, false) => self.on_damaged(id),
            Done::Checked(_, true) | Done::BackedUp => {}
            Done::Panicked(why) => return self.stop(why),
        }
        Continue(())
    }

    fn on_damaged(&mut self, id: Id) {
        error!(
            "{}: its snapshot is damaged, so it makes another one",
            self.name
        );
        self.jobs.snapshots.forget(id);
        self.replica.on_file_damaged(id);
    }

    fn on_compacted(&mut self, made: io::Result<Option<(Id, Arc<Slot>)>>, damaged: Option<Id>) {
        if let Some(id) = damaged {
            self.on_damaged(id);
        }
        let jobs = &mut self.jobs;
        jobs.is_copy_useless = made
            .as_ref()
            .is_err_and(|error| error.kind() == io::ErrorKind::Other);
        let failure = made
            .as_ref()
            .err()
            .map(io::Error::to_string)
            .unwrap_or_default();
        if failure != jobs.failure && made.is_err() {
            error!(
                "{} can't make a snapshot, so its log grows: {failure}",
                self.name
            );
        }
        if made.is_err() {
            for (_, reply) in jobs.backups.drain(..) {
                // The caller may be gone.
                let _ = reply.send(Err(io::Error::other(failure.clone())));
            }
            self.replica.cancel_backup();
        }
        jobs.failure = failure;
        let made = made.map(|made| {
            let (id, slot) = made?;
            jobs.snapshots.keep(id, slot);
            Some(id)
        });
        self.replica.on_compacted(self.clock.elapsed(), made);
    }
}
