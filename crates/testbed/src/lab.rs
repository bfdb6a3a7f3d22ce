//! A test cluster of real daemons, in which each host runs either ringwright or corosync.
//!
//! It adds a corosync.conf, the daemons, and waits for rings and quorum to the hosts of the module
//! `hosts`. The interoperability tests in `tests/lab` use it.

use std::fmt::Write as _;
use std::ops::{Deref, RangeInclusive};
use std::time::{Duration, Instant};

use crate::hosts::{HUB, NamespaceHosts, address};
use crate::programs::program;
use crate::view::View;

/// Time limit of every wait; only reached in failing tests.
pub const TIME_LIMIT: Duration = Duration::from_mins(1);

/// The cluster daemon of a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The installed corosync.
    Corosync,
    /// `ringwright node`.
    Ringwright,
}

impl Kind {
    /// Parses `C` or `R`.
    pub fn from_letter(letter: char) -> Self {
        match letter {
            'C' => Self::Corosync,
            'R' => Self::Ringwright,
            other => panic!("unknown daemon {other}"),
        }
    }
}

/// A lab of hosts 1 to n; host i has nodeid i and the address 192.168.56.(i + 1). It has the
/// methods of its [`NamespaceHosts`] too.
#[derive(Debug)]
pub struct Lab {
    /// The hosts.
    hosts: NamespaceHosts,
    /// The daemon of each host, beginning with host 1.
    kinds: Vec<Kind>,
}

impl Lab {
    /// Creates hosts with these daemons (`"CCR"`), configured but not started. No other test may
    /// use the same name.
    pub fn up(name: &str, kinds: &str) -> Self {
        let lab = Self {
            hosts: NamespaceHosts::named(&format!("rw{name}")),
            kinds: kinds.chars().map(Kind::from_letter).collect(),
        };
        program("ringwrightd");
        lab.hosts.up(lab.kinds.len());
        for host in lab.hosts() {
            lab.configure(host, &lab.conf(QUORUM_PLAIN));
            // The kernel limits ICMP errors; nodes that start one after another would exhaust them.
            lab.shell(host, "echo 0 > /proc/sys/net/ipv4/icmp_ratelimit");
        }
        lab
    }

    /// Returns the numbers of the hosts.
    pub fn hosts(&self) -> RangeInclusive<usize> {
        1..=self.kinds.len()
    }

    /// Returns a host's daemon.
    pub fn kind(&self, host: usize) -> Kind {
        self.kinds[host - 1]
    }

    /// Returns the hosts with this daemon.
    pub fn of_kind(&self, kind: Kind) -> Vec<usize> {
        self.hosts()
            .filter(|&host| self.kind(host) == kind)
            .collect()
    }

    /// Returns the configuration, with a short token timeout to detect faults soon.
    pub fn conf(&self, quorum: &str) -> String {
        Self::conf_of(self.hosts(), quorum)
    }

    /// Like `conf`, with only these hosts in the nodelist.
    pub fn conf_of(hosts: impl IntoIterator<Item = usize>, quorum: &str) -> String {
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

    /// Starts a host's daemon.
    pub fn start(&self, host: usize) {
        match self.kind(host) {
            Kind::Corosync => self.launch(host, "daemon", &["corosync", "-f"]),
            Kind::Ringwright => self.launch(host, "daemon", &ringwright_stack()),
        }
    }

    /// Starts all daemons.
    pub fn start_all(&self) {
        self.hosts().for_each(|host| self.start(host));
    }

    /// Ends the daemon with a signal such as `TERM`, and waits for its exit.
    pub fn stop(&self, host: usize, signal: &str) {
        self.end(host, "daemon", signal);
    }

    /// Sends the daemon a signal that it survives.
    pub fn signal(&self, host: usize, signal: &str) {
        assert!(
            self.send(host, "daemon", signal),
            "host {host}: the daemon is gone"
        );
    }

    /// Returns true if the daemon is running.
    pub fn is_alive(&self, host: usize) -> bool {
        self.process(host, "daemon").is_some()
    }

    /// Returns the daemon's log since its last start.
    pub fn log(&self, host: usize) -> String {
        self.output(host, "daemon")
    }

    /// Returns the view of the host's own tool; `None` while the daemon does not answer.
    pub fn view(&self, host: usize) -> Option<View> {
        let output = match self.kind(host) {
            Kind::Corosync => self.exec(host, &["timeout", "5", "corosync-quorumtool", "-s"]),
            Kind::Ringwright => self.exec(host, &["timeout", "5", RINGWRIGHT, "quorum"]),
        };
        View::parse(&String::from_utf8_lossy(&output.stdout))
    }

    /// Gives the host another interface in the same network.
    pub fn second_interface(&self, host: usize, address: &str) {
        self.plug(host, "eth1", address, "br0");
    }

    /// Gives the host another interface, in a network of its own.
    pub fn second_network(&self, host: usize, address: &str) {
        if !self.ip(HUB, "link show type bridge").contains("br1") {
            self.ip(HUB, "link add br1 up type bridge");
        }
        self.plug(host, "eth1", address, "br1");
    }

    /// Switches the port of a host's second interface off or on; the interface itself stays up.
    pub fn second_link(&self, host: usize, is_on: bool) {
        self.ip(
            HUB,
            &format!("link set q{host} {}", if is_on { "up" } else { "down" }),
        );
    }

    /// Waits until exactly `hosts` form a ring, and returns their view.
    pub fn until_ring(&self, hosts: &[usize]) -> View {
        self.until(&format!("{hosts:?} in one ring"), || self.ring_of(hosts))
    }

    /// Waits until exactly `hosts` form a ring and agree on quorum, which follows after the ring.
    pub fn until_quorum(&self, hosts: &[usize], quorate: bool) {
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
    pub fn until<T>(&self, what: &str, mut probe: impl FnMut() -> Option<T>) -> T {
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
            // Other tests' daemons need the processor.
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// Checks that all daemons run, and that no ringwright has panicked or listens on loopback.
    pub fn assert_healthy(&self) {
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

impl Deref for Lab {
    type Target = NamespaceHosts;

    fn deref(&self) -> &NamespaceHosts {
        &self.hosts
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        self.hosts.down();
    }
}

/// The extra lines of a `quorum` section that has no options except the provider.
pub const QUORUM_PLAIN: &str = "";
/// The name of ringwright's command on a host, where it is in `PATH`. Elsewhere, use [`program`].
pub const RINGWRIGHT: &str = "ringwright";

/// Returns the command of ringwright's daemon, with corosync's configuration and state.
pub fn ringwright_stack() -> [&'static str; 6] {
    let (conf, state) = ("/etc/corosync/corosync.conf", "/var/lib/corosync");
    [RINGWRIGHT, "node", "-c", conf, "--state-dir", state]
}

fn tail(log: &str) -> String {
    let lines: Vec<_> = log.lines().collect();
    lines[lines.len().saturating_sub(40)..].join("\n")
}
