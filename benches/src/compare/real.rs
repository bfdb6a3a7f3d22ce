//! Runs the comparison's trials on real processes, on hosts of the testbed, to validate the
//! simulation.
//!
//! It implements the same `Driver` trait as the simulations. Faults are signals and firewall rules,
//! and the views are parsed from the processes' logs.
#![expect(clippy::disallowed_methods, reason = "real processes run in real time")]

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::io::{BufRead, BufReader};
use std::num::NonZeroUsize;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use ringwright_conf::term::Failure;
use ringwright_sims::Implementation;
use ringwright_sims::convergence::{Change, Driver, Measurement, Report};
use ringwright_sims::script::ScriptCommand;
use ringwright_testbed::{HUB, NamespaceHosts, is_installed};
use ringwright_totem::NodeId;

use super::agent::VIEW;
use super::member::ip;
use super::plan::Job;
use super::protocol::{Kind, Protocol, ring_conf};

/// The clusters of real processes that run at the same time by default. They are mostly idle.
pub(super) const JOBS_DEFAULT: NonZeroUsize = NonZeroUsize::new(8).unwrap();
/// The most hosts on the testbed's network.
const HOSTS_MAX: u32 = 250;
/// The interval at which the flag for Ctrl-C and the end of a turn are checked.
const POLL: Duration = Duration::from_millis(100);
/// The sections that are appended to the simulated corosync.conf for real daemons. Many daemons
/// with real-time priority would starve the machine.
const CONF_END: &str =
    "logging {\n to_stderr: yes\n to_syslog: no\n}\nsystem {\n sched_rr: no\n}\n";

/// The time for which a cluster keeps its turn after it was changed.
const TURN_LENGTH: Duration = Duration::from_secs(1);

/// Many clusters run at once, but they take turns to create hosts, start processes and suffer
/// faults. Each of these steps fills the cores for a moment, which would multiply another cluster's
/// times of a few milliseconds.
static TURN: Mutex<()> = Mutex::new(());

fn wait_for_turn() -> MutexGuard<'static, ()> {
    TURN.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A view from a log: when it was read, its node, and its content.
type LoggedView = (Instant, NodeId, Change);

/// Checks that this machine can run clusters of these protocols and sizes, `at_once` at a time.
pub(super) fn check<'a>(
    clusters: impl Iterator<Item = (&'a Protocol, u32)>,
    at_once: usize,
) -> Result<(), Failure> {
    let mut largest = 0;
    for (protocol, nodes) in clusters {
        largest = largest.max(nodes);
        let (program, remedy) = match protocol.kind {
            Kind::Ring {
                implementation: Implementation::Ringwright,
                ..
            } => (
                "ringwrightd",
                "run `cargo build --release --workspace` first",
            ),
            Kind::Ring { .. } => ("corosync", "install it, or choose other --protocols"),
            Kind::Serf => ("serf", "install it, or choose other --protocols"),
            Kind::Library { .. } => continue,
        };
        if !is_installed(program) {
            return Err(Failure::new(format!("`{program}` is missing: {remedy}")));
        }
    }
    match largest {
        0 => Ok(()),
        _ if largest > HOSTS_MAX => Err(Failure::new(format!(
            "real clusters have at most {HOSTS_MAX} nodes"
        ))),
        _ if !is_installed("nft") => Err(Failure::new("`nft` is missing: install nftables")),
        _ => ringwright_testbed::check_machine(at_once * largest.pow(2) as usize)
            .map_err(Failure::new),
    }
}

/// Runs a job on hosts of its own. Returns `None` once `stop` is set.
pub(super) fn measure(job: &Job, protocol: &Protocol, stop: &AtomicBool) -> Option<Measurement> {
    let goes_on = || (!stop.load(Ordering::Relaxed)).then_some(());
    goes_on()?;
    let mut cluster = RealCluster::new(protocol, job.nodes, stop);
    let measurement = job.trial.run(&mut cluster, job.waits(protocol));
    goes_on().map(|()| measurement)
}

/// A cluster of real processes.
struct RealCluster<'a> {
    /// What the processes speak.
    protocol: &'a Protocol,
    /// The hosts; host i runs node i.
    hosts: NamespaceHosts,
    /// The number of nodes.
    nodes: u32,
    /// The latest process of each node.
    processes: BTreeMap<NodeId, Child>,
    /// The packets per thousand that the switch drops from one node to another, where it drops any.
    losses: BTreeMap<(NodeId, NodeId), u32>,
    /// The nodes whose hosts stand still.
    stalled: BTreeSet<NodeId>,
    /// The zero of the cluster's clock. It is moved forward by the time spent waiting for a turn,
    /// so that this time doesn't count.
    origin: Instant,
    /// The cluster's turn, if it has it, and when that turn ends.
    turn: Option<(MutexGuard<'static, ()>, Instant)>,
    /// The threads that read the processes' logs send their reports here.
    sender: Sender<LoggedView>,
    /// The reports that the trial hasn't taken yet.
    reports: Receiver<LoggedView>,
    /// Set by Ctrl-C. Every wait then ends at once.
    stop: &'a AtomicBool,
}

impl<'a> RealCluster<'a> {
    fn new(protocol: &'a Protocol, nodes: u32, stop: &'a AtomicBool) -> Self {
        static CLUSTERS: AtomicU32 = AtomicU32::new(0);
        let number = CLUSTERS.fetch_add(1, Ordering::Relaxed);
        let (sender, reports) = channel();
        let cluster = Self {
            protocol,
            hosts: NamespaceHosts::named(&format!("rwc{}x{number}", std::process::id())),
            nodes,
            processes: BTreeMap::new(),
            losses: BTreeMap::new(),
            stalled: BTreeSet::new(),
            origin: Instant::now(),
            turn: Some((wait_for_turn(), Instant::now())),
            sender,
            reports,
            stop,
        };
        cluster.hosts.up(nodes as usize);
        if let Kind::Ring { is_fast, .. } = protocol.kind {
            let conf = ring_conf(is_fast, nodes, 100, ip(NodeId(1))) + CONF_END;
            (1..=nodes as usize).for_each(|host| cluster.hosts.configure(host, &conf));
        }
        cluster
    }

    /// Waits for this cluster's turn, or prolongs it.
    fn take_turn(&mut self) {
        let asked = Instant::now();
        let guard = self
            .turn
            .take()
            .map_or_else(wait_for_turn, |(guard, _)| guard);
        self.origin += asked.elapsed();
        self.turn = Some((guard, Instant::now() + TURN_LENGTH));
    }

    fn start(&mut self, node: NodeId) {
        let (program, arguments) = match self.protocol.kind {
            Kind::Ring {
                implementation: Implementation::Ringwright,
                ..
            } => ("ringwrightd".into(), "--state-dir /var/lib/corosync".into()),
            Kind::Ring { .. } => ("corosync".into(), "-f".into()),
            Kind::Serf => {
                // A node that also joins itself doesn't fail if it is the first.
                let peers: Vec<_> = self
                    .nodes()
                    .into_iter()
                    .map(|it| format!("-join={}", ip(it)))
                    .collect();
                (
                    "serf".into(),
                    format!("agent -node={node} -bind={} {}", ip(node), peers.join(" ")),
                )
            }
            Kind::Library { .. } => (
                std::env::current_exe().expect("this program has a path"),
                format!("agent {} {node} {}", self.protocol.name(), self.nodes),
            ),
        };
        let mut command = Command::new(program);
        let (reader, writer) = std::io::pipe().expect("a pipe for the log");
        command
            .args(arguments.split(' '))
            .stdin(Stdio::null())
            .stdout(writer.try_clone().expect("a free descriptor"));
        let (child, log) = (
            self.hosts.spawn(node.0 as usize, command.stderr(writer)),
            BufReader::new(reader),
        );
        let sender = self.sender.clone();
        std::thread::spawn(move || {
            let mut members = BTreeSet::new();
            for line in log.lines().map_while(Result::ok) {
                if let Some(change) = read_view(&line, &mut members) {
                    // The trial may be over. The log is still read, so that the process never
                    // blocks on it.
                    let _ = sender.send((Instant::now(), node, change));
                }
            }
        });
        self.processes.insert(node, child);
    }

    fn signal(&self, node: NodeId, signal: Signal) {
        let id = self
            .processes
            .get(&node)
            .and_then(|it| it.id().try_into().ok());
        // A process stays a zombie until we wait for it, so its id can't belong to another process.
        kill(Pid::from_raw(id.expect("the node was started")), signal).expect("our own child");
    }

    /// Stops or continues a process. Meanwhile the switch drops pings and TCP to its host, whose
    /// kernel would otherwise show that the machine still runs. Datagrams wait in the socket.
    fn set_stalled(&mut self, node: NodeId, is_stalled: bool) {
        if is_stalled {
            self.stalled.insert(node);
            self.drop_packets();
            self.signal(node, Signal::SIGSTOP);
        } else {
            self.stalled.remove(&node);
            self.signal(node, Signal::SIGCONT);
            self.drop_packets();
        }
    }

    /// Replaces the rules of the switch in one transaction, so that all links change at the same
    /// moment.
    fn drop_packets(&self) {
        let mut rules = String::from(
            "flush ruleset; add table bridge faults; add chain bridge faults links { type filter hook forward priority 0; }",
        );
        for loss in self.losses.values().collect::<BTreeSet<_>>() {
            let links = self.losses.iter().filter(|(_, it)| *it == loss);
            let links: Vec<_> = links
                .map(|((from, to), _)| format!("{} . {}", ip(*from), ip(*to)))
                .collect();
            let _ = write!(
                rules,
                "; add rule bridge faults links ip saddr . ip daddr {{ {} }}",
                links.join(", ")
            );
            let _ = write!(rules, " numgen random mod 1000 <= {} drop", loss - 1);
        }
        for &node in &self.stalled {
            let _ = write!(
                rules,
                "; add rule bridge faults links ip daddr {} ip protocol != udp drop",
                ip(node)
            );
        }
        let output = self.hosts.exec(HUB, &["nft", &rules]);
        assert!(
            output.status.success(),
            "nft: {}",
            String::from_utf8_lossy(&output.stderr)
        );
    }
}

impl Driver for RealCluster<'_> {
    fn nodes(&self) -> Vec<NodeId> {
        (1..=self.nodes).map(NodeId).collect()
    }

    fn now(&self) -> Duration {
        self.origin.elapsed()
    }

    fn apply(&mut self, commands: &[ScriptCommand]) {
        if self.stop.load(Ordering::Relaxed) {
            return;
        }
        // A wait for the turn would lengthen a stall.
        if !matches!(
            commands,
            [ScriptCommand::Stall(_) | ScriptCommand::Resume(_)]
        ) {
            self.take_turn();
        }
        // serf only announces that it leaves after SIGINT.
        let leave = if matches!(self.protocol.kind, Kind::Serf) {
            Signal::SIGINT
        } else {
            Signal::SIGTERM
        };
        let losses = self.losses.clone();
        for command in commands {
            match *command {
                ScriptCommand::Start { node, .. } => self.start(node),
                ScriptCommand::Leave(node) => self.signal(node, leave),
                ScriptCommand::Crash(node) => self.signal(node, Signal::SIGKILL),
                ScriptCommand::Restart(node) => {
                    self.signal(node, leave);
                    self.processes.get_mut(&node).map(Child::wait);
                    self.start(node);
                }
                ScriptCommand::Pause(node) => self.signal(node, Signal::SIGSTOP),
                ScriptCommand::Stall(node) => self.set_stalled(node, true),
                ScriptCommand::Resume(node) => self.set_stalled(node, false),
                ScriptCommand::Link {
                    ref from,
                    ref to,
                    ref link,
                } => {
                    let loss = if link.cut { 1000 } else { link.loss };
                    let links = from
                        .iter()
                        .flat_map(|from| to.iter().map(|to| (*from, *to)));
                    self.losses.extend(links.map(|link| (link, loss)));
                }
                _ => unreachable!("trials don't use {command:?}"),
            }
        }
        self.losses.retain(|_, loss| *loss > 0);
        if self.losses != losses {
            self.drop_packets();
        }
    }

    fn next_report(&mut self, until: Duration) -> Option<Report> {
        while !self.stop.load(Ordering::Relaxed) {
            self.turn.take_if(|(_, end)| *end <= Instant::now());
            let left = until.saturating_sub(self.now());
            if let Ok((read, node, change)) = self.reports.recv_timeout(left.min(POLL)) {
                let at = read.saturating_duration_since(self.origin);
                return Some(Report { at, node, change });
            } else if left <= POLL {
                break;
            }
        }
        None
    }

    fn bytes_sent(&self) -> u64 {
        self.hosts.sent().bytes
    }
}

impl Drop for RealCluster<'_> {
    fn drop(&mut self) {
        self.take_turn();
        for child in self.processes.values_mut() {
            // The process may have ended already.
            let _ = child.kill();
            let _ = child.wait();
        }
        self.hosts.down();
    }
}

/// Returns the view that a line of a log announces. `members` is the view before that line, and is
/// updated.
fn read_view(line: &str, members: &mut BTreeSet<NodeId>) -> Option<Change> {
    let ids = |text: &str| {
        text.split_whitespace()
            .map_while(|it| it.parse().ok().map(NodeId))
            .collect::<BTreeSet<_>>()
    };
    let ring_id = |text: &str| {
        let (representative, seq) = text.split_once('.')?;
        Some((
            NodeId(representative.parse().ok()?),
            u64::from_str_radix(seq, 16).ok()?,
        ))
    };
    let ring = if let Some(view) = line.strip_prefix(VIEW) {
        *members = ids(view);
        None
    } else if let Some((_, event)) = line.split_once("serf: EventMember") {
        let (kind, node) = event.split_once(':')?;
        *members = match kind {
            "Join" => &*members | &ids(node),
            "Failed" | "Leave" => &*members - &ids(node),
            _ => return None,
        };
        None
    } else if let Some((_, rest)) = line.split_once("A new membership (") {
        // corosync names only the difference. A node that has restarted is in both lists.
        let after = |word| {
            rest.split_once(word)
                .map(|(_, list)| ids(list))
                .unwrap_or_default()
        };
        *members = &(&*members - &after("left:")) | &after("joined:");
        Some(ring_id(rest.split_once(')')?.0)?)
    } else {
        let (id, rest) = line.split_once(" ring ")?.1.split_once(": members[")?;
        *members = ids(rest.split_once(':')?.1.split(';').next()?);
        Some(ring_id(id)?)
    };
    let members = members.iter().copied().collect();
    Some(Change::View { members, ring })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn views_are_read_from_the_logs_of_all_programs() {
        let mut members = BTreeSet::new();
        let mut read = |line| match read_view(line, &mut members)? {
            Change::View { members, ring } => Some((
                members.iter().map(|it| it.0).collect::<Vec<_>>(),
                ring.map(|it| it.1),
            )),
            _ => None,
        };
        assert_eq!(read("view: 1 3"), Some((vec![1, 3], None)));
        assert_eq!(
            read("[INFO] serf: EventMemberFailed: 3 192.168.56.4"),
            Some((vec![1], None))
        );
        assert_eq!(
            read("[INFO] serf: EventMemberJoin: 2 192.168.56.3"),
            Some((vec![1, 2], None))
        );
        let ours = "INFO ring 1.d: members[3]: 1 2 3; joined[1]: 2";
        assert_eq!(read(ours), Some((vec![1, 2, 3], Some(13))));
        let corosync =
            "notice  [TOTEM ] A new membership (1.11) was formed. Members joined: 2 4 left: 2 3";
        assert_eq!(read(corosync), Some((vec![1, 2, 4], Some(17))));
        assert_eq!(
            read("INFO ring 1.9: services are synchronised and ready"),
            None
        );
    }
}
