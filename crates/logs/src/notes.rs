//! Known lines that aren't events of the ring, and warnings that nothing knows.

use std::collections::BTreeMap;

use super::known::{Known, Role, is_alarming};
use super::line::{Line, Place};
use super::time::Moment;

/// If there are more lines with a time of their own, the older half is dropped.
const TIMED_MAX: usize = 100_000;

/// Characters that are kept of an unknown warning.
const TEXT_MAX: usize = 160;

/// Starts of the names of programs whose unknown warnings matter in a whole journal, too.
const OF_THE_CLUSTER: [&str; 7] = [
    "corosync",
    "ringwright",
    "pacemaker",
    "pmxcfs",
    "pve-ha",
    "sbd",
    "dlm",
];

/// One such line.
#[derive(Clone, Debug)]
pub struct Note {
    pub at: Option<Moment>,
    pub place: Place,
    pub host: Option<String>,
    /// `None` for an unknown warning.
    pub known: Option<&'static Known>,
    /// The subject of a known line, or the text of an unknown one.
    pub text: String,
}

impl Note {
    pub fn role(&self) -> Option<Role> {
        self.known.map(|it| it.role)
    }
}

#[derive(Clone, Debug, Default)]
pub struct Notes {
    pub timed: Vec<Note>,
    /// Lines that only need explaining: the first of each meaning, and their number.
    pub common: BTreeMap<&'static str, (Note, usize)>,
}

impl Notes {
    pub fn is_empty(&self) -> bool {
        self.common.is_empty()
            && self.timed.iter().all(|it| {
                it.known.is_none() && !OF_THE_CLUSTER.iter().any(|name| it.text.starts_with(name))
            })
    }

    /// Notes a line. `is_event` says that it was understood as an event; `is_chosen` that a reader has picked it from a log.
    pub fn add(
        &mut self,
        place: Place,
        (whole, line): (&str, &Line<'_>),
        is_event: bool,
        is_chosen: bool,
    ) {
        let known = Known::of(whole);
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
