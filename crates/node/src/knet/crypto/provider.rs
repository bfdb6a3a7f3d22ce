//! The traits through which knet uses AES and HMAC. An embedder can implement them to replace the
//! default provider, for example with a certified library.

use alloc::boxed::Box;
use core::fmt;

use super::Suite;

/// Length of a block of AES in bytes.
pub const BLOCK_LEN: usize = 16;

/// An implementation of AES and HMAC. This crate provides [`RustCrypto`](super::RustCrypto).
pub trait Provider: fmt::Debug + Send {
    /// Prepares `suite` with its keys. The cipher takes as many bytes from the beginning of
    /// `cipher_key` as it needs.
    ///
    /// Copies of the key must be wiped when dropped.
    fn load(&self, suite: Suite, cipher_key: &[u8], mac_key: &[u8]) -> Box<dyn Loaded>;
}

/// A keyed cipher and hash. Methods for a part that the suite lacks are never called.
pub trait Loaded: Send {
    /// Encrypts whole blocks in place, in CBC mode.
    fn encrypt(&self, iv: &[u8; BLOCK_LEN], blocks: &mut [u8]);

    /// Encrypts several packets, each given as its initialization vector followed by whole blocks.
    ///
    /// In CBC mode each block waits for the one before it, so a processor is only kept busy by
    /// several packets at a time. By default, they are encrypted one by one.
    fn encrypt_each(&self, packets: &mut dyn Iterator<Item = &mut [u8]>) {
        for packet in packets {
            let (iv, blocks) = packet.split_first_chunk_mut().expect("an IV comes first");
            self.encrypt(iv, blocks);
        }
    }

    /// Decrypts whole blocks in place, in CBC mode.
    fn decrypt(&self, iv: &[u8; BLOCK_LEN], blocks: &mut [u8]);

    /// Writes the HMAC of `body` to `tag`, which is as long as the hash.
    fn authenticate(&self, body: &[u8], tag: &mut [u8]);
}
