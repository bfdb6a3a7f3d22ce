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
//! Each phase has its own file and state. [`Ring`] processes inputs and queues [`Output`]s; its own
//! multicasts are looped back internally. Source: Amir et al., "The Totem single-ring ordering and
//! membership protocol", with corosync's additions (token hold, LEAVE, the failed-to-receive rule).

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
pub(crate) use crate::timing::mode::AdvertisedMode;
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
pub(crate) use sequence::{random_sequence, sequence_after_restart};
pub use stats::{Average, Stats};
use timers::Timer;
use timing::Timing;

/// Maximum number of loopback datagrams processed per input; the rest wait for a timeout that is
/// due immediately.
const LOOPBACK_BATCH: usize = 256;

/// An action requested by the ring, to be carried out in order.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Persist this ring sequence number before carrying out any later output.
    Store(u64),
    /// Persist this ring sequence number in the background, and then call
    /// [`Ring::handle_preallocated`].
    Preallocate(u64),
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
    /// Members that moved from the old ring together. Messages until the regular configuration come
    /// only from them.
    Transitional(Configuration),
    /// A new ring is installed.
    Regular(Configuration),
    /// This process was paused: discard all datagrams pending in its sockets.
    Drain,
    /// Report an event.
    Event(Event),
    /// Ping the given node's host once, and report an answer as [`LinkHint::HostUp`].
    Ping(NodeId),
}

/// Source of packets to send when the token arrives.
pub trait Source {
    /// Returns the approximate number of queued packets.
    fn backlog(&self) -> u32;
    /// Returns the maximum size of the next packet, or `None` if there is none.
    fn next_packet_max(&self) -> Option<usize>;
    /// Writes the next packet, if there is one. The packet carries at most `max` bytes of messages,
    /// unless a message can't be split.
    fn write_next(&mut self, w: &mut Writer, max: usize);
}

/// The ring protocol of one node.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Ring {
    /// The state that all phases share.
    cx: Context,
    phase: Phase,
}

/// The four phases of Totem's membership protocol. A handler that returns a phase makes the ring
/// enter it.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
enum Phase {
    /// The nodes exchange JOINs until they agree on the members.
    Gather(Gather),
    /// The commit token collects the members' states.
    Commit(Commit),
    /// The members exchange the messages of their old rings.
    Recovery(Recovery),
    /// The ring orders new messages.
    Operational(Operational),
}

impl Ring {
    /// Starts the protocol. The outputs include the first JOIN.
    ///
    /// `stored_seq` is the last persisted ring sequence, 0 for none; values above [`RING_SEQ_MAX`]
    /// count as none. `seed` is the only source of randomness, mostly for the `send_join` delay.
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

    /// Handles the completion of the write that an [`Output::Preallocate`] asked for.
    pub fn handle_preallocated(&mut self, now: Instant, seq: u64, source: &mut dyn Source) {
        self.cx.on_wakeup(now);
        let caller = self.cx.on_preallocated(seq);
        // The commit token, or the merge with a node from another ring, may have been waiting for
        // this write.
        if let Phase::Gather(_) = &self.phase {
            let next = Gather::commit_if_agreed(&mut self.cx);
            self.enter(next);
        } else if let Some(caller) = caller.filter(|&node| !self.cx.lists.is_in_join_list(node)) {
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
    /// Removed nodes are no longer heard, so the token stops at them, and a ring that contains them
    /// is left soon.
    pub fn reconfigure(&mut self, now: Instant, nodes: &[NodeId], timing: &Timing) {
        self.cx.on_wakeup(now);
        self.cx.reconfigure(nodes, timing);
        let cx = &mut self.cx;
        let has_lost_member = cx.lists.candidates().any(|node| !cx.is_listed(node));
        // Nobody listens to a removed member any more, so the token is certain to stop there. A
        // fast ring doesn't wait out the whole token timeout for that.
        if let (true, Some(due), Some(wait)) = (
            has_lost_member,
            cx.timers.at(Timer::TokenLoss),
            cx.timing.suspect_timeout(),
        ) {
            cx.timers.set(Timer::TokenLoss, due.min(now + wait));
        }
    }

    /// Processes a hint about the path to a peer. In a fast ring, a hint may start a gather phase
    /// and shorten the wait for a suspected node. A node that answers is never excluded because of
    /// a hint.
    pub fn handle_link_hint(&mut self, now: Instant, hint: LinkHint, source: &mut dyn Source) {
        self.cx.on_wakeup(now);
        self.observe(Observation::Hint(hint));
        self.process_loopback(source);
    }

    /// Returns the present mode of failure detection, fast or patient.
    #[must_use]
    pub fn mode(&self) -> Mode {
        self.cx.detector.modes.mode
    }

    /// Returns the detection mode that this node advertises.
    pub(crate) fn own_advertisement(&self) -> AdvertisedMode {
        self.cx.detector.modes.own_advertisement()
    }

    /// Sets the reason for which this node needs corosync's timeouts, if any.
    pub(crate) fn set_need(&mut self, now: Instant, need: Option<Cause>) {
        self.cx.on_wakeup(now);
        self.cx.detector.modes.need = need;
        self.cx.review_mode();
    }

    /// Records the detection mode that another node has advertised.
    pub(crate) fn note_advertisement(&mut self, node: NodeId, advertised: AdvertisedMode) {
        let is_other = node != self.cx.me && self.cx.is_known(node);
        if is_other && self.cx.detector.modes.advertised.set(node, advertised) {
            self.cx.review_mode();
        }
    }

    /// Signals that `source` has something to send. This requests the sender lease, or the token if
    /// the representative is holding it.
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

    /// Announces that this node leaves, so that the other members form their next ring immediately.
    /// No input may follow.
    pub fn leave(&mut self) {
        let Context { lists, me, .. } = &self.cx;
        let me = *me;
        let (proc, failed) = lists.leave_lists(me);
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

    /// Returns the facts that decide how long this ring may be without its token. The resource
    /// manager computes its leases from them.
    #[must_use]
    pub fn conditions(&self) -> Conditions {
        let cx = &self.cx;
        let mut members = cx.installed.members.iter();
        Conditions {
            is_patient: cx.detector.modes.mode.is_patient(),
            has_corosync: members.any(|&node| cx.detector.modes.advertised.is_corosync(node)),
            delay: cx.detector.latency.delay(cx.now),
        }
    }

    pub(crate) fn limit_queueing(&mut self, max: Option<core::time::Duration>) {
        self.cx.queueing_max = max;
    }

    /// Returns true if this node has declared a node failed since it installed its ring.
    #[must_use]
    pub fn has_declared_failed(&self, node: NodeId) -> bool {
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

    /// Returns true if the ring is idle: only the token circulates, at its usual rate, and nothing
    /// else will happen before the next input. Simulations use this to skip idle time.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        let Phase::Operational(ring) = &self.phase else {
            return false;
        };
        ring.circulation.is_settled(&self.cx)
    }

    /// Returns true if a past stall or pause still lengthens a deadline. The node forgets it within
    /// three minutes.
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

    /// Returns how long the token of an idle ring is held now, unless corosync holds it.
    #[must_use]
    pub fn hold_time(&self) -> core::time::Duration {
        self.cx.hold_time()
    }

    /// Returns true if the installed ring uses ringwright's extensions of Totem, which needs the
    /// agreement of all members.
    pub(crate) fn uses_extensions(&self) -> bool {
        self.cx.installed.uses_extensions
    }

    /// Returns true if ring sequence numbers are stored in the background before they are needed.
    pub(crate) fn preallocates(&self) -> bool {
        self.cx.preallocation.is_some()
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

    /// Processes the datagrams that this node has sent to itself. Stops when a ring is installed,
    /// because the engine has to start its synchronisation before the token takes more packets from
    /// `source`.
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

    /// Returns true if a frame from the network has our own node id. Our own multicasts never
    /// return through the network, so another node must be using that id.
    fn has_own_id(&self, frame: &Frame) -> bool {
        match frame {
            Frame::Join(join) => join.system_from == self.cx.me,
            Frame::MergeDetect(merge) => merge.system_from == self.cx.me,
            // Other nodes resend our messages, and a token does not show where it came from.
            _ => false,
        }
    }

    /// Counts a frame, and passes it to the present phase.
    fn on_frame(&mut self, frame: Frame, datagram: &Bytes, source: &mut dyn Source) {
        let stats = &mut self.cx.stats;
        match frame {
            Frame::Token(token) => {
                stats.orf_token_rx += 1;
                let next = match &mut self.phase {
                    Phase::Operational(phase) => phase.on_token(&mut self.cx, token, source),
                    Phase::Recovery(phase) => phase.on_token(&mut self.cx, token),
                    // The ring that this token belongs to has been given up, or isn't complete yet.
                    Phase::Gather(_) | Phase::Commit(_) => None,
                };
                self.enter(next);
            }
            Frame::Mcast(mcast) => {
                stats.mcast_rx += 1;
                if mcast.ring_id == self.cx.ring_id {
                    self.observe(Observation::Message);
                    self.cx.postpone_retransmission();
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

    /// Passes an observation to the failure detector, and starts a gather phase if the detector
    /// asks for one.
    fn observe(&mut self, observation: Observation<'_>) {
        if let Some(reason) = self.cx.observe(observation) {
            self.gather(reason);
        }
    }

    fn gather(&mut self, reason: GatherReason) {
        self.phase = Phase::Gather(Gather::enter(&mut self.cx, reason));
    }

    /// Stores an ordered message if it belongs to our ring. A message of any other ring starts a
    /// merge.
    fn on_mcast(&mut self, mcast: &Mcast, datagram: &Bytes) {
        let from = mcast.system_from;
        if !self.cx.is_known(mcast.header.node) || !self.cx.is_known(from) {
            return self.cx.drop_unlisted(from);
        }
        self.cx.bytes_since_visit = self.cx.bytes_since_visit.saturating_add(datagram.len());
        match &mut self.phase {
            Phase::Operational(phase) if mcast.ring_id == self.cx.ring_id => {
                phase.on_message(from);
                self.cx.store_installed(mcast, datagram);
                operational::deliver(&mut self.cx);
            }
            // Late messages of the old ring are kept, so that recovery has less to resend.
            Phase::Gather(_) if mcast.ring_id == self.cx.installed.ring_id => {
                self.cx.store_installed(mcast, datagram);
            }
            Phase::Recovery(phase) if mcast.ring_id == self.cx.ring_id => {
                phase.store(&mut self.cx, mcast, datagram);
            }
            // This message belongs to a ring that this node has given up before installing it.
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
        // The detector sees the frame whatever its ring, because an isolated node on another ring
        // calls with hold cancels.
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

    /// Checks a JOIN, shows it to the failure detector, and passes it to the present phase.
    fn on_join(&mut self, join: &Join) {
        let from = join.system_from;
        // While an operator changes the nodelists one by one, a peer may list a few nodes that we
        // don't know. A peer that lists mostly unknown nodes belongs to another cluster.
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
        self.cx.ring_seq_high =
            sequence::after_hearing(self.cx.ring_seq_high, join.ring_seq, &mut self.cx.random);
        let is_accepted = self
            .cx
            .ask(|rules, view| rules.accepts_frame(view, from, Some(join)));
        // A LEAVE asks for no merge, so it doesn't wait for a write.
        if !is_accepted || !join.is_leave() && self.waits_for_disk(from, join.ring_seq) {
            return;
        }
        // The next ring's sequence number will be four above the highest known number, so its write
        // starts now.
        self.cx.preallocate(self.cx.ring_seq_high + 4);
        self.note_advertisement(from, AdvertisedMode::decode(join.header.encapsulated));
        self.observe(Observation::Join(join));
        self.cx.answer_if_missed(join);
        let next = match &mut self.phase {
            Phase::Gather(_) => Gather::on_join(&mut self.cx, join),
            Phase::Operational(phase) => phase.on_join(&mut self.cx, join),
            Phase::Commit(phase) => phase.on_join(&mut self.cx, join),
            Phase::Recovery(phase) => phase.on_join(&mut self.cx, join),
        };
        self.enter(next);
        if let Phase::Gather(_) = self.phase {
            self.cx.postpone_join(join);
        }
    }

    fn on_timer(&mut self, timer: Timer, source: &mut dyn Source) {
        match timer {
            Timer::DelayedJoin => self.cx.send_current_join(Target::All),
            Timer::Join => {
                let has_consensus = self.cx.ask(|rules, view| rules.has_consensus(view));
                self.cx.repeat_join(has_consensus);
            }
            Timer::Detector => self.observe(Observation::Timeout),
            // Only the model of corosync gets here. It takes this timer for its consensus timeout.
            Timer::Heartbeat if matches!(self.phase, Phase::Gather(_)) => {
                self.observe(Observation::Timeout);
            }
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
            Timer::Merge | Timer::SenderLease | Timer::TokenDelay => {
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
