//! Reads and writes crmsh's statement for alerts, which are programs that are run on cluster
//! events: `alert ID PATH [attributes …] [meta …] [select …] [to [{] RECIPIENT [attributes …] [meta
//! …] [}]]…`.

use std::fmt::Write as _;

use super::element::set;
use super::names::UsedIds;
use super::words::{Words, quoted};
use crate::cib::edit::EditError;
use crate::cib::{Attrs, Element, NvSet, Text};

const SELECTIONS: [&str; 3] = ["nodes", "fencing", "resources"];

/// Reads the rest of an `alert` statement after its path, and adds the parts to `alert`.
pub(super) fn read(
    words: &mut Words,
    alert: &mut Element,
    names: &mut UsedIds,
) -> Result<(), EditError> {
    let id = alert.attrs.id().to_owned();
    let mut count = 0;
    while let Some(word) = words.peek().map(str::to_owned) {
        match word.as_str() {
            "attributes" | "meta" => values(words, alert, names)?,
            "select" => {
                words.next();
                alert.children.push(parse_select(words, &id, names));
            }
            "to" => {
                words.next();
                let is_open = words.accept("{");
                count += 1;
                let mut recipient = new("recipient");
                names.name(&mut recipient.attrs, &format!("{id}-recipient-{count}"));
                recipient
                    .attrs
                    .set("value", &words.expect_word("a recipient")?);
                while words
                    .peek()
                    .is_some_and(|word| ["attributes", "meta"].contains(&word))
                {
                    values(words, &mut recipient, names)?;
                }
                if is_open && !words.accept("}") {
                    return Err(EditError::new("`}` is missing"));
                }
                alert.children.push(recipient);
            }
            _ => return Ok(()),
        }
    }
    Ok(())
}

/// Reads a set of `attributes` or `meta` values, and adds it to the alert or recipient `of`.
fn values(words: &mut Words, of: &mut Element, names: &mut UsedIds) -> Result<(), EditError> {
    let kind = match words.next().as_deref() {
        Some("meta") => "meta_attributes",
        _ => "instance_attributes",
    };
    let NvSet { attrs, pairs, .. } = set(words, names, &format!("{}-{kind}", of.attrs.id()))?;
    let children = pairs.into_iter().map(|attrs| Element {
        attrs,
        ..new("nvpair")
    });
    of.children.push(Element {
        attrs,
        children: children.collect(),
        ..new(kind)
    });
    Ok(())
}

/// Reads the kinds of events that follow `select`.
fn parse_select(words: &mut Words, id: &str, names: &mut UsedIds) -> Element {
    let mut made = new("select");
    while let Some(word) = words.peek().map(str::to_owned) {
        if word == "attributes" {
            words.next();
            let mut attributes = new("select_attributes");
            if words.accept("{") {
                while let Some(name) = words.next().filter(|word| word != "}") {
                    let mut attribute = new("attribute");
                    attribute.attrs.set("name", &name);
                    names.assign_numbered_id(&mut attribute.attrs, id);
                    attributes.children.push(attribute);
                }
            }
            made.children.push(attributes);
        } else if SELECTIONS.contains(&word.as_str()) {
            words.next();
            made.children.push(new(&format!("select_{word}")));
        } else {
            break;
        }
    }
    made
}

fn new(name: &str) -> Element {
    Element {
        name: Text::from(name),
        ..Element::default()
    }
}

/// Formats an alert.
pub(super) fn write(alert: &Element) -> Option<String> {
    let path = quoted(alert.attrs.get("path")?);
    let mut text = format!("alert {} {path}", alert.attrs.id());
    for child in &alert.children {
        let part = match &*child.name {
            "recipient" => {
                let sets = child
                    .children
                    .iter()
                    .map(|set| write_values(set).map(|values| format!(" {values}")));
                let sets = sets.collect::<Option<String>>()?;
                format!("to {}{sets}", quoted(child.attrs.get("value")?))
            }
            "select" => {
                let parts = child.children.iter().map(|part| {
                    let name = part.name.strip_prefix("select_")?;
                    let names = part.children.iter().map(|child| child.attrs.get("name"));
                    let names = names.collect::<Option<Vec<_>>>()?;
                    Some(match names[..] {
                        [] => format!(" {name}"),
                        _ => format!(" {name} {{ {} }}", names.join(" ")),
                    })
                });
                format!("select{}", parts.collect::<Option<String>>()?)
            }
            _ => write_values(child)?,
        };
        let _ = write!(text, " \\\n\t{part}");
    }
    Some(text)
}

fn write_values(set: &Element) -> Option<String> {
    let title = match &*set.name {
        "instance_attributes" => "attributes",
        "meta_attributes" => "meta",
        _ => return None,
    };
    let pair = |Element { attrs, .. }: &Element| -> Option<String> {
        let get = |attrs: &Attrs, name| attrs.get(name).map(str::to_owned);
        Some(format!(
            " {}={}",
            get(attrs, "name")?,
            quoted(&get(attrs, "value")?)
        ))
    };
    let pairs = set.children.iter().map(pair).collect::<Option<String>>()?;
    Some(format!("{title}{pairs}"))
}
