//! Reads the host's interfaces and addresses through rtnetlink, and tracks their changes.
//!
//! The daemon uses this to wait until its own address can be bound, and to notice an unplugged
//! cable. The types of the table are in `interfaces`.

use std::io;
use std::net::IpAddr;

use futures_util::StreamExt;
use rtnetlink::packet_route::address::{AddressAttribute, AddressFlags, AddressMessage};
use rtnetlink::packet_route::link::{LinkAttribute, LinkFlags, LinkMessage};
use rtnetlink::packet_route::{AddressFamily, RouteNetlinkMessage};
use rtnetlink::{MulticastGroup, new_multicast_connection};
use tokio::sync::watch as channel;
use tracing::{info, warn};

use crate::linux::interfaces::{Address, Carrier, Interfaces, Lifetime, Link};
use crate::linux::netlink;
use crate::linux::worker::ADDRESSES;

/// Keeps a table of this network namespace's interfaces and addresses up to date, on tokio's
/// current runtime, until all receivers are dropped.
///
/// Every change rereads the whole table. Lost messages therefore don't matter, and a mix of old and
/// new entries never lasts long.
pub async fn follow() -> io::Result<channel::Receiver<Interfaces>> {
    let (connection, _, mut changes) = new_multicast_connection(&[
        MulticastGroup::Link,
        MulticastGroup::Ipv4Ifaddr,
        MulticastGroup::Ipv6Ifaddr,
    ])?;
    // The subscription comes before the first reading, so that no change falls between the two.
    let connection = tokio::spawn(connection);
    let table = read().await?;
    let (tables, receiver) = channel::channel(table);
    tokio::spawn(async move {
        loop {
            tokio::select! {
                biased;
                () = tables.closed() => break,
                change = changes.next() => if change.is_none() { break },
            }
            // Read the table once for all changes received so far.
            while changes.try_recv().is_ok() {}
            match read().await {
                Ok(table) => {
                    tables.send_if_modified(|known| {
                        let differs = *known != table;
                        *known = table;
                        differs
                    });
                }
                Err(error) => warn!("cannot read the interfaces: {error}"),
            }
        }
        connection.abort();
    });
    Ok(receiver)
}

/// Watches whether an address can be bound, on tokio's current runtime, until all receivers are
/// dropped. Once the interface has had a carrier, the address is unusable while the carrier is
/// lost. An interface that never had one may still get it.
///
/// Receivers are notified even if a change was reverted before they looked, so the value may be
/// unchanged.
#[must_use]
pub fn watch(ip: IpAddr, mut tables: channel::Receiver<Interfaces>) -> channel::Receiver<bool> {
    let mut state = tables.borrow_and_update().state(ip);
    info!("address {ip}: {state}");
    let mut had_carrier = state.has_carrier();
    let (usable, receiver) = channel::channel(state.is_usable());
    tokio::spawn(async move {
        loop {
            tokio::select! {
                biased;
                () = usable.closed() => return,
                changed = tables.changed() => if changed.is_err() { return },
            }
            let now = tables.borrow_and_update().state(ip);
            if now != state {
                info!("address {ip}: {now}");
            }
            had_carrier = now.is_usable() && (had_carrier || now.has_carrier());
            let is_there = now.is_usable() && (now.has_carrier() || !had_carrier);
            if is_there != *usable.borrow() {
                usable.send_replace(is_there);
            }
            state = now;
        }
    });
    receiver
}

/// Reads the table on another thread: the kernel makes a reader wait for any process that changes
/// the network.
async fn read() -> io::Result<Interfaces> {
    ADDRESSES.run(interfaces).await
}

/// Reads the current interfaces and addresses.
pub(crate) fn interfaces() -> io::Result<Interfaces> {
    let links = RouteNetlinkMessage::GetLink(LinkMessage::default());
    let links = netlink::dump(links, |entry| match entry {
        RouteNetlinkMessage::NewLink(message) => Some(link(&message)),
        _ => None,
    })?;
    Ok(Interfaces {
        links: links.into_iter().collect(),
        addresses: all_addresses()?,
    })
}

/// Reads all current addresses, in the kernel's order.
pub(crate) fn all_addresses() -> io::Result<Vec<Address>> {
    let all = RouteNetlinkMessage::GetAddress(AddressMessage::default());
    netlink::dump(all, |entry| match entry {
        RouteNetlinkMessage::NewAddress(message) => address(&message),
        _ => None,
    })
}

/// Converts the kernel's description of an interface to the interface's index and a [`Link`].
pub(crate) fn link(message: &LinkMessage) -> (u32, Link) {
    let flags = message.header.flags;
    let name = message
        .attributes
        .iter()
        .find_map(|attribute| match attribute {
            LinkAttribute::IfName(name) => Some(name.clone()),
            _ => None,
        });
    let had_one =
        |attribute: &LinkAttribute| matches!(attribute, LinkAttribute::CarrierUpCount(1..));
    let carrier = if flags.contains(LinkFlags::LowerUp) {
        Carrier::Up
    } else if message.attributes.iter().any(had_one) {
        Carrier::Lost
    } else {
        Carrier::Never
    };
    let link = Link {
        name: name.unwrap_or_default(),
        up: flags.contains(LinkFlags::Up),
        carrier,
        loopback: flags.contains(LinkFlags::Loopback),
    };
    (message.header.index, link)
}

/// Converts the kernel's description of an address. Returns `None` if it contains no IP address.
pub(crate) fn address(message: &AddressMessage) -> Option<Address> {
    let mut ip = None;
    let mut flags = AddressFlags::empty();
    let mut protocol = 0;
    for attribute in &message.attributes {
        match attribute {
            // On a point-to-point link the other attribute is the peer's address.
            AddressAttribute::Local(local) => ip = Some(*local),
            AddressAttribute::Address(address) => ip = ip.or(Some(*address)),
            AddressAttribute::Flags(all) => flags = *all,
            AddressAttribute::Protocol(by) => protocol = u8::from(*by),
            _ => {}
        }
    }
    Some(Address {
        link: message.header.index,
        ip: ip?,
        prefix_len: message.header.prefix_len,
        tentative: flags.intersects(AddressFlags::Tentative | AddressFlags::Dadfailed),
        duplicate: flags.contains(AddressFlags::Dadfailed),
        // For IPv6 the same bit means that the address is temporary.
        secondary: flags.contains(AddressFlags::Secondary)
            && message.header.family == AddressFamily::Inet,
        protocol,
        lifetime: if flags.contains(AddressFlags::Permanent) {
            Lifetime::Forever
        } else {
            Lifetime::Limited
        },
    })
}
