//! State shared by all phases.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use super::arrivals::Arrivals;
use super::disputes::Disputes;
use super::event::Event;
use super::lists::{self, Lists};
use super::mode::{Cause, DEAF, HEARS_FEW, Mode, Stance, Stances};
use super::outsiders::Outsiders;
use super::outsiders::clique::Clique;
use super::pace::Pace;
use super::pings::Pings;
use super::seq::Seq;
use super::sequence::reservation::Reservation;
use super::sequence::{Claims, LEAP_MAX, RING_SEQ_MAX, usable};
use super::suspicion::{Reason, Suspicions};
use super::timers::{Timer, Timers};
use super::timing::Timing;
use super::window::{Insert, Stored, Window};
use super::{Output, RingConfig, Source, Stats, Target, Visits};
use crate::wire::{
    Arena, Commit, HEADER_LEN, Header, HoldCancel, Join, MCAST_HEADER_LEN, Mcast, Motion, Token,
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
    /// The timers as configured, and as they apply in the present mode.
    pub(super) configured: Timing,
    pub(super) timing: Timing,
    pub(super) mode: Mode,
    pub(super) stances: Stances,
    /// What runs on this node that needs patience.
    pub(super) need: Option<Cause>,
    /// Attempts to form a ring that have failed since the last one was installed.
    pub(super) failed_attempts: u32,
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
    /// Time until which failed lists from other nodes are ignored, since they may be outdated.
    pub(super) ignore_failures_until: Instant,
    /// Number of times failed nodes were reinstated since the last ring or consensus timeout.
    pub(super) reinstatements: u32,
    /// The time of the first of them.
    pub(super) reinstating_since: Instant,
    /// Nodes of the last reinstatement, and nodes that have since sent a JOIN without any of them in its failed list.
    pub(super) reinstated: BTreeSet<NodeId>,
    pub(super) agreeing: BTreeSet<NodeId>,
    /// True if this node declared itself failed and will form a ring of its own next.
    pub(super) failed_to_receive: bool,
    pub(super) timers: Timers,
    pub(super) suspicions: Suspicions,
    pub(super) outsiders: Outsiders,
    pub(super) clique: Clique,
    pub(super) arrivals: Arrivals,
    pub(super) disputes: Disputes,
    pub(super) pace: Pace,
    pub(super) pings: Pings,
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
    /// Whether a JOIN has said that this node is deaf, and none to all has taken that back.
    pub(super) said_deaf: bool,
    /// When a frame of another node last arrived.
    pub(super) last_received: Instant,
    /// Bytes of the messages that were sent and received since the last visit of a token.
    pub(super) carried: usize,
    /// Number of messages multicast since startup.
    sent: i32,
    /// Last expiry of the pause timer, and whether it was too late.
    running: Instant,
    paused: bool,
    /// True if JOINs were discarded after a pause since a token last came from another node.
    has_drained: bool,
    /// When this node's last pause or outage ended.
    pub(super) returned: Option<Instant>,
    /// When late decisions about other nodes were postponed, until the next decisions.
    postponed: Option<Instant>,
    random: u64,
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
            configured: config.timing.clone(),
            timing: config.timing,
            mode: Mode::Fast,
            stances: Stances::default(),
            need: None,
            failed_attempts: 0,
            reservation: None,
            now,
            ring_id,
            ring_seq_high: ring_id.seq,
            claims: Claims::default(),
            installed,
            lists: Lists::default(),
            ignore_failures_until: now,
            reinstatements: 0,
            reinstating_since: now,
            reinstated: BTreeSet::new(),
            agreeing: BTreeSet::new(),
            failed_to_receive: false,
            timers: Timers::default(),
            suspicions: Suspicions::default(),
            outsiders: Outsiders::default(),
            clique: Clique::default(),
            arrivals: Arrivals::default(),
            disputes: Disputes::default(),
            pace: Pace::default(),
            pings: Pings::default(),
            stats: Stats::default(),
            outputs: VecDeque::new(),
            arena: Arena::default(),
            loopback: VecDeque::new(),
            installation_pending: false,
            visits: None,
            spreading: None,
            last_join: now,
            join_sent: Bytes::new(),
            said_deaf: false,
            last_received: now,
            carried: 0,
            sent: 0,
            running: now,
            paused: false,
            has_drained: false,
            returned: None,
            postponed: None,
            random: seed,
        };
        if config.reserves {
            cx.reserve_anew();
        }
        cx.review_mode();
        if cx.mode == Mode::Fast {
            // Any other mode was reported as a change.
            cx.report_mode();
        }
        cx.timers.set(Timer::Pause, now + cx.pause_period());
        cx
    }

    /// Records an accepted token of the ring that is installed or being formed.
    pub(super) fn note_visit(&mut self) {
        self.suspicions.forget();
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
            self.pace.lose(visits.accepted, self.installed.ring_id);
        }
    }

    /// Records a newly formed ring: nodes that return may have been declared failed too early.
    pub(super) fn note_return(&mut self, token: &Commit) {
        let Installed {
            ring_id, members, ..
        } = &self.installed;
        let own = (*ring_id, members.len());
        let rings = token.members.iter().map(|(_, entry)| entry.ring_id);
        self.pace.form(self.now, self.timing.token, own, rings);
    }

    /// Records how long this process was paused. It should run at least once every `pause_period`.
    fn note_pause(&mut self) {
        let late = self.now.since(self.running);
        let late = late.saturating_sub(self.pause_period());
        if late <= self.timing.token {
            self.pace.note(self.now, late);
            self.pace.note_lateness(self.now, late);
        }
        self.running = self.now;
    }

    /// Returns true if less than half of `detect_silence` is left until the token is declared lost.
    pub(super) fn is_token_overdue(&self) -> bool {
        let lost = self.timers.at(Timer::TokenLoss);
        let left = lost.map(|at| at.since(self.now));
        left.is_some_and(|left| left < self.timing.detection.silence / 2)
    }

    /// Records a JOIN.
    pub(super) fn note_join(&mut self, join: &Join) {
        let node = join.system_from;
        if node != self.me {
            let stance = join.header.encapsulated & !(DEAF | HEARS_FEW);
            self.note_stance(node, Stance::decode(stance));
        }
        let is_deaf = self.is_from_deaf(join);
        self.arrivals.set_deaf(node, is_deaf, self.now);
        if !is_deaf {
            self.suspicions.hear(node, self.now, &self.timing);
        }
        if self.is_member(node) && !self.predates_ring(join) {
            if is_deaf {
                self.suspicions.add(node, self.now, Reason::Silent);
            }
            self.disputes
                .on_join(join, self.me, &self.installed.members, self.now);
        }
        if join.is_leave() {
            self.outsiders.leave(node);
        } else {
            self.outsiders.on_join(node, self.now);
        }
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

    /// Declares a candidate failed. Returns true if it was not failed before.
    pub(super) fn fail(&mut self, node: NodeId) -> bool {
        let news = self.lists.add_failed(node);
        if news {
            self.outsiders.on_failed(node);
            self.disputes.blame(node, self.now);
        }
        news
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
            let seq = 1 + self.next_random() % LEAP_MAX;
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
        self.configured = timing.clone();
        let before = (self.mode, self.timing.pause_survived());
        self.review_mode();
        if before.0 == self.mode && before.1 != self.timing.pause_survived() {
            self.report_mode();
        }
        self.outsiders.forget();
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

    pub(super) fn send_hold_cancel(&mut self, to: Target, motion: Option<Motion>) {
        self.stats.token_hold_cancel_tx += 1;
        let frame = HoldCancel {
            header: Header::new(self.me),
            ring_id: self.ring_id,
            motion,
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
            (self.last_join, self.said_deaf) = (self.now, false);
        }
        let mut join = Join {
            header: Header {
                // corosync sends 0 here, and ignores what it receives.
                encapsulated: self.stance().encode(),
                ..Header::new(header_node)
            },
            system_from: self.me,
            ring_seq: self.ring_id.seq,
            proc_list: proc.to_vec(),
            failed_list: failed.to_vec(),
        };
        if !failed.is_empty() && !join.is_leave() && self.hears_few() {
            join.header.encapsulated |= HEARS_FEW;
        }
        self.join_sent = join.encode();
        if self.is_deaf() && !join.is_leave() {
            join.header.encapsulated |= DEAF;
            self.said_deaf = true;
            self.send(to, join.encode());
        } else {
            self.send(to, self.join_sent.clone());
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
            self.pace.note_lateness(now, lateness);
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
        if self.paused {
            self.returned = Some(self.now);
        }
        self.note_pause();
        self.start(Timer::Pause, self.pause_period());
        self.report_heard();
    }

    /// Says whom this node hears, if it is stranded and could join a ring. That needs no timer of its own.
    fn report_heard(&mut self) {
        if let Some(heard) = self
            .clique
            .poll(self.me, self.nodes.len(), self.now, &self.timing)
            && self.now < self.last_received + self.timing.token
            && !self.is_disk_stuck(self.timing.consensus)
        {
            self.send_hold_cancel(Target::All, Some(Motion::Hears(heard)));
        }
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

    /// Returns the next random number, by xorshift64* from the initial seed.
    pub(super) fn next_random(&mut self) -> u64 {
        let mut x = self.random | 1;
        x ^= x >> 12;
        x ^= x << 25;
        x ^= x >> 27;
        self.random = x;
        x.wrapping_mul(0x2545_F491_4F6C_DD1D)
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
