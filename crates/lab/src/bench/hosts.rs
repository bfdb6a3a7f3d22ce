//! Hosts in network namespaces on one bridge, each with its own directories for a cluster daemon.

use std::fmt::{self, Write as _};
use std::fs::{self, File};
use std::net::Ipv4Addr;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use ringwright_term::Failure;
use serde::Serialize;
use tempfile::TempDir;
use tokio::signal::unix::{SignalKind, signal};

/// Directories of a host, and where they are mounted on it.
const MOUNTS: [(&str, &str); 4] = [
    ("etc", "/etc/corosync"),
    ("state", "/var/lib/corosync"),
    ("run", "/run"),
    ("shm", "/dev/shm"),
];

/// The key of `transport: knet` on all hosts.
pub(super) const KEY: [u8; 256] = [7; 256];

/// A daemon that speaks Totem.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Program {
    Ringwright,
    Corosync,
}

/// The transport of all nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Transport {
    /// Without encryption
    #[default]
    Udpu,
    /// Encrypted with aes256 and sha256
    Knet,
}

impl Transport {
    /// Returns the keys of the section `totem`.
    fn keys(self) -> &'static str {
        match self {
            Self::Udpu => "transport: udpu",
            Self::Knet => "transport: knet\n crypto_cipher: aes256\n crypto_hash: sha256",
        }
    }
}

/// Hosts 1 to n; host i is node i and has the address 192.168.57.i.
#[derive(Debug)]
pub(super) struct Hosts {
    /// Prefix of the namespace names.
    name: String,
    dir: TempDir,
    count: u32,
    daemons: Vec<Option<Child>>,
}

/// The ring's timeouts, in milliseconds, and whether ringwright waits for them.
#[derive(Clone, Copy, Debug)]
pub(super) struct Timers {
    pub(super) token: u32,
    pub(super) token_coefficient: u32,
    pub(super) is_patient: bool,
}

impl Program {
    /// Returns the command that runs the daemon in the foreground with the host's /etc/corosync/corosync.conf.
    fn command(self) -> Result<Vec<String>, Failure> {
        let words = |words: &[&str]| words.iter().map(|&word| word.to_owned()).collect();
        match self {
            Self::Corosync => Ok(words(&["corosync", "-f"])),
            Self::Ringwright => {
                let daemon = std::env::current_exe()?.with_file_name("ringwrightd");
                let daemon = daemon.to_string_lossy();
                Ok(words(&[&daemon, "--state-dir", "/var/lib/corosync"]))
            }
        }
    }
}

impl fmt::Display for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Ringwright => "ringwright",
            Self::Corosync => "corosync",
        })
    }
}

impl Hosts {
    /// Creates the hosts; requires root.
    pub(super) fn new(count: u32, timers: Timers, transport: Transport) -> Result<Self, Failure> {
        let dir = tempfile::Builder::new()
            .prefix("ringwright-bench-")
            .tempdir()?;
        let hosts = Self {
            name: format!("rwb{}", std::process::id()),
            dir,
            count,
            daemons: (0..count).map(|_| None).collect(),
        };
        let hub = hosts.hub();
        ip(&["netns", "add", &hub])?;
        ip(&["-n", &hub, "link", "add", "br0", "type", "bridge"])?;
        ip(&["-n", &hub, "link", "set", "br0", "up"])?;
        for node in 1..=count {
            hosts.add(node, &conf(count, timers, transport))?;
        }
        Ok(hosts)
    }

    fn add(&self, node: u32, conf: &str) -> Result<(), Failure> {
        let (hub, host, port) = (self.hub(), self.host(node), port(node));
        for (dir, _) in MOUNTS {
            fs::create_dir_all(self.node_dir(node).join(dir))?;
        }
        fs::write(self.node_dir(node).join("etc/corosync.conf"), conf)?;
        // Only knet reads it. The key is public, because these hosts are temporary.
        fs::write(self.node_dir(node).join("etc/authkey"), KEY)?;
        ip(&["netns", "add", &host])?;
        ip(&["-n", &host, "link", "set", "lo", "up"])?;
        let pair = ["type", "veth", "peer", "name", "eth0", "netns", &host];
        ip(&[&["-n", &hub, "link", "add", &port][..], &pair].concat())?;
        ip(&["-n", &hub, "link", "set", &port, "master", "br0", "up"])?;
        let address = format!("{}/24", address(node));
        ip(&["-n", &host, "addr", "add", &address, "dev", "eth0"])?;
        ip(&["-n", &host, "link", "set", "eth0", "up"])
    }

    /// Sends every packet of 1,500 bytes by itself, as between machines. Otherwise the kernel merges them.
    pub(super) fn disable_offload(&self) -> Result<(), Failure> {
        let mut nodes = self.nodes().into_iter();
        nodes.try_for_each(|node| {
            let host = self.host(node);
            ip(&["-n", &host, "link", "set", "eth0", "gso_max_segs", "1"])
        })
    }

    /// Appends sections to each corosync.conf.
    pub(super) fn extend_conf(&self, sections: &str) -> Result<(), Failure> {
        for node in self.nodes() {
            let path = self.node_dir(node).join("etc/corosync.conf");
            fs::write(&path, fs::read_to_string(&path)? + sections)?;
        }
        Ok(())
    }

    /// Takes each host off the common bridge, and connects it with the tap of its number, such as `t1`, in the bridge's namespace.
    pub(super) fn connect_to_taps(&self) -> Result<(), Failure> {
        let hub = self.hub();
        for node in self.nodes() {
            let (bridge, tap) = (format!("b{node}"), format!("t{node}"));
            ip(&["-n", &hub, "link", "add", &bridge, "up", "type", "bridge"])?;
            ip(&["-n", &hub, "link", "set", &port(node), "master", &bridge])?;
            ip(&["-n", &hub, "link", "set", &tap, "master", &bridge, "up"])?;
        }
        Ok(())
    }

    /// Returns the number of packets that all hosts have sent.
    pub(super) fn packets(&self) -> Result<f64, Failure> {
        let mut cat = Command::new("ip");
        let table = cat
            .args(["netns", "exec", &self.hub(), "cat", "/proc/net/dev"])
            .output()?;
        let table = String::from_utf8_lossy(&table.stdout);
        let ports = table
            .lines()
            .filter(|line| line.trim_start().starts_with("port"));
        let received = |line: &str| {
            line.split_once(':')?
                .1
                .split_whitespace()
                .nth(1)?
                .parse::<f64>()
                .ok()
        };
        Ok(ports.filter_map(received).sum())
    }

    pub(super) fn nodes(&self) -> Vec<u32> {
        (1..=self.count).collect()
    }

    /// Returns the name of the bridge's namespace.
    pub(super) fn hub(&self) -> String {
        format!("{}-hub", self.name)
    }

    /// Returns the name of a host's namespace.
    pub(super) fn host(&self, node: u32) -> String {
        format!("{}-{node}", self.name)
    }

    fn node_dir(&self, node: u32) -> PathBuf {
        self.dir.path().join(node.to_string())
    }

    /// Starts a node's daemon.
    pub(super) fn start(&mut self, node: u32, program: Program) -> Result<(), Failure> {
        let log = File::create(self.node_dir(node).join("log"))?;
        let mut command = self.command(node, &program.command()?);
        command
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log);
        let child = command.spawn()?;
        self.daemons[node as usize - 1] = Some(child);
        Ok(())
    }

    /// Returns a command that runs on a node's host.
    pub(super) fn command(&self, node: u32, words: &[String]) -> Command {
        let mut script = String::from("mount --make-rprivate /");
        for (dir, there) in MOUNTS {
            let _ = write!(
                script,
                " && mkdir -p {there} && mount --bind \"$0/{dir}\" {there}"
            );
        }
        script.push_str(" && exec \"$@\"");
        let mut command = Command::new("ip");
        command
            .args(["netns", "exec", &self.host(node)])
            .args(["unshare", "--mount", "sh", "-c", &script])
            .arg(self.node_dir(node))
            .args(words);
        command
    }

    /// Sends a node's daemon a signal that terminates it.
    pub(super) fn signal(&mut self, node: u32, signal: Signal) -> Result<(), Failure> {
        let Some(child) = &self.daemons[node as usize - 1] else {
            return Err(Failure::new(format!("node {node} is not running")));
        };
        let pid = i32::try_from(child.id()).map_err(Failure::new)?;
        kill(Pid::from_raw(pid), signal).map_err(Failure::new)
    }

    /// Waits until a node's daemon has exited.
    pub(super) fn wait(&mut self, node: u32) -> Result<(), Failure> {
        if let Some(mut child) = self.daemons[node as usize - 1].take() {
            child.wait()?;
        }
        Ok(())
    }

    /// Returns the first node whose daemon has exited by itself.
    pub(super) fn first_exited(&mut self) -> Option<u32> {
        let mut daemons = self.daemons.iter_mut().zip(1..);
        daemons.find_map(|(child, node)| {
            let ended = child.as_mut()?.try_wait().ok()?;
            ended.map(|_| node)
        })
    }

    /// Returns the last lines of a node's log.
    pub(super) fn log_tail(&self, node: u32) -> String {
        let log = fs::read_to_string(self.node_dir(node).join("log")).unwrap_or_default();
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(5)..].join("\n")
    }

    /// Sets a node's bridge port up or down; the node's own link stays up.
    pub(super) fn set_port(&self, node: u32, up: bool) -> Result<(), Failure> {
        let state = if up { "up" } else { "down" };
        ip(&["-n", &self.hub(), "link", "set", &port(node), state])
    }

    /// Kills all daemons and deletes their state.
    pub(super) fn clear(&mut self) -> Result<(), Failure> {
        self.kill_all();
        for node in self.nodes() {
            for dir in ["state", "run", "shm"] {
                let dir = self.node_dir(node).join(dir);
                fs::remove_dir_all(&dir)?;
                fs::create_dir_all(&dir)?;
            }
        }
        Ok(())
    }

    fn kill_all(&mut self) {
        for child in self.daemons.iter_mut().filter_map(Option::take) {
            kill_and_wait(child);
        }
    }
}

fn kill_and_wait(mut child: Child) {
    // It may have exited already.
    let _ = child.kill();
    let _ = child.wait();
}

impl Drop for Hosts {
    fn drop(&mut self) {
        self.kill_all();
        let hosts = self.nodes().into_iter().map(|node| self.host(node));
        for namespace in hosts.chain([self.hub()]) {
            // The namespace may no longer exist.
            let _ = ip(&["netns", "del", &namespace]);
        }
    }
}

/// Returns the name of a host's bridge port.
fn port(node: u32) -> String {
    format!("port{node}")
}

/// Returns a host's address.
pub(super) fn address(node: u32) -> Ipv4Addr {
    let node = u8::try_from(node).expect("at most 250 nodes");
    Ipv4Addr::new(192, 168, 57, node)
}

fn ip(args: &[&str]) -> Result<(), Failure> {
    let mut ip = Command::new("ip");
    // In a group of its own, a second Ctrl-C doesn't keep it from removing a host.
    let output = ip.args(args).stdin(Stdio::null()).process_group(0).output();
    let output = output.map_err(|error| Failure::new(format!("ip: {error}")))?;
    if output.status.success() {
        return Ok(());
    }
    let why = String::from_utf8_lossy(&output.stderr).into_owned();
    Err(Failure::new(format!(
        "ip {}: {}",
        args.join(" "),
        why.trim()
    )))
}

/// Returns the corosync.conf for all hosts and both programs.
fn conf(count: u32, timers: Timers, transport: Transport) -> String {
    let Timers {
        token,
        token_coefficient,
        is_patient,
    } = timers;
    let detection = super::detection(is_patient);
    let transport = transport.keys();
    let mut conf = format!(
        "totem {{\n version: 2\n cluster_name: bench\n {transport}\n token: {token}\n \
         token_coefficient: {token_coefficient}\n failure_detection: {detection}\n}}\nquorum {{\n provider: corosync_votequorum\n}}\nnodelist {{\n"
    );
    for node in 1..=count {
        let _ = writeln!(
            conf,
            " node {{\n  ring0_addr: {}\n  nodeid: {node}\n  name: n{node}\n }}",
            address(node)
        );
    }
    conf.push_str(
        "}\nlogging {\n to_stderr: yes\n to_logfile: no\n to_syslog: no\n timestamp: hires\n}\n",
    );
    conf
}

/// Returns true if a program is in `PATH`.
pub(super) fn is_installed(program: &str) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path).any(|dir: PathBuf| is_file(&dir.join(program)))
}

fn is_file(path: &Path) -> bool {
    path.is_file()
}

/// Returns a flag that Ctrl-C, `kill` and the loss of the terminal set, so that the hosts are removed before the command exits.
pub(super) fn stop_on_interrupt() -> &'static AtomicBool {
    static STOP: AtomicBool = AtomicBool::new(false);
    std::thread::spawn(|| {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build();
        // Without a runtime, Ctrl-C terminates the command as usual.
        if let Ok(runtime) = runtime {
            STOP.store(runtime.block_on(interruption()).is_ok(), Ordering::Relaxed);
        }
    });
    &STOP
}

async fn interruption() -> std::io::Result<()> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut hangup = signal(SignalKind::hangup())?;
    tokio::select! {
        _ = interrupt.recv() => {}
        _ = terminate.recv() => {}
        _ = hangup.recv() => {}
    }
    Ok(())
}
