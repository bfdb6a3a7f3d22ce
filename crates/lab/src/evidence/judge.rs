//! Derives a verdict on each cause from the facts.
//!
//! There is one function per cause. Each looks for facts that the cause must produce, and for facts that it can't produce; if
//! there are neither, the evidence is silent. Source: the table of external signs of each cause.

mod links;

use ringwright_node::NodeId;

use super::cause::{Cause, Finding, Reason, Verdict};
use super::fact::{CapturePoint, Fact, FactKind, Facts, ReturnState, UnreadableReason};
use crate::decode::PeerState;

/// Returns the verdicts on all causes, in order.
pub(super) fn judge(facts: &Facts) -> Vec<Verdict> {
    let case = Case::new(facts);
    Cause::ALL
        .into_iter()
        .map(|cause| {
            let assessment = match cause {
                Cause::A => case.interface(),
                Cause::B => case.owners(),
                Cause::C => case.paths(),
                Cause::D => case.absence(),
                Cause::E => case.configuration(),
                Cause::F => case.pause(),
                Cause::G => case.loss(),
                Cause::H => case.identity(),
            };
            assessment.verdict(cause)
        })
        .collect()
}

/// Reasons for and against a cause.
#[derive(Default)]
struct Assessment {
    supported: Vec<Reason>,
    ruled_out: Vec<Reason>,
    silent: Vec<Reason>,
}

impl Assessment {
    /// One supporting fact is enough, regardless of any facts against the cause.
    fn verdict(self, cause: Cause) -> Verdict {
        let (finding, reasons) = match self {
            Self { supported, .. } if !supported.is_empty() => (Finding::Supported, supported),
            Self {
                ruled_out, silent, ..
            } if silent.is_empty() && !ruled_out.is_empty() => (Finding::RuledOut, ruled_out),
            Self { silent, .. } => (Finding::Silent, silent),
        };
        Verdict {
            cause,
            finding,
            reasons,
        }
    }
}

/// The facts, and the nodes outside the ring.
struct Case<'a> {
    facts: &'a Facts,
    /// Nodes outside a ring, and that ring's members.
    outside: Vec<(NodeId, &'a [NodeId])>,
}

impl<'a> Case<'a> {
    fn new(facts: &'a Facts) -> Self {
        let outside = facts.seen.iter().filter_map(|fact| match &fact.kind {
            FactKind::Outside { node, members } => Some((*node, members.as_slice())),
            _ => None,
        });
        Self {
            facts,
            outside: outside.collect(),
        }
    }

    fn seen(&self, wanted: impl Fn(&FactKind) -> bool) -> impl Iterator<Item = &'a Fact> {
        self.facts
            .seen
            .iter()
            .filter(move |fact| wanted(&fact.kind))
    }

    /// Converts a fact to a reason.
    fn because(&self, fact: &Fact, conclusion: &str) -> Reason {
        let text = self.facts.text(&fact.kind);
        Reason {
            at: Some(fact.at),
            text: if conclusion.is_empty() {
                text
            } else {
                format!("{text}; {conclusion}")
            },
        }
    }

    fn because_all(&self, wanted: impl Fn(&FactKind) -> bool, conclusion: &str) -> Vec<Reason> {
        self.seen(wanted)
            .map(|fact| self.because(fact, conclusion))
            .collect()
    }

    fn node_of(&self, address: std::net::IpAddr) -> Option<NodeId> {
        self.facts.addresses.get(&address).copied()
    }

    fn speaks(&self, node: NodeId) -> Option<&'a Fact> {
        self.seen(move |kind| *kind == FactKind::Speaks { node })
            .next()
    }

    fn speaks_outside(&self, node: NodeId) -> Option<&'a Fact> {
        let matching = move |kind: &FactKind| *kind == FactKind::SpeaksOutside { node };
        self.seen(matching).next()
    }

    fn is_out(&self, node: NodeId) -> bool {
        self.outside.iter().any(|(outside, _)| *outside == node)
    }

    /// Returns true if a duplicate address or a different port explains why a node isn't heard.
    fn is_explained(&self, node: NodeId) -> bool {
        let matching = |kind: &FactKind| match kind {
            FactKind::TwoOwners { address, .. } | FactKind::Misdirected { address, .. } => {
                self.node_of(*address) == Some(node)
            }
            FactKind::OtherPort { host, .. } | FactKind::OtherCrypto { host, .. } => {
                self.node_of(*host) == Some(node)
            }
            _ => false,
        };
        self.seen(matching).next().is_some()
    }

    /// A: datagrams to the node are lost, and it sends nothing; for a second, it is on 127.0.0.1.
    fn interface(&self) -> Assessment {
        let mut assessment = Assessment::default();
        let silent = |node| {
            let matching =
                |kind: &FactKind| matches!(kind, FactKind::Silent { node: n, .. } if *n == node);
            self.seen(matching).next()
        };
        let gone = |kind: &FactKind| match kind {
            FactKind::Loopback { .. } | FactKind::AddressGone => true,
            FactKind::RepeatsArp { node } => self.is_out(*node),
            // The node must have been seen before; otherwise, its address was late.
            FactKind::NoArpReply { address, .. } => self
                .node_of(*address)
                .is_some_and(|node| self.speaks(node).is_some()),
            _ => false,
        };
        assessment.supported = self.because_all(gone, "");
        for fact in self.seen(|kind| matches!(kind, FactKind::SendFailed { .. })) {
            let conclusion = "as when its interface or its route is gone";
            assessment.supported.push(self.because(fact, conclusion));
        }
        for &(node, _) in &self.outside {
            let answers = self.seen(|kind| *kind == FactKind::Answers { node }).next();
            if let Some(fact) = answers {
                let conclusion = "so its interface is up";
                assessment.ruled_out.push(self.because(fact, conclusion));
            } else if let (Some(fact), None) = (self.speaks_outside(node), silent(node)) {
                let conclusion = "a daemon without its interface sends nothing until it is back";
                assessment.ruled_out.push(self.because(fact, conclusion));
            } else {
                let name = self.facts.name(node);
                let text = format!(
                    "{name} sends nothing while it is outside: its interface, daemon or cable may have failed"
                );
                assessment.silent.push(Reason { at: None, text });
            }
        }
        self.if_all_inside(
            &mut assessment,
            "a daemon without its interface sends nothing until it is back",
        );
        assessment
    }

    /// B: two machines claim an address, or frames to it go to a different machine than the one that sends from it.
    fn owners(&self) -> Assessment {
        let mut assessment = Assessment {
            supported: self.because_all(
                |kind| {
                    matches!(
                        kind,
                        FactKind::TwoOwners { .. } | FactKind::Misdirected { .. }
                    )
                },
                "",
            ),
            ..Assessment::default()
        };
        for fact in self.seen(|kind| matches!(kind, FactKind::OneOwnerEach { .. })) {
            match self.facts.capture_point {
                CapturePoint::OnPath => assessment
                    .ruled_out
                    .push(self.because(fact, "as seen where all traffic passes")),
                _ => assessment.silent.push(self.because(
                    fact,
                    "but only from this host's view: check the neighbour tables of the other hosts, too",
                )),
            }
        }
        if assessment.supported.is_empty()
            && assessment.ruled_out.is_empty()
            && assessment.silent.is_empty()
        {
            let text = match self.facts.capture_point {
                CapturePoint::InNode(_) => {
                    "a journal has no Ethernet addresses: check the neighbour tables"
                }
                _ => "no Ethernet addresses were captured: check the neighbour tables",
            };
            assessment.silent.push(Reason {
                at: None,
                text: text.into(),
            });
        }
        assessment
    }

    /// C: one side hears the other but isn't heard, although it sends to the right address.
    fn paths(&self) -> Assessment {
        let mut assessment = Assessment::default();
        let hears = |by, peer| {
            self.seen(move |kind| *kind == FactKind::Hears { by, peer })
                .next()
        };
        let deaf_to = |by: NodeId, peer: NodeId| {
            self.seen(move |kind| matches!(kind, FactKind::DoesNotHear { by: b, peer: w, .. } if *b == by && *w == peer)).next()
        };
        for &(node, members) in &self.outside {
            for &member in members {
                for (receiver, sender) in [(node, member), (member, node)] {
                    let Some(fact) = deaf_to(receiver, sender) else {
                        continue;
                    };
                    let back = hears(sender, receiver);
                    let conclusion = match back {
                        Some(back) => format!(
                            "in the other direction, {} is heard (no. {}): lost in one direction, or the sender is not in its nodelist",
                            self.facts.name(receiver),
                            back.at.number
                        ),
                        None => "lost on that path, or the sender is not in its nodelist or has another key".into(),
                    };
                    if self.is_explained(receiver) || self.is_explained(sender) {
                        let conclusion = "which the address or the port explains: see B and E";
                        assessment.silent.push(self.because(fact, conclusion));
                    } else {
                        assessment.supported.push(self.because(fact, &conclusion));
                    }
                }
            }
        }
        self.links(&mut assessment);
        self.cut(&mut assessment);
        let refused = self.because_all(
            |kind| matches!(kind, FactKind::Refused { host, last: true, .. } if self.is_outside(*host)),
            "so packets pass in both directions, and the port is closed",
        );
        assessment.ruled_out = refused;
        self.or_silent(
            assessment,
            "no node left datagrams unanswered for long enough; a cut cable looks like a machine that is off",
        )
    }

    /// Checks for a cut cable: a node that was silent but kept running sent datagrams that nobody received, unless its interface
    /// was gone.
    fn cut(&self, assessment: &mut Assessment) {
        for &(node, _) in &self.outside {
            let Some((ReturnState::OwnRing, fact)) = self.returns(node) else {
                continue;
            };
            let away = |kind: &FactKind| match kind {
                FactKind::RepeatsArp { node: asks } => *asks == node,
                FactKind::Loopback { .. } => true,
                _ => false,
            };
            let away = self.seen(away).next().is_some() || self.is_absent(node);
            if away || self.is_explained(node) {
                let conclusion = "which its interface, address or port explains: see A, B and E";
                assessment.silent.push(self.because(fact, conclusion));
            } else {
                let conclusion =
                    "no datagram passed between it and the other nodes, as with a cut cable";
                assessment.supported.push(self.because(fact, conclusion));
            }
        }
    }

    fn is_outside(&self, host: std::net::IpAddr) -> bool {
        let node = self.node_of(host);
        self.outside
            .iter()
            .any(|(outside, _)| Some(*outside) == node)
    }

    /// D: the daemon is missing from the start.
    fn absence(&self) -> Assessment {
        let mut assessment = Assessment {
            supported: self.because_all(|kind| *kind == FactKind::AddressMissing, ""),
            ..Assessment::default()
        };
        for &(node, _) in &self.outside {
            if let Some(fact) = self.speaks(node) {
                assessment
                    .ruled_out
                    .push(self.because(fact, "so its daemon is running"));
                continue;
            }
            let absent = |kind: &FactKind| match kind {
                FactKind::Refused { host, last, .. } => *last && self.node_of(*host) == Some(node),
                FactKind::NoArpReply { address, .. } => self.node_of(*address) == Some(node),
                _ => false,
            };
            let absent = self.because_all(
                absent,
                "and it never sent anything: its daemon is not running",
            );
            if absent.is_empty() {
                assessment.silent.push(Reason {
                    at: None,
                    text: format!(
                        "{} never sent anything, but nothing shows that its port is closed",
                        self.facts.name(node)
                    ),
                });
            }
            assessment.supported.extend(absent);
        }
        self.if_all_inside(&mut assessment, "so its daemon is running");
        assessment
    }

    /// E: datagrams are interpreted differently or go to the wrong place, or the files differ.
    fn configuration(&self) -> Assessment {
        let mut assessment = Assessment::default();
        let telling = |kind: &FactKind| {
            matches!(
                kind,
                FactKind::OtherPort { .. }
                    | FactKind::OtherCrypto { .. }
                    | FactKind::Unlisted { .. }
                    | FactKind::Rejected { .. }
                    | FactKind::FilesDiffer { .. }
            )
        };
        assessment.supported = self.because_all(telling, "");
        let unread = |kind: &FactKind| matches!(kind, FactKind::Unreadable { reason, .. } if *reason != UnreadableReason::Changed);
        let unread = self.because_all(unread, "");
        if self.is_readable() {
            assessment.supported.extend(unread);
        } else {
            assessment.silent.extend(unread);
        }
        let unsupported = |kind: &FactKind| matches!(kind, FactKind::Unsupported { .. });
        let unsupported = self.because_all(unsupported, "");
        assessment.silent.extend(unsupported);
        for fact in self.seen(|kind| matches!(kind, FactKind::NeverSpeaks { .. })) {
            if let FactKind::NeverSpeaks { node } = fact.kind
                && self.outside.iter().any(|(outside, _)| *outside == node)
                && !self.is_absent(node)
            {
                let conclusion = "its machine is up: its nodelist may lack the other nodes";
                assessment.supported.push(self.because(fact, conclusion));
            }
        }
        for fact in self.seen(|kind| matches!(kind, FactKind::FilesAgree { .. })) {
            if self.facts.nodes.len() <= self.files() {
                assessment
                    .ruled_out
                    .push(self.because(fact, "if these are the files that the daemons loaded"));
            }
        }
        if assessment.supported.is_empty()
            && assessment.ruled_out.is_empty()
            && assessment.silent.is_empty()
        {
            assessment.silent.push(Reason {
                at: None,
                text: "ports and encryption match; only the files of all nodes can show whether each nodelist is complete".into(),
            });
        }
        assessment
    }

    fn files(&self) -> usize {
        let files = self.facts.seen.iter().filter_map(|fact| match fact.kind {
            FactKind::FilesAgree { files } => Some(files),
            _ => None,
        });
        files.max().unwrap_or(0)
    }

    fn is_absent(&self, node: NodeId) -> bool {
        self.seen(|kind| match kind {
            FactKind::Refused { host, last, .. } => *last && self.node_of(*host) == Some(node),
            FactKind::NoArpReply { address, .. } => self.node_of(*address) == Some(node),
            _ => false,
        })
        .next()
        .is_some()
    }

    /// F: the node is silent for a while and then continues where it was. A running node that hears no other forms its own ring.
    fn pause(&self) -> Assessment {
        let mut assessment = Assessment {
            supported: self.because_all(|kind| *kind == FactKind::Paused, ""),
            ..Assessment::default()
        };
        assessment.supported.extend(self.ignored());
        for &(node, _) in &self.outside {
            if let Some(silence) = self.silence(node) {
                self.paused(node, silence, &mut assessment);
            } else if let Some(fact) = self.speaks_outside(node) {
                let conclusion = "so it is not paused";
                assessment.ruled_out.push(self.because(fact, conclusion));
            }
        }
        self.if_all_inside(&mut assessment, "so it is not paused");
        self.or_silent(
            assessment,
            "the outside node sends nothing, and does not return",
        )
    }

    /// Determines whether a node that returned after this silence was paused.
    fn paused(&self, node: NodeId, silence: &Fact, assessment: &mut Assessment) {
        let asks = self
            .seen(|kind| *kind == FactKind::RepeatsArp { node })
            .next();
        match (self.returns(node), asks) {
            (Some((ReturnState::OwnRing, fact)), _) => {
                let conclusion = "so it was running, and heard no other node";
                assessment.ruled_out.push(self.because(fact, conclusion));
            }
            (Some((ReturnState::Restarted, fact)), _) => {
                let conclusion = "a paused daemon is not restarted";
                assessment.ruled_out.push(self.because(fact, conclusion));
            }
            (_, Some(asks)) => {
                let conclusion = "a paused process still knows them";
                assessment.silent.push(self.because(asks, conclusion));
            }
            (Some((ReturnState::SameRing, fact)), None) if !self.is_absent(node) => {
                assessment.supported.push(self.because(silence, ""));
                let conclusion = "a running node that hears no other forms its own ring";
                assessment.supported.push(self.because(fact, conclusion));
                let answers = self.because_all(|kind| *kind == FactKind::Answers { node }, "");
                assessment.supported.extend(answers);
            }
            _ => {
                let conclusion = "and nothing shows whether it was running meanwhile";
                assessment.silent.push(self.because(silence, conclusion));
            }
        }
    }

    /// Returns a silence that ended.
    fn silence(&self, node: NodeId) -> Option<&'a Fact> {
        let matching = |kind: &FactKind| matches!(kind, FactKind::Silent { node: n, back: true, .. } if *n == node);
        self.seen(matching).next()
    }

    /// Returns how a node came back. If it did so more than once, a return from its own ring takes precedence, because it shows
    /// that the node was running.
    fn returns(&self, node: NodeId) -> Option<(ReturnState, &'a Fact)> {
        let matching = self.facts.seen.iter().filter_map(|fact| match fact.kind {
            FactKind::Returns { node: n, state } if n == node => Some((state, fact)),
            _ => None,
        });
        matching.min_by_key(|(state, _)| *state != ReturnState::OwnRing)
    }

    /// G: loss of up to 30 % doesn't cause a split; a ring without loss rules it out in any case.
    fn loss(&self) -> Assessment {
        let mut assessment = Assessment::default();
        let lost = self.because_all(
            |kind| matches!(kind, FactKind::Retransmissions { .. }),
            "but a loss of up to 30 % has never split a ring of three",
        );
        if !self.has_rings() {
            assessment.silent.push(self.no_split());
        } else if lost.is_empty() {
            assessment.ruled_out.push(Reason {
                at: None,
                text: "no retransmission was requested".into(),
            });
        }
        assessment.silent.extend(lost);
        assessment
    }

    /// H: several nodes send from one address.
    fn identity(&self) -> Assessment {
        let shared = self.because_all(|kind| matches!(kind, FactKind::SharedAddress { .. }), "");
        let speakers = self
            .seen(|kind| matches!(kind, FactKind::Speaks { .. }))
            .count();
        let mut assessment = Assessment::default();
        match self.facts.capture_point {
            CapturePoint::InNode(_) => assessment.silent.push(Reason {
                at: None,
                text: "a journal has no addresses; start order alone never causes a split".into(),
            }),
            _ if speakers > 1 => assessment.ruled_out.push(Reason {
                at: None,
                text: format!("{speakers} nodes send, each from its own address; start order alone never causes a split"),
            }),
            _ => assessment.silent.push(Reason {
                at: None,
                text: "fewer than two nodes send".into(),
            }),
        }
        assessment.supported = shared;
        assessment
    }

    /// Adds a reason to an empty opinion: no node is outside the ring, or evidence is missing.
    fn or_silent(&self, mut assessment: Assessment, missing: &str) -> Assessment {
        let reasons = [
            &assessment.supported,
            &assessment.ruled_out,
            &assessment.silent,
        ];
        if reasons.iter().all(|reasons| reasons.is_empty()) {
            assessment.silent.push(if self.outside.is_empty() {
                self.no_split()
            } else {
                Reason {
                    at: None,
                    text: missing.into(),
                }
            });
        }
        assessment
    }

    /// Adds a reason if no node is outside a ring: a node that sends but answers no pings rules out causes that would silence it.
    fn if_all_inside(&self, assessment: &mut Assessment, conclusion: &str) {
        if !self.outside.is_empty() {
            return;
        }
        let sends = |kind: &FactKind| match kind {
            FactKind::NoPong { gap, .. } => {
                matches!(gap.peer_state, PeerState::Sends | PeerState::AnswersOthers)
            }
            _ => false,
        };
        match self.seen(sends).next() {
            Some(fact) => assessment.ruled_out.push(self.because(fact, conclusion)),
            None => assessment.silent.push(self.no_split()),
        }
    }

    fn no_split(&self) -> Reason {
        let text = if self.has_rings() {
            "no node is outside: this evidence shows no split"
        } else if self.is_readable() {
            "this evidence contains no message of a ring"
        } else {
            "no cluster traffic in this evidence can be read"
        };
        Reason {
            at: None,
            text: text.into(),
        }
    }

    fn has_rings(&self) -> bool {
        let matching =
            |kind: &FactKind| matches!(kind, FactKind::Ring { .. } | FactKind::Outside { .. });
        self.seen(matching).next().is_some()
    }

    /// Returns true if anything of the cluster could be read.
    fn is_readable(&self) -> bool {
        let matching =
            |kind: &FactKind| matches!(kind, FactKind::NoPong { .. } | FactKind::LinkWorks { .. });
        self.has_rings() || self.seen(matching).next().is_some()
    }
}
