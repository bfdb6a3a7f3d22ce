//! Opens and feeds the hardware watchdog that `resources.watchdog_device` names. If the node's loop
//! hangs, the feeding stops, and the watchdog resets the host.

use std::path::Path;
use std::sync::Arc;

use ringwright_conf::Config;
use ringwright_runtime::NodeHandle;
use tracing::{error, info, warn};

use crate::linux::Watchdog;

/// Arms the configured watchdog. If it can't be opened, the node runs without it, as corosync does.
/// The file that records the watchdog's lease is next to the control socket.
pub(crate) fn open(config: &Config, control: &Path) -> Option<Arc<Watchdog>> {
    let (device, timeout) = config.watchdog()?;
    let watchdog = Watchdog::open(
        Path::new(device),
        timeout,
        &control.with_extension("watchdog"),
    )
    .inspect_err(|error| {
        error!("cannot use the watchdog {device}: {error}; nothing resets this host if it hangs");
    })
    .ok()?;
    info!(
        "the watchdog {device} resets this host {} s after its last feeding",
        watchdog.timeout().as_secs()
    );
    if !watchdog.can_fence() {
        warn!("the watchdog {device} stops when this daemon dies, so it can't fence this host");
    }
    Some(Arc::new(watchdog))
}

/// Feeds the watchdog for as long as the node's loop responds, which it also does while the node
/// waits for its address.
pub(crate) async fn feed(watchdog: Arc<Watchdog>, handle: NodeHandle) {
    while handle.counters().await.is_ok() {
        watchdog.feed().await;
    }
}
