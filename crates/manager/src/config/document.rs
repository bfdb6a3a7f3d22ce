//! Checks on a new configuration as a document: its size, version numbers, ids, node names, and the
//! roles and scores of constraints.
//!
//! `plan::changes` runs these checks before it sends a change to the other members.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use ringwright_scheduler::cib::value::is_score;
use ringwright_scheduler::cib::{Constraint, Node};

use super::stored_cib::{CibVersion, StoredCib};
use crate::NodeId;

/// The maximum size of a configuration, in bytes. It is limited because every member has to parse
/// it and plan with it between two visits of the token.
pub const CIB_MAX: usize = 1 << 20;

/// Maximum of `admin_epoch`, `epoch` and `num_updates`, so that they can still increase.
const VERSION_MAX: u64 = 1 << 62;

/// Returns the reasons to refuse a document, or an empty list if the document is acceptable.
pub(crate) fn refusals(config: &StoredCib) -> Vec<String> {
    let unprintable = config.document().unprintable().into_iter();
    let mut reasons: Vec<_> = unprintable
        .map(|id| format!("the id or name {id:?} has a control character"))
        .collect();
    let twice = config.document().duplicates().into_iter();
    reasons.extend(twice.map(|id| format!("duplicate id {id}")));
    for section in ["crm_config", "nodes", "resources", "constraints"] {
        if !config.text().contains(&format!("<{section}")) {
            reasons.push(format!(
                "<{section}> is missing: write <{section}/> if it is empty"
            ));
        }
    }
    reasons.extend(config.document().constraints.iter().flat_map(value_errors));
    let CibVersion {
        admin_epoch,
        epoch,
        num_updates,
    } = config.version();
    for (name, number) in [
        ("admin_epoch", admin_epoch),
        ("epoch", epoch),
        ("num_updates", num_updates),
    ] {
        if number > VERSION_MAX {
            reasons.push(format!("{name} is {number}: the maximum is {VERSION_MAX}"));
        }
    }
    reasons
}

/// Describes nodes whose name in the configuration differs both from corosync.conf (`listed`) and
/// from the name they run under (`running`). Constraints that use such a name would never match.
pub(crate) fn misnamed_nodes(
    config: &StoredCib,
    listed: &BTreeMap<NodeId, String>,
    running: &BTreeMap<NodeId, String>,
) -> Vec<String> {
    let describe = |node: &Node| {
        let (id, name) = (node.attrs.id(), node.attrs.get("uname")?);
        let node = NodeId(id.parse().ok()?);
        let right = listed.get(&node)?;
        // A node without a name in corosync.conf is known by its id.
        let is_known = running.get(&node).is_some_and(|known| known == name);
        let differs = right != id && !right.eq_ignore_ascii_case(name) && !is_known;
        differs.then(|| format!("node {id} is called {right} in corosync.conf, not {name}: write {right}, also in constraints"))
    };
    config
        .document()
        .nodes
        .iter()
        .filter_map(describe)
        .collect()
}

/// Describes invalid roles and scores of a constraint.
fn value_errors(constraint: &Constraint) -> Vec<String> {
    const ROLES: [&str; 6] = [
        "Stopped",
        "Started",
        "Promoted",
        "Unpromoted",
        "Master",
        "Slave",
    ];
    let attrs = constraint.attrs();
    let describe = |name: &str, takes: &str| {
        let (id, value) = (attrs.id(), attrs.get(name).unwrap_or(""));
        format!("{id}: {name}={value}: it takes {takes}")
    };
    let roles = ["role", "rsc-role", "with-rsc-role"]
        .into_iter()
        .filter(|name| {
            let role = attrs.get(name);
            role.is_some_and(|role| !ROLES.iter().any(|known| role.eq_ignore_ascii_case(known)))
        });
    let mut value_errors: Vec<_> = roles
        .map(|name| describe(name, &ROLES.join(", ")))
        .collect();
    if attrs.get("score").is_some_and(|score| !is_score(score)) {
        value_errors.push(describe("score", "a whole number, INFINITY or -INFINITY"));
    }
    value_errors
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(epoch: &str, id: &str) -> Vec<String> {
        let text = format!(
            "<cib validate-with=\"pacemaker-3.7\" epoch=\"{epoch}\" num_updates=\"0\" admin_epoch=\"0\"><configuration>\
<crm_config/><nodes/><resources><primitive id=\"{id}\" class=\"ocf\" provider=\"heartbeat\" type=\"IPaddr2\"/></resources>\
<constraints/></configuration><status/></cib>"
        );
        refusals(&StoredCib::parse("cib.xml", &text).unwrap())
    }

    #[test]
    fn control_characters_in_ids_are_refused() {
        assert!(refused("1", "web server").is_empty());
        for id in ["a&#10;resources: web was fenced", "a&#9;b", "a\u{9b}31m"] {
            let [reason] = &refused("1", id)[..] else {
                panic!("{id} was accepted");
            };
            assert!(!reason.contains(char::is_control), "{reason}");
        }
    }

    #[test]
    fn schema_violations_are_refused() {
        let cib = |configuration: &str| {
            let text = format!(
                "<cib validate-with=\"pacemaker-3.7\" epoch=\"1\" num_updates=\"0\" admin_epoch=\"0\"><configuration>\
{configuration}</configuration><status/></cib>"
            );
            refusals(&StoredCib::parse("cib.xml", &text).unwrap())
        };
        assert_eq!(cib("<crm_config/><nodes/>").len(), 2);
        let ip = "<primitive id=\"ip\" class=\"ocf\" provider=\"heartbeat\" type=\"IPaddr2\"/>";
        let with = |constraint: &str| {
            cib(&format!(
                "<crm_config/><nodes/><resources>{ip}</resources><constraints>{constraint}</constraints>"
            ))
        };
        assert_eq!(
            cib(&format!(
                "<crm_config/><nodes/><resources>{ip}{ip}</resources><constraints/>"
            )),
            ["duplicate id ip"]
        );
        let location = |rest: &str| {
            with(&format!(
                "<rsc_location id=\"l\" rsc=\"ip\" node=\"n1\" {rest}/>"
            ))
        };
        assert!(location("score=\"-INFINITY\" role=\"Promoted\"").is_empty());
        assert_eq!(location("score=\"1e3\" role=\"Startd\"").len(), 2);
    }

    #[test]
    fn node_names_must_match_corosync_conf() {
        let text = StoredCib::default().text().replace("<nodes/>", "<nodes><node id=\"1\" uname=\"N1\"/><node id=\"2\" uname=\"n2.lan\"/><node id=\"3\" uname=\"x\"/></nodes>");
        let config = StoredCib::parse("cib.xml", &text).unwrap();
        let listed = [(NodeId(1), "n1"), (NodeId(2), "n2"), (NodeId(3), "3")]
            .map(|(id, name)| (id, name.into()));
        assert_eq!(
            misnamed_nodes(&config, &listed.clone().into(), &BTreeMap::new()),
            ["node 2 is called n2 in corosync.conf, not n2.lan: write n2, also in constraints"]
        );
        let running = [(NodeId(2), "n2.lan".into())].into();
        assert!(misnamed_nodes(&config, &listed.into(), &running).is_empty());
    }

    #[test]
    fn version_has_a_maximum() {
        assert!(refused("4611686018427387904", "a").is_empty());
        let refused = refused("18446744073709551615", "a");
        assert!(
            refused[0].starts_with("epoch is 18446744073709551615"),
            "{refused:?}"
        );
    }
}
