//! Causes the faults of the catalogue on real hosts.

use std::time::{Duration, Instant};

use nix::unistd::Pid;
use ringwright_faults::{Fault, FaultKind, Rng};
use ringwright_testbed::address;

use super::cluster::{ADDRESSES, CampaignCluster};
use super::wait;

/// The faults of every campaign.
pub(super) const KINDS: &[FaultKind] = &[
    FaultKind::Kill,
    FaultKind::Stop,
    FaultKind::Pause,
    FaultKind::Unplug,
    FaultKind::Loss,
    FaultKind::CutFromOne,
    FaultKind::OneWayCut,
    FaultKind::ManyCuts,
    FaultKind::ShortQueue,
];

/// The faults that need ringwright's own manager, or that corosync doesn't survive.
pub(super) const WITHOUT_PACEMAKER: &[FaultKind] = &[
    FaultKind::PausedMove,
    FaultKind::FullDisk,
    FaultKind::Reload,
    FaultKind::ForeignAddress,
];

/// Ends a fault.
type Undo<'a> = Box<dyn FnOnce() + 'a>;

/// A fault that has begun.
pub(super) struct Lasting<'a> {
    /// When it has to be ended.
    pub(super) ends: Instant,
    /// The hosts that don't count as healthy until then.
    hosts: Vec<usize>,
    /// Ends it.
    undo: Undo<'a>,
}

impl Lasting<'_> {
    pub(super) fn end(self, cluster: &CampaignCluster) {
        (self.undo)();
        for host in self.hosts {
            let mut health = cluster.health(host);
            (health.faults, health.well_since) = (health.faults - 1, Instant::now());
        }
    }
}

/// Begins a fault.
pub(super) fn cause<'a>(cluster: &'a CampaignCluster, fault: &Fault) -> Lasting<'a> {
    use FaultKind as K;
    let (host, mut rng) = (fault.host as usize, Rng::new(fault.seed));
    let paths = fault.paths(u32::try_from(cluster.nodes).unwrap());
    let paths: Vec<_> = paths
        .into_iter()
        .map(|(from, to)| (from as usize, to as usize))
        .collect();
    let hosts = match fault.kind {
        K::ForeignAddress => Vec::new(),
        // Either end of a broken path may have to go.
        kind if !kind.hits_one_host() => paths.iter().flat_map(|&(from, to)| [from, to]).collect(),
        _ => vec![host],
    };
    for host in &hosts {
        cluster.health(*host).faults += 1;
    }
    let shortest = match fault.kind {
        // The old process has to be gone before the new process starts.
        K::Stop => Duration::from_millis(500),
        // The pause has to outlast a lease, and the reload has to be over.
        K::PausedMove | K::Reload => Duration::from_secs(1),
        _ => Duration::ZERO,
    };
    let length = fault
        .time
        .end
        .saturating_sub(fault.time.start)
        .max(shortest);
    let undo: Undo<'a> = match fault.kind {
        K::Kill => stop(cluster, host, "KILL", length),
        K::Stop => stop(cluster, host, "TERM", length),
        K::Pause => pause(cluster, host),
        K::PausedMove => pause_while_moving(cluster, host, &mut rng),
        K::Reload => reload(cluster, host, &mut rng),
        K::ForeignAddress => configure_foreign_address(cluster, &mut rng),
        K::Unplug => {
            cluster.lab.cut(host);
            Box::new(move || cluster.lab.heal(host))
        }
        K::Loss => {
            let lose = move |percent| cluster.on_powered(host, || cluster.lab.loss(host, percent));
            lose(fault.permille / 10);
            Box::new(move || lose(0))
        }
        K::ShortQueue => {
            let is_outbound = fault.is_outbound();
            let set =
                move |size| cluster.on_powered(host, || cluster.lab.queue(host, is_outbound, size));
            set(Some(fault.queue()));
            Box::new(move || set(None))
        }
        K::FullDisk => {
            let run = move |line| cluster.on_powered(host, || drop(cluster.lab.shell(host, line)));
            run("! cat /dev/zero >>/var/lib/corosync/filler");
            Box::new(move || run("rm -f /var/lib/corosync/filler"))
        }
        kind if kind.cuts() => {
            for &(from, to) in &paths {
                cluster.on_powered(to, || cluster.lab.block(from, to));
            }
            Box::new(move || {
                for (from, to) in paths {
                    cluster.on_powered(to, || cluster.lab.unblock(from, to));
                }
            })
        }
        kind => panic!("a campaign can't cause the fault `{}`", kind.name()),
    };
    Lasting {
        ends: Instant::now() + length,
        hosts,
        undo,
    }
}

/// Ends a daemon with a signal. The cluster's supervisor starts it again after `length`.
fn stop<'a>(cluster: &CampaignCluster, host: usize, signal: &str, length: Duration) -> Undo<'a> {
    let mut health = cluster.health(host);
    (health.starts_at, health.ends) = (Some(Instant::now() + length), health.ends + 1);
    cluster.lab.send(host, "daemon", signal);
    Box::new(|| ())
}

fn pause(cluster: &CampaignCluster, host: usize) -> Undo<'_> {
    let switch = move |signal| {
        cluster.lab.send(host, "daemon", signal);
        cluster.health(host).is_paused = signal == "STOP";
    };
    switch("STOP");
    Box::new(move || switch("CONT"))
}

/// Pauses the process that starts an address, during the start or soon after.
fn pause_while_moving<'a>(cluster: &'a CampaignCluster, host: usize, rng: &mut Rng) -> Undo<'a> {
    let (name, longest) = (rng.pick(&ADDRESSES).0, *rng.pick(&[50, 800]));
    // Other faults may keep the cluster from taking a command.
    let _ = cluster.ask(2, &format!("resource clear {name}"));
    let _ = cluster.ask(2, &format!("resource move-with-constraint {name} n{host}"));
    std::thread::sleep(rng.duration(Duration::from_millis(longest)));
    pause(cluster, host)
}

/// Changes the token timeout in all files; one node reloads its own file.
fn reload<'a>(cluster: &'a CampaignCluster, host: usize, rng: &mut Rng) -> Undo<'a> {
    cluster.configure(u32::try_from(rng.range(1000, 1200)).unwrap());
    let life = move || {
        (
            cluster.lab.process(host, "daemon"),
            cluster.health(host).ends,
        )
    };
    // A stopping node exits anyway.
    let stays = cluster.health(host).starts_at.is_none();
    let before = life();
    if let Some(process) = before.0.filter(|_| stays) {
        // SIGHUP ends any process that has only just been started, and has no handler yet.
        wait(Duration::from_secs(1), || catches_hangups(process));
    }
    cluster.lab.send(host, "daemon", "HUP");
    Box::new(move || {
        let now = life();
        if stays && before.0.is_some() && now.0 != before.0 && now.1 == before.1 {
            cluster
                .watch
                .fail(format!("a reload ended the daemon of n{host}"));
        }
    })
}

fn catches_hangups(process: Pid) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).unwrap_or_default();
    let caught = status.lines().find_map(|it| it.strip_prefix("SigCgt:"));
    // SIGHUP is signal 1, and so the lowest bit.
    caught.is_some_and(|mask| u64::from_str_radix(mask.trim(), 16).unwrap() & 1 == 1)
}

/// Configures a resource with the address of a machine outside the cluster, and removes it later.
fn configure_foreign_address<'a>(cluster: &'a CampaignCluster, rng: &mut Rng) -> Undo<'a> {
    let ip = address(*rng.pick(&cluster.clients()));
    let _ = cluster.ask(
        2,
        &format!("resource create typo ocf:heartbeat:IPaddr2 ip={ip} cidr_netmask=24"),
    );
    Box::new(|| drop(cluster.ask(2, "resource delete typo")))
}
