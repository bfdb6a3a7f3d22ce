//! Extracts facts about knet's links from the pings and pongs in a capture.
//!
//! It reports links that work, periods without pongs, and hosts with another cipher or key. The
//! module `capture` feeds it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ringwright_node::unstable::knet::Suite;
use ringwright_totem::NodeId;

use super::fact::{Fact, FactKind, Position, UnreadableReason};
use crate::trace::decode::{Kind, PeerState, Pings, Signal};

/// Collects the knet packets of a capture that carry no Totem frame.
#[derive(Debug, Default)]
pub(crate) struct Links {
    /// The pings and their pongs, by direction.
    pings: Pings,
    /// The number of datagrams that couldn't be decrypted.
    encrypted: u64,
    /// For each host, the cipher suites of its readable packets, and its first packet.
    crypto: BTreeMap<IpAddr, (BTreeSet<String>, Position)>,
    /// The number of packets in an unsupported form, by the reason.
    unsupported: BTreeMap<String, u64>,
}

impl Links {
    /// Starts with the addresses in the files.
    pub(crate) fn new(addresses: BTreeMap<IpAddr, NodeId>) -> Self {
        Self {
            pings: Pings::new(addresses),
            ..Self::default()
        }
    }

    pub(crate) fn record(&mut self, signal: &Signal) {
        self.pings.record(signal);
        self.encrypted += u64::from(signal.kind == Kind::Encrypted);
        if let Some(carrier) = signal.datagram.carrier {
            let at = Position::new(&signal.datagram);
            let from = signal.datagram.from.ip();
            let host = self.crypto.entry(from).or_insert((BTreeSet::new(), at));
            host.0.insert(name(carrier.suite));
        }
    }

    pub(crate) fn unsupported(&mut self, why: &str) {
        *self.unsupported.entry(why.into()).or_default() += 1;
    }

    /// Returns the number of datagrams that couldn't be decrypted.
    pub(crate) fn encrypted(&self) -> u64 {
        self.encrypted
    }

    /// Returns the node that has an address, if it is known.
    pub(crate) fn node(&self, address: IpAddr) -> Option<NodeId> {
        self.pings.node(address)
    }

    /// Returns the reason why datagrams of a host can't be read.
    pub(crate) fn unreadable_reason(&self, host: IpAddr) -> UnreadableReason {
        let opened =
            |(suites, _): &(BTreeSet<String>, Position)| *suites != [name(Suite::CLEAR)].into();
        if self.encrypted == 0 {
            UnreadableReason::Unknown
        } else if self.crypto.get(&host).is_some_and(opened) {
            UnreadableReason::Changed
        } else if self.crypto.values().any(opened) {
            UnreadableReason::OtherKey
        } else {
            UnreadableReason::NoKey
        }
    }

    /// Assigns silent addresses to nodes that were only heard on other links. Ambiguous addresses
    /// are dropped, because they don't belong to further nodes.
    pub(crate) fn assign(
        &self,
        silent: &mut BTreeSet<IpAddr>,
        addresses: &mut BTreeMap<IpAddr, NodeId>,
    ) {
        let mut links: BTreeMap<u8, BTreeSet<IpAddr>> = BTreeMap::new();
        for (direction, _) in self.pings.directions() {
            links
                .entry(direction.link)
                .or_default()
                .extend([direction.from, direction.to]);
        }
        let known: BTreeSet<_> = addresses.values().copied().collect();
        for hosts in links.values() {
            let here: BTreeSet<_> = hosts
                .iter()
                .filter_map(|host| addresses.get(host))
                .collect();
            let elsewhere: Vec<_> = known.iter().filter(|node| !here.contains(node)).collect();
            let unheard: Vec<_> = hosts.intersection(silent).copied().collect();
            if let (&[&node], &[address]) = (&elsewhere[..], &unheard[..]) {
                addresses.insert(address, node);
            }
            if !elsewhere.is_empty() {
                silent.retain(|address| !unheard.contains(address));
            }
        }
        // A node that is silent on all links has one address on each. Keep only the first, so that
        // it counts as one node.
        let mut silences = links.values().filter(|hosts| !hosts.is_disjoint(silent));
        silences.next();
        for address in silences.flatten().copied().collect::<Vec<_>>() {
            silent.remove(&address);
        }
    }

    /// Returns all facts about links. Those that concern the whole capture get the position `end`.
    pub(crate) fn facts(&self, addresses: &BTreeMap<IpAddr, NodeId>, end: Position) -> Vec<Fact> {
        let mut facts = self.gaps(addresses);
        let mut links: BTreeMap<u8, (u64, u64)> = BTreeMap::new();
        for (direction, answers) in self.pings.directions() {
            let total = links.entry(direction.link).or_default();
            total.0 += answers.pings;
            total.1 += answers.pongs;
        }
        for (link, (pings, answered)) in links {
            let fails =
                |fact: &Fact| matches!(fact.kind, FactKind::NoPong { link: l, .. } if l == link);
            if answered > 0 && !facts.iter().any(fails) {
                let kind = FactKind::LinkWorks { link, pings };
                facts.push(Fact { at: end, kind });
            }
        }
        facts.extend(self.other_crypto());
        for (why, &packets) in &self.unsupported {
            let why = why.clone();
            let kind = FactKind::Unsupported { why, packets };
            facts.push(Fact { at: end, kind });
        }
        facts
    }

    /// Returns the gaps without pongs, with one fact for all that have the same cause.
    fn gaps(&self, addresses: &BTreeMap<IpAddr, NodeId>) -> Vec<Fact> {
        let mut facts: Vec<Fact> = Vec::new();
        for (direction, gap) in self.pings.gaps() {
            let ends = (addresses.get(&direction.from), addresses.get(&direction.to));
            let (Some(&by), Some(&peer)) = ends else {
                continue;
            };
            let kind = FactKind::NoPong {
                by: vec![by],
                peer,
                link: direction.link,
                gap,
                mutual: false,
            };
            if !facts.iter_mut().any(|fact| extend(&mut fact.kind, &kind)) {
                let at = Position::default();
                facts.push(Fact { at, kind });
            }
        }
        for fact in &mut facts {
            if let FactKind::NoPong { gap, .. } = &fact.kind {
                fact.at = Position {
                    seconds: gap.first.0.as_secs_f64(),
                    number: gap.first.1,
                };
            }
        }
        facts
    }

    /// Returns the hosts that never use the most common suite.
    fn other_crypto(&self) -> Vec<Fact> {
        let mut users: BTreeMap<&str, usize> = BTreeMap::new();
        for name in self.crypto.values().flat_map(|(names, _)| names) {
            *users.entry(name).or_default() += 1;
        }
        let usual = users.iter().max_by_key(|(_, hosts)| **hosts);
        let Some((&usual, _)) = usual else {
            return Vec::new();
        };
        // Hosts that switch suites together use both.
        let others = self.crypto.iter();
        let others = others.filter(|(_, (names, _))| !names.contains(usual));
        let fact = |(&host, (names, at)): (&IpAddr, &(BTreeSet<String>, Position))| Fact {
            at: *at,
            kind: FactKind::OtherCrypto {
                host,
                crypto: names.iter().cloned().collect::<Vec<_>>().join(", then "),
                usual: usual.into(),
            },
        };
        others.map(fact).collect()
    }
}

/// Merges another fact into this one if both have the same cause: a silent node that several nodes
/// ping, or two nodes that don't hear each other. Returns false otherwise.
fn extend(fact: &mut FactKind, other: &FactKind) -> bool {
    let (
        FactKind::NoPong {
            by,
            peer,
            link,
            gap,
            mutual,
        },
        FactKind::NoPong {
            by: more,
            peer: other,
            link: other_link,
            gap: other_gap,
            ..
        },
    ) = (fact, other)
    else {
        return false;
    };
    if link != other_link || !gap.overlaps(other_gap) {
        return false;
    }
    let silent = [&*gap, other_gap].map(|gap| gap.peer_state == PeerState::Silent);
    if silent == [true, true] && peer == other {
        by.extend(more);
        by.sort_unstable();
        by.dedup();
    } else if silent == [false, false] && by[..] == [*other] && more[..] == [*peer] {
        *mutual = true;
    } else {
        return false;
    }
    gap.extend(other_gap);
    true
}

fn name(suite: Suite) -> String {
    format!(
        "cipher {} and hash {}",
        suite.cipher().name(),
        suite.hash().name()
    )
}
