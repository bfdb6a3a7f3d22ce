//! Runs a test in network namespaces of its own, so that it can change addresses and routes without
//! affecting the machine.
//!
//! The test starts itself again through [`inside`], and can then create other hosts and a switch
//! around itself. This needs root, `unshare` and `ip`.
#![expect(clippy::new_without_default, reason = "each starts a process")]

use std::cell::Cell;
use std::ffi::OsStr;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Command, Stdio};

/// Set in the copy of this program that runs inside the namespace.
const INSIDE: &str = "RINGWRIGHT_NETNS";

/// Runs the test with this full name again in new network, mount and process namespaces. Returns
/// true inside that run.
pub fn inside(test: &str) -> bool {
    if std::env::var_os(INSIDE).is_some() {
        return true;
    }
    // The mount namespace makes /sys show the new network namespace; remaining processes end with
    // the test.
    let unshare = ["--net", "--mount", "--pid", "--fork", "--mount-proc", "--"];
    let mut again = Command::new("unshare");
    // The shell is the namespace's first process, and reaps orphans.
    again
        .args(unshare)
        .args(["sh", "-c", "\"$@\"; exit $?", "sh"]);
    run_again(again, test)
}

/// Runs a test as the last arguments of a command, and checks that it passes. Returns false.
fn run_again(mut again: Command, test: &str) -> bool {
    again.arg(std::env::current_exe().unwrap());
    again
        .args(["--exact", test, "--ignored", "--nocapture"])
        .env(INSIDE, "1");
    let output = again.stderr(Stdio::inherit()).output().unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    // A name that matches no test would pass.
    assert!(
        said.contains("test result: ok. 1 passed"),
        "{test} failed in its namespace:\n{said}"
    );
    false
}

/// A script that starts systemd as the first process of new namespaces. That systemd only knows the
/// units in its own `/run`, and can't change anything else on this machine.
const SYSTEMD: &str = r"
mount --bind -o ro /proc/sys /proc/sys
umount -R /sys/fs/cgroup
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -t tmpfs run /run
mkdir -p /run/systemd/system /run/dev
mount -t tmpfs dev /run/dev
cp -a /dev/null /dev/zero /dev/random /dev/urandom /run/dev
mount --move /run/dev /dev
mount -o remount,bind,ro /
cd /run/systemd/system
echo '[Unit]' >sysinit.target
printf '[Unit]\nWants=dbus.service' >basic.target
cp /lib/systemd/system/dbus.socket /lib/systemd/system/dbus.service .
echo $1
exec setpriv --bounding-set -sys_module,-sys_time,-sys_boot env -i container=test SYSTEMD_UNIT_PATH=/run/systemd/system \
  SYSTEMD_GENERATOR_PATH=/nonexistent /lib/systemd/systemd --unit basic.target --default-standard-output null >/dev/null 2>&1
";

/// Like [`inside`], with a real systemd as the first process. Units belong in
/// `/run/systemd/system`; all else is read-only.
pub fn under_systemd(test: &str) -> bool {
    if std::env::var_os(INSIDE).is_some() {
        return true;
    }
    // systemd takes over all control groups below its own, so it gets a new one.
    let script = r#"
        group=$(findmnt -n -o TARGET -t cgroup2 | head -n 1)$(sed -n 's/^0:://p' /proc/self/cgroup)/ringwright-$$
        mkdir "$group"
        sh -c 'echo $$ >"$0/cgroup.procs"; exec unshare --net --pid --uts --ipc --cgroup --mount-proc --kill-child sh -ec "$1" - $$' "$group" "$0" | {
            read -r parent
            enter="nsenter --all --target $(pgrep --parent "$parent")"
            $enter timeout 60 sh -c 'until busctl status org.freedesktop.systemd1; do sleep 0.05; done' >/dev/null 2>&1
            $enter "$@"
            kill -9 "$parent"
        }
        until grep -q 'populated 0' "$group/cgroup.events"; do :; done
        find "$group" -depth -type d -delete"#;
    let mut again = Command::new("sh");
    again.args(["-c", script, SYSTEMD]);
    run_again(again, test)
}

/// Runs `ip` with arguments separated by single spaces.
pub fn ip(arguments: &str) {
    let status = Command::new("ip").args(arguments.split(' ')).status();
    assert!(status.unwrap().success(), "ip {arguments}");
}

/// A switch that connects this host and others.
#[derive(Debug)]
pub struct Lan {
    /// The namespace that holds the bridge.
    switch: PeerHost,
    /// The number of ports so far.
    ports: Cell<u32>,
}

impl Lan {
    /// Creates a switch without any ports.
    pub fn new() -> Self {
        let switch = PeerHost::new();
        switch.ip("link add lan type bridge mcast_snooping 0");
        switch.ip("link set lan up");
        Self {
            switch,
            ports: Cell::new(0),
        }
    }

    /// Connects an interface of `host`, or of this host, with its address.
    pub fn plug(&self, host: Option<&PeerHost>, link: &str, address: &str) {
        let port = format!("port{}", self.ports.replace(self.ports.get() + 1));
        let there = |arguments: &str| match host {
            Some(host) => host.ip(arguments),
            None => ip(arguments),
        };
        let switch = self.switch.process.id();
        there(&format!(
            "link add {link} type veth peer name {port} netns {switch}"
        ));
        self.switch.ip(&format!("link set {port} master lan up"));
        there(&format!("address add {address} dev {link}"));
        there(&format!("link set {link} up"));
    }
}

/// Another host, in its own network namespace.
#[derive(Debug)]
pub struct PeerHost {
    /// An idle process that keeps the namespace alive.
    process: Child,
}

impl PeerHost {
    /// Creates a host with no interface but `lo`.
    pub fn new() -> Self {
        let mut there = Command::new("unshare");
        there.args(["--net", "--", "cat"]);
        there.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = there.spawn().unwrap();
        // The echo from cat shows that it runs in its namespace.
        process
            .stdin
            .as_mut()
            .unwrap()
            .write_all(b"there\n")
            .unwrap();
        let mut line = String::new();
        let mut output = BufReader::new(process.stdout.as_mut().unwrap());
        output.read_line(&mut line).unwrap();
        Self { process }
    }

    /// Creates a host at the other end of a cable, from `eth0` here to `eth0` there. Both
    /// interfaces are up, with 10.0.0.1/24 here and 10.0.0.2/24 there.
    pub fn beyond_eth0() -> Self {
        let host = Self::new();
        let pid = host.process.id();
        ip(&format!(
            "link add eth0 type veth peer name eth0 netns {pid}"
        ));
        ip("address add 10.0.0.1/24 broadcast + dev eth0");
        ip("link set eth0 up");
        host.ip("address add 10.0.0.2/24 dev eth0");
        host.ip("link set eth0 up");
        host
    }

    /// Returns the id of the process by which `ip` can name this host's namespace.
    pub fn id(&self) -> u32 {
        self.process.id()
    }

    /// Prepares a program to run on that host.
    pub fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let pid = self.process.id().to_string();
        let mut nsenter = Command::new("nsenter");
        nsenter.args(["--net", "--target", &pid, "--"]).arg(program);
        nsenter
    }

    /// Runs `ip` on that host.
    pub fn ip(&self, arguments: &str) {
        let status = self.command("ip").args(arguments.split(' ')).status();
        assert!(status.unwrap().success(), "there: ip {arguments}");
    }
}

impl Drop for PeerHost {
    fn drop(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
    }
}
