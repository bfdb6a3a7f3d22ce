//! Reads the beginning of a part of a journal: the first line with the format, and the head record.
//! The recorder needs it to number the parts, and a reader continues from it.

use serde::de::DeserializeOwned;

use super::chain::{Chain, Found};
use super::error::Damage;
use super::head::{FORMAT, Head};
use super::part::{MAGIC, kind};

/// Maximum length of the first line, in bytes.
const LINE_MAX: usize = 128;

/// The beginning of a part.
pub struct Opening {
    /// The version of ringwright that wrote the part.
    pub version: String,
    /// The part's first record.
    pub head: Head,
    /// The running checksum after the head.
    pub chain: Chain,
    /// The offset of the next record, in bytes.
    pub offset: usize,
}

impl Opening {
    /// Reads the first line and the head from a part's bytes.
    ///
    /// # Errors
    ///
    /// Fails if the bytes aren't a journal, have another format, or have a damaged head.
    pub fn read(bytes: &[u8]) -> Result<Self, Damage> {
        let line = bytes.iter().take(LINE_MAX).position(|&byte| byte == b'\n');
        let line = line.and_then(|end| std::str::from_utf8(&bytes[..end]).ok());
        let line = line.ok_or(Damage::NotAJournal)?;
        let (format, version) = line
            .strip_prefix(MAGIC)
            .and_then(|rest| rest.split_once(' '))
            .ok_or(Damage::NotAJournal)?;
        let format = format.parse().map_err(|_| Damage::NotAJournal)?;
        if format != FORMAT {
            return Err(Damage::Format {
                format,
                version: version.to_owned(),
            });
        }
        let mut chain = Chain::new();
        let start = line.len() + 1;
        let damaged = |why: &str| Damage::Record {
            offset: start,
            number: 0,
            why: why.to_owned(),
        };
        let (head, offset) = match chain.read(bytes, start) {
            Found::Record {
                kind: kind::HEAD,
                body,
                end,
            } => (decoded(body).map_err(|why| damaged(&why))?, end),
            Found::Record { .. } => return Err(damaged("the first record is not a head")),
            Found::Damaged(why) => return Err(damaged(why)),
            Found::End | Found::Torn => return Err(damaged("the head is truncated")),
        };
        Ok(Self {
            version: version.to_owned(),
            head,
            chain,
            offset,
        })
    }
}

/// Decodes a CBOR value, which must fill the whole body.
///
/// # Errors
///
/// Returns a message if the value is malformed, or if bytes follow it.
pub fn decoded<T: DeserializeOwned>(mut body: &[u8]) -> Result<T, String> {
    let value = ciborium::from_reader(&mut body).map_err(|error| match error {
        ciborium::de::Error::Semantic(_, why) => why,
        ciborium::de::Error::Io(_) => "unexpected end".to_owned(),
        other => other.to_string(),
    })?;
    if body.is_empty() {
        Ok(value)
    } else {
        Err(format!("{} trailing bytes", body.len()))
    }
}
