//! Tests floating addresses as seen by the kernel and the network, in temporary network namespaces.

use std::io::{BufRead, BufReader, ErrorKind};
use std::net::{IpAddr, UdpSocket};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use ringwright_node::unstable::manager::resource::{Lease, Renewal};
use ringwright_runtime::linux::address::{AddressError, AddressLease, AddressSpec, Expiry};
use ringwright_runtime::linux::{Privileges, follow};
use tokio::time::{Instant, interval};

use crate::support::{Lan, PeerHost, TIME_LIMIT, addresses, entry, inside, ip, until};

/// The tests' default lease: three or four seconds of lifetime plus the kernel's slack.
const LEASE: Duration = Duration::from_secs(5);
/// A lease that is only possible with an exact end.
const SHORT: Duration = Duration::from_millis(1500);

/// Set in the copy of this program that holds an address and renews it until it is stopped: the
/// address, and `exact` for an exact lease.
const HOLDER: &str = "RINGWRIGHT_HOLDER";

fn spec(address: &str) -> AddressSpec {
    let mut spec = AddressSpec::new(address.parse().unwrap());
    if spec.ip.is_ipv6() {
        (spec.link, spec.prefix_len) = (Some("eth0".into()), Some(64));
    }
    spec
}

fn lease(address: &str, lease: Option<Lease<Instant>>) -> AddressLease {
    AddressLease::new(spec(address), lease, Expiry::Seconds)
}

/// Returns true if this kernel ends leases exactly; prints the reason if not.
fn is_exact() -> bool {
    let (expiry, reason) = Expiry::probe();
    if let Some(reason) = reason {
        println!("skipped: nf_tables cannot be used: {reason}");
    }
    expiry == Expiry::Exact
}

#[expect(
    clippy::unnecessary_wraps,
    reason = "callers pass it on as an optional lease"
)]
fn later(by: Duration) -> Option<Lease<Instant>> {
    let since = Instant::now();
    Some(Lease {
        since,
        until: since + by,
        inherited: false,
    })
}

fn deadline() -> Instant {
    Instant::now() + TIME_LIMIT
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn addresses_are_added_by_route_and_released() {
    if !inside("leases::addresses_are_added_by_route_and_released") {
        return;
    }
    let _host = PeerHost::beyond_eth0();
    ip("link add eth1 type bridge");
    ip("link set eth1 up");
    ip("address add 10.1.0.1/16 dev eth1");
    let (one, other) = (lease("10.0.0.56", None), lease("10.1.2.56", later(LEASE)));
    one.acquire(deadline()).await.unwrap();
    other.acquire(deadline()).await.unwrap();
    let held = entry("eth0", "10.0.0.56").unwrap();
    assert_eq!(
        (&held["prefixlen"], &held["broadcast"]),
        (&24.into(), &"10.0.0.255".into())
    );
    assert_eq!(
        held["valid_life_time"],
        u32::MAX,
        "without a lease it stays"
    );
    let held = entry("eth1", "10.1.2.56").unwrap();
    assert_eq!(held["prefixlen"], 16);
    assert!(
        held["valid_life_time"].as_u64().unwrap() < LEASE.as_secs(),
        "{held}"
    );
    one.release().await.unwrap();
    other.release().await.unwrap();
    one.release().await.unwrap();
    assert_eq!(
        addresses("eth0")
            .iter()
            .filter(|a| a["family"] == "inet")
            .count(),
        1
    );
    assert_eq!(one.renew(deadline()).await, Renewal::Lost);
    assert!(entry("eth0", "10.0.0.56").is_none());
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn an_unrenewed_address_expires_for_good() {
    if !inside("leases::an_unrenewed_address_expires_for_good") {
        return;
    }
    let _host = PeerHost::beyond_eth0();
    for address in ["10.0.0.56", "fd00::56"] {
        let ip: IpAddr = address.parse().unwrap();
        let mut tables = follow().await.unwrap();
        let lease = lease(address, later(LEASE * 2));
        lease.acquire(deadline()).await.unwrap();
        until(&mut tables, ip, "eth0 has it").await;
        assert_eq!(lease.renew(Instant::now()).await, Renewal::TooLate);
        until(&mut tables, ip, "no interface has it").await;
        assert_eq!(lease.renew(deadline()).await, Renewal::Lost);
        assert!(
            entry("eth0", address).is_none(),
            "a late renewal doesn't add the address again"
        );
    }
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn renewals_keep_an_address() {
    if !inside("leases::renewals_keep_an_address") {
        return;
    }
    let _host = PeerHost::beyond_eth0();
    let lease = lease("10.0.0.56", later(LEASE));
    lease.acquire(deadline()).await.unwrap();
    let mut evidence = interval(Duration::from_millis(200));
    let end = Instant::now() + LEASE;
    while evidence.tick().await < end {
        let until = Instant::now() + LEASE;
        assert_eq!(lease.renew(until).await, Renewal::Renewed);
    }
    assert!(entry("eth0", "10.0.0.56").is_some());
    ip("address delete 10.0.0.56/24 dev eth0");
    assert_eq!(lease.renew(deadline()).await, Renewal::Renewed);
    assert!(entry("eth0", "10.0.0.56").is_some(), "it is put back");
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn expired_and_short_leases_are_refused() {
    if !inside("leases::expired_and_short_leases_are_refused") {
        return;
    }
    let _host = PeerHost::beyond_eth0();
    for time in [Duration::ZERO, Duration::from_millis(1999)] {
        let refused = lease("10.0.0.56", later(time)).acquire(deadline()).await;
        assert!(matches!(refused, Err(AddressError::TooLate)), "{refused:?}");
        assert!(entry("eth0", "10.0.0.56").is_none());
    }
}

/// A process that holds an address and renews it.
struct Holder {
    process: Child,
    stdout: BufReader<std::process::ChildStdout>,
}

impl Holder {
    fn start(what: &str) -> Self {
        Self::run(Command::new(std::env::current_exe().unwrap()), what)
    }

    fn run(mut holder: Command, what: &str) -> Self {
        holder
            .args(["--exact", "leases::the_holder", "--nocapture"])
            .env(HOLDER, what);
        let mut process = holder.stdout(Stdio::piped()).spawn().unwrap();
        let stdout = BufReader::new(process.stdout.take().unwrap());
        let mut holder = Self { process, stdout };
        holder.wait_for_line("held");
        holder
    }

    fn wait_for_line(&mut self, word: &str) {
        let mut line = String::new();
        while !line.trim_end().ends_with(word) {
            line.clear();
            assert!(
                self.stdout.read_line(&mut line).unwrap() > 0,
                "the holder ended"
            );
        }
    }

    fn signal(&self, signal: Signal) {
        let pid = Pid::from_raw(self.process.id().try_into().unwrap());
        kill(pid, signal).unwrap();
    }
}

/// Not a test itself: the program that the holder runs.
#[tokio::test]
async fn the_holder() {
    let Ok(what) = std::env::var(HOLDER) else {
        return;
    };
    let (address, length, expiry) = match what.strip_suffix(" exact") {
        Some(address) => (address, SHORT, Expiry::Exact),
        None => (what.as_str(), LEASE, Expiry::Seconds),
    };
    let lease = AddressLease::new(spec(address), later(length), expiry);
    let taken = async {
        lease.acquire(deadline()).await.unwrap();
        println!("held");
    };
    let kept = async {
        let mut evidence = interval(Duration::from_millis(100));
        while lease.renew(Instant::now() + length).await == Renewal::Renewed {
            evidence.tick().await;
        }
    };
    tokio::join!(taken, kept);
    println!("lost");
}

/// Sends a signal to the process that holds an address, and checks that the kernel removes the
/// address.
async fn the_address_goes_after(signal: Signal, what: &str) -> Holder {
    let address = "10.0.0.56".parse().unwrap();
    let mut tables = follow().await.unwrap();
    let holder = Holder::start(what);
    until(&mut tables, address, "eth0 has it").await;
    let held = entry("eth0", "10.0.0.56").unwrap();
    assert!(
        held["valid_life_time"].as_u64().unwrap() < LEASE.as_secs(),
        "{held}"
    );
    let last = Instant::now();
    holder.signal(signal);
    until(&mut tables, address, "no interface has it").await;
    println!("{signal}, {what}: gone after {:?}", last.elapsed());
    holder
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn a_stopped_process_loses_its_address_for_good() {
    if !inside("leases::a_stopped_process_loses_its_address_for_good") {
        return;
    }
    let _host = PeerHost::beyond_eth0();
    let exact = is_exact().then_some("10.0.0.56 exact");
    for what in ["10.0.0.56"].into_iter().chain(exact) {
        let mut holder = the_address_goes_after(Signal::SIGSTOP, what).await;
        holder.signal(Signal::SIGCONT);
        holder.wait_for_line("lost");
        assert!(entry("eth0", "10.0.0.56").is_none());
        assert!(holder.process.wait().unwrap().success());
    }
}

/// A late or misinformed kernel does no harm: both hosts have the address, but only one can use it.
#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn an_expired_address_is_silent() {
    if !inside("leases::an_expired_address_is_silent") || !is_exact() {
        return;
    }
    let host = PeerHost::beyond_eth0();
    ip("address add fd00::1/64 dev eth0 nodad");
    host.ip("address add fd00::2/64 dev eth0 nodad");
    for (address, length, other) in [("10.0.0.56", 24, "10.0.0.2"), ("fd00::56", 64, "fd00::2")] {
        let what = format!("{address} exact");
        let mut holder = Holder::start(&what);
        ip(&format!(
            "address change {address}/{length} dev eth0 valid_lft forever preferred_lft forever"
        ));
        holder.signal(Signal::SIGKILL);
        holder.process.wait().unwrap();
        ip(&format!(
            "address change {address}/{length} dev eth0 valid_lft forever preferred_lft forever"
        ));
        let socket = UdpSocket::bind((address, 0)).unwrap();
        let mut tries = interval(Duration::from_millis(10));
        let refused = loop {
            tries.tick().await;
            if let Err(error) = socket.send_to(b"?", (other, 9)) {
                break error;
            }
        };
        assert_eq!(refused.kind(), ErrorKind::PermissionDenied, "{refused}");
        // The next holder probes the network first, and gets no answer.
        let next = Holder::run(host.command(std::env::current_exe().unwrap()), &what);
        assert!(entry("eth0", address).is_some());
        next.signal(Signal::SIGKILL);
    }
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn an_exact_lease_survives_a_ruleset_flush() {
    if !inside("leases::an_exact_lease_survives_a_ruleset_flush") || !is_exact() {
        return;
    }
    let _host = PeerHost::beyond_eth0();
    let lease = AddressLease::new(spec("10.0.0.56"), later(TIME_LIMIT), Expiry::Exact);
    lease.acquire(deadline()).await.unwrap();
    let flushed = Command::new("nft").args(["flush", "ruleset"]).status();
    assert!(flushed.unwrap().success());
    assert_eq!(
        lease.renew(Instant::now() + TIME_LIMIT * 2).await,
        Renewal::Renewed
    );
    lease.release().await.unwrap();
    ip("address add 10.0.0.56/24 dev eth0");
    let socket = UdpSocket::bind(("10.0.0.56", 0)).unwrap();
    socket.send_to(b"?", ("10.0.0.2", 9)).unwrap();
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn the_address_of_a_killed_process_expires() {
    if !inside("leases::the_address_of_a_killed_process_expires") {
        return;
    }
    let _host = PeerHost::beyond_eth0();
    let exact = is_exact().then_some("10.0.0.56 exact");
    for what in ["10.0.0.56"].into_iter().chain(exact) {
        let mut holder = the_address_goes_after(Signal::SIGKILL, what).await;
        holder.process.wait().unwrap();
        let next = lease("10.0.0.56", None);
        next.acquire(deadline()).await.unwrap();
        next.release().await.unwrap();
    }
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn a_leftover_address_is_taken_over() {
    if !inside("leases::a_leftover_address_is_taken_over") {
        return;
    }
    let _host = PeerHost::beyond_eth0();
    let mut holder = Holder::start("10.0.0.56");
    holder.signal(Signal::SIGKILL);
    holder.process.wait().unwrap();
    let next = lease("10.0.0.56", None);
    next.acquire(deadline()).await.unwrap();
    let held = entry("eth0", "10.0.0.56").unwrap();
    assert_eq!(held["valid_life_time"], u32::MAX);
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn foreign_addresses_are_left_alone() {
    if !inside("leases::foreign_addresses_are_left_alone") {
        return;
    }
    let _host = PeerHost::beyond_eth0();
    ip("address add 10.0.0.56/24 dev eth0");
    let lease = lease("10.0.0.56", None);
    let refused = lease.acquire(deadline()).await.unwrap_err();
    let expected = "eth0 already has 10.0.0.56, which ringwright did not add";
    assert_eq!(refused.to_string(), expected);
    lease.release().await.unwrap();
    assert!(entry("eth0", "10.0.0.56").is_some());
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn secondary_addresses_survive_the_first() {
    if !inside("leases::secondary_addresses_survive_the_first") {
        return;
    }
    ip("link add eth0 type bridge");
    let mut spec = AddressSpec::new("10.0.0.56".parse().unwrap());
    (spec.link, spec.prefix_len) = (Some("eth0".into()), Some(24));
    let lease = AddressLease::new(spec, None, Expiry::Seconds);
    lease.acquire(deadline()).await.unwrap();
    ip("address add 10.0.0.1/24 dev eth0");
    assert_eq!(entry("eth0", "10.0.0.1").unwrap()["secondary"], true);
    lease.release().await.unwrap();
    assert!(entry("eth0", "10.0.0.56").is_none());
    assert!(entry("eth0", "10.0.0.1").is_some());
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn duplicate_addresses_are_refused() {
    if !inside("leases::duplicate_addresses_are_refused") {
        return;
    }
    let host = PeerHost::beyond_eth0();
    host.ip("link set eth0 address 02:00:00:00:00:02");
    host.ip("address add 10.0.0.56/24 dev eth0");
    host.ip("address add fd00::56/64 dev eth0 nodad");
    let refused = lease("10.0.0.56", later(LEASE)).acquire(deadline()).await;
    let expected = "10.0.0.56 is in use on eth0's network by 02:00:00:00:00:02";
    assert_eq!(refused.unwrap_err().to_string(), expected);
    ip("address add fd00::1/64 dev eth0");
    for until in [None, later(LEASE * 2)] {
        let refused = lease("fd00::56", until).acquire(deadline()).await;
        let expected = "fd00::56 is in use on eth0's network by 02:00:00:00:00:02";
        assert_eq!(refused.unwrap_err().to_string(), expected);
    }
    for ip in ["10.0.0.56", "fd00::56"] {
        assert!(entry("eth0", ip).is_none(), "{ip} isn't left behind");
    }
    host.ip("address flush dev eth0");
    lease("10.0.0.56", later(LEASE))
        .acquire(deadline())
        .await
        .unwrap();
}

/// Takes an address that another node held until just now: it is announced first, and probed for
/// afterwards.
async fn inherit(address: &str) -> Result<AddressLease, AddressError> {
    let lease = later(LEASE).map(|lease| Lease {
        inherited: true,
        ..lease
    });
    let lease = AddressLease::new(spec(address), lease, Expiry::Seconds);
    lease.acquire(deadline()).await.map(|()| lease)
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn a_second_interface_is_not_a_rival() {
    if !inside("leases::a_second_interface_is_not_a_rival") {
        return;
    }
    let lan = Lan::new();
    lan.plug(None, "eth0", "10.0.0.1/24");
    lan.plug(None, "eth1", "10.0.0.2/24");
    for ignore in ["0", "1"] {
        std::fs::write("/proc/sys/net/ipv4/conf/all/arp_ignore", ignore).unwrap();
        let lease = inherit("10.0.0.56").await.unwrap();
        lease.release().await.unwrap();
    }
    let other = PeerHost::new();
    lan.plug(Some(&other), "eth0", "10.0.0.56/24");
    let refused = inherit("10.0.0.56").await.unwrap_err().to_string();
    assert!(
        refused.starts_with("10.0.0.56 is in use on eth"),
        "{refused}"
    );
}

/// The kernel's own duplicate address detection takes one to two seconds.
#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn ipv6_addresses_fit_short_leases() {
    if !inside("leases::ipv6_addresses_fit_short_leases") || !is_exact() {
        return;
    }
    let _host = PeerHost::beyond_eth0();
    let lease = AddressLease::new(spec("fd00::56"), later(SHORT), Expiry::Exact);
    lease.acquire(deadline()).await.unwrap();
    let held = entry("eth0", "fd00::56").unwrap();
    assert_eq!(
        (held.get("tentative"), held.get("nodad")),
        (None, None),
        "{held}"
    );
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn the_hosts_own_address_stays_first() {
    if !inside("leases::the_hosts_own_address_stays_first") || !is_exact() {
        return;
    }
    let _host = PeerHost::beyond_eth0();
    let lease = AddressLease::new(spec("10.0.0.56"), later(TIME_LIMIT * 5), Expiry::Exact);
    lease.acquire(deadline()).await.unwrap();
    let shown = || {
        let all = addresses("eth0")
            .into_iter()
            .filter(|entry| entry["family"] == "inet");
        all.map(|entry| entry["local"].as_str().unwrap().to_owned())
            .collect::<Vec<_>>()
    };
    assert_eq!(shown(), ["10.0.0.1", "10.0.0.56"]);
    ip("address delete 10.0.0.1/24 dev eth0");
    assert_eq!(shown(), ["10.0.0.56"]);
    ip("address add 10.0.0.1/24 dev eth0");
    let mut looks = interval(Duration::from_millis(10));
    let end = deadline();
    while shown() != ["10.0.0.1", "10.0.0.56"] {
        assert!(looks.tick().await < end, "{:?}", shown());
    }
    assert_eq!(
        lease.renew(Instant::now() + TIME_LIMIT * 6).await,
        Renewal::Renewed
    );
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn missing_routes_and_interfaces_are_reported() {
    if !inside("leases::missing_routes_and_interfaces_are_reported") {
        return;
    }
    assert!(Privileges::probe().unwrap().suffice());
    let mut spec = AddressSpec::new("10.0.0.56".parse().unwrap());
    let nowhere = AddressLease::new(spec.clone(), None, Expiry::Seconds)
        .acquire(deadline())
        .await;
    let expected = "this host has no route to 10.0.0.56: set nic and cidr_netmask";
    assert_eq!(nowhere.unwrap_err().to_string(), expected);
    spec.link = Some("eth9".into());
    let missing = AddressLease::new(spec, None, Expiry::Seconds)
        .acquire(deadline())
        .await;
    assert_eq!(
        missing.unwrap_err().to_string(),
        "this host has no interface eth9"
    );
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn ipv6_duplicate_detection_needs_a_carrier() {
    if !inside("leases::ipv6_duplicate_detection_needs_a_carrier") {
        return;
    }
    let host = PeerHost::beyond_eth0();
    ip("address add fd00::1/64 dev eth0 nodad");
    host.ip("link set eth0 down");
    let soon = Instant::now() + Duration::from_millis(500);
    let unsure = lease("fd00::56", None).acquire(soon).await;
    let expected = "duplicate address detection for fd00::56 on eth0 timed out";
    assert_eq!(unsure.unwrap_err().to_string(), expected);
    assert!(entry("eth0", "fd00::56").is_none());
    let alone = lease("10.0.0.56", None);
    alone.acquire(deadline()).await.unwrap();
    std::fs::write("/proc/sys/net/ipv6/conf/eth0/disable_ipv6", "1").unwrap();
    let mut spec = AddressSpec::new("fd00::56".parse().unwrap());
    (spec.link, spec.prefix_len) = (Some("eth0".into()), Some(64));
    let off = AddressLease::new(spec, None, Expiry::Seconds)
        .acquire(deadline())
        .await;
    let off = off.unwrap_err().to_string();
    assert!(off.starts_with("the kernel refused: "), "{off}");
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn missing_capabilities_are_reported() {
    const WITHOUT: &str = "RINGWRIGHT_WITHOUT";
    if !inside("leases::missing_capabilities_are_reported") {
        return;
    }
    if std::env::var_os(WITHOUT).is_none() {
        let _host = PeerHost::beyond_eth0();
        for without in ["net_admin", "net_raw"] {
            let mut again = Command::new("setpriv");
            again.arg(format!("--bounding-set=-{without}"));
            again.arg(std::env::current_exe().unwrap());
            again.args([
                "--exact",
                "leases::missing_capabilities_are_reported",
                "--ignored",
                "--nocapture",
            ]);
            assert!(again.env(WITHOUT, without).status().unwrap().success());
        }
        return;
    }
    let without = std::env::var(WITHOUT).unwrap().to_uppercase();
    let said = Privileges::probe().unwrap().to_string();
    assert!(said.ends_with(&format!("lacks CAP_{without}")), "{said}");
    let refused = lease("10.0.0.56", None).acquire(deadline()).await;
    let refused = refused.unwrap_err().to_string();
    assert_eq!(refused, format!("this process lacks CAP_{without}"));
    assert!(entry("eth0", "10.0.0.56").is_none());
}
