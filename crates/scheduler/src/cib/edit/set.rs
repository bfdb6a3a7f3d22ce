//! Parses the resource sets of order, colocation and ticket constraints, in the syntax of pcs: `set
//! RESOURCE… [NAME=VALUE…] [set …] [setoptions NAME=VALUE…]`.

use super::pairs::{Pair, take_options};
use super::rule::{role, score};
use super::{EditResult, find, refuse};
use crate::cib::value::parse_bool;
use crate::cib::{Cib, ResourceSet};

pub(super) const ACTIONS: [&str; 4] = ["start", "stop", "promote", "demote"];
const BOOLEANS: [&str; 2] = ["true", "false"];

/// The supported options of sets and of their constraint.
pub(super) struct SetOptions<'a> {
    /// The option names that are allowed after the members of a set.
    pub(super) set: &'a [&'a str],
    /// The option names that are allowed after `setoptions`.
    pub(super) constraint: &'a [&'a str],
}

/// Parses the sets, and the options of their constraint.
pub(super) fn read(
    cib: &Cib,
    words: &[&str],
    known: &SetOptions<'_>,
) -> EditResult<(Vec<ResourceSet>, Vec<Pair>)> {
    let (words, mut options) = match words.iter().position(|word| *word == "setoptions") {
        Some(place) => (&words[..place], words[place + 1..].to_vec()),
        None => (words, Vec::new()),
    };
    let given = take_options(&mut options, known.constraint)?;
    if let [word, ..] = options[..] {
        return refuse(format!("`{word}` is not NAME=VALUE"));
    }
    let sets = words.split(|word| *word == "set").skip(1);
    let sets = sets
        .map(|words| set(cib, words, known.set))
        .collect::<EditResult<_>>()?;
    Ok((sets, given))
}

fn set(cib: &Cib, words: &[&str], known: &[&str]) -> EditResult<ResourceSet> {
    let mut members = words.to_vec();
    let options = take_options(&mut members, known)?;
    if members.is_empty() {
        return refuse("a set needs resources");
    }
    for (index, id) in members.iter().enumerate() {
        find::check_constraint_target(cib, id, false)?;
        if members[..index].contains(id) {
            return refuse(format!("`{id}` is in the set twice"));
        }
    }
    let mut set = ResourceSet::new(members);
    for (name, value) in &options {
        let value = match name.as_str() {
            "role" => role(value)?,
            "action" => one_of(name, value, &ACTIONS)?,
            _ => one_of(name, value, &BOOLEANS)?,
        };
        set.attrs.set(name, value);
    }
    Ok(set)
}

/// Returns the value if it is one of `expected`.
fn one_of<'a>(name: &str, value: &'a str, expected: &[&str]) -> EditResult<&'a str> {
    if expected.contains(&value) {
        return Ok(value);
    }
    refuse(format!(
        "`{name}={value}`: expected one of {}",
        expected.join(", ")
    ))
}

/// Checks the values of a constraint's options.
pub(super) fn check(options: &[Pair]) -> EditResult {
    for (name, value) in options {
        match name.as_str() {
            "kind" => one_of(name, value, &["Mandatory", "Optional", "Serialize"])?,
            "influence" if parse_bool(value).is_some() => value,
            "symmetrical" | "require-all" | "influence" => one_of(name, value, &BOOLEANS)?,
            "loss-policy" => one_of(name, value, &["fence", "stop", "freeze", "demote"])?,
            "resource-discovery" => one_of(name, value, &["always", "never", "exclusive"])?,
            "score" => score(value)?,
            _ => value,
        };
    }
    Ok(())
}
