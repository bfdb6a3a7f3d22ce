//! The names of groups, keys and quorum devices, which corosync's messages carry in fields of a
//! fixed size.

use core::cmp::Ordering;
use core::fmt;
use core::hash::{Hash, Hasher};

use bytes::Bytes;

use crate::wire::{Malformed, Reader, Writer};

/// The name of a group, key or quorum device: up to `MAX` bytes, usually but not necessarily UTF-8.
///
/// Compared and ordered by bytes. Printed lossily.
#[derive(Clone)]
#[cfg_attr(
    feature = "snapshot",
    derive(serde::Serialize, serde::Deserialize),
    serde(try_from = "Bytes", into = "Bytes")
)]
pub struct Text<const MAX: usize>(Storage);

/// Maximum length of a name that is stored inline.
const INLINE_MAX: usize = 23;

/// The bytes of a name. Each message clones its group's name several times, so a short name is
/// stored inline, where a clone needs no atomic operation.
#[derive(Clone)]
enum Storage {
    /// A name of at most [`INLINE_MAX`] bytes.
    Inline(Inline),
    /// A longer name, in a reference-counted buffer.
    Shared(Bytes),
}

/// A name padded with zeros, then its length. It is copied and compared as whole words.
#[derive(Clone, Copy)]
#[repr(align(8))]
struct Inline([u8; INLINE_MAX + 1]);

impl Inline {
    /// Takes the first `len` bytes of a longer field, in whole words.
    #[inline]
    fn from_field(field: &[u8], len: usize) -> Option<Self> {
        let len = u8::try_from(len)
            .ok()
            .filter(|&len| usize::from(len) <= INLINE_MAX)?;
        let mut bytes: [u8; INLINE_MAX + 1] = *field.first_chunk()?;
        for (index, byte) in (0..).zip(&mut bytes) {
            let padding = if usize::from(index) == INLINE_MAX {
                len
            } else {
                0
            };
            *byte = if index < len { *byte } else { padding };
        }
        Some(Self(bytes))
    }

    fn as_bytes(&self) -> &[u8] {
        let [name @ .., len] = &self.0;
        name.get(..usize::from(*len)).unwrap_or_default()
    }

    /// Returns words that are ordered as the names are.
    fn words(&self) -> impl Iterator<Item = u64> {
        self.0.as_chunks().0.iter().copied().map(u64::from_be_bytes)
    }
}

impl Storage {
    /// Stores `name` inline if it fits, and otherwise as `shared` returns it.
    fn new(name: &[u8], shared: impl FnOnce(&[u8]) -> Bytes) -> Self {
        let mut inline = Inline([0; INLINE_MAX + 1]);
        let [bytes @ .., own_len] = &mut inline.0;
        match (bytes.get_mut(..name.len()), u8::try_from(name.len())) {
            (Some(capacity), Ok(len)) => {
                capacity.copy_from_slice(name);
                *own_len = len;
                Self::Inline(inline)
            }
            _ => Self::Shared(shared(name)),
        }
    }
}

/// Error for a name that does not fit its field on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the name has {have} bytes; the limit is {max}")]
pub struct TooLong {
    /// Length of the name in bytes.
    pub have: usize,
    /// Maximum length in bytes.
    pub max: usize,
}

impl<const MAX: usize> Text<MAX> {
    /// Maximum length in bytes.
    pub const MAX: usize = MAX;

    /// Creates a name by copying `bytes`.
    ///
    /// # Errors
    ///
    /// Returns [`TooLong`] if there are more than `MAX` bytes.
    pub fn new(bytes: &[u8]) -> Result<Self, TooLong> {
        if bytes.len() > MAX {
            return Err(TooLong {
                have: bytes.len(),
                max: MAX,
            });
        }
        Ok(Self(Storage::new(bytes, Bytes::copy_from_slice)))
    }

    /// Returns the bytes without terminator or padding.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        match &self.0 {
            Storage::Inline(inline) => inline.as_bytes(),
            Storage::Shared(bytes) => bytes,
        }
    }

    /// Reads a field of `MAX` bytes and returns the first `len`; the rest is ignored.
    pub(super) fn decode(len: usize, r: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self(Storage::new(
            Self::take(len, r)?,
            Bytes::copy_from_slice,
        )))
    }

    /// Like [`Text::decode`], but shares the memory of `body`, on which the reader operates.
    #[inline]
    pub(super) fn decode_shared(
        len: usize,
        r: &mut Reader<'_>,
        body: &Bytes,
    ) -> Result<Self, Malformed> {
        let field = r.rest();
        let name = Self::take(len, r)?;
        Ok(Self(match Inline::from_field(field, len) {
            Some(inline) => Storage::Inline(inline),
            None => Storage::new(name, |name| body.slice_ref(name)),
        }))
    }

    fn take<'a>(len: usize, r: &mut Reader<'a>) -> Result<&'a [u8], Malformed> {
        let place = r.take(MAX)?;
        place.get(..len).ok_or(Malformed::Truncated {
            need: len,
            have: MAX,
        })
    }

    /// Writes `MAX` bytes, padded with zeros.
    pub(super) fn encode(&self, w: &mut Writer) {
        let name = self.as_bytes();
        w.bytes(name).zeros(MAX.saturating_sub(name.len()));
    }
}

impl<const MAX: usize> Default for Text<MAX> {
    fn default() -> Self {
        Self(Storage::Shared(Bytes::new()))
    }
}

impl<const MAX: usize> PartialEq for Text<MAX> {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl<const MAX: usize> Eq for Text<MAX> {}

impl<const MAX: usize> PartialOrd for Text<MAX> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<const MAX: usize> Ord for Text<MAX> {
    fn cmp(&self, other: &Self) -> Ordering {
        match (&self.0, &other.0) {
            (Storage::Inline(own), Storage::Inline(other)) => own.words().cmp(other.words()),
            _ => self.as_bytes().cmp(other.as_bytes()),
        }
    }
}

impl<const MAX: usize> Hash for Text<MAX> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.as_bytes().hash(state);
    }
}

#[cfg(feature = "snapshot")]
impl<const MAX: usize> From<Text<MAX>> for Bytes {
    fn from(text: Text<MAX>) -> Self {
        Self::copy_from_slice(text.as_bytes())
    }
}

#[cfg(feature = "snapshot")]
impl<const MAX: usize> TryFrom<Bytes> for Text<MAX> {
    type Error = TooLong;

    fn try_from(bytes: Bytes) -> Result<Self, TooLong> {
        Self::new(&bytes)
    }
}

impl<const MAX: usize> TryFrom<&[u8]> for Text<MAX> {
    type Error = TooLong;

    fn try_from(bytes: &[u8]) -> Result<Self, TooLong> {
        Self::new(bytes)
    }
}

impl<const MAX: usize> TryFrom<&str> for Text<MAX> {
    type Error = TooLong;

    fn try_from(text: &str) -> Result<Self, TooLong> {
        Self::new(text.as_bytes())
    }
}

impl<const MAX: usize> fmt::Display for Text<MAX> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for chunk in self.as_bytes().utf8_chunks() {
            f.write_str(chunk.valid())?;
            if !chunk.invalid().is_empty() {
                f.write_str("\u{fffd}")?;
            }
        }
        Ok(())
    }
}

impl<const MAX: usize> fmt::Debug for Text<MAX> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\"{}\"", self.as_bytes().escape_ascii())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_ordered_by_their_bytes() {
        let names: [&[u8]; 9] = [
            b"",
            b"\0",
            b"a",
            b"a\0",
            b"ab",
            b"b",
            &[b'a'; 9],
            &[b'a'; 23],
            &[b'a'; 24],
        ];
        let text = |name| Text::<128>::new(name).unwrap();
        for (a, b) in names.iter().flat_map(|a| names.map(|b| (*a, b))) {
            assert_eq!(text(a).cmp(&text(b)), a.cmp(b), "{a:?} {b:?}");
            assert_eq!(text(a).as_bytes(), a);
        }
        assert_eq!(Text::default(), text(b""));
    }
}
