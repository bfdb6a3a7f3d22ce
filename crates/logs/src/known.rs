//! What lines mean, also those of the programs around corosync. They are listed in `known.txt`.

use std::sync::{LazyLock, OnceLock};

use regex::bytes::{Regex, RegexBuilder, RegexSet, RegexSetBuilder};
use serde::Serialize;

/// What a line has to do with trouble in a ring. `known.txt` describes each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    Fault,
    End,
    Suspect,
    Effect,
    Warning,
    Repair,
    Harmless,
}

/// A kind of line.
#[derive(Debug)]
pub struct Known {
    pub role: Role,
    pattern: &'static str,
    regex: OnceLock<Regex>,
    /// `HOST` and `$1` are filled in by [`Known::fill`].
    pub meaning: &'static str,
    pub check: &'static str,
    pub remedy: &'static str,
}

fn paragraphs() -> impl Iterator<Item = Vec<&'static str>> {
    let all = include_str!("known.txt").split("\n\n");
    all.filter(|it| !it.starts_with('#'))
        .map(|it| it.lines().collect())
}

static ALL: LazyLock<Vec<Known>> = LazyLock::new(|| {
    let known = |lines: Vec<&'static str>| {
        let (role, pattern) = lines[0].split_once(' ').expect("a role and a pattern");
        let line = |index| lines.get(index).copied().unwrap_or_default();
        Known {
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

impl Known {
    /// Returns the kind of a line.
    pub fn of(line: &str) -> Option<&'static Self> {
        Some(&ALL[PATTERNS.matches(line.as_bytes()).iter().next()?])
    }

    /// Returns what such a line is about: an interface, an address, a node. It is safe to paste into a command.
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
                Known::of(lines[1]).map(|it| it.pattern),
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
