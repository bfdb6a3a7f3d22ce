//! [`OrderFlags`], the effects that two ordered actions have on each other besides their sequence. They correspond to Pacemaker's ordering
//! flags, and the module `propagation` applies them.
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
    pub(crate) const OPTIONAL: Self = Self(0x1);
    /// Applies only if the first is not part of a migration.
    pub(crate) const UNLESS_FIRST_MIGRATES: Self = Self(0x4);
    /// If the second is required, so is the first.
    pub(crate) const IMPLIES_FIRST: Self = Self(0x10);
    /// If the first is required, so is the second.
    pub(crate) const IMPLIES_THEN: Self = Self(0x20);
    /// Like `IMPLIES_FIRST`, if the second's resource is promoted.
    pub(crate) const PROMOTED_IMPLIES_FIRST: Self = Self(0x40);
    /// Like `IMPLIES_FIRST`, if the second is part of a migration.
    pub(crate) const IMPLIES_FIRST_MIGRATABLE: Self = Self(0x80);
    /// If the first cannot run, the second cannot.
    pub(crate) const RUNNABLE_LEFT: Self = Self(0x100);
    /// The second stays a pseudo action only if the first can run. Otherwise it becomes a real action.
    pub(crate) const PSEUDO_LEFT: Self = Self(0x200);
    /// Like `IMPLIES_THEN`, but only for instances on the first's node.
    pub(crate) const IMPLIES_THEN_ON_NODE: Self = Self(0x400);
    /// The first is a probe.
    pub(crate) const PROBE: Self = Self(0x800);
    /// A stop before the start of the same resource.
    pub(crate) const RESTART: Self = Self(0x1000);
    /// The two never run at the same time, so the second waits even though neither needs the other.
    pub(crate) const SERIALIZE: Self = Self(0x4000);
    /// Applies only if both are on the same node.
    pub(crate) const SAME_NODE: Self = Self(0x8000);
    /// If the second is required, the first appears in the graph.
    pub(crate) const FIRST_PRINTED: Self = Self(0x1_0000);
    /// If the first is required, the second appears in the graph.
    pub(crate) const THEN_PRINTED: Self = Self(0x2_0000);
    /// The ordering comes from a mandatory constraint with `symmetrical=false`.
    pub(crate) const ASYMMETRICAL: Self = Self(0x10_0000);
    /// Capacity must be freed on the node first.
    pub(crate) const LOAD: Self = Self(0x20_0000);
    /// One of several first actions is enough.
    pub(crate) const ONE_OR_MORE: Self = Self(0x40_0000);
    /// From a colocation with −INFINITY.
    pub(crate) const ANTI_COLOCATION: Self = Self(0x80_0000);
    /// Kept even if one resource contains the other.
    pub(crate) const PRESERVE: Self = Self(0x100_0000);
    /// If the second is required, the first is not needed.
    pub(crate) const THEN_CANCELS_FIRST: Self = Self(0x200_0000);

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
