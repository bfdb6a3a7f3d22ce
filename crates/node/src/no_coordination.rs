//! The types of the coordinator that other types mention, in a build without the feature
//! `replication`. They have no values.

use core::time::Duration;

pub use Coordinator as Input;
pub use Coordinator as Output;

/// A type without values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Coordinator {}

impl Coordinator {
    pub(crate) fn poll_timeout(self) -> Option<Duration> {
        match self {}
    }

    pub(crate) fn finish_leaving(self) -> bool {
        match self {}
    }

    pub(crate) fn check(self) {
        match self {}
    }
}
