//! Runs the fuzzers' corpus and random mutations of it, as regression tests for their findings.

use std::path::{Path, PathBuf};

use ringwright_sims::fuzz::corpus::{edit, replay};

fn corpus(target: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../fuzz/corpus")
        .join(target)
}

#[test]
fn mutations_of_the_corpus_pass() {
    edit(&corpus("decode"), ringwright_sims::fuzz::decode, 200_000);
    edit(&corpus("node"), ringwright_sims::fuzz::node, 1_000);
}

#[test]
fn the_decode_corpus_passes() {
    assert!(replay(&corpus("decode"), ringwright_sims::fuzz::decode) > 20);
}

#[test]
fn the_node_corpus_passes() {
    assert!(replay(&corpus("node"), ringwright_sims::fuzz::node) > 10);
}
