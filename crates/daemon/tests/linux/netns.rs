//! Tests what the kernel really reports, in a temporary network namespace.

use std::net::IpAddr;

use ringwright_runtime::linux::{follow, watch};
use tokio::time::timeout;

use crate::support::{TIME_LIMIT, inside, ip, until};

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn address_states_are_followed() {
    if !inside("netns::address_states_are_followed") {
        return;
    }
    let address: IpAddr = "192.168.56.2".parse().unwrap();
    let mut tables = follow().await.unwrap();
    until(&mut tables, address, "no interface has it").await;
    ip("link add eth0 type veth peer name far");
    ip("address add 192.168.56.2/24 dev eth0");
    until(&mut tables, address, "eth0 has it, but is down").await;
    ip("link set eth0 up");
    until(&mut tables, address, "eth0 has it, without a carrier").await;
    ip("link set far up");
    until(&mut tables, address, "eth0 has it").await;
    assert_eq!(tables.borrow().usable_addresses().first(), Some(&address));
    ip("link set far down");
    until(&mut tables, address, "eth0 has it, without a carrier").await;
    ip("link set eth0 down");
    until(&mut tables, address, "eth0 has it, but is down").await;
    ip("address flush dev eth0");
    until(&mut tables, address, "no interface has it").await;
    ip("address add 192.168.56.2/24 dev eth0");
    ip("link set eth0 up");
    until(&mut tables, address, "eth0 has it, without a carrier").await;
    ip("link delete eth0");
    until(&mut tables, address, "no interface has it").await;
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn watch_reports_usable_addresses() {
    if !inside("netns::watch_reports_usable_addresses") {
        return;
    }
    let address: IpAddr = "192.168.56.2".parse().unwrap();
    let mut usable = watch(address, follow().await.unwrap());
    assert!(!*usable.borrow_and_update());
    ip("link add eth0 type veth peer name far");
    ip("link set eth0 up");
    for expected in [true, false, true] {
        let change = if expected { "add" } else { "delete" };
        ip(&format!("address {change} 192.168.56.2/24 dev eth0"));
        timeout(TIME_LIMIT, usable.changed())
            .await
            .unwrap()
            .unwrap();
        assert_eq!(*usable.borrow_and_update(), expected);
        assert_eq!(std::net::UdpSocket::bind((address, 5405)).is_ok(), expected);
    }
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn watch_reports_a_lost_carrier() {
    if !inside("netns::watch_reports_a_lost_carrier") {
        return;
    }
    let address: IpAddr = "192.168.56.2".parse().unwrap();
    ip("link add eth0 type veth peer name far");
    ip("address add 192.168.56.2/24 dev eth0");
    ip("link set eth0 up");
    let mut tables = follow().await.unwrap();
    let mut usable = watch(address, tables.clone());
    // There hasn't been a carrier yet.
    assert!(*usable.borrow_and_update());
    ip("link set far up");
    until(&mut tables, address, "eth0 has it").await;
    for (change, expected) in [("down", false), ("up", true)] {
        ip(&format!("link set far {change}"));
        timeout(TIME_LIMIT, usable.changed())
            .await
            .unwrap()
            .unwrap();
        assert_eq!(*usable.borrow_and_update(), expected);
    }
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn ipv6_addresses_are_usable_after_duplicate_detection() {
    if !inside("netns::ipv6_addresses_are_usable_after_duplicate_detection") {
        return;
    }
    let address: IpAddr = "fd00::2".parse().unwrap();
    let mut tables = follow().await.unwrap();
    ip("link add eth0 type veth peer name far");
    ip("link set eth0 up");
    ip("link set far up");
    ip("address add fd00::2/64 dev eth0");
    until(&mut tables, address, "eth0 has it").await;
    std::net::UdpSocket::bind((address, 5405)).unwrap();
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn all_loopback_addresses_are_usable() {
    if !inside("netns::all_loopback_addresses_are_usable") {
        return;
    }
    let address: IpAddr = "127.0.7.9".parse().unwrap();
    let mut tables = follow().await.unwrap();
    ip("link set lo up");
    until(&mut tables, address, "lo has it").await;
}
