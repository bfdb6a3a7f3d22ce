//! Cluster options and resource defaults.

use ringwright_command::near;
use ringwright_node::manager::{OptionError, check_option, option_names};
use ringwright_placement::Cib;

use super::ids::Ids;
use super::pairs::{Pair, put_options};
use super::{EditResult, refuse};

/// Options that an operator may set, with their defaults: those that `pcs property config --defaults` lists, and ringwright's own.
const DEFAULTS: [(&str, &str); 44] = [
    ("batch-limit", "0"),
    ("cluster-delay", "60s"),
    ("cluster-ipc-limit", "500"),
    ("cluster-recheck-interval", "15min"),
    ("concurrent-fencing", "false"),
    ("dc-deadtime", "20s"),
    ("election-timeout", "2min"),
    ("enable-acl", "false"),
    ("enable-startup-probes", "true"),
    ("fence-reaction", "stop"),
    ("join-finalization-timeout", "30min"),
    ("join-integration-timeout", "3min"),
    ("load-threshold", "80%"),
    ("maintenance-mode", "false"),
    ("migration-limit", "-1"),
    ("no-quorum-policy", "stop"),
    ("node-action-limit", "0"),
    ("node-health-base", "0"),
    ("node-health-green", "0"),
    ("node-health-red", "-INFINITY"),
    ("node-health-strategy", "none"),
    ("node-health-yellow", "0"),
    ("pe-error-series-max", "-1"),
    ("pe-input-series-max", "4000"),
    ("pe-warn-series-max", "5000"),
    ("placement-strategy", "default"),
    ("priority-fencing-delay", "0"),
    ("remove-after-stop", "false"),
    ("ringwright-lease", "true"),
    ("shutdown-escalation", "20min"),
    ("shutdown-lock", "false"),
    ("shutdown-lock-limit", "0"),
    ("start-failure-is-fatal", "true"),
    ("startup-fencing", "true"),
    ("stonith-action", "reboot"),
    ("stonith-enabled", "true"),
    ("stonith-max-attempts", "10"),
    ("stonith-timeout", "60s"),
    ("stonith-watchdog-timeout", "0"),
    ("stop-all-resources", "false"),
    ("stop-orphan-actions", "true"),
    ("stop-orphan-resources", "true"),
    ("symmetric-cluster", "true"),
    ("transition-delay", "0s"),
];

/// Sets cluster options; an empty value removes one. They are checked like in pcs. With `force`, unknown options and invalid
/// values are accepted, except those that this cluster can't support.
pub(crate) fn set(cib: &mut Cib, pairs: &[Pair], force: bool) -> EditResult {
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
            let near = near::suggest(name, option_names());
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
pub(crate) fn list(cib: &Cib) -> Vec<Pair> {
    let pairs = cib.crm_config.iter().flat_map(|set| &set.pairs);
    pairs
        .filter_map(|pair| Some((pair.get("name")?.to_owned(), pair.get("value")?.to_owned())))
        .collect()
}

/// Returns the defaults of all options except those in `set`.
pub(crate) fn defaults(set: &[Pair]) -> impl Iterator<Item = Pair> {
    let unset = DEFAULTS
        .iter()
        .filter(|(name, _)| !set.iter().any(|(known, _)| known == name));
    unset.map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_option_has_a_valid_default() {
        let names = DEFAULTS.iter().map(|(name, _)| *name);
        assert!(names.eq(option_names()));
        for (name, value) in DEFAULTS {
            assert_eq!(check_option(name, value), Ok(()), "{name}={value}");
        }
    }
}
