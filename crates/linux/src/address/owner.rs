//! Finds the owner of an address on its network.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::os::fd::OwnedFd;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::net::UdpSocket;
use tokio::time::{Instant, timeout_at};
use tracing::debug;

use super::announce::raw;
use super::arp::{Arp, Mac};
use super::error::AddressError;
use super::kernel::Place;
use super::neighbour;
use super::packet::{ArpSocket, Hardware, macs};
use super::spec::Frames;

/// The longest neighbour discovery message of interest, in bytes.
const MESSAGE_BYTES: usize = 128;

/// How long to wait for another owner of an address that is held here.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(100);

/// Hosts whose leases this host has revoked. A process there that was paused may still announce an address again or probe for it,
/// but that doesn't make it the owner.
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
    mac: Option<Mac>,
    /// It answers our probe; a host whose leases were revoked doesn't.
    answers: bool,
}

/// The sockets used to probe for owners and receive their answers.
enum Network {
    V4(Ipv4Addr, ArpSocket),
    V6(Ipv6Addr, ArpSocket, UdpSocket),
}

impl Network {
    async fn open(ip: IpAddr, hardware: Hardware, link: &str) -> io::Result<Self> {
        let ip = match ip {
            IpAddr::V4(ip) => return Ok(Self::V4(ip, ArpSocket::open(hardware).await?)),
            IpAddr::V6(ip) => ip,
        };
        let receiver = neighbour::open()?;
        receiver.bind_device(Some(link.as_bytes()))?;
        // tokio doesn't support raw sockets, but only uses `recv` of a UDP socket here, which works for both.
        let receiver = UdpSocket::from_std(OwnedFd::from(receiver).into())?;
        Ok(Self::V6(ip, ArpSocket::send_only(&hardware)?, receiver))
    }

    async fn ask(&self, mac: Mac) -> io::Result<()> {
        match self {
            Self::V4(ip, socket) => socket.send(&Arp::probe(mac, *ip)).await,
            Self::V6(ip, sender, _) => sender.send_frame(&neighbour::solicitation(mac, *ip)).await,
        }
    }

    /// Receives the next claim to the address, including this host's own. Cancel safe.
    async fn next_claim(&self, mac: Mac) -> io::Result<Claim> {
        loop {
            match self {
                Self::V4(ip, socket) => {
                    let arp = socket.receive().await?;
                    if let Some(rival) = arp.rival(*ip) {
                        return Ok(Claim {
                            mac: Some(rival),
                            answers: arp.owner(mac, *ip, [0; 4]).is_some(),
                        });
                    }
                }
                Self::V6(ip, _, receiver) => {
                    let mut message = [0; MESSAGE_BYTES];
                    let length = receiver.recv(&mut message).await?;
                    let message = message.get(..length).unwrap_or_default();
                    if let Some(mac) = neighbour::owner(message, *ip) {
                        return Ok(Claim {
                            mac,
                            answers: false,
                        });
                    }
                }
            }
        }
    }
}

/// Probes the network for an owner of `ip` (RFC 5227 section 2.1.1, RFC 4862 section 5.4, with shorter times). Does nothing on an
/// interface that isn't Ethernet. Calls `may` before each probe and stops once it returns false: the next holder would mistake the
/// probes of a paused process whose lease has expired for a rival's.
pub(super) async fn probe<F: Future<Output = bool>>(
    ip: IpAddr,
    place: &Place,
    probes: Frames,
    revoked_hosts: &RevokedHosts,
    may: impl Fn() -> F,
) -> Result<(), AddressError> {
    let conflicts =
        |claim: &Claim| claim.answers || !claim.mac.is_some_and(|mac| revoked_hosts.has(mac));
    find(ip, place, probes, conflicts, may).await
}

/// Looks for another owner of an address that this host holds. Other hosts may probe for it too, which isn't a conflict. `may` works
/// as in [`probe`].
pub(super) async fn probe_held<F: Future<Output = bool>>(
    ip: IpAddr,
    place: &Place,
    revoked_hosts: &RevokedHosts,
    may: impl Fn() -> F,
) -> Result<(), AddressError> {
    let once = Frames {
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
    probes: Frames,
    conflicts: impl Fn(&Claim) -> bool,
    may: impl Fn() -> F,
) -> Result<(), AddressError> {
    let Some(hardware) = Hardware::look_up(&place.name)?.filter(|_| probes.count > 0) else {
        return Ok(());
    };
    // Another interface of this host may be on the same network and answer for it.
    let own = macs()?;
    let network = Network::open(ip, hardware, &place.name)
        .await
        .map_err(raw)?;
    for _ in 0..probes.count {
        if !may().await {
            break;
        }
        if let Err(error) = network.ask(hardware.mac).await {
            // The interface has no carrier or was just brought up, so no reachable host has the address.
            debug!("cannot probe for {ip} on {}: {error}", place.name);
        }
        let next = Instant::now() + probes.interval;
        while let Ok(received) = timeout_at(next, network.next_claim(hardware.mac)).await {
            let claim = match received {
                Ok(claim) => claim,
                Err(error) if error.raw_os_error() == Some(nix::libc::ENETDOWN) => continue,
                Err(error) => return Err(error.into()),
            };
            if !claim.mac.is_some_and(|mac| own.contains(&mac)) && conflicts(&claim) {
                let (link, mac) = (place.name.clone(), claim.mac);
                return Err(AddressError::Duplicate { ip, link, mac });
            }
        }
    }
    Ok(())
}
