//! Rules for two machines that run as the same node, such as a virtual machine and its clone.
//!
//! The other nodes talk to whichever of the two sent ARP last, so the node seems to drop out and
//! return, or to be in two rings at once.

use std::collections::{BTreeMap, BTreeSet};

use crate::claim::{Claim, Support};
use crate::logs::case::{Case, TOGETHER};
use crate::logs::event::LogEvent;
use crate::logs::host::HostEvidence;
use crate::logs::input::{Entry, Place};

/// The number of switches between the two machines that is needed as evidence. A single one looks
/// like a very quick restart.
const CHANGES_MIN: usize = 2;

fn answer(case: &Case, node: u32, support: Support, why: String) -> Claim {
    let name = case.name(node);
    let address = case.address_of(node).unwrap_or("ITS_ADDRESS");
    Claim {
        support,
        cause: format!("Two machines run as {name}, with one address: one may be a clone."),
        check: format!("arping -D -I eth0 {address}  # on {name}: nobody should answer"),
        remedy: "Switch the copy off, then `ip neigh flush all` on all nodes.".to_owned(),
        why,
        more: "The others talk to one of them at a time, and the other one is alone meanwhile. Before the copy joins as a new node, it \
               needs its own address, name and `nodeid`."
            .to_owned(),
    }
}

/// A node is in two rings with the same sequence number. That is impossible for one daemon, whose
/// ring numbers always increase.
pub(crate) fn in_two_rings(case: &Case) -> Option<Claim> {
    let mut seen: BTreeMap<(u32, &str), (&str, &Entry)> = BTreeMap::new();
    for host in &case.hosts {
        for entry in &host.log {
            let LogEvent::Ring { id, joined, .. } = &entry.event else {
                continue;
            };
            let Some((_, number)) = id.rsplit_once(['.', ':']) else {
                continue;
            };
            for node in joined.iter().copied().chain(host.id) {
                let Some((other, first)) = seen.insert((node, number), (id, entry)) else {
                    continue;
                };
                // The numbers start again if a node loses its files, so the two rings must also be
                // close in time.
                let times = entry.at.zip(first.at);
                let is_together =
                    times.is_some_and(|(at, first)| at.since(first).abs() <= TOGETHER);
                if other != id && is_together {
                    let (one, other) = (case.cite(first.place), case.cite(entry.place));
                    let why = format!("It is in two rings at once ({one}, {other}).");
                    return Some(answer(case, node, Support::Proof, why));
                }
            }
        }
    }
    None
}

/// A node drops out and is back at once, again and again, while knet's heartbeats are always
/// answered.
pub(crate) fn repeatedly_replaced(case: &Case) -> Option<Claim> {
    if in_two_rings(case).is_some() {
        return None;
    }
    let (node, place) = case.hosts.iter().find_map(|host| {
        let (node, place) = replaced_in(host)?;
        // The machine that is left out loses its links meanwhile.
        let is_down = |event: &LogEvent| matches!(event, LogEvent::Link { up: false, .. });
        let fits = |own: &HostEvidence| own.log.is_empty() || own.has_event(is_down);
        case.host(node).is_none_or(fits).then_some((node, place))
    })?;
    let why = format!(
        "It drops out repeatedly, yet its link stays up ({}).",
        case.cite(place)
    );
    Some(answer(case, node, Support::Inference, why))
}

/// Returns a node that, in this host's log, repeatedly left the ring while its link stayed up, and
/// the last line that shows it.
fn replaced_in(host: &HostEvidence) -> Option<(u32, Place)> {
    // How often each node was lost since its link came up.
    let mut losses: BTreeMap<u32, usize> = BTreeMap::new();
    let mut last = None;
    let mut replaced: BTreeSet<u32> = BTreeSet::new();
    for entry in &host.log {
        match &entry.event {
            LogEvent::Link { node, up: true, .. } => {
                losses.insert(*node, 0);
            }
            // Other faults break the ring, too, but they leave these traces.
            LogEvent::Link { up: false, .. }
            | LogEvent::Retransmits(_)
            | LogEvent::LongPacketsLost(_)
            | LogEvent::Paused(_) => {
                (last, replaced) = (None, BTreeSet::new());
                losses.clear();
            }
            LogEvent::Ring { joined, left, .. } if left.len() == 1 => {
                replaced.extend(left.intersection(joined));
                for (node, count) in losses.iter_mut().filter(|(node, _)| left.contains(node)) {
                    *count += 1;
                    if *count >= CHANGES_MIN && replaced.contains(node) {
                        last = Some((*node, entry.place));
                    }
                }
            }
            _ => {}
        }
    }
    last
}
