//! Opens a replica's files, and loads its state from them.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use ringwright_replica::{Log, Trust};
use tokio::time::sleep;
use tracing::{error, warn};

use super::backup;
use super::error::OpenError;
use super::log::LogFile;
use super::snapshots::Snapshots;
use super::state::{DynMachine, Job};
use crate::files::{self, Lock};
use crate::host;

/// A process that was just told to end may still run, so its claim is tried this often, with this pause.
const CLAIM_ATTEMPTS: u32 = 20;
const LOCK_PAUSE: Duration = Duration::from_millis(25);

/// The extension of a file that says why the others have refused a log. Without it, that log would serve after each restart until it
/// meets them again.
pub(super) const STRANGER: &str = "stranger";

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
        };
        if let Some((lock, directory, path)) = place {
            opened
                .read(&path, &lock)
                .map_err(|error| OpenError::Store(directory, error))?;
            if backup.is_some() && !opened.log.is_empty() {
                return Err(OpenError::NotEmpty(path));
            }
        }
        opened.load(backup).map(|()| opened)
    });
    Ok((opened.await.map_err(OpenError::State)??, claim))
}

impl Opened {
    fn read(&mut self, path: &Path, lock: &Lock) -> io::Result<()> {
        let (file, mut log, trust) = LogFile::open(path.to_owned(), lock.clone())?;
        let mark = path.with_extension(STRANGER);
        if let Some(why) = files::read(&mark)?.filter(|it| !it.is_empty()) {
            if !log.is_empty() {
                let (path, why, mark) = (
                    path.display(),
                    String::from_utf8_lossy(&why),
                    mark.display(),
                );
                return Err(io::Error::other(format!(
                    "{path}: {why}. Delete its files to join the others, or only {mark} to go on from it"
                )));
            }
            files::remove(&mark)?;
        }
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
                "{shown} is a copy, perhaps an old one. This replica counts again once it has caught up with the others"
            );
        }
        if lost.is_some() {
            log.lose_state();
        }
        self.needs_whole_log = file.needs_whole_log() || lost.is_some();
        (self.log, self.file) = (log, Some(file));
        Ok(())
    }

    fn load(&mut self, backup: Option<PathBuf>) -> Result<(), OpenError> {
        let state = &mut *self.state;
        // Without an entry, the next term begins with a first state anyway.
        let snapshot = self.log.snapshot().filter(|_| !self.log.is_empty());
        match (backup, snapshot) {
            (Some(path), _) => {
                self.commands =
                    backup::read(&path, state).map_err(|error| OpenError::Store(path, error))?;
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
