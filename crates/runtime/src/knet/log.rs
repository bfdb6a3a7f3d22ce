//! Turns the events of the knet protocol into log lines for the operator: links that fail or work
//! again, and packets that were dropped.

use ringwright_node::unstable::knet::{Cause, Config, DropReason, Event};
use ringwright_totem::NodeId;
use tracing::{debug, info, warn};

/// Logs an event. A line about a link names the link, the node and its address.
pub(crate) fn event(config: &Config, event: &Event) {
    let path = |node: NodeId, link: u8| match config.address(node, link) {
        Some(address) => format!("link {link} to node {node} ({})", address.ip()),
        None => format!("link {link} to node {node}"),
    };
    match *event {
        Event::LinkUp { node, link } => info!("{} works", path(node, link)),
        Event::LinkDown { node, link, cause } => {
            warn!("{} has failed: {}", path(node, link), cause_text(cause));
        }
        Event::Reachable(node) => debug!("node {node} is reachable"),
        Event::Unreachable(node) => warn!("no link to node {node} works"),
        Event::RelayRoute { node, through } => {
            warn!("no link to node {node} works: node {through} forwards messages");
        }
        Event::Direct(node) => info!("messages to node {node} no longer need a relay"),
        Event::Mtu {
            node,
            link,
            payload,
        } => debug!("{} carries {payload} bytes per packet", path(node, link)),
        Event::Dropped {
            reason,
            link,
            from,
            count,
        } => {
            let why = reason.describe();
            // These two reasons occur in healthy clusters, for example while a node starts.
            if let DropReason::Early | DropReason::Misdirected = reason {
                debug!("{count} packets dropped on link {link}, the last from {from}: {why}");
            } else {
                warn!("{count} packets dropped on link {link}, the last from {from}: {why}");
            }
        }
        _ => debug!("{event:?}"),
    }
}

/// Logs a step of a change of the key.
pub(crate) fn key_change(step: u32) {
    match step {
        0 => info!(
            "the key, crypto_cipher or crypto_hash has changed: accepting old and new packets"
        ),
        1 => info!("sending packets with the new key"),
        _ => info!("refusing packets with the old key"),
    }
}

fn cause_text(cause: Cause) -> &'static str {
    match cause {
        Cause::PingTimeout => "no answer to pings",
        Cause::OthersAnswer => "no answer while other links answer",
        Cause::Refused => "its port is closed",
        Cause::NoSocket => "this node's end of the link is gone",
    }
}
