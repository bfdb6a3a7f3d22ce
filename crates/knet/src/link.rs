//! A link to a node: pings decide whether it works.
//!
//! ```text
//!          pong count + 1 pongs
//!   down ──────────────────────► up
//!        ◄──────────────────────
//!    a ping is unanswered for the timeout; the port is closed; other links answer while this one, with messages in flight, doesn't
//! ```
//!
//! The times in `ringwright_totem::tuning` are minimums. No ping is repeated before its answer is late by the measured round trip, and
//! a silence takes several unanswered pings, so both grow with a slow network or machine.
//! Time in which this process didn't run isn't counted.

use core::net::SocketAddr;
use core::time::Duration;

use ringwright_totem::ring::LinkHint;
use ringwright_totem::tuning::{
    BUSY_MESSAGES, CHECK_INTERVAL, DETOUR_SILENCE, IDLE_CHECK_INTERVAL, LOSSES_IN_A_ROW, MARGIN,
    MTU_CHECK_INTERVAL, PING_INTERVAL, PROOF_PINGS, REPEATS, SCHEDULING_DELAY, SETUP_INTERVAL,
};
use ringwright_totem::{Instant, NodeId};

use crate::Cause;
use crate::config::LinkTiming;
use crate::crowd::Crowd;
use crate::fresh::Questions;
use crate::mtu::Discovery;
use crate::round_trip::RoundTrip;
use crate::stats::LinkStats;

/// Number of ping timeouts for which a link that fell silent is missed. libknet keeps a new link up for that long.
const MISSED_TIMEOUTS: u32 = 10;

/// The availability of other paths to a node, apart from one link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Redundancy {
    /// This link is down, and no other one answers.
    Unreachable,
    /// This link is the only path.
    OnlyLink,
    /// There are other paths.
    Redundant,
}

/// The check of a report that the node's port is closed.
#[derive(Clone, Copy, Debug)]
struct Refusal {
    since: Instant,
    until: Instant,
}

/// The reason to check a link in a large cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Need {
    /// No message has left since the last ping, or since the node's last message.
    None,
    /// The first such message left at this time.
    Since(Instant),
    /// There are other signs that the path is broken.
    Urgent,
}

/// One link to one node.
#[derive(Clone, Debug)]
pub(crate) struct Link {
    /// The node at its other end.
    pub(crate) node: NodeId,
    pub(crate) number: u8,
    pub(crate) address: SocketAddr,
    pub(crate) priority: u8,
    pub(crate) timing: LinkTiming,
    pub(crate) crowd: Option<Crowd>,
    pub(crate) is_up: bool,
    /// Pongs since the link went down.
    pongs: u32,
    /// When the first ping left, and the last.
    first_ping: Option<Instant>,
    pinged: Option<Instant>,
    /// When the newest answered ping left.
    answered: Option<Instant>,
    questions: Questions,
    round_trip: RoundTrip,
    /// True if only a new answer can tell whether the node has restarted.
    is_doubted: bool,
    /// Until then a link that is down is pinged often, and one pong is enough if there is no other path.
    missed_until: Instant,
    refusal: Option<Refusal>,
    /// Until then reports of a closed port are ignored.
    deaf_until: Instant,
    /// When the port was last reported closed.
    reported: Option<Instant>,
    /// When the first answered ping left.
    first_answered: Option<Instant>,
    /// When the last packet arrived.
    heard: Instant,
    /// Pings since the last answer, and when the first of them left.
    unanswered: u32,
    unanswered_since: Instant,
    /// When the last message left, and the number of messages since the last ping.
    carried: Option<Instant>,
    load: u32,
    need: Need,
    /// True if messages in flight were resent because of this silence.
    pub(crate) is_resent: bool,
    /// Prompt answers on other links while this one is silent.
    evidence: u32,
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
            crowd: None,
            is_up: false,
            pongs: 0,
            first_ping: None,
            pinged: None,
            answered: None,
            questions: Questions::default(),
            round_trip: RoundTrip::default(),
            is_doubted: false,
            missed_until: Instant::ZERO,
            refusal: None,
            deaf_until: Instant::ZERO,
            reported: None,
            first_answered: None,
            heard: now,
            unanswered: 0,
            unanswered_since: now,
            carried: None,
            load: 0,
            need: Need::None,
            is_resent: false,
            evidence: 0,
            path: Discovery::new(now),
            stats: LinkStats::default(),
        }
    }

    /// Returns the time after which an answer is late; at most so long that a silence is noticed well before the ping timeout.
    pub(crate) fn patience(&self) -> Duration {
        self.round_trip.limit().min(self.timing.ping_timeout / 4)
    }

    /// Returns true if an answer was as quick as usual. A slower answer is no evidence: the node, or this node, may have been paused.
    pub(crate) fn is_prompt(&self, latency: Duration) -> bool {
        latency <= SCHEDULING_DELAY.max(self.stats.latency.mean * 2)
    }

    /// Returns when the next ping is due.
    pub(crate) fn next_ping(&self, redundancy: Redundancy) -> Instant {
        let Some(pinged) = self.pinged else {
            return Instant::ZERO;
        };
        if let Some(Refusal { since, until }) = self.refusal.filter(|_| self.pongs > 0) {
            // Only one more: a host sends few reports, and the next one may be needed.
            let half = since + (until - since) / 2;
            return if pinged < half { half } else { until };
        }
        let interval = self.timing.ping_interval;
        let repeat = interval / REPEATS;
        let is_redundant = redundancy == Redundancy::Redundant;
        let is_idle_due = self
            .carried
            .is_some_and(|at| at >= pinged + IDLE_CHECK_INTERVAL);
        let wait = match (self.is_up, self.unanswered) {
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
            // A link that failed beside working ones must prove itself for longer.
            (false, _) if redundancy != Redundancy::Unreachable => interval,
            // A long token timeout needn't delay a node that starts.
            (false, _) if self.heard >= pinged && !self.is_ready() => repeat.min(SETUP_INTERVAL),
            (false, _) if self.heard >= pinged || self.is_missed(pinged) => repeat,
            (false, _) => interval,
        };
        let wait = if self.is_up && self.is_doubted {
            wait.min(CHECK_INTERVAL)
        } else {
            wait
        };
        let pause = self.crowd.map_or(Duration::ZERO, Crowd::ping_pause);
        pinged + wait.max(pause).max(self.patience()).min(interval)
    }

    /// Returns the time from the last ping to the check of a link that carries messages: `usual`, except in a large cluster.
    fn check_after(&self, pinged: Instant, usual: Duration) -> Duration {
        match (self.crowd, self.need) {
            (None, _) | (_, Need::Urgent) => usual,
            (Some(crowd), Need::Since(since)) => {
                // Under overload, the node's own message is as late as its answers. Pings would only add to the load.
                let grace = crowd.grace().max(self.patience() * MARGIN);
                usual.max(since + grace - pinged)
            }
            (Some(_), Need::None) => self.timing.ping_interval,
        }
    }

    /// Returns the time between two checks that the path still carries its MTU.
    pub(crate) fn mtu_check_interval(&self) -> Duration {
        let large = self.crowd.map(|_| self.timing.ping_timeout);
        MTU_CHECK_INTERVAL.max(large.unwrap_or_default())
    }

    /// Returns the time between an unanswered ping and the next: as long as the silence so far, or until it becomes significant.
    fn retry_after(&self, pinged: Instant) -> Duration {
        // While other links answer, keep pinging quickly until their answers prove that this link is dead.
        if self.evidence > 0 && self.unanswered <= PROOF_PINGS * MARGIN {
            return PING_INTERVAL;
        }
        let since = self.unanswered_since;
        let marks = [
            self.heard.max(since) + CHECK_INTERVAL,
            since + DETOUR_SILENCE,
        ];
        let ahead = marks.into_iter().filter(|&mark| mark > pinged);
        let wait = ahead.fold(pinged - since, |wait, mark| wait.min(mark - pinged));
        wait.max(PING_INTERVAL)
    }

    /// Returns when the link goes down unless a pong arrives.
    pub(crate) fn down_at(&self) -> Option<Instant> {
        let wait = self.timing.ping_timeout + self.patience() * 2;
        (self.is_up && self.unanswered > 0).then(|| self.unanswered_since + wait)
    }

    /// This process didn't run for this long, and neither did the node if they share a machine.
    pub(crate) fn on_pause(&mut self, now: Instant, pause: Duration) {
        self.unanswered_since = now.min(self.unanswered_since + pause);
        self.evidence = 0;
        if let Some(refusal) = &mut self.refusal {
            refusal.until = refusal.until + pause;
        }
    }

    pub(crate) fn ping(&mut self, now: Instant) {
        self.first_ping.get_or_insert(now);
        self.pinged = Some(now);
        self.questions.ask(now);
        self.is_doubted = false;
        (self.load, self.need) = (0, Need::None);
        if self.unanswered == 0 {
            self.unanswered_since = now;
        }
        self.unanswered = self.unanswered.saturating_add(1);
    }

    /// A pong arrived for the ping that left at `sent`. Returns false if there was no such ping, or a later one has been answered.
    pub(crate) fn pong(&mut self, now: Instant, sent: Instant) -> bool {
        if !self.questions.answer(sent) {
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

    /// The node may have restarted: pings it soon.
    pub(crate) fn doubt(&mut self) {
        self.is_doubted = true;
    }

    /// The node's port is reported closed. Returns true if that starts a check.
    pub(crate) fn refuse(&mut self, now: Instant) -> bool {
        self.reported = Some(now);
        if now < self.deaf_until {
            self.turn_deaf(now);
            return false;
        }
        let wait = LinkHint::CHECK_TIME.max(self.round_trip.limit() * 2);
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

    /// Ends a check that is due by `until`, and returns when it began.
    pub(crate) fn end_check(&mut self, until: Instant) -> Option<Instant> {
        let ended = self.refusal.take_if(|refusal| refusal.until <= until);
        ended.map(|refusal| refusal.since)
    }

    /// The node has answered the ping that left at `sent`, so earlier reports of a closed port are false.
    pub(crate) fn overrule(&mut self, now: Instant, sent: Instant) {
        let overruled = self.refusal.take_if(|refusal| refusal.since <= sent);
        // Otherwise a stream of them would meet the node in one of its slow moments.
        if overruled.is_some() && self.is_up {
            self.turn_deaf(now);
        }
    }

    fn turn_deaf(&mut self, now: Instant) {
        // By corosync's defaults, this product equals `token`. After a false report of a closed port, the ring ignores further reports
        // for the same time.
        self.deaf_until = now + self.timing.ping_timeout * self.timing.pong_count.max(2);
    }

    /// The node has restarted, which explains the reports of a closed port.
    pub(crate) fn on_restart(&mut self) {
        self.deaf_until = Instant::ZERO;
    }

    /// The link worked until now, and may do so again at any moment.
    pub(crate) fn miss(&mut self, now: Instant) {
        self.missed_until = now + self.timing.ping_timeout * MISSED_TIMEOUTS;
    }

    pub(crate) fn is_missed(&self, now: Instant) -> bool {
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
        self.pongs > 0 && now - self.heard < self.timing.ping_interval / 4 + self.patience() * 2
    }

    /// Returns true if the node has got enough pongs to bring up its end of the link.
    pub(crate) fn is_up_at_peer(&self) -> bool {
        self.stats.sent.pong.packets > self.timing.pong_count.into()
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
        if cause == Cause::Refused {
            self.missed_until = now;
        } else {
            self.miss(now);
        }
        self.deaf_until = now;
        self.is_up = false;
        self.pongs = 0;
        self.unanswered = 0;
        self.evidence = 0;
        self.carried = None;
        self.stats.downs += 1;
    }

    /// A packet of any type arrived on this link.
    pub(crate) fn hear(&mut self, now: Instant) {
        self.heard = now;
        self.evidence = 0;
    }

    /// A message arrived on this link. If only the other direction is broken, the node will notice, and send one on a detour.
    pub(crate) fn confirm(&mut self) {
        if self.need != Need::Urgent {
            self.need = Need::None;
        }
    }

    /// A message leaves on this link.
    pub(crate) fn carry(&mut self, now: Instant, bytes: usize) {
        if self.need == Need::None {
            self.need = Need::Since(now);
        }
        self.carried = Some(now);
        self.load = self.load.saturating_add(1);
        self.stats.sent.data.add(bytes);
    }

    /// The path may be broken: pings the link like a busy one.
    pub(crate) fn check_soon(&mut self, now: Instant) {
        self.carried = Some(now);
        self.load = self.load.max(BUSY_MESSAGES);
        self.need = Need::Urgent;
    }

    /// Returns when the newest answered ping left: earlier datagrams have probably arrived.
    pub(crate) fn answered(&self) -> Instant {
        self.answered.unwrap_or(Instant::ZERO)
    }

    /// Returns true if messages should also take another link: nothing arrives, or pings have been unanswered for long.
    pub(crate) fn is_suspect(&self, now: Instant) -> bool {
        let is_quiet = now - self.heard.max(self.unanswered_since) >= CHECK_INTERVAL;
        self.is_failing() && (is_quiet || self.is_silent(now))
    }

    /// Returns true if messages should also take a detour over another member.
    pub(crate) fn is_silent(&self, now: Instant) -> bool {
        self.is_silent_for(now, DETOUR_SILENCE)
    }

    /// Returns true if several pings in a row are unanswered.
    pub(crate) fn is_failing(&self) -> bool {
        self.unanswered >= LOSSES_IN_A_ROW.into()
    }

    /// Returns true if pings have been unanswered for this long.
    pub(crate) fn is_silent_for(&self, now: Instant, time: Duration) -> bool {
        self.is_failing() && now - self.unanswered_since >= time
    }

    /// Another link to the node answered promptly. Returns true if this one must be dead.
    pub(crate) fn add_evidence(&mut self, now: Instant) -> bool {
        if self.is_up && self.is_suspect(now) {
            self.evidence += 1;
        }
        self.evidence >= PROOF_PINGS
    }
}
