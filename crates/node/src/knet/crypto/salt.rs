//! Generates the salts with which encrypted datagrams begin. A salt is the cipher's initialization
//! vector.

use alloc::boxed::Box;

use super::{BLOCK_LEN, Cipher, Hash, Loaded, Provider, Suite};

/// Length of a salt in bytes.
pub(crate) const SALT_LEN: usize = BLOCK_LEN;

/// Number of salts that count as recent: more than a busy node uses in a round trip.
const RECENT: u128 = 1 << 16;

/// A counter encrypted with a secret key: salts never repeat, and can't be predicted.
pub(crate) struct Salts {
    /// The cipher that turns the counter into a salt.
    cipher: Box<dyn Loaded>,
    /// The number of salts so far.
    count: u128,
}

impl Salts {
    /// Derives the salts from 32 random bytes.
    pub(crate) fn new(provider: &dyn Provider, seed: &[u8; 32]) -> Self {
        let suite = Suite {
            cipher: Cipher::Aes256,
            hash: Hash::None,
        };
        Self {
            cipher: provider.load(suite, seed, &[]),
            count: 0,
        }
    }

    pub(crate) fn next(&mut self) -> [u8; SALT_LEN] {
        let mut salt = [0; SALT_LEN];
        self.cipher.encrypt(&self.count.to_le_bytes(), &mut salt);
        self.count += 1;
        salt
    }

    /// Returns true if this node has recently generated this salt.
    pub(crate) fn is_recent(&self, mut salt: [u8; SALT_LEN]) -> bool {
        self.cipher.decrypt(&[0; BLOCK_LEN], &mut salt);
        let age = self.count.checked_sub(u128::from_le_bytes(salt));
        age.is_some_and(|age| age <= RECENT)
    }
}
