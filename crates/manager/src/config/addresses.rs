//! Checks the floating addresses in a configuration.
//!
//! An address is refused if it is malformed, if it is a node's own address, or if another resource
//! has it too.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::net::{IpAddr, Ipv4Addr};

use ringwright_scheduler::cib::primitive::primitives;
use ringwright_scheduler::cib::{Cib, Primitive};

/// Agents of `ocf:heartbeat` for addresses, with the parameter that holds the address.
const AGENTS: [(&str, &str); 3] = [
    ("IPaddr2", "ip"),
    ("IPaddr", "ip"),
    ("IPv6addr", "ipv6addr"),
];

/// Parses an address in any notation: with a prefix or a zone, or as IPv4 within IPv6.
pub(crate) fn parse_address(text: &str) -> Option<IpAddr> {
    let address = text.trim().split(['/', '%']).next()?;
    address.parse().ok().map(|ip: IpAddr| ip.to_canonical())
}

/// Returns why `text` can't be used as a host's address, if it can't. `prefix` is the parameter
/// `cidr_netmask`.
fn value_error(text: &str, prefix: Option<&str>) -> Option<&'static str> {
    let Ok(ip) = text.trim().parse::<IpAddr>() else {
        return Some("not an IP address");
    };
    let bits = if ip.is_ipv4() { 32 } else { 128 };
    let mask = prefix.and_then(|prefix| prefix.parse::<Ipv4Addr>().ok());
    let prefix: Option<u32> = match prefix.map(str::parse) {
        Some(Ok(prefix)) if prefix == 0 || prefix > bits => {
            return Some("cidr_netmask is not a valid prefix");
        }
        Some(Err(_)) if !prefix.is_some_and(is_netmask) => {
            return Some("cidr_netmask is neither a prefix nor a netmask");
        }
        other => other
            .and_then(Result::ok)
            .or_else(|| mask.map(|mask| mask.to_bits().leading_ones())),
    };
    if ip.is_loopback() || ip.is_multicast() || ip.is_unspecified() {
        return Some("not a unicast address of the network");
    }
    // IPv6 has no broadcast address, and neither has an IPv4 network with a prefix of 31 or 32.
    let (IpAddr::V4(ip), Some(prefix @ ..31)) = (ip, prefix) else {
        return None;
    };
    let hosts = u32::MAX >> prefix;
    let host = ip.to_bits() & hosts;
    (host == 0 || host == hosts).then_some("it is a network or broadcast address")
}

/// Returns true for a netmask such as `255.255.255.0`, or nothing, which means the interface's.
fn is_netmask(text: &str) -> bool {
    let is_contiguous =
        |mask: Ipv4Addr| mask.to_bits().leading_ones() == mask.to_bits().count_ones();
    text.is_empty() || text.parse().is_ok_and(is_contiguous)
}

/// Describes invalid values of a resource's address.
fn value_errors<'a>(cib: &'a Cib, primitive: &'a Primitive) -> Vec<String> {
    let Some((definition, parameter)) = definition(cib, primitive) else {
        return Vec::new();
    };
    let sets = primitive.params.iter().chain(&definition.params);
    let id = primitive.attrs.id();
    let values = sets.flat_map(|set| {
        let value = set.get(parameter);
        let address = value.and_then(|value| {
            let why = value_error(value, set.get("cidr_netmask"))?;
            Some(format!("{id}: {parameter}={value}: {why}"))
        });
        // On `lo`, the host would answer for every address of an IPv4 prefix, but a lease covers
        // only one address. The servers behind a load balancer (`lvs_support`) do need that
        // interface.
        let is_on_loopback = set.get("nic") == Some("lo") && set.get("lvs_support").is_none();
        let is_single = matches!(set.get("cidr_netmask"), Some("32" | "255.255.255.255"));
        let is_ipv4 = value.and_then(parse_address).is_some_and(|ip| ip.is_ipv4());
        let interface = (is_on_loopback && is_ipv4 && !is_single).then(|| {
            format!(
                "{id}: nic=lo needs cidr_netmask=32: the host would answer for the whole network"
            )
        });
        [address, interface].into_iter().flatten()
    });
    let found: BTreeSet<_> = values.collect();
    found.into_iter().collect()
}

/// Returns the primitive or template that defines an address, and the parameter that holds it;
/// `None` for other agents.
fn definition<'a>(cib: &'a Cib, primitive: &'a Primitive) -> Option<(&'a Primitive, &'static str)> {
    let template = primitive.attrs.get("template");
    let template = template.and_then(|id| cib.templates.iter().find(|t| t.attrs.id() == id));
    let definition = template.unwrap_or(primitive);
    let is = |name, value| definition.attrs.get(name) == Some(value);
    let agent = AGENTS
        .iter()
        .find(|(kind, _)| is("class", "ocf") && is("provider", "heartbeat") && is("type", *kind))?;
    Some((definition, agent.1))
}

/// Returns all floating addresses that a resource may have. There can be several if rules choose
/// between sets of parameters.
pub(crate) fn floating_addresses(cib: &Cib, primitive: &Primitive) -> BTreeSet<IpAddr> {
    let Some((definition, parameter)) = definition(cib, primitive) else {
        return BTreeSet::new();
    };
    let given = |primitive: &Primitive| -> BTreeSet<IpAddr> {
        let values = primitive.params.iter().filter_map(|set| set.get(parameter));
        values.filter_map(parse_address).collect()
    };
    let own = given(primitive);
    if own.is_empty() {
        given(definition)
    } else {
        own
    }
}

/// Returns a reason for each floating address that is invalid or already in use. `hosts` are the
/// addresses in the nodelist, with their nodes' names.
pub(crate) fn refusals(cib: &Cib, hosts: &BTreeMap<IpAddr, String>) -> Vec<String> {
    let mut resources = BTreeMap::new();
    let mut reasons = Vec::new();
    for (primitive, _) in primitives(cib) {
        let id = primitive.attrs.id();
        reasons.extend(value_errors(cib, primitive));
        for ip in floating_addresses(cib, primitive) {
            if let Some(node) = hosts.get(&ip) {
                reasons.push(format!(
                    "{id}: {ip} is the address of node {node}: a floating address must not belong to a machine"
                ));
            } else if let Some(other) = resources.insert(ip, id) {
                reasons.push(format!("{id}: {ip} is already the address of {other}"));
            }
        }
    }
    reasons
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::StoredCib;

    fn refused(addresses: &[&str]) -> Vec<String> {
        let primitive = |(index, ip): (usize, &&str)| {
            format!(
                "<primitive id=\"r{index}\" class=\"ocf\" provider=\"heartbeat\" type=\"IPaddr2\"><instance_attributes \
id=\"r{index}-i\"><nvpair id=\"r{index}-ip\" name=\"ip\" value=\"{ip}\"/></instance_attributes></primitive>"
            )
        };
        let resources: Vec<_> = addresses.iter().enumerate().map(primitive).collect();
        let text = StoredCib::default().text().replace(
            "<resources/>",
            &format!("<resources>{}</resources>", resources.concat()),
        );
        let config = StoredCib::parse("cib.xml", &text).unwrap();
        let hosts = [("192.168.56.4", "n3"), ("2001:db8::4", "n3")];
        let hosts = hosts.map(|(ip, name)| (ip.parse().unwrap(), name.into()));
        refusals(config.document(), &hosts.into())
    }

    #[test]
    fn node_addresses_are_refused_in_any_notation() {
        let expected = "r0: 192.168.56.4 is the address of node n3: a floating address must not belong to a machine";
        for ip in ["192.168.56.4", "::ffff:192.168.56.4", "::FFFF:c0a8:3804"] {
            assert_eq!(refused(&[ip]), [expected], "{ip}");
        }
        assert_eq!(refused(&["2001:0db8:0:0::0004"]).len(), 1);
        assert_eq!(refused(&["192.168.56.5"]), Vec::<String>::new());
        assert_eq!(
            refused(&["192.168.56.999", ""]),
            [
                "r0: ip=192.168.56.999: not an IP address",
                "r1: ip=: not an IP address"
            ]
        );
    }

    #[test]
    fn invalid_host_addresses_are_refused() {
        let whole = Some("it is a network or broadcast address");
        assert_eq!(value_error("192.168.56.255", Some("24")), whole);
        assert_eq!(value_error("192.168.56.0", Some("24")), whole);
        assert_eq!(value_error("192.168.56.255", Some("255.255.255.0")), whole);
        assert_eq!(value_error("192.168.56.255", Some("23")), None);
        assert_eq!(value_error("192.168.56.0", Some("32")), None);
        assert_eq!(value_error("192.168.56.0", None), None);
        for (ip, prefix) in [
            ("192.168.56.9/24", None),
            ("192.168.56.9", Some("33")),
            ("fd00::9", Some("129")),
            ("127.0.0.1", None),
            ("224.0.0.1", Some("24")),
            ("::1", None),
            ("192.168.56.9", Some("0")),
            ("192.168.56.9", Some("abc")),
        ] {
            assert!(value_error(ip, prefix).is_some(), "{ip} {prefix:?}");
        }
        assert_eq!(value_error("192.168.56.9", Some("255.255.255.0")), None);
        let gap = Some("cidr_netmask is neither a prefix nor a netmask");
        assert_eq!(value_error("192.168.56.9", Some("255.0.255.0")), gap);
        assert_eq!(value_error("fd00::9", Some("128")), None);
    }

    #[test]
    fn shared_addresses_are_refused() {
        assert_eq!(
            refused(&["10.0.0.9", "10.0.0.8", "::ffff:10.0.0.9"]),
            ["r2: 10.0.0.9 is already the address of r0"]
        );
        assert_eq!(refused(&["fd00::9", "FD00:0::9"]).len(), 1);
    }
}
