//! Parses a text in crmsh's syntax, and adds the elements that it defines to a configuration.
//!
//! The text is split into statements by the module `words`. This module handles nodes, resources
//! and options, and delegates constraints, rules and alerts to their own modules.

use super::change::{COMMANDS, change};
use super::names::UsedIds;
use super::normalize::is_same;
use super::words::{Statement, Words, statements};
use super::{element, relation};
use crate::cib::edit::EditError;
use crate::cib::{
    Attrs, Bundle, Cib, Clone, Constraint, Element, FencingLevel, Group, Node, NvSet, Primitive,
    Resource, Tag, Text,
};

/// Agents with the provider `pacemaker`, which crmsh accepts without it. The default provider is
/// `heartbeat`.
const PACEMAKER_AGENTS: [&str; 9] = [
    "HealthCPU",
    "HealthIOWait",
    "HealthSMART",
    "attribute",
    "controld",
    "ifspeed",
    "o2cb",
    "ping",
    "remote",
];

/// Kinds of statements that refer to other resources, in the order in which they are read. All
/// other definitions are read before these, so that a text may use a resource before defining it.
const DEFERRED: [&[&str]; 3] = [
    &["group"],
    &["clone", "ms", "master", "bundle"],
    &[
        "location",
        "colocation",
        "collocation",
        "order",
        "rsc_ticket",
        "tag",
        "fencing_topology",
        "alert",
    ],
];

/// Adds all statements of a text to a configuration. Elements with the same id are replaced.
pub fn load(text: &str, cib: &mut Cib) -> Result<(), EditError> {
    let mut statements = statements(text);
    for statement in &mut statements {
        // Text that is copied from a guide often has `crm configure` in front of each statement.
        let line = statement
            .text
            .strip_prefix("crm ")
            .unwrap_or(&statement.text);
        statement.text = line
            .strip_prefix("configure")
            .unwrap_or(line)
            .trim_start()
            .to_owned();
    }
    statements.retain(|statement| !statement.text.is_empty());
    let is_in = |kinds: &[&str], statement: &Statement| {
        kinds.contains(&statement.text.split(' ').next().unwrap_or_default())
    };
    // Only the definitions between two commands are reordered, because a command such as `delete`
    // depends on what came before it.
    for definitions in statements.split_mut(|statement| is_in(&COMMANDS, statement)) {
        definitions
            .sort_by_key(|statement| DEFERRED.iter().position(|kinds| is_in(kinds, statement)));
    }
    let mut reader = Reader {
        cib,
        names: UsedIds::default(),
    };
    for statement in &statements {
        reader
            .statement(&statement.text)
            .map_err(|error| EditError::new(format!("line {}: {error}", statement.line)))?;
    }
    Ok(())
}

/// The state of reading one text.
struct Reader<'a> {
    cib: &'a mut Cib,
    /// Generates the missing ids.
    names: UsedIds,
}

impl Reader<'_> {
    /// Parses one statement and applies it to the configuration.
    fn statement(&mut self, text: &str) -> Result<(), EditError> {
        if let Some(xml) = text.strip_prefix("xml ") {
            return self.read_xml_statement(xml);
        }
        let mut words = Words::parse(text)?;
        let kind = words.expect_word("a statement")?;
        let words = &mut words;
        match kind.as_str() {
            "node" => self.node(words)?,
            "primitive" | "rsc_template" => self.primitive(words, kind == "rsc_template")?,
            "group" => self.group(words)?,
            "clone" | "ms" | "master" => self.clone(words, kind != "clone")?,
            "bundle" => self.bundle(words)?,
            command if COMMANDS.contains(&command) => change(self.cib, command, words)?,
            "location" | "colocation" | "collocation" | "order" | "rsc_ticket" => {
                // crmsh also accepts the spelling `collocation`.
                let made = relation::read(&kind.replace("coll", "col"), words, &mut self.names)?;
                self.constraint(made);
            }
            "property" | "rsc_defaults" | "op_defaults" => self.read_options(&kind, words)?,
            "fencing_topology" => self.read_fencing_levels(words),
            "tag" => self.tag(words)?,
            "alert" => self.alert(words)?,
            kind => return Err(EditError::new(format!("unknown statement `{kind}`"))),
        }
        words.expect_end()
    }

    fn node(&mut self, words: &mut Words) -> Result<(), EditError> {
        let mut node = Node::default();
        let id = words
            .take_label()
            .or(words.take_pair(|name| name == "$id").map(|(_, id)| id));
        let name = words.expect_word("a name")?;
        let (name, kind) = name.split_once(':').unwrap_or((&name, ""));
        node.attrs.set("id", id.as_deref().unwrap_or(name));
        node.attrs.set("uname", name);
        if !kind.is_empty() && kind != "normal" {
            node.attrs.set("type", kind);
        }
        while let Some(word) = words.next() {
            let (sets, of) = match word.as_str() {
                "attributes" => (&mut node.attributes, "instance_attributes"),
                "utilization" => (&mut node.utilization, "utilization"),
                word => return Err(unknown(word)),
            };
            sets.push(element::set(
                words,
                &mut self.names,
                &format!("{name}-{of}"),
            )?);
        }
        let named = |known: &&mut Node| known.attrs.get("uname") == Some(name);
        match self.cib.nodes.iter_mut().find(named) {
            // Keep the node's id, which the cluster assigned.
            Some(known) => {
                node.attrs.clone_from(&known.attrs);
                if !is_same(known, &node, |cib, node| cib.nodes.push(node)) {
                    *known = node;
                }
            }
            None => self.cib.nodes.push(node),
        }
        Ok(())
    }

    fn primitive(&mut self, words: &mut Words, is_template: bool) -> Result<(), EditError> {
        let id = words.expect_word("an id")?;
        let agent = words.expect_word("an agent")?;
        let mut made = Primitive::default();
        made.attrs.set("id", &id);
        if let Some(template) = agent.strip_prefix('@') {
            made.attrs.set("template", template);
        } else {
            let parts: Vec<&str> = agent.split(':').collect();
            let parts: &[(&str, &str)] = match parts[..] {
                [kind] => {
                    let is_pacemakers = PACEMAKER_AGENTS.contains(&kind);
                    let provider = if is_pacemakers {
                        "pacemaker"
                    } else {
                        "heartbeat"
                    };
                    &[("class", "ocf"), ("provider", provider), ("type", kind)]
                }
                [class, kind] => &[("class", class), ("type", kind)],
                [class, provider, kind] | [class, "", provider, kind] => {
                    &[("class", class), ("provider", provider), ("type", kind)]
                }
                _ => return Err(EditError::new(format!("`{agent}` is not an agent"))),
            };
            for (name, value) in parts {
                made.attrs.set(name, value);
            }
        }
        let names = &mut self.names;
        while let Some(word) = words.peek().map(str::to_owned) {
            let of = |kind: &str| format!("{id}-{kind}");
            if let Some((_, text)) = words.take_pair(|name| name == "description") {
                made.attrs.set("description", &text);
            } else if word.contains('=') {
                // The keyword `params` may be left out.
                made.params
                    .push(element::set(words, names, &of("instance_attributes"))?);
            } else {
                words.next();
                let (sets, kind) = match word.as_str() {
                    "params" => (&mut made.params, "instance_attributes"),
                    "meta" => (&mut made.meta, "meta_attributes"),
                    "utilization" => (&mut made.utilization, "utilization"),
                    "operations" => {
                        words.attributes(&mut made.operations_attrs);
                        continue;
                    }
                    "op" => {
                        let of = made.operations_attrs.get("id").unwrap_or(&id);
                        made.operations
                            .push(element::parse_operation(words, names, of)?);
                        continue;
                    }
                    word => return Err(unknown(word)),
                };
                sets.push(element::set(words, names, &of(kind))?);
            }
        }
        if is_template {
            self.cib
                .templates
                .retain(|template| template.attrs.id() != id);
            self.cib.templates.push(made);
        } else {
            put_primitive(self.cib, made);
        }
        Ok(())
    }

    /// Reads the `params`, `meta` and `description` of a group or clone. Returns the parameter sets
    /// and the meta-attribute sets.
    fn params_and_meta(
        &mut self,
        words: &mut Words,
        attrs: &mut Attrs,
    ) -> Result<[Vec<NvSet>; 2], EditError> {
        let [mut params, mut meta] = [const { Vec::new() }; 2];
        while let Some(word) = words.peek().map(str::to_owned) {
            if let Some((_, text)) = words.take_pair(|name| name == "description") {
                attrs.set("description", &text);
                continue;
            }
            words.next();
            let (sets, kind) = match word.as_str() {
                "params" => (&mut params, "instance_attributes"),
                "meta" => (&mut meta, "meta_attributes"),
                word => return Err(unknown(word)),
            };
            let base_id = format!("{}-{kind}", attrs.id());
            sets.push(element::set(words, &mut self.names, &base_id)?);
        }
        Ok([params, meta])
    }

    fn group(&mut self, words: &mut Words) -> Result<(), EditError> {
        let mut made = Group::default();
        let id = words.expect_word("an id")?;
        made.attrs.set("id", &id);
        // An existing group stays in its place, which may be a clone.
        let known = find_group(self.cib, &id);
        let mut free = known
            .map(|group| std::mem::take(&mut group.members))
            .unwrap_or_default();
        let is_member = |word: &str| !word.contains('=') && !["params", "meta"].contains(&word);
        while words.peek().is_some_and(is_member) {
            let id = words.expect_word("a resource")?;
            if let Some(place) = free.iter().position(|member| member.attrs.id() == id) {
                made.members.push(free.remove(place));
                continue;
            }
            match detach(self.cib, &id)? {
                Resource::Primitive(member) => made.members.push(member),
                _ => return Err(EditError::new(format!("`{id}` can't be in a group"))),
            }
        }
        [made.params, made.meta] = self.params_and_meta(words, &mut made.attrs)?;
        // Former members that the new definition doesn't list become top-level resources.
        self.cib
            .resources
            .extend(free.into_iter().map(Resource::Primitive));
        match find_group(self.cib, &id) {
            Some(known) => *known = made,
            None => self.cib.resources.push(Resource::Group(made)),
        }
        Ok(())
    }

    fn clone(&mut self, words: &mut Words, master: bool) -> Result<(), EditError> {
        let id = words.expect_word("an id")?;
        // If the clone exists already, its child has to become a top-level resource again, so that
        // it can be detached below. The new clone takes the old clone's position.
        let place = dissolve(self.cib, &id);
        let mut made = Clone::new(&id, detach(self.cib, &words.expect_word("a resource")?)?);
        made.master = master;
        [made.params, made.meta] = self.params_and_meta(words, &mut made.attrs)?;
        let all = &mut self.cib.resources;
        all.insert(place.min(all.len()), Resource::Clone(made));
        Ok(())
    }

    fn bundle(&mut self, words: &mut Words) -> Result<(), EditError> {
        let mut made = Bundle::default();
        let id = words.expect_word("an id")?;
        made.attrs.set("id", &id);
        let place = dissolve(self.cib, &id);
        while let Some(word) = words.next() {
            let part = match word.as_str() {
                "docker" | "podman" | "rkt" => {
                    made.container = element::parse_leaf(words, &word);
                    continue;
                }
                "network" => made.network.insert(element::parse_leaf(words, &word)),
                "storage" => made.storage.insert(element::parse_leaf(words, &word)),
                "meta" => {
                    let base_id = format!("{id}-meta_attributes");
                    made.meta
                        .push(element::set(words, &mut self.names, &base_id)?);
                    continue;
                }
                "primitive" => {
                    let Resource::Primitive(inner) =
                        detach(self.cib, &words.expect_word("a resource")?)?
                    else {
                        return Err(EditError::new("a bundle has one primitive"));
                    };
                    made.primitive = Some(inner);
                    continue;
                }
                word => return Err(unknown(word)),
            };
            let mapping = if word == "network" {
                "port-mapping"
            } else {
                "storage-mapping"
            };
            while words.accept(mapping) {
                let mut child = element::parse_leaf(words, mapping);
                self.names.assign_numbered_id(&mut child.attrs, &id);
                part.children.push(child);
            }
        }
        let all = &mut self.cib.resources;
        all.insert(place.min(all.len()), Resource::Bundle(made));
        Ok(())
    }

    fn constraint(&mut self, made: Constraint) {
        let all = &mut self.cib.constraints;
        all.retain(|known| known.attrs().id() != made.attrs().id());
        all.push(made);
    }

    /// Reads `property`, `rsc_defaults` or `op_defaults`. If the set exists already, the new values
    /// are merged into it.
    fn read_options(&mut self, kind: &str, words: &mut Words) -> Result<(), EditError> {
        let (sets, first) = match kind {
            "property" => (&mut self.cib.crm_config, "cib-bootstrap-options"),
            "rsc_defaults" => (&mut self.cib.rsc_defaults, "rsc-options"),
            _ => (&mut self.cib.op_defaults, "op-options"),
        };
        let id = words
            .take_label()
            .or(words.take_pair(|name| name == "$id").map(|(_, id)| id));
        let id = id.unwrap_or_else(|| first.to_owned());
        let new = element::set(words, &mut self.names, &id)?;
        let Some(known) = sets.iter_mut().find(|set| set.attrs.id() == id) else {
            sets.push(new);
            return Ok(());
        };
        for pair in new.pairs {
            let named = |known: &&mut Attrs| known.get("name") == pair.get("name");
            match known.pairs.iter_mut().find(named) {
                Some(old) => old.set("value", pair.get("value").unwrap_or_default()),
                None => known.pairs.push(pair),
            }
        }
        known.rule = new.rule.or(known.rule.take());
        Ok(())
    }

    /// Reads `fencing_topology`, which replaces all fencing levels. Levels that come before the
    /// first target apply to every node.
    fn read_fencing_levels(&mut self, words: &mut Words) {
        let nodes = self.cib.nodes.iter();
        let nodes = nodes.filter_map(|node| node.attrs.get("uname").map(str::to_owned));
        let mut targets: Vec<Vec<(&str, String)>> =
            nodes.map(|node| vec![("target", node)]).collect();
        let mut index = 0;
        self.cib.fencing_topology.clear();
        while let Some(word) = words.next() {
            let target = match word.split_once(':') {
                Some(("attr", pair)) => {
                    let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
                    vec![
                        ("target-attribute", name.to_owned()),
                        ("target-value", value.to_owned()),
                    ]
                }
                Some(("pattern", pattern)) => vec![("target-pattern", pattern.to_owned())],
                Some((node, "")) => vec![("target", node.to_owned())],
                _ => {
                    index += 1;
                    for target in &targets {
                        let mut attrs = Attrs::default();
                        for (name, value) in target {
                            attrs.set(name, value);
                        }
                        attrs.set("index", &index.to_string());
                        attrs.set("devices", &word);
                        self.names.name(&mut attrs, "fencing");
                        self.cib.fencing_topology.push(FencingLevel { attrs });
                    }
                    continue;
                }
            };
            (targets, index) = (vec![target], 0);
        }
    }

    fn tag(&mut self, words: &mut Words) -> Result<(), EditError> {
        let mut tag = Tag::default();
        tag.attrs
            .set("id", words.expect_word("an id")?.trim_end_matches(':'));
        while let Some(member) = words.next() {
            tag.members.push(Text::from(member));
        }
        replace(&mut self.cib.tags, vec![tag], |tag| tag.attrs.id());
        Ok(())
    }

    fn alert(&mut self, words: &mut Words) -> Result<(), EditError> {
        let id = words.expect_word("an id")?;
        let mut alert = element::parse_leaf(words, "alert");
        alert.attrs.set("id", &id);
        alert.attrs.set("path", &words.expect_word("a path")?);
        super::alert::read(words, &mut alert, &mut self.names)?;
        replace(alerts_of(self.cib), vec![alert], |alert| alert.attrs.id());
        Ok(())
    }

    /// Reads an `xml` statement, which contains an element for which crmsh has no syntax of its
    /// own.
    fn read_xml_statement(&mut self, xml: &str) -> Result<(), EditError> {
        let name = |c: char| !c.is_ascii_alphanumeric() && !"_-".contains(c);
        let element = xml
            .trim_start_matches('<')
            .split(name)
            .next()
            .unwrap_or_default();
        let section = match element {
            "node" => "nodes",
            "primitive" | "template" | "group" | "clone" | "master" | "bundle" => "resources",
            "cluster_property_set" => "crm_config",
            "meta_attributes" => "rsc_defaults",
            "tag" => "tags",
            "alert" => "alerts",
            name if name.starts_with("rsc_") && name != "rsc_defaults" => "constraints",
            _ => "",
        };
        let inner = match section {
            "" => xml.to_owned(),
            section => format!("<{section}>{xml}</{section}>"),
        };
        let whole = format!(
            "<cib><configuration><crm_config/><nodes/><resources/><constraints/>{inner}</configuration></cib>"
        );
        // The skeleton has the required sections as empty elements. The element's own section must
        // not appear twice.
        let whole = whole.replacen(&format!("<{section}/>"), "", 1);
        let new = Cib::parse("xml", &whole).map_err(EditError::new)?.cib;
        let cib = &mut *self.cib;
        for resource in new.resources {
            match resource {
                Resource::Primitive(primitive) => put_primitive(cib, primitive),
                resource => {
                    dissolve(cib, resource.attrs().id());
                    let inside: Vec<String> =
                        resource.ids().into_iter().map(str::to_owned).collect();
                    cib.resources
                        .retain(|known| !inside.iter().any(|id| id == known.attrs().id()));
                    cib.resources.push(resource);
                }
            }
        }
        replace(&mut cib.templates, new.templates, |template| {
            template.attrs.id()
        });
        replace(&mut cib.nodes, new.nodes, |node| node.attrs.id());
        for (sets, new) in [
            (&mut cib.crm_config, new.crm_config),
            (&mut cib.rsc_defaults, new.rsc_defaults),
            (&mut cib.op_defaults, new.op_defaults),
        ] {
            replace(sets, new, |set| set.attrs.id());
        }
        replace(&mut cib.tags, new.tags, |tag| tag.attrs.id());
        if !new.fencing_topology.is_empty() {
            cib.fencing_topology = new.fencing_topology;
        }
        cib.acls = new.acls.or(cib.acls.take());
        if let Some(alerts) = new.alerts {
            replace(alerts_of(cib), alerts.children, |alert| alert.attrs.id());
        }
        new.constraints
            .into_iter()
            .for_each(|constraint| self.constraint(constraint));
        Ok(())
    }
}

fn unknown(word: &str) -> EditError {
    EditError::new(format!("unexpected word `{word}`"))
}

/// Replaces elements that have the same ids, and adds the others.
fn replace<T>(all: &mut Vec<T>, new: Vec<T>, id: impl Fn(&T) -> &str) {
    all.retain(|old| !new.iter().any(|new| id(new) == id(old)));
    all.extend(new);
}

fn alerts_of(cib: &mut Cib) -> &mut Vec<Element> {
    let alerts = cib.alerts.get_or_insert_with(|| Element {
        name: Text::from("alerts"),
        ..Element::default()
    });
    &mut alerts.children
}

/// Replaces the primitive with the same id, or appends it.
fn put_primitive(cib: &mut Cib, made: Primitive) {
    fn find<'a>(resource: &'a mut Resource, id: &str) -> Option<&'a mut Primitive> {
        let named = |primitive: &&mut Primitive| primitive.attrs.id() == id;
        match resource {
            Resource::Primitive(primitive) => Some(primitive).filter(named),
            Resource::Group(group) => group.members.iter_mut().find(named),
            Resource::Clone(clone) => find(&mut clone.child, id),
            Resource::Bundle(bundle) => bundle.primitive.as_mut().filter(named),
        }
    }
    let mut all = cib.resources.iter_mut();
    match all.find_map(|resource| find(resource, made.attrs.id())) {
        // If the definition is equivalent, keep the old primitive, so that the ids of its sets and
        // operations don't change.
        Some(known)
            if is_same(known, &made, |cib, primitive| {
                cib.resources.push(primitive.into());
            }) => {}
        Some(known) => *known = made,
        None => cib.resources.push(Resource::Primitive(made)),
    }
}

/// Removes a top-level resource from the configuration and returns it, so that it can be put into a
/// group, clone or bundle.
fn detach(cib: &mut Cib, id: &str) -> Result<Resource, EditError> {
    if let Some(place) = cib
        .resources
        .iter()
        .position(|resource| resource.attrs().id() == id)
    {
        return Ok(cib.resources.remove(place));
    }
    let around = cib
        .resources
        .iter()
        .find(|resource| resource.ids().contains(&id));
    Err(EditError::new(match around {
        Some(around) => format!("`{id}` is in `{}` already", around.attrs().id()),
        None => format!("no resource `{id}`"),
    }))
}

fn find_group<'a>(cib: &'a mut Cib, id: &str) -> Option<&'a mut Group> {
    let groups = cib
        .resources
        .iter_mut()
        .filter_map(|resource| match resource {
            Resource::Group(group) => Some(group),
            Resource::Clone(clone) => match &mut *clone.child {
                Resource::Group(group) => Some(group),
                _ => None,
            },
            _ => None,
        });
    groups.into_iter().find(|group| group.attrs.id() == id)
}

/// Dissolves a group, clone or bundle into its members. Returns its position, or `usize::MAX` if it
/// doesn't exist.
fn dissolve(cib: &mut Cib, id: &str) -> usize {
    let Some(place) = cib
        .resources
        .iter()
        .position(|resource| resource.attrs().id() == id)
    else {
        return usize::MAX;
    };
    let inside: Vec<Resource> = match cib.resources.remove(place) {
        Resource::Primitive(_) => Vec::new(),
        Resource::Group(group) => group.members.into_iter().map(Resource::Primitive).collect(),
        Resource::Clone(clone) => vec![*clone.child],
        Resource::Bundle(bundle) => bundle
            .primitive
            .into_iter()
            .map(Resource::Primitive)
            .collect(),
    };
    cib.resources.splice(place..place, inside);
    place
}
