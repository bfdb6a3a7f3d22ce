//! Converts configurations of Pacemaker 1.0 to 2.x to the current format while they are parsed,
//! like `cibadmin --upgrade`.
//!
//! Schema 2.0 changed the format of access control. Schema 3.0 renamed, moved or removed options
//! that had already been deprecated.

use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use super::outdated;
use crate::cib::xml::{Attrs, Diagnostic, Element, Text};

/// Schema of an upgraded configuration.
const SCHEMA: &str = "pacemaker-3.0";

/// Old cluster options and their replacements.
const OPTIONS: &[(&str, Replacement)] = &[
    (
        "cluster_recheck_interval",
        Replacement::Named("cluster-recheck-interval"),
    ),
    ("dc_deadtime", Replacement::Named("dc-deadtime")),
    ("default-action-timeout", Replacement::OpDefault("timeout")),
    ("default_action_timeout", Replacement::OpDefault("timeout")),
    ("default-migration-threshold", Replacement::Removed),
    ("default_migration_threshold", Replacement::Removed),
    (
        "default-resource-failure-stickiness",
        Replacement::Threshold,
    ),
    (
        "default_resource_failure_stickiness",
        Replacement::Threshold,
    ),
    (
        "default-resource-stickiness",
        Replacement::RscDefault("resource-stickiness"),
    ),
    (
        "default_resource_stickiness",
        Replacement::RscDefault("resource-stickiness"),
    ),
    ("election_timeout", Replacement::Named("election-timeout")),
    ("expected-quorum-votes", Replacement::Removed),
    ("is-managed-default", Replacement::RscDefault("is-managed")),
    ("is_managed_default", Replacement::RscDefault("is-managed")),
    ("no_quorum_policy", Replacement::Named("no-quorum-policy")),
    ("notification-agent", Replacement::Removed),
    ("notification-recipient", Replacement::Removed),
    ("remove_after_stop", Replacement::Named("remove-after-stop")),
    (
        "shutdown_escalation",
        Replacement::Named("shutdown-escalation"),
    ),
    ("startup_fencing", Replacement::Named("startup-fencing")),
    ("stonith_action", Replacement::Named("stonith-action")),
    ("stonith_enabled", Replacement::Named("stonith-enabled")),
    (
        "stop_orphan_actions",
        Replacement::Named("stop-orphan-actions"),
    ),
    (
        "stop_orphan_resources",
        Replacement::Named("stop-orphan-resources"),
    ),
    ("symmetric_cluster", Replacement::Named("symmetric-cluster")),
    (
        "transition_idle_timeout",
        Replacement::Named("cluster-delay"),
    ),
];

/// Parameters of fencing devices that have been renamed.
const PARAMETERS: &[(&str, &str)] = &[
    ("pcmk_list_cmd", "pcmk_list_action"),
    ("pcmk_monitor_cmd", "pcmk_monitor_action"),
    ("pcmk_off_cmd", "pcmk_off_action"),
    ("pcmk_on_cmd", "pcmk_on_action"),
    ("pcmk_reboot_cmd", "pcmk_reboot_action"),
    ("pcmk_status_cmd", "pcmk_status_action"),
];

/// Operation parameters that are now meta attributes.
const OPERATION_META: &[&str] = &[
    "interval-origin",
    "start-delay",
    "enabled",
    "on-fail",
    "record-pending",
    "role",
    "timeout",
];

/// Cluster layers that are no longer supported.
const OLD_LAYERS: &[&str] = &[
    "heartbeat",
    "openais",
    "classic openais",
    "classic openais (with plugin)",
    "cman",
];

/// Replacement for an option.
#[derive(Clone, Copy)]
enum Replacement {
    /// The option now has this name.
    Named(&'static str),
    /// The option becomes the resource default with this name.
    RscDefault(&'static str),
    /// The option becomes the operation default with this name.
    OpDefault(&'static str),
    /// −INFINITY becomes a migration threshold of 1 in the resource defaults; other values have no
    /// effect.
    Threshold,
    /// The option no longer has any effect, and is removed.
    Removed,
}

/// Schema version of a `cib` element.
enum SchemaVersion {
    /// 4.0, which no longer allows some elements.
    V4,
    /// 3.x, which needs no upgrade.
    V3,
    /// Before 3.0.
    V2,
    /// Before 2.0, or not specified.
    V1,
}

/// Upgrades `configuration` in place if the schema named by `cib` is older than 3.0.
///
/// # Errors
/// Fails if the schema is unknown.
pub(super) fn upgrade(
    file: &str,
    cib: &mut Attrs,
    configuration: &mut Element,
) -> Result<Vec<Diagnostic>, Diagnostic> {
    let version = schema_version(file, cib)?;
    if matches!(version, SchemaVersion::V4) {
        outdated::reject(file, configuration)?;
    }
    if matches!(version, SchemaVersion::V4 | SchemaVersion::V3) {
        return Ok(Vec::new());
    }
    let mut upgrade = Upgrade {
        file,
        warnings: Vec::new(),
    };
    if matches!(version, SchemaVersion::V1) {
        configuration
            .children
            .iter_mut()
            .filter(|element| &*element.name == "acls")
            .for_each(upgrade_acls);
    }
    upgrade.upgrade_options(configuration);
    for element in &mut configuration.children {
        match &*element.name {
            "nodes" => element.children.iter_mut().for_each(node),
            "resources" => upgrade.resources(element),
            "constraints" => element.children.iter_mut().for_each(constraint),
            _ => {}
        }
    }
    if cib.get("validate-with").is_some() {
        cib.set("validate-with", SCHEMA);
    }
    Ok(upgrade.warnings)
}

fn schema_version(file: &str, cib: &Attrs) -> Result<SchemaVersion, Diagnostic> {
    let Some(schema) = cib.get("validate-with") else {
        return Ok(SchemaVersion::V1);
    };
    let version = schema
        .strip_prefix("pacemaker-")
        .and_then(|v| v.split_once('.'));
    let number = |s: &str| s.parse::<u32>().ok();
    let version = version.and_then(|(major, minor)| Some((number(major)?, number(minor)?)));
    match version {
        Some((1, 0..=3)) => Ok(SchemaVersion::V1),
        Some((2, 0..=10)) => Ok(SchemaVersion::V2),
        Some((3, _)) => Ok(SchemaVersion::V3),
        Some((4, 0)) => Ok(SchemaVersion::V4),
        _ if matches!(schema, "none" | "pacemaker-next") => Ok(SchemaVersion::V3),
        _ => {
            let message = format!(
                "unknown schema `{schema}`: expected pacemaker-1.0 to 1.3, 2.0 to 2.10, 3.x, 4.0 or none"
            );
            Err(Diagnostic::error(
                file,
                cib.place,
                "unknown-schema",
                message,
            ))
        }
    }
}

/// The state of an upgrade.
struct Upgrade<'a> {
    /// The file name, for diagnostics.
    file: &'a str,
    /// One warning for each setting that was removed.
    warnings: Vec<Diagnostic>,
}

impl Upgrade<'_> {
    fn warn_of_removal(&mut self, pair: &Element) {
        let name = pair.attrs.get("name").unwrap_or_default();
        self.warnings.push(Diagnostic::warning(
            self.file,
            pair.attrs.place,
            "outdated",
            format!("`{name}` has had no effect since Pacemaker 2.0; it is removed"),
        ));
    }

    /// Renames cluster options, or turns them into defaults.
    fn upgrade_options(&mut self, configuration: &mut Element) {
        let (mut rsc, mut op) = (Vec::new(), Vec::new());
        for section in named_mut(configuration, "crm_config") {
            for set in named_mut(section, "cluster_property_set") {
                let ruled = set.child("rule").is_some();
                let mut kept = Vec::new();
                for mut pair in core::mem::take(&mut set.children) {
                    let Some(now) = replacement_of(&pair) else {
                        kept.push(pair);
                        continue;
                    };
                    let target = match now {
                        Replacement::Named(name) => {
                            pair.attrs.set("name", name);
                            kept.push(pair);
                            continue;
                        }
                        // An option with a rule can't be moved.
                        _ if ruled => None,
                        Replacement::RscDefault(name) => Some((&mut rsc, name)),
                        Replacement::OpDefault(name) => Some((&mut op, name)),
                        Replacement::Threshold if pair.attrs.get("value") == Some("-INFINITY") => {
                            pair.attrs.set("value", "1");
                            Some((&mut rsc, "migration-threshold"))
                        }
                        Replacement::Threshold | Replacement::Removed => None,
                    };
                    if let Some((defaults, name)) = target {
                        pair.attrs.set("name", name);
                        defaults.push(pair);
                    } else {
                        self.warn_of_removal(&pair);
                    }
                }
                set.children = kept;
            }
            let holds =
                |set: &Element| pairs(set).next().is_some() || set.attrs.get("id-ref").is_some();
            section.children.retain(holds);
        }
        add_to_defaults(configuration, "rsc_defaults", rsc);
        add_to_defaults(configuration, "op_defaults", op);
    }

    fn resources(&mut self, element: &mut Element) {
        for child in &mut element.children {
            match &*child.name {
                "primitive" | "template" => self.primitive(child),
                "group" | "clone" | "master" | "bundle" => self.resources(child),
                _ => {}
            }
        }
    }

    fn primitive(&mut self, element: &mut Element) {
        for set in named_mut(element, "instance_attributes") {
            set.children.retain_mut(rename_parameter);
        }
        for set in named_mut(element, "meta_attributes") {
            self.upgrade_meta(set);
        }
        let empty = |e: &Element| e.children.is_empty() && e.attrs.get("id-ref").is_none();
        let is_set = |e: &Element| matches!(&*e.name, "instance_attributes" | "meta_attributes");
        element.children.retain(|e| !(is_set(e) && empty(e)));
        let mut requires = None;
        for operations in named_mut(element, "operations") {
            for op in named_mut(operations, "op") {
                requires = upgrade_operation(op).or(requires);
                op.children.retain(|e| !(is_set(e) && empty(e)));
            }
        }
        let has = |set: &Element| pairs(set).any(|pair| pair.attrs.get("name") == Some("requires"));
        if let Some(value) = requires
            && !element.named("meta_attributes").any(has)
        {
            let id = format!("{}-requires", element.attrs.id());
            let pair = pair(&format!("{id}-value"), "requires", &value);
            element
                .children
                .push(set("meta_attributes", &id, vec![pair]));
        }
    }

    /// Upgrades the meta attributes of a primitive.
    fn upgrade_meta(&mut self, set: &mut Element) {
        let named =
            |set: &Element, name: &str| pairs(set).any(|p| p.attrs.get("name") == Some(name));
        let has_threshold = named(set, "migration-threshold");
        let mut kept: Vec<Element> = Vec::new();
        for mut pair in core::mem::take(&mut set.children) {
            match pair.attrs.get("name") {
                Some("resource-failure-stickiness" | "resource_failure_stickiness") => {
                    if has_threshold || pair.attrs.get("value") != Some("-INFINITY") {
                        self.warn_of_removal(&pair);
                        continue;
                    }
                    pair.attrs.set("name", "migration-threshold");
                    pair.attrs.set("value", "1");
                }
                Some(
                    "isolation" | "isolation-host" | "isolation-instance" | "isolation-wrapper",
                ) => {
                    if !kept.is_empty() {
                        self.warn_of_removal(&pair);
                        continue;
                    }
                    // The wrapper no longer exists: it is safer not to run the service than to run
                    // it without one.
                    pair.attrs.set("name", "target-role");
                    pair.attrs.set("value", "Stopped");
                }
                _ => {}
            }
            kept.push(pair);
        }
        set.children = kept;
    }
}

fn replacement_of(pair: &Element) -> Option<Replacement> {
    let name = pair.attrs.get("name")?;
    if name == "cluster-infrastructure" {
        let layer = pair.attrs.get("value")?;
        return OLD_LAYERS.contains(&layer).then_some(Replacement::Removed);
    }
    OPTIONS
        .iter()
        .find(|(old, _)| *old == name)
        .map(|(_, now)| *now)
}

/// Adds the former cluster options `moved` to the first set of defaults in `section` that has no
/// rule. A name that already has a default is skipped.
fn add_to_defaults(configuration: &mut Element, section: &str, mut moved: Vec<Element>) {
    for existing in configuration.named(section).flat_map(|e| &e.children) {
        let names: Vec<&str> = pairs(existing)
            .filter_map(|p| p.attrs.get("name"))
            .collect();
        moved.retain(|p| {
            p.attrs
                .get("name")
                .is_none_or(|name| !names.contains(&name))
        });
    }
    if moved.is_empty() {
        return;
    }
    let id = format!("{section}-of-options");
    let Some(defaults) = named_mut(configuration, section).next() else {
        let children = vec![set("meta_attributes", &id, moved)];
        configuration.children.push(Element {
            name: Text::from(section),
            attrs: Attrs::default(),
            children,
        });
        return;
    };
    if defaults.children.is_empty() {
        defaults.children.push(set("meta_attributes", &id, moved));
    } else if let Some(free) = defaults
        .children
        .iter_mut()
        .find(|s| s.child("rule").is_none())
    {
        free.children.extend(moved);
    }
}

/// Renames a parameter. Returns false if it must be removed.
fn rename_parameter(pair: &mut Element) -> bool {
    let name = pair.attrs.get("name").unwrap_or_default();
    if name == "pcmk_arg_map" {
        let value = pair.attrs.get("value").unwrap_or_default();
        let Some(argument) = value.strip_prefix("port:").map(String::from) else {
            return false;
        };
        pair.attrs.set("name", "pcmk_host_argument");
        pair.attrs.set("value", &argument);
    } else if let Some((_, now)) = PARAMETERS.iter().find(|(old, _)| *old == name) {
        pair.attrs.set("name", now);
    }
    true
}

/// Moves meta attributes out of an operation's parameters. Returns the value of `requires`, which
/// now belongs to the resource.
fn upgrade_operation(op: &mut Element) -> Option<Text> {
    let counts = matches!(op.attrs.get("name"), Some("start" | "promote"));
    let mut requires = op.attrs.text("requires").cloned();
    op.attrs.remove("requires");
    let mut moved = Vec::new();
    for set in &mut op.children {
        let parameters = &*set.name == "instance_attributes";
        set.children.retain(|pair| {
            let name = pair.attrs.get("name").unwrap_or_default();
            if name == "requires" {
                requires = requires
                    .take()
                    .or_else(|| pair.attrs.text("value").cloned());
                return false;
            }
            let stays = !parameters || !OPERATION_META.contains(&name);
            if !stays {
                moved.push(pair.clone());
            }
            stays
        });
    }
    if !moved.is_empty() {
        let id = format!("{}-meta", op.attrs.id());
        if let Some(meta) = named_mut(op, "meta_attributes").next() {
            meta.children.extend(moved);
        } else {
            op.children.push(set("meta_attributes", &id, moved));
        }
    }
    requires.filter(|_| counts)
}

fn node(element: &mut Element) {
    if element.attrs.get("type") == Some("normal") {
        element.attrs.set("type", "member");
    }
}

fn constraint(element: &mut Element) {
    if &*element.name == "rsc_colocation" {
        element.attrs.remove("score-attribute");
        element.attrs.remove("score-attribute-mangle");
    }
}

/// Converts access control from before 2.0: users with their own permissions, or with roles.
fn upgrade_acls(acls: &mut Element) {
    let mut now = Vec::new();
    for mut e in core::mem::take(&mut acls.children) {
        e.children.iter_mut().for_each(permission);
        if &*e.name == "acl_user" {
            e.name = Text::from("acl_target");
            let own: Vec<Element> = e.named("acl_permission").cloned().collect();
            if !own.is_empty() {
                let id = format!("auto-{}", e.attrs.id());
                e.children = vec![set("role", &id, Vec::new())];
                now.push(e);
                now.push(set("acl_role", &id, own));
                continue;
            }
        }
        now.push(e);
    }
    acls.children = now;
}

fn permission(element: &mut Element) {
    let kind = Text::clone(&element.name);
    match &*kind {
        "role_ref" => element.name = Text::from("role"),
        "read" | "write" | "deny" => {
            let old = core::mem::take(&mut element.attrs);
            element.name = Text::from("acl_permission");
            element.attrs = Attrs::at(old.place);
            element.attrs.set("id", old.id());
            element.attrs.set("kind", &kind);
            let attribute = old.get("attribute");
            if let Some(reference) = old.get("ref") {
                element.attrs.set("reference", reference);
            } else if let Some(tag) = old.get("tag") {
                element.attrs.set("object-type", tag);
                if let Some(attribute) = attribute {
                    element.attrs.set("attribute", attribute);
                }
            } else if let Some(path) = old.get("xpath") {
                match attribute {
                    Some(a) => element.attrs.set("xpath", &format!("{path}[@{a}]")),
                    None => element.attrs.set("xpath", path),
                }
            }
        }
        _ => {}
    }
}

fn named_mut<'a>(element: &'a mut Element, name: &'a str) -> impl Iterator<Item = &'a mut Element> {
    element
        .children
        .iter_mut()
        .filter(move |c| &*c.name == name)
}

fn pairs(set: &Element) -> impl Iterator<Item = &Element> {
    set.named("nvpair")
}

fn set(name: &str, id: &str, children: Vec<Element>) -> Element {
    let mut attrs = Attrs::default();
    attrs.set("id", id);
    Element {
        name: Text::from(name),
        attrs,
        children,
    }
}

fn pair(id: &str, name: &str, value: &str) -> Element {
    let mut element = set("nvpair", id, Vec::new());
    element.attrs.set("name", name);
    element.attrs.set("value", value);
    element
}
