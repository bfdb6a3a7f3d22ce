//! Generates ids like crmsh, for elements that have none in the text.

use std::collections::BTreeSet;

use crate::Attrs;

#[derive(Debug, Default)]
pub(super) struct Names(BTreeSet<String>);

impl Names {
    /// Gives an id to an element that has none: `base_id`, or with a number.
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

    /// Gives an id with a number, which crmsh counts from 0.
    pub(super) fn number(&mut self, attrs: &mut Attrs, of: &str) {
        self.0.insert(of.to_owned());
        self.name(attrs, of);
    }
}
