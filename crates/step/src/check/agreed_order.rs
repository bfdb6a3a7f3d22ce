//! Any two nodes deliver the messages that they have in common in the same order, within rings and
//! across them.
//!
//! Source: Amir et al., "The Totem single-ring ordering and membership protocol" (1995), section 3:
//! agreed delivery in a total order; "Extended virtual synchrony", specification 6 (total order).

use std::collections::BTreeMap;

use ringwright_totem::Instant;

use super::{Violation, ensure};
use crate::history::{History, Incarnation, MessageId, RecordKind};
use crate::settings::Settings;

const PROPERTY: &str = "agreed_order";

/// Checks a history.
pub fn check(history: &History, _: &Settings) -> Result<(), Violation> {
    let orders: Vec<_> = history
        .by_incarnation()
        .into_iter()
        .map(|(incarnation, entries)| (incarnation, delivered(&entries)))
        .collect();
    for (index, (one, order)) in orders.iter().enumerate() {
        let place: BTreeMap<MessageId, usize> = order
            .iter()
            .enumerate()
            .map(|(place, &(_, message))| (message, place))
            .collect();
        for (other, order) in &orders[index + 1..] {
            compare(*one, &place, *other, order)?;
        }
    }
    Ok(())
}

fn delivered(entries: &[(Instant, &RecordKind)]) -> Vec<(Instant, MessageId)> {
    let delivered = entries.iter().filter_map(|&(at, kind)| match kind {
        RecordKind::Delivered { message, .. } => message.map(|message| (at, message)),
        _ => None,
    });
    delivered.collect()
}

/// Checks that the deliveries `order` of `other` never go backwards in the order of `one`. `place`
/// gives the position at which `one` delivered each message.
fn compare(
    one: Incarnation,
    place: &BTreeMap<MessageId, usize>,
    other: Incarnation,
    order: &[(Instant, MessageId)],
) -> Result<(), Violation> {
    let mut last: Option<(MessageId, usize)> = None;
    for &(at, message) in order {
        let Some(&index) = place.get(&message) else {
            continue;
        };
        if let Some((before, last_index)) = last {
            ensure(last_index <= index, PROPERTY, at, || {
                format!("{other} delivered {before:?} before {message:?}, {one} after it")
            })?;
        }
        last = Some((message, index));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::forge::HistoryBuilder;
    use super::*;

    #[test]
    fn two_messages_swapped_at_one_node_are_found() {
        let mut f = HistoryBuilder::ring_of(3);
        let (a, b) = (f.send(1), f.send(2));
        f.deliver(1, a).deliver(1, b).deliver(2, a).deliver(2, b);
        assert_eq!(check(&f.history, &f.settings), Ok(()));
        f.deliver(3, b).deliver(3, a);
        let violation = check(&f.history, &f.settings).unwrap_err();
        assert_eq!(violation.property, PROPERTY);
    }

    #[test]
    fn a_missing_message_doesnt_violate_the_order() {
        let mut f = HistoryBuilder::ring_of(2);
        let (a, b, c) = (f.send(1), f.send(2), f.send(1));
        f.deliver(1, a).deliver(1, b).deliver(1, c);
        f.deliver(2, a).deliver(2, c);
        assert_eq!(check(&f.history, &f.settings), Ok(()));
    }
}
