//! Measures how promptly the other members answer, and so finds a sequencer that is gone or sick.
//!
//! A member sends a *round* of probes to all voters at once, and only while it has a reason: an idle replica sends nothing. Silence is
//! counted in rounds, so a member that was paused itself suspects nobody. Slowness is relative to the other voters' answers to the same
//! rounds, so neither a slow network nor a stall of the whole machine counts against the sequencer.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_map::VecMap;

use crate::format::stored::Voters;

/// The shortest time between two rounds. It is longer on a slow path, and for more than [`VOTERS_MAX`] voters.
const PERIOD: Duration = Duration::from_millis(10);
/// With each this many voters, the time between two rounds grows by [`PERIOD`].
const VOTERS_MAX: usize = 5;
/// Nodes without a vote may be many, so their period is this many times as long.
const NON_VOTER_FACTOR: u32 = 4;
/// While nothing new happens, the period grows by its first length after each [`ROUNDS`] rounds, up to this limit.
const PERIOD_MAX: Duration = Duration::from_secs(1);
/// The number of rounds by which the members are compared.
const ROUNDS: u32 = 32;
/// A member is silent once it has answered none of this many rounds. If the ring has lost the member too, half as many are enough,
/// whatever the tolerance.
const SILENT_ROUNDS: u32 = 10;
/// A probe that is lost counts as an answer after this many periods.
const LOST_PERIODS: u32 = 10;
/// The sequencer is slow if its delays add up to this much more than five quarters of a majority's. Three lost probes, a stall of 75 ms, or
/// an extra 8 ms on each answer are enough.
const EXCESS: Duration = Duration::from_millis(250);
/// A member remembers an *alarm* for this long. An alarm means that the member has left a term because other members were silent or slow.
const ALARM_MEMORY: Duration = Duration::from_secs(10);
/// This many recent alarms are normal. Each further one doubles the tolerance, at most [`DOUBLINGS_MAX`] times.
const ALARMS_FREE: u32 = 2;
/// The tolerance doubles at most this many times.
const DOUBLINGS_MAX: u32 = 4;
/// After a long message, its receiver may need this long to decode and copy it.
const BUSY_TIME: Duration = Duration::from_secs(2);
/// A sequencer that was given up isn't handed the role back for this long.
const AVOIDANCE: Duration = Duration::from_secs(30);

/// What a member remembers of earlier terms, so that the sequencer's role doesn't go back and forth.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Damping {
    /// When all recent alarms will have been forgotten. Each alarm adds [`ALARM_MEMORY`].
    alarms_forgotten_at: Duration,
    /// Until when a long message may keep a member too busy to answer.
    busy_until: Duration,
    /// The sequencers that this member has given up, and until when it avoids them.
    avoided: VecMap<u32, Duration>,
}

impl Damping {
    /// Records that this member has left a term because of members that the ring still has. They may only have been slow.
    pub(crate) fn on_alarm(&mut self, now: Duration) {
        let limit = now + ALARM_MEMORY * (ALARMS_FREE + DOUBLINGS_MAX);
        self.alarms_forgotten_at = limit.min(self.alarms_forgotten_at.max(now) + ALARM_MEMORY);
    }

    /// Raises the tolerance while a long message is in flight, since a new term would have to send that message again.
    pub(crate) fn on_long_message(&mut self, now: Duration) {
        self.busy_until = now + BUSY_TIME;
    }

    /// Returns the factor for all limits at which the sequencer's role moves.
    pub(crate) fn tolerance(&self, now: Duration) -> u32 {
        if now < self.busy_until {
            return 1 << DOUBLINGS_MAX;
        }
        let left = self.alarms_forgotten_at.saturating_sub(now).as_millis();
        let alarms = u32::try_from(left.div_ceil(ALARM_MEMORY.as_millis())).unwrap_or(u32::MAX);
        1 << alarms.saturating_sub(ALARMS_FREE).min(DOUBLINGS_MAX)
    }

    /// Records that this member has given up a sequencer, so that it doesn't hand the role back soon.
    pub(crate) fn avoid_sequencer(&mut self, now: Duration, node: u32) {
        self.avoided.retain(|_, until| *until > now);
        self.avoided.insert(node, now + AVOIDANCE);
    }

    pub(crate) fn avoids(&self, now: Duration, node: u32) -> bool {
        self.avoided.get(&node).is_some_and(|until| *until > now)
    }
}

/// One probe to each voter, sent at the same time.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Round {
    /// When its probes were sent.
    sent: Duration,
    /// The time that each member took to answer.
    delays: VecMap<u32, Duration>,
}

/// What the probes have shown of one member.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Peer {
    /// The number of rounds since its last answer.
    unanswered: u32,
    /// The member's latest round-trip time. A sudden increase over the previous round trip is capped.
    round_trip: Duration,
    /// True if it finds the sequencer slow.
    suspects: bool,
}

/// The probes of one member in one term.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Probes {
    /// The last [`ROUNDS`] rounds.
    rounds: VecDeque<Round>,
    /// The members that were probed.
    peers: VecMap<u32, Peer>,
    /// The time between two rounds, before it grows.
    period: Duration,
    /// The number of rounds since the last [request](Probes::request); `None` before the first request.
    idle_rounds: Option<u32>,
    /// The number of rounds for which a follower's last command or read still counts. Without such calls, nobody suffers from a slow
    /// sequencer.
    call_rounds: u32,
    /// The number of rounds for which this member's own last command or read still counts.
    own_call_rounds: u32,
    /// True if the sequencer's delays are approaching the limit, so that probing continues.
    is_wary: bool,
    /// True if the sequencer's delays are beyond the limit.
    pub(crate) suspects: bool,
}

impl Probes {
    /// Asks for another round, because something has happened that depends on the other members.
    pub(crate) fn request(&mut self) {
        self.idle_rounds = Some(0);
    }

    /// A follower has issued a command or a read. `is_own` is true if that is this member.
    pub(crate) fn on_call(&mut self, is_own: bool) {
        self.request();
        self.call_rounds = ROUNDS;
        if is_own {
            self.own_call_rounds = ROUNDS;
        }
    }

    /// Returns true if the next round should tell the voters of this member's calls. `is_pending` is true while one has no answer.
    pub(crate) fn has_call(&self, is_pending: bool) -> bool {
        self.own_call_rounds == ROUNDS || is_pending && self.own_call_rounds > 0
    }

    /// Returns when the next round is due, if one is. `waits` is true if this member still waits for others.
    pub(crate) fn due(&self, waits: bool) -> Option<Duration> {
        let idle = self.idle_rounds.unwrap_or(0);
        let is_wanted = waits || self.idle_rounds == Some(0) || self.is_wary;
        let pause = (self.period * (1 + idle / ROUNDS)).min(PERIOD_MAX.max(self.period));
        let last = self.rounds.back();
        is_wanted.then(|| last.map_or(Duration::ZERO, |it| it.sent + pause))
    }

    /// Records a round to these nodes, each with the round trip of its stream. The period follows the nodes for which `matters` holds.
    pub(crate) fn begin_round(
        &mut self,
        now: Duration,
        targets: impl Iterator<Item = (u32, Duration)>,
        matters: impl Fn(u32) -> bool,
        (voters, is_voter): (usize, bool),
    ) {
        let scale = u32::try_from(voters.div_ceil(VOTERS_MAX)).unwrap_or(1);
        self.period = PERIOD * scale * if is_voter { 1 } else { NON_VOTER_FACTOR };
        for (node, round_trip) in targets {
            let first = || Peer {
                round_trip,
                ..Peer::default()
            };
            let peer = self.peers.entry(node).or_insert_with(first);
            peer.unanswered = peer.unanswered.saturating_add(1);
            if matters(node) {
                self.period = self.period.max(peer.round_trip / 2);
            }
        }
        if self.rounds.len() == ROUNDS as usize {
            self.rounds.pop_front();
        }
        self.call_rounds = self.call_rounds.saturating_sub(1);
        self.own_call_rounds = self.own_call_rounds.saturating_sub(1);
        let delays = VecMap::new();
        self.rounds.push_back(Round { sent: now, delays });
        self.idle_rounds = Some(self.idle_rounds.unwrap_or(0).saturating_add(1));
    }

    /// A member has answered the probe that was sent at this time.
    pub(crate) fn on_answer(&mut self, now: Duration, from: u32, sent: Duration, suspects: bool) {
        let delay = now.saturating_sub(sent);
        if let Some(peer) = self.peers.get_mut(&from) {
            *peer = Peer {
                unanswered: 0,
                round_trip: delay.min(peer.round_trip * 2 + PERIOD),
                suspects,
            };
        }
        if let Some(round) = self.rounds.iter_mut().rfind(|it| it.sent == sent) {
            round.delays.entry(from).or_insert(delay);
        }
    }

    /// Forgets a member that has begun anew.
    pub(crate) fn forget(&mut self, node: u32) {
        self.peers.remove(&node);
    }

    /// Returns true if a node has answered since the last round began.
    pub(crate) fn has_answered(&self, node: u32) -> bool {
        self.peers.get(&node).is_none_or(|it| it.unanswered == 0)
    }

    /// Returns true if a node seems to be gone.
    pub(crate) fn is_silent(&self, node: u32, is_in_ring: bool, tolerance: u32) -> bool {
        let limit = if is_in_ring {
            SILENT_ROUNDS * tolerance
        } else {
            SILENT_ROUNDS / 2
        };
        self.peers
            .get(&node)
            .is_some_and(|it| it.unanswered >= limit)
    }

    /// Compares the sequencer with the other voters. Returns true if a majority of the voters finds it slow, this member included.
    pub(crate) fn judge_sequencer(
        &mut self,
        now: Duration,
        (me, sequencer): (u32, u32),
        voters: &Voters,
        tolerance: u32,
    ) -> bool {
        let total = |node: u32| -> Duration {
            let delay = |round: &Round| {
                let delay = round.delays.get(&node).copied();
                let delay = delay.unwrap_or(now.saturating_sub(round.sent));
                delay.min(self.period * LOST_PERIODS)
            };
            self.rounds.iter().filter(|_| node != me).map(delay).sum()
        };
        let others = voters.iter().filter(|(node, _)| *node != sequencer);
        let mut totals: Vec<_> = others.map(|(node, _)| total(node)).collect();
        totals.sort_unstable();
        // This is the total delay of the slowest voter that a majority without the sequencer would need.
        let needed = totals
            .get(voters.len() / 2)
            .filter(|_| self.call_rounds > 0);
        let excess = needed.map_or(Duration::ZERO, |it| {
            total(sequencer).saturating_sub(*it * 5 / 4)
        });
        (self.is_wary, self.suspects) = (excess > EXCESS / 16, excess > EXCESS * tolerance);
        let agrees = |node| self.peers.get(&node).is_some_and(|it| it.suspects);
        self.suspects && voters.is_majority(|node, _| node == me || agrees(node))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Node 1 probes the sequencer 2 and node 3, which suspects the sequencer. Returns when node 1 gives the sequencer up, in ms.
    fn deposed_after(delay: impl Fn(u32, u64) -> Option<u64>) -> Option<u64> {
        let voters = Voters::first((1..=3).map(|node| (node, Some(node.into()))));
        let (mut probes, mut answers) = (Probes::default(), Vec::new());
        (0..3000).find(|&ms| {
            let now = Duration::from_millis(ms);
            for (_, node, sent) in answers.extract_if(.., |it: &mut (u64, _, _)| it.0 <= ms) {
                probes.on_answer(now, node, sent, true);
            }
            if probes.due(true) > Some(now) {
                return false;
            }
            let is_deposed = probes.judge_sequencer(now, (1, 2), &voters, 1);
            let targets = [2, 3].map(|node| (node, Duration::ZERO)).into_iter();
            probes.on_call(true);
            probes.begin_round(now, targets, |node| node == 2, (3, true));
            answers.extend(
                [2, 3]
                    .iter()
                    .filter_map(|&it| Some((ms + delay(it, ms)?, it, now))),
            );
            is_deposed
        })
    }

    #[test]
    fn only_a_sequencer_that_is_worse_than_the_others_is_given_up() {
        let only_sequencer = |delay: fn(u64) -> Option<u64>| {
            deposed_after(|node, ms| if node == 2 { delay(ms) } else { Some(1) })
        };
        let (far, gone) = (|_| Some(40), |_| None);
        let lossy = |ms| (ms % 50 != 0).then_some(1);
        let throttled = |ms| Some(80_u64.saturating_sub(ms % 100) + 1);
        for delay in [far, gone, lossy, throttled] {
            assert!(only_sequencer(delay).is_some_and(|ms| ms < 300));
            assert_eq!(deposed_after(|_, ms| delay(ms)), None, "all suffer alike");
        }
        let one_stall = |ms| Some(if ms < 40 { 40 - ms } else { 1 });
        assert_eq!(only_sequencer(one_stall), None);
    }

    #[test]
    fn frequent_alarms_raise_the_tolerance_for_a_while() {
        let mut damping = Damping::default();
        let alarm = |()| {
            damping.on_alarm(Duration::ZERO);
            damping.tolerance(Duration::ZERO)
        };
        assert_eq!([(); 7].map(alarm), [1, 1, 2, 4, 8, 16, 16]);
        assert_eq!(damping.tolerance(Duration::from_secs(40)), 1);
    }
}
