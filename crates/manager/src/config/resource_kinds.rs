//! Sorts the configured resources into those that are held on a lease and ordinary services.
//!
//! The result is computed once for each configuration. It also decides the ring's failure
//! detection: a cluster with services needs corosync's long timeouts, because a membership change
//! may restart a service.

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString};
use core::net::IpAddr;

use ringwright_scheduler::cib::primitive::{agent, primitives};
use ringwright_scheduler::cib::{Cib, Primitive};

use super::addresses::{floating_addresses, parse_address};
use super::primitives::PrimitiveIndex;

/// Which resources of a configuration are held on a lease, and whether there are other services.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ResourceKinds {
    /// Addresses that hosts use as their default source address (`ocf:heartbeat:IPsrcaddr`). They
    /// get no lease by default: when such an address disappears, the kernel removes the routes that
    /// use it, which cuts the host off.
    source_addresses: BTreeSet<IpAddr>,
    /// The ids of the primitives that are held on a lease, unless leases are turned off.
    pub(crate) leased: BTreeSet<String>,
    /// True if there is a resource that a new ring may stop or restart: anything but leases, health
    /// checks and fence devices.
    pub(crate) has_services: bool,
}

impl ResourceKinds {
    pub(crate) fn new(cib: &Cib, index: &PrimitiveIndex) -> Self {
        let all = primitives(cib);
        let sources = all
            .iter()
            .filter(|(primitive, _)| primitive.attrs.get("type") == Some("IPsrcaddr"));
        let sources = sources.flat_map(|(primitive, _)| &primitive.params);
        let sources = sources.filter_map(|set| parse_address(set.get("ipaddress")?));
        let mut found = Self {
            source_addresses: sources.collect(),
            ..Self::default()
        };
        for (primitive, _) in &all {
            let Ok(agent) = agent(cib, primitive) else {
                continue;
            };
            let is_leased = index.get(primitive.attrs.id()).and_then(|info| info.lease);
            // The meta-attribute decides. Without it, floating addresses are leased, except source
            // addresses.
            if is_leased
                .unwrap_or_else(|| agent.is_address() && !found.is_source_address(cib, primitive))
            {
                found.leased.insert(primitive.attrs.id().to_string());
            } else if agent.starts_something() {
                found.has_services = true;
            }
        }
        found
    }

    /// Returns true if hosts send from the address of this resource by default.
    pub(crate) fn is_source_address(&self, cib: &Cib, primitive: &Primitive) -> bool {
        // Every plan asks this about every resource. Source addresses are rare, so the cheap test
        // comes first.
        !self.source_addresses.is_empty()
            && !self
                .source_addresses
                .is_disjoint(&floating_addresses(cib, primitive))
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use super::*;

    const IP: &str = "<primitive id=\"ip\" class=\"ocf\" provider=\"heartbeat\" type=\"IPaddr2\"><instance_attributes id=\"a\">\
<nvpair id=\"b\" name=\"ip\" value=\"10.0.0.9\"/></instance_attributes></primitive>";
    const WEB: &str = "<primitive id=\"web\" class=\"systemd\" type=\"nginx\"/>";

    fn dependents(resources: &str, constraints: &str) -> ResourceKinds {
        let text = format!(
            "<cib><configuration><crm_config/><nodes/><resources>{resources}</resources><constraints>{constraints}</constraints>\
             </configuration><status/></cib>"
        );
        let cib = Cib::parse("cib.xml", &text).expect("valid test CIB").cib;
        ResourceKinds::new(&cib, &PrimitiveIndex::new(&cib))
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
