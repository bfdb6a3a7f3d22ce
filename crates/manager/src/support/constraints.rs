//! Checks constraints for unknown attributes, which make a configuration invalid, and for having no
//! effect, which only causes a warning.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use ringwright_scheduler::cib::{Cib, Constraint};
use ringwright_scheduler::{Options, ineffective_constraints};

/// Attributes of each kind of constraint in Pacemaker's schemas.
fn attributes(constraint: &Constraint) -> &'static [&'static str] {
    match constraint {
        Constraint::Location(_) => &[
            "id",
            "rsc",
            "rsc-pattern",
            "role",
            "score",
            "node",
            "resource-discovery",
            "template",
        ],
        Constraint::Colocation(_) => &[
            "id",
            "rsc",
            "with-rsc",
            "score",
            "score-attribute",
            "score-attribute-mangle",
            "node-attribute",
            "influence",
            "rsc-role",
            "with-rsc-role",
            "rsc-instance",
            "with-rsc-instance",
            "lifetime",
            "template",
            "with-template",
        ],
        Constraint::Order(_) => &[
            "id",
            "first",
            "then",
            "first-action",
            "then-action",
            "first-instance",
            "then-instance",
            "kind",
            "score",
            "symmetrical",
            "require-all",
            "lifetime",
            "template",
        ],
        Constraint::Ticket(_) => &["id", "rsc", "rsc-role", "ticket", "loss-policy", "template"],
    }
}

/// Describes unknown attributes, which would have no effect. Pacemaker's schemas refuse them, too.
pub(crate) fn unknown_attributes(cib: &Cib) -> Vec<String> {
    let mut errors = Vec::new();
    for constraint in &cib.constraints {
        let known = attributes(constraint);
        let unknown = constraint
            .attrs()
            .iter()
            .filter(|(name, _)| !known.contains(name));
        let id = constraint.attrs().id();
        errors.extend(unknown.map(|(name, _)| format!("{id}: unknown attribute {name}")));
    }
    errors
}

/// Describes constraints that do nothing, whatever the state of the cluster.
pub(crate) fn ineffective(cib: &Cib) -> Vec<String> {
    // If the scheduler refuses the configuration, that is reported elsewhere.
    let idle = ineffective_constraints(cib, &Options::default()).unwrap_or_default();
    let lasting = idle.iter().filter(|constraint| !constraint.transient);
    lasting.map(ToString::to_string).collect()
}

#[cfg(test)]
mod tests {
    use ringwright_scheduler::cib::{Colocation, INFINITY, Location, Primitive, Resource};

    use super::*;

    #[test]
    fn unknown_attributes_and_missing_resources_are_reported() {
        let mut cib = Cib::default();
        let dummy = Primitive::new("a", "ocf:heartbeat:Dummy");
        cib.resources.push(Resource::Primitive(dummy));
        let mut location = Location::new("a", "n1", 100);
        location.attrs.set("id", "l");
        location.attrs.set("scor", "5");
        let mut colocation = Colocation::new("a", "b", INFINITY);
        colocation.attrs.set("id", "c");
        cib.constraints = [
            Constraint::Location(location),
            Constraint::Colocation(colocation),
        ]
        .into();
        assert_eq!(unknown_attributes(&cib), ["l: unknown attribute scor"]);
        assert_eq!(
            ineffective(&cib),
            ["c has no effect: no resource is called b"]
        );
    }
}
