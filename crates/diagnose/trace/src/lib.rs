//! **Internal to ringwright: any release may change it.**
//!
//! This crate presents what a cluster did in a form that people can read. The commands `ringwright decode`, `replay`, `sim`, `explain` and
//! `bench` use it.
//!
//! The module `decode` reads packet captures, and `journal` replays a node's journal. Simulations and journals both yield a timeline:
//! `story` describes it in words, `figure` draws it, and `html` puts both on a page. The module `bench` has the statistics, tables and
//! charts that the benchmarks share.
#![expect(
    missing_docs,
    clippy::missing_panics_doc,
    reason = "only ringwright's own programs use it"
)]

pub mod bench;
pub mod decode;
pub mod journal;

pub use ringwright_pages::{escape, figure, html, story};
