//! Formats the configuration of resources for `ringwright resource config`, and the defaults, in
//! the layout of `pcs resource config`.

use ringwright_scheduler::cib::{Attrs, Cib, NvSet, Operation, Primitive, Resource};

use super::outline::Outline;
use super::rule::format_set_attributes;

/// Formats the resources with these ids. Without ids, formats all fence devices if `devices` is
/// set, and otherwise all other resources. The error is the first id that doesn't exist.
pub(crate) fn definitions(cib: &Cib, ids: &[String], devices: bool) -> Result<String, String> {
    let mut text = Outline::default();
    if ids.is_empty() {
        let of_kind = |it: &&Resource| is_device(it) == devices;
        let mut all: Vec<&Resource> = cib.resources.iter().filter(of_kind).collect();
        all.sort_by_key(|it| match it {
            Resource::Primitive(_) => 0,
            Resource::Group(_) => 1,
            Resource::Clone(_) => 2,
            Resource::Bundle(_) => 3,
        });
        for it in all {
            text.resource(it);
        }
    }
    for id in ids {
        let found = cib.resources.iter().any(|it| text.find(it, id));
        if !found {
            return Err(id.clone());
        }
    }
    Ok(text.out)
}

/// Formats defaults, like `pcs resource defaults config --full`.
pub(crate) fn defaults(sets: &[NvSet]) -> String {
    let mut text = Outline::default();
    for set in sets {
        let id = set.attrs.id();
        text.line(&format!(
            "Meta Attrs: {id}{}",
            format_set_attributes(&set.attrs, &["score"])
        ));
        text.write_indented(|text| {
            text.pairs(set);
            set.rule.iter().for_each(|rule| text.rule(rule));
        });
    }
    if text.out.is_empty() {
        text.line("No defaults set");
    }
    text.out
}

fn is_device(resource: &Resource) -> bool {
    matches!(resource, Resource::Primitive(it) if it.attrs.get("class") == Some("stonith"))
}

impl Outline {
    fn named(&mut self, kind: &str, attrs: &Attrs, more: &str) {
        self.title(&format!("{kind}: {}", attrs.id()), more);
    }

    /// Writes the resource with this id, if it is `resource` or one of its members.
    fn find(&mut self, resource: &Resource, id: &str) -> bool {
        if resource.attrs().id() == id {
            self.resource(resource);
            return true;
        }
        match resource {
            Resource::Primitive(_) => false,
            Resource::Group(group) => {
                let mut members = group.members.iter();
                let member = members.find(|it| it.attrs.id() == id);
                member.inspect(|it| self.primitive(it)).is_some()
            }
            Resource::Clone(clone) => self.find(&clone.child, id),
            Resource::Bundle(bundle) => {
                let inner = bundle.primitive.as_ref();
                let inner = inner.filter(|it| it.attrs.id() == id);
                inner.inspect(|it| self.primitive(it)).is_some()
            }
        }
    }

    fn resource(&mut self, resource: &Resource) {
        match resource {
            Resource::Primitive(primitive) => return self.primitive(primitive),
            Resource::Group(group) => {
                self.named("Group", &group.attrs, "");
                self.depth += 1;
                self.sets("Attributes", &group.params);
                self.sets("Meta Attributes", &group.meta);
                group.members.iter().for_each(|it| self.primitive(it));
            }
            Resource::Clone(clone) => {
                self.named("Clone", &clone.attrs, "");
                self.depth += 1;
                self.sets("Attributes", &clone.params);
                self.sets("Meta Attributes", &clone.meta);
                self.resource(&clone.child);
            }
            Resource::Bundle(bundle) => {
                self.named("Bundle", &bundle.attrs, "");
                self.depth += 1;
                self.sets("Meta Attributes", &bundle.meta);
                bundle.primitive.iter().for_each(|it| self.primitive(it));
            }
        }
        self.depth -= 1;
    }

    fn primitive(&mut self, primitive: &Primitive) {
        let part = |name| {
            let value = primitive.attrs.get(name)?;
            Some(format!("{name}={value}"))
        };
        let agent: Vec<String> = ["class", "provider", "type"]
            .into_iter()
            .filter_map(part)
            .collect();
        let agent = format!(" ({})", agent.join(" "));
        self.named("Resource", &primitive.attrs, &agent);
        self.depth += 1;
        self.sets("Attributes", &primitive.params);
        self.sets("Meta Attributes", &primitive.meta);
        self.sets("Utilization", &primitive.utilization);
        if !primitive.operations.is_empty() {
            self.line("Operations:");
            self.depth += 1;
            let mut operations: Vec<&Operation> = primitive.operations.iter().collect();
            operations.sort_by_key(|it| it.attrs.get("name").map(str::to_owned));
            for it in operations {
                self.operation(it);
            }
            self.depth -= 1;
        }
        self.depth -= 1;
    }

    fn operation(&mut self, operation: &Operation) {
        let name = operation.attrs.get("name").unwrap_or_default();
        self.line(&format!("{name}: {}", operation.attrs.id()));
        self.depth += 1;
        let (first, others): (Vec<_>, Vec<_>) = operation
            .attrs
            .iter()
            .filter(|(name, _)| !matches!(*name, "id" | "name"))
            .partition(|(name, _)| *name == "interval");
        for (name, value) in first.into_iter().chain(others) {
            self.line(&format!("{name}={value}"));
        }
        let sets = operation.params.iter().chain(&operation.meta);
        sets.for_each(|it| self.pairs(it));
        self.depth -= 1;
    }

    fn sets(&mut self, title: &str, sets: &[NvSet]) {
        for set in sets.iter().filter(|set| !set.pairs.is_empty()) {
            let ruled = if set.rule.is_some() { " (by rule)" } else { "" };
            self.line(&format!("{title}: {}{ruled}", set.attrs.id()));
            self.depth += 1;
            self.pairs(set);
            self.depth -= 1;
        }
    }

    fn pairs(&mut self, set: &NvSet) {
        let mut pairs: Vec<_> = set
            .pairs
            .iter()
            .filter_map(|it| Some((it.get("name")?, it.get("value")?)))
            .collect();
        pairs.sort_unstable();
        for (name, value) in pairs {
            self.line(&format!("{name}={value}"));
        }
    }
}
