//! Clues from corosync's "Retransmit List" lines. They tell lost packets from late packets, and
//! random loss from the loss of long packets.

use std::collections::BTreeSet;

use super::super::view::{HostLog, IncidentView, time};
use super::{Clue, of_ring};
use crate::logs::event::LogEvent;
use crate::logs::input::{Entry, Place};

/// This many consecutive retransmit requests for one message show that the message doesn't arrive.
pub(super) const UNANSWERED_MIN: usize = 20;
/// This many consecutive retransmit requests for one message show that the message is at least
/// late.
const REPEATED_MIN: usize = 6;

/// Returns each run of consecutive retransmit requests for the same message: its first line, the
/// number of requests, and whether later messages were requested afterwards, which implies that the
/// message arrived.
fn request_runs(log: &HostLog<'_>) -> Vec<(Place, usize, bool)> {
    let lists = log.retransmit_requests();
    let lists = &lists[..lists.len().min(5000)];
    let mut runs = Vec::new();
    let mut rest = lists;
    while let Some((entry, numbers)) = rest.first() {
        // Long lists are cut off, so a number may be missing from some.
        let has = |lists: &[(&Entry, &BTreeSet<u32>)]| {
            lists.iter().any(|(_, other)| !other.is_disjoint(numbers))
        };
        let len = (0..rest.len())
            .take_while(|at| has(&rest[*at..rest.len().min(at + 3)]))
            .count()
            .max(1);
        rest = &rest[len..];
        runs.push((
            entry.place,
            len,
            rest.first()
                .is_some_and(|(_, next)| next.first() > numbers.last()),
        ));
    }
    runs
}

pub(in super::super) const DELAYED: Clue = of_ring(
    "Each is requested many times, and then arrives",
    |view, _| {
        let late = |log| {
            request_runs(log)
                .into_iter()
                .filter(|(_, count, arrives)| *count >= UNANSWERED_MIN / 2 && *arrives)
                .nth(1)
        };
        view.logs.iter().find_map(late).map(|(place, ..)| place)
    },
);

/// Returns the first line of a run of at least `min` requests for a message that never arrived.
pub(super) fn run_of(view: &IncidentView<'_>, min: usize) -> Option<Place> {
    let mut all = view.logs.iter().flat_map(request_runs);
    all.find(|(_, count, arrives)| *count >= min && !arrives)
        .map(|(place, ..)| place)
}

pub(in super::super) const UNANSWERED: Clue = of_ring(
    "The same messages are requested again and again",
    |view, _| run_of(view, UNANSWERED_MIN),
);

pub(in super::super) const REPEATED: Clue =
    of_ring("One message is requested several times", |view, _| {
        run_of(view, REPEATED_MIN)
    });

pub(in super::super) const REQUESTS: Clue =
    of_ring("Lost messages are requested again", |view, _| {
        view.logs.iter().find_map(|log| {
            let lists = log.retransmit_requests();
            let is_beside = log.find(|it| matches!(it, LogEvent::NoToken(_))).is_some()
                && log.losses.is_empty();
            let often = lists
                .windows(3)
                .find(|three| time(three[2].0) - time(three[0].0) <= 300.0)
                .map(|three| three[0].0);
            often
                .or(lists.first().filter(|_| is_beside).map(|it| it.0))
                .or_else(|| log.find(|it| *it == LogEvent::PacketLoss))
                .map(|it| it.place)
        })
    });

/// Links go down after retransmit requests have begun, so short packets are lost as well as long
/// ones.
pub(in super::super) const HEARTBEATS_LOST: Clue =
    of_ring("Short heartbeats get lost, too", |view, _| {
        view.logs.iter().find_map(|log| {
            let lists = log.retransmit_requests();
            let ((first, before), (_, left)) = (lists.first()?, lists.last()?);
            let is_down = |it: &&&Entry| {
                it.place > first.place && matches!(it.event, LogEvent::Link { up: false, .. })
            };
            let later: Vec<_> = log.entries.iter().filter(is_down).collect();
            let (one, other) = (later.first()?, later.last()?);
            let arrive =
                !before.is_subset(left) && !before.is_disjoint(left) && log.losses.is_empty();
            (arrive || time(other) - time(one) >= 2.0).then_some(one.place)
        })
    });
