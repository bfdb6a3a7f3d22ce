//! A node only reports quorum for its installed ring, and only if that ring has a majority of the
//! configured votes, or half of them with the tie breaker.
//!
//! A report of quorum (a *verdict*) describes a ring, not an instant: a node that hasn't noticed
//! yet that its ring is broken still shows its last verdict. So each verdict is checked at the
//! moment at which it is given. Two majorities share a node, and a node is in one ring at a time,
//! so two rings with disjoint members are never both quorate. `two_node` is the documented
//! exception for a cluster of two, and isn't checked. With `last_man_standing`, half of the votes
//! of a member's earlier quorate ring are enough. Source: votequorum(5).

use ringwright_map::VecMap;
use ringwright_totem::quorum::Options;
use ringwright_totem::ring::Configuration;
use ringwright_totem::{Event, NodeId};

use super::{Violation, ensure};
use crate::history::{History, RecordKind};
use crate::settings::Settings;

const PROPERTY: &str = "quorum";

/// Returns true if `members` nodes of the nodelist have a majority, with one vote each.
#[must_use]
pub fn is_majority(members: usize, options: &Options) -> bool {
    2 * members > options.nodes.len()
}

/// Checks a history.
pub fn check(history: &History, settings: &Settings) -> Result<(), Violation> {
    let options: VecMap<_, _> = (settings.ids().into_iter())
        .map(|node| (node, settings.quorum_of(node)))
        .collect();
    let mut installed = VecMap::<NodeId, &Configuration>::new();
    // For each running node, the fewest votes with which it has had quorum.
    let mut fewest_votes = VecMap::<NodeId, u32>::new();
    for record in &history.records {
        let (at, incarnation, node) = (record.at, record.incarnation, record.incarnation.node);
        match &record.kind {
            RecordKind::Started(_) => {
                installed.remove(&node);
                fewest_votes.remove(&node);
            }
            RecordKind::Event(Event::Regular(ring)) => _ = installed.insert(node, ring),
            RecordKind::Event(Event::Quorum {
                quorate,
                members,
                ring_id,
            }) => {
                let ring = installed.get(&node);
                let current =
                    ring.is_some_and(|it| it.ring_id == *ring_id && it.members == *members);
                ensure(current, PROPERTY, at, || {
                    format!(
                        "{incarnation} has a verdict for {ring_id} of {members:?} while in {ring:?}"
                    )
                })?;
                if !quorate {
                    continue;
                }
                let options = &options[&node];
                let present = options.nodes.iter().filter(|(it, _)| members.contains(it));
                let votes: u32 = present.map(|(_, votes)| votes).sum();
                // A node that joins adopts the lowered expected votes of the quorate members.
                let mut earlier = members.iter().filter_map(|it| fewest_votes.get(it));
                // A quorum device may give its votes to any side.
                let allowed = options.exclusivity().basis(members).is_some()
                    || options.two_node != 0
                    || options.device.is_some()
                    || options.last_man_standing != 0 && earlier.any(|it| 2 * votes >= *it);
                ensure(allowed, PROPERTY, at, || {
                    let nodes = settings.nodes;
                    format!("{incarnation} is quorate with {members:?} of {nodes} nodes")
                })?;
                let fewest = fewest_votes.entry(node).or_insert(votes);
                *fewest = votes.min(*fewest);
            }
            _ => {}
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::forge::HistoryBuilder;
    use super::*;

    #[test]
    fn a_quorate_minority_is_found() {
        let mut f = HistoryBuilder::ring_of(3);
        f.verdict(1, 6, &[1, 2, 3], true);
        f.move_to(&[1], 9, &[1]).verdict(1, 9, &[1], false);
        assert_eq!(check(&f.history, &f.settings), Ok(()));
        f.verdict(1, 9, &[1], true);
        assert_eq!(
            check(&f.history, &f.settings).unwrap_err().property,
            PROPERTY
        );
    }

    #[test]
    fn the_last_men_standing_need_half_of_an_earlier_quorate_ring() {
        let is_allowed = |rings: &[&[u32]]| {
            let mut f = HistoryBuilder::ring_of(7);
            f.settings.quorum.last_man_standing = 1;
            for (seq, ring) in (9..).step_by(4).zip(rings) {
                f.move_to(ring, seq, ring).verdict(ring[0], seq, ring, true);
            }
            check(&f.history, &f.settings).is_ok()
        };
        assert!(is_allowed(&[&[1, 2, 3, 4], &[1, 2, 3], &[1, 2]]));
        assert!(!is_allowed(&[&[1, 2, 3, 4, 5], &[1, 2]]));
        assert!(!is_allowed(&[&[1, 2, 3, 4], &[5, 6, 7]]));
    }

    #[test]
    fn a_verdict_for_the_wrong_ring_is_found() {
        let mut f = HistoryBuilder::ring_of(3);
        f.move_to(&[1, 2], 9, &[1, 2])
            .verdict(1, 5, &[1, 2, 3], true);
        assert!(check(&f.history, &f.settings).is_err());
    }
}
