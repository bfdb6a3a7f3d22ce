//! The subjects of the fuzz targets `logs` and `archive`. No input may cause a panic, in the
//! readers or in the rules.

use std::path::Path;

use ringwright_conf::lint::ClusterConfigs;

use crate::answer;
use crate::causes::{OtherClaims, in_logs};
use crate::logs::Input;

/// The number of bytes to which an input may unpack. The real limit of a gigabyte would make each
/// run too slow.
const UNPACKED_MAX: u64 = 4 << 20;

/// Explains up to six files, which are separated by zero bytes. The first two are of node n1, the
/// next two of n2, and so on.
pub fn logs(data: &[u8]) {
    explain(data.splitn(6, |byte| *byte == 0));
}

/// Explains one file, which may be packed.
pub fn archive(data: &[u8]) {
    explain(std::iter::once(data));
}

fn explain<'a>(files: impl Iterator<Item = &'a [u8]>) {
    let (mut input, mut configs) = (Input::default(), Vec::new());
    for (index, bytes) in files.enumerate() {
        let path = format!("n{}/{index}", index / 2 + 1);
        let found = input
            .read_bytes(Path::new(&path), bytes, UNPACKED_MAX)
            .unwrap_or_default();
        configs.extend(
            found
                .into_iter()
                .map(|bytes| ringwright_conf::parse(&path, bytes)),
        );
    }
    let (answers, facts) = in_logs(
        input,
        &ClusterConfigs::new(configs),
        None,
        &OtherClaims::default(),
    );
    let mut out = std::io::sink();
    let written = answer::write_all(&mut out, &answers, &facts.story, answer::Length::Screen)
        .and_then(|()| facts.story.write(&mut out, false, true));
    written
        .and_then(|()| facts.write(&mut out))
        .expect("a sink takes everything");
}

#[cfg(test)]
mod tests {
    #[test]
    fn fuzz_corpus_does_not_panic() {
        for (name, subject) in [
            ("logs", super::logs as fn(&[u8])),
            ("archive", super::archive),
        ] {
            let directory = format!("{}/../../fuzz/corpus/{name}", env!("CARGO_MANIFEST_DIR"));
            let files: Vec<_> = std::fs::read_dir(directory).expect("a corpus").collect();
            assert!(!files.is_empty(), "an empty corpus");
            for file in files {
                subject(&std::fs::read(file.expect("an entry").path()).expect("a file"));
            }
        }
    }
}
