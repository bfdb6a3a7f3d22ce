//! Revokes all leases of another host, so that this host can take over its addresses without
//! waiting for the leases to expire. The other host's kernel does the work, whatever state its
//! daemon is in.
//!
//! Each node gives the other members a revocation nonce, from which both sides derive the same
//! secret [`RevocationSecrets`]. A revocation takes two requests that every kernel answers: an ARP
//! probe for the host's own address, and an ICMP echo request to it. Each carries one secret word.
//! The host's packet filter rules ([`super::rules`]) revoke the leases before they let the request
//! pass, and write a second secret word into the answer. That word proves the revocation, because
//! it has never been on the network before.
//!
//! Both requests must come from the same network, and neither can be sent without `CAP_NET_RAW`.

use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::fd::OwnedFd;
use std::time::Duration;

use ringwright_node::unstable::manager::RevocationNonce;
use sha2::{Digest, Sha512};
use socket2::{Domain, Protocol, Socket, Type};
use tokio::net::UdpSocket;
use tokio::time::{sleep, timeout};

use super::arp::{Arp, Mac, SENDER_IP};
use super::kernel::{self, Place, blocking};
use super::packet::{ArpReceiver, Hardware, PacketSocket, checksum};
use super::spec::AddressSpec;
use crate::linux::bpf::Field;

/// The code of an echo request with a word. Kernels answer requests with any code, but unprivileged
/// processes can only send code 0.
pub(super) const ECHO_CODE: u8 = b'r';

/// The first and the longest time to wait for an answer before the host is asked again. The time
/// doubles; a late answer still counts.
const RETRY_PAUSES: [Duration; 2] = [Duration::from_millis(20), Duration::from_millis(160)];

/// The secret byte strings ("words") that are derived from one revocation nonce, for use in
/// requests, answers and rules. They are parts of a SHA-512 hash, so no word reveals another word
/// or the nonce.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RevocationSecrets {
    /// Identifies the nonce in the packet filter's set `revoked`; never zero.
    pub(super) label: [u8; 4],
    /// The word in the ARP probe, where it takes the place of the target MAC.
    pub(super) probe: [u8; 6],
    /// The word in the answer to the probe, where it takes the place of the target address; never
    /// 0.0.0.0.
    pub(super) probe_proof: [u8; 4],
    /// The word in the echo request, as its data.
    pub(super) echo: [u8; 16],
    /// The word in the echo reply, as its data.
    pub(super) echo_proof: [u8; 16],
}

impl RevocationSecrets {
    /// Derives the words from a revocation nonce.
    pub fn new(nonce: RevocationNonce) -> Self {
        let [low, high] = nonce.secret;
        let digest = Sha512::digest([low, high, nonce.serial].map(u64::to_le_bytes).concat());
        let mut words = Self {
            label: std::array::from_fn(|at| digest[at]),
            probe: std::array::from_fn(|at| digest[4 + at]),
            probe_proof: std::array::from_fn(|at| digest[10 + at]),
            echo: std::array::from_fn(|at| digest[14 + at]),
            echo_proof: std::array::from_fn(|at| digest[30 + at]),
        };
        // A label of zeros would be the key `ALL`, and a proof of zeros is what any host answers to
        // a plain probe.
        words.label[0] |= 1;
        words.probe_proof[3] |= 1;
        words
    }
}

/// Revokes the leases of `host`. Returns its MAC once that is proven, or an error if the host can't
/// be asked at all. Cancel safe.
///
/// The words aren't sent to a host that doesn't answer plain requests: it might receive them while
/// its answer is lost, and no host could take over before its leases expire.
pub async fn revoke(host: Ipv4Addr, words: RevocationSecrets) -> io::Result<Mac> {
    let here = move || Place::find(&AddressSpec::new(host.into()), &kernel::interfaces()?);
    let place = blocking(here).await.map_err(io::Error::other)?;
    let Some(hardware) = Hardware::look_up(&place.name).await? else {
        return Err(io::ErrorKind::HostUnreachable.into());
    };
    let answers = ArpReceiver::open(place.link, &[(Field::Word(SENDER_IP), host.to_bits())])?;
    let (sender, echo) = (PacketSocket::sender(&hardware)?, Echo::open(host)?);
    let own = hardware.mac;

    // First check with plain requests that the host answers at all. If another member has already
    // revoked the leases, the answer to the plain probe carries the proof.
    let (probe, either) = (Arp::probe(own, host), [[0; 4], words.probe_proof]);
    let (mac, ()) = tokio::try_join!(
        ask(
            || sender.send(&probe),
            || answer(&answers, own, host, &either)
        ),
        ask(|| echo.send([0; 16]), || echo.receive([0; 16])),
    )?;
    // Now send the secret words, and wait for both proofs.
    let (probe, proof) = (Arp::probe_with(own, host, words.probe), [words.probe_proof]);
    let (mac, ()) = tokio::try_join!(
        ask(
            || sender.send_to(mac, &probe),
            || answer(&answers, own, host, &proof)
        ),
        ask(|| echo.send(words.echo), || echo.receive(words.echo_proof)),
    )?;
    Ok(mac)
}

/// Repeats a request until it is answered.
async fn ask<T, S: Future<Output = io::Result<()>>, R: Future<Output = io::Result<T>>>(
    send: impl Fn() -> S,
    receive: impl Fn() -> R,
) -> io::Result<T> {
    let [mut pause, longest] = RETRY_PAUSES;
    loop {
        let asked = async {
            send().await?;
            receive().await
        };
        match timeout(pause, asked).await {
            Ok(Ok(answer)) => return Ok(answer),
            // A missing privilege won't appear by waiting.
            Ok(Err(error)) if error.kind() == io::ErrorKind::PermissionDenied => return Err(error),
            // There is no carrier or no route, but that may change.
            Ok(Err(_)) => sleep(pause).await,
            Err(_) => {}
        }
        pause = longest.min(pause * 2);
    }
}

/// Waits for the host that answers a probe with one of these words.
async fn answer(arp: &ArpReceiver, mac: Mac, host: Ipv4Addr, words: &[[u8; 4]]) -> io::Result<Mac> {
    loop {
        let frame = arp.receive().await?;
        if let Some(owner) = words.iter().find_map(|word| frame.owner(mac, host, *word)) {
            return Ok(owner);
        }
    }
}

/// A raw socket for echo requests to one host and its answers (RFC 792).
struct Echo(UdpSocket);

impl Echo {
    fn open(host: Ipv4Addr) -> io::Result<Self> {
        let socket = Socket::new(Domain::IPV4, Type::RAW, Some(Protocol::ICMPV4))?;
        socket.set_nonblocking(true)?;
        // The host only obeys requests that no router has forwarded.
        socket.set_ttl_v4(255)?;
        socket.connect(&SocketAddrV4::new(host, 0).into())?;
        // tokio doesn't support raw sockets, but only uses `recv` and `send` of a connected UDP
        // socket here, which work for both.
        Ok(Self(UdpSocket::from_std(OwnedFd::from(socket).into())?))
    }

    async fn send(&self, word: [u8; 16]) -> io::Result<()> {
        const REQUEST: u8 = 8;
        self.0.send(&message(REQUEST, word)).await.map(|_| ())
    }

    /// Waits for an answer with this word.
    async fn receive(&self, word: [u8; 16]) -> io::Result<()> {
        const REPLY: u8 = 0;
        let expected = message(REPLY, word);
        loop {
            let mut packet = [0; 128];
            let length = self.0.recv(&mut packet).await?;
            if packet
                .get(..length)
                .is_some_and(|packet| packet.ends_with(&expected))
            {
                return Ok(());
            }
        }
    }
}

/// Builds an ICMP message with its checksum.
fn message(kind: u8, word: [u8; 16]) -> Vec<u8> {
    let mut message = vec![kind, ECHO_CODE, 0, 0, b'r', b'w', 0, 0];
    message.extend(word);
    let sum = checksum(&message);
    message.splice(2..4, sum.to_be_bytes());
    message
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_word_is_used_twice() {
        let mut seen = std::collections::BTreeSet::new();
        for (secret, serial) in [([1, 2], 1), ([1, 2], 2), ([1, 3], 1), ([2, 2], 1)] {
            let it = RevocationSecrets::new(RevocationNonce { secret, serial });
            let words: [&[u8]; 5] = [
                &it.label,
                &it.probe,
                &it.probe_proof,
                &it.echo,
                &it.echo_proof,
            ];
            for part in words.iter().flat_map(|word| word.windows(4)) {
                assert!(seen.insert(part.to_vec()), "{secret:?} {serial}");
            }
        }
    }
}
