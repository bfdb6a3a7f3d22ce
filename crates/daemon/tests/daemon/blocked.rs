//! A daemon goes on answering while one of its files blocks. A named pipe stands for a disk that
//! hangs.

use std::fmt::Write as _;
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Command;

use ringwright_testbed::{Daemon, Loopback};

/// Puts a named pipe in the place of a file.
fn make_pipe(path: &Path) {
    let _ = fs::remove_file(path);
    assert!(Command::new("mkfifo").arg(path).status().unwrap().success());
}

/// Starts a node whose log file is a pipe, and makes it log until it drops lines. Returns the
/// pipe's unread end, too.
fn start_with_blocked_log(host: &Loopback) -> (Daemon, File) {
    make_pipe(&host.path("log"));
    // Opening a pipe for both directions doesn't wait for the other end.
    let mut options = File::options();
    let pipe = options.read(true).write(true).open(host.path("log"));
    let daemon = host.start(1);
    daemon.run(&["status", "--wait-members", "1"]);
    // Each reload logs all unknown keys.
    let mut conf = fs::read_to_string(host.conf()).unwrap() + "system {\n";
    for number in 0..200 {
        writeln!(conf, "  unknown_{number:0>150}: 1").unwrap();
    }
    fs::write(host.conf(), conf + "}\n").unwrap();
    let has_dropped = (0..200).any(|_| {
        daemon.run(&["reload"]);
        daemon.json(&["status", "--json"])["dropped"]["log_lines"] != 0
    });
    assert!(has_dropped, "the queue has no limit");
    (daemon, pipe.unwrap())
}

#[test]
fn a_blocked_log_file_stops_neither_the_node_nor_standard_error() {
    let host = Loopback::new(1, "", "");
    let (daemon, _pipe) = start_with_blocked_log(&host);
    let (status, stderr) = daemon.end("TERM");
    assert_eq!(status, Some(0));
    assert!(stderr.contains("SIGTERM: leaving"));
    assert!(!stderr.contains("lines were dropped"));
}

#[test]
fn a_log_that_flows_again_says_how_many_lines_it_has_lost() {
    let host = Loopback::new(1, "", "");
    let (daemon, pipe) = start_with_blocked_log(&host);
    assert!(daemon.run(&["status"]).contains("lines dropped"));
    let metrics = daemon.run(&["metrics", "--once"]);
    assert!(metrics.contains("\nringwright_log_lines_dropped_total "));
    assert!(!metrics.contains("\nringwright_log_lines_dropped_total 0"));
    let mut lines = BufReader::new(pipe).lines().map(Result::unwrap);
    assert!(lines.any(|line| line.contains("log lines were dropped here")));
}

#[test]
fn a_reload_that_waits_for_its_file_does_not_stop_the_node() {
    let host = Loopback::new(1, "", "");
    let daemon = host.start(1);
    daemon.run(&["status", "--wait-members", "1"]);
    make_pipe(&host.conf());
    daemon.signal("HUP");
    // This returns once the daemon has opened the pipe, from which it then reads nothing.
    let _silent = File::create(host.conf()).unwrap();
    assert_eq!(daemon.json(&["status", "--json"])["synchronised"], true);
    assert_eq!(daemon.end("TERM").0, Some(0));
}
