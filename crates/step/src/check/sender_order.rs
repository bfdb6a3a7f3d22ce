//! A node delivers the messages of one process in the order in which they were sent, and leaves
//! none out while it sees that process as a member of the group.
//!
//! The order holds across the groups of a process. A gap is only allowed once the node has reported
//! that the sender left the group, or has had no member in it. So a node that restarts must be seen
//! to leave before its new messages are delivered. Source: "Extended virtual synchrony",
//! specification 5 (causal delivery), for the messages of one sender; `cpg_mcast_joined(3)`.

use std::collections::BTreeMap;

use ringwright_map::VecMap;
use ringwright_totem::GroupName;
use ringwright_totem::group::Process;

use super::{Violation, ensure};
use crate::history::{History, MessageId, RecordKind};
use crate::settings::Settings;

const PROPERTY: &str = "sender_order";

/// Checks a history.
pub fn check(history: &History, _: &Settings) -> Result<(), Violation> {
    let predecessors = predecessors(history);
    for (incarnation, entries) in history.by_incarnation() {
        let mut latest = VecMap::new();
        // The last message of each member that has stayed in the group since.
        let mut unbroken: VecMap<(&GroupName, Process), MessageId> = VecMap::new();
        for (at, kind) in entries {
            match kind {
                RecordKind::Delivered {
                    message: Some(message),
                    from,
                    group,
                } => {
                    let sender = (history.sent[message.0 as usize].incarnation, from);
                    let before = latest.insert(sender, *message);
                    ensure(before < Some(*message), PROPERTY, at, || {
                        format!("{incarnation} delivered {message:?} of {from} after {before:?}")
                    })?;
                    let before = unbroken.insert((group, *from), *message);
                    let follows = before.is_none() || before.as_ref() == predecessors.get(message);
                    ensure(follows, PROPERTY, at, || {
                        format!(
                            "{incarnation} delivered {message:?} of {from} right after {before:?}, \
                             although {from} never left {group}"
                        )
                    })?;
                }
                RecordKind::Membership {
                    group,
                    members,
                    left,
                    ..
                } => {
                    let is_local = members.iter().any(|member| member.node == incarnation.node);
                    unbroken.retain(|(name, sender), _| {
                        *name != group || is_local && left.iter().all(|(gone, _)| gone != sender)
                    });
                }
                _ => {}
            }
        }
    }
    Ok(())
}

/// Returns for each accepted message the previous one of the same process to the same group.
fn predecessors(history: &History) -> BTreeMap<MessageId, MessageId> {
    let (mut last, mut predecessors) = (VecMap::new(), BTreeMap::new());
    for record in &history.records {
        if let RecordKind::Sent(message) = record.kind {
            let sent = &history.sent[message.0 as usize];
            let before = last.insert((sent.incarnation, sent.pid, &sent.group), message);
            predecessors.extend(before.map(|before| (message, before)));
        }
    }
    predecessors
}

#[cfg(test)]
mod tests {
    use super::super::forge::HistoryBuilder;
    use super::*;
    use crate::script::Store;

    #[test]
    fn two_messages_swapped_at_all_nodes_are_found() {
        let mut f = HistoryBuilder::ring_of(1);
        let (a, b) = (f.send(1), f.send(1));
        f.deliver(1, b);
        assert_eq!(check(&f.history, &f.settings), Ok(()));
        f.deliver(1, a);
        let violation = check(&f.history, &f.settings).unwrap_err();
        assert_eq!(violation.property, PROPERTY);
    }

    #[test]
    fn a_gap_or_a_restart_needs_the_sender_to_leave() {
        for (restarts, leaves) in [(false, false), (false, true), (true, false), (true, true)] {
            let mut f = HistoryBuilder::ring_of(2);
            let first = f.send(2);
            f.deliver(1, first);
            if restarts {
                f.restart(2, Store::Lost);
            } else {
                f.send(2);
            }
            if leaves {
                f.membership(1, &[1], &[2]);
            }
            let last = f.send(2);
            f.deliver(1, last);
            assert_eq!(check(&f.history, &f.settings).is_ok(), leaves);
        }
    }
}
