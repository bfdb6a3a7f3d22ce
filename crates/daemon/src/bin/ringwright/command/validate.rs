//! Checks resources and constraints for probable mistakes, such as unknown parameters or misspelt
//! names.
//!
//! `cib replace`, `cib load` and `cluster cib-push` use this to refuse in a whole configuration
//! what `resource create` and `constraint` would refuse in a single element.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ringwright_conf::term::Failure;
use ringwright_daemon::linux::LinuxExecutor;
use ringwright_node::unstable::manager::resource::{Action, AttemptId, ExitCode, Operation};
use ringwright_runtime::Executor;
use ringwright_runtime::linux::address::AddressSpec;
use ringwright_scheduler::cib::agent::{Agent, Class};
use ringwright_scheduler::cib::edit::create::{Create, check_parameters};
use ringwright_scheduler::cib::edit::pairs::Pair;
use ringwright_scheduler::cib::edit::{EditError, EditResult, find, operation, property};
use ringwright_scheduler::cib::options::{
    OptionError, check_meta, check_option, defaults, meta_names,
};
use ringwright_scheduler::cib::primitive::{agent_of, base_id};
use ringwright_scheduler::cib::{
    Attrs, Cib, Constraint, Expression, Primitive, Resource, Rule, near,
};

use crate::describe::describe;

/// Returns the errors in the elements that `after` has and `before` hasn't. Prints warnings for
/// doubtful elements.
pub(super) fn new_errors(before: &Cib, after: &Cib) -> Result<Vec<String>, Failure> {
    let mut lines = Vec::new();
    let known = primitives(before);
    let mut described = BTreeMap::new();
    for primitive in primitives(after)
        .into_iter()
        .filter(|it| !known.contains(it))
    {
        let id = primitive.attrs.id();
        lines.extend(operation_errors(primitive));
        let Some(agent) = agent_of(after, id) else {
            continue;
        };
        let name = agent.to_string();
        if !described.contains_key(&name) {
            let found = describe(&agent, true)?;
            if found.is_none() && (agent.class == Class::Ocf || agent.is_device()) {
                // Only a warning, because other hosts may have the agent.
                anstream::eprintln!("warning: {id}: {agent} is not installed on this host");
            }
            described.insert(name.clone(), found);
        }
        if let Some(Some(described)) = described.get(&name) {
            let checked = check_parameters(id, &agent, &parameters(primitive), described, true);
            lines.extend(error_lines(checked.and_then(|()| check_address(after, id))));
        }
    }
    let known = property::list(before);
    for (name, value) in property::list(after)
        .iter()
        .filter(|it| !known.contains(it))
    {
        // Only a warning, because agents store values of their own among the cluster options.
        if check_option(name, value) == Err(OptionError::Unknown) {
            let near = near::suggest(name, defaults().map(|(name, _)| name));
            anstream::eprintln!("warning: unknown cluster option `{name}`{near}: it has no effect");
        }
    }
    let known = &before.constraints;
    let new = after.constraints.iter().filter(|it| !known.contains(it));
    lines.extend(new.flat_map(|constraint| unknown_references(after, constraint)));
    Ok(lines)
}

/// Returns an error for each misspelt option of an operation. Other unknown names may be parameters
/// for the agent.
fn operation_errors(primitive: &Primitive) -> impl Iterator<Item = String> {
    let meta = primitive
        .operations
        .iter()
        .flat_map(|it| it.meta.iter().chain(&it.params));
    let names = meta
        .flat_map(|set| &set.pairs)
        .filter_map(|pair| pair.get("name"));
    let attrs = primitive
        .operations
        .iter()
        .flat_map(|it| it.attrs.iter().map(|(name, _)| name));
    let misspelt = names
        .chain(attrs)
        .filter_map(|name| Some((name, operation::misspelt(name)?)));
    misspelt.map(|(name, near)| {
        format!(
            "{}: an operation has no option `{name}`; similar: {near}",
            primitive.attrs.id()
        )
    })
}

/// Returns the text of an error, without its hint about `--force`. The caller adds that hint once
/// for all errors.
fn error_lines(checked: EditResult) -> Option<String> {
    let text = checked.err()?.to_string();
    let lines = text.lines().filter(|line| !line.starts_with("--force"));
    Some(lines.collect::<Vec<_>>().join("\n"))
}

/// Returns the primitives that can be checked.
fn primitives(cib: &Cib) -> Vec<&Primitive> {
    // Primitives that use a template are left out, because the template's parameters are not
    // resolved here.
    let mut all = find::primitives(cib);
    all.retain(|primitive| primitive.attrs.get("template").is_none());
    all
}

/// Returns the parameters that apply on all nodes.
fn parameters(primitive: &Primitive) -> Vec<Pair> {
    let sets = primitive.params.iter().filter(|set| set.rule.is_none());
    let pairs = sets.flat_map(|set| &set.pairs);
    pairs
        .filter_map(|pair| Some((pair.get("name")?.to_owned(), pair.get("value")?.to_owned())))
        .collect()
}

/// Reports resources and nodes that a constraint names but that don't exist.
fn unknown_references(cib: &Cib, constraint: &Constraint) -> Vec<String> {
    let (id, attrs) = (constraint.attrs().id(), constraint.attrs());
    let tags = cib.tags.iter().map(|tag| tag.attrs.id());
    let templates = cib.templates.iter().map(|template| template.attrs.id());
    let resources = cib.resources.iter().flat_map(Resource::ids);
    let resources: BTreeSet<&str> = resources.chain(templates).chain(tags).collect();
    let nodes: BTreeSet<&str> = cib
        .nodes
        .iter()
        .filter_map(|node| node.attrs.get("uname"))
        .collect();

    let named = ["rsc", "with-rsc", "first", "then"];
    let named = named.iter().filter_map(|key| attrs.get(key).map(base_id));
    let unknown = named.filter(|name| !resources.contains(name));
    let mut lines: Vec<String> = unknown
        .map(|name| {
            format!(
                "{id}: no resource `{name}`{}",
                near::suggest(name, resources.iter().copied())
            )
        })
        .collect();
    let mut named_nodes: Vec<&str> = attrs.get("node").into_iter().collect();
    if let Constraint::Location(location) = constraint {
        location
            .rules
            .iter()
            .for_each(|rule| collect_node_names(rule, &mut named_nodes));
    }
    let unknown = named_nodes
        .into_iter()
        .filter(|name| !nodes.is_empty() && !nodes.contains(name));
    lines.extend(unknown.map(|name| {
        format!(
            "{id}: no node named `{name}`{}",
            near::suggest(name, nodes.iter().copied())
        )
    }));
    lines
}

/// Adds to `found` the node names with which a rule compares `#uname`.
fn collect_node_names<'a>(rule: &'a Rule, found: &mut Vec<&'a str>) {
    for expression in &rule.expressions {
        match expression {
            Expression::Rule(rule) => collect_node_names(rule, found),
            Expression::Attribute(attrs) if attrs.get("attribute") == Some("#uname") => {
                found.extend(attrs.get("value"));
            }
            _ => {}
        }
    }
}

/// Warns about unknown meta attributes, which have no effect.
pub(super) fn warn_of_unknown(pairs: &[Pair]) {
    for (name, value) in pairs {
        // An empty value removes the attribute, which deserves no warning.
        if !value.is_empty() && check_meta(name, value) == Err(OptionError::Unknown) {
            let near = near::suggest(name, meta_names());
            anstream::eprintln!("unknown meta attribute `{name}`{near}: it has no effect");
        }
    }
}

/// Refuses parameters that an OCF agent's action `validate-all` refuses.
pub(super) fn validate_with_agent(wanted: &Create) -> Result<(), Failure> {
    let action = Action {
        attempt: AttemptId::default(),
        resource: wanted.id.clone(),
        agent: wanted.agent.clone(),
        operation: Operation::ValidateAll,
        interval: Duration::ZERO,
        timeout: Duration::from_secs(20),
        parameters: wanted.params.iter().cloned().collect(),
        meta: BTreeMap::new(),
        lease: None,
    };
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let outcome = runtime.block_on(LinuxExecutor::default().execute(&action, None));
    if matches!(outcome.code, ExitCode::Ok | ExitCode::Unimplemented) {
        return Ok(());
    }
    let lines = [format!("{}: {outcome}", wanted.agent)]
        .into_iter()
        .chain(outcome.log);
    Err(Failure::new(
        lines
            .chain(["--force does it anyway".into()])
            .collect::<Vec<_>>()
            .join("\n"),
    ))
}

/// Refuses parameters with which a floating address can't start. Other agents check their
/// parameters themselves.
pub(super) fn check_address(cib: &Cib, id: &str) -> EditResult {
    let Some(agent) = agent_of(cib, id).filter(Agent::is_address) else {
        return Ok(());
    };
    // With several sets, rules may decide which one applies.
    let Some([set]) = find::primitives(cib)
        .into_iter()
        .find(|it| it.attrs.id() == id)
        .map(|it| &*it.params)
    else {
        return Ok(());
    };
    let pair = |pair: &Attrs| Some((pair.get("name")?.to_owned(), pair.get("value")?.to_owned()));
    match AddressSpec::from_parameters(&set.pairs.iter().filter_map(pair).collect()) {
        Ok(_) => Ok(()),
        Err(error) => Err(EditError::new(format!(
            "`{id}` has invalid parameters for {agent}:\n  {error}\n--force does it anyway"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use ringwright_scheduler::cib::Primitive;

    use super::*;

    #[test]
    fn invalid_address_parameters_are_refused() {
        let refused = |agent, line: &str| {
            let pairs = line.split(' ').filter_map(|it| it.split_once('='));
            let ip = pairs.fold(Primitive::new("ip", agent), |ip, (name, value)| {
                ip.param(name, value)
            });
            let cib = Cib::builder().resource(ip).build().unwrap();
            check_address(&cib, "ip").err().map(|it| it.to_string())
        };
        let address = "ocf:heartbeat:IPaddr2";
        assert_eq!(
            refused(address, "ip=10.0.0.9 cidr_netmask=24 broadcast=+"),
            None
        );
        assert_eq!(
            refused(address, "ip=10.0.0.9 broadcast=everybody").unwrap(),
            "`ip` has invalid parameters for ocf:heartbeat:IPaddr2:\n  broadcast=everybody: expected an IPv4 address, + or -\n\
             --force does it anyway"
        );
        assert!(refused(address, "ip=10.0.0.9 preferred_lft=long").is_some());
        assert_eq!(refused(address, "ip=fd00::9 cidr_netmask=64"), None);
        // Other agents check their parameters themselves.
        assert_eq!(refused("ocf:p:t", "ip=none"), None);
    }
}
