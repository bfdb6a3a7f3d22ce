//! Parses `NAME=VALUE` arguments, and stores them in the configuration's sets of name-value pairs.
//! Nearly every edit uses these helpers.

use super::ids::Ids;
use super::{EditResult, refuse};
use crate::cib::{Attrs, NvSet, near};

/// A name and its value.
pub type Pair = (String, String);

/// Parses `NAME=VALUE`.
pub fn pair(word: &str) -> EditResult<Pair> {
    match word.split_once('=') {
        Some((name, value)) if !name.is_empty() => {
            // Line feeds and tabs may be intentional; the control character of an arrow key isn't.
            let written = |c: char| !c.is_control() || c == '\n' || c == '\t';
            if let Some(c) = word.chars().find(|c| !written(*c)) {
                let escaped = c.escape_unicode();
                return refuse(format!(
                    "`{}` has the control character {escaped}",
                    name.escape_debug()
                ));
            }
            Ok((name.to_owned(), value.to_owned()))
        }
        _ => refuse(format!("`{word}` is not NAME=VALUE")),
    }
}

/// Parses several `NAME=VALUE` pairs.
pub fn pairs(words: &[String]) -> EditResult<Vec<Pair>> {
    let pairs = words
        .iter()
        .map(|word| pair(word))
        .collect::<EditResult<Vec<_>>>()?;
    check_duplicates(&pairs)?;
    Ok(pairs)
}

/// Removes `NAME=VALUE` pairs from `words`; their names must be among `known`.
pub(super) fn take_options(words: &mut Vec<&str>, known: &[&str]) -> EditResult<Vec<Pair>> {
    let options = words.extract_if(.., |word| word.contains('='));
    let options = options.map(pair).collect::<EditResult<Vec<_>>>()?;
    for (name, _) in &options {
        if !known.contains(&name.as_str()) {
            let near = near::suggest(name, known.iter().copied());
            return refuse(format!("no option `{name}` here{near}"));
        }
    }
    Ok(options)
}

/// Parses `NAME=NUMBER` pairs.
pub fn amounts(words: &[String]) -> EditResult<Vec<Pair>> {
    let pairs = pairs(words)?;
    let is_amount = |(_, value): &&Pair| value.is_empty() || value.parse::<i32>().is_ok();
    match pairs.iter().find(|pair| !is_amount(pair)) {
        Some((name, value)) => refuse(format!("`{name}={value}`: expected a whole number")),
        None => Ok(pairs),
    }
}

/// Refuses names with two different values, because one would be lost.
pub(super) fn check_duplicates(pairs: &[Pair]) -> EditResult {
    for (index, (name, value)) in pairs.iter().enumerate() {
        let mut before = pairs[..index].iter();
        if before.any(|(other, lost)| other == name && lost != value) {
            return refuse(format!("`{name}` is given twice"));
        }
    }
    Ok(())
}

/// Sets several values; see [`put`].
pub(super) fn put_all(sets: &mut Vec<NvSet>, ids: &mut Ids, set_id: &str, pairs: &[Pair]) {
    for (name, value) in pairs {
        put(sets, ids, set_id, name, Some(value));
    }
}

/// Maximum length of a name within the id of an option.
const ID_NAME_MAX: usize = 20;

/// Sets cluster options or defaults. The ids of new ones are shortened like those of pcs.
pub(super) fn put_options(sets: &mut Vec<NvSet>, ids: &mut Ids, set_id: &str, pairs: &[Pair]) {
    let before = sets.iter().flat_map(|set| &set.pairs);
    let before: Vec<String> = before.map(|pair| pair.id().to_owned()).collect();
    put_all(sets, ids, set_id, pairs);
    for set in sets {
        let set_id = set.attrs.id().to_owned();
        let new = set.pairs.iter_mut();
        for pair in new.filter(|pair| !before.iter().any(|id| id == pair.id())) {
            let name = pair.get("name").unwrap_or_default();
            if pair.id() == format!("{set_id}-{name}")
                && let Some(short) = name.get(..ID_NAME_MAX)
                && short != name
            {
                let id = ids.unused_id(&format!("{set_id}-{short}"));
                pair.set("id", &id);
            }
        }
    }
}

/// Sets `name` to `value` in a list of sets. An existing pair is updated; otherwise a pair is added
/// to the first set without a rule. If there is no such set, one is created with the id `set_id`. A
/// missing or empty value removes the pair.
pub(super) fn put(
    sets: &mut Vec<NvSet>,
    ids: &mut Ids,
    set_id: &str,
    name: &str,
    value: Option<&str>,
) {
    // References to other sets must not be changed here.
    let own = |set: &&mut NvSet| set.attrs.get("id-ref").is_none();
    let named = |pair: &Attrs| pair.get("name") == Some(name) && pair.get("id-ref").is_none();
    let Some(value) = value.filter(|value| !value.is_empty()) else {
        for set in sets.iter_mut().filter(own) {
            set.pairs.retain(|pair| !named(pair));
        }
        return;
    };
    let mut there = sets.iter_mut().filter(own).flat_map(|set| &mut set.pairs);
    if let Some(pair) = there.find(|pair| named(pair)) {
        pair.set("value", value);
        return;
    }
    let plain = |set: &NvSet| set.attrs.get("id-ref").is_none() && set.rule.is_none();
    let place = sets.iter().position(plain).unwrap_or_else(|| {
        let mut set = NvSet::default();
        set.attrs.set("id", &ids.unused_id(set_id));
        sets.push(set);
        sets.len() - 1
    });
    let set = &mut sets[place];
    let mut pair = Attrs::default();
    pair.set("id", &ids.unused_id(&format!("{}-{name}", set.attrs.id())));
    pair.set("name", name);
    pair.set("value", value);
    set.pairs.push(pair);
}
