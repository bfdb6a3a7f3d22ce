//! Splits a log line into its time, host, program and message. It knows the formats of corosync,
//! ringwright, syslog, the journal and Pacemaker. The module `event` then interprets the message.

use std::path::Path;
use std::sync::LazyLock;

use regex::Regex;

use super::time::Moment;

/// Matches the subsystem tag of a corosync message, such as `[TOTEM ]`, and the source location
/// that may follow it.
static COROSYNC: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"\[(?:MAIN|SERV|TOTEM|KNET|QUORUM|VOTEQ|CFG|CMAP|SYNC|SYNCV2|CPG|QB|WD|MON|CONFDB|TIMER|IPC|pcmk) *\] ?(?:\w+\.c:\d+ )?")
        .expect("a valid expression")
});

/// `host program[pid]: message`.
static SYSLOG: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"^(\S+) ([\w./@-]+?)(?:\[\d+\])?: +(.*)$").expect("a valid expression")
});

/// Pacemaker's detailed log: `host program [pid] (function) level: message`, before 2.0
/// `[pid] host program: level: function: message`.
static PACEMAKER: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"^(?:\[\d+\] )?(\S+) +([a-z][\w-]+):? *(?:\[\d+\])?(?: \([^)]*\))?\s+(\w+: .*)$")
        .expect("a valid expression")
});

/// A prefix without a time or without a host: `host program[pid]: message`, or a known program
/// without its process id.
static SHORT_PREFIX: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"^(?:([\w.-]+) )?(?:([\w./@-]+)\[\d+\]|(kernel|systemd|corosync[\w-]*|pacemaker[\w-]*|sbd|pmxcfs)): +(.*)$").expect("a valid expression")
});

/// A level of warning or worse at the start of a message, as Pacemaker, sbd, pmxcfs and
/// corosync-qdevice write it.
static WARNING_LEVEL: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"^(?:\[\w+\] |[\w/.-]+: +)?(?:emerg|alert|crit|error|warn|warning)(?::|  )")
        .expect("a valid expression")
});

/// Lines of ringwright's daemon, with or without the prefix of syslog.
static RINGWRIGHT: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"^(?:(\S+) ringwright\w*(?:\[\d+\])?: +)?(?:\S+ +\d+ [\d:.]+ +)? *(ERROR|WARN|INFO|DEBUG) +(.*)$")
        .expect("a valid expression")
});

/// Errors of corosync about its file, before its log is open.
pub static REFUSED: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"^(?:parser error: |parse error in config: |Can't read file \S*corosync\.conf)")
        .expect("a valid expression")
});

/// The levels of syslog, most severe first.
const LEVELS: [&str; 9] = [
    "emerg", "alert", "crit", "error", "warning", "notice", "info", "debug", "trace",
];

/// The position of a line in the input.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// The file's index in [`Input::files`](crate::logs::Input::files).
    pub file: usize,
    /// The line number, from 1.
    pub line: usize,
}

/// A log line, split into its parts.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Line<'a> {
    /// The line's time, if it has one.
    pub at: Option<Moment>,
    /// The host's name, if the line has it.
    pub host: Option<&'a str>,
    /// `corosync`, `kernel`, `pacemaker-fenced`; empty if the line names none.
    pub program: &'a str,
    /// The message alone.
    pub text: &'a str,
    /// True if the level is error or worse.
    pub is_error: bool,
    /// True if the level is warning or worse.
    pub is_warning: bool,
    /// True for a message of corosync's `MAIN` subsystem without a level, as syslog writes it. It
    /// may be an error.
    pub is_plain: bool,
}

impl<'a> Line<'a> {
    /// Splits `FILE:` or `FILE:NUMBER:`, which grep puts before a match, from a line with a
    /// timestamp. Returns the file and the line.
    pub(crate) fn split_grep_prefix(line: &str) -> (Option<&Path>, &str) {
        let is_file = |(file, _): &(&str, &str)| file.contains(['.', '/']) && !file.contains(' ');
        let Some((file, rest)) = line.split_once(':').filter(is_file) else {
            return (None, line);
        };
        let numbered = rest
            .split_once(':')
            .filter(|(number, _)| number.parse::<u64>().is_ok());
        let rest = numbered.map_or(rest, |(_, rest)| rest);
        if Moment::parse(line).is_none() && Moment::parse(rest).is_some() {
            (Some(Path::new(file)), rest)
        } else {
            (None, line)
        }
    }

    pub fn parse(line: &'a str) -> Self {
        let (at, rest) = match Moment::parse(line) {
            Some((at, rest)) => (Some(at), rest),
            None => (None, line),
        };
        let mut parsed = Self {
            at,
            host: None,
            program: "",
            text: rest.trim_end(),
            is_error: false,
            is_warning: false,
            is_plain: false,
        };
        if RINGWRIGHT.is_match(rest)
            && let Some(found) = RINGWRIGHT.captures(rest)
        {
            parsed.host = found.get(1).map(|host| host.as_str());
            parsed.program = "ringwrightd";
            parsed.text = found.get(3).map_or("", |text| text.as_str()).trim_end();
            parsed.is_error = &found[2] == "ERROR";
            parsed.is_warning = matches!(&found[2], "ERROR" | "WARN");
        } else if let Some(found) = COROSYNC.find(rest) {
            parsed.program = "corosync";
            parsed.text = rest[found.end()..].trim_end();
            let head = &rest[..found.start()];
            parsed.is_plain = rest[head.len()..].starts_with("[MAIN");
            parsed.parse_prefix(head);
        } else if REFUSED.is_match(rest) {
            // corosync prints these errors to standard error, without any prefix.
            parsed.program = "corosync";
        } else if at.is_some()
            && let Some(found) = SYSLOG.captures(rest).or_else(|| PACEMAKER.captures(rest))
        {
            let group = |index| found.get(index).map_or("", |group| group.as_str());
            (parsed.host, parsed.program) = (Some(group(1)), group(2));
            parsed.text = group(3).trim();
        } else if let Some(found) = SHORT_PREFIX.captures(rest) {
            let group = |index| found.get(index).map(|group| group.as_str());
            (parsed.host, parsed.program) = (group(1), group(2).or(group(3)).unwrap_or_default());
            parsed.text = group(4).unwrap_or_default().trim();
        }
        parsed.is_warning |= WARNING_LEVEL.is_match(parsed.text);
        parsed
    }

    /// Parses the host and the level from the prefix of a corosync message.
    fn parse_prefix(&mut self, mut head: &'a str) {
        loop {
            head = head.trim_start();
            // If corosync writes to standard error under systemd, its own time follows the
            // journal's prefix.
            if head.matches(':').count() >= 2
                && let Some((at, rest)) = Moment::parse(head)
            {
                (self.at, head) = (self.at.or(Some(at)), rest);
            }
            let Some(word) = head.split_whitespace().next() else {
                return;
            };
            head = &head.trim_start()[word.len()..];
            let word = word.trim_end_matches(':');
            // The rest of a time in an unknown format is no host name.
            let is_name = word.contains(char::is_alphabetic)
                && !word.contains(['[', ':', '/'])
                && !word.starts_with("corosync");
            if let Some(level) = LEVELS.iter().position(|level| *level == word) {
                (self.is_error, self.is_warning, self.is_plain) = (level <= 3, level <= 4, false);
            } else if is_name {
                self.host = Some(word);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn corosync_lines_are_parsed_from_all_log_formats() {
        for (line, host) in [
            (
                "Dec 20 08:07:56.085 [12571] n1 corosync notice  [TOTEM ] Retransmit List: 1",
                Some("n1"),
            ),
            (
                "Dec 20 08:07:56.085 notice  [TOTEM ] Retransmit List: 1",
                None,
            ),
            (
                "Dec 20 08:07:56 n1 corosync[12571]:   [TOTEM ] Retransmit List: 1",
                Some("n1"),
            ),
            (
                "2026-12-20T08:07:56.085+01:00 n1 corosync[12571]:   [TOTEM ] Retransmit List: 1",
                Some("n1"),
            ),
            (
                "Jun 10 08:07:56 corosync [TOTEM ] totemsrp.c:2121 Retransmit List: 1",
                None,
            ),
            ("notice  [TOTEM ] Retransmit List: 1", None),
        ] {
            let parsed = Line::parse(line);
            assert_eq!(parsed.text, "Retransmit List: 1", "{line}");
            assert_eq!((parsed.host, parsed.program), (host, "corosync"), "{line}");
        }
        assert!(Line::parse("Dec 20 08:07:56 error   [CMAP  ] x").is_error);
    }

    #[test]
    fn other_programs_are_recognised() {
        for (line, program, text) in [
            (
                "Dec 21 09:21:32.244  WARN left[1]: 2",
                "ringwrightd",
                "left[1]: 2",
            ),
            (
                "Dec 21 09:21:32 n3 ringwrightd[77]: Dec 21 09:21:32.244  INFO start",
                "ringwrightd",
                "start",
            ),
            (
                "Dec 20 08:07:56 n1 kernel: Out of memory",
                "kernel",
                "Out of memory",
            ),
            (
                "Dec 20 08:07:56 n1 pacemaker-fenced  [9] (remote_op_done) \tnotice: Operation",
                "pacemaker-fenced",
                "notice: Operation",
            ),
            (
                "Dec 20 08:07:56 [9] n1 stonith-ng:   notice: remote_op_done: Operation",
                "stonith-ng",
                "notice: remote_op_done: Operation",
            ),
            (
                "Dec 20 08:05:40 error   Connect timeout",
                "",
                "error   Connect timeout",
            ),
        ] {
            let parsed = Line::parse(line);
            assert_eq!((parsed.program, parsed.text), (program, text), "{line}");
        }
    }
}
