//! The faults. Each draws its parameters, causes the fault, and says how it ends.

use std::time::{Duration, Instant};

use fastrand::Rng;
use ringwright_testbed::address;

use super::cluster::{ADDRESSES, Cluster};

pub(super) struct Verb {
    pub(super) name: &'static str,
    pub(super) cause: for<'a> fn(&'a Cluster, &mut Rng) -> Fault<'a>,
    /// False if it needs ringwright's own manager, or if corosync doesn't survive it.
    pub(super) with_pacemaker: bool,
}

#[rustfmt::skip]
pub(super) const VERBS: [Verb; 10] = [
    Verb { name: "kill", cause: |cluster, rng| stop(cluster, rng, "KILL", (0.0, 5.0)), with_pacemaker: true },
    Verb { name: "restart", cause: |cluster, rng| stop(cluster, rng, "TERM", (0.5, 4.0)), with_pacemaker: true },
    Verb { name: "pause", cause: pause, with_pacemaker: true },
    Verb { name: "cut", cause: cut, with_pacemaker: true },
    Verb { name: "loss", cause: loss, with_pacemaker: true },
    Verb { name: "pair", cause: pair, with_pacemaker: true },
    Verb { name: "move", cause: pause_while_moving, with_pacemaker: false },
    Verb { name: "disk", cause: fill_disk, with_pacemaker: false },
    Verb { name: "reload", cause: reload, with_pacemaker: false },
    Verb { name: "typo", cause: typo, with_pacemaker: false },
];

/// A lasting fault: its hosts aren't healthy until it has ended.
pub(super) struct Fault<'a> {
    pub(super) text: String,
    pub(super) ends: Instant,
    hosts: Vec<usize>,
    undo: Box<dyn FnOnce() + 'a>,
}

impl<'a> Fault<'a> {
    fn new(
        cluster: &Cluster,
        text: &str,
        hosts: &[usize],
        length: Duration,
        undo: impl FnOnce() + 'a,
    ) -> Self {
        for host in hosts {
            cluster.health(*host).faults += 1;
        }
        Self {
            text: format!("{text} for {length:.1?}"),
            ends: Instant::now() + length,
            hosts: hosts.into(),
            undo: Box::new(undo),
        }
    }

    pub(super) fn end(self, cluster: &Cluster) {
        (self.undo)();
        for host in self.hosts {
            let mut health = cluster.health(host);
            (health.faults, health.well_since) = (health.faults - 1, Instant::now());
        }
    }
}

pub(super) fn seconds(rng: &mut Rng, from: f64, to: f64) -> Duration {
    Duration::from_secs_f64(from + rng.f64() * (to - from))
}

fn stop<'a>(
    cluster: &'a Cluster,
    rng: &mut Rng,
    signal: &str,
    (from, to): (f64, f64),
) -> Fault<'a> {
    let (host, length) = (rng.usize(cluster.hosts()), seconds(rng, from, to));
    let fault = Fault::new(
        cluster,
        &format!("end n{host} with {signal}"),
        &[host],
        length,
        || (),
    );
    let mut health = cluster.health(host);
    (health.starts_at, health.ends) = (Some(fault.ends), health.ends + 1);
    cluster.lab.send(host, "daemon", signal);
    fault
}

fn pause_for<'a>(cluster: &'a Cluster, host: usize, length: Duration, before: &str) -> Fault<'a> {
    let switch = move |signal| {
        cluster.lab.send(host, "daemon", signal);
        cluster.health(host).is_paused = signal == "STOP";
    };
    switch("STOP");
    Fault::new(
        cluster,
        &format!("{before}pause n{host}"),
        &[host],
        length,
        move || switch("CONT"),
    )
}

fn pause<'a>(cluster: &'a Cluster, rng: &mut Rng) -> Fault<'a> {
    let length = if rng.bool() {
        seconds(rng, 0.2, 1.5)
    } else {
        seconds(rng, 1.0, 6.0)
    };
    pause_for(cluster, rng.usize(cluster.hosts()), length, "")
}

/// Pauses the process that starts an address, during the start or soon after.
fn pause_while_moving<'a>(cluster: &'a Cluster, rng: &mut Rng) -> Fault<'a> {
    let (name, host) = (rng.choice(ADDRESSES).unwrap().0, rng.usize(cluster.hosts()));
    let longest = if rng.bool() { 0.05 } else { 0.8 };
    let delay = seconds(rng, 0.0, longest);
    // Other faults may keep the cluster from taking a command.
    let _ = cluster.ask(2, &format!("resource clear {name}"));
    let _ = cluster.ask(2, &format!("resource move-with-constraint {name} n{host}"));
    std::thread::sleep(delay);
    pause_for(
        cluster,
        host,
        seconds(rng, 0.9, 3.0),
        &format!("move {name} to n{host}, and after {delay:.0?} "),
    )
}

fn cut<'a>(cluster: &'a Cluster, rng: &mut Rng) -> Fault<'a> {
    let host = rng.usize(cluster.hosts());
    cluster.lab.cut(host);
    Fault::new(
        cluster,
        &format!("cut n{host} off"),
        &[host],
        seconds(rng, 0.3, 6.0),
        move || cluster.lab.heal(host),
    )
}

fn loss<'a>(cluster: &'a Cluster, rng: &mut Rng) -> Fault<'a> {
    let (host, share) = (rng.usize(cluster.hosts()), rng.u32(5..=40));
    let lose = move |share| cluster.on_powered(host, || cluster.lab.loss(host, share));
    lose(share);
    Fault::new(
        cluster,
        &format!("n{host} loses {share} %"),
        &[host],
        seconds(rng, 1.0, 6.0),
        move || lose(0),
    )
}

fn pair<'a>(cluster: &'a Cluster, rng: &mut Rng) -> Fault<'a> {
    let one = rng.usize(cluster.hosts());
    let other = (one + rng.usize(..cluster.nodes - 1)) % cluster.nodes + 1;
    let directions = [(one, other), (other, one)][..rng.usize(1..=2)].to_vec();
    for (from, to) in &directions {
        cluster.on_powered(*to, || cluster.lab.block(*from, *to));
    }
    let text = format!(
        "cut n{one} {} n{other}",
        if directions.len() == 2 { "and" } else { "to" }
    );
    Fault::new(
        cluster,
        &text,
        &[one, other],
        seconds(rng, 0.5, 6.0),
        move || {
            for (from, to) in directions {
                cluster.on_powered(to, || cluster.lab.unblock(from, to));
            }
        },
    )
}

fn fill_disk<'a>(cluster: &'a Cluster, rng: &mut Rng) -> Fault<'a> {
    let host = rng.usize(cluster.hosts());
    let run = move |line| cluster.on_powered(host, || drop(cluster.lab.shell(host, line)));
    run("! cat /dev/zero >>/var/lib/corosync/filler");
    Fault::new(
        cluster,
        &format!("fill the disk of n{host}"),
        &[host],
        seconds(rng, 1.0, 5.0),
        move || run("rm -f /var/lib/corosync/filler"),
    )
}

/// Changes the token timeout in all files; one node reloads its own.
fn reload<'a>(cluster: &'a Cluster, rng: &mut Rng) -> Fault<'a> {
    let host = rng.usize(cluster.hosts());
    cluster.configure(rng.u32(1000..=1200));
    let life = move || {
        (
            cluster.lab.process(host, "daemon"),
            cluster.health(host).ends,
        )
    };
    // A stopping node exits anyway.
    let stays = cluster.health(host).starts_at.is_none();
    let before = life();
    cluster.lab.send(host, "daemon", "HUP");
    Fault::new(
        cluster,
        &format!("let n{host} reload"),
        &[host],
        Duration::from_secs(1),
        move || {
            let now = life();
            if stays && before.0.is_some() && now.0 != before.0 && now.1 == before.1 {
                cluster
                    .watch
                    .fail(format!("a reload ended the daemon of n{host}"));
            }
        },
    )
}

/// Configures a resource with the address of a machine outside the cluster, and removes it later.
fn typo<'a>(cluster: &'a Cluster, rng: &mut Rng) -> Fault<'a> {
    let ip = address(rng.choice(cluster.outsiders()).unwrap());
    let _ = cluster.ask(
        2,
        &format!("resource create typo ocf:heartbeat:IPaddr2 ip={ip} cidr_netmask=24"),
    );
    Fault::new(
        cluster,
        "configure the address of an outsider",
        &[],
        seconds(rng, 1.0, 4.0),
        || drop(cluster.ask(2, "resource delete typo")),
    )
}
