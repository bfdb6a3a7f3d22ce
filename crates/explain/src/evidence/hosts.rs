//! Guesses the nodes behind addresses that receive cluster traffic in a capture, but never send
//! any.
//!
//! A node that never sends doesn't reveal its id, yet it is often the very node that the user asks
//! about. The module `capture` uses this.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ringwright_totem::NodeId;

/// Returns the receivers that are hosts, but not known nodes.
pub(crate) fn silent_receivers(
    receivers: impl Iterator<Item = IpAddr>,
    known: &BTreeMap<IpAddr, NodeId>,
) -> BTreeSet<IpAddr> {
    let is_host = |host: &IpAddr| {
        let one = match host {
            IpAddr::V4(host) => !host.is_multicast() && !host.is_broadcast(),
            IpAddr::V6(host) => !host.is_multicast(),
        };
        one && !host.is_loopback() && !known.contains_key(host)
    };
    receivers.filter(is_host).collect()
}

/// Assigns the `silent` addresses to nodes.
///
/// If every node in `mentioned` has an address, they belong to further nodes, which get made-up ids
/// counting down from the highest. If exactly one node lacks an address and one address is silent,
/// the two belong together. Any other case is ambiguous, and nothing is assigned.
pub(crate) fn assign_owners(
    silent: &BTreeSet<IpAddr>,
    mentioned: &BTreeSet<NodeId>,
    known: &BTreeMap<IpAddr, NodeId>,
) -> Vec<(IpAddr, NodeId)> {
    let assigned: BTreeSet<_> = known.values().collect();
    let mut unassigned = mentioned.iter().filter(|node| !assigned.contains(node));
    let hosts = silent.iter().copied();
    match (unassigned.next(), unassigned.next()) {
        (None, _) => hosts.zip((0..u32::MAX).rev().map(NodeId)).collect(),
        (Some(&node), None) if silent.len() == 1 => hosts.map(|host| (host, node)).collect(),
        _ => Vec::new(),
    }
}
