//! [`AddressError`]: why a floating address could not be acquired.
//!
//! `resource` converts these errors to OCF exit codes, and their text becomes the reason that
//! `ringwright status` shows.

use std::fmt;
use std::io;
use std::net::IpAddr;

use super::arp::{Mac, mac_text};
use super::spec::SpecError;

/// The reason why an address was not taken. Nothing was left on the host.
#[derive(Debug, thiserror::Error)]
pub enum AddressError {
    /// The parameters don't describe an address.
    Spec(SpecError),
    /// This host has no such interface.
    NoInterface(String),
    /// The interface or the prefix is not given, and no route of this host determines it.
    NoRoute(IpAddr),
    /// The address is its network's own or broadcast address.
    WholeNetwork(IpAddr),
    /// This host has the address, but ringwright did not add it, so it is left alone.
    Foreign {
        /// The address.
        ip: IpAddr,
        /// The interface that has it.
        link: String,
    },
    /// Another host on the network has the address, or is about to take it.
    Duplicate {
        /// The address.
        ip: IpAddr,
        /// The interface to that network.
        link: String,
        /// The other host's MAC, if known.
        mac: Option<Mac>,
    },
    /// IPv6 duplicate address detection did not finish in time.
    Tentative {
        /// The address.
        ip: IpAddr,
        /// The interface, which may have no carrier.
        link: String,
    },
    /// The address could not be taken before the deadline.
    TimedOut(IpAddr),
    /// The lease has expired or is shorter than [`super::LEASE_MIN`].
    TooLate,
    /// The process lacks this capability.
    NotPermitted(&'static str),
    /// The kernel refused with this error.
    Kernel(io::Error),
}

impl fmt::Display for AddressError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Spec(error) => error.fmt(f),
            Self::NoInterface(name) => write!(f, "this host has no interface {name}"),
            Self::NoRoute(ip) => write!(
                f,
                "this host has no route to {ip}: set nic and cidr_netmask"
            ),
            Self::WholeNetwork(ip) => write!(f, "{ip} is its network's own or broadcast address"),
            Self::Foreign { ip, link } => {
                write!(f, "{link} already has {ip}, which ringwright did not add")
            }
            Self::Duplicate {
                ip,
                link,
                mac: Some(mac),
            } => write!(
                f,
                "{ip} is in use on {link}'s network by {}",
                mac_text(*mac)
            ),
            Self::Duplicate { ip, link, .. } => write!(f, "{ip} is in use on {link}'s network"),
            Self::Tentative { ip, link } => write!(
                f,
                "duplicate address detection for {ip} on {link} timed out"
            ),
            Self::TimedOut(ip) => write!(f, "timed out while taking {ip}"),
            Self::TooLate => f.write_str("the lease has expired or is too short"),
            Self::NotPermitted(what) => write!(f, "this process lacks {what}"),
            Self::Kernel(error) => write!(f, "the kernel refused: {error}"),
        }
    }
}

impl From<SpecError> for AddressError {
    fn from(error: SpecError) -> Self {
        Self::Spec(error)
    }
}

impl From<io::Error> for AddressError {
    fn from(error: io::Error) -> Self {
        match error.raw_os_error() {
            // Not EACCES, which means that IPv6 is disabled.
            Some(nix::libc::EPERM) => Self::NotPermitted("CAP_NET_ADMIN"),
            _ => Self::Kernel(error),
        }
    }
}
