//! The hash over all events and datagrams of a run.
//!
//! [`History`](crate::History) updates it as the run goes on. Tests compare digests to show that a
//! seed is reproducible, or that a refactoring hasn't changed any behaviour.

use std::fmt::{self, Write};

/// A hash over 64 bits: FNV-1a, eight bytes at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Digest(pub u64);

impl Default for Digest {
    fn default() -> Self {
        Self(0xCBF2_9CE4_8422_2325)
    }
}

impl Digest {
    /// Adds some bytes.
    pub fn bytes(&mut self, bytes: &[u8]) {
        let (words, rest) = bytes.as_chunks();
        for word in words {
            self.number(u64::from_le_bytes(*word));
        }
        if !rest.is_empty() {
            let mut last = [0; 8];
            last[..rest.len()].copy_from_slice(rest);
            // The length distinguishes missing bytes from zeros.
            self.number(u64::from_le_bytes(last) ^ (bytes.len() as u64) << 56);
        }
    }

    /// Adds a number.
    pub fn number(&mut self, number: u64) {
        self.0 = (self.0 ^ number).wrapping_mul(0x0100_0000_01B3);
        // Mixes the high bits into the low bits of the next product.
        self.0 ^= self.0 >> 32;
    }
}

impl Write for Digest {
    fn write_str(&mut self, s: &str) -> fmt::Result {
        self.bytes(s.as_bytes());
        Ok(())
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}
