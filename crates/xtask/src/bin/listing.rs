//! `listing DOCS OUTPUT`: lists the API of each promised crate, with what it re-exports, from
//! rustdoc's JSON in the directory `DOCS`. It fails if that API names an internal type.
//! `cargo xtask api` runs it.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use public_api::PublicItem;
use serde_json::Value;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

/// The crates whose API is promised.
const PROMISED: [&str; 3] = ["ringwright", "ringwright_node", "ringwright_turmoil"];

/// Returns a crate's public items, and rustdoc's JSON.
fn read(docs: &Path, name: &str) -> Result<(Vec<PublicItem>, Value)> {
    let path = docs.join(format!("{name}.json"));
    let json = fs::read(&path).map_err(|error| format!("{}: {error}", path.display()))?;
    let builder = public_api::Builder::from_rustdoc_json(path)
        .omit_blanket_impls(true)
        .omit_auto_trait_impls(true);
    Ok((
        builder.build()?.into_items().collect(),
        serde_json::from_slice(&json)?,
    ))
}

/// Returns the entries of one of rustdoc's tables.
fn entries(table: &Value) -> impl Iterator<Item = (&String, &Value)> {
    table.as_object().into_iter().flatten()
}

/// Returns the item with this path of its definition, and its fields, variants and methods.
fn definition(docs: &Path, path: &Value) -> Result<Vec<PublicItem>> {
    let (mut items, json) = read(docs, path[0].as_str().ok_or("a path is empty")?)?;
    let (id, _) = entries(&json["paths"])
        .find(|(_, it)| it["path"] == *path)
        .ok_or(format!("{path} is hidden"))?;
    let mut ids = BTreeSet::from([id.parse::<u32>()?]);
    while let Some(part) = items.iter().find(|it| {
        !ids.contains(&it.id().0) && it.parent_id().is_some_and(|id| ids.contains(&id.0))
    }) {
        ids.insert(part.id().0);
    }
    items.retain(|it| ids.contains(&it.id().0));
    Ok(items)
}

/// Returns a promised crate's listing.
fn list(docs: &Path, name: &str) -> Result<String> {
    let (mut items, json) = read(docs, name)?;
    // rustdoc keeps the re-exports of private modules too, and marks these modules as stripped.
    let modules = entries(&json["index"]).map(|(_, it)| &it["inner"]["module"]);
    let targets = modules
        .filter(|module| module["is_stripped"] == false)
        .flat_map(|module| module["items"].as_array().into_iter().flatten())
        .map(|id| &json["index"][id.to_string()]["inner"]["use"]["id"])
        .map(|id| &json["paths"][id.to_string()]["path"]);
    let mut foreign: Vec<_> = targets
        .filter(|path| path.is_array() && path[0] != name)
        .collect();
    foreign.sort_by_key(ToString::to_string);
    for path in &foreign {
        items.extend(definition(docs, path)?);
    }
    // The methods of a trait's implementation only repeat the trait.
    let is_trait_impl =
        |it: &&PublicItem| it.to_string().starts_with("impl") && it.to_string().contains(" for ");
    let mut lines = Vec::new();
    let mut trait_impl = None;
    for item in &items {
        let line = item.to_string();
        if is_trait_impl(&item) {
            trait_impl = Some(item.id());
        } else if item.parent_id() == trait_impl && line.starts_with("pub fn") {
            continue;
        }
        // rustdoc also shows a conversion into an internal type beside its source.
        if !line.ends_with(" for ringwright_totem::NodeEntry") {
            lines.push(line + "\n");
        }
    }
    let is_promised = |word: &str| {
        let (origin, rest) = word.split_once("::").unwrap_or((name, ""));
        let has_name = |path: &Value| {
            path.as_array()
                .and_then(|it| it.last())
                .is_some_and(|last| rest.split(':').any(|it| last == it))
        };
        origin == name
            || !origin.starts_with("ringwright")
            // A test of `ringwright` names these types by that crate, whose listing has them.
            || ["builder::Builder", "node::Node", "error::Ended"]
                .iter()
                .any(|it| word.strip_prefix("ringwright::") == Some(it))
            || foreign
                .iter()
                .any(|path| path[0] == origin && has_name(path))
    };
    let leaks = lines.iter().filter(|line| {
        !line
            .split(|it: char| !it.is_alphanumeric() && !"_:".contains(it))
            .all(is_promised)
    });
    match leaks.inspect(|line| eprint!("{line}")).count() {
        0 => Ok(lines.concat()),
        _ => Err(format!("these items of {name} name types that it doesn't export").into()),
    }
}

fn main() -> Result<()> {
    let [docs, output] = &std::env::args_os()
        .skip(1)
        .map(PathBuf::from)
        .collect::<Vec<_>>()[..]
    else {
        return Err("usage: listing DOCS OUTPUT".into());
    };
    for name in PROMISED {
        fs::write(
            output.join(name.replace("ringwright_", "") + ".txt"),
            list(docs, name)?,
        )?;
    }
    Ok(())
}
