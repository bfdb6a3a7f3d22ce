//! Runs the fuzzer's findings and seeds without the fuzzer.

mod subject;

#[test]
fn fuzz_corpus_does_not_panic() {
    let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../../fuzz/corpus/conf");
    let files: Vec<_> = std::fs::read_dir(directory).expect("a corpus").collect();
    assert!(!files.is_empty(), "an empty corpus");
    for file in files {
        subject::run(&std::fs::read(file.expect("an entry").path()).expect("a file"));
    }
}
