//! The identifiers of nodes and rings, in corosync's format. Every layer of the stack and the wire
//! format use them.

use core::fmt;

#[doc(inline)]
pub use ringwright_map::NodeId;

/// A ring id: the representative (the lowest member) and a sequence number that grows by 4 with
/// each ring.
///
/// Printed as in corosync, `1.d`, with both parts in hexadecimal.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct RingId {
    /// The lowest node id among the members.
    pub rep: NodeId,
    /// Sequence number, higher than that of every ring the representative has seen or heard of.
    pub seq: u64,
}

impl RingId {
    /// Creates the ring id `rep.seq`.
    #[must_use]
    pub const fn new(rep: NodeId, seq: u64) -> Self {
        Self { rep, seq }
    }
}

impl fmt::Display for RingId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}.{:x}", self.rep.0, self.seq)
    }
}

impl fmt::Debug for RingId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
