//! Finds out which hosts answer for an address, with probes on the bridge every 50 ms.
//!
//! Each host is probed at its Ethernet address, so the answers of two owners are both received. An
//! address may move there and back between two probes, but not between two answers to one. An
//! announcement by one host while another answers is also an error: it misleads the neighbours.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io::IoSliceMut;
use std::net::{IpAddr, Ipv6Addr, UdpSocket};
use std::os::fd::{AsRawFd, OwnedFd};
use std::process::Command;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, SystemTime};

use etherparse::PacketBuilder;
use nix::sys::socket::{
    self, AddressFamily, ControlMessageOwned, MsgFlags, SockFlag, SockProtocol, SockType, sockopt,
};
use nix::sys::time::TimeSpec;
use ringwright_testbed::{HUB, Lab, address};

const TICK: Duration = Duration::from_millis(50);
/// Longer than a handover and back.
const SOON: Duration = Duration::from_millis(300);
/// Shorter than a handover: the next owner first checks that the address is free.
const MOVE: Duration = Duration::from_millis(4);
/// The watcher's own addresses, and the id of its echo requests.
const ME4: [u8; 4] = [192, 168, 56, 250];
const ME6: Ipv6Addr = Ipv6Addr::new(0xfd00, 0x56, 0, 0, 0, 0, 0, 0x250);
const PING: [u8; 2] = [0x57; 2];
/// Probe numbers wrap around after this many. An ARP request encodes its number in an unused sender
/// address, counting from `ASKER`.
const NUMBERS: usize = 50;
const ASKER: u8 = 200;

type Mac = [u8; 6];

/// The observations of the threads beside a test.
#[derive(Default)]
pub(crate) struct Watch {
    pub(crate) is_over: AtomicBool,
    pub(super) probes: AtomicU64,
    owners: Mutex<BTreeMap<IpAddr, Vec<usize>>>,
    longest_gap: Mutex<Duration>,
    failures: Mutex<BTreeSet<String>>,
}

/// An address's last answers, each with its host, and when it was asked and answered; and
/// announcements that are in doubt, each with its time, the owner, and the announcer.
#[derive(Default)]
struct Sightings {
    answers: VecDeque<(usize, Duration, Duration)>,
    strays: Vec<(Duration, usize, usize)>,
}

/// Gives the bridge and all hosts the addresses that probes need.
pub(crate) fn prepare(lab: &Lab) {
    lab.ip(
        HUB,
        &format!("address add {}/24 dev br0", IpAddr::from(ME4)),
    );
    lab.ip(HUB, &format!("address add {ME6}/64 dev br0 nodad"));
    for host in lab.hosts() {
        lab.shell(host, "echo 0 >/proc/sys/net/ipv4/ip_forward");
        add_ipv6(lab, host);
    }
}

pub(super) fn add_ipv6(lab: &Lab, host: usize) {
    lab.ip(
        host,
        &format!("address add fd00:56::{}/64 dev eth0 nodad", host + 1),
    );
}

fn now() -> Duration {
    SystemTime::UNIX_EPOCH.elapsed().unwrap()
}

/// Lets this thread run before the daemons' agents.
fn hurry() {
    let id = nix::unistd::gettid().to_string();
    Command::new("renice")
        .args(["-n", "-10", "-p", &id])
        .output()
        .unwrap();
}

impl Watch {
    pub(super) fn fail(&self, what: String) {
        self.failures.lock().unwrap().insert(what);
    }

    pub(crate) fn take_failures(&self) -> Vec<String> {
        std::mem::take(&mut *self.failures.lock().unwrap())
            .into_iter()
            .collect()
    }

    /// Returns the longest time without an answer for an address, since the last call.
    pub(super) fn take_longest_gap(&self) -> Duration {
        std::mem::take(&mut self.longest_gap.lock().unwrap())
    }

    /// Returns the hosts that have answered for an address just now.
    pub(crate) fn owners(&self, ip: IpAddr) -> Vec<usize> {
        self.owners
            .lock()
            .unwrap()
            .get(&ip)
            .cloned()
            .unwrap_or_default()
    }

    /// Probes until the watch is over.
    pub(crate) fn probe(&self, lab: &Lab, addresses: &[IpAddr]) {
        hurry();
        let hosts: BTreeMap<Mac, usize> = lab
            .hosts()
            .map(|host| (lab.within(host, || open("eth0")).1, host))
            .collect();
        let (socket, own) = lab.within(HUB, || open("br0"));
        let mut known: BTreeMap<_, _> = addresses
            .iter()
            .map(|ip| (*ip, Sightings::default()))
            .collect();
        let mut asked = [Duration::ZERO; NUMBERS];
        for number in (0..NUMBERS)
            .cycle()
            .take_while(|_| !self.is_over.load(Ordering::Relaxed))
        {
            asked[number] = now();
            for frame in addresses
                .iter()
                .flat_map(|ip| requests(own, hosts.keys(), *ip, number.try_into().unwrap()))
            {
                socket::send(socket.as_raw_fd(), &frame, MsgFlags::empty()).unwrap();
            }
            self.probes
                .fetch_add(addresses.len() as u64, Ordering::Relaxed);
            thread::sleep(TICK);
            while let Some((at, frame)) = receive(&socket) {
                let host = frame.get(6..12).and_then(|mac| hosts.get(mac));
                if let (Some(host), Some((ip, answers))) = (host, read(&frame))
                    && let Some(sightings) = known.get_mut(&ip)
                {
                    match answers {
                        Some(number) => self.on_answer(
                            ip,
                            sightings,
                            *host,
                            asked[usize::from(number) % NUMBERS],
                            at,
                        ),
                        None => sightings.on_announcement(*host, at),
                    }
                }
            }
            let since = asked[number].saturating_sub(TICK * 2);
            *self.owners.lock().unwrap() = known
                .iter()
                .map(|(ip, it)| (*ip, it.owners(since)))
                .collect();
        }
    }

    fn on_answer(
        &self,
        ip: IpAddr,
        sightings: &mut Sightings,
        host: usize,
        asked: Duration,
        at: Duration,
    ) {
        let Sightings { answers, strays } = sightings;
        if let Some((.., last)) = answers.back() {
            let mut longest = self.longest_gap.lock().unwrap();
            *longest = at.saturating_sub(*last).max(*longest);
        }
        answers.retain(|(.., end)| *end + SOON > at);
        for (other, ..) in answers
            .iter()
            .filter(|(by, start, end)| *by != host && *start == asked && at < *end + MOVE)
        {
            self.fail(format!(
                "{ip} was answered for by hosts {} and {} at once",
                host.min(*other),
                host.max(*other)
            ));
        }
        strays.retain(|(when, ..)| *when + SOON > at);
        // A host that answered just before and just after the announcement was the owner all the
        // time.
        let is_stray = |(when, owner, by): &mut (Duration, usize, usize)| {
            *owner == host && asked > *when && answers.iter().all(|it| it.0 != *by)
        };
        for (.., by) in strays.extract_if(.., is_stray) {
            self.fail(format!("host {by} announced {ip}, which host {host} had"));
        }
        answers.push_back((host, asked, at));
    }

    /// Sends datagrams in both directions between two machines outside the cluster. One that takes
    /// a second is lost.
    pub(super) fn clients(&self, lab: &Lab, hosts: [usize; 2]) {
        hurry();
        let sockets =
            hosts.map(|host| lab.within(host, || UdpSocket::bind((address(host), 7)).unwrap()));
        for (from, to) in [(0, 1), (1, 0)]
            .into_iter()
            .cycle()
            .take_while(|_| !self.is_over.load(Ordering::Relaxed))
        {
            sockets[to]
                .set_read_timeout(Some(Duration::from_secs(1)))
                .unwrap();
            let sent = sockets[from].send_to(b"?", (address(hosts[to]), 7));
            if sent.and_then(|_| sockets[to].recv(&mut [0])).is_err() {
                self.fail(format!(
                    "a machine outside did not reach {}",
                    address(hosts[to])
                ));
            }
            thread::sleep(TICK / 2);
        }
    }
}

impl Sightings {
    fn on_announcement(&mut self, host: usize, at: Duration) {
        if let Some((owner, ..)) = self
            .answers
            .back()
            .filter(|(by, _, end)| *by != host && *end + TICK * 2 > at)
        {
            self.strays.push((at, *owner, host));
        }
    }

    fn owners(&self, since: Duration) -> Vec<usize> {
        let recent = self.answers.iter().filter(|(.., end)| *end > since);
        recent
            .map(|it| it.0)
            .collect::<BTreeSet<_>>()
            .into_iter()
            .collect()
    }
}

/// Opens a packet socket on an interface, and returns it with the interface's address.
fn open(interface: &str) -> (OwnedFd, Mac) {
    let named = nix::ifaddrs::getifaddrs()
        .unwrap()
        .filter(|it| it.interface_name == interface);
    let link = named
        .filter_map(|it| it.address)
        .find_map(|it| it.as_link_addr().copied())
        .unwrap();
    let socket = socket::socket(
        AddressFamily::Packet,
        SockType::Raw,
        SockFlag::SOCK_CLOEXEC,
        SockProtocol::EthAll,
    )
    .unwrap();
    socket::bind(socket.as_raw_fd(), &link).unwrap();
    socket::setsockopt(&socket, sockopt::ReceiveTimestampns, &true).unwrap();
    socket::setsockopt(&socket, sockopt::RcvBufForce, &(8 << 20)).unwrap();
    (socket, link.addr().unwrap())
}

/// Returns a waiting frame with the time of its arrival: on a busy machine, it is read much later.
fn receive(socket: &OwnedFd) -> Option<(Duration, Vec<u8>)> {
    let (mut frame, mut control) = (vec![0; 128], nix::cmsg_space!(TimeSpec));
    let mut parts = [IoSliceMut::new(&mut frame)];
    let message = socket::recvmsg::<()>(
        socket.as_raw_fd(),
        &mut parts,
        Some(&mut control),
        MsgFlags::MSG_DONTWAIT,
    )
    .ok()?;
    let Some(ControlMessageOwned::ScmTimestampns(at)) = message.cmsgs().unwrap().next() else {
        panic!("a frame has no time");
    };
    Some((at.into(), frame))
}

/// Returns an echo request for an address to each host, and for IPv4 an ARP request to all.
fn requests<'a>(
    own: Mac,
    hosts: impl Iterator<Item = &'a Mac>,
    ip: IpAddr,
    number: u8,
) -> Vec<Vec<u8>> {
    let echo = |host: &Mac| {
        let (ethernet, id, mut frame) = (
            PacketBuilder::ethernet2(own, *host),
            u16::from_be_bytes(PING),
            Vec::new(),
        );
        match ip {
            IpAddr::V4(ip) => ethernet
                .ipv4(ME4, ip.octets(), 64)
                .icmpv4_echo_request(id, number.into())
                .write(&mut frame, &[]),
            IpAddr::V6(ip) => ethernet
                .ipv6(ME6.octets(), ip.octets(), 64)
                .icmpv6_echo_request(id, number.into())
                .write(&mut frame, &[]),
        }
        .unwrap();
        frame
    };
    let mut frames: Vec<_> = hosts.map(echo).collect();
    if let IpAddr::V4(ip) = ip {
        let head = [8, 6, 0, 1, 8, 0, 6, 4, 0, 1];
        frames.push(
            [
                &[0xff; 6][..],
                &own,
                &head,
                &own,
                &ME4[..3],
                &[ASKER + number],
                &[0; 6],
                &ip.octets(),
            ]
            .concat(),
        );
    }
    frames
}

/// Parses an answer or an announcement, padded to 128 bytes. Returns its address, and the number of
/// the request that it answers.
fn read(frame: &[u8]) -> Option<(IpAddr, Option<u8>)> {
    let body = &frame[14..];
    let v4 = |at: usize| IpAddr::from(<[u8; 4]>::try_from(&body[at..at + 4]).unwrap());
    let v6 = |at: usize| IpAddr::from(<[u8; 16]>::try_from(&body[at..at + 16]).unwrap());
    match frame[12..14] {
        [8, 6] if v4(14) == v4(24) => Some((v4(14), None)),
        [8, 6] if body[7] == 2 && (ASKER..ME4[3]).contains(&body[27]) => {
            Some((v4(14), Some(body[27] - ASKER)))
        }
        [8, 0] if body[9] == 1 && body[20] == 0 && body[24..26] == PING => {
            Some((v4(12), Some(body[27])))
        }
        [0x86, 0xdd] if body[6] == 58 && body[40] == 129 && body[44..46] == PING => {
            Some((v6(8), Some(body[47])))
        }
        // An unsolicited neighbour advertisement.
        [0x86, 0xdd] if body[6] == 58 && body[40] == 136 && body[44] & 0x40 == 0 => {
            Some((v6(48), None))
        }
        _ => None,
    }
}
