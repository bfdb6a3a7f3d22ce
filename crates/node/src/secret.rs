//! A cluster's [`Secret`], and how the key of the links is derived from it. Both promised crates
//! use this derivation, so their nodes can form one cluster.

use alloc::vec::Vec;
use core::fmt;

use zeroize::Zeroizing;

use crate::knet::{Credentials, Key, Suite};

/// The shortest accepted secret, in bytes.
const LEN_MIN: usize = 16;

/// Why a secret gives no key.
#[derive(Debug, thiserror::Error)]
pub enum SecretError {
    /// The secret has only this many bytes.
    #[error("the key has {0} bytes, and needs at least {LEN_MIN}")]
    TooShort(usize),
    /// corosync wouldn't accept the `authkey` either.
    #[error(transparent)]
    Authkey(crate::knet::crypto::KeyTooShort),
}

/// A cluster's secret. It is erased from memory when dropped, and never printed.
#[derive(Clone)]
pub struct Secret {
    bytes: Zeroizing<Vec<u8>>,
    /// True if the bytes are the key itself, as in corosync's file `authkey`.
    is_authkey: bool,
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Secret({} bytes)", self.bytes.len())
    }
}

impl Secret {
    /// Wraps a secret from which the key is derived.
    #[must_use]
    pub fn new(bytes: &[u8]) -> Self {
        Self {
            bytes: Zeroizing::new(bytes.to_vec()),
            is_authkey: false,
        }
    }

    pub(crate) fn authkey(bytes: &[u8]) -> Self {
        Self {
            is_authkey: true,
            ..Self::new(bytes)
        }
    }

    /// Derives the links' credentials from the secret and the cluster's name.
    ///
    /// # Errors
    /// If the secret's length is unusable.
    pub fn credentials(&self, name: &str) -> Result<Credentials, SecretError> {
        let key = match self.bytes.len() {
            _ if self.is_authkey => Key::new(&self.bytes).map_err(SecretError::Authkey)?,
            len @ ..LEN_MIN => return Err(SecretError::TooShort(len)),
            _ => Key::derive(&self.bytes, name.as_bytes()),
        };
        Ok(Credentials {
            suite: Suite::SECAUTH,
            key,
        })
    }
}
