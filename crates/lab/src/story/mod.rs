//! Describes a [`Timeline`](ringwright_sims::Timeline): events, final states and losses.

mod events;
mod faults;
mod stretch;
mod summary;
mod verbs;
mod words;

pub(crate) use events::{Kind, StoryEvent, events};
pub(crate) use faults::faults;
pub(crate) use stretch::{alarms, holders, joined, list, name, nodes, seconds, verdicts};
pub(crate) use summary::{Ends, ends, lost};
pub(crate) use words::{STATES, implementation, ranges, set, shows, software, state, view};
