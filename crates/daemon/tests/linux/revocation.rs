//! Tests the revocation of other hosts' floating addresses, in temporary network namespaces.

use std::io::{BufRead, BufReader};
use std::net::UdpSocket;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use ringwright_daemon::linux::agent::Paths;
use ringwright_daemon::linux::{Addresses, LinuxExecutor};
use ringwright_node::unstable::manager::RevocationNonce;
use ringwright_node::unstable::manager::resource::{Lease, Renewal};
use ringwright_runtime::Executor;
use ringwright_runtime::linux::address::{AddressError, AddressLease, AddressSpec, Expiry};
use ringwright_totem::NodeId;
use tokio::time::{Instant, timeout};

use crate::support::{Lan, PeerHost, TIME_LIMIT, entry, inside};

/// Set in the copies of this program that run on other hosts: the address that they take.
const NEXT_HOLDER: &str = "RINGWRIGHT_NEXT_HOLDER";
/// Set in the copy of this program that replays a recorded revocation: the serial number of the
/// nonce that it has recorded.
const REPLAYER: &str = "RINGWRIGHT_REPLAYER";
const BYSTANDER: &str = "RINGWRIGHT_BYSTANDER";

/// Longer than the test takes, so that no lease expires on its own.
const LEASE: Duration = Duration::from_mins(5);

/// Returns a revocation nonce of the process on a host.
const fn nonce(host: u64, serial: u64) -> RevocationNonce {
    let secret = [0x1122_3344_5566_7788, host];
    RevocationNonce { secret, serial }
}

fn lease(address: &str, since: Instant) -> AddressLease {
    let lease = Lease {
        since,
        until: Instant::now() + LEASE,
        inherited: false,
    };
    let spec = AddressSpec::new(address.parse().unwrap());
    AddressLease::new(spec, Some(lease), Expiry::Exact)
}

fn deadline() -> Instant {
    Instant::now() + TIME_LIMIT
}

/// Creates the executor of a member of a three-node cluster.
async fn member(nonce: RevocationNonce) -> LinuxExecutor {
    let hosts = (1..4).map(|id| (NodeId(id), [10, 0, 0, u8::try_from(id).unwrap()].into()));
    let addresses = Addresses::BuiltIn(Expiry::Exact);
    let executor = LinuxExecutor::new(Paths::default(), addresses).with_hosts(hosts.collect());
    executor.set_revocation_nonce(Some(nonce)).await;
    executor
}

/// Returns true if this host can send from the address.
fn can_send(address: &str) -> bool {
    let socket = UdpSocket::bind((address, 0)).unwrap();
    socket.send_to(b"?", ("10.0.0.2", 9)).is_ok()
}

fn is_exact() -> bool {
    let (expiry, reason) = Expiry::probe();
    if let Some(reason) = reason {
        println!("skipped: nf_tables cannot be used: {reason}");
    }
    expiry == Expiry::Exact
}

fn again(host: &PeerHost, test: &str, variable: &str, address: &str) -> Command {
    let mut command = host.command(std::env::current_exe().unwrap());
    command.args(["--exact", &format!("revocation::{test}"), "--nocapture"]);
    command.env(variable, address);
    command
}

/// Not a test itself: the next holder.
#[tokio::test]
async fn the_next_holder() {
    let Ok(address) = std::env::var(NEXT_HOLDER) else {
        return;
    };
    let executor = member(nonce(2, 1)).await;
    assert!(executor.revoke(NodeId(1), nonce(1, 1)).await);
    assert!(
        !executor.revoke(NodeId(9), nonce(9, 1)).await,
        "node 9 has no known address"
    );
    // It probes for other owners first, and finds none.
    let lease = lease(&address, Instant::now());
    lease.acquire(deadline()).await.unwrap();
}

/// Not a test itself: another holder, controlled by lines on its standard input.
#[tokio::test]
async fn bystander_process() {
    let Ok(address) = std::env::var(BYSTANDER) else {
        return;
    };
    member(nonce(3, 1)).await;
    let held = lease(&address, Instant::now());
    held.acquire(deadline()).await.unwrap();
    println!("held");
    std::io::stdin().read_line(&mut String::new()).unwrap();
    assert_eq!(held.renew(deadline() + LEASE).await, Renewal::Renewed);
    assert!(can_send(&address));
}

/// Starts a holder on another host, and waits until it holds the address.
fn bystander(host: &PeerHost, address: &str) -> Child {
    let mut command = again(host, "bystander_process", BYSTANDER, address);
    let mut process = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let lines = BufReader::new(process.stdout.as_mut().unwrap()).lines();
    assert!(lines.map(Result::unwrap).any(|line| line.ends_with("held")));
    process
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn revocation_silences_older_leases_only() {
    if !inside("revocation::revocation_silences_older_leases_only") || !is_exact() {
        return;
    }
    let host = PeerHost::beyond_eth0();
    let _member = member(nonce(1, 1)).await;
    let later = || Instant::now() + LEASE * 2;
    let before = Instant::now();
    let (held, other) = (lease("10.0.0.56", before), lease("10.0.0.57", before));
    held.acquire(deadline()).await.unwrap();
    other.acquire(deadline()).await.unwrap();
    assert!(can_send("10.0.0.56"));

    assert!(
        again(&host, "the_next_holder", NEXT_HOLDER, "10.0.0.56")
            .status()
            .unwrap()
            .success()
    );
    assert!(
        entry("eth0", "10.0.0.56").is_some(),
        "the address is present, but silent"
    );
    assert!(!can_send("10.0.0.56") && !can_send("10.0.0.57"));

    assert_eq!(held.renew(later()).await, Renewal::Revoked);
    assert!(entry("eth0", "10.0.0.56").is_none());
    let late = lease("10.0.0.58", before).acquire(deadline()).await;
    assert!(matches!(late, Err(AddressError::TooLate)), "{late:?}");

    let renewed = lease("10.0.0.58", Instant::now());
    renewed.acquire(deadline()).await.unwrap();
    assert!(can_send("10.0.0.58"));
    assert!(
        !can_send("10.0.0.57"),
        "addresses with older leases stay silent"
    );
    assert_eq!(other.renew(later()).await, Renewal::Revoked);
    let late = lease("10.0.0.59", before).acquire(deadline()).await;
    assert!(matches!(late, Err(AddressError::TooLate)), "{late:?}");
}

/// Not a test itself: replays the revocation requests for node 1's nonce to nodes 1 and 3, which
/// answer them without a proof.
#[tokio::test]
async fn replayer_process() {
    let Ok(serial) = std::env::var(REPLAYER) else {
        return;
    };
    let executor = member(nonce(2, 1)).await;
    let recorded = nonce(1, serial.parse().unwrap());
    let repeat = |node| {
        timeout(
            Duration::from_millis(100),
            executor.revoke(NodeId(node), recorded),
        )
    };
    let (one, three) = tokio::join!(repeat(1), repeat(3));
    assert!(one.is_err() && three.is_err(), "{one:?} {three:?}");
}

fn nft(arguments: &str) -> Vec<u8> {
    let output = Command::new("nft").args(arguments.split(' ')).output();
    let output = output.unwrap();
    assert!(output.status.success(), "nft {arguments}: {output:?}");
    output.stdout
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn a_revocation_nonce_works_once_and_at_one_host() {
    if !inside("revocation::a_revocation_nonce_works_once_and_at_one_host") || !is_exact() {
        return;
    }
    let lan = Lan::new();
    let (two, three) = (PeerHost::new(), PeerHost::new());
    lan.plug(None, "eth0", "10.0.0.1/24");
    lan.plug(Some(&two), "eth0", "10.0.0.2/24");
    lan.plug(Some(&three), "eth0", "10.0.0.3/24");
    let mut bystander = bystander(&three, "10.0.0.57");
    let run = |test, variable, value| {
        let status = again(&two, test, variable, value).status();
        assert!(status.unwrap().success(), "{test} {value}");
    };
    let repeat = |serial| {
        run("replayer_process", REPLAYER, serial);
        assert!(can_send("10.0.0.58"), "nonce {serial}");
    };
    let executor = member(nonce(1, 1)).await;
    let held = lease("10.0.0.56", Instant::now());
    held.acquire(deadline()).await.unwrap();
    let saved = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&saved, nft("list ruleset")).unwrap();
    let load = format!("-f {}", saved.path().display());

    run("the_next_holder", NEXT_HOLDER, "10.0.0.56");
    nft(&load);
    assert!(!can_send("10.0.0.56"), "a listing undoes no revocation");
    assert_eq!(held.renew(deadline() + LEASE).await, Renewal::Revoked);
    let held = lease("10.0.0.58", Instant::now());
    held.acquire(deadline()).await.unwrap();
    repeat("1");

    // None of these nonces revokes anything: one that was replaced, one of a process before a
    // restart, and one from a saved firewall.
    executor.set_revocation_nonce(Some(nonce(1, 2))).await;
    executor.set_revocation_nonce(Some(nonce(1, 3))).await;
    repeat("2");
    member(nonce(4, 3)).await;
    repeat("3");
    nft("flush ruleset");
    nft(&load);
    repeat("1");
    assert_eq!(held.renew(deadline() + LEASE).await, Renewal::Renewed);
    drop(bystander.stdin.take());
    assert!(bystander.wait().unwrap().success());
}
