//! [`NvSet`], a set of name-value pairs. Pacemaker stores all options, parameters and attributes in
//! such sets.

use alloc::vec::Vec;

use super::rule::Rule;
use crate::cib::xml::Attrs;

/// A set of name-value pairs: the XML element `cluster_property_set`, `instance_attributes`,
/// `meta_attributes` or `utilization`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct NvSet {
    /// The XML attributes `id` and `score`. If there is an `id-ref` instead, the other fields are a
    /// copy of the set that it names.
    pub attrs: Attrs,
    /// The set applies only if this rule passes.
    pub rule: Option<Rule>,
    /// The XML attributes of each pair (`id`, `name` and `value`), in document order. A pair with
    /// an `id-ref` has a copy of its target's name and value.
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
