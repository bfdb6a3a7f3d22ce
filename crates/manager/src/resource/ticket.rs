//! A ticket, which revokes the leases of one host once.

use serde::{Deserialize, Serialize};

/// The right to revoke the leases of one host, once. An executor derives its requests and proofs from both fields, in a way that
/// reveals nothing about other tickets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Ticket {
    /// The secret of the holder's process; see [`Settings::with_secret`](crate::Settings::with_secret).
    pub secret: [u64; 2],
    /// Counts that process's tickets.
    pub serial: u64,
}
