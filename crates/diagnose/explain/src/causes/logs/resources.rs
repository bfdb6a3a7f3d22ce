//! Rules for what Pacemaker's status shows: missing fence devices, unfenced or offline nodes, failing agents, and maintenance mode.
//!
//! The evidence is the output of `crm_mon` or `pcs status`.

use std::collections::BTreeSet;

use crate::claim::{Claim, Support};
use crate::logs::case::Case;
use crate::logs::input::Place;
use crate::logs::tools::Resources;

/// Looks at the last status output of each host, and returns the first for which `is` holds.
pub(super) fn find_in_status(
    case: &Case,
    is: impl Fn(&Resources) -> bool,
) -> Option<(Place, &Resources)> {
    let mut last = case.hosts.iter().filter_map(|host| host.resources.last());
    let (place, resources) = last.find(|(_, resources)| is(resources))?;
    Some((*place, resources))
}

fn list(names: &BTreeSet<String>) -> String {
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    names.join(", ")
}

/// Returns the singular text `one` if there is exactly one name, and otherwise the plural text `several`.
fn singular_or_plural<'a>(names: &BTreeSet<String>, one: &'a str, several: &'a str) -> &'a str {
    if names.len() == 1 { one } else { several }
}

/// Pacemaker starts nothing without a fence device.
pub(crate) fn no_fence_device(case: &Case) -> Option<Claim> {
    let (place, _) = find_in_status(case, |it| {
        it.lacks_device && !(it.stopped.is_empty() && it.unclean.is_empty())
    })?;
    Some(Claim {
        support: Support::Proof,
        cause: "Pacemaker starts nothing: fencing is on, and there is no fence device.".to_owned(),
        check: "pcs stonith status; pcs property config stonith-enabled".to_owned(),
        remedy: "Add a device that can switch each machine: `pcs stonith create`.".to_owned(),
        why: format!("It warns of that ({}).", case.cite(place)),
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
    // Two outputs that were pasted without their prompts are read as one, so an output is also compared with itself.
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

/// A lost node wasn't fenced. No status shows whether that node is off, so the remedy never tells Pacemaker that it is.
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
        support: Support::Proof,
        cause: format!(
            "{names} {}",
            singular_or_plural(
                &resources.unclean,
                "was lost and is not fenced, so what it ran waits.",
                "were lost and are not fenced, so what they ran waits."
            )
        ),
        check: format!("stonith_admin --history {one}; pcs stonith status"),
        remedy: format!("Find out whether {one} still runs; repair its network or fence device."),
        why: format!("It is UNCLEAN ({}).", case.cite(place)),
        more: "No other node starts its services until it has certainly stopped. It may only be cut off, and still run them.".to_owned(),
    })
}

/// An agent fails.
pub(crate) fn agent_fails(case: &Case) -> Option<Claim> {
    let (place, resources) = find_in_status(case, |it| !it.failures.is_empty())?;
    let is_down = |resource: &str| resources.stopped.contains(resource);
    let first = resources.failures.iter().find(|it| is_down(&it.resource));
    let first = first.or(resources.failures.first())?;
    let (resource, action) = (&first.resource, &first.action);
    let failures = resources.failures.iter();
    let same = failures.filter(|it| (&it.resource, &it.action) == (resource, action));
    let nodes: BTreeSet<String> = same.map(|it| it.node.clone()).collect();
    Some(Claim {
        // While a node waits to be fenced, Pacemaker recovers nothing, so a failed action isn't why the resources stand still.
        support: if resources.unclean.is_empty() {
            Support::Proof
        } else {
            Support::Hint
        },
        cause: format!(
            "The agent of {resource} fails to {action} it on {}.",
            list(&nodes)
        ),
        check: format!(
            "pcs resource debug-{action} {resource}  # on {}",
            first.node
        ),
        remedy: format!("Fix the reported problem, then `pcs resource cleanup {resource}`."),
        why: format!("{} ({}).", first.answer, case.cite(place)),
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
