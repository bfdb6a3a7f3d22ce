//! ARP over Ethernet (RFC 826), the probes of RFC 5227, and gratuitous ARP. Pure.
//!
//! ```text
//!  0  destination (6)   6  source (6)      12  0x0806
//! 14  hardware 1       16  protocol 0x0800 18  lengths 6, 4   20  operation
//! 22  sender's MAC (6) 28  sender's IP (4) 32  target's MAC (6) 38  target's IP (4)
//! ```

use std::net::Ipv4Addr;

/// An Ethernet address.
pub type Mac = [u8; 6];

/// The Ethernet type of ARP.
pub(crate) const ETHERTYPE: u16 = 0x0806;

/// Length of a frame without padding, in bytes.
pub(crate) const FRAME_BYTES: usize = 42;

/// Offset of the sender's IP address in a frame.
pub(crate) const SENDER_IP: u32 = 28;

/// The broadcast address.
pub(crate) const BROADCAST: Mac = [0xff; 6];
const REQUEST: u16 = 1;
const REPLY: u16 = 2;

/// The contents of an ARP frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Arp {
    /// [`REQUEST`] or [`REPLY`].
    operation: u16,
    sender_mac: Mac,
    /// The address that the sender claims; 0.0.0.0 in a probe.
    sender_ip: Ipv4Addr,
    /// In a reply, the MAC of the host that asked. A request doesn't use it.
    target_mac: Mac,
    /// In a request, the address whose owner is sought. In a reply, the request's sender address.
    target_ip: Ipv4Addr,
}

impl Arp {
    /// Builds a probe for the owner of `ip`. It doesn't claim the address, so no ARP cache changes.
    pub(crate) fn probe(mac: Mac, ip: Ipv4Addr) -> Self {
        Self {
            operation: REQUEST,
            sender_mac: mac,
            sender_ip: Ipv4Addr::UNSPECIFIED,
            target_mac: [0; 6],
            target_ip: ip,
        }
    }

    /// Builds a probe that carries `word`, a secret of a revocation (see [`mod@super::revoke`]), in
    /// its target MAC field. Ordinary receivers ignore that field.
    pub(crate) fn probe_with(mac: Mac, ip: Ipv4Addr, word: Mac) -> Self {
        Self {
            target_mac: word,
            ..Self::probe(mac, ip)
        }
    }

    /// Returns the owner's MAC if this frame answers a probe from `mac` and carries `word` as its
    /// target address.
    pub(crate) fn owner(&self, mac: Mac, ip: Ipv4Addr, word: [u8; 4]) -> Option<Mac> {
        let answers = (self.operation, self.sender_ip) == (REPLY, ip) && self.target_mac == mac;
        (answers && self.target_ip.octets() == word).then_some(self.sender_mac)
    }

    /// Builds a gratuitous request and a gratuitous reply for `ip`; some ARP caches only follow one
    /// of them.
    pub(crate) fn announcements(mac: Mac, ip: Ipv4Addr) -> [Self; 2] {
        [(REQUEST, [0; 6]), (REPLY, BROADCAST)].map(|(operation, target_mac)| Self {
            operation,
            sender_mac: mac,
            sender_ip: ip,
            target_mac,
            target_ip: ip,
        })
    }

    /// Returns the MAC of a host that contests `ip` with this frame: its owner, or another host
    /// probing for it (RFC 5227 section 2.1.1).
    pub(crate) fn rival(&self, ip: Ipv4Addr) -> Option<Mac> {
        let owns = self.sender_ip == ip;
        let probes =
            self.sender_ip.is_unspecified() && self.operation == REQUEST && self.target_ip == ip;
        (owns || probes).then_some(self.sender_mac)
    }

    /// Encodes the frame, addressed to `to`.
    pub(crate) fn encode(&self, to: Mac) -> [u8; FRAME_BYTES] {
        let parts: [&[u8]; 9] = [
            &to,
            &self.sender_mac,
            &ETHERTYPE.to_be_bytes(),
            &[0, 1, 8, 0, 6, 4],
            &self.operation.to_be_bytes(),
            &self.sender_mac,
            &self.sender_ip.octets(),
            &self.target_mac,
            &self.target_ip.octets(),
        ];
        let mut frame = [0; FRAME_BYTES];
        for (byte, part) in frame.iter_mut().zip(parts.concat()) {
            *byte = part;
        }
        frame
    }

    /// Decodes a frame, which may be padded. Returns `None` if it isn't ARP for IPv4 over Ethernet.
    pub(crate) fn decode(frame: &[u8]) -> Option<Self> {
        let frame: &[u8; FRAME_BYTES] = frame.first_chunk()?;
        let part = |at: usize| frame.get(at..);
        let header = part(12)?.first_chunk()?;
        if *header != [8, 6, 0, 1, 8, 0, 6, 4] {
            return None;
        }
        Some(Self {
            operation: u16::from_be_bytes(*part(20)?.first_chunk()?),
            sender_mac: *part(22)?.first_chunk()?,
            sender_ip: Ipv4Addr::from(*part(28)?.first_chunk::<4>()?),
            target_mac: *part(32)?.first_chunk()?,
            target_ip: Ipv4Addr::from(*part(38)?.first_chunk::<4>()?),
        })
    }
}

/// Formats a MAC address in the usual notation.
pub(crate) fn mac_text(mac: Mac) -> String {
    mac.map(|byte| format!("{byte:02x}")).join(":")
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINE: Mac = [2, 0, 0, 0, 0, 1];
    const OTHER: Mac = [2, 0, 0, 0, 0, 2];
    const IP: Ipv4Addr = Ipv4Addr::new(192, 168, 56, 56);

    #[test]
    fn gratuitous_request_encoding() {
        let frame = Arp::announcements(MINE, IP)[0].encode(BROADCAST);
        let expected = "ffffffffffff 020000000001 0806 0001 0800 06 04 0001 \
                        020000000001 c0a83838 000000000000 c0a83838";
        let hex = frame.map(|byte| format!("{byte:02x}")).concat();
        assert_eq!(hex, expected.replace(' ', ""));
    }

    #[test]
    fn padded_frames_round_trip() {
        let [request, reply] = Arp::announcements(MINE, IP);
        for arp in [request, reply, Arp::probe(MINE, IP)] {
            let mut frame = arp.encode(OTHER).to_vec();
            assert_eq!(Arp::decode(&frame), Some(arp));
            frame.resize(60, 0);
            assert_eq!(Arp::decode(&frame), Some(arp));
        }
    }

    #[test]
    fn truncated_and_foreign_frames_are_rejected() {
        let frame = Arp::probe(MINE, IP).encode(BROADCAST);
        for length in 0..FRAME_BYTES {
            assert_eq!(Arp::decode(&frame[..length]), None);
        }
        for at in 12..20 {
            let mut other = frame;
            other[at] ^= 0x40;
            assert_eq!(Arp::decode(&other), None);
        }
    }

    #[test]
    fn owners_and_other_probers_are_rivals() {
        let rival = |arp: Arp| arp.rival(IP);
        for arp in Arp::announcements(OTHER, IP) {
            assert_eq!(rival(arp), Some(OTHER));
        }
        assert_eq!(rival(Arp::probe(OTHER, IP)), Some(OTHER));
        let asks = Arp {
            sender_ip: Ipv4Addr::new(192, 168, 56, 1),
            ..Arp::probe(OTHER, IP)
        };
        assert_eq!(rival(asks), None);
        assert_eq!(rival(Arp::probe(OTHER, Ipv4Addr::new(10, 0, 0, 1))), None);
    }
}
