//! String interning for the XML reader. A large status repeats the same names and values thousands
//! of times, so equal strings share one allocation.

use alloc::vec;
use alloc::vec::Vec;

use super::Text;

/// Maximum length of interned texts: longer ones are rarely repeated.
const BYTES_MAX: usize = 128;

const SLOTS_MIN: usize = 1024;

/// The texts seen so far, in an open-addressing hash table that is at most half full.
///
/// Histories of different nodes name the same resources in the same order. Each text is therefore
/// first compared with the one that followed the previous text last time, which usually avoids
/// hashing.
pub(crate) struct Interner {
    /// The interned texts, in the order in which they were first seen.
    texts: Vec<InternedText>,
    /// The shared empty text.
    empty: Text,
    /// The index in `texts` of the text that was returned last.
    last: usize,
    /// The hash table. Each used slot has the hash of a text and its index in `texts`.
    slots: Vec<Option<(u32, u32)>>,
}

/// An interned text.
struct InternedText {
    /// The text itself.
    text: Text,
    /// Index of the text that followed it last time.
    next: u32,
}

impl Interner {
    pub(crate) fn new() -> Self {
        Self {
            texts: Vec::new(),
            empty: Text::from(""),
            last: 0,
            slots: vec![None; SLOTS_MIN],
        }
    }

    pub(crate) fn empty(&self) -> Text {
        Text::clone(&self.empty)
    }

    /// Returns a shared copy of `text`.
    pub(crate) fn text(&mut self, text: &str) -> Text {
        if text.is_empty() {
            return self.empty();
        }
        if text.len() > BYTES_MAX {
            return Text::from(text);
        }
        if let Some(last) = self.texts.get(self.last) {
            let next = last.next as usize;
            let expected = &self.texts[next].text;
            if **expected == *text {
                self.last = next;
                return Text::clone(expected);
            }
        }
        self.intern_by_hash(text)
    }

    fn intern_by_hash(&mut self, value: &str) -> Text {
        let hash = hash(value.as_bytes());
        let slot = self.slot(hash, |known| *known == *value);
        let place = if let Some((_, place)) = self.slots[slot] {
            place
        } else {
            let Ok(place) = u32::try_from(self.texts.len()) else {
                return Text::from(value);
            };
            self.slots[slot] = Some((hash, place));
            let (text, next) = (Text::from(value), place);
            self.texts.push(InternedText { text, next });
            if self.texts.len() * 2 > self.slots.len() {
                self.grow();
            }
            place
        };
        if let Some(last) = self.texts.get_mut(self.last) {
            last.next = place;
        }
        self.last = place as usize;
        Text::clone(&self.texts[self.last].text)
    }

    /// Returns the slot of a text, or the free slot for it.
    fn slot(&self, hash: u32, is: impl Fn(&str) -> bool) -> usize {
        let mask = self.slots.len() - 1;
        let mut slot = hash as usize & mask;
        while let Some((known, place)) = self.slots[slot] {
            if known == hash && is(&self.texts[place as usize].text) {
                break;
            }
            slot = (slot + 1) & mask;
        }
        slot
    }

    fn grow(&mut self) {
        let larger = vec![None; self.slots.len() * 4];
        let old = core::mem::replace(&mut self.slots, larger);
        for (hash, place) in old.into_iter().flatten() {
            let slot = self.slot(hash, |_| false);
            self.slots[slot] = Some((hash, place));
        }
    }
}

/// Hashes eight bytes at a time. It only affects the speed of lookups.
fn hash(bytes: &[u8]) -> u32 {
    const FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;
    let mut hash = bytes.len() as u64;
    let mut mix = |word: [u8; 8]| {
        hash = (hash.rotate_left(23) ^ u64::from_le_bytes(word)).wrapping_mul(FACTOR);
    };
    let (words, rest) = bytes.as_chunks::<8>();
    for word in words {
        mix(*word);
    }
    let mut last = [0; 8];
    last[..rest.len()].copy_from_slice(rest);
    mix(last);
    u32::try_from((hash ^ (hash >> 32)) & 0xffff_ffff).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;

    #[test]
    fn equal_texts_are_shared() {
        let mut interner = Interner::new();
        let first: Vec<Text> = (0..5000)
            .map(|n| interner.text(&format!("text {n}")))
            .collect();
        for (n, text) in first
            .iter()
            .enumerate()
            .chain(first.iter().enumerate().rev())
        {
            let again = interner.text(&format!("text {n}"));
            assert!(Text::ptr_eq(text, &again), "{text}");
        }
    }
}
