//! A daemon's handling of damaged state, too many clients, floods of frames, and files that other users can write.

use std::fs::{self, Permissions};
use std::io::{BufRead, BufReader, Write};
use std::net::UdpSocket;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStderr, Command, Output, Stdio};

use ringwright_totem::NodeId;
use ringwright_totem::wire::{Header, Join};
use serde_json::{Value, json};

const RINGWRIGHT: &str = env!("CARGO_BIN_EXE_ringwright");

/// The directory for the daemon of node 1, the only running node of its nodelist.
struct Host {
    directory: tempfile::TempDir,
    network: String,
    port: u16,
}

struct Daemon {
    child: Child,
    log: BufReader<ChildStderr>,
    control: PathBuf,
}

impl Host {
    /// `nth` must be unique in this file.
    fn new(nth: u8, nodes: u8) -> Self {
        let [_, _, high, low] = std::process::id().to_be_bytes();
        let network = format!("127.{}.{low}.{nth}", high % 250 + 1);
        let free = UdpSocket::bind((format!("{network}1"), 0)).unwrap();
        let port = free.local_addr().unwrap().port();
        let list: Vec<_> = (1..=nodes)
            .map(|id| {
                format!("  node {{\n    ring0_addr: {network}{id}\n    nodeid: {id}\n    name: n{id}\n  }}\n")
            })
            .collect();
        let text = format!(
            "totem {{\n  version: 2\n  token: 1000\n  transport: udpu\n  interface {{\n    mcastport: {port}\n  }}\n}}\n\
             quorum {{\n  provider: corosync_votequorum\n}}\nnodelist {{\n{}}}\n",
            list.concat()
        );
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("corosync.conf"), text).unwrap();
        fs::create_dir(directory.path().join("state")).unwrap();
        Self {
            directory,
            network,
            port,
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn command(&self) -> Command {
        // Lowers the soft limit of open files, as systemd does for services.
        let mut command = Command::new("sh");
        command.args([
            "-c",
            "ulimit -Sn 128; exec \"$@\"",
            "sh",
            RINGWRIGHT,
            "node",
        ]);
        command.arg("-c").arg(self.path("corosync.conf"));
        command.args(["--nodeid", "1"]);
        command.arg("--state-dir").arg(self.path("state"));
        command.arg("--control").arg(self.path("run/control.sock"));
        command.stdin(Stdio::null()).stderr(Stdio::piped());
        command
    }

    /// Starts the daemon; also returns its log until it is ready.
    fn start(&self) -> (Daemon, String) {
        let mut child = self.command().spawn().unwrap();
        let mut log = BufReader::new(child.stderr.take().unwrap());
        let mut log_text = String::new();
        while !log_text.contains("node 1 (n1)") {
            assert_ne!(
                log.read_line(&mut log_text).unwrap(),
                0,
                "it ended: {log_text}"
            );
        }
        let control = self.path("run/control.sock");
        let daemon = Daemon {
            child,
            log,
            control,
        };
        (daemon, log_text)
    }
}

impl Daemon {
    fn run(&self, args: &[&str]) -> Output {
        let mut command = Command::new(RINGWRIGHT);
        command.args(args).arg("--control").arg(&self.control);
        command.stdin(Stdio::null()).output().unwrap()
    }

    fn connect(&self, request: &Value) -> BufReader<UnixStream> {
        let mut stream = UnixStream::connect(&self.control).unwrap();
        writeln!(stream, "{request}").unwrap();
        BufReader::new(stream)
    }

    fn ask(&self, request: &Value) -> Value {
        answer(&mut self.connect(request))
    }

    /// Stops the daemon and returns the rest of its log.
    fn end(mut self) -> String {
        let pid = self.child.id().to_string();
        assert!(Command::new("kill").arg(&pid).status().unwrap().success());
        let mut log_text = String::new();
        while self.log.read_line(&mut log_text).unwrap() > 0 {}
        log_text
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn answer(from: &mut BufReader<UnixStream>) -> Value {
    let mut line = String::new();
    from.read_line(&mut line).unwrap();
    serde_json::from_str(&line).unwrap()
}

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().permissions().mode() & 0o777
}

fn errors(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn damaged_ring_sequences_do_not_prevent_a_start() {
    let host = Host::new(1, 1);
    let stored = host.path("state/ringid_1");
    let damaged: [&[u8]; 2] = [&[0xff; 8], b"half"];
    for (number, content) in (1..).zip(damaged) {
        fs::write(&stored, content).unwrap();
        let (daemon, _) = host.start();
        assert!(
            daemon
                .run(&["status", "--wait-members", "1"])
                .status
                .success()
        );
        let aside = host.path(&format!("state/ringid_1.damaged-{number}"));
        assert_eq!(fs::read(aside).unwrap(), content);
        let log_text = daemon.end();
        assert!(log_text.contains("ringid_1 is damaged"), "{log_text}");
    }
    fs::write(&stored, ((1_u64 << 62) + 12).to_le_bytes()).unwrap();
    let (daemon, _) = host.start();
    assert!(
        daemon
            .run(&["status", "--wait-members", "1"])
            .status
            .success()
    );
}

#[test]
fn state_files_are_private() {
    let host = Host::new(2, 1);
    let old = host.path("state/cib.damaged-1.xml");
    fs::write(&old, "password").unwrap();
    fs::set_permissions(&old, Permissions::from_mode(0o644)).unwrap();
    let (daemon, _) = host.start();
    daemon.ask(&json!({"resources": {"wait_members": 1}}));
    let set = daemon.run(&["property", "set", "stonith-enabled=false"]);
    assert!(set.status.success(), "{}", errors(&set));
    for name in [
        "state/cib.xml",
        "state/cib.damaged-1.xml",
        "run/control.lock",
        "run/control.sock",
    ] {
        assert_eq!(mode(&host.path(name)), 0o600, "{name}");
    }
    assert_eq!(mode(&host.path("run")) & 0o007, 0);
}

#[test]
fn world_writable_state_directories_are_refused() {
    let host = Host::new(3, 1);
    fs::set_permissions(host.path("state"), Permissions::from_mode(0o777)).unwrap();
    let output = host.command().output().unwrap();
    assert_eq!(output.status.code(), Some(16), "{}", errors(&output));
    assert!(errors(&output).contains("other users can write to this directory"));
}

#[test]
fn clients_are_limited() {
    let host = Host::new(4, 1);
    let (daemon, _) = host.start();
    daemon.ask(&json!({"resources": {"wait_members": 1}}));
    let limits = fs::read_to_string(format!("/proc/{}/limits", daemon.child.id())).unwrap();
    let files = limits
        .lines()
        .find(|line| line.starts_with("Max open files"));
    let mut files = files.unwrap().split_whitespace().skip(3);
    let mut next = || files.next().unwrap().parse::<u64>().unwrap();
    let (soft, hard) = (next(), next());
    assert_eq!(soft, hard.min(65536));

    // Subscribers leave connections for an operator's commands.
    let mut events: Vec<_> = (0..80)
        .map(|_| daemon.connect(&json!("resource_events")))
        .collect();
    assert!(daemon.run(&["status"]).status.success());
    let refused = daemon.ask(&json!("resource_events"));
    assert_eq!(refused["error"], "80 clients are already following events");

    // Silent clients use up the remaining connections until they time out.
    let silent: Vec<_> = (0..20)
        .map(|_| UnixStream::connect(&daemon.control).unwrap())
        .collect();
    let refused = daemon.run(&["status"]);
    assert_eq!(refused.status.code(), Some(1));
    let word = "100 clients are already connected: try again later";
    assert!(errors(&refused).contains(word), "{}", errors(&refused));
    // A connection becomes free once the daemon notices that its client is gone.
    events.pop();
    while !daemon.run(&["status"]).status.success() {}
    drop(silent);
}

#[test]
fn oversized_requests_are_refused() {
    let host = Host::new(5, 1);
    let (daemon, _) = host.start();
    daemon.ask(&json!({"resources": {"wait_members": 1}}));
    let xml = format!(
        "<cib validate-with='pacemaker-3.7' admin_epoch='0' epoch='0' num_updates='0'><configuration><crm_config>\
<cluster_property_set id='o'><nvpair id='o1' name='note' value='{}'/></cluster_property_set></crm_config><nodes/>\
<resources/><constraints/></configuration><status/></cib>",
        "x".repeat(1 << 20)
    );
    let file = host.path("long.xml");
    fs::write(&file, &xml).unwrap();
    let refused = daemon.run(&["cib", "replace", file.to_str().unwrap()]);
    assert!(
        errors(&refused).contains("the limit is 1048576"),
        "{}",
        errors(&refused)
    );
    let refused = daemon.ask(&json!({"change": {"replace": {"xml": xml, "base": null}}}));
    let word = refused["error"].as_str().unwrap();
    assert!(word.contains("the limit is 1048576"), "{word}");
    let refused =
        daemon.ask(&json!({"change": {"replace": {"xml": "x".repeat(9 << 20), "base": null}}}));
    let word = refused["error"].as_str().unwrap();
    assert!(
        word.starts_with("the line is longer than 8388608 bytes"),
        "{word}"
    );
}

#[test]
fn control_characters_are_refused() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("cib.xml");
    let xml = "<cib validate-with='pacemaker-3.7' admin_epoch='0' epoch='0' num_updates='0'><configuration><crm_config/><nodes/>\
<resources/><constraints/></configuration><status/></cib>";
    fs::write(&file, xml).unwrap();
    for args in [
        &["property", "set", "no-quorum-policy=\u{1b}[A"][..],
        &["constraint", "location", "a\u{1}", "prefers", "n1"],
    ] {
        let mut command = Command::new(RINGWRIGHT);
        let (what, words) = args.split_at(2);
        let output = command.args(what).arg("-f").arg(&file).args(words).output();
        let output = output.unwrap();
        assert_eq!(output.status.code(), Some(1), "{args:?}");
        assert_eq!(fs::read_to_string(&file).unwrap(), xml, "{args:?}");
    }
}

#[test]
fn floods_of_implausible_frames_are_summarised() {
    let host = Host::new(6, 3);
    let (daemon, _) = host.start();
    assert!(
        daemon
            .run(&["status", "--wait-members", "1"])
            .status
            .success()
    );
    let join = Join {
        header: Header::new(NodeId(2)),
        system_from: NodeId(2),
        // Too large for any ring. A smaller sequence would be accepted after enough repetitions.
        ring_seq: u64::MAX,
        proc_list: vec![NodeId(1), NodeId(2)],
        failed_list: Vec::new(),
    };
    let socket = UdpSocket::bind((format!("{}2", host.network), 0)).unwrap();
    let dropped = || {
        let status = daemon.ask(&json!({"status": {"wait_members": null}}));
        status["ok"]["dropped"]["implausible"].as_u64().unwrap()
    };
    while dropped() < 3000 {
        for _ in 0..100 {
            socket
                .send_to(&join.encode(), (format!("{}1", host.network), host.port))
                .unwrap();
        }
    }
    let log_text = daemon.end();
    let lines: Vec<_> = log_text
        .lines()
        .filter(|line| line.contains("implausible"))
        .collect();
    assert!((2..=10).contains(&lines.len()), "{lines:#?}");
    assert!(
        lines.last().unwrap().contains("more like this"),
        "{lines:#?}"
    );
}
