//! Collects the log lines that aren't events of the ring but may still matter: those in the
//! [dictionary](crate::logs::known), and unknown warnings. The rules look here for causes outside
//! corosync, such as a hanging network card.

use std::collections::BTreeMap;

use super::known::{ANY_PROGRAM, KnownMessage, Role, is_alarming};
use super::line::{Line, Place};
use super::time::Moment;
use super::untrusted::safe_name;

/// The maximum number of [`Notes::timed`]. Beyond it, the older half is dropped.
const TIMED_MAX: usize = 100_000;

/// The maximum number of [`Notes::kinds`].
const KINDS_MAX: usize = 1000;

/// The number of characters that are kept of a message.
const TEXT_MAX: usize = 240;

/// The prefixes of the names of the cluster's programs. Their unknown warnings are kept even from a
/// long journal.
const OF_THE_CLUSTER: [&str; 10] = [
    "crmd",
    "pengine",
    "stonith",
    "corosync",
    "ringwright",
    "pacemaker",
    "pmxcfs",
    "pve-ha",
    "sbd",
    "dlm",
];

/// A log line that is in the dictionary, or an unknown warning.
#[derive(Clone, Debug)]
pub struct Note {
    /// The line's time, if it has one.
    pub at: Option<Moment>,
    /// The line's file and number.
    pub place: Place,
    /// The host that logged it, if known.
    pub host: Option<String>,
    /// The program that logged it; empty if unknown.
    pub program: String,
    /// Its entry in the dictionary; `None` for an unknown warning.
    pub known: Option<&'static KnownMessage>,
    /// The subjects of a known line, separated by spaces.
    pub subjects: String,
    /// True if the line was also understood as an event of the ring, which the rules evaluate.
    pub is_event: bool,
}

impl Note {
    /// Returns true if a resource manager complains about resources, rather than giving its reason
    /// to fence a node.
    pub fn is_about_resources(&self) -> bool {
        self.known
            .filter(|it| it.role == Role::Error)
            .is_some_and(|it| {
                it.example.contains(": resources: ")
                    || it.example.starts_with("pacemaker-schedulerd")
                        && !it.example.contains("will be fenced")
            })
    }

    pub fn role(&self) -> Option<Role> {
        self.known.map(|it| it.role)
    }
}

/// All warnings that differ only in their numbers, or all ordinary lines with the same meaning.
#[derive(Clone, Debug)]
pub struct NoteKind {
    /// The last of these lines.
    pub last: Note,
    /// The message of that line, shortened to `TEXT_MAX` characters.
    pub text: String,
    /// The number of these lines.
    pub count: usize,
    /// True if one of these lines has the level warning or worse, or a role that is only given to
    /// such lines.
    pub is_warning: bool,
}

/// What the reader knows about a line besides its text.
#[derive(Clone, Copy, Debug)]
pub struct Context {
    /// True if the line was already understood as an event.
    pub is_event: bool,
    /// True if the line is from a short excerpt, which the user has picked.
    pub is_chosen: bool,
    /// True if the line's file has had events of a ring.
    pub is_about_cluster: bool,
}

/// All notes of the input.
#[derive(Clone, Debug, Default)]
pub struct Notes {
    /// The known lines whose time matters, in the order in which they were read.
    pub timed: Vec<Note>,
    /// Every kind of line in the whole input, by its meaning, and by its words and subjects.
    pub kinds: BTreeMap<(&'static str, String), NoteKind>,
    /// The number of lines that are of none of these kinds, because there were more than
    /// `KINDS_MAX`.
    pub unlisted: usize,
}

impl Notes {
    /// Returns true if no note has anything to do with a cluster.
    pub fn is_empty(&self) -> bool {
        self.kinds
            .values()
            .all(|it| it.last.known.is_none() && !is_of_cluster(&it.last.program))
    }

    /// Keeps a line if it is in the dictionary, or is a warning that matters.
    pub fn add(&mut self, place: Place, (whole, line): (&str, &Line<'_>), context: Context) {
        let is_picked = context.is_chosen || context.is_about_cluster && line.program.is_empty();
        let known = KnownMessage::matching(
            whole,
            if is_picked && line.program.is_empty() {
                ANY_PROGRAM
            } else {
                line.program
            },
        );
        if known.is_none() {
            // A whole journal has many warnings of programs that have nothing to do with the
            // cluster.
            let is_logged = line.is_warning || line.at.is_some() || !line.program.is_empty();
            let matters = is_of_cluster(line.program) || is_picked && is_logged;
            if !matters || !line.is_warning && (context.is_event || !is_alarming(line.text)) {
                return;
            }
        }
        let note = Note {
            at: line.at,
            place,
            host: line.host.map(str::to_owned),
            program: safe_name(line.program),
            known,
            subjects: known.map(|it| it.subjects(whole)).unwrap_or_default(),
            is_event: context.is_event,
        };
        if note
            .role()
            .is_some_and(|role| role <= Role::Effect || role == Role::Repair)
        {
            if self.timed.len() >= TIMED_MAX {
                self.timed.drain(..TIMED_MAX / 2);
            }
            self.timed.push(note.clone());
        }
        self.count(note, line);
    }

    /// Counts a line for its kind.
    fn count(&mut self, last: Note, line: &Line<'_>) {
        let mut text: String = line.text.chars().take(TEXT_MAX).collect();
        if text.len() < line.text.len() {
            text.push('…');
        }
        // Different warnings may have the same meaning, and each must be shown. Numbers, addresses
        // and lists of them make no difference.
        let is_number = |word: &str| {
            word.contains(|it: char| it.is_ascii_digit())
                || word.chars().all(|it| it.is_ascii_hexdigit() || it == '…')
        };
        let is_ordinary = last.role() > Some(Role::Minor) && !line.is_warning;
        let words = text
            .split_whitespace()
            .filter(|word| !is_ordinary && !is_number(word));
        let key = (
            last.known.map_or("", |it| it.meaning),
            words.chain([last.subjects.as_str()]).collect(),
        );
        let before = self.kinds.get(&key);
        if before.is_none() && self.kinds.len() >= KINDS_MAX {
            self.unlisted += 1;
            return;
        }
        let is_warning = line.is_warning || last.role().is_none_or(|role| role <= Role::Minor);
        let (count, is_warning) = before.map_or((1, is_warning), |it| {
            (it.count + 1, it.is_warning || is_warning)
        });
        self.kinds.insert(
            key,
            NoteKind {
                last,
                text,
                count,
                is_warning,
            },
        );
    }
}

fn is_of_cluster(program: &str) -> bool {
    OF_THE_CLUSTER.iter().any(|it| program.starts_with(it))
}
