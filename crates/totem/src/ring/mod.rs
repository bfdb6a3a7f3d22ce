//! The single-ring protocol: membership and total order of messages.
//!
//! ```text
//!            foreign message, JOIN, token loss
//!        ┌──────────────────────────────────────────┐
//!        ▼                                          │
//!     Gather ──consensus──▶ Commit ──▶ Recovery ──▶ Operational
//!        ▲                    │           │
//!        └────token loss, JOIN┴───────────┘
//! ```
//!
//! Each phase has its own file and state. [`Ring`] processes inputs and queues [`Output`]s; its own multicasts are looped back
//! internally. Source: Amir et al., "The Totem single-ring ordering and membership protocol", with corosync's additions (token
//! hold, LEAVE, the failed-to-receive rule).

mod circulation;
mod commit;
mod config;
mod context;
mod evidence;
mod flow;
mod gather;
mod merge;
mod operational;
mod random;
mod recovery;
#[doc(hidden)]
pub mod seq;
mod sequence;
mod spacing;
mod stats;
mod storage;
mod timers;
mod window;

#[doc(hidden)]
pub mod keys {
    //! The corosync.conf keys for the ring's timing: names, defaults and fields.
    pub use crate::timing::keys::{Field, KeyDefault, TIMING_KEYS, TimingKey};
}

pub mod timing {
    //! The ring's timers and constants, with corosync's defaults and formulas.
    pub use crate::timing::{Detection, Timing, TimingError, TimingKeys, TimingRule};
}

use bytes::Bytes;

use crate::detector::Observation;
pub use crate::detector::{LinkHint, Target};
pub use crate::event::{Configuration, Event, GatherReason, PhaseName};
pub(crate) use crate::timing::mode::Stance;
pub use crate::timing::mode::{Cause, FailureDetection, Mode};
use crate::wire::{Frame, HoldCancel, Join, Mcast, Writer};
use crate::{Instant, NodeId, RingId};
use commit::Commit;
pub use config::RingConfig;
use context::Context;
pub use evidence::{Conditions, Visits};
use gather::Gather;
use operational::Operational;
use recovery::Recovery;
pub use sequence::RING_SEQ_MAX;
pub(crate) use sequence::usable;
pub use stats::{Average, Stats};
use timers::Timer;
use timing::Timing;

/// Maximum number of loopback datagrams processed per input; the rest wait for a timeout that is due immediately.
const LOOPBACK_BATCH: usize = 256;

/// An action requested by the ring, to be carried out in order.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Persist this ring sequence before carrying out any later output.
    Store(u64),
    /// Persist this ring sequence while later outputs are carried out, then call [`Ring::handle_reserved`].
    Reserve(u64),
    /// Send a datagram.
    Transmit {
        /// The destination.
        to: Target,
        /// The datagram.
        bytes: Bytes,
    },
    /// The next message in the total order: one totempg packet.
    Deliver {
        /// The sender.
        from: NodeId,
        /// The packet.
        packet: Bytes,
    },
    /// Members that moved from the old ring together. Messages until the regular configuration come only from them.
    Transitional(Configuration),
    /// A new ring is installed.
    Regular(Configuration),
    /// This process was paused: discard all datagrams pending in its sockets.
    Drain,
    /// Report an event.
    Event(Event),
    /// Ping this node's host once, and report an answer as [`LinkHint::HostUp`].
    Ping(NodeId),
}

/// Source of packets to send when the token arrives.
pub trait Source {
    /// Returns the approximate number of queued packets.
    fn backlog(&self) -> u32;
    /// Returns the maximum size of the next packet, or `None` if there is none.
    fn room_for_next(&self) -> Option<usize>;
    /// Writes the next packet, if there is one, with at most `max` bytes of messages if those can be split.
    fn write_next(&mut self, w: &mut Writer, max: usize);
}

/// The ring protocol of one node.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Ring {
    cx: Context,
    phase: Phase,
}

#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
enum Phase {
    Gather(Gather),
    Commit(Commit),
    Recovery(Recovery),
    Operational(Operational),
}

impl Ring {
    /// Starts the protocol. The outputs include the first JOIN.
    ///
    /// `stored_seq` is the last persisted ring sequence, 0 for none; values above [`RING_SEQ_MAX`] count as none. `seed` is the
    /// only source of randomness, mostly for the `send_join` delay.
    #[must_use]
    pub fn new(config: RingConfig, stored_seq: u64, seed: u64, now: Instant) -> Self {
        let mut cx = Context::new(config, stored_seq, seed, now);
        let gather = Gather::enter(&mut cx, GatherReason::InterfaceUp);
        Self {
            cx,
            phase: Phase::Gather(gather),
        }
    }

    /// Processes a datagram from another node. Malformed and foreign ones are counted and dropped.
    pub fn handle_datagram(&mut self, now: Instant, datagram: &Bytes, source: &mut dyn Source) {
        self.cx.on_wakeup(now);
        match Frame::decode(datagram) {
            Ok(frame) if self.has_own_id(&frame) => {
                self.cx
                    .drop_implausible("sender: another node uses this node's id");
            }
            Ok(frame) => {
                self.cx.detector.kind.rules().on_frame(now);
                self.on_frame(frame, datagram, source);
            }
            Err(error) => {
                self.cx.stats.malformed += 1;
                self.cx.event(Event::Malformed(error));
            }
        }
        self.process_loopback(source);
    }

    /// Handles all timers due at `now`. Early or repeated calls do nothing.
    pub fn handle_timeout(&mut self, now: Instant, source: &mut dyn Source) {
        self.cx.on_wakeup(now);
        while let Some(timer) = self.cx.timers.expire(now) {
            self.on_timer(timer, source);
        }
        self.process_loopback(source);
    }

    /// Handles the completion of an [`Output::Reserve`].
    pub fn handle_reserved(&mut self, now: Instant, seq: u64, source: &mut dyn Source) {
        self.cx.on_wakeup(now);
        let caller = self.cx.on_reserved(seq);
        if let Phase::Gather(_) = &self.phase {
            let next = Gather::commit_if_agreed(&mut self.cx);
            self.enter(next);
        } else if let Some(caller) = caller.filter(|&node| !self.cx.lists.is_proc(node)) {
            self.on_foreign(
                (caller, 0),
                GatherReason::Merge,
                GatherReason::MergeDuringGather,
            );
        }
        self.process_loopback(source);
    }

    /// Applies a new nodelist and new timing. Running timers keep their deadlines.
    ///
    /// Removed nodes are no longer heard, so the token stops at them, and a ring that contains them is left soon.
    pub fn reconfigure(&mut self, now: Instant, nodes: &[NodeId], timing: &Timing) {
        self.cx.on_wakeup(now);
        self.cx.reconfigure(nodes, timing);
        let cx = &mut self.cx;
        let has_lost_member = cx.lists.candidates().any(|node| !cx.is_listed(node));
        if let (true, Some(due), Some(wait)) = (
            has_lost_member,
            cx.timers.at(Timer::TokenLoss),
            cx.timing.suspect_timeout(),
        ) {
            cx.timers.set(Timer::TokenLoss, due.min(now + wait));
        }
    }

    /// Processes a hint about the path to other nodes. In a fast ring it may start a gather phase and shortens the wait for
    /// suspected nodes, but excludes none.
    pub fn handle_link_hint(&mut self, now: Instant, hint: LinkHint, source: &mut dyn Source) {
        self.cx.on_wakeup(now);
        self.observe(Observation::Hint(hint));
        self.process_loopback(source);
    }

    /// Returns how silence is judged now.
    #[must_use]
    pub fn mode(&self) -> Mode {
        self.cx.detector.modes.mode
    }

    /// Returns what this node says about the mode.
    pub(crate) fn stance(&self) -> Stance {
        self.cx.detector.modes.stance()
    }

    /// Sets what runs on this node that needs patience.
    pub(crate) fn set_need(&mut self, now: Instant, need: Option<Cause>) {
        self.cx.on_wakeup(now);
        self.cx.detector.modes.need = need;
        self.cx.review_mode();
    }

    /// Records what a member says about the mode.
    pub(crate) fn note_stance(&mut self, node: NodeId, stance: Stance) {
        let is_other = node != self.cx.me && self.cx.is_known(node);
        if is_other && self.cx.detector.modes.stances.set(node, stance) {
            self.cx.review_mode();
        }
    }

    /// Signals that `source` has something to send, and requests the floor, or the token if it is idle.
    pub fn wake(&mut self, now: Instant, source: &mut dyn Source) {
        self.cx.on_wakeup(now);
        let pending = self.cx.loopback.len();
        match &mut self.phase {
            Phase::Operational(phase) => phase.wake(&mut self.cx),
            Phase::Recovery(phase) => phase.circulation.wake(&mut self.cx),
            Phase::Gather(_) | Phase::Commit(_) => {}
        }
        if self.cx.loopback.len() > pending {
            self.process_loopback(source);
        }
    }

    /// Announces that this node leaves, so that the other members form their next ring immediately. No input may follow.
    pub fn leave(&mut self) {
        let Context { lists, me, .. } = &self.cx;
        let me = *me;
        let (proc, failed) = lists.without(me);
        self.cx.joins.ring_seq = self.cx.ring_id.seq;
        self.cx.send_join(Target::All, NodeId(0), &proc, &failed);
    }

    /// Returns the next output, oldest first.
    pub fn poll_output(&mut self) -> Option<Output> {
        let output = self.cx.outputs.pop_front();
        if let Some(Output::Regular(_)) = output {
            self.cx.installation_pending = false;
        }
        output
    }

    /// Returns when to call [`Ring::handle_timeout`] at the latest.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        if self.cx.loopback.is_empty() {
            self.cx.timers.next()
        } else {
            Some(self.cx.now)
        }
    }

    /// Returns the id of the current ring, or of the one being formed.
    #[must_use]
    pub fn ring_id(&self) -> RingId {
        self.cx.ring_id
    }

    /// Returns the members of the installed ring, ascending; empty before the first ring.
    #[must_use]
    pub fn members(&self) -> &[NodeId] {
        &self.cx.installed.members
    }

    /// Returns the members of a ring that is installed or in recovery; `None` for any other ring.
    #[doc(hidden)]
    #[must_use]
    pub fn members_of(&self, ring: RingId) -> Option<&[NodeId]> {
        match &self.phase {
            Phase::Recovery(phase) if ring == self.cx.ring_id => Some(&phase.members),
            _ => (ring == self.cx.installed.ring_id).then(|| self.members()),
        }
    }

    /// Returns the token's last visits, or `None` before the first.
    #[must_use]
    pub fn visits(&self) -> Option<Visits> {
        self.cx.evidence.visits
    }

    /// Returns what decides how long this ring may be without its token.
    #[must_use]
    pub fn conditions(&self) -> Conditions {
        let cx = &self.cx;
        let mut members = cx.installed.members.iter();
        Conditions {
            is_patient: cx.detector.modes.mode.is_patient(),
            has_corosync: members.any(|&node| cx.detector.modes.stances.is_corosync(node)),
            delay: cx.detector.pace.delay(cx.now),
        }
    }

    pub(crate) fn limit_queueing(&mut self, max: Option<core::time::Duration>) {
        self.cx.queueing_max = max;
    }

    /// Returns true if this node has declared a node failed since it installed its ring.
    #[must_use]
    pub fn has_given_up(&self, node: NodeId) -> bool {
        self.cx.lists.is_failed(node)
    }

    /// Returns when a node outside this ring was last heard: it is alive, but isn't a member.
    #[must_use]
    pub fn last_heard(&self, node: NodeId) -> Option<Instant> {
        self.cx.detector.last_heard(node)
    }

    /// Returns the current phase of the protocol.
    #[must_use]
    pub fn phase(&self) -> PhaseName {
        match self.phase {
            Phase::Gather(_) => PhaseName::Gather,
            Phase::Commit(_) => PhaseName::Commit,
            Phase::Recovery(_) => PhaseName::Recovery,
            Phase::Operational(_) => PhaseName::Operational,
        }
    }

    /// Returns true if only an idle token circulates, at its usual pace: nothing else will happen before the next input.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        let Phase::Operational(ring) = &self.phase else {
            return false;
        };
        ring.circulation.is_settled(&self.cx)
    }

    /// Returns true if a past stall or pause still lengthens a deadline. The node forgets it within ten minutes.
    #[must_use]
    pub fn remembers_stall(&self) -> bool {
        self.cx
            .detector
            .remembers_stall(self.cx.now, &self.cx.timing)
    }

    /// Returns the timers and constants that apply in the present mode.
    #[must_use]
    pub fn timing(&self) -> &Timing {
        &self.cx.timing
    }

    /// Returns true if all members of the installed ring have agreed to what only ringwright's nodes can do.
    pub(crate) fn is_native(&self) -> bool {
        self.cx.installed.is_native
    }

    pub(crate) fn reserves(&self) -> bool {
        self.cx.reservation.is_some()
    }

    /// Returns the counters since startup.
    #[must_use]
    pub fn stats(&self) -> &Stats {
        &self.cx.stats
    }

    /// Checks the invariants that hold between inputs.
    ///
    /// # Panics
    /// If an invariant is violated, which is a bug in this crate.
    pub fn check(&self) {
        self.cx.check();
        if let Phase::Operational(_) = self.phase {
            assert_eq!(
                self.cx.ring_id, self.cx.installed.ring_id,
                "operational on a ring not installed"
            );
            assert!(
                self.cx.is_member(self.cx.me),
                "not a member of its own ring"
            );
        }
    }

    /// Processes loopback datagrams. Stops when a ring is installed: the owner of `source` must know before the token requests
    /// more packets.
    fn process_loopback(&mut self, source: &mut dyn Source) {
        for _ in 0..LOOPBACK_BATCH {
            if self.cx.installation_pending {
                return;
            }
            let Some(datagram) = self.cx.loopback.pop_front() else {
                return;
            };
            let frame = Frame::decode(&datagram).expect("our own frames are valid");
            self.on_frame(frame, &datagram, source);
        }
    }

    /// Returns true if a frame from the network has our id. Our own multicasts only return by loopback, so another node uses it.
    fn has_own_id(&self, frame: &Frame) -> bool {
        match frame {
            Frame::Join(join) => join.system_from == self.cx.me,
            Frame::MergeDetect(merge) => merge.system_from == self.cx.me,
            // Other nodes resend our messages, and a token does not show where it came from.
            _ => false,
        }
    }

    fn on_frame(&mut self, frame: Frame, datagram: &Bytes, source: &mut dyn Source) {
        let stats = &mut self.cx.stats;
        match frame {
            Frame::Token(token) => {
                stats.orf_token_rx += 1;
                let next = match &mut self.phase {
                    Phase::Operational(phase) => phase.on_token(&mut self.cx, token, source),
                    Phase::Recovery(phase) => phase.on_token(&mut self.cx, token),
                    Phase::Gather(_) | Phase::Commit(_) => None,
                };
                self.enter(next);
            }
            Frame::Mcast(mcast) => {
                stats.mcast_rx += 1;
                if mcast.ring_id == self.cx.ring_id {
                    self.observe(Observation::Message);
                }
                self.on_mcast(&mcast, datagram);
            }
            Frame::MergeDetect(merge) => {
                stats.memb_merge_detect_rx += 1;
                self.on_merge_detect(&merge);
            }
            Frame::Join(join) => {
                stats.memb_join_rx += 1;
                self.on_join(&join);
            }
            Frame::Commit(commit) => {
                stats.memb_commit_token_rx += 1;
                let next = match &mut self.phase {
                    Phase::Gather(_) => Gather::on_commit(&mut self.cx, commit),
                    Phase::Commit(phase) => phase.on_commit(&mut self.cx, commit),
                    Phase::Recovery(phase) => {
                        phase.on_commit(&mut self.cx, &commit);
                        None
                    }
                    Phase::Operational(_) => None,
                };
                self.enter(next);
            }
            Frame::HoldCancel(cancel) => {
                stats.token_hold_cancel_rx += 1;
                self.on_hold_cancel(&cancel);
            }
        }
    }

    fn enter(&mut self, next: Option<Phase>) {
        if let Some(phase) = next {
            self.phase = phase;
        }
    }

    fn observe(&mut self, observation: Observation<'_>) {
        if let Some(reason) = self.cx.observe(observation) {
            self.gather(reason);
        }
    }

    fn gather(&mut self, reason: GatherReason) {
        self.phase = Phase::Gather(Gather::enter(&mut self.cx, reason));
    }

    fn on_mcast(&mut self, mcast: &Mcast, datagram: &Bytes) {
        let from = mcast.system_from;
        if !self.cx.is_known(mcast.header.node) || !self.cx.is_known(from) {
            return self.cx.drop_unlisted(from);
        }
        self.cx.carried = self.cx.carried.saturating_add(datagram.len());
        match &mut self.phase {
            Phase::Operational(phase) if mcast.ring_id == self.cx.ring_id => {
                phase.on_message(from);
                self.cx.store_installed(mcast, datagram);
                operational::deliver(&mut self.cx);
            }
            Phase::Gather(_) if mcast.ring_id == self.cx.installed.ring_id => {
                self.cx.store_installed(mcast, datagram);
            }
            Phase::Recovery(phase) if mcast.ring_id == self.cx.ring_id => {
                phase.store(&mut self.cx, mcast, datagram);
            }
            Phase::Gather(_) if mcast.ring_id == self.cx.ring_id => {}
            _ if !self.cx.is_listed(from) => self.cx.drop_unlisted(from),
            _ => self.on_foreign(
                (from, mcast.ring_id.seq),
                GatherReason::Foreign,
                GatherReason::ForeignDuringGather,
            ),
        }
    }

    fn on_hold_cancel(&mut self, cancel: &HoldCancel) {
        self.observe(Observation::HoldCancel(cancel));
        if cancel.ring_id != self.cx.ring_id {
            return;
        }
        match &mut self.phase {
            Phase::Operational(phase) => phase.on_hold_cancel(&mut self.cx, cancel),
            Phase::Recovery(phase) => phase.circulation.on_hold_cancel(&mut self.cx),
            Phase::Gather(_) | Phase::Commit(_) => {}
        }
    }

    fn on_join(&mut self, join: &Join) {
        let from = join.system_from;
        // While nodelists are being changed, they may differ in some nodes.
        let unknown = join
            .proc_list
            .iter()
            .filter(|node| !self.cx.is_known(**node));
        if !self.cx.is_listed(from) || unknown.count() > join.proc_list.len() / 2 {
            return self.cx.drop_unlisted(from);
        }
        if !self.cx.is_plausible(join) {
            return self.cx.drop_implausible("ring sequence of a join");
        }
        self.cx.ring_seq_high = self.cx.ring_seq_high.max(join.ring_seq);
        let is_heeded = self
            .cx
            .ask(|rules, view| rules.heeds(view, from, Some(join)));
        if !is_heeded || !join.is_leave() && self.waits_for_disk(from, join.ring_seq) {
            return;
        }
        self.cx.reserve(self.cx.ring_seq_high + 4);
        self.note_stance(from, Stance::decode(join.header.encapsulated));
        self.observe(Observation::Join(join));
        self.cx.answer_if_missed(join);
        let next = match &mut self.phase {
            Phase::Gather(_) => Gather::on_join(&mut self.cx, join),
            Phase::Operational(phase) => phase.on_join(&mut self.cx, join),
            Phase::Commit(phase) => phase.on_join(&mut self.cx, join),
            Phase::Recovery(phase) => phase.on_join(&mut self.cx, join),
        };
        self.enter(next);
    }

    fn on_timer(&mut self, timer: Timer, source: &mut dyn Source) {
        match timer {
            Timer::DelayedJoin => self.cx.send_current_join(Target::All),
            Timer::Join => {
                let has_consensus = self.cx.ask(|rules, view| rules.has_consensus(view));
                self.cx.repeat_join(has_consensus);
            }
            Timer::Detector => self.observe(Observation::Timeout),
            Timer::TokenLoss | Timer::Heartbeat => self.on_token_loss(),
            Timer::TokenRetransmit => match &mut self.phase {
                Phase::Commit(phase) => phase.retransmit(&mut self.cx),
                Phase::Operational(phase) => phase.circulation.retransmit(&mut self.cx),
                Phase::Recovery(phase) => phase.circulation.retransmit(&mut self.cx),
                Phase::Gather(_) => {}
            },
            Timer::Hold => match &mut self.phase {
                Phase::Operational(phase) => phase.circulation.release(&mut self.cx),
                Phase::Recovery(phase) => phase.circulation.release(&mut self.cx),
                Phase::Gather(_) | Phase::Commit(_) => {}
            },
            Timer::Merge | Timer::Floor | Timer::Linger => {
                if let Phase::Operational(phase) = &mut self.phase {
                    let next = phase.on_timer(&mut self.cx, timer, source);
                    self.enter(next);
                }
            }
        }
    }

    fn on_token_loss(&mut self) {
        let stats = &mut self.cx.stats;
        let (counter, reason) = match self.phase {
            Phase::Operational(_) => (&mut stats.operational_token_lost, GatherReason::TokenLost),
            Phase::Commit(_) => (
                &mut stats.commit_token_lost,
                GatherReason::TokenLostInCommit,
            ),
            Phase::Recovery(_) => (
                &mut stats.recovery_token_lost,
                GatherReason::TokenLostInRecovery,
            ),
            Phase::Gather(_) => return,
        };
        *counter += 1;
        self.gather(reason);
    }
}
