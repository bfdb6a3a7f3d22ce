//! Describes a [`Timeline`](ringwright_step::Timeline) in words: its events, the nodes' final
//! states, and the lost datagrams.
//!
//! The terminal output of `ringwright sim`, the figures and the HTML pages all take their wording
//! from here.

mod commands;
mod events;
mod faults;
mod period;
mod summary;
mod words;

pub use events::{Kind, StoryEvent, events};
pub use faults::faults;
pub use period::{alarms, holders, list, merge_adjacent, name, nodes, seconds, verdicts};
pub use summary::{FinalState, final_states, lost};
pub use words::{
    STATES, abbreviate_ranges, implementation, set, shows_membership, software, software_of, state,
    view,
};
