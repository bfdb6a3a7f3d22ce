//! Links that are exchanged in the corosync.conf of one node.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::network::never_there;
use crate::answer::{Answer, Confidence};
use crate::diagnose::case::Case;
use crate::diagnose::event::LogEvent;
use crate::diagnose::host::Host;
use crate::diagnose::input::Place;

/// The network of each link's own address. Most are as long as these: /24, and /64 with IPv6.
fn networks(host: &Host) -> BTreeMap<u8, (Vec<u8>, Place)> {
    let own = host.log.iter().filter_map(|entry| match &entry.event {
        LogEvent::OwnAddress { link, address, .. } => {
            let network = match address.parse().ok()? {
                IpAddr::V4(address) => address.octets()[..3].to_vec(),
                IpAddr::V6(address) => address.octets()[..8].to_vec(),
            };
            Some((*link, (network, entry.place)))
        }
        _ => None,
    });
    own.collect()
}

/// Returns two links that have each other's networks on these hosts.
fn exchanged(one: &Host, other: &Host) -> Option<(u8, u8, Place)> {
    let (one, other) = (networks(one), networks(other));
    let network = |of: &BTreeMap<u8, (Vec<u8>, Place)>, link: u8| {
        of.get(&link).map(|(network, _)| network.clone())
    };
    one.iter().find_map(|(link, (own, place))| {
        let mut others = other
            .iter()
            .filter(|(another, (network, _))| *another > link && network == own);
        let (another, _) = others.next()?;
        let is_exchanged = network(&one, *another) == network(&other, *link)
            && network(&one, *another).as_ref() != Some(own);
        is_exchanged.then_some((*link, *another, *place))
    })
}

/// A node has the addresses of two links in the wrong order, and reaches nobody.
pub(super) fn links(case: &Case) -> Option<Answer> {
    if case.outage.is_none() && never_there(case).is_none() {
        return None;
    }
    let hosts = || case.hosts.iter().filter(|host| networks(host).len() > 1);
    let (host, others, (link, another, place)) = hosts().find_map(|host| {
        let others: Vec<&Host> = hosts()
            .filter(|other| !std::ptr::eq(*other, host))
            .collect();
        let found = exchanged(host, others.first()?)?;
        let is_odd = others.iter().all(|other| exchanged(host, other).is_some());
        is_odd.then_some((host, others, found))
    })?;
    let name = case.host_name(host);
    // Of two hosts, either may be the odd one.
    let name = match others[..] {
        [other] => format!("{name} or {}", case.host_name(other)),
        _ => name,
    };
    Some(Answer {
        confidence: Confidence::Likely,
        cause: format!("The corosync.conf of {name} exchanges links {link} and {another}."),
        check: "grep -E 'nodeid|ring._addr' /etc/corosync/corosync.conf  # on all".to_owned(),
        remedy: "Copy the right file to all nodes, then restart corosync where it changed."
            .to_owned(),
        why: format!(
            "Link {link} is in another network than elsewhere ({}).",
            case.cite(place)
        ),
        more: "knet connects link 0 to link 0 only. The interfaces themselves may be up."
            .to_owned(),
    })
}
