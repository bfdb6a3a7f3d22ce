//! Reads a socket's error queue (`IP_RECVERR` in ip(7), `IPV6_RECVERR` in ipv6(7)), which reports datagrams that did not reach their
//! destination, even on unconnected sockets.
//!
//! A closed port shows at once that a peer's process has died. Only Linux has this queue; on other systems, nothing is reported.

#[cfg(not(target_os = "linux"))]
use std::{io, net::IpAddr};

#[cfg(not(target_os = "linux"))]
use crate::host::Report;

#[cfg(target_os = "linux")]
pub(crate) use queue::{enable, is_report, is_too_long, next};

#[cfg(target_os = "linux")]
mod queue {
    use std::io::{self, IoSliceMut};
    use std::net::IpAddr;
    use std::os::fd::{AsFd, AsRawFd};

    use nix::libc;
    use nix::sys::socket::{
        ControlMessageOwned, MsgFlags, SockaddrStorage, recvmsg, setsockopt, sockopt,
    };

    use crate::host::{QUOTED_LEN, Report};

    /// Enables the error queue for ICMP errors. From now on the kernel also reports each of them once as the error of an
    /// unrelated call: see [`is_report`].
    pub(crate) fn enable(socket: &impl AsFd, own: IpAddr) -> io::Result<()> {
        match own {
            IpAddr::V4(_) => setsockopt(socket, sockopt::Ipv4RecvErr, &true)?,
            IpAddr::V6(_) => setsockopt(socket, sockopt::Ipv6RecvErr, &true)?,
        }
        Ok(())
    }

    /// Takes the oldest report. Returns a `WouldBlock` error if there are no more.
    pub(crate) fn next(socket: &impl AsRawFd) -> io::Result<Report> {
        // Besides the error, the kernel adds other control messages that the socket has enabled, such as timestamps.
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
            ControlMessageOwned::Ipv4RecvErr(error, _)
            | ControlMessageOwned::Ipv6RecvErr(error, _) => Some(error),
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

    /// Returns true if a call's error may be an ICMP error about another datagram: the call is then retried, and the socket is fine.
    pub(crate) fn is_report(error: &io::Error) -> bool {
        const ERRORS: [i32; 10] = [
            libc::ECONNREFUSED,
            libc::EHOSTUNREACH,
            libc::ENETUNREACH,
            libc::EHOSTDOWN,
            libc::ENONET,
            libc::ENOPROTOOPT,
            libc::EPROTO,
            libc::EOPNOTSUPP,
            libc::EMSGSIZE,
            libc::EACCES,
        ];
        error
            .raw_os_error()
            .is_some_and(|code| ERRORS.contains(&code))
    }

    /// Returns true if the host refused to send a datagram because of its length.
    pub(crate) fn is_too_long(error: &io::Error) -> bool {
        error.raw_os_error() == Some(libc::EMSGSIZE)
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
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn enable<S>(_: &S, _: IpAddr) -> io::Result<()> {
    Ok(())
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn next<S>(_: &S) -> io::Result<Report> {
    Err(io::ErrorKind::WouldBlock.into())
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn is_report(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::ConnectionRefused
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn is_too_long(_: &io::Error) -> bool {
    false
}
