//! Journals: written records can be read, a replay matches the recording, and damage is reported with its position.

mod cluster;
#[path = "../common/mod.rs"]
mod common;
mod damage;
mod files;
mod format;
mod replays;
