//! Describes a [`Timeline`](ringwright_sims::Timeline): events, final states and losses.

mod events;
mod faults;
mod stretch;
mod summary;
mod verbs;
mod words;

pub use events::{Kind, StoryEvent, events};
pub use faults::faults;
pub use stretch::{alarms, holders, joined, list, name, nodes, seconds, verdicts};
pub use summary::{Ends, ends, lost};
pub use words::{STATES, implementation, ranges, set, shows, software, state, view};
