//! Rules for a node's address that leads to the wrong place: to another machine, or to the loopback
//! interface.
//!
//! The first is found by comparing `ip neigh` on one host with `ip link` or `ip neigh` on another,
//! the second in the daemon's log.

use super::addresses::listed_addresses;
use super::settings::support_if_missing;
use crate::claim::{Claim, Support};
use crate::logs::case::Case;
use crate::logs::event::LogEvent;

/// Another machine has the node's address.
pub(crate) fn second_owner(case: &Case) -> Option<Claim> {
    let mut neighbours = case
        .hosts
        .iter()
        .flat_map(|host| host.neighbours.iter().map(move |entry| (host, entry)));
    neighbours.find_map(|(host, (address, (hardware, place)))| {
        // The nodelist may have a name for the address.
        let node = case.node_of(address).or_else(|| {
            let (address, mut listed) = (
                address.parse().ok()?,
                listed_addresses(case, host).into_iter(),
            );
            Some(listed.find(|listed| listed.address == Some(address))?.node)
        })?;
        let (sender, place) = (case.host_name(host), case.cite(*place));
        let owner = case.host(node).filter(|owner| !owner.hardware.is_empty());
        let (support, why) = if let Some(owner) = owner {
            if owner.hardware.contains(hardware) {
                return None;
            }
            let why = format!("{sender} sends to {hardware}, another card ({place}).");
            (Support::Comparison, why)
        } else {
            // `ssh` may have reached the other machine instead of the node, so compare the
            // neighbours' tables. An entry may also be outdated, or belong to a bond's other port.
            let mut entries = case
                .hosts
                .iter()
                .filter_map(|other| other.neighbours.get(address));
            let (_, other) = entries.find(|(other, _)| other != hardware)?;
            let why = format!(
                "It has two hardware addresses ({place}, {}).",
                case.cite(*other)
            );
            (
                support_if_missing(case, &[node]).max(Support::Comparison),
                why,
            )
        };
        let name = case.name(node);
        Some(Claim {
            support,
            cause: format!("Another machine has the address of {name}, {address}."),
            check: format!("ip neigh show {address}  # elsewhere; `ip link` on {name}"),
            remedy: "Take it from that machine, then `ip neigh flush all` on all nodes.".to_owned(),
            why,
            more: "The others send to that machine. The two commands must show the same hardware \
                   address. No log names this cause."
                .to_owned(),
        })
    })
}

/// The name of a node leads to its loopback interface.
pub(crate) fn loopback(case: &Case) -> Option<Claim> {
    let (host, address, place) = case.hosts.iter().find_map(|host| {
        let own = host.entries(|event| matches!(event, LogEvent::OwnAddress { .. }));
        own.rev().find_map(|entry| match &entry.event {
            LogEvent::OwnAddress { address, .. } if address.starts_with("127.") => {
                Some((host, address, entry.place))
            }
            _ => None,
        })
    })?;
    let name = case.host_name(host);
    Some(Claim {
        support: Support::Proof,
        cause: format!("{name} uses {address} as its address, which no other node reaches."),
        check: format!("getent ahosts $(hostname); grep -n 127 /etc/hosts  # on {name}"),
        remedy: "Remove its name from that line of /etc/hosts, then restart corosync.".to_owned(),
        why: format!("It says so itself ({}).", case.cite(place)),
        more: "Debian's installer writes `127.0.1.1 NAME`. Addresses instead of names in corosync.conf prevent this.".to_owned(),
    })
}
