//! Translates between node ids and the names that the user knows.
//!
//! It resolves the node in `--symptom`, and words the outcome of a simulation as what each node's
//! tools would show.

use std::borrow::Cow;

use ringwright_conf::term::Failure;
use ringwright_step::Setup;
use ringwright_step::timeline::{Outcome, View};

/// A machine and its names.
#[derive(Debug)]
pub(super) struct NamedNode {
    /// Its node id.
    pub(super) number: u32,
    /// Its host name.
    pub(super) name: String,
    /// Its addresses, as text.
    pub(super) addresses: Vec<String>,
}

/// The machines of a cluster, sorted by id.
#[derive(Debug)]
pub(super) struct Nodes(pub(super) Vec<NamedNode>);

impl Nodes {
    pub(super) fn new(setup: &Setup) -> Self {
        let named = setup.machines.iter().map(|(node, machine)| NamedNode {
            number: node.0,
            name: machine.hostname.clone(),
            addresses: machine.addresses.iter().map(ToString::to_string).collect(),
        });
        Self(named.collect())
    }

    /// Returns the id of the node with this name, address or id.
    pub(super) fn find(&self, name: &str) -> Result<u32, Failure> {
        let by_name = self.0.iter().find(|node| node.name == name);
        let by_address = || {
            self.0
                .iter()
                .find(|node| node.addresses.iter().any(|a| a == name))
        };
        let by_number = || {
            let number: u32 = name.parse().ok()?;
            self.0.iter().find(|node| node.number == number)
        };
        let found = by_name
            .or_else(by_address)
            .or_else(by_number)
            .or_else(|| self.by_position(name));
        found.map(|node| node.number).ok_or_else(|| {
            let names: Vec<&str> = self.0.iter().map(|node| node.name.as_str()).collect();
            Failure::new(format!(
                "there is no node `{name}`: the nodes are {}",
                names.join(", ")
            ))
        })
    }

    /// Resolves a name such as `master2` to the second node, if no node has a name of that pattern.
    fn by_position(&self, name: &str) -> Option<&NamedNode> {
        let digits = name.trim_start_matches(|c: char| !c.is_ascii_digit());
        let word = &name[..name.len() - digits.len()];
        if word.is_empty()
            || !word
                .chars()
                .all(|c| c.is_alphabetic() || c == '-' || c == '_')
        {
            return None;
        }
        let numbered = |name: &str| {
            name.strip_prefix(word)
                .is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
        };
        if self.0.iter().any(|node| numbered(&node.name)) {
            return None;
        }
        let place: usize = digits.parse().ok()?;
        self.0.get(place.checked_sub(1)?)
    }

    pub(super) fn name(&self, number: u32) -> Cow<'_, str> {
        let found = self.0.iter().find(|node| node.number == number);
        // If the files differ, there may be ids without a machine.
        found.map_or_else(
            || format!("node {number}").into(),
            |node| node.name.as_str().into(),
        )
    }

    /// Returns the output of the tools, with one line for all nodes that show the same.
    pub(super) fn tool_output_lines(&self, outcome: &Outcome) -> Vec<String> {
        let all: Vec<u32> = self.0.iter().map(|node| node.number).collect();
        let grouped = self.tool_output_groups(outcome);
        let alike = grouped.len() == 1;
        let lines = grouped.into_iter().map(|(who, what)| {
            let who = if alike { self.list(&all) } else { who };
            if alike && what.starts_with(&format!("{who};")) {
                return format!("one ring of {what}");
            }
            format!("{who}: {what}")
        });
        lines.collect()
    }

    /// Returns the output of each node's tools, grouped by nodes that show the same.
    pub(super) fn tool_output_groups(&self, outcome: &Outcome) -> Vec<(String, String)> {
        let mut grouped: Vec<(Vec<u32>, &View)> = Vec::new();
        for (node, view) in &outcome.0 {
            match grouped.iter_mut().find(|(_, known)| *known == view) {
                Some((nodes, _)) => nodes.push(*node),
                None => grouped.push((vec![*node], view)),
            }
        }
        let words = grouped.into_iter().map(|(nodes, view)| {
            let stale = nodes.len() < members(view).len();
            (
                self.list(&nodes),
                self.view(view, stale && self.is_old(&nodes, view, outcome)),
            )
        });
        words.collect()
    }

    /// Returns true if a view is outdated: one of its members, other than `nodes`, shows a
    /// different view.
    fn is_old(&self, nodes: &[u32], view: &View, outcome: &Outcome) -> bool {
        let others = members(view)
            .iter()
            .filter(|member| !nodes.contains(member));
        let mut others = others.map(|member| outcome.0.get(member));
        self.0.len() > 1 && others.any(|other| other != Some(view))
    }

    fn view(&self, view: &View, old: bool) -> String {
        match view {
            View::Off => "nothing: no daemon was started".into(),
            View::Dead => "nothing: the daemon has ended".into(),
            View::Waits => "the daemon waits for its address".into(),
            View::Members(members, _) if members.is_empty() => "no members yet, no quorum".into(),
            View::Members(members, quorate) => {
                let verdict = if *quorate { "quorate" } else { "no quorum" };
                let old = if old {
                    " (its last view, no longer true)"
                } else {
                    ""
                };
                format!("{}; {verdict}{old}", self.list(members))
            }
        }
    }

    pub(super) fn list(&self, numbers: &[u32]) -> String {
        if numbers.len() > 2 && numbers.len() == self.0.len() {
            return format!("all {}", numbers.len());
        }
        let names: Vec<Cow<'_, str>> = numbers.iter().map(|&number| self.name(number)).collect();
        names.join(", ")
    }
}

fn members(view: &View) -> &[u32] {
    match view {
        View::Members(members, _) => members,
        _ => &[],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes() -> Nodes {
        let named = |number: u32, name: &str| NamedNode {
            number,
            name: name.into(),
            addresses: vec![format!("10.0.0.{number}")],
        };
        Nodes(vec![
            named(11, "primary"),
            named(12, "secondary"),
            named(13, "master1"),
        ])
    }

    #[test]
    fn nodes_are_found_by_name_address_id_and_position() {
        let find = |name: &str| nodes().find(name).ok();
        assert_eq!(find("secondary"), Some(12));
        assert_eq!(find("10.0.0.11"), Some(11));
        assert_eq!(find("12"), Some(12));
        assert_eq!(find("node2"), Some(12));
        assert_eq!(find("master1"), Some(13));
        assert_eq!(find("master2"), None, "names like that are in use");
        assert_eq!(find("node4"), None);
        assert_eq!(find("7"), None);
    }

    #[test]
    fn views_are_described() {
        let outcome = "11:{11,12,13}Q 12,13:{12,13}-".parse().expect("an outcome");
        let grouped = nodes().tool_output_groups(&outcome);
        assert_eq!(
            grouped[0].1,
            "all 3; quorate (its last view, no longer true)"
        );
        assert_eq!(
            grouped[1],
            (
                "secondary, master1".into(),
                "secondary, master1; no quorum".into()
            )
        );
    }
}
