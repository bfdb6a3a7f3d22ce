//! XML for cluster information bases: elements and attributes, read in one pass with their positions, and findings about them.

mod diagnostic;
mod element;
mod intern;
mod reader;

pub use diagnostic::{Diagnostic, Severity};
pub use element::{Attrs, Element, Place, Text, shared_text};
pub(crate) use intern::Interner;
pub(crate) use reader::{Markup, Reader};
