//! Moves floating addresses away from interfaces that are down or unplugged.
//!
//! Each node lists its broken interfaces in a node attribute. This module bans an address from
//! those nodes, unless the ban would stop a resource: an address on a broken interface is better
//! than no address, because the programs that depend on it may still serve local clients. The
//! resources that a node [avoids](embedded::AVOID) are banned in the same way.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::net::IpAddr;

use ringwright_scheduler::cib::primitive::{base_id, primitives, value};
use ringwright_scheduler::cib::{Cib, Constraint, INFINITY, Location, Primitive};
use ringwright_scheduler::{Options, Placement, Role, Verb, place};

use super::scores;
use crate::config::addresses::floating_addresses;
use crate::shared::SharedState;
use crate::shared::status::{NodeStatus, Presence};

/// The node attribute with the names and networks of interfaces that are down or unplugged:
/// `eth1 10.0.0.2/24`.
pub const UNPLUGGED: &str = "unplugged-interfaces";

/// The prefix of the ids of the constraints that keep addresses off such interfaces.
pub const UNPLUGGED_BAN: &str = "ringwright-unplugged-";

/// Returns true if an address belongs on a broken interface of a node.
fn is_unplugged(status: &NodeStatus, cib: &Cib, primitive: &Primitive) -> bool {
    let Some(broken) = status.attributes.get(UNPLUGGED) else {
        return false;
    };
    let addresses = floating_addresses(cib, primitive);
    let given = value(&primitive.params, "nic");
    let given = given.map(|nic| nic.split(':').next().unwrap_or(nic));
    let mut words = broken.split(' ');
    words.any(|word| match (given, word.split_once('/')) {
        (Some(nic), None) => word == nic,
        (None, Some((host, prefix))) => {
            let network = host.parse().ok().zip(prefix.parse().ok());
            let holds = |ip: &IpAddr| network.is_some_and(|network| is_within(*ip, network));
            addresses.iter().any(holds)
        }
        _ => false,
    })
}

/// Returns true if `ip` is in the network of `host` with this prefix length.
fn is_within(ip: IpAddr, (host, prefix): (IpAddr, u32)) -> bool {
    let differing = match (ip, host) {
        (IpAddr::V4(ip), IpAddr::V4(host)) => (ip.to_bits() ^ host.to_bits()).leading_zeros(),
        (IpAddr::V6(ip), IpAddr::V6(host)) => (ip.to_bits() ^ host.to_bits()).leading_zeros(),
        _ => return false,
    };
    differing >= prefix
}

/// Returns each pair of an address resource's id and the name of a member whose interface for that
/// address is broken.
pub(crate) fn unplugged<'a>(shared: &'a SharedState, cib: &'a Cib) -> Vec<(&'a str, &'a str)> {
    let members = shared.nodes.values();
    let members = members.filter(|status| status.presence == Presence::Member);
    let broken: Vec<_> = members
        .filter(|status| status.attributes.contains_key(UNPLUGGED))
        .collect();
    if broken.is_empty() {
        return Vec::new();
    }
    let addresses = primitives(cib).into_iter();
    let pairs = addresses.flat_map(|(primitive, _)| {
        let nodes = broken.iter().copied();
        let nodes = nodes.filter(move |status| is_unplugged(status, cib, primitive));
        nodes.map(|status| (primitive.attrs.id(), &*status.name))
    });
    pairs.collect()
}

/// Bans addresses from the nodes whose interface is broken, and returns the resulting CIB and
/// placement. An address isn't banned if that would stop a resource. Returns `None` if no address
/// is banned.
pub(crate) fn place_with_bans(
    shared: &SharedState,
    cib: &Cib,
    placed: &Placement,
    options: &Options,
) -> Option<(Cib, Placement)> {
    let mut bans = unplugged(shared, cib);
    for pair in scores::avoided(shared) {
        if !bans.contains(&pair) && shared.config.agent_of(pair.0).is_some() {
            bans.push(pair);
        }
    }
    // A source address stays where it is: the agent `IPsrcaddr` fails to stop without a carrier,
    // which would get the node fenced.
    let is_source = |id: &str| {
        let mut all = primitives(cib).into_iter();
        all.any(|(primitive, _)| {
            primitive.attrs.id() == id
                && shared
                    .config
                    .resource_kinds()
                    .is_source_address(cib, primitive)
        })
    };
    bans.retain(|&(id, node)| {
        let mut now = placed.now.iter();
        !(now.any(|current| base_id(&current.resource) == id && *current.node == *node)
            && is_source(id))
    });
    while !bans.is_empty() {
        let mut changed = cib.clone();
        changed.constraints.extend(bans.iter().map(ban));
        let other = place(&changed, options).ok()?;
        let lost = resources_with_fewer_instances(placed, &other);
        if lost.is_empty() {
            return Some((changed, other));
        }
        // Drop the bans on the addresses that would stop, and try again with the rest.
        let before = bans.len();
        bans.retain(|(id, _)| !lost.contains(id));
        if bans.len() == before {
            break;
        }
    }
    None
}

/// Returns a location constraint that bans the resource `id` from `node`.
pub(crate) fn ban((id, node): &(&str, &str)) -> Constraint {
    let mut ban = Location::new(id, node, -INFINITY);
    ban.attrs.set("id", &format!("{UNPLUGGED_BAN}{id}-{node}"));
    Constraint::Location(ban)
}

/// Returns how many instances of each resource run after a placement, and how many of them are
/// promoted.
fn running_counts(placed: &Placement) -> BTreeMap<(&str, bool), usize> {
    let mut roles: BTreeMap<&str, Role> = placed
        .now
        .iter()
        .map(|active| (&*active.resource, active.role))
        .collect();
    for change in placed
        .changes
        .iter()
        .filter(|change| change.verb != Verb::Fence)
    {
        let role = change.next_role.or(change.role).unwrap_or(Role::Started);
        if change.verb == Verb::Stop || change.blocked && change.source.is_none() {
            roles.remove(&*change.resource);
        } else {
            roles.insert(&change.resource, role);
        }
    }
    let mut counts = BTreeMap::new();
    for (resource, role) in roles {
        *counts.entry((base_id(resource), false)).or_default() += 1;
        *counts.entry((base_id(resource), true)).or_default() +=
            usize::from(role == Role::Promoted);
    }
    counts
}

/// Returns the resources that have fewer running instances in the placement `other` than in `one`.
fn resources_with_fewer_instances<'a>(one: &'a Placement, other: &Placement) -> BTreeSet<&'a str> {
    let others = running_counts(other);
    let is_less = |(what, count): &(&(&str, bool), &usize)| others.get(*what) < Some(*count);
    let ones = running_counts(one);
    ones.iter()
        .filter(is_less)
        .map(|((id, _), _)| *id)
        .collect()
}

/// Adds the bans that keep addresses off broken interfaces to the input for placement.
pub(crate) fn with_bans(shared: &SharedState, cib: Cib) -> Cib {
    if unplugged(shared, &cib).is_empty() && scores::avoided(shared).next().is_none() {
        return cib;
    }
    let options = Options {
        now: i64::try_from(shared.now).ok(),
        ..Options::default()
    };
    let placed = place(&cib, &options).ok();
    let banned = placed.and_then(|placed| place_with_bans(shared, &cib, &placed, &options));
    banned.map_or(cib, |(banned, _)| banned)
}

/// Returns a warning for each node that can't serve an address because its interface is broken.
pub(crate) fn warnings(shared: &SharedState) -> Vec<String> {
    let mut nodes: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (id, node) in unplugged(shared, shared.config.document()) {
        nodes.entry(node).or_default().push(id);
    }
    let warning = |(node, addresses): (&str, Vec<&str>)| {
        let addresses = addresses.join(" ");
        format!(
            "an interface of {node} is down or unplugged: {addresses} can't be reached there and moves away if possible"
        )
    };
    nodes.into_iter().map(warning).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_within_its_network() {
        for (ip, network, is_it) in [
            ("10.0.0.9", ("10.0.0.2", 24), true),
            ("10.0.1.9", ("10.0.0.2", 24), false),
            ("10.0.0.2", ("10.0.0.2", 32), true),
            ("fd00::9", ("fd00::2", 64), true),
            ("fd00:0:0:1::9", ("fd00::2", 64), false),
            ("10.0.0.9", ("::", 0), false),
        ] {
            let network = (network.0.parse().unwrap(), network.1);
            assert_eq!(is_within(ip.parse().unwrap(), network), is_it, "{ip}");
        }
    }
}
