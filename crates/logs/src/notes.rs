//! Collects the log lines that aren't events of the ring but may still matter: those in the [catalogue](crate::known), and unknown
//! warnings. The rules look here for causes outside corosync, such as a hanging network card.

use std::collections::BTreeMap;

use super::known::{KnownMessage, Role, is_alarming};
use super::line::{Line, Place};
use super::time::Moment;

/// The maximum number of [`Notes::timed`]. Beyond it, the older half is dropped.
const TIMED_MAX: usize = 100_000;

/// Characters that are kept of an unknown warning.
const TEXT_MAX: usize = 160;

/// The prefixes of the names of the cluster's programs. Their unknown warnings are kept even from a long journal.
const OF_THE_CLUSTER: [&str; 7] = [
    "corosync",
    "ringwright",
    "pacemaker",
    "pmxcfs",
    "pve-ha",
    "sbd",
    "dlm",
];

/// A log line that is in the catalogue, or an unknown warning.
#[derive(Clone, Debug)]
pub struct Note {
    /// The line's time, if it has one.
    pub at: Option<Moment>,
    /// The line's file and number.
    pub place: Place,
    /// The host that logged it, if known.
    pub host: Option<String>,
    /// Its entry in the catalogue; `None` for an unknown warning.
    pub known: Option<&'static KnownMessage>,
    /// The subject of a known line, or the text of an unknown one.
    pub text: String,
}

impl Note {
    pub fn role(&self) -> Option<Role> {
        self.known.map(|it| it.role)
    }
}

/// All notes of the input.
#[derive(Clone, Debug, Default)]
pub struct Notes {
    /// The lines whose time matters, in the order in which they were read.
    pub timed: Vec<Note>,
    /// The warnings and harmless lines, which only need explaining. For each meaning, this has the first line and the number of lines.
    pub common: BTreeMap<&'static str, (Note, usize)>,
}

impl Notes {
    /// Returns true if no note has anything to do with a cluster.
    pub fn is_empty(&self) -> bool {
        self.common.is_empty()
            && self.timed.iter().all(|it| {
                it.known.is_none() && !OF_THE_CLUSTER.iter().any(|name| it.text.starts_with(name))
            })
    }

    /// Keeps a line if it is in the catalogue, or is a warning that matters. `is_event` means that the line was already understood as an
    /// event, and `is_chosen` that it is from a short excerpt.
    pub fn add(
        &mut self,
        place: Place,
        (whole, line): (&str, &Line<'_>),
        is_event: bool,
        is_chosen: bool,
    ) {
        let known = KnownMessage::matching(whole);
        let note = |text| Note {
            at: line.at,
            place,
            host: line.host.map(str::to_owned),
            known,
            text,
        };
        let matters = || {
            let is_ours = OF_THE_CLUSTER.iter().any(|it| line.program.starts_with(it));
            is_ours || is_chosen && line.at.is_some()
        };
        match known {
            Some(known) if matches!(known.role, Role::Warning | Role::Harmless) => {
                self.common
                    .entry(known.meaning)
                    .or_insert_with(|| (note(String::new()), 0))
                    .1 += 1;
            }
            Some(known) => self.timed.push(note(known.subject(whole))),
            None if !is_event && matters() && (line.is_error || is_alarming(whole)) => {
                let program = line
                    .program
                    .chars()
                    .chain(": ".chars())
                    .filter(|_| !line.program.is_empty());
                self.timed.push(note(
                    program.chain(line.text.chars()).take(TEXT_MAX).collect(),
                ));
            }
            None => {}
        }
        if self.timed.len() > TIMED_MAX {
            self.timed.drain(..TIMED_MAX / 2);
        }
    }
}
