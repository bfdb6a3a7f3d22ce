//! Answers about the links of `transport: knet`.

use std::net::IpAddr;
use std::time::Duration;

use ringwright::LinkStatus;
use ringwright_config::{Config, Node};
use ringwright_control::report::{Link, Neighbour};
use ringwright_node::{Cmap, CmapValue, NodeId};

/// Returns every other node with all its links, in the nodelist's order. Links without a state are down.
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

/// Returns the keys below `stats.knet`, with corosync's names and units. Counters of encryption, compression and errors are omitted.
pub(crate) fn stats(states: &[LinkStatus]) -> Cmap {
    let mut keys = Cmap::new();
    for state in states {
        let prefix = format!("stats.knet.node{}.link{}", state.node, state.link);
        let mut put = |name: &str, value| {
            keys.insert(format!("{prefix}.{name}"), value);
        };
        let latency = &state.stats.latency;
        put("enabled", CmapValue::U8(1));
        put("connected", CmapValue::U8(state.is_up.into()));
        put("mtu", CmapValue::U32(state.payload.into()));
        put("up_count", count(state.stats.ups));
        put("down_count", count(state.stats.downs));
        put("latency_ave", CmapValue::U32(micros(latency.mean)));
        put("latency_max", CmapValue::U32(micros(latency.max)));
        put("latency_min", CmapValue::U32(micros(latency.min)));
        put("latency_samples", CmapValue::U32(latency.samples));
        for (direction, traffic) in [("rx", &state.stats.received), ("tx", &state.stats.sent)] {
            let kinds = [
                ("data", traffic.data),
                ("ping", traffic.ping),
                ("pong", traffic.pong),
                ("pmtu", traffic.mtu),
            ];
            let (mut packets, mut bytes) = (0, 0);
            for (kind, traffic) in kinds {
                put(
                    &format!("{direction}_{kind}_packets"),
                    CmapValue::U64(traffic.packets),
                );
                put(
                    &format!("{direction}_{kind}_bytes"),
                    CmapValue::U64(traffic.bytes),
                );
                packets += traffic.packets;
                bytes += traffic.bytes;
            }
            put(
                &format!("{direction}_total_packets"),
                CmapValue::U64(packets),
            );
            put(&format!("{direction}_total_bytes"), CmapValue::U64(bytes));
        }
    }
    keys
}

fn count(number: u64) -> CmapValue {
    CmapValue::U32(u32::try_from(number).unwrap_or(u32::MAX))
}

fn micros(time: Duration) -> u32 {
    u32::try_from(time.as_micros()).unwrap_or(u32::MAX)
}
