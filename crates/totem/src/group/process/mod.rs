//! Process groups, corosync's cpg service: which processes of which nodes are in each named group.
//!
//! Joins, leaves and messages travel in the ring's total order, so every node sees the same
//! membership at each message. On a new ring, each node sends a list of its own processes, from
//! which all nodes rebuild the groups.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::fmt;

use bytes::{Bytes, BytesMut};
use ringwright_map::VecMap;

use crate::NodeId;
use crate::wire::service::cpg::{GroupName, Message};
pub use crate::wire::service::cpg::{PartialKind, Reason};

/// Maximum number of group memberships per node, limited by what a join list can carry in one
/// message.
const PROCESSES_MAX: usize = 4096;
/// Maximum number of memberships of all nodes together; further joins are dropped.
const MEMBERSHIPS_MAX: usize = 1 << 16;
/// Maximum size of a message reassembled from partial ones, in bytes.
pub const PARTIAL_MAX: usize = 16 << 20;

/// A process of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Process {
    /// The node it runs on.
    pub node: NodeId,
    /// The process id on that node.
    pub pid: u32,
}

impl fmt::Display for Process {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.node, self.pid)
    }
}

/// An event for local group members, seen in the same order by every member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A message to the group.
    Message {
        /// The group.
        group: GroupName,
        /// The sender.
        from: Process,
        /// The payload.
        payload: Bytes,
    },
    /// The group's membership changed.
    Membership {
        /// The group.
        group: GroupName,
        /// Current members, ascending.
        members: Vec<Process>,
        /// Processes that joined.
        joined: Vec<(Process, Reason)>,
        /// Processes that left.
        left: Vec<(Process, Reason)>,
    },
}

/// A part of a message that is too long to be sent at once. Members get the whole message if it has
/// up to 16 MiB, and otherwise an [`Event::Part`](crate::Event::Part) for each part.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Part {
    /// Length of the whole message in bytes.
    pub total: u32,
    /// Place within the message.
    pub kind: PartialKind,
    /// Data, shorter than 1 MiB.
    pub payload: Bytes,
}

/// Error for a process that cannot join a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinError {
    /// The process is already in the group or has asked to join.
    AlreadyIn,
    /// The node already has 4096 memberships.
    TooMany,
}

/// One process group, and its changes that haven't been reported yet.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Group {
    /// The current members, on all nodes.
    members: BTreeSet<Process>,
    /// The processes that have joined since the last membership event.
    joined: Vec<(Process, Reason)>,
    /// The processes that have left since the last membership event.
    left: Vec<(Process, Reason)>,
    /// The long message that each member is in the middle of. A process may be sending one to each
    /// of its groups at the same time.
    unfinished: VecMap<Process, Unfinished>,
}

/// The beginning of a message that is sent in parts.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Unfinished {
    /// The length of the whole message in bytes, as its first part has announced it.
    pub(crate) total: u32,
    /// The data of the parts that have arrived so far.
    pub(crate) received: BytesMut,
}

/// All groups, as seen by one node.
#[doc(hidden)]
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Groups {
    me: NodeId,
    /// All groups that have members.
    by_name: VecMap<GroupName, Group>,
    /// Memberships requested by local processes, which may send as soon as they have asked to join.
    requested: BTreeSet<(GroupName, u32)>,
    /// The nodes that were in the ring at the last completed synchronisation.
    synchronised: Vec<NodeId>,
    /// The nodes of `synchronised` that have left the ring since, even if they have come back from
    /// another ring. Their processes are reported as gone.
    gone: Vec<NodeId>,
    /// The nodes of the ring that is being synchronised.
    present: Vec<NodeId>,
    /// The list of its processes and their groups that each node has sent in the present
    /// synchronisation.
    join_lists: VecMap<NodeId, Vec<(u32, GroupName)>>,
    /// The total number of members in all groups.
    memberships: usize,
    /// The events that the engine hasn't polled yet.
    #[cfg_attr(feature = "snapshot", serde(skip))]
    events: VecDeque<Event>,
    /// Number of messages that could not be delivered.
    dropped_messages: u64,
}

impl Groups {
    /// Creates an empty set of groups.
    #[must_use]
    pub fn new(me: NodeId) -> Self {
        Self {
            me,
            by_name: VecMap::new(),
            requested: BTreeSet::new(),
            synchronised: Vec::new(),
            gone: Vec::new(),
            present: Vec::new(),
            join_lists: VecMap::new(),
            memberships: 0,
            events: VecDeque::new(),
            dropped_messages: 0,
        }
    }

    /// Handles a join request from a local process. Returns the message to multicast.
    ///
    /// # Errors
    ///
    /// Returns a [`JoinError`] if the process has already joined, or if this node has too many
    /// memberships.
    pub fn join(&mut self, pid: u32, group: &GroupName) -> Result<Message, JoinError> {
        if self.requested.len() >= PROCESSES_MAX {
            return Err(JoinError::TooMany);
        }
        if !self.requested.insert((group.clone(), pid)) {
            return Err(JoinError::AlreadyIn);
        }
        Ok(Message::ProcJoin {
            group: group.clone(),
            pid,
            reason: Reason::Join,
        })
    }

    /// Handles a local process leaving. Returns the message to multicast, or `None` if it is not in
    /// the group.
    pub fn leave(&mut self, pid: u32, group: &GroupName, reason: Reason) -> Option<Message> {
        let asked = self.requested.remove(&(group.clone(), pid));
        asked.then(|| Message::ProcLeave {
            group: group.clone(),
            pid,
            reason,
        })
    }

    /// Returns the groups that local processes are in or have asked to join.
    pub fn requested(&self) -> impl Iterator<Item = (&GroupName, u32)> {
        self.requested.iter().map(|(group, pid)| (group, *pid))
    }

    /// Returns true if this local process may send to the group.
    #[must_use]
    pub fn may_send(&self, pid: u32, group: &GroupName) -> bool {
        self.requested.contains(&(group.clone(), pid))
    }

    /// Returns the members of a group, ascending.
    pub fn members(&self, group: &GroupName) -> impl Iterator<Item = Process> {
        self.by_name
            .get(group)
            .into_iter()
            .flat_map(|g| g.members.iter().copied())
    }

    /// Returns all groups with their members.
    pub fn all(&self) -> impl Iterator<Item = (&GroupName, Vec<Process>)> {
        self.by_name
            .iter()
            .map(|(name, group)| (name, group.members.iter().copied().collect()))
    }

    /// Returns the number of messages dropped because of a sender outside the group, mismatched
    /// parts or too many members.
    #[must_use]
    pub fn dropped_messages(&self) -> u64 {
        self.dropped_messages
    }

    /// Returns the next event for local processes.
    pub fn poll_event(&mut self) -> Option<Event> {
        self.events.pop_front()
    }

    /// Starts synchronisation for a new configuration; `transitional` are the members that moved to
    /// it with us.
    pub fn sync_init(&mut self, transitional: &[NodeId], members: &[NodeId]) {
        self.join_lists.clear();
        self.present = members.to_vec();
        let gone = |node: &&NodeId| !transitional.contains(node) && **node != self.me;
        // An aborted synchronisation passes its lost members on to the next.
        self.gone.extend(self.synchronised.iter().filter(gone));
        self.gone.sort_unstable();
        self.gone.dedup();
    }

    /// Returns the messages to multicast during synchronisation.
    #[must_use]
    pub fn sync_process(&self) -> Vec<Message> {
        let old_members = u32::try_from(self.synchronised.len()).unwrap_or(u32::MAX);
        let mut messages = alloc::vec![Message::Downlist {
            old_members,
            left: self.gone.clone()
        }];
        let local = self.by_name.iter().flat_map(|(name, group)| {
            let here = group
                .members
                .iter()
                .filter(|process| process.node == self.me);
            here.map(|process| (process.pid, name.clone()))
        });
        let local: Vec<_> = local.collect();
        if !local.is_empty() {
            messages.push(Message::JoinList(local));
        }
        messages
    }

    /// Removes and returns the long messages that local processes have begun, with group and
    /// process id, if the ring that is being synchronised has a node that lacks their beginnings.
    /// The caller sends the beginnings again. Call this before [`Groups::sync_activate`].
    pub(crate) fn take_unfinished_for_new_nodes(&mut self) -> Vec<(GroupName, u32, Unfinished)> {
        let has_stayed = |node| self.synchronised.contains(node) && !self.gone.contains(node);
        let mut taken = Vec::new();
        if self.present.iter().all(has_stayed) {
            return taken;
        }
        for (name, group) in &mut self.by_name {
            for sender in group.members.iter().filter(|member| member.node == self.me) {
                let unfinished = group.unfinished.remove(sender);
                taken.extend(unfinished.map(|message| (name.clone(), sender.pid, message)));
            }
        }
        taken
    }

    /// Applies the join lists once all of them have arrived.
    pub fn sync_activate(&mut self) {
        for node in core::mem::take(&mut self.gone) {
            self.remove_where(Reason::NodeDown, |_, process| process.node == node);
        }
        let lists = core::mem::take(&mut self.join_lists);
        let present = core::mem::take(&mut self.present);
        self.remove_where(Reason::NodeDown, |_, process| {
            !present.contains(&process.node)
        });
        // A process that its own node no longer lists has ended while the nodes were apart.
        self.remove_where(Reason::ProcDown, |name, process| {
            let list = lists.get(&process.node).map_or(&[][..], Vec::as_slice);
            !list
                .iter()
                .any(|(pid, group)| *pid == process.pid && group == name)
        });
        for (node, list) in lists {
            for (pid, name) in list {
                self.insert(name, Process { node, pid }, Reason::NodeUp);
            }
        }
        self.synchronised = present;
        self.publish();
    }

    /// Processes a cpg message delivered in total order.
    pub fn on_message(&mut self, from: NodeId, message: Message) {
        match message {
            Message::ProcJoin { group, pid, reason } => {
                self.insert(group, Process { node: from, pid }, reason);
                self.publish();
            }
            Message::ProcLeave { group, pid, reason } => {
                let leaver = Process { node: from, pid };
                self.remove_where(reason, |name, process| *name == group && *process == leaver);
                // A local process is told of its own leave, even if it was the group's last member
                // on this node.
                self.publish_to(&group, from == self.me);
                self.publish();
            }
            Message::JoinList(list) => {
                self.join_lists.insert(from, list);
            }
            Message::Downlist { .. } => {} // each node determines this itself
            Message::Mcast {
                group,
                pid,
                payload,
                ..
            } => self.deliver(&group, Process { node: from, pid }, payload),
            Message::Partial {
                group,
                pid,
                kind,
                msglen,
                payload,
                ..
            } => {
                let sender = Process { node: from, pid };
                if let Some(whole) = self.reassemble(&group, sender, kind, msglen, &payload) {
                    self.deliver(&group, sender, whole);
                }
            }
        }
    }

    fn deliver(&mut self, group: &GroupName, from: Process, payload: Bytes) {
        if let Some(group) = self.accept(group, from).cloned() {
            self.events.push_back(Event::Message {
                group,
                from,
                payload,
            });
        }
    }

    /// Decides whether a message is delivered: its sender and a local process must both be in the
    /// group. Returns our own copy of the group's name, because the name in the message would keep
    /// the message's whole buffer allocated. Counts messages from outside the group.
    pub(crate) fn accept(&mut self, group: &GroupName, from: Process) -> Option<&GroupName> {
        let group = self.by_name.get_key_value(group);
        let Some((name, group)) = group.filter(|(_, group)| group.members.contains(&from)) else {
            self.dropped_messages += 1;
            return None;
        };
        group
            .members
            .iter()
            .any(|process| process.node == self.me)
            .then_some(name)
    }

    /// Appends a part of a long message. Returns the whole message once its last part has arrived.
    fn reassemble(
        &mut self,
        group: &GroupName,
        sender: Process,
        kind: PartialKind,
        total: u32,
        part: &[u8],
    ) -> Option<Bytes> {
        // A node collects the parts even if it has no member in the group, because a local process
        // that joins before the last part is owed the message.
        let group = self.by_name.get_mut(group);
        // Only a member's leave frees its buffer, so other processes get none.
        let Some(group) = group.filter(|group| group.members.contains(&sender)) else {
            self.dropped_messages += u64::from(kind == PartialKind::First);
            return None;
        };
        if kind == PartialKind::First {
            // The sender has given up its previous message, or is sending it again.
            let received = BytesMut::new();
            group
                .unfinished
                .insert(sender, Unfinished { total, received });
        }
        let mut message = group.unfinished.remove(&sender)?;
        message.received.extend_from_slice(part);
        let (length, expected) = (message.received.len(), total as usize);
        let is_last = kind == PartialKind::Last;
        if total != message.total
            || length > expected.min(PARTIAL_MAX)
            || is_last && length < expected
        {
            self.dropped_messages += 1;
            return None;
        }
        if is_last {
            return Some(message.received.freeze());
        }
        group.unfinished.insert(sender, message);
        None
    }

    fn insert(&mut self, name: GroupName, process: Process, reason: Reason) {
        if self.memberships == MEMBERSHIPS_MAX {
            self.dropped_messages += 1;
            return;
        }
        let group = self.by_name.entry(name).or_default();
        if group.members.insert(process) {
            group.joined.push((process, reason));
            self.memberships += 1;
        }
    }

    fn remove_where(&mut self, reason: Reason, gone: impl Fn(&GroupName, &Process) -> bool) {
        for (name, group) in &mut self.by_name {
            let leavers: Vec<_> = group
                .members
                .iter()
                .filter(|process| gone(name, process))
                .copied()
                .collect();
            for process in leavers {
                group.members.remove(&process);
                group.left.push((process, reason));
                self.memberships -= 1;
                group.unfinished.remove(&process);
            }
        }
    }

    /// Notifies the local members of every group that changed.
    fn publish(&mut self) {
        let changed = self
            .by_name
            .iter()
            .filter(|(_, g)| !g.joined.is_empty() || !g.left.is_empty());
        let names: Vec<_> = changed.map(|(name, _)| name.clone()).collect();
        for name in names {
            self.publish_to(&name, false);
        }
        self.by_name.retain(|_, group| !group.members.is_empty());
    }

    /// Notifies one group's local members, and with `always` also a local process that just left.
    fn publish_to(&mut self, name: &GroupName, always: bool) {
        let Some(group) = self.by_name.get_mut(name) else {
            return;
        };
        let joined = core::mem::take(&mut group.joined);
        let left = core::mem::take(&mut group.left);
        let local = group.members.iter().any(|process| process.node == self.me);
        if (local || always) && (!joined.is_empty() || !left.is_empty()) {
            let members = group.members.iter().copied().collect();
            self.events.push_back(Event::Membership {
                group: name.clone(),
                members,
                joined,
                left,
            });
        }
    }
}

#[cfg(test)]
mod tests;
