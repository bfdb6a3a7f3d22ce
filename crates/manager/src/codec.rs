//! The binary encoding (postcard) of the managers' messages and of the shared state.
//!
//! Members compare digests of these bytes to find out whether their states are equal, so only
//! ordered maps and sets may be encoded.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

/// Encodes a value with postcard.
pub(crate) fn encode(value: &impl Serialize) -> Vec<u8> {
    postcard::to_allocvec(value).expect("serialization to a vector never fails")
}

/// Decodes a value. Returns `None` if the bytes end early or are invalid. Extra bytes, which a
/// later version may have appended, are ignored.
pub(crate) fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Option<T> {
    postcard::from_bytes(bytes).ok()
}

/// Returns the 64-bit FNV-1a hash. It detects accidental differences, but doesn't protect against
/// an attacker.
pub(super) fn fnv(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0000_0100_0000_01b3)
    })
}
