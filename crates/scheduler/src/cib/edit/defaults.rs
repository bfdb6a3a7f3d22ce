//! Changes the defaults for the meta-attributes of all resources or all operations, with the syntax
//! of `pcs resource defaults`.

use super::ids::Ids;
use super::pairs::{Pair, pair, pairs, put_options, take_options};
use super::rule::{self, RuleTarget, score};
use super::{EditResult, meta, operation, refuse};
use crate::cib::{Cib, NvSet};

/// The kind of defaults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DefaultsKind {
    /// The defaults for resources, in the section `rsc_defaults`.
    Resources,
    /// The defaults for operations, in the section `op_defaults`.
    Operations,
}

impl DefaultsKind {
    /// Returns the sets of defaults.
    pub fn sets(self, cib: &mut Cib) -> &mut Vec<NvSet> {
        match self {
            Self::Resources => &mut cib.rsc_defaults,
            Self::Operations => &mut cib.op_defaults,
        }
    }

    /// Returns the id that pcs gives the first set of these defaults.
    fn first_set_id(self) -> &'static str {
        match self {
            Self::Resources => "rsc_defaults-meta_attributes",
            Self::Operations => "op_defaults-meta_attributes",
        }
    }

    fn command(self) -> &'static str {
        match self {
            Self::Resources => "ringwright resource defaults",
            Self::Operations => "ringwright resource op defaults",
        }
    }
}

/// Changes defaults: `[update] NAME=VALUE…`, or `set create|update|delete …`. Returns the new
/// values.
pub fn change(cib: &mut Cib, of: DefaultsKind, words: &[&str]) -> EditResult<Vec<Pair>> {
    let given = apply(cib, of, words)?;
    match of {
        DefaultsKind::Resources => meta::check(&given)?,
        DefaultsKind::Operations => {
            for (name, value) in given.iter().filter(|(_, value)| !value.is_empty()) {
                operation::option("monitor", &format!("{name}={value}"))?;
            }
        }
    }
    Ok(given)
}

fn apply(cib: &mut Cib, of: DefaultsKind, words: &[&str]) -> EditResult<Vec<Pair>> {
    match words {
        ["set", "create", words @ ..] => create(cib, of, words),
        ["set", "update", id, words @ ..] => {
            let given = after_meta(words)?;
            let mut ids = Ids::new(cib);
            let mut sets = of.sets(cib).iter_mut();
            let Some(set) = sets.find(|set| set.attrs.id() == *id) else {
                return refuse(unknown(of, id));
            };
            update(set, &mut ids, &given);
            Ok(given)
        }
        ["set", "delete" | "remove", unwanted @ ..] => {
            let sets = of.sets(cib);
            for id in unwanted {
                let place = sets.iter().position(|set| set.attrs.id() == *id);
                let Some(place) = place else {
                    return refuse(unknown(of, id));
                };
                sets.remove(place);
            }
            Ok(Vec::new())
        }
        ["set", ..] => refuse(
            "expected set create [id=ID] [score=SCORE] [meta NAME=VALUE…] [rule EXPRESSION], set update ID meta NAME=VALUE…, \
             or set delete ID…",
        ),
        words => {
            let words = words.strip_prefix(&["update"]).unwrap_or(words);
            let given: Vec<String> = words.iter().map(|word| (*word).to_owned()).collect();
            let given = pairs(&given)?;
            let mut ids = Ids::new(cib);
            match &mut of.sets(cib)[..] {
                [set] => update(set, &mut ids, &given),
                [_, _, ..] if !given.is_empty() => {
                    let command = of.command();
                    return refuse(format!(
                        "there are several sets: use `{command} set update ID meta NAME=VALUE`"
                    ));
                }
                _ => put_options(of.sets(cib), &mut ids, of.first_set_id(), &given),
            }
            Ok(given)
        }
    }
}

/// Changes values of a set, which may have a rule.
fn update(set: &mut NvSet, ids: &mut Ids, given: &[Pair]) {
    // Take the rule off for a moment, because `put_options` never adds a value to a set with a
    // rule.
    let rule = set.rule.take();
    let mut alone = vec![std::mem::take(set)];
    let id = alone[0].attrs.id().to_owned();
    put_options(&mut alone, ids, &id, given);
    *set = alone.remove(0);
    set.rule = rule;
}

fn unknown(of: DefaultsKind, id: &str) -> String {
    format!("no set `{id}`: `{} config` lists all", of.command())
}

/// Parses `[meta NAME=VALUE…]`.
fn after_meta(words: &[&str]) -> EditResult<Vec<Pair>> {
    match words {
        [] => Ok(Vec::new()),
        ["meta", words @ ..] => words.iter().map(|word| pair(word)).collect(),
        [word, ..] => refuse(format!("`{word}`: expected `meta NAME=VALUE…`")),
    }
}

fn create(cib: &mut Cib, of: DefaultsKind, words: &[&str]) -> EditResult<Vec<Pair>> {
    let (words, expression) = match words.iter().position(|word| *word == "rule") {
        Some(place) => (&words[..place], Some(&words[place + 1..])),
        None => (words, None),
    };
    let place = words.iter().position(|word| *word == "meta");
    let (options, words) = words.split_at(place.unwrap_or(words.len()));
    let mut options = options.to_vec();
    let options_given = take_options(&mut options, &["id", "score"])?;
    if let [word, ..] = options[..] {
        return refuse(format!("`{word}`: expected `meta` before the values"));
    }
    let given = after_meta(words)?;
    let mut ids = Ids::new(cib);
    let mut set = NvSet::default();
    for (name, value) in &options_given {
        match name.as_str() {
            "id" => ids.take(value)?,
            _ => _ = score(value)?,
        }
        set.attrs.set(name, value);
    }
    if set.attrs.get("id").is_none() {
        set.attrs.set("id", &ids.unused_id(of.first_set_id()));
    }
    let id = set.attrs.id().to_owned();
    let mut alone = vec![set];
    put_options(&mut alone, &mut ids, &id, &given);
    if let Some(expression) = expression {
        let of = match of {
            DefaultsKind::Resources => RuleTarget::Resources,
            DefaultsKind::Operations => RuleTarget::Operations,
        };
        alone[0].rule = Some(rule::of_defaults(&mut ids, &id, expression, of)?);
    }
    of.sets(cib).append(&mut alone);
    Ok(given)
}
