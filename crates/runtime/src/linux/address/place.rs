//! Works out the interface, prefix length and broadcast address with which a floating address is
//! added on this host.
//!
//! What the resource's parameters leave open is taken from the host's route to the address, as the
//! script `IPaddr2` does.

use std::io;
use std::net::{IpAddr, Ipv4Addr};

use super::error::AddressError;
use super::kernel::{self, Place};
use super::route::{Route, best};
use super::spec::{AddressSpec, Broadcast};
use crate::linux::interfaces::Interfaces;

impl Place {
    /// Finds the place from the given parameters and this host's routes. Blocks on the kernel.
    pub(crate) fn find(spec: &AddressSpec, table: &Interfaces) -> Result<Self, AddressError> {
        let given = spec.link.as_deref();
        let link = given.map(|name| table.link(name).ok_or_else(|| missing(name)));
        let link = link.transpose()?;
        let routes = kernel::routes(spec.ip)?;
        let route = best(&routes, spec.ip, spec.prefix_len, link);
        let link = link.or(route.map(|route| route.link));
        let prefix_len = spec.prefix_len.or(route.map(|route| route.prefix_len));
        let (Some(link), Some(prefix_len)) = (link, prefix_len) else {
            return Err(AddressError::NoRoute(spec.ip));
        };
        let name = table.links.get(&link).map(|link| link.name.clone());
        let name = name.ok_or_else(|| missing("the route's interface"))?;
        spec.check_label(&name)?;
        Ok(Self {
            link,
            name,
            prefix_len,
            broadcast: broadcast(spec, prefix_len, route)?,
        })
    }
}

fn missing(name: &str) -> AddressError {
    AddressError::NoInterface(name.to_owned())
}

/// Returns the broadcast address that the parameter `broadcast` asks for; `None` for IPv6.
fn broadcast(
    spec: &AddressSpec,
    prefix_len: u8,
    route: Option<Route>,
) -> io::Result<Option<Ipv4Addr>> {
    let IpAddr::V4(ip) = spec.ip else {
        return Ok(None);
    };
    let source = route.and_then(|route| route.source);
    Ok(match (spec.broadcast, source) {
        (Broadcast::Inherited, None) => None,
        (Broadcast::Inherited, Some(source)) => kernel::broadcast_of(source)?,
        (Broadcast::Given(broadcast), _) => Some(broadcast),
        (derived, _) => Some(with_host_bits(
            ip,
            prefix_len,
            derived == Broadcast::HostBitsSet,
        )),
    })
}

/// Returns true for the first and last address of a network, which stand for all its hosts.
pub(crate) fn is_network_or_broadcast(ip: IpAddr, prefix_len: u8) -> bool {
    let IpAddr::V4(ip) = ip else {
        return false;
    };
    // In a /31 both addresses belong to hosts (RFC 3021), and a /32 is a single host.
    prefix_len < 31
        && [true, false]
            .map(|set| with_host_bits(ip, prefix_len, set))
            .contains(&ip)
}

/// Returns `ip` with all bits after the prefix set (if `set`) or cleared.
fn with_host_bits(ip: Ipv4Addr, prefix_len: u8, set: bool) -> Ipv4Addr {
    let host = u32::MAX.checked_shr(prefix_len.into()).unwrap_or(0);
    let bits = if set {
        ip.to_bits() | host
    } else {
        ip.to_bits() & !host
    };
    Ipv4Addr::from_bits(bits)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn broadcast_address_from_host_bits() {
        let of = |ip: &str, len, set| with_host_bits(ip.parse().unwrap(), len, set).to_string();
        assert_eq!(of("192.168.56.56", 24, true), "192.168.56.255");
        assert_eq!(of("192.168.56.56", 24, false), "192.168.56.0");
        assert_eq!(of("10.1.2.3", 20, true), "10.1.15.255");
        assert_eq!(of("10.1.2.3", 32, true), "10.1.2.3");
    }

    #[test]
    fn network_and_broadcast_addresses_are_recognised() {
        let whole = |ip: &str, len| is_network_or_broadcast(ip.parse().unwrap(), len);
        assert!(whole("192.168.56.255", 24) && whole("192.168.56.0", 24));
        assert!(!whole("192.168.56.255", 23) && !whole("192.168.56.56", 24));
        assert!(!whole("10.0.0.1", 31) && !whole("10.0.0.1", 32) && !whole("2001:db8::", 64));
    }
}
