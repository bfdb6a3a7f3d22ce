//! The types that both `ringwright` and `ringwright-node` re-export. Unlike the rest of this crate, they are promised to users.

pub mod group;
pub mod quorum;
