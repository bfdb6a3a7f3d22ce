//! Creates, changes and deletes tags, with the syntax of `pcs tag`. A tag is a named list of
//! resources, which commands and constraints can use in their place.

use super::ids::Ids;
use super::{EditResult, constraint, find, refuse};
use crate::cib::{Attrs, Cib, Tag, Text, near};

/// Changes to the members of a tag.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Change {
    /// The resources to add, or to move if they are members already.
    pub add: Vec<String>,
    /// The resources to remove.
    pub remove: Vec<String>,
    /// The member before which the added resources are inserted.
    pub before: Option<String>,
    /// The member after which the added resources are inserted.
    pub after: Option<String>,
}

impl Change {
    /// Parses `add RESOURCE…` and `remove RESOURCE…`.
    pub fn read(words: &[String]) -> EditResult<Self> {
        let mut change = Self::default();
        let mut adds = None;
        for word in words {
            match (word.as_str(), adds) {
                ("add", _) => adds = Some(true),
                ("remove", _) => adds = Some(false),
                (_, Some(true)) => change.add.push(word.clone()),
                (_, Some(false)) => change.remove.push(word.clone()),
                (word, None) => {
                    return refuse(format!(
                        "`{word}`: expected add RESOURCE…, or remove RESOURCE…"
                    ));
                }
            }
        }
        Ok(change)
    }
}

/// Creates a tag.
pub fn create(cib: &mut Cib, id: &str, members: &[String]) -> EditResult {
    Ids::new(cib).take(id)?;
    check_new(cib, members)?;
    let mut attrs = Attrs::default();
    attrs.set("id", id);
    cib.tags.push(Tag {
        attrs,
        members: members.iter().map(Text::from).collect(),
    });
    Ok(())
}

/// Adds members to a tag, moves them in it, and removes them.
pub fn update(cib: &mut Cib, id: &str, change: &Change) -> EditResult {
    check_new(cib, &change.add)?;
    let tag = named(cib, id)?;
    let members = &mut cib.tags[tag].members;
    let beside = change.before.as_ref().or(change.after.as_ref());
    let is_member = |members: &[Text], id: &String| members.iter().any(|member| **member == **id);
    if let Some(id) = beside.iter().find(|id| change.add.contains(id)) {
        return refuse(format!("`{id}` can't be placed next to itself"));
    }
    // With `before` or `after`, naming a member moves it.
    if beside.is_none()
        && let Some(id) = change.add.iter().find(|id| is_member(members, id))
    {
        return refuse(format!("`{id}` already has this tag"));
    }
    let gone = change.remove.iter().chain(beside);
    if let Some(other) = gone.clone().find(|id| !is_member(members, id)) {
        return refuse(format!("`{other}` doesn't have the tag `{id}`"));
    }
    let moved = change.remove.iter().chain(&change.add);
    let moved: Vec<&String> = moved.collect();
    members.retain(|member| !moved.iter().any(|id| **member == ***id));
    let place = match beside {
        Some(beside) => {
            let place = members.iter().position(|member| **member == **beside);
            let Some(place) = place else {
                return refuse(format!(
                    "`{beside}` is removed, so nothing can be placed next to it"
                ));
            };
            place + usize::from(change.before.is_none())
        }
        None => members.len(),
    };
    members.splice(place..place, change.add.iter().map(Text::from));
    if members.is_empty() {
        return refuse(format!(
            "the tag would be empty: use `ringwright tag delete {id}`"
        ));
    }
    Ok(())
}

/// Deletes tags that no constraint names.
pub fn delete(cib: &mut Cib, ids: &[String]) -> EditResult {
    for id in ids {
        let tag = named(cib, id)?;
        if let [constraint, ..] = constraint::naming(cib, id)[..] {
            return refuse(format!(
                "the constraint `{constraint}` names the tag `{id}`"
            ));
        }
        cib.tags.remove(tag);
    }
    Ok(())
}

/// Returns the position of a tag.
pub fn named(cib: &Cib, id: &str) -> EditResult<usize> {
    let mut known = cib.tags.iter().map(|tag| tag.attrs.id());
    match known.clone().position(|known| known == id) {
        Some(place) => Ok(place),
        None => refuse(format!("no tag `{id}`{}", near::suggest(id, &mut known))),
    }
}

/// Finds the first tag that contains one of the resources `ids`. Returns the ids of the tag and of
/// that resource.
pub(super) fn first_tag_containing<'a>(
    cib: &'a Cib,
    ids: &'a [String],
) -> Option<(&'a str, &'a str)> {
    cib.tags.iter().find_map(|tag| {
        let mut ids = ids.iter().map(String::as_str);
        let member = ids.find(|id| tag.members.iter().any(|member| **member == **id));
        Some((tag.attrs.id(), member?))
    })
}

/// Replaces tags with their resources.
pub fn resolved(cib: &Cib, ids: &[String]) -> Vec<String> {
    let members = |id: &String| match named(cib, id) {
        Ok(tag) => cib.tags[tag]
            .members
            .iter()
            .map(ToString::to_string)
            .collect(),
        Err(_) => vec![id.clone()],
    };
    ids.iter().flat_map(members).collect()
}

fn check_new(cib: &Cib, members: &[String]) -> EditResult {
    for (index, id) in members.iter().enumerate() {
        find::check_exists(cib, id)?;
        if members[..index].contains(id) {
            return refuse(format!("`{id}` is named twice"));
        }
    }
    Ok(())
}
