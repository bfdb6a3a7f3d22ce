//! The ciphers and hashes that corosync.conf can name, and the space that each takes in a datagram.

use core::str::FromStr;

/// `totem.crypto_cipher`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Cipher {
    /// Packets are readable.
    #[default]
    None,
    /// AES with a key of 16 bytes, in CBC mode.
    Aes128,
    /// AES with a key of 24 bytes, in CBC mode.
    Aes192,
    /// AES with a key of 32 bytes, in CBC mode.
    Aes256,
}

/// `totem.crypto_hash`: the hash of the HMAC that ends each datagram.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Hash {
    /// Packets aren't authenticated.
    #[default]
    None,
    /// HMAC-MD5, 16 bytes.
    Md5,
    /// HMAC-SHA-1, 20 bytes.
    Sha1,
    /// HMAC-SHA-256, 32 bytes.
    Sha256,
    /// HMAC-SHA-384, 48 bytes.
    Sha384,
    /// HMAC-SHA-512, 64 bytes.
    Sha512,
}

/// An unsupported cipher or hash, or a combination that corosync refuses as well.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Unsupported(&'static str);

impl Cipher {
    /// All ciphers, the shortest key first.
    pub const ALL: [Self; 4] = [Self::None, Self::Aes128, Self::Aes192, Self::Aes256];

    /// corosync's name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Aes128 => "aes128",
            Self::Aes192 => "aes192",
            Self::Aes256 => "aes256",
        }
    }

    /// Length of the key in bytes.
    pub const fn key_len(self) -> usize {
        match self {
            Self::None => 0,
            Self::Aes128 => 16,
            Self::Aes192 => 24,
            Self::Aes256 => 32,
        }
    }
}

impl Hash {
    /// All hashes, the shortest first.
    pub const ALL: [Self; 6] = [
        Self::None,
        Self::Md5,
        Self::Sha1,
        Self::Sha256,
        Self::Sha384,
        Self::Sha512,
    ];

    /// corosync's name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Md5 => "md5",
            Self::Sha1 => "sha1",
            Self::Sha256 => "sha256",
            Self::Sha384 => "sha384",
            Self::Sha512 => "sha512",
        }
    }

    /// Length of the HMAC in bytes.
    pub const fn tag_len(self) -> usize {
        match self {
            Self::None => 0,
            Self::Md5 => 16,
            Self::Sha1 => 20,
            Self::Sha256 => 32,
            Self::Sha384 => 48,
            Self::Sha512 => 64,
        }
    }
}

impl FromStr for Cipher {
    type Err = Unsupported;

    fn from_str(name: &str) -> Result<Self, Unsupported> {
        let found = Self::ALL.into_iter().find(|cipher| cipher.name() == name);
        found.ok_or(Unsupported(
            "the cipher must be none, aes128, aes192 or aes256",
        ))
    }
}

impl FromStr for Hash {
    type Err = Unsupported;

    fn from_str(name: &str) -> Result<Self, Unsupported> {
        let found = Self::ALL.into_iter().find(|hash| hash.name() == name);
        found.ok_or(Unsupported(
            "the hash must be none, md5, sha1, sha256, sha384 or sha512",
        ))
    }
}

/// A cipher and a hash.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Suite {
    /// The cipher that encrypts packets.
    pub(super) cipher: Cipher,
    /// The hash of the HMAC that authenticates packets.
    pub(super) hash: Hash,
}

impl Suite {
    /// Neither encrypts nor authenticates.
    pub const CLEAR: Self = Self {
        cipher: Cipher::None,
        hash: Hash::None,
    };

    /// `secauth: on`: aes256 with sha256.
    pub const SECAUTH: Self = Self {
        cipher: Cipher::Aes256,
        hash: Hash::Sha256,
    };

    /// Combines both. A cipher needs a hash; a hash alone authenticates readable packets.
    ///
    /// # Errors
    /// For a cipher without a hash. Without the feature `all-algorithms`, also for any algorithm
    /// but AES-256 and SHA-256.
    pub const fn new(cipher: Cipher, hash: Hash) -> Result<Self, Unsupported> {
        if matches!(hash, Hash::None) && !matches!(cipher, Cipher::None) {
            return Err(Unsupported("a cipher needs a hash"));
        }
        let is_always_built = matches!(cipher, Cipher::None | Cipher::Aes256)
            && matches!(hash, Hash::None | Hash::Sha256);
        if !is_always_built && !cfg!(feature = "all-algorithms") {
            return Err(Unsupported(
                "algorithms other than aes256 and sha256 need the feature `all-algorithms` of ringwright-node",
            ));
        }
        Ok(Self { cipher, hash })
    }

    /// Returns the cipher.
    pub const fn cipher(self) -> Cipher {
        self.cipher
    }

    /// Returns the hash.
    pub const fn hash(self) -> Hash {
        self.hash
    }

    /// Returns true if packets are neither encrypted nor authenticated.
    pub const fn is_clear(self) -> bool {
        matches!(self.hash, Hash::None)
    }

    /// Returns the length of the longest packet that fits into a datagram of `datagram` bytes.
    pub(crate) const fn packet_max(self, datagram: usize) -> usize {
        let body = datagram.saturating_sub(self.hash.tag_len());
        match self.cipher {
            Cipher::None => body,
            // The padding has at least one byte.
            _ => (body.saturating_sub(super::SALT_LEN) / super::BLOCK_LEN * super::BLOCK_LEN)
                .saturating_sub(1),
        }
    }

    /// Returns the length of the datagram that carries a packet of `packet` bytes.
    pub(crate) const fn datagram_len(self, packet: usize) -> usize {
        let body = match self.cipher {
            Cipher::None => packet,
            _ => super::SALT_LEN + (packet / super::BLOCK_LEN + 1) * super::BLOCK_LEN,
        };
        body + self.hash.tag_len()
    }
}
