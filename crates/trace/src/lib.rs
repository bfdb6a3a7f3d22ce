//! **Internal to ringwright: any release may change it.**
//!
//! This crate shows what a cluster did, for people to read.
//!
//! `decode` reads captures, and `journal` a node's journal. `story` puts a timeline into words, `figure` draws it, and `html` makes a page
//! of both. `bench` has what the benchmarks share: statistics, tables and charts.
#![expect(
    missing_docs,
    clippy::missing_panics_doc,
    reason = "only ringwright's own programs use it"
)]

pub mod bench;
pub mod decode;
pub mod escape;
pub mod figure;
pub mod html;
pub mod journal;
pub mod story;
