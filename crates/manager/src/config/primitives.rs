//! The agent and the meta-attributes of each primitive, read once for each configuration.
//!
//! The scheduler's code evaluates the meta-attributes, so that the manager and the scheduler agree
//! about templates, inheritance, resource defaults, scores and rules. A rule may depend on the
//! date, but this index doesn't. So each attribute is read twice, with all date expressions false
//! and with all of them true, and each field says which of the two values counts.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};

use ringwright_scheduler::cib::Cib;
use ringwright_scheduler::cib::options::LEASE;
use ringwright_scheduler::cib::primitive::{
    agent, base_id, is_inside_unmanaged_parent, primitives,
};
use ringwright_scheduler::cib::value::parse_bool;
use ringwright_scheduler::{Dates, MetaAttributes};

use crate::resource::Agent;

/// A primitive's agent and settings.
#[derive(Debug)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each stands for other meta-attributes"
)]
pub(crate) struct PrimitiveInfo {
    /// `None` if the agent has no valid name.
    pub(crate) agent: Option<Agent>,
    /// True if `target-role` is always `Stopped`.
    pub(crate) is_stopped: bool,
    /// True if `is-managed` or `maintenance` ever forbids starting and stopping the primitive.
    pub(crate) is_unmanaged: bool,
    /// True if a lost node that ran the primitive must be fenced before it starts elsewhere. False
    /// if `requires` is always `nothing` or `quorum`.
    pub(crate) needs_fencing: bool,
    /// True if `requires` is ever set.
    pub(crate) has_requires: bool,
    /// The meta-attribute that asks for a lease, without the sets that only apply at some dates.
    pub(crate) lease: Option<bool>,
    /// True if `remote-node` is ever set.
    pub(crate) is_guest: bool,
    /// True if `provides` or `requires` is ever `unfencing`.
    pub(crate) uses_unfencing: bool,
}

/// The primitives of a configuration, by id.
#[derive(Debug)]
pub(crate) struct PrimitiveIndex(BTreeMap<String, PrimitiveInfo>);

impl PrimitiveIndex {
    pub(crate) fn new(cib: &Cib) -> Self {
        let meta = [false, true].map(|result| MetaAttributes::new(cib, Dates::All(result)));
        let is_one_of = |value: Option<&str>, words: &[&str]| {
            value.is_some_and(|value| words.iter().any(|word| value.eq_ignore_ascii_case(word)))
        };
        let mut all = BTreeMap::new();
        for (primitive, sets) in primitives(cib) {
            let id = primitive.attrs.id();
            let values = |name| meta.each_ref().map(|meta| meta.get(id, name));
            let flags = |name| values(name).map(|value| value.and_then(parse_bool));
            let is = |name, words| values(name).map(|value| is_one_of(value, words));
            all.entry(id.to_string()).or_insert_with(|| PrimitiveInfo {
                agent: agent(cib, primitive).ok(),
                is_stopped: is("target-role", &["stopped"]) == [true; 2],
                is_unmanaged: flags("is-managed").contains(&Some(false))
                    || flags("maintenance").contains(&Some(true))
                    || is_inside_unmanaged_parent(cib, &sets),
                needs_fencing: is("requires", &["nothing", "quorum"]).contains(&false),
                has_requires: values("requires") != [None; 2],
                lease: flags(LEASE)[0],
                is_guest: values("remote-node") != [None; 2],
                uses_unfencing: is("provides", &["unfencing"]).contains(&true)
                    || is("requires", &["unfencing"]).contains(&true),
            });
        }
        Self(all)
    }

    /// Returns the primitive with this id, which may have an instance number, as in `db:1`.
    pub(crate) fn get(&self, id: &str) -> Option<&PrimitiveInfo> {
        self.0.get(base_id(id))
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use super::*;

    const ONLY_DUMMY: &str =
        "<rule id=\"r\" score=\"0\"><rsc_expression id=\"e\" type=\"Dummy\"/></rule>";
    const AT_NIGHT: &str = "<rule id=\"r\" score=\"0\"><date_expression id=\"e\" operation=\"date_spec\">\
<date_spec id=\"s\" hours=\"0-4\"/></date_expression></rule>";

    /// Returns the primitives `a`, a Dummy made from a template, and `b`. The pair is in the
    /// resource defaults with `rule`, or in the template if there is no rule.
    fn index(pair: &str, rule: Option<&str>) -> PrimitiveIndex {
        let (name, value) = pair.split_once('=').unwrap();
        let set = format!(
            "<meta_attributes id=\"m\">{}<nvpair id=\"p\" name=\"{name}\" value=\"{value}\"/></meta_attributes>",
            rule.unwrap_or("")
        );
        let (defaults, template) = rule.map_or(("", &*set), |_| (&*set, ""));
        let text = format!(
            "<cib validate-with=\"pacemaker-3.7\" epoch=\"1\" num_updates=\"0\" admin_epoch=\"0\"><configuration>\
<crm_config/><nodes/><resources><template id=\"t\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\">{template}</template>\
<primitive id=\"a\" template=\"t\"/><primitive id=\"b\" class=\"systemd\" type=\"b\"/></resources><constraints/>\
<rsc_defaults>{defaults}</rsc_defaults></configuration><status/></cib>"
        );
        PrimitiveIndex::new(&Cib::parse("cib.xml", &text).unwrap().cib)
    }

    #[test]
    fn attributes_come_from_defaults_templates_and_rules() {
        type Effect = fn(&PrimitiveInfo) -> bool;
        // The last column tells whether the effect also holds if the pair only applies at night.
        let table: [(&str, Effect, bool); 8] = [
            ("target-role=Stopped", |info| info.is_stopped, false),
            ("is-managed=false", |info| info.is_unmanaged, true),
            ("maintenance=true", |info| info.is_unmanaged, true),
            ("requires=Quorum", |info| !info.needs_fencing, false),
            ("requires=fencing", |info| info.has_requires, true),
            ("requires=unfencing", |info| info.uses_unfencing, true),
            ("provides=unfencing", |info| info.uses_unfencing, true),
            (
                "ringwright-lease=true",
                |info| info.lease == Some(true),
                false,
            ),
        ];
        for (pair, has_effect, at_night) in table {
            for (rule, expected) in [
                (Some(""), [true, true]),
                (Some(ONLY_DUMMY), [true, false]),
                (Some(AT_NIGHT), [at_night; 2]),
                (None, [true, false]),
            ] {
                let index = index(pair, rule);
                let found = ["a", "b"].map(|id| has_effect(index.get(id).unwrap()));
                assert_eq!(found, expected, "{pair} {rule:?}");
            }
        }
    }
}
