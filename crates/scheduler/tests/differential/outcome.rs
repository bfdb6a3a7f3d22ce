//! The decision for a cluster: final placements, actions, and the steps that lead to them.

use std::collections::BTreeMap;
use std::fmt;
use std::io::Write;
use std::process::{Command, Stdio};

use ringwright_scheduler::cib::{Cib, Resource};
use ringwright_scheduler::{Change, Options, Role, Verb, active, place};

use super::{generate, steps};

/// Placements, actions and steps with their number of occurrences. Instances of anonymous clones
/// have no number.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Outcome {
    pub(crate) placements: BTreeMap<String, usize>,
    pub(crate) actions: BTreeMap<String, usize>,
    /// Steps, and which waits for which.
    pub(crate) steps: BTreeMap<String, usize>,
}

/// The action of an outcome whose steps wait for each other: they are never carried out, so no
/// placements are compared.
const STUCK: &str = "stuck";

impl Outcome {
    pub(crate) fn place(&mut self, resource: &str, role: &str, node: &str) {
        let line = format!("{resource} {role} {node}");
        *self.placements.entry(line).or_default() += 1;
    }

    pub(crate) fn act(&mut self, line: String) {
        *self.actions.entry(line).or_default() += 1;
    }

    pub(crate) fn step(&mut self, line: String) {
        *self.steps.entry(line).or_default() += 1;
    }
}

/// Returns the lines that only one of two outcomes has: `-` for the first, `+` for the second.
pub(crate) fn differences(first: &Outcome, second: &Outcome) -> String {
    let (first, second) = (first.to_string(), second.to_string());
    let only = |mark: &str, lines: &str, others: &str| {
        let mut others: Vec<&str> = others.lines().collect();
        let mut text = String::new();
        for line in lines.lines() {
            match others.iter().position(|other| *other == line) {
                Some(place) => drop(others.swap_remove(place)),
                None => text.extend([mark, " ", line, "\n"]),
            }
        }
        text
    };
    only("-", &first, &second) + &only("+", &second, &first)
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (lines, mark) in [
            (&self.placements, "="),
            (&self.actions, "!"),
            (&self.steps, ">"),
        ] {
            for (line, count) in lines {
                for _ in 0..*count {
                    writeln!(f, "{mark} {line}")?;
                }
            }
        }
        Ok(())
    }
}

/// Parses the output of `Display`.
pub(crate) fn parse(text: &str) -> Outcome {
    let mut outcome = Outcome::default();
    for line in text.lines() {
        let lines = match &line[..1] {
            "=" => &mut outcome.placements,
            "!" => &mut outcome.actions,
            _ => &mut outcome.steps,
        };
        *lines.entry(line[2..].to_owned()).or_default() += 1;
    }
    outcome
}

/// Returns the names of resources in anonymous clones.
pub(crate) fn anonymous(cib: &Cib) -> Vec<String> {
    let mut names = Vec::new();
    for resource in &cib.resources {
        if let Resource::Bundle(_) = resource {
            names.extend(resource.ids().into_iter().map(str::to_owned));
        }
        let Resource::Clone(clone) = resource else {
            continue;
        };
        let unique = clone
            .meta
            .iter()
            .any(|set| set.get("globally-unique") == Some("true"));
        // A clone of a unit is never unique.
        let mut has_unit = false;
        clone.child.visit_primitives(&mut |it| {
            has_unit |= it.attrs.get("class") == Some("systemd");
        });
        if unique && !has_unit {
            continue;
        }
        match &*clone.child {
            Resource::Group(g) => names.extend(g.members.iter().map(|p| p.attrs.id().to_owned())),
            other => names.push(other.attrs().id().to_owned()),
        }
    }
    names
}

/// Returns the name without the number if it is one of `anonymous`.
pub(crate) fn plain<'a>(anonymous: &[String], name: &'a str) -> &'a str {
    match name.rsplit_once(':') {
        Some((base, _)) if anonymous.iter().any(|a| a == base) => base,
        _ => name,
    }
}

/// Returns an action as a line.
pub(crate) fn action_line(
    verb: &str,
    name: &str,
    (role, next): (Option<&str>, Option<&str>),
    (source, dest): (Option<&str>, Option<&str>),
    blocked: bool,
) -> String {
    let roles = match (role, next) {
        (Some(role), Some(next)) if role != next => format!(" {role}->{next}"),
        (Some(role), _) => format!(" {role}"),
        _ => String::new(),
    };
    let nodes = match (source, dest) {
        (Some(source), Some(dest)) if source != dest => format!("{source}->{dest}"),
        (source, dest) => source.or(dest).unwrap_or("-").to_owned(),
    };
    let blocked = if blocked { " blocked" } else { "" };
    format!("{verb} {name} {nodes}{roles}{blocked}")
}

/// Returns the decision of `crm_simulate`; `None` if it rejects the document.
pub(crate) fn theirs(cib: &Cib) -> Option<Outcome> {
    let graph = tempfile::NamedTempFile::new().expect("a temporary file");
    let mut simulate = Command::new("crm_simulate")
        .args(["-S", "-p", "--output-as=xml", "-G"])
        .arg(graph.path())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .expect("crm_simulate starts");
    let mut stdin = simulate.stdin.take().expect("a pipe");
    // If `crm_simulate` exits early, the write fails; its exit status then tells why.
    let _ = stdin.write_all(cib.to_xml().as_bytes());
    drop(stdin);
    let out = simulate.wait_with_output().expect("it ends");
    let text = String::from_utf8(out.stdout).expect("UTF-8");
    let is_stuck = text.contains("An invalid transition was produced");
    if !out.status.success() && !is_stuck {
        return None;
    }
    let anonymous = anonymous(cib);
    let mut outcome = read(&text, &anonymous)?;
    if is_stuck {
        outcome.placements.clear();
        outcome.act(STUCK.to_owned());
    }
    let graph = std::fs::read_to_string(graph.path()).expect("the graph");
    steps::read(&graph, &anonymous, &mut outcome)?;
    Some(outcome)
}

fn read(text: &str, anonymous: &[String]) -> Option<Outcome> {
    let document = roxmltree::Document::parse(text).ok()?;
    let mut outcome = Outcome::default();
    let root = document.root_element();
    let section = |name| root.children().find(move |n| n.has_tag_name(name));
    for resource in section("revised_cluster_status")?.descendants() {
        if !resource.has_tag_name("resource") {
            continue;
        }
        let promotable = resource
            .ancestors()
            .any(|n| n.has_tag_name("clone") && n.attribute("multi_state") == Some("true"));
        let role = match resource.attribute("role")? {
            "Started" if promotable => "Unpromoted",
            role => role,
        };
        if role == "Stopped" || resource.ancestors().any(|n| n.has_tag_name("bundle")) {
            continue;
        }
        let name = plain(anonymous, resource.attribute("id")?);
        for node in resource.children().filter(|n| n.has_tag_name("node")) {
            outcome.place(name, role, node.attribute("name")?);
        }
    }
    for action in section("actions").into_iter().flat_map(|n| n.children()) {
        let get = |name| action.attribute(name);
        if let Some(task) = get("task") {
            let task = task.trim_start_matches("Fence (").trim_end_matches(')');
            // A guest node is followed by its resource.
            let node = get("node")?.split(' ').next()?;
            outcome.act(format!("fence {node} {task}"));
        } else if let Some(verb) = get("action") {
            let roles = (get("role"), get("next-role"));
            let nodes = (get("source").or(get("node")), get("dest"));
            let blocked = get("blocked") == Some("true");
            let name = plain(anonymous, get("resource")?);
            outcome.act(action_line(verb, name, roles, nodes, blocked));
        }
    }
    Some(outcome)
}

/// Returns our decision; `None` if it rejects the document.
pub(crate) fn ours(cib: &Cib) -> Option<Outcome> {
    let options = Options {
        clock: generate::NOW,
        ..Options::default()
    };
    let placement = place(cib, &options).ok()?;
    let after = placement.graph.simulate(cib);
    let anonymous = anonymous(cib);
    let mut outcome = Outcome::default();
    if placement.graph.stuck().is_empty() {
        // The two describe the replicas of a bundle in different terms, so only their actions are
        // compared.
        let is_bundle = |id: &str| {
            cib.resources
                .iter()
                .any(|it| matches!(it, Resource::Bundle(_)) && it.attrs().id() == id)
        };
        for a in active(&after, &options)
            .ok()?
            .into_iter()
            .filter(|a| !is_bundle(&a.resource))
        {
            outcome.place(plain(&anonymous, &a.resource), a.role.name(), &a.node);
        }
    } else {
        outcome.act(STUCK.to_owned());
    }
    steps::add_ours(&placement.graph, &anonymous, &mut outcome);
    for change in &placement.changes {
        outcome.act(line(change, &anonymous));
    }
    Some(outcome)
}

fn line(change: &Change, anonymous: &[String]) -> String {
    let (source, dest) = (change.source.as_deref(), change.dest.as_deref());
    if change.verb == Verb::Fence {
        return format!("fence {} {}", source.unwrap_or("-"), change.resource);
    }
    let roles = (
        change.role.map(Role::name),
        change.next_role.map(Role::name),
    );
    let name = plain(anonymous, &change.resource);
    action_line(
        change.verb.name(),
        name,
        roles,
        (source, dest),
        change.blocked,
    )
}
