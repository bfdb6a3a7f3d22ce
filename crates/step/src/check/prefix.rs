//! All members of a ring deliver a prefix of the same sequence of messages, even members that
//! crash or are cut off, and each message is delivered in only one ring.
//!
//! [`super::virtual_synchrony`] only compares nodes that stay together. Totem promises a lost node
//! less: it may have delivered fewer messages than the survivors, or more, because agreed delivery
//! doesn't wait for other members. The sequence ends at the transitional configuration, in which
//! each side skips the messages that it can no longer get. A node that enters a group in the middle
//! of a ring is compared from its first message on. Source: "The Totem single-ring ordering and
//! membership protocol", section 3 (agreed delivery); "Extended virtual synchrony", specification
//! 6.3 (total order).

use std::collections::{BTreeMap, BTreeSet};

use ringwright_map::VecMap;
use ringwright_totem::{Event, GroupName};

use super::{Violation, ensure};
use crate::history::{History, MessageId, RecordKind};
use crate::settings::Settings;

const PROPERTY: &str = "prefix";

/// Checks a history.
pub fn check(history: &History, _: &Settings) -> Result<(), Violation> {
    // What has followed each message in a ring and group, and at which node. `None` stands for the
    // beginning of the ring.
    let mut successors = BTreeMap::new();
    let mut ring_of = BTreeMap::new();
    for (incarnation, entries) in history.by_incarnation() {
        let (mut ring, mut is_transitional) = (None, false);
        let mut local: BTreeSet<&GroupName> = BTreeSet::new();
        // The last message in each group, if this node has to deliver the group's next message.
        let mut last: VecMap<&GroupName, Option<MessageId>> = VecMap::new();
        for (at, kind) in entries {
            match kind {
                RecordKind::Event(Event::Transitional(_)) => is_transitional = true,
                RecordKind::Event(Event::Regular(next)) => {
                    (ring, is_transitional) = (Some(next.ring_id), false);
                    last = local.iter().map(|group| (*group, None)).collect();
                }
                RecordKind::Membership { group, members, .. } => {
                    if members.iter().any(|member| member.node == incarnation.node) {
                        local.insert(group);
                    } else {
                        local.remove(group);
                        last.remove(group);
                    }
                }
                RecordKind::Delivered {
                    message: Some(message),
                    group,
                    ..
                } => {
                    let first = *ring_of.entry(message).or_insert(ring);
                    ensure(first == ring, PROPERTY, at, || {
                        format!("{incarnation} delivered {message:?} in {ring:?}, not in {first:?}")
                    })?;
                    let before = last.insert(group, Some(*message));
                    let Some(before) = before.filter(|_| !is_transitional) else {
                        continue;
                    };
                    let known = successors.entry((ring, group, before));
                    let (theirs, other) = *known.or_insert((message, incarnation));
                    ensure(theirs == message, PROPERTY, at, || {
                        format!(
                            "after {before:?} in {group} of {ring:?}, {incarnation} delivered \
                             {message:?}, but {other} delivered {theirs:?}"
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
    fn only_the_transitional_configuration_may_skip_a_message() {
        for is_transitional in [false, true] {
            let mut f = HistoryBuilder::ring_of(2);
            let (a, b, c) = (f.send(1), f.send(1), f.send(2));
            f.deliver(1, a).deliver(1, b).deliver(1, c).deliver(2, a);
            assert_eq!(check(&f.history, &f.settings), Ok(()));
            if is_transitional {
                f.transitional(2, 9, &[2]);
            }
            f.deliver(2, c);
            assert_eq!(check(&f.history, &f.settings).is_ok(), is_transitional);
        }
    }

    #[test]
    fn a_message_delivered_in_two_rings_is_found() {
        let mut f = HistoryBuilder::ring_of(2);
        let message = f.send(1);
        f.deliver(1, message).move_to(&[2], 9, &[2]);
        f.deliver(2, message);
        let violation = check(&f.history, &f.settings).unwrap_err();
        assert_eq!(violation.property, PROPERTY);
    }
}
