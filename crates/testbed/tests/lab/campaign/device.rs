//! Random faults on two nodes with a real quorum device and one leased address. Host 3 runs
//! `corosync-qnetd`. Several such clusters run side by side, and take the rounds in turn.
//!
//! No two hosts may ever answer for the address, and one host must answer after each round.
//!
//! | kind of round | faults | also |
//! |---|---|---|
//! | `mixed` | two to six that overlap, of nodes, links, `corosync-qdevice` and `corosync-qnetd` | |
//! | `failover` | the holder is killed or loses power | the other node takes over; the time is printed |
//! | `bystander` | the other node is killed or loses power | the holder answers without a gap |
//!
//! `RINGWRIGHT_FAULTS` (default 200), `RINGWRIGHT_SEED`, `RINGWRIGHT_ONLY=failover,mixed` and
//! `RINGWRIGHT_ALGORITHM=ffsplit` vary a run. A failure prints the line that repeats its round.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::ops::Range;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant, UNIX_EPOCH};
use std::{fs, thread};

use ringwright_faults::Rng;
use ringwright_testbed::{HUB, Lab, RINGWRIGHT, address};

use super::watch::{self, Watch};
use super::{Running, setting, wait};

const ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 168, 56, 56));
const NODES: [usize; 2] = [1, 2];
/// The host of `corosync-qnetd`.
const SERVER: usize = 3;
/// Each cluster's algorithm and `quorum.device.timeout` in seconds; the default is 10.
const CLUSTERS: [(&str, u64); 6] = [
    ("ffsplit", 10),
    ("ffsplit", 2),
    ("lms", 2),
    ("ffsplit", 2),
    ("lms", 2),
    ("ffsplit", 2),
];
/// The kinds of a cluster's rounds, in turn.
const ROUNDS: [&str; 4] = ["mixed", "failover", "mixed", "bystander"];
/// The longest time without an answer that doesn't count as a gap. Probes are 50 ms apart.
const GAP_MAX: Duration = Duration::from_millis(500);
/// The time for a new ring and for the end of a lease, with the ring's default timers.
const RING_AND_LEASE: Duration = Duration::from_secs(16);
/// The time between two attempts to start a program, and between two looks at the votes.
const RETRY: Duration = Duration::from_millis(500);

/// The programs, by the names under which they are launched.
const DAEMON: &str = "daemon";
const QDEVICE: &str = "qdevice";
const QNETD: &str = "qnetd";

/// A fault, while it lasts. Numbers are hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fault {
    /// The host has no power.
    PowerLoss(usize),
    /// A program was killed. It starts again when the fault ends.
    Kill(usize, &'static str),
    /// A program is stopped by SIGSTOP.
    Pause(usize, &'static str),
    /// Nothing passes between two hosts.
    Cut(usize, usize),
    /// Nothing passes from the first host to the second.
    OneWay(usize, usize),
}

/// Two nodes and their server.
struct Cluster<'a> {
    /// The hosts.
    lab: &'a Lab,
    /// The observations of the client, which asks for the address by ARP.
    watch: &'a Watch,
    /// `quorum.device.timeout`.
    timeout: Duration,
    /// The hosts that have no power.
    off: BTreeSet<usize>,
    /// The rules by which the switch drops frames.
    rules: String,
    /// The programs that are stopped, each with its host.
    paused: BTreeSet<(usize, &'static str)>,
    /// The last start of each program, unless a fault has ended the program since.
    started: BTreeMap<(usize, &'static str), Instant>,
}

/// Gives a host the same Ethernet address at each boot, as the watcher knows hosts by it.
fn prepare_host(lab: &Lab, host: usize) {
    lab.ip(
        host,
        &format!("link set eth0 address 02:00:00:00:56:{host:02}"),
    );
    lab.shell(host, "echo 0 >/proc/sys/net/ipv4/ip_forward");
}

/// Creates the hosts and their files.
fn create_lab(index: usize) -> Lab {
    let (lab, (algorithm, timeout)) = (Lab::up(&format!("qdevice{index}"), "RRR"), CLUSTERS[index]);
    let device = format!(
        " device {{\n  model: net\n  votes: 1\n  timeout: {timeout}000\n  sync_timeout: {}000\n  \
         net {{\n   host: {}\n   algorithm: {algorithm}\n   tls: off\n  }}\n }}\n",
        3 * timeout,
        address(SERVER)
    );
    let conf = Lab::conf_of(NODES, &device).replace(" token: 1000\n token_coefficient: 0\n", "");
    // A bridge otherwise takes the address of a port, and would change it when that host loses
    // power.
    lab.ip(HUB, "link set br0 address 02:00:00:00:56:fe");
    watch::prepare(&lab);
    for host in NODES {
        prepare_host(&lab, host);
        lab.configure(host, &conf.replace("sched_rr: no", ""));
    }
    lab
}

impl Cluster<'_> {
    /// Makes the hosts suffer from exactly these faults, and starts every other program that
    /// doesn't run.
    fn apply(&mut self, faults: &[Fault]) {
        let has = |fault| faults.contains(&fault);
        for host in NODES {
            self.set_power(host, !has(Fault::PowerLoss(host)));
        }
        self.set_links(faults);
        for host in self
            .lab
            .hosts()
            .filter(|host| !has(Fault::PowerLoss(*host)))
        {
            let programs: &[_] = if host == SERVER {
                &[QNETD]
            } else {
                &[DAEMON, QDEVICE]
            };
            for &name in programs {
                self.set_running(host, name, !has(Fault::Kill(host, name)));
                let is_paused = has(Fault::Pause(host, name));
                if is_paused && self.paused.insert((host, name)) {
                    self.lab.send(host, name, "STOP");
                } else if !is_paused && self.paused.remove(&(host, name)) {
                    self.lab.send(host, name, "CONT");
                }
            }
        }
    }

    /// Cuts links in the switch, so that ARP doesn't pass either. Otherwise a node would find out
    /// that the other still has the address.
    fn set_links(&mut self, faults: &[Fault]) {
        let directions = faults.iter().flat_map(|fault| match *fault {
            Fault::Cut(one, other) => vec![(one, other), (other, one)],
            Fault::OneWay(from, to) => vec![(from, to)],
            _ => Vec::new(),
        });
        let rule = |(from, to)| format!("iifname p{from} oifname p{to} drop; ");
        let rules: String = directions.map(rule).collect();
        if rules != self.rules {
            let table = format!(
                "table bridge cuts {{ chain cuts {{ type filter hook forward priority 0; {rules}}}; }}"
            );
            self.lab
                .shell(HUB, &format!("nft 'flush ruleset; {table}'"));
            self.rules = rules;
        }
    }

    fn set_power(&mut self, host: usize, is_on: bool) {
        if !is_on && self.off.insert(host) {
            self.lab.power_off(host);
            self.started.retain(|(on, _), _| *on != host);
        } else if is_on && self.off.remove(&host) {
            for volatile in ["run", "shm"] {
                fs::remove_dir_all(self.lab.dir(host).join(volatile)).unwrap();
            }
            self.lab.power_on(host);
            prepare_host(self.lab, host);
        }
    }

    fn set_running(&mut self, host: usize, name: &'static str, runs: bool) {
        let (lab, key) = (self.lab, (host, name));
        if !runs {
            if self.started.remove(&key).is_some() {
                lab.end(host, name, "KILL");
            }
            return;
        }
        let started = self.started.get(&key);
        // corosync-qdevice exits with its daemon, and also if it starts before the daemon listens.
        if started.is_some_and(|at| at.elapsed() < RETRY)
            || lab.process(host, name).is_some()
            || (name == QDEVICE && !lab.is_alive(host))
        {
            return;
        }
        match name {
            QDEVICE => lab.launch(host, name, &["corosync-qdevice", "-f"]),
            QNETD => lab.launch(host, name, &["corosync-qnetd", "-f", "-s", "off"]),
            _ if started.is_some() => panic!("daemon {host} has ended:\n{}", lab.log(host)),
            _ => lab.start(host),
        }
        self.started.insert(key, Instant::now());
        self.paused.remove(&key);
    }

    /// Keeps these faults up until a condition holds. Returns false if that takes too long.
    fn until(&mut self, faults: &[Fault], mut holds: impl FnMut(&Self) -> bool) -> bool {
        wait(Duration::from_mins(1) + 6 * self.timeout, || {
            self.apply(faults);
            holds(self)
        })
    }

    /// Ends all faults, and waits until both nodes have all three votes and `holds` is true.
    fn heal(&mut self, holds: impl Fn(&Self) -> bool) -> bool {
        self.until(&[], |this| {
            thread::sleep(RETRY);
            let has_all_votes = |host| {
                let output = this
                    .lab
                    .exec(host, &["timeout", "5", "corosync-quorumtool", "-s"]);
                String::from_utf8_lossy(&output.stdout).contains("Total votes:      3")
            };
            holds(this) && NODES.into_iter().all(has_all_votes)
        })
    }

    /// Ends all faults, and returns the holder of the address.
    fn holder_after_healing(&mut self) -> Option<usize> {
        let holder = std::cell::Cell::new(None);
        let is_served = self.heal(|this| {
            let owners = this.watch.owners(ADDRESS);
            holder.set(owners.first().copied());
            owners.len() == 1
        });
        holder.get().filter(|_| is_served)
    }

    fn create_address(&mut self) {
        assert!(self.heal(|_| true), "no votes:\n{}", self.lab.log(1));
        // With stickiness, the address doesn't move back to a node that returns.
        let lines = [
            "property set stonith-enabled=false".to_owned(),
            format!(
                "resource create ip ocf:heartbeat:IPaddr2 ip={ADDRESS} cidr_netmask=24 meta resource-stickiness=100"
            ),
        ];
        for line in lines {
            self.lab.shell(1, &format!("{RINGWRIGHT} {line}"));
        }
    }

    /// Draws overlapping faults with their times. Most rounds are a split that outlasts the other
    /// faults, as only then the vote matters.
    fn draw(&self, rng: &mut Rng, holder: usize) -> Vec<(Range<Duration>, Fault)> {
        let span = RING_AND_LEASE + 2 * self.timeout;
        let (mut faults, mut begin) = (Vec::new(), Duration::ZERO);
        let is_split = rng.chance(700);
        if is_split && rng.chance(750) {
            // By then node 1 has won the tie and holds the address. Each of these faults makes the
            // server move the vote without a new ring.
            begin = span * 3 / 2;
            let fault = *rng.pick(&[
                Fault::Kill(1, DAEMON),
                Fault::Pause(1, DAEMON),
                Fault::Kill(1, QDEVICE),
                Fault::Pause(1, QDEVICE),
                Fault::Cut(1, SERVER),
            ]);
            faults.push((begin..begin + span, fault));
        }
        for _ in 0..rng.range(2, 4) {
            let node = if rng.chance(600) { holder } else { 3 - holder };
            let fault = *rng.pick(&[
                Fault::PowerLoss(node),
                Fault::Kill(node, DAEMON),
                Fault::Pause(node, DAEMON),
                Fault::Kill(node, QDEVICE),
                Fault::Pause(node, QDEVICE),
                Fault::Kill(SERVER, QNETD),
                Fault::Cut(1, 2),
                Fault::Cut(node, SERVER),
                Fault::OneWay(node, 3 - node),
                Fault::OneWay(node, SERVER),
                Fault::OneWay(SERVER, node),
            ]);
            // A short kill is a restart.
            let longest = *rng.pick(&[Duration::from_secs(1), span / 2, span, span]);
            let start = begin + rng.duration(span);
            faults.push((
                start..start + longest / 2 + rng.duration(longest / 2),
                fault,
            ));
        }
        let end = faults.iter().map(|(time, _)| time.end).max().unwrap();
        faults.extend(is_split.then_some((Duration::ZERO..end, Fault::Cut(1, 2))));
        faults.sort_by_key(|(time, _)| time.start);
        faults
    }

    /// Lets each fault last for its time from now.
    fn play(&mut self, faults: &[(Range<Duration>, Fault)]) {
        let began = Instant::now();
        let end = faults.iter().map(|(time, _)| time.end).max().unwrap();
        wait(end, || {
            let lasting = faults
                .iter()
                .filter(|(time, _)| time.contains(&began.elapsed()));
            self.apply(&lasting.map(|(_, fault)| *fault).collect::<Vec<_>>());
            false
        });
    }

    /// Returns the time from a fault of the holder until the other node answers.
    fn fail_over(&mut self, fault: Fault, other: usize) -> Option<Duration> {
        let began = Instant::now();
        let has_moved = self.until(&[fault], |this| this.watch.owners(ADDRESS) == [other]);
        if !has_moved {
            self.watch.fail("the other node didn't take over".into());
        }
        has_moved.then(|| began.elapsed())
    }

    /// Checks that the holder answers all the time during these faults of the other node.
    fn stand_by(&mut self, faults: &[(Range<Duration>, Fault)], holder: usize) {
        self.watch.take_longest_gap();
        self.play(faults);
        let answers = wait(GAP_MAX, || self.watch.owners(ADDRESS) == [holder]);
        let gap = self.watch.take_longest_gap();
        if !answers || gap > GAP_MAX {
            self.watch.fail(format!(
                "the holder left a gap of {gap:.1?}; it answers again: {answers}"
            ));
        }
    }
}

/// What all clusters have done.
#[derive(Default)]
struct Totals {
    /// The number of faults.
    faults: AtomicUsize,
    /// The failover times, by setting and fault.
    failovers: Mutex<BTreeMap<String, Vec<Duration>>>,
    /// The numbers of the rounds that have failed.
    failed: Mutex<BTreeSet<usize>>,
}

/// Returns the kind of a round. The clusters begin with different kinds.
fn kind_of(number: usize) -> &'static str {
    ROUNDS[(number / CLUSTERS.len() + number % CLUSTERS.len()) % ROUNDS.len()]
}

/// Runs a round, and returns the holder after it.
fn round(
    cluster: &mut Cluster<'_>,
    totals: &Totals,
    seed: u64,
    number: usize,
    holder: usize,
) -> Option<usize> {
    let (algorithm, timeout) = CLUSTERS[number % CLUSTERS.len()];
    let (setting, kind) = (format!("{algorithm}, timeout {timeout} s"), kind_of(number));
    // Rounds of one kind alternate between the two ways to lose a node.
    let is_kill = number / CLUSTERS.len() / ROUNDS.len() % 2 == 1;
    let lose = |node| {
        if is_kill {
            Fault::Kill(node, DAEMON)
        } else {
            Fault::PowerLoss(node)
        }
    };
    let mut rng = Rng::new(seed ^ (number as u64) << 32);
    // A single fault comes at any time between two heartbeats.
    let single = rng.duration(cluster.timeout)..RING_AND_LEASE + 3 * cluster.timeout;
    let faults = match kind {
        "mixed" => cluster.draw(&mut rng, holder),
        "failover" => vec![(single.start..single.start, lose(holder))],
        _ => vec![(single, lose(3 - holder))],
    };
    totals.faults.fetch_add(faults.len(), Ordering::Relaxed);
    let mut lines: Vec<_> = faults
        .iter()
        .map(|(time, fault)| format!("{time:.1?} {fault:?}"))
        .collect();
    if kind == "bystander" {
        cluster.stand_by(&faults, holder);
    } else {
        cluster.play(&faults);
    }
    if kind == "failover"
        && let Some(took) = cluster.fail_over(lose(holder), 3 - holder)
    {
        lines.push(format!("failover after {took:.1?}"));
        let name = format!("{setting}, {}", if is_kill { "kill" } else { "power loss" });
        totals
            .failovers
            .lock()
            .unwrap()
            .entry(name)
            .or_default()
            .push(took);
    }
    let next = cluster.holder_after_healing();
    let mut failures = cluster.watch.take_failures();
    failures.extend(next.is_none().then(|| {
        format!(
            "not served after healing:\n{}",
            NODES.map(|host| cluster.lab.log(host)).join("\n")
        )
    }));
    totals
        .failed
        .lock()
        .unwrap()
        .extend((!failures.is_empty()).then_some(number));
    lines.extend(failures.iter().map(|failure| format!("FAILED {failure}")));
    println!(
        "round {number} ({setting}; {kind}; holder {holder})\n  {}",
        lines.join("\n  ")
    );
    next
}

/// Runs one cluster's rounds, until all clusters together have had enough faults.
fn run_cluster(index: usize, seed: u64, totals: &Totals) {
    let (lab, watch) = (&create_lab(index), &Watch::default());
    let mut cluster = Cluster {
        lab,
        watch,
        timeout: Duration::from_secs(CLUSTERS[index].1),
        off: BTreeSet::new(),
        rules: String::new(),
        paused: BTreeSet::new(),
        started: BTreeMap::new(),
    };
    let only = setting::<String>("ONLY").unwrap_or_else(|| ROUNDS.join(","));
    let kinds: Vec<_> = only.split(',').collect();
    assert!(
        kinds.iter().all(|kind| ROUNDS.contains(kind)),
        "the kinds are {ROUNDS:?}"
    );
    let numbers = setting("ROUND").map_or(index..usize::MAX, |number| number..number + 1);
    let numbers = numbers.step_by(CLUSTERS.len());
    let enough = setting("FAULTS").unwrap_or(200);
    thread::scope(|scope| {
        let _running = Running(watch);
        scope.spawn(|| watch.probe(lab, &[ADDRESS]));
        cluster.create_address();
        let mut holder = cluster.holder_after_healing();
        assert!(holder.is_some(), "never served:\n{}", lab.log(1));
        for number in numbers.filter(|number| kinds.contains(&kind_of(*number))) {
            let is_due = totals.faults.load(Ordering::Relaxed) < enough;
            let Some(host) = holder.filter(|_| is_due) else {
                break;
            };
            holder = round(&mut cluster, totals, seed, number, host);
        }
    });
}

#[test]
#[ignore = "long: a quarter of an hour of faults"]
fn long_faults_with_a_quorum_device() {
    let seed = setting("SEED").unwrap_or_else(|| UNIX_EPOCH.elapsed().unwrap().as_secs());
    println!("seed {seed}");
    let is_wanted = |index: &usize| {
        setting::<usize>("ROUND").is_none_or(|number| number % CLUSTERS.len() == *index)
            && setting::<String>("ALGORITHM").is_none_or(|name| name == CLUSTERS[*index].0)
    };
    let totals = &Totals::default();
    thread::scope(|scope| {
        for index in (0..CLUSTERS.len()).filter(is_wanted) {
            scope.spawn(move || run_cluster(index, seed, totals));
        }
    });
    let faults = totals.faults.load(Ordering::Relaxed);
    println!("{faults} faults");
    for (name, times) in &*totals.failovers.lock().unwrap() {
        println!("failover with {name}: {times:.1?}");
    }
    let failed = totals.failed.lock().unwrap();
    let replay = |number| format!("RINGWRIGHT_SEED={seed} RINGWRIGHT_ROUND={number}");
    let replays: Vec<_> = failed.iter().map(replay).collect();
    assert!(
        replays.is_empty(),
        "these rounds have failed:\n{}",
        replays.join("\n")
    );
    assert!(faults > 0, "no cluster was selected");
}
