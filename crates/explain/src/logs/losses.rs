//! Finds the rings in a host's log that have lost members, and whether those members left in order.
//! The module `case` derives the outage from them.

use std::collections::BTreeSet;

use super::event::LogEvent;
use super::host::HostEvidence;
use super::input::Entry;

/// A new ring in one host's log that lacks members of the previous ring.
pub struct Loss<'a> {
    /// The log message about the new ring.
    pub entry: &'a Entry,
    /// The members that remain.
    pub members: BTreeSet<u32>,
    /// The members that are gone.
    pub left: BTreeSet<u32>,
    /// True if they left gracefully, with leave messages.
    pub orderly: bool,
    /// True if the log is an excerpt without the messages that would show whether they left
    /// gracefully.
    pub is_unclear: bool,
    /// True if the same ring also lists them as joined, so that they were only away for a moment.
    pub are_back: bool,
}

/// Returns all rings of a host that lost members.
pub fn losses(host: &HostEvidence) -> Vec<Loss<'_>> {
    let mut losses: Vec<Loss<'_>> = Vec::new();
    let mut members = BTreeSet::new();
    let mut token_lost = false;
    // The nodes that have announced their shutdown, and have not left the ring yet.
    let mut announced = BTreeSet::new();
    let lists_members = host.has_event(|event| matches!(event, LogEvent::Members(_)));
    let is_whole = host.has_event(|event| *event == LogEvent::Ready);
    let is_excerpt = !host.has_event(shows_departures);
    for entry in &host.log {
        match &entry.event {
            LogEvent::Members(now) => {
                members.clone_from(now);
                // Before 3.1 the members come after the ring.
                if let Some(last) = losses.last_mut().filter(|last| last.members.is_empty()) {
                    last.members.clone_from(now);
                }
            }
            LogEvent::Leaves(node) => _ = announced.insert(*node),
            LogEvent::TokenLost => token_lost = true,
            // A complete log reports a missing leave message explicitly, so a token warning only
            // counts in an excerpt.
            LogEvent::NoToken(_) => token_lost |= !is_whole,
            LogEvent::Vanished(nodes) => {
                let is_it =
                    |last: &&mut Loss<'_>| nodes.is_empty() || !last.left.is_disjoint(nodes);
                if let Some(last) = losses.last_mut().filter(is_it) {
                    last.orderly = false;
                }
            }
            LogEvent::Ring { joined, left, .. } => {
                if !lists_members {
                    members.extend(joined);
                    members.extend(entry.event.representative().or(host.id));
                }
                if !left.is_empty() {
                    let is_orderly = !token_lost && joined.is_disjoint(left);
                    let lacks_proof = is_excerpt && !left.is_subset(&announced);
                    announced.retain(|node| !left.contains(node));
                    losses.push(Loss {
                        entry,
                        members: members.difference(left).copied().collect(),
                        left: left.clone(),
                        orderly: is_orderly && !lacks_proof,
                        is_unclear: is_orderly && lacks_proof,
                        are_back: left.is_subset(joined),
                    });
                }
                if !lists_members {
                    members.retain(|node| !left.contains(node) || joined.contains(node));
                }
                token_lost = false;
            }
            _ => {}
        }
    }
    losses
}

/// Returns the losses in a host's log, without the graceful stops before its last failure. Those
/// stops don't explain the failure.
pub(crate) fn current_losses(host: &HostEvidence) -> Vec<Loss<'_>> {
    let mut all = losses(host);
    let failure = all
        .iter()
        .rposition(|loss| !loss.orderly && !loss.is_unclear && !loss.are_back);
    let mut index = 0;
    all.retain(|loss| {
        index += 1;
        !loss.orderly || failure.is_none_or(|failure| index > failure)
    });
    all
}

/// Returns true for a kind of message that shows the log to be unfiltered. Such a log would also
/// report a missing leave message.
fn shows_departures(event: &LogEvent) -> bool {
    !matches!(
        event,
        LogEvent::Ring { .. }
            | LogEvent::Members(_)
            | LogEvent::Quorate(_)
            | LogEvent::Link { .. }
            | LogEvent::NoLinks(_)
            | LogEvent::Leaves(_)
    )
}
