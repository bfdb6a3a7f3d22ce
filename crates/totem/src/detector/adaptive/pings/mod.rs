//! What pings have shown about the other members' hosts.
//!
//! A missing answer only means something if the host would have answered. Packet filters block pings or limit their rate, and may be
//! loaded at any time. So a host is tried with a burst of pings, then with one each second, and only judged while it passes.

use alloc::vec::Vec;
use core::time::Duration;

use ringwright_map::VecMap;

use crate::{Instant, NodeId};

/// Pings in a burst, and how many of them may be lost. Rate limits usually allow bursts of five or ten.
const BURST: u32 = 16;
const BURST_LOST_MAX: u32 = 3;

/// Time between two trials of a host. It doubles with each burst that fails, at most [`PAUSE_DOUBLINGS_MAX`] times.
const TRIAL_PAUSE: Duration = Duration::from_secs(1);
const PAUSE_DOUBLINGS_MAX: u32 = 6;

/// A node that is heard while its host doesn't answer gets this many times as long: the way to it may only have a long queue.
const ONE_WAY_FACTOR: u32 = 10;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
enum Trust {
    /// The host has not answered enough.
    #[default]
    None,
    /// It has answered a single ping. It is only judged once another node has raised the alarm.
    Some,
    /// It has answered a burst, and each trial since.
    Full,
    /// The same, but the answer to the last trial is late.
    Suspended,
}

#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Host {
    trust: Trust,
    /// When the last trial began, the answers that it still needs, and the trust that they earn.
    trial: Option<(Instant, u32, Trust)>,
    failed_bursts: u32,
    round_trip: Duration,
    /// During a silence: when the host was first pinged, and when it answered.
    asked: Option<Instant>,
    answered: Option<Instant>,
    /// Its node was heard since the token was last here.
    spoke: bool,
    /// When a message of its node was last seen to trickle in.
    trickled: Option<Instant>,
}

impl Host {
    /// Returns the number of pings for a trial now.
    fn trial(&mut self, now: Instant, is_watched: bool, period: Duration) -> u32 {
        if let Some((began, owed, _)) = self.trial {
            let waited = now.since(began);
            if owed > 0 && self.trust == Trust::Full && waited >= period.max(self.round_trip * 4) {
                self.trust = Trust::Suspended;
            }
            let doublings = self.failed_bursts.min(PAUSE_DOUBLINGS_MAX);
            if !is_watched || waited < TRIAL_PAUSE * (1 << doublings) {
                return 0;
            }
            if owed > 0 {
                self.failed_bursts += u32::from(self.trust == Trust::None);
                self.trust = Trust::None;
            }
        }
        let (pings, owed, earns) = match (is_watched, self.trust) {
            (false, _) => (1, 1, Trust::Some),
            (true, Trust::Full) => (1, 1, Trust::Full),
            (true, _) => (BURST, BURST - BURST_LOST_MAX, Trust::Full),
        };
        self.trial = Some((now, owed, earns));
        pings
    }
}

#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Pings {
    hosts: VecMap<NodeId, Host>,
    /// The hosts that this node tries, and pings when the token is overdue.
    watched: Vec<NodeId>,
    /// When the token became overdue, and the last round of pings since; `None` while it circulates.
    silence: Option<(Instant, Instant)>,
    /// True if anything about the present silence has been recorded.
    is_marked: bool,
    /// No trial needs attention before this time.
    next_trial: Instant,
    /// When a message of any node was last seen to trickle in.
    pub(super) trickled: Option<Instant>,
}

impl Pings {
    /// Starts over with those members of a new ring that may be pinged. Watched hosts that came along keep their trust.
    pub(super) fn on_ring(&mut self, others: &[NodeId], watched: Vec<NodeId>, joined: &[NodeId]) {
        let stays = |node: &NodeId| watched.contains(node) && !joined.contains(node);
        self.hosts
            .retain(|node, host| stays(node) && host.trust != Trust::Some);
        for &node in others {
            self.hosts.entry(node).or_default();
        }
        self.watched = watched;
        self.next_trial = Instant::ZERO;
    }

    /// Ends a silence. Returns the hosts to try now, once for each ping.
    pub(super) fn on_token(&mut self, now: Instant, period: Duration) -> Vec<NodeId> {
        self.silence = None;
        if core::mem::take(&mut self.is_marked) {
            for host in self.hosts.values_mut() {
                (host.asked, host.answered, host.spoke) = (None, None, false);
            }
        }
        let mut pings = Vec::new();
        if now >= self.next_trial {
            self.next_trial = now + period / 2;
            for (node, host) in &mut self.hosts {
                let count = host.trial(now, self.watched.contains(node), period);
                pings.extend((0..count).map(|_| *node));
            }
        }
        pings
    }

    pub(super) fn watched(&self) -> &[NodeId] {
        &self.watched
    }

    /// Returns true if no host is left to judge in this silence.
    pub(super) fn have_all_answered(&self) -> bool {
        self.hosts.values().all(|host| host.answered.is_some())
    }

    /// Returns true if any host answers pings.
    pub(super) fn are_useful(&self) -> bool {
        self.hosts.values().any(|host| host.trust != Trust::None)
    }

    /// Returns true if a host is known to answer pings, or, if it isn't tried, any other is.
    pub(super) fn may_judge(&self, node: NodeId) -> bool {
        let host = self.hosts.get(&node);
        host.map_or_else(|| self.are_useful(), |host| host.trust != Trust::None)
    }

    /// Returns true if no first trial is under way.
    pub(super) fn are_settled(&self) -> bool {
        let is_known = |host: &Host| host.trust != Trust::None || host.failed_bursts > 0;
        self.watched.iter().all(|node| is_known(&self.hosts[node]))
    }

    /// Records the answer to a ping.
    pub(super) fn on_answer(&mut self, node: NodeId, now: Instant) {
        self.on_alive(node, now);
        let Some(host) = self.hosts.get_mut(&node).filter(|it| it.asked.is_none()) else {
            return;
        };
        if let Some((began, owed @ 1.., earns)) = &mut host.trial {
            *owed -= 1;
            if *owed == 0 {
                host.round_trip = now.since(*began);
                (host.trust, host.failed_bursts) = (*earns, 0);
            }
        }
    }

    /// Records that a host is up. It isn't judged again in this silence, in which further pings might only exceed its rate limit.
    pub(super) fn on_alive(&mut self, node: NodeId, now: Instant) {
        if let Some(host) = self.hosts.get_mut(&node).filter(|it| it.asked.is_some()) {
            host.answered.get_or_insert(now);
        }
    }

    /// Records that a node has asked for the token.
    pub(super) fn on_call(&mut self, node: NodeId) {
        if let Some(host) = self.hosts.get_mut(&node) {
            (host.spoke, self.is_marked) = (true, true);
        }
    }

    /// Records that a node's message trickles in. The answers of its host wait behind the copies for the other members.
    pub(super) fn on_trickle(&mut self, node: NodeId, now: Instant) {
        self.trickled = Some(now);
        if let Some(host) = self.hosts.get_mut(&node) {
            host.trickled = Some(now);
        }
    }

    /// Records a message of this ring. While those arrive, the token and the answers to pings may be waiting behind more of them,
    /// so silent hosts get their time again.
    pub(super) fn on_message(&mut self, now: Instant) {
        if self.silence.is_some() {
            for host in self.hosts.values_mut().filter(|it| it.answered.is_none()) {
                host.asked = host.asked.and(Some(now));
            }
        }
    }

    /// Returns when the token became overdue, and the last round of pings since.
    pub(super) fn silence(&self) -> Option<(Instant, Instant)> {
        self.silence
    }

    /// Returns when a host has answered in this silence, or its message last trickled in.
    pub(super) fn answered(&self, node: NodeId) -> Option<Instant> {
        let host = self.hosts.get(&node)?;
        host.answered.max(host.trickled)
    }

    /// Returns true if any host has answered in this silence.
    pub(super) fn has_answer(&self) -> bool {
        self.hosts.values().any(|host| host.answered.is_some())
    }

    /// Returns those of `others` to ping now: the watched ones that haven't answered, or all such if `is_alarmed`. After a `stall`
    /// of this process, in which it asked nobody, they all get their time again.
    pub(super) fn ask(
        &mut self,
        now: Instant,
        others: &[NodeId],
        is_alarmed: bool,
        stall: Duration,
    ) -> Vec<NodeId> {
        let (began, last) = self.silence.unwrap_or((now, now));
        (self.silence, self.is_marked) = (Some((began, now)), true);
        let mut pings = Vec::new();
        for (node, host) in &mut self.hosts {
            let is_meant = is_alarmed || self.watched.contains(node);
            if is_meant && host.answered.is_none() && others.contains(node) {
                let asked = host.asked.filter(|_| now.since(last) <= stall);
                host.asked = asked.or(Some(now));
                pings.push(*node);
            }
        }
        pings
    }

    /// Returns those of `others` whose hosts have been silent for `period` since another one answered. The delay of that answer
    /// shows how slow this node's own link is.
    pub(super) fn silent(
        &self,
        now: Instant,
        others: &[NodeId],
        is_alarmed: bool,
        period: Duration,
    ) -> Vec<NodeId> {
        let answers = self.hosts.values();
        let Some((answered, asked)) = answers.filter_map(|it| it.answered.zip(it.asked)).min()
        else {
            return Vec::new();
        };
        let period = period.max(answered.since(asked) * 2);
        // The queue may be on the way to this node, and then holds up the answers of all hosts.
        let is_queued = self
            .trickled
            .is_some_and(|at| now < at + period * ONE_WAY_FACTOR);
        let is_silent = |node: &&NodeId| {
            self.hosts.get(node).is_some_and(|host| {
                let is_judged =
                    host.trust == Trust::Full || is_alarmed && host.trust == Trust::Some;
                let factor = if host.spoke || is_queued {
                    ONE_WAY_FACTOR
                } else {
                    1
                };
                let period = (period * factor).max(host.round_trip * 4);
                let is_over = |asked: Instant| asked.max(answered) + period <= now;
                is_judged && host.answered.is_none() && host.asked.is_some_and(is_over)
            })
        };
        others.iter().filter(is_silent).copied().collect()
    }
}

#[cfg(test)]
mod tests;
