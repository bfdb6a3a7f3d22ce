//! Rules that turn single lines from the dictionary of messages into claims.
//!
//! A line of the kernel or of another program may name the cause of an incident. These rules relate
//! such lines to the time and the node at which the ring's problem began. If nothing else explains
//! the evidence, they give the meaning of its most serious line.

use std::collections::BTreeSet;

use super::resources::find_in_status;
use super::view::{IncidentView, has_ring_trouble, time};
use super::weigh::suspected_node;
use crate::claim::{Claim, Support};
use crate::logs::case::Case;
use crate::logs::event::LogEvent;
use crate::logs::known::{KnownMessage, Role};
use crate::logs::notes::Note;
use crate::logs::symptom;

/// Another program's log line may explain a problem that begins up to `.0` seconds after the line,
/// or up to `.1` seconds before it.
const NOTE_SPAN: (f64, f64) = (60.0, 15.0);

/// The maximum number of different lines with one role that become claims.
const CLAIMS_MAX: usize = 20;

/// Converts a known line to a claim.
fn claim_from_note(case: &Case, note: &Note, support: Support, why: &str) -> Option<Claim> {
    let known = note.known?;
    // A line that is only a symptom has no remedy of its own.
    let remedy = Some(known.remedy)
        .filter(|it| !it.is_empty())
        .unwrap_or("Run the check; the logs of all nodes may show what led to this.");
    Some(Claim {
        support,
        cause: case.fill_placeholders(note, known.meaning),
        check: case.fill_placeholders(note, known.check),
        remedy: case.fill_placeholders(note, remedy),
        why: format!("{why} ({}).", case.cite(note.place)),
        more: String::new(),
    })
}

/// Returns the different lines with this role that were logged when the ring's problem began, and
/// not repaired before it. If the ring shows no problem, lines at any time count.
fn timely_notes<'a>(view: &IncidentView<'a>, role: Role) -> Vec<&'a Note> {
    let all = &view.case.notes.timed;
    let onset = view.onset().filter(|it| it.at.is_some()).map(time);
    let is_repaired = |note: &Note| {
        let until = onset.map_or(f64::MAX, |at| at - NOTE_SPAN.1);
        let mut later = all
            .iter()
            .filter(|it| it.place > note.place && it.at.is_none_or(|at| at.0 <= until));
        later.any(|it| {
            it.role() == Some(Role::Repair)
                && (&it.host, &it.subjects) == (&note.host, &note.subjects)
        })
    };
    let is_timely = |note: &Note| {
        note.at
            .zip(onset)
            .is_none_or(|(at, onset)| (-NOTE_SPAN.1..=NOTE_SPAN.0).contains(&(onset - at.0)))
    };
    let mut told = BTreeSet::new();
    let notes = all
        .iter()
        .rev()
        .filter(|it| it.role() == Some(role) && is_timely(it));
    let notes: Vec<_> = notes
        .filter(|it| told.insert((it.known.map(|it| it.meaning), &it.host, &it.subjects)))
        .take(CLAIMS_MAX)
        .collect();
    notes
        .into_iter()
        .rev()
        .filter(|it| !is_repaired(it))
        .collect()
}

/// Returns the support that a line about a fault gives, by whether its host is the `suspected`
/// node.
fn support_of_fault(view: &IncidentView<'_>, suspected: Option<u32>, note: &Note) -> Support {
    let case = view.case;
    let writer = case
        .host_that_logged(note)
        .and_then(|host| view.logs.iter().find(|it| std::ptr::eq(it.host, host)));
    // Pacemaker's coordinator logs the faults of other nodes, and names them.
    let is_named = |node: u32| {
        note.subjects
            .split(' ')
            .any(|subject| subject == view.name(node))
    };
    let is_suspected =
        suspected.is_some_and(|node| writer.is_some_and(|it| it.id == node) || is_named(node));
    // A line that also occurred long before, or a bond that has failed over, makes it doubtful that
    // this line is the cause.
    let is_doubt = |it: &Note| {
        let is_long_before = it
            .at
            .zip(note.at)
            .is_some_and(|(at, own)| own.since(at) > NOTE_SPAN.0 * 2.0);
        let is_earlier = it.subjects == note.subjects && it.role() == note.role() && is_long_before;
        it.host == note.host
            && (is_earlier || it.role() == Some(Role::Repair) && it.subjects.is_empty())
    };
    if is_suspected
        && view.onset().is_some_and(|it| it.at.is_some())
        && !case.notes.timed.iter().any(is_doubt)
    {
        return Support::Proof;
    }
    // A host that loses its own network reports the other nodes as lost. So the ring's events only
    // clear the host if it has stayed in a ring with others, or if they are from other hosts.
    let is_cleared =
        writer.is_none_or(|it| it.losses.last().is_some_and(|loss| loss.members.len() > 1));
    let is_about_other =
        note.subjects.contains(' ') || note.known.is_some_and(|it| !it.meaning.contains("HOST"));
    if suspected.is_some() && !is_suspected && is_cleared && !is_about_other {
        Support::Hint
    } else {
        Support::Named
    }
}

/// Another program reports a fault that is known to disturb a ring.
pub(crate) fn reported_faults(case: &Case) -> Vec<Claim> {
    if case
        .notes
        .timed
        .iter()
        .all(|it| it.role() != Some(Role::Fault))
    {
        return Vec::new();
    }
    let view = IncidentView::new(case);
    let suspected = suspected_node(&view);
    let mut claims: Vec<Claim> = Vec::new();
    for note in timely_notes(&view, Role::Fault) {
        // Of several faults, the first has probably caused the others.
        let is_first = claims.iter().all(|it| it.support != Support::Proof);
        claims.extend(match support_of_fault(&view, suspected, note) {
            Support::Proof if is_first => claim_from_note(
                case,
                note,
                Support::Proof,
                "Its log says so as the trouble begins",
            ),
            support => claim_from_note(case, note, support.max(Support::Named), "Its log says so"),
        });
    }
    claims
}

/// Another program reports something that may disturb a ring.
pub(crate) fn reported_suspicions(case: &Case) -> Vec<Claim> {
    let notes = timely_notes(&IncidentView::new(case), Role::Suspect);
    notes
        .into_iter()
        .filter_map(|note| claim_from_note(case, note, Support::Hint, "Its log says so"))
        .collect()
}

/// A host was reset. That ends an incident, and is the answer if nothing shows how it began.
pub(crate) fn reset(case: &Case) -> Option<Claim> {
    let note = case
        .notes
        .timed
        .iter()
        .rfind(|it| it.role() == Some(Role::End))?;
    claim_from_note(case, note, Support::Inference, "Its log says so")
}

/// Returns true if a note's host has had a working ring since the note, as far as the logs show.
fn has_recovered(case: &Case, note: &Note) -> bool {
    let is_later = |at| note.at.zip(at).is_some_and(|(own, at)| at > own);
    case.host_that_logged(note).is_some_and(|host| {
        host.entries(|it| *it == LogEvent::Ready)
            .any(|it| is_later(it.at))
    })
}

/// A program of the cluster reports an error.
pub(crate) fn reported_error(case: &Case) -> Option<Claim> {
    best_error(case, |note| {
        let is_connected = case
            .host_that_logged(note)
            .is_some_and(|host| host.state.is_device_connected);
        // The errors of a quorum device have ended if it is connected to its server now.
        !(note.is_about_resources() || note.program == "corosync-qdevice" && is_connected)
    })
}

/// The resource manager reports an error about resources. A status in which they all run shows that
/// the error is over.
pub(crate) fn reported_scheduler_error(case: &Case) -> Option<Claim> {
    let is_over = case.is_collected
        && find_in_status(case, |it| {
            it.stopped.is_subset(&it.disabled) && it.unclean.is_empty()
        })
        .is_some();
    // The failure of a resource that runs again isn't the cause of another symptom.
    let has_symptom = !symptom::present(case).is_empty();
    let runs_again = |note: &Note| {
        let resource = note.subjects.split([' ', ':']).next().unwrap_or_default();
        has_symptom && find_in_status(case, |status| status.runs.contains_key(resource)).is_some()
    };
    best_error(case, |note| {
        !is_over && note.is_about_resources() && !runs_again(note)
    })
}

/// Returns a claim for the most informative of the errors that `counts` accepts. Errors that
/// another rule evaluates are left out.
fn best_error(case: &Case, counts: impl Fn(&Note) -> bool) -> Option<Claim> {
    let errors = case
        .notes
        .timed
        .iter()
        .filter(|it| matches!(it.role(), Some(Role::NoVote | Role::Error)) && !it.is_event);
    // The rule `does_not_start` gives the error of a corosync that has exited.
    let has_exited = |note: &Note| {
        note.program == "corosync"
            && case
                .host_that_logged(note)
                .is_some_and(|host| host.has_event(|it| matches!(it, LogEvent::Ended(Some(_)))))
    };
    let errors = errors.filter(|it| !has_exited(it) && counts(it));
    // An exit status, or the failure of a whole part, follows from the error that was logged just
    // before it.
    let is_vague = |note: &Note| {
        note.program == "systemd" || note.known.is_some_and(KnownMessage::refers_to_another_line)
    };
    let note = errors.max_by_key(|it| (!has_recovered(case, it), !is_vague(it)))?;
    let support = if has_recovered(case, note) {
        Support::Hint
    } else if has_ring_trouble(case) {
        // The error may be a consequence of that trouble.
        Support::Inference
    } else {
        Support::Named
    };
    claim_from_note(case, note, support, "Its log says so")
}

/// Returns the claim for the most serious symptom, unless the logs show a working ring, in which
/// such lines come and go.
pub(crate) fn reported_symptom(case: &Case) -> Option<Claim> {
    let is_working = |event: &LogEvent| matches!(event, LogEvent::Ready | LogEvent::Quorate(true));
    if case.is_collected || case.hosts.iter().any(|host| host.has_event(is_working)) {
        return None;
    }
    // A program that logs its ordinary work again has recovered.
    let is_over = |note: &Note| {
        let mut later = case
            .notes
            .kinds
            .values()
            .map(|it| &it.last)
            .filter(|it| it.place > note.place);
        later.any(|it| it.role() == Some(Role::Harmless) && it.program == note.program)
    };
    let notes = case
        .notes
        .kinds
        .values()
        .map(|it| &it.last)
        .filter(|it| !it.is_event && !is_over(it));
    let note = notes
        .filter(|it| matches!(it.role(), Some(Role::Effect | Role::Warning)))
        .min_by_key(|it| (it.role(), it.place))?;
    claim_from_note(case, note, Support::Hint, "Its log says so")
}
