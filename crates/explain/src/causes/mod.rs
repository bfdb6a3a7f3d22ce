//! The catalogue of all causes that `explain` knows, and the ranking of their answers.
//!
//! To add a cause, write a rule in `logs` (if logs or tools show it) or a file in `splits` (if it is simulated), and add a row to
//! [`CATALOGUE`]. The module `report` calls [`in_logs`], [`faults`] and [`judges`].

mod logs;
mod splits;

use ringwright_config::lint::ClusterConfigs;

use self::AnswerKind::{Fault, Reason, Sign};
use self::Row::{Log, Split, Weighed};
use self::logs::{
    device, exchanged, files, flaps, links, network, owner, packets, path, process, quorum,
    resources, split, twin, weigh,
};
use crate::answer::{Answer, Confidence};
use crate::cause::Cause;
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
    Log(AnswerKind, fn(&Case) -> Option<Answer>),
    /// A rule that weighs clues in logs for and against several causes, and may give several answers.
    Weighed(AnswerKind, fn(&Case) -> Vec<Answer>),
    /// A cause that is simulated, and that a capture or a journal may also show.
    Split(splits::SplitCause),
}

/// What an answer says about the incident.
#[derive(Clone, Copy, Eq, PartialEq)]
enum AnswerKind {
    /// It gives the reason why nodes are missing from the ring.
    Reason,
    /// It only describes a symptom, such as which nodes are missing. It is dropped if a `Reason` is certain.
    Sign,
    /// It reports another fault of the cluster, whether or not nodes are missing.
    Fault,
}

/// All causes. Answers with the same confidence keep this order, so a root cause must come before its consequences.
const CATALOGUE: &[Row] = &[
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
    Weighed(Reason, weigh::reported_faults),
    Log(Reason, network::interface_gone),
    Log(Reason, network::unused_link),
    Log(Reason, path::no_link_between),
    Log(Reason, path::no_path),
    Log(Reason, process::stopped),
    Log(Fault, files::reload_refused),
    Log(Reason, process::does_not_start),
    Log(Fault, process::exited),
    Log(Reason, owner::loopback),
    Log(Sign, device::device_chose_side),
    Log(Sign, network::partition),
    Log(Sign, exchanged::own_links),
    Log(Sign, network::never_there),
    Log(Fault, flaps::link_was_down),
    Weighed(Sign, weigh::best_ring_answer),
    Log(Fault, weigh::reset),
    Log(Fault, network::one_link),
    Log(Fault, flaps::unstable_link),
    Log(Fault, quorum::waits_for_all),
    Log(Sign, network::never_heard),
    Log(Sign, exchanged::links_of_another),
    Log(Sign, process::not_running),
    Log(Fault, process::no_pacemaker),
    Log(Fault, quorum::too_few_votes),
    Log(Fault, quorum::missing_votes),
    Log(Fault, resources::no_fence_device),
    Log(Fault, resources::no_coordinator),
    Log(Fault, resources::unfenced),
    Log(Fault, resources::agent_fails),
    Log(Fault, resources::maintenance),
    Log(Sign, resources::offline),
    Log(Sign, network::isolated),
    Log(Sign, network::lists_nobody),
    Log(Fault, process::no_space),
    Log(Fault, process::runs_already),
    Log(Sign, process::restarted),
    Weighed(Fault, weigh::reported_suspicions),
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
        Log(..) | Weighed(..) => None,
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
) -> (Vec<Answer>, Facts) {
    let all = Case::new(input, cluster);
    let incidents = incident::split(&all);
    let Some(chosen) = incident::choose(&incidents, asked).filter(|_| incidents.len() > 1) else {
        return (in_case(&all), Facts::new(&all));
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
        let first = in_case(&all.during(it, false)).into_iter().next();
        Item {
            lead: it.begins.dated(),
            text: first.map_or_else(|| "Slight trouble; no node was lost.".into(), |it| it.cause),
        }
    };
    facts.story.incident = Some(incidents[chosen].begins.dated());
    facts.story.other_incidents = others.into_iter().map(line).collect();
    (in_case(&case), facts)
}

/// Applies all rules for logs to one incident, and returns their answers, ranked.
fn in_case(case: &Case) -> Vec<Answer> {
    let found = CATALOGUE.iter().filter_map(|row| match row {
        Log(kind, rule) => Some((*kind, vec![rule(case)?])),
        Weighed(kind, rule) => Some((*kind, rule(case))),
        Split(_) => None,
    });
    let mut found: Vec<(AnswerKind, Vec<Answer>)> = found.collect();
    let is_certain = |answers: &[Answer]| {
        answers
            .iter()
            .any(|it| it.confidence == Confidence::Certain)
    };
    let is_known = found
        .iter()
        .any(|(kind, answers)| *kind == Reason && is_certain(answers));
    // A description of the symptom adds nothing once the reason is certain.
    found.retain(|(kind, _)| *kind != Sign || !is_known);
    let mut answers: Vec<Answer> = found.into_iter().flat_map(|(_, answers)| answers).collect();
    rank(&mut answers);
    links::name_ports(case, &mut answers);
    answers
}

/// Sorts answers by their confidence. An answer with [`Confidence::Rival`] stays directly behind the answer that it rivals.
pub(crate) fn rank(answers: &mut Vec<Answer>) {
    let mut groups: Vec<_> = answers
        .chunk_by(|_, next| next.confidence == Confidence::Rival)
        .collect();
    // An answer and its rival rank as "likely", because it is likely that one of the two is right.
    groups.sort_by_key(|group| {
        if group.len() > 1 {
            Confidence::Likely
        } else {
            group[0].confidence
        }
    });
    *answers = groups.concat();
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
