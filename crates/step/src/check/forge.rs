//! Builds histories by hand. The unit tests of the checkers use them to show that each checker
//! detects a violation.

use ringwright_totem::group::{Process, Reason};
use ringwright_totem::ring::Configuration;
use ringwright_totem::{Event, GroupName, Instant, NodeId, RingId};

use crate::history::{History, Incarnation, MessageId, RecordKind, SentMessage};
use crate::script::Store;
use crate::settings::Settings;

/// A history under construction. Every node has process 7 in group `g`.
pub(super) struct HistoryBuilder {
    /// The history so far.
    pub(super) history: History,
    /// The settings that the checkers get with the history.
    pub(super) settings: Settings,
    /// The current incarnation of each node, indexed by its id minus one.
    lives: Vec<Incarnation>,
    /// The time of the last record in nanoseconds. Each record advances it by one.
    time: u64,
}

/// Returns the first incarnation of a node.
pub(super) fn incarnation(node: u32) -> Incarnation {
    Incarnation {
        node: NodeId(node),
        number: 0,
    }
}

fn group() -> GroupName {
    GroupName::try_from("g").expect("the name is short")
}

fn ids(nodes: &[u32]) -> Vec<NodeId> {
    nodes.iter().copied().map(NodeId).collect()
}

fn processes(nodes: &[u32]) -> Vec<Process> {
    let process = |&node| Process {
        node: NodeId(node),
        pid: 7,
    };
    nodes.iter().map(process).collect()
}

impl HistoryBuilder {
    /// Creates a history with all `nodes` nodes in ring 1.5, synchronised, with their group.
    pub(super) fn ring_of(nodes: u32) -> Self {
        let mut forge = Self {
            history: History::default(),
            settings: Settings::new(nodes, 0),
            lives: (1..=nodes).map(incarnation).collect(),
            time: 0,
        };
        let all: Vec<u32> = (1..=nodes).collect();
        for &node in &all {
            forge.record(node, RecordKind::Started(Store::Lost));
            forge.transitional(node, 5, &[]).regular(node, 5, &all);
            forge.membership(node, &all, &[]);
            // A second ring follows, so that each process exists for the whole time in the ring
            // that the checkers compare.
            forge.transitional(node, 6, &all).regular(node, 6, &all);
        }
        forge
    }

    pub(super) fn record(&mut self, node: u32, kind: RecordKind) -> &mut Self {
        self.time += 1;
        let incarnation = self.lives[node as usize - 1];
        self.history
            .record(Instant::from_nanos(self.time), incarnation, kind);
        self
    }

    pub(super) fn restart(&mut self, node: u32, store: Store) -> &mut Self {
        self.record(node, RecordKind::Crashed);
        self.lives[node as usize - 1].number += 1;
        self.record(node, RecordKind::Started(store))
    }

    pub(super) fn send(&mut self, node: u32) -> MessageId {
        let id = MessageId(u32::try_from(self.history.sent.len()).expect("few messages"));
        self.history.sent.push(SentMessage {
            incarnation: self.lives[node as usize - 1],
            pid: 7,
            group: group(),
            len: 4,
        });
        self.record(node, RecordKind::Sent(id));
        id
    }

    pub(super) fn deliver(&mut self, node: u32, message: MessageId) -> &mut Self {
        let sent = &self.history.sent[message.0 as usize];
        let from = Process {
            node: sent.incarnation.node,
            pid: sent.pid,
        };
        let message = Some(message);
        let group = group();
        self.record(
            node,
            RecordKind::Delivered {
                message,
                from,
                group,
            },
        )
    }

    pub(super) fn deliver_unknown(&mut self, node: u32) -> &mut Self {
        let from = processes(&[1])[0];
        let group = group();
        self.record(
            node,
            RecordKind::Delivered {
                message: None,
                from,
                group,
            },
        )
    }

    pub(super) fn membership(&mut self, node: u32, members: &[u32], left: &[u32]) -> &mut Self {
        let left = processes(left);
        let kind = RecordKind::Membership {
            group: group(),
            members: processes(members),
            joined: Vec::new(),
            left: left.into_iter().map(|p| (p, Reason::NodeDown)).collect(),
        };
        self.record(node, kind)
    }

    /// Returns the members of the node's last regular configuration.
    fn members(&self, node: u32) -> Vec<NodeId> {
        let incarnation = self.lives[node as usize - 1];
        let mut own = self
            .history
            .records
            .iter()
            .rev()
            .filter(|r| r.incarnation == incarnation);
        own.find_map(|record| match &record.kind {
            RecordKind::Event(Event::Regular(ring)) => Some(ring.members.clone()),
            RecordKind::Started(_) => Some(Vec::new()),
            _ => None,
        })
        .unwrap_or_default()
    }

    /// Returns the members of the node's last transitional configuration.
    fn transitional_members(&self, node: u32) -> Vec<NodeId> {
        let incarnation = self.lives[node as usize - 1];
        let mut own = self
            .history
            .records
            .iter()
            .rev()
            .filter(|r| r.incarnation == incarnation);
        own.find_map(|record| match &record.kind {
            RecordKind::Event(Event::Transitional(ring)) => Some(ring.members.clone()),
            _ => None,
        })
        .unwrap_or_default()
    }

    /// Records the transitional configuration before the ring with this sequence.
    pub(super) fn transitional(&mut self, node: u32, seq: u64, members: &[u32]) -> &mut Self {
        let members = ids(members);
        let mut left = self.members(node);
        left.retain(|node| !members.contains(node));
        let rep = members.first().copied().unwrap_or(NodeId(1));
        let configuration = Configuration {
            ring_id: RingId::new(rep, seq),
            members,
            joined: Vec::new(),
            left,
        };
        self.record(node, RecordKind::Event(Event::Transitional(configuration)))
    }

    /// Records the ring with this sequence, named after its lowest member.
    pub(super) fn regular(&mut self, node: u32, seq: u64, members: &[u32]) -> &mut Self {
        self.regular_of(node, (members[0], seq), members)
    }

    /// Records a ring with any id.
    pub(super) fn regular_of(
        &mut self,
        node: u32,
        (rep, seq): (u32, u64),
        members: &[u32],
    ) -> &mut Self {
        let members = ids(members);
        let mut joined = members.clone();
        let came = self.transitional_members(node);
        joined.retain(|node| !came.contains(node));
        let configuration = Configuration {
            ring_id: RingId::new(NodeId(rep), seq),
            members,
            joined,
            left: Vec::new(),
        };
        self.record(node, RecordKind::Event(Event::Regular(configuration)))
    }

    /// Moves `nodes` together to a ring of `members`.
    pub(super) fn move_to(&mut self, nodes: &[u32], seq: u64, members: &[u32]) -> &mut Self {
        for &node in nodes {
            self.transitional(node, seq, nodes)
                .regular(node, seq, members);
        }
        self
    }

    /// Records that a node reports whether it is quorate in the ring with this sequence and these
    /// members.
    pub(super) fn verdict(
        &mut self,
        node: u32,
        seq: u64,
        members: &[u32],
        quorate: bool,
    ) -> &mut Self {
        let (members, ring_id) = (ids(members), RingId::new(NodeId(members[0]), seq));
        self.record(
            node,
            RecordKind::Event(Event::Quorum {
                quorate,
                members,
                ring_id,
            }),
        )
    }
}
