//! Random faults on real daemons, round after round. A watcher on the bridge probes every host for
//! every address, and these must hold:
//!
//! | | |
//! |---|---|
//! | one owner | no two hosts answer for or announce one address, and no service runs twice |
//! | no harm | no reachable node is fenced, and no machine outside the cluster loses a packet |
//! | placed | everything runs without a clean-up, soon after a round's last fault |
//!
//! `RINGWRIGHT_MINUTES` (default 60), `RINGWRIGHT_NODES` (4), `RINGWRIGHT_SEED` and
//! `RINGWRIGHT_ONLY=kill,unplug` vary a run. A failure prints the line that repeats its round: the
//! same faults, though not to the millisecond.
#![expect(clippy::disallowed_methods, reason = "real daemons run in real time")]

mod cluster;
mod commands;
mod device;
pub(crate) mod watch;

use std::str::FromStr;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::{Duration, Instant, UNIX_EPOCH};

use ringwright_faults::{FaultGenerator, FaultKind, Rng};
use ringwright_testbed::Lab;

use self::cluster::{ADDRESSES, CampaignCluster, Setup};
use self::commands::{KINDS, Lasting, WITHOUT_PACEMAKER, cause};
use self::watch::Watch;

/// Returns the value of the variable `RINGWRIGHT_` and this name.
pub(crate) fn setting<T: FromStr>(name: &str) -> Option<T> {
    let text = std::env::var(format!("RINGWRIGHT_{name}")).ok()?;
    Some(
        text.parse()
            .unwrap_or_else(|_| panic!("RINGWRIGHT_{name}={text} can't be read")),
    )
}

/// Waits for a condition, but not for longer than `limit`. Returns true if it holds.
pub(crate) fn wait(limit: Duration, mut holds: impl FnMut() -> bool) -> bool {
    let end = Instant::now() + limit;
    while !holds() {
        if Instant::now() >= end {
            return false;
        }
        thread::sleep(Duration::from_millis(50));
    }
    true
}

/// Stops the threads beside the test, also after a panic.
pub(crate) struct Running<'a>(pub(crate) &'a Watch);

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.is_over.store(true, Ordering::Relaxed);
    }
}

fn campaign(name: &str, setup: Setup) {
    let seed = setting("SEED").unwrap_or_else(|| UNIX_EPOCH.elapsed().unwrap().as_secs());
    let cluster = &CampaignCluster::up(name, setting("NODES").unwrap_or(4), setup);
    println!("seed {seed}, {} nodes", cluster.nodes);
    let mut replays = Vec::new();
    thread::scope(|scope| {
        let _running = Running(&cluster.watch);
        scope.spawn(|| cluster.supervise());
        scope.spawn(|| cluster.watch.probe(&cluster.lab, &cluster.watched()));
        scope.spawn(|| cluster.watch.clients(&cluster.lab, cluster.clients()));
        cluster.create_resources();
        assert_eq!(cluster.watch.take_failures(), [""; 0], "during the set-up");
        let (only, end) = (
            setting("ROUND"),
            Instant::now() + Duration::from_mins(setting("MINUTES").unwrap_or(60)),
        );
        let numbers = only.map_or(1..u64::MAX, |number| number..number + 1);
        for number in numbers.take_while(|_| Instant::now() < end) {
            if !round(cluster, number, &mut Rng::new(seed ^ number << 32)) {
                replays.push(format!("RINGWRIGHT_SEED={seed} RINGWRIGHT_ROUND={number}"));
            }
        }
    });
    println!(
        "{} probes, {} nodes fenced",
        cluster.watch.probes.load(Ordering::Relaxed),
        cluster.fenced.load(Ordering::Relaxed)
    );
    assert!(
        replays.is_empty(),
        "these rounds have failed:\n{}",
        replays.join("\n")
    );
}

/// Returns true if nothing has failed.
fn round(cluster: &CampaignCluster, number: u64, rng: &mut Rng) -> bool {
    let further = if cluster.setup.pacemaker {
        &[]
    } else {
        WITHOUT_PACEMAKER
    };
    let kinds = match setting::<String>("ONLY") {
        Some(names) => FaultKind::named(&names).unwrap(),
        None => [KINDS, further].concat(),
    };
    let (nodes, count) = (u32::try_from(cluster.nodes).unwrap(), rng.range(2, 7));
    let (time, lengths) = (
        Duration::from_secs(count * 2),
        [1500, 6000, 6000].map(Duration::from_millis),
    );
    let generator = FaultGenerator::new(nodes, &kinds, Duration::ZERO..time, &lengths);
    let (mut lines, mut lasting) = (Vec::new(), Vec::new());
    let end_due = |lasting: &mut Vec<Lasting<'_>>| {
        lasting
            .extract_if(.., |it| it.ends <= Instant::now())
            .for_each(|it| it.end(cluster));
        lasting.is_empty()
    };
    let began = Instant::now();
    for fault in generator.overlapping(rng, count) {
        wait(fault.time.start.saturating_sub(began.elapsed()), || {
            end_due(&mut lasting);
            false
        });
        lines.push(fault.to_string());
        lasting.push(cause(cluster, &fault));
    }
    wait(Duration::from_mins(1), || end_due(&mut lasting));
    wait(Duration::from_secs(30), || cluster.is_whole());
    // The slowest agent takes a second. Pacemaker detects faults later, fences first, and then
    // decides again.
    let (mended, limit) = (
        Instant::now(),
        Duration::from_secs(if cluster.setup.pacemaker { 90 } else { 11 }),
    );
    let is_placed = wait(limit, || {
        cluster.is_whole() && cluster.misplaced().is_empty()
    });
    let took = mended.elapsed();
    if is_placed {
        // Late events still belong to this round.
        wait(Duration::from_secs(2), || false);
    } else {
        cluster.watch.fail(format!(
            "not there after {limit:?}: {:?}",
            cluster.misplaced()
        ));
    }
    let (gap, failures) = (
        cluster.watch.take_longest_gap(),
        cluster.watch.take_failures(),
    );
    println!(
        "round {number}: {took:.1?} after the last fault; gap {gap:.1?}\n  {}",
        lines.join("\n  ")
    );
    for failure in &failures {
        println!("  FAILED {failure}");
    }
    if !is_placed {
        cluster.recover();
    }
    failures.is_empty()
}

const USUAL: Setup = Setup {
    transport: "udpu",
    detection: "fast",
    fencing: true,
    pacemaker: false,
};
const KNET: &str = "knet\n crypto_cipher: aes256\n crypto_hash: sha256";

#[test]
#[ignore = "long: an hour of faults"]
fn long_faults_over_udpu() {
    campaign("udpu", USUAL);
}

#[test]
#[ignore = "long: an hour of faults"]
fn long_faults_over_knet() {
    campaign(
        "knet",
        Setup {
            transport: KNET,
            ..USUAL
        },
    );
}

#[test]
#[ignore = "long: an hour of faults"]
fn long_faults_in_a_patient_ring() {
    campaign(
        "patient",
        Setup {
            detection: "auto",
            ..USUAL
        },
    );
}

#[test]
#[ignore = "long: an hour of faults"]
fn long_faults_without_fence_devices() {
    campaign(
        "unfenced",
        Setup {
            fencing: false,
            ..USUAL
        },
    );
}

#[test]
#[ignore = "long: an hour of faults"]
fn long_faults_under_pacemaker() {
    campaign(
        "pacemaker",
        Setup {
            transport: KNET,
            pacemaker: true,
            ..USUAL
        },
    );
}

#[test]
#[ignore = "needs root and network namespaces"]
fn the_watcher_sees_two_owners() {
    let (lab, watch) = (Lab::up("rivals", "RR"), Watch::default());
    let addresses = [ADDRESSES[0].1, ADDRESSES[3].1].map(|it| it.parse().unwrap());
    watch::prepare(&lab);
    let add = |host| {
        lab.ip(host, &format!("address add {}/24 dev eth0", addresses[0]));
        lab.ip(
            host,
            &format!("address add {}/64 dev eth0 nodad", addresses[1]),
        );
    };
    let (alone, failures) = thread::scope(|scope| {
        scope.spawn(|| watch.probe(&lab, &addresses));
        add(1);
        let limit = Duration::from_secs(30);
        let alone = wait(limit, || {
            addresses.iter().all(|it| watch.owners(*it) == [1])
        }) && watch.take_failures().is_empty();
        add(2);
        let mut failures = String::new();
        wait(limit, || {
            failures.extend(watch.take_failures());
            addresses
                .iter()
                .all(|it| failures.contains(&format!("{it} was answered for by")))
        });
        watch.is_over.store(true, Ordering::Relaxed);
        (alone, failures)
    });
    assert!(
        alone
            && addresses
                .iter()
                .all(|it| failures.contains(&it.to_string())),
        "{alone}: {failures}"
    );
}
