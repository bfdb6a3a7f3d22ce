//! Validates the meta-attributes that a command sets. Pacemaker silently ignores invalid values, so
//! they are refused on entry.

use super::pairs::Pair;
use super::{EditResult, refuse};
use crate::cib::options::{OptionError, check_meta};
use crate::cib::value::parse_bool;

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
