//! Parses the XML with which an OCF or fence agent describes its parameters and actions, when it is
//! called with `meta-data`.
//!
//! The command line uses the description to validate a new resource and to give it default
//! operations.

use std::time::Duration;

use roxmltree::{Document, Node, ParsingOptions};

use crate::cib::value::{Strictness, is_true, parse_duration};

/// An agent's description.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MetaData {
    /// The agent's name.
    pub name: String,
    /// The version of the OCF API that the agent follows: `1.0`, `1.1`; empty if it names none.
    pub api_version: String,
    /// The description in one line.
    pub short: String,
    /// The full description.
    pub long: String,
    /// The parameters, in the agent's order.
    pub parameters: Vec<Parameter>,
    /// The supported actions with suggested settings, in the agent's order.
    pub actions: Vec<ActionHint>,
}

/// A parameter of an agent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Parameter {
    /// The name.
    pub name: String,
    /// True if the parameter must be set.
    pub required: bool,
    /// True if no two resources of this agent may have the same value.
    pub unique: bool,
    /// True if the action `reload-agent` can apply a new value without a restart.
    pub reloadable: bool,
    /// An older name of this parameter, which the agent still accepts.
    pub replaces: Option<String>,
    /// The type of the value, such as `string`, `integer`, `boolean`, `select` or `time`.
    pub content: String,
    /// The possible values of a `select`.
    pub options: Vec<String>,
    /// The default value.
    pub default: Option<String>,
    /// The description in one line.
    pub short: String,
    /// The full description.
    pub long: String,
}

/// An action that an agent supports, with the settings that the agent suggests for it. A
/// configuration may use other settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ActionHint {
    /// The name, such as `start` or `monitor`.
    pub name: String,
    /// The suggested timeout.
    pub timeout: Option<Duration>,
    /// The suggested interval of a recurring action.
    pub interval: Option<Duration>,
    /// The role that a promotable agent's monitor is meant for.
    pub role: Option<String>,
    /// True for the action `on` of a fence agent that requires unfencing: each node must be
    /// switched on in the device before it may use the protected resource.
    pub automatic: bool,
}

/// The reason why a description can't be parsed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}, column {column}: {what}")]
pub struct MetaDataError {
    /// The line of the error, starting at 1.
    line: u32,
    /// The column of the error, starting at 1.
    column: u32,
    /// The description of the error.
    what: String,
}

impl MetaData {
    /// Parses the output of `meta-data`, or of a fence agent's `metadata`.
    ///
    /// # Errors
    ///
    /// Fails if the text isn't well-formed XML, if its root isn't `resource-agent`, or if the
    /// agent, a parameter or an action has no name.
    pub fn parse(xml: &str) -> Result<Self, MetaDataError> {
        let options = ParsingOptions {
            // Agents refer to OCF's DTD, which is not fetched.
            allow_dtd: true,
            ..ParsingOptions::default()
        };
        let document = Document::parse_with_options(xml.trim_start(), options);
        let document = document.map_err(|error| MetaDataError {
            line: error.pos().row,
            column: error.pos().col,
            what: error.to_string(),
        })?;
        let root = document.root_element();
        if !root.has_tag_name("resource-agent") {
            return Err(error_at(root, "expected the element resource-agent"));
        }
        let parameters = grouped_elements(root, "parameters", "parameter");
        let actions = grouped_elements(root, "actions", "action");
        Ok(Self {
            name: name_of(root)?,
            api_version: text(root, "version").unwrap_or_default(),
            short: text(root, "shortdesc").unwrap_or(attribute(root, "shortdesc")),
            long: text(root, "longdesc").unwrap_or_default(),
            parameters: parameters.map(parameter).collect::<Result<_, _>>()?,
            actions: actions.map(action).collect::<Result<_, _>>()?,
        })
    }

    /// The description that Pacemaker 2.1.5 gives of every systemd unit.
    #[must_use]
    pub fn of_unit() -> Self {
        Self::of_service(&["start", "stop", "monitor"], 100, 60)
    }

    /// The description that Pacemaker 2.1.5 gives of every init script.
    #[must_use]
    pub fn of_init_script() -> Self {
        Self::of_service(
            &["start", "stop", "restart", "force-reload", "monitor"],
            15,
            15,
        )
    }

    fn of_service(actions: &[&str], timeout: u64, interval: u64) -> Self {
        let hint = |name: &&str| ActionHint {
            name: (*name).to_owned(),
            timeout: Some(Duration::from_secs(timeout)),
            interval: (*name == "monitor").then_some(Duration::from_secs(interval)),
            ..ActionHint::default()
        };
        Self {
            actions: actions.iter().map(hint).collect(),
            ..Self::default()
        }
    }

    /// Returns the suggestions for an action; if there are several, the first.
    #[must_use]
    pub fn action(&self, name: &str) -> Option<&ActionHint> {
        self.actions.iter().find(|action| action.name == name)
    }
}

/// Returns an error at the position of `node`.
fn error_at(node: Node<'_, '_>, what: &str) -> MetaDataError {
    let position = node.document().text_pos_at(node.range().start);
    MetaDataError {
        line: position.row,
        column: position.col,
        what: what.to_owned(),
    }
}

/// Returns all elements called `name` inside the children of `root` that are called `group`.
fn grouped_elements<'a>(
    root: Node<'a, 'a>,
    group: &'static str,
    name: &'static str,
) -> impl Iterator<Item = Node<'a, 'a>> {
    let groups = root.children().filter(move |node| node.has_tag_name(group));
    groups.flat_map(move |group| group.children().filter(move |node| node.has_tag_name(name)))
}

fn attribute(node: Node<'_, '_>, name: &str) -> String {
    node.attribute(name).unwrap_or_default().to_owned()
}

fn name_of(node: Node<'_, '_>) -> Result<String, MetaDataError> {
    match node.attribute("name") {
        Some(name) if !name.is_empty() => Ok(name.to_owned()),
        _ => Err(error_at(node, "expected a name")),
    }
}

/// Returns the trimmed text of the child with this name.
fn text(node: Node<'_, '_>, name: &str) -> Option<String> {
    let child = node.children().find(|child| child.has_tag_name(name))?;
    Some(child.text().unwrap_or_default().trim().to_owned())
}

fn is_set(node: Node<'_, '_>, name: &str) -> bool {
    is_true(node.attribute(name))
}

fn parameter(node: Node<'_, '_>) -> Result<Parameter, MetaDataError> {
    let content = node.children().find(|child| child.has_tag_name("content"));
    let options = content.into_iter().flat_map(|content| content.children());
    let options = options.filter(|option| option.has_tag_name("option"));
    Ok(Parameter {
        name: name_of(node)?,
        required: is_set(node, "required"),
        // API 1.1 replaces the flag with groups of parameters that are unique together.
        unique: is_set(node, "unique") || node.has_attribute("unique-group"),
        reloadable: is_set(node, "reloadable"),
        replaces: node.attribute("obsoletes").map(str::to_owned),
        content: content.map_or_else(|| "string".to_owned(), |content| attribute(content, "type")),
        options: options.map(|option| attribute(option, "value")).collect(),
        default: content
            .and_then(|content| content.attribute("default"))
            .map(str::to_owned),
        short: text(node, "shortdesc").unwrap_or_default(),
        long: text(node, "longdesc").unwrap_or_default(),
    })
}

fn action(node: Node<'_, '_>) -> Result<ActionHint, MetaDataError> {
    let time = |name| {
        node.attribute(name)
            .and_then(|text| parse_duration(text, Strictness::Documented))
    };
    Ok(ActionHint {
        name: name_of(node)?,
        timeout: time("timeout"),
        interval: time("interval").filter(|interval| !interval.is_zero()),
        role: node.attribute("role").map(str::to_owned),
        automatic: is_set(node, "automatic"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const XML: &str = r#"<?xml version="1.0"?>
<!DOCTYPE resource-agent SYSTEM "ra-api-1.dtd">
<resource-agent name="X" version="1.0">
<version>1.1</version>
<shortdesc lang="en">An X</shortdesc>
<parameters>
<parameter name="ip" unique="1" required="1"><shortdesc lang="en">Address</shortdesc><content type="string"/></parameter>
<parameter name="mode" unique-group="m"><content type="select" default="a"><option value="a"/><option value="b"/></content></parameter>
</parameters>
<actions>
<action name="start" timeout="20s"/>
<action name="monitor" timeout="90" interval="10000ms" role="Promoted"/>
<action name="meta-data" timeout="soon" interval="0"/>
</actions>
</resource-agent>"#;

    #[test]
    fn parameters_and_actions_are_parsed() {
        let read = MetaData::parse(XML).unwrap();
        assert_eq!((&*read.name, &*read.short), ("X", "An X"));
        let [ip, mode] = &read.parameters[..] else {
            panic!("{read:?}");
        };
        assert!(ip.required && ip.unique && ip.default.is_none());
        assert!(!mode.required && mode.unique);
        assert_eq!(mode.options, ["a", "b"]);
        assert_eq!(mode.default.as_deref(), Some("a"));
        let monitor = read.action("monitor").unwrap();
        assert_eq!(monitor.timeout, Some(Duration::from_secs(90)));
        assert_eq!(monitor.interval, Some(Duration::from_secs(10)));
        assert_eq!(monitor.role.as_deref(), Some("Promoted"));
        let odd = read.action("meta-data").unwrap();
        assert_eq!((odd.timeout, odd.interval), (None, None));
    }

    #[test]
    fn parse_errors_have_positions() {
        let refusal = |xml: &str| MetaData::parse(xml).unwrap_err().to_string();
        assert_eq!(
            refusal("<a/>"),
            "line 1, column 1: expected the element resource-agent"
        );
        let nameless = XML.replace("<action name=\"start\"", "<action");
        assert_eq!(refusal(&nameless), "line 11, column 1: expected a name");
        assert!(refusal(&XML[..300]).starts_with("line "));
        assert!(refusal("").starts_with("line 1, column 1: "));
    }
}
