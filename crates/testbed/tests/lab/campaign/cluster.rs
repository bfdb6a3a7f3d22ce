//! Nodes with floating addresses, services and working fence devices, and two machines outside the
//! cluster.

use std::collections::BTreeSet;
use std::fs;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::os::unix::fs::PermissionsExt;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use ringwright_testbed::{Lab, QUORUM_PLAIN, RINGWRIGHT, TIME_LIMIT, address};

use super::wait;
use super::watch::{self, Watch};

pub(super) const ADDRESSES: [(&str, &str); 5] = [
    ("ip1", "192.168.56.56"),
    ("ip2", "192.168.56.57"),
    ("ip3", "192.168.56.58"),
    ("ip4", "fd00:56::56"),
    ("ip5", "fd00:56::57"),
];
/// Each with the seconds that its actions take.
const SERVICES: [(&str, u32); 2] = [("d1", 0), ("d2", 1)];
/// The time for which a fenced machine is off.
const BOOT: Duration = Duration::from_secs(2);
/// A member may still be considered lost for this long after a fault.
const DOUBT: Duration = Duration::from_secs(5);

/// A fence device. It leaves its input in its host's `/run/power`, and answers once the machine was
/// switched.
const FENCE_AGENT: &str = r#"#!/bin/sh
case "$*" in *metadata*) asked=action=metadata ;; *) asked=$(cat) ;; esac
case "$asked" in
*action=metadata*)
  echo '<?xml version="1.0"?><resource-agent name="fence_dummy" shortdesc="the lab"><longdesc>the lab</longdesc>'
  echo '<parameters><parameter name="port"><content type="string"/></parameter></parameters><actions>'
  for it in on off reboot status list monitor metadata; do echo "<action name=\"$it\"/>"; done
  echo '</actions></resource-agent>' ;;
*action=list*) seq -f 'n%g,' 9 ;;
*action=o[nf]* | *action=reboot*)
  mkdir -p /run/power
  echo "$asked" >/run/power.$$
  mv /run/power.$$ /run/power/$$
  while [ -e /run/power/$$ ]; do sleep 0.05; done ;;
esac
"#;

#[derive(Clone, Copy)]
pub(super) struct Setup {
    pub(super) transport: &'static str,
    pub(super) detection: &'static str,
    /// Without fence devices, services may run twice.
    pub(super) fencing: bool,
    /// Pacemaker runs the resources, on a ring of ringwright and corosync in turn. It may fence a
    /// node that was lost briefly.
    pub(super) pacemaker: bool,
}

/// A node's current faults. It is locked while the node is started or stopped.
pub(super) struct Health {
    pub(super) faults: u32,
    pub(super) well_since: Instant,
    /// The time of its next start; `None` while it runs.
    pub(super) starts_at: Option<Instant>,
    pub(super) is_paused: bool,
    /// The number of times that it was killed, stopped or switched off.
    pub(super) ends: u32,
}

pub(super) struct CampaignCluster {
    pub(super) lab: Lab,
    pub(super) nodes: usize,
    pub(super) setup: Setup,
    pub(super) watch: Watch,
    pub(super) fenced: AtomicU32,
    health: Vec<Mutex<Health>>,
}

impl CampaignCluster {
    /// Creates the hosts. [`CampaignCluster::supervise`] starts their daemons.
    pub(super) fn up(name: &str, nodes: usize, setup: Setup) -> Self {
        let kinds = if setup.pacemaker { "RC" } else { "R" }.repeat(nodes + 2);
        let (lab, now) = (
            Lab::up(&format!("faults{name}"), &kinds[..nodes + 2]),
            Instant::now(),
        );
        watch::prepare(&lab);
        let health = |_| {
            Mutex::new(Health {
                faults: 0,
                well_since: now,
                starts_at: Some(now),
                is_paused: false,
                ends: 0,
            })
        };
        let health = (0..nodes).map(health).collect();
        let this = Self {
            lab,
            nodes,
            setup,
            watch: Watch::default(),
            fenced: AtomicU32::new(0),
            health,
        };
        for host in this.hosts() {
            let (lab, agent) = (&this.lab, this.lab.dir(host).join("fence"));
            fs::write(&agent, FENCE_AGENT).unwrap();
            fs::set_permissions(&agent, fs::Permissions::from_mode(0o755)).unwrap();
            fs::write(lab.dir(host).join("etc/authkey"), [7; 256]).unwrap();
            lab.shell(
                host,
                &format!("mount --bind {} /usr/sbin/fence_dummy", agent.display()),
            );
            lab.shell(
                host,
                "mount -t tmpfs -o size=8m,mode=700 state /var/lib/corosync",
            );
        }
        this.configure(1000);
        this
    }

    pub(super) fn hosts(&self) -> RangeInclusive<usize> {
        1..=self.nodes
    }

    pub(super) fn clients(&self) -> [usize; 2] {
        [self.nodes + 1, self.nodes + 2]
    }

    /// Returns the addresses that only one host may have.
    pub(super) fn watched(&self) -> Vec<IpAddr> {
        let all = ADDRESSES
            .map(|it| it.1.to_owned())
            .into_iter()
            .chain(self.clients().map(address));
        all.map(|it| it.parse().unwrap()).collect()
    }

    pub(super) fn health(&self, host: usize) -> MutexGuard<'_, Health> {
        self.health[host - 1].lock().unwrap()
    }

    /// Runs commands on a host, which isn't switched off meanwhile.
    pub(super) fn on_powered(&self, host: usize, commands: impl FnOnce()) {
        let _switching = self.health(host);
        commands();
    }

    fn is_well(&self, host: usize) -> bool {
        let health = self.health(host);
        health.faults == 0 && health.well_since.elapsed() > DOUBT
    }

    pub(super) fn configure(&self, token: u32) {
        let timers = format!(
            "token: {token}\n failure_detection: {}",
            self.setup.detection
        );
        let conf = Lab::conf_of(self.hosts(), QUORUM_PLAIN)
            .replace("token: 1000\n token_coefficient: 0", &timers);
        let conf = conf
            .replace("udpu", self.setup.transport)
            .replace("sched_rr: no", "");
        self.hosts()
            .for_each(|host| self.lab.configure(host, &conf));
    }

    /// Runs a command of ringwright or pcs on any running node, for at most so many seconds.
    /// Returns its output, or the last error.
    pub(super) fn ask(&self, seconds: u32, line: &str) -> Result<String, String> {
        let tool = if self.setup.pacemaker {
            "pcs"
        } else {
            RINGWRIGHT
        };
        let (line, mut refused) = (format!("timeout {seconds} {tool} {line}"), String::new());
        for host in self
            .hosts()
            .filter(|it| self.lab.is_alive(*it) && !self.health(*it).is_paused)
        {
            let output = self.lab.exec(host, &["sh", "-c", &line]);
            if output.status.success() {
                return Ok(String::from_utf8_lossy(&output.stdout).into());
            }
            refused = format!("{line}: {}", String::from_utf8_lossy(&output.stderr));
        }
        Err(refused)
    }

    pub(super) fn create_resources(&self) {
        let names: Vec<_> = self.hosts().map(|host| format!("n{host}")).collect();
        let bracket = if self.setup.pacemaker { "" } else { "[ " };
        let online = format!("Online: {bracket}{}", names.join(" "));
        let is_online = || {
            self.ask(20, "status nodes")
                .is_ok_and(|it| it.contains(&online))
        };
        assert!(
            wait(TIME_LIMIT * 2, is_online),
            "{:?}",
            self.ask(20, "status nodes")
        );
        wait(TIME_LIMIT, || self.hosts().all(|host| self.is_well(host)));
        let mut lines = vec![format!(
            "property set stonith-enabled={}",
            self.setup.fencing
        )];
        let device = |name| {
            format!(
                "stonith create --force power-{name} fence_dummy pcmk_host_list={name} pcmk_host_check=static-list"
            )
        };
        lines.extend(names.iter().filter(|_| self.setup.fencing).map(device));
        let create = |name, rest| format!("resource create {name} {rest} op monitor interval=10s");
        lines.extend(ADDRESSES.map(|(name, ip)| {
            create(
                name,
                format!(
                    "ocf:heartbeat:IPaddr2 ip={ip} cidr_netmask={}",
                    if ip.contains(':') { 64 } else { 24 }
                ),
            )
        }));
        lines.extend(SERVICES.map(|(name, takes)| {
            create(
                name,
                format!("ocf:pacemaker:Dummy state=/run/{name}.state op_sleep={takes}"),
            )
        }));
        for line in lines {
            self.ask(20, &line).unwrap();
        }
        assert!(
            wait(TIME_LIMIT, || self.misplaced().is_empty()),
            "never placed: {:?}",
            self.misplaced()
        );
    }

    fn running(&self, service: &str) -> Vec<usize> {
        self.hosts()
            .filter(|host| {
                self.lab
                    .dir(*host)
                    .join(format!("run/{service}.state"))
                    .exists()
            })
            .collect()
    }

    /// Returns the resources that don't run on exactly one host.
    pub(super) fn misplaced(&self) -> Vec<&str> {
        let addresses = ADDRESSES.map(|(name, ip)| (name, self.watch.owners(ip.parse().unwrap())));
        let all = addresses
            .into_iter()
            .chain(SERVICES.map(|(name, _)| (name, self.running(name))));
        all.filter(|(_, hosts)| hosts.len() != 1)
            .map(|(name, _)| name)
            .collect()
    }

    pub(super) fn is_whole(&self) -> bool {
        self.hosts()
            .all(|host| self.health(host).starts_at.is_none() && self.lab.is_alive(host))
    }

    /// Carries out fence requests, starts nodes that are due, and looks for services that run
    /// twice, until the watch is over.
    pub(super) fn supervise(&self) {
        let mut twice = BTreeSet::new();
        wait(Duration::from_hours(24 * 365), || {
            for host in self.hosts() {
                self.fence_for(host);
                self.start_if_due(host);
            }
            for (service, _) in SERVICES {
                let running = self.running(service);
                if running.len() < 2 {
                    twice.remove(service);
                } else if twice.insert(service) && self.setup.fencing {
                    self.watch
                        .fail(format!("{service} ran on hosts {running:?}"));
                }
            }
            self.watch.is_over.load(Ordering::Relaxed)
        });
    }

    fn fence_for(&self, by: usize) {
        for request in fs::read_dir(self.lab.dir(by).join("run/power"))
            .into_iter()
            .flatten()
            .flatten()
        {
            let asked = fs::read_to_string(request.path()).unwrap_or_default();
            let target = asked
                .lines()
                .find_map(|it| it.strip_prefix("port=n").or(it.strip_prefix("plug=n")));
            if let Some(target) = target.and_then(|it| it.parse().ok()) {
                self.fenced.fetch_add(1, Ordering::Relaxed);
                if self.is_well(target) && !self.setup.pacemaker {
                    self.watch
                        .fail(format!("n{by} had n{target} fenced, which was healthy"));
                }
                self.switch_off(target);
            }
            // A host that has fenced itself has lost the file.
            let _ = fs::remove_file(request.path());
        }
    }

    fn start_if_due(&self, host: usize) {
        let (mut health, now) = (self.health(host), Instant::now());
        if self.lab.is_alive(host) {
            return;
        }
        // A daemon that has exited by itself is restarted a second later, as systemd would do.
        if *health.starts_at.get_or_insert(now + Duration::from_secs(1)) <= now {
            (health.starts_at, health.is_paused, health.well_since) = (None, false, now);
            let dir = self.lab.dir(host);
            // There is none at the first start.
            let _ = fs::rename(dir.join("daemon.log"), dir.join("before.log"));
            self.lab.start(host);
            if self.setup.pacemaker && self.lab.process(host, "pacemaker").is_none() {
                self.lab.launch(host, "pacemaker", &["pacemakerd", "-f"]);
            }
        }
    }

    /// Switches a machine off, except for its disk and the faults of its network. It starts again
    /// by itself.
    fn switch_off(&self, host: usize) {
        let mut health = self.health(host);
        self.lab.signal_all(host, Signal::SIGKILL);
        self.lab.ip(host, "address flush dev eth0 scope global");
        let tables =
            "for family in inet arp netdev ip ip6; do nft delete table $family ringwright; done";
        self.lab.shell(
            host,
            &format!("{tables}; find /run -mindepth 1 ! -path /run/crm -delete; true"),
        );
        self.lab
            .ip(host, &format!("address add {}/24 dev eth0", address(host)));
        watch::add_ipv6(&self.lab, host);
        health.ends += 1;
        (health.starts_at, health.is_paused) = (Some(Instant::now() + BOOT), false);
    }

    /// Retries lost resources, so that the next round starts with a healthy cluster.
    pub(super) fn recover(&self) {
        let is_cleaned = self.ask(20, "resource cleanup").is_ok();
        if is_cleaned && wait(Duration::from_secs(10), || self.misplaced().is_empty()) {
            return println!("  (a clean-up helped)");
        }
        self.hosts().for_each(|host| self.switch_off(host));
        let helped = wait(Duration::from_secs(30), || {
            self.is_whole() && self.misplaced().is_empty()
        });
        println!(
            "  (switching all machines off and on {})",
            if helped { "helped" } else { "did not help" }
        );
        self.watch.take_failures();
    }
}
