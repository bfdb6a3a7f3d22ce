//! Executes the commands of `crm configure` that change existing elements, such as `delete` and
//! `rename`. The statements that define elements are in the module `read`.

use super::words::Words;
use crate::cib::edit::create::GroupPosition;
use crate::cib::edit::{EditError, constraint, group, operation, resource, tag};
use crate::cib::{Cib, Resource};

/// The names of the commands. The last four only matter in an interactive session, and are accepted
/// without effect.
pub(super) const COMMANDS: [&str; 8] = [
    "modgroup", "monitor", "delete", "rename", "commit", "verify", "show", "end",
];

/// Carries out a command.
pub(super) fn change(cib: &mut Cib, command: &str, words: &mut Words) -> Result<(), EditError> {
    let words: Vec<String> = std::iter::from_fn(|| words.next()).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let usage = |text| Err(EditError::new(format!("expected `{command} {text}`")));
    match (command, &words[..]) {
        ("modgroup", [name, "add", member, position @ ..])
            if matches!(position, [] | ["before" | "after", _]) =>
        {
            resource::check_exists(cib, name)?;
            let beside = |side| {
                position
                    .get(1)
                    .filter(|_| position[0] == side)
                    .map(|id| (*id).to_owned())
            };
            let place = GroupPosition {
                group: (*name).to_owned(),
                before: beside("before"),
                after: beside("after"),
            };
            group::add(cib, &[(*member).to_owned()], &place)
        }
        ("modgroup", [name, "remove", member]) => group::remove(cib, name, &[(*member).to_owned()]),
        ("modgroup", _) => usage("GROUP add ID [before|after ID]`, or `modgroup GROUP remove ID"),
        ("monitor", [id, times]) => {
            let parts = id.split(':').skip(1).map(|role| ("role", role));
            let parts = parts.chain(["interval", "timeout"].into_iter().zip(times.split(':')));
            let options: Vec<_> = parts
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .collect();
            operation::add(
                cib,
                id.split(':').next().unwrap_or(id),
                "monitor",
                &options,
                true,
            )
        }
        ("monitor", _) => usage("RESOURCE[:ROLE] INTERVAL[:TIMEOUT]"),
        ("delete", [_, ..]) => words
            .iter()
            .filter(|id| **id != "--force")
            .try_for_each(|id| delete(cib, id)),
        ("delete", _) => usage("ID…"),
        ("rename", [old, new]) => resource::rename(cib, old, new),
        ("rename", _) => usage("OLD NEW"),
        _ => Ok(()),
    }
}

/// Deletes a constraint, tag or resource.
fn delete(cib: &mut Cib, id: &str) -> Result<(), EditError> {
    let ids = [id.to_owned()];
    if cib
        .constraints
        .iter()
        .any(|constraint| constraint.attrs().id() == id)
    {
        return constraint::delete(cib, &ids);
    }
    if tag::named(cib, id).is_ok() {
        return tag::delete(cib, &ids);
    }
    match cib
        .resources
        .iter()
        .find(|resource| resource.attrs().id() == id)
    {
        // Unlike in pcs, deleting a group or clone keeps its members.
        Some(Resource::Group(_)) => group::remove(cib, id, &[]),
        Some(Resource::Clone(_)) => group::unclone(cib, id),
        _ => resource::delete(cib, id).map(drop),
    }
}
