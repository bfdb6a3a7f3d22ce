//! Locations in a configuration file. Every key, value and diagnostic carries a [`Span`], so that a
//! message can point to its cause.

/// A range of a file, with line and column for display, and byte offsets for slicing.
///
/// Lines and columns start at 1, and byte offsets at 0. Columns count characters; a byte that isn't
/// valid UTF-8 counts as one character. The default is the start of the file, which is used for
/// diagnostics without a location.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Span {
    /// The line, starting at 1.
    pub line: usize,
    /// The character within the line, starting at 1.
    pub column: usize,
    /// Offset of the first byte.
    pub start: usize,
    /// Offset after the last byte.
    pub end: usize,
}

impl Span {
    /// Returns the byte range, for slicing the file.
    #[must_use]
    pub fn range(&self) -> core::ops::Range<usize> {
        self.start..self.end
    }
}

impl Default for Span {
    fn default() -> Self {
        Self {
            line: 1,
            column: 1,
            start: 0,
            end: 0,
        }
    }
}
