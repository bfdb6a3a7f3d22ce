//! Makes text from foreign files safe to show, and bounds the memory that such files can take.

use std::borrow::Cow;

/// The most characters in a name. A host's name has at most 253, but its first 128 tell it from
/// other hosts.
const NAME_MAX: usize = 128;

/// The memory for everything that is kept of the input, except for log messages, which have their
/// own limits. In bytes.
const KEPT_MAX: usize = 256 << 20;

/// Replaces the characters that would control a terminal, or change the direction of its text, by
/// spaces.
pub fn printable(text: &str) -> Cow<'_, str> {
    let is_unsafe = |it: char| {
        it.is_control() && it != '\t'
            || matches!(it, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
    };
    if text.contains(is_unsafe) {
        text.replace(is_unsafe, " ").into()
    } else {
        text.into()
    }
}

/// Returns a name or an address that is safe in a shell command, where it is one word and no
/// option. Other characters become `_`.
pub fn safe_name(text: &str) -> String {
    let safe = |(index, it): (usize, char)| {
        if it.is_alphanumeric() || "._:/@%+".contains(it) || it == '-' && index > 0 {
            it
        } else {
            '_'
        }
    };
    text.char_indices().take(NAME_MAX).map(safe).collect()
}

/// The bytes of memory that the input may still take, by a generous estimate.
#[derive(Debug)]
pub(crate) struct Budget(pub(crate) usize);

impl Default for Budget {
    fn default() -> Self {
        Self(KEPT_MAX)
    }
}

impl Budget {
    /// The cost of a file or of a tool's output, besides its text.
    pub(crate) const SECTION: usize = 1 << 10;
    /// The cost of a host or of a configuration, besides its text. Many rules compare all pairs of
    /// them.
    pub(crate) const HOST: usize = 256 << 10;

    pub(crate) fn spend(&mut self, bytes: usize) {
        self.0 = self.0.saturating_sub(bytes);
    }

    /// Pays for a text of which each word may be stored separately.
    pub(crate) fn spend_on(&mut self, text: &str) {
        self.spend(
            text.len()
                + 64 * text
                    .split([' ', '\t', '\n', ','])
                    .filter(|it| !it.is_empty())
                    .count(),
        );
    }

    pub(crate) fn is_spent(&self) -> bool {
        self.0 == 0
    }
}
