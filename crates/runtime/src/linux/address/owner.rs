//! Detects other hosts that use a floating address, by ARP or IPv6 neighbour discovery.
//!
//! `lease` probes for another owner when it acquires an address and at each monitor. `defend`
//! listens for other hosts' claims for as long as the address is held.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::os::fd::OwnedFd;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use tokio::net::UdpSocket;
use tokio::time::{Instant, timeout, timeout_at};
use tracing::debug;

use super::announce::raw_socket_error;
use super::arp::{Arp, Mac, SENDER_IP};
use super::error::AddressError;
use super::kernel::{PROTOCOL, Place, all_addresses};
use super::neighbour;
use super::packet::{ArpReceiver, Hardware, PacketSocket, macs};
use super::spec::FrameSchedule;
use crate::linux::bpf::{Field, receive_only};
use crate::linux::worker::ADDRESSES;

/// The longest neighbour discovery message of interest, in bytes.
const MESSAGE_BYTES: usize = 128;

/// How long to wait for another owner of an address that is held here.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(100);

/// Hosts whose leases this host has revoked. A process there that was paused may still announce an
/// address again or probe for it, but that doesn't make it the owner.
#[derive(Clone, Debug, Default)]
pub(crate) struct RevokedHosts(Arc<Mutex<BTreeMap<Mac, Instant>>>);

impl RevokedHosts {
    /// Longer than such a process continues to send.
    const MEMORY: Duration = Duration::from_secs(10);

    /// Records that the host with this MAC has released its addresses.
    pub(crate) fn add(&self, mac: Mac) {
        let mut hosts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        hosts.retain(|_, at| at.elapsed() < Self::MEMORY);
        hosts.insert(mac, Instant::now());
    }

    fn has(&self, mac: Mac) -> bool {
        let hosts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        hosts
            .get(&mac)
            .is_some_and(|at| at.elapsed() < Self::MEMORY)
    }
}

/// A host that has, or claims to have, the address.
struct Claim {
    /// The other host's MAC, if its message contains it.
    mac: Option<Mac>,
    /// True if the claim is an answer to our probe. A host whose leases were revoked never answers.
    answers: bool,
}

/// The address in question, with the socket on which claims to it arrive.
enum Receiver {
    /// ARP frames.
    V4(Ipv4Addr, ArpReceiver),
    /// Neighbour advertisements, on a raw `ICMPv6` socket.
    V6(Ipv6Addr, UdpSocket),
}

/// Receives other hosts' claims to an address.
pub(super) struct Claims {
    receiver: Receiver,
    ip: IpAddr,
    /// The link-layer address of the interface.
    hardware: Hardware,
    /// The MACs of all interfaces of this host. Their claims are ignored: a second interface on the
    /// same network may answer for the address.
    own: Vec<Mac>,
    place: Place,
    /// The MAC with which the network itself answers for every address.
    proxy: OnceLock<Mac>,
}

impl Claims {
    /// Listens for hosts that use the address. Returns `None` on an interface that isn't Ethernet.
    pub(super) async fn open(ip: IpAddr, place: &Place) -> io::Result<Option<Self>> {
        Self::open_for(ip, place, false).await
    }

    /// Like [`Self::open`]. If `probes` is true, a host that merely probes for an IPv4 address also
    /// counts as claiming it.
    async fn open_for(ip: IpAddr, place: &Place, probes: bool) -> io::Result<Option<Self>> {
        let Some(hardware) = Hardware::look_up(&place.name).await? else {
            return Ok(None);
        };
        let receiver = match ip {
            IpAddr::V4(ip) => {
                let sender = [(Field::Word(SENDER_IP), ip.to_bits())];
                let fields: &[_] = if probes { &[] } else { &sender };
                Receiver::V4(ip, ArpReceiver::open(place.link, fields)?)
            }
            IpAddr::V6(ip) => {
                let [.., a, b, c, d] = ip.octets();
                let socket = neighbour::open()?;
                let fields = [
                    (Field::Byte(0), neighbour::ADVERTISEMENT.into()),
                    (Field::Word(20), u32::from_be_bytes([a, b, c, d])),
                ];
                receive_only(&socket, &fields)?;
                socket.bind_device(Some(place.name.as_bytes()))?;
                // tokio doesn't support raw sockets, but only uses `recv` of a UDP socket here,
                // which works for both.
                Receiver::V6(ip, UdpSocket::from_std(OwnedFd::from(socket).into())?)
            }
        };
        Ok(Some(Self {
            receiver,
            ip,
            place: place.clone(),
            proxy: OnceLock::new(),
            hardware,
            own: ADDRESSES.run(macs).await?,
        }))
    }

    /// Waits for another host's claim, and describes it. If this is cancelled, a claim may be
    /// missed.
    pub(super) async fn next_owner(&self) -> io::Result<AddressError> {
        loop {
            let claim = self.next().await?;
            if !self.is_proxy(&claim).await {
                return Ok(self.duplicate(&claim));
            }
        }
    }

    /// Returns true if a claim comes from a network that answers every ARP request, as those of
    /// clouds do. Its MAC also answers for addresses that no other host can have: this host's own,
    /// and that of the network.
    async fn is_proxy(&self, claim: &Claim) -> bool {
        let (IpAddr::V4(ip), Some(mac)) = (self.ip, claim.mac) else {
            return false;
        };
        if self.proxy.get() == Some(&mac) {
            return true;
        }
        let is_proxy = timeout(ANSWER_TIMEOUT, self.ask_for_impossible(ip, mac)).await;
        let is_proxy = matches!(is_proxy, Ok(Ok(())));
        if is_proxy {
            let _ = self.proxy.set(mac);
        }
        is_proxy
    }

    /// Probes for addresses that no other host can have, and returns once `mac` has answered for
    /// one.
    async fn ask_for_impossible(&self, ip: Ipv4Addr, mac: Mac) -> io::Result<()> {
        let own = ADDRESSES.run(all_addresses).await?.into_iter();
        // Another host may well have a floating address that has expired here.
        let own = own.filter(|address| {
            address.link == self.place.link && address.protocol != PROTOCOL && address.ip != self.ip
        });
        let own = own.filter_map(|address| match address.ip {
            IpAddr::V4(own) => Some(own),
            IpAddr::V6(_) => None,
        });
        let host_bits = 32_u32.saturating_sub(self.place.prefix_len.into());
        // A /31 or /32 has no network address that is closed to hosts (RFC 3021).
        let network = (2..32)
            .contains(&host_bits)
            .then(|| Ipv4Addr::from_bits(ip.to_bits() >> host_bits << host_bits));
        let impossible: Vec<_> = own.take(1).chain(network).collect();
        let (answers, sender) = (
            ArpReceiver::open(self.place.link, &[])?,
            PacketSocket::sender(&self.hardware)?,
        );
        for ip in &impossible {
            sender.send(&Arp::probe(self.hardware.mac, *ip)).await?;
        }
        loop {
            let answer = answers.receive().await?;
            if impossible
                .iter()
                .any(|ip| answer.owner(self.hardware.mac, *ip, [0; 4]) == Some(mac))
            {
                return Ok(());
            }
        }
    }

    fn duplicate(&self, claim: &Claim) -> AddressError {
        let (ip, link, mac) = (self.ip, self.place.name.clone(), claim.mac);
        AddressError::Duplicate { ip, link, mac }
    }

    /// Waits for the next claim that doesn't come from this host.
    async fn next(&self) -> io::Result<Claim> {
        let is_foreign = |claim: &Claim| !claim.mac.is_some_and(|mac| self.own.contains(&mac));
        loop {
            if let Some(claim) = self.receive().await?.filter(is_foreign) {
                return Ok(claim);
            }
        }
    }

    /// Receives one frame, and returns the claim in it, if any.
    async fn receive(&self) -> io::Result<Option<Claim>> {
        Ok(match &self.receiver {
            Receiver::V4(ip, socket) => {
                let arp = socket.receive().await?;
                let answers = arp.owner(self.hardware.mac, *ip, [0; 4]).is_some();
                arp.rival(*ip).map(Some).map(|mac| Claim { mac, answers })
            }
            Receiver::V6(ip, socket) => {
                let mut message = [0; MESSAGE_BYTES];
                let length = socket.recv(&mut message).await?;
                let message = message.get(..length).unwrap_or_default();
                let answers = false;
                neighbour::owner(message, *ip).map(|mac| Claim { mac, answers })
            }
        })
    }
}

/// Probes the network for an owner of `ip` (RFC 5227 section 2.1.1, RFC 4862 section 5.4, with
/// shorter times). Does nothing on an interface that isn't Ethernet. Calls `may` before each probe,
/// and stops once it returns false.
pub(super) async fn probe<F: Future<Output = bool>>(
    ip: IpAddr,
    place: &Place,
    probes: FrameSchedule,
    revoked_hosts: &RevokedHosts,
    may: impl Fn() -> F,
) -> Result<(), AddressError> {
    // The last holder's probe or announcement may still be in progress. A host that really wants
    // the address keeps sending.
    let first = OnceLock::new();
    let conflicts = |claim: &Claim| {
        let persists =
            ip.is_ipv6() || first.get_or_init(Instant::now).elapsed() > probes.interval / 2;
        claim.answers || persists && !claim.mac.is_some_and(|mac| revoked_hosts.has(mac))
    };
    find(ip, place, probes, conflicts, may).await
}

/// Looks for another owner of an address that this host holds. Other hosts may probe for it too,
/// which isn't a conflict. `may` works as in [`probe`].
pub(super) async fn probe_held<F: Future<Output = bool>>(
    ip: IpAddr,
    place: &Place,
    revoked_hosts: &RevokedHosts,
    may: impl Fn() -> F,
) -> Result<(), AddressError> {
    let once = FrameSchedule {
        count: 1,
        interval: ANSWER_TIMEOUT,
    };
    let conflicts = |claim: &Claim| match ip {
        IpAddr::V4(_) => claim.answers,
        IpAddr::V6(_) => !claim.mac.is_some_and(|mac| revoked_hosts.has(mac)),
    };
    find(ip, place, once, conflicts, may).await
}

/// Probes for `ip`. Fails at another host's first claim for which `conflicts` returns true.
async fn find<F: Future<Output = bool>>(
    ip: IpAddr,
    place: &Place,
    probes: FrameSchedule,
    conflicts: impl Fn(&Claim) -> bool,
    may: impl Fn() -> F,
) -> Result<(), AddressError> {
    if probes.count == 0 {
        return Ok(());
    }
    let Some(claims) = Claims::open_for(ip, place, true)
        .await
        .map_err(raw_socket_error)?
    else {
        return Ok(());
    };
    let (sender, mac) = (
        PacketSocket::sender(&claims.hardware).map_err(raw_socket_error)?,
        claims.hardware.mac,
    );
    for _ in 0..probes.count {
        // If this process was paused until its lease expired, the next holder would mistake further
        // probes for a rival's.
        if !may().await {
            break;
        }
        let sent = match ip {
            IpAddr::V4(ip) => sender.send(&Arp::probe(mac, ip)).await,
            IpAddr::V6(ip) => sender.send_frame(&neighbour::solicitation(mac, ip)).await,
        };
        if let Err(error) = sent {
            // The interface has no carrier or was just brought up, so no reachable host has the
            // address.
            debug!("cannot probe for {ip} on {}: {error}", place.name);
        }
        let next = Instant::now() + probes.interval;
        while let Ok(claim) = timeout_at(next, claims.next()).await {
            let claim = claim?;
            if conflicts(&claim) && !claims.is_proxy(&claim).await {
                return Err(claims.duplicate(&claim));
            }
        }
    }
    Ok(())
}
