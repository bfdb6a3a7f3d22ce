//! The output of `ringwright cib diff`: a unified diff of two configurations as XML.
//!
//! Both are normalised first, so that the status, the versions and the order of attributes make no
//! difference.

use anstyle::{AnsiColor, Style};
use ringwright_scheduler::cib::{Cib, Status};
use similar::TextDiff;

const REMOVED: Style = AnsiColor::Red.on_default();
const ADDED: Style = AnsiColor::Green.on_default();
const POSITION: Style = AnsiColor::Cyan.on_default();

/// Attributes of the root element that describe the current state, not the configuration.
const STATE_ATTRIBUTES: [&str; 13] = [
    "admin_epoch",
    "epoch",
    "num_updates",
    "cib-last-written",
    "crm_feature_set",
    "dc-uuid",
    "execution-date",
    "have-quorum",
    "no-quorum-panic",
    "update-client",
    "update-origin",
    "update-user",
    "validate-with",
];

/// Returns the diff between two named configurations; empty if they are equivalent.
pub(crate) fn difference(from: (&str, &Cib), to: (&str, &Cib)) -> String {
    let (before, after) = (canonical(from.1), canonical(to.1));
    let diff = TextDiff::from_lines(&before, &after);
    let unified = diff
        .unified_diff()
        .context_radius(3)
        .header(from.0, to.0)
        .to_string();
    let colour = |line: &str| {
        let style = match line.as_bytes() {
            [b'-', ..] => REMOVED,
            [b'+', ..] => ADDED,
            [b'@', ..] => POSITION,
            _ => Style::new(),
        };
        format!("{style}{line}{style:#}\n")
    };
    unified.lines().map(colour).collect()
}

/// Returns only the configuration, with the attributes of each element sorted by name and the `id`
/// first.
fn canonical(cib: &Cib) -> String {
    let mut cib = cib.clone();
    cib.status = Status::default();
    for name in STATE_ATTRIBUTES {
        cib.attrs.remove(name);
    }
    cib.to_xml().lines().map(sort_attributes).collect()
}

/// Sorts the attributes in a line of the XML writer, which escapes quotes within values.
fn sort_attributes(line: &str) -> String {
    let Some((start, rest)) = line.split_once(' ').filter(|_| line.contains("=\"")) else {
        return format!("{line}\n");
    };
    // The indentation consists of spaces, too.
    let indent = line.len() - line.trim_start().len();
    let (start, rest) = if indent == 0 {
        (start.to_owned(), rest)
    } else {
        let inner = &line[indent..];
        let (name, rest) = inner.split_once(' ').unwrap_or((inner, ""));
        (format!("{}{name}", &line[..indent]), rest)
    };
    let (body, end) = match rest.rfind('"') {
        Some(at) => rest.split_at(at + 1),
        None => (rest, ""),
    };
    let mut attributes: Vec<&str> = body.split_inclusive("\" ").map(str::trim_end).collect();
    attributes.sort_by_key(|attribute| (!attribute.starts_with("id="), *attribute));
    format!("{start} {}{end}\n", attributes.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cib(inside: &str) -> Cib {
        let text = format!(
            "<cib epoch='1'><configuration><crm_config/><nodes/><resources>{inside}</resources><constraints/></configuration><status/></cib>"
        );
        Cib::parse("a", &text).unwrap().cib
    }

    #[test]
    fn attribute_order_and_versions_are_ignored() {
        let one = cib("<primitive id='a' class='ocf' provider='p' type='t \" > x'/>");
        let mut same = cib("<primitive type='t \" > x' provider='p' class='ocf' id='a'/>");
        same.attrs.set("epoch", "9");
        assert_eq!(difference(("x", &one), ("y", &same)), "");
        let other = cib("<primitive id='a' class='ocf' provider='p' type='u'/>");
        let output = difference(("x", &one), ("y", &other));
        let output = anstream::adapter::strip_str(&output).to_string();
        assert!(output.starts_with("--- x\n+++ y\n@@"), "{output}");
        assert!(
            output.contains(
                "\n+      <primitive id=\"a\" class=\"ocf\" provider=\"p\" type=\"u\"/>\n"
            ),
            "{output}"
        );
    }
}
