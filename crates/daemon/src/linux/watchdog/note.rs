//! Saves the watchdog's lease in a file, so that a restarted daemon doesn't feed the watchdog
//! beyond the lease of its predecessor.
//!
//! The file's lines are: the kernel's boot id; the end of the lease by `CLOCK_MONOTONIC`, in
//! milliseconds; the time within which the host has promised to be reset, in milliseconds; and the
//! services, one on each line.

use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use nix::time::{ClockId, clock_gettime};
use ringwright_node::unstable::manager::resource::WatchdogLease;
use tokio::time::Instant;

fn boot_id() -> String {
    let id = fs::read_to_string("/proc/sys/kernel/random/boot_id");
    id.unwrap_or_default().trim().to_owned()
}

fn since_boot() -> io::Result<Duration> {
    Ok(clock_gettime(ClockId::CLOCK_MONOTONIC)?.into())
}

/// Replaces the file, or removes it if there is no lease.
pub(super) fn write(path: &Path, lease: Option<&WatchdogLease<Instant>>) -> io::Result<()> {
    let Some(lease) = lease else {
        return fs::remove_file(path)
            .or_else(|error| if path.exists() { Err(error) } else { Ok(()) });
    };
    // In this order, a pause between the two clocks shortens the lease.
    let until = since_boot()? + lease.until.saturating_duration_since(Instant::now());
    let head = [
        boot_id(),
        until.as_millis().to_string(),
        lease.reset_delay.as_millis().to_string(),
    ];
    let lines: Vec<&str> = head
        .iter()
        .chain(&lease.services)
        .map(String::as_str)
        .collect();
    let new = path.with_added_extension("new");
    fs::write(&new, lines.join("\n"))?;
    fs::rename(new, path)
}

/// Returns the lease that a process has written since the host was started.
pub(super) fn read(path: &Path) -> Option<WatchdogLease<Instant>> {
    let text = fs::read_to_string(path).ok()?;
    let mut lines = text.lines();
    lines.next().filter(|id| *id == boot_id())?;
    let mut time = || lines.next()?.parse().ok().map(Duration::from_millis);
    let (until, promise) = (time()?, time()?);
    Some(WatchdogLease {
        until: Instant::now() + until.saturating_sub(since_boot().ok()?),
        reset_delay: promise,
        services: lines.map(str::to_owned).collect(),
    })
}
