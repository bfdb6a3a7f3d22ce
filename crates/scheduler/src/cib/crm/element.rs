//! Reads and writes the parts that several crmsh statements have in common: sets of `NAME=VALUE`
//! pairs, and operations.

use std::fmt::Write as _;

use super::names::UsedIds;
use super::rule;
use super::words::{Words, quoted};
use crate::cib::edit::EditError;
use crate::cib::{Attrs, Element, NvSet, Operation, Text};

/// The placeholder that `crm configure show` prints instead of a password.
const HIDDEN_PASSWORD: &str = "******";

/// The names that are options of an operation. Any other pair after `op` is a parameter for the
/// agent.
const OPTIONS: [&str; 9] = [
    "interval",
    "timeout",
    "role",
    "on-fail",
    "enabled",
    "start-delay",
    "record-pending",
    "interval-origin",
    "description",
];

/// Reads `[$id=ID] [SCORE:] [rule …] NAME=VALUE…`, or `$id-ref=ID`.
pub(super) fn set(
    words: &mut Words,
    names: &mut UsedIds,
    base_id: &str,
) -> Result<NvSet, EditError> {
    let mut set = NvSet::default();
    words.attributes(&mut set.attrs);
    if set.attrs.get("id-ref").is_some() {
        return Ok(set);
    }
    if let Some(score) = words.take_label() {
        let score = rule::score_to_xml(&score)
            .ok_or_else(|| EditError::new(format!("`{score}` is not a score")))?;
        set.attrs.set("score", &score);
    }
    let id = names.name(&mut set.attrs, base_id);
    if words.accept("rule") {
        set.rule = Some(rule::read(words, names, &id)?);
    }
    while let Some((name, value)) = words.take_pair(|name| !name.starts_with('$')) {
        // The text comes from `crm configure show`. Loading it would replace the real password by
        // the placeholder.
        if value == HIDDEN_PASSWORD {
            return Err(EditError::new(format!(
                "`{name}` is hidden by crmsh: replace {HIDDEN_PASSWORD} with the actual value"
            )));
        }
        let mut pair = Attrs::default();
        pair.set("name", &name);
        pair.set("value", &value);
        names.name(&mut pair, &format!("{id}-{name}"));
        set.pairs.push(pair);
    }
    Ok(set)
}

/// Reads the words after `op`.
pub(super) fn parse_operation(
    words: &mut Words,
    names: &mut UsedIds,
    of: &str,
) -> Result<Operation, EditError> {
    let mut operation = Operation::default();
    let name = words.expect_word("the name of an operation")?;
    operation.attrs.set("name", &name);
    let mut own = NvSet::default();
    while let Some((name, value)) = words.take_pair(|name| !name.starts_with('$')) {
        if OPTIONS.contains(&name.as_str()) {
            operation.attrs.set(&name, &value);
        } else {
            let mut pair = Attrs::default();
            pair.set("name", &name);
            pair.set("value", &value);
            own.pairs.push(pair);
        }
    }
    let interval = operation.attrs.get("interval").unwrap_or("0").to_owned();
    operation.attrs.set("interval", &interval);
    let id = names.name(&mut operation.attrs, &format!("{of}-{name}-{interval}"));
    let base_id = format!("{id}-instance_attributes");
    if !own.pairs.is_empty() {
        let set = names.name(&mut own.attrs, &base_id);
        for pair in &mut own.pairs {
            let base_id = format!("{set}-{}", pair.get("name").unwrap_or_default());
            names.name(pair, &base_id);
        }
        operation.params.push(own);
    }
    loop {
        if words.accept("op_params") {
            operation.params.push(set(words, names, &base_id)?);
        } else if words.accept("op_meta") {
            let base_id = format!("{id}-meta_attributes");
            operation.meta.push(set(words, names, &base_id)?);
        } else {
            return Ok(operation);
        }
    }
}

/// Creates an element without children, whose attributes are the `NAME=VALUE` words that come next.
pub(super) fn parse_leaf(words: &mut Words, name: &str) -> Element {
    let mut attrs = Attrs::default();
    while let Some((name, value)) = words.take_pair(|_| true) {
        attrs.set(&name, &value);
    }
    Element {
        name: Text::from(name),
        attrs,
        children: Vec::new(),
    }
}

/// Formats pairs of attributes, each after a space.
pub(super) fn format_pairs(attrs: &Attrs, without: &[&str]) -> String {
    let pairs = attrs.iter().filter(|(name, _)| !without.contains(name));
    let pairs = pairs.map(|(name, value)| format!(" {name}={}", quoted(value)));
    pairs.collect::<Vec<_>>().concat()
}

/// Formats sets, each on its own line after `title`. Returns `None` if crmsh has no syntax for one.
pub(super) fn write_sets(title: &str, sets: &[NvSet], named: &[String]) -> Option<String> {
    let mut text = String::new();
    for set in sets {
        let values = write_set(set, named)?;
        // An empty set has no effect.
        if !values.is_empty() {
            let _ = write!(text, " \\\n\t{title}{values}");
        }
    }
    Some(text)
}

/// Formats a set; `named` contains the ids that other elements refer to.
pub(super) fn write_set(set: &NvSet, named: &[String]) -> Option<String> {
    if let Some(id) = set.attrs.get("id-ref") {
        return Some(format!(" $id-ref={}", quoted(id)));
    }
    let mut text = String::new();
    if named.iter().any(|id| id == set.attrs.id()) {
        let _ = write!(text, " $id={}", quoted(set.attrs.id()));
    }
    if let Some(score) = set.attrs.get("score") {
        let _ = write!(text, " {}:", rule::score_to_crmsh(score));
    }
    if let Some(rule) = &set.rule {
        let _ = write!(text, " {}", rule::write(rule)?);
    }
    for pair in &set.pairs {
        let _ = write!(
            text,
            " {}={}",
            pair.get("name")?,
            quoted(pair.get("value")?)
        );
    }
    Some(text)
}

/// Formats an operation on its own line.
pub(super) fn write_operation(operation: &Operation, named: &[String]) -> Option<String> {
    let name = operation.attrs.get("name")?;
    let options = format_pairs(&operation.attrs, &["id", "name"]);
    let params = write_sets("op_params", &operation.params, named)?;
    let meta = write_sets("op_meta", &operation.meta, named)?;
    Some(format!(" \\\n\top {name}{options}{params}{meta}"))
}
