//! Encoding of messages and the shared state. Members compare digests of these bytes, so only ordered maps and sets are encoded.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

pub(crate) fn encode(value: &impl Serialize) -> Vec<u8> {
    postcard::to_allocvec(value).expect("serialization to a vector never fails")
}

/// Returns `None` if the bytes end early or are invalid. Whatever a later version has appended is ignored.
pub(crate) fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Option<T> {
    postcard::from_bytes(bytes).ok()
}

/// 64-bit FNV-1a. Distinguishes contents, but doesn't protect against attacks.
pub(super) fn fnv(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0000_0100_0000_01b3)
    })
}
