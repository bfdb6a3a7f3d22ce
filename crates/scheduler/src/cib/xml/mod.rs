//! A small XML parser for cluster information bases. It only handles elements and attributes, and
//! records the position of each element for diagnostics. The module `model` builds on it.

mod diagnostic;
mod element;
mod intern;
mod reader;

pub use diagnostic::{Diagnostic, Severity};
pub use element::{Attrs, Element, Place, Text, shared_text};
pub(crate) use intern::Interner;
pub(crate) use reader::{Markup, Reader};
