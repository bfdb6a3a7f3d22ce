//! Rules that look for causes in logs and in the output of tools.
//!
//! A rule is a function that takes the parsed evidence, a `Case`, and returns a claim if it finds
//! its cause. Its doc comment describes that cause. The catalogue in the parent module lists and
//! runs the rules.
//!
//! Faults of a running ring leave ambiguous traces, so `weigh` scores them instead, using
//! `suspects` and `clues`.

pub(super) mod addresses;
mod clues;
pub(super) mod device;
pub(super) mod exchanged;
pub(super) mod files;
pub(super) mod filters;
pub(super) mod flaps;
pub(super) mod lines;
pub(super) mod links;
pub(super) mod network;
pub(super) mod owner;
pub(super) mod packets;
pub(super) mod path;
pub(super) mod pings;
mod placement;
pub(super) mod process;
pub(super) mod quorum;
pub(super) mod resources;
pub(super) mod settings;
pub(super) mod split;
mod suspects;
pub(super) mod twin;
mod view;
pub(super) mod weigh;
