//! Describes the faults for a picture.

use ringwright_node::NodeId;
use ringwright_sims::Timeline;
use ringwright_sims::script::{Verb, text};
use ringwright_sims::timeline::Fault;

use super::events::is_process_action;
use super::verbs::{group, verb};

/// Returns the faults of a timeline with words in place of their verbs, without the actions of processes. Nodes that start together
/// are one fault, and so are both directions of a cut.
pub fn faults(timeline: &Timeline) -> Vec<Fault> {
    let parsed = |fault: &Fault| {
        let script = text::parse(&format!("0s {}", fault.verb)).unwrap_or_default();
        let verb = script.into_iter().next().filter(|_| !fault.no_effect);
        verb.map(|(_, verb)| verb)
    };
    let done = timeline.faults.iter();
    let done = done.filter(|fault| !is_process_action(&fault.verb));
    let done: Vec<_> = done.map(|fault| (fault, parsed(fault))).collect();
    let alike = done
        .chunk_by(|one, next| one.0.at == next.0.at && are_one(one.1.as_ref(), next.1.as_ref()));
    let describe = |faults: &[(&Fault, Option<Verb>)]| {
        let (first, parsed) = &faults[0];
        let started = faults.iter().filter_map(|(_, verb)| match verb {
            Some(Verb::Start { node, .. }) => Some(*node),
            _ => None,
        });
        let all = |nodes: &[NodeId]| group(timeline, nodes);
        let verb = match parsed {
            _ if faults.len() == 1 => verb(timeline, first),
            Some(Verb::Link { from, to, .. }) => format!("{} cut off from {}", all(from), all(to)),
            _ => format!("{} are started", all(&started.collect::<Vec<_>>())),
        };
        Fault {
            verb,
            ..(*first).clone()
        }
    };
    alike.map(describe).collect()
}

fn are_one(one: Option<&Verb>, next: Option<&Verb>) -> bool {
    match (one, next) {
        (Some(Verb::Start { .. }), Some(Verb::Start { .. })) => true,
        (Some(Verb::Link { from, to, link }), Some(back)) => {
            let (from, to, link) = (to.clone(), from.clone(), link.clone());
            link.cut && link.only.is_none() && *back == Verb::Link { from, to, link }
        }
        _ => false,
    }
}
