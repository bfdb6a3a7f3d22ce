//! Helpers for benchmarks that create hosts: a check that this machine can run them, and a flag for
//! stopping cleanly after Ctrl-C.

use std::sync::atomic::{AtomicBool, Ordering};

use nix::unistd::geteuid;
use tokio::signal::unix::{SignalKind, signal};

use crate::programs::is_installed;

/// The file with the kernel's limit on the neighbour (ARP) entries of all namespaces together.
const NEIGHBOURS_MAX: &str = "/proc/sys/net/ipv4/neigh/default/gc_thresh3";

/// Checks that this machine can run hosts that need this many neighbour (ARP) entries in total.
///
/// # Errors
///
/// Returns a message for the user that says what is missing.
pub fn check_machine(neighbours: usize) -> Result<(), String> {
    if !geteuid().is_root() {
        return Err("creating network namespaces requires root".into());
    }
    if let Some(missing) = ["ip", "unshare", "nsenter"]
        .into_iter()
        .find(|it| !is_installed(it))
    {
        return Err(format!(
            "`{missing}` is missing: install iproute2 and util-linux"
        ));
    }
    let limit = std::fs::read_to_string(NEIGHBOURS_MAX).ok();
    if limit
        .and_then(|it| it.trim().parse().ok())
        .is_some_and(|it: usize| it < neighbours)
    {
        let wanted = 2 * neighbours;
        return Err(format!(
            "the hosts need more neighbours than the kernel keeps: write {wanted} to {NEIGHBOURS_MAX}"
        ));
    }
    Ok(())
}

/// Returns a flag that Ctrl-C, `kill` and the loss of the terminal set, so that the hosts can be
/// removed before the program exits.
pub fn stop_on_interrupt() -> &'static AtomicBool {
    static STOP: AtomicBool = AtomicBool::new(false);
    std::thread::spawn(|| {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build();
        // Without a runtime, Ctrl-C terminates the program as usual.
        if let Ok(runtime) = runtime {
            STOP.store(runtime.block_on(interruption()).is_ok(), Ordering::Relaxed);
        }
    });
    &STOP
}

async fn interruption() -> std::io::Result<()> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut hangup = signal(SignalKind::hangup())?;
    tokio::select! {
        _ = interrupt.recv() => {}
        _ = terminate.recv() => {}
        _ = hangup.recv() => {}
    }
    Ok(())
}
