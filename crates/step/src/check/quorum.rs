//! A node only reports quorum for its installed ring, and only if that ring has a majority of the
//! configured votes, or half of them with the tie breaker.
//!
//! A report of quorum (a *verdict*) describes a ring, not an instant: a node that hasn't noticed yet that its ring is broken still shows
//! its last verdict. So each verdict is checked at the moment at which it is given. Two majorities share a node, and a node is in one ring
//! at a time, so two rings with disjoint members are never both quorate. `two_node` is the documented exception for a cluster of two, and
//! isn't checked. With `last_man_standing`, a node that has had quorum may keep it in a smaller
//! ring; `sims/model` checks that option's rules. Source: votequorum(5).

use ringwright_totem::Event;
use ringwright_totem::quorum::Options;
use ringwright_totem::ring::Configuration;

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
    for (incarnation, entries) in history.by_incarnation() {
        let options = settings.quorum_of(incarnation.node);
        let mut installed: Option<&Configuration> = None;
        let mut has_had_majority = false;
        for (at, kind) in entries {
            match kind {
                RecordKind::Event(Event::Regular(ring)) => installed = Some(ring),
                RecordKind::Event(Event::Quorum {
                    quorate,
                    members,
                    ring_id,
                }) => {
                    let current = installed
                        .is_some_and(|ring| ring.ring_id == *ring_id && ring.members == *members);
                    ensure(current, PROPERTY, at, || {
                        format!(
                            "{incarnation} has a verdict for {ring_id} of {members:?} while in {installed:?}"
                        )
                    })?;
                    // A quorum device may give its votes to any side.
                    let allowed = options.exclusivity().basis(members).is_some()
                        || options.two_node != 0
                        || options.device.is_some()
                        || options.last_man_standing != 0 && has_had_majority;
                    has_had_majority |= *quorate;
                    ensure(!quorate || allowed, PROPERTY, at, || {
                        format!(
                            "{incarnation} is quorate with {members:?} of {} nodes",
                            settings.nodes
                        )
                    })?;
                }
                _ => {}
            }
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
    fn a_verdict_for_the_wrong_ring_is_found() {
        let mut f = HistoryBuilder::ring_of(3);
        f.move_to(&[1, 2], 9, &[1, 2])
            .verdict(1, 5, &[1, 2, 3], true);
        assert!(check(&f.history, &f.settings).is_err());
    }
}
