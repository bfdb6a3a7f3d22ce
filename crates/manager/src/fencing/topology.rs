//! Reads Pacemaker's `fencing-topology`, which says which devices fence a node together (a level),
//! and which level to try next.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use ringwright_scheduler::cib::{Attrs, Cib};
use ringwright_scheduler::matches_pattern;

/// Returns the levels for the node called `target`, by their index, each with the ids of its
/// devices. Returns `None` if no level is configured for the node.
///
/// Levels that name the node take precedence over levels that match it by a pattern or an
/// attribute. Among the latter, only the first matching pattern or attribute applies.
pub(super) fn levels(cib: &Cib, target: &str) -> Option<BTreeMap<u32, Vec<String>>> {
    let all = &cib.fencing_topology;
    let names = |level: &Attrs| {
        level
            .get("target")
            .is_some_and(|name| name.eq_ignore_ascii_case(target))
    };
    let attribute = |name: &str| {
        let mut nodes = cib.nodes.iter();
        let node = nodes.find(|node| node.attrs.get("uname") == Some(target))?;
        node.attributes.iter().find_map(|set| set.get(name))
    };
    let describes =
        |level: &Attrs| match (level.get("target-pattern"), level.get("target-attribute")) {
            (Some(pattern), _) => matches_pattern(pattern, target),
            (None, Some(name)) => level
                .get("target-value")
                .is_some_and(|value| attribute(name) == Some(value)),
            _ => false,
        };
    let mut attrs = all.iter().map(|level| &level.attrs);
    let criteria = |level: &Attrs| {
        ["target-pattern", "target-attribute", "target-value"]
            .map(|key| level.get(key).map(String::from))
    };
    let meant: Vec<&Attrs> = if attrs.clone().any(names) {
        attrs.filter(|level| names(level)).collect()
    } else {
        let first = criteria(attrs.find(|level| describes(level))?);
        let all = all.iter().map(|level| &level.attrs);
        all.filter(|level| criteria(level) == first && !names(level))
            .collect()
    };
    let mut levels: BTreeMap<u32, Vec<String>> = BTreeMap::new();
    for level in meant {
        let index = level.get("index").and_then(|index| index.parse().ok());
        // Pacemaker only allows the indexes 1 to 9.
        if let Some(index) = index.filter(|index| (1..10).contains(index)) {
            let devices = level.get("devices").unwrap_or("").split(',');
            let devices = devices.map(str::trim).filter(|id| !id.is_empty());
            levels
                .entry(index)
                .or_default()
                .extend(devices.map(String::from));
        }
    }
    Some(levels)
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use super::*;

    fn devices_by_level(target: &str, levels_xml: &str) -> Option<Vec<Vec<String>>> {
        let text = format!(
            "<cib validate-with=\"pacemaker-3.7\" epoch=\"1\" num_updates=\"0\" admin_epoch=\"0\"><configuration><crm_config/>\
<nodes><node id=\"1\" uname=\"n1\"><instance_attributes id=\"a\"><nvpair id=\"b\" name=\"rack\" value=\"7\"/></instance_attributes>\
</node></nodes><resources/><constraints/><fencing-topology>{levels_xml}</fencing-topology></configuration><status/></cib>"
        );
        let levels = levels(&Cib::parse("cib.xml", &text).unwrap().cib, target);
        levels.map(|levels| levels.into_values().collect())
    }

    #[test]
    fn levels_are_ordered_and_names_outrank_patterns() {
        let levels = "<fencing-level id=\"a\" target-pattern=\"n[0-9]\" index=\"1\" devices=\"p\"/>\
<fencing-level id=\"b\" target=\"N1\" index=\"2\" devices=\"d3\"/><fencing-level id=\"c\" target=\"n1\" index=\"1\" devices=\"d1, d2\"/>";
        let expected = |levels: &[&[&str]]| {
            let level = |ids: &&[&str]| ids.iter().map(|id| String::from(*id)).collect();
            Some(levels.iter().map(level).collect::<Vec<Vec<String>>>())
        };
        assert_eq!(
            devices_by_level("n1", levels),
            expected(&[&["d1", "d2"], &["d3"]])
        );
        assert_eq!(devices_by_level("n2", levels), expected(&[&["p"]]));
        assert_eq!(devices_by_level("other", levels), None);
        let rack = "<fencing-level id=\"a\" target-attribute=\"rack\" target-value=\"7\" index=\"1\" devices=\"pdu\"/>";
        assert_eq!(devices_by_level("n1", rack), expected(&[&["pdu"]]));
        assert_eq!(devices_by_level("n2", rack), None);
    }
}
