//! Replays and describes the journals of nodes.
//!
//! [`story`] turns a journal into a sequence of events, each an `Entry`; all output about a journal is derived from these.

mod coordination;
mod entry;
mod event;
mod frame;
pub mod fuzz;
mod input;
mod reader;
mod replay;
mod resource;
mod show;
mod story;
mod timeline;

pub use entry::{Detail, local};
pub use reader::{PartReader, Torn};
pub use replay::{
    Difference, DifferenceKind, Outcome, Position, ReplayEvent, ReplayStep, node_of, replay,
};
pub use show::{Lines, json, outcome, outcome_json};
pub use story::story;
pub use timeline::{sentence, timeline};
