//! Decodes and re-encodes every packet of the recorded knet rings.

use std::path::Path;
use std::sync::{Arc, Mutex};

use ringwright_node::unstable::knet::crypto::{Loaded, Provider, RustCrypto};
use ringwright_node::unstable::knet::packet::{Body, Data, Packet};
use ringwright_node::unstable::knet::{
    Cipher, Credentials, Hash, Inbox, Key, Opener, Received, Slots, Suite,
};

/// Returns the UDP payloads of a little-endian Ethernet pcap file.
pub(crate) fn datagrams(file: &str) -> Vec<Vec<u8>> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../totem/tests/data/captures");
    let pcap = std::fs::read(directory.join(file)).expect("a recording");
    let (mut rest, mut datagrams) = (&pcap[24..], Vec::new());
    while !rest.is_empty() {
        let len = u32::from_le_bytes(rest[8..12].try_into().unwrap()) as usize;
        let frame = &rest[16..16 + len];
        rest = &rest[16 + len..];
        if frame[12..14] == [8, 0] && frame[14 + 9] == 17 {
            let udp = &frame[14 + usize::from(frame[14] & 15) * 4..];
            let len = usize::from(u16::from_be_bytes([udp[4], udp[5]]));
            datagrams.push(udp[8..len].to_vec());
        }
    }
    datagrams
}

fn key() -> Key {
    Key::new(include_bytes!("data/authkey")).expect("a key")
}

/// Decodes and re-encodes a packet; also returns its type.
fn reencode(bytes: &[u8]) -> (usize, Vec<u8>) {
    let packet = Packet::decode(bytes).unwrap_or_else(|e| panic!("{e:?}: {bytes:02x?}"));
    let kind = match packet.body {
        Body::Data(_) => 0,
        Body::Ping(_) => 1,
        Body::Pong(_) => 2,
        Body::Probe(_) => 3,
        Body::Reply(_) => 4,
        _ => panic!("corosync sends no such packet"),
    };
    let mut encoded = Vec::new();
    packet.encode(&mut encoded);
    (kind, encoded)
}

#[test]
fn every_clear_packet_encodes_to_the_same_bytes() {
    let mut kinds = [0; 5];
    for file in ["boot2", "none_boot3", "links", "frag", "peer_rr"] {
        for datagram in datagrams(&format!("knet_{file}.pcap")) {
            let (kind, encoded) = reencode(&datagram);
            assert_eq!(encoded, datagram, "{file}");
            kinds[kind] += 1;
        }
    }
    assert!(kinds.iter().all(|&count| count > 5), "{kinds:?}");
}

/// A crypto provider that returns the salt of a recorded packet. This works because salts are
/// generated with a cipher that has no hash.
#[derive(Debug, Default)]
struct Recorded(Arc<Mutex<[u8; 16]>>);

impl Provider for Recorded {
    fn load(&self, suite: Suite, cipher_key: &[u8], mac_key: &[u8]) -> Box<dyn Loaded> {
        if suite.hash() == Hash::None {
            return Box::new(Recorded(self.0.clone()));
        }
        RustCrypto.load(suite, cipher_key, mac_key)
    }
}

impl Loaded for Recorded {
    fn encrypt(&self, _: &[u8; 16], blocks: &mut [u8]) {
        blocks.copy_from_slice(&*self.0.lock().unwrap());
    }

    fn decrypt(&self, _: &[u8; 16], _: &mut [u8]) {
        unreachable!("salts are only encrypted");
    }

    fn authenticate(&self, _: &[u8], _: &mut [u8]) {
        unreachable!("salts are only encrypted");
    }
}

#[test]
fn every_encrypted_packet_encodes_to_the_same_bytes() {
    let salt = Arc::<Mutex<[u8; 16]>>::default();
    let credentials = Credentials {
        suite: Suite::SECAUTH,
        key: key(),
    };
    let provider = Box::new(Recorded(salt.clone()));
    let mut slots = Slots::with_provider(provider, Some(&credentials), &[0; 32]);
    let datagrams = datagrams("knet_aes_boot3.pcap");
    assert!(datagrams.len() > 300);
    for datagram in datagrams {
        *salt.lock().unwrap() = datagram[..16].try_into().unwrap();
        let mut opened = datagram.clone();
        let range = slots.open(&mut opened).expect("the recorded key");
        let (_, packet) = reencode(&opened[range]);
        let mut encrypted = Vec::new();
        slots.encrypt(&mut encrypted, |buffer| buffer.extend_from_slice(&packet));
        assert_eq!(encrypted, datagram);
    }
}

#[test]
fn each_suite_decrypts_only_its_own_datagrams() {
    let ciphers =
        ["none", "aes128", "aes192", "aes256"].map(|name| name.parse::<Cipher>().unwrap());
    let hashes =
        ["md5", "sha1", "sha256", "sha384", "sha512"].map(|name| name.parse::<Hash>().unwrap());
    let suites = ciphers
        .iter()
        .flat_map(|&cipher| hashes.map(|hash| Suite::new(cipher, hash).unwrap()));
    let suites: Vec<_> = suites.collect();
    let slots = |suite| Slots::new(Some(&Credentials { suite, key: key() }), &[1; 32]);
    let mut encrypted = Vec::new();
    for &suite in &suites {
        for len in [7, 26, 47, 48, 49, 1400] {
            let packet = vec![1; len];
            slots(suite).encrypt(&mut encrypted, |buffer| buffer.extend_from_slice(&packet));
            for &other in &suites {
                let mut datagram = encrypted.clone();
                let opened = slots(other)
                    .open(&mut datagram)
                    .map(|range| datagram[range].to_vec());
                assert_eq!(opened.is_some(), suite == other, "{suite:?} by {other:?}");
                assert!(opened.is_none_or(|opened| opened == packet));
            }
            for place in [0, encrypted.len() / 2, encrypted.len() - 1] {
                let mut datagram = encrypted.clone();
                datagram[place] ^= 1;
                assert_eq!(slots(suite).open(&mut datagram), None, "a changed byte");
            }
        }
    }
}

#[test]
fn keys_are_never_printed() {
    let credentials = Credentials {
        suite: Suite::SECAUTH,
        key: key(),
    };
    let slots = Slots::new(Some(&credentials), &[0; 32]);
    for text in [format!("{credentials:?}"), format!("{slots:?}")] {
        assert!(text.len() < 200 && text.contains("Aes256"), "{text}");
    }
    assert!(Key::new(&[0; 127]).is_err());
}

#[test]
fn an_opener_needs_only_the_key() {
    let mut opener = Opener::new(&key());
    for cipher in Cipher::ALL {
        for hash in Hash::ALL.into_iter().filter(|&hash| hash != Hash::None) {
            let suite = Suite::new(cipher, hash).unwrap();
            let credentials = Credentials { suite, key: key() };
            let mut encrypted = Vec::new();
            let packet = [1, 0x81, 0, 1, 0, 0, 5, 6, 7];
            Slots::new(Some(&credentials), &[2; 32])
                .encrypt(&mut encrypted, |buffer| buffer.extend_from_slice(&packet));
            let mut datagram = encrypted.clone();
            let range = opener.open(&mut datagram).expect("the key");
            assert_eq!((&datagram[range], opener.suite()), (&packet[..], suite));
            let mut wrong = Opener::new(&Key::new(&[3; 256]).unwrap());
            assert_eq!(wrong.open(&mut encrypted), None);
        }
    }
}

#[test]
fn an_inbox_returns_each_message_once() {
    let mut inbox = Inbox::default();
    let data = |seq, fragment, payload| Data {
        seq,
        epoch: 0,
        compression: 0,
        broadcast: true,
        fragments: 2,
        fragment,
        channel: 0,
        payload,
    };
    assert_eq!(inbox.take(&data(7, 2, b"llo")), Ok(Received::Fragment));
    assert_eq!(
        inbox.take(&data(7, 1, b"hello")),
        Ok(Received::Message(b"hellollo"[..].into()))
    );
    assert_eq!(inbox.take(&data(7, 1, b"hello")), Ok(Received::Copy));
}
