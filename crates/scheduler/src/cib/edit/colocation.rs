//! Adds and deletes colocation constraints, which keep resources together or apart, with the syntax
//! of `pcs constraint colocation`.

use super::constraint::add;
use super::pairs::take_options;
use super::rule::{role, score};
use super::set::{self, SetOptions};
use super::{EditResult, find, refuse};
use crate::cib::{Cib, Colocation, Constraint};

const OPTIONS: [&str; 6] = [
    "id",
    "score",
    "influence",
    "node-attribute",
    "rsc-role",
    "with-rsc-role",
];

/// Adds a colocation constraint: `[add] [ROLE] RESOURCE with [ROLE] RESOURCE [SCORE]
/// [NAME=VALUE…]`, or sets.
pub fn colocation(cib: &mut Cib, words: &[&str], force: bool) -> EditResult {
    match words {
        ["set", ..] => {
            let known = SetOptions {
                set: &["role", "sequential"],
                constraint: &["id", "score"],
            };
            let (sets, options) = set::read(cib, words, &known)?;
            set::check(&options)?;
            let made = Colocation::of_sets(sets, crate::cib::INFINITY);
            return add(
                cib,
                Constraint::Colocation(made),
                &options,
                "colocation",
                force,
            );
        }
        ["remove" | "delete", one, other] => return delete(cib, one, other),
        _ => {}
    }
    let mut words = words.strip_prefix(&["add"]).unwrap_or(words).to_vec();
    let mut options = take_options(&mut words, &OPTIONS)?;
    for (_, value) in options
        .iter_mut()
        .filter(|(name, _)| name.ends_with("rsc-role"))
    {
        *value = role(value)?.to_owned();
    }
    let Some(place) = words.iter().position(|word| *word == "with") else {
        return refuse("expected [ROLE] RESOURCE with [ROLE] RESOURCE [SCORE]");
    };
    let (resource, mut with) = (&words[..place], &words[place + 1..]);
    // The last word may be a score. pcs also uses the score in the constraint's id.
    let mut strength = "INFINITY";
    if let [target @ .., last] = with
        && !target.is_empty()
        && score(last).is_ok()
    {
        strength = last;
        options.push(("score".to_owned(), strength.to_owned()));
        with = target;
    }
    set::check(&options)?;
    let (role, resource) = in_role(cib, resource, force)?;
    let (with_role, with) = in_role(cib, with, force)?;
    if resource == with {
        return refuse(format!("{with} can't be colocated with itself"));
    }
    let mut made = Colocation::new(resource, with, crate::cib::INFINITY);
    if role.or(with_role).is_some() {
        made = made
            .set("rsc-role", role.unwrap_or("Started"))
            .set("with-rsc-role", with_role.unwrap_or("Started"));
    }
    let id = format!("colocation-{resource}-{with}-{strength}");
    add(cib, Constraint::Colocation(made), &options, &id, force)
}

/// Parses `[ROLE] RESOURCE`, and checks that a constraint may name the resource.
fn in_role<'a>(
    cib: &Cib,
    words: &[&'a str],
    force: bool,
) -> EditResult<(Option<&'static str>, &'a str)> {
    let (role, id) = match words[..] {
        [id] => (None, id),
        [word, id] => (Some(role(word)?), id),
        _ => return refuse("expected [ROLE] RESOURCE on both sides of `with`"),
    };
    find::check_constraint_target(cib, id, force)?;
    Ok((role, id))
}

fn delete(cib: &mut Cib, one: &str, other: &str) -> EditResult {
    let count = cib.constraints.len();
    cib.constraints.retain(|constraint| {
        let ends = [
            constraint.attrs().get("rsc"),
            constraint.attrs().get("with-rsc"),
        ];
        // As in pcs, the constraint is found whichever resource is named first.
        ends != [Some(one), Some(other)] && ends != [Some(other), Some(one)]
    });
    if cib.constraints.len() == count {
        return refuse(format!("no constraint colocates `{one}` and `{other}`"));
    }
    Ok(())
}
