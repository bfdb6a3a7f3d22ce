//! Counts the datagrams and bytes that the daemons send, by type of Totem frame. Tests and
//! benchmarks use the counts to bound the cost of the protocol.

use std::ops::Sub;

use ringwright_totem::wire::Kind;
use serde::{Deserialize, Serialize};

use super::flight::kind_number;

/// A number of datagrams and their size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Amount {
    /// The number of datagrams.
    pub datagrams: u64,
    /// The size of their UDP payloads, bytes.
    pub bytes: u64,
}

/// The traffic of all daemons. With udpu, a message to all nodes is counted once per peer, as it is
/// sent to each one separately; with multicast it is counted once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic([Amount; Kind::ALL.len()]);

impl Traffic {
    pub(super) fn count(&mut self, bytes: &[u8]) {
        let number = kind_number(bytes);
        let kind = Kind::ALL
            .iter()
            .position(|kind| Some(kind.number()) == number);
        // Datagrams without a type are knet's own packets, which aren't counted.
        if let Some(amount) = kind.map(|kind| &mut self.0[kind]) {
            amount.datagrams += 1;
            amount.bytes += bytes.len() as u64;
        }
    }

    /// Returns the traffic of one kind.
    #[must_use]
    pub fn amount(&self, kind: Kind) -> Amount {
        let index = Kind::ALL.iter().position(|&known| known == kind);
        index.map_or(Amount::default(), |index| self.0[index])
    }

    /// Returns the traffic of all kinds.
    #[must_use]
    pub fn all(&self) -> Amount {
        let add = |sum: Amount, one: &Amount| Amount {
            datagrams: sum.datagrams + one.datagrams,
            bytes: sum.bytes + one.bytes,
        };
        self.0.iter().fold(Amount::default(), add)
    }
}

impl Sub for Traffic {
    type Output = Self;

    /// Returns the traffic since `earlier`.
    fn sub(mut self, earlier: Self) -> Self {
        for (amount, before) in self.0.iter_mut().zip(earlier.0) {
            amount.datagrams -= before.datagrams;
            amount.bytes -= before.bytes;
        }
        self
    }
}
