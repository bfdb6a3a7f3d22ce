//! Runs a fuzz target on its saved corpus, and on random mutations of it, from an ordinary test.
//! Inputs that once crashed the code thus stay regression tests, without needing a fuzzer.

use std::fs;
use std::path::Path;

/// Returns the contents of all files in the directory, sorted by name.
fn files(corpus: &Path) -> Vec<Vec<u8>> {
    let entries = fs::read_dir(corpus).unwrap_or_else(|e| panic!("{}: {e}", corpus.display()));
    let mut paths: Vec<_> = entries
        .map(|entry| entry.expect("an entry").path())
        .collect();
    paths.sort();
    let read = |path| fs::read(path).expect("a readable file");
    paths.into_iter().map(read).collect()
}

/// Runs every file in the directory `corpus`, and returns their number.
///
/// # Panics
/// Panics if `run` does, or the directory can't be read.
pub fn replay(corpus: &Path, run: fn(&[u8])) -> usize {
    files(corpus).iter().inspect(|data| run(data)).count()
}

/// Runs `times` random edits of the files in `corpus`: bytes changed, cut out or taken from another
/// file.
///
/// # Panics
/// Panics if `run` does, or the directory can't be read.
pub fn edit(corpus: &Path, run: fn(&[u8]), times: u32) {
    let corpus = files(corpus);
    let mut state = 0x9e37_79b9_7f4a_7c15_u64;
    let mut below = |limit: usize| {
        // This is Knuth's linear congruential generator. Only its upper bits are random enough.
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(state >> 33).expect("31 bits") % limit.max(1)
    };
    for _ in 0..times {
        let mut data = corpus[below(corpus.len())].clone();
        for _ in 0..=below(4) {
            let start = below(data.len());
            let end = data.len().min(start + 1 + below(8));
            let other = &corpus[below(corpus.len())];
            let piece = below(other.len());
            match below(3) {
                0 if start < end => data[start] = u8::try_from(below(256)).expect("a byte"),
                1 => drop(data.drain(start..end)),
                _ => drop(data.splice(start..start, other[piece..].iter().take(64).copied())),
            }
        }
        run(&data);
    }
}
