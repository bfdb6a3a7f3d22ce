//! A node that keeps running delivers every message that it accepted for sending.
//!
//! Together with [`super::virtual_synchrony`] and [`super::settled`] this means that the messages
//! of a survivor reach all members of its ring. Checked once the faults are over and no message is
//! pending. Source: "Extended virtual synchrony", specification 3 (self-delivery).

use std::collections::BTreeSet;

use super::{Violation, ensure};
use crate::history::{History, Incarnation, MessageId, RecordKind};

/// The name of the property.
pub const PROPERTY: &str = "self_delivery";

/// Returns the messages that `incarnation` accepted and has not delivered yet.
#[must_use]
pub fn outstanding(history: &History, incarnation: Incarnation) -> BTreeSet<MessageId> {
    let mut outstanding = BTreeSet::new();
    for record in history
        .records
        .iter()
        .filter(|record| record.incarnation == incarnation)
    {
        match &record.kind {
            RecordKind::Sent(message) => {
                outstanding.insert(*message);
            }
            RecordKind::Delivered {
                message: Some(message),
                ..
            } => {
                outstanding.remove(message);
            }
            _ => {}
        }
    }
    outstanding
}

/// Checks that none of the incarnations that are still running has undelivered messages of its own.
pub fn check(history: &History, survivors: &[Incarnation]) -> Result<(), Violation> {
    let at = history
        .records
        .last()
        .map(|record| record.at)
        .unwrap_or_default();
    for &incarnation in survivors {
        let outstanding = outstanding(history, incarnation);
        ensure(outstanding.is_empty(), PROPERTY, at, || {
            let first = outstanding.first();
            format!(
                "{incarnation} never delivered {} of its own messages, first {first:?}",
                outstanding.len()
            )
        })?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::forge::{HistoryBuilder, incarnation};
    use super::*;

    #[test]
    fn a_missing_self_delivery_is_found() {
        let mut f = HistoryBuilder::ring_of(2);
        let m = f.send(1);
        f.deliver(2, m);
        assert_eq!(check(&f.history, &[incarnation(2)]), Ok(()));
        assert_eq!(
            check(&f.history, &[incarnation(1)]).unwrap_err().property,
            PROPERTY
        );
        f.deliver(1, m);
        assert_eq!(check(&f.history, &[incarnation(1)]), Ok(()));
    }
}
