//! Reads what a cluster did: `decode` reads packet captures, and `journal` replays a node's
//! journal.
#![expect(
    missing_docs,
    clippy::missing_panics_doc,
    reason = "only ringwright's own programs use it"
)]

pub mod decode;
pub mod journal;
