//! The credentials with which a node encrypts and decrypts. While a running cluster changes its
//! key, a node accepts a second set of credentials as well.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt;
use core::ops::Range;

use super::envelope::Envelope;
use super::salt::Salts;
use super::{Cipher, Credentials, Provider, RustCrypto, Suite};
use crate::knet::stats::Stats;

/// Encrypts packets for sending, and decrypts received datagrams.
pub struct Slots {
    /// The implementation of the ciphers and hashes.
    provider: Box<dyn Provider>,
    /// The generator of salts.
    salts: Salts,
    /// The credentials with which this node sends.
    sending: Envelope,
    /// The credentials that are also accepted while the cluster changes its key.
    other: Option<Envelope>,
    /// True if `other` has the new credentials, with which this node doesn't send yet.
    is_prepared: bool,
}

impl fmt::Debug for Slots {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut slots = f.debug_struct("Slots");
        slots
            .field("sending", &self.sending)
            .field("other", &self.other);
        slots.finish_non_exhaustive()
    }
}

impl Slots {
    /// Starts with `credentials`, or with clear text. Salts derive from `seed`: 32 bytes that must
    /// be random and new at each start, or an observer learns which packets begin alike.
    #[must_use]
    pub fn new(credentials: Option<&Credentials>, seed: &[u8; 32]) -> Self {
        Self::with_provider(Box::new(RustCrypto), credentials, seed)
    }

    /// As [`Slots::new`], with another implementation of the ciphers and hashes.
    #[must_use]
    pub fn with_provider(
        provider: Box<dyn Provider>,
        credentials: Option<&Credentials>,
        seed: &[u8; 32],
    ) -> Self {
        Self {
            salts: Salts::new(&*provider, seed),
            sending: Envelope::new(&*provider, credentials),
            other: None,
            is_prepared: false,
            provider,
        }
    }

    /// Also accepts datagrams with `credentials`, or clear ones if `None`. Replaces what an earlier
    /// call added.
    pub fn prepare(&mut self, credentials: Option<&Credentials>) {
        self.other = Some(Envelope::new(&*self.provider, credentials));
        self.is_prepared = true;
    }

    /// Sends with the prepared credentials from now on, and still accepts the old ones. Returns
    /// false if none are prepared.
    pub fn switch(&mut self) -> bool {
        let Some(other) = &mut self.other else {
            return false;
        };
        if core::mem::take(&mut self.is_prepared) {
            core::mem::swap(&mut self.sending, other);
        }
        true
    }

    /// Accepts only the credentials that are used for sending.
    pub fn finish(&mut self) {
        self.other = None;
        self.is_prepared = false;
    }

    /// Returns the cipher and hash that are used for sending.
    pub fn suite(&self) -> Suite {
        self.sending.suite()
    }

    /// Returns a number that nobody can predict.
    pub(crate) fn random(&mut self) -> u16 {
        let [high, low, ..] = self.salts.next();
        u16::from_be_bytes([high, low])
    }

    /// Returns true if a recent datagram of this node may begin with these bytes. Without a cipher
    /// there is no salt to check, so the result is always true.
    pub(crate) fn may_have_sent(&self, start: &[u8]) -> bool {
        let is_recent = |salt: &_| self.salts.is_recent(*salt);
        self.suite().cipher() == Cipher::None || start.first_chunk().is_some_and(is_recent)
    }

    /// Replaces the contents of `buffer` by an encrypted datagram. `write` appends the packet.
    pub fn encrypt(&mut self, buffer: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>)) {
        self.encrypt_each(buffer, [write], &mut Stats::default());
    }

    /// Like [`Slots::encrypt`] for all fragments of a message, which is faster than encrypting them
    /// one by one. The fragments have the same length, except that the last may be shorter. Returns
    /// the length of the first datagram.
    pub(crate) fn encrypt_each(
        &mut self,
        buffer: &mut Vec<u8>,
        writes: impl IntoIterator<Item = impl FnOnce(&mut Vec<u8>)>,
        stats: &mut Stats,
    ) -> usize {
        buffer.clear();
        let mut len = None;
        for write in writes {
            let overhead = self
                .sending
                .append_plaintext(&mut self.salts, buffer, write);
            stats.encrypted += u64::from(overhead > 0);
            stats.encryption_overhead += overhead as u64;
            len.get_or_insert(buffer.len());
        }
        let len = len.unwrap_or(0).max(1);
        self.sending.encrypt(buffer, len);
        len
    }

    /// Decrypts a datagram in place and returns its packet's range; `None` if it has other
    /// credentials or was tampered with.
    ///
    /// A datagram with the prepared credentials shows that a peer already sends with them. This
    /// node then switches too, since peers may soon refuse the old ones.
    pub fn open(&mut self, datagram: &mut [u8]) -> Option<Range<usize>> {
        if self.is_prepared
            && let Some(other) = &self.other
            && !other.suite().is_clear()
            && let Some(range) = other.open(datagram)
        {
            self.switch();
            return Some(range);
        }
        // Try a cipher before clear text: fewer foreign datagrams pass for valid ones by chance.
        let (first, second) = match &self.other {
            Some(other) if self.sending.suite().cipher() == Cipher::None => {
                (other, Some(&self.sending))
            }
            other => (&self.sending, other.as_ref()),
        };
        let opened = first.open(datagram);
        opened.or_else(|| second.and_then(|envelope| envelope.open(datagram)))
    }
}
