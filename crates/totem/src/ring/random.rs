//! The ring's only source of randomness: a small generator that starts from the caller's seed, so
//! that a run can be replayed. It spreads out JOINs, and picks ring sequence numbers that are
//! unlikely to have been used.

/// The state of an xorshift64* generator.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Random(pub(super) u64);

impl Random {
    pub(super) fn next(&mut self) -> u64 {
        // An xorshift generator never leaves the state 0, and the seed may be 0.
        let mut x = self.0 | 1;
        x ^= x >> 12;
        x ^= x << 25;
        x ^= x >> 27;
        self.0 = x;
        x.wrapping_mul(0x2545_F491_4F6C_DD1D)
    }
}
