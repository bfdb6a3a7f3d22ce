//! Finds a sequencer that is gone or sick, from the answers that the [peers' records](crate::peers)
//! show.
//!
//! While a replica waits for other members, it *checks* their records once a period. Silence is
//! counted in checks, so a member that was paused itself suspects nobody. A node that answers pings
//! may still have left the term. So after a change of the members, or if the commits stop, the
//! replica sends *probes* of its own, and then only the answers to these probes count.
//!
//! An acknowledgement shows as much as the answer to a ping. So a command that comes alone, and is
//! acknowledged and committed in the usual time, needs no pings.

use alloc::collections::BTreeSet;
use core::time::Duration;

use ringwright_map::VecMap;

use crate::format::stored::Voters;
use crate::peers::{PERIOD, Peers, ROUNDS};

/// With each this many voters, the time between two checks grows by [`PERIOD`].
const VOTERS_MAX: usize = 5;
/// Nodes without a vote may be many, so their period is this many times as long.
const NON_VOTER_FACTOR: u32 = 4;
/// While nothing new happens, the period grows by its first length after each [`ROUNDS`] checks, up
/// to this limit.
const PERIOD_MAX: Duration = Duration::from_secs(1);

/// A member is silent once it has not answered for this many checks. If the ring has lost the
/// member too, half as many are enough, whatever the tolerance.
const SILENT_CHECKS: u32 = 10;
/// After this many checks without a commit, the members are probed.
const STALLED_CHECKS: u32 = 5;
/// The sequencer is slow if its delays add up to this much more than five quarters of a majority's.
/// Three lost pings, a stall of 75 ms, or an extra 8 ms on each answer are enough.
const EXCESS: Duration = Duration::from_millis(250);
/// Calls that are closer together than this overlap or soon will, so that their acknowledgements
/// would hide a slow sequencer. They are accompanied by pings.
const CALL_GAP: Duration = Duration::from_millis(100);
/// After a late or missing acknowledgement, all calls are accompanied by pings for this long.
const DOUBT_TIME: Duration = Duration::from_secs(2);
/// A member remembers an *alarm* for this long. An alarm means that the member has left a term
/// because other members were silent or slow.
const ALARM_MEMORY: Duration = Duration::from_secs(10);
/// This many recent alarms are normal. Each further one doubles the tolerance, at most
/// [`DOUBLINGS_MAX`] times.
const ALARMS_FREE: u32 = 2;
/// The tolerance doubles at most this many times.
const DOUBLINGS_MAX: u32 = 4;
/// After a long message, its receiver may need this long to decode and copy it.
const BUSY_TIME: Duration = Duration::from_secs(2);
/// The tolerance under load. The sequencer has the most work, so it answers late whichever node has
/// the role.
const LOAD_TOLERANCE: u32 = 4;
/// Once the role has moved under load, the tolerance is highest while that load lasts, for at most
/// this long.
const MOVE_MEMORY: Duration = Duration::from_mins(10);
/// A sequencer that was given up isn't handed the role back for this long.
const AVOIDANCE: Duration = Duration::from_secs(30);

/// What a member remembers of earlier terms, so that the sequencer's role doesn't go back and
/// forth.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Damping {
    /// When all recent alarms will have been forgotten. Each alarm adds [`ALARM_MEMORY`].
    alarms_forgotten_at: Duration,
    /// Until when a long message may keep a member too busy to answer.
    busy_until: Duration,
    /// When the role last moved to another node.
    pub(crate) moved_at: Option<Duration>,
    /// The sequencers that this member has given up, and until when it avoids them.
    avoided: VecMap<u32, Duration>,
}

impl Damping {
    /// Records that this member has left a term because of members that the ring still has. They
    /// may only have been slow.
    pub(crate) fn on_alarm(&mut self, now: Duration) {
        let limit = now + ALARM_MEMORY * (ALARMS_FREE + DOUBLINGS_MAX);
        self.alarms_forgotten_at = limit.min(self.alarms_forgotten_at.max(now) + ALARM_MEMORY);
    }

    /// Raises the tolerance while a long message is in flight, since a new term would have to send
    /// that message again.
    pub(crate) fn on_long_message(&mut self, now: Duration) {
        self.busy_until = now + BUSY_TIME;
    }

    /// Returns the factor for all limits at which the sequencer's role moves.
    pub(crate) fn tolerance(&self, now: Duration, loaded_since: Option<Duration>) -> u32 {
        let has_moved_under_load = self
            .moved_at
            .zip(loaded_since)
            .is_some_and(|(at, since)| since <= at && now < at + MOVE_MEMORY);
        if now < self.busy_until || has_moved_under_load {
            return 1 << DOUBLINGS_MAX;
        }
        let left = self.alarms_forgotten_at.saturating_sub(now).as_millis();
        let alarms = u32::try_from(left.div_ceil(ALARM_MEMORY.as_millis())).unwrap_or(u32::MAX);
        loaded_since
            .map_or(1, |_| LOAD_TOLERANCE)
            .max(1 << alarms.saturating_sub(ALARMS_FREE).min(DOUBLINGS_MAX))
    }

    /// Records that this member has given up a sequencer, so that it doesn't hand the role back
    /// soon.
    pub(crate) fn avoid_sequencer(&mut self, now: Duration, node: u32) {
        self.avoided.retain(|_, until| *until > now);
        self.avoided.insert(node, now + AVOIDANCE);
    }

    pub(crate) fn avoids(&self, now: Duration, node: u32) -> bool {
        self.avoided.get(&node).is_some_and(|until| *until > now)
    }
}

/// What the checks have shown of one member.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Silence {
    /// The number of checks since the member's last answer.
    checks: u32,
    /// True until the member answers a probe that it was sent.
    is_probed: bool,
}

/// The checks of one member in one term.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Probes {
    /// The members that were checked.
    members: VecMap<u32, Silence>,
    /// When the first check was made. Earlier pings say nothing about this term's sequencer.
    first_at: Option<Duration>,
    /// When the last check was made.
    last_at: Duration,
    /// The time between two checks, before it grows.
    period: Duration,
    /// The number of checks since the last call, commit or [request](Probes::request); `None`
    /// before the first.
    idle_checks: Option<u32>,
    /// The commit index at the last check.
    committed: u64,
    /// The number of checks since the last commit or the last probes.
    stalled_checks: u32,
    /// True if the next check has to probe all members.
    is_requested: bool,
    /// The number of checks for which this member's last command or read still counts. Without
    /// calls, nobody suffers from a slow sequencer.
    call_checks: u32,
    /// True if the sequencer's delays are approaching the limit, so that the checks continue.
    is_wary: bool,
    /// When this member last issued a command or a read.
    called_at: Option<Duration>,
    /// Until when each check has the sequencer compared with the other voters.
    compares_until: Duration,
    /// The number of checks for which the latest late call still counts against the sequencer.
    late_checks: u32,
    /// What that call stands for: the delays of the pings that it went without.
    late_excess: Duration,
}

impl Probes {
    /// Asks for probes, because other members may have left the term.
    pub(crate) fn request(&mut self) {
        (self.idle_checks, self.is_requested) = (Some(0), true);
    }

    /// This member has issued a command or a read.
    pub(crate) fn on_call(&mut self, now: Duration) {
        (self.idle_checks, self.call_checks) = (Some(0), ROUNDS);
        if self
            .called_at
            .replace(now)
            .is_some_and(|at| now < at + CALL_GAP)
        {
            self.compares_until = self.compares_until.max(now + CALL_GAP);
        }
    }

    /// Returns when the next check is due, if one is. `waits` is true if this member still waits
    /// for others.
    pub(crate) fn due(&self, waits: bool) -> Option<Duration> {
        let is_wanted = waits || self.idle_checks == Some(0) || self.is_wary;
        is_wanted.then(|| {
            self.last_at
                + (self.period * (1 + self.idle_checks.unwrap_or(0) / ROUNDS))
                    .min(PERIOD_MAX.max(self.period))
        })
    }

    /// Begins a check with the answers that the peers' records have got since the last check.
    pub(crate) fn read_records(&mut self, peers: &Peers, committed: u64) {
        for (node, silence) in &mut self.members {
            if !silence.is_probed && peers.has_answered_since(*node, self.last_at) {
                silence.checks = 0;
            }
        }
        if core::mem::replace(&mut self.committed, committed) < committed {
            (self.stalled_checks, self.idle_checks) = (0, Some(0));
        }
    }

    /// Ends a check: has the other members pinged if there is a reason, and returns the nodes to
    /// probe. The `suspected` nodes are always probed.
    pub(crate) fn end_check(
        &mut self,
        now: Duration,
        peers: &mut Peers,
        (me, sequencer): (u32, u32),
        voters: &Voters,
        suspected: &BTreeSet<u32>,
    ) -> BTreeSet<u32> {
        // A follower only judges the sequencer.
        let watched = if sequencer == me {
            voters.nodes()
        } else {
            [sequencer].into()
        };
        let scale = u32::try_from(voters.len().div_ceil(VOTERS_MAX)).unwrap_or(1);
        let factor = if voters.contains(me) {
            1
        } else {
            NON_VOTER_FACTOR
        };
        let last_period = core::mem::replace(&mut self.period, PERIOD * scale * factor);
        let probes_all =
            core::mem::take(&mut self.is_requested) || self.stalled_checks >= STALLED_CHECKS;
        self.stalled_checks = if probes_all {
            0
        } else {
            self.stalled_checks + 1
        };
        let (mut probed, mut is_anyone_quiet) = (BTreeSet::new(), false);
        for &node in watched.union(suspected).filter(|it| **it != me) {
            let silence = self.members.entry(node).or_default();
            let rivals = (node == sequencer).then_some(voters);
            let is_quiet = last_period * silence.checks > peers.answer_time(node, rivals);
            is_anyone_quiet |= is_quiet;
            // Once a call is acknowledged, its sequencer may only be waiting for the disks.
            let is_unanswered = |at| !peers.has_answered_since(node, at);
            if is_quiet && self.called_at.is_some_and(is_unanswered) {
                // The other voters have to confirm at least half of the limit by their own pings.
                if now >= self.compares_until {
                    self.late_checks = ROUNDS;
                    self.late_excess = EXCESS / 4 * silence.checks.min(2);
                }
                self.compares_until = now + DOUBT_TIME;
            }
            silence.checks = silence.checks.saturating_add(1);
            silence.is_probed |= probes_all || suspected.contains(&node);
            probed.extend(silence.is_probed.then_some(node));
            self.period = self.period.max(peers.ping_time(node) / 2);
        }
        // The sequencer's own calls don't count: no follower suffers if only the sequencer is busy.
        let has_calls = self.call_checks > 0 && sequencer != me;
        let mut is_lossy = || {
            let timed_out_at = peers.path(sequencer).timed_out_at;
            timed_out_at.is_some_and(|at| now < at + DOUBT_TIME)
        };
        if has_calls && (self.is_wary || now < self.compares_until || is_lossy()) {
            let compared = &watched | &voters.nodes();
            peers.watch(now, &compared, self.period);
            peers.ask_to_compare(&compared, sequencer);
        } else if is_anyone_quiet || !probed.is_empty() {
            peers.watch(now, &watched, self.period);
        }
        self.first_at.get_or_insert(now);
        self.late_checks = self.late_checks.saturating_sub(1);
        (self.last_at, self.call_checks) = (now, self.call_checks.saturating_sub(1));
        self.idle_checks = Some(self.idle_checks.unwrap_or(0).saturating_add(1));
        probed
    }

    /// Forgets the silence of a member that has answered a probe, or has begun anew.
    pub(crate) fn on_answer(&mut self, node: u32) {
        self.members.remove(&node);
    }

    /// Returns false while a node owes the answer to a probe.
    pub(crate) fn has_answered(&self, node: u32) -> bool {
        self.members.get(&node).is_none_or(|it| !it.is_probed)
    }

    /// Returns true if a node seems to be gone.
    pub(crate) fn is_silent(&self, node: u32, is_in_ring: bool, tolerance: u32) -> bool {
        let limit = if is_in_ring {
            SILENT_CHECKS * tolerance
        } else {
            SILENT_CHECKS / 2
        };
        self.members.get(&node).is_some_and(|it| it.checks >= limit)
    }

    /// Compares the sequencer with the other voters. Returns true if this member and a majority of
    /// the voters find it slow.
    pub(crate) fn is_sequencer_slow(
        &mut self,
        now: Duration,
        peers: &Peers,
        (me, sequencer): (u32, u32),
        voters: &Voters,
        tolerance: u32,
    ) -> bool {
        let since = self.first_at.filter(|_| self.call_checks > 0);
        let excess = since.map_or(Duration::ZERO, |since| {
            peers.own_excess(now, since, sequencer, voters)
        });
        let is_late = self.late_checks > 0 && since.is_some();
        let limit = (EXCESS * tolerance).saturating_sub(self.late_excess * u32::from(is_late));
        self.is_wary = is_late || excess > limit / 16;
        excess > limit
            && voters.is_majority(|node, _| {
                node == me || peers.reported_excess(node, sequencer, voters) > limit
            })
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    /// Node 1 has calls for the sequencer 2. `delay` says how long a node's datagrams take. Returns
    /// when node 1 finds the sequencer slow, in ms.
    fn deposed_after(delay: impl Fn(u32, u64) -> Option<u64>) -> Option<u64> {
        let voters = Voters::first((1..=3).map(|node| (node, Some(node.into()))));
        let (mut probes, mut flying) = (Probes::default(), Vec::<(u64, u32, u32, Vec<u8>)>::new());
        let mut nodes = [1, 2, 3].map(|me| Peers::new(me, Vec::new()));
        (0..3000).find(|&ms| {
            let now = Duration::from_millis(ms);
            for (_, from, to, bytes) in flying.extract_if(.., |it| it.0 <= ms) {
                nodes[to as usize - 1].on_datagram(now, from, &bytes);
            }
            if probes.due(true) <= Some(now) {
                probes.on_call(now);
                probes.end_check(now, &mut nodes[0], (1, 2), &voters, &BTreeSet::new());
            }
            for (from, peers) in (1..).zip(&mut nodes) {
                while let Some((to, bytes)) = peers.poll_transmit(now) {
                    flying.extend(delay(from, ms).map(|it| (ms + it, from, to, bytes)));
                }
            }
            probes.is_sequencer_slow(now, &nodes[0], (1, 2), &voters, 1)
        })
    }

    #[test]
    fn only_a_sequencer_that_is_worse_than_the_others_is_given_up() {
        let only_sequencer = |delay: fn(u64) -> Option<u64>| {
            deposed_after(|node, ms| if node == 2 { delay(ms) } else { Some(1) })
        };
        let (far, gone) = (|_| Some(40), |_| None);
        let lossy = |ms| (ms % 50 >= 10).then_some(1);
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
            damping.tolerance(Duration::ZERO, None)
        };
        assert_eq!([(); 7].map(alarm), [1, 1, 2, 4, 8, 16, 16]);
        assert_eq!(damping.tolerance(Duration::from_secs(40), None), 1);
    }
}
