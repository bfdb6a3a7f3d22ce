//! Checks whether this process has the capabilities that floating addresses need.
//!
//! A program can then report a missing capability when it starts, and not only at the first
//! failover.

use std::{fmt, io};

use rtnetlink::packet_route::RouteNetlinkMessage;
use rtnetlink::packet_route::address::AddressMessage;
use socket2::{Domain, Protocol, Socket, Type};

use crate::linux::netlink;

/// This process's privileges, determined by calls that change nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Privileges {
    /// Addresses can be added and removed (`CAP_NET_ADMIN`).
    pub net_admin: bool,
    /// Addresses can be probed for and announced (`CAP_NET_RAW`).
    pub net_raw: bool,
}

impl Privileges {
    /// Queries the kernel. Blocks for two system calls.
    pub fn probe() -> io::Result<Self> {
        // Try to remove an address without an interface; the kernel checks the privilege first.
        let nothing = RouteNetlinkMessage::DelAddress(AddressMessage::default());
        let refused = netlink::change(nothing, 0).err();
        let net_admin = refused.is_none_or(|error| error.raw_os_error() != Some(nix::libc::EPERM));
        let raw = Socket::new(Domain::IPV6, Type::RAW, Some(Protocol::ICMPV6));
        // Without IPv6, only packet sockets are available.
        let raw = match raw {
            Err(error) if error.raw_os_error() == Some(nix::libc::EAFNOSUPPORT) => {
                Socket::new(Domain::PACKET, Type::RAW, None)
            }
            other => other,
        };
        Ok(Self {
            net_admin,
            net_raw: raw.is_ok(),
        })
    }

    /// Returns true if no privilege is missing.
    #[must_use]
    pub fn suffice(self) -> bool {
        self.net_admin && self.net_raw
    }
}

impl fmt::Display for Privileges {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match (self.net_admin, self.net_raw) {
            (true, true) => "floating addresses can be held",
            (false, true) => {
                "floating addresses cannot be held: this process lacks CAP_NET_ADMIN"
            }
            (true, false) => {
                "floating addresses cannot be announced: this process lacks CAP_NET_RAW"
            }
            (false, false) => {
                "floating addresses cannot be held: this process lacks CAP_NET_ADMIN and CAP_NET_RAW"
            }
        })
    }
}
