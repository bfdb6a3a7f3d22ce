//! Formats the state of the knet links for `ringwright links`, in the layout of
//! `corosync-cfgtool -n`.

use std::fmt::Write;
use std::time::Duration;

use ringwright_daemon::control::report::{Link, Links};

/// Formats the links to all other nodes.
pub(crate) fn links(links: &Links) -> String {
    let Links {
        node, transport, ..
    } = links;
    let mut text = format!("Local node ID {node}, transport {transport}\n");
    for node in &links.nodes {
        let state = match node.relay {
            _ if node.reachable => "reachable".to_owned(),
            Some(relay) => format!("relayed by node {relay}"),
            None => "unreachable".to_owned(),
        };
        let _ = writeln!(text, "nodeid: {} {state} ({})", node.node, node.name);
        for link in &node.links {
            let _ = writeln!(text, "{}", line(link));
        }
    }
    text
}

fn line(link: &Link) -> String {
    let Link {
        link: number,
        local,
        address,
        mtu,
        failures,
        other_key,
        ..
    } = link;
    let state = if link.connected {
        let latency = Duration::from_micros(link.latency_us);
        format!("connected mtu: {mtu} latency: {latency:?}")
    } else if *other_key {
        "disconnected (the peer uses another key, cipher or hash)".to_owned()
    } else {
        "disconnected".to_owned()
    };
    let path = format!("   LINK: {number} udp ({local}->{address}) enabled {state}");
    match failures {
        0 => path,
        _ => format!("{path} failures: {failures}"),
    }
}

#[cfg(test)]
mod tests {
    use ringwright_daemon::control::report::Neighbour;

    use super::*;

    #[test]
    fn links_are_formatted_like_corosync() {
        let link = |connected| Link {
            local: "10.0.0.1".into(),
            address: "10.0.0.2".into(),
            connected,
            mtu: 1397,
            latency_us: 307,
            failures: (!connected).into(),
            ..Link::default()
        };
        let neighbour = |node, connected| Neighbour {
            node,
            name: format!("n{node}"),
            reachable: connected,
            relay: (node == 4).then_some(2),
            links: vec![link(connected)],
        };
        let shown = links(&Links {
            node: 1,
            transport: "knet".into(),
            nodes: vec![neighbour(2, true), neighbour(3, false), neighbour(4, false)],
        });
        let expected = "\
Local node ID 1, transport knet
nodeid: 2 reachable (n2)
   LINK: 0 udp (10.0.0.1->10.0.0.2) enabled connected mtu: 1397 latency: 307µs
nodeid: 3 unreachable (n3)
   LINK: 0 udp (10.0.0.1->10.0.0.2) enabled disconnected failures: 1
nodeid: 4 relayed by node 2 (n4)
   LINK: 0 udp (10.0.0.1->10.0.0.2) enabled disconnected failures: 1
";
        assert_eq!(shown, expected);
    }
}
