//! Meta attributes. Pacemaker ignores invalid values, so they are refused here.

use super::pairs::Pair;
use super::{EditResult, refuse};
use crate::options::{OptionError, check_meta};
use crate::value::parse_bool;

/// Meta attributes that only a clone has.
const CLONE_ONLY: [&str; 11] = [
    "clone-max",
    "clone-min",
    "clone-node-max",
    "globally-unique",
    "interleave",
    "master-max",
    "master-node-max",
    "ordered",
    "promotable",
    "promoted-max",
    "promoted-node-max",
];

/// Refuses values that have no effect. Unknown names are accepted, as agents may use them.
pub fn check(pairs: &[Pair]) -> EditResult {
    for (name, value) in pairs {
        if let Err(error @ OptionError::Value(_)) = check_meta(name, value) {
            return refuse(format!("`{name}={value}`: {error}"));
        }
    }
    Ok(())
}

/// Returns true if these meta attributes make a clone promotable.
pub fn is_promotable(pairs: &[Pair]) -> bool {
    let mut values = pairs.iter().filter(|(name, _)| name == "promotable");
    values.any(|(_, value)| parse_bool(value) == Some(true))
}

/// Returns true if only a clone has this meta attribute.
pub(super) fn is_for_clone(name: &str) -> bool {
    CLONE_ONLY.contains(&name)
}
