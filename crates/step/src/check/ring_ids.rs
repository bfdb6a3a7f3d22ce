//! A ring id identifies one membership, and a node installs it at most once, even across restarts.
//!
//! This holds even if the representative has lost its stored ring sequence. While a node keeps
//! its store, its ring sequences increase until they wrap around at the maximum; fencing tokens
//! rely on that. Source: "The Totem single-ring ordering and membership protocol", section 5.

use std::collections::BTreeSet;

use ringwright_map::VecMap;
use ringwright_totem::Event;
use ringwright_totem::ring::RING_SEQ_MAX;

use super::{Violation, ensure};
use crate::history::{History, RecordKind};
use crate::script::Store;
use crate::settings::Settings;

const PROPERTY: &str = "ring_ids";

/// Checks a history.
pub fn check(history: &History, _: &Settings) -> Result<(), Violation> {
    let mut members = VecMap::new();
    let mut installed = BTreeSet::new();
    let mut last = VecMap::new();
    for record in &history.records {
        let (at, incarnation) = (record.at, record.incarnation);
        if matches!(record.kind, RecordKind::Started(Store::Lost)) {
            last.remove(&incarnation.node);
        }
        let RecordKind::Event(Event::Regular(ring)) = &record.kind else {
            continue;
        };
        let known = members
            .entry(ring.ring_id)
            .or_insert_with(|| ring.members.clone());
        ensure(*known == ring.members, PROPERTY, at, || {
            format!(
                "{} has the members {known:?}, but {:?} at {incarnation}",
                ring.ring_id, ring.members
            )
        })?;
        ensure(
            installed.insert((incarnation.node, ring.ring_id)),
            PROPERTY,
            at,
            || format!("{incarnation} installed {} again", ring.ring_id),
        )?;
        let before = last.insert(incarnation.node, ring.ring_id.seq);
        let has_wrapped = before.is_some_and(|seq| seq > RING_SEQ_MAX);
        ensure(
            has_wrapped || before < Some(ring.ring_id.seq),
            PROPERTY,
            at,
            || format!("{incarnation} installed {} after {before:x?}", ring.ring_id),
        )?;
        ensure(
            ring.members.first() == Some(&ring.ring_id.rep),
            PROPERTY,
            at,
            || format!("{} is not named after {:?}", ring.ring_id, ring.members),
        )?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::forge::HistoryBuilder;
    use super::*;

    #[test]
    fn an_id_for_two_memberships_is_found() {
        let mut f = HistoryBuilder::ring_of(3);
        f.move_to(&[1], 9, &[1]);
        assert_eq!(check(&f.history, &f.settings), Ok(()));
        f.transitional(2, 9, &[2]).regular_of(2, (1, 9), &[1, 2]);
        assert_eq!(
            check(&f.history, &f.settings).unwrap_err().property,
            PROPERTY
        );
    }

    #[test]
    fn a_sequence_only_falls_after_the_loss_of_the_store() {
        for store in [Store::Kept, Store::Lost] {
            let mut f = HistoryBuilder::ring_of(1);
            f.restart(1, store)
                .transitional(1, 3, &[])
                .regular(1, 3, &[1]);
            assert_eq!(check(&f.history, &f.settings).is_ok(), store == Store::Lost);
        }
    }

    #[test]
    fn an_id_reused_after_a_restart_is_found() {
        for store in [Store::Kept, Store::Lost] {
            let mut f = HistoryBuilder::ring_of(1);
            f.restart(1, store)
                .transitional(1, 5, &[])
                .regular(1, 5, &[1]);
            assert!(check(&f.history, &f.settings).is_err(), "{store:?}");
        }
    }
}
