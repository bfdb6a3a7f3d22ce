//! A link to a node: pings decide whether it works.
//!
//! ```text
//!          pong count + 1 pongs
//!   down ──────────────────────► up
//!        ◄──────────────────────
//!    no pong within the timeout; port unreachable; other links answer while this one, with messages in flight, doesn't
//! ```

use core::net::SocketAddr;
use core::time::Duration;

use ringwright_totem::Instant;

use crate::config::LinkTiming;
use crate::mtu::Discovery;
use crate::stats::LinkStats;

/// Ping interval of a busy link if there is another path to the node.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// The same for a link that carries little more than an idle ring's token. The ping leaves with the next message, which saves a wakeup.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_millis(350);
/// Messages between two pings that make a link busy.
const BUSY: u32 = 4;
/// Ping interval while an answer is missing and there is another path.
const FAST_PING_INTERVAL: Duration = Duration::from_millis(3);
/// Number of fast pings before the interval grows again.
const FAST_PINGS_MAX: u32 = 50;
/// Silence after which a link is suspected, and messages also take another path.
const SUSPECT_SILENCE: Duration = Duration::from_millis(20);
/// Time without an answer on all links after which messages also take a detour over another member. Longer, since a busy node is silent
/// as well.
const DETOUR_SILENCE: Duration = Duration::from_millis(100);
/// Unanswered pings before a link is suspected.
const SUSPECT_PINGS: u32 = 4;
/// Number of answers on other links after which a silent one is declared down.
const EVIDENCE: u32 = 12;
/// Slower answers are no evidence: the node, or this one, may have been paused.
pub(crate) const PROMPT_LATENCY: Duration = Duration::from_millis(15);
/// A lost ping is repeated after this fraction of the ping interval, so that packet loss alone brings no link down.
const REPEAT_PART: u32 = 16;

/// The availability of other paths to a node, apart from one link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Redundancy {
    /// No path to the node works.
    Unreachable,
    /// This link is the only path.
    OnlyLink,
    /// There are other paths.
    Redundant,
}

/// One link to one node.
#[derive(Clone, Debug)]
pub(crate) struct Link {
    pub(crate) number: u8,
    pub(crate) address: SocketAddr,
    pub(crate) priority: u8,
    pub(crate) timing: LinkTiming,
    pub(crate) is_up: bool,
    /// Pongs since the link went down.
    pongs: u32,
    /// When the last ping left.
    pinged: Option<Instant>,
    /// When the newest answered ping left.
    answered: Option<Instant>,
    /// When the last answer arrived, or the link came up.
    ponged: Instant,
    /// When the last packet arrived.
    heard: Instant,
    /// Pings since the last answer, and when the first of them left.
    unanswered: u32,
    unanswered_since: Instant,
    /// When the last message left, and the number of messages since the last ping.
    carried: Option<Instant>,
    load: u32,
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
        number: u8,
        address: SocketAddr,
        priority: u8,
        timing: LinkTiming,
    ) -> Self {
        Self {
            number,
            address,
            priority,
            timing,
            is_up: false,
            pongs: 0,
            pinged: None,
            answered: None,
            ponged: now,
            heard: now,
            unanswered: 0,
            unanswered_since: now,
            carried: None,
            load: 0,
            is_resent: false,
            evidence: 0,
            path: Discovery::new(now),
            stats: LinkStats::default(),
        }
    }

    /// Returns when the next ping is due.
    pub(crate) fn next_ping(&self, redundancy: Redundancy) -> Instant {
        let Some(pinged) = self.pinged else {
            return Instant::ZERO;
        };
        let interval = self.timing.ping_interval;
        let latency = self.stats.latency.mean * 2;
        let repeat = (interval / REPEAT_PART).max(latency).min(interval);
        let is_redundant = redundancy == Redundancy::Redundant;
        let check = match self.carried {
            _ if self.load >= BUSY => CHECK_INTERVAL.min(interval),
            Some(at) if at >= pinged + IDLE_CHECK_INTERVAL => IDLE_CHECK_INTERVAL.min(interval),
            _ => interval,
        };
        let wait = match (self.is_up, self.unanswered) {
            (true, 0) if is_redundant => check,
            (true, 0) => interval,
            (true, 1..=FAST_PINGS_MAX) if is_redundant && self.carried.is_some() => {
                FAST_PING_INTERVAL.max(latency).min(repeat)
            }
            (true, _) => repeat,
            // A new node is reached soon; a link that failed beside working ones must prove itself for longer.
            (false, _) if redundancy == Redundancy::Unreachable && self.heard >= pinged => repeat,
            (false, _) => interval,
        };
        pinged + wait
    }

    /// Returns when the link goes down unless a pong arrives.
    pub(crate) fn down_at(&self) -> Option<Instant> {
        let wait = self.timing.ping_timeout + self.stats.latency.mean * 2;
        self.is_up.then(|| self.ponged + wait)
    }

    /// This process was paused and received no answers: the link has at least half of the timeout left to answer.
    pub(crate) fn on_pause(&mut self, now: Instant) {
        let half = self.timing.ping_timeout / 2;
        let since = Duration::from_nanos(now.as_nanos()).saturating_sub(half);
        self.ponged = self.ponged.max(Instant::ZERO + since);
        self.unanswered = 0;
        self.evidence = 0;
    }

    pub(crate) fn ping(&mut self, now: Instant) {
        self.pinged = Some(now);
        self.load = 0;
        if self.unanswered == 0 {
            self.unanswered_since = now;
        }
        self.unanswered = self.unanswered.saturating_add(1);
    }

    /// A pong arrived for the ping that left at `sent`. Returns the latency, or `None` if the pong is a duplicate, too old or forged.
    pub(crate) fn pong(&mut self, now: Instant, sent: Instant) -> Option<Duration> {
        let is_newest = self.answered.is_none_or(|newest| sent > newest);
        let is_known = self.pinged.is_some_and(|last| sent <= last);
        if !is_newest || !is_known {
            return None;
        }
        let latency = now - sent;
        self.answered = Some(sent);
        self.hear(now);
        if latency > self.timing.ping_timeout {
            return None;
        }
        self.unanswered = 0;
        self.is_resent = false;
        self.ponged = now;
        self.pongs = self.pongs.saturating_add(1);
        // Pings that waited for the path to return say nothing about its latency.
        if self.is_up || self.stats.ups == 0 {
            self.stats.latency.add(latency, self.timing.ping_precision);
        }
        Some(latency)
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
        self.pongs > 0 && now - self.heard < self.timing.ping_interval / 4
    }

    /// Returns true if the node has got enough pongs to bring up its end of the link.
    pub(crate) fn is_up_at_peer(&self) -> bool {
        self.stats.sent.pong.packets > self.timing.pong_count.into()
    }

    pub(crate) fn bring_up(&mut self, now: Instant) {
        self.is_up = true;
        self.ponged = now;
        self.is_resent = false;
        self.evidence = 0;
        self.stats.ups += 1;
        self.stats.unreadable = 0;
    }

    pub(crate) fn take_down(&mut self) {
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

    /// A message leaves on this link.
    pub(crate) fn carry(&mut self, now: Instant, bytes: usize) {
        self.carried = Some(now);
        self.load = self.load.saturating_add(1);
        self.stats.sent.data.add(bytes);
    }

    /// The path may be broken: pings the link like a busy one.
    pub(crate) fn check_soon(&mut self, now: Instant) {
        self.carried = Some(now);
        self.load = self.load.max(BUSY);
    }

    /// Returns when the newest answered ping left: earlier datagrams have probably arrived.
    pub(crate) fn answered(&self) -> Instant {
        self.answered.unwrap_or(Instant::ZERO)
    }

    /// Returns true if messages should also take another link: nothing arrives, or pings have been unanswered for long.
    pub(crate) fn is_suspect(&self, now: Instant) -> bool {
        let is_quiet = now - self.heard.max(self.unanswered_since) >= SUSPECT_SILENCE;
        self.unanswered >= SUSPECT_PINGS && (is_quiet || self.is_silent(now))
    }

    /// Returns true if messages should also take a detour over another member.
    pub(crate) fn is_silent(&self, now: Instant) -> bool {
        self.is_silent_for(now, DETOUR_SILENCE)
    }

    /// Returns true if pings have been unanswered for this long.
    pub(crate) fn is_silent_for(&self, now: Instant, time: Duration) -> bool {
        self.unanswered >= SUSPECT_PINGS && now - self.unanswered_since >= time
    }

    /// Another link to the node answered promptly. Returns true if this one must be dead.
    pub(crate) fn add_evidence(&mut self, now: Instant) -> bool {
        if self.is_up && self.is_suspect(now) {
            self.evidence += 1;
        }
        self.evidence >= EVIDENCE
    }
}
