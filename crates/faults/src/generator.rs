//! Draws the faults of a run from a seed: their kinds, the hosts that they hit, and their times.
//!
//! A test describes its limits in a [`FaultGenerator`], and gets a list of [`Fault`]s.

use std::ops::Range;
use std::time::Duration;

use crate::{DutyCycle, Fault, FaultKind, Rng};

/// The on and off times of intermittent faults, in milliseconds. They imitate a CPU quota, short
/// hiccups, long hiccups, and a loose cable.
const DUTY_CYCLES: [(u64, u64); 4] = [(80, 20), (300, 700), (980, 20), (500, 500)];

/// The rates of packet loss to choose from, per thousand.
const LOSS_PERMILLE: [u32; 3] = [20, 100, 300];

/// Draws between one and `most` of these kinds, possibly with repetitions.
///
/// Runs that each leave out most kinds find more bugs than runs with all kinds (Groce and others,
/// "Swarm Testing").
pub fn swarm(rng: &mut Rng, kinds: &[FaultKind], most: u64) -> Vec<FaultKind> {
    if kinds.is_empty() {
        return Vec::new();
    }
    (0..rng.range(1, most)).map(|_| *rng.pick(kinds)).collect()
}

/// Draws a minority of the hosts. The result may name a host more than once.
pub fn minority(rng: &mut Rng, hosts: u32) -> Vec<u32> {
    let all: Vec<_> = (1..=hosts).collect();
    (0..hosts.saturating_sub(1) / 2)
        .map(|_| *rng.pick(&all))
        .collect()
}

/// Draws the faults of a run within these limits. In each list, a value that is repeated is drawn
/// more often.
#[derive(Clone, Debug)]
pub struct FaultGenerator {
    /// The number of hosts.
    pub hosts: u32,
    /// The hosts that faults may hit. Default: all.
    pub victims: Vec<u32>,
    /// The kinds of fault.
    pub kinds: Vec<FaultKind>,
    /// The period in which faults begin, counted from the start of the run.
    pub time: Range<Duration>,
    /// Upper limits for a fault's length. Each fault first draws one of these limits, so that short
    /// faults are as frequent as long faults.
    pub lengths: Vec<Duration>,
    /// The upper limit for [`Fault::delay`]. Default: zero.
    pub delay_max: Duration,
    /// How many pauses and cuts in a thousand are intermittent. Default: none.
    pub intermittent_permille: u32,
    /// How many faults in a thousand begin soon after another fault, while the cluster is still
    /// reacting to it, and within which time. Default: none.
    pub clustering: (u32, Duration),
    /// The number of hosts that may [lose data](FaultKind::loses_data). Default: all.
    pub damaged_max: usize,
    /// Sets of kinds that exclude each other: a run has at most one fault of each set. Default:
    /// none.
    pub exclusive: &'static [&'static [FaultKind]],
}

impl FaultGenerator {
    /// Creates a generator for `hosts` hosts. The other fields get their defaults.
    #[must_use]
    pub fn new(
        hosts: u32,
        kinds: &[FaultKind],
        time: Range<Duration>,
        lengths: &[Duration],
    ) -> Self {
        Self {
            hosts,
            victims: (1..=hosts).collect(),
            kinds: kinds.to_vec(),
            time,
            lengths: lengths.to_vec(),
            delay_max: Duration::ZERO,
            intermittent_permille: 0,
            clustering: (0, Duration::ZERO),
            damaged_max: usize::MAX,
            exclusive: &[],
        }
    }

    /// Draws one fault that begins at `start`.
    ///
    /// # Panics
    /// Panics if there is no kind, no victim or no length.
    pub fn one(&self, rng: &mut Rng, start: Duration) -> Fault {
        let (kind, host) = (*rng.pick(&self.kinds), *rng.pick(&self.victims));
        let fault = self.draw_peer_and_length(rng, kind, host, start);
        self.draw_details(rng, fault)
    }

    /// Draws up to `count` faults at independent times, in the order of their beginnings. A host
    /// may have several faults at once.
    pub fn overlapping(&self, rng: &mut Rng, count: u64) -> Vec<Fault> {
        let mut starts = Vec::new();
        for _ in 0..count {
            let start = self.clustered_start(rng, &starts);
            let length = self.time.end.saturating_sub(self.time.start);
            starts.push(start.unwrap_or_else(|| self.time.start + rng.duration(length)));
        }
        starts.sort_unstable();
        let (mut faults, mut damaged) = (Vec::<Fault>::new(), Vec::new());
        for start in starts.into_iter().filter(|_| !self.kinds.is_empty()) {
            let (kind, mut host) = (*rng.pick(&self.kinds), *rng.pick(&self.victims));
            // Only a limited number of hosts may lose data, or no protocol could keep the data.
            if kind.loses_data() && !damaged.contains(&host) {
                if damaged.len() < self.damaged_max {
                    damaged.push(host);
                } else if let Some(&first) = damaged.first() {
                    host = first;
                } else {
                    continue;
                }
            }
            let fault = self.draw_peer_and_length(rng, kind, host, start);
            let mut sets = self.exclusive.iter().filter(|set| set.contains(&kind));
            if !sets.any(|set| faults.iter().any(|it| set.contains(&it.kind))) {
                faults.push(self.draw_details(rng, fault));
            }
        }
        faults
    }

    /// Gives each victim one fault after another, all of which end within [`Self::time`]. Before
    /// each fault, the victim is left alone for a random time up to one of `rests`. The faults of
    /// different victims overlap.
    pub fn in_turn(&self, rng: &mut Rng, rests: &[Duration]) -> Vec<Fault> {
        let rest = |rng: &mut Rng| {
            let longest = *rng.pick(rests);
            Duration::from_millis(1) + rng.duration(longest)
        };
        let (mut faults, mut changes) = (Vec::new(), Vec::new());
        for &host in self.victims.iter().filter(|_| !self.kinds.is_empty()) {
            let first = self.clustered_start(rng, &changes);
            let mut at = first.unwrap_or_else(|| self.time.start + rest(rng));
            while at < self.time.end {
                let kind = *rng.pick(&self.kinds);
                let mut fault = self.draw_peer_and_length(rng, kind, host, at);
                fault.time.end = fault.time.end.min(self.time.end);
                changes.extend([at, fault.time.end]);
                at = fault.time.end + rest(rng);
                faults.push(self.draw_details(rng, fault));
            }
        }
        faults
    }

    /// Returns a time soon after one of the times in `earlier`, with the probability in
    /// [`Self::clustering`]. Otherwise returns `None`.
    fn clustered_start(&self, rng: &mut Rng, earlier: &[Duration]) -> Option<Duration> {
        let (share, within) = self.clustering;
        let is_bunched = !earlier.is_empty() && rng.chance(share);
        is_bunched.then(|| self.time.end.min(*rng.pick(earlier) + rng.duration(within)))
    }

    /// Draws a fault's second host and its length.
    fn draw_peer_and_length(
        &self,
        rng: &mut Rng,
        kind: FaultKind,
        host: u32,
        start: Duration,
    ) -> Fault {
        let others = (1..=self.hosts).filter(|it| *it != host || self.hosts == 1);
        let other = *rng.pick(&others.collect::<Vec<_>>());
        let longest = *rng.pick(&self.lengths);
        let end = start + Duration::from_millis(1) + rng.duration(longest);
        Fault {
            other,
            ..Fault::new(kind, host, start..end)
        }
    }

    /// Draws a fault's remaining fields. They follow from the fault's own seed, so that adding a
    /// field later doesn't change the other faults of a run.
    fn draw_details(&self, rng: &mut Rng, fault: Fault) -> Fault {
        let seed = rng.bits();
        let mut own = Rng::new(!seed);
        let (present, absent) = *own.pick(&DUTY_CYCLES);
        let [present, absent] = [present, absent].map(Duration::from_millis);
        let may_be_intermittent = matches!(
            fault.kind,
            FaultKind::Pause | FaultKind::Cut | FaultKind::SendOnly
        );
        Fault {
            delay: own.duration(self.delay_max),
            permille: *own.pick(&LOSS_PERMILLE),
            duty_cycle: (may_be_intermittent && own.chance(self.intermittent_permille))
                .then_some(DutyCycle { present, absent }),
            seed,
            ..fault
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn generator(kinds: &[FaultKind]) -> FaultGenerator {
        FaultGenerator::new(5, kinds, SECOND..SECOND * 20, &[SECOND * 3])
    }

    #[test]
    fn data_is_lost_on_no_more_hosts_than_allowed() {
        let generator = FaultGenerator {
            damaged_max: 2,
            exclusive: &[&[FaultKind::Twin]],
            ..generator(&[FaultKind::Wiped, FaultKind::Twin, FaultKind::Cut])
        };
        let faults = generator.overlapping(&mut Rng::new(1), 100);
        let hosts = |loses_data| {
            let such = faults
                .iter()
                .filter(|it| it.kind.loses_data() == loses_data);
            such.map(|it| it.host).collect::<BTreeSet<_>>().len()
        };
        assert_eq!((hosts(true), hosts(false)), (2, 5));
        assert_eq!(
            faults
                .iter()
                .filter(|it| it.kind == FaultKind::Twin)
                .count(),
            1
        );
    }

    #[test]
    fn faults_in_turn_spare_the_other_hosts_and_end_in_time() {
        let generator = FaultGenerator {
            victims: vec![2, 4],
            clustering: (500, SECOND),
            ..generator(&[FaultKind::Cut])
        };
        for seed in 0..20 {
            let faults = generator.in_turn(&mut Rng::new(seed), &[SECOND]);
            let is_within =
                |it: &Fault| it.host.is_multiple_of(2) && it.time.end <= generator.time.end;
            assert!(faults.len() > 3 && faults.iter().all(is_within));
            assert!(
                faults
                    .windows(2)
                    .all(|it| it[0].host != it[1].host || it[0].time.end < it[1].time.start)
            );
        }
    }
}
