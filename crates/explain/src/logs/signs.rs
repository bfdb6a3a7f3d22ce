//! Heuristics for which host wrote a file: from its path, and from the node ids in a log or a
//! tool's output. The modules `host` and `names` use them.

use std::collections::BTreeSet;
use std::path::Path;

use super::event::LogEvent;
use super::input::{Content, Entry, Section};

/// Common names of files and directories that are not host names.
const COMMON: [&str; 18] = [
    "daemon",
    "kern",
    "corosync",
    "cluster",
    "messages",
    "syslog",
    "journal",
    "pacemaker",
    "log",
    "logs",
    "output",
    "var",
    "etc",
    "analysis",
    "quorumtool",
    "cfgtool",
    "cmapctl",
    "status",
];

/// Infers a node's id from its own log. A ring with one member is the node itself. Otherwise, it is
/// the only node that is always a member, and never named as a peer.
pub(crate) fn id_in_log<'a>(log: impl IntoIterator<Item = &'a Entry>) -> Option<u32> {
    let mut always: Option<BTreeSet<u32>> = None;
    let mut others = BTreeSet::new();
    let mut ends = false;
    // An excerpt may have no lists of members.
    let mut representatives = BTreeSet::new();
    for entry in log {
        representatives.extend(entry.event.representative());
        match &entry.event {
            // During shutdown, messages name the node itself, too.
            LogEvent::Stopped => ends = true,
            LogEvent::Starts => ends = false,
            _ if ends => {}
            // The first ring names the node itself as joined.
            LogEvent::Ring { joined, .. } if always.as_ref() == Some(joined) => {}
            LogEvent::Members(members) if members.len() == 1 => return members.first().copied(),
            LogEvent::Members(members) => {
                always = Some(match always {
                    Some(known) => known.intersection(members).copied().collect(),
                    None => members.clone(),
                });
            }
            LogEvent::Ring { joined, left, .. } => others.extend(joined.iter().chain(left)),
            LogEvent::Vanished(nodes) => others.extend(nodes),
            LogEvent::Link { node, .. } | LogEvent::NoLinks(node) => {
                others.insert(*node);
            }
            _ => {}
        }
    }
    let always = always.unwrap_or(representatives);
    let mut left = always.into_iter().filter(|node| !others.contains(node));
    left.next().filter(|_| left.next().is_none())
}

/// Returns the id of the node on which a tool ran.
pub(crate) fn own_id(section: &Section) -> Option<u32> {
    match &section.content {
        Content::Quorum(quorum) => quorum.node,
        Content::Links(links) => links.node,
        _ => None,
    }
}

/// Returns the last part of a path that may be a host's name, without its extension, and how many
/// parts follow it.
pub(crate) fn own_part(path: &Path) -> Option<(usize, &str)> {
    let parts = path.iter().rev().filter_map(|part| part.to_str());
    let stems = parts.map(|part| part.split('.').next().unwrap_or(part));
    let mut own = stems.enumerate().filter_map(|(after, stem)| {
        let common = COMMON.iter().filter_map(|word| stem.find(word)).min();
        let name = match common {
            None => stem,
            // `n2-cfgtool.txt` names its host, and `old-logs` doesn't.
            Some(start) if after == 0 => stem[..start].strip_suffix(['-', '_']).filter(|name| {
                let is_numbered =
                    name.starts_with(char::is_alphabetic) && name.ends_with(char::is_numeric);
                is_numbered || stem.contains("tool") || stem.contains("cmapctl")
            })?,
            Some(_) => return None,
        };
        (!name.is_empty()).then_some((after, name))
    });
    own.next()
}
