//! The hosts on which `measure scale`, `distance` and `sick` run, and the helper processes on them.
//!
//! The helper is the C program `probe.c`, which is compiled on the spot. It uses libcpg and
//! libquorum to watch the membership and to send messages, so it treats ringwright and corosync
//! alike. It can also act as a switch that delays frames.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};
use nix::sys::signal::{Signal, kill};
use nix::time::{ClockId, clock_gettime};
use nix::unistd::Pid;
use ringwright_conf::term::Failure;
use ringwright_testbed::HUB;
use tempfile::TempDir;

use super::store::Client;
use crate::daemons::{Daemons, Program, Timers, Transport, address};

/// The interval at which the probes' output and the stop flag are checked.
const POLL: Duration = Duration::from_millis(100);
/// The time limit for a store to start, in seconds.
const START_SECONDS: f64 = 60.0;

/// Returns the seconds on the clock that the probes use.
pub(super) fn now() -> f64 {
    let now = clock_gettime(ClockId::CLOCK_MONOTONIC);
    now.map_or(0.0, |now| Duration::from(now).as_secs_f64())
}

/// What all clusters of one benchmark run share.
pub(super) struct Bench {
    /// Holds the compiled probe and its output files.
    dir: TempDir,
    /// Is set when the user presses Ctrl-C.
    stop: &'static AtomicBool,
    /// The progress bar.
    pub(super) bar: ProgressBar,
}

impl Bench {
    /// Compiles the probe for a run of this many `steps`.
    pub(super) fn new(steps: usize) -> Result<Self, Failure> {
        let dir = tempfile::tempdir()?;
        fs::write(dir.path().join("probe.c"), include_str!("probe.c"))?;
        let mut cc = Command::new("cc");
        cc.args([
            "-O2",
            "-o",
            "probe",
            "probe.c",
            "-lcpg",
            "-lquorum",
            "-lpthread",
        ]);
        if !cc.current_dir(&dir).status().is_ok_and(|it| it.success()) {
            return Err(Failure::new(
                "this benchmark needs a C compiler and the headers of libcpg and libquorum",
            ));
        }
        let style = ProgressStyle::with_template("{bar:40} {pos}/{len} clusters  {msg}");
        let style = style.unwrap_or_else(|_| ProgressStyle::default_bar());
        Ok(Self {
            dir,
            stop: ringwright_testbed::stop_on_interrupt(),
            bar: ProgressBar::new(steps as u64).with_style(style),
        })
    }

    /// Says what is measured next: beside the bar, or on a line of its own where there is no
    /// terminal.
    pub(super) fn announce(&self, step: String) {
        if self.bar.is_hidden() {
            eprintln!("{step}");
        }
        self.bar.set_message(step);
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Sleeps for this many seconds; fails after Ctrl-C.
    #[expect(clippy::disallowed_methods, reason = "real daemons need real time")]
    pub(super) fn sleep(&self, seconds: f64) -> Result<(), Failure> {
        let end = now() + seconds;
        while !self.stop.load(Ordering::Relaxed) {
            if now() >= end {
                return Ok(());
            }
            std::thread::sleep(POLL.min(Duration::from_secs_f64((end - now()).max(0.0))));
        }
        Err(Failure::new("interrupted"))
    }
}

/// A process that is killed when dropped.
pub(super) struct Process(Child);

impl Process {
    /// Stops the process, or lets it go on.
    pub(super) fn set_stopped(&self, is_stopped: bool) {
        let signal = if is_stopped {
            Signal::SIGSTOP
        } else {
            Signal::SIGCONT
        };
        // It may have ended already.
        let _ = kill(Pid::from_raw(self.0.id().cast_signed()), signal);
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A line from a probe that watches the membership.
#[derive(Clone, Copy, Debug)]
struct RingSighting {
    /// The node on which the probe runs.
    node: u32,
    /// When the node got the ring, in seconds on the clock of [`now`].
    at: f64,
    /// The ring's sequence number.
    ring: u64,
    /// The number of members.
    members: usize,
}

/// The cost of the messages of a single sender.
pub(super) struct MessageCost {
    /// The median time until all listeners had a message.
    pub(super) seconds: f64,
    /// Packets of all hosts for each message.
    pub(super) packets: f64,
}

/// A set of hosts with their daemons and probes.
pub(super) struct Site<'a> {
    /// The state shared with the other clusters of this run.
    pub(super) bench: &'a Bench,
    /// The running probes, by host and subcommand. This field comes before `hosts`, so that they
    /// are killed before the hosts are removed.
    probes: BTreeMap<(u32, &'static str), Process>,
    /// The probe that forwards and delays all frames; `None` without a delay.
    switch: Option<Process>,
    /// The hosts and their daemons.
    pub(super) hosts: Daemons,
}

impl<'a> Site<'a> {
    /// Creates hosts that are `round_trip` ms apart.
    pub(super) fn new(bench: &'a Bench, nodes: u32, round_trip: u32) -> Result<Self, Failure> {
        let timers = Timers {
            token: 3000,
            token_coefficient: 650,
            is_patient: false,
        };
        let mut hosts = Daemons::new(nodes, timers, Transport::Knet)?;
        // Many daemons with real-time priority would starve the machine.
        hosts.extend_conf("system {\n sched_rr: no\n}\n");
        let mut site = Self {
            bench,
            probes: BTreeMap::new(),
            switch: None,
            hosts,
        };
        if round_trip > 0 {
            site.add_delay(round_trip)?;
        }
        Ok(site)
    }

    /// Puts a switch between the hosts that delays each frame by half of `round_trip` ms.
    fn add_delay(&mut self, round_trip: u32) -> Result<(), Failure> {
        let mut command = Command::new("chrt");
        command.args(["--rr", "1"]);
        command.arg(self.bench.path("probe")).arg("delay");
        command
            .args([round_trip as usize * 500, self.hosts.nodes().len()].map(|it| it.to_string()));
        let child = self
            .hosts
            .hosts
            .spawn(HUB, command.stdin(Stdio::piped()).stdout(Stdio::piped()));
        let switch = self.switch.insert(Process(child));
        let ready = switch
            .0
            .stdout
            .take()
            .and_then(|out| BufReader::new(out).lines().next());
        ready.ok_or_else(|| Failure::new("a delay needs /dev/net/tun"))??;
        self.hosts.connect_to_taps();
        Ok(())
    }

    /// Delays only the frames from and to `node`; with 0, no frames. The site must have been
    /// created with a round trip.
    pub(super) fn set_far(&self, node: u32) -> Result<(), Failure> {
        let switch = self.switch.as_ref().and_then(|it| it.0.stdin.as_ref());
        let mut switch = switch.expect("the site has a round trip");
        Ok(switch.write_all(format!("{node}\n").as_bytes())?)
    }

    /// Connects to the store on a host, from that host.
    pub(super) fn connect(&self, node: u32) -> std::io::Result<Client> {
        let hosts = &self.hosts.hosts;
        hosts.within(node as usize, || Client::connect(address(node)))
    }

    /// Starts a store with these `words` on each host, and waits until each takes writes.
    pub(super) fn start_stores(
        &self,
        words: &dyn Fn(u32) -> Vec<String>,
    ) -> Result<Vec<Process>, Failure> {
        let all = self.hosts.nodes();
        let stores = all.iter().map(|&node| self.spawn(node, &words(node)));
        let (stores, end) = (stores.collect(), now() + START_SECONDS);
        while let Err(error) = all.iter().try_for_each(|&node| self.connect(node)?.write()) {
            if now() > end {
                return Err(Failure::new(format!(
                    "{} takes no writes: {error}",
                    words(1)[0]
                )));
            }
            self.bench.sleep(POLL.as_secs_f64())?;
        }
        Ok(stores)
    }

    /// Starts a program on a host; its output is discarded.
    pub(super) fn spawn(&self, node: u32, words: &[String]) -> Process {
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]).stdin(Stdio::null());
        Process(
            self.hosts
                .spawn(node, command.stdout(Stdio::null()).stderr(Stdio::null())),
        )
    }

    /// Starts the probe on a host, with its output going to `output`.
    fn probe(&self, node: u32, words: &[&str], output: Stdio) -> Child {
        let mut command = Command::new(self.bench.path("probe"));
        self.hosts.spawn(
            node,
            command.args(words).stdin(Stdio::null()).stdout(output),
        )
    }

    /// Starts the probe `watch` or `exchange` on a host, in place of an earlier one.
    pub(super) fn watch(&mut self, node: u32, kind: &'static str) -> Result<(), Failure> {
        let lines = File::options()
            .create(true)
            .append(true)
            .open(self.bench.path(kind))?;
        let child = self.probe(node, &[kind, &node.to_string()], lines.into());
        self.probes.insert((node, kind), Process(child));
        Ok(())
    }

    /// Starts a daemon and its watcher.
    pub(super) fn start(&mut self, node: u32, program: Program) -> Result<(), Failure> {
        self.hosts.start(node, program);
        self.watch(node, "watch")
    }

    /// Ends all programs, and removes their state.
    pub(super) fn clear(&mut self) {
        self.probes.clear();
        self.hosts.clear();
    }

    fn seen_since(&self, kind: &str, since: f64) -> Vec<RingSighting> {
        let text = fs::read_to_string(self.bench.path(kind)).unwrap_or_default();
        let seen = |line: &str| {
            let mut words = line.split(' ');
            Some(RingSighting {
                node: words.next()?.parse().ok()?,
                at: words.next()?.parse().ok()?,
                ring: words.next()?.parse().ok()?,
                members: words.next()?.parse().ok()?,
            })
        };
        let whole = &text[..text.rfind('\n').unwrap_or(0)];
        let lines = whole.lines().rev().filter_map(seen);
        // The probes append concurrently, so the lines are only roughly in order of time.
        let recent = lines.take_while(|it| it.at > since - 10.0);
        recent.filter(|it| it.at > since).collect()
    }

    /// Returns the number of rings that `nodes` have had since that time.
    pub(super) fn rings_since(&self, nodes: &[u32], since: f64) -> f64 {
        let seen = self.seen_since("watch", since).into_iter();
        let rings: BTreeSet<_> = seen
            .filter(|it| nodes.contains(&it.node))
            .map(|it| it.ring)
            .collect();
        ringwright_run::bench::sample::float(rings.len() as u64)
    }

    /// Waits until the probes of a `kind` on these nodes agree that they, and no others, are
    /// together. Returns the seconds from `since` until then; `None` after `limit` seconds.
    pub(super) fn until_together(
        &self,
        kind: &str,
        nodes: &[u32],
        since: f64,
        limit: f64,
    ) -> Result<Option<f64>, Failure> {
        while now() < since + limit {
            let seen = self.seen_since(kind, since);
            let last = |node: &u32| seen.iter().find(|it| it.node == *node);
            let last: Option<Vec<_>> = nodes.iter().map(last).collect();
            if let Some(last) = last
                && last
                    .iter()
                    .all(|it| (it.ring, it.members) == (last[0].ring, nodes.len()))
            {
                return Ok(last.iter().map(|it| it.at - since).reduce(f64::max));
            }
            self.bench.sleep(POLL.as_secs_f64() / 2.0)?;
        }
        Ok(None)
    }

    /// Sends small messages from the middle node for `seconds`. Each is sent, on average,
    /// `pause_ms` after all `listeners` had the previous one. Returns `None` if a message takes a
    /// minute.
    pub(super) fn send_messages(
        &mut self,
        listeners: &[u32],
        seconds: u32,
        pause_ms: u32,
    ) -> Result<Option<MessageCost>, Failure> {
        let file = self.bench.path("arrivals").display().to_string();
        for &node in listeners {
            let child = self.probe(node, &["listen", &file], Stdio::inherit());
            self.probes.insert((node, "listen"), Process(child));
        }
        self.bench.sleep(1.0)?;
        let numbers =
            [listeners.len(), seconds as usize, pause_ms as usize].map(|it| it.to_string());
        let words = ["talk", &file, &numbers[0], &numbers[1], &numbers[2]];
        let before = self.hosts.packets();
        let output = self
            .probe(self.middle_node(), &words, Stdio::piped())
            .wait_with_output()?;
        let packets = self.hosts.packets() - before;
        self.probes.retain(|(_, kind), _| *kind != "listen");
        let text = String::from_utf8_lossy(&output.stdout);
        let mut numbers = text
            .split_whitespace()
            .filter_map(|it| it.parse::<f64>().ok());
        Ok(numbers
            .next()
            .zip(numbers.next())
            .map(|(count, seconds)| MessageCost {
                seconds,
                packets: packets / count,
            }))
    }

    /// Returns the node in the middle of the ring, which the benchmarks use as the sender and as
    /// the node that fails.
    pub(super) fn middle_node(&self) -> u32 {
        let nodes = self.hosts.nodes();
        nodes[nodes.len() / 2]
    }

    pub(super) fn without(&self, node: u32) -> Vec<u32> {
        self.hosts
            .nodes()
            .into_iter()
            .filter(|it| *it != node)
            .collect()
    }
}
