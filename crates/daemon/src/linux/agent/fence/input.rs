//! Builds the `name=value` lines that a fence agent reads on its standard input.
//!
//! They consist of the action, the target node, and the device's parameters except those that are
//! meant for the cluster itself.

use std::collections::BTreeMap;

use ringwright_node::unstable::manager::resource::{FenceOperation, Fencing};
use ringwright_scheduler::cib::agent::MetaData;

use super::hosts;

/// Parameters that are not passed to agents, besides those that begin with `pcmk_`.
const CLUSTER_PARAMETERS: [&str; 4] = ["action", "provides", "stonith-timeout", "crm_feature_set"];

/// Returns the operation to request: an agent that can't reboot switches off instead.
pub(super) fn operation(wanted: FenceOperation, agent: &MetaData) -> FenceOperation {
    // An agent that lists no actions is assumed to support all of them.
    let can = |name: &str| agent.actions.is_empty() || agent.action(name).is_some();
    match wanted {
        FenceOperation::Reboot if !can("reboot") => FenceOperation::Off,
        wanted => wanted,
    }
}

/// Returns the input lines, or the name of a parameter that doesn't fit on one line.
pub(super) fn input(
    request: &Fencing,
    operation: FenceOperation,
    agent: &MetaData,
) -> Result<String, String> {
    let given = |name: &str| request.parameters.get(name).map(String::as_str);
    let word = format!("pcmk_{operation}_action");
    let mut lines = BTreeMap::from([("action", given(&word).unwrap_or(operation.name()))]);
    let port;
    if let Some(target) = &request.target
        && operation != FenceOperation::List
    {
        lines.insert("nodename", target);
        let has = |name: &str| agent.parameters.iter().any(|p| p.name == name);
        let usual = if has("plug") && !has("port") {
            "plug"
        } else {
            "port"
        };
        let argument = given("pcmk_host_argument").unwrap_or(usual);
        if !argument.eq_ignore_ascii_case("none") {
            port = hosts::port(&request.parameters, target);
            lines.insert(argument, port.as_ref().unwrap_or(target));
        }
    }
    let own = request.parameters.iter().filter(|(name, _)| {
        !name.starts_with("pcmk_") && !CLUSTER_PARAMETERS.contains(&name.as_str())
    });
    lines.extend(own.map(|(name, value)| (name.as_str(), value.as_str())));
    let mut input = String::new();
    for (name, value) in lines {
        if name.is_empty() || name.contains(['=', '\n', '\0']) || value.contains(['\n', '\0']) {
            return Err(name.to_owned());
        }
        input.extend([name, "=", value, "\n"]);
    }
    Ok(input)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use ringwright_scheduler::cib::agent::{ActionHint, Parameter};

    use super::*;

    fn agent(parameters: &[&str], actions: &[&str]) -> MetaData {
        let parameter = |name: &&str| Parameter {
            name: (*name).to_owned(),
            ..Parameter::default()
        };
        let action = |name: &&str| ActionHint {
            name: (*name).to_owned(),
            ..ActionHint::default()
        };
        MetaData {
            parameters: parameters.iter().map(parameter).collect(),
            actions: actions.iter().map(action).collect(),
            ..MetaData::default()
        }
    }

    /// Returns the input of an agent that is to reboot n1, joined into one line.
    fn input_lines(agent: &MetaData, parameters: &[(&str, &str)]) -> String {
        let pairs = parameters.iter();
        let pairs = pairs.map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let request = Fencing {
            agent: "fence_x".into(),
            operation: FenceOperation::Reboot,
            target: Some("n1".into()),
            parameters: pairs.collect(),
            timeout: Duration::from_mins(1),
        };
        let operation = operation(request.operation, agent);
        let input = input(&request, operation, agent).unwrap_or_else(|name| format!("not {name}"));
        input.trim_end().replace('\n', " ")
    }

    /// Expected values are those of Pacemaker's fencer 2.1.5, with an agent that records its input.
    #[test]
    fn agent_input_matches_pacemaker() {
        let usual = agent(&["port"], &["off", "on", "reboot", "list"]);
        let both = agent(&["plug", "port"], &["off", "reboot"]);
        let plug = agent(&["plug"], &["off", "reboot"]);
        let off = agent(&["port"], &["off", "on"]);
        let map = "n1:1;n2:2,3 n3:c\\;d";
        for (agent, parameters, expected) in [
            (&usual, &[][..], "action=reboot nodename=n1 port=n1"),
            (&both, &[], "action=reboot nodename=n1 port=n1"),
            (&plug, &[], "action=reboot nodename=n1 plug=n1"),
            (
                &MetaData::default(),
                &[],
                "action=reboot nodename=n1 port=n1",
            ),
            (
                &usual,
                &[("pcmk_host_map", map)],
                "action=reboot nodename=n1 port=1",
            ),
            (
                &usual,
                &[("pcmk_host_argument", "uuid")],
                "action=reboot nodename=n1 uuid=n1",
            ),
            (
                &usual,
                &[("pcmk_host_argument", "none")],
                "action=reboot nodename=n1",
            ),
            (
                &usual,
                &[("port", "77")],
                "action=reboot nodename=n1 port=77",
            ),
            (
                &both,
                &[("plug", "9")],
                "action=reboot nodename=n1 plug=9 port=n1",
            ),
            (
                &usual,
                &[("pcmk_reboot_action", "off")],
                "action=off nodename=n1 port=n1",
            ),
            (&off, &[], "action=off nodename=n1 port=n1"),
            (
                &off,
                &[("pcmk_reboot_action", "xx"), ("pcmk_off_action", "yy")],
                "action=yy nodename=n1 port=n1",
            ),
            (
                &usual,
                &[("action", "on")],
                "action=reboot nodename=n1 port=n1",
            ),
        ] {
            assert_eq!(input_lines(agent, parameters), expected, "{parameters:?}");
        }
    }

    #[test]
    fn parameters_cannot_inject_lines() {
        let usual = agent(&["port"], &["reboot"]);
        assert_eq!(input_lines(&usual, &[("ip", "x\naction=on")]), "not ip");
    }
}
