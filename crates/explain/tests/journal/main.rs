//! Journals: written records can be read, a replay matches the recording, and damage is reported
//! with its position.

mod cluster;
mod damage;
mod files;
mod format;
mod fuzz_corpus;
mod loopback;
mod replays;
