//! Executors under adverse conditions: a process that announces an address it has lost, a node's
//! own address, a process without free file descriptors.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::os::fd::AsRawFd;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nix::ifaddrs::getifaddrs;
use nix::sys::socket::bind;
use ringwright_daemon::linux::agent::Paths;
use ringwright_daemon::linux::{Addresses, LinuxExecutor};
use ringwright_node::unstable::manager::RevocationNonce;
use ringwright_node::unstable::manager::resource::{Execution, ExitCode, Lease, Operation};
use ringwright_runtime::Executor;
use ringwright_runtime::linux::address::Expiry;
use ringwright_totem::NodeId;
use socket2::{Domain, Socket, Type};
use tokio::time::{Instant, interval, timeout};

use crate::support::{PeerHost, TIME_LIMIT, action, entry, inside, ip};

/// Set in the copy of this program that runs on the other host.
const ANNOUNCER: &str = "RINGWRIGHT_ANNOUNCER";

const NONCE: RevocationNonce = RevocationNonce {
    secret: [3, 4],
    serial: 1,
};

async fn member() -> LinuxExecutor {
    let hosts = [(1, [10, 0, 0, 1]), (2, [10, 0, 0, 2]), (3, [10, 0, 0, 3])];
    let hosts: BTreeMap<_, _> = hosts.map(|(id, ip)| (NodeId(id), ip.into())).into();
    let addresses = Addresses::BuiltIn(Expiry::Exact);
    let executor = LinuxExecutor::new(Paths::default(), addresses).with_hosts(hosts);
    executor.set_revocation_nonce(Some(NONCE)).await;
    executor
}

fn is_exact() -> bool {
    let (expiry, reason) = Expiry::probe();
    if let Some(reason) = reason {
        println!("skipped: nf_tables cannot be used: {reason}");
    }
    expiry == Expiry::Exact
}

fn lease(length: Duration) -> Lease<Instant> {
    let since = Instant::now();
    Lease {
        since,
        until: since + length,
        inherited: false,
    }
}

/// Not a test itself: announces 10.0.0.56 without having it, until it is killed.
#[tokio::test]
async fn announcer_process() {
    if std::env::var_os(ANNOUNCER).is_none() {
        return;
    }
    let _member = member().await;
    let socket = Socket::new(Domain::PACKET, Type::RAW, None).unwrap();
    let links = getifaddrs()
        .unwrap()
        .filter(|entry| entry.interface_name == "eth0");
    let link = links.filter_map(|entry| entry.address?.as_link_addr().copied());
    let link = link.last().unwrap();
    bind(socket.as_raw_fd(), &link).unwrap();
    let (mac, ip) = (link.addr().unwrap(), [10, 0, 0, 56]);
    let head = [8, 6, 0, 1, 8, 0, 6, 4, 0, 1];
    let frame = [&[0xff; 6][..], &mac, &head, &mac, &ip, &[0; 6], &ip].concat();
    println!("ready");
    let mut again = interval(Duration::from_millis(5));
    loop {
        socket.send(&frame).unwrap();
        again.tick().await;
    }
}

fn announcer(host: &PeerHost) -> Child {
    let mut command = host.command(std::env::current_exe().unwrap());
    command
        .args(["--exact", "executor::announcer_process", "--nocapture"])
        .env(ANNOUNCER, "1");
    let mut process = command.stdout(Stdio::piped()).spawn().unwrap();
    let lines = BufReader::new(process.stdout.as_mut().unwrap()).lines();
    assert!(
        lines
            .map(Result::unwrap)
            .any(|line| line.ends_with("ready"))
    );
    process
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn revoked_hosts_are_not_rivals() {
    if !inside("executor::revoked_hosts_are_not_rivals") || !is_exact() {
        return;
    }
    let host = PeerHost::beyond_eth0();
    let mut announcer = announcer(&host);
    let executor = member().await;
    let start = action("ocf:heartbeat:IPaddr2", Operation::Start, "ip=10.0.0.56");
    let start = async || {
        executor
            .execute(&start, Some(lease(Duration::from_mins(1))))
            .await
    };
    let refused = start().await;
    assert!(
        refused
            .reason
            .starts_with("10.0.0.56 is in use on eth0's network by "),
        "{refused}"
    );
    assert!(executor.revoke(NodeId(2), NONCE).await);
    assert_eq!(start().await.to_string(), "ok");
    announcer.kill().unwrap();
    announcer.wait().unwrap();
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn node_addresses_cannot_float() {
    if !inside("executor::node_addresses_cannot_float") || !is_exact() {
        return;
    }
    let _host = PeerHost::beyond_eth0();
    let executor = member().await;
    // Node 3 is off, so no host answers for its address.
    let start = action("ocf:heartbeat:IPaddr2", Operation::Start, "ip=10.0.0.3");
    let refused = executor.execute(&start, None).await;
    assert_eq!(
        refused.to_string(),
        "not configured: the address is node 3's own"
    );
    assert!(entry("eth0", "10.0.0.3").is_none());
}

/// Neither host can tell which one owns the address, so both keep it.
#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn duplicates_of_held_addresses_are_reported() {
    if !inside("executor::duplicates_of_held_addresses_are_reported") {
        return;
    }
    let host = PeerHost::beyond_eth0();
    ip("address add fd00::1/64 dev eth0 nodad");
    host.ip("address add fd00::2/64 dev eth0 nodad");
    host.ip("link set eth0 address 02:00:00:00:00:02");
    let executor = member().await;
    for (held, prefix) in [("10.0.0.56", 24), ("fd00::56", 64)] {
        let [start, monitor] = [Operation::Start, Operation::Monitor]
            .map(|operation| action("ocf:heartbeat:IPaddr2", operation, &format!("ip={held}")));
        assert_eq!(executor.execute(&start, None).await.to_string(), "ok");
        assert_eq!(executor.execute(&monitor, None).await.to_string(), "ok");
        host.ip(&format!("address add {held}/{prefix} dev eth0 nodad"));
        let told = format!("ok: {held} is in use on eth0's network by 02:00:00:00:00:02");
        // A monitor asks once. A busy kernel may not answer for a new IPv6 address yet: it joins
        // the address's multicast group from a work queue, after `ip` has returned.
        let limit = Instant::now() + TIME_LIMIT;
        let mut outcome = "ok".to_owned();
        while outcome == "ok" && Instant::now() < limit {
            outcome = executor.execute(&monitor, None).await.to_string();
        }
        assert_eq!(outcome, told);
        assert!(entry("eth0", held).is_some());
    }
}

/// A failed stop would cause fencing, or keep the address from all nodes.
#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn a_stuck_address_stops_with_its_lease() {
    if !inside("executor::a_stuck_address_stops_with_its_lease") || !is_exact() {
        return;
    }
    // No other process can change a table that has an owner.
    let own = "delete table inet ringwright; add table inet ringwright { flags owner; }";
    let script = format!("(echo '{own}'; echo list tables; read end) | nft --interactive");
    let lease = stop_during(&script, "table inet ringwright", Duration::from_secs(3)).await;
    assert!(Instant::now() >= lease.until);
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn an_address_stops_without_new_file_descriptors() {
    if !inside("executor::an_address_stops_without_new_file_descriptors") || !is_exact() {
        return;
    }
    let limits =
        "prlimit --pid $0 --nofile=3:; echo low; read end; prlimit --pid $0 --nofile=1024:";
    stop_during(limits, "low", Duration::from_mins(5)).await;
}

/// Starts an address on a lease, and stops it once a shell script has printed the line `ready`. The
/// script gets this process's id as `$0`, and its input ends after the stop.
async fn stop_during(script: &str, ready: &str, length: Duration) -> Lease<Instant> {
    let _host = PeerHost::beyond_eth0();
    let executor = member().await;
    let [start, stop] = [Operation::Start, Operation::Stop]
        .map(|operation| action("ocf:heartbeat:IPaddr2", operation, "ip=10.0.0.56"));
    let lease = lease(length);
    let started = executor.execute(&start, Some(lease)).await;
    assert_eq!(started.code, ExitCode::Ok, "{started}");
    let mut shell = Command::new("sh");
    shell.args(["-c", script, &std::process::id().to_string()]);
    let mut shell = shell
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(shell.stdout.as_mut().unwrap()).lines();
    assert!(lines.any(|line| line.unwrap().trim() == ready));
    assert_eq!(executor.execute(&stop, None).await.to_string(), "ok");
    drop(shell.stdin.take());
    shell.wait().unwrap();
    assert_eq!(entry("eth0", "10.0.0.56"), None);
    lease
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn a_monitor_after_the_end_of_the_lease_is_no_failure() {
    if !inside("executor::a_monitor_after_the_end_of_the_lease_is_no_failure") || !is_exact() {
        return;
    }
    let _host = PeerHost::beyond_eth0();
    let (executor, mut tables) = (
        member().await,
        ringwright_runtime::linux::follow().await.unwrap(),
    );
    let [start, mut monitor] = [Operation::Start, Operation::Monitor]
        .map(|it| action("ocf:heartbeat:IPaddr2", it, "ip=10.0.0.56 probe_count=0"));
    let started = executor
        .execute(&start, Some(lease(Duration::from_secs(3))))
        .await;
    assert_eq!(started.to_string(), "ok");
    let removed = tables.wait_for(|_| entry("eth0", "10.0.0.56").is_none());
    timeout(TIME_LIMIT, removed).await.unwrap().unwrap();
    monitor.interval = Duration::ZERO;
    assert_eq!(
        executor.execute(&monitor, None).await.code,
        ExitCode::NotRunning
    );
    monitor.interval = Duration::from_secs(5);
    assert_eq!(
        executor.execute(&monitor, None).await.execution,
        Execution::Cancelled
    );
}
