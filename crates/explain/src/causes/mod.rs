//! The catalogue of causes. A new one is a file in `logs` or `splits`, and a row here.

mod logs;
mod splits;

use ringwright_config::lint::Cluster;

use self::Kind::{Fault, Reason, Sign};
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
use crate::logs::time::Asked;
use crate::logs::{Facts, Input};
use crate::simulate;

/// A cause, and where it shows.
enum Row {
    /// In logs or the output of tools, where this rule looks for it.
    Log(Kind, fn(&Case) -> Option<Answer>),
    /// In logs, where clues for and against several causes are weighed.
    Weighed(Kind, fn(&Case) -> Vec<Answer>),
    /// In simulations, and perhaps in a capture or a journal.
    Split(splits::Split),
}

/// The kind of a finding.
#[derive(Clone, Copy, Eq, PartialEq)]
enum Kind {
    /// The reason why nodes are outside.
    Reason,
    /// Only which nodes are outside; redundant if the reason is certain.
    Sign,
    /// Another fault of the cluster.
    Fault,
}

/// All causes. Of two answers with the same confidence, the first explains the other.
const CATALOGUE: &[Row] = &[
    Log(Reason, files::outdated),
    Log(Reason, packets::other_version),
    Log(Reason, packets::unreadable),
    Log(Reason, exchanged::rejected),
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
    Log(Fault, device::fails),
    Log(Fault, quorum::idle_device),
    Log(Fault, quorum::idle_two_node),
    Log(Fault, device::no_vote),
    Log(Reason, files::removed),
    Log(Reason, files::unlisted),
    Log(Reason, exchanged::links),
    Log(Fault, files::other_votes),
    Log(Reason, process::died),
    Log(Reason, owner::second_owner),
    Log(Reason, twin::replaced),
    Weighed(Reason, weigh::faults),
    Log(Reason, network::interface_gone),
    Log(Reason, network::unused_link),
    Log(Reason, path::no_link_between),
    Log(Reason, path::no_path),
    Log(Reason, process::stopped),
    Log(Fault, files::reload_refused),
    Log(Reason, process::does_not_start),
    Log(Fault, process::exited),
    Log(Reason, owner::loopback),
    Log(Sign, device::voted),
    Log(Sign, network::partition),
    Log(Sign, exchanged::own_links),
    Log(Sign, network::never_there),
    Log(Fault, flaps::link_was_down),
    Weighed(Sign, weigh::ring),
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
    Weighed(Fault, weigh::suspicions),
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

fn splits() -> impl Iterator<Item = &'static splits::Split> {
    CATALOGUE.iter().filter_map(|row| match row {
        Split(split) => Some(split),
        Log(..) | Weighed(..) => None,
    })
}

/// Returns every class of fault that can be simulated.
pub(crate) fn faults() -> Vec<&'static simulate::Fault> {
    splits().flat_map(|it| it.faults).collect()
}

/// Returns the causes that a capture or a journal can speak of, by letter.
pub(crate) fn judges() -> Vec<(&'static Cause, Judge)> {
    let mut judges: Vec<_> = splits()
        .filter_map(|it| Some((it.cause, it.judge?)))
        .collect();
    judges.sort_by_key(|(cause, _)| cause.letter);
    judges
}

/// Seconds within which an incident is the one that was asked for.
const NEAR: f64 = 86_400.0;

/// Other incidents that are listed.
const INCIDENTS_MAX: usize = 12;

/// Returns the causes that logs and outputs show, the most likely one first, and the facts in them. There is no cause if nothing is
/// wrong. `cluster` holds the corosync.conf files, if there are any. Of several incidents, the one at `asked` or the latest is explained.
pub(crate) fn in_logs(
    input: Input,
    cluster: &Cluster,
    asked: Option<Asked>,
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
    // Slight ones give way, and the rest is listed from the latest on.
    let mut others: Vec<_> = others.collect();
    others.sort_by_key(|(_, it)| it.is_slight());
    facts.story.older_incidents = others.len().saturating_sub(INCIDENTS_MAX);
    others.truncate(INCIDENTS_MAX);
    others.sort_by_key(|(index, _)| std::cmp::Reverse(*index));
    facts.story.is_elsewhen = asked.is_some_and(|it| incidents[chosen].distance(it) > NEAR);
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

fn in_case(case: &Case) -> Vec<Answer> {
    let found = CATALOGUE.iter().filter_map(|row| match row {
        Log(kind, rule) => Some((*kind, vec![rule(case)?])),
        Weighed(kind, rule) => Some((*kind, rule(case))),
        Split(_) => None,
    });
    let mut found: Vec<(Kind, Vec<Answer>)> = found.collect();
    let is_certain = |answers: &[Answer]| {
        answers
            .iter()
            .any(|it| it.confidence == Confidence::Certain)
    };
    let is_known = found
        .iter()
        .any(|(kind, answers)| *kind == Reason && is_certain(answers));
    found.retain(|(kind, _)| *kind != Sign || !is_known);
    let mut answers: Vec<Answer> = found.into_iter().flat_map(|(_, answers)| answers).collect();
    rank(&mut answers);
    links::name_ports(case, &mut answers);
    answers
}

/// Sorts the answers of all sources by their confidence. A rival stays behind its answer.
pub(crate) fn rank(answers: &mut Vec<Answer>) {
    let mut groups: Vec<_> = answers
        .chunk_by(|_, next| next.confidence == Confidence::Rival)
        .collect();
    // Two candidates are likely together.
    groups.sort_by_key(|group| {
        if group.len() > 1 {
            Confidence::Likely
        } else {
            group[0].confidence
        }
    });
    *answers = groups.concat();
}

/// Returns true if the answers explain how the nodelists of these files differ.
pub(crate) fn explains_nodelists(cluster: &Cluster) -> bool {
    let files = cluster.files().iter().map(|file| file.config.clone());
    files::explains(&files.collect::<Vec<_>>())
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
