//! Detects when a floating IPv4 address has come to stand before the host's own addresses on an
//! interface. `held` then removes the floating address and adds it again, which moves it to the
//! end.
//!
//! The order matters because the kernel uses the first address of a network as the source address,
//! and programs that look for "the host's address" take the first one of an interface. It goes
//! wrong if the host's own address is removed and added again while the floating address stays.

use super::kernel::PROTOCOL;
use crate::linux::interfaces::{Address, same_network};

/// Returns true if `floating` stands before one of the host's own addresses that should come first.
/// `all` are the host's addresses in the kernel's order, including `floating`.
pub(super) fn precedes_own_address(floating: &Address, all: &[Address]) -> bool {
    // Kernels without address protocols can't tell other floating addresses from the host's own.
    if floating.ip.is_ipv6() || floating.protocol != PROTOCOL {
        return false;
    }
    let own = |other: &&Address| {
        other.link == floating.link && other.ip.is_ipv4() && other.protocol != PROTOCOL
    };
    let place = all.iter().position(|other| other == floating);
    let (before, after) = all.split_at(place.unwrap_or(all.len()));
    let first = !before.iter().any(|other| own(&other));
    let is_led = |other: &Address| {
        let same = other.prefix_len == floating.prefix_len
            && same_network(other.ip, floating.ip, other.prefix_len);
        first || same && other.secondary && !floating.secondary
    };
    after.iter().filter(own).any(is_led)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(ip: &str, prefix_len: u8, secondary: bool, protocol: u8) -> Address {
        Address {
            link: 2,
            ip: ip.parse().unwrap(),
            prefix_len,
            tentative: false,
            duplicate: false,
            secondary,
            protocol,
            lifetime: crate::linux::interfaces::Lifetime::Forever,
        }
    }

    #[test]
    fn floating_addresses_must_follow_the_hosts_own() {
        let own = |secondary| address("10.0.0.1", 24, secondary, 0);
        let floating = |secondary| address("10.0.0.56", 24, secondary, PROTOCOL);
        let second = address("10.0.0.57", 24, true, PROTOCOL);
        let other = address("172.16.0.1", 24, false, 0);
        for (all, expected) in [
            (vec![own(false), floating(true)], false),
            (vec![floating(false)], false),
            (vec![floating(false), second], false),
            (vec![floating(false), own(true)], true),
            (vec![other, floating(false), own(true)], true),
            (vec![other, floating(false)], false),
            (
                vec![own(false), floating(true), address("10.0.0.2", 24, true, 0)],
                false,
            ),
        ] {
            let ours = all.iter().find(|a| a.ip == floating(false).ip).unwrap();
            assert_eq!(precedes_own_address(ours, &all), expected, "{all:?}");
        }
        let alone = address("10.0.0.56", 32, false, PROTOCOL);
        assert!(precedes_own_address(&alone, &[alone, own(false)]));
        let unknown = address("10.0.0.56", 24, false, 0);
        assert!(!precedes_own_address(&unknown, &[unknown, own(true)]));
    }
}
