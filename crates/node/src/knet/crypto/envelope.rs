//! The wire format of a packet: salt, encrypted and padded packet, HMAC of both.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt;
use core::ops::Range;

use subtle::ConstantTimeEq;

use super::salt::{SALT_LEN, Salts};
use super::{BLOCK_LEN, Cipher, Credentials, Loaded, Provider, Suite};

/// The longest HMAC in bytes.
const TAG_LEN_MAX: usize = 64;

/// One cipher, hash and key.
pub(super) struct Envelope {
    /// The cipher and the hash.
    suite: Suite,
    /// The cipher and the hash with their key; `None` for clear text.
    loaded: Option<Box<dyn Loaded>>,
}

impl fmt::Debug for Envelope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Envelope")
            .field("suite", &self.suite)
            .finish_non_exhaustive()
    }
}

impl Envelope {
    pub(super) fn new(provider: &dyn Provider, credentials: Option<&Credentials>) -> Self {
        let loaded = credentials.filter(|c| !c.suite.is_clear());
        Self {
            suite: loaded.map_or(Suite::CLEAR, |c| c.suite),
            loaded: loaded.map(|c| provider.load(c.suite, &c.key.cipher, &c.key.mac)),
        }
    }

    pub(super) fn suite(&self) -> Suite {
        self.suite
    }

    /// Appends a datagram that is not yet encrypted: salt, the packet that `write` appends,
    /// padding, and room for the HMAC. Returns the number of bytes added to the packet.
    pub(super) fn append_plaintext(
        &self,
        salts: &mut Salts,
        buffer: &mut Vec<u8>,
        write: impl FnOnce(&mut Vec<u8>),
    ) -> usize {
        let has_cipher = self.suite.cipher() != Cipher::None;
        let start = buffer.len();
        if has_cipher {
            buffer.extend_from_slice(&salts.next());
        }
        let salted = buffer.len();
        write(buffer);
        let packet_len = buffer.len() - salted;
        if has_cipher {
            let padding = BLOCK_LEN - (buffer.len() - start) % BLOCK_LEN;
            let byte = u8::try_from(padding).expect("at most 16");
            buffer.resize(buffer.len() + padding, byte);
        }
        buffer.resize(buffer.len() + self.suite.hash().tag_len(), 0);
        buffer.len() - start - packet_len
    }

    /// Encrypts and authenticates staged datagrams of `len` bytes each; the last may be shorter.
    pub(super) fn encrypt(&self, datagrams: &mut [u8], len: usize) {
        let Some(loaded) = &self.loaded else { return };
        let tag_len = self.suite.hash().tag_len();
        if self.suite.cipher() != Cipher::None {
            let parts = datagrams
                .chunks_mut(len)
                .map(|datagram| datagram.split_at_mut(datagram.len() - tag_len));
            loaded.encrypt_each(&mut parts.map(|(body, _)| body));
        }
        for datagram in datagrams.chunks_mut(len) {
            let (body, tag) = datagram.split_at_mut(datagram.len() - tag_len);
            loaded.authenticate(body, tag);
        }
    }

    /// Decrypts a datagram in place and returns the packet's range. Changes nothing if the datagram
    /// has other credentials.
    pub(super) fn open(&self, datagram: &mut [u8]) -> Option<Range<usize>> {
        if self.loaded.is_none() {
            return Some(0..datagram.len());
        }
        let len = self.authenticate(datagram)?;
        self.decrypt(&mut datagram[..len])
    }

    /// Returns the datagram's length without its HMAC if the HMAC is valid, and `None` for clear
    /// text.
    pub(super) fn authenticate(&self, datagram: &[u8]) -> Option<usize> {
        let len = datagram.len().checked_sub(self.suite.hash().tag_len())?;
        let (body, tag) = datagram.split_at(len);
        let (mut expected, mut found) = ([0; TAG_LEN_MAX], [0; TAG_LEN_MAX]);
        self.loaded
            .as_ref()?
            .authenticate(body, &mut expected[..tag.len()]);
        found[..tag.len()].copy_from_slice(tag);
        bool::from(words(&expected).ct_eq(&words(&found))).then_some(len)
    }

    /// Decrypts a datagram without its HMAC in place, as [`Self::open`] does.
    pub(super) fn decrypt(&self, body: &mut [u8]) -> Option<Range<usize>> {
        let (len, loaded) = (body.len(), self.loaded.as_ref()?);
        if self.suite.cipher() == Cipher::None {
            return is_packet(body).then_some(0..len);
        }
        let (salt, blocks) = body.split_first_chunk_mut()?;
        if blocks.is_empty() || !blocks.len().is_multiple_of(BLOCK_LEN) {
            return None;
        }
        // The first block is tried on a copy, so that a datagram with another cipher stays
        // unchanged for the next attempt.
        let mut first = *blocks.first_chunk::<BLOCK_LEN>()?;
        loaded.decrypt(salt, &mut first);
        if !is_packet(&first) {
            return None;
        }
        loaded.decrypt(salt, blocks);
        let padding = usize::from(*blocks.last()?);
        let is_padded = (1..=BLOCK_LEN).contains(&padding)
            && blocks
                .iter()
                .rev()
                .take(padding)
                .all(|&byte| usize::from(byte) == padding);
        is_padded.then(|| SALT_LEN..len - padding)
    }
}

/// Returns a padded HMAC as words, which are compared in constant time much faster than bytes.
fn words(tag: &[u8; TAG_LEN_MAX]) -> [u64; TAG_LEN_MAX / 8] {
    core::array::from_fn(|index| u64::from_ne_bytes(tag.as_chunks().0[index]))
}

/// Returns true if bytes begin with a packet's version and a plausible type.
///
/// The HMAC doesn't tell two ciphers apart when a cluster changes its cipher but keeps the key.
fn is_packet(bytes: &[u8]) -> bool {
    matches!(bytes, [1, kind, ..] if kind & 0x78 == 0 || *kind == 0x88)
}
