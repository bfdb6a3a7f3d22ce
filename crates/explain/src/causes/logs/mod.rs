//! The causes that logs and the output of tools can show. Each rule looks for one.

mod clues;
pub(super) mod device;
pub(super) mod exchanged;
pub(super) mod files;
pub(super) mod flaps;
pub(super) mod links;
pub(super) mod network;
pub(super) mod owner;
pub(super) mod packets;
pub(super) mod path;
pub(super) mod process;
pub(super) mod quorum;
pub(super) mod resources;
mod seen;
pub(super) mod split;
mod suspects;
pub(super) mod twin;
pub(super) mod weigh;
