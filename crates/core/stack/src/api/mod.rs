//! The types that both `ringwright` and `ringwright-node` re-export. Unlike the rest of this crate, they are promised to users.

pub mod group;
pub mod quorum;

/// Converts a program's token timeout to corosync's `token`, in milliseconds.
#[must_use]
pub fn token_millis(timeout: core::time::Duration) -> u32 {
    // Zero would stand for the default, instead of being refused as too short.
    u32::try_from(timeout.as_millis().max(1)).unwrap_or(u32::MAX)
}
