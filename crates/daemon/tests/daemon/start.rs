//! Errors of a daemon that cannot start.

use std::fs;
use std::process::Command;

use ringwright_testbed::Loopback;

/// Runs the daemon and returns its exit status and standard error.
fn run(args: &[&str]) -> (Option<i32>, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_ringwrightd"))
        .args(args)
        .output();
    let output = output.expect("the daemon starts");
    let text = String::from_utf8(output.stderr).expect("the output is UTF-8");
    (output.status.code(), text)
}

#[test]
fn a_missing_file_ends_the_daemon_with_corosyncs_status() {
    let (status, stderr) = run(&["-c", "/nonexistent/corosync.conf"]);
    assert_eq!(status, Some(8), "{stderr}");
    assert!(stderr.contains("/nonexistent/corosync.conf"), "{stderr}");
}

#[test]
fn the_log_file_has_the_reason_of_the_end() {
    let host = Loopback::new(1, "", "");
    let conf = host.conf().display().to_string();
    // No directory can be created below a file.
    let (status, stderr) = run(&["-c", &conf, "--control", &format!("{conf}/socket")]);
    assert_eq!(status, Some(17), "{stderr}");
    let reason = stderr.lines().last().unwrap();
    let log = fs::read_to_string(host.path("log")).unwrap();
    assert!(log.ends_with(&format!("ERROR {reason}\n")), "{log}");
}

#[test]
fn an_unknown_option_is_reported() {
    let (status, stderr) = run(&["--nodeit", "1"]);
    assert_eq!(status, Some(1));
    assert!(stderr.contains("--nodeid"), "{stderr}");
}
