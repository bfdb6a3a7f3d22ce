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
    /// Returns a 32-bit fingerprint by which nodes can compare their credentials without revealing
    /// them.
    #[must_use]
    pub fn fingerprint(&self) -> u32 {
        let mut digest = Sha256::new();
        // Different releases compare and store this number, so it must not depend on the names of
        // our types.
        digest.update(self.suite.cipher.name());
        digest.update(self.suite.hash.name());
        digest.update(&self.key.mac);
        let digest = digest.finalize();
        u32::from_be_bytes([digest[0], digest[1], digest[2], digest[3]])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn derived(suite: Suite) -> Credentials {
        Credentials {
            suite,
            key: Key::derive(b"0123456789abcdef", b"shop"),
        }
    }

    /// The expected keys are from `openssl kdf` 3.0. A release that derives other keys can't join
    /// this release's clusters.
    #[test]
    fn derived_keys_and_their_fingerprint_never_change() {
        let credentials = derived(Suite::SECAUTH);
        assert_eq!(
            credentials.key.cipher[..8],
            [10, 40, 206, 156, 214, 90, 75, 137]
        );
        assert_eq!(
            credentials.key.mac[..8],
            [223, 148, 142, 48, 188, 218, 191, 171]
        );
        assert_eq!(credentials.fingerprint().to_be_bytes(), [62, 104, 95, 197]);
    }

    #[cfg(feature = "all-algorithms")]
    #[test]
    fn another_suite_is_offered_like_another_key() {
        let [old, new] = [
            Suite::SECAUTH,
            Suite::new(Cipher::Aes128, Hash::Sha512).unwrap(),
        ]
        .map(derived);
        assert_ne!(old.fingerprint(), new.fingerprint());
        let [mut first, mut second] = [1, 2].map(|seed| Slots::new(Some(&old), &[seed; 32]));
        let arrives = |from: &mut Slots, to: &mut Slots| {
            let mut datagram = alloc::vec::Vec::new();
            from.encrypt(&mut datagram, |packet| packet.extend([1; 40]));
            to.open(&mut datagram).is_some()
        };
        first.prepare(Some(&new));
        assert!(arrives(&mut first, &mut second) && arrives(&mut second, &mut first));
        second.prepare(Some(&new));
        assert!(first.switch() && arrives(&mut first, &mut second));
        assert_eq!(second.suite(), new.suite);
    }
}
