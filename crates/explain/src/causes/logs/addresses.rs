//! Rules that compare the nodelist with the hosts' own interfaces, routes and name resolution, as
//! `ringwright collect` records them.
//!
//! The logs of a missing address, a pulled cable and a wrong line in /etc/hosts look alike. These
//! rules tell them apart.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ringwright_conf::Config;

use super::settings::support_if_missing;
use crate::claim::{Claim, Support};
use crate::logs::case::Case;
use crate::logs::host::HostEvidence;

/// A node's address on one link, as one host sees it.
#[derive(Clone, Copy)]
pub(super) struct ListedAddress<'a> {
    /// The node's id.
    pub(super) node: u32,
    /// The link's number.
    pub(super) link: u8,
    /// The name or address in the host's corosync.conf.
    pub(super) text: &'a str,
    /// The address itself; `None` for a name that the host hasn't resolved.
    pub(super) address: Option<IpAddr>,
}

impl ListedAddress<'_> {
    fn is_name(&self) -> bool {
        self.text.parse::<IpAddr>().is_err()
    }
}

/// Returns the corosync.conf of a host, or the first corosync.conf of the input if the host's own
/// file is missing.
pub(super) fn assumed_config<'a>(case: &'a Case, host: &HostEvidence) -> Option<&'a Config> {
    case.config_of(host).or(case.files.first())
}

/// Returns the addresses of all nodes on all links, as a host sees them.
pub(super) fn listed_addresses<'a>(case: &'a Case, host: &HostEvidence) -> Vec<ListedAddress<'a>> {
    let Some(config) = assumed_config(case, host) else {
        return Vec::new();
    };
    let mut all = Vec::new();
    for entry in &config.nodes {
        let Some(node) = entry.id.map(|id| id.0) else {
            continue;
        };
        // Without `ring0_addr`, corosync resolves the node's name.
        let name = entry
            .name
            .iter()
            .filter(|_| entry.ring_addrs.is_empty())
            .map(|name| (&0, name));
        for (link, text) in entry.ring_addrs.iter().chain(name) {
            let resolved = || {
                config
                    .totem
                    .ip_version
                    .choose(&host.state.resolved.get(text)?.0)
            };
            let address = text.parse().ok().or_else(resolved);
            all.extend(u8::try_from(*link).map(|link| ListedAddress {
                node,
                link,
                text,
                address,
            }));
        }
    }
    all
}

/// Returns the address of a node on a link, as a host sees it.
pub(super) fn listed_address<'a>(
    case: &'a Case,
    host: &HostEvidence,
    node: u32,
    link: u8,
) -> Option<ListedAddress<'a>> {
    listed_addresses(case, host)
        .into_iter()
        .find(|it| (it.node, it.link) == (node, link))
}

/// Returns the numbers of all links.
pub(super) fn link_numbers(case: &Case) -> BTreeSet<u8> {
    case.hosts
        .iter()
        .flat_map(|host| listed_addresses(case, host))
        .map(|it| it.link)
        .collect()
}

/// Returns the hosts whose interfaces are known, each with its node's id.
pub(super) fn inspected_hosts(case: &Case) -> impl Iterator<Item = (u32, &HostEvidence)> + Clone {
    let hosts = case
        .hosts
        .iter()
        .filter(|host| !host.state.interfaces.is_empty());
    // Two hosts with one id are a fault of their own, and nothing can be compared between them.
    let is_unique = |id: &u32| {
        case.hosts
            .iter()
            .filter(|host| host.id == Some(*id))
            .count()
            == 1
    };
    hosts.filter_map(move |host| Some((host.id.filter(is_unique)?, host)))
}

/// Returns the address of `owner` on a link: the first address that some host lists for `owner`,
/// and that `owner` really has.
fn real_address(case: &Case, owner: &HostEvidence, link: u8) -> Option<IpAddr> {
    let listed = case
        .hosts
        .iter()
        .filter_map(|host| listed_address(case, host, owner.id?, link)?.address);
    listed
        .filter(|it| !it.is_loopback())
        .find(|it| owner.state.interface_with(*it).is_some())
}

/// Some hosts have a wrong address for a node, in their files or from their name resolution.
pub(crate) fn wrong_address(case: &Case) -> Option<Claim> {
    let links = link_numbers(case);
    let mut pairs =
        inspected_hosts(case).flat_map(|owner| links.iter().map(move |link| (owner, *link)));
    pairs.find_map(|((node, owner), link)| {
        let wrong = inspected_hosts(case).filter_map(|(id, host)| {
            let listed = listed_address(case, host, node, link)?;
            let is_wrong = match listed.address {
                // If nobody lists an address that the node has, the node lacks its address.
                // `interface_fault` reports this fault.
                Some(address) => address.is_loopback() || owner.state.interface_with(address).is_none() && real_address(case, owner, link).is_some(),
                None => host.state.resolved.contains_key(listed.text),
            };
            is_wrong.then_some((id, host, listed))
        });
        let wrong: Vec<_> = wrong.collect();
        let (_, host, listed) = wrong.first()?;
        let (hosts, name) = (case.list(wrong.iter().map(|it| it.0)), listed.text);
        let place = host.state.resolved.get(name).map_or(owner.state.interfaces[0].place, |it| it.1);
        let (what, why) = match listed.address {
            None => (format!("The name {name} is unknown on {hosts}."), "It resolves to nothing".to_owned()),
            Some(address) if listed.is_name() => {
                (format!("The name {name} resolves to a wrong address on {hosts}."), format!("Others can't reach {} at {address}", case.name(node)))
            }
            Some(address) => {
                (format!("The corosync.conf of {hosts} has a wrong address for {}.", case.name(node)), format!("It can't be reached at {address}"))
            }
        };
        let (check, remedy) = if listed.is_name() {
            (format!("getent ahosts {name}  # on each node"), format!("Correct /etc/hosts or the DNS of {hosts}, restart corosync there."))
        } else {
            ("grep ring._addr /etc/corosync/corosync.conf  # on each node".to_owned(), format!("Correct the file of {hosts}, and restart corosync there."))
        };
        let involved: Vec<u32> = wrong.iter().map(|it| it.0).chain([node]).collect();
        Some(Claim {
            support: support_if_missing(case, &involved),
            cause: what,
            check,
            remedy,
            why: format!("{why} ({}).", case.cite(place)),
            more: "A running daemon keeps the addresses that it had at its start. Debian's installer writes `127.0.1.1 NAME` into /etc/hosts.".to_owned(),
        })
    })
}

/// Returns what is wrong with the interface or the routes of a host on one link.
fn interface_fault(case: &Case, node: u32, host: &HostEvidence, link: u8) -> Option<Claim> {
    let (name, state) = (case.name(node), &host.state);
    let address = listed_address(case, host, node, link)?
        .address
        .filter(|it| !it.is_loopback())?;
    let claim = |what, check: &str, remedy: &str, place| Claim {
        support: Support::Proof,
        cause: what,
        check: format!("{check}  # on {name}"),
        remedy: remedy.to_owned(),
        why: format!("`ip` shows it ({}).", case.cite(place)),
        more: String::new(),
    };
    let Some(interface) = state.interface_with(address) else {
        let remedy = "Give its interface that address, or correct the nodelist on all nodes.";
        let claim = claim(
            format!("{name} does not have its address, {address}."),
            "ip -br addr",
            remedy,
            state.interfaces[0].place,
        );
        return real_address(case, host, link).is_none().then_some(claim);
    };
    let (device, place) = (&interface.name, interface.place);
    if !interface.is_up {
        let remedy = "Switch it on, and find out what has switched it off.";
        return Some(claim(
            format!("The interface {device} of {name} is switched off."),
            "ip -br link",
            remedy,
            place,
        ));
    }
    if !interface.has_carrier {
        let what = format!("The interface {device} of {name} has no carrier.");
        return Some(claim(
            what,
            "ip -br link",
            "Repair its cable, or its port of the switch.",
            place,
        ));
    }
    let peers = listed_addresses(case, host)
        .into_iter()
        .filter(|it| it.link == link && it.node != node);
    let unroutable: Vec<_> = peers
        .filter_map(|it| Some((it, *state.unroutable.get(it.text)?)))
        .collect();
    let (peer, place) = unroutable.first()?;
    let what = format!(
        "{name} has no route to {}.",
        case.list(unroutable.iter().map(|it| it.0.node))
    );
    Some(claim(
        what,
        &format!("ip route get {}; ip -br addr", peer.address?),
        "Correct its netmask or its routes.",
        *place,
    ))
}

/// Returns the faults of interfaces and routes: if `is_cut_off`, of the hosts that have a fault on
/// every link, and otherwise of the rest.
fn interface_faults(case: &Case, is_cut_off: bool) -> Vec<Claim> {
    let links = link_numbers(case);
    let mut claims = Vec::new();
    for (node, host) in inspected_hosts(case) {
        let faults: Vec<_> = links
            .iter()
            .filter_map(|link| Some((link, interface_fault(case, node, host, *link)?)))
            .collect();
        if (faults.len() == links.len()) == is_cut_off {
            claims.extend(faults.into_iter().map(|(link, claim)| {
                if is_cut_off {
                    claim
                } else {
                    Claim {
                        cause: format!("Link {link} fails. {}", claim.cause),
                        ..claim
                    }
                }
            }));
        }
    }
    claims
}

/// The interfaces or routes of a node fail on all its links.
pub(crate) fn no_usable_interface(case: &Case) -> Vec<Claim> {
    let mut claims = interface_faults(case, true);
    let lack_carrier = claims
        .iter()
        .filter(|it| it.cause.ends_with("no carrier."))
        .count();
    if case.nodes.len() > 1 && lack_carrier >= case.nodes.len() * link_numbers(case).len().max(1) {
        claims.truncate(1);
        "All nodes have lost their carrier: the switch or cable between them fails."
            .clone_into(&mut claims[0].cause);
        "Repair what they share. Give corosync a second link.".clone_into(&mut claims[0].remedy);
    }
    claims
}

/// The interface or the routes of a node fail on one link, and another link is left.
pub(crate) fn unusable_interface(case: &Case) -> Vec<Claim> {
    interface_faults(case, false)
}

/// A node has the address of another node as well as its own.
pub(crate) fn address_on_two_nodes(case: &Case) -> Option<Claim> {
    inspected_hosts(case).find_map(|(node, host)| {
        let others = listed_addresses(case, host)
            .into_iter()
            .filter(|it| it.node != node);
        others.into_iter().find_map(|listed| {
            let address = listed.address.filter(|it| !it.is_loopback())?;
            let interface = host.state.interface_with(address)?;
            case.host(listed.node)?.state.interface_with(address)?;
            let (name, owner) = (case.name(node), case.name(listed.node));
            Some(Claim {
                support: Support::Proof,
                cause: format!("{name} also has the address of {owner}, {address}."),
                check: format!("ip -br addr  # on {name} and {owner}"),
                remedy: format!(
                    "Take it from {} of {name}, then `ip neigh flush all` on all nodes.",
                    interface.name
                ),
                why: format!("`ip` shows it ({}).", case.cite(interface.place)),
                more: String::new(),
            })
        })
    })
}
