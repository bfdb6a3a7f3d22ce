//! The facts that a capture or a journal can show, and their wording.
//!
//! The modules `capture` and `journal` produce [`Facts`]; the causes' judges query them, and `show`
//! prints them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;

use ringwright_totem::{NodeId, RingId};

use crate::trace::decode::{Datagram, Gap, Mac};

/// The time of an observation, and its position in the evidence.
#[derive(Clone, Copy, Debug, Default, PartialEq, PartialOrd)]
pub(crate) struct Position {
    /// Seconds since the start of the evidence.
    pub(crate) seconds: f64,
    /// Number of the captured frame, or of the input in the journal.
    pub(crate) number: u64,
}

/// The point at which the evidence was recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CapturePoint {
    /// On the path between other nodes: a switch, a bridge, a mirror port.
    OnPath,
    /// On a node's own interface.
    OnHost(IpAddr),
    /// Unknown, because too few nodes are seen.
    Unknown,
    /// In a node's journal.
    InNode(NodeId),
}

/// The state in which a node returns after a silence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReturnState {
    /// Still on its previous ring.
    SameRing,
    /// On its own ring, which it formed in the meantime.
    OwnRing,
    /// As a daemon that was started in the meantime.
    Restarted,
}

/// The reason why datagrams can't be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum UnreadableReason {
    /// They are neither Totem nor knet.
    Unknown,
    /// They are encrypted, and no key was given.
    NoKey,
    /// The key decrypts the datagrams of other hosts, but no datagram of this host.
    OtherKey,
    /// The key decrypts other datagrams of the same host.
    Changed,
}

/// An observation.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Fact {
    /// When it was observed.
    pub(crate) at: Position,
    /// What was observed.
    pub(crate) kind: FactKind,
}

/// The kinds of observations.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum FactKind {
    /// A ring became operational.
    Ring {
        /// The ring's id.
        ring: RingId,
        /// Its members.
        members: Vec<NodeId>,
    },
    /// The same members formed rings repeatedly.
    Flapping {
        /// The members of each of these rings.
        members: Vec<NodeId>,
        /// The number of rings.
        rings: usize,
        /// The mean interval between the rings.
        seconds: f64,
    },
    /// A node is not in a ring of these members.
    Outside {
        /// The missing node.
        node: NodeId,
        /// The members of the ring.
        members: Vec<NodeId>,
    },
    /// A node sent something while it was outside the ring.
    SpeaksOutside {
        /// The sender.
        node: NodeId,
    },
    /// A node's first datagram.
    Speaks {
        /// The sender.
        node: NodeId,
    },
    /// A node known to other nodes never sent anything.
    NeverSpeaks {
        /// The silent node.
        node: NodeId,
    },
    /// A node sent nothing for a while, although others did.
    Silent {
        /// The silent node.
        node: NodeId,
        /// The length of the silence.
        seconds: f64,
        /// True if the node sent again afterwards.
        back: bool,
    },
    /// The state shown by a node's first datagram after a silence.
    Returns {
        /// The node that was silent.
        node: NodeId,
        /// The state in which it returns.
        state: ReturnState,
    },
    /// `by` lists `peer` in a join message although `peer` is outside its ring, so `by` or another
    /// member receives from `peer`.
    Hears {
        /// The sender of the join message.
        by: NodeId,
        /// The node that it lists.
        peer: NodeId,
    },
    /// `by` never listed `peer` in a join message, although `peer` sent it datagrams that require
    /// an answer.
    DoesNotHear {
        /// The node that doesn't react.
        by: NodeId,
        /// The node that sent the datagrams.
        peer: NodeId,
        /// The number of these datagrams.
        datagrams: u64,
    },
    /// Several machines claim an address, or send from it.
    TwoOwners {
        /// The IP address.
        address: IpAddr,
        /// The Ethernet addresses of the machines.
        macs: Vec<Mac>,
    },
    /// Frames to an address go to a different machine than the one that sends from it.
    Misdirected {
        /// The destination IP address.
        address: IpAddr,
        /// The sender of the frames.
        by: IpAddr,
        /// The Ethernet address that the frames go to.
        mac: Mac,
        /// The Ethernet address that sends from `address`.
        owner: Mac,
    },
    /// No address is used by more than one machine.
    OneOwnerEach {
        /// The number of addresses seen.
        addresses: usize,
    },
    /// A machine reports a closed port by ICMP.
    Refused {
        /// The machine's address.
        host: IpAddr,
        /// The UDP port.
        port: u16,
        /// True if the port is still closed at the end of the evidence.
        last: bool,
    },
    /// A node's machine responds while the node is silent.
    Answers {
        /// The silent node.
        node: NodeId,
    },
    /// A returning node broadcasts ARP requests for the other nodes' addresses.
    RepeatsArp {
        /// The returning node.
        node: NodeId,
    },
    /// ARP requests for an address were not answered.
    NoArpReply {
        /// The requested address.
        address: IpAddr,
        /// The number of requests.
        questions: u64,
    },
    /// Cluster traffic from or to the loopback network.
    Loopback {
        /// The loopback address.
        address: IpAddr,
    },
    /// Cluster traffic goes to a different port than usual.
    OtherPort {
        /// The sender.
        host: IpAddr,
        /// The port that it sends to.
        port: u16,
        /// The port that most hosts send to.
        usual: u16,
    },
    /// Unreadable traffic on the cluster's port.
    Unreadable {
        /// The senders.
        hosts: Vec<IpAddr>,
        /// The number of datagrams.
        datagrams: u64,
        /// Why they can't be read.
        reason: UnreadableReason,
    },
    /// A host uses another cipher or hash than the other hosts.
    OtherCrypto {
        /// The host that differs.
        host: IpAddr,
        /// Its cipher and hash, as text.
        crypto: String,
        /// The cipher and hash of most hosts, as text.
        usual: String,
    },
    /// Traffic in a form that isn't supported.
    Unsupported {
        /// What isn't supported.
        why: String,
        /// The number of such packets.
        packets: u64,
    },
    /// Pings from some nodes to another got no pong for a while, over a link of knet.
    NoPong {
        /// The nodes that sent the pings.
        by: Vec<NodeId>,
        /// The node that didn't answer.
        peer: NodeId,
        /// The link's number.
        link: u8,
        /// The period without pongs, and what the peer did meanwhile.
        gap: Gap,
        /// True if the peer's own pings went unanswered as well.
        mutual: bool,
    },
    /// Almost all pings over a link of knet got a pong.
    LinkWorks {
        /// The link's number.
        link: u8,
        /// The number of pings.
        pings: u64,
    },
    /// Several nodes send from one address.
    SharedAddress {
        /// The source address.
        address: IpAddr,
        /// The nodes that use it.
        nodes: Vec<NodeId>,
    },
    /// A node that is not in the nodelist sends something or is named.
    Unlisted {
        /// The unlisted node.
        node: NodeId,
    },
    /// Datagrams from addresses outside the nodelist.
    Rejected {
        /// The number of datagrams.
        datagrams: u64,
    },
    /// Members requested retransmissions.
    Retransmissions {
        /// The number of requests.
        requests: u64,
    },
    /// The process noticed that it had been paused.
    Paused,
    /// The node's address was removed from its machine.
    AddressGone,
    /// The node's address was missing when it started.
    AddressMissing,
    /// Datagrams could not be sent.
    SendFailed {
        /// The error message.
        why: String,
    },
    /// The specified files differ.
    FilesDiffer {
        /// The message of the lint rule that found the difference.
        why: String,
    },
    /// All specified files agree.
    FilesAgree {
        /// The number of files.
        files: usize,
    },
}

/// All observations in order of time.
#[derive(Clone, Debug)]
pub(crate) struct Facts {
    /// A description of the evidence, such as `capture FILE`.
    pub(crate) source: String,
    /// Where the evidence was recorded.
    pub(crate) capture_point: CapturePoint,
    /// Clock at the start, in nanoseconds since 1970.
    pub(crate) start: u64,
    /// Duration in seconds.
    pub(crate) seconds: f64,
    /// All nodes that are configured, seen or named.
    pub(crate) nodes: BTreeSet<NodeId>,
    /// Names of the nodes.
    pub(crate) names: BTreeMap<NodeId, String>,
    /// The node that each known address belongs to.
    pub(crate) addresses: BTreeMap<IpAddr, NodeId>,
    /// The facts, in order of time.
    pub(crate) seen: Vec<Fact>,
}

impl Facts {
    /// Returns a node's name for display.
    pub(crate) fn name(&self, node: NodeId) -> String {
        match self.names.get(&node) {
            Some(name) if !name.is_empty() => name.clone(),
            _ => format!("node {node}"),
        }
    }

    /// Returns an address for display, with its node's name if that is known.
    pub(crate) fn host(&self, address: IpAddr) -> String {
        let name = self.addresses.get(&address).map(|&node| self.name(node));
        match name.filter(|name| *name != address.to_string()) {
            Some(name) => format!("{name} ({address})"),
            None => address.to_string(),
        }
    }

    /// Formats nodes as `{master2,master3}`.
    pub(crate) fn list(&self, nodes: &[NodeId]) -> String {
        let names: Vec<_> = nodes.iter().map(|&node| self.name(node)).collect();
        format!("{{{}}}", names.join(","))
    }

    /// Describes a fact.
    pub(crate) fn text(&self, kind: &FactKind) -> String {
        let n = |node: &NodeId| self.name(*node);
        match kind {
            FactKind::Ring { ring, members } => format!("ring {ring} of {}", self.list(members)),
            FactKind::Flapping {
                members,
                rings,
                seconds,
            } => format!(
                "{rings} rings of the same {}, one every {:.1} s: no member joined or left, but an outside node is heard",
                self.list(members),
                seconds
            ),
            FactKind::Outside { node, members } => {
                format!("{} is not in the ring of {}", n(node), self.list(members))
            }
            FactKind::SpeaksOutside { node } => format!("{} sends while it is outside", n(node)),
            FactKind::Speaks { node } => format!("{} sends", n(node)),
            FactKind::NeverSpeaks { node } => {
                format!("{} is known, but never sends", n(node))
            }
            FactKind::Silent {
                node,
                seconds,
                back: true,
            } => format!(
                "{} sends nothing for {seconds:.1} s, while other nodes do",
                n(node)
            ),
            FactKind::Silent { node, seconds, .. } => {
                format!("{} sends nothing for the last {seconds:.1} s", n(node))
            }
            FactKind::Returns { node, state } => format!("{} {}", n(node), state.text()),
            FactKind::Hears { by, peer } => format!(
                "{} hears {}: it names that node, which is outside its ring",
                n(by),
                n(peer)
            ),
            FactKind::DoesNotHear {
                by,
                peer,
                datagrams,
            } => {
                format!(
                    "{} never names {}, which sent it {datagrams} datagrams that require an answer",
                    n(by),
                    n(peer)
                )
            }
            _ => self.text_of_traffic(kind),
        }
    }

    fn text_of_traffic(&self, kind: &FactKind) -> String {
        match kind {
            FactKind::Refused { host, port, last } => {
                let until = if *last { "" } else { ", at first" };
                let host = self.host(*host);
                format!("{host} reports that port {port} is closed{until}")
            }
            FactKind::Answers { node } => format!(
                "the machine of {} answers while the node is silent",
                self.name(*node)
            ),
            FactKind::RepeatsArp { node } => format!(
                "{} returns and repeats ARP requests for addresses that it knew",
                self.name(*node)
            ),
            FactKind::NoArpReply { address, questions } => {
                format!(
                    "no ARP reply for {}: {questions} requests",
                    self.host(*address)
                )
            }
            FactKind::Loopback { address } => {
                format!("cluster traffic on {address}, the loopback network")
            }
            FactKind::OtherPort { host, port, usual } => {
                format!(
                    "{} sends to port {port}, the others to {usual}",
                    self.host(*host)
                )
            }
            FactKind::SharedAddress { address, nodes } => {
                format!("{} all send from {address}", self.list(nodes))
            }
            FactKind::Unlisted { node } => {
                format!(
                    "{} appears in the traffic, but not in the nodelist",
                    self.name(*node)
                )
            }
            FactKind::Rejected { datagrams } => {
                format!("{datagrams} datagrams came from addresses outside the nodelist")
            }
            FactKind::Retransmissions { requests } => {
                format!("{requests} retransmissions were requested")
            }
            _ => self.text_of_links(kind),
        }
    }

    fn text_of_links(&self, kind: &FactKind) -> String {
        match kind {
            FactKind::Unreadable {
                hosts,
                datagrams,
                reason,
            } => {
                let hosts: Vec<_> = hosts.iter().map(|host| self.host(*host)).collect();
                format!(
                    "{datagrams} datagrams of {} {}",
                    hosts.join(", "),
                    reason.text()
                )
            }
            FactKind::OtherCrypto {
                host,
                crypto,
                usual,
            } => format!(
                "{} encrypts with {crypto}, the others with {usual}",
                self.host(*host)
            ),
            FactKind::Unsupported { why, packets } => format!("{why}: {packets} packets"),
            FactKind::NoPong {
                by,
                peer,
                link,
                gap,
                mutual,
            } => {
                let by = match &by[..] {
                    [one] => self.name(*one),
                    several => self.list(several),
                };
                let peer = self.name(*peer);
                let (arrow, peer_state) = if *mutual {
                    ("↔", gap.text(None))
                } else {
                    ("→", gap.text(Some(&peer)))
                };
                format!("{by} {arrow} {peer}, link {link}: {peer_state}")
            }
            FactKind::LinkWorks { link, pings } => {
                format!("link {link} works between all nodes that use it: {pings} pings")
            }
            _ => self.text_of_owners(kind),
        }
    }

    fn text_of_owners(&self, kind: &FactKind) -> String {
        match kind {
            FactKind::TwoOwners { address, macs } => {
                let macs: Vec<_> = macs.iter().map(ToString::to_string).collect();
                format!(
                    "{} belongs to {} machines: {}",
                    self.host(*address),
                    macs.len(),
                    macs.join(" and ")
                )
            }
            FactKind::Misdirected {
                address,
                by,
                mac,
                owner,
            } => format!(
                "{} sends datagrams for {} to the machine {mac}, but {owner} uses that address",
                self.host(*by),
                self.host(*address)
            ),
            FactKind::OneOwnerEach { addresses } => {
                format!("each of {addresses} addresses belongs to one machine")
            }
            other => text_of_one_node(other),
        }
    }
}

/// Describes facts about a single node, and those from files.
fn text_of_one_node(kind: &FactKind) -> String {
    match kind {
        FactKind::Paused => "the process was paused for more than half a token timeout".into(),
        FactKind::AddressGone => "the node's address was removed from its machine".into(),
        FactKind::AddressMissing => {
            "the node's address was missing from its machine at the start".into()
        }
        FactKind::SendFailed { why } => format!("datagrams could not be sent: {why}"),
        FactKind::FilesDiffer { why } => format!("the files differ: {why}"),
        FactKind::FilesAgree { files } => format!("{files} configuration files agree"),
        _ => unreachable!("the callers describe all other kinds"),
    }
}

impl UnreadableReason {
    fn text(self) -> &'static str {
        match self {
            Self::Unknown => "cannot be read: encrypted, or not of this cluster",
            Self::NoKey => "are encrypted: use `--key FILE` with a node's /etc/corosync/authkey",
            Self::OtherKey => "cannot be decrypted with the key of the other hosts",
            Self::Changed => {
                "cannot be decrypted with the key of its other datagrams: the key was changed"
            }
        }
    }
}

impl ReturnState {
    fn text(self) -> &'static str {
        match self {
            Self::SameRing => "returns on its previous ring",
            Self::OwnRing => "returns on its own ring, formed meanwhile",
            Self::Restarted => "returns as a daemon that was restarted meanwhile",
        }
    }
}

impl FactKind {
    /// Returns the fact's name in JSON.
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Ring { .. } => "ring",
            Self::Flapping { .. } => "flapping",
            Self::Outside { .. } => "outside",
            Self::SpeaksOutside { .. } => "speaks-outside",
            Self::Speaks { .. } => "speaks",
            Self::NeverSpeaks { .. } => "never-speaks",
            Self::Silent { .. } => "silent",
            Self::Returns { .. } => "returns",
            Self::Hears { .. } => "hears",
            Self::DoesNotHear { .. } => "hears-not",
            Self::TwoOwners { .. } => "two-owners",
            Self::Misdirected { .. } => "misdirected",
            Self::OneOwnerEach { .. } => "one-owner-each",
            Self::Refused { .. } => "refused",
            Self::Answers { .. } => "answers",
            Self::RepeatsArp { .. } => "asks-anew",
            Self::NoArpReply { .. } => "no-arp-reply",
            Self::Loopback { .. } => "loopback",
            Self::OtherPort { .. } => "other-port",
            Self::Unreadable { .. } => "unreadable",
            Self::OtherCrypto { .. } => "other-crypto",
            Self::Unsupported { .. } => "unsupported",
            Self::NoPong { .. } => "no-pong",
            Self::LinkWorks { .. } => "link-works",
            Self::SharedAddress { .. } => "shared-address",
            Self::Unlisted { .. } => "unlisted",
            Self::Rejected { .. } => "rejected",
            Self::Retransmissions { .. } => "retransmissions",
            Self::Paused => "stood-still",
            Self::AddressGone => "address-gone",
            Self::AddressMissing => "address-awaited",
            Self::SendFailed { .. } => "not-sent",
            Self::FilesDiffer { .. } => "files-differ",
            Self::FilesAgree { .. } => "files-agree",
        }
    }
}

impl Position {
    /// Returns the time and the frame of a captured datagram.
    pub(crate) fn new(datagram: &Datagram) -> Self {
        Self {
            seconds: datagram.time.as_secs_f64(),
            number: datagram.frame,
        }
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.3} s, no. {}", self.seconds, self.number)
    }
}
