//! A lock file that ensures that only one daemon uses a control socket. The daemon takes it before
//! it replaces a socket that an earlier process has left behind. The host's daemon also takes
//! corosync's lock.

use std::fs::{File, TryLockError};
use std::path::Path;

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, fcntl};
use nix::libc;
use ringwright_conf::term::Failure;
use ringwright_runtime::private_files;

use super::status;
use crate::control::default_path;

/// The file that corosync locks while it runs.
const COROSYNC_LOCK: &str = "/run/corosync.pid";

/// Takes corosync's lock until the result is dropped, so that neither daemon starts beside the
/// other. They would compete for the same ports, and clients would reach only the first daemon.
pub(super) fn exclude_corosync(socket: &Path) -> Result<Option<File>, Failure> {
    // A daemon with a socket of its own is one of several on this host, such as in a test.
    if socket != default_path() {
        return Ok(None);
    }
    // Only root can open the file, and the daemon of another user doesn't stand in for corosync.
    let Ok(file) = private_files::open_or_create(Path::new(COROSYNC_LOCK)) else {
        return Ok(None);
    };
    // corosync takes a POSIX record lock, which doesn't conflict with `File::try_lock`.
    #[expect(clippy::cast_possible_truncation, reason = "both constants are small")]
    let whole_file = libc::flock {
        l_type: libc::F_WRLCK as libc::c_short,
        l_whence: libc::SEEK_SET as libc::c_short,
        l_start: 0,
        l_len: 0,
        l_pid: 0,
    };
    match fcntl(&file, FcntlArg::F_SETLK(&whole_file)) {
        Ok(_) => Ok(Some(file)),
        Err(Errno::EAGAIN | Errno::EACCES) => Err(Failure::with_status(
            status::RUNNING,
            "corosync is already running on this host: stop it first",
        )),
        Err(error) => Err(Failure::with_status(
            status::LOCK,
            format!("{COROSYNC_LOCK}: {error}"),
        )),
    }
}

/// Locks a file next to the socket until the result is dropped; the kernel releases the lock if the
/// daemon dies.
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
