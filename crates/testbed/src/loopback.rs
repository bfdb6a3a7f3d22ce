//! Runs real ringwright daemons on loopback addresses, for tests that don't have root.
//!
//! The daemons share the machine's network, so no network faults are possible. Tests of the daemon
//! and its commands use it.

use std::fmt::Write as _;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::atomic::{AtomicU16, Ordering};
use std::thread::{self, JoinHandle};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use tempfile::TempDir;

use crate::programs::program;

/// A test cluster's directory, and addresses that no other test uses. In the directory, node N has
/// `stateN` and `runN`, and all nodes log to `log`.
#[derive(Debug)]
pub struct Loopback {
    /// Holds the configuration, state, sockets and log.
    directory: TempDir,
    /// The cluster's UDP port.
    pub port: u16,
}

/// A running daemon, which is killed when this is dropped.
#[derive(Debug)]
pub struct Daemon {
    /// The process.
    child: Child,
    /// Its control socket.
    pub control: PathBuf,
    /// The thread that collects the rest of its standard error, after the lines that were awaited.
    rest_of_log: Option<JoinHandle<String>>,
}

impl Loopback {
    /// Writes a corosync.conf with nodes 1 to `count`, and with these lines in `totem` and
    /// `quorum`.
    pub fn new(count: u32, totem: &str, quorum: &str) -> Self {
        // The addresses belong to this process, and the port to this cluster.
        static PORT: AtomicU16 = AtomicU16::new(15_405);
        let this = Self {
            directory: tempfile::tempdir().unwrap(),
            port: PORT.fetch_add(2, Ordering::Relaxed),
        };
        let (port, log) = (this.port, this.path("log"));
        let mut text = format!(
            "totem {{\n  version: 2\n  transport: udpu\n{totem}  interface {{\n    mcastport: {port}\n  }}\n}}\n\
             quorum {{\n  provider: corosync_votequorum\n{quorum}}}\nnodelist {{\n"
        );
        for node in 1..=count {
            let address = this.address(node);
            writeln!(
                text,
                "  node {{\n    ring0_addr: {address}\n    nodeid: {node}\n    name: n{node}\n  }}"
            )
            .unwrap();
        }
        writeln!(
            text,
            "}}\nlogging {{\n  to_logfile: yes\n  logfile: {}\n}}",
            log.display()
        )
        .unwrap();
        std::fs::write(this.conf(), text).unwrap();
        this
    }

    /// Returns the path of a file in the cluster's directory.
    pub fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Returns the path of its corosync.conf.
    pub fn conf(&self) -> PathBuf {
        self.path("corosync.conf")
    }

    /// Returns the path of a node's control socket.
    pub fn control(&self, node: u32) -> PathBuf {
        self.path(&format!("run{node}/control.sock"))
    }

    /// Returns a node's address.
    pub fn address(&self, node: u32) -> String {
        let [_, _, high, low] = std::process::id().to_be_bytes();
        format!("127.{}.{low}.{node}", high % 250 + 1)
    }

    /// Returns the command that runs a node from a file. It starts with a low soft limit on open
    /// files, as a service does under systemd.
    pub fn command(&self, conf: &Path, node: u32) -> Command {
        let mut command = Command::new("sh");
        command
            .args(["-c", "ulimit -Sn 128; exec \"$@\"", "sh"])
            .arg(program("ringwright"));
        command
            .args(["node", "--nodeid", &node.to_string(), "-c"])
            .arg(conf);
        command
            .arg("--state-dir")
            .arg(self.path(&format!("state{node}")));
        command
            .arg("--control")
            .arg(self.control(node))
            .stdin(Stdio::null());
        command
    }

    /// Starts a node, and waits until it listens.
    pub fn start(&self, node: u32) -> Daemon {
        self.start_from(&self.conf(), node)
    }

    /// Like [`Loopback::start`], from another file.
    pub fn start_from(&self, conf: &Path, node: u32) -> Daemon {
        self.launch(
            &mut self.command(conf, node),
            node,
            &[&format!("node {node} (n{node})")],
        )
    }

    /// Starts a node's command, and waits until its log has shown these texts in order.
    pub fn launch(&self, command: &mut Command, node: u32, awaited: &[&str]) -> Daemon {
        let mut child = command.stderr(Stdio::piped()).spawn().unwrap();
        let mut log = BufReader::new(child.stderr.take().unwrap());
        let mut daemon = Daemon {
            child,
            control: self.control(node),
            rest_of_log: None,
        };
        let mut seen = String::new();
        for text in awaited {
            let from = seen.len();
            while !seen[from..].contains(text) {
                assert_ne!(
                    log.read_line(&mut seen).unwrap(),
                    0,
                    "the log ends without `{text}`:\n{seen}"
                );
            }
        }
        daemon.rest_of_log = Some(thread::spawn(|| std::io::read_to_string(log).unwrap()));
        daemon
    }
}

impl Daemon {
    /// Returns its process id.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Returns a command of `ringwright` for this daemon.
    pub fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(program("ringwright"));
        command.args(args).arg("--control").arg(&self.control);
        command
    }

    /// Runs a command of `ringwright`.
    pub fn output_of(&self, args: &[&str]) -> Output {
        self.command(args).stdin(Stdio::null()).output().unwrap()
    }

    /// Returns the standard output of a command, which must succeed.
    pub fn run(&self, args: &[&str]) -> String {
        let output = self.output_of(args);
        assert!(
            output.status.success(),
            "{args:?}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        String::from_utf8(output.stdout).unwrap()
    }

    /// Like [`Daemon::run`], for a command that prints JSON.
    pub fn json(&self, args: &[&str]) -> Value {
        serde_json::from_str(&self.run(args)).unwrap()
    }

    /// Sends a request of the control protocol, and returns the connection.
    pub fn connect(&self, request: &Value) -> BufReader<UnixStream> {
        let mut stream = UnixStream::connect(&self.control).unwrap();
        writeln!(stream, "{request}").unwrap();
        BufReader::new(stream)
    }

    /// Returns the first answer to a request.
    pub fn ask(&self, request: &Value) -> Value {
        let mut line = String::new();
        self.connect(request).read_line(&mut line).unwrap();
        serde_json::from_str(&line).unwrap()
    }

    /// Sends it a signal such as `HUP`.
    pub fn signal(&self, signal: &str) {
        let signal: Signal = format!("SIG{signal}").parse().unwrap();
        kill(Pid::from_raw(self.id().cast_signed()), signal).unwrap();
    }

    /// Ends it with a signal. Returns its exit status, and what it has logged since its start was
    /// awaited.
    pub fn end(mut self, signal: &str) -> (Option<i32>, String) {
        self.signal(signal);
        let status = self.child.wait().unwrap().code();
        (status, self.rest_of_log.take().unwrap().join().unwrap())
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
