//! The configuration as a flat map from dotted paths to typed values, which corosync calls the
//! cmap.
//!
//! The module `store` fills the map from a parsed document, and the typed [`Config`](crate::Config)
//! is read from the map. Every entry remembers its location in the file, so that diagnostics can
//! point to it.

use std::collections::{BTreeMap, BTreeSet};

use ringwright_totem::cmap::Value;

use crate::Span;
use crate::schema::Key;

/// An entry of the [`Cmap`]: the last value of a key and its location.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The value.
    pub value: Value,
    /// Location of the key.
    pub key_span: Span,
    /// Location of the value; empty and after the colon if there is no value.
    pub span: Span,
    /// The key's description in the schema; `None` if the schema doesn't know the key.
    pub(crate) schema_key: Option<&'static Key>,
}

/// The keys of a corosync.conf by path, such as `totem.interface.0.mcastport` or
/// `nodelist.node.2.ring0_addr`.
///
/// Later keys replace earlier ones, and sections with the same name are merged. Nodes of a second
/// `nodelist` override those of the first, from 0. Source: corosync 3.1.7 as measured.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cmap {
    /// The entries, by path.
    entries: BTreeMap<String, Entry>,
    /// Location of each section's name, by path. If a section is repeated, this is its first
    /// occurrence.
    sections: BTreeMap<String, Span>,
    /// Paths of the keys that have an invalid value, and of the sections that could not be parsed.
    invalid: BTreeSet<String>,
}

impl Cmap {
    /// Returns the entry at this path.
    #[must_use]
    pub fn get(&self, path: &str) -> Option<&Entry> {
        self.entries.get(path)
    }

    /// Returns the text at this path, or `None` if it does not exist or is a number.
    #[must_use]
    pub fn text(&self, path: &str) -> Option<&str> {
        match &self.get(path)?.value {
            Value::Str(text) => Some(text),
            _ => None,
        }
    }

    /// Returns the u8 at this path, or `None` if it does not exist or has another type.
    #[must_use]
    pub fn u8(&self, path: &str) -> Option<u8> {
        match self.get(path)?.value {
            Value::U8(n) => Some(n),
            _ => None,
        }
    }

    /// Returns the u16 at this path, or `None` if it does not exist or has another type.
    #[must_use]
    pub fn u16(&self, path: &str) -> Option<u16> {
        match self.get(path)?.value {
            Value::U16(n) => Some(n),
            _ => None,
        }
    }

    /// Returns the u32 at this path, or `None` if it does not exist or has another type.
    #[must_use]
    pub fn u32(&self, path: &str) -> Option<u32> {
        match self.get(path)?.value {
            Value::U32(n) => Some(n),
            _ => None,
        }
    }

    /// Returns the i32 at this path, or `None` if it does not exist or has another type.
    #[must_use]
    pub fn i32(&self, path: &str) -> Option<i32> {
        match self.get(path)?.value {
            Value::I32(n) => Some(n),
            _ => None,
        }
    }

    /// Returns the u64 at this path, or `None` if it does not exist or has another type.
    #[must_use]
    pub fn u64(&self, path: &str) -> Option<u64> {
        match self.get(path)?.value {
            Value::U64(n) => Some(n),
            _ => None,
        }
    }

    /// Returns all paths and entries, in lexical order of the paths.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &Entry)> {
        self.entries
            .iter()
            .map(|(path, entry)| (path.as_str(), entry))
    }

    /// Returns the entries whose paths start with `prefix`, in the same order, with the rest of the
    /// path.
    pub fn under<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (&'a str, &'a Entry)> {
        let from = self.entries.range::<str, _>((
            std::ops::Bound::Included(prefix),
            std::ops::Bound::Unbounded,
        ));
        from.map_while(move |(path, entry)| Some((path.strip_prefix(prefix)?, entry)))
    }

    /// Returns the location of the first section with this path, such as `totem` or
    /// `nodelist.node.1`.
    #[must_use]
    pub fn section(&self, path: &str) -> Option<Span> {
        self.sections.get(path).copied()
    }

    /// Returns the location to report for a path: its value, the innermost existing section, or the
    /// start of the file.
    #[must_use]
    pub fn span_of(&self, path: &str) -> Span {
        if let Some(entry) = self.get(path) {
            return entry.span;
        }
        let mut outer = std::iter::successors(Some(path), |path| {
            path.rsplit_once('.').map(|(outer, _)| outer)
        });
        outer
            .find_map(|path| self.section(path))
            .unwrap_or_default()
    }

    pub(crate) fn insert(&mut self, path: String, entry: Entry) {
        self.entries.insert(path, entry);
    }

    pub(crate) fn remove(&mut self, path: &str) {
        self.entries.remove(path);
    }

    /// Records the location of a section's name, unless a section with this path came earlier.
    pub(crate) fn record_section(&mut self, path: String, name: Span) {
        self.sections.entry(path).or_insert(name);
    }

    pub(crate) fn mark_invalid(&mut self, path: String) {
        self.invalid.insert(path);
    }

    /// Returns true if a key has an invalid value, which has already been reported.
    pub(crate) fn is_invalid(&self, path: &str) -> bool {
        self.invalid.contains(path)
    }

    /// Returns true if a missing key may be in a section that could not be read.
    pub(crate) fn may_be_unparsed(&self, path: &str) -> bool {
        let mut around = std::iter::successors(Some(path), |path| {
            path.rsplit_once('.').map(|(outer, _)| outer)
        });
        around.any(|path| self.is_invalid(path))
    }
}
