//! The guard: a second process that removes addresses when their leases end, in case the process
//! that holds them (the holder) is dead or paused.
//!
//! The kernel notifies all listening programs whenever an address gets a new lifetime, which keeps
//! some of them busy. So a lifetime should be long. But then a killed or stopped holder would leave
//! its address behind for long: routing daemons would go on announcing it, and it would answer
//! again if the packet filter's rules were flushed. The guard prevents both, and lifetimes are only
//! long while it runs.
//!
//! The holder writes a line to the guard for each renewal: the address, its interface and prefix
//! length, and the end of its lease.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Write};
use std::net::IpAddr;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use nix::sys::signal::{SigSet, Signal};
use nix::time::{ClockId, clock_gettime};
use tokio::time::Instant;

use super::kernel::{self, Place};
use super::{filter, redirected};

/// The guard's name in lists of processes, by which it also recognises itself.
const NAME: &str = "address-guard";

/// The longest wait for a line while a lease runs. The kernel's timeouts for sockets may be late by
/// an eighth of their length.
const WAIT_MAX: Duration = Duration::from_millis(50);

/// True once the program has called [`enable_guard`].
static IS_ENABLED: AtomicBool = AtomicBool::new(false);

/// The guard's process and its input. Never locked during a call that blocks.
static RUNNING: Mutex<Option<(Child, UnixStream)>> = Mutex::new(None);

fn running() -> MutexGuard<'static, Option<(Child, UnixStream)>> {
    RUNNING.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Lets this program start a copy of itself as a guard, with its first exact lease. The program's
/// `main` must then begin by calling [`run_guard`] if [`is_guard`] returns true.
///
/// Without a guard, the lifetime of a leased address is renewed every second, and the kernel
/// reports that to all programs.
pub fn enable_guard() {
    IS_ENABLED.store(true, Ordering::Relaxed);
}

/// Returns true if this process was started as a guard; see [`enable_guard`].
#[must_use]
pub fn is_guard() -> bool {
    std::env::args_os().next().is_some_and(|name| name == NAME)
}

/// Returns the time on the clock that both processes share.
fn monotonic() -> Duration {
    let now = clock_gettime(ClockId::CLOCK_MONOTONIC);
    now.expect("Linux has a monotonic clock").into()
}

/// Starts the guard if it is enabled and doesn't run, and tells it of a lease. Returns false if
/// there is no guard. Blocks.
pub(super) fn start(ip: IpAddr, place: &Place, until: Instant) -> io::Result<bool> {
    if !IS_ENABLED.load(Ordering::Relaxed) || tell(ip, Some((place, until))) {
        return Ok(IS_ENABLED.load(Ordering::Relaxed));
    }
    let ended = running().take();
    if let Some((mut process, _input)) = ended {
        process.kill()?;
        process.wait()?;
    }
    let (input, output) = UnixStream::pair()?;
    input.set_nonblocking(true)?;
    // This path still works after an upgrade has replaced the program's file.
    let process = Command::new("/proc/self/exe")
        .arg0(NAME)
        .stdin(OwnedFd::from(output))
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        // Signals from a terminal are meant for the holder.
        .process_group(0)
        .spawn()?;
    *running() = Some((process, input));
    Ok(tell(ip, Some((place, until))))
}

/// Tells the guard when to remove an address, or that it shouldn't. Returns false if there is no
/// guard. Never blocks.
pub(super) fn tell(ip: IpAddr, lease: Option<(&Place, Instant)>) -> bool {
    let mut running = running();
    let Some((process, input)) = &mut *running else {
        return false;
    };
    let line = match lease {
        Some((
            Place {
                link,
                name,
                prefix_len,
                ..
            },
            until,
        )) => {
            // The clocks are read in this order, so that a pause in between makes the end earlier.
            let end = monotonic() + until.saturating_duration_since(Instant::now());
            format!("{ip} {link} {name} {prefix_len} {}\n", end.as_millis())
        }
        None => format!("{ip}\n"),
    };
    let is_told = input.write_all(line.as_bytes()).is_ok();
    if !is_told {
        // A guard that has missed a line would remove an address that is still held. No later line
        // may reach it either.
        let _ = process.kill();
        let _ = input.shutdown(std::net::Shutdown::Both);
    }
    is_told
}

/// A lease that the guard watches.
struct WatchedLease {
    place: Place,
    /// The end of the lease, by [`monotonic`].
    end: Duration,
}

/// Parses a line of [`tell`].
fn parse(text: &str) -> Option<(IpAddr, Option<WatchedLease>)> {
    let words: Vec<_> = text.split_whitespace().collect();
    let watched = match words[..] {
        [_, link, name, prefix_len, end] => Some(WatchedLease {
            place: Place {
                link: link.parse().ok()?,
                name: name.to_owned(),
                prefix_len: prefix_len.parse().ok()?,
                broadcast: None,
            },
            end: Duration::from_millis(end.parse().ok()?),
        }),
        _ => None,
    };
    Some((words.first()?.parse().ok()?, watched))
}

/// Runs the guard, until the process that started it has ended and so have all of that process's
/// leases.
///
/// # Errors
/// Fails if standard input isn't the socket that the holder has passed on.
pub fn run_guard() -> io::Result<()> {
    let _ = std::fs::write("/proc/self/comm", NAME);
    // A signal to all processes of a service must not end the guard before the leases.
    SigSet::from_iter([Signal::SIGTERM, Signal::SIGINT, Signal::SIGHUP]).thread_block()?;
    let mut input = BufReader::new(UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?));
    let (mut leases, mut line) = (BTreeMap::<IpAddr, WatchedLease>::new(), String::new());
    let left = |leases: &BTreeMap<_, WatchedLease>| {
        leases
            .values()
            .map(|lease| lease.end.saturating_sub(monotonic()))
            .min()
    };
    loop {
        // A socket's timeout must not be zero. Without leases, the guard waits for ever.
        let wait = left(&leases).map(|left| left.clamp(Duration::from_millis(1), WAIT_MAX));
        input.get_ref().set_read_timeout(wait)?;
        match input.read_line(&mut line) {
            // Leases only end once all lines have been read, since a later line may renew them.
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                remove_expired(&mut leases, false);
            }
            Ok(0) | Err(_) => break,
            Ok(_) => match parse(&std::mem::take(&mut line)) {
                Some((ip, Some(watched))) => drop(leases.insert(ip, watched)),
                Some((ip, None)) => drop(leases.remove(&ip)),
                None => {}
            },
        }
    }
    // The holder has ended, so nothing renews the leases any more. Wait for each to end.
    while let Some(left) = left(&leases) {
        std::thread::park_timeout(left);
        remove_expired(&mut leases, true);
    }
    Ok(())
}

/// Removes the addresses whose leases have ended. An address that can't be removed stays silent
/// until its lifetime ends.
fn remove_expired(leases: &mut BTreeMap<IpAddr, WatchedLease>, has_holder_ended: bool) {
    let now = monotonic();
    let expired = leases.extract_if(.., |_, watched| watched.end <= now);
    // A new process may have taken the address over.
    let left =
        expired.filter(|(ip, _)| !(has_holder_ended && filter::is_leased(*ip).unwrap_or(false)));
    let removed = left.filter(|(ip, lease)| {
        kernel::remove(*ip, lease.place.link, lease.place.prefix_len).unwrap_or(false)
    });
    // All addresses are removed first, because a transaction may have to wait.
    for (ip, watched) in removed.collect::<Vec<_>>() {
        let _ = redirected::on_address_removed(ip, &watched.place.name)
            .and_then(|()| filter::forget_expired(ip));
    }
}
