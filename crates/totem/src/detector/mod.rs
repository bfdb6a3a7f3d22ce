//! The failure detector, which owns all that a node knows about its peers. The ring passes it observations and a [`View`] of its
//! own state, and carries out the [`Verdict`]s.

mod adaptive;
mod hint;
mod modes;
mod pace;
mod plain;
mod scale;

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use crate::event::{Event, GatherReason, PhaseName};
use crate::lists::Lists;
use crate::random::Random;
use crate::timers::{Timer, Timers};
use crate::timing::Timing;
use crate::timing::mode::{Cause, Mode, Stances};
use crate::wire::{Extension, Join};
use crate::{Instant, NodeId, RingId};
use adaptive::{Adaptive, Judge};
pub use hint::LinkHint;
pub(crate) use modes::Modes;
pub(crate) use pace::Pace;
use plain::Plain;
pub(crate) use scale::Scale;

/// Destination of a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// All other nodes of the nodelist.
    All,
    /// One other node.
    Node(NodeId),
}

/// What the detector asks the ring to do.
#[derive(Debug)]
pub(crate) enum Verdict {
    /// Ping this node's host.
    Ping(NodeId),
    /// Send a hold cancel with this meaning.
    Probe(Target, Extension),
    /// Send the current JOIN to all.
    SendJoin,
    /// Send the last JOIN again, to this node.
    RepeatJoin(NodeId),
    /// Count a consensus timeout.
    ConsensusTimeout,
    /// Report an event.
    Event(Event),
}

/// The state of one node's failure detector.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Detector {
    pub(crate) modes: Modes,
    pub(crate) pace: Pace,
    pub(crate) peers: Peers,
    /// Time until which failed lists from other nodes are ignored, since they may be outdated.
    pub(crate) ignore_failures_until: Instant,
}

/// What each kind of detector knows about the other nodes.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) enum Peers {
    /// Totem's timeouts only need the nodes that have agreed.
    Plain(BTreeSet<NodeId>),
    /// ringwright's own rules.
    Adaptive(Box<Adaptive>),
}

impl Peers {
    /// Passes observations to the rules of this kind of detector.
    pub(crate) fn apply<R>(
        &mut self,
        view: &mut View<'_>,
        observe: impl FnOnce(&mut dyn Rules) -> R,
    ) -> R {
        match self {
            Self::Plain(consensus) => observe(&mut Plain { consensus, view }),
            Self::Adaptive(state) => observe(&mut Judge { state, view }),
        }
    }
}

impl Detector {
    pub(crate) fn new(configured: Timing, now: Instant) -> Self {
        let peers = match configured.patience() {
            Some(Cause::Corosync) => Peers::Plain(BTreeSet::new()),
            _ => Peers::Adaptive(Box::default()),
        };
        let modes = Modes {
            configured,
            need: None,
            stances: Stances::default(),
            mode: Mode::Fast,
        };
        let mut detector = Self {
            modes,
            pace: Pace::default(),
            peers,
            ignore_failures_until: now,
        };
        detector.on_frame(now);
        detector
    }

    /// Records that a frame of another node has arrived.
    pub(crate) fn on_frame(&mut self, now: Instant) {
        if let Peers::Adaptive(state) = &mut self.peers {
            state.last_received = now;
        }
    }

    /// Returns when a node outside the ring was last heard.
    pub(crate) fn last_heard(&self, node: NodeId) -> Option<Instant> {
        match &self.peers {
            Peers::Plain(_) => None,
            Peers::Adaptive(state) => state.last_heard(node),
        }
    }

    /// Returns true if it is known which hosts answer pings, or doesn't matter.
    pub(crate) fn has_tried_hosts(&self, timing: &Timing, members: usize) -> bool {
        match &self.peers {
            Peers::Plain(_) => true,
            Peers::Adaptive(state) => state.has_tried_hosts(timing, members),
        }
    }

    /// Returns the number of reinstatements, and whether this node has said that it is deaf.
    #[cfg(test)]
    pub(crate) fn counts(&self) -> (u32, bool) {
        match &self.peers {
            Peers::Plain(_) => (0, false),
            Peers::Adaptive(state) => (state.reinstatements, state.said_deaf),
        }
    }

    pub(crate) fn scale(&self, candidates: usize, now: Instant) -> Scale {
        Scale::new(
            &self.modes.configured,
            candidates,
            self.pace.usual_lateness(now),
        )
    }
}

/// The ring's state as the rules see it, and their verdicts.
pub(crate) struct View<'a> {
    pub(crate) now: Instant,
    pub(crate) me: NodeId,
    /// The nodelist, ascending.
    pub(crate) nodes: &'a [NodeId],
    /// The installed ring, its members in ascending order, and whether all of them have agreed to ringwright's extensions.
    pub(crate) installed: RingId,
    pub(crate) members: &'a [NodeId],
    pub(crate) is_native: bool,
    /// The sequence of the installed ring, or of a later one that is or was being formed.
    pub(crate) ring_seq: u64,
    /// When a token was last accepted.
    pub(crate) last_visit: Option<Instant>,
    pub(crate) failed_to_receive: bool,
    pub(crate) is_disk_stuck: bool,
    /// The timers of the present mode.
    pub(crate) timing: &'a Timing,
    pub(crate) modes: &'a Modes,
    pub(crate) pace: &'a mut Pace,
    pub(crate) ignore_failures_until: &'a mut Instant,
    pub(crate) lists: &'a mut Lists,
    pub(crate) timers: &'a mut Timers,
    pub(crate) random: &'a mut Random,
    pub(crate) verdicts: Vec<Verdict>,
}

impl View<'_> {
    fn is_member(&self, node: NodeId) -> bool {
        self.members.binary_search(&node).is_ok()
    }

    fn is_listed(&self, node: NodeId) -> bool {
        self.nodes.binary_search(&node).is_ok()
    }

    fn predates_ring(&self, join: &Join) -> bool {
        self.is_member(join.system_from) && join.ring_seq < self.installed.seq
    }

    fn scale(&self) -> Scale {
        Scale::new(
            self.timing,
            self.lists.proc().len(),
            self.pace.usual_lateness(self.now),
        )
    }

    fn start(&mut self, timer: Timer, after: Duration) {
        self.timers.set(timer, self.now + after);
    }

    fn event(&mut self, event: Event) {
        self.verdicts.push(Verdict::Event(event));
    }

    fn send_hold_cancel(&mut self, to: Target, meaning: Extension) {
        self.verdicts.push(Verdict::Probe(to, meaning));
    }

    fn lose_token(&mut self) {
        if let Some(last) = self.last_visit {
            self.pace.lose(last, self.installed);
        }
    }
}

/// A ring whose commit token this node has passed on.
pub(crate) struct Forming<'a> {
    pub(crate) members: &'a [NodeId],
    pub(crate) began: Instant,
    /// The node that got the token, unless it has filled it in since.
    pub(crate) successor: Option<NodeId>,
}

/// The observations that the ring makes, and its questions. A returned reason starts a gather phase. `members` are the nodes that are
/// in a ring with this node or about to form one. The defaults ignore an observation, as Totem does.
#[expect(unused_variables, reason = "the names document the arguments")]
pub(crate) trait Rules {
    fn on_pause_check(&mut self, was_paused: bool) {}
    fn on_patience(&mut self) {}
    fn on_nodelist(&mut self, removed: &[NodeId]) {}
    fn on_quorum(&mut self, is_quorate: bool) {}
    fn on_hint(
        &mut self,
        hint: LinkHint,
        phase: PhaseName,
        members: &[NodeId],
    ) -> Option<GatherReason>;
    fn on_timer(
        &mut self,
        timer: Timer,
        phase: PhaseName,
        members: &[NodeId],
    ) -> Option<GatherReason>;
    fn on_token_accepted(&mut self) {}
    fn on_token_forwarded(&mut self, rest: Duration) {}
    fn on_token_lost(&mut self, phase: PhaseName, members: &[NodeId]) {}
    fn on_message(&mut self) {}
    fn on_hold_cancel(&mut self, from: NodeId, phase: PhaseName, is_foreign: bool) {}
    fn on_report(&mut self, from: NodeId, heard: &[NodeId]) {}
    /// Returns true if a node tries to rejoin too soon after a ring was formed without it, or stands in the way of a majority.
    fn must_wait(&mut self, node: NodeId, phase: PhaseName, is_alive: bool) -> bool {
        false
    }
    fn on_merge_attempt(&mut self, node: NodeId) {}
    /// Returns whether the token is about to be declared lost, and whether half of its time has passed.
    fn token_lateness(&self) -> (bool, bool) {
        (false, false)
    }
    fn on_attempt_failed(&mut self) {}
    /// A JOIN has started a gather phase when this node was about to declare the token lost itself.
    fn on_overdue_join(&mut self, join: &Join) {}
    /// A JOIN has arrived, in any phase.
    fn on_join(&mut self, join: &Join) {}
    /// Decides whom to exclude because of a JOIN's failed list. Returns true if this node's lists have changed.
    fn on_failed_list(&mut self, join: &Join, asked: Instant) -> bool;
    /// Declares a node failed. Returns true if it wasn't before.
    fn exclude(&mut self, node: NodeId) -> bool;
    fn on_gather(&mut self);
    /// While gathering, each JOIN is passed to these two methods, and then to one of the next two.
    fn on_hearing(&mut self, from: NodeId) {}
    fn on_answer(&mut self, join: &Join) {}
    /// Returns true if the sender hadn't agreed before.
    fn on_agreement(&mut self, join: &Join) -> bool;
    /// Returns true if this node's lists have changed.
    fn on_disagreement(&mut self, join: &Join) -> bool {
        false
    }
    /// Returns true if the JOIN that has just changed this node's lists also counts as agreement.
    fn implies_agreement(&self, join: &Join) -> bool {
        false
    }
    fn has_consensus(&self) -> bool;
    fn have_all_agreed_once(&self) -> bool {
        self.has_consensus()
    }
    fn refuses_commit(&self) -> bool {
        false
    }
    /// Returns whether a JOIN accuses a member of the ring that is being formed, and whether its sender will drop the token.
    fn blocks_commit(&self, ring: &Forming<'_>, join: &Join) -> (bool, bool) {
        (false, false)
    }
    fn abandons_commit(&mut self, ring: &Forming<'_>, join: &Join, accuses: bool) -> bool {
        false
    }
    /// Returns true if a JOIN in the last rotations of recovery has probably overtaken the token.
    fn awaits_last_token(&mut self, from: NodeId, quickest: Duration) -> bool {
        false
    }
    fn on_ring_formed(&mut self, members: &[NodeId]) {}
    fn on_ring_installed(&mut self, joined: &[NodeId]) {}
    /// Returns the time without a token after which it is declared lost.
    fn token_timeout(&self) -> Duration;
    /// Returns true if this node has to give up on a message that it has lacked `since`.
    fn has_failed_to_receive(&self, is_counted: bool, since: Instant, is_quiet: bool) -> bool {
        is_counted
    }
    /// Returns the bits beside the stance for a JOIN that is sent now.
    fn join_flags(&mut self, is_to_all: bool, is_leave: bool, accuses: bool) -> u8 {
        0
    }
    /// Returns false if this node is alone and has long received nothing.
    fn may_announce(&self) -> bool {
        true
    }
}
