//! The root of the test binary `replication`: simulated clusters with leaders, shards and replicas.
//!
//! These tests take long, so they aren't part of a plain `cargo test`.

mod coordination;
#[path = "../../tests/digest_table.rs"]
mod digest_table;
mod digests;
mod embedded_search;
mod ledger;
mod replicas;
#[path = "../../tests/seeds.rs"]
mod seeds;
