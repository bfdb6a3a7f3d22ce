//! State shared by all phases.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use super::seq::Seq;
use super::sequence::reservation::Reservation;
use super::sequence::{Claims, LEAP_MAX, RING_SEQ_MAX, usable};
use super::window::{Insert, Stored, Window};
use super::{Output, RingConfig, Source, Stats, Target, Visits};
use crate::detector::{Detector, Rules, Scale, Verdict, View};
use crate::event::Event;
use crate::lists::{self, Lists};
use crate::random::Random;
use crate::timers::{Timer, Timers};
use crate::timing::Timing;
use crate::timing::mode::{DEAF, Mode, Stance};
use crate::wire::{
    Arena, Commit, Extension, HEADER_LEN, Header, HoldCancel, Join, MCAST_HEADER_LEN, Mcast, Token,
};
use crate::{Instant, NodeId, RingId};

/// The last ring that this node was operational on.
#[derive(Clone, Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Installed {
    pub(super) ring_id: RingId,
    /// Ascending; empty before the first ring.
    pub(super) members: Vec<NodeId>,
    pub(super) window: Window,
    /// The highest message delivered.
    pub(super) delivered: Seq,
    /// True if all members have agreed to what only ringwright's nodes can do.
    pub(super) is_native: bool,
}

#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(super) struct Context {
    pub(super) me: NodeId,
    /// The nodelist, ascending.
    pub(super) nodes: Vec<NodeId>,
    /// Nodes removed from the nodelist. They are ignored, but other nodes may still list them, and their messages on a shared ring
    /// are valid.
    former: Vec<NodeId>,
    /// The timers as they apply in the present mode.
    pub(super) timing: Timing,
    pub(super) detector: Detector,
    /// `None` if each ring sequence is stored when it is needed.
    pub(super) reservation: Option<Reservation>,
    pub(super) now: Instant,
    /// The installed ring, or a later one that is or was being formed.
    pub(super) ring_id: RingId,
    /// The highest known ring sequence; the next ring's is higher.
    pub(super) ring_seq_high: u64,
    /// Nodes that claim a ring sequence far ahead of ours.
    claims: Claims,
    pub(super) installed: Installed,
    pub(super) lists: Lists,
    /// True if this node declared itself failed and will form a ring of its own next.
    pub(super) failed_to_receive: bool,
    pub(super) timers: Timers,
    pub(super) stats: Stats,
    #[cfg_attr(feature = "snapshot", serde(skip))]
    pub(super) outputs: VecDeque<Output>,
    /// Buffer in which datagrams are encoded.
    #[cfg_attr(feature = "snapshot", serde(skip))]
    arena: Arena,
    /// Multicasts and tokens that this node sent to itself.
    pub(super) loopback: VecDeque<Bytes>,
    /// True while a regular configuration is pending in the outputs.
    pub(super) installation_pending: bool,
    /// The last token visits, on any ring.
    pub(super) visits: Option<Visits>,
    /// A time, and the last message of the installed ring delivered by then; see [`Visits::spread`].
    spreading: Option<(Instant, Seq)>,
    /// When this node last sent a JOIN to all, and its last JOIN to anybody.
    pub(super) last_join: Instant,
    pub(super) join_sent: Bytes,
    /// Bytes of the messages that were sent and received since the last visit of a token.
    pub(super) carried: usize,
    /// Number of messages multicast since startup.
    sent: i32,
    /// Last expiry of the pause timer, and whether it was too late.
    running: Instant,
    paused: bool,
    /// True if JOINs were discarded after a pause since a token last came from another node.
    has_drained: bool,
    /// When late decisions about other nodes were postponed, until the next decisions.
    postponed: Option<Instant>,
    pub(super) random: Random,
}

impl Context {
    pub(super) fn new(config: RingConfig, stored_seq: u64, seed: u64, now: Instant) -> Self {
        let (me, mut nodes) = (config.me, config.nodes);
        nodes.sort_unstable();
        // One higher than stored, so that the first ring id after a restart is new.
        let ring_id = RingId::new(me, usable(stored_seq) + 1);
        let installed = Installed {
            ring_id,
            members: Vec::new(),
            window: Window::default(),
            delivered: Seq(0),
            is_native: false,
        };
        let mut cx = Self {
            me,
            nodes,
            former: Vec::new(),
            detector: Detector::new(config.timing.clone(), now),
            timing: config.timing,
            reservation: None,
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
            visits: None,
            spreading: None,
            last_join: now,
            join_sent: Bytes::new(),
            carried: 0,
            sent: 0,
            running: now,
            paused: false,
            has_drained: false,
            postponed: None,
            random: Random(seed),
        };
        if config.reserves {
            cx.reserve_anew();
        }
        cx.review_mode();
        if cx.detector.modes.mode == Mode::Fast {
            // Any other mode was reported as a change.
            cx.report_mode();
        }
        cx.timers.set(Timer::Pause, now + cx.pause_period());
        cx
    }

    /// Records an accepted token of the ring that is installed or being formed.
    pub(super) fn note_visit(&mut self) {
        self.detect(|rules| rules.on_token_accepted());
        self.has_drained &= self.lists.proc().len() == 1;
        let Self { lists, claims, .. } = self;
        claims.drop_members(|node| lists.is_candidate(node));
        let same = self.visits.filter(|last| last.ring_id == self.ring_id);
        self.visits = Some(Visits {
            ring_id: self.ring_id,
            accepted: self.now,
            previous: same.map(|last| last.accepted),
            spread: same.and_then(|last| last.spread),
        });
        if same.is_none() {
            self.spreading = None;
        }
    }

    /// Records that all members of the installed ring have the messages up to `safe`.
    pub(super) fn note_spread(&mut self, safe: Seq) {
        let spread = self.spreading.take_if(|(_, last)| !last.follows(safe));
        if let (Some(visits), Some((at, _))) = (&mut self.visits, spread) {
            visits.spread = Some(at);
        }
        self.spreading
            .get_or_insert((self.now, self.installed.delivered));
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

    /// Records that the token was declared lost.
    pub(super) fn lose_token(&mut self) {
        if let Some(visits) = self.visits {
            self.detector
                .pace
                .lose(visits.accepted, self.installed.ring_id);
        }
    }

    /// Records a newly formed ring: nodes that return may have been declared failed too early.
    pub(super) fn note_return(&mut self, token: &Commit) {
        let Installed {
            ring_id, members, ..
        } = &self.installed;
        let own = (*ring_id, members.len());
        let rings = token.members.iter().map(|(_, entry)| entry.ring_id);
        self.detector
            .pace
            .form(self.now, self.timing.token, own, rings);
    }

    /// Records how long this process was paused. It should run at least once every `pause_period`.
    fn note_pause(&mut self) {
        let late = self.now.since(self.running);
        let late = late.saturating_sub(self.pause_period());
        if late <= self.timing.token {
            self.detector.pace.note(self.now, late);
            self.detector.pace.note_lateness(self.now, late);
        }
        self.running = self.now;
    }

    /// Returns true if a node is on the installed ring.
    pub(super) fn is_member(&self, node: NodeId) -> bool {
        self.installed.members.binary_search(&node).is_ok()
    }

    /// Returns true if a member sent this JOIN before the ring that we share. It was delayed, usually while a neighbour's address was
    /// resolved.
    pub(super) fn predates_ring(&self, join: &Join) -> bool {
        self.is_member(join.system_from) && join.ring_seq < self.installed.ring_id.seq
    }

    /// Returns true if the ring sequence of a JOIN is plausible for its sender.
    pub(super) fn is_plausible(&mut self, join: &Join) -> bool {
        let said = (join.system_from, join.ring_seq);
        // By then, a ring with that node would have forwarded its token.
        let suspect_timeout = self.timing.token_retransmit + self.timing.join * 4;
        self.claims
            .accept(self.ring_id.seq, said, self.now, suspect_timeout)
    }

    /// Restarts ring numbering at a random value if the ring sequence is exhausted, to avoid repeating old ring ids. All members
    /// of such a ring do this when they leave it.
    pub(super) fn renumber(&mut self) {
        if self.ring_id.seq > RING_SEQ_MAX {
            let seq = 1 + self.random.next() % LEAP_MAX;
            self.ring_id = RingId::new(self.me, seq);
            self.ring_seq_high = seq;
            if self.reservation.is_some() {
                self.reserve_anew();
            } else {
                self.output(Output::Store(seq));
            }
            self.event(Event::Renumbered(seq));
        }
    }

    pub(super) fn is_listed(&self, node: NodeId) -> bool {
        self.nodes.binary_search(&node).is_ok()
    }

    /// Returns true if the node is or was in the nodelist, so that other nodes may list it.
    pub(super) fn is_known(&self, node: NodeId) -> bool {
        self.is_listed(node) || self.former.contains(&node)
    }

    /// Applies a changed nodelist and timing.
    pub(super) fn reconfigure(&mut self, nodes: &[NodeId], timing: &Timing) {
        let before = core::mem::replace(&mut self.nodes, lists::ascending(nodes).into_owned());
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
        // With a shorter period, the time since the last expiry might look like a pause.
        self.running = self.now;
        self.start(Timer::Pause, self.pause_period());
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

    pub(super) fn send_join(
        &mut self,
        to: Target,
        header_node: NodeId,
        proc: &[NodeId],
        failed: &[NodeId],
    ) {
        self.stats.memb_join_tx += 1;
        if to == Target::All {
            self.last_join = self.now;
        }
        let mut join = Join {
            header: Header {
                // corosync sends 0 here, and ignores what it receives.
                encapsulated: self.detector.modes.stance().encode(),
                ..Header::new(header_node)
            },
            system_from: self.me,
            ring_seq: self.ring_id.seq,
            proc_list: proc.to_vec(),
            failed_list: failed.to_vec(),
        };
        let is_leave = join.is_leave();
        let flags =
            self.detect(|rules| rules.join_flags(to == Target::All, is_leave, !failed.is_empty()));
        join.header.encapsulated |= flags & !DEAF;
        self.join_sent = join.encode();
        if flags & DEAF == 0 {
            self.send(to, self.join_sent.clone());
        } else {
            join.header.encapsulated |= DEAF;
            self.send(to, join.encode());
        }
    }

    pub(super) fn send_current_join(&mut self, to: Target) {
        if self.is_disk_stuck(self.timing.consensus) {
            return;
        }
        let (proc, failed) = (self.lists.proc().to_vec(), self.lists.failed().to_vec());
        self.send_join(to, self.me, &proc, &failed);
    }

    /// Multicasts the next packet, if there is one, as message `seq` of the current ring. Returns it in the form to be stored.
    pub(super) fn multicast_message(
        &mut self,
        seq: Seq,
        encapsulated: u8,
        source: &mut dyn Source,
        max: usize,
    ) -> Option<Stored> {
        let room = source.room_for_next()?;
        let mcast = Mcast::new(
            self.me,
            encapsulated,
            seq.0,
            self.sent,
            self.ring_id,
            Bytes::new(),
        );
        let mut w = self.arena.writer(MCAST_HEADER_LEN + room);
        mcast.write_head(&mut w);
        source.write_next(&mut w, max);
        let datagram = self.arena.finish(w);
        self.stats.mcast_tx += 1;
        self.sent = self.sent.wrapping_add(1);
        self.publish(datagram.clone());
        Some(stored(&mcast, &datagram))
    }

    /// Sends the token, the last output, ahead of the visit's last `count` messages, so that the next node can begin earlier.
    ///
    /// No node mistakes those messages for lost: it requests them at the fifth visit after they were announced. Source: Babay
    /// and Amir, "Fast Total Ordering for Modern Data Centers".
    pub(super) fn advance_token(&mut self, count: u32) {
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

    /// Encodes a token.
    pub(super) fn token(&mut self, token: &Token) -> Bytes {
        let mut w = self.arena.writer(token.encoded_len());
        token.write(&mut w);
        self.arena.finish(w)
    }

    /// Stores a message of the installed ring.
    pub(super) fn store_installed(&mut self, mcast: &Mcast, datagram: &Bytes) {
        if self
            .installed
            .window
            .insert(Seq(mcast.seq), stored(mcast, datagram))
            == Insert::OutOfWindow
        {
            self.drop_implausible("message beyond the window");
        }
    }

    fn pause_period(&self) -> Duration {
        self.timing.loss(Duration::ZERO) / 5
    }

    /// Returns the pause after which this node may have been declared failed, so that datagrams in its sockets are outdated.
    fn pause_limit(&self) -> Duration {
        self.timing.loss(Duration::ZERO) / 2
    }

    /// Records that this node is running at `now`. Handles a pause timer that is due soon, to avoid a separate wakeup.
    pub(super) fn on_wakeup(&mut self, now: Instant) {
        self.now = now;
        let soon = now + self.pause_period() / 2;
        if self.timers.at(Timer::Pause).is_some_and(|at| at <= soon) {
            self.on_pause_timer();
        }
    }

    /// Records how late the timers that are due at `now` are handled.
    pub(super) fn note_lateness(&mut self, now: Instant) {
        if let Some(due) = self.timers.next() {
            let lateness = now.since(due).min(self.timing.token);
            self.detector.pace.note_lateness(now, lateness);
        }
    }

    /// After a late wakeup, answers of other nodes are still in the sockets: postpones declaring nodes failed until they are read. Does so
    /// only once, so that a process that is always late decides, too.
    pub(super) fn postpone_late_decisions(&mut self) {
        let late = |at: Instant| at + self.timing.join / 2 <= self.now;
        let decisions = [Timer::Suspicion, Timer::Consensus, Timer::Reinstate];
        let is_late = decisions
            .iter()
            .any(|&timer| self.timers.at(timer).is_some_and(late));
        let again = self.postponed.take().is_some();
        if !is_late || again {
            return;
        }
        self.postponed = Some(self.now);
        for timer in decisions {
            if self.timers.at(timer).is_some_and(|at| at <= self.now) {
                self.start(timer, self.timing.join / 2);
            }
        }
    }

    pub(super) fn on_pause_timer(&mut self) {
        self.paused = self.now.since(self.running) > self.pause_limit();
        self.note_pause();
        self.start(Timer::Pause, self.pause_period());
        let was_paused = self.paused;
        self.detect(|rules| rules.on_pause_check(was_paused));
    }

    /// Returns true if this process was paused for more than half the token loss timeout and has not caught up since. Resets the
    /// flag. Does so only once until the next token, so that a process that is always late forms one, too.
    pub(super) fn was_paused(&mut self) -> bool {
        let paused = self.paused || self.now.since(self.running) > self.pause_limit();
        if paused {
            self.paused = false;
            self.note_pause();
        }
        paused && !core::mem::replace(&mut self.has_drained, true)
    }

    /// Passes observations or a question to the detector, and carries out its verdicts.
    pub(super) fn detect<R>(&mut self, observe: impl FnOnce(&mut dyn Rules) -> R) -> R {
        let mut view = View {
            now: self.now,
            me: self.me,
            nodes: &self.nodes,
            installed: self.installed.ring_id,
            members: &self.installed.members,
            is_native: self.installed.is_native,
            ring_seq: self.ring_id.seq,
            last_visit: self.visits.map(|it| it.accepted),
            failed_to_receive: self.failed_to_receive,
            is_disk_stuck: self.is_disk_stuck(self.timing.consensus),
            timing: &self.timing,
            modes: &self.detector.modes,
            pace: &mut self.detector.pace,
            ignore_failures_until: &mut self.detector.ignore_failures_until,
            lists: &mut self.lists,
            timers: &mut self.timers,
            random: &mut self.random,
            verdicts: Vec::new(),
        };
        let result = self.detector.peers.apply(&mut view, observe);
        for verdict in view.verdicts {
            match verdict {
                Verdict::Ping(node) => self.output(Output::Ping(node)),
                Verdict::Probe(to, meaning) => self.send_hold_cancel(to, meaning),
                Verdict::SendJoin => self.send_join_spaced(),
                Verdict::RepeatJoin(to) => self.repeat_last_join(to),
                Verdict::ConsensusTimeout => self.stats.consensus_timeouts += 1,
                Verdict::Event(event) => self.event(event),
            }
        }
        result
    }

    /// Sends the last JOIN again. A new one would tell from its ring sequence that this node has given up the commit token.
    fn repeat_last_join(&mut self, to: NodeId) {
        if !self.is_disk_stuck(self.timing.consensus) && !self.join_sent.is_empty() {
            self.stats.memb_join_tx += 1;
            self.unicast(to, self.join_sent.clone());
        }
    }

    /// Sends a frame to all other nodes that makes other rings merge with this one. A lone node that has received nothing for
    /// `token` sends a hold cancel instead, which disturbs no ring. Another such node that hears it announces itself again.
    pub(super) fn publish(&mut self, mut bytes: Bytes) {
        if !self.detect(|rules| rules.may_announce()) {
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

    pub(super) fn scale(&self) -> Scale {
        self.detector.scale(self.lists.proc().len(), self.now)
    }

    /// Starts the timeout for a token, which may `rest` on its way.
    pub(super) fn await_token(&mut self, rest: Duration) {
        let timeout = self.detect(|rules| rules.token_timeout()) + rest;
        self.start(Timer::TokenLoss, timeout.min(self.timing.token));
    }

    /// Records what a node says about the mode.
    pub(super) fn note_stance(&mut self, node: NodeId, stance: Stance) {
        if self.detector.modes.stances.set(node, stance) {
            self.review_mode();
        }
    }

    /// Determines the mode from the members and the candidates for the next ring.
    pub(super) fn review_mode(&mut self) {
        let mut nodes = Vec::from([self.me]);
        nodes.extend(self.installed.members.iter().chain(self.lists.proc()));
        let before = self.detector.modes.review(self.me, &nodes);
        let mode = self.detector.modes.mode;
        self.timing = self.detector.modes.configured.in_mode(mode);
        if mode.is_patient() && !before.is_patient() {
            // Deadlines that were set early move to corosync's.
            self.detect(|rules| rules.on_patience());
            for timer in [Timer::Suspicion, Timer::Call, Timer::Ping] {
                self.timers.cancel(timer);
            }
            if self.timers.is_set(Timer::TokenLoss) {
                self.start(Timer::TokenLoss, self.timing.token);
            }
        }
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

    pub(super) fn check(&self) {
        let Installed {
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
pub(super) fn stored(mcast: &Mcast, datagram: &Bytes) -> Stored {
    debug_assert!(
        datagram.len() > HEADER_LEN,
        "an MCAST is longer than its header"
    );
    Stored {
        datagram: datagram.clone(),
        from: mcast.header.node,
        encapsulated: mcast.header.encapsulated == crate::wire::ENCAPSULATED,
    }
}
