//! Files, clocks and error codes on Windows. The module `unix` has the same items, and says what
//! each is for.
//!
//! Files inherit the access control list of their directory, which this module neither reads nor
//! changes.

use std::fs::{self, File, Metadata, OpenOptions};
use std::io;
use std::os::windows::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use winapi_util::file::information;

use super::Access;

/// `CreateFileW` only opens a directory with this flag.
const FILE_FLAG_BACKUP_SEMANTICS: u32 = 0x0200_0000;

/// Winsock only binds the machine's own addresses.
pub(crate) const BINDS_MULTICAST: bool = false;
/// `WSAEMSGSIZE`.
pub(super) const TOO_LONG: i32 = 10040;
/// `WSAENETRESET` reports an expired time to live, and `WSAECONNRESET` a closed port. Both also
/// occur on sockets that aren't connected.
pub(super) const ICMP_ERRORS: &[i32] = &[10052, 10054];

/// `Instant` reads the performance counter, which already includes standby and hibernation
/// (Microsoft, "Acquiring high-resolution time stamps").
#[expect(
    clippy::disallowed_methods,
    reason = "this is the machine's real clock"
)]
pub(super) fn continuous_time() -> Duration {
    static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);
    ORIGIN.elapsed()
}

pub(crate) fn create_directory(path: &Path) -> io::Result<()> {
    fs::create_dir_all(path)
}

pub(crate) fn open_directory(path: &Path) -> io::Result<File> {
    // Only a handle with write access can be flushed.
    OpenOptions::new()
        .write(true)
        .custom_flags(FILE_FLAG_BACKUP_SEMANTICS)
        .open(path)
}

/// Returns the default options, because a file on Windows inherits the access rights of its
/// directory.
pub fn private_options() -> OpenOptions {
    OpenOptions::new()
}

#[expect(clippy::unnecessary_wraps, reason = "it can fail on other systems")]
pub(crate) fn make_private(_: &File) -> io::Result<()> {
    Ok(())
}

pub(crate) fn access(_: &Metadata) -> Access {
    Access::default()
}

pub(crate) fn write_all_at(file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
    let mut done = 0;
    while done < bytes.len() {
        match file.seek_write(&bytes[done..], offset + done as u64)? {
            0 => return Err(io::ErrorKind::WriteZero.into()),
            written => done += written,
        }
    }
    Ok(())
}

pub(crate) fn read_exact_at(file: &File, buffer: &mut [u8], offset: u64) -> io::Result<()> {
    let mut done = 0;
    while done < buffer.len() {
        match file.seek_read(&mut buffer[done..], offset + done as u64)? {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            read => done += read,
        }
    }
    Ok(())
}

/// The creation time is left out, because a file that replaces another file may inherit that file's
/// creation time ("tunneling").
pub(crate) fn file_identity(file: &File) -> io::Result<u64> {
    Ok(information(file)?.file_index())
}

pub(crate) fn link_count(file: &File) -> io::Result<u64> {
    Ok(information(file)?.number_of_links())
}
