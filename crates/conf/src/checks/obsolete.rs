//! Warns about keys from corosync 2 setups that have no effect with a nodelist or a unicast
//! transport. A node still starts with them.

use std::net::{IpAddr, Ipv4Addr};

use crate::diagnostic::Report;
use crate::{Config, Transport};

/// Warns about `broadcast: yes` with a transport other than udp.
pub(super) fn check_broadcast(config: &Config, report: &mut Report) {
    if config.totem.interface.broadcast && config.totem.transport != Transport::Udp {
        let entry = config.cmap.get("totem.interface.0.broadcast");
        let message = "`broadcast` has no effect: only `transport: udp` broadcasts, the others send to the nodelist";
        report.warn(
            "broadcast",
            entry.map_or_else(|| config.span_of("totem"), |entry| entry.key_span),
            message,
        );
    }
}

/// Warns about `bindnetaddr` in a file with a nodelist.
pub(super) fn check_bindnetaddr(config: &Config, report: &mut Report) {
    if let Some(entry) = config.cmap.get("totem.interface.0.bindnetaddr")
        && !config.nodes.is_empty()
    {
        let message =
            "`bindnetaddr` has no effect: a node binds to its `ring0_addr` in the nodelist";
        let found = report.warn("bindnetaddr", entry.key_span, message);
        if let Some(address) = nearby_bindnetaddr(config) {
            found.help(format!(
                "{address} is not in the nodelist: if it is this node's own address, the nodelist lacks this node, and it does not start"
            ));
        }
    }
}

/// Returns the address in `bindnetaddr` if it looks like a host in the nodes' /24 network, but
/// isn't in the nodelist. This suggests that the node has been left out of the nodelist.
fn nearby_bindnetaddr(config: &Config) -> Option<Ipv4Addr> {
    let written = config.totem.interface.bindnetaddr.as_deref()?;
    let address: Ipv4Addr = written.parse().ok()?;
    let [network @ .., host] = address.octets();
    // The last byte of a network address is 0 or a multiple of the network's size.
    let is_host = host % 16 != 0;
    let listed = || config.nodes.iter().filter_map(|node| node.address);
    let beside = |listed| match listed {
        IpAddr::V4(listed) => listed.octets()[..3] == network,
        IpAddr::V6(_) => false,
    };
    (is_host && listed().any(beside) && listed().all(|listed| listed != address)).then_some(address)
}

/// Warns about `member` sections in a file with a nodelist.
pub(super) fn members(config: &Config, report: &mut Report) {
    for (path, entry) in config.cmap.under("totem.interface.") {
        if path.contains(".member.") && !config.nodes.is_empty() {
            report.warn(
                "member",
                entry.key_span,
                "`member` has no effect: the nodelist defines the members",
            );
        }
    }
}
