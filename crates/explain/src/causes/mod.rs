//! The catalogue of all causes that `explain` knows.
//!
//! To add a cause, write a rule in `logs` (if logs or tools show it) or a file in `splits` (if it
//! is simulated), and add a row to [`CATALOGUE`]. The module `report` calls [`in_logs`], [`faults`]
//! and [`judges`].

mod logs;
mod scope;
mod splits;

use ringwright_conf::lint::ClusterConfigs;

use self::Row::{Files, LastResort, Log, Several, Split};
use self::logs::{
    addresses, device, exchanged, files, filters, flaps, lines, links, network, owner, packets,
    path, pings, process, quorum, resources, settings, split, twin, weigh,
};
use self::scope::{
    ANYTHING, HOST, LINKS, LOSS, MACHINE, NETWORK, RESOURCES, RING, SERVICE, SIDES, Scope, VOTES,
};
use crate::answer::{Answer, Coverage};
use crate::cause::Cause;
use crate::claim::Claim;
use crate::claim::Kind::{self, Fault, Reason, Symptom, Weighed};
use crate::evidence::judge::Judge;
use crate::logs::case::Case;
use crate::logs::incident::{self, Incident};
use crate::logs::story::Item;
use crate::logs::symptom::{self, Layer};
use crate::logs::time::RequestedTime;
use crate::logs::{Facts, Input};
use crate::simulate;

/// A row of the catalogue: a cause, and the way in which it is detected.
enum Row {
    /// A rule that looks for one cause in logs and the output of tools.
    Log(Scope, Kind, fn(&Case) -> Option<Claim>),
    /// A rule that may find several causes there.
    Several(Scope, Kind, fn(&Case) -> Vec<Claim>),
    /// A rule that describes a symptom, and only runs if no rule before it has found anything.
    LastResort(Scope, fn(&Case) -> Option<Claim>),
    /// The errors that `ringwright check` finds in the nodes' files. They name no node, so the
    /// rules that do come first.
    Files,
    /// A cause that is simulated, and that a capture or a journal may also show.
    Split(splits::SplitCause),
}

/// The claims that don't come from logs.
#[derive(Default)]
pub(crate) struct OtherClaims {
    /// The differences between the nodes' files.
    pub(crate) of_files: Vec<Claim>,
    /// The errors in the files that concern the quorum.
    pub(crate) quorum_errors: Vec<Claim>,
    /// The causes that a capture or a journal supports.
    pub(crate) of_recording: Vec<Claim>,
}

/// All causes. Claims with the same support keep this order, so a root cause must come before its
/// consequences.
const CATALOGUE: &[Row] = &[
    Log(RING, Reason, settings::differing_setting),
    Log(NETWORK, Reason, addresses::wrong_address),
    Log(NETWORK, Reason, addresses::address_on_two_nodes),
    Several(NETWORK, Reason, addresses::no_usable_interface),
    Several(NETWORK, Reason, filters::blocks_all_links),
    Log(HOST, Reason, process::frozen),
    Log(HOST, Reason, pings::paused_host),
    Log(RING, Reason, settings::not_reloaded),
    Log(RING, Reason, files::outdated_config_version),
    Log(RING, Reason, packets::other_version),
    Log(RING, Reason, packets::unreadable_packets),
    Log(NETWORK, Reason, exchanged::rejected_for_swapped_links),
    Log(NETWORK, Reason, packets::other_sender),
    Log(NETWORK, Reason, twin::in_two_rings),
    Log(NETWORK, Reason, packets::other_port),
    Log(HOST, Reason, packets::port_taken),
    Log(SIDES, Fault, split::two_node),
    Log(RING, Reason, split::two_clusters),
    Log(SIDES, Fault, split::both_quorate),
    Log(SIDES, Fault, split::quorate_alone),
    Log(SIDES, Reason, split::too_few_expected),
    Log(VOTES, Fault, quorum::excess_votes),
    Log(VOTES, Fault, device::device_fails),
    Log(VOTES, Fault, quorum::idle_device),
    Log(VOTES, Fault, quorum::idle_two_node),
    Log(VOTES, Fault, device::no_vote),
    Log(RING, Reason, files::removed),
    Log(RING, Reason, files::unlisted),
    Log(NETWORK, Reason, exchanged::swapped_links),
    Log(VOTES, Fault, files::other_votes),
    Log(HOST, Reason, process::died),
    Log(NETWORK, Reason, owner::second_owner),
    Log(NETWORK, Reason, twin::repeatedly_replaced),
    Several(MACHINE, Reason, lines::reported_faults),
    Several(LINKS, Fault, addresses::unusable_interface),
    Several(LINKS, Fault, filters::blocks_one_link),
    Log(NETWORK, Reason, pings::long_pings_lost),
    Log(NETWORK, Reason, pings::some_pings_lost),
    Log(NETWORK, Reason, pings::all_pings_lost),
    Log(HOST, Reason, network::interface_gone),
    Log(NETWORK, Reason, network::unused_link),
    Log(NETWORK, Reason, path::no_link_between),
    Log(NETWORK, Reason, path::no_path),
    Log(HOST, Reason, process::stopped),
    Log(NETWORK, Fault, files::reload_refused),
    Log(HOST, Reason, process::does_not_start),
    Files,
    Log(HOST, Fault, process::exited),
    Log(HOST, Reason, owner::loopback),
    Log(RING, Symptom, process::never_started),
    Log(RING, Symptom, pings::unreachable_nodes),
    Log(SIDES, Symptom, device::device_chose_side),
    Log(RING, Symptom, network::partition),
    Log(NETWORK, Symptom, exchanged::own_links),
    Log(RING, Symptom, network::never_there),
    Log(LINKS, Fault, flaps::link_was_down),
    Several(NETWORK, Weighed, weigh::best_ring_answer),
    Log(HOST, Fault, lines::reset),
    Log(LINKS, Fault, network::one_link),
    Log(NETWORK, Fault, flaps::unstable_link),
    Log(SIDES, Symptom, quorum::waits_for_all),
    Log(RING, Symptom, network::never_heard),
    Log(RING, Symptom, exchanged::links_of_another),
    Log(RING, Symptom, process::not_running),
    Log(RESOURCES, Fault, process::no_pacemaker),
    Log(RING, Symptom, resources::lost_each_other),
    Log(SIDES, Symptom, quorum::too_few_votes),
    Log(SIDES, Symptom, quorum::missing_votes),
    Log(RESOURCES, Fault, resources::no_fence_device),
    Log(RESOURCES, Symptom, resources::no_coordinator),
    Log(LOSS, Symptom, resources::unfenced),
    Log(SERVICE, Fault, resources::agent_fails),
    Log(RESOURCES, Fault, resources::maintenance),
    Log(SERVICE, Fault, resources::has_no_place),
    Log(RING, Symptom, resources::offline),
    Log(RING, Symptom, network::isolated),
    Log(RING, Symptom, network::lists_nobody),
    Log(ANYTHING, Fault, process::no_space),
    Log(HOST, Fault, process::runs_already),
    Log(RING, Symptom, process::does_not_answer),
    Log(MACHINE, Fault, lines::reported_error),
    Log(RESOURCES, Fault, lines::reported_scheduler_error),
    Log(HOST, Symptom, process::restarted),
    Several(MACHINE, Fault, lines::reported_suspicions),
    LastResort(RING, network::disconnected),
    LastResort(SIDES, quorum::no_quorum),
    LastResort(ANYTHING, lines::reported_symptom),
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
        Log(..) | Several(..) | LastResort(..) | Files => None,
    })
}

/// Returns every class of fault that can be simulated.
pub(crate) fn faults() -> Vec<&'static simulate::Fault> {
    splits().flat_map(|it| it.faults).collect()
}

/// Returns the causes that a capture or a journal can confirm or rule out, each with the function
/// that decides it, sorted by letter.
pub(crate) fn judges() -> Vec<(&'static Cause, Judge)> {
    let mut judges: Vec<_> = splits()
        .filter_map(|it| Some((it.cause, it.judge?)))
        .collect();
    judges.sort_by_key(|(cause, _)| cause.letter);
    judges
}

/// If the nearest incident is more than this many seconds from the time that the user asked for,
/// the report says so.
const NEAR: f64 = 86_400.0;

/// The maximum number of other incidents that the report lists.
const INCIDENTS_MAX: usize = 12;

/// Returns the causes that logs and the output of tools show, the most likely first, and the facts
/// that they rest on. There is no cause if nothing is wrong.
///
/// `cluster` holds the corosync.conf files, if there are any. If the logs contain several
/// incidents, this explains the one nearest to `asked`, or by default the incident that still
/// lasts, or else the latest.
pub(crate) fn in_logs(
    input: Input,
    cluster: &ClusterConfigs,
    asked: Option<RequestedTime>,
    other_claims: &OtherClaims,
) -> (Vec<Answer>, Facts) {
    let has_only_own_unit = input.has_only_own_unit();
    let (mut answers, facts) = in_chosen_incident(&Case::new(input, cluster), asked, other_claims);
    // The rules name corosync's unit, which would start the wrong daemon here.
    if has_only_own_unit {
        answers.iter_mut().for_each(Answer::name_own_unit);
    }
    (answers, facts)
}

/// Chooses the incident, and explains it.
fn in_chosen_incident(
    all: &Case,
    asked: Option<RequestedTime>,
    other_claims: &OtherClaims,
) -> (Vec<Answer>, Facts) {
    let mut incidents = incident::split(all);
    let symptoms = symptom::present(all);
    let is_in_ring = symptoms
        .iter()
        .any(|symptom| matches!(symptom.layer, Layer::Members | Layer::Links));
    // In logs alone, a missing quorum may be the only sign of a ring that keeps breaking.
    let is_ring_intact = !is_in_ring
        && symptoms.first().is_some_and(|first| {
            first.layer != Layer::Quorum || first.is_minor || all.is_collected
        });
    let lasting = incident::lasting_loss(all, &incidents, is_ring_intact)
        .filter(|_| asked.is_none() && (is_in_ring || is_ring_intact));
    let nearest = || {
        incident::choose(&incidents, asked)
            .filter(|_| incidents.len() > 1)
            .map(|it| (it, incidents[it]))
    };
    let Some((chosen, incident)) = lasting.or_else(nearest) else {
        return with_facts(all, asked.is_none(), other_claims);
    };
    let is_current = asked.is_none() || chosen + 1 == incidents.len();
    let (answers, mut facts) = with_facts(
        &all.during(&incident, is_current),
        asked.is_none(),
        other_claims,
    );
    // The answer leaves out a mended incident, so the user needs its time to ask about it.
    let is_mended = is_ring_intact && incident.begins != incidents[chosen].begins;
    if is_mended {
        incidents[chosen].end_before(&incident);
    }
    let others = incidents
        .iter()
        .enumerate()
        .rev()
        .filter(|(index, it)| (*index != chosen || is_mended) && it.is_trouble());
    // If there are too many, drop the slight incidents first. List the rest from the latest
    // backwards.
    let mut others: Vec<_> = others.collect();
    others.sort_by_key(|(_, it)| it.is_slight());
    facts.story.older_incidents = others.len().saturating_sub(INCIDENTS_MAX);
    others.truncate(INCIDENTS_MAX);
    others.sort_by_key(|(index, _)| std::cmp::Reverse(*index));
    facts.story.is_at_another_time = asked.is_some_and(|it| incidents[chosen].distance(it) > NEAR);
    let line = |(_, it): (usize, &Incident)| {
        let first = in_case(&all.during(it, false), &[], &OtherClaims::default())
            .into_iter()
            .next();
        Item {
            lead: it.begins.dated(),
            text: first.map_or_else(|| "Slight trouble; no node was lost.".into(), |it| it.cause),
        }
    };
    facts.story.incident = (incidents.len() > 1 && !is_mended).then(|| incident.begins.dated());
    facts.story.other_incidents = others.into_iter().map(line).collect();
    (answers, facts)
}

/// Explains one incident, or what is wrong at its end if the question `is_about_now`.
fn with_facts(case: &Case, is_about_now: bool, other_claims: &OtherClaims) -> (Vec<Answer>, Facts) {
    let mut facts = Facts::new(case);
    if is_about_now {
        facts.story.symptoms = symptom::present(case);
    }
    (in_case(case, &facts.story.symptoms, other_claims), facts)
}

/// Applies all rules for logs to one incident, and returns their answers, ranked.
fn in_case(case: &Case, symptoms: &[symptom::Symptom], other_claims: &OtherClaims) -> Vec<Answer> {
    let mut claims: Vec<(Scope, Kind, Claim)> = Vec::new();
    for row in CATALOGUE {
        let (scope, kind, found) = match row {
            Log(scope, kind, rule) => (*scope, *kind, Vec::from_iter(rule(case))),
            Several(scope, kind, rule) => (*scope, *kind, rule(case)),
            LastResort(scope, rule) if claims.is_empty() => {
                (*scope, Symptom, Vec::from_iter(rule(case)))
            }
            Files => (NETWORK, Fault, other_claims.of_files.clone()),
            LastResort(..) | Split(_) => continue,
        };
        claims.extend(found.into_iter().map(|claim| (scope, kind, claim)));
    }
    links::name_ports(case, claims.iter_mut().map(|(.., claim)| claim));
    for (scope, found) in [
        (scope::PROVIDER, &other_claims.quorum_errors),
        (NETWORK, &other_claims.of_recording),
    ] {
        claims.extend(found.iter().map(|claim| (scope, Fault, claim.clone())));
    }
    // A capture has the packets of all nodes, so without logs no node's view is missing.
    let is_whole =
        case.covers_all_nodes() || case.hosts.is_empty() && !other_claims.of_recording.is_empty();
    scope::rank(
        case,
        symptoms,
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
