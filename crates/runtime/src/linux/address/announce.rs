//! Tells the network that a floating address is now on this host, so that clients update their ARP
//! or neighbour caches.
//!
//! IPv4 addresses are announced by gratuitous ARP, and IPv6 addresses by unsolicited neighbour
//! advertisements. `held` calls this after a start, and whenever clients may have learnt another
//! MAC.

use std::io;
use std::net::IpAddr;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use tracing::debug;

use super::arp::Arp;
use super::error::AddressError;
use super::kernel::Place;
use super::neighbour;
use super::packet::{Hardware, PacketSocket};

/// Maximum age of the permission to announce an address, at the first attempt. The limit doubles
/// with each of the [`ATTEMPTS`].
///
/// Announcements bypass the packet filter. So a process that was paused after it got the permission
/// could otherwise announce an address that another host may have by now.
const FIRST_PERMISSION_AGE_MAX: Duration = Duration::from_millis(10);

/// Attempts to get fresh permission. Each may take twice as long as the last: a machine that is
/// late every time is slow, not paused.
const ATTEMPTS: u32 = 10;

/// Returns true if `wanted` has returned true so recently that its answer still holds. Asks again
/// if the answer took too long.
async fn has_fresh_permission<F: Future<Output = bool>>(
    wanted: &impl Fn() -> F,
    now: impl Fn() -> Instant,
) -> bool {
    for attempt in 0..ATTEMPTS {
        let asked = now();
        if !wanted().await {
            return false;
        }
        if now() < asked + FIRST_PERMISSION_AGE_MAX * (1 << attempt) {
            return true;
        }
    }
    false
}

/// Announces `count` times that `ip` is on this host. Calls `wanted` before each announcement and
/// stops once it returns false.
pub(super) async fn announce<F: Future<Output = bool>>(
    ip: IpAddr,
    place: &Place,
    count: u32,
    interval: Duration,
    wanted: impl Fn() -> F,
) -> Result<(), AddressError> {
    // An interface that isn't Ethernet has no neighbour caches to update.
    let Some(hardware) = Hardware::look_up(&place.name).await? else {
        return Ok(());
    };
    let socket = match ip {
        IpAddr::V4(_) => Some(PacketSocket::sender(&hardware).map_err(raw_socket_error)?),
        IpAddr::V6(_) => None,
    };
    for number in 0..count {
        if number > 0 {
            sleep(interval).await;
        }
        if !wanted().await {
            break;
        }
        let sent = match (ip, &socket) {
            (IpAddr::V4(ip), Some(socket)) => {
                let mut sent = Ok(());
                for arp in Arp::announcements(hardware.mac, ip) {
                    // Any wait for the socket comes before the permission is asked, so that the
                    // frame leaves right after the answer.
                    socket.writable().await?;
                    if !has_fresh_permission(&wanted, Instant::now).await {
                        return Ok(());
                    }
                    sent = sent.and(socket.send_now(&arp));
                }
                sent
            }
            (IpAddr::V6(ip), _) => {
                let socket = neighbour::open().map_err(raw_socket_error)?;
                neighbour::advertise(&socket, place.link, hardware.mac, ip)
            }
            (IpAddr::V4(_), None) => Ok(()),
        };
        match sent {
            // The packet filter drops packets from an address whose lease has expired.
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                return Err(AddressError::TooLate);
            }
            // The interface may have no carrier now, but one at the next announcement.
            Err(error) => debug!("cannot announce {ip} on {}: {error}", place.name),
            Ok(()) => {}
        }
    }
    Ok(())
}

/// Converts an error from a packet or raw socket; permission denied means that `CAP_NET_RAW` is
/// missing.
pub(super) fn raw_socket_error(error: io::Error) -> AddressError {
    match error.kind() {
        io::ErrorKind::PermissionDenied => AddressError::NotPermitted("CAP_NET_RAW"),
        _ => error.into(),
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[tokio::test]
    async fn stale_permission_is_requested_again() {
        for (pauses, last, expected, questions) in [
            (0, true, true, 1),
            (1, true, true, 2),
            (1, false, false, 2),
            (u32::MAX, true, false, ATTEMPTS),
        ] {
            let (asked, time) = (Cell::new(0), Cell::new(Instant::now()));
            let wanted = async || {
                asked.set(asked.get() + 1);
                let pauses = asked.get() <= pauses;
                if pauses {
                    time.set(time.get() + Duration::from_mins(1));
                }
                pauses || last
            };
            assert_eq!(has_fresh_permission(&wanted, || time.get()).await, expected);
            assert_eq!(asked.get(), questions);
        }
    }

    #[tokio::test]
    async fn a_slow_machine_gets_permission() {
        let time = Cell::new(Instant::now());
        let wanted = async || {
            time.set(time.get() + FIRST_PERMISSION_AGE_MAX * 100);
            true
        };
        assert!(has_fresh_permission(&wanted, || time.get()).await);
    }
}
