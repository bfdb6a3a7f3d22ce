//! Rejects the elements and options that Pacemaker's schema 4.0 has removed. This only applies to a
//! configuration that declares that schema; see the module `upgrade` for older ones.

use alloc::format;
use alloc::string::{String, ToString};

use crate::cib::xml::{Diagnostic, Element};

/// Removed attributes, by element.
const ATTRIBUTES: [(&str, &str); 5] = [
    ("date_spec", "moon"),
    ("docker", "masters"),
    ("op", "can_fail"),
    ("op", "role_after_failure"),
    ("podman", "masters"),
];

/// Removed options and meta attributes.
const NAMES: [&str; 7] = [
    "can_fail",
    "crmd-finalization-timeout",
    "crmd-integration-timeout",
    "crmd-transition-delay",
    "remove-after-stop",
    "restart-type",
    "role_after_failure",
];

/// Checks an element and all its descendants.
///
/// # Errors
///
/// Fails at the first outdated part, and names it.
pub(super) fn reject(file: &str, element: &Element) -> Result<(), Diagnostic> {
    if let Some(what) = outdated(element) {
        let message = format!("schema 4.0 doesn't allow {what}");
        return Err(Diagnostic::error(
            file,
            element.attrs.place,
            "outdated",
            message,
        ));
    }
    element
        .children
        .iter()
        .try_for_each(|child| reject(file, child))
}

fn outdated(element: &Element) -> Option<String> {
    let value = |name: &str| element.attrs.get(name);
    let removed = ATTRIBUTES
        .iter()
        .find(|(of, name)| *of == &*element.name && value(name).is_some());
    if let Some((_, name)) = removed {
        return Some(format!("`{name}` in <{}>", element.name));
    }
    match &*element.name {
        "master" | "lifetime" | "rkt" => Some(format!("<{}>", element.name)),
        "rsc_location" if element.named("rule").count() > 1 => {
            Some("several rules in one <rsc_location>".to_string())
        }
        "node" if value("type") == Some("ping") => Some("nodes of the type `ping`".to_string()),
        "primitive" | "template" => {
            let class = value("class").filter(|class| matches!(*class, "nagios" | "upstart"));
            class.map(|class| format!("resources of the class `{class}`"))
        }
        "fencing-level" => {
            let index = value("index").filter(|index| index.parse::<u32>().is_ok_and(|n| n > 9));
            index.map(|index| format!("the index {index} of a <fencing-level>"))
        }
        "nvpair" => outdated_pair(element),
        _ => None,
    }
}

fn outdated_pair(element: &Element) -> Option<String> {
    let (name, value) = (element.attrs.get("name"), element.attrs.get("value"));
    if element.attrs.get("id-ref").is_some() {
        return name.map(|_| "an <nvpair> with both `id-ref` and `name`".to_string());
    }
    let name = name?;
    match value {
        None => Some(format!("`{name}` without a value")),
        Some("poweroff") if name == "stonith-action" => Some(format!("`{name}=poweroff`")),
        _ if NAMES.contains(&name) => Some(format!("`{name}`")),
        _ => None,
    }
}
