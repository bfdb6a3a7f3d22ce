//! Checks the frames that announce a floating address, as received by a packet socket at the other
//! end of the cable.

use std::net::IpAddr;
use std::os::fd::{AsRawFd, OwnedFd};
use std::process::Command;
use std::time::Duration;

use nix::ifaddrs::getifaddrs;
use nix::sys::socket::bind;
use ringwright_node::unstable::manager::resource::Lease;
use ringwright_runtime::linux::address::{AddressLease, AddressSpec, Expiry, FrameSchedule};
use socket2::{Domain, Socket, Type};
use tokio::net::UdpSocket;
use tokio::time::{Instant, timeout};

use crate::support::{TIME_LIMIT, inside, ip};

/// Every Ethernet type (`ETH_P_ALL`).
const ALL: u16 = 0x0003;

/// Creates a veth pair of eth0 and `far`, and returns a socket that receives the frames at `far`.
fn listen() -> UdpSocket {
    ip("link add eth0 address 02:00:00:00:00:01 type veth peer name far");
    ip("address add 10.0.0.1/24 dev eth0");
    ip("address add fd00::1/64 dev eth0 nodad");
    ip("link set eth0 up");
    ip("link set far up");
    let socket = Socket::new(
        Domain::PACKET,
        Type::RAW,
        Some(i32::from(ALL.to_be()).into()),
    );
    let socket = socket.unwrap();
    socket.set_nonblocking(true).unwrap();
    let far = getifaddrs()
        .unwrap()
        .filter(|entry| entry.interface_name == "far");
    let far = far.filter_map(|entry| entry.address?.as_link_addr().copied());
    bind(socket.as_raw_fd(), far.last().as_ref().unwrap()).unwrap();
    UdpSocket::from_std(OwnedFd::from(socket).into()).unwrap()
}

/// Returns the next frame that `wanted` accepts.
async fn next_frame<T>(socket: &UdpSocket, wanted: impl Fn(&[u8]) -> Option<T>) -> T {
    let heard = timeout(TIME_LIMIT, async {
        let mut frame = [0; 2048];
        loop {
            let length = socket.recv(&mut frame).await.unwrap();
            if let Some(heard) = wanted(&frame[..length]) {
                return heard;
            }
        }
    });
    heard.await.expect("no further frame was received")
}

/// Returns the kind of an ARP frame about 10.0.0.56.
fn arp(frame: &[u8]) -> Option<&'static str> {
    let about = frame[12..14] == [8, 6] && frame[38..42] == [10, 0, 0, 56];
    assert!(!about || frame[..12] == *b"\xff\xff\xff\xff\xff\xff\x02\x00\x00\x00\x00\x01");
    let sender = &frame[28..32.min(frame.len())];
    match (about, frame[21], sender) {
        (true, 1, [0, 0, 0, 0]) => Some("probe"),
        (true, 1, [10, 0, 0, 56]) => Some("request"),
        (true, 2, [10, 0, 0, 56]) => Some("reply"),
        _ => None,
    }
}

fn spec(ip: &str) -> AddressSpec {
    let mut spec = AddressSpec::new(ip.parse::<IpAddr>().unwrap());
    let interval = Duration::from_millis(20);
    spec.announcements = FrameSchedule { count: 3, interval };
    spec.probes = FrameSchedule { count: 2, interval };
    spec
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn ipv4_addresses_are_probed_and_announced() {
    if !inside("announcements::ipv4_addresses_are_probed_and_announced") {
        return;
    }
    let socket = listen();
    let lease = AddressLease::new(spec("10.0.0.56"), None, Expiry::default());
    lease.acquire(Instant::now() + TIME_LIMIT).await.unwrap();
    let mut heard = Vec::new();
    for _ in 0..8 {
        heard.push(next_frame(&socket, arp).await);
    }
    let announced = ["request", "reply"].repeat(3);
    assert_eq!(heard, [vec!["probe"; 2], announced].concat());
    // The next frames are the one extra announcement.
    lease.announce_again(1).await.unwrap();
    assert_eq!(next_frame(&socket, arp).await, "request");
    assert_eq!(next_frame(&socket, arp).await, "reply");
    lease.release().await.unwrap();
    lease.announce_again(1).await.unwrap();
    let again = AddressLease::new(spec("10.0.0.56"), None, Expiry::default());
    again.acquire(Instant::now() + TIME_LIMIT).await.unwrap();
    assert_eq!(
        next_frame(&socket, arp).await,
        "probe",
        "a released address isn't announced"
    );
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn revoked_addresses_are_not_announced() {
    if !inside("announcements::revoked_addresses_are_not_announced") {
        return;
    }
    if let (Expiry::Seconds, reason) = Expiry::probe() {
        println!("skipped: nf_tables cannot be used: {reason:?}");
        return;
    }
    let socket = listen();
    let since = Instant::now();
    let until = since + TIME_LIMIT;
    let lease = Lease {
        since,
        until,
        inherited: false,
    };
    let once = AddressSpec {
        announcements: FrameSchedule {
            count: 1,
            interval: Duration::from_millis(1),
        },
        ..spec("10.0.0.56")
    };
    let held = AddressLease::new(once, Some(lease), Expiry::Exact);
    held.acquire(until).await.unwrap();
    for expected in ["probe", "probe", "request", "reply"] {
        assert_eq!(next_frame(&socket, arp).await, expected);
    }
    let revoke = "add element inet ringwright revoked { 0 timeout 1d }";
    let revoked = Command::new("nft").args(revoke.split(' ')).status();
    if !revoked.is_ok_and(|status| status.success()) {
        println!("skipped: nft is not installed");
        return;
    }
    assert!(held.is_held(), "the process doesn't know yet");
    held.announce_again(3).await.unwrap();
    held.release().await.unwrap();
    let next = AddressLease::new(spec("10.0.0.56"), None, Expiry::Exact);
    next.acquire(until).await.unwrap();
    assert_eq!(next_frame(&socket, arp).await, "probe", "the next frame");
}

#[tokio::test]
#[ignore = "needs root, for network namespaces"]
async fn ipv6_addresses_are_advertised() {
    if !inside("announcements::ipv6_addresses_are_advertised") {
        return;
    }
    let socket = listen();
    let lease = AddressLease::new(spec("fd00::56"), None, Expiry::default());
    lease.acquire(Instant::now() + TIME_LIMIT).await.unwrap();
    let own: IpAddr = "fd00::56".parse().unwrap();
    let IpAddr::V6(own) = own else { unreachable!() };
    let advertisement = |frame: &[u8]| {
        let icmp = frame.get(54..86)?;
        let is = frame[12..14] == [0x86, 0xdd] && frame[20] == 58 && icmp[0] == 136;
        (is && icmp[8..24] == own.octets()).then(|| frame.to_vec())
    };
    for _ in 0..3 {
        let frame = next_frame(&socket, advertisement).await;
        assert_eq!(frame[..6], [0x33, 0x33, 0, 0, 0, 1], "to all nodes");
        assert_eq!(frame[21], 255, "hop limit");
        assert_eq!(frame[22..38], own.octets(), "from the address itself");
        assert_eq!(frame[58], 0x20, "override, not solicited");
        assert_eq!(frame[78..86], [2, 1, 2, 0, 0, 0, 0, 1], "the MAC");
    }
}
