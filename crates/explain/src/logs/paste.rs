//! Repairs text that was pasted into a mail or a forum post. It removes quote marks, indentation
//! and colour codes, joins wrapped lines, and detects truncated ones. The module `input` applies
//! this to small files before it parses them.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::LazyLock;

use regex::Regex;

use super::untrusted::printable;

use super::line::Line;
use super::time::Moment;
use super::tools::pattern;

/// The maximum width to which a program is assumed to wrap or truncate lines. A text with a longer
/// line is taken to be intact.
const WIDTH_MAX: usize = 130;

/// A log counts as truncated if it has at least this many lines of the maximum length, with at
/// least this many different messages among them. Repetitions of one message are equally long
/// anyway.
const CUT_MIN: (usize, usize) = (5, 2);

/// Returns the original lines, each with its first line number in the text.
pub(crate) fn lines(text: &str) -> Vec<(usize, Cow<'_, str>)> {
    let text = text.lines().enumerate();
    let mut lines: Vec<(usize, Cow<'_, str>)> = text
        .map(|(index, line)| (index + 1, unquoted(line)))
        .collect();
    let is_blank = |line: &str| line.trim().is_empty();
    let indent = |line: &str| line.len() - line.trim_start_matches(' ').len();
    let common = lines
        .iter()
        .filter(|(_, line)| !is_blank(line))
        .map(|(_, line)| indent(line))
        .min()
        .unwrap_or(0);
    if common > 0 {
        for (_, line) in &mut lines {
            *line = line.get(common..).unwrap_or("").to_owned().into();
        }
    }
    let mut lines = join_wrapped_lines(lines);
    if is_reversed(&lines) {
        lines.reverse();
    }
    lines
}

/// Returns true for a log with the newest line first, as `journalctl -r` writes it.
fn is_reversed(lines: &[(usize, Cow<'_, str>)]) -> bool {
    let texts = lines.iter().filter(|(_, line)| !line.trim().is_empty());
    let times = texts
        .clone()
        .filter_map(|(_, line)| Some(Moment::parse(line)?.0));
    let times: Vec<Moment> = times.collect();
    // A text with many lines without a time is a tool's output, and must not be reversed.
    let is_log = times.len() * 10 >= texts.count() * 9;
    let falls = times.windows(2).filter(|pair| pair[1] < pair[0]).count();
    is_log && falls > 0 && times.is_sorted_by(|one, other| one >= other)
}

/// Returns the width to which a program truncated the lines of a log, if it did.
pub(crate) fn truncation_width(lines: &[(usize, Cow<'_, str>)]) -> Option<usize> {
    let len = |line: &str| line.chars().count();
    let width = lines.iter().map(|(_, line)| len(line)).max()?;
    let is_full = |line: &str| len(line) == width && Moment::parse(line).is_some();
    let full = lines.iter().filter(|(_, line)| is_full(line));
    let message = |line: &str| {
        let words = Line::parse(line).text.split_whitespace().take(2);
        words.collect::<String>()
    };
    let messages: BTreeSet<String> = full.clone().map(|(_, line)| message(line)).collect();
    let is_truncated = full.count() >= CUT_MIN.0 && messages.len() >= CUT_MIN.1;
    (width <= WIDTH_MAX && is_truncated).then_some(width)
}

/// Converts a line of `journalctl -o json` to the format of syslog.
fn from_json(line: &str) -> Option<String> {
    let entry: serde_json::Value = serde_json::from_str(line).ok()?;
    let text = |name: &str| entry.get(name)?.as_str();
    let micros: i64 = text("__REALTIME_TIMESTAMP")?.parse().ok()?;
    let at = jiff::Timestamp::from_microsecond(micros).ok()?;
    let (host, program) = (text("_HOSTNAME")?, text("SYSLOG_IDENTIFIER")?);
    // corosync's messages don't include their level, so it is put where corosync's own log file has
    // it.
    let is_warning = program == "corosync" && text("PRIORITY").is_some_and(|level| level <= "4");
    let level = if is_warning && text("MESSAGE")?.trim_start().starts_with('[') {
        "warning "
    } else {
        ""
    };
    Some(format!(
        "{at} {host} {program}[1]: {level}{}",
        text("MESSAGE")?
    ))
}

/// Returns the count and the original line for syslog's `message repeated 27 times: [ … ]`.
pub(crate) fn unfold_repeated(line: &str) -> Option<(usize, String)> {
    let (head, rest) = line.split_once("message repeated ")?;
    let (count, message) = rest.split_once(" times: [")?;
    Some((
        count.parse().ok()?,
        [head, message.trim_end().trim_end_matches(']')].concat(),
    ))
}

/// Removes `> `, colours and control characters.
pub(crate) fn unquoted(line: &str) -> Cow<'_, str> {
    static COLOUR: LazyLock<Regex> = LazyLock::new(|| pattern("\x1b\\[[0-9;]*[A-Za-z]"));
    if let Some(line) = Some(line)
        .filter(|line| line.starts_with('{'))
        .and_then(from_json)
    {
        return printable(&line).into_owned().into();
    }
    let mut rest = line.trim_start_matches('\u{feff}');
    while let Some(quoted) = rest.strip_prefix('>') {
        rest = quoted.strip_prefix(' ').unwrap_or(quoted);
    }
    match COLOUR.replace_all(rest, "") {
        Cow::Borrowed(plain) => printable(plain),
        Cow::Owned(plain) => printable(&plain).into_owned().into(),
    }
}

/// Joins wrapped lines of a log.
fn join_wrapped_lines(lines: Vec<(usize, Cow<'_, str>)>) -> Vec<(usize, Cow<'_, str>)> {
    let len = |line: &str| line.chars().count();
    let width = lines.iter().map(|(_, line)| len(line)).max().unwrap_or(0);
    if width > WIDTH_MAX {
        return lines;
    }
    let is_broken = |before: &str, line: &str| {
        let word = line.split_whitespace().next().map_or(0, len);
        word > 0 && Moment::parse(line).is_none() && len(before.trim_end()) + 1 + word > width
    };
    let breaks = lines
        .windows(2)
        .filter(|two| is_broken(&two[0].1, &two[1].1));
    // If every broken line has the full width, the text was cut in the middle of words, and no
    // space must be inserted.
    let cuts_words =
        breaks.clone().count() > 1 && breaks.clone().all(|two| len(&two[0].1) == width);
    let mut whole: Vec<(usize, Cow<'_, str>)> = Vec::new();
    let mut before = String::new();
    for (number, line) in lines {
        let is_rest = whole
            .last()
            .is_some_and(|(_, last)| Moment::parse(last).is_some() && is_broken(&before, &line));
        before = line.clone().into_owned();
        match whole.last_mut().filter(|_| is_rest) {
            Some((_, last)) => {
                let last = last.to_mut();
                if !cuts_words {
                    last.truncate(last.trim_end().len());
                    // Some programs also break lines after a hyphen.
                    let is_hyphenated = last
                        .strip_suffix('-')
                        .is_some_and(|word| word.ends_with(char::is_alphanumeric));
                    if !is_hyphenated {
                        last.push(' ');
                    }
                }
                last.push_str(&line);
            }
            None => whole.push((number, line)),
        }
    }
    whole
}

/// Returns true if a line opens a section of corosync.conf.
pub(crate) fn opens_section(line: &str) -> bool {
    line.split_once('{')
        .is_some_and(|(name, _)| ringwright_conf::is_section(name.trim()))
}

/// Extracts a corosync.conf from a text with other content, such as a forum post. Returns the file
/// and the rest, each with empty lines in place of the other so that line numbers stay valid.
/// Returns `None` if the file is incomplete, or if there is no other content.
pub(crate) fn configuration(text: &str) -> Option<(String, String)> {
    let (mut inside, mut rest, mut depth) = (String::new(), String::new(), 0_usize);
    for line in text.lines() {
        let line = unquoted(line);
        let is_inside = depth > 0 || opens_section(&line);
        if is_inside {
            depth += line.matches('{').count();
            depth = depth.checked_sub(line.matches('}').count())?;
            inside += &line;
        } else {
            rest += &line;
        }
        inside.push('\n');
        rest.push('\n');
    }
    let is_other = |line: &str| !line.trim().is_empty() && !line.trim_start().starts_with('#');
    (depth == 0 && rest.lines().any(is_other)).then_some((inside, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOG: [&str; 3] = [
        "Dec 22 04:30:59 [2855] web3 corosync notice  [MAIN  ] Corosync Cluster Engine 3.1.7 starting up",
        "Dec 22 04:31:00 [2855] web3 corosync info    [TOTEM ] totemknet initialized, and some more words follow here",
        "Dec 22 04:31:05 [2855] web3 corosync notice  [QUORUM] Sync members[1]: 3",
    ];

    fn text(text: &str) -> Vec<String> {
        let lines = lines(text).into_iter();
        lines.map(|(_, line)| line.trim_end().to_owned()).collect()
    }

    #[test]
    fn every_section_is_taken_from_a_post() {
        let file = "totem {\n}\nservice {\nname: pacemaker\n}\n";
        let (inside, rest) = configuration(&format!("My file:\n{file}")).expect("a file");
        assert_eq!((inside.trim(), rest.trim()), (file.trim(), "My file:"));
    }

    #[test]
    fn wrapped_lines_are_joined() {
        for width in [60, 72, 80] {
            let options = textwrap(width);
            assert_eq!(text(&options), LOG, "{width}");
            let quoted: String = options
                .lines()
                .flat_map(|line| ["> ", line, "\n"])
                .collect();
            assert_eq!(text(&quoted), LOG, "{width}, quoted");
            let cut: String = LOG.iter().flat_map(|line| chopped(line, width)).collect();
            assert_eq!(text(&cut), LOG, "{width}, words cut");
        }
        assert_eq!(text(&LOG.join("\n")), LOG);
    }

    /// Breaks the log between words.
    fn textwrap(width: usize) -> String {
        let mut text = String::new();
        for line in LOG {
            let mut len = 0;
            for word in line.split_inclusive(' ') {
                if len + word.trim_end().len() > width {
                    text.push('\n');
                    len = 0;
                }
                text += word;
                len += word.len();
            }
            text.push('\n');
        }
        text
    }

    fn chopped(line: &str, width: usize) -> Vec<String> {
        let letters: Vec<char> = line.chars().collect();
        let parts = letters.chunks(width);
        parts
            .map(|part| part.iter().chain(&['\n']).collect())
            .collect()
    }

    #[test]
    fn reversed_log_is_turned() {
        let reversed: Vec<&str> = LOG.iter().rev().copied().collect();
        assert_eq!(text(&reversed.join("\n")), LOG);
    }

    #[test]
    fn truncated_lines_are_detected() {
        let log = LOG.iter().cycle().take(15);
        let cut_off: String = log.clone().flat_map(|line| [&line[..70], "\n"]).collect();
        assert_eq!(truncation_width(&lines(&cut_off)), Some(70));
        let whole: String = log
            .flat_map(|line| [line, " and more than fits into any line of a mail\n"])
            .collect();
        assert_eq!(truncation_width(&lines(&whole)), None);
        let same = format!("{} Retransmit List: 1 2 3\n", &LOG[0][..50]);
        assert_eq!(truncation_width(&lines(&same.repeat(30))), None);
    }

    #[test]
    fn json_of_journalctl_is_read() {
        let line = r#"{"__REALTIME_TIMESTAMP":"1798000000000000","_HOSTNAME":"n1","SYSLOG_IDENTIFIER":"corosync","MESSAGE":"[TOTEM ] x"}"#;
        assert_eq!(
            unquoted(line),
            "2026-12-23T04:26:40Z n1 corosync[1]: [TOTEM ] x"
        );
        assert_eq!(unquoted("{}"), "{}");
    }

    #[test]
    fn configuration_is_extracted_from_post() {
        let conf = "totem {\n  version: 2\n}\nquorum {\n}\n";
        assert_eq!(configuration(conf), None);
        assert_eq!(configuration(&format!("# by hand\n{conf}")), None);
        let (inside, rest) =
            configuration(&format!("Hello,\n{conf}n1# crm_mon -1\n")).expect("both");
        assert_eq!(inside.trim(), conf.trim());
        assert!(rest.starts_with("Hello,\n\n") && rest.ends_with("n1# crm_mon -1\n"));
        assert_eq!(
            configuration("Hello,\ntotem {\n  version: 2\n"),
            None,
            "a brace is missing"
        );
    }
}
