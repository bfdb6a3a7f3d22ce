//! Limits the bytes of a rotation, so that the token doesn't wait long behind them.
//!
//! Totem counts packets, but over knet one may have 64 KiB. On a narrow link a burst then outlasts a lease, and a backlog outlasts the
//! token's timeout, again in each recovery. The remedy is that of the timed token (Grow, 1982): a member only sends as much as the token
//! is early.

use core::time::Duration;

use super::length::PACKET_MIN;
use crate::tuning::{BYTE_TIME_MAX, MARGIN, PROBE_AFTER, PROBE_PERIOD, ROTATION_BYTES_MIN};

/// Fewer bytes say more about the distance than about the rate.
const BUSY_MIN: usize = ROTATION_BYTES_MIN / 2;

/// The rotations in which members send nothing, to measure the distance anew. Each member then sees the three empty rotations that
/// replace its `light` and `previous`.
const PROBE_LENGTH: u32 = 4;

/// The load and the time between two visits of the token.
#[derive(Clone, Copy, Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(in crate::ring) struct Rotation {
    /// Bytes that all members together have sent.
    pub(in crate::ring) carried: usize,
    pub(in crate::ring) length: Duration,
    /// The token may have rested for so long.
    pub(in crate::ring) rest: Duration,
}

#[derive(Clone, Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(in crate::ring) struct Budget {
    /// The lengths of the last two rotations in which the token didn't rest, had they carried nothing.
    light: [Duration; 2],
    /// The last rotation. What was sent between visits may only delay the next one, so the two are judged together.
    previous: Rotation,
    /// Bytes that a rotation can carry.
    capacity: usize,
    /// Rotations in a row that few bytes seem to have slowed, and the visits that are left of a probe.
    pinched: u32,
    probing: u32,
    /// True if the last rotation has left this node less than an equal share.
    is_short: bool,
    /// Bytes that this node may still send before the next visit; `None` if there is no limit.
    left: Option<usize>,
}

impl Budget {
    /// Returns the length of a rotation without load.
    pub(in crate::ring) fn distance(&self) -> Duration {
        self.light[0].min(self.light[1])
    }

    /// Begins a visit. Messages should lengthen a rotation by no more than `target`.
    pub(in crate::ring) fn renew(&mut self, rotation: Rotation, target: Duration, members: usize) {
        let Rotation {
            carried,
            length,
            rest,
        } = rotation;
        let previous = core::mem::replace(&mut self.previous, rotation);
        let load = previous.carried;
        // A distance that has just shrunk would hide as long a queue.
        let distance = self.distance().min(length);
        let queued = (previous.length + length).saturating_sub(distance * 2);
        if load >= BUSY_MIN {
            let fits = load as u128 * target.as_micros() / queued.as_micros().max(1);
            let most = load.saturating_mul(MARGIN as usize);
            let fits = usize::try_from(fits).map_or(most, |fits| fits.min(most));
            let is_late = queued > target + previous.rest + rest;
            self.capacity = if is_late {
                fits
            } else {
                fits.max(self.capacity)
            };
        }
        if rest.is_zero() {
            self.note_distance(length, load.max(carried));
        }
        let is_pinched = (BUSY_MIN..ROTATION_BYTES_MIN * MARGIN as usize)
            .contains(&load.max(carried))
            && queued > target / 4 + previous.rest + rest;
        self.pinched = if is_pinched {
            self.pinched.saturating_add(1)
        } else {
            0
        };
        let capacity = self.capacity.max(ROTATION_BYTES_MIN);
        let left = capacity.saturating_sub(carried);
        // Members that take the network for wider would otherwise starve this one.
        let share = capacity / members.max(1);
        let was_short = core::mem::replace(&mut self.is_short, left < share);
        self.left = Some(if was_short { left.max(share) } else { left });
    }

    /// Gives up this visit if the distance has to be measured anew. All members count the same `rotation`.
    pub(in crate::ring) fn probe(&mut self, rotation: u32) {
        if self.pinched >= PROBE_AFTER && rotation.is_multiple_of(PROBE_PERIOD) {
            self.probing = PROBE_LENGTH;
        }
        if self.probing > 0 {
            (self.probing, self.left) = (self.probing - 1, Some(0));
        }
    }

    fn note_distance(&mut self, mut length: Duration, bytes: usize) {
        if bytes >= BUSY_MIN {
            let queued_max = BYTE_TIME_MAX * u32::try_from(bytes).unwrap_or(u32::MAX);
            length = self
                .distance()
                .clamp(length.saturating_sub(queued_max), length);
        }
        self.light = [self.light[1], length];
    }

    /// Returns true if another packet may be sent.
    pub(in crate::ring) fn has_room(&self) -> bool {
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
                    rest,
                },
                Duration::from_millis(100),
                5,
            );
            assert_eq!(budget.left, Some(left), "{case}");
        }
    }
}
