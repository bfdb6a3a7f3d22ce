//! The secret key that all nodes of a cluster share: the contents of corosync's `authkey`, or a key
//! that is derived from an embedder's secret.

use alloc::vec::Vec;
use core::fmt;

use hkdf::Hkdf;
use sha2::Sha256;
use subtle::ConstantTimeEq;
use zeroize::Zeroizing;

/// Shortest key, in bytes.
pub const KEY_LEN_MIN: usize = 128;
/// Longest key, in bytes; corosync ignores what follows in a key file.
pub const KEY_LEN_MAX: usize = 4096;

/// The length of an AES-256 key, and of a derived key for HMAC-SHA-256, in bytes.
const DERIVED_LEN: usize = 32;

/// The keys of the cipher and of the MAC. They are wiped when dropped, and never printed.
#[derive(Clone)]
pub struct Key {
    /// The key of AES-256. The shorter variants of AES use its beginning.
    pub(super) cipher: Zeroizing<Vec<u8>>,
    /// The key of the HMAC.
    pub(super) mac: Zeroizing<Vec<u8>>,
}

/// The key is shorter than [`KEY_LEN_MIN`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the key has {len} bytes, and needs {KEY_LEN_MIN} to {KEY_LEN_MAX}")]
pub struct KeyTooShort {
    /// The key's length in bytes.
    pub len: usize,
}

impl Key {
    /// Takes the file's contents up to [`KEY_LEN_MAX`] bytes, as corosync does, including a line
    /// feed at the end.
    ///
    /// # Errors
    ///
    /// Returns [`KeyTooShort`] if the file has fewer than [`KEY_LEN_MIN`] bytes.
    pub fn new(file: &[u8]) -> Result<Self, KeyTooShort> {
        if file.len() < KEY_LEN_MIN {
            return Err(KeyTooShort { len: file.len() });
        }
        let len = file.len().min(KEY_LEN_MAX);
        // libknet takes both keys from the beginning of the file.
        let [cipher, mac] = [DERIVED_LEN, len].map(|len| Zeroizing::new(file[..len].to_vec()));
        Ok(Self { cipher, mac })
    }

    /// Derives independent keys for [`Suite::SECAUTH`](super::Suite::SECAUTH) from a secret of any
    /// length, by HKDF-SHA-256 (RFC 5869). Another `context` gives unrelated keys. This doesn't
    /// make a password harder to guess.
    #[must_use]
    #[expect(clippy::missing_panics_doc, reason = "the length is constant")]
    pub fn derive(secret: &[u8], context: &[u8]) -> Self {
        let hkdf = Hkdf::<Sha256>::new(Some(b"ringwright links"), secret);
        // Each label names its algorithm, so that a later suite gets keys of its own from the same
        // secret.
        let [cipher, mac] = ["aes256-cbc\0", "hmac-sha256\0"].map(|label| {
            let mut key = Zeroizing::new(alloc::vec![0; DERIVED_LEN]);
            hkdf.expand_multi_info(&[label.as_bytes(), context], &mut key)
                .expect("HKDF yields far more bytes");
            key
        });
        Self { cipher, mac }
    }
}

impl PartialEq for Key {
    /// Compares in constant time.
    fn eq(&self, other: &Self) -> bool {
        (self.cipher.ct_eq(&other.cipher) & self.mac.ct_eq(&other.mac)).into()
    }
}

impl Eq for Key {}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Key({} bytes)", self.mac.len())
    }
}
