//! The message in which a member reports the result of an action, or a change of its attributes.
//! All members apply it to the shared state.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::history::Record;
use crate::resource::Agent;

/// A completed action on a resource.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ActionResult {
    pub(crate) resource: String,
    /// The agent that ran the action.
    pub(crate) agent: Agent,
    /// The outcome, as it goes into the resource's history.
    pub(crate) record: Record,
}

/// A member's report about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Report {
    /// The id of the attempt that has ended; 0 if there is none.
    pub(crate) attempt: u64,
    /// The transition number and step number of the step that has ended, if any.
    pub(crate) step: Option<(u32, u32)>,
    /// True if that step was carried out, and false if it was dropped.
    pub(crate) carried_out: bool,
    /// The result of the action, if an agent ran.
    pub(crate) done: Option<ActionResult>,
    /// Node attributes that were set or removed.
    pub(crate) attributes: Vec<(String, Option<String>)>,
}
