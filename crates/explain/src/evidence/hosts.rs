//! Addresses that receive traffic but never send any where the capture was taken.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ringwright_node::NodeId;

/// Returns the receivers that are hosts, but not known nodes.
pub(crate) fn silent(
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

/// Assigns the addresses to nodes. If exactly one node in `mentioned` has no address, a single address belongs to it; if none is
/// missing one, the addresses belong to unnamed nodes, which get ids from the top. With several candidates, the assignment is
/// unknown.
pub(crate) fn owners(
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
