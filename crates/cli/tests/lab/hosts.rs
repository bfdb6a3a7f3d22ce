//! Hosts in network namespaces, each with a cluster daemon.

use std::fmt::Write as _;
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

use crate::view::View;

/// Time limit of every wait; only reached in failing tests.
pub(crate) const TIME_LIMIT: Duration = Duration::from_mins(1);

/// The cluster daemon of a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Corosync,
    Ringwright,
}

impl Kind {
    /// Parses `C` or `R`.
    pub(crate) fn from_letter(letter: char) -> Self {
        match letter {
            'C' => Self::Corosync,
            'R' => Self::Ringwright,
            other => panic!("unknown daemon {other}"),
        }
    }
}

/// A lab of hosts 1 to n; host i has nodeid i and the address 192.168.56.(i + 1).
pub(crate) struct Lab {
    name: String,
    kinds: Vec<Kind>,
}

impl Lab {
    /// Creates hosts with these daemons (`"CCR"`), configured but not started.
    pub(crate) fn up(name: &str, kinds: &str) -> Self {
        let lab = Self {
            name: format!("rw{name}"),
            kinds: kinds.chars().map(Kind::from_letter).collect(),
        };
        lab.run(&["down"]);
        lab.must(&["up", &lab.kinds.len().to_string()]);
        for host in lab.hosts() {
            lab.configure(host, &lab.conf(QUORUM_PLAIN));
            // The kernel limits ICMP errors; nodes that start one after another would exhaust them.
            let unlimited = lab.exec(
                host,
                &["sh", "-c", "echo 0 > /proc/sys/net/ipv4/icmp_ratelimit"],
            );
            assert!(unlimited.status.success(), "{unlimited:?}");
        }
        lab
    }

    pub(crate) fn hosts(&self) -> std::ops::RangeInclusive<usize> {
        1..=self.kinds.len()
    }

    pub(crate) fn kind(&self, host: usize) -> Kind {
        self.kinds[host - 1]
    }

    pub(crate) fn of_kind(&self, kind: Kind) -> Vec<usize> {
        self.hosts()
            .filter(|&host| self.kind(host) == kind)
            .collect()
    }

    /// Returns the configuration, with a short token timeout to detect faults soon.
    pub(crate) fn conf(&self, quorum: &str) -> String {
        Self::conf_of(self.hosts(), quorum)
    }

    /// Like `conf`, with only these hosts in the nodelist.
    pub(crate) fn conf_of(hosts: impl IntoIterator<Item = usize>, quorum: &str) -> String {
        let mut text = String::from(
            "totem {\n version: 2\n cluster_name: lab\n transport: udpu\n token: 1000\n token_coefficient: 0\n}\n",
        );
        writeln!(
            text,
            "quorum {{\n provider: corosync_votequorum\n{quorum}}}\nnodelist {{"
        )
        .unwrap();
        for host in hosts {
            let address = address(host);
            writeln!(
                text,
                " node {{\n  ring0_addr: {address}\n  nodeid: {host}\n  name: n{host}\n }}"
            )
            .unwrap();
        }
        text.push_str("}\nlogging {\n to_stderr: yes\n to_logfile: no\n to_syslog: no\n timestamp: hires\n}\n");
        // Real-time daemons would disturb parallel tests; long runs use the default, like users.
        let real_time = std::env::var_os("RINGWRIGHT_ROUNDS").is_some();
        let real_time = if real_time { "yes" } else { "no" };
        writeln!(text, "system {{\n sched_rr: {real_time}\n}}").unwrap();
        text
    }

    /// Replaces the host's corosync.conf atomically, as its daemon may still be reading it for an earlier reload.
    pub(crate) fn configure(&self, host: usize, text: &str) {
        let file = self.dir(host).join("etc/corosync.conf");
        let new = file.with_extension("new");
        let written = std::fs::write(&new, text).and_then(|()| std::fs::rename(&new, &file));
        written.unwrap_or_else(|e| panic!("{}: {e}", file.display()));
    }

    pub(crate) fn start(&self, host: usize) {
        let host_text = host.to_string();
        match self.kind(host) {
            Kind::Corosync => self.must(&["start", &host_text, "daemon", "corosync", "-f"]),
            Kind::Ringwright => {
                self.must(
                    &[
                        &["start", host_text.as_str(), "daemon"],
                        &ringwright_node()[..],
                    ]
                    .concat(),
                );
            }
        }
    }

    pub(crate) fn start_all(&self) {
        self.hosts().for_each(|host| self.start(host));
    }

    /// Ends the daemon with a signal and waits for its exit.
    pub(crate) fn stop(&self, host: usize, signal: &str) {
        self.must(&["stop", &host.to_string(), "daemon", signal]);
    }

    /// Sends the daemon a signal that it survives.
    pub(crate) fn signal(&self, host: usize, signal: &str) {
        let pid = self.pid(host);
        assert!(
            succeeds("kill", &[&format!("-{signal}"), &pid]),
            "host {host}: the daemon is gone"
        );
    }

    /// Returns true if the daemon is running.
    pub(crate) fn is_alive(&self, host: usize) -> bool {
        succeeds("kill", &["-0", &self.pid(host)])
    }

    pub(crate) fn pid(&self, host: usize) -> String {
        let file = self.dir(host).join("daemon.pid");
        std::fs::read_to_string(&file)
            .unwrap_or_else(|e| panic!("{}: {e}", file.display()))
            .trim()
            .to_string()
    }

    pub(crate) fn log(&self, host: usize) -> String {
        std::fs::read_to_string(self.dir(host).join("daemon.log")).unwrap_or_default()
    }

    /// Returns a host's private directory.
    pub(crate) fn dir(&self, host: usize) -> PathBuf {
        std::env::temp_dir().join(format!("clusterlab-{}/{host}", self.name))
    }

    /// Runs a command of `.ci/hosts`, such as `cut 1`, which must succeed.
    pub(crate) fn must(&self, args: &[&str]) {
        let output = self.run(args);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.success(),
            "hosts {}: {errors}",
            args.join(" ")
        );
    }

    /// Runs a command on a host.
    pub(crate) fn exec(&self, host: usize, command: &[&str]) -> Output {
        let host = host.to_string();
        self.run(&[&["exec", host.as_str()], command].concat())
    }

    /// Returns a command on a host, to be spawned with pipes.
    pub(crate) fn command(&self, host: usize, command: &[&str]) -> Command {
        let mut c = self.script();
        c.arg("exec").arg(host.to_string()).args(command);
        c
    }

    /// Returns the output of a shell command that must succeed.
    pub(crate) fn shell(&self, host: usize, command: &str) -> String {
        let output = self.exec(host, &["timeout", "60", "sh", "-c", command]);
        assert!(output.status.success(), "{command}: {output:?}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    fn run(&self, args: &[&str]) -> Output {
        // Background daemons would keep a piped standard input open.
        let mut command = self.script();
        command.args(args).stdin(Stdio::null());
        command.output().unwrap_or_else(|e| panic!("{SCRIPT}: {e}"))
    }

    fn script(&self) -> Command {
        let mut command = Command::new(SCRIPT);
        command.env("LAB", &self.name);
        command
    }

    /// Returns the view of the host's own tool; `None` while the daemon does not answer.
    pub(crate) fn view(&self, host: usize) -> Option<View> {
        let output = match self.kind(host) {
            Kind::Corosync => self.exec(host, &["timeout", "5", "corosync-quorumtool", "-s"]),
            Kind::Ringwright => self.exec(host, &["timeout", "5", RINGWRIGHT, "quorum"]),
        };
        View::parse(&String::from_utf8_lossy(&output.stdout))
    }

    /// Gives the host another interface in the same network.
    pub(crate) fn second_interface(&self, host: usize, address: &str) {
        self.add_interface(host, address, "br0");
    }

    /// Gives the host another interface, in a network of its own.
    pub(crate) fn second_network(&self, host: usize, address: &str) {
        let hub = format!("{}-hub", self.name);
        // Fails for all but the first host, as the bridge exists then.
        succeeds("ip", &["-n", &hub, "link", "add", "br1", "type", "bridge"]);
        assert!(succeeds("ip", &["-n", &hub, "link", "set", "br1", "up"]));
        self.add_interface(host, address, "br1");
    }

    fn add_interface(&self, host: usize, address: &str, bridge: &str) {
        let (hub, netns) = (
            format!("{}-hub", self.name),
            format!("{}-{host}", self.name),
        );
        let port = format!("q{host}");
        for (at, command) in [
            (
                &hub,
                format!("link add {port} type veth peer name eth1 netns {netns}"),
            ),
            (&hub, format!("link set {port} master {bridge} up")),
            (&netns, format!("address add {address} dev eth1")),
            (&netns, "link set eth1 up".to_owned()),
        ] {
            let arguments = ["-n", at.as_str()].into_iter().chain(command.split(' '));
            assert!(succeeds("ip", &arguments.collect::<Vec<_>>()), "{command}");
        }
    }

    /// Switches the port of a host's second interface off or on; the interface itself stays up.
    pub(crate) fn second_link(&self, host: usize, is_on: bool) {
        let (hub, port) = (format!("{}-hub", self.name), format!("q{host}"));
        let state = if is_on { "up" } else { "down" };
        let set = ["-n", &hub, "link", "set", &port, state];
        assert!(succeeds("ip", &set), "{port} {state}");
    }

    /// Waits until exactly `hosts` form a ring, and returns their view.
    pub(crate) fn until_ring(&self, hosts: &[usize]) -> View {
        self.until(&format!("{hosts:?} in one ring"), || self.ring_of(hosts))
    }

    /// Waits until exactly `hosts` form a ring and agree on quorum, which follows after the ring.
    pub(crate) fn until_quorum(&self, hosts: &[usize], quorate: bool) {
        let which = if quorate { "a quorate" } else { "an inquorate" };
        self.until(&format!("{hosts:?} in {which} ring"), || {
            self.ring_of(hosts).filter(|view| view.quorate == quorate)
        });
    }

    fn ring_of(&self, hosts: &[usize]) -> Option<View> {
        let views: Option<Vec<_>> = hosts.iter().map(|&host| self.view(host)).collect();
        let views = views?;
        let first = views.first()?.clone();
        let agree = views.iter().all(|v| v.agrees_with(&first)) && first.members == hosts;
        agree.then_some(first)
    }

    /// Waits until `probe` returns a value.
    #[expect(clippy::disallowed_methods, reason = "real daemons run in real time")]
    pub(crate) fn until<T>(&self, what: &str, mut probe: impl FnMut() -> Option<T>) -> T {
        let start = Instant::now();
        loop {
            if let Some(found) = probe() {
                println!("{what}: after {:.1} s", start.elapsed().as_secs_f32());
                return found;
            }
            if start.elapsed() > TIME_LIMIT {
                let views: Vec<_> = self.hosts().map(|host| (host, self.view(host))).collect();
                let log = |host| format!("--- host {host}\n{}", tail(&self.log(host)));
                let logs: Vec<_> = self.hosts().map(log).collect();
                panic!("timed out: {what}\nviews: {views:#?}\n{}", logs.join("\n"));
            }
        }
    }

    /// Checks that all daemons run, and that no ringwright has panicked or listens on loopback.
    pub(crate) fn assert_healthy(&self) {
        for host in self.hosts() {
            assert!(
                self.is_alive(host),
                "host {host}: the daemon is dead\n{}",
                tail(&self.log(host))
            );
            if self.kind(host) == Kind::Ringwright {
                assert!(
                    !self.log(host).contains("panicked"),
                    "host {host}:\n{}",
                    tail(&self.log(host))
                );
                let sockets = self.exec(host, &["ss", "-lun"]);
                let sockets = String::from_utf8_lossy(&sockets.stdout);
                assert!(
                    !sockets.contains("127.0.0.1"),
                    "host {host} listens on loopback\n{sockets}"
                );
            }
        }
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        self.run(&["down"]);
    }
}

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../.ci/hosts");
/// No options except the provider.
pub(crate) const QUORUM_PLAIN: &str = "";
pub(crate) const RINGWRIGHT: &str = env!("CARGO_BIN_EXE_ringwright");

/// Returns the command of ringwright's daemon, with corosync's configuration and state.
pub(crate) fn ringwright_node() -> [&'static str; 6] {
    let (conf, state) = ("/etc/corosync/corosync.conf", "/var/lib/corosync");
    [RINGWRIGHT, "node", "-c", conf, "--state-dir", state]
}

pub(crate) fn address(host: usize) -> String {
    format!("192.168.56.{}", host + 1)
}

fn succeeds(program: &str, args: &[&str]) -> bool {
    Command::new(program)
        .args(args)
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status()
        .is_ok_and(|s| s.success())
}

fn tail(log: &str) -> String {
    let lines: Vec<_> = log.lines().collect();
    lines[lines.len().saturating_sub(40)..].join("\n")
}
