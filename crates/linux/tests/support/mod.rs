//! Network namespaces for tests. They need root, `unshare` and `ip`, so these tests are ignored unless requested, as `.ci/run`
//! does.
#![allow(dead_code, reason = "each test program uses only some of it")]

use std::cell::Cell;
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::io::{BufRead, BufReader, Write};
use std::net::IpAddr;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use ringwright_linux::Interfaces;
use ringwright_node::resource::{Action, AttemptId, Operation};
use tokio::sync::watch::Receiver;
use tokio::time::timeout;

/// Time limit of a test; only reached if something is broken.
pub(crate) const TIME_LIMIT: Duration = Duration::from_mins(1);

/// Set in the copy of this program that runs inside the namespace.
const INSIDE: &str = "RINGWRIGHT_NETNS";

/// Runs one of this file's tests again in new network, mount and process namespaces. Returns true inside that run.
pub(crate) fn inside(test: &str) -> bool {
    if std::env::var_os(INSIDE).is_some() {
        return true;
    }
    // The mount namespace makes /sys show the new network namespace; remaining processes end with the test.
    let unshare = ["--net", "--mount", "--pid", "--fork", "--mount-proc", "--"];
    let mut again = Command::new("unshare");
    // The shell is the namespace's first process, and reaps orphans.
    again
        .args(unshare)
        .args(["sh", "-c", "\"$@\"; exit $?", "sh"]);
    again.arg(std::env::current_exe().unwrap());
    again
        .args(["--exact", test, "--ignored", "--nocapture"])
        .env(INSIDE, "1");
    let status = again.status().unwrap();
    assert!(status.success(), "{test} failed in its namespace");
    false
}

/// Runs `ip` with arguments separated by single spaces.
pub(crate) fn ip(arguments: &str) {
    let status = Command::new("ip").args(arguments.split(' ')).status();
    assert!(status.unwrap().success(), "ip {arguments}");
}

/// Returns the addresses of an interface as printed by `ip -j`.
pub(crate) fn addresses(link: &str) -> Vec<serde_json::Value> {
    let output = Command::new("ip")
        .args(["-j", "address", "show", "dev", link])
        .output();
    let links: serde_json::Value = serde_json::from_slice(&output.unwrap().stdout).unwrap();
    let entries = links[0]["addr_info"]
        .as_array()
        .cloned()
        .unwrap_or_default();
    // Older versions print empty objects for filtered entries.
    entries
        .into_iter()
        .filter(|entry| entry.get("local").is_some())
        .collect()
}

/// Returns the entry of one address.
pub(crate) fn entry(link: &str, ip: &str) -> Option<serde_json::Value> {
    addresses(link)
        .into_iter()
        .find(|entry| entry["local"] == ip)
}

/// Waits until the address has this state.
pub(crate) async fn until(tables: &mut Receiver<Interfaces>, address: IpAddr, state: &str) {
    let wait = tables.wait_for(|table| table.state(address).to_string() == state);
    let Ok(told) = timeout(TIME_LIMIT, wait).await else {
        panic!("the address never became: {state}");
    };
    told.unwrap();
}

/// A switch that connects this host and others.
pub(crate) struct Lan {
    switch: Host,
    ports: Cell<u32>,
}

impl Lan {
    pub(crate) fn new() -> Self {
        let switch = Host::new();
        switch.ip("link add lan type bridge mcast_snooping 0");
        switch.ip("link set lan up");
        Self {
            switch,
            ports: Cell::new(0),
        }
    }

    /// Connects an interface of `host`, or of this host, with its address.
    pub(crate) fn plug(&self, host: Option<&Host>, link: &str, address: &str) {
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
pub(crate) struct Host {
    process: Child,
}

impl Host {
    /// Creates a host with no interface but `lo`.
    pub(crate) fn new() -> Self {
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

    /// Creates a host at the other end of a cable, from `eth0` here to `eth0` there. Both interfaces are up, with 10.0.0.1/24
    /// here and 10.0.0.2/24 there.
    pub(crate) fn beyond_eth0() -> Self {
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

    /// The process by which `ip` knows that host's namespace.
    pub(crate) fn id(&self) -> u32 {
        self.process.id()
    }

    /// Prepares a program to run on that host.
    pub(crate) fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let pid = self.process.id().to_string();
        let mut nsenter = Command::new("nsenter");
        nsenter.args(["--net", "--target", &pid, "--"]).arg(program);
        nsenter
    }

    /// Runs `ip` on that host.
    pub(crate) fn ip(&self, arguments: &str) {
        let status = self.command("ip").args(arguments.split(' ')).status();
        assert!(status.unwrap().success(), "there: ip {arguments}");
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
    }
}

/// Builds an action of an agent that isn't a clone, with parameters from a text like `name=value name=value`.
pub(crate) fn action(agent: &str, operation: Operation, parameters: &str) -> Action {
    let pairs = parameters.split_whitespace().map(|pair| {
        let (name, value) = pair.split_once('=').unwrap();
        (name.to_owned(), value.to_owned())
    });
    Action {
        attempt: AttemptId(1),
        resource: "R".into(),
        agent: agent.parse().unwrap(),
        operation,
        interval: Duration::ZERO,
        timeout: TIME_LIMIT,
        parameters: pairs.collect(),
        meta: BTreeMap::new(),
        lease: None,
    }
}

/// Returns true if `docs/RESOURCES.md` contains these lines verbatim.
pub(crate) fn documented(lines: &str) -> bool {
    let document = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/RESOURCES.md");
    std::fs::read_to_string(document).unwrap().contains(lines)
}
