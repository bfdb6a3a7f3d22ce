//! Parses numeric IP addresses in the same way as the system's resolver, to which corosync passes
//! every `ringN_addr`.
//!
//! The resolver accepts more forms than Rust's standard parser does, such as `10.1` and
//! `010.0.0.1`. The nodelist and the lint rules use this module to tell an address from a host
//! name.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Parses a numeric address: IPv6, with an interface if link-local (`fe80::1%eth0`), or any IPv4
/// form of `inet_aton(3)`, where a leading 0 means octal.
pub(crate) fn parse_numeric(text: &str) -> Option<IpAddr> {
    if let Ok(address) = text.parse() {
        return Some(address);
    }
    match text.split_once('%') {
        Some((address, interface)) => {
            let address: Ipv6Addr = address.parse().ok()?;
            (address.is_unicast_link_local() && !interface.is_empty()).then(|| address.into())
        }
        None => ipv4(text).map(Into::into),
    }
}

/// Guesses the network to which an address belongs, because corosync.conf contains no netmasks. The
/// result is the /24 prefix of an IPv4 address, or the /64 prefix of an IPv6 address. Returns
/// `None` for loopback and link-local IPv6 addresses, whose prefix says nothing about the network.
#[must_use]
pub fn network(address: IpAddr) -> Option<u64> {
    match address {
        _ if address.is_loopback() => None,
        IpAddr::V4(address) => Some(u64::from(u32::from(address) >> 8)),
        IpAddr::V6(address) if address.is_unicast_link_local() => None,
        IpAddr::V6(address) => u64::try_from(u128::from(address) >> 64).ok(),
    }
}

/// Parses one to four numbers, decimal, octal or hexadecimal. The last one fills the remaining
/// bytes.
fn ipv4(text: &str) -> Option<Ipv4Addr> {
    let numbers: Vec<u64> = text.split('.').map(number).collect::<Option<_>>()?;
    let (last, first) = numbers.split_last()?;
    let bits = 32_u32.checked_sub(8 * u32::try_from(first.len()).ok()?)?;
    if bits == 0 || last >> bits != 0 || first.iter().any(|&number| number > 255) {
        return None;
    }
    let high = first.iter().fold(0, |sum, number| sum << 8 | number);
    u32::try_from(high << bits | last).ok().map(Ipv4Addr::from)
}

/// Parses one part of an IPv4 address: hexadecimal after `0x`, octal after a leading `0`, and
/// decimal otherwise.
fn number(text: &str) -> Option<u64> {
    let (digits, radix) = match text.strip_prefix("0x").or(text.strip_prefix("0X")) {
        Some(digits) => (digits, 16),
        None if text.len() > 1 && text.starts_with('0') => (text, 8),
        None => (text, 10),
    };
    // `from_str_radix` alone would also accept a leading `+`.
    let legal = digits.chars().all(|digit| digit.is_digit(radix));
    legal.then(|| u64::from_str_radix(digits, radix).ok())?
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The address on which corosync 3.1.7 listened, or `None` if it exited (status 8).
    #[test]
    fn addresses_parse_as_in_corosync() {
        let table = [
            ("10.0.0.11", Some("10.0.0.11")),
            ("10.0.0.011", Some("10.0.0.9")),
            ("012.0.0.013", Some("10.0.0.11")),
            ("10.11", Some("10.0.0.11")),
            ("0xa00000b", Some("10.0.0.11")),
            ("167772171", Some("10.0.0.11")),
            ("FD00::11", Some("fd00::11")),
            ("fe80::11%eth0", Some("fe80::11")),
            ("fe80::11%2", Some("fe80::11")),
            ("fd00::11%eth0", None),
            ("10.0.0.11%eth0", None),
            ("fe80::11%", None),
            ("10.0.0.019", None),
            ("10.0.0.256", None),
            ("10.0.0.11/24", None),
            ("10.0.0.1.1", None),
            ("10..1", None),
            ("4294967296", None),
            ("0x", None),
            ("", None),
            ("node1", None),
        ];
        for (text, address) in table {
            let address = address.map(|address| address.parse().expect(address));
            assert_eq!(parse_numeric(text), address, "{text}");
        }
    }
}
