//! Adds, changes and deletes the operations of resources, with the syntax of `pcs resource op`. An
//! operation configures an action of the agent, such as the interval and timeout of `monitor`.

use std::time::Duration;

use super::find::{self, ResourceMut};
use super::ids::Ids;
use super::pairs::{Pair, check_duplicates, pair, put};
use super::rule::role;
use super::{EditResult, refuse};
use crate::cib::agent::ActionHint;
use crate::cib::value::{Strictness, parse_duration};
use crate::cib::{Cib, Operation, Primitive, near};

/// Monitor interval if neither the operator nor the agent specifies one.
const MONITOR_DEFAULT: &str = "60s";

const NAMES: [&str; 10] = [
    "start",
    "stop",
    "monitor",
    "promote",
    "demote",
    "notify",
    "migrate_to",
    "migrate_from",
    "reload",
    "reload-agent",
];

/// The options of an operation, each with its allowed values. An empty list means that the value
/// isn't one of a fixed set.
const OPTIONS: [(&str, &[&str]); 11] = [
    ("interval", &[]),
    ("timeout", &[]),
    ("role", &[]),
    (
        "on-fail",
        &[
            "ignore",
            "block",
            "demote",
            "stop",
            "restart",
            "standby",
            "fence",
            "restart-container",
        ],
    ),
    ("enabled", &["true", "false", "1", "0"]),
    ("start-delay", &[]),
    ("record-pending", &["true", "false", "1", "0"]),
    ("interval-origin", &[]),
    ("id", &[]),
    ("description", &[]),
    ("OCF_CHECK_LEVEL", &[]),
];

/// Checks the name of an operation.
pub(super) fn check_name(name: &str) -> EditResult {
    if NAMES.contains(&name) {
        return Ok(());
    }
    let near = near::suggest(name, NAMES);
    refuse(format!("no operation named `{name}`{near}"))
}

/// Returns the option of which `name` is probably a misspelling. The option's name and `name` have
/// the same first four letters, and their lengths differ by at most one character.
pub fn misspelt(name: &str) -> Option<&'static str> {
    let mut known = OPTIONS.iter().map(|(known, _)| *known);
    let is_near = |known: &&str| {
        known.get(..4).is_some_and(|start| name.starts_with(start))
            && known.len().abs_diff(name.len()) <= 1
    };
    let is_known = known.clone().any(|known| known == name);
    known.find(is_near).filter(|_| !is_known)
}

/// Parses an option of the operation `name`.
pub(super) fn option(name: &str, word: &str) -> EditResult<Pair> {
    let (key, value) = pair(word)?;
    let Some((_, expected)) = OPTIONS.iter().find(|(known, _)| *known == key) else {
        let near = near::suggest(&key, OPTIONS.iter().map(|(known, _)| *known));
        return refuse(format!("`op {name}` has no option `{key}`{near}"));
    };
    let value = if key == "on-fail" {
        value.to_ascii_lowercase()
    } else {
        value
    };
    if !expected.is_empty() && !expected.contains(&value.as_str()) {
        let expected = expected.join(", ");
        return refuse(format!("`{word}`: expected one of {expected}"));
    }
    match key.as_str() {
        "interval" | "timeout" | "start-delay" => {
            match parse_duration(&value, Strictness::Documented) {
                None => refuse(format!("`{word}`: expected a time, such as 30s")),
                Some(time) if key == "interval" && name != "monitor" && !time.is_zero() => refuse(
                    format!("`{word}`: only monitors recur, so `{name}` would be ignored"),
                ),
                Some(_) => Ok((key, value)),
            }
        }
        "role" => Ok((key, role(&value)?.to_owned())),
        "interval-origin" => super::date::date(&value).map(|_| (key, value)),
        _ => Ok((key, value)),
    }
}

/// Refuses options that are mutually exclusive.
pub(super) fn check(options: &[Pair]) -> EditResult {
    check_duplicates(options)?;
    let has = |wanted: &str| options.iter().any(|(name, _)| name == wanted);
    if has("interval-origin") && has("start-delay") {
        return refuse("expected `interval-origin` or `start-delay`, not both");
    }
    Ok(())
}

/// Creates an operation. `hint` has the agent's suggestions.
pub(super) fn new(
    id: &str,
    name: &str,
    options: &[Pair],
    hint: Option<&ActionHint>,
    ids: &mut Ids,
) -> Operation {
    let given = options.iter().find(|(key, _)| key == "interval");
    let interval = match given {
        Some((_, value)) => value.clone(),
        None if name == "monitor" => hint
            .and_then(|hint| hint.interval)
            .map_or_else(|| MONITOR_DEFAULT.to_owned(), format_duration),
        None => "0s".to_owned(),
    };
    let mut operation = Operation::new(name, &interval);
    for (key, value) in options.iter().filter(|(key, _)| key != "interval") {
        // This option is a parameter for the agent, and no attribute of the operation.
        if key == "OCF_CHECK_LEVEL" {
            let set = format!("{id}-{name}-interval-{interval}-instance_attributes");
            put(&mut operation.params, ids, &set, key, Some(value));
        } else {
            operation.attrs.set(key, value);
        }
    }
    if operation.attrs.get("id").is_none() {
        let base_id = format!("{id}-{name}-interval-{interval}");
        operation.attrs.set("id", &ids.unused_id(&base_id));
    }
    operation
}

/// Returns true if two operations are duplicates: they have the same name, interval and role.
pub(super) fn is_same(one: &Operation, other: &Operation) -> bool {
    let interval = |operation: &Operation| {
        operation
            .attrs
            .get("interval")
            .and_then(|text| parse_duration(text, Strictness::Lenient))
    };
    let same = |key| one.attrs.get(key) == other.attrs.get(key);
    same("name") && same("role") && interval(one) == interval(other)
}

/// Converts role names of older Pacemaker versions, which agents still use.
pub(super) fn modern_role_name(name: &str) -> String {
    role(name).map_or_else(|_| name.to_owned(), str::to_owned)
}

/// Formats a duration for the configuration, in seconds if possible and otherwise in milliseconds.
pub(super) fn format_duration(time: Duration) -> String {
    if time.subsec_nanos() == 0 {
        format!("{}s", time.as_secs())
    } else {
        format!("{}ms", time.as_millis())
    }
}

fn primitive<'a>(cib: &'a mut Cib, id: &str) -> EditResult<&'a mut Primitive> {
    match find::resource(cib, id)? {
        ResourceMut::Primitive(primitive) => Ok(primitive),
        _ => refuse(format!(
            "`{id}` has no operations itself: name one of its members"
        )),
    }
}

fn has(operation: &Operation, name: &str, value: &str) -> bool {
    operation.attrs.get(name) == Some(value)
}

/// Adds an operation. With `force`, there may be another one for the same role at another interval.
pub fn add(cib: &mut Cib, id: &str, name: &str, options: &[Pair], force: bool) -> EditResult {
    let mut ids = Ids::new(cib);
    let primitive = primitive(cib, id)?;
    let mut new = new(id, name, options, None, &mut ids);
    let op = new.attrs.id().to_owned();
    for set in &mut new.params {
        // pcs generates other ids for these sets in `op add` than in `resource create`.
        set.attrs.set("id", &format!("params-{op}"));
        for pair in &mut set.pairs {
            let (name, value) = (pair.get("name"), pair.get("value"));
            let id = format!(
                "{op}-{}-{}",
                name.unwrap_or_default(),
                value.unwrap_or_default()
            );
            pair.set("id", &id);
        }
    }
    let level = |operation: &Operation| {
        operation
            .params
            .first()
            .map(|set| set.get("OCF_CHECK_LEVEL").map(str::to_owned))
    };
    let role = |operation: &Operation| operation.attrs.get("role").unwrap_or("Started").to_owned();
    let interval = |operation: &Operation| {
        operation
            .attrs
            .get("interval")
            .and_then(|text| parse_duration(text, Strictness::Lenient))
    };
    let is_same = |other: &&Operation| {
        let alike = role(other) == role(&new) && level(other) == level(&new);
        has(other, "name", name) && (interval(other) == interval(&new) || alike && !force)
    };
    if let Some(other) = primitive.operations.iter().find(is_same) {
        let known = other.attrs.id();
        return refuse(format!(
            "`{id}` already has a {name}: {known}; `ringwright resource update {id} op {name} …` changes it, and --force adds one with \
             another interval"
        ));
    }
    primitive.operations.push(new);
    Ok(())
}

/// Replaces the operation with this name and role, or adds one.
pub fn update(cib: &mut Cib, id: &str, name: &str, options: &[Pair]) -> EditResult {
    // As in pcs, nothing changes without options.
    if options.is_empty() {
        return Ok(());
    }
    let mut role = options.iter().filter(|(key, _)| key == "role");
    let role = role.next().map(|(_, role)| role.as_str());
    let operations = &mut primitive(cib, id)?.operations;
    let place = operations
        .iter()
        .position(|other| has(other, "name", name) && other.attrs.get("role") == role);
    if let Some(place) = place {
        operations.remove(place);
    }
    add(cib, id, name, options, true)
}

/// Deletes the operation whose id is `name`, or the operations with that name. If `options` are
/// given, only operations with exactly these options are deleted.
pub fn delete(cib: &mut Cib, id: &str, name: &str, options: &[Pair]) -> EditResult {
    let operations = &mut primitive(cib, id)?.operations;
    let count = operations.len();
    operations.retain(|other| {
        let given = options.iter().all(|(key, value)| has(other, key, value));
        let count = other.attrs.iter().count() - ["id", "name"].len();
        let named =
            has(other, "name", name) && (options.is_empty() || given && options.len() == count);
        !(named || other.attrs.id() == name)
    });
    if operations.len() == count {
        return refuse(format!(
            "`{id}` has no such operation: `ringwright cib show` lists them"
        ));
    }
    Ok(())
}

/// Returns the resource that has the operation with this id.
pub fn owner(cib: &Cib, operation: &str) -> Option<String> {
    let mut cib = cib.clone();
    let ids: Vec<String> = find::ids(&cib).into_iter().map(str::to_owned).collect();
    ids.into_iter().find(|id| {
        let found = primitive(&mut cib, id);
        found.is_ok_and(|primitive| {
            primitive
                .operations
                .iter()
                .any(|op| op.attrs.id() == operation)
        })
    })
}
