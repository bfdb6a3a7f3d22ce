//! Imitates `cibadmin --query`, with which agents read the configuration and the status as XML.
//!
//! `--xpath` supports only a small part of `XPath`: element names, `//`, and comparisons of
//! attributes.

use std::fmt::Write;

use clap::Parser;
use roxmltree::{Document, Node};

use super::{CommandError, CommandResult, configuration, status};

/// Options of `cibadmin`.
#[derive(Debug, Parser)]
#[command(
    about = "Prints the configuration and status as XML",
    infer_long_args = true
)]
pub(super) struct Options {
    /// Print the XML; to change it, use `ringwright cib replace`
    #[arg(short = 'Q', long, required = true)]
    query: bool,
    /// Only this section: `nodes`, `resources`, `constraints` …
    #[arg(short = 'o', long, value_name = "SECTION", conflicts_with = "xpath")]
    scope: Option<String>,
    /// Only the elements on this path, as in `//node_state[@uname='n1']//nvpair[@name='x']`
    #[arg(short = 'A', long, value_name = "PATH")]
    xpath: Option<String>,
    /// Accepted for compatibility, without effect
    #[arg(short, long)]
    local: bool,
}

impl Options {
    pub(super) fn run(self) -> CommandResult {
        let text = configuration().read()?.to_xml();
        let invalid = |error: roxmltree::Error| CommandError(status::ERROR, error.to_string());
        let document = Document::parse(&text).map_err(invalid)?;
        let root = document.root();
        if let Some(scope) = &self.scope {
            let mut all = root.descendants();
            let found = all.find(|it| it.has_tag_name(&**scope));
            return Ok(found.map_or_else(|| format!("<{scope}/>\n"), |it| reindented_xml(it, "")));
        }
        let Some(path) = &self.xpath else {
            return Ok(text);
        };
        let steps = parse_steps(path).ok_or_else(|| {
            let why = format!("'{path}' is not supported: only names and [@attribute='value']");
            CommandError(status::USAGE, why)
        })?;
        let mut found = vec![root];
        for step in &steps {
            found = step.select_below(&found);
        }
        match &found[..] {
            [] => Err(CommandError(
                status::NO_SUCH,
                "Call cib_query failed: No such device or address".to_owned(),
            )),
            [only] => Ok(reindented_xml(*only, "")),
            all => {
                let all: String = all.iter().map(|it| reindented_xml(*it, "  ")).collect();
                Ok(format!("<xpath-query>\n{all}</xpath-query>\n"))
            }
        }
    }
}

/// A step of a path: `/name`, or `//name[@attribute='value']`.
#[derive(Debug, PartialEq, Eq)]
struct Step<'a> {
    /// True for `//`, which selects descendants at any depth; false for `/`, which selects
    /// children.
    deep: bool,
    /// The name of the elements to select.
    name: &'a str,
    /// The attributes that the elements must have: names and values.
    attributes: Vec<(&'a str, &'a str)>,
}

impl Step<'_> {
    /// Returns the elements that this step selects below any element of `from`, without duplicates.
    fn select_below<'a, 'b>(&self, from: &[Node<'a, 'b>]) -> Vec<Node<'a, 'b>> {
        let is_selected = |it: &Node<'_, '_>| {
            let mut attributes = self.attributes.iter();
            it.has_tag_name(self.name)
                && attributes.all(|(name, value)| it.attribute(*name) == Some(value))
        };
        let mut found: Vec<Node<'a, 'b>> = Vec::new();
        for node in from {
            let next: Vec<_> = if self.deep {
                node.descendants().skip(1).filter(is_selected).collect()
            } else {
                node.children().filter(is_selected).collect()
            };
            for it in next {
                if !found.contains(&it) {
                    found.push(it);
                }
            }
        }
        found
    }
}

/// Parses an `XPath` expression into steps. Returns `None` if it uses anything that [`Step`] can't
/// express.
fn parse_steps(path: &str) -> Option<Vec<Step<'_>>> {
    let mut rest = path;
    let mut steps = Vec::new();
    while !rest.is_empty() {
        rest = rest.strip_prefix('/')?;
        let below = rest.strip_prefix('/');
        rest = below.unwrap_or(rest);
        let (name, after) = rest.split_at(rest.find(['/', '[']).unwrap_or(rest.len()));
        if name.is_empty()
            || !name
                .chars()
                .all(|c| c.is_alphanumeric() || "_-".contains(c))
        {
            return None;
        }
        rest = after;
        let mut attributes = Vec::new();
        while let Some(condition) = rest.strip_prefix("[@") {
            let (attribute, value) = condition.split_once('=')?;
            let quote = value.chars().next().filter(|c| "'\"".contains(*c))?;
            let (value, after) = value[1..].split_once(quote)?;
            attributes.push((attribute, value));
            rest = after.strip_prefix(']')?;
        }
        steps.push(Step {
            deep: below.is_some(),
            name,
            attributes,
        });
    }
    (!steps.is_empty()).then_some(steps)
}

/// Returns an element's XML, with its original indentation replaced by `indent`.
fn reindented_xml(node: Node<'_, '_>, indent: &str) -> String {
    let text = node.document().input_text();
    let range = node.range();
    let line = text[..range.start].rfind('\n').map_or(0, |at| at + 1);
    let before = &text[line..range.start];
    let mut shown = String::new();
    for line in text[range].lines() {
        let line = line.strip_prefix(before).unwrap_or(line);
        let _ = writeln!(shown, "{indent}{line}");
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn xpath_steps_are_parsed() {
        let path = "//node_state[@crmd='online']//nvpair[@name=\"a/b\"]";
        let read = parse_steps(path).unwrap();
        assert_eq!(read.len(), 2);
        assert_eq!(read[1].attributes, [("name", "a/b")]);
        assert!(read.iter().all(|step| step.deep));
        assert!(!parse_steps("/cib/configuration").unwrap()[1].deep);
        for other in [
            "",
            "nvpair",
            "//a | //b",
            "//a[1]",
            "//a[@b]",
            "//a/@b",
            "//*",
            "//a[@b='c",
        ] {
            assert_eq!(parse_steps(other), None, "{other}");
        }
    }
}
