//! Adds and deletes order constraints, which make one resource's action wait for another's, with
//! the syntax of `pcs constraint order`.

use super::constraint::{add, delete_constraints_of};
use super::pairs::take_options;
use super::set::{self, ACTIONS, SetOptions};
use super::{EditResult, find, refuse};
use crate::cib::{Cib, Constraint, Order, near};

const OPTIONS: [&str; 7] = [
    "first-action",
    "then-action",
    "id",
    "kind",
    "symmetrical",
    "require-all",
    "score",
];

/// Adds an order constraint: `[ACTION] RESOURCE then [ACTION] RESOURCE [NAME=VALUE…]`, or sets.
pub fn order(cib: &mut Cib, words: &[&str], force: bool) -> EditResult {
    match words {
        ["set", ..] => {
            let known = SetOptions {
                set: &["action", "require-all", "sequential"],
                constraint: &["id", "kind", "symmetrical"],
            };
            let (sets, options) = set::read(cib, words, &known)?;
            set::check(&options)?;
            let made = Constraint::Order(Order::of_sets(sets));
            return add(cib, made, &options, "order", force);
        }
        ["remove" | "delete", ids @ ..] => {
            return delete_constraints_of(cib, ids, |constraint| {
                matches!(constraint, Constraint::Order(_))
            });
        }
        _ => {}
    }
    let mut words = words.strip_prefix(&["add"]).unwrap_or(words).to_vec();
    let options = take_options(&mut words, &OPTIONS)?;
    set::check(&options)?;
    let is_unknown = |(name, value): &&(String, String)| {
        name.ends_with("-action") && !ACTIONS.contains(&value.as_str())
    };
    if let Some((_, action)) = options.iter().find(is_unknown) {
        return refuse(format!(
            "no action named `{action}`{}",
            near::suggest(action, ACTIONS)
        ));
    }
    let sides: Vec<_> = words.split(|word| *word == "then").collect();
    let [first, then] = sides[..] else {
        return refuse(
            "expected [ACTION] RESOURCE then [ACTION] RESOURCE [kind=…] [symmetrical=…], or `set` for more resources",
        );
    };
    let (first_action, first) = parse_action(cib, first, force)?;
    let (then_action, then) = parse_action(cib, then, force)?;
    if (first, first_action) == (then, then_action) {
        return refuse(format!("{first} can't be ordered after itself"));
    }
    let mut options_of_kind = options.iter();
    let kind = options_of_kind.find(|(name, _)| name == "kind" || name == "score");
    let kind = kind.map_or("mandatory", |(_, kind)| kind);
    let order = Order::new(first, then)
        .set("first-action", first_action)
        .set("then-action", then_action);
    let base_id = format!("order-{first}-{then}-{kind}");
    add(cib, Constraint::Order(order), &options, &base_id, force)
}

fn parse_action<'a>(cib: &Cib, words: &[&'a str], force: bool) -> EditResult<(&'a str, &'a str)> {
    let (action, id) = match words[..] {
        [id] => ("start", id),
        [action, id] if ACTIONS.contains(&action) => (action, id),
        [action, _] => {
            let near = near::suggest(action, ACTIONS);
            return refuse(format!("no action named `{action}`{near}"));
        }
        _ => return refuse("expected [ACTION] RESOURCE on both sides of `then`"),
    };
    find::check_constraint_target(cib, id, force)?;
    Ok((action, id))
}
