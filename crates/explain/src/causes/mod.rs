//! The catalogue of causes. A new one is a file in `logs` or `splits`, and a row here.

mod logs;
mod splits;

use ringwright_config::lint::Cluster;

use self::Kind::{Fault, Reason, Sign};
use self::Row::{Log, Split};
use self::logs::{
    device, exchanged, files, flaps, links, loss, network, owner, packets, path, process, quorum,
    resources, split, twin,
};
use crate::answer::{Answer, Confidence};
use crate::cause::Cause;
use crate::evidence::judge::Judge;
use crate::logs::case::Case;
use crate::logs::{Facts, Input};
use crate::simulate;

/// A cause, and where it shows.
enum Row {
    /// In logs or the output of tools, where this rule looks for it.
    Log(Kind, fn(&Case) -> Option<Answer>),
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
    Log(Reason, network::interface_gone),
    Log(Reason, network::unplugged),
    Log(Reason, loss::long_packets),
    Log(Reason, network::all_apart),
    Log(Reason, path::no_link_between),
    Log(Reason, path::no_path),
    Log(Reason, process::paused),
    Log(Reason, process::stopped),
    Log(Fault, files::reload_refused),
    Log(Reason, process::does_not_start),
    Log(Fault, process::exited),
    Log(Reason, owner::loopback),
    Log(Sign, process::restarted),
    Log(Sign, process::vanished),
    Log(Sign, process::gone),
    Log(Reason, loss::random_loss),
    Log(Sign, device::voted),
    Log(Sign, network::cut_off),
    Log(Sign, exchanged::own_links),
    Log(Sign, network::never_there),
    Log(Fault, network::one_link),
    Log(Fault, flaps::unstable_link),
    Log(Fault, loss::late_token),
    Log(Fault, loss::many_requests),
    Log(Fault, quorum::waits_for_all),
    Log(Sign, network::never_heard),
    Log(Sign, exchanged::links_of_another),
    Log(Sign, process::not_running),
    Log(Fault, process::no_pacemaker),
    Log(Fault, quorum::too_few_votes),
    Log(Fault, quorum::missing_votes),
    Log(Sign, network::lost_at_the_end),
    Log(Sign, flaps::short_absence),
    Log(Fault, resources::no_fence_device),
    Log(Fault, resources::no_coordinator),
    Log(Fault, resources::unfenced),
    Log(Fault, resources::agent_fails),
    Log(Fault, resources::maintenance),
    Log(Sign, resources::offline),
    Log(Sign, network::isolated),
    Log(Sign, network::lists_nobody),
    Log(Sign, network::waits_for_token),
    Log(Fault, process::no_space),
    Log(Fault, process::runs_already),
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
        Log(..) => None,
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

/// Returns the causes that logs and outputs show, the most likely one first, and the facts in them. There is no cause if nothing is
/// wrong. `cluster` holds the corosync.conf files, if there are any.
pub(crate) fn in_logs(input: Input, cluster: &Cluster) -> (Vec<Answer>, Facts) {
    let case = &Case::new(input, cluster);
    let found = CATALOGUE.iter().filter_map(|row| match row {
        Log(kind, rule) => Some((*kind, rule(case)?)),
        Split(_) => None,
    });
    let mut found: Vec<(Kind, Answer)> = found.collect();
    let is_known = found
        .iter()
        .any(|(kind, answer)| *kind == Reason && answer.confidence == Confidence::Certain);
    found.retain(|(kind, _)| *kind != Sign || !is_known);
    let mut answers: Vec<Answer> = found.into_iter().map(|(_, answer)| answer).collect();
    answers.sort_by_key(|answer| answer.confidence);
    links::name_ports(case, &mut answers);
    (answers, Facts::new(case))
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
