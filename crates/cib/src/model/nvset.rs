//! Sets of names and values.

use alloc::vec::Vec;

use super::rule::Rule;
use crate::xml::Attrs;

/// `cluster_property_set`, `instance_attributes`, `meta_attributes` or `utilization`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct NvSet {
    /// `id`, `score`, or `id-ref` (then the rest is a copy of that set).
    pub attrs: Attrs,
    /// The set applies only if this rule passes.
    pub rule: Option<Rule>,
    /// Pairs in document order: `id`, `name` and `value` of each, or `id-ref` with a copy.
    pub pairs: Vec<Attrs>,
}

impl NvSet {
    /// Returns the value of a name in this set.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.pairs
            .iter()
            .find(|p| p.get("name") == Some(name))
            .and_then(|p| p.get("value"))
    }
}
