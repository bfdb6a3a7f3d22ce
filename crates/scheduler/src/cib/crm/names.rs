//! Generates XML ids in the same way as crmsh, for the elements to which a crmsh text gives no id.

use std::collections::BTreeSet;

use crate::cib::Attrs;

/// The ids that have been used so far in the text that is being read.
#[derive(Debug, Default)]
pub(super) struct UsedIds(BTreeSet<String>);

impl UsedIds {
    /// Returns the id of an element. If it has none, it is first given `base_id`, with a number
    /// appended if that id is taken.
    pub(super) fn name(&mut self, attrs: &mut Attrs, base_id: &str) -> String {
        if attrs.get("id").is_none() {
            let numbered = (0..).map(|number| format!("{base_id}-{number}"));
            let mut all = std::iter::once(base_id.to_owned()).chain(numbered);
            let id = all.find(|id| !self.0.contains(id)).unwrap_or_default();
            attrs.set("id", &id);
        }
        self.0.insert(attrs.id().to_owned());
        attrs.id().to_owned()
    }

    /// Gives an element without an id the first free id among `{of}-0`, `{of}-1` and so on.
    pub(super) fn assign_numbered_id(&mut self, attrs: &mut Attrs, of: &str) {
        // Marking `of` as taken makes `name` skip the form without a number.
        self.0.insert(of.to_owned());
        self.name(attrs, of);
    }
}
