//! Opens a replica's files, and loads its state from them.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use ringwright_replica::{Config, Consent, Log, Trust};
use tokio::time::sleep;
use tracing::{error, info, warn};

use super::backup;
use super::error::OpenError;
use super::log::LogFile;
use super::snapshots::Snapshots;
use super::state::{DynMachine, Job};
use crate::error::Stopped;
use crate::files::{self, Lock};
use crate::host;

/// A process that was just told to end may still run, so its claim is tried this often, with this pause.
const CLAIM_ATTEMPTS: u32 = 20;
const LOCK_PAUSE: Duration = Duration::from_millis(25);

/// The extension of a file that says why a log has lost its vote for good. Without it, that log would wait for a majority after each
/// restart, and only learn the reason when it meets the other nodes again.
const STOPPED: &str = "stopped";
/// The reasons, as that file has them.
const REASONS: [(&str, Stopped); 2] = [
    ("retired\n", Stopped::Retired),
    ("shut out\n", Stopped::ShutOut),
];

/// Keeps a log from being opened again, if it has stopped for a reason that lasts.
pub(super) fn mark_stopped(log: &Path, why: &Stopped) -> io::Result<()> {
    let Some((text, _)) = REASONS.iter().find(|(_, reason)| reason == why) else {
        return Ok(());
    };
    let mark = log.with_extension(STOPPED);
    files::replace(mark.parent().unwrap_or(&mark), &mark, text.as_bytes()).map(drop)
}

/// Returns why a log was stopped for good. If an operator has deleted the log since, its mark is removed.
fn read_mark(path: &Path, log: &Log) -> io::Result<Option<Stopped>> {
    let mark = path.with_extension(STOPPED);
    let text = files::read(&mark)?.unwrap_or_default();
    let found = REASONS
        .into_iter()
        .find(|(word, _)| word.as_bytes() == text);
    if found.is_some() && log.is_empty() {
        return files::remove(&mark).map(|()| None);
    }
    Ok(found.map(|(_, why)| why))
}

/// The lock that says that a replica is in use. It is given up at once when the replica ends, while its last writes may take any time:
/// those hold a second lock, for which the next replica waits.
#[derive(Default)]
pub(super) struct Claim(Mutex<Option<Lock>>);

impl Claim {
    pub(super) fn release(&self) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).take();
    }
}

/// A replica before it joins the others.
pub(super) struct Opened {
    pub(super) state: Box<dyn DynMachine>,
    /// The number of commands that the state has, if the log has no snapshot; and that its own store has.
    pub(super) commands: u64,
    pub(super) stored: u64,
    pub(super) log: Log,
    /// `None` for memory.
    pub(super) file: Option<LogFile>,
    /// True if the first write must be the whole log.
    pub(super) needs_whole_log: bool,
    pub(super) snapshots: Snapshots,
    /// The highest token of the cluster whose backup the state is from; 0 if it is from none.
    pub(super) restored_token: u64,
    /// True if the state should be from a backup, but that file is missing.
    pub(super) lacks_backup: bool,
}

/// Returns the path of a replica's log. The name is percent-encoded, so that different names have different files.
fn log_path(directory: &Path, name: &str) -> PathBuf {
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

/// Returns the claim on a log, and the lock that whatever writes to its files must hold.
async fn lock(directory: &Path, log: &Path) -> Result<(Claim, Lock), OpenError> {
    let (mut claim, mut attempts) = (None, 0);
    loop {
        let (within, path) = (directory.to_owned(), log.to_owned());
        let locks = host::on_disk(move || {
            files::open_directory(&within)?;
            let Some(claim) = claim.map_or_else(
                || files::lock(&path.with_extension("lock")),
                |it| Ok(Some(it)),
            )?
            else {
                return Ok((None, None));
            };
            Ok((Some(claim), files::lock(&path.with_extension("busy"))?))
        });
        let locks = locks.await.flatten();
        let lock;
        (claim, lock) = locks.map_err(|error| OpenError::Store(directory.to_owned(), error))?;
        if let Some(lock) = lock {
            return Ok((Claim(Mutex::new(claim)), lock));
        }
        attempts += 1;
        if attempts == CLAIM_ATTEMPTS {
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

pub(super) async fn open(
    state: Box<dyn DynMachine>,
    name: &str,
    directory: Option<PathBuf>,
    backup: Option<PathBuf>,
) -> Result<(Opened, Claim), OpenError> {
    let (mut place, mut claim) = (None, Claim::default());
    if let Some(directory) = directory {
        let path = log_path(&directory, name);
        let (claimed, lock) = lock(&directory, &path).await?;
        (place, claim) = (Some((lock, directory, path)), claimed);
    }
    let opened = host::on_disk(move || {
        let mut opened = Opened {
            stored: state.stored_index().map_err(OpenError::State)?,
            state,
            commands: 0,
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
                return Err(OpenError::Stopped(path, why));
            }
            opened.inspect(file, log, trust, &lock).map_err(failed)?;
        }
        // A replica that has a log was created long ago, from this backup or otherwise.
        let backup = backup.filter(|_| opened.log.is_empty());
        opened.load(backup.as_deref()).map(|()| opened)
    });
    Ok((opened.await.map_err(OpenError::State)??, claim))
}

impl Opened {
    /// Takes the log as it was read, and finds its snapshot.
    fn inspect(
        &mut self,
        file: LogFile,
        mut log: Log,
        trust: Trust,
        lock: &Lock,
    ) -> io::Result<()> {
        let path = file.path();
        let (wanted, shown) = (log.snapshot().and_then(|(file, _)| file), path.display());
        self.snapshots = Snapshots::open(path, lock, wanted, trust == Trust::Damaged)?;
        let lost = match log.snapshot() {
            Some((Some(id), _)) if self.snapshots.get(id).is_none() => {
                Some("its snapshot is missing or damaged")
            }
            Some((None, commands)) if self.state.has_own_store() && self.stored < commands => {
                Some("its store has lost commands")
            }
            _ => None,
        };
        log.doubt(trust);
        if let Some(why) = lost.or((trust == Trust::Damaged).then_some("it is damaged")) {
            let aside = path.with_extension("damaged");
            // A full disk mustn't prevent the repair.
            let _ = files::keep_copy(path, &aside);
            error!(
                "{shown}: {why}; kept as {}. This replica counts again once the others have repaired it",
                aside.display()
            );
        } else if trust == Trust::Copied {
            warn!(
                "{shown} is a copy, perhaps an old one. It counts as a new disk, and votes once it has caught up with the others"
            );
        }
        if lost.is_some() {
            log.lose_state();
        }
        self.needs_whole_log = file.needs_whole_log() || lost.is_some();
        (self.log, self.file) = (log, Some(file));
        Ok(())
    }

    /// Returns the settings of the replica's sans-IO part, which depend on the state and on what the disk holds.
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
    }

    fn load(&mut self, backup: Option<&Path>) -> Result<(), OpenError> {
        let state = &mut *self.state;
        // Without an entry, the next term begins with a first state anyway.
        let snapshot = self.log.snapshot().filter(|_| !self.log.is_empty());
        let restored = backup.map(|path| restore(path, state)).transpose()?;
        self.lacks_backup = matches!(restored, Some(None));
        match (restored.flatten(), snapshot) {
            (Some(content), _) => {
                (self.commands, self.restored_token) = (content.commands, content.token);
            }
            (None, Some((Some(id), commands))) => {
                let slot = self.snapshots.get(id).expect("it was found");
                state
                    .load_snapshot(id.version, commands, &mut slot.reader(0, id.len))
                    .map_err(OpenError::State)?;
            }
            (None, Some((None, _))) if !state.has_own_store() => {
                return Err(OpenError::State(io::Error::other(
                    "the log belongs to a `Storage`, not to a `State`",
                )));
            }
            (None, Some((None, _))) => {}
            (None, None) => {
                self.commands = self.stored;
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

/// Replaces the state by a backup; `None` if the file is missing.
///
/// That is no error, because a node may lose its disk long after the backup was deleted, and must still join its cluster.
fn restore(path: &Path, state: &mut dyn DynMachine) -> Result<Option<backup::Content>, OpenError> {
    let content =
        backup::read(path, state).map_err(|error| OpenError::Store(path.into(), error))?;
    let path = path.display();
    if let Some(backup::Content { commands, .. }) = content {
        info!("{path} has {commands} commands. It is restored unless the replica exists already");
    } else {
        error!(
            "the backup {path} is missing. This node joins the replica if that exists, but doesn't create it"
        );
    }
    Ok(content)
}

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
