//! Tests firewalls that were saved with `nft` while addresses were held, in temporary network
//! namespaces.

use std::io::Write;
use std::net::UdpSocket;
use std::process::{Command, Stdio};
use std::time::Duration;

use ringwright_daemon::linux::agent::Paths;
use ringwright_daemon::linux::{Addresses, LinuxExecutor};
use ringwright_node::unstable::manager::RevocationNonce;
use ringwright_node::unstable::manager::resource::{Lease, Renewal};
use ringwright_runtime::Executor;
use ringwright_runtime::linux::address::{AddressLease, AddressSpec, Expiry};
use tokio::time::Instant;

use crate::support::{PeerHost, TIME_LIMIT, inside, ip};

const FLOATING: [(&str, &str); 2] = [("10.0.0.56", "10.0.0.2"), ("fd00::56", "fd00::2")];
const LEASE: Duration = Duration::from_mins(5);

/// Runs `nft` with this input, and returns its output.
fn nft(arguments: &str, input: &str) -> String {
    let mut nft = Command::new("nft");
    nft.args(arguments.split(' '));
    let mut nft = nft
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut stdin = nft.stdin.take().unwrap();
    stdin.write_all(input.as_bytes()).unwrap();
    drop(stdin);
    let output = nft.wait_with_output().unwrap();
    assert!(output.status.success(), "nft {arguments}\n{input}");
    String::from_utf8(output.stdout).unwrap()
}

fn can_send() -> [bool; 2] {
    FLOATING.map(|(from, to)| {
        let socket = UdpSocket::bind((from, 0)).unwrap();
        socket.send_to(b"?", (to, 9)).is_ok()
    })
}

/// Acquires both addresses, with a revocation nonce set. Returns `None` if the test can't run here.
async fn holder() -> Option<(PeerHost, Vec<AddressLease>)> {
    if Expiry::probe().0 != Expiry::Exact || Command::new("nft").arg("-v").output().is_err() {
        println!("skipped: nf_tables cannot be used, or nft is not installed");
        return None;
    }
    let host = PeerHost::beyond_eth0();
    ip("address add fd00::1/64 dev eth0 nodad");
    let executor = LinuxExecutor::new(Paths::default(), Addresses::BuiltIn(Expiry::Exact));
    let (secret, serial) = ([3, 4], 1);
    executor
        .set_revocation_nonce(Some(RevocationNonce { secret, serial }))
        .await;
    let mut held = Vec::new();
    for (address, _) in FLOATING {
        let since = Instant::now();
        let lease = Lease {
            since,
            until: since + LEASE,
            inherited: true,
        };
        let mut spec = AddressSpec::new(address.parse().unwrap());
        spec.probes.interval = Duration::from_millis(1);
        let lease = AddressLease::new(spec, Some(lease), Expiry::Exact);
        lease.acquire(since + TIME_LIMIT).await.unwrap();
        held.push(lease);
    }
    Some((host, held))
}

/// Loads each kind of listing, over the present tables and in their place, and calls `check` each
/// time.
async fn load_all(saved: &[String; 2], check: impl AsyncFn(&str)) {
    let [text, json] = saved;
    // The holder may rebuild its tables at any time, so flushing and loading are one transaction.
    // nft 1.0.6 can't load JSON over any set to which rules add elements.
    let flushed_json = json.replacen('[', r#"[{"flush": {"ruleset": null}}, "#, 1);
    for (how, load, listing) in [
        ("text", "-f -", text),
        ("JSON after a flush", "-j -f -", &flushed_json),
        (
            "text after a flush",
            "-f -",
            &format!("flush ruleset\n{text}"),
        ),
    ] {
        nft(load, listing);
        check(how).await;
    }
}

fn save() -> [String; 2] {
    [nft("list ruleset", ""), nft("-j list ruleset", "")]
}

/// Saves the firewall in its worst state: the leases of both addresses have expired, and have also
/// been revoked.
fn save_silence() -> [String; 2] {
    let silence = "flush set inet ringwright leased; flush set inet ringwright leased6; flush set arp ringwright leased
        add element inet ringwright revoked { 0 timeout 1d }; add element arp ringwright revoked { 0 timeout 1d }";
    nft("-f -", silence);
    assert_eq!(can_send(), [false; 2]);
    save()
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn a_restored_firewall_silences_nobody() {
    if !inside("firewall::a_restored_firewall_silences_nobody") {
        return;
    }
    let Some((_host, held)) = holder().await else {
        return;
    };
    let (healthy, silent) = (save(), save_silence());
    // Loading the saved copy makes the holder rebuild its tables, without the entries that the test
    // has forged.
    nft("-f -", &healthy[0]);
    for saved in [&healthy, &silent] {
        load_all(saved, async |how| {
            assert_eq!(can_send(), [true; 2], "{how}");
            for lease in &held {
                let renewal = lease.renew(Instant::now() + LEASE).await;
                assert_eq!(renewal, Renewal::Renewed, "{how}");
            }
            assert_eq!(can_send(), [true; 2], "{how}");
        })
        .await;
    }
    // The rules are in force again, and a copy doesn't touch addresses that another program adds
    // later.
    save_silence();
    for lease in &held {
        lease.release().await.unwrap();
    }
    ip("address add 10.0.0.56/24 dev eth0");
    ip("address add fd00::56/64 dev eth0 nodad");
    load_all(&silent, async |how| {
        assert_eq!(can_send(), [true; 2], "{how}");
    })
    .await;
    // As after a boot without the daemon.
    load_all(&save(), async |how| {
        assert_eq!(can_send(), [true; 2], "{how}");
    })
    .await;
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn a_new_process_removes_expired_addresses_and_leaves_those_without_a_lease() {
    if !inside("firewall::a_new_process_removes_expired_addresses_and_leaves_those_without_a_lease")
    {
        return;
    }
    let Some((_host, held)) = holder().await else {
        return;
    };
    let [saved, _] = save();
    held[0].release().await.unwrap();
    let unleased = AddressLease::new(held[0].spec().clone(), None, Expiry::Exact);
    unleased.acquire(Instant::now() + TIME_LIMIT).await.unwrap();
    // The copy lists the first address as leased. An address with a lifetime and without an entry
    // stands for an earlier process's.
    let since = Instant::now();
    let lease = Lease {
        since,
        until: since + LEASE,
        inherited: true,
    };
    let left = AddressLease::new(
        AddressSpec::new("10.0.0.57".parse().unwrap()),
        Some(lease),
        Expiry::Seconds,
    );
    left.acquire(since + TIME_LIMIT).await.unwrap();
    nft("-f -", &format!("flush ruleset\n{saved}"));
    assert_eq!(Expiry::probe().0, Expiry::Exact);
    assert_eq!(can_send(), [true; 2]);
    assert_eq!(crate::support::entry("eth0", "10.0.0.57"), None);
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn a_lease_can_be_shortened() {
    if !inside("firewall::a_lease_can_be_shortened") {
        return;
    }
    let Some((_host, held)) = holder().await else {
        return;
    };
    let short = Duration::from_secs(30);
    let seconds = AddressLease::new(
        AddressSpec::new("10.0.0.57".parse().unwrap()),
        Some(Lease {
            since: Instant::now(),
            until: Instant::now() + LEASE,
            inherited: false,
        }),
        Expiry::Seconds,
    );
    seconds.acquire(Instant::now() + TIME_LIMIT).await.unwrap();
    for lease in held.iter().chain([&seconds]) {
        assert_eq!(lease.renew(Instant::now() + short).await, Renewal::Renewed);
        let entry = crate::support::entry("eth0", &lease.spec().ip.to_string()).unwrap();
        let lifetime = entry["valid_life_time"].as_u64().unwrap();
        assert!(lifetime <= short.as_secs() + 1, "{entry}");
    }
    for set in [
        "inet ringwright leased",
        "inet ringwright leased6",
        "arp ringwright leased",
    ] {
        let listed = nft(&format!("-j list set {set}"), "");
        let listed: serde_json::Value = serde_json::from_str(&listed).unwrap();
        let left = listed["nftables"][1]["set"]["elem"][0]["elem"]["expires"].as_u64();
        assert!(left.unwrap() < short.as_secs(), "{listed}");
    }
}
