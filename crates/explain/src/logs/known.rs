//! The dictionary of log messages: what each means, whether it is harmless, and which command to
//! run next.
//!
//! The entries are in the files of the directory `known`. [`KnownMessage::matching`] looks a line
//! up, and the module `notes` keeps the results. In these files, a paragraph that begins with `#`
//! is a comment, and every other paragraph is an entry with these lines:
//!
//! 1. The [`Role`], in lower case, and a regular expression. It must not depend on the line's
//!    prefix, which users often leave out.
//! 2. Any number of lines with further alternatives. An alternative after `|` always counts. An
//!    alternative after `?` only counts if the line [sounds like a failure](is_alarming): it names
//!    a subject about which the program also logs harmless things.
//! 3. An example.
//! 4. The meaning.
//! 5. The command to run next, unless the line is harmless or a repair.
//! 6. The remedy, if the line may be a cause.
//!
//! In the last three, `HOST` and `PROGRAM` stand for the writer of the line, and `$1` and `$2` for
//! the groups that have matched.

use std::fmt;
use std::sync::{LazyLock, OnceLock};

use regex::bytes::{Regex, RegexBuilder, RegexSet, RegexSetBuilder};
use serde::Serialize;

/// How a kind of line relates to a problem of the cluster. The most serious role sorts first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// It disturbs the ring, or has a node fenced, by itself.
    Fault,
    /// A host is reset or fenced.
    End,
    /// It costs a node the vote of the quorum device.
    NoVote,
    /// A program of the cluster fails, or refuses to work.
    Error,
    /// It may disturb the ring.
    Suspect,
    /// It follows from a problem in the ring.
    Effect,
    /// It matters if it is repeated, or together with other lines.
    Warning,
    /// It is logged as a warning, but is usually harmless.
    Minor,
    /// It ends a `Fault` that has the same subject.
    Repair,
    /// It has no bearing on the ring.
    Harmless,
}

impl Role {
    /// Returns the word with which the report rates a line.
    pub fn rating(self) -> &'static str {
        match self {
            Self::Fault | Self::End | Self::NoVote | Self::Error => "serious",
            Self::Suspect | Self::Effect | Self::Warning => "warning",
            Self::Minor | Self::Repair | Self::Harmless => "harmless",
        }
    }
}

/// One entry of the dictionary: a kind of line, and what to tell the user about it.
pub struct KnownMessage {
    /// How the line relates to a problem of the cluster.
    pub role: Role,
    /// The regular expression that matches the line. The groups that match are the line's subjects.
    pattern: String,
    /// The regular expression that also matches the line if it sounds like a failure.
    broad_pattern: Option<String>,
    /// `pattern`, compiled when it is first needed.
    regex: OnceLock<Regex>,
    /// A line of this kind.
    pub example: &'static str,
    /// What the line means. [`KnownMessage::fill`] replaces the placeholders in this and the next
    /// two texts.
    pub meaning: &'static str,
    /// The command to run next; may be empty.
    pub check: &'static str,
    /// What to do about it; may be empty.
    pub remedy: &'static str,
}

impl PartialEq for KnownMessage {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self, other)
    }
}

// Events are compared by their debug text, so that text must not depend on whether the pattern has
// been compiled.
impl fmt::Debug for KnownMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.meaning.fmt(f)
    }
}

/// One file of the dictionary.
struct Chapter {
    /// The programs whose lines it explains; empty if its patterns are specific enough for the
    /// lines of any program.
    programs: &'static [&'static str],
    /// The file's content.
    text: &'static str,
    /// The entries, and a set with the two patterns of each. They are compiled when they are first
    /// needed.
    compiled: OnceLock<(Vec<KnownMessage>, RegexSet)>,
}

const fn chapter(programs: &'static [&'static str], text: &'static str) -> Chapter {
    Chapter {
        programs,
        text,
        compiled: OnceLock::new(),
    }
}

/// The chapters, in the order in which they are tried.
static CHAPTERS: [Chapter; 8] = [
    chapter(
        &["corosync", "ringwrightd"],
        include_str!("known/corosync.txt"),
    ),
    chapter(&["corosync"], include_str!("known/knet.txt")),
    chapter(
        &["corosync-qdevice", "corosync-qnetd"],
        include_str!("known/qdevice.txt"),
    ),
    chapter(&["sbd"], include_str!("known/sbd.txt")),
    chapter(&["pmxcfs"], include_str!("known/pmxcfs.txt")),
    chapter(&[], include_str!("known/pacemaker.txt")),
    chapter(&[], include_str!("known/host.txt")),
    chapter(
        &["corosync", "corosync-qdevice", "corosync-qnetd", "sbd"],
        include_str!("known/daemons.txt"),
    ),
];

/// The program's name for a line without a prefix that may be from any program of the cluster.
pub const ANY_PROGRAM: &str = "*";

impl Chapter {
    fn compiled(&self) -> &(Vec<KnownMessage>, RegexSet) {
        self.compiled.get_or_init(|| {
            let paragraphs = self.text.split("\n\n").filter(|it| !it.starts_with('#'));
            let entries: Vec<_> = paragraphs.map(KnownMessage::parse).collect();
            // A line has no line break in it, so the substitute never matches.
            let patterns = entries
                .iter()
                .flat_map(|it| [&it.pattern, it.broad_pattern.as_deref().unwrap_or("\n")]);
            let set = RegexSetBuilder::new(patterns)
                .unicode(false)
                .dfa_size_limit(16 << 20)
                .build();
            (entries, set.expect("valid patterns"))
        })
    }

    fn matching(&self, line: &str) -> Option<&KnownMessage> {
        let (entries, patterns) = self.compiled();
        let mut found = patterns.matches(line.as_bytes()).into_iter();
        found
            .find(|index| index % 2 == 0 || is_alarming(line))
            .map(|index| &entries[index / 2])
    }
}

impl KnownMessage {
    fn parse(paragraph: &'static str) -> Self {
        let mut lines = paragraph.lines().peekable();
        let (role, pattern) = lines
            .next()
            .and_then(|it| it.split_once(' '))
            .expect("a role and a pattern");
        let (mut patterns, mut broad) = (vec![pattern], Vec::new());
        while let Some(line) = lines.next_if(|it| it.starts_with(['|', '?'])) {
            if line.starts_with('|') {
                &mut patterns
            } else {
                &mut broad
            }
            .push(&line[1..]);
        }
        let mut next = || lines.next().unwrap_or_default();
        Self {
            role: match role {
                "fault" => Role::Fault,
                "end" => Role::End,
                "no-vote" => Role::NoVote,
                "error" => Role::Error,
                "suspect" => Role::Suspect,
                "effect" => Role::Effect,
                "warning" => Role::Warning,
                "minor" => Role::Minor,
                "repair" => Role::Repair,
                "harmless" => Role::Harmless,
                other => panic!("no role {other}"),
            },
            pattern: patterns.join("|"),
            broad_pattern: (!broad.is_empty()).then(|| broad.join("|")),
            regex: OnceLock::new(),
            example: next(),
            meaning: next(),
            check: next(),
            remedy: next(),
        }
    }

    /// Returns all entries of the dictionary.
    pub fn all() -> impl Iterator<Item = &'static Self> {
        CHAPTERS.iter().flat_map(|it| &it.compiled().0)
    }

    /// Returns the first entry that matches a line of `program`, which may be [`ANY_PROGRAM`].
    pub fn matching(line: &str, program: &str) -> Option<&'static Self> {
        let applies = |it: &&Chapter| {
            it.programs.is_empty() || program == ANY_PROGRAM || it.programs.contains(&program)
        };
        CHAPTERS
            .iter()
            .filter(applies)
            .find_map(|it| it.matching(line))
    }

    /// Returns true if this kind of line only reports that something has failed, and another line
    /// gives the reason.
    pub fn refers_to_another_line(&self) -> bool {
        self.meaning.contains("says why") || self.meaning.contains("say why")
    }

    /// Returns the entry for an exit status of corosync.
    #[expect(
        clippy::missing_panics_doc,
        reason = "the dictionary has an entry for any status"
    )]
    pub fn of_exit_status(status: u8) -> &'static Self {
        Self::matching(&format!("Engine exiting with status {}", status.max(1)), "")
            .expect("an entry for any status")
    }

    /// Returns the subjects of a matching line, such as an interface, an address or a node,
    /// separated by spaces. Only harmless characters are kept, so that a subject is safe to paste
    /// into a shell command.
    #[expect(
        clippy::missing_panics_doc,
        reason = "the chapter has compiled the same pattern"
    )]
    pub fn subjects(&self, line: &str) -> String {
        if !self.meaning.contains('$') && self.role != Role::Repair {
            return String::new();
        }
        let build = || {
            RegexBuilder::new(&self.pattern)
                .unicode(false)
                .build()
                .expect("a valid pattern")
        };
        let found = self.regex.get_or_init(build).captures(line.as_bytes());
        let groups = found.iter().flat_map(|it| it.iter().skip(1).flatten());
        let harmless = |bytes: &[u8]| {
            let letters = bytes.iter().map(|it| char::from(*it));
            letters
                .filter(|it| it.is_ascii_alphanumeric() || "._-:".contains(*it))
                .take(48)
                .collect::<String>()
        };
        groups
            .map(|it| harmless(it.as_bytes()))
            .collect::<Vec<_>>()
            .join(" ")
    }

    /// Replaces the placeholders `HOST`, `$1` and `$2` in a text of the dictionary.
    pub fn fill(text: &str, host: &str, subjects: &str) -> String {
        let (first, second) = subjects.split_once(' ').unwrap_or((subjects, ""));
        text.replace("HOST", host)
            .replace("$1", first)
            .replace("$2", second)
    }
}

/// Returns true if a message sounds like a warning. Most logs have no levels.
pub fn is_alarming(text: &str) -> bool {
    static WORDS: LazyLock<Regex> = LazyLock::new(|| {
        let words = "warn(?:ing)?|error|crit|emerg|fatal|fail(?:ed|ures?|s)?|unable|cannot|can'?t|could not|couldn't|invalid|denied|refused|\
                     timed out|unhandled|unexpected|unsupported|not supported|too (?:long|short|many)";
        // Pacemaker's routine notices contain `previous=unknown`.
        RegexBuilder::new(&format!(r"\b(?:{words})\b|(?:^|[^=])\bunknown\b"))
            .unicode(false)
            .case_insensitive(true)
            .build()
            .expect("a valid pattern")
    });
    WORDS.is_match(text.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::logs::line::Line;

    #[test]
    fn each_example_is_recognised_with_and_without_its_prefix() {
        for known in KnownMessage::all() {
            let (example, line) = (known.example, Line::parse(known.example));
            assert_eq!(
                KnownMessage::matching(example, line.program),
                Some(known),
                "{example}"
            );
            let bare = KnownMessage::matching(line.text, ANY_PROGRAM);
            // systemd's lines about the network need their prefix, as other programs log the same
            // words.
            let needs_prefix = known.pattern.starts_with("systemd");
            assert!(bare == Some(known) || needs_prefix, "{example}: {bare:?}");
            assert_eq!(
                known.role <= Role::Suspect,
                !known.remedy.is_empty(),
                "{example}"
            );
            assert_eq!(
                known.role <= Role::Minor,
                !known.check.is_empty(),
                "{example}"
            );
            let filled = KnownMessage::fill(known.meaning, "n1", &known.subjects(example));
            assert!(!filled.contains("  ") && !filled.contains(" ."), "{filled}");
        }
    }

    #[test]
    fn an_unknown_value_of_a_field_is_no_warning() {
        assert!(!is_alarming(
            "notice: Node n2 state is now member | nodeid=2 previous=unknown"
        ));
        assert!(is_alarming("Unknown option") && is_alarming("got an unknown option"));
    }

    #[test]
    fn ordinary_lines_are_no_errors() {
        for line in [
            "[TOTEM ] Initializing transmit/receive security (NSS) crypto: aes256 hash: sha1",
            "[MAIN  ] Corosync built-in features: dbus monitoring watchdog systemd nozzle snmp",
            "[KNET  ] common: compress_zlib.so has been loaded",
            "Heuristics: Pass",
            "auto_tie_breaker: 1",
        ] {
            assert_eq!(KnownMessage::matching(line, ANY_PROGRAM), None, "{line}");
        }
    }
}
