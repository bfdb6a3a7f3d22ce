//! Silences the redirected ports of an address that has left this host.
//!
//! Docker and kube-proxy publish ports by destination NAT, which works whether or not the host has
//! the address. So a client that has missed the next holder's announcements would go on talking to
//! this host. The table `ringwright_left` drops such connections on the address's former interface,
//! for as long as the host doesn't have the address again. Containers on this host aren't affected.

use std::net::IpAddr;
use std::time::Duration;
use std::{fs, io};

use super::rules::{IPV4, IPV6, load};
use crate::linux::nftables::{
    Attribute, Batch, Chain, Expression, Family, Header, Key, MessageType,
};

const TABLE: &str = "ringwright_left";
const SETS: [(&str, Key); 2] = [
    ("left", Key::Ipv4OnInterface),
    ("left6", Key::Ipv6OnInterface),
];

/// Time for which a client may keep the old MAC: the longest common default, that of Cisco's
/// routers.
const MEMORY: Duration = Duration::from_hours(4);

/// Returns false if this host translates nothing. The rules would then switch connection tracking
/// on, for no purpose.
fn tracks_connections() -> bool {
    match fs::read_to_string("/proc/sys/net/netfilter/nf_conntrack_count") {
        Ok(count) => count.trim() != "0",
        Err(error) => error.kind() != io::ErrorKind::NotFound,
    }
}

/// Notes that an address has left the interface with this name. Blocks.
pub(super) fn on_address_removed(ip: IpAddr, link: &str) -> io::Result<()> {
    use Expression::{Drop, In, Interface, IsForeign, IsRedirected};
    if !tracks_connections() {
        return Ok(());
    }
    let mut batch = Batch::new();
    batch.add(
        Family::Inet,
        MessageType::AddTable,
        &Attribute::table(TABLE),
    );
    for (set, key) in SETS {
        batch.add(
            Family::Inet,
            MessageType::AddSet,
            &Attribute::set(TABLE, set, key),
        );
    }
    // The offsets of the destination of an arriving packet, and of the source of a leaving packet.
    for (chain, [four, six]) in [(Chain::Tracked, [16, 24]), (Chain::Out, [12, 8])] {
        let rule = |(version, offset, len, (set, _)): ([Expression<'static>; 2], _, _, (_, _))| {
            let has_left = [
                load(Header::Network, offset, len),
                Interface(chain, len),
                In(set),
            ];
            [
                &version[..],
                &has_left,
                &[IsRedirected, IsForeign(chain), Drop],
            ]
            .concat()
        };
        let rules = [(IPV4, four, 4, SETS[0]), (IPV6, six, 16, SETS[1])].map(rule);
        batch.set_rules(TABLE, Family::Inet, chain, rules);
    }
    let (set, mut key) = match ip {
        IpAddr::V4(ip) => (SETS[0].0, ip.octets().to_vec()),
        IpAddr::V6(ip) => (SETS[1].0, ip.octets().to_vec()),
    };
    key.extend(
        link.bytes()
            .chain(std::iter::repeat(0))
            .take(nix::libc::IFNAMSIZ),
    );
    // An entry that exists would keep its end, and the kernel refuses to delete a missing entry.
    for (request, time) in [
        (MessageType::AddElement, None),
        (MessageType::DeleteElement, None),
        (MessageType::AddElement, Some(MEMORY)),
    ] {
        batch.add(
            Family::Inet,
            request,
            &Attribute::element(TABLE, set, &key, time),
        );
    }
    batch.send()
}
