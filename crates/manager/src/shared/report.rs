//! A member's report about itself.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::history::Record;
use crate::resource::Agent;

/// A completed action on a resource.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Done {
    pub(crate) resource: String,
    pub(crate) agent: Agent,
    pub(crate) record: Record,
}

/// A member's report about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Report {
    /// The attempt that ended; 0 for none.
    pub(crate) attempt: u64,
    /// The transition step that ended.
    pub(crate) step: Option<(u32, u32)>,
    /// True if that step was carried out at all.
    pub(crate) carried_out: bool,
    pub(crate) done: Option<Done>,
    /// Node attributes that were set or removed.
    pub(crate) attributes: Vec<(String, Option<String>)>,
}
