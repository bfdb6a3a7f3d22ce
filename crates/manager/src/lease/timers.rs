//! Computes the default lengths of leases from the ring's timers.
//!
//! A lease must outlast every pause after which its holder is still a member. Otherwise a healthy
//! node would lose its address. Apart from that, it should be short, because a failover waits for
//! it.

use core::time::Duration;

use ringwright_totem::quorum::Exclusivity;
use ringwright_totem::ring::Conditions;
use ringwright_totem::ring::timing::Timing;
use ringwright_totem::tuning::{
    ACK_REQUESTS_MAX, CHANGE_ROTATIONS, LEASE_EXTENSION_MAX, MARGIN, TIMER_ERROR_MAX,
};

/// A lease is renewed this many times within its length, so that a few late renewals don't end it.
pub(super) const RENEWALS: u32 = 16;

/// The shortest lease that can be configured if a member's kernel counts address lifetimes in whole
/// seconds. With this length, a single late renewal doesn't lose the resource. If all members end
/// leases precisely, their default lease may be shorter.
pub const LEASE_MIN: Duration = Duration::from_secs(3);

/// The default lengths of a lease, for each kind of ring.
#[derive(Clone, Copy, Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct LeaseDurations {
    /// The length in a fast ring whose members acknowledge each other's renewals. It only covers
    /// the time without a ring: a suspected node's time to answer, and three lost JOIN messages. It
    /// is `None` if a dead host isn't detected early, or if this length wouldn't be shorter than
    /// `fast`.
    with_acks: Option<Duration>,
    /// The length in any other fast ring. A holder keeps its resources while the ring drops another
    /// node, even if three JOIN messages are lost.
    pub(crate) fast: Duration,
    /// The length in a patient ring. A holder keeps its resources for as long as it would stay a
    /// member.
    patient: Duration,
    /// The length in a ring with a corosync member, which holds an idle token for longer.
    with_corosync: Duration,
    /// The upper limit for all default lengths.
    pub(crate) limit: Duration,
    /// How long the vote of a quorum device may take; zero without a device. No lease is shorter.
    pub(crate) vote_delay: Duration,
}

impl LeaseDurations {
    /// Computes the lengths. They allow for evidence being dated one token visit back, and for the
    /// time until it is used for a renewal.
    ///
    /// `exact` is false if the kernel may remove an address up to two seconds early, because it
    /// counts lifetimes in whole seconds and its timer may be a second late.
    pub(crate) fn new(timing: &Timing, quorum: &Exclusivity, exact: bool) -> Self {
        // A new ring only has quorum once the device has voted, and the device's server first waits
        // for the lost node. That wait runs beside the ring's own timeouts.
        let vote_delay = quorum.device.map_or(Duration::ZERO, |device| device.delay);
        let detection = timing.detection();
        let forming = timing.join() * 3 + TIMER_ERROR_MAX;
        let for_kernel = |lease: Duration| {
            if exact {
                return lease;
            }
            let lease = lease + Duration::from_secs(2);
            let started = u64::from(lease.subsec_nanos() > 0);
            Duration::from_secs(lease.as_secs() + started).max(LEASE_MIN)
        };
        let kept = timing.outage().max(vote_delay) + forming;
        let fast = for_kernel(kept + timing.hold_time().max(kept / (RENEWALS - 1)));
        let kept = (timing.token() + timing.consensus()).max(vote_delay) + forming;
        let patient = |rest| kept + kept / (RENEWALS - 1) + rest;
        let limit = for_kernel(patient(timing.hold()) + LEASE_EXTENSION_MAX);
        // On an idle ring, the evidence is up to two token hold times old. It must not be older
        // than half of a lease.
        let kept = detection.suspect_timeout + forming;
        let brief = (kept + kept / (ACK_REQUESTS_MAX - 1)).max(timing.hold_time() * 9 / 2);
        let is_early = !detection.unreachable.is_zero() && !detection.suspect_timeout.is_zero();
        Self {
            with_acks: (exact && is_early && brief < fast).then_some(brief),
            fast: fast.min(limit),
            patient: for_kernel(patient(timing.hold_time())),
            with_corosync: for_kernel(patient(timing.hold())),
            limit,
            vote_delay,
        }
    }

    /// Returns the length for a ring in these conditions. On a slow network it grows in large
    /// steps, so that a new length rarely has to be announced.
    pub(crate) fn needed_length(&self, conditions: Conditions, can_get_acks: bool) -> Duration {
        let brief = self
            .with_acks
            .filter(|_| can_get_acks && !conditions.is_patient);
        // With acknowledgements, a lease has to outlast the age of its evidence and one request.
        // Without them, it has to outlast a change of the ring.
        let (length, delays) = match brief {
            Some(brief) => (brief, MARGIN),
            None if conditions.has_corosync => (self.with_corosync, CHANGE_ROTATIONS),
            None if conditions.is_patient => (self.patient, CHANGE_ROTATIONS),
            None => (self.fast, CHANGE_ROTATIONS),
        };
        let slow = conditions.delay * delays;
        let steps =
            u32::try_from(slow.as_nanos() / (TIMER_ERROR_MAX * 4).as_nanos()).unwrap_or(u32::MAX);
        let more = match steps {
            0 => Duration::ZERO,
            // The extension is rounded up to a power of two, so that a fluctuating delay rarely
            // changes it.
            _ => TIMER_ERROR_MAX * 4 * (2 << steps.ilog2().min(16)),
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
        let lengths = LeaseDurations::new(&Timing::new(3), &Exclusivity::default(), true);
        let millis = |is_patient, has_corosync, can_get_acks, delay| {
            let conditions = Conditions {
                is_patient,
                has_corosync,
                delay: Duration::from_millis(delay),
            };
            lengths.needed_length(conditions, can_get_acks).as_millis()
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
        let [exact, by_seconds] =
            [true, false].map(|exact| LeaseDurations::new(&timing, &Exclusivity::default(), exact));
        assert!(exact.fast > timing.outage() + timing.hold_time());
        assert!(exact.patient > timing.token() + timing.consensus() + timing.hold_time());
        assert!(by_seconds.fast >= exact.fast + Duration::from_secs(2));
        assert_eq!(by_seconds.with_acks, None);
    }
}
