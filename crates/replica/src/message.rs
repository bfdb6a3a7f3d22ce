//! Messages between the members.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::batch::Batch;
use crate::log::{Entry, Position, Snapshot, Term};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Message {
    Hello(Hello),
    Proposal(Proposal),
    Commands(Batch),
    /// The sender follows no earlier term than this one.
    Promised {
        term: Term,
        initialized: bool,
    },
    /// The sender has stored all entries up to this index.
    Stored {
        term: Term,
        index: u64,
    },
    /// A client of the sender wants to read everything that is committed now.
    Barrier {
        term: Term,
        number: u64,
        /// True if the sender also requests a lease.
        lease: bool,
    },
    /// The sender has received that barrier of `node`, and still follows the term.
    BarrierAck {
        term: Term,
        node: u32,
        number: u64,
    },
    /// The sender proposes to replace the replicas of entry `after` by these.
    Replicas {
        term: Term,
        after: u64,
        replicas: BTreeSet<u32>,
    },
}

/// A member introduces itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Hello {
    /// Increases with each change of membership. Only hellos of the same round are compared.
    pub(crate) round: u64,
    pub(crate) promised: Term,
    pub(crate) last: Position,
    /// The commit index.
    pub(crate) committed: u64,
    pub(crate) initialized: bool,
    /// The latest replicas known to the member. Before the first term, all members must name the same.
    pub(crate) replicas: BTreeSet<u32>,
}

/// Proposes a term.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Proposal {
    pub(crate) round: u64,
    pub(crate) term: Term,
    /// The sender's last entry.
    pub(crate) last: Position,
    /// The replicas of which a majority must agree.
    pub(crate) replicas: BTreeSet<u32>,
    /// True if too few replicas know what was committed before, so that all must promise to follow.
    pub(crate) needs_all: bool,
    /// The sender's log after the entries that all members have.
    pub(crate) from: u64,
    pub(crate) base: Option<Snapshot>,
    pub(crate) entries: Vec<Entry>,
}

impl Message {
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        postcard::to_allocvec(self).expect("serialization to a vector never fails")
    }

    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        postcard::from_bytes(bytes).ok()
    }
}
