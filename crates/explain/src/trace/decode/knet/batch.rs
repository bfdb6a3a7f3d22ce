//! Splits a captured datagram that holds a batch of knet packets.
//!
//! ringwright sends such batches with UDP segmentation offload, and a capture on the sending host
//! sees them before they are split. All packets have the same length, except that the last may be
//! shorter. That length isn't recorded, so it is found by trial.

use bytes::Bytes;
use ringwright_node::unstable::knet::crypto::BLOCK_LEN;
use ringwright_node::unstable::knet::packet::{Body, PING_LEN, Packet, RelayedData};
use ringwright_node::unstable::knet::{Cipher, Opener};
use ringwright_totem::wire::MAGIC;

use super::decrypt_packet;

/// Returns true if the bytes look like an unencrypted packet. Random bytes do so once in ten
/// million.
pub(super) fn is_clear(bytes: &[u8]) -> bool {
    // Newer versions of libknet put their protocol version into the fifth byte.
    let [1, _, _, _, 0..=8, epoch, ..] = *bytes else {
        return false;
    };
    Packet::decode(bytes).is_ok_and(|packet| match packet.body {
        Body::Data(data) | Body::RelayedData(RelayedData { data, .. }) => {
            epoch == 0 || data.channel == 0
        }
        _ => epoch == 0,
    })
}

/// Returns the packets of a readable datagram, without the HMAC of `tag` bytes that follows each.
pub(super) fn clear(payload: &Bytes, tag: usize) -> Vec<Bytes> {
    let cut = |len: usize| {
        let packets = payload.chunks(len).map(|part| payload.slice_ref(part));
        let packets = packets.map(|part| part.slice(..part.len().saturating_sub(tag)));
        packets.collect::<Vec<_>>()
    };
    let sender = &payload[2..5];
    let lens = (PING_LEN..payload.len()).filter(|&len| {
        let next = &payload[len..];
        next[0] == 1 && next.get(2..5) == Some(sender)
    });
    let mut batches = lens.map(cut);
    let batch = batches.find(|packets| packets.iter().all(|packet| is_whole(packet)));
    batch.unwrap_or_else(|| cut(payload.len()))
}

/// Returns true if the bytes look like exactly one packet, judging by the header and length.
fn is_whole(packet: &[u8]) -> bool {
    let Ok(Packet { body, .. }) = Packet::decode(packet) else {
        return false;
    };
    match body {
        Body::Data(data) if data.fragment > 1 || data.compression != 0 => true,
        Body::Data(data) => data.payload.starts_with(&MAGIC.to_le_bytes()),
        Body::Pong(pong) if pong.number != 0 => packet.len() == PING_LEN + size_of::<u32>(),
        Body::Ping(_) | Body::Pong(_) => packet.len() == PING_LEN,
        _ => false,
    }
}

/// Returns the packets of an encrypted batch, if they use the suite of the last packet that was
/// decrypted. `known` is the packet length of the last batch, which is tried first, and is updated.
pub(super) fn split_encrypted(
    opener: &Opener,
    payload: &Bytes,
    known: &mut Option<usize>,
) -> Vec<Bytes> {
    let open = |part: &[u8]| decrypt_packet(part, |bytes| opener.open_with_last_suite(bytes));
    let (suite, tag) = (opener.suite(), opener.suite().hash().tag_len());
    let has_blocks =
        |len: &usize| suite.cipher() == Cipher::None || (len - tag).is_multiple_of(BLOCK_LEN);
    let lens = (tag + 1..payload.len()).filter(has_blocks);
    let mut lens = known.iter().copied().chain(lens);
    let Some(len) = lens.find(|&len| payload.get(..len).is_some_and(|part| open(part).is_some()))
    else {
        return Vec::new();
    };
    *known = Some(len);
    payload.chunks(len).filter_map(open).collect()
}

#[cfg(test)]
mod tests {
    use ringwright_node::unstable::knet::packet::{Data, Ping};
    use ringwright_node::unstable::knet::{Credentials, Hash, Key, Slots, Suite};

    use super::*;

    /// Returns packets of one length, but for the last: two messages, a fragment and a ping.
    fn packets() -> Vec<Vec<u8>> {
        let message = [&MAGIC.to_le_bytes()[..], &[3, 0, 1, 0, 0]].concat();
        let data = |seq, fragment, payload| {
            Body::Data(Data {
                seq,
                epoch: 0x0102,
                compression: 0,
                broadcast: true,
                fragments: 1 + fragment,
                fragment,
                channel: 0,
                payload,
            })
        };
        let ping = Ping {
            link: 0,
            time: [7; 16],
            seq: 9,
            timed: true,
            number: 0,
        };
        let long = [&message[..], &[1, 0, 0, 1, 0, 0, 1, 0]].concat();
        let bodies = [
            data(7, 0, &long[..]),
            data(8, 0, &long[..]),
            data(9, 2, &long[..]),
            Body::Ping(ping),
        ];
        let encoded = bodies.map(|body| {
            let mut bytes = Vec::new();
            Packet { node: 1, body }.encode(&mut bytes);
            bytes
        });
        encoded.into()
    }

    #[test]
    fn splits_clear_train_but_not_single_packet() {
        let packets = packets();
        assert_eq!(clear(&packets.concat().into(), 0), packets);
        for packet in packets {
            assert!(is_clear(&packet));
            assert_eq!(clear(&packet.clone().into(), 0), [packet]);
        }
    }

    #[test]
    fn splits_encrypted_train_with_any_suite() {
        let key = Key::new(&[5; 200]).unwrap();
        for cipher in Cipher::ALL {
            for hash in [Hash::Md5, Hash::Sha1, Hash::Sha512] {
                let suite = Suite::new(cipher, hash).unwrap();
                let credentials = Credentials {
                    suite,
                    key: key.clone(),
                };
                let mut slots = Slots::new(Some(&credentials), &[1; 32]);
                let mut datagrams = Vec::new();
                for packet in packets() {
                    let mut sealed = Vec::new();
                    slots.encrypt(&mut sealed, |buffer| buffer.extend(&packet));
                    datagrams.push(sealed);
                }
                let mut opener = Opener::new(&key);
                for (datagram, packet) in datagrams.iter().zip(packets()) {
                    let found = decrypt_packet(datagram, |bytes| opener.open(bytes));
                    assert_eq!(found.as_deref(), Some(&packet[..]));
                    assert_eq!(opener.suite(), suite);
                }
                let mut len = None;
                let batch = split_encrypted(&opener, &datagrams.concat().into(), &mut len);
                assert_eq!(batch, packets());
                assert_eq!(len, Some(datagrams[0].len()));
                let other = Opener::new(&Key::new(&[6; 200]).unwrap());
                assert!(split_encrypted(&other, &datagrams.concat().into(), &mut None).is_empty());
            }
        }
    }
}
