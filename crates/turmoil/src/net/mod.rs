//! Sockets for simulated hosts, with the methods of those in `tokio::net`. They work on every host
//! and client of a simulation that has a [`Trial`](crate::Trial) or [`SimHosts`](crate::SimHosts).
//!
//! They wrap the sockets of `turmoil::net`, can talk to them, and add what turmoil lacks:
//!
//! * **TCP is a stream of bytes.** A read may return a part of one write, or several writes
//!   together. A write of more than 1,460 bytes may be short. The seed decides.
//! * **A floating address leads to its holder**, which may also bind the address. The holder
//!   answers until its lease ends or it loses power, even if its process is paused or dead.
//!   Without a holder, a connect waits and a datagram is lost. A connection to a former holder is
//!   silent, and is reset once the client's data reach the next holder.
//! * **A process that is killed sends nothing more** from its destructors, and its peers see its
//!   connections close.
//!
//! ```ignore
//! #[cfg(test)]
//! use ringwright_turmoil::net::{TcpListener, TcpStream};
//! #[cfg(not(test))]
//! use tokio::net::{TcpListener, TcpStream};
//! ```

mod tcp;
mod udp;

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use tokio::runtime::Handle;
use turmoil::ToSocketAddrs;

use crate::routes;
use crate::system::System;
pub use tcp::{OwnedReadHalf, OwnedWriteHalf, TcpListener, TcpStream};
pub use udp::UdpSocket;

async fn resolve(address: impl ToSocketAddrs) -> io::Result<SocketAddr> {
    let found = turmoil::net::lookup_host(address).await?.next();
    Ok(found.expect("turmoil finds one address"))
}

/// Returns the address that turmoil has to bind in place of `address`. turmoil only binds the
/// wildcard and the loopback address, and refuses all others as unavailable.
fn bindable(address: SocketAddr) -> SocketAddr {
    let own = System::current().and_then(|system| system.address);
    let is_local = own.is_some_and(|own| own == address.ip() || routes::holds(own, address.ip()));
    match address.ip() {
        IpAddr::V4(_) if is_local => (Ipv4Addr::UNSPECIFIED, address.port()).into(),
        IpAddr::V6(_) if is_local => (Ipv6Addr::UNSPECIFIED, address.port()).into(),
        _ => address,
    }
}

/// Adds the kind of a failure to bind to its text, for which turmoil only has the address.
fn explain_bind(error: &io::Error) -> io::Error {
    let kind = error.kind();
    io::Error::new(kind, format!("can't bind {error}: {kind}"))
}

/// Returns true while turmoil drops the tasks of a host that has crashed or was killed.
fn is_process_dead() -> bool {
    // The local tasks are dropped outside any runtime. The other tasks are dropped by a runtime
    // that is shutting down, which cancels a new task at once.
    Handle::try_current().map_or(true, |runtime| runtime.spawn(async {}).is_finished())
}
