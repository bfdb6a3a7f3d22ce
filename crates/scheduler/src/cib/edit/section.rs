//! Extracts, replaces and merges the top-level sections of a configuration, such as `resources` and
//! `constraints`. The sections have the names that `pcs cluster cib scope=` uses.

use super::{EditResult, refuse};
use crate::cib::{Cib, near};

const SECTIONS: [&str; 10] = [
    "acls",
    "alerts",
    "constraints",
    "crm_config",
    "fencing-topology",
    "nodes",
    "op_defaults",
    "resources",
    "rsc_defaults",
    "tags",
];

/// Returns the sections that a scope stands for: all for `configuration`.
pub fn of_scope(scope: &str) -> EditResult<Vec<&'static str>> {
    let wanted = |name: &&str| scope == "configuration" || *name == scope;
    let found: Vec<&str> = SECTIONS.into_iter().filter(wanted).collect();
    if found.is_empty() {
        let near = near::suggest(scope, SECTIONS);
        return refuse(format!("no section `{scope}`{near}"));
    }
    Ok(found)
}

/// Replaces a section of `to` with that of `from`.
pub fn copy(section: &str, from: &Cib, to: &mut Cib) {
    let from = from.clone();
    match section {
        "acls" => to.acls = from.acls,
        "alerts" => to.alerts = from.alerts,
        "constraints" => to.constraints = from.constraints,
        "crm_config" => to.crm_config = from.crm_config,
        "fencing-topology" => to.fencing_topology = from.fencing_topology,
        "nodes" => to.nodes = from.nodes,
        "op_defaults" => to.op_defaults = from.op_defaults,
        "resources" => (to.resources, to.templates) = (from.resources, from.templates),
        "rsc_defaults" => to.rsc_defaults = from.rsc_defaults,
        "tags" => to.tags = from.tags,
        _ => {}
    }
}

/// A three-way merge: copies each section that differs between `before` and `after` into `cib`.
/// Fails if `cib` has a different change in the same section.
pub fn merge(before: &Cib, after: &Cib, cib: &mut Cib) -> EditResult {
    let is_same = |section: &str, one: &Cib, other: &Cib| {
        let mut copied = other.clone();
        copy(section, one, &mut copied);
        copied == *other
    };
    for section in SECTIONS {
        // Either the caller hasn't changed this section, or `cib` has the same change already.
        if is_same(section, before, after) || is_same(section, after, cib) {
            continue;
        }
        if !is_same(section, before, cib) {
            return refuse(format!(
                "the section `{section}` was changed concurrently: get the configuration and change it again"
            ));
        }
        copy(section, after, cib);
    }
    Ok(())
}

/// Returns a section as XML, as it is written in the whole document.
pub fn xml(cib: &Cib, scope: &str) -> String {
    let xml = cib.to_xml();
    let begins = |line: &&str| {
        let rest = line
            .trim_start()
            .strip_prefix('<')
            .and_then(|line| line.strip_prefix(scope));
        rest.is_some_and(|rest| rest.starts_with([' ', '>', '/']))
    };
    let Some(first) = xml.lines().find(begins) else {
        return format!("<{scope}/>\n");
    };
    let indent = first.len() - first.trim_start().len();
    let lines = xml.lines().skip_while(|line| !begins(line));
    let mut section = String::new();
    for line in lines {
        section += &line[indent..];
        section.push('\n');
        if line.ends_with(&format!("</{scope}>")) || line == first && line.ends_with("/>") {
            break;
        }
    }
    section
}
