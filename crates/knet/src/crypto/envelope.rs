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
    suite: Suite,
    /// `None` for clear text.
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
            loaded: loaded.map(|c| provider.load(c.suite, c.key.bytes())),
        }
    }

    pub(super) fn suite(&self) -> Suite {
        self.suite
    }

    /// Number of bytes to reserve before a packet.
    pub(super) fn headroom(&self) -> usize {
        if self.suite.cipher() == Cipher::None {
            0
        } else {
            SALT_LEN
        }
    }

    /// Turns a packet, after its [`Self::headroom`], into a datagram.
    pub(super) fn seal(&self, salts: &mut Salts, buffer: &mut Vec<u8>) {
        let Some(loaded) = &self.loaded else { return };
        if self.suite.cipher() != Cipher::None {
            let padding = BLOCK_LEN - (buffer.len() - SALT_LEN) % BLOCK_LEN;
            let byte = u8::try_from(padding).expect("at most 16");
            buffer.resize(buffer.len() + padding, byte);
            let (place, blocks) = buffer.split_first_chunk_mut().expect("room for a salt");
            *place = salts.next();
            loaded.encrypt(place, blocks);
        }
        let len = buffer.len();
        buffer.resize(len + self.suite.hash().tag_len(), 0);
        let (body, tag) = buffer.split_at_mut(len);
        loaded.authenticate(body, tag);
    }

    /// Decrypts a datagram in place and returns the packet's range. Changes nothing if the datagram has other credentials.
    pub(super) fn open(&self, datagram: &mut [u8]) -> Option<Range<usize>> {
        if self.loaded.is_none() {
            return Some(0..datagram.len());
        }
        let len = self.authenticate(datagram)?;
        self.decrypt(&mut datagram[..len])
    }

    /// Returns the datagram's length without its HMAC if the HMAC is valid, and `None` for clear text.
    pub(super) fn authenticate(&self, datagram: &[u8]) -> Option<usize> {
        let len = datagram.len().checked_sub(self.suite.hash().tag_len())?;
        let (body, tag) = datagram.split_at(len);
        let mut expected = [0; TAG_LEN_MAX];
        let expected = &mut expected[..tag.len()];
        self.loaded.as_ref()?.authenticate(body, expected);
        bool::from(expected.ct_eq(tag)).then_some(len)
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

/// Returns true if bytes begin with a packet's version and a plausible type.
///
/// The HMAC doesn't tell two ciphers apart when a cluster changes its cipher but keeps the key.
fn is_packet(bytes: &[u8]) -> bool {
    matches!(bytes, [1, kind, ..] if kind & 0x78 == 0 || *kind == 0x88)
}
