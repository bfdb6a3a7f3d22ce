//! Classifies a single line of corosync.conf, applying corosync's rules in the same order.
//!
//! The module `document` calls [`read`] for each line. For an invalid line, the result also says
//! what the line was probably meant to be, so that parsing can continue.

use core::ops::Range;

use crate::{Span, lookalike};

/// Maximum line length. corosync reads lines into a buffer of 512 bytes and rejects longer ones.
pub(crate) const LINE_BYTES_MAX: usize = 510;

/// The content of a line, with byte ranges within the line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Content {
    /// An empty line, or a line of spaces and tabs.
    Blank,
    /// A line that starts with `#`.
    Comment,
    /// `name {`, which opens a section.
    Open {
        /// The name of the section.
        name: Range<usize>,
    },
    /// `key: value`.
    Pair {
        /// The text before the first colon, without surrounding whitespace.
        key: Range<usize>,
        /// The text after the first colon, without surrounding whitespace.
        value: Range<usize>,
    },
    /// `}`, which closes a section.
    Close,
    /// A whole section on one line.
    OneLineSection {
        /// The name of the section.
        name: Range<usize>,
    },
}

/// A line that corosync rejects, and how to continue after it.
#[derive(Debug)]
pub(crate) struct BadLine {
    /// The code of the diagnostic, such as `line-too-long`.
    pub(crate) code: &'static str,
    /// The message of the diagnostic.
    pub(crate) message: String,
    /// The offending bytes within the line.
    pub(crate) at: Range<usize>,
    /// What the line was probably meant to be. Parsing continues as if it were that; `None` skips
    /// the line.
    pub(crate) recover_as: Option<Content>,
}

fn is_blank(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t')
}

/// Trims spaces and tabs at both ends of `range`.
fn trim(line: &[u8], range: Range<usize>) -> Range<usize> {
    let bytes = &line[range.clone()];
    let Some(first) = bytes.iter().position(|&b| !is_blank(b)) else {
        return range.start..range.start;
    };
    let last = bytes.iter().rposition(|&b| !is_blank(b)).unwrap_or(first);
    range.start + first..range.start + last + 1
}

fn find(line: &[u8], byte: u8) -> Option<usize> {
    line.iter().position(|&b| b == byte)
}

/// Parses a line without its newline. `last` is true if the file ends here without a newline.
pub(crate) fn read(line: &[u8], last: bool) -> Result<Content, BadLine> {
    let line = match find(line, 0) {
        // corosync sees the text before the NUL and misses the newline after it.
        Some(nul) if nul > 0 && !last => return Err(nul_byte(nul)),
        Some(nul) => &line[..nul],
        None => line,
    };
    if line.len() > LINE_BYTES_MAX {
        return Err(BadLine {
            code: "line-too-long",
            message: format!(
                "the line has {} bytes; at most {LINE_BYTES_MAX} are allowed",
                line.len()
            ),
            at: LINE_BYTES_MAX..line.len(),
            recover_as: None,
        });
    }
    let line = line.strip_suffix(b"\r").unwrap_or(line);
    let found = content(line);
    match found {
        _ if line.is_ascii() => found,
        Ok(Content::Pair { .. }) | Err(_) => read_as_displayed(line, found),
        Ok(_) => found,
    }
}

/// Handles a line with non-ASCII characters. `found` is the result of parsing its bytes literally.
///
/// If look-alike characters make the line appear to be of another kind (a full-width `#` looks like
/// a comment), this reports an error and recovers with the kind that a person would see.
/// Look-alikes inside keys and values are checked later.
fn read_as_displayed(line: &[u8], found: Result<Content, BadLine>) -> Result<Content, BadLine> {
    let place = Span {
        end: line.len(),
        ..Span::default()
    };
    let (Some(lookalikes), Ok(seen)) = (
        lookalike::find(line, place),
        content(&lookalike::masked(line)),
    ) else {
        return found;
    };
    if found.is_ok() && seen != Content::Comment {
        return found;
    }
    Err(BadLine {
        code: "look-alike",
        message: format!("{lookalikes}: corosync cannot read the line"),
        at: lookalikes.span.range(),
        recover_as: Some(seen),
    })
}

/// Classifies a line. As in corosync, `{` takes precedence over `:`, and `:` over `}`.
fn content(line: &[u8]) -> Result<Content, BadLine> {
    let text = trim(line, 0..line.len());
    if text.is_empty() {
        return Ok(Content::Blank);
    }
    if line[text.start] == b'#' {
        return Ok(Content::Comment);
    }
    if let Some(brace) = find(line, b'{') {
        return parse_section_start(line, text, brace);
    }
    if let Some(colon) = find(line, b':') {
        let (key, value) = (trim(line, 0..colon), trim(line, colon + 1..line.len()));
        return Ok(Content::Pair { key, value });
    }
    match find(line, b'}') {
        Some(_) if &line[text.clone()] == b"}" => Ok(Content::Close),
        Some(brace) => Err(text_beside_brace(line, &text, brace)),
        None => Err(single_word(line, text)),
    }
}

/// Parses a line that has a `{` at offset `brace`. `text` is the line without surrounding
/// whitespace.
fn parse_section_start(line: &[u8], text: Range<usize>, brace: usize) -> Result<Content, BadLine> {
    if text.start == brace {
        return Err(BadLine {
            code: "section-name",
            message: "a section needs a name before `{`".into(),
            at: brace..brace + 1,
            recover_as: Some(Content::Open { name: brace..brace }),
        });
    }
    let before = &line[..brace];
    let end = before
        .iter()
        .rposition(|&b| !is_blank(b) && b != b':')
        .map_or(text.start, |last| last + 1);
    let name = text.start..end.max(text.start);
    let rest = trim(line, brace + 1..line.len());
    if rest.is_empty() {
        return Ok(Content::Open { name });
    }
    let (value, whole) = (
        find(before, b':').is_some(),
        find(&line[rest.clone()], b'}').is_some(),
    );
    let message = match (value, whole) {
        (true, _) => {
            "a value cannot contain `{`: it opens a section, and nothing may follow it on its line"
        }
        (false, true) => {
            "a section cannot be on one line: its keys and its `}` need lines of their own"
        }
        (false, false) => "nothing may follow `{` on its line",
    };
    Err(BadLine {
        code: "text-after-brace",
        message: message.into(),
        at: rest,
        recover_as: match (value, whole) {
            (true, _) => None,
            (false, true) => Some(Content::OneLineSection { name }),
            (false, false) => Some(Content::Open { name }),
        },
    })
}

fn nul_byte(nul: usize) -> BadLine {
    BadLine {
        code: "nul-byte",
        message: "the line contains a NUL byte".into(),
        at: nul..nul + 1,
        recover_as: None,
    }
}

fn text_beside_brace(line: &[u8], text: &Range<usize>, brace: usize) -> BadLine {
    let before = text.start < brace;
    let at = if before {
        trim(line, text.start..brace)
    } else {
        trim(line, brace + 1..text.end)
    };
    let message = if before {
        "nothing may precede `}` on its line"
    } else {
        "nothing may follow `}` on its line"
    };
    BadLine {
        code: "text-beside-brace",
        message: message.into(),
        at,
        recover_as: Some(Content::Close),
    }
}

/// Sections whose `{` is often put on a line of its own.
const SECTIONS: [&str; 11] = [
    "totem",
    "interface",
    "nodelist",
    "node",
    "quorum",
    "device",
    "logging",
    "logger_subsys",
    "uidgid",
    "system",
    "resources",
];

/// Returns the error for a line without `{`, `:` or `}`.
fn single_word(line: &[u8], text: Range<usize>) -> BadLine {
    let word = String::from_utf8_lossy(&line[text.clone()]);
    let is_section = SECTIONS.contains(&&*word);
    let message = if is_section {
        format!("`{word}` does not open a section: its `{{` must be on the same line")
    } else {
        format!("`{word}` is neither `key: value` nor `section {{` nor `}}`")
    };
    BadLine {
        code: "not-a-key",
        message,
        at: text.clone(),
        recover_as: is_section.then_some(Content::OneLineSection { name: text }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn content(line: &str) -> String {
        match read(line.as_bytes(), false) {
            Ok(Content::Open { name }) => format!("open [{}]", &line[name]),
            Ok(Content::Pair { key, value }) => format!("[{}]=[{}]", &line[key], &line[value]),
            Ok(other) => format!("{other:?}"),
            Err(bad) => format!("{} at [{}]", bad.code, &line[bad.at]),
        }
    }

    #[test]
    fn lines_parse_as_in_corosync() {
        let table = [
            ("", "Blank"),
            (" \t\r", "Blank"),
            (" # { x: }", "Comment"),
            ("totem{", "open [totem]"),
            (" totem : {", "open [totem]"),
            ("totem : : {\t", "open [totem]"),
            (": {", "open []"),
            ("{", "section-name at [{]"),
            ("a { b: 1 }", "text-after-brace at [b: 1 }]"),
            ("a: b{c", "text-after-brace at [c]"),
            ("version: 2 # x", "[version]=[2 # x]"),
            ("version: 2 }", "[version]=[2 }]"),
            ("\tring0_addr\t:\tff::1\t\r", "[ring0_addr]=[ff::1]"),
            ("name:", "[name]=[]"),
            (": x", "[]=[x]"),
            ("foo: a\r\r", "[foo]=[a\r]"),
            ("  }\t", "Close"),
            ("} # x", "text-beside-brace at [# x]"),
            ("x }", "text-beside-brace at [x]"),
            ("}}", "text-beside-brace at [}]"),
            ("word", "not-a-key at [word]"),
            ("\u{c}", "not-a-key at [\u{c}]"),
            ("a\0b", "nul-byte at [\0]"),
            ("\0b: x", "Blank"),
            ("\u{a0}", "look-alike at [\u{a0}]"),
            ("\u{a0}# x: y", "look-alike at [\u{a0}]"),
            ("# x\u{a0}y", "Comment"),
            ("}\u{a0}", "look-alike at [\u{a0}]"),
            ("a {\u{a0}", "look-alike at [\u{a0}]"),
            ("a\u{ff1a} b", "look-alike at [\u{ff1a}]"),
            ("\u{a0}a: b", "[\u{a0}a]=[b]"),
            ("a: \u{ff5b}", "[a]=[\u{ff5b}]"),
            ("w\u{f6}rd", "not-a-key at [w\u{f6}rd]"),
        ];
        for (line, expected) in table {
            assert_eq!(content(line), expected, "{line:?}");
        }
    }

    #[test]
    fn a_line_may_have_510_bytes() {
        assert_eq!(content(&"#".repeat(510)), "Comment");
        assert_eq!(content(&"#".repeat(511)), "line-too-long at [#]");
        assert_eq!(
            content(&format!("{}\r", "#".repeat(510))),
            "line-too-long at [\r]"
        );
    }

    #[test]
    fn a_nul_ends_the_last_line() {
        assert_eq!(
            read(b"a: b\0c", true).ok(),
            Some(Content::Pair {
                key: 0..1,
                value: 3..4
            })
        );
    }
}
