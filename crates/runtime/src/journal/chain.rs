//! The framing of a journal's records. Each record's checksum is seeded with the checksum of the
//! record before it, so that a missing or misplaced record is detected.
//!
//! `PartWriter` writes records through a [`Chain`], and `ringwright-explain` reads them through
//! one.

use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Maximum accepted record length in bytes: longer than any snapshot.
const BODY_MAX: u64 = 1 << 30;

/// Seed of the first record's checksum.
const SEED: u64 = 0;

/// The running checksum.
#[derive(Clone, Copy, Debug)]
pub struct Chain(u64);

/// Result of reading at an offset in a part.
#[derive(Debug)]
pub enum Found<'a> {
    /// A valid record.
    Record {
        /// The record's kind; see [`kind`](super::kind).
        kind: u8,
        /// The record's body.
        body: &'a [u8],
        /// The offset of the next record, in bytes.
        end: usize,
    },
    /// End of the part.
    End,
    /// A partial record, or zeros, up to the end of the file.
    Torn,
    /// Data that the writer can't have produced, with a description of the damage.
    Damaged(&'static str),
}

impl Chain {
    pub(super) fn new() -> Self {
        Self(SEED)
    }

    /// Appends a record to `out`.
    pub fn write(&mut self, kind: u8, body: &[u8], out: &mut Vec<u8>) {
        let start = out.len();
        out.push(kind);
        put_varint(out, body.len() as u64);
        out.push(check(&out[start..]));
        out.extend_from_slice(body);
        self.0 = xxh3_64_with_seed(&out[start..], self.0);
        let [a, b, c, d, ..] = self.0.to_le_bytes();
        out.extend_from_slice(&[a, b, c, d]);
    }

    /// Reads the record at `offset`, and advances the running checksum if the record is valid.
    pub fn read<'a>(&mut self, bytes: &'a [u8], offset: usize) -> Found<'a> {
        let rest = bytes.get(offset..).unwrap_or(&[]);
        let Some((&kind, after)) = rest.split_first() else {
            return Found::End;
        };
        if is_all_zero(rest) {
            return Found::Torn;
        }
        let mut body = after;
        let Some(len) = take_varint(&mut body) else {
            // A length has at most ten bytes; a longer one is damaged.
            return if after.len() < 10 {
                Found::Torn
            } else {
                Found::Damaged("invalid length")
            };
        };
        let header = rest.len() - body.len();
        let Some((&stored, body)) = body.split_first() else {
            return Found::Torn;
        };
        // The header has its own check byte. Otherwise a damaged length could point past the end of
        // the file, and pass for a torn record.
        if stored != check(&rest[..header]) || len > BODY_MAX {
            return if stored == 0 && is_all_zero(body) {
                Found::Torn
            } else {
                Found::Damaged("damaged length")
            };
        }
        let len = usize::try_from(len).unwrap_or(usize::MAX);
        let Some((body, tail)) = body.split_at_checked(len) else {
            return Found::Torn;
        };
        let Some((sum, tail)) = tail.split_first_chunk::<4>() else {
            return Found::Torn;
        };
        let expected = xxh3_64_with_seed(&rest[..header + 1 + len], self.0);
        if expected.to_le_bytes()[..4] != *sum {
            // A record that is followed only by zeros was being written when the power failed.
            let unwritten = is_all_zero(tail) && (!tail.is_empty() || is_all_zero(sum));
            return if unwritten {
                Found::Torn
            } else {
                Found::Damaged("checksum mismatch: the record is damaged or misplaced")
            };
        }
        self.0 = expected;
        Found::Record {
            kind,
            body,
            end: bytes.len() - tail.len(),
        }
    }
}

/// Returns true if all bytes are zero, as in pages that were never written because of a power
/// failure.
fn is_all_zero(bytes: &[u8]) -> bool {
    bytes.iter().all(|&byte| byte == 0)
}

/// Returns the check byte of a record's kind and length.
fn check(header: &[u8]) -> u8 {
    // The lowest bit is set so that the byte is never zero, as unwritten data is.
    xxh3_64_with_seed(header, 1).to_le_bytes()[0] | 1
}

/// Appends a varint: seven bits per byte, lowest first, with the highest bit set in all bytes but
/// the last.
pub fn put_varint(out: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        out.push(number.to_le_bytes()[0] | 0x80);
        number >>= 7;
    }
    out.push(number.to_le_bytes()[0]);
}

/// Reads a varint from the front of `from`. Returns `None` and consumes nothing if it is incomplete
/// or has more than 64 bits.
pub fn take_varint(from: &mut &[u8]) -> Option<u64> {
    let mut number = 0_u64;
    for (index, &byte) in from.iter().enumerate().take(10) {
        let part = u64::from(byte & 0x7f);
        if index == 9 && part > 1 {
            return None;
        }
        number |= part << (7 * index);
        if byte & 0x80 == 0 {
            *from = &from[index + 1..];
            return Some(number);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn varints_round_trip() {
        let powers = (0..64).map(|bit| 1_u64 << bit);
        let numbers = powers.flat_map(|n| [n - 1, n, n + 1]).chain([u64::MAX]);
        for number in numbers {
            let mut bytes = Vec::new();
            put_varint(&mut bytes, number);
            let mut rest = bytes.as_slice();
            assert_eq!((take_varint(&mut rest), rest.len()), (Some(number), 0));
            for len in 0..bytes.len() {
                assert_eq!(
                    take_varint(&mut &bytes[..len]),
                    None,
                    "{number} cut to {len}"
                );
            }
        }
        assert_eq!(take_varint(&mut [0xff_u8; 10].as_slice()), None);
    }

    #[test]
    fn misplaced_records_are_detected() {
        let mut chain = Chain::new();
        let mut bytes = Vec::new();
        let mut ends = vec![0];
        for body in ["one", "two"] {
            chain.write(3, body.as_bytes(), &mut bytes);
            ends.push(bytes.len());
        }
        let (one, two) = (&bytes[..ends[1]], &bytes[ends[1]..]);
        for wrong in [two.to_vec(), [one, one].concat(), [two, one].concat()] {
            let mut chain = Chain::new();
            let first = chain.read(&wrong, 0);
            let found = match first {
                Found::Record { end, .. } => chain.read(&wrong, end),
                other => other,
            };
            assert!(matches!(found, Found::Damaged(_)), "{found:?}");
        }
    }
}
