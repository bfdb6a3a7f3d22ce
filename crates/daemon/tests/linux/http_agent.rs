//! The agent `ocf:ringwright:http`, and a server on loopback that it asks.

use std::fs::{self, Permissions};
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use std::thread;

const DONE: i32 = 0;
const GENERIC: i32 = 1;
const UNIMPLEMENTED: i32 = 3;
const CONFIGURED: i32 = 6;
const STOPPED: i32 = 7;

/// Answers one request with `status`, or with 200 if it has the token `secret`. Clients may end
/// early.
fn answer(mut stream: &TcpStream, status: u16) {
    let lines = BufReader::new(stream).lines().map_while(Result::ok);
    let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
    let status = if head.contains(&"Authorization: Bearer secret".into()) {
        200
    } else {
        status
    };
    let _ = write!(
        stream,
        "HTTP/1.1 {status} -\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
    );
}

/// Starts a server, and returns its URL and the status that it answers with.
fn server() -> (String, Arc<AtomicU16>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/readyz", listener.local_addr().unwrap());
    let status = Arc::new(AtomicU16::new(200));
    let told = Arc::clone(&status);
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            answer(&stream, told.load(Ordering::SeqCst));
        }
    });
    (url, status)
}

/// Runs one action of the agent, and returns its exit code.
fn run(directory: &Path, action: &str, parameters: &[(&str, &str)]) -> i32 {
    let agent = Path::new(env!("CARGO_MANIFEST_DIR")).join("agents/http");
    let parameters = parameters
        .iter()
        .map(|(name, value)| (format!("OCF_RESKEY_{name}"), value));
    let status = Command::new("sh")
        .arg(agent)
        .arg(action)
        .env("HA_RSCTMP", directory)
        .env("PATH", format!("{}:/usr/bin:/bin", directory.display()))
        .env("OCF_RESOURCE_INSTANCE", "api")
        .envs(parameters)
        .status();
    status.unwrap().code().unwrap()
}

#[test]
#[ignore = "needs curl"]
fn the_agent_runs_while_the_service_answers() {
    let directory = tempfile::tempdir().unwrap();
    let (url, status) = server();
    let act = |action| run(directory.path(), action, &[("url", &url)]);
    assert_eq!(act("monitor"), STOPPED);
    assert_eq!(act("start"), DONE);
    // An API server without anonymous access answers 401 in any state, and a failed one 500.
    for (code, expected) in [
        (200, DONE),
        (204, DONE),
        (302, DONE),
        (401, GENERIC),
        (404, GENERIC),
        (500, GENERIC),
    ] {
        status.store(code, Ordering::SeqCst);
        assert_eq!(act("monitor"), expected, "{code}");
    }
    assert_eq!(act("stop"), DONE);
    assert_eq!(act("stop"), DONE);
    assert_eq!(act("monitor"), STOPPED);
    assert_eq!(act("start"), GENERIC, "the service fails");
    assert_eq!(
        act("monitor"),
        STOPPED,
        "a failed start leaves nothing behind"
    );
}

#[test]
#[ignore = "needs curl"]
fn with_an_attribute_the_agent_reports_instead_of_failing() {
    let directory = tempfile::tempdir().unwrap();
    let updater = directory.path().join("attrd_updater");
    fs::write(&updater, "#!/bin/sh\necho \"$*\" >\"$0.called\"\n").unwrap();
    fs::set_permissions(&updater, Permissions::from_mode(0o755)).unwrap();
    let (url, status) = server();
    for (action, code, expected) in [
        ("start", 500, "--update 0"),
        ("monitor", 200, "--update 1"),
        ("monitor", 500, "--update 0"),
        ("stop", 200, "--delete"),
    ] {
        status.store(code, Ordering::SeqCst);
        let parameters = [("url", &url[..]), ("attribute", "api")];
        assert_eq!(run(directory.path(), action, &parameters), DONE);
        let called = fs::read_to_string(updater.with_extension("called")).unwrap();
        assert_eq!(called.trim(), format!("--name api {expected}"), "{action}");
    }
}

#[test]
#[ignore = "needs curl"]
fn parameters_are_checked() {
    let directory = tempfile::tempdir().unwrap();
    let (url, status) = server();
    status.store(404, Ordering::SeqCst);
    assert_eq!(
        run(
            directory.path(),
            "start",
            &[("url", &url), ("codes", "2??|404")]
        ),
        DONE
    );
    for (limit, expected) in [("2s", DONE), ("0.5", DONE), ("500ms", CONFIGURED)] {
        let parameters = [("url", &url[..]), ("codes", "404"), ("limit", limit)];
        assert_eq!(
            run(directory.path(), "start", &parameters),
            expected,
            "{limit}"
        );
    }
    for url in ["", "127.0.0.1:6443", "file:///etc/hostname"] {
        assert_eq!(
            run(directory.path(), "validate-all", &[("url", url)]),
            CONFIGURED,
            "{url}"
        );
    }
    assert_eq!(
        run(directory.path(), "promote", &[("url", &url)]),
        UNIMPLEMENTED
    );
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let closed = format!("http://{}/", listener.local_addr().unwrap());
    drop(listener);
    assert_eq!(run(directory.path(), "start", &[("url", &closed)]), GENERIC);
}

#[test]
fn a_server_without_anonymous_access_needs_a_token_or_an_explicit_setting() {
    let (directory, (url, status)) = (tempfile::tempdir().unwrap(), server());
    status.store(401, Ordering::SeqCst);
    let token = directory.path().join("token");
    let start = |more| run(directory.path(), "start", &[("url", &url), more]);
    assert_eq!(
        start(("token_file", token.to_str().unwrap())),
        GENERIC,
        "the file is missing"
    );
    fs::write(&token, "secret\n").unwrap();
    assert_eq!(start(("token_file", token.to_str().unwrap())), DONE);
    assert_eq!(start(("codes", "401")), DONE);
}
