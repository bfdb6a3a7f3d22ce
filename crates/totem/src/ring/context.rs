//! The [`Context`]: the state that all four phases of the ring share, and the helpers with which
//! they send frames, set timers and consult the failure detector.
//!
//! Each phase's handlers get the context as `cx`. What only one phase needs is in that phase's own
//! struct.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use super::evidence::Evidence;
use super::random::Random;
use super::seq::Seq;
use super::sequence::preallocation::Preallocation;
use super::sequence::{Claims, FAR_AHEAD, LEAP_MAX, RING_SEQ_MAX, sequence_after_restart};
use super::timers::{Timer, Timers};
use super::window::{InsertResult, StoredMessage, Window};
use super::{Output, RingConfig, Source, Stats, Target};
use crate::detector::{Deadlines, Detector, Observation, Rules, Verdict, View};
use crate::event::{Event, GatherReason};
use crate::lists::{self, Lists};
use crate::timing::Timing;
use crate::timing::mode::Mode;
use crate::wire::{
    Arena, Extension, HEADER_LEN, Header, HoldCancel, Join, MCAST_HEADER_LEN, Mcast, Token,
};
use crate::{Instant, NodeId, RingId};

/// The last ring that this node was operational on.
#[derive(Clone, Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct InstalledRing {
    pub(super) ring_id: RingId,
    /// The ring's members, ascending; empty before the first ring.
    pub(super) members: Vec<NodeId>,
    /// The ring's messages that are undelivered, or that a member may still request.
    pub(super) window: Window,
    /// The sequence number of the last message that was delivered.
    pub(super) delivered: Seq,
    /// True if all members have agreed to use ringwright's extensions of Totem, such as the sender
    /// lease.
    pub(super) uses_extensions: bool,
}
/// What this node's next JOIN depends on, besides the two lists.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Joins {
    /// When this node last sent a JOIN to all nodes.
    pub(super) last_to_all: Instant,
    /// The ring sequence number at the start of the gather phase, which each JOIN carries. JOINs
    /// are still repeated in the commit phase, and the new ring's number in them would tell the
    /// other nodes that this node has abandoned the commit token.
    pub(super) ring_seq: u64,
}

/// The state that all phases share.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Context {
    pub(super) me: NodeId,
    /// The nodelist, ascending.
    pub(super) nodes: Vec<NodeId>,
    /// Nodes removed from the nodelist. They are ignored, but other nodes may still list them, and
    /// their messages on a shared ring are valid.
    former: Vec<NodeId>,
    /// The timers as they apply in the present mode.
    pub(super) timing: Timing,
    /// The failure detector, with all that is known about the other nodes.
    pub(super) detector: Detector,
    /// The ring sequence numbers that are stored ahead of time; `None` if each number is stored
    /// when it is needed.
    pub(super) preallocation: Option<Preallocation>,
    /// The time of the input that is being handled.
    pub(super) now: Instant,
    /// The installed ring, or a later one that is or was being formed.
    pub(super) ring_id: RingId,
    /// The highest known ring sequence; the next ring's is higher.
    pub(super) ring_seq_high: u64,
    /// The nodes whose JOINs claim a ring sequence number implausibly far ahead of ours.
    claims: Claims,
    pub(super) installed: InstalledRing,
    /// Totem's join list and failed list.
    pub(super) lists: Lists,
    /// True if this node declared itself failed and will form a ring of its own next.
    pub(super) failed_to_receive: bool,
    /// The deadlines of all running timers.
    pub(super) timers: Timers,
    pub(super) stats: Stats,
    /// The outputs that the engine hasn't polled yet.
    #[cfg_attr(feature = "snapshot", serde(skip))]
    pub(super) outputs: VecDeque<Output>,
    /// Buffer in which datagrams are encoded.
    #[cfg_attr(feature = "snapshot", serde(skip))]
    arena: Arena,
    /// Multicasts and tokens that this node sent to itself.
    pub(super) loopback: VecDeque<Bytes>,
    /// True while a regular configuration is pending in the outputs.
    pub(super) installation_pending: bool,
    /// The times of the token's last visits, from which the resource manager renews its leases.
    pub(super) evidence: Evidence,
    /// What this node's next JOIN depends on, besides the lists.
    pub(super) joins: Joins,
    /// Bytes of the messages that were sent and received since the last visit of a token.
    pub(super) bytes_since_visit: usize,
    /// Number of messages multicast since startup.
    sent: i32,
    /// The longest time for which messages may delay other datagrams without endangering the
    /// members' leases; `None` if there are no leases.
    pub(super) queueing_max: Option<Duration>,
    /// The source of the delays that `send_join` asks for, and of a new ring sequence.
    pub(super) random: Random,
}

impl Context {
    pub(super) fn new(config: RingConfig, stored_seq: u64, seed: u64, now: Instant) -> Self {
        let (me, mut nodes) = (config.me, config.nodes);
        nodes.sort_unstable();
        // One higher than stored, so that the first ring id after a restart is new.
        let ring_id = RingId::new(me, sequence_after_restart(stored_seq) + 1);
        let installed = InstalledRing {
            ring_id,
            members: Vec::new(),
            window: Window::default(),
            delivered: Seq(0),
            uses_extensions: false,
        };
        let mut cx = Self {
            me,
            nodes,
            former: Vec::new(),
            detector: Detector::new(config.timing.clone(), now),
            timing: config.timing,
            preallocation: None,
            now,
            ring_id,
            ring_seq_high: ring_id.seq,
            claims: Claims::default(),
            installed,
            lists: Lists::default(),
            failed_to_receive: false,
            timers: Timers::default(),
            stats: Stats::default(),
            outputs: VecDeque::new(),
            arena: Arena::default(),
            loopback: VecDeque::new(),
            installation_pending: false,
            evidence: Evidence::default(),
            joins: Joins {
                last_to_all: now,
                ring_seq: ring_id.seq,
            },
            bytes_since_visit: 0,
            sent: 0,
            queueing_max: None,
            random: Random(seed),
        };
        if config.preallocates {
            cx.start_preallocation();
        }
        cx.review_mode();
        if cx.detector.modes.mode == Mode::Fast {
            // Any other mode was reported as a change.
            cx.report_mode();
        }
        cx
    }

    /// Records an accepted token of the ring that is installed or being formed.
    pub(super) fn note_visit(&mut self) {
        let Self { lists, claims, .. } = self;
        claims.drop_members(|node| lists.is_candidate(node));
        self.evidence.note_visit(self.now, self.ring_id);
    }

    /// Returns the number from which each ring counts, which is 0 except in tests.
    pub(super) fn origin(&self) -> Seq {
        Seq(self.timing.seq_origin)
    }

    pub(super) fn output(&mut self, output: Output) {
        self.outputs.push_back(output);
    }

    pub(super) fn event(&mut self, event: Event) {
        self.output(Output::Event(event));
    }

    pub(super) fn start(&mut self, timer: Timer, after: Duration) {
        self.timers.set(timer, self.now + after);
    }

    /// Returns true if a node is on the installed ring.
    pub(super) fn is_member(&self, node: NodeId) -> bool {
        self.installed.members.binary_search(&node).is_ok()
    }

    /// Returns true if the ring sequence of a JOIN is plausible for its sender.
    pub(super) fn is_plausible(&mut self, join: &Join) -> bool {
        let said = (join.system_from, join.ring_seq);
        // Within this time, a node that really is on our ring would have contradicted a forged JOIN
        // by forwarding the token.
        let suspect_timeout = self.timing.token_retransmit + self.timing.join * 4;
        self.claims
            .accept(self.ring_id.seq, said, self.now, suspect_timeout)
    }

    /// Returns true if this node has skipped ring sequences, and its JOINs don't say so yet.
    pub(super) fn has_unannounced_skip(&self) -> bool {
        self.ring_seq_high > self.ring_id.seq.saturating_add(FAR_AHEAD)
    }

    /// Chooses the ring sequence for the JOINs of a gather phase, so that no ring id is repeated.
    /// An exhausted sequence restarts at a random value; all members of such a ring do this when
    /// they leave it.
    pub(super) fn renumber(&mut self) {
        if self.has_unannounced_skip() {
            // If only this node knew of the skip, its first ring as the representative, perhaps in
            // a failover, would wait until all members had stored the number.
            self.ring_id = RingId::new(self.me, self.ring_seq_high);
        } else if self.ring_id.seq > RING_SEQ_MAX {
            let seq = 1 + self.random.next() % LEAP_MAX;
            self.ring_id = RingId::new(self.me, seq);
            self.ring_seq_high = seq;
            if self.preallocation.is_some() {
                self.start_preallocation();
            } else {
                self.output(Output::Store(seq));
            }
            self.event(Event::Renumbered(seq));
        }
    }

    /// Returns true if the node is in the present nodelist.
    pub(super) fn is_listed(&self, node: NodeId) -> bool {
        self.nodes.binary_search(&node).is_ok()
    }

    /// Returns true if the node is or was in the nodelist, so that other nodes may list it.
    pub(super) fn is_known(&self, node: NodeId) -> bool {
        self.is_listed(node) || self.former.contains(&node)
    }

    pub(super) fn reconfigure(&mut self, nodes: &[NodeId], timing: &Timing) {
        let before = core::mem::replace(&mut self.nodes, lists::ascending(nodes).into_owned());
        // A removed node may still be on the ring and in other nodes' JOINs. It is remembered, so
        // that those frames aren't dropped as foreign.
        self.former.extend(before);
        self.former.retain(|node| !nodes.contains(node));
        self.former.sort_unstable();
        self.former.dedup();
        self.detector.modes.configured = timing.clone();
        let before = (self.detector.modes.mode, self.timing.pause_survived());
        self.review_mode();
        if before.0 == self.detector.modes.mode && before.1 != self.timing.pause_survived() {
            self.report_mode();
        }
        self.observe(Observation::Nodelist);
    }

    pub(super) fn drop_unlisted(&mut self, node: NodeId) {
        self.stats.unlisted += 1;
        self.event(Event::Unlisted(node));
    }

    pub(super) fn drop_implausible(&mut self, what: &'static str) {
        self.stats.implausible += 1;
        self.event(Event::Implausible(what));
    }

    /// Sends a datagram to all nodes, including this one.
    pub(super) fn multicast(&mut self, bytes: Bytes) {
        self.loopback.push_back(bytes.clone());
        self.output(Output::Transmit {
            to: Target::All,
            bytes,
        });
    }

    /// Sends a token to the next node, which may be this one.
    pub(super) fn unicast(&mut self, to: NodeId, bytes: Bytes) {
        if to == self.me {
            self.loopback.push_back(bytes);
        } else {
            self.output(Output::Transmit {
                to: Target::Node(to),
                bytes,
            });
        }
    }

    /// Sends a hold cancel frame. Between ringwright's nodes, `extension` gives it another meaning.
    pub(super) fn send_hold_cancel(&mut self, to: Target, extension: Extension) {
        self.stats.token_hold_cancel_tx += 1;
        let frame = HoldCancel {
            header: Header::new(self.me),
            ring_id: self.ring_id,
            extension,
        };
        let mut w = self.arena.writer(frame.encoded_len());
        frame.write(&mut w);
        let datagram = self.arena.finish(w);
        self.send(to, datagram);
    }

    fn send(&mut self, to: Target, datagram: Bytes) {
        match to {
            Target::All => self.multicast(datagram),
            Target::Node(node) => self.unicast(node, datagram),
        }
    }

    /// Sends a JOIN with these lists. A `header_node` of 0 makes it a LEAVE.
    pub(super) fn send_join(
        &mut self,
        to: Target,
        header_node: NodeId,
        proc: &[NodeId],
        failed: &[NodeId],
    ) {
        self.stats.memb_join_tx += 1;
        if to == Target::All {
            self.joins.last_to_all = self.now;
        }
        let join = Join {
            header: Header {
                // corosync sends 0 here, and ignores what it receives.
                encapsulated: self.detector.modes.own_advertisement().encode(),
                ..Header::new(header_node)
            },
            system_from: self.me,
            ring_seq: self.joins.ring_seq,
            proc_list: proc.to_vec(),
            failed_list: failed.to_vec(),
            observations: self.ask(|rules, view| rules.observations(view)),
        };
        let datagram = join.encode();
        if to == Target::All && !join.is_leave() {
            self.loopback.push_back(datagram.clone());
            self.send_to_others(datagram);
        } else {
            self.send(to, datagram);
        }
    }

    /// Sends a JOIN with this node's present lists.
    pub(super) fn send_current_join(&mut self, to: Target) {
        // A node whose disk is stuck can't take part in the next ring. It falls silent, so that the
        // other nodes go on without it.
        if self.is_disk_stuck(self.timing.consensus) {
            return;
        }
        let (proc, failed) = (
            self.lists.join_list().to_vec(),
            self.lists.failed().to_vec(),
        );
        self.send_join(to, self.me, &proc, &failed);
    }

    /// Multicasts the next packet, if there is one, as message `seq` of the current ring. Returns
    /// it in the form to be stored.
    pub(super) fn multicast_message(
        &mut self,
        seq: Seq,
        encapsulated: u8,
        source: &mut dyn Source,
        max: usize,
    ) -> Option<StoredMessage> {
        let capacity = source.next_packet_max()?;
        let mcast = Mcast::new(
            self.me,
            encapsulated,
            seq.0,
            self.sent,
            self.ring_id,
            Bytes::new(),
        );
        let mut w = self.arena.writer(MCAST_HEADER_LEN + capacity);
        mcast.write_head(&mut w);
        source.write_next(&mut w, max);
        let datagram = self.arena.finish(w);
        self.stats.mcast_tx += 1;
        self.sent = self.sent.wrapping_add(1);
        self.send_to_others(datagram.clone());
        Some(stored_form(&mcast, &datagram))
    }

    /// Moves the token, which is the last output, in front of the last `count` messages of this
    /// visit, so that the next node can begin earlier.
    ///
    /// No node mistakes those messages for lost, because it only requests a message at the fifth
    /// visit after the token has announced it. Source: Babay and Amir, "Fast Total Ordering for
    /// Modern Data Centers".
    pub(super) fn send_token_early(&mut self, count: u32) {
        let is_token = |output: &Output| {
            matches!(
                output,
                Output::Transmit {
                    to: Target::Node(_),
                    ..
                }
            )
        };
        let Some(token) = self.outputs.pop_back_if(|output| is_token(output)) else {
            return;
        };
        let last = self.outputs.iter().rev().take(count as usize);
        let messages = last.take_while(|output| {
            matches!(
                output,
                Output::Transmit {
                    to: Target::All,
                    ..
                }
            )
        });
        let at = self.outputs.len() - messages.count();
        self.outputs.insert(at, token);
    }

    pub(super) fn encode_token(&mut self, token: &Token) -> Bytes {
        let mut w = self.arena.writer(token.encoded_len());
        token.write(&mut w);
        self.arena.finish(w)
    }

    /// Stores a message of the installed ring.
    pub(super) fn store_installed(&mut self, mcast: &Mcast, datagram: &Bytes) {
        if self
            .installed
            .window
            .insert(Seq(mcast.seq), stored_form(mcast, datagram))
            == InsertResult::OutOfWindow
        {
            self.drop_implausible("message beyond the window");
        }
    }

    /// Records the time of an input, and measures how late this process is for its timers.
    pub(super) fn on_wakeup(&mut self, now: Instant) {
        // An earlier input may have found the same timer overdue, and that lateness must not be
        // counted twice.
        let lateness = self
            .timers
            .next()
            .map_or(Duration::ZERO, |due| now.since(due.max(self.now)));
        self.now = now;
        if !lateness.is_zero() {
            self.detector
                .latency
                .note_lateness(now, lateness, &self.timing);
        }
        if lateness > self.timing.token_loss_timeout(Duration::ZERO) / 2 {
            self.event(Event::Paused);
        }
    }

    /// Passes an observation to the detector. Returns the reason if a gather phase has to begin.
    pub(super) fn observe(&mut self, observation: Observation<'_>) -> Option<GatherReason> {
        self.consult(|rules, view| rules.observe(view, observation))
            .1
    }

    pub(super) fn ask<R>(
        &mut self,
        question: impl FnOnce(&mut dyn Rules, &mut View<'_>) -> R,
    ) -> R {
        self.consult(question).0
    }

    /// Calls the detector with a view of the ring, and carries out its verdicts. Only the phases
    /// can begin a gather phase, so that verdict is returned.
    fn consult<R>(
        &mut self,
        call: impl FnOnce(&mut dyn Rules, &mut View<'_>) -> R,
    ) -> (R, Option<GatherReason>) {
        let mut view = View {
            now: self.now,
            me: self.me,
            nodes: &self.nodes,
            members: &self.installed.members,
            installed_seq: self.installed.ring_id.seq,
            lists: &self.lists,
            last_visit: self.evidence.visits.map(|visits| visits.accepted),
            token_due: self.timers.at(Timer::TokenLoss),
            timing: &self.timing,
            modes: &self.detector.modes,
            queueing_max: self.queueing_max,
            latency: &mut self.detector.latency,
            verdicts: core::mem::take(&mut self.detector.verdicts),
        };
        let result = call(self.detector.kind.rules(), &mut view);
        let (mut verdicts, mut gather) = (view.verdicts, None);
        for verdict in verdicts.drain(..) {
            match verdict {
                Verdict::Ping(node) => self.output(Output::Ping(node)),
                Verdict::SendHoldCancel(node, meaning) => {
                    self.send_hold_cancel(Target::Node(node), meaning);
                }
                Verdict::Exclude(node) => _ = self.lists.add_failed(node),
                Verdict::Readmit(node) => self.lists.remove_failed(node),
                Verdict::Gather(reason) => gather = gather.or(Some(reason)),
                Verdict::WakeAt(at) => self.timers.set(Timer::Detector, at),
                Verdict::Drain => self.output(Output::Drain),
                Verdict::Report(event) => self.event(event),
            }
        }
        self.detector.verdicts = verdicts;
        (result, gather)
    }

    /// Sends a frame to all other nodes. Nodes of other rings react to it by merging with this
    /// ring.
    pub(super) fn send_to_others(&mut self, mut bytes: Bytes) {
        // A node that receives nothing couldn't complete such a merge. It sends a hold cancel
        // instead, which disturbs no ring.
        if !self.ask(|rules, view| rules.may_announce(view)) {
            let call = HoldCancel {
                header: Header::new(self.me),
                ring_id: self.ring_id,
                extension: Extension::Isolated,
            };
            bytes = call.encode();
        }
        self.output(Output::Transmit {
            to: Target::All,
            bytes,
        });
    }

    /// Returns the timeouts for the present size of the join list.
    pub(super) fn deadlines(&self) -> Deadlines<'_> {
        self.detector
            .latency
            .deadlines(self.now, &self.timing, self.lists.join_list().len())
    }

    /// Returns how long a representative that runs ringwright holds the token of an idle ring.
    pub(super) fn hold_time(&self) -> Duration {
        let ring = &self.installed;
        let is_complete = ring.uses_extensions && ring.members.len() == self.nodes.len();
        // The short hold limit serves early failure detection, the renewal of leases, and the
        // search for absent nodes. A ring that needs none of the three rests as long as corosync's.
        // Beside corosync the limit stays short, because a member may not know that the token
        // rests, and would have to wait for it.
        if self.detector.modes.mode.is_patient() && self.queueing_max.is_none() && is_complete {
            self.timing.hold
        } else {
            self.timing.hold_time()
        }
    }

    /// Starts the token timeout. `rest` is how long the representative may hold the token on its
    /// way.
    pub(super) fn await_token(&mut self, rest: Duration) {
        let timeout = self.deadlines().token_timeout() + rest;
        self.start(Timer::TokenLoss, timeout.min(self.timing.token));
    }

    /// Recomputes the mode of failure detection from the members and the candidates for the next
    /// ring, and reports a change.
    pub(super) fn review_mode(&mut self) {
        let mut nodes = Vec::from([self.me]);
        nodes.extend(self.installed.members.iter().chain(self.lists.join_list()));
        let before = self.detector.modes.review(self.me, &nodes);
        let mode = self.detector.modes.mode;
        self.timing = self.detector.modes.configured.in_mode(mode);
        if mode.is_patient() && !before.is_patient() {
            // A token timeout that was started in fast mode is extended to corosync's.
            self.observe(Observation::BecamePatient);
            if self.timers.is_set(Timer::TokenLoss) {
                self.start(Timer::TokenLoss, self.timing.token);
            }
        }
        // A change is only reported if the mode or its cause differs, not if another node has the
        // same cause.
        let without_node = |mode| match mode {
            Mode::Fast => None,
            Mode::FastDespite(_, cause) => Some((false, cause)),
            Mode::Patient(_, cause) => Some((true, cause)),
        };
        if without_node(mode) != without_node(before) {
            self.report_mode();
        }
    }

    fn report_mode(&mut self) {
        let pause = self.timing.pause_survived();
        self.event(Event::Mode(self.detector.modes.mode, pause));
    }

    /// Asserts the invariants that hold between inputs.
    pub(super) fn check(&self) {
        let InstalledRing {
            window,
            delivered,
            members,
            ..
        } = &self.installed;
        assert!(
            !window.aru().follows(window.high()),
            "aru {:?} past {:?}",
            window.aru(),
            window.high()
        );
        assert!(
            !window.freed().follows(*delivered),
            "freed {:?} before delivery {delivered:?}",
            window.freed()
        );
        assert!(members.is_sorted(), "members {members:?} out of order");
        assert!(
            self.ring_seq_high >= self.ring_id.seq,
            "ring sequence {} above the highest known",
            self.ring_id.seq
        );
    }
}

/// Returns the stored form of a message: its datagram and the header fields needed for delivery.
pub(super) fn stored_form(mcast: &Mcast, datagram: &Bytes) -> StoredMessage {
    assert!(
        datagram.len() > HEADER_LEN,
        "an MCAST is longer than its header"
    );
    StoredMessage {
        datagram: datagram.clone(),
        from: mcast.header.node,
        encapsulated: mcast.header.encapsulated == crate::wire::ENCAPSULATED,
    }
}
