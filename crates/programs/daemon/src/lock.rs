//! A lock file that ensures that only one daemon uses a control socket. The daemon takes it before it replaces a socket that an earlier
//! process has left behind.

use std::fs::{File, TryLockError};
use std::path::Path;

use ringwright_runtime::private_files;
use ringwright_term::Failure;

use super::status;

/// Locks a file next to the socket until the result is dropped; the kernel releases the lock if the daemon dies.
pub(super) fn take(socket: &Path) -> Result<File, Failure> {
    let path = socket.with_extension("lock");
    let fail = |error: std::io::Error| Failure::with_status(status::LOCK, error);
    if let Some(directory) = socket.parent().filter(|d| !d.as_os_str().is_empty()) {
        private_files::open_directory(directory).map_err(fail)?;
    }
    // Anyone who can open the file can lock it and so keep the daemon from starting.
    private_files::check_owner(&path).map_err(fail)?;
    let file = private_files::open_or_create(&path).map_err(fail)?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(Failure::with_status(
            status::RUNNING,
            format!(
                "a daemon with the control socket {} is already running",
                socket.display()
            ),
        )),
        Err(TryLockError::Error(error)) => {
            let why = format!("{}: {error}", path.display());
            Err(Failure::with_status(status::LOCK, why))
        }
    }
}
