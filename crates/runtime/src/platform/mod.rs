//! Everything that differs between operating systems: sockets, timers, files, clocks and
//! randomness. No other module of this crate asks which system it runs on. A simulation replaces
//! all of this; see [`host`](crate::host).
//!
//! Sockets and timers have two variants. The *portable* variant uses only what every system has.
//! The *Linux* variant is faster: it moves several datagrams with each system call, reads ICMP
//! errors, and uses kernel timers. Linux builds contain both, so that the portable code is always
//! compiled and can be tested there: the environment variable `RINGWRIGHT_PLATFORM=portable`
//! selects it.

mod alarm;
#[cfg(target_os = "linux")]
mod linux;
#[cfg(feature = "control")]
pub(crate) mod local_socket;
mod receiver;
pub(crate) mod socket;
mod suspension;
#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

use std::io;
use std::time::{Duration, UNIX_EPOCH};

pub use alarm::Alarm;
pub(crate) use receiver::Receiver;
pub use socket::unbound;
pub(crate) use suspension::time_suspended;
#[cfg(unix)]
pub use unix::*;
#[cfg(windows)]
pub use windows::*;

/// The environment variable that selects the portable variant.
const VARIABLE: &str = "RINGWRIGHT_PLATFORM";

/// A variant of sockets and timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Variant {
    /// Works on every system.
    Portable,
    /// Uses Linux's own system calls.
    #[cfg(target_os = "linux")]
    Linux,
}

impl Variant {
    /// The fastest variant that this system has.
    const FASTEST: Self = cfg_select! {
        target_os = "linux" => Self::Linux,
        _ => Self::Portable,
    };

    /// Returns the variant that this process uses. Fails if the environment names an unknown
    /// variant.
    fn selected() -> io::Result<Self> {
        match std::env::var_os(VARIABLE).filter(|name| !name.is_empty()) {
            None => Ok(Self::FASTEST),
            Some(name) if name == "portable" => Ok(Self::Portable),
            Some(name) => Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                format!(
                    "{VARIABLE}={}: the only value is `portable`",
                    name.display()
                ),
            )),
        }
    }
}

/// Who else can change a file or a directory.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Access {
    /// The owner's user id, unless the owner is root or this process's user.
    pub(crate) foreign_owner: Option<u32>,
    /// True if every user may write to it.
    pub(crate) is_world_writable: bool,
    /// True if a group may write to it that is neither root's group nor this process's primary
    /// group.
    pub(crate) is_writable_by_foreign_group: bool,
    /// True for a directory such as `/tmp`, in which users can't replace each other's files.
    pub(crate) is_sticky: bool,
}

/// Fills a buffer with random bytes that are suitable as a secret.
pub fn fill_random(buffer: &mut [u8]) -> io::Result<()> {
    Ok(getrandom::fill(buffer)?)
}

/// Reads a clock that all processes of this machine share, so that it doesn't begin again when this
/// process restarts. Like a node's clock, it goes on while the machine is suspended.
pub(crate) fn machine_time() -> io::Result<Duration> {
    match Variant::selected()? {
        Variant::Portable => UNIX_EPOCH.elapsed().map_err(io::Error::other),
        #[cfg(target_os = "linux")]
        Variant::Linux => Ok(nix::time::ClockId::CLOCK_BOOTTIME.now()?.into()),
    }
}

/// Returns the kernel's id of this thread; `None` on systems other than Linux.
pub(crate) fn thread_id() -> Option<u32> {
    cfg_select! {
        target_os = "linux" => nix::unistd::gettid().as_raw().try_into().ok(),
        _ => None,
    }
}
