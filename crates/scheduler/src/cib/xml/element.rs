//! Generic XML elements and attributes. The model keeps each element's [`Attrs`] as they were read,
//! and preserves unknown content as [`Element`]s.

use alloc::vec::Vec;

use core::fmt;
use thin_vec::ThinVec;

/// An immutable, reference-counted string, which is cheap to clone.
pub type Text = arcstr::ArcStr;

/// Converts a word that is repeated in many history entries, such as `monitor`, to a [`Text`]. The
/// most common words share static memory, which saves the scheduler a cache miss for each entry.
#[must_use]
pub fn shared_text(word: &str) -> Text {
    static USUAL: [Text; 8] = [
        arcstr::literal!("monitor"),
        arcstr::literal!("start"),
        arcstr::literal!("stop"),
        arcstr::literal!("ocf"),
        arcstr::literal!("systemd"),
        arcstr::literal!("heartbeat"),
        arcstr::literal!("pacemaker"),
        arcstr::literal!("IPaddr2"),
    ];
    let usual = USUAL.iter().find(|usual| **usual == word);
    usual.map_or_else(|| word.into(), Text::clone)
}

/// A position in a file. Lines and columns count from 1, and a column is a character. The default,
/// 0:0, marks anything that was not read from a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// The line, starting from 1.
    pub line: u32,
    /// The character within the line, starting from 1.
    pub column: u32,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.line, self.column)
    }
}

/// The attributes of an element in document order, and the element's position.
///
/// Equality compares the names and values, and ignores the position.
#[derive(Clone, Debug, Default)]
pub struct Attrs {
    /// The position of the element.
    pub place: Place,
    /// The names and values, in document order.
    list: ThinVec<(Text, Text)>,
}

impl PartialEq for Attrs {
    fn eq(&self, other: &Self) -> bool {
        self.list == other.list
    }
}

impl Attrs {
    /// Creates an empty list of attributes for an element at `place`.
    pub fn at(place: Place) -> Self {
        Self {
            place,
            list: ThinVec::new(),
        }
    }

    /// Returns the value of an attribute.
    #[inline]
    pub fn get(&self, name: &str) -> Option<&str> {
        self.text(name).map(|v| &**v)
    }

    /// Returns the value of an attribute as a shared text.
    #[inline]
    pub fn text(&self, name: &str) -> Option<&Text> {
        self.list.iter().find(|(n, _)| **n == *name).map(|(_, v)| v)
    }

    /// Returns the `id` attribute, or an empty string.
    #[inline]
    pub fn id(&self) -> &str {
        self.get("id").unwrap_or("")
    }

    /// Sets an attribute, replacing any earlier value.
    pub fn set(&mut self, name: &str, value: &str) {
        let value: Text = Text::from(value);
        match self.list.iter_mut().find(|(n, _)| **n == *name) {
            Some((_, v)) => *v = value,
            None => self.list.push((Text::from(name), value)),
        }
    }

    /// Inserts a new attribute before all others.
    pub(crate) fn insert_first(&mut self, name: &str, value: &str) {
        self.list.insert(0, (Text::from(name), Text::from(value)));
    }

    /// Removes an attribute.
    pub fn remove(&mut self, name: &str) {
        self.list.retain(|(n, _)| **n != *name);
    }

    /// Appends a new attribute.
    pub(crate) fn push(&mut self, name: Text, value: Text) {
        self.list.push((name, value));
    }

    /// Returns names and values in document order.
    #[inline]
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.list.iter().map(|(n, v)| (&**n, &**v))
    }

    /// Returns true if there are no attributes.
    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }
}

/// An element in its original form.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Element {
    /// The element's name.
    pub name: Text,
    /// The element's attributes and position.
    pub attrs: Attrs,
    /// The child elements.
    pub children: Vec<Element>,
}

impl Element {
    /// Returns the children with this name.
    pub fn named<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Element> {
        self.children.iter().filter(move |c| *c.name == *name)
    }

    /// Returns the first child with this name.
    pub fn child<'a>(&'a self, name: &'a str) -> Option<&'a Element> {
        self.children.iter().find(|c| *c.name == *name)
    }
}
