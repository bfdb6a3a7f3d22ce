//! Lint rule `address-everywhere`: a node uses an address that every machine has, so that it only
//! reaches itself.

use std::net::{IpAddr, Ipv4Addr};

use super::{Check, ClusterConfigs, Findings, Rule, Severity};

pub(super) const RULE: Rule = Rule {
    name: "address-everywhere",
    severity: Severity::Error,
    concerns: "corosync 2 and 3: the daemons exit, or each one only finds itself",
    summary: "an address that every machine has: 10.0.2.15, behind VirtualBox's NAT",
    explanation: "Every VirtualBox machine has 10.0.2.15 on its NAT interface, which no other machine can reach: each node only \
        talks to itself. A name may resolve to this address through /etc/hosts or a name server.",
    remedy: "write the address on the network that the nodes share",
    check: Check::Cluster(check),
    fix: None,
};

/// The address that `VirtualBox`'s NAT assigns to the first interface of each guest.
const NAT: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 2, 15));

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for entry in cluster.node_addresses() {
        let others = cluster.files()[entry.file].config.nodes.len() > 1;
        if others && cluster.addresses(entry.text).contains(&NAT) {
            let label = entry.node.label();
            let whose = if label == entry.text {
                String::new()
            } else {
                format!("{label} has ")
            };
            found.add_at(
                entry.file,
                entry.span,
                format!("{whose}{NAT}: every machine behind VirtualBox's NAT has this address"),
            );
        }
    }
    same_own_address(cluster, found);
}

/// Reports files of different nodes whose `bindnetaddr` is the same node's address.
fn same_own_address(cluster: &ClusterConfigs, found: &mut Findings) {
    let mut own = cluster.configs().filter_map(|(file, config)| {
        let text = config.totem.interface.bindnetaddr.as_deref()?;
        let address: IpAddr = text.parse().ok()?;
        // A network address in `bindnetaddr` is rightly the same in all files, so only node
        // addresses count.
        let is_host = config
            .nodes
            .iter()
            .any(|node| node.address == Some(address));
        is_host.then(|| {
            (
                file,
                config.span_of("totem.interface.0.bindnetaddr"),
                address,
            )
        })
    });
    let Some((first_file, first_span, first)) = own.next() else {
        return;
    };
    for (file, span, address) in own {
        if address == first {
            let other = cluster.file_name(first_file);
            found
                .add_at(
                    file,
                    span,
                    format!("this file and {other} use the same own address {address}"),
                )
                .label_at(first_file, first_span, "the same here");
        }
    }
}
