//! Sets and lists cluster options, like `pcs property`. Names and values are validated with the
//! tables in the module `options`.

use super::ids::Ids;
use super::pairs::{Pair, put_options};
use super::{EditResult, refuse};
use crate::cib::options::{self, OptionError, check_option};
use crate::cib::{Cib, near};

/// Sets cluster options; an empty value removes the option. They are validated as in pcs. With
/// `force`, unknown options and invalid values are accepted, but not read-only options or values
/// that ringwright doesn't support.
pub fn set(cib: &mut Cib, pairs: &[Pair], force: bool) -> EditResult {
    for (name, value) in pairs {
        let result = if value.is_empty() {
            is_set(cib, name, force)
        } else {
            check(name, value, force)
        };
        result?;
    }
    let mut ids = Ids::new(cib);
    let set = "cib-bootstrap-options";
    put_options(&mut cib.crm_config, &mut ids, set, pairs);
    Ok(())
}

/// Checks an option like pcs; `force` accepts unknown options and invalid values.
pub(super) fn check(name: &str, value: &str, force: bool) -> EditResult {
    let anyway = "--force sets it anyway";
    match check_option(name, value) {
        Err(OptionError::Unknown) if !force => {
            let near = near::suggest(name, options::defaults().map(|(name, _)| name));
            refuse(format!("no cluster option named `{name}`{near}; {anyway}"))
        }
        Err(error @ OptionError::Value(_)) if !force => {
            refuse(format!("`{name}={value}`: {error}; {anyway}"))
        }
        Err(error @ (OptionError::ReadOnly | OptionError::Unsupported(_))) => {
            refuse(format!("`{name}={value}`: {error}"))
        }
        _ => Ok(()),
    }
}

/// Checks that an option to be removed is set.
fn is_set(cib: &Cib, name: &str, force: bool) -> EditResult {
    let set: Vec<Pair> = list(cib);
    if force || set.iter().any(|(known, _)| known == name) {
        return Ok(());
    }
    let near = near::suggest(name, set.iter().map(|(known, _)| known.as_str()));
    refuse(format!("the cluster option `{name}` is not set{near}"))
}

/// Returns all cluster options that are set.
pub fn list(cib: &Cib) -> Vec<Pair> {
    let pairs = cib.crm_config.iter().flat_map(|set| &set.pairs);
    pairs
        .filter_map(|pair| Some((pair.get("name")?.to_owned(), pair.get("value")?.to_owned())))
        .collect()
}

/// Returns the defaults of all options except those in `set`.
pub fn defaults(set: &[Pair]) -> impl Iterator<Item = Pair> {
    let unset = options::defaults().filter(|(name, _)| !set.iter().any(|(known, _)| known == name));
    unset.map(|(name, value)| (name.to_owned(), value.to_owned()))
}
