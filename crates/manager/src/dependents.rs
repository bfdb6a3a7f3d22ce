//! Finds services and routes that depend on floating addresses, which decides how addresses may be held.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::net::IpAddr;

use ringwright_placement::cib::{Cib, Constraint, Primitive, Resource, ResourceSet};

use super::owners::{floating, parse_address};
use super::primitive::{agent, primitives};

/// Services and routes that depend on the addresses of a configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct AddressDependents {
    /// Default source addresses of hosts: `ocf:heartbeat:IPsrcaddr`. The kernel removes the host's routes with such an address,
    /// which cuts the host off.
    sources: BTreeSet<IpAddr>,
    /// True if a service would be restarted whenever its address disappears for a moment.
    pub(super) has_services: bool,
}

impl AddressDependents {
    pub(super) fn new(cib: &Cib) -> Self {
        let all = primitives(cib).into_iter();
        let sources = all.filter(|(primitive, _)| primitive.attrs.get("type") == Some("IPsrcaddr"));
        let sources = sources.flat_map(|(primitive, _)| &primitive.params);
        let sources = sources.filter_map(|set| parse_address(set.get("ipaddress")?));
        Self {
            sources: sources.collect(),
            has_services: has_services(cib),
        }
    }

    /// Returns true if hosts send from this address by default.
    pub(super) fn is_source(&self, ip: &str) -> bool {
        parse_address(ip).is_some_and(|ip| self.sources.contains(&ip))
    }

    /// Returns true if hosts send from the address of this resource by default.
    pub(super) fn has_source(&self, cib: &Cib, primitive: &Primitive) -> bool {
        // Every plan asks this of every resource, and sources are rare.
        !self.sources.is_empty() && !self.sources.is_disjoint(&floating(cib, primitive))
    }
}

fn is_address(cib: &Cib, primitive: &Primitive) -> bool {
    agent(cib, primitive).is_ok_and(|agent| agent.is_address())
}

/// Returns true if a service has to run where an address is, or to start after it.
fn has_services(cib: &Cib) -> bool {
    let follows = |members: &[Primitive]| {
        let mut rest = members.iter().skip_while(|it| !is_address(cib, it));
        rest.any(|it| !is_address(cib, it))
    };
    let in_groups = cib.resources.iter().any(|resource| match resource {
        Resource::Group(group) => follows(&group.members),
        _ => false,
    });
    // The ids of resources that are, or contain, an address; and of those that are, or contain, a service.
    let (mut addresses, mut services) = (BTreeSet::new(), BTreeSet::new());
    for resource in &cib.resources {
        let inside = primitives_of(resource);
        let all = resource.ids().into_iter();
        if inside.iter().any(|it| is_address(cib, it)) {
            addresses.extend(all.clone());
        }
        if inside.iter().any(|it| !is_address(cib, it)) {
            services.extend(all);
        }
    }
    let links = |first: Option<&str>, then: Option<&str>| {
        let is_in = |id: Option<&str>, ids: &BTreeSet<&str>| id.is_some_and(|id| ids.contains(id));
        is_in(first, &addresses) && is_in(then, &services)
    };
    in_groups
        || cib.constraints.iter().any(|constraint| {
            let attrs = constraint.attrs();
            let get = |name| attrs.get(name);
            match constraint {
                Constraint::Order(order) if order.sets.is_empty() => {
                    get("kind") != Some("Optional") && links(get("first"), get("then"))
                }
                Constraint::Colocation(colocation) if colocation.sets.is_empty() => {
                    let is_must = get("score")
                        .is_some_and(|score| score.trim_start_matches('+') == "INFINITY");
                    is_must && links(get("with-rsc"), get("rsc"))
                }
                Constraint::Order(order) => names(&order.sets, &addresses),
                Constraint::Colocation(colocation) => names(&colocation.sets, &addresses),
                _ => false,
            }
        })
}

fn primitives_of(resource: &Resource) -> Vec<&Primitive> {
    match resource {
        Resource::Primitive(primitive) => alloc::vec![primitive],
        Resource::Group(group) => group.members.iter().collect(),
        Resource::Clone(clone) => primitives_of(&clone.child),
        Resource::Bundle(bundle) => bundle.primitive.iter().collect(),
    }
}

/// Returns true if sets name an address.
fn names(sets: &[ResourceSet], addresses: &BTreeSet<&str>) -> bool {
    let mut members = sets.iter().flat_map(|set| &set.members);
    members.any(|id| addresses.contains(&**id))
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
    fn dependent_services_are_found() {
        let group = |members: &str| format!("<group id=\"g\">{members}</group>");
        let apart = format!("{IP}{WEB}");
        for (resources, constraints, expected) in [
            (group(&apart), "", true),
            (group(&format!("{WEB}{IP}")), "", false),
            (apart.clone(), "", false),
            (
                apart.clone(),
                "<rsc_order id=\"o\" first=\"ip\" then=\"web\"/>",
                true,
            ),
            (
                apart.clone(),
                "<rsc_order id=\"o\" first=\"web\" then=\"ip\"/>",
                false,
            ),
            (
                apart.clone(),
                "<rsc_colocation id=\"c\" rsc=\"web\" with-rsc=\"ip\" score=\"INFINITY\"/>",
                true,
            ),
            (
                apart,
                "<rsc_colocation id=\"c\" rsc=\"ip\" with-rsc=\"web\" score=\"INFINITY\"/>",
                false,
            ),
        ] {
            let found = dependents(&resources, constraints).has_services;
            assert_eq!(found, expected, "{resources} {constraints}");
        }
    }

    #[test]
    fn default_source_addresses_are_found() {
        let source = "<primitive id=\"src\" class=\"ocf\" provider=\"heartbeat\" type=\"IPsrcaddr\"><instance_attributes id=\"c\">\
<nvpair id=\"d\" name=\"ipaddress\" value=\"10.0.0.9\"/></instance_attributes></primitive>";
        assert!(dependents(&format!("{IP}{source}"), "").is_source("10.0.0.9"));
        assert!(!dependents(IP, "").is_source("10.0.0.9"));
    }
}
