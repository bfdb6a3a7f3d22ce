//! The catalogue of all causes that `explain` knows.
//!
//! To add a cause, write a rule in `logs` (if logs or tools show it) or a file in `splits` (if it is simulated), and add a row to
//! [`CATALOGUE`]. The module `report` calls [`in_logs`], [`faults`] and [`judges`].

mod logs;
mod splits;

use ringwright_config::lint::ClusterConfigs;

use self::Row::{Files, LastResort, Log, Several, Split};
use self::logs::{
    addresses, device, exchanged, files, filters, flaps, lines, links, network, owner, packets,
    path, pings, process, quorum, resources, settings, split, twin, weigh,
};
use crate::answer::{self, Answer, Coverage};
use crate::cause::Cause;
use crate::claim::Kind::{Fault, Reason, Symptom, Weighed};
use crate::claim::{Claim, Kind};
use crate::evidence::judge::Judge;
use crate::logs::case::Case;
use crate::logs::incident::{self, Incident};
use crate::logs::story::Item;
use crate::logs::time::RequestedTime;
use crate::logs::{Facts, Input};
use crate::simulate;

/// A row of the catalogue: a cause, and the way in which it is detected.
enum Row {
    /// A rule that looks for one cause in logs and the output of tools.
    Log(Kind, fn(&Case) -> Option<Claim>),
    /// A rule that may find several causes there.
    Several(Kind, fn(&Case) -> Vec<Claim>),
    /// A rule that describes a symptom, and only runs if no rule before it has found anything.
    LastResort(fn(&Case) -> Option<Claim>),
    /// The errors that `ringwright check` finds in the nodes' files. They name no node, so the rules that do come first.
    Files,
    /// A cause that is simulated, and that a capture or a journal may also show.
    Split(splits::SplitCause),
}

/// The claims that don't come from logs.
#[derive(Default)]
pub(crate) struct OtherClaims {
    /// The differences between the nodes' files.
    pub(crate) of_files: Vec<Claim>,
    /// The causes that a capture or a journal supports.
    pub(crate) of_recording: Vec<Claim>,
}

/// All causes. Claims with the same support keep this order, so a root cause must come before its consequences.
const CATALOGUE: &[Row] = &[
    Log(Reason, settings::differing_setting),
    Log(Reason, addresses::wrong_address),
    Log(Reason, addresses::address_on_two_nodes),
    Several(Reason, addresses::no_usable_interface),
    Several(Reason, filters::blocks_all_links),
    Log(Reason, process::frozen),
    Log(Reason, settings::not_reloaded),
    Log(Reason, files::outdated_config_version),
    Log(Reason, packets::other_version),
    Log(Reason, packets::unreadable_packets),
    Log(Reason, exchanged::rejected_for_swapped_links),
    Log(Reason, packets::other_sender),
    Log(Reason, twin::in_two_rings),
    Log(Reason, packets::other_port),
    Log(Reason, packets::port_taken),
    Log(Fault, split::two_node),
    Log(Reason, split::two_clusters),
    Log(Fault, split::both_quorate),
    Log(Fault, split::quorate_alone),
    Log(Reason, split::too_few_expected),
    Log(Fault, quorum::excess_votes),
    Log(Fault, device::device_fails),
    Log(Fault, quorum::idle_device),
    Log(Fault, quorum::idle_two_node),
    Log(Fault, device::no_vote),
    Log(Reason, files::removed),
    Log(Reason, files::unlisted),
    Log(Reason, exchanged::swapped_links),
    Log(Fault, files::other_votes),
    Log(Reason, process::died),
    Log(Reason, owner::second_owner),
    Log(Reason, twin::repeatedly_replaced),
    Several(Reason, lines::reported_faults),
    Several(Fault, addresses::unusable_interface),
    Several(Fault, filters::blocks_one_link),
    Log(Reason, pings::long_pings_lost),
    Log(Reason, pings::some_pings_lost),
    Log(Reason, pings::all_pings_lost),
    Log(Reason, network::interface_gone),
    Log(Reason, network::unused_link),
    Log(Reason, path::no_link_between),
    Log(Reason, path::no_path),
    Log(Reason, process::stopped),
    Log(Fault, files::reload_refused),
    Log(Reason, process::does_not_start),
    Files,
    Log(Fault, process::exited),
    Log(Reason, owner::loopback),
    Log(Symptom, process::never_started),
    Log(Symptom, pings::unreachable_nodes),
    Log(Symptom, device::device_chose_side),
    Log(Symptom, network::partition),
    Log(Symptom, exchanged::own_links),
    Log(Symptom, network::never_there),
    Log(Fault, flaps::link_was_down),
    Several(Weighed, weigh::best_ring_answer),
    Log(Fault, lines::reset),
    Log(Fault, network::one_link),
    Log(Fault, flaps::unstable_link),
    Log(Symptom, quorum::waits_for_all),
    Log(Symptom, network::never_heard),
    Log(Symptom, exchanged::links_of_another),
    Log(Symptom, process::not_running),
    Log(Fault, process::no_pacemaker),
    Log(Symptom, resources::lost_each_other),
    Log(Symptom, quorum::too_few_votes),
    Log(Symptom, quorum::missing_votes),
    Log(Fault, resources::no_fence_device),
    Log(Symptom, resources::no_coordinator),
    Log(Symptom, resources::unfenced),
    Log(Fault, resources::agent_fails),
    Log(Fault, resources::maintenance),
    Log(Symptom, resources::offline),
    Log(Symptom, network::isolated),
    Log(Symptom, network::lists_nobody),
    Log(Fault, process::no_space),
    Log(Fault, process::runs_already),
    Log(Symptom, process::does_not_answer),
    Log(Fault, lines::reported_error),
    Log(Symptom, process::restarted),
    Several(Fault, lines::reported_suspicions),
    LastResort(network::disconnected),
    LastResort(quorum::no_quorum),
    LastResort(lines::reported_symptom),
    Split(splits::interface_gap::SPLIT),
    Split(splits::late_address::SPLIT),
    Split(splits::second_owner::SPLIT),
    Split(splits::path::SPLIT),
    Split(splits::packet_size::SPLIT),
    Split(splits::one_network::SPLIT),
    Split(splits::files::SPLIT),
    Split(splits::pause::SPLIT),
    Split(splits::loss::SPLIT),
    Split(splits::start_order::SPLIT),
];

/// Returns the causes in the catalogue that can be simulated.
fn splits() -> impl Iterator<Item = &'static splits::SplitCause> {
    CATALOGUE.iter().filter_map(|row| match row {
        Split(split) => Some(split),
        Log(..) | Several(..) | LastResort(_) | Files => None,
    })
}

/// Returns every class of fault that can be simulated.
pub(crate) fn faults() -> Vec<&'static simulate::Fault> {
    splits().flat_map(|it| it.faults).collect()
}

/// Returns the causes that a capture or a journal can confirm or rule out, each with the function that decides it, sorted by letter.
pub(crate) fn judges() -> Vec<(&'static Cause, Judge)> {
    let mut judges: Vec<_> = splits()
        .filter_map(|it| Some((it.cause, it.judge?)))
        .collect();
    judges.sort_by_key(|(cause, _)| cause.letter);
    judges
}

/// If the nearest incident is more than this many seconds from the time that the user asked for, the report says so.
const NEAR: f64 = 86_400.0;

/// The maximum number of other incidents that the report lists.
const INCIDENTS_MAX: usize = 12;

/// Returns the causes that logs and the output of tools show, the most likely first, and the facts that they rest on. There is no cause if
/// nothing is wrong.
///
/// `cluster` holds the corosync.conf files, if there are any. If the logs contain several incidents, this explains the one nearest to
/// `asked`, or by default the latest.
pub(crate) fn in_logs(
    input: Input,
    cluster: &ClusterConfigs,
    asked: Option<RequestedTime>,
    other_claims: &OtherClaims,
) -> (Vec<Answer>, Facts) {
    let all = Case::new(input, cluster);
    let incidents = incident::split(&all);
    let Some(chosen) = incident::choose(&incidents, asked).filter(|_| incidents.len() > 1) else {
        return (in_case(&all, other_claims), Facts::new(&all));
    };
    let is_current = asked.is_none() || chosen + 1 == incidents.len();
    let case = all.during(&incidents[chosen], is_current);
    let mut facts = Facts::new(&case);
    let others = incidents
        .iter()
        .enumerate()
        .rev()
        .filter(|(index, it)| *index != chosen && it.is_trouble());
    // If there are too many, drop the slight incidents first. List the rest from the latest backwards.
    let mut others: Vec<_> = others.collect();
    others.sort_by_key(|(_, it)| it.is_slight());
    facts.story.older_incidents = others.len().saturating_sub(INCIDENTS_MAX);
    others.truncate(INCIDENTS_MAX);
    others.sort_by_key(|(index, _)| std::cmp::Reverse(*index));
    facts.story.is_at_another_time = asked.is_some_and(|it| incidents[chosen].distance(it) > NEAR);
    let line = |(_, it): (usize, &Incident)| {
        let first = in_case(&all.during(it, false), &OtherClaims::default())
            .into_iter()
            .next();
        Item {
            lead: it.begins.dated(),
            text: first.map_or_else(|| "Slight trouble; no node was lost.".into(), |it| it.cause),
        }
    };
    facts.story.incident = Some(incidents[chosen].begins.dated());
    facts.story.other_incidents = others.into_iter().map(line).collect();
    (in_case(&case, other_claims), facts)
}

/// Applies all rules for logs to one incident, and returns their answers, ranked.
fn in_case(case: &Case, other_claims: &OtherClaims) -> Vec<Answer> {
    let mut claims: Vec<(Kind, Claim)> = Vec::new();
    for row in CATALOGUE {
        let (kind, found) = match row {
            Log(kind, rule) => (*kind, Vec::from_iter(rule(case))),
            Several(kind, rule) => (*kind, rule(case)),
            LastResort(rule) if claims.is_empty() => (Symptom, Vec::from_iter(rule(case))),
            Files => (Fault, other_claims.of_files.clone()),
            LastResort(_) | Split(_) => continue,
        };
        claims.extend(found.into_iter().map(|claim| (kind, claim)));
    }
    links::name_ports(case, claims.iter_mut().map(|(_, claim)| claim));
    claims.extend(
        other_claims
            .of_recording
            .iter()
            .map(|claim| (Fault, claim.clone())),
    );
    // A capture has the packets of all nodes, so without logs no node's view is missing.
    let is_whole =
        case.covers_all_nodes() || case.hosts.is_empty() && !other_claims.of_recording.is_empty();
    answer::rank(
        claims,
        if is_whole {
            Coverage::AllNodes
        } else {
            Coverage::Partial
        },
    )
}

/// Returns true if the nodelists of the files differ in a way that an answer will explain.
pub(crate) fn explains_nodelists(cluster: &ClusterConfigs) -> bool {
    let files = cluster.files().iter().map(|file| file.config.clone());
    files::explains_nodelist_difference(&files.collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn letters_and_classes_are_unique() {
        let letters: BTreeSet<_> = splits().map(|it| it.cause.letter).collect();
        assert_eq!(letters.len(), splits().count());
        let names: BTreeSet<_> = faults().iter().map(|it| it.name).collect();
        assert_eq!(names.len(), faults().len());
        assert!(splits().all(|split| split.faults.iter().all(|it| it.cause == split.cause)));
    }
}
