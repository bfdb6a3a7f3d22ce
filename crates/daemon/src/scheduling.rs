//! Sets the daemon's CPU scheduling according to `system.sched_rr` and `system.priority`.
//!
//! It runs `chrt` and `renice` from util-linux. `std` has no such call, and with the crates that
//! have one, every child process would inherit real-time scheduling.

use std::process::Command;

use ringwright_conf::Scheduling;
use ringwright_runtime::SendThread;
use ringwright_runtime::linux::lease_threads;
use tracing::{debug, warn};

/// The kernel's lowest real-time priority: ahead of all ordinary processes, behind other real-time
/// ones.
const REAL_TIME_PRIORITY: &str = "1";

/// Sets the scheduling of the threads that run the ring and renew leases. Resource agents and other
/// children keep ordinary scheduling.
pub(super) fn apply(scheduling: Scheduling) {
    let threads = [
        Some(std::process::id()),
        SendThread::get().and_then(SendThread::id),
    ];
    let threads = threads.into_iter().flatten().chain(lease_threads());
    let ids: Vec<_> = threads.map(|id| id.to_string()).collect();
    let ids: Vec<_> = ids.iter().map(String::as_str).collect();
    match scheduling {
        Scheduling::RealTime => {
            if let Err(why) = ids.iter().copied().try_for_each(chrt) {
                warn!(
                    "cannot enable real-time scheduling (system.sched_rr): {why}; the token may be late on a busy machine"
                );
                renice(-20, &ids);
            }
        }
        Scheduling::Nice(Some(nice)) => renice(nice, &ids),
        Scheduling::Nice(None) => {}
    }
}

/// Gives this process real-time scheduling if its parent has it. The address guard calls this to
/// match the daemon. A failure is ignored.
pub(super) fn follow_parent() {
    let parent = std::os::unix::process::parent_id().to_string();
    let policy = Command::new("chrt").args(["--pid", &parent]).output();
    if policy.is_ok_and(|it| String::from_utf8_lossy(&it.stdout).contains("SCHED_RR")) {
        let _ = chrt(&std::process::id().to_string());
    }
}

fn chrt(id: &str) -> Result<(), String> {
    run(
        "chrt",
        &["--reset-on-fork", "--rr", "--pid", REAL_TIME_PRIORITY, id],
    )
}

fn renice(nice: i8, ids: &[&str]) {
    match run("renice", &[&["-n", &nice.to_string(), "-p"], ids].concat()) {
        Ok(()) => debug!("nice value {nice}"),
        Err(why) => warn!("cannot set nice value {nice} (system.priority): {why}"),
    }
}

/// Runs a program until it exits; returns its error output if it fails.
fn run(program: &str, words: &[&str]) -> Result<(), String> {
    let output = Command::new(program).args(words).output();
    let output = output.map_err(|error| format!("{program}: {error}"))?;
    if output.status.success() {
        return Ok(());
    }
    Err(String::from_utf8_lossy(&output.stderr).trim().to_owned())
}
