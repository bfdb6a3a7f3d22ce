//! A catalogue of log lines and their meanings, also for the programs around corosync, such as the kernel and Pacemaker.
//!
//! The catalogue is the data file `known.txt`. [`KnownMessage::matching`] looks a line up in it, and the module `notes` keeps the results.

use std::sync::{LazyLock, OnceLock};

use regex::bytes::{Regex, RegexBuilder, RegexSet, RegexSetBuilder};
use serde::Serialize;

/// How a kind of line relates to a problem of the ring. Each entry of `known.txt` names one role.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// It disturbs the ring by itself.
    Fault,
    /// A host is reset or fenced.
    End,
    /// It may disturb the ring.
    Suspect,
    /// It follows from a problem in the ring.
    Effect,
    /// It matters if it is repeated, or together with other lines.
    Warning,
    /// It ends a `Fault` that has the same subject.
    Repair,
    /// It has no bearing on the ring.
    Harmless,
}

/// One entry of the catalogue: a kind of line, and what to tell the user about it.
#[derive(Debug)]
pub struct KnownMessage {
    /// How the line relates to a problem of the ring.
    pub role: Role,
    /// The regular expression that matches the line. Its first group that matches is the line's subject.
    pattern: &'static str,
    /// `pattern`, compiled when it is first needed.
    regex: OnceLock<Regex>,
    /// What the line means. [`KnownMessage::fill`] replaces `HOST` and `$1` in this and the next two texts.
    pub meaning: &'static str,
    /// A command that confirms the meaning; may be empty.
    pub check: &'static str,
    /// What to do about it; may be empty.
    pub remedy: &'static str,
}

fn paragraphs() -> impl Iterator<Item = Vec<&'static str>> {
    let all = include_str!("known.txt").split("\n\n");
    all.filter(|it| !it.starts_with('#'))
        .map(|it| it.lines().collect())
}

static ALL: LazyLock<Vec<KnownMessage>> = LazyLock::new(|| {
    let known = |lines: Vec<&'static str>| {
        let (role, pattern) = lines[0].split_once(' ').expect("a role and a pattern");
        let line = |index| lines.get(index).copied().unwrap_or_default();
        KnownMessage {
            role: match role {
                "fault" => Role::Fault,
                "end" => Role::End,
                "suspect" => Role::Suspect,
                "effect" => Role::Effect,
                "warning" => Role::Warning,
                "repair" => Role::Repair,
                "harmless" => Role::Harmless,
                other => panic!("no role {other}"),
            },
            pattern,
            regex: OnceLock::new(),
            meaning: line(2),
            check: line(3),
            remedy: line(4),
        }
    };
    paragraphs().map(known).collect()
});

static PATTERNS: LazyLock<RegexSet> = LazyLock::new(|| {
    let mut set = RegexSetBuilder::new(ALL.iter().map(|it| it.pattern));
    set.unicode(false)
        .dfa_size_limit(16 << 20)
        .build()
        .expect("valid patterns")
});

impl KnownMessage {
    /// Returns the first entry of the catalogue that matches a line.
    pub fn matching(line: &str) -> Option<&'static Self> {
        Some(&ALL[PATTERNS.matches(line.as_bytes()).iter().next()?])
    }

    /// Returns the subject of a matching line, such as an interface, an address or a node. Only harmless characters are kept, so that it is
    /// safe to paste into a shell command.
    pub(crate) fn subject(&self, line: &str) -> String {
        let build = || {
            RegexBuilder::new(self.pattern)
                .unicode(false)
                .build()
                .expect("a valid pattern")
        };
        let found = self.regex.get_or_init(build).captures(line.as_bytes());
        let group = found.and_then(|it| it.iter().skip(1).flatten().next());
        let letters = group
            .into_iter()
            .flat_map(|it| it.as_bytes())
            .map(|it| char::from(*it));
        letters
            .filter(|it| it.is_ascii_alphanumeric() || "._-:".contains(*it))
            .take(48)
            .collect()
    }

    /// Replaces the placeholders `HOST` and `$1` in a text of the catalogue.
    pub fn fill(text: &str, host: &str, subject: &str) -> String {
        text.replace("HOST", host).replace("$1", subject)
    }
}

/// Returns true if a message sounds like a warning. Most logs have no levels.
pub fn is_alarming(text: &str) -> bool {
    static WORDS: LazyLock<Regex> = LazyLock::new(|| {
        let words = r"\b(?:warn(?:ing)?|error|crit|emerg|fatal|fail(?:ed|ure|s)?|unable|cannot|can't|could not|invalid|denied|refused|timed out)\b";
        RegexBuilder::new(words)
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

    #[test]
    fn each_example_is_of_its_own_kind() {
        for (lines, known) in paragraphs().zip(&*ALL) {
            assert_eq!(
                KnownMessage::matching(lines[1]).map(|it| it.pattern),
                Some(known.pattern),
                "{}",
                lines[1]
            );
            assert_eq!(
                known.role <= Role::Suspect,
                !known.remedy.is_empty(),
                "{}",
                lines[1]
            );
            assert!(
                !known.meaning.contains("$1") || !known.subject(lines[1]).is_empty(),
                "{}",
                lines[1]
            );
        }
    }
}
