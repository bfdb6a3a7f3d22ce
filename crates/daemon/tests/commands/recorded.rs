//! The output of commands for the scheduler's recorded clusters.

use std::fs;
use std::path::Path;

use crate::support;

/// Runs a command on each configuration in a folder of the scheduler's test data.
fn run_on_all(folder: &str, command: &str, options: &[&str]) {
    let data = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../scheduler/tests/data/recorded")
        .join(folder);
    let entries = fs::read_dir(&data).unwrap();
    let mut files: Vec<_> = entries.map(|it| it.unwrap().path()).collect();
    files.retain(|it| it.extension().is_some_and(|it| it == "xml"));
    files.sort();
    let mut all = String::new();
    for file in files {
        let name = file.file_name().unwrap().to_str().unwrap();
        let args = [options, &[name]].concat();
        let (_, out, err) =
            support::run(env!("CARGO_BIN_EXE_ringwright"), command, &data, &args, b"");
        all.extend(["== ", name, "\n", &out, &err]);
    }
    insta::assert_snapshot!(format!("{command}-{folder}"), all);
}

#[test]
fn placements() {
    for folder in ["micro", "releases", "seed"] {
        run_on_all(folder, "place", &["--now", "2024-06-01T12:00:00Z"]);
    }
}

#[test]
fn configurations() {
    run_on_all("seed", "cib", &["show", "--crm", "-f"]);
    run_on_all("seed", "config", &["-f"]);
}
