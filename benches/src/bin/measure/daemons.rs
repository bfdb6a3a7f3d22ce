//! Starts, signals and disconnects real daemons for the benchmarks.
//!
//! Each daemon, ringwright's or corosync's, runs on its own host of the crate `ringwright-testbed`,
//! which is a set of namespaces. All hosts get the same corosync.conf, so that both programs are
//! measured under the same conditions.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::process::{Child, Command};
use std::{fmt, fs};

use ringwright_conf::term::Failure;
use ringwright_sims::convergence::{TotemCluster, default_conf};
use ringwright_testbed::{HUB, NamespaceHosts};
use serde::Serialize;

/// The name under which the testbed knows each host's daemon.
const DAEMON: &str = "daemon";

/// The key of `transport: knet` on all hosts.
pub(super) const KEY: [u8; 256] = [7; 256];

/// A daemon that speaks Totem.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Program {
    /// `ringwrightd`.
    Ringwright,
    /// The corosync that is installed on this machine.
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

/// The hosts of a benchmark and their daemons. Host i runs node i, counting from 1. The hosts are
/// removed when this is dropped.
#[derive(Debug)]
pub(super) struct Daemons {
    /// The testbed's hosts.
    pub(super) hosts: NamespaceHosts,
    /// The number of hosts.
    count: u32,
    /// The corosync.conf of all hosts.
    conf: String,
    /// The nodes whose daemons should be running.
    started: BTreeSet<u32>,
}

/// The timeout settings of a ring.
#[derive(Clone, Copy, Debug)]
pub(super) struct Timers {
    /// `totem.token`, in ms.
    pub(super) token: u32,
    /// `totem.token_coefficient`, in ms for each node beyond two.
    pub(super) token_coefficient: u32,
    /// True if ringwright waits for these timeouts as corosync does, instead of detecting failures
    /// fast.
    pub(super) is_patient: bool,
}

impl fmt::Display for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Ringwright => "ringwright",
            Self::Corosync => "corosync",
        })
    }
}

impl Daemons {
    /// Creates the hosts, without starting a daemon.
    pub(super) fn new(count: u32, timers: Timers, transport: Transport) -> Result<Self, Failure> {
        ringwright_testbed::check_machine(count as usize * count as usize).map_err(Failure::new)?;
        let mut daemons = Self {
            hosts: NamespaceHosts::named(&format!("rwb{}", std::process::id())),
            count,
            conf: String::new(),
            started: BTreeSet::new(),
        };
        daemons.hosts.up(count as usize);
        daemons.extend_conf(&conf(count, timers, transport));
        for node in 1..=count as usize {
            // Only knet reads the key. It is public, because these hosts are temporary.
            fs::write(daemons.hosts.dir(node).join("etc/authkey"), KEY)?;
        }
        Ok(daemons)
    }

    /// Sends every packet of 1,500 bytes by itself, as between machines. Otherwise the kernel
    /// merges them.
    pub(super) fn disable_offload(&self) {
        for node in 1..=self.count as usize {
            self.hosts.ip(node, "link set eth0 gso_max_segs 1");
        }
    }

    /// Appends sections to each corosync.conf.
    pub(super) fn extend_conf(&mut self, sections: &str) {
        self.conf.push_str(sections);
        for node in 1..=self.count as usize {
            self.hosts.configure(node, &self.conf);
        }
    }

    /// Moves each host from the common bridge to its own tap device (`t1` for host 1), so that a
    /// program can forward and delay its frames.
    pub(super) fn connect_to_taps(&self) {
        for node in self.nodes() {
            self.hosts
                .ip(HUB, &format!("link add b{node} up type bridge"));
            self.hosts
                .ip(HUB, &format!("link set p{node} master b{node}"));
            self.hosts
                .ip(HUB, &format!("link set t{node} master b{node} up"));
        }
    }

    /// Returns the number of packets that all hosts have sent.
    pub(super) fn packets(&self) -> f64 {
        ringwright_run::bench::sample::float(self.hosts.sent().packets)
    }

    pub(super) fn nodes(&self) -> Vec<u32> {
        (1..=self.count).collect()
    }

    /// Starts a node's daemon.
    pub(super) fn start(&mut self, node: u32, program: Program) {
        let words: &[&str] = match program {
            Program::Corosync => &["corosync", "-f"],
            Program::Ringwright => &["ringwrightd", "--state-dir", "/var/lib/corosync"],
        };
        self.hosts.launch(node as usize, DAEMON, words);
        self.started.insert(node);
    }

    /// Starts another program on a node's host.
    pub(super) fn spawn(&self, node: u32, command: &mut Command) -> Child {
        self.hosts.spawn(node as usize, command)
    }

    /// Sends a node's daemon a signal that ends it, such as `TERM`.
    pub(super) fn signal(&mut self, node: u32, signal: &str) {
        self.hosts.send(node as usize, DAEMON, signal);
        self.started.remove(&node);
    }

    /// Waits until a node's daemon has ended after a signal.
    pub(super) fn wait(&self, node: u32) {
        self.hosts.wait(node as usize, DAEMON);
    }

    /// Returns the first node whose daemon has exited by itself, with the last lines of its log.
    pub(super) fn first_exited(&self) -> Option<(u32, String)> {
        let has_exited = |node: &&u32| self.hosts.process(**node as usize, DAEMON).is_none();
        let node = *self.started.iter().find(has_exited)?;
        let log = self.hosts.output(node as usize, DAEMON);
        let lines: Vec<&str> = log.lines().collect();
        Some((node, lines[lines.len().saturating_sub(5)..].join("\n")))
    }

    /// Sets a node's bridge port up or down; the node's own link stays up.
    pub(super) fn set_port(&self, node: u32, is_up: bool) {
        if is_up {
            self.hosts.heal(node as usize);
        } else {
            self.hosts.cut(node as usize);
        }
    }

    /// Kills all daemons and deletes their state.
    pub(super) fn clear(&mut self) {
        for node in self.nodes() {
            self.signal(node, "KILL");
        }
        for node in self.nodes() {
            self.wait(node);
            // The directories themselves are mounted on the host, so they have to stay.
            self.hosts.shell(
                node as usize,
                "find /var/lib/corosync /run /dev/shm -mindepth 1 -delete",
            );
        }
    }
}

impl Drop for Daemons {
    fn drop(&mut self) {
        self.hosts.down();
    }
}

/// Returns a host's address.
pub(super) fn address(node: u32) -> Ipv4Addr {
    ringwright_testbed::address(node as usize)
        .parse()
        .expect("at most 250 nodes")
}

/// Returns the corosync.conf for all hosts and both programs.
fn conf(count: u32, timers: Timers, transport: Transport) -> String {
    let mut keys = vec![
        ("token", timers.token.to_string()),
        ("token_coefficient", timers.token_coefficient.to_string()),
        (
            "failure_detection",
            super::detection(timers.is_patient).into(),
        ),
    ];
    match transport {
        Transport::Udpu => keys.push(("transport", "udpu".into())),
        Transport::Knet => keys.extend([
            ("crypto_cipher", "aes256".into()),
            ("crypto_hash", "sha256".into()),
        ]),
    }
    let set =
        |conf: String, (key, value): (&str, String)| TotemCluster::with_key(&conf, key, value);
    keys.into_iter().fold(default_conf(count, address(1)), set)
        + "logging {\n to_stderr: yes\n to_logfile: no\n to_syslog: no\n timestamp: hires\n}\n"
}
