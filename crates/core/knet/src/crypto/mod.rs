//! Encryption and authentication, compatible with libknet's nss and openssl modules.

mod envelope;
mod interleaved;
mod key;
#[cfg(feature = "all-algorithms")]
mod opener;
mod provider;
mod rust_crypto;
mod salt;
mod slots;
mod suite;

use sha2::{Digest, Sha256};

pub use key::{KEY_LEN_MAX, KEY_LEN_MIN, Key, KeyTooShort};
#[cfg(feature = "all-algorithms")]
pub use opener::Opener;
pub use provider::{BLOCK_LEN, Loaded, Provider};
pub use rust_crypto::RustCrypto;
pub use slots::Slots;
pub use suite::{Cipher, Hash, Suite, Unsupported};

pub(crate) use salt::SALT_LEN;

/// A cipher, a hash and a key. All nodes of a ring must use the same credentials.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Credentials {
    /// Cipher and hash.
    pub suite: Suite,
    /// The key.
    pub key: Key,
}

impl Credentials {
    /// Returns a 32-bit fingerprint by which nodes can compare their credentials without revealing them.
    #[must_use]
    pub fn fingerprint(&self) -> u32 {
        let mut digest = Sha256::new();
        digest.update(alloc::format!("{:?}", self.suite));
        digest.update(self.key.bytes());
        let digest = digest.finalize();
        u32::from_be_bytes([digest[0], digest[1], digest[2], digest[3]])
    }
}
