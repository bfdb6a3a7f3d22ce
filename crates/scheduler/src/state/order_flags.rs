//! [`OrderFlags`], the effects that two ordered actions have on each other besides their sequence.
//! The module `propagation` applies them.
//!
//! In the comments, "the first" and "the second" are the earlier and the later action.

use core::ops::{BitAnd, BitOr, BitOrAssign, Not};

/// Effects of an ordering "first, then"; several can be combined.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct OrderFlags(u32);

impl OrderFlags {
    /// No ordering at all.
    pub(crate) const NONE: Self = Self(0);
    /// Only the sequence matters, if both happen.
    pub(crate) const OPTIONAL: Self = Self(1 << 0);
    /// Applies only if the first is not part of a migration.
    pub(crate) const UNLESS_FIRST_MIGRATES: Self = Self(1 << 1);
    /// If the second is required, so is the first.
    pub(crate) const REQUIRES_FIRST: Self = Self(1 << 2);
    /// If the first is required, so is the second.
    pub(crate) const REQUIRES_THEN: Self = Self(1 << 3);
    /// Like `REQUIRES_FIRST`, if the second's resource is promoted.
    pub(crate) const PROMOTED_REQUIRES_FIRST: Self = Self(1 << 4);
    /// Like `REQUIRES_FIRST`, if the second is part of a migration.
    pub(crate) const MIGRATION_REQUIRES_FIRST: Self = Self(1 << 5);
    /// If the first cannot run, the second cannot.
    pub(crate) const NEEDS_RUNNABLE_FIRST: Self = Self(1 << 6);
    /// The second stays a pseudo action only if the first can run. Otherwise it becomes a real
    /// action.
    pub(crate) const PSEUDO_IF_FIRST_RUNS: Self = Self(1 << 7);
    /// Like `REQUIRES_THEN`, but only for instances on the first's node.
    pub(crate) const REQUIRES_THEN_ON_NODE: Self = Self(1 << 8);
    /// The second is the probe of a connection. Like `NEEDS_RUNNABLE_FIRST`, unless the first's
    /// resource is already running.
    pub(crate) const PROBE: Self = Self(1 << 9);
    /// A stop before the start of the same resource.
    pub(crate) const RESTART: Self = Self(1 << 10);
    /// The two never run at the same time, so the second waits even though neither needs the other.
    pub(crate) const SERIALIZE: Self = Self(1 << 11);
    /// Applies only if both are on the same node.
    pub(crate) const SAME_NODE: Self = Self(1 << 12);
    /// If the second is required, the first appears in the graph.
    pub(crate) const KEEPS_FIRST_IN_GRAPH: Self = Self(1 << 13);
    /// If the first is required, the second appears in the graph.
    pub(crate) const KEEPS_THEN_IN_GRAPH: Self = Self(1 << 14);
    /// The ordering comes from a mandatory constraint with `symmetrical=false`.
    pub(crate) const ASYMMETRICAL: Self = Self(1 << 15);
    /// Capacity must be freed on the node first.
    pub(crate) const FREES_CAPACITY: Self = Self(1 << 16);
    /// One of several first actions is enough.
    pub(crate) const ONE_OR_MORE: Self = Self(1 << 17);
    /// From a colocation with −INFINITY.
    pub(crate) const ANTI_COLOCATION: Self = Self(1 << 18);
    /// Kept even if one resource contains the other.
    pub(crate) const EVEN_IF_CONTAINED: Self = Self(1 << 19);
    /// If the second is required, the first is not needed.
    pub(crate) const THEN_CANCELS_FIRST: Self = Self(1 << 20);

    /// Like `|`, for constants.
    pub(crate) const fn with(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Returns true if all flags of `other` are set.
    pub(crate) fn has(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }

    /// Returns true if at least one flag of `other` is set.
    pub(crate) fn any(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }
}

impl BitOr for OrderFlags {
    type Output = Self;
    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl BitOrAssign for OrderFlags {
    fn bitor_assign(&mut self, other: Self) {
        self.0 |= other.0;
    }
}

impl BitAnd for OrderFlags {
    type Output = Self;
    fn bitand(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }
}

impl Not for OrderFlags {
    type Output = Self;
    fn not(self) -> Self {
        Self(!self.0)
    }
}
