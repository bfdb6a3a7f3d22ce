//! Counts the datagrams that the simulated network loses, by time, path and cause. Timelines and
//! diagrams use the counts to show why two nodes didn't hear each other.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use ringwright_totem::{Instant, NodeId};
use serde::{Deserialize, Serialize};

/// The reason why a datagram was lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LossCause {
    /// The direction was cut.
    Cut,
    /// The datagram was lost at random.
    Loss,
    /// The datagram was longer than the link allows.
    TooLong,
    /// The script requested its loss.
    Chosen,
    /// The sender's own address was gone.
    Away,
    /// No host answered for the address.
    NoOwner,
    /// The datagram went to a second owner of the address.
    WrongOwner,
    /// Nothing was bound to the address and port.
    NotBound,
    /// The sender's address was not in the receiver's nodelist.
    Unlisted,
    /// The datagram was encrypted with a different key from the receiver's.
    WrongKey,
    /// The receiver's socket was full.
    Full,
}

impl fmt::Display for LossCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Cut => "cut",
            Self::Loss => "lost at random",
            Self::TooLong => "too long",
            Self::Chosen => "dropped by the script",
            Self::Away => "sender's address gone",
            Self::NoOwner => "no owner of the address",
            Self::WrongOwner => "wrong owner of the address",
            Self::NotBound => "nothing bound",
            Self::Unlisted => "sender not listed",
            Self::WrongKey => "wrong key",
            Self::Full => "socket full",
        })
    }
}

/// The length of the time slots by which losses are counted.
pub const SLOT: Duration = Duration::from_millis(100);

/// Losses by slot, sender, receiver and cause. The receiver is the machine that should have the
/// address, or 0 if there is none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Losses {
    /// The counts; a slot is the time divided by [`SLOT`].
    pub counts: BTreeMap<(u32, NodeId, NodeId, LossCause), u32>,
    /// The idle time that the engine has skipped. It is added to the time of each new loss.
    pub(super) skipped: Duration,
}

impl Losses {
    pub(crate) fn count(&mut self, at: Instant, from: NodeId, to: NodeId, cause: LossCause) {
        let slot =
            (at + self.skipped).as_nanos() / u64::try_from(SLOT.as_nanos()).unwrap_or(u64::MAX);
        let slot = u32::try_from(slot).unwrap_or(u32::MAX);
        *self.counts.entry((slot, from, to, cause)).or_default() += 1;
    }
}
