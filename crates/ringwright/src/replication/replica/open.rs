//! Opens a replica: locks its files, reads its log, checks both for damage, and loads the state
//! from the last snapshot or from a backup.
//!
//! This runs before the replica is handed to the node's event loop.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ringwright_replica::format::backup::Manifest;
use ringwright_replica::format::{FileKind, Unreadable};
use ringwright_replica::{Config, Consent, Log, LogCondition};
use ringwright_runtime::files::{self, Lock};
use ringwright_runtime::host;
use tokio::time::sleep;
use tracing::{error, info, warn};

use super::backup::Backup;
use super::error::{OpenError, unreadable};
use super::jobs::{replace_state, rescue};
use super::log::LogFile;
use super::snapshots::Snapshots;
use super::state::{DynMachine, Job, check_version};
use crate::error::Ended;

/// How often a locked replica is tried. A previous process that is just ending may still hold the
/// lock.
const CLAIM_ATTEMPTS: u32 = 20;
/// The pause between two attempts to lock the files.
const LOCK_PAUSE: Duration = Duration::from_millis(25);

/// The shortest pause between two comparisons of a [`StateMachine`](super::StateMachine).
const STATE_COMPARISON_PAUSE: Duration = Duration::from_secs(1);
/// The shortest pause between two comparisons of a [`Storage`](super::Storage), each of which reads
/// the whole store.
const STORE_COMPARISON_PAUSE: Duration = Duration::from_secs(10);

/// The extension of the file whose lock every writer of a replica's files holds.
const BUSY: &str = "busy";
/// The extension of the marker file that says why a log was permanently excluded from the voters.
/// Without that file, such a log would wait for a majority after each restart, and only learn the
/// reason when it meets the other nodes again.
const STOPPED: &str = "stopped";
/// The contents of that marker file for each reason.
const REASONS: [(&str, Ended); 3] = [
    ("diverged\n", Ended::Diverged),
    ("retired\n", Ended::Retired),
    ("shut out\n", Ended::ShutOut),
];

/// Writes the marker file that keeps a log from being opened again, if the reason is permanent.
pub(super) fn mark_stopped(log: &Path, why: &Ended) -> io::Result<()> {
    let Some((text, _)) = REASONS.iter().find(|(_, reason)| reason == why) else {
        return Ok(());
    };
    let mark = log.with_extension(STOPPED);
    files::replace(
        mark.parent().unwrap_or(&mark),
        &mark,
        &[&FileKind::Stopped.header(), text.as_bytes()].concat(),
    )
    .map(drop)
}

/// Returns why a log was stopped permanently, if it was.
fn read_mark(path: &Path, log: &Log) -> io::Result<Option<Ended>> {
    let mark = path.with_extension(STOPPED);
    let bytes = files::read(&mark)?.unwrap_or_default();
    let text = match FileKind::Stopped.content(&bytes) {
        Err(why @ Unreadable::Format(_)) => return Err(unreadable(&mark, why)),
        content => content.unwrap_or_default(),
    };
    let found = REASONS
        .into_iter()
        .find(|(word, _)| word.as_bytes() == text);
    // An operator has deleted the log since. The marker was about that log, and must not stop the
    // new one.
    if found.is_some() && log.is_empty() {
        return files::remove(&mark).map(|()| None);
    }
    Ok(found.map(|(_, why)| why))
}

/// A replica whose files have been read, before it is started.
pub(super) struct OpenedReplica {
    pub(super) state: Box<dyn DynMachine>,
    /// The index of the state's last command, if the log has no snapshot and the state isn't new.
    commands: Option<u64>,
    /// The agreed time that the state has reached, if it was restored from a backup.
    time: Duration,
    /// The number of commands that the state's own store has.
    pub(super) stored: u64,
    /// The log, as far as it was intact.
    pub(super) log: Log,
    /// The log's file; `None` for a replica in memory.
    pub(super) file: Option<LogFile>,
    /// True if the first write must be the whole log.
    pub(super) needs_whole_log: bool,
    pub(super) snapshots: Snapshots,
    /// The highest fencing token of the cluster whose backup the state was restored from; 0 without
    /// a restore.
    pub(super) restored_token: u64,
    /// True if the state should have been restored from a backup, but that file is missing.
    pub(super) lacks_backup: bool,
}

/// Returns the path of a replica's log. The name is percent-encoded, so that different names have
/// different files.
pub(crate) fn log_path(directory: &Path, name: &str) -> PathBuf {
    let encode = |byte: u8| {
        if byte.is_ascii_alphanumeric() || b"-_.".contains(&byte) {
            char::from(byte).to_string()
        } else {
            format!("%{byte:02X}")
        }
    };
    directory.join(format!(
        "replica-{}.log",
        name.bytes().map(encode).collect::<String>()
    ))
}

/// Takes both locks on a log: the lock that marks it as in use, and the lock that every writer must
/// hold.
async fn lock(directory: &Path, log: &Path) -> Result<(Option<Lock>, Lock), OpenError> {
    let (mut claim, mut attempts) = (None, 0);
    loop {
        let (within, path) = (directory.to_owned(), log.to_owned());
        let locks = host::on_disk(move || {
            files::open_directory(&within)?;
            let Some(claim) = claim.map_or_else(
                || files::lock(&path.with_extension("lock")),
                |lock| Ok(Some(lock)),
            )?
            else {
                return Ok((None, None));
            };
            Ok((Some(claim), files::lock(&path.with_extension(BUSY))?))
        });
        let locks = locks.await.flatten();
        let lock;
        (claim, lock) = locks.map_err(|error| OpenError::Store(directory.to_owned(), error))?;
        if let Some(lock) = lock {
            return Ok((claim, lock));
        }
        attempts += 1;
        if attempts == CLAIM_ATTEMPTS {
            // The first lock is released as soon as a replica ends, so its holder is still running.
            // The replica's last writes may take any time after that, so the second lock is awaited
            // without a limit.
            if claim.is_none() {
                return Err(OpenError::Locked(log.with_extension("lock")));
            }
            warn!(
                "{}: waiting for the last writes of the replica that has ended",
                log.display()
            );
        }
        sleep(LOCK_PAUSE).await;
    }
}

/// Opens a replica's files, and loads `state` from them or from `backup`. Also returns the lock
/// that marks the files as in use.
pub(super) async fn open(
    state: Box<dyn DynMachine>,
    name: &str,
    directory: Option<PathBuf>,
    backup: Option<PathBuf>,
) -> Result<(OpenedReplica, Option<Lock>), OpenError> {
    let (mut place, mut claim) = (None, None);
    if let Some(directory) = directory {
        let path = log_path(&directory, name);
        let (claimed, lock) = lock(&directory, &path).await?;
        (place, claim) = (Some((lock, directory, path)), claimed);
    }
    let name = name.to_owned();
    let opened = host::on_disk(move || {
        let mut opened = OpenedReplica {
            stored: state.stored_index().map_err(OpenError::State)?,
            state,
            commands: None,
            time: Duration::ZERO,
            log: Log::default(),
            file: None,
            needs_whole_log: false,
            snapshots: Snapshots::default(),
            restored_token: 0,
            lacks_backup: false,
        };
        if let Some((lock, directory, path)) = place {
            let failed = |error| OpenError::Store(directory.clone(), error);
            let (file, log, trust) = LogFile::open(path.clone(), lock.clone()).map_err(failed)?;
            if let Some(why) = read_mark(&path, &log).map_err(failed)? {
                return Err(OpenError::Ended(path, why));
            }
            check_version(log.state_version(), opened.state.format()).map_err(OpenError::State)?;
            opened.inspect(file, log, trust, &lock).map_err(failed)?;
        }
        // A replica that already has a log was created earlier, so the backup is ignored.
        let backup = backup.filter(|_| opened.log.is_empty());
        opened.load(&name, backup.as_deref()).map(|()| opened)
    });
    Ok((opened.await.map_err(OpenError::State)??, claim))
}

impl OpenedReplica {
    /// Takes the log as it was read, finds its snapshot, and reports any damage.
    fn inspect(
        &mut self,
        file: LogFile,
        mut log: Log,
        trust: LogCondition,
        lock: &Lock,
    ) -> io::Result<()> {
        let path = file.path();
        let (wanted, shown) = (log.snapshot().and_then(|(file, _)| file), path.display());
        self.snapshots = Snapshots::open(
            path,
            lock,
            wanted,
            matches!(trust, LogCondition::Damaged | LogCondition::Blank),
        )?;
        let lost = match log.snapshot() {
            Some((Some(id), _)) if self.snapshots.get(id).is_none() => {
                Some("its snapshot is missing or damaged")
            }
            // The log has no snapshot file, because it relies on the state's own store for the
            // commands that it has dropped. That store has to have them all.
            Some((None, _)) if self.state.has_own_store() && self.stored < log.last_executed() => {
                Some("its store has lost commands")
            }
            _ => None,
        };
        log.set_found_condition(trust);
        if let Some(why) = lost.or((trust == LogCondition::Damaged).then_some("it is damaged")) {
            let aside = rescue(path, &self.snapshots.all(), "damaged")?;
            error!(
                "{shown}: {why}; kept as {}. This replica votes again once the other nodes have repaired it",
                aside.display()
            );
        } else if trust == LogCondition::Copied {
            warn!(
                "{shown} is a copy, perhaps an old one. It counts as a new disk, and votes once a majority of other disks has repaired it, or after `recover`"
            );
        }
        if lost.is_some() {
            log.lose_state();
        }
        self.needs_whole_log = file.needs_whole_log() || lost.is_some();
        (self.log, self.file) = (log, Some(file));
        Ok(())
    }

    /// Returns the settings of the replica's sans-IO part, which depend on the state and on what
    /// the disk holds.
    pub(super) fn config(&self, node: u32, voters: BTreeSet<u32>) -> Config {
        let consent = if self.lacks_backup {
            Consent::NoBackup
        } else {
            Consent::Given
        };
        Config::new(node, voters, host::unique())
            .with_version(self.state.format())
            .with_own_store(self.state.has_own_store())
            .with_volatile_log(self.file.is_none())
            .with_consent(consent)
            .with_commands(self.commands)
            .with_stored(self.stored)
            .with_time(self.time)
            .with_time_of_day(host::since_1970())
    }

    /// Returns the shortest pause between two comparisons of the state.
    pub(super) fn comparison_pause(&self) -> Duration {
        if self.state.has_own_store() {
            STORE_COMPARISON_PAUSE
        } else {
            STATE_COMPARISON_PAUSE
        }
    }

    /// Returns the index of the last command that the state has.
    pub(super) fn index(&self) -> u64 {
        let logged = self
            .log
            .snapshot()
            .map_or(self.commands.unwrap_or(0), |snapshot| snapshot.1);
        logged.max(self.stored)
    }

    /// Loads the state from the backup or from the log's snapshot. Without either, it checks that
    /// the initial state can be encoded.
    fn load(&mut self, name: &str, backup: Option<&Path>) -> Result<(), OpenError> {
        let state = &mut *self.state;
        // A log without entries needs no snapshot, because its first term begins with an initial
        // state anyway.
        let snapshot = self.log.snapshot().filter(|_| !self.log.is_empty());
        let restored = backup
            .map(|path| {
                restore(path, name, state).map_err(|error| OpenError::Store(path.into(), error))
            })
            .transpose()?;
        self.lacks_backup = matches!(restored, Some(None));
        match (restored.flatten(), snapshot) {
            (Some(content), _) => {
                (self.commands, self.restored_token) = (Some(content.commands), content.token);
                self.time = content.time;
            }
            (None, Some((Some(id), commands))) => {
                let slot = self.snapshots.get(id).expect("it was found");
                replace_state(state, &slot, id, commands).map_err(OpenError::State)?;
            }
            (None, Some((None, _))) if !state.has_own_store() => {
                return Err(OpenError::State(io::Error::other(
                    "the log belongs to a `Storage`, not to a `StateMachine`",
                )));
            }
            (None, Some((None, _))) => {}
            (None, None) => {
                self.commands = Some(self.stored).filter(|count| *count > 0);
                check_encoding(state).map_err(|_| OpenError::Unencodable)?;
            }
        }
        if snapshot.is_none() && self.log.snapshot().is_some() {
            self.log.forget_snapshot();
            self.needs_whole_log = true;
        }
        self.stored = self.state.stored_index().map_err(OpenError::State)?;
        Ok(())
    }
}

/// Replaces the state by a backup of the replica `name`. Returns `None` if the file is missing, or
/// if the state's own store has other data.
fn restore(path: &Path, name: &str, state: &mut dyn DynMachine) -> io::Result<Option<Manifest>> {
    let (backup, stored, path) = (
        Backup::open(path, name)?,
        state.stored_index()?,
        path.display(),
    );
    let why = match backup {
        // A store that is exactly at the backup's index may stem from an earlier attempt at this
        // restore.
        Some(backup) if [0, backup.manifest.commands].contains(&stored) => {
            backup.load(state)?;
            let Manifest {
                cluster, commands, ..
            } = backup.manifest;
            info!(
                "{path} has replica {name} of cluster {cluster:016x}, up to command {commands}. It is restored unless the replica exists already"
            );
            return Ok(Some(backup.manifest));
        }
        Some(_) => "isn't restored, because the store isn't empty",
        None => "is missing",
    };
    // Neither case is an error, because a node may lose its log long after the restore, and must
    // still be able to join its cluster.
    error!(
        "the backup {path} {why}. This node joins the replica if that exists, but doesn't create it"
    );
    Ok(None)
}

/// Checks that the state can be encoded and decoded again.
fn check_encoding(state: &mut dyn DynMachine) -> io::Result<()> {
    if state.has_own_store() {
        return Ok(());
    }
    let mut bytes = Vec::new();
    state.begin_snapshot(false)?(
        Job {
            needs_file: true,
            last: None,
        },
        &mut bytes,
    )?;
    state.snapshot_check()(&mut &bytes[..])
}
