//! The one-time nonce with which a member revokes the leases of a lost node's host, instead of
//! waiting until they expire.

use serde::{Deserialize, Serialize};

/// A value that revokes the leases of one host, once. The executor derives the request and the
/// proof from both fields, in a way that reveals nothing about other nonces.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RevocationNonce {
    /// The secret of the holder's process; see
    /// [`Settings::with_secret`](crate::Settings::with_secret).
    pub secret: [u64; 2],
    /// The serial number of this nonce within that process.
    pub serial: u64,
}
