//! Creates resources and fence devices, with the syntax of `pcs resource create`.
//!
//! [`Create::read`] parses the arguments. [`create`] checks them against the agent's description,
//! adds the operations that the agent suggests, and inserts the resource into the configuration.

use std::collections::BTreeMap;

use super::ids::Ids;
use super::operation::{self, format_duration};
use super::pairs::{Pair, check_duplicates, pair, put};
use super::{EditResult, find, meta, refuse};
use crate::cib::agent::{ActionHint, Agent, InvalidReason, MetaData};
use crate::cib::primitive::agent_of;
use crate::cib::value::{Strictness, parse_duration};
use crate::cib::{Cib, Clone, Group, NvSet, Operation, Primitive, Resource, near};

/// Parameters of a fence device that are read by Pacemaker's fencer, not by the agent. There are
/// three more for each of [`FENCER_ACTIONS`].
const FENCER_PARAMETERS: [&str; 7] = [
    "pcmk_action_limit",
    "pcmk_delay_base",
    "pcmk_delay_max",
    "pcmk_host_argument",
    "pcmk_host_check",
    "pcmk_host_list",
    "pcmk_host_map",
];

/// Actions whose name, timeout and number of retries can be set for each device, such as
/// `pcmk_reboot_action`.
const FENCER_ACTIONS: [&str; 6] = ["reboot", "off", "on", "list", "monitor", "status"];

/// Agent parameters that the fencer sets.
const AUTOMATIC_PARAMETERS: [&str; 4] = ["action", "nodename", "plug", "port"];

/// Agent actions that are not operations of a resource.
const NO_OPERATIONS: [&str; 4] = ["meta-data", "validate-all", "status", "monitor-all"];

/// The parsed arguments of `resource create`: a description of the resource to add.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Create {
    /// The id of the new resource.
    pub id: String,
    /// The agent that runs it.
    pub agent: Agent,
    /// The parameters for the agent.
    pub params: Vec<Pair>,
    /// The operations given with `op`, each with its name and options.
    pub operations: Vec<(String, Vec<Pair>)>,
    /// The meta-attributes of the primitive.
    pub meta: Vec<Pair>,
    /// If set, the primitive is wrapped in a clone.
    pub clone: Option<CloneOptions>,
    /// If set, the primitive is added to this group.
    pub group: Option<GroupPosition>,
    /// True to create the resource with `target-role=Stopped`.
    pub disabled: bool,
    /// True to skip the checks against the agent's description.
    pub force: bool,
    /// True to add all operations that the agent suggests. Otherwise only its monitors are added.
    pub default_operations: bool,
}

/// The settings of the clone that wraps a resource.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CloneOptions {
    /// The id of the clone; by default the resource's id followed by `-clone`.
    pub id: Option<String>,
    /// True if the clone was requested with the word `promotable` or `master`.
    pub promotable: bool,
    /// The meta-attributes of the clone.
    pub meta: Vec<Pair>,
}

impl CloneOptions {
    pub fn is_promotable(&self) -> bool {
        self.promotable || meta::is_promotable(&self.meta)
    }
}

/// A group and a position in it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupPosition {
    /// The id of the group.
    pub group: String,
    /// The member before which to insert.
    pub before: Option<String>,
    /// The member after which to insert. Without `before` and `after`, the resource is appended.
    pub after: Option<String>,
}

/// Parses an agent's name such as `ocf:heartbeat:IPaddr2`. Also accepts the format of `pcs status`
/// (`ocf::heartbeat:IPaddr2`) and the short name `IPaddr2`.
pub fn agent(word: &str) -> EditResult<Agent> {
    let whole = match word {
        "IPaddr2" => "ocf:heartbeat:IPaddr2".to_owned(),
        word => word.replacen("ocf::", "ocf:", 1),
    };
    whole.parse().or_else(|error| {
        refuse(format!(
            "agent `{word}`: {error}; agents are written as in ocf:heartbeat:IPaddr2 or systemd:nginx"
        ))
    })
}

impl Create {
    /// Parses the words after the agent: `NAME=VALUE…`, `op NAME NAME=VALUE…`, `meta NAME=VALUE…`,
    /// `clone` or `promotable` with an id and meta attributes of the clone, `group NAME`.
    pub fn read(id: &str, agent_word: &str, words: &[String]) -> EditResult<Self> {
        Self::read_as(id, agent_word, words, false)
    }

    /// Like [`Create::read`]. If `future` is set, as by that option of pcs, a `meta` after `clone`
    /// or `promotable` applies to the clone instead of the primitive.
    pub fn read_as(id: &str, agent_word: &str, words: &[String], future: bool) -> EditResult<Self> {
        let mut create = Self {
            id: id.to_owned(),
            agent: agent(agent_word)?,
            params: Vec::new(),
            operations: Vec::new(),
            meta: Vec::new(),
            clone: None,
            group: None,
            disabled: false,
            force: false,
            default_operations: true,
        };
        let mut part = Part::Params;
        let mut words = words.iter();
        while let Some(word) = words.next() {
            match word.as_str() {
                "op" => part = Part::Operations,
                "params" => part = Part::Params,
                "meta" if future && matches!(part, Part::Clone) => {}
                "meta" => part = Part::Meta,
                "clone" | "promotable" | "master" => {
                    if create.clone.is_some() {
                        return refuse("expected `clone` or `promotable` only once");
                    }
                    create.clone = Some(CloneOptions {
                        promotable: word != "clone",
                        ..CloneOptions::default()
                    });
                    part = Part::Clone;
                }
                "group" => {
                    let Some(name) = words.next() else {
                        return refuse("`group` needs a name");
                    };
                    create.place(name)?;
                }
                side @ ("before" | "after") if create.group.is_some() => {
                    let (Some(member), Some(place)) = (words.next(), &mut create.group) else {
                        return refuse(format!("`{side}` needs a member"));
                    };
                    *if side == "before" {
                        &mut place.before
                    } else {
                        &mut place.after
                    } = Some(member.clone());
                }
                word => create.add_argument(part, word)?,
            }
        }
        if matches!(part, Part::Operations) && create.operations.is_empty() {
            return refuse("`op` needs an operation, such as `op monitor interval=30s`");
        }
        check_duplicates(&create.params)?;
        create.check_meta()?;
        create
            .operations
            .iter()
            .try_for_each(|(_, options)| operation::check(options))?;
        Ok(create)
    }

    /// Refuses meta attributes with invalid values.
    fn check_meta(&self) -> EditResult {
        check_duplicates(&self.meta)?;
        meta::check(&self.meta)?;
        let Some(clone) = &self.clone else {
            return Ok(());
        };
        check_duplicates(&clone.meta)?;
        meta::check(&clone.meta)
    }

    /// Parses `NAME NAME=VALUE…` of operations.
    pub fn operations(words: &[String]) -> EditResult<Vec<(String, Vec<Pair>)>> {
        // The words are parsed as those of a made-up resource, so that the same checks apply.
        let words = [&["op".to_owned()], words].concat();
        Ok(Self::read("op", "ocf:pacemaker:Dummy", &words)?.operations)
    }

    /// Adds the resource to a group.
    pub fn place(&mut self, group: &str) -> EditResult {
        if self.group.is_some() {
            return refuse("a resource can only be in one group");
        }
        self.group = Some(GroupPosition {
            group: group.to_owned(),
            ..GroupPosition::default()
        });
        Ok(())
    }

    /// Adds an argument that isn't a keyword to the part of the command that is being parsed.
    fn add_argument(&mut self, part: Part, word: &str) -> EditResult {
        match (part, self.operations.last_mut()) {
            (Part::Params, _) => self.params.push(option(word)?),
            (Part::Meta, _) => self.meta.push(option(word)?),
            (Part::Operations, _) if !word.contains('=') => {
                operation::check_name(word)?;
                self.operations.push((word.to_owned(), Vec::new()));
            }
            (Part::Operations, None) => {
                return refuse(format!(
                    "`{word}` after `op` belongs to no operation; did you mean `op monitor {word}`?"
                ));
            }
            (Part::Operations, Some((name, options))) => {
                options.push(operation::option(name, word)?);
            }
            (Part::Clone, _) => {
                let clone = self.clone.get_or_insert_default();
                if clone.id.is_none() && !word.contains('=') {
                    clone.id = Some(word.to_owned());
                } else {
                    clone.meta.push(option(word)?);
                }
            }
        }
        Ok(())
    }
}

/// The part of the arguments that is being parsed, as selected by the last keyword.
#[derive(Clone, Copy, Debug)]
enum Part {
    /// The parameters of the agent, at the beginning or after `params`.
    Params,
    /// The operations, after `op`.
    Operations,
    /// The meta-attributes, after `meta`.
    Meta,
    /// The id and meta-attributes of the clone, after `clone` or `promotable`.
    Clone,
}

fn option(word: &str) -> EditResult<Pair> {
    pair(word).or_else(|_| {
        refuse(format!(
            "`{word}`: expected NAME=VALUE, op, meta, clone, promotable or group"
        ))
    })
}

/// Adds a resource. `described` is its agent's metadata, if available.
pub fn create(cib: &mut Cib, wanted: &Create, described: Option<&MetaData>) -> EditResult {
    if let Some((name, _)) = wanted.params.iter().find(|(_, value)| value.is_empty()) {
        return refuse(format!("`{name}=` needs a value"));
    }
    let mut operations = wanted.operations.iter();
    if let Some((name, _)) = operations.find(|(_, options)| options.is_empty()) {
        return refuse(format!(
            "`op {name}` needs an option, such as timeout=30s; without `op {name}`, the agent's suggestions apply"
        ));
    }
    let is_guest = wanted.meta.iter().any(|(name, _)| name == "remote-node");
    if !wanted.force && (is_guest || wanted.agent.to_string() == "ocf:pacemaker:remote") {
        return refuse(
            "remote and guest nodes are not supported; --force adds one to a configuration for Pacemaker",
        );
    }
    if wanted.clone.is_some() && wanted.group.is_some() {
        return refuse("a group member can't be a clone: clone the group");
    }
    let automatic = |agent: &MetaData| agent.actions.iter().any(|action| action.automatic);
    if wanted.agent.is_device() && described.is_some_and(automatic) {
        return refuse(format!(
            "{}: fenced nodes would need unfencing, which is not supported",
            wanted.agent
        ));
    }
    if let Some(agent) = described.filter(|_| !wanted.force) {
        check_parameters(&wanted.id, &wanted.agent, &wanted.params, agent, true)?;
        check_unique(cib, &wanted.id, &wanted.agent, &wanted.params, agent)?;
        check_actions(wanted, agent)?;
    }
    // Actions of fence agents are not operations of a resource.
    let described = described.filter(|_| !wanted.agent.is_device());
    let mut ids = Ids::new(cib);
    ids.take(&wanted.id)?;
    let primitive = primitive(wanted, described, &mut ids)?;
    if let Some(place) = &wanted.group {
        return join(cib, &mut ids, place, primitive);
    }
    let resource = match &wanted.clone {
        None => Resource::Primitive(primitive),
        Some(clone) => {
            let mut made = wrap_in_clone(&wanted.id, clone, primitive, &mut ids)?;
            // A cloned resource is disabled at its clone, and not at the primitive.
            if wanted.disabled {
                let id = made.attrs.id().to_owned();
                put_meta(&mut made.meta, &mut ids, &id, &stopped());
            }
            Resource::Clone(made)
        }
    };
    cib.resources.push(resource);
    Ok(())
}

/// Refuses operations that the agent doesn't support, and a promotable clone if it has no
/// `promote`.
fn check_actions(wanted: &Create, agent: &MetaData) -> EditResult {
    let operations = wanted.operations.iter().map(|(name, _)| name.as_str());
    let is_promotable = wanted
        .clone
        .as_ref()
        .is_some_and(CloneOptions::is_promotable);
    let mut all = operations.chain(is_promotable.then_some("promote"));
    match all.find(|name| agent.action(name).is_none()) {
        Some(name) if !wanted.agent.is_device() => refuse(format!(
            "{} has no action `{name}`; --force does it anyway",
            wanted.agent
        )),
        _ => Ok(()),
    }
}

/// Refuses a value that another resource of this agent has, if the agent requires it to be unique.
pub fn check_unique(
    cib: &Cib,
    id: &str,
    name: &Agent,
    params: &[Pair],
    agent: &MetaData,
) -> EditResult {
    let is_unique = |wanted: &str| {
        agent
            .parameters
            .iter()
            .any(|parameter| parameter.unique && parameter.name == wanted)
    };
    for (key, value) in params.iter().filter(|(key, _)| is_unique(key)) {
        let mut others = find::primitives(cib).into_iter();
        let same = others.find(|other| {
            let has = other.params.iter().any(|set| set.get(key) == Some(value));
            let other = other.attrs.id();
            has && other != id && agent_of(cib, other).as_ref() == Some(name)
        });
        if let Some(other) = same {
            return refuse(format!(
                "`{}` already has {key}={value}, which must be unique; --force does it anyway",
                other.attrs.id()
            ));
        }
    }
    Ok(())
}

/// Checks the parameters against the agent's description. `all` is true if `params` are all
/// parameters of the resource, so that missing required ones are an error, and false for an update.
pub fn check_parameters(
    id: &str,
    name: &Agent,
    params: &[Pair],
    agent: &MetaData,
    all: bool,
) -> EditResult {
    let mut params: BTreeMap<String, String> = params.iter().cloned().collect();
    // An empty value removes a parameter.
    params.retain(|_, value| all || !value.is_empty());
    let mut lines = Vec::new();
    if name.is_device() {
        // The fencer reads these parameters itself, so the agent's description doesn't list them.
        let own = params.extract_if(.., |name, _| name.starts_with("pcmk_"));
        lines.extend(own.filter_map(|(name, value)| check_fencer_parameter(&name, &value)));
        if params.remove("action").is_some() {
            lines.push(
                "  action: set by the fencer; did you mean pcmk_reboot_action or pcmk_off_action?"
                    .into(),
            );
        }
    }
    let invalid = agent
        .invalid_parameters(&params)
        .into_iter()
        .filter(|error| {
            let is_automatic =
                name.is_device() && AUTOMATIC_PARAMETERS.contains(&error.parameter.as_str());
            // An update needn't repeat the required parameters, and the fencer supplies some of
            // them.
            error.reason != InvalidReason::Missing || all && !is_automatic
        });
    lines.extend(invalid.map(|error| format!("  {error}")));
    if lines.is_empty() {
        return Ok(());
    }
    refuse(format!(
        "`{id}` has invalid parameters for {name}:\n{}\n--force does it anyway",
        lines.join("\n")
    ))
}

/// Returns the error in a parameter for the fencer, if any.
fn check_fencer_parameter(name: &str, value: &str) -> Option<String> {
    let of_action = |name: &str| {
        let (action, option) = name.strip_prefix("pcmk_")?.rsplit_once('_')?;
        let known =
            FENCER_ACTIONS.contains(&action) && ["action", "timeout", "retries"].contains(&option);
        known.then_some(option.to_owned())
    };
    let expected = match (name, of_action(name).as_deref()) {
        ("pcmk_host_check", _) => {
            let known = ["static-list", "dynamic-list", "status", "none"];
            (!known.contains(&value)).then_some("one of static-list, dynamic-list, status, none")
        }
        ("pcmk_delay_max", _) | (_, Some("timeout")) => {
            parse_duration(value, Strictness::Documented)
                .is_none()
                .then_some("a time such as 5s")
        }
        (_, Some("retries")) => value.parse::<u32>().is_err().then_some("a whole number"),
        (_, Some(_)) => None,
        (name, None) if FENCER_PARAMETERS.contains(&name) => None,
        (name, None) => {
            let near = near::suggest(name, FENCER_PARAMETERS);
            return Some(format!("  {name}: unknown fence device parameter{near}"));
        }
    };
    expected.map(|expected| format!("  {name}={value}: expected {expected}"))
}

/// Builds the primitive with its parameters, meta-attributes and operations.
fn primitive(
    wanted: &Create,
    described: Option<&MetaData>,
    ids: &mut Ids,
) -> EditResult<Primitive> {
    let id = &wanted.id;
    let mut primitive = Primitive::new(id, &wanted.agent.to_string());
    let params = format!("{id}-instance_attributes");
    for (name, value) in &wanted.params {
        put(&mut primitive.params, ids, &params, name, Some(value));
    }
    put_meta(&mut primitive.meta, ids, id, &wanted.meta);
    if wanted.disabled && wanted.clone.is_none() {
        put_meta(&mut primitive.meta, ids, id, &stopped());
    }
    for (name, options) in &wanted.operations {
        let operation = operation::new(id, name, options, None, ids);
        let is_same = |other: &Operation| operation::is_same(other, &operation);
        if primitive.operations.iter().any(is_same) {
            return refuse(format!("`op {name}` is given twice with the same interval"));
        }
        primitive.operations.push(operation);
    }
    add_default_operations(&mut primitive, wanted, described, ids);
    Ok(primitive)
}

fn stopped() -> [Pair; 1] {
    [("target-role".to_owned(), "Stopped".to_owned())]
}

fn put_meta(sets: &mut Vec<NvSet>, ids: &mut Ids, id: &str, pairs: &[Pair]) {
    for (name, value) in pairs {
        put(
            sets,
            ids,
            &format!("{id}-meta_attributes"),
            name,
            Some(value),
        );
    }
}

/// Adds the operations that the agent suggests and that were not specified, and always a monitor.
fn add_default_operations(
    primitive: &mut Primitive,
    wanted: &Create,
    described: Option<&MetaData>,
    ids: &mut Ids,
) {
    let named = |name: &str| wanted.operations.iter().any(|(other, _)| other == name);
    let mut hints: Vec<&ActionHint> = described
        .into_iter()
        .flat_map(|agent| &agent.actions)
        .filter(|hint| wanted.default_operations || hint.name == "monitor")
        .filter(|hint| !NO_OPERATIONS.contains(&hint.name.as_str()) && !named(&hint.name))
        .collect();
    hints.sort_by_key(|hint| (&hint.name, hint.interval));
    for hint in hints {
        let mut options = Vec::new();
        let mut option = |name: &str, value: Option<String>| {
            options.extend(value.map(|value| (name.to_owned(), value)));
        };
        option("timeout", hint.timeout.map(format_duration));
        option(
            "role",
            hint.role.as_deref().map(operation::modern_role_name),
        );
        let operation = operation::new(&wanted.id, &hint.name, &options, Some(hint), ids);
        primitive
            .operations
            .push(with_interval(operation, hint, &wanted.id, ids));
    }
    let monitored = primitive
        .operations
        .iter()
        .any(|op| op.attrs.get("name") == Some("monitor"));
    if !monitored {
        let monitor = operation::new(&wanted.id, "monitor", &[], None, ids);
        primitive.operations.push(monitor);
    }
}

/// Gives an operation the interval that the agent suggests, and an id that contains this interval.
fn with_interval(
    mut operation: Operation,
    hint: &ActionHint,
    id: &str,
    ids: &mut Ids,
) -> Operation {
    let Some(interval) = hint.interval.filter(|interval| !interval.is_zero()) else {
        return operation;
    };
    let interval = format_duration(interval);
    if operation.attrs.get("interval") != Some(&*interval) {
        let base_id = format!("{id}-{}-interval-{interval}", hint.name);
        operation.attrs.set("interval", &interval);
        operation.attrs.set("id", &ids.unused_id(&base_id));
    }
    operation
}

/// Wraps a resource in a clone.
pub(super) fn wrap_in_clone(
    of: &str,
    clone: &CloneOptions,
    child: impl Into<Resource>,
    ids: &mut Ids,
) -> EditResult<Clone> {
    let id = match &clone.id {
        Some(id) => {
            ids.take(id)?;
            id.clone()
        }
        None => ids.unused_id(&format!("{of}-clone")),
    };
    if clone.promotable && clone.meta.iter().any(|(name, _)| name == "promotable") {
        return refuse("expected `promotable`, or `clone promotable=…`");
    }
    let mut made = Clone::new(&id, child);
    if clone.promotable {
        let promotable = ("promotable".to_owned(), "true".to_owned());
        put_meta(&mut made.meta, ids, &id, &[promotable]);
    }
    put_meta(&mut made.meta, ids, &id, &clone.meta);
    Ok(made)
}

/// Adds a resource to a group, which is created if it doesn't exist.
pub(super) fn join(
    cib: &mut Cib,
    ids: &mut Ids,
    place: &GroupPosition,
    primitive: Primitive,
) -> EditResult {
    let name = &place.group;
    if !ids.has(name) {
        if let Some(member) = place.before.as_ref().or(place.after.as_ref()) {
            return refuse(format!(
                "`{member}` is not a member of the new group `{name}`"
            ));
        }
        ids.take(name)?;
        let group = Group::new(name, [primitive]);
        cib.resources.push(Resource::Group(group));
        return Ok(());
    }
    let find::ResourceMut::Group(group) = find::resource(cib, name)? else {
        return refuse(format!("`{name}` is not a group"));
    };
    let position = |member: &String| {
        let found = group.members.iter().position(|p| p.attrs.id() == member);
        found.map_or_else(
            || refuse(format!("`{member}` is not a member of `{name}`")),
            Ok,
        )
    };
    let at = match (&place.before, &place.after) {
        (Some(before), _) => position(before)?,
        (None, Some(after)) => position(after)? + 1,
        (None, None) => group.members.len(),
    };
    group.members.insert(at, primitive);
    Ok(())
}
