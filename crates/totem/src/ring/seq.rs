//! The 32-bit sequence numbers of messages and tokens. A long-lived ring wraps them around, so they
//! are compared by their distance, never with `<`.

use core::fmt;

/// A message's or token's sequence number on a ring; compared by distance, so that 0 follows
/// `u32::MAX`.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Seq(pub u32);

impl Seq {
    /// Returns the previous number.
    #[must_use]
    pub const fn previous(self) -> Self {
        Self(self.0.wrapping_sub(1))
    }

    /// Returns the next number.
    #[must_use]
    pub const fn next(self) -> Self {
        self.plus(1)
    }

    /// Returns the number `n` after this one.
    #[must_use]
    pub const fn plus(self, n: u32) -> Self {
        Self(self.0.wrapping_add(n))
    }

    /// Returns true if this comes after `other`, at a distance of less than 2³¹.
    #[must_use]
    pub const fn follows(self, other: Self) -> bool {
        self.0 != other.0 && self.0.wrapping_sub(other.0) < 1 << 31
    }

    /// Returns the distance from `base` to this; wraps if this comes before `base`.
    #[must_use]
    pub const fn ahead_of(self, base: Self) -> u32 {
        self.0.wrapping_sub(base.0)
    }

    /// Returns the later of the two.
    #[must_use]
    pub const fn later(self, other: Self) -> Self {
        if self.follows(other) { self } else { other }
    }

    /// Returns the earlier of the two.
    #[must_use]
    pub const fn earlier(self, other: Self) -> Self {
        if self.follows(other) { other } else { self }
    }
}

impl fmt::Debug for Seq {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::Seq;

    #[test]
    fn zero_follows_the_number_before_the_first() {
        assert!(Seq(0).follows(Seq(u32::MAX)));
        assert!(!Seq(0).previous().follows(Seq(0)));
        assert!(!Seq(7).follows(Seq(7)));
        assert_eq!(Seq(3).later(Seq(u32::MAX - 1)), Seq(3));
        assert_eq!(Seq(3).earlier(Seq(5)), Seq(3));
    }
}
