//! Adds, removes and lists fencing levels, with the syntax of `pcs stonith level`.
//!
//! A level is a list of fence devices that must all succeed to fence a node. The levels of a node
//! are tried in ascending order until one succeeds.

use super::ids::Ids;
use super::{EditResult, find, refuse};
use crate::cib::{Attrs, Cib, FencingLevel, near};

/// The XML attributes that select the nodes to which a level applies, with their values.
type Target = Vec<(&'static str, String)>;

/// Parses the target of a level: a node's name, also after `%` or `node%`, `regexp%PATTERN` or
/// `attrib%NAME=VALUE`.
fn target(word: &str) -> EditResult<Target> {
    match word.split_once('%') {
        Some(("regexp", pattern)) => Ok(vec![("target-pattern", pattern.to_owned())]),
        Some(("attrib", pair)) => match pair.split_once('=') {
            Some((name, value)) => Ok(vec![
                ("target-attribute", name.to_owned()),
                ("target-value", value.to_owned()),
            ]),
            None => refuse(format!("`{word}`: expected attrib%NAME=VALUE")),
        },
        Some(("" | "node", name)) => Ok(vec![("target", name.to_owned())]),
        _ => Ok(vec![("target", word.to_owned())]),
    }
}

/// A filter for fencing levels. A level matches if it agrees with every field that is set.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Levels {
    /// The number of the level.
    index: Option<String>,
    /// The nodes to which the level applies; empty matches any.
    target: Target,
    /// The complete list of the level's devices, separated by commas.
    devices: Option<String>,
}

impl Levels {
    /// Parses `[target TARGET] [stonith DEVICE…]`. Without these keywords, the first word may be a
    /// target or a device, so both interpretations are returned. As in pcs, the caller uses the
    /// first interpretation that matches an existing fencing level.
    pub fn read(index: Option<u32>, words: &[String]) -> EditResult<Vec<Self>> {
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let meanings = match &words[..] {
            [] => vec![(None, &[][..])],
            ["target", word] => vec![(Some(*word), &[][..])],
            ["target", word, "stonith", devices @ ..] if !devices.is_empty() => {
                vec![(Some(*word), devices)]
            }
            ["stonith", devices @ ..] if !devices.is_empty() => vec![(None, devices)],
            ["target" | "stonith", ..] => {
                return refuse("expected [target TARGET] [stonith DEVICE…]");
            }
            [word, devices @ ..] => vec![(Some(*word), devices), (None, &words)],
        };
        let levels = meanings.into_iter().map(|(word, devices)| {
            Ok(Self {
                index: index.map(|index| index.to_string()),
                target: word.map(target).transpose()?.unwrap_or_default(),
                devices: (!devices.is_empty()).then(|| devices.join(",")),
            })
        });
        levels.collect()
    }

    fn has(&self, FencingLevel { attrs }: &FencingLevel) -> bool {
        let is = |name, wanted: &Option<String>| {
            wanted.is_none() || attrs.get(name) == wanted.as_deref()
        };
        let mut target = self.target.iter();
        is("index", &self.index)
            && is("devices", &self.devices)
            && target.all(|(name, value)| attrs.get(name) == Some(value))
    }
}

/// Adds the level `index` with these devices for the target `word`. With `force`, the node and the
/// devices needn't exist.
pub fn add_level(
    cib: &mut Cib,
    index: u32,
    word: &str,
    devices: &[String],
    force: bool,
) -> EditResult {
    // pcs accepts levels above 9, but Pacemaker's fencer ignores them.
    if !(1..10).contains(&index) {
        return refuse(format!("level {index}: expected a number from 1 to 9"));
    }
    let target = target(word)?;
    let devices: Vec<&str> = devices.iter().flat_map(|word| word.split(',')).collect();
    if !force {
        if let [("target", node)] = &target[..] {
            find::node(cib, node)?;
        }
        devices
            .iter()
            .try_for_each(|device| check_exists(cib, device))?;
    }
    let new = Levels {
        index: Some(index.to_string()),
        target,
        devices: Some(devices.join(",")),
    };
    if cib.fencing_topology.iter().any(|level| new.has(level)) {
        return refuse(format!("{word} already has this level {index}"));
    }
    let mut attrs = Attrs::default();
    // As in pcs, invalid characters are removed from the id.
    let (_, name) = &new.target[0];
    let id = Ids::new(cib).unused_id(&format!("fl-{name}-{index}"));
    attrs.set("id", &id);
    attrs.set("index", &index.to_string());
    attrs.set("devices", &devices.join(","));
    for (name, value) in &new.target {
        attrs.set(name, value);
    }
    cib.fencing_topology.push(FencingLevel { attrs });
    Ok(())
}

/// Checks that a fence device exists.
pub fn check_exists(cib: &Cib, id: &str) -> EditResult {
    let known = devices_of(cib);
    if known.iter().any(|device| device == id) {
        return Ok(());
    }
    let near = near::suggest(id, known.iter().map(String::as_str));
    refuse(format!("no fence device named `{id}`{near}"))
}

/// Removes a device from all levels; returns the ids of levels that had no other device and were
/// deleted.
pub(super) fn remove_references(cib: &mut Cib, device: &str) -> Vec<String> {
    let mut gone = Vec::new();
    cib.fencing_topology.retain_mut(|FencingLevel { attrs }| {
        let devices = attrs.get("devices").unwrap_or("");
        let left: Vec<&str> = devices
            .split(',')
            .filter(|id| id.trim() != device)
            .collect();
        let left = left.join(",");
        if left.is_empty() {
            gone.push(attrs.id().to_owned());
        } else if left != devices {
            attrs.set("devices", &left);
        }
        !left.is_empty()
    });
    gone
}

/// Changes the id of a device in all levels.
pub(super) fn rename(cib: &mut Cib, old: &str, new: &str) {
    for FencingLevel { attrs } in &mut cib.fencing_topology {
        let devices = attrs.get("devices").unwrap_or("").split(',');
        let devices: Vec<_> = devices
            .map(|id| if id.trim() == old { new } else { id })
            .collect();
        attrs.set("devices", &devices.join(","));
    }
}

/// Removes the levels that match one of the filters `meanings`, using the first filter that matches
/// any. Returns how many were removed.
pub fn remove_levels(cib: &mut Cib, meanings: &[Levels]) -> usize {
    let count = cib.fencing_topology.len();
    for levels in meanings {
        // A later interpretation is only tried if no earlier one has matched a level.
        if cib.fencing_topology.len() == count {
            cib.fencing_topology.retain(|level| !levels.has(level));
        }
    }
    count - cib.fencing_topology.len()
}

/// Returns the errors in all levels: devices and nodes that don't exist.
pub fn verify_levels(cib: &Cib) -> Vec<String> {
    let mistakes = cib
        .fencing_topology
        .iter()
        .flat_map(|FencingLevel { attrs }| {
            let devices = attrs.get("devices").unwrap_or_default().split(',');
            let devices = devices.map(|device| check_exists(cib, device.trim()));
            let node = attrs.get("target").map(|node| find::node(cib, node));
            let mistakes = devices.chain(node).filter_map(Result::err);
            mistakes.map(|mistake| format!("{}: {mistake}", attrs.id()))
        });
    mistakes.collect()
}

/// Lists every level with its target, number and devices.
pub fn levels(cib: &Cib) -> Vec<String> {
    let mut levels: Vec<String> = cib
        .fencing_topology
        .iter()
        .map(|FencingLevel { attrs }| {
            let get = |name| attrs.get(name).unwrap_or("");
            let target = match (attrs.get("target"), attrs.get("target-pattern")) {
                (Some(name), _) => name.to_owned(),
                (None, Some(pattern)) => format!("regexp%{pattern}"),
                (None, None) => {
                    format!("attrib%{}={}", get("target-attribute"), get("target-value"))
                }
            };
            format!(
                "{target} level {}: {}",
                get("index"),
                get("devices").replace(',', " ")
            )
        })
        .collect();
    levels.sort();
    levels
}

fn devices_of(cib: &Cib) -> Vec<String> {
    let ids = find::ids(cib)
        .into_iter()
        .map(str::to_owned)
        .collect::<Vec<_>>();
    let mut copy = cib.clone();
    let is_device = |id: &String| {
        let found = find::resource(&mut copy, id);
        matches!(found, Ok(find::ResourceMut::Primitive(p)) if p.attrs.get("class") == Some("stonith"))
    };
    ids.into_iter().filter(is_device).collect()
}
