//! The rule that finds the firewall rules which drop the cluster's packets. They are the only
//! evidence that shows a direction.

use std::collections::{BTreeMap, BTreeSet};

use ringwright_conf::Transport;

use super::addresses::{assumed_config, inspected_hosts, link_numbers, listed_addresses};
use super::links::{links, port};
use crate::claim::{Claim, Support};
use crate::logs::case::Case;
use crate::logs::firewall::{Dropped, Packet};
use crate::logs::host::HostEvidence;

/// The lengths in bytes of a heartbeat or token, and of a packet that is full of messages.
const LENGTHS: (u32, u32) = (150, 1400);

/// Which of the packets to or from a peer a firewall drops.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Share {
    /// All packets.
    All,
    /// Only long packets.
    Long,
    /// A random share.
    Random,
}

/// The packets that a firewall drops in one way.
struct Blocked {
    /// The first rule that drops them.
    rule: Dropped,
    /// The peers, each with a link on which it is affected.
    paths: BTreeSet<(u32, u8)>,
    /// The directions: true for incoming packets, false for outgoing packets.
    directions: BTreeSet<bool>,
}

/// Returns what the firewall of a host drops.
fn blocked(case: &Case, node: u32, host: &HostEvidence) -> BTreeMap<Share, Blocked> {
    let is_symmetric =
        assumed_config(case, host).is_some_and(|it| it.totem.transport == Transport::Knet);
    let works = links(case);
    let mut all = BTreeMap::new();
    let listed = listed_addresses(case, host);
    // Finding a port searches all logs, so it is done once for each link.
    let own_ends: BTreeMap<u8, _> = listed
        .iter()
        .filter(|it| it.node == node)
        .rev()
        .map(|it| (it.link, (it.address, port(case, it.link))))
        .collect();
    for peer in listed.iter().filter(|it| it.node != node) {
        let (Some(&(Some(own), port)), Some(other)) = (own_ends.get(&peer.link), peer.address)
        else {
            continue;
        };
        let interface = host.state.interface_with(own).map(|it| it.name.as_str());
        for (is_incoming, from, to) in [(true, other, own), (false, own, other)] {
            let packet = |length| Packet {
                from,
                to,
                port,
                is_incoming,
                interface,
                is_symmetric,
                length,
            };
            let (share, rule) = match [LENGTHS.0, LENGTHS.1]
                .map(|length| host.state.firewall.drops(&packet(length)))
            {
                [Some(rule), _] | [_, Some(rule)] if rule.is_random => (Share::Random, rule),
                // If knet's heartbeats get through, the rules don't mean what they seem to.
                [Some(_), _]
                    if works
                        .get(&(node, peer.node, peer.link))
                        .is_some_and(|(is_up, _)| *is_up) =>
                {
                    continue;
                }
                [Some(rule), _] => (Share::All, rule),
                [_, Some(rule)] => (Share::Long, rule),
                [None, None] => continue,
            };
            let entry = all.entry(share).or_insert(Blocked {
                rule,
                paths: BTreeSet::new(),
                directions: BTreeSet::new(),
            });
            entry.paths.insert((peer.node, peer.link));
            entry.directions.insert(is_incoming);
        }
    }
    all
}

/// Returns a claim for each firewall that drops packets: on all links if `is_on_all_links`, and
/// otherwise on only some.
fn claims(case: &Case, is_on_all_links: bool) -> Vec<Claim> {
    let all_links = link_numbers(case);
    let found = inspected_hosts(case)
        .filter_map(|(node, host)| Some((node, blocked(case, node, host).pop_first()?)));
    let claim = |(node, (share, blocked)): (u32, (Share, Blocked))| {
        let (peers, links): (BTreeSet<u32>, BTreeSet<u8>) = blocked.paths.iter().copied().unzip();
        if (links == all_links) != is_on_all_links {
            return None;
        }
        let name = case.name(node);
        let what = match share {
            Share::All => "blocks packets",
            Share::Long => "blocks long packets",
            Share::Random => "randomly drops packets",
        };
        let direction = match (
            blocked.directions.contains(&true),
            blocked.directions.contains(&false),
        ) {
            (true, true) => "from and to",
            (true, false) => "from",
            (false, _) => "to",
        };
        let whom = if peers.len() > 1 && peers.len() + 1 == case.nodes.len() {
            "all other nodes".to_owned()
        } else {
            case.list(peers)
        };
        let link = if is_on_all_links {
            String::new()
        } else {
            format!(" on link {}", links.first()?)
        };
        Some(Claim {
            support: Support::Proof,
            cause: format!("The firewall of {name} {what} {direction} {whom}{link}."),
            check: format!("nft list ruleset; iptables-save -c  # on {name}"),
            remedy: format!("Let 5405/udp pass on {name}, in its permanent rules too."),
            why: format!(
                "This rule or policy drops them ({}).",
                case.cite(blocked.rule.place)
            ),
            more: String::new(),
        })
    };
    found.filter_map(claim).collect()
}

/// A firewall drops the packets between two nodes on all links.
pub(crate) fn blocks_all_links(case: &Case) -> Vec<Claim> {
    claims(case, true)
}

/// A firewall drops the packets of one link, and another link is left.
pub(crate) fn blocks_one_link(case: &Case) -> Vec<Claim> {
    claims(case, false)
}
