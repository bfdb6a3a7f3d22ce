//! The lengths of leases that follow from the ring's timers.

use core::time::Duration;

use ringwright_totem::ring::Conditions;
use ringwright_totem::ring::timing::Timing;
use ringwright_totem::tuning::{
    CHANGE_ROTATIONS, GRAIN, LEASE_EXTENSION_MAX, MARGIN, REPEATS, VOUCH_REQUESTS,
};
use serde::{Deserialize, Serialize};

/// Minimum configurable lease where kernels count lifetimes in whole seconds. A single late renewal must not lose
/// the resource. If all members end leases exactly, their default lease may be shorter.
pub const LEASE_MIN: Duration = Duration::from_secs(3);

/// The lengths that follow from the timers.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Lengths {
    /// In a fast ring whose members vouch for each other, a lease only covers the time without a ring: suspects' time to answer and
    /// three lost JOINs. `None` if a dead host isn't noticed early, or the lease wouldn't be shorter.
    brief: Option<Duration>,
    /// In another fast ring, a holder keeps its resources while the ring declares another node failed, even if three JOINs are lost.
    pub(crate) fast: Duration,
    /// In a patient ring, a holder keeps them as long as it keeps its place; with a corosync member, whose token rests longer.
    patient: Duration,
    with_corosync: Duration,
    /// No default lease is longer.
    pub(crate) limit: Duration,
}

impl Lengths {
    /// Evidence is dated one token visit before the last, and renewed some time after it arrived. A kernel that isn't `exact`
    /// removes an address up to two seconds early: it counts whole seconds, and may be one late.
    pub(crate) fn new(timing: &Timing, exact: bool) -> Self {
        let detection = timing.detection();
        let forming = timing.join() * 3 + GRAIN;
        let for_kernel = |lease: Duration| {
            if exact {
                return lease;
            }
            let lease = lease + Duration::from_secs(2);
            let started = u64::from(lease.subsec_nanos() > 0);
            Duration::from_secs(lease.as_secs() + started).max(LEASE_MIN)
        };
        let kept = timing.outage() + forming;
        let fast = for_kernel(kept + timing.rest().max(kept / (REPEATS - 1)));
        let kept = timing.token() + timing.consensus() + forming;
        let patient = |rest| kept + kept / (REPEATS - 1) + rest;
        let limit = for_kernel(patient(timing.hold()) + LEASE_EXTENSION_MAX);
        // An idle ring's evidence, up to two rests old, must not be older than half of a lease.
        let kept = detection.suspect_timeout + forming;
        let brief = (kept + kept / (VOUCH_REQUESTS - 1)).max(timing.rest() * 9 / 2);
        let is_early = !detection.unreachable.is_zero() && !detection.suspect_timeout.is_zero();
        Self {
            brief: (exact && is_early && brief < fast).then_some(brief),
            fast: fast.min(limit),
            patient: for_kernel(patient(timing.rest())),
            with_corosync: for_kernel(patient(timing.hold())),
            limit,
        }
    }

    /// Returns the length for a ring in these conditions. It grows in steps, so that it rarely has to be announced.
    pub(crate) fn needed(&self, conditions: Conditions, is_vouched: bool) -> Duration {
        let brief = self.brief.filter(|_| is_vouched && !conditions.is_patient);
        // A lease has to outlast the age of its evidence and a request for vouchers, or without vouchers, a change of the ring.
        let (length, delays) = match brief {
            Some(brief) => (brief, MARGIN),
            None if conditions.has_corosync => (self.with_corosync, CHANGE_ROTATIONS),
            None if conditions.is_patient => (self.patient, CHANGE_ROTATIONS),
            None => (self.fast, CHANGE_ROTATIONS),
        };
        let slow = conditions.delay * delays;
        let steps = u32::try_from(slow.as_nanos() / (GRAIN * 4).as_nanos()).unwrap_or(u32::MAX);
        let more = match steps {
            0 => Duration::ZERO,
            _ => GRAIN * 4 * (2 << steps.ilog2().min(16)),
        };
        (length + more).min(self.limit)
    }
}

#[cfg(test)]
mod tests {
    use ringwright_totem::ring::timing::TimingKeys;

    use super::*;

    #[test]
    fn lengths_follow_the_mode_and_the_delay() {
        let lengths = Lengths::new(&Timing::new(3), true);
        let millis = |is_patient, has_corosync, is_vouched, delay| {
            let conditions = Conditions {
                is_patient,
                has_corosync,
                delay: Duration::from_millis(delay),
            };
            lengths.needed(conditions, is_vouched).as_millis()
        };
        assert_eq!(millis(false, false, true, 1), 457);
        assert_eq!(millis(false, false, true, 225), 2057);
        assert_eq!(millis(false, false, false, 1), 2668);
        assert_eq!(millis(true, false, true, 1), 8878);
        assert_eq!(millis(true, true, false, 1), 9463);
        assert_eq!(millis(true, true, false, 3650), lengths.limit.as_millis());
    }

    #[test]
    fn a_lease_outlasts_the_loss_of_another_node() {
        let keys = TimingKeys {
            token: Some(1000),
            ..TimingKeys::default()
        };
        let timing = Timing::resolve(&keys, 2).unwrap();
        let [exact, by_seconds] = [true, false].map(|exact| Lengths::new(&timing, exact));
        assert!(exact.fast > timing.outage() + timing.rest());
        assert!(exact.patient > timing.token() + timing.consensus() + timing.rest());
        assert!(by_seconds.fast >= exact.fast + Duration::from_secs(2));
        assert_eq!(by_seconds.brief, None);
    }
}
