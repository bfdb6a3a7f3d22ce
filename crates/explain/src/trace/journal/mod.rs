//! Replays and describes the journals of nodes, for `ringwright replay` and `ringwright explain`.
//!
//! A journal records every input of a node, in files called parts. [`replay()`] feeds these inputs
//! to a new node, which reproduces the outputs. [`story()`] describes the replay as a sequence of
//! entries for printing, and [`timeline()`] converts it for drawing.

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
pub use reader::{PartReader, TornEnd};
pub use replay::{
    Difference, DifferenceKind, Outcome, Position, ReplayEvent, ReplayStep, node_of, replay,
};
pub use show::{Lines, json, outcome_json, print_outcome};
pub use story::story;
pub use timeline::{description, timeline};
