//! The environment variables of an OCF agent. Pure.
//!
//! They follow the OCF resource agent API 1.1, and match what Pacemaker 2.1.5's executor gives to
//! an agent that prints its environment. Nothing is inherited from the program that runs the agent,
//! so a resource doesn't depend on who started the node.

use std::collections::BTreeMap;

use ringwright_node::unstable::manager::resource::Action;

use super::paths::Paths;

/// The API version, major and minor.
const VERSION: (&str, &str) = ("1", "1");

/// Pacemaker 2.1.5's feature set. Agents use this version number to find out what the cluster
/// manager supports.
const FEATURES: &str = "3.16.1";

/// The prefix of a line on an agent's standard error that gives the reason for a failure.
pub(crate) const REASON_PREFIX: &str = "ocf-exit-reason:";

/// The search path of agents.
pub(crate) const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// A name that is not valid for an environment variable.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct InvalidName(pub(crate) String);

/// Returns the environment variables for one action.
pub(crate) fn environment(
    action: &Action,
    paths: &Paths,
) -> Result<BTreeMap<String, String>, InvalidName> {
    let mut variables = BTreeMap::new();
    let mut set = |name: &str, value: &str| variables.insert(name.to_owned(), value.to_owned());
    if let Some(commands) = &paths.commands {
        let commands = commands.to_string_lossy();
        set("PATH", &format!("{commands}:{PATH}"));
        set("HA_SBIN_DIR", &commands);
    } else {
        set("PATH", PATH);
    }
    if let Some(control) = &paths.control {
        set("RINGWRIGHT_CONTROL", &control.to_string_lossy());
    }
    set("HOME", "/root");
    // Agents parse the output of other programs in this language.
    set("LC_ALL", "C");
    set("HA_debug", "0");
    set("OCF_ROOT", &paths.ocf.to_string_lossy());
    set("OCF_RA_VERSION_MAJOR", VERSION.0);
    set("OCF_RA_VERSION_MINOR", VERSION.1);
    set("OCF_EXIT_REASON_PREFIX", REASON_PREFIX);
    set("OCF_OUTPUT_FORMAT", "text");
    set("OCF_RESKEY_crm_feature_set", FEATURES);
    set("OCF_RESOURCE_INSTANCE", &action.resource);
    set("OCF_RESOURCE_TYPE", &action.agent.kind);
    set("OCF_RESOURCE_PROVIDER", &action.agent.provider);
    set("OCF_RESKEY_CRM_meta_name", action.operation.name());
    let millis = action.timeout.as_millis().to_string();
    set("OCF_RESKEY_CRM_meta_timeout", &millis);
    if !action.interval.is_zero() {
        let millis = action.interval.as_millis().to_string();
        set("OCF_RESKEY_CRM_meta_interval", &millis);
    }
    for (name, value) in &action.meta {
        let name = match name.as_str() {
            // Not an attribute of the resource, but the version of the cluster manager.
            "crm_feature_set" => name.clone(),
            name => format!("CRM_meta_{}", name.replace('-', "_")),
        };
        variables.insert(reskey(&name, value)?, value.clone());
    }
    for (name, value) in &action.parameters {
        variables.insert(reskey(name, value)?, value.clone());
    }
    Ok(variables)
}

/// Returns the name of the environment variable for a parameter, or an error if the name or the
/// value can't be in the environment.
fn reskey(name: &str, value: &str) -> Result<String, InvalidName> {
    if name.is_empty() || name.contains(['=', '\0']) || value.contains('\0') {
        return Err(InvalidName(name.to_owned()));
    }
    // The check level of a monitor has its own name.
    Ok(match name {
        "OCF_CHECK_LEVEL" => name.to_owned(),
        _ => format!("OCF_RESKEY_{name}"),
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use ringwright_node::unstable::manager::resource::{Agent, AttemptId, Operation};

    use super::*;

    fn action() -> Action {
        let pairs = |pairs: &[(&str, &str)]| {
            let pairs = pairs
                .iter()
                .map(|(k, v)| ((*k).to_owned(), (*v).to_owned()));
            pairs.collect::<BTreeMap<_, _>>()
        };
        Action {
            attempt: AttemptId(1),
            resource: "D".into(),
            agent: Agent::ocf("rwdump", "Dump"),
            operation: Operation::Monitor,
            interval: Duration::from_secs(30),
            timeout: Duration::from_secs(17),
            parameters: pairs(&[("state", "hello world")]),
            meta: pairs(&[
                ("on_node", "n1"),
                ("on_node_uuid", "1"),
                ("on-fail", "restart"),
                ("crm_feature_set", "3.16.1"),
            ]),
            lease: None,
        }
    }

    /// The environment that Pacemaker 2.1.5 on Debian 12 gave an agent for this recurring monitor,
    /// without inherited variables and log settings.
    const PACEMAKER: &str = "\
HA_debug=0
HOME=/root
LC_ALL=C
OCF_EXIT_REASON_PREFIX=ocf-exit-reason:
OCF_OUTPUT_FORMAT=text
OCF_RA_VERSION_MAJOR=1
OCF_RA_VERSION_MINOR=1
OCF_RESKEY_CRM_meta_interval=30000
OCF_RESKEY_CRM_meta_name=monitor
OCF_RESKEY_CRM_meta_on_fail=restart
OCF_RESKEY_CRM_meta_on_node=n1
OCF_RESKEY_CRM_meta_on_node_uuid=1
OCF_RESKEY_CRM_meta_timeout=17000
OCF_RESKEY_crm_feature_set=3.16.1
OCF_RESKEY_state=hello world
OCF_RESOURCE_INSTANCE=D
OCF_RESOURCE_PROVIDER=rwdump
OCF_RESOURCE_TYPE=Dump
OCF_ROOT=/usr/lib/ocf";

    #[test]
    fn environment_matches_pacemaker() {
        let mut ours = environment(&action(), &Paths::default()).unwrap();
        ours.remove("PATH");
        let ours: Vec<_> = ours.iter().map(|(k, v)| format!("{k}={v}")).collect();
        assert_eq!(ours.join("\n"), PACEMAKER);
    }

    #[test]
    fn probe_and_check_level_variables() {
        let mut action = action();
        action.interval = Duration::ZERO;
        action.parameters = [("OCF_CHECK_LEVEL".to_owned(), "10".to_owned())].into();
        let ours = environment(&action, &Paths::default()).unwrap();
        assert!(!ours.contains_key("OCF_RESKEY_CRM_meta_interval"));
        assert_eq!(ours["OCF_CHECK_LEVEL"], "10");
    }

    #[test]
    fn invalid_variable_names_are_rejected() {
        for name in ["", "a=b", "a\0b"] {
            let mut action = action();
            action.parameters = [(name.to_owned(), "1".to_owned())].into();
            let refused = environment(&action, &Paths::default());
            assert_eq!(refused, Err(InvalidName(name.to_owned())));
        }
    }
}
