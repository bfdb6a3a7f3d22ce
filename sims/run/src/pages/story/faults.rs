//! Condenses the script commands of a timeline into the faults that a figure shows as flags.

use ringwright_step::Timeline;
use ringwright_step::script::{ScriptCommand, text};
use ringwright_step::timeline::Fault;
use ringwright_totem::NodeId;

use super::commands::{command, format_nodes};
use super::events::is_process_action;

/// Returns the faults of a timeline with descriptions in place of their commands, and without the
/// actions of client processes. Simultaneous starts are merged into one fault, and so are the two
/// directions of a cut.
pub fn faults(timeline: &Timeline) -> Vec<Fault> {
    let parsed = |fault: &Fault| {
        let script = text::parse(&format!("0s {}", fault.command)).unwrap_or_default();
        let command = script.into_iter().next().filter(|_| !fault.no_effect);
        command.map(|(_, command)| command)
    };
    let done = timeline.faults.iter();
    let done = done.filter(|fault| !is_process_action(&fault.command));
    let done: Vec<_> = done.map(|fault| (fault, parsed(fault))).collect();
    let alike = done
        .chunk_by(|one, next| one.0.at == next.0.at && are_merged(one.1.as_ref(), next.1.as_ref()));
    let describe = |faults: &[(&Fault, Option<ScriptCommand>)]| {
        let (first, parsed) = &faults[0];
        let started = faults.iter().filter_map(|(_, command)| match command {
            Some(ScriptCommand::Start { node, .. }) => Some(*node),
            _ => None,
        });
        let all = |nodes: &[NodeId]| format_nodes(timeline, nodes);
        let command = match parsed {
            _ if faults.len() == 1 => command(timeline, first),
            Some(ScriptCommand::Link { from, to, .. }) => {
                format!("{} cut off from {}", all(from), all(to))
            }
            _ => format!("{} are started", all(&started.collect::<Vec<_>>())),
        };
        Fault {
            command,
            ..(*first).clone()
        }
    };
    alike.map(describe).collect()
}

/// Returns true if two successive commands are merged: both are starts, or they cut the same paths
/// in opposite directions.
fn are_merged(one: Option<&ScriptCommand>, next: Option<&ScriptCommand>) -> bool {
    match (one, next) {
        (Some(ScriptCommand::Start { .. }), Some(ScriptCommand::Start { .. })) => true,
        (Some(ScriptCommand::Link { from, to, link }), Some(back)) => {
            let (from, to, link) = (to.clone(), from.clone(), link.clone());
            link.cut && link.only.is_none() && *back == ScriptCommand::Link { from, to, link }
        }
        _ => false,
    }
}
