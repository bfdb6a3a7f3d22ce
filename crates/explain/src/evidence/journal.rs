//! Extracts facts from a ringwright node's journal.
//!
//! The journal is replayed with `ringwright-explain`. The datagrams that the node received and sent
//! go through `rings`, as those of a capture do, and its own events add facts that no capture has,
//! such as pauses.

use std::collections::BTreeSet;
use std::path::PathBuf;

use ringwright_conf::lint::ClusterConfigs;
use ringwright_node::unstable::{Effect, Request};
use ringwright_runtime::journal::HostEvent;
use ringwright_totem::wire::Frame;
use ringwright_totem::{Event, Input, NodeId, Output, Target, ring};

use super::fact::{CapturePoint, Fact, FactKind, Facts, Position};
use super::rings::{Rings, Visibility};
use super::traffic::{RingDatagram, RingInfo};
use super::{Failure, files};
use crate::trace::journal::{ReplayEvent as Told, ReplayStep, replay};

/// Collects facts while a journal is replayed.
#[derive(Default)]
struct JournalReader {
    /// The rings in the node's traffic.
    rings: Rings,
    /// The facts from the node's own events, each kind only once.
    facts: Vec<Fact>,
    /// The node that wrote the journal, once its start has been read.
    me: Option<NodeId>,
    /// The nodes in its nodelist.
    listed: BTreeSet<NodeId>,
    /// Clock at the start, in nanoseconds since 1970.
    start: Option<u64>,
    /// The number of inputs replayed so far.
    inputs: u64,
    /// The node's count of rejected datagrams at the last checkpoint.
    rejected: u64,
    /// The position of the last replayed step.
    end: Position,
}

/// Replays the `parts` of a journal, and returns its facts. If it covers several runs, the node id
/// of the last one is used.
pub(crate) fn facts(parts: &[PathBuf], cluster: &ClusterConfigs) -> Result<Facts, Failure> {
    let mut reader = JournalReader::default();
    let outcome = replay(parts, |moment| reader.moment(&moment));
    if let (None, Some(damage)) = (reader.me, outcome.damaged.first()) {
        return Err(Failure::new(damage));
    }
    let me = reader
        .me
        .ok_or_else(|| Failure::new("the journal has no node's start"))?;
    let (names, addresses) = files::known_nodes(cluster);
    let mut nodes = reader.rings.nodes();
    nodes.extend(&reader.listed);
    nodes.remove(&NodeId(0));
    let mut facts = reader.rings.facts(&nodes, Visibility::Of(Some(me)));
    facts.append(&mut reader.facts);
    facts.extend(files::unlisted(&nodes, &reader.listed));
    facts.extend(files::facts(cluster));
    facts.sort_by(|one, other| one.at.seconds.total_cmp(&other.at.seconds));
    let source = parts
        .last()
        .map_or_else(String::new, |part| format!("journal {}", part.display()));
    Ok(Facts {
        source,
        capture_point: CapturePoint::InNode(me),
        start: reader.start.unwrap_or(0),
        seconds: reader.end.seconds,
        nodes,
        names,
        addresses,
        seen: facts,
    })
}

impl JournalReader {
    fn moment(&mut self, moment: &ReplayStep<'_>) {
        let start = *self.start.get_or_insert(moment.wall);
        let nanos = moment.wall.saturating_sub(start);
        self.end = Position {
            seconds: std::time::Duration::from_nanos(nanos).as_secs_f64(),
            number: self.inputs,
        };
        if let Some(node) = moment.node {
            self.me = Some(node.config().me());
            if self.listed.is_empty() {
                self.listed = node.config().nodes().iter().map(|node| node.id).collect();
            }
        }
        match &moment.event {
            Told::Input(input) => {
                self.inputs += 1;
                self.end.number = self.inputs;
                if let Request::Ring(Input::Datagram(datagram)) = input {
                    self.received(datagram);
                }
            }
            Told::Output(Effect::Ring(output)) => self.output_event(output),
            Told::Host(event) => self.host(event),
            Told::Checkpoint(mark) => {
                let rejected = mark.counters.rejected;
                if rejected > self.rejected {
                    self.add(FactKind::Rejected {
                        datagrams: rejected - self.rejected,
                    });
                }
                self.rejected = rejected;
            }
            _ => {}
        }
    }

    fn add(&mut self, kind: FactKind) {
        let known = self.facts.iter().any(|fact| fact.kind == kind);
        if !known {
            self.facts.push(Fact { at: self.end, kind });
        }
    }

    fn received(&mut self, datagram: &bytes::Bytes) {
        if let (Ok(frame), Some(me)) = (Frame::decode(datagram), self.me) {
            let (from, info) = RingInfo::from_frame(&frame);
            self.record(from, Some(me), info);
        }
    }

    fn record(&mut self, from: NodeId, to: Option<NodeId>, info: RingInfo) {
        let at = self.end;
        self.rings.record(&RingDatagram { at, from, to, info });
    }

    fn output_event(&mut self, output: &Output) {
        let Some(me) = self.me else { return };
        match output {
            Output::Transmit { to, bytes } => {
                let Ok(frame) = Frame::decode(bytes) else {
                    return;
                };
                let (from, info) = RingInfo::from_frame(&frame);
                if from != me {
                    return; // a retransmission of another node's message
                }
                match to {
                    Target::Node(node) => self.record(me, Some(*node), info),
                    Target::All => {
                        for node in self.listed.clone() {
                            if node != me {
                                self.record(me, Some(node), info.clone());
                            }
                        }
                    }
                }
            }
            Output::Event(Event::Regular(c)) => {
                self.rings.install(c.ring_id, &c.members, me, self.end);
            }
            Output::Event(Event::Ring(ring::Event::Paused)) => self.add(FactKind::Paused),
            Output::Event(Event::Ring(ring::Event::Unlisted(node))) => {
                self.add(FactKind::Unlisted { node: *node });
            }
            _ => {}
        }
    }

    fn host(&mut self, event: &HostEvent) {
        match event {
            HostEvent::AddressGone => self.add(FactKind::AddressGone),
            HostEvent::AddressAwaited => self.add(FactKind::AddressMissing),
            HostEvent::NotSent(why) => self.add(FactKind::SendFailed { why: why.clone() }),
            _ => {}
        }
    }
}
