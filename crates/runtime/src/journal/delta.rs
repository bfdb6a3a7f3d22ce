//! Delta encoding for the datagrams in a journal. It keeps the journal of an idle ring small,
//! because successive tokens differ in only a few bytes.
//!
//! A delta begins with the datagram's length, followed by runs until the datagram is complete. Each
//! run has the number of bytes that equal the reference, the number of new bytes, and the new
//! bytes. All numbers are varints.

use bytes::Bytes;

use super::chain::{put_varint, take_varint};

/// The longest datagram that is delta-encoded, in bytes. Longer datagrams carry payloads, so they
/// are stored as they are, and never used as references.
const LEN_MAX: usize = 512;

/// Minimum number of consecutive equal bytes that is worth a new run.
const EQUAL_MIN: usize = 3;

/// The last short datagram of each type.
#[derive(Clone, Debug, Default)]
pub struct References([Bytes; 8]);

impl References {
    /// Encodes a datagram as a delta, or returns `None` if that wouldn't be shorter. Either way,
    /// the datagram becomes the reference for the next datagram of its type.
    pub fn encode(&mut self, datagram: &Bytes) -> Option<Vec<u8>> {
        let slot = slot(datagram)?;
        let reference = std::mem::replace(&mut self.0[slot], datagram.clone());
        let delta = delta(&reference, datagram);
        (!reference.is_empty() && delta.len() < datagram.len())
            .then(|| [&[slot.to_le_bytes()[0]], &delta[..]].concat())
    }

    /// Makes an unencoded datagram the reference for the next one.
    pub fn keep(&mut self, datagram: &Bytes) {
        if let Some(slot) = slot(datagram) {
            self.0[slot] = datagram.clone();
        }
    }

    /// Decodes a delta to the original datagram.
    pub fn decode(&mut self, encoded: &[u8]) -> Option<Bytes> {
        let (&slot, delta) = encoded.split_first()?;
        let reference = self.0.get_mut(usize::from(slot))?;
        *reference = apply_delta(reference, delta)?;
        Some(reference.clone())
    }
}

/// Returns the index of the reference for a short datagram's type.
fn slot(datagram: &[u8]) -> Option<usize> {
    // The fourth byte of a totem frame is its message type.
    let kind = *datagram.get(3)?;
    (datagram.len() <= LEN_MAX).then_some(usize::from(kind & 7))
}

/// Encodes `datagram` as its difference from `reference`.
fn delta(reference: &[u8], datagram: &[u8]) -> Vec<u8> {
    let same = |at: usize| reference.get(at).is_some_and(|byte| *byte == datagram[at]);
    let len = datagram.len();
    let mut out = Vec::new();
    put_varint(&mut out, len as u64);
    let mut at = 0;
    while at < len {
        let from = (at..len).find(|&i| !same(i)).unwrap_or(len);
        // A run of new bytes ends where enough equal bytes follow.
        let ends = |i: usize| (i..len.min(i + EQUAL_MIN)).all(same);
        let to = (from..len).find(|&i| ends(i)).unwrap_or(len);
        put_varint(&mut out, (from - at) as u64);
        put_varint(&mut out, (to - from) as u64);
        out.extend_from_slice(&datagram[from..to]);
        at = to;
    }
    out
}

/// Applies a delta to `reference`. Returns `None` if the delta is malformed.
fn apply_delta(reference: &[u8], mut delta: &[u8]) -> Option<Bytes> {
    let number = |rest: &mut &[u8]| take_varint(rest).and_then(|n| usize::try_from(n).ok());
    let len = number(&mut delta).filter(|&len| len <= LEN_MAX)?;
    let mut datagram = Vec::with_capacity(len);
    while datagram.len() < len {
        let at = datagram.len();
        let equal = number(&mut delta)?;
        datagram.extend_from_slice(reference.get(at..at.checked_add(equal)?)?);
        let new = number(&mut delta)?;
        let (new, rest) = delta.split_at_checked(new)?;
        datagram.extend_from_slice(new);
        delta = rest;
        if datagram.len() == at {
            return None; // an empty run is never written
        }
    }
    (datagram.len() == len && delta.is_empty()).then(|| datagram.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn round_trip(datagrams: &[&[u8]]) -> Vec<Option<usize>> {
        let (mut writer, mut reader) = (References::default(), References::default());
        let encode = |datagram: &&[u8]| {
            let datagram = Bytes::copy_from_slice(datagram);
            let encoded = writer.encode(&datagram);
            match &encoded {
                Some(encoded) => assert_eq!(reader.decode(encoded), Some(datagram)),
                None => reader.keep(&datagram),
            }
            encoded.map(|encoded| encoded.len())
        };
        datagrams.iter().map(encode).collect()
    }

    #[test]
    fn similar_tokens_take_few_bytes() {
        let mut token = [7; 70];
        token[3] = 0;
        let mut next = token;
        next[17] = 8;
        // The 7 bytes are: the slot, the length, 17 equal bytes, 1 new byte, its value, 52 equal
        // bytes, and 0 new bytes.
        assert_eq!(
            round_trip(&[&token, &next, &next]),
            [None, Some(7), Some(4)]
        );
    }

    #[test]
    fn datagrams_of_any_length_and_type_round_trip() {
        let long = [1; 600];
        let cases: [&[u8]; 9] = [
            b"",
            b"abc",
            b"abc\x00defgh",
            b"abc\x00defghijklmnop",
            b"abc\x00de",
            b"abc\x01defgh",
            b"xyz\x01defgh",
            &long,
            b"abc\x00defgh",
        ];
        assert_eq!(round_trip(&cases).len(), 9);
    }

    #[test]
    fn invalid_deltas_are_refused() {
        let mut references = References::default();
        references.keep(&Bytes::from_static(b"abc\0defg"));
        for wrong in [
            &b""[..],
            b"\x00",
            b"\x09\x01",
            b"\x00\x08\x09\x00",
            b"\x00\x08\x08\x01a",
            b"\x00\x08\x00\x00\x08\x00",
            b"\x00\x08\x08\x00x",
        ] {
            assert_eq!(references.decode(wrong), None, "{wrong:?}");
        }
    }
}
