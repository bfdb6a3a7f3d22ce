//! Rules for what Pacemaker's status shows: missing fence devices, unfenced or offline nodes,
//! failing agents, and maintenance mode.
//!
//! The evidence is the output of `crm_mon`, `pcs status` or `ringwright status`, and the CIB.

use std::collections::{BTreeMap, BTreeSet};

use super::placement;
use super::view::has_ring_trouble;
use crate::claim::{Claim, Support};
use crate::logs::case::Case;
use crate::logs::input::Place;
use crate::logs::symptom;
use crate::logs::tools::{FailedAction, Resources};

/// Looks at the last status output of each host, and returns the first for which `is` holds.
pub(super) fn find_in_status(
    case: &Case,
    is: impl Fn(&Resources) -> bool,
) -> Option<(Place, &Resources)> {
    let (place, resources) = case
        .statuses()
        .into_iter()
        .find(|(_, resources)| is(resources))?;
    Some((*place, resources))
}

fn list(names: &BTreeSet<String>) -> String {
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    names.join(", ")
}

/// Returns the singular text `one` if there is exactly one name, and otherwise the plural text
/// `several`.
fn singular_or_plural<'a>(names: &BTreeSet<String>, one: &'a str, several: &'a str) -> &'a str {
    if names.len() == 1 { one } else { several }
}

/// Pacemaker starts nothing without a fence device.
pub(crate) fn no_fence_device(case: &Case) -> Option<Claim> {
    let (place, status) =
        find_in_status(case, |it| !(it.stopped.is_empty() && it.unclean.is_empty()))?;
    // Only pcs prints the warning.
    let is_in_cib = !status.is_ringwright
        && case
            .cib_beside(place)
            .is_some_and(placement::lacks_fence_device);
    if !status.lacks_device && !is_in_cib {
        return None;
    }
    Some(Claim {
        support: Support::Proof,
        cause: "Pacemaker starts nothing: fencing is on, and there is no fence device.".to_owned(),
        check: "pcs stonith status; pcs property config stonith-enabled".to_owned(),
        remedy: "Add a device that can switch each machine: `pcs stonith create`.".to_owned(),
        why: if status.lacks_device {
            format!("It warns of that ({}).", case.cite(place))
        } else {
            "The CIB shows it.".to_owned()
        },
        more:
            "`stonith-enabled=false` is for tests: after a split, a service may run on both sides."
                .to_owned(),
    })
}

/// Pacemaker's daemons have not found each other yet: all nodes look lost.
pub(crate) fn no_coordinator(case: &Case) -> Option<Claim> {
    let (place, _) = find_in_status(case, |it| it.lacks_coordinator)?;
    Some(Claim {
        support: Support::Proof,
        cause: "Pacemaker has only just started, or its nodes do not find each other.".to_owned(),
        check: "corosync-quorumtool -s; systemctl status pacemaker  # on each node".to_owned(),
        remedy: "Wait a minute. Then start what does not run.".to_owned(),
        why: format!("It has no coordinator yet ({}).", case.cite(place)),
        more: "`UNCLEAN (offline)` means nothing until then: confirm no node as lost.".to_owned(),
    })
}

/// Two nodes each print a status that counts the other as lost, so both run.
pub(crate) fn lost_each_other(case: &Case) -> Option<Claim> {
    let all: Vec<_> = case.hosts.iter().flat_map(|host| &host.resources).collect();
    // Two outputs that were pasted without their prompts are read as one, so an output is also
    // compared with itself.
    let (one, other, names) = all
        .iter()
        .flat_map(|one| all.iter().map(move |other| (one, other)))
        .find_map(|(one, other)| {
            let here = one.1.online.intersection(&other.1.offline).next()?;
            let there = other
                .1
                .online
                .intersection(&one.1.offline)
                .find(|name| *name != here)?;
            Some((one.0, other.0, (here, there)))
        })?;
    Some(Claim {
        // Logs and corosync's tools show more than Pacemaker's status: which side is cut off.
        support: if case.outage.is_none() {
            Support::Proof
        } else {
            Support::Hint
        },
        cause: format!(
            "{} and {} both run, but can't reach each other.",
            names.0, names.1
        ),
        check: format!(
            "corosync-cfgtool -s; nft list ruleset  # on {} and {}",
            names.0, names.1
        ),
        remedy: "Open 5405/udp in both directions, or repair the network between.".to_owned(),
        why: format!(
            "Each counts the other as lost ({}, {}).",
            case.cite(one),
            case.cite(other)
        ),
        more: "Don't tell Pacemaker that either is off: both run.".to_owned(),
    })
}

/// A lost node wasn't fenced. No status shows whether that node is off, so the remedy never tells
/// Pacemaker that it is.
pub(crate) fn unfenced(case: &Case) -> Option<Claim> {
    if lost_each_other(case).is_some() {
        return None;
    }
    let is_lost = |it: &Resources| {
        !it.unclean.is_empty() && !it.lacks_device && !it.lacks_coordinator && !it.online.is_empty()
    };
    let (place, resources) = find_in_status(case, is_lost)?;
    let names = list(&resources.unclean);
    let one = resources.unclean.first()?;
    Some(Claim {
        // Logs and corosync's tools can also show why the node was lost.
support: if case.is_collected { Support::Hint } else { Support::Proof }, cause: format!( "{names} {}", singular_or_plural( &resources.unclean,
                "was lost and is not fenced, so what it ran waits.",
                "were lost and are not fenced, so what they ran waits."
            )
        ),
        check: if resources.is_ringwright { "ringwright stonith history".to_owned() } else { format!("stonith_admin --history {one}; pcs stonith status") },
        remedy: format!("Find out whether {one} still runs; repair its network or fence device."),
        why: format!("It is UNCLEAN ({}).", case.cite(place)),
        more: "No other node starts its services until it has certainly stopped. It may only be cut off, and still run them.".to_owned(),
    })
}

/// Returns the command with which an operator changes the cluster that has printed this status.
fn tool(status: &Resources) -> &'static str {
    if status.is_ringwright {
        "ringwright"
    } else {
        "pcs"
    }
}

/// Returns why each stopped resource doesn't run, as far as that is known.
fn stop_reasons(case: &Case, place: Place, status: &Resources) -> BTreeMap<String, String> {
    let mut reasons = if status.is_ringwright {
        status.reasons.clone()
    } else {
        case.cib_beside(place)
            .and_then(placement::obstacles)
            .unwrap_or_default()
    };
    if !status.standby.is_empty() && status.standby == status.online {
        for name in &status.stopped {
            reasons
                .entry(name.clone())
                .or_insert_with(|| "all nodes are on standby".to_owned());
        }
    }
    reasons.extend(
        status
            .disabled
            .iter()
            .map(|it| (it.clone(), "it is disabled".to_owned())),
    );
    reasons.retain(|name, _| status.stopped.contains(name));
    reasons
}

/// The configuration lets a resource run nowhere, according to `ringwright status` or to the
/// scheduler.
pub(crate) fn has_no_place(case: &Case) -> Option<Claim> {
    let (place, status) = find_in_status(case, |it| {
        it.quorate != Some(false) && !it.lacks_coordinator && !it.stopped.is_empty()
    })?;
    let reasons = stop_reasons(case, place, status);
    let needs = |why: &str, other: &str| {
        why.split([' ', ',', ';', '(', ')'])
            .any(|word| word == other)
    };
    let is_needed = |name: &String| {
        reasons
            .iter()
            .any(|(other, why)| other != name && needs(why, name))
    };
    let is_intended = |name: &String| status.disabled.contains(name) && !is_needed(name);
    // A resource that only waits for another stopped resource isn't the cause.
    let (name, why) = reasons.iter().min_by_key(|(name, why)| {
        (
            is_intended(name),
            status
                .stopped
                .iter()
                .any(|it| it != *name && needs(why, it)),
        )
    })?;
    // A command from a foreign file is never passed on.
    let why = why
        .split("; ")
        .filter_map(|it| it.split(": `").next())
        .collect::<Vec<_>>()
        .join("; ")
        .replace(['`', '$'], "");
    Some(Claim {
        support: if is_intended(name) {
            Support::Hint
        } else {
            Support::Proof
        },
        cause: format!("{name} doesn't run: {why}."),
        check: if status.is_ringwright {
            format!("ringwright place --why {name}")
        } else {
            format!("cibadmin --query | ringwright place --why {name} -")
        },
        remedy: if status.disabled.contains(name) {
            format!(
                "Unless that is intended: `{} resource enable {name}`.",
                tool(status)
            )
        } else {
            "Undo that for one node; the check with `--node NODE` says how.".to_owned()
        },
        why: format!("The status shows it as stopped ({}).", case.cite(place)),
        more: String::new(),
    })
}

/// Returns the failure that explains most. A status lists a failure until it is cleaned up, even if
/// the resource has long been restarted.
fn main_failure<'a>(case: &Case, status: &'a Resources) -> Option<&'a FailedAction> {
    if status.stopped.is_empty() {
        // A failure from which the resource has recovered isn't the cause of anything else.
        let is_all_well = symptom::present(case).is_empty();
        return status.failures.iter().find(|failure| {
            let (gaps, roles) = (
                status.gaps.get(&failure.resource),
                status.roles.get(&failure.resource),
            );
            is_all_well
                || gaps.is_some_and(|nodes| nodes.contains(&failure.node))
                || failure.action == "promote" && roles.is_some_and(|roles| !roles.contains(&true))
        });
    }
    let is_down = |it: &&FailedAction| {
        status.stopped.contains(&it.resource) && !status.disabled.contains(&it.resource)
    };
    // A failed monitor only leads to a restart, so any other reason explains more.
    let failure = status
        .failures
        .iter()
        .filter(is_down)
        .min_by_key(|it| it.action == "monitor");
    failure.filter(|it| {
        it.action != "monitor"
            || has_no_place(case)
                .is_none_or(|it| it.support != Support::Proof || it.cause.contains("fail"))
    })
}

/// An agent fails.
pub(crate) fn agent_fails(case: &Case) -> Option<Claim> {
    let (place, resources) = find_in_status(case, |it| !it.failures.is_empty())?;
    let first = main_failure(case, resources)?;
    let (resource, action) = (&first.resource, &first.action);
    let runs = resources.runs.get(resource).map(list);
    let failures = resources.failures.iter();
    let same = failures.filter(|it| (&it.resource, &it.action) == (resource, action));
    let nodes: BTreeSet<String> = same.map(|it| it.node.clone()).collect();
    Some(Claim {
        support: match runs {
            None => Support::Proof,
            Some(_) if has_ring_trouble(case) => Support::Hint,
            Some(_) => Support::Inference,
        },
        cause: if let Some(runs) = runs {
            format!(
                "The {action} of {resource} has failed on {}; it now runs on {runs}.",
                list(&nodes)
            )
        } else {
            format!(
                "The agent of {resource} fails to {action} it on {}.",
                list(&nodes)
            )
        },
        check: if resources.is_ringwright {
            "ringwright status  # the agent's output is under `Failed actions`".to_owned()
        } else {
            format!(
                "pcs resource debug-{action} {resource}  # on {}",
                first.node
            )
        },
        remedy: format!(
            "Fix the reported problem, then `{} resource cleanup {resource}`.",
            tool(resources)
        ),
        why: format!("{} ({}).", first.answer.replace('`', "'"), case.cite(place)),
        more: "Pacemaker doesn't retry on a node with too many failures until they are cleaned up."
            .to_owned(),
    })
}

/// Pacemaker is in maintenance mode.
pub(crate) fn maintenance(case: &Case) -> Option<Claim> {
    let (place, _) = find_in_status(case, |it| it.is_idle)?;
    Some(Claim {
        support: Support::Proof,
        cause: "Maintenance mode is on: Pacemaker leaves everything as it is.".to_owned(),
        check: "pcs property config maintenance-mode".to_owned(),
        remedy: "`pcs property set maintenance-mode=false` when the work is done.".to_owned(),
        why: format!("Resource management is disabled ({}).", case.cite(place)),
        more: String::new(),
    })
}

/// Nodes are offline, and nothing else is known.
pub(crate) fn offline(case: &Case) -> Option<Claim> {
    let (place, resources) = find_in_status(case, |it| !it.offline.is_empty())?;
    if case.outage.is_some() || resources.offline == resources.unclean {
        return None;
    }
    let names = list(&resources.offline);
    let one = resources.offline.first()?;
    Some(Claim {
        support: Support::Inference,
        cause: format!(
            "{names} {}",
            singular_or_plural(
                &resources.offline,
                "is off or cut off, or its corosync doesn't run.",
                "are off or cut off, or their corosync doesn't run."
            )
        ),
        check: format!("ping -c 3 {one}; ssh {one} systemctl status corosync pacemaker"),
        remedy: format!("Start {one}, or repair its network. Its log says more."),
        why: format!("Pacemaker counts it as offline ({}).", case.cite(place)),
        more: if resources.quorate == Some(false) {
            "This side has no quorum without it, and has stopped its services.".to_owned()
        } else {
            String::new()
        },
    })
}
