//! What the nodes report about membership and quorum, in a short notation.
//!
//! `1:dead 2:{2,3}- 3:{2,3}Q` means that node 1 is dead, node 2 sees nodes 2 and 3 without quorum,
//! and node 3 sees them with quorum. Scenarios write their expectations in this notation, and
//! sweeps count outcomes by it.

use std::fmt;
use std::str::FromStr;

use ringwright_map::VecMap;
use serde::{Deserialize, Serialize};

use super::{Span, State};

/// What one node reports about membership and quorum.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum View {
    /// No daemon was started, or it left gracefully. Written `off`.
    Off,
    /// The daemon exited by itself or was killed. Written `dead`.
    Dead,
    /// The daemon is waiting for its address. Written `waits`.
    Waits,
    /// Members and quorum verdict: `{1,2}Q`, or `{1,2}-` without quorum; `{}-` before the first
    /// ring.
    Members(Vec<u32>, bool),
}

/// What all nodes report, by node id. `1:{1}- 2,3:{2,3}Q` is short for `1:{1}- 2:{2,3}Q 3:{2,3}Q`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Outcome(pub VecMap<u32, View>);

/// The word is not a valid view of a node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` isn't a view such as 1:{{1,2}}Q, 2,3:{{2,3}}-, 1:dead, 1:off or 1:waits")]
pub struct ViewError(pub String);

impl View {
    pub(super) fn from_span(span: &Span) -> Self {
        match &span.state {
            State::Off => Self::Off,
            State::Dead { .. } => Self::Dead,
            State::Waiting => Self::Waits,
            _ => Self::Members(span.members.clone(), span.quorate),
        }
    }

    fn parse(text: &str) -> Option<Self> {
        match text {
            "off" => return Some(Self::Off),
            "dead" => return Some(Self::Dead),
            "waits" => return Some(Self::Waits),
            _ => {}
        }
        let (members, quorate) = text.strip_prefix('{')?.split_once('}')?;
        let quorate = match quorate {
            "Q" => true,
            "-" => false,
            _ => return None,
        };
        Some(Self::Members(numbers(members)?, quorate))
    }
}

fn numbers(text: &str) -> Option<Vec<u32>> {
    if text.is_empty() {
        return Some(Vec::new());
    }
    text.split(',').map(|number| number.parse().ok()).collect()
}

/// Formats ascending numbers as `1, 2 and 5 to 8`.
fn list(numbers: &[u32]) -> String {
    let runs = numbers.chunk_by(|one, next| one.checked_add(1) == Some(*next));
    let parts = runs.flat_map(|run| match run {
        [first, _, _, .., last] => vec![format!("{first} to {last}")],
        few => few.iter().map(u32::to_string).collect(),
    });
    match parts.collect::<Vec<_>>().as_slice() {
        [first @ .., last] if !first.is_empty() => format!("{} and {last}", first.join(", ")),
        one => one.concat(),
    }
}

impl fmt::Display for View {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Off => f.write_str("off"),
            Self::Dead => f.write_str("dead"),
            Self::Waits => f.write_str("waits"),
            Self::Members(members, quorate) => {
                let members: Vec<String> = members.iter().map(ToString::to_string).collect();
                let verdict = if *quorate { 'Q' } else { '-' };
                write!(f, "{{{}}}{verdict}", members.join(","))
            }
        }
    }
}

impl Outcome {
    /// Returns true if this outcome matches `pattern`, which may leave nodes out.
    #[must_use]
    pub fn fits(&self, pattern: &Self) -> bool {
        let mut wanted = pattern.0.iter();
        wanted.all(|(node, view)| self.0.get(node) == Some(view))
    }

    /// Returns the groups of nodes that report the same members, such as `{1}{2,3}`, without dead
    /// and waiting nodes and without quorum. A node is listed in parentheses, `(1:{1,2,3})`, if one
    /// of its members reports a different group.
    #[must_use]
    pub fn groups(&self) -> String {
        let shown = |node: &u32| match self.0.get(node) {
            Some(View::Members(members, _)) => Some(members),
            _ => None,
        };
        let mut groups: Vec<String> = Vec::new();
        for node in self.0.keys() {
            let Some(members) = shown(node) else {
                continue;
            };
            let list = View::Members(members.clone(), false).to_string();
            let list = list.trim_end_matches('-');
            let agreed = members.iter().all(|member| shown(member) == Some(members));
            let group = if agreed {
                list.to_owned()
            } else {
                format!("({node}:{list})")
            };
            if !groups.contains(&group) {
                groups.push(group);
            }
        }
        groups.concat()
    }

    /// Describes the outcome in words, with node ids:
    /// `1 alone (no quorum), 2 and 3 together (quorate)`.
    #[must_use]
    pub fn words(&self) -> String {
        self.words_with(list)
    }

    /// Like [`Outcome::words`], but `list` puts each list of ascending node ids into words.
    #[must_use]
    pub fn words_with(&self, list: impl Fn(&[u32]) -> String) -> String {
        let mut groups: Vec<(Vec<u32>, &View)> = Vec::new();
        for (node, view) in &self.0 {
            match groups.iter_mut().find(|(_, known)| *known == view) {
                Some((nodes, _)) => nodes.push(*node),
                None => groups.push((vec![*node], view)),
            }
        }
        let described = groups.iter().map(|(nodes, view)| {
            let what = match view {
                View::Off => "off".to_owned(),
                View::Dead => "dead".to_owned(),
                View::Waits => "waiting for an address".to_owned(),
                View::Members(members, _) if members.is_empty() => "without a ring".to_owned(),
                View::Members(members, is_quorate) => {
                    let verdict = if *is_quorate { "quorate" } else { "no quorum" };
                    match nodes.len() {
                        _ if members != nodes => format!("showing {} ({verdict})", list(members)),
                        1 => format!("alone ({verdict})"),
                        _ => format!("together ({verdict})"),
                    }
                }
            };
            format!("{} {what}", list(nodes))
        });
        described.collect::<Vec<_>>().join(", ")
    }

    /// Returns the number of groups that consider themselves quorate.
    #[must_use]
    pub fn quorate_groups(&self) -> usize {
        let quorate = self.0.values().filter_map(|view| match view {
            View::Members(members, true) => Some(members),
            _ => None,
        });
        quorate.collect::<std::collections::BTreeSet<_>>().len()
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (place, (node, view)) in self.0.iter().enumerate() {
            let space = if place == 0 { "" } else { " " };
            write!(f, "{space}{node}:{view}")?;
        }
        Ok(())
    }
}

impl FromStr for Outcome {
    type Err = ViewError;

    fn from_str(text: &str) -> Result<Self, ViewError> {
        let mut views = VecMap::new();
        for word in text.split_whitespace() {
            let parsed = word
                .split_once(':')
                .and_then(|(nodes, view)| Some((numbers(nodes)?, View::parse(view)?)));
            let (nodes, view) = parsed.ok_or_else(|| ViewError(word.into()))?;
            views.extend(nodes.into_iter().map(|node| (node, view.clone())));
        }
        Ok(Self(views))
    }
}

impl From<Outcome> for String {
    fn from(outcome: Outcome) -> Self {
        outcome.to_string()
    }
}

impl TryFrom<String> for Outcome {
    type Error = ViewError;

    fn try_from(text: String) -> Result<Self, ViewError> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outcomes_round_trip() {
        for text in [
            "1:dead 2:{2,3}- 3:{2,3}-",
            "1:off 2:waits 3:{}-",
            "1:{1,2,3}Q",
        ] {
            assert_eq!(text.parse::<Outcome>().expect(text).to_string(), text);
        }
        let short: Outcome = "1:{1}Q 2,3:{2,3}Q".parse().expect("views");
        assert_eq!(short.to_string(), "1:{1}Q 2:{2,3}Q 3:{2,3}Q");
        assert!("1:{1}".parse::<Outcome>().is_err());
    }

    #[test]
    fn outcomes_are_put_into_words() {
        let words = |text: &str| text.parse::<Outcome>().expect("views").words();
        assert_eq!(
            words("1:{1,2,3}Q 2,3:{2,3}- 4:dead"),
            "1 showing 1, 2 and 3 (quorate), 2 and 3 together (no quorum), 4 dead"
        );
        assert_eq!(words("1,3,4,5,6:off"), "1 and 3 to 6 off");
    }

    #[test]
    fn groups_are_nodes_with_equal_views() {
        let groups = |text: &str| text.parse::<Outcome>().expect("views").groups();
        assert_eq!(groups("1:{1}Q 2,3:{2,3}Q"), "{1}{2,3}");
        assert_eq!(groups("1:dead 2,3:{2,3}-"), "{2,3}");
        assert_eq!(groups("1:{1,2,3}Q 2,3:{2,3}Q"), "(1:{1,2,3}){2,3}");
    }
}
