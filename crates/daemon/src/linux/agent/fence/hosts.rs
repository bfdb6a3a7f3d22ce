//! Interprets the parameters that say which nodes a fence device can fence ("serves"), and what the
//! device calls them: `pcmk_host_check`, `pcmk_host_list` and `pcmk_host_map`.
//!
//! The parent module runs the agent; this one only parses.

use std::collections::BTreeMap;

use ringwright_scheduler::cib::agent::MetaData;

type Parameters = BTreeMap<String, String>;

/// The method to find out whether a device serves a node: `pcmk_host_check`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HostCheck {
    /// By `pcmk_host_list` and `pcmk_host_map`.
    StaticList,
    /// The device lists its nodes.
    DynamicList,
    /// The device is asked for the status of the node.
    Status,
    /// The device serves every node.
    None,
}

impl HostCheck {
    /// Returns the check that the parameters specify, else the first that the device supports.
    pub(super) fn choose(parameters: &Parameters, agent: &MetaData) -> Result<Self, String> {
        let can = |name: &str| agent.action(name).is_some();
        let given = parameters
            .get("pcmk_host_check")
            .map(|text| text.to_ascii_lowercase());
        match given.as_deref() {
            Some("static-list") => Ok(Self::StaticList),
            Some("dynamic-list") => Ok(Self::DynamicList),
            Some("status") => Ok(Self::Status),
            Some("none") => Ok(Self::None),
            Some(other) => Err(format!(
                "pcmk_host_check={other}: expected static-list, dynamic-list, status or none"
            )),
            None => Ok(
                if ["pcmk_host_list", "pcmk_host_map"]
                    .iter()
                    .any(|name| parameters.contains_key(*name))
                {
                    Self::StaticList
                } else if can("list") {
                    Self::DynamicList
                } else if can("status") {
                    Self::Status
                } else {
                    Self::None
                },
            ),
        }
    }
}

/// Returns true if the parameters name the node, ignoring case.
pub(super) fn serves(parameters: &Parameters, target: &str) -> bool {
    let list = parameters.get("pcmk_host_list").map_or("", String::as_str);
    let mut names = list.split(|c: char| c.is_whitespace() || c == ',' || c == ';');
    names.any(|name| name.eq_ignore_ascii_case(target)) || port(parameters, target).is_some()
}

/// Returns the device's name for the node, from `pcmk_host_map`: `node1:1;node2:2,3`. If a node
/// appears twice, the last entry wins.
pub(super) fn port(parameters: &Parameters, target: &str) -> Option<String> {
    let map = parameters.get("pcmk_host_map")?;
    let (mut name, mut text) = (None, String::new());
    let mut found = None;
    let mut letters = map.chars();
    loop {
        match letters.next() {
            Some('\\') => text.extend(letters.next()),
            Some(':' | '=') => name = Some(std::mem::take(&mut text)),
            Some(';' | ' ' | '\t') => finish_pair(&mut name, &mut text, target, &mut found),
            Some(c) => text.push(c),
            None => {
                finish_pair(&mut name, &mut text, target, &mut found);
                return found;
            }
        }
    }
}

/// Finishes one `name:value` pair of the map, and stores the value in `found` if the name is
/// `target`.
fn finish_pair(
    name: &mut Option<String>,
    text: &mut String,
    target: &str,
    found: &mut Option<String>,
) {
    let value = std::mem::take(text);
    if name
        .take()
        .is_some_and(|name| name.eq_ignore_ascii_case(target))
    {
        *found = Some(value);
    }
}

/// Returns the names in an agent's output for `list`: one or more per line, separated by commas or
/// whitespace, each up to the first character that can't be part of a name. Some agents also print
/// whether a node is on.
pub(super) fn parse_host_list(output: &str) -> Vec<&str> {
    let lines = output.lines().filter(|line| *line != "invalid");
    let words = lines.flat_map(|line| line.split(|c: char| c.is_whitespace() || c == ','));
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    let names = words.map(|word| word.split(|c| !plain(c)).next().unwrap_or(""));
    names
        .filter(|name| {
            !name.is_empty() && !["on", "off"].iter().any(|s| s.eq_ignore_ascii_case(name))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parameters(pairs: &[(&str, &str)]) -> Parameters {
        let pairs = pairs.iter();
        pairs
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect()
    }

    /// Expected values are those of Pacemaker's fencer 2.1.5.
    #[test]
    fn host_list_and_map_ignore_case() {
        let list = parameters(&[("pcmk_host_list", "n1 n2,N3;n4")]);
        for name in ["n1", "N1", "n2", "n3", "n4"] {
            assert!(serves(&list, name), "{name}");
        }
        assert!(!serves(&list, "n9"));
        let map = |text: &str, name: &str| port(&parameters(&[("pcmk_host_map", text)]), name);
        let usual = "n1:1;n2:2,3 n3:c\\;d";
        assert_eq!(map(usual, "n1").as_deref(), Some("1"));
        assert_eq!(map(usual, "N2").as_deref(), Some("2,3"));
        assert_eq!(map(usual, "n3").as_deref(), Some("c;d"));
        assert_eq!(map(usual, "n4"), None);
        assert_eq!(map("n4=5", "n4").as_deref(), Some("5"));
        // A comma is part of the device's name for the node.
        assert_eq!(map("n1:1,n3:7", "n1"), None);
        let both = parameters(&[("pcmk_host_list", "n1"), ("pcmk_host_map", "n3:8")]);
        assert!(serves(&both, "n1") && serves(&both, "n3") && !serves(&both, "n2"));
    }

    #[test]
    fn agent_host_lists_are_parsed() {
        assert_eq!(
            parse_host_list("n1,on n3, n4.x n5:6\n7,foo\ninvalid\nOFF\n"),
            ["n1", "n3", "n4.x", "n5", "7", "foo"]
        );
    }
}
