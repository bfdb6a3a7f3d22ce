//! The causes that logs and tools can show. Each rule looks for one.

mod device;
mod exchanged;
mod files;
mod flaps;
mod links;
mod loss;
mod network;
mod owner;
mod packets;
mod path;
mod process;
mod quorum;
mod resources;
mod split;
mod twin;

pub(super) use files::explains as explains_nodelists;

use super::case::Case;
use crate::answer::{Answer, Confidence};

/// Looks for one cause.
type Rule = fn(&Case) -> Option<Answer>;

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
use Kind::{Fault, Reason, Sign};

/// All rules. Of two answers with the same confidence, the first explains the other.
const RULES: [(Kind, Rule); 68] = [
    (Reason, files::outdated),
    (Reason, packets::unreadable),
    (Reason, exchanged::rejected),
    (Reason, packets::other_sender),
    (Reason, twin::in_two_rings),
    (Reason, packets::other_port),
    (Reason, packets::port_taken),
    (Fault, split::two_node),
    (Reason, split::two_clusters),
    (Fault, split::both_quorate),
    (Fault, split::quorate_alone),
    (Reason, split::too_few_expected),
    (Fault, quorum::excess_votes),
    (Fault, device::fails),
    (Fault, quorum::idle_device),
    (Fault, quorum::idle_two_node),
    (Fault, device::no_vote),
    (Reason, files::removed),
    (Reason, files::unlisted),
    (Reason, exchanged::links),
    (Fault, files::other_votes),
    (Reason, process::died),
    (Reason, owner::second_owner),
    (Reason, twin::replaced),
    (Reason, network::interface_gone),
    (Reason, network::unplugged),
    (Reason, loss::long_packets),
    (Reason, network::all_apart),
    (Reason, path::no_link_between),
    (Reason, path::no_path),
    (Reason, process::paused),
    (Reason, process::stopped),
    (Fault, files::reload_refused),
    (Reason, process::does_not_start),
    (Fault, process::exited),
    (Reason, owner::loopback),
    (Sign, process::restarted),
    (Sign, process::vanished),
    (Sign, process::gone),
    (Reason, loss::random_loss),
    (Sign, device::voted),
    (Sign, network::cut_off),
    (Sign, exchanged::own_links),
    (Sign, network::never_there),
    (Fault, network::one_link),
    (Fault, flaps::unstable_link),
    (Fault, loss::late_token),
    (Fault, loss::many_requests),
    (Fault, quorum::waits_for_all),
    (Sign, network::never_heard),
    (Sign, exchanged::links_of_another),
    (Sign, process::not_running),
    (Fault, process::no_pacemaker),
    (Fault, quorum::too_few_votes),
    (Fault, quorum::missing_votes),
    (Sign, network::lost_at_the_end),
    (Sign, flaps::short_absence),
    (Fault, resources::no_fence_device),
    (Fault, resources::no_coordinator),
    (Fault, resources::unfenced),
    (Fault, resources::agent_fails),
    (Fault, resources::maintenance),
    (Sign, resources::offline),
    (Sign, network::isolated),
    (Sign, network::lists_nobody),
    (Sign, network::waits_for_token),
    (Fault, process::no_space),
    (Fault, process::runs_already),
];

/// Returns all causes that the files support, the most likely one first.
pub(super) fn answers(case: &Case) -> Vec<Answer> {
    let found = RULES
        .iter()
        .filter_map(|(kind, rule)| Some((*kind, rule(case)?)));
    let mut found: Vec<(Kind, Answer)> = found.collect();
    let is_known = found
        .iter()
        .any(|(kind, answer)| *kind == Reason && answer.confidence == Confidence::Certain);
    found.retain(|(kind, _)| *kind != Sign || !is_known);
    let mut answers: Vec<Answer> = found.into_iter().map(|(_, answer)| answer).collect();
    answers.sort_by_key(|answer| answer.confidence);
    links::name_ports(case, &mut answers);
    answers
}
