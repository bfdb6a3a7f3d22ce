//! Lossless representation of a corosync.conf: every line with its bytes and location.
//!
//! This is the first stage of parsing. It classifies each line with the module `line`, and matches
//! the braces. Because no byte is lost, `ringwright check --fix` can edit a file and keep its
//! comments and layout.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use crate::diagnostic::Report;
use crate::line::{self, Content};
use crate::{Diagnostic, Span, lookalike, schema};

/// A lossless corosync.conf: the bytes of all [`Line`]s in order are the file.
///
/// Sections can nest to any depth, so the tree is stored flat: each line refers to the line that
/// opened its section. Source: the parser of corosync 3.1.7, as measured.
///
/// # Examples
///
/// ```
/// use ringwright_conf::{Document, LineKind};
///
/// let text = "# a comment\ntotem {\n  version: 2\n}\n";
/// let (document, diagnostics) = Document::parse("corosync.conf", text);
/// assert!(diagnostics.is_empty());
/// assert_eq!(document.lines()[0].kind, LineKind::Comment);
/// assert_eq!(document.to_bytes(), text.as_bytes());
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Document {
    /// The file name, for diagnostics.
    name: Arc<str>,
    /// The contents of the file.
    bytes: Vec<u8>,
    /// All lines, in order. Their spans refer to `bytes`.
    lines: Vec<Line>,
    /// True if every `{` has a matching `}`, and vice versa.
    balanced: bool,
}

/// A line of a [`Document`]. Line indices start at 0; `span.line` starts at 1.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// The whole line including its newline.
    pub span: Span,
    /// Index of the line that opened the enclosing section; `None` at the top level. A `}` belongs
    /// to the section it closes.
    pub section: Option<usize>,
    /// The parsed content.
    pub kind: LineKind,
}

/// The content of a line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LineKind {
    /// An empty line.
    Blank,
    /// `# …`
    Comment,
    /// `name {`
    Open {
        /// The name, without surrounding whitespace and colons.
        name: Span,
        /// Index of the line with the closing `}`; `None` if it is missing.
        close: Option<usize>,
    },
    /// `key: value`
    Pair {
        /// The key.
        key: Span,
        /// The value; an empty span after the colon if there is none.
        value: Span,
    },
    /// `}`
    Close,
    /// `name { … }` on one line, which corosync rejects. Its content is skipped and a diagnostic
    /// reported.
    OneLineSection {
        /// The name.
        name: Span,
    },
    /// A line that corosync rejects. It is skipped and a diagnostic reported.
    Invalid,
}

impl Document {
    /// Parses a file; `name` is used in diagnostics. Keeps all lines, including invalid ones, and
    /// reports all syntax errors.
    #[must_use]
    pub fn parse(name: &str, bytes: impl Into<Vec<u8>>) -> (Self, Vec<Diagnostic>) {
        let mut report = Report::new(name);
        let document = Self::read(name, bytes.into(), &mut report);
        (document, report.finish())
    }

    pub(crate) fn read(name: &str, bytes: Vec<u8>, report: &mut Report) -> Self {
        let mut parser = Parser {
            lines: Vec::new(),
            open: Vec::new(),
            balanced: true,
            report,
        };
        let mut start = 0;
        for raw in bytes.split_inclusive(|&b| b == b'\n') {
            parser.parse_line(raw, start);
            start += raw.len();
        }
        parser.finish(&bytes);
        let Parser {
            lines, balanced, ..
        } = parser;
        Self {
            name: name.into(),
            bytes,
            lines,
            balanced,
        }
    }

    /// Returns the name given to [`Document::parse`].
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns all lines in order.
    #[must_use]
    pub fn lines(&self) -> &[Line] {
        &self.lines
    }

    /// Returns the original file contents, assembled from the lines.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        self.lines
            .iter()
            .flat_map(|line| self.bytes(line.span))
            .copied()
            .collect()
    }

    /// Returns the text of a span, with invalid UTF-8 replaced by `U+FFFD`.
    ///
    /// # Panics
    /// If `span` is from another, longer file.
    #[must_use]
    pub fn text(&self, span: Span) -> Cow<'_, str> {
        String::from_utf8_lossy(&self.bytes[span.range()])
    }

    /// Returns the text of a span as a person would read it, with look-alike characters replaced by
    /// ASCII; see [`lookalike`].
    pub(crate) fn displayed_text(&self, span: Span) -> String {
        let bytes = self.bytes(span);
        if bytes.is_ascii() {
            return self.text(span).into_owned();
        }
        let plain = lookalike::displayed(bytes);
        plain.trim_matches([' ', '\t']).to_owned()
    }

    /// Returns the bytes of a span.
    ///
    /// # Panics
    /// If `span` is from another, longer file.
    #[must_use]
    pub fn bytes(&self, span: Span) -> &[u8] {
        &self.bytes[span.range()]
    }

    /// Returns true if all braces are balanced. Otherwise, section paths are not reliable.
    #[must_use]
    pub fn is_balanced(&self) -> bool {
        self.balanced
    }
}

/// The UTF-8 byte order mark, which some editors write at the start of a file. corosync 3.1.7 takes
/// it for part of the first section's name, and therefore rejects the first key in that section.
pub(crate) const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

/// The state of parsing a file line by line.
struct Parser<'a> {
    /// The lines parsed so far.
    lines: Vec<Line>,
    /// Indices of the lines that opened the enclosing sections.
    open: Vec<usize>,
    /// False once a `}` without an open section has been seen.
    balanced: bool,
    /// Receives the syntax errors.
    report: &'a mut Report,
}

impl Parser<'_> {
    /// Parses the line `raw`, which includes its newline and begins at byte offset `start` of the
    /// file.
    fn parse_line(&mut self, raw: &[u8], start: usize) {
        let number = self.lines.len() + 1;
        let place = |range: core::ops::Range<usize>| Span {
            line: number,
            column: String::from_utf8_lossy(&raw[..range.start]).chars().count() + 1,
            start: start + range.start,
            end: start + range.end,
        };
        let whole = place(0..raw.len());
        let (line, last) = raw
            .strip_suffix(b"\n")
            .map_or((raw, true), |line| (line, false));
        let marked = start == 0 && line.starts_with(BYTE_ORDER_MARK);
        let mark = if marked { BYTE_ORDER_MARK.len() } else { 0 };
        if marked {
            let message = "the file starts with an invisible byte order mark, which corosync takes for part of the first word";
            self.report
                .error("byte-order-mark", place(0..mark), message);
        }
        // The rest of the line is parsed without the byte order mark, so its ranges must be shifted
        // by the mark's length.
        let place = |range: core::ops::Range<usize>| place(range.start + mark..range.end + mark);
        let content = line::read(&line[mark..], last).or_else(|bad| {
            self.report.error(bad.code, place(bad.at), bad.message);
            // If it is clear what the line was meant to be, continue as if it were valid. This
            // avoids follow-up errors.
            bad.recover_as.ok_or(())
        });
        let kind = match content {
            Err(()) => LineKind::Invalid,
            Ok(Content::Blank) => LineKind::Blank,
            Ok(Content::Comment) => LineKind::Comment,
            Ok(Content::Open { name }) => LineKind::Open {
                name: place(name),
                close: None,
            },
            Ok(Content::Pair { key, value }) => LineKind::Pair {
                key: place(key),
                value: place(value),
            },
            Ok(Content::OneLineSection { name }) => LineKind::OneLineSection { name: place(name) },
            Ok(Content::Close) => self.close(place(0..line.len() - mark)),
        };
        let opens = matches!(kind, LineKind::Open { .. });
        let section = match kind {
            LineKind::Close => self.open.pop(),
            _ => self.open.last().copied(),
        };
        self.lines.push(Line {
            span: whole,
            section,
            kind,
        });
        if opens {
            self.open.push(number - 1);
        }
    }

    /// Handles a `}`. The caller pops the section from the stack.
    fn close(&mut self, line: Span) -> LineKind {
        let here = self.lines.len();
        if let Some(LineKind::Open { close, .. }) =
            self.open.last().map(|&open| &mut self.lines[open].kind)
        {
            *close = Some(here);
            return LineKind::Close;
        }
        self.balanced = false;
        self.report.error(
            "unexpected-brace",
            line,
            "`}` closes nothing: no section is open here",
        );
        LineKind::Invalid
    }

    /// Handles the end of the file: reports each section that is still open.
    fn finish(&mut self, bytes: &[u8]) {
        self.balanced &= self.open.is_empty();
        if self.balanced {
            return;
        }
        let misplaced = self.misplaced_top_sections(bytes);
        for &open in &self.open {
            let LineKind::Open { name, .. } = self.lines[open].kind else {
                continue;
            };
            let text = String::from_utf8_lossy(&bytes[name.range()]);
            let message = format!("section `{text}` is never closed by `}}`");
            let found = self.report.error("missing-brace", name, message);
            if let Some((section, line)) = misplaced.get(&open) {
                found.help(format!(
                    "is a `}}` missing before `{section} {{` in line {line}?"
                ));
            }
        }
    }

    /// Finds top-level sections, such as `quorum`, that are nested in another section. They show
    /// where a `}` is probably missing.
    ///
    /// The key of the result is the index of the line that opens the outer section. The value is
    /// the name and line number of the first such section inside it.
    fn misplaced_top_sections(&self, bytes: &[u8]) -> BTreeMap<usize, (&'static str, usize)> {
        let mut misplaced = BTreeMap::new();
        for line in &self.lines {
            if let (Some(outer), LineKind::Open { name, .. }) = (line.section, &line.kind) {
                let top = schema::TOP_LEVEL_SECTIONS
                    .iter()
                    .find(|top| top.as_bytes() == &bytes[name.range()]);
                if let Some(&top) = top {
                    misplaced.entry(outer).or_insert((top, name.line));
                }
            }
        }
        misplaced
    }
}
