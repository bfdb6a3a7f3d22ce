//! A ticket, which revokes the leases of one host once.

use super::codec::{Reader, Writer};

/// The right to revoke the leases of one host, once. An executor derives its requests and proofs from both fields, in a way that
/// reveals nothing about other tickets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Ticket {
    /// The secret of the holder's process; see [`Settings::with_secret`](super::Settings::with_secret).
    pub secret: [u64; 2],
    /// Counts that process's tickets.
    pub serial: u64,
}

impl Ticket {
    pub(super) fn encode(&self, w: &mut Writer) {
        self.secret.iter().for_each(|half| w.u64(*half));
        w.u64(self.serial);
    }

    pub(super) fn decode(r: &mut Reader<'_>) -> Option<Self> {
        Some(Self {
            secret: [r.u64()?, r.u64()?],
            serial: r.u64()?,
        })
    }
}
