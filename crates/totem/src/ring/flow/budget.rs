//! Limits the bytes of a rotation to what the network carries in a third of the token's timeout.
//!
//! Totem counts packets, but over knet one may have 64 KiB. On a narrow link a backlog then delays the token beyond its timeout, and
//! again in each recovery. The remedy is that of the timed token (Grow, 1982): a member only sends as much as the token is early.

use core::time::Duration;

/// A rotation may always carry this many bytes, and so may the first of a ring.
const BYTES_MIN: usize = 48 << 10;

#[derive(Clone, Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(in crate::ring) struct Budget {
    /// Bytes that a rotation can carry, going by the last one that was busy.
    capacity: usize,
    /// Bytes that this node may still send before the next visit; `None` if there is no limit.
    left: Option<usize>,
}

impl Budget {
    /// Begins a visit, after a `rotation` in which all members together have sent `carried` bytes.
    pub(in crate::ring) fn renew(&mut self, carried: usize, rotation: Duration, token: Duration) {
        // Fewer bytes say more about the distance than about the rate.
        if carried >= BYTES_MIN / 2 {
            let bytes = carried as u128 * (token / 3).as_micros() / rotation.as_micros().max(1);
            self.capacity = usize::try_from(bytes).unwrap_or(usize::MAX);
        }
        self.left = Some(self.capacity.max(BYTES_MIN).saturating_sub(carried));
    }

    /// Returns true if another packet may be sent, however long.
    pub(in crate::ring) fn has_room(&self) -> bool {
        self.left != Some(0)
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
        for (carried, millis, left) in [
            (0, 1, BYTES_MIN),
            (100_000, 100, 400_000),
            (0, 900, 500_000),
            (100_000, 500, 0),
            (40_000, 900, BYTES_MIN - 40_000),
        ] {
            budget.renew(
                carried,
                Duration::from_millis(millis),
                Duration::from_millis(1500),
            );
            assert_eq!(budget.left, Some(left), "{carried} bytes in {millis} ms");
        }
    }
}
