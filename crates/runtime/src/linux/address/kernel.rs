//! The individual kernel requests that floating addresses need. They block, so async code makes
//! them with [`blocking`].

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;
use std::{fs, io};

use rtnetlink::packet_core::{NLM_F_CREATE, NLM_F_EXCL, NLM_F_REPLACE};
use rtnetlink::packet_route::address::{
    AddressAttribute, AddressFlags, AddressMessage, AddressScope, CacheInfo,
};
use rtnetlink::packet_route::link::{LinkAttribute, LinkFlags, LinkMessage};
use rtnetlink::packet_route::route::{
    RouteAddress, RouteAttribute, RouteHeader, RouteMessage, RouteScope, RouteType,
};
use rtnetlink::packet_route::{AddressFamily, RouteNetlinkMessage};
use tokio::time::Instant;
use tracing::warn;

use super::error::AddressError;
use super::lifetime::{FOREVER, expires_in_time, lifetime_seconds};
use super::route::Route;
use super::spec::AddressSpec;
pub(crate) use crate::linux::follow::{all_addresses, interfaces};
use crate::linux::interfaces::Address;
use crate::linux::worker::ADDRESSES;
use crate::linux::{follow, netlink};

pub use crate::linux::interfaces::PROTOCOL;

/// The kernel's routing table for this host's own addresses.
const TABLE_LOCAL: u8 = 255;

/// The interface of an address, and the address's settings there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Place {
    /// The interface's index.
    pub(crate) link: u32,
    pub(crate) name: String,
    /// The length of the network prefix, in bits.
    pub(crate) prefix_len: u8,
    /// The IPv4 broadcast address, if any.
    pub(crate) broadcast: Option<Ipv4Addr>,
}

/// Whether an address already exists before it is set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Presence {
    /// This host already has it.
    Present,
    /// This host doesn't have it. The kernel refuses with `EEXIST` if another program was faster.
    Absent,
    /// No other host on the network has it either, so IPv6 need not check again.
    Free,
}

/// The result of a request for a lifetime.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SetOutcome {
    /// The address is set and will be gone by the requested end.
    Done,
    /// Too little time was left, or it ran out during the request. The address is absent, or its
    /// lifetime is unchanged.
    TooLate,
    /// The lease has expired or was revoked.
    Gone,
}

/// Runs a blocking call on the thread for addresses.
pub(super) async fn blocking<T: Send + 'static>(
    call: impl FnOnce() -> Result<T, AddressError> + Send + 'static,
) -> Result<T, AddressError> {
    ADDRESSES.run(call).await
}

fn family(ip: IpAddr) -> AddressFamily {
    match ip {
        IpAddr::V4(_) => AddressFamily::Inet,
        IpAddr::V6(_) => AddressFamily::Inet6,
    }
}

/// Reads all entries for this IP, regardless of which program added them.
pub(crate) fn entries(ip: IpAddr) -> io::Result<Vec<Address>> {
    let mut entries = all_addresses()?;
    entries.retain(|address| address.ip == ip);
    Ok(entries)
}

/// Reads the broadcast address that belongs to an address of this host.
pub(crate) fn broadcast_of(ip: IpAddr) -> io::Result<Option<Ipv4Addr>> {
    let all = RouteNetlinkMessage::GetAddress(AddressMessage::default());
    let found = netlink::dump(all, |entry| match entry {
        RouteNetlinkMessage::NewAddress(message)
            if follow::address(&message).is_some_and(|address| address.ip == ip) =>
        {
            message
                .attributes
                .iter()
                .find_map(|attribute| match attribute {
                    AddressAttribute::Broadcast(broadcast) => Some(*broadcast),
                    _ => None,
                })
        }
        _ => None,
    })?;
    Ok(found.first().copied())
}

/// Reads the routes that determine the interface of a network: the connected ones for IPv4, all for
/// IPv6, and those of loopback.
pub(crate) fn routes(ip: IpAddr) -> io::Result<Vec<Route>> {
    let mut message = RouteMessage::default();
    message.header.address_family = family(ip);
    let loopback = ip.is_ipv4() && ip.is_loopback();
    netlink::dump(
        RouteNetlinkMessage::GetRoute(message),
        |entry| match entry {
            RouteNetlinkMessage::NewRoute(message) => route(&message, ip, loopback),
            _ => None,
        },
    )
}

/// Converts the kernel's description of a route. Returns `None` for a route that [`routes`] leaves
/// out.
fn route(message: &RouteMessage, ip: IpAddr, loopback: bool) -> Option<Route> {
    let header = &message.header;
    let wanted = if loopback {
        header.table == TABLE_LOCAL && header.scope == RouteScope::Host
    } else {
        header.table == RouteHeader::RT_TABLE_MAIN
            && header.kind == RouteType::Unicast
            && (ip.is_ipv6() || header.scope == RouteScope::Link)
    };
    if !wanted {
        return None;
    }
    let (mut network, mut link, mut source) = (None, None, None);
    for attribute in &message.attributes {
        match attribute {
            RouteAttribute::Destination(address) => network = route_ip(address),
            RouteAttribute::PrefSource(address) => source = route_ip(address),
            RouteAttribute::Oif(index) => link = Some(*index),
            _ => {}
        }
    }
    Some(Route {
        network: network?,
        prefix_len: header.destination_prefix_length,
        link: link?,
        source,
    })
}

/// Returns the IP address in a route's attribute, or `None` for another kind of address.
fn route_ip(address: &RouteAddress) -> Option<IpAddr> {
    match address {
        RouteAddress::Inet(ip) => Some((*ip).into()),
        RouteAddress::Inet6(ip) => Some((*ip).into()),
        _ => None,
    }
}

/// Reads the gateways of all routes, each with its interface.
pub(crate) fn gateways() -> io::Result<Vec<(u32, IpAddr)>> {
    netlink::dump(
        RouteNetlinkMessage::GetRoute(RouteMessage::default()),
        |entry| {
            let RouteNetlinkMessage::NewRoute(message) = entry else {
                return None;
            };
            let (mut link, mut gateway) = (None, None);
            for attribute in &message.attributes {
                match attribute {
                    RouteAttribute::Gateway(address) => gateway = route_ip(address),
                    RouteAttribute::Oif(index) => link = Some(*index),
                    _ => {}
                }
            }
            link.zip(gateway)
        },
    )
}

/// Reads how many frames an interface has received; `None` if it is gone.
pub(crate) fn frames_received(link: u32) -> io::Result<Option<u64>> {
    let counts = netlink::dump(
        RouteNetlinkMessage::GetLink(LinkMessage::default()),
        |entry| match entry {
            RouteNetlinkMessage::NewLink(message) if message.header.index == link => message
                .attributes
                .iter()
                .find_map(|attribute| match attribute {
                    LinkAttribute::Stats64(counters) => Some(counters.rx_packets),
                    _ => None,
                }),
            _ => None,
        },
    )?;
    Ok(counts.first().copied())
}

/// Brings an interface up.
pub(crate) fn set_up(link: u32) -> io::Result<()> {
    let mut message = LinkMessage::default();
    message.header.index = link;
    message.header.flags = LinkFlags::Up;
    message.header.change_mask = LinkFlags::Up;
    netlink::change(RouteNetlinkMessage::SetLink(message), 0)
}

/// Keeps the other addresses of a network when its first one is removed; by default the kernel
/// removes them too.
pub(crate) fn keep_secondaries(link: &str) {
    let path = format!("/proc/sys/net/ipv4/conf/{link}/promote_secondaries");
    if fs::read_to_string(&path).is_ok_and(|value| value.trim() == "1") {
        return;
    }
    if let Err(error) = fs::write(&path, "1") {
        warn!("cannot set {path}: {error}; removing this address may remove others of its network");
    }
}

/// Adds an address, or sets the lifetime of an existing one, in seconds.
pub(crate) fn set(
    spec: &AddressSpec,
    place: &Place,
    valid: u32,
    known: Presence,
) -> io::Result<()> {
    let message = |no_dad| RouteNetlinkMessage::NewAddress(message(spec, place, valid, no_dad));
    if known != Presence::Present {
        let no_dad = spec.no_dad || known == Presence::Free;
        netlink::change(message(no_dad), NLM_F_EXCL | NLM_F_CREATE)?;
    }
    // The flag only matters while the address is added. Clear it, so the address looks like one
    // added by other tools.
    if known == Presence::Present || known == Presence::Free && spec.ip.is_ipv6() && !spec.no_dad {
        netlink::change(message(spec.no_dad), NLM_F_REPLACE | NLM_F_CREATE)?;
    }
    if let Some(mut route) = own_route(spec.ip, place.link, place.prefix_len)
        && valid != FOREVER
        && !spec.no_prefix_route
    {
        route.attributes.push(RouteAttribute::Expires(valid));
        netlink::change(
            RouteNetlinkMessage::NewRoute(route),
            NLM_F_REPLACE | NLM_F_CREATE,
        )?;
    }
    Ok(())
}

/// Returns the route to the network of an IPv6 address that has a lifetime; `None` for other
/// addresses.
///
/// All IPv6 addresses of a network share one route of the kernel, and the lifetime that was set
/// last applies to it. So a leased address leaves that route alone, and has a route of its own,
/// whose metric is higher than any usual one and differs between addresses.
fn own_route(ip: IpAddr, link: u32, prefix_len: u8) -> Option<RouteMessage> {
    let (IpAddr::V6(ip), ..128) = (ip, prefix_len) else {
        return None;
    };
    let network = Ipv6Addr::from_bits(ip.to_bits() & !(u128::MAX >> prefix_len));
    let [.., a, b, c] = ip.octets();
    let mut route = RouteMessage::default();
    route.header.address_family = AddressFamily::Inet6;
    route.header.destination_prefix_length = prefix_len;
    route.header.table = RouteHeader::RT_TABLE_MAIN;
    route.header.protocol = PROTOCOL.into();
    route.header.kind = RouteType::Unicast;
    route.attributes = vec![
        RouteAttribute::Destination(RouteAddress::Inet6(network)),
        RouteAttribute::Oif(link),
        RouteAttribute::Priority(u32::from_be_bytes([PROTOCOL, a, b, c])),
    ];
    Some(route)
}

/// Like [`set`], with a lifetime chosen so that the address is gone by `until`; see
/// [`super::lifetime`].
pub(crate) fn set_until(
    spec: &AddressSpec,
    place: &Place,
    until: Instant,
    known: Presence,
) -> io::Result<SetOutcome> {
    let Some(valid) = lifetime_seconds(Instant::now(), until) else {
        return Ok(SetOutcome::TooLate);
    };
    set(spec, place, valid, known)?;
    if expires_in_time(Instant::now(), valid, until) {
        return Ok(SetOutcome::Done);
    }
    // This process was stopped or the kernel was busy in between, so take back what was granted.
    correct_late_lifetime(spec, place, until)
}

/// Corrects a request that took too long: the address gets the remaining time, or is removed.
fn correct_late_lifetime(
    spec: &AddressSpec,
    place: &Place,
    until: Instant,
) -> io::Result<SetOutcome> {
    // One second less than remains, as this request may take long too.
    let before = Instant::now() + Duration::from_secs(1);
    if let Some(valid) = lifetime_seconds(before, until) {
        set(spec, place, valid, Presence::Present)?;
        if expires_in_time(Instant::now(), valid, until) {
            return Ok(SetOutcome::Done);
        }
    }
    remove(spec.ip, place.link, place.prefix_len)?;
    Ok(SetOutcome::TooLate)
}

/// Builds the request that adds the address, or updates it, with a lifetime of `valid` seconds.
fn message(spec: &AddressSpec, place: &Place, valid: u32, no_dad: bool) -> AddressMessage {
    let mut message = AddressMessage::default();
    message.header.family = family(spec.ip);
    message.header.prefix_len = place.prefix_len;
    message.header.index = place.link;
    if spec.ip.is_ipv4() && spec.ip.is_loopback() {
        message.header.scope = AddressScope::Host;
    }
    let mut flags = AddressFlags::empty();
    flags.set(AddressFlags::Nodad, no_dad && spec.ip.is_ipv6());
    let has_own_route = spec.ip.is_ipv6() && valid != FOREVER;
    flags.set(
        AddressFlags::Noprefixroute,
        spec.no_prefix_route || has_own_route,
    );
    let mut lifetimes = CacheInfo::default();
    lifetimes.ifa_valid = valid;
    lifetimes.ifa_preferred = match spec.preferred {
        Some(preferred) if spec.ip.is_ipv6() => preferred.min(valid),
        _ => valid,
    };
    message.attributes = vec![
        AddressAttribute::Local(spec.ip),
        AddressAttribute::Address(spec.ip),
        AddressAttribute::Flags(flags),
        AddressAttribute::CacheInfo(lifetimes),
        AddressAttribute::Protocol(PROTOCOL.into()),
    ];
    let broadcast = place.broadcast.map(AddressAttribute::Broadcast);
    let label = spec.full_label(&place.name).map(AddressAttribute::Label);
    message.attributes.extend(broadcast);
    message.attributes.extend(label);
    message
}

/// Removes an address. Returns true if it was present.
pub(crate) fn remove(ip: IpAddr, link: u32, prefix_len: u8) -> io::Result<bool> {
    let mut message = AddressMessage::default();
    message.header.family = family(ip);
    message.header.prefix_len = prefix_len;
    message.header.index = link;
    message.attributes = vec![AddressAttribute::Local(ip), AddressAttribute::Address(ip)];
    let message = RouteNetlinkMessage::DelAddress(message);
    let removed = netlink::change(message, 0);
    if let Some(route) = own_route(ip, link, prefix_len) {
        // An address without a lease has no such route, and a route that can't be removed expires.
        let _ = netlink::change(RouteNetlinkMessage::DelRoute(route), 0);
    }
    match removed {
        Ok(()) => Ok(true),
        // The address or its interface is already gone.
        Err(error)
            if [nix::libc::EADDRNOTAVAIL, nix::libc::ENODEV]
                .map(Some)
                .contains(&error.raw_os_error()) =>
        {
            Ok(false)
        }
        Err(error) => Err(error),
    }
}
