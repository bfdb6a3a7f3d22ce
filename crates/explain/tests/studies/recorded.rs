//! The output of `ringwright explain` for every recorded fault.

use std::fs;
use std::path::Path;
use std::process::Command;

/// Explains each entry of a folder of test data.
fn explain_all(folder: &str, options: &[&str]) {
    let data = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/data")
        .join(folder);
    let entries = fs::read_dir(&data).unwrap();
    let mut names: Vec<_> = entries.map(|it| it.unwrap().file_name()).collect();
    names.retain(|it| it != "answers.txt");
    names.sort();
    let mut all = String::new();
    for name in names {
        let mut command = Command::new(env!("CARGO_BIN_EXE_ringwright-lab"));
        command
            .args(["explain", "-v", "--seeds", "1"])
            .args(options)
            .arg(&name);
        let output = command
            .current_dir(&data)
            .env("TZ", "UTC")
            .output()
            .unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        all.extend(["== ", name.to_str().unwrap(), "\n", &text]);
    }
    insta::assert_snapshot!(folder, all);
}

#[test]
fn logs() {
    explain_all("logs", &[]);
}

#[test]
fn misleading_logs() {
    explain_all("misleading", &[]);
}

#[test]
fn captures() {
    let key = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../node/tests/knet/data/authkey"
    );
    explain_all("evidence", &["--key", key, "--capture"]);
}
