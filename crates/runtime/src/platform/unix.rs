//! Files, clocks and error codes on Linux and macOS. The module `windows` has the same items.

use std::fs::{DirBuilder, File, Metadata, OpenOptions, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;
use std::time::Duration;

use nix::libc;
use nix::time::ClockId;
use nix::unistd::{getegid, geteuid};

use super::Access;

/// The mode of files. Only the owner may read them, because a configuration contains the passwords
/// of fence devices.
const FILE_MODE: u32 = 0o600;
/// The mode of new directories.
const DIRECTORY_MODE: u32 = 0o750;

/// True if a socket can be bound to a multicast address, as the transport `udp` needs.
pub(crate) const BINDS_MULTICAST: bool = true;
/// The error of a datagram that is too long.
pub(super) const TOO_LONG: i32 = libc::EMSGSIZE;
/// The errors with which a socket call may report an ICMP message about an earlier datagram.
pub(super) const ICMP_ERRORS: &[i32] = &[
    libc::ECONNREFUSED,
    libc::EHOSTUNREACH,
    libc::ENETUNREACH,
    libc::EHOSTDOWN,
    #[cfg(target_os = "linux")]
    libc::ENONET,
    libc::ENOPROTOOPT,
    libc::EPROTO,
    libc::EOPNOTSUPP,
    libc::EMSGSIZE,
    libc::EACCES,
];

/// Reads a clock that has the rate of [`std::time::Instant`], but keeps running while the machine
/// is suspended. Source: each system's manual page of `clock_gettime`.
pub(super) fn continuous_time() -> Duration {
    let clock = ClockId::from_raw(cfg_select! {
        target_vendor = "apple" => libc::CLOCK_MONOTONIC_RAW,
        _ => libc::CLOCK_BOOTTIME,
    });
    clock.now().expect("the system has this clock").into()
}

/// Creates a directory and its parents, without access for other users.
pub(crate) fn create_directory(path: &Path) -> io::Result<()> {
    DirBuilder::new()
        .recursive(true)
        .mode(DIRECTORY_MODE)
        .create(path)
}

/// Opens a directory, so that [`File::sync_all`] makes the renames in it durable.
pub(crate) fn open_directory(path: &Path) -> io::Result<File> {
    File::open(path)
}

/// Returns options that don't follow a symbolic link, and that create a file without access for
/// other users.
pub fn private_options() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.mode(FILE_MODE).custom_flags(libc::O_NOFOLLOW);
    options
}

/// Removes other users' access to a file.
pub(crate) fn make_private(file: &File) -> io::Result<()> {
    if file.metadata()?.mode() & 0o077 != 0 {
        file.set_permissions(Permissions::from_mode(FILE_MODE))?;
    }
    Ok(())
}

/// Returns who else can change a file or a directory.
pub(crate) fn access(found: &Metadata) -> Access {
    let is_own_group = [0, getegid().as_raw()].contains(&found.gid());
    Access {
        foreign_owner: Some(found.uid()).filter(|user| ![0, geteuid().as_raw()].contains(user)),
        is_world_writable: found.mode() & 0o002 != 0,
        is_writable_by_foreign_group: found.mode() & 0o020 != 0 && !is_own_group,
        is_sticky: found.mode() & 0o1000 != 0,
    }
}

pub(crate) fn write_all_at(file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
    file.write_all_at(bytes, offset)
}

pub(crate) fn read_exact_at(file: &File, buffer: &mut [u8], offset: u64) -> io::Result<()> {
    file.read_exact_at(buffer, offset)
}

/// Returns a number that a file keeps when it is renamed, and that a copy of the file doesn't
/// share.
pub(crate) fn file_identity(file: &File) -> io::Result<u64> {
    // The creation time is mixed in, because a new file may get the inode number of a file that was
    // just removed.
    let born = creation_time(file).unwrap_or_default();
    Ok((file.metadata()?.ino() ^ born.as_secs() << 32) ^ u64::from(born.subsec_nanos()))
}

/// Returns when a file was created, since 1970. With musl, std doesn't ask the kernel for that
/// time.
#[cfg(all(target_os = "linux", target_env = "musl"))]
fn creation_time(file: &File) -> Option<Duration> {
    use rustix::fs::{AtFlags, StatxFlags, statx};
    let found = statx(file, c"", AtFlags::EMPTY_PATH, StatxFlags::BTIME).ok()?;
    let time = Duration::new(
        found.stx_btime.tv_sec.try_into().ok()?,
        found.stx_btime.tv_nsec,
    );
    (found.stx_mask & StatxFlags::BTIME.bits() != 0).then_some(time)
}

/// Returns when a file was created, since 1970.
#[cfg(not(all(target_os = "linux", target_env = "musl")))]
fn creation_time(file: &File) -> Option<Duration> {
    file.metadata()
        .ok()?
        .created()
        .ok()?
        .duration_since(std::time::UNIX_EPOCH)
        .ok()
}

/// Returns how many names a file has: 0 once it is deleted.
pub(crate) fn link_count(file: &File) -> io::Result<u64> {
    Ok(file.metadata()?.nlink())
}
