//! The settings for encryption and authentication, and the secret key that all nodes share.
//!
//! Only the knet transport can encrypt. This module says where the key comes from, but doesn't open
//! the key file: the caller reads it and passes its contents to [`Key::new`].

use std::fmt;
use std::ops::RangeInclusive;
use std::path::PathBuf;

use zeroize::Zeroizing;

use crate::{Cmap, Config};

/// The default path of the key file. It doesn't depend on where corosync.conf is.
const KEY_FILE: &str = "/etc/corosync/authkey";

/// Defines an enum whose variants correspond to the allowed values of a key, with conversions from
/// and to these values.
macro_rules! words {
    ($(#[$doc:meta])* $name:ident { $($(#[$variant_doc:meta])* $variant:ident = $word:literal,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum $name {
            $($(#[$variant_doc])* $variant,)*
        }

        impl $name {
            /// Returns the word used in corosync.conf.
            #[must_use]
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => $word,)*
                }
            }

            /// All values that `read` accepts.
            pub(crate) const WORDS: &[&str] = &[$($word),*];

            /// Parses a value from corosync.conf. Returns `None` if it isn't one of `WORDS`.
            pub(crate) fn read(word: &str) -> Option<Self> {
                match word {
                    $($word => Some(Self::$variant),)*
                    _ => None,
                }
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.as_str())
            }
        }
    };
}
pub(crate) use words;

words! {
    /// `crypto_cipher`: the cipher, in CBC mode.
    Cipher {
        /// Packets are not encrypted.
        None = "none",
        /// AES with the first 16 bytes of the key.
        Aes128 = "aes128",
        /// AES with the first 24 bytes of the key.
        Aes192 = "aes192",
        /// AES with the first 32 bytes of the key.
        Aes256 = "aes256",
    }
}

words! {
    /// `crypto_hash`: the hash of the HMAC, which uses the whole key.
    Hash {
        /// Packets are not authenticated; only allowed without a cipher.
        None = "none",
        /// HMAC-MD5.
        Md5 = "md5",
        /// HMAC-SHA-1.
        Sha1 = "sha1",
        /// HMAC-SHA-256.
        Sha256 = "sha256",
        /// HMAC-SHA-384.
        Sha384 = "sha384",
        /// HMAC-SHA-512.
        Sha512 = "sha512",
    }
}

/// `crypto_cipher` and `crypto_hash`, or the equivalent of `secauth: on`: aes256 with sha256. Only
/// supported by knet.
///
/// `crypto_model` selects corosync's crypto library and has no effect on the protocol.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Crypto {
    /// The cipher.
    pub cipher: Cipher,
    /// The hash; required if there is a cipher.
    pub hash: Hash,
    /// The source of the key.
    pub key: KeySource,
}

/// The source from which a node reads the key when it starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeySource {
    /// `keyfile`, default `/etc/corosync/authkey`.
    File(PathBuf),
    /// `key`, with a NUL byte appended. Ignored if `keyfile` is set.
    Text(Result<Key, KeyTooShort>),
}

/// The secret that all nodes share. It is wiped when dropped, and hidden from `Debug`.
#[derive(Clone, PartialEq, Eq)]
pub struct Key(Zeroizing<Vec<u8>>);

/// Error for a key of fewer than 128 bytes, with which no node starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the key has {bytes} bytes and needs at least {}", Key::BYTES.start())]
pub struct KeyTooShort {
    /// The length in bytes.
    pub bytes: usize,
}

impl Key {
    /// The valid lengths in bytes: no node starts with a shorter key, and excess bytes are ignored.
    pub const BYTES: RangeInclusive<u16> = 128..=4096;

    /// Creates a key from the contents of a key file. Like corosync, ignores bytes after the first
    /// 4096; a trailing newline counts.
    ///
    /// # Errors
    ///
    /// Fails if `bytes` is shorter than 128 bytes.
    pub fn new(bytes: Vec<u8>) -> Result<Self, KeyTooShort> {
        let mut bytes = Zeroizing::new(bytes);
        if bytes.len() < usize::from(*Self::BYTES.start()) {
            return Err(KeyTooShort { bytes: bytes.len() });
        }
        bytes.truncate((*Self::BYTES.end()).into());
        Ok(Self(bytes))
    }

    /// Returns the 128 to 4096 bytes.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Key({} bytes)", self.0.len())
    }
}

impl Crypto {
    /// Reads the encryption settings. Returns `None` if neither a cipher nor a hash is enabled.
    pub(crate) fn read(cmap: &Cmap) -> Option<Self> {
        // `secauth: on` only changes the defaults. An explicit `crypto_cipher` or `crypto_hash`
        // overrides them.
        let secauth = cmap.text("totem.secauth") == Some("on");
        let (cipher, hash) = if secauth {
            (Cipher::Aes256, Hash::Sha256)
        } else {
            (Cipher::None, Hash::None)
        };
        let text = |key| cmap.text(key);
        let crypto = Self {
            cipher: text("totem.crypto_cipher")
                .and_then(Cipher::read)
                .unwrap_or(cipher),
            hash: text("totem.crypto_hash")
                .and_then(Hash::read)
                .unwrap_or(hash),
            key: KeySource::read(cmap),
        };
        (crypto.cipher != Cipher::None || crypto.hash != Hash::None).then_some(crypto)
    }
}

impl Config {
    /// Returns the source of the key, even if there is no encryption.
    #[must_use]
    pub fn key_source(&self) -> KeySource {
        KeySource::read(&self.cmap)
    }
}

impl KeySource {
    fn read(cmap: &Cmap) -> Self {
        match (cmap.text("totem.keyfile"), cmap.text("totem.key")) {
            (None, Some(key)) => Self::Text(Key::new([key.as_bytes(), b"\0"].concat())),
            (file, _) => Self::File(file.unwrap_or(KEY_FILE).into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// corosync 3.1.7 with a `key: TEXT` of 127 characters formed a ring with one whose key file
    /// had TEXT and a NUL byte.
    #[test]
    fn an_inline_key_is_nul_terminated() {
        let source = |keys: &str| {
            let config = crate::parse("t", format!("totem {{\nsecauth: on\n{keys}\n}}\n")).config;
            config.totem.crypto.expect("encryption").key
        };
        let text = "k".repeat(127);
        let key = Key::new(format!("{text}\0").into_bytes()).expect("128 bytes");
        assert_eq!(source(&format!("key: {text}")), KeySource::Text(Ok(key)));
        let short = KeySource::Text(Err(KeyTooShort { bytes: 127 }));
        assert_eq!(source(&format!("key: {}", &text[1..])), short);
        let file = |path: &str| KeySource::File(path.into());
        assert_eq!(source(&format!("key: {text}\nkeyfile: /k")), file("/k"));
        assert_eq!(source(""), file("/etc/corosync/authkey"));
    }

    #[test]
    fn key_length_is_checked_and_debug_hides_the_key() {
        let length = |bytes| Key::new(vec![7; bytes]).map(|key| key.as_bytes().len());
        assert_eq!(length(127), Err(KeyTooShort { bytes: 127 }));
        assert_eq!(
            (length(128), length(4096), length(5000)),
            (Ok(128), Ok(4096), Ok(4096))
        );
        let shown = format!("{:?}", Key::new(vec![7; 128]));
        assert_eq!(shown, "Ok(Key(128 bytes))");
    }
}
