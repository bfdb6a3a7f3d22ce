//! A member's report about itself.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::history::Record;
use crate::resource::Agent;

/// A completed action on a resource.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Done {
    pub(super) resource: String,
    pub(super) agent: Agent,
    pub(super) record: Record,
}

/// A member's report about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Report {
    /// The attempt that ended; 0 for none.
    pub(super) attempt: u64,
    /// The transition step that ended.
    pub(super) step: Option<(u32, u32)>,
    /// True if that step was carried out at all.
    pub(super) carried_out: bool,
    pub(super) done: Option<Done>,
    /// Node attributes that were set or removed.
    pub(super) attributes: Vec<(String, Option<String>)>,
}
