//! A node only delivers messages that were sent, unchanged, and each of them once.
//!
//! Source: Moser, Amir, Melliar-Smith, Agarwal, "Extended virtual synchrony" (1994), specification
//! 1 (basic delivery); `cpg_mcast_joined(3)`.

use std::collections::BTreeSet;

use super::{Violation, ensure};
use crate::history::{History, RecordKind};
use crate::settings::Settings;

const PROPERTY: &str = "at_most_once";

/// Checks a history.
pub fn check(history: &History, _: &Settings) -> Result<(), Violation> {
    for (incarnation, entries) in history.by_incarnation() {
        let mut seen = BTreeSet::new();
        for (at, kind) in entries {
            let RecordKind::Delivered {
                message,
                from,
                group,
            } = kind
            else {
                continue;
            };
            ensure(message.is_some(), PROPERTY, at, || {
                format!("{incarnation} delivered a message to {group} that {from} never sent")
            })?;
            ensure(seen.insert(message), PROPERTY, at, || {
                format!("{incarnation} delivered {message:?} from {from} twice")
            })?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::forge::HistoryBuilder;
    use super::*;

    #[test]
    fn a_message_delivered_twice_is_found() {
        let mut f = HistoryBuilder::ring_of(2);
        let m = f.send(1);
        f.deliver(1, m).deliver(2, m);
        assert_eq!(check(&f.history, &f.settings), Ok(()));
        f.deliver(2, m);
        assert_eq!(
            check(&f.history, &f.settings).unwrap_err().property,
            PROPERTY
        );
    }

    #[test]
    fn a_message_never_sent_is_found() {
        let mut f = HistoryBuilder::ring_of(2);
        f.deliver_unknown(1);
        assert!(check(&f.history, &f.settings).is_err());
    }
}
