//! The files of a journal, and the thread that writes them, so that the node's event loop never
//! waits for this disk.
//!
//! The part that is being written is called `FILE`. Once it is complete, it is renamed to `FILE.N`,
//! where N is its number. The writer holds a lock on `FILE.lock`.

use std::fs::{self, File, TryLockError};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::Duration;

use tracing::error;

use super::opening::Opening;
use super::part::MAGIC;
use crate::platform;
use crate::private_files::open_or_create;

/// Default maximum size of all parts of a journal, in bytes: 64 MiB.
pub const JOURNAL_SIZE_DEFAULT: u64 = 64 << 20;

/// Smallest allowed limit for the size of all parts of a journal, in bytes: 8 MiB.
pub const JOURNAL_SIZE_MIN: u64 = 8 << 20;

/// Maximum number of bytes queued for the disk.
const QUEUED_MAX: usize = 16 << 20;

/// Commands from the node's loop to the thread.
#[derive(Debug)]
pub(super) enum Command {
    /// Begin the part with this number and these bytes.
    Part(u64, Vec<u8>),
    /// Append to the current part.
    Append(Vec<u8>),
}

impl Command {
    fn len(&self) -> usize {
        let (Self::Part(_, bytes) | Self::Append(bytes)) = self;
        bytes.len()
    }
}

/// The state that the event loop and the thread share.
#[derive(Debug, Default)]
struct Shared {
    /// Bytes queued for the disk.
    queued: AtomicUsize,
    /// True once the disk has failed: nothing more is written.
    dead: AtomicBool,
}

/// The loop's handle to the thread.
#[derive(Debug)]
pub(super) struct Files {
    /// The queue to the thread; `None` after [`Files::close`].
    commands: Option<Sender<Command>>,
    /// Disconnects when the thread has ended.
    done: Receiver<()>,
    shared: Arc<Shared>,
}

impl Files {
    /// Locks the journal, renames the part that an earlier process has left, and starts the thread.
    /// Also returns the number of the first new part.
    pub(super) fn open(path: PathBuf, size: u64) -> io::Result<(Self, u64)> {
        let named = |error: io::Error| {
            let text = format!("{}: {error}", path.display());
            io::Error::new(error.kind(), text)
        };
        let lock = lock(&path).map_err(named)?;
        let number = rotate(&path).map_err(named)?;
        let shared = Arc::<Shared>::default();
        let (commands, receiver) = channel();
        let (done_tx, done) = channel::<()>();
        let mut disk = Disk {
            path,
            size,
            file: None,
            _lock: lock,
        };
        let thread_shared = Arc::clone(&shared);
        thread::Builder::new()
            .name("journal".into())
            .spawn(move || {
                disk.work(&receiver, &thread_shared);
                // Release the lock before signalling that we are done, so that the next writer can
                // take it at once.
                drop(disk);
                drop(done_tx);
            })?;
        let files = Self {
            commands: Some(commands),
            done,
            shared,
        };
        Ok((files, number))
    }

    /// Queues a command; returns `false` and does nothing if too much is queued already or the disk
    /// has failed.
    pub(super) fn send(&self, command: Command) -> bool {
        let len = command.len();
        let waiting = self.shared.queued.load(Ordering::Acquire);
        // A snapshot longer than the limit is queued alone.
        let fits = waiting == 0 || waiting + len <= QUEUED_MAX;
        if self.is_dead() || !fits {
            return false;
        }
        self.shared.queued.fetch_add(len, Ordering::AcqRel);
        let sent = self
            .commands
            .as_ref()
            .map(|commands| commands.send(command));
        matches!(sent, Some(Ok(())))
    }

    /// Returns true if the queue is less than half full.
    pub(super) fn is_half_empty(&self) -> bool {
        self.shared.queued.load(Ordering::Acquire) < QUEUED_MAX / 2
    }

    pub(super) fn is_dead(&self) -> bool {
        self.shared.dead.load(Ordering::Acquire)
    }

    /// Waits until everything is written, up to a time limit.
    pub(super) fn close(&mut self, time_limit: Duration) {
        self.commands = None;
        // Nothing is ever sent, so this returns when the thread ends, or times out if the disk
        // hangs.
        let _ = self.done.recv_timeout(time_limit);
    }
}

/// The thread's state.
struct Disk {
    /// The path of the part that is being written.
    path: PathBuf,
    /// The limit for all parts together, in bytes.
    size: u64,
    /// The part being written, and its number.
    file: Option<(File, u64)>,
    /// Keeps other processes from writing the same journal.
    _lock: File,
}

impl Disk {
    fn work(&mut self, commands: &Receiver<Command>, shared: &Shared) {
        for command in commands {
            let len = command.len();
            if let Err(why) = self.execute(command) {
                error!(
                    "cannot write the journal {}: {why}; it ends here, and the node runs on without it",
                    self.path.display()
                );
                shared.dead.store(true, Ordering::Release);
                return;
            }
            shared.queued.fetch_sub(len, Ordering::AcqRel);
        }
        if let Some((file, _)) = &self.file {
            // The node has ended; data that cannot be synced now may still reach the disk.
            let _ = file.sync_data();
        }
    }

    fn execute(&mut self, command: Command) -> io::Result<()> {
        match command {
            Command::Part(number, bytes) => {
                if let Some((file, number)) = self.file.take() {
                    file.sync_data()?;
                    fs::rename(&self.path, numbered(&self.path, number))?;
                }
                self.delete_oldest(bytes.len() as u64)?;
                let mut options = platform::private_options();
                // The file may contain messages between processes: only its owner may read it.
                let options = options.append(true).create_new(true);
                let mut file = options.open(&self.path)?;
                file.write_all(&bytes)?;
                self.file = Some((file, number));
                Ok(())
            }
            Command::Append(bytes) => match &mut self.file {
                Some((file, _)) => file.write_all(&bytes),
                None => Ok(()),
            },
        }
    }

    /// Deletes the oldest parts until the next part fits, which starts with `initial` bytes and may
    /// grow by an eighth of the limit.
    fn delete_oldest(&self, initial: u64) -> io::Result<()> {
        let mut parts = Vec::new();
        for (number, path) in rotated(&self.path)? {
            let len = fs::metadata(&path)?.len();
            parts.push((number, path, len));
        }
        let mut total: u64 = parts.iter().map(|(_, _, len)| len).sum();
        let budget = self.size - self.size / 8;
        for (_, path, len) in parts {
            if total + initial <= budget {
                break;
            }
            fs::remove_file(path)?;
            total -= len;
        }
        Ok(())
    }
}

/// Locks the journal while the result is alive; the kernel releases the lock when the process dies.
fn lock(path: &Path) -> io::Result<File> {
    let mut name = path.as_os_str().to_owned();
    name.push(".lock");
    let file = open_or_create(Path::new(&name))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => {
            Err(io::Error::other("another process is writing this journal"))
        }
        Err(TryLockError::Error(error)) => Err(error),
    }
}

/// Renames the part that an earlier process left at `path`. Returns the number of the next part.
fn rotate(path: &Path) -> io::Result<u64> {
    let last = rotated(path)?.last().map_or(0, |(number, _)| *number);
    let mut file = match File::open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(last + 1),
        Err(error) => return Err(error),
    };
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    // The earlier process has ended before it wrote anything, so there is nothing to keep.
    if bytes.is_empty() {
        fs::remove_file(path)?;
        return Ok(last + 1);
    }
    // A mistyped path must not get an unrelated file renamed, and later deleted as an old part.
    if !bytes.starts_with(MAGIC.as_bytes()) {
        return Err(io::Error::other("the existing file is not a journal"));
    }
    // Keep an unreadable part too: its end may still be useful.
    let part = Opening::read(&bytes);
    let number = part.map_or(last + 1, |part| part.head.part.max(last + 1));
    fs::rename(path, numbered(path, number))?;
    Ok(number + 1)
}

/// Returns the files of a journal, oldest first, ending with the file at `path`.
///
/// `path` may also be a single part, `FILE.N`. Then only that part is returned.
///
/// # Errors
///
/// Fails if the directory can't be read.
pub fn parts(path: &Path) -> io::Result<Vec<PathBuf>> {
    let mut parts: Vec<_> = rotated(path)?.into_iter().map(|(_, path)| path).collect();
    if path.exists() || parts.is_empty() {
        parts.push(path.to_owned());
    }
    Ok(parts)
}

fn numbered(path: &Path, number: u64) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(format!(".{number}"));
    name.into()
}

/// Returns the complete parts next to `path`, sorted by number.
fn rotated(path: &Path) -> io::Result<Vec<(u64, PathBuf)>> {
    let directory = path.parent().filter(|d| !d.as_os_str().is_empty());
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let mut found = Vec::new();
    for entry in fs::read_dir(directory.unwrap_or(Path::new(".")))? {
        let entry = entry?;
        let file_name = entry.file_name();
        let number = file_name.to_str().and_then(|file| {
            let number = file.strip_prefix(name.as_ref())?.strip_prefix('.')?;
            let number: u64 = number.parse().ok()?;
            // `parse` also accepts forms such as `07` and `+7`, which aren't names of parts.
            (file == format!("{name}.{number}")).then_some(number)
        });
        if let Some(number) = number {
            found.push((number, numbered(path, number)));
        }
    }
    found.sort_unstable();
    Ok(found)
}
