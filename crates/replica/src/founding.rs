//! The first start of a replica, at which all logs are empty.
//!
//! An empty log can't tell whether the replica is new, or the disk was wiped. So there are two ways
//! to start:
//!
//! * All first voters are present with empty logs, and [consent](crate::Consent).
//! * The caller has agreed on the first voters and their disks elsewhere, and has recorded that
//!   [creation](Creation) for good. A majority of these disks is then enough, because their empty
//!   logs show that nothing was committed.

use crate::format::stored::Voters;

/// The agreed record that a replica exists; see
/// [`Config::with_recorded_creation`](crate::Config::with_recorded_creation).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Creation {
    /// The random number that all its logs share.
    pub history: u64,
    /// The replica's first voters. A voter that was absent at the creation has no disk id yet.
    pub voters: Voters,
    /// True once a disk has stored the replica. Empty logs then never create it again.
    pub is_final: bool,
    /// True if an earlier replica of this name may have used indices, so that this replica begins
    /// with a new epoch.
    pub is_repeated: bool,
}
