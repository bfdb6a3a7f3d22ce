//! Decrypts datagrams whose cipher and hash aren't known, by trying all combinations.
//! `ringwright trace` uses it to read packet captures.

use alloc::vec::Vec;
use core::fmt;
use core::ops::Range;

use super::envelope::Envelope;
use super::{Cipher, Credentials, Hash, Key, RustCrypto, Suite};

/// Decrypts a cluster's datagrams given only the key, for tools that read a capture.
pub struct Opener {
    /// For each hash, an envelope for each cipher. The combination that matched last comes first.
    envelopes: Vec<Vec<Envelope>>,
}

impl fmt::Debug for Opener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Opener")
            .field("suite", &self.suite())
            .finish_non_exhaustive()
    }
}

impl Opener {
    /// Prepares all ciphers and hashes.
    #[must_use]
    pub fn new(key: &Key) -> Self {
        let envelope = |cipher, hash| {
            let (suite, key) = (Suite { cipher, hash }, key.clone());
            Envelope::new(&RustCrypto, Some(&Credentials { suite, key }))
        };
        // Try clear text last: more foreign datagrams pass for valid ones by chance.
        let ciphers = |hash| {
            let ciphers = Cipher::ALL.into_iter().rev();
            ciphers.map(|cipher| envelope(cipher, hash)).collect()
        };
        let mut hashes = Hash::ALL;
        hashes.sort_by_key(|&hash| hash != Suite::SECAUTH.hash());
        let hashes = hashes.into_iter().filter(|&hash| hash != Hash::None);
        Self {
            envelopes: hashes.map(ciphers).collect(),
        }
    }

    /// Decrypts a datagram in place and returns its packet's range; `None` if it has another key.
    pub fn open(&mut self, datagram: &mut [u8]) -> Option<Range<usize>> {
        let mut hashes = self.envelopes.iter().enumerate();
        let (hash, len) = hashes
            .find_map(|(index, ciphers)| Some((index, ciphers[0].authenticate(datagram)?)))?;
        let ciphers = &mut self.envelopes[hash];
        let mut each = ciphers.iter().enumerate();
        let (cipher, range) =
            each.find_map(|(index, cipher)| Some((index, cipher.decrypt(&mut datagram[..len])?)))?;
        ciphers.swap(0, cipher);
        self.envelopes.swap(0, hash);
        Some(range)
    }

    /// As [`Opener::open`], but tries only the cipher and hash of the last datagram, which is
    /// faster.
    pub fn open_with_last_suite(&self, datagram: &mut [u8]) -> Option<Range<usize>> {
        self.envelopes[0][0].open(datagram)
    }

    /// Returns the cipher and hash of the last datagram that was decrypted; at first, those of
    /// `secauth`.
    pub fn suite(&self) -> Suite {
        self.envelopes[0][0].suite()
    }
}
