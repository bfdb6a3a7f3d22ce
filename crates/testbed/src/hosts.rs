//! Virtual hosts on this machine, on which cluster software runs unmodified.
//!
//! Each host is a set of Linux namespaces, and all are connected to a bridge in a further
//! namespace, the hub. This module creates them, runs commands on them, and injects network faults.
//! `Lab`, the benchmarks and the program `hosts` build on it.

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;
use std::{env, thread};

use nix::sched::{CloneFlags, setns, unshare};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::programs::search_path;

/// The host number of the hub, which acts as the switch. It has the bridge `br0`, and only a
/// network namespace of its own.
pub const HUB: usize = 0;

/// A host's first process. It mounts the host's directories where cluster software expects them,
/// and then reaps orphans. It stays in the hub's network, so it survives when all processes in the
/// host's network are killed.
const INIT: &str = r#"
cd "$0"
mkdir -p etc run/crm varlib pcmk/cib pcmk/blackbox pcmk/pengine pcmk/cores shm log/corosync log/crmsh log/pacemaker
chmod 1777 shm
if id hacluster >/dev/null 2>&1; then chown -R hacluster:haclient pcmk log/pacemaker run/crm; fi
umount -l /sys
nsenter --net="/run/netns/$1" mount -t sysfs "$1" /sys
for pair in run:/run shm:/dev/shm log:/var/log etc:/etc/corosync varlib:/var/lib/corosync pcmk:/var/lib/pacemaker; do
  mkdir -p "${pair#*:}"
  mount --bind "${pair%:*}" "${pair#*:}"
done
echo ready
exec sh -c 'while :; do sleep 1000000; done' >/dev/null 2>&1
"#;

/// A set of hosts on one bridge. Each has its own network, processes and mounts, so a program that
/// kills by name stays on its host.
///
/// Sets are isolated from each other, and may use the same addresses. All their state is in the
/// kernel and in files, so several processes can work on one set. It needs root and iproute2, and
/// iptables to drop packets.
#[derive(Debug)]
pub struct NamespaceHosts {
    /// The set's name, which is the prefix of its namespaces' names.
    name: String,
    /// The directory with a subdirectory for each host.
    directory: PathBuf,
}

/// What hosts have sent to the switch, of any protocol.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sent {
    /// The number of packets.
    pub packets: u64,
    /// The length of the packets, with their Ethernet headers.
    pub bytes: u64,
}

/// Returns the address that a host has on `eth0`, in 192.168.56.0/24.
pub fn address(host: usize) -> String {
    format!("192.168.56.{}", host + 1)
}

impl NamespaceHosts {
    /// Returns the set with this name, whether it is up or not. Its files are in `LAB_DIR`, or else
    /// in the temporary directory.
    pub fn named(name: &str) -> Self {
        let parent = env::var_os("LAB_DIR").map_or_else(env::temp_dir, PathBuf::from);
        Self {
            name: name.into(),
            directory: parent.join(format!("clusterlab-{name}")),
        }
    }

    /// Creates hosts 1 to `count`, in place of what is left of an earlier set with this name.
    pub fn up(&self, count: usize) {
        self.down();
        checked_output("ip", &["netns", "add", &self.namespace(HUB)]);
        self.ip(HUB, "link set lo up");
        self.ip(HUB, "link add br0 up type bridge");
        (1..=count).for_each(|host| self.power_on(host));
    }

    /// Kills all processes of the set, and removes it with its files.
    pub fn down(&self) {
        let all = fs::read_dir("/run/netns").into_iter().flatten().flatten();
        for name in all.filter_map(|it| it.file_name().into_string().ok()) {
            let Some((set, host)) = name.rsplit_once('-') else {
                continue;
            };
            if set == self.name {
                self.signal_all(host.parse().unwrap_or(HUB), Signal::SIGKILL);
                checked_output("ip", &["netns", "del", &name]);
            }
        }
        // There may be none.
        let _ = fs::remove_dir_all(&self.directory);
    }

    /// Creates a host with the files that it had before, if any.
    pub fn power_on(&self, host: usize) {
        let namespace = self.namespace(host);
        checked_output("ip", &["netns", "add", &namespace]);
        self.ip(host, "link set lo up");
        self.plug(host, "eth0", &format!("{}/24", address(host)), "br0");
        fs::create_dir_all(self.dir(host)).unwrap();
        let mut init = Command::new("ip");
        init.args([
            "netns",
            "exec",
            &self.namespace(HUB),
            "unshare",
            "--pid",
            "--mount-proc",
            "--kill-child",
        ]);
        init.args(["sh", "-ec", INIT])
            .arg(self.dir(host))
            .arg(namespace);
        init.stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(self.log_file(host, "init"));
        let mut init = init.spawn().unwrap();
        let mut line = String::new();
        BufReader::new(init.stdout.take().unwrap())
            .read_line(&mut line)
            .unwrap();
        assert_eq!(
            line,
            "ready\n",
            "host {host}: {}",
            self.output(host, "init")
        );
        self.track_process(host, "init", init);
    }

    /// Cuts a host's power: it sends nothing more, and only its files are left.
    pub fn power_off(&self, host: usize) {
        self.ip(HUB, &format!("link del p{host}"));
        self.signal_all(host, Signal::SIGKILL);
        self.end(host, "init", "KILL");
        checked_output("ip", &["netns", "del", &self.namespace(host)]);
    }

    /// Gives a host an interface with this address and prefix length, on a bridge of the hub. The
    /// port of `eth0` is `p` and the host's number; any other has `q`.
    pub fn plug(&self, host: usize, interface: &str, address: &str, bridge: &str) {
        let port = format!("{}{host}", if interface == "eth0" { 'p' } else { 'q' });
        self.ip(
            HUB,
            &format!(
                "link add {port} type veth peer name {interface} netns {}",
                self.namespace(host)
            ),
        );
        self.ip(HUB, &format!("link set {port} master {bridge} up"));
        self.ip(host, &format!("address add {address} dev {interface}"));
        self.ip(host, &format!("link set {interface} up"));
    }

    /// Returns the name of a host's network namespace.
    pub fn namespace(&self, host: usize) -> String {
        match host {
            HUB => format!("{}-hub", self.name),
            _ => format!("{}-{host}", self.name),
        }
    }

    /// Returns a host's directory, with `etc`, `run`, `varlib`, `pcmk`, `shm` and `log`.
    pub fn dir(&self, host: usize) -> PathBuf {
        self.directory.join(host.to_string())
    }

    /// Returns a path to the host's `/`, with all that was mounted there.
    pub fn root(&self, host: usize) -> PathBuf {
        format!("/proc/{}/root", self.init(host)).into()
    }

    fn init(&self, host: usize) -> Pid {
        self.process(host, "init")
            .unwrap_or_else(|| panic!("host {host} of {} is off", self.name))
    }

    /// Replaces a host's corosync.conf atomically, as its daemon may still be reading it for an
    /// earlier reload.
    pub fn configure(&self, host: usize, text: &str) {
        let file = self.dir(host).join("etc/corosync.conf");
        let new = file.with_extension("new");
        let written = fs::write(&new, text).and_then(|()| fs::rename(&new, &file));
        written.unwrap_or_else(|e| panic!("{}: {e}", file.display()));
    }

    /// Calls a function on a thread that is on a host: its sockets and child processes are there.
    /// It can't start threads or use `/proc/self`.
    pub fn within<T: Send>(&self, host: usize, work: impl FnOnce() -> T + Send) -> T {
        let mut paths = vec![format!("/run/netns/{}", self.namespace(host))];
        if host != HUB {
            let init = self.init(host);
            paths.extend(["mnt", "pid_for_children"].map(|kind| format!("/proc/{init}/ns/{kind}")));
        }
        let open = |path: &String| File::open(path).unwrap_or_else(|e| panic!("{path}: {e}"));
        let namespaces: Vec<_> = paths.iter().map(open).collect();
        let there = || {
            let directory = env::current_dir().unwrap();
            unshare(CloneFlags::CLONE_FS).unwrap();
            for namespace in &namespaces {
                setns(namespace, CloneFlags::empty()).unwrap();
            }
            // The host may have mounted something over it.
            let _ = env::set_current_dir(directory);
            work()
        };
        thread::scope(|scope| scope.spawn(there).join())
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }

    /// Starts a command on a host. ringwright's programs are found by their names.
    pub fn spawn(&self, host: usize, command: &mut Command) -> Child {
        command.env("PATH", search_path());
        let child = self.within(host, || command.spawn());
        child.unwrap_or_else(|e| panic!("host {host}: {}: {e}", command.get_program().display()))
    }

    /// Starts a command on a host, with pipes for its input and its output.
    pub fn piped(&self, host: usize, words: &[&str]) -> Child {
        self.spawn(
            host,
            command(words).stdin(Stdio::piped()).stdout(Stdio::piped()),
        )
    }

    /// Runs a command on a host.
    pub fn exec(&self, host: usize, words: &[&str]) -> Output {
        let mut command = command(words);
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        self.spawn(host, &mut command).wait_with_output().unwrap()
    }

    /// Returns the output of a shell command that must succeed.
    pub fn shell(&self, host: usize, line: &str) -> String {
        let output = self.exec(host, &["timeout", "60", "sh", "-c", line]);
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// Starts a command in the background under a name. Its output replaces that of the last one
    /// with this name.
    pub fn launch(&self, host: usize, name: &str, words: &[&str]) {
        let log = self.log_file(host, name);
        let child = self.spawn(
            host,
            command(words).stdout(log.try_clone().unwrap()).stderr(log),
        );
        self.track_process(host, name, child);
    }

    fn log_file(&self, host: usize, name: &str) -> File {
        fs::create_dir_all(self.dir(host)).unwrap();
        File::create(self.dir(host).join(format!("{name}.log"))).unwrap()
    }

    /// Records a process's id under a name, and reaps the process when it ends.
    fn track_process(&self, host: usize, name: &str, mut child: Child) {
        fs::write(
            self.dir(host).join(format!("{name}.pid")),
            child.id().to_string(),
        )
        .unwrap();
        thread::spawn(move || child.wait());
    }

    /// Returns what the command with this name has printed.
    pub fn output(&self, host: usize, name: &str) -> String {
        let bytes = fs::read(self.dir(host).join(format!("{name}.log")));
        String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned()
    }

    /// Returns the id that the command with this name has on this machine; `None` once it has
    /// ended.
    pub fn process(&self, host: usize, name: &str) -> Option<Pid> {
        let id = fs::read_to_string(self.dir(host).join(format!("{name}.pid"))).ok()?;
        // Process ids are reused, so check that the process is in one of this set's networks. A
        // process that has ended has no network.
        let network = |path: String| {
            fs::metadata(path)
                .ok()
                .map(|it| std::os::unix::fs::MetadataExt::ino(&it))
        };
        let own = network(format!("/proc/{id}/ns/net"))?;
        let is_ours = [host, HUB]
            .iter()
            .any(|it| network(format!("/run/netns/{}", self.namespace(*it))) == Some(own));
        id.parse().ok().filter(|_| is_ours).map(Pid::from_raw)
    }

    /// Returns the id that the command with this name has on its host.
    pub fn id_on_host(&self, host: usize, name: &str) -> String {
        let status = fs::read_to_string(format!(
            "/proc/{}/status",
            self.process(host, name).unwrap()
        ))
        .unwrap();
        let ids = status.lines().find(|line| line.starts_with("NSpid:"));
        ids.and_then(|it| it.split_whitespace().last())
            .unwrap()
            .into()
    }

    /// Sends a signal such as `STOP` to the command with this name. Returns false if the command
    /// has ended.
    pub fn send(&self, host: usize, name: &str, signal: &str) -> bool {
        let signal: Signal = format!("SIG{signal}").parse().unwrap();
        self.process(host, name)
            .is_some_and(|id| kill(id, signal).is_ok())
    }

    /// Sends a signal to the command with this name, and waits at most 5 s for its end.
    pub fn end(&self, host: usize, name: &str, signal: &str) {
        if self.send(host, name, signal) {
            self.wait(host, name);
        }
    }

    /// Waits at most 5 s for the end of the command with this name.
    pub fn wait(&self, host: usize, name: &str) {
        // An ending process has already lost its network, by which `process` would recognise it.
        let Ok(id) = fs::read_to_string(self.dir(host).join(format!("{name}.pid"))) else {
            return;
        };
        // Its files and sockets are only closed when its last thread has ended.
        let runs = || {
            let status = fs::read_to_string(format!("/proc/{id}/status"));
            status.is_ok_and(|it| !it.contains("State:\tZ") || !it.contains("Threads:\t1\n"))
        };
        for _ in (0..500).take_while(|_| runs()) {
            thread::sleep(Duration::from_millis(10));
        }
    }

    /// Sends a signal to all processes in a host's network.
    pub fn signal_all(&self, host: usize, signal: Signal) {
        for id in checked_output("ip", &["netns", "pids", &self.namespace(host)]).lines() {
            // It may have ended meanwhile.
            let _ = kill(Pid::from_raw(id.parse().unwrap()), signal);
        }
    }

    /// Runs `ip` in a host's network, with arguments that are separated by single spaces. Returns
    /// its output.
    pub fn ip(&self, host: usize, arguments: &str) -> String {
        let namespace = self.namespace(host);
        checked_output(
            "ip",
            &["-n", &namespace]
                .into_iter()
                .chain(arguments.split(' '))
                .collect::<Vec<_>>(),
        )
    }

    /// Returns what all hosts have sent on `eth0` so far.
    pub fn sent(&self) -> Sent {
        let table = self.within(HUB, || fs::read_to_string("/proc/thread-self/net/dev"));
        let mut sent = Sent::default();
        // The table's first two columns count what a bridge port receives, which is what its host
        // sends.
        for line in table
            .unwrap()
            .lines()
            .filter(|it| it.trim_start().starts_with('p'))
        {
            let mut columns = line.split_once(':').unwrap().1.split_whitespace();
            sent.bytes += columns.next().unwrap().parse::<u64>().unwrap();
            sent.packets += columns.next().unwrap().parse::<u64>().unwrap();
        }
        sent
    }

    /// Takes a host's port of the bridge down. Its own interface stays up.
    pub fn cut(&self, host: usize) {
        self.ip(HUB, &format!("link set p{host} down"));
    }

    /// Undoes [`NamespaceHosts::cut`].
    pub fn heal(&self, host: usize) {
        self.ip(HUB, &format!("link set p{host} up"));
    }

    /// Drops all packets from one host to another.
    pub fn block(&self, from: usize, to: usize) {
        self.shell(
            to,
            &format!("iptables -w -I INPUT -s {} -j DROP", address(from)),
        );
    }

    /// Undoes [`NamespaceHosts::block`].
    pub fn unblock(&self, from: usize, to: usize) {
        self.shell(
            to,
            &format!("iptables -w -D INPUT -s {} -j DROP", address(from)),
        );
    }

    /// Lets a host's packets pass a queue with a rate in kbit/s and a length in bytes: the packets
    /// that the host sends if `is_outbound`, and otherwise the packets that the host receives.
    /// `None` removes the queue, if there is one.
    pub fn queue(&self, host: usize, is_outbound: bool, size: Option<(u32, u32)>) {
        let (place, device) = if is_outbound {
            (host, "eth0".into())
        } else {
            (HUB, format!("p{host}"))
        };
        let line = match size {
            Some((kbit, bytes)) => format!(
                "tc qdisc replace dev {device} root tbf rate {kbit}kbit burst 3000 limit {bytes}"
            ),
            None => format!("tc qdisc del dev {device} root || true"),
        };
        self.shell(place, &line);
    }

    /// Drops this share of the UDP packets that arrive at a host; 0 ends it.
    pub fn loss(&self, host: usize, percent: u32) {
        let share = f64::from(percent) / 100.0;
        let chain = "iptables -w -F loss 2>/dev/null || { iptables -w -N loss; iptables -w -I INPUT -p udp -j loss; }";
        let rule =
            format!("iptables -w -A loss -m statistic --mode random --probability {share} -j DROP");
        self.shell(host, &format!("{chain}; [ {percent} = 0 ] || {rule}"));
    }
}

fn command(words: &[&str]) -> Command {
    let mut command = Command::new(words[0]);
    command.args(&words[1..]).stdin(Stdio::null());
    command
}

/// Returns the output of a command on this machine, which must succeed.
fn checked_output(program: &str, arguments: &[&str]) -> String {
    let output = Command::new(program)
        .args(arguments)
        .stdin(Stdio::null())
        // With its own process group, the command isn't killed by a second Ctrl-C while it removes
        // a host.
        .process_group(0)
        .output();
    let output = output.unwrap_or_else(|e| panic!("{program}: {e}"));
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success(),
        "{program} {}: {errors}",
        arguments.join(" ")
    );
    String::from_utf8_lossy(&output.stdout).into_owned()
}
