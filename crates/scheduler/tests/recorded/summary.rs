//! Parses the summaries of Pacemaker's test suite (the output of `crm_simulate --simulate`) into an
//! [`Outcome`].

use std::collections::{BTreeMap, BTreeSet};

use roxmltree::{Document, Node};

/// Sorted lines `RESOURCE ROLE NODE` and `VERB RESOURCE WHERE[ blocked]`.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Outcome {
    pub(crate) placements: Vec<String>,
    pub(crate) actions: Vec<String>,
}

/// Resource names as used in summaries.
#[derive(Default)]
pub(crate) struct Names {
    groups: BTreeMap<String, Vec<String>>,
    /// Resources in anonymous clones and in bundles.
    anonymous: BTreeSet<String>,
    unique: BTreeSet<String>,
    bundles: BTreeSet<String>,
    /// Connections to guest nodes, which are not listed in the status.
    guests: BTreeSet<String>,
}

impl Outcome {
    pub(crate) fn new(mut placements: Vec<String>, mut actions: Vec<String>) -> Self {
        placements.sort();
        actions.sort();
        Self {
            placements,
            actions,
        }
    }
}

impl Names {
    pub(crate) fn parse(cib: &str) -> Self {
        let document = Document::parse(cib).expect("XML");
        let mut names = Self::default();
        let all = |name| document.descendants().filter(move |n| n.has_tag_name(name));
        for group in all("group") {
            names.groups.insert(id(&group), primitives(&group));
        }
        for clone in all("clone").chain(all("master")) {
            let inside = clone.children().filter(|n| n.has_tag_name("group"));
            let members = inside.flat_map(|group| primitives(&group));
            let members = members.chain(primitives(&clone));
            if is_unique(&clone) {
                names.unique.extend(members);
            } else {
                names.anonymous.extend(members);
            }
        }
        for bundle in all("bundle") {
            names.bundles.insert(id(&bundle));
            names.anonymous.extend(primitives(&bundle));
        }
        let pairs = all("nvpair").filter(|pair| pair.attribute("name") == Some("remote-node"));
        names.guests = pairs
            .filter_map(|pair| Some(pair.attribute("value")?.to_owned()))
            .collect();
        names
    }

    /// Returns the name without the number of an anonymous instance.
    pub(crate) fn plain<'a>(&self, name: &'a str) -> &'a str {
        match name.rsplit_once(':') {
            Some((base, _)) if self.anonymous.contains(base) => base,
            _ => name,
        }
    }

    /// Returns the placement of an instance as a line, or `None` if it is not listed.
    pub(crate) fn place(
        &self,
        name: &str,
        instance: Option<u32>,
        role: &str,
        node: &str,
    ) -> Option<String> {
        let numbered = match instance {
            Some(n) if self.bundles.contains(name) || self.unique.contains(name) => {
                format!("{name}:{n}")
            }
            _ => name.to_owned(),
        };
        let name = self.plain(&numbered);
        (!self.guests.contains(name)).then(|| format!("{name} {role} {node}"))
    }
}

fn id(element: &Node<'_, '_>) -> String {
    element.attribute("id").expect("an id").to_owned()
}

fn primitives(element: &Node<'_, '_>) -> Vec<String> {
    let primitives = element.children().filter(|n| n.has_tag_name("primitive"));
    primitives.map(|p| id(&p)).collect()
}

fn is_unique(clone: &Node<'_, '_>) -> bool {
    let sets = clone
        .children()
        .filter(|n| n.has_tag_name("meta_attributes"));
    let mut pairs = sets.flat_map(|set| set.children());
    let value = pairs.find_map(|pair| {
        let name = pair.attribute("name")?.replace('_', "-");
        (name == "globally-unique").then(|| pair.attribute("value").unwrap_or_default())
    });
    value.is_some_and(|v| ["1", "true", "yes", "on", "y"].contains(&&*v.to_lowercase()))
}

/// Reads the actions and the final placements from a summary.
pub(crate) fn read(summary: &str, names: &Names) -> Outcome {
    let actions = section(summary, "Transition Summary").filter_map(|line| action(line, names));
    Outcome::new(placements(summary, names), actions.collect())
}

/// Returns the indented lines below a title.
fn section<'a>(summary: &'a str, title: &'a str) -> impl Iterator<Item = &'a str> {
    let lines = summary
        .lines()
        .skip_while(move |line| !line.starts_with(title))
        .skip(1);
    lines.take_while(|line| line.is_empty() || line.starts_with(' '))
}

/// `  * Move  web  ( n1 -> n2 )  due to …`, `  * Fence (reboot) n1 'why'`.
fn action(line: &str, names: &Names) -> Option<String> {
    let line = line.trim_start().strip_prefix("* ")?;
    let (before, rest) = line.split_once('(')?;
    let (inside, after) = rest.split_once(')')?;
    let detail: Vec<&str> = inside.split_whitespace().map(role).collect();
    let mut before = before.split_whitespace();
    let verb = before.next()?.to_lowercase();
    if verb == "fence" {
        return Some(format!(
            "fence {} {inside}",
            after.split_whitespace().next()?
        ));
    }
    let name = names.plain(before.next()?);
    let blocked = if after.trim_end_matches(')').ends_with("blocked") {
        " blocked"
    } else {
        ""
    };
    Some(format!("{verb} {name} {}{blocked}", detail.join(" ")))
}

/// Converts the role names of older summaries.
fn role(word: &str) -> &str {
    match word {
        "Master" | "Masters" => "Promoted",
        "Slave" | "Slaves" => "Unpromoted",
        word => word,
    }
}

/// A list within the status, and the type of its lines.
enum List<'a> {
    Clone { child: &'a str, promotable: bool },
    Bundle(&'a str),
}

fn placements(summary: &str, names: &Names) -> Vec<String> {
    let lines = section(summary, "Revised Cluster Status")
        .skip_while(|l| !l.contains("* Full List of Resources"));
    let (mut lists, mut found) = (Vec::<(usize, List<'_>)>::new(), Vec::new());
    for line in lines.skip(1) {
        let Some((indent, text)) = line.split_once("* ") else {
            continue;
        };
        while lists
            .last()
            .is_some_and(|(outer, _)| *outer >= indent.len())
        {
            lists.pop();
        }
        if let Some(list) = list(text) {
            lists.push((indent.len(), list));
        } else if text.contains('\t') {
            found.extend(single(text, lists.last().map(|(_, list)| list), names));
        } else if let Some((_, List::Clone { child, promotable })) = lists.last() {
            found.extend(instances(text, child, *promotable, names));
        }
    }
    found
}

/// `Clone Set: NAME [CHILD] (promotable):`, `Container bundle set: NAME [IMAGE] …:`.
fn list(text: &str) -> Option<List<'_>> {
    let (title, rest) = text.strip_suffix(':')?.split_once(": ")?;
    let (name, rest) = rest.split_once(" [")?;
    match title {
        "Clone Set" => {
            let (child, about) = rest.split_once(']')?;
            let promotable = about.contains("promotable");
            Some(List::Clone { child, promotable })
        }
        "Container bundle" | "Container bundle set" => Some(List::Bundle(name)),
        _ => None,
    }
}

/// `Started: [ n1 n2 ]`, within a clone.
fn instances(text: &str, child: &str, promotable: bool, names: &Names) -> Vec<String> {
    let Some((state, nodes)) = text.split_once(": [") else {
        return Vec::new();
    };
    let role = match role(state.split(' ').next().unwrap_or_default()) {
        "Started" if promotable => "Unpromoted",
        role @ ("Started" | "Promoted" | "Unpromoted") => role,
        _ => return Vec::new(),
    };
    let alone = [child.split(':').next().unwrap_or(child).to_owned()];
    let members = names.groups.get(child).map_or(&alone[..], Vec::as_slice);
    let nodes = nodes.trim_end_matches(']').split_whitespace();
    nodes
        .flat_map(|node| members.iter().map(move |m| format!("{m} {role} {node}")))
        .collect()
}

/// `NAME<tab>(AGENT):<tab> STATE NODE (flags)`, alone, in a group, in a clone or in a bundle.
fn single(text: &str, list: Option<&List<'_>>, names: &Names) -> Vec<String> {
    let (name, state) = (text.split('\t').next(), text.rsplit('\t').next());
    let (name, state) = (name.unwrap_or_default(), state.unwrap_or_default());
    if name.starts_with("Replica[") {
        return Vec::new();
    }
    let promotable = matches!(
        list,
        Some(List::Clone {
            promotable: true,
            ..
        })
    );
    let (name, instance) = match list {
        Some(List::Bundle(bundle)) => {
            let replica = name
                .split(' ')
                .next()
                .and_then(|name| name.rsplit('-').next()?.parse().ok());
            (*bundle, replica.or(Some(0)))
        }
        _ => (name, None),
    };
    let (role, nodes) = running(state, promotable);
    nodes
        .iter()
        .filter_map(|node| names.place(name, instance, role, node))
        .collect()
}

/// Returns the role and the nodes of `[ORPHANED] [FAILED] ROLE NODE (flags)` or
/// `… (flags) [ NODE NODE ]`.
fn running(state: &str, promotable: bool) -> (&str, Vec<&str>) {
    let (state, several) = match state.split_once("[ ") {
        Some((state, nodes)) => (state, Some(nodes.trim_end_matches(']'))),
        None => (state, None),
    };
    let state = state.split('(').next().unwrap_or_default();
    let mut words = state
        .split_whitespace()
        .filter(|word| *word != "ORPHANED")
        .peekable();
    let plain = if promotable { "Unpromoted" } else { "Started" };
    let role = match words.next().map(role) {
        None | Some("Stopped") => return ("Stopped", Vec::new()),
        Some("FAILED") => words
            .next_if(|word| role(word) == "Promoted")
            .map_or(plain, role),
        Some("Started") => plain,
        Some(role) => role,
    };
    let nodes = match several {
        Some(nodes) => nodes.split_whitespace().collect(),
        None => words.take(1).collect(),
    };
    (role, nodes)
}
