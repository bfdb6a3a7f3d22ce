//! A snapshot of the host's network interfaces and addresses, and what follows from it: whether an
//! address is usable, and which networks are unplugged.
//!
//! This module makes no system calls; `follow` reads the snapshot from the kernel.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;

/// The protocol (`IFA_PROTO`) of addresses added by ringwright: `r`.
pub const PROTOCOL: u8 = b'r';

/// Whether an interface has a carrier, that is, a cable with a live peer (`IFF_LOWER_UP`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Carrier {
    /// The interface has a carrier.
    Up,
    /// The interface had a carrier, and has lost it.
    Lost,
    /// The interface has never had a carrier.
    #[default]
    Never,
}

/// An interface.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Link {
    /// The name, such as `eth0`.
    pub name: String,
    /// The interface is up (`IFF_UP`).
    pub up: bool,
    /// The state of its carrier.
    pub carrier: Carrier,
    /// True for the loopback interface.
    pub loopback: bool,
}

/// Whether the kernel removes an address by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lifetime {
    /// The address stays until a program removes it (`IFA_F_PERMANENT`).
    Forever,
    /// The address expires unless a program renews it.
    Limited,
}

/// An address of an interface.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Address {
    /// The index of its interface.
    pub link: u32,
    /// The address.
    pub ip: IpAddr,
    /// The length of the network prefix.
    pub prefix_len: u8,
    /// IPv6 duplicate address detection is in progress or has found a duplicate; the address can't
    /// be bound.
    pub tentative: bool,
    /// IPv6 has found another host with the address.
    pub duplicate: bool,
    /// An earlier address of the same IPv4 network exists, and is used as the source address.
    pub secondary: bool,
    /// The program that added it (`IFA_PROTO`, since Linux 5.18); 0 if unknown.
    pub protocol: u8,
    /// Whether it expires.
    pub lifetime: Lifetime,
}

/// All interfaces and addresses of this host's network namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Interfaces {
    /// The interfaces by index.
    pub links: BTreeMap<u32, Link>,
    /// Their addresses, in the kernel's order.
    pub addresses: Vec<Address>,
}

/// The state of an address: whether it can be bound and used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AddressState {
    /// No interface has it.
    Missing,
    /// The interface is down.
    Down {
        /// The interface's name.
        link: String,
    },
    /// IPv6 duplicate address detection is in progress.
    Tentative {
        /// The interface's name.
        link: String,
    },
    /// It can be bound. Without a carrier, packets don't leave the host yet.
    Usable {
        /// The interface's name.
        link: String,
        /// True if the interface has a carrier.
        carrier: bool,
    },
}

impl AddressState {
    /// Returns true if a socket can be bound to the address.
    #[must_use]
    pub fn is_usable(&self) -> bool {
        matches!(self, Self::Usable { .. })
    }

    /// Returns true if packets sent from the address leave the host.
    #[must_use]
    pub fn has_carrier(&self) -> bool {
        matches!(self, Self::Usable { carrier: true, .. })
    }
}

impl fmt::Display for AddressState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Missing => f.write_str("no interface has it"),
            Self::Down { link } => write!(f, "{link} has it, but is down"),
            Self::Tentative { link } => {
                write!(
                    f,
                    "{link} has it, duplicate address detection is in progress"
                )
            }
            Self::Usable {
                link,
                carrier: true,
            } => write!(f, "{link} has it"),
            Self::Usable {
                link,
                carrier: false,
            } => write!(f, "{link} has it, without a carrier"),
        }
    }
}

impl Interfaces {
    /// Returns the index of the interface `name`.
    #[must_use]
    pub fn link(&self, name: &str) -> Option<u32> {
        let mut links = self.links.iter();
        links.find_map(|(index, link)| (link.name == name).then_some(*index))
    }

    /// Returns all usable addresses, in the kernel's order.
    #[must_use]
    pub fn usable_addresses(&self) -> Vec<IpAddr> {
        let usable = self
            .addresses
            .iter()
            .filter(|a| self.state_of(a).is_usable());
        usable.map(|address| address.ip).collect()
    }

    /// Returns the names and networks of interfaces that are down or unplugged, except networks
    /// that another interface reaches. Format of the node attribute
    /// [`UNPLUGGED`](ringwright_node::unstable::manager::UNPLUGGED): `eth1 10.0.0.2/24`.
    #[must_use]
    pub fn unplugged(&self) -> String {
        let is_broken = |address: &&Address| {
            let link = self.links.get(&address.link);
            link.is_none_or(|link| link.carrier == Carrier::Lost)
        };
        // Floating addresses are left out, because the network of such an address moves to another
        // host with it.
        let own = self.addresses.iter().filter(|a| a.protocol != PROTOCOL);
        let (broken, others): (Vec<&Address>, Vec<_>) = own.partition(is_broken);
        let is_lost = |address: &&&Address| {
            let mut others = others.iter();
            !others.any(|other| same_network(other.ip, address.ip, address.prefix_len))
        };
        let networks = broken.iter().filter(is_lost);
        let networks = networks.map(|address| format!("{}/{}", address.ip, address.prefix_len));
        let names = self
            .links
            .values()
            .filter(|link| link.carrier == Carrier::Lost);
        let words: BTreeSet<String> = names
            .map(|link| link.name.clone())
            .chain(networks)
            .collect();
        Vec::from_iter(words).join(" ")
    }

    /// Returns the state of an address: that of the most usable interface that has it.
    #[must_use]
    pub fn state(&self, ip: IpAddr) -> AddressState {
        let entries = self
            .addresses
            .iter()
            .filter(|address| self.covers(address, ip));
        let states = entries.map(|address| self.state_of(address));
        states
            .max_by_key(usability_rank)
            .unwrap_or(AddressState::Missing)
    }

    /// Returns true if the entry `address` makes `ip` an address of this host. On the loopback
    /// interface, that holds for its whole network.
    fn covers(&self, address: &Address, ip: IpAddr) -> bool {
        let loopback = self
            .links
            .get(&address.link)
            .is_some_and(|link| link.loopback);
        address.ip == ip || loopback && same_network(address.ip, ip, address.prefix_len)
    }

    /// Returns the state of one address entry, which depends on its interface.
    fn state_of(&self, address: &Address) -> AddressState {
        match self.links.get(&address.link) {
            None => AddressState::Missing,
            Some(Link {
                name, up: false, ..
            }) => AddressState::Down { link: name.clone() },
            Some(Link { name, .. }) if address.tentative => {
                AddressState::Tentative { link: name.clone() }
            }
            Some(Link { name, carrier, .. }) => AddressState::Usable {
                link: name.clone(),
                carrier: *carrier == Carrier::Up,
            },
        }
    }
}

/// Orders the states from least to most usable.
fn usability_rank(state: &AddressState) -> u8 {
    match state {
        AddressState::Missing => 0,
        AddressState::Down { .. } => 1,
        AddressState::Tentative { .. } => 2,
        AddressState::Usable { carrier: false, .. } => 3,
        AddressState::Usable { carrier: true, .. } => 4,
    }
}

/// Returns true if two addresses are of the same family and agree in their first `prefix_len` bits.
pub(crate) fn same_network(one: IpAddr, other: IpAddr, prefix_len: u8) -> bool {
    let (one, other, bits): (u128, u128, u8) = match (one, other) {
        (IpAddr::V4(one), IpAddr::V4(other)) => {
            (u32::from(one).into(), u32::from(other).into(), 32)
        }
        (IpAddr::V6(one), IpAddr::V6(other)) => (one.into(), other.into(), 128),
        _ => return false,
    };
    let host = u32::from(bits.saturating_sub(prefix_len));
    // A shift by all 128 bits leaves nothing to compare.
    (one ^ other).checked_shr(host).unwrap_or(0) == 0
}

#[cfg(test)]
mod tests {
    use super::*;

    fn link(name: &str, up: bool, carrier: Carrier) -> Link {
        let loopback = name == "lo";
        Link {
            name: name.into(),
            up,
            carrier,
            loopback,
        }
    }

    fn address(link: u32, ip: &str, prefix_len: u8) -> Address {
        Address {
            link,
            ip: ip.parse().unwrap(),
            prefix_len,
            tentative: false,
            duplicate: false,
            secondary: false,
            protocol: 0,
            lifetime: Lifetime::Forever,
        }
    }

    fn machine() -> Interfaces {
        let links = [
            (1, link("lo", true, Carrier::Up)),
            (2, link("eth0", true, Carrier::Up)),
            (3, link("eth1", false, Carrier::Never)),
            (4, link("eth2", true, Carrier::Lost)),
        ];
        let addresses = vec![
            address(1, "127.0.0.1", 8),
            address(1, "::1", 128),
            address(2, "192.168.56.2", 24),
            Address {
                tentative: true,
                ..address(2, "fd00::2", 64)
            },
            address(3, "10.0.0.2", 24),
            address(4, "10.0.1.2", 24),
        ];
        Interfaces {
            links: links.into(),
            addresses,
        }
    }

    fn state(ip: &str) -> String {
        machine().state(ip.parse().unwrap()).to_string()
    }

    #[test]
    fn an_address_is_usable_on_an_interface_that_is_up() {
        assert_eq!(state("192.168.56.2"), "eth0 has it");
        assert_eq!(state("10.0.0.2"), "eth1 has it, but is down");
        assert_eq!(state("10.0.1.2"), "eth2 has it, without a carrier");
        assert_eq!(
            state("fd00::2"),
            "eth0 has it, duplicate address detection is in progress"
        );
        assert!(machine().state("10.0.1.2".parse().unwrap()).is_usable());
        assert!(!machine().state("10.0.0.2".parse().unwrap()).is_usable());
    }

    #[test]
    fn only_loopback_owns_its_whole_network() {
        assert_eq!(state("127.0.7.9"), "lo has it");
        assert_eq!(state("192.168.56.3"), "no interface has it");
        assert_eq!(state("::2"), "no interface has it");
    }

    #[test]
    fn the_best_interface_decides() {
        let mut machine = machine();
        machine.addresses.push(address(2, "10.0.0.2", 24));
        assert!(machine.state("10.0.0.2".parse().unwrap()).is_usable());
    }

    #[test]
    fn only_bindable_addresses_are_usable() {
        let usable: Vec<_> = machine()
            .usable_addresses()
            .iter()
            .map(ToString::to_string)
            .collect();
        assert_eq!(usable, ["127.0.0.1", "::1", "192.168.56.2", "10.0.1.2"]);
    }

    #[test]
    fn unplugged_networks_without_another_interface_are_listed() {
        let mut machine = machine();
        assert_eq!(machine.unplugged(), "10.0.1.2/24 eth2");
        machine.addresses.push(address(2, "10.0.1.3", 24));
        assert_eq!(machine.unplugged(), "eth2");
        machine.links.remove(&4);
        machine.addresses.retain(|address| address.link != 4);
        assert_eq!(machine.unplugged(), "");
    }

    #[test]
    fn networks_are_compared_by_their_prefix() {
        let same = |one: &str, other: &str, len| {
            same_network(one.parse().unwrap(), other.parse().unwrap(), len)
        };
        assert!(same("10.1.2.3", "10.1.9.9", 16));
        assert!(!same("10.1.2.3", "10.2.2.3", 16));
        assert!(same("10.1.2.3", "77.2.2.3", 0));
        assert!(same("::1", "ff::2", 0));
        assert!(!same("::1", "::2", 128));
        assert!(!same("::1", "0.0.0.1", 0));
    }
}
