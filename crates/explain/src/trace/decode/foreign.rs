//! Describes datagrams that are neither Totem nor knet.
//!
//! The module `record` uses it to tell foreign traffic from malformed Totem frames.

use ringwright_totem::wire::{Foreign, Malformed};

/// Describes a datagram without Totem's magic number; returns `None` for malformed Totem datagrams.
pub(super) fn name(error: &Malformed) -> Option<&'static str> {
    match error {
        Malformed::Foreign(Foreign::BigEndian) => Some("a big-endian totem sender"),
        Malformed::Foreign(_) => Some("unknown bytes"),
        _ => None,
    }
}
