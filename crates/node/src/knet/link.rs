//! A link to a node: pings decide whether it works.
//!
//! ```text
//!          pong count + 1 pongs
//!   down ──────────────────────► up
//!        ◄──────────────────────
//!    a ping is unanswered for the timeout; the port is closed; other links answer while this one, with messages in flight, doesn't
//! ```
//!
//! The times in `ringwright_totem::tuning` are minimums. No ping is repeated before its answer is
//! late by the measured round trip, and a silence takes several unanswered pings, so both grow with
//! a slow network or machine.
//! Time in which this process didn't run isn't counted.

use core::net::SocketAddr;
use core::time::Duration;

use ringwright_totem::ring::LinkHint;
use ringwright_totem::tuning::{
    BUSY_MESSAGES, CHECK_INTERVAL, IDLE_CHECK_INTERVAL, LOSSES_IN_A_ROW, MARGIN,
    MTU_CHECK_INTERVAL, PING_INTERVAL, PROOF_PINGS, RELAY_AFTER_SILENCE, SCHEDULING_DELAY,
    SETUP_INTERVAL,
};
use ringwright_totem::{Instant, NodeId};

use crate::knet::Cause;
use crate::knet::config::LinkTiming;
use crate::knet::interval_scaling::IntervalScaling;
use crate::knet::mtu::Discovery;
use crate::knet::replay_protection::PendingPings;
use crate::knet::round_trip::RoundTrip;
use crate::knet::stats::LinkStats;

/// How many quick pings a silent link gets at most while other links answer.
const QUICK_PINGS_MAX: u32 = PROOF_PINGS * 4;

/// A lost ping is repeated this many times within the ping interval, so that packet loss alone
/// doesn't take the link down.
const PING_REPEATS: u32 = 16;

/// For this many ping timeouts after a link has fallen silent, it is pinged often, as it may return
/// at any moment. libknet keeps a new link up for that long.
const MISSED_TIMEOUTS: u32 = 10;

/// libknet rounds its ping interval up to a multiple of this time.
const LIBKNET_TICK: Duration = Duration::from_millis(200);

/// The availability of other paths to a node, apart from one link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Redundancy {
    /// This link is down, and no other link answers.
    Unreachable,
    /// This link is the only path.
    OnlyLink,
    /// There are other paths.
    Redundant,
}

/// A running check of an ICMP report that the node's port is closed.
#[derive(Clone, Copy, Debug)]
struct Refusal {
    /// When the report arrived.
    since: Instant,
    /// When the report will be believed, unless the node answers before.
    until: Instant,
}

/// Whether a link in a large cluster has to be pinged to confirm that it delivers our messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CheckNeed {
    /// No check is needed: no message was sent since the last ping, or since the node's last
    /// message to us.
    None,
    /// Only ordered messages are unconfirmed, the first from this time. The node's own message may
    /// be a whole rotation away, and the ring repairs their loss meanwhile.
    OrderedSince(Instant),
    /// The first unconfirmed message of another type was sent at this time.
    Since(Instant),
    /// There are other signs that the path is broken.
    Urgent,
}

/// One link to one node.
#[derive(Clone, Debug)]
pub(crate) struct Link {
    /// The node at its other end.
    pub(crate) node: NodeId,
    /// The link's number, 0 to 7.
    pub(crate) number: u8,
    /// The node's address and port on this link.
    pub(crate) address: SocketAddr,
    /// The link's priority in passive mode; the highest is used first.
    pub(crate) priority: u8,
    pub(crate) timing: LinkTiming,
    /// The longer intervals of a large cluster; `None` in a small cluster.
    pub(crate) scaling: Option<IntervalScaling>,
    /// True if the link is believed to work.
    pub(crate) is_up: bool,
    /// Pongs since the link went down.
    pongs: u32,
    /// When the very first ping was sent.
    first_ping: Option<Instant>,
    pinged: Option<Instant>,
    /// When the newest answered ping was sent.
    answered: Option<Instant>,
    /// The pings that have no answer yet.
    pending_pings: PendingPings,
    /// The estimate of the round-trip time.
    round_trip: RoundTrip,
    /// True if the node may have restarted, so that the next ping is sent early.
    may_have_restarted: bool,
    /// Until this time, the link is pinged often while it is down, and a single pong brings it up
    /// if there is no other path.
    missed_until: Instant,
    /// The report of a closed port that is being checked, if any.
    refusal: Option<Refusal>,
    /// Until this time, reports of a closed port are ignored, because an earlier report was false.
    refusals_ignored_until: Instant,
    /// When the port was last reported closed.
    reported: Option<Instant>,
    /// When the first answered ping left.
    first_answered: Option<Instant>,
    /// When the last packet arrived.
    heard: Instant,
    /// The number of pings since the last answer.
    unanswered: u32,
    /// When the first of the unanswered pings was sent.
    unanswered_since: Instant,
    /// When the last message was sent on this link.
    carried: Option<Instant>,
    /// The number of messages that were sent since the last ping.
    load: u32,
    /// Whether the link has to be checked; only used in a large cluster.
    need: CheckNeed,
    /// True if the messages in flight have been resent on another path during the present silence.
    pub(crate) is_resent: bool,
    /// The number of prompt pongs on other links to the node while this link has been silent.
    /// Enough of them prove that this link is dead, and not the node.
    evidence: u32,
    /// The search for the path's MTU.
    pub(crate) path: Discovery,
    pub(crate) stats: LinkStats,
}

impl Link {
    pub(crate) fn new(
        now: Instant,
        node: NodeId,
        number: u8,
        address: SocketAddr,
        priority: u8,
        timing: LinkTiming,
    ) -> Self {
        Self {
            node,
            number,
            address,
            priority,
            timing,
            scaling: None,
            is_up: false,
            pongs: 0,
            first_ping: None,
            pinged: None,
            answered: None,
            pending_pings: PendingPings::default(),
            round_trip: RoundTrip::default(),
            may_have_restarted: false,
            missed_until: Instant::ZERO,
            refusal: None,
            refusals_ignored_until: Instant::ZERO,
            reported: None,
            first_answered: None,
            heard: now,
            unanswered: 0,
            unanswered_since: now,
            carried: None,
            load: 0,
            need: CheckNeed::None,
            is_resent: false,
            evidence: 0,
            path: Discovery::new(now),
            stats: LinkStats::default(),
        }
    }

    /// Returns the time after which a pong is late. It is capped, so that a silence is noticed well
    /// before the ping timeout.
    pub(crate) fn answer_timeout(&self) -> Duration {
        self.round_trip
            .late_after()
            .min(self.timing.ping_timeout / 4)
    }

    /// Returns true if an answer was as quick as usual. A slower answer is no evidence: the node,
    /// or this node, may have been paused.
    pub(crate) fn is_prompt(&self, latency: Duration) -> bool {
        latency <= SCHEDULING_DELAY.max(self.stats.latency.mean * 2)
    }

    /// Returns when the next ping is due.
    pub(crate) fn next_ping(&self, redundancy: Redundancy) -> Instant {
        let Some(pinged) = self.pinged else {
            return Instant::ZERO;
        };
        if let Some(Refusal { since, until }) = self.refusal.filter(|_| self.pongs > 0) {
            // While a report is checked, only one more ping is sent. A host sends few ICMP reports,
            // and the next report may be needed.
            let half = since + (until - since) / 2;
            return if pinged < half { half } else { until };
        }
        let interval = self.timing.ping_interval;
        let repeat = interval / PING_REPEATS;
        let is_redundant = redundancy == Redundancy::Redundant;
        let is_idle_due = self
            .carried
            .is_some_and(|at| at >= pinged + IDLE_CHECK_INTERVAL);
        let wait = match (self.is_up, self.unanswered) {
            // Checking a link quickly only pays if it carries messages, and another path could take
            // them over.
            (true, 0) if is_redundant && self.load >= BUSY_MESSAGES => {
                self.check_after(pinged, CHECK_INTERVAL)
            }
            (true, 0) if is_redundant && is_idle_due => {
                self.check_after(pinged, IDLE_CHECK_INTERVAL)
            }
            (true, 0) => interval,
            (true, _) if is_redundant && self.carried.is_some() => {
                self.retry_after(pinged).min(repeat)
            }
            (true, _) => repeat,
            // A link that has failed beside working links comes back at the normal, slow rate.
            (false, _) if redundancy != Redundancy::Unreachable => interval,
            // A long token timeout needn't delay a node that starts.
            (false, _) if self.heard >= pinged && !self.is_ready() => repeat.min(SETUP_INTERVAL),
            // The node is unreachable, but has shown signs of life or was lost only recently, so it
            // may be back at any moment.
            (false, _) if self.heard >= pinged || self.is_expected_back(pinged) => repeat,
            (false, _) => interval,
        };
        let wait = if self.is_up && self.may_have_restarted {
            wait.min(CHECK_INTERVAL)
        } else {
            wait
        };
        let pause = self
            .scaling
            .map_or(Duration::ZERO, IntervalScaling::ping_pause);
        // No ping is repeated before its answer is late, so a slow network isn't flooded. The
        // configured interval remains the upper limit.
        pinged + wait.max(pause).max(self.answer_timeout()).min(interval)
    }

    /// Returns the time from the last ping to the next for a link that carries messages. It is
    /// `usual`, except in a large cluster.
    fn check_after(&self, pinged: Instant, usual: Duration) -> Duration {
        match (self.scaling, self.need) {
            (None, _) | (_, CheckNeed::Urgent) => usual,
            (Some(scaling), CheckNeed::OrderedSince(since)) => usual
                .max(since + scaling.busy_rotation().max(self.answer_timeout() * MARGIN) - pinged),
            (Some(scaling), CheckNeed::Since(since)) => {
                // Under overload, the node's own message is as late as its answers. Pings would
                // only add to the load.
                let grace = scaling.grace().max(self.answer_timeout() * MARGIN);
                usual.max(since + grace - pinged)
            }
            (Some(_), CheckNeed::None) => self.timing.ping_interval,
        }
    }

    /// Returns the time between two checks that the path still carries its MTU.
    pub(crate) fn mtu_check_interval(&self) -> Duration {
        MTU_CHECK_INTERVAL.max(self.timing.ping_timeout)
    }

    /// Returns the time between an unanswered ping and the next. It doubles with the silence, but a
    /// ping is also sent at each point where the silence has a consequence.
    fn retry_after(&self, pinged: Instant) -> Duration {
        // While other links answer, keep pinging quickly until their answers prove that this link
        // is dead.
        if self.evidence > 0 && self.unanswered <= QUICK_PINGS_MAX {
            return PING_INTERVAL;
        }
        let since = self.unanswered_since;
        let marks = [
            self.heard.max(since) + CHECK_INTERVAL,
            since + RELAY_AFTER_SILENCE,
        ];
        let ahead = marks.into_iter().filter(|&mark| mark > pinged);
        let wait = ahead.fold(pinged - since, |wait, mark| wait.min(mark - pinged));
        wait.max(PING_INTERVAL)
    }

    /// Returns when the link goes down unless a pong arrives.
    pub(crate) fn down_at(&self) -> Option<Instant> {
        let wait = self.timing.ping_timeout + self.answer_timeout() * 2;
        (self.is_up && self.unanswered > 0).then(|| self.unanswered_since + wait)
    }

    /// Records that this process didn't run for `pause`. That time doesn't count as silence: the
    /// node didn't run either if it shares our machine.
    pub(crate) fn on_pause(&mut self, now: Instant, pause: Duration) {
        self.unanswered_since = now.min(self.unanswered_since + pause);
        self.evidence = 0;
        if let Some(refusal) = &mut self.refusal {
            refusal.until = refusal.until + pause;
        }
    }

    /// Records that a ping is sent now.
    pub(crate) fn on_ping_sent(&mut self, now: Instant) {
        self.first_ping.get_or_insert(now);
        self.pinged = Some(now);
        self.pending_pings.on_ping_sent(now);
        self.may_have_restarted = false;
        (self.load, self.need) = (0, CheckNeed::None);
        if self.unanswered == 0 {
            self.unanswered_since = now;
        }
        self.unanswered = self.unanswered.saturating_add(1);
    }

    /// Returns true if the ping that was sent at `sent` still waits for its answer, and ends that
    /// wait. So a replayed answer doesn't count.
    pub(crate) fn take_pending_ping(&mut self, sent: Instant) -> bool {
        self.pending_pings.take_pending_ping(sent)
    }

    /// Handles the pong for the ping that was sent at `sent`. Returns false if there was no such
    /// ping, or if a later ping has already been answered.
    pub(crate) fn on_pong(&mut self, now: Instant, sent: Instant) -> bool {
        if !self.take_pending_ping(sent) {
            return false;
        }
        let latency = now - sent;
        self.answered = Some(sent);
        self.first_answered.get_or_insert(sent);
        // As in libknet, late answers keep a link up, but don't bring it up.
        if !self.is_up && latency > self.timing.ping_timeout {
            return true;
        }
        self.unanswered = 0;
        self.is_resent = false;
        self.pongs = self.pongs.saturating_add(1);
        // Pings that waited for the path to return say nothing about its latency.
        if self.is_up {
            self.round_trip.add(latency);
        } else {
            self.round_trip = RoundTrip::new(latency);
        }
        if self.is_up || self.stats.ups == 0 {
            self.stats.latency.add(latency, self.timing.ping_precision);
        }
        true
    }

    /// Makes the next ping early, because the node may have restarted.
    pub(crate) fn ping_early(&mut self) {
        self.may_have_restarted = true;
    }

    /// Handles a report that the node's port is closed. Returns true if that starts a check.
    pub(crate) fn on_refusal(&mut self, now: Instant) -> bool {
        self.reported = Some(now);
        if now < self.refusals_ignored_until {
            self.ignore_refusals(now);
            return false;
        }
        // A large cluster pings so rarely that the average would remember an overload for minutes.
        let late = (self.round_trip.late_after()).min(self.round_trip.last() * MARGIN);
        let wait = LinkHint::CHECK_TIME.max(late * 2);
        let (since, until) = (now, now + wait);
        let is_new = self.refusal.is_none();
        self.refusal.get_or_insert(Refusal { since, until });
        is_new
    }

    /// Returns true if the port was ever reported closed.
    pub(crate) fn was_refused(&self) -> bool {
        self.reported.is_some()
    }

    /// Returns true if the very first ping was answered.
    pub(crate) fn answered_first(&self) -> bool {
        self.first_answered.is_some() && self.first_answered == self.first_ping
    }

    /// Returns when the report that is being checked will be believed.
    pub(crate) fn refused_at(&self) -> Option<Instant> {
        self.refusal.map(|refusal| refusal.until)
    }

    /// Ends the check of a closed port if its deadline is no later than `until`. Returns when the
    /// check began.
    pub(crate) fn end_check(&mut self, until: Instant) -> Option<Instant> {
        let ended = self.refusal.take_if(|refusal| refusal.until <= until);
        ended.map(|refusal| refusal.since)
    }

    /// Discards the reports of a closed port from before `sent`, because the node has answered the
    /// ping that was sent then.
    pub(crate) fn discard_refusals(&mut self, now: Instant, sent: Instant) {
        let overruled = self.refusal.take_if(|refusal| refusal.since <= sent);
        // Further reports are ignored for a while. Otherwise one of a stream of forged reports
        // would coincide with a slow moment of the node.
        if overruled.is_some() && self.is_up {
            self.ignore_refusals(now);
        }
    }

    /// Ignores reports of a closed port for a while.
    fn ignore_refusals(&mut self, now: Instant) {
        // By corosync's defaults, this product equals `token`. After a false report of a closed
        // port, the ring ignores further reports for the same time.
        self.refusals_ignored_until =
            now + self.timing.ping_timeout * self.timing.pong_count.max(2);
    }

    /// Believes reports of a closed port again: the node has restarted, so the earlier reports were
    /// true.
    pub(crate) fn on_restart(&mut self) {
        self.refusals_ignored_until = Instant::ZERO;
    }

    /// Pings the link often for a while, because it has worked until now and may do so again at any
    /// moment.
    pub(crate) fn expect_return(&mut self, now: Instant) {
        self.missed_until = now + self.timing.ping_timeout * MISSED_TIMEOUTS;
    }

    /// Returns true if the link is down, but has worked recently.
    pub(crate) fn is_expected_back(&self, now: Instant) -> bool {
        !self.is_up && now < self.missed_until
    }

    /// Returns the number of pongs since the link went down.
    pub(crate) fn pongs(&self) -> u32 {
        self.pongs
    }

    /// Returns true if a link that is down has enough pongs to come up.
    pub(crate) fn is_ready(&self) -> bool {
        !self.is_up && self.pongs > self.timing.pong_count
    }

    /// Returns true if the node has answered a ping, and was heard a moment ago.
    pub(crate) fn is_answering(&self, now: Instant) -> bool {
        self.pongs > 0
            && now - self.heard < self.timing.ping_interval / 4 + self.answer_timeout() * 2
    }

    /// Returns true if the node has got enough pongs to bring up its end of the link.
    pub(crate) fn is_up_at_peer(&self) -> bool {
        self.stats.sent.pong.packets > self.timing.pong_count.into()
    }

    /// Returns how long libknet may need to bring up its end once the path works: the time for
    /// `pong_count` + 1 pings, and for one more in case a ping is lost.
    pub(crate) fn libknet_recovery_time(&self) -> Duration {
        let period = self.timing.ping_interval.saturating_add(LIBKNET_TICK);
        period.saturating_mul(self.timing.pong_count.saturating_add(2))
    }

    pub(crate) fn bring_up(&mut self, now: Instant) {
        self.is_up = true;
        self.unanswered_since = now;
        self.is_resent = false;
        self.evidence = 0;
        self.stats.ups += 1;
        self.stats.unreadable = 0;
    }

    pub(crate) fn take_down(&mut self, now: Instant, cause: Cause) {
        // A closed port means that the process is gone, so frequent pings would be in vain. Any
        // other failure may end at any moment.
        if cause == Cause::Refused {
            self.missed_until = now;
        } else {
            self.expect_return(now);
        }
        self.refusals_ignored_until = now;
        self.is_up = false;
        self.pongs = 0;
        self.unanswered = 0;
        self.evidence = 0;
        self.carried = None;
        self.stats.downs += 1;
    }

    /// Records that a packet of any type has arrived on this link.
    pub(crate) fn on_packet_received(&mut self, now: Instant) {
        self.heard = now;
        self.evidence = 0;
    }

    /// Records that a message has arrived on this link, which makes a check needless. If only the
    /// other direction is broken, the node will notice, and will send us a message through a relay.
    pub(crate) fn on_message_received(&mut self) {
        if self.need != CheckNeed::Urgent {
            self.need = CheckNeed::None;
        }
    }

    /// Records that a message of this many bytes is sent on this link. `is_ordered` is true for an
    /// MCAST of this node.
    pub(crate) fn on_message_sent(&mut self, now: Instant, bytes: usize, is_ordered: bool) {
        self.need = match (self.need, is_ordered) {
            (CheckNeed::None, true) => CheckNeed::OrderedSince(now),
            (CheckNeed::None | CheckNeed::OrderedSince(_), false) => CheckNeed::Since(now),
            (need, _) => need,
        };
        self.carried = Some(now);
        self.load = self.load.saturating_add(1);
        self.stats.sent.data.add(bytes);
    }

    /// Pings the link as often as a busy link, because its path may be broken.
    pub(crate) fn check_soon(&mut self, now: Instant) {
        self.carried = Some(now);
        self.load = self.load.max(BUSY_MESSAGES);
        self.need = CheckNeed::Urgent;
    }

    /// Returns when the newest answered ping left: earlier datagrams have probably arrived.
    pub(crate) fn last_answered_ping(&self) -> Instant {
        self.answered.unwrap_or(Instant::ZERO)
    }

    /// Returns true if messages should also take another link: nothing arrives, or pings have been
    /// unanswered for long.
    pub(crate) fn is_suspect(&self, now: Instant) -> bool {
        let is_quiet = now - self.heard.max(self.unanswered_since) >= CHECK_INTERVAL;
        self.is_failing() && (is_quiet || self.is_silent(now))
    }

    /// Returns true if the link has been silent for so long that messages should also go through a
    /// relay.
    pub(crate) fn is_silent(&self, now: Instant) -> bool {
        self.is_silent_for(now, RELAY_AFTER_SILENCE)
    }

    /// Returns true if several pings in a row are unanswered.
    pub(crate) fn is_failing(&self) -> bool {
        self.unanswered >= LOSSES_IN_A_ROW.into()
    }

    /// Returns true if pings have been unanswered for this long.
    pub(crate) fn is_silent_for(&self, now: Instant, time: Duration) -> bool {
        self.is_failing() && now - self.unanswered_since >= time
    }

    /// Records that another link to the node has answered promptly. Returns true if that proves
    /// this link dead.
    pub(crate) fn add_evidence(&mut self, now: Instant) -> bool {
        if self.is_up && self.is_suspect(now) {
            self.evidence += 1;
        }
        self.evidence >= PROOF_PINGS
    }
}
