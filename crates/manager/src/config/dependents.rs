//! Sorts resources into those held on a lease and services, which decides how patient the ring has to be.

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString};
use core::net::IpAddr;

use ringwright_cib::options::LEASE;
use ringwright_cib::primitive::{agent, meta, primitives, value};
use ringwright_cib::value::parse_bool;
use ringwright_cib::{Cib, Primitive};

use super::owners::{floating, parse_address};

/// The leases of a configuration, and what depends on a steady ring or on its addresses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct AddressDependents {
    /// Default source addresses of hosts: `ocf:heartbeat:IPsrcaddr`. The kernel removes the host's routes with such an address,
    /// which cuts the host off.
    sources: BTreeSet<IpAddr>,
    /// The primitives that are held on a lease, unless leases are off.
    pub(crate) leased: BTreeSet<String>,
    /// True if there is a resource that a new ring may stop or restart: anything but leases, health checks and fence devices.
    pub(crate) has_services: bool,
}

impl AddressDependents {
    pub(crate) fn new(cib: &Cib) -> Self {
        let all = primitives(cib);
        let sources = all
            .iter()
            .filter(|(it, _)| it.attrs.get("type") == Some("IPsrcaddr"));
        let sources = sources.flat_map(|(primitive, _)| &primitive.params);
        let sources = sources.filter_map(|set| parse_address(set.get("ipaddress")?));
        let mut found = Self {
            sources: sources.collect(),
            ..Self::default()
        };
        for (primitive, sets) in &all {
            let Ok(agent) = agent(cib, primitive) else {
                continue;
            };
            let is_leased = meta(sets, LEASE).or_else(|| value(&cib.rsc_defaults, LEASE));
            let is_leased = is_leased.and_then(parse_bool);
            if is_leased.unwrap_or_else(|| agent.is_address() && !found.has_source(cib, primitive))
            {
                found.leased.insert(primitive.attrs.id().to_string());
            } else if agent.starts_something() {
                found.has_services = true;
            }
        }
        found
    }

    /// Returns true if hosts send from the address of this resource by default.
    pub(crate) fn has_source(&self, cib: &Cib, primitive: &Primitive) -> bool {
        // Every plan asks this of every resource, and sources are rare.
        !self.sources.is_empty() && !self.sources.is_disjoint(&floating(cib, primitive))
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use super::*;

    const IP: &str = "<primitive id=\"ip\" class=\"ocf\" provider=\"heartbeat\" type=\"IPaddr2\"><instance_attributes id=\"a\">\
<nvpair id=\"b\" name=\"ip\" value=\"10.0.0.9\"/></instance_attributes></primitive>";
    const WEB: &str = "<primitive id=\"web\" class=\"systemd\" type=\"nginx\"/>";

    fn dependents(resources: &str, constraints: &str) -> AddressDependents {
        let text = format!(
            "<cib><configuration><crm_config/><nodes/><resources>{resources}</resources><constraints>{constraints}</constraints>\
             </configuration><status/></cib>"
        );
        AddressDependents::new(&Cib::parse("cib.xml", &text).expect("valid test CIB").cib)
    }

    #[test]
    fn anything_but_leases_health_checks_and_devices_is_a_service() {
        let meta = |value| {
            format!(
                "<meta_attributes id=\"m\"><nvpair id=\"n\" name=\"ringwright-lease\" value=\"{value}\"/></meta_attributes></primitive>"
            )
        };
        let check = "<clone id=\"c\"><primitive id=\"api\" class=\"ocf\" provider=\"ringwright\" type=\"http\"/></clone>";
        let device = "<primitive id=\"power\" class=\"stonith\" type=\"fence_x\"/>";
        for (resources, expected) in [
            (format!("{IP}{check}{device}"), false),
            (format!("{IP}{WEB}"), true),
            (IP.replace("</primitive>", &meta("false")), true),
            (WEB.replace("/>", &format!(">{}", meta("true"))), false),
        ] {
            assert_eq!(
                dependents(&resources, "").has_services,
                expected,
                "{resources}"
            );
        }
    }

    #[test]
    fn default_source_addresses_are_found() {
        let source = "<primitive id=\"src\" class=\"ocf\" provider=\"heartbeat\" type=\"IPsrcaddr\"><instance_attributes id=\"c\">\
<nvpair id=\"d\" name=\"ipaddress\" value=\"10.0.0.9\"/></instance_attributes></primitive>";
        assert!(dependents(&format!("{IP}{source}"), "").leased.is_empty());
        assert!(dependents(IP, "").leased.contains("ip"));
    }
}
