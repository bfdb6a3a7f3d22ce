//! Process groups follow the configurations: every process of a group runs on a member of the
//! installed ring, and each membership is the previous one plus the joined and minus the left
//! processes.
//!
//! Source: `cpg_initialize(3)`, `cpg_confchg_fn_t`. [`super::virtual_synchrony`] checks that all
//! members see the same.

use std::collections::BTreeSet;

use ringwright_map::VecMap;
use ringwright_totem::group::{Process, Reason};
use ringwright_totem::{Event, GroupName, NodeId};

use super::{Violation, ensure};
use crate::history::{History, Incarnation, RecordKind};
use crate::settings::Settings;

const PROPERTY: &str = "groups";

/// Checks a history.
pub fn check(history: &History, _: &Settings) -> Result<(), Violation> {
    for (incarnation, entries) in history.by_incarnation() {
        let mut ring: Vec<NodeId> = Vec::new();
        let mut groups: VecMap<GroupName, Vec<Process>> = VecMap::new();
        for (at, kind) in entries {
            match kind {
                RecordKind::Event(Event::Regular(next)) => ring.clone_from(&next.members),
                RecordKind::Membership {
                    group,
                    members,
                    joined,
                    left,
                } => {
                    let outside = members.iter().find(|process| !ring.contains(&process.node));
                    ensure(outside.is_none(), PROPERTY, at, || {
                        format!(
                            "{incarnation} sees {outside:?} in {group}, but the ring is {ring:?}"
                        )
                    })?;
                    let before = groups.remove(group);
                    if let Some(before) = &before {
                        ensure(
                            membership_after(before, joined, left) == *members,
                            PROPERTY,
                            at,
                            || {
                                format!(
                                    "{incarnation} sees {group} change from {before:?} to {members:?}, with +{joined:?} −{left:?}"
                                )
                            },
                        )?;
                    }
                    if is_local(incarnation, members) {
                        groups.insert(group.clone(), members.clone());
                    }
                }
                _ => {}
            }
        }
    }
    Ok(())
}

/// Returns true if any of the members runs on this node. A node without a local member isn't
/// notified of the group's changes.
fn is_local(incarnation: Incarnation, members: &[Process]) -> bool {
    members
        .iter()
        .any(|process| process.node == incarnation.node)
}

/// Returns the membership that results from applying `left` and `joined` to `before`.
fn membership_after(
    before: &[Process],
    joined: &[(Process, Reason)],
    left: &[(Process, Reason)],
) -> Vec<Process> {
    let mut members: BTreeSet<Process> = before.iter().copied().collect();
    for (process, _) in left {
        members.remove(process);
    }
    members.extend(joined.iter().map(|(process, _)| *process));
    members.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::super::forge::HistoryBuilder;
    use super::*;

    #[test]
    fn a_process_outside_the_ring_is_found() {
        let mut f = HistoryBuilder::ring_of(3);
        f.move_to(&[1, 2], 9, &[1, 2]).membership(1, &[1, 2], &[3]);
        assert_eq!(check(&f.history, &f.settings), Ok(()));
        let mut f = HistoryBuilder::ring_of(3);
        f.move_to(&[1, 2], 9, &[1, 2])
            .membership(1, &[1, 2, 3], &[]);
        assert!(check(&f.history, &f.settings).is_err());
    }

    #[test]
    fn a_process_that_vanishes_is_found() {
        let mut f = HistoryBuilder::ring_of(3);
        f.membership(1, &[1, 2], &[]);
        assert_eq!(
            check(&f.history, &f.settings).unwrap_err().property,
            PROPERTY
        );
    }
}
