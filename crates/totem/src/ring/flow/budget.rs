//! Limits the bytes of a rotation, so that the token doesn't wait long behind them.
//!
//! Totem counts packets, but over knet one may have 64 KiB. On a narrow link a burst then outlasts
//! a lease, and a backlog outlasts the token's timeout, again in each recovery. The remedy is that
//! of the timed token (Grow, 1982): a member only sends as much as the token is early.

use core::time::Duration;

use super::length::PACKET_MIN;
use crate::tuning::{BYTE_TIME_MAX, PROBE_AFTER, PROBE_PERIOD, ROTATION_BYTES_MIN};

/// A measured load is extrapolated by at most this factor.
const EXTRAPOLATION_MAX: usize = 4;

/// A rotation must carry at least this many bytes to measure the bandwidth. The duration of a
/// lighter rotation is mostly latency.
const BUSY_MIN: usize = ROTATION_BYTES_MIN / 2;

/// The number of rotations in which the members send nothing, to measure the base latency again.
/// Each member then sees three empty rotations, which replace its `light` and `previous`.
const PROBE_LENGTH: u32 = 4;

/// The load and the time between two visits of the token.
#[derive(Clone, Copy, Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(in crate::ring) struct Rotation {
    /// Bytes that all members together have sent.
    pub(in crate::ring) carried: usize,
    /// The time between the two visits.
    pub(in crate::ring) length: Duration,
    /// How much of `length` the representative may have held the token.
    pub(in crate::ring) hold_time: Duration,
}

/// This node's estimate of what the network can carry, and its remaining share of that.
#[derive(Clone, Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(in crate::ring) struct Budget {
    /// The durations of the last two rotations in which the token wasn't held, less the time that
    /// their messages took.
    unloaded_rotations: [Duration; 2],
    /// The last rotation. Messages that were sent between visits may only delay the following
    /// rotation, so two rotations are judged together.
    previous: Rotation,
    /// Bytes that a rotation can carry.
    capacity: usize,
    /// The number of consecutive rotations that were slow although they carried few bytes.
    slow_light_rotations: u32,
    /// The number of visits that are left of the present measurement of the base latency.
    probing: u32,
    /// True if the last rotation has left this node less than an equal share.
    is_short: bool,
    /// Bytes that this node may still send before the next visit; `None` if there is no limit.
    left: Option<usize>,
}

impl Budget {
    /// Returns the base latency: the duration of a rotation without any messages.
    pub(in crate::ring) fn base_latency(&self) -> Duration {
        self.unloaded_rotations[0].min(self.unloaded_rotations[1])
    }

    /// Computes this node's budget at the start of a visit. Messages should lengthen a rotation by
    /// no more than `target`.
    pub(in crate::ring) fn renew(&mut self, rotation: Rotation, target: Duration, members: usize) {
        let Rotation {
            carried,
            length,
            hold_time: rest,
        } = rotation;
        let previous = core::mem::replace(&mut self.previous, rotation);
        let load = previous.carried;
        // If the latency has just shrunk, the old estimate would hide a queue of the same length.
        let distance = self.base_latency().min(length);
        let queued = (previous.length + length).saturating_sub(distance * 2);
        if load >= BUSY_MIN {
            let fits = load as u128 * target.as_micros() / queued.as_micros().max(1);
            let most = load.saturating_mul(EXTRAPOLATION_MAX);
            let fits = usize::try_from(fits).map_or(most, |fits| fits.min(most));
            // The capacity only shrinks if the target was really exceeded.
            let is_late = queued > target + previous.hold_time + rest;
            self.capacity = if is_late {
                fits
            } else {
                fits.max(self.capacity)
            };
        }
        // A rotation in which the token was held says nothing about the network's latency.
        if rest.is_zero() {
            self.note_base_latency(length, load.max(carried));
        }
        // A rotation that is slow with so few bytes may mean a narrow link, or members that are far
        // apart. `probe` tells the two apart with empty rotations.
        let is_slow_and_light = (BUSY_MIN..ROTATION_BYTES_MIN * EXTRAPOLATION_MAX)
            .contains(&load.max(carried))
            && queued > target / 4 + previous.hold_time + rest;
        self.slow_light_rotations = if is_slow_and_light {
            self.slow_light_rotations.saturating_add(1)
        } else {
            0
        };
        let capacity = self.capacity.max(ROTATION_BYTES_MIN);
        let left = capacity.saturating_sub(carried);
        // A node that comes short twice in a row takes an equal share anyway. Members with a higher
        // estimate of the capacity would otherwise starve it.
        let share = capacity / members.max(1);
        let was_short = core::mem::replace(&mut self.is_short, left < share);
        self.left = Some(if was_short { left.max(share) } else { left });
    }

    /// Sends nothing at this visit if the base latency has to be measured again. All members count
    /// the same `rotation`, so they pause together.
    pub(in crate::ring) fn probe(&mut self, rotation: u32) {
        if self.slow_light_rotations >= PROBE_AFTER && rotation.is_multiple_of(PROBE_PERIOD) {
            self.probing = PROBE_LENGTH;
        }
        if self.probing > 0 {
            (self.probing, self.left) = (self.probing - 1, Some(0));
        }
    }

    /// Updates the base latency from a rotation that carried `bytes`.
    fn note_base_latency(&mut self, mut length: Duration, bytes: usize) {
        // Of a busy rotation, only the part that the narrowest link can't explain counts as
        // latency.
        if bytes >= BUSY_MIN {
            let queued_max = BYTE_TIME_MAX * u32::try_from(bytes).unwrap_or(u32::MAX);
            length = self
                .base_latency()
                .clamp(length.saturating_sub(queued_max), length);
        }
        self.unloaded_rotations = [self.unloaded_rotations[1], length];
    }

    /// Returns true if another packet may be sent.
    pub(in crate::ring) fn has_bytes_left(&self) -> bool {
        self.left != Some(0)
    }

    /// Returns the bytes that a new packet should have at most.
    pub(in crate::ring) fn packet_max(&self) -> usize {
        self.left.map_or(usize::MAX, |left| left.max(PACKET_MIN))
    }

    pub(in crate::ring) fn spend(&mut self, bytes: usize) {
        self.left = self.left.map(|left| left.saturating_sub(bytes));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_sends_as_much_as_the_token_is_early() {
        let mut budget = Budget::default();
        for (case, carried, millis, left) in [
            ("new", 0, [40, 0], ROTATION_BYTES_MIN),
            ("a pause is no distance", 0, [900, 0], ROTATION_BYTES_MIN),
            ("idle", 0, [40, 0], ROTATION_BYTES_MIN),
            (
                "too early to tell",
                10_000,
                [40, 0],
                ROTATION_BYTES_MIN - 10_000,
            ),
            ("far, but wide", 25_000, [40, 0], 15_000),
            ("it grows fourfold", 50_000, [40, 0], 50_000),
            ("and again", 100_000, [40, 0], 100_000),
            ("the delay comes a rotation later", 100_000, [240, 0], 0),
            ("the others go on", 100_000, [40, 0], 10_000),
            ("a rest is no queue", 0, [340, 300], 50_000),
        ] {
            let [length, rest] = millis.map(Duration::from_millis);
            budget.renew(
                Rotation {
                    carried,
                    length,
                    hold_time: rest,
                },
                Duration::from_millis(100),
                5,
            );
            assert_eq!(budget.left, Some(left), "{case}");
        }
    }
}
