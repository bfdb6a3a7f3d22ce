//! Brings the members to one state and keeps them there: membership, messages and storing.

pub(crate) mod asked;
pub(crate) mod context;
pub(crate) mod membership;
pub(crate) mod message;
pub(crate) mod newcomers;
pub(crate) mod outbox;
pub(crate) mod ring;
pub(crate) mod storing;
