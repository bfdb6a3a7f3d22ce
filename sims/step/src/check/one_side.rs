//! Two nodes that consider themselves quorate are never in rings without a common member: at most one side of a partition has quorum.
//!
//! A node counts as quorate until it reports otherwise, even if it hasn't noticed yet that its ring is broken. The property still holds,
//! because the ring that the node remembers shares a member with every later majority. corosync's `two_node` breaks the property by design,
//! so such clusters aren't checked, nor are clusters whose files disagree. Source: votequorum(5).

use std::collections::BTreeMap;

use ringwright_stack::quorum::TwoNode;
use ringwright_stack::{Event, NodeId};

use super::{Violation, ensure};
use crate::history::{History, RecordKind};
use crate::settings::Settings;

const PROPERTY: &str = "one_side";

/// Checks a history.
pub fn check(history: &History, settings: &Settings) -> Result<(), Violation> {
    if !applies_to(settings) {
        return Ok(());
    }
    let mut quorate: BTreeMap<NodeId, &[NodeId]> = BTreeMap::new();
    for record in &history.records {
        let node = record.incarnation.node;
        match &record.kind {
            RecordKind::Event(Event::Quorum {
                quorate: true,
                members,
                ..
            }) => {
                let mut others = quorate.iter();
                let apart =
                    others.find(|(_, theirs)| theirs.iter().all(|one| !members.contains(one)));
                ensure(apart.is_none(), PROPERTY, record.at, || {
                    format!(
                        "{} is quorate with {members:?}, and so is another side: {apart:?}",
                        record.incarnation
                    )
                })?;
                quorate.insert(node, members);
            }
            RecordKind::Event(Event::Quorum { .. })
            | RecordKind::Started(_)
            | RecordKind::Left
            | RecordKind::Crashed
            | RecordKind::Ended(_) => {
                quorate.remove(&node);
            }
            _ => {}
        }
    }
    Ok(())
}

/// Returns true if the property applies: there are more than two nodes, all files agree, and none requests corosync's `two_node`.
fn applies_to(settings: &Settings) -> bool {
    let mut all = settings
        .ids()
        .into_iter()
        .map(|node| settings.quorum_of(node));
    let Some(first) = all.next() else {
        return true;
    };
    let unsafe_by_design = first.two_node != 0 && first.two_node_semantics == TwoNode::Corosync;
    !unsafe_by_design && first.nodes.len() > 2 && all.all(|other| other == first)
}

#[cfg(test)]
mod tests {
    use super::super::forge::HistoryBuilder;
    use super::*;

    #[test]
    fn two_quorate_sides_are_found() {
        let mut f = HistoryBuilder::ring_of(3);
        f.verdict(1, 6, &[1, 2, 3], true);
        f.move_to(&[2, 3], 9, &[2, 3]).verdict(2, 9, &[2, 3], true);
        assert_eq!(check(&f.history, &f.settings), Ok(()));
        f.move_to(&[1], 13, &[1]).verdict(1, 13, &[1], true);
        let violation = check(&f.history, &f.settings).unwrap_err();
        assert_eq!(violation.property, PROPERTY);
    }
}
