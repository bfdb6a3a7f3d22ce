//! The background task that keeps an address with an exact lease in the kernel. `lease` starts one
//! for each such address.
//!
//! The task renews the address's lifetime, and puts the address back when another program removes
//! it, as network managers do when they restart.

use std::future::pending;
use std::io;
use std::os::fd::AsFd;
use std::sync::Arc;
use std::time::Duration;

use rtnetlink::sys::protocols::NETLINK_ROUTE;
use rtnetlink::sys::{Socket, SocketAddr};
use tokio::net::UdpSocket;
use tokio::time::{Instant, sleep, sleep_until};
use tracing::{debug, warn};

use super::held::HeldAddress;
use crate::linux::bpf::{Field, receive_only};
use crate::linux::worker::ADDRESSES;

/// Delay before retrying after the kernel refused to extend an address; allows for several attempts
/// within the lifetime.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Time that a program gets to finish removing addresses. `ip address flush` fails if they return
/// at once.
const REMOVAL_DELAY: Duration = Duration::from_millis(20);

/// Maintains an exact lease until it expires, then removes the address. The kernel does whatever
/// this task fails to do in time.
pub(super) async fn keep(shared: Arc<HeldAddress>) {
    let ip = shared.spec.ip;
    let removals = Removals::open();
    let removals = removals.inspect_err(|error| debug!("cannot watch {ip}: {error}"));
    let mut last_error = String::new();
    loop {
        let again = shared.clone();
        let next = match ADDRESSES.run(move || again.maintain()).await {
            Ok(Some(next)) => {
                last_error.clear();
                next
            }
            Ok(None) => break,
            Err(error) => {
                // A lasting error is logged once.
                if std::mem::replace(&mut last_error, error.to_string()) != last_error {
                    warn!("cannot maintain {ip}: {error}");
                }
                Instant::now() + RETRY_DELAY
            }
        };
        let removal = async {
            match &removals {
                Ok(removals) => removals.next().await,
                Err(_) => pending().await,
            }
        };
        tokio::select! {
            () = sleep_until(next) => {}
            () = shared.lifetime_due.notified() => {}
            () = removal => sleep(REMOVAL_DELAY).await,
        }
    }
}

/// The kernel's notices of removed addresses.
struct Removals(UdpSocket);

impl Removals {
    fn open() -> io::Result<Self> {
        use nix::libc::{RTM_DELADDR, RTMGRP_IPV4_IFADDR, RTMGRP_IPV6_IFADDR};
        let mut socket = Socket::new(NETLINK_ROUTE)?;
        // Only removals may wake the task. The kernel also reports each renewed lifetime of each
        // address.
        // The message type is at offset 4 of the netlink header, in the host's byte order, whereas
        // the filter loads it in network byte order.
        let kind = u16::from_be_bytes(RTM_DELADDR.to_ne_bytes());
        receive_only(&socket, &[(Field::Half(4), kind.into())])?;
        let groups = (RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR).unsigned_abs();
        socket.bind(&SocketAddr::new(0, groups))?;
        socket.set_non_blocking(true)?;
        // tokio doesn't support netlink sockets, but only uses `recv` of a UDP socket here, which
        // works for both.
        UdpSocket::from_std(socket.as_fd().try_clone_to_owned()?.into()).map(Self)
    }

    /// Waits until any address was removed, or may have been. Cancel safe.
    async fn next(&self) {
        let _ = self.0.recv(&mut [0]).await;
        while self.0.try_recv(&mut [0]).is_ok() {}
    }
}
