//! Builds the answer for `ringwright links`, by combining the addresses in the nodelist with the
//! state of each knet link.

use std::net::IpAddr;
use std::time::Duration;

use ringwright_conf::{Config, Node};
use ringwright_runtime::LinkStatus;
use ringwright_totem::NodeId;

use crate::control::report::{Link, Neighbour};

/// Returns every other node with all its links, in the nodelist's order. Links without a state are
/// down.
pub(crate) fn neighbours(config: &Config, me: NodeId, states: &[LinkStatus]) -> Vec<Neighbour> {
    let own = config.nodes.iter().find(|node| node.id == Some(me));
    let others = config.nodes.iter().filter(|node| node.id != Some(me));
    let neighbour = |node: &Node| {
        let id = node.id?;
        let links = config.links().into_iter().map(|link| {
            let mut states = states.iter();
            let state = states.find(|state| state.node == id && state.link == link.number);
            Link {
                link: link.number,
                local: own.map_or_else(String::new, |own| address(own, link.number.into())),
                address: address(node, link.number.into()),
                connected: state.is_some_and(|state| state.is_up),
                mtu: state.map_or(0, |state| state.payload),
                latency_us: state.map_or(0, |state| micros(state.stats.latency.mean).into()),
                failures: state.map_or(0, |state| state.stats.downs),
                other_key: state.is_some_and(|state| !state.is_up && state.stats.unreadable > 0),
            }
        });
        let links: Vec<_> = links.collect();
        Some(Neighbour {
            node: id.0,
            name: node.label(),
            reachable: links.iter().any(|link| link.connected),
            relay: states
                .iter()
                .find(|state| state.node == id)
                .and_then(|state| Some(state.relay?.0)),
            links,
        })
    };
    others.filter_map(neighbour).collect()
}

/// Returns a node's address on a link. Names were resolved when the file was loaded.
pub(crate) fn address(node: &Node, link: u32) -> String {
    let first = node.address.filter(|_| link == 0);
    let written = node.ring_addrs.get(&link).cloned();
    first
        .map(|address: IpAddr| address.to_string())
        .or(written)
        .unwrap_or_default()
}

pub(super) fn micros(time: Duration) -> u32 {
    u32::try_from(time.as_micros()).unwrap_or(u32::MAX)
}
