//! Tests that the owner keeps an address and its clients, whatever other hosts and programs do, in
//! temporary network namespaces.

use std::time::Duration;

use ringwright_daemon::linux::agent::Paths;
use ringwright_daemon::linux::{Addresses, LinuxExecutor};
use ringwright_node::unstable::manager::resource::{Action, Lease, Operation, Renewal};
use ringwright_runtime::Executor;
use ringwright_runtime::linux::address::Expiry;
use ringwright_totem::NodeId;
use tokio::time::{Instant, interval};

use crate::support::{Lan, PeerHost, TIME_LIMIT, action, entry, inside, ip};

const FLOATING: [(&str, u8); 2] = [("10.0.0.56", 24), ("fd00::56", 64)];
const OWNER: &str = "02:00:00:00:00:01";
const LEASE: Duration = Duration::from_mins(5);

fn operation(operation: Operation, address: &str) -> Action {
    let parameters = format!("ip={address} arp_count=1 probe_count=0 nodad=true");
    Action {
        resource: address.into(),
        ..action("ocf:heartbeat:IPaddr2", operation, &parameters)
    }
}

/// Returns a client, and an executor that holds both addresses and has known these memberships.
async fn owner(memberships: &[&[NodeId]]) -> (PeerHost, LinuxExecutor) {
    let client = PeerHost::beyond_eth0();
    ip(&format!("link set eth0 address {OWNER}"));
    ip("address add fd00::1/64 dev eth0 nodad");
    let executor = LinuxExecutor::new(Paths::default(), Addresses::BuiltIn(Expiry::probe().0));
    for members in memberships {
        executor.set_members(members).await;
    }
    for (address, _) in FLOATING {
        let since = Instant::now();
        let lease = Lease {
            since,
            until: since + LEASE,
            inherited: false,
        };
        let start = operation(Operation::Start, address);
        assert_eq!(
            executor.execute(&start, Some(lease)).await.to_string(),
            "ok"
        );
    }
    (client, executor)
}

/// Puts another host's MAC into the client's neighbour cache, as an ARP reply would that only the
/// client sees.
fn mislead(client: &PeerHost) {
    for (address, _) in FLOATING {
        client.ip(&format!(
            "neighbour replace {address} lladdr 02:00:00:00:00:09 nud reachable dev eth0"
        ));
    }
}

/// Renews the leases until the client sends to the owner again.
async fn until_repaired(client: &PeerHost, executor: &LinuxExecutor) {
    let (mut looks, end) = (
        interval(Duration::from_millis(20)),
        Instant::now() + TIME_LIMIT,
    );
    loop {
        for (address, _) in FLOATING {
            let renewal = executor.renew(address, Instant::now() + LEASE).await;
            assert_eq!(renewal, Renewal::Renewed, "{address}");
        }
        let known = client.command("ip").arg("neighbour").output().unwrap();
        let known = String::from_utf8(known.stdout).unwrap();
        let is_right = |(address, _)| known.contains(&format!("{address} dev eth0 lladdr {OWNER}"));
        if FLOATING.into_iter().all(is_right) {
            return;
        }
        assert!(looks.tick().await < end, "{known}");
    }
}

const ALL: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn clients_are_repaired_when_a_node_returns() {
    if !inside("defence::clients_are_repaired_when_a_node_returns") {
        return;
    }
    let (client, executor) = owner(&[&ALL[..2]]).await;
    executor.set_members(&ALL).await;
    // The returned node may give several stale answers, so the repair must be repeated.
    for _ in 0..2 {
        mislead(&client);
        until_repaired(&client, &executor).await;
    }
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn clients_are_repaired_while_the_last_owner_is_away() {
    if !inside("defence::clients_are_repaired_while_the_last_owner_is_away") {
        return;
    }
    let (client, executor) = owner(&[&ALL, &ALL[..2]]).await;
    mislead(&client);
    until_repaired(&client, &executor).await;
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn a_conflicting_claim_is_answered() {
    if !inside("defence::a_conflicting_claim_is_answered") {
        return;
    }
    let (client, executor) = owner(&[]).await;
    // The rival is a second interface beside the client's, which announces its addresses whenever
    // its MAC changes.
    let rival = PeerHost::new();
    client.ip(&format!(
        "link add rival link eth0 netns {} type macvlan",
        rival.id()
    ));
    let notify = "cd /proc/sys/net; echo 1 >ipv4/conf/rival/arp_notify; echo 1 >ipv6/conf/rival/ndisc_notify";
    assert!(
        rival
            .command("sh")
            .args(["-c", notify])
            .status()
            .unwrap()
            .success()
    );
    rival.ip("link set rival up");
    for (address, prefix) in FLOATING {
        rival.ip(&format!("address add {address}/{prefix} dev rival nodad"));
    }
    mislead(&client);
    let mut count = 0_u8;
    let claims = async {
        let mut claims = interval(Duration::from_millis(200));
        loop {
            claims.tick().await;
            count = count.wrapping_add(1);
            rival.ip(&format!(
                "link set rival address 02:00:00:00:01:{count:02x}"
            ));
        }
    };
    tokio::select! {
        () = until_repaired(&client, &executor) => {}
        () = claims => {}
    }
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn removed_addresses_are_put_back() {
    if !inside("defence::removed_addresses_are_put_back") {
        return;
    }
    let (client, executor) = owner(&[]).await;
    let check = async || {
        mislead(&client);
        until_repaired(&client, &executor).await;
        for (address, _) in FLOATING {
            let monitor = operation(Operation::Monitor, address);
            assert_eq!(executor.execute(&monitor, None).await.to_string(), "ok");
            assert_eq!(entry("eth0", address).unwrap().get("tentative"), None);
        }
    };
    // The host's own addresses go too, and its routes with them.
    ip("address flush dev eth0 scope global");
    check().await;
    ip("link delete eth0");
    let id = client.id();
    ip(&format!(
        "link add eth0 address {OWNER} up type veth peer name eth0 netns {id}"
    ));
    client.ip("link set eth0 up");
    check().await;
}

/// A network that answers every ARP request doesn't count as the owner of an address, and doesn't
/// hide a real owner either.
#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn a_mac_that_answers_for_every_address_is_no_owner() {
    if !inside("defence::a_mac_that_answers_for_every_address_is_no_owner") {
        return;
    }
    let (lan, cloud, owner) = (Lan::new(), PeerHost::new(), PeerHost::new());
    lan.plug(None, "eth0", "10.0.0.1/24");
    lan.plug(Some(&cloud), "eth0", "10.9.0.1/24");
    lan.plug(Some(&owner), "eth0", "10.0.0.57/24");
    owner.ip(&format!("link set eth0 address {OWNER}"));
    cloud.ip("link set lo up");
    cloud.ip("route add local 10.0.0.0/24 dev lo");
    let executor = LinuxExecutor::default();
    let ask = async |operation, ip| {
        let action = action(
            "ocf:heartbeat:IPaddr2",
            operation,
            &format!("ip={ip} arp_count=1"),
        );
        executor.execute(&action, None).await.to_string()
    };
    assert_eq!(ask(Operation::Start, "10.0.0.56").await, "ok");
    assert_eq!(ask(Operation::Monitor, "10.0.0.56").await, "ok");
    let refused = format!(
        "error: 10.0.0.57 is in use on eth0's network by {OWNER}; if no other host has it, probe_count=0 skips this check"
    );
    assert_eq!(ask(Operation::Start, "10.0.0.57").await, refused);
}
