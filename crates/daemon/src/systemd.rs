//! Sends systemd its notifications: that the daemon is ready, and the keep-alives for the unit's
//! `WatchdogSec`. Nothing is sent unless systemd has started the daemon.

use std::time::Duration;

use ringwright_runtime::NodeHandle;
use sd_notify::{NotifyState, notify, watchdog_enabled};
use tokio::time::{sleep, timeout};
use tracing::debug;

use super::blocking;

/// Time after which the daemon is reported as started even without a ring, such as while it waits
/// for its address.
const READY_TIMEOUT: Duration = Duration::from_secs(10);

/// Sends a notification, if systemd has started this daemon. The call blocks while systemd doesn't
/// read its socket.
async fn send(state: NotifyState<'static>) {
    if let Err(error) = blocking::run(move || notify(&[state])).await {
        debug!("cannot notify systemd: {error}");
    }
}

/// Reports the daemon as ready after [`READY_TIMEOUT`], so that a node that waits for its address
/// doesn't hold up the boot.
pub(super) async fn start() {
    sleep(READY_TIMEOUT).await;
    send(NotifyState::Ready).await;
}

/// Sends keep-alives while there is no node yet. Otherwise systemd would end a daemon that waits.
pub(super) async fn keep_alive() -> std::convert::Infallible {
    while let Some(period) = watchdog_enabled() {
        send(NotifyState::Watchdog).await;
        sleep(period / 3).await;
    }
    std::future::pending().await
}

/// Reports the daemon as ready once the node is in a ring. Then sends keep-alives for as long as
/// the node's loop responds.
pub(super) async fn notify_state(handle: &NodeHandle) {
    let in_ring = handle.until(|node| node.engine().is_synchronised());
    if let Ok(Ok(())) = timeout(READY_TIMEOUT, in_ring).await {
        send(NotifyState::Ready).await;
    }
    let Some(period) = watchdog_enabled() else {
        return;
    };
    while handle.counters().await.is_ok() {
        send(NotifyState::Watchdog).await;
        sleep(period / 3).await;
    }
}
