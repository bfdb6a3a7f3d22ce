//! Reads a socket's error queue (`IP_RECVERR` in ip(7), `IPV6_RECVERR` in ipv6(7)), which reports
//! datagrams that did not reach their destination, even on unconnected sockets.
//!
//! A closed port shows at once that a peer's process has died. Only Linux has this queue; on other
//! systems, nothing is reported.

use std::io::{self, IoSliceMut};
use std::net::IpAddr;
use std::os::fd::{AsFd, AsRawFd};

use nix::libc;
use nix::sys::socket::{
    ControlMessageOwned, MsgFlags, SockaddrStorage, recvmsg, setsockopt, sockopt,
};

use crate::host::{QUOTED_LEN, Report};

/// Enables the error queue for ICMP errors. From now on the kernel also reports each of them once
/// as the error of an unrelated call: see `is_report` in the module `socket`.
pub(super) fn enable(socket: &impl AsFd, own: IpAddr) -> io::Result<()> {
    match own {
        IpAddr::V4(_) => setsockopt(socket, sockopt::Ipv4RecvErr, &true)?,
        IpAddr::V6(_) => setsockopt(socket, sockopt::Ipv6RecvErr, &true)?,
    }
    Ok(())
}

/// Takes the oldest report. Returns a `WouldBlock` error if there are no more.
pub(super) fn next(socket: &impl AsRawFd) -> io::Result<Report> {
    // Besides the error, the kernel adds other control messages that the socket has enabled, such
    // as timestamps.
    let mut control = nix::cmsg_space!([u8; 512]);
    let mut quoted = [0; QUOTED_LEN];
    let mut contents = [IoSliceMut::new(&mut quoted)];
    let message = recvmsg::<SockaddrStorage>(
        socket.as_raw_fd(),
        &mut contents,
        Some(&mut control),
        MsgFlags::MSG_ERRQUEUE | MsgFlags::MSG_DONTWAIT,
    )?;
    let Some(to) = message.address.and_then(socket_address) else {
        return Ok(Report::Other);
    };
    let error = message.cmsgs()?.find_map(|control| match control {
        ControlMessageOwned::Ipv4RecvErr(error, _) | ControlMessageOwned::Ipv6RecvErr(error, _) => {
            Some(error)
        }
        _ => None,
    });
    let Some(error) = error else {
        return Ok(Report::Other);
    };
    let is_local = error.ee_origin == libc::SO_EE_ORIGIN_LOCAL;
    Ok(match i32::try_from(error.ee_errno) {
        Ok(libc::EMSGSIZE) if is_local => Report::TooLong(to.ip(), error.ee_info),
        Ok(libc::ECONNREFUSED) if !is_local => Report::Refused(to, quoted),
        _ => Report::Other,
    })
}

fn socket_address(address: SockaddrStorage) -> Option<std::net::SocketAddr> {
    let v4 = address
        .as_sockaddr_in()
        .map(|v4| (v4.ip(), v4.port()).into());
    v4.or_else(|| {
        address
            .as_sockaddr_in6()
            .map(|v6| (v6.ip(), v6.port()).into())
    })
}
