//! Announces a held address again when clients may have learnt another host's MAC for it (RFC 5227
//! section 2.4; the same for IPv6).
//!
//! One cause is a conflicting frame, which this host sees. The other is a former holder that was
//! suspended, and on resuming answers the ARP requests that waited in its queue. Only the asking
//! client sees such an answer. So the address is also announced on a schedule ([`super::reclaim`])
//! while such a machine may resume.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};
use tracing::{debug, warn};

use super::error::AddressError;
use super::held::HeldAddress;
use super::owner::Claims;

/// Least time between two defences, so that two hosts that both have the address don't answer each
/// other without pause (`DEFEND_INTERVAL` in the RFC).
const DEFEND_INTERVAL: Duration = Duration::from_secs(10);

/// Defends an address for as long as it is held.
pub(super) async fn defend(shared: Arc<HeldAddress>) {
    let ip = shared.spec.ip;
    let mut series = shared.reclaim.subscribe();
    let mut defend_at = Instant::now();
    let mut lease = shared.lock().until();
    let mut claims = listen(&shared).await;
    while shared.is_held() {
        let next = series.borrow_and_update().map(|series| series.next);
        tokio::select! {
            // The address may have been put back, on a new interface.
            _ = series.changed() => claims = listen(&shared).await,
            claim = next_claim(claims.as_ref(), defend_at) => {
                warn!("{claim}: announcing it again");
                defend_at = Instant::now() + DEFEND_INTERVAL;
                shared.reclaim_at_once();
            }
            () = sleep_until(next.unwrap_or(defend_at)), if next.is_some() => {
                // This host may itself have been suspended. So it only announces if its lease was
                // renewed since the last announcement.
                let last = std::mem::replace(&mut lease, shared.lock().until());
                shared.reclaim.send_if_modified(|series| {
                    *series = series.and_then(|series| series.remainder(Instant::now()));
                    false
                });
                if (lease.is_none() || lease != last)
                    && let Err(error) = HeldAddress::announce(&shared, 1).await
                {
                    debug!("cannot announce {ip}: {error}");
                }
                continue;
            }
        }
        lease = shared.lock().until();
    }
}

/// Starts listening for other hosts that claim the address. Returns `None` if the address isn't
/// held, or listening fails.
async fn listen(shared: &HeldAddress) -> Option<Claims> {
    let (ip, place) = (shared.spec.ip, shared.lock().place.clone()?);
    let claims = Claims::open(ip, &place).await;
    claims
        .inspect_err(|error| debug!("cannot listen for other owners of {ip}: {error}"))
        .ok()?
}

/// Returns the next claim of another host, but not before `earliest`.
async fn next_claim(claims: Option<&Claims>, earliest: Instant) -> AddressError {
    sleep_until(earliest).await;
    if let Some(claims) = claims
        && let Ok(claim) = claims.next_owner().await
    {
        return claim;
    }
    pending().await
}
