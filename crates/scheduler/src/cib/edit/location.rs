//! Adds and deletes location constraints, which give a resource a preference for or against nodes,
//! with the syntax of `pcs constraint location`.

use super::constraint::{delete, delete_rule};
use super::ids::Ids;
use super::pairs::{Pair, take_options};
use super::rule::{self, score};
use super::{EditResult, find, refuse, set};
use crate::cib::{Cib, Constraint, Location};

/// The XML attribute that selects a constraint's resources (`rsc` or `rsc-pattern`), and its value.
type Target<'a> = (&'static str, &'a str);

/// Adds location constraints: `RESOURCE prefers|avoids NODE[=SCORE]…`, `RESOURCE rule …` or
/// `add ID RESOURCE NODE SCORE`.
pub fn location(cib: &mut Cib, words: &[&str], force: bool) -> EditResult {
    match words {
        ["add", id, resource, node, value, options @ ..] => {
            let value = value.strip_prefix("score=").unwrap_or(value);
            let options = take_options(&mut options.to_vec(), &["resource-discovery"])?;
            set::check(&options)?;
            let target = target(cib, resource, force)?;
            add(cib, Some(id), target, node, score(value)?, force)?;
            if let Some(Constraint::Location(made)) = cib.constraints.last_mut() {
                set_all(made, &options);
            }
            Ok(())
        }
        ["remove" | "delete", ids @ ..] if !ids.is_empty() => {
            let ids: Vec<String> = ids.iter().map(|id| (*id).to_owned()).collect();
            delete(cib, &ids)
        }
        [resource, "rule", words @ ..] => add_by_rule(cib, resource, words, force),
        [resource, verb @ ("prefers" | "avoids"), nodes @ ..] if !nodes.is_empty() => {
            let target = target(cib, resource, force)?;
            for word in nodes {
                let (node, value) = word.split_once('=').unwrap_or((word, "INFINITY"));
                let value = score(value)?;
                // pcs turns `avoids NODE=+5` into the score `-+5`, which has no effect. Here it
                // means -5.
                let opposite = match value.strip_prefix('-') {
                    Some(positive) => positive.to_owned(),
                    None => format!("-{}", value.trim_start_matches('+')),
                };
                let value = if *verb == "avoids" { &opposite } else { value };
                add(cib, None, target, node, value, force)?;
            }
            Ok(())
        }
        _ => refuse(
            "expected RESOURCE prefers|avoids NODE[=SCORE]…, RESOURCE rule EXPRESSION, or add ID RESOURCE NODE SCORE",
        ),
    }
}

/// Parses a resource's id, also after `%` or `resource%`, or a regular expression after `regexp%`.
fn target<'a>(cib: &Cib, word: &'a str, force: bool) -> EditResult<Target<'a>> {
    match word.split_once('%') {
        Some(("regexp", pattern)) => Ok(("rsc-pattern", pattern)),
        Some(("" | "resource", id)) => target(cib, id, force),
        _ => find::check_constraint_target(cib, word, force).map(|()| ("rsc", word)),
    }
}

/// Adds a constraint that gives the target `score` on `node`.
fn add(
    cib: &mut Cib,
    id: Option<&str>,
    (key, name): Target<'_>,
    node: &str,
    score: &str,
    force: bool,
) -> EditResult {
    if !force {
        find::node(cib, node)?;
    }
    // As in pcs, the new constraint replaces an earlier one for the same resource and node, and one
    // with the given id.
    cib.constraints.retain(|constraint| match constraint {
        Constraint::Location(old) => {
            let attrs = &old.attrs;
            let is_same = attrs.get(key) == Some(name) && attrs.get("node") == Some(node);
            !(is_same && old.rules.is_empty() || id == Some(attrs.id()))
        }
        _ => true,
    });
    let mut ids = Ids::new(cib);
    let mut made = Location::default();
    let id = match id {
        Some(id) => ids.take(id).map(|()| id.to_owned())?,
        None => ids.unused_id(&format!("location-{name}-{node}-{score}")),
    };
    made.attrs.set("id", &id);
    for (key, value) in [(key, name), ("node", node), ("score", score)] {
        made.attrs.set(key, value);
    }
    cib.constraints.push(Constraint::Location(made));
    Ok(())
}

fn set_all(location: &mut Location, options: &[Pair]) {
    for (name, value) in options {
        location.attrs.set(name, value);
    }
}

fn add_by_rule(cib: &mut Cib, resource: &str, words: &[&str], force: bool) -> EditResult {
    let (key, name) = target(cib, resource, force)?;
    let (mut options, words) = rule::split_off_options(words)?;
    let mut own = |wanted: &str| {
        let place = options.iter().position(|(name, _)| name == wanted)?;
        Some(options.remove(place).1)
    };
    let (id, discovery) = (own("constraint-id"), own("resource-discovery"));
    let mut ids = Ids::new(cib);
    let id = match id {
        Some(id) => ids.take(&id).map(|()| id)?,
        None => ids.unused_id(&format!("location-{name}")),
    };
    let mut made = Location::default();
    made.attrs.set("id", &id);
    made.attrs.set(key, name);
    if let Some(value) = discovery {
        let discovery = [("resource-discovery".to_owned(), value)];
        set::check(&discovery)?;
        set_all(&mut made, &discovery);
    }
    let rule = rule::of_location(&mut ids, &id, &options, words)?;
    let is_same = |constraint: &&Constraint| match constraint {
        Constraint::Location(other) => {
            let mut rules = other.rules.iter();
            other.attrs.get(key) == Some(name) && rules.any(|other| rule::is_same(other, &rule))
        }
        _ => false,
    };
    if let Some(other) = cib.constraints.iter().find(is_same).filter(|_| !force) {
        let id = other.attrs().id();
        return refuse(format!(
            "`{id}` has the same expression: run `ringwright constraint delete {id}` first, or add another one with --force"
        ));
    }
    made.rules.push(rule);
    cib.constraints.push(Constraint::Location(made));
    Ok(())
}

/// Adds a rule to a constraint, or deletes one: `add CONSTRAINT [NAME=VALUE…] EXPRESSION`,
/// `delete RULE`.
pub fn rule(cib: &mut Cib, words: &[&str], _: bool) -> EditResult {
    match words {
        ["add", id, words @ ..] => {
            let (options, words) = rule::split_off_options(words)?;
            let made = rule::of_location(&mut Ids::new(cib), id, &options, words)?;
            let mut all = cib.constraints.iter_mut();
            let Some(Constraint::Location(location)) =
                all.find(|constraint| constraint.attrs().id() == *id)
            else {
                return refuse(format!("no location constraint `{id}`"));
            };
            // Rules replace the node and its score.
            location.attrs.remove("node");
            location.attrs.remove("score");
            location.rules.push(made);
            Ok(())
        }
        ["remove" | "delete", id] if delete_rule(cib, id) => Ok(()),
        ["remove" | "delete", id] => refuse(format!("no rule `{id}`")),
        _ => refuse("expected add CONSTRAINT EXPRESSION, or delete RULE"),
    }
}
