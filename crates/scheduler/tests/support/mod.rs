//! Recorded clusters, shared by several tests.

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::{env, fs};

use ringwright_scheduler::Release;

/// Small clusters: one for each scheduler feature (`micro`), one for each failure of a floating
/// address on three nodes (`seed`), and some for each difference between the releases (`releases`).
/// The outcome is next to each XML file.
pub(crate) fn recorded(set: &str) -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/recorded");
    let clusters = xml_files(&folder.join(set)).expect("the recordings");
    let count = match set {
        "micro" => 127,
        "releases" => 116,
        _ => 10,
    };
    assert_eq!(clusters.len(), count, "recordings of {set}");
    clusters
}

/// Pacemaker's own test suite: inputs in `xml`, expected results in `summary`. It is not part of
/// this project: set `PACEMAKER_CASES` (`PACEMAKER_3_CASES` for 3.0.2) to `cts/scheduler` of its
/// sources, or put a part of it next to the workspace. Without it, the test is skipped with a
/// message.
pub(crate) fn pacemakers_cases(release: Release) -> Vec<PathBuf> {
    let (variable, beside) = match release {
        Release::V2_1_5 => ("PACEMAKER_CASES", "cases"),
        Release::V3_0_2 => ("PACEMAKER_3_CASES", "newer/cases"),
    };
    let beside = format!("../../../shared/reference/placement/{beside}");
    let folder = match env::var_os(variable) {
        Some(folder) => PathBuf::from(folder),
        None => Path::new(env!("CARGO_MANIFEST_DIR")).join(beside),
    };
    match xml_files(&folder.join("xml")) {
        Ok(cases) => cases,
        Err(why) => {
            // Written directly, because the test harness only shows the output of `eprintln!` when
            // a test fails.
            let skipped = "skipped: Pacemaker's own cases, another project's data, are not at";
            let _ = writeln!(io::stderr(), "{skipped} {}: {why}", folder.display());
            Vec::new()
        }
    }
}

fn xml_files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_some_and(|e| e == "xml") {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}
