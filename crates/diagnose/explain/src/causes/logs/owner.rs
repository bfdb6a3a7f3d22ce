//! Rules for a node's address that leads to the wrong place: to another machine, or to the loopback interface.
//!
//! The first is found by comparing `ip neigh` on one host with `ip link` on another, the second in the daemon's log.

use crate::claim::{Claim, Support};
use crate::logs::case::Case;
use crate::logs::event::LogEvent;

/// Another machine has the node's address.
pub(crate) fn second_owner(case: &Case) -> Option<Claim> {
    for host in &case.hosts {
        for (address, (hardware, place)) in &host.neighbours {
            let owner = case
                .node_of(address)
                .and_then(|node| Some((node, case.host(node)?)));
            let Some((node, owner)) = owner.filter(|(_, owner)| !owner.hardware.is_empty()) else {
                continue;
            };
            if !owner.hardware.contains(hardware) {
                let why = format!(
                    "{} sends to {hardware}, another card ({}).",
                    case.host_name(host),
                    case.cite(*place)
                );
                let name = case.name(node);
                return Some(Claim {
                    support: Support::Comparison,
                    cause: format!("Another machine has the address of {name}, {address}."),
                    check: format!("ip neigh show {address}  # elsewhere; `ip link` on {name}"),
                    remedy: "Take it from that machine, then `ip neigh flush all` on all nodes.".to_owned(),
                    why,
                    more: "The others send to that machine. The two commands must show the same hardware address. No log names this cause."
                        .to_owned(),
                });
            }
        }
    }
    None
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
