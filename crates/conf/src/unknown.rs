//! Warns about sections and keys that have no effect, because they are misspelt or left over from
//! older versions.
//!
//! corosync ignores such names silently. This pass compares every name in the document with the
//! schema, and suggests the closest known name.

use crate::Span;
use crate::diagnostic::Report;
use crate::document::{Document, LineKind};
use crate::schema::{self, KEYS, Obsolete, SECTIONS, SectionKind, join};

/// Longer names are not checked for misspellings.
const NAME_BYTES_MAX: usize = 48;

/// Common wrong names for keys and sections, each with the path that was probably meant.
const MISTAKES: [(&str, &str); 9] = [
    ("id", "nodelist.node.nodeid"),
    ("node_id", "nodelist.node.nodeid"),
    ("hostname", "nodelist.node.name"),
    ("addr", "nodelist.node.ringN_addr"),
    ("address", "nodelist.node.ringN_addr"),
    ("votes", "nodelist.node.quorum_votes"),
    ("qdevice", "quorum.device"),
    ("quorum_device", "quorum.device"),
    ("qnetd", "quorum.device"),
];

/// How to treat the contents of a section.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SectionHandling {
    /// Unknown keys and subsections get a warning.
    Checked,
    /// Nothing inside the section is reported.
    Unchecked,
}

/// Warns about all sections and keys that are unknown or have no effect.
pub(crate) fn check(document: &Document, report: &mut Report) {
    let mut open: Vec<(String, SectionHandling)> = Vec::new();
    for line in document.lines() {
        let (outer, inside) = open
            .last()
            .map_or(("", SectionHandling::Checked), |(path, inside)| {
                (path, *inside)
            });
        match line.kind {
            // Paths inside unknown sections are not needed, however deeply they nest.
            LineKind::Open { .. } if inside == SectionHandling::Unchecked => {
                open.push((String::new(), SectionHandling::Unchecked));
            }
            LineKind::Open { name, .. } => {
                let path = join(outer, &document.displayed_text(name));
                let inside = check_section(&path, name, report);
                open.push((path, inside));
            }
            LineKind::Close => {
                open.pop();
            }
            LineKind::Pair { key: name, .. } if inside == SectionHandling::Checked => {
                check_key(outer, &document.displayed_text(name), name, report);
            }
            _ => {}
        }
    }
}

/// Warns if a section is unknown or obsolete, and returns whether its contents should be checked.
fn check_section(path: &str, name: Span, report: &mut Report) -> SectionHandling {
    match schema::section_at(path).map(|section| section.kind) {
        Some(SectionKind::Listed) => SectionHandling::Checked,
        Some(SectionKind::Unchecked) => SectionHandling::Unchecked,
        Some(SectionKind::Obsolete(reason)) => {
            report.warn(
                "dead-section",
                name,
                format!("section `{path}` has no effect: {reason}"),
            );
            SectionHandling::Unchecked
        }
        // A section without a name has already been reported as a syntax error.
        None if name.range().is_empty() => SectionHandling::Unchecked,
        None => {
            let near = nearest_known_path(path, SECTIONS.iter().map(|section| section.path));
            let found = report.warn("unknown-section", name, format!("unknown section `{path}`"));
            suggest(found, near);
            SectionHandling::Unchecked
        }
    }
}

/// Warns if the key `name` in `section` is unknown, obsolete or misplaced.
fn check_key(section: &str, name: &str, place: Span, report: &mut Report) {
    let path = logging_path(&join(section, name));
    if !schema::can_store(&path) {
        // The invalid name has already been reported as an error.
        return;
    }
    let row = schema::key_at(&path);
    if let Some(row) = row
        && name.contains('.')
        && row.kind.is_number()
    {
        // Such a key is stored as text, but its readers expect a number.
        let (inside, last) = path.rsplit_once('.').unwrap_or(("", &path));
        let found = report.warn(
            "misplaced-key",
            place,
            format!("`{name}` has no effect here"),
        );
        return found.help(format!("write `{last}` in section `{inside}`"));
    }
    match row.map(|row| row.obsolete) {
        Some(None) => {}
        Some(Some(Obsolete { reason, since })) => {
            let message = format!("`{path}` has no effect: {reason}");
            let code = if name == "ringnumber" {
                "ringnumber"
            } else {
                "dead-key"
            };
            report.warn(code, place, message).since(since);
        }
        None => {
            let near = nearest_known_path(&path, KEYS.iter().map(|row| row.path));
            let found = report.warn("unknown-key", place, format!("unknown key `{path}`"));
            suggest(found, near);
        }
    }
}

/// Translates the path of a key in a subsection of `logging` to the path under which the schema
/// lists it. These subsections accept the same keys as `logging` itself.
fn logging_path(path: &str) -> String {
    match path
        .strip_prefix("logging.")
        .and_then(|rest| rest.split_once('.'))
    {
        // The keys that name a subsection aren't in the schema. Any known key serves to suppress
        // the warning.
        Some(("logger_subsys", "subsys") | ("logging_daemon", "name" | "subsys")) => {
            "logging.debug".into()
        }
        Some(("logger_subsys" | "logging_daemon", key)) => format!("logging.{key}"),
        _ => path.into(),
    }
}

fn suggest(found: &mut crate::Diagnostic, near: Option<&str>) {
    if let Some(near) = near {
        found.help(format!(
            "did you mean `{}`?",
            near.replace("ringN", "ring0")
        ));
    }
}

/// Returns the known path that is at most two edits away (one for short names), or has the same
/// name in another section.
fn nearest_known_path<'a>(
    path: &str,
    known: impl Iterator<Item = &'a str> + Clone,
) -> Option<&'a str> {
    let (section, name) = path.rsplit_once('.').unwrap_or(("", path));
    if name.len() > NAME_BYTES_MAX {
        return None;
    }
    let fits = |meant: &str| meant == "quorum.device" || section == "nodelist.node";
    let mut mistakes = MISTAKES
        .iter()
        .filter(|(written, meant)| *written == name && fits(meant));
    if let Some(meant) = mistakes.find_map(|(_, meant)| known.clone().find(|it| it == meant)) {
        return Some(meant);
    }
    // Allow only one edit for short names, which are close to too many other names. Use the longer
    // of the two names to decide.
    let allowed = |other: &str| {
        let meant = other.rsplit('.').next().unwrap_or(other);
        if name.len().max(meant.len()) < 6 {
            1
        } else {
            2
        }
    };
    let siblings = known
        .clone()
        .filter(|other| other.rsplit_once('.').unwrap_or(("", other)).0 == section);
    let close = siblings
        .map(|other| (distance(path, other), other))
        .filter(|&(edits, other)| edits <= allowed(other));
    close.min().map(|(_, other)| other).or_else(|| {
        let mut elsewhere = known.filter(|other| other.rsplit('.').next() == Some(name));
        elsewhere.next()
    })
}

/// Returns the number of edits between two paths. Its work is bounded by the length of a path.
fn distance(a: &str, b: &str) -> usize {
    // Two swapped letters are a common typo, and count as one edit.
    strsim::osa_distance(a, b)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearest_key_is_suggested() {
        let near = |path| nearest_known_path(path, KEYS.iter().map(|row| row.path));
        assert_eq!(near("totem.tokn"), Some("totem.token"));
        assert_eq!(near("quorum.wait_for_al"), Some("quorum.wait_for_all"));
        assert_eq!(near("totem.two_node"), Some("quorum.two_node"));
        assert_eq!(near("totem.nonsense"), None);
    }

    #[test]
    fn the_nearest_section_is_suggested() {
        let near = |path| nearest_known_path(path, SECTIONS.iter().map(|row| row.path));
        assert_eq!(near("qurom"), Some("quorum"));
        assert_eq!(near("totm"), Some("totem"));
        assert_eq!(near("nodlist"), Some("nodelist"));
        assert_eq!(near("nodelist.nod"), Some("nodelist.node"));
        assert_eq!(near("node"), Some("nodelist.node"));
        assert_eq!(near("mine"), None);
    }

    #[test]
    fn distances_are_levenshteins() {
        assert_eq!(distance("kitten", "sitting"), 3);
        assert_eq!(distance("", "abc"), 3);
        assert_eq!(distance("same", "same"), 0);
    }
}
