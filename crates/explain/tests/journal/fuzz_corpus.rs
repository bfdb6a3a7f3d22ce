//! Runs the journal fuzzer's corpus and random mutations of it, as regression tests for its
//! findings.

use std::path::Path;

use ringwright_explain::trace::journal::fuzz::journal;
use ringwright_step::fuzz::corpus::{edit, replay};

const CORPUS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../fuzz/corpus/journal");

#[test]
fn the_journal_corpus_passes() {
    assert!(replay(Path::new(CORPUS), journal) > 3);
}

#[test]
fn mutations_of_the_corpus_pass() {
    edit(Path::new(CORPUS), journal, 20_000);
}
