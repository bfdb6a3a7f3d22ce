//! The secret key that all nodes of a cluster share: the contents of corosync's `authkey`, or a key that is derived from an embedder's
//! secret.

use alloc::vec::Vec;
use core::fmt;

use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;
use subtle::ConstantTimeEq;
use zeroize::Zeroizing;

/// Shortest key, in bytes.
pub const KEY_LEN_MIN: usize = 128;
/// Longest key, in bytes; corosync ignores what follows in a key file.
pub const KEY_LEN_MAX: usize = 4096;

/// The contents of corosync's key file. It is wiped when dropped, and never printed.
#[derive(Clone)]
pub struct Key(Zeroizing<Vec<u8>>);

/// The key is shorter than [`KEY_LEN_MIN`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the key has {len} bytes, and needs {KEY_LEN_MIN} to {KEY_LEN_MAX}")]
pub struct KeyTooShort {
    /// The key's length in bytes.
    pub len: usize,
}

impl Key {
    /// Takes the file's contents up to [`KEY_LEN_MAX`] bytes, as corosync does, including a line feed at the end.
    ///
    /// # Errors
    ///
    /// Returns [`KeyTooShort`] if the file has fewer than [`KEY_LEN_MIN`] bytes.
    pub fn new(file: &[u8]) -> Result<Self, KeyTooShort> {
        if file.len() < KEY_LEN_MIN {
            return Err(KeyTooShort { len: file.len() });
        }
        let len = file.len().min(KEY_LEN_MAX);
        Ok(Self(Zeroizing::new(file[..len].to_vec())))
    }

    /// Derives a key from a secret of any length, by HMAC-SHA-256 in counter mode (NIST SP 800-108). Another `context` gives an unrelated
    /// key. This doesn't make a password harder to guess.
    #[must_use]
    #[expect(clippy::missing_panics_doc, reason = "HMAC takes any key")]
    pub fn derive(secret: &[u8], context: &[u8]) -> Self {
        let mut bytes = Zeroizing::new(Vec::with_capacity(KEY_LEN_MIN));
        for counter in (1..=u8::MAX).take(KEY_LEN_MIN / 32) {
            let mac = Hmac::<Sha256>::new_from_slice(secret).expect("HMAC takes any key");
            bytes.extend(
                mac.chain_update([counter])
                    .chain_update(context)
                    .finalize()
                    .into_bytes(),
            );
        }
        Self(bytes)
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.0
    }
}

impl PartialEq for Key {
    /// Compares in constant time.
    fn eq(&self, other: &Self) -> bool {
        self.0.ct_eq(&other.0).into()
    }
}

impl Eq for Key {}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Key({} bytes)", self.0.len())
    }
}
