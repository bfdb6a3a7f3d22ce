//! Detects Unicode characters that look like ASCII or are invisible, such as no-break spaces copied
//! from a web page.
//!
//! corosync only understands ASCII, so a line that looks right can be rejected or misread. The
//! parser uses this module to name the offending character, and `--fix` uses it to replace the
//! character.

use std::fmt;
use std::ops::Range;

use crate::Span;

/// A character, or a byte that is not valid UTF-8.
type Character = Result<char, u8>;

/// The appearance of a character.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Appearance {
    /// The character looks like this ASCII character.
    Like(char),
    /// The character isn't displayed at all.
    Invisible,
}

/// Look-alike characters in a part of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Lookalikes {
    /// The range from the first look-alike character to the last.
    pub(crate) span: Span,
    /// The column of the last look-alike character.
    last_column: usize,
    /// The first look-alike character.
    first: Character,
    /// What the first look-alike character looks like.
    appearance: Appearance,
    /// The number of look-alike characters.
    count: usize,
    /// True if all look-alikes are the same character.
    uniform: bool,
}

/// Finds look-alike characters in the bytes at `place`. Returns `None` if there are none.
pub(crate) fn find(bytes: &[u8], place: Span) -> Option<Lookalikes> {
    let mut found: Option<Lookalikes> = None;
    if bytes.is_ascii() {
        return None;
    }
    for (index, (at, character)) in characters(bytes).enumerate() {
        let Some(appearance) = appearance(character) else {
            continue;
        };
        let here = Span {
            column: place.column + index,
            start: place.start + at.start,
            end: place.start + at.end,
            ..place
        };
        let all = found.get_or_insert(Lookalikes {
            span: here,
            last_column: 0,
            first: character,
            appearance,
            count: 0,
            uniform: true,
        });
        all.span.end = here.end;
        all.last_column = here.column;
        all.count += 1;
        all.uniform &= all.first == character;
    }
    found
}

/// Returns the text as it appears to the reader.
pub(crate) fn displayed(bytes: &[u8]) -> String {
    let seen = characters(bytes).filter_map(|(_, character)| match appearance(character) {
        Some(Appearance::Invisible) => None,
        Some(Appearance::Like(other)) => Some(other),
        None => Some(character.unwrap_or(char::REPLACEMENT_CHARACTER)),
    });
    seen.collect()
}

/// Returns all look-alike characters with their replacements; `bytes` starts at offset `start`.
pub(crate) fn replacements(bytes: &[u8], start: usize) -> Vec<(Range<usize>, String)> {
    let seen = characters(bytes).filter_map(|(at, character)| {
        let text = match appearance(character)? {
            Appearance::Like(other) => other.to_string(),
            Appearance::Invisible => String::new(),
        };
        Some((start + at.start..start + at.end, text))
    });
    seen.collect()
}

/// Replaces look-alike whitespace and punctuation, but not letters, to detect the intended kind of
/// line. Keeps the length.
pub(crate) fn masked(line: &[u8]) -> Vec<u8> {
    let mut masked = line.to_vec();
    for (at, character) in characters(line) {
        let shown = match appearance(character) {
            Some(Appearance::Like(other)) if !other.is_ascii_alphanumeric() => other,
            Some(Appearance::Invisible) => ' ',
            _ => continue,
        };
        let first = at.start;
        masked[at].fill(b' ');
        masked[first] = u8::try_from(shown).unwrap_or(b' ');
    }
    masked
}

/// Decodes `bytes` as UTF-8, and returns each character or invalid byte with its byte range.
fn characters(bytes: &[u8]) -> impl Iterator<Item = (Range<usize>, Character)> {
    let pieces = bytes.utf8_chunks().flat_map(|chunk| {
        let valid = chunk.valid().chars().map(|c| (c.len_utf8(), Ok(c)));
        valid.chain(chunk.invalid().iter().map(|&byte| (1, Err(byte))))
    });
    let mut at = 0;
    pieces.map(move |(length, character)| {
        at += length;
        (at - length..at, character)
    })
}

/// Cyrillic and Greek letters that look like Latin letters.
const LETTERS: &str = "аеорсухіјѕһԁАВЕКМНОРСТХІЈЅοΑΒΕΖΗΙΚΜΝΟΡΤΥΧ";
/// The Latin letter that each letter of [`LETTERS`] resembles, in the same order.
const LATIN: &str = "aeopcyxijshdABEKMHOPCTXIJSoABEZHIKMNOPTYX";

/// Returns the appearance of a character, or `None` if it is not a look-alike.
fn appearance(character: Character) -> Option<Appearance> {
    match character {
        Ok(c) if c.is_ascii() => None,
        // A single 0xa0 is a no-break space in Latin-1.
        Err(0xa0)
        | Ok(
            '\u{a0}' | '\u{1680}' | '\u{2000}'..='\u{200a}' | '\u{202f}' | '\u{205f}' | '\u{3000}',
        ) => Some(Appearance::Like(' ')),
        Err(_) => None,
        Ok(
            '\u{ad}'
            | '\u{200b}'..='\u{200f}'
            | '\u{202a}'..='\u{202e}'
            | '\u{2060}'..='\u{2064}'
            | '\u{2066}'..='\u{2069}'
            | '\u{feff}',
        ) => Some(Appearance::Invisible),
        Ok('\u{2010}'..='\u{2015}' | '\u{2212}') => Some(Appearance::Like('-')),
        // Full-width forms of ASCII characters, in ASCII order.
        Ok(c @ '\u{ff01}'..='\u{ff5e}') => {
            char::from_u32(u32::from(c) - 0xfee0).map(Appearance::Like)
        }
        Ok(c) => {
            let at = LETTERS.chars().position(|letter| letter == c)?;
            LATIN.chars().nth(at).map(Appearance::Like)
        }
    }
}

/// Prints part of a sentence, such as "column 3 has a no-break space (U+00A0), which looks like a
/// blank".
impl fmt::Display for Lookalikes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (first, last) = (self.span.column, self.last_column);
        let (noun, code) = match self.first {
            Ok('\u{a0}') => ("no-break space", "(U+00A0)".to_owned()),
            Ok(c) => ("character", format!("U+{:04X}", u32::from(c))),
            Err(byte) => ("no-break space", format!("(byte {byte:02X})")),
        };
        match (self.count, self.appearance) {
            (1, Appearance::Invisible) => {
                write!(f, "column {first} has a {noun} {code}, which is invisible")
            }
            (1, Appearance::Like(' ')) => {
                write!(
                    f,
                    "column {first} has a {noun} {code}, which looks like a blank"
                )
            }
            (1, Appearance::Like(other)) => {
                write!(
                    f,
                    "column {first} has a {noun} {code}, which looks like `{other}`"
                )
            }
            (count, Appearance::Like(' ')) if self.uniform => write!(
                f,
                "columns {first} to {last} have {count} {noun}s {code}, which look like blanks"
            ),
            (count, _) => write!(
                f,
                "columns {first} to {last} have {count} characters that are not what they look like, first a {noun} {code}"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn described(text: &[u8]) -> String {
        let place = Span {
            column: 3,
            ..Span::default()
        };
        find(text, place).map_or_else(String::new, |found| found.to_string())
    }

    #[test]
    fn lookalikes_are_reported_with_their_column() {
        let table: &[(&[u8], &str, &str)] = &[
            (b"name", "name", ""),
            ("h\u{fc}per".as_bytes(), "h\u{fc}per", ""),
            (
                "a\u{a0}b".as_bytes(),
                "a b",
                "column 4 has a no-break space (U+00A0), which looks like a blank",
            ),
            (
                b"a\xa0b",
                "a b",
                "column 4 has a no-break space (byte A0), which looks like a blank",
            ),
            (
                "\u{a0} \u{a0}n".as_bytes(),
                "   n",
                "columns 3 to 5 have 2 no-break spaces (U+00A0), which look like blanks",
            ),
            (
                "to\u{200b}ken".as_bytes(),
                "token",
                "column 5 has a character U+200B, which is invisible",
            ),
            (
                "t\u{43e}ken".as_bytes(),
                "token",
                "column 4 has a character U+043E, which looks like `o`",
            ),
            (
                "n\u{2011}\u{ff11}".as_bytes(),
                "n-1",
                "columns 4 to 5 have 2 characters that are not what they look like, first a character U+2011",
            ),
        ];
        for (text, seen, said) in table {
            assert_eq!(
                (displayed(text).as_str(), described(text).as_str()),
                (*seen, *said)
            );
        }
    }

    #[test]
    fn masking_keeps_offsets() {
        let line = "\u{a0}n\u{43e}de\u{ff1a}\u{200b}1";
        let masked = masked(line.as_bytes());
        assert_eq!(masked, "  n\u{43e}de:     1".as_bytes());
        assert_eq!(masked.len(), line.len());
    }
}
