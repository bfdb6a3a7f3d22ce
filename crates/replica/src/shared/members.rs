//! Messages to the other members, and what those members' hellos say about them.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;

use super::{BACKLOG_MAX, Shared};
use crate::following::Following;
use crate::format::message::{Hello, Message, Request, Signal, SignalKind, TermMessage};

impl Shared {
    pub(crate) fn hello(&self) -> Hello {
        Hello {
            session: self.session,
            is_following: self.following.as_ref().is_some(),
            quarantined_term: self.quarantined_term,
            history: self.log.history,
            promised: self.log.promised,
            last: self.log.last(),
            condition: self.log.condition,
            disk: self.disk,
            generation: self.log.generation,
            voters: self.voters.clone(),
            consent: self.config.consent,
            version: self.config.version,
            commands: self.config.commands,
            applied: self.progress.commands,
            snapshot_index: self.log.snapshot_index(),
        }
    }

    /// Begins a new stream to a node, with a hello. What the node lacks of the last stream is lost,
    /// so its admission ends.
    pub(crate) fn open_stream(&mut self, to: u32) {
        self.dismiss(to);
        self.links.open(to);
        let (hello, is_first) = (Box::new(self.hello()), true);
        self.links.push(to, &Message::Hello { hello, is_first });
    }

    /// Sends a hello to a node.
    pub(crate) fn send_hello(&mut self, to: u32) {
        // Hellos must not pile up for a node that takes nothing.
        if self.links.backlog(to).is_some_and(|it| it < BACKLOG_MAX) {
            let (hello, is_first) = (Box::new(self.hello()), false);
            self.links.push(to, &Message::Hello { hello, is_first });
        } else {
            self.open_stream(to);
        }
    }

    pub(crate) fn send(&mut self, to: u32, message: &Message) {
        if self.links.backlog(to).is_none() {
            self.open_stream(to);
        }
        self.links.push(to, message);
    }

    pub(crate) fn send_in_term(&mut self, to: u32, message: TermMessage) {
        if let Some(following) = self.following.as_ref() {
            self.send(to, &Message::InTerm(following.term, message));
        }
    }

    /// Sends a request to the sequencer, which may be this member.
    pub(crate) fn request(&mut self, request: Request) {
        match &mut self.following {
            Some(following) if following.is_sequencer => following.own_requests.push_back(request),
            &mut Some(Following {
                sequencer,
                admission,
                ..
            }) => self.send(sequencer, &Message::Request(admission, request)),
            None => {}
        }
    }

    /// Sends a signal to another member of the term.
    pub(crate) fn signal(&mut self, to: u32, kind: SignalKind) {
        if let Some(Following { term, .. }) = self.following
            && to != self.config.me
        {
            self.links.signal(to, Signal { term, kind });
        }
    }

    /// Ends a follower's admission, because messages from or to it may be lost. It gets a new
    /// admission for its next hello.
    pub(crate) fn dismiss(&mut self, node: u32) {
        if let Some(following) = self.following.as_mut().filter(|it| it.is_sequencer) {
            following.stored.remove(&node);
            following.ready.remove(&node);
        }
    }

    pub(crate) fn request_probes(&mut self) {
        if let Some(following) = self.following.as_mut() {
            following.probes.request();
        }
    }

    /// Returns the members, without those whose logs are from another first start, and those whose
    /// disks are retired. During a term, the list comes from the sequencer, and includes nodes that
    /// the ring has lost but that still answer the sequencer.
    pub(crate) fn related_members(&self) -> BTreeSet<u32> {
        let following = self.following.as_ref();
        following.map_or_else(|| self.related_ring_members(), |it| it.members.clone())
    }

    pub(crate) fn related_ring_members(&self) -> BTreeSet<u32> {
        let mut members = self.members.clone();
        members.retain(|node| self.is_related(*node));
        members
    }

    pub(crate) fn is_related(&self, node: u32) -> bool {
        !self.is_unrelated_member(node) && !self.is_retired_member(node)
    }

    /// Returns true if a member's last hello has shown a retired disk. Such a member usually stops.
    /// But if this member is a clone of it, the original stays in the process group and takes part
    /// in nothing.
    pub(crate) fn is_retired_member(&self, node: u32) -> bool {
        let (hello, voters) = (self.hellos.get(&node), &self.committed_voters);
        hello.is_some_and(|it| voters.has_retired(node, it.disk, it.generation))
    }

    pub(crate) fn is_unrelated(&self, hello: &Hello) -> bool {
        let ids = hello.id().zip(self.history_id());
        ids.is_some_and(|(other, own)| other != own)
    }

    /// Returns true if the hello's sender may belong to a clone of the whole cluster, of which this
    /// member is an original.
    ///
    /// When an operator recovers copies of all disks, the copies retire the originals in a forced
    /// term. Nothing shows whether the cluster was moved or cloned. So a disk that this log doesn't
    /// know as a voter must not disable this member. After a real move, the originals are switched
    /// off, or lack a majority.
    pub(crate) fn is_from_clone(&self, from: u32, hello: &Hello) -> bool {
        let is_replaced = |node, disk| {
            hello
                .voters
                .get(node)
                .is_some_and(|it| it.disk != Some(disk))
        };
        // This member may have become a voter after the copies were made. A minority that an
        // operator has forced to go on is no clone.
        let replaces_originals =
            is_replaced(self.config.me, self.disk) || self.voters.is_majority(is_replaced);
        hello.id().is_some_and(|id| Some(id) == self.history_id())
            && hello.history.forced > self.log.history.forced
            && self.log.generation.is_some()
            && !hello.voters.has_vote(self.config.me, self.disk)
            && !self.voters.has_vote(from, hello.disk)
            && replaces_originals
    }

    /// Returns true if a member's last hello has shown a log from another first start, or from a
    /// clone.
    pub(crate) fn is_unrelated_member(&self, node: u32) -> bool {
        self.hellos
            .get(&node)
            .is_some_and(|it| self.is_unrelated(it))
    }

    /// Returns the members whose states are known to have got past the command with this index.
    pub(crate) fn members_past(&self, index: u64) -> BTreeSet<u32> {
        let mut members = self.related_members();
        members.retain(|node| {
            *node != self.config.me && self.hellos.get(node).is_some_and(|it| it.applied >= index)
        });
        members
    }

    /// Returns the id of the history that this member has, or is about to get.
    pub(crate) fn history_id(&self) -> Option<u64> {
        (self.following.is_some() || !self.log.is_empty()).then_some(self.log.history.id)
    }
}
